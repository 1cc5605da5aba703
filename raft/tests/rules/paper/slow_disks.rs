//! Elections on disks that need longer than an election timeout to write a vote.

use super::*;
use raft::Config;

const TICKS_PER_SECOND: u32 = 50;

/// Runs the cluster for one tick. A node's disk completes its writes after the number of ticks in `write_ticks`.
fn tick_with_slow_disks(cluster: &mut Cluster, write_ticks: &[u32], busy_for: &mut [u32]) {
    cluster.tick_all(1);
    for (id, busy) in (1..).zip(busy_for) {
        *busy += u32::from(!cluster.node(id).queue.is_empty());
        if *busy >= write_ticks[id as usize - 1] {
            *busy = 0;
            cluster.set_disk_paused(id, false);
            cluster.set_disk_paused(id, true);
        }
    }
    cluster.deliver_all_messages();
}

/// Stops the leader, node 1. Returns the ticks until a new leader has committed an entry, and the number of terms.
fn failover(write_ticks: &[u32], restarts: u64) -> (u32, u64) {
    let ids: Vec<u64> = (1..=write_ticks.len() as u64).collect();
    let mut cluster = Cluster::new(&ids, Config::default());
    for id in &ids {
        // The boot number selects the random timeouts.
        for _ in 0..restarts {
            cluster.restart(*id, |_, _| {});
        }
    }
    cluster.elect(1);
    let before = cluster.node(1).raft.status();
    cluster.crash(1);
    for id in &ids {
        cluster.set_disk_paused(*id, true);
    }

    let mut busy_for = vec![0; ids.len()];
    for ticks in 1..120 * TICKS_PER_SECOND {
        tick_with_slow_disks(&mut cluster, write_ticks, &mut busy_for);
        let mut statuses = cluster.nodes.values().map(|node| node.raft.status());
        if let Some(status) = statuses.find(|status| status.committed > before.committed) {
            return (ticks, status.term.0 - before.term.0);
        }
    }
    panic!("no leader with writes of {write_ticks:?} ticks");
}

#[test]
fn leader_is_elected_on_any_mix_of_slow_disks() {
    // A vote takes two syncs, so these are disks with syncs of 0.6 and 1.5 s.
    for slow in [60, 150] {
        let mixes: [&[u32]; 5] = [
            &[1, slow, slow],
            &[1, 1, slow],
            &[1, slow, slow, slow, slow],
            &[1, 1, slow, slow, slow],
            &[1, 1, 1, slow, slow],
        ];
        for mix in mixes {
            for restarts in 0..20 {
                let (ticks, _) = failover(mix, restarts);
                assert!(
                    ticks < 30 * TICKS_PER_SECOND,
                    "{mix:?}, {restarts}: {ticks} ticks"
                );
            }
        }
    }
}

#[test]
fn first_election_on_fast_disks_is_not_delayed() {
    let timeout_max = 2 * Config::default().election_ticks;
    let mut undisputed: Vec<_> = (0..20).map(|restarts| failover(&[1, 1, 1], restarts)).collect();
    undisputed.retain(|(_, terms)| *terms == 1);
    assert!(undisputed.len() > 15, "{undisputed:?}");
    for (ticks, _) in undisputed {
        assert!(ticks <= timeout_max + 4, "{ticks} ticks");
    }
}

fn ticks_until_pre_vote(node: &mut NodeUnderTest) -> u32 {
    let mut ticks = 0;
    while node.status().role != RoleKind::PreCandidate {
        node.tick(1);
        ticks += 1;
        assert!(ticks < 1_000, "does not campaign");
    }
    ticks
}

/// The factors of the timeout in terms 1 to 6, if no term adds an entry.
const BACKOFF_FACTORS: [u32; 6] = [1, 2, 4, 8, 16, 16];

fn assert_timeout(ticks: u32, factor: u32) {
    let shortest = factor * config_with_small_limits().election_ticks;
    assert!(
        (shortest..2 * shortest).contains(&ticks),
        "{ticks} ticks with factor {factor}"
    );
}

#[test]
fn candidate_doubles_its_timeout_after_each_failed_election() {
    let mut node = NodeUnderTest::new();
    ticks_until_pre_vote(&mut node);
    for (term, factor) in (1..).zip(BACKOFF_FACTORS) {
        let granted = VoteReply {
            term: Term(term),
            granted: true,
        };
        node.receive_message(2, term - 1, Body::PreVoteReply(granted));
        assert_eq!(node.status().role, RoleKind::Candidate);
        assert_timeout(ticks_until_pre_vote(&mut node), factor);
    }
}

#[test]
fn voter_backs_off_until_it_hears_from_a_leader() {
    let mut node = NodeUnderTest::new();
    for (term, factor) in (1..).zip(BACKOFF_FACTORS) {
        node.receive_message(2, term, vote_request(term, EntryId::default()));
        assert_timeout(ticks_until_pre_vote(&mut node), factor);
    }
    node.receive_message(2, 7, vote_request(7, EntryId::default()));
    node.receive_message(2, 7, append_request(&[], 0, 0));
    assert_timeout(ticks_until_pre_vote(&mut node), 1);
}

#[test]
fn voter_does_not_campaign_while_it_writes_its_vote() {
    let mut node = NodeUnderTest::new();
    node.pause_disk();
    node.receive_message(2, 1, vote_request(1, EntryId::default()));
    node.tick(1_000);
    assert_eq!(node.status().role, RoleKind::Follower);

    node.resume_disk();
    assert_timeout(ticks_until_pre_vote(&mut node), 16);
}
