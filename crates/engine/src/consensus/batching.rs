//! Write batching: decides when a leader begins the next replication round.
//!
//! For each round, every member writes to its log, syncs, applies, and sends messages. That costs about as much for one
//! write as for twenty. A leader therefore batches writes:
//! 1. while a round is not committed;
//! 2. after a large round, until most of its writers have sent their next write. Otherwise busy writers stay divided
//!    into three groups, each with its own rounds. This saves 14 to 20% CPU with three nodes and 32 clients. The
//!    trade-off: if the nodes are 5 ms apart, publish throughput drops by 10%.
//!
//! In all other cases a write is appended immediately.

use std::time::Duration;

use tokio::time::Instant;

/// Batch size at which writes are appended without waiting. Such a batch amortizes the cost of a round well, and
/// waiting longer would leave the disks idle.
const FULL_BATCH_WRITES: usize = 64;

/// Maximum time that a batched write waits for the previous batch to be committed.
const COMMIT_WAIT_MAX: Duration = Duration::from_millis(5);

/// Minimum number of writes for a replication round to count as large, after which the leader waits for the same
/// clients to write again.
const LARGE_BATCH_WRITES_MIN: usize = 8;

/// Upper bound on the wait for the clients of a large write batch to write again. The wait is normally twice the
/// batch's replication time.
const NEXT_WRITE_WAIT_MAX: Duration = Duration::from_millis(8);

/// Batching state of a leader.
#[derive(Debug, Default)]
pub(super) struct WriteBatcher {
    /// When the oldest batched write began to wait; `None` if there is none.
    batching_since: Option<Instant>,
    phase: BatchingPhase,
}

#[derive(Clone, Copy, Debug, Default)]
enum BatchingPhase {
    /// The leader is waiting neither for a commit nor for more writes.
    #[default]
    Idle,
    /// A batch of `writes` writes is being replicated to a majority. The newest were appended at `since`.
    Committing { writes: usize, since: Instant },
    /// Waiting for more writes. The next batch is appended when it has `writes` writes, or at `until`.
    Expecting { writes: usize, until: Instant },
}

impl WriteBatcher {
    /// True if the batched writes must be appended now. Must be called in each iteration of the node loop.
    pub(super) fn should_flush(&mut self, gathered: usize, is_committing: bool, now: Instant) -> bool {
        if let BatchingPhase::Committing { writes, since } = self.phase
            && !is_committing
        {
            self.phase = match writes {
                ..LARGE_BATCH_WRITES_MIN => BatchingPhase::Idle,
                // The leader waits only until three quarters of the previous batch's clients have written again.
                _ => BatchingPhase::Expecting {
                    writes: gathered + writes * 3 / 4,
                    until: now + ((now - since) * 2).min(NEXT_WRITE_WAIT_MAX),
                },
            };
        }
        if gathered == 0 {
            self.batching_since = None;
            return false;
        }
        self.batching_since.get_or_insert(now);
        let wants_more = match self.phase {
            BatchingPhase::Expecting { writes, .. } => gathered < writes,
            BatchingPhase::Idle | BatchingPhase::Committing { .. } => is_committing,
        };
        if wants_more && gathered < FULL_BATCH_WRITES && self.next_deadline().is_some_and(|end| now < end) {
            return false;
        }
        let earlier = match self.phase {
            BatchingPhase::Committing { writes, .. } => writes,
            BatchingPhase::Idle | BatchingPhase::Expecting { .. } => 0,
        };
        self.batching_since = None;
        self.phase = BatchingPhase::Committing {
            writes: (earlier + gathered).min(2 * FULL_BATCH_WRITES),
            since: now,
        };
        true
    }

    /// Deadline for appending the batched writes; `None` if there are none.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let since = self.batching_since?;
        Some(match self.phase {
            BatchingPhase::Expecting { until, .. } => until,
            BatchingPhase::Idle | BatchingPhase::Committing { .. } => since + COMMIT_WAIT_MAX,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn test_clock() -> impl Fn(u64) -> Instant {
        let start = crate::clock::now();
        move |ms| start + Duration::from_millis(ms)
    }

    #[test]
    fn small_batch_waits_only_for_commit_with_timeout() {
        let mut rounds = WriteBatcher::default();
        let at = test_clock();
        assert!(rounds.should_flush(1, false, at(0)));
        assert!(!rounds.should_flush(1, true, at(1)));
        assert!(
            rounds.should_flush(2, false, at(2)),
            "the first round is committed"
        );
        assert!(!rounds.should_flush(1, true, at(3)));
        assert_eq!(rounds.next_deadline(), Some(at(8)));
        assert!(rounds.should_flush(1, true, at(8)), "members that are far away");
        assert_eq!(rounds.next_deadline(), None);
        assert!(rounds.should_flush(FULL_BATCH_WRITES, true, at(9)));
    }

    #[test]
    fn clients_of_large_batch_are_batched_together_again() {
        let mut rounds = WriteBatcher::default();
        let at = test_clock();
        assert!(rounds.should_flush(12, false, at(0)));
        assert!(
            !rounds.should_flush(10, false, at(2)),
            "nine of twelve are expected"
        );
        assert!(!rounds.should_flush(18, false, at(3)));
        assert!(rounds.should_flush(19, false, at(3)));
    }

    #[test]
    fn clients_that_stop_writing_delay_next_batch_only_briefly() {
        for (committed, end) in [(1, 3), (100, 108)] {
            let mut rounds = WriteBatcher::default();
            let at = test_clock();
            assert!(rounds.should_flush(20, false, at(0)));
            assert!(!rounds.should_flush(0, false, at(committed)));
            assert_eq!(rounds.next_deadline(), None, "an idle leader needs no timer");
            assert!(!rounds.should_flush(1, false, at(committed)));
            assert_eq!(rounds.next_deadline(), Some(at(end)));
            assert!(rounds.should_flush(1, false, at(end)));
        }
    }
}
