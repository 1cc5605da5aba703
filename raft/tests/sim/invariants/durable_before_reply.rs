//! No message acknowledges state that a power cut could lose (Raft paper, figure 2 "updated on stable storage
//! before responding"; see `RaftBug::VoteBeforeSync`, `RaftBug::AckBeforeSync`). Each outgoing message is checked against stable storage,
//! not against the core's view.

use raft::{AppendReply, Body, EntryId, Index, Message, NodeId};

use super::super::disk::Disk;
use super::{CheckResult, Violation};

/// Checks that the vote or entries that a message to `to` acknowledges are durable on the sender's disk.
pub(crate) fn check(from: NodeId, to: NodeId, message: &Message, disk: &Disk) -> CheckResult {
    let kept = match &message.body {
        Body::Vote(request) => {
            let vote = disk.durable_vote();
            let voted = vote.term > request.term || (vote.term == request.term && vote.vote == Some(from));
            // A candidate that has an entry of the requested term has already lost the election to that term's leader.
            let is_over = vote.term > request.term || disk.durable_log().last().id.term >= request.term;
            voted && (is_over || has_durable_entry(disk, request.last))
        }
        Body::VoteReply(reply) if reply.granted => {
            let vote = disk.durable_vote();
            vote.term > reply.term || (vote.term == reply.term && vote.vote == Some(to))
        }
        Body::AppendReply(AppendReply::Accepted { matched }) => {
            // The leader of a later term may have truncated entries that were acknowledged in an earlier term.
            let term = disk.durable_vote().term;
            term > message.term || (term == message.term && is_durable_up_to(disk, *matched))
        }
        Body::SnapshotReply(reply) => reply.installed.is_none_or(|index| is_durable_up_to(disk, index)),
        _ => true,
    };
    if kept {
        return Ok(());
    }
    let (vote, last) = (disk.durable_vote(), disk.durable_log().last().id);
    let text = format!(
        "{from} -> {to}: {:?} in term {}, the platter has {vote:?} {last:?}",
        message.body, message.term
    );
    Err(Violation::new("durable_promises", text))
}

fn is_durable_up_to(disk: &Disk, index: Index) -> bool {
    disk.durable_log().last().id.index >= index
}

fn has_durable_entry(disk: &Disk, id: EntryId) -> bool {
    let log = disk.durable_log();
    id.index < log.base.id.index || log.position_at_index(id.index).is_some_and(|at| at.id == id)
}
