//! Counters of the log writer, which the metrics endpoint reads concurrently.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// Upper bounds of the buckets for sync times, in microseconds. There is one more bucket for larger values.
pub const SYNC_BUCKETS_US: [u64; 14] = [
    50, 100, 200, 400, 800, 1_600, 3_200, 6_400, 12_800, 25_600, 51_200, 102_400, 409_600, 1_638_400,
];

/// Upper bounds of the buckets for batch sizes, in entries. There is one more bucket for larger values.
pub const BATCH_SIZE_BUCKETS: [u64; 9] = [1, 2, 4, 8, 16, 64, 256, 1_024, 4_096];

/// A histogram with non-cumulative bucket counts, plus the count and sum of all values. The last bucket holds the
/// values above all bounds.
#[derive(Debug)]
pub struct Histogram<const N: usize> {
    bounds: &'static [u64],
    buckets: [AtomicU64; N],
    sum: AtomicU64,
}

impl<const N: usize> Histogram<N> {
    fn new(bounds: &'static [u64]) -> Histogram<N> {
        assert!(
            bounds.len() + 1 == N,
            "expected one bucket per bound, plus an overflow bucket"
        );
        Histogram {
            bounds,
            buckets: std::array::from_fn(|_| AtomicU64::new(0)),
            sum: AtomicU64::new(0),
        }
    }

    fn record(&self, value: u64) {
        let bucket = self.bounds.partition_point(|bound| *bound < value);
        if let Some(bucket) = self.buckets.get(bucket) {
            bucket.fetch_add(1, Relaxed);
        }
        self.sum.fetch_add(value, Relaxed);
    }

    /// Upper bound and count of each bucket. The bound is `None` for values above all bounds.
    pub fn counts(&self) -> Vec<(Option<u64>, u64)> {
        let bounds = self.bounds.iter().copied().map(Some).chain([None]);
        bounds
            .zip(self.buckets.iter().map(|bucket| bucket.load(Relaxed)))
            .collect()
    }

    /// Sum of all values.
    pub fn sum(&self) -> u64 {
        self.sum.load(Relaxed)
    }
}

/// Counters of the log writer since startup.
#[derive(Debug)]
pub struct WriterMetrics {
    /// Number of synced batches.
    pub syncs: AtomicU64,
    /// Duration of a commit (write, sync, memtable), in microseconds.
    pub sync_us: Histogram<15>,
    /// Number of completed [`raft::Persist`] writes.
    pub persists: AtomicU64,
    /// Number of entries written.
    pub entries: AtomicU64,
    /// Total size of the written records.
    pub bytes: AtomicU64,
    /// Number of entries per synced batch.
    pub batch_entries: Histogram<10>,
    /// Number of synced writes of the log checkpoint file (vote and fsync position).
    pub mark_writes: AtomicU64,
    /// Free bytes on the volume at the last check.
    pub free_bytes: AtomicU64,
    /// Set to 1 after a log write or sync has failed.
    pub failed: AtomicU64,
    /// Last synced index.
    pub durable_index: AtomicU64,
    /// First index of the log.
    pub first_index: AtomicU64,
}

impl WriterMetrics {
    pub(crate) fn new() -> WriterMetrics {
        WriterMetrics {
            syncs: AtomicU64::new(0),
            sync_us: Histogram::new(&SYNC_BUCKETS_US),
            persists: AtomicU64::new(0),
            entries: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
            batch_entries: Histogram::new(&BATCH_SIZE_BUCKETS),
            mark_writes: AtomicU64::new(0),
            free_bytes: AtomicU64::new(0),
            failed: AtomicU64::new(0),
            durable_index: AtomicU64::new(0),
            first_index: AtomicU64::new(0),
        }
    }

    pub(crate) fn record_batch(&self, entries: u64, bytes: u64, took: Duration) {
        self.syncs.fetch_add(1, Relaxed);
        self.sync_us
            .record(u64::try_from(took.as_micros()).unwrap_or(u64::MAX));
        self.entries.fetch_add(entries, Relaxed);
        self.bytes.fetch_add(bytes, Relaxed);
        self.batch_entries.record(entries);
    }
}
