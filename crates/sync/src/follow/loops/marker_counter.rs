//! Raises the counter in the marker after the sync has copied changes, in either direction. A backup of the remote
//! registry from before these changes then has a lower counter, so its restore halts the sync.

use std::time::Duration;

use tokio::time::sleep;

use super::worker::SyncWorker;
use crate::follow::error::{Result, SyncError};
use crate::follow::marker::{Marker, MarkerOwner};
use crate::follow::pool::RemoteClientPool;
use rnacos_service::base::failure_log::FailureLog;

/// Minimum delay between two writes of the marker. Each adds a row to the history of the remote registry.
const RAISE_INTERVAL: Duration = Duration::from_millis(500);

impl SyncWorker {
    /// Runs until the future is dropped. It begins with a raise, because the previous leader may have left one undone.
    pub(in crate::follow) async fn run_marker_counter(&self) {
        let failures = FailureLog::new("raising the counter in the config rnacos.follow");
        let mut pool = RemoteClientPool::default();
        loop {
            let raised = self.raise_marker_counter(&mut pool).await;
            if let Err(error) = &raised {
                pool.handle_error(error);
            }
            let pause = raised
                .as_ref()
                .map_or_else(SyncError::backoff, |()| RAISE_INTERVAL);
            let is_raised = failures.record_result(raised).is_some();

            sleep(pause).await;
            if is_raised {
                self.items_synced.notified().await;
            }
        }
    }

    async fn raise_marker_counter(&self, pool: &mut RemoteClientPool) -> Result<()> {
        let follow = &self.dependencies.follow;
        let client = pool.connect(&self.task).await?;
        // A finish waits for this lock before it deletes the marker.
        let _writing = self.locks.item_writes.read().await;

        let expected = self.lock_report().kept.marker_counter;
        let marker = Marker::read(client).await?;
        let owner = MarkerOwner::of(marker.as_ref(), &follow.node, expected);
        let Some(marker) = marker.filter(|_| owner == MarkerOwner::ThisCluster) else {
            return Err(SyncError::Transient("the sync is halted".to_owned()));
        };
        // The log index also exceeds the counters that earlier syncs have left in backups.
        let counter = marker
            .raise_counter(client, follow.state.applied_index().0)
            .await?;

        // IMPORTANT: The counter is expected only once it is stored, because a takeover writes the stored one.
        let _reporting = self.locks.reporting.lock().await;
        let mut report = self.current_report();
        report.kept.marker_counter = counter;
        self.store_report(&report).await?;
        self.lock_report().kept.marker_counter = counter;
        Ok(())
    }
}
