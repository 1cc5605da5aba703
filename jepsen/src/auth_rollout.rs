//! Enables authentication on a cluster that applications use without credentials. It creates an administrator, finds
//! the unauthenticated applications, gives them credentials, and enforces authentication. No application may be
//! rejected at any point.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use harness::child_process::ScratchDir;
use harness::http::encode_form;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::api::{Client, Outcome, Reply};
use crate::cluster::{CLUSTER_TOKEN_ENV, Cluster, HEAL_TIMEOUT};
use crate::node::{NodeSpec, POLL_INTERVAL};
use crate::verdict::{Report, log_progress};
use applications::{AccessToken, Applications};

mod applications;

const NODES: usize = 3;
/// Password of the first administrator, which a rolling restart adds to the environment.
const PASSWORD: &str = "correct horse battery";
const ADMIN_PASSWORD_ENV: (&str, &str) = ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD);
/// Username with which the applications log in.
const APPLICATION_USER: &str = "application";
/// Maximum time until the server lists an idle unauthenticated connection.
const UNAUTHENTICATED_LIST_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for which the applications run after each step.
const OBSERVATION_PERIOD: Duration = Duration::from_secs(5);

/// Creates the users, enforces authentication, and restarts every node once more. `timeout_multiplier` extends the
/// request timeouts on slow machines.
pub async fn run(server: &Path, scratch: &ScratchDir, timeout_multiplier: u32) -> anyhow::Result<Report> {
    let mut report = Report::new("auth-rollout");
    let mut specs = NodeSpec::cluster(server, NODES, scratch.path())?;
    for spec in &mut specs {
        spec.set(CLUSTER_TOKEN_ENV.0, CLUSTER_TOKEN_ENV.1);
    }
    let mut cluster = Cluster::bootstrap(specs).await?;
    let applications = Applications::start(&cluster.addresses(), timeout_multiplier);
    applications.wait_until_listed(HEAL_TIMEOUT).await?;
    for node in &mut cluster.nodes {
        node.spec.set(ADMIN_PASSWORD_ENV.0, ADMIN_PASSWORD_ENV.1);
        restart(node).await?;
        log_progress(format!(
            "node {}: restarted with the administrator's password",
            node.spec.id
        ));
    }
    let client = Client::new(cluster.addresses()[0], HEAL_TIMEOUT);
    let mut administrator = Administrator::log_in(client).await?;
    sleep(UNAUTHENTICATED_LIST_TIMEOUT * timeout_multiplier).await;
    let (noted, known) = (
        administrator.unauthenticated_clients(0).await?,
        applications.expected_unauthenticated(),
    );
    report.add_measurement("unauthenticated applications", noted.len());
    report.mark_incomplete_unless(noted == known, || {
        format!("observed unauthenticated applications {noted:?}, expected {known:?}")
    });

    administrator.create_user().await?;
    let token = administrator.user_token(APPLICATION_USER).await?;
    applications.log_in(AccessToken(token)).await;
    let since = unix_time_ms();
    sleep(OBSERVATION_PERIOD).await;
    let left = administrator.unauthenticated_clients(since).await?;
    report.mark_incomplete_unless(left.is_empty(), || {
        format!("applications still observed as unauthenticated: {left:?}")
    });

    administrator.enforce_authentication().await?;
    log_progress("enabled client authentication");
    sleep(OBSERVATION_PERIOD).await;
    let stranger = Client::new(cluster.addresses()[1], HEAL_TIMEOUT)
        .publish("stranger", "1")
        .await;
    report.mark_incomplete_unless(matches!(stranger, Outcome::Refused(_)), || {
        format!("an unauthenticated write returned {stranger:?}")
    });
    for node in &mut cluster.nodes {
        restart(node).await?;
        log_progress(format!("node {}: restarted", node.spec.id));
    }
    sleep(OBSERVATION_PERIOD).await;
    applications.stop(&mut report).await;
    Ok(report)
}

/// Stops a node with SIGTERM and restarts it. The readiness check is unauthenticated, so any response is sufficient.
async fn restart(node: &mut crate::node::Node) -> anyhow::Result<()> {
    anyhow::ensure!(
        node.terminate(HEAL_TIMEOUT).await?.is_some(),
        "node {} did not shut down gracefully",
        node.spec.id
    );
    node.start()?;
    let mut client = Client::new(node.spec.address(), HEAL_TIMEOUT);
    let deadline = Instant::now() + HEAL_TIMEOUT;
    loop {
        let response = client.call("GET", "/nacos/v1/console/health/readiness").await;
        if matches!(response, Outcome::Done(Reply { status: 200, .. })) {
            return Ok(());
        }
        anyhow::ensure!(
            Instant::now() < deadline,
            "node {} is not ready: {response:?}",
            node.spec.id
        );
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the Unix time in milliseconds, as used in server responses.
fn unix_time_ms() -> i64 {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    since.map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
}

/// The first administrator, logged in to one node.
struct Administrator {
    client: Client,
    token: String,
}

impl Administrator {
    /// Logs in as soon as the cluster has its first administrator.
    async fn log_in(client: Client) -> anyhow::Result<Administrator> {
        let mut administrator = Administrator {
            client,
            token: String::new(),
        };
        let deadline = Instant::now() + HEAL_TIMEOUT;
        loop {
            match administrator.user_token("nacos").await {
                Ok(token) => {
                    administrator.token = token;
                    return Ok(administrator);
                }
                Err(error) if Instant::now() > deadline => return Err(error),
                Err(_) => sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Returns the token of a user. All users in this scenario have the same password.
    async fn user_token(&mut self, user: &str) -> anyhow::Result<String> {
        let form = encode_form(&[("username", user), ("password", PASSWORD)]);
        let Outcome::Done(reply) = self.client.post("/nacos/v1/auth/login", &form).await else {
            anyhow::bail!("no response to the login request");
        };
        let response: Value = serde_json::from_str(&reply.body).unwrap_or_default();
        let is_real = response["tokenTtl"].as_u64().is_some_and(|seconds| seconds > 600);
        let token = response["accessToken"].as_str().filter(|_| is_real);
        token
            .map(str::to_owned)
            .ok_or_else(|| anyhow::anyhow!("no token for {user}: {} {}", reply.status, reply.body))
    }

    async fn request(&mut self, method: &str, path: &str, pairs: &[(&str, &str)]) -> anyhow::Result<Value> {
        let mut pairs = pairs.to_vec();
        pairs.push(("accessToken", &self.token));
        let target = format!("{path}?{}", encode_form(&pairs));
        match self.client.call(method, &target).await {
            Outcome::Done(Reply { status: 200, body }) => Ok(serde_json::from_str(&body)?),
            other => anyhow::bail!("{method} {path}: {other:?}"),
        }
    }

    /// Returns the applications that would have been rejected since `since_ms` if authentication had been enforced.
    async fn unauthenticated_clients(&mut self, since_ms: i64) -> anyhow::Result<BTreeSet<String>> {
        let path = "/nacos/v3/console/rnacos/access/observed";
        let response = self.request("GET", path, &[]).await?;
        let rows = response["data"]["requests"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        let late = rows
            .iter()
            .filter(|row| row["lastMs"].as_i64().is_some_and(|last| last >= since_ms));
        Ok(late.map(applications::application_identifier).collect())
    }

    async fn create_user(&mut self) -> anyhow::Result<()> {
        let user = [("username", APPLICATION_USER), ("password", PASSWORD)];
        self.request("POST", "/nacos/v1/auth/users", &user).await?;
        let role = [("username", APPLICATION_USER), ("role", APPLICATION_USER)];
        self.request("POST", "/nacos/v1/auth/roles", &role).await?;
        let permission = [
            ("role", APPLICATION_USER),
            ("resource", "public:*:*"),
            ("action", "rw"),
        ];
        self.request("POST", "/nacos/v1/auth/permissions", &permission)
            .await?;
        Ok(())
    }

    /// `force` is needed because the server has seen unauthenticated applications within the last few hours.
    async fn enforce_authentication(&mut self) -> anyhow::Result<()> {
        let path = "/nacos/v3/console/rnacos/access/required";
        self.request("PUT", path, &[("required", "true"), ("force", "true")])
            .await?;
        Ok(())
    }
}
