//! Copying of prompts and skills between registries or namespaces.
//!
//! Versions are transferred one at a time: all versions of a skill together would not fit into a request or a log
//! entry.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::prompt::{Prompt, TEMPLATE_BYTES_MAX};
use super::prompts_and_skills::{
    AiResourceError, DESCRIPTION_CHARS_MAX, Kind, Resource, State, StoredVersion, VersionContentChanges,
    check_tags,
};
use super::skill::Skill;
use super::version::{self, Version};
use crate::model::Md5;

/// Settings shared by all versions of a prompt or skill.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "AiResourceSettings")]
#[serde(rename_all = "camelCase", default)]
pub struct AiResourceSettings {
    /// Description of the prompt or skill.
    pub description: Box<str>,
    /// Search tags.
    pub tags: Vec<Box<str>>,
    /// Whether the prompt or skill is publicly readable.
    pub is_public: bool,
    /// Whether an operator has disabled the prompt or skill.
    pub is_disabled: bool,
}

/// A version of a prompt or skill, with all data needed to copy it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ExportedAiVersion {
    /// Prompt or skill.
    pub kind: Kind,
    /// Namespace ID; empty for the default namespace.
    pub namespace: String,
    /// Name of the prompt or skill.
    pub name: String,
    /// Settings shared by all versions.
    pub settings: AiResourceSettings,
    /// Version number.
    pub version: String,
    /// State of the version.
    pub state: State,
    /// The labels that point to this version, sorted.
    pub labels: Vec<Box<str>>,
    /// Author of the version.
    pub author: String,
    /// The author's commit message.
    pub message: String,
    /// Creation time, as Unix time in milliseconds.
    pub created_ms: i64,
    /// MD5 of the content, if the source registry reports it.
    #[serde(skip)]
    pub md5: Option<Md5>,
    /// The stored content; empty until it has been fetched.
    #[serde(
        serialize_with = "serialize_content",
        deserialize_with = "deserialize_content"
    )]
    #[schemars(with = "String", extend("contentEncoding" = "base64"))]
    pub content: Bytes,
}

fn serialize_content<S: Serializer>(content: &Bytes, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&STANDARD.encode(content))
}

fn deserialize_content<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Bytes, D::Error> {
    let decoded = STANDARD.decode(String::deserialize(deserializer)?);
    decoded.map(Bytes::from).map_err(serde::de::Error::custom)
}

impl ExportedAiVersion {
    /// Validates the content and metadata, which are untrusted. Unpacks a skill, so it can take a second.
    ///
    /// # Errors
    /// The reason why this registry cannot store the version.
    pub fn validate(&self) -> Result<(), String> {
        if Version::parse_lenient(&self.version).is_none() || self.version.trim() != self.version {
            return Err("the version is not a semantic version such as 1.0.0".to_owned());
        }
        let description = (self.kind == Kind::Prompt).then_some(&*self.settings.description);
        let mut texts = [&*self.author, &self.message].into_iter().chain(description);
        if texts.any(|text| text.chars().count() > DESCRIPTION_CHARS_MAX) {
            return Err(format!(
                "the author, message and description must each have at most {DESCRIPTION_CHARS_MAX} characters"
            ));
        }
        check_tags(&self.settings.tags).map_err(|rejection| rejection.to_string())?;
        match self.kind {
            Kind::Prompt => match Prompt::from_json(&self.content) {
                Ok(prompt) if prompt.template.len() <= TEMPLATE_BYTES_MAX => Ok(()),
                Ok(_) => Err(format!(
                    "the prompt template exceeds {} KiB",
                    TEMPLATE_BYTES_MAX >> 10
                )),
                Err(error) => Err(format!("the content is not a valid prompt: {error}")),
            },
            Kind::Skill => match Skill::from_zip(&self.content) {
                Ok(skill) if skill.name == self.name => Ok(()),
                Ok(skill) => Err(format!("SKILL.md declares a different name: {}", skill.name)),
                Err(error) => Err(error.to_string()),
            },
        }
    }

    /// Whether `other` is the same content. Two registries may pack the files of a skill differently.
    pub fn has_same_content(&self, other: &[u8]) -> bool {
        let skills = || Some((Skill::from_zip(&self.content).ok()?, Skill::from_zip(other).ok()?));
        self.content == other
            || (self.kind == Kind::Skill
                && skills().is_some_and(|(own, other)| own.has_same_contents(&other)))
    }

    /// Lists the properties, other than content, that differ from another version with the same number.
    pub fn differing_properties(
        &self,
        state: State,
        labels: &[Box<str>],
        settings: &AiResourceSettings,
    ) -> Vec<&'static str> {
        let own = &self.settings;
        let all = [
            ("state", self.state != state),
            ("labels", self.labels != labels),
            ("description", own.description != settings.description),
            ("tags", own.tags != settings.tags),
            ("scope", own.is_public != settings.is_public),
            ("enabled", own.is_disabled != settings.is_disabled),
        ];
        let differing = all.into_iter().filter(|(_, differs)| *differs);
        differing.map(|(what, _)| what).collect()
    }
}

impl std::fmt::Display for ExportedAiVersion {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let namespace = crate::model::NamespaceId::new(&self.namespace);
        let kind = self.kind.as_str();
        let namespace = namespace.as_public_str();
        write!(f, "{kind} {namespace}/{} {}", self.name, self.version)
    }
}

impl Resource {
    /// Lists the properties in which the stored version differs from the exported version `copy`, whose
    /// content has the given MD5. Returns `None` if that version is not stored.
    pub fn differing_properties(
        &self,
        copy: &ExportedAiVersion,
        md5: Option<Md5>,
    ) -> Option<Vec<&'static str>> {
        let stored = self.version(&copy.version)?;
        let labels = self
            .labels
            .iter()
            .filter(|(_, version)| **version == stored.version);
        let labels: Vec<_> = labels.map(|(label, _)| label.clone()).collect();
        let settings = AiResourceSettings {
            description: self.description.clone(),
            tags: self.tags.clone(),
            is_public: self.is_public,
            is_disabled: self.is_disabled,
        };
        let content = md5.is_some_and(|md5| md5 != stored.md5).then_some("content");
        let others = copy.differing_properties(stored.state, &labels, &settings);
        Some(content.into_iter().chain(others).collect())
    }

    /// Reports what an operator has withdrawn in this registry, and the import of `copy` would give to clients again.
    pub fn reverted_withdrawal(&self, copy: &ExportedAiVersion) -> Option<String> {
        let stored = self.version(&copy.version)?;
        // An import sets both times, so they are equal if the state came from the source.
        let was_changed_here = stored.modified_ms != stored.created_ms;
        if stored.state == State::Offline && copy.state == State::Online && was_changed_here {
            return Some("the version was taken offline in the target".to_owned());
        }

        let label = copy.labels.iter().find(|label| {
            let highest = self.reverted_labels.get(*label);
            let is_moved = self.labels.get(*label) != Some(&stored.version);
            is_moved && highest.is_some_and(|highest| version::compare(&copy.version, highest).is_le())
        })?;
        Some(format!("the label {label} was moved back in the target"))
    }

    /// Imports a version, replacing any version with the same number. Without `overwrites`, an existing resource keeps
    /// its settings and labels.
    ///
    /// # Errors
    /// The version is a second draft, or exceeds a limit. The resource must not be stored in that case.
    pub fn import_version(
        &mut self,
        copy: &ExportedAiVersion,
        overwrites: bool,
    ) -> Result<VersionContentChanges, AiResourceError> {
        let version: Box<str> = copy.version.as_str().into();
        if self.revision == 0 {
            self.owner = copy.author.as_str().into();
        }
        if overwrites || self.revision == 0 {
            let settings = copy.settings.clone();
            self.description = settings.description;
            self.tags = settings.tags;
            self.is_public = settings.is_public;
            self.is_disabled = settings.is_disabled;
        }
        let place = self.versions.iter().position(|stored| stored.version == version);
        let md5 = Md5::of(&copy.content);
        let replaced = self.version(&version).filter(|stored| stored.md5 == md5);
        let rolled_back_by = replaced.and_then(|stored| stored.rolled_back_by.clone());
        self.versions.retain(|stored| stored.version != version);
        if let Some(draft) = self.draft().filter(|_| copy.state == State::Draft) {
            return Err(AiResourceError::HasDraft(draft.version.clone()));
        }
        self.check_version_limit()?;
        let stored = StoredVersion {
            version: version.clone(),
            state: copy.state,
            md5,
            bytes: copy.content.len() as u64,
            author: copy.author.as_str().into(),
            message: copy.message.as_str().into(),
            created_ms: copy.created_ms,
            modified_ms: copy.created_ms,
            rolled_back_by,
            is_rollback_draft: false,
        };
        self.versions.insert(place.unwrap_or(self.versions.len()), stored);
        let mut labels = self.labels.clone();
        labels.retain(|_, labelled| *labelled != version);
        for label in &copy.labels {
            if overwrites || !labels.contains_key(label) {
                labels.insert(label.clone(), version.clone());
            }
        }
        self.set_labels(labels)?;
        Ok(vec![(version, Some(copy.content.clone()))])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exported_version(version: &str, state: State) -> ExportedAiVersion {
        ExportedAiVersion {
            kind: Kind::Prompt,
            namespace: String::new(),
            name: "greeting".to_owned(),
            settings: AiResourceSettings::default(),
            version: version.to_owned(),
            state,
            labels: vec!["stable".into()],
            author: "ann".to_owned(),
            message: String::new(),
            created_ms: 7,
            md5: None,
            content: Bytes::from_static(br#"{"template":"Hi","variables":[]}"#),
        }
    }

    #[test]
    fn copy_changes_settings_and_labels_only_with_overwrite() {
        let first = exported_version("1.0.0", State::Online);
        let mut second = exported_version("2.0.0", State::Offline);
        second.settings.is_disabled = true;
        let mut resource = Resource::default();
        assert_eq!(resource.differing_properties(&first, None), None);
        resource.import_version(&first, false).expect("it is new");
        resource.revision = 1;
        assert_eq!(
            resource.differing_properties(&first, Some(Md5::of(&first.content))),
            Some(vec![])
        );
        resource.import_version(&second, false).expect("another version");
        let differences = resource.differing_properties(&second, Some(Md5::of(b"other")));
        assert_eq!(differences, Some(vec!["content", "labels", "enabled"]));
        resource.import_version(&second, true).expect("it is replaced");
        assert_eq!(resource.differing_properties(&second, None), Some(vec![]));
        assert_eq!(resource.versions.len(), 2);
    }

    #[test]
    fn copy_is_validated_like_upload() {
        let good = exported_version("1.0.0", State::Online);
        let sent = serde_json::to_string(&good).expect("JSON");
        assert_eq!(
            serde_json::from_str::<ExportedAiVersion>(&sent).ok().as_ref(),
            Some(&good)
        );
        assert_eq!(good.validate(), Ok(()));
        let [mut no_prompt, mut no_zip] = [good.clone(), good];
        no_prompt.content = Bytes::from_static(b"Hi");
        no_zip.kind = Kind::Skill;
        for bad in [
            no_prompt,
            no_zip,
            exported_version("a\0b", State::Online),
            exported_version("", State::Online),
        ] {
            assert!(bad.validate().is_err(), "{bad}");
        }
    }
}
