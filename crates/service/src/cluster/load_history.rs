//! Load of a node over time: one point every 10 s for the last hour, and one every 5 minutes for the last day. The
//! points are stored in memory and lost after a restart. They give an overview without a metrics system, which can
//! store more (`/metrics`).

use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::Cluster;
use crate::peer_queries::PeerQuery;
use engine::clock;
use engine::metrics::process;

/// Sampling interval of the one-hour series.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
/// Number of data points in the one-hour series.
const POINTS_PER_HOUR: usize = 360;
/// Number of 10-second points that are averaged into one point of the daily series.
const DOWNSAMPLE_FACTOR: usize = 30;
/// Number of data points in the one-day series.
const POINTS_PER_DAY: usize = 288;

/// Load of a node during an interval. Rates are per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "TrendPoint")]
#[serde(rename_all = "camelCase", default)]
pub struct LoadSample {
    /// End of the interval, as Unix time in milliseconds.
    pub at_ms: i64,
    /// HTTP requests per second.
    pub http: f64,
    /// gRPC requests per second.
    pub grpc: f64,
    /// Pushes to clients per second.
    pub pushes: f64,
    /// HTTP requests per second that failed because of the server (status 5xx).
    pub errors: f64,
    /// Changes of the replicated state per second.
    pub changes: f64,
    /// Number of CPU cores in use.
    pub cpu: f64,
    /// Number of clients connected over gRPC.
    pub clients: f64,
    /// Resident memory, in bytes.
    pub memory: f64,
}

/// Cumulative counters from which the rates of a load sample are computed.
#[derive(Clone, Copy, Debug, Default)]
struct CounterTotals {
    http: u64,
    grpc: u64,
    pushes: u64,
    errors: u64,
    changes: u64,
    cpu_s: f64,
}

/// The load history of this node.
#[derive(Debug, Default)]
pub struct Trends(Mutex<LoadHistorySeries>);

#[derive(Debug, Default)]
struct LoadHistorySeries {
    hour: VecDeque<LoadSample>,
    day: VecDeque<LoadSample>,
    /// Number of 10-second samples since the last sample was added to the daily series.
    since: usize,
}

impl Trends {
    /// Load samples of the last day or hour, oldest first.
    pub(crate) fn points(&self, day: bool) -> Vec<LoadSample> {
        let kept = self.0.lock();
        let points = if day { &kept.day } else { &kept.hour };
        points.iter().copied().collect()
    }

    fn add(&self, point: LoadSample) {
        let mut kept = self.0.lock();
        push_bounded(&mut kept.hour, point, POINTS_PER_HOUR);
        kept.since += 1;
        if kept.since == DOWNSAMPLE_FACTOR {
            kept.since = 0;
            let last: Vec<LoadSample> = kept.hour.iter().rev().take(DOWNSAMPLE_FACTOR).copied().collect();
            push_bounded(&mut kept.day, mean(&last), POINTS_PER_DAY);
        }
    }
}

fn push_bounded(points: &mut VecDeque<LoadSample>, point: LoadSample, max: usize) {
    if points.len() == max {
        points.pop_front();
    }
    points.push_back(point);
}

/// Average of several load samples, newest first.
fn mean(points: &[LoadSample]) -> LoadSample {
    let of =
        |value: fn(&LoadSample) -> f64| points.iter().map(value).sum::<f64>() / points.len().max(1) as f64;
    LoadSample {
        at_ms: points.first().map_or(0, |point| point.at_ms),
        http: of(|point| point.http),
        grpc: of(|point| point.grpc),
        pushes: of(|point| point.pushes),
        errors: of(|point| point.errors),
        changes: of(|point| point.changes),
        cpu: of(|point| point.cpu),
        clients: of(|point| point.clients),
        memory: of(|point| point.memory),
    }
}

/// The load history of one node.
#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
pub struct NodeTrend {
    /// ID of the node.
    pub node: u64,
    /// Load samples, oldest first; `None` if the node did not respond.
    pub points: Option<Vec<LoadSample>>,
}

impl Cluster {
    /// Samples the load periodically. Never returns.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn sample_load_periodically(&self) {
        let mut before = self.counter_totals();
        loop {
            tokio::time::sleep(SAMPLE_INTERVAL).await;
            let now = self.counter_totals();
            let seconds = SAMPLE_INTERVAL.as_secs_f64();
            let rate = |now: u64, before: u64| now.saturating_sub(before) as f64 / seconds;
            self.trends.add(LoadSample {
                at_ms: clock::wall_ms(),
                http: rate(now.http, before.http),
                grpc: rate(now.grpc, before.grpc),
                pushes: rate(now.pushes, before.pushes),
                errors: rate(now.errors, before.errors),
                changes: rate(now.changes, before.changes),
                cpu: (now.cpu_s - before.cpu_s).max(0.0) / seconds,
                clients: self.clients.count() as f64,
                memory: process::process_resource_usage().map_or(0.0, |usage| usage.memory_bytes as f64),
            });
            before = now;
        }
    }

    fn counter_totals(&self) -> CounterTotals {
        CounterTotals {
            http: self.metrics.http.total_requests(),
            grpc: self.metrics.grpc.total_requests(),
            pushes: self.metrics.grpc.pushes.sent.load(Relaxed),
            errors: self.metrics.http.total_server_errors(),
            changes: self.log.consensus().applied().0,
            cpu_s: process::process_resource_usage().map_or(0.0, |usage| usage.cpu_s),
        }
    }

    /// Load of every node during the last day or hour.
    pub async fn cluster_load_history(&self, day: bool) -> Vec<NodeTrend> {
        let here = self.log.consensus().status().identity.id.0;
        let mut all = vec![NodeTrend {
            node: here,
            points: Some(self.trends.points(day)),
        }];
        let others = self
            .peers
            .query::<Vec<LoadSample>>(&PeerQuery::Trends { day })
            .await;
        all.extend(others.into_iter().map(|(member, points)| NodeTrend {
            node: member.id.0,
            points,
        }));
        all.sort_by_key(|of_node| of_node.node);
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hourly_series_keeps_samples_and_daily_series_keeps_averages() {
        let trends = Trends::default();
        for number in 0..(POINTS_PER_HOUR + DOWNSAMPLE_FACTOR) as i64 {
            trends.add(LoadSample {
                at_ms: number,
                http: number as f64,
                ..LoadSample::default()
            });
        }
        let hour = trends.points(false);
        let day = trends.points(true);
        assert_eq!(
            (hour.len(), hour[0].at_ms),
            (POINTS_PER_HOUR, DOWNSAMPLE_FACTOR as i64)
        );
        assert_eq!(day.len(), POINTS_PER_HOUR / DOWNSAMPLE_FACTOR + 1);
        assert_eq!((day[0].at_ms, day[0].http), (29, 14.5));
    }
}
