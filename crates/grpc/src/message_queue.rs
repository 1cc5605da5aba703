//! Queue of messages for a client's stream.
//!
//! A message is passed directly to HTTP/2 if the client's flow-control window has capacity for it, without waking
//! another task. Otherwise it is queued, and the stream's task sends it later. The queue is deliberately small. When it
//! is full, the sender gets *busy* and retries later with the latest data. A slow client therefore receives fewer but
//! newer messages, and its memory use is bounded.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use h2::{Reason, SendStream};
use http::{HeaderMap, HeaderValue};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::frame::Frame;
use engine::listener::ConnectionHandle;

/// Maximum size of the queue. A single message may be larger (up to 10 MiB) if the queue is empty. Beyond the limit,
/// sending fails as busy.
const QUEUED_BYTES_MAX: usize = 64 << 10;

/// The messages for one client. Dropping it resets the stream, unless the stream was ended before.
#[derive(Debug)]
pub(super) struct MessageQueue {
    connection: Arc<ConnectionHandle>,
    /// Whether messages may be compressed.
    pub(super) accepts_gzip: bool,
    state: Mutex<QueueState>,
    /// Notified when a queued message was sent.
    sent: Notify,
}

/// The end offset of a message, in bytes from the start of the stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StreamOffset(u64);

#[derive(Debug)]
struct QueueState {
    /// The HTTP/2 send stream; `None` after it has ended.
    stream: Option<SendStream<Bytes>>,
    waiting: VecDeque<Frame>,
    waiting_bytes: usize,
    /// Bytes passed to HTTP/2.
    sent_bytes: u64,
    /// Whether the first queued message was partially sent. In that case the stream must be reset instead of ended
    /// gracefully.
    is_partially_sent: bool,
    /// Time at which the queue became blocked, in milliseconds since the connection was opened
    /// ([`ConnectionHandle::age_ms`]).
    waiting_since_ms: u64,
    /// Waker of the task that sends waiting messages.
    sender: Option<Waker>,
}

/// Reason why a message was not enqueued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EnqueueError {
    /// The client is not currently reading.
    Busy,
    /// The stream has ended.
    Disconnected,
}

impl MessageQueue {
    pub(super) fn new(
        connection: Arc<ConnectionHandle>,
        stream: SendStream<Bytes>,
        accepts_gzip: bool,
    ) -> MessageQueue {
        MessageQueue {
            connection,
            accepts_gzip,
            state: Mutex::new(QueueState {
                stream: Some(stream),
                waiting: VecDeque::new(),
                waiting_bytes: 0,
                sent_bytes: 0,
                is_partially_sent: false,
                waiting_since_ms: 0,
                sender: None,
            }),
            sent: Notify::new(),
        }
    }

    /// Sends a message immediately, or as soon as there is capacity. Messages are sent in call order. Returns
    /// the end position of the message, for [`MessageQueue::wait_until_sent`].
    ///
    /// # Errors
    /// The message was not accepted and will not be sent.
    pub(super) fn send(&self, frame: Frame) -> Result<StreamOffset, EnqueueError> {
        let mut state = self.state.lock();
        let state = &mut *state;
        let stream = state.stream.as_mut().ok_or(EnqueueError::Disconnected)?;
        if self.connection.is_write_blocked() {
            return Err(EnqueueError::Busy);
        }
        if state.waiting.is_empty() {
            stream.reserve_capacity(frame.len());
            if stream.capacity() >= frame.len() {
                state.sent_bytes += frame.len() as u64;
                for piece in frame.into_chunks() {
                    stream
                        .send_data(piece, false)
                        .map_err(|_| EnqueueError::Disconnected)?;
                }
                return Ok(StreamOffset(state.sent_bytes));
            }
            state.waiting_since_ms = self.connection.age_ms();
        } else if state.waiting_bytes + frame.len() > QUEUED_BYTES_MAX {
            return Err(EnqueueError::Busy);
        }
        state.waiting_bytes += frame.len();
        state.waiting.push_back(frame);
        if let Some(sender) = state.sender.take() {
            sender.wake();
        }
        Ok(StreamOffset(state.sent_bytes + state.waiting_bytes as u64))
    }

    /// Completes when all bytes up to this stream offset have been passed to HTTP/2, or when the stream has ended.
    ///
    /// # Cancel safety
    /// Cancel safe.
    pub(super) async fn wait_until_sent(&self, up_to: StreamOffset) {
        loop {
            let sent = self.sent.notified();
            {
                let state = self.state.lock();
                if state.stream.is_none() || state.sent_bytes >= up_to.0 {
                    return;
                }
            }
            sent.await;
        }
    }

    /// Sends waiting messages as the flow-control window permits. Ready when the stream has ended.
    pub(super) fn poll_send(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        let state = &mut *state;
        loop {
            let Some(stream) = &mut state.stream else {
                return Poll::Ready(());
            };
            let Some(first) = state.waiting.front_mut() else {
                if state
                    .sender
                    .as_ref()
                    .is_none_or(|waker| !waker.will_wake(cx.waker()))
                {
                    state.sender = Some(cx.waker().clone());
                }
                return Poll::Pending;
            };
            stream.reserve_capacity(first.len());
            let room = stream.capacity();
            if room == 0 {
                match stream.poll_capacity(cx) {
                    Poll::Ready(Some(Ok(_))) => continue,
                    Poll::Ready(_) => {
                        state.stream = None;
                        return Poll::Ready(());
                    }
                    // Do not store the waker in `sender`: new messages must not wake this task while it waits for
                    // flow-control capacity.
                    Poll::Pending => return Poll::Pending,
                }
            }
            let piece = first.take(room);
            state.waiting_bytes -= piece.len();
            state.sent_bytes += piece.len() as u64;
            state.is_partially_sent = first.len() > 0;
            if !state.is_partially_sent {
                state.waiting.pop_front();
                state.waiting_since_ms = self.connection.age_ms();
                self.sent.notify_waiters();
            }
            if stream.send_data(piece, false).is_err() {
                state.stream = None;
                return Poll::Ready(());
            }
        }
    }

    /// Milliseconds for which the oldest message has been queued, or for which the socket buffer has been full.
    pub(super) fn stall_duration_ms(&self) -> u64 {
        let state = self.state.lock();
        let waiting = if state.waiting.is_empty() {
            0
        } else {
            self.connection.age_ms().saturating_sub(state.waiting_since_ms)
        };
        waiting.max(self.connection.write_blocked_ms())
    }

    /// Ends the stream with the gRPC status UNAVAILABLE and drops queued messages. Repeated calls have no effect. The
    /// status must be an error: after OK, the Python SDK would never reconnect, because it treats the health check code
    /// 301 as healthy.
    pub(super) fn end_stream(&self) {
        let mut state = self.state.lock();
        let Some(mut stream) = state.stream.take() else {
            return;
        };
        if state.is_partially_sent {
            stream.send_reset(Reason::CANCEL);
        } else {
            let mut trailers = HeaderMap::with_capacity(2);
            trailers.insert("grpc-status", HeaderValue::from_static("14"));
            trailers.insert(
                "grpc-message",
                HeaderValue::from_static("the server is closing this connection"),
            );
            // An error means that the connection is closed, which the client notices anyway.
            let _ = stream.send_trailers(trailers);
        }
        state.waiting.clear();
        state.waiting_bytes = 0;
        if let Some(sender) = state.sender.take() {
            sender.wake();
        }
    }
}
