//! A lane carries one class of messages to one peer. Its task connects, sends the messages in its queue, and reconnects
//! after a failure.
//!
//! ```text
//!          +------- backoff (50 ms .. 0.9 s, jitter) <---- failed: drop the queue, notify the core
//!          v                                                  ^
//!   wait for a message (on-demand lanes) --> dial, handshake
//!          ^                                                  v
//!          +--- idle, or the peer left: end the stream <-- send: queue -> frames -> one HTTP/2 stream
//! ```
//!
//! Each lane has its own connection, so a heartbeat never waits in a socket behind a snapshot chunk or a large append.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use h2::client::ResponseFuture;
use h2::{Ping, PingPong, SendStream};
use raft::{Body, Message};
use rand::RngExt;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::{debug, error, info};

use super::dial::{DialError, PeerConnection, dial, is_peer_response, open_stream};
use super::flow_control::{StreamError, next_chunk, send_all, wait_for_send_capacity};
use super::handshake::HandshakeError;
use super::limits::{
    BACKOFF_MAX, BACKOFF_MIN, CONTROL_QUEUE_BYTES, DIAL_TIMEOUT, LOG_QUEUE_BYTES,
    MESSAGE_LOSS_REPORT_INTERVAL, ON_DEMAND_IDLE_TIMEOUT, PEER_HANDSHAKE_TIMEOUT, PING_INTERVAL,
    PING_OVERDUE, PING_TIMEOUT, REMOVED_MEMBER_DRAIN_TIMEOUT, SEND_BATCH_BYTES_MAX, SEND_BATCH_MESSAGES_MAX,
    SNAPSHOT_QUEUE_BYTES,
};
use super::peer::Peer;
use super::queue::Queue;
use super::server::RAFT_PATH;
use super::wire;
use crate::clock;

/// Class of a message. Messages of one class share a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MessageClass {
    /// Heartbeats, votes, acknowledgements and read indices: small messages on which leadership depends.
    Control,
    /// AppendEntries requests and forwarded proposals.
    Log,
    /// Snapshot chunks.
    Bulk,
}

impl MessageClass {
    /// All message classes.
    pub const ALL: [MessageClass; 3] = [MessageClass::Control, MessageClass::Log, MessageClass::Bulk];

    /// Returns the class of a message. Order is preserved only within a class; the raft core accepts messages in
    /// any order.
    pub(super) fn for_message(message: &Message) -> MessageClass {
        match &message.body {
            Body::Append(_) | Body::Forward(_) => MessageClass::Log,
            Body::Snapshot(_) => MessageClass::Bulk,
            _ => MessageClass::Control,
        }
    }

    fn queue_bytes_max(self) -> usize {
        match self {
            MessageClass::Control => CONTROL_QUEUE_BYTES,
            MessageClass::Log => LOG_QUEUE_BYTES,
            MessageClass::Bulk => SNAPSHOT_QUEUE_BYTES,
        }
    }
}

/// Shared state of a lane: the queue and the connection for one class of messages to one peer.
#[derive(Debug)]
pub(super) struct Lane {
    pub(super) class: MessageClass,
    pub(super) queue: Queue,
    /// Whether an authenticated connection to the peer is open.
    pub(super) connected: AtomicBool,
    /// Number of connections that this lane has established.
    pub(super) connects: AtomicU64,
    /// Messages written to a connection.
    pub(super) messages: AtomicU64,
    /// Total frame size of the written messages, in bytes.
    pub(super) bytes: AtomicU64,
    /// Messages dropped because they exceed the maximum size of a frame. Each is logged.
    pub(super) oversize: AtomicU64,
}

/// Reason why an outgoing peer connection ended.
#[derive(Debug)]
enum DisconnectReason {
    /// All messages were sent, and the peer has left the cluster or the connection reached its idle timeout.
    Finished,
    /// The connection or the stream failed, or the peer closed it.
    Broken(StreamError),
    /// The peer does not respond to pings.
    Unresponsive,
    /// The peer has a new address, or a ping on another connection to the peer has timed out.
    Reconnect,
}

impl Lane {
    pub(super) fn new(class: MessageClass) -> Lane {
        Lane {
            class,
            queue: Queue::new(class.queue_bytes_max()),
            connected: AtomicBool::new(false),
            connects: AtomicU64::new(0),
            messages: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
            oversize: AtomicU64::new(0),
        }
    }

    /// Connects to the peer and sends queued messages. After the peer has left the cluster, the task exits once all
    /// messages were sent or [`REMOVED_MEMBER_DRAIN_TIMEOUT`] has elapsed.
    pub(super) async fn run(self: Arc<Lane>, peer: Arc<Peer>) {
        tokio::select! {
            () = self.connection_loop(&peer) => {}
            () = self.report_lost_messages(&peer) => {}
            () = async {
                peer.wait_until_removed().await;
                sleep(REMOVED_MEMBER_DRAIN_TIMEOUT).await;
            } => {}
        }
        self.connected.store(false, Ordering::Release);
        self.queue.drop_all(false);
    }

    /// Reports lost messages to the raft core: the first loss immediately, later ones at most every
    /// [`MESSAGE_LOSS_REPORT_INTERVAL`].
    async fn report_lost_messages(&self, peer: &Peer) {
        loop {
            self.queue.wait_for_dropped_message().await;
            peer.service().on_peer_unreachable(peer.id());
            sleep(MESSAGE_LOSS_REPORT_INTERVAL).await;
        }
    }

    async fn connection_loop(&self, peer: &Peer) {
        let mut failures = 0;
        loop {
            if !self.stays_connected_when_idle(peer) {
                // A failed connection attempt closes the queue. An on-demand connection is retried on the next
                // message, so the queue must accept that message.
                self.queue.open();
            }
            tokio::select! {
                biased;
                () = self.queue.wait_non_empty() => {}
                () = std::future::ready(()), if self.stays_connected_when_idle(peer) && !peer.is_removed() => {}
                () = peer.wait_until_removed() => return,
            }
            let started = clock::now();
            let renewal = peer.watch_reconnects();
            let calls = peer.watch_inbound_connections();
            match dial(
                &peer.address(),
                peer.credentials(),
                peer.expected_identity(),
                dial_timeout(failures),
            )
            .await
            {
                Err(error) => {
                    failures += 1;
                    self.queue.drop_all(false);
                    // A node that is shutting down briefly keeps accepting connections and then closes them, so the
                    // first failure is not worth reporting.
                    if failures > 1 {
                        self.log_failure(peer, &error);
                    }
                    peer.record_failure(error);
                }
                Ok(dialled) => {
                    if self.run_connection(peer, dialled, renewal).await {
                        failures = 0;
                        continue;
                    }
                    // A connection that the peer accepts and closes immediately also counts as a failure.
                    failures = if clock::now() < started + DIAL_TIMEOUT {
                        failures + 1
                    } else {
                        0
                    };
                }
            }
            self.wait_for_retry(peer, started + backoff(failures), calls)
                .await;
        }
    }

    /// Returns whether the connection stays open while idle. This applies to latency-critical connections to
    /// members. All others are opened on demand.
    fn stays_connected_when_idle(&self, peer: &Peer) -> bool {
        self.class != MessageClass::Bulk && !peer.is_non_member()
    }

    /// Sends messages on a connection until it ends. Returns true if it ended without an error.
    async fn run_connection(
        &self,
        peer: &Peer,
        dialled: PeerConnection,
        mut renewal: ReconnectSignal,
    ) -> bool {
        let identity = dialled.server.clone();
        self.connects.fetch_add(1, Ordering::Relaxed);
        self.connected.store(true, Ordering::Release);
        self.queue.open();
        if self.class == MessageClass::Control {
            info!(peer = peer.id().0, remote = %identity.remote, "connected to peer");
            peer.service().on_peer_authenticated(&identity);
        }
        peer.clear_failure();
        let end = self.run_stream(peer, dialled, &mut renewal).await;
        self.connected.store(false, Ordering::Release);
        match end {
            DisconnectReason::Finished => return true,
            DisconnectReason::Reconnect => {
                debug!(peer = peer.id().0, class = ?self.class, "replacing peer connection")
            }
            DisconnectReason::Unresponsive => {
                info!(
                    peer = peer.id().0,
                    "peer is not responding to pings; reconnecting"
                );
                peer.on_ping_timeout();
            }
            DisconnectReason::Broken(error) => {
                if self.class == MessageClass::Control {
                    info!(peer = peer.id().0, "lost connection to peer: {error}");
                }
            }
        }
        // In-flight messages may be lost. Queued messages predate the failure and are dropped as well.
        self.queue.record_lost_messages(1);
        self.queue.drop_all(true);
        false
    }

    async fn run_stream(
        &self,
        peer: &Peer,
        dialled: PeerConnection,
        renewal: &mut ReconnectSignal,
    ) -> DisconnectReason {
        let PeerConnection {
            send, mut connection, ..
        } = dialled;
        let pings = connection.ping_pong();
        let write = async {
            // `_send` must stay alive: HTTP/2 closes a connection that has no handles left.
            let (_send, response, mut stream) = open_stream(send, RAFT_PATH).await?;
            let reply = wait_for_raft_stream_end(response);
            tokio::pin!(reply);
            tokio::select! {
                biased;
                result = self.send_queued_messages(peer, &mut stream) => result?,
                result = &mut reply => return result,
            }
            stream.send_data(Bytes::new(), true)?;
            reply.await
        };
        tokio::select! {
            biased;
            result = write => match result {
                Ok(()) => DisconnectReason::Finished,
                Err(error) => DisconnectReason::Broken(error),
            },
            result = &mut connection => {
                DisconnectReason::Broken(result.err().map_or(StreamError::Ended, StreamError::Http))
            }
            () = self.wait_for_ping_timeout(peer, pings) => DisconnectReason::Unresponsive,
            _ = renewal.changed() => DisconnectReason::Reconnect,
        }
    }

    /// Sends queued messages until the peer leaves the cluster or an on-demand connection reaches its idle timeout.
    async fn send_queued_messages(
        &self,
        peer: &Peer,
        stream: &mut SendStream<Bytes>,
    ) -> Result<(), StreamError> {
        let mut batch = Vec::new();
        let mut out = BytesMut::with_capacity(SEND_BATCH_BYTES_MAX);
        loop {
            if !self.wait_for_message(peer).await {
                return Ok(());
            }
            // Messages stay in the queue until the stream has capacity, because only the queue bounds their memory.
            wait_for_send_capacity(stream, SEND_BATCH_BYTES_MAX).await?;
            self.queue
                .take_batch(&mut batch, SEND_BATCH_BYTES_MAX, SEND_BATCH_MESSAGES_MAX);
            self.encode_messages(peer, &mut batch, &mut out);
            send_all(stream, out.split().freeze(), false).await?;
        }
    }

    /// Waits for a message. Returns false when the connection should be closed instead.
    async fn wait_for_message(&self, peer: &Peer) -> bool {
        let idle = async {
            if self.stays_connected_when_idle(peer) {
                std::future::pending::<()>().await;
            }
            sleep(ON_DEMAND_IDLE_TIMEOUT).await;
        };
        tokio::select! {
            biased;
            () = self.queue.wait_non_empty() => true,
            () = peer.wait_until_removed() => false,
            () = idle => false,
        }
    }

    fn encode_messages(&self, peer: &Peer, batch: &mut Vec<Message>, out: &mut BytesMut) {
        let messages = batch.len() as u64;
        for message in batch.drain(..) {
            if let Err(error) = wire::encode(&message, out) {
                self.oversize.fetch_add(1, Ordering::Relaxed);
                self.queue.record_lost_messages(1);
                error!(
                    peer = peer.id().0,
                    "failed to send message to peer; dropped it: {error}"
                );
            }
        }
        self.messages.fetch_add(messages, Ordering::Relaxed);
        self.bytes.fetch_add(out.len() as u64, Ordering::Relaxed);
    }

    /// Completes when a ping times out. Only the heartbeat connection sends pings: on a busy log or snapshot
    /// connection, the response may be late although the peer is healthy.
    async fn wait_for_ping_timeout(&self, peer: &Peer, pings: Option<PingPong>) {
        let (MessageClass::Control, Some(mut pings)) = (self.class, pings) else {
            return std::future::pending().await;
        };
        loop {
            // The handshake or the previous ping has succeeded.
            peer.end_stall();
            sleep(PING_INTERVAL).await;

            let pong = timeout(PING_TIMEOUT, pings.ping(Ping::opaque()));
            tokio::pin!(pong);
            let response = match timeout(PING_OVERDUE, &mut pong).await {
                Ok(response) => response,
                Err(_overdue) => {
                    peer.begin_stall();
                    pong.await
                }
            };
            if !matches!(response, Ok(Ok(_))) {
                return;
            }
        }
    }

    /// Waits until the next connection attempt. The wait ends early if the peer connects to this node or changes its
    /// address, since it is then likely to be reachable.
    async fn wait_for_retry(&self, peer: &Peer, until: Instant, mut calls: ReconnectSignal) {
        let mut renewal = peer.watch_reconnects();
        tokio::select! {
            () = sleep_until(until) => {}
            _ = renewal.changed() => {}
            _ = calls.changed() => {}
            () = peer.wait_until_removed() => {}
        }
    }

    fn log_failure(&self, peer: &Peer, error: &DialError) {
        // Only one of the connections (lanes) to a peer logs the failure, since the others fail for the same reason.
        if self.class == MessageClass::Bulk || (self.class == MessageClass::Log && !peer.is_non_member()) {
            return;
        }
        peer.log_failure(error);
    }
}

/// Signals that the connections to a peer should be re-established. See [`Peer::watch_reconnects`].
pub(super) type ReconnectSignal = tokio::sync::watch::Receiver<u64>;

/// Pings the peer periodically. Completes when a ping gets no response within `within`.
pub(super) async fn ping_until_timeout(mut pings: PingPong, every: Duration, within: Duration) {
    loop {
        sleep(every).await;
        if !matches!(timeout(within, pings.ping(Ping::opaque())).await, Ok(Ok(_))) {
            return;
        }
    }
}

/// Waits for the end of the raft stream. The peer sends response headers when it accepts the stream and closes the
/// response when the stream ends. Any other response is a rejection.
async fn wait_for_raft_stream_end(response: ResponseFuture) -> Result<(), StreamError> {
    let response = response.await?;
    if !is_peer_response(response.status(), response.headers()) {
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
pub(super) fn rejection_reason(error: &DialError) -> Option<&super::rejection::HandshakeRejection> {
    match error {
        DialError::Handshake {
            source: HandshakeError::Refused(rejected),
            ..
        } => Some(rejected),
        _ => None,
    }
}

/// Grows with each failure, so that a node that is short of CPU time can complete its handshake.
pub(super) fn dial_timeout(failures: u32) -> Duration {
    DIAL_TIMEOUT
        .saturating_mul(failures.saturating_add(1))
        .min(PEER_HANDSHAKE_TIMEOUT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreachable_member_is_dialled_at_least_once_per_second() {
        for failures in 0..100 {
            let pause = backoff(failures);
            assert!(pause <= BACKOFF_MAX, "{pause:?}");
            assert!(pause >= BACKOFF_MIN / 2, "{pause:?}");
        }
        assert!(BACKOFF_MAX < Duration::from_secs(1));
        assert_eq!(
            [0, 1, 2, u32::MAX].map(|failures| dial_timeout(failures).as_secs()),
            [1, 2, 3, 5]
        );
    }
}
