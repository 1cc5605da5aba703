//! The Raft consensus algorithm as a deterministic state machine, without any I/O.
//!
//! The driver steps [`Raft`]: [`Raft::step`] takes one [`Input`], and [`Raft::take_effects`] returns the [`Effects`]
//! that the driver must perform. This crate has no clock, disk, socket, thread or logging, and no map with a random
//! iteration order. The only randomness is a seeded generator for election timeouts, so the same inputs and seed always
//! produce the same effects.
//!
//! This page is the contract between the core and its driver: it should be enough to write another driver.
//!
//! # The driver loop
//!
//! ```text
//! loop {
//!     wait for one input; step it; step all other queued inputs
//!     let effects = raft.take_effects();   // the combined effects of these inputs
//!     start all effects; none waits for another effect of the same iteration
//! }
//! ```
//!
//! The inputs stepped before the effects are taken form a *step batch*: its proposals share one append and one sync,
//! and its reads share one heartbeat round. Ticks and peer messages should not queue behind proposals. An idle driver
//! may defer `Raft::deferrable_ticks` ticks. [`Raft::has_effects`] is true after every step until the effects are
//! taken; the effects may be empty.
//!
//! # Handling effects
//!
//! | field | action | response |
//! |---|---|---|
//! | `send` | send immediately; may be lost, duplicated or reordered | [`Input::Unreachable`] when a connection broke |
//! | `persist` | write in token order, never skipping one; several may share one sync. Then send `then_send` | [`Input::Persisted`] |
//! | `load` | read from disk, in any order, on any thread | [`Input::Loaded`], always exactly one |
//! | `apply` | apply to the state machine, in order | [`Input::Applied`] of the last one (or of any prefix) |
//! | `reads` | serve once that index is applied | - |
//! | `outcomes` | report rejections, and the positions of appended entries, to the proposers | - |
//! | `snapshot` | create one, or install the one received. If `apply` is set too, it comes first | [`Input::SnapshotCreated`], [`Input::Installed`] |
//! | `role`, `configuration` | notify observers; connect to the members | - |
//!
//! # Ordering rules
//!
//! 1. *Messages in [`Persist::then_send`] are sent only after the write is durable.* These are votes, vote requests,
//!    acknowledgements and the first messages of a new term; no other "sync before reply" rule is needed.
//! 2. Writes become durable in token order; [`Input::Persisted`] confirms its token *and all earlier ones*. Writes may
//!    be coalesced: the final state of several writes may be written in one operation, if all their messages are then
//!    sent in order.
//! 3. A [`Persist`] with nothing but `then_send` needs no sync of its own: it only waits for the
//!    earlier ones.
//! 4. A changed term or vote must be durable wherever recovery looks for it before `then_send` is sent. `hard_state`
//!    also accompanies entries; then only `commit` is new, and losing it is harmless.
//! 5. Inputs are passed in the order in which the driver observed them. `Applied`, `Loaded`, `SnapshotCreated` and
//!    `Installed` may arrive late; stale ones are ignored.
//! 6. A failed write is fatal: pass no more inputs, and restart from the disk. There is no input for it.
//! 7. After a crash all state comes from [`RecoveredState`]: entries above `RecoveredState::applied` may be applied
//!    again, so that index must be stored atomically with the effects of its entries.
//! 8. A snapshot created by the driver must carry [`Raft::configuration_at`] its last index.
//! 9. Pass [`Input::Compact`] only for entries that are *durable* in the state machine.
//! 10. The file of a snapshot whose last chunk was confirmed must be kept until its [`Input::Installed`], even if a
//!     local snapshot is completed in the meantime.
//! 11. If the file does not match its [`SnapshotMeta`] after the last chunk, the driver passes
//!     [`Input::SnapshotRefused`] before that chunk's [`Input::Persisted`], and removes the chunk's [`SnapshotReply`]
//!     from `then_send`. This is the only message that may be withheld.
//!
//! # Guarantees
//!
//! - Entries in `apply` are committed and durable on this node (min(commit, durable)), contiguous, each emitted exactly
//!   once between two restarts, within [`Config::unapplied_bytes_max`] of unconfirmed bytes.
//! - A [`RejectionReason`] is definitive: the proposal is in no log and never will be. The converse does not apply: an
//!   appended proposal may be truncated, and a forwarded one may be lost in transit; the proposer learns the result
//!   only from the state machine. Forwarded proposals that were appended are not reported; their rejections are
//!   returned as outcomes.
//! - Every read gets exactly one [`ReadOutcome`]. The index is at least the cluster's commit index at the time of the
//!   request. After two election timeouts without a reply, the outcome is [`RejectionReason::NoLeader`]; a leader that
//!   steps down forwards its pending local reads to its successor.
//! - No message causes a panic: malformed ones are dropped. Violated internal invariants, and drivers that break the
//!   rules above, do cause a panic, in release builds too.
//!
//! # What the driver must not do
//!
//! - Use a [`ProposalId`] or a [`ReadId`] twice, *even in another boot or incarnation* of the node or for a retry of
//!   the same command. Replies are matched by these IDs, may arrive late or twice, and may be meant for an earlier
//!   incarnation or boot of this node ID. (Put the boot number in the upper bits, and below it a counter whose initial
//!   value is derived from the incarnation.)
//! - Pass in messages from unauthenticated peers. The core trusts the [`Sender`] of a message.
//!
//! # Disk space
//!
//! A leader that is low on disk space, or has no quorum with free space, rejects all but essential proposals
//! ([`Proposal::essential`]) with [`RejectionReason::LowOnSpace`]; at [`DiskSpaceLevel::Critical`] it rejects those
//! too. The first time its own disk runs low, it transfers leadership to a member with free space, if there is one. A
//! follower cannot know which entries are essential. When low on space, it accepts appends of no-ops, memberships, or
//! at most 64 KiB (deletions and history trimming are small; the free-space reserve covers other small entries), and
//! the leader limits its appends to that size; at `Critical` it accepts none ([`AppendReply::NoSpace`]). Term and vote
//! are always written. A member that is low on space is neither promoted nor chosen as a transfer target, and at
//! `Critical` it does not campaign.
//!
//! # Suspected data loss
//!
//! A node that may have lost acknowledged entries is *suspect*: it starts with [`RecoveredState::suspicion`] and
//! reports this in every [`Sender`]. It does not vote, campaign, or get promoted; leaders reset its match index to 0,
//! count neither its acknowledgements nor its heartbeat replies, and ignore replies from its earlier boots. A leader
//! that learns of a suspect node appends a no-op. Once that entry is committed without the node, and the node has it
//! too, the leader sends [`Body::Cleared`]. The node persists this ([`Persist::clear_suspicion`]) and counts towards
//! quorums again.
//!
//! A log may also lose acknowledged entries at its end without any sign of corruption. Each heartbeat therefore names
//! the last entry that its receiver has acknowledged in this term ([`AcknowledgedEntry`]); a node that is missing this
//! entry marks itself as suspect ([`Persist::raise_suspicion`]).
//!
//! # Lagging members
//!
//! A leader compacts its log ([`Input::Compact`]) only as far as responsive members have it, or will have it from the
//! snapshot that they are receiving, however long that takes. [`Input::KeepMax`] limits the bytes retained this
//! way; nothing is retained on a disk that is low on space.
//!
//! # Terminology
//!
//! - *last, durable, committed, applied*: the highest log index that, respectively, is in memory, survives a crash,
//!   cannot be overwritten by a leader, and was confirmed by the state machine. applied <= min(committed, durable), and
//!   both <= last.
//! - *base*: the compaction point, that is, the entry that the log starts after.
//! - *match, next*: the index up to which a peer's log is known to durably match the leader's; the next index to send.
//! - *promise*: term and vote, which must survive a crash.
//! - *round*: a numbered heartbeat of a leader; for a learner, also one phase of catching up.
//! - *incarnation, boot*: a random number that a node chooses when its data directory is created; a counter of its
//!   starts.
//!
//! # References
//!
//! | topic | modules | source |
//! |---|---|---|
//! | terms, roles, dispatch | `node`, `role` | paper §5.1 |
//! | elections, pre-vote | `candidate`, `follower` | paper §5.2, §5.4.1; thesis §9.6 |
//! | leader stickiness, check-quorum | `follower`, `leader` | thesis §4.2.3, §6.2 |
//! | replication, pipelining | `replication`, `progress`, `inflight` | paper §5.3; thesis §10.2 |
//! | leader writes to its disk in parallel | `writes`, `core` | thesis §10.2.1 |
//! | commit rule | `leader` | paper §5.4.2 |
//! | membership, learners | `membership`, `leader`, `quorum` | thesis §4.1-4.3 |
//! | transfer | `transfer` | thesis §3.10 |
//! | stalled replication | `stall` | this crate |
//! | snapshots, compaction | `snapshot_send`, `snapshot_receive`, `log` | paper §7; thesis §5 |
//! | silent data loss | `data_loss`, `conflict` | this crate |
//! | ReadIndex | `read`, `leader` | thesis §6.4 |
//! | tick coalescing | `tick_coalescing` | this crate |
//! | support for the model checker | `untimed` | this crate |
//!
//! # Injected bugs
//!
//! With the feature `seeded-bugs`, [`Config`] has a field `bug: Option<RaftBug>` that disables one safety check; see
//! [`RaftBug`] for the list.

mod candidate;
mod config;
mod conflict;
mod core;
mod data_loss;
mod effects;
mod entry;
mod error;
mod follower;
mod inflight;
mod injected_bugs;
mod input;
mod leader;
mod log;
mod membership;
mod message;
mod node;
mod progress;
mod quorum;
mod read;
mod recovered_state;
mod replication;
mod role;
mod snapshot_receive;
mod snapshot_send;
mod stall;
mod status;
mod tick_coalescing;
mod transfer;
mod types;
mod untimed;
mod writes;

pub use injected_bugs::RaftBug;

pub use config::Config;
pub use conflict::LogConflict;
pub use effects::{
    ChunkWrite, Effects, LoadRequest, LoadTarget, Persist, ReadOutcome, RoleChange, RoleKind, SnapshotTask,
};
pub use entry::{Entry, EntryKind};
pub use error::{ConfigError, RejectionReason};
pub use input::{Input, LoadResult};
pub use membership::{ADDRESS_BYTES_MAX, Change, Configuration, ConfigurationError, MEMBERS_MAX, Member};
pub use message::{
    AcknowledgedEntry, AppendReply, AppendRequest, Body, DataLossRepaired, Heartbeat, HeartbeatReply,
    Message, Proposal, ProposalOutcome, ReadIndexReply, Sender, SnapshotChunk, SnapshotMeta, SnapshotReply,
    VoteReply, VoteRequest,
};
pub use node::Raft;
pub use quorum::VoteTally;
pub use recovered_state::{Identity, RecoveredState};
pub use status::{PeerStatus, Status};
pub use types::{
    Boot, Checksum, DiskSpaceLevel, EntryId, HardState, Incarnation, Index, LoadId, LogPosition, NodeId,
    ProposalId, ReadId, Term, Token,
};
