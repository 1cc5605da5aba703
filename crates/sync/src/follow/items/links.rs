//! The links between namespaces. A read-only replica copies them from its primary, and a migration refuses them.
//!
//! A link changes only after a full comparison of the configs that has begun after the change was listed. Applications
//! therefore miss no override when a link is set, and no copied config when it ends.

use migration::links::{check_ancestors_of, check_ancestors_selected, check_no_child, listed_links};

use crate::follow::error::{Result, SyncError};
use crate::follow::loops::sync_state::FailureCategory;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::{RegistrySync, SyncTask};
use client::Client;
use domain::model::NamespaceId;
use domain::namespace::{CHAIN_LENGTH_MAX, Links};
use engine::error::Error;
use rnacos_service::base::caller::Caller;

impl RegistrySync {
    /// Checks that a new task can keep what the applications in its namespaces inherit.
    pub(in crate::follow) async fn check_links(
        &self,
        client: &mut Client,
        task: &SyncTask,
    ) -> engine::error::Result<()> {
        let remote = listed_links(&client.namespaces().await.map_err(SyncError::from)?);
        let is_synced = |id: &NamespaceId| task.includes_namespace(id);
        if task.is_read_only {
            return check_ancestors_selected(&remote, is_synced).map_err(Error::Invalid);
        }
        check_no_child(&self.state.namespace_links(), is_synced).map_err(Error::Invalid)?;
        check_no_child(&remote, is_synced).map_err(|reason| SyncError::NeedsOperator(reason).into())
    }
}

impl SyncWorker {
    /// The links in the latest namespace list of the remote registry.
    pub(in crate::follow) fn listed_links(&self) -> Links {
        self.lock_sync_state().links.listed.clone()
    }

    /// Whether a remote link has changed since the latest full comparison of the configs began.
    pub(in crate::follow) fn has_new_links(&self) -> bool {
        let links = &self.lock_sync_state().links;
        links.compared.as_ref() != Some(&links.listed)
    }

    /// Copies the links that were listed before a full comparison of the configs.
    pub(in crate::follow) async fn on_configs_compared(&self, links: Links) -> Result<()> {
        self.lock_sync_state().links.compared = Some(links);
        self.sync_links().await
    }

    /// Copies the links whose configs have been compared, and reports those that cannot be copied.
    pub(in crate::follow) async fn sync_links(&self) -> Result<()> {
        let _comparison_guard = self.locks.comparing_namespaces.lock().await;
        let compared = self.lock_sync_state().links.compared.clone();
        let Some(links) = compared.filter(|_| !self.is_halted()) else {
            return Ok(());
        };

        let mut failures = Vec::new();
        if self.task.is_read_only {
            // A link can be rejected until another one in its chain has changed.
            for _ in 0..CHAIN_LENGTH_MAX {
                failures = self.copy_links(&links).await?;
                if failures.is_empty() {
                    break;
                }
            }
        } else {
            failures.extend(check_no_child(&links, |id| self.task.includes_namespace(id)).err());
        }
        self.lock_sync_state()
            .set_failures(FailureCategory::Links, failures);
        Ok(())
    }

    /// Returns a message for each link that is not copied.
    async fn copy_links(&self, links: &Links) -> Result<Vec<String>> {
        let caller = Caller::registry_sync();
        let mut failures = Vec::new();
        for id in &self.task.namespaces {
            if let Err(reason) = check_ancestors_of(links, id, |id| self.task.includes_namespace(id)) {
                failures.push(reason);
                continue;
            }
            let link = links.get(id.as_str()).cloned();
            match self
                .dependencies
                .namespaces
                .set_link(id, link, &caller)
                .await
                .map_err(SyncError::from)
            {
                Err(SyncError::NeedsOperator(reason)) => {
                    failures.push(format!("parent of namespace {id}: {reason}"))
                }
                result => result?,
            }
        }
        Ok(failures)
    }
}
