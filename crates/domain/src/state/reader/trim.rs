//! Queries that precede a history trim. All of them may block for a long time.

use std::collections::HashSet;

use super::{ReadError, Reader};
use crate::config::HistorySize;
use crate::state::apply::{day_end_ms, epoch_day};
use crate::state::{Command, HistoryRetentionBoundary, TRIM_ROWS_MAX, row_codec};

/// The history rows that an operator wants to delete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryTrimPlan {
    /// The rows that the trim deletes.
    pub selected: HistorySize,
    /// All rows.
    pub total: HistorySize,
    /// ID of the first row that is kept.
    first_kept_id: u64,
    /// The last day of the index that the trim must visit.
    last_day: u64,
}

impl HistoryTrimPlan {
    /// The command that deletes the next batch of the selected rows.
    pub fn command(&self) -> Command {
        Command::TrimHistory {
            before_ms: day_end_ms(self.last_day),
            rows_max: TRIM_ROWS_MAX,
            retained: Some(HistoryRetentionBoundary {
                id: self.first_kept_id,
                day: self.last_day,
            }),
        }
    }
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

    /// Selects the history rows in write order, up to the first one whose time is not before `before_ms`.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn plan_history_trim(&self, before_ms: i64) -> Result<HistoryTrimPlan, ReadError> {
        let tables = self.tables()?;
        let mut total = HistorySize::default();
        let mut first_recent_id = u64::MAX;
        let mut next_id = 0;
        for row in tables.scan(row_codec::HISTORY, &[]) {
            let (key, value) = row?;
            total.add_entry(key.len() + value.len());
            let stamp = row_codec::read_history_stamp(value)?;
            next_id = next_id.max(stamp.id + 1);
            if stamp.at_ms >= before_ms {
                first_recent_id = first_recent_id.min(stamp.id);
            }
        }
        // A row that is written after this plan is never selected.
        let first_kept_id = first_recent_id.min(next_id);

        let mut selected = HistorySize::default();
        let mut configs = HashSet::new();
        let mut last_day = 0;
        for row in tables.scan(row_codec::HISTORY, &[]) {
            let (key, value) = row?;
            let bytes = key.len() + value.len();
            let stamp = row_codec::read_history_stamp(value)?;
            if stamp.id < first_kept_id {
                selected.add_entry(bytes);
                configs.insert(row_codec::read_history_config_key(&key)?);
                last_day = last_day.max(stamp.day);
            }
        }

        // An earlier trim may have indexed a config under a later day than that of its rows.
        for day_row in tables.scan(row_codec::HISTORY_DAY_INDEX, &[]) {
            let (day, config) = row_codec::read_history_day_key(&day_row?.0)?;
            if configs.remove(&config) {
                last_day = last_day.max(day);
            }
        }
        self.check_not_reloading(HistoryTrimPlan {
            selected,
            total,
            first_kept_id,
            last_day,
        })
    }
}
