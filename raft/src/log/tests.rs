//! Compares the log with a plain vector under random operations. Failures print the seed.

use bytes::Bytes;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use super::Log;
use crate::entry::{Entry, EntryKind};
use crate::recovered_state::RecoveredState;
use crate::types::{EntryId, Index, LogPosition, Term};
use crate::writes::WriteTracker;

/// A minimal reference model of the log.
struct Model {
    base: LogPosition,
    entries: Vec<Entry>,
    durable: Index,
}

impl Model {
    fn last(&self) -> EntryId {
        self.entries.last().map_or(self.base.id, |entry| entry.id)
    }

    fn get(&self, index: Index) -> Option<&Entry> {
        self.entries
            .get(index.0.checked_sub(self.base.id.index.0 + 1)? as usize)
    }

    fn term(&self, index: Index) -> Option<Term> {
        if index == self.base.id.index {
            Some(self.base.id.term)
        } else {
            self.get(index).map(Entry::term)
        }
    }

    fn last_possible_match(&self, asked: EntryId) -> EntryId {
        let all = self.entries.iter().rev();
        all.map(|entry| entry.id)
            .find(|id| id.index <= asked.index && id.term <= asked.term)
            .unwrap_or(self.base.id)
    }
}

fn random_below(rng: &mut ChaCha8Rng, end: u64) -> u64 {
    rng.next_u64() % end.max(1)
}

fn assert_log_matches_model(log: &Log, model: &Model, rng: &mut ChaCha8Rng) {
    assert_eq!(log.compaction_point(), model.base);
    assert_eq!(log.last(), model.last());
    assert_eq!(log.durable_index(), model.durable);
    let (first, last) = (model.base.id.index.0, model.last().index.0);
    for index in first.saturating_sub(2)..last + 3 {
        assert_eq!(
            log.term(Index(index)),
            model.term(Index(index)),
            "term at {index}"
        );
    }
    for _ in 0..4 {
        let asked = EntryId {
            term: Term(random_below(rng, 9)),
            index: Index(first + random_below(rng, last - first + 4)),
        };
        assert_eq!(
            log.last_possible_match(asked),
            model.last_possible_match(asked),
            "agreeable for {asked:?}"
        );
    }
    let cached = log.first_cached_index();
    assert!(
        cached.0 <= model.durable.0 + 1,
        "an entry that is not durable left the cache"
    );
    for index in cached.0..=last {
        assert_eq!(log.cached_entry(Index(index)), model.get(Index(index)));
        assert_eq!(
            log.checksum(Index(index)),
            model.get(Index(index)).map(|entry| entry.checksum)
        );
    }
    let from = Index(first + 1 + random_below(rng, last - first + 1));
    let end = Index(from.0 + random_below(rng, 6));
    let bytes_max = random_below(rng, 400) as usize;
    let Some(slice) = log.cached_entries(from, end, bytes_max) else {
        assert!(from < cached || cached > Index(last));
        return;
    };
    let wanted: Vec<Entry> = (from.0..end.0)
        .map_while(|index| model.get(Index(index)).cloned())
        .collect();
    assert_eq!(slice[..], wanted[..slice.len()]);
    assert_eq!(slice.is_empty(), wanted.is_empty());
    let bytes: usize = slice.iter().map(Entry::size_bytes).sum();
    assert!(
        bytes <= bytes_max || slice.len() <= 1,
        "{bytes} bytes of {bytes_max}"
    );
}

#[test]
fn log_matches_vec_model() {
    for seed in 0..300 {
        let result = std::panic::catch_unwind(|| run_random_operations(seed));
        assert!(result.is_ok(), "seed {seed}");
    }
}

fn run_random_operations(seed: u64) {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let retained = [0, 300, 5_000][random_below(&mut rng, 3) as usize];
    let mut log = Log::new(&RecoveredState::default(), retained);
    let mut model = Model {
        base: LogPosition::default(),
        entries: Vec::new(),
        durable: Index(0),
    };
    let mut term = Term(1);
    for _ in 0..120 {
        match random_below(&mut rng, 10) {
            0..=3 => {
                let payload = Bytes::from(vec![7; random_below(&mut rng, 100) as usize]);
                let entry = log.create_next_entry(term.max(log.last().term), EntryKind::Command, payload);
                log.append(entry.clone());
                model.entries.push(entry);
            }
            4 => term = term.next(),
            5 if !model.entries.is_empty() => {
                let kept = random_below(&mut rng, model.entries.len() as u64) as usize;
                let from = model.entries[kept].index();
                log.truncate_from(from, model.entries[kept].previous);
                model.entries.truncate(kept);
                model.durable = model.durable.min(from.prev());
            }
            6 | 7 => {
                let gap = log.last().index.0 - model.durable.0;
                let index = Index(model.durable.0 + random_below(&mut rng, gap + 1));
                log.mark_durable(index);
                model.durable = index;
            }
            8 => log.evict(random_below(&mut rng, 600) as usize),
            _ => {
                let limit = model.durable;
                let cut = log.compaction_index(limit, retained);
                assert!(cut <= limit);
                if cut > model.base.id.index {
                    let entry = model.get(cut).unwrap().clone();
                    model.base = LogPosition {
                        id: entry.id,
                        checksum: entry.checksum,
                    };
                    log.compact_to(model.base);
                    model.entries.retain(|kept| kept.index() > cut);
                }
            }
        }
        assert_log_matches_model(&log, &model, &mut rng);
    }
}

#[test]
fn compaction_keeps_approximately_retained_bytes() {
    let retained = 10_000;
    let mut log = Log::new(&RecoveredState::default(), retained);
    for _ in 0..1_000 {
        let entry = log.create_next_entry(Term(1), EntryKind::Command, Bytes::from_static(&[0; 36]));
        log.append(entry);
    }
    log.mark_durable(Index(1_000));
    let cut = log.compaction_index(Index(900), retained).0;
    // With 100 bytes per entry, about 100 entries before the compaction limit are retained, accurate to one size
    // sample.
    assert!((798..=802).contains(&cut), "cut at {cut}");
    assert_eq!(log.compaction_index(Index(50), retained), Index(0));
}

#[test]
fn recovered_entries_of_unknown_size_are_compacted_gradually() {
    let recovered = RecoveredState {
        terms: vec![(Index(1), Term(1))],
        last: EntryId {
            term: Term(1),
            index: Index(1_000),
        },
        ..RecoveredState::default()
    };
    let mut log = Log::new(&recovered, 100_000);
    assert_eq!(log.compaction_index(Index(1_000), 100_000), Index(0));
    for _ in 0..500 {
        let entry = log.create_next_entry(Term(1), EntryKind::Command, Bytes::from_static(&[0; 36]));
        log.append(entry);
    }
    log.mark_durable(Index(1_500));
    // The 50,000 new bytes displace half of the 100,000 bytes estimated for the old entries.
    let cut = log.compaction_index(Index(1_500), 100_000).0;
    assert!((495..=505).contains(&cut), "cut at {cut}");
}

/// Entries 5 and 6 of term 1 are being written, are replaced by entry 5 of term 2, and are then appended
/// again. The completion of the first write must not count for them. See `RaftBug::ReplacedEntryMarkedDurable`.
#[test]
fn write_completion_of_overwritten_entry_is_ignored() {
    let mut writes = WriteTracker::new(crate::types::HardState::default(), Index(4));
    let first = writes.submit(None, Index(6));
    writes.truncate_from(Index(5));
    let second = writes.submit(None, Index(5));
    writes.truncate_from(Index(5));
    let third = writes.submit(None, Index(6));
    assert_eq!(writes.mark_persisted(first), Some(Index(4)));
    assert_eq!(writes.mark_persisted(second), Some(Index(4)));
    assert_eq!(writes.mark_persisted(third), Some(Index(6)));
    assert_eq!(writes.mark_persisted(third), None);
}
