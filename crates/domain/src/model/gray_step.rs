//! A step of a gray release as the command line and the console request it, and the server's plan for it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What a step does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum GrayAction {
    /// Publishes a new gray version. Fails if the name is in use.
    Start,
    /// Replaces the content or the rule of the gray version that the step names, or starts one that does not exist.
    #[default]
    Put,
    /// Adds clients to a gray release by percent.
    Expand,
    /// Makes the gray content stable, and ends the gray release.
    Promote,
    /// Returns the clients to the stable version.
    Stop,
    /// Restores the content, rule and base that a history entry published.
    Restore,
}

/// A step of a gray release.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct GrayStep {
    /// What the step does.
    pub action: GrayAction,
    /// The namespace. The default is `public`.
    pub namespace_id: Option<String>,
    /// The group.
    pub group_name: String,
    /// The Data ID.
    pub data_id: String,
    /// The gray version. The default follows from `clients`, or is the only version of the config.
    pub gray_name: Option<String>,
    /// The clients, for `start` and `expand`. Without them, `put` keeps the rule.
    pub clients: Option<GrayClients>,
    /// The content, for `start` and `put`.
    pub content: Option<String>,
    /// The type of the content. The default is that of the version that it replaces.
    pub r#type: Option<String>,
    /// The expected MD5 of the gray content or, for a start, of the stable content. A stop ignores it.
    pub md5: Option<String>,
    /// For `start` and `put`: the expected attributes of the version that `md5` refers to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base_attributes: Option<BTreeMap<String, String>>,
    /// The MD5 of the stable content whose changes `content` includes. It must be the current one.
    pub base_md5: Option<String>,
    /// The history entry, for `restore`.
    pub history_id: Option<u64>,
    /// Accepts a percentage that reaches far more clients, because they share addresses.
    #[serde(default)]
    pub allow_shared_addresses: bool,
}

/// The clients that get a gray version.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum GrayClients {
    /// A share of the listening addresses, from 1 to 100.
    Percent(u8),
    /// Addresses, separated by commas.
    Beta(String),
    /// A tag.
    Tag(String),
    /// Pairs of `name=value`, separated by commas, all of which must match.
    Label(String),
}

/// What a step has done or, in a dry run or proposal, would do.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GrayStepPlan {
    /// The action. A `put` of a new version is reported as `start`.
    pub action: GrayAction,
    /// Name of the gray version.
    pub gray_name: String,
    /// Type of its rule.
    pub gray_type: String,
    /// Expression of its rule.
    pub gray_rule_exp: String,
    /// The `md5` with which a later request applies to the same content.
    pub md5: String,
    /// The content that the affected clients have before the step.
    pub before: String,
    /// The content that they have afterwards.
    pub after: String,
    /// The selection of a step by percent.
    pub share: Option<PercentPlan>,
}

/// The rule for a share of the present listeners. Clients at one address count as one.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PercentPlan {
    /// The expression to publish with the rule type `percent`.
    pub expression: String,
    /// Number of addresses with listeners, except those that have another gray version.
    pub listening: usize,
    /// Number of those addresses that the rule matches.
    pub reached: usize,
    /// IDs of the nodes that did not report their listeners.
    pub silent: Vec<u64>,
    /// Number of listeners at all those addresses.
    pub clients: usize,
    /// Number of listeners that the rule matches.
    pub reached_clients: usize,
    /// Whether shared addresses make the rule reach more than twice its share, and more than half of the listeners.
    pub exceeds_share: bool,
}
