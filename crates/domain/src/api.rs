//! The parameters and responses of rnacos's own routes that the command line uses. The server uses the same types, so a
//! renamed field fails the build.
//!
//! The command line also talks to nodes of the previous release, so a new field needs `#[serde(default)]`. The routes
//! of Nacos have no types here, because Nacos, r-nacos and their versions each respond differently.

pub mod access;
pub mod ai;
pub mod audit;
pub mod clients;
pub mod configs;
pub mod links;
pub mod listeners;
pub mod parameters;
pub mod promotion;
pub mod proposals;
pub mod releases;
pub mod secrets;
pub mod services;
pub mod sync;
pub mod webhooks;
