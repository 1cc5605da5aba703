//! The gray rule `percent`, stored as `PERCENT;THRESHOLD;SEED;ADDRESSES`.
//!
//! A client matches if the hash of its address is below the threshold, or if its address is listed. A hash alone would
//! miss the share of a few clients by far, so [`PercentRule::select`] fits both to the present listeners.

use std::collections::BTreeSet;
use std::fmt;

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::model::address;

/// Number of hash values for each percent.
const HASHES_PER_PERCENT: u64 = 1_000_000;

/// A parsed rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PercentRule<'a> {
    /// The share that the user has asked for.
    pub percent: u8,
    threshold: u64,
    /// Derived from the name of the gray version.
    seed: u64,
    addresses: Vec<&'a str>,
}

impl<'a> PercentRule<'a> {
    /// The rule before a release has started. It matches no client.
    pub fn empty(gray_name: &str) -> PercentRule<'a> {
        PercentRule {
            percent: 0,
            threshold: 0,
            seed: xxh3_64(gray_name.as_bytes()) >> 32,
            addresses: Vec::new(),
        }
    }

    /// Parses an expression; `None` if it is invalid.
    pub fn parse(expression: &'a str) -> Option<PercentRule<'a>> {
        let mut parts = expression.splitn(4, ';');
        let rule = PercentRule {
            percent: parts
                .next()?
                .parse()
                .ok()
                .filter(|percent| (1..=100).contains(percent))?,
            threshold: parts.next()?.parse().ok()?,
            seed: parts.next()?.parse().ok()?,
            addresses: parts.next()?.split(',').filter(|it| !it.is_empty()).collect(),
        };
        (rule.threshold <= u64::from(rule.percent) * HASHES_PER_PERCENT).then_some(rule)
    }

    /// Whether the clients at an address get the gray version.
    pub fn matches(&self, ip: &str) -> bool {
        self.hash(ip) < self.threshold || self.addresses.iter().any(|listed| address::same_host(listed, ip))
    }

    /// Whether every client that an earlier rule matches also matches this one.
    pub fn includes(&self, earlier: &PercentRule<'_>) -> bool {
        self.seed == earlier.seed
            && self.threshold >= earlier.threshold
            && earlier.addresses.iter().all(|it| self.matches(it))
    }

    /// The rule that selects the clients of both rules; `None` if their hashes have different seeds.
    pub fn union(mut self, other: &PercentRule<'a>) -> Option<PercentRule<'a>> {
        if self.seed != other.seed {
            return None;
        }
        self.percent = self.percent.max(other.percent);
        self.threshold = self.threshold.max(other.threshold);
        for address in &other.addresses {
            if !self.matches(address) {
                self.addresses.push(address);
            }
        }
        Some(self)
    }

    /// Expands the rule to a share of the listeners, rounded up. Their addresses must be [`canonical`].
    #[must_use]
    pub fn select(mut self, percent: u8, listeners: &'a BTreeSet<String>) -> PercentRule<'a> {
        self.percent = percent.clamp(self.percent, 100);
        let mut others = Vec::from_iter(
            listeners
                .iter()
                .filter(|it| !self.matches(it))
                .map(|it| (self.hash(it), it.as_str())),
        );
        others.sort_unstable();
        let wanted = (listeners.len() * usize::from(self.percent)).div_ceil(100);
        let (added, rest) = others.split_at(wanted.saturating_sub(listeners.len() - others.len()));
        let share = u64::from(self.percent) * HASHES_PER_PERCENT;
        self.threshold = rest.first().map_or(share, |(hash, _)| share.min(*hash));
        let listed = self
            .addresses
            .iter()
            .copied()
            .chain(added.iter().map(|(_, it)| *it));
        self.addresses = listed
            .filter(|it| self.hash(it) >= self.threshold && !it.contains(','))
            .collect();
        self
    }

    fn hash(&self, ip: &str) -> u64 {
        xxh3_64_with_seed(canonical(ip).as_bytes(), self.seed) % (100 * HASHES_PER_PERCENT)
    }
}

/// The same string for all spellings of an address.
pub fn canonical(ip: &str) -> String {
    address::parse_ip(ip).map_or_else(|| ip.to_ascii_lowercase(), |ip| ip.to_string())
}

impl fmt::Display for PercentRule<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{};{};{};{}",
            self.percent,
            self.threshold,
            self.seed,
            self.addresses.join(",")
        )
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    #[test]
    fn expansion_reaches_the_share_and_removes_no_client() {
        for seed in 0..100 {
            let mut random = StdRng::seed_from_u64(seed);
            let everyone =
                Vec::from_iter((0..[3, 10, 200][seed as usize % 3]).map(|it| format!("10.0.{seed}.{it}")));
            let mut stored = String::new();
            let mut percent = 0;
            while percent < 100 {
                percent = random.random_range(percent.max(1)..=100.min(percent + 40));
                let listeners = everyone
                    .iter()
                    .filter(|_| random.random_bool(0.7))
                    .cloned()
                    .collect();
                let before = PercentRule::parse(&stored).unwrap_or(PercentRule::empty("percent"));
                let expression = before.clone().select(percent, &listeners).to_string();
                let after = PercentRule::parse(&expression).expect("the threshold is within the share");
                let count = |rule: &PercentRule<'_>| listeners.iter().filter(|it| rule.matches(it)).count();
                assert_eq!(
                    count(&after),
                    count(&before).max((listeners.len() * usize::from(percent)).div_ceil(100))
                );
                assert!(
                    after.includes(&before)
                        && everyone.iter().all(|it| after.matches(it) || !before.matches(it))
                );
                assert!(
                    everyone
                        .iter()
                        .all(|it| after.matches(it) == after.matches(&format!("::ffff:{it}")))
                );
                stored = expression;
            }
        }
    }

    #[test]
    fn rule_without_listeners_selects_the_same_share_in_every_version() {
        let nobody = BTreeSet::new();
        let rule = PercentRule::empty("percent").select(10, &nobody);
        let count = (0..10_000)
            .filter(|it| rule.matches(&format!("10.0.{}.{}", it / 100, it % 100)))
            .count();
        assert_eq!(
            (rule.to_string().as_str(), count),
            ("10;10000000;4100444342;", 1_050)
        );
    }
}
