//! Syncs services and instances between this cluster and the remote registry.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;

use super::instance_counts::ServiceInstanceCounts;
use crate::follow::error::{Result, SyncError};
use crate::follow::loops::full_listing::RelistDelays;
use crate::follow::loops::pending_changes::{ChangedKeySet, LocalChanges};
use crate::follow::loops::progress::SyncLoopKind;
use crate::follow::loops::sync_loop::{ComparisonScope, PollResult, SyncContext, SyncedKind};
use crate::follow::loops::sync_state::SyncState;
use crate::follow::loops::watch::RemoteChangeWatcher;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::REQUEST_CONCURRENCY;
use client::Product;
use domain::follow::report::PendingRemovals;
use domain::follow::{RemoteService, ServiceSyncSnapshot, SyncPlan, SyncRules};
use domain::model::{NamespaceId, ServiceKey};
use domain::naming::LocalInstances;
use engine::discovery::Readiness;
use rnacos_service::naming::copy_target::CopyTarget;

/// The services of the remote registry.
#[derive(Default)]
pub(in crate::follow) struct RemoteServices {
    /// All listed services, including those without instances.
    pub(in crate::follow) services: BTreeMap<ServiceKey, RemoteService>,
    /// The remote service count of each namespace at the time when the service names were listed.
    service_counts: HashMap<NamespaceId, u64>,
    instance_counts: ServiceInstanceCounts,
    /// Services that must be compared between the two registries again, even if they do not change.
    unfinished: BTreeSet<ServiceKey>,
    /// The services in `unfinished` that have pending removals. Removals are evaluated together, so these services are
    /// part of every comparison.
    with_pending_removals: BTreeSet<ServiceKey>,
}

impl SyncedKind for RemoteServices {
    type Key = ServiceKey;
    const LOOP_KIND: SyncLoopKind = SyncLoopKind::Instances;
    const RELIST_DELAYS: RelistDelays = RelistDelays {
        factor: 1,
        max: Duration::from_secs(10),
    };
    const FULL_LISTING_THRESHOLD: usize = 1_000;

    fn local_changes(changes: &LocalChanges) -> &ChangedKeySet<ServiceKey> {
        &changes.services
    }

    async fn list(context: &mut SyncContext<ServiceKey>) -> Result<RemoteServices> {
        let product = context.pool.product;
        let session_id = context.watch.connection_epoch(product);
        let client = context.pool.primary_client()?;
        let mut remote_services = RemoteServices::default();
        for id in &context.namespaces {
            // Read the service count before listing, so that the next count reveals services added during the
            // listing.
            let count = client.service_count(id.as_public_str()).await?;
            remote_services.service_counts.insert(id.clone(), count);
            let listed = context.worker.list_remote_services(client, product, id).await?;
            remote_services.services.extend(listed);
        }
        remote_services
            .services
            .values_mut()
            .for_each(|remote| remote.session_id = session_id);
        Ok(remote_services)
    }

    fn watch_all(&self, watch: &RemoteChangeWatcher<ServiceKey>) {
        watch.request_watches(self.services.keys().map(|service| (service.clone(), None)));
    }

    fn resolve_notified(&self, notified: HashSet<ServiceKey>, namespaces: &[NamespaceId]) -> Vec<ServiceKey> {
        let candidates = notified.iter().flat_map(|service| {
            let candidates = namespaces.iter();
            candidates.map(|id| ServiceKey::new(id, service.group(), service.name()))
        });
        candidates.filter(|key| self.services.contains_key(key)).collect()
    }

    fn differences(&mut self, newer: RemoteServices) -> Vec<ServiceKey> {
        let is_listed = |name: &ServiceKey| newer.services.contains_key(name);
        self.services
            .retain(|name, remote| is_listed(name) || !remote.is_empty());
        let gone = self.services.keys().filter(|name| !is_listed(name));
        let changed = newer.services.iter();
        let changed = changed.filter(|(name, remote)| self.services.get(*name) != Some(*remote));
        gone.chain(changed.map(|(name, _)| name)).cloned().collect()
    }

    async fn poll(&mut self, context: &mut SyncContext<ServiceKey>) -> Result<PollResult<ServiceKey>> {
        let client = context.pool.primary_client()?;
        let mut changed = Vec::new();
        for id in &context.namespaces {
            let count = client.service_count(id.as_public_str()).await?;
            if self.service_counts.insert(id.clone(), count) == Some(count) {
                continue;
            }
            let listed = client.services(id.as_public_str(), "").await?.into_iter();
            let names = listed.map(|service| ServiceKey::new(id, &service.group, &service.name));
            changed.extend(names.filter(|name| !self.services.contains_key(name)));
        }
        let now_ms = context.worker.now_ms();
        let sync_state = context.worker.lock_sync_state();
        let awaits_confirmation = |name: &&ServiceKey| {
            sync_state
                .services
                .get(*name)
                .is_some_and(|service_state| service_state.has_recent_unconfirmed_write(now_ms))
        };
        // Poll only the services for which a remote confirmation is pending; change notifications cover the
        // others.
        let awaiting_confirmation = self.unfinished.iter().filter(awaits_confirmation);
        changed.extend(
            awaiting_confirmation
                .take(Self::FULL_LISTING_THRESHOLD / 2)
                .cloned(),
        );
        Ok(PollResult {
            changed,
            due: self.unfinished.iter().cloned().collect(),
            needs_full_listing: false,
            has_deletions_to_recheck: !self.with_pending_removals.is_empty()
                || sync_state.persistent_removals.waiting > 0,
        })
    }

    async fn read(&mut self, context: &mut SyncContext<ServiceKey>, names: &[ServiceKey]) -> Result<()> {
        let product = context.pool.product;
        let session_id = context.watch.connection_epoch(product);
        let mut requests = Vec::new();
        for (client, batch) in context.pool.distribute_work(names, REQUEST_CONCURRENCY) {
            requests.push(context.worker.read_remote_services(client, product, batch));
        }
        let read = try_join_all(requests).await?.into_iter().flatten();
        for (name, remote) in names.iter().zip(read) {
            let Some(remote) = remote else { continue };
            self.services
                .insert(name.clone(), RemoteService { session_id, ..remote });
        }
        if !names.is_empty() {
            context
                .watch
                .request_watches(names.iter().map(|name| (name.clone(), None)));
        }
        Ok(())
    }

    async fn compare(
        &mut self,
        context: &mut SyncContext<ServiceKey>,
        scope: ComparisonScope<ServiceKey>,
    ) -> Result<()> {
        let worker = Arc::clone(&context.worker);
        if worker.dependencies.registry.discovery.readiness() != Readiness::Ready {
            let reason = "this node has not loaded all instances yet";
            return Err(SyncError::Transient(reason.to_owned()));
        }
        let is_synced = |name: &ServiceKey| context.namespaces.contains(&name.namespace_id());
        let confirmed_removals = match scope {
            ComparisonScope::Listed(confirmed_removals) => Some(confirmed_removals),
            ComparisonScope::All | ComparisonScope::Changed(_) => None,
        };
        let local_services = match scope {
            ComparisonScope::Changed(changed) => {
                let mut local_services =
                    worker.read_local_services(changed.iter().chain(&self.with_pending_removals));
                local_services.retain(|name, _| is_synced(name));
                local_services
            }
            ComparisonScope::Listed(_) | ComparisonScope::All => {
                let (mut local_services, mut excluded): (BTreeMap<_, _>, BTreeMap<_, _>) = worker
                    .list_local_services()
                    .into_iter()
                    .partition(|(name, _)| is_synced(name));
                // Remove the local mirrors in namespaces that an operator has excluded from the sync.
                excluded.retain(|name, _| !worker.task.includes_namespace(&name.namespace_id()));
                worker.remove_local_mirrors(&excluded).await?;
                let sync_state = worker.lock_sync_state();
                for name in self.services.keys().chain(sync_state.services.keys()) {
                    local_services.entry(name.clone()).or_default();
                }
                self.instance_counts = ServiceInstanceCounts::default();
                local_services
            }
        };
        let plans = self.plan_service_sync(context, &local_services, confirmed_removals);
        // Remote writes are read back immediately, before a remote operator can change them unnoticed.
        for (name, _) in plans.iter().filter(|(_, plan)| !plan.writes.is_empty()) {
            self.services.entry(name.clone()).or_default();
            context.watch.pending.add([name.clone()]);
        }
        let total = self.instance_counts.total();
        let pending_removals = worker
            .execute_plans(&mut context.pool, plans, total, confirmed_removals)
            .await?;
        worker.report_instance_removals(|state| state.mirror_removals = pending_removals);
        let mut report = worker.lock_report();
        report.copies_here = total.local_mirrors;
        report.registered_here = total.local;
        report.registered_there = total.remote;

        Ok(())
    }
}

impl RemoteServices {
    /// Compares these services between the two registries. Returns a sync plan for each service that needs
    /// changes.
    fn plan_service_sync(
        &mut self,
        context: &SyncContext<ServiceKey>,
        local_services: &BTreeMap<ServiceKey, LocalInstances>,
        confirmed_removals: Option<u64>,
    ) -> Vec<(ServiceKey, SyncPlan)> {
        let worker = &context.worker;
        let rules = worker.sync_rules(context.pool.product);
        let now_ms = worker.now_ms();
        let empty_service = RemoteService::default();
        let mut plans = Vec::new();
        let mut sync_state = worker.lock_sync_state();
        sync_state.persistent.confirmed_removals =
            sync_state.persistent.confirmed_removals.max(confirmed_removals);
        worker.persistent_lists_ready.notify_one();
        for (name, local) in local_services {
            let remote = self.services.get(name).unwrap_or(&empty_service);
            sync_state.persistent.add(name, remote, local);
            let service_state = sync_state.services.entry(name.clone()).or_default();
            let plan = service_state.plan_sync(ServiceSyncSnapshot {
                now_ms,
                remote,
                local,
                rules,
            });
            let is_unfinished = service_state.has_pending_work();
            if service_state.is_empty() && remote.is_empty() {
                sync_state.services.remove(name);
            }
            let has_pending_removals = !plan.stale_copies.is_empty();
            for (set, is_member) in [
                (&mut self.unfinished, is_unfinished),
                (&mut self.with_pending_removals, has_pending_removals),
            ] {
                if is_member {
                    set.insert(name.clone())
                } else {
                    set.remove(name)
                };
            }
            if plan.skip_reason.is_some() || !is_unfinished {
                sync_state.set_service_failure(name, plan.skip_reason.map(str::to_owned));
            }
            self.instance_counts.recount_service(name, local, &plan);
            if !plan.has_no_actions() {
                plans.push((name.clone(), plan));
            }
        }
        plans
    }
}

impl SyncWorker {
    /// Lets `update` set the pending removal counts of mirrors or persistent instances, then writes their sum to the
    /// report.
    pub(in crate::follow) fn report_instance_removals(&self, update: impl FnOnce(&mut SyncState)) {
        let mut state = self.lock_sync_state();
        update(&mut state);
        let mirrors = state.mirror_removals;
        let persistent = state.persistent_removals;
        self.lock_report().instance_removals = PendingRemovals {
            waiting: mirrors.waiting + persistent.waiting,
            unconfirmed: mirrors.unconfirmed + persistent.unconfirmed,
        };
    }

    /// The sync rules that apply to all services of the remote registry.
    pub(in crate::follow) fn sync_rules(&self, product: Product) -> SyncRules {
        SyncRules {
            is_read_only: self.task.is_read_only,

            keeps_edits: product.has_operator_overrides(),
            copies_health: CopyTarget(&self.dependencies.registry).copies_remote_health(),
        }
    }
}
