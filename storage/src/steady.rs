//! Incremental syncing of large files on the same disk as the log. The log is synced for every write, and hundreds of
//! megabytes of another file's dirty pages would delay these syncs. So a large file is synced in chunks while it is
//! written. fjall writes its tables itself; [`sync_new_tables`] syncs them from another thread.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// Maximum number of unsynced bytes.
const PIECE_BYTES: usize = 4 << 20;

/// A file that is synced repeatedly while it grows.
#[derive(Debug)]
pub struct SteadyFile {
    file: File,
    unsynced_bytes: usize,
}

impl SteadyFile {
    /// Wraps a new file.
    pub fn new(file: File) -> SteadyFile {
        SteadyFile {
            file,
            unsynced_bytes: 0,
        }
    }

    /// Syncs the entire file.
    ///
    /// # Errors
    /// The disk failed.
    pub fn sync_all(&self) -> io::Result<()> {
        self.file.sync_all()
    }

    /// Returns the inner file. Its last chunk is not synced yet.
    pub fn into_file(self) -> File {
        self.file
    }
}

impl Write for SteadyFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.file.write(bytes)?;
        self.unsynced_bytes += written;
        if self.unsynced_bytes >= PIECE_BYTES {
            self.file.sync_data()?;
            self.unsynced_bytes = 0;
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Interval at which new tables are polled.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// Tolerated gap in table numbers. Gaps occur because empty tables are deleted.
const GAP: u64 = 8;

/// Runs `merge`, and concurrently syncs the tables that appear in `tables` in chunks. fjall syncs a table only when it
/// is complete, which may be 64 MiB in one call. Errors are ignored: fjall syncs the same file again, and reports them.
pub(crate) fn sync_new_tables<T>(tables: &Path, merge: impl FnOnce() -> T) -> T {
    std::thread::scope(|scope| {
        let (end, ended) = mpsc::channel::<()>();
        let first = newest(tables) + 1;
        let thread = std::thread::Builder::new().name("table-syncer".to_owned());
        let started = thread.spawn_scoped(scope, move || {
            let mut growing = Growing {
                next: first,
                files: Vec::new(),
            };
            while ended.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
                growing.measure(tables);
            }
        });
        if let Err(error) = started {
            tracing::warn!(%error, "failed to start the incremental sync thread: this compaction syncs each table in one step");
        }
        let merged = merge();
        drop(end);
        merged
    })
}

/// Highest table number in the directory.
fn newest(tables: &Path) -> u64 {
    let names = fs::read_dir(tables).into_iter().flatten().flatten();
    let numbers = names.filter_map(|name| name.file_name().to_str()?.parse().ok());
    numbers.max().unwrap_or(0)
}

/// Tables that are being written.
struct Growing {
    /// Number of the next table.
    next: u64,
    /// Open tables, and how many bytes of each are synced.
    files: Vec<(File, u64)>,
}

impl Growing {
    fn measure(&mut self, tables: &Path) {
        for number in self.next..self.next + GAP {
            if let Ok(file) = File::open(tables.join(number.to_string())) {
                self.files.push((file, 0));
                self.next = number + 1;
            }
        }
        let newest = self.files.len();
        // Older tables are complete: a merge writes one table at a time, and the state writer another.
        self.files.drain(..newest.saturating_sub(2));
        for (file, synced) in &mut self.files {
            let written = file.metadata().map_or(0, |metadata| metadata.len());
            if written >= *synced + PIECE_BYTES as u64 && file.sync_data().is_ok() {
                *synced = written;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_are_synced_while_they_grow() {
        let folder = tempfile::tempdir().unwrap();
        let table = |number: u64| folder.path().join(number.to_string());
        fs::write(table(7), "old").unwrap();
        assert_eq!(newest(folder.path()), 7);
        let mut growing = Growing {
            next: 8,
            files: Vec::new(),
        };
        growing.measure(folder.path());
        assert!(growing.files.is_empty());
        fs::write(table(9), vec![1; PIECE_BYTES]).unwrap();
        fs::write(table(10), "new").unwrap();
        growing.measure(folder.path());
        let synced: Vec<u64> = growing.files.iter().map(|(_, synced)| *synced).collect();
        assert_eq!((growing.next, synced), (11, vec![PIECE_BYTES as u64, 0]));
        assert_eq!(sync_new_tables(folder.path(), || 5), 5);
    }
}
