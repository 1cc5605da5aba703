//! `/v3/admin/ai/skills`: skills, their uploads and drafts.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;
use serde_json::json;

use super::client;
use super::lifecycle::{is_public_scope, requested_resource_key};
use super::prompt::{self, ListedVersionJson, add_version, find_requested_version, published_version_json};
use super::request::admin_and_console_routes;
use super::request::{
    OK, apply_change, name_pattern, non_blank_param, requested_namespace, required_param, visibility_filter,
};
use crate::handler_output::HandlerOutput;
use crate::pagination::{PageJson, parse_page_v3};
use crate::routes::{Call, Route};
use domain::access;
use domain::ai::prompts_and_skills::{Kind, Resource};
use domain::ai::skill::{self, Skill};
use domain::model::NamespaceId;
use engine::error::{Error, Result};
use rnacos_service::ai;
use rnacos_service::ai::skills::{NewVersion, VersionContent, resource_key};
use rnacos_service::clients::expensive_reads::{LIST_RESERVATION_BYTES, SKILL_RESERVATION_BYTES};
use rnacos_service::release::ReleaseResult;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = admin_and_console_routes! {
    Get  "/skills"                  get;
    Get  "/skills/list"             list;
    Get  "/skills/version"          get_version;
    Get  "/skills/version/download" download;
    Post "/skills/upload"           upload;
    Post "/skills/upload/batch"     upload_batch;
    Post "/skills/draft"            create_draft;
    Put  "/skills/draft"            update_draft;
};

/// A skill in lists.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct SkillSummaryJson<'a> {
    namespace_id: String,
    name: &'a str,
    description: &'a str,
    update_time: Option<i64>,
    owner: &'a str,
    enable: bool,
    biz_tags: String,
    from: &'static str,
    scope: &'static str,
    labels: BTreeMap<Box<str>, Box<str>>,
    editing_version: Option<&'a str>,
    reviewing_version: Option<&'a str>,
    online_cnt: usize,
    download_count: u32,
}

impl<'a> SkillSummaryJson<'a> {
    fn new(namespace: &NamespaceId, name: &'a str, resource: &'a Resource) -> SkillSummaryJson<'a> {
        SkillSummaryJson {
            namespace_id: namespace.as_public_str().to_owned(),
            name,
            description: &resource.description,
            update_time: resource.versions.iter().map(|stored| stored.modified_ms).max(),
            owner: &resource.owner,
            enable: !resource.is_disabled,
            biz_tags: resource.tags.join(","),
            from: "rnacos",
            scope: if resource.is_public { "PUBLIC" } else { "PRIVATE" },
            labels: resource.labels_with_latest(),
            editing_version: resource.draft().map(|stored| &*stored.version),
            reviewing_version: None,
            online_cnt: resource.online_versions().count(),
            download_count: 0,
        }
    }
}

/// A skill with its versions, the newest first.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct SkillDetailJson<'a> {
    #[serde(flatten)]
    summary: SkillSummaryJson<'a>,
    /// The version that becomes the latest if the current one is withdrawn.
    fallback_version: Option<&'a str>,
    versions: Vec<ListedVersionJson<'a>>,
    /// For each label that was moved back to a lower version, the version that it had before. An rnacos extension.
    #[serde(rename = "revertedLabels", skip_serializing_if = "BTreeMap::is_empty")]
    reverted_labels: BTreeMap<Box<str>, Box<str>>,
}

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = requested_namespace(&call)?;
    let page = parse_page_v3(&call.params)?;
    let pattern = name_pattern(&call.params, "skillName")?;
    let visible = visibility_filter(&call, &namespace)?;
    let text = |name| non_blank_param(&call.params, name).map(str::to_owned);
    let owner = text("owner");
    let tag = text("bizTag");
    let scope = text("scope").map(|scope| is_public_scope(&scope)).transpose()?;
    call.reply_with_list(move |services, list| {
        let mut found = services.ai.resources.list(Kind::Skill, &namespace);
        found.retain(|(name, resource)| {
            owner.as_ref().is_none_or(|owner| **owner == *resource.owner)
                && tag
                    .as_ref()
                    .is_none_or(|tag| resource.tags.iter().any(|one| **one == **tag))
                && scope.is_none_or(|scope| scope == resource.is_public)
                && pattern.matches(name)
                && visible.is_visible(&access::Resource::for_ai_resource(&namespace, Some(name)))
        });
        let found = page.paginate(found);
        list.reply(PageJson::with_lazy_items(&found, |(name, resource)| {
            SkillSummaryJson::new(&namespace, name, resource)
        }))
    })
}

fn get(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let resource = call.services.ai.resources.get(&key, &call.caller())?;
    let versions = resource.versions.iter().rev();
    call.reply(SkillDetailJson {
        summary: SkillSummaryJson::new(&key.namespace, &key.name, &resource),
        fallback_version: resource.fallback_version().map(|stored| &*stored.version),
        reverted_labels: resource.reverted_labels.clone(),
        versions: versions
            .map(|stored| ListedVersionJson::new(&key, stored))
            .collect(),
    })
}

fn get_version(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let stored = find_requested_version(&call, &key)?;
    let response = call.reply_blocking(move |services| {
        let mut card = services
            .ai
            .resources
            .skill_files(&key, &stored.version)?
            .to_skill_card_json();
        card["namespaceId"] = key.namespace.as_public_str().into();
        card["version"] = (&*stored.version).into();
        Ok(card)
    });
    call.run_with_read_permit(SKILL_RESERVATION_BYTES, response?)
}

fn download(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let stored = find_requested_version(&call, &key)?;
    let response = HandlerOutput::blocking(call.services, move |services| {
        client::zip_reply(services, &key, &stored)
    });
    call.run_with_read_permit(LIST_RESERVATION_BYTES, response)
}

fn uploaded_file(call: &Call<'_>) -> Result<Bytes> {
    let file = call.request.file()?.filter(|file| !file.is_empty());
    file.ok_or_else(|| Error::Invalid("the uploaded file is missing or empty".to_owned()))
}

fn new_version(call: &Call<'_>) -> Result<NewVersion> {
    Ok(NewVersion {
        is_public: non_blank_param(&call.params, "scope")
            .map(is_public_scope)
            .transpose()?,
        ..prompt::parse_new_version(call, "targetVersion")?
    })
}

/// Creates a draft from a zip file with one skill, and responds with its name. As in Nacos, `targetVersion` applies
/// only if the files specify no version. `version` always applies.
fn upload(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = requested_namespace(&call)?;
    let file = uploaded_file(&call)?;
    let mut new = new_version(&call)?;
    let version = non_blank_param(&call.params, "version").map(str::to_owned);
    apply_change(&call, |services, caller| async move {
        let resources = &services.ai.resources;
        let files = resources.unpack_skill(file).await?;
        let outside = skill::paths_outside_skills(&files);
        let mut skill = Skill::from_files(files).map_err(|error| Error::Invalid(error.to_string()))?;
        if version.is_some() {
            skill.version = Ok(None);
            new.version = version;
        }
        let key = resource_key(Kind::Skill, &namespace, &skill.name)?;
        let body = VersionContent::Skill(Arc::new(skill));
        let (created, mut released) = resources.add_version(&key, &body, &new, &caller).await?;
        if !outside.is_empty() {
            let sentence = format!(
                "skipped files outside the skill directory: {}",
                skill::format_paths(outside)
            );
            released.warnings.push(sentence);
        }
        Ok((
            if new.publishes {
                published_version_json(&created)
            } else {
                json!(key.name)
            },
            released,
        ))
    })
}

/// Like [`upload`], for a file with any number of skills. Valid ones are stored, and the rest are reported as failed.
fn upload_batch(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = requested_namespace(&call)?;
    let file = uploaded_file(&call)?;
    let new = new_version(&call)?;
    apply_change(&call, |services, caller| async move {
        let resources = &services.ai.resources;
        let (skills, failed) = Skill::all_from_files(resources.unpack_skill(file).await?);
        let failure = |name: &str, reason: String| json!({"name": name, "reason": reason});
        let mut failed: Vec<_> = failed
            .iter()
            .map(|(dir, why)| failure(dir, why.to_string()))
            .collect();
        let mut succeeded = Vec::new();
        let mut all = ReleaseResult::default();
        for skill in skills {
            let key = resource_key(Kind::Skill, &namespace, &skill.name)?;
            let body = VersionContent::Skill(Arc::new(skill));
            match resources.add_version(&key, &body, &new, &caller).await {
                Ok((_, released)) => {
                    succeeded.push(key.name);
                    all.merge(released);
                }
                Err(error) => failed.push(failure(&key.name, error.to_string())),
            }
        }
        Ok((json!({"succeeded": succeeded, "failed": failed}), all))
    })
}

/// Parses the skill in the `skillCard` parameter. Its name must match the skill name in the request.
fn parse_skill_card(call: &Call<'_>) -> Result<Skill> {
    let card = ai::parse_json_object("skillCard", required_param(&call.params, "skillCard")?)?;
    let skill = Skill::from_skill_card_json(&card).map_err(|error| Error::Invalid(error.to_string()))?;
    match non_blank_param(&call.params, "skillName") {
        Some(name) if name != skill.name => Err(Error::Invalid(format!(
            "skillName {name} does not match the name {} in skillCard",
            skill.name
        ))),
        _ => Ok(skill),
    }
}

/// Creates a draft from `skillCard`, or from the files of another version.
fn create_draft(call: Call<'_>) -> Result<HandlerOutput> {
    let new = new_version(&call)?;
    if non_blank_param(&call.params, "basedOnVersion").is_some() {
        return add_version(&call, requested_resource_key(&call)?, None, new);
    }
    let namespace = requested_namespace(&call)?;
    let skill = parse_skill_card(&call)?;
    let key = resource_key(Kind::Skill, &namespace, &skill.name)?;
    add_version(&call, key, Some(VersionContent::Skill(Arc::new(skill))), new)
}

fn update_draft(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let body = VersionContent::Skill(Arc::new(parse_skill_card(&call)?));
    apply_change(&call, |services, caller| async move {
        Ok((
            OK,
            services
                .ai
                .resources
                .update_draft(&key, &body, "", &caller)
                .await?,
        ))
    })
}
