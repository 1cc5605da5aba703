//! Logins at an identity provider with OpenID Connect, such as Keycloak or Entra ID, or with plain OAuth 2.
//!
//! | module | purpose |
//! |---|---|
//! | `flow` | the state that the browser keeps while the user is at the provider |
//! | `provider` | requests to the provider |
//! | `transport` | sends the requests, directly or through a proxy |
//! | `cache` | cache for the provider's metadata and keys |
//! | `token`, `keys` | signed tokens |
//! | `subject` | whether an access token belongs to a client or to a user |
//!
//! Users log in with the authorization code flow and PKCE. Applications present an access token that the provider has
//! issued for this server.

mod cache;
mod flow;
mod keys;
mod provider;
mod subject;
mod token;
mod transport;

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use self::flow::LoginFlow;
pub use self::flow::{FlowKey, LOGIN_COOKIE_TTL_S, derive_flow_key};
use self::provider::{Provider, ProviderResult, sanitize_for_log};
use self::token::{Claims, UnverifiedToken, find_claim, string_values};
use crate::SetupError;
use domain::access::{Account, ExternalLogin, ExternalUser, constant_time_eq};
use engine::clock;
use settings::{Oidc, Proxy};

/// Maximum number of cached application tokens. Beyond it the cache is cleared.
const CACHED_TOKENS_MAX: usize = 10_000;

/// Time after which a cached token is verified again, in seconds. The provider may have revoked its signing key.
const TOKEN_CACHE_TTL_S: u64 = 3_600;

/// Maximum length of an account ID or name, in bytes.
const ACCOUNT_FIELD_BYTES_MAX: usize = 255;

/// Authenticates users and applications with the identity provider.
#[derive(Debug)]
pub struct OidcAuthenticator {
    settings: Oidc,
    provider: Provider,
    /// Verified application tokens, by hash.
    token_cache: Mutex<HashMap<[u8; 32], CachedToken>>,
    /// Why the provider is unresponsive; `None` while it responds.
    failure: Mutex<Option<String>>,
}

#[derive(Clone, Debug)]
struct CachedToken {
    application: OidcApplication,
    until_s: u64,
}

/// An application authenticated by the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OidcApplication {
    /// Client ID of the application.
    pub name: Arc<str>,
    /// The user on whose behalf the application acts; `None` for a client credentials token.
    pub user: Option<OidcUser>,
    /// Roles mapped from the groups in the token. A client credentials token also gets the roles mapped to
    /// `client:NAME`.
    pub roles: Arc<[Arc<str>]>,
    /// Expiry of the token, as Unix time in seconds.
    pub expires_s: u64,
}

/// A user who has logged in to an application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OidcUser {
    /// Stable ID of the account (`sub`); empty if the token has none.
    pub id: Arc<str>,
    /// Name of the account, or its ID as a fallback.
    pub name: Arc<str>,
}

/// The redirect that starts a login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoginRedirect {
    /// URL of the provider's login page.
    pub url: String,
    /// The cookie that the browser must keep, for [`LOGIN_COOKIE_TTL_S`].
    pub cookie: String,
}

/// Parameters of the provider's callback request.
#[derive(Clone, Copy, Debug, Default)]
pub struct CallbackParams<'a> {
    /// The cookie with the state of the login in progress, as sent by the browser.
    pub cookie: Option<&'a str>,
    /// The OAuth `state` query parameter, which protects against CSRF.
    pub state: Option<&'a str>,
    /// The authorization code, from the `code` query parameter.
    pub code: Option<&'a str>,
    /// The provider's error code, from the `error` query parameter.
    pub error: Option<&'a str>,
    /// Parameter `iss` (RFC 9207), which not every provider sends.
    pub issuer: Option<&'a str>,
}

/// A completed login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompletedLogin {
    /// The authenticated account and its roles.
    pub login: ExternalLogin,
    /// Page of the console to return to.
    pub page: String,
}

/// Reason why an OIDC login failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OidcError {
    /// The provider is unresponsive.
    #[error("the identity provider is unavailable")]
    Unavailable,
    /// The login took too long, or was started in another browser.
    #[error("the login timed out")]
    TimedOut,
    /// The provider rejected the login.
    #[error("the identity provider rejected the login")]
    Refused,
    /// The provider's response is invalid. The reason is logged.
    #[error("the identity provider sent an invalid response")]
    Invalid,
}

impl OidcAuthenticator {
    /// Creates an authenticator for this provider. Blocks while it reads the files named in the settings.
    ///
    /// # Errors
    /// A file is unreadable or invalid.
    pub fn new(settings: &Oidc, proxy: Option<Proxy>) -> Result<OidcAuthenticator, SetupError> {
        Ok(OidcAuthenticator {
            provider: Provider::new(settings, proxy).map_err(SetupError)?,
            settings: settings.clone(),
            token_cache: Mutex::default(),
            failure: Mutex::default(),
        })
    }

    /// Starts a login, after which the browser returns to a page of the console.
    ///
    /// # Errors
    /// The provider is unresponsive.
    pub async fn begin_login(&self, key: &FlowKey, page: &str) -> Result<LoginRedirect, OidcError> {
        let description = self.track_availability(self.provider.fresh_metadata().await)?;
        let flow = LoginFlow::begin(page, now_s());
        let query: [(&str, &str); 8] = [
            ("response_type", "code"),
            ("client_id", &self.settings.client_id),
            ("redirect_uri", &self.settings.redirect_url),
            ("scope", &self.settings.scopes),
            ("state", &flow.state(key)),
            ("nonce", &flow.nonce(key)),
            ("code_challenge", &flow.pkce_challenge(key)),
            ("code_challenge_method", "S256"),
        ];
        Ok(LoginRedirect {
            url: append_query_params(&description.authorization_endpoint, &query),
            cookie: flow.cookie().to_owned(),
        })
    }

    /// Completes a login: determines the account from the provider's callback.
    ///
    /// # Errors
    /// The login failed. Nothing was changed.
    pub async fn finish_login(
        &self,
        key: &FlowKey,
        back: &CallbackParams<'_>,
    ) -> Result<CompletedLogin, OidcError> {
        let flow = back
            .cookie
            .and_then(|cookie| LoginFlow::from_cookie(cookie, now_s()))
            .ok_or(OidcError::TimedOut)?;
        // CSRF protection: only this browser has the cookie, so a user cannot be tricked into completing another user's
        // login.
        if !back
            .state
            .is_some_and(|state| constant_time_eq(state, &flow.state(key)))
        {
            return Err(OidcError::TimedOut);
        }
        if let settings::Provider::Issuer(issuer) = &self.settings.provider
            && back.issuer.is_some_and(|other| other != issuer)
        {
            return Err(invalid_response_error(
                "the login callback came from an unexpected issuer",
            ));
        }
        if let Some(error) = back.error {
            tracing::info!("identity provider rejected a login: {}", sanitize_for_log(error));
            return Err(OidcError::Refused);
        }
        let code = back.code.ok_or(OidcError::Refused)?;
        let verifier = flow.pkce_verifier(key);
        let url = &self.settings.redirect_url;
        let tokens = self.provider.exchange_code(code, &verifier, url).await;
        let tokens = self.track_availability(tokens)?.ok_or(OidcError::Refused)?;
        let login = match &self.settings.provider {
            settings::Provider::Issuer(issuer) => {
                self.login_from_id_token(issuer, &tokens, &flow.nonce(key))
                    .await?
            }
            settings::Provider::Plain { .. } => self.login_from_access_token(&tokens).await?,
        };
        Ok(CompletedLogin {
            login,
            page: flow.return_path().to_owned(),
        })
    }

    /// Verifies the signature, issuer and validity period of a token. The outer error means that the provider is
    /// unresponsive.
    async fn verify_token(
        &self,
        token: &UnverifiedToken<'_>,
        issuer: &str,
    ) -> Result<Result<Claims, token::InvalidProviderToken>, OidcError> {
        if let Err(reason) = token.check_algorithm() {
            return Ok(Err(reason));
        }
        let keys = self.track_availability(self.provider.key_set_with_key_id(token.key_id()).await)?;
        let checked = token.verify(&keys, issuer, now_s());
        if !matches!(
            checked,
            Err(token::InvalidProviderToken::Signature | token::InvalidProviderToken::NoKey)
        ) {
            return Ok(checked);
        }
        // The provider may have replaced a signing key and kept its key ID.
        let keys = self.track_availability(self.provider.refresh_keys().await)?;
        Ok(token.verify(&keys, issuer, now_s()))
    }

    async fn login_from_id_token(
        &self,
        issuer: &str,
        tokens: &Value,
        nonce: &str,
    ) -> Result<ExternalLogin, OidcError> {
        let text = tokens["id_token"]
            .as_str()
            .ok_or_else(|| invalid_response_error("the token endpoint response contains no ID token"))?;
        let token =
            UnverifiedToken::parse(text).ok_or_else(|| invalid_response_error("malformed ID token"))?;
        let checked = self.verify_token(&token, issuer).await?;
        let checked = checked.and_then(|claims| claims.validate_id_token(&self.settings.client_id, nonce));
        let Claims(claims) =
            checked.map_err(|reason| invalid_response_error(&format!("invalid ID token: {reason}")))?;
        let has = |name: &String| find_claim(&claims, name).is_some();
        let has_groups = !self.has_group_mappings() || has(&self.settings.groups_claim);
        let is_whole = has_groups && self.settings.user_claims.first().is_some_and(has);
        let access_token = tokens["access_token"].as_str().filter(|_| !is_whole);
        let info = match access_token {
            Some(token) => self.track_availability(self.provider.user_info(token).await)?,
            None => None,
        };
        // Use the user info only if its `sub` matches the ID token; otherwise it could describe another user (OpenID
        // Connect Core 1.0, section 5.3.2).
        let info = info
            .filter(|info| info["sub"] == claims["sub"])
            .unwrap_or_default();
        let id = claims["sub"]
            .as_str()
            .ok_or_else(|| invalid_response_error("the ID token has no `sub` claim"))?;
        self.build_login(id, &[&claims, &info])
    }

    /// Plain OAuth 2 has no ID token, so the provider is queried for the owner of the access token.
    async fn login_from_access_token(&self, tokens: &Value) -> Result<ExternalLogin, OidcError> {
        let token = tokens["access_token"]
            .as_str()
            .ok_or_else(|| invalid_response_error("the token endpoint response contains no access token"))?;
        let info = self.track_availability(self.provider.user_info(token).await)?;
        let info = info.ok_or_else(|| {
            invalid_response_error("the UserInfo request was rejected, or its response is not a JSON object")
        })?;
        let id = ["sub", "id"].iter().find_map(|name| match &info[*name] {
            Value::String(text) => Some(text.clone()),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        });
        // An account ID is required, because a user name can later be reassigned to another user.
        let id =
            id.ok_or_else(|| invalid_response_error("the UserInfo response has neither `id` nor `sub`"))?;
        self.build_login(&id, &[&info])
    }

    fn build_login(&self, id: &str, claims: &[&Value]) -> Result<ExternalLogin, OidcError> {
        let find = |name: &str| claims.iter().find_map(|claims| find_claim(claims, name));
        let text = |name: &str| {
            find(name)
                .and_then(Value::as_str)
                .filter(|text| !text.trim().is_empty())
        };
        let user = self.settings.user_claims.iter().find_map(|name| text(name));
        let user = user.ok_or_else(|| {
            invalid_response_error(&format!("claim {} is missing", self.settings.user_claims[0]))
        })?;
        if id.is_empty() || id.len() > ACCOUNT_FIELD_BYTES_MAX || user.len() > ACCOUNT_FIELD_BYTES_MAX {
            return Err(invalid_response_error(
                "the account ID or name from the identity provider is empty or too long",
            ));
        }
        let groups = find(&self.settings.groups_claim);
        let is_missing = groups.is_none() && self.has_group_mappings();
        if is_missing {
            tracing::warn!(
                "identity provider sent no {} claim for {}; no roles are granted from groups (docs/guides/troubleshoot-logins.md)",
                self.settings.groups_claim,
                sanitize_for_log(user)
            );
        }
        let shown = text(&self.settings.display_name_claim).unwrap_or(user);
        Ok(ExternalLogin {
            user: user.trim().to_lowercase().into(),
            external: ExternalUser {
                account: Account {
                    source: self.settings.provider.identity_provider_url().into(),
                    id: id.into(),
                    name: sanitize_for_log(shown).into(),
                },
                roles: self.roles(&groups_from_claim(groups)),
                groups_missing: is_missing,
                login_ms: clock::wall_ms(),
                is_deactivated: false,
                is_login_disabled: false,
            },
        })
    }

    /// True if any group is mapped to a role.
    fn has_group_mappings(&self) -> bool {
        let mut groups = self.settings.roles.groups();
        groups.any(|(_, group)| !group.starts_with(CLIENT_ROLE_MAPPING_PREFIX))
    }

    fn roles(&self, groups: &[String]) -> Arc<[Arc<str>]> {
        let roles = self
            .settings
            .roles
            .roles_for_member(|group| groups.iter().any(|one| one == group));
        roles.into_iter().map(Arc::from).collect()
    }

    /// Authenticates an application by its access token. `None` if the token is not from this provider, or if access
    /// tokens are disabled for applications.
    pub async fn authenticate_application(
        &self,
        token: &str,
    ) -> Option<Result<OidcApplication, AccessTokenError>> {
        let audience = self.settings.audience.as_deref()?;
        let hash: [u8; 32] = Sha256::digest(token).into();
        let now_s = now_s();
        if let Some(known) = self
            .token_cache
            .lock()
            .get(&hash)
            .filter(|known| now_s < known.until_s)
        {
            return Some(Ok(known.application.clone()));
        }
        let issuer = self.settings.provider.identity_provider_url();
        let unchecked = UnverifiedToken::parse(token).filter(|token| token.has_issuer(issuer))?;
        let Ok(checked) = self.verify_token(&unchecked, issuer).await else {
            return Some(Err(AccessTokenError::Unavailable));
        };
        Some(
            match checked.and_then(|claims| self.application_from_claims(&claims, audience)) {
                Ok(program) => {
                    let mut programs = self.token_cache.lock();
                    if programs.len() >= CACHED_TOKENS_MAX {
                        programs.clear();
                    }
                    let known = CachedToken {
                        application: program.clone(),
                        until_s: program.expires_s.min(now_s + TOKEN_CACHE_TTL_S),
                    };
                    programs.insert(hash, known);
                    Ok(program)
                }
                Err(token::InvalidProviderToken::Expired) => Err(AccessTokenError::Expired),
                Err(reason) => {
                    tracing::warn!(target: "rnacos::audit", "rejected a token from the identity provider: {reason}");
                    Err(AccessTokenError::Refused)
                }
            },
        )
    }

    fn application_from_claims(
        &self,
        claims: &Claims,
        audience: &str,
    ) -> Result<OidcApplication, token::InvalidProviderToken> {
        let name = claims.validate_access_token(audience)?;
        let mut groups = groups_from_claim(find_claim(&claims.0, &self.settings.groups_claim));
        // Application tokens also have `sub` and `oid`, so these claims do not indicate a user.
        let mut user_claims = self
            .settings
            .user_claims
            .iter()
            .map(|name| &**name)
            .filter(|name| !matches!(*name, "sub" | "oid"));
        let names_user =
            user_claims.any(|name| find_claim(&claims.0, name).is_some_and(|value| !value.is_null()));
        let user = (!subject::is_client_credentials_token(&claims.0, name, names_user))
            .then(|| self.user_from_claims(claims));
        if user.is_none() {
            groups.push(format!("{CLIENT_ROLE_MAPPING_PREFIX}{name}"));
        }
        Ok(OidcApplication {
            name: sanitize_for_log(name).into(),
            user,
            roles: self.roles(&groups),
            expires_s: claims.expires_s(),
        })
    }

    fn user_from_claims(&self, Claims(claims): &Claims) -> OidcUser {
        let text = |name: &str| {
            find_claim(claims, name)?
                .as_str()
                .filter(|text| !text.trim().is_empty())
        };
        // Access tokens often have different claims from ID tokens. The account ID is the last resort for the name,
        // because it is not human-readable.
        let names = self.settings.user_claims.iter().map(|name| &**name);
        let names = names.filter(|name| *name != "sub");
        let mut names = names.chain(["preferred_username", "upn", "username", "email", "sub"]);
        OidcUser {
            id: text("sub").unwrap_or_default().into(),
            name: sanitize_for_log(names.find_map(text).unwrap_or("without a name")).into(),
        }
    }

    /// The identity source under which accounts of this provider are stored.
    pub fn account_source(&self) -> &str {
        self.settings.provider.identity_provider_url()
    }

    /// The text of the button on the login page.
    pub fn button_label(&self) -> Option<&str> {
        self.settings.button.as_deref()
    }

    /// The URL of this server at which logins must start.
    pub fn redirect_url(&self) -> &str {
        &self.settings.redirect_url
    }

    /// Name of the claim that contains the groups.
    pub fn groups_claim(&self) -> &str {
        &self.settings.groups_claim
    }

    /// The provider's logout URL; `None` if it has none.
    ///
    /// # Errors
    /// The provider is unresponsive.
    pub async fn logout_url(&self) -> Result<Option<String>, OidcError> {
        let description = self.track_availability(self.provider.cached_metadata().await)?;
        let client = [("client_id", &*self.settings.client_id)];
        Ok(description
            .end_session_endpoint
            .as_deref()
            .map(|url| append_query_params(url, &client)))
    }

    /// Records whether the provider responded.
    fn track_availability<T>(&self, response: ProviderResult<T>) -> Result<T, OidcError> {
        match response {
            Ok(response) => {
                self.record_failure(None);
                Ok(response)
            }
            Err(reason) => {
                self.record_failure(Some(reason));
                Err(OidcError::Unavailable)
            }
        }
    }

    fn record_failure(&self, failure: Option<String>) {
        let mut known = self.failure.lock();
        match &failure {
            Some(reason) if *known != failure => {
                tracing::warn!("identity provider is unavailable: {reason}. Local users can still log in");
            }
            None if known.is_some() => tracing::info!("identity provider is available again"),
            _ => {}
        }
        *known = failure;
    }
}

/// Prefix of the names by which the settings map roles to applications.
const CLIENT_ROLE_MAPPING_PREFIX: &str = "client:";

/// Reason why the token of an application is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessTokenError {
    /// The provider is unresponsive, so the token cannot be verified.
    Unavailable,
    /// The token has expired.
    Expired,
    /// The token is not valid for this server. The reason is logged.
    Refused,
}

/// The groups in a claim, except those starting with `client:`, which could impersonate an application.
fn groups_from_claim(claim: Option<&Value>) -> Vec<String> {
    let mut groups = claim.map(string_values).unwrap_or_default();
    groups.retain(|group| !group.starts_with(CLIENT_ROLE_MAPPING_PREFIX));
    groups
}

/// Appends query parameters to a URL, which may already have some.
fn append_query_params(url: &str, parameters: &[(&str, &str)]) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    let query = query.extend_pairs(parameters).finish();
    let sign = if url.contains('?') { '&' } else { '?' };
    format!("{url}{sign}{query}")
}

fn invalid_response_error(reason: &str) -> OidcError {
    tracing::warn!("SSO login failed: {reason}");
    OidcError::Invalid
}

fn now_s() -> u64 {
    u64::try_from(clock::wall_ms() / 1_000).unwrap_or(0)
}

#[cfg(test)]
mod tests;
