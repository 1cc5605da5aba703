//! Newtypes for IDs, terms and indices, so that signatures contain no bare integers.

use std::fmt;

macro_rules! id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

id! {
    /// ID of a node, unique in its cluster and chosen by the operator (`RNACOS_RAFT_NODE_ID`). 0 means no node.
    NodeId
}
id! {
    /// A Raft term (paper §5.1). It is 0 before the first election.
    Term
}
id! {
    /// Position of an entry in the log. The first entry has index 1; 0 is the position before it.
    Index
}
id! {
    /// Random ID of a node's data directory, chosen when the node joins with an empty directory. A node with the same
    /// node ID but a different incarnation is a different member, because it has lost its previous term, vote and
    /// entries.
    Incarnation
}
id! {
    /// Restart counter within an incarnation (data directory ID). It is incremented and synced before the node sends
    /// any message.
    Boot
}
id! {
    /// Sequence number of a disk write ([`crate::Persist`]). Strictly increasing until the process restarts.
    Token
}
id! {
    /// Identifies a read that is waiting for a read index. Never reused, not even by another incarnation (data
    /// directory ID).
    ReadId
}
id! {
    /// ID of a proposal, chosen by the proposer. The Raft core echoes it and does not interpret it.
    ProposalId
}
id! {
    /// Identifies a disk read ([`crate::LoadRequest`]).
    LoadId
}

impl Index {
    /// The index after this one.
    pub fn next(self) -> Index {
        Index(self.0 + 1)
    }

    /// The index before this one; 0 for index 0.
    pub fn prev(self) -> Index {
        Index(self.0.saturating_sub(1))
    }
}

impl Term {
    /// The term after this one.
    pub fn next(self) -> Term {
        Term(self.0 + 1)
    }
}

/// Index and term of an entry. Two logs that contain entries with the same ID are identical up to that entry (Raft
/// paper §5.3, Log Matching).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct EntryId {
    /// Term of the leader that appended the entry.
    pub term: Term,
    /// Position in the log.
    pub index: Index,
}

impl EntryId {
    /// Whether a log with this last entry is "at least as up-to-date" (Raft paper §5.4.1): the later term wins, then
    /// the longer log.
    pub fn is_up_to_date_with(self, other: EntryId) -> bool {
        (self.term, self.index) >= (other.term, other.index)
    }
}

/// State that must survive a crash besides the log. Written with [`crate::Persist`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HardState {
    /// Highest term seen by this node.
    pub term: Term,
    /// The candidate that this node voted for in `term`.
    pub vote: Option<NodeId>,
    /// A lower bound of the commit index. It is only an optimisation and may be outdated.
    pub commit: Index,
}

/// The compaction point: the last entry removed from the start of the log. It and all earlier entries are
/// included in the state machine or a snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogPosition {
    /// Term and index of the last compacted entry; (0, 0) if the log was never compacted.
    pub id: EntryId,
    /// Checksum of the last compacted entry, from which the checksum chain continues; 0 if the log was never compacted.
    pub checksum: Checksum,
}

/// CRC-32 of an entry, computed over its fields, its payload and the checksum of the previous entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Checksum(pub u32);

/// Free space on the disk with the log, as measured by the node itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DiskSpaceLevel {
    /// Free space is above the reserved minimum. All entries are accepted.
    #[default]
    Ample,
    /// Free space is below the reserved minimum. Only essential proposals, such as deletions, are accepted, and
    /// followers only append small entries.
    Low,
    /// Free space is below a quarter of the reserved minimum. No entries are accepted.
    Critical,
}
