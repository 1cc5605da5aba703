//! Combines the HTTP/2 frames of one poll of a connection into one write.
//!
//! The HTTP/2 library writes and flushes after each DATA frame of more than 256 bytes. A response would take two system
//! calls and two TCP segments, the second only for its trailers, and a batch of pushes would take one each.

use std::cell::Cell;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, BytesMut};
use parking_lot::{Mutex, MutexGuard};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Writes of at least this size bypass the buffer, because copying them costs about as much as a system call.
const DIRECT_WRITE_BYTES: usize = 16 << 10;
/// Maximum size of the buffer. It bounds the memory for a client that has stopped reading.
const BUFFER_BYTES_MAX: usize = 32 << 10;

thread_local! {
    /// An empty buffer for the next connection that this thread polls. Reusing it avoids an allocation for each write.
    static SPARE_BUFFER: Cell<BytesMut> = Cell::default();
}

/// A stream that ignores flushes, and buffers small writes until [`CorkedStream::poll_send`] or shutdown.
///
/// The HTTP/2 library owns its stream, so the connection's task keeps a clone. Only that task uses either of them.
#[derive(Debug)]
pub(super) struct CorkedStream<S>(Arc<Mutex<BufferedStream<S>>>);

/// Gives other tasks a view of the stream, without keeping the connection open.
#[derive(Debug)]
pub(super) struct WeakStream<S>(Weak<Mutex<BufferedStream<S>>>);

impl<S> WeakStream<S> {
    /// Calls `look` with the stream; `None` if the connection has ended.
    pub(super) fn inspect<T>(&self, look: impl FnOnce(&S) -> T) -> Option<T> {
        let shared = self.0.upgrade()?;
        let inner = shared.lock();
        Some(look(&inner.stream))
    }
}

#[derive(Debug)]
struct BufferedStream<S> {
    stream: S,
    /// The write buffer. It is not allocated while empty, because most connections are idle.
    buffer: BytesMut,
}

impl<S> Clone for CorkedStream<S> {
    fn clone(&self) -> Self {
        CorkedStream(Arc::clone(&self.0))
    }
}

impl<S> CorkedStream<S> {
    pub(super) fn new(stream: S) -> Self {
        let buffer = BytesMut::new();
        CorkedStream(Arc::new(Mutex::new(BufferedStream { stream, buffer })))
    }

    pub(super) fn downgrade(&self) -> WeakStream<S> {
        WeakStream(Arc::downgrade(&self.0))
    }

    fn lock(&self) -> MutexGuard<'_, BufferedStream<S>> {
        self.0.lock()
    }
}

impl<S: AsyncWrite + Unpin> CorkedStream<S> {
    /// Writes the buffer and flushes the underlying stream. The task must call this each time before it yields.
    pub(super) fn poll_send(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut inner = self.lock();
        ready!(inner.poll_drain(cx))?;
        Pin::new(&mut inner.stream).poll_flush(cx)
    }
}

impl<S: AsyncWrite + Unpin> BufferedStream<S> {
    fn poll_drain(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.buffer.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(cx, &self.buffer))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written if written == self.buffer.len() => {
                    self.buffer.clear();
                    SPARE_BUFFER.set(std::mem::take(&mut self.buffer));
                }
                written => self.buffer.advance(written),
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for CorkedStream<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.lock().stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for CorkedStream<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut inner = self.lock();
        let length: usize = slices.iter().map(|slice| slice.len()).sum();
        if length >= DIRECT_WRITE_BYTES {
            ready!(inner.poll_drain(cx))?;
            return Pin::new(&mut inner.stream).poll_write_vectored(cx, slices);
        }
        if inner.buffer.len() + length > BUFFER_BYTES_MAX {
            ready!(inner.poll_drain(cx))?;
        }
        if inner.buffer.is_empty() {
            inner.buffer = SPARE_BUFFER.take();
        }
        for slice in slices {
            inner.buffer.extend_from_slice(slice);
        }
        Poll::Ready(Ok(length))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(cx))?;
        Pin::new(&mut self.lock().stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::task::Waker;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    use super::*;

    #[tokio::test]
    async fn small_writes_are_sent_together_and_release_the_buffer() {
        let mut stream = CorkedStream::new(Vec::new());
        for frame in ["data", "trailers"] {
            stream.write_all(frame.as_bytes()).await.unwrap();
            stream.flush().await.unwrap();
        }
        assert_eq!(stream.lock().stream, b"");
        poll_fn(|cx| stream.poll_send(cx)).await.unwrap();
        assert_eq!(stream.lock().stream, b"datatrailers");
        assert_eq!(stream.lock().buffer.capacity(), 0);
    }

    #[tokio::test]
    async fn buffered_and_direct_writes_reach_a_slow_reader_in_order() {
        let (local, mut remote) = duplex(1_000);
        let sizes = [9, DIRECT_WRITE_BYTES, 15_000, 15_000, 15_000, 100_000, 1];
        let writes: Vec<Vec<u8>> = (0..).zip(sizes).map(|(byte, size)| vec![byte; size]).collect();
        let mut stream = CorkedStream::new(local);
        let write = async {
            for bytes in &writes {
                stream.write_all(bytes).await?;
            }
            stream.shutdown().await
        };
        let mut received = Vec::new();
        tokio::try_join!(write, remote.read_to_end(&mut received)).unwrap();
        assert_eq!(received, writes.concat());
    }

    #[test]
    fn writes_block_when_the_reader_stalls() {
        let (local, _remote) = duplex(1);
        let mut stream = CorkedStream::new(local);
        let cx = &mut Context::from_waker(Waker::noop());
        let accepted =
            (0..1_000).take_while(|_| Pin::new(&mut stream).poll_write(cx, &[0; 1_024]).is_ready());
        assert_eq!(accepted.count(), BUFFER_BYTES_MAX / 1_024);
    }
}
