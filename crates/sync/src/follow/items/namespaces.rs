//! Syncs namespaces. A namespace that is new in either registry is created in the other. None is ever
//! deleted, because that would remove its rules and permissions.

use std::collections::{BTreeMap, BTreeSet};

use super::item_sync::AllowedWrites;
use crate::follow::error::{Result, SyncError, isolate_item_failure};
use crate::follow::loops::sync_state::FailureCategory;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::RemoteClientPool;
use client::{Client, ClientError};
use domain::follow::{ItemBase, LastSyncedMd5Pair, Sides, SyncKey, SyncKeyRange, SyncRecord};
use domain::model::NamespaceId;
use migration::last_synced::may_reject_namespace;

impl SyncWorker {
    /// Syncs the namespaces and returns the sorted IDs of those whose contents are synced. A deleted or empty namespace
    /// stays in the list, because deleting a namespace does not delete its contents.
    pub(in crate::follow) async fn sync_namespaces(
        &self,
        pool: &mut RemoteClientPool,
    ) -> Result<Vec<NamespaceId>> {
        // Several loops call this function. The lock prevents one loop from recreating a namespace that
        // another loop has just seen deleted.
        let _comparison_guard = self.locks.comparing_namespaces.lock().await;
        let listed = pool.primary_client()?.namespaces().await?;
        self.lock_sync_state().links.listed = migration::links::listed_links(&listed);
        let mut remote_namespaces: BTreeMap<_, _> = listed
            .into_iter()
            .map(|namespace| (NamespaceId::new(&namespace.id), namespace))
            .collect();
        let is_wanted = |id: &NamespaceId| self.task.includes_namespace(id) && !id.is_default();
        remote_namespaces.retain(|id, _| is_wanted(id));
        let local_namespaces = self.dependencies.namespaces.all().into_iter();
        let mut local_namespaces: BTreeMap<_, _> = local_namespaces
            .map(|namespace| (namespace.id.clone(), namespace))
            .collect();
        local_namespaces.retain(|id, _| is_wanted(id));
        let explicit_namespaces: BTreeSet<NamespaceId> = remote_namespaces
            .keys()
            .chain(local_namespaces.keys())
            .cloned()
            .collect();
        let exists = |id: &NamespaceId| Sides {
            local: local_namespaces.contains_key(id),
            remote: remote_namespaces.contains_key(id),
        };
        let mut failures = self
            .create_new_namespaces(pool, &explicit_namespaces, exists)
            .await?;
        if self.task.is_read_only {
            let configured = self.task.namespaces.iter();
            let missing = configured.filter(|id| is_wanted(id) && !remote_namespaces.contains_key(id));
            failures
                .extend(missing.map(|id| format!("namespace {id}: does not exist in the remote registry")));
        }
        let listed = remote_namespaces
            .into_keys()
            .chain([NamespaceId::default()])
            .collect();
        let mut others = explicit_namespaces;
        others.extend(
            self.local_namespaces_in_use()
                .into_iter()
                .chain(self.task.namespaces.iter().cloned()),
        );
        self.add_namespaces(pool.primary_client()?, listed, others, &mut failures)
            .await?;
        let mut sync_state = self.lock_sync_state();
        sync_state.set_failures(FailureCategory::Namespaces, failures);
        Ok(sync_state.namespaces.iter().cloned().collect())
    }

    /// Adds namespaces to the sync: those `listed` by the remote registry, and any `others` whose IDs the remote
    /// registry accepts.
    pub(in crate::follow) async fn add_namespaces(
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
                // A temporary failure must not hide a namespace from the check of the first round.
                Err(ClientError::Refused(reason)) if may_reject_namespace(&id) => {
                    failures.push(format!("namespace {id}: {reason}"));
                }
                Err(error) => return Err(error.into()),
                Ok(_) => self.lock_sync_state().namespaces.extend([id]),
            }
        }
        Ok(())
    }

    /// Loads the bases of the synced namespaces. Adds a base for each namespace that only the report records as having
    /// existed on both sides, as in a sync that was started before version 0.6.
    pub(in crate::follow) async fn namespace_bases(&self) -> Result<BTreeMap<NamespaceId, ItemBase>> {
        let stored = self.bases.load(vec![SyncKeyRange::Namespaces]).await?.into_iter();
        let mut bases: BTreeMap<_, _> = stored
            .map(|(key, known)| (key.namespace_id(), known.own))
            .collect();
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
        explicit_namespaces: &BTreeSet<NamespaceId>,
        exists: impl Fn(&NamespaceId) -> Sides<bool>,
    ) -> Result<Vec<String>> {
        let mut bases = self.namespace_bases().await?;
        let mut shared = BTreeSet::new();
        let mut failures = Vec::new();
        for id in explicit_namespaces {
            bases.entry(id.clone()).or_default();
        }
        for (id, base) in bases {
            let Sides { local, remote } = exists(&id);
            let existed_on_both_sides = base.synced.is_some() && base.pending.is_none();
            let deletion_error = |reason: &str| Err(SyncError::NeedsOperator(reason.to_owned()));
            let result = match (local, remote) {
                (false, false) if base.is_tombstone() => continue,
                (true, true) if existed_on_both_sides && base.revision > 0 => Ok(()),
                (true, false) if self.task.is_read_only => Ok(()),
                (true, false) if existed_on_both_sides => {
                    deletion_error("the namespace was deleted in the remote registry, but kept locally")
                }
                (false, true) if existed_on_both_sides && !self.task.is_read_only => {
                    deletion_error("the namespace was deleted locally, but kept in the remote registry")
                }
                _ => self
                    .sync_item(pool, &SyncKey::Namespace(id.clone()), AllowedWrites::CreateNew)
                    .await
                    .map(drop),
            };
            if base.revision == 0 && (local || remote) && existed_on_both_sides {
                shared.insert(id.as_str().to_owned());
            }
            failures.extend(
                isolate_item_failure(result)?
                    .err()
                    .map(|error| format!("namespace {id}: {error}")),
            );
        }
        self.lock_report().kept.namespaces = shared;
        Ok(failures)
    }

    /// The namespaces with local configs or services, including implicit namespaces, which applications use without
    /// creating them.
    pub(in crate::follow) fn local_namespaces_in_use(&self) -> Vec<NamespaceId> {
        let mut used = self.dependencies.configs.state.config_namespaces();
        let discovery = &self.dependencies.registry.discovery;
        discovery.with_registry(|registry, _| used.extend(registry.namespaces_with_services()));
        used
    }

    /// Searches the remote registry for implicit namespaces, and for services without a namespace, which belong to
    /// `public` in this cluster. This takes many requests, so it runs infrequently.
    pub(in crate::follow) async fn find_implicit_namespaces(&self, client: &mut Client) -> Result<()> {
        if self.task.is_read_only && !self.task.namespaces.is_empty() {
            return Ok(());
        }
        if !self.task.includes_namespace(&NamespaceId::default()) {
            return Ok(());
        }
        let explicit_namespaces = client.namespaces().await?;
        let mut implicit = client.find_implicit_namespaces(&explicit_namespaces).await?;
        // r-nacos does not support the search, but lists every namespace that is in use.
        if implicit.incomplete_reason.is_some() && client.detect_product().await?.0 == client::Product::RNacos
        {
            implicit.incomplete_reason = None;
        }
        let mut sync_state = self.lock_sync_state();
        sync_state.services_without_namespace = implicit.describe_services_without_namespace();
        let mut failures = Vec::from_iter(sync_state.services_without_namespace.clone());
        if self.task.namespaces.is_empty() {
            let ids = implicit.ids.iter().map(|id| NamespaceId::new(id));
            sync_state.namespaces.extend(ids);
            let reason = implicit.incomplete_reason;
            failures.extend(
                reason.map(|reason| format!("namespaces that are in use but were never created: {reason}")),
            );
        }
        sync_state.set_failures(FailureCategory::ImplicitNamespaces, failures);
        Ok(())
    }
}
