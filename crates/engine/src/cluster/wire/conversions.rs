//! Protobuf conversions shared by raft messages and unary peer requests.

use raft::{
    Change, Configuration, DiskSpaceLevel, EntryId, Incarnation, Index, Member, NodeId, RejectionReason, Term,
};

use crate::cluster::limits::ADDRESS_BYTES_MAX;
use proto::cluster as pb;

pub(in crate::cluster) fn entry_id_to_proto(id: EntryId) -> pb::EntryId {
    pb::EntryId {
        term: id.term.0,
        index: id.index.0,
    }
}

/// Decodes a log entry ID. A missing ID means term 0 and index 0, because protobuf omits zero values.
pub(in crate::cluster) fn entry_id_from_proto(id: Option<pb::EntryId>) -> EntryId {
    let id = id.unwrap_or_default();
    EntryId {
        term: Term(id.term),
        index: Index(id.index),
    }
}

pub(in crate::cluster) fn disk_space_level_to_proto(space: DiskSpaceLevel) -> u32 {
    match space {
        DiskSpaceLevel::Ample => 0,
        DiskSpaceLevel::Low => 1,
        DiskSpaceLevel::Critical => 2,
    }
}

pub(in crate::cluster) fn disk_space_level_from_proto(number: u32) -> Option<DiskSpaceLevel> {
    match number {
        0 => Some(DiskSpaceLevel::Ample),
        1 => Some(DiskSpaceLevel::Low),
        2 => Some(DiskSpaceLevel::Critical),
        _ => None,
    }
}

pub(in crate::cluster) fn member_to_proto(member: &Member) -> pb::Member {
    pb::Member {
        id: member.id.0,
        incarnation: member.incarnation.0,
        address: member.address.clone(),
    }
}

/// Decodes a member; `None` for node ID 0 or an invalid address.
pub(in crate::cluster) fn member_from_proto(member: pb::Member) -> Option<Member> {
    let bad_address = member.address.len() > ADDRESS_BYTES_MAX || member.address.contains(char::is_control);
    if member.id == 0 || bad_address {
        return None;
    }
    Some(Member {
        id: NodeId(member.id),
        incarnation: Incarnation(member.incarnation),
        address: member.address,
    })
}

pub(in crate::cluster) fn configuration_to_proto(configuration: &Configuration) -> pb::Configuration {
    pb::Configuration {
        members: configuration.members.values().map(member_to_proto).collect(),
        voters: configuration.voters.iter().map(|id| id.0).collect(),
        outgoing: configuration.outgoing.iter().map(|id| id.0).collect(),
    }
}

/// Decodes a membership; `None` if a member occurs twice or a voter is not a member.
pub(in crate::cluster) fn configuration_from_proto(
    configuration: pb::Configuration,
) -> Option<Configuration> {
    let mut result = Configuration {
        voters: configuration.voters.into_iter().map(NodeId).collect(),
        outgoing: configuration.outgoing.into_iter().map(NodeId).collect(),
        ..Configuration::default()
    };
    for member in configuration.members {
        let member = member_from_proto(member)?;
        if result.members.insert(member.id, member).is_some() {
            return None;
        }
    }
    let known = result
        .voters
        .iter()
        .chain(&result.outgoing)
        .all(|id| result.members.contains_key(id));
    known.then_some(result)
}

pub(in crate::cluster) fn change_to_proto(change: &Change) -> pb::Change {
    let body = match change {
        Change::Add(member) => pb::change::Body::Add(member_to_proto(member)),
        Change::Remove(id) => pb::change::Body::Remove(id.0),
        Change::Readdress(member) => pb::change::Body::Readdress(member_to_proto(member)),
    };
    pb::Change { body: Some(body) }
}

pub(in crate::cluster) fn change_from_proto(change: pb::Change) -> Option<Change> {
    Some(match change.body? {
        pb::change::Body::Add(member) => Change::Add(member_from_proto(member)?),
        pb::change::Body::Remove(id) => Change::Remove(NodeId(id)),
        pb::change::Body::Readdress(member) => Change::Readdress(member_from_proto(member)?),
    })
}

/// Maps raft rejections to their wire codes. A code must never be reused.
pub(in crate::cluster) fn raft_rejection_to_proto(rejection: RejectionReason) -> pb::Refusal {
    let (kind, node) = match rejection {
        RejectionReason::NoLeader => (1, NodeId(0)),
        RejectionReason::NotLeader(node) => (2, node),
        RejectionReason::Overloaded => (3, NodeId(0)),
        RejectionReason::LowOnSpace => (4, NodeId(0)),
        RejectionReason::TooLarge => (5, NodeId(0)),
        RejectionReason::Transferring => (6, NodeId(0)),
        RejectionReason::ChangeInProgress => (7, NodeId(0)),
        RejectionReason::TermNotCommitted => (8, NodeId(0)),
        RejectionReason::UnknownMember(node) => (9, node),
        RejectionReason::OtherIncarnation(node) => (10, node),
        RejectionReason::AddressTaken(node) => (11, node),
        RejectionReason::LastVoter => (12, NodeId(0)),
        RejectionReason::CannotLead(node) => (13, node),
    };
    pb::Refusal {
        kind,
        node_id: node.0,
    }
}

/// Decodes a raft rejection; `None` for a reason added by a newer version.
pub(in crate::cluster) fn raft_rejection_from_proto(rejection: &pb::Refusal) -> Option<RejectionReason> {
    let node = NodeId(rejection.node_id);
    Some(match rejection.kind {
        1 => RejectionReason::NoLeader,
        2 => RejectionReason::NotLeader(node),
        3 => RejectionReason::Overloaded,
        4 => RejectionReason::LowOnSpace,
        5 => RejectionReason::TooLarge,
        6 => RejectionReason::Transferring,
        7 => RejectionReason::ChangeInProgress,
        8 => RejectionReason::TermNotCommitted,
        9 => RejectionReason::UnknownMember(node),
        10 => RejectionReason::OtherIncarnation(node),
        11 => RejectionReason::AddressTaken(node),
        12 => RejectionReason::LastVoter,
        13 => RejectionReason::CannotLead(node),
        _ => return None,
    })
}
