//! How the log writer handles a full or nearly full volume.
//!
//! The Raft core accepts no entries once it has been notified that space is low. But another program can fill the
//! volume between two checks, and then a write fails. That only blocks writes: the log is reopened, and the writer
//! waits until there is space to retry the batch. Meanwhile the node serves reads.

use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use raft::DiskSpaceLevel;

use super::{Writer, WriterEvent};
use crate::error::StorageError;
use crate::log::WalChange;
use crate::membership::{self, Memberships};
use crate::space::SpaceMonitor;

/// Interval at which a write that is waiting for free space checks the volume.
const DISK_FULL_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Upper estimate of the fjall journal overhead per row, excluding the entry itself.
const JOURNAL_ROW_OVERHEAD_BYTES: u64 = 64;

impl Writer<'_> {
    /// Commits a batch with `bytes` of entries. Waits for free space if the volume is full.
    pub(super) fn commit_when_space_available(
        &mut self,
        change: &WalChange,
        bytes: u64,
    ) -> Result<(), StorageError> {
        let bytes =
            bytes + JOURNAL_ROW_OVERHEAD_BYTES * (change.entries.len() + change.removed.len() + 2) as u64;
        if self.state.space.level() != DiskSpaceLevel::Ample {
            self.state
                .ballast
                .release_for_write(self.state.disk_budget.free_bytes(), bytes);
        }
        while let Err(error) = self.state.wal.commit(change) {
            self.reopen_if_disk_full(error, bytes)?;
            self.wait_for_disk_space(bytes)?;
        }
        Ok(())
    }

    pub(super) fn store_members_when_space_available(
        &mut self,
        memberships: &Memberships,
    ) -> Result<(), StorageError> {
        loop {
            match membership::store(&self.state.members_path, memberships, &self.state.faults) {
                Err(error)
                    if error.is_disk_full() && self.state.disk_budget.is_failure_due_to_disk_full(0) =>
                {
                    self.wait_for_disk_space(0)?
                }
                stored => return stored,
            }
        }
    }

    /// Reopens the log if a flush has filled the volume, and restores its background flush worker when there is free
    /// space.
    pub(super) fn reopen_log_if_needed(&mut self) -> Result<(), StorageError> {
        if let Err(error) = self.state.wal.check_not_poisoned() {
            return self.reopen_if_disk_full(error, 0);
        }
        if !self.state.wal.has_flush_worker() && self.has_space_to_flush() {
            self.state.wal.reopen(true, &self.state.faults)?;
        }
        Ok(())
    }

    pub(super) fn has_space_to_flush(&self) -> bool {
        let is_critical = self.state.space.level() == DiskSpaceLevel::Critical;
        !is_critical
            && self
                .state
                .disk_budget
                .check_space_for_flush(self.state.wal.pending_bytes())
                .is_ok()
    }

    /// Reopens the log without a background flush worker if a full volume explains the error. Otherwise returns the
    /// error.
    fn reopen_if_disk_full(&mut self, error: StorageError, bytes: u64) -> Result<(), StorageError> {
        if !error.may_be_disk_full()
            || !self
                .state
                .disk_budget
                .is_failure_due_to_disk_full(bytes + self.state.wal.pending_bytes())
        {
            return Err(error);
        }
        tracing::warn!(
            folder = %self.data_dir().display(),
            "the data volume filled up during a log write; will retry when space is available"
        );
        self.report_space();
        self.state.wal.reopen(false, &self.state.faults)?;
        self.advance_synced_position()
    }

    fn wait_for_disk_space(&mut self, bytes: u64) -> Result<(), StorageError> {
        loop {
            if self.is_closing.load(Relaxed) {
                return Err(crate::InsufficientSpace::disk_full(bytes).into());
            }
            std::thread::sleep(DISK_FULL_POLL_INTERVAL);
            self.report_space();
            if self
                .state
                .ballast
                .release_for_write(self.state.space.free_bytes(), bytes)
            {
                return Ok(());
            }
        }
    }

    /// Measures the free disk space, and reports its level if that has changed. Returns whether it sent a report.
    pub(super) fn report_space(&mut self) -> bool {
        (self.measured_at, self.must_measure) = (Instant::now(), false);
        let store = self.state.tables.store();
        // Rows are written twice: first by the flush, then again by the compaction.
        let mut pending_bytes = self.state.wal.pending_bytes() + 2 * store.pending_bytes();
        if store.is_waiting_for_space() {
            // While buffered rows cannot be flushed for any reason, report no free space, so that no more writes are
            // accepted.
            pending_bytes = pending_bytes.max(self.state.disk_budget.free_bytes());
        }
        let changed = self.state.space.measure(pending_bytes);
        let space = &self.state.space;
        self.state.metrics.free_bytes.store(space.free_bytes(), Relaxed);
        if space.level() == DiskSpaceLevel::Ample {
            self.state.ballast.fill();
        }
        if let Some(level) = changed {
            log_disk_space_level(self.data_dir(), space);
            (self.complete)(WriterEvent::Space(level));
        }
        changed.is_some()
    }
}

/// Logs which requests are rejected for lack of disk space, and what to do.
fn log_disk_space_level(folder: &Path, space: &SpaceMonitor) {
    let (folder, free_bytes, needed_bytes) =
        (folder.display(), space.free_bytes(), space.required_free_bytes());
    match space.level() {
        DiskSpaceLevel::Ample => tracing::info!(
            %folder,
            free_bytes,
            "the data volume has enough free space again: accepting writes"
        ),
        DiskSpaceLevel::Low => tracing::warn!(
            %folder,
            free_bytes,
            needed_bytes,
            "the data volume is nearly full: writes are rejected, reads and deletes still work; remove other \
             files from the volume, expand it, or run `rnacos config trim-history`"
        ),
        DiskSpaceLevel::Critical => tracing::error!(
            %folder,
            free_bytes,
            needed_bytes,
            "the data volume is full or has no free inodes: writes and deletes are rejected, reads still work; \
             remove other files from the volume, or expand it"
        ),
    }
}
