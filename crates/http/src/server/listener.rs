//! Accepts connections up to a maximum number.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::server::TlsStream;

use super::limits::HEAD_TIMEOUT;
use super::{HttpAcceptor, Port, connection};
use engine::clock;
use engine::listener::ACCEPTS_PER_YIELD;
use engine::metrics::process;
use engine::open_files::{FileDescriptorBudget, FileDescriptorPermit, Protocol};
use engine::shutdown::{DISCONNECT_GRACE_PERIOD, Shutdown};
use engine::tls::{TLS_HANDSHAKE_BYTE, Tls};
use rnacos_service::Services;
use rnacos_service::clients::admission::ConnectionSlot;

/// Delay after a failed accept. The usual cause is running out of file descriptors.
pub(super) const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);
/// Minimum interval between two log lines about rejected connections.
const REJECTION_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Response to connections beyond the limit.
const TOO_MANY_CONNECTIONS_RESPONSE: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\ncontent-type: text/plain;charset=UTF-8\r\n\
    content-length: 38\r\nretry-after: 1\r\nconnection: close\r\n\r\ntoo many connections: try again later.";

/// Response to plaintext requests if TLS is required.
const TLS_REQUIRED_RESPONSE: &[u8] =
    b"HTTP/1.1 426 Upgrade Required\r\ncontent-type: text/plain;charset=UTF-8\r\n\
    content-length: 40\r\nupgrade: TLS/1.2\r\nconnection: upgrade, close\r\n\r\n\
    this node rejects plain HTTP: use HTTPS.";
/// Limits for draining the rest of a rejected plaintext request.
const DRAIN_BYTES_MAX: u64 = 1 << 20;
const DRAIN_TIMEOUT: Duration = DISCONNECT_GRACE_PERIOD;

/// Serves HTTP on a listener, and also HTTPS if `tls` is given, until `shutdown` is triggered. After that, no
/// connections are accepted, and each open one closes after its current request ([`Shutdown::wait_for_tasks`] waits for
/// them). All ports share the file descriptor budget `files`.
///
/// # Cancel safety
/// If the future is dropped, no more connections are accepted; open ones continue.
pub async fn serve(
    mut listener: HttpAcceptor,
    tls: Option<Arc<Tls>>,
    files: Arc<FileDescriptorBudget>,
    services: Arc<Services>,
    shutdown: Shutdown,
) {
    let mut failures = RejectionLogLimiter::default();
    let mut refusals = RejectionLogLimiter::default();
    let port = listener.port;
    let mut stop = std::pin::pin!(shutdown.wait_for_signal());
    for turn in (0..ACCEPTS_PER_YIELD).rev().cycle() {
        // Yield regularly. During a connection storm, new connections wait in the listen backlog, which costs nothing.
        if turn == 0 {
            tokio::task::yield_now().await;
        }
        let accepted = tokio::select! {
            biased;
            () = &mut stop => return,
            accepted = listener.accept() => accepted,
        };
        let counts = &services.operation.metrics.http;
        let (socket, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) if is_client_error(&error) => continue,
            Err(error) => {
                counts.accept_errors.fetch_add(1, Relaxed);
                if let Some(silent) = failures.record_rejection(clock::now()) {
                    let why = process::accept_error_message(&error);
                    tracing::warn!(silent, "failed to accept HTTP connections: {why}");
                }
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                continue;
            }
        };
        let open = match OpenConnectionGuard::new(&services, &files, peer) {
            Ok(open) => open,
            Err(reason) => {
                counts.refused.fetch_add(1, Relaxed);
                reject_connection(&socket);
                if let Some(silent) = refusals.record_rejection(clock::now()) {
                    tracing::warn!(%peer, silent, "rejected HTTP connection: {reason}");
                }
                continue;
            }
        };
        // Responses are sent in a single write. Without `TCP_NODELAY`, the kernel could delay them until the
        // client has acknowledged earlier data.
        if socket.set_nodelay(true).is_err() {
            continue;
        }
        let services = Arc::clone(&services);
        let ending = shutdown.clone();
        let Some(tls) = tls.clone() else {
            drop(shutdown.spawn(async move {
                connection::serve(
                    socket,
                    clock::now(),
                    peer,
                    port,
                    &open.admission_slot,
                    services,
                    ending,
                )
                .await;
                drop(open);
            }));
            continue;
        };
        drop(shutdown.spawn(async move {
            serve_tls_or_plaintext(socket, &tls, peer, port, &open.admission_slot, services, ending).await;
            drop(open);
        }));
    }
}

/// Serves a connection without a socket, for simulators. Returns the client's end.
pub fn connect_in_memory(services: Arc<Services>, shutdown: Shutdown) -> tokio::io::DuplexStream {
    let (client, socket) = tokio::io::duplex(1 << 16);
    let peer = SocketAddr::from(([127, 0, 0, 1], 1));
    drop(shutdown.clone().spawn(async move {
        let slot = services.clients.admission.connection_slot(peer.ip());
        connection::serve(socket, clock::now(), peer, Port::Main, &slot, services, shutdown).await;
    }));
    client
}

/// Serves a connection as HTTPS or HTTP, depending on its first byte.
async fn serve_tls_or_plaintext(
    socket: TcpStream,
    tls: &Tls,
    peer: SocketAddr,
    port: Port,
    slot: &ConnectionSlot,
    services: Arc<Services>,
    ending: Shutdown,
) {
    let accepted = clock::now();
    let detected = tokio::select! {
        biased;
        detected = tokio::time::timeout(HEAD_TIMEOUT, detect_and_accept_tls(socket, tls)) => detected,
        () = ending.wait_for_signal() => return,
    };
    match detected {
        Ok(Ok(MaybeTlsStream::Tls(stream))) => {
            connection::serve(*stream, accepted, peer, port, slot, services, ending).await
        }
        Ok(Ok(MaybeTlsStream::Plaintext(stream)))
            if tls.is_required() && !peer.ip().to_canonical().is_loopback() =>
        {
            reject_plaintext(stream).await;
        }
        Ok(Ok(MaybeTlsStream::Plaintext(stream))) => {
            connection::serve(stream, accepted, peer, port, slot, services, ending).await
        }
        Ok(Err(error)) => tracing::debug!(%peer, %error, "TLS handshake failed"),
        Err(_) => tracing::debug!(%peer, "timed out waiting for data from the client"),
    }
}

/// Rejects a plaintext request, which may contain a password, and closes the connection.
async fn reject_plaintext(mut socket: TcpStream) {
    let response = async {
        socket.write_all(TLS_REQUIRED_RESPONSE).await?;
        socket.shutdown().await?;
        // Drain the request: if the socket were closed with unread data, the OS would discard the response.
        tokio::io::copy(&mut (&mut socket).take(DRAIN_BYTES_MAX), &mut tokio::io::sink()).await
    };
    // The result is ignored: the client may have disconnected, or may keep sending until the timeout.
    let _answered = tokio::time::timeout(DRAIN_TIMEOUT, response).await;
}

/// A TLS or plaintext connection, as detected from its first byte.
enum MaybeTlsStream {
    Tls(Box<TlsStream<TcpStream>>),
    Plaintext(TcpStream),
}

async fn detect_and_accept_tls(socket: TcpStream, tls: &Tls) -> io::Result<MaybeTlsStream> {
    let mut first = [0];
    if socket.peek(&mut first).await? == 1 && first == [TLS_HANDSHAKE_BYTE] {
        return Ok(MaybeTlsStream::Tls(Box::new(tls.accept(socket).await?)));
    }
    Ok(MaybeTlsStream::Plaintext(socket))
}

/// Counts a connection while it is open, no matter how its task ends.
struct OpenConnectionGuard {
    services: Arc<Services>,
    admission_slot: ConnectionSlot,
    _file: FileDescriptorPermit,
}

impl OpenConnectionGuard {
    /// Counts a new connection. If there are too many, the error explains what the operator can do.
    fn new(
        services: &Arc<Services>,
        files: &Arc<FileDescriptorBudget>,
        peer: SocketAddr,
    ) -> Result<OpenConnectionGuard, String> {
        let file = files
            .try_acquire(Protocol::Http)
            .ok_or_else(|| files.rejection_message())?;
        let connections_max = services.node.connections_max;
        let open = services.operation.metrics.http.connections.fetch_add(1, Relaxed);
        // From here on the connection is counted, and dropping this value decrements the count.
        let this = OpenConnectionGuard {
            services: Arc::clone(services),
            admission_slot: services.clients.admission.connection_slot(peer.ip()),
            _file: file,
        };
        if open >= this.admission_slot.counted.effective_limit(connections_max) as u64 {
            return Err(format!(
                "the connection limit of {connections_max} is reached (RNACOS_HTTP_CONNECTIONS_MAX; default: the \
                 open file limit minus 1024)"
            ));
        }
        Ok(this)
    }
}

impl Drop for OpenConnectionGuard {
    fn drop(&mut self) {
        self.services
            .operation
            .metrics
            .http
            .connections
            .fetch_sub(1, Relaxed);
    }
}

/// Sends the reason to a rejected client, if that is possible without blocking.
fn reject_connection(socket: &TcpStream) {
    let _sent = socket.try_write(TOO_MANY_CONNECTIONS_RESPONSE);
}

fn is_client_error(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset};
    matches!(
        error.kind(),
        ConnectionAborted | ConnectionRefused | ConnectionReset
    )
}

/// Limits log lines about rejected connections to one per minute.
#[derive(Debug, Default)]
struct RejectionLogLimiter {
    next: Option<Instant>,
    suppressed: u64,
}

impl RejectionLogLimiter {
    /// Records a rejected connection. Returns `Some` if a line must be logged now, with the number of connections
    /// suppressed since the last line, if any.
    fn record_rejection(&mut self, now: Instant) -> Option<Option<u64>> {
        if self.next.is_some_and(|next| now < next) {
            self.suppressed += 1;
            return None;
        }
        self.next = Some(now + REJECTION_LOG_INTERVAL);
        Some(Some(std::mem::take(&mut self.suppressed)).filter(|silent| *silent > 0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejections_are_logged_once_per_minute() {
        let mut complaints = RejectionLogLimiter::default();
        let now = clock::now();
        assert_eq!(complaints.record_rejection(now), Some(None));
        assert_eq!(complaints.record_rejection(now), None);
        assert_eq!(
            complaints.record_rejection(now + REJECTION_LOG_INTERVAL),
            Some(Some(1))
        );
    }

    #[test]
    fn static_rejections_are_valid_http_responses() {
        for response in [TOO_MANY_CONNECTIONS_RESPONSE, TLS_REQUIRED_RESPONSE] {
            assert_complete_response(response);
        }
    }

    fn assert_complete_response(response: &[u8]) {
        let text = std::str::from_utf8(response).unwrap();
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        let length: usize = head
            .split("content-length: ")
            .nth(1)
            .unwrap()
            .lines()
            .next()
            .unwrap()
            .parse()
            .unwrap();
        assert_eq!(body.len(), length);
    }
}
