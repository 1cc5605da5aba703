//! The applied configs in memory, shared by all readers.

use std::borrow::Borrow;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::convert::Infallible;
use std::hash::{BuildHasher, Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::RwLock;
use storage::RandomSeedHashBuilder;

use super::index::{Index, IndexedConfigName, NameMatcher};
use super::{Client, ConfigId, Entry, GrayVersion, GrayVersions, Pattern, Query};
use crate::access::{Resource, VisibilityFilter};
use crate::model::{Attributes, ConfigKey, Md5, NamespaceId, Page, PageRequest, SecretPins};

/// Number of shards of the config map, a power of two. With one writer (the Raft apply thread) and many readers,
/// contention is rare at this count, and resizing a shard blocks only a small fraction of the keys.
const SHARDS: usize = 64;

/// Maximum number of groups that are probed individually to find a Data ID. In a namespace with more groups, all config
/// keys are scanned.
const GROUPS_PROBED_MAX: usize = 1_024;

/// Memory overhead of a config or gray version, excluding its content and including its share of the table
/// indexes (measured with `loadtest footprint`).
const CONFIG_OVERHEAD_BYTES: usize = 700;

/// All applied configs and gray versions.
///
/// Reads are frequent (every client request for a config uses the store) and wait at most for one insertion into a
/// small map. There is a single writer. It publishes a change to the store only after writing it to the tables, so the
/// tables are never older than the store.
#[derive(Debug)]
pub struct Store {
    hasher: RandomSeedHashBuilder,
    shards: Vec<RwLock<HashSet<KeyedEntry, RandomSeedHashBuilder>>>,
    /// The index of each namespace, which defines the order of lists. Changes only when a config is created or removed.
    index: RwLock<HashMap<NamespaceId, Index>>,
    /// Gray versions by config. A config can have gray versions without a stable version.
    grays: RwLock<HashMap<ConfigKey, GrayVersions, RandomSeedHashBuilder>>,
    /// Number of keys in `grays`. While it is 0, which is usual, reads skip the gray version lookup.
    grays_len: AtomicUsize,
    /// The configs whose stable version pins a secret.
    with_secrets: RwLock<BTreeSet<ConfigKey>>,
    /// Approximate memory usage of all configs and gray versions, in bytes.
    bytes: AtomicUsize,
}

/// Wrapper that lets a hash set look up a config entry by its key. A map would store each key twice, which together
/// with the spare capacity of the hash table costs 3 MiB for 100,000 configs.
#[derive(Debug)]
struct KeyedEntry(Arc<Entry>);

impl Borrow<ConfigKey> for KeyedEntry {
    fn borrow(&self) -> &ConfigKey {
        &self.0.key
    }
}

impl Hash for KeyedEntry {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.key.hash(state);
    }
}

impl PartialEq for KeyedEntry {
    fn eq(&self, other: &KeyedEntry) -> bool {
        self.0.key == other.0.key
    }
}

impl Eq for KeyedEntry {}

/// The version of a config that a client sees.
#[derive(Clone, Debug)]
pub enum SelectedVersion {
    /// The stable version.
    Stable(Arc<Entry>),
    /// A gray version.
    Gray(Arc<GrayVersion>),
}

impl SelectedVersion {
    /// Namespace, group and Data ID of the config.
    pub fn key(&self) -> &ConfigKey {
        match self {
            SelectedVersion::Stable(entry) => &entry.key,
            SelectedVersion::Gray(gray) => &gray.key,
        }
    }

    /// Name of the gray version; empty for the stable version.
    pub fn gray_name(&self) -> &str {
        match self {
            SelectedVersion::Stable(_) => "",
            SelectedVersion::Gray(gray) => &gray.name,
        }
    }

    /// The stored content, in which references to secrets are not resolved.
    pub fn content(&self) -> &bytes::Bytes {
        match self {
            SelectedVersion::Stable(entry) => &entry.content,
            SelectedVersion::Gray(gray) => &gray.content,
        }
    }

    /// MD5 of the stored content.
    pub fn md5(&self) -> Md5 {
        match self {
            SelectedVersion::Stable(entry) => entry.md5,
            SelectedVersion::Gray(gray) => gray.md5,
        }
    }

    /// Attributes of the version.
    pub fn attributes(&self) -> &Attributes {
        match self {
            SelectedVersion::Stable(entry) => &entry.attributes,
            SelectedVersion::Gray(gray) => &gray.attributes,
        }
    }

    /// The secret versions that the content refers to.
    pub fn pins(&self) -> &SecretPins {
        &self.attributes().secret_versions
    }
}

impl Default for Store {
    fn default() -> Store {
        Store {
            hasher: RandomSeedHashBuilder::default(),
            shards: (0..SHARDS).map(|_| RwLock::default()).collect(),
            index: RwLock::default(),
            grays: RwLock::default(),
            grays_len: AtomicUsize::new(0),
            with_secrets: RwLock::default(),
            bytes: AtomicUsize::new(0),
        }
    }
}

impl Store {
    /// The stable version of a config.
    pub fn get(&self, key: &ConfigKey) -> Option<Arc<Entry>> {
        self.shard(key).read().get(key).map(|found| found.0.clone())
    }

    /// The gray versions of a config. Most configs have none.
    pub fn gray_versions(&self, key: &ConfigKey) -> GrayVersions {
        if self.grays_len.load(Ordering::Acquire) == 0 {
            return GrayVersions::default();
        }
        self.grays.read().get(key).cloned().unwrap_or_default()
    }

    /// All stable and gray versions that pin a secret, sorted by config.
    pub fn versions_with_secrets(&self) -> Vec<SelectedVersion> {
        let keys = self.with_secrets.read().clone();
        let mut versions: Vec<_> = keys
            .iter()
            .filter_map(|key| self.get(key))
            .map(SelectedVersion::Stable)
            .collect();
        let grays = self.grays.read();
        versions.extend(
            grays
                .values()
                .flat_map(GrayVersions::as_slice)
                .cloned()
                .map(SelectedVersion::Gray),
        );
        drop(grays);
        versions.retain(|version| !version.pins().is_empty());
        versions.sort_by(|a, b| (a.key(), a.gray_name()).cmp(&(b.key(), b.gray_name())));
        versions
    }

    /// The configs with gray versions.
    pub fn keys_with_gray_versions(&self) -> Vec<ConfigKey> {
        self.grays.read().keys().cloned().collect()
    }

    /// The version for this client: the first gray version whose rule matches, otherwise the stable version.
    pub fn select_for_client(&self, key: &ConfigKey, client: &Client<'_>) -> Option<SelectedVersion> {
        if let Some(gray) = self.gray_versions(key).select_for_client(client) {
            return Some(SelectedVersion::Gray(gray.clone()));
        }
        self.get(key).map(SelectedVersion::Stable)
    }

    /// The config with this ID, in any namespace.
    pub fn by_id(&self, id: ConfigId) -> Option<Arc<Entry>> {
        let key = self
            .index
            .read()
            .values()
            .find_map(|configs| configs.get(id).cloned())?;
        self.get(&key).filter(|entry| entry.id == id)
    }

    /// Number of configs in a namespace.
    pub fn count_in_namespace(&self, namespace: &NamespaceId) -> usize {
        self.index.read().get(namespace).map_or(0, Index::len)
    }

    /// Namespaces that have configs.
    pub fn namespaces(&self) -> Vec<NamespaceId> {
        self.index.read().keys().cloned().collect()
    }

    /// Number of configs.
    pub fn len(&self) -> usize {
        self.index.read().values().map(Index::len).sum()
    }

    /// Approximate memory usage of all configs and gray versions, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Returns whether there are no configs.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Number of configs with gray versions.
    pub fn gray_config_count(&self) -> usize {
        self.grays_len.load(Ordering::Acquire)
    }

    /// The configs that match the query, ordered by ID, oldest first. Concurrent changes may or may not be included.
    ///
    /// The cost depends on the query. Without conditions, or with conditions that the index covers, it is proportional
    /// to the page size. An exact Data ID needs a lookup in each group. Wildcards are compared with every config key of
    /// the namespace, and other conditions with every config whose key matches. If `visible` is restricted, it is
    /// applied to every key that matches.
    pub fn search(
        &self,
        query: &Query,
        visible: &VisibilityFilter,
        request: PageRequest,
    ) -> Page<Arc<Entry>> {
        let wanted = request.offset()..request.offset().saturating_add(request.size);
        if let Some(found) = self.find_by_data_id(query, visible) {
            let total = found.len();
            let items = found.into_iter().skip(wanted.start).take(request.size).collect();
            return Page::new(request, total, items);
        }
        if query.has_only_name_conditions() {
            let (total, items) = self.search_page_by_name(query, visible, wanted);
            return Page::new(request, total, items);
        }
        let mut total = 0;
        let mut items = Vec::new();
        self.for_each(query, visible, |entry| {
            if wanted.contains(&total) {
                items.push(entry);
            }
            total += 1;
        });
        Page::new(request, total, items)
    }

    /// Calls `found` for each visible config that matches the query, in ID order, until it returns an error. No lock is
    /// held during the calls, and concurrent deletions do not cause other configs to be skipped.
    pub fn try_for_each<E>(
        &self,
        query: &Query,
        visible: &VisibilityFilter,
        mut found: impl FnMut(Arc<Entry>) -> Result<(), E>,
    ) -> Result<(), E> {
        if let Some(entries) = self.find_by_data_id(query, visible) {
            return entries.into_iter().try_for_each(found);
        }
        let names = NameMatcher::new(query, visible, &self.hasher);
        let mut from = Some(ConfigId(0));
        while let Some(id) = from {
            let mut keys = Vec::new();
            from = self.visit_chunk(&query.namespace, id, |piece| {
                let wanted = piece.iter().filter(|name| names.matches(name));
                keys.extend(wanted.map(|name| name.key.clone()));
            });
            let entries = keys.iter().filter_map(|key| self.get(key));
            let mut entries = entries.filter(|entry| query.matches(entry));
            entries.try_for_each(&mut found)?;
        }
        Ok(())
    }

    /// Infallible version of [`Store::try_for_each`].
    pub fn for_each(&self, query: &Query, visible: &VisibilityFilter, mut found: impl FnMut(Arc<Entry>)) {
        let found = |entry| {
            found(entry);
            Ok::<_, Infallible>(())
        };
        self.try_for_each(query, visible, found)
            .unwrap_or_else(|never| match never {});
    }

    /// Calls `found` with the key of each config in a namespace, in ID order. `found` must be fast: it is called for up
    /// to 512 keys under a lock that blocks the creation of configs.
    pub fn for_each_key(&self, namespace: &NamespaceId, mut found: impl FnMut(&ConfigKey)) {
        let mut from = Some(ConfigId(0));
        while let Some(id) = from {
            from = self.visit_chunk(namespace, id, |piece| {
                piece.iter().for_each(|name| found(&name.key))
            });
        }
    }

    /// All visible configs that match a query for one Data ID, in ID order. `None` if all config keys must be scanned
    /// instead.
    fn find_by_data_id(&self, query: &Query, visible: &VisibilityFilter) -> Option<Vec<Arc<Entry>>> {
        let Pattern::Exact(data_id) = &query.data_id else {
            return None;
        };
        let groups = match &query.group {
            Pattern::Exact(group) => vec![group.clone()],
            pattern => {
                let index = self.index.read();
                let groups = index.get(&query.namespace).map(Index::group_counts);
                let groups = groups.into_iter().flat_map(HashMap::keys);
                let groups = groups.filter(|group| pattern.matches(group)).cloned();
                let groups: Vec<_> = groups.take(GROUPS_PROBED_MAX + 1).collect();
                (groups.len() <= GROUPS_PROBED_MAX).then_some(groups)?
            }
        };
        let keys = groups
            .iter()
            .map(|group| ConfigKey::new(&query.namespace, group, data_id));
        let found = keys.filter_map(|key| self.get(&key));
        let shows = |entry: &Entry| visible.is_visible(&Resource::config(&entry.key));
        let found = found.filter(|entry| query.matches(entry) && shows(entry));
        let mut found: Vec<_> = found.collect();
        found.sort_unstable_by_key(|entry| entry.id);
        Some(found)
    }

    /// The requested range of the visible configs whose group and Data ID match the query, and their total number.
    fn search_page_by_name(
        &self,
        query: &Query,
        visible: &VisibilityFilter,
        wanted: Range<usize>,
    ) -> (usize, Vec<Arc<Entry>>) {
        let names = NameMatcher::new(query, visible, &self.hasher);
        let all_are_visible = visible.is_unrestricted();
        let known = all_are_visible.then(|| self.indexed_match_count(query)).flatten();
        if let Some(total) = known.filter(|total| wanted.start >= *total) {
            return (total, Vec::new());
        }
        let mut count = 0;
        let mut from = Some(ConfigId(0));
        if all_are_visible && query.data_id == Pattern::Any && query.group == Pattern::Any {
            count = wanted.start;
            from = self.id_at_position(&query.namespace, wanted.start);
        }
        let mut items = Vec::new();
        while let Some(id) = from {
            // If the total number of matches is known, the scan can stop at the end of the page.
            if known.is_some_and(|total| count >= total || items.len() == wanted.len()) {
                break;
            }
            let mut keys = Vec::new();
            from = self.visit_chunk(&query.namespace, id, |piece| {
                for name in piece.iter().filter(|name| names.matches(name)) {
                    if count >= wanted.start && items.len() + keys.len() < wanted.len() {
                        keys.push(name.key.clone());
                    }
                    count += 1;
                }
            });
            // A config may have been deleted in the meantime. The page is refilled, because clients treat a short page
            // as the last one.
            items.extend(keys.iter().filter_map(|key| self.get(key)));
        }
        (known.unwrap_or(count), items)
    }

    /// Number of configs that match a query without a Data ID condition, if the index has that count.
    fn indexed_match_count(&self, query: &Query) -> Option<usize> {
        let index = self.index.read();
        let Some(configs) = index.get(&query.namespace) else {
            return Some(0);
        };
        match (&query.data_id, &query.group) {
            (Pattern::Any, Pattern::Any) => Some(configs.len()),
            (Pattern::Any, Pattern::Exact(group)) => {
                Some(configs.group_counts().get(group).copied().unwrap_or(0))
            }
            _ => None,
        }
    }

    fn id_at_position(&self, namespace: &NamespaceId, position: usize) -> Option<ConfigId> {
        let index = self.index.read();
        index
            .get(namespace)?
            .get_by_position(position)
            .map(|name| name.id)
    }

    /// Calls `seen` with the config keys of one index chunk, starting at a config ID, and returns the first ID of the
    /// next chunk. The lock is released between chunks, so that the Raft apply thread can continue.
    fn visit_chunk(
        &self,
        namespace: &NamespaceId,
        from: ConfigId,
        seen: impl FnOnce(&[IndexedConfigName]),
    ) -> Option<ConfigId> {
        let index = self.index.read();
        let piece = index.get(namespace)?.chunk_entries_from_id(from);
        seen(piece);
        Some(ConfigId(piece.last()?.id.0.checked_add(1)?))
    }

    /// Makes a new stable version, or its removal, visible to readers. Only called by the single writer.
    pub(crate) fn set_stable_version(&self, key: &ConfigKey, entry: Option<Arc<Entry>>) {
        let new = entry.as_ref().map(|entry| entry.id);
        let bytes_of = |entry: &Entry| CONFIG_OVERHEAD_BYTES + entry.content.len();
        let added = entry.as_deref().map_or(0, bytes_of);
        let has_secrets = |entry: &Entry| !entry.attributes.secret_versions.is_empty();
        let is_pinning = entry.as_deref().is_some_and(has_secrets);
        let old = match entry {
            Some(entry) => {
                assert!(
                    entry.key == *key,
                    "config {} is stored under the key {key}",
                    entry.key
                );
                self.shard(key).write().replace(KeyedEntry(entry))
            }
            None => self.shard(key).write().take(key),
        };
        self.update_memory_usage(added, old.as_ref().map_or(0, |found| bytes_of(&found.0)));
        if is_pinning {
            self.with_secrets.write().insert(key.clone());
        } else if old.as_ref().is_some_and(|old| has_secrets(&old.0)) {
            self.with_secrets.write().remove(key);
        }
        // The old entry is dropped after the lock is released, so that the drop does not block readers.
        let old = old.map(|found| found.0.id);
        if old == new {
            return;
        }
        let namespace = key.namespace_id();
        let mut index = self.index.write();
        let configs = index.entry(namespace.clone()).or_default();
        if let Some(id) = old {
            configs.remove(id);
        }
        if let Some(id) = new {
            configs.insert(id, key.clone(), &self.hasher);
        }
        if configs.is_empty() {
            index.remove(&namespace);
        }
    }

    /// Makes the gray versions of a config visible to readers. Only called by the single writer.
    pub(crate) fn set_gray_versions(&self, key: &ConfigKey, versions: GrayVersions) {
        let mut grays = self.grays.write();
        let bytes_of = |versions: &GrayVersions| -> usize {
            let all = versions.as_slice().iter();
            all.map(|gray| CONFIG_OVERHEAD_BYTES + gray.content.len()).sum()
        };
        self.update_memory_usage(bytes_of(&versions), grays.get(key).map_or(0, bytes_of));
        if versions.is_empty() {
            grays.remove(key);
        } else {
            grays.insert(key.clone(), versions);
        }
        self.grays_len.store(grays.len(), Ordering::Release);
    }

    fn update_memory_usage(&self, added: usize, removed: usize) {
        self.bytes.fetch_add(added, Ordering::Relaxed);
        self.bytes.fetch_sub(removed, Ordering::Relaxed);
    }

    fn shard(&self, key: &ConfigKey) -> &RwLock<HashSet<KeyedEntry, RandomSeedHashBuilder>> {
        let hash = self.hasher.hash_one(key) as usize;
        &self.shards[hash % SHARDS]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::change::{ConfigAndHistoryIds, VersionsAfterChange, VersionsBeforeChange};
    use crate::config::{Authorship, HistoryId, Publish, change};

    fn entry(namespace: &str, data_id: &str, content: &str, id: u64) -> Arc<Entry> {
        let key = ConfigKey::new(&NamespaceId::new(namespace), "g", data_id);
        let publish = Publish::new(key, content.to_owned(), Authorship::default());
        let before = VersionsBeforeChange {
            stable: None,
            grays: &GrayVersions::default(),
            stores_all_attributes: true,
            allows_long_gray_names: true,
            secrets: &crate::secret::Secrets::default(),
        };
        let numbers = ConfigAndHistoryIds {
            config: ConfigId(id),
            history: HistoryId(id),
        };
        match change::publish(before, &publish, numbers)
            .expect("publishes")
            .after
        {
            VersionsAfterChange::Stable(detail) => Arc::new(detail.entry),
            other => panic!("{other:?}"),
        }
    }

    fn page(number: usize, size: usize) -> PageRequest {
        PageRequest::new(number, size).expect("a page")
    }

    #[test]
    fn memory_usage_is_tracked() {
        let store = Store::default();
        let long = entry("dev", "a", "a long text", 1);
        let short = entry("dev", "a", "short", 1);
        let key = long.key.clone();
        for (entry, bytes) in [
            (Some(long), CONFIG_OVERHEAD_BYTES + 11),
            (Some(short), CONFIG_OVERHEAD_BYTES + 5),
            (None, 0),
        ] {
            store.set_stable_version(&key, entry);
            assert_eq!(store.memory_bytes(), bytes);
        }
    }

    #[test]
    fn search_orders_by_id_within_namespace() {
        let store = Store::default();
        for id in 0..3_000 {
            let entry = entry("dev", &format!("d{id}"), &format!("content {id}"), 10_000 - id);
            store.set_stable_version(&entry.key.clone(), Some(entry));
        }
        let other = entry("", "d1", "other", 1);
        store.set_stable_version(&other.key.clone(), Some(other.clone()));
        let query = Query::all(NamespaceId::new("dev"));
        let found = store.search(&query, &VisibilityFilter::allow_all(), page(2, 1_000));
        assert_eq!(
            (found.total, found.available, found.items.len()),
            (3_000, 3, 1_000)
        );
        assert_eq!(found.items[0].key.data_id(), "d1999");
        let by_content = Query {
            content: Pattern::contains("t 29"),
            ..query.clone()
        };
        assert_eq!(
            store
                .search(&by_content, &VisibilityFilter::allow_all(), page(1, 10))
                .total,
            111
        );
        let exact = Query {
            data_id: Pattern::accurate("d7"),
            group: Pattern::accurate("g"),
            ..query
        };
        assert_eq!(
            store
                .search(&exact, &VisibilityFilter::allow_all(), page(1, 10))
                .total,
            1
        );
        assert_eq!(
            store
                .search(
                    &Query::all(NamespaceId::default()),
                    &VisibilityFilter::allow_all(),
                    page(1, 10)
                )
                .items,
            vec![other]
        );
    }

    /// Property: every page equals the corresponding slice of the result of a full scan.
    #[test]
    fn pages_are_slices_of_full_result() {
        let store = Store::default();
        let mut all = Vec::new();
        for id in 0..2_500u64 {
            let group = ["a", "b", "other"][(id * id % 7 % 3) as usize];
            let key = ConfigKey::new(&NamespaceId::new("dev"), group, &format!("d{}", id / 2));
            let mut entry = (*entry("dev", "any", &format!("text {}", id % 50), id + 1)).clone();
            entry.key = key.clone();
            if store.get(&key).is_none() {
                all.push(Arc::new(entry));
                store.set_stable_version(&key, all.last().cloned());
            }
        }
        let patterns = [
            Pattern::Any,
            Pattern::accurate("d7"),
            Pattern::accurate("none"),
            Pattern::blur("d1*9"),
        ];
        let groups = [
            Pattern::Any,
            Pattern::accurate("b"),
            Pattern::accurate("none"),
            Pattern::blur("*er"),
        ];
        for (data_id, group) in patterns
            .iter()
            .flat_map(|id| groups.iter().map(move |group| (id, group)))
        {
            let some = VisibilityFilter::from_pattern("dev:*e*:config/*1*");
            let contents = [Pattern::Any, Pattern::contains("t 1")].into_iter();
            let everything = VisibilityFilter::allow_all();
            for (content, visible) in
                contents.flat_map(|content| [(content.clone(), &some), (content, &everything)])
            {
                let query = Query {
                    namespace: NamespaceId::new("dev"),
                    data_id: data_id.clone(),
                    group: group.clone(),
                    content,
                    ..Query::default()
                };
                let shows = |entry: &Arc<Entry>| visible.is_visible(&Resource::config(&entry.key));
                let meet = |entry: &&Arc<Entry>| query.matches(entry) && shows(entry);
                let expected: Vec<_> = all.iter().filter(meet).cloned().collect();
                let mut walked = Vec::new();
                store.for_each(&query, visible, |entry| walked.push(entry));
                assert_eq!(walked, expected, "{query:?}");
                for (number, size) in [(1, 10), (2, 10), (3, 700), (1, 10_000), (9, 400), (usize::MAX, 3)] {
                    let found = store.search(&query, visible, page(number, size));
                    let skip = number.saturating_sub(1).saturating_mul(size);
                    let part: Vec<_> = expected.iter().skip(skip).take(size).cloned().collect();
                    assert_eq!(
                        (found.total, found.items),
                        (expected.len(), part),
                        "{query:?} {number}"
                    );
                }
            }
        }
        let mut names = Vec::new();
        store.for_each_key(&NamespaceId::new("dev"), |key| names.push(key.clone()));
        assert_eq!(
            names,
            all.iter().map(|entry| entry.key.clone()).collect::<Vec<_>>()
        );
    }

    #[test]
    fn deleted_config_is_removed_from_all_indexes() {
        let store = Store::default();
        let entry = entry("dev", "d", "x", 5);
        store.set_stable_version(&entry.key, Some(entry.clone()));
        assert_eq!(store.by_id(ConfigId(5)), Some(entry.clone()));
        assert_eq!(
            (store.len(), store.count_in_namespace(&NamespaceId::new("dev"))),
            (1, 1)
        );
        store.set_stable_version(&entry.key, None);
        assert_eq!(store.get(&entry.key), None);
        assert_eq!(store.by_id(ConfigId(5)), None);
        assert!(store.is_empty());
    }
}
