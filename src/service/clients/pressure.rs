//! Measures how well the workers of this node keep up.
//!
//! A timer that fires late shows that tasks wait for a worker. It is also late if other programs take the processors, and
//! slowing clients down does not help then. So it only counts while the workers are busy.
//!
//! The timer waits only behind the 256 tasks in the queue of one worker. Further tasks wait in a queue of the whole runtime, for
//! any time, so the length of that queue counts too.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::sleep_until;

use super::Clients;
use domain::overload::Strain;
use engine::clock;

/// Maximum number of unary gRPC requests that are handled at a time, for all clients. Requests that wait for their turn do
/// not count. Beyond it, all but lifelines get 503 and are not carried out.
pub const REQUESTS_MAX: u64 = 32_768;

/// Intervals of the measurements without pressure, and with it.
const CALM_EVERY: Duration = Duration::from_millis(100);
const PRESSED_EVERY: Duration = Duration::from_millis(50);
/// Work waits long if the timer is this late, or if the queue of the runtime has so many tasks for each worker.
const OVER_FROM: (Duration, usize) = (Duration::from_millis(20), 512);
/// Work begins to wait from these values on. They are low, because a publish waits for a worker several times.
const TIGHT_FROM: (Duration, usize) = (Duration::from_millis(8), 32);
/// Part of their time for which workers must be busy before waiting work counts as strain, and below which they are
/// idle. A node that gets only a part of a processor is full long before its workers look busy.
const BUSY_FROM: f64 = 0.5;
const IDLE_BELOW: f64 = 0.2;

impl Clients {
    /// Measures this node, and follows the stored limits. Ends with its task.
    pub async fn watch_pressure(&self) {
        let (mut measured, mut worked, mut busy) = (clock::now(), worked_by_a_worker(), 0.0);
        loop {
            let had_pressure = self.admission.has_pressure();
            let due = measured + if had_pressure { PRESSED_EVERY } else { CALM_EVERY };
            sleep_until(due).await;
            let (now, worked_now) = (clock::now(), worked_by_a_worker());
            // Workers report their time in bursts, so one interval says little.
            let part = worked_now.saturating_sub(worked).div_duration_f64(now - measured);
            busy = 0.6 * busy + 0.4 * part.min(2.0);
            (measured, worked) = (now, worked_now);
            let (late, queued) = (now.saturating_duration_since(due), queued_for_a_worker());
            let waits = |from: (Duration, usize)| (late > from.0 || queued >= from.1) && busy >= BUSY_FROM;
            self.admission.tick(match () {
                () if waits(OVER_FROM) || self.is_nearly_full() => Strain::Over,
                () if waits(TIGHT_FROM) => Strain::Tight,
                () if busy < IDLE_BELOW => Strain::Idle,
                () => Strain::Busy,
            });
            self.limits.enforce();
        }
    }

    /// True if three quarters of a bound that all clients share are in use.
    fn is_nearly_full(&self) -> bool {
        self.metrics.grpc.in_flight.load(Relaxed) >= REQUESTS_MAX / 4 * 3
            || self.log.consensus().is_nearly_full()
    }
}

fn queued_for_a_worker() -> usize {
    let runtime = Handle::current().metrics();
    runtime.global_queue_depth() / runtime.num_workers()
}

/// Mean time for which the workers have been busy since their start.
fn worked_by_a_worker() -> Duration {
    let runtime = Handle::current().metrics();
    let workers = 0..runtime.num_workers();
    let all: Duration = workers
        .map(|worker| runtime.worker_total_busy_duration(worker))
        .sum();
    all.div_f64(runtime.num_workers() as f64)
}
