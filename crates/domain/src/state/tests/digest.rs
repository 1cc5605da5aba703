//! The incrementally updated digest equals the digest of all rows, and different states have different digests.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use raft::{Entry, Index};

use super::support::{Node, Random};
use super::{LoadedState, workload};
use crate::config::EntryWithAuthor;
use crate::model::Attributes;
use crate::state::{DIGEST_DEFINITION, Digest, FEATURE_LEVEL_MAX, row_codec};

const ENTRY_COUNT: usize = 400;

fn recompute_digest(node: &Node) -> Digest {
    let loaded = LoadedState::read(node.state().tables(), FEATURE_LEVEL_MAX).expect("reads");
    loaded.digest
}

/// Returns the rows included in the digest, without the excluded fields.
fn rows_included_in_digest(node: &Node) -> BTreeMap<(u8, Bytes), Bytes> {
    let uncounted = [
        row_codec::SESSIONS,
        row_codec::OPERATION_OUTCOMES,
        row_codec::HISTORY_RANGES,
        row_codec::HISTORY,
        row_codec::HISTORY_DAY_INDEX,
    ];
    let mut counted = node.rows();
    counted.retain(|(table, _), _| !uncounted.iter().any(|other| other.0 == *table));
    for ((table, key), row) in &mut counted {
        if *table == row_codec::CONFIGS.0 {
            let mut entry = row_codec::read_config(key, row.clone()).expect("reads").entry;
            let known = entry.attributes.as_ref().clone();
            entry.attributes = Arc::new(Attributes {
                description: None,
                purpose: None,
                effect: None,
                schema: None,
                ..known
            });
            let detail = EntryWithAuthor {
                entry,
                user: String::new(),
                ip: String::new(),
            };
            *row = prost::Message::encode_to_vec(&row_codec::encode_config(&detail)).into();
        }
    }
    counted
}

#[test]
fn incremental_digest_matches_full_recomputation() {
    for seed in 0..10 {
        let mut trails = Vec::new();
        for longest in [1, 9, ENTRY_COUNT as u64] {
            let (mut node, mut log) = Node::new_bootstrapped();
            let entries = workload::random_entries(&mut log, seed, ENTRY_COUNT);
            let mut random = Random(seed + longest);
            let mut rest = &entries[..];
            while !rest.is_empty() {
                let length = (1 + random.random_index(longest) as usize).min(rest.len());
                let (range, after) = rest.split_at(length);
                node.state_mut().apply(range).map(drop).expect("applies");
                rest = after;
                if random.one_in_n_chance(16) {
                    assert_eq!(node.state().digest, recompute_digest(&node), "seed {seed}");
                }
                if longest == 9 && random.one_in_n_chance(20) {
                    node = node.restart(&log);
                }
            }
            assert_eq!(node.state().digest, recompute_digest(&node), "seed {seed}");
            let reader = node.reader();
            assert_eq!(
                reader.newest_digest().map(|point| point.state),
                Some(node.state().digest)
            );
            let known = (1..=log.last_index().0).filter_map(|index| reader.digest_at_index(Index(index)));
            trails.push(
                known
                    .map(|point| (point.index, point))
                    .collect::<BTreeMap<_, _>>(),
            );
        }
        let [one, cut, all] = &trails[..] else {
            panic!("three")
        };
        assert_eq!(one, all, "seed {seed}");
        // A restart discards the earlier digests.
        assert!(!cut.is_empty() && cut.iter().all(|(index, point)| one.get(index) == Some(point)));
    }
}

#[test]
fn digest_changes_only_with_included_data() {
    let (mut node, mut log) = Node::new_bootstrapped();
    let entries: Vec<Entry> = workload::random_entries(&mut log, 77, 600);
    let mut digest = node.state().digest;
    let mut rows = rows_included_in_digest(&node);
    let mut changes = 0;
    for entry in entries {
        node.state_mut().apply(&[entry]).map(drop).expect("applies");
        let next_digest = node.state().digest;
        let next_rows = rows_included_in_digest(&node);
        assert_eq!(
            next_digest != digest,
            next_rows != rows,
            "entry {}",
            node.state().last_applied().id.index
        );
        changes += usize::from(next_digest != digest);
        digest = next_digest;
        rows = next_rows;
    }
    assert!((100..500).contains(&changes), "{changes} changes");
}

#[test]
fn snapshot_preserves_digest() {
    let (mut node, mut log) = Node::with_session();
    workload::apply_random_commands(&mut node, &mut log, 5, 300);
    let view = node.state().tables().view();
    let meta = node
        .snapshots()
        .create_from_view(&view, &node.state().raft_configuration())
        .expect("a snapshot");
    let mut other = Node::new_joining(2);
    assert_eq!(other.reader().newest_digest(), None);
    other.receive_snapshot(node.snapshots(), &meta);
    let snapshots = other.snapshots().clone();
    other
        .state_mut()
        .install_snapshot(&snapshots, &meta)
        .map(drop)
        .expect("installs");
    assert_eq!(other.reader().newest_digest(), node.reader().newest_digest());
    assert_eq!(
        other.reader().digest_at_index(Index(5)),
        None,
        "of another history"
    );
}

/// Nodes of different versions compare digests with the same `DIGEST_VERSION`. If this test fails because the hashed
/// fields or the hash function changed, increment `DIGEST_VERSION` and update the expected value.
#[test]
fn digest_matches_golden_value() {
    let (mut node, mut log) = Node::new_bootstrapped();
    let entries = workload::random_entries(&mut log, 1, 300);
    node.state_mut().apply(&entries).map(drop).expect("applies");
    let digest = format!("{:032x}", node.state().digest.0);
    assert_eq!(
        (DIGEST_DEFINITION, digest.as_str()),
        (1, "051fb9c2f1787af439231b1b2ffcb0df")
    );
}
