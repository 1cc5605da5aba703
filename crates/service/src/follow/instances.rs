//! Syncs services and instances between this cluster and the remote registry.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;

use super::error::{Result, SyncError};
use super::full_listing::RelistDelays;
use super::instance_counts::ServiceInstanceCounts;
use super::pending_changes::{ChangedKeySet, LocalChanges};
use super::pool::WORKERS;
use super::progress::SyncLoopKind;
use super::report::PendingRemovals;
use super::sync_loop::{ComparisonScope, PollResult, SyncContext, SyncedKind};
use super::sync_state::SyncState;
use super::watch::RemoteChangeWatcher;
use super::worker::SyncWorker;
use client::Product;
use domain::follow::{RemoteService, ServiceSyncSnapshot, SyncPlan, SyncRules};
use domain::model::{NamespaceId, ServiceKey};
use domain::naming::LocalInstances;
use engine::discovery::Readiness;
use engine::settings::HealthChecks;

/// The services of the remote registry.
#[derive(Default)]
pub(super) struct RemoteServices {
    /// All listed services, including those without instances.
    pub(super) services: BTreeMap<ServiceKey, RemoteService>,
    /// The remote service count of each namespace at the time when the service names were listed.
    counts: HashMap<NamespaceId, u64>,
    instance_counts: ServiceInstanceCounts,
    /// Services that must be compared between the two registries again, even if they do not change.
    unfinished: BTreeSet<ServiceKey>,
    /// The services in `unfinished` that have pending removals. Removals are evaluated together, so these services are
    /// part of every comparison.
    removing: BTreeSet<ServiceKey>,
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
        let contact = context.watch.connection_epoch(product);
        let client = context.pool.primary_client()?;
        let mut theirs = RemoteServices::default();
        for id in &context.namespaces {
            // Read the service count before listing, so that the next count reveals services added during the
            // listing.
            let count = client.service_count(id.as_public_str()).await?;
            theirs.counts.insert(id.clone(), count);
            let listed = context.worker.list_remote_services(client, product, id).await?;
            theirs.services.extend(listed);
        }
        theirs
            .services
            .values_mut()
            .for_each(|there| there.session_id = contact);
        Ok(theirs)
    }

    fn watch_all(&self, watch: &RemoteChangeWatcher<ServiceKey>) {
        watch.request_watches(self.services.keys().map(|service| (service.clone(), None)));
    }

    fn resolve_notified(&self, noticed: HashSet<ServiceKey>, namespaces: &[NamespaceId]) -> Vec<ServiceKey> {
        let named = noticed.iter().flat_map(|service| {
            let named = namespaces.iter();
            named.map(|id| ServiceKey::new(id, service.group(), service.name()))
        });
        named.filter(|key| self.services.contains_key(key)).collect()
    }

    fn differences(&mut self, newer: RemoteServices) -> Vec<ServiceKey> {
        let is_listed = |name: &ServiceKey| newer.services.contains_key(name);
        self.services
            .retain(|name, there| is_listed(name) || !there.is_empty());
        let gone = self.services.keys().filter(|name| !is_listed(name));
        let changed = newer.services.iter();
        let changed = changed.filter(|(name, there)| self.services.get(*name) != Some(*there));
        gone.chain(changed.map(|(name, _)| name)).cloned().collect()
    }

    async fn poll(&mut self, context: &mut SyncContext<ServiceKey>) -> Result<PollResult<ServiceKey>> {
        let client = context.pool.primary_client()?;
        let mut changed = Vec::new();
        for id in &context.namespaces {
            let count = client.service_count(id.as_public_str()).await?;
            if self.counts.insert(id.clone(), count) == Some(count) {
                continue;
            }
            let listed = client.services(id.as_public_str(), "").await?.into_iter();
            let names = listed.map(|one| ServiceKey::new(id, &one.group, &one.name));
            changed.extend(names.filter(|name| !self.services.contains_key(name)));
        }
        let now_ms = context.worker.now_ms();
        let memory = context.worker.lock_sync_state();
        let expects_news = |name: &&ServiceKey| {
            memory
                .services
                .get(*name)
                .is_some_and(|it| it.has_recent_unconfirmed_write(now_ms))
        };
        // Poll only the services for which a remote confirmation is pending; change notifications cover the
        // others.
        let expected = self.unfinished.iter().filter(expects_news);
        changed.extend(expected.take(Self::FULL_LISTING_THRESHOLD / 2).cloned());
        Ok(PollResult {
            changed,
            due: self.unfinished.iter().cloned().collect(),
            wants_list: false,
            is_removing: !self.removing.is_empty() || memory.persistent_removals.waiting > 0,
        })
    }

    async fn read(&mut self, context: &mut SyncContext<ServiceKey>, names: &[ServiceKey]) -> Result<()> {
        let product = context.pool.product;
        let session_id = context.watch.connection_epoch(product);
        let mut asked = Vec::new();
        for (client, part) in context.pool.distribute_work(names, WORKERS) {
            asked.push(context.worker.read_remote_services(client, product, part));
        }
        let read = try_join_all(asked).await?.into_iter().flatten();
        for (name, there) in names.iter().zip(read) {
            let Some(there) = there else { continue };
            self.services
                .insert(name.clone(), RemoteService { session_id, ..there });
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
        let follower = Arc::clone(&context.worker);
        if follower.services.registry.discovery.readiness() != Readiness::Ready {
            let reason = "this node has not loaded all instances yet";
            return Err(SyncError::Transient(reason.to_owned()));
        }
        let is_followed = |name: &ServiceKey| context.namespaces.contains(&name.namespace_id());
        let confirmed = match scope {
            ComparisonScope::Listed(confirmed) => Some(confirmed),
            ComparisonScope::All | ComparisonScope::Changed(_) => None,
        };
        let ours = match scope {
            ComparisonScope::Changed(changed) => {
                let mut ours = follower.read_local_services(changed.iter().chain(&self.removing));
                ours.retain(|name, _| is_followed(name));
                ours
            }
            ComparisonScope::Listed(_) | ComparisonScope::All => {
                let (mut ours, mut left): (BTreeMap<_, _>, BTreeMap<_, _>) = follower
                    .list_local_services()
                    .into_iter()
                    .partition(|(name, _)| is_followed(name));
                // An operator has narrowed the set of synced namespaces.
                left.retain(|name, _| !follower.task.includes_namespace(&name.namespace_id()));
                follower.remove_synced_instances(&left).await?;
                let memory = follower.lock_sync_state();
                for name in self.services.keys().chain(memory.services.keys()) {
                    ours.entry(name.clone()).or_default();
                }
                self.instance_counts = ServiceInstanceCounts::default();
                ours
            }
        };
        let plans = self.plan_service_sync(context, &ours, confirmed);
        // Remote writes are read back immediately, before a remote operator can change them unnoticed.
        for (name, _) in plans.iter().filter(|(_, plan)| !plan.writes.is_empty()) {
            self.services.entry(name.clone()).or_default();
            context.watch.pending.add([name.clone()]);
        }
        let total = self.instance_counts.total();
        let removing = follower
            .execute_plans(&mut context.pool, plans, total, confirmed)
            .await?;
        follower.report_instance_removals(|state| state.mirror_removals = removing);
        let mut report = follower.lock_report();
        report.copies_here = total.synced;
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
        ours: &BTreeMap<ServiceKey, LocalInstances>,
        confirmed: Option<u64>,
    ) -> Vec<(ServiceKey, SyncPlan)> {
        let follower = &context.worker;
        let rules = follower.sync_rules(context.pool.product);
        let now_ms = follower.now_ms();
        let nothing = RemoteService::default();
        let mut plans = Vec::new();
        let mut memory = follower.lock_sync_state();
        memory.persistent.confirmed = memory.persistent.confirmed.max(confirmed);
        follower.has_persistent_lists.notify_one();
        for (name, local) in ours {
            let remote = self.services.get(name).unwrap_or(&nothing);
            memory.persistent.add(name, remote, local);
            let known = memory.services.entry(name.clone()).or_default();
            let plan = known.plan_sync(ServiceSyncSnapshot {
                now_ms,
                remote,
                local,
                rules,
            });
            let is_unfinished = known.has_pending_work();
            if known.is_empty() && remote.is_empty() {
                memory.services.remove(name);
            }
            let is_removing = !plan.stale_copies.is_empty();
            for (set, is_in) in [
                (&mut self.unfinished, is_unfinished),
                (&mut self.removing, is_removing),
            ] {
                if is_in {
                    set.insert(name.clone())
                } else {
                    set.remove(name)
                };
            }
            if plan.skip_reason.is_some() || !is_unfinished {
                memory.set_service_failure(name, plan.skip_reason.map(str::to_owned));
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
    /// Updates the held deletions of one kind of instance, and reports the sum of both kinds.
    pub(super) fn report_instance_removals(&self, update: impl FnOnce(&mut SyncState)) {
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
    pub(super) fn sync_rules(&self, product: Product) -> SyncRules {
        SyncRules {
            is_read_only: self.task.is_read_only,

            keeps_edits: product.has_operator_overrides(),
            copies_health: self.services.registry.health_checks() == HealthChecks::Off,
        }
    }
}
