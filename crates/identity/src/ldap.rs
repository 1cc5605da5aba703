//! Logins through an LDAP directory, such as Active Directory or OpenLDAP.
//!
//! | module | purpose |
//! |---|---|
//! | `query` | queries the directory: finds the entry and verifies the password |
//! | `groups` | reads the groups of the entry |
//! | `lookup` | finds accounts by their IDs, to detect those that were deleted or disabled |
//! | `connection` | a connection to one server |
//! | `cache` | caches results, so that an application with many processes causes one query |
//! | `single_flight` | makes identical queries wait for the first one, whose result they then find in the cache |
//! | `dn` | compares distinguished names |

mod cache;
mod connection;
mod dn;
mod groups;
mod lookup;
mod query;
mod single_flight;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};
use tokio_util::task::AbortOnDropHandle;

use self::cache::{Cache, CachedResult};
pub use self::lookup::{AccountState, FoundAccounts};
use self::query::{LdapClient, LdapQueryError, LdapQueryResult};
use self::single_flight::SingleFlight;
use crate::SetupError;
use domain::access::ExternalLogin;
use engine::clock;
use settings::Ldap;

/// Timeout of a login, including any waiting.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Time for which an unresponsive LDAP server is not queried again. Otherwise each login would wait for it.
const LDAP_RETRY_BACKOFF: Duration = Duration::from_secs(10);

/// Maximum number of users whose failed LDAP queries are tracked for [`LDAP_RETRY_BACKOFF`]. Additional users are
/// queried at each login.
const FAILED_USERS_MAX: usize = 1_000;

/// Authenticates users against the LDAP directory.
#[derive(Debug)]
pub struct LdapAuthenticator {
    directory: Arc<LdapClient>,
    cache: Mutex<Cache>,
    single_flight: SingleFlight,
    /// When and why the LDAP server last failed to respond. `None` while it responds.
    last_failure: Mutex<Option<(Instant, String)>>,
    /// Time of the last failure for individual users, by lower-case name.
    failed_users: Mutex<HashMap<String, Instant>>,
}

/// The result of checking a user name and password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LdapOutcome {
    /// The credentials are valid for the account with this ID. Its login data was passed to the `enter` callback, in
    /// this call or an earlier one.
    Authenticated(Box<str>),
    /// The credentials are invalid.
    Refused,
    /// The LDAP server has just reported that the account previously known under this user name is missing.
    AccountRemoved,
    /// The LDAP server has just rejected the login of that account, because it is disabled.
    AccountDisabled,
    /// The LDAP server is unresponsive, and has never verified these credentials.
    Unavailable,
}

impl LdapAuthenticator {
    /// Creates an authenticator for this directory. Blocks while it reads the files named in the settings.
    ///
    /// # Errors
    /// A file or a filter is invalid.
    pub fn new(settings: &Ldap) -> Result<LdapAuthenticator, SetupError> {
        Ok(LdapAuthenticator {
            directory: Arc::new(LdapClient::new(settings)?),
            cache: Mutex::default(),
            single_flight: SingleFlight::default(),
            last_failure: Mutex::default(),
            failed_users: Mutex::default(),
        })
    }

    /// Verifies a user name and password. If the LDAP server is queried and accepts them, the `enter` callback receives
    /// the login and stores any changes to the account. A login that `enter` rejects is not cached. `id` is the ID of
    /// the account that had this name at an earlier login.
    ///
    /// # Errors
    /// Any error from `enter`.
    ///
    /// # Cancel safety
    /// If cancelled, the next identical request starts again.
    pub async fn check_credentials<E>(
        &self,
        user: &str,
        password: &str,
        id: Option<&str>,
        enter: impl AsyncFnOnce(ExternalLogin) -> Result<(), E>,
    ) -> Result<LdapOutcome, E> {
        // IMPORTANT: many directories treat a bind without a password as anonymous, and accept it for any name.
        if password.is_empty() || !is_valid_user_name(user) {
            return Ok(LdapOutcome::Refused);
        }
        if let Some(verdict) = self.cached_outcome(user, password) {
            return Ok(verdict);
        }
        let deadline = clock::now() + LOGIN_TIMEOUT;
        let waiter = self
            .single_flight
            .join(self.cache.lock().cache_key(user, password));
        let Ok(_turn) = timeout_at(deadline, waiter.acquire()).await else {
            return Ok(self.fallback_outcome(user, password));
        };
        // The previous lock holder may have cached the result.
        if let Some(verdict) = self.cached_outcome(user, password) {
            return Ok(verdict);
        }
        if self.is_backing_off(user) {
            return Ok(self.fallback_outcome(user, password));
        }
        match self.directory.authenticate(user, password, id, deadline).await {
            Ok(LdapQueryResult::Authenticated(login)) => {
                self.record_success();
                let id: Box<str> = login.external.account.id.as_ref().into();
                enter(login).await?;
                self.cache.lock().insert_valid(user, password, &id, clock::now());
                Ok(LdapOutcome::Authenticated(id))
            }
            Ok(rejection) => {
                self.record_success();
                self.cache.lock().insert_invalid(user, password, clock::now());
                Ok(match (rejection, id) {
                    (LdapQueryResult::AccountRemoved, Some(_)) => LdapOutcome::AccountRemoved,
                    (LdapQueryResult::AccountDisabled, Some(_)) => LdapOutcome::AccountDisabled,
                    _ => LdapOutcome::Refused,
                })
            }
            Err(LdapQueryError::Busy) => Ok(self.fallback_outcome(user, password)),
            Err(LdapQueryError::UserSpecific(reason)) => {
                self.record_user_failure(user, &reason);
                Ok(self.fallback_outcome(user, password))
            }
            Err(LdapQueryError::Unavailable(reason)) => {
                self.record_failure(reason);
                Ok(self.fallback_outcome(user, password))
            }
        }
    }

    /// True if a service account is configured, which [`LdapAuthenticator::look_up_accounts`] needs.
    pub fn has_service_account(&self) -> bool {
        self.directory.has_service_account()
    }

    /// Looks up accounts by their IDs. An account that is not in the result was deleted, is hidden from the service
    /// account, or no longer matches the user filter.
    ///
    /// # Errors
    /// No server has given a complete response. This has no effect on logins.
    pub async fn look_up_accounts(&self, ids: Vec<String>) -> Result<FoundAccounts, String> {
        let directory = Arc::clone(&self.directory);
        // The LDAP library panics on some malformed responses. That must abort only this lookup.
        let lookup = tokio::task::spawn(async move { directory.look_up_accounts(&ids).await });
        let response = AbortOnDropHandle::new(lookup).await;
        response.unwrap_or_else(|_| Err("malformed response".to_owned()))
    }

    /// True if the result for these credentials is cached, so that no LDAP query is needed.
    pub fn is_cached(&self, user: &str, password: &str) -> bool {
        password.is_empty() || !is_valid_user_name(user) || self.cached_outcome(user, password).is_some()
    }

    /// True if the LDAP server has recently accepted these credentials.
    pub fn is_cached_as_valid(&self, user: &str, password: &str) -> bool {
        matches!(
            self.cached_outcome(user, password),
            Some(LdapOutcome::Authenticated(_))
        )
    }

    /// Evicts credentials from the cache, whether they were accepted or refused.
    pub fn evict_credentials(&self, user: &str, password: &str) {
        self.cache.lock().evict_credentials(user, password);
    }

    /// Makes the next check of valid credentials query the LDAP server. They remain a fallback for an outage.
    pub fn expire_credentials(&self, user: &str, password: &str) {
        self.cache.lock().expire_credentials(user, password);
    }

    /// Why the LDAP server is unresponsive; `None` if it responds, or has not been queried yet.
    pub fn unavailability_reason(&self) -> Option<String> {
        self.last_failure
            .lock()
            .as_ref()
            .map(|(_, reason)| reason.clone())
    }

    fn cached_outcome(&self, user: &str, password: &str) -> Option<LdapOutcome> {
        match self.cache.lock().get(user, password, clock::now())? {
            CachedResult::Valid(id) => Some(LdapOutcome::Authenticated(id)),
            CachedResult::Invalid => Some(LdapOutcome::Refused),
            CachedResult::Stale(_) => None,
        }
    }

    /// Returns the cached result, as a fallback while the LDAP server is unresponsive.
    fn fallback_outcome(&self, user: &str, password: &str) -> LdapOutcome {
        match self.cache.lock().get(user, password, clock::now()) {
            Some(CachedResult::Valid(id) | CachedResult::Stale(id)) => LdapOutcome::Authenticated(id),
            Some(CachedResult::Invalid) => LdapOutcome::Refused,
            None => LdapOutcome::Unavailable,
        }
    }

    fn is_backing_off(&self, user: &str) -> bool {
        let of_all = self.last_failure.lock().as_ref().map(|(since, _)| *since);
        let of_user = self.failed_users.lock().get(&user.to_lowercase()).copied();
        of_all
            .max(of_user)
            .is_some_and(|since| clock::now() < since + LDAP_RETRY_BACKOFF)
    }

    fn record_success(&self) {
        if self.last_failure.lock().take().is_some() {
            tracing::info!("LDAP server is available again");
        }
    }

    fn record_failure(&self, reason: String) {
        let mut silence = self.last_failure.lock();
        if silence.as_ref().is_none_or(|(_, before)| *before != reason) {
            tracing::warn!(
                "LDAP server is unavailable: {reason}. Local users, and users that LDAP authenticated within the last \
                 12 hours, can still log in"
            );
        }
        *silence = Some((clock::now(), reason));
    }

    fn record_user_failure(&self, user: &str, reason: &str) {
        tracing::warn!("LDAP request for user {user} failed: {reason}");
        let now = clock::now();
        let mut failed = self.failed_users.lock();
        failed.retain(|_, since| now < *since + LDAP_RETRY_BACKOFF);
        if failed.len() < FAILED_USERS_MAX {
            failed.insert(user.to_lowercase(), now);
        }
    }
}

/// True if an LDAP directory could have an account with this name.
fn is_valid_user_name(user: &str) -> bool {
    !user.trim().is_empty()
        && user.len() <= domain::access::NAME_BYTES_MAX
        && !user.contains(char::is_control)
}

#[cfg(test)]
mod tests;
