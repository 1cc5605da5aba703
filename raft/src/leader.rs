//! Leader logic: proposals, acknowledgements, the commit rule, check-quorum and membership changes.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::core::Core;
use crate::entry::{Entry, EntryKind};
use crate::error::RejectionReason;
use crate::inflight::EntrySizeQueue;
use crate::injected_bugs::RaftBug;
use crate::membership::{Change, Configuration};
use crate::message::{
    AppendReply, Body, Heartbeat, HeartbeatReply, Proposal, ProposalOutcome, ReadIndexReply, Sender,
};
use crate::progress::{InjectedStaleAckBugs, Progress, ReplicationMode};
use crate::read::{LeaderReads, PendingRead};
use crate::transfer::LeadershipTransfer;
use crate::types::{Boot, DiskSpaceLevel, EntryId, Index, NodeId, ProposalId, ReadId};

/// State of a leader.
#[derive(Clone, Debug)]
pub(crate) struct Leader {
    /// All other members, including learners.
    pub(crate) peers: BTreeMap<NodeId, Progress>,
    /// Index of the no-op entry that starts this term. Until it is committed, the leader does not know the cluster's
    /// commit index.
    noop: Index,
    /// Ticks since the last heartbeat.
    pub(crate) heartbeat_elapsed: u32,
    /// Sequence number of the latest heartbeat. Strictly increasing within the term.
    pub(crate) round: u64,
    pub(crate) reads: LeaderReads,
    pub(crate) transfer: Option<LeadershipTransfer>,
    /// Sizes of the entries appended by this leader but not committed.
    uncommitted: EntrySizeQueue,
    /// Set when the leader must step down after the current batch of inputs, because it has lost its quorum
    /// or was removed.
    pub(crate) must_step_down: bool,
}

impl Leader {
    /// Starts a term. Appends the no-op (Raft paper §8; see `RaftBug::ServesBeforeNoOp`) and initially assumes that every peer has the
    /// complete log.
    pub(crate) fn new(core: &mut Core) -> Leader {
        let mut leader = Leader {
            peers: BTreeMap::new(),
            noop: Index(0),
            heartbeat_elapsed: 0,
            round: 0,
            reads: LeaderReads::default(),
            transfer: None,
            uncommitted: EntrySizeQueue::default(),
            must_step_down: false,
        };
        leader.update_peers(core);
        leader.noop = leader.append(core, EntryKind::Noop, Bytes::new()).index;
        for id in core.forwarded_reads.take_all() {
            leader.queue_read(core, PendingRead { requester: None, id });
        }
        leader
    }

    pub(crate) fn must_step_down(&self) -> bool {
        self.must_step_down
    }

    pub(crate) fn uncommitted_bytes(&self) -> usize {
        self.uncommitted.bytes()
    }

    pub(crate) fn is_noop_committed(&self, core: &Core) -> bool {
        core.committed >= self.noop
    }

    /// Updates `peers` to the members of the current membership.
    fn update_peers(&mut self, core: &mut Core) {
        let last = core.log.last().index;
        let members = &core.memberships.current().members;
        self.peers.retain(|id, _| members.contains_key(id));
        for id in members.keys().filter(|id| **id != core.identity.id) {
            let boot = core.boots.get(id).map_or(Boot(0), |(_, boot)| *boot);
            self.peers
                .entry(*id)
                .or_insert_with(|| Progress::new(last, boot, core.now));
        }
    }

    pub(crate) fn append(&mut self, core: &mut Core, kind: EntryKind, payload: Bytes) -> EntryId {
        let size = payload.len() + Entry::OVERHEAD_BYTES;
        let id = core.append_as_leader(kind, payload);
        self.uncommitted.push(id.index, size);
        id
    }

    // --- timers -------------------------------------------------------------------------------

    pub(crate) fn tick(&mut self, core: &mut Core) {
        self.heartbeat_elapsed += 1;
        if self.heartbeat_elapsed >= core.config.heartbeat_ticks {
            self.send_heartbeat(core);
        }
        self.tick_transfer(core);
        self.tick_snapshots(core);
        self.expire_reads(core);
        self.check_quorum(core);
        self.hand_over_if_stalled(core);
    }

    /// Rejects reads that timed out waiting for a heartbeat round. They are safe to retry.
    fn expire_reads(&mut self, core: &mut Core) {
        let late = self
            .reads
            .take_expired(core.now, 2 * u64::from(core.config.election_ticks));
        respond_to_reads(core, late, Err(RejectionReason::TermNotCommitted));
    }

    /// Steps down if no quorum has responded within an election timeout. Another node may already be the leader, and
    /// clients should not wait for this one (Raft thesis §6.2).
    fn check_quorum(&mut self, core: &Core) {
        let is_heard = |id: NodeId| {
            id == core.id()
                || self.peers.get(&id).is_some_and(|peer| {
                    peer.suspect.is_none() && peer.is_active(core.now, core.config.election_ticks)
                })
        };
        if !core.configuration().has_quorum(is_heard) {
            self.must_step_down = true;
        }
    }

    /// Sends a heartbeat. It prevents elections, announces the commit index, and confirms leadership for pending reads.
    pub(crate) fn send_heartbeat(&mut self, core: &mut Core) {
        self.heartbeat_elapsed = 0;
        self.round += 1;
        let min_match_index = self.min_match_index(core);
        for (id, peer) in &self.peers {
            let heartbeat = Heartbeat {
                commit: core.committed.min(peer.matched),
                round: self.round,
                last_acknowledged: core
                    .last_acknowledged_entry(*id, peer.matched_before_restart.max(peer.matched)),
                min_match_index,
            };
            core.send(*id, Body::Heartbeat(heartbeat));
        }
    }

    /// The index up to which every member has acknowledged the log.
    pub(crate) fn min_match_index(&self, core: &Core) -> Index {
        let matched = self.peers.values().map(|peer| peer.matched);
        matched.min().unwrap_or(core.log.last().index)
    }

    // --- proposals ----------------------------------------------------------------------------

    /// Appends the proposals that can be accepted. Rejections are sent to `from`, or reported to local clients.
    pub(crate) fn propose(&mut self, core: &mut Core, proposals: Vec<Proposal>, from: Option<NodeId>) {
        let ample = self.low_disk_space_error(core, false);
        let scarce = self.low_disk_space_error(core, true);
        let mut rejected = Vec::new();
        for proposal in proposals {
            let space = if proposal.essential { scarce } else { ample };
            let rejection = self.proposal_rejection_reason(core, &proposal, space);
            match (rejection, from) {
                (Some(rejection), Some(_)) => {
                    rejected.push(ProposalOutcome {
                        id: proposal.id,
                        result: Err(rejection),
                    });
                }
                (Some(rejection), None) => core.emit_proposal_outcome(proposal.id, Err(rejection)),
                (None, from) => {
                    let id = self.append(core, EntryKind::Command, proposal.payload);
                    if from.is_none() {
                        core.emit_proposal_outcome(proposal.id, Ok(id));
                    }
                }
            }
        }
        if let (Some(from), false) = (from, rejected.is_empty()) {
            core.send(from, Body::ForwardReply(rejected));
        }
    }

    fn proposal_rejection_reason(
        &self,
        core: &Core,
        proposal: &Proposal,
        space: Option<RejectionReason>,
    ) -> Option<RejectionReason> {
        if self.transfer.is_some() {
            return Some(RejectionReason::Transferring);
        }
        if core.is_too_large(&proposal.payload) {
            return Some(RejectionReason::TooLarge);
        }
        if space.is_some() {
            return space;
        }
        let bytes = self.uncommitted.bytes() + proposal.payload.len() + Entry::OVERHEAD_BYTES;
        // If there are no uncommitted entries, accept an entry of any size, so that the largest entries do not starve.
        let is_over = bytes > core.config.uncommitted_bytes_max && !self.uncommitted.is_empty();
        is_over.then_some(RejectionReason::Overloaded)
    }

    /// Returns the rejection reason if there is not enough disk space for another entry, on this node or on too many
    /// members. In the latter case the entry could not be committed, so it is rejected before it is appended.
    fn low_disk_space_error(&self, core: &Core, essential: bool) -> Option<RejectionReason> {
        let takes = |space: DiskSpaceLevel| match space {
            DiskSpaceLevel::Ample => true,
            DiskSpaceLevel::Low => essential,
            DiskSpaceLevel::Critical => false,
        };
        let quorum_takes = core.configuration().has_quorum(|id| {
            let space = if id == core.id() {
                Some(core.space)
            } else {
                self.peers.get(&id).map(|peer| peer.space)
            };
            space.is_some_and(takes)
        });
        (!takes(core.space) || !quorum_takes).then_some(RejectionReason::LowOnSpace)
    }

    // --- membership ---------------------------------------------------------------------------

    /// Starts a requested membership change.
    pub(crate) fn change_membership(&mut self, core: &mut Core, id: ProposalId, change: &Change) {
        let result = self.try_change_membership(core, change);
        core.emit_proposal_outcome(id, result);
    }

    fn try_change_membership(
        &mut self,
        core: &mut Core,
        change: &Change,
    ) -> Result<EntryId, RejectionReason> {
        let Some(next) = core.configuration().with_change(change)? else {
            let index = core.memberships.current_entry_index();
            let term = core.log.term(index).unwrap_or_default();
            return Ok(EntryId { term, index });
        };
        if let Some(rejection) = self.membership_change_error(core) {
            return Err(rejection);
        }
        Ok(self.append_configuration(core, next))
    }

    /// Only one change may be in progress, and none may start before the no-op is committed. Otherwise a new
    /// leader, which does not know the commit index yet, could start a change that overlaps with a change of
    /// the previous leader (Ongaro's note of 2015; see `RaftBug::ServesBeforeNoOp`, `RaftBug::OverlappingMembershipChanges`).
    fn membership_change_error(&self, core: &Core) -> Option<RejectionReason> {
        if !self.is_noop_committed(core) && !core.is_bug_injected(RaftBug::ServesBeforeNoOp) {
            return Some(RejectionReason::TermNotCommitted);
        }
        if self.transfer.is_some() {
            return Some(RejectionReason::Transferring);
        }
        let is_pending =
            core.memberships.current_entry_index() > core.committed || core.configuration().is_joint();
        if is_pending && !core.is_bug_injected(RaftBug::OverlappingMembershipChanges) {
            return Some(RejectionReason::ChangeInProgress);
        }
        self.low_disk_space_error(core, true)
    }

    /// Appends a configuration, which takes effect immediately.
    fn append_configuration(&mut self, core: &mut Core, next: Configuration) -> EntryId {
        let id = self.append(core, EntryKind::Configuration, next.encode());
        core.activate_configuration(id.index, next);
        self.update_peers(core);
        id
    }

    /// Performs automatic membership changes: leaves a joint configuration, and promotes a learner that has caught up.
    fn advance_membership(&mut self, core: &mut Core) {
        if !self.is_noop_committed(core) || core.memberships.current_entry_index() > core.committed {
            return;
        }
        if core.space == DiskSpaceLevel::Critical {
            return;
        }
        if core.configuration().is_joint() {
            let next = core.configuration().leave_joint();
            self.append_configuration(core, next);
            self.maybe_commit(core);
            return;
        }
        if self.membership_change_error(core).is_some() {
            return;
        }
        let is_ready = |id: &NodeId| {
            self.peers.get(id).is_some_and(|peer| {
                peer.round.is_done
                    && peer.suspect.is_none()
                    && peer.space == DiskSpaceLevel::Ample
                    && peer.is_active(core.now, core.config.election_ticks)
            })
        };
        let configuration = core.configuration();
        let ready = configuration
            .members
            .keys()
            .find(|id| configuration.is_learner(**id) && is_ready(id));
        if let Some(learner) = ready.copied() {
            let next = core.configuration().with_promoted_learner(learner);
            self.append_configuration(core, next);
        }
    }

    // --- acknowledgements ---------------------------------------------------------------------

    /// Updates a member's progress from the sender information that every message carries. Only replies prove that the
    /// member has received this leader's messages.
    pub(crate) fn record_peer_state(&mut self, core: &mut Core, sender: &Sender, is_reply: bool) {
        let known = self.peers.get(&sender.id);
        let is_repaired = known.is_some_and(|peer| self.is_suspect_repaired(core, peer));
        let Some(peer) = self.peers.get_mut(&sender.id) else {
            return;
        };
        if sender.boot < peer.boot {
            return;
        }
        let belief = InjectedStaleAckBugs {
            in_restarts: core.is_bug_injected(RaftBug::SuspectKeepsMatchIndex)
                || core.is_bug_injected(RaftBug::TrustsAcksBeforeRestart),
            in_suspects: core.is_bug_injected(RaftBug::SuspectKeepsMatchIndex),
        };
        peer.record_sender_state(sender, core.log.last().index, is_repaired, belief);
        #[cfg(feature = "seeded-bugs")]
        if let Some(suspect) = &mut peer.suspect
            && core.is_bug_injected(RaftBug::SuspectClearedAfterHeartbeats)
        {
            suspect.noticed_in_round.get_or_insert(self.round);
        }
        if is_reply {
            peer.last_reply_at = core.now;
        }
    }

    pub(crate) fn on_append_reply(&mut self, core: &mut Core, from: NodeId, reply: AppendReply) {
        match reply {
            AppendReply::Accepted { matched } => self.on_append_accepted(core, from, matched),
            AppendReply::Rejected { previous_index, hint } => {
                self.on_append_rejected(core, from, previous_index, hint)
            }
            AppendReply::NoSpace => {
                let Some(peer) = self.peers.get_mut(&from) else {
                    return;
                };
                // The peer has no disk space, so an immediate retry would fail too. Retry at the next heartbeat or,
                // during a snapshot transfer, at the next progress query.
                if matches!(peer.mode, ReplicationMode::Snapshot(_)) {
                    return;
                }
                peer.restart_replication();
                peer.mode = ReplicationMode::Probe {
                    is_waiting: true,
                    is_retry: true,
                };
            }
        }
    }

    fn on_append_accepted(&mut self, core: &mut Core, from: NodeId, matched: Index) {
        let last = core.log.last().index;
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        if matched > last {
            return;
        }
        peer.acknowledge(matched);
        match &peer.mode {
            ReplicationMode::Probe { .. } => peer.become_replicate(),
            ReplicationMode::Replicate => {}
            ReplicationMode::Snapshot(_) if peer.matched >= core.log.compaction_point().id.index => {
                peer.become_replicate()
            }
            ReplicationMode::Snapshot(_) => {}
        }
        self.on_match_index_changed(core, from);
    }

    /// Called when a peer's match index may have changed.
    pub(crate) fn on_match_index_changed(&mut self, core: &mut Core, id: NodeId) {
        let last = core.log.last().index;
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.update_catch_up_round(last, core.now, core.config.election_ticks);
        }
        self.maybe_commit(core);
        self.clear_suspect_if_repaired(core, id);
    }

    /// Advances the commit index to the last entry that a quorum has stored, but only if that is an entry of the
    /// current term. An older entry may still be replaced even if a majority has stored it (Raft paper §5.4.2 and
    /// figure 8; see `RaftBug::CommitsOlderTermByCount`).
    pub(crate) fn maybe_commit(&mut self, core: &mut Core) {
        let own = if core.is_bug_injected(RaftBug::AckBeforeSync) {
            core.log.last().index
        } else {
            core.log.durable_index()
        };
        let matched = |id: NodeId| {
            if id == core.id() {
                own
            } else {
                self.peers.get(&id).map_or(Index(0), Progress::quorum_match_index)
            }
        };
        let Some(agreed) = core.configuration().quorum_value(matched) else {
            return;
        };
        if agreed <= core.committed {
            return;
        }
        if core.log.term(agreed) != Some(core.term) && !core.is_bug_injected(RaftBug::CommitsOlderTermByCount)
        {
            return;
        }
        core.advance_commit_index(agreed);
        self.uncommitted.release_up_to(agreed);
        if core.memberships.current_entry_index() <= core.committed && !core.is_voter() {
            // The leader's own removal is committed (Raft thesis §4.2.2). The messages sent before it steps down notify
            // the other members.
            self.must_step_down = true;
        }
    }

    // --- heartbeats and reads -----------------------------------------------------------------

    pub(crate) fn on_heartbeat_reply(&mut self, core: &mut Core, from: NodeId, reply: HeartbeatReply) {
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        if reply.round > self.round {
            return;
        }
        peer.acked_round = peer.acked_round.max(reply.round);
        if !core.is_bug_injected(RaftBug::LostAppendNotResent) {
            self.resume_replication(core, from, reply);
        }
        // On an idle cluster no acknowledgements arrive, so a learner's catch-up round may also end with a heartbeat
        // reply.
        self.on_match_index_changed(core, from);
        self.serve_reads(core);
        self.retry_transfer(from);
    }

    /// Queues a read. It waits until the no-op is committed (Raft thesis §6.4) and a quorum has acknowledged a later
    /// heartbeat.
    pub(crate) fn queue_read(&mut self, core: &mut Core, reader: PendingRead) {
        if let Err(rejection) = self.reads.add(reader, core.now, core.config.readers_max) {
            respond_to_reads(core, vec![reader], Err(rejection));
        }
    }

    /// Handles a read index request from a follower.
    pub(crate) fn on_read_index(&mut self, core: &mut Core, from: NodeId, boot: Boot, ids: Vec<ReadId>) {
        let mut rejected = Vec::new();
        for id in ids {
            let reader = PendingRead {
                requester: Some((from, boot)),
                id,
            };
            if self.reads.add(reader, core.now, core.config.readers_max).is_err() {
                rejected.push(reader);
            }
        }
        respond_to_reads(core, rejected, Err(RejectionReason::Overloaded));
    }

    fn start_read_index_round(&mut self, core: &mut Core) {
        if core.is_bug_injected(RaftBug::ReadWithoutQuorum) && self.reads.has_queued_reads() {
            self.round += 1;
            self.reads.start_round(self.round, core.committed);
            self.serve_confirmed_reads(core, u64::MAX);
            return;
        }
        if !self.reads.should_start_round()
            || !(self.is_noop_committed(core) || core.is_bug_injected(RaftBug::ServesBeforeNoOp))
        {
            return;
        }
        let index = core.committed;
        self.send_heartbeat(core);
        self.reads.start_round(self.round, index);
        if core.is_sole_voter() {
            self.serve_confirmed_reads(core, u64::MAX);
        }
    }

    fn serve_reads(&mut self, core: &mut Core) {
        if !self.reads.has_inflight_rounds() {
            return;
        }
        let echoed = |id: NodeId| {
            if id == core.id() {
                self.round
            } else {
                self.peers.get(&id).map_or(0, Progress::acked_round_for_quorum)
            }
        };
        if let Some(agreed) = core.configuration().quorum_value(echoed) {
            self.serve_confirmed_reads(core, agreed);
        }
    }

    fn serve_confirmed_reads(&mut self, core: &mut Core, echoed: u64) {
        for (index, readers) in self.reads.take_confirmed_reads(echoed) {
            respond_to_reads(core, readers, Ok(index));
        }
    }

    // --- end of an input batch, and stepping down ---------------------------------------------

    /// Performs the leader's work, such as replication, that is deferred until the end of a batch of inputs.
    pub(crate) fn finish_input_batch(&mut self, core: &mut Core) {
        self.advance_membership(core);
        self.append_noop_for_suspects(core);
        self.advance_transfer(core);
        self.start_read_index_round(core);
        self.replicate(core);
    }

    /// Steps down. Forwarded reads are rejected; local reads wait for the next leader.
    pub(crate) fn step_down(mut self, core: &mut Core, leader: Option<NodeId>) {
        let rejection = leader.map_or(RejectionReason::NoLeader, RejectionReason::NotLeader);
        let (own, others) = self
            .reads
            .take_all()
            .into_iter()
            .partition(|reader| reader.requester.is_none());
        respond_to_reads(core, others, Err(rejection));
        let own: Vec<PendingRead> = own;
        for reader in own {
            core.forwarded_reads.add(reader.id, core.now);
        }
    }
}

/// Responds to reads: local ones directly, forwarded ones with one message per node and boot number (restart counter).
fn respond_to_reads(core: &mut Core, readers: Vec<PendingRead>, result: Result<Index, RejectionReason>) {
    let mut others: BTreeMap<(NodeId, Boot), Vec<ReadId>> = BTreeMap::new();
    for reader in readers {
        match reader.requester {
            None => core.emit_read_outcome(reader.id, result),
            Some(requester_boot) => others.entry(requester_boot).or_default().push(reader.id),
        }
    }
    for ((node, requester_boot), ids) in others {
        core.send(
            node,
            Body::ReadIndexReply(ReadIndexReply {
                ids,
                result,
                requester_boot,
            }),
        );
    }
}
