//! Follower logic: AppendEntries requests, heartbeats, votes, and requests forwarded to the leader.

use crate::core::{Core, TERM_AND_INDEX_MAX};
use crate::entry::{Entry, EntryKind};
use crate::error::RejectionReason;
use crate::injected_bugs::RaftBug;
use crate::membership::Configuration;
use crate::message::{
    AppendReply, AppendRequest, Body, Heartbeat, HeartbeatReply, Proposal, ProposalOutcome, ReadIndexReply,
    VoteReply, VoteRequest,
};
use crate::replication::LOW_SPACE_BATCH_BYTES_MAX;
use crate::role::ElectionTimer;
use crate::types::{DiskSpaceLevel, Index, NodeId};

/// State of a follower or learner.
#[derive(Clone, Debug)]
pub(crate) struct Follower {
    /// The leader of the term, if it is known.
    pub(crate) leader: Option<NodeId>,
    /// Election timer. Reset by messages from the leader and by granting a vote.
    pub(crate) timer: ElectionTimer,
}

impl Follower {
    pub(crate) fn new(core: &mut Core, leader: Option<NodeId>) -> Follower {
        Follower {
            leader,
            timer: ElectionTimer::new(core.random_election_timeout()),
        }
    }

    /// Records that a message from the leader has arrived.
    pub(crate) fn on_leader_contact(&mut self, leader: NodeId) {
        self.leader = Some(leader);
        self.timer.restart();
    }

    /// Gives the candidate that has received this node's vote the time to collect the other votes.
    pub(crate) fn on_vote_granted(&mut self, core: &Core) {
        self.timer.restart();
        if self.leader.is_none() {
            self.timer.back_off(core.failed_elections());
        }
    }

    /// Handles a tick. Returns true when the election timeout has expired. A node that is still writing its part of an
    /// election does not start the next one.
    pub(crate) fn tick(&mut self, core: &Core) -> bool {
        if self.leader.is_none() && !core.writes.is_vote_durable(core.term, core.vote) {
            self.timer.wait_for_disk();
            return false;
        }
        self.timer.tick()
    }

    /// Returns whether a leader was heard from within the minimum election timeout. During that time this node votes
    /// for no other candidate, so a node that cannot reach the leader does not disrupt it (Raft thesis §4.2.3).
    pub(crate) fn has_live_leader(&self, election_ticks: u32) -> bool {
        self.leader.is_some() && self.timer.elapsed < election_ticks
    }
}

impl Core {
    // --- votes --------------------------------------------------------------------------------

    /// Returns whether this node would grant the vote. A suspect node (one with possible data loss) never
    /// does, because its log may be missing entries that it helped to commit. Neither does a node that knows
    /// no membership yet; otherwise two nodes that have lost their data could elect each other. A learner may
    /// vote, because the candidate's log may already contain the entry that promotes it (see `RaftBug::LearnerRefusesVote`).
    fn may_grant_vote(&self, request: &VoteRequest) -> bool {
        let is_barred =
            self.is_bug_injected(RaftBug::LearnerRefusesVote) && self.configuration().is_learner(self.id());
        self.suspicion.is_none()
            && !self.configuration().members.is_empty()
            && !is_barred
            && request.last.is_up_to_date_with(self.log.last())
    }

    pub(crate) fn on_pre_vote(&mut self, from: NodeId, request: VoteRequest, has_live_leader: bool) {
        let granted = request.term > self.term && !has_live_leader && self.may_grant_vote(&request);
        // A pre-vote is not binding, so the reply need not wait for the disk. A rejection carries this node's term.
        self.send(
            from,
            Body::PreVoteReply(VoteReply {
                term: request.term,
                granted,
            }),
        );
    }

    /// Handles a vote request in the current term. Returns true if the vote was granted.
    pub(crate) fn on_vote(&mut self, from: NodeId, request: VoteRequest, leader: Option<NodeId>) -> bool {
        let is_free = match self.vote {
            Some(vote) => vote == from,
            None => leader.is_none(),
        };
        let granted = is_free && self.may_grant_vote(&request);
        if granted {
            self.vote = Some(from);
        }
        let reply = Body::VoteReply(VoteReply {
            term: request.term,
            granted,
        });
        if self.is_bug_injected(RaftBug::VoteBeforeSync) {
            self.send(from, reply);
        } else {
            self.reply(from, reply);
        }
        granted
    }

    // --- AppendEntries ------------------------------------------------------------------------

    /// Handles an AppendEntries request from the current leader (Raft paper §5.3). The request may have no entries.
    pub(crate) fn on_append(&mut self, from: NodeId, append: AppendRequest) {
        let Some(configurations) = validate_append(&append, self) else {
            return;
        };
        let end = Index(append.previous.index.0 + append.entries.len() as u64);
        let (base, is_empty) = (self.log.compaction_point().id.index, append.entries.is_empty());
        if self.detect_conflict(from, &append) {
            return;
        }
        if append.previous.index >= base && !self.log.contains_entry(append.previous) {
            let hint = self.log.last_possible_match(append.previous);
            let previous_index = append.previous.index;
            self.reply(
                from,
                Body::AppendReply(AppendReply::Rejected { previous_index, hint }),
            );
            return;
        }
        // Skip entries that this node already has. Compacted entries are committed, so they match the leader's.
        let skipped = self.count_existing_entries(&append.entries, base);
        let fresh = &append.entries[skipped..];
        if let Some(first) = fresh.first() {
            if !self.has_space_for_entries(&append.entries) {
                self.reply(from, Body::AppendReply(AppendReply::NoSpace));
                return;
            }
            if !self.continues_checksum_chain(first) {
                // A correct leader never sends entries that break the checksum chain.
                return;
            }
        }
        let is_old_truncated = self.is_bug_injected(RaftBug::DuplicateAppendTruncates)
            && fresh.is_empty()
            && end > self.committed;
        let is_truncating = fresh
            .first()
            .is_some_and(|first| first.index() <= self.log.last().index);
        if is_truncating {
            self.truncate_from(fresh[0].index(), fresh[0].previous);
        } else if is_old_truncated
            && end < self.log.last().index
            && end > base
            && let Some(checksum) = self.log.checksum(end)
        {
            self.truncate_from(end.next(), checksum);
        }
        let mut entries = append.entries;
        for entry in entries.drain(skipped..) {
            self.append(entry);
        }
        for (index, configuration) in configurations {
            if index > self.memberships.current_entry_index() {
                self.activate_configuration(index, configuration);
            }
        }
        let commit = append.commit.min(end);
        let is_notice = is_empty && commit > self.committed && self.acknowledged == (self.term, end);
        self.advance_commit_index(self.committed.max(commit));
        if end >= base {
            self.clear_conflict_up_to(end);
        }
        // An AppendEntries request that only advances the commit index needs no second acknowledgement of the same
        // entries. If the first acknowledgement was lost, the leader retries after its next heartbeat, and the retry
        // gets a reply.
        if !is_notice {
            self.acknowledge_entries(from, end.max(base));
        }
    }

    /// Returns the number of leading entries that are already in the log. For a stale or duplicate AppendEntries
    /// request, this is all of them. Such a request must change nothing, and in particular must not truncate the log
    /// (see `RaftBug::DuplicateAppendTruncates`).
    fn count_existing_entries(&self, entries: &[Entry], base: Index) -> usize {
        let is_new = |entry: &&Entry| entry.index() > base && !self.log.contains_entry(entry.id);
        entries
            .iter()
            .position(|entry| is_new(&entry))
            .unwrap_or(entries.len())
    }

    /// Returns whether the first new entry continues this log's checksum chain, and its term is not lower than the
    /// preceding entry's. The term is checked here because an AppendEntries request that starts before the compaction
    /// point does not carry that preceding term.
    fn continues_checksum_chain(&self, first: &Entry) -> bool {
        let before = first.index().prev();
        let is_linked = self
            .log
            .checksum(before)
            .is_none_or(|known| known == first.previous);
        is_linked && self.log.term(before).is_some_and(|term| term <= first.term())
    }

    /// Returns whether there is enough disk space for these entries. Only the leader knows which commands are
    /// essential, so a follower that is low on space accepts all small entries, including deletions, config history
    /// trimming and membership changes. Any other small entries use up the free-space reserve. If space is critically
    /// low, the follower accepts no entries.
    fn has_space_for_entries(&self, entries: &[Entry]) -> bool {
        match self.space {
            DiskSpaceLevel::Ample => true,
            DiskSpaceLevel::Low => {
                entries.iter().all(|entry| entry.kind != EntryKind::Command)
                    || entries.iter().map(Entry::size_bytes).sum::<usize>() <= LOW_SPACE_BATCH_BYTES_MAX
            }
            DiskSpaceLevel::Critical => false,
        }
    }

    /// Acknowledges that the log matches the leader's up to `matched`. Sent after the entries are durable
    /// (see `RaftBug::AckBeforeSync`).
    fn acknowledge_entries(&mut self, to: NodeId, matched: Index) {
        self.acknowledged = (self.term, matched);
        let reply = Body::AppendReply(AppendReply::Accepted { matched });
        if matched <= self.log.durable_index() || self.is_bug_injected(RaftBug::AckBeforeSync) {
            self.reply(to, reply);
        } else {
            self.send_after_persist(to, reply);
        }
    }

    pub(crate) fn on_heartbeat(&mut self, from: NodeId, heartbeat: Heartbeat) {
        if heartbeat
            .last_acknowledged
            .is_some_and(|held| self.has_lost_entry(held))
        {
            self.mark_possible_data_loss();
        }
        self.min_match_index = heartbeat.min_match_index;
        // The leader has capped the commit index at this node's match index. A node that may have lost data may be
        // missing these entries, or have different ones from an older copy of its data directory. Such a node takes the
        // commit index only from AppendEntries requests, which identify the preceding entry.
        if self.suspicion.is_none() {
            self.advance_commit_index(self.committed.max(heartbeat.commit.min(self.log.last().index)));
        }
        let durable = self.log.durable_index();
        self.reply(
            from,
            Body::HeartbeatReply(HeartbeatReply {
                round: heartbeat.round,
                durable,
            }),
        );
    }

    /// Replies to a stale leader with the current term. Otherwise that leader would continue to lead, while
    /// this node could neither follow it nor be elected, because of pre-vote and check-quorum (see
    /// `RaftBug::IgnoresLowerTermLeader`).
    pub(crate) fn reply_to_stale_leader(&mut self, from: NodeId) {
        if self.is_bug_injected(RaftBug::IgnoresLowerTermLeader) {
            return;
        }
        let durable = Index(0);
        self.reply(from, Body::HeartbeatReply(HeartbeatReply { round: 0, durable }));
    }

    // --- requests to the leader ---------------------------------------------------------------

    /// Forwards the collected proposals and read requests to the leader, if it is known.
    pub(crate) fn flush_requests_to_leader(&mut self, leader: Option<NodeId>) {
        let proposals = std::mem::take(&mut self.forwards);
        let Some(leader) = leader else {
            for proposal in proposals {
                self.emit_proposal_outcome(proposal.id, Err(RejectionReason::NoLeader));
            }
            return;
        };
        self.forward_proposals(leader, proposals);
        let now = self.now;
        let ids = self.forwarded_reads.take_reads_to_send(now);
        if !ids.is_empty() {
            self.send(leader, Body::ReadIndex(ids));
        }
    }

    /// Splits the proposals into messages of limited size. A single larger proposal is sent alone.
    fn forward_proposals(&mut self, leader: NodeId, proposals: Vec<Proposal>) {
        let mut batch = Vec::new();
        let mut bytes = 0;
        for proposal in proposals {
            let size = proposal.payload.len() + Entry::OVERHEAD_BYTES;
            if bytes + size > self.config.append_bytes_max && !batch.is_empty() {
                self.send(leader, Body::Forward(std::mem::take(&mut batch)));
                bytes = 0;
            }
            bytes += size;
            batch.push(proposal);
        }
        if !batch.is_empty() {
            self.send(leader, Body::Forward(batch));
        }
    }

    /// Rejects proposals that were forwarded to the wrong node. The rejection is definitive, since the proposals were
    /// not appended to any log.
    pub(crate) fn reject_forwarded_proposals(
        &mut self,
        to: NodeId,
        proposals: &[Proposal],
        rejection: RejectionReason,
    ) {
        let result = Err(rejection);
        let rejected = proposals
            .iter()
            .map(|proposal| ProposalOutcome {
                id: proposal.id,
                result,
            })
            .collect();
        self.send(to, Body::ForwardReply(rejected));
    }

    /// Handles the leader's reply to local read index requests.
    pub(crate) fn on_read_index_reply(&mut self, reply: ReadIndexReply) {
        if reply.requester_boot != self.identity.boot {
            return;
        }
        // The node that answered the read index request was no longer the leader. The reads stay pending and are sent
        // to the next leader.
        if matches!(
            reply.result,
            Err(RejectionReason::NoLeader | RejectionReason::NotLeader(_))
        ) {
            return;
        }
        for id in reply.ids {
            if self.forwarded_reads.remove(id) {
                self.emit_read_outcome(id, reply.result);
            }
        }
    }

    /// Retries read index requests that may have been lost, and rejects reads that have timed out.
    pub(crate) fn retry_or_expire_reads(&mut self) {
        if self.forwarded_reads.count() == 0 {
            return;
        }
        let now = self.now;
        for id in self
            .forwarded_reads
            .take_expired(now, 2 * u64::from(self.config.election_ticks))
        {
            self.emit_read_outcome(id, Err(RejectionReason::NoLeader));
        }
        self.forwarded_reads
            .retry(now, 2 * u64::from(self.config.heartbeat_ticks));
    }
}

/// Validates the indices, terms, checksum chain and memberships of an AppendEntries request before any state changes.
/// Returns the memberships in its entries, or `None` if a correct leader cannot have sent it or it was corrupted in
/// transit.
fn validate_append(append: &AppendRequest, core: &Core) -> Option<Vec<(Index, Configuration)>> {
    let mut before = append.previous;
    if before.index.0 >= TERM_AND_INDEX_MAX || before.term > core.term {
        return None;
    }
    let mut checksum = None;
    let mut is_new = false;
    let mut configurations = Vec::new();
    for entry in &append.entries {
        let is_next = entry.index() == before.index.next() && entry.term() >= before.term;
        let is_chained = checksum.is_none_or(|previous| previous == entry.previous);
        if !is_next || !is_chained || entry.term() > core.term || core.is_too_large(&entry.payload) {
            return None;
        }
        // Entries that are already in the log are only compared by ID. All entries after the first new one
        // are new as well, because appending it truncates the rest of the log.
        is_new |= !core.log.contains_entry(entry.id);
        if is_new {
            if !entry.is_intact() {
                return None;
            }
            if entry.kind == EntryKind::Configuration {
                configurations.push((entry.index(), Configuration::decode(&entry.payload).ok()?));
            }
        }
        before = entry.id;
        checksum = Some(entry.checksum);
    }
    Some(configurations)
}
