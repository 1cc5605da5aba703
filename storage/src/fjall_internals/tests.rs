//! One test for each assumption about fjall and lsm-tree.

use std::fs;
use std::path::PathBuf;
use std::time::Instant;

use fjall::{KeyspaceCreateOptions, Readable};

use super::*;

fn open(dir: &Path, has_worker: bool) -> LsmTree {
    let db = builder(dir, has_worker).open().unwrap();
    let options = || KeyspaceCreateOptions::default().max_memtable_size(1_000);
    let keyspace = db.keyspace("data", options).unwrap();
    LsmTree::new(db, keyspace)
}

/// Ingests a sorted run. An empty value removes the row.
fn ingest_sorted_run(tree: &LsmTree, rows: &[(&str, &str)]) {
    let mut run = tree.keyspace.start_ingestion().unwrap();
    for (key, value) in rows {
        match *value {
            "" => run.write_tombstone(*key).unwrap(),
            value => run.write(*key, value).unwrap(),
        }
    }
    run.finish().unwrap();
}

fn table_files(tree: &LsmTree) -> Vec<PathBuf> {
    let mut files = crate::layout::list(&tree.keyspace.path().join("tables")).unwrap();
    files.sort();
    files
}

fn read_value(tree: &LsmTree, key: &str) -> Option<String> {
    let value = tree.keyspace.get(key).unwrap()?;
    Some(String::from_utf8(value.to_vec()).unwrap())
}

#[test]
fn no_flush_without_worker_and_recovered_memtables_are_counted() {
    let dir = tempfile::tempdir().unwrap();
    let tree = open(dir.path(), false);
    // Cause more flush requests than fit into the worker's queue.
    for number in 0..1_500 {
        tree.keyspace.insert(number.to_string(), [7; 100]).unwrap();
    }
    assert!(tree.memtable_bytes() > 150_000);
    drop(tree);
    let tree = open(dir.path(), false);
    assert!(memtables_bytes(&tree.db) > 150_000);
    assert_eq!(table_files(&tree), Vec::<PathBuf>::new());
}

#[test]
fn worker_flushes_sealed_memtable() {
    let dir = tempfile::tempdir().unwrap();
    let tree = open(dir.path(), true);
    tree.keyspace.insert("a", "1").unwrap();
    assert!(memtables_bytes(&tree.db) > 0);
    tree.flush().unwrap();
    assert_eq!(tree.memtable_bytes(), 0);
    let deadline = Instant::now() + Duration::from_secs(60);
    while tree.sealed_memtables() > 0 || memtables_bytes(&tree.db) > 0 {
        assert!(Instant::now() < deadline, "the memtable is not written");
        std::thread::yield_now();
    }
    assert_eq!(table_files(&tree).len(), 1);
}

#[test]
fn ingestion_flushes_and_overrides_memtable() {
    let dir = tempfile::tempdir().unwrap();
    let tree = open(dir.path(), false);
    tree.keyspace.insert("a", "journal").unwrap();
    tree.keyspace.insert("b", "journal").unwrap();
    ingest_sorted_run(&tree, &[("a", "run")]);
    assert_eq!((tree.memtable_bytes(), table_files(&tree).len()), (0, 2));
    drop(tree);
    let tree = open(dir.path(), false);
    assert_eq!(read_value(&tree, "a").unwrap(), "run");
    assert_eq!(read_value(&tree, "b").unwrap(), "journal");
}

#[test]
fn ingestion_creates_sst_with_higher_id_and_timestamp() {
    let dir = tempfile::tempdir().unwrap();
    let tree = open(dir.path(), false);
    let started = SystemTime::now() - Duration::from_secs(1);
    for run in 1..=3 {
        let (table, manifest) = (tree.next_table_number(), tree.manifest_number());
        ingest_sorted_run(&tree, &[("a", "1")]);
        assert!(table_files(&tree).last().unwrap().ends_with(table.to_string()));
        assert!(tree.manifest_number() > manifest);
        assert_eq!(tree.levels().runs, run);
    }
    let levels = tree.levels();
    assert!(levels.run_bytes > 0 && levels.level_bytes == [0; 6]);
    assert!((started..SystemTime::now()).contains(&levels.uncompacted_since.unwrap()));
}

#[test]
fn full_compaction_leaves_live_rows_in_last_level() {
    let dir = tempfile::tempdir().unwrap();
    let tree = open(dir.path(), false);
    let large = "x".repeat(100_000);
    ingest_sorted_run(&tree, &[("a", &large), ("b", &large)]);
    ingest_sorted_run(&tree, &[("a", "small"), ("b", "")]);
    tree.compact_all().unwrap();
    let levels = tree.levels();
    assert_eq!((levels.runs, levels.uncompacted_since), (0, None));
    assert!((1..10_000).contains(levels.level_bytes.last().unwrap()));
    assert_eq!(table_files(&tree).len(), 1);
    assert_eq!(
        (read_value(&tree, "a").unwrap(), read_value(&tree, "b")),
        ("small".into(), None)
    );
}

#[test]
fn failed_compaction_keeps_old_tables_and_can_be_retried() {
    let dir = tempfile::tempdir().unwrap();
    let tree = open(dir.path(), false);
    ingest_sorted_run(&tree, &[("a", "1")]);
    ingest_sorted_run(&tree, &[("a", "2")]);
    let obstacle = tree
        .keyspace
        .path()
        .join(format!("v{}", tree.manifest_number() + 1));
    fs::create_dir(&obstacle).unwrap();
    tree.compact_all().unwrap_err();
    assert_eq!(
        (tree.levels().runs, read_value(&tree, "a").unwrap()),
        (2, "2".into())
    );
    fs::remove_dir(&obstacle).unwrap();
    tree.compact_all().unwrap();
    assert_eq!(
        (tree.levels().runs, read_value(&tree, "a").unwrap()),
        (0, "2".into())
    );
}

#[test]
fn leveled_strategy_compacts_runs_at_threshold() {
    let dir = tempfile::tempdir().unwrap();
    let tree = open(dir.path(), false);
    ingest_sorted_run(&tree, &[("a", "1")]);
    ingest_sorted_run(&tree, &[("a", "2")]);
    let manifest = tree.manifest_number();
    tree.compact_leveled(3).unwrap();
    assert_eq!(tree.manifest_number(), manifest);
    ingest_sorted_run(&tree, &[("a", "3")]);
    tree.compact_leveled(3).unwrap();
    assert_eq!(
        (tree.levels().runs, read_value(&tree, "a").unwrap()),
        (0, "3".into())
    );
}

#[test]
fn only_entire_tables_are_dropped_and_newest_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    let tree = open(dir.path(), false);
    for keys in [["a", "b"], ["c", "d"], ["e", "f"]] {
        ingest_sorted_run(&tree, &keys.map(|key| (key, "1")));
    }
    tree.drop_tables_below_key(b"d").unwrap();
    assert_eq!(table_files(&tree).len(), 2);
    assert_eq!(
        (read_value(&tree, "b"), read_value(&tree, "c")),
        (None, Some("1".into()))
    );
    tree.drop_tables_below_key(b"z").unwrap();
    assert_eq!(
        (table_files(&tree).len(), read_value(&tree, "e")),
        (1, Some("1".into()))
    );
}

#[test]
fn replaced_tables_are_kept_until_last_snapshot_is_dropped() {
    let dir = tempfile::tempdir().unwrap();
    let tree = open(dir.path(), false);
    ingest_sorted_run(&tree, &[("a", "1")]);
    let snapshot = tree.snapshot();
    ingest_sorted_run(&tree, &[("a", "2")]);
    tree.compact_all().unwrap();
    assert_eq!(
        snapshot.get(&tree.keyspace, "a").unwrap().unwrap(),
        "1".as_bytes()
    );
    assert!(table_files(&tree).len() > 1);
    drop(snapshot);
    tree.delete_replaced_tables().unwrap();
    assert_eq!(table_files(&tree).len(), 1);
}

#[test]
fn manifest_supports_maximum_run_count() {
    let dir = tempfile::tempdir_in("/dev/shm")
        .or_else(|_| tempfile::tempdir())
        .unwrap();
    let tree = open(dir.path(), false);
    for run in 0..MANIFEST_SORTED_RUNS_MAX {
        ingest_sorted_run(&tree, &[("a", &run.to_string())]);
    }
    drop(tree);
    assert_eq!(open(dir.path(), false).levels().runs, MANIFEST_SORTED_RUNS_MAX);
}
