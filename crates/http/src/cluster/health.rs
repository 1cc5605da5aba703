//! `/v2/console/health`.

use http::StatusCode;
use http::header::USER_AGENT;

use crate::handler_output::HandlerOutput;
use crate::reply::{with_reason, with_result_code};
use crate::routes::{Call, Route, route_table};
use domain::model::Reason;
use engine::error::Result;
use rnacos_service::status::Probe;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v2/console/health/liveness"  Classic Open Nothing V2 liveness [Liveness];
    Get "/v2/console/health/readiness" Classic Open Nothing V2 readiness [Readiness];
};

/// Succeeds if the process responds.
pub(super) fn liveness(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply("ok")
}

/// Succeeds if this node should receive new clients.
pub(super) fn readiness(call: Call<'_>) -> Result<HandlerOutput> {
    match check_readiness(&call) {
        Ok(()) => call.reply("ok"),
        Err(text) => {
            let reply = with_result_code(StatusCode::INTERNAL_SERVER_ERROR, 30_000, "server error", text);
            let reason = (!call.services.cluster.has_leader()).then_some(Reason::NoLeader);
            Ok(HandlerOutput::Ready(with_reason(reply, reason)))
        }
    }
}

/// The check used by all `readiness` routes. The error tells operators why the node is not ready.
pub(super) fn check_readiness(call: &Call<'_>) -> std::result::Result<(), String> {
    let agent = call.request.headers.get(USER_AGENT);
    let is_kubelet = agent.is_some_and(|agent| agent.as_bytes().starts_with(b"kube-probe/"));
    call.services.check_probe(match call.params.get("probe") {
        Some("health") => Probe::Health,
        Some("pod") => Probe::Pod,
        _ if is_kubelet => Probe::Pod,
        _ => Probe::LoadBalancer,
    })
}
