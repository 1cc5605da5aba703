//! Deletes the old history of all configs.

use std::sync::Arc;

use crate::form;
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use engine::error::Result;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Delete "/v3/console/rnacos/configs/history" Console OperatorWrite Leader V3 trim_history;
};

fn trim_history(call: Call<'_>) -> Result<HandlerOutput> {
    let before_ms = form::parse_numeric_param(call.params.required("beforeMs")?, "long")?;
    let mut caller = call.caller();
    caller.release_options.is_dry_run = call.params.flag("dryRun")?.unwrap_or(false);

    let services = Arc::clone(call.services);
    call.reply_async(async move { services.configs.history_trimmer.trim(before_ms, &caller).await })
}
