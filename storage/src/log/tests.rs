//! Tests of the log in fjall: its memory use, and its content across compactions and reopening.

use std::collections::BTreeMap;

use raft::EntryKind;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::layout::Paths;

impl Wal {
    fn read<T>(&self, read: impl FnOnce(&Keyspaces) -> T) -> T {
        self.with_keyspaces(|open| Ok(read(open))).unwrap()
    }
}

/// The worker is blocked in its first flush while 64 MiB are written. The writer must stop, and continue after the
/// flush.
#[test]
fn memtables_are_bounded_while_flushes_stall() {
    use fjall::AbstractTree;
    let dir = tempfile::tempdir().unwrap();
    let wal = open(dir.path());
    let keyspace = wal.read(|open| open.log.keyspace.clone());
    let flushes = keyspace.tree.get_flush_lock();
    let writing = std::thread::spawn({
        let wal = wal.clone();
        move || write_and_measure_memtables(&wal, 64)
    });
    while !writing.is_finished() && wal.read(|open| open.log.sealed_memtables()) <= SEALED_MEMTABLES_MAX {
        std::thread::yield_now();
    }
    drop(flushes);
    let (active_max, sealed_max) = writing.join().unwrap();
    assert!(
        active_max <= MEMTABLE_BYTES + (2 << 20),
        "{active_max} bytes in one"
    );
    assert!(sealed_max <= SEALED_MEMTABLES_MAX + 1, "{sealed_max} memtables");
}

/// The hard state keyspace gets a record with every batch, so no fjall journal file can be deleted before its memtable
/// is flushed as well.
#[test]
fn idle_flush_frees_memtables_and_sealed_journals() {
    let dir = tempfile::tempdir().unwrap();
    let wal = open(dir.path());
    // The first flush after 64 MB seals a fjall journal file.
    write_and_measure_memtables(&wal, 80);
    while wal.read(|open| open.db.journal_count() > 1 || open.log.memtable_bytes() > 0) {
        wal.check_not_poisoned().unwrap();
        wal.flush_when_idle().unwrap();
        std::thread::yield_now();
    }
    assert!(wal.entry(Index(1)).unwrap().is_some());
    assert!(wal.entry(Index(80)).unwrap().is_some());
}

#[test]
fn log_without_worker_writes_no_table() {
    let dir = tempfile::tempdir().unwrap();
    let wal = open(dir.path());
    wal.reopen(false, &Faults::default()).unwrap();
    write_and_measure_memtables(&wal, 20);
    wal.flush_when_idle().unwrap();
    assert!(!crate::data_dir::has_tables(&wal.dir).unwrap());
    wal.reopen(true, &Faults::default()).unwrap();
    assert_eq!(
        wal.scan_and_verify_entries(LogPosition::default(), Index(20))
            .last
            .id
            .index,
        Index(20)
    );
}

/// Writes batches of one 1 MiB entry each. Returns the size of the largest memtable and the peak number of sealed
/// memtables.
fn write_and_measure_memtables(wal: &Wal, batches: u64) -> (u64, usize) {
    let (mut seen, mut previous) = ((0, 0), Checksum(0));
    for index in 1..=batches {
        let id = log_position(index, 1, 0).id;
        let entry = Entry::with_checksum(id, EntryKind::Command, vec![7; 1 << 20].into(), previous);
        previous = entry.checksum;
        let change = WalChange {
            entries: vec![entry],
            hard: Some(HardStateRecord::default()),
            ..WalChange::default()
        };
        wal.commit(&change).unwrap();
        seen.0 = seen.0.max(wal.read(|open| open.log.memtable_bytes()));
        seen.1 = seen.1.max(wal.read(|open| open.log.sealed_memtables()));
    }
    seen
}

/// A log and a reference model of its expected content.
struct Model {
    wal: Wal,
    entries: BTreeMap<u64, Entry>,
    last: Checksum,
}

impl Model {
    fn append(&mut self, rng: &mut StdRng) {
        let index = self.entries.last_key_value().map_or(1, |(last, _)| last + 1);
        let id = EntryId {
            term: Term(1),
            index: Index(index),
        };
        let payload = vec![rng.random(); rng.random_range(1_000..3 << 20)];
        let entry = Entry::with_checksum(id, EntryKind::Command, payload.into(), self.last);
        self.last = entry.checksum;
        self.entries.insert(index, entry.clone());
        let entries = vec![entry];
        self.wal
            .commit(&WalChange {
                entries,
                ..WalChange::default()
            })
            .unwrap();
    }

    /// Deletes the newest entries, as a follower does when they conflict with the leader's.
    fn truncate(&mut self, rng: &mut StdRng) {
        let (first, last) = (
            *self.entries.keys().next().unwrap(),
            *self.entries.keys().last().unwrap(),
        );
        let from = last.saturating_sub(rng.random_range(0..20)).max(first + 1);
        let removed: Vec<u64> = self.entries.split_off(&from).into_keys().collect();
        self.last = self.entries[&(from - 1)].checksum;
        self.wal
            .commit(&WalChange {
                removed,
                ..WalChange::default()
            })
            .unwrap();
    }

    fn compact(&mut self, rng: &mut StdRng) {
        let (first, last) = (
            *self.entries.keys().next().unwrap(),
            *self.entries.keys().last().unwrap(),
        );
        let from = rng.random_range(first..=last);
        self.entries = self.entries.split_off(&from);
        self.wal.drop_compacted_tables(Index(from)).unwrap();
    }

    fn check(&self, seed: u64) {
        for (index, entry) in &self.entries {
            let found = self.wal.entry(Index(*index)).unwrap();
            assert_eq!(found.as_ref(), Some(entry), "seed {seed}, entry {index}");
        }
        let last = *self.entries.keys().last().unwrap();
        let above = self.wal.indices_after_index(Index(last)).unwrap();
        assert!(above.is_empty(), "seed {seed}: {above:?} were deleted");
    }
}

fn open(dir: &Path) -> Wal {
    let root = dir.to_owned();
    let lock = DataDirLock::acquire(&Paths { root }).unwrap();
    Wal::open(&dir.join("wal"), &Arc::new(lock), true).unwrap()
}

/// Entries are appended, truncated at the end, and compacted at the front. Each time the log is reopened, including
/// data that is only in its fjall journal files, it contains exactly the expected entries.
#[test]
fn reopened_log_keeps_all_uncompacted_entries() {
    for seed in 0..4 {
        let (dir, mut rng) = (tempfile::tempdir().unwrap(), StdRng::seed_from_u64(seed));
        let (wal, entries) = (open(dir.path()), BTreeMap::new());
        let mut model = Model {
            wal,
            entries,
            last: Checksum(0),
        };
        for _ in 0..60 {
            model.append(&mut rng);
            match rng.random_range(0..20) {
                0 => model.truncate(&mut rng),
                1..=5 => model.compact(&mut rng),
                6 => model.wal.flush_when_idle().unwrap(),
                7 => {
                    drop(model.wal);
                    model.wal = open(dir.path());
                    model.check(seed);
                }
                8 => model.wal.reopen(rng.random(), &Faults::default()).unwrap(),
                _ => {}
            }
        }
        model.check(seed);
    }
}
