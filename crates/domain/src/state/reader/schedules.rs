//! Finds the scheduled proposals that are outdated, or that would publish a wrong result.

use std::collections::HashMap;

use super::{ReadError, Reader};
use crate::config::VersionSelector;
use crate::config::batch::{self, BatchStep, StoredConfigVersions};
use crate::model::ConfigKey;
use crate::proposal::{Proposal, ProposedChange};
use crate::state::Feature;
use crate::state::apply::allocate_ids;

impl Reader {
    /// The scheduled proposals that are outdated, in publishing order.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn outdated_schedules(&self, now_ms: i64) -> Result<Vec<Proposal>, ReadError> {
        let scheduled = self.scheduled_proposals()?;
        let mut outdated = Vec::new();
        for proposal in &scheduled {
            if self.is_outdated(proposal, &scheduled, now_ms)? {
                outdated.push(proposal.clone());
            }
        }
        Ok(outdated)
    }

    pub(in crate::state) fn is_outdated_schedule(
        &self,
        proposal: &Proposal,
        now_ms: i64,
    ) -> Result<bool, ReadError> {
        Ok(
            proposal.schedule.is_some()
                && self.is_outdated(proposal, &self.scheduled_proposals()?, now_ms)?,
        )
    }

    /// The scheduled proposals that these steps would make outdated.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn schedules_outdated_by(&self, steps: &[BatchStep]) -> Result<Vec<Proposal>, ReadError> {
        let steps = [steps, &self.implied_gray_removals(steps)].concat();
        let evaluated = batch::evaluate_batch(
            &steps,
            &self.secrets(),
            self.has_feature(Feature::LongGrayNames),
            |key| self.all_versions(key),
            |position| allocate_ids(self.applied_index().next(), position as u64),
        );
        let mut versions_after = HashMap::new();
        // A batch that would be rejected changes nothing.
        for step in evaluated.unwrap_or_default() {
            let mut versions = step.before;
            versions.apply(&step.edit.after);
            versions_after.insert(step.edit.history.key, versions);
        }

        // Each cancellation rebases the later proposals, as it does in the state machine.
        let mut scheduled = self.scheduled_proposals()?;
        let mut outdated = Vec::new();
        while let Some(position) = self.first_outdated_by(&versions_after, &scheduled)? {
            let cancelled = scheduled.remove(position);
            for later in &mut scheduled[position..] {
                later.rebase_onto(&cancelled, true, |change, _| change.exclude_unknown_attributes());
            }
            outdated.push(cancelled);
        }
        outdated.sort_by_key(|proposal| proposal.id);
        Ok(outdated)
    }

    /// The position of the first proposal that is outdated once the configs have the versions `changed`.
    fn first_outdated_by(
        &self,
        changed: &HashMap<ConfigKey, StoredConfigVersions>,
        scheduled: &[Proposal],
    ) -> Result<Option<usize>, ReadError> {
        for (position, proposal) in scheduled.iter().enumerate() {
            for change in proposal.scheduled_contents() {
                let key = change.key();
                let current = self.all_versions(&key);
                let versions = changed.get(&key).unwrap_or(&current);
                if self.is_change_outdated_by(versions, proposal, change, scheduled)? {
                    return Ok(Some(position));
                }
            }
        }
        Ok(None)
    }

    /// A scheduled gray step keeps the clients of an earlier one, so an undo behind it could not remove any. Returns
    /// the proposal with which `steps` would form such a pair at `at_ms`. `own_id` is their proposal, or 0.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn schedule_conflicting_with_undo(
        &self,
        own_id: u64,
        steps: &[BatchStep],
        at_ms: i64,
    ) -> Result<Option<u64>, ReadError> {
        let own_position = (at_ms, if own_id == 0 { u64::MAX } else { own_id });
        let changes = Vec::from_iter(steps.iter().map(ProposedChange::from_batch_step));
        for other in self.scheduled_proposals()? {
            if other.id == own_id || !other.has_common_target(&changes) {
                continue;
            }
            let other_steps = self.proposal_contents(other.id)?;
            let is_other_first = (other.scheduled_time_ms().unwrap_or_default(), other.id) < own_position;
            let (earlier, later) = if is_other_first {
                (&other_steps[..], steps)
            } else {
                (steps, &other_steps[..])
            };
            let follows_gray_step = |step: &BatchStep| {
                let mut publishes = earlier.iter().filter(|earlier| earlier.as_publish().is_some());
                publishes
                    .any(|earlier| earlier.key() == step.key() && earlier.gray_name() == step.gray_name())
            };
            if later
                .iter()
                .any(|step| self.removes_gray_clients(step) && follows_gray_step(step))
            {
                return Ok(Some(other.id));
            }
        }
        Ok(None)
    }

    /// Whether a step lowers the percentage of a running gray release, which only an undo does.
    fn removes_gray_clients(&self, step: &BatchStep) -> bool {
        let Some(VersionSelector::Gray { name, rule }) = step.as_publish().map(|publish| &publish.version)
        else {
            return false;
        };
        let Some(running) = self.gray_version(step.key(), name) else {
            return false;
        };
        let rules = rule.as_percent().zip(running.rule.as_percent());
        rules.is_some_and(|(proposed, running)| proposed.percent < running.percent)
    }
}
