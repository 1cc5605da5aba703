//! Compares the items that only an import copies, before a live migration finishes: the names of namespaces, and the
//! settings of services.

use futures_util::future::try_join_all;

use crate::follow::SyncKey;
use crate::follow::error::{Result, isolate_item_failure};
use crate::follow::items::item_sync::AllowedWrites;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::{REQUEST_CONCURRENCY, RemoteClientPool};
use client::Client;
use domain::follow::Sides;
use domain::model::ServiceKey;
use migration::difference::{Difference, Finding};
use migration::item::Item;
use migration::sync::{Comparison, RemoteRegistry};

/// The reason for an item that the remote registry has changed, and that the sync does not copy.
const CHANGED_REMOTELY_REASON: &str = "it was changed in the remote registry, and the sync does not copy that; import again with --policy overwrite";

impl SyncWorker {
    /// Finds the namespaces that were renamed or deleted in the remote registry.
    pub(super) async fn namespace_findings(&self, pool: &mut RemoteClientPool) -> Result<Vec<Finding>> {
        let mut findings = Vec::new();
        for (id, base) in self.namespace_bases().await? {
            if base.synced.is_none() {
                continue;
            }
            let key = SyncKey::Namespace(id);
            let attempt = self.sync_item(pool, &key, AllowedWrites::Nothing).await?;
            if !attempt.is_local_outdated {
                continue;
            }
            let reason = match attempt.remote {
                Some(_) => CHANGED_REMOTELY_REASON,
                None => "it was deleted in the remote registry; delete it here, or create it there again",
            };
            findings.push(Finding {
                item: key.to_string(),
                reason: reason.to_owned(),
                difference: Difference::Outdated,
            });
        }
        Ok(findings)
    }

    /// Finds the services whose settings were changed in the remote registry.
    pub(super) async fn service_findings(&self, pool: &mut RemoteClientPool) -> Result<Vec<Finding>> {
        let namespaces = self.lock_sync_state().namespaces.clone();
        let mut services = Vec::new();
        for id in namespaces {
            let listed = pool.primary_client()?.services(id.as_public_str(), "").await?;
            services.extend(
                listed
                    .iter()
                    .map(|service| ServiceKey::new(&id, &service.group, &service.name)),
            );
        }
        services.retain(ServiceKey::is_storable);

        let registry = pool.remote_registry();
        let mut requests = Vec::new();
        for (client, batch) in pool.distribute_work(&services, REQUEST_CONCURRENCY) {
            requests.push(self.compare_settings_of_batch(client, &registry, batch));
        }
        Ok(try_join_all(requests).await?.into_iter().flatten().collect())
    }

    async fn compare_settings_of_batch(
        &self,
        client: &mut Client,
        registry: &RemoteRegistry,
        services: &[ServiceKey],
    ) -> Result<Vec<Finding>> {
        let mut findings = Vec::new();
        for service in services {
            let key = SyncKey::Service(service.clone());
            let compared = self.compare_settings(client, registry, &key).await;
            let (reason, difference) = match isolate_item_failure(compared)? {
                Ok(None) => continue,
                Ok(Some((reason, difference))) => (reason.to_owned(), difference),
                Err(error) => (
                    format!("failed to compare them: {error}"),
                    Difference::Unverifiable,
                ),
            };
            findings.push(Finding {
                item: format!("settings of {key}"),
                reason,
                difference,
            });
        }
        Ok(findings)
    }

    async fn compare_settings(
        &self,
        client: &mut Client,
        registry: &RemoteRegistry,
        key: &SyncKey,
    ) -> Result<Option<(&'static str, Difference)>> {
        let bases = self.bases.load_one(key).await?;
        let remote = registry.read(client, key).await.known()?;
        let Some(Item::Service(mut settings)) = remote.map(|snapshot| snapshot.item) else {
            // Nacos also forgets the settings of a service that has had no instance for a while.
            let reason = "the remote registry no longer has the imported settings; check whether they are still needed";
            return Ok(bases
                .own
                .synced
                .is_some()
                .then_some((reason, Difference::Unverifiable)));
        };

        let (local, _) = self.dependencies.comparable_service(&mut settings)?;
        let remote = Some(Item::Service(settings).into());
        let rules = self.merge_rules(key, &bases);
        let comparison = Comparison::new(key.clone(), Sides { local, remote }, &bases, rules);
        let is_outdated = comparison.decision.is_local_outdated();
        Ok(is_outdated.then_some((CHANGED_REMOTELY_REASON, Difference::Outdated)))
    }
}
