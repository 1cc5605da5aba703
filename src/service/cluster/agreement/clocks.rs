//! Differences between the clocks of members. The comparison of states asks each member once a second, so its answers carry
//! the time.
//!
//! Small differences are only reported: operators compare the times of logs and histories, and each node decides by its own
//! clock whether a login token has expired. `service::wall_clock` handles large ones.

use std::collections::BTreeMap;

use raft::NodeId;

/// Difference from which it is reported, ms.
const REPORTED_FROM_MS: i64 = 1_000;

/// Number of rounds that must find it. A node that stood still for a moment answers with an old time.
const ROUNDS: u32 = 5;

/// Time of another node compared with that of this one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Offset {
    /// The member's time minus the time here, ms.
    ms: i64,
    /// Maximum error, ms.
    error_ms: i64,
}

impl Offset {
    /// `theirs` was read between `asked` and `answered`, all in ms since 1970. `None` if the other node told no time.
    pub(super) fn of(theirs: i64, asked: i64, answered: i64) -> Option<Offset> {
        let error_ms = answered
            .checked_sub(asked)
            .filter(|took| *took >= 0)?
            .div_euclid(2)
            + 1;
        let ms = theirs.checked_sub(asked.checked_add(error_ms)?)?;
        (theirs > 0).then_some(Offset { ms, error_ms })
    }

    fn is_wrong(self) -> bool {
        self.ms.saturating_abs().saturating_sub(self.error_ms) >= REPORTED_FROM_MS
    }
}

/// Members whose clocks differ from that of this node.
#[derive(Clone, Debug, Default)]
pub(super) struct Clocks(BTreeMap<NodeId, (u32, Offset)>);

impl Clocks {
    /// Takes the offsets of one round. Members without an answer are forgotten.
    pub(super) fn round(&mut self, offsets: impl IntoIterator<Item = (NodeId, Offset)>) {
        let wrong = offsets.into_iter().filter(|(_, offset)| offset.is_wrong());
        let wrong = wrong.map(|(node, offset)| {
            let rounds = self.0.get(&node).map_or(0, |(rounds, _)| *rounds);
            (node, (rounds.saturating_add(1), offset))
        });
        self.0 = wrong.collect();
    }

    /// One sentence for each difference, for operators.
    pub(super) fn warnings(&self, here: NodeId) -> Vec<String> {
        let lasting = self.0.iter().filter(|(_, (rounds, _))| *rounds >= ROUNDS);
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
    fn a_lasting_difference_is_told_and_a_slow_answer_is_not() {
        let mut clocks = Clocks::default();
        let offset = |theirs| Offset::of(theirs, 100_000, 100_010).expect("an offset");
        let round = |clocks: &mut Clocks, theirs: i64| clocks.round([(NodeId(2), offset(theirs))]);
        for _ in 1..ROUNDS {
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
        // The answer took 3 s, so the time may have been read at any moment of them.
        let slow = Offset::of(102_400, 100_000, 103_000).expect("an offset");
        assert!(!slow.is_wrong(), "{slow:?}");
    }

    #[test]
    fn nodes_without_a_time_and_impossible_times_are_left_out() {
        assert_eq!(Offset::of(0, 100_000, 100_001), None, "an older version");
        assert_eq!(
            Offset::of(100_000, 100_001, 100_000),
            None,
            "the clock here was set back"
        );
        assert_eq!(Offset::of(i64::MIN, 100_000, 100_001), None);
        let far = Offset::of(i64::MAX, 0, 0).expect("an offset");
        assert!(far.is_wrong());
    }
}
