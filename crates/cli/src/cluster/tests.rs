//! Tests of the exact output of the cluster commands.

use std::collections::BTreeMap;

use raft::{
    Boot, Configuration, Incarnation, Index, Member, NodeId, PeerStatus, RoleKind, Space, Status, Term,
};
use storage::ClusterId;

use super::obstacle::{Obstacle, ObstacleKind};
use super::report::{Reports, view};
use super::{ClusterAnswer, Failure, exit, to_json};
use engine::cluster::{Divergence, Identity, StatusReport};

#[test]
fn a_cluster_that_is_well_is_a_table_and_nothing_else() {
    let leader = report(1, RoleKind::Leader);
    let view = view(
        &leader,
        &leader,
        &heard([
            leader.clone(),
            report(2, RoleKind::Follower),
            report(3, RoleKind::Follower),
        ]),
    );
    assert!(view.is_well());
    assert_eq!(
        view.to_string(),
        "\
cluster 000000000000000000000000000000ab: leader node 1, term 7, committed 40

ID  ADDRESS      ROLE      TERM  LAST  COMMITTED  APPLIED  LAG  SPACE  STATE
1   node-1:9848  leader    7     41    40         40       0    ok     ok
2   node-2:9848  follower  7     41    40         38       2    ample  ok
3   node-3:9848  follower  7     41    40         37       3    ample  ok
"
    );
    assert_eq!(exit(&Ok(ClusterAnswer::View(Box::new(view)))) as u8, 0);
}

#[test]
fn what_is_wrong_is_said_with_what_to_do() {
    let mut leader = report(1, RoleKind::Leader);
    leader.status.configuration.voters.remove(&NodeId(3));
    leader.status.peers = vec![PeerStatus {
        id: NodeId(3),
        matched: Index(5),
        next: Index(6),
        inflight: 1,
        in_snapshot: true,
        active: true,
        suspect: false,
        space: Space::Low,
    }];
    let mut suspect = report(2, RoleKind::Follower);
    suspect.status.suspicion = Some(Boot(4));
    let mut reports = heard([leader.clone(), suspect]);
    reports.push((
        member(3),
        Err(obstacle(
            ObstacleKind::Silent,
            "node-3:9848 cannot be reached: refused",
        )),
    ));
    let view = view(&leader, &leader, &reports);
    assert_eq!(
        view.to_string(),
        "\
cluster 000000000000000000000000000000ab: leader node 1, term 7, committed 40

ID  ADDRESS      ROLE      TERM  LAST  COMMITTED  APPLIED  LAG  SPACE  STATE
1   node-1:9848  leader    7     41    40         40       0    ok     ok
2   node-2:9848  follower  7     41    40         38       2    ok     suspect since boot 4
3   node-3:9848  learner   -     -     -          -        -    low    unreachable from here, the leader hears it

! node 2 may have lost acknowledged writes and does not count toward the quorum until a leader has resynchronized it; \
if that does not happen, run `rnacos recover inspect` on that node
! node 3 is not responding (node-3:9848 cannot be reached: refused); start it. If its data is lost, run `rnacos cluster \
remove 3`, then start it with an empty data directory and RNACOS_RAFT_JOIN_ADDR set to another member
"
    );
    assert_eq!(exit(&Ok(ClusterAnswer::View(Box::new(view)))) as u8, 4);
}

#[test]
fn a_node_that_was_taken_out_and_a_missing_leader_are_named() {
    let mut base = report(1, RoleKind::Follower);
    base.status.leader = None;
    let mut removed = report(4, RoleKind::PreCandidate);
    removed.status.leader = None;
    let view = view(&removed, &base, &heard([base.clone()]));
    assert_eq!(view.leader, None);
    assert!(!view.is_well());
    let text = view.to_string();
    assert!(text.contains("no leader is responding"), "{text}");
    assert!(
        text.contains("node 4, which was contacted first, is not (or no longer) a member"),
        "{text}"
    );
    assert!(text.contains("knows no leader"), "{text}");
}

#[test]
fn a_lost_majority_is_answered_by_the_steps_of_a_recovery() {
    let mut base = report(1, RoleKind::Follower);
    base.status.leader = None;
    let mut reports = heard([base.clone()]);
    let silent = || Err(obstacle(ObstacleKind::Silent, "refused"));
    reports.extend([(member(2), silent()), (member(3), silent())]);
    let text = view(&base, &base, &reports).to_string();
    assert!(text.contains("(missing: node 2, 3)"), "{text}");
    assert!(text.contains("on node 1, which has the most"), "{text}");
    assert!(text.contains("recover force-single"), "{text}");
    assert!(!text.contains("cluster remove"), "{text}");
    // The other nodes have continued without this one, so the advice must not turn it into a second cluster.
    base.left_behind = Some("node 3 has left".to_owned());
    *reports.first_mut().expect("node 1") = (member(1), Ok(base.clone()));
    let text = view(&base, &base, &reports).to_string();
    assert!(text.contains("abandoned: node 3 has left"), "{text}");
    assert!(!text.contains("force-single"), "{text}");
}

/// Node 2 was restarted with wrong settings. The others are running, reject it, and form a cluster without it.
#[test]
fn a_refusal_is_no_silence() {
    let mut odd = report(2, RoleKind::PreCandidate);
    odd.status.leader = None;
    for (kind, setting) in [
        (ObstacleKind::Token, "set RNACOS_CLUSTER_TOKEN on node 2"),
        (ObstacleKind::Tls, "RNACOS_PEER_TLS"),
        (ObstacleKind::Version, "a version"),
        (ObstacleKind::OtherCluster, "a different node responds"),
        (ObstacleKind::Busy, "retry in a few seconds"),
    ] {
        let mut reports = heard([odd.clone()]);
        reports.extend([1, 3].map(|id| (member(id), Err(obstacle(kind, "no")))));
        let text = view(&odd, &odd, &reports).to_string();
        assert!(text.contains("node 1, 3"), "{text}");
        assert!(text.contains(setting), "{text}");
        assert!(text.contains("--at node-1:9848"), "{text}");
        assert!(!text.contains("recover"), "{text}");
        assert!(!text.contains("remove"), "{text}");
    }
    // The same query on another node, which is in contact with the leader.
    let leader = report(1, RoleKind::Leader);
    let mut reports = heard([leader.clone(), report(3, RoleKind::Follower)]);
    reports.push((member(2), Err(obstacle(ObstacleKind::Token, "no"))));
    let text = view(&leader, &leader, &reports).to_string();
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
fn a_cluster_is_given_up_only_if_nobody_can_be_reached() {
    let mut base = report(1, RoleKind::Follower);
    base.status.leader = None;
    let mut reports = heard([base.clone()]);
    reports.push((member(2), Err(obstacle(ObstacleKind::Token, "no"))));
    reports.push((member(3), Err(obstacle(ObstacleKind::Silent, "refused"))));
    let text = view(&base, &base, &reports).to_string();
    assert!(text.contains("the same value on all nodes"), "{text}");
    assert!(text.contains("node 3 is not responding"), "{text}");
    assert!(!text.contains("force-single"), "{text}");
}

/// The command reaches a follower, but not the leader. No data is lost.
#[test]
fn a_leader_that_only_others_reach_is_no_loss() {
    let base = report(2, RoleKind::Follower);
    let mut reports = heard([base.clone()]);
    let silent = || Err(obstacle(ObstacleKind::Silent, "no route"));
    reports.extend([(member(1), silent()), (member(3), silent())]);
    let text = view(&base, &base, &reports).to_string();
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

/// All machines were rolled back to snapshots, so most nodes are suspect. Per-node advice does not help.
#[test]
fn suspects_without_a_majority_are_one_problem() {
    let mut reports = [1, 2, 3].map(|id| report(id, RoleKind::Follower));
    for report in &mut reports {
        report.status.leader = None;
    }
    reports[0].status.suspicion = Some(Boot(4));
    reports[1].status.suspicion = Some(Boot(4));
    let base = reports[2].clone();
    let mut reports = heard(reports);
    let attention = view(&base, &base, &reports).attention;
    assert_eq!(attention.len(), 2, "{attention:?}");
    let step = &attention[1];
    assert!(
        step.starts_with("node 1, 2 may be missing acknowledged writes"),
        "{step}"
    );
    assert!(
        step.contains("cannot recover automatically; follow \"All machines were rolled back\""),
        "{step}"
    );
    // If the third node is down, it may be the one with the complete data.
    let mut base = report(1, RoleKind::Follower);
    (base.status.leader, base.status.suspicion) = (None, Some(Boot(4)));
    reports[2].1 = Err(obstacle(ObstacleKind::Silent, "refused"));
    let attention = view(&base, &base, &reports).attention;
    assert!(
        attention[1].contains("Start node 3 with its existing data"),
        "{attention:?}"
    );
}

#[test]
fn programs_get_an_object_and_a_code() {
    let cases = [
        (Ok(ClusterAnswer::Done("node 3 leads".to_owned())), "done", 0),
        (Err(Failure::NotDone("no".to_owned())), "not-done", 1),
        (Err(Failure::Unknown("perhaps".to_owned())), "unknown", 3),
    ];
    for (answer, outcome, code) in cases {
        assert_eq!(exit(&answer) as u8, code);
        let json: serde_json::Value = serde_json::from_str(&to_json(&answer)).expect("JSON");
        assert_eq!(json["outcome"], outcome);
    }
    let leader = report(1, RoleKind::Leader);
    let answer = Ok(ClusterAnswer::View(Box::new(view(
        &leader,
        &leader,
        &heard([leader.clone()]),
    ))));
    let json: serde_json::Value = serde_json::from_str(&to_json(&answer)).expect("JSON");
    assert_eq!(json["leader"], 1);
    assert_eq!(json["members"][0]["role"], "leader");
}

/// A certificate that expires in ten days must not block an upgrade that waits for exit code 0.
#[test]
fn what_is_to_be_done_by_a_date_is_shown_and_no_problem_yet() {
    let mut leader = report(1, RoleKind::Leader);
    leader.notices = vec![
        "the API token ci ends".to_owned(),
        "node 1: a certificate ends".to_owned(),
    ];
    let mut follower = report(2, RoleKind::Follower);
    follower.notices = vec!["the API token ci ends".to_owned()];
    let shown = view(&leader, &leader, &heard([leader.clone(), follower]));
    assert!(shown.is_well());
    let text = shown.to_string();
    assert!(
        text.ends_with("ok\n\n- node 1: a certificate ends\n- the API token ci ends\n"),
        "{text}"
    );
    let answer = Ok(ClusterAnswer::View(Box::new(shown)));
    assert_eq!(exit(&answer) as u8, 0);
    let json: serde_json::Value = serde_json::from_str(&to_json(&answer)).expect("JSON");
    assert_eq!(json["notices"][1], "the API token ci ends");
}

#[test]
fn the_use_of_each_limit_is_shown_and_whether_a_node_may_fail() {
    use engine::capacity::Share;
    let (mut leader, mut follower) = (report(1, RoleKind::Leader), report(2, RoleKind::Follower));
    leader.shares = vec![
        Share::new(Share::MEMORY, 1, 4),
        Share::new(Share::CONNECTIONS, 70, 100),
    ];
    follower.shares = vec![Share::new(Share::CONNECTIONS, 40, 100)];
    let shown = view(&leader, &leader, &heard([leader.clone(), follower]));
    assert!(shown.is_well());
    let text = shown.to_string();
    let expected = "\n\nnode 1 resource usage: memory 25 %, connections 70 %\nnode 2 resource usage: connections 40 %\n\n\
                    - if node 1 fails, the other nodes do not have enough capacity for its connections: ";
    assert!(text.contains(expected), "{text}");
}

#[test]
fn members_with_a_dns_port_have_a_line() {
    let (leader, mut follower) = (report(1, RoleKind::Leader), report(2, RoleKind::Follower));
    follower.dns = Some("*.nacos at 10.0.0.2:5353, for namespace public".to_owned());
    let text = view(&leader, &leader, &heard([leader.clone(), follower])).to_string();
    let expected = "\n\nnode 2 serves DNS: *.nacos at 10.0.0.2:5353, for namespace public\n";
    assert!(text.ends_with(expected), "{text}");
}

fn obstacle(kind: ObstacleKind, sentence: &str) -> Obstacle {
    let sentence = sentence.to_owned();
    Obstacle { kind, sentence }
}

fn heard<const N: usize>(reports: [StatusReport; N]) -> Reports {
    reports
        .map(|report| (member(report.identity.node_id.0), Ok(report)))
        .into()
}

#[test]
fn data_that_differ_are_reported_once_with_the_member_that_is_wrong() {
    let found = |node, from: &[u64], from_majority| Divergence {
        node: NodeId(node),
        from: from.iter().copied().map(NodeId).collect(),
        from_majority,
        since: Index(30),
        equal: Index(29),
    };
    let mut reports = [1, 2, 3].map(|id| {
        report(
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
    let view = view(&leader, &leader, &heard(reports));
    assert_eq!(
        view.attention,
        [
            "the data of node 2 differs from that of node 1, 3 since log entry 30 (last identical at entry 29), which \
             matches the majority: stop node 2, run `rnacos cluster remove 2` on another member, move its data directory \
             away (it may contain writes that the other nodes do not have), and start it with RNACOS_RAFT_JOIN_ADDR set to another member"
        ]
    );
    assert_eq!(view.members[1].state, "differs from the majority");
    assert_eq!(
        (view.members[0].differs_since, view.members[1].differs_since),
        (None, Some(30))
    );
    assert_eq!(exit(&Ok(ClusterAnswer::View(Box::new(view)))) as u8, 4);
}

fn member(id: u64) -> Member {
    Member {
        id: NodeId(id),
        incarnation: Incarnation(100 + id),
        address: format!("node-{id}:9848"),
    }
}

fn report(id: u64, role: RoleKind) -> StatusReport {
    let members: BTreeMap<_, _> = [1, 2, 3].map(|id| (NodeId(id), member(id))).into();
    StatusReport {
        identity: Identity {
            cluster_id: Some(ClusterId(0xab)),
            node_id: NodeId(id),
            incarnation: Incarnation(100 + id),
            boot: Boot(4),
            feature_level: 1,
            address: format!("node-{id}:9848"),
            ..Identity::operator()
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
        space: Space::Ample,
        failure: None,
        warnings: Vec::new(),
        notices: Vec::new(),
        dns: None,
        replica_state: None,
        quarantined_logs: Vec::new(),
        shares: Vec::new(),
        left_behind: None,
        divergences: Vec::new(),
    }
}
