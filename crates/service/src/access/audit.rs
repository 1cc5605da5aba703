//! Searches and exports the audit log.

use std::io::{self, Write};
use std::ops::ControlFlow;

use super::Access;
use crate::base::error_mapping::table_read_error;
use crate::search_pattern::SearchPattern;
use domain::access::Directory;
pub use domain::api::audit::{AuditLogRow, AuditPage};
use domain::model::format_date_time;
use domain::state::Record;
use engine::error::Result;

/// Maximum number of audit log rows that are scanned for one result page; this takes about half a second.
pub(crate) const SCANNED_ROWS_MAX: usize = 100_000;

/// Filter for audit log rows. An empty string matches all rows.
#[derive(Clone, Debug)]
pub struct AuditFilter {
    /// Exact user name: names that differ in case are different users.
    pub user: String,
    /// Substring of the action.
    pub action: SearchPattern,
    /// Substring of the target.
    pub target: SearchPattern,
    /// Start of the time range (inclusive), as Unix time in milliseconds.
    pub from_ms: Option<i64>,
    /// End of the time range (exclusive), as Unix time in milliseconds.
    pub to_ms: Option<i64>,
}

impl AuditFilter {
    pub(crate) fn matches(&self, user: &str, action: &str, target: &str, at_ms: i64) -> bool {
        (self.user.is_empty() || self.user == user)
            && self.action.matches(action)
            && self.target.matches(target)
            && self.from_ms.is_none_or(|from| at_ms >= from)
            && self.to_ms.is_none_or(|to| at_ms < to)
    }
}

impl Access {
    /// Returns the newest audit log rows that match the filter, with IDs less than `below` if given. A page
    /// may have fewer rows than requested, or none, even though more follow; `next` is set in that case.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn search_audit_log(
        &self,
        wanted: &AuditFilter,
        below: Option<u64>,
        size: usize,
    ) -> Result<AuditPage> {
        let mut page = AuditPage {
            items: Vec::new(),
            next: None,
        };
        let mut looked_at = 0;
        let accounts = self.state.access_directory();
        let read = self.state.for_each_audit_row(below, |number, record| {
            if page.items.len() == size || looked_at == SCANNED_ROWS_MAX {
                page.next = Some(number + 1);
                return ControlFlow::Break(());
            }
            looked_at += 1;
            if wanted.matches(&record.user, &record.action, &record.target, record.at_ms) {
                page.items.push(to_audit_log_row(number, record, &accounts));
            }
            ControlFlow::Continue(())
        });
        read.map_err(table_read_error)?;
        Ok(page)
    }

    /// Writes all audit log rows that match the filter, newest first, as one line of JSON each.
    ///
    /// # Errors
    /// Reading from storage fails, or writing to `out` fails.
    pub fn export_audit(&self, wanted: &AuditFilter, out: &mut impl Write) -> io::Result<()> {
        let mut written = Ok(());
        let accounts = self.state.access_directory();
        let read = self.state.for_each_audit_row(None, |number, record| {
            if wanted.matches(&record.user, &record.action, &record.target, record.at_ms) {
                written = serde_json::to_writer(&mut *out, &to_audit_log_row(number, record, &accounts))
                    .map_err(io::Error::from)
                    .and_then(|()| out.write_all(b"\n"));
            }
            if written.is_err() {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        });
        written.and(read.map_err(io::Error::other))
    }
}

/// Converts a stored audit record into a row for display.
pub(crate) fn to_audit_log_row(number: u64, record: Record, accounts: &Directory) -> AuditLogRow {
    AuditLogRow {
        number,
        subject: record.subject_with_accounts(accounts),
        approval: record.approval_view(),
        at_ms: record.at_ms,
        at: format_date_time(record.at_ms),
        user: record.user,
        address: record.address,
        action: record.action,
        target: record.target,
        reason: record.reason,
        rules: record.rules,
        old_md5: record.old_md5.map(|md5| md5.to_string()),
        new_md5: record.new_md5.map(|md5| md5.to_string()),
        source: record.source,
        release: Some(record.release).filter(|id| *id != 0),
    }
}
