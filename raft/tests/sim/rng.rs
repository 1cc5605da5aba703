//! The only source of randomness: one value-stable generator per simulation, so that a seed produces the same run in
//! every version and on every machine.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

/// A seeded random number generator with the few distributions that the simulator needs.
pub(crate) struct SeededRng(ChaCha8Rng);

impl SeededRng {
    pub(crate) fn new(seed: u64) -> SeededRng {
        SeededRng(ChaCha8Rng::seed_from_u64(seed))
    }

    /// Returns 64 random bits.
    pub(crate) fn next_u64(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// Returns a value below `bound`, which must not be 0. The modulo bias is negligible for the rates used here.
    pub(crate) fn next_below(&mut self, bound: u64) -> u64 {
        self.0.next_u64() % bound
    }

    /// Returns a value in `low..=high`.
    pub(crate) fn range(&mut self, low: u64, high: u64) -> u64 {
        low + self.next_below(high - low + 1)
    }

    /// Returns a size in `low..=high`.
    pub(crate) fn size_in_range(&mut self, low: usize, high: usize) -> usize {
        self.range(low as u64, high as u64) as usize
    }

    /// Returns true with a probability of `ppm` parts per million.
    pub(crate) fn chance_ppm(&mut self, ppm: u32) -> bool {
        ppm != 0 && self.next_below(1_000_000) < u64::from(ppm)
    }

    /// Returns true with a probability of 1 in `n`.
    pub(crate) fn one_in(&mut self, n: u64) -> bool {
        self.next_below(n) == 0
    }

    /// Returns a random element of `values`.
    pub(crate) fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        values[self.next_below(values.len() as u64) as usize]
    }

    /// Returns a delay around `mean`: usually shorter, occasionally up to four times as long.
    pub(crate) fn delay_with_mean(&mut self, mean: u64) -> u64 {
        let spread = if self.one_in(8) { 4 * mean } else { mean + mean / 2 };
        1 + self.next_below(spread.max(1))
    }
}
