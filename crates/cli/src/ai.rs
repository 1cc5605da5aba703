//! `rnacos mcp …`, `rnacos agent …`, `rnacos prompt …` and `rnacos skill …`

mod folder;

use std::path::Path;

use http::Method;
use serde_json::Value;

use crate::arguments::ai::{DocumentCommand, Place, PromptCommand, SkillCommand};
use crate::config::text_file::read_text;
use crate::output::field;
use crate::{CommandResult, Context, Failure, Output};
use domain::ai::{Object, mcp, skill, text};
use engine::settings::Settings;

/// Kind of entry in the AI registry that a command reads or changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Mcp,
    Agent,
    Prompt,
    Skill,
}

impl Kind {
    fn path(self) -> &'static str {
        match self {
            Kind::Mcp => "/v3/admin/ai/mcp",
            Kind::Agent => "/v3/admin/ai/a2a",
            Kind::Prompt => "/v3/admin/ai/prompt",
            Kind::Skill => "/v3/admin/ai/skills",
        }
    }

    /// Parameter with the name.
    fn parameter(self) -> &'static str {
        match self {
            Kind::Mcp => "mcpName",
            Kind::Agent => "agentName",
            Kind::Prompt => "promptKey",
            Kind::Skill => "skillName",
        }
    }

    fn noun(self) -> &'static str {
        match self {
            Kind::Mcp => "MCP server",
            Kind::Agent => "agent",
            Kind::Prompt => "prompt",
            Kind::Skill => "skill",
        }
    }

    /// Field of a row with its latest version.
    fn latest(self, row: &Value) -> String {
        let found = match self {
            Kind::Mcp | Kind::Agent => row.get("latestPublishedVersion"),
            Kind::Prompt => row.get("latestVersion"),
            Kind::Skill => row.pointer("/labels/latest"),
        };
        found.and_then(Value::as_str).unwrap_or("-").to_owned()
    }
}

async fn list(kind: Kind, pattern: &str, place: &Place, settings: &Settings) -> CommandResult {
    let mut context = Context::open(&place.server, settings)?;
    let params = [
        ("namespaceId", place.namespace.as_str()),
        ("search", "blur"),
        (kind.parameter(), pattern),
    ];
    let found = context
        .client
        .own_list(&format!("{}/list", kind.path()), &params)
        .await?;
    let rows = found.iter().map(|row| {
        let name = if kind == Kind::Prompt { "promptKey" } else { "name" };
        let description = field(row, "description")
            .lines()
            .next()
            .unwrap_or_default()
            .to_owned();
        [field(row, name), kind.latest(row), description]
    });
    let rows: Vec<_> = rows.collect();
    Ok(Output::table(
        context.json,
        &found,
        ["NAME", "LATEST", "DESCRIPTION"],
        &rows,
    ))
}

async fn remove(
    kind: Kind,
    name: &str,
    release: Option<&str>,
    place: &Place,
    settings: &Settings,
) -> CommandResult {
    let mut context = Context::open(&place.server, settings)?;
    let what = match release {
        Some(version) => format!("version {version} of the {} {name}", kind.noun()),
        None => format!("the {} {name}", kind.noun()),
    };
    context.confirm_write(&format!("delete {what}"))?;
    let mut params = vec![
        ("namespaceId", place.namespace.as_str()),
        (kind.parameter(), name),
    ];
    params.extend(release.map(|version| ("version", version)));
    context.client.own(Method::DELETE, kind.path(), &params).await?;
    Ok(Output::done(context.json, format!("deleted {what}")))
}

pub(super) async fn document(kind: Kind, command: &DocumentCommand, settings: &Settings) -> CommandResult {
    match command {
        DocumentCommand::Ls { pattern, place } => list(kind, pattern, place, settings).await,
        DocumentCommand::Get { name, release, place } => {
            let mut context = Context::open(&place.server, settings)?;
            let mut params = vec![
                ("namespaceId", place.namespace.as_str()),
                (kind.parameter(), name),
            ];
            params.extend(release.as_deref().map(|version| ("version", version)));
            let found = context.client.own(Method::GET, kind.path(), &params).await?;
            Ok(Output::json(&found))
        }
        DocumentCommand::Put { file, place } => put(kind, file, place, settings).await,
        DocumentCommand::Rm { name, release, place } => {
            remove(kind, name, release.as_deref(), place, settings).await
        }
    }
}

async fn put(kind: Kind, file: &Path, place: &Place, settings: &Settings) -> CommandResult {
    let given: Object = serde_json::from_str(&read_text(file)?.text)
        .map_err(|error| Failure::NotDone(format!("{}: no JSON object: {error}", file.display())))?;
    let mut context = Context::open(&place.server, settings)?;
    let mut fields = vec![("namespaceId".to_owned(), place.namespace.clone())];
    let document = if kind == Kind::Agent {
        fields.push(("agentCard".to_owned(), Value::Object(given.clone()).to_string()));
        given
    } else {
        let parts = parts_of(given);
        let server = parts.iter().find(|(name, _)| name == "serverSpecification");
        let server = server
            .and_then(|(_, part)| part.as_object())
            .cloned()
            .unwrap_or_default();
        fields.extend(parts.into_iter().map(|(name, part)| (name, part.to_string())));
        server
    };
    let name = text(&document, "name").unwrap_or_default().to_owned();
    let version = mcp::version_of(&document).unwrap_or_default().to_owned();
    context.confirm_write(&format!(
        "release version {version} of the {} {name}",
        kind.noun()
    ))?;
    let params: Vec<_> = fields
        .iter()
        .map(|(name, text)| (name.as_str(), text.as_str()))
        .collect();
    let (verb, path) = match kind {
        // The route of clients adds a version to a known server too.
        Kind::Agent if exists(&mut context, &name, place).await? => (Method::PUT, kind.path()),
        Kind::Agent => (Method::POST, kind.path()),
        _ => (Method::POST, "/v3/client/ai/mcp"),
    };
    let mut params = params;
    if verb == Method::PUT {
        params.push(("setAsLatest", "true"));
    }
    context.client.own(verb, path, &params).await?;
    Ok(Output::done(
        context.json,
        format!("released version {version} of the {} {name}", kind.noun()),
    ))
}

async fn exists(context: &mut Context, agent: &str, place: &Place) -> Result<bool, Failure> {
    let params = [("namespaceId", place.namespace.as_str()), ("agentName", agent)];
    let found = context.client.own(Method::GET, Kind::Agent.path(), &params).await;
    match found {
        Ok(_) => Ok(true),
        Err(client::ClientError::NotFound(_)) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// The specifications of an MCP server: as given, or from what `get` prints.
fn parts_of(mut given: Object) -> Vec<(String, Value)> {
    if given.contains_key("serverSpecification") {
        return given.into_iter().collect();
    }
    let parts = [
        ("toolSpec", "toolSpecification"),
        ("resourceSpec", "resourceSpecification"),
    ];
    let parts = parts.map(|(shown, sent)| given.remove(shown).map(|part| (sent.to_owned(), part)));
    let mut parts: Vec<_> = parts.into_iter().flatten().collect();
    if let Some(detail) = given.get_mut("versionDetail").and_then(Value::as_object_mut) {
        detail.insert("is_latest".to_owned(), true.into());
    }
    for computed in [
        "id",
        "namespaceId",
        "allVersions",
        "backendEndpoints",
        "frontendEndpoints",
    ] {
        given.remove(computed);
    }
    parts.push(("serverSpecification".to_owned(), given.into()));
    parts
}

pub(super) async fn prompt(command: &PromptCommand, settings: &Settings) -> CommandResult {
    let kind = Kind::Prompt;
    match command {
        PromptCommand::Ls { pattern, place } => list(kind, pattern, place, settings).await,
        PromptCommand::Rm { name, place } => remove(kind, name, None, place, settings).await,
        PromptCommand::Get {
            name,
            release,
            label,
            place,
        } => {
            let mut context = Context::open(&place.server, settings)?;
            let mut params = vec![("namespaceId", place.namespace.as_str()), ("promptKey", name)];
            params.extend(release.as_deref().map(|version| ("version", version)));
            params.extend(label.as_deref().map(|label| ("label", label)));
            let found = context
                .client
                .own(Method::GET, "/v3/client/ai/prompt", &params)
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
            message,
            place,
        } => {
            let template = read_text(file)?.text;
            let mut context = Context::open(&place.server, settings)?;
            context.confirm_write(&format!("publish a version of the prompt {name}"))?;
            let named = [("namespaceId", place.namespace.as_str()), ("promptKey", name)];
            let mut params = named.to_vec();
            params.extend([("template", template.as_str()), ("commitMsg", message)]);
            params.extend(release.as_deref().map(|version| ("targetVersion", version)));
            let path = |end: &str| format!("{}/{end}", kind.path());
            let made = context.client.own(Method::POST, &path("draft"), &params).await?;
            let version = made.as_str().unwrap_or_default();
            submit(&mut context, kind, place, name, version).await?;
            Ok(Output::done(
                context.json,
                format!("published version {version} of the prompt {name}"),
            ))
        }
    }
}

/// Submits and publishes a draft. Servers with a review publish it later.
async fn submit(
    context: &mut Context,
    kind: Kind,
    place: &Place,
    name: &str,
    version: &str,
) -> Result<(), Failure> {
    let params = [
        ("namespaceId", place.namespace.as_str()),
        (kind.parameter(), name),
        ("version", version),
    ];
    for step in ["submit", "publish"] {
        let path = format!("{}/{step}", kind.path());
        context.client.own(Method::POST, &path, &params).await?;
    }
    Ok(())
}

pub(super) async fn skill(command: &SkillCommand, settings: &Settings) -> CommandResult {
    let kind = Kind::Skill;
    match command {
        SkillCommand::Ls { pattern, place } => list(kind, pattern, place, settings).await,
        SkillCommand::Rm { name, place } => remove(kind, name, None, place, settings).await,
        SkillCommand::Get {
            name,
            dir,
            release,
            label,
            place,
        } => {
            let mut context = Context::open(&place.server, settings)?;
            let mut params = vec![("namespaceId", place.namespace.as_str()), ("name", name)];
            params.extend(release.as_deref().map(|version| ("version", version)));
            params.extend(label.as_deref().map(|label| ("label", label)));
            let mut packed = Vec::new();
            let mut answer = context.client.stream("/v3/client/ai/skills", &params).await?;
            while let Some(part) = answer.next().await? {
                packed.extend_from_slice(&part);
                if packed.len() > skill::PACKED_MAX {
                    return Err(Failure::NotDone("the skill is too large".to_owned()));
                }
            }
            let files = skill::unpack(&packed).map_err(|error| Failure::NotDone(error.to_string()))?;
            let count = folder::write(dir, &files)?;
            let place = dir.join(name);
            Ok(Output::done(
                context.json,
                format!("wrote {count} files to {}", place.display()),
            ))
        }
        SkillCommand::Push {
            dir,
            message,
            public,
            place,
        } => push(dir, message, *public, place, settings).await,
    }
}

async fn push(dir: &Path, message: &str, public: bool, place: &Place, settings: &Settings) -> CommandResult {
    let refused = |error: skill::BadSkill| Failure::NotDone(format!("{}: {error}", dir.display()));
    let files = folder::read(dir)?;
    let found = skill::Skill::of_files(files.clone()).map_err(refused)?;
    let packed = skill::pack_files(&files, "").map_err(refused)?;
    let mut context = Context::open(&place.server, settings)?;
    let name = &found.name;
    context.confirm_write(&format!("publish a version of the skill {name}"))?;
    let params = [
        ("namespaceId", place.namespace.as_str()),
        ("commitMsg", message),
        ("overwrite", "true"),
    ];
    let path = |end: &str| format!("{}/{end}", Kind::Skill.path());
    context.client.own_file(&path("upload"), &params, &packed).await?;
    let named = [
        ("namespaceId", place.namespace.as_str()),
        ("skillName", name.as_str()),
    ];
    let submitted = context.client.own(Method::POST, &path("submit"), &named).await?;
    let version = submitted.as_str().unwrap_or_default().to_owned();
    if public {
        let scope = [&named[..], &[("scope", "PUBLIC")]].concat();
        context.client.own(Method::PUT, &path("scope"), &scope).await?;
    }
    Ok(Output::done(
        context.json,
        format!("published version {version} of the skill {name}"),
    ))
}
