//! Logins at an identity provider with OpenID Connect, such as Keycloak or Entra ID, or with plain OAuth 2.
//!
//! | part | what it does |
//! |---|---|
//! | `flow` | what the browser keeps while somebody is at the provider |
//! | `provider` | requests to the provider |
//! | `transport` | sends them, directly or through a proxy |
//! | `published` | its description and its keys, which this node keeps for a while |
//! | `token`, `keys` | signed tokens |
//! | `subject` | whether an access token is that of a client or of a person |
//!
//! People come with the code flow and PKCE. Programs bring an access token that the provider has issued for this server.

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

/// Maximum number of remembered tokens of programs. Beyond it all are forgotten.
const PROGRAMS_MAX: usize = 10_000;

/// Time after which such a token is checked again, seconds. The provider may have withdrawn its key.
const PROGRAM_S_MAX: u64 = 3_600;

/// Maximum length of an id or name of an account, bytes.
const TEXT_BYTES_MAX: usize = 255;

/// Logins at the provider.
#[derive(Debug)]
pub struct OidcLogins {
    settings: Oidc,
    provider: Provider,
    /// Tokens of programs that were verified, by their hash.
    programs: Mutex<HashMap<[u8; 32], Known>>,
    /// Why the provider does not answer; `None` while it does.
    failure: Mutex<Option<String>>,
}

#[derive(Clone, Debug)]
struct Known {
    program: Program,
    until_s: u64,
}

/// A program that the provider knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Program {
    /// Client id of the program.
    pub name: Arc<str>,
    /// The person for whom it acts; `None` if the token is the client's own.
    pub person: Option<Person>,
    /// Roles that the settings give to the groups in the token. The client's own token also has those of `client:NAME`.
    pub roles: Arc<[Arc<str>]>,
    /// When its token ends, seconds since 1970.
    pub ends_s: u64,
}

/// A person who has logged in to a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Person {
    /// Lasting id of the account (`sub`); empty if the token has none.
    pub id: Arc<str>,
    /// Name of the account, or else its id.
    pub name: Arc<str>,
}

/// Where a login begins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Departure {
    /// Address of the provider's login page.
    pub url: String,
    /// What the browser must keep, for [`COOKIE_S`].
    pub cookie: String,
}

/// What the provider has sent back with the browser.
#[derive(Clone, Copy, Debug, Default)]
pub struct Return<'a> {
    /// What the browser has kept.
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

/// A finished login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// The account.
    pub login: CompanyLogin,
    /// Page of the console to return to.
    pub page: String,
}

/// Reason why somebody did not come back with a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OidcError {
    /// The provider does not answer.
    #[error("the identity provider is unavailable")]
    Silent,
    /// The login took too long, or was begun in another browser.
    #[error("the login timed out")]
    Late,
    /// The provider has refused it.
    #[error("the identity provider rejected the login")]
    Refused,
    /// What the provider has sent cannot be used. The log says why.
    #[error("the identity provider sent an invalid response")]
    Invalid,
}

impl OidcLogins {
    /// Logins at this provider. Reads the files that the settings name; blocks meanwhile.
    ///
    /// # Errors
    /// A file cannot be used.
    pub fn new(settings: &Oidc, proxy: Option<Proxy>) -> Result<OidcLogins, SetUpError> {
        Ok(OidcLogins {
            provider: Provider::new(settings, proxy).map_err(SetUpError)?,
            settings: settings.clone(),
            programs: Mutex::default(),
            failure: Mutex::default(),
        })
    }

    /// Begins a login, after which the browser returns to a page of the console.
    ///
    /// # Errors
    /// The provider does not answer.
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

    /// Finishes a login: finds out which account the browser comes back with.
    ///
    /// # Errors
    /// There is none. Nothing was changed.
    pub async fn finish(&self, key: &FlowKey, back: &Return<'_>) -> Result<Arrival, OidcError> {
        let flow = back
            .cookie
            .and_then(|cookie| Flow::resume(cookie, now_s()))
            .ok_or(OidcError::Late)?;
        // The cookie is known to this browser only, so nobody can be made to finish the login of somebody else.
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

    /// Checks the signature, the issuer and the time of a token. The error says that the provider does not answer.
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
        // The provider may have replaced a key and kept its id.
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
        // Otherwise it could be about somebody else (OpenID Connect Core 1.0, section 5.3.2).
        let info = info
            .filter(|info| info["sub"] == claims["sub"])
            .unwrap_or_default();
        let id = claims["sub"]
            .as_str()
            .ok_or_else(|| invalid("the ID token has no `sub` claim"))?;
        self.login(id, &[&claims, &info])
    }

    /// Plain OAuth 2 has no ID token. The provider tells who the owner of the token is.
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
        // A name can be given to somebody else later.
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

    /// True if a group gives a role.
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

    /// The program that an access token of the provider belongs to. `None` if the token is not one of this provider, or if
    /// programs may not use them.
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
        // Tokens of programs have these two claims as well.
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
        // Access tokens often have other claims than ID tokens. The id is the last choice, since it tells readers little.
        let names = self.settings.user_claims.iter().map(|name| &**name);
        let names = names.filter(|name| *name != "sub");
        let mut names = names.chain(["preferred_username", "upn", "username", "email", "sub"]);
        Person {
            id: text("sub").unwrap_or_default().into(),
            name: plain(names.find_map(text).unwrap_or("without a name")).into(),
        }
    }

    /// The name by which accounts of this provider are stored.
    pub fn source(&self) -> &str {
        self.settings.provider.source()
    }

    /// The text of the button on the login page.
    pub fn button(&self) -> Option<&str> {
        self.settings.button.as_deref()
    }

    /// The address of this server at which logins must begin.
    pub fn redirect_url(&self) -> &str {
        &self.settings.redirect_url
    }

    /// The claim with the groups.
    pub fn groups_claim(&self) -> &str {
        &self.settings.groups_claim
    }

    /// The page of the provider that ends the login there; `None` if it has none.
    ///
    /// # Errors
    /// The provider does not answer.
    pub async fn logout_url(&self) -> Result<Option<String>, OidcError> {
        let description = self.noted(self.provider.description().await)?;
        let client = [("client_id", &*self.settings.client_id)];
        Ok(description
            .end_session_endpoint
            .as_deref()
            .map(|url| with_query(url, &client)))
    }

    /// Notes whether the provider has answered.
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

/// Begin of the names by which the settings give roles to programs.
const CLIENT: &str = "client:";

/// Reason why the token of a program is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProgramError {
    /// The provider does not answer, so the token cannot be checked.
    Silent,
    /// It has expired.
    Expired,
    /// It cannot be used here. The log says why.
    Refused,
}

/// The groups in a claim. None of them may pass for a program.
fn groups_of(claim: Option<&Value>) -> Vec<String> {
    let mut groups = claim.map(texts).unwrap_or_default();
    groups.retain(|group| !group.starts_with(CLIENT));
    groups
}

/// Adds parameters to an address, which may have some.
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

/// Compares two texts. The time that it takes does not reveal where they differ.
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
