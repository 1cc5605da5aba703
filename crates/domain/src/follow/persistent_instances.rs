//! Sync of the persistent instances of a service. Neither registry owns them, and they need no heartbeats.
//! Their existence is synced like that of configs, and their settings are merged field by field.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::instance_merge::{InstanceMergeState, WriteAttempt};
use super::plan::{ServiceSyncSnapshot, SyncPlan, WriteOperation, WriteTarget, md5, merge_base_from_record};
use super::{
    LOCAL_ONLY_REASON, LastSyncedMd5Pair, Registered, RemovalEffect, SyncRecord, SyncSide, SyncStep, compare,
    compare_read_only, is_conflict,
};
use crate::model::Endpoint;
use crate::naming::Instance;

/// How long a remotely deregistered instance may still be listed, in milliseconds.
const STALE_LISTING_MS: u64 = 5_000;

#[derive(Clone, Debug, Default)]
struct PersistentInstanceSync {
    merge_state: InstanceMergeState,
    /// The replicated sync state of the instance. It is stored only after both registries were *observed*
    /// to be equal.
    record: Option<SyncRecord>,
    /// The health status that the remote registry last listed.
    healthy: Option<bool>,
    /// Time of the remote deregistration, in milliseconds.
    deregistered_ms: Option<u64>,
    /// Whether a conflict discarded a change to the instance. This is saved with the next last-synced state.
    has_conflict: bool,
}

/// Sync state of the persistent instances of one service.
#[derive(Clone, Debug, Default)]
pub(super) struct PersistentSyncStates(BTreeMap<Endpoint, PersistentInstanceSync>);

impl PersistentSyncStates {
    pub(super) fn plan_sync(&mut self, sides: ServiceSyncSnapshot<'_>, plan: &mut SyncPlan) {
        let (theirs, ours) = (&sides.remote.persistent, &sides.local.persistent);
        let all = theirs.keys().chain(ours.keys()).chain(self.0.keys());
        for endpoint in all.cloned().collect::<BTreeSet<_>>() {
            let pair = self.0.entry(endpoint.clone()).or_default();
            let is_over = |ms: &mut u64| sides.now_ms >= *ms + STALE_LISTING_MS;
            pair.deregistered_ms.take_if(is_over);
            match (theirs.get(&endpoint), ours.get(&endpoint)) {
                (Some(_), _) if pair.deregistered_ms.is_some() => {}
                (Some(there), Some(here)) => pair.merge(sides, &endpoint, there, here, plan),
                (Some(there), None) => pair.sync_remote_only(sides, &endpoint, there, plan),
                (None, Some(here)) => pair.sync_local_only(sides, &endpoint, here, plan),
                (None, None) if pair.record.is_some() => {
                    plan.records
                        .push((WriteTarget::Persistent, endpoint.clone(), None))
                }
                (None, None) if pair.merge_state.has_recent_unconfirmed_write(sides.now_ms) => {}
                (None, None) => drop(self.0.remove(&endpoint)),
            }
            if self.0.get(&endpoint).is_some_and(|pair| pair.has_conflict) {
                plan.conflicts.push(endpoint);
            }
        }
    }

    pub(super) fn set_sync_record(&mut self, endpoint: &Endpoint, note: Option<SyncRecord>) {
        match note {
            Some(_) => {
                let pair = self.0.entry(endpoint.clone()).or_default();
                (pair.record, pair.has_conflict) = (note, false);
            }
            None => drop(self.0.remove(endpoint)),
        }
    }

    pub(super) fn record_write_sent(&mut self, now_ms: u64, endpoint: &Endpoint) {
        if let Some(pair) = self.0.get_mut(endpoint) {
            pair.merge_state.record_write_sent(now_ms);
        }
    }

    pub(super) fn record_deregistration(&mut self, now_ms: u64, endpoint: &Endpoint) {
        self.0.entry(endpoint.clone()).or_default().deregistered_ms = Some(now_ms);
    }

    pub(super) fn has_pending_work(&self) -> bool {
        let mut pairs = self.0.values();
        pairs.any(|pair| {
            pair.record.is_none()
                || pair.has_conflict
                || pair.deregistered_ms.is_some()
                || !pair.merge_state.unconfirmed_writes().is_empty()
        })
    }

    pub(super) fn has_recent_unconfirmed_write(&self, now_ms: u64) -> bool {
        let mut pairs = self.0.values();
        pairs.any(|pair| {
            pair.deregistered_ms.is_some() || pair.merge_state.has_recent_unconfirmed_write(now_ms)
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl PersistentInstanceSync {
    /// Decides the sync action for a persistent instance that is missing in one registry.
    fn next_sync_step(
        &self,
        sides: ServiceSyncSnapshot<'_>,
        there: Option<&Registered>,
        here: Option<&Registered>,
    ) -> SyncStep {
        let known = self.record.and_then(SyncRecord::last_synced_md5s);
        let [theirs, ours] = [there, here].map(|side| side.map(|side| md5(&side.instance)));
        match sides.rules.is_read_only {
            true => compare_read_only(theirs, ours, known),
            false => compare(theirs, ours, known, sides.rules.conflict_winner),
        }
    }

    /// Records a conflict if both registries differ from the sync state record and from each other.
    fn detect_conflict(
        &mut self,
        sides: ServiceSyncSnapshot<'_>,
        there: Option<&Instance>,
        here: Option<&Instance>,
    ) {
        let (theirs, ours, known) = (
            there.map(md5),
            here.map(md5),
            self.record.and_then(SyncRecord::last_synced_md5s),
        );
        let step = compare(theirs, ours, known, sides.rules.conflict_winner);
        self.has_conflict |= !sides.rules.is_read_only && is_conflict(step, theirs, ours, known);
    }

    fn sync_remote_only(
        &mut self,
        sides: ServiceSyncSnapshot<'_>,
        endpoint: &Endpoint,
        there: &Registered,
        plan: &mut SyncPlan,
    ) {
        let is_ours = self.merge_state.unconfirmed_writes().contains(&there.instance);
        if is_ours || self.next_sync_step(sides, Some(there), None) == SyncStep::RemoveFrom(SyncSide::Remote)
        {
            plan.removed
                .push((SyncSide::Remote, endpoint.clone(), RemovalEffect::LeavesOthers));
            return;
        }
        self.detect_conflict(sides, Some(&there.instance), None);
        self.merge_state = InstanceMergeState::new(&there.instance, Vec::new(), false);
        self.register_locally(sides, endpoint, there.clone(), plan);
    }

    fn sync_local_only(
        &mut self,
        sides: ServiceSyncSnapshot<'_>,
        endpoint: &Endpoint,
        here: &Registered,
        plan: &mut SyncPlan,
    ) {
        let shown = Registered {
            instance: sides.local.with_overrides(endpoint, &here.instance),
            healthy: here.healthy,
        };
        let is_new =
            self.deregistered_ms.take().is_some() || !self.merge_state.unconfirmed_writes().is_empty();
        match self.next_sync_step(sides, None, Some(&shown)) {
            SyncStep::LocalOnly => plan.skip_reason = Some(LOCAL_ONLY_REASON),
            SyncStep::RemoveFrom(_) if !is_new => {
                plan.removed
                    .push((SyncSide::Local, endpoint.clone(), RemovalEffect::LeavesOthers));
            }
            _ => {
                if !is_new {
                    self.detect_conflict(sides, None, Some(&shown.instance));
                }
                self.merge_state
                    .base
                    .get_or_insert_with(|| Arc::clone(&here.instance));
                if self
                    .merge_state
                    .plan_remote_write(sides.now_ms, &shown.instance, None)
                    .is_some()
                {
                    plan.add_remote_write(
                        WriteOperation::Register,
                        WriteTarget::Persistent,
                        endpoint,
                        &shown,
                    );
                }
            }
        }
    }

    fn merge(
        &mut self,
        sides: ServiceSyncSnapshot<'_>,
        endpoint: &Endpoint,
        there: &Registered,
        here: &Registered,
        plan: &mut SyncPlan,
    ) {
        let rules = sides.rules;
        let shown = sides.local.with_overrides(endpoint, &here.instance);
        if self.merge_state.base.is_none() {
            self.detect_conflict(sides, Some(&there.instance), Some(&shown));
        }
        self.merge_state.base = Some(
            match (self.merge_state.base.take(), self.record, rules.conflict_winner) {
                _ if rules.is_read_only => Arc::clone(&shown),
                (Some(base), ..) => base,
                (None, Some(note), _) => merge_base_from_record(note, &shown, &there.instance),
                // An override that an operator set locally since the import counts as a local change.
                (None, None, SyncSide::Remote) => Arc::clone(&here.instance),
                (None, None, SyncSide::Local) => Arc::clone(&there.instance),
            },
        );
        self.has_conflict |= self.merge_state.is_conflict(&shown, &there.instance);
        let instance = self.merge_state.merge(&shown, &there.instance);
        let is_news = self.healthy.replace(there.healthy) != Some(there.healthy) || rules.is_read_only;
        let healthy = match rules.copies_health && is_news {
            true => there.healthy,
            false => here.healthy,
        };
        if healthy != here.healthy {
            // Reset the cached health status, so that the update is retried if storing fails.
            self.healthy = None;
        }
        if instance != shown || healthy != here.healthy {
            let instance = Arc::clone(&instance);
            self.register_locally(sides, endpoint, Registered { instance, healthy }, plan);
        }
        let agreed = LastSyncedMd5Pair::with_same_md5(md5(&shown));
        if shown == there.instance
            && (self.has_conflict || self.record.and_then(SyncRecord::last_synced_md5s) != Some(agreed))
        {
            let note = SyncRecord::for_current_task(agreed, self.has_conflict.then_some(agreed.local));
            plan.records
                .push((WriteTarget::Persistent, endpoint.clone(), Some(note)));
        }
        let Some(attempt) =
            self.merge_state
                .plan_remote_write(sides.now_ms, &instance, Some(&there.instance))
        else {
            return;
        };
        let healthy = there.healthy;
        let wanted = Registered { instance, healthy };
        plan.add_remote_write(
            WriteOperation::Register,
            WriteTarget::Persistent,
            endpoint,
            &wanted,
        );
        let is_edited = self.merge_state.is_edited || sides.local.overrides.contains_key(endpoint);
        if attempt == WriteAttempt::Retry || (rules.keeps_edits && is_edited) {
            plan.add_remote_override(rules, WriteTarget::Persistent, endpoint, &wanted);
        }
    }

    /// Registers the instance locally. An earlier local override must not hide its values.
    fn register_locally(
        &self,
        sides: ServiceSyncSnapshot<'_>,
        endpoint: &Endpoint,
        what: Registered,
        plan: &mut SyncPlan,
    ) {
        plan.add_local_overrides(
            endpoint,
            &sides.local.with_overrides(endpoint, &what.instance),
            &what.instance,
        );
        plan.stored.push((endpoint.clone(), what));
    }
}
