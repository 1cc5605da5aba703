//! Manages and lists users, roles and permissions.

use std::net::IpAddr;
use std::sync::Arc;

use super::Identity;
use super::removals::{name_list, role_tokens};
use crate::base::caller::Caller;
use crate::base::dependencies::SharedDependencies;
use crate::base::error_mapping::unexpected_outcome_error;
use crate::base::replicated_log::ReplicatedLog;
use domain::access::{
    ADMINISTRATOR_ROLE, Account, Actions, Directory, DirectoryEdit, DirectoryError, NAME_BYTES_MAX,
    PasswordHash,
};
use domain::model::{Page, PageRequest};
use domain::state::{Command, Outcome, Reader};
use engine::clock;
use engine::error::{Error, Result};
use engine::shutdown::Shutdown;
use settings::ExternalAuth;

/// Default name of the first administrator, as in Nacos.
const DEFAULT_ADMIN_NAME: &str = "nacos";

/// Administration of users, roles, permissions and API tokens. Performs no authentication or authorization.
#[derive(Debug)]
pub struct Accounts {
    log: ReplicatedLog,
    pub(super) state: Arc<Reader>,
    /// Whether new passwords must satisfy the password policy.
    pub(super) strong_passwords: bool,
    /// Defines the roles that are mapped from SSO and LDAP groups.
    external_auth: ExternalAuth,
    stopping: Shutdown,
}

/// Filter for listing users, role bindings and permissions.
#[derive(Clone, Copy, Debug, Default)]
pub struct AccessFilter<'a> {
    /// User name to match; empty for all users.
    pub user: &'a str,
    /// Role name to match; empty for all roles.
    pub role: &'a str,
    /// If true, the filters match substrings of the name, with `*` as a wildcard.
    pub is_substring: bool,
    /// If true, matching is case-insensitive.
    pub ignores_case: bool,
}

impl AccessFilter<'_> {
    fn matches(&self, wanted: &str, name: &str) -> bool {
        let part = wanted.trim_matches('*');
        wanted.is_empty()
            || match (self.is_substring, self.ignores_case) {
                (true, true) => name.to_lowercase().contains(&part.to_lowercase()),
                (true, false) => name.contains(part),
                (false, _) => name == wanted,
            }
    }
}

/// A user who has a role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleMember {
    /// Name of the role.
    pub role: String,
    /// Name of the user.
    pub user: String,
    /// Whether the user has the role only through an SSO or LDAP group.
    pub is_mapped: bool,
}

/// A permission of a role, as specified by a client.
#[derive(Clone, Copy, Debug)]
pub struct RolePermission<'a> {
    pub(super) role: &'a str,
    pub(super) resource: &'a str,
    actions: &'a str,
}

impl<'a> RolePermission<'a> {
    /// Creates a role permission. `resource` is a pattern, `namespace:group:type/name`. `actions` is `r`, `w`
    /// or `rw`.
    pub fn new(role: &'a str, resource: &'a str, actions: &'a str) -> RolePermission<'a> {
        RolePermission {
            role,
            resource,
            actions,
        }
    }

    /// Checks the resource, and parses the actions.
    pub(super) fn validated_actions(&self) -> Result<Actions> {
        check_name("resource", self.resource)?;
        let actions = self.actions;
        Actions::parse(actions)
            .ok_or_else(|| Error::Invalid(format!("invalid action '{actions}': expected r, w or rw")))
    }
}

/// The result of a request that changes users, roles, permissions or API tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessChange {
    /// Whether a removal has found its object.
    pub effect: ChangeEffect,
    /// Consequences that the operator may not expect, such as access that remains.
    pub warnings: Vec<String>,
}

/// Whether a removal has found its object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ChangeEffect {
    /// The object was removed, or the request is no removal.
    #[default]
    Changed,
    /// There was nothing to remove, and the access does not exist.
    NothingRemoved,
    /// There was nothing to remove, but the access exists. The warnings name its source.
    AccessRemains,
}

impl AccessChange {
    /// A change that was applied.
    pub fn with_warnings(warnings: Vec<String>) -> AccessChange {
        AccessChange {
            effect: ChangeEffect::Changed,
            warnings,
        }
    }
}

impl From<()> for AccessChange {
    fn from((): ()) -> AccessChange {
        AccessChange::default()
    }
}

impl Accounts {
    pub(super) fn new(shared: &SharedDependencies, settings: &settings::Access) -> Accounts {
        Accounts {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            strong_passwords: settings.strong_passwords,
            external_auth: settings.external_auth.clone(),
            stopping: shared.stopping.clone(),
        }
    }

    /// Creates the first administrator and returns its name and password. A random password is used if none is given.
    ///
    /// # Errors
    /// There is an administrator already, the password is invalid, or the Raft write fails.
    pub async fn create_first_administrator(
        &self,
        password: Option<&str>,
        from: IpAddr,
    ) -> Result<(&'static str, String)> {
        let password = match password.filter(|text| !text.trim().is_empty()) {
            Some(password) => password.to_owned(),
            None => domain::model::Md5::of(&rand::random::<[u8; 32]>()).to_string(),
        };
        let edit = DirectoryEdit::CreateFirstAdmin {
            user: DEFAULT_ADMIN_NAME.into(),
            password: self.hash_password(&password, None).await?,
        };
        self.apply_edit(edit, &Caller::without_permission_check(Identity::Anonymous, from))
            .await?;
        Ok((DEFAULT_ADMIN_NAME, password))
    }

    /// Creates a user.
    ///
    /// # Errors
    /// The name is taken or invalid, the password is invalid, or the Raft write fails.
    pub async fn create_user(&self, user: &str, password: &str, caller: &Caller) -> Result<()> {
        self.validate_new_user(user)?;
        let password = self.hash_password(password, None).await?;
        self.create_user_with_hash(user, password, caller).await
    }

    fn validate_new_user(&self, user: &str) -> Result<()> {
        check_name("username", user)?;
        if self.state.access_directory().user(user).is_some() {
            return Err(Error::Invalid(format!("user '{user}' already exist!")));
        }
        Ok(())
    }

    /// Like [`Accounts::create_user`], with a password that is already hashed.
    pub(super) async fn create_user_with_hash(
        &self,
        user: &str,
        password: PasswordHash,
        caller: &Caller,
    ) -> Result<()> {
        self.validate_new_user(user)?;
        self.apply_edit(
            DirectoryEdit::CreateUser {
                user: user.into(),
                password,
            },
            caller,
        )
        .await
    }

    /// The users, roles and permissions after every change that was acknowledged before this call.
    pub(super) async fn current_directory(&self) -> Result<Arc<Directory>> {
        self.log.catch_up().await?;
        Ok(self.state.access_directory())
    }

    /// Whether this user exists and is linked to an LDAP or SSO account.
    pub fn is_external_user(&self, name: &str) -> bool {
        let directory = self.state.access_directory();
        directory.user(name).is_some_and(|user| user.external.is_some())
    }

    /// Whether a role can have permissions without having users.
    pub fn is_role_mapped_or_in_token(&self, role: &str) -> bool {
        let directory = self.state.access_directory();
        self.external_auth.has_group_mapping_for_role(role)
            || directory.tokens().any(|(_, token)| *token.role == *role)
    }

    /// Assigns a role to a user.
    ///
    /// # Errors
    /// The user does not exist or already has the role, the role is the administrator role, or the Raft write
    /// fails.
    pub async fn bind_role(&self, role: &str, user: &str, caller: &Caller) -> Result<AccessChange> {
        check_name("role", role)?;
        if role == ADMINISTRATOR_ROLE {
            return Err(Error::Invalid(format!(
                "role '{ADMINISTRATOR_ROLE}' is not permitted to create!"
            )));
        }
        let before = self.state.access_directory();
        self.bind_role_unchecked(role, user, caller).await?;

        // Versions before 0.8 kept the API tokens of a deleted role.
        let is_new =
            before.users_with_role(role).next().is_none() && before.role_permissions(role).next().is_none();
        let warning = name_list(role_tokens(&before, role).filter(|_| is_new)).map(|names| {
            format!("these API tokens have role {role}, and get every permission that you grant it: {names}")
        });
        Ok(AccessChange::with_warnings(Vec::from_iter(warning)))
    }

    /// Grants the administrator role to a user, which the Nacos routes do not allow. While approval rules exist, the
    /// audit log records this as an emergency change, because the new administrator could approve relaxing a rule.
    ///
    /// # Errors
    /// The user does not exist or is an administrator, or the Raft write fails.
    pub async fn grant_administrator(&self, user: &str, caller: &Caller) -> Result<()> {
        self.bind_role_unchecked(ADMINISTRATOR_ROLE, user, caller).await
    }

    async fn bind_role_unchecked(&self, role: &str, user: &str, caller: &Caller) -> Result<()> {
        let directory = self.state.access_directory();
        if directory.user(user).is_none() {
            return Err(Error::Invalid(format!("user '{user}' not found!")));
        }
        if directory.has_binding(user, role) {
            return Err(Error::Invalid(format!(
                "user '{user}' already bound to the role '{role}'!"
            )));
        }
        self.apply_edit(
            DirectoryEdit::Bind {
                role: role.into(),
                user: user.into(),
            },
            caller,
        )
        .await
    }

    /// Grants a permission.
    ///
    /// # Errors
    /// The role does not exist, an argument is invalid, or the Raft write fails.
    pub async fn grant_permission(&self, permission: RolePermission<'_>, caller: &Caller) -> Result<()> {
        let actions = permission.validated_actions()?;
        let role = permission.role;
        let is_mapped = self
            .state
            .access_directory()
            .users_with_role(role)
            .next()
            .is_none();
        if is_mapped && !self.is_role_mapped_or_in_token(role) {
            return Err(Error::Invalid(format!("role {role} not found!")));
        }
        let edit = DirectoryEdit::Grant {
            role: role.into(),
            resource: permission.resource.into(),
            actions,
            is_mapped,
        };
        self.apply_edit(edit, caller).await
    }

    /// A page of user names.
    pub fn users(&self, wanted: &AccessFilter<'_>, page: PageRequest) -> Page<String> {
        let directory = self.state.access_directory();
        let users = directory.users().map(|(name, _)| name);
        paginate(
            page,
            users
                .filter(|name| wanted.matches(wanted.user, name))
                .map(str::to_owned),
        )
    }

    /// A page of the members of roles, ordered by user. It includes the roles that are mapped from groups.
    pub fn role_members(&self, wanted: &AccessFilter<'_>, page: PageRequest) -> Page<RoleMember> {
        let directory = self.state.access_directory();
        let users = directory.users().map(|(name, _)| name);
        let members = users
            .filter(|user| wanted.matches(wanted.user, user))
            .flat_map(|user| directory.user_roles(user).map(move |role| (role, user)))
            .filter(|(role, _)| wanted.matches(wanted.role, role));
        paginate(page, members).map(|(role, user)| RoleMember {
            role: role.to_owned(),
            user: user.to_owned(),
            is_mapped: !directory.has_binding(user, role),
        })
    }

    /// A page of permissions, each with role, resource and actions.
    pub fn permissions(
        &self,
        wanted: &AccessFilter<'_>,
        page: PageRequest,
    ) -> Page<(String, String, Actions)> {
        let directory: Arc<Directory> = self.state.access_directory();
        let all = directory
            .permissions()
            .filter(|(role, ..)| wanted.matches(wanted.role, role));
        paginate(
            page,
            all.map(|(role, resource, actions)| (role.to_owned(), resource.to_owned(), actions)),
        )
    }

    /// True if a role has exactly this permission.
    pub fn has_permission(&self, role: &str, resource: &str, actions: &str) -> bool {
        let directory = self.state.access_directory();
        let wanted = (role, resource);
        directory
            .permissions()
            .any(|(role, resource, one)| (role, resource) == wanted && one.as_str() == actions)
    }

    /// Sets whether applications must authenticate. Applies to all nodes.
    ///
    /// # Errors
    /// The Raft write fails.
    pub async fn set_auth_required(&self, required: bool, caller: &Caller) -> Result<()> {
        self.apply_edit(DirectoryEdit::RequireLogins(required), caller)
            .await
    }

    /// Changes users, roles or permissions. A rejection by the state is an error.
    pub async fn apply_edit(&self, edit: DirectoryEdit, caller: &Caller) -> Result<()> {
        if let DirectoryEdit::SetPassword {
            user,
            keep_tokens: true,
            ..
        } = &edit
            && self.is_external_user(user)
        {
            return Err(Error::Invalid(
                "a local password unlinks the SSO or LDAP account, so its logins cannot be kept".to_owned(),
            ));
        }
        match self.propose_edit(edit, caller).await? {
            Outcome::AccessDone => Ok(()),
            Outcome::AccessRefused(DirectoryError::AlreadyInitialized) => {
                Err(Error::Invalid("have admin user cannot use it".to_owned()))
            }
            Outcome::AccessRefused(rejection) => Err(Error::Invalid(rejection.to_string())),
            other => Err(unexpected_outcome_error(other)),
        }
    }

    /// Proposes a change of users, roles or permissions, and returns its outcome.
    pub async fn propose_edit(&self, edit: DirectoryEdit, caller: &Caller) -> Result<Outcome> {
        self.log.propose(caller, Command::Access(Box::new(edit))).await
    }

    /// Stores the last login time of an external account, for later permission checks of proposals; `None`
    /// records that the account no longer exists. The login does not wait for this write.
    pub(super) fn record_account_status(&self, account: &Account, login_ms: Option<i64>) {
        let account = account.clone();
        self.store_in_background(DirectoryEdit::AccountStatus { account, login_ms });
    }

    /// Stores that the directory has rejected a login as that of a disabled account. The login does not wait for this.
    pub(super) fn record_disabled_login(&self, account: &Account) {
        self.store_in_background(DirectoryEdit::LoginDisabled(account.clone()));
    }

    fn store_in_background(&self, status: DirectoryEdit) {
        let log = self.log.clone();
        let command = Command::Access(Box::new(status));
        self.stopping.spawn_until_shutdown(async move {
            let deadline = clock::now() + log.write_timeout();
            if let Err(error) = log.consensus().propose(command, deadline).await {
                tracing::warn!(%error, "failed to store the status of an external account; it will be stored at the next login");
            }
        });
    }
}

/// Checks the name of a user, role or resource. `what` names it in the error.
pub fn check_name(what: &'static str, name: &str) -> Result<()> {
    let fits = name.len() <= NAME_BYTES_MAX && !name.contains(char::is_control);
    if name.trim().is_empty() || !fits {
        return Err(Error::Invalid(format!(
            "the {what} must be 1 to {NAME_BYTES_MAX} bytes long and contain no control characters"
        )));
    }
    Ok(())
}

fn paginate<T>(page: PageRequest, all: impl Iterator<Item = T>) -> Page<T> {
    let mut total = 0;
    let mut items = Vec::new();
    for one in all {
        if total >= page.offset() && items.len() < page.size {
            items.push(one);
        }
        total += 1;
    }
    Page::new(page, total, items)
}
