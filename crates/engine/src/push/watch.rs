//! The config listeners of one long poll or gRPC connection.

use std::sync::Arc;

use parking_lot::MutexGuard;

use super::config::{ConfigListeners, ConfigPush, TooManyWatches, WATCHES_PER_LOCK};
use super::config_watcher::ConfigWatcher;
use super::listeners::{Slot, WatcherId};
use domain::config::ClientConfigVersion;
use domain::model::ConfigKey;

/// A registered client: a long poll with all its configs, or a connection that adds and removes watches over time.
/// Dropping this removes the client, for example when it closes its connection.
#[derive(Debug)]
pub struct ClientConfigWatches {
    push: Arc<ConfigPush>,
    id: WatcherId,
    watcher: Arc<ConfigWatcher>,
    /// Exclusive upper bound of the watch slot numbers that this client has ever used.
    slots_end: usize,
}

impl ClientConfigWatches {
    pub(super) fn new(
        push: Arc<ConfigPush>,
        id: WatcherId,
        watcher: Arc<ConfigWatcher>,
    ) -> ClientConfigWatches {
        ClientConfigWatches {
            push,
            id,
            watcher,
            slots_end: 0,
        }
    }

    /// The client's watcher, which tracks its changed configs.
    pub fn watcher(&self) -> &Arc<ConfigWatcher> {
        &self.watcher
    }

    /// Locks the listeners of all clients for a batch of changes, which must be small.
    pub fn batch(&mut self) -> WatchBatch<'_> {
        WatchBatch {
            shared: self.push.lock(),
            id: self.id,
            slots_end: &mut self.slots_end,
        }
    }

    /// The config MD5 that the client last reported; `None` if there is no such watch.
    pub fn client_version(&self, slot: Slot) -> Option<ClientConfigVersion> {
        self.push.lock().listeners.watch_data(self.id, slot).copied()
    }

    /// Removes a watch.
    pub fn remove(&self, slot: Slot) {
        self.push.lock().listeners.unwatch(self.id, slot);
    }
}

/// Changes the watches of a client in one lock acquisition.
#[derive(Debug)]
pub struct WatchBatch<'a> {
    shared: MutexGuard<'a, ConfigListeners>,
    id: WatcherId,
    slots_end: &'a mut usize,
}

impl WatchBatch<'_> {
    /// Adds a watch. After this returns, no change of the config is missed. `key` is replaced by an equal one that
    /// shares memory with those of other clients. A config may be watched several times.
    ///
    /// # Errors
    /// There are too many watches on this node or by this client.
    pub fn add(&mut self, key: &mut ConfigKey, seen: ClientConfigVersion) -> Result<Slot, TooManyWatches> {
        self.check_capacity()?;
        Ok(self.add_without_limit(key, seen))
    }

    pub(super) fn check_capacity(&self) -> Result<(), TooManyWatches> {
        self.shared
            .listeners
            .has_capacity(self.id)
            .then_some(())
            .ok_or(TooManyWatches)
    }

    pub(super) fn add_without_limit(&mut self, key: &mut ConfigKey, seen: ClientConfigVersion) -> Slot {
        let (slot, name) = self.shared.listeners.watch(self.id, key, seen);
        *key = name;
        *self.slots_end = (*self.slots_end).max(slot.0 + 1);
        slot
    }

    /// Stores the MD5 of the config content that the client has. Returns true if it has reported another one before.
    pub fn set_client_version(&mut self, slot: Slot, seen: ClientConfigVersion) -> bool {
        let is_changed = self.shared.listeners.watch_data(self.id, slot) != Some(&seen);
        self.shared.listeners.set_watch_data(self.id, slot, seen);
        is_changed
    }
}

impl Drop for ClientConfigWatches {
    fn drop(&mut self) {
        let mut slot = 0;
        while slot < self.slots_end {
            let mut shared = self.push.lock();
            for _ in 0..WATCHES_PER_LOCK.min(self.slots_end - slot) {
                shared.listeners.unwatch(self.id, Slot(slot));
                slot += 1;
            }
        }
        let mut shared = self.push.lock();
        shared.long_polls -= usize::from(self.watcher.id().is_empty());
        shared.listeners.remove_watcher(self.id);
    }
}
