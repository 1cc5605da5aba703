//! When complete lists of the other registry are read again. They are read beside everything else, so that no change waits
//! for them.

use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

use domain::follow::pause;

/// Shortest and longest pause between complete lists while notifications tell of all changes in between. Listing takes a
/// hundredth of the time, or at most a tenth if the lists are very long.
const NOTIFIED_PAUSE_MIN: Duration = Duration::from_secs(5);
const NOTIFIED_PAUSE_MAX: Duration = Duration::from_secs(60);
/// Time after which removals need another list.
pub(super) const LISTED_AGAIN: Duration = Duration::from_secs(30);

/// The pauses between complete lists without notifications.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pauses {
    /// A pause is this many times as long as the last list took.
    pub(super) factor: u32,
    /// Longest pause.
    pub(super) max: Duration,
}

/// The plan for complete lists of one kind.
#[derive(Debug, Default)]
pub(super) struct Relisting {
    wanted: Notify,
}

impl Relisting {
    /// Asks for a list as soon as possible.
    pub(super) fn want(&self) {
        self.wanted.notify_one();
    }

    /// Waits until the next list must be read. The last one took this time.
    pub(super) async fn rest(&self, took: Duration, pauses: Pauses, is_notified: bool) {
        let pause = match is_notified {
            true => (took * 99)
                .clamp(NOTIFIED_PAUSE_MIN, NOTIFIED_PAUSE_MAX)
                .max(took * 9),
            false => pause(took, Duration::ZERO, pauses.factor, pauses.max),
        };
        let wanted = async {
            // Lists never take more than half of the time.
            sleep(took.min(pause)).await;
            self.wanted.notified().await;
        };
        tokio::select! {
            () = sleep(pause) => {}
            () = wanted => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn lists_are_rare_while_there_are_notifications() {
        let relisting = Relisting::default();
        let rested = async |took: u64, is_notified| {
            let began = Instant::now();
            relisting
                .rest(
                    Duration::from_millis(took),
                    Pauses {
                        factor: 9,
                        max: Duration::from_secs(30),
                    },
                    is_notified,
                )
                .await;
            began.elapsed().as_millis()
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
        relisting.want();
        assert_eq!(
            (rested(2_000, true).await, rested(2_000, true).await),
            (2_000, 60_000)
        );
    }
}
