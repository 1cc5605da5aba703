//! Signs login tokens and caches verified ones.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::RwLock;
use storage::RandomSeedHashBuilder;

use super::{Access, AccessDenied};
use crate::base::wall_clock::WallClock;
use domain::access::{
    Claims, ConsoleSessionClaims, Directory, Login, LoginStatus, Logout, TokenError, TokenKeys, TokenSecrets,
};
use engine::clock;
use engine::secret_keys::KeyRing;
use engine::tls::Reloadable;

/// Placeholder token returned while applications need no authentication (nacos-protocol.md, "Authentication"). Some
/// SDKs do not start without a token. It grants no access.
pub(super) const PLACEHOLDER_TOKEN: &str = "AUTH_DISABLED";

/// Maximum token lifetime for users with an external account, in seconds.
const EXTERNAL_TOKEN_TTL_MAX_S: u32 = 24 * 3_600;

/// Maximum number of cached tokens. The cache is cleared when this is exceeded.
const CACHED_TOKENS_MAX: usize = 65_536;

/// Number of keys at the end of the key file whose derived secrets are accepted. Each makes an invalid token more
/// expensive.
const DERIVING_KEYS_MAX: usize = 8;

/// Verified tokens, and the keys that verify them.
#[derive(Debug)]
pub(super) struct TokenCache {
    cached_keys: RwLock<Option<CachedTokenKeys>>,
    key_file: Arc<Reloadable<KeyRing>>,
    /// Tokens expire by the time of the cluster, so that a wrong clock on one node locks no client out.
    pub(super) clock: Arc<WallClock>,
}

impl TokenCache {
    pub(super) fn new(clock: Arc<WallClock>, key_file: Arc<Reloadable<KeyRing>>) -> TokenCache {
        TokenCache {
            cached_keys: RwLock::default(),
            key_file,
            clock,
        }
    }

    /// Finds a token that the current keys have verified.
    fn find(&self, token: &str, directory: &Directory) -> Option<VerifiedToken> {
        let kept = self.cached_keys.read();
        let kept = kept.as_ref().filter(|kept| kept.is_derived_from(directory))?;
        kept.verified.get(token).cloned()
    }
}

/// Cached token signing keys, the secrets in the replicated state from which they were derived, and the tokens that
/// they have verified.
#[derive(Debug)]
struct CachedTokenKeys {
    secret: Option<Arc<str>>,
    secrets: Arc<TokenSecrets>,
    key_ring: Arc<KeyRing>,
    keys: Arc<TokenKeys>,
    verified: HashMap<Box<str>, VerifiedToken, RandomSeedHashBuilder>,
}

impl CachedTokenKeys {
    fn is_derived_from(&self, directory: &Directory) -> bool {
        let same = match (&self.secret, directory.generated_signing_secret()) {
            (Some(one), Some(other)) => Arc::ptr_eq(one, other),
            (one, other) => one.is_none() && other.is_none(),
        };
        same && Arc::ptr_eq(&self.secrets, directory.secrets())
    }
}

#[derive(Clone, Debug)]
struct VerifiedToken {
    user: Arc<str>,
    expires_s: u64,
    login: Login,
    /// The logout that would end the token; `None` outside the console.
    logout: Option<Logout>,
}

impl Access {
    /// The user to whom a valid token was issued, and the login.
    pub(super) fn token_login(&self, token: &str) -> Result<(Arc<str>, Login), AccessDenied> {
        if token == PLACEHOLDER_TOKEN {
            return Err(self
                .missing_administrator_error()
                .unwrap_or(AccessDenied::NotLoggedIn));
        }
        let directory = self.state.borrow_access_directory();
        let checked = match self.tokens.find(token, &directory) {
            Some(checked) => checked,
            None => match self.check_token(token) {
                Err(AccessDenied::Token(TokenError::Expired))
                    if self.tokens.clock.has_passed(0).is_none() =>
                {
                    return Err(AccessDenied::Starting);
                }
                checked => checked?,
            },
        };
        self.check_not_expired(i64::try_from(checked.expires_s.saturating_mul(1_000)).unwrap_or(i64::MAX))?;
        let user = directory.user(&checked.user).ok_or(AccessDenied::NoUser)?;
        if user.login_status(checked.login) != LoginStatus::Valid {
            return Err(TokenError::Expired.into());
        }
        if checked
            .logout
            .is_some_and(|logout| directory.logouts().has_ended(logout))
        {
            return Err(TokenError::Expired.into());
        }
        Ok((checked.user, checked.login))
    }

    /// Fails temporarily if this node cannot tell whether its clock is right.
    pub(super) fn check_not_expired(&self, expires_ms: i64) -> Result<(), AccessDenied> {
        match self.tokens.clock.has_passed(expires_ms) {
            Some(false) => Ok(()),
            Some(true) => Err(TokenError::Expired.into()),
            None => Err(AccessDenied::Starting),
        }
    }

    pub(super) fn now_s(&self) -> u64 {
        u64::try_from(self.tokens.clock.cluster_now_ms() / 1_000).unwrap_or(0)
    }

    fn check_token(&self, token: &str) -> Result<VerifiedToken, AccessDenied> {
        let keys = self.current_token_keys().ok_or(AccessDenied::Starting)?;
        let claims = keys.verify_token(token, self.now_s())?;
        let directory = self.user_directory();
        let secrets = directory.secrets();
        // A cluster restored from a backup reuses the log indexes after the backup. A token issued before the restore
        // is therefore treated as issued at the restore, so that a later password change revokes it.
        let is_foreign = !secrets.cluster.is_empty() && claims.cluster.as_deref() != Some(&*secrets.cluster);
        let latest = if is_foreign { secrets.since } else { u64::MAX };
        let checked = VerifiedToken {
            login: Login {
                issued: claims.issued.min(latest),
                ..claims.login()
            },
            logout: claims.logout(),
            user: claims.user.into(),
            expires_s: claims.expires_s,
        };
        let mut kept = self.tokens.cached_keys.write();
        if let Some(kept) = kept.as_mut().filter(|kept| Arc::ptr_eq(&kept.keys, &keys)) {
            if kept.verified.len() >= CACHED_TOKENS_MAX {
                kept.verified.clear();
            }
            kept.verified.insert(token.into(), checked.clone());
        }
        Ok(checked)
    }

    /// Issues a token for a user, and returns it with its lifetime in seconds. `None` while the cluster has no token
    /// signing secret. Tokens of the console can be renewed.
    pub(super) fn issue_token(&self, user: &str, is_console: bool) -> Option<(String, u32)> {
        let directory = self.user_directory();
        let known = directory.user(user)?;
        let lifetime_s = if is_console {
            self.settings.console_ttl_s
        } else {
            self.settings.token_ttl_s
        };
        // Cap the token lifetime, to limit how long a user keeps access after the external account is disabled.
        let most_s = if known.external.is_some() {
            EXTERNAL_TOKEN_TTL_MAX_S
        } else {
            u32::MAX
        };
        let lifetime_s = lifetime_s.min(most_s);
        let claims = Claims {
            user: user.to_owned(),
            expires_s: self.now_s() + u64::from(lifetime_s),
            created: known.created,
            issued: self.state.applied_index().0,
            password: known.current_login().password,
            cluster: Some(&*directory.secrets().cluster)
                .filter(|name| !name.is_empty())
                .map(Into::into),
            console: is_console.then(|| ConsoleSessionClaims {
                id: rand::random(),
                since_s: self.now_s(),
                password: known.password.fingerprint(),
            }),
        };
        Some((self.current_token_keys()?.sign(&claims), lifetime_s))
    }

    /// Returns a new token for a console session, and its lifetime in seconds. `None` while the current token has more
    /// than half of its lifetime left, or if the session was logged out or revoked.
    pub fn renew_token(&self, token: &str) -> Option<(String, u32)> {
        // Validate the token fully, not just its signature: a restore from backup may have revoked it.
        self.token_login(token).ok()?;
        let keys = self.current_token_keys()?;
        let now_s = self.now_s();
        let claims = keys.verify_token(token, now_s).ok()?;
        let directory = self.user_directory();
        let lifetime_s = self.settings.console_ttl_s;
        let renewed = claims.renewed_claims(directory.user(&claims.user)?, now_s, lifetime_s.into())?;
        Some((keys.sign(&renewed), lifetime_s))
    }

    /// The keys that sign and verify tokens; `None` while there is no signing secret. When the signing secrets in the
    /// replicated state or the key file change, new keys are derived and the token cache is cleared.
    pub(super) fn current_token_keys(&self) -> Option<Arc<TokenKeys>> {
        let directory = self.user_directory();
        let key_ring = self.tokens.key_file.get();
        let kept = self.tokens.cached_keys.read();
        if let Some(kept) = kept.as_ref()
            && kept.is_derived_from(&directory)
            && Arc::ptr_eq(&kept.key_ring, &key_ring)
        {
            return Some(Arc::clone(&kept.keys));
        }
        drop(kept);
        let mut keys = derive_token_keys(self.settings.token_keys.as_deref(), &directory)?;
        accept_secrets_of_key_file(&mut keys, &key_ring, &directory);
        let keys = Arc::new(keys);
        *self.tokens.cached_keys.write() = Some(CachedTokenKeys {
            secret: directory.generated_signing_secret().cloned(),
            secrets: Arc::clone(directory.secrets()),
            key_ring,
            keys: Arc::clone(&keys),
            verified: HashMap::default(),
        });
        Some(keys)
    }
}

/// Derives this node's token keys. The first configured secret is used for signing once the other nodes know
/// it. Until then, or if none is configured, the cluster secret is used.
fn derive_token_keys(own: Option<&TokenKeys>, directory: &Directory) -> Option<TokenKeys> {
    let created = directory.generated_signing_secret();
    let secrets = directory.secrets();
    let own = own.map(TokenKeys::secrets).unwrap_or_default();
    let is_known =
        |secret: &str| secrets.cluster.is_empty() || secrets.configured.iter().any(|set| **set == *secret);
    let signing = own.first().map(AsRef::as_ref).filter(|secret| is_known(secret));
    let signing = signing
        .or(created.map(AsRef::as_ref))
        .or(own.first().map(AsRef::as_ref))?;
    let mut keys = TokenKeys::parse(signing).ok()?;
    let set = secrets.configured.iter().map(AsRef::as_ref);
    let lasting = own
        .iter()
        .map(AsRef::as_ref)
        .chain(created.map(AsRef::as_ref))
        .chain(set);
    for secret in lasting.filter(|secret| *secret != signing) {
        keys.add_accepted_secret(secret, u64::MAX);
    }
    for former in &secrets.former {
        keys.add_accepted_secret(&former.secret, former.until_s);
    }
    Some(keys)
}

/// After a restore, the state has only the salts of the derived secrets. Each stored secret that is not derived may have
/// become a salt after the backup.
fn accept_secrets_of_key_file(keys: &mut TokenKeys, key_ring: &KeyRing, directory: &Directory) {
    let mut accept = |salt: &str, until_s| {
        for secret in key_ring.derive_token_secrets(salt).take(DERIVING_KEYS_MAX) {
            keys.add_accepted_secret(&secret, until_s);
        }
    };
    let secrets = directory.secrets();
    if let Some(random) = directory.generated_signing_secret()
        && !secrets.is_derived()
    {
        accept(random, u64::MAX);
    }
    for former in &secrets.former {
        let is_derived = !former.salt.is_empty();
        accept(
            if is_derived { &former.salt } else { &former.secret },
            former.until_s,
        );
    }
}

pub(super) fn now_s() -> u64 {
    u64::try_from(clock::wall_ms() / 1_000).unwrap_or(0)
}
