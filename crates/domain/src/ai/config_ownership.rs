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

/// Whether a config is only internal storage for an MCP server or an agent. Users may have their own group named
/// `agent`.
pub fn is_internal_ai_config(group: &str, attributes: &Attributes) -> bool {
    is_mcp_group(group) || ai_config_owner(group, attributes).is_some()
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
