//! Measures a login storm and its effect on other clients: a fleet of applications logs in simultaneously with one
//! account, as after a mass restart.
//!
//! Each application behaves like an SDK: it logs in over HTTP, connects over gRPC, and reads a config with its token.
//! Meanwhile another client reads at a constant rate. Account types are measured alternately, so that background load
//! affects all of them equally.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use harness::grpc::{SdkClient, grpc_address, ignore_pushes, parse_success};
use harness::http::Connection;
use harness::load::results::{Latency, latency_histogram, record_latency};
use hdrhistogram::Histogram;
use proto::nacos::config::{ConfigQueryRequest, ConfigQueryResponse};
use proto::nacos::request_frame;
use serde::Serialize;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep_until, timeout};

use crate::authentication::{login, publish, read_request};
use crate::idle_connections::{EXTRA_FILE_DESCRIPTORS, raise_open_file_limit};

/// Time limit for an application to log in and read its config.
const APPLICATION_TIMEOUT: Duration = Duration::from_secs(30);

/// Number of connections of the background reader.
const READER_CONNECTIONS: u32 = 16;
const READS_PER_SECOND: f64 = 100.0;

/// How long the reader continues after the last application has its config.
const READER_COOL_DOWN: Duration = Duration::from_millis(200);

/// Accounts of one type, such as LDAP accounts.
#[derive(Debug, Clone)]
pub struct Accounts {
    /// Name of the account type, for the report.
    pub kind: String,
    /// Username and password pairs, one per round.
    pub logins: Vec<(String, String)>,
}

/// Parameters of a login storm test.
#[derive(Debug, Clone)]
pub struct LoginStormPlan {
    /// HTTP address of the server.
    pub address: SocketAddr,
    /// Password of the administrator `nacos`, whose account the background reader uses.
    pub password: String,
    /// Number of applications.
    pub clients: usize,
    /// The account types, which are measured alternately.
    pub accounts: Vec<Accounts>,
}

/// Results for one account type.
#[derive(Debug, Clone, Serialize)]
pub struct LoginStormResults {
    /// Name of the account type.
    pub kind: String,
    /// Number of applications that log in simultaneously.
    pub clients: usize,
    /// Number of rounds, each with a different account.
    pub rounds: usize,
    /// Time from the first login until the last application has its config: median of the rounds, in milliseconds.
    pub all_ms: u64,
    /// Latency of the background reads.
    pub reads_us: Latency,
}

impl fmt::Display for LoginStormResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} applications with one account ({}), {} rounds: all received their config within {} ms; reads by \
             other clients: p50 {} µs, p99 {} µs, max {} µs",
            self.clients,
            self.kind,
            self.rounds,
            self.all_ms,
            self.reads_us.p50,
            self.reads_us.p99,
            self.reads_us.max
        )
    }
}

/// Runs one login storm with each account.
///
/// # Errors
/// Fails if an application does not get its config, or a read fails.
pub async fn run_login_storms(plan: &LoginStormPlan) -> anyhow::Result<Vec<LoginStormResults>> {
    raise_open_file_limit(2 * plan.clients as u64 + EXTRA_FILE_DESCRIPTORS)?;
    let admin = login(plan.address, "nacos", &plan.password).await?;
    publish(plan.address, &admin).await?;
    let mut found: Vec<_> = plan
        .accounts
        .iter()
        .map(|_| (latency_histogram(), Vec::new()))
        .collect();
    let rounds = plan.accounts.iter().map(|kind| kind.logins.len()).max();
    for round in 0..rounds.unwrap_or(0) {
        for (kind, (reads, times)) in plan.accounts.iter().zip(&mut found) {
            let Some(account) = kind.logins.get(round) else {
                continue;
            };
            let is_over = Arc::new(AtomicBool::new(false));
            let reading = spawn_reader(plan.address, read_request(&admin), Arc::clone(&is_over));
            let arrived = start_all_applications(plan, account).await;
            tokio::time::sleep(READER_COOL_DOWN).await;
            is_over.store(true, Ordering::Relaxed);
            reads.add(reading.await??)?;
            times.push(arrived.with_context(|| format!("account {} ({})", account.0, kind.kind))?);
        }
    }
    let found = plan.accounts.iter().zip(found).map(|(kind, (reads, mut times))| {
        times.sort_unstable();
        let median = times.get(times.len() / 2).copied().unwrap_or_default();
        LoginStormResults {
            kind: kind.kind.clone(),
            clients: plan.clients,
            rounds: times.len(),
            all_ms: u64::try_from(median.as_millis()).unwrap_or(u64::MAX),
            reads_us: Latency::from_histogram(&reads),
        }
    });
    Ok(found.collect())
}

/// All applications start at the same moment. Returns the time until the last one has its config.
async fn start_all_applications(
    plan: &LoginStormPlan,
    account: &(String, String),
) -> anyhow::Result<Duration> {
    let begun = Instant::now();
    let mut starting = JoinSet::new();
    for _ in 0..plan.clients {
        let (address, (user, password)) = (plan.address, account.clone());
        starting.spawn(async move {
            let started = timeout(APPLICATION_TIMEOUT, start_application(address, &user, &password)).await;
            started.context("request timed out")?
        });
    }
    // Keep the applications connected until all have started.
    let mut open = Vec::with_capacity(plan.clients);
    while let Some(started) = starting.join_next().await {
        open.push(started.context("a task")??);
    }
    Ok(begun.elapsed())
}

async fn start_application(address: SocketAddr, user: &str, password: &str) -> anyhow::Result<SdkClient> {
    let token = login(address, user, password).await?;
    let mut sdk = SdkClient::open(grpc_address(address), ignore_pushes()).await?;
    let request = ConfigQueryRequest {
        data_id: "a".into(),
        group: "g".into(),
        ..ConfigQueryRequest::default()
    };
    let response = sdk
        .call(request_frame(&request, &[("accessToken", &token)], ""))
        .await?;
    parse_success::<ConfigQueryResponse<'_>>(&response)?;
    Ok(sdk)
}

/// Runs [`read_at_constant_rate`] on a dedicated thread, so that reads are not delayed by the applications in this
/// process.
fn spawn_reader(
    address: SocketAddr,
    request: Vec<u8>,
    is_over: Arc<AtomicBool>,
) -> JoinHandle<anyhow::Result<Histogram<u64>>> {
    tokio::task::spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        runtime.block_on(read_at_constant_rate(address, request, is_over))
    })
}

/// Reads at a constant rate until all applications have started. A slow response adds to the latency of every read that
/// it delays.
async fn read_at_constant_rate(
    address: SocketAddr,
    request: Vec<u8>,
    is_over: Arc<AtomicBool>,
) -> anyhow::Result<Histogram<u64>> {
    let begin = Instant::now();
    let mut lines = JoinSet::new();
    for line in 0..READER_CONNECTIONS {
        let (request, is_over) = (request.clone(), Arc::clone(&is_over));
        lines.spawn(async move {
            let mut connection = Connection::open(address).await?;
            let (mut times, mut number) = (
                latency_histogram(),
                f64::from(line) / f64::from(READER_CONNECTIONS),
            );
            while !is_over.load(Ordering::Relaxed) {
                let due = begin + Duration::from_secs_f64(number / READS_PER_SECOND);
                sleep_until(due).await;
                let response = connection.exchange(&request).await?;
                anyhow::ensure!(response.status == 200, "{} {}", response.status, response.text());
                record_latency(&mut times, due.elapsed());
                number += 1.0;
            }
            anyhow::Ok(times)
        });
    }
    let mut all = latency_histogram();
    while let Some(times) = lines.join_next().await {
        all.add(times??)?;
    }
    Ok(all)
}
