//! Health, state and metrics.

use http::StatusCode;
use http::header::HeaderValue;

use crate::console::static_files::Assets;
use crate::dialect::Dialect;
use crate::handler_output::HandlerOutput;
use crate::reply::{self, JSON, Reply, TEXT_PLAIN_UTF8, with_result_code};
use crate::routes::{Call, Policy, Route, route_table};
use engine::error::{Error, Result};
use rnacos_service::api_code::truncate_input;

use super::health::check_readiness;
use crate::extension_routes::extension_routes;
use crate::openapi::Response;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v1/cs/health"                   Classic Open     Nothing V1Config config_health [Health];
    Get "/v1/console/health/liveness"     Classic Open     Nothing V1       liveness [Liveness];
    Get "/v1/console/health/readiness"    Classic Open     Nothing V1       readiness [Readiness];
    Get "/v1/console/server/state"        Classic Open     Nothing V1       server_state [BeforeLogin];
    Get "/v1/console/server/announcement" Classic Open     Nothing V1Core   announcement;
    Get "/v3/console/server/announcement" Console Open     Nothing V3       announcement_v3;
    Get "/v1/console/server/guide"        Classic Open     Nothing V1Core   console_guide;
    Get "/v3/console/server/guide"        Console Open     Nothing V3       console_guide;
    Get "/v1/raft/metrics"                Classic Operator Nothing Plain    raft_metrics;
    Get "/openapi.json"                   Classic Open     Nothing Plain    openapi;
    Get "/actuator/health"                Classic Open     Nothing Plain    actuator_health [Health, Actuator];
    Get "/actuator/health/liveness"       Classic Open     Nothing Plain    actuator_liveness [Liveness];
    Get "/actuator/health/readiness"      Classic Open     Nothing Plain    actuator_readiness [Readiness, Actuator];
    Get "/actuator/prometheus"            Classic Open     Nothing Plain    metrics [Unthrottled];
    Get "/health"                         Classic Open     Nothing Plain    health [Health];
    Get "/metrics"                        Classic Open     Nothing Plain    metrics [Unthrottled];
};

extension_routes! {
    /// Returns `success`, or status 503 with the reason, as r-nacos does.
    Get "/rnacos/health" Classic Open Nothing Plain [Health, ConsolePort]
        checkHealth: health() => Response::Media("text/plain");

    /// Returns the metrics in the Prometheus text format, at the r-nacos-compatible path.
    Get "/rnacos/metrics" Classic Open Nothing Plain [Unthrottled, ConsolePort]
        scrapeMetrics: metrics() => Response::Media("text/plain");
}

/// `/health`: `success`, or 503 with the reason, as in r-nacos.
fn health(Call { services, .. }: Call<'_>) -> Result<HandlerOutput> {
    Ok(HandlerOutput::Ready(match services.cluster.check_health() {
        Ok(()) => reply::text("success"),
        Err(reason) => unhealthy_reply(&reason),
    }))
}

fn unhealthy_reply(reason: &str) -> Reply {
    reply::reply(
        StatusCode::SERVICE_UNAVAILABLE,
        Some(TEXT_PLAIN_UTF8),
        format!("error: {reason}"),
    )
}

/// `/v1/console/health/liveness`: succeeds if the process responds.
fn liveness(_call: Call<'_>) -> Result<HandlerOutput> {
    Ok(HandlerOutput::Ready(reply::text("OK")))
}

/// `/v1/console/health/readiness`: succeeds if this node should receive new clients.
fn readiness(call: Call<'_>) -> Result<HandlerOutput> {
    Ok(HandlerOutput::Ready(match check_readiness(&call) {
        Ok(()) => reply::text("OK"),
        Err(reason) => reply::reply(StatusCode::INTERNAL_SERVER_ERROR, Some(TEXT_PLAIN_UTF8), reason),
    }))
}

/// `/v1/cs/health`: `UP`, or `DOWN:` with the reason.
fn config_health(Call { services, .. }: Call<'_>) -> Result<HandlerOutput> {
    Ok(HandlerOutput::Ready(match services.cluster.check_health() {
        Ok(()) => reply::text("UP"),
        Err(reason) => reply::text(format!("DOWN:{reason}")),
    }))
}

/// `/actuator/health`: for probes that expect a Spring application.
fn actuator_health(Call { services, .. }: Call<'_>) -> Result<HandlerOutput> {
    Ok(HandlerOutput::Ready(actuator_reply(
        services.cluster.check_health().is_ok(),
    )))
}

fn actuator_liveness(_call: Call<'_>) -> Result<HandlerOutput> {
    Ok(HandlerOutput::Ready(actuator_reply(true)))
}

fn actuator_readiness(call: Call<'_>) -> Result<HandlerOutput> {
    Ok(HandlerOutput::Ready(actuator_reply(
        check_readiness(&call).is_ok(),
    )))
}

fn actuator_reply(is_up: bool) -> Reply {
    let (status, text) = if is_up {
        (StatusCode::OK, "UP")
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "DOWN")
    };
    reply::json_with_status(status, JSON, &serde_json::json!({ "status": text }))
}

/// The response to a probe while the node is still starting for the given reason; `None` if the route is not a probe.
pub(crate) fn startup_probe_reply(route: &Route, reason: &str) -> Option<Reply> {
    let failed = StatusCode::INTERNAL_SERVER_ERROR;
    let probe = [Policy::Liveness, Policy::Readiness, Policy::Health]
        .into_iter()
        .find(|probe| route.has(*probe))?;
    Some(match (probe, route.dialect) {
        (Policy::Liveness, Dialect::Plain) => actuator_reply(true),
        (Policy::Liveness, Dialect::V1) => reply::text("OK"),
        (Policy::Liveness, dialect) => dialect.reply("ok"),
        _ if route.has(Policy::Actuator) => actuator_reply(false),
        (Policy::Readiness, Dialect::V1) => reply::reply(failed, Some(TEXT_PLAIN_UTF8), reason.to_owned()),
        (Policy::Readiness, _) => with_result_code(failed, 30_000, "server error", reason),
        (Policy::Health, Dialect::Plain) => unhealthy_reply(reason),
        (Policy::Health, _) => reply::text(format!("DOWN:{reason}")),
        _ => return None,
    })
}

/// `/openapi.json`: a description of every route, for tools that generate clients and forms.
fn openapi(_call: Call<'_>) -> Result<HandlerOutput> {
    Ok(HandlerOutput::Ready(reply::reply(
        StatusCode::OK,
        Some(JSON),
        Assets::installed()?.openapi,
    )))
}

/// `/v1/console/server/state`: the server's version and settings.
fn server_state(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(call.services.server_state())
}

/// `/v1/raft/metrics`: Raft metrics in the r-nacos format.
fn raft_metrics(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(call.services.cluster.raft_metrics())
}

/// Returns the announcement banner that Nacos consoles show on each page. It is always empty.
fn announcement(call: Call<'_>) -> Result<HandlerOutput> {
    // The Java server rejects a language with special characters, because it uses the value in a file name.
    let language = call.params.get("language").unwrap_or_default();
    if !language
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_')
    {
        return Err(Error::Invalid("Invalid filename".to_owned()));
    }
    call.reply(())
}

/// Languages of the announcement in Nacos 3.
const LANGUAGES: [&str; 2] = ["zh-CN", "en-US"];

/// Like [`announcement`], but an unknown language returns an error with status 200.
fn announcement_v3(call: Call<'_>) -> Result<HandlerOutput> {
    let language = call.params.get("language").filter(|text| !text.is_empty());
    let Some(unknown) = language.filter(|language| !LANGUAGES.contains(language)) else {
        return announcement(call);
    };
    let message = format!("Unsupported language: {}", truncate_input(unknown));
    Ok(HandlerOutput::Ready(with_result_code(
        StatusCode::OK,
        30_000,
        &message,
        (),
    )))
}

/// The message that Nacos consoles show when they are disabled. It points to the console of this server.
fn console_guide(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply("The web console is served at / on this server.")
}

/// `/metrics`, in the text format of Prometheus.
fn metrics(Call { services, .. }: Call<'_>) -> Result<HandlerOutput> {
    const PROMETHEUS_CONTENT_TYPE: HeaderValue =
        HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
    // Reads /proc, which may block.
    Ok(HandlerOutput::blocking(services, |services| {
        match services.metrics_page() {
            Some(page) => Ok(reply::reply(StatusCode::OK, Some(PROMETHEUS_CONTENT_TYPE), page)),
            None => Err(Error::NotFound(
                "metrics are disabled (RNACOS_ENABLE_METRICS=false)".to_owned(),
            )),
        }
    }))
}
