//! The initial state of a node.

use crate::membership::Configuration;
use crate::message::SnapshotMeta;
use crate::types::{Boot, Checksum, EntryId, HardState, Incarnation, Index, LogBase, NodeId, Term};

/// Identity of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// Node id.
    pub id: NodeId,
    /// Random number chosen when the data folder was created.
    pub incarnation: Incarnation,
    /// Number of this start.
    pub boot: Boot,
}

/// State found on disk. All of it must be durable and verified. The page cache alone is not sufficient, since it may
/// contain data whose sync has failed; so the storage writes the newest part again before the start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    /// Term, vote and commit index.
    pub hard_state: HardState,
    /// The last entry that is no longer in the log.
    pub base: LogBase,
    /// First index and term of each run of entries with the same term, ascending; empty for an empty log.
    pub terms: Vec<(Index, Term)>,
    /// Size of the log after its base up to some entries, ascending, by [`crate::Entry::size_bytes`]. The last entry is
    /// among them. If this is empty, the log is assumed to be as large as it may be.
    pub sizes: Vec<(Index, u64)>,
    /// Last entry; equal to the base for an empty log.
    pub last: EntryId,
    /// Checksum of the last entry.
    pub last_checksum: Checksum,
    /// The membership in force at the base and all later ones in the log, with their indices, ascending. Empty for a
    /// node that has never got a membership.
    pub configurations: Vec<(Index, Configuration)>,
    /// Last entry applied to the state machine; not lower than the base.
    pub applied: Index,
    /// The newest complete snapshot file, if there is one.
    pub snapshot: Option<SnapshotMeta>,
    /// Set if this node is suspect: the boot number at which this began.
    pub suspicion: Option<Boot>,
}
