//! Deletes SSTables of the Raft log that contain only truncated entries. This runs on a separate thread, because it
//! waits for a running compaction, and the log writer must not block.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::thread::JoinHandle;
use std::time::Duration;

use raft::Index;

use crate::error::StorageError;
use crate::log::Wal;

/// Interval at which the cleaner looks for obsolete tables. Entries can be flushed to a table after their
/// removal, and a full volume can delay a deletion.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct LogCleaner {
    /// First index of the log.
    first: Arc<AtomicU64>,
    wake: Option<SyncSender<()>>,
    thread: Option<JoinHandle<Result<(), StorageError>>>,
}

impl LogCleaner {
    pub(super) fn start(wal: Wal, base: Index) -> std::io::Result<LogCleaner> {
        let first = Arc::new(AtomicU64::new(base.next().0));
        let (wake, woken) = mpsc::sync_channel(1);
        let newest = Arc::clone(&first);
        let work = move || {
            loop {
                wal.drop_compacted_tables(Index(newest.load(Relaxed)))?;
                if woken.recv_timeout(CLEANUP_INTERVAL) == Err(RecvTimeoutError::Disconnected) {
                    return Ok(());
                }
            }
        };
        let thread = std::thread::Builder::new()
            .name("log-cleaner".into())
            .spawn(work)?;
        Ok(LogCleaner {
            first,
            wake: Some(wake),
            thread: Some(thread),
        })
    }

    pub(super) fn request_cleanup(&self, first: Index) {
        self.first.store(first.0, Relaxed);
        if let Some(wake) = &self.wake {
            // Ignore a failed send: either a wakeup is already pending, or the cleaner thread has exited with an error.
            let _needless = wake.try_send(());
        }
    }

    /// The error that terminated the thread early, if any.
    pub(super) fn failure(&mut self) -> Option<StorageError> {
        let thread = self.thread.take_if(|thread| thread.is_finished())?;
        let panicked = |_| {
            Some(StorageError::Panicked(
                "the thread that deletes compacted log files panicked".into(),
            ))
        };
        thread.join().map_or_else(panicked, Result::err)
    }
}

impl Drop for LogCleaner {
    fn drop(&mut self) {
        self.wake = None;
        if let Some(Ok(Err(error))) = self.thread.take().map(JoinHandle::join) {
            tracing::warn!(%error, "failed to delete compacted Raft log files; they will be deleted at the next start");
        }
    }
}
