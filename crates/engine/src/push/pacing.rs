//! Decides when subscribers are notified of a change: immediately if there was none recently, and at longer intervals
//! if notifying them is expensive.
//!
//! ```text
//!           mark            take                sent                window over
//!  (quiet) ─────▶ due now ───────▶ being sent ───────▶ in its window ───────────▶ (quiet)
//!                    ▲                                   │ marked meanwhile
//!                    └───────────────────────────────────┘ (when the window is over)
//! ```
//!
//! A single change therefore reaches subscribers immediately, and a burst of changes causes only a few pushes. The last
//! change always arrives, because changes during a window are sent at its end.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;
use std::time::Duration;

use tokio::time::Instant;

/// Maximum time for which service changes are coalesced into one push of ordinary size. Nacos merges changes over
/// the same interval.
const COALESCING_WINDOW_MAX: Duration = Duration::from_millis(500);
/// Maximum length of a coalescing window for large amounts of data. (A thousand subscribers of a thousand
/// instances receive 340 MB each time.)
const LARGE_PUSH_WINDOW_MAX: Duration = Duration::from_secs(1);
/// Above this number of bytes for all subscribers together, [`LARGE_PUSH_WINDOW_MAX`] applies.
const LARGE_PUSH_BYTES: u64 = 64 << 20;
/// Minimum length of a coalescing window. It reduces the load on SDKs, which compare all instances after each
/// push.
const COALESCING_WINDOW_MIN: Duration = Duration::from_millis(10);
/// Cost of notifying one subscriber, excluding the per-byte cost (measured with `loadtest naming-fanout`).
const COST_PER_SUBSCRIBER_NS: u64 = 20_000;
/// Cost of sending a byte: copying it into a frame and through TLS or the kernel.
const COST_PER_BYTE_NS: u64 = 2;
/// Pushes for one service may use at most 1/N of a CPU core, where N is this value.
const CPU_BUDGET_DIVISOR: u64 = 10;

/// Returns how long later changes of a service are coalesced after a push of `bytes` to each of `subscribers` clients.
pub fn coalescing_window(subscribers: usize, bytes: usize) -> Duration {
    let subscribers = subscribers as u64;
    let bytes = bytes as u64;
    let each_ns = bytes
        .saturating_mul(COST_PER_BYTE_NS)
        .saturating_add(COST_PER_SUBSCRIBER_NS);
    let cost_ns = each_ns
        .saturating_mul(subscribers)
        .saturating_mul(CPU_BUDGET_DIVISOR);
    let max = if bytes.saturating_mul(subscribers) > LARGE_PUSH_BYTES {
        LARGE_PUSH_WINDOW_MAX
    } else {
        COALESCING_WINDOW_MAX
    };
    Duration::from_nanos(cost_ns).clamp(COALESCING_WINDOW_MIN, max)
}

/// Changed services and their scheduled send times. Does not read the clock.
#[derive(Debug)]
pub struct PushPacer<K> {
    subjects: HashMap<K, PacingWindow>,
    /// Next deadline of each service. Contains each exactly once.
    timers: BTreeSet<(Instant, K)>,
}

#[derive(Debug)]
struct PacingWindow {
    /// Time of the oldest change that was not sent; `None` if there was none in this coalescing window.
    since: Option<Instant>,
}

impl<K> Default for PushPacer<K> {
    fn default() -> PushPacer<K> {
        PushPacer {
            subjects: HashMap::new(),
            timers: BTreeSet::new(),
        }
    }
}

impl<K: Clone + Eq + Hash + Ord> PushPacer<K> {
    /// Records that a service has changed. It is due after `delay`, unless it is already scheduled or in its
    /// coalescing window.
    pub fn record_change(&mut self, subject: K, now: Instant, delay: Duration) {
        match self.subjects.entry(subject) {
            Entry::Vacant(entry) => {
                self.timers.insert((now + delay, entry.key().clone()));
                entry.insert(PacingWindow { since: Some(now) });
            }
            Entry::Occupied(mut entry) => {
                entry.get_mut().since.get_or_insert(now);
            }
        }
    }

    /// Takes the services to push now, with the time of the oldest change of each. The caller must then call
    /// [`PushPacer::record_sent`] for each.
    pub fn take_due(&mut self, now: Instant) -> Vec<(K, Instant)> {
        let mut due = Vec::new();
        while let Some((at, _)) = self.timers.first()
            && *at <= now
            && let Some((_, subject)) = self.timers.pop_first()
        {
            match self
                .subjects
                .get_mut(&subject)
                .and_then(|found| found.since.take())
            {
                Some(since) => due.push((subject, since)),
                None => drop(self.subjects.remove(&subject)),
            }
        }
        due
    }

    /// Records that the service was pushed; later changes wait until its coalescing window ends.
    pub fn record_sent(&mut self, subject: K, until: Instant) {
        if self.subjects.contains_key(&subject) {
            self.timers.insert((until, subject));
        }
    }

    /// When [`PushPacer::take_due`] must be called next.
    pub fn next_deadline(&self) -> Option<Instant> {
        self.timers.first().map(|(at, _)| *at)
    }

    /// Number of services that have a pending push or an open coalescing window.
    pub fn len(&self) -> usize {
        self.subjects.len()
    }

    /// True if no service has a pending push or an open coalescing window.
    pub fn is_empty(&self) -> bool {
        self.subjects.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;

    const MS: Duration = Duration::from_millis(1);

    #[tokio::test(start_paused = true)]
    async fn first_change_is_sent_immediately_and_last_at_window_end() {
        let mut pacing = PushPacer::default();
        let now = clock::now();
        pacing.record_change("s", now, Duration::ZERO);
        assert_eq!(pacing.take_due(now), [("s", now)]);
        pacing.record_sent("s", now + 100 * MS);
        for ms in 1..100 {
            pacing.record_change("s", now + ms * MS, Duration::ZERO);
            assert_eq!(pacing.take_due(now + ms * MS), []);
        }
        assert_eq!(pacing.next_deadline(), Some(now + 100 * MS));
        assert_eq!(pacing.take_due(now + 100 * MS), [("s", now + MS)]);
        pacing.record_sent("s", now + 200 * MS);
        assert_eq!(pacing.take_due(now + 200 * MS), []);
        assert!(pacing.is_empty() && pacing.next_deadline().is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn change_during_push_is_sent_afterwards() {
        let mut pacing = PushPacer::default();
        let now = clock::now();
        pacing.record_change("s", now, Duration::ZERO);
        assert_eq!(pacing.take_due(now), [("s", now)]);
        pacing.record_change("s", now + MS, Duration::ZERO);
        assert_eq!(pacing.take_due(now + 5 * MS), []);
        pacing.record_sent("s", now + 20 * MS);
        assert_eq!(pacing.take_due(now + 20 * MS), [("s", now + MS)]);
    }

    #[tokio::test(start_paused = true)]
    async fn services_do_not_wait_for_each_other() {
        let mut pacing = PushPacer::default();
        let now = clock::now();
        pacing.record_change("loud", now, Duration::ZERO);
        pacing.take_due(now);
        pacing.record_sent("loud", now + 500 * MS);
        pacing.record_change("loud", now + MS, Duration::ZERO);
        pacing.record_change("quiet", now + 2 * MS, Duration::ZERO);
        assert_eq!(pacing.take_due(now + 2 * MS), [("quiet", now + 2 * MS)]);
    }

    #[test]
    fn window_grows_with_push_cost_up_to_maximum() {
        assert_eq!(coalescing_window(0, 0), COALESCING_WINDOW_MIN);
        assert_eq!(coalescing_window(1, 300), COALESCING_WINDOW_MIN);
        assert_eq!(coalescing_window(100, 10_000), Duration::from_millis(40));
        assert_eq!(coalescing_window(1_000, 60_000), COALESCING_WINDOW_MAX);
        assert_eq!(coalescing_window(1_000, 300_000), LARGE_PUSH_WINDOW_MAX);
        assert_eq!(coalescing_window(usize::MAX, usize::MAX), LARGE_PUSH_WINDOW_MAX);
        // A thousand registrations within a second for a hundred subscribers cause only a few pushes to each.
        let pushes = Duration::from_secs(1).as_millis() / coalescing_window(100, 150_000).as_millis();
        assert!(pushes <= 4, "{pushes}");
    }
}
