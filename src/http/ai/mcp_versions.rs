//! `/v3/admin/ai/mcp`: versions of MCP servers, their states and labels.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value, json};

use super::mcp::{named, put, server, set, specification};
use super::request::twins;
use super::request::{given, required};
use crate::http::answer::Answer;
use crate::http::pages::{PageJson, page_v3};
use crate::http::routes::{Call, Route};
use crate::service::ai::{McpRelease, McpTurn, ReleaseAs};
use domain::access::Action;
use domain::ai::mcp::{Summary, version_of};
use domain::ai::resource::State;
use domain::ai::{Object, text, version};
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = twins! {
    Get    "/mcp/versions"      versions;
    Post   "/mcp/draft"         make_draft;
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

/// A version as lists show it.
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

fn versions(call: Call<'_>) -> Result<Answer> {
    let ((namespace, name), page) = (server(&call, Action::Read)?, page_v3(&call.params)?);
    let summary = call.services.ai.mcp.summary(&namespace, named(&name))?;
    let wanted = given(&call.params, "status");
    let all = summary.states();
    let all = all.filter(|(_, state)| wanted.is_none_or(|wanted| wanted == state.as_str()));
    let all: Vec<_> = all
        .map(|(version, state)| version_json(&summary, version, state))
        .collect();
    call.reply(PageJson::from(page.part_of(all)))
}

/// What the form says of a draft. Name and version can stand in parameters of their own.
fn draft(call: &Call<'_>) -> Result<McpRelease> {
    let mut release = specification(call)?;
    let (namespace, name) = server(call, Action::Write)?;
    if text(&release.server, "id").is_some() {
        return Err(Error::Invalid(
            "serverSpecification.id is not allowed here".to_owned(),
        ));
    }
    match text(&release.server, "name") {
        Some(other) if other != name => {
            return Err(Error::Invalid(format!(
                "mcpName is {name}, and the name in serverSpecification {other}"
            )));
        }
        _ => drop(release.server.insert("name".to_owned(), name.as_str().into())),
    }
    let wanted = given(&call.params, "version").or_else(|| version_of(&release.server));
    let wanted = match wanted {
        Some(version) => version.trim().to_owned(),
        None => {
            let known = call.services.ai.mcp.summary(&namespace, named(&name)).ok();
            next_version(known.as_ref())
        }
    };
    let mut detail = Object::new();
    detail.insert("version".to_owned(), wanted.into());
    release.server.insert("versionDetail".to_owned(), detail.into());
    Ok(release)
}

/// The version after the greatest one.
fn next_version(summary: Option<&Summary>) -> String {
    let all = summary.into_iter().flat_map(Summary::states);
    let greatest = all
        .filter_map(|(version, _)| version::Version::parse_short(version))
        .max();
    greatest
        .map_or_else(version::Version::first, |version| version.next())
        .to_string()
}

fn put_draft(call: &Call<'_>, is_there: bool) -> Result<Answer> {
    let release = draft(call)?;
    let namespace = release.namespace.clone();
    let name = text(&release.server, "name").unwrap_or_default().to_owned();
    let version = version_of(&release.server).unwrap_or_default().to_owned();
    let (services, dialect, rights) = (Arc::clone(call.services), call.route.dialect, call.rights());
    let made = put(call, release, ReleaseAs::Draft { is_there });
    Ok(Answer::later(async move {
        made.await?;
        let found = services
            .ai
            .mcp
            .any_server(&namespace, named(&name), Some(&version), &rights)?;
        Ok(dialect.reply_json(found.into()))
    }))
}

fn make_draft(call: Call<'_>) -> Result<Answer> {
    put_draft(&call, false)
}

fn change_draft(call: Call<'_>) -> Result<Answer> {
    put_draft(&call, true)
}

fn delete_draft(call: Call<'_>) -> Result<Answer> {
    let (namespace, name) = server(&call, Action::Write)?;
    let summary = call.services.ai.mcp.summary(&namespace, named(&name))?;
    let draft = summary.draft().map(str::to_owned);
    let draft = draft.ok_or_else(|| Error::NotFound(format!("the MCP server {name} has no draft")))?;
    let (services, caller, rights) = (Arc::clone(call.services), call.caller(), call.rights());
    let deleted = async move {
        services
            .ai
            .mcp
            .delete(&namespace, named(&name), Some(&draft), &caller, &rights)
            .await
    };
    call.done_after(deleted, ())
}

/// Changes the state of a version, and answers with it.
fn turn(call: &Call<'_>, version: Option<&str>, turn: McpTurn) -> Result<Answer> {
    let (namespace, name) = server(call, Action::Write)?;
    let version = version.map(|version| version.trim().to_owned());
    let (services, caller) = (Arc::clone(call.services), call.caller());
    call.reply_later(async move {
        let version = services
            .ai
            .mcp
            .turn(&namespace, &name, version.as_deref(), turn, &caller)
            .await?;
        let summary = services.ai.mcp.summary(&namespace, named(&name))?;
        let state = summary.state(&version).unwrap_or(State::Offline);
        Ok(version_json(&summary, &version, state))
    })
}

fn submit(call: Call<'_>) -> Result<Answer> {
    turn(&call, given(&call.params, "version"), McpTurn::Submit)
}

fn publish(call: Call<'_>) -> Result<Answer> {
    turn(&call, Some(required(&call.params, "version")?), McpTurn::Publish)
}

fn force_publish(call: Call<'_>) -> Result<Answer> {
    turn(
        &call,
        Some(required(&call.params, "version")?),
        McpTurn::ForcePublish,
    )
}

fn offline(call: Call<'_>) -> Result<Answer> {
    turn(
        &call,
        Some(required(&call.params, "version")?),
        McpTurn::TakeOffline,
    )
}

/// There is no review here, so no version waits for one and could become a draft again.
fn redraft(call: Call<'_>) -> Result<Answer> {
    let ((_, name), version) = (server(&call, Action::Write)?, required(&call.params, "version")?);
    Err(Error::Invalid(format!(
        "version {version} of the MCP server {name} is not under review: this server has no review"
    )))
}

/// Replaces the labels. They name published versions.
fn set_labels(call: Call<'_>) -> Result<Answer> {
    let labels: BTreeMap<String, String> = serde_json::from_str(required(&call.params, "labels")?)
        .map_err(|error| Error::Invalid(format!("labels is not a JSON object of texts: {error}")))?;
    let (namespace, name) = server(&call, Action::Write)?;
    let summary = call.services.ai.mcp.summary(&namespace, named(&name))?;
    let wrong = labels
        .values()
        .find(|version| summary.state(version) != Some(State::Online));
    if let Some(version) = wrong {
        return Err(Error::Invalid(format!(
            "the MCP server {name} has no published version {version}"
        )));
    }
    set(&call, "labels", json!(labels))
}
