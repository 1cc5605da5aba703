//! The gRPC port, used by SDKs and by other nodes.
//!
//! ```text
//!  TCP -> listener -> connection_task (one per connection, HTTP/2)
//!                        |- /rnacos.cluster.Peer/*            -> cluster::PeerServer
//!                        `- session (one per connection)
//!                             |- /Request/request             -> dispatch -> handlers -> service
//!                             `- /BiRequestStream/...         -> stream -> connection::Connections
//!                                                                            ^ push, liveness
//! ```
//!
//! - [`engine::listener`]: accepts and limits connections. `connection_task` is the task of one connection, and
//!   `connection_handle` is the part of its state that other tasks can access.
//! - `session`: a client's connection and its unary requests. Clients rely on the order of its checks.
//! - `stream`: a client's bidirectional stream, for its registration, pushes and acknowledgements.
//! - [`connection`]: registered clients, and the state that handlers keep for each.
//! - [`push`], `message_queue`: pushes and their acknowledgements. A push to a client that does not read fails as
//!   *busy* instead of blocking.
//! - `frame`: encoded messages, which share the buffer of a large instance list or config between clients.
//! - [`dispatch`]: the table of request types. `handlers` contains its entries.
//! - `admission`: delays requests under pressure or when limits apply.
//! - `redirect`: asks clients to switch to another node. `config_metrics` queries their cached configs.
//! - `liveness`: finds clients that are unresponsive or have stopped reading. `service::readiness` decides when
//!   clients are served at all.
//! - `permissions`: withholds pushes after the client has lost the permission for them.
//!
//! Except for `handlers`, which call services, this module must not know what a config or a service is.

#![cfg_attr(
    not(test),
    deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)
)]

mod admission;
mod body;
mod config_metrics;
pub mod connection;
pub mod dispatch;
mod evacuation;
mod frame;
mod gateway;
mod guard;
mod handlers;
mod liveness;
mod message_queue;
pub mod push;
mod push_permissions;
mod redirect;
mod redo;
mod session;
mod stream;
mod unsupported_ai_requests;
mod write_call;

pub use connection::{Client, ClientSetup, Connections};
pub use gateway::{Gateway, new_metrics};
pub use push::PushError;

#[cfg(test)]
use watchdog as _;

#[cfg(test)]
mod tests;
