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
/// Retry interval for the registration of a mirrored instance that is missing its timeouts, in milliseconds.
const TIMEOUTS_RETRY_MS: u64 = 10_000;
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
    /// The instances that applications registered directly in the remote registry.
    pub(super) applications: BTreeMap<&'a Endpoint, &'a Registered>,
    /// The addresses of the instances that applications registered.
    pub(super) addresses: HashSet<Address<'a>>,
    mirrors: BTreeMap<&'a Endpoint, &'a Registered>,
    /// Those of `mirrors` that are missing their long timeouts.
    without_timeouts: HashSet<&'a Endpoint>,
}

#[derive(Clone, Debug, Default)]
struct MirroredInstance {
    merge_state: InstanceMergeState,
    /// The replicated sync state of the instance. An instance is never copied to the remote registry without a sync
    /// state record, because the next leader must know all copied instances.
    record: Option<SyncRecord>,
    /// The registered settings; `None` if this node has not compared the mirrored instance yet.
    last_registered: Option<Registered>,
    /// The instance as the remote registry last listed it.
    listed: Option<Arc<Instance>>,
    /// Time of deregistration, in milliseconds.
    deregistered_ms: Option<u64>,
    /// Whether the application was also registered remotely when its mirrored instance was deregistered.
    was_dual_registered: bool,
    /// When the instance was last registered again because it was missing its timeouts, in milliseconds.
    timeouts_restored_ms: Option<u64>,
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
        snapshot: ServiceSyncSnapshot<'a>,
    ) -> InstancesByRegistrant<'a> {
        let mut by_registrant = InstancesByRegistrant::default();
        for listed in &snapshot.remote.ephemeral {
            let endpoint = &listed.endpoint;
            let registered = &listed.registered;
            let known = self.0.get(endpoint);
            let was_just_deregistered = |mirror: &MirroredInstance| {
                mirror
                    .deregistered_ms
                    .is_some_and(|ms| snapshot.now_ms < ms + STALE_LISTING_MS)
            };
            let is_mirror = match listed.origin {
                InstanceOrigin::ByOtherCluster => continue,
                InstanceOrigin::ByThisCluster if known.is_some_and(|mirror| mirror.record.is_some()) => true,
                InstanceOrigin::ByThisCluster if known.is_some_and(was_just_deregistered) => continue,
                InstanceOrigin::ByThisCluster => false,
                InstanceOrigin::ByApplication => {
                    known.is_some_and(|mirror| mirror.was_metadata_overwritten(snapshot, listed))
                }
            };
            // An application that was killed while registered in the remote registry stays listed there as unhealthy
            // for a while, even if it is now registered in this cluster.
            let is_stale_registration = !registered.healthy
                && snapshot
                    .local
                    .clients
                    .get(endpoint)
                    .is_some_and(|local| local.healthy);
            if is_mirror {
                by_registrant.mirrors.insert(endpoint, registered);
                by_registrant
                    .without_timeouts
                    .extend(listed.needs_timeouts.then_some(endpoint));
            } else if !is_stale_registration {
                by_registrant.applications.insert(endpoint, registered);
                by_registrant.addresses.insert(address(endpoint));
            }
        }
        by_registrant
    }

    pub(super) fn plan_sync(
        &mut self,
        snapshot: ServiceSyncSnapshot<'_>,
        by_registrant: &InstancesByRegistrant<'_>,
        plan: &mut SyncPlan,
    ) {
        let needs_mirror = |endpoint: &Endpoint| !by_registrant.addresses.contains(&address(endpoint));
        // Deregister stale mirrors before registering new ones: a deregistration ignores the cluster name, so it could
        // remove a new mirror at the same address.
        self.0.retain(|endpoint, mirror| {
            (snapshot.local.clients.contains_key(endpoint) && needs_mirror(endpoint))
                || mirror.remove_from_remote(snapshot, by_registrant, endpoint, plan)
        });
        for (endpoint, registered) in &snapshot.local.clients {
            if needs_mirror(endpoint) {
                let listed = by_registrant.mirrors.get(endpoint).copied();
                let mirror = self.0.entry(endpoint.clone()).or_default();
                mirror.sync_with_remote(snapshot, endpoint, registered, listed, plan);
                if by_registrant.without_timeouts.contains(endpoint) {
                    mirror.restore_timeouts(snapshot.now_ms, endpoint, plan);
                }
            }
        }
    }

    pub(super) fn set_sync_record(&mut self, endpoint: &Endpoint, record: Option<SyncRecord>) {
        self.0.entry(endpoint.clone()).or_default().record = record;
    }

    pub(super) fn active_endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        let active = self.0.iter().filter(|(_, mirror)| mirror.is_active());
        active.map(|(endpoint, _)| endpoint)
    }

    pub(super) fn registered_settings(&self, endpoint: &Endpoint) -> Option<Option<&Registered>> {
        let mirror = self.0.get(endpoint).filter(|mirror| mirror.is_active())?;
        Some(mirror.last_registered.as_ref())
    }

    /// Whether the mirrored instance has appeared in a remote list, so that operator edits at its address are
    /// known.
    pub(super) fn is_listed_remotely(&self, endpoint: &Endpoint) -> bool {
        let mirror = self.0.get(endpoint);
        mirror.is_some_and(|mirror| mirror.is_active() && mirror.listed.is_some())
    }

    /// Whether the remote operator override of an application's instance may be about to expire, because a mirrored
    /// instance at the same address was deregistered.
    pub(super) fn remote_override_may_expire(&self, now_ms: u64, endpoint: &Endpoint) -> bool {
        let deregistered_ms = self
            .0
            .get(endpoint)
            .filter(|mirror| mirror.was_dual_registered)
            .and_then(|mirror| mirror.deregistered_ms);
        deregistered_ms.is_some_and(|ms| OVERRIDE_EXPIRY_WINDOW_MS.contains(&now_ms.saturating_sub(ms)))
    }

    pub(super) fn has_pending_work(&self) -> bool {
        let mut mirrors = self.0.values();
        mirrors.any(|mirror| !mirror.is_active() || !mirror.merge_state.unconfirmed_writes().is_empty())
    }

    pub(super) fn has_recent_unconfirmed_write(&self, now_ms: u64) -> bool {
        self.0.values().any(|mirror| match mirror.deregistered_ms {
            Some(deregistered_ms) => now_ms < deregistered_ms + STALE_LISTING_MS,
            None => mirror.merge_state.has_recent_unconfirmed_write(now_ms),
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
    fn was_metadata_overwritten(&self, snapshot: ServiceSyncSnapshot<'_>, listed: &RemoteInstance) -> bool {
        let remote = without_heartbeat_settings(&listed.registered.instance);
        let differs =
            |known: &Registered| without_heartbeat_settings(&known.instance).metadata != remote.metadata;
        let local = snapshot.local.clients.get(&listed.endpoint);
        !snapshot.rules.keeps_edits
            && self.is_active()
            && self.listed.is_some()
            && self.last_registered.as_ref().is_some_and(differs)
            && local.is_some_and(differs)
    }

    /// Starts mirroring a new instance to the remote registry. The remote list may still show the previous mirror at
    /// this address, and an override that this cluster wrote may outlive that mirror.
    fn start_sync(&mut self, now_ms: u64, registered: &Registered) {
        let was_just_deregistered = self
            .deregistered_ms
            .take()
            .is_some_and(|ms| now_ms < ms + STALE_LISTING_MS);
        let before = self.listed.take().filter(|_| was_just_deregistered);
        let earlier_writes = before
            .into_iter()
            .chain(self.merge_state.unconfirmed_writes().last().cloned());
        let stripped = without_heartbeat_settings(&registered.instance);
        self.merge_state =
            InstanceMergeState::new(&stripped, earlier_writes.collect(), self.merge_state.is_edited);
    }

    /// Registers the mirrored instance in the remote registry and propagates changes in both directions.
    fn sync_with_remote(
        &mut self,
        snapshot: ServiceSyncSnapshot<'_>,
        endpoint: &Endpoint,
        registered: &Registered,
        listed: Option<&Registered>,
        plan: &mut SyncPlan,
    ) {
        let local =
            without_heartbeat_settings(&snapshot.local.with_overrides(endpoint, &registered.instance));
        let is_overridden = snapshot.local.overrides.contains_key(endpoint);
        let mut remote = listed.map(|listed| without_heartbeat_settings(&listed.instance));
        if self.deregistered_ms.is_some() || (self.record.is_none() && self.last_registered.is_none()) {
            self.start_sync(snapshot.now_ms, registered);
            remote = None;
        } else if self.merge_state.base.is_none()
            && let Some(record) = self.record
        {
            let base = remote
                .as_ref()
                .map(|remote| merge_base_from_record(record, &local, remote));
            self.merge_state =
                InstanceMergeState::new(base.as_ref().unwrap_or(&local), Vec::new(), is_overridden);
        }
        let wanted = Registered {
            instance: match &remote {
                Some(remote) => self.merge_state.merge(&local, remote),
                None => Arc::clone(&local),
            },
            healthy: registered.healthy,
        };
        plan.add_local_overrides(endpoint, &local, &wanted.instance);
        if self.record.is_none()
            || (remote.as_ref() == Some(&local) && self.record != Some(last_synced_record(&local)))
        {
            plan.records
                .push((endpoint.clone(), Some(last_synced_record(&local))));
        }
        // The mirrored instance can have heartbeat settings if an operator edit preserved them, or if rnacos
        // 0.3 registered it.
        let has_heartbeat_settings = self.listed.is_none()
            && listed.map(|listed| &listed.instance) != remote.as_ref()
            && remote.is_some();
        let attempt = self
            .merge_state
            .plan_remote_write(snapshot.now_ms, &wanted.instance, remote.as_ref());
        let attempt = if has_heartbeat_settings {
            Some(WriteAttempt::Retry)
        } else {
            attempt
        };
        let was_healthy = self
            .last_registered
            .replace(wanted.clone())
            .map(|before| before.healthy);
        if attempt.is_some() || was_healthy.is_some_and(|before| before != wanted.healthy) {
            plan.add_remote_write(WriteOperation::Register, WriteTarget::Copy, endpoint, &wanted);
        }
        if self.needs_remote_override(snapshot, endpoint, &local, remote.is_some(), attempt) {
            self.merge_state.is_edited = true;
            plan.add_remote_override(snapshot.rules, WriteTarget::Copy, endpoint, &wanted);
        }
        // Create the instance's operator metadata in the remote registry before removing the sync marker from it.
        // Otherwise Nacos would create that metadata with `enabled=true`.
        if snapshot.rules.keeps_edits && wanted.instance != local {
            plan.add_remote_write(WriteOperation::Unmark, WriteTarget::Copy, endpoint, &wanted);
        }
        self.listed = remote.or(self.listed.take());
    }

    /// Registers the mirrored instance again, because every registration includes the timeouts.
    fn restore_timeouts(&mut self, now_ms: u64, endpoint: &Endpoint, plan: &mut SyncPlan) {
        let is_due = self
            .timeouts_restored_ms
            .is_none_or(|ms| now_ms >= ms + TIMEOUTS_RETRY_MS);
        if let Some(registered) = self.last_registered.as_ref().filter(|_| is_due) {
            self.timeouts_restored_ms = Some(now_ms);
            plan.add_remote_write(WriteOperation::Register, WriteTarget::Copy, endpoint, registered);
        }
    }

    /// Whether the mirror must be written as an operator override in addition to being registered, because an existing
    /// remote override could hide the registered values. `is_listed` is true if the remote registry lists the mirror.
    fn needs_remote_override(
        &self,
        snapshot: ServiceSyncSnapshot<'_>,
        endpoint: &Endpoint,
        local: &Instance,
        is_listed: bool,
        attempt: Option<WriteAttempt>,
    ) -> bool {
        let is_overridden = snapshot.local.overrides.contains_key(endpoint);
        // A remote override replaces the previous one, which this cluster cannot see until the instance is listed. So a
        // newly mirrored instance gets an override only if it might receive traffic.
        let has_disabled_local_mirror = snapshot
            .local
            .copies
            .get(endpoint)
            .is_some_and(|mirror| !mirror.instance.enabled);
        let might_be_served =
            self.listed.is_none() && is_overridden && !local.enabled && !has_disabled_local_mirror;
        match (is_listed, attempt) {
            (false, Some(_)) => snapshot.rules.keeps_edits && might_be_served,
            (true, Some(WriteAttempt::First)) => {
                snapshot.rules.keeps_edits && (is_overridden || self.merge_state.is_edited)
            }
            (true, Some(WriteAttempt::Retry)) => true,
            (_, None) => false,
        }
    }

    /// Removes the mirrored instance from the remote registry. Returns whether the instance must still be
    /// tracked.
    fn remove_from_remote(
        &mut self,
        snapshot: ServiceSyncSnapshot<'_>,
        by_registrant: &InstancesByRegistrant<'_>,
        endpoint: &Endpoint,
        plan: &mut SyncPlan,
    ) -> bool {
        let since_deregistration_ms = self.deregistered_ms.map(|ms| snapshot.now_ms.saturating_sub(ms));
        if self.record.is_none() {
            return since_deregistration_ms
                .is_some_and(|ms| ms < OVERRIDE_EXPIRY_WINDOW_MS.end + STALE_LISTING_MS);
        }
        if since_deregistration_ms.is_some_and(|ms| ms < DEREGISTER_RETRY_MS) {
            return true;
        }
        self.deregistered_ms = Some(snapshot.now_ms);
        plan.finished_copies.push(endpoint.clone());
        let listed = by_registrant.mirrors.get(endpoint).copied();
        let is_registered_remotely = by_registrant.addresses.contains(&address(endpoint));
        self.was_dual_registered = listed.is_some() && is_registered_remotely;
        if listed.is_none() && is_registered_remotely {
            // The application has registered remotely in place of the mirrored instance.
            return true;
        }
        let mut last_known = listed
            .or(self.last_registered.as_ref())
            .cloned()
            .unwrap_or(Registered {
                instance: Arc::default(),
                healthy: true,
            });
        plan.add_remote_write(
            WriteOperation::Deregister,
            WriteTarget::Copy,
            endpoint,
            &last_known,
        );
        if snapshot.rules.keeps_edits
            && self.merge_state.is_edited
            && (listed.is_some() || self.listed.is_some())
        {
            // The remote override outlives the mirrored instance, so it must keep neither the sync marker nor
            // the disabled state from the application's shutdown.
            Arc::make_mut(&mut last_known.instance).enabled = true;
            last_known.instance = snapshot.local.with_overrides(endpoint, &last_known.instance);
            plan.add_remote_override(snapshot.rules, WriteTarget::Copy, endpoint, &last_known);
            self.merge_state
                .plan_remote_write(snapshot.now_ms, &last_known.instance, None);
        }
        true
    }
}
