//! Tests that startup destroys no data, that corrupt tables are detected, and that an operator can recover from every
//! state.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raft::{Index, Persist};
use storage::recover::{accept_data_loss, inspect, is_data_intact, unquarantine};
use storage::{DataDir, OpenError, Options, RecoveryFinding, Table};

use crate::support::{
    INCARNATION, NODE, Node, TEST_CLUSTER_ID, copy_directory, incompressible_bytes, init_data_dir, members,
    open, options, read_without_trailing_zeros, temp_dir, wait_until,
};

const SINGLE_NODE: &[u64] = &[1];
const THREE_NODES: &[u64] = &[1, 2, 3];

/// Number of entries after the initial membership entry. Each becomes a row of table 1.
const SAMPLE_ROW_COUNT: u64 = 400;

/// The data directory of a stopped node that has applied all entries and flushed them to an SST file. With `is_cut`,
/// the log is compacted, so the state cannot be rebuilt from it.
fn sample_data_dir(ids: &[u64], is_cut: bool) -> tempfile::TempDir {
    let dir = temp_dir();
    init_data_dir(dir.path(), ids);
    let mut node = Node::open(dir.path());
    let payloads: Vec<_> = (0..SAMPLE_ROW_COUNT)
        .map(|row| incompressible_bytes(row, 1_000))
        .collect();
    node.append(
        1,
        &payloads.iter().map(|payload| &payload[..]).collect::<Vec<_>>(),
    )
    .unwrap();
    node.apply_through_index(SAMPLE_ROW_COUNT + 1);
    node.tables.sync().unwrap();
    if is_cut {
        let compact_to = Some(node.log_position(SAMPLE_ROW_COUNT));
        node.persist(Persist {
            compact_to,
            ..Persist::default()
        })
        .unwrap();
    }
    node.close();
    dir
}

fn copy_to_temp_dir(sample: &Path) -> tempfile::TempDir {
    let copy = temp_dir();
    copy_directory(sample, copy.path());
    copy
}

/// All files and directories below `dir`.
fn list_recursively(dir: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let with_content = |path: PathBuf| {
        [
            if path.is_dir() {
                list_recursively(&path)
            } else {
                Vec::new()
            },
            vec![path],
        ]
        .concat()
    };
    paths.flat_map(with_content).collect()
}

fn is_table(path: &Path) -> bool {
    path.parent().unwrap().ends_with("tables")
}

fn table_contents(dir: &Path) -> BTreeSet<Vec<u8>> {
    let is_ours = |path: &PathBuf| is_table(path) && !path.parent().unwrap().ends_with("0/tables");
    list_recursively(dir)
        .into_iter()
        .filter(is_ours)
        .map(|path| read_without_trailing_zeros(&path))
        .collect()
}

fn largest_table(database: &Path) -> PathBuf {
    let tables = list_recursively(database)
        .into_iter()
        .filter(|path| is_table(path));
    tables.max_by_key(|path| path.metadata().unwrap().len()).unwrap()
}

fn flip_middle_bit(path: &Path) {
    let mut bytes = std::fs::read(path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 4;
    std::fs::write(path, bytes).unwrap();
}

fn readable_rows(tables: &storage::Tables) -> u64 {
    tables.scan(Table(1), &[]).take_while(Result::is_ok).count() as u64
}

#[test]
fn no_table_is_deleted_whichever_file_is_missing() {
    for ids in [SINGLE_NODE, THREE_NODES] {
        let sample = sample_data_dir(ids, true);
        for file in list_recursively(sample.path())
            .into_iter()
            .filter(|path| path.is_file())
        {
            let (copy, name) = (
                copy_to_temp_dir(sample.path()),
                file.strip_prefix(sample.path()).unwrap(),
            );
            std::fs::remove_file(copy.path().join(name)).unwrap();
            let before = table_contents(copy.path());
            match open(copy.path()) {
                Ok(opened) if opened.recovered.suspicion.is_none() => {
                    assert_eq!(readable_rows(&opened.tables), SAMPLE_ROW_COUNT + 1, "{name:?}");
                }
                Ok(_) => assert_eq!(ids, THREE_NODES, "{name:?}"),
                Err(error) => assert_eq!(ids, SINGLE_NODE, "{name:?}: {error}"),
            }
            assert!(table_contents(copy.path()).is_superset(&before), "{name:?}");
        }
    }
}

#[test]
fn single_node_starts_once_missing_file_is_restored() {
    let dir = sample_data_dir(SINGLE_NODE, true);
    for name in [
        "state/keyspaces/1/current",
        "wal/keyspaces/0/current",
        "wal/0.jnl",
    ] {
        let (path, kept) = (dir.path().join(name), dir.path().join("kept"));
        std::fs::rename(&path, &kept).unwrap();
        let error = open(dir.path()).err().expect(name);
        assert!(matches!(error, OpenError::SingleNodeCorrupt { .. }), "{error}");
        std::fs::rename(&kept, &path).unwrap();
        assert_eq!(
            readable_rows(&open(dir.path()).unwrap().tables),
            SAMPLE_ROW_COUNT + 1
        );
    }
    std::fs::remove_file(dir.path().join("state/keyspaces/1/current")).unwrap();
    assert_eq!(
        accept_data_loss(dir.path(), storage::StateLayout::default())
            .unwrap()
            .applied,
        Index(SAMPLE_ROW_COUNT + 1)
    );
}

/// Simulates an unreadable file with a symlink to itself, which no user can open. File permissions would have no effect
/// if the test runs as root.
#[test]
fn unreadable_file_aborts_startup_without_changes() {
    let dir = sample_data_dir(THREE_NODES, true);
    let kept = temp_dir();
    let is_read = |path: &PathBuf| {
        !path.ends_with("ballast") && !path.file_name().unwrap().to_string_lossy().starts_with('v')
    };
    for path in list_recursively(dir.path()).into_iter().filter(is_read) {
        std::fs::rename(&path, kept.path().join("it")).unwrap();
        std::os::unix::fs::symlink(&path, &path).unwrap();
        let error = open(dir.path()).err().unwrap_or_else(|| panic!("{path:?}"));
        assert!(error.to_string().contains("os error"), "{path:?}: {error}");
        std::fs::remove_file(&path).unwrap();
        std::fs::rename(kept.path().join("it"), &path).unwrap();
    }
    let opened = open(dir.path()).unwrap();
    assert_eq!((opened.recovered.suspicion, opened.findings), (None, Vec::new()));
    assert!(!dir.path().join("aside").exists());
}

#[test]
fn stray_files_are_kept_and_do_not_block_startup() {
    let dir = sample_data_dir(THREE_NODES, true);
    let dirs: Vec<PathBuf> = list_recursively(dir.path())
        .into_iter()
        .filter(|path| path.is_dir())
        .collect();
    let names = [".nfs0001", "notes.txt", "version.bak", "old.jnl"];
    for path in dirs
        .iter()
        .flat_map(|directory| names.map(|name| directory.join(name)))
    {
        std::fs::write(path, "stray").unwrap();
    }
    let opened = open(dir.path()).unwrap();
    assert_eq!(
        (opened.recovered.suspicion, readable_rows(&opened.tables)),
        (None, SAMPLE_ROW_COUNT + 1)
    );
    let kept = list_recursively(dir.path())
        .into_iter()
        .filter(|path| path.is_file() && read_without_trailing_zeros(path) == b"stray");
    assert_eq!(kept.count(), dirs.len() * names.len());
}

#[test]
fn total_data_loss_is_reported_by_inspect_and_leaves_empty_log() {
    let dir = sample_data_dir(SINGLE_NODE, true);
    std::fs::remove_file(largest_table(&dir.path().join("state"))).unwrap();
    assert!(
        inspect(dir.path())
            .unwrap()
            .to_string()
            .contains("discards ALL configs")
    );
    let recovery = accept_data_loss(dir.path(), storage::StateLayout::default()).unwrap();
    assert_eq!(recovery.last.index, Index(0));
}

#[test]
fn complete_log_rebuilds_state_with_bit_flip() {
    let dir = sample_data_dir(SINGLE_NODE, false);
    flip_middle_bit(&largest_table(&dir.path().join("state")));
    assert_eq!(inspect(dir.path()).unwrap().damage.len(), 1);
    let opened = open(dir.path()).unwrap();
    assert!(
        matches!(opened.findings[..], [RecoveryFinding::StateMoved { .. }]),
        "{:?}",
        opened.findings
    );
    let recovered = opened.recovered;
    assert_eq!(
        (recovered.suspicion, recovered.applied, recovered.last.index),
        (None, Index(0), Index(SAMPLE_ROW_COUNT + 1))
    );
}

#[test]
fn running_member_detects_bit_flip_and_repair_keeps_files() {
    let dir = sample_data_dir(THREE_NODES, true);
    let table = largest_table(&dir.path().join("state"));
    flip_middle_bit(&table);
    let node = Node::open(dir.path());
    assert_eq!(
        node.recovered.suspicion, None,
        "it waits until the others can do without it"
    );
    wait_until("the damage is found", || {
        node.tables.verifier().has_corrupt_state_file()
    });
    assert!(node.tables.verifier().latest_report().state[0].contains(table.to_str().unwrap()));
    node.close();
    let repair = Options {
        repairs_state: true,
        ..options()
    };
    let opened = DataDir::open(dir.path()).unwrap().start(repair).unwrap();
    assert!(opened.recovered.suspicion.is_some());
    assert_eq!(opened.recovered.last.index, Index(0));
    drop(opened);

    let unknown = unquarantine(
        dir.path(),
        &["000009-wal".to_owned()],
        storage::StateLayout::default(),
    )
    .unwrap_err();
    assert!(matches!(unknown, OpenError::NotQuarantined { .. }), "{unknown}");
    let damaged = unquarantine(dir.path(), &[], storage::StateLayout::default()).unwrap_err();
    assert!(
        matches!(damaged, OpenError::QuarantineCorrupt { .. }),
        "{damaged}"
    );
    let back = unquarantine(
        dir.path(),
        &inspect(dir.path()).unwrap().quarantined_names,
        storage::StateLayout::default(),
    )
    .unwrap();
    assert!(back.is_suspect, "it may have acknowledged more in between");
    assert_eq!(
        (back.recovery.applied, back.recovery.last.index),
        (Index(SAMPLE_ROW_COUNT + 1), Index(SAMPLE_ROW_COUNT + 1))
    );
    assert_eq!(inspect(dir.path()).unwrap().quarantined_names.len(), 2);
}

#[test]
fn log_from_before_reinitialization_is_restored_with_advice() {
    let (former, dir) = (sample_data_dir(SINGLE_NODE, false), temp_dir());
    let mut directory = DataDir::open(dir.path()).unwrap();
    let (incarnation, mut anew) = (raft::Incarnation(INCARNATION.0 + 1), members(SINGLE_NODE));
    anew.members
        .values_mut()
        .for_each(|member| member.incarnation = incarnation);
    directory
        .begin_init(NODE, incarnation, Some(TEST_CLUSTER_ID))
        .unwrap();
    directory.finish_init(TEST_CLUSTER_ID, Some(&anew)).unwrap();
    drop(directory);
    std::fs::create_dir_all(dir.path().join("aside")).unwrap();
    for (name, aside) in [("wal", "aside/000001-wal"), ("state", "aside/000002-state")] {
        std::fs::rename(former.path().join(name), dir.path().join(aside)).unwrap();
    }
    let back = unquarantine(dir.path(), &[], storage::StateLayout::default()).unwrap();
    assert!(
        back.is_earlier_incarnation && back.to_string().contains("force-single"),
        "{back}"
    );
}

#[test]
fn single_node_survives_bit_flip_and_loses_only_the_corrupt_block() {
    let dir = sample_data_dir(SINGLE_NODE, true);
    flip_middle_bit(&largest_table(&dir.path().join("state")));
    let readable = readable_rows(&open(dir.path()).unwrap().tables);
    assert!((1..SAMPLE_ROW_COUNT).contains(&readable));
    assert!(!is_data_intact(dir.path(), storage::StateLayout::default()).unwrap());
    let rejected = accept_data_loss(
        dir.path(),
        storage::StateLayout {
            discardable: &[(Table(2), "others")],
            membership: None,
        },
    )
    .unwrap_err();
    assert!(
        matches!(rejected, OpenError::NoSalvage { table: 1 }),
        "{rejected}"
    );
    assert!(inspect(dir.path()).unwrap().quarantined_names.is_empty());

    let report = accept_data_loss(
        dir.path(),
        storage::StateLayout {
            discardable: &[(Table(1), "rows")],
            membership: None,
        },
    )
    .unwrap();
    assert!(
        matches!(
            report.findings[0],
            RecoveryFinding::RowsLost { table: "rows", .. }
        ),
        "{report}"
    );
    assert!(is_data_intact(dir.path(), storage::StateLayout::default()).unwrap());
    let opened = open(dir.path()).unwrap();
    assert_eq!(opened.recovered.applied, Index(SAMPLE_ROW_COUNT + 1));
    // Only the corrupt block, which holds 16 rows, is lost.
    assert!((SAMPLE_ROW_COUNT - 20..SAMPLE_ROW_COUNT).contains(&readable_rows(&opened.tables)));
    for row in opened.tables.scan(Table(1), &[]).skip(1) {
        let (key, value) = row.unwrap();
        assert_eq!(
            value,
            incompressible_bytes(u64::from_be_bytes(key[..].try_into().unwrap()) - 2, 1_000)
        );
    }
}

#[test]
fn corrupt_log_table_below_applied_position_loses_nothing() {
    let dir = temp_dir();
    init_data_dir(dir.path(), SINGLE_NODE);
    let mut node = Node::open(dir.path());
    // Write enough to start a second fjall journal file, so that the first entries are only in tables.
    (0..90).for_each(|entry| node.append(1, &[&incompressible_bytes(entry, 1 << 20)]).unwrap());
    node.apply_through_index(88);
    node.tables.sync().unwrap();
    wait_until("the first journal is gone", || {
        !dir.path().join("wal/0.jnl").exists()
    });
    node.close();
    let tables = list_recursively(&dir.path().join("wal/keyspaces/1/tables"));
    let number = |path: &&PathBuf| {
        path.file_name()
            .unwrap()
            .to_str()
            .unwrap()
            .parse::<u64>()
            .unwrap()
    };
    flip_middle_bit(tables.iter().min_by_key(number).unwrap());
    let node = Node::open(dir.path());
    assert!(
        matches!(node.findings[..], [RecoveryFinding::LogMoved { .. }]),
        "{:?}",
        node.findings
    );
    assert_eq!(
        (node.recovered.suspicion, node.recovered.base.id.index),
        (None, Index(88))
    );
    assert_eq!(
        node.payloads(),
        [87, 88, 89].map(|entry| incompressible_bytes(entry, 1 << 20))
    );
    assert_eq!(
        node.recovered
            .sizes
            .last()
            .map(|(index, bytes)| (index.0, bytes >> 20)),
        Some((91, 3))
    );
    node.close();
    assert!(inspect(dir.path()).unwrap().damage.is_empty());
}
