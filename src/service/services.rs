//! All topics together, as adapters get them.

use std::sync::Arc;

use super::metrics::Metrics;
use super::node::ThisNode;
use super::{
    access, ai, backup, clients, cluster, config, dns, follow, imports, locks, namespace, naming, proposals,
    webhooks,
};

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
    pub cluster: Arc<cluster::Cluster>,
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
    pub proposals: Arc<proposals::Proposals>,
}

/// The ways to move from another registry.
#[derive(Debug)]
pub struct Migration {
    /// Another registry that this cluster follows.
    pub follow: Arc<follow::Follow>,
    /// The parts that the follower reads and writes.
    pub follower: Arc<follow::FollowerParts>,
    /// Imports that this node carries out by itself.
    pub imports: imports::Jobs,
    /// Writes what an import brings.
    pub importer: Arc<imports::Importer>,
}

/// Service discovery.
#[derive(Debug)]
pub struct Naming {
    /// Names of services in DNS; `None` if this node has no DNS port.
    pub dns: Option<dns::Dns>,
    /// Why instances fail.
    pub health: naming::health::HealthReports,
    /// Instances behind proxies.
    pub proxied: Arc<naming::proxied::Proxied>,
    /// Services and their instances.
    pub registry: Arc<naming::ServiceRegistry>,
    /// Clients of the registry.
    pub subscribers: Arc<naming::subscribers::Subscribers>,
}

/// What operators need to keep a node running.
#[derive(Debug)]
pub struct Operation {
    /// Backups of this node.
    pub backups: Arc<backup::Backups>,
    /// Counters of requests.
    pub metrics: Arc<Metrics>,
    /// Systems that are notified of changes.
    pub webhooks: Arc<webhooks::Webhooks>,
}
