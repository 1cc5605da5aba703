//! Replicas of other nodes' instance records, and the changes that keep them up to date.
//!
//! For each origin, the *floor* is the revision up to which all changes are known. A batch contains the changes between
//! two revisions. A batch that starts at or below the floor is applied and raises the floor. One that starts above it
//! is rejected, and the sender restarts from the floor. A change at or below the floor is ignored if the replica does
//! not have the record: the record has since been removed, and a late message must not resurrect it. If the origin has
//! discarded a removal, or if digests differ, an entire bucket of services is replaced (`bucket`).

use std::collections::BTreeMap;

use crate::model::{Endpoint, ServiceKey};

use super::changelog::{BUCKET_COUNT, Digest, RecordChange, bucket_index};
use super::injected_bugs::{RegistryBug, is_bug_enabled};
use super::local_record_keys::RecordId;
use super::record::{Origin, Owner, Record, RecordBody, RecordKey, Revision};
use super::registry::{Registry, RegistryEvent};
use super::service::Service;
use super::timestamp::Timestamp;

/// The replication state of another node's instance records.
#[derive(Debug, Default)]
pub(super) struct ReplicaState {
    pub(super) floor: Revision,
    /// The newest revision of any replicated instance record. It is above the floor (the revision up to which all
    /// changes are known) if that change arrived out of order.
    newest: Revision,
    pub(super) digest: Digest,
    pub(super) records: usize,
    /// Set while the replicated instance records are being removed incrementally. Contains the next bucket to process
    /// and the previous floor (the revision up to which all changes were known). The floor is reset to 0 during the
    /// removal, so that a locally missing record is not mistaken for one that its origin node removed.
    pub(super) dropping: Option<(usize, Revision)>,
    /// The origin has acknowledged the changes of this node up to this revision, while it still served its clients.
    pub(super) acknowledged: Revision,
}

/// Progress of [`Registry::drop_records_of_origin`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaRemovalProgress {
    /// All instance records are removed.
    All,
    /// Instance records remain; call again soon.
    More,
    /// Only tombstones that still hide an instance record remain; call again later.
    TombstonesRemain,
}

/// After removing this many instance records, a call stops at the end of the current bucket. Each record
/// takes about 3 µs.
const DROP_BATCH_SIZE: usize = 1_000;

/// A batch or a page ends once it has this many bytes of metadata, so that all those in flight fit in the queue of a peer.
pub const MESSAGE_METADATA_BYTES: usize = 1 << 20;

/// One change of an instance record, as sent to peers.
#[derive(Clone, Debug, PartialEq)]
pub struct RecordDelta {
    /// Key of the changed instance record.
    pub key: RecordKey,
    /// Revision of the change.
    pub revision: Revision,
    /// The new content; `None` if the instance record was removed.
    pub written: Option<(Timestamp, RecordBody)>,
    /// The sender's logical timestamp of the service. The receiver raises its own timestamp to at least this
    /// value.
    pub service_stamp: Timestamp,
}

impl RecordDelta {
    pub(super) fn metadata_bytes(&self) -> usize {
        match &self.written {
            Some((_, RecordBody::Live { instance, .. })) => instance.metadata.text_bytes(),
            _ => 0,
        }
    }
}

/// The changes of one origin node between two revisions. Superseded changes are omitted.
#[derive(Clone, Debug, PartialEq)]
pub struct Batch {
    /// The node that made the changes.
    pub origin: Origin,
    /// Exclusive lower bound of the revisions.
    pub from: Revision,
    /// Inclusive upper bound of the revisions.
    pub through: Revision,
    /// The instance record changes, sorted by revision.
    pub deltas: Vec<RecordDelta>,
}

/// The reason why a replication batch was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BatchRejected {
    /// Earlier changes are missing; the sender must restart from the revision `floor`.
    #[error("replicated instance changes after revision {} are missing", .floor.0)]
    Gap {
        /// All changes up to this revision are known.
        floor: Revision,
    },
    /// The origin is this node itself. Peers may send instance records only from earlier runs of this node.
    #[error("rejected registry changes from a peer: they claim to originate from this node")]
    Own,
}

impl Registry {
    /// Returns the ID and boot number of this node.
    pub fn local_origin(&self) -> Origin {
        self.local_origin
    }

    /// Revision of this node's newest change.
    pub fn newest_revision(&self) -> Revision {
        self.changes.newest_revision()
    }

    /// Digest of this node's instance records as of its newest revision.
    pub fn local_records_digest(&self) -> &Digest {
        &self.digest
    }

    /// Returns at most `count_max` changes of this node after the revision `known`. Returns `None` if later removals
    /// have been discarded, in which case entire buckets must be sent.
    pub fn change_batch(&self, known: Revision, count_max: usize) -> Option<Batch> {
        let mut through = self.changes.newest_revision();
        let mut deltas = preallocate_deltas(known, through, count_max);
        let mut metadata_bytes = 0;
        for (revision, change) in self.changes.changes_since_revision(known)? {
            let delta = match change {
                RecordChange::Removed(_) if is_bug_enabled(RegistryBug::RemovalsAreNotSent) => continue,
                RecordChange::Removed(key) => self.record_delta(key.clone(), revision, None),
                RecordChange::Written(id) => match self.own.get(id) {
                    Some(key) => self.local_record_delta(key, revision),
                    None => continue,
                },
            };
            metadata_bytes += delta.metadata_bytes();
            deltas.push(delta);
            if deltas.len() >= count_max || metadata_bytes >= MESSAGE_METADATA_BYTES {
                through = revision;
                break;
            }
        }
        Some(Batch {
            origin: self.local_origin,
            from: known,
            through,
            deltas,
        })
    }

    /// Returns at most `count_max` instance records that this node last wrote after `from` and up to `through`. Used
    /// for the initial sync of a peer, which then gets concurrent changes and removals from [`Registry::change_batch`],
    /// starting at `through`.
    pub fn initial_sync_batch(&self, from: Revision, mut through: Revision, count_max: usize) -> Batch {
        let mut deltas = preallocate_deltas(from, through, count_max);
        for (revision, id) in self.changes.records_in_revision_range(from, through) {
            let Some(key) = self.own.get(id) else { continue };
            deltas.push(self.local_record_delta(key, revision));
            if deltas.len() == count_max {
                through = revision;
                break;
            }
        }
        Batch {
            origin: self.local_origin,
            from,
            through,
            deltas,
        }
    }

    /// Returns the current content of an instance record owned by this node.
    fn local_record_delta(&self, key: &RecordKey, revision: Revision) -> RecordDelta {
        let service = self.services.get(&key.service);
        let entry = service.and_then(|service| service.entries.get(&key.endpoint));
        let record = entry.and_then(|entry| entry.record(self.local_origin, &key.owner));
        record_to_delta(key.clone(), revision, service, record)
    }

    pub(super) fn record_delta(
        &self,
        key: RecordKey,
        revision: Revision,
        record: Option<&Record>,
    ) -> RecordDelta {
        let service = self.services.get(&key.service);
        record_to_delta(key, revision, service, record)
    }

    /// Returns the revision up to which this node has all changes of an origin.
    pub fn contiguous_revision(&self, origin: Origin) -> Revision {
        if origin == self.local_origin {
            return self.changes.newest_revision();
        }
        let copies = self.replicas.get(&origin);
        copies.map(|copies| copies.floor).unwrap_or_default()
    }

    /// Returns the newest known revision of an origin node, even if earlier ones are missing. Never below
    /// [`Registry::contiguous_revision`].
    pub fn newest_origin_revision(&self, origin: Origin) -> Revision {
        let copies = self
            .replicas
            .get(&origin)
            .filter(|copies| copies.dropping.is_none());
        let newest = copies.map(|copies| copies.newest).unwrap_or_default();
        newest.max(self.contiguous_revision(origin))
    }

    /// Returns the other origins whose instance records this node replicates, each with the revision up to
    /// which all its changes are known, and its record count.
    pub fn replicated_origins(&self) -> impl Iterator<Item = (Origin, Revision, usize)> {
        let copies = self.replicas.iter();
        copies.map(|(origin, copies)| (*origin, copies.floor, copies.records))
    }

    /// Digest of the instance records of an origin node as of [`Registry::contiguous_revision`].
    pub fn origin_digest(&self, origin: Origin) -> Option<&Digest> {
        if origin == self.local_origin {
            return Some(&self.digest);
        }
        Some(&self.replicas.get(&origin)?.digest)
    }

    /// Applies changes of another node.
    ///
    /// # Errors
    /// See [`BatchRejected`]; nothing is changed.
    pub fn apply_batch(&mut self, now_ms: u64, batch: Batch) -> Result<Revision, BatchRejected> {
        self.check_remote_origin(batch.origin)?;
        let floor = self.contiguous_revision(batch.origin);
        if batch.from > floor {
            return Err(BatchRejected::Gap { floor });
        }
        for delta in batch.deltas {
            self.write_replica(now_ms, batch.origin, delta, |known, change| {
                change > known.unwrap_or(floor)
            });
        }
        let copies = self.replicas.entry(batch.origin).or_default();
        copies.dropping = None;
        copies.floor = copies.floor.max(batch.through);
        Ok(copies.floor)
    }

    /// Applies changes that this node saved before a restart. Their events get the time of the original change, so that
    /// an outage keeps its start.
    ///
    /// # Errors
    /// Same as [`Registry::apply_batch`].
    pub fn restore_batch(&mut self, now_ms: u64, batch: Batch) -> Result<(), BatchRejected> {
        let stamps: BTreeMap<ServiceKey, Timestamp> = batch
            .deltas
            .iter()
            .map(|delta| (delta.key.service.clone(), delta.service_stamp))
            .collect();
        let first_event = self.events.len();
        self.apply_batch(now_ms, batch)?;

        for event in self.events.iter_mut().skip(first_event) {
            if let RegistryEvent::Available { service, saved_at }
            | RegistryEvent::Unavailable {
                service, saved_at, ..
            } = event
            {
                *saved_at = stamps.get(service).copied();
            }
        }
        Ok(())
    }

    /// Returns this node's record or tombstone for a heartbeat-based instance. It is sent in response to a forwarded
    /// operation, so that the forwarding node can show the result to its client before regular replication delivers it.
    pub fn heartbeat_record_delta(&self, service: &ServiceKey, endpoint: &Endpoint) -> Option<RecordDelta> {
        let record = self.local_record(service, endpoint, &Owner::Heartbeats)?;
        let key = RecordKey {
            service: service.clone(),
            endpoint: endpoint.clone(),
            owner: Owner::Heartbeats,
        };
        Some(self.record_delta(key, record.revision, Some(record)))
    }

    /// Applies a [`Registry::heartbeat_record_delta`] from another node ahead of regular replication, if that node is
    /// known. The same change arrives again in a batch. Until then, it is offered to other nodes as an out-of-order
    /// change ([`Registry::newest_origin_revision`]), so that replicas do not diverge if the origin node fails before
    /// sending the batch.
    pub fn apply_record(&mut self, now_ms: u64, origin: Origin, record: RecordDelta) {
        let Some(copies) = self
            .replicas
            .get(&origin)
            .filter(|copies| copies.dropping.is_none())
        else {
            return;
        };
        let floor = copies.floor;
        self.write_replica(now_ms, origin, record, |known, change| {
            change > known.unwrap_or(floor)
        });
    }

    /// Completes a full sync. Call this after every bucket of an origin node was replaced with data that
    /// includes the changes up to `through`.
    pub fn finish_full_sync(&mut self, origin: Origin, through: Revision) {
        if self.check_remote_origin(origin).is_err() {
            return;
        }
        // No replica state exists yet if the origin node had no instance records.
        let copies = self.replicas.entry(origin).or_default();
        copies.dropping = None;
        copies.floor = copies.floor.max(through);
    }

    /// Removes the instance records of another origin node that has left permanently or has restarted. A
    /// tombstone is kept while it hides a record. Large numbers of records take several calls.
    pub fn drop_records_of_origin(&mut self, now_ms: u64, origin: Origin) -> ReplicaRemovalProgress {
        if origin == self.local_origin {
            return ReplicaRemovalProgress::All;
        }
        let Some(copies) = self.replicas.get_mut(&origin) else {
            return ReplicaRemovalProgress::All;
        };
        let (from, floor) = copies.dropping.take().unwrap_or((0, copies.floor));
        copies.floor = Revision::default();
        copies.newest = Revision::default();
        let mut dropped = 0;
        for bucket in from..BUCKET_COUNT {
            if dropped >= DROP_BATCH_SIZE {
                if let Some(copies) = self.replicas.get_mut(&origin) {
                    copies.dropping = Some((bucket, floor));
                }
                return ReplicaRemovalProgress::More;
            }
            dropped += self.drop_replicas_in_bucket(now_ms, origin, bucket);
        }
        match self.replicas.get_mut(&origin) {
            Some(copies) if copies.records > 0 => {
                copies.floor = floor;
                ReplicaRemovalProgress::TombstonesRemain
            }
            _ => {
                self.replicas.remove(&origin);
                ReplicaRemovalProgress::All
            }
        }
    }

    /// Removes another node's instance records from a bucket of services, except tombstones that hide a
    /// record. Returns how many records there were.
    fn drop_replicas_in_bucket(&mut self, now_ms: u64, origin: Origin, bucket: usize) -> usize {
        let keys = self.record_keys_in_bucket(origin, bucket);
        let count = keys.len();
        for key in keys {
            if !self.tombstone_hides_live_record(origin, &key) {
                self.dropped_run_ms = Some(now_ms);
                self.remove_replica(now_ms, origin, &key, Timestamp::default());
            }
        }
        count
    }

    /// Drains the services that have changed visibly since the last call, each once with its timestamp. Empty
    /// on a single node.
    ///
    /// Each node allocates timestamps from its own clock, which may be ahead of others. If a service changes
    /// twice in quick succession, a peer may serve the first change with a higher timestamp than the
    /// originating node assigns to the second. A client that switches from the peer to the originating node
    /// would ignore the second change as stale. So nodes exchange their timestamps, and each raises its own
    /// to the highest.
    pub fn take_changed_timestamps(&mut self) -> Vec<(ServiceKey, Timestamp)> {
        let services = std::mem::take(&mut self.restamped);
        let stamped = services.into_iter().filter_map(|key| {
            let service = self.services.get_mut(&key)?;
            service.is_restamped = false;
            Some((key, service.stamp))
        });
        stamped.collect()
    }

    /// Raises the timestamp of a service to at least the timestamp that a peer has served.
    pub fn raise_to_peer_timestamp(&mut self, now_ms: u64, service: &ServiceKey, stamp: Timestamp) {
        self.clocks.observe_list_timestamp(now_ms, stamp);
        if let Some(service) = self.services.get_mut(service).filter(|it| it.stamp < stamp) {
            service.stamp = stamp;
            self.inheritance.on_peer_timestamp(service);
            self.events
                .push(RegistryEvent::TimestampRaised(service.key.clone(), stamp));
        }
    }

    /// True for a tombstone that hides a live instance record.
    fn tombstone_hides_live_record(&self, origin: Origin, key: &RecordKey) -> bool {
        let Some(entry) = self.instance_entry(&key.service, &key.endpoint) else {
            return false;
        };
        let tombstone = entry
            .record(origin, &key.owner)
            .filter(|record| !record.is_live());
        tombstone.is_some_and(|tombstone| entry.needs_tombstone(tombstone))
    }

    /// Records that every member has acknowledged the changes of this node up to this revision.
    pub fn set_acknowledged_revision(&mut self, by_all: Revision) {
        self.confirmed_by_all = self.confirmed_by_all.max(by_all);
        self.changes.prune_acknowledged(self.confirmed_by_all);
    }

    /// Records that another run has acknowledged the changes of this node up to this revision.
    pub(crate) fn record_acknowledgement(&mut self, by: Origin, revision: Revision) {
        if let Some(replica) = self.replicas.get_mut(&by) {
            replica.acknowledged = replica.acknowledged.max(revision);
        }
    }

    pub(super) fn check_remote_origin(&self, origin: Origin) -> Result<(), BatchRejected> {
        if origin == self.local_origin {
            return Err(BatchRejected::Own);
        }
        Ok(())
    }

    /// Applies a change to the replica of another node's instance record if `is_news` returns true. `is_news`
    /// receives the revision of the replica, if any, and the revision of the change.
    pub(super) fn write_replica(
        &mut self,
        now_ms: u64,
        origin: Origin,
        delta: RecordDelta,
        is_news: impl FnOnce(Option<Revision>, Revision) -> bool,
    ) {
        let RecordDelta {
            key,
            revision,
            written,
            service_stamp,
        } = delta;
        let before = self
            .instance_entry(&key.service, &key.endpoint)
            .and_then(|entry| entry.record(origin, &key.owner));
        if !is_news(before.map(|record| record.revision), revision) {
            return;
        }
        let Some((stamp, body)) = written else {
            return self.remove_replica(now_ms, origin, &key, service_stamp);
        };
        let before = before.map(|record| record.digest(&key.service, &key.endpoint));
        self.clocks.records.observe(now_ms, stamp);
        let is_tombstone = matches!(body, RecordBody::Tombstone { .. });
        self.exempt_other_owners(&key.service, &key.endpoint, stamp, &body);
        let record = Record {
            origin,
            id: RecordId::NONE,
            owner: key.owner.clone(),
            stamp,
            revision,
            body,
            last_activity_ms: now_ms,
            timer_ms: u64::MAX,
            is_exempt: false,
        };
        let digest = record.digest(&key.service, &key.endpoint);
        let copies = self.replicas.entry(origin).or_default();
        copies.newest = copies.newest.max(revision);
        let bucket = bucket_index(&key.service);
        copies.digest.toggle_record(bucket, digest);
        match before {
            Some(before) => copies.digest.toggle_record(bucket, before),
            None => copies.records += 1,
        }
        self.update_instance_entry(now_ms, &key.service, &key.endpoint, service_stamp, |entry| {
            entry.upsert_record(record)
        });
        self.supersede_retained_record(now_ms, &key.service, &key.endpoint);
        if is_tombstone {
            self.probe_connections(&key.service, &key.endpoint, stamp);
        }
    }

    /// `service_stamp` is the timestamp that the origin node has given the removal, or 0 if it is unknown.
    pub(super) fn remove_replica(
        &mut self,
        now_ms: u64,
        origin: Origin,
        key: &RecordKey,
        service_stamp: Timestamp,
    ) {
        let before = self
            .instance_entry(&key.service, &key.endpoint)
            .and_then(|entry| entry.record(origin, &key.owner))
            .map(|record| record.digest(&key.service, &key.endpoint));
        let Some(before) = before else { return };
        if let Some(copies) = self.replicas.get_mut(&origin) {
            copies.digest.toggle_record(bucket_index(&key.service), before);
            copies.records -= 1;
        }
        self.update_instance_entry(now_ms, &key.service, &key.endpoint, service_stamp, |entry| {
            entry.retain_records(|record| record.origin != origin || record.owner != key.owner);
        });
        // A tombstone below the removed record may now be the newest.
        self.supersede_retained_record(now_ms, &key.service, &key.endpoint);
    }
}

/// Converts an instance record to a delta, or to a removal if there is no record.
fn record_to_delta(
    key: RecordKey,
    revision: Revision,
    service: Option<&Service>,
    record: Option<&Record>,
) -> RecordDelta {
    RecordDelta {
        key,
        revision,
        written: record.map(|record| (record.stamp, record.body.clone())),
        service_stamp: service.map(|service| service.stamp).unwrap_or_default(),
    }
}

/// Maximum preallocated capacity. Batches sent to peers never contain more changes.
const PREALLOCATED_DELTAS_MAX: usize = 256;

/// Preallocates space for the changes between two revisions, to avoid repeated reallocation.
fn preallocate_deltas(from: Revision, through: Revision, count_max: usize) -> Vec<RecordDelta> {
    let max = usize::try_from(through.0.saturating_sub(from.0)).unwrap_or(PREALLOCATED_DELTAS_MAX);
    Vec::with_capacity(max.min(count_max).min(PREALLOCATED_DELTAS_MAX))
}
