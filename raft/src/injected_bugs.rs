//! Deliberate bugs (feature `seeded-bugs`). Each disables one safety check of the Raft core.
//!
//! The simulator or the model checker must detect every one of them, which shows that it would also find a real bug of
//! the same kind.
//! Without the feature no bug can be enabled, and every check for one is a constant `false`.

/// A bug that tests can inject by disabling one safety check. Each is named after a numbered hazard (a known way to
/// implement Raft incorrectly). Comments on the check refer to that name.
///
/// Hazards R17, R50, R52 and a part of R44 are guarded outside of the Raft core. Their bugs are injected into the
/// simulated disk and state machine (`tests/sim/bug.rs`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Bug {
    /// Injected bug: votes, vote requests and the candidate's own vote count before they are durable.
    R1,
    /// Injected bug: a follower acknowledges entries, and a leader counts itself, before they are synced.
    R2,
    /// Injected bug: entries of older terms are committed by counting replicas (paper, figure 8).
    R3,
    /// Injected bug: reads and membership changes are allowed before the no-op of the term is committed.
    R4,
    /// Injected bug: membership changes overlap: a second one starts before the first is committed.
    R5,
    /// Injected bug: a membership is not rolled back when its entry is truncated.
    R5Rollback,
    /// Injected bug: a learner refuses to vote, although the candidate counts it as a voter.
    R6,
    /// Injected bug: a node with a higher term does not reply to a leader with a lower term. With pre-vote and
    /// check-quorum, the node can then neither follow nor be elected.
    R7,
    /// Injected bug: a leader serves reads without confirming its leadership with a quorum.
    R9,
    /// Injected bug: every AppendEntries request, even an old duplicate, truncates the log after its last entry.
    R12,
    /// Injected bug: when a disk write completes, the entry that is now at that index is marked as durable, even if it
    /// has replaced the written one (ABA problem).
    R13,
    /// Injected bug: a lost AppendEntries request is never resent, because heartbeat replies do not restart stalled
    /// replication.
    R14,
    /// Injected bug: the log is reset at the first chunk of a snapshot, before the file is complete.
    R15,
    /// Injected bug: after a restart, all entries from the log's compaction point are applied again.
    R16,
    /// Injected bug: replies from another incarnation (data directory ID) of a node are attributed to the member.
    R30,
    /// Injected bug: a node's data loss flag is cleared at its first acknowledgement.
    R43,
    /// Injected bug: a peer that may have lost data (a suspect peer) keeps its previous match index.
    R44,
    /// Injected bug: a node applies entries that are committed but not yet durable on its own disk.
    R46,
    /// Injected bug: a persisted data loss flag is ignored at startup.
    R51,
    /// Injected bug: a leader still relies on what a peer acknowledged before its restart.
    R53,
    /// Injected bug: a follower silently ignores a conflict between its committed entries and the leader's log.
    R54,
    /// Injected bug: log compaction does not wait for a member that is slow to install a snapshot.
    R55,
    /// Injected bug: a leader clears a suspect peer as soon as the peer has its whole log. The leader may have been
    /// replaced in a term that the peer has forgotten.
    R56,
    /// Injected bug: like `R56`, but the leader first confirms with heartbeats that no quorum of its own membership can
    /// have replaced it. That membership may be uncommitted, and a heartbeat reply does not prevent a later vote.
    R57,
}

impl Bug {
    /// All injectable bugs, in numerical order.
    pub const ALL: [Bug; 24] = [
        Bug::R1,
        Bug::R2,
        Bug::R3,
        Bug::R4,
        Bug::R5,
        Bug::R5Rollback,
        Bug::R6,
        Bug::R7,
        Bug::R9,
        Bug::R12,
        Bug::R13,
        Bug::R14,
        Bug::R15,
        Bug::R16,
        Bug::R30,
        Bug::R43,
        Bug::R44,
        Bug::R46,
        Bug::R51,
        Bug::R53,
        Bug::R54,
        Bug::R55,
        Bug::R56,
        Bug::R57,
    ];
}
