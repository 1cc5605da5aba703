//! Use cases of the server, independent of protocols.
//!
//! Adapters (`http`, `grpc`) parse requests and render responses; everything in between is here, by topic. Each topic
//! is a part of [`Services`] with its own fields. Requests and responses are plain values. [`Caller`] identifies the
//! client.
//!
//! Dependencies between topics are acyclic, as listed by `ALLOWED_DEPENDENCIES` in the project tests. A topic, and each of its
//! background tasks, receives only the parts that it needs. Only the topics that combine all others use [`Services`].

pub mod access;
pub mod activity;
pub mod ai;
pub mod backup;
mod bugs;
pub mod caller;
pub mod clients;
pub mod cluster;
pub mod config;
pub mod dependencies;
pub mod dns;
mod documents;
pub mod failure_log;
pub mod follow;
pub(crate) mod freshness;
pub mod fuzzy;
pub mod imports;
pub mod locks;
pub mod log;
pub mod metrics;
mod metrics_page;
pub mod namespace;
pub mod namespace_settings;
pub mod naming;
pub mod node;
mod outcome;
mod peer_handlers;
pub mod peer_queries;
pub mod proposals;
pub mod quota;
pub mod readiness;
pub mod release;
pub mod routing;
pub mod search;
mod services;
mod shared;
pub mod status;
pub mod syntax;
pub mod undo;
pub mod wall_clock;
pub mod webhooks;

pub use self::caller::Caller;
pub use self::services::{Migration, Naming, Operation, Services};
pub use self::shared::Shared;
