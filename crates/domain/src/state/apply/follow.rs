//! Applies the commands of the registry sync task.

use std::sync::Arc;

use raft::Index;

use super::{ApplyError, PendingChanges};
use crate::follow::{Registered, RegistryId, SyncEdit, SyncEditRejection, SyncKey, SyncRecord, SyncTask};
use crate::model::{Endpoint, ServiceKey};
use crate::naming::ReplicatedNamingValue;
use crate::state::Feature;
use crate::state::State;
use crate::state::outcome::Outcome;
use crate::state::row_codec::{follow as rows, naming};

impl State {
    pub(super) fn apply_sync_edit(
        &self,
        pending: &mut PendingChanges,
        edit: SyncEdit,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        match edit {
            SyncEdit::PutBases(registry, updates) => {
                return self.put_bases(pending, registry, updates, index);
            }
            SyncEdit::PutRegistry(registry) => pending.put_registry(registry, index)?,
            SyncEdit::RemoveRegistry(id) => pending.edit_registries(|all| all.retain(|it| it.id != id))?,
            edit => return self.apply_task_edit(pending, edit, index),
        }
        Ok(Outcome::FollowDone)
    }

    fn apply_task_edit(
        &self,
        pending: &mut PendingChanges,
        mut edit: SyncEdit,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let before = pending.read(rows::SYNC_TASK, rows::sync_task_key())?;
        let before = before.map(rows::read_sync_task).transpose()?;
        if let SyncEdit::PutRecords(notes) = &mut edit
            && Feature::RegistryBases.is_enabled_at_level(self.level)
        {
            let bases = notes
                .extract_if(.., |(key, _)| !matches!(key, SyncKey::Copy(..)))
                .collect();
            pending.put_level_5_bases(before.as_ref().map(|(task, _)| task), bases, index)?;
        }
        if let SyncEdit::Begin(mut task) = edit {
            if let Some((before, _)) = &before {
                if let Err(rejection) =
                    before.check_replacement(&task, Feature::SyncOptions.is_enabled_at_level(self.level))
                {
                    return Ok(Outcome::FollowRefused(rejection));
                }
                task.confirmed = before.confirmed;
            }
            let report = before.map(|(_, report)| report).unwrap_or_default();
            return put_sync_task(pending, &task, &report);
        }
        let Some((mut task, report)) = before else {
            let is_base = |(_, note): &(SyncKey, Option<SyncRecord>)| {
                note.is_none_or(|note| note.registry() != RegistryId::CURRENT_SYNC_TASK)
            };
            return match edit {
                SyncEdit::PutRecords(notes)
                    if Feature::SyncBase.is_enabled_at_level(self.level) && notes.iter().all(is_base) =>
                {
                    put_sync_records(pending, notes)
                }
                _ => Ok(Outcome::FollowRefused(SyncEditRejection::NoTask)),
            };
        };
        match edit {
            SyncEdit::Begin(_)
            | SyncEdit::PutBases(..)
            | SyncEdit::PutRegistry(_)
            | SyncEdit::RemoveRegistry(_) => {}
            SyncEdit::SetPhase(phase) => {
                if Feature::FinalSyncPhases.is_enabled_at_level(self.level)
                    && let Err(rejection) = task.phase.check_transition(phase)
                {
                    return Ok(Outcome::FollowRefused(rejection));
                }
                task.phase = phase;
                return put_sync_task(pending, &task, &report);
            }
            SyncEdit::Confirm => {
                task.confirmed += 1;
                return put_sync_task(pending, &task, &report);
            }
            SyncEdit::Report(report) => return put_sync_task(pending, &task, &report),
            SyncEdit::PutRecords(notes) => return put_sync_records(pending, notes),
            SyncEdit::Copy(copies) => put_mirrored_instances(pending, copies, index)?,
            SyncEdit::End => return self.end_sync_task(pending),
        }
        Ok(Outcome::FollowDone)
    }

    fn end_sync_task(&self, pending: &mut PendingChanges) -> Result<Outcome, ApplyError> {
        // Since feature level 5, the last-synced state is kept after the sync ends, for later imports
        // and exports.
        let notes = (!Feature::SyncBase.is_enabled_at_level(self.level)).then_some(rows::SYNC_RECORDS);
        for table in notes.into_iter().chain([rows::MIRRORED_INSTANCES]) {
            if pending.naming.has_key_with_prefix(&self.tables, table, &[])? {
                return Ok(Outcome::FollowRefused(SyncEditRejection::NotEmpty));
            }
        }
        pending.write(rows::SYNC_TASK, rows::sync_task_key(), None)?;
        pending.sync_task = Some(None);
        Ok(Outcome::FollowDone)
    }
}

/// Stores or removes mirrored instances, and emits a naming event for each.
fn put_mirrored_instances(
    pending: &mut PendingChanges,
    copies: Vec<(ServiceKey, Endpoint, Option<Registered>)>,
    index: Index,
) -> Result<(), ApplyError> {
    for (service, endpoint, value) in copies {
        let key = naming::endpoint_key(&service, &endpoint);
        pending.write(
            rows::MIRRORED_INSTANCES,
            key,
            value.as_ref().map(naming::encode_instance),
        )?;
        let copy = ReplicatedNamingValue::Copy {
            service,
            endpoint,
            value,
        };
        pending.emit_naming_event(copy, index);
    }
    Ok(())
}

fn put_sync_records(
    pending: &mut PendingChanges,
    notes: Vec<(SyncKey, Option<SyncRecord>)>,
) -> Result<Outcome, ApplyError> {
    for (about, note) in notes {
        pending.write(
            rows::SYNC_RECORDS,
            rows::sync_record_key(&about),
            note.as_ref().map(rows::encode_sync_record),
        )?;
    }
    Ok(Outcome::FollowDone)
}

fn put_sync_task(pending: &mut PendingChanges, task: &SyncTask, report: &str) -> Result<Outcome, ApplyError> {
    pending.write(
        rows::SYNC_TASK,
        rows::sync_task_key(),
        Some(rows::encode_sync_task(task, report)),
    )?;
    pending.sync_task = Some(Some(Arc::new(task.clone())));
    Ok(Outcome::FollowDone)
}
