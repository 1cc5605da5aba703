//! Applies several config changes atomically.

use raft::Index;

use super::{ApplyError, PendingChanges, allocate_ids};
use crate::config::Removal;
use crate::config::batch::{self, BatchStep, BatchStepPrecondition, ValidatedBatchStep};
use crate::state::outcome::Outcome;
use crate::state::{Feature, State};

impl State {
    /// Removes config versions. A stable version is removed with its gray versions.
    pub(super) fn remove_with_gray_versions(
        &mut self,
        pending: &mut PendingChanges,
        removals: impl IntoIterator<Item = Removal>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let steps = removals
            .into_iter()
            .map(|it| BatchStep::remove(it, BatchStepPrecondition::Any));
        Ok(match self.apply_config_batch(pending, steps.collect(), index)? {
            Outcome::ConfigsChanged(count) => Outcome::ConfigsRemoved(count),
            rejection => rejection,
        })
    }

    /// Executes all batch steps or none. Nothing is written until every step has been validated.
    pub(super) fn apply_config_batch(
        &mut self,
        pending: &mut PendingChanges,
        mut steps: Vec<BatchStep>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        if Feature::GrayRemoval.is_enabled_at_level(self.level) {
            let includes_gray_only = Feature::GrayOnlyRemoval.is_enabled_at_level(self.level);
            steps.extend(batch::implied_gray_removals(&steps, includes_gray_only, |key| {
                self.current_config_versions(pending, key)
            }));
        }
        let decided = batch::evaluate_batch(
            &steps,
            &self.secrets,
            Feature::LongGrayNames.is_enabled_at_level(self.level),
            |key| self.current_config_versions(pending, key),
            |position| allocate_ids(index, position as u64),
        );
        let decided = decided.and_then(|decided| {
            if Feature::UniqueMcpNames.is_enabled_at_level(self.level) {
                self.reader.check_mcp_names(&pending.mcp_names, &steps)?;
            }
            Ok(decided)
        });
        let decided = match decided {
            Ok(decided) => decided,
            Err((position, reason)) => {
                let position = u32::try_from(position).unwrap_or(u32::MAX);
                return Ok(Outcome::BatchRefused { position, reason });
            }
        };
        let count = u32::try_from(decided.len()).unwrap_or(u32::MAX);
        for ValidatedBatchStep {
            before,
            edit,
            authorship,
        } in decided
        {
            self.store_config_change(pending, before, edit, authorship, index)?;
        }
        for step in steps {
            self.release_secret_versions(pending, step.key(), step.pin_requests())?;
        }
        Ok(Outcome::ConfigsChanged(count))
    }
}
