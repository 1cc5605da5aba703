//! The service registry of this node: its own instance records and replicas of the records of other nodes.

mod reads;
mod service_index;
mod writes;

pub(super) use writes::ViewUpdater;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use storage::RandomSeedHashBuilder;

use crate::model::{Endpoint, ServiceKey};

use super::adoption::Adoptions;
use super::changelog::{Digest, RecordChangelog};
use super::inheritance::{Inheritance, ServiceLinks};
use super::injected_bugs::{RegistryBug, is_bug_enabled};
use super::instance::{HEARTBEAT_INTERVAL_MS, Instance};
use super::local_record_keys::{LocalRecordKeys, RecordId};
use super::placeholders::EndReason;
use super::reconnecting_clients::ReconnectTracker;
use super::record::{Origin, Owner, Record, RecordBody, RecordKey, Revision};
use super::replica::ReplicaState;
use super::service::InstanceEntry;
use super::service_table::ServiceTable;
use super::timer_wheel::TimerWheel;
use super::timestamp::{RegistryClocks, Timestamp};

/// For this many milliseconds after a deregistration, a full heartbeat does not recreate the instance. The
/// heartbeat may have been sent before the deregistration.
pub(super) const HEARTBEAT_HOLDOFF_MS: u64 = 10_000;

/// An event for other parts of the server; drained with [`Registry::take_events`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegistryEvent {
    /// The visible state of a service has changed.
    Changed {
        /// Key of the changed service.
        service: ServiceKey,
        /// New logical timestamp of the service (`lastRefTime` in Nacos).
        stamp: Timestamp,
    },
    /// The timestamp of an unchanged service was raised to one that a peer has served.
    TimestampRaised(ServiceKey, Timestamp),
    /// A service has gained its first instance.
    Appeared(ServiceKey),
    /// A service has lost its last instance.
    Vanished(ServiceKey),
    /// A service has an online instance again, or its first one. See [`Instance::is_offline`].
    Available {
        /// Key of the service.
        service: ServiceKey,
        /// The time of the change, if it happened before a restart; see [`Registry::restore_batch`].
        saved_at: Option<Timestamp>,
    },
    /// The last online instance of a service has disappeared. Offline instances may remain.
    Unavailable {
        /// Key of the service.
        service: ServiceKey,
        /// The time of the change, if it happened before a restart; see [`Registry::restore_batch`].
        saved_at: Option<Timestamp>,
        /// True if the instance was deregistered; false if its heartbeats stopped or its connection closed.
        is_deregistered: bool,
        /// Address of the last instance.
        last: Endpoint,
    },
    /// A service was deleted with its settings.
    Deleted(ServiceKey),
    /// A local registration has replaced the instance synced from a remote registry at the same address, or the
    /// reverse. Consumers see no difference.
    Replaced(ServiceKey),
    /// Another registration has ended for an instance that this connection keeps alive. If the client then proves that
    /// it is alive, the caller must call [`Registry::confirm_registrations`].
    ProbeConnection(Arc<str>),
    /// A link between namespaces has changed. Contains all links.
    LinksChanged(Arc<ServiceLinks>),
}

/// The kind of instances in a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InstanceKind {
    /// Kept alive by their clients.
    Ephemeral,
    /// Stored in the replicated state.
    Persistent,
}

impl InstanceKind {
    /// Converts the `ephemeral` flag of the API.
    pub fn from_ephemeral(ephemeral: bool) -> InstanceKind {
        if ephemeral {
            InstanceKind::Ephemeral
        } else {
            InstanceKind::Persistent
        }
    }
}

/// Error for an ephemeral registration in a persistent service, or the reverse.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("service {service} has {} instances", match .holds { InstanceKind::Ephemeral => "ephemeral", InstanceKind::Persistent => "persistent" })]
pub struct InstanceKindMismatch {
    /// Key of the service that rejected the registration.
    pub service: ServiceKey,
    /// Whether the service contains ephemeral or persistent instances.
    pub holds: InstanceKind,
}

/// A timer for a heartbeat-based instance record, or for the tombstone that replaced it.
#[derive(Debug)]
pub(super) struct Timer {
    /// The instance record to check. Its ID may have been reused since; checking the new record is harmless.
    pub(super) record: RecordId,
    /// When the timer fires. It is valid only if [`Record::timer_ms`] has the same value.
    pub(super) at_ms: u64,
}

/// The result of a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeartbeatResult {
    /// The instance is registered.
    Accepted {
        /// The heartbeat interval to return to the client, in milliseconds.
        interval_ms: u64,
    },
    /// The instance does not exist, and the heartbeat has too little information to register it.
    Unknown,
}

/// The service registry. It reads no clock, never blocks and does no I/O. Callers pass the monotonic time in
/// milliseconds, which must never decrease.
#[derive(Debug)]
pub struct Registry {
    pub(super) local_origin: Origin,
    pub(super) clocks: RegistryClocks,
    pub(super) services: ServiceTable,
    /// Services that appear in service lists.
    pub(super) index: service_index::ServiceIndex,
    /// The links through which namespaces inherit services.
    pub(super) inheritance: Inheritance,
    /// The instance records that each client connection of this node keeps alive.
    pub(super) connections: HashMap<Arc<str>, BTreeSet<RecordId>, RandomSeedHashBuilder>,
    /// Keys of this node's instance records.
    pub(super) own: LocalRecordKeys,
    pub(super) changes: RecordChangelog,
    pub(super) digest: Digest,
    pub(super) replicas: BTreeMap<Origin, ReplicaState>,
    pub(super) timers: TimerWheel<Timer>,
    pub(super) events: Vec<RegistryEvent>,
    /// Services whose logical timestamps must be sent to peers; see [`Registry::take_changed_timestamps`].
    pub(super) restamped: Vec<ServiceKey>,
    /// True if the cluster has no other nodes.
    pub(super) is_single_node: bool,
    /// Every member has acknowledged the changes of this node up to this revision.
    pub(super) confirmed_by_all: Revision,
    /// Number of tombstones written by this node.
    pub(super) tombstones: usize,
    /// Monotonic time at which all heartbeat deadlines were last reset; see [`Registry::renew_heartbeat_deadlines`].
    pub(super) renewed_ms: u64,
    /// Monotonic time of the last [`Registry::extend_heartbeat_deadlines`].
    pub(super) extended_ms: u64,
    /// The last time at which this node was not connected to every member.
    pub(crate) missed_member_ms: Option<u64>,
    /// Monotonic time at which this node last dropped the records of a lost run, in milliseconds.
    pub(super) dropped_run_ms: Option<u64>,
    /// The runs of other nodes that this node can reach. The records of all other runs are placeholders.
    pub(super) reachable_origins: BTreeSet<Origin>,
    /// The instances that may have an [exempt](Record::is_exempt) record.
    pub(super) exempt_instances: BTreeSet<(ServiceKey, Endpoint)>,
    /// True while this node is not connected to a majority of the voters.
    pub(crate) is_isolated: bool,
    /// True while this node has restarted and no peer has had all records, so it may lack placeholders.
    pub(crate) is_waiting_for_clients: bool,
    /// The last time at which this node was connected to a majority.
    pub(crate) majority_ms: u64,
    /// The records that timed out while this node was isolated.
    pub(super) isolated_timeouts: BTreeSet<RecordId>,
    /// The records that this node has taken over from lost nodes.
    pub(super) adoptions: Adoptions,
    /// Closed connections of this node whose clients may return.
    pub(super) reconnecting: ReconnectTracker,
    /// Memory limit in bytes; see [`Registry::set_memory_limit`].
    pub(super) bytes_max: usize,
}

/// The data of a client's registration.
#[derive(Clone, Debug)]
pub struct Registration {
    /// Weight, metadata and the other settings of the instance.
    pub instance: Arc<Instance>,
    /// Whether the client reports the instance as healthy.
    pub healthy: bool,
    /// The highest timestamp of the instance known to the forwarding node. The new instance record must get a higher
    /// timestamp, because that node may know of a deregistration that has not reached this node.
    pub highest_known_timestamp: Timestamp,
}

impl Registration {
    /// Creates a registration that was not forwarded by another node.
    fn new(instance: Instance, healthy: bool) -> Registration {
        Registration {
            instance: Arc::new(instance),
            healthy,
            highest_known_timestamp: Timestamp::default(),
        }
    }
}

impl Registry {
    /// An empty registry.
    pub fn new(local_origin: Origin, clocks: impl Into<RegistryClocks>) -> Registry {
        Registry {
            local_origin,
            clocks: clocks.into(),
            services: ServiceTable::default(),
            index: service_index::ServiceIndex::default(),
            inheritance: Inheritance::default(),
            connections: HashMap::default(),
            own: LocalRecordKeys::default(),
            changes: RecordChangelog::default(),
            digest: Digest::default(),
            replicas: BTreeMap::new(),
            timers: TimerWheel::default(),
            events: Vec::new(),
            restamped: Vec::new(),
            is_single_node: false,
            confirmed_by_all: Revision::default(),
            tombstones: 0,
            renewed_ms: 0,
            extended_ms: 0,
            missed_member_ms: None,
            dropped_run_ms: None,
            reachable_origins: BTreeSet::new(),
            exempt_instances: BTreeSet::new(),
            is_isolated: false,
            is_waiting_for_clients: false,
            majority_ms: 0,
            isolated_timeouts: BTreeSet::new(),
            adoptions: Adoptions::default(),
            reconnecting: ReconnectTracker::default(),
            bytes_max: usize::MAX,
        }
    }

    /// Sets whether this is the only node. Other nodes may have older records of an instance that this node
    /// deregisters, so a multi-node cluster must keep tombstones longer.
    pub fn set_single_node(&mut self, is_alone: bool) {
        self.is_single_node = is_alone;
    }

    /// Whether this node was not connected to every member at some time in the last `period_ms`.
    pub(super) fn has_missed_member_within(&self, now_ms: u64, period_ms: u64) -> bool {
        self.missed_member_ms
            .is_some_and(|missed_ms| now_ms < missed_ms + period_ms)
    }

    /// Drains the events since the last call, in order.
    pub fn take_events(&mut self) -> Vec<RegistryEvent> {
        std::mem::take(&mut self.events)
    }

    // Client operations.

    /// Registers an instance or updates it.
    ///
    /// # Errors
    /// The service contains persistent instances.
    pub fn register(
        &mut self,
        now_ms: u64,
        owner: &Owner,
        service: &ServiceKey,
        endpoint: &Endpoint,
        instance: Instance,
        healthy: bool,
    ) -> Result<(), InstanceKindMismatch> {
        self.register_forwarded(
            now_ms,
            owner,
            service,
            endpoint,
            Registration::new(instance, healthy),
        )
    }

    /// Like [`Registry::register`], for a request forwarded by another node.
    ///
    /// # Errors
    /// Same as [`Registry::register`].
    pub fn register_forwarded(
        &mut self,
        now_ms: u64,
        owner: &Owner,
        service: &ServiceKey,
        endpoint: &Endpoint,
        registration: Registration,
    ) -> Result<(), InstanceKindMismatch> {
        self.check_accepts_ephemeral(service, std::iter::once(endpoint))?;
        self.register_unchecked(now_ms, owner, service, endpoint, registration);
        Ok(())
    }

    /// Registers an instance. The caller has checked that the service accepts ephemeral instances.
    fn register_unchecked(
        &mut self,
        now_ms: u64,
        owner: &Owner,
        service: &ServiceKey,
        endpoint: &Endpoint,
        Registration {
            instance,
            healthy,
            highest_known_timestamp,
        }: Registration,
    ) {
        let body = RecordBody::Live {
            instance,
            healthy,
            settings_age_ms: 0,
            is_superseded: false,
        };
        let entry = self.instance_entry(service, endpoint);
        let highest = entry.map(InstanceEntry::highest_timestamp).unwrap_or_default();
        let wins = |record: &&Record| record.origin == self.local_origin && record.owner == *owner;
        let winner = entry.and_then(InstanceEntry::winning_record).filter(wins);
        let mut stamp_min = highest_known_timestamp;
        if *owner == Owner::Heartbeats && !self.is_single_node {
            // The client may have registered other settings meanwhile, on a node that this one cannot reach.
            stamp_min = stamp_min.max(self.clocks.records.now(now_ms));
        }
        if winner.is_some_and(|record| record.body == body && record.stamp >= stamp_min.max(highest)) {
            // The registration is unchanged, so only update the time of the last activity.
            return self.record_client_activity(now_ms, service, endpoint, owner);
        }
        if let Owner::Connection(connection) = owner
            && entry.is_some_and(|entry| self.may_have_closed_owner(entry))
        {
            self.mark_as_reconnect(connection);
        }
        self.clocks
            .records
            .observe(now_ms, Timestamp(highest_known_timestamp.0.saturating_add(1)));
        let stamp = self.clocks.records.next_timestamp(now_ms, highest);
        self.write_local_record(now_ms, service, endpoint, owner, stamp, body);
    }

    /// Replaces all instances that a connection has registered in a service with the given instances. Returns those
    /// that were removed.
    ///
    /// # Errors
    /// The service contains persistent instances; nothing is changed.
    pub fn register_instance_batch(
        &mut self,
        now_ms: u64,
        connection: &Arc<str>,
        service: &ServiceKey,
        set: Vec<(Endpoint, Instance, bool)>,
    ) -> Result<Vec<Endpoint>, InstanceKindMismatch> {
        self.check_accepts_ephemeral(service, set.iter().map(|(endpoint, ..)| endpoint))?;
        let mut gone = self.instances_of_connection(connection, service);
        if !gone.is_empty() {
            let kept: BTreeSet<&Endpoint> = set.iter().map(|(endpoint, _, _)| endpoint).collect();
            gone.retain(|before| !kept.contains(before));
        }
        for endpoint in &gone {
            self.deregister_via_grpc(now_ms, connection, service, endpoint);
        }
        let owner = Owner::Connection(Arc::clone(connection));
        for (endpoint, instance, healthy) in set {
            let registration = Registration::new(instance, healthy);
            self.register_unchecked(now_ms, &owner, service, &endpoint, registration);
        }
        Ok(gone)
    }

    /// Deregisters an instance for an HTTP client or an operator, even if only another node knows it. Registrations of
    /// open gRPC connections are kept (nacos-protocol.md, "Failure handling").
    pub fn deregister(&mut self, now_ms: u64, service: &ServiceKey, endpoint: &Endpoint) {
        self.end_registration(
            now_ms,
            service,
            endpoint,
            &Owner::Heartbeats,
            EndReason::Deregistration,
        );
    }

    /// Handles a heartbeat. `full` is the instance described by a full heartbeat; a light heartbeat has no description.
    pub fn heartbeat(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
        full: Option<Instance>,
    ) -> HeartbeatResult {
        let known = self.services.get(service);
        let entry = known.and_then(|known| known.entries.get(endpoint));
        let newest = entry.and_then(InstanceEntry::heartbeat_record);
        let live = newest.filter(|record| record.is_live());
        let settings = entry.and_then(InstanceEntry::latest_http_settings);
        let Some((record, (instance, registered))) = live.zip(settings) else {
            let Some(instance) = full else {
                return HeartbeatResult::Unknown;
            };
            let response = accepted_heartbeat_result(&instance);
            if !newest.is_some_and(|tombstone| tombstone.holds_off_heartbeats(now_ms)) {
                let registration = Registration::new(instance, true);
                self.register_unchecked(now_ms, &Owner::Heartbeats, service, endpoint, registration);
            }
            return response;
        };
        let effective = known.map(|known| known.overlay.effective_instance(endpoint, instance));
        let response = accepted_heartbeat_result(effective.as_deref().unwrap_or(instance));
        let stays_below = is_bug_enabled(RegistryBug::HeartbeatRenewsHiddenRecord)
            && self.local_record(service, endpoint, &Owner::Heartbeats).is_some();
        let is_own = record.origin == self.local_origin || stays_below;
        let is_healthy = matches!(record.body, RecordBody::Live { healthy: true, .. })
            || is_bug_enabled(RegistryBug::UnhealthyAfterHeartbeat);
        let has_latest_settings = record.settings().is_some_and(|(_, at)| at == registered);
        if is_own && is_healthy && has_latest_settings && !record.is_exempt {
            self.record_client_activity(now_ms, service, endpoint, &Owner::Heartbeats);
            return response;
        }
        let instance = Arc::clone(instance);
        let stamp = self.superseding_timestamp(now_ms, service, endpoint);
        let age_ms = stamp.0.saturating_sub(registered.0);
        let body = RecordBody::Live {
            instance,
            healthy: true,
            settings_age_ms: u32::try_from(age_ms).unwrap_or(u32::MAX),
            is_superseded: false,
        };
        self.write_local_record(now_ms, service, endpoint, &Owner::Heartbeats, stamp, body);
        response
    }

    /// Removes all instances that a closed connection had registered, unless its client may be reconnecting.
    pub fn disconnect(&mut self, now_ms: u64, connection: &Arc<str>) {
        self.on_client_disconnected(now_ms, connection);
        if !self.retain_if_reconnecting(now_ms, connection) {
            let _all = self.disconnect_incrementally(now_ms, connection, usize::MAX);
        }
    }

    /// Removes at most `count_max` instances of a closed connection. Returns true if more remain.
    pub fn disconnect_incrementally(&mut self, now_ms: u64, connection: &Arc<str>, count_max: usize) -> bool {
        let Some(kept) = self.connections.get(connection) else {
            return false;
        };
        let owner = Owner::Connection(Arc::clone(connection));
        let ids: Vec<RecordId> = kept.iter().take(count_max).copied().collect();
        let more = ids.len() < kept.len();
        if !more {
            self.connections.remove(connection);
        }
        for id in ids {
            if let Some(RecordKey {
                service, endpoint, ..
            }) = self.own.get(id).cloned()
            {
                self.end_registration(now_ms, &service, &endpoint, &owner, EndReason::OwnerGone);
            }
        }
        more
    }
}

impl Record {
    /// Whether this is the tombstone of a deregistration whose client may still have a heartbeat in flight.
    pub(super) fn holds_off_heartbeats(&self, now_ms: u64) -> bool {
        self.ends_heartbeats() && now_ms < self.last_activity_ms + HEARTBEAT_HOLDOFF_MS
    }
}

fn accepted_heartbeat_result(instance: &Instance) -> HeartbeatResult {
    HeartbeatResult::Accepted {
        interval_ms: instance.heartbeat_interval_ms().unwrap_or(HEARTBEAT_INTERVAL_MS),
    }
}
