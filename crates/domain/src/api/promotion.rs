//! The plan for promoting, cloning or restoring configs to a namespace.

mod reasons;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::reasons::PromotionReason;
use super::configs::ConfigKeyJson;
use crate::model::{Attributes, ConfigKey, ConfigType, SecretPins};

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
    /// Environment-specific keys that may follow the source, if the target has no value that can be kept, or an item
    /// that the source does not have.
    #[serde(default)]
    pub confirmed_keys: Vec<String>,
    /// Environment-specific keys that stay as they are in the target: absent, or in an item that only the target has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_keys: Vec<String>,
    /// Gives the copies of the configs that `pattern` selects another suffix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub map_suffix: Option<SuffixMapping>,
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
    /// Additional kept keys for this config.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_keys: Vec<String>,
}

/// Replaces the last word of a Data ID before its extension. From `dev` to `prod`, `shop-dev.yml` becomes
/// `shop-prod.yml`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SuffixMapping {
    /// The suffix in the source, without the `-`, `_` or `.` before it.
    pub from: String,
    /// The suffix in the target.
    pub to: String,
}

/// How a user has selected a config.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ConfigSelection")]
#[serde(rename_all = "kebab-case")]
pub enum Selection {
    /// Together with all others, or by a pattern.
    All,
    /// By its group.
    Group,
    /// By its Data ID.
    Name,
}

/// Configs from a backup, and where to restore them. Unknown fields are rejected.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RestoreRequest {
    /// ID of the namespace in the backup.
    pub source_namespace_id: String,
    /// ID of the target namespace, which need not exist yet.
    pub target_namespace_id: String,
    /// The configs. The plan may end before the last one; send the remaining ones in another request.
    pub configs: Vec<RestoredConfig>,
    /// How the user has selected them.
    pub selection: Selection,
    /// Environment-specific keys that may get the value of the backup.
    #[serde(default)]
    pub confirmed_keys: Vec<String>,
    /// The time for which the release will be scheduled, as Unix time in milliseconds.
    pub at_ms: Option<i64>,
}

/// A config from a backup.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestoredConfig {
    /// Name of its group.
    pub group_name: String,
    /// Its Data ID.
    pub data_id: String,
    /// Its content.
    pub content: String,
    /// All its attributes.
    #[serde(flatten)]
    pub attributes: PromotedAttributes,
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
    /// The configs. Those of a promotion are sorted by their group and Data ID in the target.
    pub items: Vec<PromotionItem>,
    /// The selected MCP servers, agents, prompts and skills.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub entries: Vec<PromotionEntry>,
    /// Names each mark that matches no key, and each source that has a parent, because inherited configs are not copied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// What happens to an MCP server, agent, prompt or skill with all its versions. The plan skips each with the reason
/// `ai-entry`.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct PromotionEntry {
    /// Its kind and name: `mcp/NAME`, `agent/NAME`, `prompt/NAME` or `skill/NAME`.
    pub name: String,
    /// What happens to it.
    pub action: PromotionAction,
    /// Why it is held back or skipped.
    pub reason: Option<PromotionReason>,
}

impl PromotionEntry {
    /// An entry that the plan does not copy.
    pub fn skipped(name: String) -> PromotionEntry {
        PromotionEntry {
            name,
            action: PromotionAction::Skip,
            reason: Some(PromotionReason::AiEntry),
        }
    }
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
    /// Details of the reason, such as the key at fault or a syntax error.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause: String,
    /// Marked keys that stay as they are in the target, although the source differs.
    pub kept_keys: Vec<String>,
    /// The keys that must be confirmed before the config is published.
    pub held_keys: Vec<String>,
    /// Confirmed keys, which follow the source.
    pub copied_keys: Vec<String>,
    /// The marks that occur in the source or the target.
    pub matched_marks: Vec<String>,
    /// Whether this is a Dubbo mapping that keeps applications of the target.
    pub keeps_providers: bool,
    /// Whether `withAttributes` makes a difference.
    pub has_other_attributes: bool,
    /// Secrets that the new content refers to and the target does not have.
    pub missing_secrets: Vec<String>,
    /// Secrets that the new content refers to and the user may not use, whether they exist or not.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub forbidden_secrets: Vec<String>,
    /// With `atMs`: the last proposal that is scheduled to change the target before that time.
    pub earlier_proposal: Option<u64>,
    /// The content that applications get right before the copy, if the target inherits it or a proposal is scheduled to
    /// publish it. Show the diff from this content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub served_content: Option<String>,
    /// The version that an update replaces.
    pub before: Option<ReplacedVersion>,
    /// The change to send in a release, for `create` and `update`.
    pub change: Option<PromotionChange>,
}

impl PromotionItem {
    /// An item that changes nothing.
    pub fn new(source: ConfigKeyJson, target: &ConfigKey) -> PromotionItem {
        PromotionItem {
            source: PromotionSource {
                key: source,
                id: String::new(),
                app_name: String::new(),
            },
            group_name: target.group().to_owned(),
            data_id: target.data_id().to_owned(),
            action: PromotionAction::Unchanged,
            reason: None,
            cause: String::new(),
            kept_keys: Vec::new(),
            held_keys: Vec::new(),
            copied_keys: Vec::new(),
            matched_marks: Vec::new(),
            keeps_providers: false,
            has_other_attributes: false,
            missing_secrets: Vec::new(),
            forbidden_secrets: Vec::new(),
            earlier_proposal: None,
            served_content: None,
            before: None,
            change: None,
        }
    }

    /// The same item, held back or skipped.
    #[must_use]
    pub fn with_reason(self, reason: PromotionReason) -> PromotionItem {
        PromotionItem {
            action: reason.action(),
            reason: Some(reason),
            ..self
        }
    }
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
    /// The change that has published it, if the history has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_change: Option<LastChange>,
}

/// Who has published a version, when and why.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LastChange {
    /// The time, as Unix time in milliseconds.
    pub at_ms: i64,
    /// The author; empty if unknown.
    pub user: String,
    /// The change message; may be empty.
    pub message: String,
}

/// A config change in the format of a release request. It is rejected if the target or the marks have changed since the
/// plan.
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
    /// The marks that must still apply. Absent if no marks can apply, and below feature level 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base_marks: Option<BaseMarks>,
}

/// The environment-specific keys with which a change was planned.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BaseMarks {
    /// The namespaces whose marks apply, together with those of their ancestors and descendants.
    pub namespace_ids: Vec<String>,
    /// A digest of these marks.
    pub md5: String,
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

impl From<&PromotedAttributes> for Attributes {
    fn from(attributes: &PromotedAttributes) -> Attributes {
        let PromotedAttributes {
            r#type,
            app_name,
            config_tags,
            desc,
            r#use,
            effect,
            schema,
            encrypted_data_key,
            secret_versions,
        } = attributes;
        let boxed = |text: &Option<String>| text.as_deref().map(Box::from);
        Attributes {
            kind: ConfigType::from_name(r#type),
            app_name: app_name.as_str().into(),
            tags: Attributes::parse_tags(config_tags),
            description: boxed(desc),
            purpose: boxed(r#use),
            effect: boxed(effect),
            schema: boxed(schema),
            encrypted_data_key: encrypted_data_key.as_str().into(),
            secret_versions: secret_versions.clone(),
        }
    }
}
