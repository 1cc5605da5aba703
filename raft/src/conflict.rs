//! Committed entries that differ between two nodes.
//!
//! Raft prevents such conflicts as long as no disk loses acknowledged writes. So one of the two nodes has reverted to
//! an older state: its data directory was replaced by an older copy, or an operator has accepted data loss. The node
//! that detects the conflict cannot know which node is wrong. It keeps its own entries, acknowledges nothing from that
//! leader, and reports the conflict in [`crate::Status::conflict`].

use crate::core::Core;
use crate::injected_bugs::RaftBug;
use crate::message::{AppendRequest, SnapshotMeta};
use crate::types::{EntryId, Index, NodeId, Term};

/// A committed entry of this node that is missing in its leader's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogConflict {
    /// The index at which the conflict was detected. The logs may differ from an earlier index on.
    pub index: Index,
    /// Term of this node's entry at the index.
    pub own_term: Term,
    /// Term of the leader's entry at the index. Equal to `own_term` if only the contents differ.
    pub leader_term: Term,
    /// The leader whose log differs.
    pub leader: NodeId,
}

impl Core {
    /// Compares an AppendEntries request with this node's committed entries. Returns true if they conflict; no entry in
    /// the request may then be accepted or acknowledged.
    pub(crate) fn detect_conflict(&mut self, from: NodeId, append: &AppendRequest) -> bool {
        let ids = append.entries.iter().map(|entry| entry.id);
        let found = std::iter::once(append.previous)
            .chain(ids)
            .take_while(|id| id.index <= self.committed)
            .find_map(|id| self.find_term_conflict(id))
            .or_else(|| self.find_checksum_conflict(append));
        self.record_conflict(from, found)
    }

    /// Compares the last entry of a snapshot, which is always committed, with the committed entries of this node.
    /// Returns true if they conflict.
    pub(crate) fn detect_snapshot_conflict(&mut self, from: NodeId, meta: &SnapshotMeta) -> bool {
        let found = (meta.last.index <= self.committed)
            .then(|| self.find_term_conflict(meta.last))
            .flatten();
        self.record_conflict(from, found)
    }

    fn record_conflict(&mut self, from: NodeId, found: Option<(Index, Term, Term)>) -> bool {
        let Some((index, own_term, leader_term)) = found else {
            return false;
        };
        if self.is_bug_injected(RaftBug::CommittedConflictIgnored) {
            return true;
        }
        // Keep only the first conflict with each leader; later AppendEntries requests would report the same conflict at
        // other indices.
        if self.conflict.is_none_or(|known| known.leader != from) {
            self.conflict = Some(LogConflict {
                index,
                own_term,
                leader_term,
                leader: from,
            });
        }
        true
    }

    /// Clears a recorded conflict at or below `index`, since the log now matches the leader's up to that index.
    pub(crate) fn clear_conflict_up_to(&mut self, index: Index) {
        self.conflict.take_if(|conflict| conflict.index <= index);
    }

    /// Checks whether an entry committed by the leader conflicts with this log. Returns the index, the local term and
    /// the leader's term.
    fn find_term_conflict(&self, theirs: EntryId) -> Option<(Index, Term, Term)> {
        let base = self.log.compaction_point().id;
        if theirs.index < base.index {
            // The leader's entry precedes this node's compaction point. Terms never decrease along a log, so if that
            // entry has a higher term, the leader's log cannot contain this node's last compacted entry.
            return (theirs.term > base.term).then_some((base.index, base.term, theirs.term));
        }
        let own = self.log.term(theirs.index)?;
        (own != theirs.term).then_some((theirs.index, own, theirs.term))
    }

    /// Checks for a conflict at the entry before those in the AppendEntries request: the terms match but the checksums
    /// differ.
    fn find_checksum_conflict(&self, append: &AppendRequest) -> Option<(Index, Term, Term)> {
        let first = append
            .entries
            .iter()
            .find(|entry| !self.log.contains_entry(entry.id))?;
        let before = first.index().prev();
        if before > self.committed || before < self.log.compaction_point().id.index {
            return None;
        }
        let (own, term) = (self.log.checksum(before)?, self.log.term(before)?);
        (own != first.previous).then_some((before, term, term))
    }
}
