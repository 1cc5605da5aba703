//! Clients of this node: which are connected over gRPC, and which cause the most load. Operators can list, move and
//! rate-limit them. The adapter exposes the connections through [`ClientConnections`], so that other adapters can list
//! them as well.

pub mod admission;
pub mod expensive_reads;
pub mod limits;
pub mod load_monitor;
pub mod processes;
mod recent_disconnects;
pub mod request_stats;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::admission::Admission;
use self::expensive_reads::ExpensiveReadLimiter;
use self::limits::ClientRateLimits;
use self::processes::ClientProcess;
use self::recent_disconnects::RecentDisconnects;
use self::request_stats::ClientRequestStats;
use super::base::dependencies::SharedDependencies;
use super::base::injected_bugs;
use super::base::node::ThisNode;
use super::base::replicated_log::ReplicatedLog;
use super::metrics::Metrics;
pub use super::peer_queries::ClientMetricsRequest;
use super::peer_queries::{PeerQuerier, PeerQuery};
use engine::cluster::BoxFuture;
use engine::error::{Error, Result};
use engine::shared_json::JsonStringCache;
use engine::shutdown::Shutdown;

/// Maximum number of clients that a node lists.
const LISTED_CLIENTS_PER_NODE_MAX: usize = 1_000;
/// Maximum number of clients that a peer returns for a process list, to bound the size of its response.
const PROCESS_LIST_CLIENTS_MAX: usize = 10_000;

/// A connected client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConnectedClient {
    /// Connection ID: `<epochMillis>_<remoteIp>_<remotePort>`.
    pub id: String,
    /// The address that the client reports.
    pub client_ip: String,
    /// Remote address of the connection.
    pub remote: std::net::SocketAddr,
    /// Name and version of the SDK, for example `Nacos-Java-Client:v2.5.1`.
    pub version: String,
    /// Name of the application; may be empty.
    pub app_name: String,
    /// The namespace exactly as the client sent it.
    pub namespace: String,
    /// Labels sent by the client.
    pub labels: Vec<(String, String)>,
    /// Connection time, as Unix time in milliseconds.
    pub registered_ms: i64,
    /// Time of the last message, as Unix time in milliseconds.
    pub heard_ms: i64,
}

impl ConnectedClient {
    /// Whether the address, application, version or ID contains `part`, ignoring case.
    fn matches(&self, part: &str) -> bool {
        let texts = [&self.client_ip, &self.app_name, &self.version, &self.id];
        let part = part.to_lowercase();
        part.is_empty() || texts.iter().any(|text| text.to_lowercase().contains(&part))
    }
}

/// A node to which clients are redirected: its address and HTTP port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RedirectTarget {
    /// The target node's IP address. Clients follow the redirect only if it is in their own server list.
    pub ip: String,
    /// The main (HTTP) port of the node.
    pub port: u16,
}

impl RedirectTarget {
    /// Parses `ip:port`.
    fn parse(text: &str) -> Option<RedirectTarget> {
        let (ip, port) = text.rsplit_once(':')?;
        let ip = ip.trim_start_matches('[').trim_end_matches(']');
        let ip: IpAddr = ip.parse().ok()?;
        Some(RedirectTarget {
            ip: ip.to_string(),
            port: port.parse().ok()?,
        })
    }
}

/// Access to the client connections, implemented by the gRPC adapter.
pub trait ClientConnections: Debug + Send + Sync {
    /// Number of connected clients.
    fn count(&self) -> usize;

    /// Queries the clients at an address for their metrics and returns them by name. Clients that do not respond in
    /// time are omitted.
    fn metrics<'a>(&'a self, asked: &'a ClientMetricsRequest) -> BoxFuture<'a, BTreeMap<String, Value>>;

    /// All connected clients.
    fn list(&self) -> Vec<ConnectedClient>;

    /// The clients for which `is_wanted` returns true. It receives the connection ID and the address that the client
    /// reports.
    fn list_matching(&self, is_wanted: &dyn Fn(&str, &str) -> bool) -> Vec<ConnectedClient>;

    /// Asks a client to connect to another node. Returns false if there is no client with this ID.
    fn redirect_one(&self, id: &str, to: Option<&RedirectTarget>) -> bool;

    /// Asks all clients beyond the first `keep` to connect to another node, a few at a time. Returns their number.
    fn redirect_excess(&self, keep: usize, to: Option<&RedirectTarget>) -> usize;
}

/// The clients of this node, and queries for the clients of its peers.
#[derive(Debug)]
pub struct Clients {
    node: Arc<ThisNode>,
    peers: PeerQuerier,
    log: ReplicatedLog,
    metrics: Arc<Metrics>,
    /// Runs client work that must outlive the connection.
    pub tasks: Shutdown,
    /// The client connections, set by the gRPC adapter.
    connected: OnceLock<Arc<dyn ClientConnections>>,
    /// Counts the requests of each client.
    pub request_stats: Arc<ClientRequestStats>,
    /// Admission control, which throttles the requests of some clients.
    pub admission: Arc<Admission>,
    /// The rate limits that operators have set.
    pub limits: ClientRateLimits,
    /// Limits the concurrency and memory of searches, exports and downloads.
    pub expensive_reads: Arc<ExpensiveReadLimiter>,
    /// Recently closed connections.
    pub recent_disconnects: RecentDisconnects,
    /// Large configs that clients are reading, encoded once and shared.
    pub large_contents: JsonStringCache,
}

impl Clients {
    /// Creates the service with no clients.
    pub fn new(shared: &SharedDependencies) -> Clients {
        let request_stats = Arc::new(ClientRequestStats::new(shared.node.started));
        let counts = Arc::default();
        let admission = Arc::new(Admission::new(Arc::clone(&request_stats), Arc::clone(&counts)));
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Clients {
            log: shared.log.clone(),
            metrics: Arc::clone(&shared.metrics),
            tasks: shared.stopping.clone(),
            limits: ClientRateLimits::new(shared, Arc::clone(&admission)),
            expensive_reads: Arc::new(ExpensiveReadLimiter::new(processors, counts)),
            admission,
            node: Arc::clone(&shared.node),
            peers: shared.peers.clone(),
            connected: OnceLock::new(),
            request_stats,
            recent_disconnects: RecentDisconnects::default(),
            large_contents: JsonStringCache::default(),
        }
    }

    /// Registers the protocol adapter that owns the client connections. Only the first call has an effect.
    pub fn set_protocol_adapter(&self, clients: Arc<dyn ClientConnections>) {
        // Only one adapter is supported; later calls are ignored.
        let _first = self.connected.set(clients);
    }

    /// All clients connected to this node over gRPC.
    pub fn list(&self) -> Vec<ConnectedClient> {
        self.connected
            .get()
            .map_or_else(Vec::new, |clients| clients.list())
    }

    /// The clients of this node for which `is_wanted` returns true. It receives the connection ID and the address that
    /// the client reports.
    pub(super) fn list_filtered(&self, is_wanted: &dyn Fn(&str, &str) -> bool) -> Vec<ConnectedClient> {
        let connected = self.connected.get();
        connected.map_or_else(Vec::new, |clients| clients.list_matching(is_wanted))
    }

    /// Up to `max` clients of this node whose address, application, version or ID contains `part`, sorted by address.
    pub(super) fn find_matching(&self, part: &str, max: usize) -> Vec<ConnectedClient> {
        let mut found = self.list();
        found.retain(|client| client.matches(part));
        found.sort_by(|one, other| (&one.client_ip, &one.id).cmp(&(&other.client_ip, &other.id)));
        found.truncate(max);
        found
    }

    /// Clients of all nodes whose address, application, version or ID contains `part`, each with its node ID. At most
    /// 1,000 per node. Also returns the nodes that did not respond.
    pub async fn cluster_clients(&self, part: &str) -> (Vec<(u64, ConnectedClient)>, Vec<u64>) {
        self.merge_peer_clients(
            self.find_matching(part, LISTED_CLIENTS_PER_NODE_MAX),
            part,
            LISTED_CLIENTS_PER_NODE_MAX,
        )
        .await
    }

    /// Client processes on all nodes with a connection that matches `part`, sorted by address. Also returns the nodes
    /// that did not respond.
    pub async fn processes(&self, part: &str) -> (Vec<ClientProcess>, Vec<u64>) {
        let (clients, silent) = self
            .merge_peer_clients(self.list(), "", PROCESS_LIST_CLIENTS_MAX)
            .await;
        let mut found = processes::group_for_listing(clients);
        found.retain(|process| process.connections.iter().any(|(_, client)| client.matches(part)));
        (found, silent)
    }

    /// Adds the clients of the other nodes to those of this one.
    async fn merge_peer_clients(
        &self,
        own: Vec<ConnectedClient>,
        part: &str,
        max: usize,
    ) -> (Vec<(u64, ConnectedClient)>, Vec<u64>) {
        let here = self.node.id();
        let mut all: Vec<_> = own.into_iter().map(|client| (here, client)).collect();
        let mut silent = Vec::new();
        let question = PeerQuery::Clients {
            part: part.to_owned(),
            most: max,
        };
        for (member, clients) in self.peers.query::<Vec<ConnectedClient>>(&question).await {
            match clients {
                Some(clients) => all.extend(clients.into_iter().map(|client| (member.id.0, client))),
                None => silent.push(member.id.0),
            }
        }
        (all, silent)
    }

    /// Number of clients connected to this node over gRPC.
    pub fn count(&self) -> usize {
        self.connected.get().map_or(0, |clients| clients.count())
    }

    /// Metrics reported by the clients of this node that have this address.
    pub async fn local_metrics(&self, asked: &ClientMetricsRequest) -> BTreeMap<String, Value> {
        let Some(clients) = self.connected.get() else {
            return BTreeMap::new();
        };
        let mut found = clients.metrics(asked).await;
        injected_bugs::inject_client_metrics_bug(&mut found);
        found
    }

    /// Metrics reported by the clients at an address, on all nodes. The flag is false if a node did not respond.
    pub async fn metrics(&self, asked: ClientMetricsRequest) -> (BTreeMap<String, Value>, bool) {
        let question = PeerQuery::ClientMetrics(asked.clone());
        let (here, others) = tokio::join!(
            self.local_metrics(&asked),
            self.peers.query::<BTreeMap<String, Value>>(&question),
        );
        let is_complete = others.iter().all(|(_, response)| response.is_some());
        let others = others.into_iter().filter_map(|(_, response)| response);
        let mut all: BTreeMap<_, _> = others.flatten().collect();
        all.extend(here);
        (all, is_complete)
    }

    /// Asks a client to connect to another node.
    ///
    /// # Errors
    /// There is no client with this ID, or `to` is not an address.
    pub fn redirect_client(&self, id: &str, to: Option<&str>) -> Result<()> {
        let to = parse_redirect_target(to)?;
        let clients = self.connected.get();
        if clients.is_some_and(|clients| clients.redirect_one(id, to.as_ref())) {
            Ok(())
        } else {
            Err(Error::NotFound(format!("no client is connected with ID {id}")))
        }
    }

    /// Asks all clients beyond the first `keep` to connect to another node. Returns their number.
    ///
    /// # Errors
    /// `to` is not an address.
    pub fn redirect_excess_clients(&self, keep: usize, to: Option<&str>) -> Result<usize> {
        let to = parse_redirect_target(to)?;
        let clients = self.connected.get();
        Ok(clients.map_or(0, |clients| clients.redirect_excess(keep, to.as_ref())))
    }
}

/// True for an `ip:port` that clients can be redirected to.
pub(super) fn is_redirect_address(text: &str) -> bool {
    RedirectTarget::parse(text).is_some()
}

fn parse_redirect_target(text: Option<&str>) -> Result<Option<RedirectTarget>> {
    let Some(text) = text.filter(|text| !text.is_empty()) else {
        return Ok(None);
    };
    let destination = RedirectTarget::parse(text);
    destination
        .map(Some)
        .ok_or_else(|| Error::Invalid(format!("invalid redirectAddress {text:?}: expected ip:port")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn destination_requires_address_and_port() {
        let parse = |text| RedirectTarget::parse(text).map(|to| (to.ip, to.port));
        assert_eq!(parse("10.0.0.1:8848"), Some(("10.0.0.1".to_owned(), 8848)));
        assert_eq!(parse("[::1]:1"), Some(("::1".to_owned(), 1)));
        for wrong in ["10.0.0.1", "host:8848", ":1", "10.0.0.1:99999", ""] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
