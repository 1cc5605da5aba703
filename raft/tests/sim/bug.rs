//! Bugs that are deliberately injected into the components around the Raft core. Bugs of the core itself are in
//! `raft::RaftBug`, behind the feature `seeded-bugs`. The simulator can only be trusted if it detects each of them.

/// A one-line bug in the simulated storage, state machine or runtime.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SimBug {
    /// Injected bug: messages that must wait for a write are sent as soon as the write is submitted.
    SendsBeforeSync,
    /// Injected bug: the log is reset to a snapshot whose file is not on the disk yet.
    ResetBeforeSnapshot,
    /// Injected bug: the applied index is not written atomically with the effects of the applied entries.
    AppliedIndexNotAtomic,
    /// Injected bug: a repeated operation is applied again.
    NoDedup,
    /// Injected bug: a wiped node keeps its previous incarnation.
    WipeKeepsIncarnation,
    /// Injected bug: the data loss flag is cleared as soon as the log reaches the recorded fsync position again.
    DataLossFlagClearedEarly,
    /// Injected bug: the recorded fsync position is not lowered before a truncation below it.
    CheckpointNotLowered,
    /// Injected bug: deduplication treats all operation sequence numbers below the highest one as already applied.
    DedupByHighest,
    /// Injected bug: after a restart, operation sequence numbers are reset but the old deduplication session is reused.
    SessionReused,
    /// Injected bug: a bootstrap node with an empty disk creates a second cluster next to the running one.
    BootstrapsTwice,
    /// Injected bug: the data loss flag does not survive a restart.
    DataLossFlagNotPersisted,
    /// Injected bug: data in the page cache is treated as durable after a failed sync.
    CacheTrusted,
}

impl SimBug {
    pub(crate) const ALL: [SimBug; 12] = [
        SimBug::SendsBeforeSync,
        SimBug::ResetBeforeSnapshot,
        SimBug::AppliedIndexNotAtomic,
        SimBug::NoDedup,
        SimBug::WipeKeepsIncarnation,
        SimBug::DataLossFlagClearedEarly,
        SimBug::CheckpointNotLowered,
        SimBug::DedupByHighest,
        SimBug::SessionReused,
        SimBug::BootstrapsTwice,
        SimBug::DataLossFlagNotPersisted,
        SimBug::CacheTrusted,
    ];
}
