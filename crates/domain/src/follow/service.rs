//! The sync state of one service, and the comparison of its local and remote sides.

use std::collections::BTreeSet;

use super::local_copies::LocalCopies;
use super::persistent::PersistentSyncStates;
use super::plan::{ServiceSyncSnapshot, SyncPlan, WriteTarget};
use super::remote_copies::RemoteCopies;
use super::{Registered, RemovalEffect, Side, SyncRecord};
use crate::model::Endpoint;

/// Reason reported for a service that is not synced because its instance types differ.
const MIXED_INSTANCE_TYPES_REASON: &str =
    "the service has persistent instances in one registry and ephemeral instances in the other";

/// The sync state of one service. Only its sync records survive a leader change.
#[derive(Clone, Debug, Default)]
pub struct ServiceSyncState {
    there: RemoteCopies,
    here: LocalCopies,
    persistent: PersistentSyncStates,
    /// ID of the remote registry session in which the service was last read.
    contact: Option<u64>,
    /// Instances that were missing remotely when the current remote session began. They may have been lost in
    /// a restart.
    doubted: BTreeSet<Endpoint>,
    /// Whether a removal is pending.
    is_removing: bool,
}

impl ServiceSyncState {
    /// Compares both sides. The returned plan is assumed to be attempted; actions that have no visible effect are
    /// planned again after a delay.
    pub fn compare(&mut self, sides: ServiceSyncSnapshot<'_>) -> SyncPlan {
        let (there, here) = (sides.there, sides.here);
        let mut plan = SyncPlan::default();
        let is_mixed = (!there.ephemeral.is_empty() && !here.persistent.is_empty())
            || (!there.persistent.is_empty() && !here.clients.is_empty());
        if is_mixed {
            plan.refusal = Some(MIXED_INSTANCE_TYPES_REASON);
            return plan;
        }
        let sorted = self.there.classify(sides);
        plan.applications = sorted.applications.len();
        if !sides.rules.is_read_only {
            self.there.compare(sides, &sorted, &mut plan);
        }
        self.here.compare(sides, &sorted, &self.there, &mut plan);
        if there.ephemeral.is_empty() && here.clients.is_empty() {
            self.persistent.compare(sides, &mut plan);
        }
        self.mark_observed_removals(there.contact, &mut plan);
        self.is_removing = !(plan.gone.is_empty() && plan.removed.is_empty());
        plan
    }

    /// Marks the removals that the remote registry performed within one uninterrupted session.
    fn mark_observed_removals(&mut self, contact: Option<u64>, plan: &mut SyncPlan) {
        let is_unbroken = contact.is_some() && std::mem::replace(&mut self.contact, contact) == contact;
        let copies = plan.gone.iter_mut().map(|(endpoint, effect)| (endpoint, effect));
        let persistent = plan.removed.iter_mut().filter(|(side, ..)| *side == Side::Ours);
        let before = std::mem::take(&mut self.doubted);
        for (endpoint, effect) in copies.chain(persistent.map(|(_, endpoint, effect)| (endpoint, effect))) {
            match is_unbroken && !before.contains(endpoint) {
                true => *effect = RemovalEffect::Witnessed,
                false => drop(self.doubted.insert(endpoint.clone())),
            }
        }
    }

    /// Loads the sync record of an instance from the replicated state. Called on startup, and after a record from a
    /// plan is stored.
    pub fn set_sync_record(&mut self, target: WriteTarget, endpoint: &Endpoint, note: Option<SyncRecord>) {
        match target {
            WriteTarget::Persistent => self.persistent.set_sync_record(endpoint, note),
            WriteTarget::Copy | WriteTarget::Application => self.there.set_sync_record(endpoint, note),
        }
    }

    /// Records when the planned write of a persistent instance was sent. A slow pass sends it long after planning. If
    /// the write were forgotten before it is listed, it would count as a new remote instance and undo a local deletion.
    pub fn record_write_sent(&mut self, now_ms: u64, endpoint: &Endpoint) {
        self.persistent.record_write_sent(now_ms, endpoint);
    }

    /// Records that a persistent instance was deregistered remotely. It stays listed for a short time.
    pub fn record_deregistration(&mut self, now_ms: u64, endpoint: &Endpoint) {
        self.persistent.record_deregistration(now_ms, endpoint);
    }

    /// Returns the instances that were copied to the remote registry and need heartbeats.
    pub fn remote_copies(&self) -> impl Iterator<Item = &Endpoint> {
        self.there.active_endpoints()
    }

    /// Returns the settings of an instance that was copied to the remote registry: `None` if it was removed,
    /// `Some(None)` if it has not been compared yet.
    pub fn remote_copy(&self, endpoint: &Endpoint) -> Option<Option<&Registered>> {
        self.there.registered_settings(endpoint)
    }

    /// Whether the service must be compared again, even if nothing changes.
    pub fn has_pending_work(&self) -> bool {
        self.is_removing
            || self.there.has_pending_work()
            || self.here.has_pending_work()
            || self.persistent.has_pending_work()
    }

    /// Whether the remote service must also be read again, because a write is about to become visible.
    pub fn awaits_confirmation(&self, now_ms: u64) -> bool {
        self.there.awaits_confirmation(now_ms)
            || self.here.awaits_confirmation(now_ms)
            || self.persistent.awaits_confirmation(now_ms)
    }

    /// Whether this state can be dropped without loss, provided that the service has no instances.
    pub fn is_empty(&self) -> bool {
        !self.has_pending_work() && self.there.is_empty() && self.persistent.is_empty()
    }
}
