//! The task for one connection on the gRPC port. It drives HTTP/2 and dispatches requests to the peer protocol or to
//! the client handler.
//!
//! It is a single hand-written future that polls its event sources in a fixed order. A `select!` over a stop signal,
//! the authentication state, a timer and `accept` would be simpler, but would lock each of them again for every
//! request. Here a poll without events costs one atomic load.

use std::future::{Future, poll_fn};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Ping, PingPong};
use tokio::sync::watch;
use tokio::time::{Sleep, sleep_until};
use tracing::debug;

use super::coalescing_waker::CoalescingWaker;
use super::connection_handle::{ConnectionCommand, ConnectionHandle, ConnectionStream};
use super::corked_stream::CorkedStream;
use super::{
    ConnectionHandler, GrpcStatus, ListenerState, SERVER_STOPPING_STATUS, TLS_REQUIRED_STATUS,
    TOO_MANY_CONNECTIONS_STATUS, reject_with_status,
};
use crate::clock;
use crate::cluster::{
    HTTP2_WINDOW_BYTES as PEER_WINDOW_BYTES, InboundConnection, PeerAuthState, PeerRequestExchange,
};
use crate::priority_tasks::run_with_priority;
use crate::shutdown::DISCONNECT_GRACE_PERIOD;
use crate::tls::peer::NO_CERTIFICATE_MESSAGE;

/// An HTTP/2 connection, and the stream that buffers its output.
pub(super) struct Http2Connection {
    pub(super) protocol: h2::server::Connection<CorkedStream<ConnectionStream>, Bytes>,
    pub(super) stream: CorkedStream<ConnectionStream>,
}

/// Maximum number of requests accepted per poll, after which the task yields.
const REQUESTS_PER_POLL: usize = 64;
/// Interval at which a draining connection checks whether its requests are still in progress.
const DRAIN_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Response to clients that use TLS without the required client certificate.
const CERTIFICATE_REQUIRED_STATUS: GrpcStatus = GrpcStatus {
    code: "16",
    message: "a client certificate signed by a trusted CA is required (RNACOS_TLS_CLIENT_CA_FILE)",
};

/// Response to clients on a connection with the certificate that is generated for peers.
const NO_SERVER_CERTIFICATE_STATUS: GrpcStatus = GrpcStatus {
    code: "7",
    message: NO_CERTIFICATE_MESSAGE,
};

/// Completes when the connection has ended. Dropping it closes the connection.
pub(super) struct ConnectionTask {
    server: Arc<ListenerState>,
    connection: Arc<ConnectionHandle>,
    http: Http2Connection,
    /// The waker passed to all futures that this task polls.
    waker: Arc<CoalescingWaker>,
    /// Counts in-flight requests: each holds a clone of this `Arc`. A semaphore would need a lock twice per request.
    tasks: Arc<()>,
    /// Whether only peers may use this connection, because it uses a slot reserved for peers or clients are
    /// being disconnected.
    reserved: bool,
    /// Whether the connection exceeds the client connection limit and its rejection has not been counted in the
    /// metrics yet.
    beyond_limit: bool,
    /// Whether only peers may use this connection, because it is plaintext and clients must use TLS.
    pub(super) is_missing_tls: bool,
    /// Whether the connection has received a request.
    has_request: bool,
    draining: bool,
    /// Whether the grace period of a stopping node's client begins only when its requests are answered.
    waits_for_handlers: bool,
    /// The handle for pinging a client; `None` until the first ping.
    pings: Option<PingPong>,
    /// The silence that the response to the outstanding ping confirms.
    pinged_silence: Option<u64>,
    /// Time at which the connection is closed, unless [`ConnectionTask::extend_deadline`] postpones that.
    deadline: Option<Pin<Box<Sleep>>>,
    inbound: Option<Arc<InboundConnection>>,
    auth_state: Option<watch::Receiver<PeerAuthState>>,
    is_peer: bool,
    handler: Option<Arc<dyn ConnectionHandler>>,
}

impl ConnectionTask {
    pub(super) fn new(
        server: Arc<ListenerState>,
        connection: Arc<ConnectionHandle>,
        http: Http2Connection,
        reserved: bool,
    ) -> ConnectionTask {
        let inbound = server
            .peer_server
            .as_ref()
            .map(|peer_server| peer_server.register_connection(connection.remote));
        if let (Some(inbound), Some(channel)) = (&inbound, connection.channel_binding()) {
            inbound.set_tls_binding(channel);
        }
        let mut task = ConnectionTask {
            server,
            connection,
            http,
            waker: CoalescingWaker::new(),
            tasks: Arc::new(()),
            reserved,
            beyond_limit: reserved,
            is_missing_tls: false,
            has_request: false,
            draining: false,
            waits_for_handlers: false,
            pings: None,
            pinged_silence: None,
            deadline: None,
            inbound,
            auth_state: None,
            is_peer: false,
            handler: None,
        };
        task.connection.register_waker(&Waker::from(task.waker.clone()));
        task.set_close_deadline(if reserved {
            task.server.limits.peer_auth_timeout
        } else {
            task.server.limits.first_request_timeout
        });
        task
    }

    /// Serves the connection until it ends. Once a peer has authenticated on it, its task gets priority over client
    /// tasks.
    pub(super) async fn run(mut self: Box<Self>) {
        let is_peer = poll_fn(|cx| match Pin::new(&mut *self).poll(cx) {
            Poll::Pending if self.is_peer => Poll::Ready(true),
            polled => polled.map(|()| false),
        });
        if is_peer.await {
            run_with_priority(self).await;
        }
    }

    /// Sends the buffered frames. If the socket is full, the task is woken when it can send the rest.
    fn send_frames(&self, cx: &mut Context<'_>) -> io::Result<()> {
        if let Poll::Ready(Err(error)) = self.http.stream.poll_send(cx) {
            debug!(remote = %self.connection.remote, "connection error: {error}");
            return Err(error);
        }
        Ok(())
    }

    fn set_close_deadline(&mut self, within: Duration) {
        self.deadline = Some(Box::pin(sleep_until(clock::now() + within)));
    }

    /// Executes the commands sent by other tasks.
    fn execute_commands(&mut self) {
        let commands = self.connection.take_commands();
        if commands.contains(ConnectionCommand::CheckAuthState) {
            self.poll_auth_state();
        }
        if commands.contains(ConnectionCommand::DisconnectAll) {
            self.drain();
            if !self.has_request {
                self.set_close_deadline(Duration::ZERO);
            }
        }
        if commands.contains(ConnectionCommand::DisconnectClients) && !self.is_peer {
            self.reserved = true;
            if self.handler.is_some() {
                self.drain();
            } else if self.deadline.is_none() {
                self.set_close_deadline(self.server.limits.peer_auth_timeout);
            }
        }
        if commands.contains(ConnectionCommand::Disconnect) {
            self.drain();
        }
        if commands.contains(ConnectionCommand::Ping) && self.pinged_silence.is_none() {
            self.send_ping();
        }
    }

    fn send_ping(&mut self) {
        let silence = self.connection.silences.latest();
        if self.pings.is_none() {
            self.pings = self.http.protocol.ping_pong();
        }
        match self.pings.as_mut().map(|pings| pings.send_ping(Ping::opaque())) {
            Some(Ok(())) => self.pinged_silence = Some(silence),
            // The connection has failed, or belongs to a peer. No response will come.
            Some(Err(_)) | None => self.connection.silences.confirm(silence),
        }
    }

    fn poll_pong(&mut self, cx: &mut Context<'_>) {
        if let (Some(silence), Some(pings)) = (self.pinged_silence, &mut self.pings)
            && pings.poll_pong(cx).is_ready()
        {
            self.pinged_silence = None;
            self.connection.silences.confirm(silence);
        }
    }

    /// Rejects new streams, and gives open ones the grace period to finish.
    fn drain(&mut self) {
        if !self.draining {
            self.draining = true;
            self.set_close_deadline(DISCONNECT_GRACE_PERIOD);
            self.http.protocol.graceful_shutdown();
            if let Some(handler) = &self.handler {
                handler.on_closing();
            }
        }
    }

    fn poll_auth_state(&mut self) {
        let Some(auth_state) = &mut self.auth_state else {
            return;
        };
        let auth_state = auth_state.borrow_and_update().clone();
        match auth_state {
            PeerAuthState::Unauthenticated => {}
            PeerAuthState::Authenticated(_) if self.is_peer => {}
            PeerAuthState::Authenticated(_) => {
                self.is_peer = true;
                self.server.metrics.peers.fetch_add(1, Ordering::Relaxed);
                self.reserved = false;
                if !self.draining {
                    self.deadline = None;
                }
                if let (Some(inbound), Some(pings)) = (&self.inbound, self.http.protocol.ping_pong()) {
                    inbound.attach_ping_handle(pings);
                }
                self.http.protocol.set_target_window_size(PEER_WINDOW_BYTES);
                if let Err(error) = self.http.protocol.set_initial_window_size(PEER_WINDOW_BYTES) {
                    debug!("failed to increase the flow control window of a peer: {error}");
                }
            }
            PeerAuthState::Failed => self.drain(),
        }
    }

    fn dispatch(&mut self, cx: &mut Context<'_>, exchange: PeerRequestExchange) {
        if !self.has_request {
            self.has_request = true;
            if !self.reserved && !self.draining {
                self.set_close_deadline(self.server.limits.registration_timeout);
            }
        }
        if Arc::strong_count(&self.tasks) > self.server.limits.streams_max as usize {
            self.server
                .metrics
                .rejected_requests
                .fetch_add(1, Ordering::Relaxed);
            let (_, mut respond) = exchange;
            respond.send_reset(h2::Reason::REFUSED_STREAM);
            return;
        }
        let routed = match &self.inbound {
            Some(inbound) => inbound.route(exchange),
            None => Err(Box::new(exchange)),
        };
        let tasks = self.tasks.clone();
        match routed {
            Ok(work) => {
                self.watch_auth_state();
                drop(self.server.network.spawn(async move {
                    work.await;
                    drop(tasks);
                }));
            }
            Err(exchange) if self.reserved => self.reject_client_in_peer_slot(exchange.1),
            Err(exchange) if self.is_missing_tls && !self.is_peer => {
                self.reject_plaintext(exchange.1);
            }
            Err(exchange) if self.connection.is_missing_certificate() && self.server.tls.is_none() => {
                reject_with_status(exchange.1, NO_SERVER_CERTIFICATE_STATUS);
                self.drain();
            }
            Err(exchange) if self.connection.is_missing_certificate() && !self.is_peer => {
                self.reject_without_certificate(exchange.1);
            }
            Err(exchange) => {
                let handler = match &self.handler {
                    Some(handler) => handler,
                    None => self
                        .handler
                        .insert(self.server.client_handler.clone().open(&self.connection)),
                };
                let mut work = handler.clone().handle(*exchange);
                if work.as_mut().poll(cx).is_pending() {
                    drop(self.server.clients.spawn(async move {
                        work.await;
                        drop(tasks);
                    }));
                }
            }
        }
    }

    /// Rejects a client request without the required TLS, and drains the connection.
    fn reject_plaintext(&mut self, respond: SendResponse<Bytes>) {
        reject_with_status(respond, TLS_REQUIRED_STATUS);
        if !self.draining {
            self.server
                .metrics
                .rejected_plaintext
                .fetch_add(1, Ordering::Relaxed);
        }
        let reason = "clients must use TLS (RNACOS_GRPC_TLS_REQUIRED)";
        self.server
            .log_connection_failure(self.connection.remote, "gRPC connection was rejected", &reason);
        self.drain();
    }

    /// Rejects a client request without a valid client certificate, and drains the connection.
    fn reject_without_certificate(&mut self, respond: SendResponse<Bytes>) {
        reject_with_status(respond, CERTIFICATE_REQUIRED_STATUS);
        if !self.draining {
            self.server
                .metrics
                .rejected_without_certificate
                .fetch_add(1, Ordering::Relaxed);
        }
        let reason = "the client has no valid certificate signed by a CA in RNACOS_TLS_CLIENT_CA_FILE";
        self.server
            .log_connection_failure(self.connection.remote, "gRPC connection was rejected", &reason);
        self.drain();
    }

    /// Rejects a client request on a connection that is reserved for peers.
    fn reject_client_in_peer_slot(&mut self, respond: SendResponse<Bytes>) {
        if std::mem::take(&mut self.beyond_limit) {
            self.server.reject_over_limit(self.connection.remote);
        }
        let is_stopping = self.server.clients.has_begun();
        reject_with_status(
            respond,
            if is_stopping {
                SERVER_STOPPING_STATUS
            } else {
                TOO_MANY_CONNECTIONS_STATUS
            },
        );
    }

    /// Sets a new deadline after the previous one has expired. Returns false if the connection must be closed instead.
    fn extend_deadline(&mut self) -> bool {
        let is_answering_before_stop = self.server.clients.has_begun()
            && !self.server.network.has_begun()
            && self.connection.has_requests_in_progress();
        let extension = if is_answering_before_stop {
            DRAIN_CHECK_INTERVAL
        } else if self.waits_for_handlers {
            DISCONNECT_GRACE_PERIOD
        } else if self.may_stay_open() {
            self.server.limits.registration_timeout
        } else {
            return false;
        };
        self.waits_for_handlers = is_answering_before_stop;
        self.set_close_deadline(extension);
        true
    }

    /// Returns whether the connection may stay open after its deadline: it belongs to a registered client or a peer, or
    /// a request is being handled. Without this check, a client that never registers could keep a connection forever.
    fn may_stay_open(&self) -> bool {
        let is_client = self
            .handler
            .as_ref()
            .is_some_and(|handler| handler.is_registered());
        let is_busy = Arc::strong_count(&self.tasks) > 1;
        self.has_request && !self.draining && !self.reserved && (is_client || is_busy || self.is_peer)
    }

    /// Starts watching the authentication state, on the first peer protocol request. A separate task does this, so that
    /// client connections need not check it.
    fn watch_auth_state(&mut self) {
        let Some(inbound) = self.inbound.as_ref().filter(|_| self.auth_state.is_none()) else {
            return;
        };
        let mut auth_state = inbound.auth_state();
        self.auth_state = Some(auth_state.clone());
        let connection = self.connection.clone();
        // The task exits when the connection is dropped, because the connection owns the channel's sender.
        drop(self.server.network.spawn(async move {
            while auth_state.changed().await.is_ok() {
                connection.send_command(ConnectionCommand::CheckAuthState);
            }
        }));
        // The authentication state may have changed before the watcher task started, so check it once now.
        self.connection.send_command(ConnectionCommand::CheckAuthState);
    }
}

impl Future for ConnectionTask {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let this = self.get_mut();
        this.waker.begin_poll(cx.waker());
        let waker = Waker::from(this.waker.clone());
        let own = &mut Context::from_waker(&waker);
        for _ in 0..REQUESTS_PER_POLL {
            this.waker.clear_wakeups();
            this.execute_commands();
            if let Some(deadline) = &mut this.deadline
                && deadline.as_mut().poll(own).is_ready()
            {
                if !this.extend_deadline() {
                    // A handler may just have finished. If the frames cannot be sent, the connection is closed anyway.
                    drop(this.http.protocol.poll_closed(own));
                    drop(this.send_frames(own));
                    return Poll::Ready(());
                }
                continue;
            }
            this.poll_pong(own);
            match this.http.protocol.poll_accept(own) {
                Poll::Pending if this.send_frames(own).is_err() => return Poll::Ready(()),
                Poll::Pending if this.waker.try_park() => return Poll::Pending,
                Poll::Pending => {}
                Poll::Ready(Some(Ok(exchange))) => this.dispatch(own, exchange),
                Poll::Ready(Some(Err(error))) => {
                    // Frames that cross the GOAWAY of a draining connection can look like a violation.
                    if error.is_io() || this.draining {
                        debug!(remote = %this.connection.remote, "connection error: {error}");
                    } else {
                        this.server.log_connection_failure(
                            this.connection.remote,
                            "gRPC connection failed with an HTTP/2 protocol error",
                            &error,
                        );
                    }
                    return Poll::Ready(());
                }
                Poll::Ready(None) => return Poll::Ready(()),
            }
        }
        if this.send_frames(own).is_err() {
            return Poll::Ready(());
        }
        this.waker.yield_now(cx.waker());
        Poll::Pending
    }
}

impl Drop for ConnectionTask {
    fn drop(&mut self) {
        if self.is_peer {
            self.server.metrics.peers.fetch_sub(1, Ordering::Relaxed);
        } else if self.beyond_limit {
            self.server.reject_over_limit(self.connection.remote);
        }
        if let Some(handler) = &self.handler {
            handler.on_closed();
        }
        self.connection.release_waiters();
    }
}
