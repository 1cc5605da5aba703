//! `/v3/admin/ai/mcp` and `/v3/client/ai/mcp`: MCP servers.

use std::sync::Arc;

use serde_json::Value;

use super::request::twins;
use super::request::{OK, given, namespace, pattern, permit, reply_text, required, value_after, visible};
use crate::http::answer::Answer;
use crate::http::pages::{PageJson, page_v3};
use crate::http::routes::{Call, Route, rows};
use crate::service::ai::{self, McpName, McpRelease, ReleaseAs};
use domain::access::Action;
use domain::ai::{mcp, text};
use domain::model::NamespaceId;
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = twins! {
    Get    "/mcp"         get_any;
    Post   "/mcp"         create;
    Put    "/mcp"         update;
    Delete "/mcp"         delete;
    Get    "/mcp/list"    list;
    Get    "/mcp/version" get_any;
    Put    "/mcp/status"  set_status;
    Put    "/mcp/scope"   set_scope;
};

#[rustfmt::skip]
pub(super) static CLIENT_ROWS: &[Route] = rows! {
    Get  "/v3/client/ai/mcp" Checked Log V3 get;
    Post "/v3/client/ai/mcp" Checked Log V3 release;
};

/// Namespace and name of the server in the request, after a check of the permission. A server can be named by its id.
pub(super) fn server(call: &Call<'_>, action: Action) -> Result<(NamespaceId, String)> {
    let namespace = namespace(call)?;
    let name = match (given(&call.params, "mcpName"), given(&call.params, "mcpId")) {
        (Some(name), _) => Some(name.to_owned()),
        (None, Some(id)) => call.services.ai.mcp.name(&namespace, id),
        (None, None) => return Err(Error::missing("mcpName")),
    };
    permit(call, &namespace, name.as_deref(), action)?;
    // An unknown id is reported as the name of a server that does not exist.
    let id = given(&call.params, "mcpId").unwrap_or_default();
    Ok((namespace, name.unwrap_or_else(|| id.to_owned())))
}

pub(super) fn named(name: &str) -> McpName<'_> {
    McpName {
        name: Some(name),
        id: None,
    }
}

fn get(call: Call<'_>) -> Result<Answer> {
    let (namespace, name) = server(&call, Action::Read)?;
    let version = given(&call.params, "version");
    let found = call
        .services
        .ai
        .mcp
        .server(&namespace, named(&name), version, &call.rights())?;
    reply_text(&call, found)
}

/// As [`get`], also for a version that clients do not get.
fn get_any(call: Call<'_>) -> Result<Answer> {
    let (namespace, name) = server(&call, Action::Read)?;
    let version = given(&call.params, "version");
    let found = call
        .services
        .ai
        .mcp
        .any_server(&namespace, named(&name), version, &call.rights())?;
    reply_text(&call, found)
}

fn list(call: Call<'_>) -> Result<Answer> {
    let (namespace, page) = (namespace(&call)?, page_v3(&call.params)?);
    let (pattern, visible) = (pattern(&call.params, "mcpName")?, visible(&call, &namespace)?);
    call.reply_listing(move |services, list| {
        let found = services.ai.mcp.list(&namespace, &pattern, &visible, page);
        list.reply(PageJson::from(found))
    })
}

/// What the form says of a version. Complex fields are JSON texts.
pub(super) fn specification(call: &Call<'_>) -> Result<McpRelease> {
    let params = &call.params;
    let server = ai::object("serverSpecification", required(params, "serverSpecification")?)?;
    let raw = |name| given(params, name).map_or(Ok(None), |json| ai::raw_object(name, json));
    let release = McpRelease {
        namespace: namespace(call)?,
        server,
        tools: raw("toolSpecification")?,
        resources: raw("resourceSpecification")?,
        endpoint: match given(params, "endpointSpecification") {
            Some(json) => Some(ai::object("endpointSpecification", json)?),
            None => None,
        },
    };
    // The permission is for what is written, whatever other parameters say.
    let name = text(&release.server, "name").or_else(|| given(params, "mcpName"));
    permit(call, &release.namespace, name, Action::Write)?;
    Ok(release)
}

/// An operator says where a server is reached, unless clients start it themselves.
fn with_endpoint(release: McpRelease) -> Result<McpRelease> {
    if release.endpoint.is_none() && !mcp::is_local(&release.server) {
        return Err(Error::missing("endpointSpecification"));
    }
    Ok(release)
}

pub(super) fn put(
    call: &Call<'_>,
    release: McpRelease,
    how: ReleaseAs,
) -> impl Future<Output = Result<String>> + Send + use<> {
    let (services, caller, rights) = (Arc::clone(call.services), call.caller(), call.rights());
    async move { services.ai.mcp.release(&release, how, &caller, &rights).await }
}

fn create(call: Call<'_>) -> Result<Answer> {
    let release = with_endpoint(specification(&call)?)?;
    value_after(&call, put(&call, release, ReleaseAs::Server))
}

fn release(call: Call<'_>) -> Result<Answer> {
    let release = specification(&call)?;
    let how = match call.params.flag("createDraft")? {
        Some(true) => ReleaseAs::Draft { is_there: false },
        _ => ReleaseAs::Version,
    };
    value_after(&call, put(&call, release, how))
}

fn update(call: Call<'_>) -> Result<Answer> {
    let release = specification(&call)?;
    if let Some(before) =
        text(&release.server, "id").and_then(|id| call.services.ai.mcp.name(&release.namespace, id))
    {
        // The request may give the server another name.
        permit(&call, &release.namespace, Some(&before), Action::Write)?;
    }
    let as_latest = call.params.flag("latest")?.unwrap_or(false);
    let changed = put(&call, release, ReleaseAs::Change { as_latest });
    call.done_after(async move { changed.await.map(drop) }, OK)
}

fn delete(call: Call<'_>) -> Result<Answer> {
    let (namespace, name) = server(&call, Action::Write)?;
    let version = given(&call.params, "version").map(str::to_owned);
    let (services, caller, rights) = (Arc::clone(call.services), call.caller(), call.rights());
    let deleted = async move {
        services
            .ai
            .mcp
            .delete(&namespace, named(&name), version.as_deref(), &caller, &rights)
            .await
    };
    call.done_after(deleted, OK)
}

fn set_status(call: Call<'_>) -> Result<Answer> {
    let enabled = call.params.flag("enabled")?.ok_or(Error::missing("enabled"))?;
    set(&call, "enabled", enabled.into())
}

fn set_scope(call: Call<'_>) -> Result<Answer> {
    let is_public = super::lifecycle::is_public(required(&call.params, "scope")?)?;
    set(
        &call,
        "scope",
        if is_public { "PUBLIC" } else { "PRIVATE" }.into(),
    )
}

pub(super) fn set(call: &Call<'_>, field: &'static str, value: Value) -> Result<Answer> {
    let (namespace, name) = server(call, Action::Write)?;
    let (services, caller) = (Arc::clone(call.services), call.caller());
    let changed = async move {
        services
            .ai
            .mcp
            .set(&namespace, named(&name), field, value, &caller)
            .await
    };
    call.done_after(changed, OK)
}
