//! When node 1 takes the close of a connection for the exit of its client.

use std::sync::Arc;

use super::*;
use crate::distro::ExitEvidence;
use crate::model::Subnet;

const OLD: &str = "0_10.0.9.1_1";
const NEW: &str = "1_10.0.9.1_2";
const NEXT: &str = "2_10.0.9.1_3";

impl DistroTestCluster {
    fn with_provider_on(id: u64) -> DistroTestCluster {
        let mut nodes = DistroTestCluster::with_node_count(3);
        nodes.open_and_register(id, OLD);
        nodes.advance_time(1_000);
        nodes
    }

    fn open(&mut self, id: u64, connection: &str) {
        self.with_node(id, |node, now_ms| {
            node.registry.on_client_connected(now_ms, connection)
        });
    }

    fn open_and_register(&mut self, id: u64, connection: &str) {
        self.open(id, connection);
        self.register(id, &Owner::Connection(connection.into()), 80);
    }

    fn close(&mut self, connection: &str) {
        self.with_node(1, |node, now_ms| {
            node.registry.disconnect(now_ms, &connection.into())
        });
    }

    /// Runs the checks for some time. Every member that does not run refuses connections.
    fn check_exits(&mut self, ms: u64, proxies: &[Subnet]) {
        for _ in 0..ms / 500 {
            self.advance_time(500);
            let closed = self.with_node(1, |node, now_ms| node.registry.take_retained_connections(now_ms));
            let mut evidence = ExitEvidence {
                ended: self.nodes[&1].distro.possibly_ended_members(),
                ..ExitEvidence::default()
            };
            for id in Vec::from_iter(self.nodes.keys().copied().skip(1)) {
                let found =
                    self.with_node(id, |node, now_ms| node.registry.find_reconnected(now_ms, &closed));
                evidence.responded.insert(id);
                evidence.reconnected.extend(found);
            }
            self.with_node(1, |node, now_ms| {
                for id in node
                    .distro
                    .find_exited(now_ms, &mut node.registry, &closed, evidence, proxies)
                {
                    node.registry.remove_retained_instance_batch(now_ms, &id);
                }
            });
        }
    }
}

/// The provider has lost node 3, and has registered again on node 1.
fn after_crash() -> DistroTestCluster {
    let mut nodes = DistroTestCluster::with_provider_on(3);
    nodes.stop_node(3);
    nodes.advance_time(500);
    nodes.open_and_register(1, NEW);
    nodes.advance_time(3_000);
    nodes
}

#[test]
fn exit_counts_while_a_member_has_ended() {
    let mut nodes = after_crash();
    nodes.close(NEW);
    nodes.check_exits(1_000, &[]);
    assert!(!nodes.lists_service(1));
    assert!(!nodes.lists_service(2));
}

#[test]
fn older_connection_from_the_same_address_does_not_delay_an_exit() {
    let mut nodes = DistroTestCluster::with_provider_on(3);
    nodes.stop_node(3);
    nodes.open(2, NEXT);
    nodes.advance_time(200);
    nodes.open_and_register(1, NEW);
    nodes.advance_time(3_000);
    nodes.close(NEW);
    nodes.check_exits(1_000, &[]);
    assert!(!nodes.lists_service(1));
}

#[test]
fn second_reconnect_is_safe_while_a_member_has_ended() {
    let mut nodes = after_crash();
    nodes.open(2, NEXT);
    nodes.close(NEW);
    nodes.check_exits(40_000, &[]);
    assert!(nodes.lists_service(1));
}

#[test]
fn second_reconnect_is_safe_if_its_node_ends_before_the_check() {
    for restarts in [false, true] {
        let mut nodes = after_crash();
        nodes.open(2, NEXT);
        nodes.close(NEW);
        nodes.advance_time(100);
        nodes.stop_node(2);
        if restarts {
            nodes.start_node(2, 3);
        }
        nodes.check_exits(40_000, &[]);
        assert!(nodes.lists_service(1));
    }
}

#[test]
fn client_of_a_proxy_may_return_from_another_address() {
    let mut nodes = after_crash();
    nodes.close(NEW);
    nodes.check_exits(40_000, &["10.0.9.0/24".parse().unwrap()]);
    assert!(nodes.lists_service(1));
}

#[test]
fn member_that_has_fallen_silent_may_have_the_next_connection() {
    let mut nodes = DistroTestCluster::with_provider_on(3);
    nodes.nodes.remove(&3);
    nodes.advance_time(7_000);
    nodes.open_and_register(1, NEW);
    nodes.advance_time(3_000);
    nodes.close(NEW);
    nodes.check_exits(40_000, &[]);
    assert!(nodes.lists_service(1));
}

/// Node 1 learns that the connection has closed in the last 30 s. After 20 s, another one may have come from its address.
fn after_pause(has_reconnected: bool) -> DistroTestCluster {
    let mut nodes = DistroTestCluster::with_provider_on(1);
    nodes.advance_time(25_000);
    if has_reconnected {
        nodes.open(2, NEW);
    }
    nodes.advance_time(10_000);
    nodes.with_node(1, |node, now_ms| {
        node.registry.on_client_disconnected(now_ms, OLD);
        node.registry
            .retain_after_pause(now_ms, now_ms - 30_000, &Arc::from(OLD));
    });
    nodes
}

#[test]
fn resumed_node_does_not_start_the_grace_period_again() {
    let mut nodes = after_pause(false);
    nodes.check_exits(14_500, &[]);
    assert!(nodes.lists_service(2));
    nodes.check_exits(1_500, &[]);
    assert!(!nodes.lists_service(2));
}

#[test]
fn resumed_node_waits_for_a_client_that_has_moved_late() {
    let mut nodes = after_pause(true);
    nodes.check_exits(34_000, &[]);
    assert!(nodes.lists_service(2));
    nodes.check_exits(4_000, &[]);
    assert!(!nodes.lists_service(2));
}
