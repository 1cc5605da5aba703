//! Sends heartbeats for the instances that were synced to the remote registry.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep_until;

use super::error::{Result, isolate_item_failure};
use super::pool::RemoteClientPool;
use super::progress::SyncLoopKind;
use super::services::to_full_instance;
use super::worker::SyncWorker;
use client::{Client, Product};
use domain::follow::{Registered, without_heartbeat_settings};
use domain::model::{Endpoint, ServiceKey};
use engine::clock;

/// Heartbeat interval, the same as in the SDKs. After 15 s without a heartbeat, a mirrored instance is marked
/// unhealthy.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// Number of heartbeats that one connection sends per heartbeat interval. Sending that many over a network takes one or
/// two seconds.
const HEARTBEATS_PER_CONNECTION: usize = 100;
/// Maximum number of connections for heartbeats.
const WORKERS_MAX: usize = 64;

impl SyncWorker {
    /// Sends heartbeats for all instances that were synced to the remote registry, starting immediately because they
    /// may be about to expire.
    pub(super) async fn run_heartbeats(&self) {
        let mut pool = RemoteClientPool::default();
        loop {
            let mut next = clock::now() + HEARTBEAT_INTERVAL;
            if let Err(error) = self.send_all_heartbeats(&mut pool).await {
                self.record_failure(SyncLoopKind::Heartbeats, &error);
                pool.handle_error(&error);
                next = next.min(clock::now() + error.backoff());
            }
            sleep_until(next).await;
        }
    }

    async fn send_all_heartbeats(&self, pool: &mut RemoteClientPool) -> Result<()> {
        // Let the mirrored instances expire once another cluster has taken over the registry sync.
        let is_displaced = !self.lock_report().displaced_by.is_empty();
        let copies: Vec<_> = self.lock_sync_state().instances_synced_to_remote().collect();
        let Some((first, others)) = copies.split_at_checked(1).filter(|_| !is_displaced) else {
            self.lock_progress().clear_error(SyncLoopKind::Heartbeats);
            return Ok(());
        };
        pool.connect(&self.task).await?;
        // The first heartbeat renews the login to the remote registry if it has expired.
        let product = pool.product;
        self.send_heartbeat_batch(pool.primary_client()?, product, first)
            .await?;
        let workers = others.len().div_ceil(HEARTBEATS_PER_CONNECTION).min(WORKERS_MAX);
        let mut sent = Vec::new();
        for (client, part) in pool.distribute_work(others, workers) {
            sent.push(self.send_heartbeat_batch(client, product, part));
        }
        join_all(sent).await.into_iter().collect::<Result<()>>()?;
        self.record_progress(SyncLoopKind::Heartbeats);
        Ok(())
    }

    async fn send_heartbeat_batch(
        &self,
        client: &mut Client,
        product: Product,
        copies: &[(ServiceKey, Endpoint)],
    ) -> Result<()> {
        for (service, endpoint) in copies {
            if let Err(error) =
                isolate_item_failure(self.send_heartbeat(client, product, service, endpoint).await)?
            {
                let failure = format!("{endpoint}: {error}");
                self.lock_sync_state().set_service_failure(service, Some(failure));
            }
        }
        Ok(())
    }

    async fn send_heartbeat(
        &self,
        client: &mut Client,
        product: Product,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Result<()> {
        let _beating = self.locks.heartbeats.read().await;
        let known = {
            let memory = self.lock_sync_state();
            let copy = memory
                .services
                .get(service)
                .and_then(|it| it.mirrored_instance(endpoint));
            // The mirrored instance may have been removed since this round began.
            let Some(copy) = copy else { return Ok(()) };
            copy.cloned()
        };
        let discovery = &self.services.registry.discovery;
        let seen = discovery.with_registry(|registry, _| registry.instance(service, endpoint));
        // A mirrored instance must be removed when its source instance is gone, even while the registry sync
        // is paused.
        let Some(seen) = seen.filter(|seen| !seen.is_copy) else {
            return Ok(());
        };
        let content = Registered {
            instance: known.map_or_else(
                || without_heartbeat_settings(&seen.instance),
                |known| known.instance,
            ),
            healthy: seen.healthy,
        };
        let id = service.namespace_id();
        let mut copy = to_full_instance(service, endpoint, &content);
        self.add_sync_marker(&mut copy);
        // Send no heartbeat for an unhealthy mirrored instance: it would become healthy again.
        if !(content.healthy && client.send_heartbeat(id.as_public_str(), &copy, product).await?) {
            client.register_instance(id.as_public_str(), &copy).await?;
        }
        Ok(())
    }
}
