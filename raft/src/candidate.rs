//! Elections with pre-vote (Raft paper §5.2, thesis §9.6).

use std::collections::BTreeMap;

use crate::core::Core;
use crate::injected_bugs::RaftBug;
use crate::message::{Body, VoteReply, VoteRequest};
use crate::quorum::VoteTally;
use crate::role::ElectionTimer;
use crate::types::{NodeId, Term, Token};

/// State of a candidate.
#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    /// True during the pre-vote phase, in which the term is not incremented yet.
    pub(crate) is_pre_vote: bool,
    /// The term for which votes are requested.
    requested_term: Term,
    /// Votes received so far. Includes the node's own vote once that is durable.
    votes: BTreeMap<NodeId, bool>,
    /// Sequence number of the disk write that persists the node's vote for itself. The vote counts only once this write
    /// is durable (see `RaftBug::VoteBeforeSync`).
    own_vote: Option<Token>,
    pub(crate) timer: ElectionTimer,
}

impl Candidate {
    /// Starts a pre-vote, which checks whether this node would win without incrementing the term. A partitioned node
    /// cannot win, so its term stays low and it does not disrupt the leader when it rejoins.
    pub(crate) fn start_pre_vote(core: &mut Core) -> Candidate {
        let requested_term = core.term.next();
        let request = VoteRequest {
            term: requested_term,
            last: core.log.last(),
            transfer: false,
        };
        for id in other_voters(core) {
            core.send(id, Body::PreVote(request));
        }
        Candidate {
            is_pre_vote: true,
            requested_term,
            votes: BTreeMap::from([(core.id(), true)]),
            own_vote: None,
            timer: ElectionTimer::new(core.random_election_timeout()),
        }
    }

    /// Increments the term and requests votes. The requests are sent after the term and the node's own vote are
    /// durable: after a crash, this node must not vote for another candidate in the same term.
    pub(crate) fn start_election(core: &mut Core, transfer: bool) -> Candidate {
        core.term = core.term.next();
        core.vote = Some(core.id());
        let request = VoteRequest {
            term: core.term,
            last: core.log.last(),
            transfer,
        };
        let is_early = core.is_bug_injected(RaftBug::VoteBeforeSync);
        for id in other_voters(core) {
            if is_early {
                core.send(id, Body::Vote(request));
            } else {
                core.send_after_persist(id, Body::Vote(request));
            }
        }
        let mut candidate = Candidate {
            is_pre_vote: false,
            requested_term: core.term,
            votes: BTreeMap::new(),
            own_vote: Some(core.writes.next_token()),
            timer: ElectionTimer::new(core.random_election_timeout()),
        };
        candidate.timer.back_off(core.failed_elections());
        if is_early {
            candidate.own_vote = None;
            candidate.votes.insert(core.id(), true);
        }
        candidate
    }

    /// Handles a tick. Returns true when the election has timed out. The timer starts once the node's own vote is
    /// durable and the requests are sent. Otherwise a candidate whose disk stalls for longer than a timeout would
    /// increment its term repeatedly before any other node has received a request.
    pub(crate) fn tick(&mut self) -> bool {
        if self.own_vote.is_some() {
            self.timer.wait_for_disk();
            return false;
        }
        self.timer.tick()
    }

    /// Handles completed disk writes, which may include the node's own vote.
    pub(crate) fn on_persisted(&mut self, core: &Core) {
        if self.own_vote.is_some_and(|token| core.writes.is_durable(token)) {
            self.own_vote = None;
            self.votes.insert(core.id(), true);
        }
    }

    /// Handles a vote reply. Only each voter's first reply to the current request counts.
    pub(crate) fn on_reply(&mut self, from: NodeId, reply: VoteReply, is_pre: bool) {
        if self.is_pre_vote == is_pre && reply.term == self.requested_term {
            self.votes.entry(from).or_insert(reply.granted);
        }
    }

    pub(crate) fn tally_votes(&self, core: &Core) -> VoteTally {
        core.configuration().tally(|id| self.votes.get(&id).copied())
    }
}

fn other_voters(core: &Core) -> Vec<NodeId> {
    let configuration = core.configuration();
    let voters = configuration
        .members
        .keys()
        .filter(|id| configuration.is_voter(**id));
    voters.filter(|id| **id != core.id()).copied().collect()
}
