//! Chooses the next merge (LSM compaction) of the state tables.

use std::time::{Duration, SystemTime};

use crate::internals::Levels;

/// Number of sorted runs that triggers a merge. A config history lookup must search every run.
const MERGE_TRIGGER_RUNS: usize = 32;

/// Number of sorted runs at which fjall's leveled strategy starts merging. It also sets the size of the first
/// level: 64 MiB per run.
pub(super) const LEVELED_TRIGGER_RUNS: u8 = 12;

/// Total size of the sorted runs that triggers a merge. Each merge also rewrites older rows, so frequent
/// merges cost more CPU.
const MERGE_TRIGGER_BYTES: u64 = 256 << 20;

/// If space or memory is tight, runs are merged once they are as large as the rest of the tables, within these bounds.
/// A scan keeps one block of each run in memory, and a block is as large as its largest row.
const CONSTRAINED_MERGE_BYTES_MIN: u64 = 64 << 20;
const CONSTRAINED_MERGE_BYTES_MAX: u64 = 192 << 20;

/// Disk space counts as tight if less than this remains beyond what the next merge needs.
pub(super) const MERGE_HEADROOM_BYTES: u64 = 4 * MERGE_TRIGGER_BYTES;

/// Memory use of a scan above which memory counts as tight. An idle node then merges its runs.
pub(super) const SCAN_BYTES_MAX: u64 = 32 << 20;

/// Maximum total table size for a full merge under load. Flushes wait for a merge, so it must be short.
const FULL_MERGE_UNDER_LOAD_BYTES_MAX: u64 = 1 << 30;

/// Minimum size of deleted and overwritten rows that justifies a merge.
pub(crate) const GARBAGE_BYTES_MIN: u64 = 4 << 20;

/// An idle node runs a full merge when a table has been unmerged for this long per GiB of the tables.
const UNMERGED_AGE_MAX: Duration = Duration::from_secs(12 * 3_600);

/// A merge strategy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MergePlan {
    /// Merge all tables into the last level. Only this is guaranteed to free the space of deleted rows.
    All,
    /// Use fjall's leveled compaction, which merges the sorted runs into the first level that has tables.
    Leveled,
}

impl Levels {
    pub(crate) fn total_bytes(&self) -> u64 {
        self.run_bytes + self.level_bytes.iter().sum::<u64>()
    }

    pub(crate) fn is_merged(&self) -> bool {
        self.unmerged_since.is_none()
    }

    /// The merge that is due on a volume with enough space. `quiet_garbage` is the size of the deleted and
    /// overwritten rows, or `None` under load, when new garbage would accumulate immediately.
    pub(super) fn plan(
        &self,
        quiet_garbage: Option<u64>,
        is_tight: bool,
        now: SystemTime,
    ) -> Option<MergePlan> {
        let (all, waited) = (self.total_bytes(), now.duration_since(self.unmerged_since?));
        let timeout = UNMERGED_AGE_MAX.saturating_mul(u32::try_from(all >> 30).unwrap_or(u32::MAX).max(1));
        // A time far in the future comes from a wrong clock, which must not postpone the merge.
        let is_old = waited.unwrap_or_else(|ahead| ahead.duration()) >= timeout;
        if quiet_garbage.is_some_and(|garbage| is_old || garbage >= GARBAGE_BYTES_MIN.max(all / 3)) {
            return Some(MergePlan::All);
        }
        let bytes_due = match is_tight {
            true => (all - self.run_bytes).clamp(CONSTRAINED_MERGE_BYTES_MIN, CONSTRAINED_MERGE_BYTES_MAX),
            false => MERGE_TRIGGER_BYTES,
        };
        (self.runs >= MERGE_TRIGGER_RUNS || self.run_bytes >= bytes_due).then(|| self.regular_plan())
    }

    /// Whether a short merge would substantially reduce the memory use of scans. `largest_bytes` sums the
    /// largest row of each run.
    pub(super) fn has_large_rows(&self, largest_bytes: u64) -> bool {
        largest_bytes >= SCAN_BYTES_MAX && self.regular_plan() == MergePlan::All
    }

    /// The strategy used when the sorted runs reach a merge threshold. Disk space must be reserved for this
    /// merge.
    pub(super) fn regular_plan(&self) -> MergePlan {
        match self.total_bytes() <= FULL_MERGE_UNDER_LOAD_BYTES_MAX {
            true => MergePlan::All,
            false => MergePlan::Leveled,
        }
    }

    /// Maximum size that this merge writes.
    pub(super) fn merge_output_bytes_max(&self, plan: MergePlan) -> u64 {
        let first_level = self.level_bytes.iter().find(|bytes| **bytes > 0);
        match plan {
            MergePlan::All => self.total_bytes(),
            MergePlan::Leveled => self.run_bytes + first_level.unwrap_or(&0),
        }
    }

    /// Whether merging is so far behind that the next flush must wait. In that case, either merge strategy
    /// makes progress.
    pub(crate) fn is_merge_overdue(&self) -> bool {
        let is_too_large = self.run_bytes >= 2 * CONSTRAINED_MERGE_BYTES_MAX
            && self.runs >= usize::from(LEVELED_TRIGGER_RUNS);
        is_too_large || self.runs >= MERGE_TRIGGER_RUNS + MERGE_TRIGGER_RUNS / 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    const TABLE_WRITE_TIME: SystemTime = SystemTime::UNIX_EPOCH;

    fn levels(runs: usize, run_mib: u64, last_mib: u64) -> Levels {
        Levels {
            runs,
            run_bytes: run_mib * MIB,
            level_bytes: vec![0, last_mib * MIB],
            unmerged_since: (runs > 0).then_some(TABLE_WRITE_TIME),
        }
    }

    #[test]
    fn merge_is_triggered_by_run_count_and_size() {
        assert_eq!(levels(31, 250, 500).plan(None, false, TABLE_WRITE_TIME), None);
        assert_eq!(
            levels(32, 1, 500).plan(None, false, TABLE_WRITE_TIME),
            Some(MergePlan::All)
        );
        assert_eq!(levels(4, 80, 40).plan(None, false, TABLE_WRITE_TIME), None);
        assert_eq!(
            levels(4, 80, 40).plan(None, true, TABLE_WRITE_TIME),
            Some(MergePlan::All)
        );
        assert_eq!(
            levels(10, 260, 3_000).plan(None, false, TABLE_WRITE_TIME),
            Some(MergePlan::Leveled)
        );
        assert!(levels(20, 400, 500).is_merge_overdue() && !levels(1, 900, 0).is_merge_overdue());
    }

    #[test]
    fn idle_node_merges_on_garbage_or_age() {
        assert_eq!(
            levels(1, 1, 3_000).plan(Some(900 * MIB), false, TABLE_WRITE_TIME),
            None
        );
        assert_eq!(
            levels(1, 1, 3_000).plan(Some(1_100 * MIB), false, TABLE_WRITE_TIME),
            Some(MergePlan::All)
        );
        let later = TABLE_WRITE_TIME + UNMERGED_AGE_MAX;
        assert_eq!(
            levels(1, 1, 500).plan(Some(0), false, later),
            Some(MergePlan::All)
        );
        assert_eq!(levels(1, 1, 500).plan(None, false, later), None);
        assert_eq!(levels(1, 1, 3_000).plan(Some(0), false, later), None);
        assert_eq!(levels(0, 0, 500).plan(Some(400 * MIB), false, later), None);
    }
}
