//! Chooses the next merge.
//!
//! Each run has rows of the history of many configs, so a merge into a level rewrites all of that level. fjall's
//! strategy does this for every few runs, although most rows in the level do not change. So while the disk has room,
//! runs are merged into a level of their own. Everything is rewritten only when the newer rows are as large as the last
//! level.
//!
//! While writes keep coming, the merge waits for more runs. Most of their rows are replaced or removed by then, and are
//! never written a second time.

/// Number of runs at which they are merged, because reading the history has to search each run.
const RUNS_DUE: usize = 20;

/// The same for a small state while writes keep coming. These runs take up to 800 MiB.
const RUNS_DUE_BUSY: usize = 100;

/// Maximum size of the filters of the runs that wait for more. Each lookup asks all of them, so they must fit into the cache.
const FILTER_BYTES_MAX: u64 = crate::table::CACHE_BYTES / 2;

/// Minimum size of runs that wait for more, as a multiple of their filters. It stands for rows of 250 bytes on average.
/// With smaller rows, waiting saves few bytes, and reading the history becomes several times slower.
const BYTES_PER_FILTER_BYTE_MIN: u64 = 200;

/// Maximum size of a last level that is rewritten as a whole. Runs wait for the end of a merge, so it must not take long.
const REWRITTEN_BYTES_MAX: u64 = 1 << 30;

/// A way to merge the stored runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Plan {
    /// Merge the runs into this empty level.
    Apart(u8),
    /// Merge all tables into the last level.
    All,
    /// Use the strategy of fjall, which merges the runs into the first level that has tables.
    Leveled,
}

/// Sizes of the current tables in bytes.
#[derive(Debug)]
pub(super) struct Sizes {
    /// Runs that are not merged yet. They are level 0.
    pub(super) runs: u64,
    /// The filters of these runs.
    pub(super) run_filters: u64,
    /// The levels from 1 on.
    pub(super) levels: Vec<u64>,
}

impl Sizes {
    pub(super) fn all(&self) -> u64 {
        self.runs + self.levels.iter().sum::<u64>()
    }

    pub(super) fn last_level(&self) -> u64 {
        self.levels.last().copied().unwrap_or(0)
    }

    /// The first level that has tables.
    fn first_level(&self) -> u64 {
        self.levels.iter().copied().find(|size| *size > 0).unwrap_or(0)
    }

    /// Maximum size that this merge writes.
    pub(super) fn cost(&self, plan: Plan) -> u64 {
        match plan {
            Plan::Apart(_) => self.runs,
            Plan::All => self.all(),
            Plan::Leveled => self.runs + self.first_level(),
        }
    }

    /// Space that must stay free for merges. A small state can then always be merged as a whole, which frees the space
    /// of removed rows.
    pub(super) fn reserved(&self) -> u64 {
        if self.is_small() {
            self.cost(Plan::All)
        } else {
            self.cost(Plan::Leveled)
        }
    }

    /// Maximum number of unmerged runs: those that are due, and a fifth more that are stored during their merge.
    pub(super) fn runs_waiting_max(&self) -> usize {
        let due = if self.is_small() { RUNS_DUE_BUSY } else { RUNS_DUE };
        due + due / 5
    }

    /// Whether a busy node with enough space should store more runs before it merges these.
    pub(super) fn may_wait(&self, runs: usize) -> bool {
        let filters_max = FILTER_BYTES_MAX.min(self.runs / BYTES_PER_FILTER_BYTE_MIN);
        self.is_small() && runs < RUNS_DUE_BUSY && self.run_filters < filters_max
    }

    /// Whether the state is rewritten as a whole.
    fn is_small(&self) -> bool {
        self.last_level() <= REWRITTEN_BYTES_MAX
    }

    /// The merge for `runs` runs, which are enough for fjall's strategy; `None` to wait for more. `has_room` says
    /// whether the tables may grow.
    pub(super) fn plan(&self, runs: usize, has_room: bool) -> Option<Plan> {
        if !self.is_small() {
            let is_worth = self.runs * 2 >= self.first_level();
            return (is_worth || runs >= RUNS_DUE).then_some(Plan::Leveled);
        }
        let last = self.last_level();
        let newer = self.all() - last;
        if newer >= last || (!has_room && newer * 2 >= last) {
            return Some(Plan::All);
        }
        if runs < RUNS_DUE {
            return None;
        }
        let own_level = self.free_level().filter(|_| has_room);
        Some(own_level.map_or(Plan::All, Plan::Apart))
    }

    /// The deepest level that has no tables in it or above it.
    fn free_level(&self) -> Option<u8> {
        let levels = (1..=u8::MAX).zip(&self.levels);
        levels
            .take_while(|(_, size)| **size == 0)
            .map(|(level, _)| level)
            .last()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn sizes(runs: u64, levels: [u64; 6]) -> Sizes {
        Sizes {
            runs: runs * MIB,
            run_filters: runs * 2_000,
            levels: levels.map(|size| size * MIB).to_vec(),
        }
    }

    #[test]
    fn a_small_state_is_merged_as_a_whole() {
        assert_eq!(sizes(90, [0; 6]).plan(12, true), Some(Plan::All));
        assert_eq!(sizes(90, [0, 0, 0, 0, 0, 80]).plan(12, true), Some(Plan::All));
    }

    #[test]
    fn runs_get_a_level_of_their_own_until_the_newer_rows_are_as_large_as_the_last_level() {
        assert_eq!(sizes(90, [0, 0, 0, 0, 0, 500]).plan(12, true), None);
        assert_eq!(
            sizes(150, [0, 0, 0, 0, 0, 500]).plan(20, true),
            Some(Plan::Apart(5))
        );
        assert_eq!(
            sizes(150, [0, 0, 0, 90, 90, 500]).plan(20, true),
            Some(Plan::Apart(3))
        );
        assert_eq!(
            sizes(150, [0, 90, 90, 90, 90, 500]).plan(12, true),
            Some(Plan::All)
        );
        assert_eq!(sizes(1, [1, 1, 1, 1, 1, 500]).plan(20, true), Some(Plan::All));
    }

    #[test]
    fn a_busy_node_merges_before_new_runs_have_to_wait() {
        let small = sizes(600, [0, 0, 0, 0, 0, 130]);
        assert!(small.may_wait(99) && !small.may_wait(100));
        assert_eq!(small.runs_waiting_max(), 120);
    }

    #[test]
    fn runs_of_many_small_rows_do_not_wait() {
        let with_filters = |runs, run_filters| Sizes {
            run_filters,
            ..sizes(runs, [0, 0, 0, 0, 0, 130])
        };
        assert!(with_filters(300, MIB).may_wait(50));
        assert!(!with_filters(100, MIB).may_wait(15));
        assert!(!with_filters(700, 3 * MIB).may_wait(90));
    }

    #[test]
    fn without_room_the_tables_do_not_grow() {
        assert_eq!(sizes(150, [0, 0, 0, 0, 0, 500]).plan(20, false), Some(Plan::All));
        assert_eq!(sizes(90, [0, 0, 0, 0, 0, 170]).plan(12, false), Some(Plan::All));
    }

    #[test]
    fn a_large_state_is_merged_in_parts() {
        let large = sizes(150, [0, 0, 0, 0, 600, 3_000]);
        assert_eq!(large.plan(12, true), None);
        assert_eq!(large.plan(20, true), Some(Plan::Leveled));
        assert_eq!(large.reserved(), 750 * MIB);
        assert!(!large.may_wait(20));
        assert_eq!(large.runs_waiting_max(), 24);
    }
}
