//! Chooses among MCP servers with one name. Only data from below feature level 9 has them, usually because a copy from
//! another namespace was stored beside the server that runs.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::{IndexedMcpServer, McpIndex};
use domain::ai::entries::provider_service;
use domain::ai::mcp::{self, McpServerSummary};
use domain::config::Entry;
use domain::model::{ConfigKey, NamespaceId};

impl McpIndex {
    /// The summaries with this name.
    pub(super) fn namesakes(&self, namespace: &NamespaceId, name: &str) -> Vec<Arc<Entry>> {
        let keys = self.state.mcp_summaries_named(namespace, name);
        keys.iter().filter_map(|key| self.state.get(key)).collect()
    }

    /// The summary that clients get: the one with providers, or else the one that was created in this namespace, or else
    /// the oldest.
    pub(super) fn served_namesake(&self, mut namesakes: Vec<Arc<Entry>>, name: &str) -> Option<Arc<Entry>> {
        if namesakes.len() < 2 {
            return namesakes.pop();
        }
        namesakes.into_iter().max_by_key(|summary| {
            let own_id = mcp::derive_server_id(summary.key.namespace(), name);
            let is_original = summary.key.data_id() == mcp::summary_data_id(&own_id);
            (
                self.running_version_count(summary),
                is_original,
                Reverse(summary.id),
            )
        })
    }

    /// A hidden server with this name that has a version which `served` does not. After a restart, neither has providers
    /// until these have registered again.
    pub(in crate::ai) fn namesake_with_version(
        &self,
        served: &IndexedMcpServer,
        version: &str,
    ) -> Option<IndexedMcpServer> {
        if served.summary.version_state(version).is_some() {
            return None;
        }
        let namesakes = self.namesakes(&served.entry.key.namespace_id(), served.summary.name());
        namesakes.into_iter().find_map(|entry| {
            let summary = McpServerSummary::parse(&entry.content)?;
            summary.version_state(version)?;
            Some(IndexedMcpServer { entry, summary })
        })
    }

    fn running_version_count(&self, summary: &Entry) -> usize {
        let id = mcp::parse_summary_data_id(summary.key.data_id()).unwrap_or_default();
        let namespace = summary.key.namespace_id();
        let is_running = |version: &&str| {
            let data_id = mcp::version_data_id(id, version);
            self.has_providers(&ConfigKey::new(&namespace, mcp::MCP_SERVER_GROUP, &data_id))
        };
        let summary = McpServerSummary::parse(&summary.content).unwrap_or_default();
        summary.versions().filter(is_running).count()
    }

    /// Whether a config stores a version of an MCP server or agent for which providers are registered.
    pub(in crate::ai) fn has_providers(&self, key: &ConfigKey) -> bool {
        let service = self.state.get(key).and_then(|config| {
            provider_service(
                &key.namespace_id(),
                key.group(),
                str::from_utf8(&config.content).ok()?,
            )
        });
        service.is_some_and(|service| {
            self.discovery
                .with_registry(|registry, _| registry.has_instances(&service))
        })
    }

    /// Returns a notice for each MCP server that is hidden by another one with its name.
    pub(in crate::ai) fn describe_duplicates(&self) -> Vec<String> {
        let mut notices = Vec::new();
        for (namespace, name) in self.duplicate_names() {
            let namesakes = self.namesakes(&namespace, &name);
            let Some(served) = self.served_namesake(namesakes.clone(), &name) else {
                continue;
            };
            let served_id = mcp::parse_summary_data_id(served.key.data_id()).unwrap_or_default();
            let namespace = namespace.as_public_str();
            for hidden in namesakes.iter().filter(|summary| summary.key != served.key) {
                notices.push(format!(
                    "namespace {namespace} has several MCP servers named {name}, and clients get the one with the ID \
                     {served_id}: delete the other with `rnacos config rm {} -g {} -n {namespace}`",
                    hidden.key.data_id(),
                    mcp::MCP_SUMMARY_GROUP
                ));
            }
        }
        notices
    }

    fn duplicate_names(&self) -> BTreeSet<(NamespaceId, Box<str>)> {
        let names = self.names.read();
        let neighbors = names.by_name.iter().zip(names.by_name.iter().skip(1));
        neighbors
            .filter(|(one, next)| one.0 == next.0 && one.1 == next.1)
            .map(|((namespace, name, _), _)| (namespace.clone(), name.clone()))
            .collect()
    }
}
