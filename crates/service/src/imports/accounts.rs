//! Imports users, roles and permissions.

use std::collections::HashSet;

use migration::item::{Permission, Role, User};
use migration::report::PUBLIC_PASSWORD_REASON;
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use super::revocations::Revocations;
use super::{ImportOptions, ImportStep, ItemImportResult, Outcome};
use crate::access::Access;
use crate::access::accounts::check_name;
use crate::base::blocking::{read_storage, run_blocking};
use domain::access::{Actions, DirectoryEdit, DirectoryError, PasswordHash};
use domain::kinds::Action as AuditAction;
use engine::error::{Error, Result};

/// Prefix of the names of users that Nacos creates for LDAP logins.
const LDAP_PREFIX: &str = "LDAP_";

const REVOKED_REASON: &str =
    "not imported because access was changed in this cluster; --ignore-base imports it";

/// The users and roles that a dry run would have created, and the access that was revoked before the import.
#[derive(Debug, Default)]
pub struct AccountImportState {
    users: Mutex<HashSet<String>>,
    roles: Mutex<HashSet<String>>,
    revocations: OnceCell<Revocations>,
}

impl Access {
    /// Imports a user, keeping the existing password hash.
    pub(super) async fn import_user(&self, it: &User, options: &ImportOptions) -> Result<ItemImportResult> {
        check_name("username", &it.user)?;
        if it.user.starts_with(LDAP_PREFIX) {
            let reason = "the password is managed by LDAP: Nacos stores the same placeholder password for all LDAP users".to_owned();
            return Err(Error::Invalid(reason));
        }
        let password = PasswordHash::from_imported_hash(&it.password)
            .map_err(|error| Error::Invalid(error.to_string()))?;
        let directory = self.user_directory();
        let here = directory.user(&it.user);
        self.check_not_external(&it.user)?;
        let is_other = here.is_some_and(|here| here.password != password);
        if is_other && it.user == options.caller.user() {
            // Keep the password of the user who runs the import, who could otherwise no longer log in.
            return Ok(ItemImportResult::new(
                Outcome::Equal,
                "kept the existing password because you are logged in as this user",
            ));
        }
        let differences = here.map(|_| {
            if is_other {
                "the local user has a different password; --policy overwrite replaces it".to_owned()
            } else {
                String::new()
            }
        });
        let user = it.user.as_str().into();
        let hash = password.clone();
        let (outcome, edit) = match options.decide_step(differences) {
            ImportStep::Skip(done) => return Ok(done),
            ImportStep::Write(Outcome::Created) => {
                (Outcome::Created, DirectoryEdit::CreateUser { user, password })
            }
            ImportStep::Write(outcome) => {
                let keep_tokens = false;
                (
                    outcome,
                    DirectoryEdit::SetPassword {
                        user,
                        password,
                        keep_tokens,
                    },
                )
            }
        };
        let revocations = [
            (AuditAction::UserDelete, &*it.user),
            (AuditAction::UserPassword, &it.user),
        ];
        if self.was_revoked(&revocations, options).await? {
            return Ok(ItemImportResult::new(Outcome::Equal, REVOKED_REASON));
        }
        let name = it.user.clone();
        let is_public = run_blocking(move || hash.is_publicly_known(&name)).await?;
        if is_public && outcome != Outcome::Created {
            return Ok(ItemImportResult::new(
                Outcome::Equal,
                "kept the existing password because the imported one is publicly known",
            ));
        }
        let write = self.accounts.apply_edit(edit, &options.caller);
        let mut done = options.write_unless_dry_run(outcome, write).await?;
        if options.caller.release_options.is_dry_run {
            options.accounts.users.lock().insert(it.user.clone());
        }
        if outcome == Outcome::Changed {
            "the password of the source replaces the local one".clone_into(&mut done.why);
        }
        if is_public {
            PUBLIC_PASSWORD_REASON.clone_into(&mut done.why);
        }
        Ok(done)
    }

    /// Whether the audit log has any of these actions and targets.
    async fn was_revoked(&self, entries: &[(AuditAction, &str)], options: &ImportOptions) -> Result<bool> {
        if options.ignores_base {
            return Ok(false);
        }
        let read = || read_storage(&self.state, Revocations::read);
        let revocations = options.accounts.revocations.get_or_try_init(read).await?;
        Ok(entries
            .iter()
            .any(|(action, target)| revocations.contains(*action, target)))
    }

    /// Anybody in the directory can get an external account, so its name does not prove that it is the imported user.
    fn check_not_external(&self, name: &str) -> Result<()> {
        if self.accounts.is_external_user(name) {
            return Err(Error::Invalid(
                "an LDAP or SSO account has this name: assign its roles yourself if it is the same person"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    /// Imports a role binding.
    pub(super) async fn import_role(&self, it: &Role, options: &ImportOptions) -> Result<ItemImportResult> {
        check_name("role", &it.role)?;
        let directory = self.user_directory();
        if directory.has_binding(&it.user, &it.role) {
            return Ok(Outcome::Equal.into());
        }
        self.check_not_external(&it.user)?;
        let binding = format!("{} {}", it.role, it.user);
        let revocations = [
            (AuditAction::UserDelete, &*it.user),
            (AuditAction::RoleDelete, &it.role),
            (AuditAction::RoleUnbind, &binding),
        ];
        if self.was_revoked(&revocations, options).await? {
            return Ok(ItemImportResult::new(Outcome::Equal, REVOKED_REASON));
        }
        if directory.user(&it.user).is_none() && !options.accounts.users.lock().contains(&it.user) {
            return Err(Error::Invalid(DirectoryError::NoUser.to_string()));
        }
        if options.caller.release_options.is_dry_run {
            options.accounts.roles.lock().insert(it.role.clone());
        }
        let edit = DirectoryEdit::Bind {
            role: it.role.as_str().into(),
            user: it.user.as_str().into(),
        };
        let write = self.accounts.apply_edit(edit, &options.caller);
        options.write_unless_dry_run(Outcome::Created, write).await
    }

    /// Imports a permission of a role.
    pub(super) async fn import_permission(
        &self,
        it: &Permission,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        check_name("resource", &it.resource)?;
        let actions = Actions::parse(&it.action)
            .ok_or_else(|| Error::Invalid(format!("invalid action '{}': expected r, w or rw", it.action)))?;
        // Older versions of Nacos write the default namespace as an empty string.
        let resource = match it.resource.strip_prefix(':') {
            Some(rest) => format!("public:{rest}"),
            None => it.resource.clone(),
        };
        if self
            .accounts
            .has_permission(&it.role, &resource, actions.as_str())
        {
            return Ok(Outcome::Equal.into());
        }
        let permission = format!("{} {resource} {}", it.role, actions.as_str());
        let revocations = [
            (AuditAction::RoleDelete, &*it.role),
            (AuditAction::PermissionRevoke, &permission),
        ];
        if self.was_revoked(&revocations, options).await? {
            return Ok(ItemImportResult::new(Outcome::Equal, REVOKED_REASON));
        }
        let has_users = self.user_directory().users_with_role(&it.role).next().is_some();
        let is_mapped = !has_users && self.accounts.is_role_mapped_or_in_token(&it.role);
        if !has_users && !is_mapped && !options.accounts.roles.lock().contains(&it.role) {
            return Err(Error::Invalid(DirectoryError::NoRole.to_string()));
        }
        let edit = DirectoryEdit::Grant {
            role: it.role.as_str().into(),
            resource: resource.into(),
            actions,
            is_mapped,
        };
        let write = self.accounts.apply_edit(edit, &options.caller);
        options.write_unless_dry_run(Outcome::Created, write).await
    }
}
