//! Keeps the instances behind a proxy while it restarts (`RNACOS_NAMING_KEEP_LOST`).
//!
//! Otherwise the subscribers that reconnect first would get empty lists for healthy applications. [`Proxies`] makes the
//! decisions, and the registry replaces a kept instance as soon as its client registers or deregisters it on any node.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::ServiceRegistry;
use crate::service::questions::{OtherNodes, Question};
use crate::service::shared::Shared;
use domain::model::Subnet;
use domain::overload::Proxies;
use engine::clock;
use engine::discovery::Discovery;

/// Interval at which expired instances are removed.
const CHECK_EVERY: Duration = Duration::from_millis(100);

/// The naming clients that are connected through a configured proxy.
#[derive(Debug)]
pub struct Proxied {
    networks: Vec<Subnet>,
    /// Never locked under the lock of the registry.
    proxies: Mutex<Proxies>,
    discovery: Arc<Discovery>,
    others: OtherNodes,
}

impl Proxied {
    /// Creates the tracker with no clients.
    pub fn new(shared: &Shared, registry: &ServiceRegistry) -> Proxied {
        Proxied {
            networks: registry.settings.keep_lost.clone(),
            proxies: Mutex::default(),
            discovery: Arc::clone(&registry.discovery),
            others: shared.others.clone(),
        }
    }

    /// Counts a new client if its connection comes from a configured proxy. If so, [`Proxied::ended`] must be called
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
            tokio::time::sleep(CHECK_EVERY).await;
            let over = self.proxies().advance(clock::now() - before);
            self.release(&over);
        }
    }

    /// Number of instances that this node keeps because their proxy has failed.
    pub(in crate::service) fn kept(&self) -> usize {
        let kept: Vec<_> = self.proxies().kept().cloned().collect();
        self.count(&kept)
    }

    /// The proxies that have failed within the last minute.
    pub(in crate::service) fn failed(&self) -> Vec<IpAddr> {
        self.proxies().failed().collect()
    }

    /// Removes the kept instances of all connected nodes. Returns their number.
    pub async fn drop_everywhere(&self) -> usize {
        let here = self.drop_here();
        let others = self.others.ask_connected::<usize>(&Question::DropKept {}).await;
        here + others.into_iter().sum::<usize>()
    }

    pub(in crate::service) fn drop_here(&self) -> usize {
        let kept = self.proxies().give_up();
        let count = self.count(&kept);
        self.release(&kept);
        count
    }

    fn count(&self, connections: &[Arc<str>]) -> usize {
        let each = |id: &Arc<str>| self.discovery.with_registry(|registry, _| registry.kept(id));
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

    fn proxies(&self) -> MutexGuard<'_, Proxies> {
        self.proxies.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
