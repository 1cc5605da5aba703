//! An in-process test server, and raw HTTP requests to it.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::wait::{wait_until, with_timeout};
use domain::state::FEATURE_LEVEL_MAX;
use engine::settings::Settings;
use rnacos::server::Server;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// A server with its own data directory, and functions to send requests to it.
pub struct TestServer {
    server: Server,
    _dir: Arc<TempDir>,
}

/// A parsed HTTP response.
#[derive(Debug)]
pub struct HttpResponse {
    pub status: u16,
    pub head: String,
    pub body: String,
}

impl HttpResponse {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| {
            let (key, value) = line.split_once(':')?;
            key.eq_ignore_ascii_case(name).then(|| value.trim())
        })
    }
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

    /// Starts a server, and returns as soon as it listens.
    pub async fn start(settings: &[(&str, &str)]) -> TestServer {
        TestServer::start_in_directory(Arc::new(tempfile::tempdir().expect("a directory")), settings).await
    }

    async fn wait_until_ready(&self) {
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
        let dir = directory.path().display().to_string();
        let base = [
            ("RNACOS_DATA_DIR", dir.as_str()),
            ("RNACOS_SDK_HOST", "127.0.0.1"),
            ("RNACOS_HTTP_PORT", "0"),
        ];
        let all: Vec<_> = base.iter().chain(settings).copied().collect();
        let server = with_timeout(
            "the server starts",
            Server::start(Settings::with(&all).expect("settings")),
        )
        .await
        .expect("a server");
        TestServer {
            server,
            _dir: directory,
        }
    }

    /// Wraps a server that the test has started itself.
    pub fn from_server(server: Server, dir: Arc<TempDir>) -> TestServer {
        TestServer { server, _dir: dir }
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
        let mut socket = TcpStream::connect(self.address()).await.expect("a connection");
        // The server may respond and close the connection before it has received the entire request.
        drop(with_timeout("the request is read", socket.write_all(request.as_ref())).await);
        read_response(&mut socket).await
    }

    pub async fn get(&self, target: &str) -> HttpResponse {
        self.send_raw(format!("GET {target} HTTP/1.1\r\nhost: x\r\n\r\n"))
            .await
    }

    pub async fn post(&self, target: &str, form: &str) -> HttpResponse {
        let length = form.len();
        self.send_raw(format!(
            "POST {target} HTTP/1.1\r\nhost: x\r\ncontent-type: application/x-www-form-urlencoded\r\n\
             content-length: {length}\r\n\r\n{form}"
        ))
        .await
    }

    pub async fn close(self) {
        assert!(
            with_timeout("the server stops", self.server.stop()).await,
            "the server stops in order"
        );
    }
}

pub async fn read_response(socket: &mut TcpStream) -> HttpResponse {
    let mut bytes = Vec::new();
    loop {
        if let Some(response) = parse_response(&bytes) {
            return response;
        }
        let read = with_timeout("an answer", socket.read_buf(&mut bytes))
            .await
            .unwrap_or(0);
        assert!(
            read > 0,
            "the connection ended after {:?}",
            String::from_utf8_lossy(&bytes)
        );
    }
}

fn parse_response(bytes: &[u8]) -> Option<HttpResponse> {
    let at = bytes.windows(4).position(|window| window == b"\r\n\r\n")?;
    let head = String::from_utf8_lossy(bytes.get(..at)?).into_owned();
    let status = head.split(' ').nth(1)?.parse().ok()?;
    let mut response = HttpResponse {
        status,
        head,
        body: String::new(),
    };
    let rest = bytes.get(at + 4..)?;
    let body = match response.header("transfer-encoding") {
        Some("chunked") => decode_chunked_body(rest)?,
        _ => {
            let length = response.header("content-length");
            let length = length.and_then(|length| length.parse().ok()).unwrap_or(0);
            rest.get(..length)?.to_vec()
        }
    };
    response.body = String::from_utf8_lossy(&body).into_owned();
    Some(response)
}

/// Decodes a chunked body; `None` until all of it has arrived.
fn decode_chunked_body(mut rest: &[u8]) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    loop {
        let end = rest.windows(2).position(|window| window == b"\r\n")?;
        let length = std::str::from_utf8(rest.get(..end)?).ok()?;
        let length = usize::from_str_radix(length, 16).ok()?;
        let begin = end + 2;
        body.extend_from_slice(rest.get(begin..begin + length)?);
        rest = rest.get(begin + length + 2..)?;
        if length == 0 {
            return Some(body);
        }
    }
}
