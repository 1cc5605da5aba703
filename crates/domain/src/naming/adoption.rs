//! Takes over the records of a lost node, which are otherwise dropped when its grace period ends.
//!
//! **HTTP instances** need a node that runs their timers. A heartbeat gives them one. For the others, one member writes a
//! record just above the lost one, so that the instance's own timeouts apply, whether they are short or long.
//!
//! **Connections** can take longer than the grace period to register again. Some SDKs check for state to restore only
//! every 30 s, and others first restore all subscriptions one by one.
//!
//! 1. *Matching.* A record identifies its client by a connection ID, `<ms>_<address>_<port>`. Only the address survives
//!    a reconnect, so the records of all clients at an address are kept while any of them may be reconnecting.
//! 2. *Adoption.* Shortly before the grace period ends, a node copies the lost records of the clients that may be
//!    reconnecting to it. The copies keep their timestamps, so consumers see no change, and any later registration
//!    overrides them.
//! 3. *Release.* The copies are dropped when no client at their address is reconnecting, and at the latest after
//!    [`RECONNECT_RETENTION_MAX_MS`].

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::changelog::BUCKET_COUNT;
use super::injected_bugs::{RegistryBug, is_bug_enabled};
use super::reconnecting_clients::RECOVERY_RESYNC_MS;
use super::record::{Origin, Owner, Record, RecordBody};
use super::registry::Registry;
use super::service::InstanceEntry;
use super::timestamp::Timestamp;

/// How long a client counts as reconnecting after it connects, in milliseconds. SDKs check for state to restore every 3
/// to 30 s.
pub(super) const RECONNECT_WINDOW_MS: u64 = 45_000;
/// Maximum expected interval between two requests of a client that is restoring its state, in milliseconds.
const RESUBSCRIBE_GAP_MAX_MS: u64 = 15_000;
/// Maximum time for which instance records are kept for reconnecting clients, in milliseconds. Together with the
/// preceding grace period, this is three minutes, as in Nacos.
const RECONNECT_RETENTION_MAX_MS: u64 = 150_000;
/// A client also counts as reconnecting if it connected up to this many milliseconds before its previous node
/// was last seen. A node that shuts down disconnects its clients first.
const EARLY_RECONNECT_WINDOW_MS: u64 = 10_000;
/// Maximum number of new connections that are tracked. Any more do not count as reconnecting.
const NEW_CONNECTIONS_MAX: usize = 200_000;
/// Maximum number of instance entries scanned per acquisition of the registry lock. Each takes about 0.1 µs.
const SCAN_BATCH_SIZE: usize = 20_000;
/// Maximum number of instance records that are adopted or dropped in one call. Each takes about 3 µs.
pub(super) const ADOPTION_BATCH_SIZE: usize = 1_000;

/// A run of a node that no member can reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct LostRun {
    pub(crate) origin: Origin,
    /// Monotonic time of the last contact with the run, in milliseconds; 0 for never.
    pub(crate) last_contact_ms: u64,
    /// If the node has restarted, the monotonic time by which the clients of the run have reconnected. Otherwise,
    /// they may still be connected to it.
    pub(crate) reconnect_deadline_ms: Option<u64>,
}

/// The state of the takeover from lost nodes.
#[derive(Debug, Default)]
pub(super) struct Adoptions {
    /// Recent connections by ID. Their clients may have come from a lost node.
    pub(super) new_connections: HashMap<Box<str>, NewConnection>,
    /// Total number of client connections opened so far.
    connect_count: u64,
    /// Connections of lost nodes whose instances this node keeps until their clients register again.
    pub(super) connections: HashMap<Arc<str>, AdoptedConnection>,
    scans: HashMap<(Origin, ScanKind), ScanProgress>,
}

#[derive(Debug)]
pub(super) struct NewConnection {
    /// Monotonic time at which the connection was opened, in milliseconds.
    pub(super) opened_ms: u64,
    /// Monotonic time of its last subscription or registration, in milliseconds.
    active_ms: u64,
    /// Whether its client seems to have lost an earlier connection: it has registered an instance that a placeholder
    /// or another node already listed, or it has connected while this node waited for its clients.
    pub(super) is_reconnect: bool,
    /// True until it subscribes or registers, or until its close was checked.
    pub(super) is_unused: bool,
    /// Monotonic time at which it was closed, in milliseconds.
    pub(super) closed_ms: Option<u64>,
}

#[derive(Debug)]
pub(super) struct AdoptedConnection {
    lost: LostRun,
    /// Monotonic deadline for dropping the instance records, in milliseconds.
    until_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum ScanKind {
    Connections,
    HttpInstances,
}

/// Progress of a scan through the records of a lost run.
#[derive(Debug)]
struct ScanProgress {
    next_bucket: usize,
    /// A completed scan is repeated once this number has changed.
    generation: u64,
}

/// The records that one step of a scan has selected.
pub(super) struct ScanStep {
    pub(super) records: Vec<(ServiceKey, Endpoint, Record)>,
    pub(super) next_bucket: usize,
}

impl Registry {
    /// Records that a client has connected, possibly after losing its previous node.
    pub fn on_client_connected(&mut self, now_ms: u64, connection: &str) {
        if self.adoptions.new_connections.len() >= NEW_CONNECTIONS_MAX {
            return;
        }
        self.adoptions.connect_count += 1;
        let new = NewConnection {
            opened_ms: now_ms,
            active_ms: now_ms,
            is_reconnect: self.is_waiting_for_clients,
            is_unused: true,
            closed_ms: None,
        };
        self.adoptions.new_connections.insert(connection.into(), new);
    }

    /// Records that a client has subscribed to a service or registered an instance.
    pub fn extend_reconnect_window(&mut self, now_ms: u64, connection: &str) {
        if let Some(new) = self.adoptions.new_connections.get_mut(connection) {
            new.active_ms = now_ms;
            new.is_unused = false;
        }
    }

    /// Adopts the HTTP instances of a lost run in the selected services. The work is incremental, so call this
    /// repeatedly until the records of the run are dropped.
    pub(crate) fn adopt_http_instances(
        &mut self,
        now_ms: u64,
        lost: Origin,
        is_selected: impl Fn(&ServiceKey) -> bool,
    ) {
        if is_bug_enabled(RegistryBug::LostTimeoutsIgnored) {
            return;
        }
        // The selection changes with the connected members, and so does `extended_ms`.
        let scan = (lost, ScanKind::HttpInstances);
        let Some(bucket) = self.adoptions.next_bucket(scan, self.extended_ms) else {
            return;
        };
        let step = self.scan_records(bucket, |service, _, entry| {
            let newest = entry.heartbeat_record()?;
            (newest.origin == lost && newest.is_live() && is_selected(service)).then_some(newest)
        });
        self.adoptions.advance(scan, step.next_bucket);

        for (service, endpoint, mut record) in step.records {
            if let RecordBody::Live { settings_age_ms, .. } = &mut record.body {
                *settings_age_ms = settings_age_ms.saturating_add(1);
            }
            let stamp = Timestamp(record.stamp.0.saturating_add(1));
            self.write_local_record(now_ms, &service, &endpoint, &record.owner, stamp, record.body);
        }
    }

    /// Adopts the records of a lost run whose clients may be reconnecting to this node. The work is incremental, so
    /// call this repeatedly until the records of the run are dropped.
    pub(crate) fn adopt_connections(&mut self, now_ms: u64, lost: LostRun) {
        if is_bug_enabled(RegistryBug::ReconnectingClientsDropped) {
            return;
        }
        let scan = (lost.origin, ScanKind::Connections);
        let Some(bucket) = self.adoptions.next_bucket(scan, self.adoptions.connect_count) else {
            return;
        };
        let addresses = self.reconnecting_addresses(now_ms, lost);
        let step = self.scan_records(bucket, |_, _, entry| {
            // The winner can be a copy that another node has adopted. That node may release it before this one would.
            let winner = entry.winning_record()?;
            let record = entry
                .record(lost.origin, &winner.owner)
                .filter(|record| record.stamp == winner.stamp)?;
            let Owner::Connection(id) = &record.owner else {
                return None;
            };
            let is_new = entry.record(self.local_origin, &record.owner).is_none();
            (is_new && addresses.contains(address_of_connection(id)?)).then_some(record)
        });
        self.adoptions.advance(scan, step.next_bucket);

        for (service, endpoint, record) in step.records {
            if let Owner::Connection(id) = &record.owner {
                let until_ms = now_ms + RECONNECT_RETENTION_MAX_MS;
                let adopted = AdoptedConnection { lost, until_ms };
                self.adoptions
                    .connections
                    .entry(Arc::clone(id))
                    .or_insert(adopted);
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

    /// Scans a limited number of buckets for records to adopt or to end.
    pub(super) fn scan_records<'a>(
        &'a self,
        mut bucket: usize,
        select: impl Fn(&ServiceKey, &Endpoint, &'a InstanceEntry) -> Option<&'a Record>,
    ) -> ScanStep {
        let mut scanned = 0;
        let mut records = Vec::new();
        while bucket < BUCKET_COUNT && scanned < SCAN_BATCH_SIZE && records.len() < ADOPTION_BATCH_SIZE {
            for service in self.services.services_in_bucket(bucket) {
                scanned += service.entries.len();
                for (endpoint, entry) in &service.entries {
                    if let Some(record) = select(&service.key, endpoint, entry) {
                        records.push((service.key.clone(), endpoint.clone(), record.clone()));
                    }
                }
            }
            bucket += 1;
        }
        records.truncate(self.remaining_repeats());
        ScanStep {
            records,
            next_bucket: bucket,
        }
    }

    /// The addresses from which a client of a lost run may be reconnecting to this node.
    fn reconnecting_addresses(&self, now_ms: u64, lost: LostRun) -> HashSet<&str> {
        let may_be_reconnecting = |id: &str, new: &NewConnection| {
            if new.opened_ms + EARLY_RECONNECT_WINDOW_MS < lost.last_contact_ms {
                return false;
            }
            // After a reboot, other applications start at the same address. They must not keep a dead provider listed.
            match lost.reconnect_deadline_ms {
                Some(deadline_ms) if new.opened_ms > deadline_ms => false,
                Some(_) if self.connections.contains_key(id) => new.is_active(now_ms),
                _ => new.may_restore_state(now_ms),
            }
        };
        let connections = self.adoptions.new_connections.iter();
        connections
            .filter(|(id, new)| may_be_reconnecting(id, new))
            .filter_map(|(id, _)| address_of_connection(id))
            .collect()
    }

    /// Records that a node is reachable. If it was lost, it will send the records of its clients again.
    pub(crate) fn on_node_recovered(&mut self, now_ms: u64, origin: Origin) {
        self.adoptions.scans.retain(|(lost, _), _| *lost != origin);
        let connections = self.adoptions.connections.values_mut();
        for adopted in connections.filter(|adopted| adopted.lost.origin == origin) {
            adopted.until_ms = adopted.until_ms.min(now_ms + RECOVERY_RESYNC_MS);
        }
    }

    /// Drops the adopted records of clients that are no longer reconnecting.
    pub(super) fn release_adopted_connections(&mut self, now_ms: u64) {
        let new_connections = &mut self.adoptions.new_connections;
        new_connections.retain(|_, new| new.may_restore_state(now_ms));
        new_connections.shrink_to(new_connections.len() * 2);
        self.adoptions
            .scans
            .retain(|(lost, _), _| self.replicas.contains_key(lost));

        let mut addresses_by_run = HashMap::new();
        let mut expired = Vec::new();
        for (id, adopted) in &self.adoptions.connections {
            let addresses = addresses_by_run
                .entry(adopted.lost)
                .or_insert_with(|| self.reconnecting_addresses(now_ms, adopted.lost));
            let is_reconnecting =
                address_of_connection(id).is_some_and(|address| addresses.contains(address));
            if !is_reconnecting || adopted.until_ms <= now_ms {
                expired.push(Arc::clone(id));
            }
        }
        for id in expired.into_iter().take(ADOPTION_BATCH_SIZE) {
            if self.disconnect_incrementally(now_ms, &id, ADOPTION_BATCH_SIZE) {
                return;
            }
            self.adoptions.connections.remove(&id);
        }
    }
}

impl Adoptions {
    /// The bucket at which a scan continues; `None` if the scan is complete for this generation.
    fn next_bucket(&mut self, scan: (Origin, ScanKind), generation: u64) -> Option<usize> {
        let start = || ScanProgress {
            next_bucket: 0,
            generation,
        };
        let progress = self.scans.entry(scan).or_insert_with(start);
        if progress.next_bucket == BUCKET_COUNT && progress.generation != generation {
            *progress = start();
        }
        Some(progress.next_bucket).filter(|bucket| *bucket < BUCKET_COUNT)
    }

    fn advance(&mut self, scan: (Origin, ScanKind), next_bucket: usize) {
        if let Some(progress) = self.scans.get_mut(&scan) {
            progress.next_bucket = next_bucket;
        }
    }
}

impl NewConnection {
    fn is_active(&self, now_ms: u64) -> bool {
        now_ms < self.active_ms + RESUBSCRIBE_GAP_MAX_MS
    }

    fn may_restore_state(&self, now_ms: u64) -> bool {
        now_ms < self.opened_ms + RECONNECT_WINDOW_MS || self.is_active(now_ms)
    }
}

pub(super) fn address_of_connection(connection: &str) -> Option<&str> {
    let (_, rest) = connection.split_once('_')?;
    Some(rest.rsplit_once('_')?.0)
}
