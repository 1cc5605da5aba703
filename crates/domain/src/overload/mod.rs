//! Decides which requests wait while a node has more work than it can do, or while an operator limits a client.
//!
//! [`Gate`] is a plain value: a request and the time go in, and a [`Verdict`] comes out. Requests are delayed first and
//! refused last, because SDKs repeat a refused request at once.
//!
//! - `shares`: without settings, the busiest clients are slowed down until the node keeps up again.
//! - `limit`: what operators set.
//! - `pace`: spreads the requests of one client over time, for both.
//! - `proxies`: tells the restart of a proxy from the end of the applications behind it.

mod limit;
mod pace;
mod proxies;
mod shares;

use std::collections::HashMap;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

pub use limit::{LIMITS_MAX, Limit};
pub use proxies::Proxies;
pub use shares::Strain;

use crate::model::Subnet;
use pace::Pace;
use shares::Shares;

/// Longest time for which a request waits. SDKs give up after 3 s.
pub const WAIT_MAX: Duration = Duration::from_secs(2);
/// Cost of a write. A read costs 1.
pub const WRITE_COST: u32 = 5;
/// Each full part of this size in an answer costs as much as a read.
pub const COST_BYTES: usize = 64 << 10;

/// A limit lets the requests of this time pass at once.
const LIMIT_BURST: Duration = Duration::from_secs(10);
/// Maximum number of clients that are counted for shares, and again for limits. Further ones are not delayed until there
/// is room.
const CLIENTS_MAX: usize = 32_768;

/// Whoever gets one share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Client {
    /// Its address.
    pub address: IpAddr,
    /// Tells the gRPC connections of a trusted proxy apart, which carry no address of their client. Otherwise `None`.
    pub connection: Option<u64>,
}

/// A request that is no lifeline.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// Who sends it.
    pub client: Client,
    /// Name of its user; empty without a login.
    pub user: &'a str,
    /// Whether that user has proved to be an administrator.
    pub is_administrator: bool,
    /// Whether it changes something.
    pub is_write: bool,
}

/// Why a request does not start at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The node is under pressure, and the client has used its share.
    Pressure,
    /// The limit with this number.
    Limit(u32),
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reason::Pressure => f.write_str("pressure"),
            Reason::Limit(number) => write!(f, "limit {number}"),
        }
    }
}

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It starts now.
    Go,
    /// It starts now, but exceeds the limit with this number, which only counts.
    Observed(u32),
    /// It starts after this time, which is at most [`WAIT_MAX`].
    Wait(Duration, Reason),
    /// It would have to wait longer. It is not carried out, and costs its client nothing.
    Refuse(Reason),
}

/// The shares and limits of one node. All times are monotonic, and count from any fixed moment.
#[derive(Debug, Default)]
pub struct Gate {
    shares: Shares,
    /// The limits with their numbers and parsed addresses.
    limits: Vec<(u32, Option<Subnet>, Limit)>,
    /// For each limit and client: the pace of all requests, and that of writes.
    paces: HashMap<(u32, Client), [Pace; 2]>,
}

impl Gate {
    /// True while the node is under pressure.
    pub fn has_pressure(&self) -> bool {
        self.shares.has_pressure()
    }

    /// False if every request goes at once, so that nobody has to ask.
    pub fn is_needed(&self) -> bool {
        self.has_pressure() || !self.limits.is_empty()
    }

    /// Replaces the limits. Clients keep what they have used of those that stay.
    pub fn set_limits(&mut self, limits: Vec<(u32, Limit)>) {
        let parsed = limits.into_iter().filter_map(|(number, limit)| {
            let network = limit.network().ok()?;
            Some((number, network, limit))
        });
        let before = std::mem::replace(&mut self.limits, parsed.collect());
        let same = self.limits.iter().filter(|limit| before.contains(limit));
        let same: Vec<u32> = same.map(|(number, ..)| *number).collect();
        self.paces.retain(|(number, _), _| same.contains(number));
    }

    /// Takes a measurement of the node, and forgets clients that have become quiet. To be called every 50 to 100 ms.
    pub fn tick(&mut self, now: Duration, strain: Strain) {
        self.shares.tick(now, strain);
        self.paces
            .retain(|_, paces| !paces.iter().all(|pace| pace.is_rested(now)));
    }

    /// Decides about a request that arrives now, and charges its client unless it is refused.
    pub fn decide(&mut self, request: &Request<'_>, now: Duration) -> Verdict {
        let by_share = self.shares.wait(request, now);
        let (mut longest, mut observed) = ((by_share, Reason::Pressure), None);
        self.each_pace(request, |number, limit, pace, rate| {
            let wait = pace.wait(now, 1, rate, LIMIT_BURST);
            if limit.observes && !wait.is_zero() {
                observed = Some(number);
            } else if wait > longest.0 {
                longest = (wait, Reason::Limit(number));
            }
        });
        let (wait, reason) = longest;
        if wait > WAIT_MAX {
            return Verdict::Refuse(reason);
        }
        self.shares.charge(request.client, cost(request), now);
        self.each_pace(request, |_, limit, pace, rate| {
            // What exceeds an observing limit is not slowed down, so its debt would grow without end.
            if !limit.observes || pace.wait(now, 1, rate, LIMIT_BURST).is_zero() {
                pace.charge(now, 1, rate);
            }
        });
        match wait.is_zero() {
            true => observed.map_or(Verdict::Go, Verdict::Observed),
            false => Verdict::Wait(wait, reason),
        }
    }

    /// Charges a client with a cost that only its answer has shown.
    pub fn charge(&mut self, client: Client, cost: u32, now: Duration) {
        self.shares.charge(client, cost, now);
    }

    /// Decides about a connection that is the `count`th of its address. It never waits.
    pub fn decide_connection(&self, address: IpAddr, count: usize) -> Verdict {
        let mut verdict = Verdict::Go;
        for (number, network, limit) in &self.limits {
            let is_beyond = limit.connections.is_some_and(|max| count > max as usize);
            if is_beyond && network.is_some_and(|network| network.contains(address)) {
                if !limit.observes {
                    return Verdict::Refuse(Reason::Limit(*number));
                }
                verdict = Verdict::Observed(*number);
            }
        }
        verdict
    }

    /// Calls `look` with each rate of a limit that holds for the request.
    fn each_pace(&mut self, request: &Request<'_>, mut look: impl FnMut(u32, &Limit, &mut Pace, f64)) {
        if request.is_administrator {
            return;
        }
        for (number, network, limit) in &self.limits {
            let is_meant = network.is_none_or(|network| network.contains(request.client.address))
                && limit.holds_for(request.user);
            let key = (*number, request.client);
            if !is_meant || (self.paces.len() >= CLIENTS_MAX && !self.paces.contains_key(&key)) {
                continue;
            }
            let rates = [limit.requests, limit.writes.filter(|_| request.is_write)];
            for (pace, rate) in self.paces.entry(key).or_default().iter_mut().zip(rates) {
                if let Some(rate) = rate {
                    look(*number, limit, pace, f64::from(rate));
                }
            }
        }
    }
}

fn cost(request: &Request<'_>) -> u32 {
    if request.is_write { WRITE_COST } else { 1 }
}

#[cfg(test)]
mod tests;
