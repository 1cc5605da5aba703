//! A published version of a config, as the base that a change is compared with.

use bytes::Bytes;

use super::GrayRule;
use super::batch::StoredConfigVersions;
use crate::model::{Attributes, Md5};

/// A currently published version of a config.
#[derive(Clone, Debug)]
pub struct PublishedVersion {
    /// MD5 of the content.
    pub md5: Md5,
    /// The published config content.
    pub content: Bytes,
    /// Attributes of the version.
    pub attributes: Attributes,
    /// The attributes and the gray rule as strings, keyed by publish parameter name.
    pub(crate) values: AttributeValues,
}

impl PublishedVersion {
    /// The gray version with this name, or the stable version for an empty name.
    pub fn from_stored_versions(stored: &StoredConfigVersions, gray_name: &str) -> Option<PublishedVersion> {
        let new_version = |md5, content: &Bytes, stored_attributes: &Attributes, rule| PublishedVersion {
            md5,
            content: content.clone(),
            attributes: stored_attributes.clone(),
            values: attribute_values(stored_attributes, rule),
        };
        if gray_name.is_empty() {
            let entry = stored.stable.as_ref()?;
            return Some(new_version(entry.md5, &entry.content, &entry.attributes, None));
        }
        let gray = stored.grays.by_name(gray_name)?;
        Some(new_version(
            gray.md5,
            &gray.content,
            &gray.attributes,
            Some(&gray.rule),
        ))
    }

    /// The value of the attribute with this publish parameter name; empty if it is not set. `None` for an unknown name.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        let (_, value) = self.values.iter().find(|(known, _)| *known == name)?;
        Some(value)
    }

    /// [`PublishedVersion::attributes_digest`] in the form that proposals store.
    pub fn attributes_md5(&self) -> String {
        self.attributes_digest().to_string()
    }

    /// MD5 of the attributes and the gray rule. Its definition is part of the Raft log format.
    pub fn attributes_digest(&self) -> Md5 {
        let fields = self
            .values
            .iter()
            .map(|(_, value)| format!("{}:{value}", value.len()));
        Md5::of(fields.collect::<String>().as_bytes())
    }
}

/// The attributes of a config and the rule of a gray version, keyed by publish parameter name.
pub type AttributeValues = [(&'static str, String); 11];

/// The values that identify the attributes of a version. An empty value stands for none.
pub fn attribute_values(attributes: &Attributes, rule: Option<&GrayRule>) -> AttributeValues {
    // Destructure without `..`, so that adding an attribute causes a compile error here.
    let Attributes {
        kind,
        app_name,
        tags: _,
        description,
        purpose,
        effect,
        schema,
        encrypted_data_key,
        // Secret versions are selected when the proposal is published, so a password rotation does not make a proposal
        // outdated.
        secret_versions: _,
    } = attributes;
    let text_or_empty = |text: &Option<Box<str>>| text.as_deref().unwrap_or_default().to_owned();
    let rule_field = |read_field: fn(&GrayRule) -> String| rule.map(read_field).unwrap_or_default();
    [
        ("type", kind.as_str().to_owned()),
        ("appName", app_name.to_string()),
        ("configTags", attributes.tag_list()),
        ("desc", text_or_empty(description)),
        ("use", text_or_empty(purpose)),
        ("effect", text_or_empty(effect)),
        ("schema", text_or_empty(schema)),
        ("encryptedDataKey", encrypted_data_key.to_string()),
        ("grayType", rule_field(|rule| rule.kind.as_str().to_owned())),
        ("grayRuleExp", rule_field(|rule| rule.expression.to_string())),
        ("grayPriority", rule_field(|rule| rule.priority.to_string())),
    ]
}
