//! Bugs that are deliberately injected into the components around the core. Bugs of the core itself are in `raft::Bug`,
//! behind the feature `seeded-bugs`. The simulator can only be trusted if it detects each of them.

/// A one-line bug in the simulated storage, state machine or runtime.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SimBug {
    /// R1, R2: messages that must wait for a write are sent as soon as the write is submitted.
    SendsBeforeSync,
    /// R15: the log is reset to a snapshot whose file is not on the disk yet.
    ResetBeforeSnapshot,
    /// R16: the applied index is not written atomically with the effects of the applied entries.
    AppliedIndexApart,
    /// R17: a repeated operation is applied again.
    NoDedup,
    /// R30: a wiped node keeps its previous incarnation.
    WipeKeepsIncarnation,
    /// R43: the suspect state (possible data loss) ends when the log reaches the recorded fsync position again.
    SuspicionEndsAtMark,
    /// R44: the recorded fsync position is not lowered before a truncation below it.
    MarkNotLowered,
    /// R48: deduplication treats all counters below the highest one as already applied.
    DedupByHighest,
    /// R48: after a restart, counters are reset but the old session is reused.
    SessionReused,
    /// R50: a bootstrap node with an empty disk creates a second cluster next to the running one.
    FoundsTwice,
    /// R51: the suspect state (possible data loss) does not survive a restart.
    SuspicionForgotten,
    /// R52: data in the page cache is treated as durable after a failed sync.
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
