//! Detects that a member has lost entries that it had acknowledged, and readmits it.
//!
//! Such a member is *suspect*: its acknowledgements and votes do not count until a leader has refilled its log.
//! Otherwise it could help to elect a leader that is missing committed entries.
//!
//! The storage detects most losses when it opens the data directory. It cannot detect a log that ends cleanly but too
//! early, for example because the last write was corrupted. For this case, each heartbeat carries the last entry that
//! its receiver has acknowledged to this leader. A member that is missing this entry declares itself suspect.
//!
//! A new leader does not know what members have acknowledged to the previous one. So the loss remains undetected if the
//! old leader is replaced before it sends this member another heartbeat. The member then catches up like any lagging
//! member, but until then its vote can help to elect a leader that is missing the entry.
//!
//! A suspect member may also have forgotten terms and votes. The leader therefore clears it only after an entry that was
//! appended since then is committed without it. This commit proves two things (see `RaftBug::SuspectClearedOnCatchUp`, `RaftBug::SuspectClearedAfterHeartbeats`):
//!
//! - No other leader was elected with a forgotten vote, because a leader that has been replaced cannot commit.
//! - None will be, because a candidate that got such a vote lacks the entry, and a quorum now refuses it.

use bytes::Bytes;

use crate::core::Core;
use crate::entry::EntryKind;
use crate::injected_bugs::RaftBug;
use crate::leader::Leader;
use crate::message::{AcknowledgedEntry, Body, DataLossRepaired};
use crate::progress::Progress;
use crate::types::{DiskSpaceLevel, EntryId, Index, NodeId, Term};

impl Core {
    /// Returns the entry at `index`, the last one that member `id` has acknowledged to this leader.
    pub(crate) fn last_acknowledged_entry(&self, id: NodeId, index: Index) -> Option<AcknowledgedEntry> {
        if index == Index(0) || self.is_bug_injected(RaftBug::TrustsAcksBeforeRestart) {
            return None;
        }
        let term = self.log.term(index).unwrap_or(Term(0));
        let incarnation = self.configuration().member_incarnation(id)?;
        Some(AcknowledgedEntry {
            incarnation,
            entry: EntryId { term, index },
        })
    }

    /// Returns whether this node has lost an entry that it had acknowledged to the current leader. Only that leader
    /// could remove the entry from the log, and it never does. So the check is also valid for delayed heartbeats.
    pub(crate) fn has_lost_entry(&self, held: AcknowledgedEntry) -> bool {
        if held.incarnation != self.identity.incarnation || self.suspicion.is_some() {
            return false;
        }
        let EntryId { term, index } = held.entry;
        let is_beyond = index > self.log.last().index;
        let is_other = term > Term(0) && self.log.term(index).is_some_and(|own| own != term);
        is_beyond || is_other
    }

    /// Declares this node suspect, that is, it may have lost acknowledged entries. It does not count towards a quorum
    /// until a leader has refilled its log. If the node crashes before this state is persisted, the next heartbeat sets
    /// it again.
    pub(crate) fn mark_possible_data_loss(&mut self) {
        self.suspicion = Some(self.identity.boot);
        self.clear_suspicion_write = None;
        self.next_write.raise_suspicion = true;
    }
}

impl Leader {
    /// Appends a no-op if a suspect peer is waiting for an entry, and no other one has been appended.
    pub(crate) fn append_noop_for_suspects(&mut self, core: &mut Core) {
        if core.is_bug_injected(RaftBug::SuspectClearedOnCatchUp)
            || core.is_bug_injected(RaftBug::SuspectClearedAfterHeartbeats)
        {
            return;
        }
        let last = core.log.last().index;
        let mut suspects = self.peers.values().filter_map(|peer| peer.suspect);
        let is_needed = suspects.any(|suspect| suspect.target > last);
        if is_needed && core.space != DiskSpaceLevel::Critical {
            self.append(core, EntryKind::Noop, Bytes::new());
        }
    }

    /// Returns whether the peer is suspect, and its target entry is committed and in its log.
    pub(crate) fn is_suspect_repaired(&self, core: &Core, peer: &Progress) -> bool {
        let Some(suspect) = peer.suspect else { return false };
        let is_repaired = core.committed >= suspect.target && peer.matched >= suspect.target;
        #[cfg(feature = "seeded-bugs")]
        let is_repaired = is_repaired || self.is_cleared_by_injected_bug(core, peer.matched, suspect);
        is_repaired
    }

    /// Notifies a repaired peer that it counts towards quorums again. Repeated until the peer no longer reports data
    /// loss.
    pub(crate) fn clear_suspect_if_repaired(&self, core: &mut Core, id: NodeId) {
        let Some(peer) = self.peers.get(&id) else { return };
        let Some(suspect) = peer.suspect else { return };
        if self.is_suspect_repaired(core, peer) {
            let cleared = DataLossRepaired {
                suspicion: suspect.since,
                boot: peer.boot,
            };
            core.send(id, Body::Cleared(cleared));
        }
    }

    /// The wrong rules for clearing a suspect peer that tests can inject.
    #[cfg(feature = "seeded-bugs")]
    fn is_cleared_by_injected_bug(
        &self,
        core: &Core,
        matched: Index,
        suspect: crate::progress::PeerDataLoss,
    ) -> bool {
        let has_caught_up = self.is_noop_committed(core) && matched >= suspect.target.prev();
        let is_silent = |id: NodeId| {
            let acked_round = self.peers.get(&id).map(|peer| peer.acked_round_for_quorum());
            id != core.id() && acked_round <= suspect.noticed_in_round
        };
        match core.config.bug {
            Some(RaftBug::DataLossClearedAtFirstAck) => true,
            Some(RaftBug::SuspectClearedOnCatchUp) => has_caught_up,
            Some(RaftBug::SuspectClearedAfterHeartbeats) => {
                has_caught_up && !core.configuration().has_quorum(is_silent)
            }
            _ => false,
        }
    }
}
