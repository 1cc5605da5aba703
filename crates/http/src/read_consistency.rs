//! Decides how up to date this node's state must be for a request.

use std::pin::Pin;

use super::form::Params;
use super::request::Request;
use super::routes::{Call, Policy, RequiredData, Route, RouteAccess, Verb};
use super::{guard, request_names};
use engine::error::Result;
use rnacos_service::Services;
use settings::Consistency;

/// Parameters that turn a `/v1/cs/configs` request into a bulk operation, which depends on this node's local
/// state.
const BULK_PARAMETERS: [&str; 4] = ["import", "clone", "delType", "beta"];

/// A proxy sets this header to `true` if it tries another node after a 503.
const FAILOVER_HEADER: &str = "x-rnacos-failover";

/// True for the requests that a node accepts while it serves no applications: probes, administration and backups.
pub(super) fn is_for_operators(route: &Route, user_agent: Option<&str>) -> bool {
    if route.has(Policy::BindsClient) {
        // The command line sends no user agent, unlike the SDKs.
        return user_agent.is_none_or(|agent| agent.starts_with("Mozilla/") || agent.starts_with("curl/"));
    }
    is_administration(route)
}

fn is_administration(route: &Route) -> bool {
    let is_for_administrators = matches!(
        route.access,
        RouteAccess::Open | RouteAccess::Operator | RouteAccess::OperatorWrite | RouteAccess::Users
    );
    is_for_administrators && route.required_data == RequiredData::Nothing
}

/// Waits briefly until this node has the state by which the request is authorized and handled.
///
/// # Errors
/// The node is still starting.
pub(super) async fn wait_for_required_state(
    services: &Services,
    route: &Route,
    request: &Request,
    params: Option<&Params<'_>>,
) -> Result<()> {
    let readiness = &services.cluster.readiness;
    if params.is_some_and(|params| is_served_while_stale(route, request, params)) {
        return services.cluster.wait_until_configs_are_served().await;
    }
    if matches!(route.required_data, RequiredData::Log | RequiredData::Leader) {
        return readiness.wait_until_state_readable().await;
    }
    if readiness.has_loaded_state() || is_served_without_state(services, route, request) {
        return Ok(());
    }
    readiness.wait_until_loaded().await
}

/// True for a read of a config by an application that has not asked for a refusal. Some SDKs never retry, and take an
/// error for an empty config.
fn is_served_while_stale(route: &Route, request: &Request, params: &Params<'_>) -> bool {
    if !route.has(Policy::ServesConfigs) {
        return false;
    }
    let is_for_tools = route.access == RouteAccess::ConfigReadOrList && request_names::is_admin_read(params);
    let has_consistency = params.get("consistency").and_then(Consistency::parse).is_some();
    !is_for_tools && !has_consistency && request.header(FAILOVER_HEADER) != Some("true")
}

/// True for probes, metrics, and the administration by a command on this node's machine.
fn is_served_without_state(services: &Services, route: &Route, request: &Request) -> bool {
    let is_monitoring =
        route.is_probe() || (route.access == RouteAccess::Open && route.has(Policy::Unthrottled));
    is_monitoring || (is_administration(route) && guard::has_local_token(services, request))
}

/// The wait that a request needs before its handler runs, if any.
pub(super) fn precondition<'a>(
    call: &Call<'a>,
) -> Option<Pin<Box<dyn Future<Output = Result<()>> + Send + 'a>>> {
    let services = call.services;
    let route = call.route;
    if let Err(lagging) = check_not_lagging(call) {
        return Some(Box::pin(std::future::ready(Err(lagging))));
    }
    if needs_linearizable_read(call) {
        return Some(Box::pin(services.configs.catch_up()));
    }
    // The handler of a heartbeat asks for the failover, after it has counted the heartbeat.
    if !allows_failover(call) || is_heartbeat(call) {
        return None;
    }
    // The client's last read may have reached another node, so only a linearizable one cannot go back in time.
    let reads_log = (route.method, route.required_data) == (Verb::Get, RequiredData::Log);
    Some(Box::pin(services.cluster.check_current(reads_log)))
}

/// True if a proxy sends the request to another node after a 503.
pub(crate) fn allows_failover(call: &Call<'_>) -> bool {
    call.request.header(FAILOVER_HEADER) == Some("true")
}

/// True for the heartbeat of an instance, in any API version.
pub(crate) fn is_heartbeat(call: &Call<'_>) -> bool {
    call.route.has(Policy::Heartbeat)
        || (call.route.has(Policy::HeartbeatByFlag) && call.params.flag("heartBeat") == Ok(Some(true)))
}

/// Rejects reads of the replicated state on a lagging node, unless the client accepts stale data.
fn check_not_lagging(call: &Call<'_>) -> Result<()> {
    let readiness = &call.services.cluster.readiness;
    if call.route.required_data != RequiredData::Log
        || !readiness.is_lagging()
        || requested_consistency(call) == Some(Consistency::Local)
        || is_served_while_stale(call.route, call.request, &call.params)
    {
        return Ok(());
    }
    readiness.check_not_lagging()
}

/// True if this node must catch up with the leader before the handler runs: for a linearizable read, and for
/// a write that first compares its input with the stored data. On stale state, such a write could succeed as
/// a no-op.
fn needs_linearizable_read(call: &Call<'_>) -> bool {
    let route = call.route;
    match (route.method, route.required_data) {
        (Verb::Get, needs) => {
            (needs != RequiredData::Nothing || route.access == RouteAccess::Users)
                && requested_consistency(call) == Some(Consistency::Linearizable)
        }
        (_, RequiredData::Leader) => true,
        _ => {
            route.has(Policy::BulkByFlag)
                && BULK_PARAMETERS.iter().any(|name| {
                    call.params
                        .get(name)
                        .is_some_and(|value| !["", "false"].contains(&value))
                })
        }
    }
}

pub(crate) fn requested_consistency(call: &Call<'_>) -> Option<Consistency> {
    call.params.get("consistency").and_then(Consistency::parse)
}
