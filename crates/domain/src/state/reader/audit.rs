//! Reading the audit log.

use std::ops::ControlFlow;

use storage::TablesView;

use super::{ReadError, Reader};
use crate::state::audit::{Head, Record};
use crate::state::rows::{self, RowError};

/// The oldest rows from some number on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuditRows {
    /// The rows with their numbers, which ascend without gaps.
    pub rows: Vec<(u64, Record)>,
    /// Number of the oldest row there is.
    pub oldest: u64,
    /// Number that the next row will get.
    pub next: u64,
}

impl Reader {
    /// The oldest audit rows from the number `from` on, at most `rows_max`.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn audit_since(&self, from: u64, rows_max: usize) -> Result<AuditRows, ReadError> {
        let tables = self.tables()?;
        let Head { oldest, next } = head(&tables)?;
        let numbers = (from.max(oldest)..next).take(rows_max);
        let rows = numbers.map(|number| Ok((number, record(&tables, number)?)));
        let rows = rows.collect::<Result<_, ReadError>>()?;
        self.whole(AuditRows { rows, oldest, next })
    }

    /// Calls `found` with the number and record of each audit row, newest first, until it returns `Break`. With
    /// `below`, begins at the row before that number.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn audit(
        &self,
        below: Option<u64>,
        mut found: impl FnMut(u64, Record) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        let tables = self.tables()?;
        let head = head(&tables)?;
        let end = below.unwrap_or(head.next).min(head.next);
        for number in (head.oldest..end).rev() {
            if found(number, record(&tables, number)?).is_break() {
                break;
            }
        }
        self.whole(())
    }

    /// Time of the oldest change in the audit log.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn oldest_audit_ms(&self) -> Result<Option<i64>, ReadError> {
        let tables = self.tables()?;
        let head = head(&tables)?;
        if head.oldest == head.next {
            return self.whole(None);
        }
        self.whole(Some(record(&tables, head.oldest)?.at_ms))
    }
}

fn head(tables: &TablesView) -> Result<Head, ReadError> {
    let row = tables.get(rows::audit::HEAD, rows::ONLY)?;
    Ok(row.map(rows::audit::read_head).transpose()?.unwrap_or_default())
}

fn record(tables: &TablesView, number: u64) -> Result<Record, ReadError> {
    let row = tables.get(rows::audit::AUDIT, &rows::audit::key(number))?;
    let missing = || RowError {
        table: "audit",
        why: format!("row {number} is missing"),
    };
    Ok(rows::audit::read_record(row.ok_or_else(missing)?)?)
}
