//! Finds the MCP servers and agents that configs belong to.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::plan::DesiredConfig;
use client::{Client, ClientError, Config, ListedConfig, Result};
use domain::ai::entries::{EntryId, EntryKind, EntryPart, own_addresses};
use domain::ai::promotion::{SummaryVersions, needs_registered_providers};
use domain::ai::{agent, mcp};
use domain::config::Pattern;
use domain::model::NamespaceId;

/// The summary of an entry in one namespace.
#[derive(Clone)]
pub(super) struct StoredSummary {
    pub(super) entry: EntryId,
    pub(super) content: String,
    pub(super) versions: SummaryVersions,
}

impl StoredSummary {
    pub(super) fn parse(entry: &EntryId, content: String) -> Option<StoredSummary> {
        Some(StoredSummary {
            entry: entry.clone(),
            versions: SummaryVersions::parse(&content)?,
            content,
        })
    }

    pub(super) async fn read(
        client: &mut Client,
        namespace: &str,
        entry: &EntryId,
    ) -> Result<Option<StoredSummary>> {
        let data_id = entry.summary_data_id();
        let config = client
            .get_config((namespace, entry.kind.summary_group(), &data_id))
            .await?;
        Ok(config.and_then(|config| StoredSummary::parse(entry, config.content)))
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
        let (group, data_id) = self.entry.version_config(version);
        let latest = client
            .get_config((namespace, group, &data_id))
            .await?
            .unwrap_or_default();
        if self.entry.kind == EntryKind::McpServer {
            return Ok(needs_registered_providers(&latest.content));
        }
        Ok(is_card_of_application(&latest) || self.has_agent_endpoints(client, namespace).await?)
    }

    /// The addresses in the config of the latest version.
    pub(super) async fn latest_addresses(&self, client: &mut Client, namespace: &str) -> Result<Vec<String>> {
        let Some(version) = &self.versions.latest else {
            return Ok(Vec::new());
        };
        let (group, data_id) = self.entry.version_config(version);
        let latest = client
            .get_config((namespace, group, &data_id))
            .await?
            .unwrap_or_default();
        Ok(own_addresses(group, &latest.content))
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
            let name = &source.versions.name;
            let namesakes = self
                .mcp_servers
                .iter()
                .flatten()
                .filter(|server| server.versions.name == *name);
            // Old data can have a copy from another namespace beside the server that was created in this one.
            let own_id = mcp::derive_server_id(NamespaceId::new(namespace).as_str(), name);
            if let Some(namesake) = namesakes.min_by_key(|server| server.entry.id != own_id) {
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
        if let Some(entry) = EntryId::of_summary(&config.group, &config.data_id) {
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
    let wanted = Pattern::contains_or_blur(pattern);
    let mut found = Vec::new();
    for kind in EntryKind::ALL {
        let summaries = read_summaries(client, namespace, kind).await?;
        let matches = |summary: &&StoredSummary| {
            let name = &summary.versions.name;
            wanted.matches(name) || kind.qualified_name(name) == pattern
        };
        for StoredSummary { entry, versions, .. } in summaries.iter().filter(matches) {
            let cards = BTreeSet::from_iter(versions.all().map(|version| entry.version_config(version).1));
            let is_part = |config: &ListedConfig| match config.group.as_str() {
                agent::AGENT_CARD_GROUP => {
                    kind == EntryKind::Agent && cards.contains(config.data_id.as_str())
                }
                group => {
                    let of_version = || Some(EntryPart::of(group, &config.data_id, "")?.entry);
                    EntryId::of_summary(group, &config.data_id)
                        .or_else(of_version)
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
) -> (Vec<DesiredConfig>, BTreeMap<EntryId, Vec<DesiredConfig>>) {
    let mut ordinary = Vec::new();
    let mut entries = BTreeMap::<_, Vec<_>>::new();
    for config in configs {
        match EntryPart::of(&config.group, &config.data_id, &config.content) {
            Some(part) => entries.entry(part.entry).or_default().push(config),
            None => ordinary.push(config),
        }
    }
    (ordinary, entries)
}

/// Whether a config is an agent card that an SDK has released.
pub(super) fn is_card_of_application(config: &Config) -> bool {
    let mut tags = config.attributes.tags.split(',');
    tags.any(|tag| tag == agent::RELEASED_BY_APPLICATION_TAG)
}
