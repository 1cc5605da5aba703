//! Admission control: decides which requests are delayed while a node is overloaded, or while an operator limits a
//! client.
//!
//! [`AdmissionController`] does no I/O: it takes a request and the time, and returns an [`AdmissionDecision`]. Requests
//! are delayed first and rejected only as a last resort, because SDKs retry a rejected request immediately.
//!
//! - `fair_share`: throttles the busiest clients until the node keeps up again. It needs no configuration.
//! - `limit`: the rate and connection limits that operators set.
//! - `rate_limiter`: the per-client rate limiter that both use.
//! - `proxies`: distinguishes a proxy restart from the shutdown of the applications behind it.

mod fair_share;
mod limit;
mod proxies;
mod rate_limiter;

use std::collections::HashMap;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use storage::RandomSeedHashBuilder;

pub use fair_share::LoadLevel;
pub use limit::{LIMITS_MAX, Limit};
pub use proxies::ProxyFailureDetector;

use crate::model::Subnet;
use fair_share::FairShareThrottle;
use rate_limiter::GcraLimiter;

/// Maximum time that a request is delayed. SDKs time out after 3 s.
pub const THROTTLE_DELAY_MAX: Duration = Duration::from_secs(2);
/// Rate-limiting cost of a write request. A read costs 1.
pub const WRITE_COST: u32 = 5;
/// A response is charged one cost unit (one read) for each full block of this many bytes.
pub const RESPONSE_BYTES_PER_COST_UNIT: usize = 64 << 10;

/// Burst allowance of a client limit: a client may send this duration's worth of requests without delay.
const RATE_LIMIT_BURST_DURATION: Duration = Duration::from_secs(10);
/// Maximum number of clients tracked for fair-share quotas, and separately for client limits. Additional clients are
/// not delayed until an entry is free.
const RATE_LIMIT_TRACKED_CLIENTS_MAX: usize = 32_768;

/// Identifies a client for rate limiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Client {
    /// IP address of the client.
    pub address: IpAddr,
    /// Distinguishes the gRPC connections of a trusted proxy, which do not carry the client's address. Otherwise
    /// `None`.
    pub connection: Option<u64>,
}

/// A request that is not exempt from admission control.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// The sender of the request.
    pub client: Client,
    /// User name; empty without a login.
    pub user: &'a str,
    /// Whether the user is authenticated as an administrator.
    pub is_administrator: bool,
    /// Whether the request is a write.
    pub is_write: bool,
}

/// Reason why a request does not start immediately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ThrottleReason {
    /// The node is overloaded, and the client has used up its fair-share quota.
    Pressure,
    /// The request exceeds the client limit with this ID.
    Limit(u32),
}

impl fmt::Display for ThrottleReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ThrottleReason::Pressure => f.write_str("pressure"),
            ThrottleReason::Limit(number) => write!(f, "limit {number}"),
        }
    }
}

/// The admission decision for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdmissionDecision {
    /// The request starts immediately.
    Admit,
    /// The request starts immediately, but exceeds the observe-only client limit with this ID.
    Observed(u32),
    /// The request starts after this delay, which is at most [`THROTTLE_DELAY_MAX`].
    Wait(Duration, ThrottleReason),
    /// The delay would be too long. The request is rejected, and its client is not charged.
    Reject(ThrottleReason),
}

/// The fair-share quotas and client limits of one node. All times are monotonic, relative to an arbitrary fixed
/// instant.
#[derive(Debug, Default)]
pub struct AdmissionController {
    fair_share: FairShareThrottle,
    /// The client limits with their IDs and parsed addresses.
    limits: Vec<(u32, Option<Subnet>, Limit)>,
    /// For each client limit and client: the rate limiters for all requests and for writes.
    rate_limiters: HashMap<(u32, Client), [GcraLimiter; 2], RandomSeedHashBuilder>,
}

impl AdmissionController {
    /// True while the node throttles clients because of overload.
    pub fn is_under_pressure(&self) -> bool {
        self.fair_share.is_under_pressure()
    }

    /// False if every request would start immediately, so that callers can skip the check.
    pub fn may_throttle(&self) -> bool {
        self.is_under_pressure() || !self.limits.is_empty()
    }

    /// False if [`AdmissionController::admit_connection`] would admit every connection.
    pub fn limits_connections(&self) -> bool {
        self.limits.iter().any(|(.., limit)| limit.connections.is_some())
    }

    /// Replaces the client limits. Client usage is preserved for the limits that remain.
    pub fn set_limits(&mut self, limits: Vec<(u32, Limit)>) {
        let parsed = limits.into_iter().filter_map(|(number, limit)| {
            let network = limit.parse_subnet().ok()?;
            Some((number, network, limit))
        });
        let before = std::mem::replace(&mut self.limits, parsed.collect());
        let same = self.limits.iter().filter(|limit| before.contains(limit));
        let same: Vec<u32> = same.map(|(number, ..)| *number).collect();
        self.rate_limiters.retain(|(number, _), _| same.contains(number));
    }

    /// Records a load measurement, and evicts idle clients. Must be called every 50 to 100 ms.
    pub fn tick(&mut self, now: Duration, strain: LoadLevel) {
        self.fair_share.tick(now, strain);
        self.rate_limiters
            .retain(|_, paces| !paces.iter().all(|pace| pace.is_idle(now)));
    }

    /// Admits, delays or rejects a request, and charges its cost to the client unless it is rejected.
    pub fn admit_request(&mut self, request: &Request<'_>, now: Duration) -> AdmissionDecision {
        let by_share = self.fair_share.required_delay(request, now);
        let mut longest = (by_share, ThrottleReason::Pressure);
        let mut observed = None;
        self.for_each_rate_limiter(request, |number, limit, pace, rate| {
            let wait = pace.required_delay(now, 1, rate, RATE_LIMIT_BURST_DURATION);
            if limit.observes && !wait.is_zero() {
                observed = Some(number);
            } else if wait > longest.0 {
                longest = (wait, ThrottleReason::Limit(number));
            }
        });
        let (wait, reason) = longest;
        if wait > THROTTLE_DELAY_MAX {
            return AdmissionDecision::Reject(reason);
        }
        self.fair_share.charge(request.client, request_cost(request), now);
        self.for_each_rate_limiter(request, |_, limit, pace, rate| {
            // Requests above an observe-only limit are not throttled, so charging them would grow the
            // limiter's backlog without bound.
            if !limit.observes
                || pace
                    .required_delay(now, 1, rate, RATE_LIMIT_BURST_DURATION)
                    .is_zero()
            {
                pace.charge(now, 1, rate);
            }
        });
        if wait.is_zero() {
            observed.map_or(AdmissionDecision::Admit, AdmissionDecision::Observed)
        } else {
            AdmissionDecision::Wait(wait, reason)
        }
    }

    /// Charges a client an additional cost that depends on the response.
    pub fn charge_extra_cost(&mut self, client: Client, cost: u32, now: Duration) {
        self.fair_share.charge(client, cost, now);
    }

    /// Admits or rejects the `count`th connection from an address. Connections are never delayed.
    pub fn admit_connection(&self, address: IpAddr, count: usize) -> AdmissionDecision {
        let mut verdict = AdmissionDecision::Admit;
        for (number, network, limit) in &self.limits {
            let is_beyond = limit.connections.is_some_and(|max| count > max as usize);
            if is_beyond && network.is_some_and(|network| network.contains(address)) {
                if !limit.observes {
                    return AdmissionDecision::Reject(ThrottleReason::Limit(*number));
                }
                verdict = AdmissionDecision::Observed(*number);
            }
        }
        verdict
    }

    /// Calls `look` for each rate limiter of each client limit that applies to the request.
    fn for_each_rate_limiter(
        &mut self,
        request: &Request<'_>,
        mut look: impl FnMut(u32, &Limit, &mut GcraLimiter, f64),
    ) {
        if request.is_administrator {
            return;
        }
        for (number, network, limit) in &self.limits {
            let is_meant = network.is_none_or(|network| network.contains(request.client.address))
                && limit.matches_user(request.user);
            let key = (*number, request.client);
            if !is_meant
                || (self.rate_limiters.len() >= RATE_LIMIT_TRACKED_CLIENTS_MAX
                    && !self.rate_limiters.contains_key(&key))
            {
                continue;
            }
            let rates = [limit.requests, limit.writes.filter(|_| request.is_write)];
            for (pace, rate) in self.rate_limiters.entry(key).or_default().iter_mut().zip(rates) {
                if let Some(rate) = rate {
                    look(*number, limit, pace, f64::from(rate));
                }
            }
        }
    }
}

fn request_cost(request: &Request<'_>) -> u32 {
    if request.is_write { WRITE_COST } else { 1 }
}

#[cfg(test)]
mod tests;
