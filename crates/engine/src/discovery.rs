//! Runs the service registry of this node.
//!
//! [`domain::naming`] (the registry) and [`domain::distro`] (its replication) are pure logic without clock or I/O. This
//! module supplies the clock, a lock and the connections to peers.
//!
//! ```text
//!   http, grpc ──▶ service::naming ──writes, queries──▶ Discovery ◀──── links to peers (replication, forwarded writes)
//!                                                          │ one mutex: registry, replication, response cache
//!                                                          ├─ every 100 ms: timers and messages to peers that are due
//!                                                          └─ events ──▶ push
//! ```
//!
//! **The lock is shared by all clients, so no code may block while holding it.** A single operation takes microseconds.
//! Bulk work releases the lock every few milliseconds. The response to a query is rendered without the lock
//! (`responses`) and then cached for all readers (`response_cache`).
//!
//! **Writes.** A write over gRPC is executed on the node that the client is connected to. A write over HTTP
//! ([`InstanceOperation`]) is forwarded to the node that is responsible for the service (`forward`). If that node does
//! not respond within two seconds, this node executes the write locally. If both have executed it, their instance
//! records are equivalent. The responsible node rejects a write that arrives after that timeout or after a newer write
//! (`network`), so a delayed registration cannot undo a deregistration.
//!
//! This module does not handle request parameters (`service`, `http`, `grpc`), subscriptions (`push`), or the choice
//! among several records of an instance (`naming`).

pub mod forward;
mod network;
mod node;
mod oversized_services;
mod record_file;
mod rendering;
mod replicated_state_loader;
mod response_cache;
mod responses;
mod watermark;
pub mod wire;

pub use domain::distro::ExitEvidence;
pub use forward::{InstanceOperation, OperationKind, OperationResult};
pub use network::DiscoveryLinkService;
pub use node::{
    DisconnectClientsFn, Discovery, DiscoveryParams, DiscoveryStats, ReadNamingDataFn, Readiness,
    RegistryEventCallback,
};
pub use oversized_services::OVERSIZED_LIST_BYTES;
pub use rendering::{CLIENT_CACHE_TTL_MS, ResponseFormat, instance_id};
pub use response_cache::{RenderJob, ResponseLookup};

#[cfg(test)]
mod tests;
