//! A lane carries one class of messages to one peer. Its task connects, sends the messages in its queue, and reconnects
//! after a failure.
//!
//! ```text
//!          +--------- pause (50 ms .. 0.9 s, jitter) <---- failed: drop the queue, tell the core
//!          v                                                  ^
//!   wait for a message (lanes on demand) --> dial, shake hands
//!          ^                                                  v
//!          +--- idle, or the peer left: end the stream <-- carry: queue -> frames -> one HTTP/2 stream
//! ```
//!
//! Each lane has its own connection, so a heartbeat never waits in a socket behind a snapshot chunk or a large append.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use h2::client::ResponseFuture;
use h2::{Ping, PingPong, SendStream};
use raft::{Body, Message};
use rand::RngExt;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::{debug, error, info, warn};

use super::dial::{DialError, Dialled, dial, is_answer, open_stream};
use super::door::RAFT_PATH;
use super::handshake::HandshakeError;
use super::limits::{
    BACKOFF_MAX, BACKOFF_MIN, BULK_QUEUE_BYTES, CHUNK_BYTES, CHUNK_MESSAGES, CONTROL_QUEUE_BYTES,
    DIAL_WITHIN, IDLE_LANE, LEAVE_WITHIN, LOG_QUEUE_BYTES, LOST_REPORT_EVERY, PING_EVERY, PING_WITHIN,
};
use super::peer::{Peer, lock};
use super::queue::Queue;
use super::stream::{StreamError, capacity, next_chunk, send_all};
use super::wire;
use crate::clock;

/// Class of a message. Messages of one class share a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Class {
    /// Heartbeats, votes, acknowledgements and read indices: small messages on which leadership depends.
    Control,
    /// Appends and forwarded proposals.
    Log,
    /// Snapshot chunks.
    Bulk,
}

impl Class {
    /// All classes.
    pub const ALL: [Class; 3] = [Class::Control, Class::Log, Class::Bulk];

    /// Returns the class of a message. Order is preserved only within a lane; the core accepts messages in any order.
    pub(super) fn of(message: &Message) -> Class {
        match &message.body {
            Body::Append(_) | Body::Forward(_) => Class::Log,
            Body::Snapshot(_) => Class::Bulk,
            _ => Class::Control,
        }
    }

    fn queue_bytes(self) -> usize {
        match self {
            Class::Control => CONTROL_QUEUE_BYTES,
            Class::Log => LOG_QUEUE_BYTES,
            Class::Bulk => BULK_QUEUE_BYTES,
        }
    }
}

/// State of a lane that is shared with other tasks.
#[derive(Debug)]
pub(super) struct Lane {
    pub(super) class: Class,
    pub(super) queue: Queue,
    /// Whether the lane has an authenticated connection.
    pub(super) connected: AtomicBool,
    /// The reason why TLS is not used. Set while the lane is connected in plaintext although the peer has a
    /// certificate.
    pub(super) clear_text: Mutex<Option<String>>,
    /// Number of connections established.
    pub(super) connects: AtomicU64,
    /// Messages written to a connection.
    pub(super) messages: AtomicU64,
    /// Total frame size of the written messages, in bytes.
    pub(super) bytes: AtomicU64,
    /// Messages dropped because they exceed the maximum size of a frame. Each is logged.
    pub(super) oversize: AtomicU64,
}

/// Reason why a connection of a lane ended.
#[derive(Debug)]
enum End {
    /// All messages were sent, and the peer has left the cluster or the lane reached its idle timeout.
    Finished,
    /// The connection or the stream failed, or the peer closed it.
    Broken(StreamError),
    /// The peer does not respond to pings.
    Silent,
    /// The peer has a new address, or another lane found it unresponsive.
    Renew,
}

impl Lane {
    pub(super) fn new(class: Class) -> Lane {
        Lane {
            class,
            queue: Queue::new(class.queue_bytes()),
            connected: AtomicBool::new(false),
            clear_text: Mutex::new(None),
            connects: AtomicU64::new(0),
            messages: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
            oversize: AtomicU64::new(0),
        }
    }

    /// Runs the lane. After the peer has left the cluster, the task exits once all messages were sent or
    /// [`LEAVE_WITHIN`] has elapsed.
    pub(super) async fn run(self: Arc<Lane>, peer: Arc<Peer>) {
        tokio::select! {
            () = self.work(&peer) => {}
            () = self.report_losses(&peer) => {}
            () = async {
                peer.left().await;
                sleep(LEAVE_WITHIN).await;
            } => {}
        }
        self.connected.store(false, Ordering::Release);
        *lock(&self.clear_text) = None;
        self.queue.drop_all(false);
    }

    /// Reports lost messages to the core: the first loss immediately, later ones at most every [`LOST_REPORT_EVERY`].
    async fn report_losses(&self, peer: &Peer) {
        loop {
            self.queue.lost().await;
            peer.service().unreachable(peer.id());
            sleep(LOST_REPORT_EVERY).await;
        }
    }

    async fn work(&self, peer: &Peer) {
        let mut failures = 0;
        loop {
            if !self.is_eager(peer) {
                // A failed connection attempt closes the queue. An on-demand lane retries on the next message, so the
                // queue must accept that message.
                self.queue.open();
            }
            tokio::select! {
                biased;
                () = self.queue.filled() => {}
                () = std::future::ready(()), if self.is_eager(peer) && !peer.has_left() => {}
                () = peer.left() => return,
            }
            let started = clock::now();
            let (renewal, calls) = (peer.renewal(), peer.calls());
            match dial(&peer.address(), peer.credentials(), peer.target(), DIAL_WITHIN).await {
                Err(error) => {
                    failures += 1;
                    self.queue.drop_all(false);
                    // A node that is shutting down briefly keeps accepting connections and then closes them, so the
                    // first failure is not worth reporting.
                    if failures > 1 {
                        self.log_failure(peer, &error);
                    }
                    peer.note_failure(error);
                }
                Ok(dialled) => {
                    if self.connect_and_carry(peer, dialled, renewal).await {
                        failures = 0;
                        continue;
                    }
                    // A connection that the peer accepts and closes immediately also counts as a failure.
                    failures = if clock::now() < started + DIAL_WITHIN {
                        failures + 1
                    } else {
                        0
                    };
                }
            }
            self.pause(peer, started + backoff(failures), calls).await;
        }
    }

    /// Returns whether the lane stays connected while idle. This applies to the latency-critical lanes of members. All
    /// other lanes connect on demand.
    fn is_eager(&self, peer: &Peer) -> bool {
        self.class != Class::Bulk && !peer.is_guest()
    }

    /// Returns true if the lane ended without an error.
    async fn connect_and_carry(&self, peer: &Peer, dialled: Dialled, mut renewal: Renewal) -> bool {
        let identity = dialled.door.clone();
        self.connects.fetch_add(1, Ordering::Relaxed);
        self.connected.store(true, Ordering::Release);
        self.queue.open();
        if self.class == Class::Control {
            info!(peer = peer.id().0, remote = %identity.remote, "connected to peer");
            peer.service().met(&identity);
            if let Some(why) = &dialled.clear_text {
                warn!(
                    peer = peer.id().0,
                    "peer connection does not use TLS, although both nodes have a certificate: {why}"
                );
            }
        }
        peer.forget_failure();
        lock(&self.clear_text).clone_from(&dialled.clear_text);
        let end = self.carry(peer, dialled, &mut renewal).await;
        self.connected.store(false, Ordering::Release);
        *lock(&self.clear_text) = None;
        match end {
            End::Finished => return true,
            End::Renew => {
                debug!(peer = peer.id().0, class = ?self.class, "replacing peer connection")
            }
            End::Silent => {
                info!(
                    peer = peer.id().0,
                    "peer is not responding to pings; reconnecting"
                );
                peer.renew();
            }
            End::Broken(error) => {
                if self.class == Class::Control {
                    info!(peer = peer.id().0, "lost connection to peer: {error}");
                }
            }
        }
        // In-flight messages may be lost. Queued messages predate the failure and are dropped as well.
        self.queue.count_lost(1);
        self.queue.drop_all(true);
        false
    }

    async fn carry(&self, peer: &Peer, dialled: Dialled, renewal: &mut Renewal) -> End {
        let Dialled {
            send, mut connection, ..
        } = dialled;
        let pings = connection.ping_pong();
        let write = async {
            // Kept until the end: HTTP/2 closes a connection that has no handles left.
            let (_send, response, mut stream) = open_stream(send, RAFT_PATH).await?;
            let reply = watch_reply(response);
            tokio::pin!(reply);
            tokio::select! {
                biased;
                result = self.write(peer, &mut stream) => result?,
                result = &mut reply => return result,
            }
            stream.send_data(Bytes::new(), true)?;
            reply.await
        };
        tokio::select! {
            biased;
            result = write => match result {
                Ok(()) => End::Finished,
                Err(error) => End::Broken(error),
            },
            result = &mut connection => {
                End::Broken(result.err().map_or(StreamError::Ended, StreamError::Http))
            }
            () = self.ping(pings) => End::Silent,
            _ = renewal.changed() => End::Renew,
        }
    }

    /// Sends queued messages until the peer leaves the cluster or an on-demand lane reaches its idle timeout.
    async fn write(&self, peer: &Peer, stream: &mut SendStream<Bytes>) -> Result<(), StreamError> {
        let mut batch = Vec::new();
        let mut out = BytesMut::with_capacity(CHUNK_BYTES);
        loop {
            if !self.wait_for_work(peer).await {
                return Ok(());
            }
            // Messages stay in the queue until the stream has capacity, because the queue enforces the limit.
            capacity(stream, CHUNK_BYTES).await?;
            self.queue.take(&mut batch, CHUNK_BYTES, CHUNK_MESSAGES);
            self.encode(peer, &mut batch, &mut out);
            send_all(stream, out.split().freeze(), false).await?;
        }
    }

    /// Waits for a message. Returns false when the lane should end instead.
    async fn wait_for_work(&self, peer: &Peer) -> bool {
        let idle = async {
            if self.is_eager(peer) {
                std::future::pending::<()>().await;
            }
            sleep(IDLE_LANE).await;
        };
        tokio::select! {
            biased;
            () = self.queue.filled() => true,
            () = peer.left() => false,
            () = idle => false,
        }
    }

    fn encode(&self, peer: &Peer, batch: &mut Vec<Message>, out: &mut BytesMut) {
        let messages = batch.len() as u64;
        for message in batch.drain(..) {
            if let Err(error) = wire::encode(&message, out) {
                self.oversize.fetch_add(1, Ordering::Relaxed);
                self.queue.count_lost(1);
                error!(
                    peer = peer.id().0,
                    "failed to send message to peer; dropped it: {error}"
                );
            }
        }
        self.messages.fetch_add(messages, Ordering::Relaxed);
        self.bytes.fetch_add(out.len() as u64, Ordering::Relaxed);
    }

    /// Completes when a ping times out. Only the control lane sends pings: on a busy log or bulk connection, the
    /// response may be late although the peer is healthy.
    async fn ping(&self, pings: Option<PingPong>) {
        match (self.class, pings) {
            (Class::Control, Some(pings)) => until_silent(pings, PING_EVERY, PING_WITHIN).await,
            _ => std::future::pending().await,
        }
    }

    /// Waits until the next connection attempt. The wait ends early if the peer connects to this node or changes its
    /// address, since it is then likely to be reachable.
    async fn pause(&self, peer: &Peer, until: Instant, mut calls: Renewal) {
        let mut renewal = peer.renewal();
        tokio::select! {
            () = sleep_until(until) => {}
            _ = renewal.changed() => {}
            _ = calls.changed() => {}
            () = peer.left() => {}
        }
    }

    fn log_failure(&self, peer: &Peer, error: &DialError) {
        // Only one lane logs, since the others fail for the same reason.
        if self.class == Class::Bulk || (self.class == Class::Log && !peer.is_guest()) {
            return;
        }
        peer.log_failure(error);
    }
}

/// See [`Peer::renewal`].
pub(super) type Renewal = tokio::sync::watch::Receiver<u64>;

/// Pings the peer periodically. Completes when a ping gets no response within `within`.
pub(super) async fn until_silent(mut pings: PingPong, every: Duration, within: Duration) {
    loop {
        sleep(every).await;
        if !matches!(timeout(within, pings.ping(Ping::opaque())).await, Ok(Ok(_))) {
            return;
        }
    }
}

/// The peer responds when the stream begins and when it ends. Any other response is a rejection.
async fn watch_reply(response: ResponseFuture) -> Result<(), StreamError> {
    let response = response.await?;
    if !is_answer(response.status(), response.headers()) {
        return Err(StreamError::Ended);
    }
    let mut body = response.into_body();
    while next_chunk(&mut body).await?.is_some() {}
    Ok(())
}

/// Interval between the starts of two connection attempts. It begins at [`BACKOFF_MIN`] and doubles up to
/// [`BACKOFF_MAX`]. 25% of it is jitter, so that disconnected nodes do not retry in lockstep.
pub(super) fn backoff(failures: u32) -> Duration {
    let full = BACKOFF_MIN.saturating_mul(1 << failures.min(8)).min(BACKOFF_MAX);
    full.mul_f64(rand::rng().random_range(0.75..=1.0))
}

/// The reason given by the peer, if the attempt failed because the peer rejected this node.
pub(super) fn refusal(error: &DialError) -> Option<&super::refused::Refused> {
    match error {
        DialError::Handshake {
            source: HandshakeError::Refused(refused),
            ..
        } => Some(refused),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_member_is_dialled_at_least_once_a_second() {
        for failures in 0..100 {
            let pause = backoff(failures);
            assert!(pause <= BACKOFF_MAX, "{pause:?}");
            assert!(pause >= BACKOFF_MIN / 2, "{pause:?}");
        }
        assert!(BACKOFF_MAX < Duration::from_secs(1));
        assert!(DIAL_WITHIN <= Duration::from_secs(1));
    }
}
