//! Decides what remains of an instance when one of its registrations ends.
//!
//! An instance can have several records: its client has moved to another node, or several workers share an address.
//! SDKs send no identity, so these cases look alike. They differ in whether the other record has a *keeper*: a reachable
//! node that will notice when the record's client is gone. A record without a keeper is a *placeholder*.
//!
//! 1. **A placeholder that was replaced never returns.** A registration that ends leaves a tombstone above the older
//!    records, whether it ends by a deregistration, an exit or a timeout.
//! 2. **One owner does not hide another.** A listed record with a keeper is exempt from that tombstone. Its node probes
//!    the connection, or waits for the next heartbeat, and then writes the record again above the tombstone. If the
//!    record loses its keeper before that, the exemption ends.
//! 3. **A placeholder of another owner stays.** If its node had acknowledged the ending record before it was lost, both
//!    connections were open at the same time. The tombstone is then placed below that placeholder. A node that knows
//!    that its connection has closed marks the record as superseded before it acknowledges the newer one.
//!
//! A record that arrives after the tombstone is not exempt. Otherwise, a node that returns from a partition would list
//! the providers that have exited meanwhile.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::expiry::TOMBSTONE_LIFETIME_MAX_MS;
use super::injected_bugs::{RegistryBug, is_bug_enabled};
use super::instance::DELETE_TIMEOUT_MS;
use super::reconnecting_clients::RECOVERY_RESYNC_MS;
use super::record::{Origin, Owner, Record, RecordBody};
use super::registry::{HEARTBEAT_HOLDOFF_MS, Registry, RegistryEvent};
use super::service::InstanceEntry;
use super::timestamp::Timestamp;

/// How long a tombstone is kept beyond the delete timeout of the instance that it hides, in milliseconds.
const TOMBSTONE_TTL_MARGIN_MS: u64 = 60_000;
/// Above this number of tombstones, none is written for a record that this node does not know. Otherwise a client
/// could exhaust memory by deregistering arbitrary names.
const UNKNOWN_INSTANCE_TOMBSTONES_MAX: usize = 10_000;

/// The reason why a registration ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EndReason {
    /// A client or an operator has asked for it.
    Deregistration,
    /// The connection has closed, or the heartbeats have stopped.
    OwnerGone,
}

/// The place of a new tombstone among the records of an instance.
enum TombstonePosition {
    /// Above all registrations so far.
    Newest,
    /// At an earlier timestamp, because the client may since have registered on another node.
    At(Timestamp),
}

impl TombstonePosition {
    /// Lowers the position, so that it does not hide the record with this timestamp.
    fn below(self, spared: Option<Timestamp>) -> TombstonePosition {
        let Some(spared) = spared else {
            return self;
        };
        let highest = Timestamp(spared.0.saturating_sub(1));
        match self {
            TombstonePosition::Newest => TombstonePosition::At(highest),
            TombstonePosition::At(stamp) => TombstonePosition::At(stamp.min(highest)),
        }
    }
}

impl Registry {
    /// Sets the runs of other nodes that this node can reach, directly or through a peer.
    pub(crate) fn set_reachable_origins(&mut self, now_ms: u64, origins: &BTreeSet<Origin>) {
        if self.reachable_origins != *origins {
            self.reachable_origins.clone_from(origins);
            self.review_exemptions(now_ms);
        }
    }

    /// Whether a registration is kept only because its client may return.
    pub(super) fn is_placeholder(&self, record: &Record) -> bool {
        if record.origin == self.local_origin {
            return self.is_retained_for_reconnect(record);
        }
        record.is_superseded() || !self.reachable_origins.contains(&record.origin)
    }

    /// Ends the registration of an owner on this node. The owner need not have a record here.
    pub(super) fn end_registration(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
        owner: &Owner,
        reason: EndReason,
    ) {
        let unknown = InstanceEntry::default();
        let entry = self.instance_entry(service, endpoint).unwrap_or(&unknown);
        let has_record = self.live_record_of(entry, owner).is_some();
        let is_shared = entry.records.len() > usize::from(has_record);
        let is_http = *owner == Owner::Heartbeats;
        let is_deregistration = reason == EndReason::Deregistration;
        let position = self
            .tombstone_position(now_ms, entry, owner, reason)
            .map(|position| position.below(self.oldest_placeholder_of_other_owner(entry, owner)));
        let leaves_tombstone = position.is_some();

        // IMPORTANT: the tombstone comes first, so that this node lists no placeholder between the two changes.
        if let Some(position) = position {
            let tombstone = RecordBody::Tombstone {
                keep_ms: self.tombstone_retention_ms(entry),
                ends_heartbeats: is_http && is_deregistration,
            };
            let stamp = match position {
                TombstonePosition::Newest => self.superseding_timestamp(now_ms, service, endpoint),
                TombstonePosition::At(stamp) => stamp,
            };
            self.exempt_other_owners(service, endpoint, stamp, &tombstone);
            self.write_local_record(now_ms, service, endpoint, &Owner::Heartbeats, stamp, tombstone);
        }
        // A tombstone takes the place of the HTTP record.
        if has_record && !(is_http && leaves_tombstone) {
            self.remove_local_record(now_ms, service, endpoint, owner);
        }
        // An earlier connection of the same client may be half-open.
        if is_shared && (leaves_tombstone || (is_deregistration && !is_http)) {
            self.probe_connections(service, endpoint, Timestamp(u64::MAX));
        }
    }

    /// Ends the placeholder with this timestamp, and all older ones, because their client has exited.
    pub(super) fn hide_placeholder(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
        stamp: Timestamp,
    ) {
        let Some(entry) = self.instance_entry(service, endpoint) else {
            return;
        };
        let tombstone = RecordBody::Tombstone {
            keep_ms: self.tombstone_retention_ms(entry),
            ends_heartbeats: false,
        };
        let above = Timestamp(stamp.0.saturating_add(1));
        self.write_local_record(now_ms, service, endpoint, &Owner::Heartbeats, above, tombstone);
    }

    /// Decides whether the end of a registration leaves a tombstone, and where.
    fn tombstone_position(
        &self,
        now_ms: u64,
        entry: &InstanceEntry,
        owner: &Owner,
        reason: EndReason,
    ) -> Option<TombstonePosition> {
        if self.leaves_tombstone_to_own_client(entry, owner) || is_bug_enabled(RegistryBug::NoTombstone) {
            return None;
        }
        match (reason, owner) {
            (EndReason::Deregistration, Owner::Heartbeats) => self
                .http_deregistration_needs_tombstone(entry)
                .then_some(TombstonePosition::Newest),
            (EndReason::Deregistration, Owner::Connection(_)) => self
                .grpc_deregistration_needs_tombstone(entry, owner)
                .then_some(TombstonePosition::Newest),
            (EndReason::OwnerGone, _) => self
                .tombstone_stamp_for_gone_owner(now_ms, entry, owner)
                .map(TombstonePosition::At),
        }
    }

    /// The registration of an owner on this node.
    fn live_record_of<'a>(&self, entry: &'a InstanceEntry, owner: &Owner) -> Option<&'a Record> {
        let record = entry.record(self.local_origin, owner);
        record.filter(|record| record.is_live())
    }

    /// All registrations of an instance, except that of this owner on this node.
    fn other_live_records<'a>(
        &'a self,
        entry: &'a InstanceEntry,
        owner: &'a Owner,
    ) -> impl Iterator<Item = &'a Record> {
        let is_own = move |record: &Record| record.origin == self.local_origin && record.owner == *owner;
        entry
            .records
            .iter()
            .filter(move |record| record.is_live() && !is_own(record))
    }

    /// Whether another client of this node will leave the tombstone when its own registration ends.
    fn leaves_tombstone_to_own_client(&self, entry: &InstanceEntry, owner: &Owner) -> bool {
        let others = || self.other_live_records(entry, owner);
        let is_local = |record: &Record| record.origin == self.local_origin;

        // A tombstone would take the place of this node's HTTP record.
        if others().any(|record| is_local(record) && record.owner == Owner::Heartbeats) {
            return true;
        }
        let is_own_client = |record: &Record| is_local(record) && !self.is_placeholder(record);
        others().next().is_some() && others().all(is_own_client)
    }

    fn has_tombstone_capacity(&self) -> bool {
        self.tombstones < UNKNOWN_INSTANCE_TOMBSTONES_MAX
    }

    /// An HTTP deregistration also counts for an unknown instance, because a record may still be on its way here.
    fn http_deregistration_needs_tombstone(&self, entry: &InstanceEntry) -> bool {
        let is_known = entry.records.iter().any(Record::is_live);
        let is_repeated = entry.winning_record().is_some_and(Record::ends_heartbeats);
        is_known || (self.has_tombstone_capacity() && !is_repeated)
    }

    fn grpc_deregistration_needs_tombstone(&self, entry: &InstanceEntry, owner: &Owner) -> bool {
        let mut others = self.other_live_records(entry, owner);
        match self.live_record_of(entry, owner) {
            // A newer record is not this connection's to end.
            Some(ending) => others.all(|other| other.stamp <= ending.stamp),
            // Without a record of its own, the connection means that of its predecessor.
            None => others.next().is_some(),
        }
    }

    /// The tombstone after an exit or a timeout. It hides only the records that the ending one has replaced.
    fn tombstone_stamp_for_gone_owner(
        &self,
        now_ms: u64,
        entry: &InstanceEntry,
        owner: &Owner,
    ) -> Option<Timestamp> {
        let ending = self.live_record_of(entry, owner)?;
        if is_bug_enabled(RegistryBug::PlaceholderReturns) || ending.stamp < entry.highest_timestamp() {
            return None;
        }

        // Adopted copies of the ending record have its timestamp, and are not replaced by it.
        let below_ending = Timestamp(ending.stamp.0.saturating_sub(1));
        let other_stamps = self.other_live_records(entry, owner).map(|record| record.stamp);
        let newest_replaced = other_stamps.filter(|stamp| *stamp < ending.stamp).max();
        if let Some(replaced) = newest_replaced {
            return Some(below_ending.max(Timestamp(replaced.0 + 1)));
        }

        let is_needed = self.has_tombstone_capacity() && self.may_peer_have_placeholder(now_ms, owner);
        is_needed.then_some(below_ending)
    }

    /// The lowest timestamp among the placeholders whose connections were open at the same time as this owner's.
    fn oldest_placeholder_of_other_owner(&self, entry: &InstanceEntry, owner: &Owner) -> Option<Timestamp> {
        if *owner == Owner::Heartbeats || is_bug_enabled(RegistryBug::ExitHidesReconnectingOwner) {
            return None;
        }
        let ending = entry.record(self.local_origin, owner)?;
        let has_seen_ending = |record: &&Record| {
            let replica = self.replicas.get(&record.origin);
            replica.is_some_and(|replica| ending.revision <= replica.acknowledged)
        };
        entry
            .unhidden_records()
            .filter(|record| record.owner != Owner::Heartbeats && record.owner != *owner)
            .filter(|record| self.is_placeholder(record) && entry.may_list_instead(record))
            .filter(|record| !record.is_superseded())
            .filter(has_seen_ending)
            .map(|record| record.stamp)
            .min()
    }

    /// Whether a peer may have an earlier record of this owner's client, although this node has none.
    fn may_peer_have_placeholder(&self, now_ms: u64, owner: &Owner) -> bool {
        // The grace period of a lost run does not end at the same moment on all nodes.
        let has_just_dropped = self
            .dropped_run_ms
            .is_some_and(|at_ms| now_ms < at_ms + RECOVERY_RESYNC_MS);
        // An unreachable member may keep the client's earlier connection.
        let has_missed_member = self.has_missed_member_within(now_ms, RECOVERY_RESYNC_MS);
        (has_just_dropped && !self.is_single_node) || (has_missed_member && *owner != Owner::Heartbeats)
    }

    fn tombstone_retention_ms(&self, entry: &InstanceEntry) -> u64 {
        if is_bug_enabled(RegistryBug::TombstoneForgotten) {
            return 2_000;
        }
        // On a single node, the tombstone only has to block heartbeats that are already in flight.
        if self.is_single_node {
            return HEARTBEAT_HOLDOFF_MS;
        }
        let registered = entry.records.iter().filter_map(Record::settings);
        let longest_ms = registered.map(|(instance, _)| instance.delete_timeout_ms()).max();
        (longest_ms.unwrap_or(DELETE_TIMEOUT_MS) + TOMBSTONE_TTL_MARGIN_MS).min(TOMBSTONE_LIFETIME_MAX_MS)
    }

    /// Exempts the listed records that have a keeper from a tombstone. Must be called before the tombstone is stored.
    pub(super) fn exempt_other_owners(
        &mut self,
        service: &ServiceKey,
        endpoint: &Endpoint,
        stamp: Timestamp,
        tombstone: &RecordBody,
    ) {
        let RecordBody::Tombstone { ends_heartbeats, .. } = *tombstone else {
            return;
        };
        let Some(entry) = self.instance_entry(service, endpoint) else {
            return;
        };
        let exempt: Vec<(Origin, Owner)> = entry
            .unhidden_records()
            .filter(|record| entry.may_list_instead(record) || record.owner == Owner::Heartbeats)
            .filter(|record| record.stamp <= stamp && !self.is_placeholder(record))
            .filter(|record| !(ends_heartbeats && record.owner == Owner::Heartbeats))
            .map(|record| (record.origin, record.owner.clone()))
            .collect();
        if exempt.is_empty() || is_bug_enabled(RegistryBug::TombstoneHidesOwners) {
            return;
        }
        self.exempt_instances.insert((service.clone(), endpoint.clone()));
        // The records are listed already, so consumers see no change.
        if let Some(entry) = self.instance_entry_mut(service, endpoint) {
            entry.set_exempt(&exempt, true);
        }
    }

    /// Ends the exemptions of records that have lost their keeper, or that no longer need one.
    pub(super) fn review_exemptions(&mut self, now_ms: u64) {
        for (service, endpoint) in std::mem::take(&mut self.exempt_instances) {
            let Some(entry) = self.instance_entry(&service, &endpoint) else {
                continue;
            };
            let exempt = entry.records.iter().filter(|record| record.is_exempt);
            let ended: Vec<(Origin, Owner)> = exempt
                .clone()
                .filter(|record| {
                    self.is_placeholder(record) || entry.tombstones_above(record).next().is_none()
                })
                .map(|record| (record.origin, record.owner.clone()))
                .collect();
            let has_more = exempt.count() > ended.len();
            if !ended.is_empty() {
                self.update_instance_entry(now_ms, &service, &endpoint, Timestamp::default(), |entry| {
                    entry.set_exempt(&ended, false);
                });
            }
            if has_more {
                self.exempt_instances.insert((service, endpoint));
            }
        }
    }

    /// Asks for proof that the connections of this node are alive that registered an instance no later than `until`.
    pub(super) fn probe_connections(&mut self, service: &ServiceKey, endpoint: &Endpoint, until: Timestamp) {
        let Some(entry) = self
            .services
            .get(service)
            .and_then(|service| service.entries.get(endpoint))
        else {
            return;
        };
        for record in &entry.records {
            if record.origin == self.local_origin
                && record.stamp <= until
                && !self.is_placeholder(record)
                && let Owner::Connection(id) = &record.owner
            {
                self.events.push(RegistryEvent::ProbeConnection(Arc::clone(id)));
            }
        }
    }

    /// Writes the records of a connection again above any newer tombstones. Call this after the client has proved that
    /// it is alive.
    pub fn confirm_registrations(&mut self, now_ms: u64, connection: &Arc<str>) {
        let owner = Owner::Connection(Arc::clone(connection));
        for id in self.connections.get(connection).cloned().unwrap_or_default() {
            if let Some(key) = self.own.get(id).cloned()
                && let Some(entry) = self.instance_entry(&key.service, &key.endpoint)
                && let Some(record) = entry.record(self.local_origin, &owner)
                && let Some(newest) = entry
                    .tombstones_above(record)
                    .map(|tombstone| tombstone.stamp)
                    .max()
            {
                // The current time would override what another owner has registered since the tombstone.
                let stamp = Timestamp(newest.0.saturating_add(1));
                let body = record.body.clone();
                self.write_local_record(now_ms, &key.service, &key.endpoint, &owner, stamp, body);
            }
        }
    }
}

impl InstanceEntry {
    /// Whether a record may take the place of the winning one. A provider that has disabled itself must not be enabled
    /// by the record of its own half-open connection.
    fn may_list_instead(&self, record: &Record) -> bool {
        let is_enabled = |record: &Record| record.settings().is_some_and(|(instance, _)| instance.enabled);
        !is_enabled(record) || self.winning_record().is_some_and(is_enabled)
    }

    fn set_exempt(&mut self, records: &[(Origin, Owner)], is_exempt: bool) {
        for (origin, owner) in records {
            if let Some(record) = self.record_mut(*origin, owner) {
                record.is_exempt = is_exempt;
            }
        }
    }

    /// Whether a record of the given node is exempt from a tombstone.
    #[cfg(test)]
    pub(crate) fn has_exempt_record_from(&self, node: u64) -> bool {
        self.records
            .iter()
            .any(|record| record.is_exempt && record.origin.node == node)
    }
}
