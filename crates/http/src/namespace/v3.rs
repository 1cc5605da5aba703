//! `/v3/admin/core/namespace`, `/v3/console/core/namespace`: namespace management in API v3.

use std::sync::Arc;

use super::v1::{NamespaceJson, check_id};
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::model::validate;
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v3/admin/core/namespace"         Admin   NamespaceRead  Log     V3 get;
    Post   "/v3/admin/core/namespace"         Admin   NamespaceWrite Leader  V3 create;
    Put    "/v3/admin/core/namespace"         Admin   NamespaceWrite Leader  V3 update;
    Delete "/v3/admin/core/namespace"         Admin   NamespaceWrite Leader  V3 delete;
    Get    "/v3/admin/core/namespace/list"    Admin   NamespaceRead  Log     V3 list;
    Get    "/v3/admin/core/namespace/check"   Admin   NamespaceRead  Log     V3 exists;
    Get    "/v3/console/core/namespace"       Console NamespaceRead  Log     V3 get;
    Post   "/v3/console/core/namespace"       Console NamespaceWrite Leader  V3 create;
    Put    "/v3/console/core/namespace"       Console NamespaceWrite Leader  V3 update;
    Delete "/v3/console/core/namespace"       Console NamespaceWrite Leader  V3 delete;
    Get    "/v3/console/core/namespace/list"  Console NamespaceRead  Log     V3 list;
    Get    "/v3/console/core/namespace/exist" Console NamespaceRead  Log     V3 exists;
};

/// Parameter for the ID of a new namespace in console requests.
const CUSTOM_ID_PARAM: &str = "customNamespaceId";

fn namespace_id_param(call: &Call<'_>) -> Result<String> {
    let id = call.params.get("namespaceId");
    id.map(str::to_owned)
        .ok_or(Error::missing_parameter("namespaceId"))
}

/// GET: returns one namespace.
fn get(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = call.services.namespaces.get(&namespace_id_param(&call)?)?;
    call.reply(NamespaceJson::with_public_id(namespace))
}

/// GET `/list`: all namespaces. With `uncreated=true`, instead lists the implicit ones, which are in use but were never
/// created.
fn list(call: Call<'_>) -> Result<HandlerOutput> {
    if call.params.get("uncreated") == Some("true") {
        return call.reply_blocking(|services| {
            let all = services.namespaces.implicit_namespaces()?.into_iter();
            Ok(all.map(NamespaceJson::with_public_id).collect::<Vec<_>>())
        });
    }
    let all = call.services.namespaces.all().into_iter();
    call.reply(all.map(NamespaceJson::with_public_id).collect::<Vec<_>>())
}

/// GET `/check`, `/exist`: whether a namespace ID is in use. The admin API returns the number of namespaces
/// with this ID instead.
fn exists(call: Call<'_>) -> Result<HandlerOutput> {
    let id = call.params.first_present(&[CUSTOM_ID_PARAM, "namespaceId"]);
    let name = if call.is_for_console() {
        CUSTOM_ID_PARAM
    } else {
        "namespaceId"
    };
    let id = id.ok_or(Error::missing_parameter(name))?;
    let exists = !id.trim().is_empty() && call.services.namespaces.exists(id);
    if call.is_for_console() {
        call.reply(exists)
    } else {
        call.reply(u8::from(exists))
    }
}

/// POST: creates a namespace. If the ID is empty, a random one is generated. Consoles may omit the ID.
fn create(call: Call<'_>) -> Result<HandlerOutput> {
    let id = call.params.first_present(&[CUSTOM_ID_PARAM, "namespaceId"]);
    if id.is_none() && !call.is_for_console() {
        return Err(Error::Missing {
            name: "namespaceId",
            kind: "",
        });
    }
    let id = id.unwrap_or_default().to_owned();
    let (name, description) = parse_name_and_description(&call)?;
    let is_too_long = id.chars().count() > validate::NAMESPACE_ID_MAX;
    if call.is_for_console() {
        // On this route, Nacos validates the namespace in a different layer, which returns a different error
        // code.
        check_id(Some(id.trim()))?;
        validate::namespace_name(&name).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
    } else if is_too_long {
        let max = validate::NAMESPACE_ID_MAX;
        return Err(Error::NamespaceIllegal(format!(
            "too long namespaceId, over {max}"
        )));
    }
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let created = async move {
        services
            .namespaces
            .create(&id, &name, &description, &caller)
            .await
    };
    call.await_and_reply_success(created, true)
}

/// PUT: updates the name and description of a namespace.
fn update(call: Call<'_>) -> Result<HandlerOutput> {
    let id = namespace_id_param(&call)?;
    let (name, description) = parse_name_and_description(&call)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let updated = async move {
        services
            .namespaces
            .update(&id, &name, &description, &caller)
            .await
    };
    call.await_and_reply_success(updated, true)
}

/// DELETE: deletes a namespace.
fn delete(call: Call<'_>) -> Result<HandlerOutput> {
    let id = namespace_id_param(&call)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move { services.namespaces.delete(&id, &caller).await },
        true,
    )
}

fn parse_name_and_description(call: &Call<'_>) -> Result<(String, String)> {
    let name = call.params.get("namespaceName");
    let name = name
        .filter(|name| !name.trim().is_empty())
        .ok_or(Error::Missing {
            name: "namespaceName",
            kind: "",
        })?;
    let description = call.params.get("namespaceDesc").unwrap_or_default();
    Ok((name.to_owned(), description.to_owned()))
}
