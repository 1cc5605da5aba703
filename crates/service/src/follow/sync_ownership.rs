//! Ensures that only one cluster syncs with a registry, and that the registry has not been replaced. Two
//! clusters would re-sync each other's synced data, so a marker config in the remote registry names the
//! cluster that syncs.

use std::sync::atomic::Ordering;

use super::error::{Result, SyncError};
use super::keys::MARKER_CONFIG;
use super::report::RestoredSite;
use super::worker::SyncWorker;
use super::{SyncPhase, site_replication};
use crate::base::caller::Caller;
use client::{Attributes, Client, Condition, NewConfig};

/// ID of the cluster that has claimed the remote registry for syncing, if any.
pub(super) async fn sync_owner_cluster(client: &mut Client) -> Result<Option<String>> {
    let marker = client.get_config(MARKER_CONFIG).await?;
    let first = marker.and_then(|marker| marker.content.lines().next().map(|id| id.trim().to_owned()));
    Ok(first.filter(|id| !id.is_empty()))
}

/// Writes the marker config that claims the remote registry for the cluster `id`.
pub(super) async fn acquire_sync_ownership(client: &mut Client, id: &str) -> Result<()> {
    let content = format!(
        "{id}\nThe rnacos cluster with this id follows this registry. `rnacos follow finish` removes this config.\n"
    );
    let attributes = Attributes {
        kind: "text".to_owned(),
        ..Attributes::default()
    };
    let marker = NewConfig {
        content: &content,
        attributes: &attributes,
        message: "",
        condition: Condition::Any,
    };
    Ok(client.publish(MARKER_CONFIG, marker).await?)
}

/// Deletes this cluster's marker config from the remote registry, so that another cluster may sync with it.
pub(super) async fn release_sync_ownership(client: &mut Client, id: &str) -> Result<()> {
    if sync_owner_cluster(client).await?.as_deref() == Some(id) {
        client.delete_config(MARKER_CONFIG).await?;
    }
    Ok(())
}

impl SyncWorker {
    /// Verifies that no other cluster syncs with the remote registry or, for read-only replication, that the
    /// remote cluster ID is unchanged.
    ///
    /// # Errors
    /// The verification failed, which pauses the sync; or the remote registry or this cluster does not respond.
    pub(super) async fn verify_sync_ownership(&self, client: &mut Client) -> Result<()> {
        if self.task.is_read_only {
            let id = site_replication::check_source_cluster(client, &self.task, self.cluster_id()).await?;
            return self.verify_remote_cluster_id(id).await;
        }
        match sync_owner_cluster(client).await? {
            Some(id) if id == self.cluster_id() => Ok(()),
            // The marker config may have been deleted, so write it again.
            None => acquire_sync_ownership(client, self.cluster_id()).await,
            Some(other) => {
                let reason = format!(
                    "cluster {other} has taken over the registry sync, so this cluster has paused it"
                );
                self.lock_report().displaced_by = other;
                self.pause(reason).await
            }
        }
    }

    /// Verifies the cluster ID of the remote site. A site gets a new ID when it is restored from a backup,
    /// and this cluster may then have the only copy of newer data.
    async fn verify_remote_cluster_id(&self, id: String) -> Result<()> {
        let kept = self.lock_report().kept.clone();
        if kept.site == id {
            self.lock_report().kept.restored = None;
            return Ok(());
        }
        let confirmed = self.task.confirmed;
        let is_accepted = |restored: RestoredSite| restored.site == id && restored.confirmed < confirmed;
        if kept.site.is_empty() || kept.restored.is_some_and(is_accepted) {
            // Copy nothing until the remote cluster ID is stored, so that the next leader can verify it.
            let _reporting = self.locks.reporting.lock().await;
            let mut report = self.current_report();
            (report.kept.site, report.kept.restored) = (id, None);
            self.store_report(&report).await?;
            self.lock_report().kept = report.kept;
            return Ok(());
        }
        self.lock_report().kept.restored = Some(RestoredSite { site: id, confirmed });
        let reason = "the ID of the remote cluster has changed since the last sync, so sync is paused";
        self.pause(reason.to_owned()).await
    }

    /// Pauses the registry sync, and stores the reason in its progress report.
    async fn pause(&self, reason: String) -> Result<()> {
        // Every sync loop gets here. Only the first one pauses: an operator may have resumed the sync since.
        let _reporting = self.locks.reporting.lock().await;
        if self.has_paused.load(Ordering::Relaxed) {
            return Err(SyncError::NeedsOperator(reason));
        }
        self.store_report(&self.current_report()).await?;
        tracing::warn!(url = %self.task.redacted_url(), "paused sync with the remote registry: {reason}");
        self.services
            .follow
            .set_phase(SyncPhase::Paused, &Caller::registry_sync())
            .await?;
        self.has_paused.store(true, Ordering::Relaxed);
        Err(SyncError::NeedsOperator(reason))
    }
}
