//! Persistent storage of a node: where each kind of data is stored, and which data survives which crash.
//!
//! | name in the data directory | content | durability |
//! |---|---|---|
//! | `FORMAT` | format version, identity | written last when the directory is initialized |
//! | `LOCK` | locked by the process that uses the directory | – |
//! | `mark` | identity, boot number (restart counter), term, vote, end of the synced log, suspected data loss | synced on every write |
//! | `members` | copy of the memberships in the log | replaced atomically, synced |
//! | `wal/` | fjall: the log, term and vote, the base of the log | every batch synced |
//! | `state/` | fjall: the tables of the state machine and their applied position | before the log is compacted |
//! | `snapshots/` | the newest snapshot | before the file gets its final name |
//! | `naming` | upper limit of the timestamps that the registry has used | replaced atomically, synced |
//! | `instances` | the latest records that this node wrote to its registry | never synced, may be lost |
//! | `ballast` | 4 MiB of reserved space, released in slices when the volume is full | never synced |
//! | `starts` | latest boot number of each member, to detect an older copy of a directory | replaced atomically |
//! | `errand`, `errand.answer` | request from a local command, and its response | removed when read |
//! | `restoring` | exists while a backup is being restored | until the restore has finished |
//! | `wal.new`, `leftover-*` | temporary files of a startup in progress | removed when it finishes |
//! | `aside/` | quarantined files that could not be used; the server never deletes them | – |
//!
//! All functions block; this crate uses no async runtime. States of a data directory:
//!
//! ```text
//! DataDir::open ── stage ──► Empty ── begin_init ──► Started ── finish_init ──► Formed ── start ──► Opened
//! ```
//!
//! [`OpenedStorage`] has one part for each owner: [`LogWriter`] for its thread, [`LogReader`] for the thread that reads
//! entries for slow peers, [`Tables`] for the applier, [`Snapshots`] for creating and installing snapshots, and
//! [`raft::RecoveredState`] for the Raft core.
//!
//! # Guarantees
//! * After a [`WriterEvent::Persisted`] the write is synced in the log. A term or vote is synced in the log checkpoint
//!   file, too.
//! * After a crash or power cut, opening the directory recovers every write that was reported as complete, or reports
//!   that this is not possible. In the latter case, the node starts as *suspect* and counts towards no quorum until a
//!   leader has confirmed that it has caught up, or opening fails with an error that says what to do. Detected
//!   corruption is always reported.
//! * Known limitation: the log above the fsync position recorded in `mark` (at most one second or 8 MiB) may be
//!   corrupted on disk after it was reported as complete. If that happens to the last batch, it is indistinguishable
//!   from a torn write.
//! * Startup deletes no data. An OS error aborts it, and is never treated as corruption.
//! * A write that fails because the volume is full is retried when there is free space. Any other failed write or sync
//!   is fatal: the process performs no more writes.
//!
//! `docs/internals/storage-format.md` describes the formats byte by byte.

#![cfg_attr(
    not(test),
    deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)
)]

mod acknowledgements;
pub mod backup;
mod ballast;
pub mod checkpoint;
mod cluster_mismatch_files;
pub mod codec;
mod commit_rows;
mod compaction;
mod data_dir;
mod database;
mod error;
mod error_hints;
pub mod fault;
mod fjall_internals;
mod frames;
mod hard_state;
mod incremental_sync;
pub mod journal;
mod layout;
mod log;
mod marker;
mod membership;
mod metrics;
mod open;
pub mod platform;
pub mod recover;
mod recovery_finding;
mod seeded_hash;
pub mod snapshot;
mod snapshot_install;
mod space;
mod state_store;
mod table;
mod verify;
mod watermark;
mod write_buffer;
mod writer;

use std::fmt;
use std::str::FromStr;

pub use cluster_mismatch_files::SplitFiles;
pub use data_dir::{DataDir, InitStage};
pub use error::{OpenError, ReadError, StorageError};
pub use error_hints::DatabaseError;
pub use frames::FrameFile;
pub use incremental_sync::IncrementalSyncFile;
pub use layout::{FORMAT_VERSION, FormatFile, Paths, read as read_whole_file, write_file_atomically};
pub use log::LogReader;
pub use marker::Marker;
pub use metrics::{BATCH_SIZE_BUCKETS, Histogram, SYNC_BUCKETS_US, WriterMetrics};
pub use recovery_finding::RecoveryFinding;
pub use seeded_hash::RandomSeedHashBuilder;
pub use snapshot::{SnapshotFile, Snapshots};
pub use space::{InsufficientSpace, RESERVE_BYTES, SpaceProbe, Volume, statvfs};
pub use table::{KEY_BYTES_MAX, Rows, Table, Tables, TablesBatch, TablesView};
pub use verify::{VerificationReport, Verifier};
pub use watermark::{Watermark, WatermarkFile};
pub use writer::{LogWriter, SnapshotRejection, WriterEvent, WriterHandle};

/// Identifies a cluster. Generated randomly by the node that bootstraps the cluster. 0 means no cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ClusterId(pub u128);

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl FromStr for ClusterId {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<ClusterId, Self::Err> {
        u128::from_str_radix(text, 16).map(ClusterId)
    }
}

/// Options for opening a data directory.
#[derive(Clone, Default)]
pub struct Options {
    /// Expected ID of the node. A directory of another node is rejected.
    pub node_id: Option<raft::NodeId>,
    /// Free disk space, in bytes, below which Raft proposals are rejected. The default is [`RESERVE_BYTES`], or a tenth
    /// of the volume if the volume is smaller than 5 GiB.
    pub reserve_bytes: Option<u64>,
    /// Measures the free disk space. The default is [`statvfs`] of the data directory.
    pub space_probe: Option<SpaceProbe>,
    /// Whether to verify all state tables, and replace them if one is corrupt. Otherwise, tables that can be opened are
    /// only replaced if they can be rebuilt from the log.
    pub repairs_state: bool,
    /// Describes the state tables, so that they can be repaired.
    pub layout: StateLayout,
}

/// Reads the membership from the state tables.
pub type MembershipReaderFn = fn(&TablesView) -> Result<Option<raft::Configuration>, StorageError>;

/// Information about the contents of the state tables that a repair needs.
#[derive(Clone, Copy, Debug, Default)]
pub struct StateLayout {
    /// The tables whose corrupt rows may be discarded if an operator accepts the loss, with names for the report.
    pub discardable: &'static [(Table, &'static str)],
    /// Reads the cluster membership at the applied log position from the state tables. Used when all other copies of
    /// the membership are lost.
    pub membership: Option<MembershipReaderFn>,
}

/// An open data directory, split into components for different threads. The directory stays locked until all
/// components are dropped.
pub struct OpenedStorage {
    /// ID, incarnation and boot number (restart counter) of this node. The boot number is new and already durable.
    pub identity: raft::Identity,
    /// The cluster to which the node belongs.
    pub cluster_id: ClusterId,
    /// The cluster that the node left when it was forced to become the only member of a new one.
    pub former_cluster_id: Option<ClusterId>,
    /// The recovered state from which the Raft core starts.
    pub recovered: raft::RecoveredState,
    /// Reads log entries.
    pub reader: LogReader,
    /// Writes log entries, once its thread is started.
    pub writer: LogWriter,
    /// Tables of the state machine.
    pub tables: Tables,
    /// Snapshot files.
    pub snapshots: Snapshots,
    /// Problems that were found and handled while opening the data directory. They have not been logged yet.
    pub findings: Vec<RecoveryFinding>,
}

#[cfg(test)]
use watchdog as _;
