//! Stores applied rows in fjall, the embedded key-value store (an LSM tree) that holds the state tables.
//!
//! ```text
//!  commit ──▶ active buffer ───▶ flushing ─────────▶ run in fjall
//!             buffer in memory   the sealed buffer   sorted table files with the rows and their applied position, synced
//! ```
//!
//! The log is the durable copy of all applied data, so rows need not be stored immediately. They are collected in a
//! write buffer (`WriteBuffer`), which readers search before fjall. The buffer is sealed when it reaches 8 MiB, when a
//! caller requests a sync, when the node is idle, or when disk space is low. A thread then writes it as one *run*
//! (`Keyspace::start_ingestion`): the table files become part of the LSM tree without passing through fjall's journal
//! and memtable. All rows of a run and their applied position (the last log entry that they include) become visible and
//! durable atomically.
//!
//! After a crash, rows that were not stored are restored by replaying the log. So log entries may only be deleted up to
//! the stored position ([`crate::Tables::sync`], [`crate::Tables::durable_position`]).
//!
//! Invariants, and what would go wrong without them:
//! 1. *Readers look at the buffers first and take fjall's snapshot afterwards*, and a buffer is dropped only after its
//!    run is visible. Otherwise a row that is being stored could be missing in both places.
//! 2. *fjall's memtable must be empty when a run is added.* fjall reads the memtable first, so older rows in it would
//!    shadow those of the run. Only version 0.1 wrote rows through the journal and the memtable. If fjall has recovered
//!    such rows, it writes them into a table together with the next run.
//! 3. *A single thread writes the runs, oldest buffer first.* Otherwise older rows could replace newer ones. There are
//!    at most two buffers. While one is being stored, the other may grow to 64 MiB, because a large compaction can keep
//!    the disk busy for seconds. From 16 MiB on, commits are slowed down; at 64 MiB the next one waits (earlier on a
//!    small volume), unless the flush is waiting for disk space (invariant 4).
//! 4. *A run is only started if there is enough disk space.* Until then its rows stay in memory and in the log. Commits
//!    do not wait, because the entries still to be applied may free space. Memory stays bounded, because the Raft core
//!    accepts no new entries meanwhile. If the volume fills during a run, its files are deleted and it waits in the
//!    same way. Any other failed write is fatal.
//!
//! fjall's background threads are disabled for this database, for the reason given in `compaction.rs`.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use bytes::Bytes;
use fjall::Snapshot;
use raft::LogPosition;

use crate::commit_rows::RowChanges;
use crate::compaction::{BlockedCompaction, GARBAGE_BYTES_MIN};
use crate::database;
use crate::error::StorageError;
use crate::fault::{FailPoint, Faults};
use crate::fjall_internals::{self, LsmTree, MANIFEST_SORTED_RUNS_MAX};
use crate::layout::DataDirLock;
use crate::log::IDLE_FLUSH_BYTES_MIN;
use crate::space::{DiskBudget, InsufficientSpace};
use crate::table::{APPLIED_POSITION_KEY, TablesContext, encode_applied_position};
use crate::verify::Verifier;
use crate::write_buffer::{KeyRange, RowChange, WriteBuffer, WriteBufferView};

/// Size at which a write buffer is flushed. It determines the memory use, the number of entries replayed after a crash,
/// and how often runs are compacted. Rows that change several times within one buffer are stored once.
const WRITE_BUFFER_BYTES: usize = 8 << 20;

/// While a write buffer is being flushed, the next one may grow to this multiple of the normal size, but not
/// beyond the fraction of the free disk space set by [`FREE_SPACE_DIVISOR`].
const FLUSH_BACKLOG_FACTOR: usize = 8;
const FREE_SPACE_DIVISOR: u64 = 32;

/// Size of the buffered rows above which commits are throttled to [`THROTTLED_BYTES_PER_S`]. Otherwise writers would
/// hit the limit at full speed, and then all stall until they time out.
const THROTTLE_THRESHOLD_BYTES: usize = 2 * WRITE_BUFFER_BYTES;
const THROTTLED_BYTES_PER_S: f64 = 4e6;

/// When disk space is low, a flush must wait for the previous compaction, and the write buffer may meanwhile grow to
/// this multiple of the normal size. So deletions can continue, and config history rows that are deleted during this
/// time are never written to disk.
const LOW_SPACE_BUFFER_FACTOR: usize = 32;

/// Number of sorted runs at which flushes stall while compaction is impossible. It leaves a margin to
/// [`MANIFEST_SORTED_RUNS_MAX`].
const UNCOMPACTED_RUNS_MAX: usize = 200;

/// Number of additional sorted runs that may be stored if their deletions make the compaction fit on the disk.
const EXTRA_DELETION_RUNS_MAX: usize = 40;

/// Number of keys sampled from a flush under load, to estimate the size of the rows that it overwrites.
const KEY_SAMPLES_UNDER_LOAD: usize = 32;
const KEY_SAMPLES_WHEN_IDLE: usize = 2_048;

/// A node with continuous writes counts as idle if no write buffer has filled up for this long.
const IDLE_THRESHOLD: Duration = Duration::from_secs(60);

/// Retry delay after a flush has failed because the disk is full.
const DISK_FULL_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Polling interval of a thread that waits for a flush or a compaction.
const STORE_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Interval at which a waiting thread rechecks the disk space.
const SPACE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The fjall database of the state tables, with its write buffers.
pub(crate) struct Store {
    pub(crate) tree: LsmTree,
    pub(crate) dir: PathBuf,
    pub(crate) faults: Faults,
    buffers: Mutex<BufferState>,
    /// Notified when a write buffer was sealed or flushed, when there may be something to compact, or when the threads
    /// must stop.
    changed: Condvar,
    /// Held while a write buffer is flushed. No compaction starts meanwhile, so the tables of a failed flush can be
    /// distinguished from all others.
    writing_run: Mutex<()>,
    pub(crate) disk_budget: Arc<DiskBudget>,
    pub(crate) verifier: Verifier,
    /// Estimated size of the stored rows that this process has deleted or overwritten since the last full compaction.
    pub(crate) garbage_bytes: AtomicU64,
    /// Sum of the sizes of the largest row of each sorted run that this process has stored since the last full
    /// compaction.
    pub(crate) largest_rows_bytes: AtomicU64,
    /// Keeps the data directory locked as long as the store can be written.
    _lock: Arc<DataDirLock>,
}

/// State of the write buffers, which hold rows that are not flushed to fjall yet.
struct BufferState {
    /// The applied log position, including the buffered rows.
    applied: LogPosition,
    active: Arc<WriteBuffer>,
    /// Fill level of the active write buffer ([`WriteBuffer::put`]).
    active_bytes: usize,
    /// The sealed write buffer that is being flushed, with its applied log position.
    flushing: Option<(Arc<WriteBuffer>, LogPosition)>,
    /// The applied log position stored in fjall.
    stored: LogPosition,
    /// The position up to which the rows are durable. (0, 0) until rows are first stored or synced after startup,
    /// because the page cache does not prove that earlier data is on disk.
    durable: LogPosition,
    /// Set if there is not enough disk space for the sealed write buffer.
    flush_blocked: Option<InsufficientSpace>,
    /// Whether the node is idle. False after startup and after a write buffer has filled up, until the next pause in
    /// writes.
    is_idle: bool,
    /// When a write buffer last filled up; initially the startup time.
    busy_at: Instant,
    /// Set when writes have paused, until the flush thread has decided whether the write buffer is worth
    /// flushing.
    idle_flush_requested: bool,
    /// Set if a new sorted run was flushed, or disk space has become low.
    has_compaction_work: bool,
    /// Set if there is not enough disk space for the next compaction.
    blocked_compaction: Option<BlockedCompaction>,
    /// Lowest SST file number that a failed flush or compaction may have left behind.
    unfinished_from: Option<u64>,
    failure: Option<Failure>,
    closing: bool,
}

/// The failure that has stopped the store.
struct Failure {
    /// The original error, returned by the first operation that sees the failure. Later operations only report that the
    /// store has failed.
    error: Option<StorageError>,
}

/// A consistent view of the buffered rows, which readers search before fjall.
pub(crate) struct BufferedView {
    pub(crate) active: WriteBufferView,
    pub(crate) flushing: Option<Arc<WriteBuffer>>,
    pub(crate) applied: LogPosition,
}

impl BufferedView {
    /// The buffered change of a key: `None` for no change, `Some(None)` for a deleted row.
    pub(crate) fn get(&self, key: &[u8]) -> Option<Option<Bytes>> {
        let older = || self.flushing.as_ref()?.get(key);
        self.active.get(key).or_else(older)
    }

    /// Size of the buffered rows.
    pub(crate) fn bytes(&self) -> u64 {
        let older = self.flushing.as_ref().map_or(0, |gather| gather.bytes());
        (self.active.bytes() + older) as u64
    }

    /// Buffered changes of the keys in a range, in ascending order.
    pub(crate) fn changes_in_range(&self, range: &KeyRange) -> Vec<RowChange> {
        let older = self.flushing.as_ref();
        crate::write_buffer::merge_changes(
            self.active.changes_in_range(range),
            older.map_or_else(Vec::new, |gather| gather.changes_in_range(range)),
        )
    }
}

/// The store and its background threads. Dropping it stops the threads once the current flush and compaction, and any
/// due compaction of large rows, are finished. Unflushed rows are restored from the log at the next startup.
pub(crate) struct RunningStore {
    pub(crate) store: Arc<Store>,
    threads: Vec<JoinHandle<()>>,
}

impl RunningStore {
    pub(crate) fn start(store: Store) -> Result<RunningStore, StorageError> {
        let mut stored = RunningStore {
            store: Arc::new(store),
            threads: Vec::new(),
        };
        stored.store.report_next_compaction_size();
        stored.spawn("state-writer", Store::flush_write_buffers)?;
        stored.spawn("state-merger", Store::run_compaction_loop)?;
        Ok(stored)
    }

    fn spawn(
        &mut self,
        name: &str,
        work: fn(&Store) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        let store = Arc::clone(&self.store);
        let thread = std::thread::Builder::new()
            .name(name.into())
            .spawn(move || store.run_worker(work));
        let thread = thread.map_err(|source| {
            StorageError::file(
                "cannot start a background thread for the state directory",
                &self.store.dir,
                source,
            )
        })?;
        self.threads.push(thread);
        Ok(())
    }
}

impl Drop for RunningStore {
    fn drop(&mut self) {
        self.store.lock_buffers().closing = true;
        self.store.changed.notify_all();
        for thread in self.threads.drain(..) {
            // Panics are caught in the thread and reported as failures.
            let _ = thread.join();
        }
    }
}

impl Store {
    pub(crate) fn new(tree: LsmTree, applied: LogPosition, context: &TablesContext) -> Store {
        // Rows that fjall has recovered from its journal count as not stored, so that the first sync writes them into a
        // table. After a failed sync of the previous process, syncing the journal would prove nothing.
        let has_journal_rows = fjall_internals::memtables_bytes(&tree.db) > 0;
        Store {
            tree,
            dir: context.paths.state_dir(),
            faults: context.faults.clone(),
            buffers: Mutex::new(BufferState {
                applied,
                active: Arc::default(),
                active_bytes: 0,
                flushing: None,
                stored: if has_journal_rows {
                    LogPosition::default()
                } else {
                    applied
                },
                durable: LogPosition::default(),
                flush_blocked: None,
                is_idle: false,
                busy_at: Instant::now(),
                idle_flush_requested: false,
                has_compaction_work: false,
                blocked_compaction: None,
                unfinished_from: None,
                failure: None,
                closing: false,
            }),
            changed: Condvar::new(),
            writing_run: Mutex::new(()),
            disk_budget: Arc::clone(&context.disk_budget),
            verifier: Verifier::new(context.paths.clone()),
            garbage_bytes: AtomicU64::new(0),
            largest_rows_bytes: AtomicU64::new(0),
            _lock: Arc::clone(&context.lock),
        }
    }

    fn lock_buffers(&self) -> MutexGuard<'_, BufferState> {
        self.buffers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wait_for_buffer_change<'a>(&self, layers: MutexGuard<'a, BufferState>) -> MutexGuard<'a, BufferState> {
        self.changed.wait(layers).unwrap_or_else(PoisonError::into_inner)
    }

    /// The applied log position, including buffered rows.
    pub(crate) fn applied_position(&self) -> LogPosition {
        self.lock_buffers().applied
    }

    /// The position up to which the rows are durable.
    pub(crate) fn durable_position(&self) -> LogPosition {
        self.lock_buffers().durable
    }

    /// A consistent view of the buffered rows with their applied log position, and of the stored rows.
    pub(crate) fn view(&self) -> (BufferedView, Snapshot) {
        let layers = self.lock_buffers();
        let gathered = BufferedView {
            active: layers.active.view(),
            flushing: layers.flushing.as_ref().map(|(gather, _)| Arc::clone(gather)),
            applied: layers.applied,
        };
        // A flush may complete concurrently, but the view still has its rows in the sealed buffer. A later
        // flush cannot complete, because sealing its write buffer requires this lock.
        (gathered, self.tree.snapshot())
    }

    /// The currently buffered change of a key.
    pub(crate) fn buffered_change(&self, key: &[u8]) -> Option<Option<Bytes>> {
        let layers = self.lock_buffers();
        let gathering = Arc::clone(&layers.active);
        let storing = layers.flushing.as_ref().map(|(gather, _)| Arc::clone(gather));
        drop(layers);
        gathering.get(key).or_else(|| storing?.get(key))
    }

    /// Buffers the rows of a commit with the new applied position.
    ///
    /// # Errors
    /// An earlier flush has failed, which is fatal.
    ///
    /// # Panics
    /// If `point` is not higher than the current applied position: each range must be applied once and in order.
    pub(crate) fn commit(&self, changes: RowChanges, point: LogPosition) -> Result<(), StorageError> {
        let mut layers = self.lock_buffers();
        while layers.failure.is_none() && layers.must_wait_for_flush(self.buffered_bytes_max()) {
            layers = self.wait_for_buffer_change(layers);
        }
        if layers.is_flush_lagging() {
            layers = self.throttle_commit(layers, &changes);
        }
        layers.check_not_failed()?;
        let applied = layers.applied;
        assert!(
            point.id.index > applied.id.index,
            "applied entry {} twice: the tables are at entry {}",
            point.id.index,
            applied.id.index
        );
        assert!(point.id.term >= applied.id.term, "the term decreased");
        layers.active_bytes = layers.active.put(changes);
        layers.applied = point;
        if layers.active_bytes >= WRITE_BUFFER_BYTES && layers.flushing.is_none() {
            (layers.is_idle, layers.busy_at) = (false, Instant::now());
            layers.seal();
            self.changed.notify_all();
        }
        Ok(())
    }

    /// Throttles a commit to [`THROTTLED_BYTES_PER_S`]. Returns early once the previous write buffer is
    /// flushed.
    fn throttle_commit<'a>(
        &self,
        layers: MutexGuard<'a, BufferState>,
        changes: &RowChanges,
    ) -> MutexGuard<'a, BufferState> {
        let pause = Duration::from_secs_f64(changes.size_bytes() as f64 / THROTTLED_BYTES_PER_S);
        let waited = self.changed.wait_timeout_while(layers, pause, |layers| {
            layers.failure.is_none() && layers.is_flush_lagging()
        });
        waited.unwrap_or_else(PoisonError::into_inner).0
    }

    /// Maximum size of the active write buffer while the previous one is being flushed.
    fn buffered_bytes_max(&self) -> usize {
        if self.disk_budget.is_low_on_space() {
            WRITE_BUFFER_BYTES * LOW_SPACE_BUFFER_FACTOR
        } else {
            let part = usize::try_from(self.disk_budget.last_free_bytes() / FREE_SPACE_DIVISOR)
                .unwrap_or(usize::MAX);
            part.clamp(WRITE_BUFFER_BYTES, WRITE_BUFFER_BYTES * FLUSH_BACKLOG_FACTOR)
        }
    }

    /// Flushes all buffered rows and waits until they are durable.
    ///
    /// [`StorageError::InsufficientSpace`] is not fatal. The rows are in the log, and are flushed when there is enough
    /// space.
    pub(crate) fn sync(&self) -> Result<LogPosition, StorageError> {
        self.check_failpoint(FailPoint::StateSync)?;
        let mut layers = self.lock_buffers();
        let target = layers.applied;
        loop {
            layers.check_not_failed()?;
            if layers.stored.id.index >= target.id.index {
                layers.durable = layers.stored;
                return Ok(target);
            }
            if let Some(no_room) = layers.flush_blocked {
                return Err(StorageError::InsufficientSpace(no_room));
            }
            if layers.flushing.is_none() {
                layers.seal();
                self.changed.notify_all();
            }
            layers = self.wait_for_buffer_change(layers);
        }
    }

    /// Called after a snapshot installation, when all rows up to `point` are durable and no rows are buffered.
    pub(crate) fn on_snapshot_installed(&self, point: LogPosition) {
        let mut layers = self.lock_buffers();
        assert!(
            layers.flushing.is_none(),
            "flush in progress during a snapshot install"
        );
        (layers.applied, layers.stored, layers.durable) = (point, point, point);
        drop(layers);
        self.wake_compaction_thread();
    }

    /// Frees memory and the space of deleted rows when the node is idle. Does not block.
    pub(crate) fn flush_when_idle(&self) {
        let mut layers = self.lock_buffers();
        (layers.is_idle, layers.idle_flush_requested) = (true, true);
        self.changed.notify_all();
    }

    /// Flushes the buffered rows when disk space is low, so that compacting them can free the space of deleted rows.
    /// Does not block.
    pub(crate) fn flush_to_free_space(&self) -> Result<(), StorageError> {
        // Skip the flush if compaction is impossible, because sorted runs would only accumulate.
        if self.lock_buffers().blocked_compaction.is_none() && !self.verifier.has_corrupt_state_file() {
            self.seal_buffer_if_large_enough(1)?;
        }
        Ok(())
    }

    pub(crate) fn seal_buffer_if_large_enough(&self, bytes_min: u64) -> Result<(), StorageError> {
        let mut layers = self.lock_buffers();
        layers.check_not_failed()?;
        if layers.flushing.is_none() && layers.active_bytes as u64 >= bytes_min {
            layers.is_idle = true;
            layers.seal();
            self.changed.notify_all();
        }
        Ok(())
    }

    /// Returns whether a flush is waiting for disk space.
    pub(crate) fn is_waiting_for_space(&self) -> bool {
        self.lock_buffers().flush_blocked.is_some()
    }

    pub(crate) fn is_idle(&self) -> bool {
        let layers = self.lock_buffers();
        layers.is_idle || layers.busy_at.elapsed() >= IDLE_THRESHOLD
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.lock_buffers().closing
    }

    /// Records whether the next compaction is blocked. Returns whether it was blocked before.
    pub(crate) fn set_compaction_blocked(&self, stuck: Option<BlockedCompaction>) -> bool {
        std::mem::replace(&mut self.lock_buffers().blocked_compaction, stuck).is_some()
    }

    fn wake_compaction_thread(&self) {
        self.report_next_compaction_size();
        self.lock_buffers().has_compaction_work = true;
        self.changed.notify_all();
    }

    /// Waits until there may be something to compact, or until the timeout. Returns false when the thread must stop.
    pub(crate) fn await_compaction_work(&self, timeout: Duration) -> bool {
        let idle = |layers: &mut BufferState| !layers.has_compaction_work && !layers.closing;
        let waited = self
            .changed
            .wait_timeout_while(self.lock_buffers(), timeout, idle);
        let mut layers = waited.unwrap_or_else(PoisonError::into_inner).0;
        layers.has_compaction_work = false;
        !layers.closing
    }

    /// Sleeps for `time`, or until the threads must stop.
    pub(crate) fn sleep_unless_closing(&self, time: Duration) {
        drop(
            self.changed
                .wait_timeout_while(self.lock_buffers(), time, |layers| !layers.closing),
        );
    }

    /// Size of the buffered rows that will be written to a table.
    pub(crate) fn pending_bytes(&self) -> u64 {
        let layers = self.lock_buffers();
        let storing = layers.flushing.as_ref().map_or(0, |(gather, _)| gather.bytes());
        (layers.active.bytes() + storing) as u64
    }

    /// Returns an error if a flush has failed, so that the failure is noticed even without new commits.
    pub(crate) fn check_not_failed(&self) -> Result<(), StorageError> {
        self.lock_buffers().check_not_failed()
    }

    /// Runs the body of a thread. A panic is reported like a failed write. Otherwise commits could wait forever for a
    /// thread that no longer exists.
    fn run_worker(&self, work: fn(&Store) -> Result<(), StorageError>) {
        let result =
            std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| work(self))).unwrap_or_else(|_| {
                Err(StorageError::Panicked(
                    "a flush or compaction thread of the state tables panicked".into(),
                ))
            });
        if let Err(error) = result {
            let mut layers = self.lock_buffers();
            // The first failure is kept, because it is the cause of later ones.
            layers.failure.get_or_insert(Failure { error: Some(error) });
            drop(layers);
            self.changed.notify_all();
        }
    }

    fn flush_write_buffers(&self) -> Result<(), StorageError> {
        loop {
            let mut layers = self.lock_buffers();
            while layers.flushing.is_none() && !layers.idle_flush_requested && !layers.closing {
                layers = self.wait_for_buffer_change(layers);
            }
            if layers.closing {
                return Ok(());
            }
            let Some((gather, point)) = layers.flushing.clone() else {
                layers.idle_flush_requested = false;
                let gathering = Arc::clone(&layers.active);
                drop(layers);
                let frees_space = self.estimate_overwritten_bytes(&gathering) >= GARBAGE_BYTES_MIN;
                if !self.verifier.has_corrupt_state_file() {
                    self.seal_buffer_if_large_enough(if frees_space { 1 } else { IDLE_FLUSH_BYTES_MIN })?;
                }
                continue;
            };
            drop(layers);
            if self.wait_for_disk_space(&gather) {
                self.flush_buffer_to_sst(&gather, point)?;
            }
        }
    }

    /// Waits until there is enough disk space to flush this write buffer to a sorted run. Returns false if the thread
    /// must stop first.
    fn wait_for_disk_space(&self, gather: &WriteBuffer) -> bool {
        let bytes = gather.bytes() as u64;
        loop {
            let (levels, is_damaged) = (self.tree.levels(), self.verifier.has_corrupt_state_file());
            let mut room = self.disk_budget.check_space_for_flush(bytes);
            if room.is_err() && self.disk_budget.is_compacting() {
                // Wait for the running compaction, which frees disk space when it finishes.
                std::thread::sleep(STORE_POLL_INTERVAL);
                continue;
            }
            let mut layers = self.lock_buffers();
            if layers.closing || layers.failure.is_some() {
                drop(layers);
                self.sleep_unless_closing(SPACE_POLL_INTERVAL);
                return false;
            }
            let removals_help = layers.blocked_compaction.is_some_and(|stuck| stuck.removals_help);
            let can_merge = layers.blocked_compaction.is_none() && !is_damaged;
            if !can_merge
                && levels.runs >= UNCOMPACTED_RUNS_MAX + usize::from(removals_help) * EXTRA_DELETION_RUNS_MAX
            {
                room = Err(layers
                    .blocked_compaction
                    .map_or(InsufficientSpace::disk_full(bytes), |stuck| stuck.shortage));
            }
            // When disk space is low, each sorted run is compacted before the next one is written. Otherwise the runs
            // could use up the space for their compaction.
            let must_merge = can_merge
                && (levels.is_compaction_overdue()
                    || (self.disk_budget.is_low_on_space() && levels.runs > 0));
            let must_wait = must_merge || layers.unfinished_from.is_some();
            self.set_waiting_for_space(&mut layers, room.err());
            drop(layers);
            if room.is_ok() && !must_wait {
                return true;
            }
            std::thread::sleep(if room.is_ok() {
                STORE_POLL_INTERVAL
            } else {
                SPACE_POLL_INTERVAL
            });
        }
    }

    /// Records whether the sealed write buffer must wait for disk space.
    fn set_waiting_for_space(&self, layers: &mut BufferState, no_room: Option<InsufficientSpace>) {
        let was_held = std::mem::replace(&mut layers.flush_blocked, no_room).is_some();
        if was_held == no_room.is_some() {
            return;
        }
        self.changed.notify_all();
        if let Some(no_room) = no_room {
            let reason = match self.verifier.has_corrupt_state_file() {
                true => "corrupt tables cannot be compacted".to_owned(),
                false => no_room.to_string(),
            };
            tracing::warn!(
                folder = %self.dir.display(),
                "cannot flush applied writes to the state tables; they remain in memory and in the log: {reason}"
            );
        }
    }

    /// Writes the rows and the applied log position as one sorted run. If the volume fills meanwhile, the write buffer
    /// stays sealed.
    fn flush_buffer_to_sst(&self, gather: &WriteBuffer, point: LogPosition) -> Result<(), StorageError> {
        self.check_failpoint(FailPoint::StateCommit)?;
        let (bytes, replaced_bytes) = (gather.bytes() as u64, self.estimate_overwritten_bytes(gather));
        let mut largest_bytes = 0;
        let rows = gather.all_changes().inspect(|(_, value)| {
            largest_bytes = value.as_ref().map_or(0, Bytes::len).max(largest_bytes);
        });
        match self.write_sorted_run(point, bytes, rows.map(Ok)) {
            Err(StorageError::InsufficientSpace(no_room)) => {
                self.set_waiting_for_space(&mut self.lock_buffers(), Some(no_room));
                self.sleep_unless_closing(DISK_FULL_RETRY_DELAY);
                return Ok(());
            }
            written => written?,
        }
        self.check_failpoint(FailPoint::StateStored)?;
        self.disk_budget.record_written_bytes(bytes);
        self.garbage_bytes.fetch_add(replaced_bytes, Relaxed);
        self.largest_rows_bytes.fetch_add(largest_bytes as u64, Relaxed);
        // `flushing` is cleared last: nothing else may write to fjall while a write buffer is being flushed, and a
        // snapshot installation waits until this is `None`.
        let mut layers = self.lock_buffers();
        layers.flushing = None;
        (layers.stored, layers.durable) = (point, point);
        drop(layers);
        self.wake_compaction_thread();
        Ok(())
    }

    /// Estimates the size of the stored rows that a write buffer deletes or overwrites, from a sample of its keys.
    fn estimate_overwritten_bytes(&self, gather: &WriteBuffer) -> u64 {
        let (keys, count) = gather.sample_keys(if self.is_idle() {
            KEY_SAMPLES_WHEN_IDLE
        } else {
            KEY_SAMPLES_UNDER_LOAD
        });
        let stored_bytes = |key: &Bytes| match self.tree.keyspace.size_of(key) {
            Ok(size) => size.map_or(0, |size| u64::from(size) + key.len() as u64),
            Err(_) => {
                // Omit the unreadable row from the size estimate. The background checksum verifier diagnoses and
                // reports the problem.
                self.verifier.request_urgent_pass();
                0
            }
        };
        keys.iter().map(stored_bytes).sum::<u64>() * count as u64 / keys.len().max(1) as u64
    }

    /// Atomically writes the changes (sorted by key, about `bytes` in size) as one sorted run, and sets the applied log
    /// position to `point`. The changes are durable when this returns. After [`StorageError::InsufficientSpace`],
    /// nothing has changed.
    pub(crate) fn write_sorted_run(
        &self,
        point: LogPosition,
        bytes: u64,
        changes: impl Iterator<Item = Result<RowChange, StorageError>>,
    ) -> Result<(), StorageError> {
        let _writing = self.writing_run.lock().unwrap_or_else(PoisonError::into_inner);
        // Count two new sorted runs, because rows recovered from the fjall journal file are flushed as a separate run.
        if self.tree.levels().runs + 2 > MANIFEST_SORTED_RUNS_MAX
            || self.lock_buffers().unfinished_from.is_some()
        {
            return Err(InsufficientSpace::disk_full(bytes).into());
        }
        let error = |source| self.convert_error(source);
        self.write_tables(bytes, || {
            let mut run = self.tree.keyspace.start_ingestion().map_err(error)?;
            // The applied log position is written first, because it belongs to table 0 and keys must ascend.
            run.write(APPLIED_POSITION_KEY, encode_applied_position(point))
                .map_err(error)?;
            for change in changes {
                let (key, value) = change?;
                match value {
                    Some(value) => run.write(key, value),
                    None => run.write_tombstone(key),
                }
                .map_err(error)?;
            }
            self.check_failpoint(FailPoint::StateWritten)?;
            run.finish().map_err(error)
        })
    }

    /// Performs a flush or a compaction of about `bytes`. If it fails, its files are left for
    /// [`Store::remove_unfinished_tables`], and a full volume is reported as [`StorageError::InsufficientSpace`].
    pub(crate) fn write_tables(
        &self,
        bytes: u64,
        write: impl FnOnce() -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        let first = self.tree.next_table_number();
        let Err(error) = write() else { return Ok(()) };
        let mut layers = self.lock_buffers();
        layers.unfinished_from = Some(first.min(layers.unfinished_from.unwrap_or(first)));
        drop(layers);
        self.wake_compaction_thread();
        if !error.is_disk_full() {
            return Err(error);
        }
        self.disk_budget.record_disk_full();
        Err(InsufficientSpace::disk_full(bytes).into())
    }

    /// Waits for the current flush, and deletes the files left by failed flushes and compactions. Only called by the
    /// compaction thread, before each compaction.
    pub(crate) fn remove_unfinished_tables(&self) -> Result<(), StorageError> {
        let _writing = self.writing_run.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(first) = self.lock_buffers().unfinished_from else {
            return Ok(());
        };
        database::remove_unfinished_tables(&self.tree, first)?;
        self.lock_buffers().unfinished_from = None;
        Ok(())
    }

    /// Makes rows in fjall's journal durable.
    #[cfg(any(debug_assertions, feature = "fault"))]
    pub(crate) fn sync_journal(&self) -> Result<(), StorageError> {
        let synced = self.tree.db.persist(fjall::PersistMode::SyncAll);
        synced.map_err(|source| self.convert_error(source))
    }

    pub(crate) fn check_failpoint(&self, point: FailPoint) -> Result<(), StorageError> {
        self.faults
            .check_failpoint(point)
            .map_err(|source| StorageError::file("cannot write", &self.dir, source))
    }

    /// Converts the error of a failed read or write. Unless the volume is full, also triggers the verifier to check for
    /// corruption.
    pub(crate) fn convert_error(&self, source: fjall::Error) -> StorageError {
        let error = StorageError::state(&self.dir, source);
        if !error.is_disk_full() {
            self.verifier.request_urgent_pass();
        }
        error
    }
}

impl BufferState {
    /// Seals the active write buffer so that it will be flushed. No other flush may be in progress.
    fn seal(&mut self) {
        assert!(self.flushing.is_none(), "a write buffer is already being flushed");
        // When idle, free the memory. Under load, preallocate the next write buffer, so that it need not grow
        // incrementally.
        let next = if self.is_idle {
            WriteBuffer::default()
        } else {
            self.active.empty_with_same_capacity()
        };
        let gather = std::mem::replace(&mut self.active, Arc::new(next));
        self.active_bytes = 0;
        self.flushing = Some((gather, self.applied));
    }

    /// Returns whether the next commit must wait for the current flush. It does not wait if the flush is delayed by a
    /// lack of disk space.
    fn must_wait_for_flush(&self, gathered_max: usize) -> bool {
        self.flushing.is_some() && self.active_bytes >= gathered_max && self.flush_blocked.is_none()
    }

    /// Returns whether flushing lags behind the commits.
    fn is_flush_lagging(&self) -> bool {
        self.flushing.is_some()
            && self.active_bytes >= THROTTLE_THRESHOLD_BYTES
            && self.flush_blocked.is_none()
    }

    fn check_not_failed(&mut self) -> Result<(), StorageError> {
        match &mut self.failure {
            None => Ok(()),
            Some(failure) => Err(failure.error.take().unwrap_or(StorageError::Poisoned)),
        }
    }
}
