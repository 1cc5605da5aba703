//! Decides which duties a node keeps. A node that runs but cannot perform a duty must leave it to the others, as it
//! would if it had stopped. Performs no I/O and reads no clock.

use std::time::Duration;

use raft::{Index, NodeId};

/// How long the clock of the leader must be wrong before it transfers leadership.
const WRONG_CLOCK_TOLERANCE: Duration = Duration::from_secs(15);
/// After this time without applying an entry, even a member with a slow disk is a better leader.
const STALL_TOLERANCE: Duration = Duration::from_secs(30);

/// Why a node gives up its clients, and its share of heartbeats and health checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Impairment {
    /// A peer is known to serve clients better, so they are asked to move for as long as this lasts.
    Lagging,
    /// No leader is reachable. There may be no better node, so clients are asked to move only after a while.
    Isolated,
}

/// A peer that follows the leader.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CurrentPeer {
    pub(crate) id: NodeId,
    pub(crate) applied: Index,
    pub(crate) has_slow_disk: bool,
}

/// What a leader knows about itself.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LeaderCondition<'a> {
    /// While it lags, the time since it last applied an entry.
    pub(crate) stalled_for: Option<Duration>,
    /// While its clock is wrong: for how long, and the members whose clocks are right.
    pub(crate) wrong_clock: Option<(Duration, &'a [NodeId])>,
}

impl LeaderCondition<'_> {
    /// The member that should take over leadership, and why. Low disk space is handled by the Raft core.
    pub(crate) fn successor(self, peers: &[CurrentPeer]) -> Option<(NodeId, &'static str)> {
        let best = |is_fit: &dyn Fn(&CurrentPeer) -> bool| {
            let fit = peers.iter().filter(|peer| is_fit(peer));
            fit.max_by_key(|peer| (!peer.has_slow_disk, peer.applied))
                .map(|peer| peer.id)
        };
        // If all disks are slow, a transfer would only add an election to the delay.
        if let Some(stalled_for) = self.stalled_for {
            let to = best(&|peer| !peer.has_slow_disk || stalled_for >= STALL_TOLERANCE)?;
            return Some((to, "this node does not apply log entries"));
        }
        let (_, right) = self
            .wrong_clock
            .filter(|(lasted, _)| *lasted >= WRONG_CLOCK_TOLERANCE)?;
        Some((
            best(&|peer| right.contains(&peer.id) && !peer.has_slow_disk)?,
            "the clock of this node is wrong",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn successor(leader: LeaderCondition<'_>, slow: [bool; 2]) -> Option<u64> {
        let peer = |id, has_slow_disk| CurrentPeer {
            id: NodeId(id),
            applied: Index(id),
            has_slow_disk,
        };
        leader
            .successor(&[peer(2, slow[0]), peer(3, slow[1])])
            .map(|(to, _)| to.0)
    }

    #[test]
    fn stalled_leader_hands_over_only_to_a_faster_disk() {
        let stalled = |seconds| LeaderCondition {
            stalled_for: Some(Duration::from_secs(seconds)),
            wrong_clock: None,
        };
        assert_eq!(successor(LeaderCondition::default(), [false, false]), None);
        assert_eq!(successor(stalled(5), [false, true]), Some(2));
        assert_eq!(successor(stalled(29), [true, true]), None);
        assert_eq!(successor(stalled(30), [true, true]), Some(3));
    }

    #[test]
    fn lasting_clock_error_hands_over_to_a_right_clock() {
        let wrong = |seconds| LeaderCondition {
            stalled_for: None,
            wrong_clock: Some((Duration::from_secs(seconds), &[NodeId(2)])),
        };
        assert_eq!(successor(wrong(14), [false, false]), None);
        assert_eq!(successor(wrong(15), [true, false]), None, "it would hand back");
        assert_eq!(successor(wrong(15), [false, false]), Some(2));
    }
}
