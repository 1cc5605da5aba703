//! Queries for the names of MCP servers.

use super::Reader;
use crate::config::batch::{BatchStep, BatchStepError};
use crate::config::{Publish, VersionSelector};
use crate::model::{ConfigKey, NamespaceId};
use crate::state::mcp_names::{NameChanges, name_in};

impl Reader {
    /// The summary configs of the MCP servers with this name. Only data from below feature level 9 can have several.
    pub fn mcp_summaries_named(&self, namespace: &NamespaceId, name: &str) -> Vec<ConfigKey> {
        let view = self.view.load();
        let names = view.mcp_names.read();
        names.summaries(namespace, name).cloned().collect()
    }

    /// Whether a publish would give an MCP server the name of another one. `pending` has the uncommitted changes.
    pub(in crate::state) fn takes_mcp_name(&self, pending: &NameChanges, publish: &Publish) -> bool {
        let Some(name) = name_in(&publish.key, Some(&publish.content)) else {
            return false;
        };
        let view = self.view.load();
        let names = view.mcp_names.read();
        publish.version == VersionSelector::Stable && names.is_taken(&[pending], &publish.key, &name)
    }

    /// Like [`Reader::takes_mcp_name`], for a batch. The error has the position of the step.
    pub(in crate::state) fn check_mcp_names(
        &self,
        pending: &NameChanges,
        steps: &[BatchStep],
    ) -> Result<(), (usize, BatchStepError)> {
        let view = self.view.load();
        let taken = view.mcp_names.read().first_taken_in_batch(pending, steps);
        taken.map_or(Ok(()), |position| Err((position, BatchStepError::NameTaken)))
    }

    pub(in crate::state) fn set_mcp_names(&self, changes: NameChanges) {
        let view = self.view.load();
        for (key, name) in changes {
            view.mcp_names.write().set(key, name);
        }
    }
}
