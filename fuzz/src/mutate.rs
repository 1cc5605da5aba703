//! Generates mutations of inputs from a seed: the simple operations of libFuzzer, with the same results on every
//! machine.

/// Maximum length of a generated input.
const INPUT_BYTES_MAX: usize = 4_096;

/// A random number generator (splitmix64). Its output for a seed must never change, so that results stay reproducible.
#[derive(Clone, Debug)]
pub struct SplitMix64(u64);

impl SplitMix64 {
    /// Creates the generator for a seed.
    pub fn new(seed: u64) -> SplitMix64 {
        SplitMix64(seed)
    }

    /// Returns the next 64 random bits.
    pub fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut bits = self.0;
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        bits ^ (bits >> 31)
    }

    /// Returns a number below `bound`, which must not be 0.
    pub fn next_below(&mut self, bound: usize) -> usize {
        (self.next_u64() % bound as u64) as usize
    }

    /// Returns random bytes of the given length.
    pub fn random_bytes(&mut self, length: usize) -> Vec<u8> {
        (0..length).map(|_| self.next_u64() as u8).collect()
    }
}

/// Applies a few random mutations to the seed input. Some splice in bytes from `other`.
pub fn mutate(rng: &mut SplitMix64, seed: &[u8], other: &[u8]) -> Vec<u8> {
    let mut bytes = seed.to_vec();
    for _ in 0..1 + rng.next_below(6) {
        apply_random_mutation(rng, &mut bytes, other);
    }
    bytes.truncate(INPUT_BYTES_MAX);
    bytes
}

fn apply_random_mutation(rng: &mut SplitMix64, bytes: &mut Vec<u8>, other: &[u8]) {
    /// Byte values that are likely to hit boundary conditions.
    const BOUNDARY_VALUES: [u8; 8] = [0, 1, 2, 0x7f, 0x80, 0xfd, 0xfe, 0xff];
    let place = rng.next_below(bytes.len() + 1);
    match rng.next_below(8) {
        0 => {
            if let Some(byte) = bytes.get_mut(place) {
                *byte ^= 1 << rng.next_below(8);
            }
        }
        1 => {
            if let Some(byte) = bytes.get_mut(place) {
                *byte = BOUNDARY_VALUES[rng.next_below(BOUNDARY_VALUES.len())];
            }
        }
        2 => {
            if let Some(byte) = bytes.get_mut(place) {
                *byte = rng.next_u64() as u8;
            }
        }
        3 => {
            let length = 1 + rng.next_below(8);
            let piece = rng.random_bytes(length);
            bytes.splice(place..place, piece);
        }
        4 => {
            let end = (place + 1 + rng.next_below(16)).min(bytes.len());
            bytes.drain(place.min(end)..end);
        }
        5 => {
            // Copies a part of the input to another position.
            let end = (place + 1 + rng.next_below(64)).min(bytes.len());
            let piece = bytes[place.min(end)..end].to_vec();
            let target = rng.next_below(bytes.len() + 1);
            bytes.splice(target..target, piece);
        }
        6 if !other.is_empty() => {
            let start = rng.next_below(other.len());
            let end = (start + 1 + rng.next_below(128)).min(other.len());
            bytes.splice(place..place, other[start..end].iter().copied());
        }
        6 | 7 => {
            let length = 1 + rng.next_below(32);
            let piece = rng.random_bytes(length);
            bytes.truncate(place);
            bytes.extend(piece);
        }
        _ => {}
    }
}
