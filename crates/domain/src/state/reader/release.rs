//! Queries for releases: which changes a release made, and whether a release would be rejected.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};

use super::{ReadError, Reader, TablesView, history_error, read_history_rows};
use crate::config::ConfigHistoryRow;
use crate::config::batch::{self, BatchStep, BatchStepError, BatchStepPrecondition};
use crate::model::{ConfigKey, NamespaceId};
use crate::proposal::ProposedChange;
use crate::state::Feature;
use crate::state::apply::allocate_ids;
use crate::state::command::Command;
use crate::state::mcp_names::NameChanges;
use crate::state::outcome::Outcome;
use crate::state::row_codec;

impl Reader {
    /// Calls `visit` with the history rows of all configs, including deleted ones, in one namespace or in all. The rows
    /// of a config are visited newest first, and `Break` skips to the next config. The row that created a config may be
    /// missing its content.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn for_each_history_row(
        &self,
        namespace: Option<&NamespaceId>,
        mut visit: impl FnMut(ConfigHistoryRow) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        let tables = self.tables()?;
        for history in history_sequences(&tables, namespace) {
            let (key, sequences) = history?;
            for stored in read_history_rows(&tables, &key, sequences.rev()) {
                if visit(stored?.1.row).is_break() {
                    break;
                }
            }
        }
        self.check_not_reloading(())
    }

    /// Calls `visit` with the history rows of one namespace or of all, newest first across all configs, until it returns
    /// `Break`. The rows have empty content.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn for_each_latest_change(
        &self,
        namespace: Option<&NamespaceId>,
        mut visit: impl FnMut(ConfigHistoryRow) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        let tables = self.tables()?;
        // The newest unvisited row of each config, with the sequence numbers of its older rows.
        let mut unvisited = BTreeMap::new();
        let add_newest = |unvisited: &mut BTreeMap<_, _>, key: ConfigKey, sequences: Range<u64>| {
            let newest = read_history_rows(&tables, &key, sequences.clone().rev()).next();
            if let Some((sequence, stored)) = newest.transpose()? {
                let row = stored.row.without_content();
                unvisited.insert((row.id, key), (row, sequences.start..sequence));
            }
            Ok::<(), ReadError>(())
        };

        for history in history_sequences(&tables, namespace) {
            let (key, sequences) = history?;
            add_newest(&mut unvisited, key, sequences)?;
        }
        while let Some(((_, key), (row, older))) = unvisited.pop_last() {
            if visit(row).is_break() {
                break;
            }
            add_newest(&mut unvisited, key, older)?;
        }
        self.check_not_reloading(())
    }

    /// Warns of each gray version whose clients will not get a change of the stable content.
    pub fn gray_override_warnings(&self, changes: &[ProposedChange]) -> Vec<String> {
        let mut warnings = Vec::new();
        for change in changes
            .iter()
            .filter(|change| change.gray_name.is_empty() && change.resource_revision.is_none())
        {
            let key = change.key();
            let stored = self.all_versions(&key);
            let Some(md5) =
                crate::model::Md5::from_hex(&change.new_md5).filter(|md5| *md5 != stored.stable_md5())
            else {
                continue;
            };
            for gray in stored.grays.as_slice().iter().filter(|gray| gray.md5 != md5) {
                let is_changed_too = changes
                    .iter()
                    .any(|other| *other.gray_name == *gray.name && other.key() == key);
                if !is_changed_too {
                    warnings.push(format!(
                        "{}/{}: the clients of the gray release {} ({:.100}) do not get this \
                         change; merge it into the gray version, or run `rnacos config gray stop`",
                        key.group(),
                        key.data_id(),
                        gray.name,
                        gray.rule.describe_clients()
                    ));
                }
            }
        }
        warnings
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
        let find_rejection = |steps: &[BatchStep]| {
            batch::evaluate_batch(
                steps,
                &self.secrets(),
                self.has_feature(Feature::LongGrayNames),
                |key| self.all_versions(key),
                |position| allocate_ids(self.applied_index(), position as u64),
            )
            .err()
            .or_else(|| {
                let taken = self.check_mcp_names(&NameChanges::new(), steps).err();
                taken.filter(|_| self.has_feature(Feature::UniqueMcpNames))
            })
        };
        match command {
            Command::ConfigPut(publish) => {
                let step = BatchStep::publish((**publish).clone(), BatchStepPrecondition::Any);
                find_rejection(&[step]).map(|(_, reason)| match reason {
                    BatchStepError::Gray(error) => Outcome::GrayRefused(error),
                    BatchStepError::Secret(error) => Outcome::SecretRefused(error),
                    BatchStepError::NameTaken => Outcome::BatchRefused { position: 0, reason },
                    BatchStepError::PreconditionFailed | BatchStepError::TooLarge => Outcome::CasMismatch,
                })
            }
            Command::ConfigBatch(steps) => find_rejection(
                &[&steps[..], &self.implied_gray_removals(steps)].concat(),
            )
            .map(|(position, reason)| Outcome::BatchRefused {
                position: u32::try_from(position).unwrap_or(u32::MAX),
                reason,
            }),
            _ => None,
        }
    }
}

/// Each config that has a history, in one namespace or in all, with the sequence numbers of its rows.
fn history_sequences(
    tables: &TablesView,
    namespace: Option<&NamespaceId>,
) -> impl Iterator<Item = Result<(ConfigKey, Range<u64>), ReadError>> {
    let histories = tables.scan(row_codec::HISTORY_RANGES, &[]).map(move |stored| {
        let (key, row_range) = stored?;
        let key = ConfigKey::from_bytes(&key).ok_or_else(|| history_error("malformed row key".into()))?;
        if namespace.is_some_and(|namespace| namespace.as_str() != key.namespace()) {
            return Ok(None);
        }
        let row_range = row_codec::read_history_row_range(row_range)?;
        Ok(Some((key, row_range.oldest..row_range.next)))
    });
    histories.filter_map(Result::transpose)
}
