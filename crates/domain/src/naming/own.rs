//! The records that this node writes.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

use crate::model::{Endpoint, ServiceKey};

use super::bugs::{Bug, has};
use super::changes::bucket_of;
use super::expiry::TIMER_MAX_MS;
use super::record::{Body, Owner, Record, RecordKey};
use super::registry::{Registry, Shown, Timer};
use super::service::Service;
use super::stamp::Stamp;
use super::wheel::Wheel;

/// Identifies a record of this node in four bytes. The id is valid as long as the record exists; afterwards it may be
/// given to another record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct RecordId(pub(super) u32);

impl RecordId {
    /// Used in copies of other nodes' records, which have no id here.
    pub(super) const NONE: RecordId = RecordId(u32::MAX);
}

/// Keys of this node's records by id. Timers, the order of changes and connections refer to records by id, so that each
/// key is stored once.
#[derive(Debug, Default)]
pub(super) struct Own {
    keys: Vec<Option<RecordKey>>,
    /// Free slots. The lowest is used first, so that after a burst the free ones gather at the end and can be released.
    free: BinaryHeap<Reverse<RecordId>>,
}

/// Free slots kept before memory is released.
const SPARE: usize = 4_096;

impl Own {
    fn add(&mut self, key: RecordKey) -> RecordId {
        if let Some(Reverse(id)) = self.free.pop()
            && let Some(slot) = self.keys.get_mut(id.0 as usize)
        {
            *slot = Some(key);
            return id;
        }
        // The caller limits a node to a million records, so the conversion cannot fail.
        let id = RecordId(u32::try_from(self.keys.len()).unwrap_or(u32::MAX));
        self.keys.push(Some(key));
        id
    }

    fn remove(&mut self, id: RecordId) -> Option<RecordKey> {
        let key = self.keys.get_mut(id.0 as usize)?.take()?;
        self.free.push(Reverse(id));
        Some(key)
    }

    /// The key of a record; `None` if the record no longer exists.
    pub(super) fn get(&self, id: RecordId) -> Option<&RecordKey> {
        self.keys.get(id.0 as usize)?.as_ref()
    }

    /// Releases the free slots at the end, if more than half of all slots are free.
    pub(super) fn shrink(&mut self) {
        if self.free.len() < SPARE.max(self.keys.len() / 2) {
            return;
        }
        let last = self.keys.iter().rposition(Option::is_some);
        let len = last.map_or(0, |last| last + 1);
        self.keys.truncate(len);
        self.keys.shrink_to_fit();
        self.free.retain(|Reverse(id)| (id.0 as usize) < len);
        self.free.shrink_to_fit();
    }

    /// Number of slots that memory is allocated for.
    #[cfg(test)]
    pub(super) fn room(&self) -> usize {
        self.keys.capacity()
    }

    /// Number of records.
    pub(super) fn len(&self) -> usize {
        self.keys.len() - self.free.len()
    }
}

impl Registry {
    /// Number of records of this node, including tombstones.
    pub fn own_records(&self) -> usize {
        self.own.len()
    }

    /// Number of instances that a connection has registered.
    pub fn kept(&self, connection: &str) -> usize {
        self.connections.get(connection).map_or(0, BTreeSet::len)
    }

    /// Services in which a connection has registered instances.
    pub fn services_of(&self, connection: &str) -> Vec<ServiceKey> {
        let kept = self.connections.get(connection).into_iter().flatten();
        let keys = kept.filter_map(|id| self.own.get(*id));
        let services: BTreeSet<_> = keys.map(|key| &key.service).collect();
        services.into_iter().cloned().collect()
    }

    /// Instances of a service that a connection has registered, sorted. The cost depends on the smaller of two numbers:
    /// the instances of the connection and those of the service.
    pub(super) fn kept_by(&self, connection: &str, service: &ServiceKey) -> Vec<Endpoint> {
        let Some(kept) = self.connections.get(connection) else {
            return Vec::new();
        };
        let Some(entries) = self.services.get(service).map(|service| &service.entries) else {
            return Vec::new();
        };
        if entries.len() < kept.len() {
            let is_kept = |record: &Record| {
                record.origin == self.me
                    && matches!(&record.owner, Owner::Connection(id) if **id == *connection)
            };
            let entries = entries.iter();
            return entries
                .filter(|(_, entry)| entry.records.iter().any(is_kept))
                .map(|(endpoint, _)| endpoint.clone())
                .collect();
        }
        let keys = kept.iter().filter_map(|id| self.own.get(*id));
        let mut endpoints: Vec<_> = keys
            .filter(|key| key.service == *service)
            .map(|key| key.endpoint.clone())
            .collect();
        endpoints.sort();
        endpoints
    }

    /// Writes a record of this node with the given stamp.
    pub(super) fn write_own(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
        owner: &Owner,
        stamp: Stamp,
        body: Body,
    ) {
        let me = self.me;
        let (key, begun) = (service, self.clocks.lists.now(now_ms));
        let new = || Service::new(key.clone(), now_ms, begun);
        let service = self.services.get_or_insert(key, new);
        let known = service.entries.get_key_value(endpoint);
        let before = known.and_then(|(_, entry)| entry.record(me, owner));
        let id = match before {
            Some(before) => before.id,
            // Reuses the strings that the registry already holds.
            None => self.own.add(RecordKey {
                service: service.key.clone(),
                endpoint: known.map_or(endpoint, |(known, _)| known).clone(),
                owner: owner.clone(),
            }),
        };
        let revision = self.changes.written(id, before.map(|record| record.revision));
        // If the stamp is unchanged, a timer caused this write. That is not a sign of life of the client.
        let heard_ms = match before {
            Some(record) if record.stamp == stamp => record.heard_ms,
            _ => now_ms,
        };
        let mut record = Record {
            origin: me,
            id,
            owner: owner.clone(),
            stamp,
            revision,
            body,
            heard_ms,
            timer_ms: before.map_or(u64::MAX, |record| record.timer_ms),
        };
        self.tombstones += usize::from(!record.is_live());
        let bucket = bucket_of(key);
        if let Some(before) = before {
            self.tombstones -= usize::from(!before.is_live());
            self.digest.toggle(bucket, before.digest(key, endpoint));
        }
        self.digest.toggle(bucket, record.digest(key, endpoint));
        match owner {
            Owner::Beats => arm(&mut self.timers, now_ms, &mut record),
            Owner::Connection(connection) => match self.connections.get_mut(connection) {
                Some(kept) => drop(kept.insert(id)),
                None => drop(self.connections.insert(connection.clone(), BTreeSet::from([id]))),
            },
        }
        let mut shown = Shown {
            listed: &mut self.listed,
            events: &mut self.events,
            clock: &mut self.clocks.lists,
            restamped: (!self.is_alone).then_some(&mut self.restamped),
        };
        shown.edit(now_ms, service, endpoint, stamp, |entry| entry.put(record));
        self.supersede_kept(now_ms, key, endpoint);
    }

    /// Removes a record of this node.
    pub(super) fn remove_own(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
        owner: &Owner,
    ) {
        let Some(record) = self.own_record(service, endpoint, owner).cloned() else {
            return;
        };
        self.tombstones -= usize::from(!record.is_live());
        let bucket = bucket_of(service);
        if !has(Bug::RemovedStaysInDigest) {
            self.digest.toggle(bucket, record.digest(service, endpoint));
        }
        if let Some(key) = self.own.remove(record.id) {
            self.changes.removed(key, record.revision);
        }
        if let Owner::Connection(connection) = owner
            && let Some(kept) = self.connections.get_mut(connection)
        {
            kept.remove(&record.id);
        }
        let me = self.me;
        self.edit(now_ms, service, endpoint, Stamp::default(), |entry| {
            entry.records.retain(|record| {
                record.origin != me || (record.owner != *owner && !has(Bug::DisconnectTakesAll))
            });
        });
    }
}

/// Sets a timer for the record's next deadline, unless an earlier one is set already.
fn arm(timers: &mut Wheel<Timer>, now_ms: u64, record: &mut Record) {
    let at_ms = (record.heard_ms + record.rests_ms()).min(now_ms + TIMER_MAX_MS);
    if at_ms < record.timer_ms {
        record.timer_ms = at_ms;
        let record = record.id;
        timers.set(at_ms, Timer { record, at_ms });
    }
}
