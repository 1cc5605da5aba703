//! Detects forwarded proposals that an outage, or a pause of either node, may have delayed. Does not read the clock.
//!
//! Their clients may have given up, and written newer values through another node. Only the follower can tell, so the
//! leader drops such proposals, and the follower decides whether to retry them.
//!
//! A proposal does not say when it was sent. But a follower replies to a heartbeat every 100 ms, so whatever delays
//! its proposals also causes a gap in those replies.

use std::time::Duration;

use raft::Term;
use tokio::time::Instant;

use super::limits::UNACKED_DATA_TIMEOUT;

/// Minimum length of a gap. It is the longest election timeout, so no healthy follower reaches it.
const GAP_MIN: Duration = Duration::from_secs(1);

/// The heartbeat replies of one follower in the latest term in which this node was its leader.
#[derive(Debug, Default)]
pub(super) struct HeartbeatReplies {
    latest: Option<(Term, Instant)>,
    last_gap: Option<Gap>,
}

#[derive(Clone, Copy, Debug)]
struct Gap {
    /// The last reply before the gap.
    start: Instant,
    end: Instant,
}

impl HeartbeatReplies {
    pub(super) fn record(&mut self, term: Term, now: Instant) {
        match self.latest {
            Some((latest, _)) if term < latest => return,
            Some((latest, _)) if term == latest => self.last_gap = self.latest_gap(now),
            _ => self.last_gap = None,
        }
        self.latest = Some((term, now));
    }

    /// Whether a proposal of this term may be late, if it arrives now on a stream that was opened at `opened`.
    pub(super) fn may_be_late(&self, term: Term, opened: Instant, now: Instant) -> bool {
        let Some((latest, _)) = self.latest else {
            return false;
        };
        if term != latest {
            // The follower proposes everything again in a new term.
            return term < latest;
        }
        // Each connection has its own retransmission timer, so a proposal can arrive after the replies have resumed.
        self.latest_gap(now)
            .is_some_and(|gap| opened < gap.start + GAP_MIN && now < gap.end + UNACKED_DATA_TIMEOUT)
    }

    /// The gap that lasts until now, or else the previous one.
    fn latest_gap(&self, now: Instant) -> Option<Gap> {
        match self.latest {
            Some((_, start)) if now >= start + GAP_MIN => Some(Gap { start, end: now }),
            _ => self.last_gap,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proposals_are_late_during_and_shortly_after_a_gap() {
        let start = crate::clock::now();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let term = Term(2);
        let mut replies = HeartbeatReplies::default();
        assert!(!replies.may_be_late(term, start, at(5_000)), "no reply yet");

        replies.record(term, at(5_000));
        assert!(!replies.may_be_late(term, start, at(5_999)));
        assert!(replies.may_be_late(term, start, at(6_000)));
        assert!(replies.may_be_late(Term(1), start, at(5_000)));

        for ms in (6_400..=9_400).step_by(100) {
            replies.record(term, at(ms));
            assert_eq!(replies.may_be_late(term, start, at(ms)), ms < 9_400, "{ms}");
            assert!(!replies.may_be_late(term, at(6_400), at(ms)), "a new stream");
        }
    }

    #[test]
    fn time_between_two_terms_is_no_gap() {
        let start = crate::clock::now();
        let later = start + Duration::from_secs(60);
        let mut replies = HeartbeatReplies::default();
        replies.record(Term(2), start);
        assert!(!replies.may_be_late(Term(4), start, later));
        replies.record(Term(4), later);
        assert!(!replies.may_be_late(Term(4), start, later));
    }
}
