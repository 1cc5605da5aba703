//! Moving clients to other nodes with `ConnectResetRequest`.
//!
//! The client is not forced to move. If it complies, it opens a new connection, closes this one, and registers its
//! instances again some seconds later. They stay listed meanwhile. A client that ignores the request stays connected.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use proto::nacos::remote::ConnectResetRequest;
use serde_json::Value;
use tokio::time::sleep;

use super::config_metrics;
use super::connection::{Client, Connections};
use engine::clock;
use engine::cluster::BoxFuture;
use engine::metrics::GrpcMetrics;
use rnacos_service::clients::{ClientConnections, ClientMetricsRequest, ConnectedClient, RedirectTarget};

/// Number of clients moved at a time, to limit the load on the receiving nodes.
const REDIRECT_BATCH_SIZE: usize = 100;
/// Delay between batches.
const REDIRECT_BATCH_DELAY: Duration = Duration::from_millis(200);

/// How long a request to move stays in effect. SDKs check their connection every 5 to 10 s.
const MOVE_REQUEST_MS: u64 = 15_000;
/// Time for a Java client to obey a request to move that it has queued during a health check.
const QUEUED_MOVE_MS: u64 = 1_000;

impl Client {
    /// Whether a request to move is in effect.
    pub(super) fn is_asked_to_move(&self) -> bool {
        let end_ms = self.move_request_end_ms.load(Relaxed);
        end_ms != 0 && self.connection.age_ms() < end_ms
    }

    /// Whether health checks and listen requests must fail so that the client moves. The Go SDK obeys a
    /// `ConnectResetRequest` only if its next health check fails, and the Python SDK cannot parse one.
    ///
    /// A failure must not cause a second reconnect. The Java SDK obeys the request, and would leave its next node without
    /// being asked. The Python SDK is moving after one failed check, however long that takes, and never listens again if
    /// a second reconnect interrupts its listen request.
    pub(super) fn must_be_urged_to_move(&self) -> bool {
        if !self.is_asked_to_move() || self.setup.is_java_sdk() {
            return false;
        }
        !(self.setup.is_python_sdk() && self.has_failed_health_check.load(Relaxed))
    }

    /// Lets a request to move expire early if a health check suggests that the client has ignored it.
    ///
    /// The Java SDK ignores the request between a failed call and its next health check, and listen requests keep failing
    /// on a stale node. It sends no health checks while it reconnects. Other connections are not asked again early,
    /// because a second reconnect would remove their instances and locks.
    pub(super) fn expire_ignored_move_request(&self) {
        if self.setup.is_java_config_client() {
            let end_ms = self.connection.age_ms() + QUEUED_MOVE_MS;
            self.move_request_end_ms.fetch_min(end_ms, Relaxed);
        }
    }

    pub(super) fn cancel_move_request(&self) {
        self.move_request_end_ms.store(0, Relaxed);
    }

    /// Asks the client to connect to another node. Returns false if the request could not be sent.
    pub fn request_reconnect(&self, to: Option<&RedirectTarget>) -> bool {
        self.move_request_end_ms
            .store(self.connection.age_ms() + MOVE_REQUEST_MS, Relaxed);
        self.move_requested.notify_waiters();
        super::handlers::expect_move(self);
        let sent = self.push_unacknowledged(|id| ConnectResetRequest {
            request_id: Some(id),
            server_ip: to.map(|to| to.ip.as_str().into()),
            server_port: to.map(|to| to.port.to_string().into()),
            connection_id: Some((&*self.id).into()),
            ..ConnectResetRequest::default()
        });
        sent.is_ok()
    }

    fn to_connected_client(&self) -> ConnectedClient {
        let labels = self.setup.labels.iter();
        ConnectedClient {
            id: self.id.to_string(),
            client_ip: self.setup.client_ip.to_string(),
            remote: self.remote,
            version: self.setup.version.to_string(),
            app_name: self.setup.app_name.to_string(),
            namespace: self.setup.namespace.to_string(),
            labels: labels
                .map(|(label, value)| (label.to_string(), value.to_string()))
                .collect(),
            registered_ms: self.registered_ms,
            heard_ms: clock::wall_ms() - i64::try_from(self.idle_ms()).unwrap_or(i64::MAX),
        }
    }
}

impl ClientConnections for Connections {
    fn list(&self) -> Vec<ConnectedClient> {
        self.clients()
            .iter()
            .map(|client| client.to_connected_client())
            .collect()
    }

    fn list_matching(&self, is_wanted: &dyn Fn(&str, &str) -> bool) -> Vec<ConnectedClient> {
        self.clients()
            .iter()
            .filter(|client| is_wanted(&client.id, &client.setup.client_ip))
            .map(|client| client.to_connected_client())
            .collect()
    }

    fn count(&self) -> usize {
        self.len()
    }

    fn metrics<'a>(&'a self, asked: &'a ClientMetricsRequest) -> BoxFuture<'a, BTreeMap<String, Value>> {
        Box::pin(config_metrics::collect_config_metrics(self, asked))
    }

    fn redirect_one(&self, id: &str, to: Option<&RedirectTarget>) -> bool {
        let Some(client) = self.find(id) else { return false };
        self.metrics().resets.fetch_add(1, Relaxed);
        client.request_reconnect(to)
    }

    fn redirect_excess(&self, keep: usize, to: Option<&RedirectTarget>) -> usize {
        let mut clients = self.clients();
        // The newest clients are moved first, because they have the fewest subscriptions and instances.
        clients.sort_by_key(|client| client.registered_ms);
        let leaving = clients.split_off(keep.min(clients.len()));
        let count = leaving.len();
        self.redirect_in_background(leaving, to.cloned());
        count
    }
}

impl Connections {
    pub(super) fn redirect_in_background(&self, clients: Vec<Arc<Client>>, to: Option<RedirectTarget>) {
        let metrics = Arc::clone(self.metrics());
        self.shutdown_signal().spawn_until_shutdown(async move {
            redirect_in_batches(&clients, to.as_ref(), &metrics, || true).await
        });
    }
}

/// Asks these clients to reconnect to another node, as long as `is_wanted` returns true.
pub(super) async fn redirect_in_batches(
    clients: &[Arc<Client>],
    to: Option<&RedirectTarget>,
    metrics: &GrpcMetrics,
    is_wanted: impl Fn() -> bool,
) {
    for batch in clients.chunks(REDIRECT_BATCH_SIZE).take_while(|_| is_wanted()) {
        for client in batch {
            metrics.resets.fetch_add(1, Relaxed);
            client.request_reconnect(to);
        }
        sleep(REDIRECT_BATCH_DELAY).await;
    }
}
