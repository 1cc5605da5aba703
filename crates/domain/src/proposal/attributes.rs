//! The changes of a proposal other than config content.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use crate::config::published_version::{PublishedVersion, attribute_values};
use crate::config::{GrayRule, Publish, VersionSelector};
use crate::secret::{PinRequest, PinnedVersion};

/// The attributes that a proposal sets on a config, named like the publish parameters. An omitted application name or
/// omitted tags are unchanged. Other omitted attributes are removed.
#[derive(Clone, Debug, Default, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProposedAttributes {
    #[serde(skip_serializing_if = "Option::is_none")]
    app_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    config_tags: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    desc: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    r#use: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    effect: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema: Option<String>,
    encrypted_data_key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    gray_type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    gray_rule_exp: Option<String>,
    gray_priority: i32,
}

impl ProposedAttributes {
    pub(super) fn from_publish(live: Option<&PublishedVersion>, publish: &Publish) -> ProposedAttributes {
        let rule = gray_rule(publish);
        // A missing `desc` means that the config will have none, so a kept description must be named.
        let description = publish.attributes(live.map(|live| &live.attributes)).description;
        ProposedAttributes {
            app_name: publish.app_name.clone(),
            config_tags: publish.tags.as_ref().map(|tags| tags.join(",")),
            desc: description.map(String::from),
            r#use: publish.purpose.clone(),
            effect: publish.effect.clone(),
            schema: publish.schema.clone(),
            encrypted_data_key: publish.encrypted_data_key.clone(),
            gray_type: rule.map(|rule| rule.kind.as_str().to_owned()),
            gray_rule_exp: rule.map(|rule| rule.expression.to_string()),
            gray_priority: rule.map_or(0, |rule| rule.priority),
        }
    }
}

/// An attribute that changes when the proposal is published.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct AttributeChange {
    /// Name of the attribute, as a parameter of a publish.
    pub name: Cow<'static, str>,
    /// The current value; empty for none.
    pub live: String,
    /// The proposed value; empty for none.
    pub proposed: String,
}

/// The attributes that a publish would change now, including the rule of a gray version.
pub(super) fn attribute_changes(live: Option<&PublishedVersion>, publish: &Publish) -> Vec<AttributeChange> {
    let mut published_values = live
        .into_iter()
        .flat_map(|live| &live.values)
        .map(|(_, value)| value.clone());
    let proposed_values = attribute_values(
        &publish.attributes(live.map(|live| &live.attributes)),
        gray_rule(publish),
    );
    let changes = proposed_values
        .into_iter()
        .map(|(name, proposed)| AttributeChange {
            name: name.into(),
            live: published_values.next().unwrap_or_default(),
            proposed,
        });
    let pins = live
        .map(|live| live.attributes.secret_versions.clone())
        .unwrap_or_default();
    let proposed =
        publish
            .secrets
            .iter()
            .map(|PinRequest { name, version }| match (*version, pins.get(name)) {
                (PinnedVersion::Exact(number), _) | (_, Some(number)) => format!("{name}={number}"),
                (_, None) => name.clone(),
            });
    let secrets = AttributeChange {
        name: "secretVersions".into(),
        live: pins.to_string(),
        proposed: proposed.collect::<Vec<_>>().join(","),
    };
    changes
        .chain([secrets])
        .filter(|change| change.live != change.proposed)
        .collect()
}

fn gray_rule(publish: &Publish) -> Option<&GrayRule> {
    match &publish.version {
        VersionSelector::Stable => None,
        VersionSelector::Gray { rule, .. } => Some(rule),
    }
}
