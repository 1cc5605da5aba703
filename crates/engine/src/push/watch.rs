//! The config listeners of one long poll or gRPC connection.

use std::sync::Arc;

use super::config::{ConfigPush, TooManyWatches, WATCHES_PER_LOCK};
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

    /// Adds a watch. After this returns, no change of the config is missed. `key` is replaced by an equal one that
    /// shares memory with those of other clients. A config may be watched several times.
    ///
    /// # Errors
    /// There are too many watches on this node or by this client.
    pub fn add(&mut self, key: &mut ConfigKey, seen: ClientConfigVersion) -> Result<Slot, TooManyWatches> {
        let mut shared = self.push.lock();
        if !shared.listeners.has_capacity(self.id) {
            return Err(TooManyWatches);
        }
        let (slot, name) = shared.listeners.watch(self.id, key, seen);
        *key = name;
        self.slots_end = self.slots_end.max(slot.0 + 1);
        Ok(slot)
    }

    /// Adds several watches in one lock acquisition, so the batch must be small. They get the next consecutive slot
    /// numbers.
    pub(super) fn add_batch<'a>(
        &mut self,
        keys: impl Iterator<Item = (&'a mut ConfigKey, ClientConfigVersion)>,
    ) -> Result<(), TooManyWatches> {
        let mut shared = self.push.lock();
        if !shared.listeners.has_capacity(self.id) {
            return Err(TooManyWatches);
        }
        for (key, seen) in keys {
            let (slot, name) = shared.listeners.watch(self.id, key, seen);
            assert!(
                slot == Slot(self.slots_end),
                "the watch IDs of a new config listener must be consecutive from 0"
            );
            *key = name;
            self.slots_end += 1;
        }
        Ok(())
    }

    /// Stores the MD5 of the config content that the client has.
    pub fn set_client_version(&self, slot: Slot, seen: ClientConfigVersion) {
        self.push.lock().listeners.set_watch_data(self.id, slot, seen);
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
