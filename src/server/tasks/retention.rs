//! Removes expired history and audit rows. The leader does this with Raft commands, so that every node
//! removes the same rows, and in small batches, so that writes are not delayed.
//!
//! Retention is deliberately slow, so that a wrong clock causes little data loss even on a single node. Its interval
//! uses the monotonic clock. A trim requires a wall clock that has not jumped for a whole interval, and removes at most
//! the oldest day of rows.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::server::run_blocking;
use crate::service::base::failure_log::FailureLog;
use crate::service::base::wall_clock::WallClock;
use domain::injected_bugs::{self, ServerBug};
use domain::state::{Command, Outcome, Reader, TRIM_ROWS_MAX};
use engine::clock;
use engine::consensus::Handle;
use settings::{Settings, default_audit_days};

/// Age after which history rows are removed (docs/reference/limits.md, "Names and sizes").
const HISTORY_RETENTION_MS: i64 = 30 * DAY_MS;

const DAY_MS: i64 = 86_400_000;

/// Maximum interval between checks whether expired history and audit rows must be removed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Timeout for applying one batch of history or audit row deletions.
const TRIM_TIMEOUT: Duration = Duration::from_secs(10);

/// File in the data directory that stores the `RNACOS_AUDIT_DAYS` value that this node last applied. The file is absent
/// for the default value.
const APPLIED_RETENTION_FILE: &str = "retention";

/// The background task that deletes expired config history and audit log entries.
pub(crate) struct RetentionTask {
    handle: Handle,
    reader: Arc<Reader>,
    clock: Arc<WallClock>,
    interval: Duration,
    audit_days: u32,
    applied_file: PathBuf,
}

impl RetentionTask {
    pub(crate) fn new(
        handle: Handle,
        reader: Arc<Reader>,
        clock: Arc<WallClock>,
        settings: &Settings,
    ) -> RetentionTask {
        RetentionTask {
            handle,
            reader,
            clock,
            interval: settings.storage.retention_interval,
            audit_days: settings.access.audit_days,
            applied_file: settings.storage.dir.join(APPLIED_RETENTION_FILE),
        }
    }

    /// Deletes expired history and audit rows until its task is stopped.
    pub(crate) async fn run(self) {
        let failures = FailureLog::new("removing expired history and audit rows");
        let mut last = clock::now();
        let mut is_setting_applied = false;
        loop {
            tokio::time::sleep(CHECK_INTERVAL.min(self.interval)).await;
            let may_trim =
                self.handle.status().leads() && !self.reader.table_verifier().has_corrupt_state_file();
            if may_trim
                && !is_setting_applied
                && let Some(now_ms) = self.clock.trusted_now_ms()
            {
                is_setting_applied = failures
                    .record_result(self.apply_audit_retention(now_ms).await)
                    .is_some();
            }
            // Followers also track the retention interval. Otherwise each new leader would delete rows
            // immediately.
            if last.elapsed() < self.interval {
                continue;
            }
            last = clock::now();
            if may_trim && let Some(now_ms) = self.clock.now_ms_if_stable_for(self.interval) {
                failures.record_result(self.trim_history(now_ms).await);
                failures.record_result(self.trim_audit(now_ms, 1).await);
            }
        }
    }

    /// If `RNACOS_AUDIT_DAYS` was reduced, immediately removes the audit entries outside the new retention
    /// period.
    async fn apply_audit_retention(&self, now_ms: i64) -> anyhow::Result<()> {
        let file = self.applied_file.clone();
        let days = self.audit_days;
        let before = run_blocking(move || read_retention_days(&file)).await??;
        if days < before {
            self.trim_audit(now_ms, before - days).await?;
        }
        if days != before {
            let file = self.applied_file.clone();
            run_blocking(move || storage::write_file_atomically(&file, format!("{days}\n").as_bytes()))
                .await??;
        }
        Ok(())
    }

    async fn trim_history(&self, now_ms: i64) -> anyhow::Result<()> {
        let expired_ms = now_ms - HISTORY_RETENTION_MS;
        let reader = Arc::clone(&self.reader);
        let oldest_end_ms = run_blocking(move || reader.oldest_history_day_end_ms()).await??;
        let Some(before_ms) = oldest_end_ms.filter(|end_ms| *end_ms <= expired_ms) else {
            return Ok(());
        };
        let reader = Arc::clone(&self.reader);
        let retained = if injected_bugs::is_enabled(ServerBug::ClockTrusted) {
            None
        } else {
            run_blocking(move || reader.first_unexpired_history_row(expired_ms)).await??
        };
        let rows = remove_in_batches(&self.handle, |rows_max| Command::TrimHistory {
            before_ms,
            rows_max,
            retained,
        })
        .await?;
        if rows > 0 {
            tracing::info!(rows, "removed expired config history entries");
        }
        Ok(())
    }

    /// Removes expired audit rows, covering at most `days_max` days from the oldest row.
    async fn trim_audit(&self, now_ms: i64, days_max: u32) -> anyhow::Result<()> {
        let expired_ms = now_ms - i64::from(self.audit_days) * DAY_MS;
        let reader = Arc::clone(&self.reader);
        let oldest_ms = run_blocking(move || reader.oldest_audit_time_ms()).await??;
        let Some(oldest_ms) = oldest_ms.filter(|oldest_ms| *oldest_ms < expired_ms) else {
            return Ok(());
        };
        let before_ms = expired_ms.min(oldest_ms.saturating_add(i64::from(days_max) * DAY_MS));
        let rows = remove_in_batches(&self.handle, |rows_max| Command::TrimAudit {
            before_ms,
            rows_max,
        })
        .await?;
        tracing::info!(rows, "removed expired audit log entries");
        Ok(())
    }
}

/// Reads the number of retention days from a file. A missing or corrupt file counts as the default.
fn read_retention_days(file: &Path) -> Result<u32, storage::StorageError> {
    let text = storage::read_whole_file(file)?.and_then(|bytes| String::from_utf8(bytes).ok());
    Ok(text
        .and_then(|text| text.trim().parse().ok())
        .unwrap_or_else(default_audit_days))
}

/// `portion` builds the command for one batch of rows. Returns the number removed.
async fn remove_in_batches(handle: &Handle, portion: impl Fn(u32) -> Command) -> anyhow::Result<u64> {
    let mut removed = 0;
    loop {
        let outcome = handle
            .propose(portion(TRIM_ROWS_MAX), clock::now() + TRIM_TIMEOUT)
            .await?;
        let Outcome::HistoryTrimmed { rows, more } = outcome else {
            anyhow::bail!("unexpected state machine outcome: {outcome:?}");
        };
        removed += u64::from(rows);
        if !more {
            return Ok(removed);
        }
    }
}
