//! Prompts and skills: what clients send, and how it becomes a version.

use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::resources::{Resources, check_text, refusal, tags};
use super::while_others_change;
use crate::service::caller::Caller;
use domain::ai::resource::{Content, Key, Kind, NAME_BYTES_MAX, Resource, ResourceRefusal, State, Stored};
use domain::ai::skill::{self, BadSkill, Skill};
use domain::ai::version::Version;
use domain::model::{Md5, NamespaceId};
use engine::clock;
use engine::error::{Error, Result};

/// Maximum size of a prompt's template, in bytes.
const TEMPLATE_BYTES_MAX: usize = 1 << 20;

/// Number of digests of skills that are remembered.
const DIGESTS_MAX: usize = 10_000;

/// A variable of a prompt.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Variable {
    /// Name of the variable, which stands in the template as `{{name}}`.
    pub name: String,
    /// The text for programs that give none.
    pub default_value: Option<String>,
    /// What it means.
    pub description: Option<String>,
}

/// The content of a prompt. Programs fill in the variables, not this server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prompt {
    /// The text.
    pub template: String,
    /// Variables of the prompt.
    pub variables: Vec<Variable>,
}

impl Prompt {
    /// Reads what a client sends. `variables` is a JSON list.
    ///
    /// # Errors
    /// The template is too long, or the variables are not such a list.
    pub fn read(template: &str, variables: Option<&str>) -> Result<Prompt> {
        if template.len() > TEMPLATE_BYTES_MAX {
            return Err(Error::TooLarge(format!(
                "the template of a prompt can have {} KiB",
                TEMPLATE_BYTES_MAX >> 10
            )));
        }
        let variables = variables.map(str::trim).filter(|text| !text.is_empty());
        let variables: Option<Vec<Variable>> = variables
            .map(serde_json::from_str)
            .transpose()
            .map_err(|error| Error::Invalid(format!("variables is not a JSON list of variables: {error}")))?;
        Ok(Prompt {
            template: template.to_owned(),
            variables: variables.unwrap_or_default(),
        })
    }

    /// Reads a stored content.
    ///
    /// # Errors
    /// It is none.
    pub fn stored(content: &[u8]) -> Result<Prompt> {
        serde_json::from_slice(content)
            .map_err(|error| Error::Internal(format!("a prompt cannot be read: {error}")))
    }
}

/// What a client says of a new version.
#[derive(Clone, Debug, Default)]
pub struct NewVersion {
    /// Number of the version; `None` for the next one.
    pub version: Option<String>,
    /// What the author says about it.
    pub message: String,
    /// What the resource is for; `None` keeps the text.
    pub description: Option<String>,
    /// Words to search by; `None` keeps them.
    pub tags: Option<String>,
    /// Whether it replaces a draft that is there.
    pub overwrites: bool,
}

impl NewVersion {
    fn check(&self) -> Result<()> {
        check_text("commitMsg", &self.message)?;
        check_text("description", self.description.as_deref().unwrap_or_default())?;
        tags(self.tags.as_deref().unwrap_or_default()).map(drop)
    }

    /// Notes what the resource gets with the version.
    fn describe(&self, resource: &mut Resource, caller: &Caller) -> Result<()> {
        if resource.revision == 0 {
            resource.owner = caller.user().into();
        }
        if let Some(description) = &self.description {
            resource.description = description.as_str().into();
        }
        if let Some(given) = &self.tags {
            resource.tags = tags(given)?;
        }
        Ok(())
    }
}

/// The key of a prompt.
///
/// # Errors
/// The name cannot be used.
pub fn prompt_key(namespace: &NamespaceId, name: &str) -> Result<Key> {
    let is_right =
        !name.trim().is_empty() && name.len() <= NAME_BYTES_MAX && !name.chars().any(char::is_control);
    if !is_right {
        return Err(Error::Invalid(format!(
            "promptKey must have 1 to {NAME_BYTES_MAX} visible characters"
        )));
    }
    Ok(key(Kind::Prompt, namespace, name))
}

/// The key of a skill.
///
/// # Errors
/// The name cannot be used.
pub fn skill_key(namespace: &NamespaceId, name: &str) -> Result<Key> {
    skill::check_name(name).map_err(bad_skill)?;
    Ok(key(Kind::Skill, namespace, name))
}

fn key(kind: Kind, namespace: &NamespaceId, name: &str) -> Key {
    Key {
        kind,
        namespace: namespace.clone(),
        name: name.into(),
    }
}

fn bad_skill(error: BadSkill) -> Error {
    match error {
        BadSkill::TooLarge => Error::TooLarge(error.to_string()),
        error => Error::Invalid(error.to_string()),
    }
}

fn content(bytes: impl Into<Bytes>, message: &str, caller: &Caller) -> Content {
    let bytes = bytes.into();
    Content {
        md5: Md5::of(&bytes),
        bytes,
        author: caller.user().into(),
        message: message.into(),
        now_ms: clock::wall_ms(),
    }
}

/// Runs work that takes long on a thread that may block.
async fn aside<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| Error::Internal(error.to_string()))
}

impl Resources {
    /// Makes a draft of a prompt, which may be new. With `publishes` it is online at once. Returns its version.
    ///
    /// # Errors
    /// A value is invalid, or there is another draft; otherwise as for any write.
    pub async fn draft_prompt(
        &self,
        key: &Key,
        prompt: &Prompt,
        new: &NewVersion,
        publishes: bool,
        caller: &Caller,
    ) -> Result<String> {
        new.check()?;
        let json = serde_json::to_vec(prompt).map_err(|error| Error::Internal(error.to_string()))?;
        let content = &content(json, &new.message, caller);
        while_others_change(|| async move {
            let mut resource = self.found_or_new(key);
            let before = resource.revision;
            new.describe(&mut resource, caller)?;
            let made = resource.make_draft(new.version.as_deref(), new.overwrites, content.clone());
            let (version, contents) = made.map_err(refusal)?;
            if publishes {
                resource.submit(Some(&version), content.now_ms).map_err(refusal)?;
            }
            self.put(key, before, Some(resource), contents, caller).await?;
            Ok(version.into())
        })
        .await
    }

    fn found_or_new(&self, key: &Key) -> Resource {
        let found = self.applied.find(key);
        found.map_or_else(Resource::default, |found| Resource::clone(&found))
    }

    /// Replaces the draft of a prompt.
    ///
    /// # Errors
    /// There is none; otherwise as [`Resources::draft_prompt`].
    pub async fn change_prompt_draft(
        &self,
        key: &Key,
        prompt: &Prompt,
        message: &str,
        caller: &Caller,
    ) -> Result<()> {
        check_text("commitMsg", message)?;
        let json = serde_json::to_vec(prompt).map_err(|error| Error::Internal(error.to_string()))?;
        let content = &content(json, message, caller);
        self.change(
            key,
            |resource| Ok(((), resource.change_draft(content.clone())?)),
            caller,
        )
        .await
    }

    /// Unpacks an upload. Only a few are unpacked at the same time.
    ///
    /// # Errors
    /// It is not a zip file, exceeds a limit, or has a file outside of its folder.
    pub async fn unpack_skill(&self, packed: Bytes) -> Result<skill::Files> {
        let Ok(_turn) = self.uploads.try_acquire() else {
            return Err(Error::Overloaded(
                "other skills are being unpacked: nothing was done, try again".to_owned(),
            ));
        };
        aside(move || skill::unpack(&packed)).await?.map_err(bad_skill)
    }

    /// Makes a draft of a skill, which may be new. Returns its version.
    ///
    /// # Errors
    /// A value is invalid, or there is another draft; otherwise as for any write.
    pub async fn draft_skill(
        &self,
        namespace: &NamespaceId,
        skill: Skill,
        new: &NewVersion,
        caller: &Caller,
    ) -> Result<String> {
        new.check()?;
        let (key, skill) = (&skill_key(namespace, &skill.name)?, &Arc::new(skill));
        while_others_change(|| async move {
            let mut resource = self.found_or_new(key);
            let before = resource.revision;
            new.describe(&mut resource, caller)?;
            resource.description = skill.description.as_str().into();
            let version = version_of(skill, new.version.as_deref(), &resource).to_string();
            let content = self.packed(skill, &version, &new.message, caller).await?;
            let made = resource.make_draft(Some(&version), new.overwrites, content);
            let (_, contents) = made.map_err(refusal)?;
            self.put(key, before, Some(resource), contents, caller).await?;
            Ok(version)
        })
        .await
    }

    /// Replaces all files in the draft of a skill.
    ///
    /// # Errors
    /// There is none; otherwise as [`Resources::draft_skill`].
    pub async fn change_skill_draft(&self, key: &Key, skill: Skill, caller: &Caller) -> Result<()> {
        let skill = &Arc::new(skill);
        while_others_change(|| async move {
            let before = self.get(key)?;
            let draft = before.draft().ok_or_else(|| refusal(ResourceRefusal::NoDraft))?;
            let content = self.packed(skill, &draft.version, "", caller).await?;
            let mut after = Resource::clone(&before);
            after.description = skill.description.as_str().into();
            let contents = after.change_draft(content).map_err(refusal)?;
            self.put(key, before.revision, Some(after), contents, caller)
                .await
        })
        .await
    }

    async fn packed(
        &self,
        skill: &Arc<Skill>,
        version: &str,
        message: &str,
        caller: &Caller,
    ) -> Result<Content> {
        let (skill, version) = (Arc::clone(skill), version.to_owned());
        let packed = aside(move || skill.pack(&version)).await?;
        Ok(content(packed.map_err(bad_skill)?, message, caller))
    }

    /// The files of a version of a skill. Must be called where blocking is allowed.
    ///
    /// # Errors
    /// There is none, or the tables cannot be read.
    pub fn skill_files(&self, key: &Key, version: &str) -> Result<Skill> {
        let files = skill::unpack(&self.content(key, version)?);
        let skill = files.and_then(Skill::of_files);
        skill.map_err(|error| Error::Internal(format!("the skill {} cannot be read: {error}", key.name)))
    }
}

/// The version of an upload: what the skill says, else what the client wants. One that is not above the published ones
/// becomes the next one.
fn version_of(skill: &Skill, wanted: Option<&str>, resource: &Resource) -> Version {
    let parsed = |text: Option<&str>| text.and_then(Version::parse_short);
    let published = resource
        .versions
        .iter()
        .filter(|stored| stored.state != State::Draft);
    let newest = published
        .filter_map(|stored| Version::parse_short(&stored.version))
        .max();
    let named = parsed(skill.version.as_deref()).or_else(|| parsed(wanted));
    match (named, newest) {
        (Some(named), Some(newest)) if named <= newest => newest.next(),
        (Some(named), _) => named,
        (None, Some(newest)) => newest.next(),
        (None, None) => Version::first(),
    }
}

/// A version as lists show it.
pub fn version_json(name_field: &str, name: &str, stored: &Stored) -> Value {
    serde_json::json!({
        name_field: name,
        "version": stored.version,
        "status": stored.state.as_str(),
        "md5": stored.md5.hex().as_str(),
        "commitMsg": stored.message,
        "author": stored.author,
        "srcUser": stored.author,
        "createTime": stored.created_ms,
        "updateTime": stored.modified_ms,
        "gmtModified": stored.modified_ms,
        "publishPipelineInfo": null,
        "downloadCount": 0,
    })
}

impl Resources {
    /// The version of a prompt or skill for a client, which names one, or a label, or none.
    ///
    /// # Errors
    /// There is none.
    pub fn selected(&self, key: &Key, version: Option<&str>, label: Option<&str>) -> Result<Stored> {
        let resource = self.get(key)?;
        let selected = resource.select(key.kind, version, label).cloned();
        selected.ok_or_else(|| {
            let wanted = version.or(label).unwrap_or("latest");
            Error::NotFound(format!(
                "the {} {} has no version {wanted} for clients",
                key.kind.as_str(),
                key.name
            ))
        })
    }

    /// A version of a prompt as clients get it. Must be called where blocking is allowed.
    ///
    /// # Errors
    /// The tables cannot be read.
    pub fn prompt_json(&self, key: &Key, stored: &Stored) -> Result<Value> {
        let prompt = Prompt::stored(&self.content(key, &stored.version)?)?;
        Ok(serde_json::json!({
            "promptKey": key.name,
            "version": stored.version,
            "template": prompt.template,
            "md5": stored.md5.hex().as_str(),
            "variables": prompt.variables,
        }))
    }

    /// SHA-256, in hex, of the files of a version as the index of Agent Skills offers them. Remembered, because it takes the
    /// whole skill to find it. Must be called where blocking is allowed.
    ///
    /// # Errors
    /// The skill cannot be read.
    pub fn skill_digest(&self, key: &Key, stored: &Stored) -> Result<String> {
        let known = self.digests.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(digest) = known.get(&stored.md5.0) {
            return Ok(digest.clone());
        }
        drop(known);
        let files = self.skill_files(key, &stored.version)?.files;
        let packed = skill::pack_files(&files, "").map_err(bad_skill)?;
        let digest: String = Sha256::digest(&packed)
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        let mut known = self.digests.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= DIGESTS_MAX {
            known.clear();
        }
        known.insert(stored.md5.0, digest.clone());
        Ok(digest)
    }
}
