//! The use cases that clients and operators request from a server, independent of protocols.
//!
//! Adapters (`http`, `grpc`) parse requests and render responses; everything in between is here, with one
//! module per feature. Each feature is a component of [`Services`] with its own fields. Requests and
//! responses are plain values. [`Caller`] identifies the client.
//!
//! Dependencies between features are acyclic, as listed in `tests/project/tidy/layers.txt`. A feature, and
//! each of its background tasks, receives only the components that it needs. Only the features that combine
//! all others use [`Services`].

pub mod access;
pub mod activity;
pub mod ai;
pub mod api_code;
pub mod backup;
pub mod base;
pub mod clients;
pub mod cluster;
pub mod config;
pub mod dns;
pub mod fuzzy;
pub mod locks;
pub mod metrics;
mod metrics_page;
pub mod namespace;
pub mod naming;
mod peer_handlers;
pub mod peer_queries;
pub mod proposals;
pub mod relayed_reads;
pub mod release;
pub mod search_pattern;
pub mod secret_resolver;
pub mod service_graph;
mod service_layer;
pub mod status;
pub mod syntax;
pub mod undo;
pub mod webhooks;

pub use self::base::caller::Caller;
pub use self::base::dependencies::SharedDependencies;
pub use self::service_layer::{MigrationHooks, NamingServices, OperationalServices, Services};

#[cfg(test)]
use watchdog as _;
