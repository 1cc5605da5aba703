//! Disk rollbacks: logs that lost acknowledged entries, data directories replaced by older copies, and the resulting
//! conflicts.

use super::*;
use raft::{AcknowledgedEntry, Heartbeat, LogConflict, ReadId};

/// A node that has committed "a" and "b" in term 1, and is contacted by a leader of term 5.
fn node_with_two_committed_entries() -> NodeUnderTest {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1, 1], 0, 2));
    node.take_sent_messages();
    assert_eq!(node.status().committed, Index(2));
    node
}

/// A conflict with a committed entry can only arise if the disk of one of the two nodes was rolled back. The node must
/// neither discard nor acknowledge entries, and must report the conflict.
#[test]
fn conflict_with_committed_entry_is_reported() {
    let found = |index, leader_term| {
        Some(LogConflict {
            index: Index(index),
            own_term: Term(1),
            leader_term: Term(leader_term),
            leader: NodeId(3),
        })
    };
    // The leader's first new entry has the index of a different committed entry.
    let mut node = node_with_two_committed_entries();
    node.receive_message(3, 5, append_request(&[1, 5], 1, 0));
    assert_eq!(node.status().conflict, found(2, 5));
    assert!(node.take_sent_messages().is_empty());
    // The leader probes whether the logs match at the index of a committed entry.
    let mut node = node_with_two_committed_entries();
    node.receive_message(3, 5, append_request(&[1, 3, 5], 2, 0));
    assert_eq!(node.status().conflict, found(2, 3));
    assert!(node.take_sent_messages().is_empty());
    assert_eq!(
        (node.status().last, node.status().committed),
        (Index(2), Index(2))
    );
    // Before the compaction point, a conflict can only be detected from terms that are out of order.
    let mut node = node_with_two_committed_entries();
    node.cluster.step(OWN_ID, Input::Compact(Index(2)));
    assert_eq!(node.status().base, Index(2));
    node.receive_message(3, 5, append_request(&[5], 0, 0));
    assert_eq!(node.status().conflict, found(2, 5));
    assert!(node.take_sent_messages().is_empty());
}

/// While its committed entries conflict with the leader's log, a node neither serves reads at the leader's indices nor
/// lets a snapshot replace what may be the only copy of an acknowledged write. A leader with a matching log resolves
/// the conflict.
#[test]
fn conflict_persists_until_logs_match() {
    let mut node = node_with_two_committed_entries();
    node.receive_message(3, 5, append_request(&[1, 5], 1, 0));
    let meta = raft::SnapshotMeta {
        last: entry_id(5, 9),
        checksum: Checksum(9),
        configuration: voters(&[1, 2, 3]),
        size_bytes: 1,
        file_checksum: crc32fast::hash(b"s"),
    };
    let data = Bytes::from_static(b"s");
    let checksum = crc32fast::hash(&data);
    node.receive_message(
        3,
        5,
        Body::Snapshot(raft::SnapshotChunk {
            meta,
            offset: 0,
            data,
            checksum,
        }),
    );
    assert!(node.take_sent_messages().is_empty());
    assert_eq!(node.status().base, Index(0));
    node.cluster.step(OWN_ID, Input::ReadIndex(vec![ReadId(7)]));
    assert!(node.take_sent_messages().is_empty(), "the leader is not asked");
    node.receive_message(2, 6, append_request(&[1, 1, 6], 0, 0));
    assert_eq!(node.status().conflict, None);
    assert_eq!(node.status().last, Index(3));
}

/// Truncates a log in a way that the storage cannot detect: the recorded fsync position is rolled back too.
fn restart_with_truncated_log(cluster: &mut Cluster, id: u64, last: usize) {
    cluster.crash(id);
    cluster.restart(id, |disk, _| {
        disk.entries.truncate(last);
        disk.applied = disk.applied.min(Index(last as u64));
        disk.hard_state.commit = disk.applied;
    });
}

fn three_node_cluster_with_four_entries() -> Cluster {
    let mut cluster = Cluster::new(&[1, 2, 3], config_with_small_limits());
    cluster.elect(1);
    cluster.propose(1, &["a", "b", "c"]);
    cluster.deliver_all_messages();
    cluster.tick_all(4);
    assert_eq!(cluster.node(3).raft.status().last, Index(4));
    cluster
}

/// The leader has not changed, but must not rely on the follower's earlier acknowledgements. The follower
/// reports possible data loss, receives the missing entries, and counts towards quorums again. See
/// `RaftBug::TrustsAcksBeforeRestart`.
#[test]
fn entries_lost_during_restart_are_replicated_again() {
    let mut cluster = three_node_cluster_with_four_entries();
    restart_with_truncated_log(&mut cluster, 3, 3);
    let mut was_suspect = false;
    for _ in 0..40 {
        cluster.tick(1, 1);
        while !cluster.network.is_empty() {
            cluster.deliver(1);
            was_suspect |= cluster.node(3).disk.suspicion == Some(Boot(2));
        }
    }
    assert!(was_suspect);
    assert_eq!(cluster.node(3).raft.status().last, Index(5));
    assert_eq!(cluster.node(3).raft.status().suspicion, None);
    assert_eq!(cluster.node(3).disk.suspicion, None);
    // The restored node counts towards quorums again, so two of three nodes form a quorum.
    cluster.crash(2);
    cluster.propose(1, &["x"]);
    cluster.tick_all(40);
    let leader = cluster.node(1).raft.status();
    assert_eq!((leader.last, leader.committed), (Index(6), Index(6)));
}

/// An entry acknowledged before a restart does not count towards the commit quorum until it is acknowledged again. See
/// `RaftBug::TrustsAcksBeforeRestart`.
#[test]
fn match_index_is_reconfirmed_after_each_restart() {
    let mut node = NodeUnderTest::new_leader();
    node.pause_disk();
    node.cluster.propose(OWN_ID, &["a"]);
    node.receive_message(2, 1, accepted_reply(2));
    let anew = Sender {
        boot: Boot(2),
        ..sender(2)
    };
    node.receive_message_from(
        anew,
        1,
        Body::HeartbeatReply(raft::HeartbeatReply {
            round: 0,
            durable: Index(1),
        }),
    );
    node.resume_disk();
    assert_eq!(
        node.status().committed,
        Index(1),
        "only this node is known to have it"
    );
    node.take_sent_messages();
    node.tick(config_with_small_limits().heartbeat_ticks);
    let held = AcknowledgedEntry {
        incarnation: Incarnation(20),
        entry: entry_id(1, 2),
    };
    let reported = node
        .take_sent_messages()
        .into_iter()
        .find_map(|(to, body)| match body {
            Body::Heartbeat(heartbeat) if to == 2 => Some(heartbeat.last_acknowledged),
            _ => None,
        });
    assert_eq!(reported, Some(Some(held)));
    node.receive_message_from(anew, 1, accepted_reply(2));
    assert_eq!(node.status().committed, Index(2));
}

/// A follower detects that it has lost acknowledged entries, regardless of message order. See `RaftBug::TrustsAcksBeforeRestart`.
#[test]
fn follower_missing_acknowledged_entry_reports_data_loss() {
    let heartbeat = |incarnation: u64, entry: EntryId| {
        Body::Heartbeat(Heartbeat {
            commit: Index(0),
            round: 1,
            last_acknowledged: Some(AcknowledgedEntry {
                incarnation: Incarnation(incarnation),
                entry,
            }),
            min_match_index: Index(0),
        })
    };
    for (incarnation, entry, is_lost) in [
        (10, entry_id(2, 2), false),
        (10, entry_id(1, 1), false),
        (10, entry_id(0, 2), false),
        (10, entry_id(2, 3), true),
        (10, entry_id(0, 3), true),
        (10, entry_id(1, 2), true),
        // The entry was acknowledged by another incarnation (data directory ID) with this node ID.
        (11, entry_id(2, 3), false),
    ] {
        let mut node = NodeUnderTest::new();
        node.receive_message(2, 2, append_request(&[1, 2], 0, 0));
        node.receive_message(2, 2, heartbeat(incarnation, entry));
        let expected = is_lost.then_some(Boot(1));
        assert_eq!(node.status().suspicion, expected, "{incarnation} {entry:?}");
        assert_eq!(node.cluster.node(OWN_ID).disk.suspicion, expected);
    }
}

/// Boot numbers (restart counters) are reset in each incarnation. This node learns from a snapshot that a
/// member was replaced, and accepts messages from the new member although the old one had a higher boot
/// number. See `RaftBug::IncarnationIgnored`.
#[test]
fn restart_counter_of_replaced_member_is_reset() {
    let mut node = NodeUnderTest::new();
    let old = Sender {
        boot: Boot(50),
        ..sender(3)
    };
    node.receive_message_from(old, 1, append_request(&[1], 0, 0));
    let mut configuration = voters(&[1, 2, 3]);
    let member = configuration.members.get_mut(&NodeId(3)).expect("a voter");
    member.incarnation = Incarnation(99);
    let data = Bytes::from_static(b"snapshot ");
    let checksum = crc32fast::hash(&data);
    let meta = raft::SnapshotMeta {
        last: entry_id(2, 9),
        checksum: Checksum(99),
        configuration,
        size_bytes: 9,
        file_checksum: checksum,
    };
    let piece = raft::SnapshotChunk {
        meta,
        offset: 0,
        data,
        checksum,
    };
    node.receive_message(2, 2, Body::Snapshot(piece));
    assert_eq!(node.status().base, Index(9));
    while node.status().role != RoleKind::PreCandidate {
        node.tick(1);
    }
    let anew = Sender {
        incarnation: Incarnation(99),
        ..sender(3)
    };
    let granted = VoteReply {
        term: Term(3),
        granted: true,
    };
    node.receive_message_from(anew, 2, Body::PreVoteReply(granted));
    node.receive_message_from(anew, 3, Body::VoteReply(granted));
    assert_eq!(node.status().role, RoleKind::Leader);
}

/// A data directory that was replaced by an older copy may end with an entry that was never committed. So the
/// node cannot rely on the leader's view of its log.
#[test]
fn node_with_data_loss_ignores_commit_index_in_heartbeats() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1, 1], 0, 1));
    node.cluster.crash(OWN_ID);
    node.cluster
        .restart(OWN_ID, |disk, boot| disk.suspicion = Some(boot));
    let heartbeat = Heartbeat {
        commit: Index(2),
        round: 1,
        last_acknowledged: None,
        min_match_index: Index(0),
    };
    node.receive_message(3, 2, Body::Heartbeat(heartbeat));
    assert_eq!(node.status().committed, Index(1));
    node.receive_message(3, 2, append_request(&[1, 2], 1, 2));
    assert_eq!(node.status().committed, Index(2));
}

fn suspect_heartbeat_reply(node: &mut NodeUnderTest, id: u64) {
    let suspect = Sender {
        boot: Boot(2),
        suspicion: Some(Boot(2)),
        ..sender(id)
    };
    let reply = raft::HeartbeatReply {
        round: 0,
        durable: Index(0),
    };
    node.receive_message_from(suspect, 1, Body::HeartbeatReply(reply));
}

#[test]
fn suspect_without_the_committed_noop_is_not_cleared() {
    let mut node = NodeUnderTest::new_leader();
    suspect_heartbeat_reply(&mut node, 2);
    node.receive_message(3, 1, accepted_reply(2));
    assert_eq!(node.status().committed, Index(2));

    suspect_heartbeat_reply(&mut node, 2);
    let sent = node.take_sent_messages();
    assert!(!sent.iter().any(|(_, body)| matches!(body, Body::Cleared(_))));
    assert_eq!(node.status().last, Index(2), "one no-op is enough");
}

/// A member can detect its loss while it runs, so a message from before the detection has the same boot number.
#[test]
fn delayed_message_does_not_end_a_suspicion() {
    let mut node = NodeUnderTest::new_leader();
    let before = Sender {
        boot: Boot(2),
        ..sender(2)
    };
    let suspect = Sender {
        suspicion: Some(Boot(2)),
        ..before
    };
    suspect_heartbeat_reply(&mut node, 2);
    node.receive_message_from(suspect, 1, accepted_reply(2));

    node.receive_message_from(before, 1, accepted_reply(1));
    assert!(node.status().peers[0].suspect);
    assert!(node.status().committed < Index(2));
}

#[test]
fn noop_for_suspect_waits_for_disk_space() {
    let mut node = NodeUnderTest::new_leader();
    node.cluster.step(OWN_ID, Input::Space(DiskSpaceLevel::Critical));
    suspect_heartbeat_reply(&mut node, 2);
    assert_eq!(node.status().last, Index(1));

    node.cluster.step(OWN_ID, Input::Space(DiskSpaceLevel::Low));
    assert_eq!(node.status().last, Index(2));
}

/// A delayed request must not complete an election with a vote that its voter has forgotten. See `RaftBug::SuspectClearedAfterHeartbeats`.
#[test]
fn forgotten_vote_elects_no_leader_after_the_voter_is_cleared() {
    let mut cluster = Cluster::new(&[1, 2, 3, 4, 5], config_with_small_limits());
    let election_ticks = cluster.config.election_ticks;
    cluster.elect(1);
    let old_copy = cluster.node(3).disk.clone();

    // Node 2 gets the vote of node 3. Its request to node 4 is delayed, and the other nodes receive none.
    cluster.partition(&[1, 5], &[2, 3, 4]);
    for id in [3, 4] {
        cluster.tick(id, election_ticks);
    }
    cluster.network.clear();
    cluster.tick(2, 2 * election_ticks);
    while cluster.node(2).raft.status().role != RoleKind::Candidate {
        assert!(!cluster.network.is_empty(), "node 2 does not campaign");
        cluster.deliver(1);
    }
    let mut delayed = cluster.network.clone();
    delayed.retain(|(_, to, _)| *to == NodeId(4));
    cluster.network.retain(|(_, to, _)| *to != NodeId(4));
    cluster.deliver_all_messages();
    assert_eq!(cluster.node(3).disk.hard_state.vote, Some(NodeId(2)));

    // Node 3 is rolled back. Node 1 clears it, and commits a write without node 4.
    cluster.restart(3, |disk, boot| {
        *disk = old_copy;
        disk.suspicion = Some(boot);
    });
    cluster.heal();
    cluster.partition(&[2], &[1, 3, 4, 5]);
    for _ in 0..election_ticks - 1 {
        cluster.tick(1, 1);
        cluster.deliver_all_messages();
    }
    assert_eq!(cluster.node(3).raft.status().suspicion, None);
    cluster.partition(&[4], &[1]);
    cluster.propose(1, &["acknowledged"]);
    cluster.deliver_all_messages();
    assert_eq!(cluster.node(1).disk.state.len(), 1);

    cluster.tick(4, election_ticks);
    cluster.heal();
    cluster.network = delayed;
    cluster.deliver_all_messages();
    assert_eq!(cluster.node(4).raft.status().term, Term(2), "the request arrived");
    assert_ne!(cluster.node(2).raft.status().role, RoleKind::Leader);
}

/// A suspect member may have forgotten a later leader, so its replies do not confirm this one.
#[test]
fn heartbeat_replies_of_suspect_confirm_no_read_and_no_leadership() {
    let mut node = NodeUnderTest::new_leader();
    let suspect = Sender {
        boot: Boot(2),
        suspicion: Some(Boot(2)),
        ..sender(2)
    };
    node.cluster.read(OWN_ID);
    for _ in 0..=config_with_small_limits().election_ticks {
        let reply = raft::HeartbeatReply {
            round: 1,
            durable: Index(1),
        };
        node.receive_message_from(suspect, 1, Body::HeartbeatReply(reply));
        node.tick(1);
    }
    let transcript = node.take_transcript();
    assert!(
        !transcript.iter().any(|line| line.contains("read 1 at")),
        "{transcript:?}"
    );
    assert_eq!(node.status().role, RoleKind::Follower);
}
