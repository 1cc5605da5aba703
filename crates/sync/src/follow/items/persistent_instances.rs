//! Syncs persistent instances. This is a separate loop, because each remote write waits until Nacos lists it, and must
//! not delay the ephemeral instances. It works on the lists that the loop in `instances` reads.

use std::collections::HashSet;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use tokio::time::Instant;
use tokio::time::{sleep, timeout};

use super::selection::{ListedItem, SyncBacklog};
use crate::follow::SyncKey;
use crate::follow::error::{Result, isolate_item_failure};
use crate::follow::loops::progress::SyncLoopKind;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::RemoteClientPool;
use domain::follow::ItemBase;
use domain::follow::{Fingerprint, RemoteService, RemovalEffect, SyncKeyRange};
use domain::model::{Endpoint, ServiceKey};
use domain::naming::LocalInstances;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Time to wait after a local registration until the remote list is sure to reflect any earlier deregistration.
const REMOTE_LIST_DELAY: Duration = Duration::from_secs(2);

/// The persistent instances of the services that have been compared.
#[derive(Debug, Default)]
pub(in crate::follow) struct PersistentLists {
    /// The instances of each service. `None` means that the service is skipped, because it has ephemeral instances on
    /// at least one side.
    services: BTreeMap<ServiceKey, Option<ServiceInstances>>,
    /// Set after a full listing: the number of removals that an operator has confirmed.
    pub(in crate::follow) confirmed_removals: Option<u64>,
}

#[derive(Debug, Default)]
struct ServiceInstances {
    remote: BTreeMap<Endpoint, Fingerprint>,
    remote_healthy: BTreeSet<Endpoint>,
    local: Vec<Endpoint>,
    /// The connection epoch in which the remote list was read. It changes when the remote registry may have restarted.
    session_id: Option<u64>,
}

impl PersistentLists {
    pub(in crate::follow) fn add(
        &mut self,
        service: &ServiceKey,
        remote: &RemoteService,
        local: &LocalInstances,
    ) {
        let list = (remote.ephemeral.is_empty() && local.clients.is_empty()).then(|| ServiceInstances {
            remote: remote
                .persistent
                .iter()
                .map(|(endpoint, registered)| {
                    (endpoint.clone(), Fingerprint::of_instance(&registered.instance))
                })
                .collect(),
            remote_healthy: remote
                .persistent
                .iter()
                .filter(|(_, registered)| registered.healthy)
                .map(|(endpoint, _)| endpoint.clone())
                .collect(),
            local: local.persistent.keys().cloned().collect(),
            session_id: remote.session_id,
        });
        self.services.insert(service.clone(), list);
    }

    fn is_healthy_remotely(&self, key: &SyncKey) -> bool {
        let SyncKey::Persistent(service, endpoint) = key else {
            return false;
        };
        let list = self.services.get(service).and_then(Option::as_ref);
        list.is_some_and(|list| list.remote_healthy.contains(endpoint))
    }
}

#[derive(Default)]
struct PersistentInstanceLoopState {
    pool: RemoteClientPool,
    backlog: SyncBacklog,
    lists: PersistentLists,
    /// The services to compare.
    changed: BTreeSet<ServiceKey>,
    /// The connection epoch in which the remote registry last listed each instance.
    last_listed_session: HashMap<SyncKey, u64>,
    /// The instances that this worker has seen in this cluster, or is about to copy to it.
    seen_locally: HashSet<SyncKey>,
    /// The bases that record a local registration, each with the time at which it was first read.
    registrations: BTreeMap<SyncKey, (ItemBase, Instant)>,
}

impl SyncWorker {
    /// Syncs persistent instances whenever new lists arrive or a retry is due, until the future is dropped.
    pub(in crate::follow) async fn run_persistent_sync(&self) {
        let mut sync = PersistentInstanceLoopState::default();
        loop {
            let _is_retry = timeout(RETRY_INTERVAL, self.persistent_lists_ready.notified()).await;
            let new_lists = std::mem::take(&mut self.lock_sync_state().persistent);
            if new_lists.confirmed_removals.is_some() {
                sync.lists = PersistentLists {
                    services: BTreeMap::new(),
                    confirmed_removals: new_lists.confirmed_removals.max(sync.lists.confirmed_removals),
                };
            }
            sync.changed.extend(new_lists.services.keys().cloned());
            sync.lists.services.extend(new_lists.services);
            match Box::pin(self.sync_persistent(&mut sync)).await {
                Ok(()) => self.lock_progress().clear_error(SyncLoopKind::Persistent),
                Err(error) => {
                    self.record_failure(SyncLoopKind::Persistent, &error);
                    sync.pool.handle_error(&error);
                    sleep(error.backoff()).await;
                }
            }
        }
    }

    async fn sync_persistent(&self, sync: &mut PersistentInstanceLoopState) -> Result<()> {
        sync.changed.extend(
            sync.backlog
                .unfinished
                .iter()
                .chain(sync.backlog.removals())
                .filter_map(service_of),
        );
        let mut listed = self.list_persistent(&sync.lists, &sync.changed).await?;
        if !listed.is_empty() {
            sync.pool.connect(&self.task).await?;
        }
        // Read missing instances again. A list that predates the last write omits the written instance, which would
        // count towards a mass deletion.
        let remote = sync.pool.remote_registry();
        let held = BTreeSet::from_iter(sync.backlog.removals());
        for item in &mut listed {
            if item.fingerprints.remote.is_none()
                && item.bases.own.synced.is_some()
                && !held.contains(&item.key)
                && !item.is_unchanged()
            {
                let read = remote.read(sync.pool.primary_client()?, &item.key).await.known();
                // If the read fails, treat the instance as missing. It is read again before it is deleted.
                item.fingerprints.remote = isolate_item_failure(read.map_err(Into::into))?
                    .unwrap_or_default()
                    .map(|snapshot| snapshot.fingerprint);
            }
            if item.fingerprints.local.is_some() || item.bases.own.is_tombstone() {
                sync.seen_locally.insert(item.key.clone());
            } else if sync.seen_locally.contains(&item.key) && item.bases.own.held_deletion.is_none() {
                item.effect = RemovalEffect::Received;
            } else if sync.lists.is_healthy_remotely(&item.key) {
                // The local deregistration was not copied when it happened. Its application may have moved back to the
                // remote registry since.
                item.effect = RemovalEffect::MayBeRunning;
            }
            let base = &item.bases.own;
            if base.is_registered
                && sync
                    .registrations
                    .get(&item.key)
                    .is_none_or(|(known, _)| known != base)
            {
                sync.registrations
                    .insert(item.key.clone(), (base.clone(), engine::clock::now()));
            }
            let session = service_of(&item.key)
                .and_then(|service| sync.lists.services.get(&service)?.as_ref()?.session_id);
            match session {
                Some(id) if item.fingerprints.remote.is_some() => {
                    sync.last_listed_session.insert(item.key.clone(), id);
                }
                Some(id) if sync.last_listed_session.get(&item.key) == Some(&id) => {
                    item.effect = RemovalEffect::Observed
                }
                _ => {}
            }
        }
        let keys = BTreeSet::from_iter(listed.iter().map(|item| &item.key));
        if sync.lists.confirmed_removals.is_some() {
            sync.last_listed_session.retain(|key, _| keys.contains(key));
            sync.seen_locally.retain(|key| keys.contains(key));
            sync.backlog.equal.retain(|key| keys.contains(key));
        }
        self.forget_unlisted(&mut sync.backlog, |key| keys.contains(key));
        let hidden = keys
            .into_iter()
            .filter(|key| self.hidden_registration(key).is_some());
        let hidden = Vec::from_iter(hidden.cloned());
        let synced = self
            .sync_listed(
                &mut sync.pool,
                &mut sync.backlog,
                listed,
                sync.lists.confirmed_removals.take(),
            )
            .await;
        self.report_instance_removals(|state| state.persistent_removals = sync.backlog.removal_counts);
        let synced = synced?;
        // List these services once more, because their new bases can have registrations to settle.
        sync.changed = synced.iter().filter_map(|(key, _)| service_of(key)).collect();
        for (key, fingerprint) in synced {
            if let SyncKey::Persistent(service, endpoint) = key
                && let Some(Some(list)) = sync.lists.services.get_mut(&service)
            {
                list.remote.remove(&endpoint);
                list.remote
                    .extend(fingerprint.map(|fingerprint| (endpoint, fingerprint)));
            }
        }
        self.read_back_registrations(&mut sync.pool, &hidden).await?;
        sync.changed.extend(hidden.iter().filter_map(service_of));
        self.settle_registrations(sync).await
    }

    /// Clears `is_registered` for instances that the remote registry still has, so that a later remote deletion is
    /// copied.
    async fn settle_registrations(&self, sync: &mut PersistentInstanceLoopState) -> Result<()> {
        let due = Vec::from_iter(
            sync.registrations
                .extract_if(.., |_, (_, read_at)| read_at.elapsed() >= REMOTE_LIST_DELAY),
        );
        let remote = sync.pool.remote_registry();
        let mut settled = Vec::new();
        for (key, (base, _)) in due {
            let client = sync.pool.connect(&self.task).await?;
            if base.pending.is_none() && remote.read(client, &key).await.known()?.is_some() {
                settled.push((
                    key,
                    ItemBase {
                        is_registered: false,
                        ..base
                    },
                ));
            }
        }
        self.bases.store(settled).await?;
        Ok(())
    }

    /// Lists the persistent instances that exist on either side or have a base. Covers all services after a full
    /// listing, and otherwise only the `changed` ones.
    pub(in crate::follow) async fn list_persistent(
        &self,
        lists: &PersistentLists,
        changed: &BTreeSet<ServiceKey>,
    ) -> Result<Vec<ListedItem>> {
        let is_synced = |service: &ServiceKey| !matches!(lists.services.get(service), Some(None));
        let ranges: Vec<_> = match lists.confirmed_removals {
            Some(_) => vec![SyncKeyRange::Instances(None)],
            None => changed
                .iter()
                .filter(|service| is_synced(service))
                .map(|service| SyncKeyRange::Instances(Some(service.clone())))
                .collect(),
        };
        let mut bases = if ranges.is_empty() {
            BTreeMap::new()
        } else {
            self.bases.load(ranges).await?
        };
        for (service, list) in lists
            .services
            .iter()
            .filter(|(service, _)| lists.confirmed_removals.is_some() || changed.contains(service))
        {
            for endpoint in list.iter().flat_map(|list| list.remote.keys().chain(&list.local)) {
                bases
                    .entry(SyncKey::Persistent(service.clone(), endpoint.clone()))
                    .or_default();
            }
        }
        let namespaces = self.lock_sync_state().namespaces.clone();
        let listed = bases.into_iter().filter_map(|(key, bases)| {
            let SyncKey::Persistent(service, endpoint) = &key else {
                return None;
            };
            let remote = lists
                .services
                .get(service)
                .and_then(|list| list.as_ref()?.remote.get(endpoint))
                .cloned();
            (is_synced(service) && namespaces.contains(&service.namespace_id()))
                .then(|| self.listed_item(key, bases, remote))
        });
        Ok(listed.collect())
    }
}

fn service_of(key: &SyncKey) -> Option<ServiceKey> {
    if let SyncKey::Persistent(service, _) = key {
        Some(service.clone())
    } else {
        None
    }
}
