//! `/v3/admin/ai/mcp`: versions of MCP servers, their states and labels.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::mcp::{parse_specification, requested_server, set_field_on_all_versions};
use super::request::admin_and_console_routes;
use super::request::{apply_change, non_blank_param, required_param};
use crate::handler_output::HandlerOutput;
use crate::pagination::{PageJson, parse_page_v3};
use crate::routes::{Call, Route};
use domain::ai::mcp::{McpServerSummary, VersionTransition, specification_version};
use domain::ai::prompts_and_skills::State;
use domain::ai::string_field;
use domain::model::Page;
use engine::error::{Error, Result};
use rnacos_service::ai::McpServerJson;
use rnacos_service::ai::{McpClientKind, McpRelease, McpReleaseMode, McpVersion, VersionStatus};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = admin_and_console_routes! {
    Get    "/mcp/versions"      list_versions;
    Post   "/mcp/draft"         create_draft;
    Put    "/mcp/draft"         update_draft;
    Delete "/mcp/draft"         delete_draft;
    Post   "/mcp/submit"        submit_version;
    Post   "/mcp/publish"       publish;
    Post   "/mcp/force-publish" force_publish;
    Post   "/mcp/redraft"       revert_to_draft;
    Post   "/mcp/online"        publish;
    Post   "/mcp/offline"       take_offline;
    Put    "/mcp/labels"        set_labels;
};

/// Whether a version of an MCP server or agent runs and is served.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "AiVersionStatus")]
#[serde(rename_all = "camelCase")]
pub(super) struct VersionStatusJson {
    /// Whether clients that name no version get this one.
    latest: bool,
    /// Whether the version is stored as the latest, so that gateways use it.
    marked: bool,
    /// Whether the version has a fixed address or a provider.
    running: bool,
    /// Whether an operator has rolled the version back.
    rolled_back: bool,
    /// For the version that clients get, the one that they get if it is withdrawn.
    fallback_version: Option<String>,
}

impl From<VersionStatus> for VersionStatusJson {
    fn from(status: VersionStatus) -> VersionStatusJson {
        VersionStatusJson {
            latest: status.is_served,
            marked: status.is_marked,
            running: status.is_running,
            rolled_back: status.is_rolled_back,
            fallback_version: status.fallback,
        }
    }
}

/// A version of an MCP server in lists.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct McpVersionJson {
    version: String,
    status: &'static str,
    #[serde(flatten)]
    serving: VersionStatusJson,
    /// As the client has specified it, like the times.
    description: Option<Value>,
    create_time: Option<Value>,
    update_time: Option<Value>,
}

impl From<McpVersion> for McpVersionJson {
    fn from(listed: McpVersion) -> McpVersionJson {
        McpVersionJson {
            version: listed.version,
            status: listed.state.as_str(),
            serving: listed.status.into(),
            description: listed.description,
            create_time: listed.time.clone(),
            update_time: listed.time,
        }
    }
}

/// The response to a change of a version's state. The change may only be proposed, so `latest` is the mark.
fn changed_version_json(summary: &McpServerSummary, version: &str) -> Value {
    let detail = summary.version(version).unwrap_or_default();
    let since = summary.hidden_since(version).map(Value::from);
    let since = since.or_else(|| detail.get("release_date").cloned());
    json!({
        "version": version,
        "status": summary.version_state(version).unwrap_or(State::Offline).as_str(),
        "latest": summary.latest_version() == Some(version),
        "description": summary.0.get("description"),
        "createTime": since,
        "updateTime": since,
    })
}

fn list_versions(call: Call<'_>) -> Result<HandlerOutput> {
    let (namespace, name) = requested_server(&call)?;
    let page = parse_page_v3(&call.params)?;
    let state = non_blank_param(&call.params, "status").map(str::to_owned);
    let caller = call.caller();
    call.reply_blocking(move |services| {
        let found = services
            .ai
            .mcp
            .versions(&namespace, &name, state.as_deref(), page, &caller)?;
        let items = Vec::from_iter(found.items.into_iter().map(McpVersionJson::from));
        Ok(PageJson::from(Page::new(page, found.total, items)))
    })
}

/// Parses an MCP server draft from the form. Name and version may be given as separate parameters.
fn parse_draft(call: &Call<'_>) -> Result<McpRelease> {
    let mut release = parse_specification(call)?;
    let (_, name) = requested_server(call)?;
    if string_field(&release.server, "id").is_some() {
        return Err(Error::Invalid(
            "serverSpecification.id is not allowed here".to_owned(),
        ));
    }
    match string_field(&release.server, "name") {
        Some(other) if other != name => {
            return Err(Error::Invalid(format!(
                "mcpName {name} does not match the name {other} in serverSpecification"
            )));
        }
        _ => drop(release.server.insert("name".to_owned(), name.as_str().into())),
    }
    let wanted = non_blank_param(&call.params, "version").or_else(|| specification_version(&release.server));
    let detail = json!({"version": wanted.map(str::trim)});
    release.server.insert("versionDetail".to_owned(), detail);
    Ok(release)
}

fn put_draft(call: &Call<'_>, must_exist: bool) -> Result<HandlerOutput> {
    let new = parse_draft(call)?;
    apply_change(call, |services, caller| async move {
        let servers = &services.ai.mcp;
        let (stored, released) = servers
            .release(&new, McpReleaseMode::Draft { must_exist }, &caller)
            .await?;
        let name = string_field(&stored, "name").unwrap_or_default();
        let version = specification_version(&stored);
        // Tools and endpoints are omitted if the caller has only write permission, or if the draft is only proposed.
        let found = servers
            .server_json(&new.namespace, name, version, McpClientKind::Operators, &caller)
            .and_then(McpServerJson::render)
            .ok();
        let found = found
            .filter(|_| caller.release_options.is_immediate())
            .unwrap_or_else(|| json!(stored).to_string());
        let found = RawValue::from_string(found).map_err(|error| Error::Internal(error.to_string()))?;
        Ok((found, released))
    })
}

fn create_draft(call: Call<'_>) -> Result<HandlerOutput> {
    put_draft(&call, false)
}

fn update_draft(call: Call<'_>) -> Result<HandlerOutput> {
    put_draft(&call, true)
}

fn delete_draft(call: Call<'_>) -> Result<HandlerOutput> {
    let (namespace, name) = requested_server(&call)?;
    apply_change(&call, |services, caller| async move {
        let draft = |summary: &McpServerSummary| match summary.draft() {
            Some(draft) => Ok(vec![draft.to_owned()]),
            None => Err(Error::NotFound(format!("MCP server {name} has no draft"))),
        };
        Ok((
            (),
            services.ai.mcp.delete(&namespace, &name, draft, &caller).await?,
        ))
    })
}

/// Changes the lifecycle state of an MCP server version and responds with the version.
fn transition_version(
    call: &Call<'_>,
    version: Option<&str>,
    turn: VersionTransition,
) -> Result<HandlerOutput> {
    let (namespace, name) = requested_server(call)?;
    let version = version.map(|version| version.trim().to_owned());
    apply_change(call, |services, caller| async move {
        let turned =
            services
                .ai
                .mcp
                .change_version_state(&namespace, &name, version.as_deref(), turn, &caller);
        let ((version, summary), released) = turned.await?;
        Ok((changed_version_json(&summary, &version), released))
    })
}

fn submit_version(call: Call<'_>) -> Result<HandlerOutput> {
    transition_version(
        &call,
        non_blank_param(&call.params, "version"),
        VersionTransition::Submit,
    )
}

fn publish(call: Call<'_>) -> Result<HandlerOutput> {
    let how = match call.params.flag("latest")? {
        Some(true) => VersionTransition::MakeLatest,
        _ => VersionTransition::Publish,
    };
    transition_version(&call, Some(required_param(&call.params, "version")?), how)
}

fn force_publish(call: Call<'_>) -> Result<HandlerOutput> {
    transition_version(
        &call,
        Some(required_param(&call.params, "version")?),
        VersionTransition::ForcePublish,
    )
}

fn take_offline(call: Call<'_>) -> Result<HandlerOutput> {
    transition_version(
        &call,
        Some(required_param(&call.params, "version")?),
        VersionTransition::TakeOffline,
    )
}

/// Always fails: only a version under review can return to draft, and the AI registry has no review state.
fn revert_to_draft(call: Call<'_>) -> Result<HandlerOutput> {
    let (_, name) = requested_server(&call)?;
    let version = required_param(&call.params, "version")?;
    Err(Error::Invalid(format!(
        "version {version} of MCP server {name} is not under review: this server does not support reviews"
    )))
}

/// Replaces the labels of an MCP server, which point to published versions.
fn set_labels(call: Call<'_>) -> Result<HandlerOutput> {
    let labels: BTreeMap<String, String> = serde_json::from_str(required_param(&call.params, "labels")?)
        .map_err(|error| {
            Error::Invalid(format!(
                "labels must be a JSON object with string values: {error}"
            ))
        })?;
    set_field_on_all_versions(&call, "labels", move |summary| {
        match labels
            .values()
            .find(|version| summary.version_state(version) != Some(State::Online))
        {
            Some(version) => Err(Error::Invalid(format!(
                "MCP server {} has no published version {version}",
                summary.name()
            ))),
            None => Ok(json!(labels)),
        }
    })
}
