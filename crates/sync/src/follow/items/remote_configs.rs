//! The configs of the remote registry, as last read by this node.

use std::collections::BTreeMap;

use domain::model::{ConfigKey, Md5, NamespaceId};
use migration::item::MARKER_CONFIG;

/// All remote configs in the synced namespaces.
#[derive(Debug, Default)]
pub(in crate::follow) struct RemoteConfigs {
    /// The remote configs of each namespace, keyed by namespace ID.
    lists: BTreeMap<Box<str>, NamespaceConfigs>,
}

/// The configs of a namespace.
#[derive(Debug, Default)]
struct NamespaceConfigs {
    /// MD5s of the remote configs; `None` for those that are not synced.
    md5s: BTreeMap<ConfigKey, Option<Md5>>,
    /// Number of configs that are included in the remote registry's config count but missing from its listing (`md5s`).
    unlisted_count: i64,
    /// Difference between the remote config count and the number of known configs, as of the last poll.
    last_count_difference: i64,
}

/// Result of comparing the remote config count of a namespace with the known configs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::follow) enum CountComparison {
    /// The remote config count matches the known configs.
    Same,
    /// The remote config count exceeds the number of known configs by this amount.
    New(usize),
    /// The remote config count differs from the known configs for the first time.
    Different,
    /// The previous poll found the same count difference. A full listing is needed.
    StillDifferent,
}

impl RemoteConfigs {
    /// Creates an empty config list for each of these namespaces.
    pub(in crate::follow) fn for_namespaces(namespaces: &[NamespaceId]) -> RemoteConfigs {
        let lists = namespaces
            .iter()
            .map(|id| (id.as_str().into(), NamespaceConfigs::default()));
        RemoteConfigs {
            lists: lists.collect(),
        }
    }

    /// The synced namespaces.
    pub(in crate::follow) fn namespaces(&self) -> Vec<NamespaceId> {
        self.lists.keys().map(|id| NamespaceId::new(id)).collect()
    }

    /// Whether a config belongs to a synced namespace.
    pub(in crate::follow) fn is_in_synced_namespace(&self, key: &ConfigKey) -> bool {
        self.lists.contains_key(key.namespace())
    }

    /// The MD5 of a config; `None` if it does not exist in the remote registry.
    pub(in crate::follow) fn md5(&self, key: &ConfigKey) -> Option<Md5> {
        *self.lists.get(key.namespace())?.md5s.get(key)?
    }

    /// All synced configs.
    pub(in crate::follow) fn configs(&self) -> impl Iterator<Item = (&ConfigKey, Md5)> {
        let md5s = self.lists.values().flat_map(|list| &list.md5s);
        md5s.filter_map(|(key, md5)| Some((key, (*md5)?)))
    }

    /// Adds a remote config, or replaces its MD5.
    pub(in crate::follow) fn put(&mut self, key: ConfigKey, md5: Option<Md5>) {
        let md5 = md5.filter(|_| is_synced(&key));
        if let Some(list) = self.lists.get_mut(key.namespace()) {
            list.md5s.insert(key, md5);
        }
    }

    /// Removes a config from the known remote configs.
    pub(in crate::follow) fn remove(&mut self, key: &ConfigKey) {
        if let Some(list) = self.lists.get_mut(key.namespace()) {
            list.md5s.remove(key);
        }
    }

    /// The keys of all configs that the remote registry lists in a namespace, sorted.
    pub(in crate::follow) fn names(&self, namespace: &NamespaceId) -> Vec<&ConfigKey> {
        let list = self.lists.get(namespace.as_str());
        list.into_iter().flat_map(|list| list.md5s.keys()).collect()
    }

    /// Records the config count that the registry reported before its full listing was read.
    pub(in crate::follow) fn set_count(&mut self, namespace: &NamespaceId, count: u64) {
        if let Some(list) = self.lists.get_mut(namespace.as_str()) {
            list.unlisted_count = count.cast_signed() - list.md5s.len() as i64;
        }
    }

    /// Compares the remote registry's latest config count with the known configs.
    pub(in crate::follow) fn compare_count(
        &mut self,
        namespace: &NamespaceId,
        count: u64,
    ) -> CountComparison {
        let Some(list) = self.lists.get_mut(namespace.as_str()) else {
            return CountComparison::Same;
        };
        let count_difference = count.cast_signed() - list.md5s.len() as i64 - list.unlisted_count;
        let previous_difference = std::mem::replace(&mut list.last_count_difference, count_difference);
        match usize::try_from(count_difference) {
            Ok(0) => CountComparison::Same,
            _ if previous_difference == count_difference => CountComparison::StillDifferent,
            Ok(new) if list.unlisted_count == 0 => CountComparison::New(new),
            _ => CountComparison::Different,
        }
    }

    /// Adopts the config counts of a newer full listing. Returns the configs that differ between the listing
    /// and the known state.
    pub(in crate::follow) fn diff_with_listing(&mut self, newer: &RemoteConfigs) -> Vec<ConfigKey> {
        let mut differing = Vec::new();
        for (id, list) in &mut self.lists {
            let Some(newer) = newer.lists.get(id) else {
                continue;
            };
            list.unlisted_count = newer.unlisted_count;
            list.last_count_difference = 0;
            let changed = newer
                .md5s
                .iter()
                .filter(|(key, md5)| list.md5s.get(*key) != Some(*md5));
            differing.extend(changed.map(|(key, _)| key.clone()));
            let removed = list.md5s.keys().filter(|key| !newer.md5s.contains_key(*key));
            differing.extend(removed.cloned());
        }
        differing
    }
}

/// Whether a config is synced. The marker config, which names the syncing cluster, is excluded, because it
/// differs between the two registries.
pub(in crate::follow) fn is_synced(key: &ConfigKey) -> bool {
    key.is_storable() && !(key.data_id() == MARKER_CONFIG.2 && key.group() == MARKER_CONFIG.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(data_id: &str) -> ConfigKey {
        ConfigKey::new(&NamespaceId::default(), "g", data_id)
    }

    fn remote_listing(names: &[(&str, u8)]) -> RemoteConfigs {
        let mut theirs = RemoteConfigs::for_namespaces(&[NamespaceId::default()]);
        for (name, content) in names {
            theirs.put(key(name), Some(Md5([*content; 16])));
        }
        theirs.set_count(&NamespaceId::default(), names.len() as u64);
        theirs
    }

    #[test]
    fn newer_listing_finds_missed_changes() {
        let mut theirs = remote_listing(&[("a", 1), ("b", 1), ("c", 1)]);
        let newer = remote_listing(&[("a", 1), ("b", 2), ("d", 1)]);
        assert_eq!(theirs.diff_with_listing(&newer), [key("b"), key("d"), key("c")]);
        assert_eq!(
            theirs.diff_with_listing(&remote_listing(&[("a", 1), ("b", 1), ("c", 1)])),
            []
        );
    }

    #[test]
    fn count_detects_new_configs() {
        let public = NamespaceId::default();
        let mut theirs = remote_listing(&[("a", 1)]);
        theirs.put(
            ConfigKey::new(&public, MARKER_CONFIG.1, MARKER_CONFIG.2),
            Some(Md5([1; 16])),
        );
        assert_eq!(theirs.configs().count(), 1, "the marker only counts");
        assert_eq!(theirs.compare_count(&public, 2), CountComparison::Same);
        assert_eq!(theirs.compare_count(&public, 4), CountComparison::New(2));
        assert_eq!(
            theirs.compare_count(&public, 4),
            CountComparison::StillDifferent,
            "they were not found"
        );
        assert_eq!(theirs.compare_count(&public, 1), CountComparison::Different);
        assert_eq!(theirs.compare_count(&public, 1), CountComparison::StillDifferent);
        theirs.set_count(&public, 1);
        assert_eq!(theirs.compare_count(&public, 1), CountComparison::Same);
        assert_eq!(
            theirs.compare_count(&public, 2),
            CountComparison::Different,
            "the list lacks something for another reason"
        );
    }
}
