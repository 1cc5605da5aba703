//! Measures the cost of token validation, and how much a password-guessing attack slows down other requests.
//!
//! Two servers run the same binary, one with authentication enforced and one without. They alternately receive the same
//! requests with tokens. The cost of validation is the difference between their CPU times per request.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use harness::http::{Connection, encode_form, write_form};
use harness::load::CONFIGS_PATH;
use harness::load::results::{Latency, latency_histogram, record_latency};
use harness::procfs;
use hdrhistogram::Histogram;
use serde::Serialize;
use serde_json::Value;
use tokio::time::{Instant, sleep_until};

use crate::statistics::upper_median;

/// Login path on every Nacos-compatible server.
const LOGIN_PATH: &str = "/nacos/v1/auth/login";

/// Number of connections that read at the same time.
const CONNECTIONS: usize = 32;

/// Number of users that log in to get tokens. The number is small, since each login takes 100 ms of CPU time for
/// bcrypt.
pub(crate) const USERS: usize = 100;

/// Number of rounds per server. The results are medians.
const ROUNDS: usize = 7;

/// Reads per second during the flood of failed logins.
const READS_PER_SECOND: f64 = 2_000.0;
const FAILED_LOGINS_PER_SECOND: f64 = 200.0;

/// Duration of the flood of failed logins.
const FLOOD_DURATION: Duration = Duration::from_secs(10);

/// A running server.
#[derive(Debug, Clone)]
pub struct ServerUnderTest {
    /// `host:port` of the server's HTTP port.
    pub address: SocketAddr,
    /// Process ID.
    pub pid: u32,
}

/// The two servers and the parameters of the measurement.
#[derive(Debug, Clone)]
pub struct AuthBenchmarkPlan {
    /// The server that enforces authentication. Its administrator is `nacos`.
    pub with_auth: ServerUnderTest,
    /// The server without authentication.
    pub without_auth: ServerUnderTest,
    /// Password of the administrator.
    pub password: String,
    /// Number of API tokens, which are used round-robin.
    pub tokens: usize,
    /// Number of requests for each kind of token.
    pub checks: usize,
}

/// Cost of checking a kind of token.
#[derive(Debug, Clone, Serialize)]
pub struct TokenValidationCost {
    /// Kind of token.
    pub kind: &'static str,
    /// Number of tokens that were used round-robin.
    pub tokens: usize,
    /// CPU time per read on the server that does not validate tokens, in microseconds.
    pub open_us: f64,
    /// CPU time per read on the server that validates tokens, in microseconds.
    pub guarded_us: f64,
    /// CPU time of token validation per read, in µs: the median difference between the two servers.
    pub check_us: f64,
}

/// Read latency during a flood of failed logins.
#[derive(Debug, Clone, Serialize)]
pub struct LoginFloodResult {
    /// Number of user names that are tried.
    pub names: usize,
    /// Number of failed logins that got a response.
    pub logins: u64,
    /// Latencies of reads.
    pub reads: Latency,
}

/// Results of the token validation and login flood measurements.
#[derive(Debug, Clone, Serialize)]
pub struct LoginResults {
    /// Costs by kind of token.
    pub costs: Vec<TokenValidationCost>,
    /// Read latencies in three cases: no failed logins, failed logins for one username, and failed logins for many
    /// usernames.
    pub floods: Vec<LoginFloodResult>,
}

impl fmt::Display for LoginResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for cost in &self.costs {
            writeln!(
                f,
                "verifying {}: {:.2} µs ({} tokens in rotation; a read takes {:.1} µs of CPU with it, {:.1} without)",
                cost.kind, cost.check_us, cost.tokens, cost.guarded_us, cost.open_us
            )?;
        }
        for flood in &self.floods {
            writeln!(
                f,
                "reads during {} failed logins with {} usernames: p50 {} µs, p99 {} µs, max {} µs",
                flood.logins, flood.names, flood.reads.p50, flood.reads.p99, flood.reads.max
            )?;
        }
        Ok(())
    }
}

/// Waits until the server has its administrator, and returns a token of it.
pub(crate) async fn wait_for_administrator(address: SocketAddr, password: &str) -> anyhow::Result<String> {
    const ADMIN_TIMEOUT: Duration = Duration::from_secs(20);
    const AUTH_DISABLED_PLACEHOLDER: &str = "AUTH_DISABLED";
    let started = Instant::now();
    loop {
        let token = login(address, "nacos", password).await?;
        if token != AUTH_DISABLED_PLACEHOLDER {
            return Ok(token);
        }
        anyhow::ensure!(
            started.elapsed() < ADMIN_TIMEOUT,
            "timed out waiting for the administrator to be created"
        );
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Waits until the server has its administrator, and then enforces authentication.
///
/// # Errors
/// Fails if the administrator does not exist within a few seconds.
pub async fn enforce_authentication(address: SocketAddr, password: &str) -> anyhow::Result<()> {
    let admin = wait_for_administrator(address, password).await?;
    let mut request = Vec::new();
    let form = encode_form(&[("required", "true"), ("force", "true"), ("accessToken", &admin)]);
    let target = "/nacos/v3/console/rnacos/access/required";
    write_form(&mut request, "PUT", "localhost", target, form.as_bytes());
    let mut connection = Connection::open(address).await?;
    let response = connection.exchange(&request).await?;
    anyhow::ensure!(response.status == 200, "{} {}", response.status, response.text());
    Ok(())
}

/// Measures the cost of token validation, and read latency during floods of failed logins.
///
/// # Errors
/// Fails if a server returns an unexpected response.
pub async fn measure_logins(plan: &AuthBenchmarkPlan) -> anyhow::Result<LoginResults> {
    let admin = login(plan.with_auth.address, "nacos", &plan.password).await?;
    publish(plan.with_auth.address, &admin).await?;
    publish(plan.without_auth.address, &admin).await?;
    let api = create_api_tokens(plan, &admin).await?;
    let users = create_user_tokens(plan.with_auth.address, &admin, ("public:*:config/*", "r")).await?;
    let costs = vec![
        measure_token_cost(plan, "an API token", api).await?,
        measure_token_cost(plan, "a login token", users).await?,
    ];
    let mut floods = Vec::new();
    for names in [0, 1, 200] {
        floods.push(measure_login_flood(plan, &admin, names).await?);
    }
    Ok(LoginResults { costs, floods })
}

/// Posts a form and returns the response body. Fails unless the status is 200.
pub(crate) async fn post(
    connection: &mut Connection,
    target: &str,
    form: &[(&str, &str)],
) -> anyhow::Result<String> {
    let mut request = Vec::new();
    write_form(
        &mut request,
        "POST",
        "localhost",
        target,
        encode_form(form).as_bytes(),
    );
    let response = connection.exchange(&request).await?;
    anyhow::ensure!(
        response.status == 200,
        "{target}: {} {}",
        response.status,
        response.text()
    );
    Ok(response.text())
}

pub(crate) async fn login(address: SocketAddr, user: &str, password: &str) -> anyhow::Result<String> {
    let mut connection = Connection::open(address).await?;
    let body = post(
        &mut connection,
        LOGIN_PATH,
        &[("username", user), ("password", password)],
    )
    .await?;
    let body: Value = serde_json::from_str(&body)?;
    let token = body["accessToken"]
        .as_str()
        .context("the login response contains no token")?;
    Ok(token.to_owned())
}

pub(crate) async fn publish(address: SocketAddr, admin: &str) -> anyhow::Result<()> {
    let mut connection = Connection::open(address).await?;
    let form = [
        ("dataId", "a"),
        ("group", "g"),
        ("content", "1"),
        ("accessToken", admin),
    ];
    post(&mut connection, CONFIGS_PATH, &form).await?;
    Ok(())
}

/// Creates API tokens for a role that may read the config.
async fn create_api_tokens(plan: &AuthBenchmarkPlan, admin: &str) -> anyhow::Result<Vec<String>> {
    const TOKENS_API_PATH: &str = "/nacos/v3/console/rnacos/access/tokens";
    let mut makers = Vec::new();
    for maker in 0..CONNECTIONS {
        let (address, admin, count) = (plan.with_auth.address, admin.to_owned(), plan.tokens);
        makers.push(tokio::spawn(async move {
            let mut connection = Connection::open(address).await?;
            let mut tokens = Vec::new();
            for number in (maker..count).step_by(CONNECTIONS) {
                let name = format!("t{number}");
                let form = [
                    ("name", name.as_str()),
                    ("role", "ROLE_ADMIN"),
                    ("accessToken", &admin),
                ];
                let body: Value =
                    serde_json::from_str(&post(&mut connection, TOKENS_API_PATH, &form).await?)?;
                tokens.push(body["data"]["token"].as_str().context("a token")?.to_owned());
            }
            anyhow::Ok(tokens)
        }));
    }
    let mut tokens = Vec::new();
    for maker in makers {
        tokens.extend(maker.await??);
    }
    Ok(tokens)
}

/// Creates users whose role has one permission, and returns their login tokens.
pub(crate) async fn create_user_tokens(
    address: SocketAddr,
    admin: &str,
    (resource, action): (&str, &str),
) -> anyhow::Result<Vec<String>> {
    const PASSWORD: &str = "correct horse";
    let mut connection = Connection::open(address).await?;
    let mut tokens = Vec::new();
    for number in 0..USERS {
        let name = format!("u{number}");
        let user = [
            ("username", name.as_str()),
            ("password", PASSWORD),
            ("accessToken", admin),
        ];
        post(&mut connection, "/nacos/v1/auth/users", &user).await?;
        let role = [
            ("username", name.as_str()),
            ("role", "applications"),
            ("accessToken", admin),
        ];
        post(&mut connection, "/nacos/v1/auth/roles", &role).await?;
        if number == 0 {
            let permission = [
                ("role", "applications"),
                ("resource", resource),
                ("action", action),
                ("accessToken", admin),
            ];
            post(&mut connection, "/nacos/v1/auth/permissions", &permission).await?;
        }
        tokens.push(login(address, &name, PASSWORD).await?);
    }
    Ok(tokens)
}

async fn measure_token_cost(
    plan: &AuthBenchmarkPlan,
    kind: &'static str,
    tokens: Vec<String>,
) -> anyhow::Result<TokenValidationCost> {
    let (count, tokens) = (tokens.len(), Arc::new(tokens));
    let each = plan.checks / ROUNDS;
    let (mut open, mut guarded, mut differences) = (Vec::new(), Vec::new(), Vec::new());
    // The first round is not counted, since both servers warm up their caches.
    for round in 0..=ROUNDS {
        let without = measure_read_cpu(&plan.without_auth, &tokens, each).await?;
        let with = measure_read_cpu(&plan.with_auth, &tokens, each).await?;
        if round > 0 {
            open.push(without);
            guarded.push(with);
            differences.push(with - without);
        }
    }
    Ok(TokenValidationCost {
        kind,
        tokens: count,
        open_us: upper_median(open),
        guarded_us: upper_median(guarded),
        check_us: upper_median(differences),
    })
}

pub(crate) fn read_request(token: &str) -> Vec<u8> {
    format!("GET {CONFIGS_PATH}?dataId=a&group=g HTTP/1.1\r\nHost: localhost\r\naccessToken: {token}\r\n\r\n")
        .into_bytes()
}

/// Sends this number of reads, using the tokens round-robin. Returns the CPU time of the server per read in µs.
async fn measure_read_cpu(
    subject: &ServerUnderTest,
    tokens: &Arc<Vec<String>>,
    count: usize,
) -> anyhow::Result<f64> {
    let before = procfs::usage(&[subject.pid])?;
    let mut readers = Vec::new();
    for reader in 0..CONNECTIONS {
        let (address, tokens) = (subject.address, Arc::clone(tokens));
        readers.push(tokio::spawn(async move {
            let mut connection = Connection::open(address).await?;
            for number in (reader..count).step_by(CONNECTIONS) {
                let token = tokens.get(number % tokens.len()).context("no tokens available")?;
                let response = connection.exchange(&read_request(token)).await?;
                anyhow::ensure!(response.status == 200, "{} {}", response.status, response.text());
            }
            anyhow::Ok(())
        }));
    }
    for reader in readers {
        reader.await??;
    }
    let spent = procfs::usage(&[subject.pid])?.since(before);
    Ok(spent.cpu.as_secs_f64() * 1e6 / count as f64)
}

/// Sends the requests that `ask` builds at a constant rate over several connections, whether or not earlier
/// requests have completed.
async fn send_at_constant_rate<Ask>(
    address: SocketAddr,
    per_second: f64,
    ask: Ask,
) -> anyhow::Result<(u64, Histogram<u64>)>
where
    Ask: Fn(u64) -> Vec<u8> + Clone + Send + 'static,
{
    const OPEN_LOOP_CONNECTIONS: u64 = 64;
    let begin = Instant::now() + Duration::from_millis(100);
    let mut lines = Vec::new();
    for line in 0..OPEN_LOOP_CONNECTIONS {
        let ask = ask.clone();
        lines.push(tokio::spawn(async move {
            let mut connection = Connection::open(address).await?;
            let (mut done, mut times) = (0, latency_histogram());
            for number in (line..).step_by(OPEN_LOOP_CONNECTIONS as usize) {
                let due = begin + Duration::from_secs_f64(number as f64 / per_second);
                if due > begin + FLOOD_DURATION {
                    break;
                }
                sleep_until(due).await;
                connection.exchange(&ask(number)).await?;
                record_latency(&mut times, due.elapsed());
                done += 1;
            }
            anyhow::Ok((done, times))
        }));
    }
    let (mut done, mut times) = (0, latency_histogram());
    for line in lines {
        let (some, of_line) = line.await??;
        done += some;
        times.add(&of_line)?;
    }
    Ok((done, times))
}

async fn measure_login_flood(
    plan: &AuthBenchmarkPlan,
    admin: &str,
    names: usize,
) -> anyhow::Result<LoginFloodResult> {
    let request = read_request(admin);
    let reads = send_at_constant_rate(plan.with_auth.address, READS_PER_SECOND, move |_| request.clone());
    let wrong = move |number: u64| {
        let name = format!("nobody{}", number % names.max(1) as u64);
        let mut request = Vec::new();
        let form = encode_form(&[("username", &name), ("password", "wrong")]);
        write_form(&mut request, "POST", "localhost", LOGIN_PATH, form.as_bytes());
        request
    };
    let rate = if names == 0 {
        0.001
    } else {
        FAILED_LOGINS_PER_SECOND
    };
    let (reads, logins) = tokio::join!(reads, send_at_constant_rate(plan.with_auth.address, rate, wrong));
    Ok(LoginFloodResult {
        names,
        logins: logins?.0,
        reads: Latency::from_histogram(&reads?.1),
    })
}
