//! The base of an edit: the version that a user saw before changing it.
//!
//! The service compares the base with the published version, and takes the attributes that the edit omits from that
//! version. The state then checks that the version still has these attributes, so a concurrent change is never lost.

use std::collections::BTreeMap;

use super::{Releases, config_display_name};
use crate::base::caller::Caller;
use domain::access::{Action, Resource};
use domain::config::batch::{BatchStepError, BatchStepPrecondition};
use domain::model::{Attributes, ConfigKey};
use domain::proposal::PublishedVersion;
use engine::error::{Error, Result};

/// The version that a change expects to replace.
#[derive(Clone, Copy, Debug)]
pub struct EditBase<'a> {
    /// The config.
    pub key: &'a ConfigKey,
    /// Name of the gray version; empty for the stable version.
    pub gray_name: &'a str,
    /// The expected content.
    pub content: BatchStepPrecondition,
    /// The expected attributes, by publish parameter name. Other attributes may have any value.
    pub attributes: &'a BTreeMap<String, String>,
}

impl Releases {
    /// Returns the published version, if there is one, after checking that it is the base of an edit.
    ///
    /// # Errors
    /// The version has changed, an attribute is unknown, or the caller may not read the config.
    pub fn check_edit_base(&self, caller: &Caller, base: EditBase<'_>) -> Result<Option<PublishedVersion>> {
        // The comparison would otherwise reveal the attributes.
        self.check_permission(caller, Resource::config(base.key), Action::Read)?;

        let stored = self.state.all_versions(base.key);
        let published = PublishedVersion::from_stored_versions(&stored, base.gray_name);
        let published_md5 = published.as_ref().map(|version| version.md5);
        let has_base_content = match base.content {
            BatchStepPrecondition::Any => true,
            BatchStepPrecondition::Absent => published_md5.is_none(),
            BatchStepPrecondition::Content(md5) => published_md5 == Some(md5),
        };
        let has_base_attributes = match &published {
            Some(version) => has_attributes(version, base.attributes)?,
            None => base.attributes.is_empty(),
        };
        if has_base_content && has_base_attributes {
            return Ok(published);
        }
        Err(Error::Conflict(format!(
            "{}: {}; nothing was changed",
            config_display_name(base.key),
            BatchStepError::PreconditionFailed
        )))
    }
}

fn has_attributes(version: &PublishedVersion, expected: &BTreeMap<String, String>) -> Result<bool> {
    let mut are_equal = true;
    for (name, value) in expected {
        let Some(published) = version.attribute(name) else {
            return Err(Error::Invalid(format!(
                "unknown field {name:.64} in a config change"
            )));
        };
        are_equal &= match name.as_str() {
            "configTags" => Attributes::parse_tags(value) == Attributes::parse_tags(published),
            _ => value == published,
        };
    }
    Ok(are_equal)
}
