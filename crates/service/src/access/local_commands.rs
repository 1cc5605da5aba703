//! Commands that require no login, only write access to the data directory.

use std::net::{IpAddr, Ipv4Addr};

use serde_json::json;

use super::accounts::{AccessFilter, RolePermission};
use super::{Access, Identity};
use crate::base::caller::Caller;
use domain::access::{ADMINISTRATOR_ROLE, DirectoryEdit, PasswordHash};
use domain::model::PageRequest;
use engine::error::{Error, Result};
use engine::local_command::{LocalCommand, WARNING_PREFIX, new_role_warning, resource_warning};

/// Address shown in the audit log.
const LOCAL_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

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
        let rights = || (self.format_role_bindings(false), self.format_permissions(false));
        let removal = command.not_found_message().map(|missing| (rights(), missing));
        match &command {
            LocalCommand::ResetPassword { user, hash } => {
                self.replace_password_hash(user, hash, false).await?
            }
            LocalCommand::ChangePassword { user, hash } => {
                self.replace_password_hash(user, hash, true).await?
            }
            LocalCommand::AddUser { user, hash } => {
                self.accounts
                    .create_user_with_hash(user, PasswordHash::from_stored_hash(hash), &caller)
                    .await?;
            }
            LocalCommand::DeleteUser { user } => {
                self.require_user(user)?;
                self.accounts.delete_user(user, &caller).await?;
            }
            LocalCommand::Bind { role, user } => self.bind_any_role(role, user, &caller).await?,
            LocalCommand::Unbind { role, user } => {
                self.accounts.unbind_role(role, user.as_deref(), &caller).await?
            }
            LocalCommand::Grant {
                role,
                resource,
                actions,
            }
            | LocalCommand::Revoke {
                role,
                resource,
                actions,
            } => {
                let permission = RolePermission::new(role, resource, actions);
                let is_granted = matches!(command, LocalCommand::Grant { .. });
                self.accounts
                    .set_permission(permission, is_granted, &caller)
                    .await?;
            }
            LocalCommand::Ticket => return Ok(vec![self.local_tokens.issue()]),
            LocalCommand::Users => return Ok(self.format_user_list()),
            LocalCommand::Roles => return Ok(self.format_role_bindings(false)),
            LocalCommand::RolesAsJson => return Ok(self.format_role_bindings(true)),
            LocalCommand::Permissions => return Ok(self.format_permissions(false)),
            LocalCommand::PermissionsAsJson => return Ok(self.format_permissions(true)),
        }
        if let Some((_, missing)) = removal.filter(|(before, _)| *before == rights()) {
            return Err(Error::Invalid(missing));
        }
        let done = command.success_message();
        tracing::warn!(target: "rnacos::audit", "local command: {done}");
        Ok([done].into_iter().chain(warning).collect())
    }

    /// Assigns any role, including the administrator role, which the Nacos route rejects.
    async fn bind_any_role(&self, role: &str, user: &str, caller: &Caller) -> Result<()> {
        match role {
            ADMINISTRATOR_ROLE => self.accounts.grant_administrator(user, caller).await,
            _ => self.accounts.bind_role(role, user, caller).await,
        }
    }

    /// A warning about a user or permission change that is allowed, but may not be what the operator expects.
    fn command_warning(&self, command: &LocalCommand) -> Option<String> {
        match command {
            LocalCommand::Grant { resource, .. } => {
                let all = self.state.namespaces();
                let all: Vec<_> = all.iter().map(|it| (it.id.as_public_str(), &*it.name)).collect();
                resource_warning(resource, &all)
            }
            LocalCommand::ResetPassword { user, .. } | LocalCommand::ChangePassword { user, .. } => {
                let is_external = self.state.access_directory().user(user)?.external.is_some();
                let advice = "to restore its LDAP or SSO login, link it again";
                is_external.then(|| format!("{WARNING_PREFIX}{user} is now a local user; {advice}"))
            }
            LocalCommand::Bind { role, .. }
                if role == ADMINISTRATOR_ROLE && self.state.approval_rules().any_requires_approval() =>
            {
                Some(format!(
                    "{WARNING_PREFIX}approval rules exist, so this change is audited and reported as an emergency change"
                ))
            }
            LocalCommand::Bind { role, .. } if role != ADMINISTRATOR_ROLE => {
                let directory = self.state.access_directory();
                let is_new = directory.users_with_role(role).next().is_none()
                    && directory.role_permissions(role).next().is_none();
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

    async fn replace_password_hash(&self, user: &str, hash: &str, keep_tokens: bool) -> Result<()> {
        self.require_user(user)?;
        let edit = DirectoryEdit::SetPassword {
            user: user.into(),
            password: PasswordHash::from_stored_hash(hash),
            keep_tokens,
        };
        self.accounts
            .apply_edit(
                edit,
                &Caller::without_permission_check(Identity::LocalCli, LOCAL_ADDRESS),
            )
            .await
    }

    fn format_role_bindings(&self, is_json: bool) -> Vec<String> {
        let all = self
            .accounts
            .role_bindings(&AccessFilter::default(), UNLIMITED_PAGE)
            .items
            .into_iter();
        let line = |(role, user)| {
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
