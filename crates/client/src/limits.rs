//! Limits of a server. Commands check them first, so that they report a config that exceeds a limit before changing
//! anything.

use http::Method;
use serde_json::Value;

use super::{Attributes, Client, ClientError, Credentials, Result, first_field_as_string};
use domain::model::validate::{self, AttributeLimits};

/// Reason why an encrypted config is not copied to a server that cannot store its data key.
pub const DATA_KEYS_UNSUPPORTED_REASON: &str =
    "the config uses client-side encryption, but the target server cannot store its encrypted data key";

/// The first Nacos version whose API v1 accepts the data key of an encrypted config.
const NACOS_MIN_VERSION_FOR_V1_DATA_KEYS: (u32, u32) = (2, 3);
/// The first Nacos version that stores the data key of an encrypted config.
const NACOS_MIN_VERSION_FOR_ENCRYPTION: (u32, u32) = (2, 1);

/// How a server accepts the data key of an encrypted config.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DataKeyTransport {
    Http,
    Grpc,
    None,
}

/// Information that a server reports about itself. Strings are empty if it reports nothing, as r-nacos does.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerInfo {
    /// Server version.
    pub version: String,
    /// Whether applications must log in. Nacos 1 does not report this; see [`Client::requires_login`].
    pub auth_enabled: bool,
    /// Database type, such as `mysql` or `derby`.
    pub database: String,
}

impl ServerInfo {
    /// Whether the server is rnacos.
    pub fn is_rnacos(&self) -> bool {
        is_rnacos_version(&self.version)
    }

    /// Major and minor version; 0 for a missing number.
    pub fn major_minor_version(&self) -> (u32, u32) {
        let mut numbers = self.version.split('.').map(|part| part.parse().unwrap_or(0));
        (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
    }
}

/// Maximum length of a change message in API v3, in characters.
const CHANGE_MESSAGE_CHARS_MAX: usize = 512;

/// Limits of a server for published configs.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Maximum content size in bytes; `None` if the server does not report it.
    content_bytes: Option<usize>,
    attributes: &'static AttributeLimits,
    /// Maximum length of a change message in characters; `None` if the server ignores change messages.
    message: Option<usize>,
}

impl Limits {
    /// Checks a config against the server's limits.
    ///
    /// # Errors
    /// The reason why the server would reject the config.
    pub fn check_config(&self, content: &str, attributes: &Attributes) -> std::result::Result<(), String> {
        if let Some(max) = self.content_bytes.filter(|max| content.len() > *max) {
            return Err(format!(
                "the content is {} bytes, which exceeds the server's limit of {max}",
                content.len()
            ));
        }
        let Attributes {
            kind,
            description,
            app,
            tags,
            purpose,
            effect,
            schema,
            encrypted_data_key,
            secret_versions: _,
        } = attributes;
        let given = validate::Attributes {
            config_tags: tags,
            description,
            purpose,
            effect,
            kind,
            schema,
            app_name: app,
            encrypted_data_key: encrypted_data_key.as_deref().unwrap_or_default(),
        };
        validate::attributes(&given, self.attributes).map_err(|reason| reason.to_string())
    }

    /// Checks a change message.
    ///
    /// # Errors
    /// The reason why the server would reject the message.
    pub fn check_message(&self, message: &str) -> std::result::Result<(), String> {
        let length = message.chars().count();
        match self.message {
            Some(max) if length > max => Err(format!(
                "the change message is {length} characters long, which exceeds the server's limit of {max}"
            )),
            _ => Ok(()),
        }
    }
}

/// Number of configs per permission check request.
const PERMISSION_CHECK_BATCH_SIZE: usize = 10_000;

impl Client {
    /// Returns the configs, given by group and Data ID, that the user may not write. Empty if the server does not
    /// report this.
    ///
    /// # Errors
    /// The server does not respond.
    pub async fn find_unwritable_configs(
        &mut self,
        namespace: &str,
        configs: &[(&str, &str)],
    ) -> Result<Vec<(String, String)>> {
        let mut rejected = Vec::new();
        for some in configs.chunks(PERMISSION_CHECK_BATCH_SIZE) {
            let some = serde_json::json!(some).to_string();
            let params = [("namespaceId", namespace), ("configs", some.as_str())];
            let response = self
                .request_extension_if_supported(Method::POST, "/v3/admin/cs/config/rights", &params)
                .await;
            match response {
                Ok(Some(response)) => {
                    rejected.extend(serde_json::from_value::<Vec<_>>(response).unwrap_or_default())
                }
                Err(error @ ClientError::Unreachable(_)) => return Err(error),
                // Only rnacos has this route.
                Ok(None) | Err(_) => break,
            }
        }
        Ok(rejected)
    }

    /// Whether the server accepts the data key of a client-encrypted config over HTTP. Call this after another request,
    /// which detects the server's API version.
    ///
    /// # Errors
    /// The server does not respond.
    pub async fn accepts_data_keys(&mut self) -> Result<bool> {
        Ok(self.data_key_transport().await? == DataKeyTransport::Http)
    }

    pub(super) async fn data_key_transport(&mut self) -> Result<DataKeyTransport> {
        if !self.is_v1_only {
            return Ok(DataKeyTransport::Http);
        }
        let about = self.server_info().await?;
        Ok(match about.major_minor_version() {
            release if about.is_rnacos() || release >= NACOS_MIN_VERSION_FOR_V1_DATA_KEYS => {
                DataKeyTransport::Http
            }
            release if release >= NACOS_MIN_VERSION_FOR_ENCRYPTION => DataKeyTransport::Grpc,
            _ => DataKeyTransport::None,
        })
    }

    /// Information that the server reports about itself.
    ///
    /// # Errors
    /// The server does not respond.
    pub async fn server_info(&mut self) -> Result<ServerInfo> {
        let state = self.fetch_server_state().await?;
        Ok(ServerInfo {
            version: first_field_as_string(&state, &["version"]),
            auth_enabled: first_field_as_string(&state, &["auth_enabled"]) == "true",
            database: first_field_as_string(&state, &["datasource_platform"]),
        })
    }

    /// Whether the server rejects unauthenticated clients.
    ///
    /// # Errors
    /// The server does not respond.
    pub async fn requires_login(&self) -> Result<bool> {
        let mut without = self.clone();
        without.transport.credentials = Credentials::None;
        without.transport.token = None;
        match without.config_count("public").await {
            Err(error @ ClientError::Unreachable(_)) => Err(error),
            counted => Ok(matches!(counted, Err(ClientError::NotAllowed(_)))),
        }
    }

    /// Fetches the server's size limits for published configs.
    ///
    /// # Errors
    /// The server does not respond.
    pub async fn fetch_limits(&mut self) -> Result<Limits> {
        let state = self.fetch_server_state().await?;
        let version = first_field_as_string(&state, &["version"]);
        // r-nacos, which reports no version, has no limits. rnacos has higher limits for configs that are copied from
        // another server.
        let is_nacos = !version.is_empty() && !is_rnacos_version(&version);
        Ok(Limits {
            content_bytes: first_field_as_string(&state, &["maxContent"]).parse().ok(),
            attributes: if is_nacos {
                &validate::PUBLISH_ATTRIBUTE_LIMITS
            } else {
                &validate::IMPORT_ATTRIBUTE_LIMITS
            },
            message: (!self.is_v1_only).then_some(CHANGE_MESSAGE_CHARS_MAX),
        })
    }

    /// Whether the server is rnacos. Detection requires permission to read the server state.
    ///
    /// # Errors
    /// The server does not respond.
    pub async fn is_rnacos(&mut self) -> Result<bool> {
        Ok(is_rnacos_version(&self.server_version().await?))
    }

    /// The version that the server reports; empty for r-nacos.
    ///
    /// # Errors
    /// The server rejects the request or does not respond.
    pub async fn server_version(&mut self) -> Result<String> {
        Ok(first_field_as_string(
            &self.fetch_server_state().await?,
            &["version"],
        ))
    }

    /// Version and settings that the server reports. Empty for r-nacos, and if the user does not have the permission.
    pub(super) async fn fetch_server_state(&mut self) -> Result<Value> {
        let state = match self.request_v3(Method::GET, "/v3/admin/core/state", &[]).await {
            Ok(None) => {
                self.request_v1_json(Method::GET, "/v1/console/server/state", &[])
                    .await
            }
            state => state.map(Option::unwrap_or_default),
        };
        match state {
            Err(error) if error.is_transient() && !error.is_unsupported() => Err(error),
            state => Ok(state.unwrap_or_default()),
        }
    }
}

/// Whether a server's version string identifies it as rnacos.
fn is_rnacos_version(version: &str) -> bool {
    version.starts_with("0.")
}
