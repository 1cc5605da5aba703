//! `/v3/admin/ai/mcp`: versions of MCP servers, their states and labels.

use std::collections::BTreeMap;

use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::mcp::{server, set, specification};
use super::request::twins;
use super::request::{change, given, required};
use crate::http::handler_output::HandlerOutput;
use crate::http::pages::{PageJson, page_v3};
use crate::http::routes::{Call, Route};
use crate::service::ai::ServerJson;
use crate::service::ai::{Audience, McpRelease, McpReleaseMode};
use domain::ai::mcp::{Summary, VersionTransition, version_of};
use domain::ai::resource::State;
use domain::ai::text;
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = twins! {
    Get    "/mcp/versions"      versions;
    Post   "/mcp/draft"         create_draft;
    Put    "/mcp/draft"         change_draft;
    Delete "/mcp/draft"         delete_draft;
    Post   "/mcp/submit"        submit;
    Post   "/mcp/publish"       publish;
    Post   "/mcp/force-publish" force_publish;
    Post   "/mcp/redraft"       redraft;
    Post   "/mcp/online"        publish;
    Post   "/mcp/offline"       offline;
    Put    "/mcp/labels"        set_labels;
};

/// A version in list format.
fn version_json(summary: &Summary, version: &str, state: State) -> Value {
    let detail = summary.version(version).unwrap_or_default();
    let since = summary.hidden_since(version).map(Value::from);
    let since = since.or_else(|| detail.get("release_date").cloned());
    json!({
        "version": version,
        "status": state.as_str(),
        "latest": summary.latest() == Some(version),
        "description": summary.0.get("description"),
        "createTime": since,
        "updateTime": since,
    })
}

fn versions(call: Call<'_>) -> Result<HandlerOutput> {
    let ((namespace, name), page) = (server(&call)?, page_v3(&call.params)?);
    let summary = call
        .services
        .ai
        .mcp
        .summary(&namespace, &name, Audience::Operators, &call.caller())?;
    let wanted = given(&call.params, "status");
    let all = summary.states();
    let all = all.filter(|(_, state)| wanted.is_none_or(|wanted| wanted == state.as_str()));
    let all: Vec<_> = all
        .map(|(version, state)| version_json(&summary, version, state))
        .collect();
    call.reply(PageJson::from(page.paginate(all)))
}

/// Parses a draft from the form. Name and version may be given as separate parameters.
fn draft(call: &Call<'_>) -> Result<McpRelease> {
    let mut release = specification(call)?;
    let (_, name) = server(call)?;
    if text(&release.server, "id").is_some() {
        return Err(Error::Invalid(
            "serverSpecification.id is not allowed here".to_owned(),
        ));
    }
    match text(&release.server, "name") {
        Some(other) if other != name => {
            return Err(Error::Invalid(format!(
                "mcpName {name} does not match the name {other} in serverSpecification"
            )));
        }
        _ => drop(release.server.insert("name".to_owned(), name.as_str().into())),
    }
    let wanted = given(&call.params, "version").or_else(|| version_of(&release.server));
    let detail = json!({"version": wanted.map(str::trim)});
    release.server.insert("versionDetail".to_owned(), detail);
    Ok(release)
}

fn put_draft(call: &Call<'_>, is_there: bool) -> Result<HandlerOutput> {
    let new = draft(call)?;
    change(call, |services, caller| async move {
        let servers = &services.ai.mcp;
        let (stored, released) = servers
            .release(&new, McpReleaseMode::Draft { is_there }, &caller)
            .await?;
        let (name, version) = (text(&stored, "name").unwrap_or_default(), version_of(&stored));
        // Tools and endpoints are omitted if the caller has only write permission, or if the draft is only proposed.
        let found = servers
            .server(&new.namespace, name, version, Audience::Operators, &caller)
            .and_then(ServerJson::render)
            .ok();
        let found = found
            .filter(|_| caller.routing.is_immediate())
            .unwrap_or_else(|| json!(stored).to_string());
        let found = RawValue::from_string(found).map_err(|error| Error::Internal(error.to_string()))?;
        Ok((found, released))
    })
}

fn create_draft(call: Call<'_>) -> Result<HandlerOutput> {
    put_draft(&call, false)
}

fn change_draft(call: Call<'_>) -> Result<HandlerOutput> {
    put_draft(&call, true)
}

fn delete_draft(call: Call<'_>) -> Result<HandlerOutput> {
    let (namespace, name) = server(&call)?;
    change(&call, |services, caller| async move {
        let draft = |summary: &Summary| match summary.draft() {
            Some(draft) => Ok(vec![draft.to_owned()]),
            None => Err(Error::NotFound(format!("MCP server {name} has no draft"))),
        };
        Ok((
            (),
            services.ai.mcp.delete(&namespace, &name, draft, &caller).await?,
        ))
    })
}

/// Changes the state of a version and responds with the version.
fn transition_version(
    call: &Call<'_>,
    version: Option<&str>,
    turn: VersionTransition,
) -> Result<HandlerOutput> {
    let (namespace, name) = server(call)?;
    let version = version.map(|version| version.trim().to_owned());
    change(call, |services, caller| async move {
        let turned =
            services
                .ai
                .mcp
                .change_version_state(&namespace, &name, version.as_deref(), turn, &caller);
        let ((version, summary), released) = turned.await?;
        let state = summary.state(&version).unwrap_or(State::Offline);
        Ok((version_json(&summary, &version, state), released))
    })
}

fn submit(call: Call<'_>) -> Result<HandlerOutput> {
    transition_version(&call, given(&call.params, "version"), VersionTransition::Submit)
}

fn publish(call: Call<'_>) -> Result<HandlerOutput> {
    let how = match call.params.flag("latest")? {
        Some(true) => VersionTransition::MakeLatest,
        _ => VersionTransition::Publish,
    };
    transition_version(&call, Some(required(&call.params, "version")?), how)
}

fn force_publish(call: Call<'_>) -> Result<HandlerOutput> {
    transition_version(
        &call,
        Some(required(&call.params, "version")?),
        VersionTransition::ForcePublish,
    )
}

fn offline(call: Call<'_>) -> Result<HandlerOutput> {
    transition_version(
        &call,
        Some(required(&call.params, "version")?),
        VersionTransition::TakeOffline,
    )
}

/// rnacos has no review step, so no version is ever under review and could be reverted to a draft.
fn redraft(call: Call<'_>) -> Result<HandlerOutput> {
    let ((_, name), version) = (server(&call)?, required(&call.params, "version")?);
    Err(Error::Invalid(format!(
        "version {version} of MCP server {name} is not under review: this server does not support reviews"
    )))
}

/// Replaces the labels, which point to published versions.
fn set_labels(call: Call<'_>) -> Result<HandlerOutput> {
    let labels: BTreeMap<String, String> =
        serde_json::from_str(required(&call.params, "labels")?).map_err(|error| {
            Error::Invalid(format!(
                "labels must be a JSON object with string values: {error}"
            ))
        })?;
    set(&call, "labels", move |summary| {
        match labels
            .values()
            .find(|version| summary.state(version) != Some(State::Online))
        {
            Some(version) => Err(Error::Invalid(format!(
                "MCP server {} has no published version {version}",
                summary.name()
            ))),
            None => Ok(json!(labels)),
        }
    })
}
