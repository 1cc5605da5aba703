//! Finds the name of a changed thing for its audit row, if the state has the name and the command does not.

use super::{ApplyFault, Pending};
use crate::follow::Edit;
use crate::kinds::StoredKind;
use crate::state::audit::webhook_name;
use crate::state::command::{Command, NamingCommand};
use crate::state::rows::{follow, naming};

/// What a command changes, if only the state can name it: a webhook that is removed, or the registry that is followed.
/// Called before the command is carried out, because afterwards a removed thing has no name.
pub(super) fn subject(pending: &mut Pending, command: &Command) -> Result<Option<String>, ApplyFault> {
    Ok(match command {
        Command::Naming(NamingCommand::SwitchPut { name, value, .. }) if value.is_empty() => {
            let key = name.as_bytes();
            let row = pending.read(naming::SWITCHES, key.to_vec())?;
            let stored = row.map(|row| naming::read_switch(key, row)).transpose()?;
            stored
                .filter(|_| StoredKind::of_switch(name) == StoredKind::Webhook)
                .and_then(|(_, value)| webhook_name(&value))
        }
        Command::Follow(edit) if matches!(**edit, Edit::Turn(_) | Edit::Confirm) => {
            let row = pending.read(follow::TASK, follow::task_key())?;
            let stored = row.map(follow::read_task).transpose()?;
            stored.map(|(task, _)| task.address())
        }
        _ => None,
    })
}
