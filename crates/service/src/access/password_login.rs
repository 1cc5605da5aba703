//! Login with user name and password.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use super::login_history::LoginResult;
use super::password_verification::PasswordFingerprint;
use super::{Access, AccessDenied, ApiArea, Credentials, Identity};
use domain::access::{Directory, PasswordHash};
use engine::clock;
use engine::error::{Error, Result};

/// Placeholder token returned while applications need no authentication (nacos-protocol.md, "Authentication").
const PLACEHOLDER_TOKEN: &str = "AUTH_DISABLED";
/// Time for which clients keep the placeholder token, in seconds. It is short, so that they log in soon after logins
/// become required.
const PLACEHOLDER_TOKEN_TTL_S: u32 = 600;
/// The same after a temporary failure, such as an LDAP outage, so that the client soon gets a real token.
const PLACEHOLDER_TOKEN_RETRY_TTL_S: u32 = 10;

/// How long a login waits, after the first start, for the first administrator and the token secret.
/// The next constant is the polling interval.
const BOOTSTRAP_WAIT: Duration = Duration::from_secs(2);
const BOOTSTRAP_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Result of a successful login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoginGrant {
    /// Name of the user.
    pub user: String,
    /// The access token that was issued.
    pub token: String,
    /// Lifetime of the token, in seconds.
    pub ttl_s: u32,
    /// True if the user is an administrator.
    pub is_administrator: bool,
}

impl Access {
    /// Logs a user in. While applications need no login, a wrong password yields a token without permissions; otherwise
    /// SDKs that are configured with a user would not start. The console sets `strict` and gets an error.
    ///
    /// # Errors
    /// The user name or password is wrong.
    pub async fn login(
        &self,
        user: &str,
        password: &str,
        from: IpAddr,
        strict: bool,
    ) -> std::result::Result<LoginGrant, AccessDenied> {
        self.check_state_loaded()?;
        // The first administrator and the token secret are stored soon after the first start, and a new secret after
        // a restore.
        self.wait_for_bootstrap_condition(|access| !access.is_preparing_logins())
            .await;
        if self.is_preparing_logins() {
            return Err(AccessDenied::Starting);
        }
        if strict {
            // A person logs in again to get new roles. The cache is for applications, which log in by the thousand.
            self.expire_cached_ldap_login(user, password);
        }
        let issued = match self.check_password(user, password, from).await {
            Ok(user) if strict && self.is_console_login_denied(&Identity::User(Arc::clone(&user))) => {
                return Err(AccessDenied::OnlyForApplications);
            }
            Ok(user) => {
                self.logins.record(LoginResult::LoggedIn, &user, from);
                self.wait_for_bootstrap_condition(|access| access.current_token_keys().is_some())
                    .await;
                let token = self.issue_token(&user, strict);
                token.map(|token| (user, token)).ok_or(AccessDenied::Starting)
            }
            Err(denied) => Err(denied),
        };
        let (user, (token, ttl_s)) = match issued {
            Ok(issued) => issued,
            Err(denied) if strict || self.requires_auth(ApiArea::Applications) => return Err(denied),
            Err(denied) => return Ok(placeholder_grant(user, denied)),
        };
        Ok(LoginGrant {
            is_administrator: self.user_directory().is_administrator(&user),
            user: user.to_string(),
            token,
            ttl_s,
        })
    }

    /// Waits briefly for a condition to become true.
    pub(super) async fn wait_for_bootstrap_condition(&self, is_true: impl Fn(&Access) -> bool) {
        let until = clock::now() + BOOTSTRAP_WAIT;
        while !is_true(self) && clock::now() < until {
            tokio::time::sleep(BOOTSTRAP_POLL_INTERVAL).await;
        }
    }

    /// Returns the user if the password is correct. Names without a local password are checked against LDAP, if
    /// configured.
    pub(super) async fn check_password(
        &self,
        user: &str,
        password: &str,
        from: IpAddr,
    ) -> std::result::Result<Arc<str>, AccessDenied> {
        match self.authenticate_with_ldap(user, password, from).await {
            Some(checked) => checked,
            None => self.check_local_password(user, password, from).await,
        }
    }

    async fn check_local_password(
        &self,
        user: &str,
        password: &str,
        from: IpAddr,
    ) -> std::result::Result<Arc<str>, AccessDenied> {
        let directory = self.user_directory();
        let hash = local_password_hash(&directory, user);
        if hash.is_none() && !directory.has_administrator() {
            // There is no password to guess yet, so the failure is not counted. Otherwise a script that waits for the
            // first login would be locked out.
            return Err(self.unauthenticated_error());
        }
        if hash
            .as_ref()
            .is_some_and(|hash| self.passwords.is_cached(hash, password))
        {
            return self.require_unlocked(user);
        }
        let mark = self.passwords.fingerprint(hash.as_ref(), password);
        if self.failures.is_blocked(from, user, &mark) {
            self.logins.record(LoginResult::LockedOut, user, from);
            return Err(AccessDenied::TooManyFailures);
        }
        if self.passwords.verify(hash.clone(), password).await {
            return self.require_unlocked(user);
        }
        // Catch up first: the user may have just been created, or the password set, through another node.
        self.catch_up().await;
        let newer = local_password_hash(&self.user_directory(), user);
        if newer != hash && self.passwords.verify(newer, password).await {
            return self.require_unlocked(user);
        }
        Err(self.record_failed_login(user, mark, from))
    }

    /// Counts and logs a wrong password.
    pub(super) fn record_failed_login(
        &self,
        user: &str,
        mark: PasswordFingerprint,
        from: IpAddr,
    ) -> AccessDenied {
        self.failures.record_failure(from, user, mark);
        self.logins.record(LoginResult::Refused, user, from);
        // The name is quoted, because it can contain `from=`.
        tracing::warn!(target: "rnacos::audit", user, %from, "login failed");
        AccessDenied::NoUser
    }

    /// Checks that a user who has just authenticated is not locked. The lock is not revealed to callers without the
    /// correct password.
    fn require_unlocked(&self, user: &str) -> std::result::Result<Arc<str>, AccessDenied> {
        let is_locked = self.user_directory().user(user).is_some_and(|user| user.locked);
        if is_locked {
            Err(AccessDenied::Locked)
        } else {
            Ok(user.into())
        }
    }

    /// Verifies the current password of a user before a new one is set.
    ///
    /// # Errors
    /// The password is wrong, or there were too many failed attempts.
    pub async fn confirm_password(&self, user: &str, password: &str, from: IpAddr) -> Result<()> {
        match self.check_password(user, password, from).await {
            Ok(_) => Ok(()),
            Err(AccessDenied::NoUser) => Err(Error::Invalid("the current password is incorrect".to_owned())),
            Err(denied) => Err(denied.into()),
        }
    }
}

impl<'a> Credentials<'a> {
    /// User and password, if both are given.
    pub fn user_and_password(user: Option<&'a str>, password: Option<&'a str>) -> Option<(&'a str, &'a str)> {
        user.filter(|user| !user.is_empty())
            .zip(password.filter(|password| !password.is_empty()))
    }
}

/// The result of a failed login while applications need no authentication.
fn placeholder_grant(user: &str, denied: AccessDenied) -> LoginGrant {
    let ttl_s = if denied.is_temporary() {
        PLACEHOLDER_TOKEN_RETRY_TTL_S
    } else {
        PLACEHOLDER_TOKEN_TTL_S
    };
    LoginGrant {
        user: user.to_owned(),
        token: PLACEHOLDER_TOKEN.to_owned(),
        ttl_s,
        is_administrator: false,
    }
}

/// The hash of a local password. External users have none.
pub(super) fn local_password_hash(directory: &Directory, user: &str) -> Option<PasswordHash> {
    let user = directory.user(user)?;
    user.external.is_none().then(|| user.password.clone())
}
