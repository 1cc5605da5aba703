//! Cancels the schedules of proposals that have become outdated.
//!
//! Whether a proposal is outdated is computed from MD5s, so a rollback could make it valid again. To prevent that, a
//! request that changes a config with a schedule cancels the outdated schedules twice:
//!
//! 1. Before its change, in case an earlier request has stopped halfway.
//! 2. After its change, so that its response can name them.
//!
//! The leader also checks all schedules periodically. Each cancellation is a `proposal.fail` row in the audit log.

use std::collections::{BTreeMap, BTreeSet};

use super::Proposals;
use crate::base::blocking::read_storage;
use crate::base::caller::Caller;
use domain::config::batch::BatchStep;
use domain::model::format_date_time;
use domain::proposal::{Edit, Proposal, ProposalStatus};
use domain::state::Reader;
use engine::clock;
use engine::error::Result;

impl Proposals {
    /// Runs a change that may outdate the scheduled proposals `watched`. Returns its result, and a warning for each
    /// schedule that has lapsed, by proposal ID.
    pub(crate) async fn watch_schedules<T>(
        &self,
        caller: &Caller,
        watched: &[u64],
        change: impl Future<Output = Result<T>>,
    ) -> Result<(T, BTreeMap<u64, String>)> {
        let mut lapsed = self.cancel_outdated_schedules("").await?;
        let result = change.await?;
        // The change has taken effect, so a later failure must not be reported as its own.
        match self.find_lapsed_schedules(caller, watched).await {
            Ok(found) => lapsed.extend(found),
            Err(error) => {
                let warning = format!(
                    "failed to check whether this change outdates a scheduled proposal: {error}; see `rnacos config \
                     proposals`"
                );
                lapsed.insert(0, warning);
            }
        }
        Ok((result, lapsed))
    }

    /// The warnings for a dry run of these steps.
    pub(crate) async fn predict_lapsed_schedules(&self, steps: Vec<BatchStep>) -> Result<Vec<String>> {
        let outdated = read_storage(&self.state, move |state| state.schedules_outdated_by(&steps)).await?;
        Ok(outdated.iter().map(lapse_warning).collect())
    }

    /// The warnings for a dry run that changes a prompt or skill, which outdates all its proposals.
    pub(crate) async fn predict_lapse_of(&self, ids: Vec<u64>) -> Result<Vec<String>> {
        let read = move |state: &Reader| ids.iter().map(|id| state.proposal(*id)).collect();
        let proposals: Vec<_> = read_storage(&self.state, read).await?;
        Ok(proposals.iter().flatten().map(lapse_warning).collect())
    }

    async fn find_lapsed_schedules(&self, caller: &Caller, watched: &[u64]) -> Result<BTreeMap<u64, String>> {
        let mut lapsed = self.cancel_outdated_schedules(caller.user()).await?;
        // The leader or a concurrent request may have been faster.
        for &id in watched {
            let proposal = read_storage(&self.state, move |state| state.proposal(id)).await?;
            let has_failed =
                |proposal: &Proposal| proposal.phase == ProposalStatus::Open && !proposal.error.is_empty();
            if let Some(proposal) = proposal.filter(has_failed) {
                lapsed.entry(id).or_insert_with(|| lapse_warning(&proposal));
            }
        }
        Ok(lapsed)
    }

    /// Cancels the schedules of all outdated proposals, and returns a warning for each by ID. `user` has made the
    /// change that outdates them, if that is known.
    pub(super) async fn cancel_outdated_schedules(&self, user: &str) -> Result<BTreeMap<u64, String>> {
        let find_outdated = |state: &Reader| state.outdated_schedules(clock::wall_ms());
        let mut warnings = BTreeMap::new();
        // A cancellation rebases the later proposals of a chain, which can outdate them or make them valid again.
        let mut tried = BTreeSet::new();
        loop {
            let outdated = read_storage(&self.state, find_outdated).await?;
            let Some(proposal) = outdated.into_iter().find(|proposal| tried.insert(proposal.id)) else {
                return Ok(warnings);
            };
            let cancel = Edit::CancelOutdated {
                id: proposal.id,
                revision: proposal.revision,
                why: explanation_for_author(user),
            };
            if self.edit_unless_changed(cancel).await? {
                tracing::warn!(
                    proposal = proposal.id,
                    "cancelled the schedule of an outdated proposal"
                );
                warnings.insert(proposal.id, lapse_warning(&proposal));
            }
        }
    }
}

fn describe_schedule(proposal: &Proposal) -> String {
    match proposal.scheduled_time_ms() {
        Some(at_ms) => format!(
            "proposal {} (scheduled for {} UTC)",
            proposal.id,
            format_date_time(at_ms)
        ),
        None => format!("proposal {}", proposal.id),
    }
}

fn lapse_warning(proposal: &Proposal) -> String {
    format!(
        "{} is outdated after this change, which cancels its schedule; to keep it, propose it again",
        describe_schedule(proposal)
    )
}

fn explanation_for_author(user: &str) -> String {
    let cause = match user {
        "" => "another change".to_owned(),
        user => format!("a change by {user}"),
    };
    format!("{cause} made the proposal outdated, so its schedule was cancelled: propose it again")
}
