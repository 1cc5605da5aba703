//! Logical time of the registry.
//!
//! There are two clocks, because their requirements conflict.
//!
//! - *Lists*: the timestamp of a service must never be lower than one that a subscriber has received before, even after
//!   a restart. This clock therefore starts above every timestamp that the previous run of this node may have issued,
//!   which can be up to a minute ahead of the wall clock. A burst of changes to one service advances it by another
//!   millisecond each.
//! - *Operations* of clients are ordered by the time at which any node received them, and the latest one wins. This
//!   clock must not jump ahead. Otherwise an operation on a node that has not seen the jump would sort before an
//!   earlier operation elsewhere, and an instance deregistered on that node would stay registered. This clock therefore
//!   tracks the wall clock, even across restarts.

/// A logical timestamp in milliseconds. Among the timestamps of one service (`lastRefTime` in Nacos) or of
/// one instance, the higher one is later, regardless of which nodes allocated them. Service timestamps are
/// never compared with instance timestamps, because they come from different clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timestamp(pub u64);

/// A logical clock that allocates timestamps. It starts at the wall clock, or above the highest timestamp
/// that an earlier run of this node may have allocated, and advances with the monotonic clock. A higher
/// timestamp from a peer moves it forward; it never moves back. So even a node with a slow clock allocates
/// timestamps above those that a failed peer sent to subscribers, which ignore a list whose timestamp is not
/// higher than the last one.
#[derive(Clone, Debug)]
pub struct TimestampClock {
    /// The timestamp at the monotonic time 0.
    base: u64,
}

impl TimestampClock {
    /// Creates a clock that reads `floor` at the monotonic time `now_ms`. `floor` is the maximum of the wall
    /// clock (Unix time in milliseconds) and the highest timestamp of earlier runs.
    pub fn new(floor: u64, now_ms: u64) -> TimestampClock {
        TimestampClock {
            base: floor.saturating_sub(now_ms),
        }
    }

    /// Returns the current logical time.
    pub fn now(&self, now_ms: u64) -> Timestamp {
        Timestamp(self.base.saturating_add(now_ms))
    }

    /// Allocates a timestamp that is above `last` and not below the current time.
    pub fn next_timestamp(&mut self, now_ms: u64, last: Timestamp) -> Timestamp {
        let stamp = self.now(now_ms).max(Timestamp(last.0.saturating_add(1)));
        self.observe(now_ms, stamp);
        stamp
    }

    /// Advances the clock to an observed timestamp, so that no lower timestamp is allocated afterwards.
    pub fn observe(&mut self, now_ms: u64, heard: Timestamp) {
        self.base = self.base.max(heard.0.saturating_sub(now_ms));
    }
}

/// The two logical clocks of a registry: one for instance lists and one for client operations.
#[derive(Clone, Debug)]
pub struct RegistryClocks {
    /// Timestamps of services, which consumers receive with each instance list.
    pub lists: TimestampClock,
    /// Timestamps of instance records, which order the operations on an instance.
    pub records: TimestampClock,
}

/// Starts both logical clocks (for instance lists and for client operations) at the same time.
impl From<TimestampClock> for RegistryClocks {
    fn from(clock: TimestampClock) -> RegistryClocks {
        RegistryClocks {
            lists: clock.clone(),
            records: clock,
        }
    }
}

impl RegistryClocks {
    /// Returns the current time of the logical clocks for instance lists and client operations.
    pub fn now(&self, now_ms: u64) -> LogicalTimes {
        LogicalTimes {
            lists: self.lists.now(now_ms),
            records: self.records.now(now_ms),
        }
    }

    /// Advances both logical clocks to a peer's times, so that no lower timestamp is allocated afterwards.
    pub fn observe(&mut self, now_ms: u64, heard: LogicalTimes) {
        self.lists.observe(now_ms, heard.lists);
        self.records.observe(now_ms, heard.records);
    }
}

/// The readings of a registry's logical clocks for instance lists and client operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogicalTimes {
    /// Time of the clock for instance lists; see [`RegistryClocks::lists`].
    pub lists: Timestamp,
    /// Time of the clock for client operations; see [`RegistryClocks::records`]. 0 if the sender runs a version with a
    /// single clock.
    pub records: Timestamp,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_increase_regardless_of_observed_values() {
        let mut clock = TimestampClock::new(1_000, 50);
        assert_eq!(clock.now(50), Timestamp(1_000));
        assert_eq!(clock.next_timestamp(60, Timestamp(0)), Timestamp(1_010));
        assert_eq!(clock.next_timestamp(60, Timestamp(1_010)), Timestamp(1_011));
        clock.observe(61, Timestamp(5_000));
        assert_eq!(clock.next_timestamp(61, Timestamp(0)), Timestamp(5_000));
        assert_eq!(clock.next_timestamp(61, Timestamp(5_000)), Timestamp(5_001));
        clock.observe(62, Timestamp(3));
        assert_eq!(clock.now(62), Timestamp(5_002), "never back");
    }
}
