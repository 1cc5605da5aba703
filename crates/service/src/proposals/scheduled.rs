//! The leader's background tasks for proposals: publishing them at their scheduled time, and cleaning up old ones.
//!
//! Every node waits for the earliest scheduled time. If two nodes believe that they are the leader, the state machine
//! still publishes only once.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::Proposals;
use crate::base::blocking::read_storage;
use crate::base::caller::Caller;
use crate::base::failure_log::FailureLog;
use crate::base::wall_clock::WallClock;
use domain::proposal::{Edit, Proposal};
use domain::state::Event;
use engine::clock;
use engine::error::{Error, Result};
use syntax::without_content_excerpt;

/// Maximum wait before the clock is read again, because it may have been adjusted.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Delay before retrying an attempt that may succeed later, for example once there is a quorum again.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// Maximum delay after its scheduled time at which a proposal is still published, in milliseconds.
const SCHEDULED_PUBLISH_DELAY_MAX_MS: i64 = 3_600_000;

/// Wakes [`run_scheduled_publisher`] when a scheduled time may have changed.
#[derive(Debug, Default)]
pub struct ScheduleWaker {
    changed: Notify,
}

impl ScheduleWaker {
    /// Wakes the scheduler after relevant state changes. Called on the Raft apply thread; never blocks.
    pub fn on_change(&self, events: &[Event]) {
        let affects_schedule =
            |event: &Event| matches!(event, Event::ProposalsChanged { .. } | Event::Reloaded { .. });
        if events.iter().any(affects_schedule) {
            self.changed.notify_one();
        }
    }
}

/// Publishes proposals at their scheduled time while this node is the leader. Runs until the node stops.
pub async fn run_scheduled_publisher(proposals: Arc<Proposals>, wall_clock: Arc<WallClock>) {
    let read_failures = FailureLog::new("reading scheduled proposals that are due");
    let publish_failures = FailureLog::new("publishing a scheduled proposal");
    let cancel_failures = FailureLog::new("cancelling outdated schedules");
    while proposals.wait_until_due_as_leader(&cancel_failures).await {
        let state = Arc::clone(&proposals.state);
        if let Some(scheduled) = read_failures
            .run_blocking(move || state.scheduled_proposals())
            .await
        {
            publish_failures.record_result(proposals.publish_all_due(scheduled, &wall_clock).await);
            cancel_failures.record_result(proposals.cancel_outdated_schedules("").await.map(drop));
        }
        if time_until_due(proposals.state.next_scheduled_time_ms(), clock::wall_ms()) == Some(Duration::ZERO)
        {
            sleep(RETRY_DELAY).await;
        }
    }
}

/// Closes proposals that have been out of date for a long time, and removes the contents of those that ended
/// long ago. Runs until its task is cancelled.
pub async fn run_proposal_cleanup(proposals: Arc<Proposals>, wall_clock: Arc<WallClock>, interval: Duration) {
    let cleanup_failures = FailureLog::new("removing old proposals");
    loop {
        sleep(interval).await;
        let may_clean_up = proposals.log.consensus().status().leads();
        if may_clean_up && let Some(now_ms) = wall_clock.now_ms_if_stable_for(interval) {
            cleanup_failures.record_result(proposals.clean_up_old_proposals(now_ms).await);
        }
    }
}

/// Time until the next proposal is published; `None` if none is scheduled.
fn time_until_due(due_ms: Option<i64>, now_ms: i64) -> Option<Duration> {
    let remaining_ms = due_ms?.saturating_sub(now_ms);
    Some(Duration::from_millis(
        u64::try_from(remaining_ms).unwrap_or_default(),
    ))
}

impl Proposals {
    /// Waits until a scheduled time is reached while this node is the leader, and cancels outdated schedules meanwhile.
    /// Returns false if the node is stopping.
    async fn wait_until_due_as_leader(&self, cancel_failures: &FailureLog) -> bool {
        let mut status = self.log.consensus().status_changes();
        loop {
            // `Notify` keeps a notification that was sent after the state was read, so no change is missed.
            let changed = self.schedule_waker.changed.notified();
            match time_until_due(self.state.next_scheduled_time_ms(), clock::wall_ms()) {
                None => changed.await,
                Some(Duration::ZERO) => tokio::select! {
                    biased;
                    leading = status.wait_for(|status| status.leads()) => return leading.is_ok(),
                    // The leader has published the proposal, or its schedule was cancelled.
                    () = changed => {}
                },
                // Wait until the schedule changes or the scheduled time may have been reached.
                Some(remaining) => {
                    let is_quiet = timeout(remaining.min(CLOCK_CHECK_INTERVAL), changed)
                        .await
                        .is_err();
                    if is_quiet && remaining > CLOCK_CHECK_INTERVAL && status.borrow().leads() {
                        cancel_failures.record_result(self.cancel_outdated_schedules("").await.map(drop));
                    }
                }
            }
        }
    }

    /// Publishes all proposals that are due. If some must be retried, returns the last error, and postpones later
    /// proposals for the same configs.
    async fn publish_all_due(&self, scheduled: Vec<Proposal>, wall_clock: &WallClock) -> Result<()> {
        let Some(now_ms) = wall_clock.trusted_now_ms() else {
            return Ok(());
        };
        let mut result = Ok(());
        let mut postponed_changes = Vec::new();
        for proposal in scheduled {
            let Some(due_ms) = proposal.scheduled_time_ms().filter(|due_ms| *due_ms <= now_ms) else {
                break;
            };
            // After a clock jump, a scheduled time may only appear to be missed. Cancelling the schedule
            // would be irreversible.
            let is_delay_uncertain = now_ms - due_ms > SCHEDULED_PUBLISH_DELAY_MAX_MS
                && wall_clock.now_ms_if_no_recent_jump().is_none();
            if !is_delay_uncertain && !proposal.has_common_target(&postponed_changes) {
                match self.publish_or_record_failure(&proposal, now_ms - due_ms).await {
                    Ok(()) => continue,
                    Err(error) => result = Err(error),
                }
            }
            postponed_changes.extend(proposal.configs);
        }
        result
    }

    /// Publishes a proposal, or records in the proposal why it was rejected. After an error, the proposal remains
    /// scheduled.
    async fn publish_or_record_failure(&self, proposal: &Proposal, delay_ms: i64) -> Result<()> {
        let id = proposal.id;
        let revision = proposal.revision;
        let Err(error) = self.try_to_publish(proposal, delay_ms).await else {
            tracing::info!(proposal = id, "published scheduled proposal");
            return Ok(());
        };
        // Keep the proposal scheduled: a retry may succeed, or this attempt may have been committed after all.
        if error.is_retryable() || matches!(error, Error::Indeterminate(_)) {
            return Err(error);
        }
        // The reason is sent to the audit log and webhooks, which must not receive config contents.
        let reason = without_content_excerpt(&error.to_string()).to_owned();
        if self
            .edit_unless_changed(Edit::Fail {
                id,
                revision,
                why: reason.clone(),
            })
            .await?
        {
            tracing::warn!(
                proposal = id,
                error = reason,
                "failed to publish scheduled proposal"
            );
        }
        Ok(())
    }

    async fn try_to_publish(&self, proposal: &Proposal, delay_ms: i64) -> Result<u64> {
        if delay_ms > SCHEDULED_PUBLISH_DELAY_MAX_MS {
            let reason = "the scheduled time was missed by more than an hour: publish the proposal now, or reschedule it";
            return Err(Error::Invalid(reason.to_owned()));
        }
        let server_caller = Caller::default();
        let publish = Edit::Publish {
            id: proposal.id,
            revision: proposal.revision,
            is_due: true,
            only_removes: self.check_publish(&server_caller, proposal).await?,
        };
        Ok(self.commit(&server_caller, publish.into()).await?.id)
    }

    async fn clean_up_old_proposals(&self, now_ms: i64) -> Result<()> {
        for edit in read_storage(&self.state, move |state| state.proposal_cleanup_edits(now_ms)).await? {
            self.edit_unless_changed(edit).await?;
        }
        Ok(())
    }

    /// Applies a proposal edit on behalf of the server itself. Returns false if the proposal was changed or closed in
    /// the meantime.
    pub(super) async fn edit_unless_changed(&self, edit: Edit) -> Result<bool> {
        match self.commit(&Caller::default(), edit.into()).await {
            Err(Error::Conflict(_) | Error::NotFound(_)) => Ok(false),
            result => result.map(|_| true),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remaining_time_is_never_negative() {
        assert_eq!(time_until_due(None, 5), None);
        assert_eq!(time_until_due(Some(7), 5), Some(Duration::from_millis(2)));
        assert_eq!(time_until_due(Some(5), 7), Some(Duration::ZERO));
        assert_eq!(time_until_due(Some(i64::MIN), 7), Some(Duration::ZERO));
    }
}
