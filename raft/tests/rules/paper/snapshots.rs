//! Snapshot transfers to a member, including very slow ones.

use super::*;
use raft::{Config, SnapshotChunk, SnapshotMeta, SnapshotReply};
use std::collections::VecDeque;

/// Compacts the log of node 1, even if a member still needs the entries.
fn force_compaction(cluster: &mut Cluster, index: u64) {
    cluster.step(1, Input::KeepMax(0));
    cluster.step(1, Input::Compact(Index(index)));
    cluster.step(1, Input::KeepMax(u64::MAX));
    assert_eq!(cluster.node(1).raft.status().base, Index(index));
}

/// Writes and compactions continue while a snapshot is being created. The log must not be compacted beyond
/// the snapshot. Otherwise this snapshot, and every later one, would be outdated on completion. See
/// `RaftBug::LogResetAtFirstChunk`.
#[test]
fn compaction_waits_for_pending_snapshot() {
    let mut cluster = Cluster::new(&[1, 2, 3], config_with_small_limits());
    cluster.elect(1);
    cluster.crash(3);
    cluster.propose(1, &["a", "b", "c"]);
    cluster.deliver_all_messages();
    force_compaction(&mut cluster, 4);
    cluster.restart(3, |_, _| {});
    cluster.set_snapshots_paused(1, true);
    cluster.tick(1, 2);
    cluster.deliver_all_messages();
    for text in ["d", "e", "f"] {
        cluster.propose(1, &[text]);
        cluster.deliver_all_messages();
        let applied = cluster.node(1).raft.status().applied;
        cluster.step(1, Input::Compact(applied));
    }
    assert_eq!(
        cluster.set_snapshots_paused(1, true),
        1,
        "asked for one, and only once"
    );
    cluster.deliver_all_messages();
    let status = cluster.node(3).raft.status();
    assert_eq!((status.base, status.last), (Index(4), Index(7)));
    // The log can now be compacted, since no member needs these entries any more.
    cluster.step(1, Input::Compact(Index(7)));
    assert_eq!(cluster.node(1).raft.status().base, Index(7));
}

/// The log is reset only after the complete file is durable. Then the state machine loads the snapshot, and
/// finally the leader is notified. See `RaftBug::LogResetAtFirstChunk`.
#[test]
fn snapshot_install_steps_are_ordered() {
    let mut node = NodeUnderTest::new();
    let meta = SnapshotMeta {
        last: entry_id(1, 9),
        checksum: Checksum(99),
        configuration: voters(&[1, 2, 3]),
        size_bytes: 9,
        file_checksum: crc32fast::hash(b"snapshot "),
    };
    node.receive_message(2, 1, append_request(&[1], 0, 0));
    node.take_sent_messages();
    node.pause_disk();
    let data = Bytes::from_static(b"snapshot ");
    let checksum = crc32fast::hash(&data);
    node.receive_message(
        2,
        1,
        Body::Snapshot(SnapshotChunk {
            meta: meta.clone(),
            offset: 0,
            data,
            checksum,
        }),
    );
    assert_eq!(
        (
            node.pending_writes().len(),
            node.pending_writes()[0].reset_to.is_some()
        ),
        (1, false)
    );
    assert_eq!(
        (node.status().last, node.status().base),
        (Index(1), Index(0)),
        "the log was cut too early"
    );
    node.resume_disk();
    let status = node.status();
    assert_eq!(
        (status.base, status.last, status.applied),
        (Index(9), Index(9), Index(9))
    );
    let story: Vec<String> = node
        .take_transcript()
        .into_iter()
        .filter(|line| line.starts_with('1'))
        .collect();
    let at = |what: &str| story.iter().position(|line| line.contains(what)).expect(what);
    assert!(
        at("the last") < at("restart after 9") && at("restart after 9") < at("installs"),
        "{story:?}"
    );
    let installed = SnapshotReply {
        last: entry_id(1, 9),
        next_offset: 9,
        chunk_offset: None,
        installed: Some(Index(9)),
    };
    assert_eq!(
        node.take_sent_messages().pop(),
        Some((2, Body::SnapshotReply(installed)))
    );
}

/// Writes entries, and allows the log to be compacted up to the applied index.
fn write_and_compact(cluster: &mut Cluster, texts: &[&str]) {
    cluster.propose(1, texts);
    cluster.deliver_all_messages();
    let applied = cluster.node(1).raft.status().applied;
    cluster.step(1, Input::Compact(applied));
}

/// Writes continue while a member takes sixty election timeouts to install a snapshot. The leader retains its log, so
/// one installation is enough. The log is compacted when the member has caught up.
#[test]
fn slow_install_is_not_repeated() {
    let mut cluster = Cluster::new(&[1, 2, 3], config_with_small_limits());
    cluster.elect(1);
    cluster.crash(3);
    cluster.propose(1, &["a", "b", "c"]);
    cluster.deliver_all_messages();
    force_compaction(&mut cluster, 4);
    cluster.restart(3, |_, _| {});
    let mut installs = 0;
    for _ in 0..3 {
        cluster.set_snapshots_paused(3, true);
        for step in 0..60 * config_with_small_limits().election_ticks {
            cluster.tick_all(1);
            if step % 10 == 0 {
                write_and_compact(&mut cluster, &["x"]);
            }
        }
        installs += cluster.set_snapshots_paused(3, false);
        cluster.deliver_all_messages();
    }
    assert_eq!(installs, 1);
    let (leader, member) = (cluster.node(1).raft.status(), cluster.node(3).raft.status());
    assert_eq!(member.last, leader.last);
    write_and_compact(&mut cluster, &["x"]);
    cluster.tick_all(2 * config_with_small_limits().election_ticks);
    let leader = cluster.node(1).raft.status();
    assert_eq!(leader.base, leader.last, "nobody needs the log any more");
}

/// `Input::KeepMax`, which depends on the free disk space, limits how much log is retained for a lagging member.
#[test]
fn oversized_log_is_compacted_despite_lagging_member() {
    let mut cluster = Cluster::new(&[1, 2, 3], config_with_small_limits());
    cluster.elect(1);
    cluster.crash(3);
    cluster.propose(1, &["a", "b", "c"]);
    cluster.deliver_all_messages();
    force_compaction(&mut cluster, 4);
    cluster.restart(3, |_, _| {});
    cluster.set_snapshots_paused(3, true);
    cluster.tick_all(20);
    for _ in 0..20 {
        write_and_compact(&mut cluster, &["x"]);
    }
    assert_eq!(cluster.node(1).raft.status().base, Index(4));
    cluster.step(1, Input::KeepMax(500));
    write_and_compact(&mut cluster, &["x"]);
    let status = cluster.node(1).raft.status();
    assert!(status.last.0 - status.base.0 <= 1 + 500 / Entry::OVERHEAD_BYTES as u64);
    cluster.step(1, Input::KeepMax(u64::MAX));
    cluster.set_snapshots_paused(3, false);
    cluster.tick_all(100);
    assert_eq!(
        cluster.node(3).raft.status().last,
        cluster.node(1).raft.status().last
    );
}

/// A link that delivers snapshot chunks sequentially, each after a fixed number of ticks, and all other messages
/// immediately, like the separate connections between real nodes.
struct SlowLink {
    ticks_per_chunk: u32,
    waiting: VecDeque<(NodeId, Message)>,
    busy_for: u32,
    chunks: u64,
}

impl SlowLink {
    fn tick(&mut self, cluster: &mut Cluster) {
        while let Some((_, to, message)) = cluster.network.pop_front() {
            if matches!(message.body, Body::Snapshot(_)) {
                self.waiting.push_back((to, message));
                assert!(self.waiting.len() <= 16, "more waits than the lane takes");
            } else {
                cluster.step(to.0, Input::Message(message));
            }
        }
        self.busy_for += 1;
        while let Some((to, message)) = self.waiting.front() {
            let is_question = matches!(&message.body, Body::Snapshot(chunk) if chunk.data.is_empty());
            if !is_question {
                if self.busy_for < self.ticks_per_chunk {
                    return;
                }
                self.busy_for = 0;
                self.chunks += 1;
            }
            let to = to.0;
            let (_, message) = self.waiting.pop_front().expect("looked at");
            cluster.step(to, Input::Message(message));
        }
    }
}

/// Transfers a snapshot over a slow link. Returns the number of chunks in the snapshot and the number of chunks
/// transmitted.
fn transfer_over_slow_link(ticks_per_chunk: u32) -> (u64, u64) {
    let mut cluster = Cluster::new(&[1, 2, 3], config_with_small_limits());
    cluster.elect(1);
    cluster.crash(3);
    for n in 0..40 {
        cluster.propose(1, &[&format!("some text of a config {n}")]);
        cluster.deliver_all_messages();
    }
    let applied = cluster.node(1).raft.status().applied;
    force_compaction(&mut cluster, applied.0);
    cluster.restart(3, |_, _| {});
    let mut link = SlowLink {
        ticks_per_chunk,
        waiting: VecDeque::new(),
        busy_for: 0,
        chunks: 0,
    };
    let mut timeout = 100_000;
    while cluster.node(3).raft.status().base == Index(0) {
        for id in [1, 2, 3] {
            cluster.tick(id, 1);
        }
        link.tick(&mut cluster);
        timeout -= 1;
        assert!(timeout > 0, "the snapshot never arrives");
    }
    let (meta, _) = cluster.node(1).disk.snapshot.as_ref().expect("one was made");
    let needed = meta
        .size_bytes
        .div_ceil(config_with_small_limits().chunk_bytes_max as u64);
    (needed, link.chunks)
}

/// On a slow link, a snapshot chunk takes longer than an election timeout. This delay must not cause a retransmission.
#[test]
fn slow_link_transfers_each_chunk_once() {
    let Config { election_ticks, .. } = config_with_small_limits();
    for ticks_per_piece in [
        1,
        election_ticks,
        2 * election_ticks,
        10 * election_ticks,
        50 * election_ticks,
    ] {
        let (needed, carried) = transfer_over_slow_link(ticks_per_piece);
        assert!(needed > 50);
        assert_eq!(carried, needed, "{ticks_per_piece} ticks for a piece");
    }
}

/// A delayed response rewinds the leader to chunks that the member already has. The next response reports the member's
/// actual progress, and the leader continues from there.
#[test]
fn late_response_does_not_abort_snapshot_transfer() {
    let mut leader = NodeUnderTest::new_leader();
    for n in 0..40_u64 {
        leader
            .cluster
            .propose(OWN_ID, &[&format!("some text of a config {n}")]);
        leader.receive_message(2, 1, accepted_reply(2 + n));
    }
    force_compaction(&mut leader.cluster, 41);
    let rejected = AppendReply::Rejected {
        previous_index: Index(1),
        hint: EntryId::default(),
    };
    leader.receive_message_from(restarted_sender(3), 1, Body::AppendReply(rejected));
    let (last, first) = take_sent_chunks(&mut leader)
        .pop()
        .expect("the member needs a snapshot");
    let answer = |next_offset, asked| {
        Body::SnapshotReply(SnapshotReply {
            last,
            next_offset,
            chunk_offset: Some(asked),
            installed: None,
        })
    };
    assert_eq!(first, 0);
    leader.receive_message_from(restarted_sender(3), 1, answer(0, 0));
    let mut reached = 0;
    while reached < 10 * config_with_small_limits().chunk_bytes_max as u64 {
        let (_, offset) = take_sent_chunks(&mut leader).pop().expect("a next piece");
        reached = offset + config_with_small_limits().chunk_bytes_max as u64;
        leader.receive_message_from(restarted_sender(3), 1, answer(reached, offset));
    }
    take_sent_chunks(&mut leader);
    let early = config_with_small_limits().chunk_bytes_max as u64;
    leader.receive_message_from(restarted_sender(3), 1, answer(early, reached));
    let (_, repeated) = take_sent_chunks(&mut leader)
        .pop()
        .expect("what seems to be lost");
    assert!(repeated < reached);
    leader.receive_message_from(restarted_sender(3), 1, answer(reached, early));
    let next: Vec<u64> = take_sent_chunks(&mut leader)
        .into_iter()
        .map(|(_, offset)| offset)
        .collect();
    assert_eq!(next.first(), Some(&reached), "{next:?}");
}

fn restarted_sender(id: u64) -> Sender {
    Sender {
        boot: Boot(2),
        ..sender(id)
    }
}

/// The snapshot chunks sent since the last call, each as the snapshot's last entry and the chunk's offset.
fn take_sent_chunks(leader: &mut NodeUnderTest) -> Vec<(EntryId, u64)> {
    let output = leader.take_sent_messages().into_iter();
    output
        .filter_map(|(_, body)| match body {
            Body::Snapshot(chunk) => Some((chunk.meta.last, chunk.offset)),
            _ => None,
        })
        .collect()
}

/// Entries can overtake a snapshot while its last chunk is being written. The node acknowledges them, so it must not
/// reset its log when the file is complete.
#[test]
fn log_that_catches_up_during_the_last_chunk_is_kept() {
    let mut node = NodeUnderTest::new();
    let data = Bytes::from_static(b"snapshot ");
    let checksum = crc32fast::hash(&data);
    let meta = SnapshotMeta {
        last: entry_id(1, 2),
        checksum: entries_with_terms(&[1, 1])[1].checksum,
        configuration: voters(&[1, 2, 3]),
        size_bytes: 9,
        file_checksum: checksum,
    };
    let chunk = SnapshotChunk {
        meta,
        offset: 0,
        data,
        checksum,
    };
    node.pause_disk();
    node.receive_message(2, 1, Body::Snapshot(chunk));
    node.receive_message(2, 1, append_request(&[1, 1, 1], 0, 0));
    node.resume_disk();

    assert!(node.take_sent_messages().contains(&(2, accepted_reply(3))));
    let disk = &node.cluster.node(OWN_ID).disk;
    assert_eq!((disk.base.id.index, disk.last_index()), (Index(0), Index(3)));
}

/// The reply to a snapshot that the log already covers is an acknowledgement, so it waits for the sync.
#[test]
fn snapshot_covered_by_the_log_is_acknowledged_after_the_sync() {
    let mut node = NodeUnderTest::new();
    node.receive_message(2, 1, append_request(&[1], 0, 0));
    node.take_sent_messages();
    let meta = SnapshotMeta {
        last: entry_id(1, 2),
        checksum: entries_with_terms(&[1, 1])[1].checksum,
        configuration: voters(&[1, 2, 3]),
        size_bytes: 9,
        file_checksum: 0,
    };
    let query = SnapshotChunk {
        meta,
        offset: 0,
        data: Bytes::new(),
        checksum: crc32fast::hash(&[]),
    };
    node.pause_disk();
    node.receive_message(2, 1, append_request(&[1, 1], 1, 0));
    node.receive_message(2, 1, Body::Snapshot(query));
    assert_eq!(node.take_sent_messages(), []);

    node.resume_disk();
    let is_installed =
        |body: &Body| matches!(body, Body::SnapshotReply(reply) if reply.installed == Some(Index(2)));
    assert!(
        node.take_sent_messages()
            .iter()
            .any(|(_, body)| is_installed(body))
    );
}
