//! Membership changes: Raft thesis §4.1-4.3, with the 2015 correction (no change before the leader has committed an
//! entry of its current term).

use super::*;
use crate::common::describe::describe_configuration;
use crate::common::members::member;
use raft::{Change, Configuration, ProposalId, RejectionReason};

fn request_change(node: &mut NodeUnderTest, change: Change) {
    node.cluster.step(
        OWN_ID,
        Input::Change {
            id: ProposalId(900),
            change,
        },
    );
}

fn take_rejection(node: &mut NodeUnderTest) -> Option<String> {
    node.take_transcript()
        .into_iter()
        .find_map(|line| line.split_once("refused: ").map(|parts| parts.1.to_owned()))
}

/// No membership change is accepted before the no-op of the term is committed. See `RaftBug::ServesBeforeNoOp`.
#[test]
fn change_is_rejected_before_no_op_commits() {
    let mut node = NodeUnderTest::new();
    node.win_election();
    node.take_transcript();
    request_change(&mut node, Change::Remove(NodeId(3)));
    assert_eq!(
        take_rejection(&mut node),
        Some(RejectionReason::TermNotCommitted.to_string())
    );
}

/// Only one membership change runs at a time. A change is complete when its last configuration is committed. See
/// `RaftBug::OverlappingMembershipChanges`.
#[test]
fn changes_do_not_overlap() {
    let mut node = NodeUnderTest::new_leader();
    node.take_transcript();
    request_change(&mut node, Change::Remove(NodeId(3)));
    assert_eq!(take_rejection(&mut node), None);
    request_change(&mut node, Change::Add(member(4)));
    assert_eq!(
        take_rejection(&mut node),
        Some(RejectionReason::ChangeInProgress.to_string())
    );
    node.receive_message(2, 1, accepted_reply(2));
    assert!(
        !node.status().configuration.is_joint(),
        "the leader leaves the joint membership by itself"
    );
    request_change(&mut node, Change::Add(member(4)));
    assert_eq!(
        take_rejection(&mut node),
        Some(RejectionReason::ChangeInProgress.to_string())
    );
    node.receive_message(2, 1, accepted_reply(3));
    request_change(&mut node, Change::Add(member(4)));
    assert_eq!(take_rejection(&mut node), None);
}

/// Raft thesis §4.1: a configuration takes effect as soon as it is appended, also on followers, and is reverted if its
/// entry is truncated (see `RaftBug::OverlappingMembershipChanges`).
#[test]
fn membership_is_rolled_back_on_truncation() {
    let mut node = NodeUnderTest::new();
    let mut wider = voters(&[1, 2, 3]);
    wider.members.insert(NodeId(4), member(4));
    let entry = Entry::with_checksum(
        entry_id(1, 1),
        EntryKind::Configuration,
        wider.encode(),
        Checksum(0),
    );
    let append = AppendRequest {
        previous: EntryId::default(),
        entries: vec![entry],
        commit: Index(0),
    };
    node.receive_message(2, 1, Body::Append(append));
    assert_eq!(node.status().configuration, wider);
    node.receive_message(3, 2, super::append_request(&[2], 0, 0));
    assert_eq!(node.status().configuration, voters(&[1, 2, 3]));
}

/// Raft thesis §4.3: a joint configuration requires majorities of both voter sets.
#[test]
fn joint_membership_requires_both_majorities() {
    let mut node = NodeUnderTest::new_leader();
    request_change(&mut node, Change::Remove(NodeId(1)));
    assert_eq!(
        describe_configuration(&node.status().configuration),
        "voters 2,3 and 1,2,3"
    );
    node.receive_message(2, 1, accepted_reply(2));
    assert_eq!(
        node.status().committed,
        Index(1),
        "1 and 2 are a majority of the old set, not of the new"
    );
    node.receive_message(3, 1, accepted_reply(2));
    assert_eq!(node.status().committed, Index(2));
}

/// Raft thesis §4.2.2: a leader that is not in the new membership remains the leader until that membership is
/// committed.
#[test]
fn removed_leader_steps_down_after_commit() {
    let mut node = NodeUnderTest::new_leader();
    request_change(&mut node, Change::Remove(NodeId(1)));
    node.receive_message(2, 1, accepted_reply(2));
    node.receive_message(3, 1, accepted_reply(2));
    node.receive_message(2, 1, accepted_reply(3));
    assert_eq!(
        node.status().role,
        RoleKind::Leader,
        "its own copy does not count any more"
    );
    node.receive_message(3, 1, accepted_reply(3));
    assert_eq!(
        (node.status().role, node.status().committed),
        (RoleKind::Learner, Index(3))
    );
    assert!(
        node.take_sent_messages()
            .iter()
            .any(|(_, body)| *body == Body::TimeoutNow),
        "hands over"
    );
    node.tick(200);
    assert_eq!(
        node.status().role,
        RoleKind::Learner,
        "a removed node does not campaign"
    );
}

/// Raft thesis §4.2.1: a learner does not count towards a quorum. Once it has caught up within one round, the leader
/// promotes it with a membership change.
#[test]
fn learner_is_promoted_after_catching_up() {
    let mut node = NodeUnderTest::new_leader();
    request_change(&mut node, Change::Add(member(4)));
    node.receive_message(4, 1, accepted_reply(2));
    assert_eq!(node.status().committed, Index(1), "a learner's copy was counted");
    node.receive_message(2, 1, accepted_reply(2));
    assert_eq!(
        describe_configuration(&node.status().configuration),
        "voters 1,2,3,4 and 1,2,3"
    );
}

/// A learner whose catch-up round takes longer than an election timeout starts another round.
#[test]
fn slow_learner_is_not_promoted() {
    let mut node = NodeUnderTest::new_leader();
    request_change(&mut node, Change::Add(member(4)));
    node.receive_message(2, 1, accepted_reply(2));
    for _ in 0..11 {
        node.tick(1);
        node.receive_message(2, 1, accepted_reply(2));
    }
    node.receive_message(4, 1, accepted_reply(2));
    assert!(node.status().configuration.is_learner(NodeId(4)));
    node.receive_message(4, 1, accepted_reply(2));
    assert!(
        node.status().configuration.is_voter(NodeId(4)),
        "the next round was short"
    );
}

/// A learner must be able to vote for a candidate that counts it as a voter, because the learner's log may
/// not contain its promotion yet. See `RaftBug::LearnerRefusesVote`.
#[test]
fn learner_votes_when_candidate_counts_it_as_voter() {
    let mut cluster = Cluster::new(&[2, 3], config_with_small_limits());
    let mut disk = cluster.node(2).disk.clone();
    disk.base_configuration.members.insert(NodeId(1), member(1));
    cluster.start(OWN_ID, disk, Boot(1));
    let mut node = NodeUnderTest { cluster };
    assert_eq!(node.status().role, RoleKind::Learner);
    node.receive_message(2, 1, vote_request(1, entry_id(0, 0)));
    assert_eq!(vote_results(&node.take_sent_messages()), [(2, true)]);
}

/// Changes that contradict the current membership are rejected with a reason. No-op changes succeed.
#[test]
fn contradictory_changes_are_rejected() {
    let mut other = member(2);
    other.incarnation = Incarnation(99);
    let mut moved = member(4);
    moved.address = "n3:1".to_owned();
    let three = voters(&[1, 2, 3]);
    assert_eq!(
        three.with_change(&Change::Add(other.clone())),
        Err(RejectionReason::OtherIncarnation(NodeId(2)))
    );
    assert_eq!(
        three.with_change(&Change::Readdress(other)),
        Err(RejectionReason::OtherIncarnation(NodeId(2)))
    );
    assert_eq!(
        three.with_change(&Change::Add(moved.clone())),
        Err(RejectionReason::AddressTaken(NodeId(3)))
    );
    assert_eq!(
        three.with_change(&Change::Readdress(moved)),
        Err(RejectionReason::UnknownMember(NodeId(4)))
    );
    assert_eq!(
        three.with_change(&Change::Remove(NodeId(4))),
        Err(RejectionReason::UnknownMember(NodeId(4)))
    );
    assert_eq!(three.with_change(&Change::Add(member(2))), Ok(None));
    assert_eq!(
        voters(&[1]).with_change(&Change::Remove(NodeId(1))),
        Err(RejectionReason::LastVoter)
    );
    let mut elsewhere = member(2);
    elsewhere.address = "elsewhere:1".to_owned();
    let readdressed: Configuration = three.with_change(&Change::Readdress(elsewhere)).unwrap().unwrap();
    assert_eq!(readdressed.members[&NodeId(2)].address, "elsewhere:1");
    assert!(!readdressed.is_joint());
}
