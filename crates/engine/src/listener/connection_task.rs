//! The task for one connection on the gRPC port. It drives HTTP/2 and dispatches requests to the peer protocol or to
//! the client handler.
//!
//! It is a single hand-written future that polls everything in a fixed order. A `select!` over a stop signal, the
//! authentication state, a timer and `accept` would be simpler, but would lock each of them again for every request.
//! Here a poll without events costs one atomic load.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use h2::server::SendResponse;
use tokio::sync::watch;
use tokio::time::{Sleep, sleep_until};
use tracing::debug;

use super::coalescing_waker::CoalescingWaker;
use super::connection_handle::{ConnectionCommand, ConnectionHandle, ConnectionStream};
use super::{
    ConnectionHandler, GrpcStatus, SERVER_STOPPING_STATUS, Server, TLS_REQUIRED, TOO_MANY_CONNECTIONS, reject,
};
use crate::clock;
use crate::cluster::{
    InboundConnection, PeerAuthState, PeerRequestExchange, WINDOW_BYTES as PEER_WINDOW_BYTES,
};
use crate::urgent::run_urgent;

/// The HTTP/2 connection.
pub(super) type Http2Connection = h2::server::Connection<ConnectionStream, Bytes>;

/// Maximum number of requests accepted per poll, after which the task yields.
const REQUESTS_PER_POLL: usize = 64;
/// Time from `ConnectionHandle::disconnect` until the connection is closed.
const DISCONNECT_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// Response to clients that use TLS without the required client certificate.
const CERTIFICATE_REQUIRED: GrpcStatus = GrpcStatus {
    code: "16",
    message: "a client certificate signed by a trusted CA is required (RNACOS_TLS_CLIENT_CA_FILE)",
};

/// Completes when the connection has ended. Dropping it closes the connection.
pub(super) struct ConnectionTask {
    server: Arc<Server>,
    line: Arc<ConnectionHandle>,
    http: Http2Connection,
    /// The waker passed to everything that this task polls.
    own: Arc<CoalescingWaker>,
    /// Counts the requests being handled: each holds a clone. A semaphore would need a lock twice per request.
    tasks: Arc<()>,
    /// Whether only peers may use this connection, because it uses a slot reserved for peers or clients are
    /// being disconnected.
    reserved: bool,
    /// Whether the connection exceeds the client connection limit and this was not counted yet.
    beyond_limit: bool,
    /// Whether only peers may use this connection, because it is plaintext and clients must use TLS.
    pub(super) kept_out: bool,
    /// Whether the connection has received a request.
    has_asked: bool,
    draining: bool,
    /// Time at which the connection is closed, unless [`ConnectionTask::may_stay_open`].
    deadline: Option<Pin<Box<Sleep>>>,
    visit: Option<Arc<InboundConnection>>,
    standing: Option<watch::Receiver<PeerAuthState>>,
    is_peer: bool,
    guest: Option<Arc<dyn ConnectionHandler>>,
}

impl ConnectionTask {
    pub(super) fn new(
        server: Arc<Server>,
        line: Arc<ConnectionHandle>,
        http: Http2Connection,
        reserved: bool,
    ) -> ConnectionTask {
        let visit = server
            .door
            .as_ref()
            .map(|test_server| test_server.register_connection(line.remote));
        if let (Some(visit), Some(channel)) = (&visit, line.channel_binding()) {
            visit.set_tls_binding(channel);
        }
        let mut task = ConnectionTask {
            server,
            line,
            http,
            own: CoalescingWaker::new(),
            tasks: Arc::new(()),
            reserved,
            beyond_limit: reserved,
            kept_out: false,
            has_asked: false,
            draining: false,
            deadline: None,
            visit,
            standing: None,
            is_peer: false,
            guest: None,
        };
        task.line.register_waker(&Waker::from(task.own.clone()));
        task.set_close_deadline(if reserved {
            task.server.limits.proof_within
        } else {
            task.server.limits.first_request_within
        });
        task
    }

    /// Serves the connection until it ends. Once a peer has authenticated on it, it is no longer scheduled behind
    /// clients.
    pub(super) async fn run(mut self: Box<Self>) {
        let is_peer = poll_fn(|cx| match Pin::new(&mut *self).poll(cx) {
            Poll::Pending if self.is_peer => Poll::Ready(true),
            polled => polled.map(|()| false),
        });
        if is_peer.await {
            run_urgent(self).await;
        }
    }

    fn set_close_deadline(&mut self, within: Duration) {
        self.deadline = Some(Box::pin(sleep_until(clock::now() + within)));
    }

    /// Executes the commands sent by other tasks.
    fn execute_commands(&mut self) {
        let orders = self.line.take_commands();
        if orders.contains(ConnectionCommand::LookAtStanding) {
            self.poll_auth_state();
        }
        if orders.contains(ConnectionCommand::AllGo) {
            self.drain(self.server.limits.drain_within);
        }
        if orders.contains(ConnectionCommand::ClientsGo) && !self.is_peer {
            self.reserved = true;
            if self.guest.is_some() {
                self.drain(self.server.limits.drain_within);
            } else if self.deadline.is_none() {
                self.set_close_deadline(self.server.limits.proof_within);
            }
        }
        if orders.contains(ConnectionCommand::HangUp) {
            self.draining = false;
            self.drain(DISCONNECT_GRACE_PERIOD);
        }
    }

    /// Rejects new streams and lets open ones finish.
    fn drain(&mut self, within: Duration) {
        if !self.draining {
            self.draining = true;
            self.set_close_deadline(within);
            self.http.graceful_shutdown();
            if let Some(guest) = &self.guest {
                guest.on_closing();
            }
        }
    }

    fn poll_auth_state(&mut self) {
        let Some(standing) = &mut self.standing else {
            return;
        };
        let standing = standing.borrow_and_update().clone();
        match standing {
            PeerAuthState::Stranger => {}
            PeerAuthState::Proven(_) if self.is_peer => {}
            PeerAuthState::Proven(_) => {
                self.is_peer = true;
                self.server.metrics.peers.fetch_add(1, Ordering::Relaxed);
                self.reserved = false;
                if !self.draining {
                    self.deadline = None;
                }
                if let (Some(visit), Some(pings)) = (&self.visit, self.http.ping_pong()) {
                    visit.attach_pings(pings);
                }
                self.http.set_target_window_size(PEER_WINDOW_BYTES);
                if let Err(error) = self.http.set_initial_window_size(PEER_WINDOW_BYTES) {
                    debug!("failed to increase the flow control window of a peer: {error}");
                }
            }
            PeerAuthState::Failed => self.drain(self.server.limits.drain_within),
        }
    }

    fn dispatch(&mut self, cx: &mut Context<'_>, exchange: PeerRequestExchange) {
        if !self.has_asked {
            self.has_asked = true;
            if !self.reserved && !self.draining {
                self.set_close_deadline(self.server.limits.registered_within);
            }
        }
        if Arc::strong_count(&self.tasks) > self.server.limits.streams_max as usize {
            self.server.metrics.overrun.fetch_add(1, Ordering::Relaxed);
            let (_, mut respond) = exchange;
            respond.send_reset(h2::Reason::REFUSED_STREAM);
            return;
        }
        let routed = match &self.visit {
            Some(visit) => visit.route(exchange),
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
            Err(exchange) if self.reserved => self.reject_on_reserved_connection(exchange.1),
            Err(exchange) if self.kept_out && !self.is_peer => {
                reject(exchange.1, TLS_REQUIRED);
                if !self.draining {
                    self.server.metrics.kept_out.fetch_add(1, Ordering::Relaxed);
                }
                let why = "clients must use TLS (RNACOS_GRPC_TLS_REQUIRED)";
                self.server.log_violation(self.line.remote, "was rejected", &why);
                self.drain(DISCONNECT_GRACE_PERIOD);
            }
            Err(exchange) if self.line.is_missing_certificate() && !self.is_peer => {
                reject(exchange.1, CERTIFICATE_REQUIRED);
                if !self.draining {
                    self.server.metrics.uncertified.fetch_add(1, Ordering::Relaxed);
                }
                let why = "the client has no valid certificate signed by a CA in RNACOS_TLS_CLIENT_CA_FILE";
                self.server.log_violation(self.line.remote, "was rejected", &why);
                self.drain(DISCONNECT_GRACE_PERIOD);
            }
            Err(exchange) => {
                let guest = match &self.guest {
                    Some(guest) => guest,
                    None => self.guest.insert(self.server.other.clone().open(&self.line)),
                };
                let mut work = guest.clone().handle(*exchange);
                if work.as_mut().poll(cx).is_pending() {
                    drop(self.server.clients.spawn(async move {
                        work.await;
                        drop(tasks);
                    }));
                }
            }
        }
    }

    /// Rejects a client request on a connection that is reserved for peers.
    fn reject_on_reserved_connection(&mut self, respond: SendResponse<Bytes>) {
        if std::mem::take(&mut self.beyond_limit) {
            self.server.reject_over_limit(self.line.remote);
        }
        let is_stopping = self.server.clients.has_begun();
        reject(
            respond,
            if is_stopping {
                SERVER_STOPPING_STATUS
            } else {
                TOO_MANY_CONNECTIONS
            },
        );
    }

    /// Returns whether the connection may stay open after its deadline: it belongs to a registered client or a peer, or
    /// a request is being handled. Without this check, a client that never registers could keep a connection forever.
    fn may_stay_open(&self) -> bool {
        let is_guest = self.guest.as_ref().is_some_and(|guest| guest.is_registered());
        let is_busy = Arc::strong_count(&self.tasks) > 1;
        self.has_asked && !self.draining && !self.reserved && (is_guest || is_busy || self.is_peer)
    }

    /// Starts watching the authentication state, on the first peer protocol request. A separate task does this, so that
    /// client connections need not check it.
    fn watch_auth_state(&mut self) {
        let Some(visit) = self.visit.as_ref().filter(|_| self.standing.is_none()) else {
            return;
        };
        let mut standing = visit.auth_state();
        self.standing = Some(standing.clone());
        let line = self.line.clone();
        // The task exits when the connection is dropped, because the connection owns the channel's sender.
        drop(self.server.network.spawn(async move {
            while standing.changed().await.is_ok() {
                line.send_command(ConnectionCommand::LookAtStanding);
            }
        }));
        // The state may have changed before the task began to wait.
        self.line.send_command(ConnectionCommand::LookAtStanding);
    }
}

impl Future for ConnectionTask {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let this = self.get_mut();
        this.own.begin_poll(cx.waker());
        let waker = Waker::from(this.own.clone());
        let own = &mut Context::from_waker(&waker);
        for _ in 0..REQUESTS_PER_POLL {
            this.own.clear_wakeups();
            this.execute_commands();
            if let Some(deadline) = &mut this.deadline
                && deadline.as_mut().poll(own).is_ready()
            {
                if !this.may_stay_open() {
                    return Poll::Ready(());
                }
                this.set_close_deadline(this.server.limits.registered_within);
                continue;
            }
            match this.http.poll_accept(own) {
                Poll::Pending if this.own.try_park() => return Poll::Pending,
                Poll::Pending => {}
                Poll::Ready(Some(Ok(exchange))) => this.dispatch(own, exchange),
                Poll::Ready(Some(Err(error))) => {
                    if error.is_io() {
                        debug!(remote = %this.line.remote, "connection error: {error}");
                    } else {
                        this.server.log_violation(
                            this.line.remote,
                            "failed with an HTTP/2 protocol error",
                            &error,
                        );
                    }
                    return Poll::Ready(());
                }
                Poll::Ready(None) => return Poll::Ready(()),
            }
        }
        this.own.yield_now(cx.waker());
        Poll::Pending
    }
}

impl Drop for ConnectionTask {
    fn drop(&mut self) {
        if self.is_peer {
            self.server.metrics.peers.fetch_sub(1, Ordering::Relaxed);
        } else if self.beyond_limit {
            self.server.reject_over_limit(self.line.remote);
        }
        if let Some(guest) = &self.guest {
            guest.on_closed();
        }
    }
}
