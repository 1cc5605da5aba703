//! Error types. Each message tells the operator what to do next.

use std::io;
use std::path::{Path, PathBuf};

use raft::{Boot, Index, NodeId, Term};

use crate::codec::CodecError;
use crate::error_hints::{self, DatabaseError};
use crate::space::{InsufficientSpace, is_disk_full_error};

/// A failed write, sync or read on open storage. Unless the volume is full, failed writes and syncs are fatal: the
/// state on disk is unknown, and a later successful sync proves nothing, because the kernel has marked the pages as
/// clean.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The log could not be read, written or synced.
    #[error(
        "raft log error in {folder}: {source}; {}, then restart: acknowledged writes are verified at startup",
        .source.remedy()
    )]
    Wal {
        /// Path of the log directory, `wal/`.
        folder: PathBuf,
        /// The underlying database error.
        #[source]
        source: DatabaseError,
    },
    /// The state tables could not be read, written or synced.
    #[error(
        "state table error in {folder}: {source}; {}, then restart",
        .source.remedy()
    )]
    State {
        /// Path of the state directory, `state/`.
        folder: PathBuf,
        /// The underlying database error.
        #[source]
        source: DatabaseError,
    },
    /// A file could not be read, written, synced or renamed.
    #[error("{what} {path}: {source}; {}, then restart", error_hints::os_error_remedy(.source))]
    File {
        /// The operation that failed.
        what: &'static str,
        /// Path of the file.
        path: PathBuf,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
    /// A snapshot file does not match its name or checksums.
    #[error("snapshot {path} is corrupt ({reason}) and will not be used")]
    SnapshotDamaged {
        /// Path of the snapshot file.
        path: PathBuf,
        /// Description of the corruption.
        reason: &'static str,
    },
    /// An internal row of the state tables, such as the applied log position, cannot be decoded.
    #[error(
        "the state tables contain a corrupt {what} record; stop the node and run `rnacos recover inspect`"
    )]
    StateRecord {
        /// Name of the corrupt internal row.
        what: &'static str,
    },
    /// A large write was not started because there is not enough free space. No I/O has failed.
    #[error("not enough free space on the volume: {0}")]
    InsufficientSpace(#[from] InsufficientSpace),
    /// The data directory is no longer at the path at which it was opened.
    #[error(
        "the data directory {folder} was deleted, moved or replaced while this node was running: writes since then are \
         lost; move the directory back, or start this node on an empty one and let it rejoin its cluster"
    )]
    DirectoryMissing {
        /// The path at which the data directory was opened.
        folder: PathBuf,
    },
    /// An earlier write or sync has failed, so all writes are rejected.
    #[error("an earlier write or sync failed; nothing is written until the node is restarted")]
    Poisoned,
    /// The log writer has detected an internal error.
    #[error(
        "the log writer stopped: {0}; this is a bug, please report it; \
             a restart recovers from the log"
    )]
    Panicked(String),
}

/// Reason why a data directory could not be opened. Nothing was changed unless the message says otherwise.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process is using the data directory.
    #[error(
        "the data directory {folder} is in use by process {pid}; stop that process or set a different RNACOS_DATA_DIR"
    )]
    Locked {
        /// The data directory.
        folder: PathBuf,
        /// Process ID from the lock file, or "unknown".
        pid: String,
    },
    /// The data directory cannot be created, read or written.
    #[error("{what} {path}: {source}; {}", error_hints::os_error_remedy(.source))]
    Io {
        /// The operation that failed.
        what: &'static str,
        /// Path of the file or directory.
        path: PathBuf,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
    /// The directory contains r-nacos data.
    #[error(
        "{folder} contains r-nacos data ({file}) and was not modified; set RNACOS_DATA_DIR to an empty directory, \
         start the server, and run `rnacos import r-nacos {folder}` (docs/guides/migrate-from-r-nacos.md)"
    )]
    ForeignDirectory {
        /// The data directory.
        folder: PathBuf,
        /// The file that identified the data as r-nacos data.
        file: String,
    },
    /// The directory contains files of another program.
    #[error(
        "{folder} contains files that do not belong to rnacos ({files}) and was not modified; set RNACOS_DATA_DIR to \
         an empty directory. To import Nacos data, use `rnacos import nacos URL` or `rnacos import mysql` \
         (docs/guides/migrate-from-nacos.md)"
    )]
    NotEmpty {
        /// The data directory.
        folder: PathBuf,
        /// Names of the first few foreign files.
        files: String,
    },
    /// The data directory was written by a newer version.
    #[error(
        "{folder} has storage format {found}, but this version supports formats up to {known}; start the newer \
         version again, or restore a backup created before the upgrade"
    )]
    NewerFormat {
        /// The data directory.
        folder: PathBuf,
        /// Version in the FORMAT file.
        found: u32,
        /// Newest storage format version that this server can read.
        known: u32,
    },
    /// The FORMAT file cannot be read.
    #[error("{path} is corrupt ({reason}); nothing was changed; run `rnacos recover inspect`")]
    FormatDamaged {
        /// Path of the FORMAT file.
        path: PathBuf,
        /// Description of the corruption.
        reason: &'static str,
    },
    /// The data directory belongs to another node.
    #[error(
        "{folder} belongs to node {found}, but this node is configured as node {expected}. To continue as node \
         {found}, set RNACOS_RAFT_NODE_ID={found}. To join a cluster as node {expected}, use a separate data \
         directory: set a different RNACOS_DATA_DIR, or move this directory away if its data is no longer needed"
    )]
    OtherNode {
        /// The data directory.
        folder: PathBuf,
        /// The node that owns the directory.
        found: NodeId,
        /// The node that is starting.
        expected: NodeId,
    },
    /// A restore into this directory was interrupted.
    #[error(
        "the restore of a backup into {folder} did not finish: run `rnacos restore` again with the same directory"
    )]
    RestoreUnfinished {
        /// The data directory.
        folder: PathBuf,
    },
    /// A backup can only be restored into an empty directory.
    #[error(
        "{folder} already contains node data and was not modified: restore into an empty directory (--data-dir), or \
         move this one away first"
    )]
    HasData {
        /// The data directory.
        folder: PathBuf,
    },
    /// The backup file does not exist.
    #[error("the backup file {path} does not exist; check the path")]
    NoBackup {
        /// Path of the missing backup file.
        path: PathBuf,
    },
    /// The directory contains no node data.
    #[error("the data directory {folder} is empty; check RNACOS_DATA_DIR, and that its volume is mounted")]
    Empty {
        /// The data directory.
        folder: PathBuf,
    },
    /// The cluster membership was not found in any file of the data directory.
    #[error(
        "no cluster membership was found in {folder} (checked the Raft log, the file `members` and the state tables); \
         restore a backup"
    )]
    NoMembership {
        /// The data directory.
        folder: PathBuf,
    },
    /// The log of another member cannot be appended to this node's log.
    #[error("the log {path} is unusable: {reason}; nothing was changed")]
    UnusableLog {
        /// Path of the other member's log.
        path: PathBuf,
        /// Why the log cannot be appended.
        reason: String,
    },
    /// A backup file cannot be read.
    #[error("{path} is not a valid backup: {reason}")]
    Backup {
        /// Path of the backup file.
        path: PathBuf,
        /// Why the file cannot be read.
        reason: String,
    },
    /// The operation is not possible in the current initialization stage of the data directory.
    #[error(
        "the data directory {folder} is in initialization stage `{found}`, but this operation requires stage \
        `{needed}`"
    )]
    WrongStage {
        /// The data directory.
        folder: PathBuf,
        /// The current initialization stage of the data directory.
        found: &'static str,
        /// The initialization stage that the operation requires.
        needed: &'static str,
    },
    /// The directory contains data, but neither of the files that identify the node (`FORMAT` and `mark`).
    #[error(
        "{folder} contains data ({what}) but neither a FORMAT file nor a valid log checkpoint file (`mark`); nothing \
         was changed; if losing this data is acceptable, run `rnacos recover accept-loss`, otherwise restore the \
         missing files from a backup of this node"
    )]
    UnknownData {
        /// The data directory.
        folder: PathBuf,
        /// Description of the data that was found.
        what: String,
    },
    /// The FORMAT file exists, but the log checkpoint file with the last fsynced log position is unreadable, and no
    /// other voter could confirm that the log is complete.
    #[error(
        "the log checkpoint file (`mark`) in {folder} is missing or corrupt, so the last log entries may have been \
         lost; nothing was changed; this node is the only voter: run `rnacos recover accept-loss` to continue with \
         the current log"
    )]
    MarkLost {
        /// The data directory.
        folder: PathBuf,
    },
    /// The two copies of the vote, in the log and in the log checkpoint file, differ for the same term.
    #[error(
        "{folder} contains two different votes for term {term} (for nodes {log} and {mark}): this node can no longer \
         be trusted as a member; remove it from its cluster, move the data directory away, and start the node with \
         RNACOS_RAFT_JOIN_ADDR; if it is a single node, run `rnacos recover accept-loss`"
    )]
    ConflictingVotes {
        /// The data directory.
        folder: PathBuf,
        /// The term with the conflicting votes.
        term: Term,
        /// The vote in the log.
        log: NodeId,
        /// The vote in the log checkpoint file.
        mark: NodeId,
    },
    /// The only voter of a cluster has lost data, and no other node can restore it.
    #[error(
        "this node is the only voter and may have lost acknowledged writes ({reason}); it does not serve requests in \
         this state; if you have the latest files, restore them; otherwise run `rnacos recover inspect` to see what \
         is missing and `rnacos recover accept-loss` to continue without it, or restore a backup of {folder}"
    )]
    SingleNodeSuspect {
        /// The data directory.
        folder: PathBuf,
        /// The evidence of data loss.
        reason: String,
        /// The boot number (restart counter) at which the possible data loss was detected.
        since: Boot,
    },
    /// The only voter of a cluster cannot use its log or its state, and no other node can restore them.
    #[error(
        "this node is the only voter, and its data is corrupt: {reason}; nothing was deleted; if you have an intact \
         copy of these files, restore it; otherwise run `rnacos recover inspect` to see what would be lost, then \
         restore a backup or run `rnacos recover accept-loss`"
    )]
    SingleNodeCorrupt {
        /// Description of the corruption.
        reason: String,
    },
    /// Rows of a state table are corrupt and cannot be discarded. Without them, the remaining state would be incorrect
    /// or unsafe.
    #[error(
        "state table {table} is corrupt, and its rows cannot be discarded (docs/internals/storage-format.md); the state was \
         not changed: replace the corrupt file with an intact copy, or restore a backup"
    )]
    NoSalvage {
        /// ID of the table.
        table: u8,
    },
    /// The quarantine directory `aside/` contains nothing to restore under this name.
    #[error("{folder} contains no {what}; run `rnacos recover inspect` to list its contents")]
    NotQuarantined {
        /// Path of the quarantine directory, `aside/`.
        folder: PathBuf,
        /// The name that was not found in the quarantine directory.
        what: String,
    },
    /// The quarantined data to be restored is corrupt.
    #[error("the quarantined data is corrupt ({reason}); nothing was changed: {hint}")]
    QuarantineCorrupt {
        /// Description of the corruption.
        reason: String,
        /// Hint on whether the data can still be used.
        hint: &'static str,
    },
    /// A storage error while the store was being opened.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// Reason why entries or a snapshot chunk could not be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The log entry was compacted or does not exist yet.
    #[error("entry {asked} is not in the Raft log, which starts at index {first}")]
    Compacted {
        /// First index of the requested range.
        asked: Index,
        /// First index of the log.
        first: Index,
    },
    /// A log entry is corrupt.
    #[error("log entry {index} is corrupt: {source}; stop the node and run `rnacos recover inspect`")]
    Damaged {
        /// Index of the entry.
        index: Index,
        /// The decoding error.
        #[source]
        source: CodecError,
    },
    /// Reading from the disk failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl StorageError {
    /// Returns whether a write failed because the volume is full or a disk quota is exceeded.
    pub fn is_disk_full(&self) -> bool {
        match self {
            StorageError::Wal { source, .. } | StorageError::State { source, .. } => {
                source.cause().is_some_and(is_disk_full_error)
            }
            StorageError::File { source, .. } => is_disk_full_error(source),
            _ => false,
        }
    }

    /// Returns whether a system call failed. I/O errors that libraries create for invalid content have no OS error
    /// code.
    pub fn is_os_error(&self) -> bool {
        let cause = match self {
            StorageError::Wal { source, .. } | StorageError::State { source, .. } => source.cause(),
            StorageError::File { source, .. } => Some(source),
            _ => None,
        };
        cause.is_some_and(|cause| cause.raw_os_error().is_some())
    }

    /// Returns whether a full volume may be the cause. fjall does not report why its worker failed.
    pub(crate) fn may_be_disk_full(&self) -> bool {
        self.is_disk_full() || matches!(self, StorageError::Wal { source, .. } if source.is_poisoned())
    }

    pub(crate) fn wal(dir: &Path, source: fjall::Error) -> StorageError {
        StorageError::Wal {
            folder: dir.to_owned(),
            source: source.into(),
        }
    }

    pub(crate) fn state(dir: &Path, source: fjall::Error) -> StorageError {
        StorageError::State {
            folder: dir.to_owned(),
            source: source.into(),
        }
    }

    pub(crate) fn file(what: &'static str, path: impl Into<PathBuf>, source: io::Error) -> StorageError {
        StorageError::File {
            what,
            path: path.into(),
            source,
        }
    }
}

impl OpenError {
    pub(crate) fn io(what: &'static str, path: impl Into<PathBuf>, source: io::Error) -> OpenError {
        OpenError::Io {
            what,
            path: path.into(),
            source,
        }
    }
}
