//! Plans the undo of a release: a new release that restores its configs' contents, attributes and gray versions, and
//! reverts its removals.

mod rotations;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use serde::Serialize;

use self::rotations::RotatedSecrets;
use super::{Configs, PublishRequest, RawConfigName};
use crate::base::caller::Caller;
use crate::base::error_mapping::table_read_error;
use crate::release::Release;
use crate::release::ValidatedPublish;
use crate::release::gray_base::recorded_base;
use domain::access::{Action, Resource};
use domain::ai::owner::ai_config_owner;
use domain::ai::{JsonObject, mcp};
use domain::config::batch::{BatchStepError, BatchStepPrecondition};
use domain::config::gray_base::BaseUpdate;
use domain::config::{
    ConfigHistoryRow, Entry, HistoryId, Operation, Rotation, SelectedVersion, VersionSelector,
    message_contains_reason,
};
use domain::kinds::StoredKind;
use domain::model::{Attributes, ConfigKey, Md5, NamespaceId, PageRequest, SecretPins, ServiceKey};
use domain::secret::{PinRequest, PinnedVersion};
use domain::state::Feature;
use engine::error::{Error, Result};

/// Maximum gap between releases with the same reason and author that count as one release, in milliseconds. Scripts
/// publish configs one at a time.
const RELEASE_GAP_MAX_MS: i64 = 2_000;

/// Releases that share a change message, by log index: release ID, time and author.
pub(crate) type ReleasesByLogIndex = BTreeMap<u64, (u64, i64, String)>;

/// A config version, prompt or skill that the release changed.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UndoItem {
    pub(crate) namespace_id: String,
    /// Group of the config, or `prompt`, `skill` or `secret`.
    pub(crate) group_name: String,
    pub(crate) data_id: String,
    /// Name of the gray version; empty for the stable version.
    pub(crate) gray_name: String,
    /// Whether the item is a prompt or a skill.
    pub(crate) is_resource: bool,
    pub(crate) action: UndoEffect,
}

/// What the undo does to a config version, prompt or skill.
#[derive(Clone, Copy, Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum UndoEffect {
    Create,
    Change,
    Remove,
    /// Left unchanged, because it was modified after the release.
    Keep,
    /// Cannot be reverted, because no history is kept: a deleted version of a prompt or a skill, its draft, labels or
    /// settings.
    Final,
}

/// The changes that a release has made to one version of a config.
struct VersionChanges {
    /// History row of the release's first change to this stable or gray version. It contains the previous content,
    /// unless the release created the version.
    first: Option<ConfigHistoryRow>,
    /// The next history row after the one being scanned, if it belongs to another release.
    next: Option<ConfigHistoryRow>,
    /// Whether an undo would overwrite what another release has changed.
    is_superseded: bool,
    /// The newest change of any version of the config.
    newest: HistoryId,
}

/// By config and gray name.
type ChangesByVersion = BTreeMap<(ConfigKey, String), VersionChanges>;

/// If the stable version of a promotion or a deletion is skipped, so are its gray versions. Restoring only those would take
/// the newer stable change away from their clients.
fn skip_outdated_gray_versions(all: &mut ChangesByVersion) {
    let skipped: BTreeSet<ConfigKey> = all
        .iter()
        .filter(|((_, gray_name), changed)| gray_name.is_empty() && changed.is_superseded)
        .map(|((key, _), _)| key.clone())
        .collect();
    for ((key, _), changed) in all {
        let was_removed = changed
            .first
            .as_ref()
            .is_some_and(|row| row.operation == Operation::Delete);
        changed.is_superseded |= was_removed && skipped.contains(key);
    }
}

impl Configs {
    /// The release that reverts the config changes of these releases, in one namespace or in all. Blocks the thread.
    pub(crate) fn plan_undo(
        &self,
        caller: &Caller,
        namespace: Option<&NamespaceId>,
        ids: &BTreeSet<u64>,
    ) -> Result<(Release, Vec<Rotation>, Vec<UndoItem>)> {
        let (mut all, rotated) = self.collect_version_changes(namespace, ids)?;
        let kept_grays = self.protect_gray_versions(&mut all);
        all.retain(|_, changed| {
            let first = changed.first.as_ref();
            first.is_some_and(|first| changed.is_superseded || !self.matches_state_before_change(first))
        });
        skip_outdated_gray_versions(&mut all);
        let firsts = all.values().flat_map(|changed| &changed.first);
        let subject = self.owning_mcp_server_or_agent(caller, firsts);
        let mut release = subject
            .as_ref()
            .map_or_else(Release::default, |(namespace, name)| {
                Release::for_mcp_server_or_agent(namespace, name)
            });
        release.is_undo = true;
        let mut changes = Vec::new();
        // The configs of an MCP server or an agent refer to each other, so they are only reverted together.
        let is_of_ai = |key: &ConfigKey| StoredKind::is_ai_group(key.group());
        let keeps_ai = all
            .iter()
            .any(|((key, _), changed)| changed.is_superseded && is_of_ai(key));
        // Versions with secrets come first: they take their pins from versions that later steps may replace.
        let mut all = Vec::from_iter(all);
        let restores_pins = |row: &ConfigHistoryRow| {
            row.operation != Operation::Insert && !row.attributes.secret_versions.is_empty()
        };
        all.sort_by_cached_key(|((key, _), changed)| {
            (key.clone(), !changed.first.as_ref().is_some_and(restores_pins))
        });
        for ((key, gray_name), changed) in all {
            let Some(first) = changed.first else { continue };
            if subject.is_none() {
                self.releases
                    .check_permission(caller, Resource::config(&key), Action::Read)?;
            }
            let action = if changed.is_superseded || keeps_ai && is_of_ai(&key) {
                UndoEffect::Keep
            } else {
                self.add_revert_step(caller, &first, &mut release)?
            };
            self.check_unchanged(&key, changed.newest)?;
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
            release.keep(&gray, self.authorship(caller));
        }
        let rotations = self.plan_rotation_undo(caller, rotated, &mut changes)?;
        Ok((release, rotations, changes))
    }

    /// Undoing a creation deletes the config, which would delete its gray versions. A newer gray version therefore blocks
    /// the undo. Returns the older ones, which must be kept.
    fn protect_gray_versions(&self, all: &mut ChangesByVersion) -> Vec<SelectedVersion> {
        let is_creation = |it: &VersionChanges| {
            !it.is_superseded
                && it
                    .first
                    .as_ref()
                    .is_some_and(|it| it.operation == Operation::Insert)
        };
        let created = all
            .iter()
            .filter(|((key, name), it)| name.is_empty() && is_creation(it) && self.state.get(key).is_some());
        let created = Vec::from_iter(created.map(|(it, _)| it.clone()));
        let mut kept = Vec::new();
        for stable in created
            .into_iter()
            .filter(|_| self.state.has_feature(Feature::GrayRemoval))
        {
            let mut grays = Vec::from_iter(self.state.all_versions(&stable.0).iter().skip(1));
            let changes = |gray: &SelectedVersion| all.get(&(stable.0.clone(), gray.gray_name().to_owned()));
            if grays
                .iter()
                .filter_map(changes)
                .any(|it| it.is_superseded || it.next.is_some())
            {
                all.entry(stable).and_modify(|it| it.is_superseded = true);
                continue;
            }
            grays.retain(|gray| {
                changes(gray)
                    .and_then(|it| it.first.as_ref())
                    .is_none_or(|it| self.matches_state_before_change(it))
            });
            kept.extend(grays);
        }
        kept
    }

    /// The MCP server or agent that all these changes belong to, if the caller has permission to revert changes to it.
    fn owning_mcp_server_or_agent<'a>(
        &self,
        caller: &Caller,
        changes: impl Iterator<Item = &'a ConfigHistoryRow>,
    ) -> Option<(NamespaceId, String)> {
        let mut subjects = BTreeSet::new();
        for change in changes {
            let key = &change.key;
            let name = ai_config_owner(change.key.group(), &change.attributes)?;
            let is_other = |now: Arc<Entry>| ai_config_owner(key.group(), &now.attributes) != Some(name);
            if self.state.get(key).is_some_and(is_other)
                || !self.has_reference_permissions(caller, change, name)
            {
                return None;
            }
            subjects.insert((key.namespace_id(), name.to_owned()));
        }
        subjects.pop_first().filter(|(namespace, name)| {
            let entry = Resource::for_ai_resource(namespace, Some(name));
            subjects.is_empty()
                && self
                    .releases
                    .check_permission(caller, entry, caller.release_options.required_action())
                    .is_ok()
        })
    }

    /// Whether the caller has permission for each external service that the restored version of an MCP server
    /// refers to.
    fn has_reference_permissions(&self, caller: &Caller, change: &ConfigHistoryRow, name: &str) -> bool {
        let is_restored =
            change.key.group() == mcp::MCP_SERVER_GROUP && change.operation != Operation::Insert;
        let server = is_restored.then(|| serde_json::from_slice::<JsonObject>(&change.content).ok());
        server
            .flatten()
            .iter()
            .flat_map(mcp::service_references)
            .all(|it| {
                let service = ServiceKey::new(&NamespaceId::new(&it.namespace), &it.group, &it.service);
                let is_own = service.namespace() == change.key.namespace()
                    && mcp::owning_server_name(&service).as_deref() == Some(name);
                let is_allowed = |action| {
                    self.releases
                        .check_permission(caller, Resource::service(&service), action)
                        .is_ok()
                };
                is_own || is_allowed(Action::Read) || is_allowed(Action::Write)
            })
    }

    /// The most recent releases with this change message. Releases that the caller may revert are preferred, because
    /// several teams may use the same message. `times` contains the matching prompt and skill releases.
    pub(crate) fn latest_releases_with_reason(
        &self,
        caller: &Caller,
        namespace: Option<&NamespaceId>,
        reason: &str,
        mut times: ReleasesByLogIndex,
    ) -> Result<BTreeSet<u64>> {
        let mut of_others = ReleasesByLogIndex::new();
        let mut newer = Vec::<ConfigHistoryRow>::new();
        // For each config, select only the latest edit (`None`) and the latest rotation of each secret.
        let mut matched = BTreeSet::new();
        let read = self.state.for_each_history_row(namespace, |row| {
            newer.retain(|next| next.key == row.key);
            if newer.is_empty() {
                matched.clear();
            }
            let next = newer
                .extract_if(.., |next| next.version.gray_name() == row.version.gray_name())
                .last();
            if !message_contains_reason(&row.message, reason) || self.is_noop_publish(&row, next.as_ref()) {
                newer.push(row);
                return ControlFlow::Continue(());
            }
            let is_own = StoredKind::is_ai_group(row.key.group())
                || self
                    .releases
                    .check_permission(
                        caller,
                        Resource::config(&row.key),
                        caller.release_options.required_action(),
                    )
                    .is_ok();
            let uses = if is_own { &mut times } else { &mut of_others };
            let after = next
                .map(|it| (it.md5, it.attributes.secret_versions.clone()))
                .or_else(|| self.current_state(&row));
            if matched.insert(rotations::rotated_by(&row, after).into_keys().next()) {
                uses.insert(row.id.log_index(), (row.release, row.at_ms, row.user.to_string()));
            }
            newer.push(row);
            ControlFlow::Continue(())
        });
        read.map_err(table_read_error)?;
        if times.is_empty() {
            times = of_others;
        }
        let mut ids = BTreeSet::new();
        let mut later_ms = None;
        let author = times.last_key_value().map(|(_, (.., user))| user.clone());
        for (release, at_ms, _) in times
            .into_values()
            .rev()
            .filter(|(.., user)| Some(user) == author.as_ref())
        {
            if later_ms.is_some_and(|later_ms: i64| later_ms - at_ms > RELEASE_GAP_MAX_MS) {
                break;
            }
            ids.insert(release);
            later_ms = Some(at_ms);
        }
        Ok(ids)
    }

    /// The config versions that were changed by or after the releases to undo, by config and gray name.
    fn collect_version_changes(
        &self,
        namespace: Option<&NamespaceId>,
        ids: &BTreeSet<u64>,
    ) -> Result<(ChangesByVersion, RotatedSecrets)> {
        let mut results = BTreeMap::new();
        let mut rotated = RotatedSecrets::new();
        let mut found = BTreeMap::new();
        let mut newest = BTreeMap::new();
        let read = self.state.for_each_history_row(namespace, |row| {
            if ids.first().is_none_or(|oldest| row.id.log_index() < *oldest) {
                return ControlFlow::Break(());
            }
            let version = (row.key.clone(), row.version.gray_name().to_owned());
            // Rows are read newest first, and each has the state from before its change.
            let before = (row.md5, row.attributes.secret_versions.clone());
            let after = results
                .insert(version.clone(), before)
                .or_else(|| self.current_state(&row));
            let rotations = rotations::rotated_by(&row, after);
            let changed = found.entry(version).or_insert(VersionChanges {
                first: None,
                next: None,
                is_superseded: false,
                newest: *newest.entry(row.key.clone()).or_insert(row.id),
            });
            if !rotations.is_empty() {
                if ids.contains(&row.release) {
                    rotations::merge(&mut rotated, rotations);
                }
            } else if ids.contains(&row.release) {
                if let Some(next) = changed.next.take() {
                    // Later changes do not block the undo if they were themselves reverted.
                    changed.is_superseded =
                        changed.first.is_some() || !self.matches_state_before_change(&next);
                }
                changed.first = Some(row);
            } else {
                changed.next = Some(row);
            }
            ControlFlow::Continue(())
        });
        read.map_err(table_read_error)?;
        Ok((found, rotated))
    }

    fn current_state(&self, row: &ConfigHistoryRow) -> Option<(Md5, SecretPins)> {
        self.current_version(row).map(|it| (it.md5(), it.pins().clone()))
    }

    fn current_version(&self, row: &ConfigHistoryRow) -> Option<SelectedVersion> {
        self.state
            .all_versions(&row.key)
            .iter()
            .find(|it| it.gray_name() == row.version.gray_name())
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
                            .is_some_and(|it| *it.pins() == row.attributes.secret_versions)
                },
                is_same,
            )
    }

    /// Whether a config version is currently the same as before this change, apart from rotations.
    fn matches_state_before_change(&self, change: &ConfigHistoryRow) -> bool {
        let unpinned = |it: &Attributes| Attributes {
            secret_versions: it
                .secret_versions
                .names()
                .map(|name| (name.to_owned(), 0))
                .collect(),
            ..it.clone()
        };
        let key = &change.key;
        let before = (change.md5, unpinned(&change.attributes));
        let is_same = match &change.version {
            VersionSelector::Formal => self
                .state
                .get(key)
                .map(|now| (now.md5, unpinned(&now.attributes)) == before),
            VersionSelector::Gray { name, rule } => {
                let now = self.state.gray_version(key, name);
                now.map(|now| {
                    let has_same_base = change.gray_base.is_none() || now.base == change.gray_base;
                    (now.md5, unpinned(&now.attributes)) == before && now.rule == *rule && has_same_base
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
    fn check_unchanged(&self, key: &ConfigKey, seen: HistoryId) -> Result<()> {
        let newest = self.history.page(key, PageRequest { number: 1, size: 1 })?;
        if newest.items.first().is_some_and(|row| row.id == seen) {
            return Ok(());
        }
        Err(Error::Conflict(format!(
            "{}/{}: {}; nothing was changed",
            key.group(),
            key.data_id(),
            BatchStepError::PreconditionFailed
        )))
    }

    /// The publish of the version that a history row contains.
    pub(super) fn restored_version(&self, caller: &Caller, row: &ConfigHistoryRow) -> ValidatedPublish {
        let content = String::from_utf8_lossy(&row.content);
        let request =
            PublishRequest::with_attributes(RawConfigName::from_key(&row.key), content, &row.attributes);
        let mut publication = self.build_publication(row.key.clone(), request, caller);
        publication.publish.version = row.version.clone();
        // The old password is usually revoked, so the content returns with the current one.
        let stored = self.state.all_versions(&row.key);
        let secrets = PinRequest::for_pins(&row.attributes.secret_versions, |name, _| {
            if stored.pins_secret(name) {
                PinnedVersion::Current
            } else {
                PinnedVersion::CurrentOrReleased
            }
        });
        publication.with_secrets(secrets)
    }

    /// Adds a release step that restores the config version to its state before this change.
    fn add_revert_step(
        &self,
        caller: &Caller,
        change: &ConfigHistoryRow,
        release: &mut Release,
    ) -> Result<UndoEffect> {
        let key = &change.key;
        let now = match &change.version {
            VersionSelector::Formal => self.state.get(key).map(|entry| entry.md5),
            VersionSelector::Gray { name, .. } => self.state.gray_version(key, name).map(|gray| gray.md5),
        };
        let expected = now.map_or(BatchStepPrecondition::Absent, BatchStepPrecondition::Content);
        if change.operation == Operation::Insert {
            let removal = self.removal_step(key.clone(), &change.version, caller);
            release.remove(removal, expected);
            return Ok(UndoEffect::Remove);
        }
        let mut publication = self.restored_version(caller, change);
        if change.version != VersionSelector::Formal {
            let base = recorded_base(&self.state, change).map_err(table_read_error)?;
            publication.publish.gray_base = BaseUpdate::Set(base);
        }
        release.publish(publication, expected);
        Ok(if now.is_some() {
            UndoEffect::Change
        } else {
            UndoEffect::Create
        })
    }
}
