//! Logical time of the registry.
//!
//! There are two clocks, because their requirements conflict.
//!
//! - *Lists*: the timestamp of a service must never be lower than one that a subscriber has received before, even after
//!   a restart. Go and Python consumers discard such a list, and keep their timestamps on disk. So this clock must also
//!   stay near the wall clock, or they could not move to another registry. It can get ahead, by a millisecond for each
//!   change in a burst, or by a lead that it inherits from an older version. It then runs at half speed until the
//!   other clock has caught up.
//! - *Operations* of clients are ordered by the time at which any node received them, and the latest one wins. This
//!   clock must not jump ahead. Otherwise an operation on a node that has not seen the jump would sort before an
//!   earlier operation elsewhere, and an instance deregistered on that node would stay registered. This clock therefore
//!   tracks the wall clock, even across restarts.

use super::injected_bugs::{RegistryBug, is_bug_enabled};

/// A logical timestamp in milliseconds. Among the timestamps of one service (`lastRefTime` in Nacos) or of
/// one instance, the higher one is later, regardless of which nodes allocated them. Service timestamps are
/// never compared with instance timestamps, because they come from different clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timestamp(pub u64);

/// A logical clock that allocates timestamps. It starts at the wall clock, and advances with the monotonic clock. A
/// higher timestamp from a peer moves it forward; it never moves back.
#[derive(Clone, Debug)]
pub struct TimestampClock {
    /// The timestamp at the monotonic time 0.
    base: u64,
}

impl TimestampClock {
    /// Creates a clock that reads `floor` at the monotonic time `now_ms`. `floor` is Unix time in milliseconds.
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
    /// The lowest time of the clock for lists. It is driven with half of the monotonic time.
    list_floor: TimestampClock,
    /// Timestamps of instance records, which order the operations on an instance.
    pub records: TimestampClock,
}

/// Starts both logical clocks (for instance lists and for client operations) at the same time.
impl From<TimestampClock> for RegistryClocks {
    fn from(clock: TimestampClock) -> RegistryClocks {
        RegistryClocks {
            list_floor: TimestampClock::new(0, 0),
            records: clock,
        }
    }
}

impl RegistryClocks {
    /// Creates clocks that read `times` at the monotonic time `now_ms`.
    pub fn new(times: LogicalTimes, now_ms: u64) -> RegistryClocks {
        let mut clocks = RegistryClocks::from(TimestampClock::new(times.records.0, now_ms));
        clocks.observe_list_timestamp(now_ms, times.lists);
        clocks
    }

    /// The time of the clock for lists. It is at least that of the clock for operations, so a node with a slow wall
    /// clock stays above the timestamps of a peer that it has lost.
    pub(super) fn list_time(&self, now_ms: u64) -> Timestamp {
        self.list_floor
            .now(at_half_speed(now_ms))
            .max(self.records.now(now_ms))
    }

    /// Allocates a list timestamp that is above `last` and not below the current time.
    pub(super) fn next_list_timestamp(&mut self, now_ms: u64, last: Timestamp) -> Timestamp {
        let stamp = self.list_time(now_ms).max(Timestamp(last.0.saturating_add(1)));
        self.observe_list_timestamp(now_ms, stamp);
        stamp
    }

    /// Advances the clock for lists, so that no lower timestamp is allocated afterwards.
    pub(super) fn observe_list_timestamp(&mut self, now_ms: u64, stamp: Timestamp) {
        self.list_floor.observe(at_half_speed(now_ms), stamp);
    }

    /// Returns the current time of the logical clocks for instance lists and client operations.
    pub fn now(&self, now_ms: u64) -> LogicalTimes {
        LogicalTimes {
            lists: self.list_time(now_ms),
            records: self.records.now(now_ms),
        }
    }

    /// Advances both logical clocks to a peer's times, so that no lower timestamp is allocated afterwards.
    pub fn observe(&mut self, now_ms: u64, heard: LogicalTimes) {
        self.observe_list_timestamp(now_ms, heard.lists);
        self.records.observe(now_ms, heard.records);
    }
}

/// How far the clock for lists advances in a period while it is ahead.
pub(super) fn at_half_speed(elapsed_ms: u64) -> u64 {
    if is_bug_enabled(RegistryBug::LeadNeverShrinks) {
        return elapsed_ms;
    }
    elapsed_ms / 2
}

/// The readings of a registry's logical clocks for instance lists and client operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogicalTimes {
    /// Time of the clock for instance lists.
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
