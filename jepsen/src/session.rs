//! A user session on one node, over HTTP and through the CLI.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use harness::child_process::Program;
use harness::grpc::SdkClient;
use harness::http::encode_form;
use harness::load::CONFIGS_PATH;
use proto::nacos::lock::LockOperationRequest;
use proto::nacos::{Message, request_frame};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::api::{Client, GROUP, Outcome, Reply, classify_write_response};
use crate::node::NodeSpec;

pub(crate) const ADMIN: &str = "nacos";
/// The password of all users.
pub(crate) const PASSWORD: &str = "correct-horse-9";

/// Request timeout, longer than every timeout of the server.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(90);
const RETRY_INTERVAL: Duration = Duration::from_millis(300);

/// A node and an access token for it. Each request uses its own connection, so requests may run concurrently.
#[derive(Clone, Debug)]
pub(crate) struct Session {
    pub(crate) spec: NodeSpec,
    pub(crate) token: String,
}

impl Session {
    pub(crate) fn anonymous(spec: &NodeSpec) -> Session {
        Session {
            spec: spec.clone(),
            token: String::new(),
        }
    }

    pub(crate) async fn login(spec: &NodeSpec, user: &str) -> anyhow::Result<Session> {
        let mut session = Session::anonymous(spec);
        let login = [("username", user), ("password", PASSWORD)];
        let response = session
            .request_json("POST", "/nacos/v1/auth/login", &login)
            .await?;
        session.token = response["accessToken"]
            .as_str()
            .context("the login response contains no token")?
            .to_owned();
        Ok(session)
    }

    /// Sends a request. Each header in `headers` must include its line terminator.
    pub(crate) async fn send(&self, method: &str, target: &str, headers: &str, body: &str) -> Outcome<Reply> {
        let request = format!(
            "{method} {target} HTTP/1.1\r\nHost: {}\r\naccessToken: {}\r\n{headers}Content-Length: {}\r\n\r\n{body}",
            self.spec.address(),
            self.token,
            body.len()
        );
        Client::new(self.spec.address(), REQUEST_TIMEOUT)
            .send(request.as_bytes())
            .await
    }

    pub(crate) async fn call(&self, method: &str, path: &str, parameters: &[(&str, &str)]) -> Outcome<Reply> {
        match method {
            "POST" => {
                self.send(method, path, FORM_CONTENT_TYPE, &encode_form(parameters))
                    .await
            }
            _ => {
                self.send(method, &format!("{path}?{}", encode_form(parameters)), "", "")
                    .await
            }
        }
    }

    /// Sends a request and returns the response body. Fails unless the status is 200.
    pub(crate) async fn request_ok(
        &self,
        method: &str,
        path: &str,
        parameters: &[(&str, &str)],
    ) -> anyhow::Result<String> {
        match self.call(method, path, parameters).await {
            Outcome::Done(Reply { status: 200, body }) => Ok(body),
            other => anyhow::bail!("node {}: {method} {path}: {other:?}", self.spec.id),
        }
    }

    pub(crate) async fn request_json(
        &self,
        method: &str,
        path: &str,
        parameters: &[(&str, &str)],
    ) -> anyhow::Result<Value> {
        Ok(serde_json::from_str(
            &self.request_ok(method, path, parameters).await?,
        )?)
    }

    /// Publishes a config, or deletes it if `content` is `None`.
    pub(crate) async fn write(&self, key: &str, content: Option<&str>) -> Outcome<()> {
        let mut parameters = vec![("dataId", key), ("group", GROUP)];
        parameters.extend(content.map(|content| ("content", content)));
        classify_write_response(
            self.call(
                if content.is_some() { "POST" } else { "DELETE" },
                CONFIGS_PATH,
                &parameters,
            )
            .await,
        )
    }

    /// Reads a config. Returns `None` if it does not exist.
    pub(crate) async fn read(&self, key: &str) -> anyhow::Result<Option<String>> {
        match self
            .call("GET", CONFIGS_PATH, &[("dataId", key), ("group", GROUP)])
            .await
        {
            Outcome::Done(Reply { status: 200, body }) => Ok(Some(body)),
            Outcome::Done(Reply { status: 404, .. }) => Ok(None),
            other => anyhow::bail!("node {}: reading {key}: {other:?}", self.spec.id),
        }
    }

    /// The history of a config.
    pub(crate) async fn config_history(&self, key: &str) -> anyhow::Result<Vec<Value>> {
        let query = [("search", "accurate"), ("dataId", key), ("group", GROUP)];
        let page = self.request_json("GET", "/nacos/v1/cs/history", &query).await?;
        page["pageItems"]
            .as_array()
            .cloned()
            .context("the response contains no history")
    }

    pub(crate) async fn register(&self, service: &str, ip: &str, is_ephemeral: bool) -> anyhow::Result<()> {
        let ephemeral = is_ephemeral.to_string();
        let instance = [
            ("serviceName", service),
            ("ip", ip),
            ("port", "80"),
            ("ephemeral", &ephemeral),
        ];
        self.request_ok("POST", "/nacos/v1/ns/instance", &instance)
            .await
            .map(drop)
    }

    /// The addresses of the enabled instances of a service.
    pub(crate) async fn instances(&self, service: &str) -> anyhow::Result<Vec<String>> {
        let list = self
            .request_json("GET", "/nacos/v1/ns/instance/list", &[("serviceName", service)])
            .await?;
        let hosts = list["hosts"]
            .as_array()
            .context("the response contains no hosts")?;
        Ok(hosts
            .iter()
            .filter_map(|host| Some(host["ip"].as_str()?.to_owned()))
            .collect())
    }

    /// Sends a gRPC request with the token of this session. Fails unless it succeeds.
    pub(crate) async fn grpc(&self, client: &mut SdkClient, request: &impl Message) -> anyhow::Result<Value> {
        let frame = request_frame(request, &[("accessToken", &self.token)], "");
        let response: Value = tokio::time::timeout(REQUEST_TIMEOUT, client.call(frame))
            .await??
            .read()?;
        anyhow::ensure!(response["resultCode"] == 200, "node {}: {response}", self.spec.id);
        Ok(response)
    }

    /// Acquires a lock with a lease of 3 s. Fails if it is held.
    pub(crate) async fn acquire_lock(&self, client: &mut SdkClient, key: &str) -> anyhow::Result<()> {
        let request = format!(
            r#"{{"lockOperationEnum":"ACQUIRE","lockInstance":{{"key":"{key}","expiredTime":3000,"lockType":"NACOS_LOCK"}}}}"#
        );
        let request: LockOperationRequest<'_> = serde_json::from_str(&request)?;
        anyhow::ensure!(
            self.grpc(client, &request).await?["result"] == true,
            "the lock {key} is held"
        );
        Ok(())
    }

    /// Runs an `rnacos` command against this node.
    pub(crate) async fn run_cli(&self, arguments: &[&str]) -> anyhow::Result<CliOutput> {
        let environment = vec![
            ("RNACOS_URL".to_owned(), format!("http://{}", self.spec.address())),
            ("RNACOS_TOKEN".to_owned(), self.token.clone()),
        ];
        run_rnacos_command(&self.spec, environment, arguments).await
    }
}

/// The `Content-Type` header for a form body.
pub(crate) const FORM_CONTENT_TYPE: &str = "Content-Type: application/x-www-form-urlencoded\r\n";

/// The result of a command.
#[derive(Debug)]
pub(crate) struct CliOutput {
    pub(crate) code: Option<i32>,
    /// Standard output and standard error.
    pub(crate) text: String,
}

impl CliOutput {
    /// Returns the output if the exit code is 0.
    pub(crate) fn require_success(self) -> anyhow::Result<String> {
        anyhow::ensure!(
            self.code == Some(0),
            "exit code {:?}: {}",
            self.code,
            self.text.trim()
        );
        Ok(self.text)
    }
}

/// Runs an `rnacos` command. Its output is kept in the directory of the node.
pub(crate) async fn run_rnacos_command(
    spec: &NodeSpec,
    environment: Vec<(String, String)>,
    arguments: &[&str],
) -> anyhow::Result<CliOutput> {
    static COMMAND_COUNTER: AtomicU64 = AtomicU64::new(0);
    let name = format!(
        "command-{}-{}.log",
        COMMAND_COUNTER.fetch_add(1, Ordering::Relaxed),
        arguments[0]
    );
    let mut program = Program::new(&spec.server, arguments, &spec.directory, &name);
    program.environment = environment;
    let mut child = program.start()?;
    let status = child.wait_for_exit(COMMAND_TIMEOUT).await?;
    let status = status.with_context(|| format!("`rnacos {}` timed out", arguments.join(" ")))?;
    Ok(CliOutput {
        code: status.code(),
        text: child.output(),
    })
}

/// Retries an operation until it succeeds. Returns the last error after the timeout.
pub(crate) async fn retry<T, F: Future<Output = anyhow::Result<T>>>(
    timeout: Duration,
    attempt: impl Fn() -> F,
) -> anyhow::Result<T> {
    let deadline = Instant::now() + timeout;
    loop {
        match attempt().await {
            Err(_) if Instant::now() < deadline => sleep(RETRY_INTERVAL).await,
            result => return result,
        }
    }
}
