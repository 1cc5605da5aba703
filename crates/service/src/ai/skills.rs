//! Creates versions of prompts and skills from client input.

use std::sync::Arc;

use bytes::Bytes;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::prompts_and_skills::{AiResources, check_text_length, rejection_error};
use super::store::retry_on_conflict;
use crate::base::blocking::run_blocking;
use crate::base::caller::Caller;
use crate::release::ReleaseResult;
use domain::ai::copy::ExportedAiVersion;
use domain::ai::prompt::Prompt;
use domain::ai::prompts_and_skills::{
    AiResourceError, Content, Key, Kind, NAME_BYTES_MAX, Resource, State, StoredVersion,
    VersionContentChanges,
};
use domain::ai::skill::{self, InvalidSkill, Skill};
use domain::ai::version::{VERSION_LENGTH_MAX, Version};
use domain::model::{Md5, NamespaceId};
use engine::clock;
use engine::error::{Error, Result};

/// Maximum number of cached skill digests.
const CACHED_DIGESTS_MAX: usize = 10_000;

/// The content of a new prompt or skill version.
#[derive(Clone, Debug)]
pub enum VersionContent {
    /// A prompt.
    Prompt(Prompt),
    /// A skill.
    Skill(Arc<Skill>),
}

/// Client-supplied options for a new prompt or skill version.
#[derive(Clone, Debug, Default)]
pub struct NewVersion {
    /// Number of the version; `None` for the next one.
    pub version: Option<String>,
    /// The author's commit message.
    pub message: String,
    /// Description of the resource; `None` keeps the current one.
    pub description: Option<String>,
    /// Search tags; `None` keeps the current ones.
    pub tags: Option<Vec<Box<str>>>,
    /// Whether the resource can be read without permission; `None` keeps the current scope.
    pub is_public: Option<bool>,
    /// The existing version of which this is an unedited copy.
    pub based_on: Option<String>,
    /// Labels to set on the version, which must be published immediately.
    pub labels: Vec<Box<str>>,
    /// Whether to replace an existing draft.
    pub overwrites: bool,
    /// Precondition: the expected latest online version; empty if no version may be online.
    pub latest: Option<String>,
    /// Whether the version is published immediately. If so, it is skipped when its content equals the newest
    /// version and no version number is given.
    pub publishes: bool,
}

/// The key of a prompt or skill.
///
/// # Errors
/// The name is invalid.
pub fn resource_key(kind: Kind, namespace: &NamespaceId, name: &str) -> Result<Key> {
    if kind == Kind::Skill {
        skill::check_name(name).map_err(invalid_skill_error)?;
    } else if name.trim().is_empty() || name.len() > NAME_BYTES_MAX || name.chars().any(char::is_control) {
        return Err(Error::Invalid(format!(
            "promptKey must be 1 to {NAME_BYTES_MAX} printable characters"
        )));
    }
    Ok(Key {
        kind,
        namespace: namespace.clone(),
        name: name.into(),
    })
}

fn invalid_skill_error(error: InvalidSkill) -> Error {
    match error {
        InvalidSkill::TooLarge => Error::TooLarge(error.to_string()),
        error => Error::Invalid(error.to_string()),
    }
}

fn invalid_prompt_error(error: serde_json::Error) -> Error {
    Error::Internal(format!("failed to read prompt: {error}"))
}

impl VersionContent {
    /// The content as it is stored.
    async fn to_stored_content(&self, message: &str, caller: &Caller) -> Result<Content> {
        let bytes = match self {
            VersionContent::Prompt(prompt) => prompt.to_json().map_err(invalid_prompt_error)?,
            VersionContent::Skill(skill) => {
                let skill = Arc::clone(skill);
                run_blocking(move || skill.pack())
                    .await?
                    .map_err(invalid_skill_error)?
                    .into()
            }
        };
        Ok(Content {
            md5: Md5::of(&bytes),
            bytes,
            author: caller.user().into(),
            message: message.into(),
            now_ms: clock::wall_ms(),
        })
    }

    /// Copies this version's description to the skill, if this is the version that clients receive.
    fn update_description(&self, resource: &mut Resource, version: &str) {
        if let VersionContent::Skill(skill) = self
            && resource
                .description_source_version()
                .is_some_and(|stored| *stored.version == *version)
        {
            resource.description = skill.description.as_str().into();
        }
    }
}

/// The version specified in the skill's files, or else in the request. An invalid version in the files is ignored.
fn specified_version(skill: &Skill, requested: Option<&str>) -> Result<Option<Version>> {
    let requested = requested.map(|text| {
        let version = Version::parse_lenient(text);
        version.ok_or_else(|| {
            rejection_error(AiResourceError::Version(
                text.chars().take(VERSION_LENGTH_MAX).collect(),
            ))
        })
    });
    match (skill.version.clone(), requested.transpose()?) {
        (Ok(Some(version)), _) | (_, Some(version)) => Ok(Some(version)),
        (Ok(None) | Err(_), None) => Ok(None),
    }
}

impl AiResources {
    /// Finds the content in the highest version, or in one that is offline or was rolled back: a build must not publish
    /// such content under a new number. Only an operator's copy of a rolled-back version may.
    async fn find_duplicate<'r>(
        &self,
        key: &Key,
        resource: &'r Resource,
        md5: Md5,
        body: &VersionContent,
        is_copy: bool,
    ) -> Result<Option<&'r StoredVersion>> {
        let highest = resource.highest_published_version();
        let mut candidates = Vec::from_iter(highest.filter(|stored| stored.rolled_back_by.is_none()));
        candidates.extend(
            resource
                .versions
                .iter()
                .filter(|stored| stored.state == State::Offline),
        );
        if !is_copy {
            candidates.extend(resource.versions_with_rejected_content());
        }
        let latest = resource.latest_version();
        for stored in candidates {
            if md5 == stored.md5 || self.has_same_source(key, &stored.version, latest, body).await? {
                return Ok(Some(stored));
            }
        }
        Ok(None)
    }

    /// Adds a version to a prompt or skill, which may be new. Returns the version, and whether it was added.
    ///
    /// # Errors
    /// A value is invalid, there is another draft, or the release fails.
    pub async fn add_version(
        &self,
        key: &Key,
        body: &VersionContent,
        new: &NewVersion,
        caller: &Caller,
    ) -> Result<((StoredVersion, bool), ReleaseResult)> {
        self.store
            .check_write_permission(caller, &key.namespace, &key.name)?;
        check_text_length("commitMsg", &new.message)?;
        check_text_length("description", new.description.as_deref().unwrap_or_default())?;
        retry_on_conflict(|| async move {
            let before = self.applied.find(key).unwrap_or_default();
            check_based_on_latest(key, &before, new.latest.as_deref())?;
            let mut after = with_new_attributes(&before, body, new, caller);
            let (version, has_number) = match body {
                VersionContent::Prompt(_) => (new.version.clone(), new.version.is_some()),
                VersionContent::Skill(skill) => {
                    let named = specified_version(skill, new.version.as_deref())?;
                    let version = after.choose_upload_version(named.clone());
                    (Some(version.to_string()), named == Some(version))
                }
            };
            let content = body.to_stored_content(&new.message, caller).await?;
            let is_copy = new.based_on.is_some();
            let duplicate = if has_number {
                None
            } else {
                self.find_duplicate(key, &before, content.md5, body, is_copy)
                    .await?
            };
            if let Some(existing) = duplicate.filter(|_| !new.publishes && !is_copy) {
                check_not_rejected(existing)?;
            }
            if let Some(existing) = duplicate.filter(|_| new.publishes) {
                after
                    .label_version(&existing.version, &new.labels)
                    .map_err(rejection_error)?;
                body.update_description(&mut after, &existing.version);
                let released = self
                    .release_if_unchanged(key, &before, Some(after), VersionContentChanges::new(), caller)
                    .await?;
                return Ok(((existing.clone(), false), released));
            }
            let (version, contents) = after
                .create_draft(version.as_deref(), new.overwrites, content)
                .map_err(rejection_error)?;
            if let Some(base) = &new.based_on {
                after.set_draft_base(base);
            }
            if new.publishes {
                after
                    .submit(Some(&version), clock::wall_ms())
                    .map_err(rejection_error)?;
            }
            after
                .label_version(&version, &new.labels)
                .map_err(rejection_error)?;
            body.update_description(&mut after, &version);
            let created = after
                .version(&version)
                .cloned()
                .ok_or(rejection_error(AiResourceError::NoDraft))?;
            let mut released = self
                .release_if_unchanged(key, &before, Some(after), contents, caller)
                .await?;
            if let (VersionContent::Skill(skill), None) = (body, &new.version)
                && let Err(invalid) = &skill.version
            {
                released
                    .warnings
                    .push(format!("{invalid}; using version {version} instead"));
            }
            Ok(((created, true), released))
        })
        .await
    }

    /// Whether a stored version was built from the same source as `body`. For a skill, these are its files, regardless
    /// of how they were archived. For a prompt, it is the template, if the variables were only carried over from
    /// `latest`.
    async fn has_same_source(
        &self,
        key: &Key,
        version: &str,
        latest: Option<&StoredVersion>,
        body: &VersionContent,
    ) -> Result<bool> {
        let applied = Arc::clone(&self.applied);
        let body = body.clone();
        let key = key.clone();
        let version = version.to_owned();
        let latest = latest.map(|latest| latest.version.clone());
        // An unreadable stored version counts as different, so that a new version can repair it.
        run_blocking(move || match body {
            VersionContent::Skill(skill) => applied
                .skill(&key, &version)
                .is_ok_and(|stored| stored.has_same_contents_and_modes(&skill)),
            VersionContent::Prompt(new) => {
                let read = |version: &str| Prompt::from_json(&applied.content(&key, version).ok()?).ok();
                let carries_variables =
                    |latest: Prompt| latest.variables == new.variables && latest.template != new.template;
                read(&version).is_some_and(|stored| stored.template == new.template)
                    && latest.as_deref().and_then(read).is_some_and(carries_variables)
            }
        })
        .await
    }

    /// Replaces the content of a draft.
    ///
    /// # Errors
    /// There is no draft; for other errors, see [`AiResources::add_version`].
    pub async fn update_draft(
        &self,
        key: &Key,
        body: &VersionContent,
        message: &str,
        caller: &Caller,
    ) -> Result<ReleaseResult> {
        self.store
            .check_write_permission(caller, &key.namespace, &key.name)?;
        check_text_length("commitMsg", message)?;
        retry_on_conflict(|| async move {
            let before = self.require_resource(key)?;
            let draft = before
                .draft()
                .ok_or_else(|| rejection_error(AiResourceError::NoDraft))?;
            let content = body.to_stored_content(message, caller).await?;
            let mut after = Resource::clone(&before);
            body.update_description(&mut after, &draft.version);
            let contents = after.update_draft_content(content).map_err(rejection_error)?;
            self.release_if_unchanged(key, &before, Some(after), contents, caller)
                .await
        })
        .await
    }

    /// Returns the content of an existing version as the starting point for a new version.
    ///
    /// # Errors
    /// The caller may not create a version, or the base version does not exist.
    pub async fn base_version_content(
        self: &Arc<Self>,
        key: &Key,
        version: &str,
        caller: &Caller,
    ) -> Result<VersionContent> {
        self.store
            .check_write_permission(caller, &key.namespace, &key.name)?;
        let resources = Arc::clone(self);
        let key = key.clone();
        let version = version.to_owned();
        let read = move || match key.kind {
            Kind::Prompt => resources.read_prompt(&key, &version).map(VersionContent::Prompt),
            Kind::Skill => {
                // Give the copied skill its own version number instead of the base version's.
                let files = resources.skill_files(&key, &version)?;
                Ok(VersionContent::Skill(Arc::new(Skill {
                    version: Ok(None),
                    ..files
                })))
            }
        };
        run_blocking(read).await?
    }

    /// Lists the fields that differ from a version in a remote registry; `None` if that version does not exist locally.
    ///
    /// # Errors
    /// The remote version has an invalid name.
    pub fn differing_fields(
        &self,
        copy: &ExportedAiVersion,
        md5: Option<Md5>,
    ) -> Result<Option<Vec<&'static str>>> {
        Ok(self
            .applied
            .find(&remote_version_key(copy)?)
            .and_then(|here| here.differing_properties(copy, md5)))
    }

    /// Whether this cluster has the prompt or skill.
    pub fn exists(&self, key: &Key) -> bool {
        self.applied.find(key).is_some()
    }

    /// Reports what an operator has withdrawn in this cluster, and the import of `copy` would give to clients again.
    pub fn reverted_withdrawal(&self, copy: &ExportedAiVersion) -> Option<String> {
        self.applied
            .find(&remote_version_key(copy).ok()?)?
            .reverted_withdrawal(copy)
    }

    /// Imports a version from a remote registry; see [`Resource::import_version`].
    ///
    /// # Errors
    /// The version is invalid or would be a second draft, or the release fails.
    pub async fn import_version(
        &self,
        copy: ExportedAiVersion,
        overwrites: bool,
        caller: &Caller,
    ) -> Result<ReleaseResult> {
        let key = &remote_version_key(&copy)?;
        let copy = &run_blocking(move || copy.validate().map(|()| copy))
            .await?
            .map_err(Error::Invalid)?;
        retry_on_conflict(|| async move {
            let before = self.applied.find(key).unwrap_or_default();
            let mut after = Resource::clone(&before);
            if !overwrites && before.version(&copy.version).is_some() {
                return Err(rejection_error(AiResourceError::Exists(
                    copy.version.as_str().into(),
                )));
            }
            let contents = after.import_version(copy, overwrites).map_err(rejection_error)?;
            self.release_if_unchanged(key, &before, Some(after), contents, caller)
                .await
        })
        .await
    }

    /// Unpacks an uploaded skill archive, with limited concurrency.
    ///
    /// # Errors
    /// The upload is not a zip file, exceeds a limit, or contains a path outside its directory.
    pub async fn unpack_skill(&self, packed: Bytes) -> Result<skill::Files> {
        let Ok(_turn) = self.uploads.try_acquire() else {
            return Err(Error::Overloaded(
                "too many skills are being unpacked concurrently: the request was not processed, try again"
                    .to_owned(),
            ));
        };
        run_blocking(move || skill::unpack(&packed))
            .await?
            .map_err(invalid_skill_error)
    }

    /// The files of a version of a skill. Must be called from a blocking thread.
    ///
    /// # Errors
    /// The version does not exist, or reading from storage fails.
    pub fn skill_files(&self, key: &Key, version: &str) -> Result<Skill> {
        self.applied.skill(key, version)
    }

    /// A version of a prompt. Must be called from a blocking thread.
    ///
    /// # Errors
    /// The version does not exist, or reading from storage fails.
    pub fn read_prompt(&self, key: &Key, version: &str) -> Result<Prompt> {
        Prompt::from_json(&self.content(key, version)?).map_err(invalid_prompt_error)
    }

    /// A version of a prompt as clients get it. Must be called from a blocking thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn prompt_json(&self, key: &Key, stored: &StoredVersion) -> Result<Value> {
        let prompt = self.read_prompt(key, &stored.version)?;
        Ok(serde_json::json!({
            "promptKey": key.name,
            "version": stored.version,
            "template": prompt.template,
            "md5": stored.md5.hex().as_str(),
            "variables": prompt.variables,
        }))
    }

    /// Hex SHA-256 of the files of a version, as served by the Agent Skills index. Cached, because computing
    /// it reads the entire skill. Must be called from a blocking thread.
    ///
    /// # Errors
    /// The skill cannot be read.
    pub fn skill_digest(&self, key: &Key, stored: &StoredVersion) -> Result<String> {
        let known = self.digests.lock();
        if let Some(digest) = known.get(&stored.md5.0) {
            return Ok(digest.clone());
        }
        drop(known);
        let files = self.skill_files(key, &stored.version)?.files;
        let packed = skill::pack_files(&files, "").map_err(invalid_skill_error)?;
        let digest: String = Sha256::digest(&packed)
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        let mut known = self.digests.lock();
        if known.len() >= CACHED_DIGESTS_MAX {
            known.clear();
        }
        known.insert(stored.md5.0, digest.clone());
        Ok(digest)
    }
}

/// Returns a copy of the resource with the attributes given in `new`. The caller becomes the owner of a new resource.
fn with_new_attributes(
    before: &Resource,
    body: &VersionContent,
    new: &NewVersion,
    caller: &Caller,
) -> Resource {
    let mut after = Resource::clone(before);
    if before.revision == 0 {
        after.owner = caller.user().into();
    }
    if let (VersionContent::Prompt(_), Some(description)) = (body, &new.description) {
        after.description = description.as_str().into();
    }
    after.tags = new.tags.clone().unwrap_or(after.tags);
    after.is_public = new.is_public.unwrap_or(after.is_public);
    after
}

/// Rejects a draft with the content of a rolled-back or offline version, because a pipeline would submit it.
fn check_not_rejected(duplicate: &StoredVersion) -> Result<()> {
    if duplicate.rolled_back_by.is_none() && duplicate.state != State::Offline {
        return Ok(());
    }
    let version = &duplicate.version;
    Err(Error::Conflict(format!(
        "version {version} has this content, and was rolled back or taken offline; to publish it again, give the draft a version number"
    )))
}

/// Rejects a new prompt or skill version if the latest version is not the one that the client expects.
fn check_based_on_latest(key: &Key, resource: &Resource, seen: Option<&str>) -> Result<()> {
    let latest = resource.latest_version().map_or("", |latest| &latest.version);
    if seen.is_none_or(|seen| seen == latest) {
        Ok(())
    } else {
        Err(Error::Conflict(format!(
            "{} {} is being modified by another request",
            key.kind.as_str(),
            key.name
        )))
    }
}

/// The key of the prompt or skill that a remote version belongs to.
pub fn remote_version_key(copy: &ExportedAiVersion) -> Result<Key> {
    resource_key(
        copy.kind,
        &super::store::parse_namespace(Some(&copy.namespace))?,
        &copy.name,
    )
}
