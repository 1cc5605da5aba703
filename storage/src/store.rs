//! Stores applied rows in fjall, the embedded key-value store (an LSM tree) that holds the state tables.
//!
//! ```text
//!  commit ──▶ `gathering` ─────▶ `storing` ────────▶ run in fjall
//!             buffer in memory   the sealed buffer   sorted table files with the rows and their applied point, synced
//! ```
//!
//! The log is the durable copy of all applied data, so rows need not be stored at once. They are collected in a buffer
//! (`Gather`), which readers search before fjall. The buffer is sealed when it has 8 MiB, when a caller wants to sync,
//! when the node is idle, or when disk space is low. A thread then writes it as one *run*
//! (`Keyspace::start_ingestion`): the table files become part of the LSM tree without passing through fjall's journal
//! and memtable. All rows of a run and their applied point (the last log entry that they include) become visible and
//! durable atomically.
//!
//! After a crash, rows that were not stored are restored by applying the log again. So log entries may only be deleted
//! up to the stored point ([`crate::Tables::sync`], [`crate::Tables::durable`]).
//!
//! What must hold, and what would go wrong otherwise:
//! 1. *Readers look at the buffers first and take fjall's snapshot afterwards*, and a buffer is dropped only after its
//!    run is visible. Otherwise a row that is being stored could be missing in both places.
//! 2. *fjall's memtable must be empty when a run is added.* fjall reads the memtable first, so older rows in it would
//!    hide those of the run. Only earlier versions of the server wrote rows through the journal and the memtable. If
//!    fjall has recovered such rows, they are flushed before the next run ([`Store::flush`]).
//! 3. *A single thread writes the runs, oldest buffer first.* Otherwise older rows could replace newer ones. There are
//!    at most two buffers. While one is being stored, the other may grow to 64 MiB, because a large merge can keep the
//!    disk busy for seconds. From 16 MiB on, commits are slowed down; at 64 MiB the next one waits, except in case 4. On
//!    a small volume it waits earlier.
//! 4. *A run is only started if there is enough disk space*, because a failed write is final. Until then its rows stay
//!    in memory and in the log. Commits do not wait, because the entries still to be applied may free space. Memory
//!    stays limited, because the raft core accepts no new entries without disk space.
//!
//! fjall's own background threads are switched off for this database, for the reason given in `merge.rs`. This module
//! flushes memtables, and `merge.rs` merges runs.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use bytes::Bytes;
use fjall::{AbstractTree, Database, Keyspace, PersistMode};
use raft::LogBase;

use crate::changes::Changes;
use crate::dir::Lock;
use crate::error::StorageError;
use crate::fault::{Faults, Point};
use crate::gather::{Gather, GatherView, RowChange};
use crate::log::REST_BYTES_MIN;
use crate::merge::{MergeSignal, Stuck};
use crate::space::{NoRoom, Room};
use crate::table::{APPLIED_KEY, encode_applied};

/// Size at which a gather is stored. It determines the memory, the number of entries applied again after a crash, and how
/// often runs are merged. Rows that change several times within it are stored once.
const GATHER_BYTES: usize = 8 << 20;

/// While a gather is being stored, this many times the usual size may be collected, but not more than this part of the
/// free disk space.
const BEHIND_FACTOR: usize = 8;
const FREE_PART: u64 = 32;

/// Size of the collected rows from which on commits are slowed down to [`SLOW_BYTES_PER_S`]. Writers would otherwise run
/// into the limit at full speed, and then all wait until their timeout.
const SLOW_FROM_BYTES: usize = 2 * GATHER_BYTES;
const SLOW_BYTES_PER_S: f64 = 4e6;

/// When disk space is low, a run must wait for the previous merge, and this many times the usual size may be collected
/// meanwhile. So deletions can continue, and history rows that are removed in this time are never written to disk.
const SHORT_FACTOR: usize = 32;

/// A node is busy for this long after a gather has become full. That takes some 150 publishes of 1 KiB a second.
const BUSY_FOR: Duration = Duration::from_secs(30);

/// Interval at which a waiting thread checks again.
const POLL: Duration = Duration::from_millis(2);

/// Interval at which it checks the disk space again.
const POLL_ROOM: Duration = Duration::from_millis(50);

/// The database of the state, and the rows still to be stored in it.
pub(crate) struct Store {
    pub(crate) db: Database,
    pub(crate) data: Keyspace,
    pub(crate) folder: PathBuf,
    pub(crate) faults: Faults,
    layers: Mutex<Layers>,
    /// Notified when a gather was sealed or stored, or when the threads must end.
    changed: Condvar,
    /// Whether the rows recovered from the journal were written to a table file and synced.
    flushed: AtomicBool,
    pub(crate) room: Arc<Room>,
    pub(crate) merges: MergeSignal,
    /// Set if there is not enough disk space for the next merge.
    stuck_merge: Mutex<Option<Stuck>>,
    /// Keeps the folder locked as long as it can be written to.
    _lock: Arc<Lock>,
}

/// Rows that are newer than those in fjall.
struct Layers {
    /// The applied point, including the collected rows.
    applied: LogBase,
    gathering: Arc<Gather>,
    /// How full `gathering` is ([`Gather::put`]).
    gathered_bytes: usize,
    /// The sealed gather being stored, with its applied point.
    storing: Option<(Arc<Gather>, LogBase)>,
    /// The applied point stored in fjall.
    stored: LogBase,
    /// The point up to which the rows are durable. (0, 0) until rows are first stored or synced after a start, because
    /// the page cache does not prove that earlier data are on disk.
    durable: LogBase,
    /// Set if there is not enough disk space for the sealed gather.
    held: Option<NoRoom>,
    /// Whether the next gather should start with a small capacity, because the node is idle.
    resting: bool,
    /// When the last gather became full; `None` if the node was idle since.
    full_at: Option<Instant>,
    failure: Option<Failure>,
    closing: bool,
}

/// Reason why nothing is stored any more.
struct Failure {
    /// The error for the first caller. Later callers only learn that there was one.
    error: Option<StorageError>,
}

/// A consistent view of the collected rows, which readers search before fjall.
pub(crate) struct Layered {
    pub(crate) gathering: GatherView,
    pub(crate) storing: Option<Arc<Gather>>,
    pub(crate) applied: LogBase,
}

impl Layered {
    /// The collected change of a key: `None` for no change, `Some(None)` for a removed row.
    pub(crate) fn get(&self, key: &[u8]) -> Option<Option<Bytes>> {
        let older = || self.storing.as_ref()?.get(key);
        self.gathering.get(key).or_else(older)
    }

    /// Size of the collected rows.
    pub(crate) fn bytes(&self) -> u64 {
        let older = self.storing.as_ref().map_or(0, |gather| gather.bytes());
        (self.gathering.bytes() + older) as u64
    }

    /// Collected changes of keys that begin with `prefix`, ascending. An empty prefix returns all.
    pub(crate) fn with_prefix(&self, prefix: &[u8]) -> Vec<RowChange> {
        let older = self.storing.as_ref();
        crate::gather::merged(
            self.gathering.with_prefix(prefix),
            older.map_or_else(Vec::new, |gather| gather.with_prefix(prefix)),
        )
    }
}

/// The store with its threads. Dropping it ends them after the current run. Rows that are not stored yet are restored
/// from the log.
pub(crate) struct Stored {
    pub(crate) store: Arc<Store>,
    threads: Vec<JoinHandle<()>>,
}

impl Stored {
    pub(crate) fn start(store: Store) -> Result<Stored, StorageError> {
        let mut stored = Stored {
            store: Arc::new(store),
            threads: Vec::new(),
        };
        stored.store.count_due();
        stored.spawn("state-writer", Store::store_gathers)?;
        stored.spawn("state-merger", Store::merge_runs)?;
        // Merges runs left by the previous process.
        stored.store.merges.wake();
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
            .spawn(move || store.run(work));
        let thread = thread.map_err(|source| {
            StorageError::file("cannot start the thread that writes", &self.store.folder, source)
        })?;
        self.threads.push(thread);
        Ok(())
    }
}

impl Drop for Stored {
    fn drop(&mut self) {
        self.store.layers().closing = true;
        self.store.changed.notify_all();
        self.store.merges.close();
        for thread in self.threads.drain(..) {
            // Panics are caught in the thread and reported as failures.
            let _ = thread.join();
        }
    }
}

impl Store {
    pub(crate) fn new(
        (db, data): (Database, Keyspace),
        folder: PathBuf,
        applied: LogBase,
        room: Arc<Room>,
        faults: Faults,
        lock: Arc<Lock>,
    ) -> Store {
        Store {
            db,
            data,
            folder,
            faults,
            layers: Mutex::new(Layers {
                applied,
                gathering: Arc::default(),
                gathered_bytes: 0,
                storing: None,
                stored: applied,
                durable: LogBase::default(),
                held: None,
                resting: false,
                full_at: None,
                failure: None,
                closing: false,
            }),
            changed: Condvar::new(),
            flushed: AtomicBool::new(false),
            room,
            merges: MergeSignal::default(),
            stuck_merge: Mutex::new(None),
            _lock: lock,
        }
    }

    fn layers(&self) -> MutexGuard<'_, Layers> {
        self.layers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn stuck_merge(&self) -> MutexGuard<'_, Option<Stuck>> {
        self.stuck_merge.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wait<'a>(&self, layers: MutexGuard<'a, Layers>) -> MutexGuard<'a, Layers> {
        self.changed.wait(layers).unwrap_or_else(PoisonError::into_inner)
    }

    /// The applied point, including collected rows.
    pub(crate) fn applied(&self) -> LogBase {
        self.layers().applied
    }

    /// The point up to which the rows are durable.
    pub(crate) fn durable(&self) -> LogBase {
        self.layers().durable
    }

    /// A consistent view of the collected rows with their applied point. The matching snapshot of fjall must be taken
    /// *afterwards*. `look` does so, before anything else can be committed.
    pub(crate) fn layered<T>(&self, look: impl FnOnce() -> T) -> (Layered, T) {
        let layers = self.layers();
        let gathered = Layered {
            gathering: layers.gathering.view(),
            storing: layers.storing.as_ref().map(|(gather, _)| Arc::clone(gather)),
            applied: layers.applied,
        };
        // A run may be completed at the same time, but its rows are still in `storing`. A later run cannot be
        // completed, because sealing its gather needs this lock.
        let looked = look();
        (gathered, looked)
    }

    /// The collected change of a key at this moment.
    pub(crate) fn gathered(&self, key: &[u8]) -> Option<Option<Bytes>> {
        let layers = self.layers();
        let gathering = Arc::clone(&layers.gathering);
        let storing = layers.storing.as_ref().map(|(gather, _)| Arc::clone(gather));
        drop(layers);
        gathering.get(key).or_else(|| storing?.get(key))
    }

    /// Collects the rows of a commit with the new applied point.
    ///
    /// # Errors
    /// Storing rows has failed earlier, which is final.
    ///
    /// # Panics
    /// If `point` is not higher than the current one: each range must be applied once and in order.
    pub(crate) fn commit(&self, changes: Changes, point: LogBase) -> Result<(), StorageError> {
        let mut layers = self.layers();
        while layers.failure.is_none() && layers.must_wait(self.gathered_max()) {
            layers = self.wait(layers);
        }
        if layers.is_behind() {
            layers = self.slow_down(layers, &changes);
        }
        layers.check()?;
        let applied = layers.applied;
        assert!(
            point.id.index > applied.id.index,
            "applied {} twice: the tables stand at {}",
            point.id.index,
            applied.id.index
        );
        assert!(point.id.term >= applied.id.term, "terms go back");
        layers.gathered_bytes = layers.gathering.put(changes);
        layers.applied = point;
        if layers.gathered_bytes >= GATHER_BYTES && layers.storing.is_none() {
            layers.full_at = Some(Instant::now());
            layers.seal();
            self.changed.notify_all();
        }
        Ok(())
    }

    /// Waits as long as these changes take at [`SLOW_BYTES_PER_S`], or until the previous gather is stored.
    fn slow_down<'a>(&self, layers: MutexGuard<'a, Layers>, changes: &Changes) -> MutexGuard<'a, Layers> {
        let pause = Duration::from_secs_f64(changes.size_bytes() as f64 / SLOW_BYTES_PER_S);
        let waited = self.changed.wait_timeout_while(layers, pause, |layers| {
            layers.failure.is_none() && layers.is_behind()
        });
        waited.unwrap_or_else(PoisonError::into_inner).0
    }

    /// Maximum size of the rows collected while others are being stored.
    fn gathered_max(&self) -> usize {
        if self.room.is_short() {
            GATHER_BYTES * SHORT_FACTOR
        } else {
            let part = usize::try_from(self.room.last_free_bytes() / FREE_PART).unwrap_or(usize::MAX);
            part.clamp(GATHER_BYTES, GATHER_BYTES * BEHIND_FACTOR)
        }
    }

    /// Stores all collected rows and waits until they are durable.
    ///
    /// [`StorageError::NoRoom`] is not final. The rows are in the log, and are stored when there is enough space.
    pub(crate) fn sync(&self) -> Result<LogBase, StorageError> {
        self.fault(Point::StateSync)?;
        self.sync_journal()?;
        let mut layers = self.layers();
        let target = layers.applied;
        loop {
            layers.check()?;
            if layers.stored.id.index >= target.id.index {
                // Older rows came from table files or were flushed above.
                layers.durable = layers.stored;
                return Ok(target);
            }
            if let Some(no_room) = layers.held {
                return Err(StorageError::NoRoom(no_room));
            }
            if layers.storing.is_none() {
                layers.seal();
                self.changed.notify_all();
            }
            layers = self.wait(layers);
        }
    }

    /// Makes rows in fjall's journal durable.
    ///
    /// After the database was opened, the first call also writes the rows recovered from the journal into a table file.
    /// If the previous process had ended after a failed sync, the kernel would treat the journal's pages as clean, and
    /// syncing them would prove nothing.
    pub(crate) fn sync_journal(&self) -> Result<(), StorageError> {
        if !self.flushed.load(Ordering::Acquire) {
            self.flush()?;
            self.flushed.store(true, Ordering::Release);
        }
        self.db
            .persist(PersistMode::SyncAll)
            .map_err(|source| self.error(source))
    }

    /// Called after an installation, when everything is durable up to `point` and no rows are collected.
    pub(crate) fn installed(&self, point: LogBase) {
        let mut layers = self.layers();
        assert!(layers.storing.is_none(), "a store during an install");
        (layers.applied, layers.stored, layers.durable) = (point, point, point);
        drop(layers);
        self.count_due();
        self.merges.wake();
    }

    /// Frees memory when the node is idle, and starts the merge that has waited for that. Does not wait.
    pub(crate) fn rest(&self) -> Result<(), StorageError> {
        self.seal_from(REST_BYTES_MIN)?;
        if self.layers().full_at.take().is_some() {
            self.merges.wake();
        }
        Ok(())
    }

    /// How much longer the node counts as busy if no further gather becomes full. `None` if it is not busy.
    pub(crate) fn busy_for(&self) -> Option<Duration> {
        BUSY_FOR.checked_sub(self.layers().full_at?.elapsed())
    }

    /// Stores the collected rows when disk space is low, so that merging them can free the space of removed rows. Does
    /// not wait.
    pub(crate) fn free_room(&self) -> Result<(), StorageError> {
        // Runs that cannot be merged would only pile up.
        if self.stuck_merge().is_none() {
            self.seal_from(1)?;
        }
        self.merges.wake();
        Ok(())
    }

    pub(crate) fn seal_from(&self, bytes_min: u64) -> Result<(), StorageError> {
        let mut layers = self.layers();
        layers.check()?;
        if layers.storing.is_none() && layers.gathered_bytes as u64 >= bytes_min {
            layers.resting = true;
            layers.seal();
            self.changed.notify_all();
        }
        Ok(())
    }

    /// Size of the collected rows that will be written to a table.
    pub(crate) fn pending_bytes(&self) -> u64 {
        let layers = self.layers();
        let storing = layers.storing.as_ref().map_or(0, |(gather, _)| gather.bytes());
        (layers.gathering.bytes() + storing) as u64
    }

    /// Returns an error if storing has failed, so that this is noticed even without new commits.
    pub(crate) fn check(&self) -> Result<(), StorageError> {
        self.layers().check()
    }

    /// Runs a thread. A panic in it is reported like a failed write. Otherwise commits could wait for ever for a thread
    /// that no longer exists.
    fn run(&self, work: fn(&Store) -> Result<(), StorageError>) {
        let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| work(self)))
            .unwrap_or_else(|_| Err(StorageError::Panicked("the state could not be stored".into())));
        if let Err(error) = result {
            let mut layers = self.layers();
            // The first failure is kept, because it is the cause of later ones.
            layers.failure.get_or_insert(Failure { error: Some(error) });
            drop(layers);
            self.changed.notify_all();
        }
    }

    fn store_gathers(&self) -> Result<(), StorageError> {
        loop {
            let mut layers = self.layers();
            while layers.storing.is_none() && !layers.closing {
                layers = self.wait(layers);
            }
            let Some((gather, point)) = layers.storing.clone().filter(|_| !layers.closing) else {
                return Ok(());
            };
            drop(layers);
            if !self.wait_for_room(&gather)? {
                return Ok(());
            }
            self.store(&gather, point)?;
            self.room.wrote(gather.bytes() as u64);
            // Cleared last: nothing else may write to fjall while a gather is being stored, and an installation waits
            // until this is `None`.
            let mut layers = self.layers();
            layers.storing = None;
            (layers.stored, layers.durable) = (point, point);
            drop(layers);
            self.changed.notify_all();
            self.count_due();
            self.merges.wake();
        }
    }

    /// Waits until a run of this gather can be written. Returns false if the thread must end before.
    fn wait_for_room(&self, gather: &Gather) -> Result<bool, StorageError> {
        loop {
            let runs = self.data.tree.l0_run_count();
            let stuck = *self.stuck_merge();
            let must_merge = runs > self.runs_waiting_max() && stuck.is_none();
            let listed = stuck.map_or(Ok(()), |stuck| stuck.check_runs(runs));
            let room = listed.and_then(|()| self.room.check_run(gather.bytes() as u64));
            if room.is_err() && self.room.is_merging() {
                // The end of the merge will free space.
                std::thread::sleep(POLL);
                continue;
            }
            let mut layers = self.layers();
            if layers.closing {
                return Ok(false);
            }
            if let Err(no_room) = room
                && layers.held.is_none()
            {
                tracing::warn!(
                    folder = %self.folder.display(),
                    "applied writes cannot be stored and stay in memory and in the log: {no_room}"
                );
            }
            let was_held = std::mem::replace(&mut layers.held, room.err()).is_some();
            if was_held != room.is_err() {
                self.changed.notify_all();
            }
            drop(layers);
            if room.is_ok() && !must_merge {
                return Ok(true);
            }
            self.check_database()?;
            std::thread::sleep(if room.is_ok() { POLL } else { POLL_ROOM });
        }
    }

    /// Writes the rows and the applied point as one run.
    fn store(&self, gather: &Gather, point: LogBase) -> Result<(), StorageError> {
        self.fault(Point::StateCommit)?;
        self.check_database()?;
        self.flush()?;
        self.flushed.store(true, Ordering::Release);
        self.write_run(point, gather.all().map(Ok))?;
        self.fault(Point::StateStored)
    }

    /// Atomically applies these ascending changes and sets the applied point to `point`. They are durable when this
    /// returns.
    pub(crate) fn write_run(
        &self,
        point: LogBase,
        changes: impl Iterator<Item = Result<RowChange, StorageError>>,
    ) -> Result<(), StorageError> {
        let error = |source| self.error(source);
        let mut run = self.data.start_ingestion().map_err(error)?;
        // Written first, because it belongs to table 0 and keys must ascend.
        run.write(APPLIED_KEY, encode_applied(point)).map_err(error)?;
        for change in changes {
            let (key, value) = change?;
            match value {
                Some(value) => run.write(key, value),
                None => run.write_tombstone(key),
            }
            .map_err(error)?;
        }
        run.finish().map_err(error)
    }

    /// Writes the memtable, with rows from the journal of an earlier version, into a table file.
    fn flush(&self) -> Result<(), StorageError> {
        let tree = &self.data.tree;
        if tree.active_memtable().size() == 0 && tree.sealed_memtable_count() == 0 {
            return Ok(());
        }
        let lock = tree.get_flush_lock();
        tree.rotate_memtable();
        let flushed = tree.flush(&lock, 0);
        flushed
            .map_err(|source| self.error(fjall::Error::Storage(source)))
            .map(drop)
    }

    /// Returns an error if a failed write has poisoned the database.
    fn check_database(&self) -> Result<(), StorageError> {
        self.db
            .persist(PersistMode::Buffer)
            .map_err(|source| self.error(source))
    }

    pub(crate) fn fault(&self, point: Point) -> Result<(), StorageError> {
        self.faults
            .at(point)
            .map_err(|source| StorageError::file("cannot write", &self.folder, source))
    }

    pub(crate) fn error(&self, source: fjall::Error) -> StorageError {
        StorageError::State {
            folder: self.folder.clone(),
            source: source.into(),
        }
    }
}

impl Layers {
    /// Seals the current gather so that it will be stored. No other gather may be in the process of being stored.
    fn seal(&mut self) {
        assert!(self.storing.is_none(), "two gathers at once");
        // After an idle time the memory is freed. Under load the next gather gets its capacity at once, so that it need
        // not grow step by step.
        let next = if std::mem::take(&mut self.resting) {
            Gather::default()
        } else {
            self.gathering.next()
        };
        let gather = std::mem::replace(&mut self.gathering, Arc::new(next));
        self.gathered_bytes = 0;
        self.storing = Some((gather, self.applied));
    }

    /// Returns whether the next commit must wait for the current gather to be stored. It does not wait if that is
    /// delayed by a lack of disk space.
    fn must_wait(&self, gathered_max: usize) -> bool {
        self.storing.is_some() && self.gathered_bytes >= gathered_max && self.held.is_none()
    }

    /// Returns whether storing does not keep up with the commits.
    fn is_behind(&self) -> bool {
        self.storing.is_some() && self.gathered_bytes >= SLOW_FROM_BYTES && self.held.is_none()
    }

    fn check(&mut self) -> Result<(), StorageError> {
        match &mut self.failure {
            None => Ok(()),
            Some(failure) => Err(failure.error.take().unwrap_or(StorageError::Poisoned)),
        }
    }
}
