//! A timer wheel: timers are sorted by deadline, so finding the due ones does not require a full scan.

use std::collections::BTreeMap;

/// Width of a slot in milliseconds, which is also the maximum time by which a timer fires late.
const SLOT_MS: u64 = 100;

/// Timers in slots of 100 ms. Scheduling is logarithmic in the number of slots in use (300 for the usual 30
/// s). Collecting due timers is linear in their number.
///
/// Postponing a deadline does not update its timer. Instead, the caller detects that the old timer fired too early and
/// sets a new one.
#[derive(Debug)]
pub(super) struct TimerWheel<T> {
    slots: BTreeMap<u64, Vec<T>>,
}

impl<T> Default for TimerWheel<T> {
    fn default() -> TimerWheel<T> {
        TimerWheel {
            slots: BTreeMap::new(),
        }
    }
}

impl<T> TimerWheel<T> {
    /// Sets a timer for `item` that fires at `at_ms`.
    pub(super) fn schedule(&mut self, at_ms: u64, item: T) {
        self.slots.entry(at_ms.div_ceil(SLOT_MS)).or_default().push(item);
    }

    /// Takes timers that are due, the earliest slots first and at most `count_max`. The next call returns the rest.
    pub(super) fn take_due(&mut self, now_ms: u64, count_max: usize) -> Vec<T> {
        let mut due = Vec::new();
        while let Some(mut slot) = self.slots.first_entry()
            && *slot.key() <= now_ms / SLOT_MS
        {
            let room = count_max - due.len();
            let items = slot.get_mut();
            if items.len() > room {
                due.extend(items.drain(items.len() - room..));
                break;
            }
            due.append(&mut slot.remove());
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_fire_within_one_slot_after_deadline() {
        let mut wheel = TimerWheel::default();
        for at in [0, 1, 99, 100, 101, 250, 30_000] {
            wheel.schedule(at, at);
        }
        let mut taken = Vec::new();
        for now in 0..=30_000 {
            for at in wheel.take_due(now, usize::MAX) {
                assert!(at <= now && now < at + SLOT_MS, "{at} at {now}");
                taken.push(at);
            }
        }
        assert_eq!(taken, [0, 1, 99, 100, 101, 250, 30_000]);
        assert!(wheel.slots.is_empty());
    }

    #[test]
    fn due_timers_are_returned_in_batches() {
        let mut wheel = TimerWheel::default();
        for at in [100, 100, 100, 200, 200, 900] {
            wheel.schedule(at, at);
        }
        assert_eq!(wheel.take_due(300, 2), [100, 100]);
        assert_eq!(wheel.take_due(300, 2), [100, 200]);
        assert_eq!(wheel.take_due(300, 2), [200]);
        assert_eq!(wheel.take_due(300, 2), [0; 0]);
    }
}
