//! Messages between nodes about the naming registry.

use std::sync::Arc;

use crate::model::ServiceKey;
use crate::naming::{BUCKETS, Batch, Bucket, Origin, RecordKey, Revision, Stamp, Times};

/// What a node holds of an origin's records.
#[derive(Clone, Debug, PartialEq)]
pub struct Heard {
    /// The origin.
    pub origin: Origin,
    /// All changes up to this revision are known.
    pub known: Revision,
    /// The newest known change. It is above `known` if it arrived ahead of others.
    pub newest: Revision,
    /// Digest of the records.
    pub sums: Box<[u64; BUCKETS]>,
    /// Time since the sender last received something from the origin, ms, while they are connected. 0 from a node of an
    /// earlier version.
    pub silent_ms: u64,
    /// `None` while the sender is connected to the origin. Otherwise the time for which no node has been, ms. It is
    /// passed on so that a node that takes over the copies does not start the grace period again.
    pub absent_ms: Option<u64>,
}

/// State of a node that does not know all instances: it is still loading from others, or no other node knew more and it
/// waits for clients to register again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lacks {
    /// Remaining time for which clients are expected to register again what was known before, ms. 0: the node held
    /// nothing before.
    pub awaits_ms: u64,
}

/// A message on the stream from a node to a peer.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    /// First message of a stream.
    Hello {
        /// The sender.
        origin: Origin,
        /// What the sender knows of the peer's records: the run of the peer and the last known revision.
        knows: Option<(Origin, Revision)>,
        /// Set if the sender has no complete data to offer.
        lacks: Option<Lacks>,
    },
    /// Changes made by the sender. Peers that have confirmed the same revision share one batch.
    Changes(Arc<Batch>),
    /// Confirms changes up to a revision. Also the answer to a refused batch.
    Known {
        /// The origin of the changes.
        origin: Origin,
        /// All changes up to this revision are known.
        known: Revision,
        /// If true, the receiver must continue from `known`: a batch was refused, or whole buckets have replaced
        /// changes.
        go_on: bool,
    },
    /// Digests of everything that the sender holds, its own records first. Also a sign of life.
    Verify {
        /// One item for each origin.
        heard: Vec<Heard>,
        /// The sender's logical time.
        times: Times,
        /// As in [`Message::Hello`].
        lacks: Option<Lacks>,
        /// True if the sender has forgotten removals that the receiver does not know of. The receiver must then fetch
        /// the buckets of the sender's own records that differ, and confirm the revision that it has reached.
        begin_again: bool,
    },
    /// A sign of life.
    Alive {
        /// The sender's logical time.
        times: Times,
    },
    /// Asks for a [`Message::Verify`] at once. Sent by a node that has lost a peer while it was loading.
    AskVerify,
    /// Asks for the records of an origin in some buckets.
    Ask {
        /// The origin.
        origin: Origin,
        /// Numbers of the buckets.
        buckets: Vec<usize>,
        /// Asks for records after this one; there is only one bucket then. `None`: from the first record on.
        after: Option<RecordKey>,
    },
    /// Answer to [`Message::Ask`]: one page of a bucket. The next page must be asked for.
    Bucket(Bucket),
    /// New stamps of services whose content the sender shows differently than before.
    Stamps(Vec<(ServiceKey, Stamp)>),
}
