//! Keeps nodes that list each other as members from becoming ready as separate clusters.
//!
//! This happens if a backup is restored on several nodes, or if a node has bootstrapped before it got its member list.
//! [`precedence`] selects the cluster that may become ready. A node that is already ready stays so, and only warns.

mod precedence;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use storage::ClusterId;

use self::precedence::Claim;
use super::peer_connections::PeerConnections;
use super::peers::PeerHandler;
use domain::model::address;
use engine::clock;
use engine::cluster::{Call, CallReply, DialError, HandshakeError, HandshakeRejection, NodeDescription};
use engine::cluster::{CallerKind, Credentials, ExpectedPeer, Identity, PeerClient};
use engine::consensus::Handle;
use engine::settings::Cluster;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use rnacos_service::base::readiness::Readiness;
use tokio::time::{Instant, sleep};

/// How long a member that does not respond can delay readiness.
const SILENCE_WAIT: Duration = Duration::from_secs(4);
/// How long a node with precedence waits, so that the other cluster has either seen it or has reported being ready.
const CONFLICT_WAIT: Duration = Duration::from_secs(1);
const STARTING_INTERVAL: Duration = Duration::from_millis(250);
const READY_INTERVAL: Duration = Duration::from_secs(5);
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);
const CHECKING_STATUS: &str = "this node is checking that its members belong to the same cluster";

struct MemberWatch {
    handle: Handle,
    credentials: Credentials,
    settings: Cluster,
    peers: Arc<PeerHandler>,
    readiness: Arc<Readiness>,
    /// The latest response from each address that has one.
    responses: BTreeMap<String, NodeDescription>,
    started: Instant,
    /// When a member of another cluster was first seen.
    split_since: Option<Instant>,
    logged: Option<String>,
}

/// Keeps the node from becoming ready until the returned future has checked its members. That future never completes.
pub(crate) fn start_watching(
    handle: Handle,
    connections: &PeerConnections,
    settings: &Cluster,
    readiness: Arc<Readiness>,
) -> impl Future<Output = ()> + use<> {
    let own = connections.credentials.identity.clone();
    let mut watch = MemberWatch {
        handle,
        credentials: Credentials::new(
            connections.credentials.token.clone(),
            CallerKind::Operator,
            Identity::for_cli_command(),
        ),
        settings: settings.clone(),
        peers: Arc::clone(&connections.peers),
        readiness,
        responses: BTreeMap::new(),
        started: clock::now(),
        split_since: None,
        logged: None,
    };
    watch.evaluate(&own);
    watch.run(own)
}

impl MemberWatch {
    /// Queries each address independently, so that a silent member does not make the other responses outdated.
    async fn run(mut self, own: Identity) {
        let mut queries = FuturesUnordered::new();
        let mut queried = BTreeSet::new();
        let mut delay = Duration::ZERO;
        loop {
            let mut addresses = self.members();
            addresses.extend(self.settings.join_address.clone());
            addresses.retain(|address| *address != self.settings.node_address);
            self.responses.retain(|address, _| addresses.contains(address));
            for address in addresses {
                if queried.insert(address.clone()) {
                    let credentials = self.credentials.clone();
                    queries.push(async move {
                        sleep(delay).await;
                        let response = identify(&address, &credentials).await;
                        (address, response)
                    });
                }
            }

            delay = if self.readiness.has_been_ready() {
                READY_INTERVAL
            } else {
                STARTING_INTERVAL
            };
            tokio::select! {
                Some((address, response)) = queries.next() => {
                    queried.remove(&address);
                    self.record(address, response);
                }
                () = sleep(delay) => {}
            }
            self.evaluate(&own);
        }
    }

    /// Until this node is ready, a response counts until the next one, so that a restart of the other cluster admits nobody.
    fn record(&mut self, address: String, response: Response) {
        match response {
            Response::Member(description) => {
                self.responses.insert(address, *description);
            }
            Response::Silent if !self.readiness.has_been_ready() => {}
            Response::Silent | Response::Empty => {
                self.responses.remove(&address);
            }
        }
    }

    /// The listed members in their order, then the other Raft members. Includes this node.
    fn members(&self) -> Vec<String> {
        let status = self.handle.status();
        let others = status
            .raft
            .configuration
            .members
            .values()
            .filter(|member| member.id != status.identity.id);
        let mut unlisted = BTreeSet::from_iter(others.map(|member| &member.address));
        unlisted.insert(&self.settings.node_address);
        let listed = &self.settings.members;
        unlisted.retain(|address| {
            !listed
                .iter()
                .any(|known| address::same_host_and_port(known, address))
        });
        listed.iter().chain(unlisted).cloned().collect()
    }

    fn evaluate(&mut self, own: &Identity) {
        let is_ready = self.readiness.has_been_ready();
        let members = self.members();
        let claims = Vec::from_iter(members.iter().filter_map(|address| {
            if *address == self.settings.node_address {
                return Claim::new(own, is_ready);
            }
            let response = self.responses.get(address)?;
            // Outdated DNS can lead to a node of an unrelated cluster.
            Claim::new(&response.identity, response.has_been_ready)
                .filter(|claim| address::same_host_and_port(&claim.address, address))
        }));
        let is_own = |claim: &Claim| Some(claim.cluster) == own.cluster_id;
        let foreign = claims.iter().find(|claim| !is_own(claim));
        let foreign_winner = precedence::winner(&claims, members.len()).filter(|claim| !is_own(claim));
        self.split_since = foreign.map(|_| self.split_since.unwrap_or_else(clock::now));

        let warning = match (foreign_winner, foreign) {
            (Some(winner), _) => Some(give_way_message(
                "the members are split",
                &winner.address,
                winner.cluster,
            )),
            (None, Some(loser)) => Some(format!(
                "the members are split: {} belongs to cluster {}. Keep the data of this node, and \
                 follow the advice in the log of that node",
                loser.address, loser.cluster
            )),
            (None, None) => self.join_address_warning(own),
        };
        let warning = match precedence::mistaken_restore_warning(&claims, members.len()) {
            Some(caution) => warning.map(|advice| format!("{caution}: {advice}")),
            None => warning,
        };
        let awaits_members = claims.len() < members.len() && self.started.elapsed() < SILENCE_WAIT;
        let awaits_other_cluster = self
            .split_since
            .is_some_and(|since| since.elapsed() < CONFLICT_WAIT);
        let obstacle = if claims.iter().any(|claim| is_own(claim) && claim.is_ready) {
            None
        } else if foreign_winner.is_some() {
            warning.clone()
        } else {
            (awaits_members || awaits_other_cluster).then(|| CHECKING_STATUS.to_owned())
        };
        self.readiness.split.set_obstacle(obstacle);
        self.readiness.split.set_split(foreign.is_some());

        if let Some(message) = &warning
            && warning != self.logged
            && !awaits_other_cluster
        {
            tracing::warn!("{message}");
            self.logged.clone_from(&warning);
        }
        self.peers.warnings.set_cluster_mismatch(warning);
    }

    /// The join address matters only for an empty data directory, so it does not affect readiness.
    fn join_address_warning(&self, own: &Identity) -> Option<String> {
        let address = self.settings.join_address.as_ref()?;
        let other = self.responses.get(address)?.identity.cluster_id?;
        let is_unrelated = Some(other) != own.cluster_id && Some(other) != own.former_cluster_id;
        (is_unrelated && !self.members().contains(address))
            .then(|| give_way_message("RNACOS_RAFT_JOIN_ADDR has no effect", address, other))
    }
}

enum Response {
    Member(Box<NodeDescription>),
    /// The node belongs to no cluster yet.
    Empty,
    Silent,
}

async fn identify(address: &str, credentials: &Credentials) -> Response {
    match PeerClient::connect(address, credentials, ExpectedPeer::default(), QUERY_TIMEOUT).await {
        Ok(mut client) => match client.call(&Call::Identify, QUERY_TIMEOUT).await {
            Ok(CallReply::Presence(description)) => Response::Member(Box::new(description)),
            _ => Response::Silent,
        },
        Err(DialError::Handshake {
            source: HandshakeError::Refused(HandshakeRejection::NotFormed { .. }),
            ..
        }) => Response::Empty,
        Err(_) => Response::Silent,
    }
}

fn give_way_message(problem: &str, address: &str, other: ClusterId) -> String {
    format!(
        "{problem}: {address} belongs to cluster {other}, but this data directory belongs to a different cluster. To \
         join that cluster, stop this node, move its data directory aside, and start it again. First copy any configs \
         that exist only in this data directory (rnacos config pull). Applications that reach this node get its data \
         until you stop it"
    )
}
