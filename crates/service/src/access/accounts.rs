//! Manages and lists users, roles and permissions.

use std::net::IpAddr;
use std::sync::Arc;

use super::Identity;
use crate::base::caller::Caller;
use crate::base::dependencies::SharedDependencies;
use crate::base::error_mapping::unexpected_outcome_error;
use crate::base::log::ReplicatedLog;
use domain::access::{
    ADMINISTRATOR_ROLE, Account, Actions, Directory, DirectoryEdit, DirectoryError, NAME_BYTES_MAX,
    PasswordHash,
};
use domain::model::{Page, PageRequest};
use domain::state::{Command, Feature, Outcome, Reader};
use engine::clock;
use engine::error::{Error, Result};
use engine::settings::{self, Company};
use engine::shutdown::Shutdown;

/// Default name of the first administrator, as in Nacos.
const DEFAULT_ADMIN_NAME: &str = "nacos";

/// Administration of users, roles, permissions and API tokens. Performs no authentication or authorization.
#[derive(Debug)]
pub struct Accounts {
    log: ReplicatedLog,
    pub(super) state: Arc<Reader>,
    /// Whether new passwords must satisfy the password policy.
    strong_passwords: bool,
    /// Defines the roles that are mapped from SSO and LDAP groups.
    external_auth: Company,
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

/// A permission of a role, as specified by a client.
#[derive(Clone, Copy, Debug)]
pub struct RolePermission<'a> {
    role: &'a str,
    resource: &'a str,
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
}

impl Accounts {
    pub(super) fn new(shared: &SharedDependencies, settings: &settings::Access) -> Accounts {
        Accounts {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            strong_passwords: settings.strong_passwords,
            external_auth: settings.company.clone(),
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
            password: self.hash_new_password(&password).await?,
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
        let password = self.hash_new_password(password).await?;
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

    /// Sets the password of a user. With `keep_tokens`, existing tokens stay valid until they expire.
    ///
    /// # Errors
    /// The user does not exist, the password is invalid, or the Raft write fails.
    pub async fn set_password(
        &self,
        user: &str,
        password: &str,
        keep_tokens: bool,
        caller: &Caller,
    ) -> Result<()> {
        let directory = self.state.access_directory();
        let known = directory.user(user);
        let known = known.ok_or_else(|| Error::Invalid(format!("user {user} not exist!")))?;
        let is_own = matches!(&caller.identity, Identity::User(name) if **name == *user);
        if is_own && known.external.is_some() {
            // Users with an external account may not set their own local password, because it would stay valid after
            // that account is disabled.
            let reason = "you are logged in with an SSO or LDAP account: change the password at your identity provider";
            return Err(Error::Invalid(reason.to_owned()));
        }
        let password = self.hash_new_password(password).await?;
        let edit = DirectoryEdit::SetPassword {
            user: user.into(),
            password,
            keep_tokens,
        };
        self.apply_edit(edit, caller).await
    }

    /// Whether this user exists and is linked to an LDAP or SSO account.
    pub(crate) fn is_external_user(&self, name: &str) -> bool {
        let directory = self.state.access_directory();
        directory.user(name).is_some_and(|user| user.external.is_some())
    }

    /// Whether a role can have permissions without having users.
    pub(crate) fn is_role_mapped_or_in_token(&self, role: &str) -> bool {
        let directory = self.state.access_directory();
        self.external_auth.has_group_mapping_for_role(role)
            || directory.tokens().any(|(_, token)| *token.role == *role)
    }

    /// Deletes a user. It is not an error if the user does not exist, as in Nacos.
    ///
    /// # Errors
    /// The user is an administrator, or the Raft write fails.
    pub async fn delete_user(&self, user: &str, caller: &Caller) -> Result<()> {
        let directory = self.state.access_directory();
        if directory.has_binding(user, ADMINISTRATOR_ROLE) {
            return Err(Error::Invalid(format!("cannot delete admin: {user}")));
        }
        if directory.user(user).is_none() {
            return Ok(());
        }
        self.apply_edit(DirectoryEdit::DeleteUser(user.into()), caller)
            .await
    }

    /// Assigns a role to a user.
    ///
    /// # Errors
    /// The user does not exist or already has the role, the role is the administrator role, or the Raft write
    /// fails.
    pub async fn bind_role(&self, role: &str, user: &str, caller: &Caller) -> Result<()> {
        check_name("role", role)?;
        if role == ADMINISTRATOR_ROLE {
            return Err(Error::Invalid(format!(
                "role '{ADMINISTRATOR_ROLE}' is not permitted to create!"
            )));
        }
        self.bind_role_unchecked(role, user, caller).await
    }

    /// Grants the administrator role to a user, which the Nacos routes do not allow. While approval rules exist, the
    /// audit log records this as an emergency change, because the new administrator could approve relaxing a rule.
    ///
    /// # Errors
    /// The user does not exist or is an administrator, the feature level is below 5, or the Raft write fails.
    pub async fn grant_administrator(&self, user: &str, caller: &Caller) -> Result<()> {
        self.log
            .require_feature(Feature::LocalAdministrators, "additional administrator accounts")?;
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

    /// Removes a role from a user, or deletes the role if no user is given.
    ///
    /// # Errors
    /// The user is the last administrator, or the Raft write fails.
    pub async fn unbind_role(&self, role: &str, user: Option<&str>, caller: &Caller) -> Result<()> {
        let edit = match user.filter(|user| !user.is_empty()) {
            Some(user) => DirectoryEdit::Unbind {
                role: role.into(),
                user: user.into(),
            },
            None => DirectoryEdit::DeleteRole(role.into()),
        };
        self.apply_edit(edit, caller).await
    }

    /// Adds or removes a permission.
    ///
    /// # Errors
    /// The role does not exist, an argument is invalid, or the Raft write fails.
    pub async fn set_permission(
        &self,
        permission: RolePermission<'_>,
        there: bool,
        caller: &Caller,
    ) -> Result<()> {
        let RolePermission {
            role,
            resource,
            actions,
        } = permission;
        check_name("resource", resource)?;
        let actions = Actions::parse(actions)
            .ok_or_else(|| Error::Invalid(format!("invalid action '{actions}': expected r, w or rw")))?;
        let is_mapped = there
            && !self
                .state
                .access_directory()
                .role_bindings()
                .any(|(one, _)| one == role);
        if is_mapped {
            if !self.is_role_mapped_or_in_token(role) {
                return Err(Error::Invalid(format!("role {role} not found!")));
            }
            self.require_external_accounts_feature()?;
        }
        let role = role.into();
        let resource = resource.into();
        let edit = if there {
            DirectoryEdit::Grant {
                role,
                resource,
                actions,
                is_mapped,
            }
        } else {
            DirectoryEdit::Revoke {
                role,
                resource,
                actions,
            }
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

    /// A page of bindings, each a role and a user.
    pub fn role_bindings(&self, wanted: &AccessFilter<'_>, page: PageRequest) -> Page<(String, String)> {
        let directory = self.state.access_directory();
        let is_wanted = |(role, user): &(&str, &str)| {
            wanted.matches(wanted.role, role) && wanted.matches(wanted.user, user)
        };
        let owned = |(role, user): (&str, &str)| (role.to_owned(), user.to_owned());
        paginate(page, directory.role_bindings().filter(is_wanted).map(owned))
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

    /// Sets whether applications must authenticate. Applies to all nodes whose settings do not override it.
    ///
    /// # Errors
    /// The Raft write fails.
    pub async fn set_auth_required(&self, required: bool, caller: &Caller) -> Result<()> {
        self.apply_edit(DirectoryEdit::RequireLogins(required), caller)
            .await
    }

    async fn hash_new_password(&self, password: &str) -> Result<PasswordHash> {
        if self.strong_passwords {
            PasswordHash::check_password_strength(password)
                .map_err(|error| Error::Invalid(error.to_string()))?;
        }
        let password = password.to_owned();
        let hash = tokio::task::spawn_blocking(move || PasswordHash::from_password(&password)).await;
        let hash = hash.map_err(|error| Error::Internal(error.to_string()))?;
        hash.map_err(|error| Error::Invalid(error.to_string()))
    }

    pub(crate) async fn apply_edit(&self, edit: DirectoryEdit, caller: &Caller) -> Result<()> {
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

    pub(crate) async fn propose_edit(&self, edit: DirectoryEdit, caller: &Caller) -> Result<Outcome> {
        self.log.require_feature(Feature::AccessControl, "users")?;
        self.log.propose(caller, Command::Access(Box::new(edit))).await
    }

    /// Stores the last login time of an external account, for later permission checks of proposals; `None`
    /// records that the account no longer exists. The login does not wait for this write.
    pub(super) fn record_account_status(&self, account: &Account, login_ms: Option<i64>) {
        if !self.state.has_feature(Feature::AccountStatus) {
            return;
        }
        let log = self.log.clone();
        let account = account.clone();
        let command = Command::Access(Box::new(DirectoryEdit::AccountStatus { account, login_ms }));
        self.stopping.spawn_until_shutdown(async move {
            let deadline = clock::now() + log.write_timeout();
            if let Err(error) = log.consensus().propose(command, deadline).await {
                tracing::warn!(%error, "failed to store the status of an external account; it will be stored at the next login");
            }
        });
    }

    pub(super) fn require_external_accounts_feature(&self) -> Result<()> {
        self.log
            .require_feature(Feature::ExternalAccounts, "external accounts and user locking")
    }
}

pub(crate) fn check_name(what: &'static str, name: &str) -> Result<()> {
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
