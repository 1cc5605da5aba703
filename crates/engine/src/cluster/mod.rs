//! Communication between nodes: the peer protocol, its server side and its transport.
//!
//! ```text
//!                      this node                                   another node
//!   consensus --send--> Transport -> Peer -> Lane (queue, task) ==== HTTP/2 ====> grpc::listener
//!                          ^                  control, log, bulk                      |
//!                          | called, guests                                        Door -> Visit
//!                       PeerService <-- messages, calls, sightings -------------------+
//! ```
//!
//! - [`Door`]: the server side. It parses no request on a connection until the caller has proved that it has the
//!   cluster token (`handshake`).
//! - [`Transport`]: sends raft messages without blocking. Its queues are bounded; it drops excess messages and reports
//!   this to the core, which resends them. Each class of messages has its own connection, so that a heartbeat never
//!   waits behind a snapshot.
//! - `wire`: the encoding of raft messages. Log entries are transferred as the records that their leader created.
//! - [`Links`]: bidirectional streams between members, for data that does not go through the log.
//! - [`Starts`]: detects processes that run on a copy of a node's data directory.
//! - [`PeerClient`]: calls from non-members (joining nodes, `rnacos cluster …`).
//! - [`PeerService`]: handles messages and calls of peers. This module knows neither the rules of raft nor the state
//!   machine; it only converts and transfers messages.
//!
//! docs/peer-protocol.md specifies the protocol, its limits and what it does *not* protect against. The limits are
//! defined in `limits`.

#![cfg_attr(
    not(test),
    deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)
)]

mod calls;
mod client;
mod dial;
mod divergence;
mod door;
mod failures;
mod handshake;
mod identity;
mod known;
mod lane;
mod limits;
mod link;
mod peer;
mod peer_stream;
mod queue;
mod refused;
mod replica_state;
mod service;
mod starts;
mod stream;
mod token;
mod transport;
mod wire;

pub use self::client::{CallError, PeerClient};
pub use self::identity::{Identity, Kind, Local, PeerIdentity, Target};
pub use calls::{
    Call, CallDecodeError, CallRefused, CallReply, MembershipChange, Presence, StatusReport, WhyRefused,
};
pub use dial::{Credentials, DialError};
pub use divergence::Divergence;
pub use door::{Door, DoorCounts, Exchange, IsLocal, Standing, Visit, is_loopback};
pub use failures::Failures;
pub use handshake::HandshakeError;
pub use lane::Class;
pub use limits::{
    ANSWER_BYTES_MAX, FRAME_BYTES_MAX, LINK_FRAME_BYTES_MAX, VERSION, VERSION_MIN, WINDOW_BYTES,
};
pub use link::{FrameRefused, Link, LinkCounts, LinkId, LinkKind, LinkService, LinkView, Links, Malformed};
pub use peer::{LaneView, PeerView};
pub use refused::Refused;
pub use replica_state::ReplicaState;
pub use service::{BoxFuture, PeerService};
pub use starts::{Start, Starts, warning};
pub use token::ClusterToken;
pub use transport::Transport;
pub use wire::{DecodeError, EncodeError, decode, encode, weight_bytes};

#[cfg(test)]
mod tests;
