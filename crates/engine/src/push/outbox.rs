//! The unsent and unacknowledged pushes of a client. Does not read the clock.
//!
//! ```text
//!            mark                 take                  acked
//!  (nothing) ─────▶ ready ───────────────────▶ sent ───────────▶ (nothing)
//!                     ▲                        │  ▲ │   acked, marked meanwhile
//!                     │  delay over, or marked │  └─┼──────────▶ ready
//!                     └──── backoff ◀──────────┘    │
//!                                    failed         └ a mark while sent is remembered
//! ```
//!
//! - Each config or service has at most one unacknowledged push. A change in the meantime is sent as soon as that push
//!   is acknowledged. The last of a burst of changes therefore always arrives.
//! - Pushes for different configs or services do not wait for each other, except for the limit on unacknowledged
//!   pushes.
//! - A failed push is retried after a delay, as often as [`PushRetryPolicy`] allows; then the client is considered
//!   dead. A retry sends the current state, so it includes later changes.
//! - A new change does not wait for the retry delay. The count of failures is kept.

use std::collections::hash_map::Entry as MapEntry;
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::hash::Hash;
use std::time::Duration;

use storage::RandomSeedHashBuilder;
use tokio::time::Instant;

/// Maximum number of unacknowledged pushes per client. Additional ones wait until one is acknowledged or has timed out.
pub(super) const UNACKED_PUSHES_MAX: usize = 256;

/// Retry policy for failed pushes (nacos-protocol.md, "Pushes").
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PushRetryPolicy {
    /// Delay after the first failure.
    first: Duration,
    /// Additional delay after each subsequent failure.
    step: Duration,
    /// Number of retries before the client is considered dead.
    max: u32,
}

impl PushRetryPolicy {
    /// Retries after 2, 4, 6, … seconds, 50 times (`nacos.config.push.maxRetryTime`).
    pub const LINEAR_BACKOFF: PushRetryPolicy = PushRetryPolicy {
        first: Duration::from_secs(2),
        step: Duration::from_secs(2),
        max: 50,
    };
    /// Retries every second, as long as the client is connected.
    pub const FIXED_INTERVAL: PushRetryPolicy = PushRetryPolicy {
        first: Duration::from_secs(1),
        step: Duration::ZERO,
        max: u32::MAX,
    };

    /// The delay after this many consecutive failures.
    fn delay(self, failures: u32) -> Duration {
        self.first + self.step * failures.saturating_sub(1)
    }
}

/// The pending pushes of a client. `K` is the key of the pushed config or service.
#[derive(Debug)]
pub struct Outbox<K> {
    subjects: HashMap<K, PendingPush, RandomSeedHashBuilder>,
    /// Configs or services whose push is ready to send, oldest first. Contains each exactly once.
    ready: VecDeque<K>,
    /// Keys whose push is waiting for a retry, ordered by retry time. Contains each exactly once.
    awaiting_retry: BTreeSet<(Instant, K)>,
    /// Number of pushes that were sent and not yet acknowledged.
    outstanding: usize,
    /// Number of retries since the last [`Outbox::take_retry_count`].
    retried: u64,
    retries: PushRetryPolicy,
}

#[derive(Debug)]
struct PendingPush {
    state: DeliveryState,
    /// Number of failed pushes since the last acknowledged one.
    failures: u32,
    /// Time of the oldest change that the client has not received.
    since: Instant,
}

#[derive(Debug, PartialEq, Eq)]
enum DeliveryState {
    Ready,
    Sent {
        /// Time of the first change to the config or service since the push was sent.
        marked: Option<Instant>,
    },
    Backoff {
        until: Instant,
    },
}

/// Consequence of a failed push.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PushFailureAction {
    /// The push is retried later.
    RetryLater,
    /// The push has failed too often; the client is considered dead.
    GiveUp,
}

impl<K> Default for Outbox<K> {
    fn default() -> Outbox<K> {
        Outbox::new(PushRetryPolicy::LINEAR_BACKOFF)
    }
}

impl<K> Outbox<K> {
    /// Creates an empty outbox.
    pub fn new(retries: PushRetryPolicy) -> Outbox<K> {
        Outbox {
            subjects: HashMap::default(),
            ready: VecDeque::new(),
            awaiting_retry: BTreeSet::new(),
            outstanding: 0,
            retried: 0,
            retries,
        }
    }
}

impl<K: Clone + Eq + Hash + Ord> Outbox<K> {
    /// Queues a push for a config or service.
    pub fn enqueue(&mut self, subject: K, since: Instant) {
        match self.subjects.entry(subject) {
            MapEntry::Vacant(entry) => {
                self.ready.push_back(entry.key().clone());
                entry.insert(PendingPush {
                    state: DeliveryState::Ready,
                    failures: 0,
                    since,
                });
            }
            MapEntry::Occupied(mut entry) => {
                let has_failed = entry.get().failures > 0;
                match &mut entry.get_mut().state {
                    DeliveryState::Sent { marked } => {
                        marked.get_or_insert(since);
                    }
                    &mut DeliveryState::Backoff { until } if has_failed => {
                        self.awaiting_retry.remove(&(until, entry.key().clone()));
                        self.ready.push_back(entry.key().clone());
                        entry.get_mut().state = DeliveryState::Ready;
                    }
                    DeliveryState::Backoff { .. } | DeliveryState::Ready => {}
                }
            }
        }
    }

    /// Takes the next push to send, with the time of the oldest change that it covers. It counts as unacknowledged from
    /// now on.
    pub fn take_next_push(&mut self) -> Option<(K, Instant)> {
        if self.outstanding >= UNACKED_PUSHES_MAX {
            return None;
        }
        while let Some(subject) = self.ready.pop_front() {
            if let Some(found) = self.subjects.get_mut(&subject)
                && found.state == DeliveryState::Ready
            {
                found.state = DeliveryState::Sent { marked: None };
                self.outstanding += 1;
                self.retried += u64::from(found.failures > 0);
                return Some((subject, found.since));
            }
        }
        None
    }

    /// Number of retries since the last call, for metrics.
    pub fn take_retry_count(&mut self) -> u64 {
        std::mem::take(&mut self.retried)
    }

    /// Queues a push that must not be sent before `until`. If a push for the key is already waiting, the
    /// earlier time applies.
    pub fn enqueue_delayed(&mut self, subject: K, since: Instant, until: Instant) {
        match self.subjects.entry(subject) {
            MapEntry::Vacant(entry) => {
                self.awaiting_retry.insert((until, entry.key().clone()));
                entry.insert(PendingPush {
                    state: DeliveryState::Backoff { until },
                    failures: 0,
                    since,
                });
            }
            MapEntry::Occupied(mut entry) => {
                let subject = entry.key().clone();
                let DeliveryState::Backoff { until: planned } = &mut entry.get_mut().state else {
                    return self.enqueue(subject, since);
                };
                if until < *planned {
                    self.awaiting_retry.remove(&(*planned, subject.clone()));
                    self.awaiting_retry.insert((until, subject));
                    *planned = until;
                }
            }
        }
    }

    /// Records that the client has acknowledged a push. Returns false if the config or service has changed in
    /// the meantime and must be sent again.
    pub fn on_ack(&mut self, subject: &K) -> bool {
        let Some(found) = self.subjects.get_mut(subject) else {
            return true;
        };
        let DeliveryState::Sent { marked } = found.state else {
            return false;
        };
        self.outstanding -= 1;
        match marked {
            Some(since) => {
                *found = PendingPush {
                    state: DeliveryState::Ready,
                    failures: 0,
                    since,
                };
                self.ready.push_back(subject.clone());
            }
            None => self.remove(subject),
        }
        marked.is_none()
    }

    /// Records that the push has failed, or that its outcome is unknown.
    pub fn on_failure(&mut self, subject: &K, now: Instant) -> PushFailureAction {
        let Some(found) = self.subjects.get_mut(subject) else {
            return PushFailureAction::RetryLater;
        };
        let DeliveryState::Sent { marked } = found.state else {
            return PushFailureAction::RetryLater;
        };
        self.outstanding -= 1;
        found.failures = found.failures.saturating_add(1);
        if marked.is_some() {
            found.state = DeliveryState::Ready;
            self.ready.push_back(subject.clone());
        } else {
            let until = now + self.retries.delay(found.failures);
            found.state = DeliveryState::Backoff { until };
            self.awaiting_retry.insert((until, subject.clone()));
        }
        if found.failures > self.retries.max {
            PushFailureAction::GiveUp
        } else {
            PushFailureAction::RetryLater
        }
    }

    /// Cancels an unacknowledged push, so that it no longer counts towards the limit on unacknowledged pushes.
    pub fn cancel_sent_push(&mut self, subject: &K) {
        if let Some(found) = self.subjects.get(subject)
            && let DeliveryState::Sent { .. } = found.state
        {
            self.outstanding -= 1;
            self.remove(subject);
        }
    }

    /// Removes a pending push. The outbox shrinks when it becomes empty, because a client may get one large
    /// burst of pushes and then few for days.
    fn remove(&mut self, subject: &K) {
        self.subjects.remove(subject);
        if self.subjects.is_empty() {
            self.subjects.shrink_to_fit();
            self.ready.shrink_to_fit();
            // An emptied set keeps its root node.
            self.awaiting_retry = BTreeSet::new();
        }
    }

    /// Makes the pushes whose retry delay has elapsed ready to send.
    pub fn release_due_retries(&mut self, now: Instant) {
        while let Some((until, _)) = self.awaiting_retry.first()
            && *until <= now
        {
            let Some((_, subject)) = self.awaiting_retry.pop_first() else {
                return;
            };
            if let Some(found) = self.subjects.get_mut(&subject) {
                found.state = DeliveryState::Ready;
                self.ready.push_back(subject);
            }
        }
    }

    /// When [`Outbox::release_due_retries`] must be called next.
    pub fn next_deadline(&self) -> Option<Instant> {
        self.awaiting_retry.first().map(|(until, _)| *until)
    }

    /// True if there is nothing to send and nothing unacknowledged.
    pub fn is_empty(&self) -> bool {
        self.subjects.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;

    fn drain(outbox: &mut Outbox<u32>) -> Vec<u32> {
        std::iter::from_fn(|| outbox.take_next_push().map(|(subject, _)| subject)).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn one_push_per_key_is_in_flight_and_last_change_is_sent() {
        let mut outbox = Outbox::default();
        let now = clock::now();
        let later = now + Duration::from_secs(1);
        outbox.enqueue(1, now);
        outbox.enqueue(1, later);
        outbox.enqueue(2, now);
        assert_eq!(drain(&mut outbox), [1, 2]);
        outbox.enqueue(1, later);
        outbox.enqueue(1, later + Duration::from_secs(1));
        assert_eq!(outbox.take_next_push(), None, "one is on its way");
        outbox.on_ack(&1);
        assert_eq!(outbox.take_next_push(), Some((1, later)));
        outbox.on_ack(&1);
        outbox.on_ack(&1);
        outbox.on_ack(&2);
        assert!(outbox.is_empty() && outbox.outstanding == 0);
    }

    #[tokio::test(start_paused = true)]
    async fn retries_back_off_and_stop() {
        let mut outbox = Outbox::default();
        let mut now = clock::now();
        outbox.enqueue(1, now);
        for failure in 1..=PushRetryPolicy::LINEAR_BACKOFF.max {
            assert_eq!(drain(&mut outbox), [1]);
            assert_eq!(outbox.on_failure(&1, now), PushFailureAction::RetryLater);
            let rest = Duration::from_secs(2 * u64::from(failure));
            assert_eq!(outbox.next_deadline(), Some(now + rest));
            outbox.release_due_retries(now + rest - Duration::from_millis(1));
            assert_eq!(outbox.take_next_push(), None);
            now += rest;
            outbox.release_due_retries(now);
        }
        assert_eq!(drain(&mut outbox), [1]);
        assert_eq!(outbox.on_failure(&1, now), PushFailureAction::GiveUp);
        assert_eq!(
            outbox.take_retry_count(),
            u64::from(PushRetryPolicy::LINEAR_BACKOFF.max)
        );
        assert_eq!(outbox.take_retry_count(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn new_change_ends_the_retry_delay_and_keeps_the_failures() {
        let mut outbox = Outbox::default();
        let now = clock::now();
        outbox.enqueue(1, now);
        assert_eq!(drain(&mut outbox), [1]);
        outbox.on_failure(&1, now);
        outbox.enqueue(1, now);
        assert_eq!(drain(&mut outbox), [1], "a change during the delay");
        assert_eq!(outbox.next_deadline(), None);

        outbox.enqueue(1, now);
        outbox.on_failure(&1, now);
        assert_eq!(drain(&mut outbox), [1], "a change before the failure");

        outbox.on_failure(&1, now);
        assert_eq!(outbox.next_deadline(), Some(now + Duration::from_secs(6)));
        let soon = now + Duration::from_millis(20);
        outbox.enqueue_delayed(1, now, soon);
        outbox.release_due_retries(soon);
        assert_eq!(drain(&mut outbox), [1], "a change with a delay of its own");
        assert_eq!(outbox.next_deadline(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn fixed_interval_retries_never_stop() {
        let mut outbox = Outbox::new(PushRetryPolicy::FIXED_INTERVAL);
        let mut now = clock::now();
        outbox.enqueue(1, now);
        for _ in 0..1_000 {
            assert_eq!(drain(&mut outbox), [1]);
            assert_eq!(outbox.on_failure(&1, now), PushFailureAction::RetryLater);
            now += Duration::from_secs(1);
            assert_eq!(outbox.next_deadline(), Some(now));
            outbox.release_due_retries(now);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn deferred_push_does_not_block_other_pushes() {
        let mut outbox = Outbox::default();
        let now = clock::now();
        let later = now + Duration::from_millis(20);
        outbox.enqueue_delayed(1, now, later);
        outbox.enqueue_delayed(1, now, later + Duration::from_secs(1));
        outbox.enqueue(1, now);
        outbox.enqueue(2, now);
        assert_eq!(drain(&mut outbox), [2]);
        assert_eq!(outbox.next_deadline(), Some(later));
        outbox.release_due_retries(later);
        assert_eq!(drain(&mut outbox), [1]);
        outbox.enqueue_delayed(1, later, later + Duration::from_secs(1));
        outbox.on_ack(&1);
        assert_eq!(
            drain(&mut outbox),
            [1],
            "under way when it was marked: told as soon as that is acknowledged"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn ack_resets_failure_count() {
        let mut outbox = Outbox::default();
        let now = clock::now();
        outbox.enqueue(1, now);
        for _ in 0..3 {
            assert_eq!(drain(&mut outbox), [1]);
            outbox.on_failure(&1, now);
            outbox.release_due_retries(now + Duration::from_secs(60));
        }
        assert_eq!(drain(&mut outbox), [1]);
        outbox.enqueue(1, now);
        outbox.on_ack(&1);
        assert_eq!(drain(&mut outbox), [1]);
        outbox.on_failure(&1, now);
        assert_eq!(outbox.next_deadline(), Some(now + Duration::from_secs(2)));
    }

    #[tokio::test(start_paused = true)]
    async fn outstanding_pushes_are_bounded_and_none_is_lost() {
        let mut outbox = Outbox::default();
        let now = clock::now();
        let all = UNACKED_PUSHES_MAX as u32 + 10;
        (0..all).for_each(|subject| outbox.enqueue(subject, now));
        assert_eq!(drain(&mut outbox).len(), UNACKED_PUSHES_MAX);
        outbox.on_ack(&5);
        outbox.on_failure(&6, now);
        assert_eq!(drain(&mut outbox), [all - 10, all - 9]);
    }

    #[tokio::test(start_paused = true)]
    async fn cancelled_push_is_not_retried_and_can_be_queued_again() {
        let mut outbox = Outbox::default();
        let now = clock::now();
        outbox.enqueue(1, now);
        assert_eq!(drain(&mut outbox), [1]);
        outbox.enqueue(1, now);
        outbox.cancel_sent_push(&1);
        outbox.cancel_sent_push(&1);
        assert_eq!(
            (drain(&mut outbox), outbox.is_empty(), outbox.outstanding),
            (vec![], true, 0)
        );
        outbox.enqueue(1, now);
        assert_eq!(drain(&mut outbox), [1]);
    }
}
