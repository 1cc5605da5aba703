//! A leader that cannot replicate gives way to a majority that can.
//!
//! Heartbeats are small and have their own connection. They can therefore get through while entries do not, for example
//! if the leader's link drops large packets. The leader then keeps its role, and commits nothing.
//!
//! If the other voters form a quorum that replies to heartbeats but acknowledges no entries, the leader asks one of
//! them to campaign. It does not step down first, so it stays the leader if that election never starts. Slow progress is
//! no reason for an election:
//!
//! - Every acknowledgement restarts the wait, and the wait is longer for a large request, which may be on a slow link.
//! - A member that is still writing entries ignores the request, because replication works and only its disk is slow.
//! - Members that receive a snapshot, are low on disk space or are suspect are not counted.

use crate::core::Core;
use crate::leader::Leader;
use crate::message::Body;
use crate::types::NodeId;

/// Number of election timeouts without an acknowledgement after which replication to a peer has stalled.
const STALL_ELECTION_TIMEOUTS: u64 = 20;

/// The bytes that the slowest tolerated link transfers in one election timeout: 32 KiB/s with the default settings.
const SLOWEST_LINK_BYTES: u64 = 16 << 10;

/// How long a leader has been waiting for a peer to acknowledge entries.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AcknowledgementWait {
    ticks: u64,
    /// Upper bound for the size of the oldest AppendEntries request that the peer has not acknowledged.
    request_bytes: usize,
}

impl AcknowledgementWait {
    pub(crate) fn on_request_sent(&mut self, bytes: usize) {
        self.request_bytes = self.request_bytes.max(bytes);
    }

    /// Restarts the wait. `inflight_bytes` is the size of the requests that are still unacknowledged.
    pub(crate) fn on_acknowledgement(&mut self, inflight_bytes: usize) {
        self.ticks = 0;
        self.request_bytes = self.request_bytes.min(inflight_bytes);
    }

    fn is_overdue(self, election_ticks: u32) -> bool {
        let timeouts = STALL_ELECTION_TIMEOUTS + self.request_bytes as u64 / SLOWEST_LINK_BYTES;
        self.ticks >= timeouts * u64::from(election_ticks)
    }
}

impl Leader {
    /// Handles a tick, and asks a peer to campaign if replication to a quorum has stalled.
    pub(crate) fn hand_over_if_stalled(&mut self, core: &mut Core) {
        let last = core.log.last().index;
        let has_uncommitted = core.committed < last;
        for peer in self.peers.values_mut() {
            let is_awaited = has_uncommitted && peer.matched < last && peer.is_fit_to_lead(core);
            peer.wait.ticks = if is_awaited { peer.wait.ticks + 1 } else { 0 };
        }

        let has_stalled = |id: NodeId| {
            let peer = self.peers.get(&id);
            peer.is_some_and(|peer| peer.wait.is_overdue(core.config.election_ticks))
        };
        if !core.configuration().has_quorum(has_stalled) {
            return;
        }
        if let Some(to) = self.best_transfer_target(core) {
            core.send(to, Body::TimeoutNow);
        }
        for peer in self.peers.values_mut() {
            peer.wait.ticks = 0;
        }
    }
}

impl Core {
    /// Returns whether a request to campaign can only be the result of this node's slow disk. In a leadership transfer,
    /// the target has already written all entries. A leader that was removed cannot wait for that.
    pub(crate) fn is_mistaken_for_stalled(&self, leader: NodeId) -> bool {
        let is_writing = self.log.durable_index() < self.log.last().index;
        is_writing && self.configuration().is_voter(leader)
    }
}
