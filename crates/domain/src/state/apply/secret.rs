//! Applies operations on secrets.

use std::sync::Arc;

use raft::Index;

use super::{ApplyError, PendingChanges};
use crate::model::ConfigKey;
use crate::secret::{PinRequest, PinnedVersion, SECRETS_MAX, Secret, SecretError, SecretId, VERSIONS_MAX};
use crate::state::outcome::Outcome;
use crate::state::{Author, Command, Feature, SecretEdit, State, encode_secret, row_codec};

impl State {
    /// Executes a rotation as a batch of the configs that use the secret now, and any other edit as it is.
    pub(super) fn execute_secret_command(
        &mut self,
        pending: &mut PendingChanges,
        edit: Box<(SecretId, SecretEdit)>,
        author: Option<Author>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let SecretEdit::Release(rotation, authorship) = &edit.1 else {
            return self.execute_if_approved(pending, Command::Secret(edit), author, index);
        };
        if let Err(error) = self.reader.check_rotation(rotation) {
            return Ok(Outcome::SecretRefused(error));
        }
        let batch = Command::ConfigBatch(self.reader.rotation_steps(rotation, authorship));
        let outcome = self.execute_if_approved(pending, batch, author, index)?;
        if let Outcome::ConfigsChanged(_) | Outcome::Released(_) = outcome {
            self.set_released_version(pending, edit.0, rotation.version)?;
        }
        Ok(outcome)
    }

    /// Stores the open rotations of feature level 5 as their intents. They keep their approvals and schedules.
    pub(super) fn convert_proposed_rotations(
        &mut self,
        pending: &mut PendingChanges,
    ) -> Result<(), ApplyError> {
        for mut proposal in self.reader.proposals()? {
            if let Some(rotation) = self.reader.legacy_rotation(&proposal)? {
                proposal.rotation = Some(rotation);
                self.write_proposal(pending, &proposal)?;
            }
        }
        Ok(())
    }

    /// IMPORTANT: the changes of all earlier log entries must already be stored and visible, because the configs and
    /// proposals that use the secret are read from the `Reader` and the tables.
    pub(super) fn apply_secret_edit(
        &mut self,
        pending: &mut PendingChanges,
        id: SecretId,
        edit: SecretEdit,
    ) -> Result<Outcome, ApplyError> {
        let refuse = |error| Ok(Outcome::SecretRefused(error));
        let stored = self.secrets.get(&id).cloned();
        let mut number = 0;
        let secret = match edit {
            // A release has been turned into a batch.
            SecretEdit::Export(_) | SecretEdit::Release(..) => return Ok(Outcome::SecretDone(0)),
            SecretEdit::Remove if stored.is_none() => return refuse(SecretError::Missing),
            SecretEdit::Remove if self.reader.is_secret_in_use(&id)? => return refuse(SecretError::InUse),
            SecretEdit::Remove => None,
            _ if stored.is_none() && self.secrets.len() >= SECRETS_MAX => {
                return refuse(SecretError::TooMany);
            }
            SecretEdit::Copy(secret) => Some(secret),
            SecretEdit::Put(version) => {
                let mut pinned = self.reader.versions_pinned_by_configs(&id);
                let is_released = pinned.is_empty() || stored.is_none();
                pinned.extend(self.reader.versions_pinned_by_proposals(&id)?);
                let mut secret = stored.as_deref().cloned().unwrap_or_default();
                number = secret.add_version(version, &pinned);
                if secret.versions.len() > VERSIONS_MAX {
                    return refuse(SecretError::TooManyVersions);
                }
                if is_released {
                    secret.released = number;
                }
                Some(secret)
            }
        };
        self.store_secret(pending, id, secret)?;
        Ok(Outcome::SecretDone(number))
    }

    /// Marks as released the secret versions that a successful publish has pinned explicitly.
    pub(super) fn release_secret_versions(
        &mut self,
        pending: &mut PendingChanges,
        key: &ConfigKey,
        requests: &[PinRequest],
    ) -> Result<(), ApplyError> {
        for request in requests {
            let id = SecretId::new(&key.namespace_id(), &request.name);
            if let Some((secret, released)) = self.secrets.get(&id).zip(request.version.number())
                && !(matches!(request.version, PinnedVersion::AtLeast(_)) && secret.released > released)
            {
                self.set_released_version(pending, id, released)?;
            }
        }
        Ok(())
    }

    pub(super) fn set_released_version(
        &mut self,
        pending: &mut PendingChanges,
        id: SecretId,
        released: u64,
    ) -> Result<(), ApplyError> {
        let Some(old) = self.secrets.get(&id).filter(|it| it.released != released) else {
            return Ok(());
        };
        let mut secret = Secret {
            released,
            ..Secret::clone(old)
        };
        if released < old.released && Feature::RotationIntents.is_enabled_at_level(self.level) {
            secret.reverted = old.reverted.max(old.released);
        }
        self.store_secret(pending, id, Some(secret))
    }

    fn store_secret(
        &mut self,
        pending: &mut PendingChanges,
        id: SecretId,
        secret: Option<Secret>,
    ) -> Result<(), ApplyError> {
        pending.write(
            row_codec::SECRETS,
            id.to_bytes(),
            secret.as_ref().map(encode_secret),
        )?;
        Arc::make_mut(&mut self.secrets).set(id, secret);
        pending.secrets_changed = true;
        Ok(())
    }
}
