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
