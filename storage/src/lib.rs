//! Files of a node: where each kind of data is stored, and which data survives which crash.
//!
//! | name in the data folder | content | durable |
//! |---|---|---|
//! | `FORMAT` | version of the folder, identity | written last when the folder is created |
//! | `LOCK` | locked by the one process that uses the folder | – |
//! | `mark` | identity, boot, term, vote, end of the synced log, suspicion | synced on every write |
//! | `members` | copy of the memberships in the log | replaced as a whole, synced |
//! | `wal/` | fjall: the log, term and vote, the base of the log | every batch synced |
//! | `state/` | fjall: the tables of the state machine and their applied point | before the log is cut |
//! | `snapshots/` | the newest snapshot | before the file gets its final name |
//! | `naming` | upper limit of the stamps that the registry has used | replaced as a whole, synced |
//! | `instances` | records that this node wrote last in its registry | never synced, may be lost |
//! | `ballast` | 4 MiB without content, released in slices when the volume is full | never synced |
//! | `starts` | newest boot of each member, to recognise an older copy of a folder | replaced as a whole |
//! | `errand`, `errand.answer` | request of a command on this machine, and its answer | removed when read |
//! | `restoring` | exists while a backup is being restored | until the restore has ended |
//! | `wal.new`, `leftover-*` | work of a start that is under way | removed when it ends |
//! | `aside/` | files that could not be used; the server never deletes them | – |
//!
//! All functions block; this crate uses no async runtime. States of a data folder:
//!
//! ```text
//! Folder::open ── stage ──► Empty ── begin ──► Begun ── finish ──► Formed ── start ──► Opened
//! ```
//!
//! [`Opened`] has one part for each owner: [`LogWriter`] for its thread, [`LogReader`] for the thread that reads
//! entries for slow peers, [`Tables`] for the applier, [`Snapshots`] for making and installing snapshots, and
//! [`raft::Recovered`] for the core.
//!
//! # Guarantees
//! * After a [`Completion::Persisted`] the write is synced in the log. A term or vote is synced in the mark, too.
//! * After a crash or power cut, opening the folder returns everything that was reported as complete, or reports that
//!   this is not possible. In that case the node is *suspect*: it starts, but counts for no quorum until a leader has
//!   confirmed that it has caught up. Or the folder is refused with an error that says what to do. Damage that is found
//!   is always reported.
//! * Known limit: the log above the mark (at most one second or 8 MiB) may be damaged on the disk after it was reported
//!   as complete. If that happens to the last batch, it looks the same as a batch that was never complete.
//! * A start deletes no data. An error of the operating system ends it, and is never taken for damage.
//! * A write that fails because the volume is full is repeated when there is room. Any other failed write or sync is
//!   final: the process writes nothing more.
//!
//! `docs/storage-format.md` describes the formats byte by byte.

#![cfg_attr(
    not(test),
    deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)
)]

mod acknowledgements;
pub mod backup;
mod ballast;
mod cause;
mod changes;
pub mod codec;
mod database;
mod dir;
mod error;
pub mod fault;
mod finding;
mod folder;
mod frames;
mod gather;
mod hard_state;
mod install;
mod internals;
pub mod journal;
mod log;
pub mod mark;
mod membership;
mod merge;
mod metrics;
mod open;
pub mod platform;
pub mod recover;
mod secret_hash;
pub mod snapshot;
mod space;
mod steady;
mod store;
mod table;
mod verify;
mod watermark;
mod writer;

use std::fmt;
use std::str::FromStr;

pub use cause::DatabaseError;
pub use dir::{FORMAT_VERSION, Format, Paths, read as read_whole_file, write_whole_file};
pub use error::{OpenError, ReadError, StorageError};
pub use finding::Finding;
pub use folder::{Folder, Stage};
pub use frames::FrameFile;
pub use log::LogReader;
pub use metrics::{BATCH_BUCKETS, Histogram, SYNC_BUCKETS_US, WriterMetrics};
pub use secret_hash::SecretHash;
pub use snapshot::{SnapshotFile, Snapshots};
pub use space::{NoRoom, RESERVE_BYTES, SpaceProbe, Volume, statvfs};
pub use steady::SteadyFile;
pub use table::{KEY_BYTES_MAX, Rows, Table, Tables, TablesBatch, TablesView};
pub use verify::{Verdict, Verifier};
pub use watermark::{Watermark, WatermarkFile};
pub use writer::{Completion, LogWriter, SnapshotRefusal, WriterHandle};

/// Identifies a cluster. The node that founds the cluster draws it at random. 0 stands for no cluster.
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

/// Options for opening a data folder.
#[derive(Clone, Default)]
pub struct Options {
    /// Expected id of the node. A folder of another node is refused.
    pub node_id: Option<raft::NodeId>,
    /// Free bytes below which proposals are refused. The default is [`RESERVE_BYTES`], or a tenth of a volume below 5
    /// GiB.
    pub reserve_bytes: Option<u64>,
    /// Measures the free disk space. The default is [`statvfs`] of the data folder.
    pub space_probe: Option<SpaceProbe>,
    /// Verify all tables of the state, and replace them if one is damaged. Without this, tables that can be opened are
    /// only replaced if the log can rebuild them.
    pub repairs_state: bool,
    /// Description of the state tables for repairs.
    pub layout: StateLayout,
}

/// Reads the membership from the state tables.
pub type ReadMembership = fn(&TablesView) -> Result<Option<raft::Configuration>, StorageError>;

/// Description of the content of the state tables for repairs.
#[derive(Clone, Copy, Debug, Default)]
pub struct StateLayout {
    /// The tables that may lose damaged rows if an operator accepts it, with names for the report.
    pub dispensable: &'static [(Table, &'static str)],
    /// Reads the membership at the applied point, for a node that has lost its other copies.
    pub membership: Option<ReadMembership>,
}

/// An open data folder, in one part for each owner. The folder stays locked until all parts are dropped.
pub struct Opened {
    /// Id, incarnation and boot of this node. The boot number is new and already durable.
    pub identity: raft::Identity,
    /// The cluster to which the node belongs.
    pub cluster_id: ClusterId,
    /// The cluster that the node left when it was made the only member of a new one.
    pub former_cluster_id: Option<ClusterId>,
    /// What the core needs to start.
    pub recovered: raft::Recovered,
    /// Reads log entries.
    pub reader: LogReader,
    /// Writes log entries, once its thread is started.
    pub writer: LogWriter,
    /// Tables of the state machine.
    pub tables: Tables,
    /// Snapshot files.
    pub snapshots: Snapshots,
    /// Problems that were found and handled; the caller should log them.
    pub findings: Vec<Finding>,
}

#[cfg(test)]
use watchdog as _;
