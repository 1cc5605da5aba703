//! The in-memory index of all proposals, and the limits on their number and size.
//!
//! The limits are part of the Raft log format, as are those in `state.rs`. The per-author limits apply from
//! feature level 4.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use super::{Proposal, ProposalError, ProposalStatus, ProposedChange};
use crate::model::ConfigKey;

/// Maximum number of proposals that are not published, rejected or withdrawn.
pub const OPEN_PROPOSALS_MAX: usize = 1_000;
/// Maximum number of open proposals of one author.
pub const OPEN_PROPOSALS_PER_AUTHOR_MAX: usize = 50;
/// Number of finished proposals that are retained.
pub const FINISHED_PROPOSALS_MAX: usize = 1_000;
/// Maximum total size of the content that finished proposals retain, in bytes.
pub const RETAINED_BYTES_MAX: u64 = 256 << 20;
/// Maximum size of the content that the finished proposals of one author retain, in bytes.
pub const RETAINED_BYTES_PER_AUTHOR_MAX: u64 = 32 << 20;

/// Name and account ID of a proposal's author. The ID is 0 without an account, and for proposals from before
/// feature level 4.
type Author = (Arc<str>, u64);

#[derive(Clone, Debug, PartialEq, Eq)]
struct ProposalSummary {
    author: Author,
    is_open: bool,
    is_scheduled_rotation: bool,
    /// The scheduled publishing time, as Unix time in milliseconds.
    due_ms: Option<i64>,
    kept_bytes: u64,
}

/// All proposals by ID, without their details.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProposalIndex {
    all: BTreeMap<u64, ProposalSummary>,
    /// The configs that each scheduled proposal changes. Every publish looks them up.
    scheduled_configs: BTreeMap<u64, Arc<HashSet<ConfigKey>>>,
}

impl ProposalIndex {
    /// Adds a proposal to the index, or updates its entry.
    pub fn record_proposal(&mut self, proposal: &Proposal) {
        let account = proposal.accounts.get(&proposal.author).copied();
        let summary = ProposalSummary {
            author: (proposal.author.as_str().into(), account.unwrap_or_default()),
            is_open: proposal.phase == ProposalStatus::Open,
            is_scheduled_rotation: (proposal.rotation.is_some() || proposal.pins_secret_version())
                && (proposal.schedule.is_some() || !proposal.error.is_empty()),
            due_ms: proposal.scheduled_time_ms(),
            kept_bytes: proposal.kept_bytes,
        };
        self.all.insert(proposal.id, summary);
        if proposal.schedule.is_some() {
            let keys = proposal.configs.iter().map(ProposedChange::key).collect();
            self.scheduled_configs.insert(proposal.id, Arc::new(keys));
        } else {
            self.scheduled_configs.remove(&proposal.id);
        }
    }

    /// Removes a proposal.
    pub fn remove(&mut self, id: u64) {
        self.all.remove(&id);
        self.scheduled_configs.remove(&id);
    }

    /// IDs of all scheduled proposals.
    pub fn schedule_ids(&self) -> Vec<u64> {
        self.scheduled_configs.keys().copied().collect()
    }

    /// IDs of the scheduled proposals that change any of these configs.
    pub fn schedules_changing(&self, keys: &[ConfigKey]) -> Vec<u64> {
        let scheduled = self.scheduled_configs.iter();
        let affected = scheduled.filter(|(_, configs)| keys.iter().any(|key| configs.contains(key)));
        affected.map(|(id, _)| *id).collect()
    }

    /// Whether any proposal is scheduled.
    pub fn has_schedules(&self) -> bool {
        !self.scheduled_configs.is_empty()
    }

    /// Scheduled times and IDs of the scheduled proposals, in publishing order.
    pub fn scheduled_proposals(&self) -> Vec<(i64, u64)> {
        let scheduled = self
            .all
            .iter()
            .filter_map(|(id, summary)| Some((summary.due_ms?, *id)));
        let mut scheduled: Vec<_> = scheduled.collect();
        scheduled.sort_unstable();
        scheduled
    }

    /// The open rotations that are scheduled, or have failed at their scheduled time.
    pub fn timed_rotations(&self) -> impl Iterator<Item = u64> {
        self.all
            .iter()
            .filter(|(_, summary)| summary.is_open && summary.is_scheduled_rotation)
            .map(|(id, _)| *id)
    }

    /// IDs of the open proposals of an author, oldest first.
    pub fn open_ids_of(&self, name: &str, account: Option<u64>) -> Vec<u64> {
        let author = (Arc::from(name), account.unwrap_or_default());
        let open = self
            .all
            .iter()
            .filter(|(_, summary)| summary.is_open && summary.author == author);
        open.map(|(id, _)| *id).collect()
    }

    /// Checks that an author can open another proposal. `account` is `None` below feature level 4.
    ///
    /// # Errors
    /// A limit is reached.
    pub fn check_open_proposal_limit(&self, name: &str, account: Option<u64>) -> Result<(), ProposalError> {
        let open_counts = self.counts_by_author(|summary| summary.is_open);
        let Some(account) = account else {
            let is_below_limit = open_counts.values().sum::<usize>() < OPEN_PROPOSALS_MAX;
            return is_below_limit.then_some(()).ok_or(ProposalError::TooMany);
        };
        let author_count = open_counts.get(&(Arc::from(name), account));
        if author_count.is_some_and(|author_count| *author_count >= OPEN_PROPOSALS_PER_AUTHOR_MAX) {
            return Err(ProposalError::TooManyOwn);
        }
        // Count at most the per-author limit for each author, so that proposals opened before that limit existed do not
        // block other authors.
        let capped_counts = open_counts
            .values()
            .map(|count| OPEN_PROPOSALS_PER_AUTHOR_MAX.min(*count));
        let is_below_limit = capped_counts.sum::<usize>() < OPEN_PROPOSALS_MAX;
        is_below_limit.then_some(()).ok_or(ProposalError::TooManyOpen)
    }

    /// Returns the finished proposal to evict after the proposal `newest` has finished. `newest` itself is retained, so
    /// that its author can read the outcome. The oldest proposal is evicted. If `is_fair_by_author` is true, it is
    /// taken from the author with the most finished proposals, so that no author can push out other authors' proposals.
    pub fn next_to_evict(&self, newest: u64, is_fair_by_author: bool) -> Option<u64> {
        let candidates = || {
            self.all
                .iter()
                .filter(|(id, summary)| !summary.is_open && **id != newest)
        };
        if candidates().count() < FINISHED_PROPOSALS_MAX {
            return None;
        }
        let counts = self.counts_by_author(|summary| !summary.is_open);
        let count =
            |summary: &ProposalSummary| counts.get(&summary.author).filter(|_| is_fair_by_author).copied();
        let max_finished_count = candidates().map(|(_, summary)| count(summary)).max()?;
        candidates()
            .find(|(_, summary)| count(summary) == max_finished_count)
            .map(|(id, _)| *id)
    }

    /// The next proposal whose content must be dropped, now that `newest` has finished. The content of `newest` is
    /// dropped last.
    pub fn next_content_to_drop(&self, newest: u64) -> Option<u64> {
        let author = &self.all.get(&newest)?.author;
        let oldest_if_over_limit = |bytes_max: u64, only_author: Option<&Author>| {
            let retains_content = |summary: &ProposalSummary| {
                summary.kept_bytes > 0 && only_author.is_none_or(|only_author| *only_author == summary.author)
            };
            let retained = || self.all.iter().filter(|(_, summary)| retains_content(summary));
            let bytes: u64 = retained().map(|(_, summary)| summary.kept_bytes).sum();
            let oldest = retained()
                .map(|(id, _)| *id)
                .min_by_key(|id| (*id == newest, *id));
            oldest.filter(|_| bytes > bytes_max)
        };
        oldest_if_over_limit(RETAINED_BYTES_PER_AUTHOR_MAX, Some(author))
            .or_else(|| oldest_if_over_limit(RETAINED_BYTES_MAX, None))
    }

    fn counts_by_author(&self, is_counted: impl Fn(&ProposalSummary) -> bool) -> BTreeMap<Author, usize> {
        let mut counts = BTreeMap::new();
        for summary in self.all.values().filter(|summary| is_counted(summary)) {
            *counts.entry(summary.author.clone()).or_default() += 1;
        }
        counts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record_proposal(
        index: &mut ProposalIndex,
        id: u64,
        author: &str,
        phase: ProposalStatus,
        kept_bytes: u64,
    ) {
        index.record_proposal(&Proposal {
            id,
            author: author.to_owned(),
            phase,
            kept_bytes,
            ..Proposal::default()
        });
    }

    #[test]
    fn one_author_cannot_exhaust_shared_limits() {
        let mut open = ProposalIndex::default();
        let mut ended = ProposalIndex::default();
        record_proposal(&mut ended, 0, "ann", ProposalStatus::Rejected, 0);
        for id in 1..=1_000 {
            record_proposal(&mut open, id, "job", ProposalStatus::Open, 0);
            record_proposal(&mut ended, id, "job", ProposalStatus::Withdrawn, 0);
        }
        assert_eq!(
            open.check_open_proposal_limit("ann", None),
            Err(ProposalError::TooMany)
        );
        assert_eq!(open.check_open_proposal_limit("ann", Some(7)), Ok(()));
        assert_eq!(
            open.check_open_proposal_limit("job", Some(0)),
            Err(ProposalError::TooManyOwn)
        );
        for id in 1..=1_000 {
            record_proposal(
                &mut open,
                id,
                &format!("job {}", id % 20),
                ProposalStatus::Open,
                0,
            );
        }
        assert_eq!(
            open.check_open_proposal_limit("ann", Some(7)),
            Err(ProposalError::TooManyOpen)
        );
        assert_eq!(ended.next_to_evict(1_000, false), Some(0));
        assert_eq!(ended.next_to_evict(1_000, true), Some(1));
    }

    #[test]
    fn retained_content_is_limited_per_author_and_in_total() {
        let mut index = ProposalIndex::default();
        for id in 1..=8 {
            record_proposal(
                &mut index,
                id,
                &id.to_string(),
                ProposalStatus::Rejected,
                32 << 20,
            );
        }
        assert_eq!(index.next_content_to_drop(8), None);
        record_proposal(&mut index, 0, "8", ProposalStatus::Rejected, 1);
        assert_eq!(index.next_content_to_drop(0), Some(8));
        record_proposal(&mut index, 0, "ann", ProposalStatus::Rejected, 1);
        assert_eq!(index.next_content_to_drop(0), Some(1));
    }
}
