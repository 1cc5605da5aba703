//! Access control: logins, tokens and permissions.
//!
//! Three areas can be protected separately (docs/guides/users-and-permissions.md): applications, administration, and
//! access control itself. An adapter collects [`Credentials`], turns them into an [`Identity`], and checks the
//! permission for each resource that a request uses. Users, roles and permissions are part of the replicated state, so
//! every node decides by itself.
//!
//! An empty state has no users and no rules, and would allow everything. So until the state is loaded, every area
//! requires a login, and no credentials are valid except those of a local command.

pub mod account_lookups;
pub mod accounts;
pub mod api_tokens;
pub mod audit;
pub mod cluster_wide;
pub mod connection_credentials;
pub mod effective_permissions;
pub mod external_accounts;
pub mod injected_bugs;
mod local_commands;
mod local_tokens;
pub mod login_history;
mod login_limiter;
mod logouts;
mod password_changes;
pub mod password_login;
mod password_verification;
pub mod permission_recheck;
mod permissions;
pub mod public_passwords;
mod rejection_reasons;
mod removals;
mod removed_accounts;
pub mod secret_permissions;
pub mod setup_code;
pub mod sso;
pub(super) mod tokens;
pub mod unapproved_writes;
pub mod unauthorized_requests;
pub mod user_list;

use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

pub use crate::base::caller::{ApiArea, Identity};
use crate::base::caller::{Authorization, LoginRequirement};
use crate::base::dependencies::SharedDependencies;
use crate::base::read_index::ReadIndexBatcher;
use crate::base::readiness::Readiness;
use crate::base::replicated_log::ReplicatedLog;
use accounts::Accounts;
pub use domain::access::AccessDenied;
use domain::access::{
    ADMINISTRATOR_ROLE, Action, Directory, Kind, MissingPermission, Resource, TokenError, TokenHash,
    VisibilityFilter, constant_time_eq,
};
use domain::state::Reader;
use engine::clock;
use engine::secret_keys::KeyRing;
use engine::tls::Reloadable;
use login_history::LoginHistory;
use login_limiter::LoginFailureLimiter;
use password_verification::PasswordVerifier;
pub use permissions::CallerPermissions;
use settings::{AuthMode, Exposure};
pub use sso::{CallbackParams, LOGIN_COOKIE_TTL_S};
use tokens::TokenCache;
use unapproved_writes::UnapprovedWrites;
use unauthorized_requests::UnauthorizedRequestLog;

/// Timeout for catching up with the leader before a request is denied. Without a leader, this node decides from its
/// local state.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(300);

/// Access control of a node.
#[derive(Debug)]
pub struct Access {
    /// Manages users, roles, permissions and API tokens.
    pub accounts: Accounts,
    log: ReplicatedLog,
    /// The replicated state.
    pub state: Arc<Reader>,
    readiness: Arc<Readiness>,
    /// Batches the ReadIndex requests with which this node catches up before it denies a request.
    read_index: ReadIndexBatcher,
    /// The access settings of this node.
    pub settings: settings::Access,
    tokens: TokenCache,
    passwords: PasswordVerifier,
    failures: LoginFailureLimiter,
    /// Log of requests that were rejected, or would be if authentication were required.
    pub unauthorized_requests: UnauthorizedRequestLog,
    /// Writes of applications that an approval rule has rejected.
    pub unapproved_writes: UnapprovedWrites,
    logins: LoginHistory,
    /// Tokens for CLI commands that run on this node's machine.
    local_tokens: local_tokens::LocalTokens,
    /// Administrators whose password is publicly known.
    pub public_passwords: public_passwords::PublicPasswords,
    /// Authenticates external accounts.
    external_auth: external_accounts::ExternalAuthenticator,
}

/// The unverified credentials that a client sends.
#[derive(Clone, Copy, Default)]
pub struct Credentials<'a> {
    /// A token from a login, or an API token.
    pub token: Option<&'a str>,
    /// User and password, in place of a token.
    pub login: Option<(&'a str, &'a str)>,
    /// Value of the header named by `RNACOS_SERVER_IDENTITY_KEY`.
    pub server_identity: Option<&'a str>,
}

/// The authentication or permission that a request requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessRequirement<'a> {
    /// No authentication is required.
    Nothing,
    /// Any authenticated user is allowed.
    Login,
    /// Permission for an action on a resource.
    Resource(Resource<'a>, Action),
    /// Permission to read at least one resource of a kind in a namespace and, optionally, a group. Results are filtered
    /// to what the client may read.
    AnyOf(Kind, &'a str, Option<&'a str>),
    /// The administrator role is required.
    Administrator,
}

impl Access {
    /// Creates the access control service.
    pub fn new(
        shared: &SharedDependencies,
        settings: settings::Access,
        external_auth: external_accounts::ExternalAuthenticator,
        key_file: Arc<Reloadable<KeyRing>>,
    ) -> Access {
        Access {
            accounts: Accounts::new(shared, &settings),
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            readiness: Arc::clone(&shared.readiness),
            read_index: ReadIndexBatcher::default(),
            tokens: TokenCache::new(Arc::clone(&shared.clock), key_file),
            passwords: PasswordVerifier::new(),
            failures: LoginFailureLimiter::new(settings.failures_per_minute),
            unauthorized_requests: UnauthorizedRequestLog::default(),
            unapproved_writes: UnapprovedWrites::new(Arc::clone(&shared.state)),
            logins: LoginHistory::default(),
            local_tokens: local_tokens::LocalTokens::default(),
            public_passwords: public_passwords::PublicPasswords::new(Arc::clone(&shared.state)),
            external_auth,
            settings,
        }
    }

    /// Whether requests to this API area require authentication.
    pub fn requires_auth(&self, area: ApiArea) -> bool {
        match self.login_requirement(area) {
            LoginRequirement::Never => false,
            LoginRequirement::Always => true,
            requirement => requirement.is_required(&self.state.borrow_access_directory()),
        }
    }

    fn login_requirement(&self, area: ApiArea) -> LoginRequirement {
        if !self.readiness.has_loaded_state() {
            return LoginRequirement::Always;
        }
        match area {
            ApiArea::Applications if self.always_requires_application_logins() => LoginRequirement::Always,
            ApiArea::Applications => LoginRequirement::BySwitch,
            ApiArea::Administration => match self.settings.administration {
                AuthMode::Never => LoginRequirement::Never,
                AuthMode::FromFirstAdministrator => self.automatic_administration_requirement(),
                AuthMode::Always => LoginRequirement::Always,
            },
            ApiArea::Access if self.settings.access => LoginRequirement::Always,
            ApiArea::Access => LoginRequirement::Never,
        }
    }

    /// The admin API reaches the same data as the application API, so it is never open while that one is closed.
    fn automatic_administration_requirement(&self) -> LoginRequirement {
        // A password in the settings enables authentication, even before the administrator is created.
        if self.settings.first_administrator.is_some() || self.always_requires_application_logins() {
            LoginRequirement::Always
        } else {
            LoginRequirement::WithAdministratorOrSwitch
        }
    }

    /// Whether applications must log in even if the applied state has the switch off.
    fn always_requires_application_logins(&self) -> bool {
        self.settings.requires_logins()
            || self.settings.exposure == Exposure::BySwitch
            || self.readiness.may_have_unapplied_switch()
    }

    /// Whether this node has the cluster's users and rules. Until then, every request needs a login.
    pub(crate) fn has_loaded_state(&self) -> bool {
        self.readiness.has_loaded_state()
    }

    /// Checks that this node can verify credentials.
    fn check_state_loaded(&self) -> Result<(), AccessDenied> {
        if self.readiness.has_loaded_state() {
            Ok(())
        } else {
            Err(AccessDenied::Starting)
        }
    }

    /// Whether the token is that of a command on this node's machine. These are valid without a loaded state.
    pub fn is_local_token(&self, token: &str) -> bool {
        self.local_tokens.is_valid(token)
    }

    /// Runs the access check of a request that may write. `check` also returns whether the request uses a
    /// password instead of a token. The returned authorization identifies the access control data that the
    /// check used, for [`Caller::authorization`].
    ///
    /// [`Caller::authorization`]: crate::Caller::authorization
    pub async fn authorize_write<Refusal, Check>(
        &self,
        area: ApiArea,
        check: impl Fn() -> Check,
    ) -> Result<(Identity, Option<Authorization>), Refusal>
    where
        Check: Future<Output = Result<(Identity, bool), Refusal>>,
    {
        let requirement = self.login_requirement(area);
        loop {
            let directory = self.state.access_directory();
            let (who, by_password) = check().await?;
            if requirement == LoginRequirement::Never {
                return Ok((who, None));
            }
            // The check reads the access control data several times. If the data changed in between, the check may have
            // seen different revisions and must be repeated.
            if directory.revision() == self.state.access_revision() {
                return Ok((
                    who,
                    Some(Authorization {
                        directory,
                        requirement,
                        by_password,
                    }),
                ));
            }
        }
    }

    /// True while a console must ask the user to create the first administrator.
    pub fn needs_first_administrator(&self) -> bool {
        self.requires_auth(ApiArea::Access)
            && self.missing_administrator_error() == Some(AccessDenied::NoAdministrator)
    }

    /// Why no user can log in, if the cluster has no administrator. One that the settings name is about to be created.
    pub fn missing_administrator_error(&self) -> Option<AccessDenied> {
        if self.state.borrow_access_directory().has_administrator() {
            None
        } else if self.settings.first_administrator.is_some() {
            Some(AccessDenied::Starting)
        } else {
            Some(AccessDenied::NoAdministrator)
        }
    }

    /// Whether this node must wait for the administrator that its settings name, or for the secret that signs tokens.
    pub(crate) fn is_preparing_logins(&self) -> bool {
        match self.missing_administrator_error() {
            Some(denied) => denied == AccessDenied::Starting,
            None => self.current_token_keys().is_none(),
        }
    }

    /// Authenticates a client. Missing credentials yield [`Identity::Anonymous`]; invalid ones are an error.
    ///
    /// # Errors
    /// The credentials are invalid.
    pub async fn authenticate(
        &self,
        credentials: &Credentials<'_>,
        from: IpAddr,
    ) -> Result<Identity, AccessDenied> {
        if credentials.token.is_some_and(|token| self.is_local_token(token)) {
            return Ok(Identity::LocalCli);
        }
        self.check_state_loaded()?;
        if self.has_server_identity(credentials) {
            return Ok(Identity::Server);
        }
        if let Some(token) = credentials.token {
            return match TokenHash::from_token(token) {
                Some(hash) => self.api_token_identity(&hash),
                None => match self.token_login(token) {
                    Ok((user, _)) => Ok(Identity::User(user)),
                    Err(denied @ AccessDenied::Token(_)) => Box::pin(self.authenticate_provider_token(token))
                        .await
                        .unwrap_or(Err(denied)),
                    Err(denied) => Err(denied),
                },
            };
        }
        match credentials.login {
            // Boxed to keep the future small, because most requests have a token or no credentials.
            Some((user, password)) => Box::pin(self.check_password(user, password, from))
                .await
                .map(Identity::User),
            None => Ok(Identity::Anonymous),
        }
    }

    /// The identity that a token represents, whether or not logins are required. [`Identity::Anonymous`] if the token
    /// is invalid.
    pub async fn token_identity(&self, token: Option<&str>, from: IpAddr) -> Identity {
        if token.is_none() {
            return Identity::Anonymous;
        }
        let credentials = Credentials {
            token,
            ..Credentials::default()
        };
        self.authenticate(&credentials, from).await.unwrap_or_default()
    }

    /// True for administrators, and for CLI commands that run on this node's machine.
    pub fn is_administrator(&self, who: &Identity) -> bool {
        match who {
            Identity::Anonymous => false,
            Identity::User(user) => self.state.borrow_access_directory().is_administrator(user),
            _ => self
                .check_permission(who, &AccessRequirement::Administrator)
                .is_ok(),
        }
    }

    /// Checks that a client has the permission that a request requires.
    ///
    /// # Errors
    /// The client is not logged in, or has no permission.
    pub fn check_permission(
        &self,
        who: &Identity,
        needs: &AccessRequirement<'_>,
    ) -> Result<(), AccessDenied> {
        self.check_permission_in_user_directory(|| self.state.borrow_access_directory(), who, needs)
    }

    fn check_permission_in_user_directory<D: Deref<Target = Arc<Directory>>>(
        &self,
        directory: impl FnOnce() -> D,
        who: &Identity,
        needs: &AccessRequirement<'_>,
    ) -> Result<(), AccessDenied> {
        match (needs, who) {
            (AccessRequirement::Nothing, _)
            | (_, Identity::Server | Identity::LocalCli | Identity::RegistrySync) => {
                return Ok(());
            }
            (_, Identity::Anonymous) => return Err(self.unauthenticated_error()),
            (AccessRequirement::Login, _) => return Ok(()),
            (_, Identity::User(_) | Identity::Token(_) | Identity::OidcClient(_)) => {}
        }
        let directory = directory();
        let mut roles = who.roles(&directory);
        let allowed = match needs {
            AccessRequirement::Resource(resource, action) => {
                directory.permits_action(roles, resource, *action)
            }
            AccessRequirement::AnyOf(kind, namespace, group) => {
                let visible = directory.visibility_filter(roles, *kind, Some(namespace));
                visible.is_some_and(|visible| group.is_none_or(|group| visible.allows_any_in_group(group)))
            }
            _ => roles.any(|role| role == ADMINISTRATOR_ROLE),
        };
        if allowed {
            return Ok(());
        }
        Err(AccessDenied::from(match *needs {
            AccessRequirement::Resource(resource, action) => {
                MissingPermission::Exact(action, resource.into())
            }
            AccessRequirement::AnyOf(kind, namespace, group) => {
                MissingPermission::to_list(kind, Some(namespace), group)
            }
            _ => MissingPermission::Administrator,
        }))
    }

    /// Returns a filter for the resources that a client may list, in one namespace or in all. Fails if the client may
    /// read nothing.
    ///
    /// # Errors
    /// Same as [`Access::check_permission`].
    pub fn visibility_filter(
        &self,
        who: &Identity,
        kind: Kind,
        namespace: Option<&str>,
    ) -> Result<VisibilityFilter, AccessDenied> {
        if *who == Identity::Anonymous {
            return Err(self.unauthenticated_error());
        }
        let directory = self.state.access_directory();
        directory
            .visibility_filter(who.roles(&directory), kind, namespace)
            .ok_or_else(|| MissingPermission::to_list(kind, namespace, None).into())
    }

    /// Catches up with the leader before a client is rejected. The user, password or permission may have just
    /// been changed through another node. All waiting requests share one ReadIndex. Returns whether the check
    /// must be repeated.
    pub async fn catch_up_before_denial(&self, credentials: &Credentials<'_>, denied: AccessDenied) -> bool {
        let may_change = match denied {
            AccessDenied::NotAllowed
            | AccessDenied::Missing(_)
            | AccessDenied::NoSecretReadPermission
            | AccessDenied::NoSecretWritePermission
            | AccessDenied::OnlyForApplications => true,
            // Password checks catch up with the leader by themselves, so they are not repeated.
            AccessDenied::NoUser | AccessDenied::Token(TokenError::Expired) => credentials.token.is_some(),
            AccessDenied::NoAdministrator => true,
            AccessDenied::NotLoggedIn
            | AccessDenied::Token(_)
            | AccessDenied::TooManyFailures
            | AccessDenied::Locked
            | AccessDenied::NameTaken
            | AccessDenied::ProviderUnavailable
            | AccessDenied::NotStored
            | AccessDenied::Starting => false,
        };
        // Boxed to keep the futures of all requests small.
        may_change && Box::pin(self.catch_up()).await
    }

    /// Waits until this node has applied every write that was acknowledged before this call. Returns false if there is
    /// no leader.
    async fn catch_up(&self) -> bool {
        let round = |ends| self.log.consensus().read_index(ends);
        let deadline = clock::now() + CATCH_UP_TIMEOUT;
        let caught_up = self
            .read_index
            .wait_for_read_index(self.read_index.read_point(), deadline, round);
        caught_up.await.is_ok()
    }

    fn has_server_identity(&self, credentials: &Credentials<'_>) -> bool {
        let given = credentials.server_identity;
        let known = self.settings.server_identity.as_ref();
        known
            .zip(given)
            .is_some_and(|((_, value), given)| constant_time_eq(value.expose(), given))
    }

    /// Name of the header that carries the Nacos server identity (`RNACOS_SERVER_IDENTITY_KEY`).
    pub fn identity_header(&self) -> Option<&str> {
        self.settings
            .server_identity
            .as_ref()
            .map(|(header, _)| header.as_str())
    }

    /// The error for an unauthenticated client.
    fn unauthenticated_error(&self) -> AccessDenied {
        match self.missing_administrator_error() {
            Some(AccessDenied::Starting) => AccessDenied::Starting,
            _ => AccessDenied::NoUser,
        }
    }

    /// An immutable snapshot of the current users, roles and permissions.
    pub fn user_directory(&self) -> Arc<Directory> {
        self.state.access_directory()
    }
}
