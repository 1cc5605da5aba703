//! The records of lost nodes, in cases that the simulator does not generate.

use super::*;

const OLD_CONNECTION: &str = "0_10.0.9.1_1";

/// A node that has the record of a connection to a peer.
fn node_with_remote_record() -> Registry {
    let mut peer = registry(PEER_ORIGIN);
    register(&mut peer, 0, &connection(OLD_CONNECTION), "s", 1);
    let mut node = registry(LOCAL_ORIGIN);
    replicate_changes(0, &peer, &mut node);
    node
}

#[test]
fn exemption_ends_if_the_node_is_lost_before_its_probe() {
    let mut node = node_with_remote_record();
    node.set_reachable_origins(0, &[PEER_ORIGIN].into());
    register(&mut node, 10, &connection("new"), "s", 1);
    node.disconnect(20, &"new".into());
    assert_eq!(visible_instances(&node, "s"), [(1, true)]);

    node.set_reachable_origins(30, &[].into());
    assert_eq!(visible_instances(&node, "s"), []);
}

#[test]
fn operator_removes_a_placeholder_for_as_long_as_it_exists() {
    let mut node = node_with_remote_record();
    let named = Endpoint::new("10.0.0.1", 1, "another-cluster");
    for endpoint in node.http_deregistration_targets(&service("s"), &named) {
        node.deregister(10, &service("s"), &endpoint);
    }
    for minute in 0..120 {
        node.tick(10 + minute * 60_000);
        assert_eq!(visible_instances(&node, "s"), [], "minute {minute}");
    }
}

#[test]
fn applications_that_start_after_a_reboot_keep_no_dead_provider() {
    let mut node = node_with_remote_record();
    node.on_client_connected(25_000, "1_10.0.9.1_2");
    register(&mut node, 25_000, &connection("1_10.0.9.1_2"), "other", 2);
    let lost = LostRun {
        origin: PEER_ORIGIN,
        last_contact_ms: 0,
        reconnect_deadline_ms: Some(45_000),
    };
    node.adopt_connections(30_000, lost);
    node.drop_records_of_origin(45_000, PEER_ORIGIN);
    assert_eq!(visible_instances(&node, "s"), [(1, true)]);

    node.on_client_connected(46_000, "2_10.0.9.1_3");
    node.tick(46_000);
    assert_eq!(visible_instances(&node, "s"), []);
}

#[test]
fn earlier_run_may_have_a_higher_boot_number() {
    let mut earlier = registry(Origin {
        boot: 9,
        ..LOCAL_ORIGIN
    });
    register(&mut earlier, 0, &connection("c"), "s", 1);
    let mut node = registry(LOCAL_ORIGIN);
    replicate_changes(0, &earlier, &mut node);
    assert_eq!(visible_instances(&node, "s"), [(1, true)]);
}

#[test]
fn exit_ends_a_record_that_an_isolated_node_has_retained() {
    let mut isolated = registry(PEER_ORIGIN);
    register(&mut isolated, 0, &connection(OLD_CONNECTION), "s", 1);
    let mut node = registry(LOCAL_ORIGIN);
    replicate_changes(0, &isolated, &mut node);
    isolated.retain_moved_instances(0, &OLD_CONNECTION.into());

    node.set_reachable_origins(10, &[PEER_ORIGIN].into());
    register(&mut node, 10, &connection("new"), "s", 1);
    replicate_changes(10, &node, &mut isolated);
    node.disconnect(20, &"new".into());
    replicate_changes(20, &node, &mut isolated);
    replicate_changes(20, &isolated, &mut node);
    assert_eq!(visible_instances(&node, "s"), []);
}

#[test]
fn isolated_node_expires_only_instances_whose_heartbeats_have_reached_it() {
    let mut node = registry(LOCAL_ORIGIN);
    for port in 1..=3 {
        register(&mut node, 0, &Owner::Heartbeats, "s", port);
    }
    node.is_isolated = true;
    // A load balancer sends the second instance to this node once, before it settles on another.
    node.heartbeat(5_000, &service("s"), &endpoint_with_port(2), None);
    node.heartbeat(20_000, &service("s"), &endpoint_with_port(3), None);
    for second in 20..600 {
        node.tick(second * 1_000);
    }
    assert_eq!(visible_instances(&node, "s"), [(1, true), (2, true)]);
}

#[test]
fn exit_before_the_new_registration_ends_only_a_direct_placeholder() {
    let mut peer = registry(PEER_ORIGIN);
    register(&mut peer, 0, &connection("0_10.0.0.1_1"), "direct", 1);
    register(&mut peer, 0, &connection(OLD_CONNECTION), "proxied", 1);
    let mut node = registry(LOCAL_ORIGIN);
    replicate_changes(0, &peer, &mut node);
    node.missed_member_ms = Some(1_000);

    let ids: [Arc<str>; 2] = ["1_10.0.0.1_2".into(), "1_10.0.9.1_2".into()];
    for id in &ids {
        node.on_client_connected(2_000, id);
        node.disconnect(3_000, id);
    }
    assert_eq!(
        node.take_unused_connections(15_000),
        [],
        "other applications may still reconnect"
    );
    let closed = node.take_unused_connections(16_000);
    assert_eq!(closed.len(), 2);
    assert!(node.find_reconnected(16_000, &closed).is_empty());

    assert_eq!(node.end_placeholders_of_exited(16_000, &ids, 0), None);
    assert_eq!(visible_instances(&node, "direct"), []);
    assert_eq!(visible_instances(&node, "proxied"), [(1, true)]);

    node.on_client_connected(17_000, "2_10.0.0.1_3");
    assert_eq!(node.find_reconnected(17_000, &closed), ["1_10.0.0.1_2"]);
}

#[test]
fn second_reconnect_keeps_an_instance_that_a_reachable_node_had_retained() {
    let mut node = node_with_remote_record();
    node.set_reachable_origins(0, &[PEER_ORIGIN].into());
    let first = "1_10.0.9.1_2";
    node.on_client_connected(1_000, first);
    register(&mut node, 1_000, &connection(first), "s", 1);
    node.disconnect(5_000, &first.into());
    assert!(node.is_instance_retained(&service("s"), &endpoint_with_port(1)));
}

#[test]
fn exit_of_a_worker_keeps_an_older_one_that_is_moving() {
    let mut drained = registry(PEER_ORIGIN);
    drained.set_reachable_origins(0, &[LOCAL_ORIGIN].into());
    register(&mut drained, 0, &connection("older"), "s", 1);
    let mut node = registry(LOCAL_ORIGIN);
    node.set_reachable_origins(0, &[PEER_ORIGIN].into());
    replicate_changes(0, &drained, &mut node);
    register(&mut node, 10, &connection("newer"), "s", 1);
    replicate_changes(10, &node, &mut drained);

    drained.retain_moved_instances(5_000, &"older".into());
    drained.tick(10_000);
    replicate_changes(10_000, &drained, &mut node);
    node.deregister_via_grpc(10_000, &"newer".into(), &service("s"), &endpoint_with_port(1));
    replicate_changes(10_000, &node, &mut drained);
    replicate_changes(10_000, &drained, &mut node);
    assert_eq!(visible_instances(&node, "s"), [(1, true)]);
    assert_eq!(visible_instances(&drained, "s"), [(1, true)]);
}

#[test]
fn node_that_stops_after_a_drain_leaves_no_record_of_a_moved_client() {
    let mut drained = registry(PEER_ORIGIN);
    register(&mut drained, 0, &connection("old"), "s", 1);
    let mut node = registry(LOCAL_ORIGIN);
    replicate_changes(0, &drained, &mut node);
    drained.retain_moved_instances(5_000, &"old".into());
    register(&mut node, 5_100, &connection("new"), "s", 1);
    replicate_changes(5_100, &node, &mut drained);
    node.record_acknowledgement(PEER_ORIGIN, node.newest_revision());

    drained.drop_superseded_records_now(5_200);
    replicate_changes(5_200, &drained, &mut node);
    node.disconnect(9_000, &"new".into());
    assert_eq!(visible_instances(&node, "s"), []);
}
