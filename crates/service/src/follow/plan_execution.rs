//! Executes the sync plans for services: first the local changes, then the remote ones.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;

use super::error::{Result, isolate_item_failure};
use super::instance_counts::InstanceCounts;
use super::pool::{RemoteClientPool, WORKERS};
use super::progress::SyncLoopKind;
use super::report::PendingRemovals;
use super::services::{SYNC_MARKER_METADATA_KEY, mark_mirror_as_removed, to_full_instance};
use super::worker::SyncWorker;
use super::{SyncEdit, SyncKey, SyncRecord};
use crate::base::caller::Caller;
use client::{Client, Product};
use domain::follow::{
    HEARTBEAT_METADATA_KEYS, Registered, RemoteWrite, SyncPlan, WriteOperation, WriteTarget,
};
use domain::model::{Endpoint, ServiceKey};
use domain::naming::LocalInstances;
use domain::state::NAMING_BATCH_MAX;

/// An instance synced from the remote registry that must be registered, updated or removed locally.
type SyncedInstanceChange = (ServiceKey, Endpoint, Option<Registered>);
/// The last-synced record of an instance, to store or remove.
type InstanceSyncRecordChange = (ServiceKey, Endpoint, Option<SyncRecord>);

impl SyncWorker {
    /// Executes the sync plans of services and returns the pending removals.
    /// `total` is the instance count over all services.
    pub(super) async fn execute_plans(
        &self,
        pool: &mut RemoteClientPool,
        mut plans: Vec<(ServiceKey, SyncPlan)>,

        total: InstanceCounts,
        confirmed: Option<u64>,
    ) -> Result<PendingRemovals> {
        let mut notes = Vec::new();
        for (service, plan) in &mut plans {
            let noted = plan.records.drain(..);
            notes.extend(noted.map(|(at, note)| (service.clone(), at, note)));
        }
        self.store_instance_sync_records(notes).await?;
        let removing = self.drop_unconfirmed_removals(&mut plans, total, confirmed);
        let mut copies = Vec::new();
        for (service, plan) in &mut plans {
            match self.apply_local_changes(service, plan).await {
                Ok(()) => copies.extend(
                    plan.copies
                        .drain(..)
                        .map(|(at, copy)| (service.clone(), at, copy)),
                ),
                // If the local changes fail, leave the mirrored instances unchanged: they are needed to detect remote
                // changes.
                Err(error) => self
                    .lock_sync_state()
                    .set_service_failure(service, Some(error.to_string())),
            }
        }
        // Register mirrored instances before removing others, so that no service is left without instances.
        copies.sort_by_key(|(.., copy)| copy.is_none());
        self.store_synced_instances(copies).await?;
        self.apply_remote_changes(pool, plans).await?;
        Ok(removing)
    }

    /// Removes from the sync plans all instance deletions that are not confirmed yet.
    fn drop_unconfirmed_removals(
        &self,
        plans: &mut [(ServiceKey, SyncPlan)],
        total: InstanceCounts,
        confirmed: Option<u64>,
    ) -> PendingRemovals {
        let mut gone = Vec::new();
        for (service, plan) in &mut *plans {
            gone.extend(
                plan.stale_copies
                    .drain(..)
                    .map(|(at, effect)| ((service.clone(), at), effect)),
            );
        }
        let (now_ms, mut memory, mut removing) =
            (self.now_ms(), self.lock_sync_state(), PendingRemovals::default());
        let kept = (total.synced as usize).saturating_sub(gone.len());
        let judged = memory
            .copy_removals
            .decide_removals(now_ms, gone, kept, confirmed);
        removing.add(&judged);
        let mut copies = BTreeMap::<ServiceKey, Vec<_>>::new();
        for (service, at) in judged.remove {
            copies.entry(service).or_default().push((at, None));
        }
        for (service, plan) in plans {
            plan.copies.extend(copies.remove(service).unwrap_or_default());
        }
        removing
    }

    async fn apply_local_changes(&self, service: &ServiceKey, plan: &SyncPlan) -> Result<()> {
        let registry = &self.services.registry;
        let caller = Caller::registry_sync();
        if !plan.health.is_empty() {
            let health = Vec::from_iter(
                plan.health
                    .iter()
                    .map(|(at, healthy)| (service.clone(), at.clone(), *healthy)),
            );
            registry.store_health(&health, &caller).await?;
            self.record_progress(SyncLoopKind::Instances);
        }
        for (at, patch) in &plan.patches {
            registry
                .patch_instance(service.clone(), at.clone(), patch.clone(), &caller)
                .await?;
        }
        Ok(())
    }

    /// Sends the writes of these sync plans to the remote registry, and stops tracking the mirrored instances
    /// that were removed.
    pub(super) async fn apply_remote_changes(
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
        let mut asked = Vec::new();
        for (client, part) in pool.distribute_work(&plans, WORKERS) {
            asked.push(self.send_remote_writes(client, product, part));
        }
        let ended = try_join_all(asked).await?.into_iter().flatten().collect();
        self.store_instance_sync_records(ended).await
    }

    async fn send_remote_writes(
        &self,
        client: &mut Client,
        product: Product,
        plans: &[(ServiceKey, SyncPlan)],
    ) -> Result<Vec<InstanceSyncRecordChange>> {
        let mut ended = Vec::new();
        for (service, plan) in plans {
            let mut failure = None;
            let mut staying = Vec::new();
            for write in &plan.writes {
                let result = self.send_remote_write(client, product, service, write).await;
                if let Err(error) = isolate_item_failure(result)? {
                    staying
                        .extend((write.operation == WriteOperation::Deregister).then_some(&write.endpoint));
                    failure = Some(format!("{}: {error}", write.endpoint));
                }
            }
            let gone = plan.finished_copies.iter().filter(|at| !staying.contains(at));
            ended.extend(gone.map(|at| (service.clone(), at.clone(), None)));
            if failure.is_some() {
                self.lock_sync_state().set_service_failure(service, failure);
            }
            self.record_progress(SyncLoopKind::Instances);
        }
        Ok(ended)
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
        let is_marked = write.target == WriteTarget::Copy
            && !(write.operation == WriteOperation::Edit && product.has_operator_overrides());
        let mut one = to_full_instance(service, &write.endpoint, &write.registered);
        if is_marked {
            self.add_sync_marker(&mut one);
        }
        match write.operation {
            WriteOperation::Register => client.register_instance(namespace, &one).await?,
            WriteOperation::Edit => client.update_registered_instance(namespace, &one).await?,
            // Do not remove the sync marker on a remote rnacos, where removing the overrides would also hide the same
            // metadata keys that the application has registered.
            WriteOperation::Unmark if product == Product::Own => {}
            WriteOperation::Unmark => {
                let names = [&HEARTBEAT_METADATA_KEYS[..], &[SYNC_MARKER_METADATA_KEY]].concat();
                client.remove_metadata_overrides(namespace, &one, &names).await?;
            }
            WriteOperation::Deregister => {
                if product == Product::RNacos {
                    // r-nacos keeps the metadata of a deregistered instance, and applies it to the next instance at
                    // that address.
                    mark_mirror_as_removed(&mut one);
                    client.register_instance(namespace, &one).await?;
                }
                client.deregister_instance(namespace, &one).await?;
            }
        }
        Ok(())
    }

    /// Stores the last-synced records of instances in the Raft log, then in memory.
    async fn store_instance_sync_records(&self, notes: Vec<InstanceSyncRecordChange>) -> Result<()> {
        let stored = notes
            .iter()
            .cloned()
            .map(|(service, at, note)| (SyncKey::Copy(service, at), note));
        self.services.follow.store_sync_records(stored.collect()).await?;
        let mut memory = self.lock_sync_state();
        for (service, at, note) in notes {
            memory
                .services
                .entry(service)
                .or_default()
                .set_sync_record(&at, note);
        }
        Ok(())
    }

    /// Removes all instances of these services that were synced from the remote registry.
    pub(super) async fn remove_synced_instances(
        &self,
        services: &BTreeMap<ServiceKey, LocalInstances>,
    ) -> Result<()> {
        let mut copies = Vec::new();
        for (service, sides) in services {
            copies.extend(sides.copies.keys().map(|at| (service.clone(), at.clone(), None)));
        }
        self.store_synced_instances(copies).await
    }

    /// Registers, updates and removes the instances that are synced from the remote registry.
    async fn store_synced_instances(&self, copies: Vec<SyncedInstanceChange>) -> Result<()> {
        for part in copies.chunks(NAMING_BATCH_MAX) {
            let edit = SyncEdit::Copy(part.to_vec());
            self.services
                .follow
                .apply_sync_edit(edit, &Caller::registry_sync())
                .await?;
        }
        Ok(())
    }
}
