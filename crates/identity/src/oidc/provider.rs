//! Requests to an identity provider: its description, its keys, tokens, and what it knows of a user.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Request, Uri};
use serde::Deserialize;
use serde_json::Value;

use super::keys::Keys;
use super::published::Published;
use super::transport::Transport;
use client::http::{Tls, TlsFiles};
use engine::settings::{self, Oidc, Proxy, StoredSecret};

/// Errors for a wrong client id or secret: that of RFC 6749, that of Keycloak, and that of GitHub.
const WRONG_CLIENT: [&str; 3] = [
    "invalid_client",
    "unauthorized_client",
    "incorrect_client_credentials",
];

/// What a provider says of itself (OpenID Connect Discovery 1.0).
#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct Description {
    issuer: String,
    pub(super) authorization_endpoint: String,
    token_endpoint: String,
    userinfo_endpoint: Option<String>,
    pub(super) end_session_endpoint: Option<String>,
    jwks_uri: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

/// The provider.
#[derive(Debug)]
pub(super) struct Provider {
    settings: settings::Provider,
    client_id: String,
    client_secret: StoredSecret,
    transport: Transport,
    description: Published<Description>,
    keys: Published<Keys>,
}

/// The error says why the provider does not answer.
pub(super) type Outcome<T> = Result<T, String>;

impl Provider {
    pub(super) fn new(settings: &Oidc, proxy: Option<Proxy>) -> Outcome<Provider> {
        settings.client_secret.read().map_err(|error| error.to_string())?;
        let uses_tls = match &settings.provider {
            settings::Provider::Issuer(issuer) => issuer.starts_with("https"),
            settings::Provider::Plain { token, user_info, .. } => {
                token.starts_with("https") || user_info.starts_with("https")
            }
        };
        let tls = uses_tls.then(|| Tls::new(&TlsFiles::default())).transpose();
        Ok(Provider {
            settings: settings.provider.clone(),
            client_id: settings.client_id.clone(),
            client_secret: settings.client_secret.clone(),
            transport: Transport::new(tls.map_err(|error| error.to_string())?, proxy),
            description: Published::default(),
            keys: Published::default(),
        })
    }

    /// What the provider says of itself. That of a provider with plain OAuth 2 is made of the settings.
    pub(super) async fn description(&self) -> Outcome<Arc<Description>> {
        match &self.settings {
            settings::Provider::Issuer(issuer) => {
                self.description.get(|_| true, || self.discover(issuer)).await
            }
            settings => Ok(Arc::new(Description::of_settings(settings))),
        }
    }

    /// The same, for somebody who is sent there: fails if the provider does not answer now.
    pub(super) async fn present_description(&self) -> Outcome<Arc<Description>> {
        match &self.settings {
            settings::Provider::Issuer(issuer) => self.description.present(|| self.discover(issuer)).await,
            settings => Ok(Arc::new(Description::of_settings(settings))),
        }
    }

    async fn discover(&self, issuer: &str) -> Outcome<Description> {
        let url = format!(
            "{}/.well-known/openid-configuration",
            issuer.trim_end_matches('/')
        );
        let text = self.get(&url).await?;
        let description: Description = serde_json::from_slice(&text)
            .map_err(|error| format!("{url} is not a valid OIDC discovery document: {error}"))?;
        // Another issuer could sign tokens for anybody (OpenID Connect Discovery 1.0, section 4.3).
        if description.issuer != issuer {
            return Err(format!(
                "RNACOS_OIDC_ISSUER is {issuer}, but the provider reports the issuer {}; set exactly that value",
                plain(&description.issuer)
            ));
        }
        let scheme = if issuer.starts_with("https://") {
            "https://"
        } else {
            "http"
        };
        if let Some(wrong) = description.addresses().find(|url| !url.starts_with(scheme)) {
            let wrong = plain(wrong);
            return Err(format!("provider endpoint {wrong} does not start with {scheme}"));
        }
        Ok(description)
    }

    /// The keys. They are asked for again if there is none with this id.
    pub(super) async fn keys_with(&self, id: Option<&str>) -> Outcome<Arc<Keys>> {
        self.keys.get(|keys| keys.has(id), || self.ask_keys()).await
    }

    /// The keys, for a token that none of the known ones has signed: they are asked for again, at most once a minute.
    pub(super) async fn newer_keys(&self) -> Outcome<Arc<Keys>> {
        self.keys.get(|_| false, || self.ask_keys()).await
    }

    async fn ask_keys(&self) -> Outcome<Keys> {
        let description = self.description().await?;
        let url = description
            .jwks_uri
            .as_deref()
            .ok_or("the discovery document has no jwks_uri")?;
        let text = self.get(url).await?;
        Keys::parse(&text).ok_or_else(|| format!("{url} contains no signing keys"))
    }

    /// Exchanges a code for tokens. `None` if the provider refuses the code.
    pub(super) async fn exchange(
        &self,
        code: &str,
        verifier: &str,
        redirect_url: &str,
    ) -> Outcome<Option<Value>> {
        let description = self.description().await?;
        let url = &description.token_endpoint;
        let secret = self.client_secret.clone();
        let secret = tokio::task::spawn_blocking(move || secret.read()).await;
        let secret = secret
            .map_err(|error| error.to_string())?
            .map_err(|error| error.to_string())?;
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", redirect_url),
            ("code_verifier", verifier),
        ];
        let mut request = Request::post(target(url)?);
        if description.takes_basic() {
            // Both are encoded as in a form first (RFC 6749, section 2.3.1).
            let encoded = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
            let login = format!("{}:{}", encoded(&self.client_id), encoded(secret.expose()));
            request = request.header(AUTHORIZATION, format!("Basic {}", BASE64_STANDARD.encode(login)));
        } else {
            form.extend([
                ("client_id", self.client_id.as_str()),
                ("client_secret", secret.expose()),
            ]);
        }
        request = request.header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let body = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(form)
            .finish();
        let (status, text) = self.transport.send(url, request, body.into()).await?;
        let answer: Value = serde_json::from_slice(&text).unwrap_or_default();
        let error = answer["error"].as_str().unwrap_or("no reason given");
        let why = match answer["error_description"].as_str() {
            Some(description) => format!("{error}: {description}"),
            None => error.to_owned(),
        };
        let why = plain(&why.replace(secret.expose(), "***"));
        match status {
            // GitHub refuses with 200.
            200..=299 if answer.is_object() && answer["error"].is_null() => Ok(Some(answer)),
            // Some providers answer 401 for a used code, too.
            _ if WRONG_CLIENT.contains(&error) || (status == 401 && error != "invalid_grant") => Err(
                format!("{url} rejected this server's client ID or client secret ({why})"),
            ),
            200..=299 | 400..=499 => {
                tracing::warn!("identity provider rejected the authorization code: {why}");
                Ok(None)
            }
            _ => Err(format!("{url} returned HTTP {status}")),
        }
    }

    /// What the provider knows of the owner of a token. `None` if it does not tell.
    pub(super) async fn user_info(&self, token: &str) -> Outcome<Option<Value>> {
        let description = self.description().await?;
        let Some(url) = &description.userinfo_endpoint else {
            return Ok(None);
        };
        let request = Request::get(target(url)?).header(AUTHORIZATION, format!("Bearer {token}"));
        let text = match self.transport.send(url, request, Bytes::new()).await? {
            (200..=299, text) => text,
            // AD FS and Entra ID refuse a token that was made for another audience. A passing failure is different: going on
            // would take the user's roles away.
            (status @ (400 | 401 | 403 | 404 | 405), _) => {
                tracing::warn!(
                    "UserInfo endpoint {url} returned HTTP {status}; using only the ID token claims"
                );
                return Ok(None);
            }
            (status, _) => return Err(format!("{url} returned HTTP {status}")),
        };
        // A signed answer is not JSON. Such providers put the claims into the ID token, too.
        let info: Option<Value> = serde_json::from_slice(&text).ok();
        Ok(info.filter(Value::is_object))
    }

    async fn get(&self, url: &str) -> Outcome<Bytes> {
        match self
            .transport
            .send(url, Request::get(target(url)?), Bytes::new())
            .await?
        {
            (200..=299, text) => Ok(text),
            (status, _) => Err(format!("{url} returned HTTP {status}")),
        }
    }
}

impl Description {
    /// That of a provider with plain OAuth 2, which does not describe itself.
    fn of_settings(settings: &settings::Provider) -> Description {
        match settings {
            settings::Provider::Issuer(_) => Description::default(),
            settings::Provider::Plain {
                authorization,
                token,
                user_info,
                ..
            } => Description {
                authorization_endpoint: authorization.clone(),
                token_endpoint: token.clone(),
                userinfo_endpoint: Some(user_info.clone()),
                ..Description::default()
            },
        }
    }

    fn addresses(&self) -> impl Iterator<Item = &str> {
        let needed = [&self.authorization_endpoint, &self.token_endpoint];
        let more = [
            &self.userinfo_endpoint,
            &self.jwks_uri,
            &self.end_session_endpoint,
        ];
        let all = needed.into_iter().chain(more.into_iter().flatten());
        all.map(String::as_str)
    }

    /// True if this server may show its secret by HTTP Basic. Every provider knows this way, unless it says otherwise.
    fn takes_basic(&self) -> bool {
        let methods = self.token_endpoint_auth_methods_supported.as_ref();
        methods.is_none_or(|methods| methods.iter().any(|method| method == "client_secret_basic"))
    }
}

/// The path of an address, with the query.
fn target(url: &str) -> Outcome<String> {
    let uri: Uri = url
        .parse()
        .map_err(|_| format!("{} is not a valid URL", plain(url)))?;
    Ok(uri
        .path_and_query()
        .map_or_else(|| "/".to_owned(), ToString::to_string))
}

/// A text of somebody else for the log: one line of limited length.
pub(super) fn plain(text: &str) -> String {
    text.chars().filter(|sign| !sign.is_control()).take(200).collect()
}
