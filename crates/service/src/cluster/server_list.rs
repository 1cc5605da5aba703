//! The addresses at which clients reach the members, for SDKs that fetch their server list from an `endpoint`.
//!
//! The list reflects membership, not health: a list that shrank during an election would move all SDKs to one node.
//! Each node reads its own address from its settings, and queries its peers for theirs. Peers also report the addresses
//! that they know of other members, so that a freshly started node can list a member that is down.

use std::collections::BTreeSet;
use std::time::Duration;

use parking_lot::Mutex;
use raft::Member;
use serde::{Deserialize, Serialize};

use super::Cluster;
use crate::peer_queries::PeerQuery;
use engine::clock;
use engine::error::{Error, Result};

/// Interval at which this node checks whether to query its peers for their client-facing addresses.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Interval at which peers are queried for their addresses while the cluster is stable. A node may have
/// restarted with a new address too quickly for the restart to be noticed.
const QUERY_INTERVAL: Duration = Duration::from_secs(30);
/// How long the address query is retried for a newly connected member, which may still be starting.
const RETRY_PERIOD: Duration = Duration::from_secs(5);

/// The client-facing addresses known to this node.
#[derive(Debug)]
pub struct ServerList {
    /// `host:port` of this node; `None` if it is not configured, in which case no server list is served.
    local_address: Option<String>,
    /// Addresses of the other members, at most one per member.
    peer_addresses: Mutex<Vec<ClientAddress>>,
}

/// The client-facing address that a member has reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ClientAddress {
    node: u64,
    /// Incarnation of the member. Needed because a new node may reuse the ID of a removed one.
    incarnation: u64,
    /// The member's client-facing `host:port`; `None` if it has none.
    address: Option<String>,
}

impl ClientAddress {
    fn belongs_to_member(&self, member: &Member) -> bool {
        (self.node, self.incarnation) == (member.id.0, member.incarnation.0)
    }
}

impl ServerList {
    /// Creates the server list. `local_address` is the configured client-facing address of this node.
    pub fn new(local_address: Option<String>) -> ServerList {
        ServerList {
            local_address,
            peer_addresses: Mutex::default(),
        }
    }

    /// Merges the addresses that a member has reported. Its own address replaces the known one; addresses of
    /// other members only fill gaps.
    fn merge_response(&self, from: &Member, response: Vec<ClientAddress>, others: &[Member]) {
        let mut known = self.peer_addresses.lock();
        known.retain(|old| others.iter().any(|member| old.belongs_to_member(member)));
        for new in response {
            let Some(member) = others.iter().find(|member| new.belongs_to_member(member)) else {
                continue;
            };
            match known.iter_mut().find(|old| old.belongs_to_member(member)) {
                Some(old) if new.belongs_to_member(from) => *old = new,
                Some(_) => {}
                None => known.push(new),
            }
        }
    }
}

impl Cluster {
    /// `host:port` of each member whose address is known, sorted by ID. `None` if this node has no client-facing
    /// address.
    ///
    /// # Errors
    /// The addresses of a majority are not known. SDKs then keep their list.
    pub fn server_list(&self) -> Result<Option<Vec<String>>> {
        if self.server_list.local_address.is_none() {
            return Ok(None);
        }
        let known = self.client_addresses();
        let status = self.log.consensus().status();
        let members = &status.raft.configuration.members;
        let address_of = |member| {
            known
                .iter()
                .find(|one| one.belongs_to_member(member))?
                .address
                .clone()
        };
        let addresses: Vec<String> = members.values().filter_map(address_of).collect();
        if addresses.len() * 2 <= members.len() {
            return Err(Error::Unavailable(
                "the client addresses of most nodes are unknown: start each node with RNACOS_CLIENT_ADDR set"
                    .to_owned(),
            ));
        }
        Ok(Some(addresses))
    }

    /// The client-facing addresses of this node and of the peers whose address is known.
    pub(crate) fn client_addresses(&self) -> Vec<ClientAddress> {
        let status = self.log.consensus().status();
        let mut known = self.server_list.peer_addresses.lock().clone();
        known.push(ClientAddress {
            node: status.identity.id.0,
            incarnation: status.identity.incarnation.0,
            address: self.server_list.local_address.clone(),
        });
        known
    }

    /// Queries members for their addresses when they connect, and periodically. Runs until its task is cancelled.
    pub async fn poll_client_addresses(&self) {
        if self.server_list.local_address.is_none() {
            return;
        }
        let mut connected = BTreeSet::new();
        let mut waited_for = BTreeSet::new();
        let mut changed_at = clock::now();
        let mut asks_all_at = clock::now();
        loop {
            let status = self.log.consensus().status();
            let members = status.raft.configuration.members.values();
            let others: Vec<Member> = members
                .filter(|member| member.id != status.identity.id)
                .cloned()
                .collect();
            let mut living = self.peers.connected_member_ids();
            living.retain(|id| others.iter().any(|member| member.id.0 == *id));
            let now = clock::now();
            if living != connected {
                connected = living;
                changed_at = now;
                asks_all_at = now;
            }
            if asks_all_at <= now {
                waited_for = connected.clone();
                asks_all_at = now + QUERY_INTERVAL;
            } else if changed_at + RETRY_PERIOD <= now {
                waited_for.clear();
            }
            if !waited_for.is_empty() {
                let is_asked = |member: &Member| waited_for.contains(&member.id.0);
                let responses = self
                    .peers
                    .query_selected(&PeerQuery::ClientAddresses {}, is_asked)
                    .await;
                for (member, response) in responses {
                    if let Some(response) = response {
                        waited_for.remove(&member.id.0);
                        self.server_list.merge_response(&member, response, &others);
                    }
                }
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
}
