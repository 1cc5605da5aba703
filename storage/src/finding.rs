//! Problems found while opening a folder, for the log and the operator.

use std::path::PathBuf;

use raft::{Boot, Index};

/// A problem that was found and handled as its text says.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Finding {
    /// The usual result of a crash.
    #[error(
        "{journal} ended in a write that was never acknowledged ({reason}); \
             cut at byte {offset}, a copy is in {copy}"
    )]
    TornTail {
        /// The journal.
        journal: PathBuf,
        /// What is wrong with the batch.
        reason: &'static str,
        /// Offset at which the journal was truncated.
        offset: u64,
        /// Copy of the removed part. The file does not exist if the volume was full.
        copy: PathBuf,
    },
    /// Data that had been synced are lost.
    #[error("{journal} is damaged ({reason}); cut at byte {offset}, a copy of all of it is in {copy}")]
    Damage {
        /// The journal.
        journal: PathBuf,
        /// What is wrong.
        reason: &'static str,
        /// Offset at which the journal was truncated.
        offset: u64,
        /// Copy of the whole journal.
        copy: PathBuf,
    },
    /// This node may have lost entries that it had acknowledged.
    #[error(
        "this node is suspect since boot {since}: {reason}; it counts for nothing until a leader \
             has seen it catch up"
    )]
    Suspect {
        /// The boot at which this was detected.
        since: Boot,
        /// The reason.
        reason: String,
    },
    /// One slot of the mark could not be read. The other one was used.
    #[error("one slot of the mark was unreadable (a torn write); it is written anew")]
    MarkSlot,
    /// The FORMAT file was missing or damaged and was written again.
    #[error("the FORMAT file was missing or damaged; it is written anew from the mark")]
    FormatRestored,
    /// A file without data of its own was missing or damaged.
    #[error("{0} was missing or damaged; it is written anew")]
    Rewritten(PathBuf),
    /// A file of another program lay within a database.
    #[error("{path} is not a file of this server; it was moved to {moved}")]
    Stray {
        /// The previous path.
        path: PathBuf,
        /// The new path.
        moved: PathBuf,
    },
    /// A snapshot file cannot be used.
    #[error("the snapshot {0} is damaged and not used; it was moved aside")]
    SnapshotDamaged(PathBuf),
    /// The interrupted installation of a snapshot was completed.
    #[error("the state tables were brought to {0} from the snapshot there")]
    StateInstalled(Index),
    /// The state tables could not be used and were moved aside.
    #[error("the state tables cannot be used ({reason}); they were moved to {moved}")]
    StateMoved {
        /// The reason.
        reason: String,
        /// Their new path.
        moved: PathBuf,
    },
    /// The log could not be used and was moved aside.
    #[error("the log cannot be used as it is ({reason}); it was moved to {moved}")]
    LogMoved {
        /// The reason.
        reason: String,
        /// The new path.
        moved: PathBuf,
    },
    /// Rows in a damaged block of the state were given up.
    #[error("{table}: the rows from {from} to {to} were unreadable and are lost")]
    RowsLost {
        /// What the table holds.
        table: &'static str,
        /// The key at which the loss begins.
        from: String,
        /// The key at which it ends.
        to: String,
    },
    /// The log was restarted after this index.
    #[error("the log starts anew after {0}")]
    LogRestarted(Index),
    /// Entries at the end of the log were removed.
    #[error("{count} keys of the log after {after} are not linked to it and were removed")]
    EntriesRemoved {
        /// Last remaining index.
        after: Index,
        /// Number of removed entries.
        count: usize,
    },
}
