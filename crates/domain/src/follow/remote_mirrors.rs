//! Remote mirrors of instances that applications registered in this cluster.
//!
//! Only instances registered by applications are mirrored, never other mirrors. A remote instance is a mirror if it has
//! the sync marker (a metadata entry) of this cluster *and* the replicated state lists it. The marker alone is not
//! sufficient: an edit in the Nacos console passes it on to the next instance at that address.
//!
//! An application is identified by its IP address and port. If it registers in both registries, its remote
//! mirror is removed.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use super::instance_merge::{InstanceMergeState, WriteAttempt};
use super::plan::{
    InstanceOrigin, RemoteInstance, ServiceSyncSnapshot, SyncPlan, WriteOperation, WriteTarget,
    last_synced_record, merge_base_from_record,
};
use super::{Registered, SyncRecord};
use crate::model::Endpoint;
use crate::naming::{Instance, preserved};

/// How long the remote registry may still list a mirrored instance after its deregistration, in milliseconds.
const STALE_LISTING_MS: u64 = 5_000;
/// Retry interval for a failed deregistration, in milliseconds.
const DEREGISTER_RETRY_MS: u64 = 2_000;
/// Nacos drops an operator's instance override 60 to 65 s after any deregistration at its address, even if
/// another client has registered that address. This is the window in which that can happen, in milliseconds.
const OVERRIDE_EXPIRY_WINDOW_MS: std::ops::Range<u64> = 58_000..70_000;

/// IP address and port.
pub(super) type Address<'a> = (&'a str, u16);

pub(super) fn address(endpoint: &Endpoint) -> Address<'_> {
    (&endpoint.ip, endpoint.port)
}

/// The instances listed by the remote registry, grouped by who registered them.
#[derive(Default)]
pub(super) struct InstancesByRegistrant<'a> {
    pub(super) applications: BTreeMap<&'a Endpoint, &'a Registered>,
    /// The addresses of the instances that applications registered.
    pub(super) addresses: HashSet<Address<'a>>,
    copies: BTreeMap<&'a Endpoint, &'a Registered>,
}

#[derive(Clone, Debug, Default)]
struct MirroredInstance {
    merge_state: InstanceMergeState,
    /// The replicated sync state of the instance. An instance is never copied to the remote registry without a sync
    /// state record, because the next leader must know all copied instances.
    record: Option<SyncRecord>,
    /// The registered settings; `None` if this node has not compared the mirrored instance yet.
    content: Option<Registered>,
    /// The instance as the remote registry last listed it.
    listed: Option<Arc<Instance>>,
    /// Time of deregistration, in milliseconds.
    deregistered_ms: Option<u64>,
    /// Whether the application was also registered remotely when its mirrored instance was deregistered.
    was_dual_registered: bool,
}

/// The instances of one service that are mirrored to the remote registry, including recently deregistered
/// ones.
#[derive(Clone, Debug, Default)]
pub(super) struct RemoteInstanceMirrors(BTreeMap<Endpoint, MirroredInstance>);

/// Metadata keys with which an application overrides its heartbeat interval and timeouts.
pub const HEARTBEAT_METADATA_KEYS: [&str; 3] = [
    preserved::HEARTBEAT_INTERVAL_KEY,
    preserved::HEARTBEAT_TIMEOUT_KEY,
    preserved::DELETE_TIMEOUT_KEY,
];

/// Strips the heartbeat settings from an instance. The registry sync worker sends a heartbeat every 5 s, so
/// the mirrored instance would expire with a shorter timeout.
pub fn without_heartbeat_settings(instance: &Arc<Instance>) -> Arc<Instance> {
    // The ID is dropped too, because it is not synced.
    if instance.id.is_none()
        && HEARTBEAT_METADATA_KEYS
            .iter()
            .all(|name| instance.metadata.get(name).is_none())
    {
        return Arc::clone(instance);
    }
    let metadata = instance
        .metadata
        .iter()
        .filter(|(name, _)| !HEARTBEAT_METADATA_KEYS.contains(name));
    Arc::new(Instance {
        metadata: metadata.collect(),
        id: None,
        ..**instance
    })
}

impl RemoteInstanceMirrors {
    pub(super) fn group_by_registrant<'a>(
        &self,
        sides: ServiceSyncSnapshot<'a>,
    ) -> InstancesByRegistrant<'a> {
        let mut sorted = InstancesByRegistrant::default();
        for listed in &sides.remote.ephemeral {
            let endpoint = &listed.endpoint;
            let registered = &listed.registered;
            let known = self.0.get(endpoint);
            let has_just_ended = |copy: &MirroredInstance| {
                copy.deregistered_ms
                    .is_some_and(|ms| sides.now_ms < ms + STALE_LISTING_MS)
            };
            let is_copy = match listed.origin {
                InstanceOrigin::ByOtherCluster => continue,
                InstanceOrigin::ByThisCluster if known.is_some_and(|copy| copy.record.is_some()) => true,
                InstanceOrigin::ByThisCluster if known.is_some_and(has_just_ended) => continue,
                InstanceOrigin::ByThisCluster => false,
                InstanceOrigin::ByApplication => {
                    known.is_some_and(|copy| copy.was_metadata_overwritten(sides, listed))
                }
            };
            // An application that was killed while registered in the remote registry stays listed there as unhealthy
            // for a while, even if it is now registered in this cluster.
            let is_left =
                !registered.healthy && sides.local.clients.get(endpoint).is_some_and(|it| it.healthy);
            if is_copy {
                sorted.copies.insert(endpoint, registered);
            } else if !is_left {
                sorted.applications.insert(endpoint, registered);
                sorted.addresses.insert(address(endpoint));
            }
        }
        sorted
    }

    pub(super) fn plan_sync(
        &mut self,
        sides: ServiceSyncSnapshot<'_>,
        sorted: &InstancesByRegistrant<'_>,
        plan: &mut SyncPlan,
    ) {
        let is_wanted = |endpoint: &Endpoint| !sorted.addresses.contains(&address(endpoint));
        // Deregister stale mirrors before registering new ones: a deregistration ignores the cluster name, so it could
        // remove a new mirror at the same address.
        self.0.retain(|endpoint, copy| {
            (sides.local.clients.contains_key(endpoint) && is_wanted(endpoint))
                || copy.remove_from_remote(sides, sorted, endpoint, plan)
        });
        for (endpoint, registered) in &sides.local.clients {
            if is_wanted(endpoint) {
                let listed = sorted.copies.get(endpoint).copied();
                let copy = self.0.entry(endpoint.clone()).or_default();
                copy.sync_with_remote(sides, endpoint, registered, listed, plan);
            }
        }
    }

    pub(super) fn set_sync_record(&mut self, endpoint: &Endpoint, note: Option<SyncRecord>) {
        self.0.entry(endpoint.clone()).or_default().record = note;
    }

    pub(super) fn active_endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        let living = self.0.iter().filter(|(_, copy)| copy.is_active());
        living.map(|(endpoint, _)| endpoint)
    }

    pub(super) fn registered_settings(&self, endpoint: &Endpoint) -> Option<Option<&Registered>> {
        let copy = self.0.get(endpoint).filter(|copy| copy.is_active())?;
        Some(copy.content.as_ref())
    }

    /// Whether the mirrored instance has appeared in a remote list, so that operator edits at its address are
    /// known.
    pub(super) fn is_listed_remotely(&self, endpoint: &Endpoint) -> bool {
        let copy = self.0.get(endpoint);
        copy.is_some_and(|copy| copy.is_active() && copy.listed.is_some())
    }

    /// Whether the remote operator override of an application's instance may be about to expire, because a mirrored
    /// instance at the same address was deregistered.
    pub(super) fn remote_override_may_expire(&self, now_ms: u64, endpoint: &Endpoint) -> bool {
        let ended_ms = self
            .0
            .get(endpoint)
            .filter(|copy| copy.was_dual_registered)
            .and_then(|copy| copy.deregistered_ms);
        ended_ms.is_some_and(|ms| OVERRIDE_EXPIRY_WINDOW_MS.contains(&now_ms.saturating_sub(ms)))
    }

    pub(super) fn has_pending_work(&self) -> bool {
        let mut copies = self.0.values();
        copies.any(|copy| !copy.is_active() || !copy.merge_state.unconfirmed_writes().is_empty())
    }

    pub(super) fn has_recent_unconfirmed_write(&self, now_ms: u64) -> bool {
        self.0.values().any(|copy| match copy.deregistered_ms {
            Some(ended_ms) => now_ms < ended_ms + STALE_LISTING_MS,
            None => copy.merge_state.has_recent_unconfirmed_write(now_ms),
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl MirroredInstance {
    fn is_active(&self) -> bool {
        self.record.is_some() && self.deregistered_ms.is_none()
    }

    /// Whether the metadata of the mirrored instance was overwritten in the remote registry, which Nacos 1 and r-nacos
    /// allow. If the application itself had registered at that address, the metadata would match its local
    /// registration.
    fn was_metadata_overwritten(&self, sides: ServiceSyncSnapshot<'_>, listed: &RemoteInstance) -> bool {
        let theirs = without_heartbeat_settings(&listed.registered.instance);
        let differs =
            |known: &Registered| without_heartbeat_settings(&known.instance).metadata != theirs.metadata;
        let here = sides.local.clients.get(&listed.endpoint);
        !sides.rules.keeps_edits
            && self.is_active()
            && self.listed.is_some()
            && self.content.as_ref().is_some_and(differs)
            && here.is_some_and(differs)
    }

    /// Starts mirroring a new instance to the remote registry. The remote list may still show the previous mirror at
    /// this address, and an override that this cluster wrote may outlive that mirror.
    fn start_sync(&mut self, now_ms: u64, registered: &Registered) {
        let has_just_ended = self
            .deregistered_ms
            .take()
            .is_some_and(|ms| now_ms < ms + STALE_LISTING_MS);
        let before = self.listed.take().filter(|_| has_just_ended);
        let earlier = before
            .into_iter()
            .chain(self.merge_state.unconfirmed_writes().last().cloned());
        let plain = without_heartbeat_settings(&registered.instance);
        self.merge_state = InstanceMergeState::new(&plain, earlier.collect(), self.merge_state.is_edited);
    }

    /// Registers the mirrored instance in the remote registry and propagates changes in both directions.
    fn sync_with_remote(
        &mut self,
        sides: ServiceSyncSnapshot<'_>,
        endpoint: &Endpoint,
        registered: &Registered,
        listed: Option<&Registered>,
        plan: &mut SyncPlan,
    ) {
        let here = without_heartbeat_settings(&sides.local.with_overrides(endpoint, &registered.instance));
        let is_overridden = sides.local.overrides.contains_key(endpoint);
        let mut there = listed.map(|listed| without_heartbeat_settings(&listed.instance));
        if self.deregistered_ms.is_some() || (self.record.is_none() && self.content.is_none()) {
            self.start_sync(sides.now_ms, registered);
            there = None;
        } else if let (None, Some(note)) = (&self.merge_state.base, self.record) {
            let base = there
                .as_ref()
                .map(|there| merge_base_from_record(note, &here, there));
            self.merge_state =
                InstanceMergeState::new(base.as_ref().unwrap_or(&here), Vec::new(), is_overridden);
        }
        let wanted = Registered {
            instance: match &there {
                Some(there) => self.merge_state.merge(&here, there),
                None => Arc::clone(&here),
            },
            healthy: registered.healthy,
        };
        plan.add_local_overrides(endpoint, &here, &wanted.instance);
        if self.record.is_none()
            || (there.as_ref() == Some(&here) && self.record != Some(last_synced_record(&here)))
        {
            plan.records
                .push((endpoint.clone(), Some(last_synced_record(&here))));
        }
        // The mirrored instance can have heartbeat settings if an operator edit preserved them, or if rnacos
        // 0.3 registered it.
        let has_beat_times = self.listed.is_none()
            && listed.map(|listed| &listed.instance) != there.as_ref()
            && there.is_some();
        let attempt = self
            .merge_state
            .plan_remote_write(sides.now_ms, &wanted.instance, there.as_ref());
        let attempt = if has_beat_times {
            Some(WriteAttempt::Retry)
        } else {
            attempt
        };
        let health = self.content.replace(wanted.clone()).map(|before| before.healthy);
        if attempt.is_some() || health.is_some_and(|before| before != wanted.healthy) {
            plan.add_remote_write(WriteOperation::Register, WriteTarget::Copy, endpoint, &wanted);
        }
        if self.needs_remote_override(sides, endpoint, &here, there.is_some(), attempt) {
            self.merge_state.is_edited = true;
            plan.add_remote_override(sides.rules, WriteTarget::Copy, endpoint, &wanted);
        }
        // Create the instance's operator metadata in the remote registry before removing the sync marker from it.
        // Otherwise Nacos would create that metadata with `enabled=true`.
        if sides.rules.keeps_edits && wanted.instance != here {
            plan.add_remote_write(WriteOperation::Unmark, WriteTarget::Copy, endpoint, &wanted);
        }
        self.listed = there.or(self.listed.take());
    }

    /// Whether the remote instance also needs an operator override. `is_listed` is true if the remote registry lists
    /// the instance.
    fn needs_remote_override(
        &self,
        sides: ServiceSyncSnapshot<'_>,
        endpoint: &Endpoint,
        here: &Instance,
        is_listed: bool,
        attempt: Option<WriteAttempt>,
    ) -> bool {
        let is_overridden = sides.local.overrides.contains_key(endpoint);
        // A remote override replaces the previous one, which this cluster cannot see until the instance is listed. So a
        // newly mirrored instance gets an override only if it might receive traffic.
        let is_held = sides
            .local
            .copies
            .get(endpoint)
            .is_some_and(|copy| !copy.instance.enabled);
        let might_be_served = self.listed.is_none() && is_overridden && !here.enabled && !is_held;
        match (is_listed, attempt) {
            (false, Some(_)) => sides.rules.keeps_edits && might_be_served,
            (true, Some(WriteAttempt::First)) => {
                sides.rules.keeps_edits && (is_overridden || self.merge_state.is_edited)
            }
            (true, Some(WriteAttempt::Retry)) => true,
            (_, None) => false,
        }
    }

    /// Removes the mirrored instance from the remote registry. Returns whether the instance must still be
    /// tracked.
    fn remove_from_remote(
        &mut self,
        sides: ServiceSyncSnapshot<'_>,
        sorted: &InstancesByRegistrant<'_>,
        endpoint: &Endpoint,
        plan: &mut SyncPlan,
    ) -> bool {
        let ended_for_ms = self.deregistered_ms.map(|ms| sides.now_ms.saturating_sub(ms));
        if self.record.is_none() {
            return ended_for_ms.is_some_and(|ms| ms < OVERRIDE_EXPIRY_WINDOW_MS.end + STALE_LISTING_MS);
        }
        if ended_for_ms.is_some_and(|ms| ms < DEREGISTER_RETRY_MS) {
            return true;
        }
        self.deregistered_ms = Some(sides.now_ms);
        plan.finished_copies.push(endpoint.clone());
        let listed = sorted.copies.get(endpoint).copied();
        let has_returned = sorted.addresses.contains(&address(endpoint));
        self.was_dual_registered = listed.is_some() && has_returned;
        if listed.is_none() && has_returned {
            // The application has registered remotely in place of the mirrored instance.
            return true;
        }
        let mut last = listed.or(self.content.as_ref()).cloned().unwrap_or(Registered {
            instance: Arc::default(),
            healthy: true,
        });
        plan.add_remote_write(WriteOperation::Deregister, WriteTarget::Copy, endpoint, &last);
        if sides.rules.keeps_edits
            && self.merge_state.is_edited
            && (listed.is_some() || self.listed.is_some())
        {
            // The remote override outlives the mirrored instance, so it must keep neither the sync marker nor
            // the disabled state from the application's shutdown.
            Arc::make_mut(&mut last.instance).enabled = true;
            last.instance = sides.local.with_overrides(endpoint, &last.instance);
            plan.add_remote_override(sides.rules, WriteTarget::Copy, endpoint, &last);
            self.merge_state
                .plan_remote_write(sides.now_ms, &last.instance, None);
        }
        true
    }
}
