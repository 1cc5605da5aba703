//! The role of a node, with the state that belongs only to this role.

use crate::candidate::Candidate;
use crate::follower::Follower;
use crate::leader::Leader;

/// Current role.
#[derive(Clone, Debug)]
pub(crate) enum Role {
    /// Follows a leader or waits for one. Also used for learners.
    Follower(Follower),
    /// Requests votes or pre-votes.
    Candidate(Candidate),
    /// Leads the cluster. Boxed, because it is much larger than the others.
    Leader(Box<Leader>),
}

/// An election timeout is extended to at most this multiple.
const TIMEOUT_FACTOR_MAX: u32 = 16;

/// Election timer.
///
/// A vote must be written to disk, which can take longer than any fixed timeout. So the nodes that take part in an
/// election extend their timeouts: by the time that their own disk has needed, and after each failed election.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ElectionTimer {
    /// Ticks since the last restart.
    pub(crate) elapsed: u32,
    /// Ticks after which the timer expires, unless it is extended.
    timeout: u32,
    /// Additional ticks before the timer expires.
    extension: u32,
}

impl ElectionTimer {
    pub(crate) fn new(timeout: u32) -> ElectionTimer {
        ElectionTimer {
            elapsed: 0,
            timeout,
            extension: 0,
        }
    }

    /// Restarts the timer, without any extension.
    pub(crate) fn restart(&mut self) {
        *self = ElectionTimer::new(self.timeout);
    }

    /// Doubles the timeout for each failed election.
    pub(crate) fn back_off(&mut self, failed_elections: u64) {
        let doublings = failed_elections.min(TIMEOUT_FACTOR_MAX.ilog2().into());
        self.extend((self.timeout << doublings) - self.timeout);
    }

    /// Handles a tick during which this node is writing its term or vote. The timer does not advance. It is extended,
    /// because a voter with an equally slow disk may need two such writes: one for the term and one for its vote.
    pub(crate) fn wait_for_disk(&mut self) {
        self.extend(2);
    }

    fn extend(&mut self, ticks: u32) {
        let extension_max = (TIMEOUT_FACTOR_MAX - 1) * self.timeout;
        self.extension = (self.extension + ticks).min(extension_max);
    }

    /// Advances the timer by one tick. Returns true when it expires.
    pub(crate) fn tick(&mut self) -> bool {
        self.elapsed = self.elapsed.saturating_add(1);
        self.elapsed >= self.timeout + self.extension
    }

    /// Number of ticks that can pass without the timer expiring.
    pub(crate) fn ticks_before_expiry(&self) -> u32 {
        (self.timeout + self.extension - 1).saturating_sub(self.elapsed)
    }
}
