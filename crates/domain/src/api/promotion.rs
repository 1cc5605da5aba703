//! The plan for promoting or cloning configs to a namespace.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::configs::ConfigKeyJson;
use crate::model::{Attributes, NamespaceId, SecretPins};

/// Checks a copy that takes contents as they are, such as an import. Only a promotion keeps the values of the target.
///
/// # Errors
/// The namespaces differ, and the target has environment-specific keys.
pub fn check_verbatim_copy(
    source: &NamespaceId,
    target: &NamespaceId,
    target_has_keys: bool,
) -> Result<(), String> {
    if source == target || !target_has_keys {
        return Ok(());
    }
    Err(format!(
        "the configs are from namespace {}, and may replace the environment-specific keys of {}; copy them into \
         another namespace, and promote them from there",
        source.as_public_str(),
        target.as_public_str()
    ))
}

/// The configs to promote or clone, and how. Unknown fields are rejected.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PromotionRequest {
    /// ID of the source namespace. Required unless every element of `configs` names its namespace.
    pub source_namespace_id: Option<String>,
    /// ID of the target namespace, which need not exist yet.
    pub target_namespace_id: String,
    /// The configs. Without this field, `pattern` selects them.
    pub configs: Option<Vec<SelectedConfig>>,
    /// Selects the configs whose Data ID contains this text, or matches it if it has a `*`. Empty for all.
    #[serde(default)]
    pub pattern: String,
    /// Skips the configs that exist in the target.
    #[serde(default)]
    pub only_new: bool,
    /// Skips what applications write for themselves even if `configs` names it, as after "Select all".
    #[serde(default)]
    pub skip_application_data: bool,
    /// Also copies the description, tags and similar attributes to existing configs.
    #[serde(default)]
    pub with_attributes: bool,
    /// Environment-specific keys that may get the value of the source, if the target has none that can be kept.
    #[serde(default)]
    pub confirmed_keys: Vec<String>,
    /// The time for which the release will be scheduled, as Unix time in milliseconds. Keys then keep the values that
    /// earlier scheduled proposals give them.
    pub at_ms: Option<i64>,
    /// The `nextCursor` of the previous page.
    pub cursor: Option<String>,
}

/// A config to promote or clone.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SelectedConfig {
    /// ID of its namespace; the default is `sourceNamespaceId`.
    pub namespace_id: Option<String>,
    /// Name of its group.
    pub group_name: String,
    /// Its Data ID.
    pub data_id: String,
    /// The group of the copy, if it differs.
    pub target_group_name: Option<String>,
    /// The Data ID of the copy, if it differs.
    pub target_data_id: Option<String>,
    /// Additional confirmed keys for this config.
    #[serde(default)]
    pub confirmed_keys: Vec<String>,
}

/// A page of the plan.
#[derive(Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PromotionPlan {
    /// Number of items on all pages.
    pub total: usize,
    /// Requests the next page; null on the last one.
    pub next_cursor: Option<String>,
    /// The marks of the source and the target. Those of a namespace that the user may not read apply, but are omitted.
    pub environment_keys: Vec<String>,
    /// The configs, sorted by their group and Data ID in the target.
    pub items: Vec<PromotionItem>,
    /// Names each source that has a parent, because inherited configs are not copied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// What happens to one config.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PromotionItem {
    /// The config that is copied.
    pub source: PromotionSource,
    /// Its group in the target.
    pub group_name: String,
    /// Its Data ID in the target.
    pub data_id: String,
    /// What happens to it.
    pub action: PromotionAction,
    /// Why it is held back or skipped.
    pub reason: Option<PromotionReason>,
    /// Marked keys that keep a value which differs from the source.
    pub kept_keys: Vec<String>,
    /// The keys that must be confirmed before the config is published.
    pub held_keys: Vec<String>,
    /// Confirmed keys, which get the value of the source.
    pub copied_keys: Vec<String>,
    /// The marks that occur in the source or the target.
    pub matched_marks: Vec<String>,
    /// Whether this is a Dubbo mapping that keeps applications of the target.
    pub keeps_providers: bool,
    /// Whether `withAttributes` makes a difference.
    pub has_other_attributes: bool,
    /// Secrets that the new content refers to and the target does not have, as far as the user may list them.
    pub missing_secrets: Vec<String>,
    /// With `atMs`: the last proposal that is scheduled to change the target before that time.
    pub earlier_proposal: Option<u64>,
    /// The version that an update replaces.
    pub before: Option<ReplacedVersion>,
    /// The change to send in a release, for `create` and `update`.
    pub change: Option<PromotionChange>,
}

/// The source of a promoted config.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PromotionSource {
    /// Its name.
    #[serde(flatten)]
    pub key: ConfigKeyJson,
    /// Its ID; empty if it does not exist or the user may not read it.
    pub id: String,
    /// Name of its application.
    pub app_name: String,
}

/// What a promotion does to a config.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PromotionAction {
    /// Creates it.
    Create,
    /// Publishes a new version.
    Update,
    /// Nothing, because the target already has the result.
    Unchanged,
    /// Holds it back, although it should be promoted.
    Hold,
    /// Skips it on purpose.
    Skip,
}

/// Why a config is held back or skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PromotionReason {
    /// Held back: the target has no value for some marked keys.
    NoTargetValue,
    /// Held back: a content may have marked keys but cannot be parsed, or the formats differ.
    Unparsable,
    /// Held back: the values of the target cannot be placed with certainty.
    Ambiguous,
    /// Held back: client-side encryption hides the keys.
    Encrypted,
    /// Held back: the user may not read the config in the source or in the target.
    NoAccess,
    /// Skipped because of `onlyNew`.
    Exists,
    /// Skipped: the source does not have the config.
    SourceMissing,
    /// Skipped: the config stores an MCP server or an agent.
    AiEntry,
    /// Skipped: applications write the config for themselves, and the request does not name it.
    ApplicationData,
}

impl PromotionReason {
    /// Explains the reason to a user. `keys` are the keys to confirm.
    pub fn describe(self, keys: &[String]) -> String {
        const NAMED_KEYS_MAX: usize = 20;
        let mut names = keys[..keys.len().min(NAMED_KEYS_MAX)].join(", ");
        if keys.len() > NAMED_KEYS_MAX {
            names.push_str(", ...");
        }
        match self {
            Self::NoTargetValue => {
                format!("the target has no value for these environment-specific keys: {names}")
            }
            Self::Unparsable => {
                format!(
                    "the content cannot be merged by key, and may have these environment-specific keys: {names}"
                )
            }
            Self::Ambiguous => {
                format!("the structure differs too much to keep these environment-specific keys: {names}")
            }
            Self::Encrypted => {
                format!("the content is encrypted, and may have these environment-specific keys: {names}")
            }
            Self::NoAccess => "no read permission for the config in the source or the target".to_owned(),
            Self::Exists => "the config exists in the target".to_owned(),
            Self::SourceMissing => "the config does not exist in the source".to_owned(),
            Self::AiEntry => "the config stores an MCP server or an agent".to_owned(),
            Self::ApplicationData => "applications write the config for themselves".to_owned(),
        }
    }
}

/// The version that a promotion replaces.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReplacedVersion {
    /// MD5 of the content.
    pub md5: String,
    /// The content.
    pub content: String,
    /// The attributes.
    #[serde(flatten)]
    pub attributes: PromotedAttributes,
}

/// A config change in the format of a release request. It is rejected if the target has changed since the plan.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PromotionChange {
    /// The config in the target.
    #[serde(flatten)]
    pub key: ConfigKeyJson,
    /// The new content.
    pub content: String,
    /// The MD5 that the target must still have; empty if the config must not exist.
    pub md5: String,
    /// The new attributes.
    #[serde(flatten)]
    pub attributes: PromotedAttributes,
    /// The attributes that the target must still have.
    pub base_attributes: BTreeMap<String, String>,
}

/// The attributes of a config, with the names of a publish request.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PromotedAttributes {
    /// Format of the content.
    pub r#type: String,
    /// Name of the application.
    pub app_name: String,
    /// Tags, separated by commas.
    pub config_tags: String,
    /// Description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub desc: Option<String>,
    /// The Nacos attribute `use`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub r#use: Option<String>,
    /// The Nacos attribute `effect`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<String>,
    /// The Nacos attribute `schema`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema: Option<String>,
    /// The data key of a config that a client has encrypted.
    pub encrypted_data_key: String,
    /// The secrets that the content refers to. A release selects their versions itself.
    pub secret_versions: SecretPins,
}

impl From<&Attributes> for PromotedAttributes {
    fn from(attributes: &Attributes) -> PromotedAttributes {
        let Attributes {
            kind,
            app_name,
            tags: _,
            description,
            purpose,
            effect,
            schema,
            encrypted_data_key,
            secret_versions,
        } = attributes;
        let owned = |text: &Option<Box<str>>| text.as_deref().map(str::to_owned);
        PromotedAttributes {
            r#type: kind.as_str().to_owned(),
            app_name: app_name.to_string(),
            config_tags: attributes.tag_list(),
            desc: owned(description),
            r#use: owned(purpose),
            effect: owned(effect),
            schema: owned(schema),
            encrypted_data_key: encrypted_data_key.to_string(),
            secret_versions: secret_versions.clone(),
        }
    }
}
