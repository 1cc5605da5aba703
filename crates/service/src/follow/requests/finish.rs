//! Finishes a registry sync: lists the clients that still use the remote registry, and removes the mirrored
//! instances.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::try_join_all;
use tokio::time::sleep;

use super::final_comparison;
use crate::base::blocking::read_storage;
use crate::base::caller::Caller;
use crate::follow::MarkerOwner;
use crate::follow::RegistryAddress;
use crate::follow::error::Result;
use crate::follow::key_format::service_path;
use crate::follow::loops::progress::SyncLoopKind;
use crate::follow::loops::watch::SYNC_MARKER_SERVICE;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::mirrors::services::{has_sync_marker, instance_endpoint};
use crate::follow::pool::RemoteClientPool;
use crate::follow::{
    RegistrySync, SyncDependencies, SyncEdit, SyncKey, SyncPhase, SyncRecord, SyncTask, marker,
};
use client::{Client, FullInstance};
pub use domain::api::sync::RemainingClient;
use domain::follow::{ServiceSyncSnapshot, SyncEditRejection, WriteTarget};
use domain::injected_bugs::{self, ServerBug};
use domain::model::address;
use domain::model::{NamespaceId, ServiceKey};
use domain::naming::LocalInstances;
use engine::cluster::BoxFuture;
use engine::error::Error;

/// Number of services whose subscribers are queried concurrently.
const QUERY_CONCURRENCY: usize = 16;
/// The reason why a paused sync cannot be finished. The word before the colon is part of the JSON API and
/// must not change.
const PAUSED_MESSAGE: &str = "copying: paused, so the two registries may differ; resume it first";

impl RegistrySync {
    /// Lists all clients that still use the remote registry.
    ///
    /// # Errors
    /// There is no sync task, or the remote registry does not respond.
    pub fn remaining_clients(&self) -> BoxFuture<'_, engine::error::Result<Vec<RemainingClient>>> {
        Box::pin(async move {
            let Some((task, _)) = self.task_and_report()? else {
                return Err(Error::NotFound(SyncEditRejection::NoTask.to_string()));
            };
            // A remote site keeps serving its own clients after the registry sync ends, so they are not listed.
            if task.is_read_only {
                return Ok(Vec::new());
            }
            Ok(remote_clients(self, &task).await?)
        })
    }

    /// Lists the blockers for finishing the registry sync: the remaining clients, the problems that the
    /// sync has found, and the differences that a new comparison finds.
    ///
    /// # Errors
    /// Same as [`RegistrySync::remaining_clients`].
    pub fn finish_blockers<'a>(
        &'a self,
        dependencies: &'a Arc<SyncDependencies>,
    ) -> BoxFuture<'a, engine::error::Result<Vec<RemainingClient>>> {
        Box::pin(async move {
            let mut blockers = self.remaining_clients().await?;
            let Some((task, report)) = self.task_and_report()? else {
                return Ok(blockers);
            };
            // An unreachable remote site can no longer be synced, so differences do not block finishing.
            if task.is_read_only && RemoteClientPool::default().connect(&task).await.is_err() {
                return Ok(blockers);
            }
            let seconds = report.standstill_ms / 1_000;
            let standstill =
                (seconds > 0).then(|| format!("copying: registry sync has been stalled for {seconds} s"));
            // During a live migration, report each item that failed to sync as a difference, even if no
            // consistency check has detected it yet.
            let is_migration = !task.is_read_only
                && (report.halt_reason.is_empty()
                    || !injected_bugs::is_enabled(ServerBug::DisplacedFinishSkipsComparison));
            let paused = (is_migration && task.phase == SyncPhase::Paused).then(|| {
                if report.halt_reason.is_empty() {
                    PAUSED_MESSAGE.to_owned()
                } else {
                    format!("copying: {}", report.halt_reason)
                }
            });
            let failed = report
                .failures
                .iter()
                .filter(|line| is_migration && (line.starts_with("service ") || line.starts_with("config ")));
            let final_differences = if task.phase == SyncPhase::Running
                && !injected_bugs::is_enabled(ServerBug::FinishUnchecked)
            {
                Box::pin(final_comparison::differences(dependencies, &task)).await?
            } else {
                Vec::new()
            };
            let undecided = self.undecided_items(Some(task.base_id())).await?.into_iter();
            let undecided = Vec::from_iter(undecided.map(|undecided_item| {
                format!(
                    "{}: undecided: {}; choose a side with `rnacos follow resolve`",
                    undecided_item.item, undecided_item.reason
                )
            }));
            let mut reported_items = BTreeSet::new();
            let items = undecided
                .iter()
                .chain(&report.differences)
                .chain(failed)
                .chain(&final_differences);
            let items = items.filter(|line| reported_items.insert(line.split(": ").next()));
            for line in items.chain(&standstill).chain(&paused) {
                let (item, reason) = line.split_once(": ").unwrap_or(("", line));
                blockers.push(RemainingClient {
                    service: item.to_owned(),
                    kind: "difference".into(),
                    who: reason.to_owned(),
                });
            }
            Ok(blockers)
        })
    }

    /// Returns all last-synced records in the replicated state.
    async fn stored_sync_records(&self) -> Result<BTreeMap<SyncKey, SyncRecord>> {
        let records = read_storage(&self.state, |state| {
            let mut records = BTreeMap::new();
            let read = state.for_each_sync_record(|key, record| records.extend([(key, record)]));
            read.map(|()| records)
        });
        Ok(records.await?)
    }
}

/// All clients that are registered in the remote registry, subscribe to one of its services, or are otherwise connected
/// to it.
async fn remote_clients(follow: &RegistrySync, task: &SyncTask) -> Result<Vec<RemainingClient>> {
    let mut pool = RemoteClientPool::default();
    let records = follow.stored_sync_records().await?;
    pool.connect(task).await?;
    let product = pool.product;
    let client = pool.primary_client()?;
    let mut namespaces = BTreeSet::from_iter(task.namespaces.iter().cloned());
    if namespaces.is_empty() {
        let explicit_namespaces = client.namespaces().await?;
        let implicit = client.find_implicit_namespaces(&explicit_namespaces).await?.ids;
        let ids = explicit_namespaces
            .into_iter()
            .map(|namespace| namespace.id)
            .chain(implicit);
        namespaces.extend(ids.map(|id| NamespaceId::new(&id)));
    }
    let mut remaining = BTreeSet::new();
    let mut services = BTreeSet::new();
    for id in namespaces {
        let mut instances = client.all_services(id.as_public_str(), product).await?.instances;
        instances.retain(|instance| {
            let service = ServiceKey::new(&id, &instance.group, &instance.service);
            services.insert(service.clone());
            let has_record = records.contains_key(&SyncKey::Copy(service, instance_endpoint(instance)));
            !(instance.is_copy || (has_record && has_sync_marker(instance, follow.node.cluster_id())))
        });
        add_registered_clients(client, &id, &instances, &mut remaining).await?;
    }
    let services = Vec::from_iter(services);
    // r-nacos does not report which subscribers are sync connections, so identify them by their subscription
    // to the marker service.
    let sync_connections = client.service_subscribers(SYNC_MARKER_SERVICE).await?;
    let batch_size = services.len().div_ceil(QUERY_CONCURRENCY).max(1);
    let subscribers = services
        .chunks(batch_size)
        .map(|batch| list_remote_subscribers(client.clone(), batch));
    let subscribers = try_join_all(subscribers).await?.into_iter().flatten();
    remaining
        .extend(subscribers.filter(|remaining_client| !sync_connections.contains(&remaining_client.who)));
    add_connected_clients(client, &mut remaining).await?;
    Ok(remaining.into_iter().collect())
}

async fn list_remote_subscribers(
    mut client: Client,
    services: &[ServiceKey],
) -> Result<Vec<RemainingClient>> {
    let mut remaining = Vec::new();
    for service in services {
        let id = service.namespace_id();
        let key = (id.as_public_str(), service.group(), service.name());
        let subscribers = client.service_subscribers(key).await?;
        remaining.extend(subscribers.into_iter().map(|who| RemainingClient {
            service: service_path(service),
            kind: "subscriber".into(),
            who,
        }));
    }
    Ok(remaining)
}

/// Adds the applications with instances in a remote namespace to the list of remaining clients.
async fn add_registered_clients(
    client: &mut Client,
    id: &NamespaceId,
    instances: &[FullInstance],
    remaining: &mut BTreeSet<RemainingClient>,
) -> Result<()> {
    let mut is_ephemeral_by_service = BTreeMap::new();
    for instance in instances {
        let service = ServiceKey::new(id, &instance.group, &instance.service);
        let known = instance
            .ephemeral
            .or_else(|| is_ephemeral_by_service.get(&service).copied());
        let is_ephemeral = match known {
            Some(is_ephemeral) => is_ephemeral,
            // The listings of Nacos 1 and 2 do not report whether an instance is ephemeral.
            None => client
                .fetch_ephemeral_flag(id.as_public_str(), instance)
                .await?
                .unwrap_or(true),
        };
        if is_ephemeral {
            remaining.insert(RemainingClient {
                service: service_path(&service),
                kind: "instance".into(),
                who: address::join_host_port(&instance.ip, instance.port),
            });
        }
        is_ephemeral_by_service.insert(service, is_ephemeral);
    }
    Ok(())
}

/// Adds the connected applications that have neither instances nor subscriptions. They probably only read
/// configs.
async fn add_connected_clients(client: &mut Client, remaining: &mut BTreeSet<RemainingClient>) -> Result<()> {
    let has_ip = |remaining_client: &RemainingClient, ip: &str| {
        let rest = remaining_client.who.strip_prefix(ip);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with([':', ' ']))
    };
    for connection in client.connected_applications().await? {
        if !remaining
            .iter()
            .any(|remaining_client| has_ip(remaining_client, &connection.ip))
        {
            let details = [connection.ip, connection.application, connection.sdk];
            let details = details
                .iter()
                .filter(|detail| !detail.is_empty() && *detail != "unknown");
            remaining.insert(RemainingClient {
                service: String::new(),
                kind: "connection".into(),
                who: details.map(String::as_str).collect::<Vec<_>>().join(" "),
            });
        }
    }
    Ok(())
}

impl SyncWorker {
    /// Removes the mirrored instances in both registries and deletes the sync task. Retries until it
    /// succeeds.
    pub(in crate::follow) async fn finish_sync(self: &Arc<Self>) {
        while let Err(error) = self.try_finish_sync().await {
            self.record_failure(SyncLoopKind::Finish, &error);
            sleep(error.backoff()).await;
        }
        tracing::info!(url = %self.task.redacted_url(), "finished sync with the remote registry");
    }

    async fn try_finish_sync(self: &Arc<Self>) -> Result<()> {
        if !self.task.is_read_only
            && let Err(error) = self.remove_remote_mirrors().await
        {
            if self.task.phase != SyncPhase::Dropping {
                return Err(error);
            }
            tracing::warn!(%error, "failed to remove synced instances from the remote registry; they will expire there");
        }
        self.remove_local_mirrors(&self.list_local_services()).await?;
        let follow = &self.dependencies.follow;
        let mut records = follow.stored_sync_records().await?;
        records.retain(|key, record| self.task.owns_sync_record(key, *record));
        if self.task.is_read_only {
            follow.remove_bases(self.task.base_id(), |_| true).await?;
            // Also remove the bases of earlier imports from this site. They are outdated, because replication does not
            // update them.
            for url in self.task.urls() {
                let import_base_id = follow.select_base(&RegistryAddress::new(url)).await?.registry.id;
                follow
                    .remove_bases(import_base_id, |key| {
                        self.task.includes_namespace(&key.namespace_id())
                    })
                    .await?;
            }
        }
        let is_marker_missing = self.lock_report().kept.is_marker_missing;
        if is_marker_missing {
            self.bases.distrust(Vec::new()).await?;
        }
        let removals = records.into_keys().map(|key| (key, None));
        follow.store_sync_records(removals.collect()).await?;
        Ok(follow
            .apply_sync_edit(SyncEdit::End, &Caller::registry_sync())
            .await?)
    }

    /// Removes the instances that were synced to the remote registry, as if their applications had stopped.
    async fn remove_remote_mirrors(&self) -> Result<()> {
        let mut pool = RemoteClientPool::default();
        pool.connect(&self.task).await?;
        let owner = MarkerOwner::read(pool.primary_client()?, &self.dependencies.follow.node, 0).await?;
        if matches!(owner, MarkerOwner::FormerCluster | MarkerOwner::OtherCluster(_)) {
            // The copies may be those of a cluster that is still running. Otherwise they expire.
            return Ok(());
        }
        let services: BTreeSet<ServiceKey> = self
            .lock_sync_state()
            .remote_mirrors()
            .map(|(service, _)| service)
            .collect();
        let services = Vec::from_iter(services);
        let product = pool.product;
        let listed = self
            .read_remote_services(pool.primary_client()?, product, &services)
            .await?;
        let mut plans = Vec::new();
        for (service, remote) in services.into_iter().zip(listed) {
            let mut service_state = self
                .lock_sync_state()
                .services
                .get(&service)
                .cloned()
                .unwrap_or_default();
            let mut plan = service_state.plan_sync(ServiceSyncSnapshot {
                now_ms: self.now_ms(),
                remote: &remote.unwrap_or_default(),
                local: &LocalInstances::default(),
                rules: self.sync_rules(product),
            });
            plan.writes.retain(|write| write.target == WriteTarget::Copy);

            plans.push((service, plan));
        }
        self.apply_remote_changes(&mut pool, plans).await?;
        marker::release_sync_ownership(pool.primary_client()?, self.cluster_id()).await
    }
}
