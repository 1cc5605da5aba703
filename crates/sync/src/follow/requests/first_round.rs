//! The first round of a sync, which meets everything that has happened on both sides while no sync was running.
//!
//! Without confirmation, it only creates items in this cluster, and copies remote changes of items that are unchanged
//! since their import. Remote changes after a finish are not copied at all; they are undecided.

use std::collections::BTreeSet;
use std::sync::Arc;

use client::{Client, Product};
use futures_util::future::try_join_all;

use super::start::SyncOptions;
use crate::follow::error::{Result, SyncError, isolate_item_failure};
use crate::follow::items::selection::ListedItem;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::{REQUEST_CONCURRENCY, RemoteClientPool};
use crate::follow::{SyncKey, SyncSide, SyncTask};
use domain::follow::{Decision, Fingerprint, ItemWrite, Sides};
use domain::model::NamespaceId;
use migration::sync::{Comparison, RemoteRegistry};

/// The namespaces that get a first round when a task starts.
pub(super) struct FirstRound {
    is_read_only: bool,
    /// The sync that the task continues. Its namespaces have had their first round.
    continued: Option<Arc<SyncTask>>,
    /// The namespaces whose last sync with the registry was finished.
    finished: BTreeSet<NamespaceId>,
}

impl FirstRound {
    pub(super) async fn new(worker: &SyncWorker, options: SyncOptions) -> Result<FirstRound> {
        let starts_again = options.take_over || options.ignores_base;
        let running = worker.dependencies.follow.state.sync_task();
        let mut finished = worker.bases.finished_namespaces().await?;
        finished.retain(|id| worker.task.includes_namespace(id));
        Ok(FirstRound {
            is_read_only: worker.task.is_read_only,
            continued: running.filter(|task| task.is_active_migration() && !starts_again),
            finished,
        })
    }

    fn includes(&self, key: &SyncKey) -> bool {
        let is_continued = |task: &Arc<SyncTask>| task.includes_namespace(&key.namespace_id());
        !self.is_read_only && !self.continued.as_ref().is_some_and(is_continued)
    }

    /// Whether an operator must confirm the write that `decision` makes to `side`.
    pub(super) fn needs_confirmation(&self, item: &ListedItem, decision: &Decision, side: SyncSide) -> bool {
        if !self.includes(&item.key) {
            return false;
        }
        if side == SyncSide::Remote || decision.conflicts.local {
            return true;
        }
        decision.writes.local != Some(ItemWrite::Create) && !is_unchanged_import(item)
    }

    /// Completes the listed items with what their lists do not show: a finish, and the attributes of configs. Returns
    /// the configs that could not be read. No operator can review their writes, so any difference is undecided.
    pub(super) async fn complete(
        &self,
        worker: &SyncWorker,
        pool: &mut RemoteClientPool,
        items: &mut [ListedItem],
    ) -> Result<Vec<SyncKey>> {
        let mut unread = Vec::new();
        for item in items.iter_mut().filter(|item| self.includes(&item.key)) {
            item.bases.is_finished = self.finished.contains(&item.key.namespace_id());
            let is_on_both_sides = item.fingerprints.local.is_some() && item.fingerprints.remote.is_some();
            let may_need_decision = item.bases.is_finished || !item.is_unchanged();
            if matches!(item.key, SyncKey::Config(_)) && is_on_both_sides && may_need_decision {
                unread.push(item);
            }
        }

        let registry = pool.remote_registry();
        let mut requests = Vec::new();
        for (client, batch) in pool.distribute_work(&unread, REQUEST_CONCURRENCY) {
            requests.push(read_fingerprints(worker, client, &registry, batch));
        }
        let fingerprints = try_join_all(requests).await?.into_iter().flatten();
        let mut unreadable = Vec::new();
        for (item, fingerprint) in unread.into_iter().zip(fingerprints) {
            match fingerprint {
                Ok(fingerprint) => item.fingerprints.remote = fingerprint,
                Err(error) => {
                    tracing::warn!(item = %item.key, %error, "failed to read a remote config before the first sync");
                    item.bases.own = item.bases.own.distrusted();
                    unreadable.push(item.key.clone());
                }
            }
        }
        Ok(unreadable)
    }

    /// The local gray versions that the remote registry has lost since a finish. The sync would stop them.
    pub(super) async fn lost_gray_versions(
        &self,
        worker: &SyncWorker,
        pool: &mut RemoteClientPool,
    ) -> Result<Vec<SyncKey>> {
        let state = &worker.dependencies.configs.state;
        let mut keys = Vec::new();
        for config in state.keys_with_gray_versions() {
            for gray in state.gray_versions(&config).as_slice() {
                // Nacos lists only the beta version.
                let is_listed = *gray.name == *"beta" || pool.product == Product::Own;
                if is_listed && self.finished.contains(&config.namespace_id()) {
                    keys.push(SyncKey::Gray(config.clone(), gray.name.clone()));
                }
            }
        }

        let registry = pool.remote_registry();
        let mut lost = Vec::new();
        for key in keys {
            let bases = worker.bases.load_one(&key).await?;
            if bases.own.synced.is_none() {
                continue;
            }
            let read = registry.read(pool.primary_client()?, &key).await.known();
            let remote = isolate_item_failure(read.map_err(SyncError::from))?;
            if !matches!(remote, Ok(Some(_))) {
                lost.push(key);
            }
        }
        Ok(lost)
    }
}

/// Whether the local item is as it was last copied from or to this very registry. A copied base is that of another
/// registry, such as production when this one is its test copy.
fn is_unchanged_import(item: &ListedItem) -> bool {
    let base = &item.bases.own;
    let (Some(synced), Some(local)) = (&base.synced, &item.fingerprints.local) else {
        return false;
    };
    !base.is_copied && synced.local.md5 == local.md5 && synced.local.differences(local).is_empty()
}

/// Reads remote configs individually. Returns a result for each item; only an outage fails the whole batch.
async fn read_fingerprints(
    worker: &SyncWorker,
    client: &mut Client,
    registry: &RemoteRegistry,
    items: &[&mut ListedItem],
) -> Result<Vec<Result<Option<Fingerprint>>>> {
    let mut fingerprints = Vec::with_capacity(items.len());
    for item in items {
        let read = registry.read(client, &item.key).await.known();
        let remote = isolate_item_failure(read.map_err(SyncError::from))?;
        fingerprints.push(remote.map(|remote| {
            // The comparison selects the MD5 by which the sync identifies a config that Nacos has decrypted.
            let local = worker.dependencies.local_item(&item.key);
            let rules = worker.merge_rules(&item.key, &item.bases);
            let comparison = Comparison::new(item.key.clone(), Sides { local, remote }, &item.bases, rules);
            comparison.items.remote.map(|snapshot| snapshot.fingerprint)
        }));
    }
    Ok(fingerprints)
}
