//! Raises the feature level of the cluster when the binaries of all members support the next one.
//!
//! A node must stop at a command that it does not know, so new kinds of commands may only appear in the log when all
//! members support them. During a rolling upgrade the cluster stays at the old level. When the last member runs the new
//! version, the leader raises the level with a logged command. After that, an older version fails to start with this
//! data, reports why, and cannot join the cluster. The level can never be lowered.
//!
//! [`FEATURE_LEVEL_FLOOR`] needs only a majority: the handshake rejects every node that does not support it, so an
//! absent member can return only with a binary that does. Until a node has applied that level, it serves nothing, and
//! its [`ServiceTasks`] wait. Each node thus applies old entries with their old effect, and all switch at one entry.
//!
//! An operator can limit the level (`RNACOS_FEATURE_LEVEL_MAX`). The node then announces this limit in its handshakes,
//! so that no leader raises the level further while the node is a member.
//!
//! The level supported by a member is the one in the handshake of its newest connection. This is also safe when a
//! member is restarted with an older binary: it is unreachable at first, which prevents a raise, and then announces its
//! level before any other message.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::watch;

use super::peers::PeerHandler;
use crate::service::base::failure_log::FailureLog;
use crate::service::base::readiness::Readiness;
use domain::state::{Command, FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MIN, Outcome, Reader};
use engine::clock;
use engine::consensus::{Handle, NodeStatus};
use engine::shutdown::Shutdown;
use settings::Cluster;

/// Interval between checks whether the feature level can be raised. It only affects how soon new features
/// become available.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Interval between feature level checks right after startup. Tools that set up a new server use new features
/// as soon as it is ready.
const STARTUP_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Duration of the startup phase, after which the node checks the feature level less often.
const STARTUP_PHASE_DURATION: Duration = Duration::from_secs(10);

/// Timeout for applying the command that raises the feature level. When it expires, the next check retries.
const FEATURE_LEVEL_RAISE_TIMEOUT: Duration = Duration::from_secs(10);

/// Interval between the warnings of a node that cannot reach [`FEATURE_LEVEL_FLOOR`].
const EXPLANATION_INTERVAL: Duration = Duration::from_secs(10);

/// The highest feature level that this node allows: the level that its binary supports, or the operator's
/// limit.
pub(crate) fn allowed_level(known: u32, settings: &Cluster) -> u32 {
    let held = settings.feature_level_max.unwrap_or(known).min(known);
    if held < known {
        tracing::info!(
            held,
            known,
            "RNACOS_FEATURE_LEVEL_MAX limits the feature level of the cluster: unset it once you no longer need to \
             downgrade any node"
        );
    }
    held
}

/// Raises the cluster's feature level once all members support a higher one. Runs until its task is stopped.
/// `supported` is the highest level that this node allows.
pub(crate) async fn raise_feature_level(
    handle: Handle,
    reader: Arc<Reader>,
    peers: Arc<PeerHandler>,
    supported: u32,
) {
    let started = clock::now();
    let mut statuses = handle.status_changes();
    let failures = FailureLog::new("raising the feature level");
    loop {
        let is_new = clock::now().saturating_duration_since(started) < STARTUP_PHASE_DURATION;
        let interval = if is_new {
            STARTUP_CHECK_INTERVAL
        } else {
            CHECK_INTERVAL
        };
        tokio::select! {
            () = tokio::time::sleep(interval) => {}
            // Clients wait for the floor, so a new leader proposes it at once.
            Ok(()) = statuses.changed(), if reader.feature_level() < FEATURE_LEVEL_FLOOR => {}
        }
        let level = reader.feature_level();
        let Some(next) = reachable_level(&handle.status(), &peers, supported).filter(|next| *next > level)
        else {
            continue;
        };
        let command = Command::RaiseFeatureLevel(next);
        match failures.record_result(
            handle
                .propose(command, clock::now() + FEATURE_LEVEL_RAISE_TIMEOUT)
                .await,
        ) {
            // A new cluster starts at the lowest level, which no older version has ever used.
            Some(Outcome::FeatureLevel(_))
                if handle.status().identity.boot == raft::Boot(1) && level == FEATURE_LEVEL_MIN => {}
            Some(Outcome::FeatureLevel(reached)) => {
                tracing::info!(
                    from = level,
                    to = reached,
                    "raised the feature level; older versions can no longer be members"
                );
            }
            Some(other) => tracing::warn!(outcome = ?other, "failed to raise the feature level"),
            None => {}
        }
    }
}

/// The level to which this node may raise the cluster. `None` if it is not the leader.
fn reachable_level(status: &NodeStatus, peers: &PeerHandler, supported: u32) -> Option<u32> {
    let common = || common_feature_level(status, peers, supported).unwrap_or(FEATURE_LEVEL_FLOOR);
    status.leads().then(common)
}

/// The highest feature level supported by all members. `None` if a member is unresponsive or has not connected yet, or
/// if a membership change is in progress.
fn common_feature_level(status: &NodeStatus, peers: &PeerHandler, supported: u32) -> Option<u32> {
    let configuration = &status.raft.configuration;
    if configuration.is_joint() {
        return None;
    }
    let others = configuration
        .members
        .values()
        .filter(|member| member.id != status.identity.id);
    let mut level = supported;
    for member in others {
        let mut heard = status.raft.peers.iter().filter(|peer| peer.active);
        if !heard.any(|peer| peer.id == member.id) {
            return None;
        }
        level = level.min(peers.feature_level(member)?);
    }
    Some(level)
}

/// Spawns the tasks that read or change the state, and holds them back until it has [`FEATURE_LEVEL_FLOOR`]. Rows that
/// they rely on are missing before that: the sync, for example, would find no bases and overwrite the remote registry.
#[derive(Clone, Debug)]
pub(crate) struct ServiceTasks {
    level: watch::Receiver<u32>,
    /// If set, the tasks also wait until the node is ready.
    readiness: Option<Arc<Readiness>>,
    shutdown: Shutdown,
}

impl ServiceTasks {
    /// `level` is the feature level of the local state. The tasks stop at the signal `shutdown`.
    pub(crate) fn new(level: watch::Receiver<u32>, shutdown: &Shutdown) -> ServiceTasks {
        ServiceTasks {
            level,
            readiness: None,
            shutdown: shutdown.clone(),
        }
    }

    /// For tasks that act for the cluster without a request. Until the node is ready, the split check may still find
    /// that its cluster is an abandoned one.
    pub(crate) fn once_ready(&self, readiness: &Arc<Readiness>) -> ServiceTasks {
        ServiceTasks {
            readiness: Some(Arc::clone(readiness)),
            ..self.clone()
        }
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut level = self.level.clone();
        let task: BoxFuture<'static, ()> = Box::pin(task);
        let readiness = self.readiness.clone();
        self.shutdown.spawn_until_shutdown(async move {
            if let Some(readiness) = readiness {
                readiness.wait_until_ready().await;
            }
            if level
                .wait_for(|level| *level >= FEATURE_LEVEL_FLOOR)
                .await
                .is_ok()
            {
                task.await;
            }
        });
    }
}

/// Tells the operator why a node with the data of an older release stays unready.
pub(crate) async fn explain_wait_for_majority(handle: Handle, reader: Arc<Reader>) {
    loop {
        tokio::time::sleep(EXPLANATION_INTERVAL).await;
        let level = reader.feature_level();
        if level >= FEATURE_LEVEL_FLOOR {
            return;
        }
        if handle.status().raft.leader.is_none() {
            tracing::warn!(
                "the data of this node is at feature level {level}, so it serves nothing until a majority of the \
                 members runs this version and has raised the level to {FEATURE_LEVEL_FLOOR}: start the other nodes"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use raft::{
        Boot, Configuration, DiskSpaceLevel, Incarnation, Member, NodeId, PeerStatus, RoleKind, Status,
    };

    use super::*;
    use engine::cluster::{CallerKind, Identity, LocalIdentity, PeerIdentity, PeerService as _};

    fn test_identity(id: u64, incarnation: u64, feature_level: u32) -> Identity {
        Identity {
            cluster_id: None,
            node_id: NodeId(id),
            incarnation: Incarnation(incarnation),
            boot: Boot(1),
            feature_level,
            address: String::new(),
            ..Identity::for_cli_command()
        }
    }

    fn connect_peer(peers: &PeerHandler, id: u64, incarnation: u64, feature_level: u32) {
        peers.on_peer_authenticated(&PeerIdentity {
            kind: CallerKind::Member,
            version: 1,
            identity: test_identity(id, incarnation, feature_level),
            remote: SocketAddr::from(([127, 0, 0, 1], 1)),
        });
    }

    /// Status of a cluster of nodes 1 to 3 led by node 1. Node `silent` does not respond.
    fn leader_status(silent: Option<u64>) -> NodeStatus {
        let members = (1..=3).map(|id| {
            let member = Member {
                id: NodeId(id),
                incarnation: Incarnation(id),
                address: String::new(),
            };
            (member.id, member)
        });
        let configuration = Configuration {
            members: members.collect(),
            voters: (1..=2).map(NodeId).collect(),
            ..Configuration::default()
        };
        let peers = (2..=3).map(|id| PeerStatus {
            id: NodeId(id),
            matched: raft::Index(0),
            next: raft::Index(1),
            inflight: 0,
            in_snapshot: false,
            active: silent != Some(id),
            suspect: false,
            space: DiskSpaceLevel::Ample,
        });
        NodeStatus {
            raft: Status {
                role: RoleKind::Leader,
                configuration,
                peers: peers.collect(),
                ..Status::default()
            },
            ..NodeStatus::of(raft::Identity {
                id: NodeId(1),
                incarnation: Incarnation(1),
                boot: Boot(1),
            })
        }
    }

    #[test]
    fn lowest_member_level_applies_including_learners() {
        let peers = PeerHandler::new(LocalIdentity::new(test_identity(1, 1, 3)));
        let level = |status: &NodeStatus| common_feature_level(status, &peers, 3);
        connect_peer(&peers, 2, 2, 3);
        assert_eq!(level(&leader_status(None)), None, "the learner was never met");
        connect_peer(&peers, 3, 30, 3);
        assert_eq!(level(&leader_status(None)), None, "another life of it was");
        connect_peer(&peers, 3, 3, 2);
        assert_eq!(level(&leader_status(None)), Some(2));
        connect_peer(&peers, 3, 3, 4);
        assert_eq!(
            level(&leader_status(None)),
            Some(3),
            "no more than this node knows"
        );
        connect_peer(&peers, 2, 2, 1);
        assert_eq!(level(&leader_status(None)), Some(1), "it went back");
    }

    #[test]
    fn leader_needs_all_members_only_above_floor() {
        let next = FEATURE_LEVEL_FLOOR + 1;
        let peers = PeerHandler::new(LocalIdentity::new(test_identity(1, 1, next)));
        let level = |status: &NodeStatus| reachable_level(status, &peers, next);
        connect_peer(&peers, 2, 2, next);
        connect_peer(&peers, 3, 3, next);
        assert_eq!(level(&leader_status(None)), Some(next));
        assert_eq!(
            level(&leader_status(Some(3))),
            Some(FEATURE_LEVEL_FLOOR),
            "a silent one"
        );
        let mut following = leader_status(None);
        following.raft.role = RoleKind::Follower;
        assert_eq!(level(&following), None);
        let mut joint = leader_status(None);
        joint.raft.configuration.outgoing = [NodeId(1)].into();
        assert_eq!(level(&joint), Some(FEATURE_LEVEL_FLOOR));
    }
}
