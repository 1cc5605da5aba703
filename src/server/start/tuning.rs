//! Internal limits that operators have no reason to change.

/// Internal limits of a server. They are not settings, because the tests and measurements of the server assume the
/// default values. Tests use small values, so that situations which normally need gigabytes occur within a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tuning {
    /// Timing and limits of the raft core.
    pub raft: raft::Config,
    /// Highest feature level supported by this server. Tests of rolling upgrades use other values to simulate other
    /// versions. Default: [`domain::state::FEATURE_LEVEL_MAX`].
    pub feature_level: u32,
    /// Number of applied bytes after which the state is synced and the log is compacted. Default 16 MiB.
    pub compact_every_bytes: usize,
}

impl Default for Tuning {
    fn default() -> Tuning {
        Tuning {
            raft: raft::Config::default(),
            feature_level: domain::state::FEATURE_LEVEL_MAX,
            compact_every_bytes: 16 << 20,
        }
    }
}
