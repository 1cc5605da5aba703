//! Index of watched configs or services. It finds the watchers of each, and the watches of a watcher, without a search.
//!
//! A watcher is a long poll or a gRPC connection. A watch is its interest in one config or service, whose key is called
//! its name here. `keys` has one element for each watched name; `owner` is the caller's data for a watcher.
//!
//! ```text
//!  by_name ──▶ keys[k]     { name,  watches[position] = (w, slot) }
//!                                     ▲
//!                                     ▼ each stores the position of the other
//!              watchers[w] { owner, watches[slot]     = (k, position) }
//! ```
//!
//! **Each watch is stored on both sides, and the two must always point at each other.** Otherwise removing one watch
//! would remove another. When a watch is removed, the last watch of the same name moves to its position. The moved
//! watch's entry in `watchers` must then get the new position.
//!
//! All functions work in memory, without a clock and without blocking, because callers hold a lock around them. This
//! module does not know what has changed or how watchers are notified.

use std::collections::HashMap;
use std::sync::Arc;

use slab::Slab;

use crate::capacity::Capacity;
use domain::config::ClientConfigVersion;
use domain::model::{ConfigKey, GroupedKey, ServiceKey};
use domain::naming::Filter;

/// Memory charged for each additional watch of an already watched config or service, in bytes: both sides of the
/// index, and the connection's own data. Hash tables that have just doubled in capacity take nearly this much
/// (`loadtest capacity`).
pub const MEMORY_BYTES_PER_WATCH: usize = 200;

/// The key of a config or service that clients can watch.
pub trait WatchedName: GroupedKey {
    /// Memory charged for the first watch of a config or service, in addition to twice the length of its name, in
    /// bytes.
    const FIRST_WATCH_BYTES: usize;
}

impl WatchedName for ConfigKey {
    const FIRST_WATCH_BYTES: usize = 512;
}

impl WatchedName for ServiceKey {
    const FIRST_WATCH_BYTES: usize = 256;
}

/// The data that is stored with a watch.
pub trait WatchData {
    /// Memory charged for the parts whose size the client chooses, in bytes.
    fn variable_bytes(&self) -> usize;
}

impl WatchData for ClientConfigVersion {
    fn variable_bytes(&self) -> usize {
        0
    }
}

impl WatchData for Arc<Filter> {
    fn variable_bytes(&self) -> usize {
        self.clusters.len()
    }
}

/// A single client may use at most 1/N of the remaining memory budget for watches, where N is this value.
const WATCHER_QUOTA_DIVISOR: usize = 4;

/// Identifies a registered watcher. The ID may be reused after the watcher was removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WatcherId(usize);

/// Identifies one of a client's watches (config listeners or subscriptions). They are numbered 0, 1, 2, … in
/// creation order. Numbers of removed watches are reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot(pub usize);

/// Bidirectional index of watchers and the configs or services that they watch. `K` is the key of a config or service,
/// `S` the data of a watch (such as the version that the client has, or the clusters that it wants), and `T` the data
/// of a watcher (such as its address and its wake-up handle).
#[derive(Debug)]
pub struct WatchIndex<K, S, T> {
    keys: Slab<WatchedKey<K>>,
    by_name: HashMap<K, usize>,
    watchers: Slab<Watcher<S, T>>,
    /// Number of watches of all watchers.
    watches: usize,
    /// Counts and limits the memory of all watches.
    capacity: Arc<Capacity>,
}

#[derive(Debug)]
struct WatchedKey<K> {
    /// The key of the watched config or service, stored once for all its watchers.
    name: K,
    /// The watches of this config or service. Never empty: a key without watchers is removed.
    watches: Vec<WatchBackRef>,
}

/// Back reference from a watched config or service to one of its watches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct WatchBackRef {
    watcher: u32,
    slot: u32,
}

impl WatchBackRef {
    fn new(watcher: WatcherId, slot: Slot) -> WatchBackRef {
        WatchBackRef {
            watcher: index_to_u32(watcher.0),
            slot: index_to_u32(slot.0),
        }
    }
}

/// Converts an index to `u32` to halve its memory usage. This cannot overflow: four billion keys or watchers would need
/// terabytes.
fn index_to_u32(index: usize) -> u32 {
    u32::try_from(index).expect("the index fits in a u32")
}

#[derive(Debug)]
struct Watcher<S, T> {
    owner: T,
    watches: Slab<Watch<S>>,
    /// Memory of this watcher's watches if no other client watched the same configs or services, see
    /// [`WatchIndex::first_watch_bytes`].
    cost_bytes: usize,
}

/// A client's watch, which refers to the watched config or service.
#[derive(Debug)]
struct Watch<S> {
    key: u32,
    /// Position of this watch in the `watches` list of the watched config or service.
    position: u32,
    seen: S,
}

impl<K, S, T> Default for WatchIndex<K, S, T> {
    fn default() -> WatchIndex<K, S, T> {
        WatchIndex::new(Arc::default())
    }
}

impl<K, S, T> WatchIndex<K, S, T> {
    /// Creates an empty index.
    pub fn new(capacity: Arc<Capacity>) -> WatchIndex<K, S, T> {
        WatchIndex {
            keys: Slab::new(),
            by_name: HashMap::new(),
            watchers: Slab::new(),
            watches: 0,
            capacity,
        }
    }
}

impl<K: WatchedName, S: WatchData, T> WatchIndex<K, S, T> {
    /// Registers a watcher without watches.
    pub fn add_watcher(&mut self, owner: T) -> WatcherId {
        WatcherId(self.watchers.insert(Watcher {
            owner,
            watches: Slab::new(),
            cost_bytes: 0,
        }))
    }

    /// Adds a watch. A config or service may be watched several times. Returns the watch, and a copy of the key whose
    /// memory all its watchers share.
    ///
    /// # Panics
    /// The watcher is not registered.
    pub fn watch(&mut self, watcher: WatcherId, name: &K, seen: S) -> (Slot, K) {
        let key = match self.by_name.get(name) {
            Some(key) => *key,
            None => {
                let key = self.keys.insert(WatchedKey {
                    name: name.clone(),
                    watches: Vec::new(),
                });
                self.by_name.insert(name.clone(), key);
                key
            }
        };
        let at_key = &mut self.keys[key];
        let position = at_key.watches.len();
        let of_watcher = &mut self.watchers[watcher.0];
        let count = of_watcher.watches.len();
        if count == of_watcher.watches.capacity() {
            // Grow by a quarter, because doubling the capacity would leave up to half of the memory unused.
            of_watcher.watches.reserve_exact(count / 4 + 4);
        }
        let data_bytes = seen.variable_bytes();
        let slot = Slot(of_watcher.watches.insert(Watch {
            key: index_to_u32(key),
            position: index_to_u32(position),
            seen,
        }));
        of_watcher.cost_bytes += Self::first_watch_bytes(name) + data_bytes;
        at_key.watches.push(WatchBackRef::new(watcher, slot));
        self.watches += 1;
        self.capacity
            .charge_watch_bytes(Self::watch_memory_bytes(name, position) + data_bytes);
        (slot, at_key.name.clone())
    }

    /// Removes a watch, if it exists.
    pub fn unwatch(&mut self, watcher: WatcherId, slot: Slot) {
        let watches = self
            .watchers
            .get_mut(watcher.0)
            .map(|watcher| &mut watcher.watches);
        let Some(watch) = watches.and_then(|watches| watches.try_remove(slot.0)) else {
            return;
        };
        let at = watch.key as usize;
        let position = watch.position as usize;
        let key = &mut self.keys[at];
        let back = key.watches.swap_remove(position);
        assert!(
            back == WatchBackRef::new(watcher, slot),
            "the index of listeners by config does not match the client's list of watches"
        );
        if let Some(moved) = key.watches.get(position) {
            self.watchers[moved.watcher as usize].watches[moved.slot as usize].position = watch.position;
        }
        self.watches -= 1;
        let data_bytes = watch.seen.variable_bytes();
        self.capacity
            .release_watch_bytes(Self::watch_memory_bytes(&key.name, key.watches.len()) + data_bytes);
        self.watchers[watcher.0].cost_bytes -= Self::first_watch_bytes(&key.name) + data_bytes;
        if key.watches.is_empty() {
            let key = self.keys.remove(at);
            self.by_name.remove(&key.name);
        }
    }

    /// Removes a watcher and all its watches; `None` if it is not registered.
    pub fn remove_watcher(&mut self, watcher: WatcherId) -> Option<T> {
        let slots: Vec<usize> = self
            .watchers
            .get(watcher.0)?
            .watches
            .iter()
            .map(|(slot, _)| slot)
            .collect();
        for slot in slots {
            self.unwatch(watcher, Slot(slot));
        }
        self.watchers.try_remove(watcher.0).map(|watcher| watcher.owner)
    }

    /// True if any client watches this config or service.
    pub fn is_watched(&self, name: &K) -> bool {
        self.by_name.contains_key(name)
    }

    /// All configs or services that are watched.
    pub fn watched_names(&self) -> impl Iterator<Item = &K> {
        self.by_name.keys()
    }

    /// All watches of a config or service, each with its watcher and data.
    pub fn watches_of_key(&self, name: &K) -> impl Iterator<Item = (&T, Slot, &S)> {
        let key = self.by_name.get(name).map(|key| &self.keys[*key]);
        key.into_iter()
            .flat_map(|key| &key.watches)
            .map(|back| self.resolve_back_ref(*back))
    }

    fn resolve_back_ref(&self, back: WatchBackRef) -> (&T, Slot, &S) {
        let watcher = &self.watchers[back.watcher as usize];
        let slot = back.slot as usize;
        (&watcher.owner, Slot(slot), &watcher.watches[slot].seen)
    }

    /// Returns a page of the watches of a config or service: at most `max`, before position `below`. Also returns the
    /// position for the next call, which is 0 after the last page.
    pub fn watches_before_position(
        &self,
        name: &K,
        below: usize,
        max: usize,
    ) -> (impl Iterator<Item = (&T, Slot, &S)>, usize) {
        let key = self.by_name.get(name).map(|key| &self.keys[*key]);
        let all = key.map_or(&[][..], |key| &key.watches);
        let end = below.min(all.len());
        let begin = end.saturating_sub(max);
        (
            all[begin..end].iter().map(|back| self.resolve_back_ref(*back)),
            begin,
        )
    }

    /// The data stored with a watch, such as the client's config MD5 or cluster filter.
    pub fn watch_data(&self, watcher: WatcherId, slot: Slot) -> Option<&S> {
        let watches = &self.watchers.get(watcher.0)?.watches;
        watches.get(slot.0).map(|watch| &watch.seen)
    }

    /// Replaces the data of a watch, if it exists.
    pub fn set_watch_data(&mut self, watcher: WatcherId, slot: Slot, seen: S) {
        let Some(watcher) = self.watchers.get_mut(watcher.0) else {
            return;
        };
        let Some(watch) = watcher.watches.get_mut(slot.0) else {
            return;
        };

        let new_bytes = seen.variable_bytes();
        let old_bytes = std::mem::replace(&mut watch.seen, seen).variable_bytes();
        if new_bytes != old_bytes {
            watcher.cost_bytes = watcher.cost_bytes + new_bytes - old_bytes;
            self.capacity.charge_watch_bytes(new_bytes);
            self.capacity.release_watch_bytes(old_bytes);
        }
    }

    /// Iterates over the data of all watchers.
    pub fn all_watchers(&self) -> impl Iterator<Item = (WatcherId, &T)> {
        self.watchers
            .iter()
            .map(|(id, watcher)| (WatcherId(id), &watcher.owner))
    }

    /// All watches of a watcher.
    pub fn watches_of_watcher(&self, watcher: WatcherId) -> impl Iterator<Item = (&K, &S)> {
        let watches = self.watchers.get(watcher.0).map(|watcher| &watcher.watches);
        watches
            .into_iter()
            .flatten()
            .map(|(_, watch)| (&self.keys[watch.key as usize].name, &watch.seen))
    }

    /// Number of watchers.
    pub fn watcher_count(&self) -> usize {
        self.watchers.len()
    }

    /// Number of distinct configs or services that are watched.
    pub fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// Number of watches of all watchers.
    pub fn watch_count(&self) -> usize {
        self.watches
    }

    /// Memory charged to all watches of the node, in bytes.
    pub fn charged_bytes(&self) -> usize {
        self.capacity.watch_bytes()
    }

    /// True if a watcher may add watches, which is the case while it uses less than a quarter of the remaining memory
    /// budget. A few watchers can therefore never exhaust the budget, and a single one gets a fifth of the total.
    ///
    /// (A fixed limit for each watcher would stop a few greedy ones, but not a larger number.)
    pub fn has_capacity(&self, watcher: WatcherId) -> bool {
        let own = self
            .watchers
            .get(watcher.0)
            .map_or(0, |watcher| watcher.cost_bytes);
        own < self.capacity.watch_bytes_left() / WATCHER_QUOTA_DIVISOR
    }

    /// Memory charged for the only watch of a config or service, in bytes.
    pub fn first_watch_bytes(name: &K) -> usize {
        K::FIRST_WATCH_BYTES + 2 * name.byte_len()
    }

    /// Memory charged for a watch whose config or service has this many other watches, in bytes.
    fn watch_memory_bytes(name: &K, others: usize) -> usize {
        match others {
            0 => Self::first_watch_bytes(name),
            _ => MEMORY_BYTES_PER_WATCH,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;
    use domain::model::{Md5, NamespaceId};

    fn config_key(number: u64) -> ConfigKey {
        ConfigKey::new(
            &NamespaceId::new(["", "dev"][number as usize % 2]),
            "g",
            &format!("d{number}"),
        )
    }

    #[test]
    fn watch_ids_start_at_zero_and_keys_share_memory() {
        let mut listeners = WatchIndex::default();
        let a = listeners.add_watcher("a");
        let b = listeners.add_watcher("b");
        let (slot, name) = listeners.watch(a, &config_key(1), ClientConfigVersion::Absent);
        let (other, shared) = listeners.watch(b, &config_key(1), ClientConfigVersion::Other);
        assert_eq!((slot, other), (Slot(0), Slot(0)));
        assert!(std::ptr::eq(name.as_bytes(), shared.as_bytes()));
        assert_eq!(
            listeners.watch(a, &config_key(2), ClientConfigVersion::Absent).0,
            Slot(1)
        );
        assert_eq!(
            (
                listeners.key_count(),
                listeners.watch_count(),
                listeners.watcher_count()
            ),
            (2, 3, 2)
        );
        assert_eq!(listeners.remove_watcher(a), Some("a"));
        assert_eq!(listeners.remove_watcher(a), None);
        listeners.unwatch(a, Slot(0));
        assert_eq!(
            listeners.watches_of_key(&config_key(1)).collect::<Vec<_>>(),
            [(&"b", Slot(0), &ClientConfigVersion::Other)]
        );
        assert_eq!(listeners.remove_watcher(b), Some("b"));
        assert_eq!(
            (
                listeners.key_count(),
                listeners.watch_count(),
                listeners.charged_bytes()
            ),
            (0, 0, 0)
        );
    }

    /// A simple reference model: watches as a flat list.
    #[derive(Default)]
    struct ReferenceModel(BTreeMap<(u64, usize), (ConfigKey, ClientConfigVersion)>);

    impl ReferenceModel {
        fn watches_of_key(&self, name: &ConfigKey) -> Vec<(u64, usize)> {
            let found = self.0.iter().filter(|(_, (key, _))| key == name);
            found.map(|(place, _)| *place).collect()
        }
    }

    /// After any sequence of operations, both directions of the index agree with the flat list.
    #[test]
    fn random_operations_match_reference_model() {
        for seed in 0..200_u64 {
            let mut random = seed;
            let mut next = |below: u64| {
                random = random
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1_442_695_040_888_963_407);
                (random >> 33) % below
            };
            let mut listeners = WatchIndex::default();
            let mut model = ReferenceModel::default();
            let mut alive: Vec<(WatcherId, u64)> = Vec::new();
            for step in 0..300 {
                let chosen = (!alive.is_empty()).then(|| next(alive.len() as u64) as usize);
                match (next(10), chosen) {
                    (0 | 1, _) | (_, None) => alive.push((listeners.add_watcher(step), step)),
                    (2, Some(at)) => {
                        let (id, owner) = alive.swap_remove(at);
                        assert_eq!(listeners.remove_watcher(id), Some(owner), "seed {seed}");
                        model.0.retain(|(of, _), _| *of != owner);
                    }
                    (3 | 4, Some(at)) => {
                        let (id, owner) = alive[at];
                        let slot = next(6) as usize;
                        listeners.unwatch(id, Slot(slot));
                        model.0.remove(&(owner, slot));
                    }
                    (5, Some(at)) => {
                        let (id, owner) = alive[at];
                        let slot = next(6) as usize;
                        listeners.set_watch_data(id, Slot(slot), ClientConfigVersion::Other);
                        if let Some((_, seen)) = model.0.get_mut(&(owner, slot)) {
                            *seen = ClientConfigVersion::Other;
                        }
                        let seen = model.0.get(&(owner, slot)).map(|(_, seen)| seen);
                        assert_eq!(listeners.watch_data(id, Slot(slot)), seen, "seed {seed}");
                    }
                    (_, Some(at)) => {
                        let (id, owner) = alive[at];
                        let seen = [
                            ClientConfigVersion::Absent,
                            ClientConfigVersion::Other,
                            ClientConfigVersion::Md5(Md5::of(b"x")),
                        ][next(3) as usize];
                        let name = config_key(next(8));
                        let (slot, _) = listeners.watch(id, &name, seen);
                        let before = model.0.insert((owner, slot.0), (name, seen));
                        assert_eq!(before, None, "seed {seed}: slot given twice");
                    }
                }
            }
            for name in (0..8).map(config_key) {
                let mut found: Vec<_> = listeners
                    .watches_of_key(&name)
                    .map(|(owner, slot, seen)| {
                        assert_eq!(&model.0[&(*owner, slot.0)].1, seen, "seed {seed}");
                        (*owner, slot.0)
                    })
                    .collect();
                found.sort_unstable();
                assert_eq!(found, model.watches_of_key(&name), "seed {seed} {name}");
                let mut walked = Vec::new();
                let mut below = usize::MAX;
                while below > 0 {
                    let (step, next) = listeners.watches_before_position(&name, below, 2);
                    walked.extend(step.map(|(owner, slot, _)| (*owner, slot.0)));
                    below = next;
                }
                walked.sort_unstable();
                assert_eq!(walked, found, "seed {seed} {name}: walked in steps");
                assert_eq!(listeners.is_watched(&name), !found.is_empty(), "seed {seed}");
            }
            let count: usize = alive
                .iter()
                .map(|(id, _)| listeners.watches_of_watcher(*id).count())
                .sum();
            assert_eq!(
                (count, listeners.watch_count()),
                (model.0.len(), model.0.len()),
                "seed {seed}"
            );
            let cost = model
                .0
                .values()
                .map(|(name, _)| WatchIndex::<ConfigKey, ClientConfigVersion, u64>::first_watch_bytes(name))
                .sum::<usize>();
            let names: BTreeSet<_> = model.0.values().map(|(name, _)| name).collect();
            let further = (model.0.len() - names.len()) * MEMORY_BYTES_PER_WATCH;
            let first = names
                .into_iter()
                .map(WatchIndex::<ConfigKey, ClientConfigVersion, u64>::first_watch_bytes);
            assert_eq!(
                listeners.charged_bytes(),
                first.sum::<usize>() + further,
                "seed {seed}"
            );
            let of_watchers = listeners.watchers.iter();
            let cost_of_each = of_watchers.map(|(_, watcher)| watcher.cost_bytes);
            assert_eq!(cost_of_each.sum::<usize>(), cost, "seed {seed}");
        }
    }
}
