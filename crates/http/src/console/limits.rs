//! Routes for the rate and connection limits that operators set for clients.

use std::sync::Arc;

use crate::extension_routes::{Context, extension_routes};
use crate::form::parse_optional_number;
use crate::handler_output::HandlerOutput;
use crate::reply::add_warning_header;
use crate::routes::Call;
use domain::api::clients::{CreateLimitParams, CreatedLimitJson, LimitParams, NumberedLimit};
use engine::clock;
use engine::error::{Error, Result};
use rnacos_service::clients::limits::Limit;

extension_routes! {
    /// Lists the rate and connection limits for clients.
    Get "/v3/console/rnacos/limits" Console Operator Log V3 [Unthrottled]
        listLimits: list() -> Vec<NumberedLimit>;

    /// Adds a rate or connection limit for clients.
    Post "/v3/console/rnacos/limits" Console OperatorWrite Leader V3 [Unthrottled]
        createLimit: add(CreateLimitParams) -> CreatedLimitJson;

    /// Removes a client rate or connection limit.
    Delete "/v3/console/rnacos/limits" Console OperatorWrite Leader V3 [Unthrottled]
        deleteLimit: async remove(LimitParams) -> bool;
}

fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let all = call.services.clients.limits.all().into_iter();
    call.reply(Vec::from_iter(
        all.map(|(number, limit)| NumberedLimit { number, limit }),
    ))
}

fn add(call: Call<'_>, params: CreateLimitParams) -> Result<HandlerOutput> {
    let seconds = parse_figure("seconds", params.seconds.as_deref())?;
    if seconds == Some(0) {
        return Err(Error::Invalid(
            "the duration of a client limit must be at least 1 second".to_owned(),
        ));
    }
    let limit = Limit {
        address: params.address.trim().to_owned(),
        user: params.user.trim().to_owned(),
        requests: parse_figure("requests", params.requests.as_deref())?,
        writes: parse_figure("writes", params.writes.as_deref())?,
        connections: parse_figure("connections", params.connections.as_deref())?,
        observes: params.observe,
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

fn parse_figure(name: &str, text: Option<&str>) -> Result<Option<u32>> {
    parse_optional_number(text.unwrap_or_default(), "int")
        .map_err(|_| Error::Invalid(format!("{name} must be an integer from 0 to {}", u32::MAX)))
}

async fn remove(Context { services, caller }: Context, params: LimitParams) -> Result<bool> {
    services.clients.limits.remove(params.number, &caller).await?;
    Ok(true)
}
