//! The socket addresses at which a peer with a host name may be reachable.
//!
//! DNS can be slow, unavailable or outdated. Lookups therefore run in the background, and their last result is kept. So
//! are the address of the last connection to the peer, and the address from which it last connected to this node.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

/// Maximum number of cached names. A cluster has at most 64 members. The cache is cleared when this is exceeded.
const NAMES_MAX: usize = 1_024;

/// Clones share the cache.
#[derive(Clone, Debug, Default)]
pub(super) struct PeerResolver(Arc<Mutex<HashMap<String, watch::Sender<KnownAddresses>>>>);

/// What is known about one `host:port`.
#[derive(Clone, Debug, Default)]
pub(super) struct KnownAddresses {
    /// The result of the last successful lookup.
    pub(super) resolved: Vec<SocketAddr>,
    /// The error of the last lookup.
    pub(super) error: Option<String>,
    pub(super) is_resolving: bool,
    connected: Option<SocketAddr>,
    /// Behind NAT, this leads to another node or to none.
    source: Option<SocketAddr>,
}

impl KnownAddresses {
    /// The addresses to try, in order. Those that DNS did not return are safe only if the handshake checks the identity
    /// of the peer.
    pub(super) fn candidates(&self, checks_identity: bool) -> impl Iterator<Item = SocketAddr> {
        let [connected, source] = [self.connected, self.source].map(|it| it.filter(|_| checks_identity));
        connected
            .into_iter()
            .chain(self.resolved.iter().copied())
            .chain(source)
    }
}

impl PeerResolver {
    /// Starts a lookup, unless one is running.
    pub(super) fn resolve(&self, address: &str) -> watch::Receiver<KnownAddresses> {
        let known = self.entry(address);
        let address = address.to_owned();
        let receiver = known.subscribe();
        if known.send_if_modified(|known| !std::mem::replace(&mut known.is_resolving, true)) {
            tokio::task::spawn_blocking(move || {
                let found = std::net::ToSocketAddrs::to_socket_addrs(&address);
                known.send_modify(|known| {
                    known.is_resolving = false;
                    known.error = found
                        .map(|found| known.resolved = found.collect())
                        .err()
                        .map(|it| it.to_string());
                });
            });
        }
        receiver
    }

    pub(super) fn record_connection(&self, address: &str, socket: SocketAddr) {
        self.entry(address)
            .send_modify(|known| known.connected = Some(socket));
    }

    /// Records that the node that advertises `address` has authenticated from `source`.
    pub(super) fn record_source(&self, address: &str, source: IpAddr) {
        if let Some(port) = address.rsplit_once(':').and_then(|(_, port)| port.parse().ok()) {
            let source = Some(SocketAddr::new(source.to_canonical(), port));
            self.entry(address)
                .send_if_modified(|known| std::mem::replace(&mut known.source, source) != source);
        }
    }

    fn entry(&self, address: &str) -> watch::Sender<KnownAddresses> {
        let mut names = self.0.lock();
        if names.len() >= NAMES_MAX && !names.contains_key(address) {
            names.clear();
        }
        names.entry(address.to_owned()).or_default().clone()
    }
}
