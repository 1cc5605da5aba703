//! `/v3/console/rnacos/namespaces`: per-namespace settings.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::request_names;
use crate::routes::{Call, Route, route_table};
use domain::model::NamespaceId;
use domain::namespace::Colour;
use engine::error::{Error, Result};
use rnacos_service::namespace::settings::SettingsChange;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v3/console/rnacos/namespaces" Console Checked Log V3 list;
    Put "/v3/console/rnacos/namespaces" Console Checked Leader V3 update_namespace_settings;
};

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let permissions = call.permissions();
    call.reply_blocking(move |services| Ok(services.namespace_settings(&permissions)))
}

/// Changes the settings of a namespace. `colour` sets the colour, or removes it if empty. `allow` and `forbid` are JSON
/// lists of property keys to add to or remove from those whose values may differ between namespaces.
fn update_namespace_settings(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let name = request_names::raw_config_name(params);
    name.check_characters()?;
    let namespace = NamespaceId::from(name.namespace);
    let change = SettingsChange {
        colour: params.get("colour").map(parse_colour).transpose()?,
        allowed: parse_key_list(params, "allow")?,
        forbidden: parse_key_list(params, "forbid")?,
    };
    if ["colour", "allow", "forbid"]
        .into_iter()
        .all(|name| params.get(name).is_none())
    {
        return Err(Error::missing_parameter("colour, allow or forbid"));
    }
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let changed = async move {
        services
            .change_namespace_settings(&caller, &namespace, &change)
            .await
    };
    call.await_and_reply_success(changed, true)
}

fn parse_colour(name: &str) -> Result<Option<Colour>> {
    let given = (!name.is_empty()).then(|| serde_json::from_value(name.into()));
    given.transpose().map_err(|_unknown| {
        Error::Invalid(format!(
            "invalid colour '{name:.64}': expected red, orange, green, blue or purple"
        ))
    })
}

fn parse_key_list(params: &Params<'_>, name: &str) -> Result<BTreeSet<String>> {
    serde_json::from_str(params.get(name).unwrap_or("[]"))
        .map_err(|error| Error::Invalid(format!("{name} must be a JSON array: {error}")))
}
