//! The content that a promoted or cloned config gets.

use std::sync::Arc;

use crate::base::blocking::run_blocking;
use crate::config::Configs;
use domain::api::promotion::PromotionReason;
use domain::application_data::is_mapping_name;
use domain::config::Entry;
use domain::follow::{application_names, keep_providers};
use domain::model::{Attributes, ConfigKey, Reason};
use engine::error::{Error, Result};
use syntax::Format;
use syntax::environment_keys::{self, Content, HoldReason, Marks, Merged};

pub(super) struct PromotedContent {
    pub(super) merged: Merged,
    /// Whether this is a Dubbo mapping with applications that only the target has.
    pub(super) keeps_providers: bool,
}

pub(super) fn promoted_content(
    source: &Entry,
    target_key: &ConfigKey,
    target: Option<Content<'_>>,
    marks: &Marks,
    confirmed: &[&Marks],
) -> PromotedContent {
    let text = String::from_utf8_lossy(&source.content);
    let source = content_of(&source.key, &source.attributes, &text);
    let mut merged = environment_keys::merge(source, target, marks, confirmed);

    let mut keeps_providers = false;
    if is_mapping_name(target_key.group(), target_key.data_id())
        && let Ok(content) = &mut merged.content
        && let Some(mapping) = target.and_then(|target| keep_providers(content, target.text))
    {
        keeps_providers = application_names(&mapping) != application_names(content);
        *content = mapping;
    }
    PromotedContent {
        merged,
        keeps_providers,
    }
}

/// Describes the content of a config for merging.
pub(in crate::config) fn content_of<'a>(
    key: &ConfigKey,
    attributes: &Attributes,
    text: &'a str,
) -> Content<'a> {
    // Some plugins encrypt without a data key.
    let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=-_\r\n".contains(&byte);
    let looks_encrypted = key.data_id().starts_with("cipher-") && text.bytes().all(is_base64);
    Content {
        format: Format::for_config(attributes.kind, key.data_id()),
        text,
        is_encrypted: looks_encrypted || !attributes.encrypted_data_key.is_empty(),
    }
}

pub(super) fn reason_code(reason: HoldReason) -> PromotionReason {
    match reason {
        HoldReason::NoTargetValue => PromotionReason::NoTargetValue,
        HoldReason::Unparsable => PromotionReason::Unparsable,
        HoldReason::Ambiguous => PromotionReason::Ambiguous,
        HoldReason::Encrypted => PromotionReason::Encrypted,
    }
}

impl Configs {
    /// Whether a first override with this content would change what the applications of a child get. A copy that must
    /// not replace existing configs does not do that either.
    pub(in crate::config) fn differs_from_inherited(&self, key: &ConfigKey, content: &[u8]) -> bool {
        let inherited = self.state.inherited_stable_version(key);
        inherited.is_some_and(|inherited| *inherited.content != *content)
    }

    /// The inherited config whose environment-specific values a first override keeps. A link grants no access to a
    /// config that uses secrets, so such a config provides no values.
    pub(super) fn inherited_merge_target(&self, key: &ConfigKey) -> Option<Arc<Entry>> {
        let inherited = self.state.inherited_stable_version(key);
        inherited.filter(|inherited| inherited.attributes.secret_versions.is_empty())
    }

    /// The content that a clone of `source` gets, if it replaces `target`.
    ///
    /// # Errors
    /// The config is held back, or the stored marks cannot be read.
    pub(in crate::config) async fn cloned_content(
        &self,
        source: Arc<Entry>,
        target_key: ConfigKey,
        target: Option<Arc<Entry>>,
        confirmed: Arc<Marks>,
    ) -> Result<String> {
        let marks = self.marks_between(&source.key.namespace_id(), &target_key.namespace_id())?;
        let target = target.or_else(|| self.inherited_merge_target(&target_key));
        let promoted = run_blocking(move || {
            let text = target
                .as_ref()
                .map(|target| String::from_utf8_lossy(&target.content));
            let target = target.as_ref().zip(text.as_deref());
            let target = target.map(|(target, text)| content_of(&target_key, &target.attributes, text));
            promoted_content(&source, &target_key, target, &marks, &[&confirmed])
        });
        let Merged {
            content, held_keys, ..
        } = promoted.await?.merged;
        content.map_err(|reason| {
            Error::rejected(Reason::EnvironmentKeys, reason_code(reason).describe(&held_keys))
        })
    }
}
