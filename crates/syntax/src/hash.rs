//! Hash tables for the keys of a content. A promotion hashes many short keys, for which SipHash is several times
//! slower.

use storage::RandomSeedHashBuilder;

pub(crate) type HashMap<K, V> = std::collections::HashMap<K, V, RandomSeedHashBuilder>;
pub(crate) type HashSet<T> = std::collections::HashSet<T, RandomSeedHashBuilder>;
