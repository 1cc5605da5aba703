//! Fair shares of a node that is under pressure.
//!
//! All clients have the same highest rate, the *share*. It lies below the rate of the busiest client while work waits for
//! the node, and rises otherwise. So the busiest clients get what the others leave. The pressure ends when the node keeps up
//! although no request is delayed.
//!
//! A new share shows its effect late, because the waiting requests have their times already. So it is tied to the rate that
//! the busiest client really has. A share that only rose and fell by factors would swing far beyond what the node can do.
//!
//! A slow machine looks like an overstrained one. So the share never falls below the mean of all clients, below twice the
//! rate of the quietest one, or below [`SHARE_MIN`]. A lone client and equal ones are therefore never delayed.

use std::collections::HashMap;
use std::time::Duration;

use super::pace::Pace;
use super::{CLIENTS_MAX, Client, Request, WAIT_MAX, cost};

/// Lowest share, in cost a second.
pub(super) const SHARE_MIN: f64 = 500.0;
/// A share lets the requests of this time pass at once.
const BURST: Duration = Duration::from_millis(250);
/// Time for which a node must be overstrained before it is under pressure.
const BEGINS_AFTER: Duration = Duration::from_millis(100);
/// Time without strain and without a delay after which the pressure ends.
const ENDS_AFTER: Duration = Duration::from_secs(1);
/// Requests of administrators from one address that pass each second, whatever the share. Further ones are ordinary:
/// whole fleets log in as an administrator.
const PRIVILEGED_MAX: u32 = 64;
/// A client is forgotten when its faded cost is below this. That takes 5 s after one read, the pause of an idle SDK.
const FORGOTTEN_BELOW: f64 = 0.005;

/// How a node has coped since the last measurement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strain {
    /// It has most of its time to spare.
    Idle,
    /// It keeps up.
    Busy,
    /// Work begins to wait for it. That causes no pressure, but lowers a share that exists.
    Tight,
    /// Work waits long for it, or a bound that is common to all clients is nearly reached.
    Over,
}

/// Pressure, and what each client has used since it began.
#[derive(Debug, Default)]
pub(super) struct Shares {
    /// Since when all measurements were [`Strain::Over`].
    over_since: Option<Duration>,
    /// When the node was last overstrained or has last delayed a request. `None` without pressure.
    pressed: Option<Duration>,
    /// Cost a second that each client may cause. `None` while nobody needs to be slowed down.
    share: Option<f64>,
    /// Empty without pressure.
    accounts: HashMap<Client, Account>,
    /// Seconds for which the accounts have counted, faded like their costs.
    seconds: f64,
    ticked: Duration,
}

#[derive(Debug, Default)]
struct Account {
    /// Cost of its requests. It fades to 1/e in a second.
    used: f64,
    pace: Pace,
    /// A second, and the number of requests of administrators in it.
    privileged: (u64, u32),
}

impl Shares {
    pub(super) fn has_pressure(&self) -> bool {
        self.pressed.is_some()
    }

    pub(super) fn tick(&mut self, now: Duration, strain: Strain) {
        let passed = now.saturating_sub(std::mem::replace(&mut self.ticked, now));
        self.over_since = (strain == Strain::Over).then(|| self.over_since.unwrap_or(now));
        let Some(pressed) = self.pressed else {
            // One late measurement is no pressure: the process may have stood still.
            let has_lasted = self.over_since.is_some_and(|since| now >= since + BEGINS_AFTER);
            self.pressed = has_lasted.then_some(now);
            return;
        };
        if strain != Strain::Over && now >= pressed + ENDS_AFTER {
            *self = Shares {
                ticked: now,
                ..Shares::default()
            };
            return;
        }
        self.seconds += passed.as_secs_f64();
        let share = self.next_share(strain);
        if let (None, Some(share)) = (self.share, share) {
            // Clients above the first share get no burst, because their requests already fill the queues.
            let busy = self.accounts.values_mut();
            busy.filter(|account| account.used > share * self.seconds)
                .for_each(|account| account.pace = Pace::paid_until(now + BURST));
        }
        self.share = share;
        if strain == Strain::Over {
            self.pressed = Some(now);
        }
        self.fade(now, (-passed.as_secs_f64()).exp());
    }

    fn next_share(&self, strain: Strain) -> Option<f64> {
        if self.accounts.len() < 2 || self.seconds == 0.0 {
            return None;
        }
        let rates = || self.accounts.values().map(|account| account.used / self.seconds);
        let (quietest, busiest) = (rates().fold(f64::MAX, f64::min), rates().fold(0.0, f64::max));
        let mean = rates().sum::<f64>() / self.accounts.len() as f64;
        let lowest = mean.max(2.0 * quietest).max(SHARE_MIN);
        let share = match (strain, self.share) {
            (Strain::Over, None) if busiest <= lowest => return None,
            (Strain::Over, share) => (share.unwrap_or(busiest) * 0.93).min(busiest * 0.5),
            (Strain::Tight, share) => share?.min(busiest * 0.7),
            (Strain::Busy, share) => (busiest * 1.04).clamp(share?, share? * 1.01),
            (Strain::Idle, share) => (busiest * 1.5).clamp(share?, share? * 1.2),
        };
        Some(share.max(lowest))
    }

    fn fade(&mut self, now: Duration, factor: f64) {
        // A full table makes room for a busy client that is not in it yet.
        let forgotten_below = match self.accounts.len() >= CLIENTS_MAX {
            true => SHARE_MIN / 10.0 * self.seconds * factor,
            false => FORGOTTEN_BELOW,
        };
        self.seconds *= factor;
        self.accounts.retain(|_, account| {
            account.used *= factor;
            account.used >= forgotten_below || account.pace.wait(now, 0, SHARE_MIN, BURST) > Duration::ZERO
        });
    }

    /// Time for which a request must wait for the share of its client.
    pub(super) fn wait(&mut self, request: &Request<'_>, now: Duration) -> Duration {
        let (Some(share), Some(account)) = (self.share, self.accounts.get_mut(&request.client)) else {
            return Duration::ZERO;
        };
        if request.is_administrator {
            let (second, count) = account.privileged;
            let count = if second == now.as_secs() { count } else { 0 };
            if count < PRIVILEGED_MAX {
                account.privileged = (now.as_secs(), count + 1);
                return Duration::ZERO;
            }
        }
        let wait = account.pace.wait(now, cost(request), share, BURST);
        if !wait.is_zero() {
            self.pressed = Some(now);
        }
        wait
    }

    pub(super) fn charge(&mut self, client: Client, cost: u32, now: Duration) {
        let is_full = self.accounts.len() >= CLIENTS_MAX && !self.accounts.contains_key(&client);
        if !self.has_pressure() || is_full {
            return;
        }
        let account = self.accounts.entry(client).or_default();
        account.used += f64::from(cost);
        if let Some(share) = self.share {
            account.pace.charge(now, cost, share);
            // One large answer must not shut its client out for long.
            account.pace.forgive_after(now + BURST + WAIT_MAX);
        }
    }

    #[cfg(test)]
    pub(super) fn clients(&self) -> usize {
        self.accounts.len()
    }
}
