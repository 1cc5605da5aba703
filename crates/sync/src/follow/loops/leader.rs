//! Starts and stops the registry sync on this node as leadership changes.
//!
//! Only the leader syncs. A partitioned node may believe for some time that it is still the leader. It therefore stops
//! when it has not heard from a quorum for `HANDOVER_WAIT`, and its successor waits equally long after its election.
//! Two nodes never sync at the same time.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use super::sync_loop::run_sync_loop;
use super::worker::{SyncDependencies, SyncWorker};
use crate::follow::items::bases::RegistryBaseStore;
use crate::follow::items::remote_configs::RemoteConfigs;
use crate::follow::mirrors::instances::RemoteServices;
use domain::follow::report::SyncReport;
use domain::follow::{SyncPhase, SyncTask};
use engine::clock;
use engine::cluster::BoxFuture;

/// Time after which a node without a quorum stops syncing, and for which a new leader waits before it starts.
const HANDOVER_WAIT: Duration = Duration::from_secs(5);
/// Interval at which this node checks whether it is the leader, and whether the registry sync task has
/// changed.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Interval at which other nodes read the registry sync task for their metrics.
const METRICS_READ_INTERVAL: Duration = Duration::from_secs(5);
/// Interval at which the leader polls for a registry sync task while there is none.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Runs the sync whenever this node is the leader and there is a registry sync task. Runs until it is
/// cancelled.
pub fn run(dependencies: Arc<SyncDependencies>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut leads_since: Option<Instant> = None;
        let mut handled_confirmation_count = None;
        let mut metrics_read_at = clock::now();
        loop {
            sleep(CHECK_INTERVAL).await;
            let now = clock::now();
            if !is_leader(&dependencies) {
                leads_since = None;
                if now >= metrics_read_at + METRICS_READ_INTERVAL {
                    metrics_read_at = now;
                    drop(read_sync_task(&dependencies).await);
                }
                continue;
            }
            let since = *leads_since.get_or_insert(now);
            if now < since + HANDOVER_WAIT {
                continue;
            }
            let Some((task, report)) = read_sync_task(&dependencies).await else {
                handled_confirmation_count = None;
                sleep(IDLE_POLL_INTERVAL).await;
                continue;
            };
            let has_new_confirmation =
                *handled_confirmation_count.get_or_insert(task.confirmed) != task.confirmed;
            let Some(worker) = SyncWorker::open(
                &dependencies,
                RegistryBaseStore::of_task(&dependencies.follow, &task),
                task,
                report,
                has_new_confirmation,
            )
            .await
            else {
                continue;
            };
            // `rnacos follow resume --remove` confirms pending deletions before it resumes the registry sync, so
            // a paused sync must not consume the confirmation.
            if worker.task.phase == SyncPhase::Running {
                handled_confirmation_count = Some(worker.task.confirmed);
            }
            tracing::info!(url = %worker.task.redacted_url(), phase = worker.task.phase.as_str(), "started sync with the remote registry");
            // Boxed, because the compiler cannot prove that such a large future is `Send`.
            let work: BoxFuture<'static, ()> = Box::pin(Arc::clone(&worker).run_sync_loops());
            tokio::select! {
                biased;
                () = wait_for_quorum_loss(&dependencies) => {
                    tracing::warn!("stopped sync with the remote registry on this node; another node of the cluster will continue it");
                    leads_since = None;
                }
                _no_more_writes = worker.wait_for_task_change() => {}
                () = work => {}
            }
        }
    })
}

fn is_leader(dependencies: &SyncDependencies) -> bool {
    dependencies.follow.log.consensus().status().leads()
}

/// The registry sync task and its latest progress report; `None` if there is none or it cannot be read at the
/// moment.
async fn read_sync_task(dependencies: &Arc<SyncDependencies>) -> Option<(SyncTask, SyncReport)> {
    let follow = Arc::clone(&dependencies.follow);
    let read = dependencies
        .follow
        .task_failures
        .run_blocking(move || follow.task_and_report());
    read.await.flatten()
}

/// Completes when this node is no longer the leader, or has not heard from a quorum for [`HANDOVER_WAIT`].
async fn wait_for_quorum_loss(dependencies: &SyncDependencies) {
    let mut quorum_seen_at = clock::now();
    while is_leader(dependencies) {
        let requested_at = clock::now();
        match timeout_at(quorum_seen_at + HANDOVER_WAIT, dependencies.follow.log.catch_up()).await {
            Ok(Ok(())) => quorum_seen_at = requested_at,
            Ok(Err(_)) if clock::now() < quorum_seen_at + HANDOVER_WAIT => {}
            _ => return,
        }
        sleep(CHECK_INTERVAL).await;
    }
}

impl SyncWorker {
    /// Completes when the registry sync task has changed, and the writes in progress are recorded.
    async fn wait_for_task_change(&self) -> tokio::sync::RwLockWriteGuard<'_, ()> {
        while read_sync_task(&self.dependencies)
            .await
            .is_none_or(|(task, _)| task == self.task)
            && !self.has_paused.load(Ordering::Relaxed)
        {
            sleep(CHECK_INTERVAL).await;
        }
        self.locks.item_writes.write().await
    }

    async fn run_sync_loops(self: Arc<Self>) {
        match self.task.phase {
            SyncPhase::Running => {
                let _recording = self.dependencies.follow.changes.start_recording();
                // Spawned as separate tasks, because comparing long lists is CPU-intensive. They are
                // cancelled with the parent task.
                let mut tasks = JoinSet::new();
                tasks.spawn(run_sync_loop::<RemoteConfigs>(
                    Arc::clone(&self),
                    self.confirmed_removals.configs,
                ));
                tasks.spawn(run_sync_loop::<RemoteServices>(
                    Arc::clone(&self),
                    self.confirmed_removals.instances,
                ));
                let persistent_worker = Arc::clone(&self);
                tasks.spawn(async move { persistent_worker.run_persistent_sync().await });
                let check_worker = Arc::clone(&self);
                let periodic_worker = Arc::clone(&self);
                tasks.spawn(async move { check_worker.run_consistency_checks().await });
                tasks.spawn(async move { periodic_worker.run_periodic_sync().await });
                if !self.task.is_read_only {
                    let marker_worker = Arc::clone(&self);
                    tasks.spawn(async move { marker_worker.run_marker_counter().await });
                }
                tokio::select! {
                    biased;
                    Some(Err(error)) = tasks.join_next() => tracing::error!(%error, "registry sync task failed; restarting it"),
                    () = Box::pin(self.run_heartbeats()) => {}
                    () = self.report_periodically() => {}
                }
            }
            SyncPhase::Paused => {
                tokio::join!(
                    Box::pin(self.run_heartbeats()),
                    Box::pin(self.watch_marker()),
                    self.report_periodically()
                );
            }
            SyncPhase::Ending | SyncPhase::Dropping => {
                tokio::select! {
                    biased;
                    () = Box::pin(self.finish_sync()) => {}
                    () = self.report_periodically() => {}
                }
            }
        }
    }
}
