//! Removes expired history and audit log rows.

use super::{ApplyError, PendingChanges, epoch_day};
use crate::model::ConfigKey;
use crate::state::outcome::Outcome;
use crate::state::{HistoryRetentionBoundary, State, TRIM_ROWS_MAX, has_single_voter, row_codec};

/// The key at which the next trim starts scanning the by-day index of the config history. Without this
/// cursor, each trim would scan the tombstones of all earlier trims.
#[derive(Debug, Default)]
pub(in crate::state) struct TrimCursor(Vec<u8>);

impl TrimCursor {
    /// Moves the cursor back to `day` if it is past that day. Must be called for each new history row.
    pub(super) fn rewind_to_day(&mut self, day: u64) {
        if day.to_be_bytes().as_slice() < self.0.as_slice() {
            self.0 = day.to_be_bytes().to_vec();
        }
    }
}

impl State {
    pub(super) fn trim_history(
        &mut self,
        pending: &mut PendingChanges,
        before_ms: i64,
        rows_max: u32,
        retained: Option<HistoryRetentionBoundary>,
    ) -> Result<Outcome, ApplyError> {
        let removed = self.remove_history_rows(pending, before_ms, rows_max, retained);
        removed.or_else(|fault| self.stop_trim_on_corruption(fault))
    }

    pub(super) fn trim_audit(
        &mut self,
        pending: &mut PendingChanges,
        before_ms: i64,
        rows_max: u32,
    ) -> Result<Outcome, ApplyError> {
        let removed = self.remove_audit_rows(pending, before_ms, rows_max);
        removed.or_else(|fault| self.stop_trim_on_corruption(fault))
    }

    /// In a single-voter cluster, stops trimming when a table is corrupt, because the node would otherwise fail on this
    /// log entry at every startup. A member of a larger cluster must remove the same rows as its peers, and can be
    /// repaired from them.
    fn stop_trim_on_corruption(&self, fault: ApplyError) -> Result<Outcome, ApplyError> {
        if has_single_voter(self.membership.as_ref())
            && matches!(fault, ApplyError::Storage(_))
            && !self.tables.verifier().verify_now().state.is_empty()
        {
            return Ok(Outcome::HistoryTrimmed { rows: 0, more: false });
        }
        Err(fault)
    }

    /// Removes the history rows of full days before `before_ms`, oldest day first. The tables must contain all
    /// previously applied changes.
    fn remove_history_rows(
        &mut self,
        pending: &mut PendingChanges,
        before_ms: i64,
        rows_max: u32,
        retained: Option<HistoryRetentionBoundary>,
    ) -> Result<Outcome, ApplyError> {
        let end_day = epoch_day(before_ms);
        let steps_max = rows_max.min(TRIM_ROWS_MAX);
        // A day without history rows also counts towards the per-command work limit.
        let mut rows = 0;
        let mut steps = 0;
        let mut more = false;
        let from = self.trim_from.0.clone();
        let end = end_day.to_be_bytes();
        for day_row in self
            .tables
            .view()
            .scan_range(row_codec::HISTORY_DAY_INDEX, &from..&end)
        {
            let (day_key, _) = day_row?;
            let (_, key) = row_codec::read_history_day_key(&day_key)?;
            self.trim_from.0 = day_key.to_vec();
            if steps >= steps_max {
                more = true;
                break;
            }
            let mut change = self.history_row_range(pending, &key, self.reader.get(&key).as_deref())?;
            let head = &mut change.now;
            while !head.is_empty() && steps < steps_max {
                let oldest = self.history_row_id_and_day(&key, head.oldest)?;
                if oldest.day >= end_day {
                    break;
                }
                if let Some(retained) = retained.filter(|retained| oldest.id >= retained.id) {
                    // Index the config under a later day, so that it is trimmed again once the retained row has
                    // expired.
                    let day = retained.day.max(end_day);
                    pending.batch.put(
                        row_codec::HISTORY_DAY_INDEX,
                        &row_codec::history_day_key(day, &key),
                        [],
                    );
                    break;
                }
                pending
                    .batch
                    .delete(row_codec::HISTORY, &row_codec::history_key(&key, head.oldest));
                head.oldest += 1;
                rows += 1;
                steps += 1;
            }
            let unsure = steps >= steps_max && !head.is_empty();
            *head = head.reset_if_empty();
            pending.heads.insert(key, change);
            if unsure {
                more = true;
                break;
            }
            pending.batch.delete(row_codec::HISTORY_DAY_INDEX, &day_key);
            steps += 1;
        }
        Ok(Outcome::HistoryTrimmed { rows, more })
    }

    /// Removes audit rows, oldest first. The tables must contain all previously applied changes.
    fn remove_audit_rows(
        &mut self,
        pending: &mut PendingChanges,
        before_ms: i64,
        rows_max: u32,
    ) -> Result<Outcome, ApplyError> {
        let mut rows = 0;
        let head = self.audit.row_range();
        for number in head.oldest..head.next {
            let row = self
                .tables
                .get(row_codec::audit::AUDIT, &row_codec::audit::key(number))?;
            let record = row.map(row_codec::audit::read_record).transpose()?;
            if record.is_some_and(|record| record.at_ms >= before_ms) {
                break;
            }
            if rows >= rows_max.min(TRIM_ROWS_MAX) {
                return Ok(Outcome::HistoryTrimmed { rows, more: true });
            }
            self.audit.remove_oldest(&mut pending.batch);
            rows += 1;
        }
        Ok(Outcome::HistoryTrimmed { rows, more: false })
    }

    fn history_row_id_and_day(
        &self,
        key: &ConfigKey,
        sequence: u64,
    ) -> Result<HistoryRetentionBoundary, ApplyError> {
        let row = self
            .tables
            .get(row_codec::HISTORY, &row_codec::history_key(key, sequence))?;
        // A damaged row that an operator has discarded is treated as the oldest history row.
        let position = row.map(row_codec::read_history_id_and_day).transpose()?;
        Ok(position.unwrap_or(HistoryRetentionBoundary { id: 0, day: 0 }))
    }
}
