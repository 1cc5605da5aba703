//! The limits within which a search visits every execution.

use std::fmt;

use raft::NodeId;

use super::event::Budget;

/// The limits of one search.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounds {
    /// The first nodes are the voters. Node 1 leads at the beginning.
    pub(crate) voters: u64,
    /// The last of the voters, which have no entry at the beginning.
    pub(crate) lagging_voters: u64,
    /// The other nodes. They have no entry at the beginning, and are promoted when they have caught up.
    pub(crate) learners: u64,
    /// Whether the completion of each disk write or snapshot task is a separate event.
    pub(crate) has_async_disks: bool,
    pub(crate) budget: Budget,
    /// The number of messages in flight.
    pub(crate) in_flight: usize,
    /// How many of them survive a timeout, a client request or a fault.
    pub(crate) late: usize,
    /// The search fails as unfinished if there are more states. A state needs about 100 bytes.
    pub(crate) states_max: usize,
}

impl Bounds {
    /// Three voters with synchronous disks, two messages in flight, and no events yet.
    pub(crate) const fn three_voters(states_max: usize) -> Bounds {
        Bounds {
            voters: 3,
            lagging_voters: 0,
            learners: 0,
            has_async_disks: false,
            budget: Budget::NONE,
            in_flight: 2,
            late: 0,
            states_max,
        }
    }

    pub(crate) const fn voters(mut self, count: u64) -> Bounds {
        self.voters = count;
        self
    }

    pub(crate) const fn lagging_voter(mut self) -> Bounds {
        self.lagging_voters += 1;
        self
    }

    pub(crate) const fn learner(mut self) -> Bounds {
        self.learners += 1;
        self
    }

    pub(crate) const fn async_disks(mut self) -> Bounds {
        self.has_async_disks = true;
        self
    }

    pub(crate) const fn in_flight(mut self, count: usize) -> Bounds {
        self.in_flight = count;
        self
    }

    pub(crate) const fn late(mut self, count: usize) -> Bounds {
        self.late = count;
        self
    }

    pub(crate) const fn timeouts(mut self, count: u8) -> Bounds {
        self.budget.timeouts = count;
        self
    }

    pub(crate) const fn heartbeats(mut self, count: u8) -> Bounds {
        self.budget.heartbeats = count;
        self
    }

    pub(crate) const fn writes(mut self, count: u8) -> Bounds {
        self.budget.writes = count;
        self
    }

    pub(crate) const fn reads(mut self, count: u8) -> Bounds {
        self.budget.reads = count;
        self
    }

    pub(crate) const fn restarts(mut self, count: u8) -> Bounds {
        self.budget.restarts = count;
        self
    }

    pub(crate) const fn rollbacks(mut self, count: u8) -> Bounds {
        self.budget.rollbacks = count;
        self
    }

    pub(crate) const fn removals(mut self, count: u8) -> Bounds {
        self.budget.removals = count;
        self
    }

    pub(crate) const fn transfers(mut self, count: u8) -> Bounds {
        self.budget.transfers = count;
        self
    }

    pub(crate) const fn compactions(mut self, count: u8) -> Bounds {
        self.budget.compactions = count;
        self
    }

    pub(crate) const fn duplicates(mut self, count: u8) -> Bounds {
        self.budget.duplicates = count;
        self
    }

    pub(crate) fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.voters + self.learners).map(NodeId)
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "voters={}", self.voters)?;
        if self.lagging_voters > 0 {
            write!(formatter, " lagging={}", self.lagging_voters)?;
        }
        if self.learners > 0 {
            write!(formatter, " learners={}", self.learners)?;
        }
        if self.has_async_disks {
            write!(formatter, " async")?;
        }
        write!(
            formatter,
            " {} in_flight={} late={}",
            self.budget, self.in_flight, self.late
        )
    }
}
