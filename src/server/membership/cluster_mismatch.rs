//! Keeps nodes that list each other as members from becoming ready as separate clusters.
//!
//! This happens if a backup is restored on several nodes, or if a node has bootstrapped before it got its member list.
//! [`precedence`] selects the cluster that may become ready, and the others serve no applications. A node that is
//! already ready stays so, and only warns.
//!
//! The exception is the only member of a cluster that was neither restored nor recovered. If another cluster lists it,
//! it has probably started without its data, and its "not found" would make SDKs delete their copies of the configs.

mod member_list;
mod messages;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raft::Configuration;
use storage::{ClusterId, SplitFiles, StorageError};

use self::member_list::MemberList;
use super::peer_connections::PeerConnections;
use super::peers::PeerHandler;
use super::precedence::{self, Verdict};
use domain::model::address;
use engine::clock;
use engine::cluster::{Call, CallReply, DialError, HandshakeError, HandshakeRejection, NodeDescription};
use engine::cluster::{CallerKind, Credentials, ExpectedPeer, Identity, PeerClient};
use engine::consensus::{Handle, NodeStatus};
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use rnacos_service::base::failure_log::FailureLog;
use rnacos_service::base::readiness::Readiness;
use rnacos_service::base::readiness::split::Obstacle;
use settings::{Cluster, Settings};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

/// How long a member that does not respond can delay readiness.
const SILENCE_WAIT: Duration = Duration::from_secs(4);
/// How long a sole member waits for calls from the members of another cluster, which retry every second.
const CALLER_WAIT: Duration = Duration::from_millis(2_500);
/// How long a node with precedence waits, so that the other cluster has either seen it or has reported being ready.
const CONFLICT_WAIT: Duration = Duration::from_secs(1);
const STARTING_INTERVAL: Duration = Duration::from_millis(250);
const READY_INTERVAL: Duration = Duration::from_secs(5);
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

struct MemberWatch {
    handle: Handle,
    credentials: Credentials,
    settings: Cluster,
    list: MemberList,
    peers: Arc<PeerHandler>,
    /// A member of another cluster that lists this sole member. It is kept until the process ends.
    foreign_caller: watch::Receiver<Option<Identity>>,
    readiness: Arc<Readiness>,
    /// The latest response from each address that has one.
    responses: BTreeMap<String, NodeDescription>,
    started: Instant,
    /// When a member of another cluster was first seen.
    split_since: Option<Instant>,
    /// The other cluster in the last log line, and whether it had precedence.
    logged: Option<(Option<ClusterId>, bool)>,
    files: SplitFiles,
    stored: Stored,
    store_failures: FailureLog,
}

/// The contents of the [`SplitFiles`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stored {
    Nothing,
    FormerMembers,
    Yielded,
}

/// Keeps the node from becoming ready until the returned future has checked its members. That future never completes.
pub(crate) fn start_watching(
    handle: Handle,
    connections: &PeerConnections,
    settings: &Settings,
    readiness: Arc<Readiness>,
) -> Result<impl Future<Output = ()> + use<>, StorageError> {
    let files = SplitFiles::in_directory(&settings.storage.dir);
    let former_members = files.former_members()?;
    let has_yielded = files.has_yielded()?;
    let stored = match (has_yielded, former_members.is_empty()) {
        (true, _) => Stored::Yielded,
        (false, false) => Stored::FormerMembers,
        (false, true) => Stored::Nothing,
    };
    readiness.split.set_yielded(has_yielded);
    for address in former_members {
        connections.peers.record_former_member(address);
    }
    let cluster = connections.credentials.identity.cluster_id;
    let cluster = cluster.expect("a node with a Raft core belongs to a cluster");
    let list = MemberList::load(settings.cluster.members.clone(), cluster, files.clone())?;
    let mut watch = MemberWatch {
        handle,
        credentials: Credentials::new(
            connections.credentials.token.clone(),
            CallerKind::Operator,
            Identity::for_cli_command(),
        ),
        settings: settings.cluster.clone(),
        list,
        peers: Arc::clone(&connections.peers),
        foreign_caller: connections.peers.watch_foreign_caller(),
        readiness,
        responses: BTreeMap::new(),
        started: clock::now(),
        split_since: None,
        logged: None,
        files,
        stored,
        store_failures: FailureLog::new("recording which cluster has precedence"),
    };
    watch.evaluate();
    Ok(watch.run())
}

impl MemberWatch {
    /// Queries each address independently, so that a silent member does not make the other responses outdated.
    async fn run(mut self) {
        let mut queries = FuturesUnordered::new();
        let mut queried = BTreeSet::new();
        let mut delay = Duration::ZERO;
        let mut statuses = self.handle.status_changes();
        loop {
            let configuration = self.handle.status().raft.configuration.clone();
            self.list.record(&configuration).await;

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
                true = membership_changes(&mut statuses, &configuration) => {}
                Ok(()) = self.foreign_caller.changed() => {}
                () = sleep(delay) => {}
            }
            self.evaluate();
            self.update_files().await;
        }
    }

    /// A node that has yielded must not win when all nodes restart together.
    async fn update_files(&mut self) {
        let files = self.files.clone();
        let is_ready = self.readiness.has_been_ready();
        let wanted = if is_ready {
            Stored::Nothing
        } else if self.readiness.split.has_yielded() {
            Stored::Yielded
        } else {
            return;
        };
        if self.stored == wanted {
            return;
        }
        let update = move || {
            if is_ready {
                files.clear()
            } else {
                files.store_yielded()
            }
        };
        if self.store_failures.run_blocking(update).await.is_some() {
            self.stored = wanted;
        }
    }

    /// Until this node is ready, a response counts until the next one, so that a restart of the other cluster admits nobody.
    fn record(&mut self, address: String, response: Response) {
        match response {
            Response::Member(description) => {
                self.peers.record_if_former_member(&description.identity);
                self.responses.insert(address, *description);
            }
            Response::Silent if !self.readiness.has_been_ready() => {}
            // The winner may only be missing its volume.
            Response::Empty if self.readiness.split.has_yielded() => {}
            Response::Silent | Response::Empty => {
                self.responses.remove(&address);
            }
        }
    }

    /// The listed members that were not removed, in their order, then the other Raft members. Includes this node, and
    /// without a list also the members of its former cluster.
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
        let listed = self.list.without_removed(&status.raft.configuration);
        let former_members = self.peers.former_members();
        if self.settings.members.is_empty() {
            unlisted.extend(&former_members);
        }
        unlisted.retain(|address| {
            !listed
                .iter()
                .any(|known| address::same_host_and_port(known, address))
        });
        listed.iter().chain(unlisted).cloned().collect()
    }

    /// This node and the members that have responded, in the order of `members`.
    fn descriptions<'a>(&'a self, own: &'a NodeDescription, members: &[String]) -> Vec<&'a NodeDescription> {
        let describe = |address: &String| {
            if address::same_host_and_port(address, &self.settings.node_address) {
                return Some(own);
            }
            let response = self.responses.get(address)?;
            // Outdated DNS can lead to a node of an unrelated cluster.
            address::same_host_and_port(&response.identity.address, address).then_some(response)
        };
        members.iter().filter_map(describe).collect()
    }

    fn evaluate(&mut self) {
        let Some(own) = self.peers.describe() else {
            return;
        };
        let foreign_caller = self.foreign_caller.borrow().clone();
        if let Some(caller) = foreign_caller {
            return self.yield_to(&caller, &own);
        }

        let members = self.members();
        let nodes = self.descriptions(&own, &members);
        let verdict = precedence::decide(&own, &nodes, members.len());
        let is_foreign = |node: &&NodeDescription| node.identity.cluster_id != own.identity.cluster_id;
        let foreign = nodes.iter().copied().find(is_foreign);
        let split_since = foreign.map(|_| self.split_since.unwrap_or_else(clock::now));
        let awaits_other_cluster = split_since.is_some_and(|since| since.elapsed() < CONFLICT_WAIT);

        let obstacle = match verdict {
            Verdict::Established => None,
            Verdict::First => self.pending_check(&own, nodes.len() < members.len(), awaits_other_cluster),
            Verdict::Lost { winner, .. } => Some(Obstacle {
                message: messages::lost(&own, winner),
                blocks_applications: true,
            }),
        };
        let has_yielded = match verdict {
            Verdict::Lost { has_yielded, .. } => has_yielded,
            _ => own.has_yielded && obstacle.is_some(),
        };
        self.readiness.split.set_yielded(has_yielded);
        self.readiness.set_split_obstacle(obstacle);
        self.readiness.split.set_split(foreign.is_some());

        let warning = match (&verdict, foreign) {
            (Verdict::Lost { winner, .. }, _) => Some((*winner, messages::lost(&own, winner))),
            (_, Some(other)) => Some((other, messages::split(&own, other))),
            (_, None) => self
                .unrelated_join_target(&own)
                .map(|other| (other, messages::unused_join_address(&own, other))),
        };
        let (other, message) = warning.unzip();
        let situation =
            other.map(|other| (other.identity.cluster_id, matches!(verdict, Verdict::Lost { .. })));
        if let Some(message) = &message
            && situation != self.logged
            && !awaits_other_cluster
        {
            tracing::warn!("{message}");
            self.logged = situation;
        }
        self.peers.warnings.set_cluster_mismatch(message);
        self.split_since = split_since;
    }

    /// Stops serving, also if this node is ready.
    fn yield_to(&mut self, caller: &Identity, own: &NodeDescription) {
        let message = messages::listed_by_other_cluster(own, caller);
        self.readiness.split.set_yielded(true);
        self.readiness.split.set_split(true);
        self.readiness.set_split_obstacle(Some(Obstacle {
            message: message.clone(),
            blocks_applications: true,
        }));

        let situation = Some((caller.cluster_id, true));
        if self.logged != situation {
            tracing::error!("{message}");
            self.logged = situation;
        }
        self.peers.warnings.set_cluster_mismatch(Some(message));
    }

    /// The obstacle while a cluster with precedence may still appear.
    fn pending_check(
        &self,
        own: &NodeDescription,
        has_silent_members: bool,
        awaits_other_cluster: bool,
    ) -> Option<Obstacle> {
        // A restored sole member needs no election, so it would serve its data before any member has responded.
        let is_alone = own.configuration.members.len() == 1;
        let is_restored_alone = is_alone && own.identity.former_cluster_id.is_some();
        // Without a token, no other machine can call.
        let may_be_called =
            is_restored_alone && self.settings.members.is_empty() && self.credentials.token.is_set();
        let was_called = is_alone && !is_restored_alone && own.has_yielded;
        let awaits_callers = (may_be_called || was_called) && self.started.elapsed() < CALLER_WAIT;
        let awaits_members = has_silent_members && self.started.elapsed() < SILENCE_WAIT;
        (awaits_callers || awaits_members || awaits_other_cluster).then(|| Obstacle {
            message: messages::CHECKING.to_owned(),
            blocks_applications: is_restored_alone || own.has_yielded || awaits_other_cluster,
        })
    }

    /// The join address matters only for an empty data directory, so an unrelated cluster there does not affect readiness.
    fn unrelated_join_target(&self, own: &NodeDescription) -> Option<&NodeDescription> {
        let address = self.settings.join_address.as_ref()?;
        let other = self.responses.get(address)?;
        let related = [own.identity.cluster_id, own.identity.former_cluster_id];
        let is_unrelated = !related.contains(&other.identity.cluster_id);
        (is_unrelated && !self.members().contains(address)).then_some(other)
    }
}

/// Completes when the membership is no longer `known`. Returns false if the Raft core has stopped.
async fn membership_changes(statuses: &mut watch::Receiver<Arc<NodeStatus>>, known: &Configuration) -> bool {
    let changed = statuses.wait_for(|status| status.raft.configuration != *known);
    changed.await.is_ok()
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
