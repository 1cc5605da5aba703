//! Service subscribers, and lists of them for operators.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ServiceRegistry;
use super::lost_services::UnavailableServices;
use crate::base::dependencies::SharedDependencies;
use crate::clients::load_monitor::Backlog;
use crate::metrics::Metrics;
use crate::peer_queries::{PeerQuerier, PeerQuery};
use domain::model::ServiceKey;
use domain::naming::Filter;
use engine::clock;
use engine::error::{Error, Result};
use engine::metrics::PushStatistics;
use engine::push::{NamingPush, NamingWatcher, UdpPush};
use engine::shutdown::Shutdown;

/// A client that is notified of changes of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Subscriber {
    /// Address of the subscriber.
    pub ip: String,
    /// Port for notifications over UDP, or remote port of the gRPC connection.
    pub port: u16,
    /// Name and version of the SDK, for example `Nacos-Java-Client:v2.5.1`.
    pub agent: String,
    /// Name of the application; may be empty.
    pub app: String,
    /// Subscribed clusters, separated by commas; empty means all.
    pub clusters: String,
    /// The subscriber's ID in client lists.
    pub id: String,
    /// ID of the subscriber's namespace, if it inherits the service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub child_namespace: Option<String>,
}

impl Subscriber {
    /// ID of the namespace in which this client has subscribed to `service`.
    pub fn namespace_id(&self, service: &ServiceKey) -> String {
        self.child_namespace
            .clone()
            .unwrap_or_else(|| service.namespace_id().to_string())
    }

    /// Approximate size of the subscriber in a peer response, in bytes.
    fn estimated_size_bytes(&self) -> usize {
        let texts = [&self.ip, &self.agent, &self.app, &self.clusters, &self.id];
        let texts = texts.into_iter().chain(&self.child_namespace);
        100 + texts.map(String::len).sum::<usize>()
    }
}

/// Subscribers of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SubscriberList {
    /// Total number of subscribers.
    pub count: usize,
    /// The first subscribers in address order, up to the requested number.
    pub first: Vec<Subscriber>,
    /// True if `first` was truncated because of `RESPONSE_BYTES_MAX`.
    pub is_cut: bool,
}

impl SubscriberList {
    /// Returns one page of the subscriber list.
    ///
    /// # Errors
    /// The page extends beyond the number of subscribers that a node can return to a peer.
    pub fn page(&self, skip: usize, take: usize) -> Result<&[Subscriber]> {
        if self.is_cut {
            return Err(Error::Invalid(format!(
                "there are {} subscribers, but only the first {} MiB from each node can be listed: request an \
                 earlier page",
                self.count,
                RESPONSE_BYTES_MAX >> 20
            )));
        }
        let all = self.first.len();
        let first = skip.min(all);
        Ok(&self.first[first..first.saturating_add(take).min(all)])
    }
}

/// Maximum size of the subscriber list that a node returns for a service, in bytes. Pages beyond it are rejected. Also
/// limits the list of services that a node returns for a subscriber.
pub(super) const RESPONSE_BYTES_MAX: usize = 6 << 20;

/// The naming clients of this node, with their subscriptions and registrations.
#[derive(Debug)]
pub struct Subscribers {
    pub(super) registry: Arc<ServiceRegistry>,
    pub(super) peers: PeerQuerier,
    /// The services that clients subscribe to over gRPC.
    pub(crate) naming_push: Arc<NamingPush>,
    /// Clients that are notified of changes of services over UDP.
    pub(super) udp_push: Arc<UdpPush>,
    /// Services that have lost their last instance.
    pub lost: Arc<UnavailableServices>,
    pub(super) metrics: Arc<Metrics>,
    /// Shutdown signal, which cancels waiting requests.
    pub(super) stopping: Shutdown,
}

impl Subscribers {
    /// The work that waits for the push task and for replication.
    pub fn backlog(&self) -> Backlog {
        Backlog {
            push_age: self.naming_push.backlog_age(),
            unsent_changes: self.registry.discovery.unsent_changes(),
        }
    }

    /// Creates the subscriber service. `registry` must report its changes to `naming_push`, `udp_push` and `lost`.
    pub fn new(
        shared: &SharedDependencies,
        registry: Arc<ServiceRegistry>,
        naming_push: Arc<NamingPush>,
        udp_push: Arc<UdpPush>,
        lost: Arc<UnavailableServices>,
    ) -> Subscribers {
        Subscribers {
            registry,
            peers: shared.peers.clone(),
            naming_push,
            udp_push,
            lost,
            metrics: Arc::clone(&shared.metrics),
            stopping: shared.stopping.clone(),
        }
    }

    /// Subscribers of a service on all nodes: the total count, and up to `first` subscribers in address
    /// order.
    pub async fn cluster_subscribers(&self, service: &ServiceKey, first: usize) -> SubscriberList {
        let question = PeerQuery::Subscribers {
            namespace: service.namespace().to_owned(),
            group: service.group().to_owned(),
            service: service.name().to_owned(),
            first,
        };
        let mut all = self.local_subscribers(service, first);
        for (_, others) in self.peers.query::<SubscriberList>(&question).await {
            let others = others.unwrap_or_default();
            all.count += others.count;
            all.is_cut |= others.is_cut;
            all.first.extend(others.first);
        }
        all.first.sort();
        all.first.truncate(first);
        all
    }

    /// Number of subscribers of a service on this node, and up to `first` subscribers in address order.
    pub fn local_subscribers(&self, service: &ServiceKey, first: usize) -> SubscriberList {
        let mut all = self.sorted_local_subscribers(service);
        let count = all.len();
        all.truncate(first);
        let mut bytes = 0;
        let fit = all.iter().take_while(|one| {
            bytes += one.estimated_size_bytes();
            bytes <= RESPONSE_BYTES_MAX
        });
        let fit = fit.count();
        let is_cut = fit < all.len();
        all.truncate(fit);
        SubscriberList {
            count,
            first: all,
            is_cut,
        }
    }

    /// Subscribers of a service on this node, sorted by address. They include those that inherit it.
    pub fn sorted_local_subscribers(&self, service: &ServiceKey) -> Vec<Subscriber> {
        let mut all = Vec::new();
        for subscribed in self.subscribed_keys(service) {
            all.extend(self.subscribers_of_key(&subscribed, service));
        }
        all.sort();
        all
    }

    /// Number of subscribers of a service on this node, including those that inherit it.
    pub(super) fn local_subscriber_count(&self, service: &ServiceKey) -> usize {
        let mut count = 0;
        for subscribed in self.subscribed_keys(service) {
            count += self.grpc_subscribers(&subscribed, service).len();
            count += self.udp_push.service_subscribers(clock::now(), &subscribed).len();
        }
        count
    }

    /// The keys under which clients of this node may get a service: its own, and those in the descendants for which no
    /// nearer instance hides it.
    fn subscribed_keys(&self, service: &ServiceKey) -> Vec<ServiceKey> {
        let discovery = &self.registry.discovery;
        let mut keys = discovery.service_links().descendant_services(service);
        keys.retain(|key| self.naming_push.has_subscribers(key) || self.udp_push.has_subscribers(key));
        keys.retain(|key| {
            let consulted =
                discovery.with_registry(|registry, _| registry.consulted_services(key, &Filter::default()));
            consulted.contains(service)
        });
        keys.push(service.clone());
        keys
    }

    /// The gRPC clients that get `service` through a subscription to `subscribed`.
    fn grpc_subscribers(
        &self,
        subscribed: &ServiceKey,
        service: &ServiceKey,
    ) -> Vec<(Arc<NamingWatcher>, Arc<Filter>)> {
        let mut subscribers = self.naming_push.service_subscribers(subscribed);
        if subscribed != service {
            subscribers.retain(|(_, filter)| !filter.own_only);
        }
        subscribers
    }

    /// All clients that get `service` through a subscription to `subscribed`.
    fn subscribers_of_key(&self, subscribed: &ServiceKey, service: &ServiceKey) -> Vec<Subscriber> {
        let child_namespace = (subscribed != service).then(|| subscribed.namespace_id().to_string());
        let over_udp = self.udp_push.service_subscribers(clock::now(), subscribed);
        let over_udp = over_udp.into_iter().map(|(target, who)| Subscriber {
            ip: target.address.ip().to_string(),
            port: target.address.port(),
            agent: who.agent.into(),
            app: who.app.into(),
            clusters: target.clusters.into(),
            id: format!("{}#true", target.address),
            child_namespace: child_namespace.clone(),
        });
        let over_grpc = self.grpc_subscribers(subscribed, service);
        let over_grpc = over_grpc.into_iter().map(|(watcher, filter)| Subscriber {
            ip: watcher.client.ip.to_string(),
            port: watcher.client.port,
            agent: watcher.client.agent.to_string(),
            app: watcher.client.app.to_string(),
            clusters: filter.clusters.to_string(),
            id: watcher.client.id.to_string(),
            child_namespace: child_namespace.clone(),
        });
        over_udp.chain(over_grpc).collect()
    }

    /// Statistics of pushes over gRPC and UDP. With `reset`, the average and maximum times are reset.
    pub fn push_stats(&self, reset: bool) -> PushStatistics {
        self.naming_push.metrics.statistics(reset)
    }

    /// Number of subscriptions on this node.
    pub fn subscription_count(&self) -> usize {
        let (_clients, _services, watches) = self.naming_push.subscription_counts();
        self.udp_push.subscription_count() + watches
    }
}
