//! Quarantined logs in `aside/`: finds their last entries, and appends the log of another member to this
//! node's log.
//!
//! A member whose state is lost cannot apply its log, and moves it to `aside/`. If that happens to a majority, these
//! logs may be the only copies of acknowledged writes. Together with the state of an intact member, they contain all
//! the data.

use std::path::Path;

use raft::{EntryId, Index, LogPosition, Term};

use crate::StateLayout;
use crate::data_dir::DataDir;
use crate::database::DatabaseScan;
use crate::error::{OpenError, StorageError};
use crate::journal::{self, DatabaseKind};
use crate::layout::{self, Paths};
use crate::log::{Wal, WalChange, entry_position};

/// File in a quarantined log that stores the index and term of its last intact entry. It avoids opening the database,
/// which would modify it.
pub(super) const LAST_ENTRY_FILE: &str = "LAST";

/// A Raft log in the quarantine directory `aside/`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuarantinedLog {
    /// Path of the log.
    pub path: String,
    /// Last entry of the log. The term is 0 if the index is only known from the fjall journal files.
    pub last: EntryId,
}

impl std::fmt::Display for QuarantinedLog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the log {} ends at entry {}", self.path, self.last.index)?;
        match self.last.term {
            Term(0) => Ok(()),
            term => write!(f, " of term {term}"),
        }
    }
}

/// Records the last intact entry of a quarantined log.
pub(crate) fn record_last_entry(log: &Path, last: EntryId) -> Result<(), StorageError> {
    let text = format!("{} {}\n", last.index, last.term);
    match layout::write_file_atomically(&log.join(LAST_ENTRY_FILE), text.as_bytes()) {
        // The file is optional: the last index can also be estimated from the fjall journal files.
        Err(error) if error.is_disk_full() => Ok(()),
        written => written,
    }
}

/// Lists the non-empty logs in `aside/` of a data directory, oldest first. Changes nothing.
///
/// # Errors
/// A file cannot be read.
pub fn quarantined_logs(dir: impl AsRef<Path>) -> Result<Vec<QuarantinedLog>, StorageError> {
    let paths = Paths {
        root: dir.as_ref().to_owned(),
    };
    let mut logs = Vec::new();
    for name in super::unquarantine::quarantined_names(&paths)? {
        let path = paths.quarantine_dir().join(&name);
        if !name.ends_with("-wal") || !path.is_dir() {
            continue;
        }
        let last =
            match layout::read(&path.join(LAST_ENTRY_FILE))?.and_then(|note| parse_last_entry_file(&note)) {
                Some(last) => last,
                None => EntryId {
                    term: Term(0),
                    index: super::inspect::last_index_in_journals(&path)?.unwrap_or_default(),
                },
            };
        if last.index > Index(0) {
            logs.push(QuarantinedLog {
                path: path.display().to_string(),
                last,
            });
        }
    }
    Ok(logs)
}

fn parse_last_entry_file(note: &[u8]) -> Option<EntryId> {
    let (index, term) = std::str::from_utf8(note).ok()?.trim().split_once(' ')?;
    Some(EntryId {
        term: Term(term.parse().ok()?),
        index: Index(index.parse().ok()?),
    })
}

/// Appends the newer entries of `source`, the log of another member of the same cluster, to the log of this node. The
/// entry checksums prove that both logs have the same history. Returns the new last entry.
///
/// # Errors
/// The directory cannot be opened, or the other log is corrupt, has a different history, or starts after the end of
/// this one.
pub fn append_log(dir: impl AsRef<Path>, source: &Path, layout: StateLayout) -> Result<EntryId, OpenError> {
    let unusable = |reason: String| OpenError::UnusableLog {
        path: source.to_owned(),
        reason,
    };
    let directory = DataDir::open(dir)?;
    let other = open_source_log(&directory, source).map_err(unusable)?;
    let Some((_, base)) = other.read_metadata_records()? else {
        return Err(unusable("the log's metadata is missing or corrupt".to_owned()));
    };
    let opened = directory.start(super::recovery_options(layout))?;
    let (own, last) = (&opened.writer.state, opened.recovered.last);
    // Entries above the commit index of this node may be replaced, as a leader would replace them.
    let joint = opened.recovered.hard_state.commit.max(base.base.id.index);
    let chain = other.scan_and_verify_entries(base.base, joint);
    if !is_newer(chain.last.id, last) {
        return Ok(last);
    }
    if joint > last.index {
        return Err(unusable(format!(
            "the source log starts after entry {joint}, but the log of this node ends at entry {}",
            last.index
        )));
    }
    let own_point: Option<LogPosition> = match joint == own.base.id.index {
        true => Some(own.base),
        false => own.wal.entry(joint)?.as_ref().map(entry_position),
    };
    let first = chain.above.first();
    if own_point
        .zip(first)
        .is_none_or(|(point, first)| first.previous != point.checksum)
    {
        return Err(unusable(format!(
            "the source log and this node's log have diverged: entry {joint} differs"
        )));
    }
    own.wal.commit(&WalChange {
        removed: own.wal.indices_after_index(chain.last.id.index)?,
        entries: chain.above,
        ..WalChange::default()
    })?;
    Ok(chain.last.id)
}

fn is_newer(one: EntryId, other: EntryId) -> bool {
    (one.term, one.index) > (other.term, other.index)
}

fn open_source_log(dir: &DataDir, source: &Path) -> Result<Wal, String> {
    let text = |error: StorageError| error.to_string();
    // Check that the log exists first, because opening a missing log would create an empty database.
    if !source.join("keyspaces").is_dir() {
        return Err("no Raft log found at this path".to_owned());
    }
    let damage = DatabaseScan::scan_with_quick_checks(source, DatabaseKind::Wal)
        .map_err(text)?
        .damage;
    let scan = journal::scan_journals(source, DatabaseKind::Wal).map_err(text)?;
    if !damage.is_empty() {
        return Err(damage.join("; "));
    }
    if scan.is_damaged() {
        return Err(scan.describe());
    }
    Wal::open(source, &dir.lock, false).map_err(text)
}
