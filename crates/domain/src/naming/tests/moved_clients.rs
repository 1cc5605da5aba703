//! The instances that a node keeps for a client that moves or reconnects.

use super::*;

fn isolated_node_with_moved_client() -> Registry {
    let mut node = registry(LOCAL_ORIGIN);
    register(&mut node, 0, &connection("old"), "s", 1);
    node.is_isolated = true;
    node.retain_moved_instances(0, &"old".into());
    node
}

#[test]
fn retained_instance_ends_with_its_new_connection() {
    let mut node = isolated_node_with_moved_client();
    let mut peer = registry(PEER_ORIGIN);
    replicate_changes(0, &node, &mut peer);
    register(&mut peer, 1_000, &connection("new"), "s", 1);
    replicate_changes(1_000, &peer, &mut node);
    peer.disconnect_incrementally(2_000, &"new".into(), 10);
    replicate_changes(2_000, &peer, &mut node);
    assert_eq!(visible_instances(&node, "s"), []);
}

#[test]
fn slow_heartbeats_keep_an_instance_during_a_long_isolation() {
    let mut node = registry(LOCAL_ORIGIN);
    node.is_isolated = true;
    register(&mut node, 100_000, &Owner::Heartbeats, "s", 1);
    for now_ms in (100_000..160_000).step_by(100) {
        node.tick(now_ms);
    }
    assert_eq!(visible_instances(&node, "s"), [(1, true)]);
}

#[test]
fn partition_does_not_extend_the_retention() {
    for had_majority in [true, false] {
        let mut node = isolated_node_with_moved_client();
        node.tick(36_000);
        node.is_isolated = false;
        node.on_peer_connected(36_000, had_majority);
        node.tick(46_000);
        assert_eq!(visible_instances(&node, "s").is_empty(), had_majority);
    }
}

#[test]
fn deregistration_outlasts_the_record_of_a_lost_node() {
    let mut previous_run = registry(PEER_ORIGIN);
    register(&mut previous_run, 0, &connection("old"), "s", 1);
    let mut node = registry(LOCAL_ORIGIN);
    node.set_single_node(true);
    replicate_changes(0, &previous_run, &mut node);
    node.deregister_via_grpc(0, &"new".into(), &service("s"), &endpoint_with_port(1));
    node.confirmed_by_all = node.newest_revision();
    for now_ms in (0..=200_000).step_by(100) {
        node.tick(now_ms);
        assert_eq!(visible_instances(&node, "s"), []);
    }
}

#[test]
fn instance_stays_while_its_client_reconnects_to_any_node() {
    for ids in [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]] {
        let [mut lost, mut early, mut late] = ids.map(|node| registry(Origin { node, boot: 1 }));
        register(&mut lost, 0, &connection("0_10.0.9.1_1"), "s", 1);
        replicate_changes(0, &lost, &mut early);
        replicate_changes(0, &lost, &mut late);
        early.on_client_connected(1_000, "1_10.0.9.1_2");
        late.on_client_connected(25_000, "2_10.0.9.1_3");
        let run = LostRun {
            origin: lost.local_origin(),
            last_contact_ms: 0,
            reconnect_deadline_ms: None,
        };
        early.adopt_connections(30_000, run);
        replicate_changes(30_000, &early, &mut late);
        late.adopt_connections(30_000, run);
        late.drop_records_of_origin(45_000, lost.local_origin());
        for now_ms in (45_000..80_000).step_by(1_000) {
            early.tick(now_ms);
            late.tick(now_ms);
            replicate_changes(now_ms, &early, &mut late);
            let is_listed = !visible_instances(&late, "s").is_empty();
            assert_eq!(is_listed, now_ms < 70_000, "nodes {ids:?}, at {now_ms}");
        }
    }
}
