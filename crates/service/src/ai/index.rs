//! Index of MCP servers by name, derived from the configs in which they are stored.

mod namesakes;

use std::collections::{BTreeSet, HashMap};
use std::ops::Bound;
use std::sync::Arc;

use parking_lot::RwLock;

use domain::access::VisibilityFilter;
use domain::ai::entries::mcp_server_name;
use domain::ai::mcp::{self, McpServerSummary};
use domain::config::batch::BatchStepPrecondition;
use domain::config::{Entry, Pattern, Query};
use domain::model::{ConfigKey, NamespaceId};
use domain::state::{Event, Reader};
use engine::discovery::Discovery;

/// Maximum number of deleted MCP server versions whose services await deletion. The services of additional
/// versions are left in place.
const DELETED_VERSIONS_MAX: usize = 10_000;

/// A stored MCP server.
pub(super) struct IndexedMcpServer {
    pub(super) entry: Arc<Entry>,
    pub(super) summary: McpServerSummary,
}

impl IndexedMcpServer {
    pub(super) fn id(&self) -> &str {
        mcp::parse_summary_data_id(self.entry.key.data_id()).unwrap_or_default()
    }

    pub(super) fn write_precondition(&self) -> BatchStepPrecondition {
        BatchStepPrecondition::Content(self.entry.md5)
    }
}

/// The names of all MCP servers.
#[derive(Debug)]
pub struct McpIndex {
    state: Arc<Reader>,
    discovery: Arc<Discovery>,
    names: RwLock<McpNameIndex>,
}

#[derive(Debug, Default)]
struct McpNameIndex {
    /// Namespace, server name, and Data ID of the server's summary config.
    by_name: BTreeSet<(NamespaceId, Box<str>, Box<str>)>,
    by_key: HashMap<ConfigKey, Box<str>>,
    /// Number of changes to MCP server summaries and versions so far.
    changes: u64,
    /// Namespace, name and version of recently deleted MCP server versions.
    deleted: BTreeSet<(NamespaceId, Box<str>, Box<str>)>,
}

impl McpIndex {
    /// Builds the index from the stored MCP servers. The caller must forward state changes to it.
    pub fn open(state: Arc<Reader>, discovery: Arc<Discovery>) -> McpIndex {
        let index = McpIndex {
            state,
            discovery,
            names: RwLock::default(),
        };
        index.reload();
        index
    }

    /// Updates the index from state change events.
    pub fn on_change(&self, events: &[Event]) {
        // Process version configs first: the summary config, which has the server name, may be deleted in the
        // same batch.
        for event in events {
            if let Event::ConfigChanged { key, .. } = event
                && key.group() == mcp::MCP_SERVER_GROUP
            {
                self.reindex_version(key);
            }
        }
        for event in events {
            match event {
                Event::ConfigChanged { key, .. } if key.group() == mcp::MCP_SUMMARY_GROUP => {
                    self.reindex(key)
                }
                Event::Reloaded { .. } => self.reload(),
                _ => {}
            }
        }
    }

    fn reload(&self) {
        let mut names = McpNameIndex {
            changes: self.change_count() + 1,
            ..McpNameIndex::default()
        };
        // Scan every namespace that has configs, including implicit ones, which were never created and are not in the
        // namespace list.
        for namespace in self.state.config_namespaces() {
            let query = Query {
                group: Pattern::Exact(mcp::MCP_SUMMARY_GROUP.into()),
                ..Query::all(namespace)
            };
            self.state
                .for_each(&query, &VisibilityFilter::allow_all(), |entry| {
                    names.set(&entry.key, server_name_from_summary(&entry))
                });
        }
        *self.names.write() = names;
    }

    fn reindex(&self, key: &ConfigKey) {
        let name = self
            .state
            .get(key)
            .and_then(|entry| server_name_from_summary(&entry));
        self.names.write().set(key, name);
    }

    fn reindex_version(&self, key: &ConfigKey) {
        let deleted = mcp::parse_version_data_id(key.data_id()).filter(|_| self.state.get(key).is_none());
        let mut names = self.names.write();
        names.changes += 1;
        if let Some((id, version)) = deleted.filter(|_| names.deleted.len() < DELETED_VERSIONS_MAX) {
            let summary = ConfigKey::new(
                &key.namespace_id(),
                mcp::MCP_SUMMARY_GROUP,
                &mcp::summary_data_id(id),
            );
            let name = names.by_key.get(&summary).cloned();
            names
                .deleted
                .extend(name.map(|name| (key.namespace_id(), name, version.into())));
        }
    }

    /// A counter that increases with each change of an MCP server.
    pub(super) fn change_count(&self) -> u64 {
        self.names.read().changes
    }

    /// Calls `left` for each deleted MCP server version and collects the results. Versions for which `left` returns
    /// `None` are no longer tracked.
    pub(super) fn collect_deleted_versions<T>(
        &self,
        left: impl Fn(&NamespaceId, &str, &str) -> Option<T>,
    ) -> Vec<T> {
        let mut deleted = std::mem::take(&mut self.names.write().deleted);
        let mut found = Vec::new();
        deleted.retain(|(namespace, name, version)| {
            left(namespace, name, version).map(|it| found.push(it)).is_some()
        });
        self.names.write().deleted.append(&mut deleted);
        found
    }

    /// Namespace and name of all MCP servers.
    pub(super) fn names(&self) -> Vec<(NamespaceId, Box<str>)> {
        let names = self.names.read();
        names
            .by_name
            .iter()
            .map(|(namespace, name, _)| (namespace.clone(), name.clone()))
            .collect()
    }

    /// The summary (version list) of an MCP server, with the config in which it is stored.
    pub(super) fn find(&self, namespace: &NamespaceId, name: &str) -> Option<IndexedMcpServer> {
        let entry = self.entry(namespace, name)?;
        let summary = McpServerSummary::parse(&entry.content)?;
        Some(IndexedMcpServer { entry, summary })
    }

    /// The summary config of the MCP server that clients get under this name. Every query calls this, so it parses
    /// nothing unless several servers have the name.
    pub(super) fn entry(&self, namespace: &NamespaceId, name: &str) -> Option<Arc<Entry>> {
        self.served_namesake(self.namesakes(namespace, name), name)
    }

    /// The summary (version list) of the MCP server with this ID.
    pub(super) fn find_by_id(&self, namespace: &NamespaceId, id: &str) -> Option<IndexedMcpServer> {
        self.summary(namespace, &mcp::summary_data_id(id))
    }

    fn summary(&self, namespace: &NamespaceId, data_id: &str) -> Option<IndexedMcpServer> {
        let entry = self
            .state
            .get(&ConfigKey::new(namespace, mcp::MCP_SUMMARY_GROUP, data_id))?;
        let summary = McpServerSummary::parse(&entry.content)?;
        Some(IndexedMcpServer { entry, summary })
    }

    /// Name and Data ID of each MCP server in a namespace whose name matches, sorted by name.
    pub(super) fn find_matching(
        &self,
        namespace: &NamespaceId,
        pattern: &Pattern,
    ) -> Vec<(Box<str>, Box<str>)> {
        let names = self.names.read();
        let from = Bound::Included((namespace.clone(), Box::default(), Box::default()));
        let all = names.by_name.range((from, Bound::Unbounded));
        let all = all.take_while(|(of_namespace, ..)| of_namespace == namespace);
        let found = all.filter(|(_, name, _)| pattern.matches(name));
        let mut found = Vec::from_iter(found.map(|(_, name, data_id)| (name.clone(), data_id.clone())));
        drop(names);

        found.dedup_by(|(name, _), (kept_name, kept_data_id)| {
            if name == kept_name
                && let Some(served) = self.entry(namespace, name)
            {
                *kept_data_id = served.key.data_id().into();
            }
            name == kept_name
        });
        found
    }
}

impl McpNameIndex {
    fn set(&mut self, key: &ConfigKey, name: Option<Box<str>>) {
        self.changes += 1;
        let place = |name: Box<str>| (key.namespace_id(), name, Box::from(key.data_id()));
        if let Some(before) = self.by_key.remove(key) {
            self.by_name.remove(&place(before));
        }
        if let Some(name) = name {
            self.by_name.insert(place(name.clone()));
            self.by_key.insert(key.clone(), name);
        }
    }
}

/// Parses the MCP server name from its summary (version list) config; `None` for any other config.
fn server_name_from_summary(entry: &Entry) -> Option<Box<str>> {
    mcp_server_name(entry.key.group(), entry.key.data_id(), &entry.content)
}
