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
const ROUND_WRITES_MAX: usize = 64;

/// Maximum time that a write waits for earlier ones to be committed.
const COMMIT_WAIT: Duration = Duration::from_millis(5);

/// Minimum number of writes for a replication round to count as large, after which the leader waits for its
/// writers.
const LARGE_ROUND_WRITES_MIN: usize = 8;

/// Maximum time to wait for the writers of a large round to write again. The wait is otherwise twice the duration of
/// the round.
const NEXT_WRITE_WAIT_MAX: Duration = Duration::from_millis(8);

/// Batching state of a leader.
#[derive(Debug, Default)]
pub(super) struct RoundBatcher {
    /// When the oldest batched write began to wait; `None` if there is none.
    gathers_since: Option<Instant>,
    phase: Phase,
}

#[derive(Clone, Copy, Debug, Default)]
enum Phase {
    /// The leader is waiting neither for a commit nor for more writes.
    #[default]
    Idle,
    /// `writes` are being replicated to a majority. The newest ones were appended at `since`.
    Committing { writes: usize, since: Instant },
    /// The next round begins when `writes` are batched, or at `until`.
    Expecting { writes: usize, until: Instant },
}

impl RoundBatcher {
    /// True if the batched writes must be appended now. Must be called in each iteration of the node loop.
    pub(super) fn is_due(&mut self, gathered: usize, is_committing: bool, now: Instant) -> bool {
        if let Phase::Committing { writes, since } = self.phase
            && !is_committing
        {
            self.phase = match writes {
                ..LARGE_ROUND_WRITES_MIN => Phase::Idle,
                // The leader does not wait for the slowest quarter of the writers.
                _ => Phase::Expecting {
                    writes: gathered + writes * 3 / 4,
                    until: now + ((now - since) * 2).min(NEXT_WRITE_WAIT_MAX),
                },
            };
        }
        if gathered == 0 {
            self.gathers_since = None;
            return false;
        }
        self.gathers_since.get_or_insert(now);
        let wants_more = match self.phase {
            Phase::Expecting { writes, .. } => gathered < writes,
            Phase::Idle | Phase::Committing { .. } => is_committing,
        };
        if wants_more && gathered < ROUND_WRITES_MAX && self.next_deadline().is_some_and(|end| now < end) {
            return false;
        }
        let earlier = match self.phase {
            Phase::Committing { writes, .. } => writes,
            Phase::Idle | Phase::Expecting { .. } => 0,
        };
        self.gathers_since = None;
        self.phase = Phase::Committing {
            writes: (earlier + gathered).min(2 * ROUND_WRITES_MAX),
            since: now,
        };
        true
    }

    /// Deadline for appending the batched writes; `None` if there are none.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let since = self.gathers_since?;
        Some(match self.phase {
            Phase::Expecting { until, .. } => until,
            Phase::Idle | Phase::Committing { .. } => since + COMMIT_WAIT,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clock() -> impl Fn(u64) -> Instant {
        let start = crate::clock::now();
        move |ms| start + Duration::from_millis(ms)
    }

    #[test]
    fn small_batch_waits_only_for_commit_with_timeout() {
        let (mut rounds, at) = (RoundBatcher::default(), clock());
        assert!(rounds.is_due(1, false, at(0)));
        assert!(!rounds.is_due(1, true, at(1)));
        assert!(rounds.is_due(2, false, at(2)), "the first round is committed");
        assert!(!rounds.is_due(1, true, at(3)));
        assert_eq!(rounds.next_deadline(), Some(at(8)));
        assert!(rounds.is_due(1, true, at(8)), "members that are far away");
        assert_eq!(rounds.next_deadline(), None);
        assert!(rounds.is_due(ROUND_WRITES_MAX, true, at(9)));
    }

    #[test]
    fn writers_of_large_round_share_next_round() {
        let (mut rounds, at) = (RoundBatcher::default(), clock());
        assert!(rounds.is_due(12, false, at(0)));
        assert!(!rounds.is_due(10, false, at(2)), "nine of twelve are expected");
        assert!(!rounds.is_due(18, false, at(3)));
        assert!(rounds.is_due(19, false, at(3)));
    }

    #[test]
    fn missing_writers_delay_others_only_briefly() {
        for (committed, end) in [(1, 3), (100, 108)] {
            let (mut rounds, at) = (RoundBatcher::default(), clock());
            assert!(rounds.is_due(20, false, at(0)));
            assert!(!rounds.is_due(0, false, at(committed)));
            assert_eq!(rounds.next_deadline(), None, "an idle leader needs no timer");
            assert!(!rounds.is_due(1, false, at(committed)));
            assert_eq!(rounds.next_deadline(), Some(at(end)));
            assert!(rounds.is_due(1, false, at(end)));
        }
    }
}
