//! `/v2/console/namespace`: namespace management in API v2.

use std::sync::Arc;

use super::v1::{NamespaceJson, check_id};
use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v2/console/namespace"      Classic NamespaceRead  Log     V2 get [InitScripts];
    Post   "/v2/console/namespace"      Classic NamespaceWrite Leader  V2 create [InitScripts];
    Put    "/v2/console/namespace"      Classic NamespaceWrite Leader  V2 update [InitScripts];
    Delete "/v2/console/namespace"      Classic NamespaceWrite Leader  V2 delete [InitScripts];
    Get    "/v2/console/namespace/list" Classic NamespaceRead  Log     V2 list [InitScripts];
};

/// GET: returns one namespace.
fn get(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = call.services.namespaces.get(namespace_id_param(&call)?)?;
    call.reply(NamespaceJson::from(namespace))
}

/// GET `/list`: all namespaces.
fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let all = call.services.namespaces.all().into_iter();
    call.reply(all.map(NamespaceJson::from).collect::<Vec<_>>())
}

/// POST: creates a namespace.
fn create(call: Call<'_>) -> Result<HandlerOutput> {
    let form = NamespaceForm::read(&call)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let created = async move {
        services
            .namespaces
            .create(&form.id, &form.name, &form.description, &caller)
            .await
    };
    call.await_and_reply_success(created, true)
}

/// PUT: updates the name and description of a namespace.
fn update(call: Call<'_>) -> Result<HandlerOutput> {
    let form = NamespaceForm::read(&call)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let updated = async move {
        services
            .namespaces
            .update(&form.id, &form.name, &form.description, &caller)
            .await
    };
    call.await_and_reply_success(updated, true)
}

/// DELETE: deletes a namespace.
fn delete(call: Call<'_>) -> Result<HandlerOutput> {
    let id = namespace_id_param(&call)?.to_owned();
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move { services.namespaces.delete(&id, &caller).await },
        true,
    )
}

fn namespace_id_param<'a>(call: &'a Call<'_>) -> Result<&'a str> {
    let id = call.params.get("namespaceId");
    check_id(id)?;
    id.ok_or(Error::missing_parameter("namespaceId"))
}

struct NamespaceForm {
    id: String,
    name: String,
    description: String,
}

impl NamespaceForm {
    fn read(call: &Call<'_>) -> Result<NamespaceForm> {
        let params = &call.params;
        check_id(params.get("namespaceId"))?;
        Ok(NamespaceForm {
            id: required_field(params, "namespaceId")?,
            name: required_field(params, "namespaceName")?,
            description: params.get("namespaceDesc").unwrap_or_default().to_owned(),
        })
    }
}

fn required_field(params: &Params<'_>, name: &'static str) -> Result<String> {
    params
        .get(name)
        .map(str::to_owned)
        .ok_or(Error::Missing { name, kind: "" })
}
