//! Health of this node, for load balancers, consoles and operators.

use std::time::Duration;

use raft::{DiskSpaceLevel, RoleKind};
use serde::Serialize;

use super::Cluster;

const CAUGHT_UP_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Raft metrics in the format of r-nacos, for compatibility.
#[derive(Debug, Serialize)]
pub struct RaftMetrics {
    /// Node ID.
    pub id: u64,
    /// `Leader`, `Follower`, `Candidate`, or `NonVoter` for a learner.
    pub state: &'static str,
    /// Current Raft term.
    pub current_term: u64,
    /// Last index of the log.
    pub last_log_index: u64,
    /// Last applied index.
    pub last_applied: u64,
    /// Node ID of the leader.
    pub current_leader: Option<u64>,
    /// Members of the cluster.
    pub membership_config: MembershipConfig,
}

/// Voters, in the format of r-nacos.
#[derive(Debug, Serialize)]
pub struct MembershipConfig {
    /// IDs of the voters.
    pub members: Vec<u64>,
    /// IDs of the new voters during a membership change.
    pub members_after_consensus: Option<Vec<u64>>,
}

impl Cluster {
    /// Checks that this node needs no attention from an operator.
    ///
    /// # Errors
    /// The node is unhealthy; the message describes the problem.
    pub fn check_health(&self) -> Result<(), String> {
        self.check_data_health()?;
        let status = self.log.consensus().status();
        if status.space != DiskSpaceLevel::Ample {
            return Err(
                "disk space is low: writes are rejected; free up space on the data volume".to_owned(),
            );
        }
        if status.raft.leader.is_none() {
            return Err("no leader is known: writes are rejected, reads may be stale".to_owned());
        }
        self.check_caught_up()?;
        self.check_logins_prepared()
    }

    /// Checks that this node should receive new clients. Low disk space and loss of quorum affect all nodes
    /// simultaneously, so they are ignored.
    ///
    /// # Errors
    /// Same as [`Cluster::check_health`].
    pub fn check_readiness(&self) -> Result<(), String> {
        self.check_data_health()?;
        // A rollout must stop at a node that cannot reach its peers. Otherwise the cluster would lose quorum.
        self.check_caught_up()?;
        self.check_logins_prepared()?;
        self.notices.resolver.check_startup_keys()
    }

    fn check_logins_prepared(&self) -> Result<(), String> {
        if self.access.is_preparing_logins() {
            return Err(
                "this node is storing the first administrator, or the key that signs login tokens".to_owned(),
            );
        }
        Ok(())
    }

    /// Whether this node knows a leader.
    pub fn has_leader(&self) -> bool {
        self.log.consensus().status().raft.leader.is_some()
    }

    /// Waits until this node has applied all writes that were acknowledged before it started.
    pub async fn wait_until_caught_up(&self) {
        while !self.readiness.has_caught_up() {
            tokio::time::sleep(CAUGHT_UP_POLL_INTERVAL).await;
        }
    }

    /// Keeps a starting node unready while it lacks an encryption key that a peer has, so that a rollout that has
    /// dropped the key stops at the first node.
    pub async fn check_keys_at_startup(&self) {
        self.wait_until_caught_up().await;
        self.notices.resolver.wait_for_keys_of_peers().await;
    }

    fn check_caught_up(&self) -> Result<(), String> {
        match self.log.consensus().status().raft.leader {
            _ if self.readiness.has_caught_up() => Ok(()),
            Some(_) => Err("this node is catching up with the leader".to_owned()),
            None => Err("no leader has been found since this node started: start the other nodes, or check the network".to_owned()),
        }
    }

    /// Checks that the data of this node is not known to be wrong or stale.
    fn check_data_health(&self) -> Result<(), String> {
        let status = self.log.consensus().status();
        if let Some(reason) = &status.failure {
            return Err(format!(
                "the Raft log of this node has failed ({reason}): the node rejects writes and is stopping"
            ));
        }
        if status.raft.suspicion.is_some() {
            return Err(
                "this node may have lost part of its Raft log and does not count towards a quorum until it has \
                 caught up with a leader; if it is the only node, see `rnacos recover inspect`"
                    .to_owned(),
            );
        }
        self.readiness.split.check()?;
        if let Some(found) = self.differs_from_majority() {
            return Err(found.to_string());
        }
        if self.readiness.is_lagging() {
            return Err(format!(
                "this node is lagging behind the cluster: {}",
                self.lag_cause()
            ));
        }
        Ok(())
    }

    /// Raft metrics in the format of r-nacos.
    pub fn raft_metrics(&self) -> RaftMetrics {
        let status = self.log.consensus().status();
        let raft = &status.raft;
        let applied = self.log.consensus().applied();
        let ids =
            |set: &std::collections::BTreeSet<raft::NodeId>| set.iter().map(|id| id.0).collect::<Vec<_>>();
        let configuration = &raft.configuration;
        // During a membership change, `voters` contains the new voters, whereas r-nacos lists the old voters as
        // `members`.
        let is_joint = !configuration.outgoing.is_empty();
        let members = if is_joint {
            ids(&configuration.outgoing)
        } else {
            ids(&configuration.voters)
        };
        RaftMetrics {
            id: status.identity.id.0,
            state: match raft.role {
                RoleKind::Leader => "Leader",
                RoleKind::Candidate | RoleKind::PreCandidate => "Candidate",
                RoleKind::Follower => "Follower",
                RoleKind::Learner => "NonVoter",
            },
            current_term: raft.term.0,
            // `raft.last` may be one tick old, and the applied index is a lower bound for the last log index.
            last_log_index: raft.last.max(applied).0,
            last_applied: applied.0,
            current_leader: raft.leader.map(|id| id.0),
            membership_config: MembershipConfig {
                members,
                members_after_consensus: is_joint.then(|| ids(&configuration.voters)),
            },
        }
    }

    /// The highest ID that a config or a history row can currently have, and the ID of this node.
    pub fn max_config_id(&self) -> (u64, u64) {
        let node = self.log.consensus().status().identity.id.0;
        (
            domain::state::first_id_for_log_index(self.log.consensus().applied()),
            node,
        )
    }
}
