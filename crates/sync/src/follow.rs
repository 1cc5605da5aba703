//! Syncs with a remote registry. There are two use cases:
//!
//! * Live migration: applications move from a running Nacos or r-nacos to this cluster, one by one. Configs, services
//!   and instances are synced in both directions.
//! * Replication from another site: the remote registry is an rnacos cluster, of which this one keeps read-only copies
//!   (`site_replication`).
//!
//! The replicated state contains the registry sync task and its sync state. `domain::follow` makes all decisions.
//!
//! | module | contents |
//! |---|---|
//! | [`requests`] | what an operator asks for: preview, start, resolve conflicts, and finish |
//! | [`loops`] | the background work of the leader |
//! | `items` | how each kind of stored item is read, compared and copied |
//! | `mirrors` | how ephemeral instances are mirrored on the other side |
//!
//! The leader ([`loops::leader`]) runs these loops:
//!
//! | loop | purpose |
//! |---|---|
//! | `sync_loop`, once for `configs` and once for `instances` | reads changes, compares, and copies |
//! | `persistent` | syncs the persistent instances in the lists of `instances` |
//! | `watch`, for each of these | maintains the connections for notifications |
//! | `heartbeats` | sends heartbeats for the instances that were synced to the remote registry |
//! | `consistency_check` | compares what applications receive on both sides |
//! | `periodic_sync` | syncs gray versions, prompts, skills, and implicit namespaces |
//! | `marker_counter` | raises the counter in the marker after changes, so that a restore is detected |
//! | `progress` | stores the report |

mod error;
mod items;
mod key_format;
pub mod loops;
mod marker;
mod mirrors;
mod pool;
pub mod requests;
mod site_replication;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

pub(crate) use self::items::bases::{BasesByItem, RegistryBaseStore, guarded_caller};
pub use self::items::registries::{BaseSelection, RegistryAddress};
use self::loops::pending_changes::LocalChanges;
pub use self::loops::worker::SyncDependencies;
use self::marker::MarkerOwner;
pub use self::site_replication::SiteInfo;
pub(crate) use self::site_replication::is_same_cluster;
pub use domain::api::sync::{HeldDeletion, OverwrittenContent, SyncStatus};
pub use domain::follow::report::{PendingRemovals, SyncReport};
use domain::follow::{ItemBase, SyncEdit, SyncEditRejection, SyncKey, SyncKeyRange, SyncRecord};
pub use domain::follow::{SyncPhase, SyncSide, SyncTask};
use domain::model::ConfigKey;
use domain::state::{Command, NAMING_BATCH_MAX, Outcome, Reader};
use engine::clock;
use engine::cluster::BoxFuture;
use engine::error::{Error, Result};
use engine::metrics::{MetricsWriter, names};
use rnacos_service::SharedDependencies;
use rnacos_service::base::caller::Caller;
use rnacos_service::base::error_mapping::{table_read_error, unexpected_outcome_error};
use rnacos_service::base::failure_log::FailureLog;
use rnacos_service::base::node::ThisNode;
use rnacos_service::base::replicated_log::ReplicatedLog;

/// How long `resume` waits for the remote registry.
const MARKER_READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Manages syncing with a remote registry, and reports its progress.
#[derive(Debug)]
pub struct RegistrySync {
    log: ReplicatedLog,
    pub(crate) state: Arc<Reader>,
    node: Arc<ThisNode>,
    /// Wakes the registry sync loops.
    changes: Arc<LocalChanges>,
    /// The latest registry sync task and progress report that this node has read, for metrics.
    cached_task: Mutex<Option<(SyncTask, SyncReport)>>,
    /// Logs failures to read the registry sync task from storage.
    task_failures: FailureLog,
    /// Logs failures to read the sync records from storage.
    state_failures: FailureLog,
    /// The reason for each MCP server that is not synced because of its name, by the key of its summary.
    mcp_namesakes: Mutex<BTreeMap<ConfigKey, String>>,
}

impl RegistrySync {
    /// Creates the registry sync service.
    pub fn new(shared: &SharedDependencies, changes: Arc<LocalChanges>) -> RegistrySync {
        RegistrySync {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            node: Arc::clone(&shared.node),
            changes,
            cached_task: Mutex::default(),
            task_failures: FailureLog::new("reading the registry sync task"),
            state_failures: FailureLog::new("reading the registry sync state"),
            mcp_namesakes: Mutex::default(),
        }
    }

    /// Pauses, resumes or ends the registry sync. Resuming accepts a remote site that was restored from a
    /// backup.
    ///
    /// # Errors
    /// There is no registry sync task, it is finishing, or the Raft write fails.
    pub async fn set_phase(self: &Arc<Self>, phase: SyncPhase, caller: &Caller) -> Result<()> {
        // The state checks this too, but only after the steps below.
        if let Some(task) = self.state.sync_task() {
            let transition = task.phase.check_transition(phase);
            transition.map_err(|rejection| Error::Invalid(rejection.to_string()))?;
            // The record takes effect with the phase, so it also covers a finish that the leader never completes.
            if phase.is_finishing() && !task.is_read_only {
                RegistryBaseStore::of_task(self, &task)
                    .record_finish(&task)
                    .await?;
            }
        }
        let is_restored = |(_, report): (SyncTask, SyncReport)| report.kept.restored.is_some();
        if phase == SyncPhase::Running && self.task_and_report()?.is_some_and(is_restored) {
            self.confirm_removals(caller).await?;
        }
        if phase == SyncPhase::Running {
            self.require_own_marker().await?;
        }
        self.apply_sync_edit(SyncEdit::SetPhase(phase), caller).await
    }

    /// Fails if a migration needs a takeover. If the remote registry does not respond, the sync checks that later.
    fn require_own_marker(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let Some((task, report)) = self.task_and_report()?.filter(|(task, _)| !task.is_read_only) else {
                return Ok(());
            };
            let mut pool = pool::RemoteClientPool::default();
            let counter = report.kept.marker_counter;
            let reading = async { MarkerOwner::read(pool.connect(&task).await?, &self.node, counter).await };
            let reason = match tokio::time::timeout(MARKER_READ_TIMEOUT, reading).await {
                Ok(Ok(owner)) => owner.halt_reason(&task).unwrap_or_default(),
                Ok(Err(_)) | Err(_) => report.halt_reason,
            };
            if reason.is_empty() {
                Ok(())
            } else {
                Err(Error::Invalid(reason))
            }
        })
    }

    /// Confirms the deletions that the registry sync is holding back for operator confirmation.
    ///
    /// # Errors
    /// Same as [`RegistrySync::set_phase`].
    pub async fn confirm_removals(&self, caller: &Caller) -> Result<()> {
        self.require_own_marker().await?;
        self.apply_sync_edit(SyncEdit::Confirm, caller).await
    }

    /// Clears the list of config contents that were overwritten in sync conflicts. They remain in the
    /// history.
    ///
    /// # Errors
    /// Same as [`RegistrySync::set_phase`].
    pub async fn dismiss_conflicts(self: &Arc<Self>) -> Result<()> {
        match self.state.sync_task() {
            Some(task) => self.dismiss_conflicts_of(&task).await,
            None => Ok(()),
        }
    }

    /// The items that have had a conflict in the running sync.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub async fn conflicts(self: &Arc<Self>) -> Result<Vec<String>> {
        let Some(task) = self.state.sync_task() else {
            return Ok(Vec::new());
        };
        let bases = RegistryBaseStore::of_task(self, &task)
            .load(vec![SyncKeyRange::All])
            .await?;
        Ok(bases
            .iter()
            .filter_map(|(key, known)| known.own.conflict.map(|_| key.to_string()))
            .collect())
    }

    async fn dismiss_conflicts_of(self: &Arc<Self>, task: &SyncTask) -> Result<()> {
        let bases = RegistryBaseStore::of_task(self, task);
        let conflicts = bases
            .load(vec![SyncKeyRange::All])
            .await?
            .into_iter()
            .filter(|(_, known)| known.own.conflict.is_some());
        let updates = conflicts
            .map(|(key, known)| {
                (
                    key,
                    ItemBase {
                        conflict: None,
                        ..known.own
                    },
                )
            })
            .collect();
        bases.store(updates).await.map(drop)
    }

    /// The registry sync task and its progress; `None` if there is none. Reads from storage, so call it from
    /// a blocking thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn status(self: &Arc<Self>) -> Result<Option<SyncStatus>> {
        let Some((task, mut report)) = self.task_and_report()? else {
            return Ok(None);
        };
        let mut lost = Vec::new();
        let mut instance_conflicts = Vec::new();
        let mut undecided = Vec::new();
        let mut held_deletions = Vec::new();
        let read = RegistryBaseStore::of_task(self, &task).for_each(&[SyncKeyRange::All], |key, bases| {
            if bases.own.undecided.is_some() && task.includes_namespace(&key.namespace_id()) {
                undecided.push(key.to_string());
            }
            if let Some(side) = bases.own.held_deletion
                && task.includes_namespace(&key.namespace_id())
            {
                held_deletions.push(HeldDeletion {
                    item: key.to_string(),
                    is_local: side == SyncSide::Local,
                });
            }
            match (key, bases.own.conflict) {
                (SyncKey::Config(key), Some(md5)) => lost.push(OverwrittenContent {
                    namespace_id: key.namespace_id().to_string(),
                    group_name: key.group().to_owned(),
                    data_id: key.data_id().to_owned(),
                    md5: md5.to_string(),
                }),
                (SyncKey::Persistent(service, endpoint), Some(_)) => {
                    instance_conflicts.push(format!("{endpoint} of {}", key_format::service_path(&service)))
                }
                _ => {}
            }
        });
        read.map_err(table_read_error)?;
        let now_ms = clock::wall_ms();
        Ok(Some(SyncStatus {
            url: task.redacted_url().into(),
            user: task.user,
            phase: task.phase.as_str().into(),
            decides: match task.conflict_winner {
                SyncSide::Remote => "theirs".into(),
                SyncSide::Local => "ours".into(),
            },
            namespaces: task.namespaces.iter().map(ToString::to_string).collect(),
            is_read_only: task.is_read_only,
            decrypts: task.decrypts,
            is_restored: std::mem::take(&mut report.kept).restored.is_some(),
            lag_ms: report.lag_ms(now_ms),
            is_stale: report.stale_item_count(task.is_read_only, now_ms) > 0,
            report,
            lost,
            instance_conflicts,
            undecided,
            held_deletions,
            has_base: !task.bases.is_empty(),
        }))
    }

    /// The registry sync task and its latest progress report.
    fn task_and_report(&self) -> Result<Option<(SyncTask, SyncReport)>> {
        let stored = self.state.sync_task_with_report().map_err(table_read_error)?;
        let stored = stored.map(|(task, report)| (task, SyncReport::from_stored(&report)));
        (*self.cached_task.lock()).clone_from(&stored);
        Ok(stored)
    }

    async fn apply_sync_edit(&self, edit: SyncEdit, caller: &Caller) -> Result<()> {
        match self.log.propose(caller, Command::Follow(Box::new(edit))).await? {
            Outcome::FollowDone => Ok(()),
            Outcome::FollowRefused(rejection @ SyncEditRejection::NoTask) => {
                Err(Error::NotFound(rejection.to_string()))
            }
            Outcome::FollowRefused(rejection) => Err(Error::Invalid(rejection.to_string())),
            other => Err(unexpected_outcome_error(other)),
        }
    }

    /// Stores or deletes any number of last-synced records, each describing an item as last seen equal in both
    /// registries.
    async fn store_sync_records(&self, records: Vec<(SyncKey, Option<SyncRecord>)>) -> Result<()> {
        for batch in records.chunks(NAMING_BATCH_MAX) {
            self.apply_sync_edit(SyncEdit::PutRecords(batch.to_vec()), &Caller::registry_sync())
                .await?;
        }
        Ok(())
    }

    pub(crate) fn render_metrics(&self, page: &mut MetricsWriter) {
        let cached = self.cached_task.lock().clone();
        let now_ms = clock::wall_ms();
        // Omit the lag metric when no sync is running, so that no alert fires.
        let lag_s = match &cached {
            Some((task, report)) if task.phase == SyncPhase::Running => {
                // Before the first comparison, the lag is the time since the registry sync task started.
                let lag_ms = report.lag_ms(now_ms).unwrap_or(now_ms - report.since_ms);
                lag_ms as f64 / 1_000.0
            }
            _ => f64::NAN,
        };
        let is_read_only = cached.as_ref().is_some_and(|(task, _)| task.is_read_only);
        let report = cached.map(|(_, report)| report);
        page.add_float(&names::FOLLOW_LAG, &[], lag_s);
        let report = report.unwrap_or_default();
        let is_halted = report.kept.restored.is_some()
            || !report.displaced_by.is_empty()
            || !report.halt_reason.is_empty();
        let stale = report.stale_item_count(is_read_only, now_ms);
        page.add_integer(&names::FOLLOW_COPIES, &[("side", "here")], report.copies_here);
        page.add_integer(&names::FOLLOW_COPIES, &[("side", "there")], report.copies_there);
        page.add_integer(&names::FOLLOW_WAITING, &[], report.pending_removal_count());
        page.add_integer(&names::FOLLOW_STALE, &[], stale);
        page.add_integer(&names::FOLLOW_DIFFERENCES, &[], report.difference_count);
        page.add_float(
            &names::FOLLOW_STANDSTILL,
            &[],
            report.standstill_ms as f64 / 1_000.0,
        );
        page.add_integer(&names::FOLLOW_HALTED, &[], u64::from(is_halted));
    }
}
