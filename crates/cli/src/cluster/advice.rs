//! Suggests the next step for each cluster problem. If a problem involves several nodes, the advice covers all of them,
//! because per-node advice would not solve it.

use raft::{DiskSpaceLevel, Index, NodeId};

use super::report::{MemberReports, MemberView};
use super::status_error::{StatusError, StatusErrorKind};
use engine::cluster::{ReplicaState, StatusReport};

/// States which node's membership the table shows when no leader has responded.
pub(super) fn membership_source_message(base: &StatusReport, is_explained: bool) -> String {
    let id = base.identity.node_id;
    let shown = format!("the table shows the membership as seen by node {id}");
    if let Some(leader) = base.status.leader {
        return format!("node {leader} is the leader but did not respond to this command; {shown}");
    }
    if is_explained {
        return format!("no leader is responding, and node {id} rejects writes; {shown}");
    }
    format!(
        "no leader is responding, and node {id} rejects writes; {shown}. Enough nodes are running to elect a leader: \
         retry in a few seconds, then check the network between them"
    )
}

/// Explains why there is no leader and what to do, if the status reports show the cause. `base` is the report that
/// provides the member list. Returns no advice if the nodes can elect a leader.
pub(super) fn no_leader_advice(base: &StatusReport, reports: &MemberReports) -> Vec<String> {
    let configuration = &base.status.configuration;
    let report_of = |id| {
        let found = reports.iter().find(|(member, _)| member.id == id);
        found.and_then(|(_, report)| report.as_ref().ok())
    };
    let heard = || reports.iter().filter_map(|(_, report)| report.as_ref().ok());
    if let Some(reason) = heard().find_map(|report| report.recovered_peer_warning.as_ref()) {
        return vec![format!("the members are split: {reason}")];
    }
    if let Some(follower) = heard().find(|report| report.status.leader.is_some()) {
        return vec![unreachable_leader_advice(follower, reports)];
    }
    if configuration.has_quorum(|id| report_of(id).is_some_and(counts_toward_quorum)) {
        return Vec::new();
    }
    let missing: Vec<(NodeId, &StatusError)> = reports
        .iter()
        .filter(|(member, _)| configuration.is_voter(member.id))
        .filter_map(|(member, report)| Some((member.id, report.as_ref().err()?)))
        .collect();
    let refusing: Vec<_> = missing
        .iter()
        .filter(|(_, why)| why.kind.is_rejection())
        .collect();
    if !refusing.is_empty() {
        let are_majority =
            configuration.has_quorum(|id| refusing.iter().any(|(refusing, _)| *refusing == id));
        return rejecting_nodes_advice(base, reports, are_majority);
    }
    let silent: Vec<NodeId> = missing.iter().map(|(id, _)| *id).collect();
    if heard().any(is_wiped_for_repair) {
        return wiped_members_advice(reports, &silent);
    }
    if configuration.has_quorum(|id| report_of(id).is_some()) {
        let doubtful = configuration.voters.iter().copied();
        let doubtful: Vec<NodeId> = doubtful
            .filter(|id| report_of(*id).is_some_and(|report| !counts_toward_quorum(report)))
            .collect();
        return vec![possible_data_loss_advice(&doubtful, &silent)];
    }
    let best = heard().max_by_key(|report| (report.status.committed, report.status.last));
    let best = best.map_or(&base.identity, |report| &report.identity);
    let id = best.node_id;
    let address = &best.address;
    vec![
        format!(
            "quorum lost: a majority of the voters is not responding (missing: node {}), so writes and member \
             removals are not possible. Restart these nodes with their existing data. If they are running, fix the \
             network between them and node {}",
            format_node_ids(silent),
            base.identity.node_id
        ),
        format!(
            "only if the data of the missing nodes is permanently lost: 1. stop all nodes; 2. on node {id}, which \
             has the most recent data, run `rnacos recover inspect`, then `rnacos recover force-single`; 3. start \
             node {id}; 4. empty the data directory of every other node and start it with \
             RNACOS_RAFT_JOIN_ADDR={address}. Never start a node from an old data directory again \
             (docs/operations/runbooks/majority-lost.md)"
        ),
    ]
}

/// Whether a node has discarded its state machine and its Raft log for a repair.
fn is_wiped_for_repair(report: &StatusReport) -> bool {
    report.status.suspicion.is_some() && report.status.last == Index(0)
}

/// Returns advice for a loss of quorum caused by members that discarded their data for a repair.
fn wiped_members_advice(reports: &MemberReports, silent: &[NodeId]) -> Vec<String> {
    let heard = || reports.iter().filter_map(|(_, report)| report.as_ref().ok());
    let emptied = format_node_ids(
        heard()
            .filter(|report| is_wiped_for_repair(report))
            .map(|report| report.identity.node_id),
    );
    let mut sentences = vec![format!(
        "node {emptied} quarantined its corrupted data in aside/ and is now empty; the remaining nodes do not form a \
         quorum"
    )];
    for report in heard() {
        let id = report.identity.node_id;
        if !is_wiped_for_repair(report) {
            sentences.push(format!(
                "node {id} still has its state tables, and its last log index is {}",
                report.status.last
            ));
        }
        sentences.extend(
            report
                .quarantined_logs
                .iter()
                .map(|log| format!("on node {id}, {log}")),
        );
    }
    let runbook = "follow docs/operations/runbooks/members-corrupt.md";
    sentences.push(match silent {
        [] => format!("the cluster cannot recover automatically, and a quarantined log in aside/ may contain writes that no \
             running node has; {runbook}"),
        _ => format!("start node {} with its existing data. If that is not possible or does not help, {runbook}", format_node_ids(silent.iter().copied())),
    });
    sentences
}

/// Returns advice for a leader that this command cannot reach but that a follower still can. No data is lost in this
/// case.
fn unreachable_leader_advice(follower: &StatusReport, reports: &MemberReports) -> String {
    let id = follower.identity.node_id;
    let missing = reports.iter().filter_map(|(member, report)| {
        let obstacle = report.as_ref().err()?;
        Some(format!("node {}: {obstacle}", member.id))
    });
    format!(
        "node {id} is in contact with the leader, so the cluster is working; run this command from a host that can \
         reach all members ({})",
        missing.collect::<Vec<_>>().join("; ")
    )
}

/// Whether the node's vote counts towards a majority.
fn counts_toward_quorum(report: &StatusReport) -> bool {
    report.status.suspicion.is_none() && report.failure.is_none()
}

/// Returns advice for a cluster that has no quorum because some members may have lost data.
fn possible_data_loss_advice(doubtful: &[NodeId], silent: &[NodeId]) -> String {
    let runbook = "follow docs/operations/runbooks/machines-rolled-back.md";
    let doubtful = format_node_ids(doubtful.iter().copied());
    let cause = format!(
        "node {doubtful} may be missing acknowledged writes, for example after its data directory was rolled back to \
         an outdated copy, and without it there is no quorum to elect a leader"
    );
    if silent.is_empty() {
        return format!("{cause}. The cluster cannot recover automatically; {runbook}");
    }
    let silent = format_node_ids(silent.iter().copied());
    format!(
        "{cause}. Start node {silent} with its existing data. If that is not possible or does not help, {runbook}"
    )
}

/// Advice for nodes that are running but reject connections from the node `base`. If they are a majority, they probably
/// form a cluster without that node.
fn rejecting_nodes_advice(base: &StatusReport, reports: &MemberReports, are_majority: bool) -> Vec<String> {
    let own = base.identity.node_id;
    let configuration = &base.status.configuration;
    let voters = reports
        .iter()
        .filter(|(member, _)| configuration.is_voter(member.id));
    let missing: Vec<_> = voters
        .filter_map(|(member, report)| Some((member, report.as_ref().err()?)))
        .collect();
    let mut kinds: Vec<StatusErrorKind> = missing.iter().map(|(_, reason)| reason.kind).collect();
    kinds.sort_unstable();
    kinds.dedup();
    let mut sentences = Vec::new();
    for kind in kinds {
        let of_kind: Vec<_> = missing.iter().filter(|(_, reason)| reason.kind == kind).collect();
        let ids = format_node_ids(of_kind.iter().map(|(member, _)| member.id));
        let details = of_kind.first().map_or("", |(_, reason)| &reason.details);
        sentences.push(match kind {
            StatusErrorKind::Unreachable => format!("node {ids} is not responding ({details}); start it with its existing data"),
            StatusErrorKind::Busy => format!("node {ids} is starting or stopping; retry in a few seconds"),
            StatusErrorKind::Token if are_majority => format!(
                "node {ids} is running but rejects node {own}, which has a different cluster token; set \
                 RNACOS_CLUSTER_TOKEN on node {own} to the token of the other nodes, and restart it"
            ),
            StatusErrorKind::Token => format!(
                "node {ids} is running but rejects node {own} because their cluster tokens differ; set \
                 RNACOS_CLUSTER_TOKEN to the same value on all nodes, and restart the nodes whose token changed"
            ),
            StatusErrorKind::Tls => format!(
                "node {ids} is running, but TLS connections from node {own} fail ({details}); check the certificate \
                 files and RNACOS_PEER_TLS on both sides"
            ),
            StatusErrorKind::Version => {
                format!("node {ids} runs a version that is incompatible with node {own} ({details})")
            }
            StatusErrorKind::OtherCluster | StatusErrorKind::OtherNode => {
                format!("a different node responds at the address of node {ids} ({details})")
            }
        });
    }
    if are_majority && let Some((member, _)) = missing.iter().find(|(_, reason)| reason.kind.is_rejection()) {
        sentences.push(format!(
            "the other nodes form a quorum, so the cluster is probably working without node {own}; query one of \
             them, using its cluster token (`rnacos cluster status --at {}`)",
            member.address
        ));
    }
    sentences
}

/// Returns advice for one member; `None` if the member has no problem. `leads` is true if the member list comes from a
/// leader and is therefore current. If the absence of a leader has already been explained (`is_explained`), members
/// with no other problem get no advice.
pub(super) fn member_advice(
    member: &MemberView,
    report: &Result<StatusReport, StatusError>,
    leads: bool,
    is_explained: bool,
) -> Option<String> {
    let id = member.id;
    let report = match report {
        Ok(report) => report,
        Err(_) if is_explained => return None,
        Err(obstacle) => return Some(missing_member_advice(id, obstacle, leads)),
    };
    if let Some(failure) = &report.failure {
        return Some(format!(
            "node {id} has failed ({failure}); check its log, fix the disk and restart the node"
        ));
    }
    if member.suspect_since_boot.is_some() {
        return (!is_explained).then(|| {
            format!(
                "node {id} may have lost acknowledged writes and does not count toward the quorum until a leader has \
                 resynchronized it; if that does not happen, run `rnacos recover inspect` on that node"
            )
        });
    }
    if report.replica_state == Some(ReplicaState::Lagging) {
        let step = match report.space {
            DiskSpaceLevel::Ample => {
                "check the node's log, its disk and its network connection to the leader"
            }
            DiskSpaceLevel::Low | DiskSpaceLevel::Critical => {
                "the node is low on disk space; free up space on its data volume"
            }
        };
        return Some(format!(
            "node {id} is lagging and redirects its clients to other nodes: {step}"
        ));
    }
    if report.space != DiskSpaceLevel::Ample {
        return Some(format!(
            "node {id} is low on disk space; free up space on its data volume"
        ));
    }
    (report.status.leader.is_none() && !is_explained).then(|| {
        format!("node {id} has no contact with a leader; check the network between it and the other nodes")
    })
}

fn missing_member_advice(id: u64, obstacle: &StatusError, leads: bool) -> String {
    match obstacle.kind {
        StatusErrorKind::Unreachable if leads => format!(
            "node {id} is not responding ({obstacle}); start it. If its data is lost, run `rnacos cluster remove \
             {id}`, then start it with an empty data directory and RNACOS_RAFT_JOIN_ADDR set to another member"
        ),
        StatusErrorKind::Unreachable => format!("node {id} is not responding ({obstacle}); start it"),
        StatusErrorKind::Busy => format!("node {id} is starting or stopping; retry in a few seconds"),
        StatusErrorKind::Token => format!(
            "node {id} is running but has a different cluster token; set its RNACOS_CLUSTER_TOKEN to the token of \
             the other nodes, and restart it. Do not remove the node: it still has its data"
        ),
        StatusErrorKind::Tls => format!(
            "node {id} is running, but TLS connections to it fail ({obstacle}); check its certificate files and \
             RNACOS_PEER_TLS. Do not remove the node: it still has its data"
        ),
        StatusErrorKind::Version => format!(
            "node {id} runs a version that is incompatible with the other nodes ({obstacle}). Do not remove the \
             node: it still has its data"
        ),
        StatusErrorKind::OtherNode if leads => {
            format!(
                "the node at the address of node {id} has a different ID or data directory than expected \
                ({obstacle})"
            )
        }
        StatusErrorKind::OtherCluster | StatusErrorKind::OtherNode => {
            format!("a different node responds at the address of node {id} ({obstacle})")
        }
    }
}

/// Formats node IDs as `1, 2, 3`.
fn format_node_ids(ids: impl IntoIterator<Item = NodeId>) -> String {
    let ids: Vec<String> = ids.into_iter().map(|id| id.to_string()).collect();
    ids.join(", ")
}
