//! Plans the undo of releases of prompts and skills: a version that a release brought online is taken offline, and vice
//! versa.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use super::prompts_and_skills::AiResources;
use crate::base::caller::Caller;
use crate::base::error_mapping::table_read_error;
use crate::config::undo::{ReleaseSummary, ReleasesByLogIndex, UndoEffect, UndoItem};
use crate::release::Release;
use domain::ai::change::VersionChange;
use domain::ai::prompts_and_skills::{AiResourceWrite, Key, Kind, Resource, State};
use domain::kinds::Action;
use domain::model::NamespaceId;
use domain::state::Record;
use engine::clock;
use engine::error::Result;

/// Maximum number of recent audit rows that are searched for a release.
const SCANNED_ROWS_MAX: usize = 100_000;

impl AiResources {
    /// The releases with this change message that changed a prompt or a skill. Blocks the thread.
    pub(crate) fn releases_with_reason(
        &self,
        namespace: Option<&NamespaceId>,
        reason: &str,
    ) -> Result<ReleasesByLogIndex> {
        let mut releases = ReleasesByLogIndex::new();
        self.for_each_change(namespace, |_, record| {
            if record.release != 0 && record.approval_view().has_reason(&record.reason, reason) {
                let release = ReleaseSummary {
                    id: record.release,
                    at_ms: record.at_ms,
                    author: record.user.clone(),
                };
                releases.entry(record.release).or_insert(release);
            }
        })?;
        Ok(releases)
    }

    /// Each prompt and skill that these releases changed, with the release that reverts the change. Blocks the thread.
    pub(crate) fn plan_undo(
        &self,
        caller: &Caller,
        namespace: Option<&NamespaceId>,
        ids: &BTreeSet<u64>,
    ) -> Result<Vec<(UndoItem, Option<Release>)>> {
        let mut changes_by_key: BTreeMap<Key, Vec<Record>> = BTreeMap::new();
        self.for_each_change(namespace, |key, record| {
            if ids.contains(&record.release) {
                changes_by_key.entry(key).or_default().push(record.clone());
            }
        })?;
        let mut reverts = Vec::new();
        for (key, changes) in changes_by_key {
            self.store
                .check_read_permission(caller, &key.namespace, &key.name)?;
            let before = self.applied.find(&key).unwrap_or_default();
            let (action, after) = match revert(&before, &changes) {
                Ok(after) => (UndoEffect::Change, Some(after)),
                Err(effect) => (effect, None),
            };
            let change = UndoItem {
                namespace_id: key.namespace.as_public_str().to_owned(),
                group_name: key.kind.as_str().to_owned(),
                data_id: key.name.to_string(),
                gray_name: String::new(),
                is_resource: true,
                action,
            };
            let resource_write = after.map(|after| AiResourceWrite {
                resource: Some(self.applied.with_current_description(&key, &before, after)),
                key,
                expected: before.revision,
                contents: Vec::new(),
            });
            reverts.push((change, resource_write.map(Release::from)));
        }
        Ok(reverts)
    }

    /// Calls `visit` with the recent audit rows of prompts and skills, newest first.
    fn for_each_change(
        &self,
        namespace: Option<&NamespaceId>,
        mut visit: impl FnMut(Key, &Record),
    ) -> Result<()> {
        let mut scanned_rows = 0;
        let scan_result = self.store.configs.state.for_each_audit_row(None, |_, record| {
            let key = resource_key_from_record(&record)
                .filter(|key| namespace.is_none_or(|wanted| *wanted == key.namespace));
            if let Some(key) = key {
                visit(key, &record);
            }
            scanned_rows += 1;
            if scanned_rows < SCANNED_ROWS_MAX {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        });
        scan_result.map_err(table_read_error)
    }
}

fn resource_key_from_record(record: &Record) -> Option<Key> {
    let action = Action::from_name(&record.action)?;
    let kind = match action {
        Action::PromptChange | Action::PromptDelete => Kind::Prompt,
        Action::SkillChange | Action::SkillDelete => Kind::Skill,
        _ => return None,
    };
    let subject = record.subject();
    Some(Key {
        kind,
        namespace: NamespaceId::new(subject.namespace()?),
        name: subject.name.as_str().into(),
    })
}

/// Reverts these changes, newest first, and returns the resulting prompt or skill, or the reason why it is left
/// unchanged.
fn revert(current: &Resource, changes: &[Record]) -> std::result::Result<Resource, UndoEffect> {
    let mut reverted = current.clone();
    let now_ms = clock::wall_ms();
    for change in changes {
        let Some(VersionChange {
            version,
            state: Some(state),
        }) = &change.version_change()
        else {
            return Err(UndoEffect::Final);
        };
        // Do not match a version that was deleted and recreated under the same version number.
        let same_version = reverted
            .version(version)
            .filter(|stored| stored.created_ms <= change.at_ms);
        let transition = match (state, same_version.map(|stored| stored.state)) {
            (State::Draft, _) => return Err(UndoEffect::Final),
            // Keep a labelled version online: otherwise clients that request the label would get no version,
            // or a different one than before the release.
            (State::Online, _) if reverted.labels.values().any(|labelled| labelled == version) => {
                return Err(UndoEffect::Keep);
            }
            (State::Online, Some(State::Online)) => {
                reverted.undo_rollback(version);
                reverted.take_offline(version, now_ms)
            }
            (State::Offline, Some(State::Offline)) => reverted.publish(version, now_ms),
            _ => return Err(UndoEffect::Keep),
        };
        transition.map_err(|_changed_since| UndoEffect::Keep)?;
    }
    Ok(reverted)
}
