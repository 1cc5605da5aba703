//! Accepts connections on an HTTP port from the moment it is bound, including during startup.
//!
//! A node may wait for its cluster indefinitely. Until it has started, this module handles probes: the node is live,
//! but not ready, and the response gives the reason. Other requests wait for startup, which is usually brief. If it
//! takes longer, they get 503 with the reason.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http::{Method, StatusCode};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::timeout;

use super::Port;
use super::listener::ACCEPT_RETRY_DELAY;
use crate::cluster::monitoring::startup_probe_reply;
use crate::reply::{self, Reply, TEXT_PLAIN_UTF8};
use crate::router::{self, RouteMatch};
use engine::error::Error;
use engine::shutdown::Shutdown;
use engine::tls::{TLS_HANDSHAKE_BYTE, Tls};

/// Maximum number of connections during startup. Additional ones wait in the listen backlog.
const CONNECTIONS_MAX: usize = 512;
/// Maximum number of connections that wait for startup. Additional ones get 503 immediately, so that slots remain for
/// probes.
const WAITING_CONNECTIONS_MAX: usize = 256;
/// How long a request waits for startup. A bootstrapping node with a cluster token first waits 5 s for peers to
/// connect.
const STARTUP_WAIT: Duration = Duration::from_secs(10);
/// How long a TLS request waits for startup. TLS hides whether the request is a probe, and Kubernetes probes time out
/// after 1 s.
const STARTUP_WAIT_FOR_TLS: Duration = Duration::from_millis(500);
/// Timeout for a client to send its request. The same timeout applies to reading the response.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);

/// The startup state of a node, as seen by its HTTP ports.
#[derive(Debug)]
pub struct StartupState {
    /// Why the node is not ready yet, as a message for operators; `None` once it has started.
    reason: watch::Sender<Option<String>>,
    /// Tasks of connections that arrived during startup. Each ends within its timeouts.
    tasks: Shutdown,
    context_path: Option<String>,
}

impl StartupState {
    /// The state of a node that has begun to start.
    pub fn new(context_path: Option<String>) -> StartupState {
        StartupState {
            context_path,
            reason: watch::Sender::new(Some(String::new())),
            tasks: Shutdown::new(),
        }
    }

    /// Records what the node is currently doing or waiting for.
    pub fn set_status(&self, reason: &str) {
        self.reason.send_replace(Some(reason.to_owned()));
    }

    /// Marks startup as complete and admits the waiting requests.
    pub fn finish(&self) {
        self.reason.send_replace(None);
    }
}

type AcceptedHttpSocket = (TcpStream, SocketAddr);

/// An HTTP listener, together with the connections that were accepted during startup.
#[derive(Debug)]
pub struct HttpAcceptor {
    listener: TcpListener,
    pub(super) port: Port,
    connections: Arc<Semaphore>,
    admit: mpsc::Sender<AcceptedHttpSocket>,
    admitted: mpsc::Receiver<AcceptedHttpSocket>,
}

impl HttpAcceptor {
    /// Wraps a bound listener.
    pub fn new(listener: TcpListener, port: Port) -> HttpAcceptor {
        let (admit, admitted) = mpsc::channel(CONNECTIONS_MAX);
        HttpAcceptor {
            listener,
            port,
            connections: Arc::new(Semaphore::new(CONNECTIONS_MAX)),
            admit,
            admitted,
        }
    }

    /// Accepts the next connection, once the node has started. Cancel safe.
    pub(super) async fn accept(&mut self) -> io::Result<AcceptedHttpSocket> {
        tokio::select! {
            biased;
            Some(accepted) = self.admitted.recv() => Ok(accepted),
            accepted = self.listener.accept() => accepted,
        }
    }

    /// Handles the connections of a node that has not started yet.
    ///
    /// # Cancel safety
    /// If the future is dropped, accepted connections still get a response or are admitted.
    pub async fn serve_probes(&self, startup: &StartupState, tls: Option<&Arc<Tls>>) -> Infallible {
        loop {
            let permit = Arc::clone(&self.connections).acquire_owned().await;
            let Ok(accepted) = self.listener.accept().await else {
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                continue;
            };
            let early = EarlyConnection {
                reason: startup.reason.subscribe(),
                tls: tls.cloned(),
                context_path: startup.context_path.clone(),
                admit: self.admit.clone(),
                may_wait: CONNECTIONS_MAX - self.connections.available_permits() <= WAITING_CONNECTIONS_MAX,
            };
            drop(startup.tasks.spawn(async move {
                if let Err(error) = early.serve(accepted).await {
                    tracing::debug!(%error, "connection failed during startup");
                }
                drop(permit);
            }));
        }
    }
}

/// A connection that arrived before startup completed.
struct EarlyConnection {
    reason: watch::Receiver<Option<String>>,
    tls: Option<Arc<Tls>>,
    admit: mpsc::Sender<AcceptedHttpSocket>,
    may_wait: bool,
    context_path: Option<String>,
}

impl EarlyConnection {
    async fn serve(mut self, (socket, peer): AcceptedHttpSocket) -> io::Result<()> {
        let mut head = [0; 128];
        // Limit the wait for the first bytes, because a client may open a connection long before it sends a request.
        let peeked = timeout(CLIENT_TIMEOUT, socket.peek(&mut head)).await;
        let head = head.get(..peeked.unwrap_or(Ok(0))?).unwrap_or_default();
        let tls = self.tls.filter(|_| head.first() == Some(&TLS_HANDSHAKE_BYTE));
        let prefix = self.context_path.as_deref();
        if self.may_wait && !is_probe(prefix, head) {
            let within = if tls.is_some() {
                STARTUP_WAIT_FOR_TLS
            } else {
                STARTUP_WAIT
            };
            // The result is ignored: the code below reads whether the node has started, has failed or is still waiting.
            let _ended = timeout(within, self.reason.wait_for(Option::is_none)).await;
        }
        let reason = self.reason.borrow().clone();
        let Some(reason) = reason else {
            let sent = self.admit.send((socket, peer)).await;
            return sent.map_err(|_stopped| io::ErrorKind::ConnectionAborted.into());
        };
        match tls {
            Some(tls) => {
                respond_and_close(
                    timeout(CLIENT_TIMEOUT, tls.accept(socket)).await??,
                    prefix,
                    &reason,
                )
                .await
            }
            None => respond_and_close(socket, prefix, &reason).await,
        }
    }
}

/// Whether the first bytes of a request identify it as a health probe.
fn is_probe(context_path: Option<&str>, head: &[u8]) -> bool {
    let head = String::from_utf8_lossy(head);
    let path = router::local_path(context_path, head.split([' ', '?']).nth(1).unwrap_or_default());
    matches!(router::find(&Method::GET, path), RouteMatch::Route(_, route, _) if startup_probe_reply(route, "").is_some())
}

/// Responds to one request and closes the connection.
async fn respond_and_close(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    context_path: Option<&str>,
    reason: &str,
) -> io::Result<()> {
    let service = service_fn(|request: http::Request<hyper::body::Incoming>| {
        let reply = startup_reply(
            request.method(),
            router::local_path(context_path, request.uri().path()),
            reason,
        );
        std::future::ready(Ok::<_, Infallible>(reply))
    });
    let mut builder = http1::Builder::new();
    let connection = builder
        .keep_alive(false)
        .serve_connection(TokioIo::new(stream), service);
    timeout(CLIENT_TIMEOUT, connection)
        .await?
        .map_err(io::Error::other)
}

fn startup_reply(method: &Method, path: &str, reason: &str) -> Reply {
    match router::find(method, path) {
        RouteMatch::Route(_, route, _) => startup_probe_reply(route, reason)
            .unwrap_or_else(|| route.dialect.render_error(&Error::Unavailable(reason.to_owned()))),
        _ => reply::reply(
            StatusCode::SERVICE_UNAVAILABLE,
            Some(TEXT_PLAIN_UTF8),
            reason.to_owned(),
        ),
    }
}
