//! Requests to an identity provider: for its metadata, its keys, tokens and user info.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Request, Uri};
use serde::Deserialize;
use serde_json::Value;

use super::cache::CachedDocument;
use super::keys::SigningKeys;
use super::transport::Transport;
use client::http::{Tls, TlsFiles};
use settings::{Oidc, Proxy, StoredSecret};

/// Error codes for a wrong client ID or secret, from RFC 6749, Keycloak and GitHub.
const INVALID_CLIENT_ERROR_CODES: [&str; 3] = [
    "invalid_client",
    "unauthorized_client",
    "incorrect_client_credentials",
];

/// Provider metadata (OpenID Connect Discovery 1.0).
#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct ProviderMetadata {
    issuer: String,
    pub(super) authorization_endpoint: String,
    token_endpoint: String,
    userinfo_endpoint: Option<String>,
    pub(super) end_session_endpoint: Option<String>,
    jwks_uri: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

/// Client for the identity provider.
#[derive(Debug)]
pub(super) struct Provider {
    settings: settings::Provider,
    client_id: String,
    client_secret: StoredSecret,
    transport: Transport,
    metadata: CachedDocument<ProviderMetadata>,
    keys: CachedDocument<SigningKeys>,
}

/// Result of a request to the provider. The error describes why the provider did not respond.
pub(super) type ProviderResult<T> = Result<T, String>;

impl Provider {
    pub(super) fn new(settings: &Oidc, proxy: Option<Proxy>) -> ProviderResult<Provider> {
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
            metadata: CachedDocument::default(),
            keys: CachedDocument::default(),
        })
    }

    /// The provider's metadata. For plain OAuth 2, it is built from the settings.
    pub(super) async fn cached_metadata(&self) -> ProviderResult<Arc<ProviderMetadata>> {
        match &self.settings {
            settings::Provider::Issuer(issuer) => self.metadata.get(|_| true, || self.discover(issuer)).await,
            settings => Ok(Arc::new(ProviderMetadata::from_settings(settings))),
        }
    }

    /// Fetches fresh metadata before a user is redirected. Fails if the provider does not respond now.
    pub(super) async fn fresh_metadata(&self) -> ProviderResult<Arc<ProviderMetadata>> {
        match &self.settings {
            settings::Provider::Issuer(issuer) => self.metadata.get_fresh(|| self.discover(issuer)).await,
            settings => Ok(Arc::new(ProviderMetadata::from_settings(settings))),
        }
    }

    async fn discover(&self, issuer: &str) -> ProviderResult<ProviderMetadata> {
        let url = format!(
            "{}/.well-known/openid-configuration",
            issuer.trim_end_matches('/')
        );
        let text = self.get(&url).await?;
        let description: ProviderMetadata = serde_json::from_slice(&text)
            .map_err(|error| format!("{url} is not a valid OIDC discovery document: {error}"))?;
        // The issuer must match the configured one; otherwise another issuer could sign tokens for any user (OpenID
        // Connect Discovery 1.0, section 4.3).
        if description.issuer != issuer {
            return Err(format!(
                "RNACOS_OIDC_ISSUER is {issuer}, but the provider reports the issuer {}; set exactly that value",
                sanitize_for_log(&description.issuer)
            ));
        }
        let scheme = if issuer.starts_with("https://") {
            "https://"
        } else {
            "http"
        };
        if let Some(wrong) = description.endpoint_urls().find(|url| !url.starts_with(scheme)) {
            let wrong = sanitize_for_log(wrong);
            return Err(format!("provider endpoint {wrong} does not start with {scheme}"));
        }
        Ok(description)
    }

    /// The provider's signing keys. They are fetched again if none has this ID.
    pub(super) async fn key_set_with_key_id(&self, id: Option<&str>) -> ProviderResult<Arc<SigningKeys>> {
        self.keys
            .get(|keys| keys.contains_key_id(id), || self.fetch_keys())
            .await
    }

    /// Fetches the signing keys again for a token that no known key has signed, at most once a minute.
    pub(super) async fn refresh_keys(&self) -> ProviderResult<Arc<SigningKeys>> {
        self.keys.get(|_| false, || self.fetch_keys()).await
    }

    async fn fetch_keys(&self) -> ProviderResult<SigningKeys> {
        let description = self.cached_metadata().await?;
        let url = description
            .jwks_uri
            .as_deref()
            .ok_or("the discovery document has no jwks_uri")?;
        let text = self.get(url).await?;
        SigningKeys::parse(&text).ok_or_else(|| format!("{url} contains no signing keys"))
    }

    /// Exchanges an authorization code for tokens. `None` if the provider rejects the code.
    pub(super) async fn exchange_code(
        &self,
        code: &str,
        verifier: &str,
        redirect_url: &str,
    ) -> ProviderResult<Option<Value>> {
        let description = self.cached_metadata().await?;
        let url = &description.token_endpoint;
        let secret = self.client_secret.clone();
        let secret = engine::blocking::spawn_blocking(move || secret.read()).await;
        let secret = secret
            .map_err(|error| error.to_string())?
            .map_err(|error| error.to_string())?;
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", redirect_url),
            ("code_verifier", verifier),
        ];
        let mut request = Request::post(path_and_query(url)?);
        if description.supports_basic_auth() {
            // Client ID and secret are form-encoded first (RFC 6749, section 2.3.1).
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
        let response: Value = serde_json::from_slice(&text).unwrap_or_default();
        let error = response["error"].as_str().unwrap_or("no reason given");
        let reason = match response["error_description"].as_str() {
            Some(description) => format!("{error}: {description}"),
            None => error.to_owned(),
        };
        let reason = sanitize_for_log(&reason.replace(secret.expose(), "***"));
        match status {
            // GitHub returns errors with status 200.
            200..=299 if response.is_object() && response["error"].is_null() => Ok(Some(response)),
            // Some providers also return 401 for an authorization code that was already redeemed.
            _ if INVALID_CLIENT_ERROR_CODES.contains(&error)
                || (status == 401 && error != "invalid_grant") =>
            {
                Err(format!(
                    "{url} rejected this server's client ID or client secret ({reason})"
                ))
            }
            200..=299 | 400..=499 => {
                tracing::warn!("identity provider rejected the authorization code: {reason}");
                Ok(None)
            }
            _ => Err(format!("{url} returned HTTP {status}")),
        }
    }

    /// Fetches the user info for the owner of a token. `None` if the provider does not return any.
    pub(super) async fn user_info(&self, token: &str) -> ProviderResult<Option<Value>> {
        let description = self.cached_metadata().await?;
        let Some(url) = &description.userinfo_endpoint else {
            return Ok(None);
        };
        let request = Request::get(path_and_query(url)?).header(AUTHORIZATION, format!("Bearer {token}"));
        let text = match self.transport.send(url, request, Bytes::new()).await? {
            (200..=299, text) => text,
            // AD FS and Entra ID reject a token issued for another audience, so continue without user info. Other
            // failures may be transient and abort the login, because continuing would remove the user's roles.
            (status @ (400 | 401 | 403 | 404 | 405), _) => {
                tracing::warn!(
                    "UserInfo endpoint {url} returned HTTP {status}; using only the ID token claims"
                );
                return Ok(None);
            }
            (status, _) => return Err(format!("{url} returned HTTP {status}")),
        };
        // A signed user info response is not JSON and is ignored. Providers that sign it also put the claims into the
        // ID token.
        let info: Option<Value> = serde_json::from_slice(&text).ok();
        Ok(info.filter(Value::is_object))
    }

    async fn get(&self, url: &str) -> ProviderResult<Bytes> {
        match self
            .transport
            .send(url, Request::get(path_and_query(url)?), Bytes::new())
            .await?
        {
            (200..=299, text) => Ok(text),
            (status, _) => Err(format!("{url} returned HTTP {status}")),
        }
    }
}

impl ProviderMetadata {
    /// Builds the metadata of a plain OAuth 2 provider, which has no discovery document.
    fn from_settings(settings: &settings::Provider) -> ProviderMetadata {
        match settings {
            settings::Provider::Issuer(_) => ProviderMetadata::default(),
            settings::Provider::Plain {
                authorization,
                token,
                user_info,
                ..
            } => ProviderMetadata {
                authorization_endpoint: authorization.clone(),
                token_endpoint: token.clone(),
                userinfo_endpoint: Some(user_info.clone()),
                ..ProviderMetadata::default()
            },
        }
    }

    fn endpoint_urls(&self) -> impl Iterator<Item = &str> {
        let needed = [&self.authorization_endpoint, &self.token_endpoint];
        let more = [
            &self.userinfo_endpoint,
            &self.jwks_uri,
            &self.end_session_endpoint,
        ];
        let all = needed.into_iter().chain(more.into_iter().flatten());
        all.map(String::as_str)
    }

    /// True if the client secret may be sent with HTTP Basic authentication. This is the default unless the metadata
    /// says otherwise.
    fn supports_basic_auth(&self) -> bool {
        let methods = self.token_endpoint_auth_methods_supported.as_ref();
        methods.is_none_or(|methods| methods.iter().any(|method| method == "client_secret_basic"))
    }
}

/// The path and query of a URL.
fn path_and_query(url: &str) -> ProviderResult<String> {
    let uri: Uri = url
        .parse()
        .map_err(|_| format!("{} is not a valid URL", sanitize_for_log(url)))?;
    Ok(uri
        .path_and_query()
        .map_or_else(|| "/".to_owned(), ToString::to_string))
}

/// Sanitises untrusted text for the log: one line of limited length.
pub(super) fn sanitize_for_log(text: &str) -> String {
    text.chars().filter(|sign| !sign.is_control()).take(200).collect()
}
