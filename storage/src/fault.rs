//! Injection of crashes and I/O errors, for tests.
//!
//! The code calls [`Faults`] before every step that makes data durable and before every rename, and also after a step
//! if a crash at that point is relevant. In release builds, which have neither debug assertions nor the feature
//! `fault`, these calls are no-ops.

use std::io;

/// A failpoint. Here a test can inject an I/O error, or copy the data directory to simulate a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FailPoint {
    /// The log writer is about to write and sync a batch.
    WalCommit,
    /// The log batch is synced, but its completion is not reported yet.
    WalCommitted,
    /// The log checkpoint file (vote and fsync position) is about to be written.
    MarkWrite,
    /// The log checkpoint file (vote and fsync position) is written, but not synced.
    MarkSync,
    /// The log checkpoint file (vote and fsync position) is synced.
    MarkSynced,
    /// Buffered state rows are about to be written to a table file.
    StateCommit,
    /// The rows of a sorted run are in SST files that the manifest does not list yet.
    StateWritten,
    /// The rows and their applied index are in a synced table file.
    StateStored,
    /// The state tables are about to be synced.
    StateSync,
    /// A snapshot chunk is about to be written.
    SnapshotWrite,
    /// A complete snapshot file is about to be synced.
    SnapshotSync,
    /// A complete and synced snapshot file is about to be renamed to its final name.
    SnapshotRename,
    /// The snapshot file has its final name, but the directory is not synced yet.
    SnapshotRenamed,
    /// A batch of rows from a snapshot is about to be written to the state tables.
    InstallWrite,
    /// The state tables are marked as being replaced by a snapshot. Nothing else has changed yet.
    InstallBegun,
    /// A snapshot installation has replaced some of the rows.
    InstallPart,
    /// All rows are replaced, and the applied log position is updated.
    InstallDone,
    /// A small file (FORMAT, memberships) is about to be renamed to its final name.
    FileRename,
    /// A small file (FORMAT, memberships) has its final name, but the directory is not synced yet.
    FileRenamed,
    /// A fjall journal is about to be truncated during crash recovery.
    JournalCut,
    /// The newest fjall journal file is about to be rewritten during startup.
    JournalWrittenAgain,
    /// Initialization of a data directory: the log checkpoint file, which identifies the node, exists.
    FormationMark,
    /// Initialization of a data directory: `wal/` exists.
    FormationWal,
    /// Initialization of a data directory: `state/` exists.
    FormationState,
}

/// A test callback that is called at every [`FailPoint`].
pub type FailPointHook = dyn Fn(FailPoint) -> io::Result<()> + Send + Sync;

/// Decides at every [`FailPoint`] whether to fail. By default nothing fails.
#[derive(Clone, Default)]
pub struct Faults {
    #[cfg(any(debug_assertions, feature = "fault"))]
    hook: Option<std::sync::Arc<FailPointHook>>,
}

impl Faults {
    /// Calls `hook` at every failpoint. If it returns an error, the I/O at this point fails with it.
    #[cfg(any(debug_assertions, feature = "fault"))]
    pub fn new(hook: impl Fn(FailPoint) -> io::Result<()> + Send + Sync + 'static) -> Faults {
        Faults {
            hook: Some(std::sync::Arc::new(hook)),
        }
    }

    /// Fails when `point` is reached for the n-th time, counting from 0.
    #[cfg(any(debug_assertions, feature = "fault"))]
    pub fn fail_nth(point: FailPoint, n: usize) -> Faults {
        let visits = std::sync::atomic::AtomicUsize::new(0);
        Faults::new(move |at| {
            if at == point && visits.fetch_add(1, std::sync::atomic::Ordering::SeqCst) == n {
                return Err(io::Error::other(format!("injected at {point:?}")));
            }
            Ok(())
        })
    }

    /// Returns the error injected by the test, if any.
    #[cfg(any(debug_assertions, feature = "fault"))]
    pub(crate) fn check_failpoint(&self, point: FailPoint) -> io::Result<()> {
        self.hook.as_ref().map_or(Ok(()), |hook| hook(point))
    }

    /// Always succeeds, because fault injection is disabled in this build.
    #[cfg(not(any(debug_assertions, feature = "fault")))]
    #[inline]
    pub(crate) fn check_failpoint(&self, _point: FailPoint) -> io::Result<()> {
        Ok(())
    }
}

impl std::fmt::Debug for Faults {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Faults")
    }
}
