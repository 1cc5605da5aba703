//! The audit log and the activity feed.

use serde::{Deserialize, Serialize};

use super::parameters::client_parameters;
use crate::config::ApprovalView;
use crate::kinds::AuditSubject;
use crate::proposal::Rule;

/// A row of the audit log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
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
    /// The parts of `target`. Programs should read these instead of parsing the text.
    #[serde(skip_deserializing)]
    pub subject: AuditSubject,
    /// Reason for a config change, as given by its author. The server adds words about an emergency and the approvers,
    /// but so can any author: programs must read the fields instead.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// The approvers and the emergency flag.
    #[serde(flatten)]
    pub approval: ApprovalView,
    /// For a change of approval rules: all rules that the namespace has after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rules: Option<Vec<Rule>>,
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
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "AuditPage")]
pub struct AuditPage<Row = AuditLogRow> {
    /// The audit log rows on this page.
    pub items: Vec<Row>,
    /// Cursor for the next page, which starts below this row ID; `None` if there are no more rows.
    pub next: Option<u64>,
}

/// A page of changes, newest first.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ActivityPage")]
pub struct ActivityPage<Entry> {
    /// The changes on this page.
    pub items: Vec<Entry>,
    /// Cursor for the next page, which starts below this audit log row ID; `None` if there are no more rows.
    pub next: Option<u64>,
}

client_parameters! {
    /// Selects entries of the audit log.
    #[derive(Default)]
    pub struct AuditFilterParams {
        /// Filters audit log entries by user name.
        Optional user "user": String,
        /// Returns only audit log entries whose action contains this text.
        Optional action "action": String,
        /// Returns only audit log entries whose target contains this text.
        Optional target "target": String,
        /// Start of the time range, as Unix time in milliseconds.
        Optional from_ms "fromMs": Option<i64>,
        /// End of the time range, as Unix time in milliseconds.
        Optional to_ms "toMs": Option<i64>,
    }

    /// Selects entries of the activity feed.
    #[derive(Default)]
    pub struct ActivityFilterParams {
        ..audit: AuditFilterParams,
        /// Returns only audit log entries that contain this text.
        Optional part "part": String,
        /// Returns only audit log entries in this namespace.
        Optional namespace_id "namespaceId": String,
        /// Comma-separated values of `StoredKind`.
        Optional kind "kind": Vec<String>,
        /// Returns only audit log entries about the resource with this name.
        Optional name "name": String,
        /// Filters audit log entries by release ID.
        Optional release "release": Option<u64>,
        /// Only emergency changes.
        Optional emergency "emergency": bool,
    }

    /// Selects a page of entries.
    pub struct CursorParams {
        /// Pagination cursor: the value of `next` in the previous page.
        Optional below "below": Option<u64>,
        /// Number of entries per page. The default is 100, and the maximum is 1000.
        Optional page_size "pageSize": Option<u64>,
    }

    /// A search in the audit log.
    pub struct AuditSearchParams {
        ..filter: AuditFilterParams,
        ..cursor: CursorParams,
    }

    /// A search in the activity feed.
    pub struct ActivitySearchParams {
        ..filter: ActivityFilterParams,
        ..cursor: CursorParams,
    }
}
