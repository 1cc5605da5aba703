//! State shared by the registry sync loops.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, RwLock};

use super::progress::SyncProgress;
use super::sync_state::SyncState;
use crate::follow::RegistrySync;
use crate::follow::items::bases::RegistryBaseStore;
use crate::follow::items::selection::SyncBacklog;
use domain::follow::report::SyncReport;
use domain::follow::{SyncKey, SyncPhase, SyncTask};
use engine::clock;
use rnacos_service::ai::prompts_and_skills::AiResources;
use rnacos_service::config::Configs;
use rnacos_service::namespace::Namespaces;
use rnacos_service::naming::ServiceRegistry;

/// The service-layer components through which the registry sync reads and writes local data.
#[derive(Debug)]
pub struct SyncDependencies {
    /// Stores the registry sync task and its last-synced state.
    pub follow: Arc<RegistrySync>,
    /// Configs of this cluster.
    pub configs: Arc<Configs>,
    /// Namespaces of this cluster.
    pub namespaces: Namespaces,
    /// Services and instances of this cluster.
    pub registry: Arc<ServiceRegistry>,
    /// Prompts and skills of this cluster.
    pub resources: Arc<AiResources>,
    /// Health checks of this node.
    pub probes: Arc<engine::probe::ProbeRunner>,
}

/// The registry sync worker, which runs on the leader.
pub(in crate::follow) struct SyncWorker {
    pub(in crate::follow) dependencies: Arc<SyncDependencies>,
    pub(in crate::follow) task: SyncTask,
    pub(in crate::follow) bases: Arc<RegistryBaseStore>,
    pub(in crate::follow) config_backlog: tokio::sync::Mutex<SyncBacklog>,
    /// Wakes the loop that syncs persistent instances.
    pub(in crate::follow) persistent_lists_ready: Notify,
    /// Wakes the loop that raises the counter in the marker.
    pub(in crate::follow) items_synced: Notify,
    /// The pending deletions that an operator has just confirmed.
    pub(in crate::follow) confirmed_removals: ConfirmedRemovals,
    pub(in crate::follow) locks: LoopLocks,
    /// Whether this worker has paused the sync. It is then replaced, even if the sync is resumed immediately.
    pub(in crate::follow) has_paused: AtomicBool,
    sync_state: Mutex<SyncState>,
    report: Mutex<SyncReport>,
    progress: Mutex<SyncProgress>,
}

/// Locks that coordinate the concurrent sync loops.
#[derive(Debug, Default)]
pub(in crate::follow) struct LoopLocks {
    /// Read-locked while an item is written, so that a pause leaves no write pending.
    pub(in crate::follow) item_writes: RwLock<()>,
    /// Read-locked during each heartbeat. Code that removes mirrored instances takes the write lock to wait
    /// for heartbeats in flight.
    pub(in crate::follow) heartbeats: RwLock<()>,
    /// Held while the namespaces of both registries are compared.
    pub(in crate::follow) comparing_namespaces: tokio::sync::Mutex<()>,
    /// Held from reading the progress report until it is stored, so that an older report does not replace a
    /// newer one.
    pub(in crate::follow) reporting: tokio::sync::Mutex<()>,
}

/// Number of pending deletions that an operator saw in the sync status and confirmed. At most this many deletions are
/// executed.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::follow) struct ConfirmedRemovals {
    pub(in crate::follow) configs: u64,
    pub(in crate::follow) instances: u64,
}

impl SyncWorker {
    /// Creates a worker from the stored state of the registry sync task. `None` if that state cannot be read
    /// at the moment.
    pub(in crate::follow) async fn open(
        dependencies: &Arc<SyncDependencies>,
        bases: Arc<RegistryBaseStore>,
        task: SyncTask,
        previous_report: SyncReport,
        has_new_confirmation: bool,
    ) -> Option<Arc<SyncWorker>> {
        let state = Arc::clone(&dependencies.follow.state);
        let sync_state = dependencies.follow.state_failures.run_blocking(move || {
            let mut sync_state = SyncState::default();
            let read = state.for_each_sync_record(|key, record| {
                if let SyncKey::Copy(service, endpoint) = key {
                    sync_state
                        .services
                        .entry(service)
                        .or_default()
                        .set_sync_record(&endpoint, Some(record));
                }
            });
            read.map(|()| sync_state)
        });
        let sync_state = sync_state.await?;
        let confirmed_removals = if has_new_confirmation {
            ConfirmedRemovals {
                configs: previous_report.config_removals.unconfirmed,
                instances: previous_report.instance_removals.unconfirmed,
            }
        } else {
            ConfirmedRemovals::default()
        };
        let mut report = SyncReport {
            node: dependencies.follow.node.id(),
            since_ms: clock::wall_ms(),
            ..previous_report
        };
        if task.phase == SyncPhase::Running {
            report.displaced_by.clear();
        } else {
            report.differences = Vec::new();
            report.difference_count = 0;
        }
        Some(Arc::new(SyncWorker {
            dependencies: Arc::clone(dependencies),
            task,
            confirmed_removals,
            sync_state: Mutex::new(sync_state),
            report: Mutex::new(report),
            bases,
            config_backlog: tokio::sync::Mutex::default(),
            persistent_lists_ready: Notify::new(),
            items_synced: Notify::new(),
            locks: LoopLocks::default(),
            has_paused: AtomicBool::new(false),
            progress: Mutex::default(),
        }))
    }

    pub(in crate::follow) fn lock_sync_state(&self) -> MutexGuard<'_, SyncState> {
        self.sync_state.lock()
    }

    pub(in crate::follow) fn lock_report(&self) -> MutexGuard<'_, SyncReport> {
        self.report.lock()
    }

    pub(in crate::follow) fn lock_progress(&self) -> MutexGuard<'_, SyncProgress> {
        self.progress.lock()
    }

    /// Monotonic time, in milliseconds.
    pub(in crate::follow) fn now_ms(&self) -> u64 {
        self.dependencies.registry.discovery.now_ms()
    }

    /// ID of this cluster, which is written to the metadata of the instances that it syncs to the remote registry.
    pub(in crate::follow) fn cluster_id(&self) -> &str {
        self.dependencies.follow.node.cluster_id()
    }
}
