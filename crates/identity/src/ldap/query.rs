//! The LDAP queries of a login.
//!
//! 1. Bind with the service account, and find the entry of the user. Exactly one must match.
//! 2. Bind as this entry with the password.
//! 3. Bind with the service account again, and read the groups.
//!
//! Without a service account, this server builds the DN of the entry, and binds and reads as the user.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use futures_util::future::BoxFuture;
use ldap3::{Scope, SearchEntry, SearchOptions, dn_escape, ldap_escape, parse_filter};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::task::AbortOnDropHandle;

use super::connection::{
    Connection, ENTRY_NOT_FOUND_CODES, ENTRY_UUID, Entry, LdapCallResult, NO_ATTRIBUTES, OBJECT_GUID,
    describe_error, describe_result,
};
use super::groups::{ConfiguredGroups, MEMBER_OF};
use super::lookup::{FoundAccounts, REQUEST_TIMEOUT, accounts_filter, find_accounts};
use crate::SetupError;
use client::http::{Tls, TlsFiles, first_successful_attempt};
use domain::access::{Account, ExternalLogin, ExternalUser, LDAP_LOGIN_SOURCE};
use engine::clock;
use settings::{LdapLogin, LdapUrl};

/// Maximum number of concurrent LDAP queries, since the LDAP server is shared by an entire organisation.
const CONCURRENT_LDAP_QUERIES_MAX: usize = 16;

/// LDAP result codes for a server that cannot respond now, or not over this connection.
const UNAVAILABLE_CODES: [u32; 8] = [1, 2, 3, 8, 13, 51, 52, 80];

/// The subset of [`UNAVAILABLE_CODES`] that may be specific to one user's entry, for example if another service
/// verifies that user's password.
const ENTRY_SPECIFIC_ERROR_CODES: [u32; 2] = [1, 80];

/// LDAP result codes for exceeding the size limit, and for an invalid attribute value.
const SIZE_LIMIT_EXCEEDED: u32 = 4;
const INVALID_ATTRIBUTE_SYNTAX: u32 = 21;

/// Messages of Active Directory for a disabled and an expired account, and of 389 Directory Server for a disabled one.
const DISABLED_ACCOUNT_MESSAGES: [&str; 3] = ["data 533", "data 701", "Account inactivated"];

/// The LDAP server's result for a user name and password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum LdapQueryResult {
    /// The credentials are valid for this account.
    Authenticated(ExternalLogin),
    /// The credentials are invalid.
    Refused,
    /// The account previously known under this user name is missing.
    AccountRemoved,
    /// The directory has rejected the login, because the account is disabled.
    AccountDisabled,
}

/// Reason why a query has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum LdapQueryError {
    /// Too many queries are in progress.
    Busy,
    /// The LDAP server is unresponsive, or its response is invalid.
    Unavailable(String),
    /// The query failed for this user's entry, and may succeed for others.
    UserSpecific(String),
}

/// Client for the LDAP directory.
#[derive(Debug)]
pub(super) struct LdapClient {
    settings: settings::Ldap,
    tls: Option<Tls>,
    groups: ConfiguredGroups,
    permits: Arc<Semaphore>,
    /// The LDAP server that responded last, which is tried first.
    preferred_server: AtomicUsize,
}

/// Credentials to be verified by the LDAP servers.
struct LoginQuery {
    user: String,
    password: String,
    /// ID of the account that had this name at an earlier login.
    id: Option<String>,
    /// Whether the LDAP query got as far as the user's entry. A later failure may be specific to this entry.
    has_reached_entry: AtomicBool,
}

impl LdapClient {
    pub(super) fn new(settings: &settings::Ldap) -> Result<LdapClient, SetupError> {
        let uses_tls = settings.starttls || settings.urls.iter().any(|url| url.is_tls);
        let files = TlsFiles {
            ca_file: settings.authorities.clone(),
            ..TlsFiles::default()
        };
        let tls = uses_tls.then(|| Tls::new(&files)).transpose();
        let filters = match &settings.login {
            LdapLogin::Search { filter, password, .. } => {
                password.read().map_err(|error| SetupError(error.to_string()))?;
                [Some(filter), settings.group_filter.as_ref()]
            }
            LdapLogin::Direct { filter, .. } => [filter.as_ref(), settings.group_filter.as_ref()],
        };
        for filter in filters.into_iter().flatten() {
            let example = filter.replace("%s", "x");
            parse_filter(&example)
                .map_err(|()| SetupError(format!("{filter} is not a valid LDAP filter")))?;
        }
        Ok(LdapClient {
            tls: tls.map_err(|error| SetupError(error.to_string()))?,
            groups: ConfiguredGroups::new(settings)?,
            settings: settings.clone(),
            permits: Arc::new(Semaphore::new(CONCURRENT_LDAP_QUERIES_MAX)),
            preferred_server: AtomicUsize::new(0),
        })
    }

    /// Verifies a user name and password. `id` is the ID of the account that had this name at an earlier login.
    pub(super) async fn authenticate(
        self: &Arc<Self>,
        user: &str,
        password: &str,
        id: Option<&str>,
        deadline: Instant,
    ) -> Result<LdapQueryResult, LdapQueryError> {
        let permit = timeout_at(deadline, Arc::clone(&self.permits).acquire_owned()).await;
        let Ok(Ok(permit)) = permit else {
            return Err(LdapQueryError::Busy);
        };
        let question = Arc::new(LoginQuery {
            user: user.to_owned(),
            password: password.to_owned(),
            id: id.map(str::to_owned),
            has_reached_entry: AtomicBool::new(false),
        });
        let here = Arc::clone(self);
        let asked = Arc::clone(&question);
        // The LDAP library panics on some malformed responses. That must abort only this query.
        let query = AbortOnDropHandle::new(tokio::task::spawn(async move {
            let _permit = permit;
            here.query_servers(&asked, deadline).await
        }));
        let response = query
            .await
            .unwrap_or_else(|_| Err("malformed response".to_owned()));
        response.map_err(|reason| {
            if question.has_reached_entry.load(Ordering::Relaxed) {
                LdapQueryError::UserSpecific(reason)
            } else {
                LdapQueryError::Unavailable(reason)
            }
        })
    }

    pub(super) fn has_service_account(&self) -> bool {
        matches!(self.settings.login, LdapLogin::Search { .. })
    }

    /// Looks up accounts by their IDs, on the first server that responds for all of them.
    pub(super) async fn look_up_accounts(&self, ids: &[String]) -> LdapCallResult<FoundAccounts> {
        let LdapLogin::Search { filter, .. } = &self.settings.login else {
            return Err("RNACOS_LDAP_BIND_DN is not set".to_owned());
        };
        let mut servers: Vec<_> = self.settings.urls.iter().collect();
        servers.rotate_left(self.preferred_server.load(Ordering::Relaxed));

        let mut failures = Vec::new();
        for url in servers {
            match self.look_up_on_server(url, filter, ids).await {
                Ok(found) => return Ok(found),
                Err(reason) => failures.push(format!("{url}: {reason}")),
            }
        }
        Err(failures.join("; "))
    }

    async fn look_up_on_server(
        &self,
        url: &LdapUrl,
        filter: &str,
        ids: &[String],
    ) -> LdapCallResult<FoundAccounts> {
        let mut connection = Connection::open(url, self.settings.starttls, self.tls.as_ref()).await?;
        let bound = timeout(REQUEST_TIMEOUT, self.bind_service_account(&mut connection)).await;
        bound.map_err(|_| "request timed out".to_owned())??;
        find_accounts(&mut connection, &self.settings.user_base, filter, ids).await
    }

    /// Queries the servers in order. If one does not respond within its part of the timeout, the next one is queried in
    /// parallel.
    async fn query_servers(
        &self,
        question: &LoginQuery,
        deadline: Instant,
    ) -> LdapCallResult<LdapQueryResult> {
        let mut servers: Vec<_> = self.settings.urls.iter().enumerate().collect();
        servers.rotate_left(self.preferred_server.load(Ordering::Relaxed));
        let shares = u32::try_from(servers.len() + 1).unwrap_or(u32::MAX);
        let share = deadline.saturating_duration_since(clock::now()) / shares;
        let mut attempts = Vec::new();
        for (at, url) in servers {
            attempts.push(async move {
                let response = timeout_at(deadline, self.query_server(url, question)).await;
                let response = response.unwrap_or_else(|_| Err("request timed out".to_owned()));
                response
                    .map(|response| (at, response))
                    .map_err(|reason| format!("{url}: {reason}"))
            });
        }
        let (at, response) = first_successful_attempt(attempts, share)
            .await
            .map_err(|mut failures| {
                // Sort the failures, so that the error message is stable: each distinct message is logged.
                failures.sort_unstable();
                failures.join("; ")
            })?;
        self.preferred_server.store(at, Ordering::Relaxed);
        Ok(response)
    }

    fn query_server<'a>(
        &'a self,
        url: &'a LdapUrl,
        question: &'a LoginQuery,
    ) -> BoxFuture<'a, LdapCallResult<LdapQueryResult>> {
        Box::pin(async move {
            let mut connection = Connection::open(url, self.settings.starttls, self.tls.as_ref()).await?;
            match &self.settings.login {
                LdapLogin::Search { filter, .. } => {
                    self.search_and_bind(&mut connection, filter, question).await
                }
                LdapLogin::Direct { dns, filter } => {
                    self.bind_directly(&mut connection, dns, filter.as_deref(), question)
                        .await
                }
            }
        })
    }

    async fn search_and_bind(
        &self,
        connection: &mut Connection,
        filter: &str,
        question: &LoginQuery,
    ) -> LdapCallResult<LdapQueryResult> {
        self.bind_service_account(connection).await?;
        let named = filter.replace("%s", &ldap_escape(&*question.user));
        let attributes = name_attributes(filter);
        let found = find_user_entry(
            connection,
            &self.settings.user_base,
            Scope::Subtree,
            &named,
            &attributes,
        );
        let Some(entry) = found.await? else {
            return self
                .resolve_unknown_user(connection, filter, question.id.as_deref())
                .await;
        };
        question.has_reached_entry.store(true, Ordering::Relaxed);
        if let Some(rejection) = bind(connection, &entry.0.dn, question).await? {
            // The user name may have been reassigned to another account since the last login.
            let is_known = entry.id() == question.id;
            return Ok(if is_known {
                rejection
            } else {
                LdapQueryResult::Refused
            });
        }
        self.bind_service_account(connection).await?;
        let groups = self.groups.groups_for_entry(connection, &entry).await?;
        Ok(self.build_login(&entry, &attributes, &groups))
    }

    async fn bind_directly(
        &self,
        connection: &mut Connection,
        patterns: &[String],
        filter: Option<&str>,
        question: &LoginQuery,
    ) -> LdapCallResult<LdapQueryResult> {
        let filter = filter.unwrap_or("(objectClass=*)");
        let filter = filter.replace("%s", &ldap_escape(&*question.user));
        let mut rejected = LdapQueryResult::Refused;
        for pattern in patterns {
            let dn = pattern.replace("%s", &dn_escape(&*question.user));
            let attributes = name_attributes(pattern);
            match bind(connection, &dn, question).await? {
                Some(LdapQueryResult::Refused) => continue,
                Some(gone) => {
                    rejected = gone;
                    continue;
                }
                None => {}
            }
            // Read only the entry whose DN was used in the bind. A subtree search could find another entry with the
            // same name.
            if let Some(entry) = find_user_entry(connection, &dn, Scope::Base, &filter, &attributes).await? {
                let groups = self.groups.groups_for_entry(connection, &entry).await?;
                return Ok(self.build_login(&entry, &attributes, &groups));
            }
            tracing::warn!(
                "the password of {dn} is correct, but the entry does not match {filter} or the user has no \
                 permission to read it"
            );
        }
        Ok(rejected)
    }

    /// Determines the result for a user name that has no LDAP entry. The account is looked up by ID, because it may
    /// have been renamed rather than deleted.
    async fn resolve_unknown_user(
        &self,
        connection: &mut Connection,
        filter: &str,
        id: Option<&str>,
    ) -> LdapCallResult<LdapQueryResult> {
        let Some(id) = id else {
            return Ok(LdapQueryResult::Refused);
        };
        let filter = accounts_filter(&[id], filter);
        let search = connection.ldap.search(
            &self.settings.user_base,
            Scope::Subtree,
            &filter,
            vec![NO_ATTRIBUTES],
        );
        let ldap3::SearchResult(entries, result) = search.await.map_err(describe_error)?;
        Ok(if result.rc == 0 && entries.is_empty() {
            LdapQueryResult::AccountRemoved
        } else {
            LdapQueryResult::Refused
        })
    }

    /// Binds with the service account. Without one, the connection stays bound as the user.
    async fn bind_service_account(&self, connection: &mut Connection) -> LdapCallResult<()> {
        let LdapLogin::Search { dn, password, .. } = &self.settings.login else {
            return Ok(());
        };
        let password = password.clone();
        let password = engine::blocking::spawn_blocking(move || password.read()).await;
        let password = password.map_err(|error| error.to_string())?;
        let password = password.map_err(|error| error.to_string())?;
        let bound = connection
            .ldap
            .simple_bind(dn, password.expose())
            .await
            .map_err(describe_error)?;
        match bound.rc {
            0 => Ok(()),
            _ => Err(format!(
                "bind as RNACOS_LDAP_BIND_DN was rejected ({})",
                describe_result(&bound)
            )),
        }
    }

    /// Builds the login for an entry whose password is valid. The name comes from the first of these attributes that is
    /// present.
    fn build_login(&self, entry: &Entry, attributes: &[&str], groups: &HashSet<&str>) -> LdapQueryResult {
        let first_of = |names: &[&str]| {
            names
                .iter()
                .find_map(|name| entry.string_values(name).into_iter().next())
        };
        let lacks = |names: &[&str]| {
            let dn = &entry.0.dn;
            let names = names.join(" or ");
            tracing::warn!("rejected login: attribute {names} of {dn} is missing or not readable");
            LdapQueryResult::Refused
        };
        let Some(id) = entry.id() else {
            return lacks(&[ENTRY_UUID, OBJECT_GUID]);
        };
        let Some(user) = first_of(attributes) else {
            return lacks(attributes);
        };
        let shown = first_of(&["displayName", "cn"]).unwrap_or_else(|| user.clone());
        let roles = self
            .settings
            .roles
            .roles_for_member(|group| groups.contains(group));
        LdapQueryResult::Authenticated(ExternalLogin {
            user: user.to_lowercase().into(),
            external: ExternalUser {
                account: Account {
                    source: LDAP_LOGIN_SOURCE.into(),
                    id: id.into(),
                    name: truncate_name(&shown).into(),
                },
                roles: roles.into_iter().map(Arc::from).collect(),
                groups_missing: false,
                login_ms: clock::wall_ms(),
                is_deactivated: false,
                is_login_disabled: false,
            },
        })
    }
}

/// Finds the single matching entry, with the attributes that may contain its name.
async fn find_user_entry(
    connection: &mut Connection,
    base: &str,
    scope: Scope,
    filter: &str,
    names: &[&str],
) -> LdapCallResult<Option<Entry>> {
    let attributes = [names, &["cn", "displayName", ENTRY_UUID, OBJECT_GUID, MEMBER_OF]].concat();
    let ldap = &mut connection.ldap;
    // A limit of two entries is enough to detect an ambiguous match.
    ldap.with_search_options(SearchOptions::new().sizelimit(2));
    let found = ldap
        .search(base, scope, filter, attributes)
        .await
        .map_err(describe_error)?;
    let ldap3::SearchResult(mut entries, result) = found;
    if entries.len() > 1 || result.rc == SIZE_LIMIT_EXCEEDED {
        tracing::warn!("rejected login: multiple LDAP entries match {filter}");
        return Ok(None);
    }
    match result.rc {
        0 => Ok(entries.pop().map(|entry| Entry(SearchEntry::construct(entry)))),
        INVALID_ATTRIBUTE_SYNTAX => Ok(None),
        code if !ENTRY_NOT_FOUND_CODES.contains(&code) => Err(describe_result(&result)),
        // Some directories also return a "not found" code for an unknown name.
        _ if scope == Scope::Subtree && connection.is_entry_missing(base).await? => Err(format!(
            "RNACOS_LDAP_USER_BASE_DN is {base}, but that entry does not exist or is not visible to \
             RNACOS_LDAP_BIND_DN ({})",
            describe_result(&result)
        )),
        _ => Ok(None),
    }
}

/// The attributes that a filter or DN compares with the user name, in order of appearance.
fn name_attributes(pattern: &str) -> Vec<&str> {
    let names = pattern.match_indices("=%s").map(|(at, _)| {
        let name = pattern[..at].rsplit(['(', ',', '+']).next().unwrap_or_default();
        name.split([':', '~']).next().unwrap_or_default().trim()
    });
    names.collect()
}

/// Verifies a password by binding. `None` if the directory accepts it.
async fn bind(
    connection: &mut Connection,
    dn: &str,
    question: &LoginQuery,
) -> LdapCallResult<Option<LdapQueryResult>> {
    let bound = connection
        .ldap
        .simple_bind(dn, &question.password)
        .await
        .map_err(describe_error)?;
    if bound.rc == 0 || ENTRY_SPECIFIC_ERROR_CODES.contains(&bound.rc) {
        question.has_reached_entry.store(true, Ordering::Relaxed);
    }
    match bound.rc {
        0 => Ok(None),
        code if UNAVAILABLE_CODES.contains(&code) => Err(describe_result(&bound)),
        _ if DISABLED_ACCOUNT_MESSAGES
            .iter()
            .any(|text| bound.text.contains(text)) =>
        {
            Ok(Some(LdapQueryResult::AccountDisabled))
        }
        _ => Ok(Some(LdapQueryResult::Refused)),
    }
}

/// Truncates a display name to the maximum length.
fn truncate_name(name: &str) -> &str {
    name.get(..name.floor_char_boundary(128)).unwrap_or_default()
}
