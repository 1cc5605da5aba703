//! `/v3/admin/ai/mcp` and `/v3/client/ai/mcp`: MCP servers.

use serde_json::Value;

use super::request::twins;
use super::request::{OK, change, given, namespace, pattern, required, visible};
use crate::http::handler_output::HandlerOutput;
use crate::http::pages::{PageJson, page_v3};
use crate::http::routes::{Call, Route, rows};
use crate::service::ai::{self, Audience, McpRelease, McpReleaseMode};
use domain::ai::mcp::{self, Summary};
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
    Post   "/mcp/version" release;
    Put    "/mcp/status"  set_status;
    Put    "/mcp/scope"   set_scope;
};

#[rustfmt::skip]
pub(super) static CLIENT_ROWS: &[Route] = rows! {
    Get  "/v3/client/ai/mcp" Checked Log V3 get;
    Post "/v3/client/ai/mcp" Checked Leader V3 release;
};

/// Namespace and name of the server in the request. A server can also be identified by its ID.
pub(super) fn server(call: &Call<'_>) -> Result<(NamespaceId, String)> {
    let namespace = namespace(call)?;
    let name = match (given(&call.params, "mcpName"), given(&call.params, "mcpId")) {
        (Some(name), _) => name.to_owned(),
        // An unknown ID is reported as the name of a server that does not exist.
        (None, Some(id)) => call
            .services
            .ai
            .mcp
            .name(&namespace, id)
            .unwrap_or_else(|| id.to_owned()),
        (None, None) => return Err(Error::missing("mcpName")),
    };
    Ok((namespace, name))
}

fn get(call: Call<'_>) -> Result<HandlerOutput> {
    get_for(&call, Audience::Clients)
}

fn get_any(call: Call<'_>) -> Result<HandlerOutput> {
    get_for(&call, Audience::Operators)
}

fn get_for(call: &Call<'_>, audience: Audience) -> Result<HandlerOutput> {
    let ((namespace, name), version) = (server(call)?, given(&call.params, "version"));
    let servers = &call.services.ai.mcp;
    let found = servers.server(&namespace, &name, version, audience, &call.caller())?;
    let (dialect, large_bytes) = (call.route.dialect, found.large_bytes());
    let render = move || Ok(dialect.reply_json(found.render()?.into()));
    match large_bytes {
        Some(bytes) => call.expensive(bytes, HandlerOutput::blocking(call.services, |_| render())),
        None => render().map(HandlerOutput::Ready),
    }
}

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let (namespace, page) = (namespace(&call)?, page_v3(&call.params)?);
    let (pattern, visible) = (pattern(&call.params, "mcpName")?, visible(&call, &namespace)?);
    call.reply_listing(move |services, list| {
        let found = services.ai.mcp.list(&namespace, &pattern, &visible, page);
        list.reply(PageJson::from(found))
    })
}

/// Parses a version from the form. Complex fields are JSON strings.
pub(super) fn specification(call: &Call<'_>) -> Result<McpRelease> {
    let params = &call.params;
    let server = ai::object("serverSpecification", required(params, "serverSpecification")?)?;
    let raw = |name| given(params, name).map_or(Ok(None), |json| ai::raw_object(name, json));
    Ok(McpRelease {
        namespace: namespace(call)?,
        server,
        tools: raw("toolSpecification")?,
        resources: raw("resourceSpecification")?,
        endpoint: match given(params, "endpointSpecification") {
            Some(json) => Some(ai::object("endpointSpecification", json)?),
            None => None,
        },
    })
}

/// Requires an endpoint for the server, unless clients run it locally.
fn require_endpoint(release: McpRelease) -> Result<McpRelease> {
    if release.endpoint.is_none() && !mcp::is_local(&release.server) {
        return Err(Error::missing("endpointSpecification"));
    }
    Ok(release)
}

/// Releases a version and responds with the ID of the server.
fn put(call: &Call<'_>, new: McpRelease, how: McpReleaseMode) -> Result<HandlerOutput> {
    change(call, |services, caller| async move {
        let (mut stored, released) = services.ai.mcp.release(&new, how, &caller).await?;
        Ok((stored.remove("id"), released))
    })
}

fn create(call: Call<'_>) -> Result<HandlerOutput> {
    put(
        &call,
        require_endpoint(specification(&call)?)?,
        McpReleaseMode::Server,
    )
}

fn release(call: Call<'_>) -> Result<HandlerOutput> {
    let how = match call.params.flag("createDraft")? {
        Some(true) => McpReleaseMode::Draft { is_there: false },
        _ => McpReleaseMode::Version,
    };
    put(&call, specification(&call)?, how)
}

fn update(call: Call<'_>) -> Result<HandlerOutput> {
    let new = specification(&call)?;
    let as_latest = call.params.flag("latest")?.unwrap_or(false);
    change(&call, |services, caller| async move {
        let changed = services
            .ai
            .mcp
            .release(&new, McpReleaseMode::Change { as_latest }, &caller);
        Ok((OK, changed.await?.1))
    })
}

fn delete(call: Call<'_>) -> Result<HandlerOutput> {
    let (namespace, name) = server(&call)?;
    let version = given(&call.params, "version").map(str::to_owned);
    let chosen = move |summary: &Summary| match &version {
        Some(version) => Ok(vec![version.clone()]),
        None => Ok(summary.states().map(|(version, _)| version.to_owned()).collect()),
    };
    change(&call, |services, caller| async move {
        Ok((
            OK,
            services.ai.mcp.delete(&namespace, &name, chosen, &caller).await?,
        ))
    })
}

fn set_status(call: Call<'_>) -> Result<HandlerOutput> {
    let enabled = call.params.flag("enabled")?.ok_or(Error::missing("enabled"))?;
    set(&call, mcp::ENABLED, move |_| Ok(enabled.into()))
}

fn set_scope(call: Call<'_>) -> Result<HandlerOutput> {
    let is_public = super::lifecycle::is_public(required(&call.params, "scope")?)?;
    set(&call, "scope", move |_| {
        Ok(if is_public { "PUBLIC" } else { "PRIVATE" }.into())
    })
}

/// Sets a field that all versions of a server have in common.
pub(super) fn set(
    call: &Call<'_>,
    field: &'static str,
    value: impl Fn(&Summary) -> Result<Value> + Send + Sync + 'static,
) -> Result<HandlerOutput> {
    let (namespace, name) = server(call)?;
    change(call, |services, caller| async move {
        let set = |summary: &mut Summary, _: &str| {
            let value = value(summary)?;
            summary.0.insert(field.to_owned(), value);
            Ok(OK)
        };
        services.ai.mcp.change(&namespace, &name, set, &caller).await
    })
}
