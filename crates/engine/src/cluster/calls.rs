//! Unary RPCs on the peer port, such as joins, status queries and membership changes.

use bytes::Bytes;
use prost::Message as _;
use raft::{
    Boot, Change, Configuration, DiskSpaceLevel, EntryId, Index, LogConflict, Member, NodeId, PeerStatus,
    RejectionReason, RoleKind, Status, Term,
};
use storage::ClusterId;

use storage::recover::QuarantinedLog;

use super::divergence::Divergence;
use super::identity::{CallerKind, Identity, cluster_id_bytes, cluster_id_from_bytes};
use super::replica_state::ReplicaState;
use super::wire::{
    change_from_proto, change_to_proto, configuration_from_proto, configuration_to_proto,
    disk_space_level_from_proto, disk_space_level_to_proto, entry_id_from_proto, entry_id_to_proto,
    member_from_proto, member_to_proto, raft_rejection_from_proto, raft_rejection_to_proto,
};
use crate::capacity::LimitUsage;
use proto::cluster as pb;

/// A unary peer request. It may be sent to any node; a node that cannot execute it responds with the leader's address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// Adds the given node to the cluster as a learner. The call is idempotent.
    Join(Member),
    /// Requests the raft status of the receiving node.
    Status,
    /// Changes the membership.
    Change(Change),
    /// Transfers leadership to the given node, or to the most suitable one.
    Transfer(Option<NodeId>),
    /// Requests the node's identity and its view of the membership.
    Identify,
    /// A peer query for the service layer. The bytes are opaque to this module.
    Query(Bytes),
}

impl Call {
    /// Returns whether this kind of caller may send the request. A joining node may only query the node's identity and
    /// join. A CLI command may send any request except joins and service-layer queries.
    pub fn is_allowed_for_caller(&self, kind: CallerKind) -> bool {
        match kind {
            CallerKind::Member => true,
            CallerKind::Joiner => matches!(self, Call::Join(_) | Call::Identify),
            CallerKind::Operator => !matches!(self, Call::Join(_) | Call::Query(_)),
        }
    }
}

/// The response to a [`Call`].
#[derive(Clone, Debug, PartialEq)]
pub enum CallReply {
    /// The change was applied.
    Done(MembershipChange),
    /// Response to [`Call::Status`].
    Status(Box<StatusReport>),
    /// Response to [`Call::Identify`].
    Presence(NodeDescription),
    /// Response to [`Call::Query`].
    Answer(Bytes),
    /// The request was rejected; it is guaranteed not to be executed.
    Refused(CallRejection),
}

/// Result of a successful membership change request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MembershipChange {
    /// Log position of the change; `None` if the change was a no-op.
    pub at: Option<EntryId>,
    /// The cluster in which the change was applied.
    pub cluster_id: Option<ClusterId>,
    /// The membership after the change.
    pub configuration: Configuration,
}

/// Identity of a node and its view of the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeDescription {
    /// Whether the process has been ready since its start.
    pub has_been_ready: bool,
    /// Whether the process has found another cluster ready, and serves no applications.
    pub has_yielded: bool,
    /// The number of configs. `None` before 0.8.
    pub config_count: Option<u64>,
    /// The time of the last change, if known, as Unix time in milliseconds.
    pub last_change_ms: Option<i64>,
    /// Whether the node serves only its own machine.
    pub is_local: bool,
    /// Whether the authentication switch is on. `None` until the node has caught up.
    pub is_switched_on: Option<bool>,
    /// The responding node.
    pub identity: Identity,
    /// The current membership according to this node.
    pub configuration: Configuration,
}

/// Status of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatusReport {
    /// The responding node.
    pub identity: Identity,
    /// Status of the node's raft core.
    pub status: Status,
    /// Free space on the node's data volume.
    pub space: DiskSpaceLevel,
    /// The error that made the node's raft log fail, if any. A failed node accepts no writes and is about to
    /// stop.
    pub failure: Option<String>,
    /// Problems that the node has detected, as messages for the operator.
    pub warnings: Vec<String>,
    /// Messages about actions that an operator must take by a deadline. Nothing has failed yet.
    pub notices: Vec<String>,
    /// The node's usage of each capacity limit.
    pub limit_usage: Vec<LimitUsage>,
    /// Description of where the node serves DNS, and for which names; `None` if it has no DNS port.
    pub dns: Option<String>,
    /// Set when another node reported that it was recovered as a new cluster, while this node still belongs to the
    /// previous cluster. Contains a human-readable message.
    pub recovered_peer_warning: Option<String>,
    /// Members whose data has diverged from that of other members, as far as the node knows.
    pub divergences: Vec<Divergence>,
    /// Whether the node's state is up to date. `None` if the node reports a state that this version does not know.
    pub replica_state: Option<ReplicaState>,
    /// The raft logs quarantined in the `aside/` directory. Only a node that may have lost data reports them.
    pub quarantined_logs: Vec<QuarantinedLog>,
}

/// Reason why a call was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{sentence}")]
pub struct CallRejection {
    /// The machine-readable reason.
    pub reason: CallRejectionReason,
    /// The human-readable reason: what is wrong and what to do next.
    pub sentence: String,
}

/// The machine-readable reason in a `CallRejection`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallRejectionReason {
    /// This node is not the leader. Contains the leader, if known.
    NotLeader(Option<Member>),
    /// Rejected by the raft core.
    Core(RejectionReason),
    /// The node temporarily cannot execute the request.
    Unavailable,
    /// This kind of caller (joining node or CLI command) may not send the request.
    NotAllowed,
    /// The called node runs an older version that does not support this call.
    UnknownCall,
}

impl CallReply {
    /// Creates a [`CallReply::Refused`].
    pub fn rejection(reason: CallRejectionReason, sentence: impl Into<String>) -> CallReply {
        CallReply::Refused(CallRejection {
            reason,
            sentence: sentence.into(),
        })
    }
}

/// Error when decoding a call or its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallDecodeError {
    /// The message was written by a newer version.
    #[error("this version does not support the request or response type")]
    Unknown,
    /// The data is invalid in every protocol version.
    #[error("the request or response is malformed")]
    Malformed,
}

impl Call {
    pub(super) fn encode(&self) -> Vec<u8> {
        let body = match self {
            Call::Join(member) => pb::call::Body::Join(member_to_proto(member)),
            Call::Status => pb::call::Body::Status(pb::Empty {}),
            Call::Change(change) => pb::call::Body::Change(change_to_proto(change)),
            Call::Transfer(to) => pb::call::Body::Transfer(pb::Transfer {
                to: to.map_or(0, |id| id.0),
            }),
            Call::Identify => pb::call::Body::WhoAreYou(pb::Empty {}),
            Call::Query(question) => pb::call::Body::Ask(question.clone()),
        };
        pb::Call { body: Some(body) }.encode_to_vec()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Call, CallDecodeError> {
        use CallDecodeError::Malformed;
        let call = pb::Call::decode(bytes).map_err(|_| Malformed)?;
        Ok(match call.body.ok_or(CallDecodeError::Unknown)? {
            pb::call::Body::Join(member) => Call::Join(member_from_proto(member).ok_or(Malformed)?),
            pb::call::Body::Status(pb::Empty {}) => Call::Status,
            pb::call::Body::Change(change) if change.body.is_none() => return Err(CallDecodeError::Unknown),
            pb::call::Body::Change(change) => Call::Change(change_from_proto(change).ok_or(Malformed)?),
            pb::call::Body::Transfer(transfer) => {
                Call::Transfer((transfer.to != 0).then_some(NodeId(transfer.to)))
            }
            pb::call::Body::WhoAreYou(pb::Empty {}) => Call::Identify,
            pb::call::Body::Ask(question) => Call::Query(question),
        })
    }
}

impl CallReply {
    pub(super) fn encode(&self) -> Vec<u8> {
        let body = match self {
            CallReply::Done(done) => pb::call_reply::Body::Done(pb::Done {
                at: done.at.map(entry_id_to_proto),
                cluster_id: cluster_id_bytes(done.cluster_id),
                configuration: Some(configuration_to_proto(&done.configuration)),
            }),
            CallReply::Status(report) => pb::call_reply::Body::Status(status_to_proto(report)),
            CallReply::Presence(presence) => pb::call_reply::Body::Presence(pb::Presence {
                identity: Some(presence.identity.to_proto()),
                configuration: Some(configuration_to_proto(&presence.configuration)),
                starting: !presence.has_been_ready,
                yielded: presence.has_yielded,
                configs: presence.config_count,
                last_change_ms: presence.last_change_ms,
                local: presence.is_local,
                switched_on: presence.is_switched_on,
            }),
            CallReply::Answer(response) => pb::call_reply::Body::Told(response.clone()),
            CallReply::Refused(rejected) => pb::call_reply::Body::Refused(rejection_to_proto(rejected)),
        };
        pb::CallReply { body: Some(body) }.encode_to_vec()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<CallReply, CallDecodeError> {
        use CallDecodeError::Malformed;
        let reply = pb::CallReply::decode(bytes).map_err(|_| Malformed)?;
        Ok(match reply.body.ok_or(CallDecodeError::Unknown)? {
            pb::call_reply::Body::Done(done) => CallReply::Done(MembershipChange {
                at: done.at.map(|at| entry_id_from_proto(Some(at))),
                cluster_id: cluster_id_from_bytes(&done.cluster_id).ok_or(Malformed)?,
                configuration: membership_from_proto(done.configuration)?,
            }),
            pb::call_reply::Body::Status(status) => CallReply::Status(Box::new(status_from_proto(status)?)),
            pb::call_reply::Body::Presence(presence) => CallReply::Presence(NodeDescription {
                identity: identity_from_proto(presence.identity)?,
                configuration: membership_from_proto(presence.configuration)?,
                has_been_ready: !presence.starting,
                has_yielded: presence.yielded,
                config_count: presence.configs,
                last_change_ms: presence.last_change_ms,
                is_local: presence.local,
                is_switched_on: presence.switched_on,
            }),
            pb::call_reply::Body::Told(response) => CallReply::Answer(response),
            pb::call_reply::Body::Refused(rejected) => CallReply::Refused(rejection_from_proto(rejected)?),
        })
    }
}

fn identity_from_proto(identity: Option<pb::Identity>) -> Result<Identity, CallDecodeError> {
    identity
        .and_then(Identity::from_proto)
        .ok_or(CallDecodeError::Malformed)
}

fn membership_from_proto(configuration: Option<pb::Configuration>) -> Result<Configuration, CallDecodeError> {
    configuration_from_proto(configuration.unwrap_or_default()).ok_or(CallDecodeError::Malformed)
}

fn rejection_to_proto(rejected: &CallRejection) -> pb::CallRefused {
    let mut result = pb::CallRefused {
        sentence: rejected.sentence.clone(),
        ..Default::default()
    };
    result.kind = match &rejected.reason {
        CallRejectionReason::NotLeader(leader) => {
            result.leader = leader.as_ref().map(member_to_proto);
            1
        }
        CallRejectionReason::Core(rejection) => {
            result.refusal = Some(raft_rejection_to_proto(*rejection));
            2
        }
        CallRejectionReason::Unavailable => 3,
        CallRejectionReason::NotAllowed => 4,
        CallRejectionReason::UnknownCall => 5,
    };
    result
}

/// A reason added by a newer version is decoded as [`CallRejectionReason::Unavailable`], and its message is preserved.
fn rejection_from_proto(rejected: pb::CallRefused) -> Result<CallRejection, CallDecodeError> {
    let reason = match rejected.kind {
        1 => CallRejectionReason::NotLeader(match rejected.leader {
            None => None,
            Some(leader) => Some(member_from_proto(leader).ok_or(CallDecodeError::Malformed)?),
        }),
        2 => rejected
            .refusal
            .and_then(|rejection| raft_rejection_from_proto(&rejection))
            .map_or(CallRejectionReason::Unavailable, CallRejectionReason::Core),
        4 => CallRejectionReason::NotAllowed,
        5 => CallRejectionReason::UnknownCall,
        _ => CallRejectionReason::Unavailable,
    };
    Ok(CallRejection {
        reason,
        sentence: rejected.sentence,
    })
}

fn role_to_proto(role: RoleKind) -> u32 {
    match role {
        RoleKind::Learner => 0,
        RoleKind::Follower => 1,
        RoleKind::PreCandidate => 2,
        RoleKind::Candidate => 3,
        RoleKind::Leader => 4,
    }
}

fn role_from_proto(number: u32) -> Option<RoleKind> {
    Some(match number {
        0 => RoleKind::Learner,
        1 => RoleKind::Follower,
        2 => RoleKind::PreCandidate,
        3 => RoleKind::Candidate,
        4 => RoleKind::Leader,
        _ => return None,
    })
}

fn status_to_proto(report: &StatusReport) -> pb::Status {
    let shares = report.limit_usage.iter().cloned();
    let status = &report.status;
    pb::Status {
        identity: Some(report.identity.to_proto()),
        term: status.term.0,
        role: role_to_proto(status.role),
        leader: status.leader.map_or(0, |id| id.0),
        base: status.base.0,
        last: status.last.0,
        durable: status.durable.0,
        committed: status.committed.0,
        applied: status.applied.0,
        suspicion: status.suspicion.map(|boot| boot.0),
        configuration: Some(configuration_to_proto(&status.configuration)),
        uncommitted_bytes: status.uncommitted_bytes as u64,
        peers: status.peers.iter().map(peer_to_proto).collect(),
        space: disk_space_level_to_proto(report.space),
        failure: report.failure.clone().unwrap_or_default(),
        conflict: status.conflict.map(|conflict| pb::Conflict {
            index: conflict.index.0,
            own_term: conflict.own_term.0,
            leader_term: conflict.leader_term.0,
            leader: conflict.leader.0,
        }),
        warnings: report.warnings.clone(),
        notices: report.notices.clone(),
        shares: shares
            .map(|LimitUsage { of, used, max }| pb::Share { of, used, max })
            .collect(),
        dns: report.dns.clone().unwrap_or_default(),
        replica_state: report.replica_state.map_or("", ReplicaState::as_str).to_owned(),
        quarantined_logs: report
            .quarantined_logs
            .iter()
            .map(|log| pb::QuarantinedLog {
                path: log.path.clone(),
                last_index: log.last.index.0,
                last_term: log.last.term.0,
            })
            .collect(),
        left_behind: report.recovered_peer_warning.clone().unwrap_or_default(),
        divergences: report.divergences.iter().map(Divergence::to_proto).collect(),
    }
}

fn status_from_proto(status: pb::Status) -> Result<StatusReport, CallDecodeError> {
    let identity = identity_from_proto(status.identity)?;
    let space = disk_space_level_from_proto(status.space).ok_or(CallDecodeError::Unknown)?;
    let divergences = status.divergences.iter().map(Divergence::from_proto).collect();
    let core = Status {
        term: Term(status.term),
        role: role_from_proto(status.role).ok_or(CallDecodeError::Unknown)?,
        leader: (status.leader != 0).then_some(NodeId(status.leader)),
        base: Index(status.base),
        last: Index(status.last),
        durable: Index(status.durable),
        committed: Index(status.committed),
        applied: Index(status.applied),
        suspicion: status.suspicion.map(Boot),
        conflict: status.conflict.map(|conflict| LogConflict {
            index: Index(conflict.index),
            own_term: Term(conflict.own_term),
            leader_term: Term(conflict.leader_term),
            leader: NodeId(conflict.leader),
        }),
        configuration: membership_from_proto(status.configuration)?,
        uncommitted_bytes: status.uncommitted_bytes as usize,
        peers: status
            .peers
            .iter()
            .map(peer_from_proto)
            .collect::<Result<_, _>>()?,
    };
    let shares = status.shares.into_iter();
    Ok(StatusReport {
        identity,
        status: core,
        space,
        failure: (!status.failure.is_empty()).then_some(status.failure),
        warnings: status.warnings,
        notices: status.notices,
        limit_usage: shares
            .map(|pb::Share { of, used, max }| LimitUsage { of, used, max })
            .collect(),
        dns: (!status.dns.is_empty()).then_some(status.dns),
        replica_state: ReplicaState::parse(&status.replica_state),
        quarantined_logs: status
            .quarantined_logs
            .into_iter()
            .map(|log| QuarantinedLog {
                path: log.path,
                last: raft::EntryId {
                    term: raft::Term(log.last_term),
                    index: raft::Index(log.last_index),
                },
            })
            .collect(),
        recovered_peer_warning: (!status.left_behind.is_empty()).then_some(status.left_behind),
        divergences,
    })
}

fn peer_to_proto(peer: &PeerStatus) -> pb::PeerStatus {
    pb::PeerStatus {
        id: peer.id.0,
        matched: peer.matched.0,
        next: peer.next.0,
        inflight: peer.inflight as u64,
        in_snapshot: peer.in_snapshot,
        active: peer.active,
        suspect: peer.suspect,
        space: disk_space_level_to_proto(peer.space),
    }
}

fn peer_from_proto(peer: &pb::PeerStatus) -> Result<PeerStatus, CallDecodeError> {
    Ok(PeerStatus {
        id: NodeId(peer.id),
        matched: Index(peer.matched),
        next: Index(peer.next),
        inflight: peer.inflight as usize,
        in_snapshot: peer.in_snapshot,
        active: peer.active,
        suspect: peer.suspect,
        space: disk_space_level_from_proto(peer.space).ok_or(CallDecodeError::Unknown)?,
    })
}

#[cfg(test)]
mod tests;
