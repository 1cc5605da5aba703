//! Communication between nodes: the peer protocol, its server side and its transport.
//!
//! ```text
//!                      this node                                   another node
//!   consensus --send--> Transport -> Peer -> Lane (queue, task) ==== HTTP/2 ====> listener
//!                          ^                  control, log, bulk                      |
//!                          | inbound peers                                          PeerServer -> InboundConnection
//!                       PeerService <-- messages, calls, peer events -----------------+
//! ```
//!
//! - [`PeerServer`]: the server side. It parses no request on a connection until the caller has proved that it has the
//!   cluster token (`handshake`).
//! - [`Transport`]: sends raft messages without blocking. Its queues are bounded; it drops excess messages and reports
//!   this to the raft core, which resends them. Each class of messages has its own connection, so that a heartbeat
//!   never waits behind a snapshot.
//! - `wire`: the encoding of raft messages. Log entries are transferred as the WAL records that their leader encoded.
//! - [`Links`]: bidirectional streams between members, for data that does not go through the log.
//! - [`KnownBoots`]: detects processes that run on a copy of a node's data directory.
//! - [`PeerClient`]: calls from non-members (joining nodes, `rnacos cluster …`).
//! - [`PeerService`]: handles messages and calls of peers. This module knows neither the rules of raft nor the state
//!   machine; it only converts and transfers messages.
//!
//! docs/internals/peer-protocol.md specifies the protocol, its limits and what it does *not* protect against. The
//! limits are defined in `limits`.

#![cfg_attr(
    not(test),
    deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)
)]

mod calls;
mod client;
mod clone_detection;
mod dial;
mod divergence;
mod flow_control;
mod handshake;
mod identity;
mod lane;
mod late_forwards;
mod limits;
mod link;
mod log_limiter;
mod peer;
mod peer_handler;
mod peer_stream;
mod queue;
mod rejection;
mod replica_state;
mod resolver;
mod server;
#[cfg(any(debug_assertions, feature = "simulation"))]
pub mod simulation;
mod token;
mod transport;
mod wire;

pub use self::client::{CallError, PeerClient};
pub use self::identity::{CallerKind, ExpectedPeer, Identity, LocalIdentity, PeerIdentity};
pub use calls::{
    Call, CallDecodeError, CallRejection, CallRejectionReason, CallReply, MembershipChange, NodeDescription,
    StatusReport,
};
pub use clone_detection::{BootRecord, KnownBoots, boot_conflict_warning};
pub use dial::{Credentials, DialError};
pub use divergence::Divergence;
pub use handshake::HandshakeError;
pub use lane::MessageClass;
pub use limits::{
    CALL_REPLY_BYTES_MAX, FRAME_BYTES_MAX, HTTP2_WINDOW_BYTES, LINK_FRAME_BYTES_MAX, PEER_PROTOCOL_VERSION,
    PEER_PROTOCOL_VERSION_MIN,
};
pub use link::{
    FrameRejected, Link, LinkCounts, LinkId, LinkKind, LinkService, LinkStatus, Links, MalformedFrame,
};
pub use log_limiter::FailureLogLimiter;
pub use peer::{LaneStatus, PeerConnectionStatus};
pub use peer_handler::{BoxFuture, PeerService};
pub use rejection::HandshakeRejection;
pub use replica_state::ReplicaState;
pub use server::{
    InboundConnection, LocalAddressCheck, PeerAuthState, PeerRequestExchange, PeerServer, PeerServerCounters,
    is_loopback,
};
pub use token::ClusterToken;
pub use transport::Transport;
pub use wire::{DecodeError, EncodeError, decode, encode, estimated_size_bytes};

#[cfg(test)]
mod tests;
