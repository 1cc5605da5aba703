//! What the leader does to proposals by itself: it publishes them at their given time, and clears away old ones.
//!
//! Every node waits for the earliest given time. If two nodes believe that they lead, the state publishes once.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::Proposals;
use crate::service::caller::Caller;
use crate::service::failure_log::FailureLog;
use crate::service::wall_clock::WallClock;
use domain::proposal::{Edit, Proposal};
use domain::state::{Event, LEVEL_4};
use domain::syntax::without_quotes;
use engine::clock;
use engine::error::{Error, Result};

/// Longest wait without a look at the clock: somebody may have corrected it.
const CHECK_EVERY: Duration = Duration::from_secs(10);
/// Pause after an attempt that may succeed later, for example once there is a majority again.
const AGAIN_AFTER: Duration = Duration::from_millis(500);
/// A time that was missed by more than this is not made up for.
const LATE_MAX_MS: i64 = 3_600_000;

/// Wakes [`publish_due`] when a given time may have changed.
#[derive(Debug, Default)]
pub struct Schedules {
    changed: Notify,
}

impl Schedules {
    /// Called on the applier's thread. Never waits.
    pub fn on_change(&self, events: &[Event]) {
        let concerns =
            |event: &Event| matches!(event, Event::ProposalsChanged { .. } | Event::Reloaded { .. });
        if events.iter().any(concerns) {
            self.changed.notify_one();
        }
    }
}

/// Publishes proposals when their time has come and this node leads. Ends with the node.
pub async fn publish_due(proposals: Arc<Proposals>, wall_clock: Arc<WallClock>) {
    let reading = FailureLog::new("reading scheduled proposals that are due");
    let publishing = FailureLog::new("publishing a scheduled proposal");
    while proposals.leads_at_due_time().await {
        let state = Arc::clone(&proposals.state);
        if let Some(all) = reading.check_blocking(move || state.timed_proposals()).await {
            publishing.check(proposals.publish_all_due(all, &wall_clock).await);
        }
        if remaining(proposals.state.next_due_ms(), clock::wall_ms()) == Some(Duration::ZERO) {
            sleep(AGAIN_AFTER).await;
        }
    }
}

/// Closes proposals that have stayed outdated, and removes the texts of those that ended long ago. Ends with its task.
pub async fn clear_old(proposals: Arc<Proposals>, wall_clock: Arc<WallClock>, interval: Duration) {
    let clearing = FailureLog::new("removing old proposals");
    loop {
        sleep(interval).await;
        let may_clear =
            proposals.log.consensus().status().leads() && proposals.state.feature_level() >= LEVEL_4;
        if may_clear && let Some(now_ms) = wall_clock.stable_ms(interval) {
            clearing.check(proposals.clear_old_at(now_ms).await);
        }
    }
}

/// Time until the next proposal is published; `None`: no time is set.
fn remaining(due_ms: Option<i64>, now_ms: i64) -> Option<Duration> {
    let left_ms = due_ms?.saturating_sub(now_ms);
    Some(Duration::from_millis(u64::try_from(left_ms).unwrap_or_default()))
}

impl Proposals {
    /// Waits until a given time has come while this node leads. False: the node ends.
    async fn leads_at_due_time(&self) -> bool {
        let mut status = self.log.consensus().status_changes();
        loop {
            // A change since the look at the state is remembered, so none is missed.
            let changed = self.schedules.changed.notified();
            match remaining(self.state.next_due_ms(), clock::wall_ms()) {
                None => changed.await,
                Some(Duration::ZERO) => tokio::select! {
                    biased;
                    leading = status.wait_for(|status| status.leads()) => return leading.is_ok(),
                    // The leader has published it, or somebody has taken the time back.
                    () = changed => {}
                },
                // Either there is something new, or the time may have come.
                Some(left) => {
                    let _changed = timeout(left.min(CHECK_EVERY), changed).await;
                }
            }
        }
    }

    /// The error is that of the last proposal that must be tried again. Later times for its configs wait for it.
    async fn publish_all_due(&self, timed: Vec<Proposal>, wall_clock: &WallClock) -> Result<()> {
        let Some(now_ms) = wall_clock.trusted_ms() else {
            return Ok(());
        };
        let (mut result, mut waiting) = (Ok(()), Vec::new());
        for proposal in timed {
            let Some(due_ms) = proposal.due_ms().filter(|due_ms| *due_ms <= now_ms) else {
                break;
            };
            // After a jump of the clock, a time may only seem to be missed. Giving it up could not be undone.
            let is_in_doubt = now_ms - due_ms > LATE_MAX_MS && wall_clock.settled_ms().is_none();
            if !is_in_doubt && !proposal.changes_any_of(&waiting) {
                match self.publish_now(&proposal, now_ms - due_ms).await {
                    Ok(()) => continue,
                    Err(error) => result = Err(error),
                }
            }
            waiting.extend(proposal.configs);
        }
        result
    }

    /// Publishes a proposal, or stores in it why that is refused. After an error its time is still set.
    async fn publish_now(&self, proposal: &Proposal, late_ms: i64) -> Result<()> {
        let (id, revision) = (proposal.id, proposal.revision);
        let Err(error) = self.try_to_publish(proposal, late_ms).await else {
            tracing::info!(proposal = id, "published scheduled proposal");
            return Ok(());
        };
        // It may succeed in a moment, or has succeeded: the next check shows it.
        if error.retryable() || matches!(error, Error::Indeterminate(_)) {
            return Err(error);
        }
        // The reason reaches the audit log and webhooks, which get no contents.
        let why = without_quotes(&error.to_string()).to_owned();
        if self
            .unless_changed(Edit::Fail {
                id,
                revision,
                why: why.clone(),
            })
            .await?
        {
            tracing::warn!(proposal = id, error = why, "failed to publish scheduled proposal");
        }
        Ok(())
    }

    async fn try_to_publish(&self, proposal: &Proposal, late_ms: i64) -> Result<u64> {
        if late_ms > LATE_MAX_MS {
            let why = "the scheduled time was missed by more than an hour: publish the proposal now, or reschedule it";
            return Err(Error::Invalid(why.to_owned()));
        }
        let server = Caller::default();
        let publish = Edit::Publish {
            id: proposal.id,
            revision: proposal.revision,
            is_due: true,
            only_removes: self.check_publish(&server, proposal).await?,
        };
        self.commit(&server, publish.into()).await
    }

    async fn clear_old_at(&self, now_ms: i64) -> Result<()> {
        for edit in self.read(move |state| state.old_proposals(now_ms)).await? {
            self.unless_changed(edit).await?;
        }
        Ok(())
    }

    /// Makes a change as the server. False: somebody has changed or ended the proposal meanwhile.
    async fn unless_changed(&self, edit: Edit) -> Result<bool> {
        match self.commit(&Caller::default(), edit.into()).await {
            Err(Error::Conflict(_) | Error::NotFound(_)) => Ok(false),
            done => done.map(|_| true),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_that_is_left_is_never_negative() {
        assert_eq!(remaining(None, 5), None);
        assert_eq!(remaining(Some(7), 5), Some(Duration::from_millis(2)));
        assert_eq!(remaining(Some(5), 7), Some(Duration::ZERO));
        assert_eq!(remaining(Some(i64::MIN), 7), Some(Duration::ZERO));
    }
}
