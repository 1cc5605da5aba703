//! Sends heartbeats for the instances that were synced to the remote registry.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep_until;

use super::orphans::Orphans;
use super::services::to_full_instance;
use super::timeouts::add_timeouts;
use crate::follow::error::{Result, isolate_item_failure};
use crate::follow::loops::progress::SyncLoopKind;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::RemoteClientPool;
use client::{Client, Product};
use domain::follow::{Registered, without_heartbeat_settings};
use domain::model::{Endpoint, ServiceKey};
use domain::naming::InstanceView;
use engine::clock;

/// Heartbeat interval, the same as in the SDKs. A mirrored instance without long timeouts is marked unhealthy after 15 s
/// without a heartbeat.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// Number of heartbeats that one connection sends per heartbeat interval. Sending that many over a network takes one or
/// two seconds.
const HEARTBEATS_PER_CONNECTION: usize = 100;
/// Maximum number of connections for heartbeats.
const HEARTBEAT_CONNECTIONS_MAX: usize = 64;

impl SyncWorker {
    /// Sends heartbeats for all instances that were synced to the remote registry, starting immediately because they
    /// may be about to expire.
    pub(in crate::follow) async fn run_heartbeats(&self) {
        let mut pool = RemoteClientPool::default();
        let mut orphans = Orphans::default();
        loop {
            let mut next_round = clock::now() + HEARTBEAT_INTERVAL;
            let round = async {
                self.send_all_heartbeats(&mut pool).await?;
                self.deregister_orphans(&mut pool, &mut orphans).await
            };
            if let Err(error) = round.await {
                self.record_failure(SyncLoopKind::Heartbeats, &error);
                pool.handle_error(&error);
                next_round = next_round.min(clock::now() + error.backoff());
            }
            sleep_until(next_round).await;
        }
    }

    async fn send_all_heartbeats(&self, pool: &mut RemoteClientPool) -> Result<()> {
        // Let the mirrored instances expire once another cluster has taken over the registry sync.
        let is_taken_over = !self.lock_report().displaced_by.is_empty();
        let mirrors: Vec<_> = self.lock_sync_state().remote_mirrors().collect();
        let Some((first, others)) = mirrors.split_at_checked(1).filter(|_| !is_taken_over) else {
            self.lock_progress().clear_error(SyncLoopKind::Heartbeats);
            return Ok(());
        };
        pool.connect(&self.task).await?;
        // The first heartbeat renews the login to the remote registry if it has expired.
        let product = pool.product;
        self.send_heartbeat_batch(pool.primary_client()?, product, first)
            .await?;
        let connection_count = others
            .len()
            .div_ceil(HEARTBEATS_PER_CONNECTION)
            .min(HEARTBEAT_CONNECTIONS_MAX);
        let mut requests = Vec::new();
        for (client, batch) in pool.distribute_work(others, connection_count) {
            requests.push(self.send_heartbeat_batch(client, product, batch));
        }
        join_all(requests).await.into_iter().collect::<Result<()>>()?;
        self.record_progress(SyncLoopKind::Heartbeats);
        Ok(())
    }

    async fn send_heartbeat_batch(
        &self,
        client: &mut Client,
        product: Product,
        mirrors: &[(ServiceKey, Endpoint)],
    ) -> Result<()> {
        for (service, endpoint) in mirrors {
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
        let _heartbeat_guard = self.locks.heartbeats.read().await;
        let mirror_settings = {
            let sync_state = self.lock_sync_state();
            let mirror = sync_state
                .services
                .get(service)
                .and_then(|service_state| service_state.mirrored_instance(endpoint));
            // The mirrored instance may have been removed since this round began.
            let Some(mirror) = mirror else { return Ok(()) };
            mirror.cloned()
        };
        let Some(local) = self.local_provider(service, endpoint) else {
            return Ok(());
        };
        let registered = Registered {
            instance: mirror_settings.map_or_else(
                || without_heartbeat_settings(&local.instance),
                |mirror_settings| mirror_settings.instance,
            ),
            healthy: local.healthy,
        };
        let id = service.namespace_id();
        let mut mirror = to_full_instance(service, endpoint, &registered);
        self.add_sync_marker(&mut mirror);
        add_timeouts(&mut mirror, product);
        // Send no heartbeat for an unhealthy mirrored instance: it would become healthy again.
        if !(registered.healthy
            && client
                .send_heartbeat(id.as_public_str(), &mirror, product)
                .await?)
        {
            client.register_copy(id.as_public_str(), &mirror, product).await?;
        }
        Ok(())
    }

    /// The instance that an application has registered in this cluster.
    pub(super) fn local_provider(&self, service: &ServiceKey, endpoint: &Endpoint) -> Option<InstanceView> {
        let discovery = &self.dependencies.registry.discovery;
        let local = discovery.with_registry(|registry, _| registry.instance(service, endpoint));
        local.filter(|local| !local.is_copy)
    }
}
