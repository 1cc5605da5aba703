//! Leadership transfer (Raft thesis §3.10).
//!
//! During a transfer, proposals are rejected so that the target can catch up. The leader then sends `TimeoutNow` to the
//! target. If the target has not become the leader within an election timeout, the current leader continues.

use crate::core::Core;
use crate::error::RejectionReason;
use crate::leader::Leader;
use crate::message::Body;
use crate::types::{NodeId, ProposalId};

/// A leadership transfer in progress.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeadershipTransfer {
    /// The transfer target, which is to become the next leader.
    pub(crate) to: NodeId,
    /// Tick at which the transfer started.
    started: u64,
    /// Whether `TimeoutNow` was sent to the target and is not known to be lost.
    is_timeout_now_sent: bool,
}

impl Leader {
    /// Starts a requested leadership transfer.
    pub(crate) fn start_transfer(&mut self, core: &mut Core, id: ProposalId, to: Option<NodeId>) {
        if let Err(rejection) = self.try_transfer(core, to) {
            core.emit_proposal_outcome(id, Err(rejection));
        }
    }

    fn try_transfer(&mut self, core: &Core, to: Option<NodeId>) -> Result<(), RejectionReason> {
        let to = match to {
            Some(to) if to == core.id() => return Ok(()),
            Some(to) => to,
            None => match self.transfer {
                Some(_) => return Ok(()),
                None => self
                    .best_transfer_target(core)
                    .ok_or(RejectionReason::CannotLead(core.id()))?,
            },
        };
        match self.transfer {
            Some(running) if running.to == to => return Ok(()),
            Some(_) => return Err(RejectionReason::Transferring),
            None => {}
        }
        if !core.configuration().members.contains_key(&to) {
            return Err(RejectionReason::UnknownMember(to));
        }
        if !self.can_lead(core, to) {
            return Err(RejectionReason::CannotLead(to));
        }
        self.transfer = Some(LeadershipTransfer {
            to,
            started: core.now,
            is_timeout_now_sent: false,
        });
        Ok(())
    }

    /// Transfers leadership because the disk of this node is nearly full, if another member has enough space.
    pub(crate) fn transfer_on_low_space(&mut self, core: &Core) {
        if self.transfer.is_none() {
            self.transfer = self.best_transfer_target(core).map(|to| LeadershipTransfer {
                to,
                started: core.now,
                is_timeout_now_sent: false,
            });
        }
    }

    /// Transfers leadership because this node was removed from the membership, so that the others need not wait for an
    /// election timeout.
    pub(crate) fn transfer_on_removal(&mut self, core: &mut Core) {
        if !core.is_voter()
            && let Some(to) = self.best_transfer_target(core)
        {
            core.send(to, Body::TimeoutNow);
        }
    }

    /// The best transfer target: the member with the highest match index. Ties go to the lowest ID.
    pub(crate) fn best_transfer_target(&self, core: &Core) -> Option<NodeId> {
        let able = self.peers.iter().filter(|(id, _)| self.can_lead(core, **id));
        able.max_by_key(|(id, peer)| (peer.matched, std::cmp::Reverse(**id)))
            .map(|(id, _)| *id)
    }

    /// Returns whether a member is a voter that can become the leader.
    fn can_lead(&self, core: &Core, id: NodeId) -> bool {
        core.configuration().voters.contains(&id)
            && self.peers.get(&id).is_some_and(|peer| peer.is_fit_to_lead(core))
    }

    pub(crate) fn tick_transfer(&mut self, core: &Core) {
        let election_ticks = u64::from(core.config.election_ticks);
        if self
            .transfer
            .is_some_and(|transfer| core.now - transfer.started >= election_ticks)
        {
            self.transfer = None;
        }
    }

    /// Allows `TimeoutNow` to be sent again, because it may have been lost.
    pub(crate) fn retry_transfer(&mut self, from: NodeId) {
        if let Some(transfer) = &mut self.transfer
            && transfer.to == from
        {
            transfer.is_timeout_now_sent = false;
        }
    }

    /// Sends `TimeoutNow` as soon as the target has the complete log.
    pub(crate) fn advance_transfer(&mut self, core: &mut Core) {
        let Some(transfer) = self.transfer else { return };
        if !self.can_lead(core, transfer.to) {
            self.transfer = None;
            return;
        }
        let Some(peer) = self.peers.get(&transfer.to) else {
            return;
        };
        if peer.matched == core.log.last().index && !transfer.is_timeout_now_sent {
            core.send(transfer.to, Body::TimeoutNow);
            self.transfer = Some(LeadershipTransfer {
                is_timeout_now_sent: true,
                ..transfer
            });
        }
    }
}
