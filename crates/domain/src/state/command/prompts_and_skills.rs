//! Changes of prompts and skills, and their encoding in the log.

use std::collections::BTreeMap;

use proto::command as wire;

use super::CommandError;
use super::config::{md5_from_wire, namespace_from_wire};
use crate::ai::prompts_and_skills::{
    AiResourceWrite, Key, Kind, Resource, State, StoredVersion, VERSIONS_MAX,
};

/// Maximum length in bytes of a name or a version.
const NAME_BYTES_MAX: usize = 1_024;

pub(in crate::state) fn to_wire(put: &AiResourceWrite) -> wire::ResourcePut {
    let contents = put.contents.iter();
    wire::ResourcePut {
        kind: put.key.kind.as_str().into(),
        namespace: put.key.namespace.as_str().into(),
        name: put.key.name.to_string(),
        expected: put.expected,
        resource: put.resource.as_ref().map(resource_to_wire),
        contents: contents
            .map(|(version, content)| wire::ResourceContent {
                version: version.to_string(),
                content: content.clone(),
            })
            .collect(),
    }
}

pub(in crate::state) fn from_wire(put: wire::ResourcePut) -> Result<AiResourceWrite, CommandError> {
    if put.contents.len() > VERSIONS_MAX {
        return Err(CommandError::Malformed(
            "a prompt or skill update contains the content of too many versions",
        ));
    }
    let contents = put.contents.into_iter();
    let contents = contents.map(|one| Ok((name_from_wire(one.version)?, one.content)));
    Ok(AiResourceWrite {
        key: Key {
            kind: Kind::parse(&put.kind).ok_or(CommandError::Kind)?,
            namespace: namespace_from_wire(&put.namespace)?,
            name: name_from_wire(put.name)?,
        },
        expected: put.expected,
        resource: put.resource.map(resource_from_wire).transpose()?,
        contents: contents.collect::<Result<_, _>>()?,
    })
}

/// Validates a string that becomes part of a row key.
fn name_from_wire(text: String) -> Result<Box<str>, CommandError> {
    if text.is_empty() || text.len() > NAME_BYTES_MAX || text.contains('\0') {
        return Err(CommandError::Malformed("invalid resource name"));
    }
    Ok(text.into())
}

pub(in crate::state) fn resource_to_wire(resource: &Resource) -> wire::Resource {
    let Resource {
        revision,
        description,
        is_disabled,
        is_public,
        owner,
        tags,
        labels,
        reverted_labels,
        versions,
    } = resource;
    wire::Resource {
        revision: *revision,
        description: description.to_string(),
        disabled: *is_disabled,
        public: *is_public,
        owner: owner.to_string(),
        tags: tags.iter().map(ToString::to_string).collect(),
        labels: labels_to_wire(labels),
        reverted_labels: labels_to_wire(reverted_labels),
        versions: versions.iter().map(version_to_wire).collect(),
    }
}

pub(in crate::state) fn resource_from_wire(resource: wire::Resource) -> Result<Resource, CommandError> {
    if resource.versions.len() > VERSIONS_MAX {
        return Err(CommandError::Malformed("too many versions of a prompt or skill"));
    }
    let versions = resource.versions.into_iter();
    Ok(Resource {
        revision: resource.revision,
        description: resource.description.into(),
        is_disabled: resource.disabled,
        is_public: resource.public,
        owner: resource.owner.into(),
        tags: resource.tags.into_iter().map(String::into_boxed_str).collect(),
        labels: labels_from_wire(resource.labels),
        reverted_labels: labels_from_wire(resource.reverted_labels),
        versions: versions.map(version_from_wire).collect::<Result<_, _>>()?,
    })
}

fn labels_to_wire(labels: &BTreeMap<Box<str>, Box<str>>) -> BTreeMap<String, String> {
    let labels = labels.iter();
    labels
        .map(|(label, version)| (label.to_string(), version.to_string()))
        .collect()
}

fn labels_from_wire(labels: BTreeMap<String, String>) -> BTreeMap<Box<str>, Box<str>> {
    let labels = labels.into_iter();
    labels
        .map(|(label, version)| (label.into(), version.into()))
        .collect()
}

fn version_to_wire(stored: &StoredVersion) -> wire::ResourceVersion {
    wire::ResourceVersion {
        version: stored.version.to_string(),
        state: match stored.state {
            State::Draft => 0,
            State::Online => 1,
            State::Offline => 2,
        },
        md5: stored.md5.to_bytes(),
        size: stored.bytes,
        author: stored.author.to_string(),
        message: stored.message.to_string(),
        created_ms: stored.created_ms,
        modified_ms: stored.modified_ms,
        rolled_back_by: stored.rolled_back_by.as_deref().unwrap_or_default().to_owned(),
        is_rollback_draft: stored.is_rollback_draft,
    }
}

fn version_from_wire(stored: wire::ResourceVersion) -> Result<StoredVersion, CommandError> {
    Ok(StoredVersion {
        version: name_from_wire(stored.version)?,
        state: match stored.state {
            0 => State::Draft,
            1 => State::Online,
            2 => State::Offline,
            _ => return Err(CommandError::Kind),
        },
        md5: md5_from_wire(&stored.md5)?,
        bytes: stored.size,
        author: stored.author.into(),
        message: stored.message.into(),
        created_ms: stored.created_ms,
        modified_ms: stored.modified_ms,
        rolled_back_by: Some(stored.rolled_back_by.into_boxed_str()).filter(|version| !version.is_empty()),
        is_rollback_draft: stored.is_rollback_draft,
    })
}
