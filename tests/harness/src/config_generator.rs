//! Generates config keys and contents deterministically, so that responses can be verified without storing them.
//!
//! Each content is a pure function of seed, key and version, so only versions need to be tracked. The
//! contents are random, so that compression gives a server no advantage.

/// Size of the pool of random bytes, in addition to the content size. Each config content is a slice of this pool.
const RANDOM_POOL_BYTES: usize = 256 << 10;

/// Characters that need no URL encoding, which saves CPU time in the load generator.
const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// A small PRNG (splitmix64). The same seed yields the same sequence on every machine.
#[derive(Debug, Clone)]
pub struct SeededRng(u64);

impl SeededRng {
    /// Creates a generator with this seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Returns the next 64 random bits.
    pub fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        mix_bits(self.0)
    }

    /// Returns a number below `bound`, or 0 if `bound` is 0.
    pub fn next_below(&mut self, bound: usize) -> usize {
        let bound = bound.max(1) as u64;
        usize::try_from(self.next_u64() % bound).unwrap_or(0)
    }

    /// Returns a number in `from..to`, or `from` if the range is empty.
    pub fn next_in_range(&mut self, from: u64, to: u64) -> u64 {
        from + self.next_u64() % to.saturating_sub(from).max(1)
    }

    /// Returns true with a probability of `percent`.
    pub fn chance(&mut self, percent: u64) -> bool {
        self.next_u64() % 100 < percent
    }

    /// Returns one of the given values, or `None` if there are none.
    pub fn pick<'a, T>(&mut self, from: &'a [T]) -> Option<&'a T> {
        let at = self.next_below(from.len());
        from.get(at)
    }
}

fn mix_bits(value: u64) -> u64 {
    let mut z = value;
    z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    z ^ (z >> 31)
}

/// Generates and verifies contents of one size.
#[derive(Debug)]
pub struct ContentGenerator {
    seed: u64,
    size: usize,
    pool: Vec<u8>,
}

impl ContentGenerator {
    /// Creates a generator for contents of `size` bytes. The minimum size is the header length, about 40
    /// bytes.
    #[must_use]
    pub fn new(seed: u64, size: usize) -> Self {
        let mut rng = SeededRng::new(seed);
        let pool = (0..RANDOM_POOL_BYTES + size)
            .map(|_| ALPHABET[rng.next_below(ALPHABET.len())])
            .collect();
        Self { seed, size, pool }
    }

    /// Appends the content for this key and version.
    pub fn write(&self, key: u32, version: u32, out: &mut Vec<u8>) {
        let head = content_header(self.seed, key, version);
        out.extend_from_slice(head.as_bytes());
        out.extend_from_slice(self.padding(key, version, head.len()));
    }

    /// True if `body` is exactly the content for this key and version.
    #[must_use]
    pub fn matches(&self, key: u32, version: u32, body: &[u8]) -> bool {
        let head = content_header(self.seed, key, version);
        body.strip_prefix(head.as_bytes())
            .is_some_and(|rest| rest == self.padding(key, version, head.len()))
    }

    fn padding(&self, key: u32, version: u32, head_bytes: usize) -> &[u8] {
        let at = mix_bits((u64::from(key) << 32) | u64::from(version)) % (RANDOM_POOL_BYTES as u64);
        let at = usize::try_from(at).unwrap_or(0);
        &self.pool[at..at + self.size.saturating_sub(head_bytes)]
    }
}

fn content_header(seed: u64, key: u32, version: u32) -> String {
    format!("s{seed:x}-k{key}-v{version}-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_matches_only_its_key_and_version() {
        let contents = ContentGenerator::new(7, 1024);
        let mut body = Vec::new();
        contents.write(3, 9, &mut body);
        assert_eq!(body.len(), 1024);
        assert!(contents.matches(3, 9, &body));
        assert!(!contents.matches(3, 8, &body));
        assert!(!contents.matches(4, 9, &body));
        assert!(!ContentGenerator::new(8, 1024).matches(3, 9, &body));
        body[700] ^= 1;
        assert!(!contents.matches(3, 9, &body));
    }
}
