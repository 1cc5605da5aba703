//! The keys of this node's instance records, indexed by ID. Timers, the changelog and connections refer to
//! records by ID, so each key is stored only once.
//!
//! The keys are stored in blocks. A single vector would be copied under the registry lock whenever it doubles.

use std::collections::BTreeSet;

use super::record::RecordKey;

/// Number of instance record keys in a full block.
const KEYS_PER_BLOCK: usize = 4_096;

/// Identifies an instance record of this node in four bytes. The ID is valid while the record exists and may
/// be reused afterwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct RecordId(pub(super) u32);

impl RecordId {
    /// Used in replicas of other nodes' instance records, which have no local ID.
    pub(super) const NONE: RecordId = RecordId(u32::MAX);

    fn block(self) -> usize {
        self.0 as usize / KEYS_PER_BLOCK
    }

    fn slot(self) -> usize {
        self.0 as usize % KEYS_PER_BLOCK
    }
}

#[derive(Debug, Default)]
pub(super) struct LocalRecordKeys {
    blocks: Vec<Block>,
    /// Blocks that are not full. The lowest block is filled first, so that higher blocks become empty after a
    /// burst.
    non_full_blocks: BTreeSet<usize>,
    len: usize,
}

/// A block of key slots. An empty block has no allocation.
#[derive(Debug, Default)]
struct Block {
    slots: Vec<Option<RecordKey>>,
    /// IDs of the free slots.
    free: Vec<RecordId>,
}

impl Block {
    fn len(&self) -> usize {
        self.slots.len() - self.free.len()
    }
}

impl LocalRecordKeys {
    pub(super) fn add(&mut self, key: RecordKey) -> RecordId {
        let number = self.non_full_blocks.first().copied().unwrap_or_else(|| {
            self.non_full_blocks.insert(self.blocks.len());
            self.blocks.push(Block::default());
            self.blocks.len() - 1
        });
        // Cannot panic: blocks are never removed, and every free ID has a slot.
        let block = &mut self.blocks[number];
        let id = block.free.pop().unwrap_or_else(|| {
            let next = number * KEYS_PER_BLOCK + block.slots.len();
            block.slots.push(None);
            // The ID cannot overflow in practice: four billion records would take two TiB of memory.
            RecordId(u32::try_from(next).unwrap_or(u32::MAX))
        });
        block.slots[id.slot()] = Some(key);
        if block.len() == KEYS_PER_BLOCK {
            self.non_full_blocks.remove(&number);
        }
        self.len += 1;
        id
    }

    pub(super) fn remove(&mut self, id: RecordId) -> Option<RecordKey> {
        let block = self.blocks.get_mut(id.block())?;
        let key = block.slots.get_mut(id.slot())?.take()?;
        block.free.push(id);
        if block.len() == 0 {
            *block = Block::default();
        }
        self.non_full_blocks.insert(id.block());
        self.len -= 1;
        Some(key)
    }

    /// The key of an instance record; `None` if the record no longer exists.
    pub(super) fn get(&self, id: RecordId) -> Option<&RecordKey> {
        self.blocks.get(id.block())?.slots.get(id.slot())?.as_ref()
    }

    /// Returns the number of allocated slots.
    #[cfg(test)]
    pub(super) fn capacity(&self) -> usize {
        self.blocks.iter().map(|block| block.slots.capacity()).sum()
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;
    use crate::model::{Endpoint, NamespaceId, ServiceKey};
    use crate::naming::Owner;

    fn key(port: u16) -> RecordKey {
        RecordKey {
            service: ServiceKey::new(&NamespaceId::default(), "g", "s"),
            endpoint: Endpoint::new("10.0.0.1", port, ""),
            owner: Owner::Heartbeats,
        }
    }

    #[test]
    fn id_resolves_to_key_until_removed() {
        let mut keys = LocalRecordKeys::default();
        let mut random = StdRng::seed_from_u64(1);
        let mut expected = BTreeMap::new();
        let mut ids = Vec::new();
        for share_added in [0.9, 0.3, 0.7, 0.0] {
            for port in 0..20_000 {
                if random.random_bool(share_added) {
                    let id = keys.add(key(port));
                    assert_eq!(expected.insert(id, port), None, "{id:?} is in use");
                    ids.push(id);
                } else if !ids.is_empty() {
                    let id = ids.swap_remove(random.random_range(0..ids.len()));
                    assert_eq!(keys.remove(id), expected.remove(&id).map(key));
                    assert_eq!((keys.get(id).cloned(), keys.remove(id)), (None, None));
                }
            }
            assert_eq!(keys.len(), expected.len());
            assert!(
                expected
                    .iter()
                    .all(|(id, port)| keys.get(*id) == Some(&key(*port)))
            );
            assert!(
                keys.blocks
                    .iter()
                    .all(|block| block.slots.capacity() <= KEYS_PER_BLOCK)
            );
        }
        assert_eq!((keys.len(), keys.capacity()), (0, 0));
        assert_eq!(keys.get(RecordId::NONE), None);
    }
}
