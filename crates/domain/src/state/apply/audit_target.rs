//! Reads from the state machine those details of an audit row that the command does not contain.

use super::{ApplyError, PendingChanges};
use crate::ai::change::VersionChange;
use crate::follow::SyncEdit;
use crate::kinds::StoredKind;
use crate::state::audit::{Record, describe_client_limit, webhook_name};
use crate::state::command::{Author, Command, NamingCommand};
use crate::state::row_codec::{follow, naming, prompts_and_skills};

/// Looks up the audit target in the state machine if the command does not name it: a removed webhook or client limit,
/// or the synced registry. Must be called before the command is executed, because the name of a removed object is lost
/// afterwards.
pub(super) fn audit_target(
    pending: &mut PendingChanges,
    command: &Command,
) -> Result<Option<String>, ApplyError> {
    Ok(match command {
        Command::Naming(NamingCommand::SwitchPut { name, value, .. }) if value.is_empty() => {
            let key = name.as_bytes();
            let row = pending.read(naming::SWITCHES, key.to_vec())?;
            let stored = row.map(|row| naming::read_switch(key, row)).transpose()?;
            stored.and_then(|(_, value)| match StoredKind::from_switch_name(name) {
                StoredKind::Webhook => webhook_name(&value),
                StoredKind::ClientLimit => describe_client_limit(name, &value),
                _ => None,
            })
        }
        Command::Follow(edit) if matches!(**edit, SyncEdit::SetPhase(_) | SyncEdit::Confirm) => {
            let row = pending.read(follow::SYNC_TASK, follow::sync_task_key())?;
            let stored = row.map(follow::read_sync_task).transpose()?;
            stored.map(|(task, _)| task.address())
        }
        _ => None,
    })
}

/// Marks the audit row of a change that an import has made to an account.
pub(super) fn mark_imported_account(command: &Command, author: &Author, record: &mut Record) {
    if matches!(command, Command::Access(_)) && author.reason.starts_with(Record::IMPORTED_DETAIL_PREFIX) {
        record.detail.clone_from(&author.reason);
    }
}

/// Adds the audit details that are recorded since feature level 4. Must be called before the command is executed.
pub(super) fn add_audit_detail(
    pending: &mut PendingChanges,
    command: &Command,
    author: &Author,
    record: &mut Record,
) -> Result<(), ApplyError> {
    match command {
        Command::Naming(NamingCommand::SwitchPut { name, value, .. })
            if !value.is_empty() && StoredKind::from_switch_name(name) == StoredKind::Webhook =>
        {
            let key = name.as_bytes();
            let row = pending.read(naming::SWITCHES, key.to_vec())?;
            let stored = row.map(|row| naming::read_switch(key, row)).transpose()?;
            if stored.is_none_or(|(_, value)| value.is_empty()) {
                Record::WEBHOOK_ADDED_DETAIL.clone_into(&mut record.detail);
            }
        }
        Command::Resource(put) => {
            let before = pending.read(
                prompts_and_skills::AI_RESOURCES,
                prompts_and_skills::key(&put.key),
            )?;
            let before = before
                .map(prompts_and_skills::read_resource)
                .transpose()?
                .unwrap_or_default();
            let after = put.resource.as_ref();
            let change = after.and_then(|after| VersionChange::from_resource_diff(&before, after));
            let new = change
                .as_ref()
                .filter(|change| before.version(&change.version).is_none());
            let message = new.and_then(|new| Some(&*after?.version(&new.version)?.message));
            let reason = match &*author.reason {
                "" => message.unwrap_or_default(),
                reason => reason,
            };
            let reasons = [&*record.reason, reason]
                .into_iter()
                .filter(|text| !text.is_empty());
            record.reason = Vec::from_iter(reasons).join("; ");
            record.detail = change.map(|change| change.to_string()).unwrap_or_default();
        }
        _ => {}
    }
    Ok(())
}
