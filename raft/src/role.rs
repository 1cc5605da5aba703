//! The role of a node, with the state that belongs only to this role.

use crate::candidate::Candidate;
use crate::follower::Follower;
use crate::leader::Leader;

/// Current role.
#[derive(Debug)]
pub(crate) enum Role {
    /// Follows a leader or waits for one. Also used for learners.
    Follower(Follower),
    /// Requests votes or pre-votes.
    Candidate(Candidate),
    /// Leads the cluster. Boxed, because it is much larger than the others.
    Leader(Box<Leader>),
}

/// Election timer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ElectionTimer {
    /// Ticks since the last reset.
    pub(crate) elapsed: u32,
    /// Ticks after which the timer expires.
    pub(crate) timeout: u32,
}

impl ElectionTimer {
    pub(crate) fn new(timeout: u32) -> ElectionTimer {
        ElectionTimer { elapsed: 0, timeout }
    }

    /// Advances the timer by one tick. Returns true when it expires.
    pub(crate) fn tick(&mut self) -> bool {
        self.elapsed = self.elapsed.saturating_add(1);
        self.elapsed >= self.timeout
    }

    /// Number of ticks that can pass without the timer expiring.
    pub(crate) fn ticks_before_expiry(&self) -> u32 {
        self.timeout.saturating_sub(self.elapsed + 1)
    }
}
