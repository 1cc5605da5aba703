//! Invariant: once all records are replicated, every node lists the settings of the latest HTTP registration, whichever
//! nodes got the heartbeats.

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::*;

struct Cluster(Vec<Registry>);

impl Cluster {
    /// Three nodes that know a registration with weight 1 on the first one.
    fn new() -> Cluster {
        let mut cluster = Cluster((1..=3).map(|node| registry(Origin { node, boot: 1 })).collect());
        cluster.register(0, 0, 1.0);
        cluster.replicate_all(0);
        cluster
    }

    fn register(&mut self, now_ms: u64, node: usize, weight: f64) {
        let endpoint = endpoint_with_port(1);
        self.0[node]
            .register(
                now_ms,
                &Owner::Heartbeats,
                &service("s"),
                &endpoint,
                instance(weight),
                true,
            )
            .unwrap();
    }

    fn heartbeat(&mut self, now_ms: u64, node: usize) {
        let result = self.0[node].heartbeat(now_ms, &service("s"), &endpoint_with_port(1), None);
        assert_ne!(result, HeartbeatResult::Unknown);
    }

    fn replicate(&mut self, now_ms: u64, from: usize, to: usize) {
        if from != to {
            let [from, to] = self.0.get_disjoint_mut([from, to]).unwrap();
            replicate_changes(now_ms, from, to);
        }
    }

    fn replicate_all(&mut self, now_ms: u64) {
        for from in 0..3 {
            for to in 0..3 {
                self.replicate(now_ms, from, to);
            }
        }
    }

    /// Sends heartbeats to one node until the records of the others have expired.
    fn assert_weight_stays(&mut self, from_ms: u64, node: usize, weight: f64, case: &str) {
        for now_ms in (from_ms..from_ms + 40_000).step_by(1_000) {
            self.replicate_all(now_ms);
            for registry in &mut self.0 {
                registry.tick(now_ms);
                let listed = registry.instance(&service("s"), &endpoint_with_port(1)).unwrap();
                assert_eq!(*listed.instance, instance(weight), "{case}, at {now_ms}");
                assert!(listed.healthy, "{case}, at {now_ms}");
            }
            self.heartbeat(now_ms, node);
        }
    }
}

#[test]
fn heartbeat_on_a_partitioned_node_does_not_revert_a_registration() {
    // The second start is beyond the highest age that a record can store.
    for start_ms in [0, 1 << 32] {
        for node in 0..3 {
            let mut cluster = Cluster::new();
            cluster.register(start_ms + 1_000, 0, 2.0);
            cluster.heartbeat(start_ms + 2_000, 1);
            cluster.assert_weight_stays(start_ms + 3_000, node, 2.0, &format!("node {node}"));
        }
    }
}

#[test]
fn repeated_registration_replaces_one_that_its_node_has_missed() {
    let mut cluster = Cluster::new();
    cluster.register(1_000, 1, 2.0);
    cluster.register(2_000, 0, 1.0);
    cluster.assert_weight_stays(3_000, 1, 1.0, "repeated");
}

#[test]
fn repeated_registrations_do_not_advance_the_clock() {
    let mut cluster = Cluster::new();
    let before = cluster.0[0].logical_times(1_000).records;
    for _ in 0..100 {
        cluster.register(1_000, 0, 1.0);
    }
    assert_eq!(cluster.0[0].logical_times(1_000).records, before);
}

#[test]
fn repeated_registration_keeps_shared_settings() {
    let mut cluster = Cluster::new();
    register(&mut cluster.0[0], 0, &Owner::Heartbeats, "s", 2);
    cluster.replicate_all(0);
    cluster.register(1_000, 0, 1.0);
    cluster.replicate_all(1_000);
    for registry in &cluster.0 {
        let settings = |port| {
            registry
                .instance(&service("s"), &endpoint_with_port(port))
                .unwrap()
                .instance
        };
        assert!(Arc::ptr_eq(&settings(1), &settings(2)));
    }
}

#[test]
fn latest_registration_wins_after_random_operations() {
    for seed in 0..200 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut cluster = Cluster::new();
        let mut weight = 1.0;
        for now_ms in (100..4_000).step_by(100) {
            let node = rng.random_range(0..3);
            match rng.random_range(0..5) {
                0 => {
                    weight = f64::from(rng.random_range(1..4));
                    cluster.register(now_ms, node, weight);
                }
                1 | 2 => cluster.heartbeat(now_ms, node),
                _ => cluster.replicate(now_ms, node, rng.random_range(0..3)),
            }
        }
        cluster.assert_weight_stays(4_000, rng.random_range(0..3), weight, &format!("seed {seed}"));
    }
}
