//! Reading proposals and their rules.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{ReadError, Reader};
use crate::config::batch::Step;
use crate::proposal::{Known, Proposal, Rules};
use crate::state::rows::proposal as rows;

impl Reader {
    /// All proposals, oldest first.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn proposals(&self) -> Result<Vec<Proposal>, ReadError> {
        let mut found = Vec::new();
        for row in self.tables()?.scan(rows::PROPOSALS, &[]) {
            found.push(rows::read_proposal(row?.1)?);
        }
        self.whole(found)
    }

    /// A proposal by its number.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn proposal(&self, id: u64) -> Result<Option<Proposal>, ReadError> {
        let row = self.tables.get(rows::PROPOSALS, &rows::key(id))?;
        self.whole(row.map(rows::read_proposal).transpose()?)
    }

    /// The changes in an open proposal.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn proposal_texts(&self, id: u64) -> Result<Vec<Step>, ReadError> {
        let row = self.tables.get(rows::TEXTS, &rows::key(id))?;
        self.whole(row.map(rows::read_texts).transpose()?.unwrap_or_default())
    }

    /// Shows which approvals are asked for, and when the next proposal is published by itself.
    pub(in crate::state) fn set_guarded(&self, rules: &Rules, proposals: &BTreeMap<u64, Known>) {
        let due = proposals.values().filter_map(|known| match known {
            Known::Open(due_ms) => *due_ms,
            Known::Ended => None,
        });
        self.due_ms
            .store(due.min().unwrap_or(i64::MAX), Ordering::Release);
        self.rules.store(Arc::new(rules.clone()));
    }

    /// When the next proposal is published by itself, ms since 1970; `None`: no time is set.
    pub fn next_due_ms(&self) -> Option<i64> {
        Some(self.due_ms.load(Ordering::Acquire)).filter(|due_ms| *due_ms < i64::MAX)
    }

    /// Which configs only change through approved proposals, from memory.
    pub fn approval_rules(&self) -> Arc<Rules> {
        self.rules.load_full()
    }

    /// Whether any rule asks for approvals.
    pub fn has_approval_rules(&self) -> bool {
        self.rules.load().is_guarding()
    }
}
