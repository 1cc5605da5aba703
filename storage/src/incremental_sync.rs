//! Incremental syncing of large files on the same disk as the log. The log is synced for every write, and hundreds of
//! megabytes of another file's dirty pages would delay these syncs. So a large file is synced in chunks while it is
//! written. fjall writes its tables itself; [`sync_new_tables`] syncs them from another thread.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// Maximum number of unsynced bytes.
const SYNC_CHUNK_BYTES: usize = 4 << 20;

/// A file that is synced repeatedly while it grows.
#[derive(Debug)]
pub struct IncrementalSyncFile {
    file: File,
    unsynced_bytes: usize,
}

impl IncrementalSyncFile {
    /// Wraps a new file.
    pub fn new(file: File) -> IncrementalSyncFile {
        IncrementalSyncFile {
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

impl Write for IncrementalSyncFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.file.write(bytes)?;
        self.unsynced_bytes += written;
        if self.unsynced_bytes >= SYNC_CHUNK_BYTES {
            self.file.sync_data()?;
            self.unsynced_bytes = 0;
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Interval at which the directory is polled for new SST files to sync.
const TABLE_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Tolerated gap in SST file numbers. Gaps occur because empty files are deleted.
const TABLE_NUMBER_GAP_MAX: u64 = 8;

/// Runs the compaction `merge`, while another thread incrementally syncs the new SST files in the directory `tables`.
/// fjall syncs a file only when it is complete, which may be 64 MiB in one call. Sync errors are ignored: fjall syncs
/// the same file again, and reports them.
pub(crate) fn sync_new_tables<T>(tables: &Path, merge: impl FnOnce() -> T) -> T {
    std::thread::scope(|scope| {
        let (end, ended) = mpsc::channel::<()>();
        let first = newest_table_number(tables) + 1;
        let thread = std::thread::Builder::new().name("table-syncer".to_owned());
        let started = thread.spawn_scoped(scope, move || {
            let mut growing = UnfinishedTableFiles {
                next: first,
                files: Vec::new(),
            };
            while ended.recv_timeout(TABLE_POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                growing.sync_new_chunks(tables);
            }
        });
        if let Err(error) = started {
            tracing::warn!(%error, "failed to start the incremental sync thread: this compaction will fsync each table \
                file only after it is fully written");
        }
        let merged = merge();
        drop(end);
        merged
    })
}

/// Highest SST file number in the directory.
fn newest_table_number(tables: &Path) -> u64 {
    let names = fs::read_dir(tables).into_iter().flatten().flatten();
    let numbers = names.filter_map(|name| name.file_name().to_str()?.parse().ok());
    numbers.max().unwrap_or(0)
}

/// SST files that are still being written, and are synced incrementally.
struct UnfinishedTableFiles {
    /// File number of the next SST file to look for.
    next: u64,
    /// Open SST files, and how many bytes of each are synced.
    files: Vec<(File, u64)>,
}

impl UnfinishedTableFiles {
    fn sync_new_chunks(&mut self, tables: &Path) {
        for number in self.next..self.next + TABLE_NUMBER_GAP_MAX {
            if let Ok(file) = File::open(tables.join(number.to_string())) {
                self.files.push((file, 0));
                self.next = number + 1;
            }
        }
        let newest = self.files.len();
        // Older tables are complete: a compaction writes one table at a time, and so does the flush thread.
        self.files.drain(..newest.saturating_sub(2));
        for (file, synced) in &mut self.files {
            let written = file.metadata().map_or(0, |metadata| metadata.len());
            if written >= *synced + SYNC_CHUNK_BYTES as u64 && file.sync_data().is_ok() {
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
        let dir = tempfile::tempdir().unwrap();
        let table = |number: u64| dir.path().join(number.to_string());
        fs::write(table(7), "old").unwrap();
        assert_eq!(newest_table_number(dir.path()), 7);
        let mut growing = UnfinishedTableFiles {
            next: 8,
            files: Vec::new(),
        };
        growing.sync_new_chunks(dir.path());
        assert!(growing.files.is_empty());
        fs::write(table(9), vec![1; SYNC_CHUNK_BYTES]).unwrap();
        fs::write(table(10), "new").unwrap();
        growing.sync_new_chunks(dir.path());
        let synced: Vec<u64> = growing.files.iter().map(|(_, synced)| *synced).collect();
        assert_eq!((growing.next, synced), (11, vec![SYNC_CHUNK_BYTES as u64, 0]));
        assert_eq!(sync_new_tables(dir.path(), || 5), 5);
    }
}
