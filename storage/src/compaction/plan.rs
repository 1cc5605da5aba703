//! Chooses the next LSM compaction of the state tables.

use std::time::{Duration, SystemTime};

use crate::fjall_internals::LevelStats;

/// Number of sorted runs that triggers a compaction. A config history lookup must search every run.
const COMPACTION_TRIGGER_RUNS: usize = 32;

/// Number of sorted runs at which fjall's leveled strategy starts compacting. It also sets the size of the first level:
/// 64 MiB per run.
pub(super) const LEVELED_TRIGGER_RUNS: u8 = 12;

/// Total size of the sorted runs that triggers a compaction. Each compaction also rewrites older rows, so frequent
/// compactions cost more CPU.
const COMPACTION_TRIGGER_BYTES: u64 = 256 << 20;

/// If disk space or memory is scarce, sorted runs are compacted once they are as large as the rest of the tables,
/// within these bounds. A scan keeps one block of each run in memory, and a block is as large as its largest row.
const LOW_RESOURCE_COMPACTION_BYTES_MIN: u64 = 64 << 20;
const LOW_RESOURCE_COMPACTION_BYTES_MAX: u64 = 192 << 20;

/// Low disk space threshold: the minimum free space after reserving space for the next compaction.
pub(super) const COMPACTION_HEADROOM_BYTES: u64 = 4 * COMPACTION_TRIGGER_BYTES;

/// Maximum memory that a range scan may need. Above this, an idle node compacts its sorted runs to reduce the memory
/// use.
pub(super) const SCAN_MEMORY_BYTES_MAX: u64 = 32 << 20;

/// Maximum total table size for a full compaction under load. Flushes wait for a compaction, so it must be short.
const FULL_COMPACTION_UNDER_LOAD_BYTES_MAX: u64 = 1 << 30;

/// Minimum size of deleted and overwritten rows that justifies a compaction.
pub(crate) const GARBAGE_BYTES_MIN: u64 = 4 << 20;

/// An idle node runs a full compaction once an SST file has been uncompacted for this long per GiB of state.
const UNCOMPACTED_AGE_MAX: Duration = Duration::from_secs(12 * 3_600);

/// A compaction strategy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CompactionPlan {
    /// Compact all tables into the last level. Only a full compaction is guaranteed to free the space of deleted rows.
    All,
    /// Use fjall's leveled compaction, which compacts the sorted runs into the first level that has tables.
    Leveled,
}

impl LevelStats {
    pub(crate) fn total_bytes(&self) -> u64 {
        self.run_bytes + self.level_bytes.iter().sum::<u64>()
    }

    pub(crate) fn is_fully_compacted(&self) -> bool {
        self.uncompacted_since.is_none()
    }

    /// The compaction that is due on a volume with enough space. `quiet_garbage` is the size of the deleted and
    /// overwritten rows, or `None` under load, when new garbage would accumulate immediately.
    pub(super) fn plan_compaction(
        &self,
        quiet_garbage: Option<u64>,
        is_tight: bool,
        now: SystemTime,
    ) -> Option<CompactionPlan> {
        let (all, waited) = (self.total_bytes(), now.duration_since(self.uncompacted_since?));
        let timeout = UNCOMPACTED_AGE_MAX.saturating_mul(u32::try_from(all >> 30).unwrap_or(u32::MAX).max(1));
        // A timestamp far in the future indicates a wrong clock, which must not postpone the compaction.
        let is_old = waited.unwrap_or_else(|ahead| ahead.duration()) >= timeout;
        if quiet_garbage.is_some_and(|garbage| is_old || garbage >= GARBAGE_BYTES_MIN.max(all / 3)) {
            return Some(CompactionPlan::All);
        }
        let bytes_due = match is_tight {
            true => (all - self.run_bytes).clamp(
                LOW_RESOURCE_COMPACTION_BYTES_MIN,
                LOW_RESOURCE_COMPACTION_BYTES_MAX,
            ),
            false => COMPACTION_TRIGGER_BYTES,
        };
        (self.runs >= COMPACTION_TRIGGER_RUNS || self.run_bytes >= bytes_due)
            .then(|| self.default_compaction_plan())
    }

    /// Whether a short compaction would substantially reduce the memory use of scans. `largest_bytes` sums the largest
    /// row of each run.
    pub(super) fn has_large_rows(&self, largest_bytes: u64) -> bool {
        largest_bytes >= SCAN_MEMORY_BYTES_MAX && self.default_compaction_plan() == CompactionPlan::All
    }

    /// The strategy used when the sorted runs reach a compaction threshold. Disk space must be reserved for this
    /// compaction.
    pub(super) fn default_compaction_plan(&self) -> CompactionPlan {
        match self.total_bytes() <= FULL_COMPACTION_UNDER_LOAD_BYTES_MAX {
            true => CompactionPlan::All,
            false => CompactionPlan::Leveled,
        }
    }

    /// Maximum number of bytes that a compaction with this plan writes.
    pub(super) fn compaction_output_bytes_max(&self, plan: CompactionPlan) -> u64 {
        let first_level = self.level_bytes.iter().find(|bytes| **bytes > 0);
        match plan {
            CompactionPlan::All => self.total_bytes(),
            CompactionPlan::Leveled => self.run_bytes + first_level.unwrap_or(&0),
        }
    }

    /// Whether compaction is so far behind that the next flush must wait. In that case, either compaction strategy
    /// makes progress.
    pub(crate) fn is_compaction_overdue(&self) -> bool {
        let is_too_large = self.run_bytes >= 2 * LOW_RESOURCE_COMPACTION_BYTES_MAX
            && self.runs >= usize::from(LEVELED_TRIGGER_RUNS);
        is_too_large || self.runs >= COMPACTION_TRIGGER_RUNS + COMPACTION_TRIGGER_RUNS / 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    const TABLE_WRITE_TIME: SystemTime = SystemTime::UNIX_EPOCH;

    fn levels(runs: usize, run_mib: u64, last_mib: u64) -> LevelStats {
        LevelStats {
            runs,
            run_bytes: run_mib * MIB,
            level_bytes: vec![0, last_mib * MIB],
            uncompacted_since: (runs > 0).then_some(TABLE_WRITE_TIME),
        }
    }

    #[test]
    fn compaction_is_triggered_by_run_count_and_size() {
        assert_eq!(
            levels(31, 250, 500).plan_compaction(None, false, TABLE_WRITE_TIME),
            None
        );
        assert_eq!(
            levels(32, 1, 500).plan_compaction(None, false, TABLE_WRITE_TIME),
            Some(CompactionPlan::All)
        );
        assert_eq!(
            levels(4, 80, 40).plan_compaction(None, false, TABLE_WRITE_TIME),
            None
        );
        assert_eq!(
            levels(4, 80, 40).plan_compaction(None, true, TABLE_WRITE_TIME),
            Some(CompactionPlan::All)
        );
        assert_eq!(
            levels(10, 260, 3_000).plan_compaction(None, false, TABLE_WRITE_TIME),
            Some(CompactionPlan::Leveled)
        );
        assert!(levels(20, 400, 500).is_compaction_overdue() && !levels(1, 900, 0).is_compaction_overdue());
    }

    #[test]
    fn idle_node_compacts_on_garbage_or_age() {
        assert_eq!(
            levels(1, 1, 3_000).plan_compaction(Some(900 * MIB), false, TABLE_WRITE_TIME),
            None
        );
        assert_eq!(
            levels(1, 1, 3_000).plan_compaction(Some(1_100 * MIB), false, TABLE_WRITE_TIME),
            Some(CompactionPlan::All)
        );
        let later = TABLE_WRITE_TIME + UNCOMPACTED_AGE_MAX;
        assert_eq!(
            levels(1, 1, 500).plan_compaction(Some(0), false, later),
            Some(CompactionPlan::All)
        );
        assert_eq!(levels(1, 1, 500).plan_compaction(None, false, later), None);
        assert_eq!(levels(1, 1, 3_000).plan_compaction(Some(0), false, later), None);
        assert_eq!(
            levels(0, 0, 500).plan_compaction(Some(400 * MIB), false, later),
            None
        );
    }
}
