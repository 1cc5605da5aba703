//! `rnacos changes`

use http::Method;

use serde::Deserialize;
use serde_json::Value;

use crate::arguments::ChangesCommand;
use crate::output::{format_count, parse_response, warn};
use crate::{CommandResult, Context, Output};
use client::Reason;
use domain::model::format_date_time;
use engine::clock;
use engine::settings::Settings;

/// API path of the audit log, which only administrators may read.
const AUDIT_API_PATH: &str = "/v3/console/rnacos/audit";
/// API path of the part of the audit log that the user has permission to read.
const ACTIVITY_API_PATH: &str = "/v3/console/rnacos/activity";

/// One page of the audit log.
#[derive(Default, Deserialize)]
#[serde(default)]
struct AuditPage {
    /// The records stay JSON values, because `--json` prints them unchanged.
    items: Vec<Value>,
    /// Cursor of the next page; `None` on the last page.
    next: Option<u64>,
}

/// The fields of an audit record that the table shows.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct AuditRecord {
    at_ms: i64,
    user: String,
    address: String,
    action: String,
    target: String,
}

/// Shows who changed what.
pub(super) async fn run(command: &ChangesCommand, settings: &Settings) -> CommandResult {
    let mut context = Context::read_only(&command.server, settings)?;
    let since_ms = i64::try_from(command.since.as_millis()).unwrap_or(i64::MAX);
    let from_ms = clock::wall_ms().saturating_sub(since_ms).to_string();
    let mut items = Vec::new();
    let mut cursor = String::new();
    let mut path = AUDIT_API_PATH;
    loop {
        let params = [
            ("fromMs", from_ms.as_str()),
            ("target", command.of.as_str()),
            ("user", command.by.as_str()),
            ("pageSize", "1000"),
            ("below", &cursor),
        ];
        let response = match context.client.request_extension(Method::GET, path, &params).await {
            Err(error) if path == AUDIT_API_PATH && error.reason() == Some(Reason::PermissionDenied) => {
                path = ACTIVITY_API_PATH;
                warn("you are not an administrator, so only changes within your permissions are shown");
                continue;
            }
            response => response?,
        };
        let page: AuditPage = parse_response(&response)?;
        items.extend(page.items);
        // A page may contain fewer rows than requested, so more pages are read until the maximum number of rows is
        // reached.
        match page.next {
            Some(next) if items.len() <= command.limit => cursor = next.to_string(),
            _ => break,
        }
    }
    if items.len() > command.limit {
        items.truncate(command.limit);
        warn(format_args!(
            "showing only the latest {}; increase --limit, or filter with --since, --of or --by",
            format_count(command.limit, "change")
        ));
    }

    let mut rows = Vec::new();
    for item in &items {
        let record: AuditRecord = parse_response(item)?;
        let author = if record.user.is_empty() {
            record.address
        } else {
            record.user
        };
        rows.push([
            format_date_time(record.at_ms),
            author,
            record.action,
            record.target,
        ]);
    }
    Ok(Output::table(
        context.json,
        &items,
        ["WHEN (UTC)", "WHO", "WHAT", "TO WHAT"],
        &rows,
    ))
}
