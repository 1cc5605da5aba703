//! Applies the publishes and removals of configs.

use std::sync::Arc;

use raft::Index;

use super::history::{append_history, append_or_replace_repetition};
use super::{ApplyError, PendingChanges, allocate_ids};
use crate::ai::mcp::MCP_SUMMARY_GROUP;
use crate::config::batch::{BatchStepError, StoredConfigVersions};
use crate::config::change::{self, VersionsAfterChange, VersionsBeforeChange};
use crate::config::provenance::Provenance;
use crate::config::{
    Authorship, ConfigChangeResult, ConfigId, ConfigVersionMd5s, Entry, GrayVersions, Operation, Publish,
    Removal,
};
use crate::model::ConfigKey;
use crate::state::Feature;
use crate::state::State;
use crate::state::audit;
use crate::state::digest::Digest;
use crate::state::event::Event;
use crate::state::mcp_names;
use crate::state::outcome::Outcome;
use crate::state::row_codec;

impl State {
    pub(super) fn publish_config(
        &mut self,
        pending: &mut PendingChanges,
        publish: &Publish,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let StoredConfigVersions { stable, grays } = self.current_config_versions(pending, &publish.key);
        let before = VersionsBeforeChange {
            stable: stable.as_deref(),
            grays: &grays,
            stores_all_attributes: Feature::FullAttributes.is_enabled_at_level(self.level),
            allows_long_gray_names: Feature::LongGrayNames.is_enabled_at_level(self.level),
            secrets: &self.secrets,
        };
        let mut edit = match change::publish(before, publish, allocate_ids(index, 0)) {
            Ok(edit) => edit,
            Err(change::PublishRejection::CasMismatch) => return Ok(Outcome::CasMismatch),
            Err(change::PublishRejection::Gray(error)) => return Ok(Outcome::GrayRefused(error)),
            Err(change::PublishRejection::Secret(error)) => return Ok(Outcome::SecretRefused(error)),
        };
        if Feature::UniqueMcpNames.is_enabled_at_level(self.level)
            && self.reader.takes_mcp_name(&pending.mcp_names, publish)
        {
            let reason = BatchStepError::NameTaken;
            return Ok(Outcome::BatchRefused { position: 0, reason });
        }
        self.release_secret_versions(pending, &publish.key, &publish.secrets)?;
        let id = edit.history.config_id;
        let outcome = match edit.history.operation {
            Operation::Insert => Outcome::ConfigInserted(id),
            _ => Outcome::ConfigUpdated(id),
        };
        if !publish.imported_history.is_empty()
            && matches!((&edit.after, &stable), (VersionsAfterChange::Stable(_), None))
        {
            // History IDs must ascend, so this change gets an ID after those of the imported rows.
            edit.history.id = allocate_ids(index, publish.imported_history.len() as u64).history;
            self.store_imported_history(pending, publish, index)?;
        }
        self.store_config_change(
            pending,
            StoredConfigVersions { stable, grays },
            edit,
            &publish.authorship,
            index,
        )?;
        Ok(outcome)
    }

    /// Seeds the history of a new config with the changes imported from another registry, unless a history already
    /// exists. The rows get the same retention as new ones, regardless of their age.
    pub(super) fn store_imported_history(
        &mut self,
        pending: &mut PendingChanges,
        publish: &Publish,
        index: Index,
    ) -> Result<(), ApplyError> {
        let mut head = self.history_row_range(pending, &publish.key, None)?;
        if !head.now.is_empty() {
            return Ok(());
        }
        for (position, change) in publish.imported_history.iter().enumerate() {
            let row = change.to_history_row(&publish.key, allocate_ids(index, position as u64));
            let day = append_history(
                &mut pending.batch,
                &mut head.now,
                &row,
                false,
                &publish.authorship,
            );
            self.trim_from.rewind_to_day(day);
        }
        pending.heads.insert(publish.key.clone(), head);
        Ok(())
    }

    /// Removes a config version. Returns whether it existed.
    pub(super) fn remove_config(
        &mut self,
        pending: &mut PendingChanges,
        removal: &Removal,
        index: Index,
        position: u64,
    ) -> Result<bool, ApplyError> {
        let StoredConfigVersions { stable, grays } = self.current_config_versions(pending, &removal.key);
        let before = VersionsBeforeChange {
            stable: stable.as_deref(),
            grays: &grays,
            stores_all_attributes: Feature::FullAttributes.is_enabled_at_level(self.level),
            allows_long_gray_names: Feature::LongGrayNames.is_enabled_at_level(self.level),
            secrets: &self.secrets,
        };
        let Some(edit) = change::remove(before, removal, allocate_ids(index, position)) else {
            return Ok(false);
        };
        self.store_config_change(
            pending,
            StoredConfigVersions { stable, grays },
            edit,
            &removal.authorship,
            index,
        )?;
        Ok(true)
    }

    pub(super) fn remove_config_batch(
        &mut self,
        pending: &mut PendingChanges,
        configs: Vec<(ConfigKey, ConfigId)>,
        authorship: &Authorship,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let selected = configs.into_iter().enumerate().filter(|(_, (key, id))| {
            self.current_config_versions(pending, key)
                .stable
                .is_some_and(|it| it.id == *id)
        });
        let removal = |key| Removal {
            key,
            gray_name: None,
            authorship: authorship.clone(),
        };
        let removals = Vec::from_iter(selected.map(|(position, (key, _))| (position, removal(key))));
        if Feature::GrayRemoval.is_enabled_at_level(self.level) {
            return self.remove_with_gray_versions(pending, removals.into_iter().map(|it| it.1), index);
        }
        let mut count = 0;
        for (position, removal) in removals {
            count += u32::from(self.remove_config(pending, &removal, index, position as u64)?);
        }
        Ok(Outcome::ConfigsRemoved(count))
    }

    /// Returns the current stable and gray versions of a config, including changes made by the log entries being
    /// applied.
    pub(super) fn current_config_versions(
        &self,
        pending: &PendingChanges,
        key: &ConfigKey,
    ) -> StoredConfigVersions {
        let stable = pending
            .configs
            .get(key)
            .cloned()
            .unwrap_or_else(|| self.reader.get(key));
        let grays = pending
            .grays
            .get(key)
            .cloned()
            .unwrap_or_else(|| self.reader.gray_versions(key));
        StoredConfigVersions { stable, grays }
    }

    /// Writes the new state of a config and the history row of the change.
    pub(super) fn store_config_change(
        &mut self,
        pending: &mut PendingChanges,
        StoredConfigVersions { stable, grays }: StoredConfigVersions,
        mut edit: ConfigChangeResult,
        authorship: &Authorship,
        index: Index,
    ) -> Result<(), ApplyError> {
        let has_audit_facts = Feature::AuditFacts.is_enabled_at_level(self.level);
        edit.history.release = pending.release;
        edit.history.approval = has_audit_facts.then(|| pending.approval.clone());
        let key = edit.history.key.clone();
        let mut head = self.history_row_range(pending, &key, stable.as_deref())?;
        let day = if Feature::RepeatedPublishes.is_enabled_at_level(self.level) {
            append_or_replace_repetition(&mut pending.batch, &mut head.now, &edit, authorship)
        } else {
            append_history(&mut pending.batch, &mut head.now, &edit.history, true, authorship)
        };
        self.trim_from.rewind_to_day(day);
        match edit.after {
            VersionsAfterChange::NoStable if !head.now.is_empty() => {
                head.now.deletion = Provenance::new(authorship.source, edit.history.id);
            }
            VersionsAfterChange::Stable(_) => head.now.deletion = Provenance::default(),
            _ => {}
        }
        if audit::is_config_change_audited(&edit, stable.as_deref(), &grays, self.level) {
            let md5s = md5s_before_and_after(&edit.after, stable.as_deref(), &grays);
            let mut record = audit::config_change_record(&edit.history, md5s, self.level);
            // As in Nacos, the history has the name in `src_user`, even if the request has a login.
            if has_audit_facts && !pending.author.user.is_empty() {
                record.user.clone_from(&pending.author.user);
            }
            self.append_audit_row(pending, record);
        }
        pending.heads.insert(key.clone(), head);
        pending.digest -= replaced_version_digest(&edit.after, stable.as_deref(), &grays);
        let stable = stable.map(|entry| entry.content_id());
        let before = ConfigVersionMd5s { stable, grays };
        let mut after = before.clone();
        match edit.after {
            VersionsAfterChange::Stable(detail) => {
                after.stable = Some(detail.entry.content_id());
                pending.digest += Digest::of_config(&detail.entry);
                let row = row_codec::encode_config(&detail);
                row_codec::put(&mut pending.batch, row_codec::CONFIGS, key.as_bytes(), &row);
                pending.record_mcp_name(&key, Some(&detail.entry.content));
                pending.configs.insert(key.clone(), Some(Arc::new(detail.entry)));
            }
            VersionsAfterChange::NoStable => {
                after.stable = None;
                pending.batch.delete(row_codec::CONFIGS, key.as_bytes());
                pending.record_mcp_name(&key, None);
                pending.configs.insert(key.clone(), None);
            }
            VersionsAfterChange::Gray(version, all) => {
                pending.digest += Digest::of_gray_version(&version);
                pending.batch.put(
                    row_codec::GRAY_VERSIONS,
                    &row_codec::gray_key(&key, &version.name),
                    row_codec::encode_gray_version(&version),
                );
                after.grays = all.clone();
                pending.grays.insert(key.clone(), all);
            }
            VersionsAfterChange::NoGray(name, all) => {
                pending
                    .batch
                    .delete(row_codec::GRAY_VERSIONS, &row_codec::gray_key(&key, &name));
                after.grays = all.clone();
                pending.grays.insert(key.clone(), all);
            }
        }
        if edit.affects_clients {
            pending.done.events.push(Event::ConfigChanged {
                key,
                index,
                before,
                after,
            });
        }
        Ok(())
    }
}

impl PendingChanges {
    fn record_mcp_name(&mut self, key: &ConfigKey, content: Option<&[u8]>) {
        if key.group() == MCP_SUMMARY_GROUP {
            self.mcp_names
                .insert(key.clone(), mcp_names::name_in(key, content));
        }
    }
}

/// Returns the MD5s of the affected config version before and after a change.
fn md5s_before_and_after(
    after: &VersionsAfterChange,
    stable: Option<&Entry>,
    grays: &GrayVersions,
) -> audit::Md5Change {
    let gray = |name| grays.by_name(name).map(|gray| gray.md5);
    let stable = stable.map(|entry| entry.md5);
    let (old, new) = match after {
        VersionsAfterChange::Stable(detail) => (stable, Some(detail.entry.md5)),
        VersionsAfterChange::NoStable => (stable, None),
        VersionsAfterChange::Gray(version, _) => (gray(&version.name), Some(version.md5)),
        VersionsAfterChange::NoGray(name, _) => (gray(name), None),
    };
    audit::Md5Change { old, new }
}

/// Digest of the config version that a change replaces or removes; zero if there was none.
fn replaced_version_digest(
    after: &VersionsAfterChange,
    stable: Option<&Entry>,
    grays: &GrayVersions,
) -> Digest {
    let gray = |name| grays.by_name(name).map(|gray| Digest::of_gray_version(gray));
    let before = match after {
        VersionsAfterChange::Stable(_) | VersionsAfterChange::NoStable => stable.map(Digest::of_config),
        VersionsAfterChange::Gray(version, _) => gray(&version.name),
        VersionsAfterChange::NoGray(name, _) => gray(name),
    };
    before.unwrap_or_default()
}
