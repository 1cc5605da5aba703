//! Limits how often an application is asked to move to another node.
//!
//! A client that knows no better node returns on a new connection, so requests are counted per application. The first
//! few follow each other quickly, because a load balancer may send the client back by chance.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, Hash};
use std::time::Duration;

use tokio::time::Instant;

use super::duties::Impairment;

/// Number of requests without a backoff. An isolated node sends no more than these.
const QUICK_REQUESTS: u32 = 5;
pub(super) const INTERVAL_MIN: Duration = Duration::from_secs(3);
const INTERVAL_MAX: Duration = Duration::from_secs(300);
/// An application that was not asked for this long is forgotten when the table is full.
const RETENTION: Duration = Duration::from_secs(600);
/// Maximum number of tracked applications. Additional ones are not asked to move.
const APPLICATIONS_MAX: usize = 500_000;

/// The requests to move that a node has sent since its impairment began.
#[derive(Debug, Default)]
pub struct MoveRequests {
    /// The time of the last request and the number of requests, by the hash of the application.
    sent: HashMap<u64, (Instant, u32)>,
    swept: Option<Instant>,
}

impl MoveRequests {
    /// Counts a request if one is due. The result is the same for all calls with the same `now`.
    pub fn take(&mut self, application: impl Hash, reason: Impairment, now: Instant) -> bool {
        let key = self.sent.hasher().hash_one(application);
        if self.sent.len() >= APPLICATIONS_MAX && self.swept.is_none_or(|at| now >= at + INTERVAL_MAX) {
            self.swept = Some(now);
            self.sent.retain(|_, (last, _)| now < *last + RETENTION);
        }
        if self.sent.len() >= APPLICATIONS_MAX && !self.sent.contains_key(&key) {
            return false;
        }
        let (last, count) = self.sent.entry(key).or_insert((now, 1));
        let backoff = 2_u32.saturating_pow((*count + 1).saturating_sub(QUICK_REQUESTS));
        let is_exhausted = reason == Impairment::Isolated && *count >= QUICK_REQUESTS;
        if !is_exhausted && now >= *last + (INTERVAL_MIN * backoff).min(INTERVAL_MAX) {
            (*last, *count) = (now, *count + 1);
        }
        *last == now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds_with_requests(reason: Impairment) -> Vec<u64> {
        let (mut requests, start) = (MoveRequests::default(), engine::clock::now());
        let is_due = |second: &u64| {
            let now = start + Duration::from_secs(*second);
            let is_due = requests.take("shop", reason, now);
            assert_eq!(
                requests.take("shop", reason, now),
                is_due,
                "its second connection"
            );
            is_due
        };
        (0..1_000).filter(is_due).collect()
    }

    #[test]
    fn lagging_node_backs_off_and_isolated_node_stops() {
        assert_eq!(
            seconds_with_requests(Impairment::Lagging),
            [0, 3, 6, 9, 12, 18, 30, 54, 102, 198, 390, 690, 990]
        );
        assert_eq!(seconds_with_requests(Impairment::Isolated), [0, 3, 6, 9, 12]);
    }
}
