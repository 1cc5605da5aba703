//! Distinguishes configs that this cluster has deleted from those that it has never had.
//!
//! An SDK discards its copy of a config when it is told of the deletion. If the cluster has lost its data, that copy may
//! be the last one. A deletion is remembered as long as the config has a history.

use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};

use parking_lot::RwLock;

use super::row_codec::HistoryRowRange;
use crate::config::{ConfigVersionMd5s, GrayVersions};
use crate::model::ConfigKey;

/// The configs without a stable version from which a version has been withdrawn. Each takes about 15 bytes.
#[derive(Debug, Default)]
pub(super) struct Deletions {
    hasher: RandomState,
    /// Hashes of the config keys. A collision affects only the notifications of one config on one node.
    hashes: RwLock<HashSet<u64>>,
}

impl Deletions {
    pub(super) fn contains(&self, key: &ConfigKey) -> bool {
        self.hashes.read().contains(&self.hasher.hash_one(key))
    }

    /// Loads a config that has a history, but no stable version.
    pub(super) fn load(&self, key: &ConfigKey, history: HistoryRowRange, grays: &GrayVersions) {
        // Only the creations of the running gray versions, and a repetition, are known to have withdrawn nothing.
        let harmless_rows = grays.as_slice().len() as u64 + u64::from(history.ends_with_repetition);
        if history.len() > harmless_rows {
            self.insert(key);
        }
    }

    /// Records a change. Must be called before readers can see the change.
    pub(super) fn record_change(
        &self,
        key: &ConfigKey,
        before: &ConfigVersionMd5s,
        after: &ConfigVersionMd5s,
    ) {
        match (before.stable, after.stable) {
            (Some(_), Some(_)) => {}
            (None, Some(_)) => self.forget(key),
            (Some(_), None) => self.insert(key),
            (None, None) => {
                if may_exclude_clients(&before.grays, &after.grays) {
                    self.insert(key);
                }
            }
        }
    }

    pub(super) fn forget(&self, key: &ConfigKey) {
        self.hashes.write().remove(&self.hasher.hash_one(key));
    }

    fn insert(&self, key: &ConfigKey) {
        self.hashes.write().insert(self.hasher.hash_one(key));
    }
}

/// Whether a gray version has been removed, or has another rule.
fn may_exclude_clients(before: &GrayVersions, after: &GrayVersions) -> bool {
    let mut versions = before.as_slice().iter();
    versions.any(|old| after.by_name(&old.name).is_none_or(|new| new.rule != old.rule))
}
