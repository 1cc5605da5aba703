//! The changes that wildcard approval rules skip, because applications make them for themselves.

use serde::{Deserialize, Serialize};

use super::Rule;
use crate::ai::config_ownership::{is_agent_config, is_agent_group};
use crate::application_data::ApplicationData::{self, AiEntry, DubboMapping, DubboMetadata};
use crate::application_data::has_config_extension;
use crate::config::batch::StoredConfigVersions;
use crate::config::{Pattern, Publish};
use crate::model::ConfigKey;

/// The groups that wildcard rules skip entirely below feature level 9.
pub(super) const LEVEL_8_EXEMPT_GROUPS: [&str; 7] = [
    "mapping",
    "mcp-server-versions",
    "mcp-server",
    "mcp-tools",
    "mcp-resources",
    "agent",
    "agent-version",
];

/// The groups and Data IDs of [`ApplicationData`], as users see them.
const NAMES: [(ApplicationData, &str, &str); 10] = [
    (DubboMapping, "mapping", "INTERFACE"),
    (DubboMapping, "mapping-INTERFACE", "APPLICATION"),
    (DubboMetadata, "dubbo", "INTERFACE:VERSION:GROUP:SIDE:APPLICATION"),
    (DubboMetadata, "REVISION", "APPLICATION"),
    (AiEntry, "mcp-server-versions", "*-mcp-versions.json"),
    (AiEntry, "mcp-server", "*-mcp-server.json"),
    (AiEntry, "mcp-tools", "*-mcp-tools.json"),
    (AiEntry, "mcp-resources", "*-mcp-resources.json"),
    (AiEntry, "agent", "AGENT"),
    (AiEntry, "agent-version", "AGENT-VERSION"),
];

/// Configs that need no approval unless a rule names their group, because applications write them for themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ApprovalExemption")]
#[serde(rename_all = "camelCase")]
pub struct Exemption {
    /// What the configs contain.
    pub kind: ApplicationData,
    /// Their group. Words in capitals are placeholders.
    pub group_name: String,
    /// Their Data ID. Words in capitals and `*` are placeholders.
    pub data_id: String,
}

impl Exemption {
    /// The exemptions that remain under these rules.
    pub fn list(rules: &[Rule]) -> Vec<Exemption> {
        let is_covered = |group: &str| {
            rules.iter().any(|rule| {
                let covers_all_names = matches!(Pattern::blur(&rule.data_id), Pattern::Any);
                rule.approvals > 0 && rule.group_name == group && covers_all_names
            })
        };
        let remaining = NAMES.into_iter().filter(|(_, group, _)| !is_covered(group));
        let exemptions = remaining.map(|(kind, group, data_id)| Exemption {
            kind,
            group_name: group.to_owned(),
            data_id: data_id.to_owned(),
        });
        exemptions.collect()
    }
}

/// Whether a publish, or a removal if there is none, changes only application data. `read_versions` returns the stored
/// versions of the config.
///
/// Any writer can set the tag of an agent. So the config must be an agent before and after the change, and must not
/// have the name of a config file.
pub fn changes_application_data(
    key: &ConfigKey,
    publish: Option<&Publish>,
    read_versions: impl FnOnce() -> StoredConfigVersions,
) -> bool {
    if !may_be_agent(key) {
        return ApplicationData::of_name(key.group(), key.data_id()).is_some();
    }

    let stored = read_versions();
    let old_attributes = stored.stable.as_ref().map(|entry| &*entry.attributes);
    let stays_agent =
        publish.is_none_or(|publish| is_agent_config(key.group(), &publish.attributes(old_attributes)));
    stays_agent && !is_ordinary_config_in_agent_group(key, &stored)
}

/// Whether the name allows that a config stores an agent.
pub(super) fn may_be_agent(key: &ConfigKey) -> bool {
    is_agent_group(key.group()) && !has_config_extension(key.data_id())
}

/// Whether a user keeps an ordinary config under a name that an agent could have.
pub(crate) fn is_ordinary_config_in_agent_group(key: &ConfigKey, stored: &StoredConfigVersions) -> bool {
    may_be_agent(key)
        && stored
            .iter()
            .any(|version| !is_agent_config(key.group(), version.attributes()))
}
