//! Secrets. Values are accepted only in a JSON body, because URLs end up in the logs of proxies.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use zeroize::Zeroizing;

use crate::extension_routes::{Context, extension_routes};
use crate::handler_output::HandlerOutput;
use crate::release_options::with_release_options;
use crate::routes::Call;
use domain::api::secrets::{
    DeleteSecretParams, ResolvedConfigParams, SecretListParams, SecretOptions, SecretParams,
};
use domain::model::NamespaceId;
use domain::secret::SecretId;
use domain::secret::listing::SecretList;
use engine::error::{Error, Result};
use rnacos_service::config::RawConfigName;
use rnacos_service::config::secrets::SecretRelease;

extension_routes! {
    /// Like `listSecrets`, in the admin API.
    Get "/v3/admin/rnacos/secrets" Admin Checked Log V3
        listAdminSecrets: list(SecretListParams) -> SecretList;

    /// Lists the secrets of a namespace, without their values.
    Get "/v3/console/rnacos/secrets" Console Checked Log V3
        listSecrets: list(SecretListParams) -> SecretList;

    /// Like `setSecret`, in the admin API.
    Post "/v3/admin/rnacos/secrets" Admin Checked Leader V3
        setAdminSecret: set(SecretOptions) body(SecretJson) -> SecretRelease;

    /// Stores a new version of a secret, and releases it to all configs that use the secret.
    Post "/v3/console/rnacos/secrets" Console Checked Leader V3
        setSecret: set(SecretOptions) body(SecretJson) -> SecretRelease;

    /// Like `deleteSecret`, in the admin API.
    Delete "/v3/admin/rnacos/secrets" Admin Checked Leader V3
        deleteAdminSecret: async remove(DeleteSecretParams) -> bool;

    /// Deletes a secret that no config or open proposal uses.
    Delete "/v3/console/rnacos/secrets" Console Checked Leader V3
        deleteSecret: async remove(DeleteSecretParams) -> bool;

    /// Returns the encrypted versions of a secret in base64, for a read-only replica.
    Get "/v3/admin/rnacos/secrets/ciphertext" Admin Operator Log V3
        getSecretCiphertext: ciphertext(SecretParams) -> String;

    /// Returns the content of a config with the values of its secrets, and records that in the audit log.
    Post "/v3/admin/rnacos/secrets/export" Admin ConfigRead Leader V3 [Copies]
        exportResolvedConfig: export(ResolvedConfigParams) -> String;
}

/// A new value of a secret.
#[derive(Deserialize, schemars::JsonSchema)]
#[schemars(rename = "SecretRequest")]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct SecretJson {
    #[serde(default)]
    namespace_id: String,
    name: String,
    value: String,
    /// A config whose password is being converted to this secret. The request is rejected if the secret is in use,
    /// or if a listener of the config may not read it.
    convert: Option<ConvertedConfigJson>,
}

/// A config in the namespace of the secret.
#[derive(Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ConvertedConfig")]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct ConvertedConfigJson {
    group_name: String,
    data_id: String,
}

fn parse_namespace(id: &str) -> Result<NamespaceId> {
    let name = RawConfigName {
        namespace: Some(id),
        ..RawConfigName::default()
    };
    name.check_characters().map(|()| NamespaceId::new(id))
}

fn secret_id(params: &SecretParams) -> Result<SecretId> {
    Ok(SecretId::new(
        &parse_namespace(&params.namespace_id)?,
        &params.name,
    ))
}

fn list(call: Call<'_>, params: SecretListParams) -> Result<HandlerOutput> {
    let caller = call.caller();
    let namespace = parse_namespace(&params.namespace_id)?;
    call.reply_blocking(move |services| services.configs.secrets().list(&caller, &namespace))
}

fn set(call: Call<'_>, options: SecretOptions) -> Result<HandlerOutput> {
    // The message of the parser is not returned, because it can quote the value.
    let body: SecretJson = serde_json::from_slice(&call.request.body).map_err(|_cause| {
        Error::Invalid(
            "the request body must be a JSON object with only the strings namespaceId, name and value"
                .to_owned(),
        )
    })?;
    let caller = with_release_options(call.caller(), &options);
    let value = Zeroizing::new(body.value);
    let id = SecretId::new(&parse_namespace(&body.namespace_id)?, &body.name);
    let converted = body.convert.as_ref().map(|config| RawConfigName {
        namespace: Some(&body.namespace_id),
        group: Some(&config.group_name),
        data_id: Some(&config.data_id),
    });
    let converted = converted.map(|name| name.key()).transpose()?;
    let configs = Arc::clone(&call.services.configs);
    call.reply_async(async move {
        Box::pin(configs.secrets().set(&caller, &id, &value, converted.as_ref())).await
    })
}

async fn remove(Context { services, caller }: Context, params: DeleteSecretParams) -> Result<bool> {
    let caller = with_release_options(caller, &params.options);
    let id = secret_id(&params.secret)?;
    services.configs.secrets().remove(&caller, &id).await?;
    Ok(true)
}

fn ciphertext(call: Call<'_>, params: SecretParams) -> Result<HandlerOutput> {
    call.reply(STANDARD.encode(call.services.configs.secrets().stored_row(&secret_id(&params)?)?))
}

fn export(call: Call<'_>, params: ResolvedConfigParams) -> Result<HandlerOutput> {
    let caller = call.caller();
    // The permission check has parsed the same key.
    let key = call.config_key()?;
    let configs = Arc::clone(&call.services.configs);
    call.reply_async(async move { configs.secrets().export(&caller, &key, &params.gray_name).await })
}
