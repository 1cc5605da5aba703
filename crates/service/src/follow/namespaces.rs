//! Syncs namespaces. A namespace that is new in either registry is created in the other. None is ever
//! deleted, because that would remove its rules and permissions.

use std::collections::{BTreeMap, BTreeSet};

use super::error::{Result, SyncError, isolate_item_failure};
use super::item_sync::Permit;
use super::pool::RemoteClientPool;
use super::sync_state::FailureCategory;
use super::worker::SyncWorker;
use client::{Client, ClientError};
use domain::follow::{ItemBase, LastSyncedMd5Pair, Sides, SyncKey, SyncKeyRange, SyncRecord};
use domain::model::NamespaceId;

impl SyncWorker {
    /// Syncs the namespaces and returns the sorted IDs of those whose contents are synced. A deleted or empty namespace
    /// stays in the list, because deleting a namespace does not delete its contents.
    pub(super) async fn sync_namespaces(&self, pool: &mut RemoteClientPool) -> Result<Vec<NamespaceId>> {
        // Several loops call this function. The lock prevents one loop from recreating a namespace that
        // another loop has just seen deleted.
        let _alone = self.locks.comparing_namespaces.lock().await;
        let listed = pool.primary_client()?.namespaces().await?.into_iter();
        let mut theirs: BTreeMap<_, _> = listed.map(|one| (NamespaceId::new(&one.id), one)).collect();
        let is_wanted = |id: &NamespaceId| self.task.includes_namespace(id) && !id.is_default();
        theirs.retain(|id, _| is_wanted(id));
        let ours = self.services.namespaces.all().into_iter();
        let mut ours: BTreeMap<_, _> = ours.map(|one| (one.id.clone(), one)).collect();
        ours.retain(|id, _| is_wanted(id));
        let created: BTreeSet<NamespaceId> = theirs.keys().chain(ours.keys()).cloned().collect();
        let exists = |id: &NamespaceId| Sides {
            local: ours.contains_key(id),
            remote: theirs.contains_key(id),
        };
        let mut failures = self.create_new_namespaces(pool, &created, exists).await?;
        if self.task.is_read_only {
            let named = self.task.namespaces.iter();
            let missing = named.filter(|id| is_wanted(id) && !theirs.contains_key(id));
            failures
                .extend(missing.map(|id| format!("namespace {id}: does not exist in the remote registry")));
        }
        let listed = theirs.into_keys().chain([NamespaceId::default()]).collect();
        let mut others = created;
        others.extend(
            self.local_namespaces_in_use()
                .into_iter()
                .chain(self.task.namespaces.iter().cloned()),
        );
        self.add_namespaces(pool.primary_client()?, listed, others, &mut failures)
            .await?;
        let mut memory = self.lock_sync_state();
        memory.set_failures(FailureCategory::Namespaces, failures);
        Ok(memory.namespaces.iter().cloned().collect())
    }

    /// Adds namespaces to the sync: those `listed` by the remote registry, and any `others` whose IDs the remote
    /// registry accepts.
    pub(super) async fn add_namespaces(
        &self,
        client: &mut Client,
        listed: Vec<NamespaceId>,
        others: BTreeSet<NamespaceId>,
        failures: &mut Vec<String>,
    ) -> Result<()> {
        let listed = listed.into_iter().filter(|id| self.task.includes_namespace(id));
        self.lock_sync_state().namespaces.extend(listed);
        for id in others {
            if !self.task.includes_namespace(&id) || self.lock_sync_state().namespaces.contains(&id) {
                continue;
            }
            match client.config_count(id.as_public_str()).await {
                // For some namespace IDs, Nacos rejects every request.
                Err(ClientError::Refused(reason)) => failures.push(format!("namespace {id}: {reason}")),
                Err(error) => return Err(error.into()),
                Ok(_) => self.lock_sync_state().namespaces.extend([id]),
            }
        }
        Ok(())
    }

    /// The bases of the synced namespaces. Below feature level 6, the report also lists the shared namespaces.
    pub(super) async fn namespace_bases(&self) -> Result<BTreeMap<NamespaceId, ItemBase>> {
        let stored = self.bases.load(vec![SyncKeyRange::Namespaces]).await?.into_iter();
        let mut bases: BTreeMap<_, _> = stored.map(|(key, it)| (key.namespace_id(), it.own)).collect();
        for id in &self.lock_report().kept.namespaces {
            bases.entry(NamespaceId::new(id)).or_insert_with(|| {
                SyncRecord::for_current_task(LastSyncedMd5Pair::NAMESPACE_EXISTS, None).into()
            });
        }
        bases.retain(|id, _| self.task.includes_namespace(id));
        Ok(bases)
    }

    /// Creates each new namespace on the other side. Returns a message for each one that stays missing.
    async fn create_new_namespaces(
        &self,
        pool: &mut RemoteClientPool,
        created: &BTreeSet<NamespaceId>,
        exists: impl Fn(&NamespaceId) -> Sides<bool>,
    ) -> Result<Vec<String>> {
        let (mut bases, mut shared, mut failures) =
            (self.namespace_bases().await?, BTreeSet::new(), Vec::new());
        for id in created {
            bases.entry(id.clone()).or_default();
        }
        let has_bases = self.services.follow.has_registry_bases();
        for (id, base) in bases {
            let (Sides { local, remote }, was_shared) =
                (exists(&id), base.synced.is_some() && base.pending.is_none());
            let deleted = |reason: &str| Err(SyncError::NeedsOperator(reason.to_owned()));
            let done = match (local, remote) {
                (false, false) if base.is_tombstone() => continue,
                (true, true) if was_shared && (base.revision > 0 || !has_bases) => Ok(()),
                (true, false) if self.task.is_read_only => Ok(()),
                (true, false) if was_shared => {
                    deleted("the namespace was deleted in the remote registry, but kept locally")
                }
                (false, true) if was_shared && !self.task.is_read_only => {
                    deleted("the namespace was deleted locally, but kept in the remote registry")
                }
                _ => self
                    .sync_item(pool, &SyncKey::Namespace(id.clone()), Permit::CreateNew)
                    .await
                    .map(drop),
            };
            if base.revision == 0 && (local || remote) && (was_shared || (done.is_ok() && !has_bases)) {
                shared.insert(id.as_str().to_owned());
            }
            failures.extend(
                isolate_item_failure(done)?
                    .err()
                    .map(|error| format!("namespace {id}: {error}")),
            );
        }
        self.lock_report().kept.namespaces = shared;
        Ok(failures)
    }

    /// The namespaces with local configs or services, including implicit namespaces, which applications use without
    /// creating them.
    pub(super) fn local_namespaces_in_use(&self) -> Vec<NamespaceId> {
        let mut used = self.services.configs.state.config_namespaces();
        let discovery = &self.services.registry.discovery;
        discovery.with_registry(|registry, _| used.extend(registry.namespaces_with_services()));
        used
    }

    /// Searches the remote registry for implicit namespaces. This takes many requests, so it runs infrequently.
    pub(super) async fn find_implicit_namespaces(&self, client: &mut Client) -> Result<()> {
        if !self.task.namespaces.is_empty() {
            return Ok(());
        }
        let created = client.namespaces().await?;
        let found = client.find_implicit_namespaces(&created).await?;
        let mut memory = self.lock_sync_state();
        memory
            .namespaces
            .extend(found.ids.iter().map(|id| NamespaceId::new(id)));
        let gap = found
            .incomplete_reason
            .map(|reason| format!("namespaces that are in use but were never created: {reason}"));
        memory.set_failures(FailureCategory::ImplicitNamespaces, Vec::from_iter(gap));
        Ok(())
    }
}
