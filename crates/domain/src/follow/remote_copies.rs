//! Remote copies of instances that applications registered in this cluster.
//!
//! Only instances registered by applications are copied, never copies. A remote instance is a copy if it has the marker
//! of this cluster *and* the replicated state lists it. The marker alone is not sufficient: an edit in the Nacos
//! console passes it on to the next instance at that address.
//!
//! An application is identified by its IP address and port. If it registers on both sides, its remote copy is removed.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use super::instance_merge::{InstanceMerge, WriteAttempt};
use super::plan::{
    InstanceOrigin, RemoteInstance, ServiceSyncSnapshot, SyncPlan, WriteOperation, WriteTarget,
    in_sync_record, merge_base_from_record,
};
use super::{Registered, SyncRecord};
use crate::model::Endpoint;
use crate::naming::{Instance, preserved};

/// How long the remote registry may still list a synced instance after its deregistration, in milliseconds.
const STALE_LISTING_MS: u64 = 5_000;
/// Retry interval for a failed deregistration, in milliseconds.
const DEREGISTER_RETRY_MS: u64 = 2_000;
/// Nacos drops an edit 60 to 65 s after any deregistration at its address, even if another client has registered that
/// address. This is the window in which that can happen, in milliseconds.
const EDIT_EXPIRY_WINDOW_MS: std::ops::Range<u64> = 58_000..70_000;

/// IP address and port.
pub(super) type Address<'a> = (&'a str, u16);

pub(super) fn address(endpoint: &Endpoint) -> Address<'_> {
    (&endpoint.ip, endpoint.port)
}

/// The instances listed by the remote registry, grouped by who registered them.
#[derive(Default)]
pub(super) struct ClassifiedInstances<'a> {
    pub(super) applications: BTreeMap<&'a Endpoint, &'a Registered>,
    /// The addresses of the instances that applications registered.
    pub(super) addresses: HashSet<Address<'a>>,
    copies: BTreeMap<&'a Endpoint, &'a Registered>,
}

#[derive(Clone, Debug, Default)]
struct RemoteCopy {
    link: InstanceMerge,
    /// The sync record in the replicated state. An instance is never copied to the remote registry without a record,
    /// because the next leader must know all copied instances.
    note: Option<SyncRecord>,
    /// The registered settings; `None` if this node has not compared the synced instance yet.
    content: Option<Registered>,
    /// The instance as the remote registry last listed it.
    listed: Option<Arc<Instance>>,
    /// Time of deregistration, in milliseconds.
    ended_ms: Option<u64>,
    /// Whether the application was also registered remotely when the copy was deregistered.
    was_doubled: bool,
}

/// The remote copies of one service, including recently deregistered ones.
#[derive(Clone, Debug, Default)]
pub(super) struct RemoteCopies(BTreeMap<Endpoint, RemoteCopy>);

/// Metadata keys with which an application overrides its heartbeat interval and timeouts.
pub const HEARTBEAT_METADATA_KEYS: [&str; 3] = [
    preserved::HEARTBEAT_INTERVAL,
    preserved::HEARTBEAT_TIMEOUT,
    preserved::DELETE_TIMEOUT,
];

/// Strips the heartbeat settings from an instance. The sync worker sends a heartbeat every 5 s, so the synced instance
/// would expire with a shorter timeout.
pub fn without_heartbeat_settings(instance: &Arc<Instance>) -> Arc<Instance> {
    if HEARTBEAT_METADATA_KEYS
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
        ..**instance
    })
}

impl RemoteCopies {
    pub(super) fn classify<'a>(&self, sides: ServiceSyncSnapshot<'a>) -> ClassifiedInstances<'a> {
        let mut sorted = ClassifiedInstances::default();
        for listed in &sides.there.ephemeral {
            let (endpoint, registered) = (&listed.endpoint, &listed.registered);
            let known = self.0.get(endpoint);
            let has_just_ended = |copy: &RemoteCopy| {
                copy.ended_ms
                    .is_some_and(|ms| sides.now_ms < ms + STALE_LISTING_MS)
            };
            let is_copy = match listed.made {
                InstanceOrigin::ByAnother => continue,
                InstanceOrigin::ByUs if known.is_some_and(|copy| copy.note.is_some()) => true,
                InstanceOrigin::ByUs if known.is_some_and(has_just_ended) => continue,
                InstanceOrigin::ByUs => false,
                InstanceOrigin::ByApplication => {
                    known.is_some_and(|copy| copy.has_lost_marker(sides, listed))
                }
            };
            // An application that was killed remotely stays listed as unhealthy for a while, even if it now runs
            // locally.
            let is_left =
                !registered.healthy && sides.here.clients.get(endpoint).is_some_and(|it| it.healthy);
            if is_copy {
                sorted.copies.insert(endpoint, registered);
            } else if !is_left {
                sorted.applications.insert(endpoint, registered);
                sorted.addresses.insert(address(endpoint));
            }
        }
        sorted
    }

    pub(super) fn compare(
        &mut self,
        sides: ServiceSyncSnapshot<'_>,
        sorted: &ClassifiedInstances<'_>,
        plan: &mut SyncPlan,
    ) {
        let is_wanted = |endpoint: &Endpoint| !sorted.addresses.contains(&address(endpoint));
        // Deregister first, because a deregistration ignores the cluster name.
        self.0.retain(|endpoint, copy| {
            (sides.here.clients.contains_key(endpoint) && is_wanted(endpoint))
                || copy.remove_copy(sides, sorted, endpoint, plan)
        });
        for (endpoint, registered) in &sides.here.clients {
            if is_wanted(endpoint) {
                let listed = sorted.copies.get(endpoint).copied();
                let copy = self.0.entry(endpoint.clone()).or_default();
                copy.sync_copy(sides, endpoint, registered, listed, plan);
            }
        }
    }

    pub(super) fn set_sync_record(&mut self, endpoint: &Endpoint, note: Option<SyncRecord>) {
        self.0.entry(endpoint.clone()).or_default().note = note;
    }

    pub(super) fn active_endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        let living = self.0.iter().filter(|(_, copy)| copy.is_active());
        living.map(|(endpoint, _)| endpoint)
    }

    pub(super) fn registered_settings(&self, endpoint: &Endpoint) -> Option<Option<&Registered>> {
        let copy = self.0.get(endpoint).filter(|copy| copy.is_active())?;
        Some(copy.content.as_ref())
    }

    /// Whether the synced instance has appeared in a remote list, so that operator edits at its address are known.
    pub(super) fn is_listed(&self, endpoint: &Endpoint) -> bool {
        let copy = self.0.get(endpoint);
        copy.is_some_and(|copy| copy.is_active() && copy.listed.is_some())
    }

    /// Whether the operator edit of an application's remote instance may expire now, because a synced
    /// instance at the same address was deregistered.
    pub(super) fn edit_may_expire(&self, now_ms: u64, endpoint: &Endpoint) -> bool {
        let ended_ms = self
            .0
            .get(endpoint)
            .filter(|copy| copy.was_doubled)
            .and_then(|copy| copy.ended_ms);
        ended_ms.is_some_and(|ms| EDIT_EXPIRY_WINDOW_MS.contains(&now_ms.saturating_sub(ms)))
    }

    pub(super) fn has_pending_work(&self) -> bool {
        let mut copies = self.0.values();
        copies.any(|copy| !copy.is_active() || !copy.link.unconfirmed_writes().is_empty())
    }

    pub(super) fn awaits_confirmation(&self, now_ms: u64) -> bool {
        self.0.values().any(|copy| match copy.ended_ms {
            Some(ended_ms) => now_ms < ended_ms + STALE_LISTING_MS,
            None => copy.link.awaits_confirmation(now_ms),
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl RemoteCopy {
    fn is_active(&self) -> bool {
        self.note.is_some() && self.ended_ms.is_none()
    }

    /// Whether the metadata of the synced instance was replaced, which Nacos 1 and r-nacos allow. An application that
    /// registered in its place would have the same metadata as it has locally.
    fn has_lost_marker(&self, sides: ServiceSyncSnapshot<'_>, listed: &RemoteInstance) -> bool {
        let theirs = without_heartbeat_settings(&listed.registered.instance);
        let differs =
            |known: &Registered| without_heartbeat_settings(&known.instance).metadata != theirs.metadata;
        let here = sides.here.clients.get(&listed.endpoint);
        !sides.rules.keeps_edits
            && self.is_active()
            && self.listed.is_some()
            && self.content.as_ref().is_some_and(differs)
            && here.is_some_and(differs)
    }

    /// Starts syncing a new instance. A remote list may still show the previous synced instance, and an edit by this
    /// cluster may outlive that instance.
    fn start_sync(&mut self, now_ms: u64, registered: &Registered) {
        let has_just_ended = self
            .ended_ms
            .take()
            .is_some_and(|ms| now_ms < ms + STALE_LISTING_MS);
        let before = self.listed.take().filter(|_| has_just_ended);
        let earlier = before
            .into_iter()
            .chain(self.link.unconfirmed_writes().last().cloned());
        let plain = without_heartbeat_settings(&registered.instance);
        self.link = InstanceMerge::new(&plain, earlier.collect(), self.link.is_edited);
    }

    /// Registers the synced instance in the remote registry and propagates changes in both directions.
    fn sync_copy(
        &mut self,
        sides: ServiceSyncSnapshot<'_>,
        endpoint: &Endpoint,
        registered: &Registered,
        listed: Option<&Registered>,
        plan: &mut SyncPlan,
    ) {
        let here = without_heartbeat_settings(&sides.here.with_overrides(endpoint, &registered.instance));
        let is_overridden = sides.here.overrides.contains_key(endpoint);
        let mut there = listed.map(|listed| without_heartbeat_settings(&listed.instance));
        if self.ended_ms.is_some() || (self.note.is_none() && self.content.is_none()) {
            self.start_sync(sides.now_ms, registered);
            there = None;
        } else if let (None, Some(note)) = (&self.link.base, self.note) {
            let base = there
                .as_ref()
                .map(|there| merge_base_from_record(note, &here, there));
            self.link = InstanceMerge::new(base.as_ref().unwrap_or(&here), Vec::new(), is_overridden);
        }
        let wanted = Registered {
            instance: match &there {
                Some(there) => self.link.merge(&here, there),
                None => Arc::clone(&here),
            },
            healthy: registered.healthy,
        };
        plan.add_local_patches(endpoint, &here, &wanted.instance);
        if self.note.is_none() || (there.as_ref() == Some(&here) && self.note != Some(in_sync_record(&here)))
        {
            plan.notes
                .push((WriteTarget::Copy, endpoint.clone(), Some(in_sync_record(&here))));
        }
        // The copy can have heartbeat settings if an operator edit preserved them, or if rnacos 0.3
        // registered it.
        let has_beat_times = self.listed.is_none()
            && listed.map(|listed| &listed.instance) != there.as_ref()
            && there.is_some();
        let attempt = self
            .link
            .plan_remote_write(sides.now_ms, &wanted.instance, there.as_ref());
        let attempt = if has_beat_times {
            Some(WriteAttempt::Again)
        } else {
            attempt
        };
        let health = self.content.replace(wanted.clone()).map(|before| before.healthy);
        if attempt.is_some() || health.is_some_and(|before| before != wanted.healthy) {
            plan.add_remote_write(WriteOperation::Register, WriteTarget::Copy, endpoint, &wanted);
        }
        if self.needs_remote_edit(sides, endpoint, &here, there.is_some(), attempt) {
            self.link.is_edited = true;
            plan.add_remote_edit(sides.rules, WriteTarget::Copy, endpoint, &wanted);
        }
        // The edit must exist before its sync marker is removed. Otherwise Nacos would create an edit that enables the
        // instance.
        if sides.rules.keeps_edits && wanted.instance != here {
            plan.add_remote_write(WriteOperation::Unmark, WriteTarget::Copy, endpoint, &wanted);
        }
        self.listed = there.or(self.listed.take());
    }

    /// Whether the remote instance must also be edited. `is_listed` says whether the remote registry lists it.
    fn needs_remote_edit(
        &self,
        sides: ServiceSyncSnapshot<'_>,
        endpoint: &Endpoint,
        here: &Instance,
        is_listed: bool,
        attempt: Option<WriteAttempt>,
    ) -> bool {
        let is_overridden = sides.here.overrides.contains_key(endpoint);
        // An edit replaces the previous edit, which is unknown until the instance is listed. So a newly
        // synced instance is edited only if it might receive traffic.
        let is_held = sides
            .here
            .copies
            .get(endpoint)
            .is_some_and(|copy| !copy.instance.enabled);
        let might_be_served = self.listed.is_none() && is_overridden && !here.enabled && !is_held;
        match (is_listed, attempt) {
            (false, Some(_)) => sides.rules.keeps_edits && might_be_served,
            (true, Some(WriteAttempt::First)) => {
                sides.rules.keeps_edits && (is_overridden || self.link.is_edited)
            }
            (true, Some(WriteAttempt::Again)) => true,
            (_, None) => false,
        }
    }

    /// Removes the synced instance from the remote registry. Returns whether the instance must still be tracked.
    fn remove_copy(
        &mut self,
        sides: ServiceSyncSnapshot<'_>,
        sorted: &ClassifiedInstances<'_>,
        endpoint: &Endpoint,
        plan: &mut SyncPlan,
    ) -> bool {
        let ended_for_ms = self.ended_ms.map(|ms| sides.now_ms.saturating_sub(ms));
        if self.note.is_none() {
            return ended_for_ms.is_some_and(|ms| ms < EDIT_EXPIRY_WINDOW_MS.end + STALE_LISTING_MS);
        }
        if ended_for_ms.is_some_and(|ms| ms < DEREGISTER_RETRY_MS) {
            return true;
        }
        self.ended_ms = Some(sides.now_ms);
        plan.ended.push(endpoint.clone());
        let listed = sorted.copies.get(endpoint).copied();
        let has_returned = sorted.addresses.contains(&address(endpoint));
        self.was_doubled = listed.is_some() && has_returned;
        if listed.is_none() && has_returned {
            // The application has registered remotely in place of the synced instance.
            return true;
        }
        let mut last = listed.or(self.content.as_ref()).cloned().unwrap_or(Registered {
            instance: Arc::default(),
            healthy: true,
        });
        plan.add_remote_write(WriteOperation::Deregister, WriteTarget::Copy, endpoint, &last);
        if sides.rules.keeps_edits && self.link.is_edited && (listed.is_some() || self.listed.is_some()) {
            // The remote edit outlives the synced instance. The edit must keep neither the sync marker nor the disabled
            // state from the application's shutdown.
            Arc::make_mut(&mut last.instance).enabled = true;
            last.instance = sides.here.with_overrides(endpoint, &last.instance);
            plan.add_remote_edit(sides.rules, WriteTarget::Copy, endpoint, &last);
            self.link.plan_remote_write(sides.now_ms, &last.instance, None);
        }
        true
    }
}
