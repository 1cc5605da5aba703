//! `rnacos mcp …`, `rnacos agent …`, `rnacos prompt …` and `rnacos skill …`

mod folder;
pub(crate) mod promotion;
mod publishing;

use std::path::Path;

use http::Method;
use serde_json::Value;

use self::publishing::{Change, NewVersion, sentence};
use crate::arguments::ai::{Deleted, DocumentCommand, Place, PromptCommand, SkillCommand, Way};
use crate::config::text_file::read_text;
use crate::output::field;
use crate::{CommandResult, Context, Failure, Output, release};
use client::{Released, Route};
use domain::ai::{Object, mcp, skill, text};
use domain::model::NamespaceId;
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
    /// The path of its routes below `/v3/admin/ai`.
    fn path(self) -> &'static str {
        match self {
            Kind::Mcp => "/mcp",
            Kind::Agent => "/a2a",
            Kind::Prompt => "/prompt",
            Kind::Skill => "/skills",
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
        .own_list(&format!("/v3/admin/ai{}/list", kind.path()), &params)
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

/// Asks before a change of a protected server.
fn confirm(context: &Context, verb: &str, what: &str, route: &Route) -> Result<(), Failure> {
    match (route.is_dry_run, route.is_later()) {
        (true, _) => Ok(()),
        (false, true) => context.confirm_write(&format!("propose to {verb} {what}")),
        (false, false) => context.confirm_write(&format!("{verb} {what}")),
    }
}

async fn remove(
    kind: Kind,
    name: &str,
    deleted: &Deleted,
    way: &Way,
    place: &Place,
    settings: &Settings,
) -> CommandResult {
    let (mut context, route) = (Context::open(&place.server, settings)?, way.route.route());
    let (whole, kept) = (
        format!("the {} {name}", kind.noun()),
        deleted.keep.map(|kept| kept.to_string()),
    );
    let (mut what, part) = match (&deleted.release, &kept) {
        (Some(version), _) => (
            format!("version {version} of {whole}"),
            Some(("version", version.as_str())),
        ),
        (None, Some(kept)) => (format!("old versions of {whole}"), Some(("keep", kept.as_str()))),
        (None, None) => (whole, None),
    };
    confirm(&context, "delete", &what, &route)?;
    let mut params = vec![
        ("namespaceId", place.namespace.as_str()),
        (kind.parameter(), name),
    ];
    params.extend(part);
    // The route for a whole prompt or skill ignores a version.
    let end = if part.is_some() && matches!(kind, Kind::Prompt | Kind::Skill) {
        "/versions"
    } else {
        ""
    };
    let change = Change {
        verb: Method::DELETE,
        path: &format!("{}{end}", kind.path()),
        params: &params,
        file: None,
    };
    let (count, released) = change.send(&mut context, &way.message, &route).await?;
    if kept.is_some() {
        what = format!("{count} {what}");
    }
    Ok(release::output(
        &context,
        sentence(["delete", "deleted"], &what, &released, &route),
        &released,
    ))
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
            let path = format!("/v3/admin/ai{}", kind.path());
            let found = context.client.own(Method::GET, &path, &params).await?;
            Ok(Output::json(&found))
        }
        DocumentCommand::Put { file, way, place } => put(kind, file, way, place, settings).await,
        DocumentCommand::Rm {
            name,
            release,
            way,
            place,
        } => {
            let deleted = Deleted {
                release: release.clone(),
                keep: None,
            };
            remove(kind, name, &deleted, way, place, settings).await
        }
    }
}

async fn put(kind: Kind, file: &Path, way: &Way, place: &Place, settings: &Settings) -> CommandResult {
    let given: Object = serde_json::from_str(&read_text(file)?.text)
        .map_err(|error| Failure::NotDone(format!("{}: no JSON object: {error}", file.display())))?;
    let mut context = Context::open(&place.server, settings)?;
    let mut fields = vec![("namespaceId".to_owned(), place.namespace.clone())];
    let document = if kind == Kind::Agent {
        fields.push(("agentCard".to_owned(), Value::Object(given.clone()).to_string()));
        given
    } else {
        let parts = parts_of(given, &NamespaceId::new(&place.namespace));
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
    let (what, route) = (
        format!("version {version} of the {} {name}", kind.noun()),
        way.route.route(),
    );
    confirm(&context, "release", &what, &route)?;
    let mut params: Vec<_> = fields
        .iter()
        .map(|(name, text)| (name.as_str(), text.as_str()))
        .collect();
    let (verb, path) = match kind {
        Kind::Agent if exists(&mut context, &name, place).await? => {
            params.push(("setAsLatest", "true"));
            (Method::PUT, kind.path())
        }
        Kind::Agent => (Method::POST, kind.path()),
        _ => (Method::POST, "/mcp/version"),
    };
    let released = if kind == Kind::Mcp && route == Route::default() {
        // Nacos adds a version to a known server only by the route of clients.
        params.push(("reason", &way.message));
        context.client.own(verb, "/v3/client/ai/mcp", &params).await?;
        Released::default()
    } else {
        let change = Change {
            verb,
            path,
            params: &params,
            file: None,
        };
        change.send(&mut context, &way.message, &route).await?.1
    };
    Ok(release::output(
        &context,
        sentence(["release", "released"], &what, &released, &route),
        &released,
    ))
}

async fn exists(context: &mut Context, agent: &str, place: &Place) -> Result<bool, Failure> {
    let params = [("namespaceId", place.namespace.as_str()), ("agentName", agent)];
    let found = context.client.own(Method::GET, "/v3/admin/ai/a2a", &params).await;
    match found {
        Ok(_) => Ok(true),
        Err(client::ClientError::NotFound(_)) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// The specifications of an MCP server: as given, or from what `get` prints.
fn parts_of(mut given: Object, namespace: &NamespaceId) -> Vec<(String, Value)> {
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
    if given.contains_key("namespaceId") {
        mcp::move_to(&mut given, None, namespace);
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
        PromptCommand::Rm {
            name,
            deleted,
            way,
            place,
        } => remove(kind, name, deleted, way, place, settings).await,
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
            way,
            place,
        } => {
            let template = read_text(file)?.text;
            let mut params = vec![("template", template.as_str())];
            params.extend(release.as_deref().map(|version| ("targetVersion", version)));
            publish(name, params, None, way, place, settings).await
        }
    }
}

/// Publishes a version of a prompt, or with a file of a skill.
async fn publish(
    name: &str,
    params: Vec<(&str, &str)>,
    file: Option<&[u8]>,
    way: &Way,
    place: &Place,
    settings: &Settings,
) -> CommandResult {
    let (mut context, route) = (Context::open(&place.server, settings)?, way.route.route());
    let noun = file.map_or(Kind::Prompt, |_| Kind::Skill).noun();
    confirm(
        &context,
        "publish",
        &format!("a version of the {noun} {name}"),
        &route,
    )?;
    let new = NewVersion {
        namespace: &place.namespace,
        name,
        message: &way.message,
        params,
        file,
    };
    let (sentence, released) = new.publish(&mut context, &route).await?;
    Ok(release::output(&context, sentence, &released))
}

pub(super) async fn skill(command: &SkillCommand, settings: &Settings) -> CommandResult {
    let kind = Kind::Skill;
    match command {
        SkillCommand::Ls { pattern, place } => list(kind, pattern, place, settings).await,
        SkillCommand::Rm {
            name,
            deleted,
            way,
            place,
        } => remove(kind, name, deleted, way, place, settings).await,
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
            let packed = context.client.skill_file("/v3/client/ai/skills", &params).await?;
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
            way,
            public,
            place,
        } => push(dir, way, *public, place, settings).await,
    }
}

async fn push(dir: &Path, way: &Way, public: bool, place: &Place, settings: &Settings) -> CommandResult {
    let refused = |error: skill::BadSkill| Failure::NotDone(format!("{}: {error}", dir.display()));
    let files = folder::read(dir)?;
    let found = skill::Skill::of_files(files.clone()).map_err(refused)?;
    let packed = skill::pack_files(&files, "").map_err(refused)?;
    let mut params = vec![("overwrite", "true")];
    params.extend(public.then_some(("scope", "PUBLIC")));
    publish(&found.name, params, Some(&packed), way, place, settings).await
}
