//! A fast hash for maps whose keys come from clients.
//!
//! The standard library's SipHash would take a tenth of the time needed to apply a config publish command. This hash is
//! several times faster. Its seeds are random and secret, and no client-visible output depends on the order of such a
//! map, so clients cannot choose names that collide.

use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use foldhash::SharedSeed;
use foldhash::fast::{FoldHasher, SeedableRandomState};

static SHARED_SEED: LazyLock<SharedSeed> = LazyLock::new(|| SharedSeed::from_u64(random_seed()));

/// Builds hashers with a secret seed. Each map has a different seed.
#[derive(Clone)]
pub struct RandomSeedHashBuilder(SeedableRandomState);

impl Default for RandomSeedHashBuilder {
    fn default() -> RandomSeedHashBuilder {
        RandomSeedHashBuilder(SeedableRandomState::with_seed(random_seed(), &SHARED_SEED))
    }
}

impl BuildHasher for RandomSeedHashBuilder {
    type Hasher = FoldHasher<'static>;

    fn build_hasher(&self) -> FoldHasher<'static> {
        self.0.build_hasher()
    }
}

impl fmt::Debug for RandomSeedHashBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RandomSeedHashBuilder")
    }
}

/// Returns a random number: the standard library's hash of an empty input, whose keys come from the OS random source.
fn random_seed() -> u64 {
    RandomState::new().hash_one(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_map_has_different_seed() {
        let (one, other) = (RandomSeedHashBuilder::default(), RandomSeedHashBuilder::default());
        assert_eq!(one.hash_one("name"), one.clone().hash_one("name"));
        assert_ne!(one.hash_one("name"), other.hash_one("name"));
    }
}
