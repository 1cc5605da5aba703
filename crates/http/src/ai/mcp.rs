//! `/v3/admin/ai/mcp` and `/v3/client/ai/mcp`: MCP servers.

use serde_json::Value;

use super::request::admin_and_console_routes;
use super::request::{
    OK, apply_change, name_pattern, non_blank_param, requested_namespace, required_param, visibility_filter,
};
use crate::handler_output::HandlerOutput;
use crate::pagination::{PageJson, parse_page_v3};
use crate::routes::{Call, Route, route_table};
use domain::ai::mcp::{self, McpServerSummary};
use domain::ai::string_field;
use domain::model::NamespaceId;
use engine::error::{Error, Result};
use rnacos_service::ai::{self, McpClientKind, McpRelease, McpReleaseMode, ReadTransport};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = admin_and_console_routes! {
    Get    "/mcp"         get_server_for_operators;
    Post   "/mcp"         create;
    Put    "/mcp"         update;
    Delete "/mcp"         delete;
    Get    "/mcp/list"    list;
    Get    "/mcp/version" get_server_for_operators;
    Post   "/mcp/version" release;
    Put    "/mcp/status"  set_status;
    Put    "/mcp/scope"   set_scope;
};

#[rustfmt::skip]
pub(super) static CLIENT_ROUTE_TABLE: &[Route] = route_table! {
    Get  "/v3/client/ai/mcp" Client  Checked Log V3 get;
    Post "/v3/client/ai/mcp" Client  Checked Leader V3 release;
};

/// Namespace and name of the MCP server in the request. A server can also be identified by its ID.
pub(super) fn requested_server(call: &Call<'_>) -> Result<(NamespaceId, String)> {
    let namespace = requested_namespace(call)?;
    let name = match (
        non_blank_param(&call.params, "mcpName"),
        non_blank_param(&call.params, "mcpId"),
    ) {
        (Some(name), _) => name.to_owned(),
        // An unknown server ID is used as the name, so the lookup reports that the server does not exist.
        (None, Some(id)) => call
            .services
            .ai
            .mcp
            .server_name_by_id(&namespace, id)
            .unwrap_or_else(|| id.to_owned()),
        (None, None) => return Err(Error::missing_parameter("mcpName")),
    };
    Ok((namespace, name))
}

fn get(call: Call<'_>) -> Result<HandlerOutput> {
    get_for_client_kind(&call, McpClientKind::Clients(ReadTransport::Http))
}

fn get_server_for_operators(call: Call<'_>) -> Result<HandlerOutput> {
    get_for_client_kind(&call, McpClientKind::Operators)
}

fn get_for_client_kind(call: &Call<'_>, audience: McpClientKind) -> Result<HandlerOutput> {
    let (namespace, name) = requested_server(call)?;
    let version = non_blank_param(&call.params, "version");
    let servers = &call.services.ai.mcp;
    let found = servers.server_json(
        &namespace,
        &name,
        version,
        audience,
        &call.caller_with_denial_log(),
    )?;
    let dialect = call.route.dialect;
    let large_bytes = found.size_if_large();
    let render = move || Ok(dialect.reply_json(found.render()?.into()));
    match large_bytes {
        Some(bytes) => call.run_with_read_permit(bytes, HandlerOutput::blocking(call.services, |_| render())),
        None => render().map(HandlerOutput::Ready),
    }
}

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = requested_namespace(&call)?;
    let page = parse_page_v3(&call.params)?;
    let pattern = name_pattern(&call.params, "mcpName")?;
    let visible = visibility_filter(&call, &namespace)?;
    call.reply_with_list(move |services, list| {
        let found = services.ai.mcp.list(&namespace, &pattern, &visible, page);
        list.reply(PageJson::from(found))
    })
}

/// Parses an MCP server version from the form. Complex fields are JSON strings.
pub(super) fn parse_specification(call: &Call<'_>) -> Result<McpRelease> {
    let params = &call.params;
    let server = ai::parse_json_object(
        "serverSpecification",
        required_param(params, "serverSpecification")?,
    )?;
    let raw =
        |name| non_blank_param(params, name).map_or(Ok(None), |json| ai::parse_raw_json_object(name, json));
    Ok(McpRelease {
        namespace: requested_namespace(call)?,
        server,
        tools: raw("toolSpecification")?,
        resources: raw("resourceSpecification")?,
        endpoint: match non_blank_param(params, "endpointSpecification") {
            Some(json) => Some(ai::parse_json_object("endpointSpecification", json)?),
            None => None,
        },
    })
}

/// Requires an endpoint for the MCP server, unless clients run it locally.
fn require_endpoint(release: McpRelease) -> Result<McpRelease> {
    if release.endpoint.is_none() && !mcp::is_local_process_server(&release.server) {
        return Err(Error::missing_parameter("endpointSpecification"));
    }
    Ok(release)
}

/// Releases an MCP server version and responds with the ID of the server.
fn release_version(call: &Call<'_>, new: McpRelease, how: McpReleaseMode) -> Result<HandlerOutput> {
    apply_change(call, |services, caller| async move {
        let (mut stored, released) = services.ai.mcp.release(&new, how, &caller).await?;
        Ok((stored.remove("id"), released))
    })
}

fn create(call: Call<'_>) -> Result<HandlerOutput> {
    release_version(
        &call,
        require_endpoint(parse_specification(&call)?)?,
        McpReleaseMode::Server,
    )
}

fn release(call: Call<'_>) -> Result<HandlerOutput> {
    let how = match call.params.flag("createDraft")? {
        Some(true) => McpReleaseMode::Draft { must_exist: false },
        _ => McpReleaseMode::Version,
    };
    release_version(&call, parse_specification(&call)?, how)
}

fn update(call: Call<'_>) -> Result<HandlerOutput> {
    let new = parse_specification(&call)?;
    check_namespace_is_intended(&call, &new)?;
    let as_latest = call.params.flag("latest")?;
    let as_latest = as_latest.unwrap_or_else(|| mcp::is_marked_latest(&new.server));
    apply_change(&call, |services, caller| async move {
        let changed = services
            .ai
            .mcp
            .release(&new, McpReleaseMode::Change { as_latest }, &caller);
        Ok((OK, changed.await?.1))
    })
}

/// Rejects a specification from another namespace if the request names none. `nacos-mcp-router` omits the parameter,
/// and would change the server of the same name in the default namespace.
fn check_namespace_is_intended(call: &Call<'_>, new: &McpRelease) -> Result<()> {
    let origin = string_field(&new.server, "namespaceId");
    match origin.filter(|origin| NamespaceId::new(origin) != new.namespace) {
        Some(origin) if call.params.get("namespaceId").is_none() => Err(Error::Invalid(format!(
            "serverSpecification belongs to namespace {origin}: specify the parameter namespaceId"
        ))),
        _ => Ok(()),
    }
}

fn delete(call: Call<'_>) -> Result<HandlerOutput> {
    let (namespace, name) = requested_server(&call)?;
    let version = non_blank_param(&call.params, "version").map(str::to_owned);
    let chosen = move |summary: &McpServerSummary| match &version {
        Some(version) => Ok(vec![version.clone()]),
        None => Ok(summary
            .version_states()
            .map(|(version, _)| version.to_owned())
            .collect()),
    };
    apply_change(&call, |services, caller| async move {
        Ok((
            OK,
            services.ai.mcp.delete(&namespace, &name, chosen, &caller).await?,
        ))
    })
}

fn set_status(call: Call<'_>) -> Result<HandlerOutput> {
    let enabled = call
        .params
        .flag("enabled")?
        .ok_or(Error::missing_parameter("enabled"))?;
    set_field_on_all_versions(&call, mcp::ENABLED_FIELD, move |_| Ok(enabled.into()))
}

fn set_scope(call: Call<'_>) -> Result<HandlerOutput> {
    let is_public = super::lifecycle::is_public_scope(required_param(&call.params, "scope")?)?;
    set_field_on_all_versions(&call, "scope", move |_| {
        Ok(if is_public { "PUBLIC" } else { "PRIVATE" }.into())
    })
}

/// Sets a field that all versions of an MCP server have in common.
pub(super) fn set_field_on_all_versions(
    call: &Call<'_>,
    field: &'static str,
    value: impl Fn(&McpServerSummary) -> Result<Value> + Send + Sync + 'static,
) -> Result<HandlerOutput> {
    let (namespace, name) = requested_server(call)?;
    apply_change(call, |services, caller| async move {
        let set = |summary: &mut McpServerSummary| {
            let value = value(summary)?;
            summary.0.insert(field.to_owned(), value);
            Ok(OK)
        };
        services
            .ai
            .mcp
            .update_summary(&namespace, &name, set, &caller)
            .await
    })
}
