//! Gives each of three nodes every kind of data directory, and starts them in every order.

use std::collections::BTreeSet;

use engine::cluster::Identity;
use raft::Configuration;
use storage::ClusterId;

use super::*;

const CURRENT: Option<ClusterId> = Some(ClusterId(1));
const ABANDONED: Option<ClusterId> = Some(ClusterId(2));
const ORDERS: [[usize; 3]; 6] = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Data {
    Current,
    Empty,
    /// Restored from a backup of the current cluster.
    Restored,
    /// Made the only member of a new cluster after it belonged to the abandoned one.
    Recovered,
    Abandoned,
    /// Bootstrapped by a node that had lost its disk. It stays ready beside the winner, so `all_cases` omits it.
    Bootstrapped,
}

#[derive(Clone, Debug)]
struct Node {
    description: NodeDescription,
    is_running: bool,
    serves: bool,
    /// The last response of each member.
    responses: [Option<NodeDescription>; 3],
}

impl Node {
    fn new(data: Data, position: usize) -> Node {
        let new_cluster = Some(ClusterId(10 + position as u128));
        let (cluster_id, former_cluster_id) = match data {
            Data::Current => (CURRENT, None),
            Data::Empty => (None, None),
            Data::Restored => (new_cluster, CURRENT),
            Data::Recovered => (new_cluster, ABANDONED),
            Data::Abandoned => (ABANDONED, None),
            Data::Bootstrapped => (new_cluster, None),
        };
        let description = NodeDescription {
            identity: Identity {
                cluster_id,
                former_cluster_id,
                ..Identity::for_cli_command()
            },
            has_been_ready: false,
            is_local: false,
            is_switched_on: None,
            has_yielded: false,
            config_count: None,
            last_change_ms: None,
            configuration: Configuration::default(),
        };
        Node {
            description,
            is_running: false,
            serves: false,
            responses: Default::default(),
        }
    }

    fn cluster(&self) -> Option<ClusterId> {
        self.description.identity.cluster_id
    }

    fn stop(&mut self) {
        self.description.has_been_ready = false;
        self.responses = Default::default();
        self.is_running = false;
        self.serves = false;
    }
}

#[derive(Clone, Debug)]
struct Members([Node; 3]);

impl Members {
    fn new(data: [Data; 3]) -> Members {
        Members([0, 1, 2].map(|position| Node::new(data[position], position)))
    }

    fn of_cluster(&self, cluster: Option<ClusterId>) -> Vec<usize> {
        Vec::from_iter((0..3).filter(|position| self.0[*position].cluster() == cluster))
    }

    fn has_quorum(&self, cluster: Option<ClusterId>) -> bool {
        let running = self
            .0
            .iter()
            .filter(|node| node.is_running && node.cluster() == cluster);
        ![CURRENT, ABANDONED].contains(&cluster) || running.count() >= 2
    }

    fn ready_cluster(&self) -> Option<ClusterId> {
        self.0
            .iter()
            .find(|node| node.description.has_been_ready)?
            .cluster()
    }

    fn evaluate(&mut self, position: usize) {
        let mut node = self.0[position].clone();
        for (response, member) in node.responses.iter_mut().zip(&self.0) {
            if member.is_running && member.cluster().is_some() {
                *response = Some(member.description.clone());
            }
        }
        let known = Vec::from_iter(node.responses.iter().flatten());
        if node.cluster().is_none() {
            let selected = winner(&known, 3).map(|position| known[position]);
            let admitting = selected.filter(|member| member.has_been_ready);
            node.description.identity.cluster_id = admitting.and_then(|member| member.identity.cluster_id);
        } else {
            let verdict = decide(&node.description, &known, 3);
            node.serves = !matches!(verdict, Verdict::Lost { .. });
            assert!(
                node.serves || !node.description.has_been_ready,
                "a ready node was displaced: {self:?}"
            );
            node.description.has_yielded = matches!(
                verdict,
                Verdict::Lost {
                    has_yielded: true,
                    ..
                }
            );
            node.description.has_been_ready |= node.serves && self.has_quorum(node.cluster());
        }
        self.0[position] = node;
    }

    /// Starts nodes at the same time, and lets all running nodes settle.
    fn start(&mut self, positions: &[usize]) {
        for position in positions {
            self.0[*position].is_running = true;
        }
        for position in [positions, &[0, 1, 2].repeat(3)].concat() {
            if self.0[position].is_running {
                self.evaluate(position);
            }
        }
        let serving = self.0.iter().filter(|node| node.serves);
        let clusters = BTreeSet::from_iter(serving.filter_map(|node| Some(node.cluster()?.0)));
        assert!(clusters.len() <= 1, "two clusters serve applications: {self:?}");
    }

    fn stop(&mut self, positions: &[usize]) {
        for position in positions {
            self.0[*position].stop();
        }
        self.start(&[]);
    }
}

/// The result of each combination, order and number of simultaneous starts.
fn all_cases() -> Vec<Members> {
    let kinds = [
        Data::Current,
        Data::Empty,
        Data::Restored,
        Data::Recovered,
        Data::Abandoned,
    ];
    let mut cases = Vec::new();
    for number in 0..125 {
        let data = [number / 25, number / 5 % 5, number % 5].map(|digit| kinds[digit]);
        for order in ORDERS {
            for simultaneous in 1..=3 {
                let mut members = Members::new(data);
                for positions in order.chunks(simultaneous) {
                    members.start(positions);
                }
                cases.push(members);
            }
        }
    }
    cases
}

fn cases_with_ready_cluster() -> Vec<Members> {
    let mut cases = all_cases();
    cases.retain(|members| members.ready_cluster().is_some());
    assert!(cases.len() > 1_500, "{}", cases.len());
    cases
}

#[test]
fn empty_nodes_join_the_ready_cluster() {
    for members in cases_with_ready_cluster() {
        assert!(members.of_cluster(None).is_empty(), "{members:?}");
    }
}

#[test]
fn winner_keeps_its_precedence_while_it_is_down() {
    for mut members in cases_with_ready_cluster() {
        let winner = members.ready_cluster();
        let positions = members.of_cluster(winner);
        members.stop(&positions);
        assert!(members.0.iter().all(|node| !node.serves), "{members:?}");
        for position in positions {
            members.start(&[position]);
        }
        assert_eq!(members.ready_cluster(), winner, "{members:?}");
    }
}

#[test]
fn loser_serves_after_a_restart_while_the_winner_is_down() {
    for mut members in cases_with_ready_cluster() {
        members.stop(&members.of_cluster(members.ready_cluster()));
        let Some(loser) = members.0.iter().find(|node| node.is_running).map(Node::cluster) else {
            continue;
        };
        let positions = members.of_cluster(loser);
        members.stop(&[0, 1, 2]);
        members.start(&positions);
        assert!(members.0[positions[0]].serves, "{members:?}");
        assert_eq!(
            members.ready_cluster() == loser,
            members.has_quorum(loser),
            "{members:?}"
        );
    }
}

#[test]
fn winner_keeps_its_precedence_when_all_nodes_restart() {
    for mut members in cases_with_ready_cluster() {
        let winner = members.ready_cluster();
        members.stop(&[0, 1, 2]);
        members.start(&[0, 1, 2]);
        assert_eq!(members.ready_cluster(), winner, "{members:?}");
    }
}

#[test]
fn restored_node_wins_only_if_the_majority_is_not_ready() {
    let mut beside = Members::new([Data::Current, Data::Current, Data::Restored]);
    let mut together = beside.clone();
    beside.start(&[0, 1]);
    beside.start(&[2]);
    assert_eq!(beside.ready_cluster(), CURRENT);
    together.start(&[0, 1, 2]);
    assert_eq!(together.ready_cluster(), together.0[2].cluster());
}

#[test]
fn majority_becomes_ready_beside_a_node_that_has_bootstrapped_a_cluster() {
    for order in ORDERS {
        let mut members = Members::new([Data::Bootstrapped, Data::Current, Data::Current]);
        for started in order {
            members.0[started].is_running = true;
            for position in [started, 0, 1, 2] {
                if members.0[position].is_running {
                    members.evaluate(position);
                }
            }
        }
        let majority = &members.0[1..];
        assert!(
            majority.iter().all(|node| node.description.has_been_ready),
            "{members:?}"
        );

        members.0.iter_mut().for_each(Node::stop);
        members.start(&[1, 2, 0]);
        assert_eq!(members.ready_cluster(), CURRENT, "{members:?}");
    }
}
