//! Handles the setup and the unary requests of one gRPC connection.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response, header};
use parking_lot::Mutex;
use proto::nacos::config::{ConfigBatchListenRequest, ConfigChangeBatchListenResponse};
use proto::nacos::remote::{HealthCheckRequest, ServerCheckRequest, ServerCheckResponse};
use proto::nacos::{self, Message as _, Payload, Response as _, code};
use tokio::sync::{Notify, Semaphore};
use tokio::time::timeout;

use super::body::{self, BodyReservation, CONNECTION_BODY_BYTES_MAX, Encoding};
use super::connection::Client;
use super::dispatch::{self, Call, EncodedResponse, is_config_request, is_inter_node_request};
use super::frame::Frame;
use super::gateway::Gateway;
use super::message_queue::MessageQueue;
use super::write_call::WriteCall;
use super::{admission, redo, stream, unsupported_ai_requests};
use engine::capacity::MemoryBudget;
use engine::clock;
use engine::cluster::{BoxFuture, PeerRequestExchange};
use engine::listener::ConnectionHandle;
use engine::listener::{ConnectionHandler, GrpcStatus, UNIMPLEMENTED_STATUS, reject_with_status};
use engine::local_node;
use engine::waiting_client::WaitingClient;
use rnacos_service::clients::admission::ConnectionSlot;
use rnacos_service::clients::load_monitor::CONCURRENT_GRPC_REQUESTS_MAX;
use rnacos_service::clients::request_stats::CountedRequest;

pub(super) const UNARY_PATH: &str = "/Request/request";
pub(super) const STREAM_PATH: &str = "/BiRequestStream/requestBiStream";

/// Maximum time that a request waits for its connection to be registered. SDKs send their first requests a few
/// milliseconds after the `ConnectionSetupRequest`, on streams that may overtake it.
const REGISTRATION_TIMEOUT: Duration = Duration::from_millis(200);
/// Maximum time for which a starting node holds a listen request of the Python SDK. After an outage, that SDK often
/// connects twice within a second, and never listens again if it closes the first connection with a listen request in
/// flight.
const PYTHON_LISTEN_HOLD_MAX: Duration = Duration::from_millis(100);
/// Timeout for sending a response to a slow client. When it expires, the stream is reset.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum total size of a connection's unsent responses. Beyond it, the stream is reset.
const RESPONSES_BYTES_MAX: usize = 16 << 20;
/// Size of the chunks in which a delayed response is sent.
const CHUNK_BYTES: usize = 16 << 10;

/// The gRPC session of one client connection.
pub(super) struct GrpcSession {
    pub(super) gateway: Arc<Gateway>,
    pub(super) connection: Arc<ConnectionHandle>,
    pub(super) id: Arc<str>,
    client: Mutex<Option<Arc<Client>>>,
    /// Whether the connection was ever registered. If so, requests do not wait for a registration after it has been
    /// unregistered.
    was_registered: AtomicBool,
    /// Notified when the connection is registered, or when it is clear that it never will be.
    settled: Notify,
    /// Whether the bidirectional stream is open.
    has_stream: AtomicBool,
    /// The outgoing message queue of the stream. Set as soon as the stream opens, so that the stream can be ended even
    /// if the client never registers.
    queue: Mutex<Option<Arc<MessageQueue>>>,
    /// Memory budget for unsent responses, in KiB.
    response_budget: Semaphore,
    /// Memory budget for requests that are being read.
    pub(super) body_budget: MemoryBudget,
    /// The connection's slot in the admission queue. `None` in transport-level tests.
    admission_slot: Option<ConnectionSlot>,
}

impl GrpcSession {
    pub(super) fn new(gateway: Arc<Gateway>, connection: Arc<ConnectionHandle>) -> Arc<GrpcSession> {
        let remote = connection.remote;
        let id = format!(
            "{}_{}_{}",
            connection.since_ms,
            remote.ip().to_canonical(),
            remote.port()
        );
        Arc::new(GrpcSession {
            admission_slot: gateway
                .client_service()
                .map(|clients| clients.admission.connection_slot(remote.ip())),
            gateway,
            connection,
            id: id.into(),
            client: Mutex::new(None),
            was_registered: AtomicBool::new(false),
            settled: Notify::new(),
            has_stream: AtomicBool::new(false),
            queue: Mutex::new(None),
            response_budget: Semaphore::new(RESPONSES_BYTES_MAX >> 10),
            body_budget: MemoryBudget::new(CONNECTION_BODY_BYTES_MAX),
        })
    }

    pub(super) fn client(&self) -> Option<Arc<Client>> {
        self.client.lock().clone()
    }

    /// Assigns the connection to `client`.
    pub(super) fn register(&self, client: Arc<Client>) {
        self.gateway.connections.add(client.clone());
        *self.client.lock() = Some(client);
        self.was_registered.store(true, Ordering::Release);
        self.settled.notify_waiters();
    }

    /// Called when the stream has ended, which also ends the registration.
    pub(super) fn unregister(&self) {
        let client = self.client.lock().take();
        if let Some(client) = client {
            self.gateway.connections.remove(&client);
        }
        // IMPORTANT: remove the queue before allowing a new stream. Otherwise this could remove the new stream's queue.
        let queue = self.queue.lock().take();
        drop(queue);
        self.has_stream.store(false, Ordering::Release);
        self.settled.notify_waiters();
    }

    /// Claims the bidirectional stream of the connection. Returns false if another stream is still open.
    pub(super) fn try_claim_stream(&self) -> bool {
        !self.has_stream.swap(true, Ordering::AcqRel)
    }

    /// Sets the outgoing message queue of the bidirectional stream.
    pub(super) fn set_queue(&self, queue: Arc<MessageQueue>) {
        *self.queue.lock() = Some(queue);
    }

    /// Returns the registered client. Waits for a registration that may still arrive.
    async fn wait_for_registration(&self) -> Option<Arc<Client>> {
        if let Some(client) = self.client() {
            return Some(client);
        }
        if self.was_registered.load(Ordering::Acquire) {
            return None;
        }
        let settled = self.settled.notified();
        tokio::pin!(settled);
        // IMPORTANT: register for the notification before checking for the client. Otherwise a registration in between
        // would be missed.
        settled.as_mut().enable();
        if let Some(client) = self.client() {
            return Some(client);
        }
        let _in_time = timeout(REGISTRATION_TIMEOUT, settled).await;
        self.client()
    }

    async fn handle_unary(self: Arc<Self>, request: Request<RecvStream>, respond: SendResponse<Bytes>) {
        let encoding = Encoding::from_headers(request.headers());
        let sender = ClientHeaderInfo {
            is_python: is_python_sdk(request.headers()),
            accepts_gzip: self.gateway.may_compress(request.headers()),
        };
        let mut body = request.into_body();
        let room = BodyReservation::new(&self.body_budget, &self.gateway.budgets.grpc_messages);
        let read = body::read_unary_message(&mut body, encoding, room).await;
        let message = match read {
            Ok(message) => message,
            Err(error) => {
                if !matches!(error, body::BodyError::Disconnected) {
                    self.gateway
                        .record_malformed_request(self.connection.remote, &error);
                }
                return reject_with_status(respond, error.status());
            }
        };
        let payload = match Payload::decode(message.bytes.clone()) {
            Ok(payload) => payload,
            Err(error) => {
                self.gateway
                    .record_malformed_request(self.connection.remote, &error);
                return reject_with_status(respond, INVALID_PAYLOAD_STATUS);
            }
        };
        // Reads are spared the allocation.
        let mut respond = Some(respond);
        let of_write = respond.take_if(|_| admission::is_write(payload.type_name()));
        let write = of_write.map(|respond| WriteCall::new(&self.connection, respond));
        let frame = self.handle_request(payload, sender, write.as_ref()).await;
        if let Some(respond) = respond.or_else(|| write?.take_response_handle()) {
            self.send_response(respond, frame).await;
        }
        // NOTE: `body` must live until here. If it is dropped before its end was received, HTTP/2 resets the stream.
        drop((body, message));
    }

    /// Handles a request and counts its result.
    async fn handle_request(
        self: &Arc<Self>,
        payload: Payload,
        sender: ClientHeaderInfo,
        write: Option<&Arc<WriteCall>>,
    ) -> Frame {
        let started = clock::now();
        let _in_progress = self.connection.begin_request();
        let waiting_client = write.map(|write| WaitingClient {
            arrived: started,
            channel: write.clone(),
        });
        let metrics = &self.gateway.metrics;
        let row = self.gateway.table.find(payload.type_name());
        let (_under_way, is_full) = InFlightGuard::begin(&self.gateway);
        // Registered clients take priority over new ones.
        if is_full && (self.admission_slot.is_none() || !self.is_registered()) {
            metrics.rejected_requests.fetch_add(1, Ordering::Relaxed);
            return EncodedResponse::error(code::OVER_THRESHOLD, admission::TOO_MANY_REQUESTS_MESSAGE).frame;
        }
        let response = self
            .route(row.map(|(_, row)| row), payload, sender, waiting_client, is_full)
            .await;
        metrics.record_request(
            row.map(|(at, _)| at),
            response.succeeded,
            clock::now().saturating_duration_since(started),
        );
        response.frame
    }

    /// Routes a request. Clients rely on the order of the checks: whether the client is registered must be
    /// checked first.
    async fn route(
        self: &Arc<Self>,
        row: Option<&'static dispatch::HandlerEntry>,
        payload: Payload,
        sender: ClientHeaderInfo,
        waiting_client: Option<WaitingClient>,
        is_full: bool,
    ) -> EncodedResponse {
        let name = payload.type_name();
        if is_inter_node_request(name) {
            let rejection = format!("{name} is only accepted from cluster nodes, not from clients.");
            self.gateway.log_client_error(
                self.connection.remote,
                "client request was rejected",
                &format_args!("{rejection}"),
            );
            return EncodedResponse::error(code::BAD_REQUEST, &rejection);
        }
        // A node that has yielded to another cluster may have clients. The Go and Python SDKs leave only if their health
        // check fails, and take "starting" for a success.
        let readiness = &self.gateway.readiness;
        let is_evacuating = name == HealthCheckRequest::TYPE && readiness.split.blocks_applications();
        if readiness.is_loading() && !is_evacuating {
            return EncodedResponse::starting();
        }
        if name == ServerCheckRequest::TYPE {
            return self.handle_server_check(&payload);
        }
        let Some(row) = row else {
            if let Some(rejection) = unsupported_ai_requests::reject_unsupported(&payload) {
                return rejection;
            }
            return EncodedResponse::error(
                code::NO_HANDLER,
                &format!("RequestHandler Not Found, type: {}", truncate_type_name(name)),
            );
        };
        let Some(client) = self.wait_for_registration().await else {
            // The Python SDK treats codes 300 to 399 as a healthy connection, so it gets another code. Otherwise an
            // idle application would never register again after a quick restart of its node.
            let code = if sender.is_python && name == HealthCheckRequest::TYPE {
                code::FAILED
            } else {
                code::UNREGISTERED
            };
            return EncodedResponse::error(code, "Connection is unregistered.");
        };
        client.record_message();
        if !is_full
            && is_config_request(name)
            && let Some(rejection) = self.wait_for_log_catch_up(name, sender).await
        {
            return rejection;
        }
        let tracked = redo::track_request(&client, row, &payload);
        let response = self
            .dispatch(
                row,
                Arc::clone(&client),
                payload,
                sender.accepts_gzip,
                waiting_client,
                is_full,
            )
            .await;
        if let Some(retries) = tracked
            .filter(|_| response.is_temporary)
            .and_then(|tracked| tracked.store_for_retry(&self.gateway.budgets.grpc_retries))
        {
            let session = Arc::clone(self);
            self.gateway.stopping.spawn_until_shutdown(async move {
                let handle = |row, payload| session.retry_request(row, Arc::clone(&client), payload);
                retries.run(&client, handle).await;
            });
        }
        response
    }

    /// Waits briefly until a starting node can serve configs. Returns the error response if it still cannot.
    async fn wait_for_log_catch_up(&self, name: &str, sender: ClientHeaderInfo) -> Option<EncodedResponse> {
        let readable = self.gateway.readiness.wait_until_state_readable();
        if !(sender.is_python && name == ConfigBatchListenRequest::TYPE) {
            return readable.await.err().map(|_| EncodedResponse::starting());
        }
        if matches!(timeout(PYTHON_LISTEN_HOLD_MAX, readable).await, Ok(Ok(()))) {
            return None;
        }
        // Send a regular failure response: after an `ErrorResponse`, the SDK would retry without a delay.
        let rejection =
            ConfigChangeBatchListenResponse::failure(code::STARTING, dispatch::SERVER_STARTING_MESSAGE);
        Some(EncodedResponse::from_failure_frame(
            nacos::frame(&rejection),
            true,
        ))
    }

    /// Retries a rejected request. The retry counts as an in-flight request, as admission control requires.
    fn retry_request(
        &self,
        row: &'static dispatch::HandlerEntry,
        client: Arc<Client>,
        payload: Payload,
    ) -> BoxFuture<'_, EncodedResponse> {
        Box::pin(async move {
            let (_under_way, is_full) = InFlightGuard::begin(&self.gateway);
            self.dispatch(row, client, payload, false, None, is_full).await
        })
    }

    /// Admits a request of a registered client, and runs its handler.
    async fn dispatch(
        &self,
        row: &'static dispatch::HandlerEntry,
        client: Arc<Client>,
        payload: Payload,
        accepts_gzip: bool,
        waiting_client: Option<WaitingClient>,
        is_full: bool,
    ) -> EncodedResponse {
        let call = Call {
            client,
            payload,
            gateway: self.gateway.clone(),
            accepts_gzip,
            waiting_client,
            identity: std::sync::OnceLock::new(),
            authorization: std::sync::OnceLock::new(),
            admitted: Ok(Duration::ZERO),
        };
        match self.admission_slot.as_ref().zip(self.gateway.client_service()) {
            Some((slot, clients)) => dispatch::dispatch_request(row, call, slot, clients, is_full).await,
            None => dispatch::run_handler_catching_panic(row, call).await,
        }
    }

    /// Checks this connection against the limits that operators have set.
    pub(super) fn check_connection_limits(&self) -> engine::error::Result<()> {
        let Some((slot, clients)) = self.admission_slot.as_ref().zip(self.gateway.client_service()) else {
            return Ok(());
        };
        let counted = CountedRequest {
            from: slot.counted.address(),
            client: "",
            application: "",
            operation: ("gRPC", ServerCheckRequest::TYPE),
            is_write: false,
        };
        let tally = || clients.request_stats.record_request(&counted, clock::now());
        clients.admission.check_connection_limit(slot, tally)
    }

    fn handle_server_check(&self, payload: &Payload) -> EncodedResponse {
        // SDKs back off after a failed server check, and then try another node.
        if !self.is_registered()
            && let Err(error) = self.check_connection_limits()
        {
            self.connection.disconnect();
            return EncodedResponse::error(code::OVER_THRESHOLD, &error.to_string());
        }
        // No field of the request is needed, so it is answered even if it cannot be parsed.
        let request: ServerCheckRequest<'_> = payload.read().unwrap_or_default();
        let response = ServerCheckResponse {
            connection_id: (&*self.id).into(),
            support_ability_negotiation: true,
            ..ServerCheckResponse::ok()
        };
        EncodedResponse::from_frame(nacos::frame(&response.with_request_id(request.request_id)).into())
    }

    /// Sends a response and ends the stream.
    async fn send_response(&self, mut respond: SendResponse<Bytes>, frame: Frame) {
        // An error means that the client has disconnected and needs no response.
        let Ok(mut stream) = respond.send_response(response_headers(frame.is_compressed()), false) else {
            return;
        };
        if !self.connection.is_write_blocked() {
            stream.reserve_capacity(frame.len());
            if stream.capacity() >= frame.len() {
                if frame
                    .into_chunks()
                    .all(|piece| stream.send_data(piece, false).is_ok())
                {
                    let _ = stream.send_trailers(ok_trailers());
                }
                return;
            }
        }
        // Cannot overflow, since messages are far smaller than four gigabytes.
        let room = u32::try_from(frame.len().div_ceil(1 << 10)).unwrap_or(u32::MAX);
        let Ok(_room) = self.response_budget.try_acquire_many(room) else {
            self.gateway
                .metrics
                .rejected_requests
                .fetch_add(1, Ordering::Relaxed);
            self.gateway.log_client_error(
                self.connection.remote,
                "client response was aborted",
                &"the client is not reading its responses",
            );
            stream.send_reset(Reason::ENHANCE_YOUR_CALM);
            return;
        };
        if timeout(RESPONSE_TIMEOUT, self.send_with_flow_control(&mut stream, frame))
            .await
            .is_err()
        {
            self.gateway.log_client_error(
                self.connection.remote,
                "client response was aborted",
                &"the client read the response too slowly",
            );
            stream.send_reset(Reason::CANCEL);
        }
    }

    async fn send_with_flow_control(&self, stream: &mut SendStream<Bytes>, mut frame: Frame) {
        while frame.len() > 0 {
            self.connection.wait_until_writable().await;
            stream.reserve_capacity(frame.len().min(CHUNK_BYTES));
            let mut room = stream.capacity();
            if room == 0 {
                match poll_fn(|cx| stream.poll_capacity(cx)).await {
                    Some(Ok(more)) => room = more,
                    _ => return,
                }
            }
            let piece = frame.take(room.min(CHUNK_BYTES));
            if stream.send_data(piece, false).is_err() {
                return;
            }
            // Yield to the connection task, so that it can detect a full socket buffer.
            tokio::task::yield_now().await;
        }
        let _ = stream.send_trailers(ok_trailers());
    }
}

impl ConnectionHandler for GrpcSession {
    fn handle(self: Arc<Self>, (request, respond): PeerRequestExchange) -> BoxFuture<'static, ()> {
        if self.gateway.is_local && local_node::is_from_elsewhere(request.uri(), request.headers()) {
            self.gateway.log_client_error(
                self.connection.remote,
                "client request was rejected",
                &local_node::REJECTION_MESSAGE,
            );
            reject_with_status(respond, NOT_LOCAL_STATUS);
            return Box::pin(std::future::ready(()));
        }
        match request.uri().path() {
            UNARY_PATH => Box::pin(self.handle_unary(request, respond)),
            STREAM_PATH => stream::open_stream(self, request, respond),
            _ => {
                reject_with_status(respond, UNIMPLEMENTED_STATUS);
                Box::pin(std::future::ready(()))
            }
        }
    }

    fn on_closing(&self) {
        if let Some(client) = self.client() {
            self.gateway.on_stream_ending(&client);
            client.pushes.fail_all_pending();
        }
        // The stream is also ended for a client that is still registering or never registers.
        let queue = self.queue.lock().clone();
        if let Some(queue) = queue {
            queue.end_stream();
        }
    }

    fn is_registered(&self) -> bool {
        self.client().is_some()
    }

    fn on_closed(&self) {
        self.unregister();
    }
}

/// Client properties from the HTTP/2 headers of a request.
#[derive(Clone, Copy)]
struct ClientHeaderInfo {
    is_python: bool,
    /// Whether the response may be compressed.
    accepts_gzip: bool,
}

fn is_python_sdk(headers: &HeaderMap) -> bool {
    let agent = headers.get(header::USER_AGENT);
    agent.is_some_and(|agent| agent.as_bytes().starts_with(b"grpc-python"))
}

/// Counts a request while it is being handled.
struct InFlightGuard<'a>(&'a Gateway);

impl<'a> InFlightGuard<'a> {
    /// Counts a request as in flight. Also returns whether too many requests are in flight.
    fn begin(gateway: &'a Gateway) -> (InFlightGuard<'a>, bool) {
        let before = gateway.metrics.in_flight.fetch_add(1, Ordering::Relaxed);
        (InFlightGuard(gateway), before >= CONCURRENT_GRPC_REQUESTS_MAX)
    }
}

impl Drop for InFlightGuard<'_> {
    fn drop(&mut self) {
        self.0.metrics.in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}

const INVALID_PAYLOAD_STATUS: GrpcStatus = GrpcStatus {
    code: "3",
    message: "the message is not a Nacos payload",
};

/// The status "permission denied", for a request that has come to a local node from elsewhere.
const NOT_LOCAL_STATUS: GrpcStatus = GrpcStatus {
    code: "7",
    message: local_node::REJECTION_MESSAGE,
};

/// The headers of every response. With `uses_gzip`, each message indicates whether it is compressed.
pub(super) fn response_headers(uses_gzip: bool) -> Response<()> {
    let mut head = Response::new(());
    let grpc = const { HeaderValue::from_static("application/grpc") };
    head.headers_mut().insert(header::CONTENT_TYPE, grpc);
    if uses_gzip {
        head.headers_mut()
            .insert("grpc-encoding", HeaderValue::from_static("gzip"));
    }
    head
}

fn ok_trailers() -> HeaderMap {
    let mut trailers = HeaderMap::with_capacity(1);
    trailers.insert(
        const { HeaderName::from_static("grpc-status") },
        const { HeaderValue::from_static("0") },
    );
    trailers
}

/// Truncates a type name sent by a client for use in a response.
fn truncate_type_name(name: &str) -> String {
    name.chars().take(128).collect()
}
