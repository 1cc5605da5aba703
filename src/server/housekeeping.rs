//! Keeps the data folder small: every node cuts its log, and the leader has old history and audit rows removed.
//!
//! The intervals go by the wall clock, which also runs while a machine is suspended.

use std::sync::Arc;
use std::time::Duration;

use raft::Space;

use super::blocking;
use domain::state::{Command, Outcome, Reader, TRIM_ROWS_MAX};
use engine::clock;
use engine::consensus::Handle;

/// Age from which history rows are removed (nacos-protocol.md, "Limits").
const HISTORY_KEPT_MS: i64 = 30 * DAY_MS;

const DAY_MS: i64 = 86_400_000;

/// Interval at which the clock is read.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Interval of the checks for old history.
const TRIM_EVERY_MS: i64 = 600_000;

/// Time limit for a removal to be applied. After it, the next check tries again.
const TRIM_WITHIN: Duration = Duration::from_secs(10);

/// Time from the start to the first cut of the log.
const FIRST_CUT_AFTER_MS: i64 = 10_000;

/// Interval of the cuts, and the same while the volume is nearly full.
const CUT_EVERY_MS: i64 = 3_600_000;
const CUT_EVERY_WHEN_LOW_MS: i64 = 2_000;

/// Whether the interval has passed since `last_ms`, or the clock was set back. `last_ms` is then the present time.
fn has_passed(last_ms: &mut i64, interval_ms: i64) -> bool {
    let now_ms = clock::wall_ms();
    let has_passed = !(0..interval_ms).contains(&(now_ms - *last_ms));
    if has_passed {
        *last_ms = now_ms;
    }
    has_passed
}

/// Cuts the log of a node with few writes. Ends with its task.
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

/// Removes history rows older than 30 days, and audit rows older than the settings allow. This is done by logged
/// commands, so that every node removes the same rows, and in small portions, so that writes are not delayed. Ends with
/// its task.
pub(super) async fn trim_history(handle: Handle, reader: Arc<Reader>, audit_days: u32) {
    let mut last_ms = clock::wall_ms();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        if !handle.status().leads()
            || reader.verifier().is_state_damaged()
            || !has_passed(&mut last_ms, TRIM_EVERY_MS)
        {
            continue;
        }
        if let Err(error) = trim(&handle, &reader).await {
            tracing::warn!(%error, "old history could not be trimmed, it is tried again later");
        }
        if let Err(error) = trim_audit(&handle, &reader, audit_days).await {
            tracing::warn!(%error, "the audit could not be trimmed, it is tried again later");
        }
    }
}

async fn trim_audit(handle: &Handle, reader: &Arc<Reader>, days: u32) -> anyhow::Result<()> {
    let (before_ms, reader) = (clock::wall_ms() - i64::from(days) * DAY_MS, Arc::clone(reader));
    let oldest_ms = blocking(move || reader.oldest_audit_ms()).await??;
    let mut is_due = oldest_ms.is_some_and(|oldest_ms| oldest_ms < before_ms);
    while is_due {
        let rows_max = TRIM_ROWS_MAX;
        (_, is_due) = remove(handle, Command::TrimAudit { before_ms, rows_max }).await?;
    }
    Ok(())
}

async fn trim(handle: &Handle, reader: &Arc<Reader>) -> anyhow::Result<()> {
    let (before_ms, reader) = (clock::wall_ms() - HISTORY_KEPT_MS, Arc::clone(reader));
    if blocking(move || reader.history_is_due(before_ms)).await?? {
        remove_history(handle, before_ms, u64::MAX).await?;
    }
    Ok(())
}

/// Removes at most `rows_max` of the oldest history rows before this time. Returns their number.
pub(super) async fn remove_history(handle: &Handle, before_ms: i64, rows_max: u64) -> anyhow::Result<u64> {
    let (mut removed, mut has_more) = (0, true);
    while has_more && removed < rows_max {
        let rows_max = u32::try_from(rows_max - removed)
            .unwrap_or(u32::MAX)
            .min(TRIM_ROWS_MAX);
        let (rows, more) = remove(handle, Command::TrimHistory { before_ms, rows_max }).await?;
        (removed, has_more) = (removed + u64::from(rows), more);
    }
    Ok(removed)
}

/// Removes one portion. Returns the number of rows, and whether there are more.
async fn remove(handle: &Handle, command: Command) -> anyhow::Result<(u32, bool)> {
    match handle.propose(command, clock::now() + TRIM_WITHIN).await? {
        Outcome::HistoryTrimmed { rows, more } => Ok((rows, more)),
        other => anyhow::bail!("the state answered {other:?}"),
    }
}
