//! State of all members, and changes of the membership, for consoles. `rnacos cluster` offers the same on the command
//! line.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use raft::{Change, DiskSpaceLevel, Member, NodeId, RoleKind};
use serde::{Deserialize, Serialize};

use super::Cluster;
use super::outages::MemberOutage;
use crate::peer_queries::PeerQuery;
use engine::capacity::{LimitUsage, failover_capacity_notice};
use engine::cluster::{Call, CallRejectionReason, CallReply};
use engine::error::{Error, Result};
use engine::metrics::process;

/// Timeout for the leader's response. A membership change takes up to 10 s.
const MEMBERSHIP_CHANGE_TIMEOUT: Duration = Duration::from_secs(12);

/// A member with more unapplied entries than this is still catching up.
const APPLY_LAG_MAX: u64 = 10_000;

/// A member's self-reported state. For an unresponsive member, only the ID and address are known.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MemberState {
    /// ID of the member.
    pub id: u64,
    /// Address for other nodes.
    pub address: String,
    /// HTTP address for clients.
    pub http_address: String,
    /// True if the member responded.
    pub is_reachable: bool,
    /// Version of the server.
    pub version: String,
    /// Raft role of the member.
    pub role: MemberRole,
    /// Whether the member's state is up to date: `starting`, `current`, `lagging` or `isolated`.
    pub replica_state: Option<String>,
    /// The member's current Raft term.
    pub term: u64,
    /// Last log index that the member knows to be committed.
    pub committed: u64,
    /// Last applied index.
    pub applied: u64,
    /// Highest feature level that the member's version supports.
    pub feature_level: u32,
    /// Free space on the data volume, in bytes.
    pub free_bytes: u64,
    /// Whether the member has enough free disk space to accept writes.
    pub space: MemberDiskStatus,
    /// Size of the LSM tables on disk, in bytes.
    pub stored_bytes: u64,
    /// Resident memory of the process, in bytes.
    pub memory_bytes: u64,
    /// Number of clients connected over gRPC.
    pub clients: usize,
    /// Load of the machine, relative to the number of processors.
    pub load: f64,
    /// Uptime, in seconds.
    pub uptime_s: u64,
    /// Notices that require operator action.
    pub notices: Vec<String>,
    /// State of the data directory.
    pub folder: Option<DataDirState>,
    /// Usage of each capacity limit.
    pub shares: Vec<LimitUsage>,
    /// Periods during which the querying node had no connection to this member, oldest first. Filled in by the querying
    /// node.
    pub silences: Vec<MemberOutage>,
}

/// The role that a member reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum MemberRole {
    /// Leads the cluster.
    Leader,
    /// Votes, and follows a leader or waits for one.
    Follower,
    /// Requests votes.
    Candidate,
    /// Replicates the log, but does not vote.
    Learner,
    /// The member did not respond, or reported a role that this version does not know.
    #[default]
    #[serde(rename = "", other)]
    Unknown,
}

/// The [`DiskSpaceLevel`] that a member reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum MemberDiskStatus {
    /// The member accepts writes.
    Ample,
    /// The member accepts only deletions.
    Low,
    /// The member accepts no writes.
    Critical,
    /// The member did not respond, or reported a disk space level that this version does not know.
    #[default]
    #[serde(rename = "", other)]
    Unknown,
}

/// The state of a member's data directory.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DataDirState {
    /// True if the member counts toward the quorum, and is not far behind the leader.
    pub counts: bool,
    /// A message for each corrupt file.
    pub damage: Vec<String>,
}

impl Cluster {
    /// All members, sorted by ID.
    pub async fn members(&self) -> Vec<MemberState> {
        let mut members = vec![self.local_member_state()];
        for (member, state) in self.peers.query::<MemberState>(&PeerQuery::Member {}).await {
            members.push(MemberState {
                is_reachable: state.is_some(),
                id: member.id.0,
                address: member.address,
                silences: self.outages.for_member(member.id.0),
                ..state.unwrap_or_default()
            });
        }
        let shares: Vec<_> = members
            .iter()
            .map(|member| (member.id, &*member.shares))
            .collect();
        let notice = failover_capacity_notice(&shares);
        members[0].notices.extend(notice);
        members.sort_by_key(|member| member.id);
        members
    }

    /// The state of this node.
    pub(crate) fn local_member_state(&self) -> MemberState {
        let status = self.log.consensus().status();
        let id = status.identity.id;
        let own = status.raft.configuration.members.get(&id);
        let is_voter = status.raft.configuration.voters.contains(&id);
        let role = match status.raft.role {
            RoleKind::Leader => MemberRole::Leader,
            _ if !is_voter => MemberRole::Learner,
            RoleKind::Follower => MemberRole::Follower,
            _ => MemberRole::Candidate,
        };
        MemberState {
            id: id.0,
            address: own.map(|member| member.address.clone()).unwrap_or_default(),
            http_address: self.node.address(),
            is_reachable: true,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            role,
            replica_state: Some(self.readiness.state().as_str().to_owned()),
            term: status.raft.term.0,
            committed: status.raft.committed.0,
            applied: self.log.consensus().applied().0,
            feature_level: self.node.feature_level,
            free_bytes: self.node.writer.free_bytes.load(Relaxed),
            space: to_disk_status(status.space),
            stored_bytes: self.state.stored_bytes(),
            memory_bytes: process::process_resource_usage().map_or(0, |usage| usage.memory_bytes),
            clients: self.clients.count(),
            load: process::machine_load().load_ratio,
            uptime_s: self.node.started.elapsed().as_secs(),
            notices: self
                .notices
                .all()
                .iter()
                .map(|notice| notice.message_for_node(id.0))
                .collect(),
            folder: Some(self.local_data_dir_state()),
            shares: self.notices.gauges.usage(),
            silences: Vec::new(),
        }
    }

    fn local_data_dir_state(&self) -> DataDirState {
        let status = self.log.consensus().status();
        let raft = &status.raft;
        let is_sound = raft.suspicion.is_none() && raft.conflict.is_none() && status.failure.is_none();
        let is_current = raft.leader.is_some()
            && raft.committed.0 <= raft.applied.0 + APPLY_LAG_MAX
            && !self.readiness.is_lagging();
        DataDirState {
            counts: is_sound && is_current && status.space == DiskSpaceLevel::Ample,
            damage: self.state.table_verifier().latest_report().corruption_messages(),
        }
    }

    /// A warning that lists the corrupt files of this node and explains how they can be repaired.
    pub(super) fn corruption_warning(&self) -> Option<String> {
        let damage = Some(
            self.state
                .table_verifier()
                .latest_report()
                .corruption_messages()
                .join("; "),
        )
        .filter(|it| !it.is_empty())?;
        let next = match self.log.consensus().status().raft.configuration.voters.len() {
            0 | 1 => {
                "export the configs, then stop the node and run `rnacos recover accept-loss`, which reports what is \
                 lost, or restore a backup"
            }
            2 => "add a third node so that this node can repair itself, or replace this node",
            _ => {
                "the node repairs itself once the other members form a healthy majority and the free space on its data \
                 volume is at least three times the size of its state tables"
            }
        };
        Some(format!(
            "node {} has a corrupt file ({damage}): {next}",
            self.node.id()
        ))
    }

    /// Removes a member from the cluster permanently.
    ///
    /// # Errors
    /// There is no leader, the member does not exist, the others would have no quorum, or another change is in progress.
    pub async fn remove_member(&self, id: u64) -> Result<()> {
        self.call_leader(&Call::Change(Change::Remove(NodeId(id)))).await
    }

    /// Transfers leadership to a member.
    ///
    /// # Errors
    /// There is no leader, or the member does not exist or cannot lead.
    pub async fn transfer_leadership(&self, id: u64) -> Result<()> {
        self.call_leader(&Call::Transfer(Some(NodeId(id)))).await
    }

    /// The handler of peer calls has all checks, so the leader also calls itself.
    async fn call_leader(&self, call: &Call) -> Result<()> {
        let status = self.log.consensus().status();
        let leader = status
            .raft
            .leader
            .and_then(|leader| status.raft.configuration.members.get(&leader));
        let leader: &Member =
            leader.ok_or_else(|| Error::Unavailable("the cluster has no leader".to_owned()))?;
        match self.transport.call(leader, call, MEMBERSHIP_CHANGE_TIMEOUT).await {
            Ok(CallReply::Done(_)) => Ok(()),
            Ok(CallReply::Refused(rejected)) => Err(match rejected.reason {
                CallRejectionReason::NotLeader(_) | CallRejectionReason::Unavailable => {
                    Error::Unavailable(rejected.sentence)
                }
                _ => Error::Invalid(rejected.sentence),
            }),
            _ => Err(Error::Unavailable(
                "the leader did not respond: check whether the change was applied".to_owned(),
            )),
        }
    }
}

fn to_disk_status(space: DiskSpaceLevel) -> MemberDiskStatus {
    match space {
        DiskSpaceLevel::Ample => MemberDiskStatus::Ample,
        DiskSpaceLevel::Low => MemberDiskStatus::Low,
        DiskSpaceLevel::Critical => MemberDiskStatus::Critical,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn role_and_disk_status_serialize_as_names_or_empty() {
        for (sent, shown) in [(["leader", "low"], ["leader", "low"]), (["", "new"], ["", ""])] {
            let sent = serde_json::json!({"role": sent[0], "space": sent[1]});
            let member: MemberState = serde_json::from_value(sent).expect("readable");
            let response = serde_json::to_value(member).expect("JSON");
            assert_eq!([&response["role"], &response["space"]], [shown[0], shown[1]]);
        }
    }
}
