//! Fair-share throttling for a node that is overloaded.
//!
//! All clients have the same maximum rate, the *quota*. It is set below the rate of the busiest client while work is
//! queuing on the node, and rises otherwise. So the busiest clients get the capacity that the others do not use.
//! Throttling ends when the node keeps up without delaying any request.
//!
//! A new quota takes effect late, because the delayed requests are already scheduled. So it is tied to the actual rate
//! of the busiest client. A quota that only rose and fell by fixed factors would oscillate far beyond the node's
//! capacity.
//!
//! A slow machine looks like an overloaded one. So the quota never falls below the mean rate of all clients, below
//! twice the rate of the least active client, or below [`QUOTA_MIN`]. A single client, or clients with equal rates, are
//! therefore never delayed.

use std::collections::HashMap;
use std::time::Duration;

use storage::RandomSeedHashBuilder;

use super::rate_limiter::GcraLimiter;
use super::{Client, RATE_LIMIT_TRACKED_CLIENTS_MAX, Request, THROTTLE_DELAY_MAX, request_cost};

/// Minimum per-client quota, in cost units per second. A read costs one unit.
pub(super) const QUOTA_MIN: f64 = 500.0;
/// Burst allowance of a fair-share quota: a client may send this duration's worth of requests without delay.
const QUOTA_BURST_DURATION: Duration = Duration::from_millis(250);
/// How long a node must be overloaded before throttling starts.
const PRESSURE_START_DELAY: Duration = Duration::from_millis(100);
/// How long a node must run without overload or delayed requests before throttling ends.
const PRESSURE_END_DELAY: Duration = Duration::from_secs(1);
/// Maximum number of administrator requests per second and address that bypass the quota. Additional requests are
/// throttled normally, because some deployments use an administrator account for all their applications.
const ADMIN_REQUESTS_PER_SECOND_MAX: u32 = 64;
/// A client is evicted when its decayed cost falls below this value. That takes 5 s after one read, the request
/// interval of an idle SDK.
const EVICTION_THRESHOLD: f64 = 0.005;

/// Load level of a node since the last measurement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadLevel {
    /// The node is mostly idle.
    Idle,
    /// The node keeps up with its work.
    Busy,
    /// Work is starting to queue. This does not start throttling, but lowers an existing quota.
    NearCapacity,
    /// Work is queuing for a long time, or a node-wide capacity limit, such as that on concurrent gRPC requests, is
    /// nearly reached.
    Overloaded,
}

/// The overload state of the node, and each client's usage since throttling began.
#[derive(Debug, Default)]
pub(super) struct FairShareThrottle {
    /// Start of the current uninterrupted series of [`LoadLevel::Overloaded`] measurements.
    overloaded_since: Option<Duration>,
    /// When the node was last overloaded or last delayed a request. `None` while throttling is inactive.
    last_pressure: Option<Duration>,
    /// Quota of each client, in cost per second. `None` while no client needs to be throttled.
    quota: Option<f64>,
    /// Usage of each client. Empty while throttling is inactive.
    usage: HashMap<Client, ClientUsage, RandomSeedHashBuilder>,
    /// Length of the usage accounting period in seconds. It decays exponentially at the same rate as the clients'
    /// accumulated costs.
    seconds: f64,
    ticked: Duration,
}

#[derive(Debug, Default)]
struct ClientUsage {
    /// Accumulated cost of the client's requests. It decays exponentially with a time constant of one second.
    used: f64,
    rate_limiter: GcraLimiter,
    /// The current one-second window, and the number of administrator requests in it.
    privileged: (u64, u32),
}

impl FairShareThrottle {
    pub(super) fn is_under_pressure(&self) -> bool {
        self.last_pressure.is_some()
    }

    pub(super) fn tick(&mut self, now: Duration, strain: LoadLevel) {
        let passed = now.saturating_sub(std::mem::replace(&mut self.ticked, now));
        self.overloaded_since =
            (strain == LoadLevel::Overloaded).then(|| self.overloaded_since.unwrap_or(now));
        let Some(pressed) = self.last_pressure else {
            // One late measurement does not indicate overload: the process may have been paused.
            let has_lasted = self
                .overloaded_since
                .is_some_and(|since| now >= since + PRESSURE_START_DELAY);
            self.last_pressure = has_lasted.then_some(now);
            return;
        };
        if strain != LoadLevel::Overloaded && now >= pressed + PRESSURE_END_DELAY {
            *self = FairShareThrottle {
                ticked: now,
                ..FairShareThrottle::default()
            };
            return;
        }
        self.seconds += passed.as_secs_f64();
        let share = self.next_quota(strain);
        if let (None, Some(share)) = (self.quota, share) {
            // Clients above the initial quota get no burst, because their requests already fill the queues.
            let busy = self.usage.values_mut();
            busy.filter(|account| account.used > share * self.seconds)
                .for_each(|account| {
                    account.rate_limiter =
                        GcraLimiter::with_theoretical_arrival_time(now + QUOTA_BURST_DURATION)
                });
        }
        self.quota = share;
        if strain == LoadLevel::Overloaded {
            self.last_pressure = Some(now);
        }
        self.decay_usage(now, (-passed.as_secs_f64()).exp());
    }

    fn next_quota(&self, strain: LoadLevel) -> Option<f64> {
        if self.usage.len() < 2 || self.seconds == 0.0 {
            return None;
        }
        let rates = || self.usage.values().map(|account| account.used / self.seconds);
        let quietest = rates().fold(f64::MAX, f64::min);
        let busiest = rates().fold(0.0, f64::max);
        let mean = rates().sum::<f64>() / self.usage.len() as f64;
        let lowest = mean.max(2.0 * quietest).max(QUOTA_MIN);
        let share = match (strain, self.quota) {
            (LoadLevel::Overloaded, None) if busiest <= lowest => return None,
            (LoadLevel::Overloaded, share) => (share.unwrap_or(busiest) * 0.93).min(busiest * 0.5),
            (LoadLevel::NearCapacity, share) => share?.min(busiest * 0.7),
            (LoadLevel::Busy, share) => (busiest * 1.04).clamp(share?, share? * 1.01),
            (LoadLevel::Idle, share) => (busiest * 1.5).clamp(share?, share? * 1.2),
        };
        Some(share.max(lowest))
    }

    fn decay_usage(&mut self, now: Duration, factor: f64) {
        // If the usage table is full, raise the eviction threshold to free space for a busy client that is not tracked
        // yet.
        let forgotten_below = if self.usage.len() >= RATE_LIMIT_TRACKED_CLIENTS_MAX {
            QUOTA_MIN / 10.0 * self.seconds * factor
        } else {
            EVICTION_THRESHOLD
        };
        self.seconds *= factor;
        self.usage.retain(|_, account| {
            account.used *= factor;
            account.used >= forgotten_below
                || account
                    .rate_limiter
                    .required_delay(now, 0, QUOTA_MIN, QUOTA_BURST_DURATION)
                    > Duration::ZERO
        });
    }

    /// How long a request must wait under its client's quota.
    pub(super) fn required_delay(&mut self, request: &Request<'_>, now: Duration) -> Duration {
        let (Some(share), Some(account)) = (self.quota, self.usage.get_mut(&request.client)) else {
            return Duration::ZERO;
        };
        if request.is_administrator {
            let (second, count) = account.privileged;
            let count = if second == now.as_secs() { count } else { 0 };
            if count < ADMIN_REQUESTS_PER_SECOND_MAX {
                account.privileged = (now.as_secs(), count + 1);
                return Duration::ZERO;
            }
        }
        let wait =
            account
                .rate_limiter
                .required_delay(now, request_cost(request), share, QUOTA_BURST_DURATION);
        if !wait.is_zero() {
            self.last_pressure = Some(now);
        }
        wait
    }

    pub(super) fn charge(&mut self, client: Client, cost: u32, now: Duration) {
        if !self.is_under_pressure() {
            return;
        }
        if self.usage.len() >= RATE_LIMIT_TRACKED_CLIENTS_MAX && !self.usage.contains_key(&client) {
            return;
        }
        let account = self.usage.entry(client).or_default();
        account.used += f64::from(cost);
        if let Some(share) = self.quota {
            account.rate_limiter.charge(now, cost, share);
            // One large response must not block its client for long.
            account
                .rate_limiter
                .cap_backlog(now + QUOTA_BURST_DURATION + THROTTLE_DELAY_MAX);
        }
    }

    #[cfg(test)]
    pub(super) fn client_count(&self) -> usize {
        self.usage.len()
    }
}
