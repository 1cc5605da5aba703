//! The socket of a connection, shared with the service layer, which asks whether the client of a write still waits.

use std::fmt;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::server::TlsStream;

use engine::waiting_client::{ResponseChannel, SILENCE_MIN};
use engine::{clock, platform};

/// Time that a write waits for a close that was delayed together with it. The close follows after one round trip, which
/// HTTP/1 cannot measure. This covers the clients in one region.
const DELAYED_CLOSE_WAIT: Duration = Duration::from_millis(10);

/// The byte stream of a connection.
pub(crate) trait ClientStream: AsyncRead + AsyncWrite + Unpin + Send + 'static {
    /// `None` for a connection in memory.
    fn tcp(&self) -> Option<&TcpStream>;
}

impl ClientStream for TcpStream {
    fn tcp(&self) -> Option<&TcpStream> {
        Some(self)
    }
}

impl ClientStream for TlsStream<TcpStream> {
    fn tcp(&self) -> Option<&TcpStream> {
        Some(self.get_ref().0)
    }
}

impl ClientStream for DuplexStream {
    fn tcp(&self) -> Option<&TcpStream> {
        None
    }
}

/// Owns the stream of a connection. Dropping it closes the connection, even if a [`ResponseChannel`] still exists.
pub(super) struct WatchedSocket<S>(Arc<SharedSocket<S>>);

/// `None` once the connection has ended.
struct SharedSocket<S>(Mutex<Option<OpenSocket<S>>>);

struct OpenSocket<S> {
    stream: S,
    /// The last read or write.
    active_at: Instant,
    /// Whether the connection was silent before or during the current request.
    was_silent: bool,
}

impl<S: ClientStream> WatchedSocket<S> {
    pub(super) fn new(stream: S, accepted: Instant) -> WatchedSocket<S> {
        let open = OpenSocket {
            stream,
            active_at: accepted,
            was_silent: false,
        };
        WatchedSocket(Arc::new(SharedSocket(Mutex::new(Some(open)))))
    }

    pub(super) fn response_channel(&self) -> Arc<dyn ResponseChannel> {
        self.0.clone()
    }

    fn poll_open<T>(
        &self,
        poll: impl FnOnce(&mut OpenSocket<S>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        match &mut *self.0.0.lock() {
            Some(open) => poll(open),
            None => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    }
}

impl<S> Drop for WatchedSocket<S> {
    fn drop(&mut self) {
        *self.0.0.lock() = None;
    }
}

impl<S: ClientStream> ResponseChannel for SharedSocket<S> {
    fn is_closed(&self) -> bool {
        let Some(open) = &*self.0.lock() else {
            return true;
        };
        let tcp = open.stream.tcp();
        tcp.is_some_and(|tcp| platform::is_closed_by_remote(&tcp.into()))
    }

    fn wait_for_delayed_close(&self) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(async {
            if self.acknowledge_after_silence() {
                tokio::time::sleep(DELAYED_CLOSE_WAIT).await;
                if let Some(open) = &mut *self.0.lock() {
                    open.was_silent = false;
                }
            }
        })
    }
}

impl<S: ClientStream> SharedSocket<S> {
    /// Returns whether the request follows a silence, and then acknowledges it. The kernel would delay that by 40 ms,
    /// and the client's kernel sends its close only afterwards.
    fn acknowledge_after_silence(&self) -> bool {
        let open = self.0.lock();
        let silent = open.as_ref().filter(|open| open.was_silent);
        let Some(tcp) = silent.and_then(|open| open.stream.tcp()) else {
            return false;
        };
        platform::set_quick_ack(&tcp.into());
        true
    }
}

impl<S> fmt::Debug for SharedSocket<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SharedSocket").finish_non_exhaustive()
    }
}

impl<S> OpenSocket<S> {
    fn record_read(&mut self) {
        let now = clock::now();
        self.was_silent |= now.saturating_duration_since(self.active_at) >= SILENCE_MIN;
        self.active_at = now;
    }

    /// A client sends its next request after this response, so that request cannot be older.
    fn record_write(&mut self) {
        self.was_silent = false;
        self.active_at = clock::now();
    }
}

impl<S: ClientStream> AsyncRead for WatchedSocket<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.poll_open(|open| {
            let read = Pin::new(&mut open.stream).poll_read(cx, buf);
            read.map_ok(|()| open.record_read())
        })
    }
}

impl<S: ClientStream> AsyncWrite for WatchedSocket<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_open(|open| {
            open.record_write();
            Pin::new(&mut open.stream).poll_write(cx, bytes)
        })
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.poll_open(|open| {
            open.record_write();
            Pin::new(&mut open.stream).poll_write_vectored(cx, slices)
        })
    }

    fn is_write_vectored(&self) -> bool {
        let open = self.0.0.lock();
        open.as_ref().is_some_and(|open| open.stream.is_write_vectored())
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_open(|open| Pin::new(&mut open.stream).poll_flush(cx))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_open(|open| Pin::new(&mut open.stream).poll_shutdown(cx))
    }
}
