//! The credentials that a client has presented on its gRPC connection.
//!
//! SDKs send credentials only with config, service and lock requests. A client that waits for changes may send nothing
//! but anonymous health checks for hours, so its latest request does not identify it. Credentials therefore stay valid
//! until the connection closes, the user or API token is deleted, or a password change revokes the user's logins.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::{Access, AccessDenied, AccessRequirement, Credentials, Identity, tokens};
use domain::access::{Directory, Kind, TokenError, TokenHash, User, VisibilityFilter};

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
#[derive(Clone)]
enum VerifiedPrincipal {
    User(Arc<User>),
    ApiToken(TokenHash),
    /// A token of the identity provider, with its expiry as Unix time in seconds.
    OidcClient(u64),
    /// A caller that authenticated with a secret from the settings or the data directory.
    LocalCli,
}

impl VerifiedPrincipal {
    fn is_same(&self, other: &VerifiedPrincipal) -> bool {
        match (self, other) {
            (VerifiedPrincipal::User(one), VerifiedPrincipal::User(other)) => one == other,
            (VerifiedPrincipal::ApiToken(one), VerifiedPrincipal::ApiToken(other)) => one == other,
            (VerifiedPrincipal::OidcClient(one), VerifiedPrincipal::OidcClient(other)) => one == other,
            (VerifiedPrincipal::LocalCli, VerifiedPrincipal::LocalCli) => true,
            _ => false,
        }
    }
}

impl PresentedCredential {
    /// False if the user or API token was deleted, even if it was recreated with the same name, or if a password change
    /// has revoked the user's logins.
    fn is_valid(&self, directory: &Directory) -> bool {
        match (&self.principal, &self.identity) {
            (VerifiedPrincipal::User(then), Identity::User(name)) => directory
                .user(name)
                .filter(|now| now.is_active())
                .is_some_and(|now| is_login_kept(then, now)),
            (VerifiedPrincipal::User(_), _) => false,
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

    /// True if the user's password has not changed since these credentials were first presented. This cannot be
    /// determined for an external account.
    fn is_password_unchanged(&self, directory: &Directory) -> bool {
        match (&self.principal, &self.identity) {
            (VerifiedPrincipal::User(then), Identity::User(name)) => {
                then.external.is_none() && directory.user(name) == Some(then)
            }
            _ => false,
        }
    }
}

/// Whether a login of the user as it was `then` still authorizes pushes.
///
/// Locking a user also revokes its tokens, but a subscriber has no reason to send a new one after the unlock. So its
/// pushes resume if the password is the same. That is unknown for an external account.
fn is_login_kept(then: &User, now: &User) -> bool {
    let is_local = then.external.is_none() && now.external.is_none();
    let has_same_password = is_local && then.password == now.password;
    then.created == now.created && (then.tokens_since == now.tokens_since || has_same_password)
}

impl ConnectionCredentials {
    /// Stores credentials. Returns whether they are new.
    fn add(&self, login: PresentedCredential) -> bool {
        let mut shown = self.lock();
        let is_known = |one: &PresentedCredential| one.identity == login.identity && one.token == login.token;
        if let Some(known) = shown.iter_mut().find(|one| is_known(one)) {
            // A stored token stays bound to the password that was current when the token was first presented. A newly
            // verified password is always current, so it replaces the stored credentials.
            let is_renewed = login.token.is_none() && !known.principal.is_same(&login.principal);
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
    /// this connection first used it is accepted after its expiry, as long as the user and the password are unchanged,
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
                let login = login.filter(|login| login.is_password_unchanged(&directory));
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
                let user = Arc::clone(self.user_directory().user(name)?);
                // IMPORTANT: the token must be checked after the user is read. Otherwise a token that a password change
                // has revoked could be stored with the new password.
                if let Some(token) = credentials.token {
                    self.token_user(token).ok()?;
                }
                VerifiedPrincipal::User(user)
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
