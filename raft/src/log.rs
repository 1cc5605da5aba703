//! The core's view of the log: its base (the last compacted entry), its terms, and its newest entries.
//!
//! ```text
//!   base          first cached        durable           last
//!    |--- on disk ----|--- on disk and in memory ---|--- in memory, being written ---|
//! ```
//!
//! Terms are stored as runs, with one pair of numbers for each term, so the term of any entry is known without reading
//! the disk. Entries stay in memory until they are durable, and after that up to a limit in bytes. Older ones are read
//! through [`crate::Effects::load`].

use std::collections::VecDeque;

use bytes::Bytes;

use crate::entry::{Entry, EntryKind};
use crate::recovered_state::RecoveredState;
use crate::types::{Checksum, EntryId, Index, LogPosition, Term};

/// The in-memory part of the Raft log: its terms, its last and durable indices, and a cache of the newest
/// entries.
#[derive(Clone, Debug)]
pub(crate) struct Log {
    /// The last compacted entry.
    base: LogPosition,
    /// First index and term of each run of entries with the same term, ascending in both.
    runs: VecDeque<(Index, Term)>,
    /// ID of the last entry; equal to the compaction point if the log is empty.
    last: EntryId,
    /// Checksum of the last entry, from which the next entry's checksum is chained.
    last_checksum: Checksum,
    /// Last index known to be on disk with its current term. durable <= last. It only decreases when the log is
    /// truncated or reset after a snapshot.
    durable: Index,
    /// The newest entries, contiguous up to `last`. Always includes every entry that is not durable yet.
    cache: VecDeque<Entry>,
    /// Total size of the cached entries, by [`Entry::size_bytes`].
    cache_bytes: usize,
    /// Approximate sizes of all parts of the log, for compaction.
    sizes: SizeSamples,
}

impl Log {
    /// Creates the log from the recovered state, all of which is durable. `retained_bytes` is the maximum log size
    /// retained before the restart, and serves as an estimate if the size of the entries is unknown.
    pub(crate) fn new(recovered: &RecoveredState, retained_bytes: usize) -> Log {
        let base = recovered.base;
        let last = recovered.last;
        assert!(
            last.index >= base.id.index,
            "log ends at {} before its compaction point {}",
            last.index,
            base.id.index
        );
        let runs = VecDeque::from(recovered.terms.clone());
        if last.index == base.id.index {
            assert!(last == base.id, "an empty log must end at its compaction point");
            assert!(runs.is_empty(), "an empty log must not list any entry terms");
        } else {
            assert!(
                runs.front().is_some_and(|run| run.0 == base.id.index.next()),
                "the log's index-to-term map must start right after the compaction point"
            );
            assert!(
                runs.back().is_some_and(|run| run.1 == last.term),
                "the log's index-to-term map must end with the term of the last entry"
            );
        }
        assert!(
            runs.iter().is_sorted_by(|a, b| a.0 < b.0 && a.1 < b.1),
            "runs must ascend"
        );
        let mut sizes = SizeSamples::new(base.id.index, retained_bytes);
        for (index, bytes) in &recovered.sizes {
            sizes.add_recovered_entries(*index, *bytes);
        }
        sizes.add_recovered_entries(last.index, retained_bytes as u64);
        Log {
            base,
            runs,
            last,
            last_checksum: recovered.last_checksum,
            durable: last.index,
            cache: VecDeque::new(),
            cache_bytes: 0,
            sizes,
        }
    }

    pub(crate) fn compaction_point(&self) -> LogPosition {
        self.base
    }

    pub(crate) fn last(&self) -> EntryId {
        self.last
    }

    pub(crate) fn durable_index(&self) -> Index {
        self.durable
    }

    /// Index of the first cached entry, or the last index plus one if the cache is empty.
    pub(crate) fn first_cached_index(&self) -> Index {
        self.cache.front().map_or(self.last.index.next(), Entry::index)
    }

    /// Term of the entry at `index`. Known for the last compacted entry and all later entries.
    pub(crate) fn term(&self, index: Index) -> Option<Term> {
        if index > self.last.index || index < self.base.id.index {
            return None;
        }
        if index == self.base.id.index {
            return Some(self.base.id.term);
        }
        // Most lookups are for entries of the latest term.
        if let Some((first, term)) = self.runs.back()
            && *first <= index
        {
            return Some(*term);
        }
        let after = self.runs.partition_point(|(first, _)| *first <= index);
        assert!(after > 0, "no term is recorded for log index {index}");
        Some(self.runs[after - 1].1)
    }

    /// Returns whether the log contains this entry, or was compacted exactly up to it.
    pub(crate) fn contains_entry(&self, id: EntryId) -> bool {
        self.term(id.index) == Some(id.term)
    }

    /// The last entry at or before `asked.index` whose term is not higher than `asked.term`, but not before the
    /// compaction point. This is the last point at which this log can match a log that contains `asked`. It lets the
    /// leader skip entire terms when backtracking (Raft paper §5.3, end).
    pub(crate) fn last_possible_match(&self, asked: EntryId) -> EntryId {
        let mut index = asked.index.min(self.last.index);
        for (first, term) in self.runs.iter().rev() {
            if *first > index {
                continue;
            }
            if *term <= asked.term {
                return EntryId { term: *term, index };
            }
            index = first.prev();
        }
        self.base.id
    }

    /// Creates the entry that follows the last log entry, without appending it.
    pub(crate) fn create_next_entry(&self, term: Term, kind: EntryKind, payload: Bytes) -> Entry {
        Entry::with_checksum(
            EntryId {
                term,
                index: self.last.index.next(),
            },
            kind,
            payload,
            self.last_checksum,
        )
    }

    pub(crate) fn append(&mut self, entry: Entry) {
        assert!(
            entry.index() == self.last.index.next(),
            "gap: last {} next {}",
            self.last.index,
            entry.index()
        );
        assert!(
            entry.term() >= self.last.term,
            "term {} after {}",
            entry.term(),
            self.last.term
        );
        assert!(
            entry.previous == self.last_checksum,
            "entry {} does not continue the checksum chain",
            entry.index()
        );
        if entry.term() > self.last.term || self.runs.is_empty() {
            self.runs.push_back((entry.index(), entry.term()));
        }
        self.last = entry.id;
        self.last_checksum = entry.checksum;
        self.cache_bytes += entry.size_bytes();
        self.sizes.push(entry.index(), entry.size_bytes());
        self.cache.push_back(entry);
    }

    /// Removes the entry at `from` and all later entries. `previous` is the checksum of the entry before `from`, as
    /// stated by the replacing entry. It is verified if that checksum is known locally.
    pub(crate) fn truncate_from(&mut self, from: Index, previous: Checksum) {
        assert!(
            from > self.base.id.index,
            "log truncation at index {from} reaches the compaction point {}",
            self.base.id.index
        );
        assert!(
            from <= self.last.index,
            "truncation index {from} is beyond the end of the log"
        );
        let kept = from.prev();
        let term = self
            .term(kept)
            .expect("the entry before the truncation point must be in the log");
        if let Some(known) = self.checksum(kept) {
            assert!(
                known == previous,
                "checksum mismatch in the entry before log truncation index {from}"
            );
        }
        while let Some(entry) = self.cache.back() {
            if entry.index() < from {
                break;
            }
            self.cache_bytes -= entry.size_bytes();
            self.cache.pop_back();
        }
        while self.runs.back().is_some_and(|(first, _)| *first >= from) {
            self.runs.pop_back();
        }
        self.last = EntryId { term, index: kept };
        self.last_checksum = previous;
        self.durable = self.durable.min(kept);
        self.sizes.truncate_from(from);
    }

    /// Resets the log to start after a snapshot. `durable` is the last index that still counts as durable until the
    /// reset is on disk.
    pub(crate) fn reset(&mut self, base: LogPosition, durable: Index) {
        self.base = base;
        self.last = base.id;
        self.last_checksum = base.checksum;
        self.runs.clear();
        self.cache.clear();
        self.cache_bytes = 0;
        self.durable = durable.min(base.id.index);
        self.sizes.reset(base.id.index);
    }

    /// Records that all entries up to `index` are on disk with their current terms.
    pub(crate) fn mark_durable(&mut self, index: Index) {
        assert!(
            index <= self.last.index,
            "entries up to {index} were reported as persisted, but the log ends at {}",
            self.last.index
        );
        self.durable = self.durable.max(index);
    }

    /// Removes all entries up to `base`, which must be on disk.
    pub(crate) fn compact_to(&mut self, base: LogPosition) {
        let index = base.id.index;
        assert!(
            index > self.base.id.index,
            "compaction to {index} from {}",
            self.base.id.index
        );
        assert!(
            index <= self.durable,
            "compaction to {index} is beyond the last persisted index {}",
            self.durable
        );
        assert!(
            self.contains_entry(base.id),
            "cannot compact up to an entry that is not in the log"
        );
        while self.cache.front().is_some_and(|entry| entry.index() <= index) {
            self.pop_oldest();
        }
        while self.runs.get(1).is_some_and(|(first, _)| *first <= index.next()) {
            self.runs.pop_front();
        }
        match self.runs.front_mut() {
            Some(_) if index == self.last.index => self.runs.clear(),
            Some(run) => run.0 = run.0.max(index.next()),
            None => {}
        }
        self.base = base;
        self.sizes.compact_to(index);
    }

    /// Index up to which to compact so that about `retained_bytes` remain before `limit`.
    pub(crate) fn compaction_index(&self, limit: Index, retained_bytes: usize) -> Index {
        self.sizes
            .compaction_index(limit.min(self.last.index), self.last.index, retained_bytes)
            .max(self.base.id.index)
    }

    /// Returns the approximate index up to which the log can be compacted so that `bytes` bytes remain.
    pub(crate) fn index_retaining_bytes(&self, bytes: u64) -> Index {
        let bytes = usize::try_from(bytes).unwrap_or(usize::MAX);
        self.sizes
            .compaction_index(self.last.index, self.last.index, bytes)
    }

    /// Evicts the oldest durable entries until the cache size is at most `cache_bytes_max`.
    pub(crate) fn evict(&mut self, cache_bytes_max: usize) {
        while self.cache_bytes > cache_bytes_max
            && self
                .cache
                .front()
                .is_some_and(|entry| entry.index() <= self.durable)
        {
            self.pop_oldest();
        }
    }

    /// Evicts durable entries up to `index` from the cache.
    pub(crate) fn evict_through_index(&mut self, index: Index) {
        let end = index.min(self.durable);
        while self.cache.front().is_some_and(|entry| entry.index() <= end) {
            self.pop_oldest();
        }
    }

    /// The entry at `index`, if it is in memory.
    pub(crate) fn cached_entry(&self, index: Index) -> Option<&Entry> {
        let first = self.cache.front()?.index();
        let offset = usize::try_from(index.0.checked_sub(first.0)?).ok()?;
        self.cache.get(offset)
    }

    /// Returns cached entries in `from..end`, up to `bytes_max` but at least one. Returns `None` if the entry at `from`
    /// is not in memory.
    pub(crate) fn cached_entries(&self, from: Index, end: Index, bytes_max: usize) -> Option<Vec<Entry>> {
        let first = self.cache.front()?.index();
        let start = usize::try_from(from.0.checked_sub(first.0)?).ok()?;
        let count = usize::try_from(end.0.saturating_sub(from.0)).ok()?;
        let mut bytes = 0;
        let mut entries = Vec::new();
        for entry in self.cache.range(start.min(self.cache.len())..).take(count) {
            bytes += entry.size_bytes();
            if bytes > bytes_max && !entries.is_empty() {
                break;
            }
            entries.push(entry.clone());
        }
        Some(entries)
    }

    /// Checksum of the entry at `index`, if it is known without reading the disk.
    pub(crate) fn checksum(&self, index: Index) -> Option<Checksum> {
        if index == self.last.index {
            return Some(self.last_checksum);
        }
        if index == self.base.id.index {
            return Some(self.base.checksum);
        }
        if let Some(entry) = self.cached_entry(index) {
            return Some(entry.checksum);
        }
        // The oldest cached entry also stores the checksum of its predecessor.
        self.cached_entry(index.next()).map(|entry| entry.previous)
    }

    fn pop_oldest(&mut self) {
        if let Some(entry) = self.cache.pop_front() {
            self.cache_bytes -= entry.size_bytes();
        }
    }
}

/// Number of samples of the cumulative log size per `retained_bytes`. Sizes in between are interpolated, so a
/// compaction is accurate to about 1% of `retained_bytes`.
const SIZE_SAMPLES_PER_WINDOW: u64 = 128;

/// Approximate size of the log up to each index.
#[derive(Clone, Debug)]
struct SizeSamples {
    /// Samples of a log index and the cumulative size up to that index, in ascending order. Never empty.
    marks: VecDeque<(Index, u64)>,
    /// Cumulative size of the log up to its last entry.
    total: u64,
    /// Number of log bytes between two samples of the cumulative log size.
    step: u64,
}

impl SizeSamples {
    fn new(base: Index, retained_bytes: usize) -> SizeSamples {
        let step = (retained_bytes as u64 / SIZE_SAMPLES_PER_WINDOW).max(1);
        SizeSamples {
            marks: VecDeque::from([(base, 0)]),
            total: 0,
            step,
        }
    }

    /// Records the size of the recovered entries, which total `bytes` bytes up to index `last`.
    fn add_recovered_entries(&mut self, last: Index, bytes: u64) {
        if self.marks.back().is_some_and(|mark| mark.0 < last) {
            self.total = self.total.max(bytes);
            self.marks.push_back((last, self.total));
        }
    }

    fn push(&mut self, index: Index, bytes: usize) {
        self.total += bytes as u64;
        if self
            .marks
            .back()
            .is_none_or(|mark| self.total - mark.1 >= self.step)
        {
            self.marks.push_back((index, self.total));
        }
    }

    fn truncate_from(&mut self, from: Index) {
        while self.marks.len() > 1 && self.marks.back().is_some_and(|mark| mark.0 >= from) {
            self.marks.pop_back();
        }
        // The bytes between the last sample and the truncation point are no longer counted. The error is less
        // than one sampling interval.
        self.total = self.marks.back().map_or(0, |mark| mark.1);
    }

    fn compact_to(&mut self, index: Index) {
        while self.marks.get(1).is_some_and(|mark| mark.0 <= index) {
            self.marks.pop_front();
        }
    }

    fn reset(&mut self, base: Index) {
        self.total = 0;
        self.marks = VecDeque::from([(base, 0)]);
    }

    fn compaction_index(&self, limit: Index, last: Index, retained_bytes: usize) -> Index {
        if retained_bytes == 0 {
            return limit;
        }
        let end = (last, self.total);
        let after = self.marks.partition_point(|mark| mark.0 <= limit);
        let left = self
            .marks
            .get(after.wrapping_sub(1))
            .copied()
            .unwrap_or((limit, 0));
        let right = self.marks.get(after).copied().unwrap_or(end);
        let at_limit = interpolate(limit.0, (left.0.0, left.1), (right.0.0, right.1));
        let Some(target) = at_limit.checked_sub(retained_bytes as u64) else {
            return Index(0);
        };
        let after = self.marks.partition_point(|mark| mark.1 <= target);
        if after == 0 {
            return Index(0);
        }
        let left = self.marks[after - 1];
        let right = self.marks.get(after).copied().unwrap_or(end);
        Index(interpolate(target, (left.1, left.0.0), (right.1, right.0.0))).min(limit)
    }
}

/// Linear interpolation between two points. Returns the y value of `left` if both points have the same x.
fn interpolate(x: u64, left: (u64, u64), right: (u64, u64)) -> u64 {
    if right.0 <= left.0 || x <= left.0 {
        return left.1;
    }
    let rise =
        u128::from(right.1.saturating_sub(left.1)) * u128::from(x - left.0) / u128::from(right.0 - left.0);
    left.1 + u64::try_from(rise).unwrap_or(0)
}

#[cfg(test)]
mod tests;
