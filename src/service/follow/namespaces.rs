//! Syncs namespaces. A namespace that is new in either registry is created in the other. None is ever
//! deleted, because that would remove its rules and permissions.

use std::collections::{BTreeMap, BTreeSet};

use super::error::{Result, SyncError, isolate_item_failure};
use super::sync_state::FailureCategory;
use super::worker::SyncWorker;
use crate::service::base::caller::Caller;
use client::{Client, ClientError};
use domain::model::NamespaceId;
use engine::error::Error;

impl SyncWorker {
    /// Syncs the namespaces and returns the sorted IDs of those whose contents are synced. A deleted or empty namespace
    /// stays in the list, because deleting a namespace does not delete its contents.
    pub(super) async fn sync_namespaces(&self, client: &mut Client) -> Result<Vec<NamespaceId>> {
        // Several loops call this function. The lock prevents one loop from recreating a namespace that
        // another loop has just seen deleted.
        let _alone = self.comparing_namespaces.lock().await;
        let listed = client.namespaces().await?.into_iter();
        let mut theirs: BTreeMap<_, _> = listed.map(|one| (NamespaceId::new(&one.id), one)).collect();
        let is_wanted = |id: &NamespaceId| self.task.includes_namespace(id) && !id.is_default();
        theirs.retain(|id, _| is_wanted(id));
        let ours = self.services.namespaces.all().into_iter();
        let mut ours: BTreeMap<_, _> = ours.map(|one| (one.id.clone(), one)).collect();
        ours.retain(|id, _| is_wanted(id));
        let created: BTreeSet<NamespaceId> = theirs.keys().chain(ours.keys()).cloned().collect();
        let before = self.lock_report().kept.namespaces.clone();
        let (mut on_both, mut failures) = (BTreeSet::new(), Vec::new());
        for id in &created {
            let was_on_both = before.contains(id.as_str()) && !self.task.is_read_only;
            let deleted = |reason: &str| Err(SyncError::NeedsOperator(reason.to_owned()));
            let done = match (theirs.get(id), ours.get(id)) {
                (Some(_), None) if was_on_both => {
                    deleted("the namespace was deleted locally, but kept in the remote registry")
                }
                (None, Some(_)) if was_on_both => {
                    deleted("the namespace was deleted in the remote registry, but kept locally")
                }
                (Some(there), None) => self.create_local_namespace(client, id, there).await,
                (None, Some(here)) if !self.task.is_read_only => {
                    let made = client.create_namespace(id.as_str(), &here.name, &here.description);
                    made.await.map_err(SyncError::from)
                }
                _ => Ok(()),
            };
            if was_on_both || done.is_ok() {
                on_both.insert(id.as_str().to_owned());
            }
            failures.extend(
                isolate_item_failure(done)?
                    .err()
                    .map(|error| format!("namespace {id}: {error}")),
            );
        }
        self.lock_report().kept.namespaces = on_both;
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
        self.add_namespaces(client, listed, others, &mut failures).await?;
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

    async fn create_local_namespace(
        &self,
        client: &mut Client,
        id: &NamespaceId,
        listed: &client::Namespace,
    ) -> Result<()> {
        // The namespace list of Nacos 1 has no descriptions.
        let described = client.namespaces_with_descriptions().await?;
        let there = described.iter().find(|one| one.id == listed.id).unwrap_or(listed);
        let (namespaces, caller) = (&self.services.namespaces, Caller::registry_sync());
        match namespaces
            .create(id.as_str(), &there.name, &there.description, &caller)
            .await
        {
            // An operator may have created the namespace concurrently.
            Ok(()) | Err(Error::NamespaceTaken { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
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
