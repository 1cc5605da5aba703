//! Keeps the instances of closed connections as placeholders, while their clients reconnect.
//!
//! The caller decides when to release the records that it has [retained](Registry::retain_connection_instances). Those
//! of a client that was [asked to move](Registry::retain_moved_instances) are released by a timer.
//!
//! A retained record is dropped after any node reports a newer record of the instance, usually because the client has
//! registered it again. So is a record that this node has adopted from a lost node (`adoption`). A record that was
//! already there long before the connection closed belongs to another worker, so the retained record is put above it.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::adoption::{ADOPTION_BATCH_SIZE, RECONNECT_WINDOW_MS};
use super::early_closes::UncheckedConnection;
use super::injected_bugs::{RegistryBug, is_bug_enabled};
use super::record::{Owner, Record, RecordBody, RecordKey};
use super::registry::Registry;
use super::service::InstanceEntry;
use super::timestamp::Timestamp;

/// How long an instance record adopted from a failed node is kept after another node reports a newer one, in
/// milliseconds. Otherwise peers could receive the removal before the newer record, and show no instance in between.
const SUPERSEDED_GRACE_MS: u64 = 2_000;
/// Time for which a newer record must have existed beside an open connection to count as that of another worker, in
/// milliseconds. An SDK closes its old connection before it registers on the new one.
const OTHER_OWNER_AGE_MIN_MS: u64 = 2_000;
/// Interval between scans for expired adopted instance records, in milliseconds.
const SWEEP_INTERVAL_MS: u64 = 1_000;
/// Time that a recovered node needs to resend its instance records after it was considered lost, in
/// milliseconds.
pub(super) const RECOVERY_RESYNC_MS: u64 = 10_000;

/// Reconnecting clients and the instance records that are kept for them.
#[derive(Debug, Default)]
pub(super) struct ReconnectTracker {
    /// Closed connections of this node whose instance records are retained.
    retained: HashSet<Arc<str>>,
    /// The retained connections whose clients were asked to move.
    moved: HashMap<Arc<str>, MovedConnection>,
    /// The retained connections whose clients may have exited.
    pub(super) unchecked: BTreeMap<Arc<str>, UncheckedConnection>,
    /// Instances for which another node has reported a newer record, with the time at which their adopted records are
    /// dropped.
    superseded: HashMap<(ServiceKey, Endpoint), u64>,
    swept_ms: u64,
}

/// The timer for the instances of a client that was asked to move.
#[derive(Debug)]
struct MovedConnection {
    due_ms: u64,
    /// For how long this node has been isolated since, and so could not see the client register elsewhere.
    suspended_ms: u64,
    /// Whether a peer has shown that the client could reach a majority meanwhile, so the suspension does not count.
    was_majority_reachable: bool,
}

impl Registry {
    /// Returns the number of connections whose instances this node keeps for reconnecting clients.
    pub fn adopted_connection_count(&self) -> usize {
        self.adoptions.connections.len() + self.reconnecting.retained.len()
    }

    /// Retains the instances of a closed connection until each is registered again or
    /// [`Registry::remove_retained_instance_batch`] is called.
    pub fn retain_connection_instances(&mut self, now_ms: u64, connection: &Arc<str>) {
        self.raise_above_other_owners(now_ms, connection);
        self.retain_records(now_ms, connection);
    }

    /// Retains the instances of a client that left on request, until each is registered again or this node has been
    /// connected to a majority for `RECONNECT_WINDOW_MS`.
    pub fn retain_moved_instances(&mut self, now_ms: u64, connection: &Arc<str>) {
        self.raise_above_other_owners(now_ms, connection);
        self.retain_for_reconnect_window(now_ms, connection);
    }

    pub(super) fn retain_for_reconnect_window(&mut self, now_ms: u64, connection: &Arc<str>) {
        if self.connections.contains_key(connection) {
            self.retain_records(now_ms, connection);
            let moved = MovedConnection {
                due_ms: now_ms + RECONNECT_WINDOW_MS,
                suspended_ms: 0,
                was_majority_reachable: false,
            };
            self.reconnecting.moved.insert(Arc::clone(connection), moved);
        }
    }

    fn retain_records(&mut self, now_ms: u64, connection: &Arc<str>) {
        if !self.connections.contains_key(connection) {
            return;
        }
        self.reconnecting.retained.insert(Arc::clone(connection));
        // The client may have re-registered before its old connection was detected as closed.
        for key in self.first_record_keys(connection) {
            self.supersede_retained_record(now_ms, &key.service, &key.endpoint);
        }
    }

    /// Makes the records of a closed connection newer than the equal records of other workers, so that they stay if those
    /// workers exit.
    fn raise_above_other_owners(&mut self, now_ms: u64, connection: &Arc<str>) {
        for key in self.first_record_keys(connection) {
            if let Some(entry) = self.instance_entry(&key.service, &key.endpoint)
                && let Some(own) = entry.record(self.local_origin, &key.owner)
                && let Some(winner) = entry.winning_record()
                && winner.owner != Owner::Heartbeats
                && winner.owner != key.owner
                && winner.body == own.body
                && winner.last_activity_ms + OTHER_OWNER_AGE_MIN_MS <= now_ms
                && (self.is_isolated || !self.is_placeholder(winner))
            {
                let stamp = Timestamp(entry.highest_timestamp().0.saturating_add(1));
                let body = own.body.clone();
                self.write_local_record(now_ms, &key.service, &key.endpoint, &key.owner, stamp, body);
            }
        }
    }

    fn first_record_keys(&self, connection: &str) -> Vec<RecordKey> {
        let ids = self.connections.get(connection).into_iter().flatten();
        let keys = ids.take(ADOPTION_BATCH_SIZE).filter_map(|id| self.own.get(*id));
        keys.cloned().collect()
    }

    /// Drops all retained records whose clients have registered elsewhere, without their usual delay. Once this node is
    /// gone, they would last for the grace period.
    pub(crate) fn drop_superseded_records_now(&mut self, now_ms: u64) {
        for (service, endpoint) in std::mem::take(&mut self.reconnecting.superseded).into_keys() {
            self.remove_superseded_records(now_ms, &service, &endpoint);
        }
    }

    /// Releases what this node has kept only because it was isolated. A peer that `has_dropped` the records of this node
    /// had a majority, which moved clients could reach.
    pub(crate) fn on_peer_connected(&mut self, now_ms: u64, has_dropped: bool) {
        self.discard_isolated_timeouts(now_ms);
        if !has_dropped {
            return;
        }
        let all_moved = &mut self.reconnecting.moved;
        all_moved
            .values_mut()
            .for_each(|moved| moved.was_majority_reachable = true);
        let overdue = all_moved.extract_if(|_, moved| moved.due_ms <= now_ms);
        for (id, _) in Vec::from_iter(overdue) {
            while self.remove_retained_instance_batch(now_ms, &id) {}
        }
    }

    fn expire_moved_instances(&mut self, now_ms: u64, elapsed_ms: u64) {
        let mut expired = Vec::new();
        for (id, moved) in &mut self.reconnecting.moved {
            if self.is_isolated && !is_bug_enabled(RegistryBug::TimersRunWhileIsolated) {
                moved.suspended_ms += elapsed_ms;
            }
            let is_empty = self.connections.get(id).is_none_or(|records| records.is_empty());
            let extension_ms = if moved.was_majority_reachable {
                0
            } else {
                moved.suspended_ms
            };
            if is_empty || moved.due_ms + extension_ms <= now_ms {
                expired.push(Arc::clone(id));
            }
        }
        for id in expired.into_iter().take(ADOPTION_BATCH_SIZE) {
            if self.remove_retained_instance_batch(now_ms, &id) {
                return;
            }
            self.reconnecting.moved.remove(&id);
        }
    }

    /// Removes one batch of the instances retained for a closed connection. Returns true if more remain.
    pub fn remove_retained_instance_batch(&mut self, now_ms: u64, connection: &Arc<str>) -> bool {
        let has_more = self.disconnect_incrementally(now_ms, connection, ADOPTION_BATCH_SIZE);
        if !has_more {
            self.reconnecting.retained.remove(connection);
            self.reconnecting.unchecked.remove(connection);
        }
        has_more
    }

    /// True if an instance is listed only because this node retains it for a closed connection.
    pub fn is_instance_retained(&self, service: &ServiceKey, endpoint: &Endpoint) -> bool {
        let winner = self
            .instance_entry(service, endpoint)
            .and_then(InstanceEntry::winning_record);
        winner.is_some_and(
            |record| matches!(&record.owner, Owner::Connection(id) if self.reconnecting.retained.contains(id)),
        )
    }

    /// Drops the placeholders of this node whose clients have registered again or are no longer expected.
    pub(super) fn expire_placeholders(&mut self, now_ms: u64) {
        if now_ms < self.reconnecting.swept_ms + SWEEP_INTERVAL_MS {
            return;
        }
        let elapsed_ms = now_ms - std::mem::replace(&mut self.reconnecting.swept_ms, now_ms);
        self.expire_moved_instances(now_ms, elapsed_ms);
        self.drop_superseded_records(now_ms);
        self.release_adopted_connections(now_ms);
        self.review_exemptions(now_ms);
    }

    /// Whether this node keeps the instance record for a reconnecting client.
    pub(super) fn is_retained_for_reconnect(&self, record: &Record) -> bool {
        let Owner::Connection(id) = &record.owner else {
            return false;
        };
        record.origin == self.local_origin
            && (self.adoptions.connections.contains_key(id) || self.reconnecting.retained.contains(id))
    }

    /// Drops an instance record kept for a reconnecting client, after any node has reported a newer record of the
    /// instance.
    pub(super) fn supersede_retained_record(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) {
        if self.adoptions.connections.is_empty() && self.reconnecting.retained.is_empty() {
            return;
        }
        let (old, is_final) = self.superseded_record_owners(service, endpoint);
        if is_final {
            for owner in old {
                self.remove_local_record(now_ms, service, endpoint, &owner);
            }
        } else if !old.is_empty() {
            let place = (service.clone(), endpoint.clone());
            let due_ms = now_ms + SUPERSEDED_GRACE_MS;
            self.reconnecting.superseded.entry(place).or_insert(due_ms);
            for owner in old {
                self.mark_as_superseded(now_ms, service, endpoint, &owner);
            }
        }
    }

    /// If this node is lost before it has removed the record, its peers must not take it for that of another worker.
    fn mark_as_superseded(&mut self, now_ms: u64, service: &ServiceKey, endpoint: &Endpoint, owner: &Owner) {
        let record = self.local_record(service, endpoint, owner);
        let Some(record) = record.filter(|record| !record.is_superseded()) else {
            return;
        };
        let stamp = record.stamp;
        let mut body = record.body.clone();
        if let RecordBody::Live { is_superseded, .. } = &mut body
            && !is_bug_enabled(RegistryBug::SupersededRecordNotMarked)
        {
            *is_superseded = true;
            self.write_local_record(now_ms, service, endpoint, owner, stamp, body);
        }
    }

    fn drop_superseded_records(&mut self, now_ms: u64) {
        // After an outage, links return one by one. The last member would receive the removal before the newer record.
        if self.has_missed_member_within(now_ms, RECOVERY_RESYNC_MS)
            && self
                .reconnecting
                .moved
                .values()
                .any(|moved| moved.suspended_ms > 0)
        {
            return;
        }
        let due = self
            .reconnecting
            .superseded
            .extract_if(|_, due_ms| *due_ms <= now_ms);
        let due: Vec<_> = due.take(ADOPTION_BATCH_SIZE).map(|(place, _)| place).collect();
        for (service, endpoint) in due {
            self.remove_superseded_records(now_ms, &service, &endpoint);
        }
    }

    fn remove_superseded_records(&mut self, now_ms: u64, service: &ServiceKey, endpoint: &Endpoint) {
        for owner in self.superseded_record_owners(service, endpoint).0 {
            self.remove_local_record(now_ms, service, endpoint, &owner);
        }
    }

    /// Returns the owners of the retained records of an instance that are older than its newest record, and
    /// whether they can be removed immediately. They can if the newest record is a tombstone, or if this node owns it:
    /// peers then receive it before the removal.
    fn superseded_record_owners(&self, service: &ServiceKey, endpoint: &Endpoint) -> (Vec<Owner>, bool) {
        let Some(entry) = self.instance_entry(service, endpoint) else {
            return (Vec::new(), false);
        };
        let newest: Timestamp = entry.highest_timestamp();
        let is_final = |record: &Record| {
            record.stamp == newest && (record.origin == self.local_origin || !record.is_live())
        };
        let kept = entry
            .records
            .iter()
            .filter(|record| self.is_retained_for_reconnect(record));
        let old = kept.filter(|record| record.stamp < newest);
        let owners = old.map(|record| record.owner.clone()).collect();
        (owners, entry.records.iter().any(is_final))
    }
}
