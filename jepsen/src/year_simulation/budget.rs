//! Disk and memory budgets of a node, derived from the data written to it.

use std::collections::{BTreeMap, VecDeque};

/// One MiB.
pub const MIB: u64 = 1 << 20;

/// Days for which a history entry counts towards the disk budget: the documented 30-day retention, the rest of the day
/// of the change, and one day to reclaim its space.
const HISTORY_DAYS: u32 = 32;

/// Number of history entries that the server keeps per config.
const HISTORY_MAX: usize = 100;

/// The sizes of all configs and of their history. They are derived from the writes, so a server that retains too much
/// does not get a larger budget.
#[derive(Debug, Default)]
pub struct ResourceBudget {
    configs: BTreeMap<String, ConfigSizes>,
}

#[derive(Debug, Default)]
struct ConfigSizes {
    live: u64,
    /// Day and content size of each change, oldest first.
    history: VecDeque<(u32, u64)>,
}

impl ResourceBudget {
    /// Records a publish of `bytes` bytes. 0 means a deletion.
    pub fn record_change(&mut self, day: u32, key: &str, bytes: usize) {
        let sizes = self.configs.entry(key.to_owned()).or_default();
        // The history stores the previous content, or the initial content for a new config.
        let kept = if sizes.live == 0 { bytes as u64 } else { sizes.live };
        sizes.live = bytes as u64;
        sizes.history.push_back((day, kept));
        if sizes.history.len() > HISTORY_MAX {
            sizes.history.pop_front();
        }
    }

    /// Total size of the current contents, in bytes.
    #[must_use]
    pub fn live_bytes(&self) -> u64 {
        self.configs.values().map(|sizes| sizes.live).sum()
    }

    /// Total size of the contents in the history on this day, in bytes.
    #[must_use]
    pub fn history_bytes(&self, today: u32) -> u64 {
        let changes = self.configs.values().flat_map(|sizes| &sizes.history);
        changes
            .filter(|(day, _)| day + HISTORY_DAYS > today)
            .map(|(_, bytes)| bytes)
            .sum()
    }

    /// Number of changes to a config on or after `first_day`.
    #[must_use]
    pub fn change_count_since_day(&self, key: &str, first_day: u32) -> u64 {
        let changes = self.configs.get(key).into_iter().flat_map(|sizes| &sizes.history);
        changes.filter(|(day, _)| *day >= first_day).count() as u64
    }

    /// Maximum size of the data directory: twice the live data and history, plus 150 MiB.
    #[must_use]
    pub fn data_dir_max(&self, today: u32) -> u64 {
        2 * (self.live_bytes() + self.history_bytes(today)) + 150 * MIB
    }

    /// Maximum memory usage at startup: the live data plus 100 MiB.
    #[must_use]
    pub fn memory_max(&self) -> u64 {
        self.live_bytes() + 100 * MIB
    }
}

/// Daily measurements of disk or memory usage, each with its limit.
#[derive(Debug, Default)]
pub struct UsageSeries {
    /// Day, value and limit of each measurement.
    readings: Vec<(u32, u64, u64)>,
}

impl UsageSeries {
    /// Adds a measurement.
    pub fn add(&mut self, day: u32, bytes: u64, limit: u64) {
        self.readings.push((day, bytes, limit));
    }

    /// True if the last measurement was above its limit.
    #[must_use]
    pub fn is_exceeded(&self) -> bool {
        self.readings
            .last()
            .is_some_and(|(_, bytes, limit)| bytes > limit)
    }

    /// Describes the measurement that is highest relative to its limit.
    #[must_use]
    pub fn describe_worst(&self) -> String {
        describe_worst_reading(&self.readings)
    }

    /// Describes each series of consecutive measurements above their limits.
    #[must_use]
    pub fn violations(&self) -> Vec<String> {
        let series = self.readings.split(|(_, bytes, limit)| bytes <= limit);
        series
            .filter_map(|series| {
                let (first, last) = (series.first()?.0, series.last()?.0);
                Some(format!(
                    "from day {first} to day {last}, at worst {}",
                    describe_worst_reading(series)
                ))
            })
            .collect()
    }
}

fn describe_worst_reading(readings: &[(u32, u64, u64)]) -> String {
    let worst = readings
        .iter()
        .max_by_key(|(_, bytes, limit)| bytes * 1_000 / limit);
    worst.map_or_else(String::new, |(day, bytes, limit)| {
        format!(
            "{} MiB on day {day}, with a limit of {} MiB",
            bytes / MIB,
            limit / MIB
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_versions_count_until_history_expires() {
        let mut budget = ResourceBudget::default();
        budget.record_change(1, "a", 1_000);
        budget.record_change(2, "a", 30);
        assert_eq!((budget.live_bytes(), budget.history_bytes(3)), (30, 2_000));
        assert_eq!(budget.data_dir_max(3), 4_060 + 150 * MIB);
        assert_eq!(budget.memory_max(), 30 + 100 * MIB);
        budget.record_change(10, "a", 0);
        assert_eq!(
            (
                budget.live_bytes(),
                budget.history_bytes(33),
                budget.history_bytes(34)
            ),
            (0, 1_030, 30)
        );
        assert_eq!(budget.data_dir_max(42), 150 * MIB);
    }

    #[test]
    fn history_is_limited_to_100_changes() {
        let mut budget = ResourceBudget::default();
        (0..150).for_each(|_| budget.record_change(1, "a", 10));
        assert_eq!(budget.history_bytes(1), 1_000);
    }

    #[test]
    fn consecutive_days_over_limit_are_one_violation() {
        let mut gauge = UsageSeries::default();
        gauge.add(1, 150 * MIB, 150 * MIB);
        assert!(gauge.violations().is_empty() && !gauge.is_exceeded());
        for (day, mib) in [(2, 151), (3, 300), (4, 100), (5, 200)] {
            gauge.add(day, mib * MIB, 150 * MIB);
        }
        assert!(gauge.is_exceeded());
        let wanted = [
            "from day 2 to day 3, at worst 300 MiB on day 3, with a limit of 150 MiB",
            "from day 5 to day 5, at worst 200 MiB on day 5, with a limit of 150 MiB",
        ];
        assert_eq!(gauge.violations(), wanted);
    }
}
