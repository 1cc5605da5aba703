//! Publishes proposals at their given time.
//!
//! Every node waits for the earliest given time, and the leader publishes. Without a given time nothing runs. If two nodes
//! believe that they lead, the state publishes once.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::Proposals;
use crate::service::caller::Caller;
use crate::service::failure_log::FailureLog;
use domain::proposal::{Edit, Proposal};
use domain::state::Event;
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
pub async fn publish_due(proposals: Arc<Proposals>) {
    let reading = FailureLog::new("reading the proposals whose time has come");
    let publishing = FailureLog::new("publishing a proposal at its time");
    while proposals.leads_at_due_time().await {
        let state = Arc::clone(&proposals.state);
        if let Some(all) = reading.check_blocking(move || state.proposals()).await {
            publishing.check(proposals.publish_all_due(all).await);
        }
        if remaining(proposals.state.next_due_ms(), clock::wall_ms()) == Some(Duration::ZERO) {
            sleep(AGAIN_AFTER).await;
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

    /// The error is that of the last proposal that must be tried again.
    async fn publish_all_due(&self, all: Vec<Proposal>) -> Result<()> {
        let (now_ms, mut result) = (clock::wall_ms(), Ok(()));
        for proposal in all {
            let due_ms = proposal.schedule.as_ref().map(|schedule| schedule.time.at_ms);
            if let Some(due_ms) = due_ms.filter(|due_ms| *due_ms <= now_ms) {
                result = self.publish_now(&proposal, now_ms - due_ms).await.and(result);
            }
        }
        result
    }

    /// Publishes a proposal, or stores in it why that is refused. After an error its time is still set.
    async fn publish_now(&self, proposal: &Proposal, late_ms: i64) -> Result<()> {
        let (id, revision) = (proposal.id, proposal.revision);
        let Err(error) = self.try_to_publish(id, revision, late_ms).await else {
            tracing::info!(proposal = id, "published at its time");
            return Ok(());
        };
        // It may succeed in a moment, or has succeeded: the next check shows it.
        if error.retryable() || matches!(error, Error::Indeterminate(_)) {
            return Err(error);
        }
        let why = error.to_string();
        match self
            .edit(&Caller::default(), Edit::Fail { id, revision, why }, Vec::new())
            .await
        {
            Ok(_) => tracing::warn!(proposal = id, %error, "a proposal was not published at its time"),
            // Somebody has changed or ended the proposal meanwhile, so the error is not about its present state.
            Err(Error::Conflict(_) | Error::NotFound(_)) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    async fn try_to_publish(&self, id: u64, revision: u64, late_ms: i64) -> Result<u64> {
        if late_ms > LATE_MAX_MS {
            let why = "the time was missed by more than an hour: publish it now, or set another time";
            return Err(Error::Invalid(why.to_owned()));
        }
        let publish = Edit::Publish {
            id,
            revision,
            is_due: true,
        };
        self.edit(&Caller::default(), publish, Vec::new()).await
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
