//! Config searches, comparisons and namespace settings.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::parameters::{JsonText, Text, client_parameters};
use crate::config::HistorySize;
use crate::model::{ConfigKey, NamespaceId, PageRequest};
use crate::namespace::Settings;
use crate::proposal::Rule;
use crate::syntax;

/// The result of deleting old config history.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct HistoryTrimJson {
    /// The part that was deleted or, in a dry run, would be.
    pub deleted: HistorySize,
    /// The whole history before the request.
    pub total: HistorySize,
}

/// The name of a config.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConfigKeyJson {
    /// ID of the namespace.
    pub namespace_id: String,
    /// Name of the group.
    pub group_name: String,
    /// Data ID of the config.
    pub data_id: String,
}

impl From<&ConfigKey> for ConfigKeyJson {
    fn from(key: &ConfigKey) -> ConfigKeyJson {
        ConfigKeyJson {
            namespace_id: key.public_namespace().to_owned(),
            group_name: key.group().to_owned(),
            data_id: key.data_id().to_owned(),
        }
    }
}

/// A config in search results.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FoundConfigJson<'a> {
    /// ID of the config.
    pub id: String,
    /// Its name.
    #[serde(flatten)]
    pub key: ConfigKeyJson,
    /// Format of the content.
    pub r#type: &'a str,
    /// MD5 of the content.
    pub md5: &'a str,
    /// Size of the content, in bytes.
    pub bytes: usize,
    /// Name of the application.
    pub app_name: &'a str,
    /// Tags of the config.
    #[serde(skip_deserializing)]
    pub tags: &'a [Box<str>],
    /// Description of the config.
    pub description: &'a str,
    /// The user who last modified the config.
    pub user: &'a str,
    /// Time of the last change, as Unix time in milliseconds.
    pub modified_ms: i64,
    /// Number of gray versions.
    #[serde(rename = "variants")]
    pub gray_versions: usize,
    /// The line of the config that matches the search term `content`.
    pub line: Option<Cow<'a, Line>>,
    /// The content, unless the response would become too large.
    pub content: Option<Cow<'a, str>>,
}

/// A line of content, or the part of a long line around a match.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Line {
    /// Number of the line.
    pub number: usize,
    /// Text of the line.
    pub text: String,
}

/// The configs of several namespaces, side by side.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "EnvironmentComparison")]
pub struct EnvironmentsJson<'a, Configs> {
    /// The namespace IDs, in the same order as the cells of each row.
    #[serde(borrow)]
    pub namespaces: Vec<&'a str>,
    /// Number of configs in the state `same`.
    pub same: usize,
    /// Number of configs in the state `differs`.
    pub differing: usize,
    /// Number of configs in the state `missing`.
    pub missing: usize,
    /// Number of configs in the state `unequal`.
    pub unequal: usize,
    /// Number of configs in the state `unknown`.
    pub unknown: usize,
    /// Number of configs in the state `inherited`.
    #[serde(default)]
    pub inherited: usize,
    /// A page of the compared configs.
    pub configs: Configs,
}

/// One config in all compared namespaces.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EnvironmentRowJson<'a> {
    /// Name of the group.
    pub group_name: &'a str,
    /// Data ID of the config.
    pub data_id: &'a str,
    /// How the config compares across the namespaces: `same`, `differs`, `missing`, `inherited`, `unequal` or `unknown`.
    pub state: Option<&'a str>,
    /// Whether the contents differ, other than in environment-specific keys.
    pub differs: bool,
    /// Whether the contents differ only in environment-specific keys, so that a promotion to a later namespace would
    /// change nothing.
    #[serde(default)]
    pub differs_in_environment_keys: bool,
    /// The keys that differ as intended, if the cells have their contents.
    #[serde(default)]
    pub environment_keys: Vec<String>,
    /// Whether a namespace does not have the config.
    pub is_missing: bool,
    /// Indexes of the namespaces in which the user may not read the config.
    pub unreadable: Cow<'a, [usize]>,
    /// The config in each namespace; null where it does not exist.
    #[serde(borrow)]
    pub cells: Vec<Option<EnvironmentCellJson<'a>>>,
}

/// A config in one namespace.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EnvironmentCellJson<'a> {
    /// ID of the config.
    pub id: String,
    /// MD5 of the content.
    pub md5: &'a str,
    /// Format of the content.
    pub r#type: &'a str,
    /// Time of the last change, as Unix time in milliseconds.
    pub modified_ms: i64,
    /// The content, unless the response would become too large, or the config is inherited and uses secrets.
    pub content: Option<Cow<'a, str>>,
    /// The ancestor that stores the config, if the namespace inherits it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inherited_from: Option<String>,
}

/// All settings of a namespace.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NamespaceSettingsView {
    /// ID of the namespace.
    pub namespace_id: String,
    /// The color and the environment-specific keys.
    #[serde(flatten)]
    pub settings: Settings,
    /// Whether the namespace, an ancestor or a descendant marks any key as environment-specific.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_environment_keys: bool,
    /// The syntax check.
    pub syntax: syntax::Rules,
    /// The approval rules.
    pub rules: Vec<Rule>,
    /// Errors for stored namespace settings that cannot be parsed. The defaults are shown instead of those settings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
}

client_parameters! {
    /// Whether a list omits the configs of the AI registry.
    #[derive(Default)]
    pub struct ExcludeAiParams {
        /// Omits the configs that store MCP servers and agents.
        Optional without_ai "withoutAi": bool,
    }

    /// A comparison of namespaces.
    pub struct CompareParams {
        ..ai: ExcludeAiParams,
        ..page: PageRequest,
        /// Comma-separated namespace IDs.
        Required namespaces "namespaces": Vec<String>,
        /// Returns only configs whose name contains this text.
        Optional name "name": String,
        /// Filters by comparison result: `same`, `differs`, `missing`, `inherited`, `unequal` or `unknown`.
        Optional state "state": String,
        /// Makes `state=differs` also match configs that are missing from some namespaces and differ among the others.
        Optional overlapping "overlapping": bool,
        /// Includes the contents of configs that differ between the namespaces.
        Optional with_text "withText": bool,
    }

    /// A deletion of old history entries.
    pub struct TrimHistoryParams {
        /// Entries from before this Unix time in milliseconds are deleted.
        Required before_ms "beforeMs": i64,
        /// Only counts the entries.
        Optional dry_run "dryRun": bool,
    }

    /// A change of the settings of a namespace.
    pub struct NamespaceSettingsParams {
        ..namespace: NamespaceId,
        /// Colour of the namespace in the console (see `Colour`). An empty value removes it.
        Optional colour "colour": Option<String>,
        /// A JSON array of config keys to mark as environment-specific.
        Optional allow "allow": Option<JsonText<BTreeSet<String>>>,
        /// A JSON array of config keys that are no longer environment-specific.
        Optional forbid "forbid": Option<JsonText<BTreeSet<String>>>,
        /// Marks the keys of `allow` even if no config has them.
        Optional force "force": bool,
    }

    /// New syntax check rules of a namespace.
    pub struct SyntaxRulesParams {
        ..namespace: NamespaceId,
        /// What to do when a config with a syntax error is published.
        Required mode "mode": Text<syntax::Mode>,
        /// A JSON array of Data ID patterns that override the syntax check mode. If omitted, the stored ones are kept.
        Optional patterns "patterns": JsonText<Vec<syntax::Rule>>,
    }

    /// Selects the namespace whose config revisions are listed.
    #[derive(Default)]
    pub struct RevisionListParams {
        /// The namespace. The default is `public`.
        Optional namespace_id "namespaceId": Option<String>,
        /// An alias of `namespaceId`.
        Hidden tenant "tenant": Option<String>,
    }
}
