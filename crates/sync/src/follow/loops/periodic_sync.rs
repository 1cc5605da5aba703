//! The slow sync loop, for data that has no notifications and takes many requests to read: implicit namespaces, gray
//! versions, attributes of configs, prompts and skills.

use std::time::Duration;

use tokio::time::sleep;

use super::sync_state::FailureCategory;
use super::worker::SyncWorker;
use crate::follow::SyncKey;
use crate::follow::error::Result;
use crate::follow::pool::RemoteClientPool;
use domain::model::ConfigKey;
use engine::clock;

/// Minimum delay between two passes of the low-frequency sync loop.
const PASS_DELAY_MIN: Duration = Duration::from_secs(10);
/// Maximum delay between two sync passes, unless a pass takes longer.
const PASS_DELAY_MAX: Duration = Duration::from_mins(1);
/// The delay between sync passes is this multiple of the previous pass's duration, clamped to the minimum and
/// maximum.
const PASS_DELAY_FACTOR: u32 = 9;

/// What a pass of the periodic sync leaves for the next one.
#[derive(Default)]
struct PassState {
    /// The last config whose attributes were scheduled for a comparison; `None` to begin with the first.
    last_verified: Option<SyncKey>,
    /// The configs that had remote gray versions. They are read in every pass, so that their differences stay listed.
    with_remote_gray_versions: Vec<ConfigKey>,
}

impl SyncWorker {
    /// Periodically syncs the data that has no change notifications, until the future is dropped.
    pub(in crate::follow) async fn run_periodic_sync(&self) {
        let mut pool = RemoteClientPool::default();
        let mut state = PassState::default();
        loop {
            let started = clock::now();
            let pause = match self.run_periodic_sync_pass(&mut pool, &mut state).await {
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

    async fn run_periodic_sync_pass(&self, pool: &mut RemoteClientPool, state: &mut PassState) -> Result<()> {
        self.verify_sync_ownership(pool.connect(&self.task).await?)
            .await?;
        self.sync_namespaces(pool).await?;
        self.sync_links().await?;
        self.find_implicit_namespaces(pool.primary_client()?).await?;
        if self.is_halted() {
            return Ok(());
        }

        let mut keys = Vec::new();
        if self.task.is_read_only {
            self.copy_attributes(pool.primary_client()?).await?;
        } else {
            keys = self.schedule_attribute_checks(&mut state.last_verified).await;
            keys.extend(state.with_remote_gray_versions.iter().cloned());
        }
        let gray_versions = self.compare_gray_versions(pool, &keys).await?;
        state.with_remote_gray_versions = gray_versions.remote.into_keys().collect();
        let failures = gray_versions.findings.iter().map(ToString::to_string).collect();
        self.lock_sync_state()
            .set_failures(FailureCategory::GrayVersions, failures);

        let product = pool.product;
        self.sync_ai_resources(pool.primary_client()?, product).await
    }
}
