//! Tick coalescing: how many ticks an idle node may defer.

use crate::core::Core;
use crate::leader::Leader;
use crate::node::Raft;
use crate::progress::ReplicationMode;
use crate::role::Role;

impl Raft {
    /// Number of upcoming ticks that will have no effect unless another input arrives first. The driver may defer them
    /// and deliver them together, before its next input or with the following tick, so that an idle node need not wake
    /// up for every tick.
    pub fn deferrable_ticks(&self) -> u32 {
        let core = &self.core;
        // Pending work is retried on a timer, so no tick may be deferred while there is any.
        let has_work = self.has_effects()
            || core.deferred_compaction.is_some()
            || core.pending_snapshot.is_some()
            || core.receiving.is_some()
            || core.apply_load.is_some()
            || core.apply_paused_until > core.now
            || core.forwarded_reads.count() > 0;
        if has_work {
            return 0;
        }
        match &self.role {
            Role::Leader(leader) => leader.deferrable_ticks(core),
            // A sole voter becomes a candidate at the next tick.
            Role::Follower(_) if core.is_sole_voter() => 0,
            // Deferred ticks still advance the election timer if the process was suspended in the meantime. Cap their
            // number, so that the leader's messages can be read before the election timeout expires.
            Role::Follower(follower) => follower
                .timer
                .ticks_before_expiry()
                .min(core.config.heartbeat_ticks),
            Role::Candidate(_) => 0,
        }
    }
}

impl Leader {
    fn deferrable_ticks(&self, core: &Core) -> u32 {
        let has_work = self.transfer.is_some()
            || self.uncommitted_bytes() > 0
            || self.reads.has_queued_reads()
            || self.reads.has_inflight_rounds();
        if has_work {
            return 0;
        }
        if self.peers.is_empty() {
            return core.config.election_ticks;
        }
        let next_heartbeat = core.now + u64::from(core.config.heartbeat_ticks);
        let is_settled = self.peers.iter().all(|(id, peer)| {
            // A learner can become promotable without an input, at the end of a failed transfer.
            let awaits_promotion = peer.round.is_done && core.configuration().is_learner(*id);

            matches!(peer.mode, ReplicationMode::Replicate)
                && !awaits_promotion
                && peer.load.is_none()
                && peer.suspect.is_none()
                && peer.is_active(next_heartbeat, core.config.election_ticks)
        });
        if !is_settled {
            return 0;
        }
        (core.config.heartbeat_ticks - 1).saturating_sub(self.heartbeat_elapsed)
    }
}
