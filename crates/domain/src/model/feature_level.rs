//! The range of feature levels. A cluster's level determines which entries its log may contain.

/// Feature level at the first entry of every log.
pub const FEATURE_LEVEL_MIN: u32 = 1;

/// Highest feature level of the previous release. Only the state machine knows lower levels, because old logs contain
/// them: a node accepts no peer that supports less, and serves nothing until its cluster has reached this level.
pub const FEATURE_LEVEL_FLOOR: u32 = 9;

/// Highest feature level supported by this version.
pub const FEATURE_LEVEL_MAX: u32 = 10;
