//! Ensures that the state of this node is at least as recent as what a client has seen on another node.
//!
//! A client reports the MD5 of its copy of a config. If this node has different content, either of the two may be
//! newer. The node therefore performs a ReadIndex (Raft thesis §6.4) that begins after the client's request, and
//! applies the log up to the returned index. It then has every write that any node could have served before the
//! request. If the MD5s still differ, the client's content is the older one.
//!
//! One change causes thousands of concurrent client requests, so they share ReadIndex rounds. One caller runs a round
//! for all that arrived before it began. When the round ends, all waiting callers are woken together, and one of those
//! that arrived too late for it runs the next round. A mutex would wake them one by one, which is slow on a busy
//! machine.

use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use engine::clock;
use engine::consensus::ReadError;

/// Timeout for a ReadIndex round on a busy machine. It applies even if the caller that runs the round has less time
/// left.
const ROUND_TIMEOUT: Duration = Duration::from_millis(2_500);

/// Batches concurrent reads into shared ReadIndex rounds, one round at a time.
#[derive(Debug, Default)]
pub(crate) struct ReadIndexBatcher {
    /// Number of ReadIndex rounds that have started.
    rounds_started: AtomicU64,
    rounds: watch::Sender<ReadIndexRounds>,
}

#[derive(Clone, Copy, Debug, Default)]
struct ReadIndexRounds {
    /// The last ReadIndex round whose index has been applied on this node.
    done: u64,
    is_running: bool,
    /// Error of the last round; `None` if it succeeded.
    failed: Option<ReadError>,
}

impl ReadIndexRounds {
    /// True if the leader is responding, in which case waiting reads will complete soon, even if this machine is
    /// overloaded.
    fn is_leader_responding(&self) -> bool {
        self.done > 0 && self.failed.is_none()
    }
}

/// Marks the time at which a request arrived. Once [`ReadIndexBatcher::wait_for_read_index`] has returned, this node
/// has all data that any node could have served before that time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReadPoint {
    /// The first ReadIndex round that is guaranteed to start after this read point was taken.
    round: u64,
}

impl ReadIndexBatcher {
    /// Returns the current read point. Call this before doing any other work for a request.
    pub(crate) fn read_point(&self) -> ReadPoint {
        ReadPoint {
            round: self.rounds_started.load(SeqCst) + 1,
        }
    }

    /// Waits until the index of a round that began after the read point `moment` has been applied on this node. `round`
    /// performs a ReadIndex with the given deadline. The first caller runs it on behalf of all others.
    ///
    /// `deadline` limits the wait for an unresponsive leader. As long as rounds succeed, no caller fails only because
    /// others were served first.
    ///
    /// # Errors
    /// The ReadIndex round fails, or this machine is too busy (`Late`).
    ///
    /// # Cancel safety
    /// If the caller that runs a round is dropped, the round does not count, and another waiting caller starts a new
    /// one.
    pub(crate) async fn wait_for_read_index<F>(
        &self,
        moment: ReadPoint,
        deadline: Instant,
        round: impl FnOnce(Instant) -> F,
    ) -> Result<(), ReadError>
    where
        F: Future<Output = Result<(), ReadError>>,
    {
        let mut rounds = self.rounds.subscribe();
        loop {
            let now = *rounds.borrow_and_update();
            if now.done >= moment.round {
                return Ok(());
            }
            let is_late = clock::now() >= deadline;
            let succeed = now.is_leader_responding();
            if is_late && !succeed {
                return Err(now.failed.unwrap_or(ReadError::NoLeader));
            }
            if let Some(turn) = self.try_start_round(moment) {
                let ends = if succeed {
                    deadline.max(clock::now() + ROUND_TIMEOUT)
                } else {
                    deadline
                };
                return turn.run(round(ends)).await;
            }
            // The running ReadIndex round may have started before this caller arrived; if so, wait for the
            // next one.
            let timeout = if succeed {
                2 * ROUND_TIMEOUT
            } else {
                Duration::ZERO
            };
            let ended = timeout_at(deadline + timeout, rounds.changed()).await;
            if ended.is_err() {
                return Err(if succeed {
                    ReadError::Late
                } else {
                    ReadError::NoLeader
                });
            }
        }
    }

    /// Starts the next ReadIndex round and returns its guard. `None` while another round is running, or if a completed
    /// one is sufficient for this caller.
    fn try_start_round(&self, moment: ReadPoint) -> Option<RoundGuard<'_>> {
        let mut is_mine = false;
        self.rounds.send_if_modified(|rounds| {
            is_mine = !rounds.is_running && rounds.done < moment.round;
            rounds.is_running |= is_mine;
            // Waiting callers need not be woken when a round begins.
            false
        });
        is_mine.then(|| RoundGuard {
            batcher: self,
            number: self.rounds_started.fetch_add(1, SeqCst) + 1,
            outcome: None,
        })
    }
}

/// Guard for a running ReadIndex round. Dropping it wakes all waiting callers.
struct RoundGuard<'a> {
    batcher: &'a ReadIndexBatcher,
    number: u64,
    /// Result of the ReadIndex round; `None` if the caller that ran it was dropped.
    outcome: Option<Result<(), ReadError>>,
}

impl RoundGuard<'_> {
    async fn run(mut self, round: impl Future<Output = Result<(), ReadError>>) -> Result<(), ReadError> {
        let outcome = round.await;
        self.outcome = Some(outcome);
        outcome
    }
}

impl Drop for RoundGuard<'_> {
    fn drop(&mut self) {
        self.batcher.rounds.send_modify(|rounds| {
            assert!(
                rounds.is_running && rounds.done < self.number,
                "only one ReadIndex round runs at a time"
            );
            rounds.is_running = false;
            match self.outcome {
                Some(Ok(())) => (rounds.done, rounds.failed) = (self.number, None),
                Some(Err(error)) => rounds.failed = Some(error),
                None => {}
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use std::future::{pending, ready};

    fn short_timeout() -> Duration {
        Duration::from_secs(1)
    }

    fn near_deadline() -> Instant {
        clock::now() + short_timeout()
    }

    #[tokio::test(start_paused = true)]
    async fn round_serves_only_callers_that_arrived_before_it() {
        let freshness = ReadIndexBatcher::default();
        let rounds = Cell::new(0);
        let round = |_ends| async {
            rounds.set(rounds.get() + 1);
            tokio::task::yield_now().await;
            Ok(())
        };
        let early = freshness.read_point();
        let all = (0..3).map(|_| freshness.wait_for_read_index(early, near_deadline(), round));
        let [a, b, c]: [_; 3] = all.collect::<Vec<_>>().try_into().ok().unwrap();
        let late = async {
            // The ReadIndex round of the first three callers has already started, so this late caller needs a new
            // round.
            freshness
                .wait_for_read_index(freshness.read_point(), near_deadline(), round)
                .await
        };
        let (a, b, c, d) = tokio::join!(a, b, c, late);
        assert_eq!((a, b, c, d), (Ok(()), Ok(()), Ok(()), Ok(())));
        assert_eq!(rounds.get(), 2);
        assert_eq!(
            freshness
                .wait_for_read_index(early, near_deadline(), |_| pending())
                .await,
            Ok(()),
            "known already"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn failed_or_dropped_round_does_not_count() {
        let freshness = ReadIndexBatcher::default();
        let moment = freshness.read_point();
        let failed =
            freshness.wait_for_read_index(moment, near_deadline(), |_| ready(Err(ReadError::Overloaded)));
        assert_eq!(failed.await, Err(ReadError::Overloaded));
        let dropped = freshness.wait_for_read_index(moment, near_deadline(), |_| pending());
        assert!(
            tokio::time::timeout(Duration::from_millis(1), dropped)
                .await
                .is_err()
        );
        let ran = Cell::new(false);
        let again = freshness.wait_for_read_index(moment, near_deadline(), |_| async {
            ran.set(true);
            Ok(())
        });
        assert_eq!(again.await, Ok(()));
        assert!(ran.get());
    }

    #[tokio::test(start_paused = true)]
    async fn waiter_times_out_at_its_own_deadline() {
        let freshness = ReadIndexBatcher::default();
        let moment = freshness.read_point();
        let stuck = freshness.wait_for_read_index(moment, near_deadline(), |_| pending());
        let waits = freshness.wait_for_read_index(moment, near_deadline(), |_| ready(Ok(())));
        tokio::select! {
            biased;
            _ = stuck => panic!("never ends"),
            late = waits => assert_eq!(late, Err(ReadError::NoLeader)),
        }
    }

    /// Simulates heavy load: each ReadIndex round takes longer than the callers' timeouts.
    #[tokio::test(start_paused = true)]
    async fn waiters_do_not_time_out_while_rounds_succeed() {
        let freshness = ReadIndexBatcher::default();
        let rounds = Cell::new(0);
        let slow = |ends: Instant| {
            rounds.set(rounds.get() + 1);
            async move {
                let done = tokio::time::sleep(Duration::from_millis(2_000));
                timeout_at(ends, done).await.map_err(|_late| ReadError::NoLeader)
            }
        };
        let first =
            freshness.wait_for_read_index(freshness.read_point(), clock::now() + 3 * short_timeout(), slow);
        assert_eq!(first.await, Ok(()));
        let all = (0..1_000).map(|number| {
            let freshness = &freshness;
            let slow = &slow;
            async move {
                tokio::time::sleep(Duration::from_millis(number)).await;
                freshness
                    .wait_for_read_index(freshness.read_point(), near_deadline(), slow)
                    .await
            }
        });
        let mut all: Vec<_> = all.map(Box::pin).collect();
        let started = clock::now();
        let mut served = 0;
        std::future::poll_fn(|cx| {
            all.retain_mut(|one| match one.as_mut().poll(cx) {
                std::task::Poll::Ready(outcome) => {
                    assert_eq!(outcome, Ok(()));
                    served += 1;
                    false
                }
                std::task::Poll::Pending => true,
            });
            if all.is_empty() {
                std::task::Poll::Ready(())
            } else {
                std::task::Poll::Pending
            }
        })
        .await;
        assert_eq!(
            (served, rounds.get()),
            (1_000, 3),
            "one round for who came first, one for all others"
        );
        assert!(started.elapsed() <= Duration::from_millis(4_000));
    }
}
