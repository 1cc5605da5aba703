//! Messages between nodes about the naming registry.

use std::sync::Arc;

use crate::model::ServiceKey;
use crate::naming::{BUCKET_COUNT, Batch, BucketPage, LogicalTimes, Origin, RecordKey, Revision, Timestamp};

/// Summary of a node's replica of the instance records of one origin (a node ID and boot number).
#[derive(Clone, Debug, PartialEq)]
pub struct OriginDigest {
    /// Node ID and boot number of the node that owns the instance records.
    pub origin: Origin,
    /// The sender has all changes of the origin node up to this revision.
    pub known: Revision,
    /// Revision of the newest change that the sender has. Earlier changes may be missing if it arrived out of
    /// order.
    pub newest: Revision,
    /// Digest of the instance records.
    pub checksums: Box<[u64; BUCKET_COUNT]>,
    /// Time since the sender last received a message from the origin node, in milliseconds; applies while the two are
    /// connected. Nodes of earlier versions send 0.
    pub since_contact_ms: u64,
    /// `None` while the sender is connected to the origin. Otherwise the time for which no node has been connected to
    /// the origin, in milliseconds. The value is forwarded so that a node that receives the replicated records does not
    /// restart the grace period.
    pub absent_ms: Option<u64>,
}

/// State of a node with incomplete instance data: it is still loading from peers, or no peer had more data and it is
/// waiting for clients to register again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IncompleteRegistryStatus {
    /// Remaining time in which clients are expected to re-register the previously known instances, in milliseconds. 0
    /// if the node had none.
    pub remaining_wait_ms: u64,
}

/// A message on the stream from a node to a peer.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    /// First message of a stream.
    Hello {
        /// Node ID and boot number of the sender.
        origin: Origin,
        /// The receiver's node ID and boot number as last seen by the sender, and the revision up to which the sender
        /// has the receiver's instance records.
        known_revision: Option<(Origin, Revision)>,
        /// Set if the sender's instance data is incomplete.
        incomplete: Option<IncompleteRegistryStatus>,
    },
    /// Changes made by the sender. Peers that have acknowledged the same revision share one batch.
    Changes(Arc<Batch>),
    /// Acknowledges changes up to a revision. Also the response to a rejected batch.
    Ack {
        /// Node ID and boot number of the node whose changes are acknowledged.
        origin: Origin,
        /// The sender has all changes of the origin node up to this revision.
        known: Revision,
        /// If true, the receiver must resume from `known`: a batch was rejected, or fetched buckets have superseded the
        /// changes.
        resume: bool,
    },
    /// Digests of all instance records that the sender has, its own first. Also serves as a heartbeat.
    Verify {
        /// One digest for each node (by ID and boot number) whose instance records the sender has.
        digests: Vec<OriginDigest>,
        /// The sender's logical time.
        times: LogicalTimes,
        /// Set if the sender's instance data is incomplete.
        incomplete: Option<IncompleteRegistryStatus>,
        /// True if the sender has pruned instance removals from its changelog that the receiver has not seen. The
        /// receiver must then fetch the differing buckets of the sender's own instance records, and acknowledge the
        /// resulting revision.
        resync: bool,
    },
    /// Keeps an idle peer stream alive.
    Heartbeat {
        /// The sender's logical time.
        times: LogicalTimes,
    },
    /// Requests an immediate [`Message::Verify`]. Sent by a node that lost a peer while it was loading.
    RequestDigests,
    /// Requests the instance records of an origin node in some service buckets.
    RequestBuckets {
        /// Node ID and boot number of the node whose instance records are requested.
        origin: Origin,
        /// Indexes of the service buckets.
        buckets: Vec<usize>,
        /// Pagination cursor: requests the instance records after this key. If set, the request covers one bucket.
        /// `None` starts at the first record.
        after: Option<RecordKey>,
    },
    /// Response to [`Message::RequestBuckets`]: one page of a service bucket. The next page must be requested
    /// separately.
    Bucket(BucketPage),
    /// New logical timestamps of the services whose visible content has changed on the sender.
    Stamps(Vec<(ServiceKey, Timestamp)>),
}
