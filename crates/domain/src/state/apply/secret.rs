//! Applies operations on secrets.

use std::sync::Arc;

use super::{ApplyError, PendingChanges};
use crate::model::ConfigKey;
use crate::secret::{
    PinRequest, PinnedVersion, SECRETS_MAX, Secret, SecretEdit, SecretError, SecretId, VERSIONS_MAX,
};
use crate::state::outcome::Outcome;
use crate::state::{State, encode_secret, row_codec};

impl State {
    /// IMPORTANT: the changes of all earlier log entries must already be stored and visible, because the configs and
    /// proposals that use the secret are read from the `Reader` and the tables.
    pub(super) fn apply_secret_edit(
        &mut self,
        pending: &mut PendingChanges,
        id: SecretId,
        edit: SecretEdit,
    ) -> Result<Outcome, ApplyError> {
        let refuse = |error| Ok(Outcome::SecretRefused(error));
        let (stored, mut number) = (self.secrets.get(&id).cloned(), 0);
        let secret = match edit {
            SecretEdit::Export(_) => return Ok(Outcome::SecretDone(0)),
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
                && secret.released != released
                && !(matches!(request.version, PinnedVersion::AtLeast(_)) && secret.released > released)
            {
                let versions = secret.versions.clone();
                self.store_secret(pending, id, Some(Secret { versions, released }))?;
            }
        }
        Ok(())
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
