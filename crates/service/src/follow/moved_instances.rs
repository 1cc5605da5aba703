//! Protects a persistent instance that moves to this cluster before it has a sync base.
//!
//! The remote list is delayed, so it can still show the instance. If the two versions were simply merged, the remote
//! deregistration would then delete the local registration.

use super::error::Result;
use super::worker::SyncWorker;
use domain::follow::SyncKeyRange;
use engine::clock;
use migration::sync::{Comparison, RemoteRegistry};

impl SyncWorker {
    /// Whether the first merge of an instance must wait until the remote list is up to date.
    pub(super) fn may_have_just_moved(&self, comparison: &Comparison, registry: &RemoteRegistry) -> bool {
        let delay = registry.list_delay(&comparison.key);
        if delay.is_zero() {
            return false;
        }
        let first_seen = &mut self.lock_sync_state().new_on_both_sides;
        let is_recent = is_new_on_both_sides(comparison)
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

    /// Sets `is_registered` in the first base of an instance. Its client may have registered it again during the wait,
    /// when there was no base to record that in.
    pub(super) async fn record_early_registration(
        &self,
        comparison: &mut Comparison,
        registry: &RemoteRegistry,
    ) -> Result<()> {
        let follow = &self.dependencies.follow;
        let has_delayed_list = !registry.list_delay(&comparison.key).is_zero();
        if !has_delayed_list || !is_new_on_both_sides(comparison) || !follow.has_safeguards() {
            return Ok(());
        }
        let range = [SyncKeyRange::One(comparison.key.clone())];
        let bases = follow.read_tables(move |state| {
            let mut all = Vec::new();
            state.for_each_sync_base(&range, |_, bases| all.extend(bases))?;
            Ok(all)
        });
        // An instance that was imported from another registry has a base for that one.
        let is_from_client = bases
            .await?
            .iter()
            .all(|(_, base)| base.is_tombstone() || base.is_registered);
        comparison.decision.base.is_registered |= is_from_client;
        Ok(())
    }
}

fn is_new_on_both_sides(comparison: &Comparison) -> bool {
    let is_on_both_sides = comparison.items.local.is_some() && comparison.items.remote.is_some();
    let base = &comparison.stored;
    let synced = base.pending.as_ref().map_or(&base.synced, |write| &write.after);
    is_on_both_sides && synced.is_none() && base.undecided.is_none()
}
