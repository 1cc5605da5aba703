//! Routes for the rate and connection limits that operators set for clients.

use std::sync::Arc;

use crate::form;
use crate::handler_output::HandlerOutput;
use crate::reply::add_warning_header;
use crate::routes::{Call, Route, route_table};
use domain::api::clients::{CreatedLimitJson, NumberedLimit};
use engine::clock;
use engine::error::{Error, Result};
use rnacos_service::clients::limits::Limit;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v3/console/rnacos/limits" Console Operator      Log V3 list [Unthrottled];
    Post   "/v3/console/rnacos/limits" Console OperatorWrite Leader V3 add [Unthrottled];
    Delete "/v3/console/rnacos/limits" Console OperatorWrite Leader V3 remove [Unthrottled];
};

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let all = call.services.clients.limits.all().into_iter();
    call.reply(Vec::from_iter(
        all.map(|(number, limit)| NumberedLimit { number, limit }),
    ))
}

/// Adds a client rate or connection limit. Parameters: `address`, `user`, `requests`, `writes`,
/// `connections`, `observe`, and `seconds` until it expires.
fn add(call: Call<'_>) -> Result<HandlerOutput> {
    let text = |name| call.params.get(name).unwrap_or_default().trim().to_owned();
    let figure = |name| {
        let wrong = |_| Error::Invalid(format!("{name} must be an integer from 0 to {}", u32::MAX));
        call.params.number::<u32>(name, "int").map_err(wrong)
    };
    let seconds = figure("seconds")?;
    if seconds == Some(0) {
        return Err(Error::Invalid(
            "the duration of a client limit must be at least 1 second".to_owned(),
        ));
    }
    let limit = Limit {
        address: text("address"),
        user: text("user"),
        requests: figure("requests")?,
        writes: figure("writes")?,
        connections: figure("connections")?,
        observes: call.params.flag("observe")?.unwrap_or(false),
        until_ms: seconds.map(|seconds| clock::wall_ms() + i64::from(seconds) * 1_000),
    };
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let dialect = call.route.dialect;
    Ok(HandlerOutput::deferred(async move {
        let limits = &services.clients.limits;
        let warning = limits.user_warning(&limit);
        let number = limits.add(limit, &caller).await?;
        let mut reply = dialect.reply(CreatedLimitJson { number });
        if let Some(warning) = warning {
            add_warning_header(reply.headers_mut(), warning);
        }
        Ok(reply)
    }))
}

fn remove(call: Call<'_>) -> Result<HandlerOutput> {
    let number = form::parse_numeric_param(call.params.required("number")?, "int")?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move { services.clients.limits.remove(number, &caller).await },
        true,
    )
}
