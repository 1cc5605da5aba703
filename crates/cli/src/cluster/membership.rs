//! The `rnacos cluster` subcommands that change the cluster: `add`, `remove` and `transfer`.

use raft::{Change, Member, NodeId, RejectionReason, RoleKind};

use super::Failure;
use super::report::lost_majority_advice;
use super::rpc::{ClusterAdminClient, LeaderResponse, reported_leader};
use domain::model::address;
use engine::cluster::{Call, CallRejection, CallRejectionReason, ExpectedPeer, StatusReport};

/// Changes the address of member `id` after checking that the member responds at `address`. If `id` is not a member,
/// explains how the node can join. Nodes must join by themselves, because only they know their incarnation, which is
/// chosen when the data directory is created. A member added with a wrong incarnation would be a voter that never
/// responds.
pub(super) async fn add(operator: &ClusterAdminClient, id: u64, address: &str) -> Result<String, Failure> {
    let leader = leader_status(operator).await?;
    let Some(known) = leader.status.configuration.members.get(&NodeId(id)) else {
        return Err(Failure::Failed(
            join_instructions(operator, &leader, id, address).await,
        ));
    };
    if address::same_host_and_port(&known.address, address) {
        return Ok(format!("node {id} is already a member at {address}"));
    }
    let target = ExpectedPeer {
        cluster_id: leader.identity.cluster_id,
        node_id: Some(NodeId(id)),
        incarnation: Some(known.incarnation),
        ..ExpectedPeer::default()
    };
    if let Err(obstacle) = operator.status(address, target).await {
        return Err(Failure::Failed(format!(
            "node {id} is a member at {} and is not responding at {address} ({obstacle}); nothing was changed. Start \
             it with RNACOS_RAFT_NODE_ADDR={address}, and it reports its new address to the cluster automatically",
            known.address
        )));
    }
    let member = Member {
        address: address.to_owned(),
        ..known.clone()
    };
    match operator
        .call_leader(&Call::Change(Change::Readdress(member)))
        .await?
    {
        LeaderResponse::Done => Ok(format!(
            "changed the address of node {id} to {address} (was {})",
            known.address
        )),
        LeaderResponse::Rejected { rejection, .. } => Err(rejection_to_error(&rejection)),
    }
}

async fn join_instructions(
    operator: &ClusterAdminClient,
    leader: &StatusReport,
    id: u64,
    address: &str,
) -> String {
    let there = match operator.status(address, ExpectedPeer::default()).await {
        Ok(there) if there.identity.cluster_id == leader.identity.cluster_id => format!(
            "{address} is in use by node {}, which is no longer a member; stop it and empty its data directory \
             first. ",
            there.identity.node_id
        ),
        Ok(there) => format!(
            "{address} is in use by node {} of another cluster; stop it and empty its data directory first. ",
            there.identity.node_id
        ),
        Err(_) => String::new(),
    };
    let join = reported_leader(leader).map_or("", |leader| leader.address.as_str());
    format!(
        "node {id} is not a member; new nodes join automatically at startup. {there}Start the node with an empty \
         data directory and\n  RNACOS_RAFT_NODE_ID={id}\n  RNACOS_RAFT_NODE_ADDR={address}\n  \
         RNACOS_RAFT_JOIN_ADDR={join}\n  RNACOS_RAFT_AUTO_INIT=false\n  RNACOS_CLUSTER_TOKEN=(the cluster's \
         token)\nthen check `rnacos cluster status`"
    )
}

/// Removes member `id` and waits until the new membership is committed.
pub(super) async fn remove(operator: &ClusterAdminClient, id: u64) -> Result<String, Failure> {
    let leader = leader_status(operator).await?;
    let id = NodeId(id);
    if !leader.status.configuration.members.contains_key(&id) {
        let members = format_member_ids(&leader);
        return Err(Failure::Failed(format!(
            "node {id} is not a member of this cluster (members: {members}); nothing was changed"
        )));
    }
    if leader.identity.node_id == id && leader.status.configuration.voters.len() > 1 {
        // Transferring leadership first pauses writes for milliseconds instead of for a full election. If the transfer
        // fails, the leader is removed anyway.
        let _handed_over = operator.call_leader(&Call::Transfer(None)).await;
    }
    match operator.call_leader(&Call::Change(Change::Remove(id))).await? {
        LeaderResponse::Done => {}
        // An earlier attempt of this command removed the member, but the response was lost.
        LeaderResponse::Rejected {
            rejection,
            maybe_done: true,
        } if rejection.reason == CallRejectionReason::Core(RejectionReason::UnknownMember(id)) => {}
        LeaderResponse::Rejected { rejection, .. } => return Err(rejection_to_error(&rejection)),
    }
    let is_out = |report: &StatusReport| {
        let configuration = &report.status.configuration;
        !configuration.members.contains_key(&id) && !configuration.is_joint()
    };
    let out = operator
        .wait_for_leader_status(
            "the membership change started, but its completion could not be confirmed",
            is_out,
        )
        .await?;
    // The leader already uses the new membership. The membership change is committed once the commit index reaches the
    // leader's current last log index.
    let end = out.status.last;
    let is_committed = |report: &StatusReport| is_out(report) && report.status.committed >= end;
    let after = operator
        .wait_for_leader_status(
            "the membership change was accepted, but its commit could not be confirmed",
            is_committed,
        )
        .await?;
    Ok(format!(
        "removed node {id} from the cluster (members: {}; leader: node {}). Stop node {id} if it is still running; \
         it can rejoin only with an empty data directory",
        format_member_ids(&after),
        after.identity.node_id
    ))
}

/// Transfers leadership and reports the new leader.
pub(super) async fn transfer(operator: &ClusterAdminClient, id: Option<u64>) -> Result<String, Failure> {
    let before = leader_status(operator).await?;
    let from = before.identity.node_id;
    let term = before.status.term;
    let to = id.map(NodeId);
    if to == Some(from) {
        return Ok(format!("node {from} is already the leader"));
    }
    match operator.call_leader(&Call::Transfer(to)).await? {
        LeaderResponse::Done => {}
        LeaderResponse::Rejected { rejection, .. } => return Err(rejection_to_error(&rejection)),
    }
    let after = operator
        .wait_for_leader_status("the leader stepped down, but no new leader was found", |report| {
            report.status.term > term
        })
        .await?;
    let now = after.identity.node_id;
    match to {
        Some(to) if to != now => Err(Failure::Failed(format!(
            "node {now} won the election instead of node {to}; run the command again if node {to} must be the leader"
        ))),
        _ => Ok(format!(
            "node {now} is now the leader in term {} (previous leader: node {from})",
            after.status.term
        )),
    }
}

/// The status of the leader.
async fn leader_status(operator: &ClusterAdminClient) -> Result<StatusReport, Failure> {
    // Fails immediately with a suitable message if no member responds.
    let first = operator.status_from_any_seed().await?;
    if first.status.role == RoleKind::Leader {
        return Ok(first);
    }
    if let Some(sentence) = lost_majority_advice(operator, &first).await {
        return Err(Failure::Failed(format!("nothing was changed: {sentence}")));
    }
    match operator
        .wait_for_leader_status("no leader was found", |report| {
            report.status.role == RoleKind::Leader
        })
        .await
    {
        Err(Failure::Unknown(_)) => Err(Failure::Failed(format!(
            "node {} is responding but has no leader; nothing was changed. Start enough members for a quorum and \
             check `rnacos cluster status`",
            first.identity.node_id
        ))),
        other => other,
    }
}

fn rejection_to_error(rejected: &CallRejection) -> Failure {
    Failure::Failed(format!("{}; nothing was changed", rejected.sentence))
}

fn format_member_ids(report: &StatusReport) -> String {
    let members = report.status.configuration.members.keys();
    members.map(|id| id.0.to_string()).collect::<Vec<_>>().join(", ")
}
