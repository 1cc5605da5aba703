//! Periodically compacts the log of a node with few writes.
//!
//! The intervals use the wall clock, which also advances while a machine is suspended. Compacting early loses nothing.

use std::time::Duration;

use raft::Space;

use engine::clock;
use engine::consensus::Handle;

/// Interval at which the clock is read.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Delay from startup to the first log compaction.
const FIRST_CUT_AFTER_MS: i64 = 10_000;

/// Compaction interval, normally and while the volume is nearly full.
const CUT_EVERY_MS: i64 = 3_600_000;
const CUT_EVERY_WHEN_LOW_MS: i64 = 2_000;

/// Whether the interval has passed since `last_ms`, or the clock was set back. If so, sets `last_ms` to the current
/// time.
fn has_passed(last_ms: &mut i64, interval_ms: i64) -> bool {
    let now_ms = clock::wall_ms();
    let has_passed = !(0..interval_ms).contains(&(now_ms - *last_ms));
    if has_passed {
        *last_ms = now_ms;
    }
    has_passed
}

/// Compacts the log of a node with few writes. Runs until its task is stopped.
pub(super) async fn cut_log(handle: Handle) {
    let mut last_ms = clock::wall_ms() - CUT_EVERY_MS + FIRST_CUT_AFTER_MS;
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let is_low = handle.status().space != Space::Ample;
        if has_passed(
            &mut last_ms,
            if is_low {
                CUT_EVERY_WHEN_LOW_MS
            } else {
                CUT_EVERY_MS
            },
        ) {
            handle.compact().await;
        }
    }
}
