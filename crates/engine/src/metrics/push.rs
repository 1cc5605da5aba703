//! Metrics of notifications to clients about changes of configs and services.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use super::histogram::Histogram;
use super::names;
use super::render::MetricsWriter;

/// Counters of notifications about changed configs.
#[derive(Debug, Default)]
pub struct ConfigPushMetrics {
    /// Number of config changes reported to listeners, including those found by the MD5 comparison of a listen request.
    pub notifications: AtomicU64,
    /// Listen requests rejected because there were too many listeners.
    pub refused: AtomicU64,
    /// Time from applying a change to the response that reports it, for clients that were already waiting.
    pub delay: Histogram,
}

impl ConfigPushMetrics {
    /// Writes the config push metrics in the Prometheus text format.
    pub fn render(&self, page: &mut MetricsWriter) {
        page.add_integer(&names::PUSH_NOTIFICATIONS, &[], self.notifications.load(Relaxed));
        page.add_integer(&names::PUSH_REFUSED, &[], self.refused.load(Relaxed));
        page.add_histogram(&names::PUSH_DELAY, &[], &self.delay.read());
    }
}

/// Counters of pushes to subscribers of services.
#[derive(Debug, Default)]
pub struct NamingPushMetrics {
    /// Pushes that subscribers acknowledged.
    pub succeeded: AtomicU64,
    /// Pushes that could not be sent, or were not acknowledged in time. Each is retried.
    pub failed: AtomicU64,
    /// Subscribe requests rejected because there were too many subscriptions.
    pub refused: AtomicU64,
    /// Time from the change on this node to the push that contains it. This includes the delay for batching it with
    /// later changes.
    pub delay: Histogram,
    /// Time from a push to its acknowledgement.
    pub cost: Histogram,
    /// Sum, maximum and count of the acknowledgement latencies, in microseconds, since the last reset.
    cost_us: AtomicU64,
    cost_max_us: AtomicU64,
    cost_count: AtomicU64,
}

/// Statistics of pushes for `/v1/ns/operator/push/state`.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct PushStatistics {
    /// Pushes that were acknowledged or have failed.
    pub total: u64,
    /// Pushes that were acknowledged.
    pub succeeded: u64,
    /// Average time from a push to its acknowledgement, in milliseconds; 0 if there was none.
    pub average_ms: f64,
    /// Longest time from a push to its acknowledgement, in milliseconds.
    pub longest_ms: f64,
}

impl NamingPushMetrics {
    /// Records a push that was acknowledged with this latency.
    pub fn record_ack(&self, cost: Duration) {
        let us = u64::try_from(cost.as_micros()).unwrap_or(u64::MAX);
        self.succeeded.fetch_add(1, Relaxed);
        self.cost.observe(cost);
        self.cost_count.fetch_add(1, Relaxed);
        self.cost_us.fetch_add(us, Relaxed);
        self.cost_max_us.fetch_max(us, Relaxed);
    }

    /// Returns the statistics of pushes. `reset` clears the average and the maximum latency afterwards.
    pub fn statistics(&self, reset: bool) -> PushStatistics {
        let read = |count: &AtomicU64| {
            if reset {
                count.swap(0, Relaxed)
            } else {
                count.load(Relaxed)
            }
        };
        let count = read(&self.cost_count);
        let sum_us = read(&self.cost_us);
        let longest_us = read(&self.cost_max_us);
        let succeeded = self.succeeded.load(Relaxed);
        PushStatistics {
            total: succeeded + self.failed.load(Relaxed),
            succeeded,
            average_ms: sum_us as f64 / 1e3 / count.max(1) as f64,
            longest_ms: longest_us as f64 / 1e3,
        }
    }

    /// Writes the service push metrics in the Prometheus text format.
    pub fn render(&self, page: &mut MetricsWriter) {
        for (count, result) in [(&self.succeeded, "acked"), (&self.failed, "failed")] {
            page.add_integer(&names::NAMING_PUSHES, &[("result", result)], count.load(Relaxed));
        }
        page.add_integer(
            &names::NAMING_SUBSCRIBERS_REFUSED,
            &[],
            self.refused.load(Relaxed),
        );
        page.add_histogram(&names::NAMING_PUSH_DELAY, &[], &self.delay.read());
        page.add_histogram(&names::NAMING_PUSH_COST, &[], &self.cost.read());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reset_clears_average_and_maximum() {
        let pushes = NamingPushMetrics::default();
        assert_eq!(pushes.statistics(false), PushStatistics::default());
        pushes.record_ack(Duration::from_millis(1));
        pushes.record_ack(Duration::from_millis(3));
        pushes.failed.fetch_add(1, Relaxed);
        let expected = PushStatistics {
            total: 3,
            succeeded: 2,
            average_ms: 2.0,
            longest_ms: 3.0,
        };
        assert_eq!(pushes.statistics(true), expected);
        let after = PushStatistics {
            average_ms: 0.0,
            longest_ms: 0.0,
            ..expected
        };
        assert_eq!(pushes.statistics(false), after);
    }
}
