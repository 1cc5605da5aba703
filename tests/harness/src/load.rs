//! Closed-loop and open-loop load runs for configs and instances.

use std::net::{SocketAddr, ToSocketAddrs as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use hdrhistogram::Histogram;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::config_generator::{ContentGenerator, SeededRng};
use crate::grpc::{self, CallError};
use crate::http::{Connection, ExchangeError, append_form_field, encode_form, write_form, write_request};
use crate::metrics::fetch_metric;
use crate::procfs;
use grpc_workload::{ExpectedResponse, GrpcConnection};
use naming_workload::{self as naming, NamingClientState};
use results::{ErrorCounts, Latency, ResourceUsage, RunResults, latency_histogram, record_latency};
use stored_configs::{publish_all, read_back};
pub use workload::{VerificationLevel, Workload};

pub mod grpc_workload;
pub mod naming_workload;
pub mod results;
pub mod stored_configs;
mod workload;

/// HTTP path for publishing and reading configs on every Nacos-compatible server.
pub const CONFIGS_PATH: &str = "/nacos/v1/cs/configs";

/// Timeout of a request.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the verification of acknowledged writes waits for a lagging follower.
pub(crate) const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// Pause after a broken connection, so that a client does not connect to a stopped server in a busy loop.
pub(crate) const RECONNECT_DELAY: Duration = Duration::from_millis(20);

/// Metric with the number of fsyncs of rnacos' log writer.
pub const FSYNC_COUNT_METRIC: &str = "rnacos_log_syncs_total";

/// Parameters of a load test.
#[derive(Debug, Clone)]
pub struct LoadPlan {
    /// Name of the server, for the report.
    pub name: String,
    /// `host:port` of each node. The connections are distributed over all nodes.
    pub addresses: Vec<String>,
    /// Type of request to send.
    pub workload: Workload,
    /// Number of connections. Each has one request in flight.
    pub connections: usize,
    /// Duration of the measurement, excluding the warm-up.
    pub duration: Duration,
    /// Duration of the warm-up, which is not counted.
    pub warm_up: Duration,
    /// Content size in bytes.
    pub size: usize,
    /// Number of different configs.
    pub keys: u32,
    /// Requests per second of an open loop, for all connections together; `None` for a closed loop.
    pub rate: Option<f64>,
    /// How thoroughly responses are checked.
    pub check: VerificationLevel,
    /// Seed of the contents and of the choice of keys.
    pub seed: u64,
    /// Server processes whose CPU time and memory are reported; may be empty.
    pub pids: Vec<u32>,
    /// Name of the server metric that counts fsyncs.
    pub sync_metric: String,
    /// Access tokens, which the connections use in turn; empty for anonymous requests.
    pub tokens: Vec<String>,
}

impl LoadPlan {
    /// The access token of the connection with this number.
    pub(crate) fn token(&self, number: usize) -> Option<String> {
        self.tokens.get(number % self.tokens.len().max(1)).cloned()
    }

    /// Opens the HTTP connection with this number.
    pub async fn connect(&self, address: SocketAddr, number: usize) -> anyhow::Result<Connection> {
        let opened = Connection::open(address).await;
        let connection = opened.with_context(|| format!("failed to connect to {address}"))?;
        Ok(connection.with_token(self.token(number)))
    }

    /// A plan without load: it only describes `keys` configs of `size` bytes on an rnacos node.
    #[must_use]
    pub fn for_stored_configs(address: &str, pid: u32, size: usize, keys: u32) -> Self {
        Self {
            name: address.to_owned(),
            addresses: vec![address.to_owned()],
            workload: Workload::Read,
            connections: 1,
            duration: Duration::ZERO,
            warm_up: Duration::ZERO,
            size,
            keys,
            rate: None,
            check: VerificationLevel::Content,
            seed: 1,
            pids: vec![pid],
            sync_metric: FSYNC_COUNT_METRIC.to_owned(),
            tokens: Vec::new(),
        }
    }
}

/// Data shared by all connections.
struct RunContext {
    plan: LoadPlan,
    addresses: Vec<SocketAddr>,
    contents: ContentGenerator,
    /// True during the measurement phase. Latencies and counts are recorded only then.
    measuring: AtomicBool,
    start: Instant,
    end: Instant,
}

/// Results of one connection.
struct ConnectionStats {
    histogram: Histogram<u64>,
    operations: u64,
    errors: ErrorCounts,
    /// Last acknowledged version of each of the connection's own keys; 0 for none.
    acknowledged: Vec<u32>,
    /// State of the naming workload, including the instances that this connection registered.
    naming: NamingClientState,
    /// gRPC connection, kept open until the instances registered over it are checked.
    grpc: Option<GrpcConnection>,
}

/// Runs the load test and returns its results. Fails only if the test cannot run at all. Wrong and missing responses
/// are counted in [`RunResults::errors`].
pub async fn run(plan: LoadPlan) -> anyhow::Result<RunResults> {
    let addresses = resolve_addresses(&plan.addresses)?;
    let contents = ContentGenerator::new(plan.seed, plan.size);
    if plan.workload.is_read() && plan.check == VerificationLevel::Content {
        publish_all(&plan, &addresses, &contents).await?;
    }
    if plan.workload.is_grpc() {
        grpc::wait_for_grpc_ports(&addresses).await?;
    }
    // Keep the connections open until the end, since the instances registered before the run exist only as long as
    // their connections.
    let _prepared = match plan.workload.is_naming() {
        true => naming::prefill_instances(&plan, &addresses).await?,
        false => naming::PrefilledInstances::default(),
    };
    let start = Instant::now();
    let end = start + plan.warm_up + plan.duration;
    let shared = Arc::new(RunContext {
        addresses,
        contents,
        measuring: AtomicBool::new(false),
        start,
        end,
        plan,
    });
    let clients: Vec<_> = (0..shared.plan.connections)
        .map(|number| tokio::spawn(Client::new(Arc::clone(&shared), number).run()))
        .collect();

    sleep_until(start + shared.plan.warm_up).await;
    let before = resource_usage(&shared).await?;
    shared.measuring.store(true, Ordering::Relaxed);
    let measured_from = Instant::now();
    sleep_until(end).await;
    shared.measuring.store(false, Ordering::Relaxed);
    let seconds = measured_from.elapsed().as_secs_f64();
    let after = resource_usage(&shared).await?;

    let mut tallies = Vec::new();
    for client in clients {
        tallies.push(client.await.context("a connection's task")?);
    }
    let mut lost = ErrorCounts::default();
    if shared.plan.workload.is_write() && shared.plan.check == VerificationLevel::Content {
        let acknowledged = acknowledged_versions(&shared.plan, &tallies);
        lost = read_back(&shared.plan, &shared.addresses, &shared.contents, &acknowledged).await?;
    }
    if shared.plan.workload.is_register() && shared.plan.check == VerificationLevel::Content {
        let parts = tallies.iter().map(|tally| &tally.naming);
        lost = naming::verify_registrations(&shared.plan, &shared.addresses, parts).await?;
    }
    let figures = build_results(&shared, &tallies, seconds, usage_delta(before, after), lost);
    // The connections are closed first, which removes their instances.
    let parts = tallies.into_iter().map(|tally| tally.naming).collect();
    naming::remove_registered_instances(&shared.plan, &shared.addresses, parts).await?;
    Ok(figures)
}

/// Resolves each `host:port`.
pub fn resolve_addresses(addresses: &[String]) -> anyhow::Result<Vec<SocketAddr>> {
    anyhow::ensure!(!addresses.is_empty(), "no address specified");
    addresses
        .iter()
        .map(|address| {
            let mut found = address
                .to_socket_addrs()
                .with_context(|| format!("failed to resolve {address}"))?;
            found
                .next()
                .with_context(|| format!("{address} does not resolve to any IP address"))
        })
        .collect()
}

/// Last acknowledged version of each written key, if it is known.
fn acknowledged_versions(plan: &LoadPlan, tallies: &[ConnectionStats]) -> Vec<(u32, u32)> {
    let of_one = |(number, tally): (usize, &ConnectionStats)| -> Vec<(u32, u32)> {
        let versions = (0..).zip(&tally.acknowledged);
        versions
            .map(|(place, version)| (connection_key(plan, number, place), *version))
            .collect()
    };
    let all = tallies.iter().enumerate().flat_map(of_one);
    all.filter(|(_, version)| *version > 0).collect()
}

async fn resource_usage(shared: &RunContext) -> anyhow::Result<ResourceUsage> {
    let plan = &shared.plan;
    let server = if plan.pids.is_empty() {
        None
    } else {
        Some(procfs::usage(&plan.pids).context("failed to read the resource usage of the server processes")?)
    };
    let mut syncs = Some(0.0);
    for address in &shared.addresses {
        let found = fetch_metric(*address, &plan.sync_metric).await;
        syncs = syncs.zip(found).map(|(sum, one)| sum + one);
    }
    Ok(ResourceUsage {
        server,
        generator: procfs::usage(&[std::process::id()])?.cpu,
        syncs,
    })
}

fn usage_delta(before: ResourceUsage, after: ResourceUsage) -> ResourceUsage {
    ResourceUsage {
        server: after
            .server
            .zip(before.server)
            .map(|(after, before)| after.since(before)),
        generator: after.generator.saturating_sub(before.generator),
        syncs: after
            .syncs
            .zip(before.syncs)
            .map(|(after, before)| after - before),
    }
}

fn build_results(
    shared: &RunContext,
    tallies: &[ConnectionStats],
    seconds: f64,
    spent: ResourceUsage,
    lost: ErrorCounts,
) -> RunResults {
    let mut all = latency_histogram();
    let mut errors = ErrorCounts::default();
    let mut operations = 0;
    for tally in tallies {
        all.add(&tally.histogram)
            .unwrap_or_else(|_| unreachable!("all latency histograms should have the same bounds"));
        errors.add(tally.errors.clone());
        operations += tally.operations;
    }
    errors.add(lost);
    let plan = &shared.plan;
    #[expect(
        clippy::cast_precision_loss,
        reason = "the values are far below 2^52, so they fit in an f64 exactly"
    )]
    let per_second = operations as f64 / seconds;
    let mut figures = RunResults {
        name: plan.name.clone(),
        work: plan.workload.name(),
        connections: plan.connections,
        offered_per_second: plan.rate,
        content_bytes: plan.size,
        seconds,
        operations,
        errors,
        per_second,
        latency_us: Latency::from_histogram(&all),
        server_pids: plan.pids.clone(),
        server_cpu_us_per_op: None,
        generator_cpu_us_per_op: 0.0,
        server_rss_mib: None,
        written_bytes_per_op: None,
        operations_per_sync: None,
    };
    figures.compute_per_operation_usage(spent);
    figures
}

/// A load-generating client with one connection.
struct Client {
    shared: Arc<RunContext>,
    number: usize,
    connection: Option<Connection>,
    /// Used instead of `connection` for gRPC workloads.
    grpc: GrpcConnection,
    authority: String,
    address: SocketAddr,
    rng: SeededRng,
    request: Vec<u8>,
    form: Vec<u8>,
    content: Vec<u8>,
    stats: ConnectionStats,
    /// Number of operations started.
    operations_started: u32,
}

impl Client {
    fn new(shared: Arc<RunContext>, number: usize) -> Self {
        let node = number % shared.addresses.len();
        let ring = connection_key_count(&shared.plan, number);
        Self {
            number,
            connection: None,
            grpc: GrpcConnection::new(
                grpc::grpc_address(shared.addresses[node]),
                shared.plan.workload,
                shared.plan.token(number),
            ),
            authority: shared.plan.addresses[node].clone(),
            address: shared.addresses[node],
            rng: SeededRng::new(shared.plan.seed ^ (number as u64) << 32),
            request: Vec::new(),
            form: Vec::new(),
            content: Vec::new(),
            stats: ConnectionStats {
                histogram: latency_histogram(),
                operations: 0,
                errors: ErrorCounts::default(),
                acknowledged: vec![0; ring],
                naming: NamingClientState::new(&shared.plan, number, &shared.plan.addresses[node]),
                grpc: None,
            },
            operations_started: 0,
            shared,
        }
    }

    async fn run(mut self) -> ConnectionStats {
        while let Some(due) = self.wait_until_request_due().await {
            let (key, version) = self.choose_key_and_version();
            self.operations_started = self.operations_started.wrapping_add(1);
            let outcome = match timeout(REQUEST_TIMEOUT, self.send_once(key, version)).await {
                Ok(outcome) => outcome,
                Err(_) => {
                    self.disconnect();
                    Err(OperationError::Broken(format!(
                        "no response within {} s",
                        REQUEST_TIMEOUT.as_secs()
                    )))
                }
            };
            self.record_outcome(outcome, due, version).await;
        }
        self.stats.grpc = Some(self.grpc);
        self.stats
    }

    /// Waits until the next request is due. Returns the time from which its latency is measured.
    ///
    /// In a closed loop a request is due immediately. In an open loop requests are due at fixed times. If the
    /// connection is idle at that time, it sends immediately, and the latency is measured from the send, which excludes
    /// timer inaccuracy of up to 1 ms. If the connection is still waiting for a response, it sends later, and the
    /// latency is measured from when the request was due.
    async fn wait_until_request_due(&mut self) -> Option<Instant> {
        let now = Instant::now();
        let Some(rate) = self.shared.plan.rate else {
            return (now < self.shared.end).then_some(now);
        };
        let connections = self.shared.plan.connections;
        #[expect(
            clippy::cast_precision_loss,
            reason = "the values are far below 2^52, so they fit in an f64 exactly"
        )]
        let nth = f64::from(self.operations_started) * connections as f64 + self.number as f64;
        let due = self.shared.start + Duration::from_secs_f64(nth / rate);
        if due >= self.shared.end {
            return None;
        }
        if due <= now {
            return (now < self.shared.end + CATCH_UP_TIMEOUT).then_some(due);
        }
        sleep_until(due).await;
        Some(Instant::now())
    }

    fn choose_key_and_version(&mut self) -> (u32, u32) {
        match self.shared.plan.workload {
            Workload::Write | Workload::GrpcWrite => {
                let ring = u32::try_from(self.stats.acknowledged.len()).unwrap_or(1).max(1);
                (
                    connection_key(&self.shared.plan, self.number, self.operations_started % ring),
                    self.operations_started / ring + 1,
                )
            }
            _ => (self.rng.next_u64() as u32 % self.shared.plan.keys.max(1), 0),
        }
    }

    fn disconnect(&mut self) {
        self.connection = None;
        self.grpc.disconnect();
    }

    async fn send_once_over_grpc(&mut self, key: u32, version: u32) -> Result<(), OperationError> {
        let RunContext { plan, contents, .. } = &*self.shared;
        if plan.workload.is_naming() {
            let sdk = self.grpc.get_or_connect().await?;
            let roll = self.rng.next_u64() as u32;
            return self
                .stats
                .naming
                .send_grpc_request(sdk, self.operations_started, roll)
                .await;
        }
        self.content.clear();
        if plan.workload.is_write() {
            contents.write(key, version, &mut self.content);
        }
        let expected = ExpectedResponse {
            contents,
            key,
            version,
            check: plan.check,
            size: plan.size,
        };
        let data_id = data_id(plan, key);
        self.grpc
            .send_once(plan.workload, &data_id, &self.content, expected)
            .await
    }

    async fn send_once(&mut self, key: u32, version: u32) -> Result<(), OperationError> {
        if self.shared.plan.workload.is_grpc() {
            return self.send_once_over_grpc(key, version).await;
        }
        if self
            .connection
            .as_ref()
            .is_none_or(|connection| !connection.is_usable())
        {
            let opened = self.shared.plan.connect(self.address, self.number).await;
            self.connection = Some(opened.map_err(|error| OperationError::Broken(format!("{error:#}")))?);
        }
        let Some(connection) = self.connection.as_mut() else {
            return Err(OperationError::Broken("not connected".into()));
        };
        let RunContext { plan, contents, .. } = &*self.shared;
        if plan.workload.is_naming() {
            let roll = self.rng.next_u64() as u32;
            return self
                .stats
                .naming
                .send_http_request(connection, self.operations_started, roll)
                .await;
        }
        match plan.workload.is_write() {
            true => {
                self.content.clear();
                contents.write(key, version, &mut self.content);
                publish_request(
                    &mut self.request,
                    &mut self.form,
                    &self.authority,
                    plan,
                    key,
                    &self.content,
                );
                let response = connection.exchange(&self.request).await?;
                check_response(response.status, response.body, response.body == b"true")
            }
            false => {
                get_request(&mut self.request, &self.authority, plan, key);
                let response = connection.exchange(&self.request).await?;
                let right = match plan.check {
                    VerificationLevel::Content => contents.matches(key, version, response.body),
                    VerificationLevel::Length => response.body.len() == plan.size,
                };
                check_response(response.status, response.body, right)
            }
        }
    }

    async fn record_outcome(&mut self, outcome: Result<(), OperationError>, due: Instant, version: u32) {
        let measuring = self.shared.measuring.load(Ordering::Relaxed);
        match outcome {
            Ok(()) => {
                if measuring {
                    record_latency(&mut self.stats.histogram, due.elapsed());
                    self.stats.operations += 1;
                }
                if self.shared.plan.workload.is_write() {
                    let place =
                        (self.operations_started as usize).wrapping_sub(1) % self.stats.acknowledged.len();
                    self.stats.acknowledged[place] = version;
                }
            }
            Err(problem) => {
                // It is unknown which version of this key is stored, so the key is not checked after the run.
                let place =
                    (self.operations_started as usize).wrapping_sub(1) % self.stats.acknowledged.len();
                self.stats.acknowledged[place] = 0;
                let broken = matches!(problem, OperationError::Broken(_));
                problem.add_to_counts(&mut self.stats.errors);
                if broken {
                    self.disconnect();
                    sleep(RECONNECT_DELAY).await;
                }
            }
        }
    }
}

/// The reason that an operation failed.
pub enum OperationError {
    /// The server rejected the request.
    Refused(String),
    /// The response was incorrect.
    Wrong(String),
    /// The connection failed.
    Broken(String),
}

impl std::fmt::Display for OperationError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Refused(words) => write!(f, "rejected: {words}"),
            Self::Wrong(words) => write!(f, "incorrect response: {words}"),
            Self::Broken(words) => write!(f, "connection error: {words}"),
        }
    }
}

impl OperationError {
    fn add_to_counts(self, errors: &mut ErrorCounts) {
        let (counter, words) = match self {
            Self::Refused(words) => (&mut errors.refused, words),
            Self::Wrong(words) => (&mut errors.wrong, words),
            Self::Broken(words) => (&mut errors.broken, words),
        };
        *counter += 1;
        errors.first.get_or_insert(words);
    }
}

/// Classifies an unsuccessful response.
pub(crate) fn classify_call_error(error: CallError) -> OperationError {
    OperationError::Refused(error.to_string())
}

impl From<ExchangeError> for OperationError {
    fn from(error: ExchangeError) -> Self {
        Self::Broken(error.to_string())
    }
}

pub(crate) fn check_response(status: u16, body: &[u8], right: bool) -> Result<(), OperationError> {
    let shown = || String::from_utf8_lossy(&body[..body.len().min(200)]).into_owned();
    match (status, right) {
        (200, true) => Ok(()),
        (200, false) => Err(OperationError::Wrong(format!(
            "200 with an unexpected body: {}",
            shown()
        ))),
        _ => Err(OperationError::Refused(format!("{status}: {}", shown()))),
    }
}

/// Number of keys that connection `number` writes round-robin: an equal fraction of all keys, and at least
/// one.
fn connection_key_count(plan: &LoadPlan, number: usize) -> usize {
    let keys = plan.keys.max(1) as usize;
    let connections = plan.connections.max(1);
    if number < keys % connections {
        keys / connections + 1
    } else {
        (keys / connections).max(1)
    }
}

/// The `place`-th key of connection `number`. No key belongs to two connections. If there are fewer keys than
/// connections, the remaining connections get keys above `plan.keys`.
fn connection_key(plan: &LoadPlan, number: usize, place: u32) -> u32 {
    let connections = u32::try_from(plan.connections.max(1)).unwrap_or(u32::MAX);
    place
        .wrapping_mul(connections)
        .wrapping_add(u32::try_from(number).unwrap_or(0))
}

/// Group of all configs in load tests. It distinguishes them from real ones, so that they can be removed.
pub const GROUP: &str = "loadtest";

/// Returns the Data ID of the config with this number.
pub fn data_id(plan: &LoadPlan, key: u32) -> String {
    match plan.workload.is_write() {
        true => format!("load.write.{:x}.{key}", plan.seed),
        false => format!("load.read.{:x}.{}.{key}", plan.seed, plan.size),
    }
}

pub(crate) fn publish_request(
    request: &mut Vec<u8>,
    form: &mut Vec<u8>,
    authority: &str,
    plan: &LoadPlan,
    key: u32,
    content: &[u8],
) {
    form.clear();
    append_form_field(form, "dataId", data_id(plan, key).as_bytes());
    append_form_field(form, "group", GROUP.as_bytes());
    append_form_field(form, "content", content);
    write_form(request, "POST", authority, CONFIGS_PATH, form);
}

pub(crate) fn get_request(request: &mut Vec<u8>, authority: &str, plan: &LoadPlan, key: u32) {
    let query = encode_form(&[("dataId", &data_id(plan, key)), ("group", GROUP)]);
    write_request(request, "GET", authority, &format!("{CONFIGS_PATH}?{query}"));
}

#[cfg(test)]
impl LoadPlan {
    pub(crate) fn for_test(workload: Workload, connections: usize, keys: u32) -> Self {
        Self {
            workload,
            connections,
            ..Self::for_stored_configs("127.0.0.1:1", 1, 64, keys)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_write_disjoint_keys() {
        for (connections, keys) in [(1, 1), (3, 10), (32, 1000), (7, 7), (8, 3)] {
            let plan = LoadPlan::for_test(Workload::Write, connections, keys);
            let mut all: Vec<u32> = (0..connections)
                .flat_map(|number| (0..connection_key_count(&plan, number)).map(move |place| (number, place)))
                .map(|(number, place)| connection_key(&plan, number, u32::try_from(place).expect("small")))
                .collect();
            all.sort_unstable();
            let expected = u32::try_from(connections).expect("small").max(keys);
            assert_eq!(
                all,
                (0..expected).collect::<Vec<_>>(),
                "{connections} connections, {keys} keys"
            );
        }
    }
}
