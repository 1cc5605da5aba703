//! `/v3/admin/ai/skills`: skills, their uploads and drafts.

use std::sync::Arc;

use bytes::Bytes;
use serde_json::{Value, json};

use super::client;
use super::lifecycle::named;
use super::prompt::any_version;
use super::request::twins;
use super::request::{OK, given, namespace, pattern, permit, required, value_after, visible};
use crate::http::answer::Answer;
use crate::http::pages::{PageJson, page_v3};
use crate::http::routes::{Call, Route};
use crate::service::ai::skills::{NewVersion, version_json};
use crate::service::ai::{self, resource as right_to};
use domain::access::Action;
use domain::ai::resource::{Kind, Resource};
use domain::ai::skill::Skill;
use domain::model::NamespaceId;
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = twins! {
    Get  "/skills"                  get;
    Get  "/skills/list"             list;
    Get  "/skills/version"          version;
    Get  "/skills/version/download" download;
    Post "/skills/upload"           upload;
    Post "/skills/upload/batch"     upload_all;
    Post "/skills/draft"            make_draft;
    Put  "/skills/draft"            change_draft;
};

fn summary(namespace: &NamespaceId, name: &str, resource: &Resource) -> Value {
    let newest = resource.versions.iter().map(|stored| stored.modified_ms).max();
    json!({
        "namespaceId": namespace.as_public_str(),
        "name": name,
        "description": resource.description,
        "updateTime": newest,
        "owner": resource.owner,
        "enable": !resource.is_disabled,
        "bizTags": resource.tags.join(","),
        "from": "rnacos",
        "scope": if resource.is_public { "PUBLIC" } else { "PRIVATE" },
        "labels": resource.labels_with_latest(),
        "editingVersion": resource.draft().map(|stored| &stored.version),
        "reviewingVersion": null,
        "onlineCnt": resource.online().count(),
        "downloadCount": 0,
    })
}

fn list(call: Call<'_>) -> Result<Answer> {
    let (namespace, page) = (namespace(&call)?, page_v3(&call.params)?);
    let (pattern, visible) = (pattern(&call.params, "skillName")?, visible(&call, &namespace)?);
    let text = |name| given(&call.params, name).map(str::to_owned);
    let (owner, tag) = (text("owner"), text("bizTag"));
    let scope = text("scope")
        .map(|scope| super::lifecycle::is_public(&scope))
        .transpose()?;
    call.reply_listing(move |services, list| {
        let mut found = services.ai.resources.list(Kind::Skill, &namespace);
        found.retain(|(name, resource)| {
            owner.as_ref().is_none_or(|owner| **owner == *resource.owner)
                && tag
                    .as_ref()
                    .is_none_or(|tag| resource.tags.iter().any(|one| **one == **tag))
                && scope.is_none_or(|scope| scope == resource.is_public)
                && pattern.matches(name)
                && visible.shows(&right_to(&namespace, Some(name)))
        });
        let found = page.part_of(found);
        list.reply(PageJson::lazy(&found, |(name, resource)| {
            summary(&namespace, name, resource)
        }))
    })
}

fn get(call: Call<'_>) -> Result<Answer> {
    let key = named(&call, Action::Read)?;
    let resource = call.services.ai.resources.get(&key)?;
    let mut shown = summary(&key.namespace, &key.name, &resource);
    let versions = resource.versions.iter().rev();
    shown["versions"] = versions
        .map(|stored| version_json("name", &key.name, stored))
        .collect();
    call.reply(shown)
}

fn version(call: Call<'_>) -> Result<Answer> {
    let key = named(&call, Action::Read)?;
    let stored = any_version(&call, &key)?;
    call.reply_blocking(move |services| {
        let mut card = services.ai.resources.skill_files(&key, &stored.version)?.card();
        card["namespaceId"] = key.namespace.as_public_str().into();
        card["version"] = (&*stored.version).into();
        Ok(card)
    })
}

fn download(call: Call<'_>) -> Result<Answer> {
    let key = named(&call, Action::Read)?;
    let stored = any_version(&call, &key)?;
    Ok(Answer::blocking(call.services, move |services| {
        client::zip(services, &key, &stored)
    }))
}

fn file(call: &Call<'_>) -> Result<Bytes> {
    let file = call.request.file()?.filter(|file| !file.is_empty());
    file.ok_or_else(|| Error::Invalid("the form has no file, or an empty one".to_owned()))
}

fn new_version(call: &Call<'_>) -> Result<NewVersion> {
    Ok(NewVersion {
        version: given(&call.params, "targetVersion").map(|version| version.trim().to_owned()),
        message: call.params.get("commitMsg").unwrap_or_default().to_owned(),
        description: None,
        tags: None,
        overwrites: call.params.flag("overwrite")?.unwrap_or(false),
    })
}

/// Makes a draft from a zip file with one skill, and answers with its name.
fn upload(call: Call<'_>) -> Result<Answer> {
    let (namespace, file, new) = (namespace(&call)?, file(&call)?, new_version(&call)?);
    let (services, caller, rights) = (Arc::clone(call.services), call.caller(), call.rights());
    value_after(&call, async move {
        let skill = Skill::of_files(services.ai.resources.unpack_skill(file).await?);
        let skill = skill.map_err(|error| Error::Invalid(error.to_string()))?;
        // The name is known only now.
        rights.permit(&ai::resource(&namespace, Some(&skill.name)), Action::Write)?;
        let name = skill.name.clone();
        services
            .ai
            .resources
            .draft_skill(&namespace, skill, &new, &caller)
            .await?;
        Ok(name)
    })
}

/// As [`upload`], for a file with a folder for each skill. Good ones are stored, whatever the others are like.
fn upload_all(call: Call<'_>) -> Result<Answer> {
    let (namespace, file, new) = (namespace(&call)?, file(&call)?, new_version(&call)?);
    let (services, caller, rights) = (Arc::clone(call.services), call.caller(), call.rights());
    call.reply_later(async move {
        let (skills, failed) = Skill::each_of(services.ai.resources.unpack_skill(file).await?);
        let failed = failed
            .into_iter()
            .map(|(folder, reason)| (folder, reason.to_string()));
        let (mut succeeded, mut failed) = (Vec::new(), failed.collect::<Vec<_>>());
        for skill in skills {
            let name = skill.name.clone();
            let stored = match rights.permit(&ai::resource(&namespace, Some(&name)), Action::Write) {
                Ok(()) => {
                    services
                        .ai
                        .resources
                        .draft_skill(&namespace, skill, &new, &caller)
                        .await
                }
                Err(error) => Err(error),
            };
            match stored {
                Ok(_) => succeeded.push(name),
                Err(error) => failed.push((name, error.to_string())),
            }
        }
        let failed = failed
            .into_iter()
            .map(|(name, reason)| json!({"name": name, "reason": reason}));
        Ok(json!({"succeeded": succeeded, "failed": failed.collect::<Vec<_>>()}))
    })
}

/// The skill in `skillCard`, whose name must be that of the request.
fn card(call: &Call<'_>) -> Result<Skill> {
    let card = ai::object("skillCard", required(&call.params, "skillCard")?)?;
    let skill = Skill::of_card(&card).map_err(|error| Error::Invalid(error.to_string()))?;
    match given(&call.params, "skillName") {
        Some(name) if name != skill.name => Err(Error::Invalid(format!(
            "skillName is {name}, and the name in skillCard {}",
            skill.name
        ))),
        _ => Ok(skill),
    }
}

/// Makes a draft from `skillCard`, or from the files of another version.
fn make_draft(call: Call<'_>) -> Result<Answer> {
    let new = new_version(&call)?;
    let based_on = given(&call.params, "basedOnVersion").map(|version| version.trim().to_owned());
    let (services, caller) = (Arc::clone(call.services), call.caller());
    let Some(based_on) = based_on else {
        let (namespace, skill) = (namespace(&call)?, card(&call)?);
        permit(&call, &namespace, Some(&skill.name), Action::Write)?;
        return value_after(&call, async move {
            services
                .ai
                .resources
                .draft_skill(&namespace, skill, &new, &caller)
                .await
        });
    };
    let key = named(&call, Action::Write)?;
    value_after(&call, async move {
        let (reader, read) = (Arc::clone(&services), key.clone());
        let files =
            tokio::task::spawn_blocking(move || reader.ai.resources.skill_files(&read, &based_on)).await;
        let mut skill = files.map_err(|error| Error::Internal(error.to_string()))??;
        // The copy gets a version of its own.
        skill.version = None;
        services
            .ai
            .resources
            .draft_skill(&key.namespace, skill, &new, &caller)
            .await
    })
}

fn change_draft(call: Call<'_>) -> Result<Answer> {
    let (key, skill) = (named(&call, Action::Write)?, card(&call)?);
    let (services, caller) = (Arc::clone(call.services), call.caller());
    let changed = async move {
        services
            .ai
            .resources
            .change_skill_draft(&key, skill, &caller)
            .await
    };
    call.done_after(changed, OK)
}
