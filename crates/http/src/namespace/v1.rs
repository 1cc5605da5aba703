//! `/v1/console/namespaces`: namespace management in API v1.

use std::sync::Arc;

use http::StatusCode;
use serde::Serialize;

use crate::handler_output::HandlerOutput;
use crate::reply::{self, JSON, Reply};
use crate::routes::{Call, Route, route_table};
use domain::api::links::LinkJson;
use domain::model::validate;
use domain::namespace::Summary;
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v1/console/namespaces" Classic NamespaceRead  Log     V1Core get [InitScripts];
    Post   "/v1/console/namespaces" Classic NamespaceWrite Leader  V1Core create [InitScripts];
    Put    "/v1/console/namespaces" Classic NamespaceWrite Leader  V1Core update [InitScripts];
    Delete "/v1/console/namespaces" Classic NamespaceWrite Leader  V1Core delete [InitScripts];
};

/// A namespace in the format of v1 and v2.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct NamespaceJson {
    namespace: String,
    namespace_show_name: String,
    namespace_desc: Option<String>,
    quota: u32,
    config_count: usize,
    r#type: u8,
    /// The link to the parent; omitted if there is none. Nacos does not have this field.
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<LinkJson>,
}

impl From<Summary> for NamespaceJson {
    fn from(summary: Summary) -> NamespaceJson {
        let description = if summary.id.is_default() && summary.description.is_empty() {
            "Default Namespace".to_owned()
        } else {
            summary.description
        };
        NamespaceJson {
            // The ID of the default namespace is empty, because consoles and tools of Nacos 2 compare it to the empty
            // string.
            namespace: summary.id.as_str().to_owned(),
            namespace_show_name: summary.name,
            namespace_desc: (!description.is_empty()).then_some(description),
            quota: summary.quota,
            config_count: summary.config_count,
            r#type: summary.kind,
            link: summary.link.as_ref().map(LinkJson::from),
        }
    }
}

impl NamespaceJson {
    /// A namespace in the v3 format, where the default namespace has the ID `public`.
    pub(super) fn with_public_id(summary: Summary) -> NamespaceJson {
        let id = summary.id.as_public_str().to_owned();
        let shown = NamespaceJson::from(summary);
        NamespaceJson {
            namespace: id,
            // As in Nacos, the v3 `type` only distinguishes the default namespace from all others.
            r#type: shown.r#type.min(1),
            ..shown
        }
    }
}

/// Validates the characters and length of a namespace ID. The Java server does this before anything else.
pub(super) fn check_id(id: Option<&str>) -> Result<()> {
    let illegal = |invalid: validate::ValidationError| Error::Illegal(invalid.to_string());
    id.map_or(Ok(()), validate::namespace_id).map_err(illegal)
}

/// GET: the list of namespaces, a single one (`show=all`), or whether an ID is taken (`checkNamespaceIdExist=true`).
fn get(call: Call<'_>) -> Result<HandlerOutput> {
    let services = call.services;
    let params = &call.params;
    check_id(params.first_present(&["namespaceId", "customNamespaceId"]))?;
    if params.get("show") == Some("all") {
        let namespace = services.namespaces.get(params.required("namespaceId")?)?;
        return Ok(HandlerOutput::Ready(reply::json(
            JSON,
            &NamespaceJson::from(namespace),
        )));
    }
    if params.get("checkNamespaceIdExist") == Some("true") {
        let id = params.required("customNamespaceId")?;
        let exists = !id.trim().is_empty() && services.namespaces.exists(id);
        return Ok(HandlerOutput::Ready(boolean_reply(exists)));
    }
    let all = services.namespaces.all().into_iter().map(NamespaceJson::from);
    call.reply(all.collect::<Vec<_>>())
}

/// POST: creates a namespace. Responds with `false` if the ID or the name is invalid or the ID is taken.
fn create(call: Call<'_>) -> Result<HandlerOutput> {
    let services = call.services;
    let params = &call.params;
    check_id(params.get("customNamespaceId"))?;
    let id = params.required("customNamespaceId")?.to_owned();
    let name = params.required("namespaceName")?.to_owned();
    let description = params.get("namespaceDesc").unwrap_or_default().to_owned();
    let services = Arc::clone(services);
    let caller = call.caller();
    Ok(HandlerOutput::deferred(async move {
        result_to_boolean_reply(
            services
                .namespaces
                .create(&id, &name, &description, &caller)
                .await,
        )
    }))
}

/// PUT: updates the name and description of a namespace.
fn update(call: Call<'_>) -> Result<HandlerOutput> {
    let services = call.services;
    let params = &call.params;
    let id = params.required("namespace")?.to_owned();
    let name = params.required("namespaceShowName")?.to_owned();
    let description = params.get("namespaceDesc").unwrap_or_default().to_owned();
    let services = Arc::clone(services);
    let caller = call.caller();
    Ok(HandlerOutput::deferred(async move {
        result_to_boolean_reply(
            services
                .namespaces
                .update(&id, &name, &description, &caller)
                .await,
        )
    }))
}

/// DELETE: deletes a namespace.
fn delete(call: Call<'_>) -> Result<HandlerOutput> {
    let services = call.services;
    let params = &call.params;
    check_id(params.get("namespaceId"))?;
    let id = params.required("namespaceId")?.to_owned();
    let services = Arc::clone(services);
    let caller = call.caller();
    Ok(HandlerOutput::deferred(async move {
        result_to_boolean_reply(services.namespaces.delete(&id, &caller).await)
    }))
}

fn result_to_boolean_reply(result: Result<()>) -> Result<Reply> {
    match result {
        Ok(()) => Ok(boolean_reply(true)),
        Err(Error::NamespaceTaken { .. } | Error::NamespaceIllegal(_)) => Ok(boolean_reply(false)),
        Err(error) => Err(error),
    }
}

fn boolean_reply(value: bool) -> Reply {
    reply::reply(StatusCode::OK, Some(JSON), if value { "true" } else { "false" })
}
