//! Operations common to prompts and skills: version states, labels, tags and visibility. The route's path determines
//! whether a request is for a prompt or a skill.

use std::collections::BTreeMap;

use super::request::admin_and_console_routes;
use super::request::{self, OK, non_blank_param, requested_namespace, required_param};
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route};
use domain::ai::prompts_and_skills::{
    AiResourceError, Key, Kind, Resource, VersionContentChanges, parse_tags,
};
use engine::clock;
use engine::error::{Error, Result};
use rnacos_service::ai::skills::resource_key;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = admin_and_console_routes! {
    Delete "/prompt"               delete;
    Delete "/prompt/draft"         delete_draft;
    Delete "/prompt/versions"      delete_versions;
    Post   "/prompt/submit"        submit_version;
    Post   "/prompt/publish"       publish;
    Post   "/prompt/force-publish" force_publish;
    Post   "/prompt/redraft"       revert_to_draft;
    Post   "/prompt/online"        bring_online;
    Post   "/prompt/offline"       take_offline;
    Put    "/prompt/labels"        set_labels;
    Put    "/prompt/biz-tags"      set_tags;
    Delete "/skills"               delete;
    Delete "/skills/draft"         delete_draft;
    Delete "/skills/versions"      delete_versions;
    Post   "/skills/submit"        submit_version;
    Post   "/skills/publish"       publish;
    Post   "/skills/force-publish" force_publish;
    Post   "/skills/redraft"       revert_to_draft;
    Post   "/skills/online"        bring_online;
    Post   "/skills/offline"       take_offline;
    Put    "/skills/labels"        set_labels;
    Put    "/skills/biz-tags"      set_tags;
    Put    "/skills/scope"         set_scope;
};

/// Whether a route is for prompts.
fn is_prompt_route(call: &Call<'_>) -> bool {
    call.route.path.contains("/ai/prompt")
}

/// The prompt or skill in the request.
pub(super) fn requested_resource_key(call: &Call<'_>) -> Result<Key> {
    let (kind, parameter) = if is_prompt_route(call) {
        (Kind::Prompt, "promptKey")
    } else {
        (Kind::Skill, "skillName")
    };
    resource_key(
        kind,
        &requested_namespace(call)?,
        required_param(&call.params, parameter)?,
    )
}

/// Parses a scope: true for `PUBLIC`, false for `PRIVATE`.
pub(super) fn is_public_scope(scope: &str) -> Result<bool> {
    match scope.trim().to_ascii_uppercase().as_str() {
        "PUBLIC" => Ok(true),
        "PRIVATE" => Ok(false),
        _ => Err(Error::Invalid(format!(
            "invalid scope {scope}: expected PUBLIC or PRIVATE"
        ))),
    }
}

/// Changes the prompt or skill in the request.
pub(super) fn update_resource(
    call: &Call<'_>,
    change: impl Fn(&mut Resource) -> std::result::Result<VersionContentChanges, AiResourceError>
    + Send
    + Sync
    + 'static,
) -> Result<HandlerOutput> {
    let key = requested_resource_key(call)?;
    request::apply_change(call, |services, caller| async move {
        let change = |resource: &mut Resource| Ok((OK, change(resource)?));
        services.ai.resources.update(&key, change, &caller).await
    })
}

fn version_param(call: &Call<'_>) -> Result<String> {
    required_param(&call.params, "version").map(|version| version.trim().to_owned())
}

fn delete(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let done: serde_json::Value = if is_prompt_route(&call) {
        true.into()
    } else {
        OK.into()
    };
    request::apply_change(&call, |services, caller| async move {
        Ok((done, services.ai.resources.delete(&key, &caller).await?))
    })
}

/// Deletes the version given by `version`, or all but the `keep` newest versions. Responds with the number of deleted
/// versions.
fn delete_versions(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let kept = non_blank_param(&call.params, "keep").map(|text| text.trim().parse::<usize>());
    let (version, kept) = match (non_blank_param(&call.params, "version"), kept) {
        (Some(version), None) => (version.trim().to_owned(), None),
        (None, Some(Ok(kept))) => (String::new(), Some(kept)),
        _ => {
            return Err(Error::Invalid(
                "specify exactly one of the parameters version and keep (a number)".to_owned(),
            ));
        }
    };
    request::apply_change(&call, |services, caller| async move {
        let delete = |resource: &mut Resource| {
            let contents = match kept {
                Some(kept) => resource.prune_old_versions(kept),
                None => resource.delete_version(&version)?,
            };
            Ok((contents.len(), contents))
        };
        services.ai.resources.update(&key, delete, &caller).await
    })
}

fn delete_draft(call: Call<'_>) -> Result<HandlerOutput> {
    update_resource(&call, Resource::delete_draft)
}

fn submit_version(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let version = non_blank_param(&call.params, "version").map(|version| version.trim().to_owned());
    request::apply_change(&call, |services, caller| async move {
        let submit = |resource: &mut Resource| {
            Ok((
                resource.submit(version.as_deref(), clock::wall_ms())?,
                VersionContentChanges::new(),
            ))
        };
        services.ai.resources.update(&key, submit, &caller).await
    })
}

/// Changes the lifecycle state of a prompt or skill version.
fn transition_version(
    call: &Call<'_>,
    turn: fn(&mut Resource, &str, i64) -> std::result::Result<(), AiResourceError>,
) -> Result<HandlerOutput> {
    let version = version_param(call)?;
    update_resource(call, move |resource| {
        turn(resource, &version, clock::wall_ms()).map(|()| VersionContentChanges::new())
    })
}

fn publish(call: Call<'_>) -> Result<HandlerOutput> {
    transition_version(&call, Resource::publish)
}

fn force_publish(call: Call<'_>) -> Result<HandlerOutput> {
    transition_version(&call, Resource::force_publish)
}

/// Always fails: only a version under review can return to draft, and the AI registry has no review state.
fn revert_to_draft(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let version = version_param(&call)?;
    let resource = call.services.ai.resources.get(&key, &call.caller())?;
    let state = resource.version(&version).map(|stored| stored.state.as_str());
    Err(Error::Invalid(format!(
        "version {version} is {}: only a version under review can be returned to draft, and this server does not \
         support reviews",
        state.unwrap_or("missing")
    )))
}

/// Whether the request applies to all versions of a skill.
fn is_for_all_versions(call: &Call<'_>) -> bool {
    non_blank_param(&call.params, "scope") == Some("skill")
}

fn bring_online(call: Call<'_>) -> Result<HandlerOutput> {
    if is_for_all_versions(&call) {
        return set_enabled(&call, true);
    }
    transition_version(&call, Resource::publish)
}

fn take_offline(call: Call<'_>) -> Result<HandlerOutput> {
    if is_for_all_versions(&call) {
        return set_enabled(&call, false);
    }
    transition_version(&call, Resource::take_offline)
}

fn set_enabled(call: &Call<'_>, enabled: bool) -> Result<HandlerOutput> {
    update_resource(call, move |resource| {
        resource.is_disabled = !enabled;
        Ok(VersionContentChanges::new())
    })
}

fn set_labels(call: Call<'_>) -> Result<HandlerOutput> {
    let labels: BTreeMap<Box<str>, Box<str>> = serde_json::from_str(required_param(&call.params, "labels")?)
        .map_err(|error| {
            Error::Invalid(format!(
                "labels must be a JSON object with string values: {error}"
            ))
        })?;
    update_resource(&call, move |resource| {
        resource
            .set_labels(labels.clone())
            .map(|()| VersionContentChanges::new())
    })
}

fn set_tags(call: Call<'_>) -> Result<HandlerOutput> {
    let tags = parse_tags(call.params.get("bizTags").unwrap_or_default());
    update_resource(&call, move |resource| {
        resource.tags.clone_from(&tags);
        Ok(VersionContentChanges::new())
    })
}

fn set_scope(call: Call<'_>) -> Result<HandlerOutput> {
    let is_public = is_public_scope(required_param(&call.params, "scope")?)?;
    update_resource(&call, move |resource| {
        resource.is_public = is_public;
        Ok(VersionContentChanges::new())
    })
}
