//! The credentials that a client has presented on its gRPC connection.
//!
//! SDKs send credentials only with config, service and lock requests. A client that waits for changes may send nothing
//! but anonymous health checks for hours, so its latest request does not identify it. Credentials therefore stay valid
//! until the connection closes, the API token is revoked, or the login ends ([`User::login_status`]).

use std::fmt;
use std::net::IpAddr;

use parking_lot::{Mutex, MutexGuard};

use super::{Access, AccessDenied, AccessRequirement, Credentials, Identity, tokens};
use domain::access::{Directory, Kind, Login, LoginStatus, TokenError, TokenHash, User, VisibilityFilter};

/// Maximum number of credentials stored per connection; the oldest are evicted. An SDK uses one at a time, and two
/// while it renews its token.
const CREDENTIALS_PER_CONNECTION_MAX: usize = 4;

/// Grace period after an identity provider token expires, in seconds, during which it still authorizes the operations
/// started with it. This server cannot revoke such a token.
const PROVIDER_TOKEN_GRACE_S: u64 = 24 * 3_600;

/// Credentials that were valid when a client presented them.
#[derive(Default)]
pub struct ConnectionCredentials(Mutex<Vec<PresentedCredential>>);

impl fmt::Debug for ConnectionCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ShownLogins(***)")
    }
}

#[derive(Clone)]
struct PresentedCredential {
    identity: Identity,
    /// The token; `None` if the client sent a user name and password.
    token: Option<Box<str>>,
    principal: VerifiedPrincipal,
}

/// The principal that the credentials identified when they were first presented.
#[derive(Clone, PartialEq, Eq)]
enum VerifiedPrincipal {
    User(Login),
    ApiToken(TokenHash),
    /// A token of the identity provider, with its expiry as Unix time in seconds.
    OidcClient(u64),
    /// A caller that authenticated with a secret from the settings or the data directory.
    LocalCli,
}

impl PresentedCredential {
    /// The user who presented these credentials, and the login. `None` for other identities and for a deleted user.
    fn user_and_login<'d>(&self, directory: &'d Directory) -> Option<(&'d User, Login)> {
        match (&self.principal, &self.identity) {
            (VerifiedPrincipal::User(login), Identity::User(name)) => Some((directory.user(name)?, *login)),
            _ => None,
        }
    }

    /// Whether these credentials still count on their connection.
    fn is_valid(&self, directory: &Directory) -> bool {
        match (&self.principal, &self.identity) {
            (VerifiedPrincipal::User(_), _) => self
                .user_and_login(directory)
                .is_some_and(|(user, login)| user.login_status(login) != LoginStatus::Invalid),
            (VerifiedPrincipal::ApiToken(hash), _) => directory.token_by_hash(hash).is_some(),
            (VerifiedPrincipal::OidcClient(_), Identity::OidcClient(program))
                if program.is_locked(directory) =>
            {
                false
            }
            (VerifiedPrincipal::OidcClient(ends_s), _) => {
                tokens::now_s()
                    < ends_s.saturating_add(domain::test_timers::select(PROVIDER_TOKEN_GRACE_S, 0))
            }
            (VerifiedPrincipal::LocalCli, _) => true,
        }
    }

    /// Whether the client could log in again now. This is unknown for an external account.
    fn could_be_renewed(&self, directory: &Directory) -> bool {
        let user = self.user_and_login(directory);
        self.is_valid(directory) && user.is_some_and(|(user, login)| user.has_password_of(login))
    }
}

impl ConnectionCredentials {
    /// Stores credentials. Returns whether they are new.
    fn add(&self, login: PresentedCredential) -> bool {
        let mut shown = self.lock();
        let is_known = |one: &PresentedCredential| one.identity == login.identity && one.token == login.token;
        if let Some(known) = shown.iter_mut().find(|one| is_known(one)) {
            // A stored token stays bound to the password that was current when the token was first presented. A newly
            // verified password is always current, so it replaces the stored credentials.
            let is_renewed = login.token.is_none() && known.principal != login.principal;
            if is_renewed {
                *known = login;
            }
            return is_renewed;
        }
        if shown.len() == CREDENTIALS_PER_CONNECTION_MAX {
            shown.remove(0);
        }
        shown.push(login);
        true
    }

    /// Whether the newest credentials are a provider token whose grace period has ended. The client probably has a new
    /// token, but has had no reason to send it.
    pub fn has_lapsed_provider_token(&self, directory: &Directory) -> bool {
        self.lock().last().is_some_and(|login| match &login.identity {
            Identity::OidcClient(program) => !program.is_locked(directory) && !login.is_valid(directory),
            _ => false,
        })
    }

    /// The user or API token of the newest credentials, even if they are no longer valid.
    pub fn newest_user(&self) -> Option<String> {
        self.lock().last().map(|login| login.identity.name().to_owned())
    }

    /// Removes all credentials.
    pub(crate) fn clear(&self) {
        self.lock().clear();
    }

    fn has_token(&self, who: &Identity, token: &str) -> bool {
        let shown = self.lock();
        shown
            .iter()
            .any(|one| one.identity == *who && one.token.as_deref() == Some(token))
    }

    fn find_by_token(&self, token: &str) -> Option<PresentedCredential> {
        let shown = self.lock();
        let mut shown = shown.iter();
        shown.find(|one| one.token.as_deref() == Some(token)).cloned()
    }

    fn lock(&self) -> MutexGuard<'_, Vec<PresentedCredential>> {
        self.0.lock()
    }
}

impl Access {
    /// Like [`Access::authenticate`], for a request on a connection with these credentials. A token that was valid when
    /// this connection first used it is accepted after its expiry or an unlock, as long as its password is right,
    /// because some clients never log in again (docs/operations/client-connections.md).
    ///
    /// Also returns whether the credentials are new on this connection.
    ///
    /// # Errors
    /// Same as [`Access::authenticate`].
    pub async fn authenticate_on_connection(
        &self,
        shown: &ConnectionCredentials,
        credentials: &Credentials<'_>,
        from: IpAddr,
    ) -> Result<(Identity, bool), AccessDenied> {
        let who = match self.authenticate(credentials, from).await {
            Ok(who) => who,
            Err(AccessDenied::Token(TokenError::Expired)) => {
                let login = credentials.token.and_then(|token| shown.find_by_token(token));
                let directory = self.user_directory();
                let login = login.filter(|login| login.could_be_renewed(&directory));
                return match login {
                    Some(login) => Ok((login.identity, false)),
                    None => Err(TokenError::Expired.into()),
                };
            }
            Err(denied) => return Err(denied),
        };
        if credentials
            .token
            .is_some_and(|token| shown.has_token(&who, token))
        {
            return Ok((who, false));
        }
        let is_new = self
            .verified_principal(&who, credentials)
            .is_some_and(|principal| {
                shown.add(PresentedCredential {
                    identity: who.clone(),
                    token: credentials.token.map(Box::from),
                    principal,
                })
            });
        Ok((who, is_new))
    }

    /// Returns the principal to store for verified credentials; `None` for an anonymous client, or if the user's
    /// account was modified concurrently.
    fn verified_principal(&self, who: &Identity, credentials: &Credentials<'_>) -> Option<VerifiedPrincipal> {
        Some(match who {
            Identity::Anonymous | Identity::RegistrySync => return None,
            Identity::User(name) => {
                let current = self.user_directory().user(name)?.current_login();
                let Some(token) = credentials.token else {
                    return Some(VerifiedPrincipal::User(current));
                };
                // IMPORTANT: the token must be checked after the user is read. A token of an older version does not
                // name its password, and one that a password change has revoked must not get the new password.
                let (_, login) = self.token_login(token).ok()?;
                VerifiedPrincipal::User(Login {
                    password: login.password.or(current.password),
                    ..login
                })
            }
            Identity::Token(_) => VerifiedPrincipal::ApiToken(TokenHash::from_token(credentials.token?)?),
            Identity::OidcClient(program) => VerifiedPrincipal::OidcClient(program.expires_s),
            Identity::Server | Identity::LocalCli => VerifiedPrincipal::LocalCli,
        })
    }

    /// The identities that a client has authenticated as on its connection, newest first.
    pub fn connection_identities(&self, shown: &ConnectionCredentials) -> Vec<Identity> {
        let directory = self.user_directory();
        let shown = shown.lock();
        let valid = shown.iter().rev().filter(|login| login.is_valid(&directory));
        valid.map(|login| login.identity.clone()).collect()
    }

    /// The user and the reason to record for a connection that was `denied` something. If its logins have ended, they
    /// describe the newest one.
    pub fn explain_connection_denial(
        &self,
        shown: &ConnectionCredentials,
        denied: AccessDenied,
    ) -> (String, AccessDenied) {
        if let Some(who) = self.connection_identities(shown).first() {
            return (who.name().to_owned(), denied);
        }
        let Some(newest) = shown.lock().last().cloned() else {
            return (String::new(), denied);
        };
        let reason = match newest.user_and_login(&self.user_directory()) {
            Some((user, _)) if user.locked => AccessDenied::Locked,
            Some(_) => TokenError::Expired.into(),
            None => denied,
        };
        (newest.identity.name().to_owned(), reason)
    }

    /// Checks that at least one of these identities has the permission.
    ///
    /// # Errors
    /// Same as [`Access::check_permission`].
    pub fn check_permission_for_any(
        &self,
        identities: &[Identity],
        needs: &AccessRequirement<'_>,
    ) -> Result<(), AccessDenied> {
        let mut denied = self.check_permission(&Identity::Anonymous, needs);
        for who in identities {
            denied = self.check_permission(who, needs);
            if denied.is_ok() {
                break;
            }
        }
        denied
    }

    /// The resources of a kind that one of these identities may read in a namespace.
    pub fn combined_visibility_filter(
        &self,
        identities: &[Identity],
        kind: Kind,
        namespace: &str,
    ) -> VisibilityFilter {
        let directory = self.user_directory();
        let roles = identities.iter().flat_map(|who| who.roles(&directory));
        directory
            .visibility_filter(roles, kind, Some(namespace))
            .unwrap_or_else(VisibilityFilter::deny_all)
    }
}
