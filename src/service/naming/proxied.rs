//! Keeps the instances behind a proxy while it restarts (`RNACOS_NAMING_KEEP_LOST`).
//!
//! Otherwise the subscribers that reconnect first would get empty lists for healthy applications. [`ProxyFailureDetector`] makes the
//! decisions, and the registry replaces a kept instance as soon as its client registers or deregisters it on any node.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::ServiceRegistry;
use crate::service::base::shared::Shared;
use crate::service::peer_queries::{PeerQuerier, PeerQuery};
use domain::model::Subnet;
use domain::overload::ProxyFailureDetector;
use engine::clock;
use engine::discovery::Discovery;

/// Interval at which expired instances are removed.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The naming clients that are connected through a configured proxy.
#[derive(Debug)]
pub struct ProxiedClients {
    networks: Vec<Subnet>,
    /// Detects proxy failures. Never locked while the registry lock is held.
    proxies: Mutex<ProxyFailureDetector>,
    discovery: Arc<Discovery>,
    others: PeerQuerier,
}

impl ProxiedClients {
    /// Creates the tracker with no clients.
    pub fn new(shared: &Shared, registry: &ServiceRegistry) -> ProxiedClients {
        ProxiedClients {
            networks: registry.settings.keep_lost.clone(),
            proxies: Mutex::default(),
            discovery: Arc::clone(&registry.discovery),
            others: shared.others.clone(),
        }
    }

    /// Counts a new client if its connection comes from a configured proxy. If so, [`ProxiedClients::ended`] must be called
    /// later.
    pub fn opened(&self, address: IpAddr) -> bool {
        let is_proxy = self.networks.iter().any(|network| network.contains(address));
        if is_proxy {
            self.proxies().opened(address);
        }
        is_proxy
    }

    /// Records that a connection from a proxy has closed. `lost` is its ID if its instances must be kept.
    pub fn ended(&self, proxy: IpAddr, lost: Option<&Arc<str>>) {
        if let Some(connection) = lost {
            self.discovery
                .update(|registry, now_ms| registry.hold(now_ms, connection));
        }
        self.proxies().ended(proxy, lost.cloned());
    }

    /// Removes expired instances. Runs until its task is cancelled, or returns immediately if no proxy is configured.
    pub async fn run(&self) {
        while !self.networks.is_empty() {
            let before = clock::now();
            tokio::time::sleep(CHECK_INTERVAL).await;
            let over = self.proxies().advance(clock::now() - before);
            self.release(&over);
        }
    }

    /// Number of instances that this node keeps because their proxy has failed.
    pub(in crate::service) fn kept_count(&self) -> usize {
        let kept: Vec<_> = self.proxies().kept().cloned().collect();
        self.count(&kept)
    }

    /// The proxies that have failed within the last minute.
    pub(in crate::service) fn failed_proxies(&self) -> Vec<IpAddr> {
        self.proxies().failed().collect()
    }

    /// Removes the kept instances of all connected nodes. Returns their number.
    pub async fn drop_kept_cluster_wide(&self) -> usize {
        let here = self.drop_kept_locally();
        let others = self
            .others
            .query_connected::<usize>(&PeerQuery::DropKept {})
            .await;
        here + others.into_iter().sum::<usize>()
    }

    pub(in crate::service) fn drop_kept_locally(&self) -> usize {
        let kept = self.proxies().release_all();
        let count = self.count(&kept);
        self.release(&kept);
        count
    }

    fn count(&self, connections: &[Arc<str>]) -> usize {
        let each = |id: &Arc<str>| {
            self.discovery
                .with_registry(|registry, _| registry.instance_count_of_connection(id))
        };
        connections.iter().map(each).sum()
    }

    fn release(&self, connections: &[Arc<str>]) {
        for id in connections {
            while self
                .discovery
                .update(|registry, now_ms| registry.release_some(now_ms, id))
            {}
        }
    }

    fn proxies(&self) -> MutexGuard<'_, ProxyFailureDetector> {
        self.proxies.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
