//! Instance records: the state of one instance as reported by one node.

use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::instance::Instance;
use super::local_record_keys::RecordId;
use super::timestamp::Timestamp;

/// Initial capacity of the buffer for the digest of an instance record. Nearly all records fit.
const DIGEST_BUFFER_BYTES: usize = 320;

/// Identifies one run of a node by its node ID and boot number. Only that run changes the instance records with this
/// origin, so each record has a single writer and cannot conflict. A restarted node does not take ownership of the
/// records of its previous run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Origin {
    /// ID of the node.
    pub node: u64,
    /// Differs for every start of the registry on that node. It can decrease if the node has lost its disk.
    pub boot: u64,
}

/// Sequence number of a change. It starts at 1 and is unique per origin node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Revision(pub u64);

/// The source that keeps an instance record alive.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Owner {
    /// Heartbeats over HTTP. Tombstones also have this owner.
    Heartbeats,
    /// A gRPC connection to the origin node, identified by its ID. The instance record is removed when the
    /// connection closes.
    Connection(Arc<str>),
}

/// Identifies an instance record among those that one node wrote since its start.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RecordKey {
    /// The service of the instance.
    pub service: ServiceKey,
    /// Address and cluster of the instance.
    pub endpoint: Endpoint,
    /// The source that keeps the instance record alive.
    pub owner: Owner,
}

/// Content of an instance record.
#[derive(Clone, Debug, PartialEq)]
pub enum RecordBody {
    /// The instance is registered.
    Live {
        /// The settings that the client registered.
        instance: Arc<Instance>,
        /// True while heartbeats arrive on time, or the value that the client set.
        healthy: bool,
        /// How long before the record's timestamp the client registered `instance`, in milliseconds. It is 0 unless
        /// a heartbeat wrote the record. Unlike a second timestamp, it does not make the record larger.
        settings_age_ms: u32,
        /// True if the connection has closed, and the origin has seen a newer record of the instance. It keeps this one
        /// only until its peers have the newer one too.
        is_superseded: bool,
    },
    /// A registration has ended. Hides the records of the instance that have a lower timestamp, unless they are
    /// [exempt](Record::is_exempt).
    Tombstone {
        /// Minimum retention of the tombstone, in milliseconds. It must exceed the lifetime of a hidden record on a
        /// node that has not received the tombstone.
        keep_ms: u64,
        /// True for a deregistration over HTTP, which also ends the registration that heartbeats keep alive.
        ends_heartbeats: bool,
    },
}

/// The state of one instance as reported by one node.
#[derive(Clone, Debug)]
pub struct Record {
    /// The node that wrote the instance record.
    pub origin: Origin,
    /// ID of the instance record on the node that wrote it; [`RecordId::NONE`] in a replica.
    pub(super) id: RecordId,
    /// The source that keeps the instance record alive.
    pub owner: Owner,
    /// Among the records of one instance, the one with the highest timestamp wins. Only client operations
    /// allocate a new timestamp, never timers. Otherwise, marking an instance unhealthy on this node could
    /// override a newer heartbeat on another node.
    pub stamp: Timestamp,
    /// Revision of the last change to the instance record, regardless of its cause.
    pub revision: Revision,
    /// The registration or tombstone.
    pub body: RecordBody,
    /// Monotonic time at which this node saw the last client activity or received the tombstone, in milliseconds.
    pub last_activity_ms: u64,
    /// For an instance record owned by this node, the monotonic time at which its current timer fires, in
    /// milliseconds. Timers that fire at other times are stale.
    pub timer_ms: u64,
    /// True if newer tombstones do not hide this record, because they belong to another owner. Each node decides this
    /// for itself, until the owner has registered again or is gone.
    pub is_exempt: bool,
}

impl Record {
    /// True unless the instance record is a tombstone.
    pub fn is_live(&self) -> bool {
        matches!(self.body, RecordBody::Live { .. })
    }

    /// True if the origin is about to remove the record, because its client has registered again.
    pub(super) fn is_superseded(&self) -> bool {
        matches!(
            self.body,
            RecordBody::Live {
                is_superseded: true,
                ..
            }
        )
    }

    /// True for the tombstone of a deregistration over HTTP.
    pub(super) fn ends_heartbeats(&self) -> bool {
        matches!(
            self.body,
            RecordBody::Tombstone {
                ends_heartbeats: true,
                ..
            }
        )
    }

    /// Returns the key that orders the records of one instance; the highest wins. The order is the same on every node.
    pub fn precedence_key(&self) -> (Timestamp, Origin, &Owner) {
        (self.stamp, self.origin, &self.owner)
    }

    /// The settings of a live record, and when the client registered them.
    pub(super) fn settings(&self) -> Option<(&Arc<Instance>, Timestamp)> {
        let RecordBody::Live {
            instance,
            settings_age_ms,
            ..
        } = &self.body
        else {
            return None;
        };
        let registered = self.stamp.0.saturating_sub(u64::from(*settings_age_ms));
        Some((instance, Timestamp(registered)))
    }

    /// Stores the weight and metadata of two records once if they are identical, as is usual within a service.
    pub(super) fn share_settings_with(&mut self, other: &Record) {
        if let RecordBody::Live { instance: own, .. } = &mut self.body
            && let RecordBody::Live { instance: other, .. } = &other.body
            // 0 and -0 are equal, but have different digests.
            && own.weight.to_bits() == other.weight.to_bits()
            && own == other
        {
            *own = Arc::clone(other);
        }
    }

    /// Stores the metadata once if one of these records has the same. The memory limit relies on this.
    pub(super) fn share_metadata_with(&mut self, others: &[Record]) {
        let RecordBody::Live { instance: own, .. } = &mut self.body else {
            return;
        };
        let mut settings = others.iter().filter_map(Record::settings);
        if let Some((other, _)) = settings.find(|(other, _)| other.metadata == own.metadata)
            && other.metadata.address() != own.metadata.address()
        {
            Arc::make_mut(own).metadata = other.metadata.clone();
        }
    }

    /// Hashes the replicated fields of the instance record, except those that were added after 0.6.
    pub fn digest(&self, service: &ServiceKey, endpoint: &Endpoint) -> u64 {
        // Buffer the bytes first, because incremental hashing costs five times as much.
        let mut bytes = Vec::with_capacity(DIGEST_BUFFER_BYTES);
        // Length-prefix each string, so that different lists of strings never produce the same bytes.
        let mut text = |text: &str| {
            bytes.extend_from_slice(&(text.len() as u64).to_le_bytes());
            bytes.extend_from_slice(text.as_bytes());
        };
        text(service.namespace());
        text(service.grouped_name());
        text(&endpoint.ip);
        text(&endpoint.cluster);
        match &self.owner {
            Owner::Heartbeats => text(""),
            Owner::Connection(id) => text(id),
        }
        if let RecordBody::Live { instance, .. } = &self.body {
            for (name, value) in instance.metadata.iter() {
                text(name);
                text(value);
            }
        }
        let (flags, number) = match &self.body {
            RecordBody::Live {
                instance, healthy, ..
            } => (
                1 | u64::from(*healthy) << 1 | u64::from(instance.enabled) << 2,
                instance.weight.to_bits(),
            ),
            RecordBody::Tombstone { keep_ms, .. } => (0, *keep_ms),
        };
        let numbers = [
            u64::from(endpoint.port),
            self.stamp.0,
            self.revision.0,
            flags,
            number,
        ];
        for number in numbers {
            bytes.extend_from_slice(&number.to_le_bytes());
        }
        xxhash_rust::xxh3::xxh3_64(&bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::NamespaceId;

    #[test]
    fn digest_is_stable_across_versions() {
        // Nodes of different versions compare digests, so the value must never change.
        let service = ServiceKey::new(&NamespaceId::new("dev"), "g", "shop");
        let endpoint = Endpoint::new("10.0.0.1", 8_080, "c");
        let record = |owner, body| Record {
            origin: Origin { node: 1, boot: 2 },
            id: RecordId::NONE,
            owner,
            stamp: Timestamp(3),
            revision: Revision(4),
            body,
            last_activity_ms: 5,
            timer_ms: 6,
            is_exempt: false,
        };
        let instance = Arc::new(Instance {
            weight: 2.5,
            enabled: true,
            metadata: [("a", "x".repeat(400))].into_iter().collect(),
            id: None,
        });
        let live = RecordBody::Live {
            instance,
            healthy: true,
            settings_age_ms: 8,
            is_superseded: true,
        };
        let live = record(Owner::Connection("17_1.2.3.4_5".into()), live);
        let tombstone = record(
            Owner::Heartbeats,
            RecordBody::Tombstone {
                keep_ms: 7,
                ends_heartbeats: true,
            },
        );
        let digests = [live, tombstone].map(|record| record.digest(&service, &endpoint));
        assert_eq!(digests, EXPECTED_DIGESTS);
    }

    const EXPECTED_DIGESTS: [u64; 2] = [1_529_057_447_967_296_417, 16_826_917_015_780_965_578];
}
