//! Opens many connections and holds them idle.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use harness::config_generator::SeededRng;
use harness::grpc::{
    ClientOptions, PushHandler, SdkClient, grpc_address, ignore_pushes, parse_success, wait_for_grpc_ports,
};
use harness::load::resolve_addresses;
use harness::load::results::{Latency, latency_histogram, record_latency};
use harness::procfs::{self, Usage};
use hdrhistogram::Histogram;
use proto::nacos::remote::{HealthCheckRequest, HealthCheckResponse};
use serde::Serialize;
use tokio::sync::Semaphore;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, interval_at, sleep_until, timeout};

/// Number of connections that are opened concurrently. It is below the listen backlog of every server.
const CONCURRENT_CONNECTS_MAX: usize = 64;

/// Timeout for opening a connection and for each heartbeat.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Number of file descriptors that this process needs in addition to its connections.
pub(crate) const EXTRA_FILE_DESCRIPTORS: u64 = 64;

/// Opens `count` registered connections, distributed over the nodes with these HTTP addresses. Fails if one cannot be
/// opened.
pub async fn open_connections(
    count: usize,
    http: &[SocketAddr],
    on_push: &dyn Fn(usize) -> PushHandler,
) -> anyhow::Result<Vec<SdkClient>> {
    open_connections_with_options(ClientOptions::GENERIC_CONFIG_CLIENT, count, http, on_push).await
}

/// Like [`open_connections`], with other client options.
pub(crate) async fn open_connections_with_options(
    options: ClientOptions,
    count: usize,
    http: &[SocketAddr],
    on_push: &dyn Fn(usize) -> PushHandler,
) -> anyhow::Result<Vec<SdkClient>> {
    raise_open_file_limit(count as u64 + EXTRA_FILE_DESCRIPTORS)?;
    let permits = Arc::new(Semaphore::new(CONCURRENT_CONNECTS_MAX));
    let mut opening = JoinSet::new();
    for (number, address) in http.iter().cycle().take(count).enumerate() {
        let (permits, address, on_push) = (Arc::clone(&permits), grpc_address(*address), on_push(number));
        opening.spawn(async move {
            let _permit = permits.acquire_owned().await?;
            let sdk = timeout(
                REQUEST_TIMEOUT,
                SdkClient::open_with_options(options, address, on_push),
            )
            .await;
            sdk.context("connection timed out")?
                .with_context(|| format!("connection {number} to {address}"))
        });
    }
    let mut open = Vec::with_capacity(count);
    while let Some(sdk) = opening.join_next().await {
        open.push(sdk.context("a connection's task")??);
    }
    Ok(open)
}

/// Raises the soft limit of open files to the hard limit.
pub(crate) fn raise_open_file_limit(wanted: u64) -> anyhow::Result<()> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let limit = getrlimit(Resource::Nofile);
    if limit.current.is_none_or(|current| current >= wanted) {
        return Ok(());
    }
    let raised = Rlimit {
        current: Some(limit.maximum.unwrap_or(wanted).min(wanted)),
        maximum: limit.maximum,
    };
    setrlimit(Resource::Nofile, raised)?;
    anyhow::ensure!(
        limit.maximum.is_none_or(|maximum| maximum >= wanted),
        "{wanted} open files are needed, but the limit is {:?} (ulimit -Hn)",
        limit.maximum
    );
    Ok(())
}

/// Parameters of a run with idle connections that send heartbeats. Some connections are replaced continuously.
#[derive(Debug, Clone)]
pub struct IdlePlan {
    /// Name of the server, for the report.
    pub name: String,
    /// HTTP `host:port` of each node. The connections are distributed over all nodes.
    pub addresses: Vec<String>,
    /// Number of connections.
    pub clients: usize,
    /// How long the connections are held after all are open.
    pub duration: Duration,
    /// Interval between two heartbeats of a connection.
    pub beat: Duration,
    /// Number of connections per second that are closed and replaced.
    pub churn_per_second: f64,
    /// Interval between two reports.
    pub report: Duration,
    /// Server processes whose CPU time and memory are reported; may be empty.
    pub pids: Vec<u32>,
    /// Seed for the choice of the connections that are closed.
    pub seed: u64,
}

/// A progress report of an idle run. Counts are cumulative.
#[derive(Debug, Clone, Serialize)]
pub struct IdleReport {
    /// Name of the server under test.
    pub name: String,
    /// Seconds since all connections were open.
    pub seconds: f64,
    /// Number of open connections.
    pub clients: usize,
    /// Number of connections that were replaced.
    pub churned: u32,
    /// Number of heartbeats with a correct response.
    pub beats: u64,
    /// Number of failed heartbeats, and of connections that were closed or could not be opened.
    pub errors: u64,
    /// Latency of heartbeats.
    pub beat_us: Latency,
    /// Resident memory of the servers, in MiB.
    pub server_rss_mib: Option<f64>,
    /// Growth of the servers' resident memory per connection, in KiB.
    pub server_kib_per_client: Option<f64>,
    /// CPU time of the servers since the last report, in percent of one core.
    pub server_cpu_percent: Option<f64>,
}

impl IdleReport {
    /// Renders the report as one line of text.
    #[must_use]
    pub fn summary_line(&self) -> String {
        let optional = |value: Option<f64>, unit: &str| {
            value.map_or_else(String::new, |value| format!("  {value:.1} {unit}"))
        };
        let mut line = format!(
            "{:<24} idle {:>6} clients at {:>5.0} s  {} heartbeats, p50 {} p99 {} µs  {} churned",
            self.name,
            self.clients,
            self.seconds,
            self.beats,
            self.beat_us.p50,
            self.beat_us.p99,
            self.churned
        );
        line += &optional(self.server_rss_mib, "MiB RSS");
        line += &optional(self.server_kib_per_client, "KiB/client");
        line += &optional(self.server_cpu_percent, "% CPU");
        if self.errors > 0 {
            line += &format!("  ERRORS {}", self.errors);
        }
        line
    }
}

/// Opens the connections, holds them, and calls `tell` with each report. Returns the last report.
pub async fn hold_idle_connections(
    plan: &IdlePlan,
    mut tell: impl FnMut(&IdleReport),
) -> anyhow::Result<IdleReport> {
    let http = resolve_addresses(&plan.addresses)?;
    wait_for_grpc_ports(&http).await?;
    let empty = procfs::usage(&plan.pids)?.rss_bytes;
    let open = open_connections(plan.clients, &http, &|_| ignore_pushes()).await?;
    let mut held = IdleConnections::new(plan, open);

    let begin = Instant::now();
    let end = begin + plan.duration;
    let (mut usage, mut reported) = (procfs::usage(&plan.pids)?, begin);
    loop {
        let churn = held.next_churn_time(begin);
        let report = (reported + plan.report).min(end);
        if churn < report {
            sleep_until(churn).await;
            held.replace_connection(&http).await;
            continue;
        }
        sleep_until(report).await;
        let now = procfs::usage(&plan.pids)?;
        let figures = held.build_report(begin, now, empty, now.since(usage).cpu, reported.elapsed());
        tell(&figures);
        (usage, reported) = (now, Instant::now());
        if reported >= end {
            return Ok(figures);
        }
    }
}

/// The connections with their heartbeats, each in its own task.
struct IdleConnections<'p> {
    plan: &'p IdlePlan,
    tasks: JoinSet<()>,
    /// Tasks of the connections. Aborting one closes its connection.
    clients: Vec<AbortHandle>,
    stats: Arc<HeartbeatStats>,
    churned: u32,
    rng: SeededRng,
}

/// Results of all heartbeats.
struct HeartbeatStats {
    beats: AtomicU64,
    errors: AtomicU64,
    latencies: Mutex<Histogram<u64>>,
}

impl HeartbeatStats {
    fn latencies(&self) -> MutexGuard<'_, Histogram<u64>> {
        self.latencies.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<'p> IdleConnections<'p> {
    fn new(plan: &'p IdlePlan, open: Vec<SdkClient>) -> Self {
        let found = HeartbeatStats {
            beats: AtomicU64::new(0),
            errors: AtomicU64::new(0),
            latencies: Mutex::new(latency_histogram()),
        };
        let mut held = Self {
            plan,
            tasks: JoinSet::new(),
            clients: Vec::with_capacity(open.len()),
            stats: Arc::new(found),
            churned: 0,
            rng: SeededRng::new(plan.seed),
        };
        // First heartbeats are distributed over one interval, as if the clients had started one by one.
        let beat_ms = u64::try_from(plan.beat.as_millis()).unwrap_or(u64::MAX);
        for sdk in open {
            let first = Duration::from_millis(held.rng.next_in_range(0, beat_ms));
            let task = held.spawn_heartbeat_task(sdk, first);
            held.clients.push(task);
        }
        held
    }

    fn spawn_heartbeat_task(&mut self, sdk: SdkClient, first: Duration) -> AbortHandle {
        let (found, beat) = (Arc::clone(&self.stats), self.plan.beat);
        self.tasks.spawn(heartbeat_loop(sdk, first, beat, found))
    }

    /// Time at which the next connection is replaced; far in the future if churn is disabled.
    fn next_churn_time(&self, begin: Instant) -> Instant {
        let rate = self.plan.churn_per_second;
        if rate <= 0.0 || self.clients.is_empty() {
            return begin + 2 * self.plan.duration + Duration::from_secs(1);
        }
        begin + Duration::from_secs_f64(f64::from(self.churned + 1) / rate)
    }

    /// Closes a connection and opens another one in its place.
    async fn replace_connection(&mut self, http: &[SocketAddr]) {
        // Reap finished tasks, since the set would otherwise grow with every replacement.
        while self.tasks.try_join_next().is_some() {}
        let number = self.rng.next_below(self.clients.len());
        self.clients[number].abort();
        self.churned += 1;
        let opened = SdkClient::open(grpc_address(http[number % http.len()]), ignore_pushes());
        match timeout(REQUEST_TIMEOUT, opened).await {
            Ok(Ok(sdk)) => self.clients[number] = self.spawn_heartbeat_task(sdk, self.plan.beat),
            _ => drop(self.stats.errors.fetch_add(1, Ordering::Relaxed)),
        }
    }

    fn build_report(
        &self,
        begin: Instant,
        usage: Usage,
        empty_bytes: u64,
        spent: Duration,
        since: Duration,
    ) -> IdleReport {
        let known = |value: f64| (!self.plan.pids.is_empty()).then_some(value);
        #[expect(
            clippy::cast_precision_loss,
            reason = "the values are far below 2^52, so they fit in an f64 exactly"
        )]
        let (rss, empty, clients) = (
            usage.rss_bytes as f64,
            empty_bytes as f64,
            self.plan.clients.max(1) as f64,
        );
        IdleReport {
            name: self.plan.name.clone(),
            seconds: begin.elapsed().as_secs_f64(),
            clients: self.plan.clients,
            churned: self.churned,
            beats: self.stats.beats.load(Ordering::Relaxed),
            errors: self.stats.errors.load(Ordering::Relaxed),
            beat_us: Latency::from_histogram(&self.stats.latencies()),
            server_rss_mib: known(rss / 1_048_576.0),
            server_kib_per_client: known((rss - empty) / 1024.0 / clients),
            server_cpu_percent: known(spent.as_secs_f64() / since.as_secs_f64().max(1e-3) * 100.0),
        }
    }
}

/// Holds one connection until the task is aborted or the connection ends.
async fn heartbeat_loop(mut sdk: SdkClient, first: Duration, beat: Duration, found: Arc<HeartbeatStats>) {
    let mut due = interval_at(Instant::now() + first, beat);
    loop {
        due.tick().await;
        let asked = Instant::now();
        let response = timeout(REQUEST_TIMEOUT, sdk.send_request(&HealthCheckRequest::default())).await;
        let right = response
            .ok()
            .and_then(Result::ok)
            .is_some_and(|response| parse_success::<HealthCheckResponse<'_>>(&response).is_ok());
        if right {
            found.beats.fetch_add(1, Ordering::Relaxed);
            record_latency(&mut found.latencies(), asked.elapsed());
        } else {
            found.errors.fetch_add(1, Ordering::Relaxed);
        }
        if !sdk.is_usable() {
            return;
        }
    }
}
