//! Backups: downloads, the status of automatic backups, and the route that r-nacos scripts use.

use std::sync::Arc;

use http::StatusCode;
use http::header::{CONTENT_DISPOSITION, CONTENT_TYPE, HeaderName, HeaderValue};
use serde::Serialize;

use crate::extension_routes::{extension_routes, parameters};
use crate::guard;
use crate::handler_output::HandlerOutput;
use crate::openapi::Response;
use crate::reply::{self, Reply, TEXT_PLAIN_UTF8};
use crate::response_body::ResponseBody;
use crate::routes::Call;
use domain::model::format_date_time;
use engine::clock;
use engine::error::Result;
use rnacos_service::Services;
use rnacos_service::backup::{BackupResults, BackupScope};

/// Header with the maximum size of the response, so that the client can check for free disk space first.
const MAX_BACKUP_SIZE_HEADER: HeaderName = HeaderName::from_static("x-rnacos-bytes-max");

extension_routes! {
    /// Downloads a backup.
    Get "/v3/console/rnacos/backup" Console Users Nothing V3
        downloadBackup: backup(BackupParams) => Response::Media("application/octet-stream");

    /// Returns the settings and results of the automatic backups of this node.
    Get "/v3/console/rnacos/backups" Console Users Nothing V3
        getScheduledBackups: scheduled_backups() -> ScheduledBackupsJson;

    /// Downloads a backup, as in r-nacos.
    Get "/rnacos/backup" Classic Open Nothing Plain [ConsolePort]
        downloadBackupWithToken: download_with_token(TokenBackupParams) => Response::Media("application/octet-stream");
}

parameters! {
    struct BackupParams {
        /// Set to `false` to omit all secrets from the backup.
        Optional secrets "secrets": Option<bool>,
        /// Set to `false` to omit users, their permissions and the audit log.
        Optional users "users": Option<bool>,
        /// Set to `true` to get a backup even if no quorum confirms that the node has all changes.
        Optional allow_stale "allowStale": Option<bool>,
    }

    struct TokenBackupParams {
        /// The value of `RNACOS_BACKUP_TOKEN`.
        Required token "token": Option<String>,
        /// Set to `true` to get a backup even if no quorum confirms that the node has all changes.
        Optional allow_stale "allowStale": Option<bool>,
    }
}

fn backup(call: Call<'_>, params: BackupParams) -> Result<HandlerOutput> {
    let scope = BackupScope {
        users: params.users.unwrap_or(true),
        secrets: params.secrets.unwrap_or(true),
    };
    call.services.operation.backups.check_for_corruption()?;
    download(&call, scope, params.allow_stale)
}

fn download(call: &Call<'_>, scope: BackupScope, allows_stale: Option<bool>) -> Result<HandlerOutput> {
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
    let mut reply = Reply::new(content);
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
struct ScheduledBackupsJson {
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

fn download_with_token(call: Call<'_>, params: TokenBackupParams) -> Result<HandlerOutput> {
    let given = params.token.as_deref().unwrap_or_default();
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
    download(&call, scope, params.allow_stale)
}
