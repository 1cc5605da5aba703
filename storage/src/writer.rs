//! The log writer: the only thread that writes `wal/`, the log checkpoint file and received snapshots.
//!
//! The log checkpoint is a small file outside the log. It records up to which entry the log must exist, and duplicates
//! the term and vote. If the log ends earlier at startup, entries were lost, and the node becomes *suspect*: its votes
//! and acknowledgements do not count until a leader has resent the missing entries.
//!
//! In each iteration, the thread takes all queued writes, reduces them to one final operation per key, commits them as
//! one synced fjall batch, and completes all of them in order (group commit). Writes that arrive during a sync are
//! queued and share the next one. The thread never delays a write to wait for others.
//!
//! Steps of an iteration, each durable before the next starts:
//! 1. Snapshot chunks are written as they arrive.
//! 2. If the batch removes entries at the end of the log, at or below the fsync position recorded in the checkpoint,
//!    that position is lowered. Otherwise a crash after step 3 would make a healthy node look as if it had lost
//!    entries.
//! 3. The batch is committed.
//! 4. If the term, the vote or the data loss flag has changed, the log checkpoint file is written. A vote must
//!    be in the log and in that file before it is sent: if one of them is corrupted later, the other prevents a second
//!    vote in the same term.
//! 5. The writes are reported as complete, and the messages that depend on them may be sent.
//!
//! Between iterations, the recorded fsync position advances with the log: every 8 MiB or every second during writes,
//! and to the exact end after a short pause. After a longer pause the memtables are flushed. That frees their memory,
//! and lets fjall delete old journals and tables.
//!
//! A write that fails because the volume is full is retried when there is free space (`writer/disk_full.rs`). After any
//! other failed write or sync, no more writes are performed or completed.

mod cleaner;
mod coalesce;
mod disk_full;

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use raft::{
    Body, Boot, ChunkWrite, DiskSpaceLevel, Entry, HardState, Index, LogPosition, Message, NodeId, Persist,
    SnapshotMeta, Token,
};

use self::cleaner::LogCleaner;
use self::coalesce::CoalescedWrites;
use crate::acknowledgements::coalesce_acknowledgements;
use crate::ballast::Ballast;
use crate::checkpoint::{CheckpointFile, LogCheckpoint};
use crate::codec;
use crate::error::StorageError;
use crate::fault::{FailPoint, Faults};
use crate::hard_state::{CompactionRecord, HardStateRecord};
use crate::layout::DataDirLock;
use crate::log::{Wal, WalChange, entry_position};
use crate::membership::Memberships;
use crate::metrics::WriterMetrics;
use crate::snapshot::{self, Snapshots};
use crate::space::{DiskBudget, InsufficientSpace, SpaceMonitor};
use crate::table::Tables;
use crate::verify::VerifierThread;

/// Maximum size of the entries in one batch; the other queued writes wait for the next one. This limits the duration of
/// a sync and the memory of a batch. A single larger write gets its own batch.
const BATCH_BYTES_MAX: usize = 16 << 20;

/// Maximum number of writes ([`Persist`]) in one batch.
const WRITES_PER_BATCH_MAX: usize = 4_096;

/// Number of log bytes after which the recorded fsync position is advanced.
const SYNCED_POSITION_LAG_BYTES: u64 = 8 << 20;

/// Time after which the recorded fsync position is advanced if there were writes.
const SYNCED_POSITION_LAG_TIME: Duration = Duration::from_secs(1);

/// Time without writes after which the recorded fsync position is advanced to the exact end of the log.
const SYNCED_POSITION_IDLE_DELAY: Duration = Duration::from_millis(100);

/// Minimum interval between two measurements of free disk space. A busy writer commits thousands of batches per second,
/// and the free-space reserve cannot be used up within this interval.
const SPACE_MEASURE_INTERVAL: Duration = Duration::from_millis(10);

/// Idle time after which the memtables are flushed.
const IDLE_FLUSH_DELAY: Duration = Duration::from_secs(10);

/// Interval at which the log writer checks the disk space and the state of fjall.
const PERIODIC_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Events reported by the log writer. The callback receives them in order on the log writer's thread, and must not
/// block.
#[derive(Debug)]
pub enum WriterEvent {
    /// The log write with this token and all earlier writes are durable, so `then_send` may be sent. One event covers
    /// all writes that share an fsync.
    Persisted {
        /// Token of the last write.
        token: Token,
        /// Raft messages that had to wait for these writes, in order. An acknowledgement is omitted if a later one
        /// supersedes it.
        then_send: Vec<(NodeId, Message)>,
    },
    /// An incoming snapshot was rejected, and its file was deleted. The following [`WriterEvent::Persisted`] omits the
    /// acknowledgement of this chunk.
    SnapshotRefused {
        /// The snapshot as the leader announced it.
        meta: SnapshotMeta,
        /// Why the snapshot was rejected.
        reason: SnapshotRejection,
    },
    /// The level of free disk space, reported at startup and after every change.
    Space(DiskSpaceLevel),
    /// A write or sync has failed. Pending writes will never complete. The process should log the error, step down,
    /// respond to its callers, and exit.
    Failed(Arc<StorageError>),
}

/// Why a snapshot from another node was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotRejection {
    /// The contents do not match the announced metadata.
    #[error("the received snapshot is corrupt: {0}")]
    Damaged(&'static str),
    /// The volume has too little space for the file and the rows that it contains.
    #[error("not enough free space on the data volume for the snapshot: {0}")]
    InsufficientSpace(InsufficientSpace),
}

impl SnapshotRejection {
    /// Converts an error into a rejection. Returns `Err` if the cause is a failure of this node's disk.
    fn from_storage_error(
        error: StorageError,
        chunk: &ChunkWrite,
    ) -> Result<SnapshotRejection, StorageError> {
        match error {
            StorageError::SnapshotDamaged { reason, .. } => Ok(SnapshotRejection::Damaged(reason)),
            StorageError::InsufficientSpace(no_room) => Ok(SnapshotRejection::InsufficientSpace(no_room)),
            // Another program or thread has filled the volume since the last free space check. The incomplete snapshot
            // file can be discarded without data loss.
            error if error.is_disk_full() => Ok(SnapshotRejection::InsufficientSpace(
                InsufficientSpace::disk_full(chunk.meta.size_bytes - chunk.offset),
            )),
            error => Err(error),
        }
    }
}

/// The log writer before its thread is started.
pub struct LogWriter {
    pub(crate) state: WriterState,
}

/// Returns whether the message acknowledges a chunk of this snapshot.
fn acknowledges_chunk(message: &Message, meta: &SnapshotMeta) -> bool {
    matches!(&message.body, Body::SnapshotReply(reply) if reply.last == meta.last)
}

/// State owned by the log writer thread.
pub(crate) struct WriterState {
    pub(crate) wal: Wal,
    pub(crate) mark: CheckpointFile,
    pub(crate) boot: Boot,
    /// Term, vote and commit index as stored in the log.
    pub(crate) hard: HardState,
    /// The last compacted entry.
    pub(crate) base: LogPosition,
    /// The last durable entry, or the compaction point if the log is empty.
    pub(crate) last: LogPosition,
    /// The membership in effect at the compaction point, and every later one in the log.
    pub(crate) memberships: Memberships,
    /// First index of the log, shared with the readers.
    pub(crate) first: Arc<AtomicU64>,
    pub(crate) snapshots: Snapshots,
    /// The state tables. They must be durable up to an index before the log is compacted to it.
    pub(crate) tables: Tables,
    pub(crate) space: SpaceMonitor,
    pub(crate) disk_budget: Arc<DiskBudget>,
    pub(crate) ballast: Ballast,
    pub(crate) lock: Arc<DataDirLock>,
    pub(crate) members_path: std::path::PathBuf,
    pub(crate) metrics: Arc<WriterMetrics>,
    pub(crate) faults: Faults,
}

impl LogWriter {
    /// Starts the log writer thread, which calls `on_completion` for each event.
    ///
    /// # Errors
    /// The system cannot start another thread.
    pub fn start(
        self,
        on_completion: impl FnMut(WriterEvent) + Send + 'static,
    ) -> std::io::Result<WriterHandle> {
        // This channel can be unbounded, because the Raft core submits at most `uncommitted_bytes_max` before it learns
        // that a write is durable. A sender that blocked here would delay heartbeats.
        let (submit, queue) = mpsc::channel();
        let metrics = self.state.metrics.clone();
        let is_closing = Arc::new(AtomicBool::new(false));
        let closes = Arc::clone(&is_closing);
        let thread = std::thread::Builder::new()
            .name("log-writer".into())
            .spawn(move || run(self.state, &queue, closes, Box::new(on_completion)))?;
        Ok(WriterHandle {
            is_closing,
            submit: Some(submit),
            thread: Some(thread),
            metrics,
        })
    }

    /// Metrics of the log writer.
    pub fn metrics(&self) -> Arc<WriterMetrics> {
        self.state.metrics.clone()
    }
}

/// Submits writes to the log writer. Dropping the handle, or calling [`WriterHandle::close`], waits until the thread
/// has completed the queued writes, recorded the exact end of the log as its fsync position, and exited.
pub struct WriterHandle {
    submit: Option<Sender<Persist>>,
    /// Set on shutdown to interrupt a wait for disk space.
    is_closing: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
    metrics: Arc<WriterMetrics>,
}

impl WriterHandle {
    /// Queues a write without blocking. The queue is bounded by the Raft core's limits on uncommitted and in-flight
    /// data. After a failure, the write is silently dropped.
    pub fn submit(&self, persist: Persist) {
        if let Some(submit) = &self.submit {
            // The send fails only after the thread has reported `Failed`.
            let _ = submit.send(persist);
        }
    }

    /// Metrics of the log writer.
    pub fn metrics(&self) -> Arc<WriterMetrics> {
        self.metrics.clone()
    }

    /// Completes the queued writes, records the final fsync position and stops the thread.
    pub fn close(mut self) {
        self.finish();
    }

    fn finish(&mut self) {
        self.submit = None;
        self.is_closing.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // A panic has already been caught in the thread and reported as `Failed`.
            let _ = thread.join();
        }
    }
}

impl Drop for WriterHandle {
    fn drop(&mut self) {
        self.finish();
    }
}

type CompletionCallback = Box<dyn FnMut(WriterEvent) + Send>;

/// The thread's main function. A panic (a failed assertion) is reported like a failed write. Otherwise the node would
/// wait for this thread forever.
fn run(
    state: WriterState,
    queue: &Receiver<Persist>,
    is_closing: Arc<AtomicBool>,
    on_completion: CompletionCallback,
) {
    let on_completion = std::sync::Mutex::new(on_completion);
    let metrics = state.metrics.clone();
    let complete = |completion| (on_completion.lock().unwrap_or_else(PoisonError::into_inner))(completion);
    let work = std::panic::AssertUnwindSafe(|| Writer::new(state, is_closing, &complete)?.run(queue));
    let result = std::panic::catch_unwind(work).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        Err(StorageError::Panicked(text.unwrap_or_default()))
    });
    if let Err(error) = result {
        metrics.failed.store(1, Ordering::Relaxed);
        complete(WriterEvent::Failed(Arc::new(error)));
        // Keep draining the queue until the handle is dropped, so that it cannot exhaust the memory.
        for rejected in queue {
            drop(rejected);
        }
    }
}

struct Writer<'a> {
    state: WriterState,
    complete: &'a dyn Fn(WriterEvent),
    is_closing: Arc<AtomicBool>,
    _verifying: VerifierThread,
    receiving: Option<snapshot::SnapshotReceiver>,
    cleaner: LogCleaner,
    /// Bytes written since the fsync position was last recorded.
    unmarked_bytes: u64,
    /// When the recorded fsync position was last at the end of the log.
    marked_at: Instant,
    /// Highest commit index that the Raft core has reported. It is written together with the next batch, never alone.
    commit: Index,
    /// When the writer last started processing queued writes.
    busy_at: Instant,
    /// Whether the idle flush was already requested since the last write.
    is_idle: bool,
    /// When the free disk space was last measured.
    measured_at: Instant,
    /// True if a batch was written after the last measurement of free disk space.
    must_measure: bool,
}

impl<'a> Writer<'a> {
    fn new(
        state: WriterState,
        is_closing: Arc<AtomicBool>,
        complete: &'a dyn Fn(WriterEvent),
    ) -> Result<Writer<'a>, StorageError> {
        Ok(Writer {
            complete,
            is_closing,
            _verifying: state.tables.verifier().start()?,
            receiving: None,
            cleaner: LogCleaner::start(state.wal.clone(), state.base.id.index).map_err(|source| {
                StorageError::file(
                    "cannot start the log cleanup thread for the node with membership file",
                    &state.members_path,
                    source,
                )
            })?,
            unmarked_bytes: 0,
            marked_at: Instant::now(),
            commit: state.hard.commit,
            busy_at: Instant::now(),
            is_idle: false,
            measured_at: Instant::now(),
            must_measure: true,
            state,
        })
    }

    fn run(mut self, queue: &Receiver<Persist>) -> Result<(), StorageError> {
        if !self.report_space() {
            (self.complete)(WriterEvent::Space(self.state.space.level()));
        }
        self.publish_durable_range();
        let mut watched_at = Instant::now();
        loop {
            let timeout = if self.is_synced_position_current() {
                PERIODIC_CHECK_INTERVAL
            } else {
                SYNCED_POSITION_IDLE_DELAY
            };
            match queue.recv_timeout(timeout) {
                Ok(first) => self.process_queued_writes(first, queue)?,
                Err(RecvTimeoutError::Timeout) => {
                    self.advance_synced_position()?;
                    if self.must_measure {
                        self.report_space();
                    }
                }
                Err(RecvTimeoutError::Disconnected) => break,
            }
            if watched_at.elapsed() >= PERIODIC_CHECK_INTERVAL {
                watched_at = Instant::now();
                self.run_periodic_checks()?;
            }
        }
        self.advance_synced_position()?;
        Ok(())
    }

    /// Takes queued writes up to the batch size and count limits, and commits them as one batch.
    fn process_queued_writes(
        &mut self,
        first: Persist,
        queue: &Receiver<Persist>,
    ) -> Result<(), StorageError> {
        (self.busy_at, self.is_idle) = (Instant::now(), false);
        if self.is_synced_position_current() {
            // Measure the lag of the recorded fsync position from the first write after its last update, not from the
            // start of the preceding idle period.
            self.marked_at = Instant::now();
        }
        if self.measured_at.elapsed() >= SPACE_MEASURE_INTERVAL {
            self.report_space();
        } else {
            self.must_measure = true;
        }
        let mut fold = CoalescedWrites::new(&self.state);
        let mut bytes = size_bytes(&first);
        let mut responses = Vec::new();
        let mut next = Some(first);
        while let Some(persist) = next {
            self.add_to_batch(persist, &mut fold, &mut responses)?;
            next = if bytes < BATCH_BYTES_MAX && responses.len() < WRITES_PER_BATCH_MAX {
                queue
                    .try_recv()
                    .ok()
                    .inspect(|persist| bytes += size_bytes(persist))
            } else {
                None
            };
        }
        self.write(fold)?;
        self.state
            .metrics
            .persists
            .fetch_add(responses.len() as u64, Ordering::Relaxed);
        if let Some((token, _)) = responses.last() {
            let token = *token;
            let then_send =
                coalesce_acknowledgements(responses.into_iter().flat_map(|(_, then_send)| then_send));
            (self.complete)(WriterEvent::Persisted { token, then_send });
        }
        if self.unmarked_bytes >= SYNCED_POSITION_LAG_BYTES
            || self.marked_at.elapsed() >= SYNCED_POSITION_LAG_TIME
        {
            self.advance_synced_position()?;
        }
        Ok(())
    }

    fn add_to_batch(
        &mut self,
        persist: Persist,
        fold: &mut CoalescedWrites,
        responses: &mut Vec<(Token, Vec<(NodeId, Message)>)>,
    ) -> Result<(), StorageError> {
        let mut persist = persist;
        if let Some(chunk) = &persist.chunk
            && let Err(error) = self.state.snapshots.receive(&mut self.receiving, chunk)
        {
            let reason = SnapshotRejection::from_storage_error(error, chunk)?;
            self.receiving = None;
            let meta = chunk.meta.clone();
            persist
                .then_send
                .retain(|(_, message)| !acknowledges_chunk(message, &meta));
            (self.complete)(WriterEvent::SnapshotRefused { meta, reason });
        }
        if let Some(hard) = &persist.hard_state {
            self.commit = self.commit.max(hard.commit);
        }
        responses.push((persist.token, fold.add(persist, &self.state)?));
        Ok(())
    }

    /// Commits a batch, and updates the log checkpoint file before and after it as needed (steps 2 to 4 in the module
    /// documentation).
    fn write(&mut self, fold: CoalescedWrites) -> Result<(), StorageError> {
        if let Some(lower) = self.checkpoint_before_truncation(&fold)? {
            self.write_checkpoint_file(lower)?;
        }
        let is_suspect = fold.is_suspect;
        let hard = HardState {
            commit: self.commit,
            ..fold.hard
        };
        if fold.changes_log || (hard.term, hard.vote) != (self.state.hard.term, self.state.hard.vote) {
            self.commit_batch(fold, hard)?;
        }
        let mark = *self.state.mark.checkpoint();
        let promised = (mark.term, mark.vote) != (self.state.hard.term, self.state.hard.vote);
        let suspicion = match is_suspect {
            None => mark.suspicion,
            Some(false) => None,
            Some(true) => mark.suspicion.or(Some(self.state.boot)),
        };
        if promised || suspicion != mark.suspicion {
            self.write_checkpoint_file(LogCheckpoint {
                suspicion,
                ..self.checkpoint_at_log_end()
            })?;
        }
        Ok(())
    }

    fn commit_batch(&mut self, fold: CoalescedWrites, hard: HardState) -> Result<(), StorageError> {
        let removed = fold.removed_indices(&self.state);
        let CoalescedWrites {
            entries,
            base,
            base_membership,
            memberships,
            last,
            ..
        } = fold;
        let base_moved = base != self.state.base;
        let record = base_moved.then_some(CompactionRecord {
            base,
            membership: base_membership,
        });
        let bytes: usize = entries.iter().map(codec::encoded_len).sum();
        let count = entries.len() as u64;
        let change = WalChange {
            entries: entries.into(),
            removed,
            hard: Some(HardStateRecord {
                hard_state: hard,
                boot: self.state.boot,
            }),
            base: record,
        };
        self.check_failpoint(FailPoint::WalCommit)?;
        let started = Instant::now();
        self.commit_when_space_available(&change, bytes as u64)?;
        self.state
            .metrics
            .record_batch(count, bytes as u64, started.elapsed());
        // The bytes are counted twice: they are in the fjall journal file, and will soon be in a table as well.
        self.state.disk_budget.record_written_bytes(2 * bytes as u64);
        self.check_failpoint(FailPoint::WalCommitted)?;
        self.unmarked_bytes += bytes as u64;
        self.state.hard = hard;
        self.state.base = base;
        self.state.last = last;
        if let Some(memberships) = memberships.filter(|changed| *changed != self.state.memberships) {
            self.store_members_when_space_available(&memberships)?;
            self.state.memberships = memberships;
        }
        self.publish_durable_range();
        if base_moved {
            self.cleaner.request_cleanup(base.id.index.next());
        }
        Ok(())
    }

    /// The lower fsync position to record before this batch, if the batch removes entries at or below the recorded one.
    fn checkpoint_before_truncation(
        &self,
        fold: &CoalescedWrites,
    ) -> Result<Option<LogCheckpoint>, StorageError> {
        let mark = *self.state.mark.checkpoint();
        if let Some(snapshot) = fold.reset_to {
            return Ok(Some(LogCheckpoint {
                synced: snapshot,
                snapshot: snapshot.id,
                ..mark
            }));
        }
        let Some(removed_from) = fold.removed_from.filter(|from| *from <= mark.synced.id.index) else {
            return Ok(None);
        };
        let stays = removed_from.prev();
        let synced = match self.state.wal.entry(stays)? {
            Some(entry) if stays > self.state.base.id.index => entry_position(&entry),
            // The entry before the truncation point was compacted, so use the compaction point, which is durable.
            _ => self.state.base,
        };
        Ok(Some(LogCheckpoint { synced, ..mark }))
    }

    /// The contents for the log checkpoint file, with the current end of the log as the fsync position.
    fn checkpoint_at_log_end(&self) -> LogCheckpoint {
        let (term, vote) = (self.state.hard.term, self.state.hard.vote);
        LogCheckpoint {
            synced: self.state.last,
            term,
            vote,
            ..*self.state.mark.checkpoint()
        }
    }

    fn is_synced_position_current(&self) -> bool {
        self.state.mark.checkpoint().synced == self.state.last
    }

    fn advance_synced_position(&mut self) -> Result<(), StorageError> {
        if self.is_synced_position_current() {
            self.marked_at = Instant::now();
            return Ok(());
        }
        self.write_checkpoint_file(self.checkpoint_at_log_end())
    }

    fn write_checkpoint_file(&mut self, mark: LogCheckpoint) -> Result<(), StorageError> {
        if mark.suspicion == self.state.mark.checkpoint().suspicion {
            self.state.mark.write(mark)?;
        } else {
            self.state.mark.write_both_slots(mark)?;
        }
        self.state
            .metrics
            .mark_writes
            .store(self.state.mark.write_count(), Ordering::Relaxed);
        self.unmarked_bytes = 0;
        self.marked_at = Instant::now();
        Ok(())
    }

    /// Periodic checks: free disk space, whether the data directory still exists, and whether another thread has
    /// failed.
    fn run_periodic_checks(&mut self) -> Result<(), StorageError> {
        self.report_space();
        if !self.state.lock.is_directory_unchanged() {
            return Err(StorageError::DirectoryMissing {
                folder: self.data_dir().to_owned(),
            });
        }
        if let Some(error) = self.cleaner.failure() {
            return Err(error);
        }
        self.reopen_log_if_needed()?;
        self.state
            .snapshots
            .remove_if_older_than_log(self.state.base.id.index);
        let store = self.state.tables.store();
        store.check_not_failed()?;
        if self.state.space.level() != DiskSpaceLevel::Ample {
            store.flush_to_free_space()?;
        }
        if self.busy_at.elapsed() < IDLE_FLUSH_DELAY {
            return Ok(());
        }
        if !std::mem::replace(&mut self.is_idle, true) {
            store.flush_when_idle();
        }
        if self.has_space_to_flush() {
            self.state.wal.flush_when_idle()?;
        }
        Ok(())
    }

    fn data_dir(&self) -> &Path {
        self.state.members_path.parent().unwrap_or(Path::new("."))
    }

    /// Publishes the durable index range of the log to readers and metrics.
    fn publish_durable_range(&self) {
        let first = self.state.base.id.index.next();
        self.state.first.store(first.0, Ordering::Release);
        self.state.metrics.first_index.store(first.0, Ordering::Relaxed);
        self.state
            .metrics
            .durable_index
            .store(self.state.last.id.index.0, Ordering::Relaxed);
    }

    fn check_failpoint(&self, point: FailPoint) -> Result<(), StorageError> {
        self.state
            .faults
            .check_failpoint(point)
            .map_err(|source| StorageError::wal(Path::new("wal"), source.into()))
    }
}

fn size_bytes(persist: &Persist) -> usize {
    persist.entries.iter().map(Entry::size_bytes).sum::<usize>()
        + persist.chunk.as_ref().map_or(0, |chunk| chunk.data.len())
}
