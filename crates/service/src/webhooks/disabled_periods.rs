//! The periods in which a webhook was disabled. Their changes are never sent, but earlier ones still are.

use std::ops::Range;

use serde::{Deserialize, Serialize};

/// Maximum number of periods. Beyond it, the oldest one is forgotten, so its changes are sent too.
const PERIODS_MAX: usize = 32;
/// The end of the period of a webhook that is still disabled.
const OPEN_END: u64 = u64::MAX;

/// Disjoint ranges of audit row IDs, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DisabledPeriods(Vec<Range<u64>>);

impl DisabledPeriods {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a period has begun and not ended.
    pub(super) fn is_open(&self) -> bool {
        self.0.last().is_some_and(|period| period.end == OPEN_END)
    }

    /// Begins a period at `row`. Forgets the periods before `next_to_send`.
    pub(super) fn begin(&mut self, row: u64, next_to_send: u64) {
        self.end(row);
        self.0.retain(|period| period.end > next_to_send);
        if self.0.len() >= PERIODS_MAX {
            self.0.remove(0);
        }

        let previous_end = self.0.last().map_or(0, |period| period.end);
        self.0.push(row.max(previous_end)..OPEN_END);
    }

    /// Ends the open period before `row`.
    pub(super) fn end(&mut self, row: u64) {
        if let Some(period) = self.0.last_mut().filter(|period| period.end == OPEN_END) {
            period.end = row.max(period.start);
        }
    }

    pub(super) fn contains(&self, row: u64) -> bool {
        self.0.iter().any(|period| period.contains(&row))
    }

    /// The number of these rows that are in no period.
    pub(super) fn count_outside(&self, rows: Range<u64>) -> u64 {
        let overlap = |period: &Range<u64>| {
            period
                .end
                .min(rows.end)
                .saturating_sub(period.start.max(rows.start))
        };
        let inside: u64 = self.0.iter().map(overlap).sum();
        rows.end.saturating_sub(rows.start).saturating_sub(inside)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_are_kept_until_the_delivery_has_passed_them() {
        let mut periods = DisabledPeriods::default();
        periods.begin(3, 0);
        periods.end(5);
        periods.begin(7, 0);
        let sent = Vec::from_iter((0..10).filter(|row| !periods.contains(*row)));
        assert_eq!(sent, [0, 1, 2, 5, 6]);
        assert_eq!(periods.count_outside(1..10), 4);

        periods.end(9);
        periods.begin(12, 5);
        assert_eq!(periods.0, [7..9, 12..OPEN_END]);

        for row in 13..100 {
            periods.begin(row, 0);
        }
        assert_eq!(periods.0.len(), PERIODS_MAX);
    }
}
