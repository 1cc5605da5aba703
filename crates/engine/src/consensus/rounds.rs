//! When a leader begins the next round.
//!
//! For each round, every member writes to its log, syncs, applies, and sends messages. That costs about as much for one
//! write as for twenty. So a leader gathers writes:
//! 1. while a round is not committed;
//! 2. after a large round, until most of its writers have sent their next write. Otherwise busy writers stay divided
//!    into three groups, each with rounds of its own. Three nodes with 32 clients thus need 14 to 20 % less CPU. The
//!    price: if the nodes are 5 ms apart, they publish a tenth less.
//!
//! A write that finds neither is appended at once.

use std::time::Duration;

use tokio::time::Instant;

/// Number of gathered writes that never wait. They share the cost of a round well, and further waiting would leave the
/// disks idle.
const WRITES_MAX: usize = 64;

/// Maximum time for which a write waits until earlier ones are committed.
const COMMIT_WAIT: Duration = Duration::from_millis(5);

/// Number of writes from which on a round counts as large.
const LARGE_WRITES: usize = 8;

/// The writers of a large round are expected for twice as long as the round took, but at most for this time.
const RETURN_WAIT: Duration = Duration::from_millis(8);

/// The rounds of a leader.
#[derive(Debug, Default)]
pub(super) struct Rounds {
    /// When the oldest gathered write began to wait; `None` while there is none.
    gathers_since: Option<Instant>,
    phase: Phase,
}

#[derive(Clone, Copy, Debug, Default)]
enum Phase {
    /// No writers are expected.
    #[default]
    Idle,
    /// `writes` are on their way to a majority. The newest ones were appended at `since`.
    Committing { writes: usize, since: Instant },
    /// The next round begins when `writes` are gathered, or at `until`.
    Expecting { writes: usize, until: Instant },
}

impl Rounds {
    /// True if the gathered writes must be appended now. To be called in each turn of the node loop.
    pub(super) fn is_due(&mut self, gathered: usize, is_committing: bool, now: Instant) -> bool {
        if let Phase::Committing { writes, since } = self.phase
            && !is_committing
        {
            self.phase = match writes {
                ..LARGE_WRITES => Phase::Idle,
                // The leader does not wait for the slowest quarter of the writers.
                _ => Phase::Expecting {
                    writes: gathered + writes * 3 / 4,
                    until: now + ((now - since) * 2).min(RETURN_WAIT),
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
        if wants_more && gathered < WRITES_MAX && self.next().is_some_and(|end| now < end) {
            return false;
        }
        let earlier = match self.phase {
            Phase::Committing { writes, .. } => writes,
            Phase::Idle | Phase::Expecting { .. } => 0,
        };
        self.gathers_since = None;
        self.phase = Phase::Committing {
            writes: (earlier + gathered).min(2 * WRITES_MAX),
            since: now,
        };
        true
    }

    /// When the gathered writes are due at the latest; `None` if there are none.
    pub(super) fn next(&self) -> Option<Instant> {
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
    fn few_writers_wait_for_the_commit_only_and_not_for_long() {
        let (mut rounds, at) = (Rounds::default(), clock());
        assert!(rounds.is_due(1, false, at(0)));
        assert!(!rounds.is_due(1, true, at(1)));
        assert!(rounds.is_due(2, false, at(2)), "the first round is committed");
        assert!(!rounds.is_due(1, true, at(3)));
        assert_eq!(rounds.next(), Some(at(8)));
        assert!(rounds.is_due(1, true, at(8)), "members that are far away");
        assert_eq!(rounds.next(), None);
        assert!(rounds.is_due(WRITES_MAX, true, at(9)));
    }

    #[test]
    fn the_writers_of_a_large_round_share_the_next_one() {
        let (mut rounds, at) = (Rounds::default(), clock());
        assert!(rounds.is_due(12, false, at(0)));
        assert!(!rounds.is_due(10, false, at(2)), "nine of twelve are expected");
        assert!(!rounds.is_due(18, false, at(3)));
        assert!(rounds.is_due(19, false, at(3)));
    }

    #[test]
    fn writers_that_do_not_return_delay_others_for_a_short_time() {
        for (committed, end) in [(1, 3), (100, 108)] {
            let (mut rounds, at) = (Rounds::default(), clock());
            assert!(rounds.is_due(20, false, at(0)));
            assert!(!rounds.is_due(0, false, at(committed)));
            assert_eq!(rounds.next(), None, "an idle leader needs no timer");
            assert!(!rounds.is_due(1, false, at(committed)));
            assert_eq!(rounds.next(), Some(at(end)));
            assert!(rounds.is_due(1, false, at(end)));
        }
    }
}
