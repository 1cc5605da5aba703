//! Keeps the instances of clients that reconnect after their node was lost.
//!
//! The records of a lost node are kept for a grace period and then dropped. Some SDKs need longer to register again:
//! some check what they have to restore only every 30 s, others first restore all subscriptions one by one. Readers
//! must not see their instances disappear during that time. The node to which such a client reconnects therefore takes
//! over its records.
//!
//! 1. *Which records?* A record names its client by a connection id, `<ms>_<address>_<port>`. After a reconnect only
//!    the address is the same. So the records of all clients of an address are kept as long as one of them is
//!    returning.
//! 2. *When is a client returning?* For [`CONNECTED_MS`] after it has connected. Each subscription or registration
//!    shows that it is still restoring its state, so it counts as returning for at least [`RESTORING_MS`] more.
//! 3. *Taking over.* Shortly before the grace period ends, the node copies the lost node's records of returning clients
//!    into records of its own, which other nodes receive like any others. The copies keep their stamps. So readers see
//!    no change, and whatever a client reports itself has a higher stamp and overrides the copy.
//! 4. *The end.* The copy of an instance is dropped after any node has reported something newer about this instance,
//!    usually because the client has registered it again. All copies for an address are dropped when no client there is
//!    returning any more, and at the latest after [`KEPT_MS`].
//!
//! The node can also [hold](Registry::hold) the records of a connection of its own that has ended. Newer reports replace
//! them in the same way, but the caller decides when they end.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::bugs::{Bug, has};
use super::changes::BUCKETS;
use super::record::{Body, Origin, Owner, Record};
use super::registry::Registry;
use super::service::Entry;
use super::stamp::Stamp;

/// A client counts as returning for this time after it has connected, ms. SDKs check every 3 to 30 s what they have to
/// restore.
const CONNECTED_MS: u64 = 45_000;
/// Longest pause between two services that a client restores one by one, ms.
const RESTORING_MS: u64 = 15_000;
/// Longest time for which records are kept for returning clients, ms. With the grace period before it this makes three
/// minutes, as in Nacos.
const KEPT_MS: u64 = 150_000;
/// A client may have connected here this long before its former node was last heard from, ms: a node that stops first
/// sends its clients away.
const PARTING_MS: u64 = 10_000;
/// A kept record stays for this time after another node has reported something newer, ms. The other nodes may hear of its
/// removal before they receive the newer record, and would show no instance in between.
const NEWER_ARRIVES_MS: u64 = 2_000;
/// Interval at which expired records are looked for, ms.
const SWEEP_MS: u64 = 1_000;
/// Maximum number of entries that are visited under one lock. Each takes about 0.1 µs.
const SCAN_COUNT: usize = 20_000;
/// Maximum number of records that are taken over or dropped in one call. Each takes about 3 µs.
const DROP_COUNT: usize = 1_000;
/// While its memory for the registry is used up, a node with this many records of its own takes over no others: its own
/// clients need the space.
const OWN_MAX: usize = 500_000;
/// Time after which a node that was considered lost and has returned has sent its records again, ms.
const BACK_MS: u64 = 10_000;

/// Returning clients and the records that are kept for them.
#[derive(Debug, Default)]
pub(super) struct Returning {
    /// Addresses from which clients have connected recently.
    addresses: HashMap<Box<str>, Address>,
    /// Number of connections so far. If it has changed since the records of a lost node were searched, they must be
    /// searched again.
    arrivals: u64,
    /// Connections of lost nodes whose records this node keeps.
    kept: HashMap<Arc<str>, Kept>,
    /// Ended connections of this node whose records it holds.
    held: HashSet<Arc<str>>,
    /// Progress of the search through the records of each lost node.
    scans: HashMap<Origin, Scan>,
    /// Instances of which another node has reported something newer, and when their kept records are dropped.
    superseded: HashMap<(ServiceKey, Endpoint), u64>,
    swept_ms: u64,
}

/// The clients of one address.
#[derive(Debug)]
struct Address {
    /// When the last of them connected, monotonic ms.
    connected_ms: u64,
    /// Until when one of them counts as returning, monotonic ms.
    until_ms: u64,
}

/// The records of one connection of a lost node.
#[derive(Debug)]
struct Kept {
    /// The lost node.
    lost: Origin,
    /// When they are dropped at the latest, monotonic ms.
    until_ms: u64,
}

/// A search through all buckets.
#[derive(Debug)]
struct Scan {
    bucket: usize,
    /// Value of [`Returning::arrivals`] when the search began.
    arrivals: u64,
}

/// The address in a connection id.
fn address_of(connection: &str) -> Option<&str> {
    let (_, rest) = connection.split_once('_')?;
    Some(rest.rsplit_once('_')?.0)
}

impl Registry {
    /// A client has connected. It may have been connected to a lost node before.
    pub fn returns(&mut self, now_ms: u64, connection: &str) {
        let Some(address) = address_of(connection) else {
            return;
        };
        self.returning.arrivals += 1;
        let until_ms = now_ms + CONNECTED_MS;
        let known = Address {
            connected_ms: now_ms,
            until_ms,
        };
        self.returning.addresses.insert(address.into(), known);
    }

    /// A client has subscribed to a service or registered an instance.
    pub fn restores(&mut self, now_ms: u64, connection: &str) {
        let addresses = &mut self.returning.addresses;
        if let Some(known) = address_of(connection).and_then(|address| addresses.get_mut(address)) {
            known.until_ms = known.until_ms.max(now_ms + RESTORING_MS);
        }
    }

    /// Number of connections whose instances this node keeps until their clients have returned.
    pub fn kept_for_returning(&self) -> usize {
        self.returning.kept.len() + self.returning.held.len()
    }

    /// Holds the instances of a connection that has ended, until each is reported again or [`Registry::release_some`] is
    /// called.
    pub fn hold(&mut self, now_ms: u64, connection: &Arc<str>) {
        let Some(records) = self.connections.get(connection) else {
            return;
        };
        let keys = records.iter().take(DROP_COUNT).filter_map(|id| self.own.get(*id));
        let keys: Vec<_> = keys.cloned().collect();
        self.returning.held.insert(Arc::clone(connection));
        // The client may have registered again before the end of its old connection was noticed.
        for key in keys {
            self.supersede_kept(now_ms, &key.service, &key.endpoint);
        }
    }

    /// Removes some of the instances that are held for a connection. True if more are left.
    pub fn release_some(&mut self, now_ms: u64, connection: &Arc<str>) -> bool {
        let has_more = self.disconnect_some(now_ms, connection, DROP_COUNT);
        if !has_more {
            self.returning.held.remove(connection);
        }
        has_more
    }

    /// True if an instance is only listed because this node holds it.
    pub fn is_held(&self, service: &ServiceKey, endpoint: &Endpoint) -> bool {
        let winner = self.entry(service, endpoint).and_then(Entry::winner);
        winner.is_some_and(
            |record| matches!(&record.owner, Owner::Connection(id) if self.returning.held.contains(id)),
        )
    }

    /// Takes over records of a lost node that belong to clients returning to this one. `heard_ms` is when the lost node
    /// was last heard from (0: never). Each call does a part of the work, so it must be called repeatedly until the
    /// records of the lost node are dropped.
    pub fn take_over(&mut self, now_ms: u64, lost: Origin, heard_ms: u64) {
        if has(Bug::NothingTakenOver) {
            return;
        }
        let arrivals = self.returning.arrivals;
        let first = Scan { bucket: 0, arrivals };
        let scan = self.returning.scans.entry(lost).or_insert(first);
        if scan.bucket == BUCKETS {
            if scan.arrivals == arrivals {
                return;
            }
            *scan = Scan { bucket: 0, arrivals };
        }
        let (mut bucket, mut seen, mut found) = (scan.bucket, 0, Vec::new());
        while bucket < BUCKETS && seen < SCAN_COUNT && found.len() < DROP_COUNT {
            for service in self.services.in_bucket(bucket) {
                seen += service.entries.len();
                let entries = service.entries.iter();
                let wanted = entries.filter_map(|(endpoint, entry)| {
                    let record = self.wanted(now_ms, lost, heard_ms, entry)?;
                    Some((service.key.clone(), endpoint.clone(), record.clone()))
                });
                found.extend(wanted);
            }
            bucket += 1;
        }
        if let Some(scan) = self.returning.scans.get_mut(&lost) {
            scan.bucket = bucket;
        }
        let room = self.room(OWN_MAX);
        for (service, endpoint, record) in found.into_iter().take(room) {
            if let Owner::Connection(id) = &record.owner {
                let until_ms = now_ms + KEPT_MS;
                let kept = Kept { lost, until_ms };
                self.returning.kept.entry(Arc::clone(id)).or_insert(kept);
            }
            self.write_own(
                now_ms,
                &service,
                &endpoint,
                &record.owner,
                record.stamp,
                record.body,
            );
        }
    }

    /// A node that was considered lost is heard from again and sends the records of its clients itself.
    pub fn is_back(&mut self, now_ms: u64, origin: Origin) {
        let kept = self.returning.kept.values_mut();
        for kept in kept.filter(|kept| kept.lost == origin) {
            kept.until_ms = kept.until_ms.min(now_ms + BACK_MS);
        }
    }

    /// The record of a lost node if it is the valid one of this instance and its client is returning.
    fn wanted<'a>(&self, now_ms: u64, lost: Origin, heard_ms: u64, entry: &'a Entry) -> Option<&'a Record> {
        let record = entry.winner().filter(|record| record.origin == lost)?;
        let (Owner::Connection(id), Body::Live { .. }) = (&record.owner, &record.body) else {
            return None;
        };
        let address = self.returning.addresses.get(address_of(id)?)?;
        let comes_back = address.until_ms > now_ms && address.connected_ms + PARTING_MS >= heard_ms;
        let is_new = entry.record(self.me, &record.owner).is_none();
        (comes_back && is_new).then_some(record)
    }

    /// Drops records whose clients have registered again or are not returning.
    pub(super) fn give_up_kept(&mut self, now_ms: u64) {
        if now_ms < self.returning.swept_ms + SWEEP_MS {
            return;
        }
        self.returning.swept_ms = now_ms;
        self.drop_superseded(now_ms);
        let Returning {
            addresses,
            kept,
            scans,
            ..
        } = &mut self.returning;
        addresses.retain(|_, address| address.until_ms > now_ms);
        scans.retain(|lost, _| self.copies.contains_key(lost));
        let is_over = |id: &str, until_ms: u64| {
            until_ms <= now_ms || address_of(id).is_none_or(|address| !addresses.contains_key(address))
        };
        let over = kept.iter().filter(|(id, kept)| is_over(id, kept.until_ms));
        let over: Vec<Arc<str>> = over.map(|(id, _)| Arc::clone(id)).take(DROP_COUNT).collect();
        for id in over {
            if self.disconnect_some(now_ms, &id, DROP_COUNT) {
                return;
            }
            self.returning.kept.remove(&id);
        }
    }

    /// True for a record that this node keeps until its client has returned.
    pub(super) fn is_kept(&self, record: &Record) -> bool {
        let Owner::Connection(id) = &record.owner else {
            return false;
        };
        record.origin == self.me && (self.returning.kept.contains_key(id) || self.returning.held.contains(id))
    }

    /// Drops a kept record after any node has reported something newer about the instance.
    pub(super) fn supersede_kept(&mut self, now_ms: u64, service: &ServiceKey, endpoint: &Endpoint) {
        if self.returning.kept.is_empty() && self.returning.held.is_empty() {
            return;
        }
        let (old, is_ours) = self.superseded(service, endpoint);
        if is_ours {
            // Peers receive the newer record first, since it is in the same stream.
            for owner in old {
                self.remove_own(now_ms, service, endpoint, &owner);
            }
        } else if !old.is_empty() {
            let place = (service.clone(), endpoint.clone());
            let due_ms = now_ms + NEWER_ARRIVES_MS;
            self.returning.superseded.entry(place).or_insert(due_ms);
        }
    }

    fn drop_superseded(&mut self, now_ms: u64) {
        let due = self
            .returning
            .superseded
            .extract_if(|_, due_ms| *due_ms <= now_ms);
        let due: Vec<_> = due.take(DROP_COUNT).map(|(place, _)| place).collect();
        for (service, endpoint) in due {
            for owner in self.superseded(&service, &endpoint).0 {
                self.remove_own(now_ms, &service, &endpoint, &owner);
            }
        }
    }

    /// Owners of the kept records of an instance that are older than its newest record, and whether that one is of this
    /// node.
    fn superseded(&self, service: &ServiceKey, endpoint: &Endpoint) -> (Vec<Owner>, bool) {
        let Some(entry) = self.entry(service, endpoint) else {
            return (Vec::new(), false);
        };
        let newest: Stamp = entry.highest();
        let is_ours = |record: &Record| record.stamp == newest && record.origin == self.me;
        let kept = entry.records.iter().filter(|record| self.is_kept(record));
        let old = kept.filter(|record| record.stamp < newest);
        let owners = old.map(|record| record.owner.clone()).collect();
        (owners, entry.records.iter().any(is_ours))
    }
}
