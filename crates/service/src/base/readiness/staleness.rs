//! Detects when a running node becomes stale, and when it recovers. Performs no I/O and reads no clock.
//!
//! A node lags only if it makes no progress at all while an up-to-date peer is ahead. A slow node stays current, and
//! the node that is furthest ahead never lags, so load cannot take all nodes out of service.

use std::time::Duration;

use raft::{Index, NodeId};
use tokio::time::Instant;

/// Time for which lag or isolation must persist before it is reported. The first observation comes up to a
/// second after the condition begins.
const CONDITION_DURATION_MIN: Duration = Duration::from_secs(4);

/// Minimum number of observations before lag or isolation is reported. After a pause of the entire process,
/// two observations can be far apart.
const OBSERVATIONS_MIN: u32 = 3;

/// Why the state of a node may be stale.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Staleness {
    /// The state is not stale.
    #[default]
    None,
    /// The node has no leader, and knows of no log entry that it is missing.
    Isolated,
    /// The node was lagging, and now reaches neither a leader nor an up-to-date peer. In that case stale data is better
    /// than none.
    IsolatedBehind,
    /// The node is not applying entries, and an up-to-date peer is ahead.
    Lagging,
}

/// The result of one round of status requests to the peers.
#[derive(Clone, Copy, Debug)]
pub struct PeerObservation {
    /// The applied index of this node, read after the responses.
    pub applied: Index,
    /// Whether this node knows a leader.
    pub has_leader: bool,
    /// The up-to-date peer with the highest applied index.
    pub best_peer: Option<(NodeId, Index)>,
}

/// Derives this node's [`Staleness`] from periodic status responses of its peers.
#[derive(Debug, Default)]
pub struct StalenessDetector {
    staleness: Staleness,
    /// This node's applied index at the previous observation.
    applied: Index,
    /// A peer's applied index when this node last stalled. This node is up to date again once it reaches that
    /// index.
    target: Index,
    stuck: ConditionStreak,
    leaderless: ConditionStreak,
    /// Consecutive observations without a leader and without an up-to-date peer.
    abandoned: ConditionStreak,
}

impl StalenessDetector {
    /// Updates the staleness from one round of peer status responses.
    pub fn observe(&mut self, now: Instant, seen: PeerObservation) -> Staleness {
        let ahead = seen
            .best_peer
            .map(|(_, index)| index)
            .filter(|index| *index > seen.applied);
        if std::mem::replace(&mut self.applied, seen.applied) != seen.applied {
            self.stuck = ConditionStreak::default();
        }
        let is_stuck = self.stuck.record_and_check_duration(now, ahead.is_some());
        let is_leaderless = self.leaderless.record_and_check_duration(now, !seen.has_leader);
        let is_abandoned = self
            .abandoned
            .record_and_check_duration(now, !seen.has_leader && seen.best_peer.is_none());
        if is_stuck {
            self.target = ahead.unwrap_or_default();
        } else if ahead.is_none() && seen.best_peer.is_some() {
            // Reset the target index: after a restore or a forced recovery, the cluster may never reach it.
            self.target = Index(0);
        }
        self.staleness = match (seen.applied < self.target, self.staleness) {
            (true, _) if is_abandoned => Staleness::IsolatedBehind,
            (true, Staleness::IsolatedBehind) if ahead.is_none() => Staleness::IsolatedBehind,
            (true, _) => Staleness::Lagging,
            (false, _) if is_leaderless => Staleness::Isolated,
            (false, _) => Staleness::None,
        };
        self.staleness
    }
}

/// Consecutive observations of a condition: the time of the first one, and their number.
#[derive(Debug, Default)]
struct ConditionStreak(Option<(Instant, u32)>);

impl ConditionStreak {
    /// Records an observation. Returns whether the condition has lasted long enough.
    fn record_and_check_duration(&mut self, now: Instant, holds: bool) -> bool {
        let (since, count) = self.0.unwrap_or((now, 0));
        self.0 = holds.then_some((since, count.saturating_add(1)));
        self.0
            .is_some_and(|(since, count)| count >= OBSERVATIONS_MIN && now - since >= CONDITION_DURATION_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct SimulatedNode {
        detector: StalenessDetector,
        now: Instant,
    }

    impl SimulatedNode {
        fn new() -> SimulatedNode {
            SimulatedNode {
                detector: StalenessDetector::default(),
                now: engine::clock::now(),
            }
        }

        /// Feeds the detector the same observation once per second, and returns the final result.
        fn observe_for_seconds(
            &mut self,
            seconds: u32,
            applied: u64,
            has_leader: bool,
            peer: Option<u64>,
        ) -> Staleness {
            let best_peer = peer.map(|index| (NodeId(2), Index(index)));
            let seen = PeerObservation {
                applied: Index(applied),
                has_leader,
                best_peer,
            };
            for _ in 0..seconds {
                self.now += Duration::from_secs(1);
                self.detector.observe(self.now, seen);
            }
            self.detector.staleness
        }
    }

    #[test]
    fn node_without_progress_lags_until_caught_up() {
        let mut node = SimulatedNode::new();
        assert_eq!(node.observe_for_seconds(4, 10, true, Some(20)), Staleness::None);
        assert_eq!(
            node.observe_for_seconds(1, 10, true, Some(20)),
            Staleness::Lagging
        );
        assert_eq!(
            node.observe_for_seconds(1, 15, true, Some(30)),
            Staleness::Lagging,
            "still missing entries"
        );
        assert_eq!(node.observe_for_seconds(1, 25, true, Some(40)), Staleness::None);
    }

    #[test]
    fn slow_node_is_not_reported_as_lagging() {
        let mut node = SimulatedNode::new();
        for step in 1..50 {
            assert_eq!(
                node.observe_for_seconds(3, step, true, Some(step * 1_000)),
                Staleness::None
            );
        }
    }

    #[test]
    fn first_write_after_idle_hour_is_not_lag() {
        let mut node = SimulatedNode::new();
        node.observe_for_seconds(3_600, 10, true, Some(10));
        assert_eq!(node.observe_for_seconds(1, 10, true, Some(11)), Staleness::None);
    }

    #[test]
    fn process_pause_is_not_lag() {
        let mut node = SimulatedNode::new();
        node.observe_for_seconds(1, 10, true, Some(11));
        node.now += Duration::from_secs(60);
        assert_eq!(node.observe_for_seconds(1, 10, true, Some(500)), Staleness::None);
    }

    #[test]
    fn leaderless_node_is_isolated_unless_peer_is_ahead() {
        let mut node = SimulatedNode::new();
        assert_eq!(node.observe_for_seconds(4, 10, false, None), Staleness::None);
        assert_eq!(node.observe_for_seconds(1, 10, false, None), Staleness::Isolated);
        assert_eq!(
            node.observe_for_seconds(5, 10, false, Some(10)),
            Staleness::Isolated
        );
        assert_eq!(
            node.observe_for_seconds(5, 10, false, Some(11)),
            Staleness::Lagging
        );
        assert_eq!(node.observe_for_seconds(1, 11, true, Some(11)), Staleness::None);
    }

    #[test]
    fn lagging_node_serves_again_without_up_to_date_peer() {
        let mut node = SimulatedNode::new();
        node.observe_for_seconds(5, 10, true, Some(20));
        assert_eq!(node.observe_for_seconds(2, 10, false, None), Staleness::Lagging);
        assert_eq!(
            node.observe_for_seconds(3, 10, false, None),
            Staleness::IsolatedBehind
        );
        assert_eq!(
            node.observe_for_seconds(1, 10, true, Some(20)),
            Staleness::Lagging
        );
    }
}
