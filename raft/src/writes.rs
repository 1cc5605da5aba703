//! Tracks the writes submitted to the disk, and which entries their completion makes durable.

use std::collections::VecDeque;

use crate::types::{HardState, Index, NodeId, Term, Token};

/// A pending disk write, and the log index that is durable once the write completes.
#[derive(Clone, Copy, Debug)]
struct PendingWrite {
    token: Token,
    /// The log is durable up to this index when the token is confirmed.
    ///
    /// A completion confirms the entries that were written, not those at the same indices now. So this index
    /// must be lowered when the log is truncated. Otherwise the following could happen (see `RaftBug::ReplacedEntryMarkedDurable`):
    /// entries 5 and 6 of term 1 are written (token 1). A leader of term 2 replaces entry 5 (token 2). A
    /// leader of term 3, which has never seen that entry, appends 5 and 6 of term 1 again (token 3). Now
    /// token 1 is confirmed. The entry at index 6 has the right term, but the disk is about to execute token
    /// 2, and after a crash at that point neither 5 nor 6 would exist.
    last: Index,
}

/// Tracks the disk writes that were submitted but are not durable yet.
#[derive(Clone, Debug)]
pub(crate) struct WriteTracker {
    /// Sequence number of the next disk write, which has not been submitted yet.
    next: Token,
    /// Sequence number of the newest completed disk write; 0 before the first one.
    confirmed: Token,
    /// Pending writes, oldest first.
    pending: VecDeque<PendingWrite>,
    /// The term and vote most recently submitted to the disk.
    submitted_vote: (Term, Option<NodeId>),
    vote_token: Token,
    /// Last log index after the most recently submitted write. Later entries are in the pending write batch.
    submitted: Index,
}

impl WriteTracker {
    pub(crate) fn new(hard_state: HardState, last: Index) -> WriteTracker {
        WriteTracker {
            next: Token(1),
            confirmed: Token(0),
            pending: VecDeque::new(),
            submitted_vote: (hard_state.term, hard_state.vote),
            vote_token: Token(0),
            submitted: last,
        }
    }

    /// Returns the sequence number of the next disk write, which has not been submitted yet.
    pub(crate) fn next_token(&self) -> Token {
        self.next
    }

    /// Returns whether the write with this token is durable.
    pub(crate) fn is_durable(&self, token: Token) -> bool {
        token <= self.confirmed
    }

    /// Returns whether all writes so far are durable.
    pub(crate) fn is_idle(&self) -> bool {
        self.confirmed.0 + 1 == self.next.0
    }

    /// Numbers the following writes from 1 again. All writes must be durable, and nothing may refer to their tokens.
    pub(crate) fn restart_numbering(&mut self) {
        assert!(self.is_idle(), "a pending write still needs its token");
        self.next = Token(1);
        self.confirmed = Token(0);
        self.vote_token = Token(0);
    }

    /// Returns whether this term and vote were submitted to the disk.
    pub(crate) fn is_vote_submitted(&self, term: Term, vote: Option<NodeId>) -> bool {
        self.submitted_vote == (term, vote)
    }

    /// Returns whether this term and vote would survive a crash.
    pub(crate) fn is_vote_durable(&self, term: Term, vote: Option<NodeId>) -> bool {
        self.is_vote_submitted(term, vote) && self.is_durable(self.vote_token)
    }

    pub(crate) fn last_submitted_index(&self) -> Index {
        self.submitted
    }

    /// Submits the next disk write. After this write, the log ends at `last`.
    pub(crate) fn submit(&mut self, promise: Option<(Term, Option<NodeId>)>, last: Index) -> Token {
        let token = self.next;
        self.next = Token(token.0 + 1);
        if let Some(promise) = promise {
            self.submitted_vote = promise;
            self.vote_token = token;
        }
        self.submitted = last;
        self.pending.push_back(PendingWrite { token, last });
        token
    }

    /// Records that the entries starting at `from` are replaced, so that pending writes no longer mark them as durable.
    pub(crate) fn truncate_from(&mut self, from: Index) {
        for claim in &mut self.pending {
            claim.last = claim.last.min(from.prev());
        }
    }

    /// Records that the next disk write truncates the log on disk after index `last`.
    pub(crate) fn rewind_to(&mut self, last: Index) {
        self.submitted = last;
    }

    /// Handles the completion of all writes up to `token`. Returns the index up to which the log is now durable.
    pub(crate) fn mark_persisted(&mut self, token: Token) -> Option<Index> {
        assert!(
            token < self.next,
            "disk write {token} was reported as complete but never submitted"
        );
        self.confirmed = self.confirmed.max(token);
        let mut proven = None;
        while let Some(claim) = self.pending.front() {
            if claim.token > token {
                break;
            }
            proven = proven.max(Some(claim.last));
            self.pending.pop_front();
        }
        proven
    }
}
