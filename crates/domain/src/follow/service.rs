//! The sync state of one service, and the comparison of its local and remote sides.

use std::collections::{BTreeMap, BTreeSet};

use super::local_mirrors::LocalInstanceMirrors;
use super::plan::{ServiceSyncSnapshot, SyncPlan};
use super::remote_mirrors::RemoteInstanceMirrors;
use super::{Registered, RemovalEffect, SyncRecord};
use crate::model::Endpoint;

/// Reason reported for a service that is not synced because its instance types differ.
const MIXED_INSTANCE_TYPES_REASON: &str =
    "the service has persistent instances in one registry and ephemeral instances in the other";

/// The sync state of one service. Only its sync state records survive a leader change.
#[derive(Clone, Debug, Default)]
pub struct ServiceSyncState {
    remote: RemoteInstanceMirrors,
    local: LocalInstanceMirrors,
    /// The last remote health status of each persistent instance that both sides agreed on.
    health: BTreeMap<Endpoint, bool>,
    /// ID of the remote registry session in which the service was last read.
    session_id: Option<u64>,
    /// Instances that were missing remotely when the current remote session began. They may have been lost in
    /// a restart.
    missing_at_session_start: BTreeSet<Endpoint>,
    /// Whether the removal of an instance is pending.
    has_pending_removal: bool,
}

impl ServiceSyncState {
    /// Compares both registries. The returned plan is assumed to be attempted; actions that have no visible
    /// effect are planned again after a delay.
    pub fn plan_sync(&mut self, snapshot: ServiceSyncSnapshot<'_>) -> SyncPlan {
        let remote = snapshot.remote;
        let local = snapshot.local;
        let mut plan = SyncPlan::default();
        let has_mixed_instance_types = (!remote.ephemeral.is_empty() && !local.persistent.is_empty())
            || (!remote.persistent.is_empty() && !local.clients.is_empty());
        if has_mixed_instance_types {
            plan.skip_reason = Some(MIXED_INSTANCE_TYPES_REASON);
            return plan;
        }
        let by_registrant = self.remote.group_by_registrant(snapshot);
        plan.applications = by_registrant.applications.len();
        if !snapshot.rules.is_read_only {
            self.remote.plan_sync(snapshot, &by_registrant, &mut plan);
        }
        self.local
            .plan_sync(snapshot, &by_registrant, &self.remote, &mut plan);
        if snapshot.rules.copies_health {
            self.plan_health_updates(snapshot, &mut plan);
        }
        self.mark_observed_removals(remote.session_id, &mut plan);
        self.has_pending_removal = !plan.stale_copies.is_empty();
        plan
    }

    /// Copies remote health changes of persistent instances to this cluster. A status that an operator has set locally
    /// is kept until the remote status changes, except in read-only mode.
    fn plan_health_updates(&mut self, snapshot: ServiceSyncSnapshot<'_>, plan: &mut SyncPlan) {
        let previous_health = std::mem::take(&mut self.health);
        for (endpoint, remote) in &snapshot.remote.persistent {
            let Some(local) = snapshot.local.persistent.get(endpoint) else {
                continue;
            };
            let is_changed =
                previous_health.get(endpoint) != Some(&remote.healthy) || snapshot.rules.is_read_only;
            if is_changed && local.healthy != remote.healthy {
                plan.health.push((endpoint.clone(), remote.healthy))
            } else {
                self.health.insert(endpoint.clone(), remote.healthy);
            }
        }
    }

    /// Marks the removals that the remote registry performed within one uninterrupted session.
    fn mark_observed_removals(&mut self, session_id: Option<u64>, plan: &mut SyncPlan) {
        let is_same_session =
            session_id.is_some() && std::mem::replace(&mut self.session_id, session_id) == session_id;
        let previously_missing = std::mem::take(&mut self.missing_at_session_start);
        for (endpoint, effect) in &mut plan.stale_copies {
            if is_same_session && !previously_missing.contains(endpoint) {
                *effect = RemovalEffect::Observed;
            } else {
                self.missing_at_session_start.insert(endpoint.clone());
            }
        }
    }

    /// Loads the sync state record of an instance from the replicated state. Called on startup, and after a
    /// record from a plan is stored.
    pub fn set_sync_record(&mut self, endpoint: &Endpoint, record: Option<SyncRecord>) {
        self.remote.set_sync_record(endpoint, record);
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
        self.has_pending_removal || self.remote.has_pending_work() || self.local.has_pending_work()
    }

    /// Whether a recent write is about to appear in the remote instance list, so that the list must be read again.
    pub fn has_recent_unconfirmed_write(&self, now_ms: u64) -> bool {
        self.remote.has_recent_unconfirmed_write(now_ms) || self.local.has_recent_unconfirmed_write(now_ms)
    }

    /// Whether this state can be dropped without loss, provided that the service has no instances.
    pub fn is_empty(&self) -> bool {
        !self.has_pending_work() && self.remote.is_empty() && self.health.is_empty()
    }
}
