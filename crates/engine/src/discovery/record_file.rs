//! Saves this node's ephemeral instance records to a file, so that it can serve reads soon after a restart.
//!
//! After a single node restarts, only its clients know the instances, and they take seconds to notice and register
//! again (nacos-protocol.md, "Failure handling"; up to 30 s for the Python SDK). This node therefore appends its
//! changes to a file shortly after making them, in the format that a peer would receive. After a restart they are
//! treated like replicas of a failed node's instance records: they are retained for the grace period, and anything that
//! a client reports overrides them. In a cluster they are not served until clients have had time to register again,
//! because other nodes have newer data.
//!
//! Correctness does not depend on this file. It is not synced, and a corrupt tail is truncated. If a write fails, one
//! error is logged and the write is retried later.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use storage::FrameFile;
use tokio::time::sleep;

use super::node::{Discovery, DiscoveryState};
use super::wire;
use domain::distro::{GRACE_PERIOD_MS, Message};
use domain::naming::{Batch, Origin, Registry, Revision};

/// Interval at which a standalone node saves its instance records to disk.
const SINGLE_NODE_SAVE_INTERVAL: Duration = Duration::from_millis(100);
/// Interval at which a cluster member saves its instance records. In a cluster the file is only needed if all nodes
/// stop at the same time. A longer interval combines more changes of the same record, which saves a tenth of a
/// registration's CPU.
const CLUSTER_SAVE_INTERVAL: Duration = Duration::from_secs(1);
/// Interval at which the registry is polled for unsaved instance changes while none was signalled.
const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of changes per frame of the file. Each frame is read from the registry in one lock acquisition.
const CHANGES_PER_FRAME_MAX: usize = 256;
/// Maximum number of batches of instance records restored per acquisition of the registry lock; this takes about 8 ms.
const RESTORE_BATCHES_PER_LOCK: usize = 16;
/// The file is rewritten when it exceeds twice its size after the last rewrite, plus this many bytes. It is not
/// rewritten while at least half of its changes are still valid, for example when instances are only added: that would
/// save little.
const REWRITE_SLACK_BYTES: u64 = 4 << 20;
/// Retry delay after a disk error, in milliseconds.
const RETRY_DELAY_MS: u64 = 10_000;
/// Maximum age of saved instance records, in milliseconds. Older ones are ignored.
const SAVED_RECORD_AGE_MAX_MS: u64 = 600_000;

/// Instance changes saved before the restart, in order. Empty once they were restored or have become obsolete.
pub(super) type SavedRecords = std::collections::VecDeque<Batch>;

/// Saves this node's ephemeral instance records to a file, for use after a restart.
#[derive(Debug)]
pub(super) struct RecordFileWriter {
    path: PathBuf,
    /// The open file; `None` before the first write and after an error.
    file: Option<FrameFile>,
    /// Identifies the node and process whose instance changes are in the file.
    origin: Option<Origin>,
    /// The latest revision up to which the file contains all changes.
    saved_revision: Revision,
    /// Size of the file after the last rewrite, in bytes.
    rewritten_bytes: u64,
    /// Number of instance changes that this process has written to the file.
    changes: usize,
    /// Deadline for rewriting the file, in monotonic milliseconds. The instance changes saved before the restart are no
    /// longer needed by then.
    rewrite_deadline_ms: u64,
    failed: bool,
}

impl RecordFileWriter {
    /// Reads the instance changes saved before the restart. `away_ms` is the node's downtime. Blocks.
    pub(super) fn open(
        path: PathBuf,
        me: Origin,
        away_ms: u64,
        now_ms: u64,
    ) -> (RecordFileWriter, SavedRecords) {
        let mut found = SavedRecords::new();
        let mut malformed = None;
        let opened = FrameFile::open(&path, |frame| match wire::decode_message(frame) {
            Ok(Some(Message::Changes(batch))) if batch.origin.node == me.node && batch.origin != me => {
                found.push_back(Arc::unwrap_or_clone(batch));
            }
            Ok(_) => {}
            Err(error) => malformed = Some(error),
        });
        if let Some(error) = malformed {
            tracing::warn!(
                %error,
                path = %path.display(),
                "failed to read some instances saved by the previous run: they are missing until their clients \
                 register again"
            );
        }
        let opened = opened.unwrap_or_else(|error| {
            tracing::warn!(
                %error,
                path = %path.display(),
                "failed to read the instances saved by the previous run: they are missing until their clients \
                 register again"
            );
            None
        });
        // Keep the old instance records in the file for now: they are needed if the node restarts again before its
        // clients have re-registered.
        let file = opened.filter(|_| away_ms <= SAVED_RECORD_AGE_MAX_MS);
        if file.is_none() {
            found.clear();
        }
        let keeper = RecordFileWriter {
            path,
            file,
            origin: None,
            saved_revision: Revision::default(),
            rewritten_bytes: 0,
            changes: 0,
            rewrite_deadline_ms: now_ms + GRACE_PERIOD_MS,
            failed: false,
        };
        (keeper, found)
    }

    /// Writes all changes that are missing from the file. Blocks.
    fn save_changes(&mut self, node: &Discovery) {
        let kept = match self.write(node) {
            Ok(()) => {
                self.failed = false;
                Some(self.saved_revision)
            }
            Err(error) => {
                self.file = None;
                self.rewrite_deadline_ms = node.now_ms() + RETRY_DELAY_MS;
                if !self.failed {
                    self.failed = true;
                    tracing::error!(
                        %error,
                        path = %self.path.display(),
                        "failed to save instances for the next start; will retry. Check the disk"
                    );
                }
                None
            }
        };
        node.lock().distro.set_persisted_revision(kept);
    }

    fn is_save_due(&self, node: &Discovery) -> bool {
        let read =
            |registry: &Registry, now_ms| (registry.local_origin(), registry.newest_revision(), now_ms);
        let (me, newest, now_ms) = node.with_registry(read);
        match self.file {
            Some(_) => {
                self.origin != Some(me) || self.saved_revision != newest || now_ms >= self.rewrite_deadline_ms
            }
            None => !self.failed || now_ms >= self.rewrite_deadline_ms,
        }
    }

    fn write(&mut self, node: &Discovery) -> io::Result<()> {
        let me = node.with_registry(|registry, _| registry.local_origin());
        let first = self.origin.is_none();
        if self.origin.replace(me) != Some(me) {
            self.saved_revision = Revision::default();
        }
        let file = self.file.take();
        let serves =
            |file: &FrameFile| !self.needs_rewrite(file, node) && node.now_ms() < self.rewrite_deadline_ms;
        let mut file = match file.filter(|file| first || serves(file)) {
            Some(file) => file,
            None => self.rewrite(node)?,
        };
        loop {
            let known = self.saved_revision;
            let Some(batch) =
                node.with_registry(|registry, _| registry.change_batch(known, CHANGES_PER_FRAME_MAX))
            else {
                // The file is missing instance removals that the registry no longer remembers, so it must be rewritten.
                file = self.rewrite(node)?;
                break;
            };
            if batch.origin != me || batch.through <= known {
                break;
            }
            self.saved_revision = batch.through;
            self.changes += batch.deltas.len();
            append_batch(&mut file, batch)?;
        }
        self.file = Some(file);
        Ok(())
    }

    /// True if a large part of the file is outdated.
    fn needs_rewrite(&self, file: &FrameFile, node: &Discovery) -> bool {
        let is_longer = file.size_bytes() > 2 * self.rewritten_bytes + REWRITE_SLACK_BYTES;
        is_longer && self.changes > 2 * node.with_registry(|registry, _| registry.local_record_count())
    }

    fn rewrite(&mut self, node: &Discovery) -> io::Result<FrameFile> {
        let mut file = FrameFile::create_replacement(&self.path)?;
        let all = node.with_registry(|registry, _| registry.newest_revision());
        let mut known = Revision::default();
        self.changes = 0;
        while known < all {
            let batch = node
                .with_registry(|registry, _| registry.initial_sync_batch(known, all, CHANGES_PER_FRAME_MAX));
            known = batch.through;
            self.changes += batch.deltas.len();
            append_batch(&mut file, batch)?;
        }
        file.replace_original()?;
        self.saved_revision = all;
        self.rewritten_bytes = file.size_bytes();
        self.rewrite_deadline_ms = u64::MAX;
        Ok(file)
    }
}

/// The highest logical timestamp among the instance records saved before the restart; 0 if there are none.
pub(super) fn newest_record_timestamp(last_known: &SavedRecords) -> u64 {
    let deltas = last_known.iter().flat_map(|batch| &batch.deltas);
    let written = deltas.filter_map(|delta| delta.written.as_ref());
    written.map(|(stamp, _)| stamp.0).max().unwrap_or_default()
}

fn append_batch(file: &mut FrameFile, batch: Batch) -> io::Result<()> {
    file.append(&[wire::encode_message(&Message::Changes(Arc::new(batch)))])
}

impl Discovery {
    /// Writes this node's instance changes to disk; never returns.
    ///
    /// # Cancel safety
    /// Changes that were not written yet may be lost.
    pub async fn run_save_loop(self: Arc<Self>) {
        self.lock()
            .distro
            .set_persisted_revision(Some(Revision::default()));
        loop {
            tokio::select! {
                () = self.unsaved.notified() => {}
                () = sleep(IDLE_POLL_INTERVAL) => {}
            }
            let every = if self.lock().is_single_node() {
                SINGLE_NODE_SAVE_INTERVAL
            } else {
                CLUSTER_SAVE_INTERVAL
            };
            sleep(every).await;
            if !self.lock_record_writer().is_save_due(&self) {
                continue;
            }
            let this = Arc::clone(&self);
            let round = crate::blocking::spawn_blocking(move || this.save_records_now());
            if round.await.is_err() {
                tracing::error!(
                    "stopped saving instances for the next start because the thread panicked: please report this bug"
                );
                self.lock().distro.set_persisted_revision(None);
                return;
            }
        }
    }

    /// Flushes pending instance changes to the file. Blocks.
    pub(super) fn save_records_now(&self) {
        let mut keeper = self.lock_record_writer();
        if keeper.is_save_due(self) {
            keeper.save_changes(self);
        }
    }

    /// Restores a batch of the saved instance records, once it is certain that no other node can provide them. Returns
    /// true if more remain.
    pub(super) fn restore_saved_records(shared: &mut DiscoveryState, now_ms: u64) -> bool {
        if shared.last_known.is_empty() || shared.distro.is_loading() {
            return false;
        }
        if !shared.distro.is_waiting_for_clients(now_ms) {
            shared.last_known = SavedRecords::new();
            return false;
        }
        let count = shared.last_known.len().min(RESTORE_BATCHES_PER_LOCK);
        for batch in shared.last_known.drain(..count) {
            if let Err(error) = shared.registry.restore_batch(now_ms, batch) {
                tracing::warn!(
                    %error,
                    "failed to restore some instances saved by the previous run: they are missing until their \
                     clients register again"
                );
            }
        }
        shared.records_restored = shared.last_known.is_empty();
        !shared.records_restored
    }
}
