//! What prompts and skills have in common: states of their versions, labels, tags, and who sees them. The path of a route
//! tells which of both it is about.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::request::twins;
use super::request::{OK, given, namespace, permit, required, value_after};
use crate::http::answer::Answer;
use crate::http::routes::{Call, Route};
use crate::service::ai::skills::{prompt_key, skill_key};
use domain::access::Action;
use domain::ai::resource::{Contents, Key, Resource, ResourceRefusal};
use engine::clock;
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = twins! {
    Delete "/prompt"               delete;
    Delete "/prompt/draft"         delete_draft;
    Post   "/prompt/submit"        submit;
    Post   "/prompt/publish"       publish;
    Post   "/prompt/force-publish" force_publish;
    Post   "/prompt/redraft"       redraft;
    Post   "/prompt/online"        online;
    Post   "/prompt/offline"       offline;
    Put    "/prompt/labels"        set_labels;
    Put    "/prompt/biz-tags"      set_tags;
    Delete "/skills"               delete;
    Delete "/skills/draft"         delete_draft;
    Post   "/skills/submit"        submit;
    Post   "/skills/publish"       publish;
    Post   "/skills/force-publish" force_publish;
    Post   "/skills/redraft"       redraft;
    Post   "/skills/online"        online;
    Post   "/skills/offline"       offline;
    Put    "/skills/labels"        set_labels;
    Put    "/skills/biz-tags"      set_tags;
    Put    "/skills/scope"         set_scope;
};

/// Whether a route is about prompts.
fn is_of_prompts(call: &Call<'_>) -> bool {
    call.route.path.contains("/ai/prompt")
}

/// The prompt or skill in the request, after a check of the permission.
pub(super) fn named(call: &Call<'_>, action: Action) -> Result<Key> {
    let namespace = namespace(call)?;
    let key = if is_of_prompts(call) {
        prompt_key(&namespace, required(&call.params, "promptKey")?)?
    } else {
        skill_key(&namespace, required(&call.params, "skillName")?)?
    };
    permit(call, &namespace, Some(&key.name), action)?;
    Ok(key)
}

/// Reads `PUBLIC` or `PRIVATE`.
pub(super) fn is_public(scope: &str) -> Result<bool> {
    match scope.trim().to_ascii_uppercase().as_str() {
        "PUBLIC" => Ok(true),
        "PRIVATE" => Ok(false),
        _ => Err(Error::Invalid(format!(
            "scope {scope} is neither PUBLIC nor PRIVATE"
        ))),
    }
}

/// Changes the prompt or skill in the request.
fn change(
    call: &Call<'_>,
    change: impl Fn(&mut Resource) -> std::result::Result<Contents, ResourceRefusal> + Send + Sync + 'static,
) -> Result<Answer> {
    let caller = call.caller();
    let (key, services) = (named(call, Action::Write)?, Arc::clone(call.services));
    let changed = async move {
        services
            .ai
            .resources
            .change(&key, |resource| Ok(((), change(resource)?)), &caller)
            .await
    };
    call.done_after(changed, OK)
}

fn version(call: &Call<'_>) -> Result<String> {
    required(&call.params, "version").map(|version| version.trim().to_owned())
}

fn delete(call: Call<'_>) -> Result<Answer> {
    let caller = call.caller();
    let (key, services) = (named(&call, Action::Write)?, Arc::clone(call.services));
    let deleted = async move { services.ai.resources.delete(&key, &caller).await };
    if is_of_prompts(&call) {
        return call.done_after(deleted, true);
    }
    call.done_after(deleted, OK)
}

fn delete_draft(call: Call<'_>) -> Result<Answer> {
    change(&call, Resource::delete_draft)
}

fn submit(call: Call<'_>) -> Result<Answer> {
    let caller = call.caller();
    let (key, services) = (named(&call, Action::Write)?, Arc::clone(call.services));
    let version = given(&call.params, "version").map(|version| version.trim().to_owned());
    value_after(&call, async move {
        let submit = |resource: &mut Resource| {
            let version = resource.submit(version.as_deref(), clock::wall_ms())?;
            Ok((version.into(), Contents::new()))
        };
        services.ai.resources.change(&key, submit, &caller).await
    })
}

/// Changes the state of a version.
fn turn(
    call: &Call<'_>,
    turn: fn(&mut Resource, &str, i64) -> std::result::Result<(), ResourceRefusal>,
) -> Result<Answer> {
    let version = version(call)?;
    change(call, move |resource| {
        turn(resource, &version, clock::wall_ms()).map(|()| Contents::new())
    })
}

fn publish(call: Call<'_>) -> Result<Answer> {
    turn(&call, Resource::publish)
}

fn force_publish(call: Call<'_>) -> Result<Answer> {
    turn(&call, Resource::force_publish)
}

/// There is no review here, so no version waits for one and could become a draft again.
fn redraft(call: Call<'_>) -> Result<Answer> {
    let (key, version) = (named(&call, Action::Write)?, version(&call)?);
    let resource = call.services.ai.resources.get(&key)?;
    let state = resource.version(&version).map(|stored| stored.state.as_str());
    Err(Error::Invalid(format!(
        "version {version} is {}: only a version under review becomes a draft again, and this server has no review",
        state.unwrap_or("not there")
    )))
}

/// Whether the request is about all versions of a skill.
fn is_for_all(call: &Call<'_>) -> bool {
    given(&call.params, "scope") == Some("skill")
}

fn online(call: Call<'_>) -> Result<Answer> {
    if is_for_all(&call) {
        return enable(&call, true);
    }
    turn(&call, Resource::publish)
}

fn offline(call: Call<'_>) -> Result<Answer> {
    if is_for_all(&call) {
        return enable(&call, false);
    }
    turn(&call, Resource::take_offline)
}

fn enable(call: &Call<'_>, enabled: bool) -> Result<Answer> {
    change(call, move |resource| {
        resource.is_disabled = !enabled;
        Ok(Contents::new())
    })
}

fn set_labels(call: Call<'_>) -> Result<Answer> {
    let labels: BTreeMap<Box<str>, Box<str>> = serde_json::from_str(required(&call.params, "labels")?)
        .map_err(|error| Error::Invalid(format!("labels is not a JSON object of texts: {error}")))?;
    change(&call, move |resource| {
        resource.set_labels(labels.clone()).map(|()| Contents::new())
    })
}

fn set_tags(call: Call<'_>) -> Result<Answer> {
    let tags = crate::service::ai::resources::tags(call.params.get("bizTags").unwrap_or_default())?;
    change(&call, move |resource| {
        resource.tags.clone_from(&tags);
        Ok(Contents::new())
    })
}

fn set_scope(call: Call<'_>) -> Result<Answer> {
    let is_public = is_public(required(&call.params, "scope")?)?;
    change(&call, move |resource| {
        resource.is_public = is_public;
        Ok(Contents::new())
    })
}
