//! Logical time of the registry.
//!
//! There are two clocks, because their requirements conflict.
//!
//! - *Lists*: the stamp of a service must never be lower than one that a subscriber has received before, even after a
//!   restart. This clock therefore starts above everything that the previous run may have issued, which can be up to a
//!   minute ahead of the wall clock. A burst of changes to one service advances it by another millisecond each.
//! - *Operations* of clients are ordered by the time at which they were made on any node, and the latest one counts.
//!   For this a clock must not jump ahead. Otherwise an operation on a node that does not know of the jump would count
//!   as older than an earlier one elsewhere: an instance deregistered there would stay registered. This clock therefore
//!   follows the wall clock, also over restarts.

/// A point of logical time in milliseconds. Of two stamps of one service (`lastRefTime` in Nacos), or of two stamps of
/// one instance, the higher one is the later one, no matter which nodes drew them. Stamps of services are never
/// compared with those of instances, because they come from different clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Stamp(pub u64);

/// Source of stamps. It starts at the wall clock, or above the highest stamp that an earlier run of this node may have
/// drawn, and advances with the monotonic clock. Every higher stamp from a peer moves it forward, never back. A node
/// with a slow clock therefore draws stamps above those that a failed peer has sent to subscribers. Subscribers ignore
/// a list whose stamp is not higher than the last one.
#[derive(Clone, Debug)]
pub struct StampClock {
    /// The stamp at the monotonic time 0.
    base: u64,
}

impl StampClock {
    /// A clock that shows `floor` at the monotonic time `now_ms`. `floor` is the higher one of the wall clock (ms since
    /// 1970) and the highest stamp of earlier runs.
    pub fn new(floor: u64, now_ms: u64) -> StampClock {
        StampClock {
            base: floor.saturating_sub(now_ms),
        }
    }

    /// The present time.
    pub fn now(&self, now_ms: u64) -> Stamp {
        Stamp(self.base.saturating_add(now_ms))
    }

    /// Draws a stamp above `last` and not below the present time.
    pub fn draw(&mut self, now_ms: u64, last: Stamp) -> Stamp {
        let stamp = self.now(now_ms).max(Stamp(last.0.saturating_add(1)));
        self.hear(now_ms, stamp);
        stamp
    }

    /// Takes note of a stamp from elsewhere. No lower one is drawn from now on.
    pub fn hear(&mut self, now_ms: u64, heard: Stamp) {
        self.base = self.base.max(heard.0.saturating_sub(now_ms));
    }
}

/// The two clocks of a registry.
#[derive(Clone, Debug)]
pub struct Clocks {
    /// Stamps of services, which readers and subscribers receive.
    pub lists: StampClock,
    /// Stamps of records, which decide between several operations on an instance.
    pub records: StampClock,
}

/// Starts both clocks at the same time.
impl From<StampClock> for Clocks {
    fn from(clock: StampClock) -> Clocks {
        Clocks {
            lists: clock.clone(),
            records: clock,
        }
    }
}

impl Clocks {
    /// The present time of both clocks.
    pub fn now(&self, now_ms: u64) -> Times {
        Times {
            lists: self.lists.now(now_ms),
            records: self.records.now(now_ms),
        }
    }

    /// Takes note of a peer's times. No lower stamp is drawn from now on.
    pub fn hear(&mut self, now_ms: u64, heard: Times) {
        self.lists.hear(now_ms, heard.lists);
        self.records.hear(now_ms, heard.records);
    }
}

/// Times of the two clocks of a registry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Times {
    /// See [`Clocks::lists`].
    pub lists: Stamp,
    /// See [`Clocks::records`]. 0 if the sender is of a version with a single clock.
    pub records: Stamp,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stamps_rise_whatever_was_heard() {
        let mut clock = StampClock::new(1_000, 50);
        assert_eq!(clock.now(50), Stamp(1_000));
        assert_eq!(clock.draw(60, Stamp(0)), Stamp(1_010));
        assert_eq!(clock.draw(60, Stamp(1_010)), Stamp(1_011));
        clock.hear(61, Stamp(5_000));
        assert_eq!(clock.draw(61, Stamp(0)), Stamp(5_000));
        assert_eq!(clock.draw(61, Stamp(5_000)), Stamp(5_001));
        clock.hear(62, Stamp(3));
        assert_eq!(clock.now(62), Stamp(5_002), "never back");
    }
}
