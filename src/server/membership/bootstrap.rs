//! Decides whether a node with an empty data directory bootstraps a cluster or joins an existing one, if it has a list
//! of all nodes (`RNACOS_RAFT_MEMBERS`). See docs/internals/raft.md, "Bootstrap".
//!
//! A node that has lost its disk cannot know that it was part of a cluster. A new cluster is therefore only
//! bootstrapped when all listed nodes respond and none of them has a cluster or backups. The first node of the list
//! bootstraps it. If a node does not respond, the others wait for it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use raft::{Boot, Change, Incarnation, Member, NodeId};

use super::formation::{BOOTSTRAP_PEER_WAIT, is_permanent_error};
use super::peers::PeerHandler;
use super::precedence;
use crate::http::StartupState;
use crate::server::start::exposure::{self, JoinObstacle};
use crate::server::start::lost_data;
use domain::model::address;
use engine::clock;
use engine::cluster::{
    Call, CallRejectionReason, CallReply, CallerKind, ClusterToken, Credentials, DialError, ExpectedPeer,
    HandshakeError, HandshakeRejection, Identity, LocalIdentity, NodeDescription, PeerClient, PeerServer,
};
use engine::error::with_causes;
use engine::listener::{Listener, ListenerSettings, UnimplementedHandler};
use engine::shutdown::Shutdown;
use settings::Settings;

/// Timeout for the connection and handshake with one node.
const DIAL_TIMEOUT: Duration = Duration::from_secs(2);

/// Timeout for another node's response. A membership change takes up to 10 s.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(12);

/// Delay between rounds of probing the configured nodes.
const PROBE_ROUND_DELAY: Duration = Duration::from_millis(300);

/// Interval at which a node that cannot join checks whether another cluster has appeared.
const RESELECTION_INTERVAL: Duration = Duration::from_secs(2);

/// Interval between log lines about configured nodes that have not responded.
const LOG_INTERVAL: Duration = Duration::from_secs(5);
/// A member that has not called for this long no longer prevents a bootstrap. It has found the node that it meant.
const CONFLICT_RETENTION: Duration = Duration::from_secs(60);

/// The decision whether this node bootstraps or joins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BootstrapDecision {
    /// Bootstrap the cluster.
    Founder,
    /// Join this cluster through the member at this address.
    Member(String, ExpectedPeer),
}

/// The probed state of a node in `RNACOS_RAFT_MEMBERS`.
enum NodeState {
    InCluster(Box<NodeDescription>),
    NoCluster {
        id: NodeId,
        has_backups: bool,
    },
    Unreachable(String),
    /// The address leads to a member of an unrelated cluster, which advertises this address.
    Unlisted(String),
}

/// Listens on the peer port while this node is not part of a cluster. It responds that there is no cluster, and detects
/// existing clusters that list this node.
pub(crate) struct BootstrapListener {
    pub(crate) peers: Arc<PeerHandler>,
    local: LocalIdentity,
    shutdown: Shutdown,
    port: ListenerSettings,
}

impl BootstrapListener {
    pub(crate) async fn open(
        settings: &Settings,
        token: &ClusterToken,
        grpc: Listener,
        feature_level: u32,
    ) -> BootstrapListener {
        let port = grpc.settings();
        let shutdown = Shutdown::new();
        let local = LocalIdentity::new(Identity {
            cluster_id: None,
            node_id: NodeId(settings.cluster.node_id),
            incarnation: Incarnation(0),
            boot: Boot(0),
            feature_level,
            address: settings.cluster.node_address.clone(),
            has_backups: lost_data::may_have_backups(&settings.storage).await,
            ..Identity::for_cli_command()
        });
        let peers = PeerHandler::new(local.clone());
        let server = PeerServer::new(
            local.clone(),
            token.clone(),
            peers.clone(),
            None,
            shutdown.clone(),
        );
        grpc.serve_until_shutdown(Some(Arc::new(server)), Arc::new(UnimplementedHandler), &shutdown);
        BootstrapListener {
            peers,
            local,
            shutdown,
            port,
        }
    }

    /// Looks for backups again, because the operator may have moved them. Returns what other nodes are told from now on.
    async fn refresh_backups(&self, settings: &settings::Storage) -> bool {
        let has_backups = lost_data::may_have_backups(settings).await;
        self.local.set(Identity {
            has_backups,
            ..(*self.local.get()).clone()
        });
        has_backups
    }

    /// Stops listening and returns the socket of the peer port.
    pub(crate) async fn close(self) -> anyhow::Result<Listener> {
        self.shutdown.begin();
        self.shutdown.wait_for_tasks(Duration::from_secs(1)).await;
        Ok(Listener::reopen(self.port)?)
    }
}

/// Waits until it is clear whether this node should bootstrap or join.
///
/// # Errors
/// A node rejects this one permanently, because of a token mismatch or TLS. Or this node would bootstrap the cluster,
/// but has backups.
pub(crate) async fn decide_bootstrap(
    all_settings: &Settings,
    token: &ClusterToken,
    listener: &BootstrapListener,
    may_found: bool,
    startup: &StartupState,
) -> anyhow::Result<BootstrapDecision> {
    let settings = &all_settings.cluster;
    let is_first = settings.members.first() == Some(&settings.node_address);
    let mut conflicts = listener.peers.watch_bootstrap_conflicts();
    let mut conflict_at = clock::now();
    let started = clock::now();
    let mut next_log = started;
    startup.set_status("this node has an empty data directory and is querying the nodes in RNACOS_RAFT_MEMBERS for an existing \
         cluster");
    loop {
        let has_backups = listener.refresh_backups(&all_settings.storage).await;
        let probed = probe_members(settings, token).await;
        if let Some((address, winner)) = select_member(&probed).filter(|(_, winner)| !winner.has_yielded) {
            return Ok(BootstrapDecision::Member(
                address.to_owned(),
                expected_cluster(winner),
            ));
        }
        let Obstacles {
            mut waits_for,
            mut with_backups,
        } = find_obstacles(probed, NodeId(settings.node_id))?;
        if conflicts.has_changed()? {
            conflict_at = clock::now();
        }
        let conflict = conflicts.borrow_and_update().clone();
        if let Some(conflict) = conflict.filter(|_| conflict_at.elapsed() < CONFLICT_RETENTION) {
            // The caller may have meant a node of another cluster, which had this address before.
            match probe_node(&conflict.address, settings, token).await? {
                NodeState::InCluster(member)
                    if settings.members.contains(&conflict.address) || member.has_yielded =>
                {
                    waits_for.push(format!("{} (it lists this node as a member)", conflict.address));
                }
                NodeState::InCluster(member) => {
                    return Ok(BootstrapDecision::Member(
                        conflict.address,
                        expected_cluster(&member),
                    ));
                }
                NodeState::Unreachable(reason) => waits_for.push(format!("{} ({reason})", conflict.address)),
                NodeState::Unlisted(_) | NodeState::NoCluster { .. } => {}
            }
        }
        // With a cluster token, wait long enough to detect an existing cluster: its members try to connect to a missing
        // member at least once a second.
        let has_listened = !token.is_set() || started.elapsed() >= BOOTSTRAP_PEER_WAIT;
        if waits_for.is_empty() && is_first && may_found && has_listened {
            lost_data::check_no_backups(&all_settings.storage)?;
            if with_backups.is_empty() {
                return Ok(BootstrapDecision::Founder);
            }
        }
        with_backups.extend(has_backups.then(|| settings.node_address.clone()));
        let refusal = (waits_for.is_empty() && !with_backups.is_empty())
            .then(|| lost_data::describe_backups_of_peers(&with_backups));
        startup.set_status(&refusal.clone().unwrap_or_else(|| waiting_status(&waits_for)));
        if clock::now() >= next_log {
            next_log = clock::now() + LOG_INTERVAL;
            match refusal {
                Some(refusal) => tracing::warn!("{refusal}"),
                None => log_bootstrap_progress(&waits_for, is_first, may_found),
            }
        }
        tokio::time::sleep(PROBE_ROUND_DELAY).await;
    }
}

/// What keeps the listed nodes from bootstrapping a cluster.
#[derive(Default)]
struct Obstacles {
    /// The nodes that have not confirmed that they have no cluster, each with the reason.
    waits_for: Vec<String>,
    /// The addresses of the nodes that have no cluster, but backups.
    with_backups: Vec<String>,
}

fn find_obstacles(probed: Vec<ProbedMember<'_>>, own_id: NodeId) -> anyhow::Result<Obstacles> {
    let mut obstacles = Obstacles::default();
    let mut responded = vec![own_id];
    for (address, state) in probed {
        let reason = match state? {
            NodeState::InCluster(_) => "another cluster has precedence; see its log".to_owned(),
            NodeState::NoCluster { id, .. } if responded.contains(&id) => {
                format!("node {id} responds at two addresses; check DNS and RNACOS_RAFT_NODE_ID")
            }
            NodeState::Unlisted(found) => {
                format!("it leads to {found}, whose cluster has no node in RNACOS_RAFT_MEMBERS")
            }
            NodeState::Unreachable(reason) => reason,
            NodeState::NoCluster { id, has_backups } => {
                responded.push(id);
                obstacles
                    .with_backups
                    .extend(has_backups.then(|| address.to_owned()));
                continue;
            }
        };
        obstacles.waits_for.push(format!("{address} ({reason})"));
    }
    Ok(obstacles)
}

fn waiting_status(waits_for: &[String]) -> String {
    if waits_for.is_empty() {
        return "this node is waiting for the first node in RNACOS_RAFT_MEMBERS to bootstrap the cluster"
            .to_owned();
    }
    format!(
        "this node is waiting for these nodes in RNACOS_RAFT_MEMBERS: {}",
        waits_for.join(", ")
    )
}

/// Completes when a cluster other than `selected` is ready and has precedence. Returns a member of that cluster.
pub(crate) async fn wait_for_other_winner(
    selected: ExpectedPeer,
    settings: &settings::Cluster,
    token: &ClusterToken,
) -> (String, ExpectedPeer) {
    loop {
        tokio::time::sleep(RESELECTION_INTERVAL).await;
        let probed = probe_members(settings, token).await;
        if let Some((address, winner)) = select_member(&probed)
            && winner.has_been_ready
            && winner.identity.cluster_id != selected.cluster_id
        {
            return (address.to_owned(), expected_cluster(winner));
        }
    }
}

type ProbedMember<'a> = (&'a str, anyhow::Result<NodeState>);

/// Probes the other listed nodes concurrently.
async fn probe_members<'a>(settings: &'a settings::Cluster, token: &ClusterToken) -> Vec<ProbedMember<'a>> {
    let mut probes = Vec::new();
    for address in &settings.members {
        if *address != settings.node_address {
            probes.push(async move { (address.as_str(), probe_node(address, settings, token).await) });
        }
    }
    join_all(probes).await
}

/// A member of the cluster that has precedence.
fn select_member<'a>(probed: &'a [ProbedMember<'_>]) -> Option<(&'a str, &'a NodeDescription)> {
    let members = probed.iter().filter_map(|(address, state)| match state {
        Ok(NodeState::InCluster(member)) => Some((*address, &**member)),
        _ => None,
    });
    let (addresses, nodes): (Vec<&str>, Vec<&NodeDescription>) = members.unzip();
    let position = precedence::winner(&nodes, probed.len() + 1)?;
    Some((addresses[position], nodes[position]))
}

fn expected_cluster(member: &NodeDescription) -> ExpectedPeer {
    ExpectedPeer::in_cluster(member.identity.cluster_id)
}

fn log_bootstrap_progress(waits_for: &[String], is_first: bool, may_found: bool) {
    if is_first && !may_found {
        tracing::warn!(
            "this node has tried to join a cluster before, so it does not bootstrap a new one: \
             start a node that has data, or restore a backup into an empty data directory"
        );
    } else if waits_for.is_empty() {
        tracing::info!(
            is_first,
            "all nodes in RNACOS_RAFT_MEMBERS are reachable; the first one will bootstrap the cluster"
        );
    } else {
        tracing::warn!(
            "the data directory is empty and no cluster was found; a new cluster will be bootstrapped once all nodes \
             in RNACOS_RAFT_MEMBERS respond; waiting for: {}",
            waits_for.join(", ")
        );
    }
}

async fn probe_node(
    address: &str,
    settings: &settings::Cluster,
    token: &ClusterToken,
) -> anyhow::Result<NodeState> {
    let credentials = Credentials::new(token.clone(), CallerKind::Joiner, joining_node_identity(settings));
    match PeerClient::connect(address, &credentials, ExpectedPeer::default(), DIAL_TIMEOUT).await {
        Ok(client) => Ok(identify_cluster(client, settings).await),
        Err(DialError::Handshake {
            source:
                HandshakeError::Refused(HandshakeRejection::NotFormed {
                    node, has_backups, ..
                }),
            ..
        }) => Ok(NodeState::NoCluster {
            id: node,
            has_backups,
        }),
        Err(error) if is_permanent_error(&error) => Err(error.into()),
        Err(error) => Ok(NodeState::Unreachable(with_causes(&error))),
    }
}

/// Checks that a node belongs to the listed cluster. Clusters can share a token, and DNS can be outdated.
async fn identify_cluster(mut client: PeerClient, settings: &settings::Cluster) -> NodeState {
    let server = client.server_identity().clone();
    let is_listed = |address: &str| {
        settings
            .members
            .iter()
            .any(|listed| address::same_host_and_port(listed, address))
    };
    let is_server_listed = is_listed(&server.identity.address) || is_listed(&server.remote.to_string());
    let has_listed_member = |found: &NodeDescription| {
        found
            .configuration
            .members
            .values()
            .any(|it| is_listed(&it.address))
    };
    match client.call(&Call::Identify, RESPONSE_TIMEOUT).await {
        Ok(CallReply::Presence(found)) if is_server_listed || has_listed_member(&found) => {
            NodeState::InCluster(Box::new(found))
        }
        Ok(CallReply::Presence(_)) => NodeState::Unlisted(server.identity.address),
        Ok(other) => NodeState::Unreachable(format!("unexpected response: {other:?}")),
        Err(error) => NodeState::Unreachable(with_causes(&error)),
    }
}

fn joining_node_identity(settings: &settings::Cluster) -> Identity {
    Identity {
        cluster_id: None,
        node_id: NodeId(settings.node_id),
        address: settings.node_address.clone(),
        ..Identity::for_cli_command()
    }
}

/// Removes the previous incarnation of this node from the cluster: the member with the same ID and address, whose data
/// directory was lost and which can no longer run. The leader rejects the removal if no majority would remain.
///
/// # Errors
/// This node may not join, or no member applied the change within the join timeout. The next start retries.
pub(crate) async fn replace_previous_incarnation(
    member: &Member,
    through: &str,
    cluster: ExpectedPeer,
    settings: &Settings,
    token: &ClusterToken,
) -> anyhow::Result<()> {
    let deadline = clock::now() + super::formation::JOIN_TIMEOUT;
    const LOG_INTERVAL: std::time::Duration = std::time::Duration::from_secs(30);
    let mut address = through.to_owned();
    let mut logged = None;
    loop {
        let obstacle = match remove_previous_incarnation(member, &address, cluster, settings, token).await {
            Ok(IncarnationRemovalStep::Done) => return Ok(()),
            // The other members may briefly still consider the previous incarnation of this node the leader.
            Ok(IncarnationRemovalStep::Ask(leader)) if leader != address && leader != member.address => {
                address = leader;
                continue;
            }
            Ok(IncarnationRemovalStep::Ask(_)) => "the leader is changing".to_owned(),
            Ok(IncarnationRemovalStep::Blocked(JoinObstacle::MemberIsLoading)) => {
                "the member has no leader, or is still loading its data".to_owned()
            }
            Ok(IncarnationRemovalStep::Blocked(JoinObstacle::ChoiceMissing(message))) => {
                anyhow::bail!(message)
            }
            Err(reason) => reason,
        };
        let problem = format!(
            "node {} has lost its data, and cannot join again until its old member entry is removed ({obstacle}). If \
             most members have lost their data, run `rnacos cluster status --at {through}` and follow \
             docs/operations/runbooks/majority-lost.md",
            member.id
        );
        anyhow::ensure!(clock::now() < deadline, problem);
        if logged.is_none_or(|at: tokio::time::Instant| at.elapsed() >= LOG_INTERVAL) {
            logged = Some(clock::now());
            tracing::warn!("{problem}");
        }
        through.clone_into(&mut address);
        tokio::time::sleep(PROBE_ROUND_DELAY).await;
    }
}

enum IncarnationRemovalStep {
    Done,
    Ask(String),
    Blocked(JoinObstacle),
}

async fn remove_previous_incarnation(
    member: &Member,
    address: &str,
    cluster: ExpectedPeer,
    settings: &Settings,
    token: &ClusterToken,
) -> Result<IncarnationRemovalStep, String> {
    let call = async |kind, identity, call: &Call| {
        let credentials = Credentials::new(token.clone(), kind, identity);
        let client = PeerClient::connect(address, &credentials, cluster, DIAL_TIMEOUT).await;
        let mut client = client.map_err(|error| with_causes(&error))?;
        let response = client.call(call, RESPONSE_TIMEOUT).await;
        response.map_err(|error| with_causes(&error))
    };
    let description = match call(
        CallerKind::Joiner,
        joining_node_identity(&settings.cluster),
        &Call::Identify,
    )
    .await?
    {
        CallReply::Presence(description) => description,
        other => return Err(format!("unexpected response: {other:?}")),
    };
    let known = description.configuration.members.get(&member.id);
    let is_former = known.is_some_and(|known| {
        known.incarnation != member.incarnation
            && address::same_host_and_port(&known.address, &member.address)
    });
    if !is_former {
        return Ok(IncarnationRemovalStep::Done);
    }
    // A node that may not join must leave the membership unchanged.
    if let Err(obstacle) = exposure::after_joining(settings, &description) {
        return Ok(IncarnationRemovalStep::Blocked(obstacle));
    }

    let remove = Call::Change(Change::Remove(member.id));
    match call(CallerKind::Operator, Identity::for_cli_command(), &remove).await? {
        CallReply::Done(_) => {
            tracing::warn!(
                node = member.id.0,
                "this node is a member but has lost its data; removed its old member entry and is rejoining the cluster"
            );
            Ok(IncarnationRemovalStep::Done)
        }
        CallReply::Refused(rejected) => match rejected.reason {
            CallRejectionReason::NotLeader(Some(leader)) => Ok(IncarnationRemovalStep::Ask(leader.address)),
            _ => Err(rejected.sentence),
        },
        other => Err(format!("unexpected response: {other:?}")),
    }
}
