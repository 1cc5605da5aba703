//! `rnacos changes`

use http::Method;

use serde_json::Value;

use crate::arguments::ChangesCommand;
use crate::output::{format_count, parse_response, text_or_dash, warn};
use crate::{CommandResult, Context, Output, approval_column};
use client::Reason;
use domain::api::audit::{
    ActivityFilterParams, ActivityPage, ActivitySearchParams, AuditFilterParams, AuditLogRow, AuditPage,
    CursorParams,
};
use domain::kinds::{Action, AuditNote, AuditSubject};
use domain::model::{NamespaceId, format_date_time};
use engine::clock;
use settings::Settings;

/// API path of the audit log, which only administrators may read.
const AUDIT_API_PATH: &str = "/v3/console/rnacos/audit";
/// API path of the part of the audit log that the user has permission to read.
const ACTIVITY_API_PATH: &str = "/v3/console/rnacos/activity";

/// Shows who changed what.
pub(super) async fn run(command: &ChangesCommand, settings: &Settings) -> CommandResult {
    let namespace = command.namespace.as_deref();
    let mut context = Context::read_only(&command.server, settings)?
        .check_namespaces(namespace.as_slice())
        .await?;
    let since_ms = i64::try_from(command.since.as_millis()).unwrap_or(i64::MAX);
    let from_ms = clock::wall_ms().saturating_sub(since_ms);
    let mut items = Vec::new();
    let mut below = None;
    // Only the activity feed can filter by namespace.
    let mut path = namespace.map_or(AUDIT_API_PATH, |_| ACTIVITY_API_PATH);
    let namespace = namespace.map(|id| NamespaceId::new(id).as_public_str().to_owned());
    loop {
        let audit = AuditFilterParams {
            from_ms: Some(from_ms),
            target: command.of.clone(),
            user: command.by.clone(),
            ..AuditFilterParams::default()
        };
        // The route of the audit log ignores the additional filters of the activity feed.
        let params = ActivitySearchParams {
            filter: ActivityFilterParams {
                audit,
                namespace_id: namespace.clone().unwrap_or_default(),
                ..ActivityFilterParams::default()
            },
            cursor: CursorParams {
                below,
                page_size: Some(1_000),
            },
        };
        let response = match context.client.request_typed(Method::GET, path, &params).await {
            Err(error) if path == AUDIT_API_PATH && error.reason() == Some(Reason::PermissionDenied) => {
                path = ACTIVITY_API_PATH;
                warn("you are not an administrator, so only changes within your permissions are shown");
                continue;
            }
            response => response?,
        };
        // The rows stay JSON values, because `--json` prints them unchanged.
        let (rows, next) = if path == AUDIT_API_PATH {
            let page: AuditPage<Value> = parse_response(&response)?;
            (page.items, page.next)
        } else {
            let page: ActivityPage<Value> = parse_response(&response)?;
            (page.items, page.next)
        };
        items.extend(rows);
        // A page may contain fewer rows than requested, so more pages are read until the maximum number of rows is
        // reached.
        match next {
            Some(next) if items.len() <= command.limit => below = Some(next),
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
    let mut approvals = Vec::new();
    for item in &items {
        let record: AuditLogRow = parse_response(item)?;
        let action = describe_action(&record).to_owned();
        approvals.push(approval_column::cell(
            &record.approval.approval,
            record.rules.as_deref(),
        ));
        let author = if record.user.is_empty() {
            record.address
        } else {
            record.user
        };
        rows.push([
            format_date_time(record.at_ms),
            author,
            action,
            record.target,
            record.release.map_or_else(|| "-".to_owned(), |id| id.to_string()),
            text_or_dash(record.approval.reason(&record.reason)),
        ]);
    }
    let output = Output::table(
        context.json,
        &items,
        ["WHEN (UTC)", "WHO", "WHAT", "TO WHAT", "RELEASE", "REASON"],
        &rows,
    );
    let namespaces = items.iter().map(|item| item["subject"]["namespaceId"].as_str());
    let output = context.with_namespace_names(output, namespaces).await?;
    Ok(approval_column::append(output, context.json, &approvals))
}

/// The action of a row. The audit log records the end of a gray release as a removal, although the config remains.
fn describe_action(record: &AuditLogRow) -> &str {
    if record.action != Action::ConfigRemove.name() {
        return &record.action;
    }

    let subject = AuditSubject::from_audit_row(Action::ConfigRemove, &record.target);
    let is_gray = |note: &AuditNote| matches!(note, AuditNote::GrayVersion { .. });
    if subject.notes.iter().any(is_gray) {
        "gray.end"
    } else {
        &record.action
    }
}
