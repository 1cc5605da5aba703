//! Selects the members that share the health checks of persistent instances. Performs no I/O and reads no clock.
//!
//! Only a current member can write results to the log, and it needs several checks in a row to get one. A member
//! that keeps restarting may never get that far, so its peers keep its share until it is stable. Meanwhile, two
//! nodes may check the same instance.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft::NodeId;
use tokio::time::Instant;

/// How long a peer must be current again before this node relies on it. Taking over an instance and checking it
/// three times takes about 20 s.
const STABLE_AFTER: Duration = Duration::from_secs(30);

/// Tracks which members were recently unable to run health checks.
#[derive(Debug, Default)]
pub(crate) struct HealthCheckers {
    /// The last time at which each unstable member was not current.
    unstable: BTreeMap<NodeId, Instant>,
}

impl HealthCheckers {
    /// Records a round of peer queries, and returns the members among which the `local` node divides the services.
    pub(crate) fn select(
        &mut self,
        local: NodeId,
        members: impl Iterator<Item = NodeId>,
        current: &BTreeSet<NodeId>,
        now: Instant,
    ) -> BTreeSet<u64> {
        for member in members.filter(|member| !current.contains(member)) {
            self.unstable.insert(member, now);
        }
        self.unstable.retain(|_, at| now - *at < STABLE_AFTER);
        current
            .iter()
            .filter(|member| **member == local || !self.unstable.contains_key(member))
            .map(|member| member.0)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds in which `local` selects node 3, while nodes 1 and 2 are always current.
    fn seconds_with_node_3(local: u64, is_current: impl Fn(u64) -> bool) -> Vec<u64> {
        let mut checkers = HealthCheckers::default();
        let start = engine::clock::now();
        let is_selected = |second: &u64| {
            let members = (1..=3).map(NodeId);
            let current = members.clone().filter(|id| id.0 != 3 || is_current(*second));
            let now = start + Duration::from_secs(*second);
            let selected = checkers.select(NodeId(local), members, &current.collect(), now);
            assert!(selected.is_superset(&[1, 2].into()), "{selected:?}");
            selected.contains(&3)
        };
        (0..100).filter(is_selected).collect()
    }

    #[test]
    fn peer_in_a_crash_loop_gets_no_checks() {
        for period in 2..=30 {
            let seconds = seconds_with_node_3(1, |second| !second.is_multiple_of(period));
            assert!(seconds.is_empty(), "a crash every {period} s: {seconds:?}");
        }
    }

    #[test]
    fn restarted_node_resumes_checks_before_its_peers_stop() {
        let is_current = |second| second > 10;
        assert_eq!(seconds_with_node_3(3, is_current), Vec::from_iter(11..100));
        assert_eq!(seconds_with_node_3(1, is_current), Vec::from_iter(40..100));
    }
}
