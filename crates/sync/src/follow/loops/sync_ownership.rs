//! Ensures that only one cluster syncs with a registry, and that the registry has not been replaced. Two
//! clusters would re-sync each other's synced data, so a marker config in the remote registry names the
//! cluster that syncs.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::worker::SyncWorker;
use crate::follow::error::{Result, SyncError};
use crate::follow::marker::{MarkerOwner, acquire_sync_ownership};
use crate::follow::pool::RemoteClientPool;
use crate::follow::{SyncPhase, site_replication};
use client::Client;
use domain::follow::report::RestoredSite;
use domain::injected_bugs::{self, ServerBug};
use rnacos_service::base::caller::Caller;

/// Interval at which a paused sync reads the marker.
const PAUSED_CHECK_INTERVAL: Duration = Duration::from_secs(5);

impl SyncWorker {
    /// Verifies that no other cluster syncs with the remote registry or, for read-only replication, that the
    /// remote cluster ID is unchanged.
    ///
    /// # Errors
    /// The verification failed, which pauses the sync; or the remote registry or this cluster does not respond.
    pub(in crate::follow) async fn verify_sync_ownership(&self, client: &mut Client) -> Result<()> {
        if self.task.is_read_only {
            let id = site_replication::check_primary_cluster(client, &self.task, self.cluster_id()).await?;
            return self.verify_remote_cluster_id(id).await;
        }
        match self.check_marker(client).await? {
            MarkerOwner::Missing if injected_bugs::is_enabled(ServerBug::MarkerRewritten) => {
                let counter = self.lock_report().kept.marker_counter;
                acquire_sync_ownership(client, self.cluster_id(), counter).await
            }
            // After a restore, ephemeral instances are still synced, because applications depend on them.
            MarkerOwner::ThisCluster | MarkerOwner::Missing | MarkerOwner::Outdated => Ok(()),
            other => {
                self.pause(other.halt_reason(&self.task).unwrap_or_default())
                    .await
            }
        }
    }

    /// Reads the marker, and halts or continues the sync of stored items accordingly.
    pub(in crate::follow) async fn check_marker(&self, client: &mut Client) -> Result<MarkerOwner> {
        let counter = self.lock_report().kept.marker_counter;
        let owner = MarkerOwner::read(client, &self.dependencies.follow.node, counter).await?;
        let reason = owner.halt_reason(&self.task).unwrap_or_default();
        let mut report = self.lock_report();
        if !reason.is_empty() && reason != report.halt_reason {
            tracing::warn!("configs and persistent instances are not synced: {reason}");
        }
        report.halt_reason = reason;
        report.heard_ms = engine::clock::wall_ms();
        report.kept.is_marker_missing = matches!(owner, MarkerOwner::Missing | MarkerOwner::Outdated);
        report.displaced_by = match &owner {
            MarkerOwner::OtherCluster(id) => id.clone(),
            _ => String::new(),
        };
        Ok(owner)
    }

    /// Whether the sync of configs and persistent instances is halted until an operator takes over.
    pub(in crate::follow) fn is_halted(&self) -> bool {
        !self.lock_report().halt_reason.is_empty()
    }

    /// Keeps the status of a paused migration up to date, so that its heartbeats stop after a takeover.
    pub(in crate::follow) async fn watch_marker(&self) {
        if self.task.is_read_only {
            return;
        }
        let mut pool = RemoteClientPool::default();
        loop {
            let checked = async { self.check_marker(pool.connect(&self.task).await?).await };
            if let Err(error) = checked.await {
                tracing::debug!(%error, "failed to read the sync marker; will retry");
                pool.handle_error(&error);
            }
            tokio::time::sleep(PAUSED_CHECK_INTERVAL).await;
        }
    }

    /// Verifies the cluster ID of the remote site. A site gets a new ID when it is restored from a backup,
    /// and this cluster may then have the only copy of newer data.
    async fn verify_remote_cluster_id(&self, id: String) -> Result<()> {
        let handover = self.lock_report().kept.clone();
        if handover.site == id {
            self.lock_report().kept.restored = None;
            return Ok(());
        }
        let confirmed = self.task.confirmed;
        let is_accepted = |restored: RestoredSite| restored.site == id && restored.confirmed < confirmed;
        if handover.site.is_empty() || handover.restored.is_some_and(is_accepted) {
            // Copy nothing until the remote cluster ID is stored, so that the next leader can verify it.
            let _reporting = self.locks.reporting.lock().await;
            let mut report = self.current_report();
            report.kept.site = id;
            report.kept.restored = None;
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
        self.dependencies
            .follow
            .set_phase(SyncPhase::Paused, &Caller::registry_sync())
            .await?;
        self.has_paused.store(true, Ordering::Relaxed);
        Err(SyncError::NeedsOperator(reason))
    }
}
