//! Decides when a client is asked to move to another node.
//!
//! A lagging node knows a better node, and asks at once. A client that does not know that node returns on a new
//! connection, so [`MoveRequests`] backs off for each application.
//!
//! An isolated node cannot tell a partition from a lost quorum, where a move only does harm. It waits, and then asks
//! every connection that is old enough (`isolation_connection_age`), for as long as the isolation lasts.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasher as _, Hash};
use std::time::Duration;

use raft::NodeId;
use tokio::time::Instant;

/// How long a node is isolated before it asks anyone. Detecting the isolation takes about 6 s more.
const ISOLATION_DELAY: Duration = Duration::from_secs(14);
/// After this time of isolation, the majority has dropped the instances of this node, so moves are less urgent.
const ISOLATION_URGENT_PERIOD: Duration = Duration::from_secs(40);
/// SDKs can deadlock or lose their listeners if they move while they restore their state.
pub const URGENT_CONNECTION_AGE: Duration = Duration::from_secs(10);
/// Lets an SDK that tries the nodes in turn reach the majority within 45 s.
const LATER_CONNECTION_AGE: Duration = Duration::from_secs(27);
/// The Java config client shuffles its nodes, so it can select this one twice in a row. Both attempts must fit into
/// the minute after a quorum returns, along with the election and any requests that the client ignores.
pub const JAVA_CONFIG_CONNECTION_AGE: Duration = Duration::from_secs(22);
/// The age at which a long poll fails on an isolated node. The shortest polls last 9.5 s.
pub(super) const POLL_AGE: Duration = Duration::from_secs(9);

/// Number of requests without a backoff. A load balancer may send the client back by chance.
const QUICK_REQUESTS: u32 = 5;
const INTERVAL_MIN: Duration = Duration::from_secs(3);
const INTERVAL_MAX: Duration = Duration::from_secs(300);
/// An application that was not asked for this long is forgotten when the table is full.
const RETENTION: Duration = Duration::from_secs(600);
/// Maximum number of tracked applications. Additional ones are not asked to move.
const APPLICATIONS_MAX: usize = 500_000;

/// The age from which an isolated node asks a connection to move; `None` while it asks nobody.
pub(super) fn isolation_connection_age(isolated_for: Duration) -> Option<Duration> {
    if isolated_for < ISOLATION_DELAY {
        None
    } else if isolated_for < ISOLATION_URGENT_PERIOD {
        Some(URGENT_CONNECTION_AGE)
    } else {
        Some(LATER_CONNECTION_AGE)
    }
}

/// Whether the voters that are not known to be `leaderless` are enough to have a leader.
pub(crate) fn may_have_majority(voters: &BTreeSet<NodeId>, leaderless: &BTreeSet<NodeId>) -> bool {
    voters.difference(leaderless).count() > voters.len() / 2
}

/// The requests to move that a node has sent since it learned of a better node.
#[derive(Debug, Default)]
pub struct MoveRequests {
    /// The time of the last request and the number of requests, by the hash of the application.
    sent: HashMap<u64, (Instant, u32)>,
    swept: Option<Instant>,
}

impl MoveRequests {
    /// Counts a request if one is due. The result is the same for all calls with the same `now`.
    pub fn take(&mut self, application: impl Hash, now: Instant) -> bool {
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
        if now >= *last + INTERVAL_MIN.saturating_mul(backoff).min(INTERVAL_MAX) {
            *last = now;
            *count += 1;
        }
        *last == now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds_with_requests() -> Vec<u64> {
        let mut requests = MoveRequests::default();
        let start = engine::clock::now();
        let is_due = |second: &u64| {
            let now = start + Duration::from_secs(*second);
            let is_due = requests.take("shop", now);
            assert_eq!(requests.take("shop", now), is_due, "its second connection");
            is_due
        };
        (0..1_000).filter(is_due).collect()
    }

    #[test]
    fn lagging_node_backs_off() {
        assert_eq!(
            seconds_with_requests(),
            [0, 3, 6, 9, 12, 18, 30, 54, 102, 198, 390, 690, 990]
        );
    }

    #[test]
    fn isolated_node_waits_and_then_asks_with_decreasing_urgency() {
        let seconds_of_a_day = (0..86_400).map(Duration::from_secs);
        let ages: Vec<_> = seconds_of_a_day.map(isolation_connection_age).collect();
        let waited_seconds = ages.iter().take_while(|age| age.is_none()).count();
        // An election ends within 10 s. The majority drops the node's instances after 30 s.
        assert!((10..30).contains(&waited_seconds), "{waited_seconds}");
        // `None` sorts first, so this also shows that the node never stops asking.
        assert!(ages.is_sorted());
        // An SDK that tries the other isolated node of five next must still reach the majority within a minute.
        let longest_age = ages.last().copied().flatten().expect("the node asks");
        assert!(longest_age * 2 < Duration::from_secs(60), "{longest_age:?}");
    }

    #[test]
    fn leaderless_voters_rule_out_a_majority() {
        let nodes = |count| (1..=count).map(NodeId).collect();
        for (voters, leaderless, expected) in [
            (1, 1, false),
            (2, 1, false),
            (3, 1, true),
            (3, 2, false),
            (4, 2, false),
            (5, 2, true),
            (5, 3, false),
        ] {
            assert_eq!(
                may_have_majority(&nodes(voters), &nodes(leaderless)),
                expected,
                "{leaderless} of {voters}"
            );
        }
    }
}
