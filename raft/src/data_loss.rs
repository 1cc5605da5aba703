//! Detects that a member has lost entries that it had acknowledged.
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

use crate::core::Core;
use crate::injected_bugs::Bug;
use crate::message::AcknowledgedEntry;
use crate::types::{EntryId, Index, NodeId, Term};

impl Core {
    /// Returns the entry at `index`, the last one that member `id` has acknowledged to this leader.
    pub(crate) fn last_acknowledged_entry(&self, id: NodeId, index: Index) -> Option<AcknowledgedEntry> {
        if index == Index(0) || self.is_bug_injected(Bug::R53) {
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
