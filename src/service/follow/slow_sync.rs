//! The slow sync loop, for data that has no notifications and takes many requests to read: implicit namespaces, gray
//! versions, attributes of read-only copies, prompts and skills.

use std::collections::HashSet;
use std::time::Duration;

use tokio::time::sleep;

use super::error::{Result, isolate_failure};
use super::follower::Follower;
use super::gray_versions::LocalGrayVersion;
use super::pool::Pool;
use super::sync_state::FailureCategory;
use engine::clock;

/// Minimum delay between two passes.
const PAUSE: Duration = Duration::from_secs(10);
/// Maximum delay, unless a pass takes longer.
const PAUSE_MAX: Duration = Duration::from_mins(1);
/// Within these bounds, the delay is this multiple of the duration of the previous pass.
const PAUSE_FACTOR: u32 = 9;

impl Follower {
    /// Runs the slow sync until the future is dropped.
    pub(super) async fn run_slow_sync(&self) {
        let (mut pool, mut equal_variants) = (Pool::default(), HashSet::new());
        loop {
            let began = clock::now();
            let pause = match self.slow_sync_pass(&mut pool, &mut equal_variants).await {
                Ok(()) => (began.elapsed() * PAUSE_FACTOR)
                    .clamp(PAUSE, PAUSE_MAX)
                    .max(began.elapsed()),
                Err(error) => {
                    // The other loops report an unresponsive registry.
                    tracing::debug!(%error, "failed to compare gray versions, prompts and skills; will retry");
                    pool.handle_error(&error);
                    PAUSE
                }
            };
            sleep(pause).await;
        }
    }

    async fn slow_sync_pass(
        &self,
        pool: &mut Pool,
        equal_variants: &mut HashSet<LocalGrayVersion>,
    ) -> Result<()> {
        pool.connect(&self.task).await?;
        let (product, client) = (pool.product, pool.first()?);
        self.verify_claim(client).await?;
        self.namespaces(client).await?;
        self.find_implicit_namespaces(client).await?;
        if let Err(error) = isolate_failure(self.compare_gray_versions(client, equal_variants).await)? {
            let failure = format!("gray versions of configs: {error}");
            self.memory()
                .set_failures(FailureCategory::Variants, vec![failure]);
        }
        if self.task.is_read_only {
            self.copy_attributes(client).await?;
        }
        self.compare_all_resources(client, product).await
    }
}
