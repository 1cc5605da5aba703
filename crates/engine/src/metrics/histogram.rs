//! A histogram of durations. Recording a duration costs two atomic additions, without a lock or a map.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// Upper bounds of the buckets in microseconds. An additional bucket counts all longer durations.
const BUCKET_BOUNDS_US: [u64; 18] = [
    50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000,
    2_500_000, 5_000_000, 10_000_000, 30_000_000,
];

/// Number of durations per bucket, and their sum.
#[derive(Debug, Default)]
pub struct Histogram {
    buckets: [AtomicU64; BUCKET_BOUNDS_US.len() + 1],
    sum_us: AtomicU64,
}

impl Histogram {
    /// Records a duration.
    pub fn observe(&self, duration: Duration) {
        let us = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        let bucket = BUCKET_BOUNDS_US.partition_point(|bound| *bound < us);
        if let Some(bucket) = self.buckets.get(bucket) {
            bucket.fetch_add(1, Relaxed);
        }
        self.sum_us.fetch_add(us, Relaxed);
    }

    /// Reads the current values. The read is not atomic, so concurrent observations may be included only in part.
    pub fn read(&self) -> HistogramSnapshot {
        HistogramSnapshot {
            bounds: BUCKET_BOUNDS_US.iter().map(|us| *us as f64 / 1e6).collect(),
            counts: self.buckets.iter().map(|count| count.load(Relaxed)).collect(),
            sum: self.sum_us.load(Relaxed) as f64 / 1e6,
        }
    }
}

/// Values of a histogram, in the unit of its metric.
#[derive(Clone, Debug, PartialEq)]
pub struct HistogramSnapshot {
    /// Inclusive upper bounds, in ascending order.
    pub bounds: Vec<f64>,
    /// Count per bucket, not cumulative. There is one more bucket than bounds.
    pub counts: Vec<u64>,
    /// Sum of all recorded values.
    pub sum: f64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bucket_upper_bounds_are_inclusive() {
        let histogram = Histogram::default();
        for us in [0, 50, 51, 30_000_000, 30_000_001] {
            histogram.observe(Duration::from_micros(us));
        }
        let read = histogram.read();
        assert_eq!(read.counts.first(), Some(&2));
        assert_eq!(read.counts.get(1), Some(&1));
        assert_eq!(read.counts.get(17), Some(&1));
        assert_eq!(read.counts.get(18), Some(&1));
        assert!((read.sum - 60.000_102).abs() < 1e-9);
    }
}
