//! Periodically compacts the log of a node with few writes.
//!
//! The intervals use the wall clock, which also advances while a machine is suspended. Compacting early loses nothing.

use std::time::Duration;

use raft::DiskSpaceLevel;

use engine::clock;
use engine::consensus::Handle;

/// Interval between checks whether a Raft log compaction is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Delay from startup to the first log compaction.
const FIRST_COMPACTION_DELAY_MS: i64 = 10_000;

/// Compaction interval, normally and while the volume is nearly full.
const COMPACTION_INTERVAL_MS: i64 = 3_600_000;
const LOW_SPACE_COMPACTION_INTERVAL_MS: i64 = 2_000;

/// Whether the interval has passed since `last_ms`, or the clock was set back. If so, sets `last_ms` to the current
/// time.
fn interval_elapsed(last_ms: &mut i64, interval_ms: i64) -> bool {
    let now_ms = clock::wall_ms();
    let has_passed = !(0..interval_ms).contains(&(now_ms - *last_ms));
    if has_passed {
        *last_ms = now_ms;
    }
    has_passed
}

/// Compacts the log of a node with few writes. Runs until its task is stopped.
pub(crate) async fn compact_periodically(handle: Handle) {
    let mut last_ms = clock::wall_ms() - COMPACTION_INTERVAL_MS + FIRST_COMPACTION_DELAY_MS;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let is_low = handle.status().space != DiskSpaceLevel::Ample;
        if interval_elapsed(
            &mut last_ms,
            if is_low {
                LOW_SPACE_COMPACTION_INTERVAL_MS
            } else {
                COMPACTION_INTERVAL_MS
            },
        ) {
            handle.compact().await;
        }
    }
}
