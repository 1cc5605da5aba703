//! All limits of the peer protocol and the transport, with their units and what happens when they are reached.

use std::time::Duration;

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;

/// Peer protocol version of this binary.
pub const PEER_PROTOCOL_VERSION: u32 = 1;
/// Oldest protocol version that this binary supports. See [`PEER_PROTOCOL_VERSION`].
pub const PEER_PROTOCOL_VERSION_MIN: u32 = 1;

/// Maximum size of a handshake frame. A larger frame closes the connection.
pub(super) const HANDSHAKE_BYTES_MAX: usize = 4 * KIB;
/// Handshake timeout, after which the connection is closed.
pub(super) const PEER_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum length of a member's `host:port`.
pub(super) const ADDRESS_BYTES_MAX: usize = 512;

/// Maximum size of a message frame (header and payload). The sender drops and logs a larger message; a receiver
/// closes the stream.
pub const FRAME_BYTES_MAX: usize = 16 * MIB;
/// Maximum total size of the forwarded proposals in one message. Larger batches are split into several messages.
pub(super) const FORWARD_BYTES_MAX: usize = 4 * MIB;
/// Number of bytes that a peer connection dequeues and sends at a time. A single larger message is sent alone.
pub(super) const SEND_BATCH_BYTES_MAX: usize = 128 * KIB;
/// Maximum number of messages taken from a send queue at a time, so that its lock is held only briefly.
pub(super) const SEND_BATCH_MESSAGES_MAX: usize = 4096;

/// Maximum size of the queue of control messages (heartbeats, votes) for one peer. When a queue is full, the message is
/// dropped and the raft core is notified.
pub(super) const CONTROL_QUEUE_BYTES: usize = 8 * MIB;
/// Maximum size of the queue of log messages for one peer: twice the raft core's append window (`inflight_bytes_max`).
pub(super) const LOG_QUEUE_BYTES: usize = 64 * MIB;
/// Maximum size of the queue of snapshot chunks for one peer: several times the raft core's window of snapshot chunks.
pub(super) const SNAPSHOT_QUEUE_BYTES: usize = 16 * MIB;

/// Maximum size of a frame on a bidirectional peer stream (link). The sender rejects a larger frame; a receiver
/// closes the link.
pub const LINK_FRAME_BYTES_MAX: usize = 64 * MIB;
/// Maximum size of the send queue of a Distro replication stream: the largest frame plus headroom. When it is full,
/// sending fails and the registry reopens the stream.
pub(super) const DISTRO_QUEUE_BYTES: usize = 96 * MIB;
/// Maximum size of the send queue of a peer stream for forwarded requests. When it is full, sending fails and the
/// node executes the request locally.
pub(super) const FORWARD_QUEUE_BYTES: usize = 8 * MIB;

/// Maximum size of a unary peer request.
pub(super) const CALL_BYTES_MAX: usize = MIB;
/// Maximum size of the response to a unary peer request. A larger response is treated as no response.
/// It fits the largest config, with an escape character before each byte.
pub const CALL_REPLY_BYTES_MAX: usize = 21 * MIB;
/// Server-side timeout for a unary peer request. The caller may time out earlier.
pub(super) const PEER_CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Total timeout for name resolution, connecting and the handshake. A healthy node responds within milliseconds, and an
/// unreachable one must be retried at least once per second. After failures, only connecting keeps this limit.
pub(super) const DIAL_TIMEOUT: Duration = Duration::from_millis(1_000);
/// Initial backoff after a failed connection attempt; doubles up to [`BACKOFF_MAX`].
pub(super) const BACKOFF_MIN: Duration = Duration::from_millis(50);
/// Maximum interval between the starts of two connection attempts, including jitter.
pub(super) const BACKOFF_MAX: Duration = Duration::from_millis(900);
/// Minimum time between two reports of lost messages to the raft core while a peer is unreachable.
pub(super) const MESSAGE_LOSS_REPORT_INTERVAL: Duration = Duration::from_millis(100);

/// Ping interval on each connection for control messages (heartbeats, votes). Pings detect a peer that disappeared
/// without closing its connections.
pub(super) const PING_INTERVAL: Duration = Duration::from_millis(500);
/// Time after which the response to a ping is overdue. The connections to the peer then count as stalled, and the writes
/// that wait meanwhile are not forwarded to it again.
pub(super) const PING_OVERDUE: Duration = Duration::from_millis(400);
/// Ping interval on Distro and request forwarding streams. The heartbeat connection to the same peer usually
/// detects a failure first.
pub(super) const LINK_PING_INTERVAL: Duration = Duration::from_secs(2);
/// Ping timeout, after which all connections to the peer are re-established. Otherwise they would wait for TCP to
/// retransmit after a partition heals, which can take minutes.
pub(super) const PING_TIMEOUT: Duration = Duration::from_millis(2_000);
/// Ping timeout on a Distro stream, where the response may be queued behind a full HTTP/2 window of data. The
/// heartbeat connection to the peer usually detects a failure earlier.
pub(super) const DISTRO_PING_TIMEOUT: Duration = Duration::from_millis(5_000);
/// A connection fails when sent data remains unacknowledged for this long (TCP_USER_TIMEOUT).
pub(super) const UNACKED_DATA_TIMEOUT: Duration = Duration::from_secs(3);
/// Idle timeout of a peer connection that is opened on demand.
pub(super) const ON_DEMAND_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Time during which queued messages are still sent to a member that has left the cluster.
pub(super) const REMOVED_MEMBER_DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

/// Maximum number of non-member nodes to which this node sends raft responses. At the limit, the least recently seen
/// node is evicted.
pub(super) const NON_MEMBER_PEERS_MAX: usize = 64;
/// Maximum number of remembered boot records (the latest process of each node), including those of removed nodes. Above
/// it, the least recently seen one is evicted.
pub(super) const BOOT_RECORDS_MAX: usize = 1024;
/// Maximum number of remote addresses or peers whose failures are logged separately, each once per minute. All
/// others share one log line.
pub(super) const FAILURE_LOG_SOURCES_MAX: usize = 1024;
/// Minimum interval between failure log lines for one source. See [`FAILURE_LOG_SOURCES_MAX`].
pub(super) const FAILURE_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// HTTP/2 flow-control window of an authenticated connection and of each of its streams. The receiver delivers messages
/// without waiting, so the window only has to cover the round trip.
pub const HTTP2_WINDOW_BYTES: u32 = 8 << 20;
/// Maximum number of bytes that HTTP/2 may buffer before writing them to the socket.
pub(super) const SEND_BUFFER_BYTES: usize = 512 * KIB;
