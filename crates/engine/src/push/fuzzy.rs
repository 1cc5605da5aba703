//! Notifies clients that watch patterns when configs or services with matching names are created or deleted.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use super::patterns::{FuzzyIndex, FuzzyPattern, SearchId, TooManyPatterns};
use domain::injected_bugs::{self, ServerBug};
use domain::model::GroupedKey;

/// Maximum number of created or deleted configs or services waiting to be processed. Above it, every client
/// recomputes all its pattern matches.
const PENDING_NAMES_MAX: usize = 100_000;

/// The patterns that clients of this node watch.
#[derive(Debug)]
pub struct FuzzyPush<K> {
    index: Mutex<FuzzyIndex<K, Arc<FuzzyWatcher<K>>>>,
    due: Mutex<PendingFuzzyChanges<K>>,
    changed: Notify,
    watchers: AtomicU64,
}

#[derive(Debug)]
struct PendingFuzzyChanges<K> {
    /// Whether each config or service exists, according to its latest event.
    keys: HashMap<K, bool>,
    everything: bool,
}

/// Pending work for a client with fuzzy watches.
#[derive(Debug)]
pub struct FuzzyWatcher<K> {
    marks: Mutex<FuzzyWatcherChanges<K>>,
    woken: Notify,
}

/// The changes that a client has to process; see [`FuzzyWatcher`].
#[derive(Debug, PartialEq, Eq)]
pub struct FuzzyWatcherChanges<K> {
    /// Configs or services that were created or deleted.
    pub keys: BTreeSet<K>,
    /// True if all pattern matches must be recomputed, because all configs or services were reloaded.
    pub everything: bool,
    /// True if the client has sent a new request that has to be processed.
    pub has_request: bool,
}

impl<K> Default for FuzzyPush<K> {
    fn default() -> FuzzyPush<K> {
        FuzzyPush {
            index: Mutex::default(),
            due: Mutex::default(),
            changed: Notify::new(),
            watchers: AtomicU64::new(0),
        }
    }
}

impl<K> Default for PendingFuzzyChanges<K> {
    fn default() -> PendingFuzzyChanges<K> {
        PendingFuzzyChanges {
            keys: HashMap::new(),
            everything: false,
        }
    }
}

impl<K> Default for FuzzyWatcher<K> {
    fn default() -> FuzzyWatcher<K> {
        FuzzyWatcher {
            marks: Mutex::default(),
            woken: Notify::new(),
        }
    }
}

impl<K> Default for FuzzyWatcherChanges<K> {
    fn default() -> FuzzyWatcherChanges<K> {
        FuzzyWatcherChanges {
            keys: BTreeSet::new(),
            everything: false,
            has_request: false,
        }
    }
}

impl<K: GroupedKey> FuzzyWatcher<K> {
    /// Wakes the client's task to process a new request of the client.
    pub fn wake(&self) {
        self.update_and_wake(|marks| marks.has_request = true);
    }

    /// Waits for pending changes and takes them. Only one task may call this at a time.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn wait_for_changes(&self) -> FuzzyWatcherChanges<K> {
        loop {
            let taken = std::mem::take(&mut *self.marks.lock());
            if taken != FuzzyWatcherChanges::default() {
                return taken;
            }
            self.woken.notified().await;
        }
    }

    fn update_and_wake(&self, change: impl FnOnce(&mut FuzzyWatcherChanges<K>)) {
        change(&mut self.marks.lock());
        self.woken.notify_one();
    }
}

impl<K: GroupedKey> FuzzyPush<K> {
    /// Records that a config or service was created or deleted. Called on the applier's thread, in log order, after
    /// readers can see the change.
    pub(super) fn on_existence_change(&self, key: K, exists: bool) {
        if self.watchers.load(Relaxed) == 0 || injected_bugs::is_enabled(ServerBug::FuzzyNeverNotified) {
            return;
        }
        let mut due = self.due.lock();
        due.keys.insert(key, exists);
        if due.keys.len() > PENDING_NAMES_MAX {
            due.keys.clear();
            due.everything = true;
        }
        drop(due);
        self.changed.notify_one();
    }

    /// Records that all configs or services were reloaded, so that all pattern matches must be recomputed.
    pub(super) fn on_reload(&self) {
        self.due.lock().everything = true;
        self.changed.notify_one();
    }

    /// Notifies clients of created and deleted configs or services; never returns.
    pub(super) async fn run(&self) {
        loop {
            self.changed.notified().await;
            self.dispatch_changes();
        }
    }

    fn dispatch_changes(&self) {
        let PendingFuzzyChanges { keys, everything } = std::mem::take(&mut *self.due.lock());
        if everything {
            let mut index = self.lock_index();
            index.clear_matches();
            for watcher in index.watchers() {
                watcher.update_and_wake(|marks| marks.everything = true);
            }
        }
        for (key, exists) in keys {
            let watchers = self.lock_index().record_change(&key, exists);
            for watcher in watchers {
                watcher.update_and_wake(|marks| {
                    marks.keys.insert(key.clone());
                });
            }
        }
    }

    /// Allocates an ID for a new client.
    pub fn allocate_client_id(&self) -> u64 {
        self.watchers.fetch_add(1, Relaxed) + 1
    }

    /// Adds a pattern for a client. True if the caller must search for matching configs or services, see
    /// [`FuzzyIndex`].
    ///
    /// # Errors
    /// There are too many patterns on this node.
    pub fn watch(
        &self,
        text: &str,
        pattern: &FuzzyPattern,
        id: u64,
        watcher: &Arc<FuzzyWatcher<K>>,
    ) -> Result<bool, TooManyPatterns> {
        self.lock_index().watch(text, pattern, id, Arc::clone(watcher))
    }

    /// Removes a pattern of a client.
    pub fn unwatch(&self, text: &str, id: u64) {
        self.lock_index().unwatch(text, id);
    }

    /// Must be called before searching for the configs or services that match a pattern; `None` if no search is needed,
    /// see [`FuzzyIndex`].
    pub fn begin_search(&self, text: &str) -> Option<SearchId> {
        self.lock_index().begin_search(text)
    }

    /// Stores the configs or services that a search has found for a pattern.
    pub fn finish_search(&self, text: &str, started: SearchId, keys: Vec<K>) {
        self.lock_index().finish_search(text, started, keys);
    }

    /// The configs or services that match a pattern, and whether the list is truncated; `None` if a search must run
    /// first.
    pub fn matching_names(&self, text: &str) -> Option<(BTreeSet<K>, bool)> {
        let index = self.lock_index();
        let (keys, is_over) = index.matching_names(text)?;
        Some((keys.clone(), is_over))
    }

    fn lock_index(&self) -> MutexGuard<'_, FuzzyIndex<K, Arc<FuzzyWatcher<K>>>> {
        self.index.lock()
    }
}
