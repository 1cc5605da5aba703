//! Repeats notifications that a client has acknowledged without reading the config afterwards. Does not read the clock.
//!
//! This is needed because an SDK may lose a notification after acknowledging it. While the Go SDK (2.3.5) handles the
//! response to a listen request, it marks all its configs as up to date, including those that it was notified of in the
//! meantime. It would then not compare their MD5s for five minutes. The number of reminders is limited.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;
use std::time::Duration;

use tokio::time::Instant;

/// Delay before a config change notification is first repeated; it doubles each time. The Python and Go SDKs read a
/// config within 5 s after a notification.
const FIRST_RENOTIFY_DELAY: Duration = Duration::from_secs(6);
/// Maximum number of repeated notifications for one config change. A client that has not read the config by then
/// either does not need it, or detects the change at its next MD5 comparison.
const RENOTIFY_ATTEMPTS_MAX: u32 = 3;
/// Minimum interval between two repeated config notifications to a client, because SDKs lose notifications that
/// arrive together.
const RENOTIFY_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// Maximum number of configs per client for which notifications are repeated. Additional configs get no
/// reminder.
const RENOTIFIED_CONFIGS_MAX: usize = 10_000;

/// Schedules repeated notifications (reminders) for configs that a client has not read since it was notified.
#[derive(Debug)]
pub struct RenotifySchedule<K> {
    subjects: HashMap<K, RenotifyState>,
    /// When each notification must be repeated. Notifications in flight are not included.
    timers: BTreeSet<(Instant, K)>,
    /// No notification is repeated before this time.
    throttled_until: Option<Instant>,
}

#[derive(Debug, Default)]
struct RenotifyState {
    /// Number of times that the notification has been repeated.
    times: u32,
    /// When the notification must be repeated; `None` while it is in flight.
    due: Option<Instant>,
}

impl<K> Default for RenotifySchedule<K> {
    fn default() -> RenotifySchedule<K> {
        RenotifySchedule {
            subjects: HashMap::new(),
            timers: BTreeSet::new(),
            throttled_until: None,
        }
    }
}

impl<K: Clone + Eq + Hash + Ord> RenotifySchedule<K> {
    /// Records that the client has acknowledged a first or repeated config change notification.
    pub fn on_ack(&mut self, subject: &K, now: Instant) {
        if self.subjects.len() >= RENOTIFIED_CONFIGS_MAX && !self.subjects.contains_key(subject) {
            return;
        }
        let reminder = self.subjects.entry(subject.clone()).or_default();
        let before = reminder.due.take();
        let rest = FIRST_RENOTIFY_DELAY * 2_u32.saturating_pow(reminder.times);
        let due = (reminder.times < RENOTIFY_ATTEMPTS_MAX).then(|| now + rest);
        reminder.due = due;
        if let Some(before) = before {
            self.timers.remove(&(before, subject.clone()));
        }
        match due {
            Some(due) => drop(self.timers.insert((due, subject.clone()))),
            None => self.cancel(subject),
        }
    }

    /// Stops repeating the notification for a config, because it has changed again or the client has read it.
    pub fn cancel(&mut self, subject: &K) {
        if let Some(reminder) = self.subjects.remove(subject)
            && let Some(due) = reminder.due
        {
            self.timers.remove(&(due, subject.clone()));
        }
        if self.subjects.is_empty() {
            // Releases the memory: most clients get no notifications for hours.
            *self = RenotifySchedule {
                throttled_until: self.throttled_until,
                ..RenotifySchedule::default()
            };
        }
    }

    /// Takes the next config whose notification may have to be repeated. The caller must then call
    /// [`RenotifySchedule::on_ack`] or [`RenotifySchedule::cancel`].
    pub fn take_due(&mut self, now: Instant) -> Option<K> {
        if self.next_deadline()? > now {
            return None;
        }
        let (_, subject) = self.timers.pop_first()?;
        if let Some(reminder) = self.subjects.get_mut(&subject) {
            reminder.times += 1;
            reminder.due = None;
        }
        Some(subject)
    }

    /// Records that a repeated notification was sent, which delays the next one.
    pub fn throttle(&mut self, now: Instant) {
        self.throttled_until = Some(now + RENOTIFY_INTERVAL_MIN);
    }

    /// When [`RenotifySchedule::take_due`] must be called next.
    pub fn next_deadline(&self) -> Option<Instant> {
        let (first, _) = self.timers.first()?;
        Some(self.throttled_until.map_or(*first, |until| until.max(*first)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;

    #[tokio::test(start_paused = true)]
    async fn repeated_notifications_back_off_and_stop() {
        let mut reminders = RenotifySchedule::default();
        let mut now = clock::now();
        reminders.on_ack(&1, now);
        for times in 0..RENOTIFY_ATTEMPTS_MAX {
            let due = now + FIRST_RENOTIFY_DELAY * 2_u32.pow(times);
            assert_eq!(reminders.next_deadline(), Some(due));
            assert_eq!(reminders.take_due(due - Duration::from_millis(1)), None);
            assert_eq!(reminders.take_due(due), Some(1));
            assert_eq!(reminders.next_deadline(), None, "it is on its way");
            reminders.throttle(due);
            now = due + Duration::from_millis(3);
            reminders.on_ack(&1, now);
        }
        assert_eq!(reminders.next_deadline(), None);
        assert!(reminders.subjects.is_empty() && reminders.timers.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn new_change_resets_repeat_count() {
        let mut reminders = RenotifySchedule::default();
        let now = clock::now();
        for _ in 0..10 {
            reminders.on_ack(&1, now);
            assert_eq!(reminders.take_due(now + FIRST_RENOTIFY_DELAY), Some(1));
            reminders.cancel(&1);
        }
        reminders.on_ack(&1, now);
        reminders.on_ack(&1, now + FIRST_RENOTIFY_DELAY);
        assert_eq!(
            reminders.take_due(now + FIRST_RENOTIFY_DELAY),
            None,
            "told of another change meanwhile"
        );
        assert_eq!(reminders.take_due(now + 2 * FIRST_RENOTIFY_DELAY), Some(1));
    }

    #[tokio::test(start_paused = true)]
    async fn repeated_notifications_are_sent_one_at_a_time() {
        let mut reminders = RenotifySchedule::default();
        let now = clock::now();
        for subject in 0..3 {
            reminders.on_ack(&subject, now);
        }
        let mut at = now + FIRST_RENOTIFY_DELAY;
        for subject in 0..3 {
            assert_eq!(reminders.take_due(at), Some(subject));
            reminders.throttle(at);
            assert_eq!(reminders.take_due(at), None);
            at += RENOTIFY_INTERVAL_MIN;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn pending_repeated_notifications_are_bounded() {
        let mut reminders = RenotifySchedule::default();
        let now = clock::now();
        for subject in 0..RENOTIFIED_CONFIGS_MAX + 10 {
            reminders.on_ack(&subject, now);
        }
        assert_eq!(reminders.subjects.len(), RENOTIFIED_CONFIGS_MAX);
        for subject in 0..RENOTIFIED_CONFIGS_MAX + 10 {
            reminders.cancel(&subject);
        }
        assert!(reminders.timers.is_empty());
    }
}
