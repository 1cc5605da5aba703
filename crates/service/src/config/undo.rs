//! Plans the undo of a release: a new release that restores its configs' contents, attributes and gray versions, and
//! reverts its removals.

mod rotations;
mod series;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::ControlFlow;
use std::sync::Arc;

use self::rotations::RotatedSecrets;
use self::series::{SearchEnd, latest_series};
use super::{ConfigWrite, Configs};
use crate::base::caller::Caller;
use crate::base::error_mapping::table_read_error;
use crate::release::gray_base::recorded_base;
use crate::release::{Origin, Release, ValidatedPublish};
use domain::access::{Action, Resource};
use domain::ai::config_ownership::ai_config_owner;
use domain::ai::{JsonObject, mcp};
pub use domain::api::releases::{UndoEffect, UndoItem};
use domain::config::batch::{BatchStepError, BatchStepPrecondition};
use domain::config::gray_base::BaseUpdate;
use domain::config::{
    ConfigHistoryRow, Entry, HistoryId, Operation, Rotation, SelectedVersion, VersionSelector,
};
use domain::kinds::StoredKind;
use domain::model::{Attributes, ConfigKey, Md5, NamespaceId, PageRequest, SecretPins, ServiceKey};
use domain::proposal::PublishedVersion;
use domain::secret::{PinRequest, PinnedVersion};
use engine::error::{Error, Result};

/// Releases that share a change message, by log index.
pub(crate) type ReleasesByLogIndex = BTreeMap<u64, ReleaseSummary>;

/// The ID, time and author of a release.
pub(crate) struct ReleaseSummary {
    pub(crate) id: u64,
    pub(crate) at_ms: i64,
    pub(crate) author: String,
}

/// The release and the secret rotations that revert a set of config changes.
pub(crate) struct ConfigUndoPlan {
    pub(crate) release: Release,
    pub(crate) rotations: Vec<Rotation>,
    /// The effect on each config version, as reported to the caller.
    pub(crate) changes: Vec<UndoItem>,
}

/// The changes that a release has made to one version of a config.
struct VersionChanges {
    /// History row of the release's first change to this stable or gray version. It contains the previous content,
    /// unless the release created the version.
    first: Option<ConfigHistoryRow>,
    /// While the history is scanned from newest to oldest: the row of this version that directly follows in time, if it
    /// belongs to a release that is not being undone.
    next: Option<ConfigHistoryRow>,
    /// Whether an undo would overwrite what another release has changed.
    is_superseded: bool,
    /// ID of the config's newest history row, stable or gray. It is used to detect a change during planning.
    newest_row_id: HistoryId,
}

/// The changes of each config version, by config key and gray name. The name is empty for the stable version.
type ChangesByVersion = BTreeMap<(ConfigKey, String), VersionChanges>;

/// If the undo skips the stable version of a config, also skips the gray versions that the release removed. Their
/// clients would otherwise lose the newer stable change.
fn skip_outdated_gray_versions(changes_by_version: &mut ChangesByVersion) {
    let skipped_config_keys: BTreeSet<ConfigKey> = changes_by_version
        .iter()
        .filter(|((_, gray_name), version_changes)| gray_name.is_empty() && version_changes.is_superseded)
        .map(|((key, _), _)| key.clone())
        .collect();
    for ((key, _), version_changes) in changes_by_version {
        let was_removed = version_changes
            .first
            .as_ref()
            .is_some_and(|row| row.operation == Operation::Delete);
        version_changes.is_superseded |= was_removed && skipped_config_keys.contains(key);
    }
}

impl Configs {
    /// The release that reverts the config changes of these releases, in one namespace or in all. `has_providers` says
    /// whether a config stores a version of an MCP server or agent that applications run. Blocks the thread.
    pub(crate) fn plan_undo(
        &self,
        caller: &Caller,
        namespace: Option<&NamespaceId>,
        ids: &BTreeSet<u64>,
        has_providers: impl Fn(&ConfigKey) -> bool,
    ) -> Result<ConfigUndoPlan> {
        let (mut changes_by_version, rotated_secrets) = self.collect_version_changes(namespace, ids)?;
        let kept_grays = self.protect_gray_versions(&mut changes_by_version);
        changes_by_version.retain(|_, version_changes| {
            let first = version_changes.first.as_ref();
            first.is_some_and(|first| {
                version_changes.is_superseded || !self.matches_state_before_change(first)
            })
        });
        skip_outdated_gray_versions(&mut changes_by_version);
        let first_rows = changes_by_version
            .values()
            .flat_map(|version_changes| &version_changes.first);
        let subject = self.owning_mcp_server_or_agent(caller, first_rows);
        let mut release = subject
            .as_ref()
            .map_or_else(Release::default, |(namespace, name)| {
                Release::for_mcp_server_or_agent(namespace, name)
            });
        release.origin = Origin::Undo;
        let mut changes = Vec::new();
        // The configs of an MCP server or an agent refer to each other, so they are only reverted together.
        let is_ai_config = |key: &ConfigKey| StoredKind::is_ai_group(key.group());
        // Starting an application whose version already exists writes nothing, so the history does not show it.
        let deletes_running_version =
            |row: &ConfigHistoryRow| row.operation == Operation::Insert && has_providers(&row.key);
        let skips_ai_configs = changes_by_version.iter().any(|((key, _), version_changes)| {
            is_ai_config(key)
                && (version_changes.is_superseded
                    || version_changes
                        .first
                        .as_ref()
                        .is_some_and(deletes_running_version))
        });
        // Versions with secrets come first: they take their pins from versions that later steps may replace.
        let mut changes_by_version = Vec::from_iter(changes_by_version);
        let restores_pins = |row: &ConfigHistoryRow| {
            row.operation != Operation::Insert && !row.attributes.secret_versions.is_empty()
        };
        changes_by_version.sort_by_cached_key(|((key, _), version_changes)| {
            (
                key.clone(),
                !version_changes.first.as_ref().is_some_and(restores_pins),
            )
        });
        for ((key, gray_name), version_changes) in changes_by_version {
            let Some(first) = version_changes.first else {
                continue;
            };
            if subject.is_none() {
                self.releases
                    .check_permission(caller, Resource::config(&key), Action::Read)?;
            }
            let action = if version_changes.is_superseded || skips_ai_configs && is_ai_config(&key) {
                UndoEffect::Keep
            } else {
                self.add_revert_step(caller, &first, &mut release)?
            };
            self.check_unchanged(&key, version_changes.newest_row_id)?;
            changes.push(UndoItem {
                namespace_id: key.public_namespace().to_owned(),
                group_name: key.group().to_owned(),
                data_id: key.data_id().to_owned(),
                gray_name,
                is_resource: false,
                action,
            });
        }
        for gray in kept_grays {
            release.keep_gray_version(&gray, self.authorship(caller));
        }
        let rotations = self.plan_rotation_undo(caller, rotated_secrets, &mut changes)?;
        Ok(ConfigUndoPlan {
            release,
            rotations,
            changes,
        })
    }

    /// Undoing the creation of a config deletes it together with its gray versions. Skips that deletion if a gray
    /// version has changed since the release. Otherwise returns the older gray versions, which the undo must keep.
    fn protect_gray_versions(&self, changes_by_version: &mut ChangesByVersion) -> Vec<SelectedVersion> {
        let is_creation = |version_changes: &VersionChanges| {
            !version_changes.is_superseded
                && version_changes
                    .first
                    .as_ref()
                    .is_some_and(|row| row.operation == Operation::Insert)
        };
        let created_stable_versions = changes_by_version
            .iter()
            .filter(|((key, name), version_changes)| {
                name.is_empty() && is_creation(version_changes) && self.state.get(key).is_some()
            });
        let created_stable_versions =
            Vec::from_iter(created_stable_versions.map(|(version_key, _)| version_key.clone()));
        let mut kept_grays = Vec::new();
        for stable_key in created_stable_versions {
            let mut grays = Vec::from_iter(self.state.all_versions(&stable_key.0).iter().skip(1));
            let changes_of = |gray: &SelectedVersion| {
                changes_by_version.get(&(stable_key.0.clone(), gray.gray_name().to_owned()))
            };
            if grays
                .iter()
                .filter_map(changes_of)
                .any(|version_changes| version_changes.is_superseded || version_changes.next.is_some())
            {
                changes_by_version
                    .entry(stable_key)
                    .and_modify(|version_changes| version_changes.is_superseded = true);
                continue;
            }
            grays.retain(|gray| {
                changes_of(gray)
                    .and_then(|version_changes| version_changes.first.as_ref())
                    .is_none_or(|row| self.matches_state_before_change(row))
            });
            kept_grays.extend(grays);
        }
        kept_grays
    }

    /// The MCP server or agent that all these changes belong to, if the caller has permission to revert changes to it.
    fn owning_mcp_server_or_agent<'a>(
        &self,
        caller: &Caller,
        changes: impl Iterator<Item = &'a ConfigHistoryRow>,
    ) -> Option<(NamespaceId, String)> {
        let mut owners = BTreeSet::new();
        for change in changes {
            let key = &change.key;
            let name = ai_config_owner(change.key.group(), &change.attributes)?;
            let has_other_owner =
                |current: Arc<Entry>| ai_config_owner(key.group(), &current.attributes) != Some(name);
            if self.state.get(key).is_some_and(has_other_owner)
                || !self.may_access_referenced_services(caller, change, name)
            {
                return None;
            }
            owners.insert((key.namespace_id(), name.to_owned()));
        }
        owners.pop_first().filter(|(namespace, name)| {
            let entry = Resource::for_ai_resource(namespace, Some(name));
            owners.is_empty()
                && self
                    .releases
                    .check_permission(caller, entry, caller.release_options.required_action())
                    .is_ok()
        })
    }

    /// Whether the caller has permission for each external service that the restored version of an MCP server
    /// refers to.
    fn may_access_referenced_services(&self, caller: &Caller, change: &ConfigHistoryRow, name: &str) -> bool {
        let is_restored =
            change.key.group() == mcp::MCP_SERVER_GROUP && change.operation != Operation::Insert;
        let server = is_restored.then(|| serde_json::from_slice::<JsonObject>(&change.content).ok());
        server
            .flatten()
            .iter()
            .flat_map(mcp::service_references)
            .all(|reference| {
                let service = ServiceKey::new(
                    &NamespaceId::new(&reference.namespace),
                    &reference.group,
                    &reference.service,
                );
                let is_own_service = service.namespace() == change.key.namespace()
                    && mcp::owning_server_name(&service).as_deref() == Some(name);
                let is_allowed = |action| {
                    self.releases
                        .check_permission(caller, Resource::service(&service), action)
                        .is_ok()
                };
                is_own_service || is_allowed(Action::Read) || is_allowed(Action::Write)
            })
    }

    /// The most recent releases with this change message. Releases that the caller may revert are preferred, because
    /// several teams may use the same message. `candidates` contains the matching prompt and skill releases.
    pub(crate) fn latest_releases_with_reason(
        &self,
        caller: &Caller,
        namespace: Option<&NamespaceId>,
        reason: &str,
        mut candidates: ReleasesByLogIndex,
    ) -> Result<BTreeSet<u64>> {
        let mut forbidden_releases = ReleasesByLogIndex::new();
        let mut newer_rows = HashMap::new();
        // The kinds of change already found for each config: `None` for an edit, or the ID of a rotated secret.
        // Only the latest change of each kind is selected.
        let mut matched_changes = BTreeSet::new();
        let mut search_end = SearchEnd::default();
        let scan_result = self.state.for_each_latest_change(namespace, |row| {
            if search_end.is_reached(&row, &candidates) {
                return ControlFlow::Break(());
            }
            let version = (row.key.clone(), row.version.gray_name().to_owned());
            let next = newer_rows.remove(&version);
            let has_reason = row.approval_view().has_reason(&row.message, reason);
            if !has_reason || self.is_noop_publish(&row, next.as_ref()) {
                newer_rows.insert(version, row);
                return ControlFlow::Continue(());
            }
            let may_revert = StoredKind::is_ai_group(row.key.group())
                || self
                    .releases
                    .check_permission(
                        caller,
                        Resource::config(&row.key),
                        caller.release_options.required_action(),
                    )
                    .is_ok();
            let releases = if may_revert {
                &mut candidates
            } else {
                &mut forbidden_releases
            };
            let after = next
                .map(|next_row| (next_row.md5, next_row.attributes.secret_versions.clone()))
                .or_else(|| self.current_md5_and_pins(&row));
            let rotated_secret = rotations::secrets_rotated_by(&row, after).into_keys().next();
            if matched_changes.insert((row.key.clone(), rotated_secret)) {
                releases.insert(
                    row.id.log_index(),
                    ReleaseSummary {
                        id: row.release,
                        at_ms: row.at_ms,
                        author: row.user.to_string(),
                    },
                );
            }
            newer_rows.insert(version, row);
            ControlFlow::Continue(())
        });
        scan_result.map_err(table_read_error)?;
        if candidates.is_empty() {
            candidates = forbidden_releases;
        }
        Ok(latest_series(&candidates)
            .map(|(_, release)| release.id)
            .collect())
    }

    /// The config versions that were changed by or after the releases to undo, by config and gray name.
    fn collect_version_changes(
        &self,
        namespace: Option<&NamespaceId>,
        ids: &BTreeSet<u64>,
    ) -> Result<(ChangesByVersion, RotatedSecrets)> {
        let mut state_before_newer_row = BTreeMap::new();
        let mut rotated_secrets = RotatedSecrets::new();
        let mut changes_by_version = BTreeMap::new();
        let mut newest_row_ids = BTreeMap::new();
        let scan_result = self.state.for_each_history_row(namespace, |row| {
            if ids.first().is_none_or(|oldest| row.id.log_index() < *oldest) {
                return ControlFlow::Break(());
            }
            let version = (row.key.clone(), row.version.gray_name().to_owned());
            // Rows are read newest first, and each has the state from before its change.
            let before = (row.md5, row.attributes.secret_versions.clone());
            let after = state_before_newer_row
                .insert(version.clone(), before)
                .or_else(|| self.current_md5_and_pins(&row));
            let rotations = rotations::secrets_rotated_by(&row, after);
            let version_changes = changes_by_version.entry(version).or_insert(VersionChanges {
                first: None,
                next: None,
                is_superseded: false,
                newest_row_id: *newest_row_ids.entry(row.key.clone()).or_insert(row.id),
            });
            if !rotations.is_empty() {
                if ids.contains(&row.release) {
                    rotations::merge(&mut rotated_secrets, rotations);
                }
            } else if ids.contains(&row.release) {
                if let Some(next) = version_changes.next.take() {
                    // Later changes do not block the undo if they were themselves reverted.
                    version_changes.is_superseded =
                        version_changes.first.is_some() || !self.matches_state_before_change(&next);
                }
                version_changes.first = Some(row);
            } else {
                version_changes.next = Some(row.without_content());
            }
            ControlFlow::Continue(())
        });
        scan_result.map_err(table_read_error)?;
        Ok((changes_by_version, rotated_secrets))
    }

    fn current_md5_and_pins(&self, row: &ConfigHistoryRow) -> Option<(Md5, SecretPins)> {
        self.current_version(row)
            .map(|version| (version.md5(), version.pins().clone()))
    }

    fn current_version(&self, row: &ConfigHistoryRow) -> Option<SelectedVersion> {
        self.state
            .all_versions(&row.key)
            .iter()
            .find(|version| version.gray_name() == row.version.gray_name())
    }

    /// Whether a history row records a publish that changed nothing. `next` is the following row of its
    /// version, if any.
    fn is_noop_publish(&self, row: &ConfigHistoryRow, next: Option<&ConfigHistoryRow>) -> bool {
        let is_same = |next: &ConfigHistoryRow| {
            (next.md5, &next.attributes, &next.version) == (row.md5, &row.attributes, &row.version)
                && next.gray_base == row.gray_base
        };
        row.operation == Operation::Update
            && next.map_or_else(
                || {
                    self.matches_state_before_change(row)
                        && self
                            .current_version(row)
                            .is_some_and(|version| *version.pins() == row.attributes.secret_versions)
                },
                is_same,
            )
    }

    /// Whether a config version is currently the same as before this change, apart from rotations.
    fn matches_state_before_change(&self, change: &ConfigHistoryRow) -> bool {
        let without_secret_versions = |attributes: &Attributes| Attributes {
            secret_versions: attributes
                .secret_versions
                .names()
                .map(|name| (name.to_owned(), 0))
                .collect(),
            ..attributes.clone()
        };
        let key = &change.key;
        let before = (change.md5, without_secret_versions(&change.attributes));
        let is_same = match &change.version {
            VersionSelector::Stable => self
                .state
                .get(key)
                .map(|current| (current.md5, without_secret_versions(&current.attributes)) == before),
            VersionSelector::Gray { name, rule } => {
                let current = self.state.gray_version(key, name);
                current.map(|current| {
                    let has_same_base = change.gray_base.is_none() || current.base == change.gray_base;
                    (current.md5, without_secret_versions(&current.attributes)) == before
                        && current.rule == *rule
                        && has_same_base
                })
            }
        };
        match change.operation {
            Operation::Insert => is_same.is_none(),
            Operation::Update | Operation::Delete => is_same == Some(true),
        }
    }

    /// Checks that the config has not changed since its history was read. This is needed because the preconditions of
    /// the undo steps use content that was read after the history.
    fn check_unchanged(&self, key: &ConfigKey, expected_row_id: HistoryId) -> Result<()> {
        let newest_page = self.history.page(key, PageRequest { number: 1, size: 1 })?;
        if newest_page
            .items
            .first()
            .is_some_and(|row| row.id == expected_row_id)
        {
            return Ok(());
        }
        Err(Error::Conflict(format!(
            "{}/{}: {}; nothing was changed",
            key.group(),
            key.data_id(),
            BatchStepError::PreconditionFailed
        )))
    }

    /// Builds the write that restores the version in a history row. It was valid once, so it is not validated again.
    pub(super) fn build_restore_publish(&self, caller: &Caller, row: &ConfigHistoryRow) -> ValidatedPublish {
        let write = ConfigWrite {
            version: row.version.clone(),
            ..ConfigWrite::new(&row.key, String::from_utf8_lossy(&row.content), &row.attributes)
        };
        // The restored content uses the current secret values, because the old ones are usually revoked.
        let stored = self.state.all_versions(&row.key);
        let secrets = PinRequest::for_pins(&row.attributes.secret_versions, |name, _| {
            if stored.pins_secret(name) {
                PinnedVersion::Current
            } else {
                PinnedVersion::CurrentOrReleased
            }
        });
        self.build_write(write, caller).with_secrets(secrets)
    }

    /// Adds a release step that restores the config version to its state before this change.
    fn add_revert_step(
        &self,
        caller: &Caller,
        change: &ConfigHistoryRow,
        release: &mut Release,
    ) -> Result<UndoEffect> {
        let key = &change.key;
        let stored = self.state.all_versions(key);
        let current = PublishedVersion::from_stored_versions(&stored, change.version.gray_name());
        let current_md5 = current.as_ref().map(|version| version.md5);
        let expected = current_md5.map_or(BatchStepPrecondition::Absent, BatchStepPrecondition::Content);
        if change.operation == Operation::Insert {
            let removal = self.removal_step(key.clone(), &change.version, caller);
            release.remove(removal, expected);
            release.expect_attributes_in_last_step(current.as_ref());
            return Ok(UndoEffect::Remove);
        }
        let mut publication = self.build_restore_publish(caller, change);
        publication.expected = expected;
        if change.version != VersionSelector::Stable {
            let base = recorded_base(&self.state, change).map_err(table_read_error)?;
            publication.publish.gray_base = BaseUpdate::Set(base);
        }
        release.publish(publication);
        release.expect_attributes_in_last_step(current.as_ref());
        Ok(if current_md5.is_some() {
            UndoEffect::Change
        } else {
            UndoEffect::Create
        })
    }
}
