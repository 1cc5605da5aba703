//! Commands that require no login, only write access to the data directory.

use std::net::{IpAddr, Ipv4Addr};

use serde_json::json;

use super::accounts::{AccessChange, AccessFilter, ChangeEffect, RoleMember, RolePermission};
use super::password_login::local_password_hash;
use super::{Access, ApiArea, Identity};
use crate::base::caller::Caller;
use domain::access::{ADMINISTRATOR_ROLE, PasswordHash};
use domain::model::PageRequest;
use domain::proposal::EMERGENCY_ROLE;
use engine::error::{Error, Result};
use engine::local_command::{
    ACCESS_REMAINS_MESSAGE, LocalCommand, WARNING_PREFIX, new_role_warning, resource_warning,
};

/// Address shown in the audit log.
const LOCAL_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

const ADMIN_API_CLOSED_WARNING: &str =
    "the admin API now requires a login, also for scripts and for rnacos commands with --url";

const UNLIMITED_PAGE: PageRequest = PageRequest {
    number: 1,
    size: usize::MAX,
};

impl Access {
    /// Executes the command. Returns the output lines of list commands.
    ///
    /// # Errors
    /// [`Error::Invalid`] if the command cannot succeed. Any other error can be retried.
    pub async fn run_local_command(&self, command: LocalCommand) -> Result<Vec<String>> {
        if !command.is_read_only() {
            // Catch up first: each change is validated against the stored users, which must not be stale.
            self.log.catch_up().await?;
        }
        let caller = Caller::without_permission_check(Identity::LocalCli, LOCAL_ADDRESS);
        let warning = self.command_warning(&command);
        let accounts = &self.accounts;
        let change = match &command {
            LocalCommand::ResetPassword { user, hash } => {
                self.replace_password_hash(user, hash, false, &caller).await?
            }
            LocalCommand::ChangePassword { user, hash } => {
                self.replace_password_hash(user, hash, true, &caller).await?
            }
            LocalCommand::AddUser { user, hash } => {
                let hash = PasswordHash::from_stored_hash(hash);
                accounts.create_user_with_hash(user, hash, &caller).await?.into()
            }
            LocalCommand::DeleteUser {
                user,
                keep_api_tokens,
            } => {
                self.require_user(user)?;
                accounts.delete_user(user, *keep_api_tokens, &caller).await?
            }
            LocalCommand::LockUser { user, locked } => {
                self.require_user(user)?;
                accounts.set_user_locked(user, *locked, &caller).await?
            }
            LocalCommand::Bind { role, user } => self.bind_any_role(role, user, &caller).await?,
            LocalCommand::Unbind { role, user } => {
                accounts.unbind_role(role, user.as_deref(), &caller).await?
            }
            LocalCommand::Grant {
                role,
                resource,
                actions,
            } => {
                let permission = RolePermission::new(role, resource, actions);
                accounts.grant_permission(permission, &caller).await?.into()
            }
            LocalCommand::Revoke {
                role,
                resource,
                actions,
            } => {
                let permission = RolePermission::new(role, resource, actions);
                accounts.revoke_permission(permission, &caller).await?
            }
            LocalCommand::PasswordHash { user } => return Ok(self.stored_password_hash(user).await),
            LocalCommand::Ticket => return Ok(vec![self.local_tokens.issue()]),
            LocalCommand::Users => return Ok(self.format_user_list()),
            LocalCommand::Roles => return Ok(self.format_role_members(false)),
            LocalCommand::RolesAsJson => return Ok(self.format_role_members(true)),
            LocalCommand::Permissions => return Ok(self.format_permissions(false)),
            LocalCommand::PermissionsAsJson => return Ok(self.format_permissions(true)),
        };
        let mut lines = describe_change(&command, &change)?;
        lines.extend(warning);
        Ok(lines)
    }

    /// The hash of a user's local password, as the only line. Without a leader, the local state decides.
    async fn stored_password_hash(&self, user: &str) -> Vec<String> {
        self.catch_up().await;
        let hash = local_password_hash(&self.user_directory(), user);
        Vec::from_iter(hash.map(|hash| hash.expose().to_owned()))
    }

    /// Assigns any role, including the administrator role, which the Nacos route rejects.
    async fn bind_any_role(&self, role: &str, user: &str, caller: &Caller) -> Result<AccessChange> {
        if role != ADMINISTRATOR_ROLE {
            return self.accounts.bind_role(role, user, caller).await;
        }
        let was_open = !self.requires_auth(ApiArea::Administration);
        self.accounts.grant_administrator(user, caller).await?;
        let is_closed_now = was_open && self.requires_auth(ApiArea::Administration);
        let warning = is_closed_now.then(|| ADMIN_API_CLOSED_WARNING.to_owned());
        Ok(AccessChange::with_warnings(Vec::from_iter(warning)))
    }

    /// A warning about a user or permission change that is allowed, but may not be what the operator expects.
    fn command_warning(&self, command: &LocalCommand) -> Option<String> {
        match command {
            LocalCommand::Grant { resource, .. } => {
                let all = self.state.namespaces();
                let all: Vec<_> = all.iter().map(|it| (it.id.as_public_str(), &*it.name)).collect();
                resource_warning(resource, &all)
            }
            LocalCommand::Bind { role, .. }
                if role == ADMINISTRATOR_ROLE && self.state.approval_rules().any_requires_approval() =>
            {
                Some(format!(
                    "{WARNING_PREFIX}approval rules exist, so this change is audited and reported as an emergency change"
                ))
            }
            LocalCommand::Bind { role, .. } if role != ADMINISTRATOR_ROLE && role != EMERGENCY_ROLE => {
                let directory = self.state.access_directory();
                let has_members = directory.users().any(|(user, _)| directory.has_role(user, role));
                let is_new = !has_members && directory.role_permissions(role).next().is_none();
                is_new.then(|| new_role_warning(role))
            }
            _ => None,
        }
    }

    fn format_user_list(&self) -> Vec<String> {
        self.accounts
            .users(&AccessFilter::default(), UNLIMITED_PAGE)
            .items
    }

    async fn replace_password_hash(
        &self,
        user: &str,
        hash: &str,
        keep_tokens: bool,
        caller: &Caller,
    ) -> Result<AccessChange> {
        self.require_user(user)?;
        let hash = PasswordHash::from_stored_hash(hash);
        self.accounts
            .set_password_hash(user, hash, keep_tokens, caller)
            .await
    }

    fn format_role_members(&self, is_json: bool) -> Vec<String> {
        let all = self
            .accounts
            .role_members(&AccessFilter::default(), UNLIMITED_PAGE)
            .items
            .into_iter();
        let line = |RoleMember { role, user, .. }| {
            if is_json {
                json!({"role": role, "user": user}).to_string()
            } else {
                format!("{role} {user}")
            }
        };
        all.map(line).collect()
    }

    fn format_permissions(&self, is_json: bool) -> Vec<String> {
        let all = self
            .accounts
            .permissions(&AccessFilter::default(), UNLIMITED_PAGE)
            .items
            .into_iter();
        all.map(|(role, resource, actions)| {
            if is_json {
                json!({"role": role, "resource": resource, "actions": actions.as_str()}).to_string()
            } else {
                format!("{role} {resource} {}", actions.as_str())
            }
        })
        .collect()
    }

    /// Checks that a user exists. Over HTTP, deleting an unknown user is not an error; on the command line it is
    /// reported as a probable typing mistake.
    fn require_user(&self, user: &str) -> Result<()> {
        let directory = self.user_directory();
        if directory.user(user).is_some() {
            return Ok(());
        }
        let roles = directory
            .role_bindings()
            .filter(|(role, _)| *role == ADMINISTRATOR_ROLE);
        let administrators: Vec<_> = roles.map(|(_, user)| user).collect();
        Err(Error::Invalid(if administrators.is_empty() {
            "there is no administrator yet: every node logs how to create one at startup".to_owned()
        } else {
            format!(
                "user {user} not found; administrators: {}",
                administrators.join(", ")
            )
        }))
    }
}

/// The output lines of a change, or the error of a removal that has changed nothing.
fn describe_change(command: &LocalCommand, change: &AccessChange) -> Result<Vec<String>> {
    let warnings = change
        .warnings
        .iter()
        .map(|warning| format!("{WARNING_PREFIX}{warning}"));
    let refusal = match change.effect {
        ChangeEffect::AccessRemains => Some(ACCESS_REMAINS_MESSAGE.to_owned()),
        ChangeEffect::NothingRemoved => command.not_found_message(),
        _ => None,
    };
    if let Some(reason) = refusal {
        let lines: Vec<String> = [reason].into_iter().chain(warnings).collect();
        return Err(Error::Invalid(lines.join("\n")));
    }

    let done = command.success_message();
    tracing::warn!(target: "rnacos::audit", "local command: {done}");
    Ok([done].into_iter().chain(warnings).collect())
}
