//! The data that all nodes replicate, and the rules for changing it: configs, services, namespaces, users and locks.
//!
//! This crate uses no clock, runtime or socket, so tests can run entire histories almost instantly. The runtime parts
//! are in the crate `engine`. docs/internals/architecture.md describes the modules and their allowed dependencies.

pub mod access;
pub mod ai;
pub mod api;
pub mod application_data;
pub mod archive;
pub mod config;
pub mod distro;
pub mod follow;
pub mod injected_bugs;
pub mod kinds;
pub mod lock;
pub mod model;
pub mod namespace;
pub mod naming;
pub mod overload;
pub mod proposal;
pub mod secret;
pub mod state;
pub mod syntax;
pub mod test_timers;

#[cfg(test)]
use watchdog as _;
