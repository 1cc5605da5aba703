//! Evaluates a chaos run: checks the operation history, and whether there was enough activity for a conclusive result.

use std::time::Duration;

use super::checker::{self, CheckResult};
use super::history::{Action, History, Operation, OperationResult};
use super::listeners::Listeners;
use super::nemesis::Nemesis;
use crate::ledger::{Ledger, WriteOutcome};
use crate::verdict::Report;

/// Minimum number of successful operations per second of the planned duration. With fewer, the run is inconclusive.
const SUCCESSES_PER_SECOND_MIN: usize = 20;

/// Activity counters that determine whether a run is conclusive. Any machine eventually reaches the required counts; on
/// a slow one the run takes longer.
#[derive(Debug, Clone, Copy)]
pub(super) struct ActivityCounts {
    successes: usize,
    compared: usize,
    acknowledged: usize,
    notifications: usize,
}

impl ActivityCounts {
    pub(super) fn new(history: &History, ledger: &Ledger, listeners: &Listeners) -> Self {
        Self {
            successes: history.success_count(),
            compared: history.cas_success_count(),
            acknowledged: ledger.count_with_outcome(WriteOutcome::Done),
            notifications: listeners.notification_count(),
        }
    }

    /// Returns true if there was enough activity for a run of this planned duration.
    pub(super) fn are_sufficient(self, duration: Duration) -> bool {
        let mut report = Report::new("enough");
        self.check_activity(duration, &mut report);
        report.exit_code() == 0
    }

    /// Marks the run as inconclusive if there was too little activity.
    pub(super) fn check_activity(self, duration: Duration, report: &mut Report) {
        let Self {
            successes,
            compared,
            acknowledged,
            notifications,
        } = self;
        let seconds = usize::try_from(duration.as_secs()).unwrap_or(usize::MAX).max(1);
        report.require_throughput(
            "successful operations",
            successes,
            SUCCESSES_PER_SECOND_MIN * seconds,
        );
        report.require_throughput("successful CAS operations", compared, 1);
        report.require_throughput("acknowledged unique-key writes", acknowledged, seconds);
        report.require_throughput("notifications", notifications, seconds);
    }
}

/// Marks the run as incomplete if a requested fault did not occur or had no effect.
pub(super) fn check_fault_coverage(
    nemesis: &Nemesis,
    history: &History,
    leader_changes: u64,
    report: &mut Report,
) {
    report.add_measurement("faults", format!("{:?}", nemesis.fault_counts()));
    report.add_measurement(
        "writes rejected for lack of disk space",
        history.disk_full_rejections(),
    );
    for group in nemesis.missing_fault_groups(history) {
        report.mark_incomplete(format!("the requested fault {group:?} was not injected"));
    }
    report.mark_incomplete_unless(nemesis.fault_counts().is_empty() || leader_changes > 0, || {
        "no fault caused a leader change".to_owned()
    });
}

/// Checks the history of every register for linearizability.
pub(super) fn check_linearizability(history: &History, report: &mut Report) {
    let operations = history.operations();
    let findings = checker::check(&operations);
    for (key, finding) in &findings {
        match finding {
            CheckResult::Linearizable => {}
            CheckResult::Violation(what) => {
                report.add_violation(format!("register {key} is not linearizable: {what}"))
            }
            CheckResult::Undecided => report.mark_incomplete(format!(
                "register {key}: too many unknown outcomes to determine linearizability"
            )),
        }
    }
    let count =
        |which: fn(&Operation) -> bool| operations.iter().filter(|operation| which(operation)).count();
    let reads = count(|operation| matches!(operation.answer, OperationResult::Value(_)));
    let writes = count(|operation| operation.answer == OperationResult::Applied);
    let compared =
        count(|o| matches!(o.action, Action::Cas { .. }) && matches!(o.answer, OperationResult::Applied));
    let unknown = count(|operation| operation.answer == OperationResult::Unknown);
    report.add_measurement("registers checked", findings.len());
    report.add_measurement(
        "operations",
        format!(
            "{} ({reads} reads, {writes} writes of which {compared} CAS, {unknown} unknown)",
            operations.len()
        ),
    );
}
