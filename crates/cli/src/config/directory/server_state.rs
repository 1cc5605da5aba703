//! The configs of a namespace, and what the server knows about how they were published.

use std::collections::HashMap;

use crate::inheritance::warn_if_child;
use crate::{Context, Failure};
use client::ListedConfig;
use domain::ai::agent::{AGENT_CARD_GROUP, AGENT_SUMMARY_GROUP};
use domain::config::push::ConfigRevision;

/// A namespace as a pull or a push finds it.
pub(in crate::config) struct ServerState {
    pub(in crate::config) configs: Vec<ListedConfig>,
    pub(in crate::config) tracking: Tracking,
}

/// What decides the conflicts of a push.
pub(in crate::config) enum Tracking {
    /// The server does. These are its revisions by GROUP/DATA_ID.
    Revisions(HashMap<String, ConfigRevision>),
    /// The state file does, because the server is not rnacos.
    StateFile,
}

impl ServerState {
    pub(in crate::config) async fn fetch(
        context: &mut Context,
        namespace: &str,
    ) -> Result<ServerState, Failure> {
        let client = &mut context.client;
        warn_if_child(client, namespace).await?;
        // IMPORTANT: the revisions are read first. In the other order, a directory could record or adopt the revision of
        // a concurrent change that it has not seen.
        let tracking = match client.config_revisions(namespace).await? {
            Some(list) => {
                let name =
                    |revision: &ConfigRevision| format!("{}/{}", revision.group_name, revision.data_id);
                let revisions = list.revisions.into_iter();
                Tracking::Revisions(revisions.map(|revision| (name(&revision), revision)).collect())
            }
            None => Tracking::StateFile,
        };

        let mut configs = client.configs_with_attributes(namespace).await?;
        // Only its attributes show whether a config stores an agent, and the lists of Nacos do not have them.
        for config in &mut configs {
            let may_be_agent = [AGENT_SUMMARY_GROUP, AGENT_CARD_GROUP].contains(&config.group.as_str());
            if may_be_agent && config.attributes.is_none() {
                let stored = client
                    .get_config((namespace, &config.group, &config.data_id))
                    .await?;
                config.attributes = stored.map(|stored| Box::new(stored.attributes));
            }
        }
        Ok(ServerState { configs, tracking })
    }
}

impl Tracking {
    /// The latest change of a config, if the server has recorded it.
    pub(super) fn revision(&self, group: &str, data_id: &str) -> Option<&ConfigRevision> {
        match self {
            Tracking::Revisions(revisions) => revisions.get(&format!("{group}/{data_id}")),
            Tracking::StateFile => None,
        }
    }

    /// The deletions that a push may not revert.
    pub(super) fn deletions(&self) -> Vec<&ConfigRevision> {
        let Tracking::Revisions(revisions) = self else {
            return Vec::new();
        };
        let mut deletions = Vec::from_iter(revisions.values().filter(|revision| revision.md5.is_none()));
        deletions.sort_by_key(|revision| (&revision.group_name, &revision.data_id));
        deletions
    }
}
