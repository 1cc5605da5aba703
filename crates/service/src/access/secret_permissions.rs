//! Permissions for secrets. Unlike for other resources, reading the value of a secret always requires a login and an
//! explicit grant.

use super::{Access, AccessDenied, AccessRequirement, ApiArea, CallerPermissions, Identity};
use crate::base::caller::Caller;
use domain::access::{Action, Resource};
use domain::model::{ConfigKey, SecretPins};
use domain::secret::{SecretId, SecretReader};
use engine::error::Result;

/// The permission checks for secrets.
#[derive(Clone, Copy, Debug)]
pub struct SecretAccess<'a>(pub &'a Access);

impl SecretAccess<'_> {
    /// Whether a client may read a config with the values of these secrets. This always requires a login and explicit
    /// permissions for the secrets, even if applications otherwise need none.
    pub fn may_read_config<'n>(
        self,
        who: &Identity,
        key: &ConfigKey,
        names: impl Iterator<Item = &'n str>,
    ) -> bool {
        let directory = self.0.state.access_directory();
        let may_read = |resource| directory.permits_action(who.roles(&directory), &resource, Action::Read);
        may_read(Resource::config(key))
            && names
                .map(|name| Resource::secret(key.namespace(), name))
                .all(may_read)
    }

    /// Whether a client has the permission to read one secret.
    pub(crate) fn may_read(self, who: &Identity, id: &SecretId) -> bool {
        let directory = self.0.state.access_directory();
        let secret = Resource::secret(id.namespace.as_str(), &id.name);
        directory.permits_action(who.roles(&directory), &secret, Action::Read)
    }

    /// Checks the permission to change a secret or to add a reference to it. If the administration API requires a
    /// login, these operations require one too, even through the application API.
    ///
    /// # Errors
    /// The caller does not have the permission.
    pub fn check_write_permission(self, caller: &Caller, id: &SecretId) -> Result<()> {
        let needs =
            AccessRequirement::Resource(Resource::secret(id.namespace.as_str(), &id.name), Action::Write);
        let is_allowed = self.0.check_caller_permission(caller, &needs).is_ok()
            && (!self.0.requires_auth(ApiArea::Administration)
                || self.0.check_permission(&caller.identity, &needs).is_ok());
        if is_allowed {
            Ok(())
        } else {
            Err(AccessDenied::NoSecretWritePermission.into())
        }
    }

    /// Whether login tokens are signed with a key that is stored in the cluster, and therefore in its backups.
    pub fn uses_stored_token_key(self) -> bool {
        self.0.settings.token_keys.is_none() && !self.0.user_directory().secrets().is_derived()
    }
}

impl SecretReader for CallerPermissions {
    fn may_read(&self, key: &ConfigKey, pins: &SecretPins) -> bool {
        SecretAccess(&self.access).may_read_config(&self.caller.identity, key, pins.names())
    }

    fn user(&self) -> String {
        self.caller.user().to_owned()
    }
}
