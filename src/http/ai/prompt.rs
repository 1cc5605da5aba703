//! `/v3/admin/ai/prompt`: prompts and their drafts.

use std::sync::Arc;

use http::header::{CONTENT_DISPOSITION, CONTENT_TYPE, HeaderValue};
use serde_json::{Value, json};

use super::lifecycle::named;
use super::request::twins;
use super::request::{OK, given, namespace, pattern, required, value_after, visible};
use crate::http::answer::Answer;
use crate::http::pages::{PageJson, page_v3};
use crate::http::reply;
use crate::http::routes::{Call, Route};
use crate::service::Services;
use crate::service::ai::resource as right_to;
use crate::service::ai::skills::{NewVersion, Prompt, version_json};
use domain::access::Action;
use domain::ai::resource::{Key, Kind, Resource, Stored};
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = twins! {
    Post "/prompt"                  publish_at_once;
    Get  "/prompt/list"             list;
    Get  "/prompt/versions"         versions;
    Get  "/prompt/governance"       governance;
    Get  "/prompt/metadata"         governance;
    Get  "/prompt/detail"           version;
    Get  "/prompt/version"          version;
    Get  "/prompt/version/download" download;
    Post "/prompt/draft"            make_draft;
    Put  "/prompt/draft"            change_draft;
    Put  "/prompt/description"      describe;
};

fn summary(name: &str, resource: &Resource) -> Value {
    let tags = resource.tags.join(",");
    let newest = resource.versions.iter().map(|stored| stored.modified_ms).max();
    json!({
        "schemaVersion": 1,
        "promptKey": name,
        "description": resource.description,
        "bizTags": resource.tags,
        "bizTagsStr": tags,
        "latestVersion": resource.latest().map(|stored| &stored.version),
        "gmtModified": newest,
        "editingVersion": resource.draft().map(|stored| &stored.version),
        "reviewingVersion": null,
        "onlineCnt": resource.online().count(),
        "labels": resource.labels_with_latest(),
        "downloadCount": 0,
    })
}

fn list(call: Call<'_>) -> Result<Answer> {
    let (namespace, page) = (namespace(&call)?, page_v3(&call.params)?);
    let (pattern, visible) = (pattern(&call.params, "promptKey")?, visible(&call, &namespace)?);
    let tag = given(&call.params, "bizTags").map(str::to_owned);
    call.reply_listing(move |services, list| {
        let mut found = services.ai.resources.list(Kind::Prompt, &namespace);
        found.retain(|(name, resource)| {
            let has_tag = tag
                .as_ref()
                .is_none_or(|tag| resource.tags.iter().any(|one| **one == **tag));
            has_tag && pattern.matches(name) && visible.shows(&right_to(&namespace, Some(name)))
        });
        let found = page.part_of(found);
        list.reply(PageJson::lazy(&found, |(name, resource)| summary(name, resource)))
    })
}

fn governance(call: Call<'_>) -> Result<Answer> {
    let key = named(&call, Action::Read)?;
    let resource = call.services.ai.resources.get(&key)?;
    let mut shown = summary(&key.name, &resource);
    let versions: Vec<_> = resource.versions.iter().rev().collect();
    shown["versions"] = versions
        .iter()
        .map(|stored| Value::from(&*stored.version))
        .collect();
    shown["versionDetails"] = versions
        .iter()
        .map(|stored| version_json("promptKey", &key.name, stored))
        .collect();
    call.reply(shown)
}

fn versions(call: Call<'_>) -> Result<Answer> {
    let (key, page) = (named(&call, Action::Read)?, page_v3(&call.params)?);
    let resource = call.services.ai.resources.get(&key)?;
    let versions = resource.versions.iter().rev();
    let versions: Vec<_> = versions
        .map(|stored| version_json("promptKey", &key.name, stored))
        .collect();
    call.reply(PageJson::from(page.part_of(versions)))
}

/// The version that an operator asks for, in any state. Without one it is the draft, or else the latest.
pub(super) fn any_version(call: &Call<'_>, key: &Key) -> Result<Stored> {
    let resource = call.services.ai.resources.get(key)?;
    let found = match given(&call.params, "version") {
        Some(version) => resource.version(version.trim()),
        None => resource.draft().or_else(|| resource.latest()),
    };
    found.cloned().ok_or_else(|| {
        Error::NotFound(format!(
            "the {} {} has no such version",
            key.kind.as_str(),
            key.name
        ))
    })
}

fn version(call: Call<'_>) -> Result<Answer> {
    let key = named(&call, Action::Read)?;
    let stored = any_version(&call, &key)?;
    call.reply_blocking(move |services| {
        let mut shown = version_json("promptKey", &key.name, &stored);
        if let (Some(shown), Value::Object(content)) = (
            shown.as_object_mut(),
            services.ai.resources.prompt_json(&key, &stored)?,
        ) {
            shown.extend(content);
        }
        Ok(shown)
    })
}

/// The template as a Markdown file.
fn download(call: Call<'_>) -> Result<Answer> {
    let key = named(&call, Action::Read)?;
    let stored = any_version(&call, &key)?;
    Ok(Answer::blocking(call.services, move |services: &Services| {
        let prompt = Prompt::stored(&services.ai.resources.content(&key, &stored.version)?)?;
        let mut reply = reply::text(prompt.template);
        let headers = reply.headers_mut();
        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static("text/markdown;charset=UTF-8"),
        );
        let is_plain = key
            .name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
        let name = if is_plain { &*key.name } else { "prompt" };
        let name = format!("attachment;filename={name}-{}.md", stored.version);
        headers.extend(
            HeaderValue::try_from(name)
                .ok()
                .map(|name| (CONTENT_DISPOSITION, name)),
        );
        Ok(reply)
    }))
}

fn new_version(call: &Call<'_>, version: &str) -> NewVersion {
    let text = |name| call.params.get(name).map(str::to_owned);
    NewVersion {
        version: given(&call.params, version).map(|version| version.trim().to_owned()),
        message: text("commitMsg").unwrap_or_default(),
        description: text("description"),
        tags: text("bizTags"),
        overwrites: false,
    }
}

/// Of Nacos 3.2.0: makes a version and publishes it.
fn publish_at_once(call: Call<'_>) -> Result<Answer> {
    let key = named(&call, Action::Write)?;
    required(&call.params, "version")?;
    let prompt = Prompt::read(required(&call.params, "template")?, call.params.get("variables"))?;
    let new = new_version(&call, "version");
    let (services, caller) = (Arc::clone(call.services), call.caller());
    let made = async move {
        services
            .ai
            .resources
            .draft_prompt(&key, &prompt, &new, true, &caller)
            .await
            .map(drop)
    };
    call.done_after(made, true)
}

/// Makes a draft from a template, or from the content of another version.
fn make_draft(call: Call<'_>) -> Result<Answer> {
    let key = named(&call, Action::Write)?;
    let given_prompt = match given(&call.params, "template") {
        Some(template) => Some(Prompt::read(template, call.params.get("variables"))?),
        None => None,
    };
    let based_on = given(&call.params, "basedOnVersion").map(|version| version.trim().to_owned());
    if given_prompt.is_none() && based_on.is_none() {
        return Err(Error::missing("template"));
    }
    let new = new_version(&call, "targetVersion");
    let (services, caller) = (Arc::clone(call.services), call.caller());
    value_after(&call, async move {
        let prompt = match (given_prompt, based_on) {
            (Some(prompt), _) => prompt,
            (None, based_on) => {
                let (services, key) = (Arc::clone(&services), key.clone());
                let read = move || {
                    Prompt::stored(
                        &services
                            .ai
                            .resources
                            .content(&key, &based_on.unwrap_or_default())?,
                    )
                };
                let read = tokio::task::spawn_blocking(read).await;
                read.map_err(|error| Error::Internal(error.to_string()))??
            }
        };
        services
            .ai
            .resources
            .draft_prompt(&key, &prompt, &new, false, &caller)
            .await
    })
}

fn change_draft(call: Call<'_>) -> Result<Answer> {
    let key = named(&call, Action::Write)?;
    let prompt = Prompt::read(required(&call.params, "template")?, call.params.get("variables"))?;
    let message = call.params.get("commitMsg").unwrap_or_default().to_owned();
    let (services, caller) = (Arc::clone(call.services), call.caller());
    let changed = async move {
        services
            .ai
            .resources
            .change_prompt_draft(&key, &prompt, &message, &caller)
            .await
    };
    call.done_after(changed, OK)
}

fn describe(call: Call<'_>) -> Result<Answer> {
    let key = named(&call, Action::Write)?;
    let description = call.params.required("description")?.to_owned();
    crate::service::ai::resources::check_text("description", &description)?;
    let (services, caller) = (Arc::clone(call.services), call.caller());
    let changed = async move {
        let change = |resource: &mut Resource| {
            resource.description = description.as_str().into();
            Ok(((), Vec::new()))
        };
        services.ai.resources.change(&key, change, &caller).await
    };
    call.done_after(changed, OK)
}
