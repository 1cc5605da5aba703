//! The commands `put` and `set-latest` of `rnacos mcp` and `rnacos agent`

use std::path::Path;

use http::Method;
use serde_json::{Value, json};

use super::mcp_file::{self, InvalidDocument, SERVER_SPEC_FIELD, invalid_document};
use super::publishing::{AiWriteRequest, outcome_message};
use super::{AiEntryKind, confirm_if_protected, latest_version, not_latest_version_hint};
use crate::arguments::ai::{ChangeFlags, NamespaceTarget};
use crate::config::text_file::read_text;
use crate::output::warn;
use crate::{CommandResult, Context, Failure, release_report};
use client::{ClientError, ReleaseOptions, ReleaseResult};
use domain::ai::version::{VERSION_LENGTH_MAX, Version};
use domain::ai::{JsonObject, mcp, string_field, summary};
use domain::model::{NamespaceId, validate};
use settings::Settings;

/// A version of an MCP server or an agent, read from a file.
struct McpOrAgentVersion {
    name: String,
    version: String,
    /// Parameters of the release request, by name.
    parts: JsonObject,
}

/// Checks the `url` of an agent card. The server reads the addresses from `supportedInterfaces`, so it would drop a
/// `url` that is not listed there.
fn check_agent_card_url(card: &JsonObject) -> Result<(), InvalidDocument> {
    let interfaces = domain::ai::array_field(card, "supportedInterfaces");
    match string_field(card, "url") {
        Some(url) if !interfaces.is_empty() && interfaces.iter().all(|one| one["url"] != url) => {
            let reason = "the agent card's url is not listed in supportedInterfaces, which takes precedence; update \
                that list too, or remove it";
            Err(invalid_document(url, reason))
        }
        _ => Ok(()),
    }
}

impl McpOrAgentVersion {
    fn read(kind: AiEntryKind, file: &Path, namespace: &str) -> Result<McpOrAgentVersion, Failure> {
        let json = read_text(file)?.text;
        let shown = file.display();
        let given: JsonObject = serde_json::from_str(&json)
            .map_err(|error| Failure::Failed(format!("{shown} is not a valid JSON object: {error}")))?;
        McpOrAgentVersion::from_json_object(kind, given, namespace).map_err(
            |InvalidDocument {
                 location_hint,
                 reason,
             }| {
                let location_hint = Value::from(location_hint).to_string();
                let line = json.lines().position(|line| line.contains(&location_hint));
                Failure::Failed(format!("{shown}, line {}: {reason}", line.unwrap_or(0) + 1))
            },
        )
    }

    fn from_json_object(
        kind: AiEntryKind,
        given: JsonObject,
        namespace: &str,
    ) -> Result<McpOrAgentVersion, InvalidDocument> {
        let (main, parts) = match kind {
            AiEntryKind::Agent => (
                "agentCard",
                JsonObject::from_iter([("agentCard".to_owned(), given.into())]),
            ),
            _ => (
                SERVER_SPEC_FIELD,
                mcp_file::read(given, &NamespaceId::new(namespace))?,
            ),
        };
        let document = parts
            .get(main)
            .and_then(Value::as_object)
            .cloned()
            .unwrap_or_default();
        let lacks = |field, example| {
            let reason = format!(
                "the {} is missing the field {field}; add it, for example \"{field}\": \"{example}\"",
                kind.display_name()
            );
            invalid_document(field, reason)
        };
        let name = string_field(&document, "name").ok_or_else(|| lacks("name", "weather"))?;
        let version = mcp::specification_version(&document).ok_or_else(|| lacks("version", "1.0.0"))?;
        if version.len() > VERSION_LENGTH_MAX || validate::data_id(version).is_err() {
            let reason = format!(
                "invalid version {version}: only letters, digits and - _ . : are allowed, for example 1.0.0"
            );
            return Err(invalid_document(version, reason));
        }
        if kind == AiEntryKind::Agent
            && !["url", "supportedInterfaces"]
                .iter()
                .any(|name| document.contains_key(*name))
        {
            return Err(invalid_document(
                "url",
                "invalid agent card: url or supportedInterfaces is required",
            ));
        }
        if kind == AiEntryKind::Agent {
            check_agent_card_url(&document)?;
        }
        Ok(McpOrAgentVersion {
            name: name.to_owned(),
            version: version.to_owned(),
            parts,
        })
    }

    /// Decides whether this version replaces the version `before` as the latest. The `is_latest` field of the input
    /// file applies, unless `insists` forces the replacement.
    fn set_latest(&mut self, before: Option<&str>, insists: bool) -> bool {
        let numbers = Version::parse_lenient(&self.version).zip(before.and_then(Version::parse_lenient));
        let by_rule = numbers.is_none_or(|(new, before)| new >= before);
        let Some(server) = self.parts.get_mut(SERVER_SPEC_FIELD) else {
            return insists || by_rule;
        };
        if !server["versionDetail"].is_object() {
            server["versionDetail"] = json!({"version": self.version});
        }
        let mark = &mut server["versionDetail"]["is_latest"];
        let is_latest = insists || mark.as_bool().unwrap_or(by_rule);
        *mark = is_latest.into();
        is_latest
    }
}

/// Releases a version of an MCP server or agent. As with prompts and skills, it becomes the latest unless the current
/// latest version is higher.
pub(super) async fn put(
    kind: AiEntryKind,
    file: &Path,
    as_latest: bool,
    way: &ChangeFlags,
    place: &NamespaceTarget,
    settings: &Settings,
) -> CommandResult {
    let mut document = McpOrAgentVersion::read(kind, file, &place.namespace)?;
    let mut context = place.write_context(settings).await?;
    let route = way.route.release_mode();
    let what = format!(
        "version {} of {} {}",
        document.version,
        kind.display_name(),
        document.name
    );
    confirm_if_protected(&context, "release", &what, &route)?;
    let before = latest_version(&mut context, kind, &document.name, place).await?;
    let before = before.filter(|before| *before != document.version);
    let agent_versions = match kind {
        AiEntryKind::Agent => agent_versions(&mut context, &document.name, place).await?,
        _ => None,
    };
    let mut listed = agent_versions.iter().flatten();
    let known = listed.find(|it| it["version"] == *document.version);
    // A pipeline repeats the command, so a known version must neither roll back nor undo a rollback.
    let is_repetition = known.is_some() && !as_latest;
    if is_repetition && known.is_some_and(|known| known["rolledBack"] == true) {
        let message =
            format!("{what} was rolled back, so nothing was changed; see `rnacos agent set-latest`");
        return Ok(release_report::release_output(
            &context,
            message,
            &ReleaseResult::default(),
        ));
    }
    let is_latest = !is_repetition && document.set_latest(before.as_deref(), as_latest);
    let parts: Vec<_> = document
        .parts
        .iter()
        .map(|(name, part)| (name, part.to_string()))
        .collect();
    let mut params = vec![("namespaceId", place.namespace.as_str())];
    params.extend(parts.iter().map(|(name, part)| (name.as_str(), part.as_str())));
    let (method, path) = match kind {
        AiEntryKind::Agent if agent_versions.is_some() => {
            params.push(("setAsLatest", if is_latest { "true" } else { "false" }));
            (Method::PUT, kind.api_path())
        }
        AiEntryKind::Agent => {
            // Without registered endpoints, the type SERVICE serves the address in the card.
            let registration_type = document.parts["agentCard"]["registrationType"].as_str();
            params.push(("registrationType", registration_type.unwrap_or("SERVICE")));
            (Method::POST, kind.api_path())
        }
        _ => (Method::POST, "/mcp/version"),
    };
    let released = if kind == AiEntryKind::Mcp && route == ReleaseOptions::default() {
        // Nacos can add a version to an existing MCP server only through the client API.
        params.push(("reason", &way.message));
        context
            .client
            .request_extension(method, "/v3/client/ai/mcp", &params)
            .await?;
        ReleaseResult::default()
    } else {
        let change = AiWriteRequest {
            method,
            path,
            params: &params,
            file: None,
        };
        change.send(&mut context, &way.message, &route).await?.1
    };
    if is_repetition && released.proposal.is_none() {
        let message = format!("{what} already exists, so the latest version stays the same");
        return Ok(release_report::release_output(&context, message, &released));
    }
    let mut output = outcome_message(["release", "released"], &what, &released, &route);
    let may_be_replaced = before.is_some() && route == ReleaseOptions::default();
    if may_be_replaced && is_stored_as_rolled_back(&mut context, kind, &document, place).await {
        output.push_str(" as a rolled-back version");
        return Ok(release_report::release_output(&context, output, &released));
    }
    output.push_str(&latest_version_message(&document, before.as_deref(), is_latest));
    let is_draft = document.parts.get("createDraft") == Some(&Value::Bool(true));
    if is_latest && !is_draft && route == ReleaseOptions::default() {
        output
            .push_str(&not_running_hint(&mut context, kind, &document.name, &document.version, place).await?);
    }
    Ok(release_report::release_output(&context, output, &released))
}

/// Whether the server has stored a version as rolled back, which it does with one that was deleted earlier. The release
/// has succeeded by then, so a failed query must not fail the command.
async fn is_stored_as_rolled_back(
    context: &mut Context,
    kind: AiEntryKind,
    document: &McpOrAgentVersion,
    place: &NamespaceTarget,
) -> bool {
    if kind == AiEntryKind::Agent {
        let versions = agent_versions(context, &document.name, place).await;
        let mut listed = versions.iter().flatten().flatten();
        return listed.any(|it| it["version"] == *document.version && it["rolledBack"] == true);
    }

    let params = [
        ("namespaceId", place.namespace.as_str()),
        ("mcpName", &document.name),
        ("version", &document.version),
    ];
    let server = context
        .client
        .request_extension(Method::GET, "/v3/admin/ai/mcp", &params)
        .await;
    server.is_ok_and(|server| {
        server["versionDetail"]
            .as_object()
            .is_some_and(summary::is_rolled_back)
    })
}

/// The versions of an agent; `None` if it does not exist.
async fn agent_versions(
    context: &mut Context,
    name: &str,
    place: &NamespaceTarget,
) -> Result<Option<Vec<Value>>, ClientError> {
    let params = [("namespaceId", place.namespace.as_str()), ("agentName", name)];
    let path = "/v3/admin/ai/a2a/version/list";
    match context.client.request_extension(Method::GET, path, &params).await {
        Ok(versions) => Ok(Some(versions.as_array().cloned().unwrap_or_default())),
        Err(ClientError::NotFound(_)) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Marks an existing version as the latest. The server decides whether that is a rollback.
pub(super) async fn set_latest(
    kind: AiEntryKind,
    name: &str,
    version: &str,
    way: &ChangeFlags,
    place: &NamespaceTarget,
    settings: &Settings,
) -> CommandResult {
    let mut context = place.write_context(settings).await?;
    let route = way.route.release_mode();
    let what = format!(
        "version {version} of {} {name} as the latest",
        kind.display_name()
    );
    confirm_if_protected(&context, "mark", &what, &route)?;

    let change = AiWriteRequest {
        method: Method::POST,
        path: if kind == AiEntryKind::Agent {
            "/a2a/latest"
        } else {
            "/mcp/online"
        },
        params: &[
            ("namespaceId", place.namespace.as_str()),
            (kind.name_parameter(), name),
            ("version", version),
            ("latest", "true"),
        ],
        file: None,
    };
    let (_, released) = change.send(&mut context, &way.message, &route).await?;

    let mut output = outcome_message(["mark", "marked"], &what, &released, &route);
    if route == ReleaseOptions::default() {
        output.push_str(&not_running_hint(&mut context, kind, name, version, place).await?);
    }
    Ok(release_report::release_output(&context, output, &released))
}

/// Message suffix for a version that was just marked as the latest, if the server serves another one.
async fn not_running_hint(
    context: &mut Context,
    kind: AiEntryKind,
    name: &str,
    marked: &str,
    place: &NamespaceTarget,
) -> Result<String, Failure> {
    let served = latest_version(context, kind, name, place).await?;
    let served = served.filter(|served| served != marked);
    let hint = served.map(|served| format!("; clients get {served} until a provider of {marked} registers"));
    Ok(hint.unwrap_or_default())
}

/// Describes which version is the latest after `document` was released. Warns if `previous` remains the
/// latest.
fn latest_version_message(document: &McpOrAgentVersion, previous: Option<&str>, is_latest: bool) -> String {
    let is_draft = document
        .parts
        .get("createDraft")
        .is_some_and(|draft| *draft == true);
    match previous {
        _ if is_draft => " as a draft".to_owned(),
        Some(previous) if is_latest => format!(" as the latest version, replacing {previous}"),
        Some(previous) => {
            let version = &document.version;
            warn(format_args!(
                "version {previous} remains the latest; {version} was published without --latest"
            ));
            not_latest_version_hint(previous)
        }
        None => String::new(),
    }
}
