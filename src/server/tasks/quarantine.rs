//! Measures `aside/`, the quarantine directory for files that the storage could not use.
//!
//! The server never deletes these files, since one of them may be the only copy of some data. The directory can
//! therefore grow without limit, so the server logs a warning at startup before it fills the disk.

use std::path::Path;

/// Size of the quarantine directory at which a warning is logged.
pub(crate) const WARNING_THRESHOLD_BYTES: u64 = 1 << 30;

/// Maximum number of quarantined files counted, so that startup is not delayed. A larger directory always
/// causes the warning.
const FILES_MAX: usize = 100_000;

/// Total size of the files in `aside/` of this data directory. 0 if it does not exist or cannot be read.
pub(crate) fn quarantine_size_bytes(data_dir: &Path) -> u64 {
    let mut dirs = vec![data_dir.join("aside")];
    let mut bytes = 0u64;
    let mut files = 0;
    while let Some(dir) = dirs.pop() {
        for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
            files += 1;
            if files > FILES_MAX {
                return bytes.max(WARNING_THRESHOLD_BYTES);
            }
            // For a symbolic link, this is the size of the link itself, since its target does not belong to the server.
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() => dirs.push(entry.path()),
                Ok(metadata) => bytes = bytes.saturating_add(metadata.len()),
                Err(_gone) => {}
            }
        }
    }
    bytes
}

/// The warning that the quarantine directory has grown large.
pub(crate) fn warning_message(bytes: u64) -> String {
    format!(
        "aside/ in the data directory contains {} MiB of quarantined files that this node does not need; inspect and \
         delete them once the node is healthy",
        bytes >> 20
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn size_counts_nested_quarantined_files_only() {
        let dir = tempfile::tempdir().expect("a folder");
        assert_eq!(quarantine_size_bytes(dir.path()), 0);
        let deep = dir.path().join("aside/000001-wal/journals");
        std::fs::create_dir_all(&deep).expect("folders");
        std::fs::write(deep.join("1"), [0; 300]).expect("a file");
        std::fs::write(dir.path().join("aside/000002-cut"), [0; 40]).expect("a file");
        std::fs::write(dir.path().join("FORMAT"), [0; 7]).expect("a file");
        assert_eq!(quarantine_size_bytes(dir.path()), 340);
        assert!(warning_message(5 << 20).starts_with("aside/ in the data directory contains 5 MiB"));
    }
}
