//! State shared by all client connections of a node.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use http::{HeaderMap, HeaderName};
use tracing::warn;

use super::connection::{Client, Connections};
use super::dispatch::HandlerTable;
use super::handlers;
use super::session::GrpcSession;
use engine::capacity::RequestBudgets;
use engine::clock;
use engine::cluster::FailureLogLimiter;
use engine::listener::ConnectionHandle;
use engine::listener::{ConnectionHandler, Handler};
use engine::metrics::GrpcMetrics;
use engine::shutdown::Shutdown;
use rnacos_service::Services;
use rnacos_service::access::Access;
use rnacos_service::base::readiness::Readiness;
use rnacos_service::clients::Clients;

/// Serves SDKs. Contains the state shared by all client connections.
pub struct Gateway {
    /// The service layer; `None` in transport-level tests.
    services: Option<Arc<Services>>,
    pub(super) connections: Arc<Connections>,
    pub(super) table: HandlerTable,
    pub(super) readiness: Arc<Readiness>,
    /// Whether this node serves only its own machine.
    pub(super) is_local: bool,
    pub(super) metrics: Arc<GrpcMetrics>,
    /// Memory budgets of the node for requests in progress.
    pub(super) budgets: RequestBudgets,
    /// Triggered when clients are to be disconnected.
    pub(super) stopping: Shutdown,
    /// Whether large messages are compressed for clients that accept compression.
    compresses: bool,
    /// Addresses whose malformed requests were logged recently.
    error_log_limiter: FailureLogLimiter<IpAddr>,
}

impl fmt::Debug for Gateway {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gateway").finish_non_exhaustive()
    }
}

/// Creates the gRPC port's metrics, with a counter for each request type that has a handler.
pub fn new_metrics() -> GrpcMetrics {
    GrpcMetrics::new(handlers::handler_entries().map(|row| row.name))
}

impl Gateway {
    /// Serves requests with `services` until `stopping` is triggered. With `compresses`, large messages are compressed
    /// for clients that accept compression.
    pub fn new(services: Arc<Services>, compresses: bool, stopping: Shutdown) -> Arc<Gateway> {
        let metrics = services.operation.metrics.grpc.clone();
        let table = HandlerTable::new(handlers::handler_entries());
        let gateway = Gateway::from_parts(Some(services.clone()), table, metrics, compresses, stopping);
        services.clients.set_protocol_adapter(gateway.connections.clone());
        gateway
    }

    pub(super) fn from_parts(
        services: Option<Arc<Services>>,
        table: HandlerTable,
        metrics: Arc<GrpcMetrics>,
        compresses: bool,
        stopping: Shutdown,
    ) -> Arc<Gateway> {
        let gateway = Arc::new(Gateway {
            connections: Arc::new(Connections::new(metrics.clone(), stopping.clone())),
            table,
            readiness: services
                .as_ref()
                .map(|services| Arc::clone(&services.cluster.readiness))
                .unwrap_or_default(),
            is_local: services.as_ref().is_some_and(|services| services.node.is_local),
            metrics,
            budgets: services.as_ref().map_or_else(
                || RequestBudgets::new(0),
                |services| services.node.request_budgets.clone(),
            ),
            stopping,
            compresses,
            error_log_limiter: FailureLogLimiter::new(),
            services,
        });
        let watched = gateway.clone();
        gateway
            .stopping
            .spawn_until_shutdown(super::liveness::monitor_clients(watched));
        let watched = gateway.clone();
        gateway
            .stopping
            .spawn_until_shutdown(super::push_permissions::monitor_permissions(watched));
        if gateway.services.is_some() {
            let redirect = super::evacuation::evacuate_clients(gateway.clone());
            gateway.stopping.spawn_until_shutdown(redirect);
            let waited_for = gateway.clone();
            gateway
                .stopping
                .spawn_until_shutdown(handlers::notify_locks(waited_for));
        }
        gateway
    }

    /// The service layer.
    pub(super) fn services(&self) -> &Arc<Services> {
        match &self.services {
            Some(services) => services,
            None => {
                unreachable!(
                    "this gRPC handler needs the service layer, but the server was started without it"
                )
            }
        }
    }

    /// The access control service; `None` in transport-level tests.
    pub(super) fn access_control(&self) -> Option<&Access> {
        self.services.as_ref().map(|services| &*services.access)
    }

    /// True if responses on a stream with these headers may be compressed with gzip.
    pub(super) fn may_compress(&self, headers: &HeaderMap) -> bool {
        static ACCEPT_ENCODING: HeaderName = HeaderName::from_static("grpc-accept-encoding");
        let lists = headers.get_all(&ACCEPT_ENCODING).into_iter();
        let mut offered = lists.flat_map(|list| list.as_bytes().split(|byte| *byte == b','));
        self.compresses && offered.any(|name| name.trim_ascii() == b"gzip")
    }

    /// The service that tracks this node's clients; `None` in transport-level tests.
    pub(super) fn client_service(&self) -> Option<&Clients> {
        self.services.as_ref().map(|services| &*services.clients)
    }

    /// Called after a client has registered and received its response.
    pub(super) fn on_client_registered(&self, client: &Arc<Client>) {
        if self.services.is_some() {
            handlers::on_client_registered(client, self);
        }
    }

    /// Called before the stream of a client is ended.
    pub(super) fn on_stream_ending(&self, client: &Client) {
        if self.services.is_some() {
            handlers::on_stream_ending(client);
        }
    }

    /// All registered clients.
    pub fn connections(&self) -> &Arc<Connections> {
        &self.connections
    }

    /// Counts a malformed request, and logs it once a minute for each address.
    pub(super) fn record_malformed_request(&self, remote: SocketAddr, reason: &dyn fmt::Display) {
        self.metrics.malformed.fetch_add(1, Relaxed);
        self.log_client_error(remote, "client sent a malformed message", reason);
    }

    /// Logs a client error, at most once a minute per address.
    pub(super) fn log_client_error(&self, remote: SocketAddr, what: &str, reason: &dyn fmt::Display) {
        if let Some(silent) = self.error_log_limiter.record(remote.ip(), clock::now()) {
            warn!(%remote, silent, "{what}: {reason}");
        }
    }
}

impl Handler for Gateway {
    fn open(self: Arc<Self>, line: &Arc<ConnectionHandle>) -> Arc<dyn ConnectionHandler> {
        GrpcSession::new(self, line.clone())
    }
}
