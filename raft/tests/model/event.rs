//! What can happen to a node, and how often.

use std::fmt;

use raft::NodeId;

use super::catalog::MessageId;

/// One step of an execution. It happens to one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Event {
    /// A message arrives, and leaves the network.
    Deliver(MessageId),
    /// A message arrives, and also stays in flight.
    Duplicate(MessageId),
    /// The oldest pending write or snapshot task of an asynchronous disk completes.
    CompleteDiskTask,
    /// A leader steps down, or another node tries to campaign.
    Timeout,
    Heartbeat,
    Write,
    /// A linearizable read. The number is unique in an execution.
    Read(u8),
    /// The node crashes, loses its pending writes, and starts again.
    Restart,
    /// The node starts from the disk that it had at the beginning, and knows that this is an older copy.
    Rollback,
    Remove(NodeId),
    Transfer(NodeId),
    /// The node removes its applied entries from the log.
    Compact,
}

impl Event {
    /// Whether this event only continues work that an earlier one has started.
    pub(crate) fn is_continuation(self) -> bool {
        matches!(
            self,
            Event::Deliver(_) | Event::Duplicate(_) | Event::CompleteDiskTask
        )
    }

    pub(crate) fn is_crash(self) -> bool {
        matches!(self, Event::Restart | Event::Rollback)
    }
}

/// How many events of each kind an execution may still have, on all nodes together. Deliveries and the completion of
/// disk tasks are unlimited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Budget {
    pub(crate) timeouts: u8,
    pub(crate) heartbeats: u8,
    pub(crate) writes: u8,
    pub(crate) reads: u8,
    pub(crate) restarts: u8,
    pub(crate) rollbacks: u8,
    pub(crate) removals: u8,
    pub(crate) transfers: u8,
    pub(crate) compactions: u8,
    pub(crate) duplicates: u8,
}

impl Budget {
    pub(crate) const NONE: Budget = Budget {
        timeouts: 0,
        heartbeats: 0,
        writes: 0,
        reads: 0,
        restarts: 0,
        rollbacks: 0,
        removals: 0,
        transfers: 0,
        compactions: 0,
        duplicates: 0,
    };

    /// The budget after this event; `None` if it allows no more events of that kind.
    pub(crate) fn after(mut self, event: Event) -> Option<Budget> {
        let left = match event {
            Event::Deliver(_) | Event::CompleteDiskTask => return Some(self),
            Event::Duplicate(_) => &mut self.duplicates,
            Event::Timeout => &mut self.timeouts,
            Event::Heartbeat => &mut self.heartbeats,
            Event::Write => &mut self.writes,
            Event::Read(_) => &mut self.reads,
            Event::Restart => &mut self.restarts,
            Event::Rollback => &mut self.rollbacks,
            Event::Remove(_) => &mut self.removals,
            Event::Transfer(_) => &mut self.transfers,
            Event::Compact => &mut self.compactions,
        };
        *left = left.checked_sub(1)?;
        Some(self)
    }
}

impl fmt::Display for Budget {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = [
            ("timeouts", self.timeouts),
            ("heartbeats", self.heartbeats),
            ("writes", self.writes),
            ("reads", self.reads),
            ("restarts", self.restarts),
            ("rollbacks", self.rollbacks),
            ("removals", self.removals),
            ("transfers", self.transfers),
            ("compactions", self.compactions),
            ("duplicates", self.duplicates),
        ];
        let allowed = counts.iter().filter(|(_, count)| *count > 0);
        let parts: Vec<String> = allowed.map(|(name, count)| format!("{name}={count}")).collect();
        formatter.write_str(&parts.join(" "))
    }
}
