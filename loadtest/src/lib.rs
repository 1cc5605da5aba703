//! Load tests for any Nacos-compatible server.
//!
//! This crate uses no code of the server, only the wire types of `proto`. With [`harness`], it starts a server with
//! environment variables, sends requests over HTTP/1.1 and gRPC, and measures the process through `/proc`. Each
//! subcommand is named after its module, and `run` calls [`harness::load::run`].
//!
//! - [`fanout`]: time until listeners are notified; [`idle_connections`]: many idle connections;
//! - [`mcp_polling`]: many clients that poll for MCP servers; [`ai_versions`]: entries with many versions;
//! - [`authentication`]: the cost of token validation; [`login_storm`]: many applications that log in simultaneously;
//! - [`capacity`]: memory and bytes sent at maximum scale; [`app_simulation`]: many applications over a working day;
//! - [`follow`]: the cost of syncing with another registry, and the lists that subscribers see during a migration;
//! - [`inheritance`]: the cost of inherited configs and services compared with own ones;
//! - [`dns`]: the cost of a DNS query compared with a UDP echo;
//! - [`footprint`]: memory and disk space of a node with many configs;
//! - [`naming`]: instances, the time until subscribers are notified of them, and their costs;
//! - [`baseline_server`]: a minimal server as a lower bound of the costs; [`compared_servers`]: servers started from a
//!   description; [`compare`]: servers measured alternately; [`cluster`]: cost of a write per node, also with network
//!   delay ([`delay_proxy`]); [`growth`]: costs as the number of configs grows;
//! - [`features`]: each list, search, bulk operation and command at two sizes;
//! - [`report`]: measures and writes the published benchmarks.

pub mod ai_versions;
pub mod app_simulation;
pub mod authentication;
mod baseline_grpc;
mod baseline_push;
pub mod baseline_server;
pub mod capacity;
pub mod cluster;
pub mod compare;
pub mod compared_servers;
pub mod delay_proxy;
pub mod dns;
pub mod fanout;
pub mod features;
pub mod fleet;
pub mod follow;
pub mod footprint;
pub mod growth;
pub mod idle_connections;
pub mod inheritance;
pub mod login_storm;
pub mod mcp_polling;
pub mod naming;
pub mod report;
pub mod statistics;
pub mod traffic;

use std::sync::{Mutex, MutexGuard, PoisonError};

#[cfg(test)]
use watchdog as _;

/// Locks a mutex. A poisoned lock is ignored: a panic ends the run in any case.
fn lock_ignoring_poison<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
