//! Rolls a gray release back to an entry of its history.

use super::{StepPlanner, lossy_text};
use crate::base::blocking::read_storage;
use crate::release::gray_base::{history_rows, recorded_base};
use crate::release::{Origin, Release, config_display_name};
use domain::config::batch::BatchStepPrecondition;
use domain::config::gray_base::{BaseUpdate, UNKNOWN_BASE};
use domain::config::{ConfigHistoryRow, HistoryId, Operation, VersionSelector};
use domain::model::ConfigKey;
use domain::model::gray_step::{GrayAction, GrayStepPlan};
use domain::state::{ReadError, Reader};
use engine::error::{Error, Result};

impl StepPlanner<'_> {
    pub(super) async fn restore(&self, release: &mut Release) -> Result<GrayStepPlan> {
        let releases = &self.configs.releases;
        let config_name = config_display_name(&self.key);
        let id = self.step.history_id.unwrap_or_default();
        let not_found = || {
            Error::Invalid(format!(
                "{config_name}: the history entry {id} is not an earlier gray version"
            ))
        };

        let key = self.key.clone();
        let row = read_storage(&releases.state, move |state| {
            find_row_to_restore(state, &key, HistoryId(id))
        })
        .await?;
        let row = row.ok_or_else(not_found)?;
        let VersionSelector::Gray { name, rule } = &row.version else {
            return Err(not_found());
        };
        let row_copy = row.clone();
        let base = read_storage(&releases.state, move |state| recorded_base(state, &row_copy)).await?;

        let running = self.stored.grays.by_name(name);
        let stable_md5 = self.stored.stable_md5();
        let current_md5 = running.map_or(stable_md5, |gray| gray.md5);
        self.check_expected_md5(current_md5)?;
        let keeps_base_and_clients = match running {
            Some(gray) => !rule.may_add_clients(&gray.rule) && releases.gray_base(gray).await? == base,
            None => false,
        };
        if base != stable_md5 && base != UNKNOWN_BASE && row.md5 != stable_md5 && !keeps_base_and_clients {
            return Err(Error::Invalid(format!(
                "{config_name}: the stable version has changed since that gray version, and \
                 restoring it would revert that change; edit the current version instead"
            )));
        }

        let mut publication = self.configs.build_restore_publish(self.caller, &row);
        publication.publish.gray_base = BaseUpdate::Set(base);
        publication.expected = running.map_or(BatchStepPrecondition::Absent, |gray| {
            BatchStepPrecondition::Content(gray.md5)
        });
        release.publish(publication);
        release.origin = Origin::Undo;
        Ok(GrayStepPlan {
            action: GrayAction::Restore,
            gray_name: name.to_string(),
            gray_type: rule.kind.as_str().to_owned(),
            gray_rule_exp: rule.expression.to_string(),
            md5: current_md5.to_string(),
            before: running.map_or_else(|| self.stable_content(), |gray| lossy_text(&gray.content)),
            after: lossy_text(&row.content),
            share: None,
        })
    }
}

/// Finds the history row with the content that the entry `id` published or deleted. An update row stores the content
/// from before the update, so for an update this is the next row of the same version.
fn find_row_to_restore(
    state: &Reader,
    key: &ConfigKey,
    id: HistoryId,
) -> std::result::Result<Option<ConfigHistoryRow>, ReadError> {
    let update = match state.history_row(key, id)? {
        Some(row) if row.operation == Operation::Update => row,
        other => return Ok(other),
    };
    let mut next_row = None;
    for row in history_rows(state, key) {
        let row = row?;
        if row.id <= id {
            break;
        }
        if row.version.gray_name() == update.version.gray_name() {
            next_row = Some(row);
        }
    }
    Ok(next_row)
}
