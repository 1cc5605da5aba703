//! Exports versions of prompts and skills to a registry through the Nacos 3.2 API.

use std::collections::BTreeMap;

use http::Method;

use client::{Client, ClientError, Result};
use domain::ai::copy::{AiResourceSettings, ExportedAiVersion};
use domain::ai::prompts_and_skills::{Kind, State};
use domain::ai::version;
use migration::report::{ItemImportResult, Outcome};

/// Exports one version of a prompt or skill. Writes nothing in a dry run.
pub(super) async fn export_version(
    client: &mut Client,
    exported: &ExportedAiVersion,
    overwrites: bool,
    dry_run: bool,
) -> Result<ItemImportResult> {
    let target_versions = client
        .resource_versions(exported.kind, &exported.namespace, &exported.name)
        .await?;
    let existing = target_versions
        .iter()
        .find(|existing| existing.version == exported.version);
    let mut has_same_content = false;
    if let Some(existing) = existing {
        has_same_content = exported.has_same_content(&client.resource_content(existing).await?);
        let mut differences =
            exported.differing_properties(existing.state, &existing.labels, &existing.settings);
        differences.extend((!has_same_content).then_some("content"));
        if differences.is_empty() {
            return Ok(Outcome::Equal.into());
        }
        if !overwrites {
            let reason = format!("differs in the target: {}", differences.join(", "));
            return Ok(ItemImportResult::new(Outcome::Kept, reason));
        }
    }
    if let Some(reason) = unsupported_reason(exported, existing, has_same_content, &target_versions) {
        let outcome = if overwrites {
            Outcome::Refused
        } else {
            Outcome::Kept
        };
        return Ok(ItemImportResult::new(outcome, reason));
    }
    if !dry_run {
        if !has_same_content {
            client.save_resource_draft(exported, existing.is_some()).await?;
        }
        // The settings must be written before the version is published, so that a disabled skill is never served to
        // clients.
        if overwrites || target_versions.is_empty() {
            let current_settings = target_versions.first().map(|existing| existing.settings.clone());
            update_resource_settings(client, exported, &current_settings.unwrap_or_default()).await?;
        }
        set_version_state(
            client,
            exported,
            existing.map_or(State::Draft, |existing| existing.state),
        )
        .await?;
        set_labels(client, exported, &target_versions, overwrites).await?;
    }
    Ok(existing.map_or(Outcome::Created, |_| Outcome::Changed).into())
}

/// Returns the reason why the API cannot create this version in the target registry, if any.
fn unsupported_reason(
    exported: &ExportedAiVersion,
    existing: Option<&ExportedAiVersion>,
    has_same_content: bool,
    target_versions: &[ExportedAiVersion],
) -> Option<String> {
    if existing.is_some_and(|existing| existing.state != State::Draft) {
        let can_update = has_same_content && exported.state != State::Draft;
        return (!can_update).then(|| {
            "this version is already published in the target with different data, and published versions are \
             immutable"
                .to_owned()
        });
    }
    let mut others = target_versions
        .iter()
        .filter(|other| other.version != exported.version);
    others.find_map(|other| match other.state {
        State::Draft => Some(format!(
            "version {} is still a draft in the target",
            other.version
        )),
        // The target would assign the next version number to the uploaded skill instead of keeping its number.
        _ if exported.kind == Kind::Skill && version::compare(&other.version, &exported.version).is_gt() => {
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
    exported: &ExportedAiVersion,
    current: &AiResourceSettings,
) -> Result<()> {
    let wanted = &exported.settings;
    // The description of a skill is stored in its files.
    if exported.kind == Kind::Prompt && wanted.description != current.description {
        let params = [("description", &*wanted.description)];
        client
            .update_ai_resource(exported, Method::PUT, "/description", &params)
            .await?;
    }
    if wanted.tags != current.tags {
        let tags = to_json_string(&wanted.tags)?;
        client
            .update_ai_resource(exported, Method::PUT, "/biz-tags", &[("bizTags", &tags)])
            .await?;
    }
    if wanted.is_public != current.is_public {
        let scope = if wanted.is_public { "PUBLIC" } else { "PRIVATE" };
        client
            .update_ai_resource(exported, Method::PUT, "/scope", &[("scope", scope)])
            .await?;
    }
    if wanted.is_disabled != current.is_disabled {
        let path_suffix = if wanted.is_disabled { "/offline" } else { "/online" };
        client
            .update_ai_resource(exported, Method::POST, path_suffix, &[("scope", "skill")])
            .await?;
    }
    Ok(())
}

async fn set_version_state(
    client: &mut Client,
    exported: &ExportedAiVersion,
    current_state: State,
) -> Result<()> {
    let path_suffixes: &[&str] = match (current_state, exported.state) {
        (State::Draft, State::Online) => &["/submit", "/publish"],
        (State::Draft, State::Offline) => &["/submit", "/publish", "/offline"],
        (State::Online, State::Offline) => &["/offline"],
        (State::Offline, State::Online) => &["/online"],
        _ => &[],
    };
    for path_suffix in path_suffixes {
        client
            .update_ai_resource(
                exported,
                Method::POST,
                path_suffix,
                &[("version", &exported.version)],
            )
            .await?;
    }
    Ok(())
}

/// Sets the labels of a version. The API replaces all labels, so the labels of the other versions are sent
/// too.
async fn set_labels(
    client: &mut Client,
    exported: &ExportedAiVersion,
    target_versions: &[ExportedAiVersion],
    overwrites: bool,
) -> Result<()> {
    let mut current_labels = BTreeMap::new();
    for existing in target_versions {
        current_labels.extend(existing.labels.iter().map(|label| (label, &existing.version)));
    }
    let mut labels = current_labels.clone();
    labels.retain(|_, version| **version != exported.version);
    for label in &exported.labels {
        if overwrites || !labels.contains_key(label) {
            labels.insert(label, &exported.version);
        }
    }
    if labels == current_labels {
        return Ok(());
    }
    client
        .update_ai_resource(
            exported,
            Method::PUT,
            "/labels",
            &[("labels", &to_json_string(&labels)?)],
        )
        .await
}

fn to_json_string(value: &impl serde::Serialize) -> Result<String> {
    serde_json::to_string(value).map_err(|error| ClientError::Refused(error.to_string().into()))
}
