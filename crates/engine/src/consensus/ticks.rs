//! The tick source of the raft core.
//!
//! While there is work, the loop delivers a tick every 20 ms. When idle, it sleeps through the ticks that would have no
//! effect ([`raft::Raft::deferrable_ticks`]), and delivers them with its next input.

use std::time::Duration;

use tokio::time::Instant;

/// Length of a tick. A heartbeat is due every 5 ticks; an election timeout is 25 to 50 ticks.
pub(super) const TICK: Duration = Duration::from_millis(20);

/// Counts the ticks since the last one that was delivered.
#[derive(Debug)]
pub(super) struct TickTimer {
    last: Instant,
    /// Number of upcoming raft ticks that may be deferred because they would have no effect.
    deferrable: u32,
}

impl TickTimer {
    pub(super) fn new(now: Instant) -> TickTimer {
        TickTimer {
            last: now,
            deferrable: 0,
        }
    }

    /// Deadline by which the event loop must tick the raft core, even without other input.
    pub(super) fn next_deadline(&self) -> Instant {
        self.last + TICK * (self.deferrable + 1)
    }

    /// Allows the event loop to defer this many raft ticks.
    pub(super) fn defer(&mut self, spare: u32) {
        self.deferrable = spare;
    }

    /// Returns the number of ticks to deliver now.
    ///
    /// After the process was suspended, only the ticks up to the planned wake-up are delivered. The missed ticks would
    /// arrive in a burst, and depose a healthy leader before its messages are read.
    pub(super) fn take_due_ticks(&mut self, now: Instant) -> u32 {
        let passed = now.saturating_duration_since(self.last).as_millis() / TICK.as_millis();
        let expected = self.deferrable + 1;
        let due = u32::try_from(passed).map_or(expected, |passed| passed.min(expected));
        if due > 0 {
            let is_late = now >= self.last + TICK * (due + 1);
            self.last = if is_late { now } else { self.last + TICK * due };
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deferred_ticks_are_batched_and_process_pause_counts_as_one_tick() {
        let start = crate::clock::now();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let mut ticks = TickTimer::new(start);
        assert_eq!(
            (
                ticks.take_due_ticks(at(19)),
                ticks.take_due_ticks(at(20)),
                ticks.take_due_ticks(at(21))
            ),
            (0, 1, 0)
        );
        assert_eq!(
            ticks.next_deadline(),
            at(40),
            "a little late: the next one is not"
        );
        assert_eq!(ticks.take_due_ticks(at(10_000)), 1, "the process was suspended");
        assert_eq!(ticks.next_deadline(), at(10_020));

        ticks.defer(4);
        assert_eq!(ticks.next_deadline(), at(10_100));
        assert_eq!(ticks.take_due_ticks(at(10_065)), 3, "another input came before");
        ticks.defer(4);
        assert_eq!(ticks.next_deadline(), at(10_160));
        assert_eq!(ticks.take_due_ticks(at(20_000)), 5);
        ticks.defer(0);
        assert_eq!(ticks.next_deadline(), at(20_020));
    }
}
