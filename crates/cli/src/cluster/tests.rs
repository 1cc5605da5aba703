//! Tests of the exact output of the cluster commands.

use std::collections::BTreeMap;

use raft::{
    Boot, Configuration, DiskSpaceLevel, Incarnation, Index, Member, NodeId, PeerStatus, RoleKind, Status,
    Term,
};
use storage::ClusterId;

use super::report::{MemberReports, build_cluster_view};
use super::status_error::{StatusError, StatusErrorKind};
use super::{ClusterOutcome, Failure, outcome_exit_code, to_json};
use engine::cluster::{Divergence, Identity, StatusReport};

#[test]
fn healthy_cluster_prints_only_table() {
    let leader = status_report(1, RoleKind::Leader);
    let view = build_cluster_view(
        &leader,
        &leader,
        &successful_reports([
            leader.clone(),
            status_report(2, RoleKind::Follower),
            status_report(3, RoleKind::Follower),
        ]),
    );
    assert!(view.is_healthy());
    assert_eq!(
        view.to_string(),
        "\
cluster 000000000000000000000000000000ab: leader node 1, term 7, committed 40

ID  ADDRESS      ROLE      TERM  LAST  COMMITTED  APPLIED  LAG  SPACE  STATE
1   node-1:9848  leader    7     41    40         40       0    ok     ok
2   node-2:9848  follower  7     41    40         38       2    ok     ok
3   node-3:9848  follower  7     41    40         37       3    ok     ok
"
    );
    assert_eq!(
        outcome_exit_code(&Ok(ClusterOutcome::View(Box::new(view)))) as u8,
        0
    );
}

#[test]
fn problems_are_reported_with_advice() {
    let mut leader = status_report(1, RoleKind::Leader);
    leader.status.configuration.voters.remove(&NodeId(3));
    leader.status.peers = vec![PeerStatus {
        id: NodeId(3),
        matched: Index(5),
        next: Index(6),
        inflight: 1,
        in_snapshot: true,
        active: true,
        suspect: false,
        space: DiskSpaceLevel::Low,
    }];
    let mut suspect = status_report(2, RoleKind::Follower);
    suspect.status.suspicion = Some(Boot(4));
    let mut reports = successful_reports([leader.clone(), suspect]);
    reports.push((
        member(3),
        Err(status_error(
            StatusErrorKind::Unreachable,
            "node-3:9848 cannot be reached: refused",
        )),
    ));
    let view = build_cluster_view(&leader, &leader, &reports);
    assert_eq!(
        view.to_string(),
        "\
cluster 000000000000000000000000000000ab: leader node 1, term 7, committed 40

ID  ADDRESS      ROLE      TERM  LAST  COMMITTED  APPLIED  LAG  SPACE  STATE
1   node-1:9848  leader    7     41    40         40       0    ok     ok
2   node-2:9848  follower  7     41    40         38       2    ok     suspect since boot 4
3   node-3:9848  learner   -     -     -          -        -    low    unreachable from this host, but connected to the leader

! node 2 may have lost acknowledged writes and does not count toward the quorum until a leader has resynchronized it; \
if that does not happen, run `rnacos recover inspect` on that node
! node 3 is not responding (node-3:9848 cannot be reached: refused); start it. If its data is lost, run `rnacos cluster \
remove 3`, then start it with an empty data directory and RNACOS_RAFT_JOIN_ADDR set to another member
"
    );
    assert_eq!(
        outcome_exit_code(&Ok(ClusterOutcome::View(Box::new(view)))) as u8,
        4
    );
}

#[test]
fn removed_node_and_missing_leader_are_reported() {
    let mut base = status_report(1, RoleKind::Follower);
    base.status.leader = None;
    let mut removed = status_report(4, RoleKind::PreCandidate);
    removed.status.leader = None;
    let view = build_cluster_view(&removed, &base, &successful_reports([base.clone()]));
    assert_eq!(view.leader, None);
    assert!(!view.is_healthy());
    let text = view.to_string();
    assert!(text.contains("no leader is responding"), "{text}");
    assert!(
        text.contains("node 4, which this command connected to, is not a member"),
        "{text}"
    );
    assert!(text.contains("knows no leader"), "{text}");
}

#[test]
fn lost_majority_prints_recovery_steps() {
    let mut base = status_report(1, RoleKind::Follower);
    base.status.leader = None;
    let mut reports = successful_reports([base.clone()]);
    let silent = || Err(status_error(StatusErrorKind::Unreachable, "refused"));
    reports.extend([(member(2), silent()), (member(3), silent())]);
    let text = build_cluster_view(&base, &base, &reports).to_string();
    assert!(text.contains("(missing: node 2, 3)"), "{text}");
    assert!(text.contains("on node 1, which has the most"), "{text}");
    assert!(text.contains("recover force-single"), "{text}");
    assert!(!text.contains("cluster remove"), "{text}");
    // The other nodes have continued without this node, so the advice must not make it form a second cluster.
    base.recovered_peer_warning = Some("node 3 has left".to_owned());
    *reports.first_mut().expect("node 1") = (member(1), Ok(base.clone()));
    let text = build_cluster_view(&base, &base, &reports).to_string();
    assert!(text.contains("split: node 3 has left"), "{text}");
    assert!(!text.contains("force-single"), "{text}");
}

/// Node 2 was restarted with wrong settings. The others are running, reject it, and form a cluster without it.
#[test]
fn rejecting_node_is_not_reported_as_unresponsive() {
    let mut odd = status_report(2, RoleKind::PreCandidate);
    odd.status.leader = None;
    for (kind, setting) in [
        (StatusErrorKind::Token, "set RNACOS_CLUSTER_TOKEN on node 2"),
        (StatusErrorKind::Tls, "RNACOS_PEER_TLS"),
        (StatusErrorKind::Version, "a version"),
        (StatusErrorKind::OtherCluster, "a different node responds"),
        (StatusErrorKind::Busy, "retry in a few seconds"),
    ] {
        let mut reports = successful_reports([odd.clone()]);
        reports.extend([1, 3].map(|id| (member(id), Err(status_error(kind, "no")))));
        let text = build_cluster_view(&odd, &odd, &reports).to_string();
        assert!(text.contains("node 1, 3"), "{text}");
        assert!(text.contains(setting), "{text}");
        assert!(text.contains("--at node-1:9848"), "{text}");
        assert!(!text.contains("recover"), "{text}");
        assert!(!text.contains("remove"), "{text}");
    }
    // Query the status through another node, which is in contact with the leader.
    let leader = status_report(1, RoleKind::Leader);
    let mut reports = successful_reports([leader.clone(), status_report(3, RoleKind::Follower)]);
    reports.push((member(2), Err(status_error(StatusErrorKind::Token, "no"))));
    let text = build_cluster_view(&leader, &leader, &reports).to_string();
    assert!(text.contains("refuses: other token"), "{text}");
    assert!(
        text.contains("node 2 is running but has a different cluster token"),
        "{text}"
    );
    assert!(!text.contains("cluster remove"), "{text}");
}

/// One missing voter rejects the request and the other is unresponsive. Recovery is not advised while either is
/// reachable.
#[test]
fn recovery_is_advised_only_if_no_missing_voter_is_reachable() {
    let mut base = status_report(1, RoleKind::Follower);
    base.status.leader = None;
    let mut reports = successful_reports([base.clone()]);
    reports.push((member(2), Err(status_error(StatusErrorKind::Token, "no"))));
    reports.push((
        member(3),
        Err(status_error(StatusErrorKind::Unreachable, "refused")),
    ));
    let text = build_cluster_view(&base, &base, &reports).to_string();
    assert!(text.contains("the same value on all nodes"), "{text}");
    assert!(text.contains("node 3 is not responding"), "{text}");
    assert!(!text.contains("force-single"), "{text}");
}

/// The command reaches a follower, but not the leader. No data is lost.
#[test]
fn leader_reachable_only_by_followers_is_not_reported_lost() {
    let base = status_report(2, RoleKind::Follower);
    let mut reports = successful_reports([base.clone()]);
    let silent = || Err(status_error(StatusErrorKind::Unreachable, "no route"));
    reports.extend([(member(1), silent()), (member(3), silent())]);
    let text = build_cluster_view(&base, &base, &reports).to_string();
    assert!(
        text.contains("node 1 is the leader but did not respond to this command"),
        "{text}"
    );
    assert!(text.contains("node 2 is in contact with the leader"), "{text}");
    assert!(
        !text.contains("force-single") && !text.contains("start it"),
        "{text}"
    );
}

/// All machines were rolled back to snapshots, so most nodes may have lost acknowledged data. Per-node advice does not
/// help.
#[test]
fn majority_with_data_loss_is_reported_as_one_problem() {
    let mut reports = [1, 2, 3].map(|id| status_report(id, RoleKind::Follower));
    for report in &mut reports {
        report.status.leader = None;
    }
    reports[0].status.suspicion = Some(Boot(4));
    reports[1].status.suspicion = Some(Boot(4));
    let base = reports[2].clone();
    let mut reports = successful_reports(reports);
    let attention = build_cluster_view(&base, &base, &reports).attention;
    assert_eq!(attention.len(), 2, "{attention:?}");
    let step = &attention[1];
    assert!(
        step.starts_with("node 1, 2 may be missing acknowledged writes"),
        "{step}"
    );
    assert!(
        step.contains(
            "cannot recover automatically; follow docs/operations/runbooks/machines-rolled-back.md"
        ),
        "{step}"
    );
    // If the third node is down, it may be the one with the complete data.
    let mut base = status_report(1, RoleKind::Follower);
    base.status.leader = None;
    base.status.suspicion = Some(Boot(4));
    reports[2].1 = Err(status_error(StatusErrorKind::Unreachable, "refused"));
    let attention = build_cluster_view(&base, &base, &reports).attention;
    assert!(
        attention[1].contains("Start node 3 with its existing data"),
        "{attention:?}"
    );
}

#[test]
fn json_output_and_exit_code_match_outcome() {
    let cases = [
        (Ok(ClusterOutcome::Done("node 3 leads".to_owned())), "done", 0),
        (Err(Failure::Failed("no".to_owned())), "not-done", 1),
        (Err(Failure::Unknown("perhaps".to_owned())), "unknown", 3),
    ];
    for (response, outcome, code) in cases {
        assert_eq!(outcome_exit_code(&response) as u8, code);
        let json: serde_json::Value = serde_json::from_str(&to_json(&response)).expect("JSON");
        assert_eq!(json["outcome"], outcome);
    }
    let leader = status_report(1, RoleKind::Leader);
    let response = Ok(ClusterOutcome::View(Box::new(build_cluster_view(
        &leader,
        &leader,
        &successful_reports([leader.clone()]),
    ))));
    let json: serde_json::Value = serde_json::from_str(&to_json(&response)).expect("JSON");
    assert_eq!(json["leader"], 1);
    assert_eq!(json["members"][0]["role"], "leader");
}

/// A certificate that expires in ten days must not block an upgrade that waits for exit code 0.
#[test]
fn notices_are_shown_without_affecting_health() {
    let mut leader = status_report(1, RoleKind::Leader);
    leader.notices = vec![
        "the API token ci ends".to_owned(),
        "node 1: a certificate ends".to_owned(),
    ];
    let mut follower = status_report(2, RoleKind::Follower);
    follower.notices = vec!["the API token ci ends".to_owned()];
    let shown = build_cluster_view(&leader, &leader, &successful_reports([leader.clone(), follower]));
    assert!(shown.is_healthy());
    let text = shown.to_string();
    assert!(
        text.ends_with("ok\n\n- node 1: a certificate ends\n- the API token ci ends\n"),
        "{text}"
    );
    let response = Ok(ClusterOutcome::View(Box::new(shown)));
    assert_eq!(outcome_exit_code(&response) as u8, 0);
    let json: serde_json::Value = serde_json::from_str(&to_json(&response)).expect("JSON");
    assert_eq!(json["notices"][1], "the API token ci ends");
}

#[test]
fn limit_usage_and_failure_headroom_are_shown() {
    use engine::capacity::LimitUsage;
    let mut leader = status_report(1, RoleKind::Leader);
    let mut follower = status_report(2, RoleKind::Follower);
    leader.limit_usage = vec![
        LimitUsage::new(LimitUsage::MEMORY, 1, 4),
        LimitUsage::new(LimitUsage::CONNECTIONS, 70, 100),
    ];
    follower.limit_usage = vec![LimitUsage::new(LimitUsage::CONNECTIONS, 40, 100)];
    let shown = build_cluster_view(&leader, &leader, &successful_reports([leader.clone(), follower]));
    assert!(shown.is_healthy());
    let text = shown.to_string();
    let expected = "\n\nnode 1 resource usage: memory 25 %, connections 70 %\nnode 2 resource usage: connections 40 %\n\n\
                    - if node 1 fails, the other nodes do not have enough capacity for its connections: ";
    assert!(text.contains(expected), "{text}");
}

#[test]
fn dns_line_is_shown_for_members_with_dns_port() {
    let leader = status_report(1, RoleKind::Leader);
    let mut follower = status_report(2, RoleKind::Follower);
    follower.dns = Some("*.nacos at 10.0.0.2:5353, for namespace public".to_owned());
    let text =
        build_cluster_view(&leader, &leader, &successful_reports([leader.clone(), follower])).to_string();
    let expected = "\n\nnode 2 serves DNS: *.nacos at 10.0.0.2:5353, for namespace public\n";
    assert!(text.ends_with(expected), "{text}");
}

fn status_error(kind: StatusErrorKind, details: &str) -> StatusError {
    let details = details.to_owned();
    StatusError { kind, details }
}

fn successful_reports<const N: usize>(reports: [StatusReport; N]) -> MemberReports {
    reports
        .map(|report| (member(report.identity.node_id.0), Ok(report)))
        .into()
}

#[test]
fn divergence_is_reported_once_with_diverged_member() {
    let found = |node, from: &[u64], from_majority| Divergence {
        node: NodeId(node),
        from: from.iter().copied().map(NodeId).collect(),
        from_majority,
        since: Index(30),
        last_equal_index: Index(29),
    };
    let mut reports = [1, 2, 3].map(|id| {
        status_report(
            id,
            if id == 1 {
                RoleKind::Leader
            } else {
                RoleKind::Follower
            },
        )
    });
    reports[0].divergences = vec![found(2, &[1, 3], true)];
    reports[1].divergences = vec![found(1, &[2], false)];
    reports[2].divergences = vec![found(2, &[3], true)];
    let leader = reports[0].clone();
    let view = build_cluster_view(&leader, &leader, &successful_reports(reports));
    assert_eq!(
        view.attention,
        [
            "the data of node 2 differs from that of node 1, 3 since log entry 30 (last identical at entry 29); node 2 \
             is in the minority, but may have writes that the other nodes have lost: first run `rnacos backup FILE` on \
             it. Then stop it, run `rnacos cluster remove 2` on another member, move its data directory away, and start \
             it with RNACOS_RAFT_JOIN_ADDR set to another member"
        ]
    );
    assert_eq!(view.members[1].state, "differs from the majority");
    assert_eq!(
        (view.members[0].differs_since, view.members[1].differs_since),
        (None, Some(30))
    );
    assert_eq!(
        outcome_exit_code(&Ok(ClusterOutcome::View(Box::new(view)))) as u8,
        4
    );
}

fn member(id: u64) -> Member {
    Member {
        id: NodeId(id),
        incarnation: Incarnation(100 + id),
        address: format!("node-{id}:9848"),
    }
}

fn status_report(id: u64, role: RoleKind) -> StatusReport {
    let members: BTreeMap<_, _> = [1, 2, 3].map(|id| (NodeId(id), member(id))).into();
    StatusReport {
        identity: Identity {
            cluster_id: Some(ClusterId(0xab)),
            node_id: NodeId(id),
            incarnation: Incarnation(100 + id),
            boot: Boot(4),
            feature_level: 1,
            address: format!("node-{id}:9848"),
            ..Identity::for_cli_command()
        },
        status: Status {
            term: Term(7),
            role,
            leader: Some(NodeId(1)),
            last: Index(41),
            durable: Index(41),
            committed: Index(40),
            applied: Index(if id == 1 { 40 } else { 40 - id }),
            configuration: Configuration {
                voters: members.keys().copied().collect(),
                members,
                ..Configuration::default()
            },
            ..Status::default()
        },
        space: DiskSpaceLevel::Ample,
        failure: None,
        warnings: Vec::new(),
        notices: Vec::new(),
        dns: None,
        replica_state: None,
        quarantined_logs: Vec::new(),
        limit_usage: Vec::new(),
        recovered_peer_warning: None,
        divergences: Vec::new(),
    }
}
