//! What one node reports about one instance.

use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::instance::Instance;
use super::own_keys::RecordId;
use super::stamp::Stamp;

/// Initial capacity of the buffer for the digest of a record. Nearly all records fit.
const DIGESTED_BYTES: usize = 320;

/// One run of a node, from a start of its registry to the next. Only this run changes records with this origin, so each
/// record has one writer and conflicts are impossible. A restarted node does not continue the records of its previous
/// run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Origin {
    /// Id of the node.
    pub node: u64,
    /// Increases with every start of the registry on that node.
    pub boot: u64,
}

/// Number of a change, counted from 1 for each origin. No two changes of an origin have the same number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Revision(pub u64);

/// What keeps a record alive.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Owner {
    /// Beats over HTTP. Tombstones have this owner as well.
    Beats,
    /// A gRPC connection to the origin, by its id. The record is removed when the connection ends.
    Connection(Arc<str>),
}

/// Identifies a record among those of its origin.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RecordKey {
    /// The service of the instance.
    pub service: ServiceKey,
    /// Address and cluster of the instance.
    pub endpoint: Endpoint,
    /// What keeps the record alive.
    pub owner: Owner,
}

/// Content of a record.
#[derive(Clone, Debug, PartialEq)]
pub enum Body {
    /// The instance is registered.
    Live {
        /// What its client registered.
        instance: Arc<Instance>,
        /// True while beats arrive in time, or as its client has set it.
        healthy: bool,
    },
    /// The instance was deregistered. This hides every record of it with a lower stamp.
    Tombstone {
        /// Minimum time for which the tombstone is kept, ms. It must exceed the time for which a hidden record can live
        /// on a node that has not received the tombstone.
        keep_ms: u64,
    },
}

/// What one node reports about one instance.
#[derive(Clone, Debug)]
pub struct Record {
    /// The node that wrote the record.
    pub origin: Origin,
    /// Index of the record on the node that wrote it; [`RecordId::NONE`] in a copy.
    pub(super) id: RecordId,
    /// What keeps the record alive.
    pub owner: Owner,
    /// Of several records of one instance, the one with the highest stamp is valid. Only operations of clients draw a
    /// new stamp, never a timer: otherwise marking an instance unhealthy here could override a newer beat on another
    /// node.
    pub stamp: Stamp,
    /// Number of the last change of the record, whatever caused it.
    pub revision: Revision,
    /// The content.
    pub body: Body,
    /// When this node received the last sign of life, or the tombstone; monotonic ms of this node.
    pub heard_ms: u64,
    /// When the valid timer of an own record fires, monotonic ms. Timers that fire at other times are outdated.
    pub timer_ms: u64,
}

impl Record {
    /// True unless the record is a tombstone.
    pub fn is_live(&self) -> bool {
        matches!(self.body, Body::Live { .. })
    }

    /// Sort key of the records of one instance: the highest one is valid. The order is the same on every node.
    pub fn rank(&self) -> (Stamp, Origin, &Owner) {
        (self.stamp, self.origin, &self.owner)
    }

    /// Hash of everything in the record that is replicated.
    pub fn digest(&self, service: &ServiceKey, endpoint: &Endpoint) -> u64 {
        // The bytes are gathered first, because hashing piece by piece costs five times as much.
        let mut bytes = Vec::with_capacity(DIGESTED_BYTES);
        // Each string is preceded by its length, so that different lists of strings never give the same bytes.
        let mut text = |text: &str| {
            bytes.extend_from_slice(&(text.len() as u64).to_le_bytes());
            bytes.extend_from_slice(text.as_bytes());
        };
        text(service.namespace());
        text(service.grouped());
        text(&endpoint.ip);
        text(&endpoint.cluster);
        match &self.owner {
            Owner::Beats => text(""),
            Owner::Connection(id) => text(id),
        }
        if let Body::Live { instance, .. } = &self.body {
            for (name, value) in instance.metadata.iter() {
                text(name);
                text(value);
            }
        }
        let (flags, number) = match &self.body {
            Body::Live { instance, healthy } => (
                1 | u64::from(*healthy) << 1 | u64::from(instance.enabled) << 2,
                instance.weight.to_bits(),
            ),
            Body::Tombstone { keep_ms } => (0, *keep_ms),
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
    fn digests_are_the_same_for_ever() {
        // Nodes of different versions compare digests, so the value must never change.
        let service = ServiceKey::new(&NamespaceId::new("dev"), "g", "shop");
        let endpoint = Endpoint::new("10.0.0.1", 8_080, "c");
        let record = |owner, body| Record {
            origin: Origin { node: 1, boot: 2 },
            id: RecordId::NONE,
            owner,
            stamp: Stamp(3),
            revision: Revision(4),
            body,
            heard_ms: 5,
            timer_ms: 6,
        };
        let instance = Arc::new(Instance {
            weight: 2.5,
            enabled: true,
            metadata: [("a", "x".repeat(400))].into_iter().collect(),
        });
        let live = Body::Live {
            instance,
            healthy: true,
        };
        let live = record(Owner::Connection("17_1.2.3.4_5".into()), live);
        let tombstone = record(Owner::Beats, Body::Tombstone { keep_ms: 7 });
        let digests = [live, tombstone].map(|record| record.digest(&service, &endpoint));
        assert_eq!(digests, EXPECTED);
    }

    const EXPECTED: [u64; 2] = [1_529_057_447_967_296_417, 16_826_917_015_780_965_578];
}
