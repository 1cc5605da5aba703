//! Keeps the instances of clients behind a proxy registered while the proxy restarts (`RNACOS_NAMING_KEEP_LOST`).
//!
//! Otherwise the subscribers that reconnect first would get empty lists for healthy applications.
//! [`ProxyFailureDetector`] decides which instances to retain, and the registry replaces a retained instance as soon as
//! its client registers or deregisters it on any node.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::ServiceRegistry;
use crate::base::dependencies::SharedDependencies;
use crate::peer_queries::{PeerQuerier, PeerQuery};
use domain::model::Subnet;
use domain::overload::ProxyFailureDetector;
use engine::clock;
use engine::discovery::Discovery;

/// Interval at which instances retained after a proxy failure are checked for expiry.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum time to wait for the other nodes to confirm a proxy failure.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_millis(400);

/// The naming clients that are connected through a configured proxy.
#[derive(Debug)]
pub struct ProxiedClients {
    networks: Vec<Subnet>,
    /// Detects proxy failures. This lock is never acquired while the registry lock is held.
    proxies: Mutex<ProxyFailureDetector>,
    discovery: Arc<Discovery>,
    peers: PeerQuerier,
}

impl ProxiedClients {
    /// Creates the tracker for proxied clients, initially empty.
    pub fn new(shared: &SharedDependencies, registry: &ServiceRegistry) -> ProxiedClients {
        ProxiedClients {
            networks: registry.settings.keep_lost.clone(),
            proxies: Mutex::default(),
            discovery: Arc::clone(&registry.discovery),
            peers: shared.peers.clone(),
        }
    }

    /// Counts a new client and returns true if its connection comes from a configured proxy. In that case,
    /// [`ProxiedClients::on_connection_closed`] must be called later.
    pub fn on_connection_opened(&self, address: IpAddr) -> bool {
        let is_proxy = self.networks.iter().any(|network| network.contains(address));
        if is_proxy {
            self.proxies.lock().on_connection_opened(address);
        }
        is_proxy
    }

    /// Records that a connection from a proxy has closed. `lost` is the connection ID if the connection's instances
    /// must be retained.
    pub fn on_connection_closed(&self, proxy: IpAddr, lost: Option<&Arc<str>>) {
        if let Some(connection) = lost {
            self.discovery
                .update_registry(|registry, now_ms| registry.retain_connection_instances(now_ms, connection));
        }
        self.proxies.lock().on_connection_closed(proxy, lost.cloned());
    }

    /// Removes instances whose retention after a proxy failure has expired. Runs until its task is cancelled,
    /// or returns immediately if no proxy is configured.
    pub async fn run(&self) {
        while !self.networks.is_empty() {
            let before = clock::now();
            tokio::time::sleep(CHECK_INTERVAL).await;
            if self.proxies.lock().needs_confirmation() {
                self.confirm_failures_with_peers().await;
            }
            let mut over = self.proxies.lock().advance_time(clock::now() - before);
            over.retain(|id| {
                !self
                    .discovery
                    .update_registry(|registry, now_ms| registry.retain_if_reconnecting(now_ms, id))
            });
            self.release_instances(&over);
        }
    }

    async fn confirm_failures_with_peers(&self) {
        let responses = self
            .peers
            .query_connected::<Vec<IpAddr>>(&PeerQuery::FailedProxies {});
        // After a timeout, the next check asks again.
        let responses = tokio::time::timeout(CONFIRMATION_TIMEOUT, responses)
            .await
            .unwrap_or_default();
        for proxy in responses.into_iter().flatten() {
            self.proxies.lock().confirm_failure(proxy);
        }
    }

    /// Number of instances that this node keeps because their proxy has failed.
    pub(crate) fn retained_instance_count(&self) -> usize {
        let kept: Vec<_> = self.proxies.lock().retained_connections().cloned().collect();
        self.count_instances(&kept)
    }

    /// The proxies that have failed within the last minute.
    pub(crate) fn failed_proxies(&self) -> Vec<IpAddr> {
        self.proxies.lock().failed_proxies().collect()
    }

    /// Removes the instances retained after a proxy failure, on all connected nodes. Returns their number.
    pub async fn drop_retained_instances_cluster_wide(&self) -> usize {
        let here = self.drop_retained_instances_locally();
        let others = self.peers.query_connected::<usize>(&PeerQuery::DropKept {}).await;
        here + others.into_iter().sum::<usize>()
    }

    pub(crate) fn drop_retained_instances_locally(&self) -> usize {
        let kept = self.proxies.lock().release_retained_connections();
        let count = self.count_instances(&kept);
        self.release_instances(&kept);
        count
    }

    fn count_instances(&self, connections: &[Arc<str>]) -> usize {
        let each = |id: &Arc<str>| {
            self.discovery
                .with_registry(|registry, _| registry.instance_count_of_connection(id))
        };
        connections.iter().map(each).sum()
    }

    fn release_instances(&self, connections: &[Arc<str>]) {
        for id in connections {
            while self
                .discovery
                .update_registry(|registry, now_ms| registry.remove_retained_instance_batch(now_ms, id))
            {
            }
        }
    }
}
