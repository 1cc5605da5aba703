//! Load of the members, and the distribution of clients across them.

use raft::Member;
use serde::{Deserialize, Serialize};

use super::Cluster;
use crate::clients::is_redirect_address;
use crate::peer_queries::PeerQuery;
use domain::model::address;
use engine::error::{Error, Result};

/// Load of a node.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeLoad {
    /// `host:port` of the node's HTTP port, as clients reach it.
    pub address: String,
    /// Number of clients connected over gRPC.
    pub clients: usize,
    /// Load average of the machine over the last minute.
    pub load: f64,
    /// Load average relative to the number of CPUs, from 0 to 1.
    pub cpu: f64,
}

/// A member, as seen by the node that received the request.
#[derive(Clone, Debug, PartialEq)]
pub struct Node {
    /// ID of the node.
    pub id: u64,
    /// `host:port` of the HTTP port. If the member does not respond, it is derived from the peer port using the default
    /// offset.
    pub address: String,
    /// Load of the node; `None` if it does not respond.
    pub load: Option<NodeLoad>,
}

impl Node {
    /// Creates a test node with this number of clients; `None` for an unresponsive node.
    #[doc(hidden)]
    pub fn with_clients(id: u64, clients: Option<usize>) -> Node {
        Node {
            id,
            address: format!("10.0.0.{id}:8848"),
            load: clients.map(|clients| NodeLoad {
                clients,
                ..NodeLoad::default()
            }),
        }
    }
}

/// Default offset from the HTTP port to the peer port.
const PEER_PORT_OFFSET: u16 = 1_000;

impl Cluster {
    /// All members with their loads, sorted by ID.
    pub async fn nodes(&self) -> Vec<Node> {
        let mut nodes: Vec<_> = self
            .peers
            .query(&PeerQuery::Load {})
            .await
            .into_iter()
            .map(|(member, load): (_, Option<NodeLoad>)| Node {
                id: member.id.0,
                address: match &load {
                    Some(load) => load.address.clone(),
                    None => default_http_address(&member.address),
                },
                load,
            })
            .collect();
        nodes.push(Node {
            id: self.log.consensus().status().identity.id.0,
            address: self.node.address(),
            load: Some(self.local_load()),
        });
        nodes.sort_by_key(|node| node.id);
        nodes
    }

    /// `host:port` of the HTTP port of a member. If the member does not respond, its HTTP port is derived from its peer
    /// port. Returns the address of this node if the member has been removed from the cluster.
    pub async fn member_http_address(&self, id: u64) -> String {
        if id == self.node.id() {
            return self.node.address();
        }
        let asked = self
            .peers
            .query_selected::<NodeLoad>(&PeerQuery::Load {}, |member| member.id.0 == id)
            .await;
        match asked.into_iter().next() {
            Some((_, Some(load))) => load.address,
            Some((member, None)) => default_http_address(&member.address),
            None => self.node.address(),
        }
    }

    /// Rebalances clients. A node whose client count exceeds the average by more than `factor` redirects the excess to
    /// one node with few clients. The clients reconnect within seconds, and [`Cluster::nodes`] then shows the result.
    /// Returns false if a node could not be reached.
    pub async fn balance_clients(&self, factor: f64) -> bool {
        let nodes = self.nodes().await;
        let mut done = nodes.iter().all(|node| node.load.is_some());
        let moves = plan_client_redirects(&nodes, factor);
        let here = self.log.consensus().status().identity.id.0;
        for RedirectInstruction { from, to, keep } in moves {
            // Clients accept an IP address as the redirect target, but not a host name.
            let to = is_redirect_address(&to).then_some(to);
            if from == here {
                done &= self.clients.redirect_excess_clients(keep, to.as_deref()).is_ok();
                continue;
            }
            let question = PeerQuery::KeepClients { keep, to };
            let asked = self.peers.query_one::<usize>(from, &question).await;
            done &= asked.is_some();
        }
        done
    }

    /// Transfers leadership to the member with this address, given with either its peer port or its HTTP port.
    ///
    /// # Errors
    /// Same as [`Cluster::transfer_leadership`].
    pub async fn transfer_leadership_to_address(&self, address: &str) -> Result<()> {
        let status = self.log.consensus().status();
        let members = &status.raft.configuration.members;
        let is_meant = |member: &&Member| {
            address::same_host_and_port(&member.address, address)
                || address::same_host_and_port(&default_http_address(&member.address), address)
        };
        let member = members.values().find(is_meant).ok_or_else(|| {
            let addresses: Vec<_> = members.values().map(|member| member.address.as_str()).collect();
            Error::Invalid(format!(
                "member {address} not found; members: {}",
                addresses.join(", ")
            ))
        })?;
        self.transfer_leadership(member.id.0).await
    }

    pub(crate) fn local_load(&self) -> NodeLoad {
        let machine = engine::metrics::process::machine_load();
        NodeLoad {
            address: self.node.address(),
            clients: self.clients.count(),
            load: machine.load,
            cpu: machine.load_ratio,
        }
    }
}

/// An instruction to send clients from one node to another.
#[derive(Clone, Debug, PartialEq, Eq)]
struct RedirectInstruction {
    /// ID of the node with too many clients.
    from: u64,
    /// Address of a node with few clients.
    to: String,
    /// Number of clients that stay connected to the source node.
    keep: usize,
}

/// Calculates which clients to move, by the method of the Java server: the node with the most clients sends its excess
/// to the one with the fewest, the second to the second fewest, and so on.
fn plan_client_redirects(nodes: &[Node], factor: f64) -> Vec<RedirectInstruction> {
    let mut loads: Vec<_> = nodes
        .iter()
        .filter_map(|node| Some((node.load.as_ref()?.clients, node)))
        .collect();
    loads.sort_by_key(|(clients, node)| (*clients, node.id));
    let total: usize = loads.iter().map(|(clients, _)| clients).sum();
    let average = total.checked_div(loads.len()).unwrap_or_default() as f64;
    let max = (average * (1.0 + factor)) as usize;
    let least = (average * (1.0 - factor)) as usize;
    let full = loads.iter().rev().filter(|(clients, _)| *clients > max);
    let empty = loads.iter().filter(|(clients, _)| *clients < least);
    full.zip(empty)
        .map(|((_, full), (_, empty))| RedirectInstruction {
            from: full.id,
            to: empty.address.clone(),
            keep: max,
        })
        .collect()
}

fn default_http_address(peer: &str) -> String {
    let parts = peer
        .rsplit_once(':')
        .and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
    match parts {
        Some((host, port)) => format!("{host}:{}", port.saturating_sub(PEER_PORT_OFFSET)),
        None => peer.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_move_from_most_to_least_loaded_node() {
        let found = |counts: &[Option<usize>], factor| {
            let nodes: Vec<_> = (1..)
                .zip(counts)
                .map(|(id, clients)| Node::with_clients(id, *clients))
                .collect();
            let moves = plan_client_redirects(&nodes, factor);
            moves
                .into_iter()
                .map(|RedirectInstruction { from, to, keep }| (from, to, keep))
                .collect::<Vec<_>>()
        };
        let to = |id| format!("10.0.0.{id}:8848");
        assert_eq!(
            found(&[Some(100), Some(20), Some(0)], 0.1),
            [(1, to(3), 44)],
            "40 each, and nobody above 44"
        );
        assert_eq!(
            found(&[Some(10), Some(90), Some(0), Some(100)], 0.1),
            [(4, to(3), 55), (2, to(1), 55)]
        );
        assert_eq!(found(&[Some(41), Some(39), Some(40)], 0.1), []);
        assert_eq!(found(&[Some(100), None], 0.1), []);
        assert_eq!(found(&[], 0.1), []);
    }

    #[test]
    fn unresponsive_member_is_shown_at_default_address() {
        assert_eq!(default_http_address("10.0.0.1:9848"), "10.0.0.1:8848");
        assert_eq!(default_http_address("[::1]:9848"), "[::1]:8848");
        assert_eq!(default_http_address("nonsense"), "nonsense");
    }
}
