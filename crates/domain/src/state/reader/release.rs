//! Queries for releases: which changes a release made, and whether a release would be rejected.

use std::ops::ControlFlow;

use super::{ReadError, Reader, history_error, read_history_rows};
use crate::config::ConfigHistoryRow;
use crate::config::batch::{self, BatchStep, BatchStepError, BatchStepPrecondition};
use crate::model::{ConfigKey, NamespaceId};
use crate::state::Feature;
use crate::state::apply::allocate_ids;
use crate::state::command::Command;
use crate::state::outcome::Outcome;
use crate::state::row_codec;

impl Reader {
    /// Calls `found` with the history rows of all configs, including deleted ones, in one namespace or in all. The rows
    /// of a config are visited newest first, and `Break` skips to the next config. The row that created a config may be
    /// missing its content.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn for_each_history_row(
        &self,
        namespace: Option<&NamespaceId>,
        mut found: impl FnMut(ConfigHistoryRow) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        let tables = self.tables()?;
        for head in tables.scan(row_codec::HISTORY_RANGES, &[]) {
            let (key, head) = head?;
            let key = ConfigKey::from_bytes(&key).ok_or_else(|| history_error("malformed row key".into()))?;
            if namespace.is_some_and(|namespace| namespace.as_str() != key.namespace()) {
                continue;
            }
            let head = row_codec::read_history_row_range(head)?;
            for stored in read_history_rows(&tables, &key, (head.oldest..head.next).rev()) {
                if found(stored?.1.row).is_break() {
                    break;
                }
            }
        }
        self.check_not_reloading(())
    }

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
        let decide = |steps: &[BatchStep]| {
            batch::evaluate_batch(
                steps,
                &self.secrets(),
                |key| self.all_versions(key),
                |position| allocate_ids(self.applied_index(), position as u64),
            )
            .err()
        };
        match command {
            Command::ConfigPut(publish) => {
                let step = BatchStep::publish((**publish).clone(), BatchStepPrecondition::Any);
                decide(&[step]).map(|(_, reason)| match reason {
                    BatchStepError::Gray(error) => Outcome::GrayRefused(error),
                    BatchStepError::Secret(error) => Outcome::SecretRefused(error),
                    BatchStepError::PreconditionFailed | BatchStepError::TooLarge => Outcome::CasMismatch,
                })
            }
            Command::ConfigBatch(steps) => decide(&[&steps[..], &self.implied_gray_removals(steps)].concat())
                .map(|(position, reason)| Outcome::BatchRefused {
                    position: u32::try_from(position).unwrap_or(u32::MAX),
                    reason,
                }),
            _ => None,
        }
    }
}
