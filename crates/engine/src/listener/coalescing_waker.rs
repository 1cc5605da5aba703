//! The waker that a connection's task passes to the HTTP libraries.
//!
//! Most responses are produced while that task is running, and each of them wakes the task. The runtime's waker would
//! schedule the task again and wake a second thread, only to find nothing to do. With this waker, the task sees before
//! it returns that it has to poll again.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use parking_lot::Mutex;

/// The task is running.
const RUNNING: u8 = 1;
/// The task was woken since [`CoalescingWaker::clear_wakeups`].
const WOKEN: u8 = 2;

/// Number of consecutive polls after which [`coalesce_wakeups`] yields to other tasks.
const POLLS_BEFORE_YIELD: usize = 2;

/// Runs a future, and polls it again immediately if it wakes itself. An HTTP/1 connection does that for every request
/// with a body.
pub async fn coalesce_wakeups<F: Future>(mut future: Pin<&mut F>) -> F::Output {
    let coalescing = CoalescingWaker::new();
    let waker = Waker::from(Arc::clone(&coalescing));
    poll_fn(|cx| {
        coalescing.begin_poll(cx.waker());
        for _ in 0..POLLS_BEFORE_YIELD {
            let progress = future.as_mut().poll(&mut Context::from_waker(&waker));
            if progress.is_ready() || coalescing.try_park() {
                return progress;
            }
            coalescing.clear_wakeups();
        }
        coalescing.yield_now(cx.waker());
        Poll::Pending
    })
    .await
}

/// A waker that does not reschedule its task while the task is running.
pub(super) struct CoalescingWaker {
    state: AtomicU8,
    /// The runtime's waker for the task.
    task: Mutex<Waker>,
}

impl CoalescingWaker {
    pub(super) fn new() -> Arc<CoalescingWaker> {
        Arc::new(CoalescingWaker {
            state: AtomicU8::new(0),
            task: Mutex::new(Waker::noop().clone()),
        })
    }

    /// Must be called when the task starts running.
    pub(super) fn begin_poll(&self, task: &Waker) {
        let mut known = self.task.lock();
        known.clone_from(task);
        drop(known);
        self.clear_wakeups();
    }

    /// Clears pending wake-ups. Must be called before the task polls anything, since that poll handles all earlier
    /// events.
    pub(super) fn clear_wakeups(&self) {
        self.state.swap(RUNNING, Ordering::AcqRel);
    }

    /// Returns true if the task may park, false if it was woken since the last check.
    pub(super) fn try_park(&self) -> bool {
        self.state
            .compare_exchange(RUNNING, 0, Ordering::AcqRel, Ordering::Acquire)
            .is_ok()
    }

    /// Yields: reschedules the task behind other tasks.
    pub(super) fn yield_now(&self, task: &Waker) {
        self.state.swap(0, Ordering::AcqRel);
        task.wake_by_ref();
    }
}

impl Wake for CoalescingWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        // Only a parked task needs a wake-up: a running task sees the flag, and an already woken task is
        // still scheduled.
        if self.state.fetch_or(WOKEN, Ordering::AcqRel) == 0 {
            let task = self.task.lock();
            task.wake_by_ref();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use super::*;

    #[derive(Default)]
    struct WakeCounter(AtomicUsize);

    impl Wake for WakeCounter {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn running_task_polls_again_without_rescheduling() {
        let woken = Arc::new(WakeCounter::default());
        let times = || woken.0.load(Ordering::Relaxed);
        let own = CoalescingWaker::new();
        let task = Waker::from(woken.clone());
        let waker = Waker::from(own.clone());
        own.begin_poll(&task);
        waker.wake_by_ref();
        assert!(!own.try_park(), "something has happened");
        own.clear_wakeups();
        assert!(own.try_park());
        assert_eq!(times(), 0);
        waker.wake_by_ref();
        waker.wake_by_ref();
        assert_eq!(times(), 1, "once is enough");
        own.begin_poll(&task);
        own.yield_now(&task);
        assert_eq!(times(), 2);
    }

    #[test]
    fn self_waking_future_is_polled_again_but_cannot_starve_other_tasks() {
        for (self_wakeups, expected_reschedules) in [(1, 0), (usize::MAX, 1)] {
            let reschedules = Arc::new(WakeCounter::default());
            let polls = AtomicUsize::new(0);
            let future = std::pin::pin!(poll_fn(|cx| {
                if polls.fetch_add(1, Ordering::Relaxed) < self_wakeups {
                    cx.waker().wake_by_ref();
                }
                Poll::<()>::Pending
            }));
            let task = Waker::from(reschedules.clone());
            let progress = std::pin::pin!(coalesce_wakeups(future)).poll(&mut Context::from_waker(&task));
            assert!(progress.is_pending());
            assert_eq!(polls.load(Ordering::Relaxed), POLLS_BEFORE_YIELD);
            assert_eq!(reschedules.0.load(Ordering::Relaxed), expected_reschedules);
        }
    }

    /// Events sent from a second thread must all be seen by a task that runs only when woken.
    #[test]
    fn no_event_is_missed() {
        const WAKEUP_EVENT_COUNT: usize = 200_000;
        let own = CoalescingWaker::new();
        let events = Arc::new(AtomicUsize::new(0));
        let task = Waker::from(Arc::new(UnparkWaker(std::thread::current())));
        let sender = std::thread::spawn({
            let waker = Waker::from(own.clone());
            let events = events.clone();
            move || {
                for _ in 0..WAKEUP_EVENT_COUNT {
                    events.fetch_add(1, Ordering::Relaxed);
                    waker.wake_by_ref();
                }
            }
        });
        let mut seen = 0;
        while seen < WAKEUP_EVENT_COUNT {
            own.begin_poll(&task);
            loop {
                own.clear_wakeups();
                seen = events.load(Ordering::Relaxed);
                if own.try_park() {
                    break;
                }
            }
            if seen < WAKEUP_EVENT_COUNT {
                std::thread::park();
            }
        }
        sender.join().unwrap();
    }

    struct UnparkWaker(std::thread::Thread);

    impl Wake for UnparkWaker {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }
}
