//! Messages between nodes about the naming registry.

use std::sync::Arc;

use crate::model::ServiceKey;
use crate::naming::{BUCKET_COUNT, Batch, BucketPage, LogicalTimes, Origin, RecordKey, Revision, Stamp};

/// Summary of a node's replica of the records of one origin (one run of a node).
#[derive(Clone, Debug, PartialEq)]
pub struct OriginDigest {
    /// The node run that owns the records.
    pub origin: Origin,
    /// The sender has all changes of the origin up to this revision.
    pub known: Revision,
    /// Revision of the newest change that the sender has. Earlier changes may be missing if it arrived out of
    /// order.
    pub newest: Revision,
    /// Digest of the records.
    pub sums: Box<[u64; BUCKET_COUNT]>,
    /// Time since the sender last received a message from the origin while they are connected, in milliseconds. 0 from
    /// a node of an earlier version.
    pub silent_ms: u64,
    /// `None` while the sender is connected to the origin. Otherwise the time for which no node has been connected to
    /// the origin, in milliseconds. The value is forwarded so that a node that receives the replicated records does not
    /// restart the grace period.
    pub absent_ms: Option<u64>,
}

/// State of a node with incomplete instance data: it is still loading from peers, or no peer had more data and it is
/// waiting for clients to register again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IncompleteData {
    /// Remaining time in which clients are expected to re-register the previously known instances, in milliseconds. 0
    /// if the node had none.
    pub awaits_ms: u64,
}

/// A message on the stream from a node to a peer.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    /// First message of a stream.
    Hello {
        /// Node ID and boot number of the sender.
        origin: Origin,
        /// The receiver's origin as last seen by the sender, and the revision up to which the sender has its
        /// records.
        knows: Option<(Origin, Revision)>,
        /// Set if the sender's instance data is incomplete.
        lacks: Option<IncompleteData>,
    },
    /// Changes made by the sender. Peers that have acknowledged the same revision share one batch.
    Changes(Arc<Batch>),
    /// Acknowledges changes up to a revision. Also the response to a rejected batch.
    Known {
        /// The node run that owns the changes.
        origin: Origin,
        /// The sender has all changes of the origin up to this revision.
        known: Revision,
        /// If true, the receiver must resume from `known`: a batch was rejected, or fetched buckets have superseded the
        /// changes.
        go_on: bool,
    },
    /// Digests of all records that the sender has, its own first. Also serves as a heartbeat.
    Verify {
        /// One digest for each node run whose records the sender has.
        heard: Vec<OriginDigest>,
        /// The sender's logical time.
        times: LogicalTimes,
        /// Set if the sender's instance data is incomplete.
        lacks: Option<IncompleteData>,
        /// True if the sender has discarded removals that the receiver has not seen. The receiver must then fetch the
        /// differing buckets of the sender's own records, and acknowledge the revision that it has reached.
        begin_again: bool,
    },
    /// A heartbeat.
    Alive {
        /// The sender's logical time.
        times: LogicalTimes,
    },
    /// Requests an immediate [`Message::Verify`]. Sent by a node that lost a peer while it was loading.
    AskVerify,
    /// Requests the records of an origin in some buckets.
    Ask {
        /// The node run whose records are requested.
        origin: Origin,
        /// Indexes of the buckets.
        buckets: Vec<usize>,
        /// Requests the records after this key, which implies a single bucket. `None` starts at the first record.
        after: Option<RecordKey>,
    },
    /// Response to [`Message::Ask`]: one page of a bucket. The next page must be requested separately.
    Bucket(BucketPage),
    /// New stamps (logical timestamps) of the services whose visible content has changed on the sender.
    Stamps(Vec<(ServiceKey, Stamp)>),
}
