//! `/v3/console/rnacos/audit`: the audit log, and `/activity`: the part of it that a user may read.

use std::sync::Arc;

use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::reply;
use crate::routes::{Call, Route, route_table};
use domain::model::NamespaceId;
use engine::error::{Error, Result};
use rnacos_service::access::audit::AuditFilter;
use rnacos_service::activity::ActivityFilter;
use rnacos_service::search_pattern::SearchPattern;

/// Default number of audit log entries per page.
const PAGE_SIZE: u64 = 100;
const PAGE_SIZE_MAX: u64 = 1_000;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v3/console/rnacos/activity"        Console Checked Log V3 search_activity;
    Get "/v3/console/rnacos/activity/export" Console Checked Log V3 export_activity [Copies];
    Get "/v3/console/rnacos/audit"           Console Users   Log V3 search;
    Get "/v3/console/rnacos/audit/export"    Console Users   Log V3 export [Copies];
};

fn search(call: Call<'_>) -> Result<HandlerOutput> {
    let wanted = audit_filter(&call.params)?;
    let (below, size) = parse_page_params(&call.params)?;
    call.reply_expensive_read(move |services| services.access.search_audit_log(&wanted, below, size))
}

/// Parses the page cursor (an exclusive upper bound for audit entry IDs) and the page size.
fn parse_page_params(params: &Params<'_>) -> Result<(Option<u64>, usize)> {
    let size = params.number("pageSize", "long")?.unwrap_or(PAGE_SIZE);
    let size = usize::try_from(size.clamp(1, PAGE_SIZE_MAX)).unwrap_or(1);
    Ok((params.number("below", "long")?, size))
}

fn search_activity(call: Call<'_>) -> Result<HandlerOutput> {
    let wanted = activity_filter(&call.params)?;
    let (below, size) = parse_page_params(&call.params)?;
    let permissions = call.permissions();
    call.reply_expensive_read(move |services| services.activity_feed(&permissions, &wanted, below, size))
}

fn export_activity(call: Call<'_>) -> Result<HandlerOutput> {
    let wanted = activity_filter(&call.params)?;
    let permissions = call.permissions();
    let services = Arc::clone(call.services);
    call.reply_export(move || {
        reply::json_lines(move |writer| services.export_activity(&permissions, &wanted, writer))
    })
}

fn activity_filter(params: &Params<'_>) -> Result<ActivityFilter> {
    let given = |name| params.get(name).filter(|text| !text.is_empty());
    let kinds = params.list_elements("kind").into_iter().map(|name| {
        serde_json::from_value(name.as_str().into())
            .map_err(|_unknown| Error::Invalid(format!("unknown resource kind '{name:.64}'")))
    });
    Ok(ActivityFilter {
        audit: audit_filter(params)?,
        search: SearchPattern::substring(given("part").unwrap_or_default())?,
        namespace: given("namespaceId").map(NamespaceId::new),
        kinds: kinds.collect::<Result<_>>()?,
        name: given("name").map(str::to_owned),
        release: params.number("release", "long")?,
        only_emergencies: params.flag("emergency")?.unwrap_or(false),
    })
}

/// Exports all matching audit log entries as JSON Lines.
fn export(call: Call<'_>) -> Result<HandlerOutput> {
    let wanted = audit_filter(&call.params)?;
    let services = Arc::clone(call.services);
    call.reply_export(move || reply::json_lines(move |writer| services.access.export_audit(&wanted, writer)))
}

fn audit_filter(params: &Params<'_>) -> Result<AuditFilter> {
    let text = |name| params.get(name).unwrap_or_default();
    Ok(AuditFilter {
        user: text("user").to_owned(),
        action: SearchPattern::substring(text("action"))?,
        target: SearchPattern::substring(text("target"))?,
        from_ms: params.number("fromMs", "long")?,
        to_ms: params.number("toMs", "long")?,
    })
}
