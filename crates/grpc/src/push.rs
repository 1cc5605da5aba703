//! Pushes to a client, and their acknowledgements.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use proto::nacos::remote::Ack;
use proto::nacos::{self, Message, Text};
use storage::RandomSeedHashBuilder;
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::connection::Client;
use super::frame::Frame;
use super::message_queue::{EnqueueError, MessageQueue, StreamOffset};
use engine::metrics::GrpcMetrics;
use engine::shared_json::SharedJson;

/// Maximum number of pushes to one client without an acknowledgement. Beyond it, pushing fails as busy.
const PENDING_ACKS_MAX: usize = 1_024;

/// Minimum rate at which a client is expected to read, in bytes per second. It extends the acknowledgement timeout,
/// because sent data may still be in socket buffers.
const MIN_READ_BYTES_PER_SECOND: u64 = 32 << 10;

/// Reason why a push failed. The sender of the push decides whether to retry with the latest data.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PushError {
    /// The client is not currently reading. Nothing was sent.
    #[error("the client is reading pushes too slowly")]
    Busy,
    /// No acknowledgement arrived in time. The client may nevertheless have handled the push.
    #[error("timed out waiting for the client to acknowledge the push")]
    TimedOut,
    /// The client could not handle the push.
    #[error("the client returned error {code}: {message}")]
    Refused {
        /// `errorCode` of the client's response.
        code: i32,
        /// Error message of the client's response.
        message: String,
    },
    /// The client is no longer connected, so a retry is useless.
    #[error("the client has disconnected")]
    Disconnected,
}

/// Tracks the pushes to one client and their acknowledgements.
#[derive(Debug)]
pub(super) struct PushTracker {
    queue: Arc<MessageQueue>,
    acks: Mutex<PendingAcks>,
    metrics: Arc<GrpcMetrics>,
}

#[derive(Debug, Default)]
struct PendingAcks {
    /// The last request ID. IDs start at 1 and are unique within a connection.
    last: u64,
    /// Pushes that await a response, by request ID. An entry is removed when its task stops waiting.
    waiting: HashMap<u64, PendingPush, RandomSeedHashBuilder>,
    ended: bool,
}

/// The part of the client's response that a pending push needs.
#[derive(Debug)]
enum PendingPush {
    /// The push only waits for the acknowledgement.
    Ack(oneshot::Sender<Result<(), PushError>>),
    /// The push waits for the JSON body of the response.
    Body(oneshot::Sender<Result<Bytes, PushError>>),
}

impl PendingPush {
    /// Delivers the result. The receiver may have been dropped.
    fn complete(self, outcome: Result<&[u8], PushError>) {
        match self {
            PendingPush::Ack(waiter) => drop(waiter.send(outcome.map(drop))),
            PendingPush::Body(waiter) => drop(waiter.send(outcome.map(Bytes::copy_from_slice))),
        }
    }
}

impl Client {
    /// Pushes a message and waits until the client has acknowledged it. `message` creates it with the given request ID.
    /// Several pushes may be pending; they are sent in call order.
    ///
    /// The acknowledgement timeout starts when the last byte has been sent, and grows with the message size, so a
    /// client that is still reading does not time out.
    ///
    /// # Errors
    /// See [`PushError`].
    ///
    /// # Cancel safety
    /// If the future is dropped before it was polled, nothing is sent. Otherwise the push is sent and its
    /// acknowledgement ignored.
    pub async fn push<M: Message>(
        &self,
        ack_within: Duration,
        message: impl FnOnce(Text<'static>) -> M,
    ) -> Result<(), PushError> {
        let started = self.pushes.enqueue_push(|id| nacos::frame(&message(id)).into())?;
        let late = self.pushes.wait_for_ack_timeout(started.sent, ack_within);
        self.await_response(late, started).await
    }

    /// Like [`Client::push`], with an additional field given by its name and its encoded JSON. Large JSON is shared
    /// between clients and not copied. It may have to be compressed first, so later pushes can overtake this one.
    ///
    /// # Errors
    /// See [`PushError`].
    ///
    /// # Cancel safety
    /// If the future is dropped, the push may have been sent.
    pub async fn push_with_json_field<M: Message>(
        &self,
        ack_within: Duration,
        message: impl FnOnce(Text<'static>) -> M,
        name: &str,
        json: SharedJson,
    ) -> Result<(), PushError> {
        let takes_gzip = self.pushes.queue.accepts_gzip;
        if takes_gzip && json.needs_compression() {
            // Boxed to keep the future small, because few pushes are compressed.
            Box::pin(json.compress()).await;
        }
        let started = self
            .pushes
            .enqueue_push(|id| Frame::with_json_field(&message(id), name, &json, takes_gzip))?;
        // Base the acknowledgement timeout on the uncompressed size, because compression does not reduce the client's
        // parsing time.
        let bytes = started.sent.bytes.max(json.size_bytes() as u64);
        drop(json);
        let late = self.pushes.wait_for_ack_timeout(
            SentMessage {
                bytes,
                ..started.sent
            },
            ack_within,
        );
        self.await_response(late, started).await
    }

    /// Sends a request to the client and returns the JSON of its response. The timeout `within` starts with this call,
    /// because a caller is waiting for the response.
    ///
    /// # Errors
    /// See [`PushError`].
    ///
    /// # Cancel safety
    /// As [`Client::push`].
    pub async fn send_request<M: Message>(
        &self,
        within: Duration,
        message: impl FnOnce(Text<'static>) -> M,
    ) -> Result<Bytes, PushError> {
        let frame = |id| nacos::frame(&message(id)).into();
        let started = self.pushes.enqueue_with_waiter(PendingPush::Body, frame)?;
        self.await_response(sleep(within), started).await
    }

    async fn await_response<T>(
        &self,
        late: impl Future<Output = ()>,
        started: EnqueuedPush<'_, T>,
    ) -> Result<T, PushError> {
        let outcome = tokio::select! {
            biased;
            answer = started.reply => answer.unwrap_or(Err(PushError::Disconnected)),
            () = late => Err(PushError::TimedOut),
        };
        drop(started.waiter);
        self.pushes.count_outcome(&outcome);
        outcome
    }

    /// Pushes a message without waiting for an acknowledgement.
    ///
    /// # Errors
    /// [`PushError::Busy`] or [`PushError::Disconnected`].
    pub fn push_unacknowledged<M: Message>(
        &self,
        message: impl FnOnce(Text<'static>) -> M,
    ) -> Result<(), PushError> {
        let id = {
            let mut acks = self.pushes.acks.lock();
            acks.last += 1;
            acks.last
        };
        let frame = nacos::frame(&message(id.to_string().into()));
        self.pushes.send(frame.into()).map(drop)
    }
}

/// Guard that removes a pending push from the tracker when the wait for its response ends or is cancelled.
struct PendingPushGuard<'a> {
    pushes: &'a PushTracker,
    id: u64,
}

impl Drop for PendingPushGuard<'_> {
    fn drop(&mut self) {
        self.pushes.acks.lock().waiting.remove(&self.id);
    }
}

/// A push that has been enqueued.
struct EnqueuedPush<'a, T> {
    waiter: PendingPushGuard<'a>,
    reply: oneshot::Receiver<Result<T, PushError>>,
    sent: SentMessage,
}

/// Size of a push and its end position in the stream.
#[derive(Clone, Copy)]
struct SentMessage {
    end: StreamOffset,
    bytes: u64,
}

/// Creates a [`PendingPush`] from the channel for the result.
type PendingPushConstructor<T> = fn(oneshot::Sender<Result<T, PushError>>) -> PendingPush;

impl PushTracker {
    pub(super) fn new(queue: Arc<MessageQueue>, metrics: Arc<GrpcMetrics>) -> PushTracker {
        PushTracker {
            queue,
            acks: Mutex::default(),
            metrics,
        }
    }

    pub(super) fn queue(&self) -> &MessageQueue {
        &self.queue
    }

    fn enqueue_push(
        &self,
        frame: impl FnOnce(Text<'static>) -> Frame,
    ) -> Result<EnqueuedPush<'_, ()>, PushError> {
        self.enqueue_with_waiter(PendingPush::Ack, frame)
    }

    fn enqueue_with_waiter<T>(
        &self,
        waits: PendingPushConstructor<T>,
        frame: impl FnOnce(Text<'static>) -> Frame,
    ) -> Result<EnqueuedPush<'_, T>, PushError> {
        let (sender, receiver) = oneshot::channel();
        let id = {
            let mut acks = self.acks.lock();
            if acks.ended {
                return Err(PushError::Disconnected);
            }
            if acks.waiting.len() >= PENDING_ACKS_MAX {
                self.metrics.pushes.busy.fetch_add(1, Relaxed);
                return Err(PushError::Busy);
            }
            acks.last += 1;
            let id = acks.last;
            // IMPORTANT: the pending push must be registered before the message is sent, because the response may
            // arrive before this thread continues.
            acks.waiting.insert(id, waits(sender));
            id
        };
        let waiter = PendingPushGuard { pushes: self, id };
        let sent = self.send(frame(id.to_string().into()))?;
        Ok(EnqueuedPush {
            waiter,
            reply: receiver,
            sent,
        })
    }

    /// Completes when the acknowledgement timeout of a push expires.
    async fn wait_for_ack_timeout(&self, sent: SentMessage, ack_within: Duration) {
        self.queue.wait_until_sent(sent.end).await;
        let reads = Duration::from_secs(sent.bytes / MIN_READ_BYTES_PER_SECOND);
        sleep(ack_within + reads).await;
    }

    fn send(&self, frame: Frame) -> Result<SentMessage, PushError> {
        let bytes = frame.len() as u64;
        match self.queue.send(frame) {
            Ok(end) => {
                self.metrics.pushes.sent.fetch_add(1, Relaxed);
                Ok(SentMessage { end, bytes })
            }
            Err(EnqueueError::Busy) => {
                self.metrics.pushes.busy.fetch_add(1, Relaxed);
                Err(PushError::Busy)
            }
            Err(EnqueueError::Disconnected) => Err(PushError::Disconnected),
        }
    }

    /// Handles a response from the client. It is matched to a push by ID, regardless of its type. Responses without a
    /// waiter are ignored.
    pub(super) fn on_response(&self, ack: &Ack<'_>, json: &[u8]) {
        let id = ack.request_id.as_ref().and_then(|id| id.parse::<u64>().ok());
        let Some(waiter) = id.and_then(|id| self.acks.lock().waiting.remove(&id)) else {
            return;
        };
        let outcome = if ack.is_success() {
            Ok(json)
        } else {
            Err(PushError::Refused {
                code: ack.error_code,
                message: ack.message.as_deref().unwrap_or_default().to_owned(),
            })
        };
        waiter.complete(outcome);
    }

    /// Fails all pending pushes, because the client has disconnected.
    pub(super) fn fail_all_pending(&self) {
        let waiting = {
            let mut acks = self.acks.lock();
            acks.ended = true;
            std::mem::take(&mut acks.waiting)
        };
        for waiter in waiting.into_values() {
            waiter.complete(Err(PushError::Disconnected));
        }
        self.queue.end_stream();
    }

    fn count_outcome<T>(&self, outcome: &Result<T, PushError>) {
        let counts = &self.metrics.pushes;
        match outcome {
            Ok(_) => &counts.acked,
            Err(PushError::Refused { .. }) => &counts.refused,
            Err(PushError::TimedOut) => &counts.timed_out,
            Err(PushError::Busy | PushError::Disconnected) => return,
        }
        .fetch_add(1, Relaxed);
    }
}
