//! Load tests for any Nacos-compatible server, and shared components of all black-box test harnesses.
//!
//! This crate uses no code of the server, only the wire types of `proto`. It starts a server with environment
//! variables, sends requests over HTTP/1.1 and gRPC, and measures the process through `/proc`. `jepsen` and the tests
//! of the binary use the same parts.
//!
//! - [`http`]: a client with one request in flight per connection and reused buffers. For every failure it reports
//!   whether the request may have been executed;
//! - [`grpc`]: a client that registers like an SDK, based on h2; [`frames`]: HTTP/2 and gRPC byte by byte;
//! - [`child_process`]: child processes that always exit with their parent, their logs and readiness; [`node`]: the
//!   settings of a server or a cluster;
//! - [`ports`]: free pairs of HTTP and gRPC ports; [`procfs`]: CPU time, memory and written bytes of a process;
//! - [`config_generator`]: keys and contents that can be checked without being stored;
//! - [`stored_configs`]: publishes a given list of configs;
//! - [`metrics`]: metrics of a server;
//! - [`fanout`]: time until listeners are notified; [`idle_connections`]: many idle connections;
//! - [`mcp_polling`]: many clients that poll for MCP servers;
//! - [`logins`]: the cost of token validation; [`login_storm`]: many applications that log in simultaneously;
//! - [`capacity`]: memory and bytes sent at maximum scale; [`app_simulation`]: many applications over a working day;
//! - [`follow`]: the cost of syncing with another registry, and the lists that subscribers see during a migration;
//! - [`dns`]: the cost of a DNS query compared with a UDP echo;
//! - [`footprint`]: memory and disk space of a node with many configs;
//! - [`naming`]: instances, the time until subscribers are notified of them, and their costs;
//! - [`run`]: closed and open loops; [`results`]: their results as text and JSON;
//! - [`baseline_server`]: a minimal server as a lower bound of the costs; [`compared_servers`]: servers started from a
//!   description; [`compare`]: servers measured alternately; [`cluster`]: cost of a write per node, also with network
//!   delay ([`delay_proxy`]); [`growth`]: costs as the number of configs grows;
//! - [`report`]: measures and writes the published benchmarks.

pub mod app_simulation;
mod baseline_grpc;
mod baseline_push;
pub mod baseline_server;
pub mod capacity;
pub mod child_process;
pub mod cluster;
pub mod compare;
pub mod compared_servers;
pub mod config_generator;
pub mod cpu_quota;
pub mod delay_proxy;
pub mod dns;
pub mod doc_commands;
pub mod fanout;
pub mod fleet;
pub mod follow;
pub mod footprint;
pub mod frames;
pub mod growth;
pub mod grpc;
mod grpc_workload;
pub mod http;
pub mod idle_connections;
pub mod login_storm;
pub mod logins;
pub mod mcp_polling;
pub mod metrics;
pub mod naming;
pub mod node;
pub mod ports;
pub mod procfs;
pub mod report;
pub mod results;
pub mod run;
pub mod statistics;
pub mod stored_configs;
pub mod traffic;
pub mod workload;

use std::sync::{Mutex, MutexGuard, PoisonError};

#[cfg(test)]
use watchdog as _;

/// Locks a mutex. A poisoned lock is ignored: a panic ends the run in any case.
fn lock_ignoring_poison<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
