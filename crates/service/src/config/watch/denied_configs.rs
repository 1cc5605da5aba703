//! Configs that a client listens to without the permission to read them.
//!
//! These configs appear in neither responses nor notifications, because SDKs would read them, be denied, and retry
//! immediately. SDKs treat a config that is missing from a response as unchanged, and send it again only after minutes.
//! So this node keeps the watch, and notifies the client as soon as the permission is granted. Until then, operators
//! see the client as a listener with an outdated version.

use super::{ConfigWatch, ConfigWatchState};
use crate::access::permission_recheck::PermissionRecheckCounts;
use crate::base::read_index::ReadPoint;
use crate::config::Configs;
use crate::config::listen::{ClientNamespaceSpelling, ConfigStateSource, ListenedConfig};
use domain::config::ClientConfigVersion;
use domain::model::ConfigKey;
use engine::clock;
use engine::push::TooManyWatches;

impl Configs {
    /// Checks for each config that a connection listens to whether the client may read it.
    pub fn recheck_watch_permissions(
        &self,
        watch: &ConfigWatch,
        may_read: &mut dyn FnMut(&ConfigKey) -> bool,
    ) -> PermissionRecheckCounts {
        recheck_permissions(self, watch, may_read)
    }

    /// Records configs that the client has requested but may not read.
    ///
    /// # Errors
    /// There are too many watches.
    pub fn record_denied_configs(
        &self,
        watch: &ConfigWatch,
        entries: Vec<ListenedConfig>,
    ) -> Result<(), TooManyWatches> {
        record_denied_configs(self, watch, entries)
    }
}

pub(super) fn recheck_permissions(
    truth: &impl ConfigStateSource,
    watch: &ConfigWatch,
    may_read: &mut dyn FnMut(&ConfigKey) -> bool,
) -> PermissionRecheckCounts {
    let asked = truth.current_read_point();
    let mut reviewed = PermissionRecheckCounts::default();
    for key in watch.keys() {
        // The lock is taken for each config separately, because notifications must not wait for all of them.
        if may_read(&key) {
            reviewed.resumed += usize::from(watch.inner.lock().resume_watch(truth, key, asked));
        } else {
            reviewed.suspended += usize::from(watch.inner.lock().suspend_watch(truth, key, asked));
        }
    }
    reviewed.withheld = watch.inner.lock().withheld.len();
    reviewed
}

pub(super) fn record_denied_configs(
    truth: &impl ConfigStateSource,
    watch: &ConfigWatch,
    entries: Vec<ListenedConfig>,
) -> Result<(), TooManyWatches> {
    let asked = truth.current_read_point();
    entries
        .into_iter()
        .try_for_each(|entry| watch.inner.lock().withhold(truth, entry, asked))
}

impl ConfigWatchState {
    /// Adds or updates a watch that causes no notifications, and shows its client as outdated.
    fn withhold(
        &mut self,
        truth: &impl ConfigStateSource,
        mut entry: ListenedConfig,
        asked: ReadPoint,
    ) -> Result<(), TooManyWatches> {
        let seen = std::mem::replace(&mut entry.seen, ClientConfigVersion::Other);
        self.upsert_watches(truth, std::slice::from_mut(&mut entry), asked)?;
        self.withheld.insert(entry.key, seen);
        Ok(())
    }

    /// Stops notifications of a config. Returns false if they are already stopped, or the watch no longer exists.
    fn suspend_watch(&mut self, truth: &impl ConfigStateSource, key: ConfigKey, asked: ReadPoint) -> bool {
        let reported = self
            .by_key
            .get(&key)
            .and_then(|slot| self.watch.client_version(*slot));
        let Some(watched) = self.active_watch_mut(&key) else {
            return false;
        };
        // After a notification, the client's config version is unknown.
        let seen = reported.filter(|_| !watched.was_notified);
        let entry = ListenedConfig {
            seen: seen.unwrap_or(ClientConfigVersion::Other),
            spelling: ClientNamespaceSpelling::clone(&watched.spelling),
            key,
        };
        self.withhold(truth, entry, asked).is_ok()
    }

    /// Resumes notifications for a config, and notifies immediately if the client's version differs.
    fn resume_watch(&mut self, truth: &impl ConfigStateSource, key: ConfigKey, asked: ReadPoint) -> bool {
        let Some(seen) = self.withheld.get(&key).copied() else {
            return false;
        };
        let Some(watched) = self.watched_mut(&key) else {
            return false;
        };
        let spelling = ClientNamespaceSpelling::clone(&watched.spelling);
        let mut entry = ListenedConfig { key, seen, spelling };
        let is_resumed = self
            .upsert_watches(truth, std::slice::from_mut(&mut entry), asked)
            .is_ok();
        if !self.client_is_current(truth, &entry)
            && let Some(slot) = self.by_key.get(&entry.key)
        {
            self.watch.watcher().mark_changed(*slot, clock::now());
        }
        is_resumed
    }
}
