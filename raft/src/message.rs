//! Messages between nodes. They are plain values, which the driver encodes and sends.

use bytes::Bytes;

use crate::entry::Entry;
use crate::error::RejectionReason;
use crate::membership::Configuration;
use crate::types::{
    Boot, Checksum, DiskSpaceLevel, EntryId, Incarnation, Index, NodeId, ProposalId, ReadId, Term,
};

/// A message between two members, with its sender and term.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender and its current state.
    pub sender: Sender,
    /// The sender's term. Pre-vote requests and granted pre-votes contain the requested term in the body instead, so
    /// that a pre-vote never raises the receiver's term (Raft thesis §9.6).
    pub term: Term,
    /// The message body.
    pub body: Body,
}

/// The sender of a message. It is part of every message, so that a reply from an earlier incarnation (data directory
/// ID) of a node, or from before its restart, can be recognised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sender {
    /// Node ID.
    pub id: NodeId,
    /// The sender's incarnation. A node that rejoins after losing its data has a new one.
    pub incarnation: Incarnation,
    /// The sender's boot number (restart counter). Replies sent before its latest restart are ignored.
    pub boot: Boot,
    /// Set while the sender is suspect, that is, may have lost entries that it had acknowledged. Contains the boot
    /// number (restart counter) at which this began. The sender's acknowledgements, votes and heartbeat replies do not
    /// count.
    pub suspicion: Option<Boot>,
    /// Free space on the sender's disk.
    pub space: DiskSpaceLevel,
}

/// The body of a Raft message. Each request variant is followed by its reply variant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// Asks whether the receiver would vote for the sender. Does not change the receiver's state.
    PreVote(VoteRequest),
    /// Reply to [`Body::PreVote`].
    PreVoteReply(VoteReply),
    /// Requests a vote.
    Vote(VoteRequest),
    /// Reply to [`Body::Vote`]. A granted vote is sent after it is durable.
    VoteReply(VoteReply),
    /// An AppendEntries request. Without entries, it announces the commit index or probes the follower's log.
    Append(AppendRequest),
    /// Reply to [`Body::Append`]. An acknowledgement is sent after the entries are durable.
    AppendReply(AppendReply),
    /// Sent regularly by the leader. Also used for read requests and check-quorum.
    Heartbeat(Heartbeat),
    /// Reply to [`Body::Heartbeat`].
    HeartbeatReply(HeartbeatReply),
    /// A snapshot chunk.
    Snapshot(SnapshotChunk),
    /// Reply to [`Body::Snapshot`]. Sent after the chunk was written; for the last one, after the file was synced.
    SnapshotReply(SnapshotReply),
    /// Proposals forwarded to the leader.
    Forward(Vec<Proposal>),
    /// Results of forwarded proposals.
    ForwardReply(Vec<ProposalOutcome>),
    /// A follower's request for an index at which a read is linearizable (Raft thesis §6.4).
    ReadIndex(Vec<ReadId>),
    /// Reply to [`Body::ReadIndex`].
    ReadIndexReply(ReadIndexReply),
    /// Instructs the target of a leadership transfer to start an election immediately (Raft thesis §3.10).
    TimeoutNow,
    /// Clears the receiver's data loss flag, because its log again contains all entries that it could have
    /// acknowledged.
    Cleared(DataLossRepaired),
}

/// A candidate's request for a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoteRequest {
    /// The term for which the vote is requested. For a pre-vote this is one above the candidate's own.
    pub term: Term,
    /// Last entry of the candidate's log.
    pub last: EntryId,
    /// Whether the leader triggered this election to transfer leadership. Receivers then vote even though they have a
    /// live leader.
    pub transfer: bool,
}

/// The reply to a [`VoteRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoteReply {
    /// The term of the request. Used to detect stale replies.
    pub term: Term,
    /// Whether the vote is granted.
    pub granted: bool,
}

/// An AppendEntries request from the leader (Raft paper §5.3).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppendRequest {
    /// Term and index of the log entry that precedes `entries`.
    pub previous: EntryId,
    /// Consecutive entries with chained checksums; may be empty.
    pub entries: Vec<Entry>,
    /// The leader's commit index.
    pub commit: Index,
}

/// The reply to an [`AppendRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendReply {
    /// The follower's log matches the leader's up to an index, and this part is durable.
    Accepted {
        /// The index up to which the logs match.
        matched: Index,
    },
    /// The follower's log does not contain the entry before the appended ones.
    Rejected {
        /// `previous.index` of the rejected request, which identifies that request.
        previous_index: Index,
        /// The entry at which the leader should probe next; the logs cannot match beyond it. It is the follower's last
        /// entry, or its last entry whose term is not higher than the term in the request. The hint's term is that of
        /// the follower's entry.
        hint: EntryId,
    },
    /// The follower has no disk space for these entries.
    NoSpace,
}

/// Heartbeat of the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    /// The leader's commit index, capped at this follower's match index.
    pub commit: Index,
    /// Heartbeat sequence number, strictly increasing within a term. A reply proves that the sender was still
    /// the leader when this heartbeat was sent.
    pub round: u64,
    /// The last entry that the receiver has acknowledged to this leader, if any.
    pub last_acknowledged: Option<AcknowledgedEntry>,
    /// Every member has acknowledged the log up to this index; 0 if unknown. If the receiver becomes the leader, it
    /// need not retain these entries for other members.
    pub min_match_index: Index,
}

/// An entry that a member has acknowledged to the leader of this term, possibly before a restart. The entry cannot be
/// truncated during that term, so a member that is missing it has lost data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcknowledgedEntry {
    /// Incarnation (data directory ID) of the member that acknowledged the entry.
    pub incarnation: Incarnation,
    /// ID of the acknowledged entry; its term is 0 if the leader has already compacted it.
    pub entry: EntryId,
}

/// The reply to a [`Heartbeat`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeartbeatReply {
    /// Round number of the acknowledged heartbeat.
    pub round: u64,
    /// The follower's last durable index. The leader uses it to resume replication after a lost message.
    pub durable: Index,
}

/// Identifies a snapshot. Two snapshots are the same only if all fields are equal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotMeta {
    /// Last entry included in the snapshot.
    pub last: EntryId,
    /// Checksum of the last included entry, from which the log's checksum chain continues.
    pub checksum: Checksum,
    /// The membership in effect at `last`.
    pub configuration: Configuration,
    /// Size of the file in bytes.
    pub size_bytes: u64,
    /// crc32 of the whole file.
    pub file_checksum: u32,
}

/// A chunk of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotChunk {
    /// The snapshot that the chunk belongs to.
    pub meta: SnapshotMeta,
    /// Position of `data` in the file, in bytes. An empty `data` only queries the receiver's progress; `offset` is then
    /// the position of the next chunk.
    pub offset: u64,
    /// The chunk data.
    pub data: Bytes,
    /// crc32 of `data`.
    pub checksum: u32,
}

/// A receiver's progress with a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotReply {
    /// Last entry of the snapshot, which identifies it.
    pub last: EntryId,
    /// The receiver has written all snapshot data before this offset and expects the chunk that starts here.
    pub next_offset: u64,
    /// Offset of the chunk being replied to. Higher than `next_offset` if an earlier chunk was lost. `None` together
    /// with `installed`.
    pub chunk_offset: Option<u64>,
    /// Set when the snapshot is fully installed or not needed: the log matches the leader's up to this index.
    pub installed: Option<Index>,
}

/// A command to be appended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    /// ID chosen by the proposer.
    pub id: ProposalId,
    /// The encoded state machine command.
    pub payload: Bytes,
    /// Whether the command is accepted even if disk space is low, because it frees space or is needed to keep the
    /// cluster working.
    pub essential: bool,
}

/// Result of a proposal, as far as the leader knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProposalOutcome {
    /// ID of the proposal.
    pub id: ProposalId,
    /// ID of the appended, not yet committed entry, or the reason for a definitive rejection.
    pub result: Result<EntryId, RejectionReason>,
}

/// The reply to [`Body::ReadIndex`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadIndexReply {
    /// IDs of the reads in the request.
    pub ids: Vec<ReadId>,
    /// The index that must be applied before the reads are served, or the reason for the rejection.
    pub result: Result<Index, RejectionReason>,
    /// Boot number (restart counter) of the requesting node. A restarted node ignores replies to requests from before
    /// the restart.
    pub requester_boot: Boot,
}

/// The leader's confirmation that a node which may have lost data has caught up. Only valid if both boot numbers
/// (restart counters) in it match those of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DataLossRepaired {
    /// The boot number (restart counter) at which the node detected possible data loss.
    pub suspicion: Boot,
    /// The boot number (restart counter) at which the node caught up.
    pub boot: Boot,
}
