//! Imports users, roles and permissions.

use std::collections::HashSet;

use migration::item::{Permission, Role, User};
use migration::report::{PUBLIC_ADMINISTRATOR_REASON, PUBLIC_PASSWORD_REASON};
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use super::administrators::is_publicly_known;
use super::revocations::Revocations;
use super::{ImportOptions, ImportStep, Importer, ItemImportResult, Outcome};
use crate::follow::RegistryAddress;
use domain::access::{Actions, DirectoryEdit, DirectoryError, PasswordHash};
use domain::kinds::Action as AuditAction;
use engine::error::{Error, Result};
use rnacos_service::access::accounts::check_name;
use rnacos_service::base::blocking::read_storage;
use rnacos_service::base::caller::Caller;

/// Prefix of the names of users that Nacos creates for LDAP logins.
const LDAP_PREFIX: &str = "LDAP_";

const REVOKED_REASON: &str =
    "not imported because access was changed in this cluster; --ignore-base imports it";

const LEFT_OUT_REASON: &str =
    "not imported because it belongs to an administrator with a publicly known password";

/// State that the users, roles and permissions of one import share.
#[derive(Debug, Default)]
pub struct AccountImportState {
    /// The users that a dry run would have written.
    users: Mutex<HashSet<String>>,
    /// The roles that a dry run would have assigned.
    roles: Mutex<HashSet<String>>,
    /// The administrators with a publicly known password. Those that do not exist yet are not created.
    left_out_administrators: Mutex<HashSet<String>>,
    /// The roles that those administrators did not get.
    left_out_roles: Mutex<HashSet<String>>,
    /// The user and password from `RNACOS_INIT_ADMIN_PASSWORD`, which replaces the imported one in initial data.
    configured_administrator: Option<(String, PasswordHash)>,
    /// The access that was revoked before the import.
    revocations: OnceCell<Revocations>,
}

/// The action for an imported user.
pub(super) enum UserStep {
    Skip(ItemImportResult),
    Write {
        outcome: Outcome,
        password: PasswordHash,
        is_public: bool,
    },
}

impl AccountImportState {
    pub(super) fn for_initial_data(
        configured_administrator: Option<(String, PasswordHash)>,
    ) -> AccountImportState {
        AccountImportState {
            configured_administrator,
            ..AccountImportState::default()
        }
    }

    pub(super) fn configured_password(&self, user: &str) -> Option<&PasswordHash> {
        let (name, password) = self.configured_administrator.as_ref()?;
        (name == user).then_some(password)
    }

    pub(super) fn leave_out_administrator(&self, user: &str) {
        self.left_out_administrators.lock().insert(user.to_owned());
    }

    fn is_left_out(&self, user: &str) -> bool {
        self.left_out_administrators.lock().contains(user)
    }
}

impl Importer {
    /// Imports a user, keeping the existing password hash.
    pub(super) async fn import_user(&self, it: &User, options: &ImportOptions) -> Result<ItemImportResult> {
        let (outcome, password, is_public) = match self.plan_user(it, options).await? {
            UserStep::Skip(done) => return Ok(done),
            UserStep::Write {
                outcome,
                password,
                is_public,
            } => (outcome, password, is_public),
        };
        if options.accounts.is_left_out(&it.user) {
            return Ok(ItemImportResult::new(Outcome::Equal, LEFT_OUT_REASON));
        }

        let user = it.user.as_str().into();
        let edit = match outcome {
            Outcome::Created => DirectoryEdit::CreateUser { user, password },
            _ => DirectoryEdit::SetPassword {
                user,
                password,
                keep_tokens: false,
            },
        };
        let mut done = self.write_edit(outcome, edit, options).await?;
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

    /// Compares an imported user with the local one.
    pub(super) async fn plan_user(&self, it: &User, options: &ImportOptions) -> Result<UserStep> {
        check_name("username", &it.user)?;
        if it.user.starts_with(LDAP_PREFIX) {
            let reason = "the password is managed by LDAP: Nacos stores the same placeholder password for all LDAP users".to_owned();
            return Err(Error::Invalid(reason));
        }
        let password = match options.accounts.configured_password(&it.user) {
            Some(configured) => configured.clone(),
            None => PasswordHash::from_imported_hash(&it.password)
                .map_err(|error| Error::Invalid(error.to_string()))?,
        };
        let keep = |reason| Ok(UserStep::Skip(ItemImportResult::new(Outcome::Equal, reason)));
        let directory = self.access.user_directory();
        let here = directory.user(&it.user);
        self.check_not_external(&it.user)?;
        let is_other = here.is_some_and(|here| here.password != password);
        if is_other && it.user == options.caller.user() {
            // Keep the password of the user who runs the import, who could otherwise no longer log in.
            return keep("kept the existing password because you are logged in as this user");
        }
        let differences = here.map(|_| {
            if is_other {
                "the local user has a different password; --policy overwrite replaces it".to_owned()
            } else {
                String::new()
            }
        });
        let outcome = match options.decide_step(differences) {
            ImportStep::Skip(done) => return Ok(UserStep::Skip(done)),
            ImportStep::Write(outcome) => outcome,
        };
        let revocations = [
            (AuditAction::UserDelete, &*it.user),
            (AuditAction::UserPassword, &it.user),
        ];
        if self.was_revoked(&revocations, options).await? {
            return keep(REVOKED_REASON);
        }
        let is_public = is_publicly_known(&password, &it.user).await?;
        if is_public && outcome != Outcome::Created {
            return keep("kept the existing password because the imported one is publicly known");
        }
        Ok(UserStep::Write {
            outcome,
            password,
            is_public,
        })
    }

    /// Applies an edit, unless this is a dry run. The audit log records that an import has made it.
    async fn write_edit(
        &self,
        outcome: Outcome,
        edit: DirectoryEdit,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let source = options.registry.as_ref().map(RegistryAddress::address);
        let caller = Caller {
            account_source: Some(source.unwrap_or_default().into()),
            ..options.caller.clone()
        };
        let write = self.access.accounts.apply_edit(edit, &caller);
        options.write_unless_dry_run(outcome, write).await
    }

    /// Whether the audit log has any of these actions and targets.
    async fn was_revoked(&self, entries: &[(AuditAction, &str)], options: &ImportOptions) -> Result<bool> {
        if options.ignores_base {
            return Ok(false);
        }
        let read = || read_storage(&self.access.state, Revocations::read);
        let revocations = options.accounts.revocations.get_or_try_init(read).await?;
        Ok(entries
            .iter()
            .any(|(action, target)| revocations.contains(*action, target)))
    }

    /// Anybody in the directory can get an external account, so its name does not prove that it is the imported user.
    fn check_not_external(&self, name: &str) -> Result<()> {
        if self.access.accounts.is_external_user(name) {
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
        let directory = self.access.user_directory();
        if directory.has_binding(&it.user, &it.role) {
            return Ok(Outcome::Equal.into());
        }
        self.check_not_external(&it.user)?;
        if self.was_binding_revoked(it, options).await? {
            return Ok(ItemImportResult::new(Outcome::Equal, REVOKED_REASON));
        }
        if self.would_create_public_administrator(it, options).await? {
            options.accounts.left_out_roles.lock().insert(it.role.clone());
            return Ok(ItemImportResult::new(Outcome::Equal, PUBLIC_ADMINISTRATOR_REASON));
        }
        if directory.user(&it.user).is_none() && !options.accounts.users.lock().contains(&it.user) {
            if !options.accounts.is_left_out(&it.user) {
                return Err(Error::Invalid(DirectoryError::NoUser.to_string()));
            }
            options.accounts.left_out_roles.lock().insert(it.role.clone());
            return Ok(ItemImportResult::new(Outcome::Equal, LEFT_OUT_REASON));
        }
        if options.caller.release_options.is_dry_run {
            options.accounts.roles.lock().insert(it.role.clone());
        }
        let edit = DirectoryEdit::Bind {
            role: it.role.as_str().into(),
            user: it.user.as_str().into(),
        };
        self.write_edit(Outcome::Created, edit, options).await
    }

    /// Whether the binding is missing, and nothing in this cluster keeps it from being imported.
    pub(super) async fn would_bind(&self, it: &Role, options: &ImportOptions) -> Result<bool> {
        if self.access.user_directory().has_binding(&it.user, &it.role)
            || self.access.accounts.is_external_user(&it.user)
        {
            return Ok(false);
        }
        Ok(!self.was_binding_revoked(it, options).await?)
    }

    async fn was_binding_revoked(&self, it: &Role, options: &ImportOptions) -> Result<bool> {
        let binding = format!("{} {}", it.role, it.user);
        let revocations = [
            (AuditAction::UserDelete, &*it.user),
            (AuditAction::RoleDelete, &it.role),
            (AuditAction::RoleUnbind, &binding),
        ];
        self.was_revoked(&revocations, options).await
    }

    async fn would_create_public_administrator(&self, it: &Role, options: &ImportOptions) -> Result<bool> {
        if !self.needs_password_check(it, options) {
            return Ok(false);
        }
        if options.accounts.is_left_out(&it.user) {
            return Ok(true);
        }
        if options.accounts.users.lock().contains(&it.user) {
            return Ok(false);
        }
        // The write that was expected to replace the password may have been rejected.
        self.has_public_password(&it.user).await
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
            .access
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
        let has_users = self
            .access
            .user_directory()
            .users_with_role(&it.role)
            .next()
            .is_some();
        let is_mapped = !has_users && self.access.accounts.is_role_mapped_or_in_token(&it.role);
        if !has_users && !is_mapped && !options.accounts.roles.lock().contains(&it.role) {
            let is_left_out = options.accounts.left_out_roles.lock().contains(&it.role);
            if is_left_out {
                return Ok(ItemImportResult::new(Outcome::Equal, LEFT_OUT_REASON));
            }
            return Err(Error::Invalid(DirectoryError::NoRole.to_string()));
        }
        let edit = DirectoryEdit::Grant {
            role: it.role.as_str().into(),
            resource: resource.into(),
            actions,
            is_mapped,
        };
        self.write_edit(Outcome::Created, edit, options).await
    }
}
