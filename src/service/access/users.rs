//! Login with user name and password.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use super::logins::LoginResult;
use super::passwords::Mark;
use super::{Access, Area, Credentials, Denied, Identity, tokens};
use domain::access::{Directory, PasswordHash};
use engine::clock;
use engine::error::{Error, Result};

/// Sent in place of a token while applications need no login (nacos-protocol.md, "Logins").
const NO_TOKEN: &str = "AUTH_DISABLED";
/// Time for which clients keep the placeholder token, in seconds. It is short, so that they log in soon after logins
/// become required.
const NO_TOKEN_TTL_S: u32 = 600;

/// How long a login waits for the data that the leader stores after the first start, and the polling interval.
const SOON: Duration = Duration::from_secs(2);
const SOON_POLL: Duration = Duration::from_millis(20);

/// Result of a successful login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Welcome {
    /// Name of the user.
    pub user: String,
    /// The token.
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
    ) -> std::result::Result<Welcome, Denied> {
        // The leader stores the first administrator and the secret for tokens soon after the first start, and a new secret
        // after a restore.
        self.soon(|access| access.settings.first_administrator.is_none() || access.has_begun())
            .await;
        let known = match self.check_password(user, password, from).await {
            Ok(user) if strict && self.is_only_for_applications(&Identity::User(Arc::clone(&user))) => {
                return Err(Denied::OnlyForApplications);
            }
            Ok(user) => {
                self.logins.note(LoginResult::LoggedIn, &user, from);
                self.soon(|access| access.keys().is_some()).await;
                self.issue(&user, strict).map(|token| (user, token))
            }
            Err(denied) if strict || self.guards(Area::Applications) => return Err(denied),
            Err(_) => None,
        };
        let Some((user, (token, ttl_s))) = known else {
            if strict || self.guards(Area::Applications) {
                return Err(Denied::Starting);
            }
            return Ok(Welcome {
                user: user.to_owned(),
                token: NO_TOKEN.to_owned(),
                ttl_s: NO_TOKEN_TTL_S,
                is_administrator: false,
            });
        };
        Ok(Welcome {
            is_administrator: self.directory().is_administrator(&user),
            user: user.to_string(),
            token,
            ttl_s,
        })
    }

    /// Waits briefly for a condition to become true.
    pub(super) async fn soon(&self, is_true: impl Fn(&Access) -> bool) {
        let until = clock::now() + SOON;
        while !is_true(self) && clock::now() < until {
            tokio::time::sleep(SOON_POLL).await;
        }
    }

    /// Returns the user if the password is correct. Names without a local password are checked against LDAP, if
    /// configured.
    pub(super) async fn check_password(
        &self,
        user: &str,
        password: &str,
        from: IpAddr,
    ) -> std::result::Result<Arc<str>, Denied> {
        match self.check_with_company(user, password, from).await {
            Some(checked) => checked,
            None => self.check_here(user, password, from).await,
        }
    }

    async fn check_here(
        &self,
        user: &str,
        password: &str,
        from: IpAddr,
    ) -> std::result::Result<Arc<str>, Denied> {
        let directory = self.directory();
        let hash = password_of(&directory, user);
        if hash.is_none() && !directory.has_begun() {
            // There is no password to guess yet, so the failure is not counted. Otherwise a script that waits for the
            // first login would be locked out.
            return Err(self.unknown());
        }
        if hash
            .as_ref()
            .is_some_and(|hash| self.passwords.is_known(hash, password))
        {
            return self.unlocked(user);
        }
        let mark = self.passwords.mark(hash.as_ref(), password);
        if self.failures.are_too_many(from, user, &mark) {
            self.logins.note(LoginResult::LockedOut, user, from);
            return Err(Denied::TooManyFailures);
        }
        if self.passwords.verify(hash.clone(), password).await {
            return self.unlocked(user);
        }
        // The user may have been created, or the password set, through another node a moment ago.
        self.catch_up().await;
        let newer = password_of(&self.directory(), user);
        if newer != hash && self.passwords.verify(newer, password).await {
            return self.unlocked(user);
        }
        Err(self.note_refused_login(user, mark, from))
    }

    /// Counts and logs a wrong password.
    pub(super) fn note_refused_login(&self, user: &str, mark: Mark, from: IpAddr) -> Denied {
        self.failures.note(from, user, mark);
        self.logins.note(LoginResult::Refused, user, from);
        tracing::warn!(target: "rnacos::audit", %user, %from, "login failed");
        Denied::NoUser
    }

    /// Checks that a user who has just authenticated is not locked. The lock is not revealed to callers without the
    /// correct password.
    fn unlocked(&self, user: &str) -> std::result::Result<Arc<str>, Denied> {
        let is_locked = self.directory().user(user).is_some_and(|user| user.locked);
        if is_locked {
            Err(Denied::Locked)
        } else {
            Ok(user.into())
        }
    }

    /// The setup code, which is printed to the log of every node and proves access to that log. It is the same on all
    /// nodes. `None` while the cluster has no secret to derive it from, and once an administrator has been created.
    pub fn setup_code(&self) -> Option<String> {
        let directory = self.directory();
        let secret = directory.secret().filter(|_| !directory.has_begun())?;
        let code = domain::model::Md5::of(format!("set-up code of {secret}").as_bytes()).to_string();
        code.get(..12).map(str::to_owned)
    }

    /// True if `code` is the setup code.
    pub fn is_setup_code(&self, code: &str) -> bool {
        self.setup_code().is_some_and(|right| tokens::equal(&right, code))
    }

    /// True once the cluster has had an administrator.
    pub fn has_begun(&self) -> bool {
        self.directory().has_begun()
    }

    /// Verifies the current password of a user before a new one is set.
    ///
    /// # Errors
    /// The password is wrong, or there were too many failed attempts.
    pub async fn confirm_password(&self, user: &str, password: &str, from: IpAddr) -> Result<()> {
        match self.check_password(user, password, from).await {
            Ok(_) => Ok(()),
            Err(Denied::NoUser) => Err(Error::Invalid("the current password is incorrect".to_owned())),
            Err(denied) => Err(denied.into()),
        }
    }

    /// True if the settings of this node decide whether applications need a login, and not the cluster-wide switch.
    pub fn logins_are_set(&self) -> bool {
        self.settings.applications.is_some()
    }
}

impl<'a> Credentials<'a> {
    /// User and password, if both are given.
    pub fn of_login(user: Option<&'a str>, password: Option<&'a str>) -> Option<(&'a str, &'a str)> {
        user.filter(|user| !user.is_empty())
            .zip(password.filter(|password| !password.is_empty()))
    }
}

/// The hash of a local password. External users have none.
pub(super) fn password_of(directory: &Directory, user: &str) -> Option<PasswordHash> {
    let user = directory.user(user)?;
    user.company.is_none().then(|| user.password.clone())
}
