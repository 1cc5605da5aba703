//! Tests the path of rows from a commit into table files: readers see all rows at all times, and the state after a
//! crash is consistent.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex};

use bytes::Bytes;
use raft::{Index, LogPosition};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use storage::fault::{FailPoint, Faults};
use storage::{DataDir, Options, Table, Tables, TablesView, Volume};

use crate::support::{Node, copy_directory, incompressible_bytes, init_data_dir, open, temp_dir};

type Model = BTreeMap<(Table, Vec<u8>), Bytes>;

/// Creates a data directory whose log has this many entries. Returns their positions, by index.
fn init_dir_with_log(dir: &Path, entries: u64) -> Vec<LogPosition> {
    init_data_dir(dir, &[1]);
    let mut node = Node::open(dir);
    let payloads = vec![&b"x"[..]; usize::try_from(entries).unwrap() - 1];
    node.append(1, &payloads).unwrap();
    let read = node
        .reader
        .entries(Index(1)..Index(entries + 1), usize::MAX)
        .unwrap();
    assert_eq!(read.len() as u64, entries);
    node.close();
    let points = read.iter().map(|entry| LogPosition {
        id: entry.id,
        checksum: entry.checksum,
    });
    std::iter::once(LogPosition::default()).chain(points).collect()
}

fn all_rows(tables: &TablesView) -> Model {
    let of_table = |table| {
        let rows = tables.scan(table, b"").map(Result::unwrap);
        rows.map(move |(key, value)| ((table, key.to_vec()), value))
    };
    (1..4).flat_map(|table| of_table(Table(table))).collect()
}

/// Applies a random commit to both the tables and the model.
fn commit_random_changes(tables: &Tables, model: &mut Model, random: &mut StdRng, point: LogPosition) {
    let mut batch = tables.batch();
    for _ in 0..random.random_range(1..20) {
        let table = Table(random.random_range(1..4));
        let key = random.random_range(0..4_000u32).to_be_bytes();
        if random.random_ratio(1, 4) {
            batch.delete(table, &key);
            model.remove(&(table, key.to_vec()));
        } else {
            let value = Bytes::from(vec![random.random::<u8>(); random.random_range(0..6_000)]);
            batch.put(table, &key, value.clone());
            model.insert((table, key.to_vec()), value);
        }
    }
    batch.commit(point).unwrap();
}

/// Writes, overwrites and deletes about 60 MiB of rows across several flushes and compactions, and compares gets, scans
/// and views with a reference map. Then restarts from the flushed state and repeats.
#[test]
fn readers_see_buffered_and_stored_rows_as_one_table() {
    let dir = temp_dir();
    let points = init_dir_with_log(dir.path(), 2_000);
    let mut random = StdRng::seed_from_u64(7);
    let mut models = vec![Model::new()];
    for round in 0..2 {
        let node = Node::start(open(dir.path()).unwrap());
        let tables = &node.tables;
        let applied = usize::try_from(tables.applied_position().id.index.0).unwrap();
        assert!(round == 0 || applied > 0, "something was stored by itself");
        assert!(tables.durable_position().id.index <= tables.applied_position().id.index);
        models.truncate(applied + 1);
        let mut model = models[applied].clone();
        assert_eq!(all_rows(&tables.view()), model, "round {round}, at {applied}");
        let mut views = Vec::new();
        for (step, point) in (1..=1_000).zip(&points[applied + 1..]) {
            commit_random_changes(tables, &mut model, &mut random, *point);
            models.push(model.clone());
            let key = random.random_range(0..4_000u32).to_be_bytes();
            let expected = model.get(&(Table(2), key.to_vec())).cloned();
            assert_eq!(tables.get(Table(2), &key).unwrap(), expected);
            if step % 150 == 0 {
                views.push((tables.view(), model.clone()));
                let narrow: Vec<_> = tables.scan(Table(3), &[0, 0, 1]).map(Result::unwrap).collect();
                let expected = model
                    .iter()
                    .filter(|((table, key), _)| *table == Table(3) && key[2] == 1);
                assert!(
                    narrow
                        .into_iter()
                        .eq(expected.map(|((_, key), value)| (key.clone().into(), value.clone())))
                );
            }
            if step % 400 == 0 {
                drop(views.remove(0));
            }
        }
        for (view, was) in &views {
            assert!(
                all_rows(view) == *was,
                "a view of {} has moved",
                view.applied_position().id.index
            );
        }
        assert!(
            tables.durable_position().id.index > Index(applied as u64),
            "stored by itself"
        );
        drop(views);
        node.close();
    }
}

/// After a crash during a flush, the rows match their applied log position.
#[test]
fn rows_and_applied_position_are_stored_atomically() {
    let (dir, album) = (temp_dir(), temp_dir());
    init_data_dir(dir.path(), &[1]);
    let count = Arc::new(AtomicUsize::new(0));
    let (from, to, taken) = (dir.path().to_owned(), album.path().to_owned(), Arc::clone(&count));
    let faults = Faults::new(move |at| {
        if matches!(at, FailPoint::StateCommit | FailPoint::StateStored) {
            let number = taken.fetch_add(1, Ordering::SeqCst);
            copy_directory(&from, &to.join(number.to_string()));
        }
        Ok(())
    });
    let mut node = Node::open_with_faults(dir.path(), faults);
    for round in 0..5u64 {
        node.append(1, &[b"a", b"b"]).unwrap();
        node.apply_through_index(2 * round + 3);
        node.tables.sync().unwrap();
        assert_eq!(node.tables.durable_position(), node.tables.applied_position());
    }
    node.close();
    let images = count.load(Ordering::SeqCst);
    assert_eq!(images, 10);
    for image in 0..images {
        let node = Node::start(open(&album.path().join(image.to_string())).unwrap());
        let rounds = (image as u64).div_ceil(2);
        let applied = if rounds == 0 { 0 } else { 2 * rounds + 1 };
        assert_eq!(node.recovered.applied, Index(applied), "image {image}");
        assert_eq!(
            node.tables.scan(Table(1), b"").count() as u64,
            applied,
            "image {image}"
        );
        assert!(node.findings.is_empty(), "image {image}: {:?}", node.findings);
        node.close();
    }
}

#[test]
fn failed_flush_is_fatal_and_reported_to_all_callers() {
    let dir = temp_dir();
    init_data_dir(dir.path(), &[1]);
    let mut node = Node::open_with_faults(dir.path(), Faults::fail_nth(FailPoint::StateCommit, 0));
    node.append(1, &[b"a", b"b"]).unwrap();
    node.apply_through_index(2);
    let error = node.tables.sync().unwrap_err().to_string();
    assert!(error.contains("injected at StateCommit"), "{error}");
    assert!(node.tables.sync().is_err());
    let batch = node.tables.batch();
    assert!(batch.commit(node.log_position(3)).is_err());
    assert_eq!(node.tables.durable_position(), LogPosition::default());
    node.close();
    let node = Node::open(dir.path());
    assert_eq!(node.recovered.applied, Index(0), "nothing was stored");
    node.apply_through_index(3);
    node.tables.sync().unwrap();
    node.close();
}

/// Commits `count` MiB while a flush is blocked. The flush is unblocked once `reached` commits have completed and the
/// callback `look` has returned.
fn commit_during_blocked_flush(
    volume: Volume,
    count: u64,
    reached: usize,
    look: impl FnOnce(&Node, &AtomicUsize),
) {
    let dir = temp_dir();
    let gate = Arc::new((Mutex::new(false), Condvar::new()));
    let shut = Arc::clone(&gate);
    let faults = Faults::new(move |at| {
        if at == FailPoint::StateCommit {
            let opened = shut.1.wait_while(shut.0.lock().unwrap(), |open| !*open);
            drop(opened.unwrap());
        }
        Ok(())
    });
    let points = init_dir_with_log(dir.path(), count);
    let options = Options {
        space_probe: Some(Arc::new(move || Ok(volume))),
        ..Options::default()
    };
    let node = Node::start(
        DataDir::open_with_faults(dir.path(), faults)
            .unwrap()
            .start(options)
            .unwrap(),
    );
    let tables = node.tables.clone();
    let committed = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&committed);
    let writing = std::thread::spawn(move || {
        for (index, point) in (1..=count).zip(&points[1..]) {
            let mut batch = tables.batch();
            batch.put(Table(1), &index.to_be_bytes(), vec![1; 1 << 20]);
            batch.commit(*point).unwrap();
            counted.fetch_add(1, Ordering::SeqCst);
        }
    });
    while committed.load(Ordering::SeqCst) < reached {
        std::thread::yield_now();
    }
    look(&node, &committed);
    *gate.0.lock().unwrap() = true;
    gate.1.notify_all();
    writing.join().unwrap();
    node.tables.sync().unwrap();
    assert_eq!(node.tables.scan(Table(1), b"").count() as u64, count);
    node.close();
}

/// On a small volume, 8 MiB are being flushed and 8 MiB more are buffered. Additional commits block, and continue after
/// the flush.
#[test]
fn commits_block_when_flush_falls_behind() {
    let small = Volume {
        free_bytes: 256 << 20,
        total_bytes: 1 << 30,
    };
    commit_during_blocked_flush(small, 40, 16, |node, committed| {
        assert!(committed.load(Ordering::SeqCst) <= 17);
        assert_eq!(
            node.tables.scan(Table(1), b"").count() as u64,
            node.tables.applied_position().id.index.0
        );
    });
}

/// With enough space, commits continue during a slow flush, though more slowly.
#[test]
fn slow_flush_does_not_stop_commits() {
    let large = Volume {
        free_bytes: 1 << 40,
        total_bytes: 1 << 41,
    };
    commit_during_blocked_flush(large, 30, 27, |node, _| {
        assert!(node.tables.applied_position().id.index.0 >= 27);
        assert_eq!(node.tables.durable_position(), LogPosition::default());
    });
}

/// Rows that an earlier version left in fjall's journal never override newer rows, across any number of restarts.
#[test]
fn legacy_journal_rows_do_not_override_newer_rows() {
    let dir = temp_dir();
    let points = init_dir_with_log(dir.path(), 4);
    let value = |path: &Path| {
        let node = Node::start(open(path).unwrap());
        let value = node.tables.get(Table(2), b"k").unwrap();
        let applied = node.tables.applied_position().id.index;
        node.close();
        (value.unwrap(), applied)
    };
    let put = |path: &Path, index: usize, text: &'static str, journaled: bool| {
        let node = Node::start(open(path).unwrap());
        let mut batch = node.tables.batch();
        batch.put(Table(2), b"k", text);
        if journaled {
            batch.commit_journaled(points[index]).unwrap();
        } else {
            batch.commit(points[index]).unwrap();
            node.tables.sync().unwrap();
        }
        assert_eq!(node.tables.get(Table(2), b"k").unwrap().unwrap(), text);
        node.close();
    };
    put(dir.path(), 1, "first", true);
    put(dir.path(), 2, "second", false);
    assert_eq!(value(dir.path()), ("second".into(), Index(2)));
    put(dir.path(), 3, "third", true);
    assert_eq!(value(dir.path()), ("third".into(), Index(3)));
    put(dir.path(), 4, "fourth", false);
    assert_eq!(value(dir.path()), ("fourth".into(), Index(4)));
}

/// Many small sorted runs overwrite and delete rows of each other and of a larger, older level. Compaction must
/// preserve the result.
#[test]
fn compactions_preserve_rows() {
    let dir = temp_dir();
    let points = init_dir_with_log(dir.path(), 200);
    let mut random = StdRng::seed_from_u64(11);
    let mut model = Model::new();
    let mut node = Node::start(open(dir.path()).unwrap());
    let mut batch = node.tables.batch();
    for key in (0..4_000u32).map(u32::to_be_bytes) {
        let value = Bytes::from(vec![1; 2_000]);
        batch.put(Table(2), &key, &value);
        model.insert((Table(2), key.to_vec()), value);
    }
    batch.commit(points[1]).unwrap();
    for (index, point) in points.iter().enumerate().skip(2) {
        node.tables.sync().unwrap();
        commit_random_changes(&node.tables, &mut model, &mut random, *point);
        if index % 25 == 0 {
            node.tables.sync().unwrap();
            node.close();
            node = Node::start(open(dir.path()).unwrap());
            assert!(all_rows(&node.tables.view()) == model, "after run {index}");
        }
    }
    for ((table, key), value) in &model {
        assert_eq!(node.tables.get(*table, key).unwrap().as_ref(), Some(value));
    }
    node.close();
}

/// Large rows make scans expensive: a scan keeps one block of each sorted run in memory, and a block is as large as its
/// largest row.
#[test]
fn sorted_runs_with_large_rows_are_compacted_before_restart() {
    // Two such rows exceed the memory limit of scans, but one does not. With more rows, the result would depend on
    // whether the node becomes idle and compacts some of them early.
    const ROW_BYTES: usize = 17_000_000;
    let dir = temp_dir();
    let points = init_dir_with_log(dir.path(), 2);
    let node = Node::start(open(dir.path()).unwrap());
    for point in &points[1..] {
        let mut batch = node.tables.batch();
        batch.put(
            Table(2),
            b"large",
            incompressible_bytes(point.id.index.0, ROW_BYTES),
        );
        batch.commit(*point).unwrap();
        node.tables.sync().unwrap();
    }
    node.close();
    let tables = open(dir.path()).unwrap().tables;
    assert!(
        tables.size_bytes() < ROW_BYTES as u64 * 3 / 2,
        "{}",
        tables.size_bytes()
    );
    assert!(tables.get(Table(2), b"large").unwrap() == Some(incompressible_bytes(2, ROW_BYTES)));
}
