//! Runs the service registry of this node.
//!
//! [`domain::naming`] (the registry) and [`domain::distro`] (its replication) are pure logic without clock or I/O. This
//! module supplies the time, a lock and the connections to peers.
//!
//! ```text
//!   http, grpc ──▶ service::naming ──writes, queries──▶ Discovery ◀──── links to peers (replication, forwarded writes)
//!                                                          │ one mutex: registry, replication, cache of answers
//!                                                          ├─ every 100 ms: timers and messages to peers that are due
//!                                                          └─ events ──▶ push
//! ```
//!
//! **The lock is shared by all clients, so nothing may wait while holding it.** A single operation takes microseconds.
//! Work on many items releases the lock every few milliseconds. An answer to a query is rendered without the lock
//! (`reading`) and then cached for all readers (`answers`).
//!
//! **Writes.** A write over gRPC is executed on the node that the client is connected to. A write over HTTP
//! ([`InstanceOperation`]) is forwarded to the node that is responsible for the service (`forward`). If that node does
//! not answer within two seconds, this node executes the write itself. If both have executed it, their records say the
//! same. The responsible node refuses a write that arrives later or after a newer one (`network`), so a delayed
//! registration cannot undo a deregistration.
//!
//! This module does not know the parameters of requests (`service`, `http`, `grpc`), who subscribes to what (`push`),
//! or which of several records of an instance is valid (`naming`).

mod answers;
pub mod forward;
mod last_known;
mod network;
mod node;
mod reading;
mod reserve;
mod rows;
mod wide;
pub mod wire;

pub use answers::{CACHE_MS, Form, instance_id};
pub use forward::{InstanceOperation, OperationKind, OperationResult};
pub use network::LinkEnd;
pub use node::{Discovery, DiscoveryParts, Figures, HangUp, OnEvents, Readiness, Rows};
pub use wide::WIDE_BYTES;

#[cfg(test)]
mod tests;
