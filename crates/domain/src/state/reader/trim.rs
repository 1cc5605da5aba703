//! Queries that the leader runs before it proposes a history trim. All of them may block for a long time.

use std::collections::BTreeMap;

use storage::{Table, TablesView};

use super::{ReadError, Reader};
use crate::state::apply::{day_end_ms, epoch_day};
use crate::state::{HistoryRetentionBoundary, row_codec};

/// An estimate of the oldest history rows that a trim would remove.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryTrimEstimate {
    /// Number of selected history rows.
    pub rows: u64,
    /// End of the day on which the newest selected row was written, as Unix time in milliseconds.
    pub before_ms: i64,
}

impl Reader {
    /// Returns the end of the oldest day with history rows, as Unix time in milliseconds; `None` if there is no
    /// history.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn oldest_history_day_end_ms(&self) -> Result<Option<i64>, ReadError> {
        let oldest = self
            .tables()?
            .scan(row_codec::HISTORY_DAY_INDEX, &[])
            .next()
            .transpose()?;
        let day = oldest
            .map(|(day_key, _)| row_codec::read_history_day_key(&day_key))
            .transpose()?;
        self.check_not_reloading(day.map(|(day, _)| day_end_ms(day)))
    }

    /// Finds the first day that has not expired by `before_ms`, and returns its first history row in write
    /// order.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn first_unexpired_history_row(
        &self,
        before_ms: i64,
    ) -> Result<Option<HistoryRetentionBoundary>, ReadError> {
        let tables = self.tables()?;
        let first_day = epoch_day(before_ms);
        let mut first: Option<HistoryRetentionBoundary> = None;
        for day_row in tables.scan_range(
            row_codec::HISTORY_DAY_INDEX,
            &first_day.to_be_bytes()..&u64::MAX.to_be_bytes(),
        ) {
            let (day, key) = row_codec::read_history_day_key(&day_row?.0)?;
            if first.is_some_and(|first| first.day < day) {
                break;
            }
            for row in tables.scan(row_codec::HISTORY, &row_codec::history_prefix(&key)) {
                let row = row_codec::read_history_id_and_day(row?.1)?;
                if row.day == day && first.is_none_or(|first| row.id < first.id) {
                    first = Some(row);
                }
                if row.day >= day {
                    break;
                }
            }
        }
        self.check_not_reloading(first)
    }

    /// Returns the oldest history rows that together occupy `bytes` in the tables; `None` if the entire history is
    /// smaller.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn estimate_history_trim(&self, bytes: u64) -> Result<Option<HistoryTrimEstimate>, ReadError> {
        let tables = self.tables()?;
        let mut days = BTreeMap::<u64, (u64, u64)>::new();
        for row in history_sizes(&tables) {
            let (day, size) = row?;
            let (rows, bytes) = days.entry(day).or_default();
            *rows += 1;
            *bytes += size;
        }
        let mut all_bytes: u64 = days.values().map(|(_, bytes)| bytes).sum();
        for table in (1..=u8::MAX)
            .map(Table)
            .filter(|table| *table != row_codec::HISTORY)
        {
            for row in tables.scan(table, &[]) {
                all_bytes += row.map(|(key, value)| (key.len() + value.len()) as u64)?;
            }
        }
        // The tables are compressed, so removing a history row frees less disk space than the row's size.
        let shrunk = (all_bytes as f64 / self.stored_bytes().max(1) as f64).max(1.0);
        let mut left = (bytes as f64 * shrunk) as u64;
        let mut rows = 0;
        for (day, (day_rows, day_bytes)) in days {
            if day_bytes < left {
                left -= day_bytes;
                rows += day_rows;
                continue;
            }
            for row in history_sizes(&tables) {
                let (of_row, size) = row?;
                if of_row == day && left > 0 {
                    left = left.saturating_sub(size);
                    rows += 1;
                }
            }
            let before_ms = day_end_ms(day);
            return self.check_not_reloading(Some(HistoryTrimEstimate { rows, before_ms }));
        }
        self.check_not_reloading(None)
    }
}

/// Day and size of each history row.
fn history_sizes(tables: &TablesView) -> impl Iterator<Item = Result<(u64, u64), ReadError>> {
    tables.scan(row_codec::HISTORY, &[]).map(|row| {
        let (key, value) = row?;
        let size = (key.len() + value.len()) as u64;
        Ok((row_codec::read_history_day(value)?, size))
    })
}
