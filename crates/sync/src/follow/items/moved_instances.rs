//! Protects a persistent instance that moves to this cluster before it has a sync base.
//!
//! The remote list is delayed, so it can still show the instance. If the two versions were simply merged, the remote
//! deregistration would then delete the local registration.

use crate::follow::loops::worker::SyncWorker;
use engine::clock;
use migration::sync::{Comparison, RemoteRegistry};

impl SyncWorker {
    /// Whether the first merge of an instance must wait until the remote list is up to date.
    pub(in crate::follow) fn may_have_just_moved(
        &self,
        comparison: &Comparison,
        registry: &RemoteRegistry,
    ) -> bool {
        let delay = registry.list_delay(&comparison.key);
        if delay.is_zero() {
            return false;
        }
        let first_seen = &mut self.lock_sync_state().new_on_both_sides;
        let is_recent = comparison.is_new_on_both_sides()
            && first_seen
                .entry(comparison.key.clone())
                .or_insert_with(clock::now)
                .elapsed()
                < delay;
        if !is_recent {
            first_seen.remove(&comparison.key);
        }
        is_recent
    }
}
