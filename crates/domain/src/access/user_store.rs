//! All users, roles and permissions of a cluster, and the rules for changing them.

mod name_map;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use super::api_token::{ApiToken, TokenHash, token_name_from_user_name, token_user_name};
use super::external::{Account, ExternalLogin, ExternalUser};
use super::logouts::{Logout, LogoutChange, Logouts};
use super::password::PasswordHash;
use super::resource::{Action, Actions, Kind, Resource, normalize_pattern};
use super::signing_secrets::{SigningSecretsChange, TokenSecrets};
use super::visibility::VisibilityFilter;
use crate::model::wildcard::matches;
use name_map::NameMap;

/// The role with all permissions.
pub const ADMINISTRATOR_ROLE: &str = "ROLE_ADMIN";

/// Maximum number of users, of role bindings, of permissions and of API tokens. Every change clones the maps
/// of the user directory (the names are reference-counted), which takes about 1 ms at this size.
pub const USER_DIRECTORY_ENTRIES_MAX: usize = 50_000;

/// Maximum length in bytes of the name of a user or role, and of a resource.
pub const NAME_BYTES_MAX: usize = 512;

/// A user account: its credentials and lock status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// Hash of the password.
    pub password: PasswordHash,
    /// Log index at which the user was created. It distinguishes a user from a deleted one of the same name,
    /// whose tokens must no longer be valid.
    pub created: u64,
    /// Tokens issued before this log index are invalid. A password change advances this index.
    pub tokens_since: u64,
    /// External account that the user logs in with. Such a user has no password.
    pub external: Option<Arc<ExternalUser>>,
    /// A locked user has no access.
    pub locked: bool,
}

impl User {
    /// Creates a user at this log index.
    pub(super) fn new(password: PasswordHash, index: u64) -> User {
        User {
            password,
            created: index,
            tokens_since: index,
            external: None,
            locked: false,
        }
    }

    /// Whether the user is not locked and its external account is not known to be deleted or disabled.
    pub fn is_active(&self) -> bool {
        !self.locked
            && self
                .external
                .as_ref()
                .is_none_or(|company| !company.is_deactivated)
    }
}

/// A requested change to users, roles, permissions, API tokens or signing secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DirectoryEdit {
    /// Creates the first administrator. Rejected if the cluster has ever had one.
    CreateFirstAdmin {
        /// Name of the user.
        user: Box<str>,
        /// Hash of the password.
        password: PasswordHash,
    },
    /// Creates a user without roles.
    CreateUser {
        /// Name of the user.
        user: Box<str>,
        /// Hash of the password.
        password: PasswordHash,
    },
    /// Sets the password of a user.
    SetPassword {
        /// Name of the user.
        user: Box<str>,
        /// Hash of the new password.
        password: PasswordHash,
        /// Whether existing tokens of the user stay valid until they expire.
        keep_tokens: bool,
    },
    /// Deletes a user and its role bindings.
    DeleteUser(Box<str>),
    /// Binds a role to a user. A role exists as soon as a user has it.
    Bind {
        /// Name of the role to assign.
        role: Box<str>,
        /// Name of the user who gets the role.
        user: Box<str>,
    },
    /// Removes a role from a user.
    Unbind {
        /// Name of the role to remove.
        role: Box<str>,
        /// Name of the user who loses the role.
        user: Box<str>,
    },
    /// Deletes a role, with its permissions and all bindings of users to it.
    DeleteRole(Box<str>),
    /// Grants a permission to a role.
    Grant {
        /// Name of the role that gets the permission.
        role: Box<str>,
        /// Pattern of the form `namespace:group:type/name`, with `*` as a wildcard.
        resource: Box<str>,
        /// The allowed actions.
        actions: Actions,
        /// Whether the node settings map external groups to this role. Such a role exists even if no user has it yet.
        is_mapped: bool,
    },
    /// Revokes a permission. Does nothing if the role does not have it.
    Revoke {
        /// Name of the role that loses the permission.
        role: Box<str>,
        /// The resource as it was granted.
        resource: Box<str>,
        /// The actions as they were granted.
        actions: Actions,
    },
    /// Stores the token signing secret, unless the cluster already has one.
    InitSecret(Box<str>),
    /// Sets whether applications must log in.
    RequireLogins(bool),
    /// Creates an API token.
    CreateToken {
        /// Name of the token.
        name: Box<str>,
        /// Hash, role and expiry of the token.
        token: ApiToken,
    },
    /// Revokes an API token. Does nothing if the token does not exist.
    RevokeToken(Box<str>),
    /// Changes the token signing secrets.
    ChangeSecrets(SigningSecretsChange),
    /// Deletes the retired signing secrets that have expired by this Unix time, in seconds.
    PruneSecrets(u64),
    /// Records the first login of an external account, or a login with changed roles.
    ExternalLogin(ExternalLogin),
    /// Links a user to an external account and disables its password.
    Link {
        /// Name of the user to link.
        user: Box<str>,
        /// The SSO or LDAP account to link.
        account: Account,
    },
    /// Records the status of an external account without changing its roles.
    AccountStatus {
        /// The SSO or LDAP account whose status is recorded.
        account: Account,
        /// Login time, as Unix time in milliseconds; `None` if the account is deleted or disabled.
        login_ms: Option<i64>,
    },
    /// Deactivates an account whose login the directory has rejected as disabled. Requires feature level 9.
    LoginDisabled(Account),
    /// Locks or unlocks a user.
    LockUser {
        /// Name of the user to lock or unlock.
        user: Box<str>,
        /// Whether to lock the user, which blocks logins and revokes its tokens.
        locked: bool,
    },
    /// Ends a console session. Requires feature level 9.
    LogOut {
        /// The session, and how long its logout is kept.
        logout: Logout,
        /// Earlier logouts that have expired by this Unix time, in seconds, are deleted.
        now_s: u64,
    },
}

/// Reason why a change to users, roles or permissions is rejected. Nothing was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum DirectoryError {
    /// The user, role binding, API token or signing secret already exists.
    #[error("the user, role assignment, API token or signing secret already exists")]
    Exists,
    /// There is no such user.
    #[error("user not found")]
    NoUser,
    /// There is no such role.
    #[error("role not found")]
    NoRole,
    /// The cluster already has, or has had, an administrator.
    #[error("an administrator already exists")]
    AlreadyInitialized,
    /// The cluster would be left without an administrator.
    #[error("cannot remove the last administrator")]
    LastAdministrator,
    /// The limit [`USER_DIRECTORY_ENTRIES_MAX`] is reached.
    #[error("too many users, roles, permissions or API tokens")]
    TooMany,
    /// The user is locked.
    #[error("the user is locked")]
    Locked,
    /// Another user has the same name, ignoring case.
    #[error("the username is already in use")]
    NameTaken,
    /// The cluster has no administrator yet.
    #[error("the first administrator must have a local password")]
    NotInitialized,
}

/// A change to one stored user, role binding, permission, token or authentication setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DirectoryChange {
    /// The new data of a user; `None` for a deleted one.
    User(Arc<str>, Option<User>),
    /// A role binding was added or removed.
    Binding {
        /// Name of the role.
        role: Arc<str>,
        /// Name of the user.
        user: Arc<str>,
        /// Whether the user has the role after the change.
        exists: bool,
    },
    /// A permission was granted or revoked.
    Permission {
        /// Name of the role.
        role: Arc<str>,
        /// Pattern of the resources.
        resource: Arc<str>,
        /// The allowed actions.
        actions: Actions,
        /// Whether the role has the permission after the change.
        exists: bool,
    },
    /// The first administrator was created.
    Initialized,
    /// The secret that signs tokens.
    Secret(Arc<str>),
    /// Whether applications must authenticate.
    LoginsRequired(bool),
    /// The new data of an API token; `None` for a revoked one.
    Token(Arc<str>, Option<ApiToken>),
    /// The configured and retired token signing secrets.
    Secrets(Arc<TokenSecrets>),
    /// The logout of a console session was added or deleted.
    Logout(LogoutChange),
    /// The log index of the last change; see [`Directory::revision`].
    Revision(u64),
}

/// A pattern of resources and the allowed actions.
type PermissionRule = (Arc<str>, Actions);

/// Users, roles and permissions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Directory {
    users: NameMap<Arc<User>>,
    /// Role names by user, omitting users without roles. The sets are shared with the previous version of the
    /// directory and copied on a change.
    roles: NameMap<Arc<BTreeSet<Arc<str>>>>,
    /// Resource patterns and actions by role, omitting roles without permissions.
    permissions: NameMap<Arc<BTreeSet<PermissionRule>>>,
    /// The stored record that the cluster has had an administrator. Below feature level 8, a role assignment does not
    /// set it, so only log entries may depend on it. Everything else uses [`Directory::has_administrator`].
    pub(super) initialized: bool,
    /// Number of users that [`ADMINISTRATOR_ROLE`] is bound to.
    administrator_count: usize,
    secret: Option<Arc<str>>,
    /// The configured and retired token signing secrets.
    secrets: Arc<TokenSecrets>,
    logins_required: bool,
    revision: u64,
    /// API tokens by name.
    tokens: HashMap<Arc<str>, Arc<ApiToken>>,
    /// Maps the hash of each API token to the user name that represents it; see
    /// [`api_token`](super::api_token).
    token_names: HashMap<TokenHash, Arc<str>>,
    logouts: Arc<Logouts>,
    /// Names of the users with external accounts, by source and account ID.
    pub(super) accounts: HashMap<Arc<str>, Arc<UserNamesByAccountId>>,
}

/// User names by account ID.
type UserNamesByAccountId = HashMap<Arc<str>, Arc<str>>;

impl Directory {
    /// Computes the row changes that result from `edit`. `index` is the index of its Raft log entry.
    ///
    /// # Errors
    /// See [`DirectoryError`].
    pub fn compute_changes(
        &self,
        edit: &DirectoryEdit,
        index: u64,
    ) -> Result<Vec<DirectoryChange>, DirectoryError> {
        match edit {
            DirectoryEdit::CreateFirstAdmin { user, password } if !self.initialized => {
                Ok(first_administrator_changes(user, password, index))
            }
            DirectoryEdit::CreateFirstAdmin { .. } => Err(DirectoryError::AlreadyInitialized),
            DirectoryEdit::CreateUser { user, .. } if self.users.contains_key(user.as_ref()) => {
                Err(DirectoryError::Exists)
            }
            DirectoryEdit::CreateUser { .. } if self.users.len() >= USER_DIRECTORY_ENTRIES_MAX => {
                Err(DirectoryError::TooMany)
            }
            DirectoryEdit::CreateUser { user, password } => Ok(vec![DirectoryChange::User(
                user.as_ref().into(),
                Some(User::new(password.clone(), index)),
            )]),
            DirectoryEdit::SetPassword {
                user,
                password,
                keep_tokens,
            } => self.set_password(user, password, *keep_tokens, index),
            DirectoryEdit::DeleteUser(user) => self.delete_user(user),
            DirectoryEdit::Bind { role, user } => self.bind_role(role, user),
            DirectoryEdit::Unbind { role, user } => self.unbind_role(role, user),
            DirectoryEdit::DeleteRole(role) => self.delete_role(role),
            DirectoryEdit::Grant {
                role,
                resource,
                actions,
                is_mapped,
            } => self.grant_permission(role, resource, *actions, *is_mapped),
            DirectoryEdit::Revoke {
                role,
                resource,
                actions,
            } => Ok(vec![permission_change(
                role,
                &normalize_pattern(resource),
                *actions,
                false,
            )]),
            DirectoryEdit::InitSecret(_) if self.secret.is_some() => Err(DirectoryError::Exists),
            DirectoryEdit::InitSecret(secret) => Ok(vec![DirectoryChange::Secret(secret.as_ref().into())]),
            DirectoryEdit::RequireLogins(required) if *required == self.logins_required => Ok(Vec::new()),
            DirectoryEdit::RequireLogins(required) => Ok(vec![DirectoryChange::LoginsRequired(*required)]),
            DirectoryEdit::CreateToken { name, token } => self.create_token_for_existing_role(name, token),
            DirectoryEdit::RevokeToken(name) => Ok(match self.tokens.get_key_value(name.as_ref()) {
                Some((name, _)) => vec![DirectoryChange::Token(Arc::clone(name), None)],
                None => Vec::new(),
            }),
            DirectoryEdit::ChangeSecrets(change) => Ok(self.change_secrets(change, index)),
            DirectoryEdit::PruneSecrets(now_s) if !self.secrets.has_expired_signing_secret(*now_s) => {
                Ok(Vec::new())
            }
            DirectoryEdit::PruneSecrets(now_s) => Ok(vec![DirectoryChange::Secrets(Arc::new(
                self.secrets.without_expired(*now_s),
            ))]),
            DirectoryEdit::ExternalLogin(login) => self.record_external_login(login, index),
            DirectoryEdit::AccountStatus { account, login_ms } => {
                self.record_account_status(account, *login_ms)
            }
            DirectoryEdit::LoginDisabled(account) => self.record_disabled_login(account),
            DirectoryEdit::Link { user, account } => self.link_external_account(user, account, index),
            DirectoryEdit::LockUser { user, locked } => self.lock_user(user, *locked, index),
            DirectoryEdit::LogOut { logout, now_s } => {
                let changes = self.logouts.compute_changes(*logout, *now_s);
                Ok(changes.into_iter().map(DirectoryChange::Logout).collect())
            }
        }
    }

    /// Removes all bindings and permissions of a role.
    fn delete_role(&self, role: &str) -> Result<Vec<DirectoryChange>, DirectoryError> {
        self.ensure_administrator_remains(role, |_| false)?;
        let users = self
            .users_with_role(role)
            .map(|user| binding_change(role, user, false));
        let permissions = self.role_permissions(role);
        Ok(users
            .chain(permissions.map(|(resource, actions)| permission_change(role, resource, actions, false)))
            .collect())
    }

    /// Grants a permission to a role. The role must have a user, unless external groups are mapped to it.
    fn grant_permission(
        &self,
        role: &str,
        resource: &str,
        actions: Actions,
        is_mapped: bool,
    ) -> Result<Vec<DirectoryChange>, DirectoryError> {
        if !is_mapped && self.users_with_role(role).next().is_none() {
            return Err(DirectoryError::NoRole);
        }
        if self.permissions().count() >= USER_DIRECTORY_ENTRIES_MAX {
            return Err(DirectoryError::TooMany);
        }
        Ok(vec![permission_change(
            role,
            &normalize_pattern(resource),
            actions,
            true,
        )])
    }

    fn unbind_role(&self, role: &str, user: &str) -> Result<Vec<DirectoryChange>, DirectoryError> {
        self.ensure_administrator_remains(role, |one| one != user)?;
        let has = self.has_binding(user, role);
        Ok(if has {
            vec![binding_change(role, user, false)]
        } else {
            Vec::new()
        })
    }

    fn change_secrets(&self, change: &SigningSecretsChange, index: u64) -> Vec<DirectoryChange> {
        let is_forced = change.salt.is_some() && self.has_administrator();
        let is_up_to_date = self.secrets.is_up_to_date(&change.cluster, &change.configured);
        if self.secret.is_some() && is_up_to_date && !is_forced {
            return Vec::new();
        }
        // Keep the signing secret until an administrator exists: no tokens have been issued yet, and the setup code in
        // the server log is derived from the secret.
        let is_replaced = self.initialized || self.secret.is_none() || is_forced;
        let before = self.secret.as_ref().filter(|_| is_replaced);
        let mut after = self.secrets.with_change_applied(change, before, index);
        if is_replaced {
            after.salt = change.salt.as_deref().unwrap_or_default().into();
        }
        let mut changes = vec![DirectoryChange::Secrets(Arc::new(after))];
        if is_replaced {
            changes.push(DirectoryChange::Secret(change.generated.as_ref().into()));
        }
        changes
    }

    /// The rule below feature level 9.
    fn create_token_for_existing_role(
        &self,
        name: &str,
        token: &ApiToken,
    ) -> Result<Vec<DirectoryChange>, DirectoryError> {
        let changes = self.create_token(name, token);
        let role = &*token.role;
        let has_role = self.users_with_role(role).next().is_some() || self.permissions.contains_key(role);
        if has_role || matches!(changes, Err(DirectoryError::Exists)) {
            return changes;
        }
        Err(DirectoryError::NoRole)
    }

    /// Creates an API token, whose role may be new.
    pub(crate) fn create_token(
        &self,
        name: &str,
        token: &ApiToken,
    ) -> Result<Vec<DirectoryChange>, DirectoryError> {
        if self.tokens.contains_key(name) || self.token_names.contains_key(&token.hash) {
            return Err(DirectoryError::Exists);
        }
        if self.tokens.len() >= USER_DIRECTORY_ENTRIES_MAX {
            return Err(DirectoryError::TooMany);
        }
        Ok(vec![DirectoryChange::Token(name.into(), Some(token.clone()))])
    }

    /// Sets the password and unlinks the user's external account, if any.
    fn set_password(
        &self,
        user: &str,
        password: &PasswordHash,
        keep_tokens: bool,
        index: u64,
    ) -> Result<Vec<DirectoryChange>, DirectoryError> {
        let (name, before) = self.user_with_name(user).ok_or(DirectoryError::NoUser)?;
        let keep_tokens = keep_tokens && before.external.is_none();
        let after = User {
            password: password.clone(),
            tokens_since: if keep_tokens { before.tokens_since } else { index },
            external: None,
            ..User::clone(before)
        };
        Ok(vec![DirectoryChange::User(Arc::clone(name), Some(after))])
    }

    /// The name of the user, if an edit sets the local password that this user already has.
    pub fn repeated_password_user<'e>(&self, edit: &'e DirectoryEdit) -> Option<&'e str> {
        let DirectoryEdit::SetPassword { user, password, .. } = edit else {
            return None;
        };
        let stored = self.user(user)?;
        (stored.external.is_none() && stored.password == *password).then_some(user)
    }

    /// The change that ends a user's logins from before the log index `since`; `None` if they have already ended.
    pub fn end_logins_before(&self, user: &str, since: u64) -> Option<DirectoryChange> {
        let (name, before) = self.user_with_name(user)?;
        let after = User {
            tokens_since: since,
            ..User::clone(before)
        };
        (since > before.tokens_since).then(|| DirectoryChange::User(Arc::clone(name), Some(after)))
    }

    fn delete_user(&self, user: &str) -> Result<Vec<DirectoryChange>, DirectoryError> {
        let (name, _) = self.user_with_name(user).ok_or(DirectoryError::NoUser)?;
        self.ensure_other_administrator(user)?;
        let mut changes = vec![DirectoryChange::User(Arc::clone(name), None)];
        changes.extend(
            self.bound_roles(user)
                .map(|role| binding_change(role, user, false)),
        );
        Ok(changes)
    }

    fn bind_role(&self, role: &str, user: &str) -> Result<Vec<DirectoryChange>, DirectoryError> {
        if !self.users.contains_key(user) {
            return Err(DirectoryError::NoUser);
        }
        if self.has_binding(user, role) {
            return Err(DirectoryError::Exists);
        }
        if self.role_bindings().count() >= USER_DIRECTORY_ENTRIES_MAX {
            return Err(DirectoryError::TooMany);
        }
        Ok(vec![binding_change(role, user, true)])
    }

    /// Rejects the removal of this user if no other administrator would remain.
    pub(super) fn ensure_other_administrator(&self, user: &str) -> Result<(), DirectoryError> {
        self.ensure_administrator_remains(ADMINISTRATOR_ROLE, |one| one != user)
    }

    /// Rejects a change that would leave no administrator. `stays` returns whether a user keeps the role. Only unlocked
    /// users with a local password are counted.
    fn ensure_administrator_remains(
        &self,
        role: &str,
        stays: impl Fn(&str) -> bool,
    ) -> Result<(), DirectoryError> {
        let counts = |name: &&str| {
            let user = self.users.get(name);
            user.is_none_or(|user| user.external.is_none() && !user.locked)
        };
        let mut administrators = self.users_with_role(ADMINISTRATOR_ROLE).filter(counts).peekable();
        if role != ADMINISTRATOR_ROLE || administrators.peek().is_none() || administrators.any(stays) {
            return Ok(());
        }
        Err(DirectoryError::LastAdministrator)
    }

    /// Applies a change returned by [`Directory::compute_changes`] or read from a stored row.
    pub fn apply_change(&mut self, change: DirectoryChange) {
        match change {
            DirectoryChange::User(name, user) => self.apply_user_change(name, user),
            DirectoryChange::Binding { role, user, exists } => self.apply_binding_change(role, user, exists),
            DirectoryChange::Permission {
                role,
                resource,
                actions,
                exists,
            } => {
                update_set_membership(&mut self.permissions, role, (resource, actions), exists);
            }
            DirectoryChange::Initialized => self.initialized = true,
            DirectoryChange::Secret(secret) => self.secret = Some(secret),
            DirectoryChange::Secrets(secrets) => self.secrets = secrets,
            DirectoryChange::LoginsRequired(required) => self.logins_required = required,
            DirectoryChange::Logout(change) => Arc::make_mut(&mut self.logouts).apply_change(change),
            DirectoryChange::Revision(revision) => self.revision = revision,
            DirectoryChange::Token(name, Some(token)) => {
                self.token_names.insert(token.hash, token_user_name(&name).into());
                self.tokens.insert(name, Arc::new(token));
            }
            DirectoryChange::Token(name, None) => {
                if let Some(token) = self.tokens.remove(&name) {
                    self.token_names.remove(&token.hash);
                }
            }
        }
    }

    fn apply_binding_change(&mut self, role: Arc<str>, user: Arc<str>, exists: bool) {
        if &*role == ADMINISTRATOR_ROLE {
            self.administrator_count -= usize::from(self.has_binding(&user, &role));
            self.administrator_count += usize::from(exists);
        }
        update_set_membership(&mut self.roles, user, role, exists);
    }

    fn apply_user_change(&mut self, name: Arc<str>, user: Option<User>) {
        let account = |user: &User| user.external.as_ref().map(|company| company.account.clone());
        let after = user.as_ref().and_then(account);
        let before = match user {
            Some(user) => self.users.insert(Arc::clone(&name), Arc::new(user)),
            None => self.users.remove(&name),
        };
        if let Some(Account { source, id, .. }) = before.and_then(|before| account(&before))
            && let Some(ids) = self.accounts.get_mut(&source)
        {
            let ids = Arc::make_mut(ids);
            ids.remove(&id);
            if ids.is_empty() {
                self.accounts.remove(&source);
            }
        }
        if let Some(Account { source, id, .. }) = after {
            Arc::make_mut(self.accounts.entry(source).or_default()).insert(id, name);
        }
    }

    /// Log index of the last change to users or permissions. 0 until the first change at feature level 5.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Returns whether the cluster has an administrator, however that user was created.
    pub fn has_administrator(&self) -> bool {
        self.initialized || self.administrator_count > 0
    }

    /// The change that records an administrator who got the role by an assignment; `None` if there is nothing to record.
    pub fn unrecorded_administrator(&self) -> Option<DirectoryChange> {
        (self.has_administrator() && !self.initialized).then_some(DirectoryChange::Initialized)
    }

    /// The generated token signing secret, which is used if no secret is configured.
    pub fn generated_signing_secret(&self) -> Option<&Arc<str>> {
        self.secret.as_ref()
    }

    /// The configured and retired signing secrets, which are also accepted for token verification.
    pub fn secrets(&self) -> &Arc<TokenSecrets> {
        &self.secrets
    }

    /// The console sessions that were logged out.
    pub fn logouts(&self) -> &Logouts {
        &self.logouts
    }

    /// The user with this name.
    pub fn user(&self, name: &str) -> Option<&Arc<User>> {
        self.users.get(name)
    }

    /// Returns a number that distinguishes a user or API token from a deleted one of the same name; 0 if no such user
    /// or token exists.
    pub fn account_id(&self, name: &str) -> u64 {
        let of_token = || {
            self.token_by_user_name(name)
                .map(|token| token.created_ms.unsigned_abs())
        };
        self.user(name)
            .map(|user| user.created)
            .or_else(of_token)
            .unwrap_or_default()
    }

    /// Returns a user together with its stored name.
    pub(super) fn user_with_name(&self, name: &str) -> Option<(&Arc<str>, &Arc<User>)> {
        self.users.get_key_value(name)
    }

    /// Returns whether the user has the role [`ADMINISTRATOR_ROLE`], bound directly or mapped from external groups.
    pub fn is_administrator(&self, user: &str) -> bool {
        self.has_role(user, ADMINISTRATOR_ROLE)
    }

    /// Returns whether the user is the last administrator who can log in locally, and so must keep the role.
    pub fn is_last_administrator(&self, user: &str) -> bool {
        self.ensure_other_administrator(user).is_err()
    }

    /// Returns whether this role is bound directly to the user.
    pub fn has_binding(&self, user: &str, role: &str) -> bool {
        self.roles.get(user).is_some_and(|roles| roles.contains(role))
    }

    /// Returns whether one of the roles permits the action. The role [`ADMINISTRATOR_ROLE`] permits every action except
    /// reading the value of a secret.
    pub fn permits_action<'r>(
        &self,
        roles: impl Iterator<Item = &'r str>,
        resource: &Resource<'_>,
        action: Action,
    ) -> bool {
        self.find_permitting_role(roles, resource, action).is_some()
    }

    /// The first role that permits the action, with the pattern that matches the resource.
    pub fn find_permitting_role<'r>(
        &self,
        mut roles: impl Iterator<Item = &'r str>,
        resource: &Resource<'_>,
        action: Action,
    ) -> Option<(&'r str, &str)> {
        let mut text = None;
        roles.find_map(|role| {
            // Administrators can read the value of a secret only with an explicit permission.
            if role == ADMINISTRATOR_ROLE && (resource.kind, action) != (Kind::Secret, Action::Read) {
                return Some((role, "*"));
            }
            let rule = self.role_permissions(role).find(|(pattern, actions)| {
                actions.includes_action(action)
                    && resource.kind.accepts_pattern(pattern)
                    && (resource.is_namespace_pattern(pattern)
                        || matches(pattern, text.get_or_insert_with(|| resource.to_match_string())))
            });
            rule.map(|(pattern, _)| (role, pattern))
        })
    }

    /// Builds a filter for the resources of one kind that these roles may read, in one namespace or in all. Returns
    /// `None` if they may read none.
    pub fn visibility_filter<'r>(
        &self,
        roles: impl Iterator<Item = &'r str>,
        kind: Kind,
        namespace: Option<&str>,
    ) -> Option<VisibilityFilter> {
        let mut rules = Vec::new();
        for role in roles {
            if role == ADMINISTRATOR_ROLE {
                return Some(VisibilityFilter::allow_all());
            }
            rules.extend(
                self.permissions
                    .get(role)
                    .into_iter()
                    .flat_map(|rules| rules.iter()),
            );
        }
        VisibilityFilter::from_permissions(
            rules.into_iter().map(|(pattern, actions)| (pattern, *actions)),
            kind,
            namespace,
        )
    }

    /// Returns whether applications must log in.
    pub fn requires_authentication(&self) -> bool {
        self.logins_required
    }

    /// The API token with this name.
    pub fn token(&self, name: &str) -> Option<&ApiToken> {
        self.tokens.get(name).map(AsRef::as_ref)
    }

    /// The API token with this hash, and its user name.
    pub fn token_by_hash(&self, hash: &TokenHash) -> Option<(&Arc<str>, &ApiToken)> {
        let named = self.token_names.get(hash)?;
        Some((named, self.token_by_user_name(named)?))
    }

    /// The API token that this user name represents.
    pub fn token_by_user_name(&self, named: &str) -> Option<&ApiToken> {
        self.token(token_name_from_user_name(named))
    }

    /// Returns all API tokens with their names.
    pub fn tokens(&self) -> impl Iterator<Item = (&str, &ApiToken)> {
        let sorted: BTreeMap<_, _> = self.tokens.iter().collect();
        sorted
            .into_iter()
            .map(|(name, token)| (name.as_ref(), token.as_ref()))
    }

    /// Returns all users with their names.
    pub fn users(&self) -> impl Iterator<Item = (&str, &User)> {
        self.users
            .iter()
            .map(|(name, user)| (name.as_ref(), user.as_ref()))
    }

    /// All role bindings as role and user, ordered by user.
    pub fn role_bindings(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.roles.iter();
        all.flat_map(|(user, roles)| roles.iter().map(move |role| (role.as_ref(), user.as_ref())))
    }

    /// All permissions as role, resource and actions.
    pub fn permissions(&self) -> impl Iterator<Item = (&str, &str, Actions)> {
        let all = self.permissions.iter();
        all.flat_map(|(role, rules)| {
            rules
                .iter()
                .map(move |(resource, actions)| (role.as_ref(), resource.as_ref(), *actions))
        })
    }

    /// All roles of a user: those bound directly, then those mapped from external groups.
    pub fn user_roles(&self, user: &str) -> impl Iterator<Item = &str> {
        let given = self.roles.get(user);
        let mapped = self
            .mapped_roles(user)
            .filter(move |role| given.is_none_or(|given| !given.contains(*role)));
        given
            .into_iter()
            .flat_map(|roles| roles.iter())
            .map(AsRef::as_ref)
            .chain(mapped)
    }

    /// Whether a user has a role, bound directly or mapped.
    pub fn has_role(&self, user: &str, role: &str) -> bool {
        self.has_binding(user, role) || self.mapped_roles(user).any(|own| own == role)
    }

    /// The roles bound directly to a user.
    pub fn bound_roles(&self, user: &str) -> impl Iterator<Item = &str> {
        let given = self.roles.get(user).into_iter();
        given.flat_map(|roles| roles.iter()).map(AsRef::as_ref)
    }

    /// The roles mapped from the external groups of a user.
    pub fn mapped_roles(&self, user: &str) -> impl Iterator<Item = &str> {
        // Fast path: most clusters have no external users, and this is called for every request.
        let user = if self.accounts.is_empty() {
            None
        } else {
            self.users.get(user)
        };
        let company = user.and_then(|user| user.external.as_ref()).into_iter();
        company
            .flat_map(|company| company.roles.iter())
            .map(AsRef::as_ref)
    }

    /// The users that have a role.
    pub fn users_with_role(&self, role: &str) -> impl Iterator<Item = &str> {
        let all = self.roles.iter().filter(move |(_, roles)| roles.contains(role));
        all.map(|(user, _)| user.as_ref())
    }

    /// The permissions of a role: resource pattern and actions.
    pub fn role_permissions(&self, role: &str) -> impl Iterator<Item = (&str, Actions)> {
        let rules = self
            .permissions
            .get(role)
            .into_iter()
            .flat_map(|rules| rules.iter());
        rules.map(|(resource, actions)| (resource.as_ref(), *actions))
    }
}

/// Adds a value to, or removes it from, the set under a map key. A map entry whose set is empty is removed.
fn update_set_membership<T: Ord + Clone>(
    sets: &mut NameMap<Arc<BTreeSet<T>>>,
    key: Arc<str>,
    value: T,
    there: bool,
) {
    match (sets.get_mut(&key), there) {
        (Some(set), true) => drop(Arc::make_mut(set).insert(value)),
        (None, true) => drop(sets.insert(key, Arc::new(BTreeSet::from([value])))),
        (Some(set), false) => {
            Arc::make_mut(set).remove(&value);
            if set.is_empty() {
                sets.remove(&key);
            }
        }
        (None, false) => {}
    }
}

fn first_administrator_changes(user: &str, password: &PasswordHash, index: u64) -> Vec<DirectoryChange> {
    vec![
        DirectoryChange::User(user.into(), Some(User::new(password.clone(), index))),
        binding_change(ADMINISTRATOR_ROLE, user, true),
        DirectoryChange::Initialized,
    ]
}

fn binding_change(role: &str, user: &str, exists: bool) -> DirectoryChange {
    DirectoryChange::Binding {
        role: role.into(),
        user: user.into(),
        exists,
    }
}

fn permission_change(role: &str, resource: &str, actions: Actions, exists: bool) -> DirectoryChange {
    DirectoryChange::Permission {
        role: role.into(),
        resource: resource.into(),
        actions,
        exists,
    }
}

#[cfg(test)]
mod tests;
