//! The slow sync loop, for data that has no notifications and takes many requests to read: implicit namespaces, gray
//! versions, attributes of configs, prompts and skills.

use std::time::Duration;

use tokio::time::sleep;

use super::sync_state::FailureCategory;
use super::worker::SyncWorker;
use crate::follow::SyncKey;
use crate::follow::error::{Result, isolate_item_failure};
use crate::follow::pool::RemoteClientPool;
use engine::clock;

/// Minimum delay between two passes of the low-frequency sync loop.
const PASS_DELAY_MIN: Duration = Duration::from_secs(10);
/// Maximum delay between two sync passes, unless a pass takes longer.
const PASS_DELAY_MAX: Duration = Duration::from_mins(1);
/// The delay between sync passes is this multiple of the previous pass's duration, clamped to the minimum and
/// maximum.
const PASS_DELAY_FACTOR: u32 = 9;

impl SyncWorker {
    /// Periodically syncs the data that has no change notifications, until the future is dropped.
    pub(in crate::follow) async fn run_periodic_sync(&self) {
        let mut pool = RemoteClientPool::default();
        let mut last_verified = None;
        loop {
            let started = clock::now();
            let pause = match self.run_periodic_sync_pass(&mut pool, &mut last_verified).await {
                Ok(()) => (started.elapsed() * PASS_DELAY_FACTOR)
                    .clamp(PASS_DELAY_MIN, PASS_DELAY_MAX)
                    .max(started.elapsed()),
                Err(error) => {
                    // Log at debug level only: the other sync loops already report an unresponsive remote
                    // registry.
                    tracing::debug!(%error, "failed to compare gray versions, prompts and skills with the remote registry; will retry");
                    pool.handle_error(&error);
                    PASS_DELAY_MIN
                }
            };
            sleep(pause).await;
        }
    }

    async fn run_periodic_sync_pass(
        &self,
        pool: &mut RemoteClientPool,
        last_verified: &mut Option<SyncKey>,
    ) -> Result<()> {
        self.verify_sync_ownership(pool.connect(&self.task).await?)
            .await?;
        self.sync_namespaces(pool).await?;
        self.find_implicit_namespaces(pool.primary_client()?).await?;
        if self.is_halted() {
            return Ok(());
        }
        if let Err(error) = isolate_item_failure(self.compare_gray_versions(pool).await)? {
            let failure = format!("failed to compare gray versions: {error}");
            self.lock_sync_state()
                .set_failures(FailureCategory::GrayVersions, vec![failure]);
        }
        let product = pool.product;
        let client = pool.primary_client()?;
        if self.task.is_read_only {
            self.copy_attributes(client).await?;
        } else {
            self.schedule_attribute_checks(last_verified).await;
        }
        self.sync_ai_resources(client, product).await
    }
}
