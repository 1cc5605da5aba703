//! The view of a prompt or a skill in a proposal: structured data for the console, and a text listing for the command
//! line.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use serde::Serialize;

use crate::ai::prompt::Prompt;
use crate::ai::prompts_and_skills::{Kind, Resource, State, StoredVersion};
use crate::ai::skill;
use crate::model::Md5;

/// Maximum number of versions whose contents are shown.
const VERSIONS_SHOWN_MAX: usize = 4;
/// Maximum total size of the files shown for one version of a skill, in bytes. The remaining files are represented by
/// their MD5.
const SHOWN_FILE_BYTES_MAX: usize = 1 << 20;

/// A prompt or a skill before or after a proposed change. The fields are those of [`Resource`].
#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ResourceView {
    description: Box<str>,
    is_disabled: bool,
    is_public: bool,
    owner: Box<str>,
    tags: Vec<Box<str>>,
    /// Versions by label, including the label `latest`.
    labels: BTreeMap<String, String>,
    versions: Vec<ResourceVersionView>,
    /// The content of the latest version, and then those of the changed versions, newest first.
    contents: Vec<ResourceContentView>,
}

#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
struct ResourceVersionView {
    version: Box<str>,
    state: State,
    md5: String,
}

#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
struct ResourceContentView {
    version: Box<str>,
    #[serde(flatten)]
    content: Content,
}

#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Content {
    Prompt(Prompt),
    Files(Vec<SkillFileView>),
    /// The content cannot be read. Contains the reason.
    Error(String),
}

#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct SkillFileView {
    path: String,
    bytes: usize,
    md5: String,
    is_executable: bool,
    /// `None` if the file is binary or exceeds the size budget.
    text: Option<String>,
}

impl ResourceView {
    /// Builds the view of a prompt or skill for comparison with `other`. It includes the contents of the
    /// latest version, and of the versions that differ from `other` in content or labels.
    ///
    /// # Errors
    /// Any error from `content`, which reads a version.
    pub fn for_comparison<E>(
        kind: Kind,
        resource: &Resource,
        other: Option<&Resource>,
        content: impl Fn(&str) -> Result<Option<Bytes>, E>,
    ) -> Result<ResourceView, E> {
        // Destructure without `..`, so that adding a field causes a compile error here.
        let Resource {
            revision: _,
            description,
            is_disabled,
            is_public,
            owner,
            tags,
            labels: _,
            reverted_labels: _,
            versions,
        } = resource;
        let labels = resource.labels_with_latest();
        let other_labels = other.map(Resource::labels_with_latest).unwrap_or_default();
        let differs_from_other = |stored_version: &&StoredVersion| {
            let mut version_labels = labels
                .iter()
                .filter(|(_, version)| **version == stored_version.version);
            version_labels.any(|(label, version)| other_labels.get(label) != Some(version))
                || other.and_then(|other| other.version(&stored_version.version)) != Some(*stored_version)
        };
        let latest = resource.latest_version();
        let changed_versions = versions
            .iter()
            .rev()
            .filter(differs_from_other)
            .filter(|stored_version| Some(*stored_version) != latest);
        let mut contents = Vec::new();
        for stored_version in latest
            .into_iter()
            .chain(changed_versions)
            .take(VERSIONS_SHOWN_MAX)
        {
            contents.push(ResourceContentView {
                version: stored_version.version.clone(),
                content: Content::read(kind, &content(&stored_version.version)?.unwrap_or_default()),
            });
        }
        let versions = versions.iter().map(|stored_version| ResourceVersionView {
            version: stored_version.version.clone(),
            state: stored_version.state,
            md5: stored_version.md5.to_string(),
        });
        let labels = labels
            .iter()
            .map(|(label, version)| (label.to_string(), version.to_string()));
        Ok(ResourceView {
            description: description.clone(),
            is_disabled: *is_disabled,
            is_public: *is_public,
            owner: owner.clone(),
            tags: tags.clone(),
            labels: labels.collect(),
            versions: versions.collect(),
            contents,
        })
    }
}

impl Content {
    fn read(kind: Kind, stored: &[u8]) -> Content {
        let parsed = match kind {
            Kind::Prompt => Prompt::from_json(stored)
                .map(Content::Prompt)
                .map_err(|error| error.to_string()),
            Kind::Skill => skill_file_views(stored).map(Content::Files),
        };
        parsed.unwrap_or_else(Content::Error)
    }
}

fn skill_file_views(packed: &[u8]) -> Result<Vec<SkillFileView>, String> {
    let files = skill::unpack(packed).map_err(|error| error.to_string())?;
    let mut remaining_bytes = SHOWN_FILE_BYTES_MAX;
    let views = files.iter().map(|(path, file)| {
        let text = std::str::from_utf8(&file.content)
            .ok()
            .filter(|text| text.len() <= remaining_bytes);
        remaining_bytes -= text.map_or(0, str::len);
        SkillFileView {
            path: path.to_string(),
            bytes: file.content.len(),
            md5: Md5::of(&file.content).to_string(),
            is_executable: file.is_executable,
            text: text.map(str::to_owned),
        }
    });
    Ok(views.collect())
}

/// A text listing, suitable for a line-by-line diff.
impl fmt::Display for ResourceView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ResourceView {
            description,
            is_disabled,
            is_public,
            owner,
            tags,
            labels,
            versions,
            contents,
        } = self;
        writeln!(
            f,
            "description: {description:?}\ndisabled: {is_disabled}\npublic: {is_public}"
        )?;
        writeln!(f, "owner: {owner:?}\ntags: {tags:?}\nlabels: {labels:?}")?;
        for ResourceVersionView { version, state, md5 } in versions {
            writeln!(f, "version {version}: {}, MD5 {md5}", state.as_str())?;
        }
        for ResourceContentView { version, content } in contents {
            writeln!(f, "\ncontent of version {version}:\n{content}")?;
        }
        Ok(())
    }
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Content::Prompt(prompt) => f.write_str(&serde_json::to_string(prompt).map_err(|_| fmt::Error)?),
            Content::Error(error) => f.write_str(error),
            Content::Files(files) => files.iter().try_for_each(|file| {
                let mode = if file.is_executable { ", executable" } else { "" };
                writeln!(
                    f,
                    "file {:?}: {} bytes, MD5 {}{mode}",
                    file.path, file.bytes, file.md5
                )?;
                file.text.iter().try_for_each(|text| writeln!(f, "{text}"))
            }),
        }
    }
}
