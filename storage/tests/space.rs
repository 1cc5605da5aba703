//! Tests a volume that fills up: large writes check the free space first, unfinished files are deleted, and deleted
//! rows free their space.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use raft::{ChunkWrite, DiskSpaceLevel, HardState, NodeId, Persist, Term};
use storage::fault::{FailPoint, Faults};
use storage::{DataDir, Options, SnapshotRejection, StorageError, Table, Volume, WriterEvent};

use crate::support::{
    Node, allocated_bytes, incompressible_bytes, init_data_dir, members, temp_dir, wait_until,
};

const MIB: u64 = 1 << 20;

/// Size of a row in bytes.
const ROW_BYTES: usize = 100_000;

/// Simulates a volume of this size that contains only the data directory. The next space check panics if the size is
/// exceeded.
fn simulated_volume_options(dir: &Path, total_bytes: u64) -> Options {
    let dir: PathBuf = dir.to_owned();
    Options {
        space_probe: Some(Arc::new(move || {
            let used_bytes = allocated_bytes(&dir);
            assert!(
                used_bytes < total_bytes,
                "{used_bytes} of {total_bytes} bytes are used"
            );
            Ok(Volume {
                free_bytes: total_bytes - used_bytes,
                total_bytes,
            })
        })),
        ..Options::default()
    }
}

fn start(dir: &Path, total_bytes: u64) -> Node {
    let options = simulated_volume_options(dir, total_bytes);
    Node::start(DataDir::open(dir).unwrap().start(options).unwrap())
}

/// Applies a change to a row as a command in the log.
fn apply(node: &mut Node, number: u64, value: Option<Bytes>) {
    node.append(1, &[b"x"]).unwrap();
    let mut batch = node.tables.batch();
    match value {
        Some(value) => batch.put(Table(6), &number.to_be_bytes(), value),
        None => batch.delete(Table(6), &number.to_be_bytes()),
    }
    batch.commit(node.last).unwrap();
}

/// Waits for the next report of the disk space level while the writer is idle.
fn next_space_report(node: &Node) -> DiskSpaceLevel {
    node.wait_for_completion(|completion| match completion {
        WriterEvent::Space(space) => Some(space),
        _ => None,
    })
}

fn unfinished_files(dir: &Path) -> Vec<PathBuf> {
    let listing = std::fs::read_dir(dir.join("snapshots")).unwrap();
    let paths = listing.map(|entry| entry.unwrap().path());
    paths
        .filter(|path| path.extension().is_some_and(|extension| extension == "tmp"))
        .collect()
}

/// Votes must be written regardless of the free space, or no leader could be elected.
fn assert_vote_is_written(node: &mut Node) {
    for term in 2..200 {
        let hard_state = HardState {
            term: Term(term),
            vote: Some(NodeId(2)),
            ..node.hard_state
        };
        let persist = Persist {
            hard_state: Some(hard_state),
            ..Persist::default()
        };
        node.persist(persist).unwrap();
    }
}

/// Repeatedly fills the volume with rows until space is low, and deletes them. Each time, rows fit in more than a
/// tenth of the volume, which never becomes full.
fn fill_and_empty_volume(dir: &Path, total_bytes: u64, rounds: u32) {
    init_data_dir(dir, &[1]);
    for _ in 0..rounds {
        let mut node = start(dir, total_bytes);
        assert_eq!(node.tables.scan(Table(6), b"").count(), 0, "deleted rows");
        next_space_report(&node);
        let mut rows = 0;
        loop {
            // Writes resume before all deleted rows are compacted. The rest is compacted when space is low again.
            if rows * ROW_BYTES as u64 <= total_bytes / 10 {
                wait_for_free_space(&node);
            } else if !node.has_enough_space() {
                break;
            }
            apply(&mut node, rows, Some(vec![rows as u8; ROW_BYTES].into()));
            rows += 1;
        }
        for row in 0..rows {
            apply(&mut node, row, None);
        }
        wait_for_free_space(&node);
        // Closing drops buffered deletions, and unlike a server, this test does not apply the log again.
        node.tables.sync().unwrap();
        node.close();
    }
}

/// An idle node checks the volume every two seconds and reports changes.
fn wait_for_free_space(node: &Node) {
    while !node.has_enough_space() {
        next_space_report(node);
    }
}

#[test]
fn deleted_rows_free_space_on_small_volume() {
    let dir = temp_dir();
    fill_and_empty_volume(&dir.path().join("node"), 300 * MIB, 2);
}

#[test]
fn old_versions_of_large_row_do_not_accumulate() {
    const SORTED_RUN_COUNT: u64 = 24;
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let mut node = start(dir.path(), 10_000 * MIB);
    let state = dir.path().join("state");
    for run in 0..SORTED_RUN_COUNT {
        apply(&mut node, 0, Some(vec![run as u8; 8 << 20].into()));
        node.tables.sync().unwrap();
        assert!(allocated_bytes(&state) < 170 * MIB, "run {run}");
    }
    wait_until("the runs are merged", || allocated_bytes(&state) < 32 * MIB);
    let row = node.tables.get(Table(6), &0u64.to_be_bytes()).unwrap();
    assert_eq!(row.unwrap()[0], SORTED_RUN_COUNT as u8 - 1);
    node.close();
}

#[test]
fn deleted_rows_free_space_on_large_volume() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let mut node = start(dir.path(), 10_000 * MIB);
    let state = dir.path().join("state");
    (0..400).for_each(|row| apply(&mut node, row, Some(incompressible_bytes(row, ROW_BYTES))));
    node.tables.sync().unwrap();
    assert!(allocated_bytes(&state) > 38 * MIB);
    (1..400).for_each(|row| apply(&mut node, row, None));
    wait_until("the space is back", || allocated_bytes(&state) < 2 * MIB);
    assert!(node.tables.get(Table(6), &0u64.to_be_bytes()).unwrap().is_some());
    node.close();
}

#[test]
fn flush_that_fills_volume_is_cleaned_up_and_retried() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let is_full = Arc::new(AtomicBool::new(true));
    let faults = Faults::new({
        let is_full = is_full.clone();
        move |point| match point == FailPoint::StateWritten && is_full.load(Ordering::SeqCst) {
            true => Err(ErrorKind::StorageFull.into()),
            false => Ok(()),
        }
    });
    let mut node = Node::open_with_faults(dir.path(), faults);
    (0..20).for_each(|row| apply(&mut node, row, Some(incompressible_bytes(row, ROW_BYTES))));
    assert!(matches!(
        node.tables.sync(),
        Err(StorageError::InsufficientSpace(_))
    ));
    wait_until("the unfinished table is gone", || {
        allocated_bytes(&dir.path().join("state")) < MIB
    });
    apply(&mut node, 20, Some(incompressible_bytes(20, 10)));
    assert_eq!(node.tables.scan(Table(6), &[]).count(), 21);
    is_full.store(false, Ordering::SeqCst);
    wait_until("the rows are stored", || node.tables.sync().is_ok());
    node.close();
    assert_eq!(Node::open(dir.path()).tables.scan(Table(6), &[]).count(), 21);
}

#[test]
fn snapshot_without_space_is_neither_created_nor_received() {
    let (dir, other) = (temp_dir(), temp_dir());
    init_data_dir(dir.path(), &[1, 2]);
    init_data_dir(other.path(), &[1, 2]);
    let mut source = start(dir.path(), 10_000 * MIB);
    for row in 0..300 {
        apply(&mut source, row, Some(vec![row as u8; ROW_BYTES].into()));
    }
    let meta = source
        .snapshots
        .create_from_view(&source.tables.view(), &members(&[1, 2]))
        .unwrap();
    source.close();
    let used = allocated_bytes(dir.path());
    // The newest snapshot is at a different position than the tables, and deleting it would not free enough space.
    let mut node = start(dir.path(), used + 20 * MIB);
    apply(&mut node, 0, None);
    std::fs::write(dir.path().join("filler"), vec![1; 19 << 20]).unwrap();
    let chunk = |offset: u64| ChunkWrite {
        meta: meta.clone(),
        offset,
        data: vec![0; 1 << 20].into(),
        last: false,
    };
    let mut small = start(other.path(), allocated_bytes(other.path()) + 40 * MIB);
    for offset in [0, 1 << 20] {
        small.submit(Persist {
            chunk: Some(chunk(offset)),
            ..Persist::default()
        });
        let rejected = small.wait_for_completion(|completion| match completion {
            WriterEvent::SnapshotRefused { reason, .. } => Some(reason),
            WriterEvent::Failed(error) => panic!("the node has failed: {error}"),
            _ => None,
        });
        assert_eq!(
            matches!(rejected, SnapshotRejection::InsufficientSpace(_)),
            offset == 0,
            "{rejected}"
        );
    }
    assert_eq!(unfinished_files(other.path()), Vec::<PathBuf>::new());
    assert_vote_is_written(&mut small);
    let created = node
        .snapshots
        .create_from_view(&node.tables.view(), &members(&[1, 2]));
    assert!(
        matches!(created, Err(StorageError::InsufficientSpace(_))),
        "{created:?}"
    );
    assert_eq!(unfinished_files(dir.path()), Vec::<PathBuf>::new());
    assert_vote_is_written(&mut node);
}

/// The data directory is removed and recreated while it is in use. The node must soon stop acknowledging writes that
/// would be lost.
#[test]
fn removed_data_directory_is_detected() {
    for replaced in [false, true] {
        let dir = temp_dir();
        let directory = dir.path().join("node");
        init_data_dir(&directory, &[1]);
        let node = Node::open(&directory);
        // The writer creates the ballast file before its first report. It must not do so in the new directory.
        next_space_report(&node);
        // The node keeps writing, so this may take several attempts.
        while std::fs::remove_dir_all(&directory)
            .is_err_and(|error| error.kind() == ErrorKind::DirectoryNotEmpty)
        {}
        if replaced {
            init_data_dir(&directory, &[1]);
        }
        let error = node.wait_for_completion(|completion| match completion {
            WriterEvent::Failed(error) => Some(error),
            _ => None,
        });
        assert!(matches!(*error, StorageError::DirectoryMissing { .. }), "{error}");
    }
}

/// Stores rows on a volume that other programs then fill. Returns the node and the free bytes that the volume reports.
fn node_with_blocked_compaction(dir: &Path, rows: u64) -> (Node, Arc<AtomicU64>) {
    init_data_dir(dir, &[1]);
    let free_bytes = Arc::new(AtomicU64::new(10_000 * MIB));
    let reported = Arc::clone(&free_bytes);
    let options = Options {
        space_probe: Some(Arc::new(move || {
            Ok(Volume {
                free_bytes: reported.load(Ordering::SeqCst),
                total_bytes: 100 * MIB,
            })
        })),
        ..Options::default()
    };
    let mut node = Node::start(DataDir::open(dir).unwrap().start(options).unwrap());
    for row in 0..rows {
        apply(&mut node, row, Some(vec![row as u8; ROW_BYTES].into()));
    }
    node.tables.sync().unwrap();
    // The free-space reserve is 10 MiB. A flush must leave a quarter of the reserve free, and a compaction must leave
    // half.
    free_bytes.store(8 * MIB, Ordering::SeqCst);
    while node.has_enough_space() {
        next_space_report(&node);
    }
    (node, free_bytes)
}

/// Flushes each deletion as a sorted run until a flush is rejected, and returns the number of runs. fjall's
/// manifest stores that number in one byte.
fn delete_until_rejected(node: &mut Node) -> u64 {
    for row in 0..255 {
        apply(node, row, None);
        if let Err(rejected) = node.tables.sync() {
            assert!(
                matches!(rejected, StorageError::InsufficientSpace(_)),
                "{rejected}"
            );
            return row + 1;
        }
    }
    panic!("more runs than a manifest can list");
}

fn assert_rows_stored(node: Node, dir: &Path, rows: u64) {
    wait_until("all rows are stored", || node.tables.sync().is_ok());
    let applied = node.tables.applied_position();
    node.close();
    let node = Node::open(dir);
    assert_eq!(node.tables.applied_position(), applied);
    assert_eq!(node.tables.scan(Table(6), b"").count() as u64, rows);
    node.close();
}

#[test]
fn blocked_compaction_resumes_when_space_is_added() {
    let dir = temp_dir();
    let (mut node, free_bytes) = node_with_blocked_compaction(dir.path(), 400);
    let deleted = delete_until_rejected(&mut node);
    free_bytes.store(10_000 * MIB, Ordering::SeqCst);
    assert_rows_stored(node, dir.path(), 400 - deleted);
}

#[test]
fn blocked_compaction_resumes_after_enough_deletions() {
    let dir = temp_dir();
    let (mut node, _) = node_with_blocked_compaction(dir.path(), 400);
    for row in delete_until_rejected(&mut node)..390 {
        apply(&mut node, row, None);
    }
    let state = dir.path().join("state");
    wait_until("the runs are merged", || allocated_bytes(&state) < 8 * MIB);
    assert_rows_stored(node, dir.path(), 10);
}

#[test]
fn slow_deletions_are_stored_once_compaction_fits() {
    let dir = temp_dir();
    let (mut node, free_bytes) = node_with_blocked_compaction(dir.path(), 100);
    let state = dir.path().join("state");
    let full = allocated_bytes(&state);
    // Each disk space check starts by updating the free-bytes metric, so two updates prove that one check has
    // completed.
    let mut delete_slowly = |row| {
        apply(&mut node, row, None);
        for _ in 0..2 {
            let changed = free_bytes.fetch_add(1, Ordering::SeqCst) + 1;
            let metrics = node.handle.as_ref().unwrap().metrics();
            wait_until("the volume is checked", || {
                metrics.free_bytes.load(Ordering::Relaxed) == changed
            });
        }
        node.tables.durable_position()
    };
    // The first deletion may be stored before the node knows that it has no space to compact.
    delete_slowly(0);
    assert_eq!(delete_slowly(1), delete_slowly(2));
    for row in 3..90 {
        apply(&mut node, row, None);
    }
    wait_until("the runs are merged", || allocated_bytes(&state) < full - 8 * MIB);
    assert_eq!(node.tables.scan(Table(6), b"").count(), 10);
    node.close();
}
