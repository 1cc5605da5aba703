//! Deliberate bugs (feature `seeded-bugs`). Each disables one safety check of the Raft core.
//!
//! The simulator must detect every one of them, which shows that it would also find a real bug of the same kind.
//! Without the feature no bug can be enabled, and every check for one is a constant `false`.

/// A bug that tests can inject by disabling one safety check. Each is named after a numbered hazard, and
/// comments on the check refer to that name.
///
/// Hazards R17, R50, R52 and a part of R44 are guarded outside of the core. Their bugs are seeded in the simulated disk
/// and state machine (`tests/sim/bug.rs`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Bug {
    /// Votes, vote requests and the candidate's own vote count before they are durable.
    R1,
    /// A follower acknowledges entries, and a leader counts itself, before they are synced.
    R2,
    /// Entries of older terms are committed by counting replicas (paper, figure 8).
    R3,
    /// Reads and membership changes are allowed before the no-op of the term is committed.
    R4,
    /// Membership changes overlap: a second one starts before the first is committed.
    R5,
    /// A membership is not rolled back when its entry is truncated.
    R5Rollback,
    /// A learner refuses to vote, although the candidate counts it as a voter.
    R6,
    /// A node with a higher term does not reply to a leader with a lower term. With pre-vote and check-quorum, the node
    /// can then neither follow nor be elected.
    R7,
    /// A leader serves reads without confirming its leadership with a quorum.
    R9,
    /// Every append truncates the log after its last entry, even an old duplicate.
    R12,
    /// A completed write counts for the entry that is at its index now, not for the one that was written (ABA problem).
    R13,
    /// A lost append is not repaired, because heartbeat replies do not restart a stalled replication.
    R14,
    /// The log is reset at the first chunk of a snapshot, before the file is complete.
    R15,
    /// After a restart, all entries from the base of the log are applied again.
    R16,
    /// Replies from another incarnation of a node are attributed to the member.
    R30,
    /// A node's suspect state (possible data loss) is cleared at its first acknowledgement.
    R43,
    /// A peer that may have lost data (a suspect peer) keeps its previous match index.
    R44,
    /// A node applies entries that are committed but not yet durable on it.
    R46,
    /// A persisted suspect state (possible data loss) is ignored at startup.
    R51,
    /// A leader still relies on what a peer acknowledged before its restart.
    R53,
    /// A follower silently ignores a conflict between its committed entries and the leader's log.
    R54,
    /// Log compaction does not wait for a member that is slow to install a snapshot.
    R55,
}

impl Bug {
    /// All injectable bugs, in numerical order.
    pub const ALL: [Bug; 22] = [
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
    ];
}
