//! Backups: downloads, the status of automatic backups, and the route that r-nacos scripts use.

use std::sync::Arc;

use http::header::{CONTENT_DISPOSITION, CONTENT_TYPE, HeaderName, HeaderValue};
use http::{Response, StatusCode};
use serde::Serialize;

use crate::guard;
use crate::handler_output::HandlerOutput;
use crate::reply::{self, Reply, TEXT_PLAIN_UTF8};
use crate::response_body::ResponseBody;
use crate::routes::{Call, Route, route_table};
use domain::model::format_date_time;
use engine::clock;
use engine::error::Result;
use rnacos_service::Services;
use rnacos_service::backup::{BackupResults, BackupScope};

/// Header with the maximum size of the response, so that the client can check for free disk space first.
const MAX_BACKUP_SIZE_HEADER: HeaderName = HeaderName::from_static("x-rnacos-bytes-max");

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v3/console/rnacos/backup"  Console Users Nothing V3    backup;
    Get "/v3/console/rnacos/backups" Console Users Nothing V3    scheduled_backups;
    Get "/rnacos/backup"             Classic Open  Nothing Plain download_with_token [ConsolePort];
};

/// Downloads the entire replicated state in one file. `secrets=false` omits all secrets. `users=false` also
/// omits users, their permissions and the audit log.
fn backup(call: Call<'_>) -> Result<HandlerOutput> {
    let scope = BackupScope {
        users: call.params.flag("users")?.unwrap_or(true),
        secrets: call.params.flag("secrets")?.unwrap_or(true),
    };
    call.services.operation.backups.check_for_corruption()?;
    download(&call, scope)
}

fn download(call: &Call<'_>, scope: BackupScope) -> Result<HandlerOutput> {
    let allows_stale = call.params.flag("allowStale")?;
    let user = call.identity.name();
    let from = guard::trusted_client_ip(call.request);
    tracing::info!(target: "rnacos::audit", user, %from, secrets = scope.secrets, "backup download started");
    let services = Arc::clone(call.services);
    Ok(HandlerOutput::deferred(async move {
        let is_current = services.operation.backups.check_current(allows_stale).await?;
        Ok(backup_file_reply(services, scope, is_current))
    }))
}

fn backup_file_reply(services: Arc<Services>, scope: BackupScope, is_current: bool) -> Reply {
    let created = format_date_time(clock::wall_ms()).replace(['-', ' ', ':'], "");
    let name = format!(
        "attachment;filename=rnacos-{}-{created}.backup",
        services.node.short_cluster_id()
    );
    let bytes_max = services.operation.backups.max_backup_bytes();
    let content = ResponseBody::from_writer(move |writer| {
        let created = services.operation.backups.write(is_current, scope, writer);
        created.inspect_err(|error| tracing::warn!(%error, "backup download was aborted"))
    });
    let mut reply = Response::new(content);
    let headers = reply.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
    headers.insert(MAX_BACKUP_SIZE_HEADER, HeaderValue::from(bytes_max));
    if !is_current {
        let text = "the node had no quorum or was not ready when the backup was created; other nodes may have had newer data";
        reply::add_warning_header(headers, text);
    }
    if let Ok(name) = HeaderValue::try_from(name) {
        headers.insert(CONTENT_DISPOSITION, name);
    }
    reply
}

/// The automatic backups of a node.
#[derive(Debug, Serialize, schemars::JsonSchema)]
pub(super) struct ScheduledBackupsJson {
    node: u64,
    /// The backup schedule; null if automatic backups are disabled.
    plan: Option<BackupPlanJson>,
    last: BackupResults,
}

/// The settings of automatic backups.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct BackupPlanJson {
    dir: String,
    every_ms: u64,
    keep: usize,
}

/// Settings and results of automatic backups of this node.
fn scheduled_backups(call: Call<'_>) -> Result<HandlerOutput> {
    let plan = call
        .services
        .operation
        .backups
        .schedule()
        .map(|plan| BackupPlanJson {
            dir: plan.dir.display().to_string(),
            every_ms: plan.every.as_millis() as u64,
            keep: plan.keep,
        });
    let last = call.services.operation.backups.results();
    let node = call.services.node.id();
    call.reply(ScheduledBackupsJson { node, plan, last })
}

/// Downloads a backup through the r-nacos route. `token` must equal the backup token in the settings.
fn download_with_token(call: Call<'_>) -> Result<HandlerOutput> {
    let given = call.params.get("token").unwrap_or_default();
    if !call.services.operation.backups.is_valid_token(given) {
        let reason = "invalid backup token, or RNACOS_BACKUP_TOKEN is not set (at least 32 characters)";
        return Ok(HandlerOutput::Ready(reply::reply(
            StatusCode::INTERNAL_SERVER_ERROR,
            Some(TEXT_PLAIN_UTF8),
            reason,
        )));
    }
    let scope = BackupScope {
        users: true,
        secrets: true,
    };
    download(&call, scope)
}
