//! Merges the stored runs of the state tables, after checking the free disk space.
//!
//! A merge writes new tables before the old ones are deleted, so it needs space before it frees any. If the disk became
//! full during a merge, this would poison the database and end the process, and would happen again after every start.
//! So fjall has no workers for this database. All merges are done by this thread, which first checks the free space.
//!
//! With enough space it merges when enough runs are stored (`merge/plan.rs`). When space is low, it merges
//! everything into the last level as soon as there is a new run, because removed rows are only deleted there. Without
//! space for that, the merge is *stuck*. Removals then stay in memory until they make the merge fit.

mod plan;

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use fjall::{AbstractTree, Readable};
use lsm_tree::compaction::PullDown;

use crate::error::StorageError;
use crate::space::NoRoom;
use crate::steady::sync_new_tables;
use crate::store::Store;
use plan::{Plan, Sizes};

/// Maximum size of a merged table.
const TABLE_BYTES: u64 = 64 << 20;

/// Low space: after merging less than this, the thread pauses for a multiple of the merge's duration. Otherwise, in a
/// large state, a slow sequence of deletions would keep the disk busy permanently.
const LITTLE_BYTES: u64 = 1 << 20;
const PAUSE_FACTOR: u32 = 2;

/// Time until the next attempt, if there was not enough space for a merge or a reader still used replaced tables.
const LOOK_AGAIN: Duration = Duration::from_secs(2);

/// Number of runs at which the next one waits for a stuck merge. fjall's manifest counts the runs in one byte, and is
/// unreadable with more than 255.
const RUNS_STUCK_MAX: usize = 200;

/// Number of further runs that are stored if their removals make the merge fit.
const RUNS_FREEING_MAX: usize = 40;

/// A merge for which there is not enough disk space.
#[derive(Clone, Copy)]
pub(crate) struct Stuck {
    no_room: NoRoom,
    /// Whether the merge fits once the rows in memory are stored.
    removals_help: bool,
}

impl Stuck {
    /// Checks whether one more run may be stored.
    pub(crate) fn check_runs(self, runs: usize) -> Result<(), NoRoom> {
        let runs_max = RUNS_STUCK_MAX + if self.removals_help { RUNS_FREEING_MAX } else { 0 };
        if runs < runs_max {
            Ok(())
        } else {
            Err(self.no_room)
        }
    }
}

/// Wakes the thread when there is work.
#[derive(Default)]
pub(crate) struct MergeSignal {
    state: Mutex<Wish>,
    changed: Condvar,
}

#[derive(Default)]
struct Wish {
    /// Whether there is a new run, or space has become low.
    work: bool,
    end: bool,
}

impl MergeSignal {
    pub(crate) fn wake(&self) {
        self.state().work = true;
        self.changed.notify_all();
    }

    pub(crate) fn close(&self) {
        self.state().end = true;
        self.changed.notify_all();
    }

    /// Waits until there is work or the timeout has passed. Returns false when the thread must end.
    fn wait(&self, timeout: Duration) -> bool {
        let idle = |wish: &mut Wish| !wish.work && !wish.end;
        let waited = self.changed.wait_timeout_while(self.state(), timeout, idle);
        let mut wish = waited.unwrap_or_else(PoisonError::into_inner).0;
        wish.work = false;
        !wish.end
    }

    /// Waits for this duration, or until the thread must end.
    fn rest(&self, duration: Duration) {
        let waited = self
            .changed
            .wait_timeout_while(self.state(), duration, |wish| !wish.end);
        drop(waited);
    }

    fn state(&self) -> MutexGuard<'_, Wish> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The stored rows that are neither removed nor replaced by a later run.
#[derive(Default)]
struct LiveRows {
    /// Upper estimate of the size written by merging everything.
    bytes: u64,
    /// The part of it that is saved if the rows in memory are stored first.
    removed_bytes: u64,
}

impl Store {
    /// The loop of the merging thread.
    pub(crate) fn merge_runs(&self) -> Result<(), StorageError> {
        let mut pause = Duration::MAX;
        while self.merges.wait(pause) {
            let begun = Instant::now();
            let is_little = self.sizes().runs < LITTLE_BYTES;
            let busy_for = self.busy_for();
            let merged = if self.room.is_short() {
                self.merge_all()
            } else {
                self.merge_some(busy_for.is_some())
            }?;
            let is_released = self.release_replaced()?;
            self.count_due();
            let was_stuck = std::mem::replace(&mut *self.stuck_merge(), merged.err()).is_some();
            if let Err(Stuck { no_room, .. }) = merged
                && !was_stuck
            {
                tracing::warn!(
                    folder = %self.folder.display(),
                    "the tables of the state cannot be merged, so removed configs give no room back: {no_room}"
                );
            }
            pause = if merged.is_ok() && is_released {
                // A merge that waited for more runs is due when they stop coming.
                busy_for.unwrap_or(Duration::MAX)
            } else {
                LOOK_AGAIN
            };
            if self.room.is_short() && is_little {
                self.merges.rest(begun.elapsed() * PAUSE_FACTOR);
            }
        }
        Ok(())
    }

    /// Merges as long as there are enough runs, or fjall's strategy finds a level too large.
    fn merge_some(&self, is_busy: bool) -> Result<Result<(), Stuck>, StorageError> {
        loop {
            let tree = &self.data.tree;
            let version = tree.current_version().id();
            let (runs, sizes) = (self.data.l0_table_count(), self.sizes());
            let mut plan = Plan::Leveled;
            if runs >= self.runs_max() {
                // Tables may double before they are merged, and that merge needs as much again.
                let has_room = self.room.check_merge(4 * sizes.all()).is_ok();
                if has_room && is_busy && sizes.may_wait(runs) {
                    return Ok(Ok(()));
                }
                let Some(due) = sizes.plan(runs, has_room) else {
                    return Ok(Ok(()));
                };
                plan = due;
                if let Err(no_room) = self.room.check_merge(sizes.cost(plan)) {
                    return Ok(Err(Stuck {
                        no_room,
                        removals_help: false,
                    }));
                }
            }
            self.merge(plan, sizes.cost(plan))?;
            if tree.current_version().id() == version {
                return Ok(Ok(()));
            }
        }
    }

    /// Merges everything into the last level if there are new runs.
    fn merge_all(&self) -> Result<Result<(), Stuck>, StorageError> {
        let sizes = self.sizes();
        if sizes.last_level() == sizes.all() {
            return Ok(Ok(()));
        }
        let mut cost_bytes = sizes.all();
        if self.room.check_merge(cost_bytes).is_err() {
            // Most of the data may be removed rows, in which case far less is written.
            let live = self.live_rows()?;
            cost_bytes = live.bytes;
            if let Err(no_room) = self.room.check_merge(cost_bytes) {
                let removals_help = self.room.check_merge(live.bytes - live.removed_bytes).is_ok();
                if removals_help {
                    self.seal_from(1)?;
                }
                return Ok(Err(Stuck {
                    no_room,
                    removals_help,
                }));
            }
        }
        self.merge(Plan::All, cost_bytes)?;
        Ok(Ok(()))
    }

    fn merge(&self, plan: Plan, cost_bytes: u64) -> Result<(), StorageError> {
        *self.stuck_merge() = None;
        let (tree, (watermark, _)) = (&self.data.tree, self.watermark());
        let merge = || match plan {
            Plan::Apart(level) => tree.compact(Arc::new(PullDown(0, level)), watermark),
            Plan::All => tree.major_compact(TABLE_BYTES, watermark),
            Plan::Leveled => tree.compact(self.data.config.compaction_strategy.clone(), watermark),
        };
        let tables = self.data.path().join("tables");
        let merged = self.room.merging(cost_bytes, || sync_new_tables(&tables, merge));
        merged.map_err(|source| self.error(fjall::Error::Storage(source)))?;
        self.release_replaced().map(drop)
    }

    /// Deletes the files of tables that were replaced by merges. Returns false if readers still use some of them.
    fn release_replaced(&self) -> Result<bool, StorageError> {
        let (watermark, is_newest) = self.watermark();
        let mut versions = self.data.tree.get_version_history_lock();
        let released = versions.maintenance(self.data.path(), watermark);
        released.map_err(|source| self.error(fjall::Error::Storage(source)))?;
        Ok(is_newest)
    }

    /// The sequence number below which no reader needs older versions of rows, and whether it is the newest one.
    fn watermark(&self) -> (u64, bool) {
        let tracker = &self.db.supervisor.snapshot_tracker;
        // No view can be opened during this call, so later ones see at least what is visible now.
        self.layered(|| {
            if tracker.open_snapshots() == 0 {
                (tracker.get(), true)
            } else {
                (tracker.get_seqno_safe_to_gc(), false)
            }
        })
        .1
    }

    fn live_rows(&self) -> Result<LiveRows, StorageError> {
        let (gathered, snapshot) = self.layered(|| self.db.snapshot());
        let mut live = LiveRows::default();
        for row in snapshot.iter(&self.data) {
            let (key, value) = row.into_inner().map_err(|source| self.error(source))?;
            let row_bytes = |value: &[u8]| (key.len() + value.len() + ROW_OVERHEAD_BYTES) as u64;
            live.bytes += row_bytes(&value);
            if let Some(newer) = gathered.get(&key) {
                live.removed_bytes += row_bytes(&value).saturating_sub(newer.as_deref().map_or(0, row_bytes));
            }
        }
        Ok(live)
    }

    fn sizes(&self) -> Sizes {
        let version = self.data.tree.current_version();
        let mut levels = version.iter_levels().map(|level| level.size());
        let run_tables = version.l0().iter().flat_map(|run| run.iter());
        Sizes {
            runs: levels.next().unwrap_or(0),
            run_filters: run_tables.map(|table| u64::from(table.filter_size())).sum(),
            levels: levels.collect(),
        }
    }

    /// Updates the maximum size that the next merge can write.
    pub(crate) fn count_due(&self) {
        self.room.merge_is_due(self.sizes().reserved());
    }

    /// Number of unmerged runs above which the next one waits, unless there is no space to merge.
    pub(crate) fn runs_waiting_max(&self) -> usize {
        // When disk space is low, each run is merged before the next one is written. Otherwise the runs could use up
        // the space for their merge.
        if self.room.is_short() {
            0
        } else {
            self.sizes().runs_waiting_max()
        }
    }

    /// Total size of all tables.
    pub(crate) fn tables_bytes(&self) -> u64 {
        self.sizes().all()
    }

    /// Number of runs at which fjall's strategy merges them. This is stored in the folder.
    fn runs_max(&self) -> usize {
        let settings = self.data.config.compaction_strategy.get_config();
        let threshold = settings
            .iter()
            .find(|(name, _)| **name == *b"leveled_l0_threshold");
        threshold
            .and_then(|(_, value)| value.first().copied())
            .map_or(1, usize::from)
    }
}

/// Size of a row in a table besides key and value: lengths, sequence number, and its share of index and filter.
const ROW_OVERHEAD_BYTES: usize = 32;
