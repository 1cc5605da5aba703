//! Paged transfer of entire buckets of services, used when incremental sync is not possible.
//!
//! A page contains all instance records of one origin node between two record keys, in key order, and replaces the
//! receiver's records in that range. Each page states which changes it includes, so pages may be read at different
//! times and from different nodes.

use std::collections::{BTreeMap, HashSet};
use std::ops::Bound;

use crate::model::Endpoint;

use super::changelog::bucket_index;
use super::record::{Origin, Record, RecordKey, Revision};
use super::registry::Registry;
use super::replica::{BatchRejected, MESSAGE_METADATA_BYTES, RecordDelta};
use super::service::{InstanceEntry, Service};
use super::timestamp::Timestamp;

/// Maximum number of instance records in a page. With the longest names and the largest allowed metadata, a
/// page takes about 3 MiB, so a service bucket of any size can be transferred.
pub const PAGE_RECORDS_MAX: usize = 256;
/// Page size in use. Tests use a small one so that the simulation needs several pages.
const PAGE_SIZE: usize = if cfg!(test) { 3 } else { PAGE_RECORDS_MAX };

/// One page of the instance records of an origin node in one bucket of services.
#[derive(Clone, Debug, PartialEq)]
pub struct BucketPage {
    /// The node that owns the instance records.
    pub origin: Origin,
    /// Index of the service bucket, below [`BUCKET_COUNT`](super::BUCKET_COUNT).
    pub bucket: usize,
    /// Changes up to this revision are included, later ones are not.
    pub through: Revision,
    /// The page starts after this record key; `None` for the first page.
    pub after: Option<RecordKey>,
    /// True if the service bucket has more records after the last one of this page.
    pub more: bool,
    /// The instance records, in the order of their keys.
    pub deltas: Vec<RecordDelta>,
}

impl BucketPage {
    /// Returns the cursor for requesting the next page; `None` on the last page.
    pub fn next_page_cursor(&self) -> Option<&RecordKey> {
        self.deltas.last().filter(|_| self.more).map(|delta| &delta.key)
    }

    /// Whether the record key is in the range of this page, even if the page has no such record.
    fn is_key_in_range(&self, key: &RecordKey) -> bool {
        let started = self.after.as_ref().is_none_or(|after| key > after);
        started && self.next_page_cursor().is_none_or(|last| key <= last)
    }
}

impl Registry {
    /// Reads a page of the instance records of an origin (this node or another) in a service bucket.
    pub fn bucket_page(&self, origin: Origin, bucket: usize, after: Option<&RecordKey>) -> BucketPage {
        let mut deltas = Vec::new();
        let mut more = false;
        let mut metadata_bytes = 0;
        self.visit_bucket_records(origin, bucket, after, |key, record| {
            more = deltas.len() == PAGE_SIZE || metadata_bytes >= MESSAGE_METADATA_BYTES;
            if !more {
                let delta = self.record_delta(key, record.revision, Some(record));
                metadata_bytes += delta.metadata_bytes();
                deltas.push(delta);
            }
            !more
        });
        BucketPage {
            origin,
            bucket,
            through: self.contiguous_revision(origin),
            after: after.cloned(),
            more,
            deltas,
        }
    }

    /// Replaces the local replicas of another node's instance records in the range of a page. Replicas with a change
    /// newer than `through` are kept.
    ///
    /// # Errors
    /// The origin is this node; nothing is changed.
    pub fn apply_bucket_page(&mut self, now_ms: u64, bucket: BucketPage) -> Result<(), BatchRejected> {
        self.check_remote_origin(bucket.origin)?;
        let origin = bucket.origin;
        let listed: HashSet<&RecordKey> = bucket.deltas.iter().map(|delta| &delta.key).collect();
        let mut stale = Vec::new();
        self.visit_bucket_records(origin, bucket.bucket, bucket.after.as_ref(), |key, record| {
            let covered = bucket.is_key_in_range(&key);
            if covered && record.revision <= bucket.through && !listed.contains(&key) {
                stale.push(key);
            }
            covered
        });
        for key in stale {
            self.remove_replica(now_ms, origin, &key, Timestamp::default());
        }
        let floor = self.contiguous_revision(origin);
        for delta in bucket.deltas {
            if bucket_index(&delta.key.service) != bucket.bucket {
                continue;
            }
            self.write_replica(now_ms, origin, delta, |known, change| match known {
                Some(known) => known <= change,
                // If the instance record is missing locally, it may have been removed after the page was read. Add it
                // only if the page is at least as recent as the local replica, or the record's change is newer than the
                // replica's revision (`floor`).
                None => bucket.through >= floor || change > floor,
            });
        }
        self.replicas.entry(origin).or_default().dropping = None;
        Ok(())
    }

    /// Keys of all instance records of an origin node in a service bucket.
    pub(super) fn record_keys_in_bucket(&self, origin: Origin, bucket: usize) -> Vec<RecordKey> {
        let mut keys = Vec::new();
        self.visit_bucket_records(origin, bucket, None, |key, _| {
            keys.push(key);
            true
        });
        keys
    }

    /// Visits the instance records of an origin node in a service bucket after a given key, in key order,
    /// until `visit` returns false.
    fn visit_bucket_records<'a>(
        &'a self,
        origin: Origin,
        bucket: usize,
        after: Option<&RecordKey>,
        mut visit: impl FnMut(RecordKey, &'a Record) -> bool,
    ) {
        let started = |service: &&Service| after.is_none_or(|after| service.key >= after.service);
        let mut services: Vec<&Service> = self.services.services_in_bucket(bucket).filter(started).collect();
        services.sort_unstable_by(|a, b| a.key.cmp(&b.key));
        for service in services {
            let after = after.filter(|after| after.service == service.key);
            for (endpoint, entry) in
                entries_from_endpoint(&service.entries, after.map(|after| &after.endpoint))
            {
                let records = entry.records.iter().filter(|record| record.origin == origin);
                let mut records: Vec<&Record> = records.collect();
                records.sort_unstable_by(|a, b| a.owner.cmp(&b.owner));
                for record in records {
                    let key = RecordKey {
                        service: service.key.clone(),
                        endpoint: endpoint.clone(),
                        owner: record.owner.clone(),
                    };
                    let skipped = after.is_some_and(|after| key <= *after);
                    if !skipped && !visit(key, record) {
                        return;
                    }
                }
            }
        }
    }
}

fn entries_from_endpoint<'a>(
    entries: &'a BTreeMap<Endpoint, InstanceEntry>,
    from: Option<&Endpoint>,
) -> impl Iterator<Item = (&'a Endpoint, &'a InstanceEntry)> {
    let from = from.map_or(Bound::Unbounded, Bound::Included);
    entries.range::<Endpoint, _>((from, Bound::Unbounded))
}
