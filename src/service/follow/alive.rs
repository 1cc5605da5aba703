//! Sends heartbeats for the instance copies in the remote registry.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep_until;

use super::error::{Result, of_one};
use super::follower::Follower;
use super::pool::Pool;
use super::progress::Part;
use super::services::full;
use client::{Client, Product};
use domain::follow::{Registered, without_beat_times};
use domain::model::{Endpoint, ServiceKey};
use engine::clock;

/// Heartbeat interval, the same as in the SDKs. After 15 s without a heartbeat, a copy is marked unhealthy.
const BEAT_EVERY: Duration = Duration::from_secs(5);
/// Number of heartbeats that one connection sends per round. Over a network, this takes a second or two.
const BEATS_MAX: usize = 100;
/// Maximum number of connections for heartbeats.
const WORKERS_MAX: usize = 64;

impl Follower {
    /// Sends heartbeats for all remote copies, starting immediately because they may be about to expire.
    pub(super) async fn keep_alive(&self) {
        let mut pool = Pool::default();
        loop {
            let mut next = clock::now() + BEAT_EVERY;
            if let Err(error) = self.beat_all(&mut pool).await {
                self.failed(Part::Beats, &error);
                pool.after(&error);
                next = next.min(clock::now() + error.pause());
            }
            sleep_until(next).await;
        }
    }

    async fn beat_all(&self, pool: &mut Pool) -> Result<()> {
        // Let the copies expire once another cluster has taken over the sync.
        let is_displaced = !self.report().displaced_by.is_empty();
        let copies: Vec<_> = self.memory().copies_there().collect();
        let Some((first, others)) = copies.split_at_checked(1).filter(|_| !is_displaced) else {
            self.progress().forget(Part::Beats);
            return Ok(());
        };
        pool.connect(&self.task).await?;
        // The first heartbeat renews the login if it has expired.
        let product = pool.product;
        self.beat_some(pool.first()?, product, first).await?;
        let (workers, mut sent) = (others.len().div_ceil(BEATS_MAX).min(WORKERS_MAX), Vec::new());
        for (client, part) in pool.share(others, workers) {
            sent.push(self.beat_some(client, product, part));
        }
        join_all(sent).await.into_iter().collect::<Result<()>>()?;
        self.got_on(Part::Beats);
        Ok(())
    }

    async fn beat_some(
        &self,
        client: &mut Client,
        product: Product,
        copies: &[(ServiceKey, Endpoint)],
    ) -> Result<()> {
        for (service, endpoint) in copies {
            if let Err(error) = of_one(self.beat(client, product, service, endpoint).await)? {
                let failure = format!("{endpoint}: {error}");
                self.memory().set_service_failure(service, Some(failure));
            }
        }
        Ok(())
    }

    async fn beat(
        &self,
        client: &mut Client,
        product: Product,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Result<()> {
        let _beating = self.beating.read().await;
        let known = {
            let memory = self.memory();
            let copy = memory
                .services
                .get(service)
                .and_then(|it| it.copy_there(endpoint));
            // The copy may have been removed since this round began.
            let Some(copy) = copy else { return Ok(()) };
            copy.cloned()
        };
        let discovery = &self.parts.registry.discovery;
        let seen = discovery.with_registry(|registry, _| registry.instance(service, endpoint));
        // A copy must be removed when its original is gone, even while the sync is paused.
        let Some(seen) = seen.filter(|seen| !seen.is_copy) else {
            return Ok(());
        };
        let content = Registered {
            instance: known.map_or_else(|| without_beat_times(&seen.instance), |known| known.instance),
            healthy: seen.healthy,
        };
        let (id, mut copy) = (service.namespace_id(), full(service, endpoint, &content, true));
        self.mark(&mut copy);
        // A heartbeat would mark the copy healthy again.
        if !(content.healthy && client.beat(id.as_public_str(), &copy, product).await?) {
            client.register_instance(id.as_public_str(), &copy).await?;
        }
        Ok(())
    }
}
