//! The configs of a namespace ordered by ID, which is also the order of lists.
//!
//! The index is a sorted list, split into chunks of up to 512 config keys. The total is known, a page is found without
//! visiting the keys before it, and a search can exclude most keys by their hashes. IDs increase with the log index, so
//! a new config is appended at the end and the earlier chunks are full.

use std::collections::HashMap;
use std::hash::BuildHasher;

use storage::RandomSeedHashBuilder;

use super::{ConfigId, Pattern, Query};
use crate::access::{Resource, VisibilityFilter};
use crate::model::ConfigKey;

/// Maximum number of config keys in an index chunk. A removal shifts half of them on average (10 KiB). Pagination skips
/// earlier chunks using only their lengths.
const CHUNK_LEN_MAX: usize = 512;

/// The config keys of a namespace, ordered by config ID.
#[derive(Debug, Default)]
pub(super) struct Index {
    /// The chunks, in order. No chunk is empty.
    chunks: Vec<Vec<IndexedConfigName>>,
    len: usize,
    /// Number of configs in each group.
    groups: HashMap<Box<str>, usize>,
}

/// A config in the index.
#[derive(Clone, Debug)]
pub(super) struct IndexedConfigName {
    pub(super) id: ConfigId,
    pub(super) key: ConfigKey,
    hashes: NameHashes,
}

/// Hashes of the group and the Data ID. An exact-match search compares these hashes instead of strings, which is fast
/// even with a million configs.
#[derive(Clone, Copy, Debug)]
struct NameHashes {
    group: u32,
    data_id: u32,
}

/// The group and Data ID conditions of a query, prepared for matching many configs.
#[derive(Debug)]
pub(super) struct NameMatcher<'a> {
    query: &'a Query,
    visible: &'a VisibilityFilter,
    group: Option<u32>,
    data_id: Option<u32>,
}

impl<'a> NameMatcher<'a> {
    pub(super) fn new(
        query: &'a Query,
        visible: &'a VisibilityFilter,
        hasher: &RandomSeedHashBuilder,
    ) -> NameMatcher<'a> {
        let exact = |pattern: &Pattern| match pattern {
            Pattern::Exact(text) => Some(hash(hasher, text)),
            _ => None,
        };
        NameMatcher {
            query,
            visible,
            group: exact(&query.group),
            data_id: exact(&query.data_id),
        }
    }

    /// Returns whether group and Data ID match the conditions, and the caller may read the config.
    pub(super) fn matches(&self, name: &IndexedConfigName) -> bool {
        self.data_id.is_none_or(|wanted| wanted == name.hashes.data_id)
            && self.group.is_none_or(|wanted| wanted == name.hashes.group)
            && self.query.matches_name(&name.key)
            && self.visible.is_visible(&Resource::config(&name.key))
    }
}

impl Index {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Number of configs in each group.
    pub(super) fn group_counts(&self) -> &HashMap<Box<str>, usize> {
        &self.groups
    }

    pub(super) fn get(&self, id: ConfigId) -> Option<&ConfigKey> {
        let found = self.chunk_entries_from_id(id).first()?;
        (found.id == id).then_some(&found.key)
    }

    /// Adds a config. Its ID must not be in the index.
    pub(super) fn insert(&mut self, id: ConfigId, key: ConfigKey, hasher: &RandomSeedHashBuilder) {
        match self.groups.get_mut(key.group()) {
            Some(count) => *count += 1,
            None => drop(self.groups.insert(key.group().into(), 1)),
        }
        let hashes = NameHashes {
            group: hash(hasher, key.group()),
            data_id: hash(hasher, key.data_id()),
        };
        let (mut number, mut place) = self.locate_id(id);
        if self
            .chunks
            .get(number)
            .is_none_or(|piece| piece.len() == CHUNK_LEN_MAX)
        {
            (number, place) = self.reserve_slot(number, place);
        }
        self.chunks[number].insert(place, IndexedConfigName { id, key, hashes });
        self.len += 1;
    }

    /// Removes the config with this ID, if there is one.
    pub(super) fn remove(&mut self, id: ConfigId) {
        let (number, place) = self.locate_id(id);
        let Some(piece) = self.chunks.get_mut(number) else {
            return;
        };
        if piece.get(place).is_none_or(|name| name.id != id) {
            return;
        }
        let name = piece.remove(place);
        self.len -= 1;
        if let Some(count) = self.groups.get_mut(name.key.group()) {
            *count -= 1;
            if *count == 0 {
                self.groups.remove(name.key.group());
            }
        }
        self.compact_chunk(number);
    }

    pub(super) fn get_by_position(&self, position: usize) -> Option<&IndexedConfigName> {
        let mut rest = position;
        for piece in &self.chunks {
            if rest < piece.len() {
                return piece.get(rest);
            }
            rest -= piece.len();
        }
        None
    }

    /// The configs from this ID to the end of their chunk. Empty after the last config.
    pub(super) fn chunk_entries_from_id(&self, id: ConfigId) -> &[IndexedConfigName] {
        let (number, place) = self.locate_id(id);
        match self.chunks.get(number) {
            Some(piece) if place < piece.len() => &piece[place..],
            // The ID is higher than all IDs in its chunk, so the result starts at the next chunk.
            _ => self.chunks.get(number + 1).map_or(&[], |next| next),
        }
    }

    /// Returns the chunk for an ID, and the position of the first entry in that chunk with an equal or higher
    /// ID.
    fn locate_id(&self, id: ConfigId) -> (usize, usize) {
        let behind = self.chunks.partition_point(|piece| piece[0].id <= id);
        let number = behind.saturating_sub(1);
        let piece = self.chunks.get(number);
        let place = piece.map_or(0, |piece| piece.partition_point(|name| name.id < id));
        (number, place)
    }

    /// Returns the insert position for a config key. Adds a chunk if the target chunk is missing, and adds or splits
    /// one if it is full.
    fn reserve_slot(&mut self, number: usize, place: usize) -> (usize, usize) {
        if self.chunks.is_empty() {
            self.chunks.push(Vec::new());
            return (0, 0);
        }
        if place == CHUNK_LEN_MAX {
            // Appending at the end is the most frequent case. The full chunk is not split, so that no
            // capacity is wasted.
            self.chunks.insert(number + 1, Vec::new());
            return (number + 1, 0);
        }
        let half = CHUNK_LEN_MAX / 2;
        let upper = self.chunks[number].split_off(half);
        self.chunks.insert(number + 1, upper);
        if place > half {
            (number + 1, place - half)
        } else {
            (number, place)
        }
    }

    /// Called after a removal: merges the chunk with the next one if both are small, and releases memory.
    fn compact_chunk(&mut self, number: usize) {
        let next_len = self.chunks.get(number + 1).map_or(CHUNK_LEN_MAX, Vec::len);
        let piece = &mut self.chunks[number];
        if piece.is_empty() {
            self.chunks.remove(number);
        } else if piece.len() + next_len <= CHUNK_LEN_MAX / 2 {
            let next = self.chunks.remove(number + 1);
            self.chunks[number].extend(next);
        } else if piece.len() <= piece.capacity() / 4 {
            piece.shrink_to(piece.len() * 2);
        }
    }
}

fn hash(hasher: &RandomSeedHashBuilder, text: &str) -> u32 {
    hasher.hash_one(text) as u32
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::model::NamespaceId;

    fn key(id: u64) -> ConfigKey {
        ConfigKey::new(
            &NamespaceId::default(),
            &format!("g{}", id % 7),
            &format!("d{id}"),
        )
    }

    fn ids(index: &Index) -> Vec<u64> {
        (0..)
            .map_while(|position| index.get_by_position(position))
            .map(|name| name.id.0)
            .collect()
    }

    /// Property: after any sequence of changes, the index equals an ordered map.
    #[test]
    fn random_changes_match_ordered_map() {
        for seed in 1..6u64 {
            let mut random = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15);
            let mut next = |below: u64| {
                random ^= random << 13;
                random ^= random >> 7;
                random ^= random << 17;
                random % below
            };
            let hasher = RandomSeedHashBuilder::default();
            let mut index = Index::default();
            let mut model = BTreeMap::new();
            for step in 0..20_000u64 {
                // The index first grows, then shrinks.
                let grows = next(4) != 0;
                let id = next(6_000) + 1;
                if grows == (step < 9_000) {
                    if model.insert(id, key(id)).is_none() {
                        index.insert(ConfigId(id), key(id), &hasher);
                    }
                } else {
                    model.remove(&id);
                    index.remove(ConfigId(id));
                }
                if step % 997 == 0 {
                    assert_eq!(ids(&index), model.keys().copied().collect::<Vec<_>>());
                    let from = next(6_100);
                    let after = index
                        .chunk_entries_from_id(ConfigId(from))
                        .first()
                        .map(|name| name.id.0);
                    assert_eq!(
                        after,
                        model.range(from..).next().map(|(id, _)| *id),
                        "from {from}"
                    );
                    assert_eq!(index.get(ConfigId(from)), model.get(&from));
                    let of_group = |group: &str| model.values().filter(|key| key.group() == group).count();
                    for (group, count) in index.group_counts() {
                        assert_eq!(*count, of_group(group));
                    }
                    assert_eq!(index.group_counts().values().sum::<usize>(), model.len());
                }
            }
            model.keys().for_each(|id| index.remove(ConfigId(*id)));
            assert!(index.is_empty() && index.chunks.is_empty() && index.groups.is_empty());
        }
    }

    #[test]
    fn sequential_inserts_fill_chunks() {
        let mut index = Index::default();
        let hasher = RandomSeedHashBuilder::default();
        for id in 0..10 * CHUNK_LEN_MAX as u64 {
            index.insert(ConfigId(id), key(id), &hasher);
        }
        assert_eq!(index.chunks.len(), 10);
        for id in 0..9 * CHUNK_LEN_MAX as u64 {
            index.remove(ConfigId(id));
        }
        assert_eq!(index.chunks.len(), 1);
    }
}
