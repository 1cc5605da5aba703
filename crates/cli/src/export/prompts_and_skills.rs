//! Exports versions of prompts and skills to a registry through the Nacos 3.2 API.

use std::collections::BTreeMap;

use http::Method;

use client::{Client, ClientError, Result};
use domain::ai::copy::{AiResourceSettings, ExportedAiVersion};
use domain::ai::resource::{Kind, State};
use domain::ai::version;
use migration::report::{ItemImportResult, Outcome};

/// Exports one version of a prompt or skill. Writes nothing in a dry run.
pub(super) async fn export_version(
    client: &mut Client,
    it: &ExportedAiVersion,
    overwrites: bool,
    dry_run: bool,
) -> Result<ItemImportResult> {
    let all = client.resource_versions(it.kind, &it.namespace, &it.name).await?;
    let there = all.iter().find(|there| there.version == it.version);
    let mut has_content = false;
    if let Some(there) = there {
        has_content = it.has_same_content(&client.resource_content(there).await?);
        let mut differences = it.differing_properties(there.state, &there.labels, &there.settings);
        differences.extend((!has_content).then_some("content"));
        if differences.is_empty() {
            return Ok(Outcome::Equal.into());
        }
        if !overwrites {
            let reason = format!("differs in the target: {}", differences.join(", "));
            return Ok(ItemImportResult::new(Outcome::Kept, reason));
        }
    }
    if let Some(reason) = unsupported_reason(it, there, has_content, &all) {
        let outcome = if overwrites {
            Outcome::Refused
        } else {
            Outcome::Kept
        };
        return Ok(ItemImportResult::new(outcome, reason));
    }
    if !dry_run {
        if !has_content {
            client.save_resource_draft(it, there.is_some()).await?;
        }
        // The settings must be written before the version is published, so that a disabled skill is never served to
        // clients.
        if overwrites || all.is_empty() {
            let before = all.first().map(|there| there.settings.clone());
            update_resource_settings(client, it, &before.unwrap_or_default()).await?;
        }
        set_version_state(client, it, there.map_or(State::Draft, |there| there.state)).await?;
        set_labels(client, it, &all, overwrites).await?;
    }
    Ok(there.map_or(Outcome::Created, |_| Outcome::Changed).into())
}

/// Returns the reason why the API cannot create this version in the target registry, if any.
fn unsupported_reason(
    it: &ExportedAiVersion,
    there: Option<&ExportedAiVersion>,
    has_content: bool,
    all: &[ExportedAiVersion],
) -> Option<String> {
    if there.is_some_and(|there| there.state != State::Draft) {
        let is_possible = has_content && it.state != State::Draft;
        return (!is_possible).then(|| {
            "this version is already published in the target with different data, and published versions are \
             immutable"
                .to_owned()
        });
    }
    let mut others = all.iter().filter(|other| other.version != it.version);
    others.find_map(|other| match other.state {
        State::Draft => Some(format!(
            "version {} is still a draft in the target",
            other.version
        )),
        // The target would assign the next version number to the uploaded skill instead of keeping its number.
        _ if it.kind == Kind::Skill && version::compare(&other.version, &it.version).is_gt() => {
            Some(format!(
                "the newer version {} is already published in the target",
                other.version
            ))
        }
        _ => None,
    })
}

async fn update_resource_settings(
    client: &mut Client,
    it: &ExportedAiVersion,
    there: &AiResourceSettings,
) -> Result<()> {
    let wanted = &it.settings;
    // The description of a skill is stored in its files.
    if it.kind == Kind::Prompt && wanted.description != there.description {
        let params = [("description", &*wanted.description)];
        client
            .update_ai_resource(it, Method::PUT, "/description", &params)
            .await?;
    }
    if wanted.tags != there.tags {
        let tags = to_json_string(&wanted.tags)?;
        client
            .update_ai_resource(it, Method::PUT, "/biz-tags", &[("bizTags", &tags)])
            .await?;
    }
    if wanted.is_public != there.is_public {
        let scope = if wanted.is_public { "PUBLIC" } else { "PRIVATE" };
        client
            .update_ai_resource(it, Method::PUT, "/scope", &[("scope", scope)])
            .await?;
    }
    if wanted.is_disabled != there.is_disabled {
        let end = if wanted.is_disabled { "/offline" } else { "/online" };
        client
            .update_ai_resource(it, Method::POST, end, &[("scope", "skill")])
            .await?;
    }
    Ok(())
}

async fn set_version_state(client: &mut Client, it: &ExportedAiVersion, there: State) -> Result<()> {
    let steps: &[&str] = match (there, it.state) {
        (State::Draft, State::Online) => &["/submit", "/publish"],
        (State::Draft, State::Offline) => &["/submit", "/publish", "/offline"],
        (State::Online, State::Offline) => &["/offline"],
        (State::Offline, State::Online) => &["/online"],
        _ => &[],
    };
    for step in steps {
        client
            .update_ai_resource(it, Method::POST, step, &[("version", &it.version)])
            .await?;
    }
    Ok(())
}

/// Sets the labels of a version. The API replaces all labels, so the labels of the other versions are sent
/// too.
async fn set_labels(
    client: &mut Client,
    it: &ExportedAiVersion,
    all: &[ExportedAiVersion],
    overwrites: bool,
) -> Result<()> {
    let mut before = BTreeMap::new();
    for there in all {
        before.extend(there.labels.iter().map(|label| (label, &there.version)));
    }
    let mut labels = before.clone();
    labels.retain(|_, version| **version != it.version);
    for label in &it.labels {
        if overwrites || !labels.contains_key(label) {
            labels.insert(label, &it.version);
        }
    }
    if labels == before {
        return Ok(());
    }
    client
        .update_ai_resource(
            it,
            Method::PUT,
            "/labels",
            &[("labels", &to_json_string(&labels)?)],
        )
        .await
}

fn to_json_string(value: &impl serde::Serialize) -> Result<String> {
    serde_json::to_string(value).map_err(|error| ClientError::Refused(error.to_string().into()))
}
