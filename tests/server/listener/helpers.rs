//! Test helpers: in-process servers, an HTTP client, and a network link that can be cut.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use domain::model::Md5;
use support::http::{HttpResponse, request};
use support::test_server::TestServer;
use support::wait::wait_until;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

pub(crate) const CONFIGS_PATH: &str = "/nacos/v1/cs/configs";
pub(crate) const LISTENER_PATH: &str = "/nacos/v1/cs/configs/listener";

/// A client that opens a connection for each request. All requests have the same additional headers.
#[derive(Clone)]
pub(crate) struct Client {
    pub address: SocketAddr,
    headers: Vec<(&'static str, String)>,
}

impl Client {
    pub(crate) fn new(server: &TestServer) -> Client {
        Client {
            address: server.address(),
            headers: Vec::new(),
        }
    }

    pub(crate) fn with_header(&self, name: &'static str, value: &str) -> Client {
        let mut client = self.clone();
        client.headers.push((name, value.to_owned()));
        client
    }

    pub(crate) async fn send(&self, method: &str, target: &str, form: &str) -> HttpResponse {
        let mut request = request(self.address, method, target);
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        if method == "POST" {
            request = request.form(form);
        }
        request.await
    }

    /// Publishes a config in the group `g`.
    pub(crate) async fn publish(&self, namespace: &str, data_id: &str, content: &str) {
        let form = format!("tenant={namespace}&group=g&dataId={data_id}&content={content}");
        let response = self.send("POST", CONFIGS_PATH, &form).await;
        assert_eq!(
            (response.status, response.body.as_str()),
            (200, "true"),
            "{data_id}"
        );
    }

    pub(crate) async fn remove(&self, data_id: &str) {
        let target = format!("{CONFIGS_PATH}?group=g&dataId={data_id}");
        assert_eq!(self.send("DELETE", &target, "").await.body, "true");
    }

    /// Reads the content from this node; `None` if the config does not exist.
    pub(crate) async fn read(&self, data_id: &str) -> Option<String> {
        let response = self
            .send("GET", &format!("{CONFIGS_PATH}?group=g&dataId={data_id}"), "")
            .await;
        (response.status == 200).then_some(response.body)
    }

    /// Sends a long poll of thirty seconds. Returns the decoded body.
    pub(crate) async fn poll(&self, listening: &str) -> String {
        let client = self.with_header("long-pulling-timeout", "30000");
        let response = client
            .send("POST", LISTENER_PATH, &build_long_poll_form(listening))
            .await;
        assert_eq!(response.status, 200, "{}", response.body);
        decode_poll_result(&response.body)
    }

    /// Like `poll`, but counts each response with status 503 and polls again.
    pub(crate) async fn poll_until_accepted(self, listening: String, rejections: Arc<AtomicUsize>) -> String {
        let client = self.with_header("long-pulling-timeout", "120000");
        loop {
            let response = client
                .send("POST", LISTENER_PATH, &build_long_poll_form(&listening))
                .await;
            if response.status != 503 {
                assert_eq!(response.status, 200, "{}", response.body);
                return decode_poll_result(&response.body);
            }
            rejections.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Sends a long poll from a background task.
    pub(crate) fn spawn_poll(&self, listening: &str) -> JoinHandle<String> {
        let (client, listening) = (self.clone(), listening.to_owned());
        tokio::spawn(async move { client.poll(&listening).await })
    }

    /// Sends a poll that returns immediately. If it waited, it would outlast the test's timeout.
    pub(crate) async fn poll_without_waiting(&self, listening: &str) -> HttpResponse {
        let client = self
            .with_header("long-pulling-timeout", "600000")
            .with_header("long-pulling-timeout-no-hangup", "true");
        client
            .send("POST", LISTENER_PATH, &build_long_poll_form(listening))
            .await
    }

    /// Waits until this number of polls is waiting on this node.
    pub(crate) async fn wait_for_pending_polls(&self, polls: usize) {
        wait_until(&format!("{polls} polls wait"), async || {
            self.has_pending_polls(polls).await
        })
        .await;
    }

    pub(crate) async fn has_pending_polls(&self, polls: usize) -> bool {
        let line = format!("\nrnacos_config_listeners_waiting {polls}\n");
        self.send("GET", "/metrics", "").await.body.contains(&line)
    }
}

/// Creates an entry of `Listening-Configs` for a config of which the client has this content. An empty content means
/// that it has none.
pub(crate) fn listening_configs_entry(data_id: &str, content: &str) -> String {
    format!("{data_id}\u{2}g\u{2}{}\u{1}", md5(content))
}

/// Like `listening_configs_entry`, but with a namespace.
pub(crate) fn namespaced_listening_entry(namespace: &str, data_id: &str, content: &str) -> String {
    format!("{data_id}\u{2}g\u{2}{}\u{2}{namespace}\u{1}", md5(content))
}

fn md5(content: &str) -> String {
    if content.is_empty() {
        String::new()
    } else {
        Md5::of(content.as_bytes()).to_string()
    }
}

/// Builds the form body of a poll.
pub(crate) fn build_long_poll_form(listening: &str) -> String {
    let listening = listening.replace('\u{1}', "%01").replace('\u{2}', "%02");
    format!("Listening-Configs={listening}")
}

/// Decodes a long poll response, replacing its control-character separators with printable ones.
fn decode_poll_result(body: &str) -> String {
    assert!(body.is_empty() || body.ends_with('\n'), "{body:?}");
    body.trim_end().replace("%02", "|").replace("%01", ";")
}

/// A TCP proxy to a node that can be cut. While it is cut, no data passes, and existing connections are closed.
pub(crate) struct PartitionProxy {
    pub address: SocketAddr,
    state: watch::Sender<PartitionProxyState>,
}

#[derive(Clone, Copy, PartialEq)]
struct PartitionProxyState {
    to: Option<SocketAddr>,
    is_cut: bool,
}

impl PartitionProxy {
    /// Creates the proxy; its target address is set later.
    pub(crate) async fn new() -> PartitionProxy {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let state = watch::Sender::new(PartitionProxyState {
            to: None,
            is_cut: false,
        });
        tokio::spawn(forward_connections(listener, state.subscribe()));
        PartitionProxy { address, state }
    }

    pub(crate) fn set_target(&self, to: SocketAddr) {
        self.state.send_modify(|state| state.to = Some(to));
    }

    pub(crate) fn set_partitioned(&self, is_cut: bool) {
        self.state.send_modify(|state| state.is_cut = is_cut);
    }
}

async fn forward_connections(listener: TcpListener, state: watch::Receiver<PartitionProxyState>) {
    while let Ok((mut socket, _)) = listener.accept().await {
        let PartitionProxyState {
            to: Some(to),
            is_cut: false,
        } = *state.borrow()
        else {
            continue;
        };
        let mut state = state.clone();
        tokio::spawn(async move {
            let Ok(mut other) = TcpStream::connect(to).await else {
                return;
            };
            tokio::select! {
                _ = tokio::io::copy_bidirectional(&mut socket, &mut other) => {}
                _ = state.wait_for(|state| state.is_cut) => {}
            }
        });
    }
}
