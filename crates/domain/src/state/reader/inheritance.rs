//! Decides which stored config a reader gets, and who receives a stored config.
//!
//! A client gets the gray or stable version of the nearest namespace that has one for it: its own, or an ancestor. So a
//! stable version overrides the ancestors for all clients, and a gray version only for those that it selects. The
//! configs of the AI registry are never inherited.
//!
//! Lookups in two namespaces are not atomic, and the changes of a batch become visible in no particular order. A config
//! that moves from the parent to the child could therefore be found in neither. So after a miss, the lookup starts again
//! in the child, under a lock that excludes the applier.

use std::collections::BTreeMap;
use std::iter;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{InMemoryState, Reader};
use crate::access::VisibilityFilter;
use crate::config::{Client, Entry, GrayVersion, GrayVersions, Query, SelectedVersion};
use crate::kinds::StoredKind;
use crate::model::{ConfigKey, NamespaceId};
use crate::namespace::Links;

/// The namespaces whose clients get the versions of a stored config, and the descendants whose clients do not.
#[derive(Debug)]
pub struct ConfigReceivers {
    /// The namespace that stores the config, followed by the descendants that inherit it.
    pub receivers: Vec<Receiver>,
    /// The descendants that override the config, or inherit an override.
    pub overridden_in: Vec<NamespaceId>,
}

/// A namespace whose clients get the versions of a stored config.
#[derive(Debug)]
pub struct Receiver {
    /// The key under which these clients read the config, and listen to it.
    pub key: ConfigKey,
    /// Whether another namespace stores the config.
    pub is_inherited: bool,
    /// The gray versions in this namespace and in those in between, which take precedence.
    nearer_grays: Vec<GrayVersions>,
}

impl Receiver {
    /// The namespace that stores a config, as a receiver of it.
    pub fn own(key: &ConfigKey) -> Receiver {
        Receiver {
            key: key.clone(),
            is_inherited: false,
            nearer_grays: Vec::new(),
        }
    }

    /// Whether the stored config decides what this client of the namespace gets.
    pub fn serves(&self, client: &Client<'_>) -> bool {
        let mut nearer = self.nearer_grays.iter();
        !self.is_inherited
            || (inherits(client) && nearer.all(|grays| grays.select_for_client(client).is_none()))
    }
}

impl Reader {
    /// Whether any namespace has a parent, or has had one. This check is the only overhead of links otherwise.
    pub fn has_used_links(&self) -> bool {
        self.view.load().has_used_links()
    }

    /// Returns the version of a config that a client gets: the gray version whose rule matches the client, or else the
    /// stable version, or else the version that the namespace inherits. Its key names the namespace that stores it.
    pub fn select_config_version(&self, key: &ConfigKey, client: &Client<'_>) -> Option<SelectedVersion> {
        let view = self.view.load();
        let select = |key: &ConfigKey| view.store.select_for_client(key, client);
        match select(key) {
            None if view.has_used_links() && inherits(client) => view.find_nearest(key, select),
            own => own,
        }
    }

    /// Like [`Reader::select_config_version`], as if the namespace did not store the config itself.
    pub fn select_inherited_version(&self, key: &ConfigKey, client: &Client<'_>) -> Option<SelectedVersion> {
        let view = self.view.load();
        let mut keys = self.ancestor_keys(key).into_iter().filter(|_| inherits(client));
        keys.find_map(|key| view.store.select_for_client(&key, client))
    }

    /// Returns the gray version that a client requests by its name. An override hides those of the ancestors.
    pub fn select_gray_version(&self, key: &ConfigKey, name: &str) -> Option<Arc<GrayVersion>> {
        let view = self.view.load();
        let select = |key: &ConfigKey| view.store.gray_versions(key).by_name(name).cloned();
        let select_or_stop = |key: &ConfigKey| match select(key) {
            None if view.store.get(key).is_none() => None,
            gray => Some(gray),
        };
        match select(key) {
            None if view.has_used_links() => view.find_nearest(key, select_or_stop).flatten(),
            own => own,
        }
    }

    /// The stable version that a namespace gets if it does not store the config itself.
    pub fn inherited_stable_version(&self, key: &ConfigKey) -> Option<Arc<Entry>> {
        self.ancestor_keys(key).iter().find_map(|key| self.get(key))
    }

    /// All versions that any client may get when it reads this key, including the inherited ones.
    pub fn readable_versions(&self, key: &ConfigKey) -> Vec<SelectedVersion> {
        let mut versions = Vec::new();
        for key in iter::once(key.clone()).chain(self.ancestor_keys(key)) {
            let stored = self.all_versions(&key);
            versions.extend(stored.iter());
            if stored.stable.is_some() {
                break;
            }
        }
        versions
    }

    /// The keys of the configs that clients may have received under this key from other namespaces, through current or
    /// earlier links.
    pub fn current_and_former_source_keys(&self, key: &ConfigKey) -> Vec<ConfigKey> {
        let Some(links) = self.links_for(key) else {
            return Vec::new();
        };
        let ancestors = links.current_and_former_ancestors(key.namespace());
        ancestors.map(|ancestor| key.in_namespace(ancestor)).collect()
    }

    /// Whether this cluster has taken a config away from a client that now gets no version of it: by a deletion in its
    /// namespace or in an ancestor, or by the end of a link.
    pub fn has_withdrawn(&self, key: &ConfigKey, client: &Client<'_>) -> bool {
        if self.has_deleted(key) {
            return true;
        }
        let Some(links) = self.links_for(key).filter(|_| inherits(client)) else {
            return false;
        };

        let mut ancestors = links.ancestors(key.namespace());
        let mut former_ancestors = links.former_ancestors(key.namespace());
        ancestors.any(|ancestor| self.has_deleted(&key.in_namespace(ancestor)))
            || former_ancestors.any(|ancestor| {
                let source = key.in_namespace(ancestor);
                self.has_deleted(&source) || self.select_config_version(&source, client).is_some()
            })
    }

    /// The namespaces that receive a config, whether or not it exists yet.
    pub fn config_receivers(&self, key: &ConfigKey) -> ConfigReceivers {
        let mut found = ConfigReceivers {
            receivers: vec![Receiver::own(key)],
            overridden_in: Vec::new(),
        };
        if let Some(links) = self.links_for(key) {
            self.add_receiving_children(&links, key, &[], &mut found);
        }
        found
    }

    /// The key under which a namespace reads a config that it, or a current or former ancestor, stores. `None` if the
    /// namespace overrides that config, or cannot inherit it.
    pub fn key_in_receiver(&self, stored: &ConfigKey, namespace: &NamespaceId) -> Option<ConfigKey> {
        let key = stored.in_namespace(namespace);
        let is_received = key == *stored || (is_inheritable(&key) && self.get(&key).is_none());
        is_received.then_some(key)
    }

    /// The stable versions that the namespace of a query inherits through `links` and does not override, by their keys
    /// in that namespace. Only the conditions on names apply. This scans all configs of the ancestors.
    pub fn inherited_configs(&self, links: &Links, query: &Query) -> BTreeMap<ConfigKey, Arc<Entry>> {
        let mut found = BTreeMap::new();
        for ancestor in links.ancestors(query.namespace.as_str()) {
            let in_ancestor = Query {
                group: query.group.clone(),
                data_id: query.data_id.clone(),
                ..Query::all(ancestor.clone())
            };
            self.for_each(&in_ancestor, &VisibilityFilter::allow_all(), |entry| {
                let key = entry.key.in_namespace(&query.namespace);
                if is_inheritable(&key) && self.get(&key).is_none() {
                    found.entry(key).or_insert(entry);
                }
            });
        }
        found
    }

    fn add_receiving_children(
        &self,
        links: &Links,
        parent_key: &ConfigKey,
        parent_grays: &[GrayVersions],
        found: &mut ConfigReceivers,
    ) {
        for child in links.children(parent_key.namespace()) {
            let key = parent_key.in_namespace(child);
            let stored = self.all_versions(&key);
            if stored.stable.is_some() {
                found.overridden_in.push(child.clone());
                found.overridden_in.extend(links.descendants(child.as_str()));
                continue;
            }

            let mut nearer_grays = parent_grays.to_vec();
            if !stored.grays.is_empty() {
                nearer_grays.push(stored.grays);
            }
            found.receivers.push(Receiver {
                key: key.clone(),
                is_inherited: true,
                nearer_grays: nearer_grays.clone(),
            });
            self.add_receiving_children(links, &key, &nearer_grays, found);
        }
    }

    /// The keys with the same name in the ancestors, nearest first.
    fn ancestor_keys(&self, key: &ConfigKey) -> Vec<ConfigKey> {
        let Some(links) = self.links_for(key) else {
            return Vec::new();
        };
        let ancestors = links.ancestors(key.namespace());
        ancestors.map(|ancestor| key.in_namespace(ancestor)).collect()
    }

    /// The links between namespaces; `None` if they cannot affect this config.
    fn links_for(&self, key: &ConfigKey) -> Option<Arc<Links>> {
        (self.has_used_links() && is_inheritable(key)).then(|| self.namespace_links())
    }
}

impl InMemoryState {
    pub(super) fn has_used_links(&self) -> bool {
        self.has_used_links.load(Ordering::SeqCst)
    }

    /// Atomically applies `select` to a key and then to those in its ancestors, and returns the first result.
    fn find_nearest<T>(&self, key: &ConfigKey, select: impl Fn(&ConfigKey) -> Option<T>) -> Option<T> {
        if !is_inheritable(key) {
            return None;
        }
        let _excludes_applier = self.publishing.read();
        let namespaces = self.namespaces.load();
        let mut ancestors = namespaces.links().ancestors(key.namespace());
        select(key).or_else(|| ancestors.find_map(|ancestor| select(&key.in_namespace(ancestor))))
    }
}

fn is_inheritable(key: &ConfigKey) -> bool {
    !StoredKind::is_ai_group(key.group())
}

/// A replica or another tool that copies configs must see only what the namespace stores.
fn inherits(client: &Client<'_>) -> bool {
    !client.reads_only_stable()
}
