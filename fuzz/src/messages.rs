//! Generates Raft messages from fuzz input. Most are messages that a correct peer could send.

use std::collections::BTreeSet;

use bytes::Bytes;
use raft::{
    AcknowledgedEntry, AppendReply, AppendRequest, Body, Boot, Checksum, Configuration, DataLossRepaired,
    DiskSpaceLevel, Entry, EntryId, EntryKind, Heartbeat, HeartbeatReply, Incarnation, Index, LogPosition,
    Member, Message, NodeId, Proposal, ProposalId, ProposalOutcome, ReadId, ReadIndexReply, RejectionReason,
    Sender, SnapshotChunk, SnapshotMeta, SnapshotReply, Term, VoteReply, VoteRequest,
};

use crate::input::FuzzInput;

/// State of the receiving node. Generated messages have similar terms and indices, so that they reach more of its
/// code.
#[derive(Clone, Debug, Default)]
pub struct ReceiverState {
    /// Current term.
    pub term: u64,
    /// Boot number (restart counter) of the node.
    pub boot: u64,
    /// The compaction point: the last entry removed from the start of the log.
    pub base: LogPosition,
    /// Entries of the log.
    pub log: Vec<Entry>,
}

impl ReceiverState {
    /// Returns the ID of the log entry (or compaction point) at this index.
    pub fn log_position_at(&self, index: u64) -> Option<LogPosition> {
        let base = self.base.id.index.0;
        if index == base {
            return Some(self.base);
        }
        let entry = self
            .log
            .get(usize::try_from(index.checked_sub(base + 1)?).ok()?)?;
        Some(LogPosition {
            id: entry.id,
            checksum: entry.checksum,
        })
    }

    /// Index of the last entry.
    pub fn last_index(&self) -> u64 {
        self.base.id.index.0 + self.log.len() as u64
    }
}

/// Returns the incarnation (the ID of its data directory) of a node in a generated cluster.
pub fn node_incarnation(id: u64) -> Incarnation {
    Incarnation(70 + id)
}

/// Builds the membership record of a node in a generated cluster.
pub fn build_member(id: u64) -> Member {
    Member {
        id: NodeId(id),
        incarnation: node_incarnation(id),
        address: format!("10.0.0.{id}:9848"),
    }
}

/// Builds a Raft membership with these voters.
pub fn membership_with_voters(voters: impl IntoIterator<Item = u64>) -> Configuration {
    let voters: BTreeSet<NodeId> = voters.into_iter().map(NodeId).collect();
    Configuration {
        members: voters.iter().map(|id| (*id, build_member(id.0))).collect(),
        voters,
        ..Configuration::default()
    }
}

/// Generates a Raft message of any type.
pub fn arbitrary_message(input: &mut FuzzInput<'_>, near: &ReceiverState) -> Message {
    let term = arbitrary_term(input, near);
    let sender = arbitrary_sender(input);
    let body = arbitrary_message_body(input, near, term);
    Message {
        sender,
        term: Term(term),
        body,
    }
}

fn arbitrary_sender(input: &mut FuzzInput<'_>) -> Sender {
    let id = match input.read_u8() {
        byte @ 0..=239 => 2 + u64::from(byte) % 2,
        byte => u64::from(byte) % 6,
    };
    let odd = input.read_u8();
    Sender {
        id: NodeId(id),
        incarnation: if odd == 0xff {
            Incarnation(input.read_mostly_small_number())
        } else {
            node_incarnation(id)
        },
        boot: Boot(1 + u64::from(odd & 3)),
        suspicion: (odd & 0x1c == 0x1c).then_some(Boot(1)),
        space: match odd & 0xe0 {
            0x20 => DiskSpaceLevel::Low,
            0x40 => DiskSpaceLevel::Critical,
            _ => DiskSpaceLevel::Ample,
        },
    }
}

/// Generates a term: the node's current term, a slightly higher or lower term, or an arbitrary value.
fn arbitrary_term(input: &mut FuzzInput<'_>, near: &ReceiverState) -> u64 {
    match input.read_u8() {
        0..=159 => near.term,
        160..=199 => near.term.saturating_add(1),
        200..=219 => near.term.saturating_add(2),
        220..=239 => near.term.saturating_sub(1),
        _ => input.read_mostly_small_number(),
    }
}

/// Generates an index in or near the log.
fn arbitrary_index(input: &mut FuzzInput<'_>, near: &ReceiverState) -> u64 {
    match input.read_u8() {
        byte @ 0..=239 => near
            .last_index()
            .saturating_add(3)
            .saturating_sub(u64::from(byte) % 16),
        _ => input.read_mostly_small_number(),
    }
}

fn arbitrary_entry_id(input: &mut FuzzInput<'_>, near: &ReceiverState) -> EntryId {
    let index = arbitrary_index(input, near);
    match near.log_position_at(index) {
        Some(point) if !input.chance_one_in(4) => point.id,
        _ => EntryId {
            term: Term(arbitrary_term(input, near)),
            index: Index(index),
        },
    }
}

fn arbitrary_message_body(input: &mut FuzzInput<'_>, near: &ReceiverState, term: u64) -> Body {
    match input.read_u8() % 22 {
        0 => Body::PreVote(arbitrary_vote_request(input, near, term.saturating_add(1))),
        1 => Body::PreVoteReply(arbitrary_vote_reply(input, near)),
        2 => Body::Vote(arbitrary_vote_request(input, near, term)),
        3 | 4 => Body::VoteReply(arbitrary_vote_reply(input, near)),
        5..=9 => Body::Append(arbitrary_append(input, near, term)),
        10 => Body::AppendReply(arbitrary_append_reply(input, near)),
        11 => Body::Heartbeat(arbitrary_heartbeat(input, near)),
        12 => Body::HeartbeatReply(HeartbeatReply {
            round: input.read_mostly_small_number(),
            durable: Index(arbitrary_index(input, near)),
        }),
        13..=15 => Body::Snapshot(arbitrary_snapshot_chunk(input, near)),
        16 => Body::SnapshotReply(arbitrary_snapshot_reply(input, near)),
        17 => Body::Forward(
            (0..input.number_below(4))
                .map(|_| arbitrary_proposal(input))
                .collect(),
        ),
        18 => Body::ForwardReply(
            (0..input.number_below(4))
                .map(|_| arbitrary_proposal_outcome(input, near))
                .collect(),
        ),
        19 => arbitrary_read_index_body(input, near),
        20 => Body::TimeoutNow,
        _ => Body::Cleared(DataLossRepaired {
            suspicion: Boot(1 + u64::from(input.read_u8() % 3)),
            boot: Boot(near.boot.saturating_sub(u64::from(input.chance_one_in(4)))),
        }),
    }
}

/// Generates a Raft heartbeat. The receiver's matched entry is derived from the other fields, because
/// consuming more fuzz input would change the meaning of the existing corpus.
fn arbitrary_heartbeat(input: &mut FuzzInput<'_>, near: &ReceiverState) -> Heartbeat {
    let commit = Index(arbitrary_index(input, near));
    let round = input.read_mostly_small_number();
    let entry = EntryId {
        term: Term(round / 4 % 4),
        index: commit,
    };
    let last_acknowledged = (round % 4 == 3).then(|| AcknowledgedEntry {
        incarnation: node_incarnation(1),
        entry,
    });
    Heartbeat {
        commit,
        round,
        last_acknowledged,
        min_match_index: commit,
    }
}

fn arbitrary_snapshot_reply(input: &mut FuzzInput<'_>, near: &ReceiverState) -> SnapshotReply {
    let last = arbitrary_entry_id(input, near);
    let next_offset = input.read_mostly_small_number();
    SnapshotReply {
        last,
        next_offset,
        chunk_offset: (next_offset % 2 == 1).then_some(next_offset / 2),
        installed: input.read_bool().then(|| Index(arbitrary_index(input, near))),
    }
}

fn arbitrary_vote_request(input: &mut FuzzInput<'_>, near: &ReceiverState, term: u64) -> VoteRequest {
    VoteRequest {
        term: Term(if input.chance_one_in(16) {
            input.read_mostly_small_number()
        } else {
            term
        }),
        last: arbitrary_entry_id(input, near),
        transfer: input.chance_one_in(4),
    }
}

fn arbitrary_vote_reply(input: &mut FuzzInput<'_>, near: &ReceiverState) -> VoteReply {
    VoteReply {
        term: Term(arbitrary_term(input, near)),
        granted: !input.chance_one_in(4),
    }
}

fn arbitrary_append(input: &mut FuzzInput<'_>, near: &ReceiverState, term: u64) -> AppendRequest {
    let previous = arbitrary_entry_id(input, near);
    let mut before = near.log_position_at(previous.index.0).unwrap_or(LogPosition {
        id: previous,
        checksum: Checksum(input.read_u32()),
    });
    let mut entries = Vec::new();
    for _ in 0..input.number_below(5) {
        let entry = arbitrary_entry(input, before, term);
        before = LogPosition {
            id: entry.id,
            checksum: entry.checksum,
        };
        entries.push(entry);
    }
    if input.chance_one_in(16) && !entries.is_empty() {
        let place = input.number_below(entries.len());
        let target = input.number_below(entries.len());
        entries.swap(place, target);
    }
    AppendRequest {
        previous,
        entries,
        commit: Index(arbitrary_index(input, near)),
    }
}

/// Generates the log entry after `before`. Its checksum is nearly always valid and chained to `before`.
fn arbitrary_entry(input: &mut FuzzInput<'_>, before: LogPosition, term: u64) -> Entry {
    let odd = input.read_u8();
    let id = EntryId {
        term: Term(match odd & 7 {
            0..=3 => before.id.term.0.max(term),
            4 | 5 => before.id.term.0,
            6 => term,
            _ => before.id.term.0.saturating_add(1),
        }),
        index: Index(before.id.index.0.saturating_add(if odd == 0xff { 2 } else { 1 })),
    };
    let (kind, payload) = match (odd >> 3) & 7 {
        0 => (EntryKind::Noop, Bytes::new()),
        1 => (EntryKind::Configuration, arbitrary_membership(input).encode()),
        2 => (
            EntryKind::Configuration,
            Bytes::copy_from_slice(input.length_prefixed_bytes()),
        ),
        _ => (
            EntryKind::Command,
            Bytes::copy_from_slice(input.length_prefixed_bytes()),
        ),
    };
    let previous = if odd == 0xfe {
        Checksum(input.read_u32())
    } else {
        before.checksum
    };
    let mut entry = Entry::with_checksum(id, kind, payload, previous);
    if odd == 0xfd {
        entry.checksum = Checksum(input.read_u32());
    }
    entry
}

/// Generates a valid membership: one to four members, some of them voters, sometimes a joint configuration.
pub fn arbitrary_membership(input: &mut FuzzInput<'_>) -> Configuration {
    let bits = input.read_u16();
    let chosen = |shift: u16| (1..=4u64).filter(move |id| bits >> (shift + *id as u16 - 1) & 1 == 1);
    let mut configuration = membership_with_voters(chosen(0));
    if configuration.voters.is_empty() {
        configuration = membership_with_voters([1]);
    }
    for learner in chosen(4) {
        configuration
            .members
            .entry(NodeId(learner))
            .or_insert_with(|| build_member(learner));
    }
    if bits & 0xf000 == 0xf000 {
        for id in chosen(8) {
            configuration
                .members
                .entry(NodeId(id))
                .or_insert_with(|| build_member(id));
            configuration.outgoing.insert(NodeId(id));
        }
    }
    configuration
}

fn arbitrary_append_reply(input: &mut FuzzInput<'_>, near: &ReceiverState) -> AppendReply {
    match input.read_u8() % 4 {
        0 | 1 => AppendReply::Accepted {
            matched: Index(arbitrary_index(input, near)),
        },
        2 => AppendReply::Rejected {
            previous_index: Index(arbitrary_index(input, near)),
            hint: arbitrary_entry_id(input, near),
        },
        _ => AppendReply::NoSpace,
    }
}

fn arbitrary_snapshot_chunk(input: &mut FuzzInput<'_>, near: &ReceiverState) -> SnapshotChunk {
    let last = arbitrary_entry_id(input, near);
    let checksum = near
        .log_position_at(last.index.0)
        .map_or(Checksum(7), |point| point.checksum);
    let mut configuration = arbitrary_membership(input);
    match input.read_u8() {
        0xff => configuration
            .members
            .extend((10..80).map(|id| (NodeId(id), build_member(id)))),
        0xfe => configuration.voters.extend([NodeId(90)]),
        0xfd => {
            let long = Member {
                address: "a".repeat(600),
                ..build_member(4)
            };
            configuration.members.insert(NodeId(4), long);
        }
        _ => {}
    }
    // The snapshot content depends only on the size, so that chunks from several messages fit together.
    let size = u64::from(input.read_u8() % 4) * 4;
    let offset = if size == 0 {
        0
    } else {
        u64::from(input.read_u8()) % size
    };
    let length = usize::from(input.read_u8() % 8);
    let data: Vec<u8> = (offset..size).take(length).map(|byte| byte as u8).collect();
    let meta = SnapshotMeta {
        last,
        checksum,
        configuration,
        size_bytes: if input.chance_one_in(32) {
            input.read_mostly_small_number()
        } else {
            size
        },
        file_checksum: 1,
    };
    SnapshotChunk {
        meta,
        offset: if input.chance_one_in(32) {
            input.read_mostly_small_number()
        } else {
            offset
        },
        checksum: if input.chance_one_in(32) {
            input.read_u32()
        } else {
            crc32fast::hash(&data)
        },
        data: data.into(),
    }
}

fn arbitrary_proposal(input: &mut FuzzInput<'_>) -> Proposal {
    Proposal {
        id: ProposalId(input.read_mostly_small_number()),
        payload: Bytes::copy_from_slice(input.length_prefixed_bytes()),
        essential: input.chance_one_in(4),
    }
}

fn arbitrary_proposal_outcome(input: &mut FuzzInput<'_>, near: &ReceiverState) -> ProposalOutcome {
    ProposalOutcome {
        id: ProposalId(input.read_mostly_small_number()),
        result: if input.read_bool() {
            Ok(arbitrary_entry_id(input, near))
        } else {
            Err(arbitrary_rejection(input))
        },
    }
}

fn arbitrary_rejection(input: &mut FuzzInput<'_>) -> RejectionReason {
    let node = NodeId(u64::from(input.read_u8()));
    match input.read_u8() % 13 {
        0 => RejectionReason::NoLeader,
        1 => RejectionReason::NotLeader(node),
        2 => RejectionReason::Overloaded,
        3 => RejectionReason::LowOnSpace,
        4 => RejectionReason::TooLarge,
        5 => RejectionReason::Transferring,
        6 => RejectionReason::ChangeInProgress,
        7 => RejectionReason::TermNotCommitted,
        8 => RejectionReason::UnknownMember(node),
        9 => RejectionReason::OtherIncarnation(node),
        10 => RejectionReason::AddressTaken(node),
        11 => RejectionReason::LastVoter,
        _ => RejectionReason::CannotLead(node),
    }
}

fn arbitrary_read_index_body(input: &mut FuzzInput<'_>, near: &ReceiverState) -> Body {
    let ids: Vec<ReadId> = (0..input.number_below(4))
        .map(|_| ReadId(input.read_mostly_small_number()))
        .collect();
    if input.read_bool() {
        return Body::ReadIndex(ids);
    }
    Body::ReadIndexReply(ReadIndexReply {
        ids,
        result: if input.read_bool() {
            Ok(Index(arbitrary_index(input, near)))
        } else {
            Err(arbitrary_rejection(input))
        },
        requester_boot: Boot(near.boot.saturating_sub(u64::from(input.chance_one_in(4)))),
    })
}
