//! The Raft state machine of one node. It takes input events and returns the I/O to perform.

use std::collections::BTreeMap;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use crate::candidate::Candidate;
use crate::config::Config;
use crate::core::{Core, DiskReadPurpose, TERM_AND_INDEX_MAX};
use crate::effects::{Effects, Persist, RoleChange, RoleKind};
use crate::error::{ConfigError, RejectionReason};
use crate::follower::Follower;
use crate::inflight::EntrySizeQueue;
use crate::injected_bugs::RaftBug;
use crate::input::{Input, LoadResult};
use crate::leader::Leader;
use crate::log::Log;
use crate::membership::{Change, Configuration, MembershipHistory};
use crate::message::{Body, DataLossRepaired, Message, Proposal, ReadIndexReply, VoteReply};
use crate::progress::ReplicationMode;
use crate::quorum::VoteTally;
use crate::read::{ForwardedReads, PendingRead};
use crate::recovered_state::{Identity, RecoveredState};
use crate::role::{ElectionTimer, Role};
use crate::status::{PeerStatus, Status};
use crate::types::{Boot, DiskSpaceLevel, Index, LoadId, NodeId, ProposalId, ReadId, Term, Token};
use crate::writes::WriteTracker;

/// One node of a Raft group. See the crate documentation for the contract with its driver.
#[derive(Clone, Debug)]
pub struct Raft {
    pub(crate) core: Core,
    pub(crate) role: Role,
    /// Role that was last reported in [`Effects`].
    reported: RoleChange,
}

impl Raft {
    /// Creates a node from the data that was recovered from its disk. `seed` only determines the election timeouts.
    ///
    /// # Errors
    /// Two settings contradict each other.
    ///
    /// # Panics
    /// If `recovered` is inconsistent. `storage` validates it first, so that would be a bug.
    pub fn new(
        config: Config,
        identity: Identity,
        recovered: RecoveredState,
        seed: u64,
    ) -> Result<Raft, ConfigError> {
        config.validate()?;
        let log = Log::new(&recovered, config.retained_bytes_max);
        let base = recovered.base.id.index;
        let last = recovered.last.index;
        assert!(
            recovered.applied >= base,
            "applied index {} is before the compaction point {base}",
            recovered.applied
        );
        assert!(
            recovered.applied <= last,
            "applied index {} is beyond the last log index {last}",
            recovered.applied
        );
        assert!(
            recovered.hard_state.term >= recovered.last.term,
            "the last log entry has a higher term than the current term"
        );
        let core = Core {
            config,
            identity,
            rng: ChaCha8Rng::seed_from_u64(seed),
            now: 0,
            term: recovered.hard_state.term,
            vote: recovered.hard_state.vote,
            log,
            writes: WriteTracker::new(recovered.hard_state, last),
            memberships: MembershipHistory::new(recovered.configurations, base),
            committed: recovered.hard_state.commit.min(last).max(recovered.applied),
            applying: recovered.applied,
            applied: recovered.applied,
            unapplied: EntrySizeQueue::default(),
            apply_load: None,
            apply_paused_until: 0,
            suspicion: recovered.suspicion,
            conflict: None,
            clear_suspicion_write: None,
            acknowledged: (Term(0), Index(0)),
            space: DiskSpaceLevel::Ample,
            snapshot: recovered.snapshot,
            pending_snapshot: None,
            receiving: None,
            pending_compaction: None,
            boots: BTreeMap::new(),
            deferred_compaction: None,
            keep_bytes_max: u64::MAX,
            min_match_index: Index(0),
            loads: BTreeMap::new(),
            next_load: LoadId(1),
            forwards: Vec::new(),
            forwarded_reads: ForwardedReads::default(),
            out: Effects::default(),
            next_write: Persist::default(),
            is_dirty: true,
        };
        let role = Role::Follower(Follower {
            leader: None,
            timer: ElectionTimer::new(0),
        });
        let reported = RoleChange {
            term: Term(0),
            role: RoleKind::Learner,
            leader: None,
        };
        let mut raft = Raft { core, role, reported };
        raft.apply_injected_bugs(base);
        raft.role = Role::Follower(Follower::new(&mut raft.core, None));
        raft.reported = raft.current_role();
        Ok(raft)
    }

    /// Disables a startup safety check if a test has injected the corresponding bug.
    fn apply_injected_bugs(&mut self, base: Index) {
        if self.core.is_bug_injected(RaftBug::ReappliesAfterRestart) {
            self.core.applying = base;
            self.core.applied = base;
        }
        if self.core.is_bug_injected(RaftBug::DataLossIgnoredAtStart) {
            self.core.suspicion = None;
        }
    }

    /// Processes one input. The resulting effects are collected until [`Raft::take_effects`] is called. If several
    /// inputs are processed before that, they share messages and writes.
    pub fn step(&mut self, input: Input) {
        self.core.is_dirty = true;
        match input {
            Input::Tick => self.on_tick(),
            Input::Message(message) => self.on_message(message),
            Input::Propose(proposals) => self.on_propose(proposals),
            Input::Change { id, change } => self.on_membership_change(id, &change),
            Input::ReadIndex(ids) => self.on_read_index(ids),
            Input::Transfer { id, to } => self.on_transfer_leadership(id, to),
            Input::Persisted(token) => self.on_persisted(token),
            Input::Applied(index) => self.core.on_applied(index),
            Input::Compact(index) => self.on_compact(index),
            Input::Loaded { id, result } => self.on_disk_read_completed(id, result),
            Input::SnapshotCreated(meta) => self.core.on_snapshot_created(meta),
            Input::Installed(meta) => self.on_snapshot_installed(&meta),
            Input::SnapshotRefused(meta) => self.core.on_snapshot_rejected(&meta),
            Input::Unreachable(id) => self.on_unreachable(id),
            Input::Space(space) => self.on_disk_space_changed(space),
            Input::KeepMax(bytes) => self.core.keep_bytes_max = bytes,
        }
    }

    /// True if [`Raft::take_effects`] may return effects, that is, from any step until the effects are taken.
    pub fn has_effects(&self) -> bool {
        self.core.is_dirty
    }

    /// Returns the effects of all steps since the last call. The caller must carry out all of them.
    pub fn take_effects(&mut self) -> Effects {
        if self.core.is_dirty {
            self.core.is_dirty = false;
            self.finish_input_batch();
        }
        std::mem::take(&mut self.core.out)
    }

    /// True while this node is the leader of a multi-node cluster and has uncommitted entries. During that time the
    /// driver may delay new proposals, to batch them into one write and one message.
    pub fn has_uncommitted_entries(&self) -> bool {
        match &self.role {
            Role::Leader(leader) => !leader.peers.is_empty() && leader.uncommitted_bytes() > 0,
            Role::Follower(_) | Role::Candidate(_) => false,
        }
    }

    /// The membership that was in effect at `index`, which must not be before the compaction point. A
    /// snapshot that ends at `index` must contain this membership.
    pub fn configuration_at(&self, index: Index) -> Option<&Configuration> {
        self.core.memberships.configuration_at_index(index)
    }

    /// Current status of the node.
    pub fn status(&self) -> Status {
        let core = &self.core;
        let now = self.current_role();
        let mut status = Status {
            term: core.term,
            role: now.role,
            leader: now.leader,
            base: core.log.compaction_point().id.index,
            last: core.log.last().index,
            durable: core.log.durable_index(),
            committed: core.committed,
            applied: core.applied,
            suspicion: core.suspicion,
            conflict: core.conflict,
            configuration: core.configuration().clone(),
            uncommitted_bytes: 0,
            peers: Vec::new(),
        };
        if let Role::Leader(leader) = &self.role {
            status.uncommitted_bytes = leader.uncommitted_bytes();
            status.peers = leader
                .peers
                .iter()
                .map(|(id, peer)| PeerStatus {
                    id: *id,
                    matched: peer.matched,
                    next: peer.next,
                    inflight: peer.inflight.count(),
                    in_snapshot: matches!(peer.mode, ReplicationMode::Snapshot(_)),
                    active: peer.is_active(core.now, core.config.election_ticks),
                    suspect: peer.suspect.is_some(),
                    space: peer.space,
                })
                .collect();
        }
        status
    }

    // --- timers -------------------------------------------------------------------------------

    fn on_tick(&mut self) {
        self.core.now += 1;
        self.core.retry_or_expire_reads();
        // A compaction may have been deferred because members still needed the entries. Retry it here, since the
        // driver's next compaction request may come much later.
        if self
            .core
            .now
            .is_multiple_of(u64::from(self.core.config.election_ticks))
            && let Some(index) = self.core.deferred_compaction
        {
            self.on_compact(index);
        }
        let is_sole_voter = self.core.is_sole_voter();
        match &mut self.role {
            Role::Leader(leader) => leader.tick(&mut self.core),
            Role::Follower(follower) => {
                // A sole voter needs no other node's vote, so it does not wait for its election timeout.
                if follower.tick(&self.core) || is_sole_voter {
                    follower.leader = None;
                    self.campaign_if_able();
                }
            }
            Role::Candidate(candidate) => {
                if candidate.tick() {
                    self.campaign_if_able();
                }
            }
        }
    }

    fn campaign_if_able(&mut self) {
        if self.core.may_campaign() {
            self.role = Role::Candidate(Candidate::start_pre_vote(&mut self.core));
            self.count_votes();
        } else if matches!(self.role, Role::Candidate(_)) {
            self.become_follower(self.core.term, None);
        }
    }

    fn campaign(&mut self, transfer: bool) {
        self.role = Role::Candidate(Candidate::start_election(&mut self.core, transfer));
        self.count_votes();
    }

    fn count_votes(&mut self) {
        let Role::Candidate(candidate) = &self.role else {
            return;
        };
        match (candidate.tally_votes(&self.core), candidate.is_pre_vote) {
            (VoteTally::Pending, _) => {}
            (VoteTally::Lost, _) => self.become_follower(self.core.term, None),
            (VoteTally::Won, true) => self.campaign(false),
            (VoteTally::Won, false) => {
                self.role = Role::Leader(Box::new(Leader::new(&mut self.core)));
            }
        }
    }

    /// Becomes (or stays) a follower in `term`, which must not be lower than the current term.
    fn become_follower(&mut self, term: Term, leader: Option<NodeId>) {
        assert!(term >= self.core.term, "term {term} after {}", self.core.term);
        if term > self.core.term {
            self.core.term = term;
            self.core.vote = None;
        }
        if let Role::Follower(follower) = &mut self.role {
            follower.leader = leader;
            if leader.is_some() {
                follower.timer.restart();
            }
            return;
        }
        let next = Role::Follower(Follower::new(&mut self.core, leader));
        if let Role::Leader(deposed) = std::mem::replace(&mut self.role, next) {
            deposed.step_down(&mut self.core, leader);
        }
    }

    /// The leader of the current term, if this node knows it.
    fn leader(&self) -> Option<NodeId> {
        match &self.role {
            Role::Leader(_) => Some(self.core.id()),
            Role::Follower(follower) => follower.leader,
            Role::Candidate(_) => None,
        }
    }

    fn has_live_leader(&self) -> bool {
        match &self.role {
            // A leader without contact to a quorum would have stepped down (check-quorum).
            Role::Leader(_) => true,
            Role::Follower(follower) => follower.has_live_leader(self.core.config.election_ticks),
            Role::Candidate(_) => false,
        }
    }

    // --- messages -----------------------------------------------------------------------------

    fn on_message(&mut self, message: Message) {
        if self.should_drop_message(&message) {
            return;
        }
        self.record_sender(&message);
        if self.apply_term_rules(&message) {
            self.dispatch(message);
        }
    }

    /// True for messages that must be dropped without any effect, not even a term update.
    fn should_drop_message(&self, message: &Message) -> bool {
        let sender = &message.sender;
        if sender.id == self.core.id() || sender.id == NodeId(0) || message.term.0 > TERM_AND_INDEX_MAX {
            return true;
        }
        let is_sound = match &message.body {
            Body::Vote(request) => request.term == message.term,
            Body::PreVote(request) => request.term == message.term.next(),
            _ => true,
        };
        if !is_sound {
            return true;
        }
        let is_reply = is_reply(&message.body);
        match self.core.configuration().member_incarnation(sender.id) {
            // A sender that is not in this node's membership may have been added by an entry that this node does not
            // have yet. So accept messages from leaders and candidates (Raft thesis §4.1), but drop replies and client
            // requests.
            None => is_reply || is_client_request(&message.body),
            // A member with another incarnation has lost its disk, and with it the votes and entries it had
            // acknowledged. So its replies must not count.
            //
            // Messages from leaders and candidates are still accepted. A leader was elected by a quorum that knew its
            // new incarnation, and a candidate is judged by its log. Otherwise a voter that is missing the entry that
            // re-added the member would reject that member forever. If that member is the leader, the voter could never
            // receive the entry.
            Some(incarnation) if incarnation != sender.incarnation => {
                !is_from_leader(&message.body)
                    && !is_from_candidate(&message.body)
                    && !self.core.is_bug_injected(RaftBug::IncarnationIgnored)
            }
            // A reply sent before the node's restart describes its disk at that time, and that disk may have lost data
            // since.
            Some(_) => {
                is_reply
                    && self
                        .core
                        .boots
                        .get(&sender.id)
                        .is_some_and(|(_, boot)| sender.boot < *boot)
            }
        }
    }

    /// Records the sender information that every message carries.
    fn record_sender(&mut self, message: &Message) {
        let sender = &message.sender;
        let known = self.core.configuration().member_incarnation(sender.id);
        if known.is_none()
            || (known != Some(sender.incarnation) && !self.core.is_bug_injected(RaftBug::IncarnationIgnored))
        {
            return;
        }
        let newest = (sender.incarnation, Boot(0));
        let (_, boot) = self.core.boots.entry(sender.id).or_insert(newest);
        *boot = (*boot).max(sender.boot);
        if let Role::Leader(leader) = &mut self.role
            && message.term <= self.core.term
        {
            let is_reply = is_reply(&message.body) && message.term == self.core.term;
            leader.record_peer_state(&mut self.core, sender, is_reply);
        }
    }

    /// Applies the term rules (Raft paper §5.1), with the exceptions for pre-vote and check-quorum. Returns true if
    /// processing of the message should continue.
    fn apply_term_rules(&mut self, message: &Message) -> bool {
        let from = message.sender.id;
        if message.term > self.core.term {
            return match &message.body {
                Body::PreVote(_) => true,
                // Ignore the vote request and its higher term. Otherwise a node that cannot reach the leader would
                // disrupt the cluster.
                Body::Vote(request) if !request.transfer && self.has_live_leader() => false,
                body => {
                    let leader = is_from_leader(body).then_some(from);
                    self.become_follower(message.term, leader);
                    true
                }
            };
        }
        if message.term == self.core.term {
            return true;
        }
        match &message.body {
            Body::Append(_) | Body::Heartbeat(_) | Body::Snapshot(_) => {
                self.core.reply_to_stale_leader(from);
                false
            }
            Body::Vote(request) => {
                let reply = VoteReply {
                    term: request.term,
                    granted: false,
                };
                self.core.reply(from, Body::VoteReply(reply));
                false
            }
            // These messages are valid in any term: pre-votes, which leave terms unchanged, and client requests to the
            // leader with their replies.
            Body::PreVote(_)
            | Body::PreVoteReply(_)
            | Body::Forward(_)
            | Body::ForwardReply(_)
            | Body::ReadIndex(_)
            | Body::ReadIndexReply(_) => true,
            Body::VoteReply(_)
            | Body::AppendReply(_)
            | Body::HeartbeatReply(_)
            | Body::SnapshotReply(_)
            | Body::TimeoutNow
            | Body::Cleared(_) => false,
        }
    }

    fn dispatch(&mut self, message: Message) {
        let sender = message.sender;
        let from = sender.id;
        if is_from_leader(&message.body) && !self.accept_leader(from) {
            return;
        }
        match message.body {
            Body::PreVote(request) => {
                let has_live_leader = self.has_live_leader();
                self.core.on_pre_vote(from, request, has_live_leader);
                let is_idle = matches!(self.role, Role::Follower(_)) && !has_live_leader;
                if is_idle && self.core.blocks_election_as_learner(request.last) {
                    // Like a removed voter, it does not count its own vote, and steps down after its first commit.
                    self.role = Role::Candidate(Candidate::start_pre_vote(&mut self.core));
                }
            }
            Body::Vote(request) => {
                let leader = self.leader();
                if self.core.on_vote(from, request, leader)
                    && let Role::Follower(follower) = &mut self.role
                {
                    follower.on_vote_granted(&self.core);
                }
            }
            Body::PreVoteReply(reply) => self.on_vote_reply(from, sender.suspicion, reply, true),
            Body::VoteReply(reply) => self.on_vote_reply(from, sender.suspicion, reply, false),
            Body::Append(append) => self.core.on_append(from, append),
            Body::Heartbeat(heartbeat) => self.core.on_heartbeat(from, heartbeat),
            Body::Snapshot(chunk) => self.core.on_snapshot_chunk(from, chunk),
            Body::AppendReply(reply) => {
                self.run_if_leader(|leader, core| leader.on_append_reply(core, from, reply))
            }
            Body::HeartbeatReply(reply) => {
                self.run_if_leader(|leader, core| leader.on_heartbeat_reply(core, from, reply));
            }
            Body::SnapshotReply(reply) => {
                self.run_if_leader(|leader, core| leader.on_snapshot_reply(core, from, reply));
            }
            Body::Forward(proposals) => self.on_forwarded_proposals(from, proposals),
            Body::ForwardReply(outcomes) => self.core.out.outcomes.extend(outcomes),
            Body::ReadIndex(ids) => self.on_forwarded_reads(from, sender.boot, ids),
            Body::ReadIndexReply(reply) => self.core.on_read_index_reply(reply),
            Body::TimeoutNow => self.on_timeout_now(from),
            Body::Cleared(cleared) => self.on_data_loss_repaired(from, cleared),
        }
    }

    /// Handles a message that only the leader of the current term may send. Returns false if `from` cannot be that
    /// leader.
    fn accept_leader(&mut self, from: NodeId) -> bool {
        match &mut self.role {
            // One term cannot have two leaders (Raft paper §5.2), so this node or the sender is faulty.
            Role::Leader(_) => false,
            Role::Follower(follower) if follower.leader.is_some_and(|leader| leader != from) => false,
            Role::Follower(follower) => {
                follower.on_leader_contact(from);
                true
            }
            Role::Candidate(_) => {
                self.become_follower(self.core.term, Some(from));
                true
            }
        }
    }

    fn run_if_leader(&mut self, act: impl FnOnce(&mut Leader, &mut Core)) {
        if let Role::Leader(leader) = &mut self.role {
            act(leader, &mut self.core);
        }
    }

    fn on_vote_reply(&mut self, from: NodeId, suspicion: Option<Boot>, reply: VoteReply, is_pre: bool) {
        let Role::Candidate(candidate) = &mut self.role else {
            return;
        };
        let granted = reply.granted && suspicion.is_none();
        candidate.on_reply(from, VoteReply { granted, ..reply }, is_pre);
        self.count_votes();
    }

    fn on_forwarded_proposals(&mut self, from: NodeId, proposals: Vec<Proposal>) {
        let leader = self.leader();
        match &mut self.role {
            Role::Leader(role) => role.propose(&mut self.core, proposals, Some(from)),
            _ => self
                .core
                .reject_forwarded_proposals(from, &proposals, not_leader_rejection(leader)),
        }
    }

    fn on_forwarded_reads(&mut self, from: NodeId, boot: Boot, ids: Vec<ReadId>) {
        let leader = self.leader();
        match &mut self.role {
            Role::Leader(role) => role.on_read_index(&mut self.core, from, boot, ids),
            _ => {
                let reply = ReadIndexReply {
                    ids,
                    result: Err(not_leader_rejection(leader)),
                    requester_boot: boot,
                };
                self.core.send(from, Body::ReadIndexReply(reply));
            }
        }
    }

    fn on_timeout_now(&mut self, from: NodeId) {
        if self.leader() == Some(from) && self.core.may_campaign() && !self.core.is_mistaken_for_stalled(from)
        {
            self.campaign(true);
        }
    }

    /// Handles the leader's confirmation that this node has recovered all entries that it may have
    /// acknowledged. The node counts towards quorums again once it has persisted the confirmation.
    fn on_data_loss_repaired(&mut self, from: NodeId, cleared: DataLossRepaired) {
        let is_meant = self.leader() == Some(from)
            && self.core.suspicion == Some(cleared.suspicion)
            && cleared.boot == self.core.identity.boot;
        if is_meant && self.core.clear_suspicion_write.is_none() {
            self.core.clear_suspicion_write = Some(self.core.writes.next_token());
            self.core.next_write.clear_suspicion = true;
        }
    }

    // --- clients ------------------------------------------------------------------------------

    fn on_propose(&mut self, proposals: Vec<Proposal>) {
        if let Role::Leader(leader) = &mut self.role {
            leader.propose(&mut self.core, proposals, None);
            return;
        }
        for proposal in proposals {
            if self.core.is_too_large(&proposal.payload) {
                self.core
                    .emit_proposal_outcome(proposal.id, Err(RejectionReason::TooLarge));
            } else {
                self.core.forwards.push(proposal);
            }
        }
    }

    fn on_membership_change(&mut self, id: ProposalId, change: &Change) {
        let leader = self.leader();
        match &mut self.role {
            Role::Leader(role) => role.change_membership(&mut self.core, id, change),
            _ => self
                .core
                .emit_proposal_outcome(id, Err(not_leader_rejection(leader))),
        }
    }

    fn on_transfer_leadership(&mut self, id: ProposalId, to: Option<NodeId>) {
        let leader = self.leader();
        match &mut self.role {
            Role::Leader(role) => role.start_transfer(&mut self.core, id, to),
            _ => self
                .core
                .emit_proposal_outcome(id, Err(not_leader_rejection(leader))),
        }
    }

    fn on_read_index(&mut self, ids: Vec<ReadId>) {
        let has_leader = self.leader().is_some();
        for id in ids {
            match &mut self.role {
                Role::Leader(leader) => {
                    leader.queue_read(&mut self.core, PendingRead { requester: None, id })
                }
                // If this node's committed entries conflict with the leader's, the leader's read index is not
                // valid for the local log.
                _ if !has_leader || self.core.conflict.is_some() => {
                    self.core.emit_read_outcome(id, Err(RejectionReason::NoLeader));
                }
                _ if self.core.forwarded_reads.count() >= self.core.config.readers_max => {
                    self.core.emit_read_outcome(id, Err(RejectionReason::Overloaded));
                }
                _ => self.core.forwarded_reads.add(id, self.core.now),
            }
        }
    }

    // --- disk, state machine and network ------------------------------------------------------

    fn on_persisted(&mut self, token: Token) {
        if let Some(index) = self.core.writes.mark_persisted(token) {
            let index = if self.core.is_bug_injected(RaftBug::ReplacedEntryMarkedDurable) {
                index.min(self.core.log.last().index)
            } else {
                index
            };
            self.core.log.mark_durable(index);
        }
        if self
            .core
            .clear_suspicion_write
            .is_some_and(|token| self.core.writes.is_durable(token))
        {
            self.core.clear_suspicion_write = None;
            self.core.suspicion = None;
        }
        self.core.advance_install();
        match &mut self.role {
            Role::Follower(_) => {}
            Role::Candidate(candidate) => {
                candidate.on_persisted(&self.core);
                self.count_votes();
            }
            Role::Leader(leader) => leader.maybe_commit(&mut self.core),
        }
    }

    fn on_compact(&mut self, index: Index) {
        let limit = match &mut self.role {
            Role::Leader(leader) => {
                self.core.min_match_index = leader.min_match_index(&self.core);
                leader.compaction_limit(&self.core, index)
            }
            _ => index,
        };
        self.core.deferred_compaction = (limit < index).then_some(index);
        self.core.compact(limit);
    }

    fn on_disk_read_completed(&mut self, id: LoadId, result: LoadResult) {
        match self.core.loads.remove(&id) {
            None => {}
            Some(DiskReadPurpose::Apply) => self.core.on_entries_to_apply_loaded(id, result),
            Some(DiskReadPurpose::Compaction) => self.core.on_compaction_entry_loaded(id, &result),
            Some(DiskReadPurpose::Peer(peer)) => {
                self.run_if_leader(|leader, core| leader.on_entries_loaded(core, peer, id, result));
            }
            Some(DiskReadPurpose::Chunk(peer)) => {
                self.run_if_leader(|leader, core| leader.on_chunk_loaded(core, peer, id, result));
            }
        }
    }

    fn on_snapshot_installed(&mut self, meta: &crate::message::SnapshotMeta) {
        if !self.core.on_snapshot_loaded(meta) {
            return;
        }
        if let (Role::Follower(_), Some(leader)) = (&self.role, self.leader()) {
            self.core.reply_snapshot_installed(leader, meta);
        }
    }

    fn on_unreachable(&mut self, id: NodeId) {
        self.run_if_leader(|leader, _| leader.on_unreachable(id));
    }

    fn on_disk_space_changed(&mut self, space: DiskSpaceLevel) {
        let is_worse = self.core.space == DiskSpaceLevel::Ample && space != DiskSpaceLevel::Ample;
        self.core.space = space;
        if is_worse {
            self.run_if_leader(|leader, core| leader.transfer_on_low_space(core));
        }
    }

    // --- end of an input batch ----------------------------------------------------------------

    /// Assembles the messages and disk writes that result from all inputs since the last call of
    /// [`Raft::take_effects`].
    fn finish_input_batch(&mut self) {
        let leader = self.leader();
        match &mut self.role {
            Role::Leader(role) => {
                let forwards = std::mem::take(&mut self.core.forwards);
                if !forwards.is_empty() {
                    role.propose(&mut self.core, forwards, None);
                }
                role.finish_input_batch(&mut self.core);
                if role.must_step_down() {
                    role.transfer_on_removal(&mut self.core);
                    self.become_follower(self.core.term, None);
                }
            }
            _ => self.core.flush_requests_to_leader(leader),
        }
        self.core.emit_committed_entries();
        self.core.evict_cached_entries();
        self.core.finalize_write_batch();
        let now = self.current_role();
        if now != self.reported {
            self.reported = now;
            self.core.out.role = Some(now);
        }
    }

    fn current_role(&self) -> RoleChange {
        let role = match &self.role {
            Role::Leader(_) => RoleKind::Leader,
            Role::Candidate(candidate) if candidate.is_pre_vote => RoleKind::PreCandidate,
            Role::Candidate(_) => RoleKind::Candidate,
            Role::Follower(_) if self.core.is_voter() => RoleKind::Follower,
            Role::Follower(_) => RoleKind::Learner,
        };
        RoleChange {
            term: self.core.term,
            role,
            leader: self.leader(),
        }
    }
}

fn not_leader_rejection(leader: Option<NodeId>) -> RejectionReason {
    leader.map_or(RejectionReason::NoLeader, RejectionReason::NotLeader)
}

/// Returns whether only a leader sends this kind of message.
fn is_from_leader(body: &Body) -> bool {
    matches!(body, Body::Append(_) | Body::Heartbeat(_) | Body::Snapshot(_))
}

/// Returns whether the message is a vote or pre-vote request.
fn is_from_candidate(body: &Body) -> bool {
    matches!(body, Body::PreVote(_) | Body::Vote(_))
}

/// Returns whether the message is a reply that counts as a vote or an acknowledgement.
fn is_reply(body: &Body) -> bool {
    matches!(
        body,
        Body::PreVoteReply(_)
            | Body::VoteReply(_)
            | Body::AppendReply(_)
            | Body::HeartbeatReply(_)
            | Body::SnapshotReply(_)
    )
}

/// Returns whether the message is a forwarded client request, which only members may send.
fn is_client_request(body: &Body) -> bool {
    matches!(body, Body::Forward(_) | Body::ReadIndex(_))
}
