//! Use cases of the server, independent of protocols.
//!
//! Adapters (`http`, `grpc`) parse requests and render answers; everything in between is here, by topic. Each topic is a
//! part of [`Services`] with its own fields. Requests and answers are plain values. [`Caller`] identifies the client.

pub mod access;
pub mod ai;
pub mod backup;
pub mod bugs;
pub mod clients;
pub mod cluster;
pub mod config;
pub mod follow;
pub mod fuzzy;
pub mod imports;
pub mod locks;
pub mod log;
pub mod metrics;
pub mod namespace;
pub mod naming;
pub mod neighbours;
pub mod node;
pub mod proposals;
pub mod questions;
pub mod search;
mod status;
pub mod webhooks;

use std::sync::Arc;

use cluster::readiness::Readiness;
use domain::state::{Outcome, ReadError, Reader};
use engine::error::Error;
use engine::shutdown::Shutdown;
use log::ReplicatedLog;
use metrics::Metrics;
use node::ThisNode;
use questions::OtherNodes;

/// The client that makes a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Caller {
    /// Name of the user; empty without a login.
    pub user: String,
    /// Address of the client, as reported by itself or by a proxy.
    pub ip: String,
}

/// The interface for adapters. There is one per server, shared by all connections. Its own methods are those that need
/// several parts.
#[derive(Debug)]
pub struct Services {
    /// Users, permissions and the audit log.
    pub access: Arc<access::Access>,
    /// MCP servers, agents, prompts and skills.
    pub ai: ai::AiRegistry,
    /// Clients that are connected to this node.
    pub clients: Arc<clients::Clients>,
    /// Members, and what they know of each other.
    pub cluster: cluster::Cluster,
    /// Configs, and who listens to them.
    pub configs: Arc<config::Configs>,
    /// Distributed locks.
    pub locks: locks::Locks,
    /// Imports, and following another registry.
    pub migration: Migration,
    /// Namespaces.
    pub namespaces: namespace::Namespaces,
    /// Services, their instances and their subscribers.
    pub naming: Naming,
    /// This node, as clients and other nodes see it.
    pub node: Arc<ThisNode>,
    /// Backups, metrics and webhooks.
    pub operation: Operation,
    /// Changes of configs that others look at first.
    pub proposals: proposals::Proposals,
}

/// The ways to move from another registry.
#[derive(Debug)]
pub struct Migration {
    /// Another registry that this cluster follows.
    pub follow: follow::Follow,
    /// Imports that this node carries out by itself.
    pub imports: imports::Jobs,
}

/// Service discovery.
#[derive(Debug)]
pub struct Naming {
    /// Why instances fail.
    pub health: naming::health::HealthReports,
    /// Services and their instances.
    pub registry: Arc<naming::ServiceRegistry>,
    /// Clients of the registry.
    pub subscribers: Arc<naming::subscribers::Subscribers>,
}

/// What operators need to keep a node running.
#[derive(Debug)]
pub struct Operation {
    /// Backups of this node.
    pub backups: backup::Backups,
    /// Counters of requests.
    pub metrics: Arc<Metrics>,
    /// Systems that are notified of changes.
    pub webhooks: webhooks::Webhooks,
}

/// What most parts of the services need.
#[derive(Clone, Debug)]
pub struct Shared {
    /// For writes and linearizable reads.
    pub log: ReplicatedLog,
    /// For local reads.
    pub state: Arc<Reader>,
    /// Names and addresses of this node.
    pub node: Arc<ThisNode>,
    /// For questions to other nodes.
    pub others: OtherNodes,
    /// Counters of requests.
    pub metrics: Arc<Metrics>,
    /// Whether data of the log may be shown.
    pub readiness: Arc<Readiness>,
    /// Signalled when clients must leave; waiting requests are then answered at once.
    pub stopping: Shutdown,
}

/// The error for an outcome that the command cannot have.
fn unexpected(outcome: Outcome) -> Error {
    match outcome {
        Outcome::Unknown => Error::from(engine::consensus::ProposeError::Unknown),
        Outcome::ApprovalMissing => Error::NeedsApproval,
        Outcome::Refused(refused) => Error::Internal(refused.to_string()),
        other => Error::Internal(format!("unexpected outcome {other:?}")),
    }
}

/// The error for tables that cannot be read.
fn unreadable(error: ReadError) -> Error {
    match error {
        ReadError::Reloading => Error::Unavailable(error.to_string()),
        other => Error::Internal(other.to_string()),
    }
}
