//! All limits of the peer protocol and the transport, with their units and what happens when they are reached.

use std::time::Duration;

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;

/// Protocol version of this binary, and the oldest version it supports.
pub const VERSION: u32 = 1;
/// See [`VERSION`].
pub const VERSION_MIN: u32 = 1;

/// Maximum size of a handshake frame. A larger one ends the connection.
pub(super) const HANDSHAKE_BYTES_MAX: usize = 4 * KIB;
/// Time limit for a handshake. The connection is closed after it.
pub(super) const HANDSHAKE_WITHIN: Duration = Duration::from_secs(5);
/// Maximum length of a member's `host:port`.
pub(super) const ADDRESS_BYTES_MAX: usize = 512;

/// Maximum size of a message's frame (head and tail). The sender drops and logs a larger message; a receiver ends the
/// stream.
pub const FRAME_BYTES_MAX: usize = 16 * MIB;
/// Maximum size of the forwarded proposals in one message. More are split into several messages.
pub(super) const FORWARD_BYTES_MAX: usize = 4 * MIB;
/// Bytes that a lane takes from its queue and sends at a time. A single larger message is sent alone.
pub(super) const CHUNK_BYTES: usize = 128 * KIB;
/// Messages taken from a queue at a time, so that its lock is held only briefly.
pub(super) const CHUNK_MESSAGES: usize = 4096;

/// Maximum size of a queue for one peer, by lane. A message beyond it is dropped, and the core is notified.
pub(super) const CONTROL_QUEUE_BYTES: usize = 8 * MIB;
/// Twice the core's window of appends (`inflight_bytes_max`).
pub(super) const LOG_QUEUE_BYTES: usize = 64 * MIB;
/// Several times the core's window of snapshot pieces.
pub(super) const BULK_QUEUE_BYTES: usize = 16 * MIB;

/// Maximum size of a link's frame. The sender refuses a larger one; a receiver ends the link.
pub const LINK_FRAME_BYTES_MAX: usize = 64 * MIB;
/// Maximum size of the queue of a record link: the largest frame and some more. When it is full, sending fails and the
/// caller reopens the link.
pub(super) const DISTRO_QUEUE_BYTES: usize = 96 * MIB;
/// Maximum size of the queue of a link for forwarded requests. When it is full, sending fails and the node carries out
/// the request itself.
pub(super) const FORWARD_QUEUE_BYTES: usize = 8 * MIB;

/// Maximum size of a call.
pub(super) const CALL_BYTES_MAX: usize = MIB;
/// Maximum size of the answer to a call. The answering node must stay below it; a larger answer is treated as missing.
pub const ANSWER_BYTES_MAX: usize = 8 * MIB;
/// Time limit for handling a call. The caller may give up earlier.
pub(super) const CALL_WITHIN: Duration = Duration::from_secs(30);

/// Time limit for resolving, connecting and the handshake together. A healthy node answers within milliseconds, and a
/// lost one must be tried at least once a second.
pub(super) const DIAL_WITHIN: Duration = Duration::from_millis(1_000);
/// Shortest pause after a failed attempt to connect; doubles up to [`BACKOFF_MAX`].
pub(super) const BACKOFF_MIN: Duration = Duration::from_millis(50);
/// Longest time from the start of one attempt to the next, including the random part.
pub(super) const BACKOFF_MAX: Duration = Duration::from_millis(900);
/// Minimum time between two reports of lost messages to the core while a peer is unreachable.
pub(super) const LOST_REPORT_EVERY: Duration = Duration::from_millis(100);

/// Interval of pings on each control lane, which detect a peer that vanished without closing its connections.
pub(super) const PING_EVERY: Duration = Duration::from_millis(500);
/// The same on links. Usually the control lane of the same peer notices first.
pub(super) const LINK_PING_EVERY: Duration = Duration::from_secs(2);
/// Time limit for the answer to a ping. After it all connections to the peer are made anew. Otherwise the connections
/// would wait for TCP to retransmit after a healed partition, which can take minutes.
pub(super) const PING_WITHIN: Duration = Duration::from_millis(2_000);
/// The same for a link with records, where the answer may wait behind a full window of data. Usually the peer's control
/// lane detects a failure earlier.
pub(super) const DISTRO_PING_WITHIN: Duration = Duration::from_millis(5_000);
/// A connection breaks when sent data are not acknowledged for this long (TCP_USER_TIMEOUT).
pub(super) const UNACKED_WITHIN: Duration = Duration::from_secs(3);
/// A lane that connects on demand is closed after this time without a message.
pub(super) const IDLE_LANE: Duration = Duration::from_secs(60);
/// Time during which queued messages are still sent to a member that has left the cluster.
pub(super) const LEAVE_WITHIN: Duration = Duration::from_secs(2);

/// Maximum number of callers outside the known membership that are answered. Beyond it, the one unseen for longest is
/// removed.
pub(super) const GUESTS_MAX: usize = 64;
/// Maximum number of remembered starts, including those of removed nodes. Beyond it, the one unseen for longest is
/// forgotten.
pub(super) const STARTS_MAX: usize = 1024;
/// Maximum number of sources whose failures are logged separately, each once a minute. All others share one line.
pub(super) const SOURCES_MAX: usize = 1024;
/// See [`SOURCES_MAX`].
pub(super) const LOG_EVERY: Duration = Duration::from_secs(60);

/// HTTP/2 flow-control window of an authenticated connection and of each of its streams. The receiver passes messages
/// on without waiting, so the window only has to cover the round trip.
pub const WINDOW_BYTES: u32 = 8 << 20;
/// Maximum number of bytes that HTTP/2 may hold before they reach the socket.
pub(super) const SEND_BUFFER_BYTES: usize = 512 * KIB;
