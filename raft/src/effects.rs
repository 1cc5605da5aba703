//! The I/O that the driver (the event loop that runs a [`crate::Raft`]) must perform.

use std::ops::Range;

use bytes::Bytes;

use crate::entry::Entry;
use crate::error::RejectionReason;
use crate::membership::Configuration;
use crate::message::{Message, ProposalOutcome, SnapshotMeta};
use crate::types::{HardState, Index, LoadId, LogPosition, NodeId, ReadId, Term, Token};

/// The I/O that the caller must perform, like `Ready` in etcd-io/raft. The fields are independent of each other unless
/// stated otherwise. In particular, the leader writes to its disk in parallel with replicating to its followers.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Effects {
    /// Messages that may be sent without waiting for `persist`. The transport should keep the order of messages to the
    /// same member, but the Raft core also works if it does not.
    pub send: Vec<(NodeId, Message)>,
    /// Data to write to disk. Writes must be performed in the order of their sequence numbers (tokens), without
    /// skipping any. Several writes may share one fsync.
    pub persist: Option<Persist>,
    /// Data to read from disk. Results are passed back as [`crate::Input::Loaded`], in any order.
    pub load: Vec<LoadRequest>,
    /// The next committed entries, to be applied in order; empty if there are none. All of them are durable
    /// on this node.
    pub apply: Vec<Entry>,
    /// Local reads that may be served or were rejected.
    pub reads: Vec<ReadOutcome>,
    /// Results of local proposals and membership changes. An appended proposal is not committed yet: the client must
    /// get its response from the state machine.
    pub outcomes: Vec<ProposalOutcome>,
    /// A snapshot to create or to install.
    pub snapshot: Option<SnapshotTask>,
    /// Set when the term, the role or the known leader has changed.
    pub role: Option<RoleChange>,
    /// Set when the current membership has changed, because a membership entry was appended or truncated.
    pub configuration: Option<Configuration>,
}

/// A single atomic write. The fields must be applied in the order in which they are declared.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Persist {
    /// Sequence number with which the driver confirms this write and every earlier one.
    pub token: Token,
    /// A chunk of the snapshot being received.
    pub chunk: Option<ChunkWrite>,
    /// Delete the whole log, and start a new one after this snapshot, whose file is complete and synced.
    pub reset_to: Option<SnapshotMeta>,
    /// Delete the log entry at this index and all later entries.
    pub truncate_from: Option<Index>,
    /// Entries to append. They directly follow the last entry that remains after any truncation.
    pub entries: Vec<Entry>,
    /// Term, vote and commit index. A changed term or vote must be durable, both in the log and in the log checkpoint
    /// file, before the messages in `then_send` are sent.
    pub hard_state: Option<HardState>,
    /// Delete all entries up to and including this one. They are durable in the state machine.
    pub compact_to: Option<LogPosition>,
    /// Whether to persist the flag that this node has lost acknowledged entries, with its current boot number (restart
    /// counter).
    pub raise_suspicion: bool,
    /// Whether to clear the persisted flag that this node may have lost data.
    pub clear_suspicion: bool,
    /// Votes, vote requests and acknowledgements. They must not be sent until this entire write is durable
    /// (etcd-io/raft calls them attached responses).
    pub then_send: Vec<(NodeId, Message)>,
}

/// A chunk of a snapshot file to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChunkWrite {
    /// The snapshot that the chunk belongs to.
    pub meta: SnapshotMeta,
    /// Position of `data` in the file, in bytes. 0 begins a new file.
    pub offset: u64,
    /// The chunk data.
    pub data: Bytes,
    /// True for the last chunk (`offset + data.len() == meta.size_bytes`). The file must then be verified, synced and
    /// renamed.
    pub last: bool,
}

/// A request to read from disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadRequest {
    /// Request ID, echoed in the response.
    pub id: LoadId,
    /// The data to read.
    pub target: LoadTarget,
}

/// The data that a disk read must return.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoadTarget {
    /// Log entries from the start of the range until its end or until `bytes_max` is reached; at least one entry.
    Entries {
        /// Half-open range of indices.
        range: Range<Index>,
        /// Size limit, measured by [`Entry::size_bytes`].
        bytes_max: usize,
    },
    /// A chunk of a snapshot file.
    Chunk {
        /// The snapshot to read from.
        meta: SnapshotMeta,
        /// Offset of the chunk in the file, in bytes.
        offset: u64,
        /// Maximum number of bytes to read.
        bytes_max: usize,
    },
}

/// Result of a read index request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadOutcome {
    /// ID of the read.
    pub id: ReadId,
    /// The index that must be applied before the read is served, or the reason for the rejection.
    pub result: Result<Index, RejectionReason>,
}

/// A request for the driver to create or install a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotTask {
    /// A member needs entries that are no longer in the log. Create a snapshot at the current applied index and respond
    /// with [`crate::Input::SnapshotCreated`].
    Create {
        /// The snapshot must include this index.
        at_least: Index,
    },
    /// A received snapshot file is complete, and the log starts after it. Load it into the state machine and
    /// respond with [`crate::Input::Installed`]. No entries are applied in the meantime.
    Install(SnapshotMeta),
}

/// Role of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RoleKind {
    /// Replicates the log, but does not vote and is never a candidate.
    #[default]
    Learner,
    /// Follows a leader or waits for one.
    Follower,
    /// Runs a pre-vote to check whether it would win an election (Raft thesis §9.6).
    PreCandidate,
    /// Requests votes.
    Candidate,
    /// Leads the cluster.
    Leader,
}

/// The current term, role and leader, after one of them has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RoleChange {
    /// The current term.
    pub term: Term,
    /// The current role.
    pub role: RoleKind,
    /// The leader of the term, if it is known.
    pub leader: Option<NodeId>,
}
