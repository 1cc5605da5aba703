//! The content that a copy gets.

use bytes::Bytes;

use crate::copier::MarkedValues;
use crate::{Incoming, Options, Target, Version};
use domain::api::promotion::{PromotionItem, PromotionReason};
use domain::application_data::is_mapping_name;
use domain::follow::{application_names, keep_providers};
use domain::model::Attributes;
use syntax::Format;
use syntax::environment_keys::{Confirmed, Content, HoldReason, merge};

/// Maximum number of keys in each list of an item. The others are omitted.
const LISTED_KEYS_MAX: usize = 1_000;

/// Describes the content of a config for merging.
pub fn content_of<'a>(data_id: &str, attributes: &Attributes, text: &'a str) -> Content<'a> {
    // Some plugins encrypt without a data key.
    let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=-_\r\n".contains(&byte);
    let looks_encrypted = data_id.starts_with("cipher-") && text.bytes().all(is_base64);
    Content {
        format: Format::for_config(attributes.kind, data_id),
        text,
        is_encrypted: looks_encrypted || !attributes.encrypted_data_key.is_empty(),
    }
}

/// Returns the content of the copy, or why there is none. Records the keys that decide it in `item`.
pub(crate) fn resulting_content(
    incoming: &Incoming,
    target: &Target,
    options: &Options,
    item: &mut PromotionItem,
) -> Result<Bytes, PromotionReason> {
    let replaced = replaced_version(incoming, target);
    let content = protect_marked_values(incoming, target, replaced.as_ref(), options, item)?;

    let is_mapping = is_mapping_name(target.key.group(), target.key.data_id());
    if is_mapping
        && options.copier.keeps_providers(incoming.selection)
        && let Some(replaced) = &replaced
    {
        let copied = String::from_utf8_lossy(&content);
        if let Some(mapping) = keep_providers(&copied, &replaced.text()) {
            item.keeps_providers = application_names(&mapping) != application_names(&copied);
            return Ok(mapping.into());
        }
    }
    Ok(content)
}

/// What applications in the target get right before the copy.
fn replaced_version(incoming: &Incoming, target: &Target) -> Option<Version> {
    Some(Version {
        content: target.served_content()?.clone(),
        ..target.served_now().unwrap_or(&incoming.version).clone()
    })
}

fn protect_marked_values(
    incoming: &Incoming,
    target: &Target,
    replaced: Option<&Version>,
    options: &Options,
    item: &mut PromotionItem,
) -> Result<Bytes, PromotionReason> {
    let unedited = incoming.version.content.clone();
    if target.marks.is_empty() {
        return Ok(unedited);
    }

    let source_text = incoming.version.text();
    let source = content_of(&incoming.data_id, &incoming.version.attributes, &source_text);
    let replaced_text = replaced.map(Version::text).unwrap_or_default();
    let replaced =
        replaced.map(|version| content_of(target.key.data_id(), &version.attributes, &replaced_text));
    let copied = Vec::from_iter(options.confirmations.iter().map(|keys| &keys.copied));
    let kept = Vec::from_iter(options.confirmations.iter().map(|keys| &keys.kept));
    let confirmed = Confirmed {
        copied: &copied,
        kept: &kept,
    };
    let mut merged = merge(source, replaced, &target.marks, confirmed);
    if target.is_served_content_hidden() && !merged.matched_marks.is_empty() {
        return Err(PromotionReason::NoAccess);
    }

    let content = if options.copier.marked_values() == MarkedValues::Keep {
        merged.content.map(Bytes::from).map_err(reason_code)
    } else {
        // Each value that a merge would keep is one that the unedited content replaces.
        for key in std::mem::take(&mut merged.kept_keys) {
            if confirmed.copies(&key) {
                merged.copied_keys.push(key);
            } else {
                merged.held_keys.push(key);
            }
        }
        let is_confirmed = merged.content.is_ok() && merged.held_keys.is_empty();
        is_confirmed
            .then_some(unedited)
            .ok_or(PromotionReason::MarkedValues)
    };

    let listed = |mut keys: Vec<String>| {
        keys.truncate(LISTED_KEYS_MAX);
        keys
    };
    item.kept_keys = listed(merged.kept_keys);
    item.held_keys = listed(merged.held_keys);
    item.copied_keys = listed(merged.copied_keys);
    item.matched_marks = merged.matched_marks;
    item.cause = merged.cause;
    content
}

fn reason_code(reason: HoldReason) -> PromotionReason {
    match reason {
        HoldReason::NoTargetValue => PromotionReason::NoTargetValue,
        HoldReason::NoSourceItem => PromotionReason::NoSourceItem,
        HoldReason::MissingPlaceholder => PromotionReason::MissingPlaceholder,
        HoldReason::Unparsable => PromotionReason::Unparsable,
        HoldReason::Ambiguous => PromotionReason::Ambiguous,
        HoldReason::Encrypted => PromotionReason::Encrypted,
    }
}
