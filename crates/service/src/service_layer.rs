//! The complete service layer, as passed to the HTTP and gRPC adapters.

use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;

use bytes::Bytes;
use domain::model::NamespaceId;
use engine::metrics::MetricsWriter;

use super::base::node::ThisNode;
use super::metrics::Metrics;
use super::{
    access, ai, backup, clients, cluster, config, dns, locks, namespace, naming, proposals, webhooks,
};

/// The service layer that the HTTP and gRPC adapters call. There is one per server, shared by all
/// connections. Its methods implement the use cases that span several services.
#[derive(Debug)]
pub struct Services {
    /// Users, permissions and the audit log.
    pub access: Arc<access::Access>,
    /// MCP servers, agents, prompts and skills.
    pub ai: ai::AiRegistry,
    /// Clients that are connected to this node.
    pub clients: Arc<clients::Clients>,
    /// Cluster members and their state.
    pub cluster: Arc<cluster::Cluster>,
    /// Configs and their listeners.
    pub configs: Arc<config::Configs>,
    /// Distributed locks.
    pub locks: locks::Locks,
    /// Imports, and sync with a remote registry.
    pub migration_hooks: Box<dyn MigrationHooks>,
    /// Namespace management.
    pub namespaces: namespace::Namespaces,
    /// Services, their instances and their subscribers.
    pub naming: NamingServices,
    /// This node, as clients and other nodes see it.
    pub node: Arc<ThisNode>,
    /// Backups, metrics and webhooks.
    pub operation: OperationalServices,
    /// Config changes that are reviewed before they are published.
    pub proposals: Arc<proposals::Proposals>,
}

/// The interface of imports and the registry sync for the metrics page and the peer queries. Both are in the crate
/// `rnacos_sync`, which depends on this one, so [`Services`] cannot name their types.
pub trait MigrationHooks: Any + Debug + Send + Sync {
    /// Adds the metrics of the registry sync.
    fn render_metrics(&self, page: &mut MetricsWriter);

    /// The response to the peer query for this node's import job.
    fn local_import_status(&self) -> Option<Bytes>;

    /// Cancels this node's import job, and returns the response to that peer query.
    fn cancel_local_import(&self) -> Option<Bytes>;
}

/// The components that implement service discovery.
#[derive(Debug)]
pub struct NamingServices {
    /// Resolves service names over DNS; `None` if this node has no DNS port.
    pub dns: Option<dns::DnsResolver>,
    /// Health details of instances.
    pub health: naming::health::HealthReports,
    /// Retains instances while the proxy in front of their clients restarts.
    pub proxied: Arc<naming::proxied_clients::ProxiedClients>,
    /// Services and their instances.
    pub registry: Arc<naming::ServiceRegistry>,
    /// Checks whether clients that closed a new connection have reconnected again.
    pub early_closes: Arc<naming::early_closes::EarlyCloses>,
    /// Naming clients and their subscriptions.
    pub subscribers: Arc<naming::subscribers::Subscribers>,
}

impl NamingServices {
    /// The namespaces that have services or have lost some, whether or not they were created. One may occur twice.
    pub fn namespaces_in_use(&self) -> Vec<NamespaceId> {
        let mut namespaces = self.registry.namespaces_with_services();
        namespaces.extend(self.subscribers.lost.namespaces());
        namespaces
    }
}

/// The backup, metrics and webhook services of a node.
#[derive(Debug)]
pub struct OperationalServices {
    /// Backups of this node.
    pub backups: Arc<backup::Backups>,
    /// Request counters.
    pub metrics: Arc<Metrics>,
    /// Webhooks, which notify external systems of changes.
    pub webhooks: Arc<webhooks::Webhooks>,
}
