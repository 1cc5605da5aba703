//! Repeats notifications that a client has acknowledged without reading the config afterwards. Does not read the clock.
//!
//! This is needed because an SDK may lose a notification after acknowledging it. While the Go SDK (2.3.5) handles the
//! response to a listen request, it marks all its configs as up to date, including those that it was notified of in the
//! meantime. It would then not compare them for five minutes. The number of reminders is limited.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;
use std::time::Duration;

use tokio::time::Instant;

/// Delay before the first reminder; it doubles each time. The Python and Go SDKs read a config within 5 s after a
/// notification.
const FIRST_REMINDER_DELAY: Duration = Duration::from_secs(6);
/// Maximum number of reminders for one change. A client that has not read the config by then either does not need it,
/// or detects the change at its next comparison.
const REMINDERS_MAX: u32 = 3;
/// Minimum interval between two reminders to a client, because SDKs lose notifications that arrive together.
const REMINDER_SPACING: Duration = Duration::from_millis(100);
/// Maximum number of configs per client for which notifications are repeated. Additional configs get no
/// reminder.
const SUBJECTS_MAX: usize = 10_000;

/// Schedules repeated notifications (reminders) for configs that a client has not read since it was notified.
#[derive(Debug)]
pub struct Reminders<K> {
    subjects: HashMap<K, Reminder>,
    /// When each reminder is due. Reminders that are being sent are not included.
    timers: BTreeSet<(Instant, K)>,
    /// No reminder is sent before this time.
    rests_until: Option<Instant>,
}

#[derive(Debug, Default)]
struct Reminder {
    /// Number of reminders so far.
    times: u32,
    /// `None` while a reminder is being sent.
    due: Option<Instant>,
}

impl<K> Default for Reminders<K> {
    fn default() -> Reminders<K> {
        Reminders {
            subjects: HashMap::new(),
            timers: BTreeSet::new(),
            rests_until: None,
        }
    }
}

impl<K: Clone + Eq + Hash + Ord> Reminders<K> {
    /// Records that the client has acknowledged a notification or reminder.
    pub fn on_ack(&mut self, subject: &K, now: Instant) {
        if self.subjects.len() >= SUBJECTS_MAX && !self.subjects.contains_key(subject) {
            return;
        }
        let reminder = self.subjects.entry(subject.clone()).or_default();
        let before = reminder.due.take();
        let rest = FIRST_REMINDER_DELAY * 2_u32.saturating_pow(reminder.times);
        let due = (reminder.times < REMINDERS_MAX).then(|| now + rest);
        reminder.due = due;
        if let Some(before) = before {
            self.timers.remove(&(before, subject.clone()));
        }
        match due {
            Some(due) => drop(self.timers.insert((due, subject.clone()))),
            None => self.cancel(subject),
        }
    }

    /// Cancels the reminders for a config, because it has changed again or the client has read it.
    pub fn cancel(&mut self, subject: &K) {
        if let Some(reminder) = self.subjects.remove(subject)
            && let Some(due) = reminder.due
        {
            self.timers.remove(&(due, subject.clone()));
        }
        if self.subjects.is_empty() {
            // Releases the memory: most clients get no notifications for hours.
            *self = Reminders {
                rests_until: self.rests_until,
                ..Reminders::default()
            };
        }
    }

    /// Takes the next config whose notification may have to be repeated. The caller must then call
    /// [`Reminders::on_ack`] or [`Reminders::cancel`].
    pub fn take(&mut self, now: Instant) -> Option<K> {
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

    /// Records that a reminder was sent, which delays the next one.
    pub fn throttle(&mut self, now: Instant) {
        self.rests_until = Some(now + REMINDER_SPACING);
    }

    /// When [`Reminders::take`] must be called next.
    pub fn next_deadline(&self) -> Option<Instant> {
        let (first, _) = self.timers.first()?;
        Some(self.rests_until.map_or(*first, |until| until.max(*first)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;

    #[tokio::test(start_paused = true)]
    async fn reminders_back_off_and_stop() {
        let (mut reminders, mut now) = (Reminders::default(), clock::now());
        reminders.on_ack(&1, now);
        for times in 0..REMINDERS_MAX {
            let due = now + FIRST_REMINDER_DELAY * 2_u32.pow(times);
            assert_eq!(reminders.next_deadline(), Some(due));
            assert_eq!(reminders.take(due - Duration::from_millis(1)), None);
            assert_eq!(reminders.take(due), Some(1));
            assert_eq!(reminders.next_deadline(), None, "it is on its way");
            reminders.throttle(due);
            now = due + Duration::from_millis(3);
            reminders.on_ack(&1, now);
        }
        assert_eq!(reminders.next_deadline(), None);
        assert!(reminders.subjects.is_empty() && reminders.timers.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn new_change_resets_reminder_count() {
        let (mut reminders, now) = (Reminders::default(), clock::now());
        for _ in 0..10 {
            reminders.on_ack(&1, now);
            assert_eq!(reminders.take(now + FIRST_REMINDER_DELAY), Some(1));
            reminders.cancel(&1);
        }
        reminders.on_ack(&1, now);
        reminders.on_ack(&1, now + FIRST_REMINDER_DELAY);
        assert_eq!(
            reminders.take(now + FIRST_REMINDER_DELAY),
            None,
            "told of another change meanwhile"
        );
        assert_eq!(reminders.take(now + 2 * FIRST_REMINDER_DELAY), Some(1));
    }

    #[tokio::test(start_paused = true)]
    async fn reminders_are_sent_one_at_a_time() {
        let (mut reminders, now) = (Reminders::default(), clock::now());
        for subject in 0..3 {
            reminders.on_ack(&subject, now);
        }
        let mut at = now + FIRST_REMINDER_DELAY;
        for subject in 0..3 {
            assert_eq!(reminders.take(at), Some(subject));
            reminders.throttle(at);
            assert_eq!(reminders.take(at), None);
            at += REMINDER_SPACING;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn pending_reminders_are_bounded() {
        let (mut reminders, now) = (Reminders::default(), clock::now());
        for subject in 0..SUBJECTS_MAX + 10 {
            reminders.on_ack(&subject, now);
        }
        assert_eq!(reminders.subjects.len(), SUBJECTS_MAX);
        for subject in 0..SUBJECTS_MAX + 10 {
            reminders.cancel(&subject);
        }
        assert!(reminders.timers.is_empty());
    }
}
