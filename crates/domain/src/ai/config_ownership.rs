//! Distinguishes configs written by the AI registry from those that users have published in its groups.

use super::{agent, mcp};
use crate::model::Attributes;

/// Returns the name of the MCP server or agent that a config belongs to. The AI registry tags its configs and stores
/// this name in their application name attribute.
pub fn ai_config_owner<'a>(group: &str, attributes: &'a Attributes) -> Option<&'a str> {
    let tag = match group {
        agent::AGENT_SUMMARY_GROUP => agent::AGENT_TAG,
        agent::AGENT_CARD_GROUP => agent::CARD_TAG,
        group if is_mcp_group(group) => mcp::MCP_CONFIG_TAG,
        _ => return None,
    };
    let is_tagged = attributes.tags.iter().any(|one| **one == *tag);
    Some(&*attributes.app_name).filter(|name| is_tagged && !name.is_empty())
}

/// Whether a config stores an agent. Agents can have any Data ID, so only the tag identifies them.
pub(crate) fn is_agent_config(group: &str, attributes: &Attributes) -> bool {
    is_agent_group(group) && ai_config_owner(group, attributes).is_some()
}

/// Whether the registry stores agents in this group. Users may have their own configs in it.
pub(crate) fn is_agent_group(group: &str) -> bool {
    [agent::AGENT_SUMMARY_GROUP, agent::AGENT_CARD_GROUP].contains(&group)
}

/// Whether a config has a name under which the registry stores a part of an MCP server.
pub(crate) fn is_mcp_config_name(group: &str, data_id: &str) -> bool {
    let suffix = match group {
        mcp::MCP_SUMMARY_GROUP => "-mcp-versions.json",
        mcp::MCP_SERVER_GROUP => "-mcp-server.json",
        mcp::MCP_TOOLS_GROUP => "-mcp-tools.json",
        mcp::MCP_RESOURCES_GROUP => "-mcp-resources.json",
        _ => return false,
    };
    data_id.ends_with(suffix)
}

fn is_mcp_group(group: &str) -> bool {
    [
        mcp::MCP_SUMMARY_GROUP,
        mcp::MCP_SERVER_GROUP,
        mcp::MCP_TOOLS_GROUP,
        mcp::MCP_RESOURCES_GROUP,
    ]
    .contains(&group)
}
