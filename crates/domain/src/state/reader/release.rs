//! Predicts the effects of a release: the steps that the state adds, its rejection, and the clients that it misses.

use super::Reader;
use crate::config::GrayVersion;
use crate::config::batch::{self, BatchStep, BatchStepError, BatchStepPrecondition};
use crate::model::{ConfigKey, Md5};
use crate::proposal::ProposedChange;
use crate::state::Feature;
use crate::state::apply::allocate_ids;
use crate::state::command::Command;
use crate::state::mcp_names::NameChanges;
use crate::state::outcome::Outcome;

impl Reader {
    /// The removals of gray versions that the state would add to a batch that deletes configs.
    pub fn implied_gray_removals(&self, steps: &[BatchStep]) -> Vec<BatchStep> {
        if !self.has_feature(Feature::GrayRemoval) {
            return Vec::new();
        }
        let includes_gray_only = self.has_feature(Feature::GrayOnlyRemoval);
        batch::implied_gray_removals(steps, includes_gray_only, |key| self.all_versions(key))
    }

    /// Returns the outcome with which the current state would reject a config change; `None` if the change would be
    /// applied.
    pub fn predict_rejection(&self, command: &Command) -> Option<Outcome> {
        match command {
            Command::ConfigPut(publish) => {
                let step = BatchStep::publish((**publish).clone(), BatchStepPrecondition::Any);
                let (_, reason) = self.first_rejected_step(&[step])?;
                Some(match reason {
                    BatchStepError::Gray(error) => Outcome::GrayRefused(error),
                    BatchStepError::Secret(error) => Outcome::SecretRefused(error),
                    BatchStepError::NameTaken => Outcome::BatchRefused { position: 0, reason },
                    BatchStepError::PreconditionFailed | BatchStepError::TooLarge => Outcome::CasMismatch,
                })
            }
            Command::ConfigBatch(steps) => {
                let steps = [&steps[..], &self.implied_gray_removals(steps)].concat();
                let (position, reason) = self.first_rejected_step(&steps)?;
                let position = u32::try_from(position).unwrap_or(u32::MAX);
                Some(Outcome::BatchRefused { position, reason })
            }
            _ => None,
        }
    }

    /// The position of the step at which the current state would reject a batch, with the reason.
    fn first_rejected_step(&self, steps: &[BatchStep]) -> Option<(usize, BatchStepError)> {
        let evaluated = batch::evaluate_batch(
            steps,
            &self.secrets(),
            self.has_feature(Feature::LongGrayNames),
            |key| self.all_versions(key),
            |position| allocate_ids(self.applied_index(), position as u64),
        );
        if let Err(rejection) = evaluated {
            return Some(rejection);
        }

        if !self.has_feature(Feature::UniqueMcpNames) {
            return None;
        }
        self.check_mcp_names(&NameChanges::new(), steps).err()
    }

    /// Warns of each gray version whose clients will not get a change of the stable content.
    pub fn gray_override_warnings(&self, changes: &[ProposedChange]) -> Vec<String> {
        let is_stable =
            |change: &&ProposedChange| change.gray_name.is_empty() && change.resource_revision.is_none();
        let mut warnings = Vec::new();
        for change in changes.iter().filter(is_stable) {
            let key = change.key();
            let stored = self.all_versions(&key);
            let Some(new_md5) = Md5::from_hex(&change.new_md5) else {
                continue;
            };
            if new_md5 == stored.stable_md5() {
                continue;
            }

            for gray in stored.grays.as_slice() {
                let changes_gray =
                    |other: &ProposedChange| *other.gray_name == *gray.name && other.key() == key;
                if gray.md5 != new_md5 && !changes.iter().any(changes_gray) {
                    warnings.push(gray_override_warning(&key, gray));
                }
            }
        }
        warnings
    }
}

fn gray_override_warning(key: &ConfigKey, gray: &GrayVersion) -> String {
    format!(
        "{}/{}: the clients of the gray release {} ({:.100}) do not get this change; merge it into the gray version, \
         or run `rnacos config gray stop`",
        key.group(),
        key.data_id(),
        gray.name,
        gray.rule.describe_clients()
    )
}
