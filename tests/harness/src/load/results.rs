//! Results of a run, as a line of text and as JSON.

use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;

use crate::procfs::Usage;

/// Largest latency in the histogram, in µs. Longer ones are recorded with this value.
pub const LATENCY_MICROS_MAX: u64 = 120_000_000;

/// Creates a histogram of latencies in µs with three significant digits.
#[must_use]
pub fn latency_histogram() -> Histogram<u64> {
    Histogram::new_with_bounds(1, LATENCY_MICROS_MAX, 3)
        .unwrap_or_else(|_| unreachable!("the constant histogram bounds should be valid"))
}

/// Records a latency, clamped to the histogram's maximum.
pub fn record_latency(histogram: &mut Histogram<u64>, latency: Duration) {
    let micros = u64::try_from(latency.as_micros()).unwrap_or(LATENCY_MICROS_MAX);
    histogram.saturating_record(micros.max(1));
}

/// Quantiles of latencies in µs.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Latency {
    /// Median latency.
    pub p50: u64,
    /// 90th percentile latency.
    pub p90: u64,
    /// 99th percentile latency.
    pub p99: u64,
    /// 99.9th percentile latency.
    pub p999: u64,
    /// The longest latency.
    pub max: u64,
}

impl Latency {
    /// Reads the quantiles of a histogram; all are 0 if it is empty.
    #[must_use]
    pub fn from_histogram(histogram: &Histogram<u64>) -> Self {
        let at = |quantile| histogram.value_at_quantile(quantile);
        Self {
            p50: at(0.5),
            p90: at(0.9),
            p99: at(0.99),
            p999: at(0.999),
            max: histogram.max(),
        }
    }
}

/// Error counts by kind. The results of a load test are valid only if all are zero.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ErrorCounts {
    /// Responses with a status other than 200.
    pub refused: u64,
    /// Responses with status 200 and an unexpected body.
    pub wrong: u64,
    /// Requests without a response: connection refused or broken, or timeout.
    pub broken: u64,
    /// Number of acknowledged writes that a later read did not find on some node.
    pub lost: u64,
    /// Description of the first error.
    pub first: Option<String>,
}

impl ErrorCounts {
    /// Total number of errors.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.refused + self.wrong + self.broken + self.lost
    }

    /// Adds the counts of `other`, keeping the first description.
    pub fn add(&mut self, other: Self) {
        self.refused += other.refused;
        self.wrong += other.wrong;
        self.broken += other.broken;
        self.lost += other.lost;
        if self.first.is_none() {
            self.first = other.first;
        }
    }
}

/// Results of one load run, excluding the warm-up.
#[derive(Debug, Clone, Serialize)]
pub struct RunResults {
    /// Name of the server, or its address if it has none.
    pub name: String,
    /// Name of the workload, as returned by `Workload::name`.
    pub work: &'static str,
    /// Number of connections. Each has one request in flight.
    pub connections: usize,
    /// Requests per second of an open loop; absent for a closed loop.
    pub offered_per_second: Option<f64>,
    /// Content size in bytes.
    pub content_bytes: usize,
    /// Duration of the measurement, excluding the warm-up, in seconds.
    pub seconds: f64,
    /// Number of operations with a correct response.
    pub operations: u64,
    /// Error counts.
    pub errors: ErrorCounts,
    /// Correct responses per second.
    pub per_second: f64,
    /// Latency in µs. In an open loop it is measured from when a request was due, which avoids coordinated omission: if
    /// a connection is still waiting for a response, the delay counts for every affected request.
    pub latency_us: Latency,
    /// IDs of the processes whose resources were measured.
    pub server_pids: Vec<u32>,
    /// CPU time of the server processes per correct response, in µs.
    pub server_cpu_us_per_op: Option<f64>,
    /// CPU time of the load generator per correct response, in µs.
    pub generator_cpu_us_per_op: f64,
    /// Resident memory of the server processes at the end, in MiB.
    pub server_rss_mib: Option<f64>,
    /// Bytes written to disk by the server processes per correct response.
    pub written_bytes_per_op: Option<f64>,
    /// Correct responses per disk sync, for all nodes together; absent if the servers do not report their syncs.
    pub operations_per_sync: Option<f64>,
}

/// Resource counters, sampled at the start and end of the measurement.
#[derive(Debug, Clone, Copy, Default)]
pub struct ResourceUsage {
    /// Resources used by the servers, if their process IDs are known.
    pub server: Option<Usage>,
    /// CPU time of the load generator.
    pub generator: Duration,
    /// Number of disk syncs that the servers report.
    pub syncs: Option<f64>,
}

impl RunResults {
    /// Computes the resource usage per operation.
    pub fn compute_per_operation_usage(&mut self, spent: ResourceUsage) {
        #[expect(
            clippy::cast_precision_loss,
            reason = "the values are far below 2^52, so they fit in an f64 exactly"
        )]
        let (operations, mib) = (self.operations.max(1) as f64, |bytes: u64| {
            bytes as f64 / f64::from(1 << 20)
        });
        self.generator_cpu_us_per_op = spent.generator.as_secs_f64() * 1e6 / operations;
        if let Some(server) = spent.server {
            self.server_cpu_us_per_op = Some(server.cpu.as_secs_f64() * 1e6 / operations);
            self.server_rss_mib = Some(mib(server.rss_bytes));
            #[expect(
                clippy::cast_precision_loss,
                reason = "the values are far below 2^52, so they fit in an f64 exactly"
            )]
            let written = server.written_bytes as f64;
            self.written_bytes_per_op = Some(written / operations);
        }
        self.operations_per_sync = spent
            .syncs
            .filter(|syncs| *syncs > 0.0)
            .map(|syncs| operations / syncs);
    }

    /// Renders the results as one line of text.
    #[must_use]
    pub fn summary_line(&self) -> String {
        let optional = |value: Option<f64>, unit: &str| {
            value.map_or_else(String::new, |value| format!("  {value:.1} {unit}"))
        };
        let mut line = format!(
            "{:<24} {:<13} {:>4} conns {:>9.0}/s  p50 {} p99 {} max {} µs",
            self.name,
            self.work,
            self.connections,
            self.per_second,
            self.latency_us.p50,
            self.latency_us.p99,
            self.latency_us.max
        );
        line += &optional(self.server_cpu_us_per_op, "µs CPU/op");
        line += &optional(self.server_rss_mib, "MiB RSS");
        line += &optional(self.written_bytes_per_op, "B written/op");
        line += &optional(self.operations_per_sync, "ops/sync");
        if self.errors.total() > 0 {
            line += &format!("  ERRORS {:?}", self.errors);
        }
        line
    }
}
