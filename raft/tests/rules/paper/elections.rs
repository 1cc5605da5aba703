//! Elections: Raft paper §5.1, §5.2, §5.4.1; thesis §3.10, §4.2.3, §6.2, §9.6.

use super::*;
use crate::common::disk::Disk;

/// Raft paper §5.1: a leader that sees a higher term steps down.
#[test]
fn leader_steps_down_on_higher_term() {
    let mut node = NodeUnderTest::new_leader();
    node.receive_message(
        2,
        5,
        Body::AppendReply(AppendReply::Rejected {
            previous_index: Index(1),
            hint: entry_id(0, 0),
        }),
    );
    let status = node.status();
    assert_eq!(
        (status.role, status.term, status.leader),
        (RoleKind::Follower, Term(5), None)
    );
}

/// Raft paper §5.1: requests from an older term are rejected, and the response carries the current term. Otherwise a
/// node with a higher term could never rejoin a leader with a lower term (see `RaftBug::IgnoresLowerTermLeader`).
#[test]
fn stale_leader_receives_current_term() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 7, append_request(&[7], 0, 0));
    node.take_sent_messages();
    node.receive_message(3, 6, append_request(&[6], 0, 0));
    let replies = std::mem::take(&mut node.cluster.network);
    assert_eq!(replies.len(), 1);
    assert_eq!((replies[0].1, replies[0].2.term), (NodeId(3), Term(7)));
    assert_eq!(node.status().leader, Some(NodeId(2)));
}

/// Raft paper §5.2, thesis §9.6: a follower without leader contact starts a pre-vote, and increments its term only
/// after a quorum has granted it.
#[test]
fn pre_vote_does_not_increment_term() {
    let mut node = NodeUnderTest::new();
    node.tick(200);
    let status = node.status();
    assert_eq!((status.role, status.term), (RoleKind::PreCandidate, Term(0)));
    assert!(
        node.take_sent_messages()
            .iter()
            .all(|(_, body)| matches!(body, Body::PreVote(_)))
    );
    assert!(node.pending_writes().is_empty() && node.cluster.node(OWN_ID).disk.hard_state.term == Term(0));
}

/// Raft paper §5.2: election timeouts are randomized over `election_ticks..2 * election_ticks` and chosen again each
/// time.
#[test]
fn election_timeouts_are_randomized() {
    let mut node = NodeUnderTest::new();
    let mut seen = std::collections::BTreeSet::new();
    for _ in 0..60 {
        let mut waited = 0;
        while node.take_sent_messages().is_empty() {
            node.tick(1);
            waited += 1;
        }
        assert!((10..20).contains(&waited), "waited {waited}");
        seen.insert(waited);
    }
    assert!(seen.len() >= 6, "only {seen:?}");
}

/// A candidate sends vote requests, and counts its own vote, only after that vote is durable. See `RaftBug::VoteBeforeSync`.
#[test]
fn vote_requests_wait_for_durable_self_vote() {
    let mut node = NodeUnderTest::new();
    node.pause_disk();
    while node.status().role != RoleKind::PreCandidate {
        node.tick(1);
    }
    node.take_sent_messages();
    node.receive_message(
        2,
        0,
        Body::PreVoteReply(VoteReply {
            term: Term(1),
            granted: true,
        }),
    );
    assert_eq!(node.status().role, RoleKind::Candidate);
    assert!(
        node.take_sent_messages().is_empty(),
        "a vote request left before the vote was durable"
    );
    let hard = node.pending_writes()[0].hard_state.unwrap();
    assert_eq!(
        (hard.term, hard.vote, node.pending_writes()[0].then_send.len()),
        (Term(1), Some(NodeId(1)), 2)
    );
    node.receive_message(
        2,
        1,
        Body::VoteReply(VoteReply {
            term: Term(1),
            granted: true,
        }),
    );
    assert_eq!(
        node.status().role,
        RoleKind::Candidate,
        "the own vote counted before it was durable"
    );
    node.resume_disk();
    assert_eq!(node.status().role, RoleKind::Leader);
}

/// Raft paper §9.3 (broadcast time far below the election timeout): a candidate with a slow disk starts its election
/// timer only after its own vote is durable. Campaigning in ever higher terms would only prolong the outage.
#[test]
fn candidate_with_slow_disk_does_not_restart_election() {
    let mut node = NodeUnderTest::new();
    node.pause_disk();
    while node.status().role != RoleKind::PreCandidate {
        node.tick(1);
    }
    let granted = VoteReply {
        term: Term(1),
        granted: true,
    };
    node.receive_message(2, 0, Body::PreVoteReply(granted));
    let term = node.status().term;
    node.tick(500);
    assert_eq!(
        (node.status().role, node.status().term),
        (RoleKind::Candidate, term)
    );
}

/// A vote response is sent only after the write that contains the vote is durable. See `RaftBug::VoteBeforeSync`.
#[test]
fn vote_is_sent_only_after_sync() {
    let mut node = NodeUnderTest::new();
    node.pause_disk();
    node.receive_message(2, 1, vote_request(1, entry_id(0, 0)));
    assert!(node.take_sent_messages().is_empty());
    assert_eq!(node.pending_writes()[0].hard_state.unwrap().vote, Some(NodeId(2)));
    node.resume_disk();
    assert_eq!(vote_results(&node.take_sent_messages()), [(2, true)]);
}

/// Raft paper §5.2: one vote per term, first come first served; the same candidate may repeat its request.
#[test]
fn one_vote_per_term() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, vote_request(1, entry_id(0, 0)));
    node.receive_message(3, 1, vote_request(1, entry_id(0, 0)));
    node.receive_message(2, 1, vote_request(1, entry_id(0, 0)));
    assert_eq!(
        vote_results(&node.take_sent_messages()),
        [(2, true), (3, false), (2, true)]
    );
}

/// Raft paper §5.2: the vote survives a restart.
#[test]
fn vote_survives_crash() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, vote_request(1, entry_id(0, 0)));
    node.take_sent_messages();
    node.cluster.crash(OWN_ID);
    node.cluster.restart(OWN_ID, |_, _| {});
    node.receive_message(3, 1, vote_request(1, entry_id(0, 0)));
    assert_eq!(vote_results(&node.take_sent_messages()), [(3, false)]);
}

/// Raft paper §5.4.1: a voter rejects a candidate whose log is less up-to-date: it has an older last term, or the same
/// last term and fewer entries.
#[test]
fn voter_rejects_candidate_with_stale_log() {
    let cases = [
        (entry_id(1, 9), false),
        (entry_id(2, 1), false),
        (entry_id(2, 2), true),
        (entry_id(2, 3), true),
        (entry_id(3, 1), true),
    ];
    for (last, expected) in cases {
        let mut node = NodeUnderTest::new();
        node.receive_message(3, 2, append_request(&[1, 2], 0, 0));
        node.tick(30);
        node.take_sent_messages();
        node.receive_message(2, 5, vote_request(5, last));
        assert_eq!(
            vote_results(&node.take_sent_messages()),
            [(2, expected)],
            "{last:?}"
        );
    }
}

/// Raft paper §5.2: a candidate that discovers a leader of its own term becomes a follower.
#[test]
fn candidate_follows_leader_of_same_term() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 3, vote_request(2, entry_id(0, 0)));
    while node.status().role != RoleKind::PreCandidate {
        node.tick(1);
    }
    let term = node.status().term.0;
    node.receive_message(
        3,
        term,
        Body::PreVoteReply(VoteReply {
            term: Term(term + 1),
            granted: true,
        }),
    );
    assert_eq!(node.status().role, RoleKind::Candidate);
    node.receive_message(2, term + 1, append_request(&[term + 1], 0, 0));
    assert_eq!(
        (node.status().role, node.status().leader),
        (RoleKind::Follower, Some(NodeId(2)))
    );
}

/// Raft thesis §4.2.3: a node with recent leader contact neither votes for a candidate nor adopts its term.
#[test]
fn vote_is_rejected_while_leader_is_active() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1], 0, 0));
    node.tick(9);
    node.take_sent_messages();
    node.receive_message(3, 8, vote_request(8, entry_id(7, 7)));
    assert!(node.take_sent_messages().is_empty());
    assert_eq!(node.status().term, Term(1));
    let question = VoteRequest {
        term: Term(9),
        last: entry_id(7, 7),
        transfer: false,
    };
    node.receive_message(3, 8, Body::PreVote(question));
    assert_eq!(
        node.take_sent_messages(),
        [(
            3,
            Body::PreVoteReply(VoteReply {
                term: Term(9),
                granted: false
            })
        )]
    );
    assert_eq!(node.status().term, Term(1));
}

/// Raft thesis §3.10: a vote is granted despite recent leader contact if the leader requested the election.
#[test]
fn transfer_vote_is_granted_while_leader_is_active() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1], 0, 0));
    node.take_sent_messages();
    node.receive_message(
        3,
        2,
        Body::Vote(VoteRequest {
            term: Term(2),
            last: entry_id(1, 1),
            transfer: true,
        }),
    );
    assert_eq!(vote_results(&node.take_sent_messages()), [(3, true)]);
}

/// Raft thesis §6.2: a leader steps down if no quorum responds within an election timeout.
#[test]
fn leader_without_quorum_steps_down() {
    let mut node = NodeUnderTest::new_leader();
    node.tick(10);
    assert_eq!(node.status().role, RoleKind::Leader);
    node.tick(1);
    assert_eq!(
        (node.status().role, node.status().leader),
        (RoleKind::Follower, None)
    );
    assert_eq!(node.status().term, Term(1));
}

/// A node without a membership neither campaigns nor votes.
#[test]
fn empty_node_neither_campaigns_nor_votes() {
    let mut cluster = Cluster::new(&[1], config_with_small_limits());
    cluster.start(4, Disk::default(), Boot(1));
    cluster.tick(4, 100);
    cluster.step(
        4,
        Input::Message(Message {
            sender: sender(2),
            term: Term(1),
            body: vote_request(1, entry_id(0, 0)),
        }),
    );
    let replies: Vec<(u64, Body)> = cluster
        .network
        .drain(..)
        .map(|sent| (sent.1.0, sent.2.body))
        .collect();
    assert_eq!(vote_results(&replies), [(2, false)]);
}

/// A single voter does not wait for an election timeout.
#[test]
fn single_voter_becomes_leader_on_first_tick() {
    let mut cluster = Cluster::new(&[1], config_with_small_limits());
    cluster.tick(1, 1);
    let status = cluster.node(1).raft.status();
    assert_eq!((status.role, status.applied), (RoleKind::Leader, Index(1)));
}

/// Raft thesis §3.10: the target of a transfer campaigns immediately, without a pre-vote, and flags its requests as a
/// transfer.
#[test]
fn timeout_now_starts_election_immediately() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1], 0, 0));
    node.take_sent_messages();
    node.receive_message(3, 1, Body::TimeoutNow);
    assert_eq!(
        node.status().role,
        RoleKind::Follower,
        "only the leader may ask for it"
    );
    node.receive_message(2, 1, Body::TimeoutNow);
    assert_eq!(
        (node.status().role, node.status().term),
        (RoleKind::Candidate, Term(2))
    );
    let asked = node.take_sent_messages();
    assert!(
        asked
            .iter()
            .all(|(_, body)| matches!(body, Body::Vote(request) if request.transfer)),
        "{asked:?}"
    );
    assert_eq!(asked.len(), 2);
}
