//! Users who log in with an external account, from an LDAP directory or an identity provider.
//!
//! The external source authenticates the user, and this cluster decides the permissions. An account is identified by
//! its stable ID, so renaming it at the source has no effect. The node settings map its groups to roles
//! ([`ExternalUser::roles`]). These roles are stored with the user, not as role bindings, and each login replaces them.
//!
//! A user logs in either with a local password or with an external account. If both were allowed, the roles from an
//! earlier external login would stay valid for password logins.

use std::sync::Arc;

use super::password::PasswordHash;
use super::user_store::{Directory, DirectoryChange, DirectoryError, USER_DIRECTORY_ENTRIES_MAX, User};

/// Maximum number of roles mapped from the groups of an account.
pub const MAPPED_ROLES_MAX: usize = 1_000;

/// Source name of LDAP accounts. Accounts of an identity provider use the provider's URL.
pub const LDAP_LOGIN_SOURCE: &str = "ldap";

/// An account in an LDAP directory or at an identity provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Account {
    /// [`LDAP_LOGIN_SOURCE`], or the URL of the identity provider.
    pub source: Arc<str>,
    /// Stable ID of the account at its source.
    pub id: Arc<str>,
    /// Current name of the account at its source, for display.
    pub name: Arc<str>,
}

/// Data from the latest login with an external account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExternalUser {
    /// Source, ID and name of the external account.
    pub account: Account,
    /// Roles mapped from the account's groups, in ascending order.
    pub roles: Arc<[Arc<str>]>,
    /// Whether the identity provider did not report the groups, so no roles are mapped.
    pub groups_missing: bool,
    /// Time of the latest stored login, as Unix time in milliseconds; 0 before the first login.
    pub login_ms: i64,
    /// Whether the LDAP server has reported the account as deleted or disabled, and not as enabled since.
    pub is_deactivated: bool,
    /// Whether the account is deactivated because of a rejected login, which no lookup has confirmed. Requires feature
    /// level 9.
    pub is_login_disabled: bool,
}

/// A login with an external account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExternalLogin {
    /// Name for a new user, in lower case. If the account already has a user, that user keeps its name.
    pub user: Box<str>,
    /// The account and its roles, as reported by the source at this login.
    pub external: ExternalUser,
}

impl ExternalUser {
    /// Returns whether `other` has the same account data and roles. If so, the login does not need to be stored.
    pub fn has_same_login_data(&self, other: &ExternalUser) -> bool {
        (&self.account, &self.roles, self.groups_missing)
            == (&other.account, &other.roles, other.groups_missing)
            && self.is_deactivated == other.is_deactivated
    }
}

impl Directory {
    /// The name of the user who logs in with an account.
    pub fn user_for_external_account(&self, source: &str, id: &str) -> Option<&Arc<str>> {
        self.accounts.get(source)?.get(id)
    }

    /// Login source of a user: [`LDAP_LOGIN_SOURCE`] or the URL of a provider. `None` for a local password.
    pub fn login_source(&self, user: &str) -> Option<&Arc<str>> {
        // Fast path: most clusters have no external users, and this is called for every config change.
        if self.accounts.is_empty() {
            return None;
        }
        let company = self.user(user)?.external.as_ref()?;
        Some(&company.account.source)
    }

    pub(super) fn record_external_login(
        &self,
        login: &ExternalLogin,
        index: u64,
    ) -> Result<Vec<DirectoryChange>, DirectoryError> {
        // The first administrator must have a local password. Otherwise the first external user to log in could become
        // administrator.
        if !self.initialized {
            return Err(DirectoryError::NotInitialized);
        }
        let account = &login.external.account;
        let Some(name) = self.user_for_external_account(&account.source, &account.id) else {
            if self
                .users()
                .any(|(name, _)| name.eq_ignore_ascii_case(&login.user))
            {
                return Err(DirectoryError::NameTaken);
            }
            if self.users().count() >= USER_DIRECTORY_ENTRIES_MAX {
                return Err(DirectoryError::TooMany);
            }
            let user = User {
                external: Some(Arc::new(login.external.clone())),
                ..User::new(PasswordHash::placeholder(), index)
            };
            return Ok(vec![DirectoryChange::User(
                login.user.as_ref().into(),
                Some(user),
            )]);
        };
        let before = self.user(name).ok_or(DirectoryError::NoUser)?;
        if before.locked {
            return Err(DirectoryError::Locked);
        }
        if before
            .external
            .as_ref()
            .is_some_and(|stored| stored.has_same_login_data(&login.external))
        {
            return Ok(Vec::new());
        }
        let after = User {
            external: Some(Arc::new(login.external.clone())),
            ..User::clone(before)
        };
        Ok(vec![DirectoryChange::User(Arc::clone(name), Some(after))])
    }

    /// Records the time of a login that changed no roles or, if `login_ms` is `None`, that the account is
    /// deleted or disabled.
    pub(super) fn record_account_status(
        &self,
        account: &Account,
        login_ms: Option<i64>,
    ) -> Result<Vec<DirectoryChange>, DirectoryError> {
        self.update_external_user(account, |external| match login_ms {
            Some(login_ms) => external.login_ms = external.login_ms.max(login_ms),
            None => {
                external.is_deactivated = true;
                external.is_login_disabled = false;
            }
        })
    }

    /// Records that the directory has rejected a login as that of a disabled account.
    pub(super) fn record_disabled_login(
        &self,
        account: &Account,
    ) -> Result<Vec<DirectoryChange>, DirectoryError> {
        self.update_external_user(account, |external| {
            external.is_deactivated = true;
            external.is_login_disabled = true;
        })
    }

    fn update_external_user(
        &self,
        account: &Account,
        update: impl FnOnce(&mut ExternalUser),
    ) -> Result<Vec<DirectoryChange>, DirectoryError> {
        let name = self.user_for_external_account(&account.source, &account.id);
        let (name, before) = name
            .and_then(|name| self.user_with_name(name))
            .ok_or(DirectoryError::NoUser)?;
        let mut after = User::clone(before);
        if let Some(external) = after.external.as_mut().map(Arc::make_mut) {
            update(external);
        }
        Ok(vec![DirectoryChange::User(Arc::clone(name), Some(after))])
    }

    /// Links a user to an external account and disables its password.
    pub(super) fn link_external_account(
        &self,
        user: &str,
        account: &Account,
        index: u64,
    ) -> Result<Vec<DirectoryChange>, DirectoryError> {
        let (name, before) = self.user_with_name(user).ok_or(DirectoryError::NoUser)?;
        if self
            .user_for_external_account(&account.source, &account.id)
            .is_some()
        {
            return Err(DirectoryError::Exists);
        }
        self.ensure_other_administrator(user)?;
        let company = ExternalUser {
            account: account.clone(),
            roles: Arc::default(),
            groups_missing: false,
            login_ms: 0,
            is_deactivated: false,
            is_login_disabled: false,
        };
        let after = User {
            password: PasswordHash::placeholder(),
            tokens_since: index,
            external: Some(Arc::new(company)),
            ..User::clone(before)
        };
        Ok(vec![DirectoryChange::User(Arc::clone(name), Some(after))])
    }

    /// Locks or unlocks a user. Locking revokes the user's tokens.
    pub(super) fn lock_user(
        &self,
        user: &str,
        locked: bool,
        index: u64,
    ) -> Result<Vec<DirectoryChange>, DirectoryError> {
        let (name, before) = self.user_with_name(user).ok_or(DirectoryError::NoUser)?;
        if before.locked == locked {
            return Ok(Vec::new());
        }
        if locked {
            self.ensure_other_administrator(user)?;
        }
        let after = User {
            locked,
            tokens_since: if locked { index } else { before.tokens_since },
            ..User::clone(before)
        };
        Ok(vec![DirectoryChange::User(Arc::clone(name), Some(after))])
    }
}

#[cfg(test)]
mod tests;
