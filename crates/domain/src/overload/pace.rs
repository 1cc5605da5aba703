//! Spreads the requests of one client over time: the generic cell rate algorithm, a token bucket in one number.

use std::time::Duration;

/// What a client has used of a rate.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Pace {
    /// The time at which the rate has paid for everything that was charged.
    paid: Duration,
}

impl Pace {
    pub(super) fn paid_until(paid: Duration) -> Pace {
        Pace { paid }
    }

    /// Time for which a request must wait at `rate` a second, if the requests of `burst` may pass at once.
    pub(super) fn wait(self, now: Duration, cost: u32, rate: f64, burst: Duration) -> Duration {
        self.paid_with(now, cost, rate).saturating_sub(now + burst)
    }

    pub(super) fn charge(&mut self, now: Duration, cost: u32, rate: f64) {
        self.paid = self.paid_with(now, cost, rate);
    }

    /// Forgives what would be paid after this time.
    pub(super) fn forgive_after(&mut self, time: Duration) {
        self.paid = self.paid.min(time);
    }

    /// True if nothing is left to pay, so that a new pace would act the same.
    pub(super) fn is_rested(self, now: Duration) -> bool {
        self.paid <= now
    }

    fn paid_with(self, now: Duration, cost: u32, rate: f64) -> Duration {
        // A rate of 0 never pays.
        let takes = Duration::try_from_secs_f64(f64::from(cost) / rate).unwrap_or(Duration::MAX);
        self.paid.max(now).saturating_add(takes)
    }
}
