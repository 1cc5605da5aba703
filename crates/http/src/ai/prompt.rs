//! `/v3/admin/ai/prompt`: prompts and their drafts.

use std::collections::BTreeMap;

use http::header::{CONTENT_DISPOSITION, CONTENT_TYPE, HeaderValue};
use serde::Serialize;
use serde_json::{Value, json};

use super::lifecycle::{self, requested_resource_key};
use super::request::admin_and_console_routes;
use super::request::{
    OK, apply_change, name_pattern, non_blank_param, requested_namespace, required_param, visibility_filter,
};
use crate::handler_output::HandlerOutput;
use crate::pagination::{PageJson, parse_page_v3};
use crate::reply;
use crate::routes::{Call, Route};
use domain::access;
use domain::ai::prompt::{Prompt, TEMPLATE_BYTES_MAX};
use domain::ai::prompts_and_skills::{Key, Kind, Resource, StoredVersion, parse_tags};
use domain::api::ai::PublishedVersionJson;
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::ai::prompts_and_skills::check_text_length;
use rnacos_service::ai::skills::{NewVersion, VersionContent};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = admin_and_console_routes! {
    Post "/prompt"                  create_and_publish;
    Get  "/prompt/list"             list;
    Get  "/prompt/versions"         list_versions;
    Get  "/prompt/governance"       get_governance_details;
    Get  "/prompt/metadata"         get_governance_details;
    Get  "/prompt/detail"           get_version;
    Get  "/prompt/version"          get_version;
    Get  "/prompt/version/download" download;
    Post "/prompt/draft"            create_draft;
    Put  "/prompt/draft"            update_draft;
    Put  "/prompt/description"      set_description;
};

/// A prompt in lists.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct PromptSummaryJson<'a> {
    schema_version: u32,
    prompt_key: &'a str,
    description: &'a str,
    enable: bool,
    biz_tags: &'a [Box<str>],
    biz_tags_str: String,
    latest_version: Option<&'a str>,
    gmt_modified: Option<i64>,
    editing_version: Option<&'a str>,
    reviewing_version: Option<&'a str>,
    online_cnt: usize,
    labels: BTreeMap<Box<str>, Box<str>>,
    download_count: u32,
}

impl<'a> PromptSummaryJson<'a> {
    fn new(name: &'a str, resource: &'a Resource) -> PromptSummaryJson<'a> {
        PromptSummaryJson {
            schema_version: 1,
            prompt_key: name,
            description: &resource.description,
            enable: !resource.is_disabled,
            biz_tags: &resource.tags,
            biz_tags_str: resource.tags.join(","),
            latest_version: resource.latest_version().map(|stored| &*stored.version),
            gmt_modified: resource.versions.iter().map(|stored| stored.modified_ms).max(),
            editing_version: resource.draft().map(|stored| &*stored.version),
            reviewing_version: None,
            online_cnt: resource.online_versions().count(),
            labels: resource.labels_with_latest(),
            download_count: 0,
        }
    }
}

/// A prompt with its versions, the newest first.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct PromptDetailJson<'a> {
    #[serde(flatten)]
    summary: PromptSummaryJson<'a>,
    /// The version that becomes the latest if the current one is withdrawn.
    fallback_version: Option<&'a str>,
    versions: Vec<&'a str>,
    version_details: Vec<ListedVersionJson<'a>>,
    /// For each label that was moved back to a lower version, the version that it had before. An rnacos extension.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    reverted_labels: BTreeMap<Box<str>, Box<str>>,
}

/// A version of a prompt with its content.
#[derive(Debug, Serialize, schemars::JsonSchema)]
pub(super) struct PromptVersionJson<'a> {
    #[serde(flatten)]
    version: ListedVersionJson<'a>,
    #[serde(flatten)]
    prompt: Prompt,
}

/// A version of a prompt or skill in lists.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "ListedAiVersion")]
#[serde(rename_all = "camelCase")]
pub(super) struct ListedVersionJson<'a> {
    /// The name of a prompt.
    #[serde(skip_serializing_if = "Option::is_none")]
    prompt_key: Option<&'a str>,
    /// The name of a skill.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<&'a str>,
    version: &'a str,
    status: &'static str,
    /// Whether an operator has rolled the version back, so that it cannot become the latest.
    rolled_back: bool,
    md5: String,
    commit_msg: &'a str,
    author: &'a str,
    src_user: &'a str,
    create_time: i64,
    update_time: i64,
    gmt_modified: i64,
    publish_pipeline_info: Option<&'a str>,
    download_count: u32,
}

impl<'a> ListedVersionJson<'a> {
    pub(super) fn new(key: &'a Key, stored: &'a StoredVersion) -> ListedVersionJson<'a> {
        ListedVersionJson {
            prompt_key: (key.kind == Kind::Prompt).then_some(&*key.name),
            name: (key.kind == Kind::Skill).then_some(&*key.name),
            version: &stored.version,
            status: stored.state.as_str(),
            rolled_back: stored.rolled_back_by.is_some(),
            md5: stored.md5.hex().as_str().to_owned(),
            commit_msg: &stored.message,
            author: &stored.author,
            src_user: &stored.author,
            create_time: stored.created_ms,
            update_time: stored.modified_ms,
            gmt_modified: stored.modified_ms,
            publish_pipeline_info: None,
            download_count: 0,
        }
    }
}

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = requested_namespace(&call)?;
    let page = parse_page_v3(&call.params)?;
    let pattern = name_pattern(&call.params, "promptKey")?;
    let visible = visibility_filter(&call, &namespace)?;
    let tag = non_blank_param(&call.params, "bizTags").map(str::to_owned);
    call.reply_with_list(move |services, list| {
        let mut found = services.ai.resources.list(Kind::Prompt, &namespace);
        found.retain(|(name, resource)| {
            let has_tag = tag
                .as_ref()
                .is_none_or(|tag| resource.tags.iter().any(|one| **one == **tag));
            has_tag
                && pattern.matches(name)
                && visible.is_visible(&access::Resource::for_ai_resource(&namespace, Some(name)))
        });
        let found = page.paginate(found);
        list.reply(PageJson::with_lazy_items(&found, |(name, resource)| {
            PromptSummaryJson::new(name, resource)
        }))
    })
}

fn get_governance_details(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let resource = call.services.ai.resources.get(&key, &call.caller())?;
    let versions = resource.versions.iter().rev();
    call.reply(PromptDetailJson {
        summary: PromptSummaryJson::new(&key.name, &resource),
        fallback_version: resource.fallback_version().map(|stored| &*stored.version),
        reverted_labels: resource.reverted_labels.clone(),
        versions: versions.clone().map(|stored| &*stored.version).collect(),
        version_details: versions
            .map(|stored| ListedVersionJson::new(&key, stored))
            .collect(),
    })
}

fn list_versions(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let page = parse_page_v3(&call.params)?;
    let resource = call.services.ai.resources.get(&key, &call.caller())?;
    let versions = resource.versions.iter().rev();
    let versions: Vec<_> = versions
        .map(|stored| ListedVersionJson::new(&key, stored))
        .collect();
    call.reply(PageJson::from(page.paginate(versions)))
}

/// The prompt or skill version that an operator requests, in any state. Defaults to the draft, or else the
/// latest version.
pub(super) fn find_requested_version(call: &Call<'_>, key: &Key) -> Result<StoredVersion> {
    let resource = call.services.ai.resources.get(key, &call.caller())?;
    let found = match non_blank_param(&call.params, "version") {
        Some(version) => resource.version(version.trim()),
        None => resource.draft().or_else(|| resource.latest_version()),
    };
    found
        .cloned()
        .ok_or_else(|| Error::NotFound(format!("{} {} has no such version", key.kind.as_str(), key.name)))
}

fn get_version(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let stored = find_requested_version(&call, &key)?;
    call.reply_blocking(move |services| {
        Ok(json!(PromptVersionJson {
            version: ListedVersionJson::new(&key, &stored),
            prompt: services.ai.resources.read_prompt(&key, &stored.version)?,
        }))
    })
}

/// Downloads the prompt template as a Markdown file.
fn download(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let stored = find_requested_version(&call, &key)?;
    Ok(HandlerOutput::blocking(
        call.services,
        move |services: &Services| {
            let prompt = services.ai.resources.read_prompt(&key, &stored.version)?;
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
        },
    ))
}

/// Parses a new version of a prompt or skill from the request. `version` names the request parameter that contains the
/// version number.
pub(super) fn parse_new_version(call: &Call<'_>, version: &str) -> Result<NewVersion> {
    let params = &call.params;
    Ok(NewVersion {
        version: non_blank_param(params, version).map(|version| version.trim().to_owned()),
        message: params.get("commitMsg").unwrap_or_default().to_owned(),
        description: params.get("description").map(str::to_owned),
        tags: params.get("bizTags").map(parse_tags),
        labels: params.get("versionLabels").map(parse_tags).unwrap_or_default(),
        overwrites: params.flag("overwrite")?.unwrap_or(false),
        latest: params.get("latestVersion").map(str::to_owned),
        publishes: params.flag("publish")?.unwrap_or(false),
        ..NewVersion::default()
    })
}

/// The response after a prompt or skill version is published immediately. No new version is created if the content is
/// unchanged.
pub(super) fn published_version_json((stored, is_new): &(StoredVersion, bool)) -> Value {
    json!(PublishedVersionJson {
        is_new: *is_new,
        rolled_back: stored.rolled_back_by.is_some(),
        status: stored.state,
        version: stored.version.clone(),
    })
}

/// Creates a draft from `body`, or else from the content of `basedOnVersion`. Responds with its version.
pub(super) fn add_version(
    call: &Call<'_>,
    key: Key,
    body: Option<VersionContent>,
    mut new: NewVersion,
) -> Result<HandlerOutput> {
    let based_on = non_blank_param(&call.params, "basedOnVersion")
        .unwrap_or_default()
        .trim()
        .to_owned();
    new.based_on = body.is_none().then(|| based_on.clone());
    apply_change(call, |services, caller| async move {
        let resources = &services.ai.resources;
        let body = match body {
            Some(body) => body,
            None => resources.base_version_content(&key, &based_on, &caller).await?,
        };
        let (created, released) = resources.add_version(&key, &body, &new, &caller).await?;
        Ok((
            if new.publishes {
                published_version_json(&created)
            } else {
                json!(created.0.version)
            },
            released,
        ))
    })
}

/// Parses the prompt content in the request.
fn parse_prompt_body(call: &Call<'_>) -> Result<VersionContent> {
    let template = required_param(&call.params, "template")?;
    if template.len() > TEMPLATE_BYTES_MAX {
        return Err(Error::TooLarge(format!(
            "the prompt template exceeds the limit of {} KiB",
            TEMPLATE_BYTES_MAX >> 10
        )));
    }
    let variables = non_blank_param(&call.params, "variables")
        .map(serde_json::from_str)
        .transpose();
    let variables = variables
        .map_err(|error| Error::Invalid(format!("variables must be a JSON array of variables: {error}")))?;
    Ok(VersionContent::Prompt(Prompt {
        template: template.to_owned(),
        variables: variables.unwrap_or_default(),
    }))
}

/// Nacos 3.2.0 route: creates a prompt version and publishes it.
fn create_and_publish(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    required_param(&call.params, "version")?;
    let body = parse_prompt_body(&call)?;
    let mut new = parse_new_version(&call, "version")?;
    new.publishes = true;
    apply_change(&call, |services, caller| async move {
        Ok((
            true,
            services
                .ai
                .resources
                .add_version(&key, &body, &new, &caller)
                .await?
                .1,
        ))
    })
}

fn create_draft(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let has_body = non_blank_param(&call.params, "template").is_some()
        || non_blank_param(&call.params, "basedOnVersion").is_none();
    let body = has_body.then(|| parse_prompt_body(&call)).transpose()?;
    add_version(&call, key, body, parse_new_version(&call, "targetVersion")?)
}

fn update_draft(call: Call<'_>) -> Result<HandlerOutput> {
    let key = requested_resource_key(&call)?;
    let body = parse_prompt_body(&call)?;
    let message = call.params.get("commitMsg").unwrap_or_default().to_owned();
    apply_change(&call, |services, caller| async move {
        Ok((
            OK,
            services
                .ai
                .resources
                .update_draft(&key, &body, &message, &caller)
                .await?,
        ))
    })
}

fn set_description(call: Call<'_>) -> Result<HandlerOutput> {
    let description = call.params.required("description")?.to_owned();
    check_text_length("description", &description)?;
    lifecycle::update_resource(&call, move |resource| {
        resource.description = description.as_str().into();
        Ok(Vec::new())
    })
}
