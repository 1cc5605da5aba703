//! `/v3/console/rnacos/audit`: the audit log, and `/activity`: the part of it that a user may read.

use std::sync::Arc;

use crate::extension_routes::extension_routes;
use crate::handler_output::HandlerOutput;
use crate::openapi::json_lines;
use crate::reply;
use crate::routes::Call;
use domain::api::audit::{
    ActivityFilterParams, ActivitySearchParams, AuditFilterParams, AuditSearchParams, CursorParams,
};
use domain::model::NamespaceId;
use engine::error::{Error, Result};
use rnacos_service::access::audit::{AuditFilter, AuditLogRow, AuditPage};
use rnacos_service::activity::{ActivityEntry, ActivityFilter, ActivityPage};
use rnacos_service::search_pattern::SearchPattern;

/// Default number of audit log entries per page.
const PAGE_SIZE: u64 = 100;
const PAGE_SIZE_MAX: u64 = 1_000;

extension_routes! {
    /// Searches the part of the audit log that the user may read.
    Get "/v3/console/rnacos/activity" Console Checked Log V3
        searchActivity: search_activity(ActivitySearchParams) -> ActivityPage;

    /// Exports all matching audit log entries that the user may read.
    Get "/v3/console/rnacos/activity/export" Console Checked Log V3 [Copies]
        exportActivity: export_activity(ActivityFilterParams) => json_lines::<ActivityEntry>();

    /// Searches the audit log, newest entries first.
    Get "/v3/console/rnacos/audit" Console Users Log V3
        searchAuditLog: search(AuditSearchParams) -> AuditPage;

    /// Exports all matching entries of the audit log.
    Get "/v3/console/rnacos/audit/export" Console Users Log V3 [Copies]
        exportAuditLog: export(AuditFilterParams) => json_lines::<AuditLogRow>();
}

fn search(call: Call<'_>, params: AuditSearchParams) -> Result<HandlerOutput> {
    let wanted = audit_filter(params.filter)?;
    let below = params.cursor.below;
    let size = page_size(&params.cursor);
    call.reply_expensive_read(move |services| services.access.search_audit_log(&wanted, below, size))
}

fn page_size(cursor: &CursorParams) -> usize {
    let size = cursor.page_size.unwrap_or(PAGE_SIZE);
    usize::try_from(size.clamp(1, PAGE_SIZE_MAX)).unwrap_or(1)
}

fn search_activity(call: Call<'_>, params: ActivitySearchParams) -> Result<HandlerOutput> {
    let wanted = activity_filter(params.filter)?;
    let below = params.cursor.below;
    let size = page_size(&params.cursor);
    let permissions = call.permissions();
    call.reply_expensive_read(move |services| services.activity_feed(&permissions, &wanted, below, size))
}

fn export_activity(call: Call<'_>, params: ActivityFilterParams) -> Result<HandlerOutput> {
    let wanted = activity_filter(params)?;
    let permissions = call.permissions();
    let services = Arc::clone(call.services);
    call.reply_export(move || {
        reply::json_lines(move |writer| services.export_activity(&permissions, &wanted, writer))
    })
}

fn activity_filter(params: ActivityFilterParams) -> Result<ActivityFilter> {
    let given = |text: String| Some(text).filter(|text| !text.is_empty());
    let kinds = params.kind.into_iter().map(|name| {
        serde_json::from_value(name.as_str().into())
            .map_err(|_unknown| Error::Invalid(format!("unknown resource kind '{name:.64}'")))
    });
    Ok(ActivityFilter {
        audit: audit_filter(params.audit)?,
        search: SearchPattern::substring(&params.part)?,
        namespace: given(params.namespace_id).as_deref().map(NamespaceId::new),
        kinds: kinds.collect::<Result<_>>()?,
        name: given(params.name),
        release: params.release,
        only_emergencies: params.emergency,
    })
}

fn export(call: Call<'_>, params: AuditFilterParams) -> Result<HandlerOutput> {
    let wanted = audit_filter(params)?;
    let services = Arc::clone(call.services);
    call.reply_export(move || reply::json_lines(move |writer| services.access.export_audit(&wanted, writer)))
}

fn audit_filter(params: AuditFilterParams) -> Result<AuditFilter> {
    Ok(AuditFilter {
        user: params.user,
        action: SearchPattern::substring(&params.action)?,
        target: SearchPattern::substring(&params.target)?,
        from_ms: params.from_ms,
        to_ms: params.to_ms,
    })
}
