//! The listener of the gRPC port (HTTP port + 1000). It accepts connections and limits their number;
//! `connection_task` handles a single connection.
//!
//! Limits, and what happens when they are reached:
//!
//! | limit | default | at the limit |
//! |---|---|---|
//! | connections | as [`crate::capacity`] allows, or fewer if the open file limit is low ([`crate::open_files`]) | closed immediately, except for the reserve |
//! | headroom for addresses with few connections | 10% ([`crate::connection_counts`]) | as above |
//! | reserve for peers | 64 additional connections | closed after 5 s unless a peer has authenticated; clients are rejected |
//! | wait for a handshake during a connection storm | 5 s | closed |
//! | HTTP/2 preface | 5 s | closed |
//! | first request | 30 s | closed |
//! | registration after the first request | 60 s, checked repeatedly | closed, unless a request is being handled |
//! | concurrent streams per connection | 1,000 | HTTP/2 rejects the stream |
//! | tasks per connection | 1,000 | the stream is reset; this also limits rapid reset attacks |
//! | resets not yet processed | 100 | the connection is closed with ENHANCE_YOUR_CALM |
//! | request headers | 16 KiB | 431, by HTTP/2 |
//! | window of a connection / stream | 1 MiB / 256 KiB, 8 MiB for an authenticated peer | the client waits |
//! | shutdown, once no handler works on a request | 1 s | open streams are aborted |
//!
//! HTTP/2 pings are not limited, because the Go SDK sends one each minute on idle connections. A failed host is
//! detected by TCP keepalive (after 30 s, then every 10 s), and an unresponsive client by `liveness`.
//!
//! Violations are logged once per minute for each address.
//!
//! TLS is detected from the first byte of a connection. Without a certificate, only peers can use TLS.

mod coalescing_waker;
mod connection_handle;
mod connection_task;
mod corked_stream;
mod handshake_queue;
mod silences;

use std::collections::HashMap;
use std::fmt;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use h2::server::SendResponse;
use http::{HeaderValue, Response};
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

pub use self::coalescing_waker::coalesce_wakeups;
use self::connection_handle::{ConnectionCommand, ConnectionStream};
pub use self::connection_handle::{ConnectionHandle, ConnectionStreamKind, RequestInProgress};
use self::connection_task::{ConnectionTask, Http2Connection};
use self::corked_stream::CorkedStream;
use self::handshake_queue::HandshakeQueue;
use crate::capacity::Capacity;
use crate::clock;
use crate::cluster::{BoxFuture, FailureLogLimiter, PeerRequestExchange, PeerServer};
use crate::connection_counts::{ConnectionsByAddress, CountedConnection, limit_with_headroom};
use crate::metrics::{GrpcMetrics, process};
use crate::open_files::{FileDescriptorBudget, FileDescriptorPermit, Protocol};
use crate::shutdown::Shutdown;
use crate::tls::Tls;

/// Limits of the listener. The table in the module documentation says what happens when each limit is
/// reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum number of connections.
    pub connections_max: usize,
    /// Additional connections reserved for peers.
    pub peer_reserve: usize,
    /// Timeout from accepting a connection until its HTTP/2 preface is complete.
    pub preface_timeout: Duration,
    /// Timeout from the end of the preface to the first request.
    pub first_request_timeout: Duration,
    /// How long a connection that has sent requests may stay open without the Nacos connection setup, unless a
    /// request is being handled.
    pub registration_timeout: Duration,
    /// Authentication timeout on a connection that uses a slot reserved for peers.
    pub peer_auth_timeout: Duration,
    /// Maximum number of concurrent streams per connection, and of tasks that handle them.
    pub streams_max: u32,
    /// Maximum number of streams that the client has reset before they were processed.
    pub pending_resets_max: usize,
    /// Maximum size of a request's headers in bytes.
    pub header_bytes_max: u32,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            connections_max: 16_384,
            peer_reserve: 64,
            preface_timeout: Duration::from_secs(5),
            first_request_timeout: Duration::from_secs(30),
            registration_timeout: Duration::from_secs(60),
            peer_auth_timeout: Duration::from_secs(5),
            streams_max: 1_000,
            // While this process stalls, all calls of a client can time out, and so can their retries.
            pending_resets_max: 3_000,
            header_bytes_max: 16 << 10,
        }
    }
}

impl Limits {
    /// Number of connection slots, excluding the slots reserved for peers.
    fn regular_slot_count(&self) -> usize {
        limit_with_headroom(self.connections_max).min(Semaphore::MAX_PERMITS)
    }
}

/// Handles all requests that are not part of the peer protocol.
pub trait Handler: Send + Sync + 'static {
    /// Called once for each connection, before its first request outside the peer protocol.
    fn open(self: Arc<Self>, line: &Arc<ConnectionHandle>) -> Arc<dyn ConnectionHandler>;
}

/// Handles the client requests of one connection. Created by [`Handler`].
pub trait ConnectionHandler: Send + Sync {
    /// Returns the future that handles a request. The connection's task polls it once, so that requests which complete
    /// immediately need no task of their own. Otherwise it is spawned as a task, which is dropped when the listener
    /// stops.
    fn handle(self: Arc<Self>, exchange: PeerRequestExchange) -> BoxFuture<'static, ()>;

    /// Called when the connection is to be closed. Long-lived streams should be ended; requests being handled should be
    /// completed. May be called more than once.
    fn on_closing(&self) {}

    /// Returns whether the client has completed the Nacos connection setup, so that the connection may stay open
    /// without requests.
    fn is_registered(&self) -> bool {
        true
    }

    /// Called once, when the connection has closed.
    fn on_closed(&self) {}
}

/// Responds to all requests with the gRPC status UNIMPLEMENTED.
#[derive(Clone, Copy, Debug, Default)]
pub struct UnimplementedHandler;

impl Handler for UnimplementedHandler {
    fn open(self: Arc<Self>, _: &Arc<ConnectionHandle>) -> Arc<dyn ConnectionHandler> {
        self
    }
}

impl ConnectionHandler for UnimplementedHandler {
    fn handle(self: Arc<Self>, (_, respond): PeerRequestExchange) -> BoxFuture<'static, ()> {
        reject_with_status(respond, UNIMPLEMENTED_STATUS);
        Box::pin(std::future::ready(()))
    }
}

/// The port could not be bound.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen on {address} ({purpose}): {hint}")]
pub struct BindError {
    /// The address that could not be bound.
    pub address: SocketAddr,
    /// The name of the port in the message.
    pub purpose: &'static str,
    /// How to fix the error.
    pub hint: String,
    /// The OS error.
    #[source]
    pub source: io::Error,
}

fn bind_error_hint(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::AddrInUse => {
            "the port is in use by another process; stop it or set RNACOS_GRPC_PORT to a free port".to_owned()
        }
        io::ErrorKind::AddrNotAvailable => "the address is not available on this machine".to_owned(),
        io::ErrorKind::PermissionDenied => "ports below 1024 require elevated privileges".to_owned(),
        _ => error.to_string(),
    }
}

/// Settings for reopening a temporarily closed port.
pub struct ListenerSettings {
    address: SocketAddr,
    limits: Limits,
    tls: Option<Arc<Tls>>,
    files: Arc<FileDescriptorBudget>,
    capacity: Option<Arc<Capacity>>,
}

/// A bound port. [`Listener::serve`] starts serving requests.
pub struct Listener {
    tcp: TcpListener,
    local: SocketAddr,
    limits: Limits,
    tls: Option<Arc<Tls>>,
    files: Arc<FileDescriptorBudget>,
    capacity: Option<Arc<Capacity>>,
}

impl Listener {
    /// Binds the port.
    ///
    /// # Errors
    /// [`BindError`], which says what to do.
    pub fn bind(address: SocketAddr, limits: Limits) -> Result<Listener, BindError> {
        Listener::try_bind(address, limits).map_err(|source| BindError {
            address,
            purpose: "gRPC port",
            hint: bind_error_hint(&source),
            source,
        })
    }

    fn try_bind(address: SocketAddr, limits: Limits) -> io::Result<Listener> {
        let socket = if address.is_ipv4() {
            TcpSocket::new_v4()?
        } else {
            TcpSocket::new_v6()?
        };
        crate::platform::allow_address_reuse(&socket)?;
        socket.bind(address)?;
        let tcp = socket.listen(BACKLOG.into())?;
        let local = tcp.local_addr()?;
        Ok(Listener {
            tcp,
            local,
            limits,
            tls: None,
            files: FileDescriptorBudget::new(None),
            capacity: None,
        })
    }

    /// Shares the open file limit with other ports.
    #[must_use]
    pub fn with_file_descriptor_budget(mut self, files: Arc<FileDescriptorBudget>) -> Listener {
        self.files = files;
        self
    }

    /// Enables the memory budget, which may lower the connection limit below [`Limits::connections_max`].
    #[must_use]
    pub fn with_capacity(mut self, capacity: Arc<Capacity>) -> Listener {
        self.capacity = Some(capacity);
        self
    }

    /// Binds the port again after it was closed, with the same settings.
    ///
    /// # Errors
    /// Same as [`Listener::bind`].
    pub fn reopen(settings: ListenerSettings) -> Result<Listener, BindError> {
        let ListenerSettings {
            address,
            limits,
            tls,
            files,
            capacity,
        } = settings;
        let listener = Listener::bind(address, limits)?
            .with_tls(tls)
            .with_file_descriptor_budget(files);
        Ok(Listener { capacity, ..listener })
    }

    /// The settings for [`Listener::reopen`].
    pub fn settings(&self) -> ListenerSettings {
        ListenerSettings {
            address: self.local,
            limits: self.limits,
            tls: self.tls.clone(),
            files: Arc::clone(&self.files),
            capacity: self.capacity.clone(),
        }
    }

    /// Enables TLS with this certificate.
    #[must_use]
    pub fn with_tls(mut self, tls: Option<Arc<Tls>>) -> Listener {
        self.tls = tls;
        self
    }

    /// The local address. Contains the actual port if port 0 was requested.
    pub fn local_address(&self) -> SocketAddr {
        self.local
    }

    /// Serves connections: `peer_server` handles the peer protocol, `other` all other requests. When the `clients`
    /// shutdown begins, client connections are closed after their complete requests are answered, and no new clients are
    /// accepted. Peers stay connected until the `network` shutdown begins. Connections run as tasks of `network`, and
    /// client requests that have to wait as tasks of `clients`.
    pub fn serve(
        self,
        peer_server: Option<Arc<PeerServer>>,
        other: Arc<dyn Handler>,
        metrics: Arc<GrpcMetrics>,
        clients: &Shutdown,
        network: &Shutdown,
    ) {
        let Listener {
            tcp,
            local,
            limits,
            tls,
            files,
            capacity,
        } = self;
        let mut server = ListenerState::new(peer_server, other, limits, local, metrics, clients, network);
        server.tls = tls;
        server.files = files;
        server.capacity = capacity;
        let server = Arc::new(server);
        drop(network.spawn(server.clone().accept(tcp)));
        drop(network.spawn(server.forward_stop_signals()));
    }

    /// Like [`Listener::serve`], with one stop signal for all connections and without metrics.
    pub fn serve_until_shutdown(
        self,
        server: Option<Arc<PeerServer>>,
        other: Arc<dyn Handler>,
        shutdown: &Shutdown,
    ) {
        let metrics = Arc::new(GrpcMetrics::new(std::iter::empty()));
        self.serve(server, other, metrics, shutdown, shutdown);
    }
}

/// State shared by all connections of a listener.
pub struct ListenerState {
    peer_server: Option<Arc<PeerServer>>,
    client_handler: Arc<dyn Handler>,
    local: SocketAddr,
    tls: Option<Arc<Tls>>,
    limits: Limits,
    slots: Arc<Semaphore>,
    reserve: Arc<Semaphore>,
    addresses: Arc<ConnectionsByAddress>,
    files: Arc<FileDescriptorBudget>,
    /// The memory budget, which may allow fewer connections than `Limits::connections_max`.
    capacity: Option<Arc<Capacity>>,
    /// All open connections by ID. Their number is limited by the connection limit plus the slots reserved for peers.
    connections: Mutex<HashMap<u64, Arc<ConnectionHandle>>>,
    metrics: Arc<GrpcMetrics>,
    /// Shutdown signal for client connections.
    clients: Shutdown,
    /// Shutdown signal for peer connections.
    network: Shutdown,
    /// Addresses whose malformed requests were logged recently.
    violation_log_limiter: FailureLogLimiter<IpAddr>,
    /// Limits log lines about failed `accept` calls to one per minute.
    failures: FailureLogLimiter<()>,
}

/// An admitted connection that is waiting for its handshake.
struct AcceptedConnection {
    id: u64,
    remote: SocketAddr,
    local: SocketAddr,
    stream: ConnectionStreamKind,
    slot: ConnectionPermit,
}

/// Permit for one connection.
struct ConnectionPermit {
    _permit: OwnedSemaphorePermit,
    _counted: CountedConnection,
    /// The connection's share of the open file limit. `None` in a slot reserved for peers, whose file descriptors
    /// are never given to clients.
    file: Option<FileDescriptorPermit>,
}

impl ListenerState {
    /// Creates the shared state of all connections of a port.
    pub fn new(
        peer_server: Option<Arc<PeerServer>>,
        client_handler: Arc<dyn Handler>,
        limits: Limits,
        local: SocketAddr,
        metrics: Arc<GrpcMetrics>,
        clients: &Shutdown,
        network: &Shutdown,
    ) -> ListenerState {
        ListenerState {
            peer_server,
            client_handler,
            local,
            tls: None,
            limits,
            slots: Arc::new(Semaphore::new(limits.regular_slot_count())),
            addresses: Arc::default(),
            reserve: Arc::new(Semaphore::new(limits.peer_reserve)),
            files: FileDescriptorBudget::new(None),
            capacity: None,
            connections: Mutex::default(),
            metrics,
            clients: clients.clone(),
            network: network.clone(),
            violation_log_limiter: FailureLogLimiter::new(),
            failures: FailureLogLimiter::new(),
        }
    }

    /// Accepts connections, and paces a connection storm to the speed of the node. Accepting is cheap, so the
    /// OS backlog is kept empty. Handshakes are expensive, so the task yields after every few handshakes.
    async fn accept(self: Arc<ListenerState>, tcp: TcpListener) {
        let accepting = async {
            let mut arrivals = HandshakeQueue::new();
            loop {
                let accepted = self.drain_backlog(&tcp, &mut arrivals).await;
                while let Some(AcceptedConnection { remote, .. }) = arrivals.pop_expired(clock::now()) {
                    self.metrics.rejected_over_limit.fetch_add(1, Ordering::Relaxed);
                    self.log_connection_failure(
                        remote,
                        "gRPC connection was rejected",
                        &"too many clients are connecting at the same time",
                    );
                }
                let served = std::iter::from_fn(|| arrivals.pop_newest()).take(ACCEPTS_PER_YIELD);
                served.for_each(|arrival| self.start_connection(arrival));
                if let Err(error) = accepted {
                    // Most likely the open file limit is reached, and other connections must be closed first.
                    self.metrics.accept_errors.fetch_add(1, Ordering::Relaxed);
                    if let Some(silent) = self.failures.record((), clock::now()) {
                        let reason = process::accept_error_message(&error);
                        warn!(silent, "failed to accept connections on the gRPC port: {reason}");
                    }
                    sleep(Duration::from_millis(100)).await;
                }
                tokio::task::yield_now().await;
            }
        };
        tokio::select! {
            () = accepting => {}
            () = self.network.wait_for_signal() => {}
        }
    }

    /// Accepts connections from the backlog until this task's cooperative scheduling budget is exhausted. Waits
    /// only while there is nothing else to do.
    async fn drain_backlog(
        &self,
        tcp: &TcpListener,
        arrivals: &mut HandshakeQueue<AcceptedConnection>,
    ) -> io::Result<()> {
        std::future::poll_fn(|context| {
            loop {
                match tcp.poll_accept(context) {
                    Poll::Ready(Ok((stream, remote))) => {
                        let local = stream.local_addr().unwrap_or(self.local);
                        if let Some(arrival) =
                            self.admit(remote, local, ConnectionStreamKind::Plaintext(stream))
                        {
                            arrivals.push(arrival, clock::now());
                        }
                    }
                    Poll::Ready(Err(error)) if is_connection_error(&error) => {}
                    Poll::Ready(Err(error)) => return Poll::Ready(Err(error)),
                    Poll::Pending if arrivals.is_empty() => return Poll::Pending,
                    Poll::Pending => return Poll::Ready(Ok(())),
                }
            }
        })
        .await
    }

    /// Forwards the stop signals to all connections, so that they need not wait for them individually.
    pub async fn forward_stop_signals(self: Arc<ListenerState>) {
        let network = self.network.wait_for_signal();
        tokio::pin!(network);
        tokio::select! {
            () = self.clients.wait_for_signal() => self.broadcast_command(ConnectionCommand::DisconnectClients),
            () = &mut network => {}
        }
        network.await;
        self.broadcast_command(ConnectionCommand::DisconnectAll);
    }

    fn broadcast_command(&self, order: ConnectionCommand) {
        let lines: Vec<_> = self.connections.lock().values().cloned().collect();
        for line in lines {
            line.send_command(order);
        }
    }

    /// Serves a connection in a task of its own, if the connection limit allows it.
    pub fn spawn_connection(
        self: &Arc<ListenerState>,
        remote: SocketAddr,
        local: SocketAddr,
        bytes: ConnectionStreamKind,
    ) {
        if let Some(arrival) = self.admit(remote, local, bytes) {
            self.start_connection(arrival);
        }
    }

    /// Admits a connection, or closes it if the connection limit is reached.
    fn admit(
        &self,
        remote: SocketAddr,
        local: SocketAddr,
        stream: ConnectionStreamKind,
    ) -> Option<AcceptedConnection> {
        let id = self.metrics.accepted.fetch_add(1, Ordering::Relaxed);
        let Some(slot) = self.acquire_permit(remote.ip()) else {
            self.reject_over_limit(remote);
            return None;
        };
        Some(AcceptedConnection {
            id,
            remote,
            local,
            stream,
            slot,
        })
    }

    fn start_connection(self: &Arc<ListenerState>, arrival: AcceptedConnection) {
        let AcceptedConnection {
            id,
            remote,
            local,
            stream,
            slot,
        } = arrival;
        let connection = Arc::new(ConnectionHandle::new(id, remote, local));
        let open = OpenConnectionGuard::new(self.clone(), connection.clone());
        let server = self.clone();
        drop(self.network.spawn(async move {
            let stream = ConnectionStream {
                kind: stream,
                connection,
            };
            // Boxed, so that the 4 KiB of the handshake are freed when it ends.
            let task = Box::pin(async {
                tokio::select! {
                    task = server.handshake(stream, slot.file.is_none()) => task,
                    () = server.network.wait_for_signal() => None,
                }
            })
            .await;
            if let Some(task) = task {
                task.run().await;
            }
            drop((open, slot));
        }));
    }

    /// Number of open connections, excluding connections in slots reserved for peers.
    fn regular_connection_count(&self) -> usize {
        self.limits.regular_slot_count() - self.slots.available_permits()
    }

    /// The connection limit, without the 10% headroom for addresses with few connections.
    fn connections_max(&self) -> usize {
        let allowed = self
            .capacity
            .as_deref()
            .map_or(usize::MAX, Capacity::connections_max);
        allowed.min(self.limits.connections_max)
    }

    /// Acquires a slot for one more connection: a regular one if possible, otherwise one reserved for peers.
    fn acquire_permit(&self, address: IpAddr) -> Option<ConnectionPermit> {
        let held = self.addresses.track(address);
        if self.regular_connection_count() < held.effective_limit(self.connections_max())
            && let Ok(permit) = self.slots.clone().try_acquire_owned()
            && let Some(file) = self.files.try_acquire(Protocol::Grpc)
        {
            return Some(ConnectionPermit {
                _permit: permit,
                _counted: held,
                file: Some(file),
            });
        }
        self.peer_server.as_ref()?;
        let permit = self.reserve.clone().try_acquire_owned().ok()?;
        Some(ConnectionPermit {
            _permit: permit,
            _counted: held,
            file: None,
        })
    }

    /// Returns the task that serves a connection, or logs why there is none.
    async fn handshake(
        self: &Arc<ListenerState>,
        wire: ConnectionStream,
        reserved: bool,
    ) -> Option<Box<ConnectionTask>> {
        let line = wire.connection.clone();
        match timeout(self.limits.preface_timeout, self.prepare_connection(wire)).await {
            Ok(Ok((http, kept_out))) => {
                let mut connection = ConnectionTask::new(self.clone(), line, http, reserved);
                connection.is_missing_tls = kept_out;
                return Some(Box::new(connection));
            }
            // Not an error: the connection was closed before it was established, as load balancer health checks and
            // stopping nodes do.
            Ok(Err(error)) if is_remote_close(&error) => {
                debug!(remote = %line.remote, "connection closed before its first request")
            }
            Ok(Err(error)) => {
                self.metrics.not_http2.fetch_add(1, Ordering::Relaxed);
                self.log_connection_failure(
                    line.remote,
                    "gRPC connection was closed before its first request",
                    &error,
                );
            }
            Err(_) => {
                self.metrics.not_http2.fetch_add(1, Ordering::Relaxed);
                self.log_connection_failure(
                    line.remote,
                    "gRPC connection was closed before its first request",
                    &"timed out waiting for data",
                );
            }
        }
        None
    }

    /// Counts and logs a connection that was rejected at the connection limit.
    fn reject_over_limit(&self, remote: SocketAddr) {
        self.metrics.rejected_over_limit.fetch_add(1, Ordering::Relaxed);
        let reason = if self.regular_connection_count() >= self.connections_max() {
            format!(
                "the limit of {} open connections has been reached (RNACOS_MEMORY, RNACOS_GRPC_CONNECTIONS_MAX)",
                self.regular_connection_count()
            )
        } else {
            self.files.rejection_message()
        };
        self.log_connection_failure(remote, "gRPC connection was rejected", &reason);
    }

    /// Logs a rejected or failed connection, at most once per minute for each address.
    fn log_connection_failure(&self, remote: SocketAddr, what: &str, reason: &dyn fmt::Display) {
        if let Some(silent) = self.violation_log_limiter.record(remote.ip(), clock::now()) {
            warn!(%remote, silent, "{what}: {reason}");
        }
    }

    /// Prepares a connection for HTTP/2. The returned flag is true if only peers may use the connection, because it is
    /// plaintext and clients must use TLS.
    async fn prepare_connection(&self, wire: ConnectionStream) -> io::Result<(Http2Connection, bool)> {
        let wire = wire.prepare(self.tls.as_deref()).await?;
        let tls_is_required = self.tls.as_ref().is_some_and(|tls| tls.is_required());
        let kept_out = tls_is_required && matches!(wire.kind, ConnectionStreamKind::Plaintext(_));
        let connection = Arc::clone(&wire.connection);
        let stream = CorkedStream::new(wire);
        connection.attach_stream(stream.downgrade());
        let protocol = h2::server::Builder::new()
            .max_concurrent_streams(self.limits.streams_max)
            .max_header_list_size(self.limits.header_bytes_max)
            .max_frame_size(HTTP2_FRAME_BYTES_MAX)
            .initial_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .max_send_buffer_size(SEND_BUFFER_BYTES)
            .max_pending_accept_reset_streams(self.limits.pending_resets_max)
            .handshake(stream.clone())
            .await
            .map_err(|error| {
                if error.is_io() {
                    error.into_io().unwrap_or_else(|| io::ErrorKind::Other.into())
                } else {
                    io::Error::other(error)
                }
            })?;
        Ok((Http2Connection { protocol, stream }, kept_out))
    }
}

/// Sets the backlog of a listening socket to the maximum that the OS allows.
///
/// # Errors
/// The system call failed.
pub fn maximize_backlog(listener: &TcpListener) -> io::Result<()> {
    socket2::SockRef::from(listener).listen(BACKLOG.into())
}

/// Guard that keeps a connection in the listener's map of open connections. Removes it on drop, regardless of how its
/// task ends.
struct OpenConnectionGuard {
    server: Arc<ListenerState>,
    connection: Arc<ConnectionHandle>,
}

impl OpenConnectionGuard {
    fn new(server: Arc<ListenerState>, connection: Arc<ConnectionHandle>) -> OpenConnectionGuard {
        server.metrics.open.fetch_add(1, Ordering::Relaxed);
        server
            .connections
            .lock()
            .insert(connection.id, connection.clone());
        // IMPORTANT: check the stop signals after adding the connection to the list, because a shutdown that began
        // earlier has not notified this connection.
        if server.clients.has_begun() {
            connection.send_command(ConnectionCommand::DisconnectClients);
        }
        if server.network.has_begun() {
            connection.send_command(ConnectionCommand::DisconnectAll);
        }
        OpenConnectionGuard { server, connection }
    }
}

impl Drop for OpenConnectionGuard {
    fn drop(&mut self) {
        self.server.connections.lock().remove(&self.connection.id);
        self.server.metrics.open.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A gRPC status with which a call is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrpcStatus {
    /// Value of the header `grpc-status`: a number.
    pub code: &'static str,
    /// Value of the header `grpc-message`.
    pub message: &'static str,
}

/// Responds with a gRPC status and no body ("trailers only").
pub fn reject_with_status(mut respond: SendResponse<Bytes>, GrpcStatus { code, message }: GrpcStatus) {
    let mut response = Response::new(());
    let headers = response.headers_mut();
    headers.insert(
        http::header::CONTENT_TYPE,
        HeaderValue::from_static("application/grpc"),
    );
    headers.insert("grpc-status", HeaderValue::from_static(code));
    headers.insert("grpc-message", HeaderValue::from_static(message));
    // An error means that the connection is closed, so no client is waiting for the response.
    let _ = respond.send_response(response, true);
}

/// Returns whether the remote side has closed the connection.
fn is_remote_close(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe
    )
}

/// Returns whether an `accept` error affects only the accepted connection and not the listener.
fn is_connection_error(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset | io::ErrorKind::ConnectionRefused
    )
}

/// gRPC status and message for an unknown method.
pub const UNIMPLEMENTED_STATUS: GrpcStatus = GrpcStatus {
    code: "12",
    message: "unknown service or method",
};
const TOO_MANY_CONNECTIONS_STATUS: GrpcStatus = GrpcStatus {
    code: "14",
    message: "too many connections",
};
const TLS_REQUIRED_STATUS: GrpcStatus = GrpcStatus {
    code: "7",
    message: "clients must use TLS (RNACOS_GRPC_TLS_REQUIRED)",
};
const SERVER_STOPPING_STATUS: GrpcStatus = GrpcStatus {
    code: "14",
    message: "this node is stopping",
};
/// Length of the listen backlog. The OS caps it at its own maximum (`net.core.somaxconn`).
const BACKLOG: u16 = u16::MAX;
/// Number of connections that are started before the task yields. Otherwise thousands of TLS handshakes would be queued
/// on the workers, ahead of the requests of connected clients and the cluster's heartbeats.
pub const ACCEPTS_PER_YIELD: usize = 8;
const HTTP2_FRAME_BYTES_MAX: u32 = 64 << 10;
const STREAM_WINDOW_BYTES: u32 = 256 << 10;
const CONNECTION_WINDOW_BYTES: u32 = 1 << 20;
/// Maximum number of bytes per stream that the HTTP/2 library buffers before writing them to the socket.
const SEND_BUFFER_BYTES: usize = 256 << 10;

#[cfg(test)]
mod tests;
