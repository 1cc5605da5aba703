//! Error types of the Raft core. A rejection is definitive: the proposal is not in the log and never will be.

use crate::types::NodeId;

/// Reason why a proposal, a membership change or a read was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RejectionReason {
    /// No leader is known. The caller may retry after the next election.
    #[error("no leader is known")]
    NoLeader,
    /// Another node is the leader.
    #[error("not the leader; the leader is node {0}")]
    NotLeader(NodeId),
    /// Too many entries are waiting to be committed. The caller may retry later.
    #[error("the uncommitted Raft log entries exceed the size limit")]
    Overloaded,
    /// The disk of this node, or of too many members, is nearly full.
    #[error("disk space is low on the leader or on too many members")]
    LowOnSpace,
    /// The entry exceeds the maximum size.
    #[error("the log entry exceeds the size limit")]
    TooLarge,
    /// Leadership is being transferred.
    #[error("leadership is being transferred")]
    Transferring,
    /// Another membership change is in progress.
    #[error("another membership change is in progress")]
    ChangeInProgress,
    /// The first entry of the leader's term is not committed yet.
    #[error("the leader has not committed an entry in its current term yet")]
    TermNotCommitted,
    /// The node is not a member.
    #[error("node {0} is not a member")]
    UnknownMember(NodeId),
    /// The node ID belongs to a member with another incarnation (data directory ID), which must be removed first.
    #[error("node {0} is already a member with a different data directory")]
    OtherIncarnation(NodeId),
    /// The address belongs to another member.
    #[error("the address is already used by node {0}")]
    AddressTaken(NodeId),
    /// The change would remove the last voter.
    #[error("the last voter cannot be removed")]
    LastVoter,
    /// The target of a leadership transfer cannot lead: it is a learner, may have lost data, is low on disk space, or
    /// lags too far behind.
    #[error("node {0} cannot become the leader now")]
    CannotLead(NodeId),
}

/// Reason why the Raft settings are invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// A byte limit is smaller than twice the maximum entry size.
    #[error("{name} must be at least {minimum} bytes")]
    LimitTooSmall {
        /// Name of the setting.
        name: &'static str,
        /// Minimum value of the setting.
        minimum: usize,
    },
    /// The election timeout is less than twice the heartbeat interval, or one of the two is out of range.
    #[error(
        "election_ticks must be at least twice heartbeat_ticks and at most 1048576, heartbeat_ticks at least 1"
    )]
    Ticks,
}
