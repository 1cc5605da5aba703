//! Starts, controls and measures server processes, for the Cargo tests, `jepsen` and `loadtest`.
//!
//! This crate uses no code of the server, only the wire types of `proto`. It therefore works with any version of
//! rnacos, and with other Nacos-compatible servers.
//!
//! | To | Use |
//! |---|---|
//! | run a process that always exits with its parent | [`child_process`]; with limited CPU, [`cpu_quota`] |
//! | configure and start a node or a cluster | [`node`], [`ports`], [`readiness`] |
//! | send a request, and know whether a failed one may have been executed | [`http`] |
//! | connect like an SDK | [`grpc`]; byte by byte, [`frames`] |
//! | generate data that can be checked without being stored | [`config_generator`], [`instances`] |
//! | generate load, and verify the responses | [`load`] |
//! | measure a server | [`metrics`], [`procfs`] |
//! | test that the documented commands parse | [`doc_commands`] |

pub mod child_process;
pub mod config_generator;
pub mod cpu_quota;
pub mod doc_commands;
pub mod frames;
pub mod grpc;
pub mod http;
pub mod instances;
pub mod load;
pub mod metrics;
pub mod node;
pub mod ports;
pub mod procfs;
pub mod readiness;

#[cfg(test)]
use watchdog as _;
