//! The write of a config from typed values, as the server makes it for copies, imports and gray steps.

use std::borrow::Cow;

use domain::config::VersionSelector;
use domain::config::batch::BatchStepPrecondition;
use domain::model::{Attributes, ConfigKey};

/// A config version to write.
#[derive(Clone, Debug)]
pub struct ConfigWrite<'a> {
    /// The config.
    pub key: &'a ConfigKey,
    /// The new content.
    pub content: Cow<'a, str>,
    /// Exactly the attributes that the version gets. If they name secrets, the references in the content must resolve.
    pub attributes: &'a Attributes,
    /// The stable version, or a gray version with its rule.
    pub version: VersionSelector,
    /// The version that the write may replace.
    pub expected: BatchStepPrecondition,
    /// The author to record instead of the caller; empty for none.
    pub source_user: &'a str,
    /// Reason for the change, stored in the history.
    pub message: &'a str,
}

impl<'a> ConfigWrite<'a> {
    /// An unconditional write of the stable version.
    pub fn new(key: &'a ConfigKey, content: Cow<'a, str>, attributes: &'a Attributes) -> ConfigWrite<'a> {
        ConfigWrite {
            key,
            content,
            attributes,
            version: VersionSelector::Stable,
            expected: BatchStepPrecondition::Any,
            source_user: "",
            message: "",
        }
    }
}
