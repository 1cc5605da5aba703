//! An in-process test server, and HTTP requests to it.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::http::{HttpResponse, Request, exchange, request};
use crate::wait::{wait_until, with_timeout};
use domain::state::FEATURE_LEVEL_MAX;
use engine::local_command::{LocalCommand, LocalResponse};
use harness::node::UNUSED_HEALTH_CHECK_PORT;
use rnacos::server::{Server, Tuning};
use settings::Settings;
use tempfile::TempDir;
use tokio::net::TcpStream;

/// With this setting, the routes of the console need no login.
pub const CONSOLE_AUTH_DISABLED: (&str, &str) = ("RNACOS_ENABLE_CONSOLE_AUTH", "false");

/// With this setting, a server is not a local node, so it accepts forwarding headers and any host name.
pub const OPEN_TO_OTHER_MACHINES: (&str, &str) = ("RNACOS_ENABLE_OPEN_API_AUTH", "false");

/// For a test that sets the health of an instance itself.
pub const HEALTH_CHECKS_OFF: (&str, &str) = ("RNACOS_NAMING_HEALTH_CHECKS", "off");

/// With these settings, health checks connect to persistent instances. Each must be a loopback socket of the test.
pub const CONNECTING_HEALTH_CHECKS: [(&str, &str); 2] = [
    ("RNACOS_NAMING_HEALTH_CHECK_NETWORKS", "127.0.0.1/32"),
    ("RNACOS_NAMING_HEALTH_CHECK_PORTS", "1-65535"),
];

/// A server with its own data directory, and functions to send requests to it.
pub struct TestServer {
    server: Server,
    dir: Arc<TempDir>,
}

impl TestServer {
    /// Starts a server, and waits until it serves all requests. A new node serves registry queries only after it has
    /// queried the other nodes.
    pub async fn start_ready(settings: &[(&str, &str)]) -> TestServer {
        let server = TestServer::start(settings).await;
        server.wait_until_ready().await;
        let limit = settings
            .iter()
            .find(|(name, _)| *name == "RNACOS_FEATURE_LEVEL_MAX");
        let newest = FEATURE_LEVEL_MAX.to_string();
        server
            .wait_for_feature_level(limit.map_or(&newest, |(_, level)| level))
            .await;
        server
    }

    /// Starts a ready server whose console routes need no login.
    pub async fn start_open() -> TestServer {
        TestServer::start_ready(&[CONSOLE_AUTH_DISABLED]).await
    }

    /// Starts a server, and returns as soon as it listens.
    pub async fn start(settings: &[(&str, &str)]) -> TestServer {
        TestServer::start_in_directory(Arc::new(tempfile::tempdir().expect("a directory")), settings).await
    }

    pub async fn wait_until_ready(&self) {
        wait_until("the server is ready", async || {
            let response = self.get("/nacos/v2/console/health/readiness").await;
            (response.status == 200).then_some(()).ok_or(response)
        })
        .await;
    }

    /// Waits for a feature level, which a new server reaches a few milliseconds after it is ready. If metrics require
    /// authentication, this does not wait, and the test must wait for the features that it needs.
    pub async fn wait_for_feature_level(&self, level: &str) {
        let line = format!("rnacos_feature_level {level}\n");
        wait_until(&line, async || {
            let metrics = self.get("/metrics").await;
            metrics.status != 200 || metrics.body.contains(&line)
        })
        .await;
    }

    /// Starts a server with a data directory that outlives it.
    pub async fn start_in_directory(directory: Arc<TempDir>, settings: &[(&str, &str)]) -> TestServer {
        let started = TestServer::try_start(directory, settings, Tuning::default());
        started.await.expect("a server")
    }

    pub async fn try_start(
        directory: Arc<TempDir>,
        settings: &[(&str, &str)],
        tuning: Tuning,
    ) -> anyhow::Result<TestServer> {
        domain::test_timers::enable();
        let dir = directory.path().display().to_string();
        let base = [
            ("RNACOS_DATA_DIR", dir.as_str()),
            ("RNACOS_SDK_HOST", "127.0.0.1"),
            ("RNACOS_HTTP_PORT", "0"),
            UNUSED_HEALTH_CHECK_PORT,
        ];
        let settings = Settings::with(&[&base, settings].concat()).expect("settings");
        let server = with_timeout("the server starts", Server::start_tuned(settings, tuning)).await?;
        Ok(TestServer {
            server,
            dir: directory,
        })
    }

    pub fn server(&self) -> &Server {
        &self.server
    }

    /// Runs a command through the data directory, as the command line does on a node.
    pub async fn run_local_command(&self, command: LocalCommand) -> LocalResponse {
        command.submit(self.dir.path()).expect("the command is written");
        wait_until("a response", async || {
            LocalResponse::read_and_remove(self.dir.path()).expect("the response is read")
        })
        .await
    }

    pub fn address(&self) -> SocketAddr {
        self.server.http_address()
    }

    pub fn grpc_address(&self) -> SocketAddr {
        self.server.grpc_address()
    }

    /// Index of the last applied entry of the log.
    pub fn applied_index(&self) -> u64 {
        self.server.consensus().applied().0
    }

    /// Sends bytes on a new connection, and reads the first response.
    pub async fn send_raw(&self, request: impl AsRef<[u8]>) -> HttpResponse {
        let socket = TcpStream::connect(self.address()).await.expect("a connection");
        exchange(socket, request.as_ref()).await
    }

    pub fn request(&self, method: &str, target: &str) -> Request {
        request(self.address(), method, target)
    }

    pub fn get(&self, target: &str) -> Request {
        self.request("GET", target)
    }

    pub fn post(&self, target: &str, form: &str) -> Request {
        self.request("POST", target).form(form)
    }

    pub fn put(&self, target: &str) -> Request {
        self.request("PUT", target)
    }

    pub fn delete(&self, target: &str) -> Request {
        self.request("DELETE", target)
    }

    pub async fn metric(&self, series: &str) -> u64 {
        self.get("/metrics").await.metric(series)
    }

    pub async fn close(self) {
        assert!(
            with_timeout("the server stops", self.server.stop()).await,
            "the server stops in order"
        );
    }
}
