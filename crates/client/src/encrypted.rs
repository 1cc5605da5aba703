//! Reads and writes encrypted configs as ciphertext plus data key.
//!
//! Nacos with an encryption plugin decrypts configs in all admin API responses. Only the SDK routes return the stored
//! ciphertext: gRPC, and the client API of Nacos 3.

use std::time::Duration;

use http::Method;
use proto::nacos::config::{ConfigPublishRequest, ConfigQueryRequest, ConfigQueryResponse};

use super::configs::v3_config_params;
use super::public_tenant::tenant;
use super::{
    Client, ClientError, Config, ConnectionModule, ResourceKey, Result, SYNC_CLIENT_VERSION, WatchConnection,
    WriteStatus, error_responses, first_field_as_string, grpc_connection_error,
};
use domain::model::Md5;

/// Delay before an unresponsive gRPC port is tried again. Each attempt may take seconds.
const GRPC_RETRY_DELAY: Duration = Duration::from_mins(1);
/// Number of attempts to fetch the ciphertext. New content reaches the SDK routes slightly later than the admin API.
const CIPHERTEXT_FETCH_ATTEMPTS: u32 = 5;
/// Delay between attempts to fetch the ciphertext.
const CIPHERTEXT_RETRY_DELAY: Duration = Duration::from_millis(200);

/// Whether Nacos and its SDKs encrypt the config with this Data ID when an encryption plugin is installed.
pub fn is_cipher_data_id(data_id: &str) -> bool {
    data_id.starts_with("cipher-")
}

/// A config as SDKs receive it.
#[derive(Debug, Default)]
struct ServedConfig {
    content: String,
    key: String,
    /// Whether this is the beta version, because this machine is among the beta IPs.
    is_beta: bool,
}

impl Client {
    /// Returns the config in its stored form. If the server decrypted it, fetches its ciphertext and data
    /// key.
    ///
    /// # Errors
    /// [`ClientError::Refused`] if no route returns the ciphertext, [`ClientError::Conflict`] if the config was changed
    /// since it was read.
    pub async fn fetch_encrypted_config(
        &mut self,
        key: ResourceKey<'_>,
        mut config: Config,
    ) -> Result<Config> {
        if !config.is_decrypted {
            return Ok(config);
        }
        let withheld = |reason: &dyn std::fmt::Display| {
            ClientError::Refused(
                format!("Nacos returns this config only in decrypted form ({reason})").into(),
            )
        };
        let key = config.rows(key).first().map_or(key, |(key, _)| *key);
        for _ in 0..CIPHERTEXT_FETCH_ATTEMPTS {
            let served = match self.fetch_served_config(key).await {
                Ok(served) => served,
                Err(ClientError::NotFound(_)) => ServedConfig::default(),
                Err(error @ ClientError::Unreachable(_)) if !self.is_v1_only => return Err(error),
                Err(error) => return Err(withheld(&error)),
            };
            // If SDKs get the same content, it was not decrypted: the `md5` column is outdated.
            if config.has_md5(&Md5::of(served.content.as_bytes()).to_string()) {
                config.content = served.content;
                config.attributes.encrypted_data_key = Some(served.key);
                config.is_decrypted = false;
                return Ok(config);
            }
            if served.is_beta {
                return Err(withheld(
                    &"SDKs on this host receive the beta version of the config",
                ));
            }
            tokio::time::sleep(CIPHERTEXT_RETRY_DELAY).await;
        }
        Err(ClientError::Conflict(
            "the config was modified concurrently".into(),
        ))
    }

    async fn fetch_served_config(&mut self, key: ResourceKey<'_>) -> Result<ServedConfig> {
        let path = "/v3/client/cs/config";
        if let Some(found) = self.request_v3(Method::GET, path, &v3_config_params(key)).await? {
            return Ok(ServedConfig {
                content: first_field_as_string(&found, &["content"]),
                key: first_field_as_string(&found, &["encryptedDataKey"]),
                is_beta: first_field_as_string(&found, &["beta"]) == "true",
            });
        }
        let request = ConfigQueryRequest {
            tenant: tenant(key.0).into(),
            group: key.1.into(),
            data_id: key.2.into(),
            ..ConfigQueryRequest::default()
        };
        let connection = self.open_grpc_connection().await?;
        let response = connection.request_sender().send_grpc_request(&request).await?;
        let response: ConfigQueryResponse<'_> =
            response.read().map_err(|error| grpc_connection_error(&error))?;
        Ok(ServedConfig {
            content: response.content.unwrap_or_default().into_owned(),
            key: response.encrypted_data_key.unwrap_or_default().into_owned(),
            is_beta: response.beta,
        })
    }

    /// Publishes ciphertext as an SDK does. `fields` are the attributes, including the data key, and the target clients
    /// of a gray version.
    pub(super) async fn publish_over_grpc(
        &mut self,
        key: ResourceKey<'_>,
        content: &str,
        fields: &[(&str, &str)],
    ) -> Result<()> {
        let fields = fields
            .iter()
            .map(|(name, value)| ((*name).into(), (*value).into()));
        let request = ConfigPublishRequest {
            tenant: tenant(key.0).into(),
            group: key.1.into(),
            data_id: key.2.into(),
            content: content.into(),
            addition_map: fields.collect(),
            ..ConfigPublishRequest::default()
        };
        let connection = self.open_grpc_connection().await.map_err(|error| {
            ClientError::Refused(format!(
                "the config is encrypted by a client, and this Nacos version accepts the key only over gRPC ({error})"
            ).into())
        })?;
        match connection.request_sender().send_grpc_request(&request).await {
            Err(ClientError::Refused(reason)) => Err(ClientError::Refused(
                error_responses::readable_message(&reason).into(),
            )),
            response => {
                self.transport.write_status = WriteStatus::MaybeApplied;
                response.map(drop)
            }
        }
    }

    /// Opens a gRPC connection for one request. It uses the client version of the registry sync, so that
    /// `rnacos follow finish` does not count it as an application that has yet to migrate.
    async fn open_grpc_connection(&mut self) -> Result<WatchConnection> {
        if self.transport.http.route().proxy.is_some() {
            let reason = "the server's gRPC port cannot be reached through a proxy";
            return Err(ClientError::Unreachable(reason.into()));
        }
        if let Some((at, error)) = &self.grpc_failure
            && at.elapsed() < GRPC_RETRY_DELAY
        {
            return Err(error.clone());
        }
        let connection = self
            .open_named_watch_connection(SYNC_CLIENT_VERSION, ConnectionModule::Config)
            .await;
        self.grpc_failure = connection
            .as_ref()
            .err()
            .map(|error| (tokio::time::Instant::now(), error.clone()));
        connection
    }
}
