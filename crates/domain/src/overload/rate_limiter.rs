//! Per-client rate limiting with the generic cell rate algorithm (GCRA), a token bucket stored in a single number.

use std::time::Duration;

/// The rate limiter state of one client.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct GcraLimiter {
    /// The theoretical arrival time of GCRA: the time at which the token bucket is full again.
    theoretical_arrival: Duration,
}

impl GcraLimiter {
    pub(super) fn with_theoretical_arrival_time(theoretical_arrival: Duration) -> GcraLimiter {
        GcraLimiter { theoretical_arrival }
    }

    /// How long a request must wait at `rate` per second, with a burst allowance of `burst`.
    pub(super) fn required_delay(self, now: Duration, cost: u32, rate: f64, burst: Duration) -> Duration {
        self.next_theoretical_arrival_time(now, cost, rate)
            .saturating_sub(now + burst)
    }

    pub(super) fn charge(&mut self, now: Duration, cost: u32, rate: f64) {
        self.theoretical_arrival = self.next_theoretical_arrival_time(now, cost, rate);
    }

    /// Caps the backlog so that the token bucket is full again by the given time.
    pub(super) fn cap_backlog(&mut self, time: Duration) {
        self.theoretical_arrival = self.theoretical_arrival.min(time);
    }

    /// True if the token bucket is full, so that the limiter can be discarded.
    pub(super) fn is_idle(self, now: Duration) -> bool {
        self.theoretical_arrival <= now
    }

    fn next_theoretical_arrival_time(self, now: Duration, cost: u32, rate: f64) -> Duration {
        // At a rate of 0, the token bucket never refills.
        let takes = Duration::try_from_secs_f64(f64::from(cost) / rate).unwrap_or(Duration::MAX);
        self.theoretical_arrival.max(now).saturating_add(takes)
    }
}
