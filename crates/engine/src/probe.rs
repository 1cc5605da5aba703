//! Health checks of persistent instances (nacos-protocol.md, "Services over HTTP").
//!
//! ```text
//!   applier ─────replicated state changes─────▶ ProbeSchedule (due times and results)
//!                                                │ due              ▲ result
//!                                                ▼                  │
//!                       AddressGuard (is the address allowed?) ─▶ Prober (TCP, HTTP)
//!                                                │
//!                                                └─ changes of health, in batches ─▶ the log
//! ```
//!
//! The nodes that can write to the log divide the services among them. Any user who may register instances chooses
//! the addresses, and could thereby make this node send requests into the internal network. Checks are therefore
//! disabled unless an operator enables them. They never contact this machine or link-local addresses
//! ([`AddressGuard`]), follow no redirects and read only one line of a response. A node runs at most 64 checks
//! concurrently.
//!
//! This module does not know which node is responsible or how the log is written (the caller provides both), nor which
//! health status clients see.

mod address_guard;
mod prober;
mod runner;
mod schedule;

pub use address_guard::AddressGuard;
pub use prober::Prober;
pub use runner::{
    AllowedChecks, CONCURRENT_CHECKS_MAX, ExemptionCallback, HealthChangeCallback, ProbeRunner,
    ProbeRunnerParams,
};
pub use schedule::{CheckFailure, InstanceKey, LastCheck, Probe, ProbeResult, ProbeSchedule};

#[cfg(test)]
mod tests;
