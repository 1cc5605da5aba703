//! The sync state of one service, and the comparison of its local and remote sides.

use std::collections::BTreeSet;

use super::local_mirrors::LocalInstanceMirrors;
use super::persistent_instances::PersistentSyncStates;
use super::plan::{ServiceSyncSnapshot, SyncPlan, WriteTarget};
use super::remote_mirrors::RemoteInstanceMirrors;
use super::{Registered, RemovalEffect, SyncRecord, SyncSide};
use crate::model::Endpoint;

/// Reason reported for a service that is not synced because its instance types differ.
const MIXED_INSTANCE_TYPES_REASON: &str =
    "the service has persistent instances in one registry and ephemeral instances in the other";

/// The sync state of one service. Only its sync state records survive a leader change.
#[derive(Clone, Debug, Default)]
pub struct ServiceSyncState {
    remote: RemoteInstanceMirrors,
    local: LocalInstanceMirrors,
    persistent: PersistentSyncStates,
    /// ID of the remote registry session in which the service was last read.
    session_id: Option<u64>,
    /// Instances that were missing remotely when the current remote session began. They may have been lost in
    /// a restart.
    missing_at_session_start: BTreeSet<Endpoint>,
    /// Whether the removal of an instance is pending.
    is_removing: bool,
}

impl ServiceSyncState {
    /// Compares both registries. The returned plan is assumed to be attempted; actions that have no visible
    /// effect are planned again after a delay.
    pub fn plan_sync(&mut self, sides: ServiceSyncSnapshot<'_>) -> SyncPlan {
        let (there, here) = (sides.remote, sides.local);
        let mut plan = SyncPlan::default();
        let is_mixed = (!there.ephemeral.is_empty() && !here.persistent.is_empty())
            || (!there.persistent.is_empty() && !here.clients.is_empty());
        if is_mixed {
            plan.skip_reason = Some(MIXED_INSTANCE_TYPES_REASON);
            return plan;
        }
        let sorted = self.remote.group_by_registrant(sides);
        plan.applications = sorted.applications.len();
        if !sides.rules.is_read_only {
            self.remote.plan_sync(sides, &sorted, &mut plan);
        }
        self.local.plan_sync(sides, &sorted, &self.remote, &mut plan);
        if there.ephemeral.is_empty() && here.clients.is_empty() {
            self.persistent.plan_sync(sides, &mut plan);
        }
        self.mark_observed_removals(there.session_id, &mut plan);
        self.is_removing = !(plan.stale_copies.is_empty() && plan.removed.is_empty());
        plan
    }

    /// Marks the removals that the remote registry performed within one uninterrupted session.
    fn mark_observed_removals(&mut self, contact: Option<u64>, plan: &mut SyncPlan) {
        let is_unbroken = contact.is_some() && std::mem::replace(&mut self.session_id, contact) == contact;
        let copies = plan
            .stale_copies
            .iter_mut()
            .map(|(endpoint, effect)| (endpoint, effect));
        let persistent = plan
            .removed
            .iter_mut()
            .filter(|(side, ..)| *side == SyncSide::Local);
        let before = std::mem::take(&mut self.missing_at_session_start);
        for (endpoint, effect) in copies.chain(persistent.map(|(_, endpoint, effect)| (endpoint, effect))) {
            match is_unbroken && !before.contains(endpoint) {
                true => *effect = RemovalEffect::Observed,
                false => drop(self.missing_at_session_start.insert(endpoint.clone())),
            }
        }
    }

    /// Loads the sync state record of an instance from the replicated state. Called on startup, and after a
    /// record from a plan is stored.
    pub fn set_sync_record(&mut self, target: WriteTarget, endpoint: &Endpoint, note: Option<SyncRecord>) {
        match target {
            WriteTarget::Persistent => self.persistent.set_sync_record(endpoint, note),
            WriteTarget::Copy | WriteTarget::Application => self.remote.set_sync_record(endpoint, note),
        }
    }

    /// Records when the planned remote write of a persistent instance was actually sent, which can be long after
    /// planning in a slow sync cycle. If the write's tracking expired before the remote registry listed the instance,
    /// the instance would count as new and undo a local deletion.
    pub fn record_write_sent(&mut self, now_ms: u64, endpoint: &Endpoint) {
        self.persistent.record_write_sent(now_ms, endpoint);
    }

    /// Records that a persistent instance was deregistered remotely. It stays listed for a short time.
    pub fn record_deregistration(&mut self, now_ms: u64, endpoint: &Endpoint) {
        self.persistent.record_deregistration(now_ms, endpoint);
    }

    /// Returns the instances that were copied to the remote registry and need heartbeats.
    pub fn mirrored_endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        self.remote.active_endpoints()
    }

    /// Returns the settings of an instance that was copied to the remote registry: `None` if it was removed,
    /// `Some(None)` if it has not been compared yet.
    pub fn mirrored_instance(&self, endpoint: &Endpoint) -> Option<Option<&Registered>> {
        self.remote.registered_settings(endpoint)
    }

    /// Whether the service must be compared again, even if nothing changes.
    pub fn has_pending_work(&self) -> bool {
        self.is_removing
            || self.remote.has_pending_work()
            || self.local.has_pending_work()
            || self.persistent.has_pending_work()
    }

    /// Whether the remote service must also be read again, because a write is about to become visible.
    pub fn has_recent_unconfirmed_write(&self, now_ms: u64) -> bool {
        self.remote.has_recent_unconfirmed_write(now_ms)
            || self.local.has_recent_unconfirmed_write(now_ms)
            || self.persistent.has_recent_unconfirmed_write(now_ms)
    }

    /// Whether this state can be dropped without loss, provided that the service has no instances.
    pub fn is_empty(&self) -> bool {
        !self.has_pending_work() && self.remote.is_empty() && self.persistent.is_empty()
    }
}
