//! Runs a node: the Raft event loop, peer connections, the service registry and push notifications, with the sockets,
//! TLS and logging that they need. This crate does not interpret client requests or read settings.
//! docs/internals/architecture.md describes the modules and their allowed dependencies.

pub mod atomic_file;
pub mod backup;
pub mod blocking;
pub mod capacity;
pub mod clock;
pub mod cluster;
pub mod connection_counts;
pub mod consensus;
mod counted_mutex;
pub mod discovery;
pub mod dns_zone;
pub mod error;
pub mod listener;
pub mod local_command;
pub mod local_node;
pub mod metrics;
pub mod open_files;
pub mod platform;
pub mod priority_tasks;
pub mod probe;
pub mod push;
pub mod secret_keys;
pub mod shared_json;
pub mod shutdown;
pub mod telemetry;
pub mod terminal;
pub mod tls;
pub mod waiting_client;

#[cfg(test)]
use watchdog as _;
