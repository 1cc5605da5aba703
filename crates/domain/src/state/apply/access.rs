//! Applies changes of users, roles, permissions and API tokens.

use raft::Index;

use super::proposal::record_credential_change;
use super::{ApplyError, PendingChanges};
use crate::access::{Directory, DirectoryChange, DirectoryEdit as AccessEdit};
use crate::state::row_codec::proposal;
use crate::state::{Event, Feature, Outcome, State, row_codec};

impl State {
    pub(super) fn access_revision(&self, pending: &PendingChanges) -> u64 {
        pending
            .access
            .as_ref()
            .map_or_else(|| self.reader.access_revision(), Directory::revision)
    }

    pub(super) fn apply_access_control_edit(
        &self,
        pending: &mut PendingChanges,
        edit: &AccessEdit,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let known = pending.access.take();
        let mut access = known.unwrap_or_else(|| self.reader.access_directory().as_ref().clone());
        if Feature::AssignedAdministrators.is_enabled_at_level(self.level)
            && let Some(change) = access.unrecorded_administrator()
        {
            pending.change_access(&mut access, change)?;
        }
        let repeating_user = access
            .repeated_password_user(edit)
            .filter(|_| Feature::RepeatedPasswords.is_enabled_at_level(self.level));
        let changes = match (repeating_user, edit) {
            (
                Some(_),
                AccessEdit::SetPassword {
                    keep_tokens: true, ..
                },
            ) => Ok(Vec::new()),
            (Some(user), _) => {
                let password_since = pending.credential_change_index(user)?;
                Ok(Vec::from_iter(access.end_logins_before(user, password_since)))
            }
            (None, AccessEdit::CreateToken { name, token })
                if Feature::TokenRoles.is_enabled_at_level(self.level) =>
            {
                access.create_token(name, token)
            }
            (None, _) => access.compute_changes(edit, index.0),
        };
        let outcome = match changes {
            Ok(mut changes) => {
                if Feature::AccessRevisions.is_enabled_at_level(self.level) && !changes.is_empty() {
                    changes.push(DirectoryChange::Revision(index.0));
                }
                for change in changes {
                    pending.change_access(&mut access, change)?;
                }
                if Feature::SecretRotation.is_enabled_at_level(self.level) && repeating_user.is_none() {
                    record_credential_change(pending, edit, index)?;
                }
                pending.done.events.push(Event::AccessChanged { index });
                Outcome::AccessDone
            }
            Err(rejection) => Outcome::AccessRefused(rejection),
        };
        pending.access = Some(access);
        Ok(outcome)
    }
}

impl PendingChanges {
    /// The log index at which a user got the current password; 0 if it is still the first one.
    fn credential_change_index(&mut self, user: &str) -> Result<u64, ApplyError> {
        let row = self.read(proposal::CREDENTIAL_CHANGE_INDEXES, user.as_bytes().to_vec())?;
        Ok(row.map_or(0, proposal::read_credential_change_index))
    }

    /// Writes the row of a change, and applies the change to `access`.
    fn change_access(&mut self, access: &mut Directory, change: DirectoryChange) -> Result<(), ApplyError> {
        let (table, key, row) = row_codec::access::encode_change(&change);
        self.write(table, key, row)?;
        access.apply_change(change);
        Ok(())
    }
}
