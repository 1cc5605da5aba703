//! Searches and exports the audit log.

use std::io::{self, Write};
use std::ops::ControlFlow;

use serde::Serialize;

use super::Access;
use crate::base::error_mapping::table_read_error;
use crate::search_pattern::SearchPattern;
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

/// A row of the audit log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AuditLogRow {
    /// ID of the audit log row; increases with each change.
    pub number: u64,
    /// Time of the change, as Unix time in milliseconds.
    pub at_ms: i64,
    /// Time of the change as a human-readable string, in UTC.
    pub at: String,
    /// The user who made the change.
    pub user: String,
    /// Address that the request came from.
    pub address: String,
    /// The kind of operation that was performed.
    pub action: String,
    /// The object that was changed.
    pub target: String,
    /// Reason for a config change, as given by its author.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// MD5 of the config content before the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_md5: Option<String>,
    /// MD5 of the config content after the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_md5: Option<String>,
    /// Authentication source of the user: `ldap`, or the URL of an identity provider. Empty for local users and
    /// anonymous requests.
    pub source: String,
    /// ID of the release that made the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<u64>,
}

/// A page of audit log rows, newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct AuditPage {
    /// The audit log rows on this page.
    pub items: Vec<AuditLogRow>,
    /// Cursor for the next page, which starts below this row ID; `None` if there are no more rows.
    pub next: Option<u64>,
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
        let mut page = AuditPage::default();
        let mut looked_at = 0;
        let read = self.state.for_each_audit_row(below, |number, record| {
            if page.items.len() == size || looked_at == SCANNED_ROWS_MAX {
                page.next = Some(number + 1);
                return ControlFlow::Break(());
            }
            looked_at += 1;
            if wanted.matches(&record.user, &record.action, &record.target, record.at_ms) {
                page.items.push(to_audit_log_row(number, record));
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
        let read = self.state.for_each_audit_row(None, |number, record| {
            if wanted.matches(&record.user, &record.action, &record.target, record.at_ms) {
                written = serde_json::to_writer(&mut *out, &to_audit_log_row(number, record))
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
pub(crate) fn to_audit_log_row(number: u64, record: Record) -> AuditLogRow {
    AuditLogRow {
        number,
        at_ms: record.at_ms,
        at: format_date_time(record.at_ms),
        user: record.user,
        address: record.address,
        action: record.action,
        target: record.target,
        reason: record.reason,
        old_md5: record.old_md5.map(|md5| md5.to_string()),
        new_md5: record.new_md5.map(|md5| md5.to_string()),
        source: record.source,
        release: Some(record.release).filter(|id| *id != 0),
    }
}
