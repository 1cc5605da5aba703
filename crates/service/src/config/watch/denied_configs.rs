//! Configs that a client listens to without the permission to read them.
//!
//! These configs appear in neither responses nor notifications, because SDKs would read them, be denied, and retry
//! immediately. SDKs treat a config that is missing from a response as unchanged, and send it again only after minutes.
//! So this node tracks it, and notifies the client as soon as the permission is granted.

use super::{ConfigWatch, ConfigWatchState, WATCHED_CONFIGS_MAX};
use crate::access::permission_recheck::PermissionRecheckCounts;
use crate::base::read_index::ReadPoint;
use crate::config::Configs;
use crate::config::listen::{ClientNamespaceSpelling, ConfigStateSource, ListenedConfig};
use domain::config::ClientConfigVersion;
use domain::model::ConfigKey;
use engine::clock;
use engine::push::TooManyWatches;

/// A config that the client may not read.
#[derive(Debug)]
pub(super) struct DeniedConfig {
    /// The version that the client has.
    seen: ClientConfigVersion,
    spelling: ClientNamespaceSpelling,
}

impl Configs {
    /// Checks for each config that a connection listens to whether the client may read it.
    pub fn recheck_watch_permissions(
        &self,
        watch: &ConfigWatch,
        may_read: &mut dyn FnMut(&ConfigKey) -> bool,
    ) -> PermissionRecheckCounts {
        recheck_permissions(self, watch, may_read)
    }
}

pub(super) fn recheck_permissions(
    truth: &impl ConfigStateSource,
    watch: &ConfigWatch,
    may_read: &mut dyn FnMut(&ConfigKey) -> bool,
) -> PermissionRecheckCounts {
    let asked = truth.current_read_point();
    let mut reviewed = PermissionRecheckCounts::default();
    let mut lost = watch.keys();
    lost.retain(|key| !may_read(key));
    let mut gained: Vec<_> = watch.inner.lock().withheld.keys().cloned().collect();
    gained.retain(|key| may_read(key));
    // The lock is taken for each config separately, because notifications must not wait for all of them.
    for key in &lost {
        reviewed.suspended += usize::from(watch.inner.lock().suspend_watch(key));
    }
    for key in gained {
        reviewed.resumed += usize::from(watch.inner.lock().resume_watch(truth, key, asked));
    }
    reviewed.withheld = watch.inner.lock().withheld.len();
    reviewed
}

impl ConfigWatch {
    /// Records configs that the client has requested but may not read.
    ///
    /// # Errors
    /// There are too many watches.
    pub fn record_denied_configs(&self, entries: Vec<ListenedConfig>) -> Result<(), TooManyWatches> {
        for entry in entries {
            let mut inner = self.inner.lock();
            inner.remove(&entry.key);
            if inner.len() >= WATCHED_CONFIGS_MAX {
                return Err(TooManyWatches);
            }
            let ListenedConfig { key, seen, spelling } = entry;
            inner.withheld.insert(key, DeniedConfig { seen, spelling });
        }
        Ok(())
    }
}

impl ConfigWatchState {
    /// Stops notifications of a config. Returns false if the client does not listen to it any more.
    fn suspend_watch(&mut self, key: &ConfigKey) -> bool {
        let Some(slot) = self.by_key.get(key).copied() else {
            return false;
        };
        let reported = self
            .watch
            .client_version(slot)
            .unwrap_or(ClientConfigVersion::Other);
        let Some(watched) = self.watched_mut(key) else {
            return false;
        };
        let withheld = DeniedConfig {
            // After a notification, the client's config version is unknown.
            seen: if watched.was_notified {
                ClientConfigVersion::Other
            } else {
                reported
            },
            spelling: ClientNamespaceSpelling::clone(&watched.spelling),
        };
        self.remove(key);
        self.withheld.insert(key.clone(), withheld);
        true
    }

    /// Resumes notifications for a config, and notifies immediately if the client's version differs.
    fn resume_watch(&mut self, truth: &impl ConfigStateSource, key: ConfigKey, asked: ReadPoint) -> bool {
        let Some(withheld) = self.withheld.remove(&key) else {
            return false;
        };
        let DeniedConfig { seen, spelling } = withheld;
        let mut entry = ListenedConfig { key, seen, spelling };
        if self
            .upsert_watches(truth, std::slice::from_mut(&mut entry), asked)
            .is_err()
        {
            // This node has too many watches. The next permission check retries.
            let ListenedConfig { key, seen, spelling } = entry;
            self.withheld.insert(key, DeniedConfig { seen, spelling });
            return false;
        }
        if !self.client_is_current(truth, &entry)
            && let Some(slot) = self.by_key.get(&entry.key)
        {
            self.watch.watcher().mark_changed(*slot, clock::now());
        }
        true
    }
}
