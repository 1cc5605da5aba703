//! Tracks the progress of the registry sync loops, and reports it to all nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::worker::SyncWorker;
use crate::follow::error::{Result, SyncError};
use crate::follow::{SyncEdit, SyncReport};
use domain::follow::SyncKey;
use domain::follow::report::REPORTED_NAMES_MAX;
use engine::clock;
use rnacos_service::base::caller::Caller;
use rnacos_service::base::failure_log::FailureLog;

/// Time without progress after which a registry sync loop counts as stalled.
const STALL_THRESHOLD: Duration = Duration::from_secs(5);
/// Interval at which registry sync progress is reported.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// Shorter progress report interval, used before the first comparison of the registries has finished, and
/// when a problem appears or clears.
const URGENT_REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Identifies a sync loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::follow) enum SyncLoopKind {
    Instances,
    Persistent,
    Configs,
    Heartbeats,
    Finish,
}

/// Progress of the registry sync loops.
#[derive(Debug, Default)]
pub(in crate::follow) struct SyncProgress {
    /// When each sync loop last made progress. The first listing may take long, so a loop has no entry until
    /// it is complete.
    last_progress: BTreeMap<SyncLoopKind, Instant>,
    errors: BTreeMap<SyncLoopKind, SyncError>,
}

impl SyncProgress {
    /// Clears the error of an idle sync loop.
    pub(in crate::follow) fn clear_error(&mut self, loop_kind: SyncLoopKind) {
        self.errors.remove(&loop_kind);
    }
}

impl SyncWorker {
    /// Records that the remote registry has responded, and that a sync loop has completed its pending work.
    pub(in crate::follow) fn record_progress(&self, loop_kind: SyncLoopKind) {
        self.lock_report().heard_ms = clock::wall_ms();
        let mut progress = self.lock_progress();
        if matches!(loop_kind, SyncLoopKind::Instances | SyncLoopKind::Configs) {
            progress.last_progress.insert(loop_kind, clock::now());
        }
        if progress.errors.remove(&loop_kind).is_some() && progress.errors.is_empty() {
            tracing::info!(url = %self.task.redacted_url(), "sync with the remote registry has recovered");
        }
    }

    /// Records why a sync loop currently cannot continue.
    pub(in crate::follow) fn record_failure(&self, loop_kind: SyncLoopKind, error: &SyncError) {
        let mut progress = self.lock_progress();
        if matches!(loop_kind, SyncLoopKind::Instances | SyncLoopKind::Configs) {
            progress.last_progress.entry(loop_kind).or_insert_with(clock::now);
        }
        if !progress.errors.values().any(|known| known == error) {
            tracing::warn!(url = %self.task.redacted_url(), "failed to sync with the remote registry: {error}");
        }
        progress.errors.insert(loop_kind, error.clone());
    }

    /// Periodically reports the registry sync progress to all nodes.
    pub(in crate::follow) async fn report_periodically(&self) {
        let failures = FailureLog::new("storing the registry sync progress");
        let mut stored: Option<(SyncReport, Instant)> = None;
        loop {
            let reporting = self.locks.reporting.lock().await;
            let report = self.current_report();
            let is_up_to_date = |(previous, stored_at): &(SyncReport, Instant)| {
                stored_at.elapsed() < REPORT_INTERVAL
                    && previous.lag_ms(0).is_some()
                    && previous.has_same_problems(&report)
            };
            if !stored.as_ref().is_some_and(is_up_to_date) {
                if report.standstill_ms > 0
                    && stored
                        .as_ref()
                        .is_some_and(|(previous, _)| previous.standstill_ms == 0)
                {
                    tracing::warn!(url = %self.task.redacted_url(), "sync with the remote registry has stalled");
                }
                if failures.record_result(self.store_report(&report).await).is_some() {
                    stored = Some((report, clock::now()));
                }
            }
            drop(reporting);
            sleep(URGENT_REPORT_INTERVAL).await;
        }
    }

    /// Builds an up-to-date sync progress report.
    pub(in crate::follow) fn current_report(&self) -> SyncReport {
        let mut report = self.lock_report().clone();
        {
            let sync_state = self.lock_sync_state();
            report.copies_there = sync_state.remote_mirrors().count() as u64;
            report.failures = sync_state.failures(REPORTED_NAMES_MAX);
            let held = sync_state
                .mirror_removal_guard
                .pending_removals()
                .take(REPORTED_NAMES_MAX);
            report.held_mirrors = held
                .map(|(service, endpoint)| SyncKey::Copy(service.clone(), endpoint.clone()).to_string())
                .collect();
        }
        let progress = self.lock_progress();
        let needs_operator =
            |error: &&SyncError| matches!(error, SyncError::Denied(_) | SyncError::NeedsOperator(_));
        let permanent_error = progress.errors.values().find(needs_operator);
        report.needs_operator = permanent_error.is_some();
        let error = permanent_error.or(progress.errors.values().next());
        report.error = error.map(ToString::to_string).unwrap_or_default();
        let longest = progress.last_progress.values().map(Instant::elapsed).max();
        let standstill = longest
            .filter(|time| *time >= STALL_THRESHOLD)
            .unwrap_or_default();
        report.standstill_ms = u64::try_from(standstill.as_millis()).unwrap_or(u64::MAX);
        report
    }

    pub(in crate::follow) async fn store_report(&self, report: &SyncReport) -> Result<()> {
        let edit = SyncEdit::Report(report.to_stored().into());
        Ok(self
            .dependencies
            .follow
            .apply_sync_edit(edit, &Caller::registry_sync())
            .await?)
    }
}
