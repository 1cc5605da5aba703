//! Errors. Each text tells the operator what to do next.

use std::io;
use std::path::{Path, PathBuf};

use raft::{Boot, Index, NodeId, Term};

use crate::cause::{self, DatabaseError};
use crate::codec::CodecError;
use crate::space::{NoRoom, is_full};

/// A failed write, sync or read of an open store. Unless the volume is full, failed writes and syncs are final: it is
/// unknown what is on disk, and a later successful sync proves nothing, because the kernel has marked the pages as clean.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The log could not be read, written or synced.
    #[error(
        "the log in {folder} failed: {source}; \
             {}, then restart: what was acknowledged is checked again at the start",
        .source.step()
    )]
    Wal {
        /// `wal/`.
        folder: PathBuf,
        /// Cause.
        #[source]
        source: DatabaseError,
    },
    /// The state tables could not be read, written or synced.
    #[error(
        "the state tables in {folder} failed: {source}; \
             {}, then restart",
        .source.step()
    )]
    State {
        /// `state/`.
        folder: PathBuf,
        /// Cause.
        #[source]
        source: DatabaseError,
    },
    /// A file could not be read, written, synced or renamed.
    #[error("{what} {path}: {source}; {}, then restart", cause::step_for(.source))]
    File {
        /// What was being done.
        what: &'static str,
        /// The file.
        path: PathBuf,
        /// Cause.
        #[source]
        source: io::Error,
    },
    /// A snapshot file does not match its name or checksums.
    #[error("the snapshot {path} is damaged ({reason}); it is not used")]
    SnapshotDamaged {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        reason: &'static str,
    },
    /// A row that this crate has stored for its own use cannot be decoded.
    #[error(
        "the state tables hold a damaged {what} record; \
             stop the node and run `rnacos recover inspect`"
    )]
    StateRecord {
        /// Which record.
        what: &'static str,
    },
    /// A large write was not started for lack of space. Nothing has failed.
    #[error("the volume has no room: {0}")]
    NoRoom(#[from] NoRoom),
    /// The data folder is no longer at the path at which it was opened.
    #[error(
        "the data folder {folder} was removed, moved or replaced while this node was using it: what was written \
         since then is lost; put the folder back, or start this node on an empty one and let it join its cluster again"
    )]
    FolderGone {
        /// The previous path.
        folder: PathBuf,
    },
    /// An earlier write or sync has failed, and nothing is written any more.
    #[error("an earlier write or sync failed; nothing is written until the node is restarted")]
    Poisoned,
    /// The log writer has detected an internal error.
    #[error(
        "the log writer stopped: {0}; this is a bug, please report it; \
             a restart recovers from the log"
    )]
    Panicked(String),
}

/// Reason why a folder could not be opened. Nothing was changed unless the text says otherwise.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process uses the folder.
    #[error(
        "the data folder {folder} is in use by process {pid}; \
             stop that process or set another RNACOS_DATA_DIR"
    )]
    Locked {
        /// The folder.
        folder: PathBuf,
        /// Process id from the lock file, or "unknown".
        pid: String,
    },
    /// The folder cannot be created, read or written.
    #[error("{what} {path}: {source}; {}", cause::step_for(.source))]
    Io {
        /// What was being done.
        what: &'static str,
        /// File or folder.
        path: PathBuf,
        /// Cause.
        #[source]
        source: io::Error,
    },
    /// The folder contains data of r-nacos.
    #[error(
        "{folder} holds data of r-nacos ({file}); it was left untouched; \
             set RNACOS_DATA_DIR to an empty folder, start the server, and run `rnacos import r-nacos {folder}` \
             (docs/migration.md)"
    )]
    ForeignFolder {
        /// The folder.
        folder: PathBuf,
        /// The file by which they were recognised.
        file: String,
    },
    /// The folder contains files of another program.
    #[error(
        "{folder} holds files that are not of this server ({files}); they were left untouched; \
             set RNACOS_DATA_DIR to an empty folder. The data of Nacos are read with `rnacos import nacos URL` or \
             `rnacos import mysql` (docs/migration.md)"
    )]
    NotEmpty {
        /// The folder.
        folder: PathBuf,
        /// The first of them.
        files: String,
    },
    /// A newer version has written the folder.
    #[error(
        "{folder} has format {found}, this version knows formats up to {known}; \
             start the newer version again, or restore a backup made before the upgrade"
    )]
    NewerFormat {
        /// The folder.
        folder: PathBuf,
        /// Version in the FORMAT file.
        found: u32,
        /// Newest version that this server can read.
        known: u32,
    },
    /// The FORMAT file cannot be read.
    #[error(
        "{path} is damaged ({reason}); \
             nothing was changed; run `rnacos recover inspect`"
    )]
    FormatDamaged {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        reason: &'static str,
    },
    /// The folder belongs to another node.
    #[error(
        "{folder} belongs to node {found}, this node is {expected}. If it is to go on as node {found}, set \
             RNACOS_RAFT_NODE_ID={found}. If it is to join a cluster as node {expected}, it needs a folder of its own: set \
             another RNACOS_DATA_DIR, or move this folder away if nobody needs its data"
    )]
    OtherNode {
        /// The folder.
        folder: PathBuf,
        /// The node to which it belongs.
        found: NodeId,
        /// The node that is starting.
        expected: NodeId,
    },
    /// A restore into this folder was interrupted.
    #[error(
        "a backup was being restored into {folder} and the restore did not end: give `rnacos restore` again with the \
             same folder"
    )]
    RestoreUnfinished {
        /// The folder.
        folder: PathBuf,
    },
    /// A backup can only be restored into an empty folder.
    #[error(
        "{folder} holds the data of a node; it was left untouched: restore into an empty folder (--data-dir), or move \
             this one away first"
    )]
    HoldsData {
        /// The folder.
        folder: PathBuf,
    },
    /// There is no file at the path of a backup.
    #[error("the backup file {path} does not exist; check the path")]
    NoBackup {
        /// The path.
        path: PathBuf,
    },
    /// The directory has no data of a node.
    #[error("the data directory {folder} is empty; check RNACOS_DATA_DIR, and that its volume is mounted")]
    Empty {
        /// The directory.
        folder: PathBuf,
    },
    /// No file says who the members are.
    #[error(
        "the log, the file `members` and the state in {folder} name no member of the cluster; restore a backup"
    )]
    NoMembership {
        /// The directory.
        folder: PathBuf,
    },
    /// The log of another member cannot be appended to that of this node.
    #[error("the log {path} cannot be used: {reason}; nothing was changed")]
    UnusableLog {
        /// The other log.
        path: PathBuf,
        /// The reason.
        reason: String,
    },
    /// A backup file cannot be read.
    #[error("{path} is not a whole backup: {reason}")]
    Backup {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// The operation is not possible in the folder's current stage.
    #[error("the data folder {folder} is {found}, {needed} is needed for this step")]
    WrongStage {
        /// The folder.
        folder: PathBuf,
        /// The stage it is in.
        found: &'static str,
        /// The necessary stage.
        needed: &'static str,
    },
    /// The folder has neither a FORMAT file nor a mark, but contains data.
    #[error(
        "{folder} has neither a FORMAT file nor a valid mark, but data ({what}); \
             nothing was changed; if the node may lose it, run `rnacos recover accept-loss`, \
             otherwise restore the missing files from a backup of this node"
    )]
    UnknownData {
        /// The folder.
        folder: PathBuf,
        /// What was found.
        what: String,
    },
    /// There is a FORMAT file but no readable mark, and no other voter could confirm that the log is whole.
    #[error(
        "the mark file in {folder} is missing or damaged, so it is not known whether the log has lost its end; \
             nothing was changed; this node is the only voter: run `rnacos recover accept-loss` to go on with the log \
             as it is"
    )]
    MarkLost {
        /// The folder.
        folder: PathBuf,
    },
    /// The log and the mark contain different votes for the same term.
    #[error(
        "{folder} holds two different votes of term {term} (for nodes {log} and {mark}): \
             this node can no longer be trusted as a member; remove it from its cluster, move the folder \
             away and start it anew with RNACOS_RAFT_JOIN_ADDR; if it is alone, run \
             `rnacos recover accept-loss`"
    )]
    TwoVotes {
        /// The folder.
        folder: PathBuf,
        /// The term.
        term: Term,
        /// The vote in the log.
        log: NodeId,
        /// The vote in the mark.
        mark: NodeId,
    },
    /// The only voter of a cluster has lost data. No other node could restore them.
    #[error(
        "this node is the only voter and may have lost what it had acknowledged ({reason}); \
             it does not serve in this state; if you have the newest files, put them back; otherwise run \
             `rnacos recover inspect` to see what is missing and \
             `rnacos recover accept-loss` to go on without it, or restore a backup of {folder}"
    )]
    LoneSuspect {
        /// The folder.
        folder: PathBuf,
        /// What was found.
        reason: String,
        /// The boot at which the node became suspect.
        since: Boot,
    },
    /// The only voter of a cluster cannot use its log or its state. No other node could restore them.
    #[error(
        "this node is the only voter, and its data are damaged: {reason}; nothing was deleted; if you have a good copy \
             of these files, put it back; otherwise run `rnacos recover inspect`, which says what is at stake, then restore a backup or run \
             `rnacos recover accept-loss`"
    )]
    LoneDamaged {
        /// What was found.
        reason: String,
    },
    /// Rows are damaged without which the rest would be wrong or unsafe.
    #[error(
        "the damage reaches table {table} of the state, whose rows cannot be given up (docs/storage-format.md); the state \
             was not changed: put back a good copy of the damaged file, or restore a backup"
    )]
    NoSalvage {
        /// Number of the table.
        table: u8,
    },
    /// `aside/` has nothing to put back under this name.
    #[error("{folder} holds no {what}; `rnacos recover inspect` lists what it holds")]
    NotAside {
        /// `aside/`.
        folder: PathBuf,
        /// What was looked for.
        what: String,
    },
    /// What would be put back is damaged.
    #[error("what lies aside is damaged ({reason}); nothing was changed: {hint}")]
    AsideDamaged {
        /// What was found.
        reason: String,
        /// Whether there is a way to use it.
        hint: &'static str,
    },
    /// An error of the store while it was being opened.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// Reason why entries or a piece of a snapshot could not be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The entry was compacted or does not exist yet.
    #[error("entry {asked} is not in the log (it starts at {first})")]
    Gone {
        /// First index of the requested range.
        asked: Index,
        /// First index of the log.
        first: Index,
    },
    /// An entry is damaged.
    #[error(
        "entry {index} of the log is damaged: {source}; \
             stop the node and run `rnacos recover inspect`"
    )]
    Damaged {
        /// Index of the entry.
        index: Index,
        /// What is wrong.
        #[source]
        source: CodecError,
    },
    /// Reading from the disk failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl StorageError {
    /// True if a write has failed for lack of space, on the volume or within a disk quota.
    pub fn is_full(&self) -> bool {
        match self {
            StorageError::Wal { source, .. } | StorageError::State { source, .. } => {
                source.cause().is_some_and(is_full)
            }
            StorageError::File { source, .. } => is_full(source),
            _ => false,
        }
    }

    /// True if the operating system has refused a call. Errors that libraries make of wrong content have no number.
    pub fn is_of_system(&self) -> bool {
        let cause = match self {
            StorageError::Wal { source, .. } | StorageError::State { source, .. } => source.cause(),
            StorageError::File { source, .. } => Some(source),
            _ => None,
        };
        cause.is_some_and(|cause| cause.raw_os_error().is_some())
    }

    /// True if a full volume may be the cause. fjall does not tell why its worker has failed.
    pub(crate) fn may_be_full(&self) -> bool {
        self.is_full() || matches!(self, StorageError::Wal { source, .. } if source.is_poisoned())
    }

    pub(crate) fn wal(folder: &Path, source: fjall::Error) -> StorageError {
        StorageError::Wal {
            folder: folder.to_owned(),
            source: source.into(),
        }
    }

    pub(crate) fn state(folder: &Path, source: fjall::Error) -> StorageError {
        StorageError::State {
            folder: folder.to_owned(),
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
