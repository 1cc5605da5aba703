//! Events that the driver passes to the Raft core.

use bytes::Bytes;

use crate::entry::Entry;
use crate::membership::Change;
use crate::message::{Message, Proposal, SnapshotMeta};
use crate::types::{DiskSpaceLevel, Index, LoadId, NodeId, ProposalId, ReadId, Token};

/// An input event for the Raft core. The driver must pass events in the order in which it observed them.
#[derive(Clone, Debug)]
pub enum Input {
    /// One tick of the driver's clock has passed. [`crate::Config`] defines times in ticks.
    Tick,
    /// A message from an authenticated member.
    Message(Message),
    /// Proposals of local clients. A follower forwards them to the leader.
    Propose(Vec<Proposal>),
    /// A membership change. Only the leader accepts it.
    Change {
        /// ID chosen by the caller, echoed in [`crate::Effects::outcomes`].
        id: ProposalId,
        /// The requested membership change.
        change: Change,
    },
    /// Local linearizable reads that need a read index.
    ReadIndex(Vec<ReadId>),
    /// Transfers leadership. Only the leader accepts it.
    Transfer {
        /// ID chosen by the caller, echoed in [`crate::Effects::outcomes`] if the transfer is rejected.
        id: ProposalId,
        /// The transfer target; `None` lets the leader choose the most suitable member.
        to: Option<NodeId>,
    },
    /// All [`crate::Persist`] writes up to and including this token are durable.
    Persisted(Token),
    /// All entries up to this index are applied to the state machine.
    Applied(Index),
    /// All entries up to this index are durable in the state machine, so the log may be compacted up to it.
    Compact(Index),
    /// Result of a disk read ([`crate::LoadRequest`]).
    Loaded {
        /// ID of the request.
        id: LoadId,
        /// The data that was read.
        result: LoadResult,
    },
    /// The snapshot requested by [`crate::SnapshotTask::Create`] is complete and synced on this node's disk. `None` if
    /// it could not be created; the Raft core requests it again when needed.
    SnapshotCreated(Option<SnapshotMeta>),
    /// The state machine has loaded the snapshot requested by [`crate::SnapshotTask::Install`].
    Installed(SnapshotMeta),
    /// The received snapshot file does not match its metadata and was discarded. This input must precede the
    /// [`Input::Persisted`] for the last chunk, and the reply to that chunk must not be sent.
    SnapshotRefused(SnapshotMeta),
    /// A message to this member may have been lost, or its connection broke.
    Unreachable(NodeId),
    /// The free space level of the disk has changed.
    Space(DiskSpaceLevel),
    /// Sets the maximum size of the log retained for lagging members. Unlimited until this is set.
    KeepMax(u64),
}

/// Result of a disk read ([`crate::LoadRequest`]).
#[derive(Clone, Debug)]
pub enum LoadResult {
    /// Consecutive entries from the start of the range: at least one, at most as many as requested.
    Entries(Vec<Entry>),
    /// A chunk of a snapshot file. Shorter than requested only at the end of the file.
    Chunk(Bytes),
    /// The data no longer exists, because the log was compacted or the snapshot replaced.
    Gone,
}
