//! Logins at an identity provider with OpenID Connect, such as Keycloak or Entra ID, or with plain OAuth 2.
//!
//! | module | purpose |
//! |---|---|
//! | `flow` | the state that the browser keeps while the user is at the provider |
//! | `provider` | requests to the provider |
//! | `transport` | sends the requests, directly or through a proxy |
//! | `published` | cache for the provider's metadata and keys |
//! | `token`, `keys` | signed tokens |
//! | `subject` | whether an access token belongs to a client or to a user |
//!
//! Users log in with the authorization code flow and PKCE. Applications present an access token that the provider has
//! issued for this server.

mod flow;
mod keys;
mod provider;
mod published;
mod subject;
mod token;
mod transport;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::Value;
use sha2::{Digest as _, Sha256};

use self::flow::Flow;
pub use self::flow::{COOKIE_S, FlowKey, flow_key};
use self::provider::{Outcome, Provider, plain};
use self::token::{Claims, Unchecked, claim, texts};
use crate::SetUpError;
use domain::access::{Account, CompanyLogin, CompanyUser};
use engine::clock;
use engine::settings::{self, Oidc, Proxy};

/// Maximum number of cached application tokens. Beyond it the cache is cleared.
const PROGRAMS_MAX: usize = 10_000;

/// Time after which a cached token is verified again, in seconds. The provider may have revoked its key.
const PROGRAM_S_MAX: u64 = 3_600;

/// Maximum length of an account ID or name, in bytes.
const TEXT_BYTES_MAX: usize = 255;

/// Authenticates users and applications with the identity provider.
#[derive(Debug)]
pub struct OidcLogins {
    settings: Oidc,
    provider: Provider,
    /// Verified application tokens, by hash.
    programs: Mutex<HashMap<[u8; 32], Known>>,
    /// Why the provider is unresponsive; `None` while it responds.
    failure: Mutex<Option<String>>,
}

#[derive(Clone, Debug)]
struct Known {
    program: Program,
    until_s: u64,
}

/// An application authenticated by the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Program {
    /// Client ID of the application.
    pub name: Arc<str>,
    /// The user on whose behalf the application acts; `None` if the token is the client's own.
    pub person: Option<Person>,
    /// Roles mapped from the groups in the token. The client's own token also has those of `client:NAME`.
    pub roles: Arc<[Arc<str>]>,
    /// Expiry of the token, as Unix time in seconds.
    pub ends_s: u64,
}

/// A user who has logged in to an application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Person {
    /// Stable ID of the account (`sub`); empty if the token has none.
    pub id: Arc<str>,
    /// Name of the account, or its ID as a fallback.
    pub name: Arc<str>,
}

/// The redirect that starts a login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Departure {
    /// URL of the provider's login page.
    pub url: String,
    /// The cookie that the browser must keep, for [`COOKIE_S`].
    pub cookie: String,
}

/// Parameters of the provider's callback request.
#[derive(Clone, Copy, Debug, Default)]
pub struct Return<'a> {
    /// The flow cookie sent by the browser.
    pub cookie: Option<&'a str>,
    /// Parameter `state`.
    pub state: Option<&'a str>,
    /// Parameter `code`.
    pub code: Option<&'a str>,
    /// Parameter `error`.
    pub error: Option<&'a str>,
    /// Parameter `iss` (RFC 9207), which not every provider sends.
    pub issuer: Option<&'a str>,
}

/// A completed login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// The account.
    pub login: CompanyLogin,
    /// Page of the console to return to.
    pub page: String,
}

/// Reason why an OIDC login failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OidcError {
    /// The provider is unresponsive.
    #[error("the identity provider is unavailable")]
    Silent,
    /// The login took too long, or was started in another browser.
    #[error("the login timed out")]
    Late,
    /// The provider rejected the login.
    #[error("the identity provider rejected the login")]
    Refused,
    /// The provider's response is invalid. The reason is logged.
    #[error("the identity provider sent an invalid response")]
    Invalid,
}

impl OidcLogins {
    /// Creates an authenticator for this provider. Blocks while it reads the files named in the settings.
    ///
    /// # Errors
    /// A file is unreadable or invalid.
    pub fn new(settings: &Oidc, proxy: Option<Proxy>) -> Result<OidcLogins, SetUpError> {
        Ok(OidcLogins {
            provider: Provider::new(settings, proxy).map_err(SetUpError)?,
            settings: settings.clone(),
            programs: Mutex::default(),
            failure: Mutex::default(),
        })
    }

    /// Starts a login, after which the browser returns to a page of the console.
    ///
    /// # Errors
    /// The provider is unresponsive.
    pub async fn begin(&self, key: &FlowKey, page: &str) -> Result<Departure, OidcError> {
        let description = self.noted(self.provider.present_description().await)?;
        let flow = Flow::begin(page, now_s());
        let query: [(&str, &str); 8] = [
            ("response_type", "code"),
            ("client_id", &self.settings.client_id),
            ("redirect_uri", &self.settings.redirect_url),
            ("scope", &self.settings.scopes),
            ("state", &flow.state(key)),
            ("nonce", &flow.nonce(key)),
            ("code_challenge", &flow.challenge(key)),
            ("code_challenge_method", "S256"),
        ];
        Ok(Departure {
            url: with_query(&description.authorization_endpoint, &query),
            cookie: flow.cookie().to_owned(),
        })
    }

    /// Completes a login: determines the account from the provider's callback.
    ///
    /// # Errors
    /// The login failed. Nothing was changed.
    pub async fn finish(&self, key: &FlowKey, back: &Return<'_>) -> Result<Arrival, OidcError> {
        let flow = back
            .cookie
            .and_then(|cookie| Flow::resume(cookie, now_s()))
            .ok_or(OidcError::Late)?;
        // CSRF protection: only this browser has the cookie, so a user cannot be tricked into completing another user's
        // login.
        if !back.state.is_some_and(|state| is_equal(state, &flow.state(key))) {
            return Err(OidcError::Late);
        }
        if let settings::Provider::Issuer(issuer) = &self.settings.provider
            && back.issuer.is_some_and(|other| other != issuer)
        {
            return Err(invalid("the callback came from a different issuer"));
        }
        if let Some(error) = back.error {
            tracing::info!("identity provider rejected a login: {}", plain(error));
            return Err(OidcError::Refused);
        }
        let code = back.code.ok_or(OidcError::Refused)?;
        let (verifier, url) = (flow.verifier(key), &self.settings.redirect_url);
        let tokens = self.provider.exchange(code, &verifier, url).await;
        let tokens = self.noted(tokens)?.ok_or(OidcError::Refused)?;
        let login = match &self.settings.provider {
            settings::Provider::Issuer(issuer) => {
                self.with_id_token(issuer, &tokens, &flow.nonce(key)).await?
            }
            settings::Provider::Plain { .. } => self.with_access_token(&tokens).await?,
        };
        Ok(Arrival {
            login,
            page: flow.page().to_owned(),
        })
    }

    /// Verifies the signature, issuer and validity period of a token. The outer error means that the provider is
    /// unresponsive.
    async fn checked(
        &self,
        token: &Unchecked<'_>,
        issuer: &str,
    ) -> Result<Result<Claims, token::Invalid>, OidcError> {
        if let Err(why) = token.check_algorithm() {
            return Ok(Err(why));
        }
        let keys = self.noted(self.provider.keys_with(token.key_id()).await)?;
        let checked = token.check(&keys, issuer, now_s());
        if !matches!(checked, Err(token::Invalid::Signature | token::Invalid::NoKey)) {
            return Ok(checked);
        }
        // The provider may have replaced a key and kept its ID.
        let keys = self.noted(self.provider.newer_keys().await)?;
        Ok(token.check(&keys, issuer, now_s()))
    }

    async fn with_id_token(
        &self,
        issuer: &str,
        tokens: &Value,
        nonce: &str,
    ) -> Result<CompanyLogin, OidcError> {
        let text = tokens["id_token"]
            .as_str()
            .ok_or_else(|| invalid("the response contains no ID token"))?;
        let token = Unchecked::parse(text).ok_or_else(|| invalid("malformed ID token"))?;
        let checked = self.checked(&token, issuer).await?;
        let checked = checked.and_then(|claims| claims.of_login(&self.settings.client_id, nonce));
        let Claims(claims) = checked.map_err(|why| invalid(&format!("invalid ID token: {why}")))?;
        let has = |name: &String| claim(&claims, name).is_some();
        let has_groups = !self.needs_groups() || has(&self.settings.groups_claim);
        let is_whole = has_groups && self.settings.user_claims.first().is_some_and(has);
        let access_token = tokens["access_token"].as_str().filter(|_| !is_whole);
        let info = match access_token {
            Some(token) => self.noted(self.provider.user_info(token).await)?,
            None => None,
        };
        // Otherwise the user info could describe another user (OpenID Connect Core 1.0, section 5.3.2).
        let info = info
            .filter(|info| info["sub"] == claims["sub"])
            .unwrap_or_default();
        let id = claims["sub"]
            .as_str()
            .ok_or_else(|| invalid("the ID token has no `sub` claim"))?;
        self.login(id, &[&claims, &info])
    }

    /// Plain OAuth 2 has no ID token, so the provider is queried for the owner of the access token.
    async fn with_access_token(&self, tokens: &Value) -> Result<CompanyLogin, OidcError> {
        let token = tokens["access_token"]
            .as_str()
            .ok_or_else(|| invalid("the response contains no access token"))?;
        let info = self.noted(self.provider.user_info(token).await)?;
        let info = info.ok_or_else(|| {
            invalid("the UserInfo request was rejected, or its response is not a JSON object")
        })?;
        let id = ["sub", "id"].iter().find_map(|name| match &info[*name] {
            Value::String(text) => Some(text.clone()),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        });
        // An ID is required, because a name can later be reassigned to another user.
        let id = id.ok_or_else(|| invalid("the UserInfo response has neither `id` nor `sub`"))?;
        self.login(&id, &[&info])
    }

    fn login(&self, id: &str, claims: &[&Value]) -> Result<CompanyLogin, OidcError> {
        let find = |name: &str| claims.iter().find_map(|claims| claim(claims, name));
        let text = |name: &str| {
            find(name)
                .and_then(Value::as_str)
                .filter(|text| !text.trim().is_empty())
        };
        let user = self.settings.user_claims.iter().find_map(|name| text(name));
        let user =
            user.ok_or_else(|| invalid(&format!("claim {} is missing", self.settings.user_claims[0])))?;
        if id.is_empty() || id.len() > TEXT_BYTES_MAX || user.len() > TEXT_BYTES_MAX {
            return Err(invalid("the account ID or name is empty or too long"));
        }
        let groups = find(&self.settings.groups_claim);
        let is_missing = groups.is_none() && self.needs_groups();
        if is_missing {
            tracing::warn!(
                "identity provider sent no {} claim for {}; no roles are granted from groups (docs/logins.md)",
                self.settings.groups_claim,
                plain(user)
            );
        }
        let shown = text(&self.settings.display_name_claim).unwrap_or(user);
        Ok(CompanyLogin {
            user: user.trim().to_lowercase().into(),
            company: CompanyUser {
                account: Account {
                    source: self.settings.provider.source().into(),
                    id: id.into(),
                    name: plain(shown).into(),
                },
                roles: self.roles(&groups_of(groups)),
                lacks_groups: is_missing,
                login_ms: clock::wall_ms(),
                has_left: false,
            },
        })
    }

    /// True if any group is mapped to a role.
    fn needs_groups(&self) -> bool {
        let mut groups = self.settings.roles.groups();
        groups.any(|(_, group)| !group.starts_with(CLIENT))
    }

    fn roles(&self, groups: &[String]) -> Arc<[Arc<str>]> {
        let roles = self
            .settings
            .roles
            .of_member(|group| groups.iter().any(|one| one == group));
        roles.into_iter().map(Arc::from).collect()
    }

    /// Authenticates an application by its access token. `None` if the token is not from this provider, or if access
    /// tokens are disabled for applications.
    pub async fn program(&self, token: &str) -> Option<Result<Program, ProgramError>> {
        let audience = self.settings.audience.as_deref()?;
        let hash: [u8; 32] = Sha256::digest(token).into();
        let now_s = now_s();
        if let Some(known) = self.programs().get(&hash).filter(|known| now_s < known.until_s) {
            return Some(Ok(known.program.clone()));
        }
        let issuer = self.settings.provider.source();
        let unchecked = Unchecked::parse(token).filter(|token| token.claims_issuer(issuer))?;
        let Ok(checked) = self.checked(&unchecked, issuer).await else {
            return Some(Err(ProgramError::Silent));
        };
        Some(
            match checked.and_then(|claims| self.program_of(&claims, audience)) {
                Ok(program) => {
                    let mut programs = self.programs();
                    if programs.len() >= PROGRAMS_MAX {
                        programs.clear();
                    }
                    let known = Known {
                        program: program.clone(),
                        until_s: program.ends_s.min(now_s + PROGRAM_S_MAX),
                    };
                    programs.insert(hash, known);
                    Ok(program)
                }
                Err(token::Invalid::Expired) => Err(ProgramError::Expired),
                Err(why) => {
                    tracing::warn!(target: "rnacos::audit", "rejected a token from the identity provider: {why}");
                    Err(ProgramError::Refused)
                }
            },
        )
    }

    fn program_of(&self, claims: &Claims, audience: &str) -> Result<Program, token::Invalid> {
        let name = claims.of_program(audience)?;
        let mut groups = groups_of(claim(&claims.0, &self.settings.groups_claim));
        // Application tokens also have these two claims.
        let mut user_claims = self
            .settings
            .user_claims
            .iter()
            .map(|name| &**name)
            .filter(|name| !matches!(*name, "sub" | "oid"));
        let names_user = user_claims.any(|name| claim(&claims.0, name).is_some_and(|value| !value.is_null()));
        let person =
            (!subject::is_client_itself(&claims.0, name, names_user)).then(|| self.person_of(claims));
        if person.is_none() {
            groups.push(format!("{CLIENT}{name}"));
        }
        Ok(Program {
            name: plain(name).into(),
            person,
            roles: self.roles(&groups),
            ends_s: claims.ends_s(),
        })
    }

    fn person_of(&self, Claims(claims): &Claims) -> Person {
        let text = |name: &str| {
            claim(claims, name)?
                .as_str()
                .filter(|text| !text.trim().is_empty())
        };
        // Access tokens often have different claims from ID tokens. The ID is the last resort, because it is not
        // human-readable.
        let names = self.settings.user_claims.iter().map(|name| &**name);
        let names = names.filter(|name| *name != "sub");
        let mut names = names.chain(["preferred_username", "upn", "username", "email", "sub"]);
        Person {
            id: text("sub").unwrap_or_default().into(),
            name: plain(names.find_map(text).unwrap_or("without a name")).into(),
        }
    }

    /// The source name under which accounts of this provider are stored.
    pub fn source(&self) -> &str {
        self.settings.provider.source()
    }

    /// The text of the button on the login page.
    pub fn button(&self) -> Option<&str> {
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
        let description = self.noted(self.provider.description().await)?;
        let client = [("client_id", &*self.settings.client_id)];
        Ok(description
            .end_session_endpoint
            .as_deref()
            .map(|url| with_query(url, &client)))
    }

    /// Records whether the provider responded.
    fn noted<T>(&self, answer: Outcome<T>) -> Result<T, OidcError> {
        match answer {
            Ok(answer) => {
                self.note_failure(None);
                Ok(answer)
            }
            Err(why) => {
                self.note_failure(Some(why));
                Err(OidcError::Silent)
            }
        }
    }

    fn note_failure(&self, failure: Option<String>) {
        let mut known = self.failure.lock().unwrap_or_else(PoisonError::into_inner);
        match &failure {
            Some(why) if *known != failure => {
                tracing::warn!("identity provider is unavailable: {why}. Local users can still log in");
            }
            None if known.is_some() => tracing::info!("identity provider is available again"),
            _ => {}
        }
        *known = failure;
    }

    fn programs(&self) -> MutexGuard<'_, HashMap<[u8; 32], Known>> {
        self.programs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Prefix of the names by which the settings map roles to applications.
const CLIENT: &str = "client:";

/// Reason why the token of an application is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProgramError {
    /// The provider is unresponsive, so the token cannot be verified.
    Silent,
    /// The token has expired.
    Expired,
    /// The token is not valid for this server. The reason is logged.
    Refused,
}

/// The groups in a claim. A group must not be able to impersonate an application.
fn groups_of(claim: Option<&Value>) -> Vec<String> {
    let mut groups = claim.map(texts).unwrap_or_default();
    groups.retain(|group| !group.starts_with(CLIENT));
    groups
}

/// Appends query parameters to a URL, which may already have some.
fn with_query(url: &str, parameters: &[(&str, &str)]) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    let query = query.extend_pairs(parameters).finish();
    let sign = if url.contains('?') { '&' } else { '?' };
    format!("{url}{sign}{query}")
}

fn invalid(why: &str) -> OidcError {
    tracing::warn!("SSO login failed: {why}");
    OidcError::Invalid
}

/// Compares two strings in constant time.
fn is_equal(one: &str, other: &str) -> bool {
    let key = rand::random::<[u8; 32]>();
    let hash = |text: &str| Sha256::new().chain_update(key).chain_update(text).finalize();
    hash(one) == hash(other)
}

fn now_s() -> u64 {
    u64::try_from(clock::wall_ms() / 1_000).unwrap_or(0)
}

#[cfg(test)]
mod tests;
