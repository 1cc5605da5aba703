//! Deterministic replication tests on small clusters, with explicit message delivery.

mod exits;

use std::collections::BTreeMap;

use crate::distro::{
    CLOCK_START_MS, Distro, GRACE_PERIOD_MS, Membership, OutgoingMessage, REREGISTRATION_WAIT_MS,
};
use crate::model::{Endpoint, NamespaceId, ServiceKey};
use crate::naming::{Filter, Instance, LogicalTimes, Origin, Owner, Registry, Timestamp, TimestampClock};

/// The wall clock at the start.
const START_WALL_CLOCK_MS: u64 = 1_000_000_000;

struct Node {
    registry: Registry,
    distro: Distro,
    started_ms: u64,
}

/// A group of nodes whose messages are delivered immediately.
#[derive(Default)]
struct DistroTestCluster {
    nodes: BTreeMap<u64, Node>,
    now_ms: u64,
}

impl DistroTestCluster {
    fn with_node_count(count: u64) -> DistroTestCluster {
        let mut nodes = DistroTestCluster::default();
        for id in 1..=count {
            nodes.start_node(id, count);
        }
        nodes.advance_time(1_000);
        nodes
    }

    /// Restarts a node, connected to all others.
    fn start_node(&mut self, id: u64, count: u64) {
        let me = Origin {
            node: id,
            boot: self.now_ms + 1,
        };
        let node = Node {
            registry: Registry::new(
                me,
                TimestampClock::new(START_WALL_CLOCK_MS + self.now_ms, CLOCK_START_MS),
            ),
            distro: Distro::new(me, (1..=count).collect(), CLOCK_START_MS),
            started_ms: self.now_ms,
        };
        self.nodes.insert(id, node);
        let others: Vec<u64> = self.nodes.keys().copied().filter(|other| *other != id).collect();
        for other in others {
            self.connect(id, other);
        }
        self.deliver_all_messages();
    }

    fn connect(&mut self, one: u64, other: u64) {
        for (a, b) in [(one, other), (other, one)] {
            self.with_node(a, |node, now_ms| {
                assert!(node.distro.on_connected(now_ms, &node.registry, b));
            });
        }
    }

    fn partition(&mut self, one: u64, other: u64) {
        for (a, b) in [(one, other), (other, one)] {
            self.with_node(a, |node, _| node.distro.on_disconnected(b));
        }
    }

    fn stop_node(&mut self, id: u64) {
        self.nodes.remove(&id);
        for node in self.nodes.values_mut() {
            node.distro.on_disconnected(id);
        }
    }

    fn with_node<T>(&mut self, id: u64, act: impl FnOnce(&mut Node, u64) -> T) -> T {
        let now_ms = self.now_ms;
        let node = self.nodes.get_mut(&id).expect("it runs");
        let local = CLOCK_START_MS + now_ms - node.started_ms;
        act(node, local)
    }

    fn deliver_all_messages(&mut self) {
        while self.deliver_pending_messages() {}
    }

    /// Delivers all messages sent so far. Returns false if there were none.
    fn deliver_pending_messages(&mut self) -> bool {
        let mut in_flight = Vec::new();
        for (id, node) in &mut self.nodes {
            in_flight.extend(node.distro.take_outgoing().into_iter().map(|out| (*id, out)));
        }
        let any = !in_flight.is_empty();
        for (from, OutgoingMessage { to, message }) in in_flight {
            if self.nodes.contains_key(&to) {
                self.with_node(to, |node, now_ms| {
                    node.distro.on_message(now_ms, &mut node.registry, from, message);
                });
            }
        }
        any
    }

    fn advance_time(&mut self, ms: u64) {
        let end = self.now_ms + ms;
        while self.now_ms < end {
            self.now_ms += 100;
            let ids: Vec<u64> = self.nodes.keys().copied().collect();
            for id in ids {
                self.with_node(id, |node, now_ms| {
                    node.registry.tick(now_ms);
                    node.distro.poll(now_ms, &mut node.registry);
                });
            }
            self.deliver_all_messages();
        }
    }

    fn register(&mut self, id: u64, owner: &Owner, port: u16) {
        self.with_node(id, |node, now_ms| {
            let endpoint = Endpoint::new("10.0.0.1", port, "");
            let done =
                node.registry
                    .register(now_ms, owner, &service(), &endpoint, Instance::default(), true);
            done.expect("the first kind");
        });
    }

    fn lists_service(&mut self, id: u64) -> bool {
        self.with_node(id, |node, _| {
            let view = node.registry.view(&service(), &Filter::default());
            view.is_some_and(|view| !view.hosts.is_empty())
        })
    }

    fn is_loading(&mut self, id: u64) -> bool {
        self.with_node(id, |node, _| node.distro.is_loading())
    }
}

fn service() -> ServiceKey {
    ServiceKey::new(&NamespaceId::default(), "g", "s")
}

#[test]
fn node_finishes_loading_from_peers_without_records() {
    let mut nodes = DistroTestCluster::with_node_count(3);
    nodes.register(1, &Owner::Heartbeats, 1);
    nodes.register(2, &Owner::Heartbeats, 2);
    nodes.advance_time(40_000);
    assert!(!nodes.lists_service(1), "no beats came");
    nodes.stop_node(3);
    nodes.start_node(3, 3);
    nodes.advance_time(1_000);
    assert!(!nodes.is_loading(3), "there is nothing to load");
}

#[test]
fn only_full_cluster_restart_waits_for_clients() {
    let awaits = |nodes: &mut DistroTestCluster, id| {
        nodes.with_node(id, |node, now_ms| node.distro.is_waiting_for_clients(now_ms))
    };
    let mut nodes = DistroTestCluster::default();
    for id in 1..=3 {
        nodes.start_node(id, 3);
        nodes.with_node(id, |node, now_ms| {
            node.distro
                .set_reregistration_deadline(now_ms + REREGISTRATION_WAIT_MS)
        });
    }
    nodes.advance_time(1_000);
    // One client has re-registered; other clients may still do so later.
    nodes.register(1, &Owner::Connection("c".into()), 1);
    nodes.advance_time(1_000);
    for id in 1..=3 {
        assert!(!nodes.is_loading(id) && awaits(&mut nodes, id), "node {id}");
    }
    nodes.advance_time(REREGISTRATION_WAIT_MS);
    assert!((1..=3).all(|id| !awaits(&mut nodes, id)));
    nodes.advance_time(6_000);
    nodes.stop_node(2);
    nodes.start_node(2, 3);
    nodes.with_node(2, |node, now_ms| {
        node.distro
            .set_reregistration_deadline(now_ms + REREGISTRATION_WAIT_MS)
    });
    nodes.advance_time(1_000);
    assert!(!awaits(&mut nodes, 2), "the others have told it");
    assert!(nodes.lists_service(2));
}

#[test]
fn dropping_failed_node_records_keeps_timestamps_equal() {
    let mut nodes = DistroTestCluster::with_node_count(3);
    nodes.register(3, &Owner::Connection("c".into()), 3);
    nodes.register(1, &Owner::Connection("d".into()), 1);
    nodes.advance_time(1_000);
    nodes.stop_node(3);
    nodes.advance_time(GRACE_PERIOD_MS + 1_000);
    let stamps = [1, 2].map(|id| nodes.with_node(id, |node, _| node.registry.service_timestamps(&service())));
    let [Some((dropped, one)), Some((_, two))] = stamps else {
        panic!("the service is there: {stamps:?}");
    };
    assert!(
        dropped.0 > START_WALL_CLOCK_MS + GRACE_PERIOD_MS,
        "{stamps:?}: what node 3 had said is dropped"
    );
    assert_eq!(one, two);
}

#[test]
fn only_voters_form_the_majority_that_drops_records() {
    for (stopped, is_dropped) in [([3, 4, 5], true), ([2, 3, 3], false)] {
        let mut nodes = DistroTestCluster::with_node_count(5);
        let mut configuration = raft::Configuration::default();
        for id in (1..=5).map(raft::NodeId) {
            let member = raft::Member {
                id,
                incarnation: raft::Incarnation(1),
                address: String::new(),
            };
            configuration.members.insert(id, member);
        }
        configuration.voters.extend((1..=3).map(raft::NodeId));
        for node in nodes.nodes.values_mut() {
            node.distro.set_members(Membership::from(&configuration));
        }
        nodes.register(3, &Owner::Connection("c".into()), 3);
        nodes.advance_time(1_000);

        for id in stopped {
            nodes.stop_node(id);
        }
        nodes.advance_time(GRACE_PERIOD_MS + 1_000);
        assert_eq!(!nodes.lists_service(1), is_dropped, "without {stopped:?}");
    }
}

/// The host has failed, so its streams are never closed.
#[test]
fn grace_period_starts_at_last_contact() {
    let mut nodes = DistroTestCluster::with_node_count(3);
    nodes.register(3, &Owner::Connection("c".into()), 3);
    nodes.advance_time(1_000);
    nodes.nodes.remove(&3);
    nodes.advance_time(GRACE_PERIOD_MS - 2_000);
    assert!(nodes.lists_service(1) && nodes.lists_service(2));
    nodes.advance_time(3_000);
    assert!(!nodes.lists_service(1) && !nodes.lists_service(2));
}

#[test]
fn rejoining_node_drops_nothing_before_reachability_reports() {
    let mut nodes = DistroTestCluster::with_node_count(3);
    nodes.register(3, &Owner::Connection("c".into()), 3);
    nodes.advance_time(1_000);
    nodes.partition(1, 2);
    nodes.partition(1, 3);
    nodes.advance_time(GRACE_PERIOD_MS + 10_000);
    assert!(nodes.lists_service(1), "it sees no majority");
    nodes.connect(1, 2);
    assert!(nodes.deliver_pending_messages(), "who they are, and not more");
    nodes.with_node(1, |node, now_ms| node.distro.poll(now_ms, &mut node.registry));
    assert!(nodes.lists_service(1), "node 2 hears node 3");
    nodes.advance_time(1_000);
    assert!(nodes.lists_service(1));
}

#[test]
fn rejoining_node_keeps_origin_recently_seen_by_peer() {
    let mut nodes = DistroTestCluster::with_node_count(3);
    nodes.register(3, &Owner::Connection("c".into()), 3);
    nodes.advance_time(1_000);
    nodes.partition(1, 2);
    nodes.partition(1, 3);
    nodes.advance_time(GRACE_PERIOD_MS + 15_000);
    nodes.stop_node(3);
    nodes.advance_time(5_000);
    nodes.connect(1, 2);
    // The time without a majority does not count.
    nodes.advance_time(GRACE_PERIOD_MS - 2_000);
    assert!(
        nodes.lists_service(1) && nodes.lists_service(2),
        "node 2 heard node 3 less than the grace ago"
    );
    nodes.advance_time(4_000);
    assert!(!nodes.lists_service(1) && !nodes.lists_service(2));
}

#[test]
fn grace_period_continues_across_replica_restarts() {
    let mut nodes = DistroTestCluster::with_node_count(3);
    nodes.register(3, &Owner::Connection("c".into()), 3);
    nodes.advance_time(1_000);
    nodes.stop_node(3);
    nodes.advance_time(GRACE_PERIOD_MS - 15_000);
    nodes.stop_node(2);
    nodes.start_node(2, 3);
    nodes.advance_time(5_000);
    assert!(
        nodes.lists_service(1) && nodes.lists_service(2),
        "the grace is not over"
    );
    nodes.advance_time(12_000);
    assert!(!nodes.lists_service(1) && !nodes.lists_service(2));
}

#[test]
fn wiped_node_waits_for_clients_as_long_as_peers() {
    let awaits = |nodes: &mut DistroTestCluster, id| {
        nodes.with_node(id, |node, now_ms| node.distro.is_waiting_for_clients(now_ms))
    };
    let mut nodes = DistroTestCluster::default();
    for id in 1..=2 {
        nodes.start_node(id, 3);
        nodes.with_node(id, |node, now_ms| {
            node.distro
                .set_reregistration_deadline(now_ms + REREGISTRATION_WAIT_MS)
        });
    }
    // The node restarts either immediately, or long after the other nodes have found that no node has complete instance
    // data.
    for after_ms in [100, 8_000] {
        nodes.advance_time(after_ms);
        nodes.start_node(3, 3);
        nodes.advance_time(1_000);
        assert!(!nodes.is_loading(3) && awaits(&mut nodes, 3));
        nodes.stop_node(3);
    }
    nodes.start_node(3, 3);
    nodes.advance_time(4_000);
    assert!(awaits(&mut nodes, 3), "14.1 s after the others began");
    nodes.advance_time(2_000);
    assert!(
        (1..=3).all(|id| !awaits(&mut nodes, id)),
        "nobody waits longer than the first"
    );
}

#[test]
fn timestamps_exceed_intermediate_timestamps_of_other_nodes() {
    let mut nodes = DistroTestCluster::with_node_count(3);
    let stamp = |nodes: &mut DistroTestCluster, id| {
        nodes.with_node(id, |node, _| {
            node.registry
                .service_timestamps(&service())
                .map(|(_, stamp)| stamp)
        })
    };
    // The logical time of node 1 is ahead, and the others do not know that yet.
    let ahead = LogicalTimes {
        lists: Timestamp(2 * START_WALL_CLOCK_MS),
        ..LogicalTimes::default()
    };
    nodes.with_node(1, |node, now_ms| node.registry.advance_clocks(now_ms, ahead));
    nodes.register(3, &Owner::Connection("c".into()), 1);
    nodes.advance_time(100);
    let between = stamp(&mut nodes, 1);
    nodes.register(3, &Owner::Connection("c".into()), 2);
    nodes.advance_time(1_200);
    for id in 1..=3 {
        assert!(stamp(&mut nodes, id) > between, "node {id}");
    }
    // A member that was down when a service timestamp was sent receives it later.
    nodes.stop_node(2);
    nodes.register(3, &Owner::Connection("c".into()), 3);
    nodes.advance_time(3_000);
    let highest = (1..=3)
        .filter(|id| *id != 2)
        .filter_map(|id| stamp(&mut nodes, id))
        .max();
    nodes.start_node(2, 3);
    nodes.advance_time(2_000);
    assert!(stamp(&mut nodes, 2) >= highest);
}

/// Two nodes are disconnected from each other. One of them was restarted, so its logical clock for instance lists is a
/// minute ahead.
#[test]
fn deregistration_wins_despite_peer_clock_ahead() {
    let mut nodes = DistroTestCluster::with_node_count(2);
    nodes.register(2, &Owner::Heartbeats, 1);
    nodes.advance_time(1_000);
    nodes.partition(1, 2);
    nodes.with_node(1, |node, now_ms| {
        let mut times = node.registry.logical_times(now_ms);
        times.lists.0 += 60_000;
        node.registry.advance_clocks(
            now_ms,
            LogicalTimes {
                records: Timestamp(0),
                ..times
            },
        );
    });
    nodes.register(1, &Owner::Heartbeats, 1);
    nodes.advance_time(100);
    nodes.with_node(2, |node, now_ms| {
        let endpoint = Endpoint::new("10.0.0.1", 1, "");
        node.registry.deregister(now_ms, &service(), &endpoint);
    });
    nodes.connect(1, 2);
    nodes.advance_time(1_000);
    assert!(!nodes.lists_service(1) && !nodes.lists_service(2));
}

#[test]
fn node_with_unreachable_members_waits_for_clients() {
    let mut nodes = DistroTestCluster::default();
    nodes.start_node(1, 3);
    nodes.advance_time(REREGISTRATION_WAIT_MS - 100);
    let awaits = |nodes: &mut DistroTestCluster| {
        nodes.with_node(1, |node, now_ms| node.distro.is_waiting_for_clients(now_ms))
    };
    assert!(
        !nodes.is_loading(1) && awaits(&mut nodes),
        "it knew nothing, as with a new disk"
    );
    nodes.advance_time(200);
    assert!(!awaits(&mut nodes));
}

#[test]
fn node_keeps_loading_until_members_are_known() {
    let me = Origin { node: 1, boot: 1 };
    let mut registry = Registry::new(me, TimestampClock::new(START_WALL_CLOCK_MS, CLOCK_START_MS));
    let mut distro = Distro::new(me, Membership::default(), CLOCK_START_MS);
    drop(distro.poll(CLOCK_START_MS + 60_000, &mut registry));
    assert!(distro.is_loading());
    distro.set_members(Membership::from_iter([1]));
    drop(distro.poll(CLOCK_START_MS + 60_100, &mut registry));
    assert!(!distro.is_loading() && !distro.is_waiting_for_clients(CLOCK_START_MS + 60_100));
}

#[test]
fn reregistration_wait_ends_on_timeout_or_full_load_from_peer() {
    let mut nodes = DistroTestCluster::default();
    let awaits = |nodes: &mut DistroTestCluster, id| {
        nodes.with_node(id, |node, now_ms| node.distro.is_waiting_for_clients(now_ms))
    };
    let start = |nodes: &mut DistroTestCluster, id| {
        nodes.start_node(id, 3);
        nodes.with_node(id, |node, now_ms| {
            node.distro
                .set_reregistration_deadline(now_ms + REREGISTRATION_WAIT_MS)
        });
    };
    start(&mut nodes, 1);
    nodes.advance_time(3_000);
    start(&mut nodes, 2);
    nodes.advance_time(8_000);
    start(&mut nodes, 3);
    nodes.advance_time(3_500);
    assert!((1..=3).all(|id| awaits(&mut nodes, id)));
    nodes.register(1, &Owner::Connection("c".into()), 1);
    nodes.advance_time(1_000);
    assert!(!awaits(&mut nodes, 1), "its 15 s are over");
    nodes.advance_time(6_000);
    assert!(
        !awaits(&mut nodes, 2) && !awaits(&mut nodes, 3),
        "the first one knows, and has told them"
    );
    assert!(nodes.lists_service(3));
}

#[test]
fn stream_from_unknown_member_is_rejected() {
    let me = Origin { node: 1, boot: 1 };
    let registry = Registry::new(me, TimestampClock::new(START_WALL_CLOCK_MS, CLOCK_START_MS));
    let mut distro = Distro::new(me, Membership::default(), CLOCK_START_MS);
    assert!(!distro.on_connected(CLOCK_START_MS, &registry, 2));
    assert!(distro.take_outgoing().is_empty());
    distro.set_members(Membership::from_iter([1, 2]));
    assert!(distro.on_connected(CLOCK_START_MS, &registry, 2));
    assert_eq!(distro.take_outgoing().len(), 1);
}

#[test]
fn time_without_a_majority_does_not_complete_the_registry() {
    for has_clients in [false, true] {
        let mut nodes = DistroTestCluster::default();
        nodes.start_node(1, 3);
        nodes.advance_time(25_000);
        if has_clients {
            nodes.register(1, &Owner::Connection("c".into()), 1);
        }
        nodes.start_node(2, 3);
        nodes.start_node(3, 3);
        let waiting = |nodes: &mut DistroTestCluster| {
            [1, 2, 3].map(|id| nodes.with_node(id, |node, now_ms| node.distro.is_waiting_for_clients(now_ms)))
        };

        nodes.advance_time(REREGISTRATION_WAIT_MS - 1_000);
        assert_eq!(waiting(&mut nodes), [!has_clients, true, true]);
        nodes.advance_time(2_000);
        assert_eq!(waiting(&mut nodes), [false; 3]);
    }
}
