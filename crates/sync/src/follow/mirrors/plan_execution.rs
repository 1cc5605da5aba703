//! Executes the sync plans for services: first the local changes, then the remote ones.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;

use super::instance_counts::InstanceCounts;
use super::services::{SYNC_MARKER_METADATA_KEY, mark_mirror_as_removed, to_full_instance};
use super::timeouts::add_timeouts;
use crate::follow::error::{Result, isolate_item_failure};
use crate::follow::loops::progress::SyncLoopKind;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::{REQUEST_CONCURRENCY, RemoteClientPool};
use crate::follow::{SyncEdit, SyncKey, SyncRecord};
use client::{Client, Product};
use domain::follow::report::PendingRemovals;
use domain::follow::{
    HEARTBEAT_METADATA_KEYS, Registered, RemoteWrite, SyncPlan, WriteOperation, WriteTarget,
};
use domain::model::{Endpoint, Reason, ServiceKey};
use domain::naming::LocalInstances;
use domain::state::NAMING_BATCH_MAX;
use rnacos_service::base::caller::Caller;
use rnacos_service::naming::copy_target::CopyTarget;

/// An instance synced from the remote registry that must be registered, updated or removed locally.
type LocalMirrorChange = (ServiceKey, Endpoint, Option<Registered>);
/// The last-synced record of an instance, to store or remove.
type InstanceSyncRecordChange = (ServiceKey, Endpoint, Option<SyncRecord>);

impl SyncWorker {
    /// Executes the sync plans of services and returns the pending removals.
    /// `total` is the instance count over all services.
    pub(in crate::follow) async fn execute_plans(
        &self,
        pool: &mut RemoteClientPool,
        mut plans: Vec<(ServiceKey, SyncPlan)>,

        total: InstanceCounts,
        confirmed_removals: Option<u64>,
    ) -> Result<PendingRemovals> {
        let mut records = Vec::new();
        for (service, plan) in &mut plans {
            let planned = plan.records.drain(..);
            records.extend(planned.map(|(endpoint, record)| (service.clone(), endpoint, record)));
        }
        self.store_instance_sync_records(records).await?;
        let pending_removals = self.drop_unconfirmed_removals(&mut plans, total, confirmed_removals);
        let mut mirrors = Vec::new();
        for (service, plan) in &mut plans {
            match self.apply_local_changes(service, plan).await {
                Ok(()) => mirrors.extend(
                    plan.copies
                        .drain(..)
                        .map(|(endpoint, mirror)| (service.clone(), endpoint, mirror)),
                ),
                // If the local changes fail, leave the mirrored instances unchanged: they are needed to detect remote
                // changes.
                Err(error) => self
                    .lock_sync_state()
                    .set_service_failure(service, Some(error.to_string())),
            }
        }
        // Register mirrored instances before removing others, so that no service is left without instances.
        mirrors.sort_by_key(|(.., mirror)| mirror.is_none());
        self.store_local_mirrors(mirrors).await?;
        self.apply_remote_changes(pool, plans).await?;
        Ok(pending_removals)
    }

    /// Removes from the sync plans all instance deletions that are not confirmed yet.
    fn drop_unconfirmed_removals(
        &self,
        plans: &mut [(ServiceKey, SyncPlan)],
        total: InstanceCounts,
        confirmed_removals: Option<u64>,
    ) -> PendingRemovals {
        let mut removed = Vec::new();
        for (service, plan) in &mut *plans {
            removed.extend(
                plan.stale_copies
                    .drain(..)
                    .map(|(endpoint, effect)| ((service.clone(), endpoint), effect)),
            );
        }
        let now_ms = self.now_ms();
        let mut sync_state = self.lock_sync_state();
        let mut pending_removals = PendingRemovals::default();
        let remaining_count = (total.local_mirrors as usize).saturating_sub(removed.len());
        let decision = sync_state.mirror_removal_guard.decide_removals(
            now_ms,
            removed,
            remaining_count,
            confirmed_removals,
        );
        pending_removals.add(&decision);
        let mut mirrors = BTreeMap::<ServiceKey, Vec<_>>::new();
        for (service, endpoint) in decision.remove {
            mirrors.entry(service).or_default().push((endpoint, None));
        }
        for (service, plan) in plans {
            plan.copies.extend(mirrors.remove(service).unwrap_or_default());
        }
        pending_removals
    }

    async fn apply_local_changes(&self, service: &ServiceKey, plan: &SyncPlan) -> Result<()> {
        let registry = &self.dependencies.registry;
        let caller = Caller::registry_sync();
        if !plan.health.is_empty() {
            let health = Vec::from_iter(
                plan.health
                    .iter()
                    .map(|(endpoint, healthy)| (service.clone(), endpoint.clone(), *healthy)),
            );
            CopyTarget(registry).store_health(&health, &caller).await?;
            self.record_progress(SyncLoopKind::Instances);
        }
        for (endpoint, patch) in &plan.patches {
            registry
                .patch_instance(service.clone(), endpoint.clone(), patch.clone(), &caller)
                .await?;
        }
        Ok(())
    }

    /// Sends the writes of these sync plans to the remote registry, and stops tracking the mirrored instances
    /// that were removed.
    pub(in crate::follow) async fn apply_remote_changes(
        &self,
        pool: &mut RemoteClientPool,
        mut plans: Vec<(ServiceKey, SyncPlan)>,
    ) -> Result<()> {
        plans.retain(|(_, plan)| !(plan.writes.is_empty() && plan.finished_copies.is_empty()));
        if plans.iter().any(|(_, plan)| !plan.finished_copies.is_empty()) {
            // Wait for heartbeats in flight, which would register the removed instance again.
            drop(self.locks.heartbeats.write().await);
        }
        let product = pool.product;
        let mut requests = Vec::new();
        for (client, batch) in pool.distribute_work(&plans, REQUEST_CONCURRENCY) {
            requests.push(self.send_remote_writes(client, product, batch));
        }
        let removed_records = try_join_all(requests).await?.into_iter().flatten().collect();
        self.store_instance_sync_records(removed_records).await
    }

    async fn send_remote_writes(
        &self,
        client: &mut Client,
        product: Product,
        plans: &[(ServiceKey, SyncPlan)],
    ) -> Result<Vec<InstanceSyncRecordChange>> {
        let mut removed_records = Vec::new();
        for (service, plan) in plans {
            let mut failure = None;
            let mut still_registered = Vec::new();
            for write in &plan.writes {
                let result = self.send_remote_write(client, product, service, write).await;
                if let Err(error) = isolate_item_failure(result)? {
                    still_registered
                        .extend((write.operation == WriteOperation::Deregister).then_some(&write.endpoint));
                    failure = Some(format!("{}: {error}", write.endpoint));
                }
            }
            let removed = plan
                .finished_copies
                .iter()
                .filter(|endpoint| !still_registered.contains(endpoint));
            removed_records.extend(removed.map(|endpoint| (service.clone(), endpoint.clone(), None)));
            if failure.is_some() {
                self.lock_sync_state().set_service_failure(service, failure);
            }
            self.record_progress(SyncLoopKind::Instances);
        }
        Ok(removed_records)
    }

    async fn send_remote_write(
        &self,
        client: &mut Client,
        product: Product,
        service: &ServiceKey,
        write: &RemoteWrite,
    ) -> Result<()> {
        let id = service.namespace_id();
        let namespace = id.as_public_str();
        let needs_sync_marker = write.target == WriteTarget::Copy
            && !(write.operation == WriteOperation::Edit && product.has_operator_overrides());
        let mut instance = to_full_instance(service, &write.endpoint, &write.registered);
        if needs_sync_marker {
            self.add_sync_marker(&mut instance);
            add_timeouts(&mut instance, product);
        }
        match write.operation {
            WriteOperation::Register => client.register_copy(namespace, &instance, product).await?,
            WriteOperation::EditTraffic if product == Product::Nacos => {
                client.update_instance_traffic(namespace, &instance).await?
            }
            WriteOperation::Edit | WriteOperation::EditTraffic => {
                client.update_registered_instance(namespace, &instance).await?
            }
            // Where a partial update is not possible, the complete one before it has set the labels.
            WriteOperation::Label if product != Product::Nacos => {}
            WriteOperation::Label => match client.add_metadata_overrides(namespace, &instance).await {
                Err(error) if error.reason() == Some(Reason::Unsupported) => {}
                result => result?,
            },
            // Do not remove the sync marker on a remote rnacos, where removing the overrides would also hide the same
            // metadata keys that the application has registered.
            WriteOperation::Unmark if product == Product::Own => {}
            WriteOperation::Unmark => {
                let names = [&HEARTBEAT_METADATA_KEYS[..], &[SYNC_MARKER_METADATA_KEY]].concat();
                client
                    .remove_metadata_overrides(namespace, &instance, &names)
                    .await?;
            }
            WriteOperation::Deregister => {
                if product == Product::RNacos {
                    // r-nacos keeps the metadata of a deregistered instance, and applies it to the next instance at
                    // that address.
                    mark_mirror_as_removed(&mut instance);
                    client.register_instance(namespace, &instance).await?;
                }
                client.deregister_instance(namespace, &instance).await?;
            }
        }
        Ok(())
    }

    /// Stores the last-synced records of instances in the Raft log, then in memory.
    async fn store_instance_sync_records(&self, records: Vec<InstanceSyncRecordChange>) -> Result<()> {
        let stored = records
            .iter()
            .cloned()
            .map(|(service, endpoint, record)| (SyncKey::Copy(service, endpoint), record));
        self.dependencies
            .follow
            .store_sync_records(stored.collect())
            .await?;
        let mut sync_state = self.lock_sync_state();
        for (service, endpoint, record) in records {
            sync_state
                .services
                .entry(service)
                .or_default()
                .set_sync_record(&endpoint, record);
        }
        Ok(())
    }

    /// Removes all instances of these services that were synced from the remote registry.
    pub(in crate::follow) async fn remove_local_mirrors(
        &self,
        services: &BTreeMap<ServiceKey, LocalInstances>,
    ) -> Result<()> {
        let mut mirrors = Vec::new();
        for (service, local) in services {
            mirrors.extend(
                local
                    .copies
                    .keys()
                    .map(|endpoint| (service.clone(), endpoint.clone(), None)),
            );
        }
        self.store_local_mirrors(mirrors).await
    }

    /// Registers, updates and removes the instances that are synced from the remote registry.
    async fn store_local_mirrors(&self, mirrors: Vec<LocalMirrorChange>) -> Result<()> {
        for batch in mirrors.chunks(NAMING_BATCH_MAX) {
            let edit = SyncEdit::Copy(batch.to_vec());
            self.dependencies
                .follow
                .apply_sync_edit(edit, &Caller::registry_sync())
                .await?;
        }
        Ok(())
    }
}
