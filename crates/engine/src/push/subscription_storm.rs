//! Detects a subscription storm: a fleet of clients starts, or fails over from another node.
//!
//! In a storm, most instance lists are superseded within milliseconds, and each client has many pushes pending.
//! Batching a client's pushes then saves more time than it adds. At all other times, pushes are sent immediately.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use tokio::time::Instant;

use crate::clock;

/// Leak rate of the leaky bucket: one subscription per this interval. A subscription storm thus needs more than 250
/// subscriptions per second. The rate is low, because a node that a storm has saturated accepts few subscriptions.
const DRAIN_INTERVAL: Duration = Duration::from_millis(4);
/// Leaky bucket level above which a subscription storm is detected. It allows a burst of 1,000 subscriptions.
const STORM_THRESHOLD: Duration = DRAIN_INTERVAL.saturating_mul(1_000);
/// Maximum time for which a client's pushes are batched during a subscription storm.
pub const STORM_DELAY_MAX: Duration = Duration::from_millis(150);
/// Delay of a service's first change during a subscription storm, so that one push covers the instances that start
/// together. With [`STORM_DELAY_MAX`], it stays below the 500 ms by which Nacos delays every push.
pub const STORM_CHANGE_DELAY: Duration = Duration::from_millis(250);

/// A leaky bucket of new subscriptions. It has no lock, because every push reads it.
#[derive(Debug)]
pub(super) struct SubscriptionStormDetector {
    created: Instant,
    /// [`Self::empty_at`], in nanoseconds after `created`.
    empty_at_ns: AtomicU64,
}

impl Default for SubscriptionStormDetector {
    fn default() -> SubscriptionStormDetector {
        SubscriptionStormDetector {
            created: clock::now(),
            empty_at_ns: AtomicU64::new(0),
        }
    }
}

impl SubscriptionStormDetector {
    /// The caller holds the lock of the subscriptions, because concurrent calls would lose counts.
    pub(super) fn record_subscription(&self, now: Instant) {
        let level = self.bucket_level(now) + DRAIN_INTERVAL;
        let empty_at = now + level.min(STORM_THRESHOLD + STORM_DELAY_MAX);
        // The nanosecond count cannot overflow a `u64` for 500 years.
        self.empty_at_ns
            .store((empty_at - self.created).as_nanos() as u64, Relaxed);
    }

    /// When the subscription storm ends, if no more subscriptions arrive; `None` if there is no storm.
    pub(super) fn storm_end(&self, now: Instant) -> Option<Instant> {
        let level = self.bucket_level(now);
        (level > STORM_THRESHOLD).then(|| now + (level - STORM_THRESHOLD))
    }

    /// When the leaky bucket will be empty, if no more subscriptions arrive. Unlike [`Self::storm_end`], this time is
    /// not reached during a short pause in a storm.
    pub(super) fn empty_at(&self) -> Option<Instant> {
        let ns = self.empty_at_ns.load(Relaxed);
        (ns > 0).then(|| self.created + Duration::from_nanos(ns))
    }

    fn bucket_level(&self, now: Instant) -> Duration {
        self.empty_at()
            .map_or(Duration::ZERO, |empty_at| empty_at.saturating_duration_since(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn burst_followed_by_steady_rate_is_not_subscription_storm() {
        let detector = SubscriptionStormDetector::default();
        let start = clock::now();
        for intervals in std::iter::repeat_n(0, 1_000).chain(1..10_000) {
            let now = start + DRAIN_INTERVAL * intervals;
            detector.record_subscription(now);
            assert_eq!(detector.storm_end(now), None);
        }
    }

    #[test]
    fn storm_of_any_size_ends_soon_after_its_last_subscription() {
        let detector = SubscriptionStormDetector::default();
        let now = clock::now();
        for _ in 0..100_000 {
            detector.record_subscription(now);
        }
        assert_eq!(detector.storm_end(now), Some(now + STORM_DELAY_MAX));
        assert_eq!(detector.storm_end(now + STORM_DELAY_MAX), None);
    }
}
