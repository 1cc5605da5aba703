//! `/v3/console/rnacos/namespaces`: per-namespace settings.

use std::collections::BTreeSet;

use crate::extension_routes::{Context, extension_routes};
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::api::configs::NamespaceSettingsParams;
use domain::namespace::Colour;
use engine::error::{Error, Result};
use rnacos_service::namespace::settings::{NamespaceSettingsView, SettingsChange};

extension_routes! {
    /// Lists the settings and rules of the namespaces.
    Get "/v3/console/rnacos/namespaces" Console Checked Log V3
        listNamespaceSettings: list() -> Vec<NamespaceSettingsView>;

    /// Changes the settings of a namespace. One of `colour`, `allow` and `forbid` is required.
    Put "/v3/console/rnacos/namespaces" Console Checked Leader V3
        updateNamespaceSettings: async update_namespace_settings(NamespaceSettingsParams) -> bool;
}

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let permissions = call.permissions();
    call.reply_blocking(move |services| Ok(services.namespace_settings(&permissions)))
}

async fn update_namespace_settings(
    Context { services, caller }: Context,
    params: NamespaceSettingsParams,
) -> Result<bool> {
    if params.colour.is_none() && params.allow.is_none() && params.forbid.is_none() {
        return Err(Error::missing_parameter("colour, allow or forbid"));
    }
    let change = SettingsChange {
        colour: params.colour.as_deref().map(parse_colour).transpose()?,
        allowed: parse_key_list("allow", params.allow.as_deref())?,
        forbidden: parse_key_list("forbid", params.forbid.as_deref())?,
        is_forced: params.force,
    };
    services
        .change_namespace_settings(&caller, &params.namespace, &change)
        .await?;
    Ok(true)
}

fn parse_colour(name: &str) -> Result<Option<Colour>> {
    let given = (!name.is_empty()).then(|| serde_json::from_value(name.into()));
    given.transpose().map_err(|_unknown| {
        Error::Invalid(format!(
            "invalid colour '{name:.64}': expected red, orange, green, blue or purple"
        ))
    })
}

fn parse_key_list(name: &str, text: Option<&str>) -> Result<BTreeSet<String>> {
    serde_json::from_str(text.unwrap_or("[]"))
        .map_err(|error| Error::Invalid(format!("{name} must be a JSON array: {error}")))
}
