//! Simulates clients that subscribe to MCP servers. Each client polls for its MCP server every ten seconds.

use std::borrow::Cow;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use harness::grpc::{SdkClient, grpc_address, ignore_pushes, parse_success, wait_for_grpc_ports};
use harness::load::resolve_addresses;
use harness::load::results::{Latency, latency_histogram, record_latency};
use harness::procfs;
use hdrhistogram::Histogram;
use proto::nacos::Json;
use proto::nacos::ai::{
    QueryMcpServerRequest, QueryMcpServerResponse, ReleaseMcpServerRequest, ReleaseMcpServerResponse,
};
use serde::Serialize;
use serde_json::{json, value::to_raw_value};
use tokio::task::JoinSet;
use tokio::time::{Instant, interval_at, sleep_until, timeout};

use crate::idle_connections::open_connections;

/// Number of connections that release (publish) the MCP servers.
const PUBLISHER_CONNECTIONS: usize = 32;

/// Request timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Parameters of the MCP polling test.
#[derive(Debug, Clone)]
pub struct McpPollingPlan {
    /// HTTP `host:port` of each node. Clients are distributed over all nodes.
    pub addresses: Vec<String>,
    /// Number of MCP servers, assigned to the clients round-robin.
    pub servers: usize,
    /// Number of tools of each server.
    pub tools: usize,
    /// Number of clients.
    pub clients: usize,
    /// Interval between two queries of a client.
    pub interval: Duration,
    /// Duration of the measurement, which starts after each client has sent one query.
    pub duration: Duration,
    /// Server processes whose CPU time and memory are reported.
    pub pids: Vec<u32>,
}

/// Results of the MCP polling test.
#[derive(Debug, Clone, Serialize)]
pub struct McpPollingResults {
    /// Number of MCP servers.
    pub servers: usize,
    /// Time taken to release the MCP servers, in seconds.
    pub release_seconds: f64,
    /// Number of clients.
    pub clients: usize,
    /// Number of correct responses per second.
    pub answers_per_second: f64,
    /// Number of queries without a correct response.
    pub errors: u64,
    /// Query latency.
    pub latency_us: Latency,
    /// CPU time of the servers, in percent of one core.
    pub server_cpu_percent: f64,
    /// Resident memory of the servers, in MiB.
    pub server_rss_mib: f64,
}

impl McpPollingResults {
    /// Renders the results as one line of text.
    #[must_use]
    pub fn summary_line(&self) -> String {
        format!(
            "{} MCP servers released in {:.1} s; {} clients: {:.0} responses/s, p50 {} p99 {} µs, {:.1} % CPU, {:.0} \
             MiB RSS, {} errors",
            self.servers,
            self.release_seconds,
            self.clients,
            self.answers_per_second,
            self.latency_us.p50,
            self.latency_us.p99,
            self.server_cpu_percent,
            self.server_rss_mib,
            self.errors
        )
    }
}

struct QueryStats {
    responses: AtomicU64,
    errors: AtomicU64,
    latencies: Mutex<Histogram<u64>>,
}

/// Releases the MCP servers, and runs the clients that poll for them.
///
/// # Errors
/// Fails if an MCP server cannot be released, or a client cannot connect.
pub async fn measure_mcp_polling(plan: &McpPollingPlan) -> anyhow::Result<McpPollingResults> {
    let http = resolve_addresses(&plan.addresses)?;
    wait_for_grpc_ports(&http).await?;
    let started = Instant::now();
    release_mcp_servers(plan, &http).await?;
    let release_seconds = started.elapsed().as_secs_f64();

    let found = Arc::new(QueryStats {
        responses: AtomicU64::new(0),
        errors: AtomicU64::new(0),
        latencies: Mutex::new(latency_histogram()),
    });
    let open = open_connections(plan.clients, &http, &|_| ignore_pushes()).await?;
    let begin = Instant::now();
    let mut asking = JoinSet::new();
    for (number, sdk) in open.into_iter().enumerate() {
        // First queries are spread over one interval, as if the clients had started one by one.
        let part = u32::try_from(number).context("clients")?;
        let all = u32::try_from(plan.clients.max(1)).context("clients")?;
        let first = begin + plan.interval * part / all;
        let name = mcp_server_name(number % plan.servers);
        asking.spawn(poll_loop(sdk, name, first, plan.interval, Arc::clone(&found)));
    }
    sleep_until(begin + plan.interval).await;
    let (before, from) = (procfs::usage(&plan.pids)?, Instant::now());
    let responses = found.responses.load(Ordering::Relaxed);
    sleep_until(from + plan.duration).await;
    let seconds = from.elapsed().as_secs_f64();
    let after = procfs::usage(&plan.pids)?;
    let responses = found.responses.load(Ordering::Relaxed) - responses;
    let latency_us = Latency::from_histogram(&found.latencies.lock().unwrap_or_else(PoisonError::into_inner));
    #[expect(
        clippy::cast_precision_loss,
        reason = "the values are far below 2^52, so they fit in an f64 exactly"
    )]
    Ok(McpPollingResults {
        servers: plan.servers,
        release_seconds,
        clients: plan.clients,
        answers_per_second: responses as f64 / seconds,
        errors: found.errors.load(Ordering::Relaxed),
        latency_us,
        server_cpu_percent: after.since(before).cpu.as_secs_f64() / seconds * 100.0,
        server_rss_mib: after.rss_bytes as f64 / 1_048_576.0,
    })
}

fn mcp_server_name(number: usize) -> String {
    format!("server-{number}")
}

async fn release_mcp_servers(plan: &McpPollingPlan, http: &[SocketAddr]) -> anyhow::Result<()> {
    let mut releasing = JoinSet::new();
    for part in 0..PUBLISHER_CONNECTIONS {
        let (address, servers, tools) = (grpc_address(http[part % http.len()]), plan.servers, plan.tools);
        releasing.spawn(async move {
            let mut sdk = SdkClient::open(address, ignore_pushes()).await?;
            for number in (part..servers).step_by(PUBLISHER_CONNECTIONS) {
                release_mcp_server(&mut sdk, number, tools)
                    .await
                    .with_context(|| mcp_server_name(number))?;
            }
            anyhow::Ok(())
        });
    }
    while let Some(done) = releasing.join_next().await {
        done.context("a task")??;
    }
    Ok(())
}

async fn release_mcp_server(sdk: &mut SdkClient, number: usize, tools: usize) -> anyhow::Result<()> {
    let name = mcp_server_name(number);
    let server = json!({
        "name": name, "protocol": "mcp-streamable", "frontProtocol": "mcp-streamable",
        "description": "Sample MCP server for the load test", "versionDetail": {"version": "1.0.0"},
        "remoteServerConfig": {"exportPath": "/mcp"},
    });
    let tools = (0..tools).map(|tool| {
        json!({
            "name": format!("tool-{tool}"), "description": "Sample MCP tool generated for the polling test",
            "inputSchema": {"type": "object", "properties": {"city": {"type": "string", "description": "A city"}}},
        })
    });
    let tools = json!({"tools": tools.collect::<Vec<_>>()});
    let raw = |value| anyhow::Ok(Json(Some(Cow::Owned(to_raw_value(value)?))));
    let request = ReleaseMcpServerRequest {
        name: name.as_str().into(),
        server: raw(&server)?,
        tools: raw(&tools)?,
        ..ReleaseMcpServerRequest::default()
    };
    let response = timeout(REQUEST_TIMEOUT, sdk.send_request(&request))
        .await
        .context("request timed out")??;
    parse_success::<ReleaseMcpServerResponse<'_>>(&response)?;
    Ok(())
}

/// Polls for one MCP server until the connection closes.
async fn poll_loop(
    mut sdk: SdkClient,
    name: String,
    first: Instant,
    interval: Duration,
    found: Arc<QueryStats>,
) {
    let request = QueryMcpServerRequest {
        name: name.as_str().into(),
        ..QueryMcpServerRequest::default()
    };
    let mut due = interval_at(first, interval);
    while sdk.is_usable() {
        due.tick().await;
        let asked = Instant::now();
        let response = timeout(REQUEST_TIMEOUT, sdk.send_request(&request)).await;
        let response = response.ok().and_then(Result::ok);
        let is_correct = response.is_some_and(|response| {
            let found = parse_success::<QueryMcpServerResponse<'_>>(&response);
            found.is_ok_and(|found| found.server.0.is_some_and(|server| server.get().contains(&name)))
        });
        if is_correct {
            found.responses.fetch_add(1, Ordering::Relaxed);
            let mut latencies = found.latencies.lock().unwrap_or_else(PoisonError::into_inner);
            record_latency(&mut latencies, asked.elapsed());
        } else {
            found.errors.fetch_add(1, Ordering::Relaxed);
        }
    }
}
