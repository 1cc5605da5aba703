//! Prompts and skills: their versions, labels and life cycle.
//!
//! ```text
//! draft ──submit──▶ online ◀──▶ offline
//! ```
//!
//! There is at most one draft. A submitted version is immutable. `latest` is the highest online version that was not
//! rolled back; other labels are user-defined. Nacos has a review step between submitting and publishing, which this server does not have: the
//! review states never occur, and publishing a version that is already online succeeds, because scripts perform both
//! steps.
//!
//! [`Resource`] has one method for each change, which returns the contents to store or remove. The server proposes the
//! entire changed resource, on the condition that it was not modified in the meantime ([`AiResourceWrite`]), so that
//! the state machine needs none of these rules.

mod rollback;

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::version::{self, Version};
use crate::model::{Md5, NamespaceId};

/// Maximum number of versions of a prompt or skill.
pub const VERSIONS_MAX: usize = 2_000;
/// Maximum number of labels, and of tags, of a prompt or skill.
pub const LABELS_MAX: usize = 100;
/// Maximum length of a label, a tag, an owner or a name, in bytes.
pub const NAME_BYTES_MAX: usize = 128;
/// Maximum length of a description or a message, in characters.
pub const DESCRIPTION_CHARS_MAX: usize = 2_048;
/// The reserved label that always points to the latest version.
pub const LATEST_LABEL: &str = "latest";

/// The type of an AI resource: prompt or skill.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, schemars::JsonSchema,
)]
#[schemars(rename = "AiResourceKind")]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// A text template for a language model.
    Prompt,
    /// A directory of instructions, packed as a zip file.
    Skill,
}

impl Kind {
    /// All AI resource kinds.
    pub const ALL: [Kind; 2] = [Kind::Prompt, Kind::Skill];

    /// Parses the output of [`Kind::as_str`].
    pub fn parse(text: &str) -> Option<Kind> {
        Kind::ALL.into_iter().find(|kind| kind.as_str() == text)
    }

    /// Returns the name of the kind: `prompt` or `skill`.
    pub fn as_str(self) -> &'static str {
        match self {
            Kind::Prompt => "prompt",
            Kind::Skill => "skill",
        }
    }
}

/// Identifies a prompt or skill.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    /// Whether the key refers to a prompt or a skill.
    pub kind: Kind,
    /// Namespace of the prompt or skill.
    pub namespace: NamespaceId,
    /// Name of the prompt or skill.
    pub name: Box<str>,
}

/// State of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "AiVersionState")]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// The version is still editable, and visible only to editors.
    Draft,
    /// Served to clients.
    Online,
    /// Published earlier, but no longer served to clients.
    Offline,
}

impl State {
    /// The name of the state in the Nacos API.
    pub fn as_str(self) -> &'static str {
        match self {
            State::Draft => "draft",
            State::Online => "online",
            State::Offline => "offline",
        }
    }
}

/// A version of a prompt or skill, without its content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredVersion {
    /// The version number, such as `1.0.0`.
    pub version: Box<str>,
    /// State of the version.
    pub state: State,
    /// MD5 of the content, which clients use to detect changes.
    pub md5: Md5,
    /// Size of the content in bytes.
    pub bytes: u64,
    /// Author of the version; empty if the request was not authenticated.
    pub author: Box<str>,
    /// The author's commit message.
    pub message: Box<str>,
    /// Creation time, as Unix time in milliseconds.
    pub created_ms: i64,
    /// Time of the last content or state change, as Unix time in milliseconds.
    pub modified_ms: i64,
    /// The version whose release rolled this one back.
    pub rolled_back_by: Option<Box<str>>,
    /// Whether this is a draft whose release rolls back the latest version.
    pub is_rollback_draft: bool,
}

/// The metadata, labels and versions of a prompt or skill.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Resource {
    /// Index of the log entry that last changed the prompt or skill; 0 for a new one.
    pub revision: u64,
    /// Description of the prompt or skill.
    pub description: Box<str>,
    /// Whether the prompt or skill is unavailable to clients, regardless of the states of its versions.
    pub is_disabled: bool,
    /// Whether the prompt or skill is publicly readable, if the server allows public access.
    pub is_public: bool,
    /// The user who created the prompt or skill; empty if the request was not authenticated.
    pub owner: Box<str>,
    /// Search tags.
    pub tags: Vec<Box<str>>,
    /// Versions by label, without [`LATEST_LABEL`].
    pub labels: BTreeMap<Box<str>, Box<str>>,
    /// For each label that an operator has moved back to a lower version, the highest version that it had. Promotions and
    /// imports do not move the label to that version again.
    pub reverted_labels: BTreeMap<Box<str>, Box<str>>,
    /// Versions in creation order.
    pub versions: Vec<StoredVersion>,
}

/// New content for a version.
#[derive(Clone, Debug)]
pub struct Content {
    /// The bytes to store.
    pub bytes: Bytes,
    /// MD5 of the content, which clients use to detect changes.
    pub md5: Md5,
    /// Author of the content.
    pub author: Box<str>,
    /// The author's commit message.
    pub message: Box<str>,
    /// Current time, as Unix time in milliseconds.
    pub now_ms: i64,
}

/// A conditional write of a prompt or skill, as proposed to the Raft log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AiResourceWrite {
    /// Kind, namespace and name of the prompt or skill.
    pub key: Key,
    /// Revision that the change is based on; 0 for a new resource. The change is rejected if the revision differs.
    pub expected: u64,
    /// The prompt or skill after the change; `None` removes it with all contents.
    pub resource: Option<Resource>,
    /// New content by version. `None` deletes the content of that version.
    pub contents: Vec<(Box<str>, Option<Bytes>)>,
}

/// The new content of each changed version. `None` deletes the content of that version.
pub type VersionContentChanges = Vec<(Box<str>, Option<Bytes>)>;

/// Reason why a change to a prompt or skill is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AiResourceError {
    /// There is no such version.
    #[error("version {0} not found")]
    NoVersion(Box<str>),
    /// There is no draft.
    #[error("no draft version exists")]
    NoDraft,
    /// A draft already exists.
    #[error("version {0} is still a draft: submit or delete it first")]
    HasDraft(Box<str>),
    /// The version already exists.
    #[error("version {0} already exists")]
    Exists(Box<str>),
    /// The state of the version does not allow this change.
    #[error("version {version} is {}: this operation requires {wanted}", state.as_str())]
    State {
        /// The version number.
        version: Box<str>,
        /// State of the version.
        state: State,
        /// The state that the change requires.
        wanted: &'static str,
    },
    /// The version is not a valid semantic version.
    #[error("version {0} is not a semantic version such as 1.0.0")]
    Version(Box<str>),
    /// The version is still referenced by a label.
    #[error("version {0} has the label {1}: move or remove the label first")]
    Labelled(Box<str>, Box<str>),
    /// A limit on the versions, labels or tags of a prompt or skill is exceeded.
    #[error("{0}")]
    Limit(String),
}

impl AiResourceError {
    /// Whether the error is a conflict with the stored state, rather than an invalid request.
    pub fn is_conflict(&self) -> bool {
        matches!(self, AiResourceError::HasDraft(_) | AiResourceError::Exists(_))
    }

    /// Whether this is a "not found" error.
    pub fn is_not_found(&self) -> bool {
        matches!(self, AiResourceError::NoVersion(_) | AiResourceError::NoDraft)
    }
}

impl Resource {
    /// Looks up a version by its version number.
    pub fn version(&self, version: &str) -> Option<&StoredVersion> {
        self.versions.iter().find(|stored| &*stored.version == version)
    }

    /// The draft, if there is one.
    pub fn draft(&self) -> Option<&StoredVersion> {
        self.versions.iter().find(|stored| stored.state == State::Draft)
    }

    /// The versions that are served to clients.
    pub fn online_versions(&self) -> impl Iterator<Item = &StoredVersion> {
        self.versions
            .iter()
            .filter(|stored| stored.state == State::Online)
    }

    /// The highest online version that was not rolled back.
    pub fn latest_version(&self) -> Option<&StoredVersion> {
        self.online_versions()
            .filter(|stored| stored.rolled_back_by.is_none())
            .max_by_key(|stored| Version::parse_lenient(&stored.version))
    }

    /// Selects the version for a client that specifies a version, a label or neither. An unknown label selects the
    /// latest version for prompts, and no version for skills.
    pub fn select_version(
        &self,
        kind: Kind,
        version: Option<&str>,
        label: Option<&str>,
    ) -> Option<&StoredVersion> {
        self.select_version_with_latest(kind, version, label, self.latest_version())
    }

    /// Like [`Resource::select_version`], for a caller that has cached the latest version.
    pub fn select_version_with_latest<'a>(
        &'a self,
        kind: Kind,
        version: Option<&str>,
        label: Option<&str>,
        latest: Option<&'a StoredVersion>,
    ) -> Option<&'a StoredVersion> {
        if self.is_disabled {
            return None;
        }
        let online = |version: &str| {
            self.version(version)
                .filter(|stored| stored.state == State::Online)
        };
        match (version, label) {
            (Some(version), _) => online(version),
            (None, None | Some(LATEST_LABEL)) => latest,
            (None, Some(label)) => match self.labels.get(label) {
                Some(version) => online(version),
                None => latest.filter(|_| kind == Kind::Prompt),
            },
        }
    }

    /// Creates a draft and returns its version. Without `wanted`, this is the next patch version. With `overwrite`, an
    /// existing draft is replaced.
    ///
    /// # Errors
    /// See [`AiResourceError`].
    pub fn create_draft(
        &mut self,
        wanted: Option<&str>,
        overwrite: bool,
        content: Content,
    ) -> Result<(Box<str>, VersionContentChanges), AiResourceError> {
        let draft = self
            .versions
            .iter()
            .position(|stored| stored.state == State::Draft);
        if let Some(at) = draft.filter(|_| !overwrite) {
            return Err(AiResourceError::HasDraft(self.versions[at].version.clone()));
        }
        let replaced = draft.map(|at| (at, self.versions.remove(at)));
        let version = match self.choose_unused_version(wanted) {
            Ok(version) => version,
            Err(rejection) => {
                if let Some((at, draft)) = replaced {
                    self.versions.insert(at, draft);
                }
                return Err(rejection);
            }
        };
        let mut contents: VersionContentChanges = replaced
            .into_iter()
            .map(|(_, draft)| (draft.version, None))
            .collect();
        self.versions.push(StoredVersion {
            version: version.clone(),
            state: State::Draft,
            md5: content.md5,
            bytes: content.bytes.len() as u64,
            author: content.author,
            message: content.message,
            created_ms: content.now_ms,
            modified_ms: content.now_ms,
            rolled_back_by: None,
            is_rollback_draft: false,
        });
        contents.retain(|(removed, _)| *removed != version);
        contents.push((version.clone(), Some(content.bytes)));
        Ok((version, contents))
    }

    /// Returns the requested version number or, by default, the next one. Fails if the number is not
    /// available.
    fn choose_unused_version(&self, wanted: Option<&str>) -> Result<Box<str>, AiResourceError> {
        let version: Box<str> = match wanted {
            Some(text) => {
                let version = Version::parse(text)
                    .ok_or_else(|| AiResourceError::Version(truncate_for_message(text)))?;
                version.to_string().into()
            }
            None => self.next_version().to_string().into(),
        };
        if self.version(&version).is_some() {
            return Err(AiResourceError::Exists(version));
        }
        self.check_version_limit()?;
        Ok(version)
    }

    pub(super) fn check_version_limit(&self) -> Result<(), AiResourceError> {
        if self.versions.len() < VERSIONS_MAX {
            return Ok(());
        }
        Err(AiResourceError::Limit(format!(
            "a prompt or skill can have at most {VERSIONS_MAX} versions: delete old ones with `rnacos prompt rm` or `skill \
             rm` and --keep"
        )))
    }

    /// The highest version that was ever published. It may be offline now.
    pub fn highest_published_version(&self) -> Option<&StoredVersion> {
        let published = self.versions.iter().filter(|stored| stored.state != State::Draft);
        published.max_by_key(|stored| Version::parse_lenient(&stored.version))
    }

    /// The version that provides a skill's description: the latest or, if none is online, the most recently created.
    pub fn description_source_version(&self) -> Option<&StoredVersion> {
        self.latest_version().or(self.versions.last())
    }

    /// Chooses the version for a skill upload. If the version declared in the upload is not higher than all
    /// published versions, the next version is used.
    pub fn choose_upload_version(&self, named: Option<Version>) -> Version {
        let newest = self
            .highest_published_version()
            .and_then(|stored| Version::parse_lenient(&stored.version));
        match (named, newest) {
            (Some(named), Some(newest)) if named <= newest => newest.next_patch(),
            (Some(named), _) => named,
            (None, Some(newest)) => newest.next_patch(),
            (None, None) => Version::first(),
        }
    }

    /// Deletes a version.
    ///
    /// # Errors
    /// There is no such version, or a label points to it.
    pub fn delete_version(&mut self, version: &str) -> Result<VersionContentChanges, AiResourceError> {
        self.version(version)
            .ok_or_else(|| AiResourceError::NoVersion(truncate_for_message(version)))?;
        if let Some((label, _)) = self.labels.iter().find(|(_, labelled)| ***labelled == *version) {
            return Err(AiResourceError::Labelled(version.into(), label.clone()));
        }
        self.versions.retain(|stored| &*stored.version != version);
        Ok(vec![(version.into(), None)])
    }

    /// Deletes all published versions except the `kept` highest ones, the latest one, those with a label, and those
    /// that were rolled back, whose content a build would otherwise publish again.
    pub fn prune_old_versions(&mut self, kept: usize) -> VersionContentChanges {
        let published = self.versions.iter().filter(|stored| stored.state != State::Draft);
        let mut old = Vec::from_iter(published);
        old.sort_by_cached_key(|stored| Version::parse_lenient(&stored.version));
        old.truncate(old.len().saturating_sub(kept));
        old.retain(|stored| stored.rolled_back_by.is_none());
        let mut old = Vec::from_iter(old.into_iter().map(|stored| stored.version.clone()));
        let labelled = self.labels_with_latest();
        old.retain(|version| labelled.values().all(|used| used != version));
        self.versions.retain(|stored| !old.contains(&stored.version));
        old.into_iter().map(|version| (version, None)).collect()
    }

    /// Returns the next version number after the highest existing version.
    pub fn next_version(&self) -> Version {
        let versions = self.versions.iter();
        let greatest = versions
            .filter_map(|stored| Version::parse_lenient(&stored.version))
            .max();
        greatest.map_or_else(Version::first, |version| version.next_patch())
    }

    /// Replaces the content of the draft.
    ///
    /// # Errors
    /// There is no draft.
    pub fn update_draft_content(
        &mut self,
        content: Content,
    ) -> Result<VersionContentChanges, AiResourceError> {
        let draft = self
            .versions
            .iter_mut()
            .find(|stored| stored.state == State::Draft);
        let draft = draft.ok_or(AiResourceError::NoDraft)?;
        draft.is_rollback_draft &= draft.md5 == content.md5;
        draft.md5 = content.md5;
        draft.bytes = content.bytes.len() as u64;
        draft.modified_ms = content.now_ms;
        if !content.message.is_empty() {
            draft.message = content.message;
        }
        Ok(vec![(draft.version.clone(), Some(content.bytes))])
    }

    /// Deletes the draft.
    ///
    /// # Errors
    /// There is no draft.
    pub fn delete_draft(&mut self) -> Result<VersionContentChanges, AiResourceError> {
        let draft = self.draft().ok_or(AiResourceError::NoDraft)?.version.clone();
        self.versions.retain(|stored| stored.version != draft);
        Ok(vec![(draft, None)])
    }

    /// Submits a version, or the draft if none is specified, and brings it online. Returns its number.
    ///
    /// # Errors
    /// There is no such version, or it is not a draft.
    pub fn submit(&mut self, version: Option<&str>, now_ms: i64) -> Result<Box<str>, AiResourceError> {
        let version = match version {
            Some(version) => version.into(),
            None => self.draft().ok_or(AiResourceError::NoDraft)?.version.clone(),
        };
        self.transition_version(&version, now_ms, State::Online, "a draft", |state| {
            state == State::Draft
        })?;
        Ok(version)
    }

    /// Publishes a submitted version. It is already online, unless it was taken offline.
    ///
    /// # Errors
    /// There is no such version, or it was not submitted.
    pub fn publish(&mut self, version: &str, now_ms: i64) -> Result<(), AiResourceError> {
        self.transition_version(version, now_ms, State::Online, "a submitted version", |state| {
            state != State::Draft
        })
    }

    /// Publishes a version in any state.
    ///
    /// # Errors
    /// There is no such version.
    pub fn force_publish(&mut self, version: &str, now_ms: i64) -> Result<(), AiResourceError> {
        self.transition_version(version, now_ms, State::Online, "", |_| true)
    }

    /// Takes a published version offline.
    ///
    /// # Errors
    /// There is no such version, or it was not published.
    pub fn take_offline(&mut self, version: &str, now_ms: i64) -> Result<(), AiResourceError> {
        self.transition_version(version, now_ms, State::Offline, "a published version", |state| {
            state != State::Draft
        })
    }

    fn transition_version(
        &mut self,
        version: &str,
        now_ms: i64,
        into: State,
        wanted: &'static str,
        allows: impl Fn(State) -> bool,
    ) -> Result<(), AiResourceError> {
        let stored = self
            .versions
            .iter_mut()
            .find(|stored| &*stored.version == version);
        let stored = stored.ok_or_else(|| AiResourceError::NoVersion(truncate_for_message(version)))?;
        if !allows(stored.state) {
            return Err(AiResourceError::State {
                version: stored.version.clone(),
                state: stored.state,
                wanted,
            });
        }
        if stored.state != into {
            stored.state = into;
            stored.modified_ms = now_ms;
        }
        if std::mem::take(&mut stored.is_rollback_draft) {
            self.record_rollback(version);
        }
        Ok(())
    }

    /// Replaces the labels. [`LATEST_LABEL`] is reserved and ignored.
    ///
    /// # Errors
    /// A label does not point to a published version, or there are too many labels.
    pub fn set_labels(&mut self, labels: BTreeMap<Box<str>, Box<str>>) -> Result<(), AiResourceError> {
        let labels: BTreeMap<_, _> = labels
            .into_iter()
            .filter(|(label, _)| &**label != LATEST_LABEL)
            .collect();
        if labels.len() > LABELS_MAX
            || labels
                .keys()
                .any(|label| label.is_empty() || label.len() > NAME_BYTES_MAX)
        {
            return Err(AiResourceError::Limit(format!(
                "a prompt or skill can have at most {LABELS_MAX} labels of 1 to {NAME_BYTES_MAX} bytes"
            )));
        }
        for version in labels.values() {
            let stored = self
                .version(version)
                .ok_or_else(|| AiResourceError::NoVersion(truncate_for_message(version)))?;
            if stored.state == State::Draft {
                return Err(AiResourceError::State {
                    version: version.clone(),
                    state: stored.state,
                    wanted: "a published version",
                });
            }
        }
        self.labels = labels;
        Ok(())
    }

    /// Updates [`Resource::reverted_labels`] after a change of the labels. A label loses its record when it is removed,
    /// or reaches the recorded version again.
    pub fn record_reverted_labels(&mut self, before: &Resource) {
        let mut reverted = BTreeMap::new();
        for (label, version) in &self.labels {
            let earlier = before
                .labels
                .get(label)
                .into_iter()
                .chain(before.reverted_labels.get(label));
            let highest = earlier.max_by(|one, other| version::compare(one, other));
            if let Some(highest) = highest.filter(|highest| version::compare(highest, version).is_gt()) {
                reverted.insert(label.clone(), highest.clone());
            }
        }
        self.reverted_labels = reverted;
    }

    /// Sets some labels on a version, and keeps the others.
    ///
    /// # Errors
    /// Same as [`Resource::set_labels`].
    pub fn label_version(&mut self, version: &str, labels: &[Box<str>]) -> Result<(), AiResourceError> {
        let mut all = self.labels.clone();
        all.extend(labels.iter().map(|label| (label.clone(), version.into())));
        self.set_labels(all)
    }

    /// The labels as clients see them, with [`LATEST_LABEL`].
    pub fn labels_with_latest(&self) -> BTreeMap<Box<str>, Box<str>> {
        let latest = self
            .latest_version()
            .map(|stored| (LATEST_LABEL.into(), stored.version.clone()));
        self.labels.clone().into_iter().chain(latest).collect()
    }
}

/// Parses tags from a comma-separated list or a JSON array.
pub fn parse_tags(text: &str) -> Vec<Box<str>> {
    let listed: Option<Vec<String>> = serde_json::from_str(text).ok();
    let listed = listed.unwrap_or_else(|| text.split(',').map(str::to_owned).collect());
    let tags = listed.iter().map(|tag| tag.trim()).filter(|tag| !tag.is_empty());
    tags.map(Box::from).collect()
}

/// Checks the tags of a prompt or skill.
///
/// # Errors
/// A tag is too long, or there are too many.
pub fn check_tags(tags: &[Box<str>]) -> Result<(), AiResourceError> {
    if tags.len() <= LABELS_MAX && tags.iter().all(|tag| tag.len() <= NAME_BYTES_MAX) {
        return Ok(());
    }
    Err(AiResourceError::Limit(format!(
        "bizTags can have at most {LABELS_MAX} tags of up to {NAME_BYTES_MAX} bytes"
    )))
}

/// Truncates client input for an error message.
fn truncate_for_message(text: &str) -> Box<str> {
    text.chars()
        .take(super::version::VERSION_LENGTH_MAX)
        .collect::<String>()
        .into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn content(text: &'static str) -> Content {
        Content {
            bytes: Bytes::from_static(text.as_bytes()),
            md5: Md5::of(text.as_bytes()),
            author: "ann".into(),
            message: "".into(),
            now_ms: 1,
        }
    }

    fn create_test_draft(resource: &mut Resource, wanted: Option<&str>) -> String {
        let (version, contents) = resource
            .create_draft(wanted, false, content("x"))
            .expect("a draft");
        assert_eq!(contents, [(version.clone(), Some(Bytes::from_static(b"x")))]);
        version.to_string()
    }

    #[test]
    fn version_moves_from_draft_to_online_to_offline() {
        let mut resource = Resource::default();
        assert_eq!(create_test_draft(&mut resource, None), "0.0.1");
        assert_eq!(
            resource.select_version(Kind::Prompt, None, None),
            None,
            "nobody sees a draft"
        );
        let second = resource.create_draft(None, false, content("y"));
        assert_eq!(second, Err(AiResourceError::HasDraft("0.0.1".into())));
        assert!(resource.publish("0.0.1", 2).is_err(), "it was not submitted");
        assert_eq!(resource.submit(None, 2), Ok("0.0.1".into()));
        assert!(
            resource.submit(Some("0.0.1"), 2).is_err(),
            "it is no longer a draft"
        );
        assert_eq!(resource.publish("0.0.1", 3), Ok(()), "scripts submit and publish");
        assert_eq!(
            resource.version("0.0.1").map(|stored| stored.modified_ms),
            Some(2)
        );
        assert_eq!(create_test_draft(&mut resource, Some("1.0.0")), "1.0.0");
        assert_eq!(resource.force_publish("1.0.0", 4), Ok(()));
        assert_eq!(
            resource.latest_version().map(|stored| &*stored.version),
            Some("1.0.0")
        );
        resource.take_offline("1.0.0", 5).expect("it was published");
        assert_eq!(
            resource
                .labels_with_latest()
                .get(LATEST_LABEL)
                .map(|version| &**version),
            Some("0.0.1")
        );
        resource.take_offline("0.0.1", 5).expect("it was published");
        assert!(resource.labels_with_latest().is_empty());
        assert_eq!(
            resource.create_draft(Some("1.0.0"), false, content("z")),
            Err(AiResourceError::Exists("1.0.0".into()))
        );
        assert!(matches!(
            resource.create_draft(Some("2"), false, content("z")),
            Err(AiResourceError::Version(_))
        ));
    }

    #[test]
    fn draft_can_be_replaced_and_deleted() {
        let mut resource = Resource::default();
        create_test_draft(&mut resource, Some("2.0.0"));
        let (version, contents) = resource
            .create_draft(Some("2.0.1"), true, content("y"))
            .expect("replaces it");
        assert_eq!((&*version, contents.len()), ("2.0.1", 2));
        let (version, contents) = resource
            .create_draft(None, true, content("y"))
            .expect("replaces it");
        assert_eq!((&*version, contents.len()), ("0.0.1", 2));
        let changed = resource.update_draft_content(content("w")).expect("a draft");
        assert_eq!(changed, [("0.0.1".into(), Some(Bytes::from_static(b"w")))]);
        assert_eq!(resource.delete_draft(), Ok(vec![("0.0.1".into(), None)]));
        assert_eq!(resource.delete_draft(), Err(AiResourceError::NoDraft));
        assert!(resource.versions.is_empty());
    }

    #[test]
    fn pruning_keeps_labelled_versions() {
        let mut resource = Resource::default();
        for version in ["1.10.0", "1.2.0", "1.3.0", "1.4.0", "2.0.0"] {
            create_test_draft(&mut resource, Some(version));
            resource.submit(None, 1).expect("a draft");
        }
        create_test_draft(&mut resource, Some("0.1.0"));
        resource.take_offline("2.0.0", 2).expect("it was published");
        resource.labels.insert("stable".into(), "1.2.0".into());
        assert!(matches!(
            resource.delete_version("1.2.0"),
            Err(AiResourceError::Labelled(..))
        ));
        assert!(resource.delete_version("9.0.0").is_err());
        assert_eq!(resource.delete_version("1.3.0"), Ok(vec![("1.3.0".into(), None)]));
        assert_eq!(resource.prune_old_versions(1), [("1.4.0".into(), None)]);
        let left: Vec<_> = resource.versions.iter().map(|stored| &*stored.version).collect();
        assert_eq!(left, ["1.10.0", "1.2.0", "2.0.0", "0.1.0"]);
    }

    #[test]
    fn label_requires_published_version() {
        let mut resource = Resource::default();
        create_test_draft(&mut resource, Some("1.0.0"));
        let labels = |label: &str, version: &str| BTreeMap::from([(Box::from(label), Box::from(version))]);
        assert!(resource.set_labels(labels("stable", "1.0.0")).is_err());
        resource.submit(None, 1).expect("a draft");
        create_test_draft(&mut resource, Some("2.0.0"));
        resource.submit(None, 1).expect("a draft");
        resource
            .set_labels(labels("stable", "1.0.0"))
            .expect("it is published");
        let selected = |kind, version, label| {
            let found = resource.select_version(kind, version, label);
            found.map(|stored| stored.version.to_string())
        };
        let some = |version: &str| Some(version.to_owned());
        assert_eq!(selected(Kind::Skill, None, Some("stable")), some("1.0.0"));
        assert_eq!(
            selected(Kind::Skill, Some("2.0.0"), Some("stable")),
            some("2.0.0")
        );
        assert_eq!(selected(Kind::Prompt, None, Some("nosuch")), some("2.0.0"));
        assert_eq!(selected(Kind::Skill, None, Some("nosuch")), None);
        assert_eq!(selected(Kind::Skill, None, Some(LATEST_LABEL)), some("2.0.0"));
        assert_eq!(selected(Kind::Skill, Some("3.0.0"), None), None);
        let mut withdrawn = resource.clone();
        withdrawn.versions[0].state = State::Offline;
        assert_eq!(withdrawn.select_version(Kind::Prompt, None, Some("stable")), None);
        let mut disabled = resource.clone();
        disabled.is_disabled = true;
        assert_eq!(disabled.select_version(Kind::Skill, None, None), None);
        assert!(resource.set_labels(labels("stable", "3.0.0")).is_err());
        resource
            .set_labels(labels(LATEST_LABEL, "1.0.0"))
            .expect("it is ignored");
        assert!(resource.labels.is_empty());
    }
}
