//! Tests that the same log produces the same state and outcomes, regardless of batch boundaries and restarts.

use std::collections::HashMap;

use storage::Table;

use super::support::{Node, Random};
use super::workload;
use crate::access::VisibilityFilter;
use crate::model::ConfigKey;
use crate::state::{AppliedCommand, Event, history_ranges, row_codec};

const DETERMINISM_SEED_COUNT: u64 = 12;
const ENTRY_COUNT: usize = 400;

/// Applies all log entries in batches of random length. If `restart_once_in` is set, the node is randomly restarted
/// between batches.
fn apply_in_random_ranges(
    seed: u64,
    cut_seed: u64,
    longest: u64,
    restart_once_in: Option<u64>,
) -> (Node, Vec<AppliedCommand>, Vec<Event>) {
    let (mut node, mut log) = Node::new_bootstrapped();
    let entries = workload::random_entries(&mut log, seed, ENTRY_COUNT);
    let mut random = Random(cut_seed);
    let mut applied = Vec::new();
    let mut events = Vec::new();
    let mut rest = &entries[..];
    while !rest.is_empty() {
        let length = (1 + random.random_index(longest) as usize).min(rest.len());
        let (range, after) = rest.split_at(length);
        let done = node.state_mut().apply(range).expect("applies");
        applied.extend(done.applied);
        events.extend(done.events);
        rest = after;
        if restart_once_in.is_some_and(|n| random.one_in_n_chance(n)) {
            node = node.restart(&log);
        }
    }
    (node, applied, events)
}

#[test]
fn tables_and_outcomes_are_independent_of_batching() {
    for seed in 0..DETERMINISM_SEED_COUNT {
        let (one, applied, events) = apply_in_random_ranges(seed, seed, 1, None);
        for longest in [7, ENTRY_COUNT as u64] {
            let (other, other_applied, other_events) = apply_in_random_ranges(seed, seed + 1, longest, None);
            assert_eq!(
                applied, other_applied,
                "outcomes differ: seed {seed}, ranges of up to {longest}"
            );
            assert_eq!(
                events, other_events,
                "events differ: seed {seed}, ranges of up to {longest}"
            );
            assert!(
                one.rows() == other.rows(),
                "tables differ: seed {seed}, ranges of up to {longest}"
            );
        }
    }
}

/// The history row ranges in memory equal those in the tables after any sequence of changes, and a key
/// without a history never gets a range.
#[test]
fn cached_history_ranges_match_tables() {
    let mut orphans_seen = 0;
    for seed in 0..DETERMINISM_SEED_COUNT {
        let (node, _, _) = apply_in_random_ranges(seed, seed, 9, (seed % 3 == 0).then_some(5));
        let rows = node.rows();
        let of_table = |table: Table| rows.iter().filter(move |((number, _), _)| *number == table.0);
        let mut heads: HashMap<_, _> = of_table(row_codec::HISTORY_RANGES)
            .map(|((_, key), row)| {
                (
                    key,
                    row_codec::read_history_row_range(row.clone()).expect("a head"),
                )
            })
            .collect();
        for ((_, key), _) in of_table(row_codec::CONFIGS) {
            let key_of_config = ConfigKey::from_bytes(key).expect("a key");
            let entry = node.reader().get(&key_of_config).expect("is shown");
            let head = heads.remove(key).unwrap_or_default();
            assert_eq!(
                history_ranges::unpack(entry.history),
                Some(head),
                "{key_of_config}, seed {seed}"
            );
        }
        let orphans = &node.state().orphans;
        orphans_seen += heads.len();
        assert_eq!(orphans.len(), heads.len(), "seed {seed}");
        for key in heads.keys() {
            assert!(orphans.may_contain(&ConfigKey::from_bytes(key).expect("a key")));
        }
    }
    assert!(orphans_seen > 0, "no config was removed");
}

#[test]
fn restart_after_any_apply_batch_preserves_state() {
    for seed in 0..3 {
        let (one, applied, events) = apply_in_random_ranges(seed, seed, 20, None);
        let (other, other_applied, other_events) = apply_in_random_ranges(seed, seed, 20, Some(4));
        assert_eq!(applied, other_applied, "outcomes differ: seed {seed}");
        assert_eq!(events, other_events, "events differ: seed {seed}");
        assert!(one.rows() == other.rows(), "tables differ: seed {seed}");
        // The configs in memory equal those in the tables.
        let query = crate::config::Query::all(crate::model::NamespaceId::new("dev"));
        let page = crate::model::PageRequest::new(1, 1_000).expect("a page");
        assert_eq!(
            one.reader().search(&query, &VisibilityFilter::allow_all(), page),
            other
                .reader()
                .search(&query, &VisibilityFilter::allow_all(), page)
        );
        assert_eq!(one.reader().namespaces(), other.reader().namespaces());
    }
}
