//! Finds the MCP servers and agents that configs belong to.

use std::collections::{BTreeMap, BTreeSet};

use crate::ai::promotion::name_pattern;
use crate::config::plan::DesiredConfig;
use client::{Client, ClientError, ListedConfig, Result};
use domain::ai::promotion::{SummaryVersions, needs_registered_providers};
use domain::ai::{JsonObject, agent, mcp, string_field};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EntryKind {
    McpServer,
    Agent,
}

impl EntryKind {
    pub(super) fn label(self) -> &'static str {
        match self {
            EntryKind::McpServer => "MCP server",
            EntryKind::Agent => "agent",
        }
    }

    /// The pattern that selects only the entry of this kind with that name. No Data ID contains a slash.
    pub(super) fn qualified_name(self, name: &str) -> String {
        match self {
            EntryKind::McpServer => format!("mcp/{name}"),
            EntryKind::Agent => format!("agent/{name}"),
        }
    }

    pub(super) fn summary_group(self) -> &'static str {
        match self {
            EntryKind::McpServer => mcp::MCP_SUMMARY_GROUP,
            EntryKind::Agent => agent::AGENT_SUMMARY_GROUP,
        }
    }
}

/// An MCP server or agent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    pub(super) kind: EntryKind,
    /// The start of its Data IDs: the UUID of an MCP server, or the encoded name of an agent.
    pub(super) id: String,
}

/// The summary of an entry in one namespace.
#[derive(Clone)]
pub(super) struct StoredSummary {
    pub(super) entry: Entry,
    pub(super) content: String,
    pub(super) versions: SummaryVersions,
}

impl StoredSummary {
    pub(super) async fn read(
        client: &mut Client,
        namespace: &str,
        entry: &Entry,
    ) -> Result<Option<StoredSummary>> {
        let data_id = match entry.kind {
            EntryKind::McpServer => mcp::summary_data_id(&entry.id),
            EntryKind::Agent => entry.id.clone(),
        };
        let config = client
            .get_config((namespace, entry.kind.summary_group(), &data_id))
            .await?;
        Ok(config.and_then(|config| {
            Some(StoredSummary {
                entry: entry.clone(),
                versions: SummaryVersions::parse(&config.content)?,
                content: config.content,
            })
        }))
    }

    /// Whether applications release the latest version, or provide its addresses.
    pub(super) async fn is_registered_by_applications(
        &self,
        client: &mut Client,
        namespace: &str,
    ) -> Result<bool> {
        let Some(version) = self.versions.latest.as_ref().or(self.versions.offline.last()) else {
            return Ok(false);
        };
        let (group, data_id) = match self.entry.kind {
            EntryKind::McpServer => (
                mcp::MCP_SERVER_GROUP,
                mcp::version_data_id(&self.entry.id, version),
            ),
            EntryKind::Agent => (
                agent::AGENT_CARD_GROUP,
                agent::card_data_id(&self.versions.name, version),
            ),
        };
        let latest = client
            .get_config((namespace, group, &data_id))
            .await?
            .unwrap_or_default();
        if self.entry.kind == EntryKind::McpServer {
            return Ok(needs_registered_providers(&latest.content));
        }
        let mut tags = latest.attributes.tags.split(',');
        Ok(tags.any(|tag| tag == agent::RELEASED_BY_APPLICATION_TAG)
            || self.has_agent_endpoints(client, namespace).await?)
    }

    /// The cards that Nacos or rnacos 0.7 have stored do not say who has released them.
    async fn has_agent_endpoints(&self, client: &mut Client, namespace: &str) -> Result<bool> {
        let prefix = agent::service_name(&self.versions.name, "");
        let services = match client.services(namespace, &prefix).await {
            // Permissions for configs and for services are granted separately.
            Err(ClientError::NotAllowed(_)) => Vec::new(),
            services => services?,
        };
        Ok(services
            .iter()
            .any(|service| service.group == agent::AGENT_ENDPOINT_GROUP && service.name.starts_with(&prefix)))
    }
}

/// The entries of the target namespace.
#[derive(Default)]
pub(super) struct TargetEntries {
    /// Sorted by ID, and read when they are first needed.
    mcp_servers: Option<Vec<StoredSummary>>,
}

impl TargetEntries {
    /// The entry that clients get under the name of `source`, or else the one with its ID, which was renamed.
    pub(super) async fn find(
        &mut self,
        client: &mut Client,
        namespace: &str,
        source: &StoredSummary,
    ) -> Result<Option<StoredSummary>> {
        if source.entry.kind == EntryKind::McpServer {
            if self.mcp_servers.is_none() {
                self.mcp_servers = Some(read_summaries(client, namespace, EntryKind::McpServer).await?);
            }
            let mut servers = self.mcp_servers.iter().flatten();
            if let Some(namesake) = servers.find(|server| server.versions.name == source.versions.name) {
                return Ok(Some(namesake.clone()));
            }
        }
        StoredSummary::read(client, namespace, &source.entry).await
    }
}

async fn read_summaries(client: &mut Client, namespace: &str, kind: EntryKind) -> Result<Vec<StoredSummary>> {
    let mut summaries = Vec::new();
    let listed = client.configs(namespace, kind.summary_group(), "").await?;
    for config in listed
        .iter()
        .filter(|config| config.group == kind.summary_group())
    {
        if let Some(entry) = entry_of_summary(&config.group, &config.data_id) {
            summaries.extend(StoredSummary::read(client, namespace, &entry).await?);
        }
    }
    Ok(summaries)
}

/// The configs of the MCP servers and agents whose names match a pattern. Their Data IDs need not contain the name.
pub(crate) async fn configs_of_matching_entries(
    client: &mut Client,
    namespace: &str,
    pattern: &str,
) -> Result<Vec<ListedConfig>> {
    let wanted = name_pattern(pattern);
    let mut found = Vec::new();
    for kind in [EntryKind::McpServer, EntryKind::Agent] {
        let summaries = read_summaries(client, namespace, kind).await?;
        let matches = |summary: &&StoredSummary| {
            let name = &summary.versions.name;
            wanted.matches(name) || kind.qualified_name(name) == pattern
        };
        for StoredSummary { entry, versions, .. } in summaries.iter().filter(matches) {
            let cards = versions
                .online
                .iter()
                .map(|version| agent::card_data_id(&versions.name, version));
            let cards = BTreeSet::from_iter(cards);
            let is_part = |config: &ListedConfig| match config.group.as_str() {
                agent::AGENT_CARD_GROUP => {
                    kind == EntryKind::Agent && cards.contains(config.data_id.as_str())
                }
                group => {
                    entry_of_summary(group, &config.data_id)
                        .or_else(|| mcp_version(group, &config.data_id).map(|(entry, _)| entry))
                        .as_ref()
                        == Some(entry)
                }
            };
            found.extend(
                client
                    .configs(namespace, "", &entry.id)
                    .await?
                    .into_iter()
                    .filter(is_part),
            );
        }
    }
    Ok(found)
}

/// Separates the configs of each MCP server and agent from the ordinary ones, which are returned first.
pub(super) fn group_by_entry(
    configs: Vec<DesiredConfig>,
) -> (Vec<DesiredConfig>, BTreeMap<Entry, Vec<DesiredConfig>>) {
    let mut ordinary = Vec::new();
    let mut entries = BTreeMap::<_, Vec<_>>::new();
    for config in configs {
        let entry = entry_of_summary(&config.group, &config.data_id);
        match entry.or_else(|| entry_and_version(&config).map(|(entry, _)| entry)) {
            Some(entry) => entries.entry(entry).or_default().push(config),
            None => ordinary.push(config),
        }
    }
    (ordinary, entries)
}

/// The version of an MCP server or agent that a config stores; `None` for a summary.
pub(super) fn version_of_config(config: &DesiredConfig) -> Option<String> {
    entry_and_version(config).map(|(_, version)| version)
}

fn entry_of_summary(group: &str, data_id: &str) -> Option<Entry> {
    let (kind, id) = match group {
        mcp::MCP_SUMMARY_GROUP => (EntryKind::McpServer, mcp::parse_summary_data_id(data_id)?),
        agent::AGENT_SUMMARY_GROUP => (EntryKind::Agent, data_id),
        _ => return None,
    };
    let id = id.to_owned();
    Some(Entry { kind, id })
}

fn entry_and_version(config: &DesiredConfig) -> Option<(Entry, String)> {
    if config.group != agent::AGENT_CARD_GROUP {
        return mcp_version(&config.group, &config.data_id);
    }
    let card: JsonObject = serde_json::from_str(&config.content).ok()?;
    let entry = Entry {
        kind: EntryKind::Agent,
        id: agent::encode_agent_name(string_field(&card, "name")?),
    };
    Some((entry, string_field(&card, "version")?.to_owned()))
}

fn mcp_version(group: &str, data_id: &str) -> Option<(Entry, String)> {
    let (id, version) = mcp::parse_version_config_key(group, data_id)?;
    let entry = Entry {
        kind: EntryKind::McpServer,
        id: id.to_owned(),
    };
    Some((entry, version.to_owned()))
}
