//! Logins with external accounts, through LDAP or an identity provider (`sso`).
//!
//! Local users are only authenticated locally, so their passwords are never sent to LDAP. Other names are looked up in
//! LDAP, which returns the account and the roles mapped from its groups; the user linked to that account is then logged
//! in. The first login of an account creates its user. Later logins wait for the Raft log only if they change
//! something, so users can log in while the cluster has no quorum.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use identity::SetupError;
use identity::ldap::{LdapAuthenticator, LdapOutcome};
use identity::oidc::OidcAuthenticator;
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

use super::accounts::check_name;
use super::login_history::LoginResult;
use super::password_login::local_password_hash;
use super::removed_accounts::{RemovedAccounts, RevealingLogin};
use super::{Access, AccessDenied, Identity};
use crate::base::caller::Caller;
use domain::access::{Account, DirectoryEdit, DirectoryError, ExternalLogin, LDAP_LOGIN_SOURCE};
use domain::state::Outcome;
use engine::clock;
use engine::error::{Error, Result};

/// Maximum number of unlinked accounts that a node tracks; the oldest is evicted.
const UNLINKED_ACCOUNTS_MAX: usize = 1_000;

/// An SSO or LDAP login that changes no account data is stored only if the last stored login is older than
/// this, in milliseconds.
const LOGIN_RECORD_INTERVAL_MS: i64 = 3_600_000;

/// Authenticates external accounts through LDAP and SSO.
#[derive(Debug, Default)]
pub struct ExternalAuthenticator {
    pub(super) ldap: Option<LdapAuthenticator>,
    pub(super) oidc: Option<OidcAuthenticator>,
    /// External accounts that could not log in, because another user has their name.
    unlinked_accounts: Mutex<VecDeque<UnlinkedAccount>>,
    removed_accounts: RemovedAccounts,
    /// Whether the last round of LDAP lookups on this node has found no account at all.
    pub(super) finds_no_account: AtomicBool,
}

/// An external account that cannot log in, because another user has its name. An administrator can link the two.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UnlinkedAccount {
    /// The local user name that the account would get.
    pub user: String,
    /// Authentication source: `ldap`, or the URL of the identity provider.
    pub source: String,
    /// Stable ID of the account in LDAP or at the identity provider.
    pub id: String,
    /// Current account name in LDAP or at the identity provider.
    pub name: String,
    /// Time of the last attempt, as Unix time in milliseconds.
    pub at_ms: i64,
}

impl ExternalAuthenticator {
    /// Reads the files referenced by the settings. Blocks the thread.
    ///
    /// # Errors
    /// A file or a filter is invalid.
    pub fn new(
        settings: &settings::ExternalAuth,
        proxy: Option<settings::Proxy>,
    ) -> std::result::Result<ExternalAuthenticator, SetupError> {
        Ok(ExternalAuthenticator {
            ldap: settings.ldap.as_ref().map(LdapAuthenticator::new).transpose()?,
            oidc: settings
                .oidc
                .as_ref()
                .map(|oidc| OidcAuthenticator::new(oidc, proxy))
                .transpose()?,
            unlinked_accounts: Mutex::default(),
            removed_accounts: RemovedAccounts::default(),
            finds_no_account: AtomicBool::new(false),
        })
    }

    fn unlinked_accounts(&self) -> MutexGuard<'_, VecDeque<UnlinkedAccount>> {
        self.unlinked_accounts.lock()
    }

    fn record_unlinked_account(&self, login: &ExternalLogin) {
        let Account { source, id, name } = &login.external.account;
        let mut strangers = self.unlinked_accounts();
        strangers.retain(|one| (&*one.source, &*one.id) != (&**source, &**id));
        if strangers.len() == UNLINKED_ACCOUNTS_MAX {
            strangers.pop_front();
        }
        strangers.push_back(UnlinkedAccount {
            user: login.user.to_string(),
            source: source.to_string(),
            id: id.to_string(),
            name: name.to_string(),
            at_ms: clock::wall_ms(),
        });
    }
}

impl Access {
    /// The reason why the LDAP server is unavailable; `None` if it responds or is not configured.
    pub fn ldap_failure(&self) -> Option<String> {
        self.external_auth.ldap.as_ref()?.unavailability_reason()
    }

    /// External accounts that could not log in on this node, because another user has their name.
    pub(crate) fn unlinked_accounts(&self) -> Vec<UnlinkedAccount> {
        let directory = self.user_directory();
        let strangers = self.external_auth.unlinked_accounts();
        let linked = |one: &&UnlinkedAccount| {
            directory
                .user_for_external_account(&one.source, &one.id)
                .is_none()
        };
        strangers.iter().filter(linked).cloned().collect()
    }

    /// Makes the next check of these credentials ask the LDAP server, which also reports the current groups.
    pub(super) fn expire_cached_ldap_login(&self, user: &str, password: &str) {
        if let Some(ldap) = &self.external_auth.ldap {
            ldap.expire_credentials(user, password);
        }
    }

    /// Authenticates a user through LDAP. `None` if LDAP must not be queried, because it is not configured or the user
    /// has a local password.
    pub(super) async fn authenticate_with_ldap(
        &self,
        user: &str,
        password: &str,
        from: IpAddr,
    ) -> Option<std::result::Result<Arc<str>, AccessDenied>> {
        let ldap = self.external_auth.ldap.as_ref()?;
        let is_local = || {
            let directory = self.user_directory();
            !directory.has_administrator() || local_password_hash(&directory, user).is_some()
        };
        if is_local() {
            return None;
        }
        let mark = self.passwords.fingerprint(None, password);
        if !ldap.is_cached_as_valid(user, password) && self.failures.is_blocked(from, user, &mark) {
            self.logins.record(LoginResult::LockedOut, user, from);
            return Some(Err(AccessDenied::TooManyFailures));
        }
        if !ldap.is_cached(user, password) {
            // Catch up first: a local password may have just been set for the user through another node.
            self.catch_up().await;
            if is_local() {
                return None;
            }
        }
        Some(
            self.query_ldap(ldap, user, password, from)
                .await
                .unwrap_or_else(|| Err(self.record_failed_login(user, mark, from))),
        )
    }

    /// Authenticates a user against the LDAP server. Returns `None` if the user name or password is wrong.
    async fn query_ldap(
        &self,
        ldap: &LdapAuthenticator,
        user: &str,
        password: &str,
        from: IpAddr,
    ) -> Option<std::result::Result<Arc<str>, AccessDenied>> {
        let is_new = !ldap.is_cached(user, password);
        let known = self
            .user_directory()
            .user(&user.to_lowercase())
            .and_then(|user| user.external.clone());
        let known =
            known.filter(|known| &*known.account.source == LDAP_LOGIN_SOURCE && !known.is_deactivated);
        let id = known.as_ref().map(|known| &*known.account.id);
        // Try twice: the first attempt may find a cached account that is known to be gone, or whose user was deleted.
        for _ in 0..2 {
            let enter = async |login| self.record_external_login(login, from).await.map(drop);
            match ldap.check_credentials(user, password, id, enter).await {
                Err(denied) => return Some(Err(denied)),
                Ok(LdapOutcome::Unavailable) => return Some(Err(AccessDenied::ProviderUnavailable)),
                Ok(
                    verdict @ (LdapOutcome::Refused
                    | LdapOutcome::AccountRemoved
                    | LdapOutcome::AccountDisabled),
                ) => {
                    if let Some(known) = known.as_ref().filter(|_| verdict != LdapOutcome::Refused) {
                        if verdict == LdapOutcome::AccountDisabled {
                            self.accounts.record_disabled_login(&known.account);
                        } else {
                            self.accounts.record_account_status(&known.account, None);
                        }
                        log_account_status(user, true);
                        if !ldap.has_service_account() {
                            self.external_auth.removed_accounts.record(RevealingLogin {
                                account_id: Arc::clone(&known.account.id),
                                user: user.to_owned(),
                                password: settings::Secret::new(password.to_owned()),
                                from,
                            });
                        }
                    }
                    if is_new {
                        // Verify a dummy hash, to take as long as a wrong local password. Otherwise the timing would
                        // reveal which users have a local password.
                        self.passwords.verify(None, password).await;
                    }
                    return None;
                }
                Ok(LdapOutcome::Authenticated(id)) => {
                    let directory = self.user_directory();
                    let name = directory.user_for_external_account(LDAP_LOGIN_SOURCE, &id);
                    match name.and_then(|name| Some((name, directory.user(name)?))) {
                        Some((_, linked)) if linked.locked => return Some(Err(AccessDenied::Locked)),
                        Some((name, linked)) if linked.is_active() => return Some(Ok(Arc::clone(name))),
                        _ => ldap.evict_credentials(user, password),
                    }
                }
            }
        }
        Some(Err(AccessDenied::NotStored))
    }

    /// Returns whether the login must be repeated again. A wrong password is not, because that could lock the account.
    async fn repeat_login(&self, ldap: &LdapAuthenticator, login: &RevealingLogin) -> bool {
        let id = &*login.account_id;
        // A login would create the user again after an administrator has deleted it.
        let directory = self.user_directory();
        if directory
            .user_for_external_account(LDAP_LOGIN_SOURCE, id)
            .is_none()
        {
            return false;
        }

        let password = login.password.expose();
        ldap.evict_credentials(&login.user, password);
        let enter = async |found| self.record_external_login(found, login.from).await.map(drop);
        match ldap
            .check_credentials(&login.user, password, Some(id), enter)
            .await
        {
            Ok(LdapOutcome::Authenticated(_)) => {
                log_account_status(&login.user, false);
                false
            }
            Ok(LdapOutcome::AccountRemoved | LdapOutcome::AccountDisabled | LdapOutcome::Unavailable)
            | Err(AccessDenied::NotStored) => true,
            Ok(LdapOutcome::Refused) | Err(_) => false,
        }
    }

    /// Stores the account data from an external login, if it has changed. Returns the name of the linked user.
    ///
    /// # Errors
    /// The account is denied access, permanently or temporarily.
    pub(super) async fn record_external_login(
        &self,
        login: ExternalLogin,
        from: IpAddr,
    ) -> std::result::Result<Arc<str>, AccessDenied> {
        let directory = self.user_directory();
        let account = &login.external.account;
        let source = Arc::clone(&account.source);
        let id = Arc::clone(&account.id);
        if let Some(name) = directory.user_for_external_account(&source, &id) {
            let user = directory.user(name);
            if user.is_some_and(|user| user.locked) {
                return Err(AccessDenied::Locked);
            }
            let known = user.and_then(|user| user.external.as_ref());
            if let Some(known) = known.filter(|known| known.has_same_login_data(&login.external)) {
                if login.external.login_ms.saturating_sub(known.login_ms) > LOGIN_RECORD_INTERVAL_MS {
                    self.accounts
                        .record_account_status(account, Some(login.external.login_ms));
                }
                return Ok(Arc::clone(name));
            }
        } else if let Some(denied) = self.missing_administrator_error() {
            return Err(denied);
        } else if is_user_name_taken(&login.user, directory.users().map(|(name, _)| name)) {
            return Err(self.reject_name_conflict(&login));
        }
        // Look up the user by account ID, because the external account may have been renamed.
        let known = directory.user_for_external_account(&source, &id).cloned();
        let who = Identity::User(known.unwrap_or_else(|| login.user.as_ref().into()));
        let stored = self
            .accounts
            .propose_edit(
                DirectoryEdit::ExternalLogin(login.clone()),
                &Caller::without_permission_check(who, from),
            )
            .await;
        match stored {
            Ok(Outcome::AccessDone) => {
                let name = self
                    .user_directory()
                    .user_for_external_account(&source, &id)
                    .cloned();
                name.ok_or(AccessDenied::NotStored)
            }
            Ok(Outcome::AccessRefused(DirectoryError::NameTaken)) => Err(self.reject_name_conflict(&login)),
            Ok(Outcome::AccessRefused(DirectoryError::Locked)) => Err(AccessDenied::Locked),
            other => {
                let reason = other.map_or_else(|error| error.to_string(), |outcome| format!("{outcome:?}"));
                tracing::warn!(user = %login.user, "failed to store the login of an external account: {reason}");
                Err(AccessDenied::NotStored)
            }
        }
    }

    fn reject_name_conflict(&self, login: &ExternalLogin) -> AccessDenied {
        self.external_auth.record_unlinked_account(login);
        tracing::warn!(
            target: "rnacos::audit", user = %login.user, source = %login.external.account.source,
            "an external account has the same name as an existing user; an administrator can link them"
        );
        AccessDenied::NameTaken
    }

    /// Links a user to an external account. The user can no longer log in with a local password.
    ///
    /// # Errors
    /// The user does not exist or is the last administrator, the account is already linked, or the Raft write
    /// fails.
    pub async fn link_external_account(&self, user: &str, account: Account, caller: &Caller) -> Result<()> {
        check_name("source", &account.source)?;
        check_name("id", &account.id)?;
        let directory = self.user_directory();
        if let Some(other) = directory.user_for_external_account(&account.source, &account.id) {
            return Err(Error::Invalid(format!(
                "the account is already linked to user {other}"
            )));
        }
        let user = user.into();
        self.accounts
            .apply_edit(DirectoryEdit::Link { user, account }, caller)
            .await
    }
}

/// Restores the LDAP accounts that are enabled again, if there is no service account. Runs until its task is stopped.
pub async fn restore_enabled_accounts(access: Arc<Access>) {
    let ldap = access.external_auth.ldap.as_ref();
    let Some(ldap) = ldap.filter(|ldap| !ldap.has_service_account()) else {
        return;
    };
    let removed = &access.external_auth.removed_accounts;
    loop {
        for (login, end) in removed.take_due().await {
            if access.repeat_login(ldap, &login).await {
                removed.repeat_until(login, end);
            }
        }
    }
}

/// Logs that the LDAP account of a user has lost its logins, or has got them back.
pub(super) fn log_account_status(user: &str, is_deactivated: bool) {
    if is_deactivated {
        tracing::warn!(
            target: "rnacos::audit", user,
            "the LDAP server reports this account as deleted or disabled; its logins are no longer valid"
        );
    } else {
        tracing::info!(target: "rnacos::audit", user, "the LDAP server accepts this account again");
    }
}

/// True if the name is unavailable for a new user: another user has it (ignoring case), or it is reserved in the audit
/// log.
fn is_user_name_taken<'u>(name: &str, mut users: impl Iterator<Item = &'u str>) -> bool {
    let is_reserved = [Identity::Server, Identity::LocalCli]
        .iter()
        .any(|other| other.name() == name)
        || ["token ", "client ", "person "]
            .iter()
            .any(|start| name.starts_with(start));
    is_reserved || check_name("username", name).is_err() || users.any(|user| user.to_lowercase() == *name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_user_names_are_unique() {
        let users = ["nacos", "Ann", "ÄRA"];
        for taken in [
            "nacos",
            "ann",
            "ära",
            "token ci",
            "client ci",
            "person ann via ci",
            "server identity",
            "command line",
            "",
            "a\tb",
        ] {
            assert!(is_user_name_taken(taken, users.into_iter()), "{taken}");
        }
        for free in ["anna", "token", "李"] {
            assert!(!is_user_name_taken(free, users.into_iter()), "{free}");
        }
    }
}
