//! Keeps the instances of clients that reconnect after their node was lost.
//!
//! The instance records of a failed node are kept for a grace period and then dropped. Some SDKs take longer to
//! re-register: some check for state to restore only every 30 s, and others first restore all subscriptions one by one.
//! Their instances must stay visible during that time, so the node to which such a client reconnects adopts its
//! records.
//!
//! 1. *Matching.* A record identifies its client by a connection ID, `<ms>_<address>_<port>`. Only the address survives
//!    a reconnect, so the records of all clients at an address are kept while any of them is reconnecting.
//! 2. *Reconnect window.* A client counts as reconnecting for [`RECONNECT_WINDOW_MS`] after it connects. Each
//!    subscription or registration shows that it is still restoring its state, and extends the window to at least
//!    [`RESUBSCRIBE_GAP_MAX_MS`] from then.
//! 3. *Adoption.* Shortly before the grace period ends, the node copies the failed node's records of
//!    reconnecting clients into its own records, which are replicated as usual. Adopted records keep their
//!    timestamps, so consumers see no change, and any later report from the client has a higher timestamp and
//!    overrides them.
//! 4. *Release.* An adopted record is dropped after any node reports a newer record of the instance, usually because
//!    the client re-registered it. All adopted records for an address are dropped when no client at that address is
//!    reconnecting, and at the latest after [`RECONNECT_RETENTION_MAX_MS`].
//!
//! The node can also [hold](Registry::retain_connection_instances) the instance records of one of its own closed
//! connections. Newer records replace them in the same way, but the caller decides when to release them. Those of a
//! client that was [asked to move](Registry::retain_moved_instances) are released by a timer.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::changes::BUCKET_COUNT;
use super::injected_bugs::{Bug, is_bug_enabled};
use super::record::{Origin, Owner, Record, RecordBody, RecordKey};
use super::registry::Registry;
use super::service::InstanceEntry;
use super::timestamp::Timestamp;

/// How long a client counts as reconnecting after it connects, in milliseconds. SDKs check for state to restore every 3
/// to 30 s.
const RECONNECT_WINDOW_MS: u64 = 45_000;
/// Maximum expected interval between two requests of a client that is restoring its subscriptions, in
/// milliseconds.
const RESUBSCRIBE_GAP_MAX_MS: u64 = 15_000;
/// Maximum time for which instance records are kept for reconnecting clients, in milliseconds. Together with the
/// preceding grace period, this is three minutes, as in Nacos.
const RECONNECT_RETENTION_MAX_MS: u64 = 150_000;
/// A client also counts as reconnecting if it connected up to this many milliseconds before its previous node
/// was last seen. A node that shuts down disconnects its clients first.
const EARLY_RECONNECT_WINDOW_MS: u64 = 10_000;
/// How long an instance record adopted from a failed node is kept after another node reports a newer one, in
/// milliseconds. Otherwise peers could receive the removal before the newer record, and show no instance in between.
const SUPERSEDED_GRACE_MS: u64 = 2_000;
/// Interval between scans for expired adopted instance records, in milliseconds.
const SWEEP_INTERVAL_MS: u64 = 1_000;
/// Maximum number of instance entries scanned per acquisition of the registry lock. Each takes about 0.1 µs.
const SCAN_BATCH_SIZE: usize = 20_000;
/// Maximum number of instance records that are adopted or dropped in one call. Each takes about 3 µs.
const ADOPTION_BATCH_SIZE: usize = 1_000;
/// When the registry is at its memory limit, a node that owns this many instance records adopts no more, to
/// leave space for its own clients.
const ADOPTION_LOCAL_RECORDS_MAX: usize = 500_000;
/// Time that a recovered node needs to resend its instance records after it was considered lost, in
/// milliseconds.
const RECOVERY_RESYNC_MS: u64 = 10_000;

/// Reconnecting clients and the instance records that are kept for them.
#[derive(Debug, Default)]
pub(super) struct ReconnectTracker {
    /// Addresses from which clients have connected recently.
    addresses: HashMap<Box<str>, ReconnectWindow>,
    /// Total number of client connections opened so far. If it has changed since the instance records of a failed node
    /// were scanned, they must be scanned again.
    connect_count: u64,
    /// Connections of failed nodes whose instances this node keeps until their clients re-register.
    adopted: HashMap<Arc<str>, AdoptedConnection>,
    /// Closed connections of this node whose instance records are retained.
    retained: HashSet<Arc<str>>,
    /// The retained connections whose clients were asked to move.
    moved: HashMap<Arc<str>, MovedConnection>,
    /// Progress of the scan through the instance records of each failed node.
    scans: HashMap<Origin, FailedNodeScanProgress>,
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

/// The period during which the clients at one IP address count as reconnecting.
#[derive(Debug)]
struct ReconnectWindow {
    /// Monotonic time of the latest connection, in milliseconds.
    connected_ms: u64,
    /// Monotonic time at which the reconnect window ends, in milliseconds.
    until_ms: u64,
}

/// The instances of a connection to a failed node, kept by this node until the client re-registers.
#[derive(Debug)]
struct AdoptedConnection {
    /// The unreachable node that owned the instance records.
    lost: Origin,
    /// Monotonic deadline for dropping the instance records, in milliseconds.
    until_ms: u64,
}

/// Progress of a scan through the instance records of an unreachable node.
#[derive(Debug)]
struct FailedNodeScanProgress {
    bucket: usize,
    /// Value of [`ReconnectTracker::connect_count`] when the scan started.
    connect_count: u64,
}

fn address_from_connection_id(connection: &str) -> Option<&str> {
    let (_, rest) = connection.split_once('_')?;
    Some(rest.rsplit_once('_')?.0)
}

impl Registry {
    /// Records that a client has connected, possibly after losing its previous node.
    pub fn on_client_connected(&mut self, now_ms: u64, connection: &str) {
        let Some(address) = address_from_connection_id(connection) else {
            return;
        };
        self.reconnecting.connect_count += 1;
        let until_ms = now_ms + RECONNECT_WINDOW_MS;
        let known = ReconnectWindow {
            connected_ms: now_ms,
            until_ms,
        };
        self.reconnecting.addresses.insert(address.into(), known);
    }

    /// Records that a client has subscribed to a service or registered an instance.
    pub fn extend_reconnect_window(&mut self, now_ms: u64, connection: &str) {
        let addresses = &mut self.reconnecting.addresses;
        if let Some(known) =
            address_from_connection_id(connection).and_then(|address| addresses.get_mut(address))
        {
            known.until_ms = known.until_ms.max(now_ms + RESUBSCRIBE_GAP_MAX_MS);
        }
    }

    /// Returns the number of connections whose instances this node keeps for reconnecting clients.
    pub fn adopted_connection_count(&self) -> usize {
        self.reconnecting.adopted.len() + self.reconnecting.retained.len()
    }

    /// Retains the instances of a closed connection until each is registered again or
    /// [`Registry::remove_retained_instance_batch`] is called.
    pub fn retain_connection_instances(&mut self, now_ms: u64, connection: &Arc<str>) {
        let Some(records) = self.connections.get(connection) else {
            return;
        };
        let keys = records
            .iter()
            .take(ADOPTION_BATCH_SIZE)
            .filter_map(|id| self.own.get(*id));
        let keys: Vec<_> = keys.cloned().collect();
        self.reconnecting.retained.insert(Arc::clone(connection));
        // The client may have re-registered before its old connection was detected as closed.
        for key in keys {
            self.supersede_retained_record(now_ms, &key.service, &key.endpoint);
        }
    }

    /// Retains the instances of a client that left on request, until each is registered again or this node has been
    /// connected to a majority for `RECONNECT_WINDOW_MS`.
    pub fn retain_moved_instances(&mut self, now_ms: u64, connection: &Arc<str>) {
        if self.connections.contains_key(connection) {
            self.retain_connection_instances(now_ms, connection);
            let moved = MovedConnection {
                due_ms: now_ms + RECONNECT_WINDOW_MS,
                suspended_ms: 0,
                was_majority_reachable: false,
            };
            self.reconnecting.moved.insert(Arc::clone(connection), moved);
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
            if self.is_isolated && !is_bug_enabled(Bug::TimersRunWhileIsolated) {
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

    /// Adopts the instance records of a failed node that belong to clients reconnecting to this node.
    /// `heard_ms` is the time of the last contact with the failed node, or 0 for never. The work is
    /// incremental, so call this repeatedly until the records of the failed node are dropped.
    pub fn adopt_failed_node_instances(&mut self, now_ms: u64, lost: Origin, heard_ms: u64) {
        if is_bug_enabled(Bug::NothingTakenOver) {
            return;
        }
        let connect_count = self.reconnecting.connect_count;
        let first = FailedNodeScanProgress {
            bucket: 0,
            connect_count,
        };
        let scan = self.reconnecting.scans.entry(lost).or_insert(first);
        if scan.bucket == BUCKET_COUNT {
            if scan.connect_count == connect_count {
                return;
            }
            *scan = FailedNodeScanProgress {
                bucket: 0,
                connect_count,
            };
        }
        let mut bucket = scan.bucket;
        let mut seen = 0;
        let mut found = Vec::new();
        while bucket < BUCKET_COUNT && seen < SCAN_BATCH_SIZE && found.len() < ADOPTION_BATCH_SIZE {
            for service in self.services.services_in_bucket(bucket) {
                seen += service.entries.len();
                let entries = service.entries.iter();
                let wanted = entries.filter_map(|(endpoint, entry)| {
                    let record = self.adoptable_record(now_ms, lost, heard_ms, entry)?;
                    Some((service.key.clone(), endpoint.clone(), record.clone()))
                });
                found.extend(wanted);
            }
            bucket += 1;
        }
        if let Some(scan) = self.reconnecting.scans.get_mut(&lost) {
            scan.bucket = bucket;
        }
        let room = self.remaining_capacity(ADOPTION_LOCAL_RECORDS_MAX);
        for (service, endpoint, record) in found.into_iter().take(room) {
            if let Owner::Connection(id) = &record.owner {
                let until_ms = now_ms + RECONNECT_RETENTION_MAX_MS;
                let kept = AdoptedConnection { lost, until_ms };
                self.reconnecting.adopted.entry(Arc::clone(id)).or_insert(kept);
            }
            self.write_local_record(
                now_ms,
                &service,
                &endpoint,
                &record.owner,
                record.stamp,
                record.body,
            );
        }
    }

    /// Records that an unreachable node has recovered and will resend the instance records of its clients.
    pub fn on_node_recovered(&mut self, now_ms: u64, origin: Origin) {
        let kept = self.reconnecting.adopted.values_mut();
        for kept in kept.filter(|kept| kept.lost == origin) {
            kept.until_ms = kept.until_ms.min(now_ms + RECOVERY_RESYNC_MS);
        }
    }

    /// Returns the instance record of a failed node if it is the newest record of this instance and its client is
    /// reconnecting.
    fn adoptable_record<'a>(
        &self,
        now_ms: u64,
        lost: Origin,
        heard_ms: u64,
        entry: &'a InstanceEntry,
    ) -> Option<&'a Record> {
        // The winner can be a copy that another node has adopted. That node may release it before this one would.
        let winner = entry.winning_record()?;
        let record = entry
            .record(lost, &winner.owner)
            .filter(|record| record.stamp == winner.stamp)?;
        let (Owner::Connection(id), RecordBody::Live { .. }) = (&record.owner, &record.body) else {
            return None;
        };
        let address = self.reconnecting.addresses.get(address_from_connection_id(id)?)?;
        let comes_back =
            address.until_ms > now_ms && address.connected_ms + EARLY_RECONNECT_WINDOW_MS >= heard_ms;
        let is_new = entry.record(self.local_origin, &record.owner).is_none();
        (comes_back && is_new).then_some(record)
    }

    /// Drops the instance records adopted from failed nodes whose clients have re-registered or are no longer
    /// reconnecting.
    pub(super) fn expire_adopted_records(&mut self, now_ms: u64) {
        if now_ms < self.reconnecting.swept_ms + SWEEP_INTERVAL_MS {
            return;
        }
        let elapsed_ms = now_ms - std::mem::replace(&mut self.reconnecting.swept_ms, now_ms);
        self.expire_moved_instances(now_ms, elapsed_ms);
        self.drop_superseded_records(now_ms);
        let ReconnectTracker {
            addresses,
            adopted,
            scans,
            ..
        } = &mut self.reconnecting;
        addresses.retain(|_, address| address.until_ms > now_ms);
        scans.retain(|lost, _| self.replicas.contains_key(lost));
        let is_over = |id: &str, until_ms: u64| {
            until_ms <= now_ms
                || address_from_connection_id(id).is_none_or(|address| !addresses.contains_key(address))
        };
        let over = adopted
            .iter()
            .filter(|(id, adopted)| is_over(id, adopted.until_ms));
        let over: Vec<Arc<str>> = over
            .map(|(id, _)| Arc::clone(id))
            .take(ADOPTION_BATCH_SIZE)
            .collect();
        for id in over {
            if self.disconnect_incrementally(now_ms, &id, ADOPTION_BATCH_SIZE) {
                return;
            }
            self.reconnecting.adopted.remove(&id);
        }
    }

    /// Whether this node keeps the instance record for a reconnecting client.
    pub(super) fn is_retained_for_reconnect(&self, record: &Record) -> bool {
        let Owner::Connection(id) = &record.owner else {
            return false;
        };
        record.origin == self.local_origin
            && (self.reconnecting.adopted.contains_key(id) || self.reconnecting.retained.contains(id))
    }

    /// Drops an instance record kept for a reconnecting client, after any node has reported a newer record of the
    /// instance.
    pub(super) fn supersede_retained_record(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) {
        if self.reconnecting.adopted.is_empty() && self.reconnecting.retained.is_empty() {
            return;
        }
        let (old, is_ours) = self.superseded_record_owners(service, endpoint);
        if is_ours {
            // The old instance records can be removed immediately: peers receive the newer record first, because both
            // changes use the same stream.
            for owner in old {
                self.remove_local_record(now_ms, service, endpoint, &owner);
            }
        } else if !old.is_empty() {
            let place = (service.clone(), endpoint.clone());
            let due_ms = now_ms + SUPERSEDED_GRACE_MS;
            self.reconnecting.superseded.entry(place).or_insert(due_ms);
        }
    }

    /// Removes a replica that its node no longer has, and the retained records that only this replica has superseded.
    /// They would otherwise bring back a client that has moved and then ended.
    pub(super) fn remove_replica_and_retained_copies(
        &mut self,
        now_ms: u64,
        origin: Origin,
        key: &RecordKey,
    ) {
        if self.reconnecting.superseded.is_empty() {
            return self.remove_replica(now_ms, origin, key);
        }
        let (before, _) = self.superseded_record_owners(&key.service, &key.endpoint);
        self.remove_replica(now_ms, origin, key);
        let (after, _) = self.superseded_record_owners(&key.service, &key.endpoint);
        for owner in before.iter().filter(|owner| !after.contains(owner)) {
            self.remove_local_record(now_ms, &key.service, &key.endpoint, owner);
        }
    }

    fn drop_superseded_records(&mut self, now_ms: u64) {
        // After an outage, links return one by one. The last member would receive the removal before the newer record.
        if now_ms < self.missed_member_ms + RECOVERY_RESYNC_MS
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
            for owner in self.superseded_record_owners(&service, &endpoint).0 {
                self.remove_local_record(now_ms, &service, &endpoint, &owner);
            }
        }
    }

    /// Returns the owners of the retained records of an instance that are older than its newest record, and
    /// whether this node owns the newest record.
    fn superseded_record_owners(&self, service: &ServiceKey, endpoint: &Endpoint) -> (Vec<Owner>, bool) {
        let Some(entry) = self.instance_entry(service, endpoint) else {
            return (Vec::new(), false);
        };
        let newest: Timestamp = entry.highest_timestamp();
        let is_ours = |record: &Record| record.stamp == newest && record.origin == self.local_origin;
        let kept = entry
            .records
            .iter()
            .filter(|record| self.is_retained_for_reconnect(record));
        let old = kept.filter(|record| record.stamp < newest);
        let owners = old.map(|record| record.owner.clone()).collect();
        (owners, entry.records.iter().any(is_ours))
    }
}
