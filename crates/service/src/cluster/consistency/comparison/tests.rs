//! Tests of comparison rounds with fixed and random responses.

use raft::{Checksum, Member, Term};

use super::*;
use domain::state::Digest;

/// Members 1 to `count`, all voters.
fn members(count: u64) -> Configuration {
    let member = |id| Member {
        id: NodeId(id),
        incarnation: Incarnation(id * 10),
        address: format!("10.0.0.{id}:9848"),
    };
    Configuration {
        members: (1..=count).map(|id| (NodeId(id), member(id))).collect(),
        voters: (1..=count).map(NodeId).collect(),
        ..Configuration::default()
    }
}

/// Builds the state digest after a log entry, for the shared history or a diverged one.
fn digest_point(index: u64, history: u64) -> DigestAtIndex {
    DigestAtIndex {
        index: Index(index),
        log: Checksum((index * 31 + history) as u32),
        state: Digest(u128::from(index * 7 + history)),
    }
}

fn digests(points: impl IntoIterator<Item = (u64, u64)>) -> MemberDigests {
    let points = points
        .into_iter()
        .map(|(index, history)| (Index(index), digest_point(index, history)));
    MemberDigests {
        boot: Boot(1),
        digest_version: 1,
        points: points.collect(),
    }
}

/// Runs a comparison round in which each member reports its state digest at one log index.
fn run_round(comparison: &mut StateComparison, count: u64, output: &[(u64, u64, u64)]) -> Vec<Divergence> {
    let digests = output
        .iter()
        .map(|(node, index, history)| (NodeId(*node), digests([(*index, *history)])));
    comparison.evaluate_round(&members(count), &digests.collect());
    comparison.divergences(&members(count))
}

fn summarize_divergences(found: &[Divergence]) -> Vec<(u64, Vec<u64>, bool)> {
    let name = |found: &Divergence| {
        let from = found.from.iter().map(|node| node.0).collect();
        (found.node.0, from, found.from_majority)
    };
    found.iter().map(name).collect()
}

#[test]
fn divergent_minority_is_reported_in_second_round() {
    let mut comparison = StateComparison::default();
    assert_eq!(
        run_round(&mut comparison, 3, &[(1, 5, 0), (2, 5, 0), (3, 5, 0)]),
        []
    );
    let output = [(1, 9, 0), (2, 9, 1), (3, 9, 0)];
    assert_eq!(run_round(&mut comparison, 3, &output), [], "one round is none");
    let found = run_round(&mut comparison, 3, &output);
    assert_eq!(summarize_divergences(&found), [(2, vec![1, 3], true)]);
    assert_eq!((found[0].since, found[0].last_equal_index), (Index(9), Index(5)));
    assert_eq!(comparison.differing_members(NodeId(1)), [NodeId(2)]);
    assert_eq!(comparison.differing_members(NodeId(2)), [NodeId(1), NodeId(3)]);
}

#[test]
fn no_member_is_blamed_without_agreeing_majority() {
    let mut comparison = StateComparison::default();
    let output = [(1, 9, 0), (3, 9, 1)];
    run_round(&mut comparison, 3, &output);
    assert_eq!(
        summarize_divergences(&run_round(&mut comparison, 3, &output)),
        [(1, vec![3], false)]
    );
    // Three members that all differ.
    let output = [(1, 9, 0), (2, 9, 2), (3, 9, 1)];
    run_round(&mut comparison, 3, &output);
    let found = summarize_divergences(&run_round(&mut comparison, 3, &output));
    assert_eq!(
        found,
        [(1, vec![2], false), (1, vec![3], false), (2, vec![3], false)]
    );
    // Two of four members are not a majority; three of five are.
    let mut comparison = StateComparison::default();
    let output = [(1, 9, 0), (2, 9, 0), (3, 9, 1), (4, 9, 1)];
    run_round(&mut comparison, 4, &output);
    assert!(
        run_round(&mut comparison, 4, &output)
            .iter()
            .all(|found| !found.from_majority)
    );
    let mut comparison = StateComparison::default();
    let output = [(1, 9, 0), (2, 9, 0), (3, 9, 0), (4, 9, 1), (5, 9, 1)];
    run_round(&mut comparison, 5, &output);
    let found = summarize_divergences(&run_round(&mut comparison, 5, &output));
    assert_eq!(found, [(4, vec![1, 2, 3], true), (5, vec![1, 2, 3], true)]);
}

#[test]
fn divergence_ends_only_with_later_agreement() {
    let differ = || {
        let mut comparison = StateComparison::default();
        for index in [9, 10] {
            run_round(&mut comparison, 3, &[(1, index, 0), (2, index, 1), (3, index, 0)]);
        }
        assert_eq!(comparison.divergences(&members(3)).len(), 1);
        comparison
    };
    let mut comparison = differ();
    assert_eq!(
        run_round(&mut comparison, 3, &[(1, 99, 0), (3, 99, 0)]).len(),
        1,
        "silent"
    );
    assert_eq!(
        run_round(&mut comparison, 3, &[(1, 99, 0), (2, 50, 0)]).len(),
        1,
        "no common point"
    );
    assert_eq!(
        run_round(&mut comparison, 3, &[(1, 8, 0), (2, 8, 0)]).len(),
        1,
        "equal before it"
    );
    assert_eq!(
        run_round(&mut comparison, 3, &[(1, 10, 0), (2, 10, 0), (3, 10, 0)]),
        [],
        "refilled"
    );
    // The member was restarted and continues from an earlier entry. Matching digests at any log index then
    // end the divergence.
    let mut comparison = differ();
    let again = MemberDigests {
        boot: Boot(2),
        ..digests([(4, 0)])
    };
    let output = [
        (NodeId(1), digests([(4, 0), (99, 0)])),
        (NodeId(2), again),
        (NodeId(3), digests([(4, 0)])),
    ];
    comparison.evaluate_round(&members(3), &output.into());
    assert_eq!(comparison.divergences(&members(3)), []);
    // Earlier comparison results are discarded when a member is removed or replaced by a new incarnation.
    let mut comparison = differ();
    comparison.evaluate_round(&members(1), &BTreeMap::new());
    assert_eq!(comparison.divergences(&members(1)), []);
    let mut comparison = differ();
    let mut replaced = members(3);
    if let Some(member) = replaced.members.get_mut(&NodeId(2)) {
        member.incarnation = Incarnation(7);
    }
    comparison.evaluate_round(&replaced, &BTreeMap::new());
    assert_eq!(comparison.divergences(&replaced), []);
}

#[test]
fn newest_digest_decides_and_older_ones_locate_divergence() {
    let mut comparison = StateComparison::default();
    for _ in 0..2 {
        let output = [
            (NodeId(1), digests([(64, 0), (128, 0), (192, 0), (200, 0)])),
            (NodeId(2), digests([(64, 0), (128, 1), (192, 1)])),
        ];
        assert!(comparison.evaluate_round(&members(2), &output.into()));
    }
    let found = comparison.divergences(&members(2));
    assert_eq!(
        (found[0].last_equal_index, found[0].since),
        (Index(64), Index(128))
    );
    // The states differed for a while although the logs were equal, and the differing data was then overwritten.
    let output = [
        (NodeId(1), digests([(128, 0), (256, 0)])),
        (NodeId(2), digests([(128, 1), (256, 0)])),
    ];
    comparison.evaluate_round(&members(2), &output.into());
    assert_eq!(comparison.divergences(&members(2)), []);
}

#[test]
fn only_logs_are_compared_across_digest_versions() {
    let other_state = |index| DigestAtIndex {
        state: Digest(0),
        ..digest_point(index, 0)
    };
    let said = |digest_version, point: DigestAtIndex| MemberDigests {
        boot: Boot(1),
        digest_version,
        points: [(point.index, point)].into(),
    };
    for (digest_version, point, count) in [
        (1, other_state(9), 1),
        (2, other_state(9), 0),
        (2, digest_point(9, 1), 1),
    ] {
        let mut comparison = StateComparison::default();
        for _ in 0..2 {
            let said = [
                (NodeId(1), digests([(9, 0)])),
                (NodeId(2), said(digest_version, point)),
            ];
            comparison.evaluate_round(&members(2), &said.into());
        }
        assert_eq!(
            comparison.divergences(&members(2)).len(),
            count,
            "{digest_version} {point:?}"
        );
    }
}

#[test]
fn raft_log_conflict_is_reported_without_replacing_digest_mismatch() {
    let conflict = LogConflict {
        index: Index(9),
        own_term: Term(1),
        leader_term: Term(2),
        leader: NodeId(2),
    };
    for (applied, from_majority) in [(None, false), (Some(Index(8)), false), (Some(Index(9)), true)] {
        let mut found = Vec::new();
        add_log_conflict(&mut found, NodeId(1), conflict, applied);
        assert_eq!(summarize_divergences(&found), [(1, vec![2], from_majority)]);
        add_log_conflict(&mut found, NodeId(1), conflict, applied);
        assert_eq!(found.len(), 1);
        add_log_conflict(&mut found, NodeId(1), conflict, Some(Index(10)));
        assert_eq!(summarize_divergences(&found), [(1, vec![2], true)]);
    }
    let mut comparison = StateComparison::default();
    let output = [(1, 9, 0), (2, 9, 1), (3, 9, 1)];
    run_round(&mut comparison, 3, &output);
    let mut found = run_round(&mut comparison, 3, &output);
    add_log_conflict(&mut found, NodeId(1), conflict, Some(Index(9)));
    assert_eq!(summarize_divergences(&found), [(1, vec![2, 3], true)]);
}

/// Members apply the same log at different speeds, report some of their digests or none, are restarted from earlier
/// entries, and install snapshots. No round may find a difference. Then one member switches to a different history, and
/// every round in which the others pass that entry must find it.
#[test]
fn only_different_history_causes_divergence() {
    for seed in 0..200u64 {
        let mut random = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
        let mut below = |end: u64| {
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            random % end
        };
        let mut comparison = StateComparison::default();
        let mut applied = [1u64; 3];
        let mut boots = [1u64; 3];
        for turn in 0..60u64 {
            let strays = turn >= 40;
            let mut output = BTreeMap::new();
            for node in 0..3 {
                if !strays && below(8) == 0 {
                    boots[node] += 1;
                    applied[node] = applied[node].saturating_sub(below(50)).max(1);
                } else {
                    applied[node] += below(if strays { 15 } else { 40 });
                }
                let history = |index: u64| u64::from(strays && node == 1 && index >= 2_000);
                if strays {
                    applied[node] = applied[node].max(2_000 + turn);
                }
                if !strays && below(4) == 0 {
                    continue;
                }
                let known = (applied[node].saturating_sub(30).max(1)..=applied[node])
                    .filter(|_| strays || below(3) > 0);
                let mut digests = digests(known.map(|index| (index, history(index))));
                digests.boot = Boot(boots[node]);
                output.insert(NodeId(node as u64 + 1), digests);
            }
            comparison.evaluate_round(&members(3), &output);
            let found = summarize_divergences(&comparison.divergences(&members(3)));
            if !strays {
                assert_eq!(found, [], "seed {seed} turn {turn}");
            }
        }
        let found = summarize_divergences(&comparison.divergences(&members(3)));
        assert_eq!(found, [(2, vec![1, 3], true)], "seed {seed}");
    }
}
