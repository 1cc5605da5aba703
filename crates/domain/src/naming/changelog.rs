//! The ordered changelog of this node. All data sent to peers is read from it.

use std::collections::BTreeMap;

use super::local_record_keys::RecordId;
use super::record::{RecordKey, Revision};

/// Maximum number of instance removals retained in the changelog. Beyond that, the oldest are discarded, and
/// a peer that has not received them is sent entire buckets instead.
const RETAINED_REMOVALS_MAX: usize = 100_000;

/// Maximum number of acknowledged instance removals to discard in one step.
const PRUNE_BATCH_SIZE: usize = 2_000;

/// Number of service buckets in a digest. About 2 KB are enough to compare a million instance records.
pub const BUCKET_COUNT: usize = 256;

/// Index of this node's instance records by their newest change. Each record appears once.
///
/// A peer needs the newest change of each record after the revision that it has acknowledged. That never exceeds the
/// number of records and removals, so no per-peer queue is needed.
#[derive(Debug, Default)]
pub(super) struct RecordChangelog {
    newest: Revision,
    /// The record that was written, or [`RecordId::NONE`] for a removal.
    by_revision: BTreeMap<Revision, RecordId>,
    /// The keys of removed instance records.
    removals: BTreeMap<Revision, Box<RecordKey>>,
    /// Instance removals up to this revision may have been discarded.
    pruned_through: Revision,
}

/// The newest change of an instance record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RecordChange<'a> {
    /// The instance record was written; the registry has its content.
    Written(RecordId),
    /// The instance record was removed.
    Removed(&'a RecordKey),
}

impl RecordChangelog {
    /// Revision of the newest change.
    pub(super) fn newest_revision(&self) -> Revision {
        self.newest
    }

    /// Logs a write of an instance record, and drops the record's previous change at revision `before`.
    pub(super) fn record_write(&mut self, record: RecordId, before: Option<Revision>) -> Revision {
        if let Some(before) = before {
            self.by_revision.remove(&before);
        }
        self.newest.0 += 1;
        self.by_revision.insert(self.newest, record);
        self.newest
    }

    /// Logs the removal of an instance record, and drops the record's previous change at revision `before`.
    pub(super) fn record_removal(&mut self, key: RecordKey, before: Revision) {
        self.by_revision.remove(&before);
        self.newest.0 += 1;
        self.by_revision.insert(self.newest, RecordId::NONE);
        self.removals.insert(self.newest, Box::new(key));
        if self.removals.len() > RETAINED_REMOVALS_MAX
            && let Some(oldest) = self.removals.keys().next().copied()
        {
            self.discard_removal(oldest);
        }
    }

    /// Discards instance removals that every peer has acknowledged, up to [`PRUNE_BATCH_SIZE`] per call.
    pub(super) fn prune_acknowledged(&mut self, by_all: Revision) {
        let confirmed: Vec<_> = self
            .removals
            .range(..=by_all)
            .take(PRUNE_BATCH_SIZE)
            .map(|(revision, _)| *revision)
            .collect();
        for revision in confirmed {
            self.discard_removal(revision);
        }
    }

    fn discard_removal(&mut self, revision: Revision) {
        self.by_revision.remove(&revision);
        self.removals.remove(&revision);
        self.pruned_through = self.pruned_through.max(revision);
    }

    /// Returns the changes after `known`, in order; `None` if any later removal has been discarded.
    pub(super) fn changes_since_revision(
        &self,
        known: Revision,
    ) -> Option<impl Iterator<Item = (Revision, RecordChange<'_>)>> {
        let after = Revision(known.0.saturating_add(1));
        (known >= self.pruned_through).then(|| {
            let range = self.by_revision.range(after..);
            range.filter_map(|(revision, id)| match *id {
                RecordId::NONE => Some((*revision, RecordChange::Removed(self.removals.get(revision)?))),
                id => Some((*revision, RecordChange::Written(id))),
            })
        })
    }

    /// Instance records whose newest change is after `from` and not after `through`, in order.
    pub(super) fn records_in_revision_range(
        &self,
        from: Revision,
        through: Revision,
    ) -> impl Iterator<Item = (Revision, RecordId)> {
        let after = Revision(from.0.saturating_add(1)).min(through);
        let range = self.by_revision.range(after..=through);
        range
            .map(|(revision, id)| (*revision, *id))
            .filter(move |(revision, id)| *revision > from && *id != RecordId::NONE)
    }
}

/// Checksums of the instance records of an origin node, one for each bucket of services. They are combined
/// with XOR: the order of records does not matter, and adding a record a second time removes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Digest(Box<[u64; BUCKET_COUNT]>);

impl Default for Digest {
    fn default() -> Digest {
        Digest(Box::new([0; BUCKET_COUNT]))
    }
}

impl Digest {
    /// Adds an instance record, or removes it if it was added before.
    pub fn toggle_record(&mut self, bucket: usize, digest: u64) {
        if let Some(sum) = self.0.get_mut(bucket) {
            *sum ^= digest;
        }
    }

    /// Returns the checksum of each service bucket.
    pub fn bucket_checksums(&self) -> &[u64; BUCKET_COUNT] {
        &self.0
    }

    /// Returns the service buckets whose checksums differ from those of another digest.
    pub fn mismatched_buckets(&self, sums: &[u64; BUCKET_COUNT]) -> Vec<usize> {
        let pairs = self.0.iter().zip(sums).enumerate();
        pairs
            .filter(|(_, (ours, theirs))| ours != theirs)
            .map(|(bucket, _)| bucket)
            .collect()
    }
}

/// The bucket of a service; the same on every node.
pub fn bucket_index(service: &crate::model::ServiceKey) -> usize {
    let hash = xxhash_rust::xxh3::xxh3_64(service.as_bytes());
    usize::try_from(hash % BUCKET_COUNT as u64).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Endpoint, NamespaceId, ServiceKey};
    use crate::naming::record::Owner;

    fn key(port: u16) -> RecordKey {
        RecordKey {
            service: ServiceKey::new(&NamespaceId::default(), "g", "s"),
            endpoint: Endpoint::new("10.0.0.1", port, ""),
            owner: Owner::Heartbeats,
        }
    }

    #[test]
    fn record_is_indexed_by_newest_change() {
        let mut changes = RecordChangelog::default();
        let first = changes.record_write(RecordId(1), None);
        changes.record_write(RecordId(2), None);
        let again = changes.record_write(RecordId(1), Some(first));
        changes.record_removal(key(1), again);
        let all: Vec<_> = changes.changes_since_revision(Revision(0)).unwrap().collect();
        assert_eq!(
            all,
            [
                (Revision(2), RecordChange::Written(RecordId(2))),
                (Revision(4), RecordChange::Removed(&key(1)))
            ]
        );
        assert_eq!(changes.changes_since_revision(Revision(2)).unwrap().count(), 1);
        changes.prune_acknowledged(Revision(4));
        assert!(
            changes.changes_since_revision(Revision(2)).is_none(),
            "who missed it hears everything"
        );
        assert_eq!(changes.changes_since_revision(Revision(4)).unwrap().count(), 0);
    }

    #[test]
    fn changelog_retains_bounded_number_of_removals() {
        let mut changes = RecordChangelog::default();
        for _ in 0..RETAINED_REMOVALS_MAX + 5 {
            let revision = changes.record_write(RecordId(1), None);
            changes.record_removal(key(1), revision);
        }
        assert_eq!(changes.by_revision.len(), RETAINED_REMOVALS_MAX);
        assert!(changes.changes_since_revision(Revision(9)).is_none());
        assert!(changes.changes_since_revision(Revision(10)).is_some());
    }
}
