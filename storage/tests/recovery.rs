//! Tests the normal lifecycle: initialize, write, close, reopen.

use std::time::Duration;

use crate::support::{Node, init_data_dir, members, temp_dir};
use raft::{DiskSpaceLevel, Index, LogPosition, NodeId, Persist, Term};
use storage::{ReadError, Table, Volume, WriterEvent};

#[test]
fn completed_writes_survive_restart() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let mut node = Node::open(dir.path());
    assert_eq!(node.identity.boot.0, 1);
    assert_eq!(node.recovered.configurations, vec![(Index(1), members(&[1]))]);
    assert_eq!(node.recovered.last.index, Index(1));
    node.append(1, &[b"a", b"b"]).unwrap();
    node.vote(2, 1).unwrap();
    node.append(2, &[b"c"]).unwrap();
    node.apply_through_index(3);
    node.tables.sync().unwrap();
    node.apply_through_index(4);
    node.close();

    let node = Node::open(dir.path());
    assert_eq!(node.identity.boot.0, 2);
    assert!(node.findings.is_empty(), "{:?}", node.findings);
    assert_eq!(
        node.payloads()[1..],
        [b"a".to_vec(), b"b".to_vec(), b"c".to_vec()]
    );
    assert_eq!(
        node.recovered.terms,
        vec![(Index(1), Term(1)), (Index(4), Term(2))]
    );
    assert_eq!(node.recovered.hard_state.vote, Some(NodeId(1)));
    assert_eq!(
        node.recovered.applied,
        Index(3),
        "what was only gathered is applied again"
    );
    assert_eq!(node.recovered.suspicion, None);
    node.apply_through_index(4);
    assert_eq!(node.tables.scan(Table(1), b"").count(), 4);
}

#[test]
fn truncated_entries_are_permanently_replaced() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1, 2, 3]);
    let mut node = Node::open(dir.path());
    node.append(1, &[b"a", b"b", b"c", b"d"]).unwrap();
    let truncate_from = Some(node.prepare_truncation(3));
    let entries = node.next_entries(2, &[b"B"]);
    let hard_state = Some(raft::HardState {
        term: Term(2),
        ..node.hard_state
    });
    node.persist(Persist {
        truncate_from,
        entries,
        hard_state,
        ..Persist::default()
    })
    .unwrap();
    assert_eq!(node.payloads()[1..], [b"a".to_vec(), b"B".to_vec()]);
    node.close();
    let node = Node::open(dir.path());
    assert_eq!(node.payloads()[1..], [b"a".to_vec(), b"B".to_vec()]);
    assert_eq!(node.recovered.last.index, Index(3));
}

#[test]
fn reader_limits_bytes_and_reports_compacted_entries() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let mut node = Node::open(dir.path());
    node.append(1, &[&[1; 100], &[2; 100], &[3; 100], &[4; 100]])
        .unwrap();
    let read = |from: u64, to: u64, bytes| {
        let entries = node.reader.entries(Index(from)..Index(to), bytes);
        entries.map(|entries| entries.iter().map(|entry| entry.id.index.0).collect::<Vec<_>>())
    };
    assert_eq!(read(2, 6, usize::MAX).unwrap(), [2, 3, 4, 5]);
    assert_eq!(read(2, 4, usize::MAX).unwrap(), [2, 3]);
    assert_eq!(read(2, 6, 330).unwrap(), [2, 3], "164 bytes each");
    assert_eq!(read(3, 6, 1).unwrap(), [3], "at least one");
    assert!(
        matches!(read(6, 9, usize::MAX), Err(ReadError::Compacted { .. })),
        "not there yet"
    );
    node.apply_through_index(3);
    let compact_to = Some(node.log_position(3));
    node.persist(Persist {
        compact_to,
        ..Persist::default()
    })
    .unwrap();
    assert_eq!(
        node.tables.durable_position().id.index,
        Index(3),
        "the rows are durable before the log is cut"
    );
    let gone = node.reader.entries(Index(3)..Index(5), usize::MAX);
    assert!(matches!(
        gone,
        Err(ReadError::Compacted {
            asked: Index(3),
            first: Index(4)
        })
    ));
    assert_eq!(
        node.reader.entries(Index(4)..Index(6), usize::MAX).unwrap().len(),
        2
    );
    node.close();
    let node = Node::open(dir.path());
    assert_eq!(node.reader.first_index(), Index(4));
    assert_eq!(node.recovered.terms, vec![(Index(4), Term(1))]);
    assert_eq!(node.recovered.configurations, vec![(Index(1), members(&[1]))]);
}

#[test]
fn queued_writes_share_fsync_and_complete_in_order() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    // Block the first commit until all other writes are queued.
    let (open_gate, gate) = std::sync::mpsc::channel::<()>();
    let gate = std::sync::Mutex::new(gate);
    let faults = storage::fault::Faults::new(move |point| {
        if point == storage::fault::FailPoint::WalCommit {
            let _ = gate.lock().unwrap().recv();
        }
        Ok(())
    });
    let mut node = Node::open_with_faults(dir.path(), faults);
    let mut submitted = Vec::new();
    let mut before_last = node.last;
    for n in 0..50u8 {
        before_last = node.last;
        let entries = node.next_entries(1, &[&[n; 10]]);
        submitted.push(node.submit(Persist {
            entries,
            ..Persist::default()
        }));
    }
    // Overwrite an entry that is still queued; only the final operation for each key must be written.
    let truncate_from = Some(node.last.id.index);
    node.last = before_last;
    let entries = node.next_entries(1, &[b"kept"]);
    let replaced = entries[0].id.index;
    submitted.push(node.submit(Persist {
        truncate_from,
        entries,
        ..Persist::default()
    }));
    drop(open_gate);
    let mut completed = Vec::new();
    while completed.last() != submitted.last() {
        let completion = node.completions.recv_timeout(Duration::from_secs(30)).unwrap();
        if let WriterEvent::Persisted { token, .. } = completion {
            completed.push(token);
        }
    }
    assert!(completed.is_sorted());
    let metrics = node.handle.as_ref().unwrap().metrics();
    let syncs = metrics.syncs.load(std::sync::atomic::Ordering::Relaxed);
    assert!(syncs < 20, "{syncs} syncs for 51 persists");
    assert_eq!(
        node.reader.entries(replaced..replaced.next(), 1).unwrap()[0].payload,
        "kept"
    );
}

#[test]
fn log_is_never_compacted_beyond_durable_rows() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let mut node = Node::open(dir.path());
    node.append(1, &[b"a", b"b"]).unwrap();
    node.apply_through_index(2);
    let compact_to = Some(node.log_position(3));
    let error = node
        .persist(Persist {
            compact_to,
            ..Persist::default()
        })
        .unwrap_err();
    assert!(error.contains("beyond the applied index"), "{error}");
}

#[test]
fn space_is_reported_at_startup_and_on_change() {
    use std::sync::atomic::{AtomicU64, Ordering};
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let free = std::sync::Arc::new(AtomicU64::new(400));
    let probe = free.clone();
    let options = storage::Options {
        reserve_bytes: Some(1_000 << 20),
        space_probe: Some(std::sync::Arc::new(move || {
            Ok(Volume {
                free_bytes: probe.load(Ordering::SeqCst) << 20,
                total_bytes: 1 << 40,
            })
        })),
        ..storage::Options::default()
    };
    let mut node = Node::start(
        storage::DataDir::open(dir.path())
            .unwrap()
            .start(options)
            .unwrap(),
    );
    let space = |node: &Node| loop {
        if let WriterEvent::Space(space) = node
            .completions
            .recv_timeout(crate::support::WAIT_TIMEOUT)
            .unwrap()
        {
            break space;
        }
    };
    assert_eq!(space(&node), DiskSpaceLevel::Low);
    for (bytes, expected) in [
        (100, DiskSpaceLevel::Critical),
        (900, DiskSpaceLevel::Low),
        (2_000, DiskSpaceLevel::Ample),
    ] {
        free.store(bytes, Ordering::SeqCst);
        // The free space is measured before each append. The Raft core decides which entries to accept.
        let entries = node.next_entries(1, &[b"x"]);
        node.submit(Persist {
            entries,
            ..Persist::default()
        });
        assert_eq!(space(&node), expected);
    }
}

#[test]
fn row_batch_is_atomic_and_last_operation_wins() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let node = Node::open(dir.path());
    let mut batch = node.tables.batch();
    batch.put(Table(3), b"k", "first");
    batch.delete(Table(3), b"k");
    batch.put(Table(3), b"k", "last");
    batch.put(Table(4), b"k", "other table");
    batch.put(Table(3), b"gone", "x");
    batch.delete(Table(3), b"gone");
    let view = node.tables.view();
    let point = LogPosition {
        id: raft::EntryId {
            term: Term(1),
            index: Index(1),
        },
        checksum: node.last.checksum,
    };
    batch.commit(point).unwrap();
    assert_eq!(node.tables.applied_position(), point);
    assert_eq!(node.tables.get(Table(3), b"k").unwrap().unwrap(), "last");
    let rows: Vec<_> = node.tables.scan(Table(3), b"").map(Result::unwrap).collect();
    assert_eq!(rows, [("k".into(), "last".into())]);
    assert_eq!(view.get(Table(3), b"k").unwrap(), None, "a view does not move");
    assert_eq!(view.applied_position(), LogPosition::default());
}

/// Writes 300 MiB of entries to a log that retains 16 MiB. The disk usage must stay bounded.
#[test]
fn log_compaction_frees_disk_space() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let mut node = Node::open(dir.path());
    let payload = vec![7u8; 64 << 10];
    let payloads: Vec<&[u8]> = vec![&payload; 64];
    let mut points = std::collections::VecDeque::new();
    for _ in 0..75 {
        node.append(1, &payloads).unwrap();
        points.push_back(node.last);
        if points.len() > 4 {
            let compact_to = points.pop_front();
            let mut batch = node.tables.batch();
            batch.put(Table(1), b"row", "applied");
            batch.commit(compact_to.unwrap()).unwrap();
            node.tables.sync().unwrap();
            node.persist(Persist {
                compact_to,
                ..Persist::default()
            })
            .unwrap();
        }
    }
    node.close();
    let bytes = crate::support::allocated_bytes(&dir.path().join("wal"));
    // Allows for 16 MiB of live entries, two fjall journal files of 64 MiB, memtables being flushed, and tables waiting
    // to be dropped.
    assert!(bytes < 240 << 20, "{} MiB", bytes >> 20);
    let node = Node::open(dir.path());
    assert_eq!(node.recovered.suspicion, None);
    assert!(
        points
            .front()
            .is_some_and(|oldest| node.recovered.base.id.index < oldest.id.index)
    );
    assert_eq!(node.recovered.last.index.0, 75 * 64 + 1);
}
