//! `rnacos mcp …`, `rnacos agent …`, `rnacos prompt …` and `rnacos skill …`

mod mcp_and_agents;
mod mcp_file;
pub(crate) mod promotion;
mod publishing;
pub(crate) mod server_promotion;
mod skill_directory;
mod skills;

use std::path::Path;

use http::Method;
use serde_json::Value;

use self::publishing::{AiWriteRequest, NewVersion, VersionPublishResult, outcome_message};
use crate::arguments::ai::{
    ChangeFlags, DeleteOptions, McpOrAgentCommand, NamespaceTarget, PromptCommand, SkillCommand,
};
use crate::config::text_file::read_text;
use crate::output::{field_or_empty, format_count};
use crate::{CommandResult, Context, Failure, Output, release_report};
use client::{ClientError, ReleaseOptions};
use domain::ai::version::{self, Version};
use settings::Settings;

/// Kind of entry in the AI registry that a command reads or changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AiEntryKind {
    Mcp,
    Agent,
    Prompt,
    Skill,
}

impl AiEntryKind {
    /// API path for this kind of AI registry entry, relative to `/v3/admin/ai`.
    fn api_path(self) -> &'static str {
        match self {
            AiEntryKind::Mcp => "/mcp",
            AiEntryKind::Agent => "/a2a",
            AiEntryKind::Prompt => "/prompt",
            AiEntryKind::Skill => "/skills",
        }
    }

    /// The request parameter that carries the name of the MCP server, agent, prompt or skill.
    fn name_parameter(self) -> &'static str {
        match self {
            AiEntryKind::Mcp => "mcpName",
            AiEntryKind::Agent => "agentName",
            AiEntryKind::Prompt => "promptKey",
            AiEntryKind::Skill => "skillName",
        }
    }

    fn display_name(self) -> &'static str {
        match self {
            AiEntryKind::Mcp => "MCP server",
            AiEntryKind::Agent => "agent",
            AiEntryKind::Prompt => "prompt",
            AiEntryKind::Skill => "skill",
        }
    }

    /// Extracts the name of an AI registry entry from a row of a list response.
    fn entry_name(self, row: &Value) -> String {
        field_or_empty(
            row,
            if self == AiEntryKind::Prompt {
                "promptKey"
            } else {
                "name"
            },
        )
    }

    /// Extracts the latest version from a row of a list response.
    fn latest_version(self, row: &Value) -> Option<String> {
        let found = match self {
            AiEntryKind::Mcp | AiEntryKind::Agent => row.get("version").or(row.get("latestPublishedVersion")),
            AiEntryKind::Prompt => row.get("latestVersion"),
            AiEntryKind::Skill => row.pointer("/labels/latest"),
        };
        found.and_then(Value::as_str).map(str::to_owned)
    }
}

impl NamespaceTarget {
    async fn write_context(&self, settings: &Settings) -> Result<Context, Failure> {
        Context::open(&self.server, settings)?
            .check_namespaces(&[&self.namespace])
            .await
    }

    async fn read_only_context(&self, settings: &Settings) -> Result<Context, Failure> {
        Context::read_only(&self.server, settings)?
            .check_namespaces(&[&self.namespace])
            .await
    }
}

async fn list_entries(
    kind: AiEntryKind,
    pattern: &str,
    place: &NamespaceTarget,
    settings: &Settings,
) -> CommandResult {
    let mut context = place.read_only_context(settings).await?;
    let params = [
        ("namespaceId", place.namespace.as_str()),
        ("search", "blur"),
        (kind.name_parameter(), pattern),
    ];
    let found = context
        .client
        .fetch_all_extension_pages(&format!("/v3/admin/ai{}/list", kind.api_path()), &params)
        .await?;
    let rows = found.iter().map(|row| {
        let description = field_or_empty(row, "description")
            .lines()
            .next()
            .unwrap_or_default()
            .to_owned();
        [
            kind.entry_name(row),
            kind.latest_version(row).unwrap_or_else(|| "-".to_owned()),
            description,
        ]
    });
    let rows: Vec<_> = rows.collect();
    Ok(Output::table(
        context.json,
        &found,
        ["NAME", "LATEST", "DESCRIPTION"],
        &rows,
    ))
}

/// Returns the version served to clients that do not specify one; `None` if there is no such version, or if the user
/// has only write permission.
async fn latest_version(
    context: &mut Context,
    kind: AiEntryKind,
    name: &str,
    place: &NamespaceTarget,
) -> Result<Option<String>, Failure> {
    let params = [
        ("namespaceId", place.namespace.as_str()),
        ("search", "accurate"),
        (kind.name_parameter(), name),
    ];
    let path = format!("/v3/admin/ai{}/list", kind.api_path());
    match context.client.fetch_all_extension_pages(&path, &params).await {
        Ok(rows) => Ok(rows
            .iter()
            .find(|row| kind.entry_name(row) == name)
            .and_then(|row| kind.latest_version(row))),
        Err(ClientError::NotAllowed(_)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Message suffix for a published version that did not become the latest.
fn not_latest_version_hint(latest: &str) -> String {
    format!("; clients that do not specify a version still get {latest}, which remains the latest version")
}

/// Returns the server's error message if the AI registry entry or its version does not exist.
async fn fetch_not_found_message(
    context: &mut Context,
    kind: AiEntryKind,
    name: &str,
    version: Option<&str>,
    place: &NamespaceTarget,
) -> Result<Option<String>, ClientError> {
    let mut params = vec![
        ("namespaceId", place.namespace.as_str()),
        (kind.name_parameter(), name),
    ];
    params.extend(version.map(|version| ("version", version)));
    let end = match (kind, version) {
        (AiEntryKind::Prompt, _) => "/governance",
        (AiEntryKind::Agent, None) => "/version/list",
        _ => "",
    };
    let path = format!("/v3/admin/ai{}{end}", kind.api_path());
    match context
        .client
        .request_extension(Method::GET, &path, &params)
        .await
    {
        Ok(_) => Ok(None),
        Err(ClientError::NotFound(reason)) => Ok(Some(reason.into())),
        Err(error) => Err(error),
    }
}

/// Asks for confirmation before a change if the profile sets `RNACOS_PROTECTED`.
fn confirm_if_protected(
    context: &Context,
    verb: &str,
    what: &str,
    route: &ReleaseOptions,
) -> Result<(), Failure> {
    match (route.is_dry_run, route.becomes_proposal()) {
        (true, _) => Ok(()),
        (false, true) => context.confirm_write(&format!("propose to {verb} {what}")),
        (false, false) => context.confirm_write(&format!("{verb} {what}")),
    }
}

async fn remove_entry(
    kind: AiEntryKind,
    name: &str,
    deleted: &DeleteOptions,
    way: &ChangeFlags,
    place: &NamespaceTarget,
    settings: &Settings,
) -> CommandResult {
    let mut context = place.write_context(settings).await?;
    let route = way.route.release_mode();
    let whole = format!("{} {name}", kind.display_name());
    let kept = deleted.keep.map(|kept| kept.to_string());
    let (mut what, part) = match (&deleted.release, &kept) {
        (Some(version), _) => (
            format!("version {version} of {whole}"),
            Some(("version", version.as_str())),
        ),
        (None, Some(kept)) => (format!("old versions of {whole}"), Some(("keep", kept.as_str()))),
        (None, None) => (whole, None),
    };
    // Except for MCP servers, the server responds "ok" even if the entry does not exist. A user without read
    // permission can still delete the entry.
    if kind != AiEntryKind::Mcp
        && let Ok(Some(reason)) =
            fetch_not_found_message(&mut context, kind, name, deleted.release.as_deref(), place).await
    {
        return Output::already_removed_result(context.json, deleted.existence.must_exist, reason);
    }
    confirm_if_protected(&context, "delete", &what, &route)?;
    let mut params = vec![
        ("namespaceId", place.namespace.as_str()),
        (kind.name_parameter(), name),
    ];
    params.extend(part);
    // The route that deletes an entire prompt or skill ignores the version parameter, so versions are deleted through
    // `/versions`.
    let end = if part.is_some() && matches!(kind, AiEntryKind::Prompt | AiEntryKind::Skill) {
        "/versions"
    } else {
        ""
    };
    let change = AiWriteRequest {
        method: Method::DELETE,
        path: &format!("{}{end}", kind.api_path()),
        params: &params,
        file: None,
    };
    let (count, released) = change.send(&mut context, &way.message, &route).await?;
    if kept.is_some() {
        what = format!(
            "{} of {} {name}",
            format_count(&count, "old version"),
            kind.display_name()
        );
    }
    Ok(release_report::release_output(
        &context,
        outcome_message(["delete", "deleted"], &what, &released, &route),
        &released,
    ))
}

pub(super) async fn run_mcp_or_agent_command(
    kind: AiEntryKind,
    command: &McpOrAgentCommand,
    settings: &Settings,
) -> CommandResult {
    match command {
        McpOrAgentCommand::Ls { pattern, place } => list_entries(kind, pattern, place, settings).await,
        McpOrAgentCommand::Get { name, release, place } => {
            let mut context = place.read_only_context(settings).await?;
            let mut params = vec![
                ("namespaceId", place.namespace.as_str()),
                (kind.name_parameter(), name),
            ];
            params.extend(release.as_deref().map(|version| ("version", version)));
            let path = format!("/v3/admin/ai{}", kind.api_path());
            let found = context
                .client
                .request_extension(Method::GET, &path, &params)
                .await?;
            Ok(Output::json(&found))
        }
        McpOrAgentCommand::Put {
            file,
            latest,
            way,
            place,
        } => mcp_and_agents::put(kind, file, *latest, way, place, settings).await,
        McpOrAgentCommand::SetLatest {
            name,
            release,
            way,
            place,
        } => mcp_and_agents::set_latest(kind, name, release, way, place, settings).await,
        McpOrAgentCommand::Rm {
            name,
            release,
            existence,
            way,
            place,
        } => {
            let deleted = DeleteOptions {
                release: release.clone(),
                keep: None,
                existence: *existence,
            };
            remove_entry(kind, name, &deleted, way, place, settings).await
        }
    }
}

pub(super) async fn run_prompt_command(command: &PromptCommand, settings: &Settings) -> CommandResult {
    let kind = AiEntryKind::Prompt;
    match command {
        PromptCommand::Ls { pattern, place } => list_entries(kind, pattern, place, settings).await,
        PromptCommand::Rm {
            name,
            deleted,
            way,
            place,
        } => remove_entry(kind, name, deleted, way, place, settings).await,
        PromptCommand::Get {
            name,
            release,
            label,
            place,
        } => {
            let mut context = place.read_only_context(settings).await?;
            let mut params = vec![("namespaceId", place.namespace.as_str()), ("promptKey", name)];
            params.extend(release.as_deref().map(|version| ("version", version)));
            params.extend(label.as_deref().map(|label| ("label", label)));
            let found = context
                .client
                .request_extension(Method::GET, "/v3/client/ai/prompt", &params)
                .await?;
            if context.json {
                return Ok(Output::json(&found));
            }
            let template = found.get("template").and_then(Value::as_str).unwrap_or_default();
            Ok(Output::text(template))
        }
        PromptCommand::Put {
            name,
            file,
            release,
            way,
            place,
        } => put_prompt(name, file, release.as_deref(), way, place, settings).await,
    }
}

async fn put_prompt(
    name: &str,
    file: &Path,
    number: Option<&str>,
    way: &ChangeFlags,
    place: &NamespaceTarget,
    settings: &Settings,
) -> CommandResult {
    let template = read_text(file)?.text;
    if template.trim().is_empty() {
        let reason = format!("{} is empty; a prompt must have content", file.display());
        return Err(Failure::Failed(reason));
    }
    let mut context = place.write_context(settings).await?;
    let variables = match template_variables(&mut context, name, &template, place).await {
        Ok(variables) => variables,
        Err(ClientError::NotFound(_)) => None,
        Err(ClientError::NotAllowed(_)) if !template.contains("{{") => None,
        Err(ClientError::NotAllowed(_)) => {
            return Err(Failure::Failed(format!(
                "nothing was changed: keeping the variables of prompt {name} needs permission to read it"
            )));
        }
        Err(error) => return Err(error.into()),
    };
    let mut params = vec![("template", template.as_str())];
    params.extend(variables.as_deref().map(|variables| ("variables", variables)));
    params.extend(number.map(|version| ("targetVersion", version)));
    let before = match number {
        Some(_) => latest_version(&mut context, AiEntryKind::Prompt, name, place).await?,
        None => None,
    };
    let mut created = publish_version(&mut context, name, params, None, way, place).await?;
    let is_greater =
        |before: &String| Version::parse_lenient(before) > Version::parse_lenient(&created.version);
    created.message.extend(
        before
            .filter(is_greater)
            .map(|before| not_latest_version_hint(&before)),
    );
    Ok(release_report::release_output(
        &context,
        created.message,
        &created.released,
    ))
}

/// Returns the variables of the prompt's latest version as JSON, for use with a new template. If the highest version is
/// offline and already has this template, returns that version's variables instead, so that the template is not
/// published twice.
async fn template_variables(
    context: &mut Context,
    name: &str,
    template: &str,
    place: &NamespaceTarget,
) -> Result<Option<String>, ClientError> {
    let client = &mut context.client;
    let named = [("namespaceId", place.namespace.as_str()), ("promptKey", name)];
    let about = client
        .request_extension(Method::GET, "/v3/admin/ai/prompt/governance", &named)
        .await?;
    let published = about["versionDetails"].as_array().into_iter().flatten();
    let published = published.filter(|it| it["status"] == "online" || it["status"] == "offline");
    let newest = published
        .filter_map(|it| it["version"].as_str())
        .max_by(|one, other| version::compare(one, other));
    let latest = about["latestVersion"].as_str().or(newest);
    for version in [newest, latest].into_iter().flatten() {
        let params = [&named[..], &[("version", version)]].concat();
        let found = client
            .request_extension(Method::GET, "/v3/admin/ai/prompt/version", &params)
            .await?;
        if found["template"] == template || Some(version) == latest {
            return Ok(found
                .get("variables")
                .filter(|it| it.is_array())
                .map(Value::to_string));
        }
    }
    Ok(None)
}

/// Publishes a version of a prompt, or of a skill if a file is given.
async fn publish_version(
    context: &mut Context,
    name: &str,
    params: Vec<(&str, &str)>,
    file: Option<&[u8]>,
    way: &ChangeFlags,
    place: &NamespaceTarget,
) -> Result<VersionPublishResult, Failure> {
    let route = way.route.release_mode();
    let noun = file
        .map_or(AiEntryKind::Prompt, |_| AiEntryKind::Skill)
        .display_name();
    confirm_if_protected(context, "publish", &format!("a version of {noun} {name}"), &route)?;
    let new = NewVersion {
        namespace: &place.namespace,
        name,
        message: &way.message,
        params,
        file,
    };
    new.publish(context, &route).await
}

pub(super) async fn run_skill_command(command: &SkillCommand, settings: &Settings) -> CommandResult {
    let kind = AiEntryKind::Skill;
    match command {
        SkillCommand::Ls { pattern, place } => list_entries(kind, pattern, place, settings).await,
        SkillCommand::Rm {
            name,
            deleted,
            way,
            place,
        } => remove_entry(kind, name, deleted, way, place, settings).await,
        SkillCommand::Get {
            name,
            dir,
            release,
            label,
            place,
        } => {
            let mut chosen = Vec::new();
            chosen.extend(release.as_deref().map(|version| ("version", version)));
            chosen.extend(label.as_deref().map(|label| ("label", label)));
            skills::get(
                place.read_only_context(settings).await?,
                name,
                &chosen,
                dir,
                place,
            )
            .await
        }
        SkillCommand::Push(pushed) => skills::push(pushed, settings).await,
    }
}
