//! Conversion between `raft::Message` and the protobuf header of its frame.

use bytes::Bytes;
use raft::{
    AcknowledgedEntry, AppendReply, AppendRequest, Body, Boot, Checksum, DataLossRepaired, Entry, Heartbeat,
    HeartbeatReply, Incarnation, Index, Message, NodeId, Proposal, ProposalId, ProposalOutcome, ReadId,
    ReadIndexReply, Sender, SnapshotChunk, SnapshotMeta, SnapshotReply, Term, VoteReply, VoteRequest,
};
use storage::codec;

use super::DecodeError;
use super::conversions::{
    configuration_from_proto, configuration_to_proto, disk_space_level_from_proto, disk_space_level_to_proto,
    entry_id_from_proto, entry_id_to_proto, raft_rejection_from_proto, raft_rejection_to_proto,
};
use proto::cluster as pb;
use proto::cluster::message::Body as Head;

pub(super) fn to_proto(message: &Message) -> pb::Message {
    let sender = message.sender;
    pb::Message {
        sender_id: sender.id.0,
        sender_incarnation: sender.incarnation.0,
        sender_boot: sender.boot.0,
        sender_suspicion: sender.suspicion.map(|boot| boot.0),
        sender_space: disk_space_level_to_proto(sender.space),
        term: message.term.0,
        body: Some(body_to_proto(&message.body)),
    }
}

fn body_to_proto(body: &Body) -> Head {
    match body {
        Body::PreVote(request) => Head::PreVote(vote_request_to_proto(request)),
        Body::PreVoteReply(reply) => Head::PreVoteReply(vote_reply_to_proto(*reply)),
        Body::Vote(request) => Head::Vote(vote_request_to_proto(request)),
        Body::VoteReply(reply) => Head::VoteReply(vote_reply_to_proto(*reply)),
        Body::Append(append) => Head::Append(pb::Append {
            previous: Some(entry_id_to_proto(append.previous)),
            commit: append.commit.0,
            entry_count: append.entries.len() as u32,
        }),
        Body::AppendReply(reply) => Head::AppendReply(append_reply_to_proto(*reply)),
        Body::Heartbeat(beat) => Head::Heartbeat(pb::Heartbeat {
            commit: beat.commit.0,
            round: beat.round,
            held: beat.last_acknowledged.map(|held| entry_id_to_proto(held.entry)),
            held_incarnation: beat.last_acknowledged.map_or(0, |held| held.incarnation.0),
            everywhere: beat.min_match_index.0,
        }),
        Body::HeartbeatReply(reply) => Head::HeartbeatReply(pb::HeartbeatReply {
            round: reply.round,
            durable: reply.durable.0,
        }),
        Body::Snapshot(chunk) => Head::Snapshot(pb::SnapshotChunk {
            meta: Some(snapshot_meta_to_proto(&chunk.meta)),
            offset: chunk.offset,
            checksum: chunk.checksum,
        }),
        Body::SnapshotReply(reply) => Head::SnapshotReply(pb::SnapshotReply {
            last: Some(entry_id_to_proto(reply.last)),
            next_offset: reply.next_offset,
            asked: reply.chunk_offset,
            installed: reply.installed.map(|index| index.0),
        }),
        Body::Forward(proposals) => Head::Forward(forwarded_proposals_to_proto(proposals)),
        Body::ForwardReply(outcomes) => Head::ForwardReply(pb::ForwardReply {
            outcomes: outcomes.iter().map(proposal_outcome_to_proto).collect(),
        }),
        Body::ReadIndex(ids) => Head::ReadIndex(pb::ReadIndex {
            ids: ids.iter().map(|id| id.0).collect(),
        }),
        Body::ReadIndexReply(reply) => Head::ReadIndexReply(read_index_reply_to_proto(reply)),
        Body::TimeoutNow => Head::TimeoutNow(pb::TimeoutNow {}),
        Body::Cleared(cleared) => Head::Cleared(pb::Cleared {
            suspicion: cleared.suspicion.0,
            boot: cleared.boot.0,
        }),
    }
}

fn vote_request_to_proto(request: &VoteRequest) -> pb::VoteRequest {
    pb::VoteRequest {
        term: request.term.0,
        last: Some(entry_id_to_proto(request.last)),
        transfer: request.transfer,
    }
}

fn vote_reply_to_proto(reply: VoteReply) -> pb::VoteReply {
    pb::VoteReply {
        term: reply.term.0,
        granted: reply.granted,
    }
}

fn append_reply_to_proto(reply: AppendReply) -> pb::AppendReply {
    let body = match reply {
        AppendReply::Accepted { matched } => pb::append_reply::Body::Accepted(matched.0),
        AppendReply::Rejected { previous_index, hint } => pb::append_reply::Body::Rejected(pb::Rejected {
            asked: previous_index.0,
            hint: Some(entry_id_to_proto(hint)),
        }),
        AppendReply::NoSpace => pb::append_reply::Body::NoSpace(true),
    };
    pb::AppendReply { body: Some(body) }
}

fn snapshot_meta_to_proto(meta: &SnapshotMeta) -> pb::SnapshotMeta {
    pb::SnapshotMeta {
        last: Some(entry_id_to_proto(meta.last)),
        checksum: meta.checksum.0,
        configuration: Some(configuration_to_proto(&meta.configuration)),
        size_bytes: meta.size_bytes,
        file_checksum: meta.file_checksum,
    }
}

fn forwarded_proposals_to_proto(proposals: &[Proposal]) -> pb::Forward {
    let proposals = proposals
        .iter()
        .map(|proposal| pb::Proposal {
            id: proposal.id.0,
            payload: proposal.payload.clone(),
            essential: proposal.essential,
        })
        .collect();
    pb::Forward { proposals }
}

fn proposal_outcome_to_proto(outcome: &ProposalOutcome) -> pb::ProposalOutcome {
    let result = match outcome.result {
        Ok(id) => pb::proposal_outcome::Result::Appended(entry_id_to_proto(id)),
        Err(rejection) => pb::proposal_outcome::Result::Refused(raft_rejection_to_proto(rejection)),
    };
    pb::ProposalOutcome {
        id: outcome.id.0,
        result: Some(result),
    }
}

fn read_index_reply_to_proto(reply: &ReadIndexReply) -> pb::ReadIndexReply {
    let result = match reply.result {
        Ok(index) => pb::read_index_reply::Result::Index(index.0),
        Err(rejection) => pb::read_index_reply::Result::Refused(raft_rejection_to_proto(rejection)),
    };
    pb::ReadIndexReply {
        ids: reply.ids.iter().map(|id| id.0).collect(),
        result: Some(result),
        asker: reply.requester_boot.0,
    }
}

pub(super) fn from_proto(head: pb::Message, tail: Bytes) -> Result<Message, DecodeError> {
    let sender = Sender {
        id: NodeId(head.sender_id),
        incarnation: Incarnation(head.sender_incarnation),
        boot: Boot(head.sender_boot),
        suspicion: head.sender_suspicion.map(Boot),
        space: disk_space_level_from_proto(head.sender_space).ok_or(DecodeError::Unknown)?,
    };
    let body = body_from_proto(head.body.ok_or(DecodeError::Unknown)?, tail)?;
    Ok(Message {
        sender,
        term: Term(head.term),
        body,
    })
}

fn body_from_proto(head: Head, tail: Bytes) -> Result<Body, DecodeError> {
    Ok(match head {
        Head::PreVote(request) => Body::PreVote(vote_request_from_proto(request)),
        Head::PreVoteReply(reply) => Body::PreVoteReply(vote_reply_from_proto(reply)),
        Head::Vote(request) => Body::Vote(vote_request_from_proto(request)),
        Head::VoteReply(reply) => Body::VoteReply(vote_reply_from_proto(reply)),
        Head::Append(append) => Body::Append(append_from_proto(append, tail)?),
        Head::AppendReply(reply) => Body::AppendReply(append_reply_from_proto(reply)?),
        Head::Heartbeat(beat) => Body::Heartbeat(Heartbeat {
            commit: Index(beat.commit),
            round: beat.round,
            last_acknowledged: beat.held.map(|entry| AcknowledgedEntry {
                incarnation: Incarnation(beat.held_incarnation),
                entry: entry_id_from_proto(Some(entry)),
            }),
            min_match_index: Index(beat.everywhere),
        }),
        Head::HeartbeatReply(reply) => Body::HeartbeatReply(HeartbeatReply {
            round: reply.round,
            durable: Index(reply.durable),
        }),
        Head::Snapshot(chunk) => Body::Snapshot(SnapshotChunk {
            meta: snapshot_meta_from_proto(chunk.meta)?,
            offset: chunk.offset,
            data: tail,
            checksum: chunk.checksum,
        }),
        Head::SnapshotReply(reply) => Body::SnapshotReply(SnapshotReply {
            last: entry_id_from_proto(reply.last),
            next_offset: reply.next_offset,
            chunk_offset: reply.asked,
            installed: reply.installed.map(Index),
        }),
        Head::Forward(forward) => Body::Forward(forwarded_proposals_from_proto(forward)),
        Head::ForwardReply(reply) => Body::ForwardReply(
            reply
                .outcomes
                .into_iter()
                .map(proposal_outcome_from_proto)
                .collect::<Result<_, _>>()?,
        ),
        Head::ReadIndex(read) => Body::ReadIndex(read.ids.into_iter().map(ReadId).collect()),
        Head::ReadIndexReply(reply) => Body::ReadIndexReply(read_index_reply_from_proto(reply)?),
        Head::TimeoutNow(pb::TimeoutNow {}) => Body::TimeoutNow,
        Head::Cleared(cleared) => Body::Cleared(DataLossRepaired {
            suspicion: Boot(cleared.suspicion),
            boot: Boot(cleared.boot),
        }),
    })
}

fn vote_request_from_proto(request: pb::VoteRequest) -> VoteRequest {
    VoteRequest {
        term: Term(request.term),
        last: entry_id_from_proto(request.last),
        transfer: request.transfer,
    }
}

fn vote_reply_from_proto(reply: pb::VoteReply) -> VoteReply {
    VoteReply {
        term: Term(reply.term),
        granted: reply.granted,
    }
}

/// Validates the log records of an append message: their count must match the declared one, and they must be
/// intact, contiguous from `previous`, and each chained to its predecessor.
fn append_from_proto(append: pb::Append, mut tail: Bytes) -> Result<AppendRequest, DecodeError> {
    let previous = entry_id_from_proto(append.previous);
    let mut entries: Vec<Entry> =
        Vec::with_capacity((append.entry_count as usize).min(tail.len() / codec::HEADER_BYTES));
    let mut index = previous.index;
    while !tail.is_empty() {
        let (entry, length) = codec::decode(&tail)?;
        if index.0.checked_add(1) != Some(entry.id.index.0) {
            return Err(DecodeError::Malformed("log entries are not contiguous"));
        }
        if entries.last().is_some_and(|last| last.checksum != entry.previous) {
            return Err(DecodeError::Malformed("log entries do not form a checksum chain"));
        }
        index = entry.id.index;
        entries.push(entry);
        tail = tail.split_off(length);
    }
    if entries.len() != append.entry_count as usize {
        return Err(DecodeError::Malformed("entry count mismatch in append message"));
    }
    Ok(AppendRequest {
        previous,
        entries,
        commit: Index(append.commit),
    })
}

fn append_reply_from_proto(reply: pb::AppendReply) -> Result<AppendReply, DecodeError> {
    Ok(match reply.body.ok_or(DecodeError::Unknown)? {
        pb::append_reply::Body::Accepted(matched) => AppendReply::Accepted {
            matched: Index(matched),
        },
        pb::append_reply::Body::Rejected(rejected) => AppendReply::Rejected {
            previous_index: Index(rejected.asked),
            hint: entry_id_from_proto(rejected.hint),
        },
        pb::append_reply::Body::NoSpace(_) => AppendReply::NoSpace,
    })
}

fn snapshot_meta_from_proto(meta: Option<pb::SnapshotMeta>) -> Result<SnapshotMeta, DecodeError> {
    let meta = meta.ok_or(DecodeError::Malformed("snapshot chunk has no snapshot metadata"))?;
    let configuration = configuration_from_proto(meta.configuration.unwrap_or_default())
        .ok_or(DecodeError::Malformed("inconsistent membership"))?;
    Ok(SnapshotMeta {
        last: entry_id_from_proto(meta.last),
        checksum: Checksum(meta.checksum),
        configuration,
        size_bytes: meta.size_bytes,
        file_checksum: meta.file_checksum,
    })
}

fn forwarded_proposals_from_proto(forward: pb::Forward) -> Vec<Proposal> {
    forward
        .proposals
        .into_iter()
        .map(|proposal| Proposal {
            id: ProposalId(proposal.id),
            payload: proposal.payload,
            essential: proposal.essential,
        })
        .collect()
}

fn proposal_outcome_from_proto(outcome: pb::ProposalOutcome) -> Result<ProposalOutcome, DecodeError> {
    let result = match outcome.result.ok_or(DecodeError::Unknown)? {
        pb::proposal_outcome::Result::Appended(id) => Ok(entry_id_from_proto(Some(id))),
        pb::proposal_outcome::Result::Refused(rejection) => {
            Err(raft_rejection_from_proto(&rejection).ok_or(DecodeError::Unknown)?)
        }
    };
    Ok(ProposalOutcome {
        id: ProposalId(outcome.id),
        result,
    })
}

fn read_index_reply_from_proto(reply: pb::ReadIndexReply) -> Result<ReadIndexReply, DecodeError> {
    let result = match reply.result.ok_or(DecodeError::Unknown)? {
        pb::read_index_reply::Result::Index(index) => Ok(Index(index)),
        pb::read_index_reply::Result::Refused(rejection) => {
            Err(raft_rejection_from_proto(&rejection).ok_or(DecodeError::Unknown)?)
        }
    };
    Ok(ReadIndexReply {
        ids: reply.ids.into_iter().map(ReadId).collect(),
        result,
        requester_boot: Boot(reply.asker),
    })
}
