//! Keys of the configs and services that have changed and are waiting to be compared between the two registries.

use std::collections::HashSet;
use std::hash::Hash;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tokio::sync::Notify;

use domain::model::{ConfigKey, ServiceKey};
use domain::naming::RegistryEvent;
use domain::state::Event;

/// Maximum number of changed config or service keys that are queued per registry. Above this limit, all configs or
/// services are compared.
const QUEUED_CHANGED_KEYS_MAX: usize = 20_000;

/// Local config and service changes that are waiting to be synced. They are only recorded while this node
/// runs the registry sync.
#[derive(Debug, Default)]
pub struct LocalChanges {
    is_recording: AtomicBool,
    pub(in crate::follow) configs: ChangedKeySet<ConfigKey>,
    pub(in crate::follow) services: ChangedKeySet<ServiceKey>,
}

/// Guard that enables recording of local changes for registry sync until it is dropped.
#[derive(Debug)]
pub(in crate::follow) struct RecordingGuard<'a>(&'a LocalChanges);

impl LocalChanges {
    /// Begins to record local config and service changes for registry sync.
    pub(in crate::follow) fn start_recording(&self) -> RecordingGuard<'_> {
        self.is_recording.store(true, Ordering::Release);
        RecordingGuard(self)
    }

    /// Records changes of the replicated state. Called on the Raft apply thread; never blocks.
    pub fn on_state_events(&self, events: &[Event]) {
        if !self.is_recording.load(Ordering::Acquire) {
            return;
        }
        for event in events {
            match event {
                Event::ConfigChanged { key, .. } => self.configs.add([key.clone()]),
                Event::Reloaded { .. } => self.configs.mark_incomplete(),
                _ => {}
            }
        }
    }

    /// Records changes of the service registry. Called under the registry lock; never blocks.
    pub fn on_registry_events(&self, events: &[RegistryEvent]) {
        if !self.is_recording.load(Ordering::Acquire) {
            return;
        }
        let changed = events.iter().filter_map(|event| match event {
            RegistryEvent::Changed { service, .. } | RegistryEvent::Replaced(service) => {
                Some(service.clone())
            }
            _ => None,
        });
        self.services.add(changed);
    }
}

impl Drop for RecordingGuard<'_> {
    fn drop(&mut self) {
        self.0.is_recording.store(false, Ordering::Release);
        drop((self.0.configs.take(), self.0.services.take()));
    }
}

/// Keys of the configs or services that have changed in one registry and have not been synced yet.
#[derive(Debug)]
pub(in crate::follow) struct ChangedKeySet<K> {
    keys: Mutex<HashSet<K>>,
    /// Set when changes may have been missed: a notification connection has closed, or the set overflowed.
    is_incomplete: AtomicBool,
    wake: Notify,
}

impl<K> Default for ChangedKeySet<K> {
    fn default() -> ChangedKeySet<K> {
        ChangedKeySet {
            keys: Mutex::default(),
            is_incomplete: AtomicBool::new(false),
            wake: Notify::new(),
        }
    }
}

impl<K: Eq + Hash> ChangedKeySet<K> {
    pub(in crate::follow) fn add(&self, keys: impl IntoIterator<Item = K>) {
        let mut queued = self.keys.lock();
        for key in keys {
            if queued.len() < QUEUED_CHANGED_KEYS_MAX {
                queued.insert(key);
            } else {
                self.is_incomplete.store(true, Ordering::Release);
            }
        }
        drop(queued);
        self.wake.notify_one();
    }

    /// Waits until changed keys are added, or changes may have been missed. Cancel safe.
    pub(in crate::follow) async fn wait_for_change(&self) {
        self.wake.notified().await;
    }

    pub(in crate::follow) fn mark_incomplete(&self) {
        self.is_incomplete.store(true, Ordering::Release);
        self.wake.notify_one();
    }

    /// Takes the changed config or service keys that were added since the last call; `None` if some may be missing.
    pub(in crate::follow) fn take(&self) -> Option<HashSet<K>> {
        let keys = std::mem::take(&mut *self.keys.lock());
        (!self.is_incomplete.swap(false, Ordering::AcqRel)).then_some(keys)
    }
}
