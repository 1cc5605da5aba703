//! The initial state of a node.

use crate::membership::Configuration;
use crate::message::SnapshotMeta;
use crate::types::{Boot, Checksum, EntryId, HardState, Incarnation, Index, LogPosition, NodeId, Term};

/// Identity of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// Node ID.
    pub id: NodeId,
    /// Random number chosen when the data directory was created.
    pub incarnation: Incarnation,
    /// Boot number: a counter of this node's starts.
    pub boot: Boot,
}

/// State recovered from disk. All of it must be durable and verified. The page cache alone is not sufficient, since it
/// may contain data whose sync has failed; so the storage rewrites the end of the log at startup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveredState {
    /// Term, vote and commit index.
    pub hard_state: HardState,
    /// The last compacted entry.
    pub base: LogPosition,
    /// First index and term of each run of entries with the same term, ascending; empty for an empty log.
    pub terms: Vec<(Index, Term)>,
    /// Samples of (index, cumulative log size since the compaction point), in ascending order, measured by
    /// [`crate::Entry::size_bytes`]. Includes the last entry. If empty, the log is assumed to have its maximum size.
    pub sizes: Vec<(Index, u64)>,
    /// Last log entry; equal to `base` if the log is empty.
    pub last: EntryId,
    /// Checksum of the last entry.
    pub last_checksum: Checksum,
    /// The membership in effect at the compaction point and all later ones in the log, with their indices,
    /// ascending. Empty for a node that has never received a membership.
    pub configurations: Vec<(Index, Configuration)>,
    /// Last entry applied to the state machine; not lower than the compaction point.
    pub applied: Index,
    /// The newest complete snapshot file, if there is one.
    pub snapshot: Option<SnapshotMeta>,
    /// Set if this node may have lost acknowledged entries: the boot number (restart counter) at which this was
    /// detected.
    pub suspicion: Option<Boot>,
}
