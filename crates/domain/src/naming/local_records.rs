//! The instance records that this node owns and writes.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::changelog::bucket_index;
use super::expiry::TIMER_DELAY_MAX_MS;
use super::injected_bugs::{RegistryBug, is_bug_enabled};
use super::record::{Owner, Record, RecordBody, RecordKey};
use super::registry::{Registry, Timer, ViewUpdater};
use super::service::Service;
use super::timer_wheel::TimerWheel;
use super::timestamp::Timestamp;

impl Registry {
    /// Number of instance records of this node, including tombstones.
    pub fn local_record_count(&self) -> usize {
        self.own.len()
    }

    /// Number of instances that a connection has registered.
    pub fn instance_count_of_connection(&self, connection: &str) -> usize {
        self.connections.get(connection).map_or(0, BTreeSet::len)
    }

    /// Services in which a connection has registered instances.
    pub fn services_of_connection(&self, connection: &str) -> Vec<ServiceKey> {
        let kept = self.connections.get(connection).into_iter().flatten();
        let keys = kept.filter_map(|id| self.own.get(*id));
        let services: BTreeSet<_> = keys.map(|key| &key.service).collect();
        services.into_iter().cloned().collect()
    }

    /// Whether a connection has registered an instance of a service.
    pub fn has_instance_of_connection(&self, connection: &Arc<str>, service: &ServiceKey) -> bool {
        let owner = Owner::Connection(Arc::clone(connection));
        let mut entries = self
            .services
            .get(service)
            .into_iter()
            .flat_map(|service| service.entries.values());
        entries.any(|entry| entry.record(self.local_origin, &owner).is_some())
    }

    /// Instances of a service that a connection has registered, sorted. The cost depends on the smaller of two numbers:
    /// the instances of the connection and those of the service.
    pub(super) fn instances_of_connection(&self, connection: &str, service: &ServiceKey) -> Vec<Endpoint> {
        let Some(kept) = self.connections.get(connection) else {
            return Vec::new();
        };
        let Some(entries) = self.services.get(service).map(|service| &service.entries) else {
            return Vec::new();
        };
        if entries.len() < kept.len() {
            let is_kept = |record: &Record| {
                record.origin == self.local_origin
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

    /// Writes an instance record of this node with the given timestamp.
    pub(super) fn write_local_record(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
        owner: &Owner,
        stamp: Timestamp,
        body: RecordBody,
    ) {
        let me = self.local_origin;
        let key = service;
        let started = self.clocks.list_time(now_ms);
        let new = || Service::new(key.clone(), now_ms, started);
        let service = self.services.get_or_insert(key, new);
        let known = service.entries.get_key_value(endpoint);
        let before = known.and_then(|(_, entry)| entry.record(me, owner));
        let id = match before {
            Some(before) => before.id,
            // Reuse the registry's existing key strings to avoid new allocations.
            None => self.own.add(RecordKey {
                service: service.key.clone(),
                endpoint: known.map_or(endpoint, |(known, _)| known).clone(),
                owner: owner.clone(),
            }),
        };
        let revision = self
            .changes
            .record_write(id, before.map(|record| record.revision));
        // If the timestamp is unchanged, a timer caused this write, so it does not count as client activity.
        let last_activity_ms = match before {
            Some(record) if record.stamp == stamp && matches!(body, RecordBody::Live { .. }) => {
                record.last_activity_ms
            }
            _ => now_ms,
        };
        let mut record = Record {
            origin: me,
            id,
            owner: owner.clone(),
            stamp,
            revision,
            body,
            last_activity_ms,
            timer_ms: before.map_or(u64::MAX, |record| record.timer_ms),
            is_exempt: false,
        };
        self.tombstones += usize::from(!record.is_live());
        let bucket = bucket_index(key);
        if let Some(before) = before {
            self.tombstones -= usize::from(!before.is_live());
            self.digest.toggle_record(bucket, before.digest(key, endpoint));
        }
        self.digest.toggle_record(bucket, record.digest(key, endpoint));
        match owner {
            Owner::Heartbeats => {
                let delay_ms = record.timeouts(&service.overlay, endpoint).next_check_ms;
                arm_timer(&mut self.timers, now_ms, &mut record, delay_ms);
            }
            Owner::Connection(connection) => match self.connections.get_mut(connection) {
                Some(kept) => drop(kept.insert(id)),
                None => drop(self.connections.insert(connection.clone(), BTreeSet::from([id]))),
            },
        }
        let mut shown = ViewUpdater {
            index: &mut self.index,
            events: &mut self.events,
            clocks: &mut self.clocks,
            inheritance: &mut self.inheritance,
            restamped: (!self.is_single_node).then_some(&mut self.restamped),
        };
        shown.update_instance_entry(now_ms, service, endpoint, stamp, |entry| {
            entry.upsert_record(record)
        });
        self.supersede_retained_record(now_ms, key, endpoint);
    }

    /// Checks the deadlines of an instance at the next tick, because its timeouts may have changed.
    pub(super) fn recheck_deadlines(&mut self, now_ms: u64, service: &ServiceKey, endpoint: &Endpoint) {
        let entry = self
            .services
            .get_mut(service)
            .and_then(|service| service.entries.get_mut(endpoint));
        if let Some(record) = entry.and_then(|entry| entry.record_mut(self.local_origin, &Owner::Heartbeats))
        {
            arm_timer(&mut self.timers, now_ms, record, 0);
        }
    }

    /// Removes an instance record of this node.
    pub(super) fn remove_local_record(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
        owner: &Owner,
    ) {
        let Some(record) = self.local_record(service, endpoint, owner).cloned() else {
            return;
        };
        self.tombstones -= usize::from(!record.is_live());
        let bucket = bucket_index(service);
        if !is_bug_enabled(RegistryBug::RemovedStaysInDigest) {
            self.digest
                .toggle_record(bucket, record.digest(service, endpoint));
        }
        if let Some(key) = self.own.remove(record.id) {
            self.changes.record_removal(key, record.revision);
        }
        if let Owner::Connection(connection) = owner
            && let Some(kept) = self.connections.get_mut(connection)
        {
            kept.remove(&record.id);
        }
        let me = self.local_origin;
        self.update_instance_entry(now_ms, service, endpoint, Timestamp::default(), |entry| {
            entry.retain_records(|record| {
                record.origin != me
                    || (record.owner != *owner && !is_bug_enabled(RegistryBug::DisconnectRemovesOtherOwners))
            });
        });
    }
}

/// Sets a timer for the instance record's next deadline, unless an earlier one is set already.
fn arm_timer(timers: &mut TimerWheel<Timer>, now_ms: u64, record: &mut Record, delay_ms: u64) {
    let at_ms = (record.last_activity_ms + delay_ms).min(now_ms + TIMER_DELAY_MAX_MS);
    if at_ms < record.timer_ms {
        record.timer_ms = at_ms;
        let record = record.id;
        timers.schedule(at_ms, Timer { record, at_ms });
    }
}
