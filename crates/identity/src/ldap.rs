//! Logins through an LDAP directory, such as Active Directory or OpenLDAP.
//!
//! | module | purpose |
//! |---|---|
//! | `query` | queries the directory: finds the entry and verifies the password |
//! | `groups` | reads the groups of the entry |
//! | `connection` | a connection to one server |
//! | `cache` | caches results, so that an application with many processes causes one query |
//! | `single_flight` | makes identical queries wait for the first one, whose result they then find in the cache |
//! | `dn` | compares distinguished names |

mod cache;
mod connection;
mod dn;
mod groups;
mod query;
mod single_flight;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use self::cache::{Cache, Cached};
use self::query::{Directory, DirectoryAnswer, NoAnswer};
use self::single_flight::SingleFlight;
use crate::SetUpError;
use domain::access::CompanyLogin;
use engine::clock;
use engine::settings::Ldap;

/// Timeout of a login, including any waiting.
const WITHIN: Duration = Duration::from_secs(5);

/// Time for which an unresponsive directory is not queried again. Otherwise each login would wait for it.
const BACKOFF: Duration = Duration::from_secs(10);

/// Maximum number of user names with their own [`BACKOFF`]. Additional names are queried at each login.
const FAILED_USERS_MAX: usize = 1_000;

/// Authenticates users against the LDAP directory.
#[derive(Debug)]
pub struct LdapLogins {
    directory: Arc<Directory>,
    cache: Mutex<Cache>,
    single_flight: SingleFlight,
    /// When and why the directory last failed to respond. `None` while it responds.
    silence: Mutex<Option<(Instant, String)>>,
    /// Time of the last failure for individual users, by lower-case name.
    failed_users: Mutex<HashMap<String, Instant>>,
}

/// The result of checking a user name and password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The credentials are valid for the account with this ID, whose login was passed to the caller, now or earlier.
    Proven(Box<str>),
    /// The credentials are invalid.
    Refused,
    /// The directory has just reported that the account that had this name is deleted or disabled.
    Gone,
    /// The directory is unresponsive, and has never verified these credentials.
    Silent,
}

impl LdapLogins {
    /// Creates an authenticator for this directory. Blocks while it reads the files named in the settings.
    ///
    /// # Errors
    /// A file or a filter is invalid.
    pub fn new(settings: &Ldap) -> Result<LdapLogins, SetUpError> {
        Ok(LdapLogins {
            directory: Arc::new(Directory::new(settings)?),
            cache: Mutex::default(),
            single_flight: SingleFlight::default(),
            silence: Mutex::default(),
            failed_users: Mutex::default(),
        })
    }

    /// Verifies a user name and password. If the directory accepts them now, `enter` receives the login and stores any
    /// changes. A login that `enter` rejects is not cached. `id` is the ID of the account that had this name at an
    /// earlier login.
    ///
    /// # Errors
    /// Any error from `enter`.
    ///
    /// # Cancel safety
    /// If cancelled, the next identical request starts again.
    pub async fn check<E>(
        &self,
        user: &str,
        password: &str,
        id: Option<&str>,
        enter: impl AsyncFnOnce(CompanyLogin) -> Result<(), E>,
    ) -> Result<Verdict, E> {
        // IMPORTANT: many directories treat a bind without a password as anonymous, and accept it for any name.
        if password.is_empty() || !is_possible(user) {
            return Ok(Verdict::Refused);
        }
        if let Some(verdict) = self.cached_verdict(user, password) {
            return Ok(verdict);
        }
        let deadline = clock::now() + WITHIN;
        let waiter = self.single_flight.join(self.cache().key_of(user, password));
        let Ok(_turn) = timeout_at(deadline, waiter.turn()).await else {
            return Ok(self.without_answer(user, password));
        };
        // The previous lock holder may have cached the result.
        if let Some(verdict) = self.cached_verdict(user, password) {
            return Ok(verdict);
        }
        if self.is_backing_off(user) {
            return Ok(self.without_answer(user, password));
        }
        match self.directory.ask(user, password, id, deadline).await {
            Ok(DirectoryAnswer::Proven(login)) => {
                self.has_answered();
                let id: Box<str> = login.company.account.id.as_ref().into();
                enter(login).await?;
                self.cache().insert_right(user, password, &id, clock::now());
                Ok(Verdict::Proven(id))
            }
            Ok(refusal @ (DirectoryAnswer::Refused | DirectoryAnswer::Gone)) => {
                self.has_answered();
                self.cache().insert_wrong(user, password, clock::now());
                let is_gone = id.is_some() && refusal == DirectoryAnswer::Gone;
                Ok(if is_gone { Verdict::Gone } else { Verdict::Refused })
            }
            Err(NoAnswer::Busy) => Ok(self.without_answer(user, password)),
            Err(NoAnswer::ForThisUser(why)) => {
                self.has_failed_for(user, &why);
                Ok(self.without_answer(user, password))
            }
            Err(NoAnswer::Silent(why)) => {
                self.has_failed(why);
                Ok(self.without_answer(user, password))
            }
        }
    }

    /// True if the result is known without querying the directory.
    pub fn knows(&self, user: &str, password: &str) -> bool {
        password.is_empty() || !is_possible(user) || self.cached_verdict(user, password).is_some()
    }

    /// Evicts credentials from the cache, because the caller no longer knows their account.
    pub fn forget(&self, user: &str, password: &str) {
        self.cache().forget(user, password);
    }

    /// Why the directory is unresponsive; `None` if it responds, or has not been queried yet.
    pub fn failure(&self) -> Option<String> {
        self.silence().as_ref().map(|(_, why)| why.clone())
    }

    fn cached_verdict(&self, user: &str, password: &str) -> Option<Verdict> {
        match self.cache().get(user, password, clock::now())? {
            Cached::Right(id) => Some(Verdict::Proven(id)),
            Cached::Wrong => Some(Verdict::Refused),
            Cached::Old(_) => None,
        }
    }

    /// The fallback while the directory is unresponsive: its earlier result.
    fn without_answer(&self, user: &str, password: &str) -> Verdict {
        match self.cache().get(user, password, clock::now()) {
            Some(Cached::Right(id) | Cached::Old(id)) => Verdict::Proven(id),
            Some(Cached::Wrong) => Verdict::Refused,
            None => Verdict::Silent,
        }
    }

    fn is_backing_off(&self, user: &str) -> bool {
        let of_all = self.silence().as_ref().map(|(since, _)| *since);
        let of_user = self.failed_users().get(&user.to_lowercase()).copied();
        of_all
            .max(of_user)
            .is_some_and(|since| clock::now() < since + BACKOFF)
    }

    fn has_answered(&self) {
        if self.silence().take().is_some() {
            tracing::info!("LDAP server is available again");
        }
    }

    fn has_failed(&self, why: String) {
        let mut silence = self.silence();
        if silence.as_ref().is_none_or(|(_, before)| *before != why) {
            tracing::warn!(
                "LDAP server is unavailable: {why}. Local users, and users that LDAP authenticated within the last \
                 12 hours, can still log in"
            );
        }
        *silence = Some((clock::now(), why));
    }

    fn has_failed_for(&self, user: &str, why: &str) {
        tracing::warn!("LDAP request for user {user} failed: {why}");
        let (now, mut failed) = (clock::now(), self.failed_users());
        failed.retain(|_, since| now < *since + BACKOFF);
        if failed.len() < FAILED_USERS_MAX {
            failed.insert(user.to_lowercase(), now);
        }
    }

    fn failed_users(&self) -> MutexGuard<'_, HashMap<String, Instant>> {
        self.failed_users.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn silence(&self) -> MutexGuard<'_, Option<(Instant, String)>> {
        self.silence.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// True if a directory could have an account with this name.
fn is_possible(user: &str) -> bool {
    !user.trim().is_empty()
        && user.len() <= domain::access::NAME_BYTES_MAX
        && !user.contains(char::is_control)
}

#[cfg(test)]
mod tests;
