//! Tests creating, transferring and installing snapshots, with a crash at every step.

use std::io::Cursor;
use std::path::Path;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use raft::{
    Body, Boot, ChunkWrite, DiskSpaceLevel, HardState, Heartbeat, Incarnation, Index, Message, NodeId,
    Persist, Sender, SnapshotMeta, SnapshotReply, Term,
};
use storage::fault::{FailPoint, Faults};
use storage::snapshot::SnapshotStream;
use storage::{SnapshotFile, StorageError, Table, WriterEvent};

use crate::support::{Node, copy_directory, init_data_dir, members, open, temp_dir};

const SNAPSHOT_ROW_COUNT: u64 = 20;

/// A node with 20 applied entries and a snapshot of them.
fn node_with_snapshot() -> (tempfile::TempDir, Node, SnapshotMeta) {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1, 2]);
    let mut node = Node::open(dir.path());
    for n in 2..=SNAPSHOT_ROW_COUNT {
        node.append(1, &[format!("row {n}").as_bytes()]).unwrap();
    }
    node.apply_through_index(SNAPSHOT_ROW_COUNT);
    let meta = node
        .snapshots
        .create_from_view(&node.tables.view(), &members(&[1, 2]))
        .unwrap();
    assert_eq!(meta.last.index, Index(SNAPSHOT_ROW_COUNT));
    (dir, node, meta)
}

fn read_chunks(node: &Node, meta: &SnapshotMeta, len: usize) -> Vec<ChunkWrite> {
    let mut pieces = Vec::new();
    let mut offset = 0;
    while offset < meta.size_bytes {
        let data = node.snapshots.read_chunk(meta, offset, len).unwrap().unwrap();
        let end = offset + data.len() as u64;
        pieces.push(ChunkWrite {
            meta: meta.clone(),
            offset,
            data,
            last: end == meta.size_bytes,
        });
        offset = end;
    }
    pieces
}

fn rows(node: &Node) -> Vec<Bytes> {
    node.tables
        .scan(Table(1), b"")
        .map(|row| row.unwrap().1)
        .collect()
}

/// A follower with a different history: some applied entries, more unapplied ones (up to `last`), and rows that are not
/// in the snapshot.
fn init_diverged_follower(dir: &Path, last: u64) {
    init_data_dir(dir, &[1, 2]);
    let mut node = Node::open(dir);
    node.append(1, &[b"row 2", b"row 3"]).unwrap();
    for _ in 4..=last {
        node.append(1, &[b"theirs"]).unwrap();
    }
    node.apply_through_index(3);
    let mut batch = node.tables.batch();
    batch.put(Table(9), b"only here", "x");
    let point = node.log_position(4);
    batch.commit(point).unwrap();
    node.tables.sync().unwrap();
    node.close();
}

fn receive_chunks(node: &mut Node, pieces: &[ChunkWrite]) -> Result<(), String> {
    for piece in pieces {
        node.persist(Persist {
            chunk: Some(piece.clone()),
            ..Persist::default()
        })?;
    }
    Ok(())
}

fn reset_log_to_snapshot(node: &mut Node, meta: &SnapshotMeta) -> Result<(), String> {
    node.last = raft::LogPosition {
        id: meta.last,
        checksum: meta.checksum,
    };
    let hard_state = HardState {
        term: Term(2),
        vote: None,
        ..node.hard_state
    };
    let reset_to = Some(meta.clone());
    node.persist(Persist {
        reset_to,
        hard_state: Some(hard_state),
        ..Persist::default()
    })
}

#[test]
fn snapshot_is_transferred_in_chunks_and_replaces_log_and_rows() {
    let (_dir, source, meta) = node_with_snapshot();
    let dir = temp_dir();
    init_diverged_follower(dir.path(), 5);
    let mut node = Node::open(dir.path());
    let mut pieces = read_chunks(&source, &meta, 100);
    // Duplicate chunks have no effect.
    pieces.insert(2, pieces[1].clone());
    receive_chunks(&mut node, &pieces).unwrap();
    assert_eq!(node.snapshots.latest().as_ref(), Some(&meta));
    reset_log_to_snapshot(&mut node, &meta).unwrap();
    let file = node.snapshots.file(&meta).unwrap();
    assert_eq!(
        node.tables.install(&file).unwrap().id.index,
        Index(SNAPSHOT_ROW_COUNT)
    );
    assert_eq!(rows(&node), rows(&source));
    assert_eq!(node.tables.get(Table(9), b"only here").unwrap(), None);
    node.append(2, &[b"next"]).unwrap();
    node.close();
    let node = Node::open(dir.path());
    assert_eq!(node.recovered.base.id.index, Index(SNAPSHOT_ROW_COUNT));
    assert_eq!(node.recovered.last.index, Index(SNAPSHOT_ROW_COUNT + 1));
    assert_eq!(node.recovered.applied, Index(SNAPSHOT_ROW_COUNT));
    assert_eq!(node.recovered.suspicion, None, "{:?}", node.findings);
    assert_eq!(
        node.recovered.configurations,
        vec![(Index(SNAPSHOT_ROW_COUNT), members(&[1, 2]))]
    );
}

#[test]
fn install_is_finished_or_restarted_after_crash_at_any_step() {
    install_with_crashes(5);
}

/// Early rnacos versions replaced rows in many steps. An installation that they left unfinished is completed from the
/// snapshot file.
#[test]
fn install_started_by_earlier_version_is_finished() {
    let (_dir, source, meta) = node_with_snapshot();
    let dir = temp_dir();
    init_diverged_follower(dir.path(), 5);
    let mut node = Node::open(dir.path());
    receive_chunks(&mut node, &read_chunks(&source, &meta, 300)).unwrap();
    reset_log_to_snapshot(&mut node, &meta).unwrap();
    let point = node.snapshots.file(&meta).unwrap().log_position();
    node.tables.begin_install_journaled(point).unwrap();
    node.close();
    for is_finished in [false, true] {
        let node = Node::open(dir.path());
        assert_eq!(node.recovered.applied, Index(SNAPSHOT_ROW_COUNT));
        assert_eq!(rows(&node), rows(&source));
        assert_eq!(node.findings.is_empty(), is_finished, "{:?}", node.findings);
        node.close();
    }
}

/// The recorded fsync position is beyond the snapshot, so it must be lowered to the snapshot first.
#[test]
fn install_discarding_synced_entries_is_not_data_loss() {
    install_with_crashes(SNAPSHOT_ROW_COUNT + 10);
}

fn install_with_crashes(last: u64) {
    let (_dir, source, meta) = node_with_snapshot();
    let (dir, album) = (temp_dir(), temp_dir());
    init_diverged_follower(dir.path(), last);
    let (from, to) = (dir.path().to_owned(), album.path().to_owned());
    let images: Arc<Mutex<Vec<(FailPoint, bool)>>> = Arc::default();
    let reset_acknowledged = Arc::new(Mutex::new(false));
    let (taken, acknowledged) = (images.clone(), reset_acknowledged.clone());
    let faults = Faults::new(move |point| {
        let mut images = taken.lock().unwrap();
        copy_directory(&from, &to.join(images.len().to_string()));
        images.push((point, *acknowledged.lock().unwrap()));
        Ok(())
    });
    let mut node = Node::open_with_faults(dir.path(), faults);
    receive_chunks(&mut node, &read_chunks(&source, &meta, 300)).unwrap();
    reset_log_to_snapshot(&mut node, &meta).unwrap();
    *reset_acknowledged.lock().unwrap() = true;
    let file = node.snapshots.file(&meta).unwrap();
    node.tables.install(&file).unwrap();
    node.close();
    let images = images.lock().unwrap();
    for point in [
        FailPoint::SnapshotRename,
        FailPoint::SnapshotRenamed,
        FailPoint::InstallBegun,
        FailPoint::InstallPart,
    ] {
        assert!(
            images.iter().any(|(seen, _)| *seen == point),
            "{point:?} was never met"
        );
    }
    for (n, (point, acknowledged)) in images.iter().enumerate() {
        let opened = open(&album.path().join(n.to_string()));
        let node = Node::start(opened.unwrap_or_else(|error| panic!("image {n} at {point:?}: {error}")));
        assert_eq!(
            node.recovered.suspicion, None,
            "image {n} at {point:?}: {:?}",
            node.findings
        );
        let at_snapshot = node.recovered.applied == Index(SNAPSHOT_ROW_COUNT);
        assert!(
            at_snapshot || !acknowledged,
            "image {n} at {point:?}: the reset is forgotten"
        );
        if at_snapshot {
            assert_eq!(rows(&node), rows(&source), "image {n} at {point:?}");
            assert_eq!(node.recovered.last.index, Index(SNAPSHOT_ROW_COUNT));
        } else {
            assert_eq!(node.recovered.last.index, Index(last), "image {n} at {point:?}");
            assert_eq!(node.recovered.applied, Index(4), "image {n} at {point:?}");
        }
        node.close();
    }
}

#[test]
fn state_behind_log_without_snapshot_is_reported_as_data_loss() {
    let (dir, node, meta) = node_with_snapshot();
    node.tables.sync().unwrap();
    node.close();
    let mut node = Node::open(dir.path());
    node.tables.sync().unwrap();
    let compact_to = Some(node.log_position(SNAPSHOT_ROW_COUNT));
    node.persist(Persist {
        compact_to,
        ..Persist::default()
    })
    .unwrap();
    node.close();
    // The state is lost, but the log continues from the snapshot: the state is rebuilt, and the node reports no data
    // loss.
    std::fs::remove_dir_all(dir.path().join("state")).unwrap();
    let opened = open(dir.path()).unwrap();
    assert_eq!(
        (opened.recovered.suspicion, opened.recovered.applied),
        (None, Index(SNAPSHOT_ROW_COUNT))
    );
    drop(opened);
    // If the snapshot is lost too, the state cannot be rebuilt.
    std::fs::remove_dir_all(dir.path().join("state")).unwrap();
    std::fs::remove_dir_all(dir.path().join("snapshots")).unwrap();
    let opened = open(dir.path()).unwrap();
    assert!(opened.recovered.suspicion.is_some());
    assert_eq!(opened.recovered.base.id.index, Index(0));
    assert_eq!(opened.recovered.last.index, Index(0));
    assert!(opened.recovered.hard_state.term >= meta.last.term);
}

#[test]
fn every_snapshot_bit_flip_is_detected() {
    let (_dir, node, meta) = node_with_snapshot();
    let bytes = node
        .snapshots
        .read_chunk(&meta, 0, usize::MAX)
        .unwrap()
        .unwrap()
        .to_vec();
    let read = |bytes: &[u8]| -> Result<u64, String> {
        let stream = SnapshotStream::new(Cursor::new(bytes), bytes.len() as u64);
        let mut rows = 0;
        for row in stream.map_err(|error| error.to_string())? {
            row.map_err(|error| error.to_string())?;
            rows += 1;
        }
        Ok(rows)
    };
    assert_eq!(read(&bytes), Ok(SNAPSHOT_ROW_COUNT));
    for bit in 0..bytes.len() * 8 {
        let mut flipped = bytes.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        assert!(read(&flipped).is_err(), "bit {bit} passed");
    }
    for length in 0..bytes.len() {
        assert!(read(&bytes[..length]).is_err(), "cut at {length} passed");
    }
}

#[test]
fn corrupt_snapshot_is_not_sent_and_torn_chunk_is_not_installed() {
    let (dir, node, meta) = node_with_snapshot();
    let directory = dir.path().join("snapshots");
    let path = std::fs::read_dir(&directory)
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let mut bytes = std::fs::read(&path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&path, &bytes).unwrap();
    assert!(matches!(
        SnapshotFile::open(&path).unwrap().verify(),
        Err(StorageError::SnapshotDamaged { .. })
    ));
    assert_eq!(node.snapshots.read_chunk(&meta, 0, 100).unwrap(), None);
    // A new snapshot replaces the corrupt one.
    let again = node
        .snapshots
        .create_from_view(&node.tables.view(), &members(&[1, 2]))
        .unwrap();
    assert_eq!(again, meta);
    assert!(node.snapshots.read_chunk(&meta, 0, 100).unwrap().is_some());
    node.close();
    std::fs::write(directory.join("receiving.tmp"), b"half").unwrap();
    std::fs::write(&path, &bytes[..10]).unwrap();
    let opened = open(dir.path()).unwrap();
    assert_eq!(opened.recovered.snapshot, None);
    assert_eq!(std::fs::read_dir(&directory).unwrap().count(), 0);
    assert_eq!(opened.findings.len(), 1, "{:?}", opened.findings);
}

/// Corrupt data from another node is not a failure of the local disk. The snapshot is reported as rejected, and is
/// neither finalized nor acknowledged. The same snapshot is accepted when it is resent.
#[test]
fn corrupt_incoming_snapshot_is_rejected_and_retry_succeeds() {
    let (_dir, source, meta) = node_with_snapshot();
    let dir = temp_dir();
    init_diverged_follower(dir.path(), 5);
    let mut node = Node::open(dir.path());
    let pieces = read_chunks(&source, &meta, 100);
    let mut damaged = pieces.clone();
    let mut data = damaged[1].data.to_vec();
    data[50] ^= 1;
    damaged[1].data = Bytes::from(data);
    let (last, others) = damaged.split_last().unwrap();
    receive_chunks(&mut node, others).unwrap();
    let sender = Sender {
        id: NodeId(2),
        incarnation: Incarnation(20),
        boot: Boot(1),
        suspicion: None,
        space: DiskSpaceLevel::Ample,
    };
    let answer = |body| {
        let message = Message {
            sender,
            term: Term(1),
            body,
        };
        (NodeId(1), message)
    };
    let here = answer(Body::SnapshotReply(SnapshotReply {
        last: meta.last,
        next_offset: meta.size_bytes,
        chunk_offset: None,
        installed: None,
    }));
    let other = answer(Body::Heartbeat(Heartbeat {
        commit: Index(0),
        round: 1,
        last_acknowledged: None,
        min_match_index: Index(0),
    }));
    node.submit(Persist {
        chunk: Some(last.clone()),
        then_send: vec![here, other.clone()],
        ..Persist::default()
    });
    let rejected = node.wait_for_completion(|completion| match completion {
        WriterEvent::SnapshotRefused { meta, .. } => Some(meta),
        _ => None,
    });
    assert_eq!(rejected, meta);
    let sent = node.wait_for_completion(|completion| match completion {
        WriterEvent::Persisted { then_send, .. } => Some(then_send),
        _ => None,
    });
    assert_eq!(sent, [other]);
    assert_eq!(node.snapshots.latest(), None);
    node.append(1, &[b"the log goes on"]).unwrap();
    receive_chunks(&mut node, &pieces).unwrap();
    assert_eq!(node.snapshots.latest(), Some(meta));
}

#[test]
fn newer_snapshot_replaces_and_closes_older_one() {
    let (dir, mut node, old) = node_with_snapshot();
    node.snapshots.read_chunk(&old, 0, 50).unwrap().unwrap();
    node.append(1, &[b"one more"]).unwrap();
    node.apply_through_index(SNAPSHOT_ROW_COUNT + 1);
    let new = node
        .snapshots
        .create_from_view(&node.tables.view(), &members(&[1, 2]))
        .unwrap();
    assert_eq!(node.snapshots.latest().as_ref(), Some(&new));
    assert_eq!(
        std::fs::read_dir(dir.path().join("snapshots")).unwrap().count(),
        1
    );
    assert_eq!(node.snapshots.read_chunk(&old, 0, 50).unwrap(), None);
    assert!(node.snapshots.file(&old).is_none());
    #[cfg(target_os = "linux")]
    {
        let open = std::fs::read_dir("/proc/self/fd").unwrap().flatten();
        let open = open.filter_map(|descriptor| descriptor.path().read_link().ok());
        assert_eq!(
            open.filter(|path| path.starts_with(dir.path().join("snapshots")))
                .count(),
            1
        );
    }
}

#[test]
fn older_snapshot_left_by_crash_is_removed_at_startup() {
    let (dir, mut node, old) = node_with_snapshot();
    let directory = dir.path().join("snapshots");
    let old_path = std::fs::read_dir(&directory)
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let bytes = std::fs::read(&old_path).unwrap();
    node.append(1, &[b"one more"]).unwrap();
    node.apply_through_index(SNAPSHOT_ROW_COUNT + 1);
    let new = node
        .snapshots
        .create_from_view(&node.tables.view(), &members(&[1, 2]))
        .unwrap();
    assert_ne!(new, old);
    node.close();
    std::fs::write(&old_path, bytes).unwrap();
    let node = Node::open(dir.path());
    assert_eq!(node.snapshots.latest(), Some(new));
    assert_eq!(std::fs::read_dir(&directory).unwrap().count(), 1);
}
