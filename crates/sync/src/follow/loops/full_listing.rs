//! Schedules full listings of the remote registry. They run in the background, so that no change waits for them.

use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

use domain::follow::pause_after_comparison;

/// Minimum and maximum delay between full listings of a remote registry that sends change notifications. Listings then
/// take 1% of the time, or at most 10% if the lists are very long.
const RELIST_DELAY_WITH_WATCH_MIN: Duration = Duration::from_secs(5);
const RELIST_DELAY_WITH_WATCH_MAX: Duration = Duration::from_secs(60);
/// Delay before the next full listing of the remote registry while deletions await confirmation.
pub(in crate::follow) const REMOVAL_RELIST_DELAY: Duration = Duration::from_secs(30);

/// The delays between full listings of a remote registry that sends no change notifications.
#[derive(Clone, Copy, Debug)]
pub(in crate::follow) struct RelistDelays {
    /// The delay between full listings, as a multiple of the duration of the last listing.
    pub(in crate::follow) factor: u32,
    /// Maximum delay between full listings.
    pub(in crate::follow) max: Duration,
}

/// The schedule of full listings for one kind of resource.
#[derive(Debug, Default)]
pub(in crate::follow) struct RelistSchedule {
    requested: Notify,
}

impl RelistSchedule {
    /// Requests a full listing of the remote registry as soon as possible.
    pub(in crate::follow) fn request(&self) {
        self.requested.notify_one();
    }

    /// Waits until the next full listing of the remote registry is due. The delay grows with `listing_duration`.
    pub(in crate::follow) async fn wait_until_due(
        &self,
        listing_duration: Duration,
        delays: RelistDelays,
        has_notifications: bool,
    ) {
        let delay = if has_notifications {
            (listing_duration * 99)
                .clamp(RELIST_DELAY_WITH_WATCH_MIN, RELIST_DELAY_WITH_WATCH_MAX)
                .max(listing_duration * 9)
        } else {
            pause_after_comparison(listing_duration, Duration::ZERO, delays.factor, delays.max)
        };
        let requested = async {
            // Wait as long as the last listing took (at most the normal delay), to limit the load on the
            // remote registry.
            sleep(listing_duration.min(delay)).await;
            self.requested.notified().await;
        };
        tokio::select! {
            biased;
            () = sleep(delay) => {}
            () = requested => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn listings_are_infrequent_with_notifications() {
        let relisting = RelistSchedule::default();
        let rested = async |took: u64, has_notifications| {
            let started = Instant::now();
            relisting
                .wait_until_due(
                    Duration::from_millis(took),
                    RelistDelays {
                        factor: 9,
                        max: Duration::from_secs(30),
                    },
                    has_notifications,
                )
                .await;
            started.elapsed().as_millis()
        };
        assert_eq!(
            (
                rested(10, false).await,
                rested(2_000, false).await,
                rested(9_000, false).await
            ),
            (500, 18_000, 30_000)
        );
        assert_eq!(
            (
                rested(10, true).await,
                rested(2_000, true).await,
                rested(9_000, true).await
            ),
            (5_000, 60_000, 81_000)
        );
        relisting.request();
        assert_eq!(
            (rested(2_000, true).await, rested(2_000, true).await),
            (2_000, 60_000)
        );
    }
}
