//! Deliberate bugs (feature `seeded-bugs`). Each disables one safety check of the Raft core.
//!
//! The simulator or the model checker must detect every one of them, which shows that it would also find a real bug of
//! the same kind.
//! Without the feature no bug can be enabled, and every check for one is a constant `false`.

/// A bug that tests can inject by disabling one safety check. Each is a known way to implement Raft incorrectly.
///
/// Some checks are outside of the Raft core. Their bugs are injected into the simulated disk and state machine
/// (`tests/sim/bug.rs`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RaftBug {
    /// Injected bug: votes, vote requests and the candidate's own vote count before they are durable.
    VoteBeforeSync,
    /// Injected bug: a follower acknowledges entries, and a leader counts itself, before they are synced.
    AckBeforeSync,
    /// Injected bug: entries of older terms are committed by counting replicas (paper, figure 8).
    CommitsOlderTermByCount,
    /// Injected bug: reads and membership changes are allowed before the no-op of the term is committed.
    ServesBeforeNoOp,
    /// Injected bug: membership changes overlap: a second one starts before the first is committed.
    OverlappingMembershipChanges,
    /// Injected bug: a membership is not rolled back when its entry is truncated.
    MembershipNotRolledBack,
    /// Injected bug: a learner refuses to vote, although the candidate counts it as a voter.
    LearnerRefusesVote,
    /// Injected bug: a node with a higher term does not reply to a leader with a lower term. With pre-vote and
    /// check-quorum, the node can then neither follow nor be elected.
    IgnoresLowerTermLeader,
    /// Injected bug: a leader serves reads without confirming its leadership with a quorum.
    ReadWithoutQuorum,
    /// Injected bug: every AppendEntries request, even an old duplicate, truncates the log after its last entry.
    DuplicateAppendTruncates,
    /// Injected bug: when a disk write completes, the entry that is now at that index is marked as durable, even if it
    /// has replaced the written one (ABA problem).
    ReplacedEntryMarkedDurable,
    /// Injected bug: a lost AppendEntries request is never resent, because heartbeat replies do not restart stalled
    /// replication.
    LostAppendNotResent,
    /// Injected bug: the log is reset at the first chunk of a snapshot, before the file is complete.
    LogResetAtFirstChunk,
    /// Injected bug: after a restart, all entries from the log's compaction point are applied again.
    ReappliesAfterRestart,
    /// Injected bug: replies from another incarnation (data directory ID) of a node are attributed to the member.
    IncarnationIgnored,
    /// Injected bug: a node's data loss flag is cleared at its first acknowledgement.
    DataLossClearedAtFirstAck,
    /// Injected bug: a peer that may have lost data (a suspect peer) keeps its previous match index.
    SuspectKeepsMatchIndex,
    /// Injected bug: a node applies entries that are committed but not yet durable on its own disk.
    AppliesBeforeSync,
    /// Injected bug: a persisted data loss flag is ignored at startup.
    DataLossIgnoredAtStart,
    /// Injected bug: a leader still relies on what a peer acknowledged before its restart.
    TrustsAcksBeforeRestart,
    /// Injected bug: a follower silently ignores a conflict between its committed entries and the leader's log.
    CommittedConflictIgnored,
    /// Injected bug: log compaction does not wait for a member that is slow to install a snapshot.
    CompactsDuringSnapshotInstall,
    /// Injected bug: a leader clears a suspect peer as soon as the peer has its whole log. The leader may have been
    /// replaced in a term that the peer has forgotten.
    SuspectClearedOnCatchUp,
    /// Injected bug: like `SuspectClearedOnCatchUp`, but the leader first confirms with heartbeats that no quorum of its own membership can
    /// have replaced it. That membership may be uncommitted, and a heartbeat reply does not prevent a later vote.
    SuspectClearedAfterHeartbeats,
}

impl RaftBug {
    /// All injectable bugs.
    pub const ALL: [RaftBug; 24] = [
        RaftBug::VoteBeforeSync,
        RaftBug::AckBeforeSync,
        RaftBug::CommitsOlderTermByCount,
        RaftBug::ServesBeforeNoOp,
        RaftBug::OverlappingMembershipChanges,
        RaftBug::MembershipNotRolledBack,
        RaftBug::LearnerRefusesVote,
        RaftBug::IgnoresLowerTermLeader,
        RaftBug::ReadWithoutQuorum,
        RaftBug::DuplicateAppendTruncates,
        RaftBug::ReplacedEntryMarkedDurable,
        RaftBug::LostAppendNotResent,
        RaftBug::LogResetAtFirstChunk,
        RaftBug::ReappliesAfterRestart,
        RaftBug::IncarnationIgnored,
        RaftBug::DataLossClearedAtFirstAck,
        RaftBug::SuspectKeepsMatchIndex,
        RaftBug::AppliesBeforeSync,
        RaftBug::DataLossIgnoredAtStart,
        RaftBug::TrustsAcksBeforeRestart,
        RaftBug::CommittedConflictIgnored,
        RaftBug::CompactsDuringSnapshotInstall,
        RaftBug::SuspectClearedOnCatchUp,
        RaftBug::SuspectClearedAfterHeartbeats,
    ];
}
