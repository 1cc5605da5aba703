//! Raft settings: timeouts in ticks, and size and count limits.

use crate::error::ConfigError;

/// Settings of the Raft core. The caller determines the length of a tick.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// Ticks between two heartbeats of a leader. Default 5 (with ticks of 20 ms: 100 ms).
    pub heartbeat_ticks: u32,
    /// Minimum election timeout. Each timeout is chosen at random from `election_ticks..2 * election_ticks`. A leader
    /// steps down if it has not heard from a quorum for this long, and a follower rejects other candidates for this
    /// long after hearing from a leader. Default 25 (500 ms).
    pub election_ticks: u32,
    /// Maximum size of an entry's payload. Default 12 MiB.
    pub entry_bytes_max: usize,
    /// Maximum size of the entries in one AppendEntries request, measured by [`crate::Entry::size_bytes`]. A single
    /// larger entry is sent alone. Default 1 MiB.
    pub append_bytes_max: usize,
    /// Maximum number of in-flight AppendEntries requests per member. Default 256.
    pub inflight_count_max: usize,
    /// Maximum total size of the in-flight AppendEntries requests per member. Default 32 MiB.
    pub inflight_bytes_max: usize,
    /// Maximum total size of a leader's uncommitted entries. Proposals beyond this limit are rejected. Default 64 MiB.
    pub uncommitted_bytes_max: usize,
    /// Maximum total size of the entries passed to the state machine but not yet confirmed as applied. Additional
    /// entries wait. Default 32 MiB.
    pub unapplied_bytes_max: usize,
    /// Maximum size of applied and durable entries kept in memory for followers. A node without followers keeps none.
    /// Default 16 MiB.
    pub cache_bytes_max: usize,
    /// Total size of the applied entries that a log compaction retains for slow followers. Default 64 MiB.
    pub retained_bytes_max: usize,
    /// Maximum size of a snapshot chunk. Default 1 MiB.
    pub chunk_bytes_max: usize,
    /// Maximum number of in-flight snapshot chunks per member. Default 4.
    pub chunk_inflight_max: usize,
    /// Maximum number of reads waiting for a read index. Additional ones are rejected. Default 65,536.
    pub readers_max: usize,
    /// The safety check to disable, to prove that tests detect the resulting bug.
    #[cfg(feature = "seeded-bugs")]
    pub bug: Option<crate::RaftBug>,
}

impl Default for Config {
    fn default() -> Config {
        const MIB: usize = 1 << 20;
        Config {
            heartbeat_ticks: 5,
            election_ticks: 25,
            entry_bytes_max: 12 * MIB,
            append_bytes_max: MIB,
            inflight_count_max: 256,
            inflight_bytes_max: 32 * MIB,
            uncommitted_bytes_max: 64 * MIB,
            unapplied_bytes_max: 32 * MIB,
            cache_bytes_max: 16 * MIB,
            retained_bytes_max: 64 * MIB,
            chunk_bytes_max: MIB,
            chunk_inflight_max: 4,
            readers_max: 65_536,
            #[cfg(feature = "seeded-bugs")]
            bug: None,
        }
    }
}

/// Upper limit for timeouts in ticks, so that sums of ticks cannot overflow. No practical timeout is that long.
const TIMEOUT_TICKS_MAX: u32 = 1 << 20;

impl Config {
    /// Validates the settings.
    ///
    /// # Errors
    /// A setting is invalid: for example, a byte limit is smaller than twice the maximum entry size, so a large entry
    /// might never be sent.
    pub fn validate(&self) -> Result<(), ConfigError> {
        let is_out_of_range = self.heartbeat_ticks == 0 || self.election_ticks > TIMEOUT_TICKS_MAX;
        if is_out_of_range || self.election_ticks / 2 < self.heartbeat_ticks {
            return Err(ConfigError::Ticks);
        }
        let minimum = 2 * (self.entry_bytes_max + crate::Entry::OVERHEAD_BYTES);
        let windows = [
            ("inflight_bytes_max", self.inflight_bytes_max),
            ("uncommitted_bytes_max", self.uncommitted_bytes_max),
            ("unapplied_bytes_max", self.unapplied_bytes_max),
        ];
        for (name, bytes) in windows {
            if bytes < minimum {
                return Err(ConfigError::LimitTooSmall { name, minimum });
            }
        }
        Ok(())
    }
}
