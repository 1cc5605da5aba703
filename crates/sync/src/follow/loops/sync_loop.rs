//! The loop that syncs one kind of resource: configs or services.
//!
//! With many resources, a full listing takes seconds. The loop therefore compares full listings at the start, and
//! afterwards only what has changed. Both sides send change notifications. These do not cover new configs or services,
//! so the loop also polls the resource count every second. Full listings are repeated in the background to catch
//! anything that was missed. The loop itself never waits for a notification connection or a background listing.

use std::collections::HashSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until};

use super::full_listing::{REMOVAL_RELIST_DELAY, RelistDelays, RelistSchedule};
use super::pending_changes::{ChangedKeySet, LocalChanges};
use super::progress::SyncLoopKind;
use super::watch::{RemoteChangeWatcher, WatchableKey};
use super::worker::SyncWorker;
use crate::follow::error::Result;
use crate::follow::pool::RemoteClientPool;
use domain::model::NamespaceId;
use engine::clock;

/// Interval at which the remote registry is polled for new configs or services, and for another cluster
/// syncing with it.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Delay after each comparison of the two registries, so that bursts of changes are copied in one batch.
const BATCH_DELAY: Duration = Duration::from_millis(30);

/// The resources that one comparison of the two registries covers.
pub(in crate::follow) enum ComparisonScope<K> {
    /// All resources, after a full listing. The value is the number of removals that an operator has confirmed.
    Listed(u64),
    /// All resources that are currently known.
    All,
    /// Only the resources that have changed.
    Changed(HashSet<K>),
}

/// Result of polling the remote registry.
pub(in crate::follow) struct PollResult<K> {
    /// Configs or services that have changed remotely, and must be read again and compared.
    pub(in crate::follow) changed: Vec<K>,
    /// Configs or services with a sync action due. They are compared without being read again.
    pub(in crate::follow) due: Vec<K>,
    /// Whether a full listing is needed to find out what has changed.
    pub(in crate::follow) needs_full_listing: bool,
    /// Whether deletions are waiting to be confirmed by another full listing.
    pub(in crate::follow) has_deletions_to_recheck: bool,
}

/// The connections and state that a sync loop uses.
pub(in crate::follow) struct SyncContext<K> {
    pub(in crate::follow) worker: Arc<SyncWorker>,
    pub(in crate::follow) pool: RemoteClientPool,
    pub(in crate::follow) watch: Arc<RemoteChangeWatcher<K>>,
    /// The synced namespaces.
    pub(in crate::follow) namespaces: Vec<NamespaceId>,
}

impl<K: WatchableKey> SyncContext<K> {
    pub(in crate::follow) fn new(worker: Arc<SyncWorker>) -> SyncContext<K> {
        SyncContext {
            worker,
            pool: RemoteClientPool::default(),
            watch: Arc::default(),
            namespaces: Vec::new(),
        }
    }

    /// Converts a context for syncing configs into one for services, or vice versa, keeping its connections
    /// and namespaces.
    pub(in crate::follow) fn for_other_resource_kind<L: WatchableKey>(self) -> SyncContext<L> {
        SyncContext {
            pool: self.pool,
            namespaces: self.namespaces,
            ..SyncContext::new(self.worker)
        }
    }
}

/// A kind of resource that is synced (configs or services). A value of the implementing type holds the last known
/// remote state of those resources.
pub(in crate::follow) trait SyncedKind: Sized + Send {
    /// The key that identifies one config or service.
    type Key: WatchableKey;
    /// The sync loop under which progress for this resource kind is reported.
    const LOOP_KIND: SyncLoopKind;
    /// Intervals between full listings when there are no notifications.
    const RELIST_DELAYS: RelistDelays;
    /// Number of changed resources above which a full listing is faster than reading each one.
    const FULL_LISTING_THRESHOLD: usize;

    /// The pending local changes for this resource kind.
    fn local_changes(changes: &LocalChanges) -> &ChangedKeySet<Self::Key>;
    /// Lists all resources of this kind in the remote registry.
    fn list(context: &mut SyncContext<Self::Key>) -> impl Future<Output = Result<Self>> + Send;
    /// Subscribes to remote change notifications for all resources of this kind.
    fn watch_all(&self, watch: &RemoteChangeWatcher<Self::Key>);
    /// Resolves change notifications to the configs or services that they refer to.
    fn resolve_notified(&self, notified: HashSet<Self::Key>, namespaces: &[NamespaceId]) -> Vec<Self::Key>;
    /// The resources whose known remote state differs from a newer full listing. They are read again, because
    /// the listing may be older than an individual read.
    fn differences(&mut self, new_listing: Self) -> Vec<Self::Key>;
    /// Polls for changes that notifications do not cover.
    fn poll(
        &mut self,
        context: &mut SyncContext<Self::Key>,
    ) -> impl Future<Output = Result<PollResult<Self::Key>>> + Send;
    /// Re-reads the given resources from the remote registry, and subscribes to their change notifications.
    fn read(
        &mut self,
        context: &mut SyncContext<Self::Key>,
        names: &[Self::Key],
    ) -> impl Future<Output = Result<()>> + Send;
    /// Compares both registries once, and copies what has changed.
    fn compare(
        &mut self,
        context: &mut SyncContext<Self::Key>,
        scope: ComparisonScope<Self::Key>,
    ) -> impl Future<Output = Result<()>> + Send;
}

/// Syncs both registries until the future is dropped. `confirmed_removals` is the number of removals that an operator
/// has confirmed.
pub(in crate::follow) async fn run_sync_loop<S: SyncedKind>(
    worker: Arc<SyncWorker>,
    mut confirmed_removals: u64,
) {
    let mut context = SyncContext::new(worker);
    let mut watch_task = JoinSet::new();
    watch_task.spawn(Arc::clone(&context.watch).run(context.worker.task.clone()));
    loop {
        if let Err(error) = run_sync_round::<S>(&mut context, &mut confirmed_removals).await {
            context.worker.record_failure(S::LOOP_KIND, &error);
            context.pool.handle_error(&error);
            context.watch.advance_connection_epoch();
            sleep(error.backoff()).await;
        }
    }
}

/// Compares full listings, then syncs incremental changes. Returns when full listings must be compared again.
async fn run_sync_round<S: SyncedKind>(
    context: &mut SyncContext<S::Key>,
    confirmed_removals: &mut u64,
) -> Result<()> {
    let worker = Arc::clone(&context.worker);
    let client = context.pool.connect(&worker.task).await?;
    worker.verify_sync_ownership(client).await?;
    context.namespaces = worker.sync_namespaces(&mut context.pool).await?;
    let links = worker.listed_links();
    let started = clock::now();
    let began_ms = clock::wall_ms();
    let mut remote_state = S::list(context).await?;
    let listing_duration = started.elapsed();
    remote_state.watch_all(&context.watch);
    // An operator's confirmation covers only the deletions that are pending now, not later ones.
    remote_state
        .compare(
            context,
            ComparisonScope::Listed(std::mem::take(confirmed_removals)),
        )
        .await?;
    if S::LOOP_KIND == SyncLoopKind::Configs {
        worker.on_configs_compared(links).await?;
    }
    worker.record_comparison(S::LOOP_KIND, began_ms);
    let listing_context = SyncContext {
        worker,
        pool: context.pool.clone(),
        watch: Arc::clone(&context.watch),
        namespaces: context.namespaces.clone(),
    };
    let schedule = RelistSchedule::default();
    let (lists, listing_receiver) = mpsc::channel(1);
    tokio::select! {
        biased;
        result = Box::pin(sync_incrementally(&mut remote_state, context, listing_receiver, &schedule)) => result,
        result = Box::pin(relist_periodically::<S>(listing_context, lists, listing_duration, &schedule)) => result.map(|never| match never {}),
    }
}

/// Periodically reads full listings of the remote registry and sends them to the sync loop. The first delay is based on
/// the duration of the initial listing.
async fn relist_periodically<S: SyncedKind>(
    mut context: SyncContext<S::Key>,
    lists: Sender<Result<S>>,
    mut listing_duration: Duration,
    schedule: &RelistSchedule,
) -> Result<Infallible> {
    loop {
        schedule
            .wait_until_due(listing_duration, S::RELIST_DELAYS, context.watch.is_connected())
            .await;
        let started = clock::now();
        let listed = S::list(&mut context).await;
        listing_duration = started.elapsed();
        // The send cannot fail: the receiver lives as long as this future.
        drop(lists.send(listed).await);
    }
}

/// Syncs incremental changes from either registry.
async fn sync_incrementally<S: SyncedKind>(
    remote_state: &mut S,
    context: &mut SyncContext<S::Key>,
    mut lists: Receiver<Result<S>>,
    schedule: &RelistSchedule,
) -> Result<()> {
    let worker = Arc::clone(&context.worker);
    let watch = Arc::clone(&context.watch);
    let local_changes = S::local_changes(&worker.dependencies.follow.changes);
    let mut listed_at = clock::now();
    let mut next_poll = clock::now() + POLL_INTERVAL;
    loop {
        let new_listing = tokio::select! {
            biased;
            Some(new_listing) = lists.recv() => Some(new_listing?),
            () = local_changes.wait_for_change() => None,
            () = watch.pending.wait_for_change() => None,
            () = sleep_until(next_poll) => None,
        };
        let mut scope = local_changes
            .take()
            .map_or(ComparisonScope::All, ComparisonScope::Changed);
        let mut changed = match watch.pending.take() {
            Some(notified) => remote_state.resolve_notified(notified, &context.namespaces),
            None => {
                remote_state.watch_all(&watch);
                schedule.request();
                Vec::new()
            }
        };
        if let Some(new_listing) = new_listing {
            changed.extend(remote_state.differences(new_listing));
            scope = ComparisonScope::Listed(0);
            listed_at = clock::now();
        }
        let mut due = Vec::new();
        if clock::now() >= next_poll {
            let client = context.pool.primary_client()?;
            worker.verify_sync_ownership(client).await?;
            if worker.sync_namespaces(&mut context.pool).await? != context.namespaces {
                return Ok(());
            }
            if S::LOOP_KIND == SyncLoopKind::Configs && worker.has_new_links() {
                return Ok(());
            }
            let polled = remote_state.poll(context).await?;
            if polled.needs_full_listing
                || (polled.has_deletions_to_recheck && listed_at.elapsed() > REMOVAL_RELIST_DELAY)
            {
                schedule.request();
            }
            changed.extend(polled.changed);
            due = polled.due;
            next_poll = clock::now() + POLL_INTERVAL;
        }
        changed.sort_unstable();
        changed.dedup();
        if changed.len() > S::FULL_LISTING_THRESHOLD {
            return Ok(());
        }
        remote_state.read(context, &changed).await?;
        if worker.task.is_read_only && !changed.is_empty() {
            // The data that was just read may come from a remote cluster that was just restored from a
            // backup, so verify its cluster ID.
            worker
                .verify_sync_ownership(context.pool.primary_client()?)
                .await?;
        }
        if let ComparisonScope::Changed(names) = &mut scope {
            names.extend(changed.into_iter().chain(due));
        }
        let is_up_to_date = matches!(scope, ComparisonScope::Listed(_)) || watch.is_connected();
        if !matches!(&scope, ComparisonScope::Changed(keys) if keys.is_empty()) {
            remote_state.compare(context, scope).await?;
            sleep(BATCH_DELAY).await;
        }
        if is_up_to_date {
            worker.record_comparison(S::LOOP_KIND, clock::wall_ms())
        } else {
            worker.record_progress(S::LOOP_KIND)
        }
    }
}

impl SyncWorker {
    /// Records the time of a full comparison of the two registries; `at_ms` is Unix time in milliseconds.
    fn record_comparison(&self, loop_kind: SyncLoopKind, at_ms: i64) {
        self.record_progress(loop_kind);
        match loop_kind {
            SyncLoopKind::Configs => self.lock_report().configs_ms = at_ms,
            _ => self.lock_report().instances_ms = at_ms,
        }
    }
}
