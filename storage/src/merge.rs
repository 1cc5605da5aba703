//! LSM compaction: merges the sorted runs of the state tables, after checking the free disk space.
//!
//! A merge writes new tables before the old ones are deleted, so it needs space before it frees any. A fjall worker
//! would poison the database if the disk fills up or a table is corrupt. So this database has no worker, and this
//! thread performs all merges. If a merge fails, the old tables stay valid.
//!
//! With enough space, `merge/plan.rs` selects the merge. When space is low, everything is merged as soon as there is a
//! new run. Without space for that, the merge is *blocked*, and deletions stay in memory until they shrink the merge
//! enough to fit. Corrupt tables are not merged.

mod plan;

use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant, SystemTime};

use fjall::Readable;
use raft::Index;

use crate::error::StorageError;
use crate::incremental_sync::sync_new_tables;
use crate::space::InsufficientSpace;
use crate::store::Store;
pub(crate) use plan::GARBAGE_BYTES_MIN;
use plan::{LEVELED_TRIGGER_RUNS, MERGE_HEADROOM_BYTES, MergePlan, SCAN_BYTES_MAX};

/// Interval at which the merge thread checks for work without being woken.
const MERGE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// When space is low, the thread pauses for a multiple of a merge's duration if the merge failed or was smaller than
/// this. Otherwise, with a large state, a slow sequence of deletions would keep the disk permanently busy.
const SMALL_MERGE_BYTES: u64 = 1 << 20;
const MERGE_PAUSE_FACTOR: u32 = 2;

/// Size of a row in a table besides key and value: lengths, sequence number, and its share of index and filter.
const ROW_OVERHEAD_BYTES: usize = 32;

/// A merge that is blocked because there is not enough disk space.
#[derive(Clone, Copy)]
pub(crate) struct BlockedMerge {
    pub(crate) no_room: InsufficientSpace,
    /// Whether flushing the buffered deletions would shrink the merge enough to fit on the disk.
    pub(crate) removals_help: bool,
}

/// Size of the live rows, which no merge can remove. Measured while space is low.
#[derive(Clone, Copy)]
pub(crate) struct LiveRowsSize {
    pub(crate) bytes: u64,
    /// Applied index at which the size was measured.
    pub(crate) index: Index,
}

/// Upper estimates of the size that a full merge writes.
#[derive(Clone, Copy)]
struct FullMergeEstimate {
    /// Number of the manifest that the estimate is based on.
    manifest: u64,
    stored_bytes: u64,
    /// Size of the live rows once the write buffer is flushed.
    live: LiveRowsSize,
}

impl Store {
    /// Main loop of the merge thread.
    pub(crate) fn merge_runs(&self) -> Result<(), StorageError> {
        let (mut counted, mut is_open) = (None, true);
        while is_open {
            is_open = self.await_merge_work(MERGE_POLL_INTERVAL);
            if !is_open && (!self.must_merge_large_rows() || self.check().is_err()) {
                break;
            }
            self.remove_unfinished_tables()?;
            let (started, is_little) = (Instant::now(), self.tree.levels().run_bytes < SMALL_MERGE_BYTES);
            let stuck = match self.run_due_merges(&mut counted) {
                Ok(stuck) => stuck,
                Err(StorageError::NoRoom(no_room)) => Some(BlockedMerge {
                    no_room,
                    removals_help: false,
                }),
                Err(_) if !self.verifier.verify_now().state.is_empty() => None,
                Err(error) => return Err(error),
            };
            self.remove_unfinished_tables()?;
            self.tree
                .delete_replaced_tables()
                .map_err(|source| self.convert_error(source))?;
            self.report_next_merge_cost();
            let was_stuck = self.set_blocked_merge(stuck);
            if let Some(BlockedMerge { no_room, .. }) = stuck.filter(|_| !was_stuck) {
                tracing::warn!(
                    folder = %self.folder.display(),
                    "cannot compact the state tables, so deleting configs does not free disk space: {no_room}"
                );
            }
            if stuck.is_some() || (self.room.is_low_on_space() && is_little) {
                self.pause(started.elapsed() * MERGE_PAUSE_FACTOR);
            }
        }
        Ok(())
    }

    fn run_due_merges(
        &self,
        counted: &mut Option<FullMergeEstimate>,
    ) -> Result<Option<BlockedMerge>, StorageError> {
        if self.verifier.is_state_damaged() {
            return Ok(None);
        }
        if self.room.is_low_on_space() {
            return self.merge_to_free_space(counted);
        }
        let levels = self.tree.levels();
        let garbage = self.is_idle().then(|| self.garbage_bytes.load(Relaxed));
        let ample_bytes = levels.merge_output_bytes_max(levels.regular_plan()) + MERGE_HEADROOM_BYTES;
        let is_tight = self.largest_rows_bytes.load(Relaxed) >= SCAN_BYTES_MAX
            || self.room.check_space_for_merge(ample_bytes).is_err();
        let due = match self.must_merge_large_rows() {
            true => Some(MergePlan::All),
            false => levels.plan(garbage, is_tight, SystemTime::now()),
        };
        // Disk space is only reserved for the regular merge, so a full merge of a large state may not fit.
        let fitting = due.filter(|plan| {
            self.room
                .check_space_for_merge(levels.merge_output_bytes_max(*plan))
                .is_ok()
        });
        match fitting.or_else(|| levels.plan(None, is_tight, SystemTime::now())) {
            Some(MergePlan::All) => self.merge(MergePlan::All, levels.total_bytes())?,
            Some(MergePlan::Leveled) => self.merge_levels()?,
            None => {}
        }
        Ok(None)
    }

    /// Large rows are not merged under load, because more of them may follow. A node merges them at shutdown, so that
    /// its next startup needs little memory.
    fn must_merge_large_rows(&self) -> bool {
        let largest_bytes = self.largest_rows_bytes.load(Relaxed);
        let is_due = self.tree.levels().has_large_rows(largest_bytes);
        is_due && !self.room.is_low_on_space() && (self.is_idle() || self.is_closing())
    }

    /// Runs fjall's leveled strategy until it has nothing left to merge.
    fn merge_levels(&self) -> Result<(), StorageError> {
        loop {
            let before = self.tree.manifest_number();
            self.merge(
                MergePlan::Leveled,
                self.tree.levels().merge_output_bytes_max(MergePlan::Leveled),
            )?;
            if self.tree.manifest_number() == before || self.is_closing() {
                return Ok(());
            }
            self.remove_unfinished_tables()?;
        }
    }

    /// Runs a full merge if there is enough space, and records the size of the live rows.
    fn merge_to_free_space(
        &self,
        counted: &mut Option<FullMergeEstimate>,
    ) -> Result<Option<BlockedMerge>, StorageError> {
        let (index, levels) = (self.stored_index(), self.tree.levels());
        let mut cost_bytes = levels.total_bytes();
        if cost_bytes > 0 && self.room.check_space_for_merge(cost_bytes).is_err() {
            // Most of the data may be removed rows, in which case far less is written.
            let FullMergeEstimate {
                stored_bytes, live, ..
            } = *counted.insert(self.count_rows(*counted)?);
            cost_bytes = stored_bytes;
            if let Err(no_room) = self.room.check_space_for_merge(cost_bytes) {
                self.set_live_rows_size(live);
                let removals_help = self.room.check_space_for_merge(live.bytes).is_ok();
                if removals_help {
                    self.seal_buffer_if_large_enough(1)?;
                }
                return Ok(Some(BlockedMerge {
                    no_room,
                    removals_help,
                }));
            }
        }
        if !levels.is_merged() {
            self.merge(MergePlan::All, cost_bytes)?;
        }
        let bytes = self.tree.levels().total_bytes();
        self.set_live_rows_size(LiveRowsSize { bytes, index });
        Ok(None)
    }

    fn merge(&self, plan: MergePlan, cost_bytes: u64) -> Result<(), StorageError> {
        self.room.check_space_for_merge(cost_bytes)?;
        self.set_blocked_merge(None);
        let counters = [&self.garbage_bytes, &self.largest_rows_bytes].map(|it| (it, it.load(Relaxed)));
        let merge = || match plan {
            MergePlan::All => self.tree.merge_all(),
            MergePlan::Leveled => self.tree.merge_leveled(LEVELED_TRIGGER_RUNS),
        };
        let tables = self.tree.keyspace.path().join("tables");
        self.write_tables(cost_bytes, || {
            let merged = self
                .room
                .track_merge(cost_bytes, || sync_new_tables(&tables, merge));
            merged.map_err(|source| self.convert_error(source))
        })?;
        if plan == MergePlan::All {
            for (counter, merged_bytes) in counters {
                counter.fetch_sub(merged_bytes, Relaxed);
            }
        }
        Ok(())
    }

    /// Estimates the output size of a full merge by scanning all rows. Reuses the last estimate if nothing
    /// has changed.
    fn count_rows(&self, last: Option<FullMergeEstimate>) -> Result<FullMergeEstimate, StorageError> {
        let manifest = self.tree.manifest_number();
        let (gathered, snapshot) = self.view();
        let index = gathered.applied.id.index;
        if let Some(last) = last.filter(|last| (last.manifest, last.live.index) == (manifest, index)) {
            return Ok(last);
        }
        let (mut stored_bytes, mut bytes) = (0, 0);
        for row in snapshot.iter(&self.tree.keyspace) {
            let (key, value) = row.into_inner().map_err(|source| self.convert_error(source))?;
            let row_bytes = |value: &[u8]| (key.len() + value.len() + ROW_OVERHEAD_BYTES) as u64;
            let newer = gathered
                .get(&key)
                .map(|newer| newer.as_deref().map_or(0, row_bytes));
            stored_bytes += row_bytes(&value);
            bytes += row_bytes(&value).min(newer.unwrap_or(u64::MAX));
        }
        Ok(FullMergeEstimate {
            manifest,
            stored_bytes,
            live: LiveRowsSize { bytes, index },
        })
    }

    /// Reports the maximum output size of the next merge to the disk space check.
    pub(crate) fn report_next_merge_cost(&self) {
        let levels = self.tree.levels();
        self.room
            .set_next_merge_cost(levels.merge_output_bytes_max(levels.regular_plan()));
    }
}
