//! LSM compaction of the sorted runs of the state tables, after checking the free disk space.
//!
//! A compaction writes new tables before the old ones are deleted, so it needs space before it frees any. A fjall
//! worker would poison the database if the disk fills up or a table is corrupt. So this database has no worker, and
//! this thread performs all compactions. If a compaction fails, the old tables stay valid.
//!
//! With enough space, `compaction/plan.rs` selects the compaction. When space is low, a full compaction starts as soon
//! as there is a new sorted run. Without space for that, the compaction is *blocked*, and deletions stay in memory
//! until they shrink the compaction enough to fit. Corrupt tables are not compacted.

mod plan;

use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant, SystemTime};

use fjall::Readable;
use raft::Index;

use crate::error::StorageError;
use crate::incremental_sync::sync_new_tables;
use crate::space::InsufficientSpace;
use crate::state_store::Store;
pub(crate) use plan::GARBAGE_BYTES_MIN;
use plan::{COMPACTION_HEADROOM_BYTES, CompactionPlan, LEVELED_TRIGGER_RUNS, SCAN_MEMORY_BYTES_MAX};

/// Interval at which the compaction thread checks for work without being woken.
const COMPACTION_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// When space is low, a compaction that failed, or whose new sorted runs were smaller than this, is followed by a pause
/// proportional to its duration. Otherwise, with a large state, a slow stream of deletions would keep the disk
/// permanently busy.
const SMALL_COMPACTION_BYTES: u64 = 1 << 20;
const COMPACTION_PAUSE_FACTOR: u32 = 2;

/// Size of a row in a table besides key and value: lengths, sequence number, and its share of index and filter.
const ROW_OVERHEAD_BYTES: usize = 32;

/// A compaction that is blocked because there is not enough disk space.
#[derive(Clone, Copy)]
pub(crate) struct BlockedCompaction {
    pub(crate) shortage: InsufficientSpace,
    /// Whether flushing the buffered deletions would shrink the compaction enough to fit on the disk.
    pub(crate) removals_help: bool,
}

/// Upper estimates of the size that a full compaction writes.
#[derive(Clone, Copy)]
struct FullCompactionEstimate {
    /// Version of the LSM manifest that the estimate is based on.
    manifest: u64,
    /// Applied index that the estimate is based on.
    index: Index,
    stored_bytes: u64,
    /// Size of the live rows once the write buffer is flushed.
    live_bytes: u64,
}

impl Store {
    /// Main loop of the compaction thread.
    pub(crate) fn run_compaction_loop(&self) -> Result<(), StorageError> {
        let (mut counted, mut is_open) = (None, true);
        while is_open {
            is_open = self.await_compaction_work(COMPACTION_POLL_INTERVAL);
            if !is_open && (!self.must_compact_large_rows() || self.check_not_failed().is_err()) {
                break;
            }
            self.remove_unfinished_tables()?;
            let (started, is_little) = (
                Instant::now(),
                self.tree.levels().run_bytes < SMALL_COMPACTION_BYTES,
            );
            let stuck = match self.run_due_compactions(&mut counted) {
                Ok(stuck) => stuck,
                Err(StorageError::InsufficientSpace(shortage)) => Some(BlockedCompaction {
                    shortage,
                    removals_help: false,
                }),
                Err(_) if !self.verifier.verify_now().state.is_empty() => None,
                Err(error) => return Err(error),
            };
            self.remove_unfinished_tables()?;
            self.tree
                .delete_replaced_tables()
                .map_err(|source| self.convert_error(source))?;
            self.report_next_compaction_size();
            let was_stuck = self.set_compaction_blocked(stuck);
            if let Some(BlockedCompaction { shortage, .. }) = stuck.filter(|_| !was_stuck) {
                tracing::warn!(
                    folder = %self.dir.display(),
                    "cannot compact the state tables, so deleting configs does not free disk space: {shortage}"
                );
            }
            if stuck.is_some() || (self.disk_budget.is_low_on_space() && is_little) {
                self.sleep_unless_closing(started.elapsed() * COMPACTION_PAUSE_FACTOR);
            }
        }
        Ok(())
    }

    fn run_due_compactions(
        &self,
        counted: &mut Option<FullCompactionEstimate>,
    ) -> Result<Option<BlockedCompaction>, StorageError> {
        if self.verifier.has_corrupt_state_file() {
            return Ok(None);
        }
        if self.disk_budget.is_low_on_space() {
            return self.compact_to_free_space(counted);
        }
        let levels = self.tree.levels();
        let garbage = self.is_idle().then(|| self.garbage_bytes.load(Relaxed));
        let ample_bytes =
            levels.compaction_output_bytes_max(levels.default_compaction_plan()) + COMPACTION_HEADROOM_BYTES;
        let is_tight = self.largest_rows_bytes.load(Relaxed) >= SCAN_MEMORY_BYTES_MAX
            || self.disk_budget.check_space_for_compaction(ample_bytes).is_err();
        let due = match self.must_compact_large_rows() {
            true => Some(CompactionPlan::All),
            false => levels.plan_compaction(garbage, is_tight, SystemTime::now()),
        };
        // A full compaction of a large state may not fit on the disk, because space is reserved only for the default
        // compaction strategy.
        let fitting = due.filter(|plan| {
            self.disk_budget
                .check_space_for_compaction(levels.compaction_output_bytes_max(*plan))
                .is_ok()
        });
        match fitting.or_else(|| levels.plan_compaction(None, is_tight, SystemTime::now())) {
            Some(CompactionPlan::All) => self.run_compaction(CompactionPlan::All, levels.total_bytes())?,
            Some(CompactionPlan::Leveled) => self.compact_levels()?,
            None => {}
        }
        Ok(None)
    }

    /// Large rows are not compacted under load, because more of them may follow. A node compacts them at shutdown, so
    /// that its next startup needs little memory.
    fn must_compact_large_rows(&self) -> bool {
        let largest_bytes = self.largest_rows_bytes.load(Relaxed);
        let is_due = self.tree.levels().has_large_rows(largest_bytes);
        is_due && !self.disk_budget.is_low_on_space() && (self.is_idle() || self.is_closing())
    }

    /// Runs fjall's leveled strategy until it has nothing left to compact.
    fn compact_levels(&self) -> Result<(), StorageError> {
        loop {
            let before = self.tree.manifest_number();
            self.run_compaction(
                CompactionPlan::Leveled,
                self.tree
                    .levels()
                    .compaction_output_bytes_max(CompactionPlan::Leveled),
            )?;
            if self.tree.manifest_number() == before || self.is_closing() {
                return Ok(());
            }
            self.remove_unfinished_tables()?;
        }
    }

    /// Runs a full compaction if there is enough space.
    fn compact_to_free_space(
        &self,
        counted: &mut Option<FullCompactionEstimate>,
    ) -> Result<Option<BlockedCompaction>, StorageError> {
        let levels = self.tree.levels();
        let mut cost_bytes = levels.total_bytes();
        if cost_bytes > 0 && self.disk_budget.check_space_for_compaction(cost_bytes).is_err() {
            // Most of the data may be deleted rows, in which case the compaction writes far less than the table size.
            let estimate = *counted.insert(self.estimate_full_compaction(*counted)?);
            cost_bytes = estimate.stored_bytes;
            if let Err(shortage) = self.disk_budget.check_space_for_compaction(cost_bytes) {
                let removals_help = self
                    .disk_budget
                    .check_space_for_compaction(estimate.live_bytes)
                    .is_ok();
                if removals_help {
                    self.seal_buffer_if_large_enough(1)?;
                }
                return Ok(Some(BlockedCompaction {
                    shortage,
                    removals_help,
                }));
            }
        }
        if !levels.is_fully_compacted() {
            self.run_compaction(CompactionPlan::All, cost_bytes)?;
        }
        Ok(None)
    }

    fn run_compaction(&self, plan: CompactionPlan, cost_bytes: u64) -> Result<(), StorageError> {
        self.disk_budget.check_space_for_compaction(cost_bytes)?;
        self.set_compaction_blocked(None);
        let counters = [&self.garbage_bytes, &self.largest_rows_bytes].map(|it| (it, it.load(Relaxed)));
        let merge = || match plan {
            CompactionPlan::All => self.tree.compact_all(),
            CompactionPlan::Leveled => self.tree.compact_leveled(LEVELED_TRIGGER_RUNS),
        };
        let tables = self.tree.keyspace.path().join("tables");
        self.write_tables(cost_bytes, || {
            let merged = self
                .disk_budget
                .track_compaction(cost_bytes, || sync_new_tables(&tables, merge));
            merged.map_err(|source| self.convert_error(source))
        })?;
        if plan == CompactionPlan::All {
            for (counter, merged_bytes) in counters {
                counter.fetch_sub(merged_bytes, Relaxed);
            }
        }
        Ok(())
    }

    /// Estimates the output size of a full compaction by scanning all rows. Reuses the last estimate if nothing has
    /// changed.
    fn estimate_full_compaction(
        &self,
        last: Option<FullCompactionEstimate>,
    ) -> Result<FullCompactionEstimate, StorageError> {
        let manifest = self.tree.manifest_number();
        let (gathered, snapshot) = self.view();
        let index = gathered.applied.id.index;
        if let Some(last) = last.filter(|last| (last.manifest, last.index) == (manifest, index)) {
            return Ok(last);
        }
        let (mut stored_bytes, mut live_bytes) = (0, 0);
        for row in snapshot.iter(&self.tree.keyspace) {
            let (key, value) = row.into_inner().map_err(|source| self.convert_error(source))?;
            let row_bytes = |value: &[u8]| (key.len() + value.len() + ROW_OVERHEAD_BYTES) as u64;
            let newer = gathered
                .get(&key)
                .map(|newer| newer.as_deref().map_or(0, row_bytes));
            stored_bytes += row_bytes(&value);
            live_bytes += row_bytes(&value).min(newer.unwrap_or(u64::MAX));
        }
        Ok(FullCompactionEstimate {
            manifest,
            index,
            stored_bytes,
            live_bytes,
        })
    }

    /// Reports the maximum output size of the next compaction to the disk space check.
    pub(crate) fn report_next_compaction_size(&self) {
        let levels = self.tree.levels();
        self.disk_budget.reserve_for_next_compaction(
            levels.compaction_output_bytes_max(levels.default_compaction_plan()),
        );
    }
}
