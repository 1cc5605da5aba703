//! Reading the audit log.

use std::ops::ControlFlow;

use storage::TablesView;

use super::{ReadError, Reader};
use crate::kinds::Action;
use crate::state::audit::{AuditRowRange, Record};
use crate::state::row_codec;

/// Number of audit rows that are read in one scan.
const ROWS_PER_SCAN: u64 = 512;

/// A contiguous range of audit rows, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuditRows {
    /// The audit rows with their IDs, which ascend without gaps.
    pub rows: Vec<(u64, Record)>,
    /// ID of the oldest audit row.
    pub oldest: u64,
    /// ID that the next audit row will get.
    pub next: u64,
}

impl Reader {
    /// Returns at most `rows_max` audit rows starting at the ID `from`, oldest first.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn audit_rows_from_id(&self, from: u64, rows_max: usize) -> Result<AuditRows, ReadError> {
        let tables = self.tables()?;
        let AuditRowRange { oldest, next } = read_audit_row_range(&tables)?;
        let numbers = (from.max(oldest)..next).take(rows_max);
        let rows = numbers.map(|number| Ok((number, read_audit_record(&tables, number)?)));
        let rows = rows.collect::<Result<_, ReadError>>()?;
        self.check_not_reloading(AuditRows { rows, oldest, next })
    }

    /// Calls `found` with the ID and record of each audit row, newest first, until it returns `Break`. With
    /// `below`, begins at the row before that ID.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn for_each_audit_row(
        &self,
        below: Option<u64>,
        mut found: impl FnMut(u64, Record) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        let tables = self.tables()?;
        let head = read_audit_row_range(&tables)?;
        let mut end = below.unwrap_or(head.next).min(head.next);
        // A scan reads each block once, whereas a lookup per audit row would read it many times.
        while end > head.oldest {
            let start = end.saturating_sub(ROWS_PER_SCAN).max(head.oldest);
            let keys = (row_codec::audit::key(start), row_codec::audit::key(end));
            let scanned = tables.scan_range(row_codec::audit::AUDIT, &keys.0..&keys.1);
            for (key, row) in scanned.collect::<Result<Vec<_>, _>>()?.into_iter().rev() {
                if found(
                    row_codec::audit::read_key(&key)?,
                    row_codec::audit::read_record(row)?,
                )
                .is_break()
                {
                    return self.check_not_reloading(());
                }
            }
            end = start;
        }
        self.check_not_reloading(())
    }

    /// Time of the oldest change in the audit log.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn oldest_audit_time_ms(&self) -> Result<Option<i64>, ReadError> {
        let tables = self.tables()?;
        let head = read_audit_row_range(&tables)?;
        if head.oldest == head.next {
            return self.check_not_reloading(None);
        }
        self.check_not_reloading(Some(read_audit_record(&tables, head.oldest)?.at_ms))
    }

    /// Time of the newest change in the audit log.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn newest_audit_time_ms(&self) -> Result<Option<i64>, ReadError> {
        let tables = self.tables()?;
        let head = read_audit_row_range(&tables)?;
        if head.oldest == head.next {
            return self.check_not_reloading(None);
        }
        self.check_not_reloading(Some(read_audit_record(&tables, head.next - 1)?.at_ms))
    }
}

fn read_audit_row_range(tables: &TablesView) -> Result<AuditRowRange, ReadError> {
    let row = tables.get(row_codec::audit::HEAD, row_codec::SINGLETON_KEY)?;
    Ok(row
        .map(row_codec::audit::read_row_range)
        .transpose()?
        .unwrap_or_default())
}

/// Reads an audit row. A damaged row that an operator has discarded is returned as a placeholder.
fn read_audit_record(tables: &TablesView, number: u64) -> Result<Record, ReadError> {
    let row = tables.get(row_codec::audit::AUDIT, &row_codec::audit::key(number))?;
    Ok(row
        .map(row_codec::audit::read_record)
        .transpose()?
        .unwrap_or_else(|| Record {
            action: Action::AuditLost.name().to_owned(),
            ..Record::default()
        }))
}
