//! Skips an MCP server whose name the other registry uses for another one. Each registry keeps its own server.

use client::Client;
use migration::item::{Config, Item};
use migration::mcp_namesakes::remote_name_conflict;
use migration::sync::{Comparison, Snapshot};

use crate::follow::RegistrySync;
use crate::follow::error::Result;
use crate::follow::key_format::config_path;
use crate::follow::loops::worker::SyncWorker;
use domain::ai::entries::EntryPart;
use domain::ai::mcp::{MCP_SUMMARY_GROUP, parse_summary_data_id};
use domain::follow::{ItemWrite, SyncKey};
use domain::model::{ConfigKey, NamespaceId};
use rnacos_service::config::ai_copies::IncomingPart;

impl RegistrySync {
    /// Names the MCP servers of some namespaces that the last comparison on this node has skipped.
    pub(super) fn describe_mcp_namesakes(&self, includes: impl Fn(&NamespaceId) -> bool) -> Vec<String> {
        let skipped = self.mcp_namesakes.lock();
        let included = skipped.iter().filter(|(key, _)| includes(&key.namespace_id()));
        included
            .map(|(key, reason)| format!("config {}: {reason}", config_path(key)))
            .collect()
    }
}

impl SyncWorker {
    /// Forgets the skipped servers that no longer exist on either side.
    pub(super) fn forget_mcp_namesakes(&self, is_listed: impl Fn(&SyncKey) -> bool) {
        let mut skipped = self.dependencies.follow.mcp_namesakes.lock();
        skipped.retain(|key, _| is_listed(&SyncKey::Config(key.clone())));
    }

    /// Whether a config belongs to a skipped server, so that only one side is expected to have it.
    pub(in crate::follow) fn is_part_of_mcp_namesake(&self, key: &ConfigKey) -> bool {
        let is_its_summary = |summary: &ConfigKey| {
            let id = parse_summary_data_id(summary.data_id());
            summary.namespace_id() == key.namespace_id()
                && id.is_some_and(|id| key.data_id().starts_with(&format!("{id}-")))
        };
        let skipped = self.dependencies.follow.mcp_namesakes.lock();
        EntryPart::is_possible_in(key.group()) && skipped.keys().any(is_its_summary)
    }

    /// Whether the write that a comparison asks for would give a registry two MCP servers with one name.
    pub(super) async fn skips_mcp_namesake(
        &self,
        client: &mut Client,
        comparison: &Comparison,
    ) -> Result<bool> {
        let SyncKey::Config(key) = &comparison.key else {
            return Ok(false);
        };
        let writes = &comparison.decision.writes;
        let takes_remote = matches!(writes.local, Some(ItemWrite::Create | ItemWrite::Update(_)));

        let mut conflict = None;
        if takes_remote && let Some(remote) = config_of(comparison.items.remote.as_ref()) {
            let state = &self.dependencies.configs.state;
            let incoming = IncomingPart::new(state, key, &remote.attributes.app, &remote.content);
            conflict = incoming.and_then(|incoming| incoming.name_conflict());
        } else if writes.remote == Some(ItemWrite::Create)
            && let Some(local) = config_of(comparison.items.local.as_ref())
        {
            conflict = remote_name_conflict(client, local).await?;
        }

        if key.group() == MCP_SUMMARY_GROUP {
            let mut skipped = self.dependencies.follow.mcp_namesakes.lock();
            match &conflict {
                Some(reason) => skipped.insert(key.clone(), reason.clone()),
                None => skipped.remove(key),
            };
        }
        Ok(conflict.is_some())
    }
}

fn config_of(snapshot: Option<&Snapshot>) -> Option<&Config> {
    match &snapshot?.item {
        Item::Config(config) => Some(config),
        _ => None,
    }
}
