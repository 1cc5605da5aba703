//! Checks that run before a registry sync task is started or changed.

use std::sync::Arc;
use std::time::Duration;

use super::preview::InitialComparison;
use super::preview::{Preview, preview};
use crate::follow::RegistryBaseStore;
use crate::follow::marker::{Marker, MarkerOwner};
use crate::follow::{
    RegistrySync, SyncDependencies, SyncEdit, SyncReport, SyncTask, is_same_cluster, marker, pool,
    site_replication,
};
use client::Client;
use domain::follow::{RegistryId, Sides, SyncEditRejection, SyncKey, normalize_registry_address};
use domain::injected_bugs::{self, ServerBug};
use domain::model::Reason;
use engine::clock;
use engine::cluster::BoxFuture;
use engine::error::{Error, Result};
use rnacos_service::base::caller::Caller;

/// How long a start waits for the previous sync to finish. It covers a change of the leader.
const FINISH_WAIT: Duration = Duration::from_secs(20);
/// Interval at which a start checks whether the previous sync has finished.
const FINISH_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Options for starting a registry sync task.
#[derive(Clone, Copy, Debug)]
pub struct SyncOptions {
    /// Whether to take over from another cluster that is syncing with the registry.
    pub take_over: bool,
    /// Whether to ignore the last-synced state recorded by earlier imports, exports and registry sync tasks.
    pub ignores_base: bool,
    /// Another address under which the registry has a base.
    pub same_as: Option<RegistryId>,
    /// Whether the request names no namespaces, so that a running migration keeps its own.
    pub keeps_namespaces: bool,
    /// Whether the request names no winner of conflicts, so that a running migration keeps its own.
    pub keeps_conflict_winner: bool,
    /// Whether an operator has confirmed the writes of the first round.
    pub is_confirmed: bool,
}

impl SyncDependencies {
    /// Lists the initial writes that [`SyncDependencies::start_sync`] would make, without making them.
    ///
    /// # Errors
    /// Same as [`SyncDependencies::start_sync`].
    pub fn preview(
        self: Arc<Self>,
        mut task: SyncTask,
        options: SyncOptions,
    ) -> BoxFuture<'static, Result<Preview>> {
        Box::pin(async move {
            self.follow.validate_task(&mut task, options, true).await?;
            Ok(Box::pin(preview(&self, &task, options)).await?.preview)
        })
    }

    /// Starts syncing with a remote registry, or changes the options of the running sync.
    ///
    /// # Errors
    /// The remote registry does not respond or is synced by another cluster, this cluster already syncs with
    /// a different registry, the first round needs a confirmation, or the Raft write fails.
    pub fn start_sync(
        self: Arc<Self>,
        mut task: SyncTask,
        options: SyncOptions,
        caller: &Caller,
    ) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.follow.validate_task(&mut task, options, true).await?;
            if !task.is_read_only {
                let InitialComparison {
                    preview: planned,
                    registry: address,
                    remote_configs: configs,
                    distrusted,
                    distrusted_items,
                    drops_namespaces,
                } = Box::pin(preview(&self, &task, options)).await?;
                check_confirmation(&planned, options)?;
                let url = task.redacted_url();
                let writes = planned.there.len();
                tracing::info!(
                    url,
                    writes,
                    has_base = planned.has_base,
                    "computed the changes that the initial sync will write to the remote registry"
                );
                // A running sync continues as soon as the marker is written, so its bases are changed first.
                if let Some(listed) = distrusted {
                    RegistryBaseStore::of_task(&self.follow, &task)
                        .distrust(listed)
                        .await?;
                }
                let is_ignored = |key: &SyncKey, task: &SyncTask| {
                    options.ignores_base && task.includes_namespace(&key.namespace_id())
                };
                if options.ignores_base && self.follow.state.sync_task().is_some() {
                    let id = self.follow.select_base(&address).await?.registry.id;
                    self.follow.remove_bases(id, |key| is_ignored(key, &task)).await?;
                }
                self.follow.validate_task(&mut task, options, false).await?;
                let is_listed =
                    |key: &SyncKey| matches!(key, SyncKey::Config(key) if configs.md5(key).is_some());
                let id = self.follow.open_base(&address, is_listed).await?.registry.id;
                if self.follow.state.sync_task().is_none() {
                    self.follow.remove_bases(id, |key| is_ignored(key, &task)).await?;
                    // Clear old conflicts, which earlier imports, exports and syncs have already reported.
                    self.follow.dismiss_conflicts_of(&task).await?;
                    task.bases = Vec::from_iter(planned.has_base.then_some(id));
                }
                RegistryBaseStore::new(&self.follow, address)
                    .distrust_items(distrusted_items)
                    .await?;
                // The records have no effect in the namespaces that stay in the sync.
                if let Some(running) = self.follow.state.sync_task().filter(|_| drops_namespaces) {
                    RegistryBaseStore::of_task(&self.follow, &running)
                        .record_finish(&running)
                        .await?;
                }
            }
            self.follow.apply_sync_edit(SyncEdit::Begin(task), caller).await
        })
    }
}

/// Fails if the first round would make writes that no operator has confirmed.
fn check_confirmation(planned: &Preview, options: SyncOptions) -> Result<()> {
    let counts = planned.writes_to_confirm();
    if counts == Sides::default()
        || options.is_confirmed
        || injected_bugs::is_enabled(ServerBug::StartUnconfirmed)
    {
        return Ok(());
    }
    Err(Error::Invalid(format!(
        "the sync was not started, because its first writes need a confirmation ({} in the remote registry, {} in this \
         cluster); review the plan, then repeat the request with confirmed=true",
        counts.remote, counts.local
    )))
}

impl RegistrySync {
    /// Waits for a migration that is finishing, because it would delete the marker of the next one.
    ///
    /// A finish that takes longer than [`FINISH_WAIT`] may be stuck on an outdated address or password. The new task
    /// then replaces it.
    async fn wait_for_finish(&self) {
        let deadline = clock::now() + FINISH_WAIT;
        let is_finishing = |task: Arc<SyncTask>| !task.is_read_only && task.phase.is_finishing();
        while self.state.sync_task().is_some_and(is_finishing) && clock::now() < deadline {
            tokio::time::sleep(FINISH_POLL_INTERVAL).await;
        }
    }

    /// Returns whether the bases must be distrusted, because the registry of the running migration was restored.
    pub(in crate::follow) async fn check_restore(
        &self,
        client: &mut Client,
        options: SyncOptions,
    ) -> Result<bool> {
        let running = self.task_and_report()?;
        let Some((task, report)) = running.filter(|(task, _)| task.is_active_migration()) else {
            return Ok(false);
        };
        let counter = report.kept.marker_counter;
        let marker = Marker::read(client).await?;
        let owner = MarkerOwner::of(marker.as_ref(), &self.node, counter);
        if let Some(reason) = owner.halt_reason(&task)
            && !options.take_over
        {
            return Err(Error::Invalid(reason));
        }
        let is_restored = match owner {
            MarkerOwner::Missing | MarkerOwner::Outdated => true,
            // The marker does not show every restore, such as that of a single table. The operator can declare one.
            MarkerOwner::ThisCluster => options.take_over,
            // Both sides may have been restored.
            MarkerOwner::FormerCluster => marker.is_some_and(|marker| marker.is_older_than(counter)),
            MarkerOwner::OtherCluster(_) => false,
        };
        Ok(is_restored && !options.ignores_base)
    }

    /// Validates a sync task and fills in its derived fields. Unless it is a dry run, this also writes this
    /// cluster's marker to the remote registry.
    async fn validate_task(&self, task: &mut SyncTask, options: SyncOptions, is_dry_run: bool) -> Result<()> {
        let url = normalize_registry_address(&task.url)
            .map_err(|error| Error::rejected(Reason::RemoteUnreachable, error.to_string()))?;
        task.url = url.into();
        // Nothing may be written to the remote registry if this cluster rejects the sync task.
        self.log.catch_up().await?;
        // Every request begins with a dry run, so it waits only once.
        if is_dry_run {
            self.wait_for_finish().await;
        }
        let running_task = self.task_and_report()?;
        if let Some((running_task, _)) = &running_task {
            // The state machine compares full URLs, and version 0.3 may have stored the remote registry's URL
            // with credentials.
            if running_task.redacted_url() == *task.url {
                task.url.clone_from(&running_task.url);
            }
            let replacement_check = running_task.check_replacement(task, true);
            replacement_check.map_err(|rejection| Error::Invalid(rejection.to_string()))?;
            if is_dry_run {
                task.bases.clone_from(&running_task.bases);
            }
            if is_dry_run && options.keeps_namespaces && running_task.is_active_migration() {
                task.namespaces.clone_from(&running_task.namespaces);
            }
            if is_dry_run && options.keeps_conflict_winner && running_task.is_active_migration() {
                task.conflict_winner = running_task.conflict_winner;
            }
        }
        let task_with_old_address = running_task.filter(|(running_task, _)| running_task.url != task.url);
        let mut expected_identity =
            task_with_old_address.map(|(_, report)| self.stored_remote_identity(task, &report));
        let mut is_new_address = expected_identity.is_some();
        for url in task.urls() {
            let mut client = pool::new_remote_client(task, url)?;
            let identity = self.query_remote_identity(&mut client, task).await?;
            if is_dry_run {
                self.check_links(&mut client, task).await?;
            }
            match expected_identity.as_deref() {
                Some(expected_identity) if expected_identity == identity || expected_identity.is_empty() => {}
                Some(_) if is_new_address => return Err(Error::Invalid(SyncEditRejection::Busy.to_string())),
                Some(_) => {
                    let reason =
                        format!("{url} belongs to a different registry than the first address in the list");
                    return Err(Error::Invalid(reason));
                }
                None if task.is_read_only => expected_identity = Some(identity),
                None if is_dry_run => {
                    expected_identity = Some(self.check_takeover_allowed(identity, options.take_over)?)
                }
                None => {
                    expected_identity = Some(
                        self.take_over_sync_ownership(&mut client, identity, options.take_over)
                            .await?,
                    )
                }
            }
            is_new_address = false;
        }
        Ok(())
    }

    /// The expected identity of the remote registry: the stored cluster ID of the remote site for read-only
    /// replication, or else this cluster's ID, as written to the remote marker config.
    fn stored_remote_identity(&self, task: &SyncTask, report: &SyncReport) -> String {
        if task.is_read_only {
            report.kept.site.clone()
        } else {
            self.node.cluster_id().to_owned()
        }
    }

    /// The identity of the remote registry, as reported by one of its nodes.
    async fn query_remote_identity(&self, client: &mut Client, task: &SyncTask) -> Result<String> {
        let cluster_id = self.node.cluster_id();
        if task.is_read_only {
            let checked = site_replication::check_primary_cluster(client, task, cluster_id).await;
            return checked.map_err(|error| Error::Invalid(error.to_string()));
        }
        if is_same_cluster(client, cluster_id).await {
            return Err(Error::Invalid(format!(
                "{} is an address of this cluster",
                task.address()
            )));
        }
        Ok(marker::sync_owner_cluster(client).await?.unwrap_or_default())
    }

    /// Fails if the marker names another cluster and `take_over` is not set. Otherwise returns `current_owner`, the
    /// cluster ID in the marker.
    fn check_takeover_allowed(&self, current_owner: String, take_over: bool) -> Result<String> {
        if current_owner.is_empty() || current_owner == self.node.cluster_id() || take_over {
            return Ok(current_owner);
        }
        Err(Error::rejected(
            Reason::AlreadySyncing,
            format!(
                "rnacos cluster {current_owner} is already syncing with that registry; use --take-over to sync from this cluster \
             instead"
            ),
        ))
    }

    /// Writes this cluster's ID to the remote marker in place of `current_owner`, and returns the new ID.
    async fn take_over_sync_ownership(
        &self,
        client: &mut Client,
        current_owner: String,
        take_over: bool,
    ) -> Result<String> {
        self.check_takeover_allowed(current_owner, take_over)?;
        let cluster_id = self.node.cluster_id();
        let running = self.task_and_report()?;
        let counter = running.map_or(0, |(_, report)| report.kept.marker_counter);
        if MarkerOwner::read(client, &self.node, counter).await? != MarkerOwner::ThisCluster {
            marker::acquire_sync_ownership(client, cluster_id, counter).await?;
        }
        Ok(cluster_id.to_owned())
    }
}
