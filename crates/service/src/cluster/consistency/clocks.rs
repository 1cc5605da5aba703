//! Clock skew between members. The state comparison queries each member once a second, so its responses also carry the
//! member's wall-clock time.
//!
//! Small skew is only reported. It matters because operators compare timestamps in logs and histories, and each node
//! uses its own clock to decide whether a login token has expired. `service::base::wall_clock` handles large skew.

use std::collections::BTreeMap;

use raft::NodeId;

/// Minimum skew that is reported, in milliseconds.
const SKEW_THRESHOLD_MS: i64 = 1_000;

/// Number of measurements that must show clock skew before it is reported. A node that was briefly paused
/// responds with an old time.
const CONFIRMATION_ROUNDS: u32 = 5;

/// Clock offset of a peer relative to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ClockOffset {
    /// The member's time minus the local time, in milliseconds.
    ms: i64,
    /// Maximum error, in milliseconds.
    error_ms: i64,
}

impl ClockOffset {
    /// Estimates a peer's clock offset. The peer's time `theirs` was read between `asked` and `answered`, all
    /// as Unix time in milliseconds. `None` if the times are impossible.
    pub(super) fn measure(theirs: i64, asked: i64, answered: i64) -> Option<ClockOffset> {
        let error_ms = answered
            .checked_sub(asked)
            .filter(|took| *took >= 0)?
            .div_euclid(2)
            + 1;
        let ms = theirs.checked_sub(asked.checked_add(error_ms)?)?;
        Some(ClockOffset { ms, error_ms })
    }

    fn is_skewed(self) -> bool {
        self.ms.saturating_abs().saturating_sub(self.error_ms) >= SKEW_THRESHOLD_MS
    }
}

/// Members whose clocks differ from that of this node.
#[derive(Clone, Debug, Default)]
pub(super) struct ClockSkewTracker(BTreeMap<NodeId, (u32, ClockOffset)>);

impl ClockSkewTracker {
    /// Records the clock offsets from one round of peer queries. Members that did not respond are removed.
    pub(super) fn record_round(&mut self, offsets: impl IntoIterator<Item = (NodeId, ClockOffset)>) {
        let wrong = offsets.into_iter().filter(|(_, offset)| offset.is_skewed());
        let wrong = wrong.map(|(node, offset)| {
            let rounds = self.0.get(&node).map_or(0, |(rounds, _)| *rounds);
            (node, (rounds.saturating_add(1), offset))
        });
        self.0 = wrong.collect();
    }

    /// One warning for each member with clock skew.
    pub(super) fn warnings(&self, here: NodeId) -> Vec<String> {
        let lasting = self
            .0
            .iter()
            .filter(|(_, (rounds, _))| *rounds >= CONFIRMATION_ROUNDS);
        lasting
            .map(|(node, (_, offset))| {
                let direction = if offset.ms > 0 { "ahead of" } else { "behind" };
                format!(
                    "the clock of node {node} is {} s {direction} the clock of node {here}: check the time \
                     synchronization (NTP) of both hosts",
                    offset.ms.unsigned_abs().div_ceil(1_000)
                )
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn persistent_skew_is_reported_but_slow_response_is_not() {
        let mut clocks = ClockSkewTracker::default();
        let offset = |theirs| ClockOffset::measure(theirs, 100_000, 100_010).expect("an offset");
        let round =
            |clocks: &mut ClockSkewTracker, theirs: i64| clocks.record_round([(NodeId(2), offset(theirs))]);
        for _ in 1..CONFIRMATION_ROUNDS {
            round(&mut clocks, 65_000);
            assert!(clocks.warnings(NodeId(1)).is_empty());
        }
        round(&mut clocks, 65_000);
        let [warning] = &clocks.warnings(NodeId(1))[..] else {
            panic!("one warning expected: {clocks:?}")
        };
        assert!(
            warning.contains("node 2 is 36 s behind the clock of node 1"),
            "{warning}"
        );
        round(&mut clocks, 100_900);
        assert!(clocks.warnings(NodeId(1)).is_empty());
        // The response took 3 s, so the peer's clock may have been read at any point in that interval.
        let slow = ClockOffset::measure(102_400, 100_000, 103_000).expect("an offset");
        assert!(!slow.is_skewed(), "{slow:?}");
    }

    #[test]
    fn impossible_times_are_ignored() {
        assert_eq!(
            ClockOffset::measure(100_000, 100_001, 100_000),
            None,
            "the clock here was set back"
        );
        assert_eq!(ClockOffset::measure(i64::MIN, 100_000, 100_001), None);
        let far = ClockOffset::measure(i64::MAX, 0, 0).expect("an offset");
        assert!(far.is_skewed());
    }
}
