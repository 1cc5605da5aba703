//! Black-box tests of the listener's limits. Timeouts are shortened so that the tests need not wait for the real ones.

use h2::client::SendRequest;
use http::Request;
use raft::{Boot, Incarnation, NodeId};
use storage::ClusterId;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::sync::Notify;

use super::*;
use crate::cluster::{
    Call, CallRejectionReason, CallReply, CallerKind, ClusterToken, Credentials, ExpectedPeer, Identity,
    LocalIdentity, PeerClient, PeerIdentity, PeerService,
};
use crate::tls::{Files, Protocol};

const TEST_TIMEOUT: Duration = Duration::from_secs(20);

/// Peers authenticate with the cluster token and may do so without TLS, even if clients must use TLS.
#[tokio::test]
async fn peers_may_use_plaintext_when_clients_need_tls() {
    let fixtures = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/tls");
    let files = Files {
        certificates: fixtures.join("first.cert.pem"),
        key: fixtures.join("first.key.pem"),
        client_authorities: None,
    };
    let tls = Tls::load(files, Protocol::Http2)
        .expect("a certificate")
        .with_tls_required(true);
    let server = TestListener::start_with_tls(Limits::default(), Arc::new(UnimplementedHandler), Some(tls));
    let mut client = server.connect().await;
    assert_eq!(request_grpc_status(&mut client, None).await, "7");
    let mut peer = server.connect_as_peer().await;
    let reply = peer.call(&Call::Status, TEST_TIMEOUT).await.unwrap();
    assert!(
        matches!(reply, CallReply::Refused(refused) if refused.reason == CallRejectionReason::Unavailable)
    );
}

#[tokio::test]
async fn only_peers_are_accepted_above_limit() {
    let limits = Limits {
        connections_max: 1,
        peer_reserve: 2,
        ..Limits::default()
    };
    let server = TestListener::start(limits, Arc::new(UnimplementedHandler));
    let mut first = server.connect().await;
    assert_eq!(request_grpc_status(&mut first, None).await, "12");
    let mut second = server.connect().await;
    assert_eq!(
        request_grpc_status(&mut second, None).await,
        "14",
        "a connection of the reserve serves no SDK"
    );
    let mut peer = server.connect_as_peer().await;
    let reply = peer.call(&Call::Status, TEST_TIMEOUT).await.unwrap();
    assert!(
        matches!(reply, CallReply::Refused(refused) if refused.reason == CallRejectionReason::Unavailable)
    );
    let mut turned_away = TcpStream::connect(server.address).await.unwrap();
    // The connection is closed without sending a byte; a reset is equivalent.
    assert_eq!(turned_away.read(&mut [0; 1]).await.unwrap_or(0), 0);
    assert_eq!(
        request_grpc_status(&mut first, None).await,
        "12",
        "those that are there stay"
    );
    let refused = server.metrics.rejected_over_limit.load(Ordering::Relaxed);
    assert_eq!(refused, 2, "one in words, one without");
}

#[tokio::test]
async fn unauthenticated_connection_in_peer_slot_is_closed() {
    let limits = Limits {
        connections_max: 0,
        peer_reserve: 1,
        peer_auth_timeout: Duration::from_millis(1),
        ..Limits::default()
    };
    let server = TestListener::start(limits, Arc::new(UnimplementedHandler));
    let stream = TcpStream::connect(server.address).await.unwrap();
    let Ok((_send, connection)) = h2::client::handshake::<_>(stream).await else {
        return;
    };
    let ended = timeout(TEST_TIMEOUT, connection).await;
    assert!(ended.is_ok(), "it may stay");
}

#[tokio::test]
async fn connection_without_requests_is_closed() {
    let short = Duration::from_millis(1);
    let limits = Limits {
        preface_timeout: short,
        first_request_timeout: short,
        registration_timeout: short,
        ..Limits::default()
    };
    let server = TestListener::start(limits, Arc::new(UnimplementedHandler));
    let mut mute = TcpStream::connect(server.address).await.unwrap();
    let end = timeout(TEST_TIMEOUT, mute.read_to_end(&mut Vec::new())).await;
    assert!(end.is_ok(), "it may stay");
}

/// A client that sends requests but never registers.
#[derive(Debug)]
struct UnregisteredClient;

impl Handler for UnregisteredClient {
    fn open(self: Arc<Self>, _: &Arc<ConnectionHandle>) -> Arc<dyn ConnectionHandler> {
        self
    }
}

impl ConnectionHandler for UnregisteredClient {
    fn handle(self: Arc<Self>, (_, respond): PeerRequestExchange) -> BoxFuture<'static, ()> {
        reject_with_status(respond, UNIMPLEMENTED_STATUS);
        Box::pin(std::future::ready(()))
    }

    fn is_registered(&self) -> bool {
        false
    }
}

#[tokio::test]
async fn connection_that_never_registers_is_closed() {
    let limits = Limits {
        registration_timeout: Duration::from_millis(1),
        ..Limits::default()
    };
    let server = TestListener::start(limits, Arc::new(UnregisteredClient));
    let stream = TcpStream::connect(server.address).await.unwrap();
    let (mut send, connection) = h2::client::handshake::<_>(stream).await.unwrap();
    let (response, _stream) = send.send_request(request(None), true).unwrap();
    let ended = timeout(TEST_TIMEOUT, connection).await;
    assert!(ended.is_ok(), "it may stay");
    assert_eq!(response.await.unwrap().headers()["grpc-status"], "12");
}

#[tokio::test]
async fn oversized_headers_reject_only_that_request() {
    let server = TestListener::start(Limits::default(), Arc::new(UnimplementedHandler));
    let mut send = server.connect().await;
    assert_eq!(
        request_grpc_status(&mut send, Some("a".repeat(40 << 10))).await,
        "refused"
    );
    assert_eq!(
        request_grpc_status(&mut send, Some("a".repeat(8 << 10))).await,
        "12"
    );
}

#[tokio::test]
async fn open_streams_finish_on_shutdown() {
    let handler = Arc::new(BlockingHandler::default());
    let server = TestListener::start(Limits::default(), handler.clone());
    let send = server.connect().await;
    let (response, _stream) = send
        .clone()
        .ready()
        .await
        .unwrap()
        .send_request(request(None), true)
        .unwrap();
    handler.request_received.notified().await;
    server.shutdown.begin();
    handler.resume.notify_one();
    assert_eq!(response.await.unwrap().headers()["grpc-status"], "12");
    drop(send);
    assert!(server.shutdown.wait_for_tasks(TEST_TIMEOUT).await);
    assert!(server.clients.wait_for_tasks(TEST_TIMEOUT).await);
    assert_eq!(*handler.closed.lock(), 1);
    assert!(
        TcpStream::connect(server.address).await.is_err(),
        "nobody listens any more"
    );
}

#[tokio::test]
async fn unfinished_streams_are_aborted_at_deadline() {
    let handler = Arc::new(BlockingHandler::default());
    let server = TestListener::start(Limits::default(), handler.clone());
    let send = server.connect().await;
    let (response, _stream) = send
        .clone()
        .ready()
        .await
        .unwrap()
        .send_request(request(None), true)
        .unwrap();
    handler.request_received.notified().await;
    server.shutdown.begin();
    assert!(timeout(TEST_TIMEOUT, response).await.expect("cut").is_err());
    handler.resume.notify_one();
    assert!(server.shutdown.wait_for_tasks(TEST_TIMEOUT).await);
}

/// Takes much longer than the grace period to respond.
struct SlowHandler(Arc<ConnectionHandle>);

struct SlowServer(Arc<Notify>);

impl Handler for SlowServer {
    fn open(self: Arc<Self>, connection: &Arc<ConnectionHandle>) -> Arc<dyn ConnectionHandler> {
        self.0.notify_one();
        Arc::new(SlowHandler(connection.clone()))
    }
}

impl ConnectionHandler for SlowHandler {
    fn handle(self: Arc<Self>, (_, respond): PeerRequestExchange) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let _in_progress = self.0.begin_request();
            sleep(Duration::from_secs(5)).await;
            reject_with_status(respond, UNIMPLEMENTED_STATUS);
        })
    }
}

#[tokio::test(start_paused = true)]
async fn stop_waits_for_a_request_in_progress() {
    let has_request = Arc::new(Notify::new());
    let clients = Shutdown::new();
    let network = Shutdown::new();
    let address = SocketAddr::from(([127, 0, 0, 1], 1));
    let handler = Arc::new(SlowServer(has_request.clone()));
    let metrics = Arc::new(GrpcMetrics::new(std::iter::empty()));
    let server = Arc::new(ListenerState::new(
        None,
        handler,
        Limits::default(),
        address,
        metrics,
        &clients,
        &network,
    ));
    drop(network.spawn(server.clone().forward_stop_signals()));
    let (near, far) = tokio::io::duplex(1 << 16);
    server.spawn_connection(address, address, ConnectionStreamKind::Memory(far));
    let (mut send, connection) = h2::client::handshake(near).await.unwrap();
    drop(tokio::spawn(connection));

    let (response, _stream) = send.send_request(request(None), true).unwrap();
    has_request.notified().await;
    clients.begin();
    assert_eq!(response.await.unwrap().headers()["grpc-status"], "12");
}

#[tokio::test]
async fn port_in_use_error_includes_hint() {
    let server = TestListener::start(Limits::default(), Arc::new(UnimplementedHandler));
    let error = Listener::bind(server.address, Limits::default()).err().unwrap();
    let sentence = error.to_string();
    assert!(
        sentence.contains("RNACOS_GRPC_PORT") && sentence.contains(&server.address.to_string()),
        "{sentence}"
    );
}

/// A listener on a free port, with a peer protocol that uses the token "secret".
struct TestListener {
    address: SocketAddr,
    metrics: Arc<GrpcMetrics>,
    shutdown: Shutdown,
    /// Stop signal for client connections.
    clients: Shutdown,
}

impl TestListener {
    fn start(limits: Limits, handler: Arc<dyn Handler>) -> TestListener {
        TestListener::start_with_tls(limits, handler, None)
    }

    fn start_with_tls(limits: Limits, handler: Arc<dyn Handler>, tls: Option<Tls>) -> TestListener {
        let shutdown = Shutdown::new();
        let listener = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0)), limits).unwrap();
        let listener = listener.with_tls(tls.map(Arc::new));
        let address = listener.local_address();
        let token = ClusterToken::new("secret");
        let server = PeerServer::new(
            LocalIdentity::new(test_identity(1)),
            token,
            Arc::new(NoopPeerService),
            None,
            shutdown.clone(),
        );
        let metrics = Arc::new(GrpcMetrics::new(std::iter::empty()));
        listener.serve(
            Some(Arc::new(server)),
            handler,
            metrics.clone(),
            &shutdown,
            &shutdown,
        );
        TestListener {
            address,
            metrics,
            shutdown,
            clients: Shutdown::new(),
        }
    }

    async fn connect(&self) -> SendRequest<Bytes> {
        let stream = TcpStream::connect(self.address).await.unwrap();
        let (send, connection) = h2::client::handshake(stream).await.unwrap();
        drop(self.clients.spawn(async move { drop(connection.await) }));
        send
    }

    async fn connect_as_peer(&self) -> PeerClient {
        let credentials = Credentials::new(ClusterToken::new("secret"), CallerKind::Member, test_identity(2));
        let address = self.address.to_string();
        PeerClient::connect(&address, &credentials, ExpectedPeer::default(), TEST_TIMEOUT)
            .await
            .unwrap()
    }
}

fn test_identity(id: u64) -> Identity {
    Identity {
        cluster_id: Some(ClusterId(1)),
        node_id: NodeId(id),
        incarnation: Incarnation(id),
        boot: Boot(1),
        feature_level: domain::state::FEATURE_LEVEL_MAX,
        address: String::new(),
        ..Identity::for_cli_command()
    }
}

struct NoopPeerService;

impl PeerService for NoopPeerService {
    fn on_raft_messages(&self, _: &PeerIdentity, _: Vec<raft::Message>) {}

    fn call<'a>(&'a self, _: &'a PeerIdentity, _: Call) -> BoxFuture<'a, CallReply> {
        Box::pin(async { CallReply::rejection(CallRejectionReason::Unavailable, "deaf") })
    }

    fn on_peer_unreachable(&self, _: NodeId) {}
}

/// A handler that responds only when the test releases it.
#[derive(Default)]
struct BlockingHandler {
    request_received: Arc<Notify>,
    resume: Arc<Notify>,
    closed: Mutex<u32>,
}

impl Handler for BlockingHandler {
    fn open(self: Arc<Self>, _: &Arc<ConnectionHandle>) -> Arc<dyn ConnectionHandler> {
        self
    }
}

impl ConnectionHandler for BlockingHandler {
    fn handle(self: Arc<Self>, (_, respond): PeerRequestExchange) -> BoxFuture<'static, ()> {
        self.request_received.notify_one();
        let go_on = self.resume.clone();
        Box::pin(async move {
            go_on.notified().await;
            reject_with_status(respond, UNIMPLEMENTED_STATUS);
        })
    }

    fn on_closed(&self) {
        *self.closed.lock() += 1;
    }
}

fn request(header: Option<String>) -> Request<()> {
    let request = Request::post("http://server/a.Service/Method");
    match header {
        Some(value) => request.header("x-large", value).body(()).unwrap(),
        None => request.body(()).unwrap(),
    }
}

/// The gRPC status of a request; "refused" if it was not accepted.
async fn request_grpc_status(send: &mut SendRequest<Bytes>, header: Option<String>) -> String {
    let mut ready = send.clone().ready().await.unwrap();
    let (response, _stream) = ready.send_request(request(header), true).unwrap();
    match response.await {
        Ok(response) if response.status().is_success() => {
            response.headers()["grpc-status"].to_str().unwrap().to_owned()
        }
        _ => "refused".to_owned(),
    }
}
