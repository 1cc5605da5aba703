//! Problems found while opening a data directory, to be logged and shown to the operator.

use std::path::PathBuf;

use raft::{Boot, Index};

/// A problem that was found while opening a data directory. Its message says how it was handled.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecoveryFinding {
    /// A torn write at the end of a fjall journal file, the usual result of a crash.
    #[error(
        "{journal} ended with an incomplete write that was never acknowledged ({reason}); truncated it at byte \
         {offset} and saved a copy in {copy}"
    )]
    TornTail {
        /// Path of the fjall journal file.
        journal: PathBuf,
        /// Why the batch is invalid.
        reason: &'static str,
        /// Offset at which the fjall journal file was truncated.
        offset: u64,
        /// Copy of the removed part. The file does not exist if the volume was full.
        copy: PathBuf,
    },
    /// Synced data was lost.
    #[error("{journal} is corrupt ({reason}); truncated it at byte {offset} and saved a full copy in {copy}")]
    Damage {
        /// Path of the fjall journal file.
        journal: PathBuf,
        /// Description of the corruption.
        reason: &'static str,
        /// Offset at which the fjall journal file was truncated.
        offset: u64,
        /// Copy of the entire fjall journal file.
        copy: PathBuf,
    },
    /// This node may have lost entries that it had acknowledged.
    #[error(
        "this node may have lost data (detected at start count {since}): {reason}; it does not count toward a quorum \
         until it has caught up with a leader"
    )]
    Suspect {
        /// The boot number (restart counter) at which the possible data loss was detected.
        since: Boot,
        /// The evidence of data loss.
        reason: String,
    },
    /// One of the two slots of the log checkpoint file (vote and fsync position) could not be read. The other one was
    /// used.
    #[error(
        "one of the two records in the log checkpoint file (`mark`) was unreadable (torn write); rewriting it"
    )]
    MarkSlot,
    /// The FORMAT file was missing or corrupt, and was rewritten.
    #[error("the FORMAT file was missing or corrupt; recreating it from the log checkpoint file (`mark`)")]
    FormatRestored,
    /// A file that can be regenerated was missing or corrupt, and was rewritten.
    #[error("{0} was missing or corrupt; recreating it")]
    Rewritten(PathBuf),
    /// A file of another program was found in a database directory, and was moved.
    #[error("{path} does not belong to rnacos; moved it to {moved}")]
    Stray {
        /// Original path of the file.
        path: PathBuf,
        /// Path to which the file was moved.
        moved: PathBuf,
    },
    /// A snapshot file is corrupt and cannot be used.
    #[error("snapshot {0} is corrupt; moved it to quarantine")]
    SnapshotDamaged(PathBuf),
    /// The interrupted installation of a snapshot was completed.
    #[error("restored the state tables from the snapshot at entry {0}")]
    StateInstalled(Index),
    /// The state tables were unusable and were quarantined.
    #[error("the state tables are unusable ({reason}); moved them to {moved}")]
    StateMoved {
        /// Why the state tables were unusable.
        reason: String,
        /// The path of the quarantined tables.
        moved: PathBuf,
    },
    /// The log was unusable and was quarantined.
    #[error("the Raft log is unusable ({reason}); moved it to {moved}")]
    LogMoved {
        /// Why the log was unusable.
        reason: String,
        /// The path of the quarantined log.
        moved: PathBuf,
    },
    /// Rows in a corrupt block of the state were discarded.
    #[error("{table}: the rows from {from} to {to} were unreadable and are lost")]
    RowsLost {
        /// Description of the table's contents.
        table: &'static str,
        /// First key of the lost range.
        from: String,
        /// End key of the lost range.
        to: String,
    },
    /// The log was reset to start after this index.
    #[error("started a new Raft log after entry {0}")]
    LogRestarted(Index),
    /// Entries at the end of the log were removed.
    #[error(
        "removed log records after entry {after} that do not continue the checksum chain (count: {count})"
    )]
    EntriesRemoved {
        /// Last remaining index.
        after: Index,
        /// Number of removed entries.
        count: usize,
    },
}
