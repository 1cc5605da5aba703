//! Tests of failure modes caused by real disks, restarts and resource limits.

use super::*;
use raft::{
    Config, DataLossRepaired, HeartbeatReply, Proposal, ProposalId, ProposalOutcome, Raft, ReadId,
    RejectionReason,
};

fn heartbeat_reply(round: u64) -> Body {
    Body::HeartbeatReply(HeartbeatReply {
        round,
        durable: Index(0),
    })
}

/// A write completion for an entry that has since been overwritten is ignored, even if the log contains an
/// entry with the same index and term again. See `RaftBug::ReplacedEntryMarkedDurable`.
#[test]
fn late_completion_does_not_confirm_overwritten_entry() {
    let mut node = NodeUnderTest::new();
    node.pause_disk();
    node.receive_message(2, 1, append_request(&[1, 1], 0, 0));
    node.receive_message(3, 2, append_request(&[2], 0, 0));
    node.receive_message(2, 3, append_request(&[1, 1, 3], 0, 0));
    let tokens: Vec<_> = node
        .pending_writes()
        .iter()
        .map(|persist| persist.token)
        .collect();
    node.cluster.step(OWN_ID, Input::Persisted(tokens[0]));
    assert_eq!(node.status().durable, Index(0));
    node.cluster.step(OWN_ID, Input::Persisted(tokens[2]));
    assert_eq!(node.status().durable, Index(3));
}

/// A wiped node returns with the same ID. None of its messages count as messages from the member. See
/// `RaftBug::IncarnationIgnored`.
#[test]
fn wiped_node_with_same_id_does_not_count_as_member() {
    let mut node = NodeUnderTest::new_leader();
    node.cluster.propose(OWN_ID, &["a"]);
    let wiped = Sender {
        incarnation: Incarnation(77),
        boot: Boot(9),
        ..sender(2)
    };
    node.receive_message_from(wiped, 1, accepted_reply(2));
    node.receive_message_from(
        wiped,
        9,
        Body::VoteReply(VoteReply {
            term: Term(9),
            granted: true,
        }),
    );
    assert_eq!((node.status().committed, node.status().term), (Index(1), Term(1)));
    node.receive_message(2, 1, accepted_reply(2));
    assert_eq!(
        node.status().committed,
        Index(2),
        "nor does its boot number count as the member's"
    );
}

/// A voter that has missed the removal and re-addition of a node knows only its earlier incarnation. It must still
/// judge that node's candidacy by its log. Otherwise, with the third voter down, neither could ever be elected: the
/// rejoined node would be rejected as a non-member, and the voter for its shorter log. See `RaftBug::IncarnationIgnored`.
#[test]
fn rejoined_candidate_gets_vote_if_its_log_is_current() {
    let mut node = NodeUnderTest::new();
    node.receive_message(3, 1, append_request(&[1], 0, 1));
    node.tick(40);
    node.take_sent_messages();
    let anew = Sender {
        incarnation: Incarnation(77),
        ..sender(2)
    };
    let ask = |last: EntryId| VoteRequest {
        term: Term(9),
        last,
        transfer: false,
    };
    node.receive_message_from(anew, 8, Body::PreVote(ask(entry_id(1, 5))));
    let grant = VoteReply {
        term: Term(9),
        granted: true,
    };
    assert_eq!(node.take_sent_messages(), [(2, Body::PreVoteReply(grant))]);
    node.receive_message_from(anew, 9, Body::Vote(ask(EntryId::default())));
    node.receive_message_from(anew, 9, Body::Vote(ask(entry_id(1, 5))));
    assert_eq!(vote_results(&node.take_sent_messages()), [(2, false), (2, true)]);
}

/// The leader queries the snapshot progress of a member with a full disk after a delay, not after each
/// rejection. Otherwise the two would exchange messages in a tight loop.
#[test]
fn member_with_full_disk_is_not_flooded_with_queries() {
    let mut node = NodeUnderTest::new_leader();
    node.cluster.propose(OWN_ID, &["a", "b"]);
    node.receive_message(2, 1, accepted_reply(3));
    node.cluster.step(OWN_ID, Input::KeepMax(0));
    node.cluster.step(OWN_ID, Input::Compact(Index(3)));
    assert_eq!(node.status().base, Index(3));
    node.cluster.step(OWN_ID, Input::Unreachable(NodeId(3)));
    let questions = |node: &mut NodeUnderTest| {
        let output = node.take_sent_messages();
        output
            .iter()
            .filter(|(to, body)| *to == 3 && matches!(body, Body::Snapshot(_)))
            .count()
    };
    assert_eq!(questions(&mut node), 1);
    let full = Sender {
        space: DiskSpaceLevel::Critical,
        ..sender(3)
    };
    let election_ticks = config_with_small_limits().election_ticks;
    for _ in 0..election_ticks - 1 {
        node.receive_message_from(full, 1, Body::AppendReply(AppendReply::NoSpace));
        node.receive_message(2, 1, heartbeat_reply(0));
        node.tick(1);
    }
    assert_eq!(questions(&mut node), 0);
    node.tick(1);
    assert_eq!(questions(&mut node), 1);
}

/// Messages in which terms decrease along the log are ignored, since a correct leader never sends them.
#[test]
fn decreasing_terms_are_ignored() {
    let mut node = NodeUnderTest::new();
    let before = Entry::with_checksum(entry_id(3, 9), EntryKind::Command, Bytes::new(), Checksum(1));
    let data = Bytes::from_static(b"snapshot ");
    let piece = |term: u64| {
        Body::Snapshot(raft::SnapshotChunk {
            meta: raft::SnapshotMeta {
                last: entry_id(term, 9),
                checksum: before.checksum,
                configuration: voters(&[1, 2, 3]),
                size_bytes: data.len() as u64,
                file_checksum: crc32fast::hash(&data),
            },
            offset: 0,
            data: data.clone(),
            checksum: crc32fast::hash(&data),
        })
    };
    node.receive_message(2, 5, piece(6));
    assert_eq!(node.status().base, Index(0), "committed in a term to come");
    node.receive_message(2, 5, piece(5));
    assert_eq!(node.status().base, Index(9));
    let after = Entry::with_checksum(entry_id(3, 10), EntryKind::Command, Bytes::new(), before.checksum);
    node.receive_message(
        2,
        5,
        Body::Append(raft::AppendRequest {
            previous: entry_id(3, 8),
            entries: vec![before.clone(), after],
            commit: Index(0),
        }),
    );
    assert_eq!(node.status().last, Index(9));
}

/// A snapshot with an inconsistent membership is ignored, because the membership could be neither stored nor
/// forwarded.
#[test]
fn snapshot_with_invalid_membership_is_ignored() {
    let mut unknown_voter = voters(&[1, 2, 3]);
    unknown_voter.voters.insert(NodeId(9));
    let mut crowded = voters(&[1, 2, 3]);
    let member = |id| raft::Member {
        id: NodeId(id),
        incarnation: raft::Incarnation(id),
        address: format!("n{id}:1"),
    };
    let crowd = 10..=10 + raft::MEMBERS_MAX as u64;
    crowded.members.extend(crowd.map(|id| (NodeId(id), member(id))));
    let mut endless = voters(&[1, 2, 3]);
    let address = "a".repeat(raft::ADDRESS_BYTES_MAX + 1);
    endless
        .members
        .insert(NodeId(4), raft::Member { address, ..member(4) });
    let mut misfiled = voters(&[1, 2, 3]);
    misfiled.members.insert(NodeId(5), member(6));
    for configuration in [unknown_voter, crowded, endless, misfiled] {
        let mut node = NodeUnderTest::new();
        let data = Bytes::from_static(b"snapshot ");
        let meta = raft::SnapshotMeta {
            last: entry_id(3, 9),
            checksum: Checksum(1),
            configuration,
            size_bytes: data.len() as u64,
            file_checksum: crc32fast::hash(&data),
        };
        let checksum = crc32fast::hash(&data);
        let chunk = raft::SnapshotChunk {
            meta,
            offset: 0,
            data,
            checksum,
        };
        node.receive_message(2, 5, Body::Snapshot(chunk));
        assert_eq!(node.status().base, Index(0));
        assert_eq!(node.take_sent_messages(), []);
    }
}

/// An entry that is already in the log is not validated again, unless it follows a conflicting entry.
#[test]
fn entries_after_conflict_are_validated() {
    let mut node = NodeUnderTest::new();
    let append = |entries: [Entry; 2]| {
        Body::Append(raft::AppendRequest {
            previous: entry_id(0, 0),
            entries: entries.into(),
            commit: Index(0),
        })
    };
    let command = |term, index, previous| {
        Entry::with_checksum(entry_id(term, index), EntryKind::Command, Bytes::new(), previous)
    };
    let first = command(2, 1, Checksum(0));
    let second = command(3, 2, first.checksum);
    node.receive_message(2, 5, append([first, second]));
    assert_eq!(node.status().last, Index(2));
    node.take_sent_messages();
    let other = command(3, 1, Checksum(0));
    let text = Bytes::from_static(b"not a membership");
    let garbage = Entry::with_checksum(entry_id(3, 2), EntryKind::Configuration, text, other.checksum);
    let mut rotten = command(3, 2, other.checksum);
    rotten.payload = Bytes::from_static(b"not what was sealed");
    for second in [garbage, rotten] {
        node.receive_message(2, 5, append([other.clone(), second]));
        assert_eq!(node.take_sent_messages(), [], "it is taken for a leader's");
    }
}

/// Replies from before a restart describe a disk that may have lost data since.
#[test]
fn replies_from_before_restart_are_ignored() {
    let mut node = NodeUnderTest::new_leader();
    node.cluster.propose(OWN_ID, &["a"]);
    node.receive_message_from(
        Sender {
            boot: Boot(2),
            ..sender(2)
        },
        1,
        heartbeat_reply(0),
    );
    node.receive_message(2, 1, accepted_reply(2));
    assert_eq!(node.status().committed, Index(1));
    node.receive_message_from(
        Sender {
            boot: Boot(2),
            ..sender(2)
        },
        1,
        accepted_reply(2),
    );
    assert_eq!(node.status().committed, Index(2));
}

/// A suspect member (one with possible data loss) does not count towards a quorum, and its match index is
/// reset. It counts again only after it has a new entry that was committed without it (see `RaftBug::DataLossClearedAtFirstAck`, `RaftBug::SuspectClearedOnCatchUp`).
#[test]
fn member_with_data_loss_counts_toward_quorum_only_after_new_commit() {
    let mut node = NodeUnderTest::new_leader();
    node.cluster.propose(OWN_ID, &["a", "b"]);
    node.receive_message(2, 1, accepted_reply(2));
    assert_eq!(node.status().committed, Index(2));
    let suspect = Sender {
        boot: Boot(2),
        suspicion: Some(Boot(2)),
        ..sender(2)
    };
    node.receive_message_from(suspect, 1, heartbeat_reply(0));
    assert_eq!(node.status().peers[0].matched, Index(0));
    assert!(node.status().peers[0].suspect);
    assert_eq!(node.status().last, Index(4), "a no-op follows the two commands");

    let is_clearing = |node: &mut NodeUnderTest| {
        let cleared = DataLossRepaired {
            suspicion: Boot(2),
            boot: Boot(2),
        };
        node.take_sent_messages().contains(&(2, Body::Cleared(cleared)))
    };
    node.receive_message_from(suspect, 1, accepted_reply(4));
    assert_eq!(
        node.status().committed,
        Index(2),
        "a suspect's acknowledgement was counted"
    );
    node.tick(2);
    node.receive_message(3, 1, heartbeat_reply(1));
    node.receive_message(3, 1, accepted_reply(3));
    node.receive_message_from(suspect, 1, heartbeat_reply(1));
    assert!(!is_clearing(&mut node), "cleared before the no-op was committed");

    node.receive_message(3, 1, accepted_reply(4));
    node.receive_message_from(suspect, 1, heartbeat_reply(1));
    assert!(is_clearing(&mut node));

    node.cluster.propose(OWN_ID, &["c"]);
    let repaired = Sender {
        suspicion: None,
        ..suspect
    };
    node.receive_message_from(repaired, 1, accepted_reply(5));
    assert_eq!(node.status().committed, Index(5), "it counts once it is cleared");
}

/// A suspect member (one with possible data loss) neither votes nor campaigns, even after a restart (see
/// `RaftBug::DataLossIgnoredAtStart`).
#[test]
fn member_with_data_loss_neither_votes_nor_campaigns() {
    let mut node = NodeUnderTest::new();
    node.cluster.crash(OWN_ID);
    node.cluster
        .restart(OWN_ID, |disk, boot| disk.suspicion = Some(boot));
    node.cluster.crash(OWN_ID);
    node.cluster.restart(OWN_ID, |_, _| {});
    assert_eq!(node.status().suspicion, Some(Boot(2)));
    node.tick(100);
    assert_eq!(node.status().role, RoleKind::Follower);
    node.receive_message(2, 1, vote_request(1, entry_id(0, 0)));
    assert_eq!(vote_results(&node.take_sent_messages()), [(2, false)]);
}

/// The data loss flag is cleared only by a message whose two boot numbers (restart counters) match, and only
/// once the change is durable.
#[test]
fn data_loss_flag_clears_only_on_matching_message_and_after_sync() {
    let mut node = NodeUnderTest::new();
    node.cluster.crash(OWN_ID);
    node.cluster
        .restart(OWN_ID, |disk, boot| disk.suspicion = Some(boot));
    node.receive_message(2, 1, append_request(&[1], 0, 0));
    node.receive_message(
        2,
        1,
        Body::Cleared(DataLossRepaired {
            suspicion: Boot(1),
            boot: Boot(2),
        }),
    );
    node.receive_message(
        2,
        1,
        Body::Cleared(DataLossRepaired {
            suspicion: Boot(2),
            boot: Boot(1),
        }),
    );
    node.receive_message(
        3,
        1,
        Body::Cleared(DataLossRepaired {
            suspicion: Boot(2),
            boot: Boot(2),
        }),
    );
    node.pause_disk();
    node.receive_message(
        2,
        1,
        Body::Cleared(DataLossRepaired {
            suspicion: Boot(2),
            boot: Boot(2),
        }),
    );
    assert_eq!(node.status().suspicion, Some(Boot(2)));
    node.resume_disk();
    assert_eq!(
        (node.status().suspicion, node.cluster.node(OWN_ID).disk.suspicion),
        (None, None)
    );
}

/// After a restart, applying resumes at the state machine's applied index. See `RaftBug::ReappliesAfterRestart`.
#[test]
fn applying_resumes_at_applied_index() {
    let mut cluster = Cluster::new(&[1], config_with_small_limits());
    cluster.tick(1, 1);
    cluster.propose(1, &["a", "b"]);
    cluster.crash(1);
    cluster.restart(1, |disk, _| {
        disk.state.pop();
        disk.applied = Index(2);
    });
    cluster.tick(1, 1);
    let state: Vec<u64> = cluster
        .node(1)
        .disk
        .state
        .iter()
        .map(|(index, _)| index.0)
        .collect();
    assert_eq!(state, [2, 3]);
}

/// Proposals over a size or count limit are rejected immediately and definitively. A leader without uncommitted entries
/// accepts an entry of the maximum size.
#[test]
fn proposals_over_limits_are_rejected_immediately() {
    let mut node = NodeUnderTest::new_leader();
    node.take_transcript();
    let propose = |node: &mut NodeUnderTest, bytes: usize| {
        let payload = Bytes::from(vec![b'x'; bytes]);
        node.cluster.step(
            OWN_ID,
            Input::Propose(vec![Proposal {
                id: ProposalId(1),
                payload,
                essential: false,
            }]),
        );
        node.take_transcript()
            .into_iter()
            .find(|line| line.contains("proposal"))
            .unwrap()
    };
    assert!(propose(&mut node, 513).contains(&RejectionReason::TooLarge.to_string()));
    for _ in 0..3 {
        assert!(propose(&mut node, 512).contains("is "));
    }
    assert!(propose(&mut node, 512).contains(&RejectionReason::Overloaded.to_string()));
    node.receive_message(2, 1, accepted_reply(4));
    assert!(propose(&mut node, 512).contains("is "));
}

/// A proposal forwarded to a non-leader is definitively rejected, and the rejection is reported on the
/// proposing node.
#[test]
fn proposal_forwarded_to_non_leader_is_rejected() {
    let mut node = NodeUnderTest::new();
    let proposal = Proposal {
        id: ProposalId(5),
        payload: Bytes::from_static(b"x"),
        essential: false,
    };
    node.receive_message(2, 0, Body::Forward(vec![proposal]));
    let outcome = ProposalOutcome {
        id: ProposalId(5),
        result: Err(RejectionReason::NoLeader),
    };
    assert_eq!(
        node.take_sent_messages(),
        [(2, Body::ForwardReply(vec![outcome]))]
    );
    node.take_transcript();
    node.receive_message(2, 0, Body::ForwardReply(vec![outcome]));
    assert_eq!(
        node.take_transcript(),
        ["1 proposal 5 refused: no leader is known"]
    );
}

/// Messages with a term so large that it could overflow are ignored.
#[test]
fn implausible_terms_are_ignored() {
    let mut node = NodeUnderTest::new_leader();
    node.receive_message(2, u64::MAX, append_request(&[1], 0, 0));
    node.receive_message(2, u64::MAX, vote_request(u64::MAX, entry_id(u64::MAX, u64::MAX)));
    node.receive_message(2, u64::MAX - 1, accepted_reply(1));
    assert_eq!(
        (node.status().term, node.status().role),
        (Term(1), RoleKind::Leader)
    );
}

/// Unless a quorum has free space, only essential entries, such as deletions, are appended. A follower with critically
/// low space accepts no entries.
#[test]
fn proposals_are_rejected_when_quorum_is_low_on_space() {
    let mut node = NodeUnderTest::new_leader();
    node.receive_message_from(
        Sender {
            space: DiskSpaceLevel::Low,
            ..sender(2)
        },
        1,
        heartbeat_reply(0),
    );
    node.cluster.propose(OWN_ID, &["a"]);
    assert_eq!(node.status().last, Index(2), "two of three still have room");
    node.receive_message_from(
        Sender {
            space: DiskSpaceLevel::Low,
            ..sender(3)
        },
        1,
        heartbeat_reply(0),
    );
    node.take_transcript();
    node.cluster.propose(OWN_ID, &["b", "!c"]);
    let reported: Vec<String> = node
        .take_transcript()
        .into_iter()
        .filter(|line| line.contains("proposal"))
        .collect();
    assert_eq!(
        reported,
        [
            "1 proposal 2 refused: disk space is low on the leader or on too many members",
            "1 proposal 3 is 3@1"
        ]
    );

    let mut node = NodeUnderTest::new();
    node.cluster.step(OWN_ID, Input::Space(DiskSpaceLevel::Critical));
    node.receive_message(2, 1, append_request(&[1], 0, 0));
    assert_eq!(
        node.take_sent_messages(),
        [(2, Body::AppendReply(AppendReply::NoSpace))]
    );
    node.receive_message(3, 2, vote_request(2, entry_id(1, 9)));
    node.tick(40);
    node.receive_message(3, 2, vote_request(2, entry_id(1, 9)));
    assert!(
        vote_results(&node.take_sent_messages()).contains(&(3, true)),
        "term and vote are always written"
    );
}

/// Settings are rejected if their in-flight limits are too small for two entries of the maximum size.
#[test]
fn byte_limits_must_fit_two_maximum_size_entries() {
    let mut config = Config {
        entry_bytes_max: 1 << 20,
        inflight_bytes_max: 1 << 20,
        ..Config::default()
    };
    let identity = raft::Identity {
        id: NodeId(1),
        incarnation: Incarnation(1),
        boot: Boot(1),
    };
    assert!(Raft::new(config, identity, raft::RecoveredState::default(), 1).is_err());
    config.inflight_bytes_max = 3 << 20;
    assert!(Raft::new(config, identity, raft::RecoveredState::default(), 1).is_ok());
}

/// If a quorum responds to heartbeats but its disks accept no writes, the leader keeps its role but never commits its
/// no-op, so it cannot return a read index (see `RaftBug::ServesBeforeNoOp`). Reads must then time out instead of filling up the queue.
#[test]
fn reads_fail_when_no_op_cannot_commit() {
    let mut node = NodeUnderTest::new();
    node.win_election();
    node.take_transcript();
    node.cluster.step(OWN_ID, Input::ReadIndex(vec![ReadId(7)]));
    let requester = Body::ReadIndex(vec![ReadId(8)]);
    node.receive_message(3, 1, requester);
    let mut reported = (Vec::new(), Vec::new());
    for _ in 0..100 {
        node.tick(1);
        node.receive_message(2, 1, heartbeat_reply(0));
        reported.0.extend(
            node.take_transcript()
                .into_iter()
                .filter(|line| line.contains("read 7")),
        );
        reported.1.extend(
            node.take_sent_messages()
                .into_iter()
                .filter_map(|(to, body)| match body {
                    Body::ReadIndexReply(reply) => Some((to, reply.ids, reply.result)),
                    _ => None,
                }),
        );
    }
    assert_eq!(node.status().role, RoleKind::Leader, "it is heard");
    assert_eq!(reported.0.len(), 1, "{reported:?}");
    assert!(reported.0[0].contains("refused"), "{reported:?}");
    let rejected = Err(RejectionReason::TermNotCommitted);
    assert_eq!(reported.1, [(3, vec![ReadId(8)], rejected)]);
}

/// A snapshot that arrives corrupted is discarded before its last chunk counts as durable. The log is not
/// reset to it, and the response to the leader's next chunk reports no progress, so that the transfer
/// restarts. See `RaftBug::LogResetAtFirstChunk`.
#[test]
fn corrupt_snapshot_is_transferred_again() {
    let mut node = NodeUnderTest::new();
    let meta = raft::SnapshotMeta {
        last: entry_id(1, 9),
        checksum: Checksum(99),
        configuration: voters(&[1, 2, 3]),
        size_bytes: 9,
        file_checksum: crc32fast::hash(b"snapshot "),
    };
    node.receive_message(2, 1, append_request(&[1], 0, 0));
    node.pause_disk();
    let piece = |offset: u64, data: &'static [u8]| {
        Body::Snapshot(raft::SnapshotChunk {
            meta: meta.clone(),
            offset,
            data: Bytes::from_static(data),
            checksum: crc32fast::hash(data),
        })
    };
    node.receive_message(2, 1, piece(0, b"snapshot "));
    node.cluster.step(OWN_ID, Input::SnapshotRefused(meta.clone()));
    node.resume_disk();
    let status = node.status();
    assert_eq!((status.base, status.last), (Index(0), Index(1)), "the log stays");
    node.take_sent_messages();
    node.receive_message(2, 1, piece(5, b"hot "));
    let nothing = Body::SnapshotReply(raft::SnapshotReply {
        last: meta.last,
        next_offset: 0,
        chunk_offset: Some(5),
        installed: None,
    });
    assert_eq!(node.take_sent_messages(), [(2, nothing)]);
    node.receive_message(2, 1, piece(0, b"snapshot "));
    assert_eq!(node.status().base, Index(9), "the second time it is whole");
}
