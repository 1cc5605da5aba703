//! A leader whose heartbeats get through while its entries do not.

use super::*;
use raft::Config;

const TICKS_PER_SECOND: u32 = 50;

fn cluster_led_by_node_1(ids: &[u64]) -> Cluster {
    let mut cluster = Cluster::new(ids, Config::default());
    cluster.elect(1);
    cluster
}

/// Runs the cluster while no AppendEntries request of node 1 reaches the nodes in `blocked`. Returns those requests.
fn run_without_appends(
    cluster: &mut Cluster,
    blocked: &[u64],
    seconds: u32,
) -> Vec<(NodeId, NodeId, Message)> {
    let mut withheld = Vec::new();
    let ids: Vec<u64> = cluster.nodes.keys().map(|id| id.0).collect();
    for _ in 0..seconds * TICKS_PER_SECOND {
        for id in &ids {
            cluster.tick(*id, 1);
        }
        while let Some((from, to, message)) = cluster.network.front() {
            if *from == NodeId(1) && blocked.contains(&to.0) && matches!(message.body, Body::Append(_)) {
                withheld.extend(cluster.network.pop_front());
            } else {
                cluster.deliver(1);
            }
        }
    }
    withheld
}

#[track_caller]
fn assert_node_1_still_leads(cluster: &Cluster) {
    let status = cluster.node(1).raft.status();
    assert_eq!((status.role, status.term), (RoleKind::Leader, Term(1)));
}

#[test]
fn leader_that_cannot_replicate_gives_way() {
    for ids in [&[1, 2, 3][..], &[1, 2, 3, 4, 5]] {
        let mut cluster = cluster_led_by_node_1(ids);
        cluster.propose(1, &["stuck"]);
        run_without_appends(&mut cluster, ids, 9);
        assert_node_1_still_leads(&cluster);

        run_without_appends(&mut cluster, ids, 2);
        cluster.propose(3, &["next"]);
        run_without_appends(&mut cluster, ids, 1);
        for node in cluster.nodes.values() {
            let written: Vec<_> = node.disk.state.iter().map(|(_, payload)| payload).collect();
            assert_eq!(written, ["next"]);
        }
    }
}

#[test]
fn leader_stays_if_the_others_cannot_elect_one() {
    let obstacles: [fn(&mut Cluster); 3] = [
        |cluster| cluster.crash(3),
        |cluster| cluster.step(3, Input::Space(DiskSpaceLevel::Low)),
        |cluster| cluster.restart(3, |disk, boot| disk.suspicion = Some(boot)),
    ];
    for obstacle in obstacles {
        let mut cluster = cluster_led_by_node_1(&[1, 2, 3]);
        obstacle(&mut cluster);
        cluster.propose(1, &["stuck"]);
        run_without_appends(&mut cluster, &[2, 3], 60);
        assert_node_1_still_leads(&cluster);
    }
}

#[test]
fn leader_stays_while_it_has_nothing_to_commit() {
    let mut cluster = cluster_led_by_node_1(&[1, 2, 3]);
    run_without_appends(&mut cluster, &[2, 3], 60);
    cluster.propose(1, &["committed with node 2"]);
    run_without_appends(&mut cluster, &[3], 60);
    assert_node_1_still_leads(&cluster);
}

#[test]
fn leader_stays_while_its_followers_are_writing() {
    let mut cluster = cluster_led_by_node_1(&[1, 2, 3]);
    cluster.set_disk_paused(2, true);
    cluster.set_disk_paused(3, true);
    cluster.propose(1, &["slow"]);
    cluster.tick_all(60 * TICKS_PER_SECOND);
    for node in cluster.nodes.values() {
        assert_eq!(node.raft.status().term, Term(1));
    }
}

#[test]
fn leader_stays_while_a_slow_link_makes_progress() {
    // Each request takes 8 s, and there is always an uncommitted entry.
    let mut cluster = cluster_led_by_node_1(&[1, 2, 3]);
    cluster.propose(1, &["first"]);
    for _ in 0..5 {
        let late = run_without_appends(&mut cluster, &[2, 3], 8);
        cluster.propose(1, &["next"]);
        let count = late.len();
        for message in late.into_iter().rev() {
            cluster.network.push_front(message);
        }
        cluster.deliver(count);
    }
    assert_node_1_still_leads(&cluster);
    let status = cluster.node(1).raft.status();
    assert_eq!((status.committed, status.last), (Index(5), Index(7)));
}

#[test]
fn large_request_gets_the_time_of_a_slow_link() {
    let mut cluster = cluster_led_by_node_1(&[1, 2, 3]);
    cluster.propose(1, &[&"x".repeat(1 << 20)]);
    let late = run_without_appends(&mut cluster, &[2, 3], 41);
    cluster.network.extend(late);
    cluster.deliver_all_messages();
    assert_node_1_still_leads(&cluster);

    cluster.propose(1, &["small"]);
    run_without_appends(&mut cluster, &[2, 3], 11);
    assert_eq!(cluster.node(1).raft.status().leader, Some(NodeId(2)));
}

#[test]
fn removed_leader_hands_over_to_a_follower_that_is_writing() {
    let mut node = NodeUnderTest::new();
    let others = voters(&[1, 3]).encode();
    let removal = Entry::with_checksum(entry_id(1, 1), EntryKind::Configuration, others, Checksum(0));
    let append = AppendRequest {
        previous: EntryId::default(),
        entries: vec![removal],
        commit: Index(0),
    };
    node.pause_disk();
    node.receive_message(2, 1, Body::Append(append));
    node.receive_message(2, 1, Body::TimeoutNow);
    assert_eq!(node.status().role, RoleKind::Candidate);
}
