//! The names of the MCP servers, which are unique within a namespace.
//!
//! The Data IDs of a server contain its ID, while clients find it by the name in its summary. A second summary with that
//! name would hide the first, so it is rejected here, where every way to write a config ends. Older data can contain
//! such duplicates. They can still be changed and deleted.

use std::collections::{BTreeMap, BTreeSet};

use crate::ai::entries::mcp_server_name;
use crate::ai::mcp::MCP_SUMMARY_GROUP;
use crate::config::batch::BatchStep;
use crate::model::{ConfigKey, NamespaceId};

/// The new name of each changed summary; `None` if it was deleted, or has no name.
pub(super) type NameChanges = BTreeMap<ConfigKey, Option<Box<str>>>;

/// An index of the stored summaries. It is derived from the configs.
#[derive(Debug, Default)]
pub(super) struct McpNames {
    by_name: BTreeMap<(NamespaceId, Box<str>), BTreeSet<ConfigKey>>,
    by_key: BTreeMap<ConfigKey, Box<str>>,
}

/// The name that a config gives to an MCP server. `content` is `None` for a deleted config.
pub(super) fn name_in(key: &ConfigKey, content: Option<&[u8]>) -> Option<Box<str>> {
    mcp_server_name(key.group(), key.data_id(), content?)
}

impl McpNames {
    pub(super) fn set(&mut self, key: ConfigKey, name: Option<Box<str>>) {
        if let Some(before) = self.by_key.remove(&key) {
            let place = (key.namespace_id(), before);
            let keys = self.by_name.entry(place.clone()).or_default();
            keys.remove(&key);
            if keys.is_empty() {
                self.by_name.remove(&place);
            }
        }
        if let Some(name) = name {
            let keys = self
                .by_name
                .entry((key.namespace_id(), name.clone()))
                .or_default();
            keys.insert(key.clone());
            self.by_key.insert(key, name);
        }
    }

    /// The summaries with this name.
    pub(super) fn summaries(&self, namespace: &NamespaceId, name: &str) -> impl Iterator<Item = &ConfigKey> {
        self.by_name
            .get(&(namespace.clone(), name.into()))
            .into_iter()
            .flatten()
    }

    /// The position of the first step that leaves a server with the name of another one. Only the result of the whole
    /// batch counts, so a batch can replace a server with a namesake.
    pub(super) fn first_taken_in_batch(&self, pending: &NameChanges, steps: &[BatchStep]) -> Option<usize> {
        let changes_summary =
            |step: &&BatchStep| step.key().group() == MCP_SUMMARY_GROUP && step.gray_name().is_none();
        let mut batch = NameChanges::new();
        for step in steps.iter().filter(changes_summary) {
            let content = step.as_publish().map(|publish| &*publish.content);
            batch.insert(step.key().clone(), name_in(step.key(), content));
        }
        if batch.is_empty() {
            return None;
        }

        steps.iter().position(|step| match batch.get(step.key()) {
            Some(Some(name)) => self.is_taken(&[pending, &batch], step.key(), name),
            _ => false,
        })
    }

    /// Whether `key` gets a name that another server has. `layers` are changes on top of the index, oldest first. The first one precedes the change that is checked.
    pub(super) fn is_taken(&self, layers: &[&NameChanges], key: &ConfigKey, name: &str) -> bool {
        let has_name = |layers: &[&NameChanges], key: &ConfigKey| {
            let changed = layers.iter().rev().find_map(|layer| layer.get(key));
            changed
                .map_or_else(|| self.by_key.get(key), Option::as_ref)
                .is_some_and(|found| **found == *name)
        };
        if has_name(&layers[..1], key) {
            return false;
        }

        let namespace = key.namespace_id();
        let changed = layers.iter().flat_map(|layer| layer.iter());
        let changed = changed
            .filter(|(other, found)| found.as_deref() == Some(name) && other.namespace() == key.namespace());
        let mut candidates = self
            .summaries(&namespace, name)
            .chain(changed.map(|(other, _)| other));
        candidates.any(|other| other != key && has_name(layers, other))
    }
}
