//! Users who log in with an account of the company: one in an LDAP directory, or one at an identity provider.
//!
//! Who somebody is comes from there, and what he may do is decided here. An account is known by its lasting id, so a new
//! name there changes nothing here. Its groups give roles by the settings of the nodes ([`CompanyUser::roles`]). They are
//! a part of the user and no bindings: each login replaces them.
//!
//! A user logs in either with a password here or with an account of the company. With both, the roles of a former login
//! there would stay valid for logins with the password.

use std::sync::Arc;

use super::directory::{Directory, DirectoryChange, DirectoryRefusal, ENTRIES_MAX, User};
use super::password::PasswordHash;

/// Maximum number of roles that the groups of an account give.
pub const MAPPED_ROLES_MAX: usize = 1_000;

/// Source of the accounts in the LDAP directory. Those of a provider have its address.
pub const LDAP: &str = "ldap";

/// An account in a directory or at a provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Account {
    /// [`LDAP`], or the address of the provider.
    pub source: Arc<str>,
    /// Lasting id of the account there.
    pub id: Arc<str>,
    /// Present name there, for people.
    pub name: Arc<str>,
}

/// What the newest login with an account of the company has told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompanyUser {
    /// The account.
    pub account: Account,
    /// Roles that its groups give, ascending.
    pub roles: Arc<[Arc<str>]>,
    /// The provider has not told the groups, so there are no roles.
    pub lacks_groups: bool,
    /// Time of the newest login that was stored, ms since the epoch; 0 before the first.
    pub login_ms: i64,
    /// The directory has since said that the account is gone or disabled. From feature level 4 on.
    pub has_left: bool,
}

/// A login with an account of the company.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompanyLogin {
    /// Name of a new user, in lower case. If the account has a user already, that one keeps its name.
    pub user: Box<str>,
    /// The account and its roles, as the company reports them at this login.
    pub company: CompanyUser,
}

impl CompanyUser {
    /// True if a login has told the same, and need not be stored.
    pub fn is_same(&self, other: &CompanyUser) -> bool {
        (&self.account, &self.roles, self.lacks_groups) == (&other.account, &other.roles, other.lacks_groups)
            && self.has_left == other.has_left
    }
}

impl Directory {
    /// The name of the user who logs in with an account.
    pub fn user_of_account(&self, source: &str, id: &str) -> Option<&Arc<str>> {
        self.accounts.get(source)?.get(id)
    }

    /// Where a user logs in: [`LDAP`] or the address of a provider. `None` for a password here.
    pub fn source_of(&self, user: &str) -> Option<&Arc<str>> {
        // Most clusters have no such users, and this is asked for every change of a config.
        if self.accounts.is_empty() {
            return None;
        }
        let company = self.user(user)?.company.as_ref()?;
        Some(&company.account.source)
    }

    pub(super) fn company_login(
        &self,
        login: &CompanyLogin,
        index: u64,
    ) -> Result<Vec<DirectoryChange>, DirectoryRefusal> {
        // The first administrator has a password here. Otherwise whoever comes first could become it.
        if !self.has_begun() {
            return Err(DirectoryRefusal::NotBegun);
        }
        let account = &login.company.account;
        let Some(name) = self.user_of_account(&account.source, &account.id) else {
            if self
                .users()
                .any(|(name, _)| name.eq_ignore_ascii_case(&login.user))
            {
                return Err(DirectoryRefusal::NameTaken);
            }
            if self.users().count() >= ENTRIES_MAX {
                return Err(DirectoryRefusal::TooMany);
            }
            let user = User {
                company: Some(Arc::new(login.company.clone())),
                ..User::new(PasswordHash::none(), index)
            };
            return Ok(vec![DirectoryChange::User(
                login.user.as_ref().into(),
                Some(user),
            )]);
        };
        let before = self.user(name).ok_or(DirectoryRefusal::NoUser)?;
        if before.locked {
            return Err(DirectoryRefusal::Locked);
        }
        if before
            .company
            .as_ref()
            .is_some_and(|stored| stored.is_same(&login.company))
        {
            return Ok(Vec::new());
        }
        let after = User {
            company: Some(Arc::new(login.company.clone())),
            ..User::clone(before)
        };
        Ok(vec![DirectoryChange::User(Arc::clone(name), Some(after))])
    }

    /// Notes a login that has told nothing new, or without `login_ms` that the account is gone or disabled.
    pub(super) fn company_answer(
        &self,
        account: &Account,
        login_ms: Option<i64>,
    ) -> Result<Vec<DirectoryChange>, DirectoryRefusal> {
        let name = self.user_of_account(&account.source, &account.id);
        let (name, before) = name
            .and_then(|name| self.user_with_name(name))
            .ok_or(DirectoryRefusal::NoUser)?;
        let mut after = User::clone(before);
        if let Some(company) = after.company.as_mut().map(Arc::make_mut) {
            match login_ms {
                Some(login_ms) => company.login_ms = company.login_ms.max(login_ms),
                None => company.has_left = true,
            }
        }
        Ok(vec![DirectoryChange::User(Arc::clone(name), Some(after))])
    }

    /// Lets a user log in with an account of the company from now on, and no longer with a password.
    pub(super) fn link(
        &self,
        user: &str,
        account: &Account,
        index: u64,
    ) -> Result<Vec<DirectoryChange>, DirectoryRefusal> {
        let (name, before) = self.user_with_name(user).ok_or(DirectoryRefusal::NoUser)?;
        if self.user_of_account(&account.source, &account.id).is_some() {
            return Err(DirectoryRefusal::Exists);
        }
        self.keeps_an_administrator_without(user)?;
        let company = CompanyUser {
            account: account.clone(),
            roles: Arc::default(),
            lacks_groups: false,
            login_ms: 0,
            has_left: false,
        };
        let after = User {
            password: PasswordHash::none(),
            tokens_since: index,
            company: Some(Arc::new(company)),
            ..User::clone(before)
        };
        Ok(vec![DirectoryChange::User(Arc::clone(name), Some(after))])
    }

    /// Locks a user, which ends the tokens, or unlocks it.
    pub(super) fn lock_user(
        &self,
        user: &str,
        locked: bool,
        index: u64,
    ) -> Result<Vec<DirectoryChange>, DirectoryRefusal> {
        let (name, before) = self.user_with_name(user).ok_or(DirectoryRefusal::NoUser)?;
        if before.locked == locked {
            return Ok(Vec::new());
        }
        if locked {
            self.keeps_an_administrator_without(user)?;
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
