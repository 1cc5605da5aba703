//! Notifies clients of changes of the configs that they listen to.

use std::collections::hash_map::Entry as MapEntry;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use parking_lot::MutexGuard;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::config_watcher::ConfigWatcher;
use super::fuzzy::FuzzyPush;
use super::listeners::{Slot, WatchIndex};
use super::new_clients::{ClientWithoutListeners, RecentChange, RecentConfigChanges};
use super::watch::ClientConfigWatches;
use crate::capacity::Capacity;
use crate::clock;
use crate::counted_mutex::CountedMutex;
use crate::metrics::ConfigPushMetrics;
use domain::config::{ClientConfigVersion, ClientLabels, ConfigVersionMd5s};
use domain::injected_bugs::{self, ServerBug};
use domain::model::address;
use domain::model::{ConfigKey, NamespaceId};
use domain::state::{Event, Reader, Receiver};

/// Maximum number of watches added, removed or copied per lock acquisition, which takes about 50 µs. The applier needs
/// the same lock.
pub(super) const WATCHES_PER_LOCK: usize = 256;

/// Number of listening clients that are notified before the task yields.
const WATCHERS_NOTIFIED_PER_YIELD: usize = 1_024;

/// Error: the memory budget for watches is exhausted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many configs are being listened to on this node, or by this client")]
pub struct TooManyWatches;

/// Tracks the configs that this node's clients listen to, and wakes these clients on changes.
#[derive(Debug, Default)]
pub struct ConfigPush {
    shared: CountedMutex<ConfigListeners>,
    /// The state that decides which namespaces receive a config. Without it, no config is inherited.
    state: Option<Arc<Reader>>,
    /// Wakes the task that notifies listeners.
    changed: Notify,
    /// Sequence number of the latest config change, for clients that have not registered their listeners yet.
    last_change_sequence: watch::Sender<u64>,
    /// Metrics of config notifications.
    pub metrics: ConfigPushMetrics,
    /// Fuzzy watches (by pattern).
    pub fuzzy: Arc<FuzzyPush<ConfigKey>>,
}

#[derive(Debug, Default)]
pub(super) struct ConfigListeners {
    pub(super) listeners: WatchIndex<ConfigKey, ClientConfigVersion, Arc<ConfigWatcher>>,
    /// Number of clients that are waiting in a long poll.
    pub(super) long_polls: usize,
    /// Recent config changes, for clients that connect shortly afterwards.
    pub(super) recent: RecentConfigChanges,
    /// Watched configs that have changed and whose clients have not been notified yet. There is at most one entry
    /// for each config that is watched or belongs to a parent namespace.
    due: HashMap<ConfigKey, PendingConfigChange>,
    /// The namespaces whose ancestors have changed, and whose clients have not been notified yet.
    relinked: HashSet<NamespaceId>,
    /// Set if a snapshot has replaced the state machine, so that every client has to compare the MD5s of all its
    /// configs.
    reloaded: Option<Instant>,
}

/// A client that listens to a stored config, in its namespace or in one that inherits it.
#[derive(Debug)]
pub struct ConfigListener {
    /// The client.
    pub watcher: Arc<ConfigWatcher>,
    /// The key that the client listens to.
    pub key: ConfigKey,
    /// The version in its last listen request.
    pub reported: ClientConfigVersion,
    /// The version that it has: the one that it has fetched since, or else the reported one.
    pub seen: ClientConfigVersion,
    slot: Slot,
}

/// The changes of a config since the push task last processed it.
#[derive(Debug)]
struct PendingConfigChange {
    /// Time of the first change.
    since: Instant,
    /// The config's MD5s before and after the change if there was exactly one; `None` after several.
    ///
    /// NOTE: several changes must not be merged into one. If the content changes from 1 to 2 and back to 1, the merged
    /// change would be a no-op, and a client that has read 2 in between would keep it.
    single_change: Option<Box<(ConfigVersionMd5s, ConfigVersionMd5s)>>,
}

impl PendingConfigChange {
    /// True if the content visible to this client has changed, or may have. An unnecessary notification costs two
    /// client requests: publishing a beta version for one of 10,000 listeners would cause 19,998. A missing
    /// notification means that the client keeps an outdated config.
    ///
    /// The Java server notifies all listeners. This server skips clients for which the content is the same before and
    /// after the change. The MD5 that a client last sent is not considered, because the client may have read different
    /// content since.
    fn affects_watcher(&self, watcher: &ConfigWatcher) -> bool {
        match self.single_change.as_deref() {
            None => true,
            Some((before, after)) if before.grays.is_empty() && after.grays.is_empty() => true,
            Some((before, after)) => watcher.with_client_properties(|client| {
                before.md5_for_client(client) != after.md5_for_client(client)
            }),
        }
    }
}

impl ConfigPush {
    /// Creates the config notifier, without watches. Listeners that exceed the capacity are rejected
    /// ([`WatchIndex::has_capacity`]).
    pub fn with_state(capacity: Arc<Capacity>, state: Arc<Reader>) -> Arc<ConfigPush> {
        ConfigPush::create(capacity, Some(state))
    }

    /// Like [`ConfigPush::with_state`], for namespaces that have no parents.
    pub fn new(capacity: Arc<Capacity>) -> Arc<ConfigPush> {
        ConfigPush::create(capacity, None)
    }

    fn create(capacity: Arc<Capacity>, state: Option<Arc<Reader>>) -> Arc<ConfigPush> {
        let push = ConfigPush {
            state,
            ..ConfigPush::default()
        };
        push.lock().listeners = WatchIndex::new(capacity);
        Arc::new(push)
    }

    /// Records config changes. Called on the applier's thread, in log order, after readers can see the changes.
    /// Takes a short lock and never waits. The push task later finds the children that receive a change.
    pub fn on_change(&self, events: Vec<Event>) {
        let now = clock::now();
        let links = self.state_with_links().map(Reader::namespace_links);
        let is_shared = |key: &ConfigKey| {
            links
                .as_ref()
                .is_some_and(|links| links.has_children(key.namespace()))
        };
        let mut shared = self.lock();
        for event in events {
            self.record_creation_or_deletion(&event);
            if let Event::ConfigChanged { key, .. } = &event {
                shared.recent.record(RecentChange::Config(key.clone()), now);
            }
            match event {
                Event::ConfigChanged {
                    key, before, after, ..
                } if shared.listeners.is_watched(&key) || is_shared(&key) => match shared.due.entry(key) {
                    MapEntry::Vacant(entry) => {
                        entry.insert(PendingConfigChange {
                            since: now,
                            single_change: Some(Box::new((before, after))),
                        });
                    }
                    MapEntry::Occupied(mut entry) => entry.get_mut().single_change = None,
                },
                Event::LinkChanged { namespaces, .. } => {
                    if let Some(child) = namespaces.first() {
                        shared.recent.record(RecentChange::Link(child.clone()), now);
                    }
                    shared.relinked.extend(namespaces);
                }
                Event::Reloaded { .. } => {
                    shared.reloaded.get_or_insert(now);
                }
                Event::ConfigChanged { .. }
                | Event::NamespaceChanged { .. }
                | Event::NamingChanged { .. }
                | Event::NamingSwitched { .. }
                | Event::AccessChanged { .. }
                | Event::LockChanged { .. }
                | Event::ResourceChanged { .. }
                | Event::ProposalsChanged { .. }
                | Event::FeatureLevelRaised { .. } => {}
            }
        }
        let anything = !shared.due.is_empty()
            || !shared.relinked.is_empty()
            || shared.reloaded.is_some()
            || self.last_change_sequence.receiver_count() > 0;
        drop(shared);
        if anything {
            self.changed.notify_one();
        }
    }

    /// The state, if any config may be inherited.
    pub(super) fn state_with_links(&self) -> Option<&Reader> {
        self.state.as_deref().filter(|state| state.has_used_links())
    }

    /// The namespaces whose clients get a stored config.
    fn receivers(&self, key: &ConfigKey) -> Vec<Receiver> {
        match self.state_with_links() {
            Some(state) => state.config_receivers(key).receivers,
            None => vec![Receiver::own(key)],
        }
    }

    fn record_creation_or_deletion(&self, event: &Event) {
        match event {
            Event::ConfigChanged {
                key, before, after, ..
            } if before.stable.is_some() != after.stable.is_some() => {
                self.fuzzy
                    .on_existence_change(key.clone(), after.stable.is_some());
            }
            Event::Reloaded { .. } => self.fuzzy.on_reload(),
            _ => {}
        }
    }

    /// Notifies clients of changes; never returns.
    ///
    /// # Cancel safety
    /// Changes that were dequeued but not delivered are lost. Drop the future only when no client is waiting any more.
    pub async fn run(self: Arc<Self>) {
        tokio::join!(self.run_config_push_loop(), self.fuzzy.run());
    }

    async fn run_config_push_loop(&self) {
        loop {
            self.changed.notified().await;
            self.dispatch_changes().await;
        }
    }

    async fn dispatch_changes(&self) {
        let (due, relinked, reloaded, noted) = {
            let mut shared = self.lock();
            let due = std::mem::take(&mut shared.due);
            let relinked = std::mem::take(&mut shared.relinked);
            (
                due,
                relinked,
                shared.reloaded.take(),
                shared.recent.last_sequence(),
            )
        };
        let mut marked = 0;
        if let Some(since) = reloaded {
            let everybody: Vec<_> = {
                let shared = self.lock();
                let owners = shared.listeners.all_watchers();
                owners.map(|(_, watcher)| Arc::clone(watcher)).collect()
            };
            for watcher in everybody {
                watcher.mark_all_changed(since);
                yield_periodically(&mut marked).await;
            }
        }
        for (key, change) in due {
            for receiver in self.receivers(&key) {
                if receiver.is_inherited && injected_bugs::is_enabled(ServerBug::ChildListenersNotNotified) {
                    continue;
                }
                self.notify_watchers(&receiver, &change, &mut marked).await;
                yield_periodically(&mut marked).await;
            }
        }
        if !relinked.is_empty() {
            self.notify_relinked(&relinked, &mut marked).await;
        }
        self.last_change_sequence.send_if_modified(|last| {
            let is_news = *last != noted;
            *last = noted;
            is_news
        });
    }

    /// Flags the configs that clients watch in these namespaces as changed, except for those that the namespaces store.
    async fn notify_relinked(&self, namespaces: &HashSet<NamespaceId>, marked: &mut usize) {
        let ids: HashSet<&str> = namespaces.iter().map(NamespaceId::as_str).collect();
        let mut keys: Vec<ConfigKey> = {
            let shared = self.lock();
            let watched = shared.listeners.watched_names();
            watched
                .filter(|key| ids.contains(key.namespace()))
                .cloned()
                .collect()
        };
        keys.retain(|key| self.state.as_ref().is_none_or(|state| state.get(key).is_none()));

        let change = PendingConfigChange {
            since: clock::now(),
            single_change: None,
        };
        for key in keys {
            self.notify_watchers(&Receiver::own(&key), &change, marked).await;
        }
    }

    /// Flags a config as changed for all clients that watch it and are affected by the change.
    ///
    /// The watches of a config are visited from last to first, a few per lock acquisition. The list may change in
    /// between, but no client is missed. A removed watch is replaced by the last one in the list, which was already
    /// visited. A new watch was added after the change, so its client sees the change when it compares MD5s.
    async fn notify_watchers(&self, receiver: &Receiver, change: &PendingConfigChange, marked: &mut usize) {
        let mut below = usize::MAX;
        while below > 0 {
            // Under the lock only pointers are copied, because waking a task takes far longer.
            let step: Vec<_> = {
                let shared = self.lock();
                let (watches, next) =
                    shared
                        .listeners
                        .watches_before_position(&receiver.key, below, WATCHES_PER_LOCK);
                below = next;
                watches
                    .map(|(watcher, slot, _)| (Arc::clone(watcher), slot))
                    .collect()
            };
            for (watcher, slot) in step {
                if change.affects_watcher(&watcher) && serves(receiver, &watcher) {
                    watcher.mark_changed(slot, change.since);
                }
                yield_periodically(marked).await;
            }
        }
    }

    /// Registers a client without watches. `id` is the ID of its gRPC connection, empty for a long poll.
    pub fn register_client(
        self: &Arc<Self>,
        id: &str,
        ip: &str,
        tag: Option<&str>,
        labels: Option<Arc<ClientLabels>>,
    ) -> ClientConfigWatches {
        let watcher = Arc::new(ConfigWatcher::new(id, ip, tag, labels));
        let mut shared = self.lock();
        shared.long_polls += usize::from(id.is_empty());
        let id = shared.listeners.add_watcher(Arc::clone(&watcher));
        ClientConfigWatches::new(Arc::clone(self), id, watcher)
    }

    /// Registers a client that is expected to listen to configs in a namespace but has not specified them yet.
    /// `namespace` may be any alias of the namespace.
    pub fn register_new_client(self: &Arc<Self>, namespace: &str) -> ClientWithoutListeners {
        // Subscribe to config changes first, so that none is missed while the client is being registered.
        let last_change = self.last_change_sequence.subscribe();
        ClientWithoutListeners::new(
            Arc::clone(self),
            NamespaceId::new(namespace),
            last_change,
            clock::now(),
        )
    }

    /// Registers a client with all its watches. After this returns, no change of any of `keys` is missed. The watch
    /// slots are numbered from 0 in the order of `keys`. Each key is replaced by an equal one that shares memory with
    /// those of other clients.
    ///
    /// # Errors
    /// There are too many watches on this node or by this client; nothing is registered.
    pub fn watch<'a>(
        self: &Arc<Self>,
        ip: &str,
        tag: Option<&str>,
        keys: impl Iterator<Item = (&'a mut ConfigKey, ClientConfigVersion)>,
    ) -> Result<ClientConfigWatches, TooManyWatches> {
        let mut watch = self.register_client("", ip, tag, None);
        let mut keys = (0..).zip(keys).peekable();
        while keys.peek().is_some() {
            let mut batch = watch.batch();
            // On an error, dropping `watch` removes what was registered so far.
            batch.check_capacity()?;
            for (position, (key, seen)) in keys.by_ref().take(WATCHES_PER_LOCK) {
                assert!(
                    batch.add_without_limit(key, seen) == Slot(position),
                    "the watch IDs of a new config listener must be consecutive from 0"
                );
            }
        }
        Ok(watch)
    }

    /// The clients that listen to a config in its namespace, and those of the descendants that are served by it.
    pub fn listening_clients(&self, key: &ConfigKey) -> Vec<ConfigListener> {
        let mut listeners = Vec::new();
        for receiver in self.receivers(key) {
            let shared = self.lock();
            let watches = shared.listeners.watches_of_key(&receiver.key);
            let served = watches.filter(|(watcher, ..)| serves(&receiver, watcher));
            listeners.extend(served.map(|(watcher, slot, reported)| ConfigListener {
                watcher: Arc::clone(watcher),
                key: receiver.key.clone(),
                reported: *reported,
                seen: watcher.effective_version(slot, *reported),
                slot,
            }));
        }
        listeners
    }

    /// The configs that clients at an address listen to, each with the MD5 that the client has.
    pub fn configs_by_address(&self, ip: &str) -> BTreeMap<ConfigKey, ClientConfigVersion> {
        let shared = self.lock();
        let watchers = shared
            .listeners
            .all_watchers()
            .filter(|(_, watcher)| address::same_host(watcher.ip(), ip));
        watchers
            .flat_map(|(id, _)| shared.listeners.watches_of_watcher(id))
            .map(|(key, seen)| (key.clone(), *seen))
            .collect()
    }

    /// Returns the watcher and the configs of each client whose address `is_wanted` accepts.
    pub fn watches_by_address(
        &self,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Vec<(Arc<ConfigWatcher>, Vec<ConfigKey>)> {
        let shared = self.lock();
        let watchers = shared
            .listeners
            .all_watchers()
            .filter(|(_, watcher)| is_wanted(watcher.ip()));
        watchers
            .map(|(id, watcher)| {
                let keys = shared
                    .listeners
                    .watches_of_watcher(id)
                    .map(|(key, _)| key.clone());
                (Arc::clone(watcher), keys.collect())
            })
            .collect()
    }

    /// Notifies the listeners of a config again that `is_wanted` selects. Returns their number.
    pub fn renotify_listeners(&self, key: &ConfigKey, is_wanted: impl Fn(&ConfigListener) -> bool) -> usize {
        let now = clock::now();
        let mut late = self.listening_clients(key);
        late.retain(is_wanted);
        for listener in &late {
            listener.watcher.mark_changed(listener.slot, now);
        }
        late.len()
    }

    /// Number of clients that are waiting in a long poll.
    pub fn long_poll_count(&self) -> usize {
        self.lock().long_polls
    }

    /// Numbers of clients, of watched configs, and of watches.
    pub fn watch_counts(&self) -> (usize, usize, usize) {
        let shared = self.lock();
        let listeners = &shared.listeners;
        (
            listeners.watcher_count(),
            listeners.key_count(),
            listeners.watch_count(),
        )
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, ConfigListeners> {
        self.shared.lock()
    }

    /// How often the listeners of all clients have been locked.
    pub fn lock_acquisitions(&self) -> u64 {
        self.shared.acquisitions()
    }
}

/// Whether a client of the receiving namespace is served by the stored config.
fn serves(receiver: &Receiver, watcher: &ConfigWatcher) -> bool {
    !receiver.is_inherited || watcher.with_client_properties(|client| receiver.serves(client))
}

/// Yields to other tasks after every [`WATCHERS_NOTIFIED_PER_YIELD`] calls.
pub(super) async fn yield_periodically(marked: &mut usize) {
    *marked += 1;
    if marked.is_multiple_of(WATCHERS_NOTIFIED_PER_YIELD) {
        tokio::task::yield_now().await;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use raft::Index;

    use super::super::dirty_set::ItemSelection;
    use super::*;
    use crate::capacity::connections_max_for_memory;
    use domain::model::{Md5, NamespaceId};

    fn config_key(name: &str) -> ConfigKey {
        ConfigKey::new(&NamespaceId::default(), "g", name)
    }

    fn config_changed_event(name: &str) -> Event {
        Event::ConfigChanged {
            key: config_key(name),
            index: Index(1),
            before: ConfigVersionMd5s::default(),
            after: ConfigVersionMd5s::default(),
        }
    }

    fn watch_configs(push: &Arc<ConfigPush>, ip: &str, names: &[&str]) -> ClientConfigWatches {
        let mut keys: Vec<_> = names.iter().map(|name| config_key(name)).collect();
        let keys = keys.iter_mut().map(|key| (key, ClientConfigVersion::Absent));
        push.watch(ip, None, keys).expect("there is room")
    }

    async fn wait_for_notification(watch: &ClientConfigWatches) -> Option<ItemSelection<Slot>> {
        let due = tokio::time::timeout(Duration::from_secs(1), watch.watcher().wait_for_changes()).await;
        due.ok().map(|due| due.selection)
    }

    #[tokio::test(start_paused = true)]
    async fn change_wakes_only_its_watchers() {
        let push = ConfigPush::new(Arc::default());
        let a = watch_configs(&push, "1", &["x", "y"]);
        let b = watch_configs(&push, "2", &["y", "z"]);
        push.on_change(vec![
            config_changed_event("x"),
            config_changed_event("none"),
            config_changed_event("x"),
        ]);
        assert_eq!(push.lock().due.len(), 1, "what nobody watches is not kept");
        push.dispatch_changes().await;
        assert_eq!(
            wait_for_notification(&a).await,
            Some(ItemSelection::Some([Slot(0)].into()))
        );
        assert_eq!(wait_for_notification(&b).await, None);
        push.on_change(vec![config_changed_event("y")]);
        push.dispatch_changes().await;
        assert_eq!(
            wait_for_notification(&a).await,
            Some(ItemSelection::Some([Slot(1)].into()))
        );
        assert_eq!(
            wait_for_notification(&b).await,
            Some(ItemSelection::Some([Slot(0)].into()))
        );
        push.on_change(vec![Event::Reloaded { index: Index(9) }]);
        push.dispatch_changes().await;
        assert_eq!(
            (wait_for_notification(&a).await, wait_for_notification(&b).await),
            (Some(ItemSelection::All), Some(ItemSelection::All))
        );
    }

    #[test]
    fn dropped_watch_is_fully_removed() {
        let push = ConfigPush::new(Arc::default());
        let names: Vec<String> = (0..3 * WATCHES_PER_LOCK + 1).map(|n| n.to_string()).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let many = watch_configs(&push, "1", &names);
        let one = watch_configs(&push, "2", &["5"]);
        assert_eq!(push.watch_counts(), (2, names.len(), names.len() + 1));
        drop(many);
        assert_eq!(push.watch_counts(), (1, 1, 1));
        drop(one);
        assert_eq!(push.watch_counts(), (0, 0, 0));
        assert_eq!(push.lock().listeners.charged_bytes(), 0);
    }

    #[test]
    fn listeners_over_limit_are_rejected_without_leak() {
        let push = ConfigPush::new(Arc::default());
        let name = |number| config_key(&format!("{}{number}", "d".repeat(1 << 20)));
        // A listener is charged twice for its name, so these use up the budget.
        let count = Capacity::default().watch_bytes_left().div_ceil(2 << 20);
        let mut long: Vec<_> = (0..count).map(name).collect();
        let long = long.iter_mut().map(|key| (key, ClientConfigVersion::Absent));
        let held = push.watch("1", None, long).expect("there is room");
        let before = push.watch_counts();
        let mut keys = [config_key("a"), config_key("b")];
        let rejected = push.watch(
            "2",
            None,
            keys.iter_mut().map(|key| (key, ClientConfigVersion::Absent)),
        );
        assert!(matches!(rejected, Err(TooManyWatches)));
        drop(rejected);
        assert_eq!(push.watch_counts(), before);
        drop(held);
        drop(watch_configs(&push, "2", &["a", "b"]));
    }

    #[test]
    fn listener_limit_grows_with_memory() {
        let taken_with = |memory_bytes| {
            let capacity = Capacity::new(memory_bytes, connections_max_for_memory(memory_bytes), usize::MAX);
            let mut watch = ConfigPush::new(Arc::new(capacity)).register_client("", "1", None, None);
            let mut long = config_key(&"d".repeat(1 << 20));
            std::iter::from_fn(|| watch.batch().add(&mut long, ClientConfigVersion::Absent).ok()).count()
        };
        assert_eq!((taken_with(1 << 30), taken_with(4 << 30)), (19, 96));
    }

    /// A few connections that listen to as much as possible must not exhaust the memory for all others.
    #[test]
    fn greedy_clients_cannot_exhaust_budget() {
        let budget_bytes = Capacity::default().watch_bytes_left();
        let push = ConfigPush::new(Arc::default());
        let add = |watch: &mut ClientConfigWatches, number: usize| {
            let name = format!("{}{number}-{:p}", "d".repeat(64 << 10), *watch.watcher());
            watch
                .batch()
                .add(&mut config_key(&name), ClientConfigVersion::Absent)
                .is_ok()
        };
        let mut greedy: Vec<_> = (0..6)
            .map(|_| push.register_client("", "1", None, None))
            .collect();
        let taken: Vec<usize> = greedy
            .iter_mut()
            .map(|watch| (0..).take_while(|number| add(watch, *number)).count())
            .collect();
        // The first client gets a fifth of the budget, the second a fifth of the rest, and so on.
        assert!(taken[0] * 5 * (128 << 10) >= budget_bytes * 9 / 10, "{taken:?}");
        assert!(
            push.lock().listeners.charged_bytes() < budget_bytes * 3 / 4,
            "{taken:?}"
        );
        let mut other = push.register_client("", "2", None, None);
        assert!((0..80).all(|number| add(&mut other, number)), "10 MiB");
        // A client may reuse the budget that it has released.
        greedy[0].remove(Slot(0));
        drop((greedy.split_off(1), other));
        assert!(add(&mut greedy[0], 0));
    }

    #[test]
    fn listeners_are_queryable_by_config_and_address() {
        let push = ConfigPush::new(Arc::default());
        let md5 = Md5::of(b"1");
        let mut keys = [config_key("a"), config_key("b")];
        let seen = [ClientConfigVersion::Md5(md5), ClientConfigVersion::Absent];
        let _first = push.watch("10.0.0.1", None, keys.iter_mut().zip(seen)).unwrap();
        let _second = watch_configs(&push, "10.0.0.2", &["b"]);
        let listeners = push.listening_clients(&config_key("a"));
        let found = Vec::from_iter(
            listeners
                .iter()
                .map(|listener| (listener.watcher.ip(), listener.seen)),
        );
        assert_eq!(found, [("10.0.0.1", ClientConfigVersion::Md5(md5))]);
        assert_eq!(push.listening_clients(&config_key("b")).len(), 2);
        assert_eq!(
            push.configs_by_address("10.0.0.1"),
            BTreeMap::from([
                (config_key("a"), ClientConfigVersion::Md5(md5)),
                (config_key("b"), ClientConfigVersion::Absent)
            ])
        );
        assert!(push.configs_by_address("10.0.0.3").is_empty());
    }
}
