//! The decision about one config.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::attributes::{are_equal, resulting_attributes};
use crate::content::resulting_content;
use crate::{Copier, Incoming, Options, Target, UnusableSecret, Version};
use domain::ai::entries::EntryPart;
use domain::api::configs::ConfigKeyJson;
use domain::api::promotion::{
    PromotedAttributes, PromotionAction, PromotionChange, PromotionItem, PromotionReason, ReplacedVersion,
    Selection,
};
use domain::application_data::ApplicationData;
use domain::config::attribute_values;
use domain::model::{ConfigKey, Md5, OptionalAttribute};
use domain::secret::reference;

/// What a copy does to one config.
#[derive(Debug)]
pub struct ConfigPlan {
    /// The action and its reasons, without the contents.
    pub item: PromotionItem,
    /// What the target has afterwards; `None` if the config is skipped or held back.
    pub result: Option<Version>,
}

/// Plans the copy of one config. If the target has marks, this parses the contents.
pub fn plan_config(incoming: &Incoming, target: &Target, options: &Options) -> ConfigPlan {
    let source = ConfigKeyJson {
        namespace_id: String::from_iter(incoming.namespace.iter().map(|id| id.as_public_str())),
        group_name: incoming.group.clone(),
        data_id: incoming.data_id.clone(),
    };
    let mut item = PromotionItem::new(source, &target.key);
    item.source.app_name = incoming.version.attributes.app_name.to_string();

    match resulting_version(incoming, target, options, &mut item) {
        Ok(result) => ConfigPlan {
            item,
            result: Some(result),
        },
        Err(reason) => ConfigPlan {
            item: item.with_reason(reason),
            result: None,
        },
    }
}

/// Plans the copy of a config whose target the user may not read. It is held back, unless it is skipped anyway.
pub fn plan_without_access(incoming: &Incoming, key: &ConfigKey, options: &Options) -> ConfigPlan {
    let mut item = plan_config(incoming, &Target::new(key.clone(), None), options).item;
    if item.action != PromotionAction::Skip {
        item = item.with_reason(PromotionReason::NoAccess);
    }
    ConfigPlan { item, result: None }
}

fn resulting_version(
    incoming: &Incoming,
    target: &Target,
    options: &Options,
    item: &mut PromotionItem,
) -> Result<Version, PromotionReason> {
    let data = application_data(incoming);
    let is_ai_entry = data == Some(ApplicationData::AiEntry);
    if data.is_some_and(|data| !options.copier.copies(data, incoming, target)) {
        return Err(if is_ai_entry {
            PromotionReason::AiEntry
        } else {
            PromotionReason::ApplicationData
        });
    }
    if options.only_new && exists(incoming, target) {
        return Err(PromotionReason::Exists);
    }
    if let Some(counterpart) = &target.counterpart
        && target.stored.is_none()
        && incoming.selection != Selection::Name
        && matches!(options.copier, Copier::Promotion { .. })
    {
        item.cause = format!("the target has {counterpart}");
        return Err(PromotionReason::OtherSuffix);
    }

    let mut result = incoming.version.clone();
    item.earlier_proposal = target.scheduled.as_ref().map(|change| change.proposal);
    if !is_ai_entry {
        result.content = resulting_content(incoming, target, options, item)?;
    }
    if let Some(stored) = &target.stored {
        let keeping = |kept: &[OptionalAttribute]| resulting_attributes(incoming, &stored.attributes, kept);
        result.attributes = Arc::new(keeping(options.copier.kept_attributes()));
        item.has_other_attributes = matches!(options.copier, Copier::Promotion { .. })
            && !are_equal(&keeping(&[]), &keeping(&OptionalAttribute::ALL));
    }

    item.action = match &target.stored {
        None => PromotionAction::Create,
        Some(stored) if is_same_version(stored, &result) && target.scheduled.is_none() => {
            PromotionAction::Unchanged
        }
        Some(_) => PromotionAction::Update,
    };
    if must_resolve_references(incoming, target, options, &result) {
        check_secrets(target, &result, item)?;
    }
    Ok(result)
}

/// Like [`ApplicationData::of`]. It also recognizes the agents that have lost their tags in an export of Nacos.
fn application_data(incoming: &Incoming) -> Option<ApplicationData> {
    let Incoming {
        group,
        data_id,
        version,
        ..
    } = incoming;
    if EntryPart::is_possible_in(group) && EntryPart::of(group, data_id, &version.text()).is_some() {
        return Some(ApplicationData::AiEntry);
    }
    ApplicationData::of(group, data_id, &version.attributes)
}

/// An inherited config exists too, if an override would change what the applications of the child get.
fn exists(incoming: &Incoming, target: &Target) -> bool {
    let inherited = target.inherited.as_ref();
    target.stored.is_some()
        || inherited.is_some_and(|inherited| inherited.content != incoming.version.content)
}

/// The same text is another version if applications get its references as literal text, and would then get secrets.
fn is_same_version(stored: &Version, result: &Version) -> bool {
    let starts_to_resolve =
        result.uses_secrets() && !stored.uses_secrets() && reference::is_in(&result.content);
    stored.content == result.content
        && are_equal(&stored.attributes, &result.attributes)
        && !starts_to_resolve
}

/// References may stay literal text only where the applications of the target have got them that way.
fn must_resolve_references(
    incoming: &Incoming,
    target: &Target,
    options: &Options,
    result: &Version,
) -> bool {
    let stored = target.stored.as_ref();
    let is_served = stored.is_some_and(|stored| stored.content == result.content);
    let was_served = incoming.is_from_namespace_of(target) || options.copier == Copier::EndOfLink;
    result.uses_secrets() || !(is_served || was_served)
}

/// A release would reject all its configs because of one secret, so the plan leaves out the config that needs it.
fn check_secrets(target: &Target, result: &Version, item: &mut PromotionItem) -> Result<(), PromotionReason> {
    if target.unusable_secrets.is_empty() {
        return Ok(());
    }

    let needed = BTreeSet::from_iter(reference::find_all(&result.content).map(|reference| reference.name));
    for secret in &target.unusable_secrets {
        match secret {
            UnusableSecret::Missing(name) if needed.contains(name.as_str()) => {
                item.missing_secrets.push(name.clone());
            }
            UnusableSecret::Forbidden(name) if needed.contains(name.as_str()) => {
                item.forbidden_secrets.push(name.clone());
            }
            UnusableSecret::Missing(_) | UnusableSecret::Forbidden(_) => {}
        }
    }
    if !item.forbidden_secrets.is_empty() {
        return Err(PromotionReason::NoSecretAccess);
    }
    if !item.missing_secrets.is_empty() {
        return Err(PromotionReason::MissingSecret);
    }
    Ok(())
}

impl ConfigPlan {
    /// The item with the contents before and after, and with the change that a release takes.
    pub fn into_item(self, target: &Target) -> PromotionItem {
        let ConfigPlan { mut item, result } = self;
        let Some(result) = result.filter(|_| item.action != PromotionAction::Unchanged) else {
            return item;
        };

        let mut change = PromotionChange {
            key: (&target.key).into(),
            content: result.text().into_owned(),
            md5: String::new(),
            attributes: (&*result.attributes).into(),
            base_attributes: BTreeMap::new(),
            base_marks: None,
        };
        if let Some(stored) = &target.stored {
            let before = ReplacedVersion {
                md5: Md5::of(&stored.content).to_string(),
                content: stored.text().into_owned(),
                attributes: (&*stored.attributes).into(),
                last_change: None,
            };
            let values = attribute_values(&stored.attributes, None).into_iter();
            let values = values.filter(|(name, _)| !name.starts_with("gray"));
            change.base_attributes = values.map(|(name, value)| (name.to_owned(), value)).collect();
            change.md5.clone_from(&before.md5);
            name_removed_attributes(&mut change.attributes, &before.attributes);
            item.before = Some(before);
        }
        let stored = target.stored.as_ref().map(|stored| &stored.content);
        let served = target.served_content().filter(|served| Some(*served) != stored);
        let served = served.filter(|_| !target.is_served_content_hidden());
        item.served_content = served.map(|content| String::from_utf8_lossy(content).into_owned());
        item.change = Some(change);
        item
    }
}

/// A change with a base keeps the attributes that it omits.
fn name_removed_attributes(after: &mut PromotedAttributes, before: &PromotedAttributes) {
    for (after, before) in [
        (&mut after.desc, &before.desc),
        (&mut after.r#use, &before.r#use),
        (&mut after.effect, &before.effect),
        (&mut after.schema, &before.schema),
    ] {
        if after.is_none() && before.is_some() {
            *after = Some(String::new());
        }
    }
}
