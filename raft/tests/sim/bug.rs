//! Bugs that are deliberately injected into the components around the core. Bugs of the core itself are in `raft::Bug`,
//! behind the feature `seeded-bugs`. The simulator can only be trusted if it detects each of them.

/// A one-line bug in the simulated storage, state machine or runtime.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SimBug {
    /// Messages that must wait for a write are sent as soon as the write is submitted (hazards R1, R2).
    SendsBeforeSync,
    /// The log is reset to a snapshot whose file is not on the disk yet (hazard R15).
    ResetBeforeSnapshot,
    /// The applied index is not written atomically with the effects of the applied entries (hazard R16).
    AppliedIndexApart,
    /// A repeated operation is applied again (hazard R17).
    NoDedup,
    /// A wiped node keeps its previous incarnation (hazard R30).
    WipeKeepsIncarnation,
    /// The suspect state (possible data loss) ends when the log reaches the recorded fsync position again
    /// (hazard R43).
    SuspicionEndsAtMark,
    /// The recorded fsync position is not lowered before a truncation below it (hazard R44).
    MarkNotLowered,
    /// Deduplication treats all counters below the highest one as already applied (hazard R48).
    DedupByHighest,
    /// After a restart, counters are reset but the old session is reused (hazard R48).
    SessionReused,
    /// A bootstrap node with an empty disk creates a second cluster next to the running one (hazard R50).
    FoundsTwice,
    /// The suspect state (possible data loss) does not survive a restart (hazard R51).
    SuspicionForgotten,
    /// Data in the page cache is treated as durable after a failed sync (hazard R52).
    CacheTrusted,
}

impl SimBug {
    /// All variants.
    pub(crate) const ALL: [SimBug; 12] = [
        SimBug::SendsBeforeSync,
        SimBug::ResetBeforeSnapshot,
        SimBug::AppliedIndexApart,
        SimBug::NoDedup,
        SimBug::WipeKeepsIncarnation,
        SimBug::SuspicionEndsAtMark,
        SimBug::MarkNotLowered,
        SimBug::DedupByHighest,
        SimBug::SessionReused,
        SimBug::FoundsTwice,
        SimBug::SuspicionForgotten,
        SimBug::CacheTrusted,
    ];
}
