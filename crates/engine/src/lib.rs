//! What runs below the use cases: the node loop, links between nodes, the registry, notifications, and what they share,
//! such as settings, logs and TLS. Nothing here knows a request of a client. docs/architecture.md describes the modules
//! and which of them may use which others.

pub mod addresses;
pub mod backup;
pub mod capacity;
pub mod clock;
pub mod cluster;
pub mod consensus;
pub mod discovery;
pub mod error;
pub mod listener;
pub mod local_command;
pub mod metrics;
pub mod open_files;
pub mod platform;
pub mod probe;
pub mod push;
pub mod settings;
pub mod shared_json;
pub mod shutdown;
pub mod telemetry;
pub mod terminal;
pub mod tls;
pub mod urgent;
pub mod zone;

#[cfg(test)]
use watchdog as _;
