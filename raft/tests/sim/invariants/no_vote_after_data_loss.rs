//! A suspect node (one that may have lost acknowledged entries) never votes, campaigns or leads, and declares
//! this state in every message (see `RaftBug::DataLossClearedAtFirstAck`, `RaftBug::DataLossIgnoredAtStart`). A leader is elected only by non-suspect members
//! of the correct incarnation (see `RaftBug::IncarnationIgnored`).

use raft::{Body, Configuration, Index, Message, NodeId, Term};

use super::super::disk::Disk;
use super::state_machine_safety::History;
use super::{CheckResult, MemberRegistry, MemberUid, Violation};

/// Checks that a node with possible data loss declares it in an outgoing message, and neither votes nor campaigns.
pub(crate) fn check_outgoing_message(message: &Message, disk: &Disk) -> CheckResult {
    let says = message.sender.suspicion;
    if disk.mark.suspicion.is_some() && says.is_none() && !disk.is_raising_suspicion {
        let text = format!("a node does not declare its possible data loss: {message:?}");
        return Err(Violation::new("suspects_do_not_count", text));
    }
    let counts = match &message.body {
        Body::Vote(_) | Body::PreVote(_) => true,
        Body::VoteReply(reply) | Body::PreVoteReply(reply) => reply.granted,
        _ => false,
    };
    if says.is_some() && counts {
        let text = format!("a node with data loss takes part in an election: {message:?}");
        return Err(Violation::new("suspects_do_not_count", text));
    }
    Ok(())
}

/// Checks a node whose data loss flag was cleared: its disk must again contain all entries that were committed
/// when the corruption was detected (see `RaftBug::DataLossClearedAtFirstAck`, `RaftBug::SuspectKeepsMatchIndex`).
pub(crate) fn check_lost_entries_restored(
    id: NodeId,
    disk: &Disk,
    lost_at: Index,
    history: &History,
) -> CheckResult {
    let log = disk.durable_log();
    let committed = history.get(lost_at).map(|committed| committed.at);
    if lost_at < log.base.id.index || committed.is_none() || log.position_at_index(lost_at) == committed {
        return Ok(());
    }
    let text = format!(
        "node {id} counts again with {:?}, {lost_at} was committed",
        log.last().id
    );
    Err(Violation::new("suspects_do_not_count", text))
}

/// Vote grants that a node has received, by term. Only the last few terms are kept.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct VoteGrants {
    by_term: [(Term, u64); 8],
}

impl VoteGrants {
    /// Records a delivered vote grant.
    pub(crate) fn record_grant(&mut self, term: Term, uid: MemberUid) {
        let known = self.by_term.iter().position(|(asked, _)| *asked == term);
        let place = known.unwrap_or_else(|| {
            // Evict the oldest term.
            let oldest = (0..self.by_term.len())
                .min_by_key(|place| self.by_term[*place].0)
                .unwrap_or(0);
            self.by_term[oldest] = (term, 0);
            oldest
        });
        self.by_term[place].1 |= uid.bit();
    }

    /// Members that granted their vote in this term.
    pub(crate) fn voters_in_term(&self, term: Term) -> u64 {
        self.by_term
            .iter()
            .find(|(asked, _)| *asked == term)
            .map_or(0, |(_, members)| *members)
    }
}

/// Checks that a quorum has voted for the new leader of `term`.
pub(crate) fn check_elected_by_quorum(
    roll: &MemberRegistry,
    configuration: &Configuration,
    uid: MemberUid,
    term: Term,
    grants: VoteGrants,
    suspect: bool,
) -> CheckResult {
    if suspect || !roll.is_quorum(configuration, grants.voters_in_term(term) | uid.bit()) {
        let text = format!(
            "member #{} leads term {term} with the votes {:#b}",
            uid.0,
            grants.voters_in_term(term)
        );
        return Err(Violation::new("suspects_do_not_count", text));
    }
    Ok(())
}
