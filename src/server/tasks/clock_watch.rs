//! Logs when the clock of this node disagrees with the cluster.

use std::sync::Arc;
use std::time::Duration;

use crate::service::base::wall_clock::{ClockStatus, WallClock};

/// Interval between clock checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Monitors the clock until its task is stopped.
pub(crate) async fn monitor_clock_skew(wall_clock: Arc<WallClock>) {
    let mut severity = 0;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let status = wall_clock.status();
        if std::mem::replace(&mut severity, status.severity()) != status.severity() {
            log_clock_status(&status);
        }
    }
}

fn log_clock_status(verdict: &ClockStatus) {
    match verdict {
        ClockStatus::Wrong(_) => tracing::warn!(
            "the clock of this node differs from a majority of the cluster by more than 60 s, so this node runs no \
             tasks scheduled by wall-clock time; check its time synchronization (NTP)"
        ),
        ClockStatus::Disputed => tracing::warn!(
            "the clocks of the members differ by more than 60 s and no majority agrees, so the leader uses its own \
             clock; check the time synchronization (NTP) of all nodes"
        ),
        ClockStatus::Confirmed | ClockStatus::Unconfirmed => {
            tracing::info!("the clock of this node is back in sync with the other members")
        }
    }
}
