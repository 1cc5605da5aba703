//! Finds the open proposal that a new one repeats.

use bytes::Bytes;

use super::{ReadError, Reader};
use crate::proposal::{Actor, Proposal, comparable_resource_write, comparable_steps};
use crate::state::row_codec::proposal as rows;

impl Reader {
    /// The ID of the author's open proposal with the same changes as `new`, whose encoded row is `contents`. A proposal
    /// does not count if it is outdated, or if only accounts that are newer than it could complete its approvals.
    pub(in crate::state) fn find_repeated_proposal(
        &self,
        new: &Proposal,
        contents: &Bytes,
        author: Actor<'_>,
    ) -> Result<Option<u64>, ReadError> {
        let now_ms = author.now_ms;
        for id in self.proposal_index().open_ids_of(author.name, author.account) {
            let Some(open) = self.proposal(id)? else {
                continue;
            };
            if !new.has_same_targets_and_time(&open) || !self.has_contents(&open, contents)? {
                continue;
            }

            let is_outdated = self.is_outdated(&open, &self.scheduled_proposals()?, now_ms)?;
            let needs_newer_accounts =
                self.has_too_few_approvers(&open, now_ms)? && !self.has_too_few_approvers(new, now_ms)?;
            if !is_outdated && !needs_newer_accounts {
                return Ok(Some(id));
            }
        }
        Ok(None)
    }

    fn has_contents(&self, open: &Proposal, contents: &Bytes) -> Result<bool, ReadError> {
        let stored = self.tables.get(rows::PROPOSAL_CONTENTS, &rows::key(open.id))?;
        let stored = stored.unwrap_or_default();
        if open.changes_ai_resource() {
            let read = |row| rows::read_resource(row).map(comparable_resource_write);
            return Ok(read(stored)? == read(contents.clone())?);
        }

        let is_ai_entry = open.configs.iter().any(|change| change.subject.is_some());
        let read = |row| rows::read_contents(row).map(|steps| comparable_steps(steps, is_ai_entry));
        Ok(read(stored)? == read(contents.clone())?)
    }
}
