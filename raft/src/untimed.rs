//! Runs a node without a clock, for the model checker in `tests/model`. A server does not use this module.
//!
//! No safety property depends on time. The model checker therefore sends no ticks. It lets any timer expire at any
//! moment instead, which covers every speed of clocks, disks and networks.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use crate::input::Input;
use crate::node::Raft;
use crate::role::{ElectionTimer, Role};
use crate::stall::AcknowledgementWait;
use crate::types::{Index, LoadId};

impl Raft {
    /// Lets the election timeout pass: a leader steps down, and any other node tries to campaign.
    #[doc(hidden)]
    pub fn expire_election_timer(&mut self) {
        self.forget_time();
        if let Role::Leader(leader) = &mut self.role {
            leader.must_step_down = true;
            self.core.is_dirty = true;
        } else {
            self.step(Input::Tick);
            self.core.now -= 1;
        }
    }

    /// Makes a leader send a heartbeat.
    #[doc(hidden)]
    pub fn expire_heartbeat_timer(&mut self) {
        if let Role::Leader(leader) = &mut self.role {
            leader.send_heartbeat(&mut self.core);
            self.core.is_dirty = true;
        }
    }

    /// Erases what distinguishes nodes that behave alike, such as times and sequence numbers. All effects must have been
    /// taken, and all disk reads answered.
    #[doc(hidden)]
    pub fn canonicalize(&mut self) {
        assert!(!self.has_effects(), "the node has effects");
        assert!(self.core.loads.is_empty(), "the node is reading from its disk");
        self.forget_time();

        let core = &mut self.core;
        core.rng = ChaCha8Rng::seed_from_u64(0);
        core.next_load = LoadId(1);
        // This index only lets a compaction remove more entries.
        core.min_match_index = Index(0);
        if core.writes.is_idle() {
            core.writes.restart_numbering();
        }
    }

    /// Sets a fixed time at which every peer is responsive, every unanswered request may be repeated, and every election
    /// timeout has passed. A follower then never refuses a vote for the sake of its leader; a lost request covers that.
    fn forget_time(&mut self) {
        let election_ticks = self.core.config.election_ticks;
        let now = u64::from(election_ticks);
        self.core.now = now;

        let mut expired = ElectionTimer::new(election_ticks);
        expired.elapsed = election_ticks;
        match &mut self.role {
            Role::Follower(follower) => follower.timer = expired,
            Role::Candidate(candidate) => candidate.timer = expired,
            Role::Leader(leader) => {
                for peer in leader.peers.values_mut() {
                    peer.sent_at = 0;
                    peer.wait = AcknowledgementWait::default();
                }
            }
        }
    }
}
