//! A gRPC test server without the service layer, with handlers defined by the tests.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use proto::nacos::Response as _;
use proto::nacos::config::{
    ConfigPublishRequest, ConfigPublishResponse, ConfigQueryRequest, ConfigQueryResponse,
    ConfigRemoveRequest, ConfigRemoveResponse,
};
use proto::nacos::remote::{HealthCheckRequest, HealthCheckResponse};

use crate::Gateway;
use crate::dispatch::{Call, Failure, HandlerEntry, HandlerTable, handler_table};
use engine::error::Error;
use engine::listener::ConnectionStreamKind;
use engine::listener::{Limits, Listener, ListenerState};
use engine::metrics::GrpcMetrics;
use engine::shutdown::Shutdown;
use engine::tls::Tls;
pub(super) use standalone::grpc_client::{
    CallOutcome, Client, Stream, encode_grpc_frame, json, setup_request,
};

/// Maximum number of bytes in transit in either direction, corresponding to socket buffers.
const SOCKET_BUFFER_BYTES: usize = 64 << 10;

/// A gRPC test server without the service layer.
pub(super) struct TestGrpcServer {
    pub gateway: Arc<Gateway>,
    pub metrics: Arc<GrpcMetrics>,
    server: Arc<ListenerState>,
    pub clients: Shutdown,
    pub network: Shutdown,
}

impl TestGrpcServer {
    /// Starts a test server that is ready to serve clients.
    pub(super) fn start() -> TestGrpcServer {
        let port = TestGrpcServer::start_unready();
        port.gateway.readiness.set_up_to_date();
        port
    }

    /// Starts a test server that behaves like a node that has not loaded its data yet.
    pub(super) fn start_unready() -> TestGrpcServer {
        let clients = Shutdown::new();
        let network = Shutdown::new();
        let metrics = Arc::new(GrpcMetrics::new(HANDLERS.iter().map(|row| row.name)));
        let gateway = Gateway::from_parts(
            None,
            HandlerTable::new(HANDLERS.iter()),
            metrics.clone(),
            true,
            clients.clone(),
        );
        let local = ([127, 0, 0, 1], 9848).into();
        let server = ListenerState::new(
            None,
            gateway.clone(),
            Limits::default(),
            local,
            metrics.clone(),
            &clients,
            &network,
        );
        let server = Arc::new(server);
        drop(network.spawn(server.clone().forward_stop_signals()));
        TestGrpcServer {
            gateway,
            metrics,
            server,
            clients,
            network,
        }
    }

    /// Starts a ready test server that listens on a real socket.
    pub(super) fn start_on_socket(tls: Option<Arc<Tls>>) -> (TestGrpcServer, SocketAddr) {
        let port = TestGrpcServer::start();
        let listener = Listener::bind(([127, 0, 0, 1], 0).into(), Limits::default()).expect("a free port");
        let address = listener.local_address();
        listener.with_tls(tls).serve(
            None,
            port.gateway.clone(),
            port.metrics.clone(),
            &port.clients,
            &port.network,
        );
        (port, address)
    }

    /// The client side of a new connection. Each connection has a different client port.
    pub(super) fn open_connection(&self) -> tokio::io::DuplexStream {
        static NEXT_CLIENT_PORT: AtomicU64 = AtomicU64::new(1);
        let port = 10_000 + (NEXT_CLIENT_PORT.fetch_add(1, Ordering::Relaxed) % 50_000) as u16;
        let (ours, theirs) = tokio::io::duplex(SOCKET_BUFFER_BYTES);
        let remote = ([10, 0, 0, 9], port).into();
        let local = ([127, 0, 0, 1], 9848).into();
        self.server
            .spawn_connection(remote, local, ConnectionStreamKind::Memory(ours));
        theirs
    }

    pub(super) async fn connect_client(&self) -> Client {
        Client::from_stream(self.open_connection()).await
    }

    /// Connects and registers a client. Also returns the server-side state of that client.
    pub(super) async fn registered_client(&self) -> (Client, Stream, Arc<crate::Client>) {
        let (client, stream, id) = self.connect_client().await.register_connection().await;
        let ours = self.gateway.connections().find(&id).expect("it is registered");
        (client, stream, ours)
    }
}

const HANDLERS: &[HandlerEntry] = handler_table! {
    HealthCheckRequest => HealthCheckResponse: handle_health_check;
    ConfigQueryRequest => ConfigQueryResponse: stub_query_handler;
    ConfigPublishRequest => ConfigPublishResponse: slow_publish_handler;
    ConfigRemoveRequest => ConfigRemoveResponse: failing_remove_handler;
};

async fn handle_health_check<'a>(
    _: &Call,
    _: HealthCheckRequest<'_>,
) -> Result<HealthCheckResponse<'a>, Failure> {
    Ok(HealthCheckResponse::ok())
}

/// Returns as many bytes as the Data ID specifies. Panics if the Data ID is not a number.
async fn stub_query_handler<'a>(
    _: &'a Call,
    request: ConfigQueryRequest<'a>,
) -> Result<ConfigQueryResponse<'a>, Failure> {
    let bytes = request.data_id.parse().expect("a panic on purpose");
    Ok(ConfigQueryResponse {
        content: Some("x".repeat(bytes).into()),
        ..ConfigQueryResponse::ok()
    })
}

/// A publish handler that takes one second.
async fn slow_publish_handler<'a>(
    _: &'a Call,
    _: ConfigPublishRequest<'a>,
) -> Result<ConfigPublishResponse<'a>, Failure> {
    tokio::time::sleep(Duration::from_secs(1)).await;
    Ok(ConfigPublishResponse::ok())
}

/// A config removal handler that fails with the error named by the Data ID.
async fn failing_remove_handler<'a>(
    _: &'a Call,
    request: ConfigRemoveRequest<'a>,
) -> Result<ConfigRemoveResponse<'a>, Failure> {
    match &*request.data_id {
        "parameter" => Err(Error::Illegal("dataId".to_owned()).into()),
        "leader" => Err(Error::Unavailable("no leader".to_owned()).into()),
        "unknown" => Err(Error::Indeterminate("no majority answered".to_owned()).into()),
        _ => Ok(ConfigRemoveResponse::ok()),
    }
}
