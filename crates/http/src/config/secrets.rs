//! Secrets. Values are accepted only in a JSON body, because URLs end up in the logs of proxies.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use zeroize::Zeroizing;

use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::model::NamespaceId;
use domain::secret::SecretId;
use engine::error::{Error, Result};
use rnacos_service::config::RawConfigName;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v3/admin/rnacos/secrets"            Admin   Checked    Log    V3 list;
    Get    "/v3/console/rnacos/secrets"          Console Checked    Log    V3 list;
    Post   "/v3/admin/rnacos/secrets"            Admin   Checked    Leader V3 set;
    Post   "/v3/console/rnacos/secrets"          Console Checked    Leader V3 set;
    Delete "/v3/admin/rnacos/secrets"            Admin   Checked    Leader V3 remove;
    Delete "/v3/console/rnacos/secrets"          Console Checked    Leader V3 remove;
    Get    "/v3/admin/rnacos/secrets/ciphertext" Admin   Operator   Log    V3 ciphertext;
    Post   "/v3/admin/rnacos/secrets/export"     Admin   ConfigRead Leader V3 export [Copies];
};

/// A new value of a secret.
#[derive(Deserialize, schemars::JsonSchema)]
#[schemars(rename = "SecretRequest")]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct SecretJson {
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

fn parse_namespace(id: Option<&str>) -> Result<NamespaceId> {
    let name = RawConfigName {
        namespace: id,
        ..RawConfigName::default()
    };
    name.check_characters().map(|()| NamespaceId::from(id))
}

fn secret_id(call: &Call<'_>) -> Result<SecretId> {
    let name = call.params.get("name").ok_or(Error::missing_parameter("name"))?;
    Ok(SecretId::new(
        &parse_namespace(call.params.get("namespaceId"))?,
        name,
    ))
}

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let caller = call.caller();
    let namespace = parse_namespace(call.params.get("namespaceId"))?;
    call.reply_blocking(move |services| services.configs.secrets().list(&caller, &namespace))
}

fn set(call: Call<'_>) -> Result<HandlerOutput> {
    // The message of the parser is not returned, because it can quote the value.
    let body: SecretJson = serde_json::from_slice(&call.request.body).map_err(|_cause| {
        Error::Invalid(
            "the request body must be a JSON object with only the strings namespaceId, name and value"
                .to_owned(),
        )
    })?;
    let caller = call.caller_with_release_options()?;
    let value = Zeroizing::new(body.value);
    let id = SecretId::new(&parse_namespace(Some(&body.namespace_id))?, &body.name);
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

fn remove(call: Call<'_>) -> Result<HandlerOutput> {
    let caller = call.caller_with_release_options()?;
    let id = secret_id(&call)?;
    let configs = Arc::clone(&call.services.configs);
    call.await_and_reply_success(async move { configs.secrets().remove(&caller, &id).await }, true)
}

/// Returns the encrypted versions of a secret as they are stored, for a read-only replica.
fn ciphertext(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(STANDARD.encode(call.services.configs.secrets().stored_row(&secret_id(&call)?)?))
}

fn export(call: Call<'_>) -> Result<HandlerOutput> {
    let caller = call.caller();
    let key = call.config_key()?;
    let configs = Arc::clone(&call.services.configs);
    let gray_name = call.params.get("grayName").unwrap_or_default().to_owned();
    call.reply_async(async move { configs.secrets().export(&caller, &key, &gray_name).await })
}
