//! Adapter between the socket and hyper.
//!
//! It does four things that hyper cannot do:
//!
//! 1. **Very long request lines.** Old Python clients publish configs in the query, which may have up to a megabyte,
//!    but `http::Uri` is limited to 64 KiB. If the line of a POST or PUT is longer, it is read here. Its query is
//!    stored for the handler ([`HttpConnectionState::take_long_query`]), and hyper receives the line without it.
//! 2. **Two timeouts.** A head must be complete soon after its first byte, while an idle connection may stay open for
//!    much longer. hyper has a single timer for both.
//! 3. **Error messages.** hyper rejects requests that it cannot parse with a status but without a body
//!    ([`hyper_errors`]).
//! 4. **Requests that outlive their client.** hyper drops a handler when the client closes the connection. For some
//!    requests, it learns of that only after the response ([`HttpConnectionState::defer_close`]).
//!
//! # When a line is rewritten
//! A line may only be rewritten at the start of a request, and that start must be certain. If a part of a body were
//! mistaken for a request line, this server and a proxy in front of it could disagree about where a request ends
//! (request smuggling). The bytes passed to hyper are therefore counted. If they equal the length of the request's head
//! and body, hyper's buffer is empty, and the next byte starts a request. Otherwise (pipelining, chunked bodies) long
//! lines are no longer supported on this connection; everything else works as usual.

mod hyper_errors;

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::Bytes;
use memchr::memmem::Finder;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep};

use super::limits::{
    CONCURRENT_LONG_LINES_MAX, HEAD_TIMEOUT, KEEP_ALIVE_TIMEOUT, LONG_LINE_BYTES_MAX,
    LONG_LINE_THRESHOLD_BYTES, READ_BUFFER_BYTES_MAX,
};
use engine::clock;

/// How long input is drained from a closing connection, so that the client receives the response instead of a TCP
/// reset.
const LINGER_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of bytes read while lingering. A client that sends more gets a reset.
const LINGER_BYTES_MAX: usize = 4 << 20;
/// Dummy request passed to hyper in place of a rejected one. The handler detects the rejection through [`LongQuery`].
const PLACEHOLDER_REQUEST: &[u8] = b"POST / HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";

/// Number of long request lines that are being read in this process.
static LONG_LINES_IN_PROGRESS: AtomicUsize = AtomicUsize::new(0);

/// Result of reading a long request line.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum LongQuery {
    /// Query of the request.
    Query(Bytes),
    /// The request line is longer than [`LONG_LINE_BYTES_MAX`].
    TooLong,
    /// [`CONCURRENT_LONG_LINES_MAX`] other long request lines are already being read.
    TooMany,
}

/// State of a connection between its requests. It is shared by the reader and the request handler, which run in the
/// same task. Relaxed atomics are therefore sufficient; they only satisfy the borrow checker.
#[derive(Debug)]
pub(crate) struct HttpConnectionState {
    phase: AtomicU8,
    /// Bytes passed to hyper since the start of this request.
    forwarded_bytes: AtomicU64,
    /// Length of this request's head; 0 if unknown.
    head: AtomicU64,
    /// True if the next byte is known to be the start of a request.
    is_at_request_boundary: AtomicBool,
    /// True if a response was sent before the request body was read.
    unread: AtomicBool,
    /// Start of the connection's current phase (`PHASE_*`), in milliseconds since the connection was
    /// accepted.
    since_ms: AtomicU64,
    created: Instant,
    has_long_query: AtomicBool,
    long_query: Mutex<Option<LongQuery>>,
    /// True from the end of the request body until the response is ready.
    is_handling: AtomicBool,
    /// True while the end of the connection is hidden from hyper.
    defers_close: AtomicBool,
    /// Wakes the reader from which the end of the connection was hidden.
    deferred_reader: Mutex<Option<Waker>>,
}

/// Phase: no byte of the next request has arrived.
const PHASE_IDLE: u8 = 0;
/// Phase: the request head is being received.
const PHASE_READING_HEAD: u8 = 1;
/// Phase: the request is being served.
const PHASE_SERVING: u8 = 2;

impl HttpConnectionState {
    pub(crate) fn new(now: Instant) -> HttpConnectionState {
        HttpConnectionState {
            phase: AtomicU8::new(PHASE_READING_HEAD),
            forwarded_bytes: AtomicU64::new(0),
            head: AtomicU64::new(0),
            is_at_request_boundary: AtomicBool::new(true),
            unread: AtomicBool::new(false),
            since_ms: AtomicU64::new(0),
            created: now,
            has_long_query: AtomicBool::new(false),
            long_query: Mutex::new(None),
            is_handling: AtomicBool::new(false),
            defers_close: AtomicBool::new(false),
            deferred_reader: Mutex::new(None),
        }
    }

    /// Called when hyper has parsed a request head.
    pub(crate) fn begin_request(&self) {
        if self.phase.swap(PHASE_SERVING, Relaxed) != PHASE_READING_HEAD {
            // The head was already in hyper's buffer, so the client uses pipelining.
            self.is_at_request_boundary.store(false, Relaxed);
        }
    }

    /// Lets the current request finish even if its client closes the connection.
    pub(crate) fn defer_close(&self) {
        self.defers_close.store(true, Relaxed);
    }

    /// Called when the request is complete.
    pub(crate) fn begin_handling(&self) {
        self.is_handling.store(true, Relaxed);
    }

    /// Whether the connection waits for this node, instead of for the client.
    pub(crate) fn is_handling(&self) -> bool {
        self.is_handling.load(Relaxed)
    }

    /// Passes the end of the connection to hyper, unless that is deferred. The socket then reports it again later.
    fn report_close(&self, cx: &Context<'_>, end: io::Result<()>) -> Poll<io::Result<()>> {
        if !self.defers_close.load(Relaxed) {
            return Poll::Ready(end);
        }
        *self.deferred_reader.lock() = Some(cx.waker().clone());
        Poll::Pending
    }

    /// Called when the response is ready. `body` is the declared length of the request body, if it was read to the end.
    pub(crate) fn end_request(&self, body: Option<u64>, now: Instant) {
        match body {
            Some(length) if self.forwarded_bytes.load(Relaxed) == self.head.load(Relaxed) + length => {}
            Some(_) => self.is_at_request_boundary.store(false, Relaxed),
            None => {
                self.is_at_request_boundary.store(false, Relaxed);
                self.unread.store(true, Relaxed);
            }
        }
        self.set_phase_start(now);
        self.phase.store(PHASE_IDLE, Relaxed);
        self.is_handling.store(false, Relaxed);
        if self.defers_close.swap(false, Relaxed)
            && let Some(reader) = self.deferred_reader.lock().take()
        {
            reader.wake();
        }
    }

    /// The query that [`HttpSocketAdapter`] has stored for this request.
    pub(crate) fn take_long_query(&self) -> Option<LongQuery> {
        if !self.has_long_query.swap(false, Relaxed) {
            return None;
        }
        self.long_query.lock().take()
    }

    fn put_long_query(&self, query: LongQuery) {
        *self.long_query.lock() = Some(query);
        self.has_long_query.store(true, Relaxed);
    }

    fn set_phase_start(&self, now: Instant) {
        let elapsed = now.saturating_duration_since(self.created).as_millis();
        self.since_ms
            .store(u64::try_from(elapsed).unwrap_or(u64::MAX), Relaxed);
    }

    /// The deadline after which the connection is closed if no more bytes arrive; `None` while a request is being
    /// served.
    fn deadline(&self) -> Option<Instant> {
        let wait = match self.phase.load(Relaxed) {
            PHASE_IDLE => KEEP_ALIVE_TIMEOUT,
            PHASE_READING_HEAD => HEAD_TIMEOUT,
            _ => return None,
        };
        Some(self.created + Duration::from_millis(self.since_ms.load(Relaxed)) + wait)
    }
}

/// Wraps a socket to add support for long request lines, separate timeouts and readable errors to hyper.
#[derive(Debug)]
pub(crate) struct HttpSocketAdapter<S> {
    socket: S,
    state: Arc<HttpConnectionState>,
    mode: ReadMode,
    timer: Pin<Box<Sleep>>,
    lingered: usize,
    closing: bool,
    /// The response that replaces one generated by hyper, and the number of its bytes already written.
    replacement: Option<(Vec<u8>, usize)>,
}

#[derive(Debug)]
enum ReadMode {
    /// Bytes are passed on unchanged.
    Pass,
    /// The request line of a POST or PUT is being read.
    BufferLine(PartialRequestLine),
    /// The bytes read so far are passed to hyper, from this offset on.
    Replay(Vec<u8>, usize),
    /// The request was rejected. Its remaining bytes are discarded.
    Refused,
}

impl<S> HttpSocketAdapter<S> {
    pub(crate) fn new(socket: S, state: Arc<HttpConnectionState>) -> HttpSocketAdapter<S> {
        let timer = Box::pin(tokio::time::sleep_until(state.created + HEAD_TIMEOUT));
        HttpSocketAdapter {
            socket,
            state,
            mode: ReadMode::Pass,
            timer,
            lingered: 0,
            closing: false,
            replacement: None,
        }
    }

    /// Checks the timeout while nothing arrives. `Ready` if it has expired; hyper then sees the end of the connection.
    fn poll_timeout(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            let Some(deadline) = self.state.deadline() else {
                return Poll::Pending;
            };
            // The timer is extended only when it fires, and shortened only when a request head begins, so a
            // busy connection rarely resets it.
            if self.timer.deadline() > deadline {
                self.timer.as_mut().reset(deadline);
            }
            ready!(self.timer.as_mut().poll(cx));
            if clock::now() >= deadline {
                return Poll::Ready(Ok(()));
            }
            self.timer.as_mut().reset(deadline);
        }
    }

    /// Checks whether these bytes start a request whose request line may be too long for hyper.
    fn detect_long_line(&mut self, fresh: &[u8]) -> Option<PartialRequestLine> {
        let exchange = &self.state;
        let first = match exchange.phase.load(Relaxed) {
            PHASE_IDLE => true,
            PHASE_READING_HEAD => exchange.forwarded_bytes.load(Relaxed) == 0,
            _ => false,
        };
        if !first {
            exchange.forwarded_bytes.fetch_add(fresh.len() as u64, Relaxed);
            return None;
        }
        if exchange.phase.swap(PHASE_READING_HEAD, Relaxed) == PHASE_IDLE {
            exchange.set_phase_start(clock::now());
        }
        if exchange.is_at_request_boundary.load(Relaxed) && is_start_of_long_line(fresh) {
            return Some(PartialRequestLine {
                bytes: fresh.to_vec(),
                searched: fresh.len(),
                end: None,
                permit: None,
            });
        }
        exchange.forwarded_bytes.store(fresh.len() as u64, Relaxed);
        exchange.head.store(head_length(fresh), Relaxed);
        None
    }

    /// Handles more bytes of a long request line, or its end.
    fn advance_long_line(&mut self, mut line: PartialRequestLine) -> ReadMode {
        if line.end.is_none() {
            let end = memchr::memchr(b'\n', line.bytes.get(line.searched..).unwrap_or_default());
            line.end = end.map(|end| end + line.searched + 1);
        }
        if let Some(end) = line.end {
            if end > LONG_LINE_BYTES_MAX {
                return self.reject_long_line(LongQuery::TooLong);
            }
            // If the line will be rewritten, the complete head must be read, so that its length is known.
            let headers = line.bytes.get(end.saturating_sub(2)..).unwrap_or_default();
            let complete = head_length(headers) > 0 || headers.len() > READ_BUFFER_BYTES_MAX;
            if end <= LONG_LINE_THRESHOLD_BYTES || complete {
                return self.on_line_complete(line, end);
            }
            return ReadMode::BufferLine(line);
        }
        line.searched = line.bytes.len();
        if line.searched > LONG_LINE_BYTES_MAX {
            return self.reject_long_line(LongQuery::TooLong);
        }
        if line.searched > LONG_LINE_THRESHOLD_BYTES && line.permit.is_none() {
            line.permit = LongLinePermit::try_acquire();
            if line.permit.is_none() {
                return self.reject_long_line(LongQuery::TooMany);
            }
        }
        ReadMode::BufferLine(line)
    }

    fn on_line_complete(&mut self, line: PartialRequestLine, end: usize) -> ReadMode {
        let bytes = match split_query(&line.bytes, end) {
            Some((without, query)) if end > LONG_LINE_THRESHOLD_BYTES => {
                self.state.put_long_query(LongQuery::Query(query));
                without
            }
            _ => line.bytes,
        };
        self.state.forwarded_bytes.store(bytes.len() as u64, Relaxed);
        self.state.head.store(head_length(&bytes), Relaxed);
        ReadMode::Replay(bytes, 0)
    }

    fn reject_long_line(&mut self, reason: LongQuery) -> ReadMode {
        self.state.put_long_query(reason);
        self.state.unread.store(true, Relaxed);
        ReadMode::Replay(PLACEHOLDER_REQUEST.to_vec(), 0)
    }
}

impl<S: AsyncRead + Unpin> HttpSocketAdapter<S> {
    fn poll_long_line(&mut self, cx: &mut Context<'_>, mut line: PartialRequestLine) -> Poll<io::Result<()>> {
        let mut room = [0; 16 << 10];
        let mut read = ReadBuf::new(&mut room);
        match Pin::new(&mut self.socket).poll_read(cx, &mut read) {
            Poll::Ready(Ok(())) if read.filled().is_empty() => {
                // The client closed the connection in the middle of the request line. Pass the received bytes to hyper.
                self.mode = ReadMode::Replay(line.bytes, 0);
                Poll::Ready(Ok(()))
            }
            Poll::Ready(Ok(())) => {
                line.bytes.extend_from_slice(read.filled());
                self.mode = self.advance_long_line(line);
                Poll::Ready(Ok(()))
            }
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            Poll::Pending => {
                self.mode = ReadMode::BufferLine(line);
                Poll::Pending
            }
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for HttpSocketAdapter<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let wire = self.get_mut();
        loop {
            match std::mem::replace(&mut wire.mode, ReadMode::Pass) {
                ReadMode::Pass => {
                    let before = buf.filled().len();
                    match Pin::new(&mut wire.socket).poll_read(cx, buf) {
                        Poll::Ready(Ok(())) => {}
                        Poll::Ready(Err(error)) => return wire.state.report_close(cx, Err(error)),
                        Poll::Pending => return wire.poll_timeout(cx),
                    }
                    let fresh = buf.filled().get(before..).unwrap_or_default();
                    if fresh.is_empty() {
                        return wire.state.report_close(cx, Ok(()));
                    }
                    let Some(line) = wire.detect_long_line(fresh) else {
                        return Poll::Ready(Ok(()));
                    };
                    buf.set_filled(before);
                    wire.mode = wire.advance_long_line(line);
                }
                ReadMode::BufferLine(line) => match wire.poll_long_line(cx, line) {
                    Poll::Ready(Ok(())) => {}
                    Poll::Ready(Err(error)) => return Poll::Ready(Err(error)),
                    Poll::Pending => return wire.poll_timeout(cx),
                },
                ReadMode::Replay(bytes, from) => {
                    let rest = bytes.get(from..).unwrap_or_default();
                    let now = rest.len().min(buf.remaining());
                    buf.put_slice(rest.get(..now).unwrap_or_default());
                    if now < rest.len() {
                        wire.mode = ReadMode::Replay(bytes, from + now);
                    } else if wire.state.unread.load(Relaxed) {
                        wire.mode = ReadMode::Refused;
                    }
                    return Poll::Ready(Ok(()));
                }
                ReadMode::Refused => {
                    wire.mode = ReadMode::Refused;
                    return Poll::Pending;
                }
            }
        }
    }
}

impl<S: AsyncWrite + Unpin> HttpSocketAdapter<S> {
    /// True while hyper writes an error of its own: it has received a head, but no handler was called.
    fn is_hyper_error(&mut self, bytes: &[u8]) -> bool {
        if self.replacement.is_none() && self.state.phase.load(Relaxed) == PHASE_READING_HEAD {
            self.replacement = hyper_errors::add_error_explanation(bytes).map(|response| (response, 0));
        }
        self.replacement.is_some()
    }

    /// Writes a replacement for hyper's own error response, then reports hyper's original `length` bytes as written.
    fn poll_write_error_response(&mut self, cx: &mut Context<'_>, length: usize) -> Poll<io::Result<usize>> {
        while let Some((response, written)) = &mut self.replacement
            && let Some(rest @ [_, ..]) = response.get(*written..)
        {
            match ready!(Pin::new(&mut self.socket).poll_write(cx, rest))? {
                0 => return Poll::Ready(Ok(0)),
                more => *written += more,
            }
        }
        self.replacement = None;
        Poll::Ready(Ok(length))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for HttpSocketAdapter<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let wire = self.get_mut();
        if wire.is_hyper_error(bytes) {
            return wire.poll_write_error_response(cx, bytes.len());
        }
        Pin::new(&mut wire.socket).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let wire = self.get_mut();
        if let Some(first) = slices.first()
            && wire.is_hyper_error(first)
        {
            return wire.poll_write_error_response(cx, first.len());
        }
        Pin::new(&mut wire.socket).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().socket).poll_flush(cx)
    }

    /// Shuts down the write side. If the client may still be sending, briefly reads and discards input: closing with
    /// unread bytes makes the kernel send a reset, which could reach the client before it has read the response.
    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let wire = self.get_mut();
        if !wire.closing {
            ready!(Pin::new(&mut wire.socket).poll_shutdown(cx))?;
            wire.closing = true;
            wire.timer.as_mut().reset(clock::now() + LINGER_TIMEOUT);
        }
        let sending = wire.state.unread.load(Relaxed) || wire.state.phase.load(Relaxed) == PHASE_READING_HEAD;
        let mut room = [0; 16 << 10];
        while sending && wire.lingered < LINGER_BYTES_MAX && wire.timer.as_mut().poll(cx).is_pending() {
            let mut read = ReadBuf::new(&mut room);
            match Pin::new(&mut wire.socket).poll_read(cx, &mut read) {
                Poll::Ready(Ok(())) if !read.filled().is_empty() => wire.lingered += read.filled().len(),
                Poll::Ready(_) => break,
                Poll::Pending => return Poll::Pending,
            }
        }
        Poll::Ready(Ok(()))
    }
}

/// An incomplete request line.
#[derive(Debug)]
struct PartialRequestLine {
    bytes: Vec<u8>,
    /// Number of bytes that were searched for the end of the line.
    searched: usize,
    /// Offset of the end of the request line, once it was found.
    end: Option<usize>,
    permit: Option<LongLinePermit>,
}

/// A permit to hold a long request line in memory.
#[derive(Debug)]
struct LongLinePermit;

impl LongLinePermit {
    fn try_acquire() -> Option<LongLinePermit> {
        let taken = LONG_LINES_IN_PROGRESS.fetch_update(Relaxed, Relaxed, |n| {
            (n < CONCURRENT_LONG_LINES_MAX).then_some(n + 1)
        });
        taken.is_ok().then_some(LongLinePermit)
    }
}

impl Drop for LongLinePermit {
    fn drop(&mut self) {
        LONG_LINES_IN_PROGRESS.fetch_sub(1, Relaxed);
    }
}

/// True for a POST or PUT whose request line does not end within these bytes.
fn is_start_of_long_line(bytes: &[u8]) -> bool {
    let method = [b"POST ".as_slice(), b"PUT "].iter().any(|method| {
        let common = method.len().min(bytes.len());
        method.get(..common) == bytes.get(..common)
    });
    method && memchr::memchr(b'\n', bytes).is_none()
}

/// Length of the request head at the start of `bytes`; 0 if it is incomplete.
fn head_length(bytes: &[u8]) -> u64 {
    static TERMINATOR: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(b"\r\n\r\n"));
    TERMINATOR
        .find(bytes)
        .map_or(0, |at| (at + TERMINATOR.needle().len()) as u64)
}

/// Removes the query from the request line that ends at `end`. `None` if it has no query or is invalid.
fn split_query(bytes: &[u8], end: usize) -> Option<(Vec<u8>, Bytes)> {
    let (line, rest) = bytes.split_at_checked(end)?;
    let target = line.iter().position(|byte| *byte == b' ')? + 1;
    let version = line.iter().rposition(|byte| *byte == b' ')?;
    let question = line.iter().position(|byte| *byte == b'?')?;
    if !(target < question && question < version) {
        return None;
    }
    let query = Bytes::copy_from_slice(line.get(question + 1..version)?);
    let mut without = Vec::with_capacity(bytes.len() - query.len());
    without.extend_from_slice(line.get(..question)?);
    without.extend_from_slice(line.get(version..)?);
    without.extend_from_slice(rest);
    Some((without, query))
}

#[cfg(test)]
mod tests;
