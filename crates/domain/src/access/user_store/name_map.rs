//! A map by user or role name.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use storage::RandomSeedHashBuilder;

/// Every authenticated request looks up several names, so they are hashed. Iteration is sorted, because all nodes must
/// derive the same changes from the directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NameMap<V> {
    values: HashMap<Arc<str>, V, RandomSeedHashBuilder>,
    /// The keys of `values`, shared with the previous version of the directory and copied on a change.
    names: Arc<BTreeSet<Arc<str>>>,
}

impl<V> Default for NameMap<V> {
    fn default() -> NameMap<V> {
        NameMap {
            values: HashMap::default(),
            names: Arc::default(),
        }
    }
}

impl<V> NameMap<V> {
    pub(super) fn len(&self) -> usize {
        self.values.len()
    }

    pub(super) fn contains_key(&self, name: &str) -> bool {
        self.values.contains_key(name)
    }

    pub(super) fn get(&self, name: &str) -> Option<&V> {
        self.values.get(name)
    }

    pub(super) fn get_mut(&mut self, name: &str) -> Option<&mut V> {
        self.values.get_mut(name)
    }

    pub(super) fn get_key_value(&self, name: &str) -> Option<(&Arc<str>, &V)> {
        self.values.get_key_value(name)
    }

    pub(super) fn insert(&mut self, name: Arc<str>, value: V) -> Option<V> {
        if !self.contains_key(&name) {
            Arc::make_mut(&mut self.names).insert(Arc::clone(&name));
        }
        self.values.insert(name, value)
    }

    pub(super) fn remove(&mut self, name: &str) -> Option<V> {
        let value = self.values.remove(name)?;
        Arc::make_mut(&mut self.names).remove(name);
        Some(value)
    }

    /// The entries, sorted by name.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &V)> {
        self.names.iter().filter_map(|name| self.get_key_value(name))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    #[test]
    fn behaves_like_sorted_map_and_leaves_clones_unchanged() {
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        let mut map = NameMap::default();
        let mut model = BTreeMap::new();
        for step in 0..1_000 {
            let before = (map.clone(), model.clone());
            let name: Arc<str> = random.random_range(0..30).to_string().into();
            if random.random_bool(0.6) {
                assert_eq!(map.insert(name.clone(), step), model.insert(name, step))
            } else {
                assert_eq!(map.remove(&name), model.remove(&name))
            }
            assert!(map.iter().eq(&model) && map.names.iter().eq(model.keys()));
            assert!(before.0.iter().eq(&before.1));
        }
    }
}
