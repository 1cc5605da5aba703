//! End-to-end tests of corruption that only occurs on long-running nodes: older fjall journal files and applied log
//! positions. The expected outcomes are in the table in docs/internals/storage-format.md.

use std::path::Path;

use raft::{Checksum, Index, LogPosition};
use storage::{RecoveryFinding, Table};

use crate::support::{Node, init_data_dir, newest_journal, open, read_sparse, temp_dir};

/// The data directory of a member with entries 2 to 6 in separate batches, applied one by one and closed cleanly.
fn member_data_dir() -> tempfile::TempDir {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1, 2, 3]);
    let mut node = Node::open(dir.path());
    for n in 2..=6u64 {
        node.append(1, &[format!("entry {n}").as_bytes()]).unwrap();
        node.apply_via_fjall_journal(n);
    }
    node.tables.sync().unwrap();
    node.close();
    dir
}

/// Splits the only fjall journal file of a database into two, as a rotation would. Returns the path of the older one.
fn rotate_journal(database: &Path) -> std::path::PathBuf {
    let only = newest_journal(database);
    let (bytes, _) = read_sparse(&only).unwrap();
    let scan = storage::journal::scan(&bytes);
    let end = usize::try_from(scan.valid_bytes).unwrap();
    // The last batch goes into a separate fjall journal file.
    let last = (1..end)
        .rev()
        .find(|at| {
            let scan = storage::journal::scan(&bytes[*at..end]);
            scan.batches == 1 && scan.bad.is_none()
        })
        .unwrap();
    let number: u64 = only.file_stem().unwrap().to_str().unwrap().parse().unwrap();
    std::fs::write(&only, &bytes[..last]).unwrap();
    std::fs::write(database.join(format!("{}.jnl", number + 1)), &bytes[last..end]).unwrap();
    only
}

fn flip_middle_bit(journal: &Path) {
    let mut bytes = std::fs::read(journal).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(journal, bytes).unwrap();
}

fn row_count(node: &Node) -> usize {
    node.tables.scan(Table(1), b"").count()
}

#[test]
fn rotated_journals_are_read_as_one() {
    let dir = member_data_dir();
    rotate_journal(&dir.path().join("wal"));
    rotate_journal(&dir.path().join("state"));
    let node = Node::open(dir.path());
    assert_eq!(node.findings, []);
    assert_eq!(
        (node.recovered.last.index, node.recovered.applied),
        (Index(6), Index(6))
    );
    assert_eq!(row_count(&node), 6);
}

#[test]
fn corrupt_older_log_journal_is_reported_as_data_loss_and_ends_log() {
    let dir = member_data_dir();
    flip_middle_bit(&rotate_journal(&dir.path().join("wal")));
    let mut node = Node::open(dir.path());
    assert!(node.recovered.suspicion.is_some(), "{:?}", node.findings);
    assert!(
        node.findings
            .iter()
            .any(|finding| matches!(finding, RecoveryFinding::Damage { .. }))
    );
    // The state tables were synced up to index 6, so the log is reset to that index. No entry after the corrupt part is
    // used.
    assert_eq!(node.recovered.base.id.index, Index(6));
    assert_eq!(node.recovered.last.index, Index(6));
    node.append(1, &[b"from the leader"]).unwrap();
    node.close();
    assert_eq!(open(dir.path()).unwrap().recovered.last.index, Index(7));
}

#[test]
fn state_with_corrupt_older_journal_is_quarantined_and_rebuilt() {
    let dir = member_data_dir();
    flip_middle_bit(&rotate_journal(&dir.path().join("state")));
    let node = Node::open(dir.path());
    assert_eq!(node.recovered.suspicion, None, "{:?}", node.findings);
    assert!(
        node.findings
            .iter()
            .any(|finding| matches!(finding, RecoveryFinding::StateMoved { .. }))
    );
    assert_eq!(
        (node.recovered.applied, node.recovered.last.index),
        (Index(0), Index(6))
    );
    node.apply_through_index(6);
    assert_eq!(row_count(&node), 6);
}

#[test]
fn diverged_state_is_quarantined_and_is_reported_as_data_loss() {
    let dir = member_data_dir();
    let mut node = Node::open(dir.path());
    node.append(1, &[b"entry 7"]).unwrap();
    let point = node.log_position(7);
    let other = LogPosition {
        checksum: Checksum(point.checksum.0 ^ 1),
        ..point
    };
    let mut batch = node.tables.batch();
    batch.put(Table(1), b"of another history", "x");
    batch.commit(other).unwrap();
    node.tables.sync().unwrap();
    node.close();
    let node = Node::open(dir.path());
    assert!(node.recovered.suspicion.is_some());
    assert_eq!(
        (node.recovered.applied, node.recovered.last.index),
        (Index(0), Index(7))
    );
    node.apply_through_index(7);
    assert_eq!(row_count(&node), 7, "nothing of the other history is left");
}

#[test]
fn state_with_corrupt_applied_position_is_quarantined_and_rebuilt() {
    let dir = member_data_dir();
    {
        let database = fjall::Database::builder(dir.path().join("state"))
            .journal_compression(fjall::CompressionType::None)
            .worker_threads(1)
            .open()
            .unwrap();
        let data = database
            .keyspace("data", fjall::KeyspaceCreateOptions::default)
            .unwrap();
        data.insert([0, b'a'], [7; 26]).unwrap();
    }
    let node = Node::open(dir.path());
    assert_eq!(node.recovered.suspicion, None, "{:?}", node.findings);
    assert_eq!(node.recovered.applied, Index(0));
    node.apply_through_index(6);
    assert_eq!(row_count(&node), 6);
}

/// Sequence numbers determine that a row in a table file is newer than its version in the fjall journal file. A
/// sequence number that corruption has increased must not reverse that order, or an old applied log position would
/// shadow newer rows.
#[test]
fn corrupt_sequence_number_does_not_revive_old_applied_position() {
    // Corrupt the first batch and one in the middle, raising each sequence number as far as the order between fjall
    // journal files allows.
    for batch in [0, 2] {
        let dir = member_data_dir();
        let journal = newest_journal(&dir.path().join("state"));
        let (mut bytes, length) = read_sparse(&journal).unwrap();
        let start = batch_offsets(&bytes)[batch];
        bytes[start + 5 + 3] ^= 0x40;
        crate::support::write_sparse(&journal, &bytes, length);
        for _ in 0..2 {
            let node = Node::open(dir.path());
            assert_eq!(
                row_count(&node) as u64,
                node.tables.applied_position().id.index.0,
                "batch {batch}"
            );
            assert_eq!(
                node.recovered.suspicion, None,
                "the log is whole and brings the rest back"
            );
            node.close();
        }
    }
}

/// fjall trusts its manifests, and some corrupt ones abort the process in a way that cannot be caught.
#[test]
fn corrupt_manifest_is_detected_before_fjall_reads_it() {
    let dir = member_data_dir();
    for (database, is_suspect) in [("wal", true), ("state", false)] {
        for keyspace in ["0", "1"] {
            let directory = Path::new(database).join("keyspaces").join(keyspace);
            let current = std::fs::read(dir.path().join(&directory).join("current")).unwrap();
            let newest = format!("v{}", current[0]);
            for file in ["current", &newest] {
                let length = std::fs::read(dir.path().join(&directory).join(file))
                    .unwrap()
                    .len();
                for byte in (0..length).step_by(7) {
                    let copy = temp_dir();
                    crate::support::copy_directory(dir.path(), copy.path());
                    let path = copy.path().join(&directory).join(file);
                    let mut bytes = std::fs::read(&path).unwrap();
                    bytes[byte] ^= 1 << (byte % 8);
                    std::fs::write(&path, bytes).unwrap();
                    let opened = open(copy.path()).unwrap();
                    let place = format!("{}/{file}, byte {byte}", directory.display());
                    assert_eq!(opened.recovered.suspicion.is_some(), is_suspect, "{place}");
                    let moved = |finding: &RecoveryFinding| {
                        matches!(
                            finding,
                            RecoveryFinding::LogMoved { .. } | RecoveryFinding::StateMoved { .. }
                        )
                    };
                    assert!(opened.findings.iter().any(moved), "{place}");
                }
            }
        }
    }
}

/// Start offsets of the batches in a fjall journal file.
fn batch_offsets(bytes: &[u8]) -> Vec<usize> {
    let whole = storage::journal::scan(bytes).batches;
    let is_boundary = |at: &usize| {
        let (before, behind) = bytes.split_at(*at);
        let (before, behind) = (storage::journal::scan(before), storage::journal::scan(behind));
        before.bad.is_none() && behind.bad.is_none() && before.batches + behind.batches == whole
    };
    (0..bytes.len())
        .filter(|at| bytes[*at] == 1)
        .filter(is_boundary)
        .collect()
}
