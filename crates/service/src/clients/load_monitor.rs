//! Measures whether the runtime workers of this node keep up with the load.
//!
//! A timer that fires late shows that tasks are waiting for a worker. It also fires late if other programs use the CPU,
//! in which case throttling clients does not help. Timer lag therefore only counts while the workers are busy.
//!
//! The timer only waits behind the 256 tasks in the local queue of one worker. Additional tasks wait in the global
//! queue of the runtime, for an unbounded time, so the length of that queue counts too.
//!
//! Pushes and replication each run in one task, which can saturate while most workers are idle. Their backlog counts too.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::sleep_until;

use super::Clients;
use domain::overload::LoadLevel;
use engine::clock;

/// Maximum number of concurrent unary gRPC requests across all clients, not counting queued ones. Above this limit,
/// non-exempt requests are rejected with 503 and not executed.
pub const CONCURRENT_GRPC_REQUESTS_MAX: u64 = 32_768;

/// Sampling intervals under normal load and under overload.
const NORMAL_SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
const OVERLOAD_SAMPLE_INTERVAL: Duration = Duration::from_millis(50);
/// Overload thresholds: timer lag, and number of tasks per worker in the global queue.
const OVERLOAD_THRESHOLD: (Duration, usize) = (Duration::from_millis(20), 512);
/// Timer lag and queue length above which tasks are considered to be waiting for a worker. The thresholds are low,
/// because a publish waits for a worker several times.
const QUEUEING_THRESHOLD: (Duration, usize) = (Duration::from_millis(8), 32);
/// Worker utilization thresholds: above the first, queued work counts as overload; below the second, the workers count
/// as idle. They are low, because a node with only a fraction of a CPU is saturated long before its workers look busy.
const BUSY_UTILIZATION: f64 = 0.5;
const IDLE_UTILIZATION: f64 = 0.2;
/// Overload thresholds for the [`Backlog`]. Each is about a second of work.
const PUSH_BACKLOG_MAX: Duration = Duration::from_secs(1);
const REPLICATION_BACKLOG_MAX: u64 = 100_000;

/// Work that waits for a single task.
#[derive(Clone, Copy, Debug, Default)]
pub struct Backlog {
    /// How long the oldest due service push has been waiting.
    pub push_age: Duration,
    /// Number of instance changes that were sent to no peer yet.
    pub unsent_changes: u64,
}

/// One measurement of the node.
#[derive(Clone, Copy, Debug, Default)]
struct LoadSample {
    timer_lag: Duration,
    queued_per_worker: usize,
    /// Mean utilization of the workers.
    utilization: f64,
    workers: usize,
    backlog: Backlog,
    is_near_capacity: bool,
}

impl LoadSample {
    fn level(self) -> LoadLevel {
        let waits = |(lag, queued): (Duration, usize)| {
            (self.timer_lag > lag || self.queued_per_worker >= queued) && self.utilization >= BUSY_UTILIZATION
        };
        // A saturated task occupies one worker's worth of time, however many there are.
        let is_behind = |fraction: u32| {
            self.utilization * self.workers as f64 >= BUSY_UTILIZATION
                && (self.backlog.push_age * fraction > PUSH_BACKLOG_MAX
                    || self.backlog.unsent_changes * u64::from(fraction) > REPLICATION_BACKLOG_MAX)
        };
        match () {
            () if waits(OVERLOAD_THRESHOLD) || is_behind(1) || self.is_near_capacity => LoadLevel::Overloaded,
            () if waits(QUEUEING_THRESHOLD) || is_behind(2) => LoadLevel::NearCapacity,
            () if self.utilization < IDLE_UTILIZATION => LoadLevel::Idle,
            () => LoadLevel::Busy,
        }
    }
}

impl Clients {
    /// Samples the load of this node, and applies changes to the client rate limits. Runs until its task is cancelled.
    pub async fn monitor_load(&self, backlog: impl Fn() -> Backlog) {
        let mut measured = clock::now();
        let mut worked = busy_time_per_worker();
        let mut busy = 0.0;
        loop {
            let had_pressure = self.admission.is_overloaded();
            let due = measured
                + if had_pressure {
                    OVERLOAD_SAMPLE_INTERVAL
                } else {
                    NORMAL_SAMPLE_INTERVAL
                };
            sleep_until(due).await;
            let now = clock::now();
            let worked_now = busy_time_per_worker();
            // Smooth the utilization: workers report their busy time in bursts, so a single interval is noisy.
            let part = worked_now.saturating_sub(worked).div_duration_f64(now - measured);
            busy = 0.6 * busy + 0.4 * part.min(2.0);
            measured = now;
            worked = worked_now;
            let runtime = Handle::current().metrics();
            let sample = LoadSample {
                timer_lag: now.saturating_duration_since(due),
                queued_per_worker: runtime.global_queue_depth() / runtime.num_workers(),
                utilization: busy,
                workers: runtime.num_workers(),
                backlog: backlog(),
                is_near_capacity: self.is_near_capacity(),
            };
            self.admission.record_load(sample.level());
            self.limits.reload_if_changed();
        }
    }

    /// True if three quarters of any node-wide capacity limit are in use.
    fn is_near_capacity(&self) -> bool {
        self.metrics.grpc.in_flight.load(Relaxed) >= CONCURRENT_GRPC_REQUESTS_MAX / 4 * 3
            || self.log.consensus().is_nearly_full()
    }
}

/// Mean busy time per worker since startup.
fn busy_time_per_worker() -> Duration {
    let runtime = Handle::current().metrics();
    let workers = 0..runtime.num_workers();
    let all: Duration = workers
        .map(|worker| runtime.worker_total_busy_duration(worker))
        .sum();
    all.div_f64(runtime.num_workers() as f64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::overload::AdmissionController;

    /// Feeds a minute of equal samples to the controller. Returns whether it throttles clients afterwards.
    fn throttles_after(controller: &mut AdmissionController, minute: u32, sample: LoadSample) -> bool {
        for tick in 0..600 {
            controller.tick(NORMAL_SAMPLE_INTERVAL * (minute * 600 + tick), sample.level());
        }
        controller.is_under_pressure()
    }

    #[test]
    fn one_saturated_task_throttles_clients_until_its_backlog_is_gone() {
        let late_pushes = Backlog {
            push_age: Duration::from_secs(5),
            unsent_changes: 0,
        };
        let late_replication = Backlog {
            push_age: Duration::ZERO,
            unsent_changes: 500_000,
        };
        for workers in [1, 2, 16, 64] {
            for backlog in [late_pushes, late_replication] {
                let sample = |busy_workers: f64, backlog| LoadSample {
                    utilization: busy_workers / workers as f64,
                    workers,
                    backlog,
                    ..LoadSample::default()
                };
                let controller = &mut AdmissionController::default();
                assert!(
                    !throttles_after(controller, 0, sample(1.0, Backlog::default())),
                    "the task keeps up"
                );
                assert!(
                    !throttles_after(controller, 1, sample(0.1, backlog)),
                    "clients are not the cause"
                );
                assert!(
                    throttles_after(controller, 2, sample(1.0, backlog)),
                    "{workers} workers, {backlog:?}"
                );
                assert!(
                    !throttles_after(controller, 3, sample(0.1, Backlog::default())),
                    "the task has caught up"
                );
            }
        }
    }
}
