//! Finds the MCP server or agent that a config belongs to, and the addresses that it gives to clients.
//!
//! Only the name and the content of a config count. The registry serves an entry regardless of its attributes, and the
//! exports of Nacos omit the tags.

use serde_json::Value;

use super::promotion::{SummaryVersions, needs_registered_providers};
use super::{JsonObject, agent, array_field, mcp, string_field};
use crate::archive::ConfigDescriptor;
use crate::model::{NamespaceId, ServiceKey, address};

/// Maximum size of a summary whose name is indexed, in bytes: about 10,000 versions. Any user who may write configs can
/// store a larger one, which would delay subsequent changes.
const SUMMARY_BYTES_MAX: usize = 1 << 20;

/// A kind of entry that is stored as configs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntryKind {
    /// An MCP server.
    McpServer,
    /// An A2A agent.
    Agent,
}

impl EntryKind {
    /// Both kinds.
    pub const ALL: [EntryKind; 2] = [EntryKind::McpServer, EntryKind::Agent];

    /// The name of the kind in messages.
    pub fn label(self) -> &'static str {
        match self {
            EntryKind::McpServer => "MCP server",
            EntryKind::Agent => "agent",
        }
    }

    /// The pattern that selects only the entry of this kind with that name. No Data ID contains a slash.
    pub fn qualified_name(self, name: &str) -> String {
        match self {
            EntryKind::McpServer => format!("mcp/{name}"),
            EntryKind::Agent => format!("agent/{name}"),
        }
    }

    /// Whether a text has the form of a [qualified name](EntryKind::qualified_name).
    pub fn is_qualified_name(text: &str) -> bool {
        matches!(text.split_once('/'), Some(("mcp" | "agent", name)) if !name.is_empty())
    }

    /// The config group of the summaries.
    pub fn summary_group(self) -> &'static str {
        match self {
            EntryKind::McpServer => mcp::MCP_SUMMARY_GROUP,
            EntryKind::Agent => agent::AGENT_SUMMARY_GROUP,
        }
    }
}

/// Identifies the configs of an MCP server or agent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryId {
    /// MCP server or agent.
    pub kind: EntryKind,
    /// The start of its Data IDs: the UUID of an MCP server, or the encoded name of an agent.
    pub id: String,
}

impl EntryId {
    /// The entry whose summary would have this name.
    pub fn of_summary(group: &str, data_id: &str) -> Option<EntryId> {
        let (kind, id) = match group {
            mcp::MCP_SUMMARY_GROUP => (EntryKind::McpServer, mcp::parse_summary_data_id(data_id)?),
            agent::AGENT_SUMMARY_GROUP => (EntryKind::Agent, data_id),
            _ => return None,
        };
        let id = id.to_owned();
        Some(EntryId { kind, id })
    }

    /// Data ID of the summary.
    pub fn summary_data_id(&self) -> String {
        match self.kind {
            EntryKind::McpServer => mcp::summary_data_id(&self.id),
            EntryKind::Agent => self.id.clone(),
        }
    }

    /// Group and Data ID of the specification or the card of a version.
    pub fn version_config(&self, version: &str) -> (&'static str, String) {
        match self.kind {
            EntryKind::McpServer => (mcp::MCP_SERVER_GROUP, mcp::version_data_id(&self.id, version)),
            EntryKind::Agent => (agent::AGENT_CARD_GROUP, format!("{}-{version}", self.id)),
        }
    }
}

/// The part of an MCP server or agent that a config stores.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryPart {
    /// The MCP server or agent.
    pub entry: EntryId,
    /// The name of the entry, if the content has it. Tools and resources do not.
    pub name: Option<String>,
    /// The version; `None` for the summary.
    pub version: Option<String>,
}

impl EntryPart {
    /// Whether the configs of a group can be parts of entries.
    pub fn is_possible_in(group: &str) -> bool {
        let groups = [
            mcp::MCP_SUMMARY_GROUP,
            mcp::MCP_SERVER_GROUP,
            mcp::MCP_TOOLS_GROUP,
            mcp::MCP_RESOURCES_GROUP,
            agent::AGENT_SUMMARY_GROUP,
            agent::AGENT_CARD_GROUP,
        ];
        groups.contains(&group)
    }

    /// Classifies a config; `None` for an ordinary one.
    pub fn of(group: &str, data_id: &str, content: &str) -> Option<EntryPart> {
        if group == agent::AGENT_CARD_GROUP {
            return EntryPart::of_card(content);
        }

        if let Some(entry) = EntryId::of_summary(group, data_id) {
            let name = Some(SummaryVersions::parse(content)?.name);
            let version = None;
            return Some(EntryPart { entry, name, version });
        }

        // The ID of a server whose configs were written by hand need not be a UUID.
        let server = parse_specification(group, content).unwrap_or_default();
        let by_content = mcp::specification_version(&server)
            .and_then(|version| Some((data_id.strip_suffix(&mcp::version_data_id("", version))?, version)));
        let (id, version) = by_content.or_else(|| mcp::parse_version_config_key(group, data_id))?;
        Some(EntryPart {
            entry: EntryId {
                kind: EntryKind::McpServer,
                id: id.to_owned(),
            },
            name: string_field(&server, "name").map(str::to_owned),
            version: Some(version.to_owned()),
        })
    }

    fn of_card(content: &str) -> Option<EntryPart> {
        let card = parse_card(content)?;
        let name = string_field(&card, "name")?;
        Some(EntryPart {
            entry: EntryId {
                kind: EntryKind::Agent,
                id: agent::encode_agent_name(name),
            },
            name: Some(name.to_owned()),
            version: Some(string_field(&card, "version")?.to_owned()),
        })
    }
}

/// The name under which clients find the MCP server with this summary; `None` for any other config.
///
/// IMPORTANT: the state machine uses this to keep names unique. Changing it needs a new feature level.
pub fn mcp_server_name(group: &str, data_id: &str, content: &[u8]) -> Option<Box<str>> {
    if group != mcp::MCP_SUMMARY_GROUP || content.len() > SUMMARY_BYTES_MAX {
        return None;
    }
    mcp::parse_summary_data_id(data_id)?;
    mcp::McpServerSummary::parse(content).map(|summary| summary.name().into())
}

/// The addresses that a config itself contains: the URLs of an agent card, or the fixed addresses of an MCP server
/// version. Unlike a reference to a service, they stay the same in a copy.
pub fn own_addresses(group: &str, content: &str) -> Vec<String> {
    if group == agent::AGENT_CARD_GROUP {
        let card = parse_card(content).unwrap_or_default();
        let interfaces = array_field(&card, "supportedInterfaces").iter();
        let urls = interfaces.filter_map(|interface| interface["url"].as_str());
        return urls.map(str::to_owned).collect();
    }

    let server = parse_specification(group, content).unwrap_or_default();
    let backend = mcp::direct_address(&server).map(|(host, port)| address::join_host_port(&host, port));

    let remote = server.get("remoteServerConfig").and_then(Value::as_object);
    let frontends = remote.map_or(&[][..], |remote| array_field(remote, "frontEndpointConfigList"));
    let frontends = frontends
        .iter()
        .filter(|frontend| frontend["endpointType"] == "DIRECT")
        .filter_map(|frontend| frontend["endpointData"].as_str());

    let remotes = array_field(&server, "remotes").iter();
    let remotes = remotes.filter_map(|remote| remote["url"].as_str());
    let others = frontends.chain(remotes).map(str::to_owned);
    backend.into_iter().chain(others).collect()
}

/// Gives a config of an agent its tag and application name, which the exports of Nacos omit. Commands that see no contents
/// recognize an agent by them.
pub fn restore_agent_tag(about: &mut ConfigDescriptor, content: &str) {
    let tag = match about.group.as_str() {
        agent::AGENT_SUMMARY_GROUP => agent::AGENT_TAG,
        agent::AGENT_CARD_GROUP => agent::CARD_TAG,
        _ => return,
    };
    let Some(name) = EntryPart::of(&about.group, &about.data_id, content).and_then(|part| part.name) else {
        return;
    };

    let attributes = &mut about.attributes;
    if attributes.tags.iter().all(|own| **own != *tag) {
        attributes.tags.push(tag.into());
    }
    if attributes.app_name.is_empty() {
        attributes.app_name = name.into();
    }
}

/// The service in which the applications that run the version in this config register. `None` if the version does not
/// have such a service to itself.
pub fn provider_service(namespace: &NamespaceId, group: &str, content: &str) -> Option<ServiceKey> {
    if group == agent::AGENT_CARD_GROUP {
        let card = EntryPart::of_card(content)?;
        let service = agent::service_name(&card.name?, &card.version?);
        return Some(ServiceKey::new(namespace, agent::AGENT_ENDPOINT_GROUP, &service));
    }

    let mut server = parse_specification(group, content).filter(|_| needs_registered_providers(content))?;
    mcp::relocate_specification(&mut server, None, namespace);
    let service = mcp::backend_service_ref(&server)?;
    let namespace = NamespaceId::new(&service.namespace);
    Some(ServiceKey::new(&namespace, &service.group, &service.service))
}

fn parse_card(content: &str) -> Option<JsonObject> {
    agent::normalize_card(serde_json::from_str(content).ok()?).ok()
}

fn parse_specification(group: &str, content: &str) -> Option<JsonObject> {
    if group != mcp::MCP_SERVER_GROUP {
        return None;
    }
    serde_json::from_str(content).ok()
}
