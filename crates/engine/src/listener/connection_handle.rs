//! State of one gRPC port connection that is shared with other tasks: commands for its task, whether the remote
//! side is still connected and reading, and whether handlers are working for it.
//!
//! A [`ConnectionHandle`] consists of a few atomics instead of a channel or a cancellation token, since there are tens
//! of thousands of connections, and each connection's task checks its commands on every poll.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_rustls::server::TlsStream;

use super::corked_stream::WeakStream;
use super::silences::Silences;
use crate::tls::peer::{ChannelBinding, accept_with_generated_certificate, server_channel_binding};
use crate::tls::{TLS_HANDSHAKE_BYTE, Tls};

use crate::clock;

/// Shared handle to a connection, from accept to close.
#[derive(Debug)]
pub struct ConnectionHandle {
    /// Connection ID, unique within the process.
    pub id: u64,
    /// The remote address.
    pub remote: SocketAddr,
    /// The local address.
    pub local: SocketAddr,
    /// Time at which the connection was accepted, as Unix time in milliseconds.
    pub since_ms: i64,
    /// The accept time on the monotonic clock, for deadlines.
    started: Instant,
    commands: AtomicU32,
    /// Wakes the connection's task, which executes the commands.
    waker: Mutex<Option<Waker>>,
    /// Whether the socket's send buffer is full: a write was incomplete, and no write has made progress since.
    blocked: AtomicBool,
    /// When the send buffer became full, as a value of [`ConnectionHandle::age_ms`].
    blocked_since_ms: AtomicU64,
    /// Notified when the socket becomes writable again.
    unblocked: Notify,
    /// Identifies the TLS session, if the connection uses TLS.
    channel: OnceLock<ChannelBinding>,
    /// Whether the remote side uses TLS without the required client certificate. Only cluster peers may do that.
    is_missing_certificate: AtomicBool,
    /// Whether received data is acknowledged immediately, see [`ConnectionHandle::enable_quick_ack`].
    quick_ack: AtomicBool,
    /// Set when HTTP/2 begins.
    stream: OnceLock<WeakStream<ConnectionStream>>,
    pub(super) silences: Silences,
    /// Number of complete requests whose response is not ready yet.
    requests_in_progress: AtomicU32,
}

/// A command for a connection's task. Commands are idempotent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConnectionCommand {
    /// Disconnect if this is a client; peers stay connected.
    DisconnectClients = 1,
    /// Disconnect, whether the remote side is a client or a peer.
    DisconnectAll = 2,
    /// Close this connection after a short grace period.
    Disconnect = 4,
    /// The authentication state of the connection has changed.
    CheckAuthState = 8,
    /// Send a ping, unless one is outstanding.
    Ping = 16,
}

impl ConnectionHandle {
    pub(super) fn new(id: u64, remote: SocketAddr, local: SocketAddr) -> ConnectionHandle {
        ConnectionHandle {
            id,
            remote,
            local,
            since_ms: clock::wall_ms(),
            started: clock::now(),
            commands: AtomicU32::new(0),
            waker: Mutex::new(None),
            blocked: AtomicBool::new(false),
            blocked_since_ms: AtomicU64::new(0),
            unblocked: Notify::new(),
            channel: OnceLock::new(),
            is_missing_certificate: AtomicBool::new(false),
            quick_ack: AtomicBool::new(false),
            stream: OnceLock::new(),
            silences: Silences::default(),
            requests_in_progress: AtomicU32::new(0),
        }
    }

    pub(super) fn attach_stream(&self, stream: WeakStream<ConnectionStream>) {
        let _first = self.stream.set(stream);
    }

    /// Whether the connection has ended, or the remote side has closed it. Makes a system call.
    pub fn is_closed(&self) -> bool {
        let is_closed = |stream: &ConnectionStream| {
            let socket = stream.kind.socket();
            socket.is_some_and(|socket| crate::platform::is_closed_by_remote(&socket))
        };
        let stream = self.stream.get();
        stream
            .and_then(|stream| stream.inspect(is_closed))
            .unwrap_or(true)
    }

    /// Completes when no frame is missing that the network has delayed together with the requests read so far, or when
    /// the connection has ended. After a silence, this takes a round trip.
    ///
    /// # Cancel safety
    /// Cancel safe.
    pub async fn wait_for_delayed_frames(&self) {
        let request_ping = || self.send_command(ConnectionCommand::Ping);
        self.silences.wait_until_confirmed(request_ping).await;
    }

    /// Counts a complete request until its response is ready. A stopping node keeps the connection open meanwhile.
    pub fn begin_request(&self) -> RequestInProgress<'_> {
        self.requests_in_progress.fetch_add(1, Ordering::Relaxed);
        RequestInProgress(self)
    }

    pub(super) fn has_requests_in_progress(&self) -> bool {
        self.requests_in_progress.load(Ordering::Relaxed) > 0
    }

    /// Releases the tasks that wait for the remote side, because the connection has ended.
    pub(super) fn release_waiters(&self) {
        self.record_write(true);
        self.silences.confirm(u64::MAX);
    }

    /// Makes the OS acknowledge received data immediately, at the cost of one system call per read.
    ///
    /// This is for clients that send a request in two segments without TCP_NODELAY. They send the second segment only
    /// after the first was acknowledged. The server cannot respond to half a request, and would by default delay the
    /// acknowledgement by 40 ms.
    pub fn enable_quick_ack(&self) {
        self.quick_ack.store(true, Ordering::Relaxed);
    }

    /// Channel binding that ties authentication to the TLS session; `None` without TLS.
    pub(super) fn channel_binding(&self) -> Option<ChannelBinding> {
        self.channel.get().copied()
    }

    /// Returns whether only cluster peers may use the connection, because the required client certificate is missing.
    pub(super) fn is_missing_certificate(&self) -> bool {
        self.is_missing_certificate.load(Ordering::Relaxed)
    }

    /// Disconnects: new requests are rejected, and the connection is closed after one second.
    pub fn disconnect(&self) {
        self.send_command(ConnectionCommand::Disconnect);
    }

    /// Milliseconds since the connection was accepted.
    pub fn age_ms(&self) -> u64 {
        let age = clock::now().saturating_duration_since(self.started);
        u64::try_from(age.as_millis()).unwrap_or(u64::MAX)
    }

    /// Returns whether the remote side has stopped reading although data is waiting to be sent.
    pub fn is_write_blocked(&self) -> bool {
        self.blocked.load(Ordering::Relaxed)
    }

    /// Milliseconds for which the remote side has read nothing; 0 if it is reading.
    pub fn write_blocked_ms(&self) -> u64 {
        if !self.is_write_blocked() {
            return 0;
        }
        self.age_ms()
            .saturating_sub(self.blocked_since_ms.load(Ordering::Relaxed))
    }

    /// Completes when the remote side resumes reading.
    ///
    /// # Cancel safety
    /// Cancel safe.
    pub async fn wait_until_writable(&self) {
        loop {
            let notified = self.unblocked.notified();
            if !self.is_write_blocked() {
                return;
            }
            notified.await;
        }
    }

    pub(super) fn send_command(&self, order: ConnectionCommand) {
        self.commands.fetch_or(order as u32, Ordering::AcqRel);
        let waker = self.waker.lock().clone();
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Sets the waker of the connection's task. The task must check its commands after this call, not before.
    pub(super) fn register_waker(&self, waker: &Waker) {
        *self.waker.lock() = Some(waker.clone());
    }

    /// Returns and clears the pending commands.
    pub(super) fn take_commands(&self) -> ConnectionCommands {
        // Usually no command is pending, and a load is cheaper than a swap.
        if self.commands.load(Ordering::Acquire) == 0 {
            return ConnectionCommands(0);
        }
        ConnectionCommands(self.commands.swap(0, Ordering::AcqRel))
    }

    fn record_write(&self, some: bool) {
        if some {
            if self.blocked.swap(false, Ordering::Relaxed) {
                self.unblocked.notify_waiters();
            }
        } else if !self.blocked.load(Ordering::Relaxed) {
            self.blocked_since_ms.store(self.age_ms(), Ordering::Relaxed);
            self.blocked.store(true, Ordering::Relaxed);
        }
    }
}

/// Guard of [`ConnectionHandle::begin_request`].
#[derive(Debug)]
pub struct RequestInProgress<'a>(&'a ConnectionHandle);

impl Drop for RequestInProgress<'_> {
    fn drop(&mut self) {
        self.0.requests_in_progress.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The pending commands of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ConnectionCommands(u32);

impl ConnectionCommands {
    pub(super) fn contains(self, order: ConnectionCommand) -> bool {
        self.0 & order as u32 != 0
    }
}

/// The byte stream of a connection, with or without TLS. Records in its [`ConnectionHandle`] whether the remote side is
/// reading.
#[derive(Debug)]
pub(super) struct ConnectionStream {
    pub(super) kind: ConnectionStreamKind,
    pub(super) connection: Arc<ConnectionHandle>,
}

/// The transport below HTTP/2.
#[derive(Debug)]
pub enum ConnectionStreamKind {
    /// A connection without TLS, or one whose first bytes have not been read.
    Plaintext(TcpStream),
    /// A connection with TLS.
    Tls(Box<TlsStream<TcpStream>>),
    /// An in-memory connection. Tests in virtual time need it, because real sockets would interfere with them.
    Memory(tokio::io::DuplexStream),
}

impl ConnectionStream {
    /// Prepares an accepted connection for HTTP/2. It uses TLS if the first byte is that of a TLS handshake.
    ///
    /// # Errors
    /// The connection cannot be used.
    pub(super) async fn prepare(self, tls: Option<&Tls>) -> io::Result<ConnectionStream> {
        let ConnectionStream { kind, connection } = self;
        let kind = match kind {
            ConnectionStreamKind::Plaintext(stream) => prepare_socket(stream, tls, &connection).await?,
            other => other,
        };
        if let ConnectionStreamKind::Tls(stream) = &kind
            && let Some(channel) = server_channel_binding(stream.get_ref().1)
        {
            let _first = connection.channel.set(channel);
        }
        Ok(ConnectionStream { kind, connection })
    }

    /// Makes the OS acknowledge the received data immediately. The OS reverts to delayed acknowledgements after each
    /// response, so this is repeated for each read. Does nothing on systems without this option.
    fn send_quick_ack(&self) {
        if let Some(socket) = self.kind.socket() {
            crate::platform::set_quick_ack(&socket);
        }
    }

    fn as_io(self: Pin<&mut Self>) -> Pin<&mut dyn AsyncByteStream> {
        match &mut self.get_mut().kind {
            ConnectionStreamKind::Plaintext(stream) => Pin::new(stream),
            ConnectionStreamKind::Tls(stream) => Pin::new(stream),
            ConnectionStreamKind::Memory(stream) => Pin::new(stream),
        }
    }
}

async fn prepare_socket(
    stream: TcpStream,
    tls: Option<&Tls>,
    line: &ConnectionHandle,
) -> io::Result<ConnectionStreamKind> {
    // Frames are always written completely, so waiting for more data would only add latency.
    stream.set_nodelay(true)?;
    SockRef::from(&stream).set_tcp_keepalive(&tcp_keepalive_settings())?;
    let mut first = [0];
    // If the connection is closed, nothing can be peeked, and the HTTP/2 library reports the error.
    if stream.peek(&mut first).await? == 0 || first != [TLS_HANDSHAKE_BYTE] {
        return Ok(ConnectionStreamKind::Plaintext(stream));
    }
    // Skip the TLS handshake if the client has already disconnected. In a connection storm, handshakes with clients
    // that timed out in the backlog would make the next clients time out too.
    if stream.ready(Interest::READABLE).await?.is_read_closed() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    let Some(tls) = tls else {
        line.is_missing_certificate.store(true, Ordering::Relaxed);
        let stream = accept_with_generated_certificate(stream).await?;
        return Ok(ConnectionStreamKind::Tls(Box::new(stream)));
    };
    let accepted = tls.accept_peer_or_client(stream).await?;
    line.is_missing_certificate
        .store(!accepted.is_for_clients, Ordering::Relaxed);
    Ok(ConnectionStreamKind::Tls(Box::new(accepted.stream)))
}

/// TCP keepalive, which detects a failed host: the first probe after 30 s of inactivity, then one every 10 s, up to the
/// system's default count.
fn tcp_keepalive_settings() -> TcpKeepalive {
    TcpKeepalive::new()
        .with_time(Duration::from_secs(30))
        .with_interval(Duration::from_secs(10))
}

/// A bidirectional byte stream.
trait AsyncByteStream: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncByteStream for T {}

impl ConnectionStreamKind {
    fn socket(&self) -> Option<SockRef<'_>> {
        match self {
            ConnectionStreamKind::Plaintext(stream) => Some(stream.into()),
            ConnectionStreamKind::Tls(stream) => Some(stream.get_ref().0.into()),
            ConnectionStreamKind::Memory(_) => None,
        }
    }
}

impl AsyncRead for ConnectionStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = self.as_mut().as_io().poll_read(cx, buffer);
        if read.is_ready() {
            self.connection.silences.record_read(self.connection.age_ms());
            if self.connection.quick_ack.load(Ordering::Relaxed) {
                self.send_quick_ack();
            }
        }
        read
    }
}

impl AsyncWrite for ConnectionStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let wrote = self.as_mut().as_io().poll_write(cx, bytes);
        self.connection.record_write(wrote.is_ready());
        wrote
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let wrote = self.as_mut().as_io().poll_write_vectored(cx, pieces);
        self.connection.record_write(wrote.is_ready());
        wrote
    }

    fn is_write_vectored(&self) -> bool {
        match &self.kind {
            ConnectionStreamKind::Plaintext(stream) => stream.is_write_vectored(),
            ConnectionStreamKind::Tls(stream) => stream.is_write_vectored(),
            ConnectionStreamKind::Memory(stream) => stream.is_write_vectored(),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.as_io().poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.as_io().poll_shutdown(cx)
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    /// Checks the socket option: after a read no acknowledgement is delayed, whatever was written before.
    #[tokio::test]
    async fn quick_ack_applies_to_each_read() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut theirs = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, remote) = listener.accept().await.unwrap();
        SockRef::from(&stream).set_tcp_quickack(false).unwrap();
        let line = Arc::new(ConnectionHandle::new(1, remote, remote));
        let kind = ConnectionStreamKind::Plaintext(stream);
        let mut ours = ConnectionStream {
            kind,
            connection: line.clone(),
        };
        let is_prompt = |wire: &ConnectionStream| wire.kind.socket().unwrap().tcp_quickack().unwrap();
        let mut byte = [0];
        line.enable_quick_ack();
        for _ in 0..3 {
            theirs.write_all(b"2").await.unwrap();
            ours.read_exact(&mut byte).await.unwrap();
            assert!(is_prompt(&ours));
            ours.write_all(b"3").await.unwrap();
            // The OS also resets the option on its own at times.
            ours.kind.socket().unwrap().set_tcp_quickack(false).unwrap();
        }
    }
}
