//! The status of a Raft node, for metrics, health checks and the console.

use crate::conflict::LogConflict;
use crate::effects::RoleKind;
use crate::membership::Configuration;
use crate::types::{Boot, DiskSpaceLevel, Index, NodeId, Term};

/// Current status of a Raft node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// Current term.
    pub term: Term,
    /// Current role.
    pub role: RoleKind,
    /// Leader of the term, if it is known.
    pub leader: Option<NodeId>,
    /// Index of the last compacted entry.
    pub base: Index,
    /// Last index of the log.
    pub last: Index,
    /// Last durable index.
    pub durable: Index,
    /// Commit index.
    pub committed: Index,
    /// Last index confirmed as applied.
    pub applied: Index,
    /// Set while this node may have lost acknowledged entries: the boot number (restart counter) at which this was
    /// detected.
    pub suspicion: Option<Boot>,
    /// Set if this node has committed entries that are missing in its leader's log.
    pub conflict: Option<LogConflict>,
    /// The current membership.
    pub configuration: Configuration,
    /// Size of the entries appended by this leader but not committed.
    pub uncommitted_bytes: usize,
    /// State of each peer; empty unless this node is the leader.
    pub peers: Vec<PeerStatus>,
}

/// A leader's view of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerStatus {
    /// Node ID of the peer.
    pub id: NodeId,
    /// Last index known to be durable on the peer.
    pub matched: Index,
    /// Next index to be sent.
    pub next: Index,
    /// Number of unacknowledged AppendEntries requests.
    pub inflight: usize,
    /// Whether the peer is receiving a snapshot.
    pub in_snapshot: bool,
    /// Whether the peer has responded within the last election timeout.
    pub active: bool,
    /// Whether the peer may have lost acknowledged entries and therefore does not count towards a quorum.
    pub suspect: bool,
    /// Free space on the peer's disk.
    pub space: DiskSpaceLevel,
}
