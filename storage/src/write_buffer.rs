//! The write buffer: applied rows that are not stored in fjall yet.
//!
//! A single owner writes commits to a write buffer until the buffer is sealed. After that it is read-only, and it is
//! dropped once its rows are stored. Rows are only appended, and their values stay in the allocation of their commit.
//! So a view is just the number of rows that existed when it was opened. Of several rows with the same key, only the
//! newest is stored.

#![expect(
    clippy::indexing_slicing,
    reason = "indices and ranges are created in this module, never read from disk, and rows are never removed"
)]

use std::collections::{BTreeSet, HashMap};
use std::hash::BuildHasher;
use std::ops::Bound;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use bytes::Bytes;
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;

use crate::commit_rows::{RowChanges, RowRanges};
use crate::seeded_hash::RandomSeedHashBuilder;

/// Approximate memory for a row besides its key and value.
const ROW_OVERHEAD_BYTES: usize = size_of::<Row>() + 2 * size_of::<usize>();

/// Bytes added to the buffer size for each commit, so that even commits without rows eventually trigger a flush. The
/// log is retained until then.
const COMMIT_OVERHEAD_BYTES: usize = 64;

/// Overwritten rows are not stored, but stay in memory. Including them, a write buffer may use this multiple of its
/// nominal size.
const MEMORY_LIMIT_FACTOR: usize = 2;

/// Sentinel row count that means all rows.
const ALL_ROWS: usize = usize::MAX;

/// A key and its new value; `None` for a removed row.
pub(crate) type RowChange = (Bytes, Option<Bytes>);

/// A range of complete keys from `start` (inclusive) to `end` (exclusive). If there is an end, all keys are in the
/// table of `start`.
#[derive(Clone, Debug)]
pub(crate) struct KeyRange {
    pub(crate) start: Bytes,
    pub(crate) end: Option<Bytes>,
}

/// A write buffer with the rows of consecutive commits.
#[derive(Debug, Default)]
pub(crate) struct WriteBuffer {
    rows: RwLock<Rows>,
}

#[derive(Debug, Default)]
struct Rows {
    /// Rows in write order. Rows refer to each other by their index here.
    rows: Vec<Row>,
    /// The bytes of all distinct keys, concatenated.
    keys: Vec<u8>,
    /// One buffer per commit, which holds the values of the commit's rows.
    values: Vec<Bytes>,
    /// Index in `rows` of the newest row for each key. A hash table suffices, because nearly all rows are only written
    /// and looked up, not scanned.
    newest: HashTable<usize>,
    hasher: RandomSeedHashBuilder,
    /// Sorted keys of the tables that were scanned. Maintained starting with the first scan of a table.
    ordered: HashMap<u8, BTreeSet<Bytes>>,
    /// Total size of the live rows (the newest row for each key).
    bytes: usize,
    /// Size of the overwritten rows.
    replaced_bytes: usize,
}

#[derive(Clone, Debug)]
struct Row {
    ranges: RowRanges,
    /// Index of the commit whose buffer contains the value.
    commit: usize,
    /// Index of the row that this one has replaced; [`ALL_ROWS`] for none.
    older: usize,
    /// Index of the row that has replaced this one; [`ALL_ROWS`] for none.
    newer: usize,
}

impl Row {
    fn key<'a>(&self, keys: &'a [u8]) -> &'a [u8] {
        &keys[self.ranges.key.clone()]
    }

    fn value(&self, values: &[Bytes]) -> Option<Bytes> {
        let place = self.ranges.value.clone()?;
        Some(values[self.commit].slice(place))
    }
}

impl Rows {
    /// Appends a row whose value is in the value buffer of the newest commit.
    fn push(&mut self, key: &[u8], mut ranges: RowRanges) {
        let Rows {
            rows, keys, hasher, ..
        } = self;
        let number = rows.len();
        let entry = self.newest.entry(
            hasher.hash_one(key),
            |known| rows[*known].key(keys) == key,
            |known| hasher.hash_one(rows[*known].key(keys)),
        );
        self.bytes += ranges.value_bytes();
        let older = match entry {
            Entry::Occupied(mut slot) => {
                let older = std::mem::replace(slot.get_mut(), number);
                let replaced = &mut rows[older];
                replaced.newer = number;
                ranges.key = replaced.ranges.key.clone();
                self.bytes -= replaced.ranges.value_bytes();
                self.replaced_bytes += replaced.ranges.value_bytes() + ROW_OVERHEAD_BYTES;
                older
            }
            Entry::Vacant(slot) => {
                slot.insert(number);
                ranges.key = keys.len()..keys.len() + key.len();
                keys.extend_from_slice(key);
                self.bytes += key.len() + ROW_OVERHEAD_BYTES;
                if let Some(ordered) = key.first().and_then(|table| self.ordered.get_mut(table)) {
                    ordered.insert(Bytes::copy_from_slice(key));
                }
                ALL_ROWS
            }
        };
        rows.push(Row {
            ranges,
            commit: self.values.len() - 1,
            older,
            newer: ALL_ROWS,
        });
    }

    /// Returns the latest change to a key among the first `count` rows.
    fn get(&self, key: &[u8], count: usize) -> Option<Option<Bytes>> {
        let has_key = |known: &usize| self.rows[*known].key(&self.keys) == key;
        let mut number = *self.newest.find(self.hasher.hash_one(key), has_key)?;
        while number >= count {
            number = self.rows.get(number)?.older;
        }
        Some(self.rows[number].value(&self.values))
    }

    /// The changes within a key range of a scanned table, among the first `count` rows.
    fn changes_in_range(
        &self,
        keys: &BTreeSet<Bytes>,
        start: &[u8],
        end: &[u8],
        count: usize,
    ) -> Vec<RowChange> {
        keys.range::<[u8], _>((Bound::Included(start), Bound::Unbounded))
            .take_while(|key| key.as_ref() < end)
            .filter_map(|key| Some((key.clone(), self.get(key, count)?)))
            .collect()
    }
}

impl WriteBuffer {
    /// Creates an empty write buffer with capacity for as many rows as this one has, because the next one usually gets
    /// about as many.
    pub(crate) fn empty_with_same_capacity(&self) -> WriteBuffer {
        let full = self.read();
        let with_spare = |len: usize| len + len / 8;
        WriteBuffer {
            rows: RwLock::new(Rows {
                rows: Vec::with_capacity(with_spare(full.rows.len())),
                keys: Vec::with_capacity(with_spare(full.keys.len())),
                newest: HashTable::with_capacity(with_spare(full.newest.len())),
                ..Rows::default()
            }),
        }
    }

    /// Writes the rows of a commit. If several have the same key, the last one wins.
    ///
    /// Returns the fill level of the write buffer: its size, or a fraction of its memory use if that is larger.
    pub(crate) fn put(&self, mut changes: RowChanges) -> usize {
        // Shrinking copies the values, so it is not worth a small saving.
        if changes.values.capacity() > changes.values.len() + changes.values.len() / 4 {
            changes.values.shrink_to_fit();
        }
        let mut rows = self.write();
        rows.values.push(changes.values.into());
        for places in changes.rows {
            rows.push(&changes.keys[places.key.clone()], places);
        }
        rows.bytes += COMMIT_OVERHEAD_BYTES;
        rows.bytes
            .max((rows.bytes + rows.replaced_bytes) / MEMORY_LIMIT_FACTOR)
    }

    /// Total size of the rows that would be stored, including their overhead in memory.
    pub(crate) fn bytes(&self) -> usize {
        self.read().bytes
    }

    /// Returns the buffered change to a key: `None` for no change, `Some(None)` for a removed row.
    pub(crate) fn get(&self, key: &[u8]) -> Option<Option<Bytes>> {
        self.read().get(key, ALL_ROWS)
    }

    /// Returns the buffered changes in a key range, in key order.
    pub(crate) fn changes_in_range(&self, range: &KeyRange) -> Vec<RowChange> {
        self.visible_changes_in_range(range, ALL_ROWS)
    }

    /// Returns up to `max` random keys, and the total number of keys.
    pub(crate) fn sample_keys(&self, max: usize) -> (Vec<Bytes>, usize) {
        let rows = self.read();
        let key = |number: &usize| Bytes::copy_from_slice(rows.rows[*number].key(&rows.keys));
        // The hash function is randomly seeded, so the iteration order is independent of the keys.
        (rows.newest.iter().take(max).map(key).collect(), rows.newest.len())
    }

    /// Returns all buffered changes in key order.
    pub(crate) fn all_changes(&self) -> impl Iterator<Item = RowChange> + use<> {
        self.all_visible_changes(ALL_ROWS)
    }

    fn visible_changes_in_range(&self, KeyRange { start, end }: &KeyRange, count: usize) -> Vec<RowChange> {
        let (Some(&table), Some(end)) = (start.first(), end) else {
            return self
                .all_visible_changes(count)
                .filter(|(key, _)| key >= start)
                .collect();
        };
        let rows = self.read();
        if let Some(keys) = rows.ordered.get(&table) {
            return rows.changes_in_range(keys, start, end, count);
        }
        drop(rows);
        let mut rows = self.write();
        let newest = rows.rows.iter().filter(|row| row.newer == ALL_ROWS);
        let of_table = newest
            .map(|row| row.key(&rows.keys))
            .filter(|key| key[0] == table);
        let keys: BTreeSet<Bytes> = of_table.map(Bytes::copy_from_slice).collect();
        let found = rows.changes_in_range(&keys, start, end, count);
        rows.ordered.insert(table, keys);
        found
    }

    fn all_visible_changes(&self, count: usize) -> impl Iterator<Item = RowChange> + use<> {
        let rows = self.read();
        let (keys, values) = (Bytes::copy_from_slice(&rows.keys), rows.values.clone());
        let mut visible = Vec::with_capacity(rows.newest.len());
        visible.extend(
            rows.rows
                .iter()
                .take(count)
                .filter(|row| row.newer >= count)
                .cloned(),
        );
        drop(rows);
        let mut tables = vec![Vec::new(); usize::from(u8::MAX) + 1];
        for (index, row) in visible.iter().enumerate() {
            let key = row.key(&keys);
            tables[usize::from(key[0])].push((key, index));
        }
        // Sort each table separately, because that is very fast for tables that are written in key order.
        let mut order = Vec::with_capacity(visible.len());
        for mut table in tables {
            table.sort_unstable_by_key(|(key, _)| *key);
            order.extend(table.iter().map(|(_, index)| *index));
        }
        order.into_iter().map(move |index| {
            let row = &visible[index];
            (keys.slice(row.ranges.key.clone()), row.value(&values))
        })
    }

    /// A view of the rows that exist now.
    pub(crate) fn view(self: &Arc<Self>) -> WriteBufferView {
        let rows = self.read();
        WriteBufferView {
            buffer: Arc::clone(self),
            count: rows.rows.len(),
            bytes: rows.bytes,
        }
    }

    fn read(&self) -> RwLockReadGuard<'_, Rows> {
        self.rows.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Rows> {
        self.rows.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A view of a write buffer as of one commit.
#[derive(Debug)]
pub(crate) struct WriteBufferView {
    buffer: Arc<WriteBuffer>,
    /// Number of rows that are visible in the view.
    count: usize,
    bytes: usize,
}

impl WriteBufferView {
    /// Like [`WriteBuffer::get`], but only sees the rows in this view.
    pub(crate) fn get(&self, key: &[u8]) -> Option<Option<Bytes>> {
        self.buffer.read().get(key, self.count)
    }

    /// Size of the write buffer; see [`WriteBuffer::bytes`].
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Like [`WriteBuffer::changes_in_range`], but only sees the rows in this view.
    pub(crate) fn changes_in_range(&self, range: &KeyRange) -> Vec<RowChange> {
        self.buffer.visible_changes_in_range(range, self.count)
    }
}

/// Merges two ascending lists of changes. For a key in both, `newer` wins.
pub(crate) fn merge_changes(newer: Vec<RowChange>, older: Vec<RowChange>) -> Vec<RowChange> {
    if older.is_empty() {
        return newer;
    }
    let mut changes = newer;
    changes.extend(older);
    // The sort is stable, so for equal keys the newer change comes first and is kept.
    changes.sort_by(|a, b| a.0.cmp(&b.0));
    changes.dedup_by(|later, kept| later.0 == kept.0);
    changes
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn key(table: u8, number: u8) -> Bytes {
        Bytes::copy_from_slice(&[table, number])
    }

    fn range(start: u8, end: Option<u8>) -> KeyRange {
        KeyRange {
            start: vec![start].into(),
            end: end.map(|end| vec![end].into()),
        }
    }

    /// After random changes, views, scans and lookups match a reference map at each point in time.
    #[test]
    fn random_histories_match_map_model() {
        for seed in 0..200u64 {
            let mut random = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
            let mut next = |below: u64| {
                random ^= random << 13;
                random ^= random >> 7;
                random ^= random << 17;
                random % below
            };
            let gather = Arc::new(WriteBuffer::default());
            let mut model: BTreeMap<Bytes, Option<Bytes>> = BTreeMap::new();
            let mut views: Vec<(WriteBufferView, BTreeMap<Bytes, Option<Bytes>>)> = Vec::new();
            for commit in 1..60u64 {
                let mut changes = RowChanges::default();
                for _ in 0..next(6) {
                    let key = key(1 + next(2) as u8, next(12) as u8);
                    let value = (next(4) > 0).then(|| Bytes::from(vec![next(256) as u8; next(9) as usize]));
                    match &value {
                        Some(value) => changes.put(key[0], &key[1..], |out| out.extend_from_slice(value)),
                        None => changes.delete(key[0], &key[1..]),
                    }
                    model.insert(key, value);
                }
                gather.put(changes);
                match next(6) {
                    0 => views.push((gather.view(), model.clone())),
                    1 if !views.is_empty() => drop(views.remove(next(views.len() as u64) as usize)),
                    _ => {}
                }
                for (view, was) in &views {
                    let all: Vec<_> = was.clone().into_iter().collect();
                    assert_eq!(
                        view.changes_in_range(&range(1, None)),
                        all,
                        "seed {seed}, commit {commit}"
                    );
                    let table: Vec<_> = all.into_iter().filter(|(key, _)| key[0] == 2).collect();
                    assert_eq!(
                        view.changes_in_range(&range(2, Some(3))),
                        table,
                        "seed {seed}, commit {commit}"
                    );
                    let probe = key(1, next(12) as u8);
                    assert_eq!(view.get(&probe), was.get(&probe).cloned(), "seed {seed}");
                }
            }
            assert!(gather.all_changes().eq(model), "seed {seed}");
        }
    }

    #[test]
    fn overwritten_rows_are_stored_once_but_count_towards_memory() {
        let gather = WriteBuffer::default();
        let mut filled = 0;
        for _ in 0..1_000 {
            let mut changes = RowChanges::default();
            changes.put(1, b"k", |out| out.extend([7; 1_000]));
            filled = gather.put(changes);
        }
        assert!(gather.bytes() < 2_000 + 1_000 * COMMIT_OVERHEAD_BYTES);
        assert_eq!(gather.all_changes().count(), 1);
        assert!(filled >= 1_000 * 1_000 / MEMORY_LIMIT_FACTOR, "{filled}");
    }

    #[test]
    fn newer_write_buffer_wins() {
        let newer = vec![(key(1, 1), None), (key(1, 3), Some(Bytes::from("n")))];
        let older = vec![
            (key(1, 1), Some(Bytes::from("o"))),
            (key(1, 2), Some(Bytes::from("o"))),
        ];
        let expected = vec![
            (key(1, 1), None),
            (key(1, 2), Some(Bytes::from("o"))),
            (key(1, 3), Some(Bytes::from("n"))),
        ];
        assert_eq!(merge_changes(newer, older), expected);
    }
}
