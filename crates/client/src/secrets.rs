//! Secrets, which only rnacos supports.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::Method;
use serde_json::json;

use super::releases::parse_response;
use super::{Attributes, Client, ClientError, ReleaseOptions, ResourceKey, Result};
use domain::api::parameters::EncodeParameters as _;
use domain::api::releases::SecretRelease;
use domain::api::secrets::{
    DeleteSecretParams, ResolvedConfigParams, SecretListParams, SecretOptions, SecretParams,
};
use domain::secret::listing::SecretList;

const ADMIN_ROUTE: &str = "/v3/admin/rnacos/secrets";
/// Requires a login even if the admin API is open.
const CONSOLE_ROUTE: &str = "/v3/console/rnacos/secrets";

impl Client {
    /// Lists the secrets of a namespace.
    ///
    /// # Errors
    /// The server does not support secrets, rejects the request or does not respond.
    pub async fn list_secrets(&mut self, namespace: &str) -> Result<SecretList> {
        let params = SecretListParams {
            namespace_id: namespace.to_owned(),
        };
        parse_response(self.request_typed(Method::GET, ADMIN_ROUTE, &params).await?)
    }

    /// Stores a new version of a secret, and releases it to the configs that use the secret.
    ///
    /// # Errors
    /// Same as [`Client::list_secrets`].
    pub async fn set_secret(
        &mut self,
        (namespace, name): (&str, &str),
        value: &str,
        reason: &str,
        options: &ReleaseOptions,
    ) -> Result<SecretRelease> {
        let body = json!({"namespaceId": namespace, "name": name, "value": value}).to_string();
        let params = secret_options(options, reason).to_pairs();
        let params: Vec<_> = params
            .iter()
            .map(|(name, value)| (*name, value.as_str()))
            .collect();
        let route = if options.needs_login() {
            CONSOLE_ROUTE
        } else {
            ADMIN_ROUTE
        };
        parse_response(self.post_extension_json(route, &params, body).await?)
    }

    /// Deletes a secret that is not in use.
    ///
    /// # Errors
    /// Same as [`Client::list_secrets`].
    pub async fn delete_secret(
        &mut self,
        (namespace, name): (&str, &str),
        reason: &str,
        options: &ReleaseOptions,
    ) -> Result<()> {
        let params = DeleteSecretParams {
            secret: secret_params(namespace, name),
            options: secret_options(options, reason),
        };
        self.request_typed(Method::DELETE, ADMIN_ROUTE, &params)
            .await
            .map(drop)
    }

    /// Reads the encrypted versions of a secret, as they are stored.
    ///
    /// # Errors
    /// Same as [`Client::list_secrets`].
    pub async fn fetch_encrypted_secret(&mut self, (namespace, name): (&str, &str)) -> Result<Vec<u8>> {
        let params = secret_params(namespace, name);
        let row: String = parse_response(
            self.request_typed(Method::GET, "/v3/admin/rnacos/secrets/ciphertext", &params)
                .await?,
        )?;
        STANDARD.decode(row).map_err(|error| {
            ClientError::Refused(format!("invalid ciphertext of secret {name}: {error}").into())
        })
    }

    /// Reads the content of a config version with the values of its secrets. The audit log records this.
    ///
    /// # Errors
    /// Same as [`Client::list_secrets`].
    pub async fn export_resolved_content(&mut self, key: ResourceKey<'_>, gray_name: &str) -> Result<String> {
        let (namespace, group, data_id) = key;
        let params = ResolvedConfigParams {
            namespace_id: namespace.to_owned(),
            group_name: Some(group.to_owned()),
            data_id: Some(data_id.to_owned()),
            gray_name: gray_name.to_owned(),
        };
        parse_response(
            self.request_typed(Method::POST, "/v3/admin/rnacos/secrets/export", &params)
                .await?,
        )
    }

    /// Rejects content that uses secrets if the server would serve its references unresolved.
    pub(super) async fn check_secret_support<'a>(
        &mut self,
        published: impl IntoIterator<Item = &'a Attributes>,
    ) -> Result<()> {
        if published
            .into_iter()
            .all(|attributes| attributes.secret_versions.is_empty())
        {
            return Ok(());
        }
        self.require_secret_support().await
    }

    /// Fails unless the server resolves references to secrets.
    ///
    /// # Errors
    /// The server is not rnacos, or does not respond.
    pub async fn require_secret_support(&mut self) -> Result<()> {
        if self.supports_secrets().await? {
            return Ok(());
        }
        Err(ClientError::Refused(
            "the content refers to secrets, which this server does not support".into(),
        ))
    }

    /// Whether the server has secrets, as every supported release of rnacos does.
    ///
    /// # Errors
    /// The server does not respond.
    pub async fn supports_secrets(&mut self) -> Result<bool> {
        match self.list_secrets("public").await {
            Err(error) if error.is_unsupported() => Ok(false),
            Err(error @ ClientError::Unreachable(_)) => Err(error),
            // A server that denies permission to list secrets still supports them.
            _ => Ok(true),
        }
    }
}

fn secret_params(namespace: &str, name: &str) -> SecretParams {
    SecretParams {
        namespace_id: namespace.to_owned(),
        name: name.to_owned(),
    }
}

fn secret_options(options: &ReleaseOptions, reason: &str) -> SecretOptions {
    SecretOptions {
        dry_run: options.is_dry_run,
        propose: options.is_proposed,
        at_ms: options.at_ms,
        reason: reason.to_owned(),
        emergency_reason: options.emergency.clone(),
        part_of: options.part_of,
        force: options.is_forced,
    }
}
