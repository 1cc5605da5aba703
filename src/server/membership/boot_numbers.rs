//! Stores the latest known boot number (the count of process starts) of each member in the file `starts` in the data
//! directory. Without it, members that restart at the same time could not detect one that returns with a stale copy of
//! its data directory.
//!
//! The file has one line per member: node ID, incarnation ID, boot number, and the random ID of that boot. If it is
//! missing or corrupt, only this protection is lost.

use std::path::{Path, PathBuf};

use raft::{Boot, Incarnation, NodeId};

use crate::server::run_blocking;
use engine::cluster::{BootRecord, KnownBoots};

/// Loads the boot numbers (counts of process starts) that the previous run stored for the members.
pub(crate) fn load_boot_numbers(dir: &Path) -> Result<KnownBoots, storage::StorageError> {
    let bytes = storage::read_whole_file(&boot_numbers_path(dir))?.unwrap_or_default();
    Ok(KnownBoots::new(
        String::from_utf8_lossy(&bytes)
            .lines()
            .filter_map(parse_line)
            .collect(),
    ))
}

/// Writes the members' boot numbers (counts of process starts) to disk after each change. Runs until its task
/// is stopped.
pub(crate) async fn persist_on_change(starts: KnownBoots, dir: PathBuf) {
    let mut changes = starts.subscribe_to_changes();
    while changes.changed().await.is_ok() {
        let text: String = starts.list().iter().map(format_line).collect();
        let path = boot_numbers_path(&dir);
        let written = run_blocking(move || storage::write_file_atomically(&path, text.as_bytes())).await;
        if let Err(error) = written.and_then(|written| Ok(written?)) {
            tracing::warn!(
                %error,
                "failed to save the start counts of other members; after a restart, this node may not detect a \
                 member that returns with an outdated copy of its data directory"
            );
        }
    }
}

fn boot_numbers_path(dir: &Path) -> PathBuf {
    dir.join("starts")
}

fn format_line(start: &BootRecord) -> String {
    let BootRecord {
        node,
        incarnation,
        boot,
        process,
    } = start;
    format!("{} {:016x} {} {process:016x}\n", node.0, incarnation.0, boot.0)
}

fn parse_line(line: &str) -> Option<BootRecord> {
    let mut fields = line.split(' ');
    let start = BootRecord {
        node: NodeId(fields.next()?.parse().ok()?),
        incarnation: Incarnation(u64::from_str_radix(fields.next()?, 16).ok()?),
        boot: Boot(fields.next()?.parse().ok()?),
        process: u64::from_str_radix(fields.next()?, 16).ok()?,
    };
    fields.next().is_none().then_some(start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_round_trip_and_invalid_ones_are_skipped() {
        let start = BootRecord {
            node: NodeId(3),
            incarnation: Incarnation(u64::MAX),
            boot: Boot(12),
            process: 0xab,
        };
        assert_eq!(format_line(&start), "3 ffffffffffffffff 12 00000000000000ab\n");
        assert_eq!(parse_line(format_line(&start).trim_end()), Some(start));
        for bad in ["", "3", "3 ff 12", "3 ff 12 ab more", "x ff 12 ab"] {
            assert_eq!(parse_line(bad), None, "{bad}");
        }
        let dir = tempfile::tempdir().expect("a folder");
        assert!(load_boot_numbers(dir.path()).expect("read").list().is_empty());
        std::fs::write(
            boot_numbers_path(dir.path()),
            format!("{}torn", format_line(&start)),
        )
        .expect("a file");
        assert_eq!(load_boot_numbers(dir.path()).expect("read").list(), [start]);
    }
}
