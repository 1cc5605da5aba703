//! Deregisters the copies of providers that have stopped, while the sync is paused or cannot compare their services.
//! Their long timeouts would otherwise keep them listed for minutes.
//!
//! The record of such a copy stays, so the heartbeats register it again if its provider returns.

use std::collections::BTreeSet;

use super::services::{has_sync_marker, instance_endpoint};
use crate::follow::error::{Result, isolate_item_failure};
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::RemoteClientPool;
use client::Product;
use domain::model::{Endpoint, ServiceKey};
use engine::discovery::Readiness;

/// Maximum number of copies that are deregistered between two rounds of heartbeats. The others wait for the next round.
const DEREGISTRATIONS_PER_ROUND_MAX: usize = 200;

/// The copies whose providers were not registered in this cluster in the previous round of heartbeats.
#[derive(Debug, Default)]
pub(super) struct Orphans {
    known: BTreeSet<(ServiceKey, Endpoint)>,
    /// Those in `known` that need no further request.
    deregistered: BTreeSet<(ServiceKey, Endpoint)>,
}

impl SyncWorker {
    /// Deregisters the copies that have had no provider for two rounds. A running sync removes them sooner.
    pub(super) async fn deregister_orphans(
        &self,
        pool: &mut RemoteClientPool,
        orphans: &mut Orphans,
    ) -> Result<()> {
        // After a restart, running providers need time to register again.
        if self.dependencies.registry.discovery.readiness() != Readiness::Ready {
            return Ok(());
        }

        let mut current: BTreeSet<_> = self.lock_sync_state().remote_mirrors().collect();
        current.retain(|(service, endpoint)| self.local_provider(service, endpoint).is_none());
        orphans.deregistered.retain(|copy| current.contains(copy));
        let previous = std::mem::replace(&mut orphans.known, current);

        let mut due = Vec::from_iter(previous.intersection(&orphans.known).cloned());
        due.retain(|copy| !orphans.deregistered.contains(copy));
        for (service, endpoint) in due.into_iter().take(DEREGISTRATIONS_PER_ROUND_MAX) {
            pool.connect(&self.task).await?;
            match isolate_item_failure(self.deregister_orphan(pool, &service, &endpoint).await)? {
                Ok(()) => orphans.deregistered.extend([(service, endpoint)]),
                Err(error) => self
                    .lock_sync_state()
                    .set_service_failure(&service, Some(format!("{endpoint}: {error}"))),
            }
        }
        Ok(())
    }

    async fn deregister_orphan(
        &self,
        pool: &mut RemoteClientPool,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Result<()> {
        let product = pool.product;
        // Its copies have no long timeouts, so they expire.
        if product == Product::RNacos {
            return Ok(());
        }

        let client = pool.primary_client()?;
        let id = service.namespace_id();
        let key = (id.as_public_str(), service.group(), service.name());
        let listed = client.all_service_instances(key, product).await?;
        // The provider may have moved back. A deregistration at its address would then remove its own instance.
        let copy = listed.into_iter().find(|instance| {
            instance_endpoint(instance) == *endpoint && has_sync_marker(instance, self.cluster_id())
        });
        if let Some(mut copy) = copy
            && self.local_provider(service, endpoint).is_none()
        {
            copy.metadata.clear();
            client.deregister_instance(id.as_public_str(), &copy).await?;
        }
        Ok(())
    }
}
