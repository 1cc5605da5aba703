//! Replication and commitment: Raft paper §5.3, §5.4.2, §7; thesis §6.4, §10.2.

use super::*;
use raft::{Heartbeat, HeartbeatReply, SnapshotChunk, SnapshotMeta, SnapshotReply};

fn sent_appends(output: &[(u64, Body)], to: u64) -> Vec<(u64, Vec<u64>, u64)> {
    output
        .iter()
        .filter_map(|(receiver, body)| match body {
            Body::Append(append) if *receiver == to => {
                let indices = append.entries.iter().map(|entry| entry.index().0).collect();
                Some((append.previous.index.0, indices, append.commit.0))
            }
            _ => None,
        })
        .collect()
}

/// Raft paper §5.3: a leader starts with a no-op (paper §8), replicates it, commits it with a majority, applies it, and
/// immediately announces the commit index.
#[test]
fn three_nodes_elect_replicate_and_apply() {
    let mut cluster = Cluster::new(&[1, 2, 3], config_with_small_limits());
    cluster.elect(1);
    cluster.propose(1, &["a", "b"]);
    cluster.deliver_all_messages();
    for id in 1..=3 {
        let node = cluster.node(id);
        assert_eq!(node.raft.status().leader, Some(NodeId(1)));
        let state: Vec<_> = node
            .disk
            .state
            .iter()
            .map(|(index, text)| (index.0, &text[..]))
            .collect();
        assert_eq!(
            state,
            [(2, &b"a"[..]), (3, &b"b"[..])],
            "without a single tick after the proposal"
        );
    }
}

/// Raft paper §5.3: an AppendEntries request is rejected if the previous entry does not match. The response lets the
/// leader skip entire terms.
#[test]
fn append_after_gap_or_term_mismatch_is_rejected() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 5, append_request(&[1, 1, 4, 4], 0, 0));
    node.take_sent_messages();
    let at = |asked| AppendRequest {
        previous: asked,
        entries: Vec::new(),
        commit: Index(9),
    };
    node.receive_message(2, 5, Body::Append(at(entry_id(5, 9))));
    node.receive_message(2, 5, Body::Append(at(entry_id(3, 4))));
    node.receive_message(2, 5, Body::Append(at(entry_id(0, 3))));
    let rejected = |asked, hint| {
        (
            2,
            Body::AppendReply(AppendReply::Rejected {
                previous_index: Index(asked),
                hint,
            }),
        )
    };
    assert_eq!(
        node.take_sent_messages(),
        [
            rejected(9, entry_id(4, 4)),
            rejected(4, entry_id(1, 2)),
            rejected(3, entry_id(0, 0))
        ]
    );
    assert_eq!(node.status().committed, Index(0));
}

/// Raft paper §5.3: a conflicting entry and all that follow it are deleted, and the new entries are appended.
#[test]
fn conflicting_entries_are_replaced() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1, 1, 1, 1], 0, 1));
    node.receive_message(3, 2, append_request(&[1, 1, 2], 1, 2));
    let disk = &node.cluster.node(OWN_ID).disk;
    let terms: Vec<u64> = disk.entries.iter().map(|entry| entry.term().0).collect();
    assert_eq!((terms, node.status().committed), (vec![1, 1, 2], Index(2)));
}

/// A delayed or duplicated AppendEntries request removes no entries. See `RaftBug::DuplicateAppendTruncates`.
#[test]
fn stale_append_does_not_truncate() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1, 1, 1, 1], 0, 0));
    node.take_sent_messages();
    node.receive_message(2, 1, append_request(&[1, 1], 0, 0));
    node.receive_message(2, 1, append_request(&[1, 1, 1], 1, 0));
    assert_eq!(node.status().last, Index(4));
    assert_eq!(
        node.take_sent_messages(),
        [(2, accepted_reply(2)), (2, accepted_reply(3))]
    );
}

/// An AppendEntries request sent before a compaction has no effect, and triggers no request for compacted entries. See
/// `RaftBug::DuplicateAppendTruncates`.
#[test]
fn append_before_compaction_point_is_harmless() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1, 1, 1, 1], 0, 4));
    node.cluster.step(OWN_ID, Input::Compact(Index(3)));
    assert_eq!(node.status().base, Index(3));
    node.take_sent_messages();
    node.receive_message(2, 1, append_request(&[1, 1], 0, 0));
    node.receive_message(2, 1, append_request(&[1, 1, 1, 1, 1], 1, 0));
    assert_eq!(
        node.take_sent_messages(),
        [(2, accepted_reply(3)), (2, accepted_reply(5))]
    );
    assert_eq!((node.status().base, node.status().last), (Index(3), Index(5)));
}

/// Appended entries are acknowledged only after the write that contains them is synced. See `RaftBug::AckBeforeSync`.
#[test]
fn follower_acks_only_after_sync() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1], 0, 0));
    node.take_sent_messages();
    node.pause_disk();
    node.receive_message(2, 1, append_request(&[1, 1, 1], 1, 3));
    assert!(node.take_sent_messages().is_empty());
    assert_eq!(node.status().committed, Index(3));
    assert_eq!(
        node.status().applied,
        Index(1),
        "applied what is not durable here"
    );
    node.receive_message(2, 1, append_request(&[1, 1, 1], 3, 3));
    assert!(
        node.take_sent_messages().is_empty(),
        "an empty append must not acknowledge what is not durable either"
    );
    node.resume_disk();
    assert_eq!(
        node.take_sent_messages(),
        [(2, accepted_reply(3)), (2, accepted_reply(3))]
    );
    assert_eq!(node.status().applied, Index(3));
}

/// Raft thesis §10.2.1: the leader replicates in parallel with its own disk write, and counts itself only after its
/// sync. See `RaftBug::AckBeforeSync`.
#[test]
fn leader_counts_itself_only_after_sync() {
    let mut node = NodeUnderTest::new_leader();
    node.pause_disk();
    node.cluster.propose(OWN_ID, &["a"]);
    assert_eq!(sent_appends(&node.take_sent_messages(), 2), [(1, vec![2], 1)]);
    node.receive_message(2, 1, accepted_reply(2));
    assert_eq!(
        node.status().committed,
        Index(1),
        "one follower and an unsynced leader are no majority"
    );
    node.resume_disk();
    assert_eq!(
        (node.status().committed, node.status().applied),
        (Index(2), Index(2))
    );
}

/// Raft thesis §10.2.1: two followers are a majority without the leader's disk; the leader applies later.
#[test]
fn followers_commit_without_leader_sync() {
    let mut node = NodeUnderTest::new_leader();
    node.pause_disk();
    node.cluster.propose(OWN_ID, &["a"]);
    node.receive_message(2, 1, accepted_reply(2));
    node.receive_message(3, 1, accepted_reply(2));
    assert_eq!(
        (node.status().committed, node.status().applied),
        (Index(2), Index(1))
    );
    node.resume_disk();
    assert_eq!(node.status().applied, Index(2));
}

/// Raft paper §5.4.2, figure 8: an entry of an older term is not committed by counting replicas, but only by committing
/// a later entry of the current term. See `RaftBug::CommitsOlderTermByCount`.
#[test]
fn older_terms_commit_only_with_current_term_entry() {
    let mut node = NodeUnderTest::new();
    node.receive_message(3, 2, append_request(&[1, 2], 0, 0));
    node.tick(30);
    node.take_sent_messages();
    node.win_election();
    let leader = node.status();
    assert_eq!((leader.term, leader.last), (Term(3), Index(3)));
    node.receive_message(2, 3, accepted_reply(2));
    assert_eq!(
        node.status().committed,
        Index(0),
        "a majority holds entry 2, but it is of term 2"
    );
    node.receive_message(2, 3, accepted_reply(3));
    assert_eq!(node.status().committed, Index(3));
}

/// Raft thesis §10.2.2: AppendEntries requests are pipelined up to the window size, and resume when the window has
/// space again (see `RaftBug::LostAppendNotResent`).
#[test]
fn appends_are_pipelined_within_window() {
    let mut node = NodeUnderTest::new_leader();
    for payload in ["a", "b", "c", "d", "e", "f"] {
        node.cluster.propose(OWN_ID, &[payload]);
    }
    let sent: Vec<_> = sent_appends(&node.take_sent_messages(), 2)
        .into_iter()
        .map(|append| append.1)
        .collect();
    assert_eq!(
        sent,
        [vec![2], vec![3], vec![4], vec![5]],
        "four appends are the window"
    );
    node.receive_message(2, 1, accepted_reply(3));
    let sent: Vec<_> = sent_appends(&node.take_sent_messages(), 2)
        .into_iter()
        .map(|append| append.1)
        .collect();
    assert_eq!(
        sent,
        [vec![6, 7]],
        "one acknowledgement answers for all before it"
    );
}

/// The last pipelined AppendEntries requests are lost silently. The response to a later heartbeat reveals the loss. See
/// `RaftBug::LostAppendNotResent`.
#[test]
fn lost_append_is_detected_by_next_heartbeat() {
    let mut node = NodeUnderTest::new_leader();
    node.cluster.propose(OWN_ID, &["a"]);
    node.take_sent_messages();
    node.tick(2);
    let round = node.take_sent_messages().iter().find_map(|(_, body)| match body {
        Body::Heartbeat(Heartbeat { round, .. }) => Some(*round),
        _ => None,
    });
    let reply = HeartbeatReply {
        round: round.unwrap(),
        durable: Index(1),
    };
    node.receive_message(2, 1, Body::HeartbeatReply(reply));
    assert_eq!(
        sent_appends(&node.take_sent_messages(), 2),
        [(2, vec![], 1)],
        "asks before it sends anything twice"
    );
    node.receive_message(
        2,
        1,
        Body::AppendReply(AppendReply::Rejected {
            previous_index: Index(2),
            hint: entry_id(1, 1),
        }),
    );
    assert_eq!(sent_appends(&node.take_sent_messages(), 2), [(1, vec![2], 1)]);
}

/// The leader announces a new commit index immediately, in a separate message if there is nothing else to
/// send.
#[test]
fn commit_index_is_announced_immediately() {
    let mut node = NodeUnderTest::new_leader();
    node.cluster.propose(OWN_ID, &["a"]);
    node.take_sent_messages();
    node.receive_message(2, 1, accepted_reply(2));
    let output = node.take_sent_messages();
    assert_eq!(
        (sent_appends(&output, 2), sent_appends(&output, 3)),
        (vec![(2, vec![], 2)], vec![(2, vec![], 2)])
    );
}

/// A follower does not respond to a commit index announcement. It does respond to retransmitted entries, because the
/// leader is then missing their acknowledgement.
#[test]
fn commit_announcement_is_not_acknowledged() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1, 1], 0, 0));
    assert_eq!(node.take_sent_messages(), [(2, accepted_reply(2))]);
    node.receive_message(2, 1, append_request(&[1, 1], 2, 2));
    assert_eq!(
        (node.take_sent_messages(), node.status().committed),
        (vec![], Index(2))
    );
    node.receive_message(2, 1, append_request(&[1, 1], 2, 2));
    assert_eq!(node.take_sent_messages(), [(2, accepted_reply(2))]);
}

/// Raft thesis §6.4: a read waits for the no-op of the term, and for a heartbeat round that started after the read
/// arrived (see `RaftBug::ServesBeforeNoOp`, `RaftBug::ReadWithoutQuorum`).
#[test]
fn read_waits_for_no_op_and_later_heartbeat_round() {
    let mut node = NodeUnderTest::new();
    node.win_election();
    node.cluster.read(OWN_ID);
    node.tick(2);
    node.receive_message(
        2,
        1,
        Body::HeartbeatReply(HeartbeatReply {
            round: 1,
            durable: Index(0),
        }),
    );
    let is_read = |line: &String| line.contains("read ");
    assert!(
        !node.take_transcript().iter().any(is_read),
        "served before the no-op was committed"
    );
    node.receive_message(2, 1, accepted_reply(1));
    assert!(!node.take_transcript().iter().any(is_read));
    node.receive_message(
        2,
        1,
        Body::HeartbeatReply(HeartbeatReply {
            round: 1,
            durable: Index(1),
        }),
    );
    assert!(
        !node.take_transcript().iter().any(is_read),
        "an echo of an earlier round proves nothing"
    );
    node.receive_message(
        2,
        1,
        Body::HeartbeatReply(HeartbeatReply {
            round: 2,
            durable: Index(1),
        }),
    );
    assert_eq!(
        node.take_transcript()
            .into_iter()
            .filter(is_read)
            .collect::<Vec<_>>(),
        ["1 read 1 at 1"]
    );
}

/// Raft paper §7: a snapshot whose last entry is already in the log leaves the log unchanged, including its tail.
#[test]
fn snapshot_keeps_matching_log_tail() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1, 1, 1, 1], 0, 1));
    node.take_sent_messages();
    let all = entries_with_terms(&[1, 1, 1, 1]);
    let meta = SnapshotMeta {
        last: all[2].id,
        checksum: all[2].checksum,
        configuration: voters(&[1, 2, 3]),
        size_bytes: 4,
        file_checksum: crc32fast::hash(b"file"),
    };
    let chunk = SnapshotChunk {
        meta,
        offset: 0,
        data: Bytes::new(),
        checksum: crc32fast::hash(b""),
    };
    node.receive_message(2, 1, Body::Snapshot(chunk));
    let reply = SnapshotReply {
        last: entry_id(1, 3),
        next_offset: 4,
        chunk_offset: None,
        installed: Some(Index(3)),
    };
    assert_eq!(node.take_sent_messages(), [(2, Body::SnapshotReply(reply))]);
    assert_eq!(
        (node.status().last, node.status().committed),
        (Index(4), Index(3))
    );
}

/// The IDs match, but the entry follows another log than this node has. Accepting it would hide a divergence.
#[test]
fn entry_that_breaks_the_checksum_chain_is_not_accepted() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1], 0, 0));
    node.take_sent_messages();
    let foreign = Entry::with_checksum(entry_id(1, 2), EntryKind::Noop, Bytes::new(), Checksum(7));
    let append = AppendRequest {
        previous: entry_id(1, 1),
        entries: vec![foreign],
        commit: Index(2),
    };
    node.receive_message(2, 1, Body::Append(append));
    assert_eq!(node.take_sent_messages(), []);
    assert_eq!(
        (node.status().last, node.status().committed),
        (Index(1), Index(0))
    );
}
