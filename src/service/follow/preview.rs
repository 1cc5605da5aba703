//! Dry run of a registry sync task: lists its initial writes, so that operators can review them first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::Serialize;

use super::error::Result;
use super::instances::RemoteServices;
use super::keys::{config_path, service_path};
use super::pool::RemoteClientPool;
use super::remote_configs::{RemoteConfigs, is_synced};
use super::sync_loop::{SyncContext, SyncedKind};
use super::worker::{SyncDependencies, SyncWorker};
use super::{SyncReport, SyncSide, SyncTask};
use domain::follow::{
    MAPPING_GROUP, RegistryId, RemoteService, ServiceSyncSnapshot, SyncPlan, SyncStep, WriteOperation,
    WriteTarget, is_conflict, matching_registries,
};
use domain::model::{Endpoint, NamespaceId, ServiceKey, UnknownNamespace};
use engine::error::Error;

/// The writes that starting a registry sync task would make.
#[derive(Debug, Default, Serialize)]
#[cfg_attr(
    feature = "openapi",
    derive(schemars::JsonSchema),
    schemars(rename = "SyncPlan")
)]
#[serde(rename_all = "camelCase")]
pub struct Preview {
    /// Whether a last-synced state shows which registry has changed an item. Without it, every item that
    /// exists in only one registry counts as new.
    pub has_base: bool,
    /// Writes to the remote registry.
    pub there: Vec<PlannedWrite>,
    /// Writes to this cluster.
    pub here: Vec<PlannedWrite>,
    /// Number of local ephemeral instances that will be synced to the remote registry.
    pub copies_there: usize,
    /// Warnings for requested namespaces that do not exist in the remote registry.
    pub warnings: Vec<String>,
}

/// A write that the initial sync would make.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PlannedWrite {
    /// Kind and name of the item to write, such as `config prod/shop/app.yaml`.
    pub item: String,
    /// The type of write: `create`, `update` or `delete`.
    pub action: &'static str,
    /// Whether the write discards a change in the target registry.
    pub is_conflict: bool,
}

impl Preview {
    fn add(&mut self, side: SyncSide, item: String, action: &'static str, is_conflict: bool) {
        let writes = match side {
            SyncSide::Remote => &mut self.there,
            SyncSide::Local => &mut self.here,
        };
        writes.push(PlannedWrite {
            item,
            action,
            is_conflict,
        });
    }

    fn add_instances(
        &mut self,
        service: &ServiceKey,
        plan: &SyncPlan,
        there: &RemoteService,
        here: &BTreeSet<&Endpoint>,
    ) {
        let mut add = |side, at: &Endpoint, action| {
            self.add(
                side,
                format!("instance {at} of {}", service_path(service)),
                action,
                plan.conflicts.contains(at),
            );
        };
        let registered = |target| {
            plan.writes
                .iter()
                .filter(move |it| it.operation == WriteOperation::Register && it.target == target)
        };
        for write in registered(WriteTarget::Persistent) {
            add(
                SyncSide::Remote,
                &write.endpoint,
                write_action_name(there.persistent.contains_key(&write.endpoint)),
            );
        }
        for (at, _) in &plan.stored {
            add(SyncSide::Local, at, write_action_name(here.contains(at)));
        }
        for (side, at, _) in &plan.removed {
            add(*side, at, "delete");
        }
        self.copies_there += registered(WriteTarget::Copy).count();
    }
}

fn write_action_name(exists: bool) -> &'static str {
    if exists { "update" } else { "create" }
}

/// Compares both registries and returns the writes that the sync would make. Also selects the stored last-synced states
/// that the task starts from, unless `ignores_base` is set.
pub(super) async fn preview(
    parts: &Arc<SyncDependencies>,
    task: &mut SyncTask,
    ignores_base: bool,
) -> Result<Preview> {
    let mut tools = SyncContext::new(open_worker(parts, task).await?);
    let listed = list_namespaces(parts, task, &mut tools).await?;
    let names: Vec<_> = listed
        .iter()
        .map(|it| (it.id.as_str(), it.name.as_str()))
        .collect();
    let unknown = task
        .namespaces
        .iter()
        .filter_map(|id| UnknownNamespace::detect(id.as_public_str(), &names));
    let warnings = unknown
        .map(|unknown| format!("in the remote registry, {unknown}"))
        .collect();
    let created_there = listed.iter().map(|it| NamespaceId::new(&it.id)).collect();
    let theirs = RemoteConfigs::list(&mut tools).await?;
    if !ignores_base && !task.is_read_only {
        let mut base = parts.follow.load_last_synced_state().await?;
        base.retain(|entry| task.includes_namespace(&entry.key.namespace_id()));
        let addresses: Vec<_> = task.urls().map(RegistryId::from_address).collect();
        task.bases
            .extend(matching_registries(&base, &addresses, |key| theirs.md5(key)));
        task.bases.sort_unstable();
        task.bases.dedup();
        // At older feature levels, the last-synced state is kept only while a registry sync task is running.
        task.bases.retain(|_| parts.follow.supports_last_synced_state());
        tools.worker = open_worker(parts, task).await?;
    }
    let mut tools = tools.for_other_resource_kind();
    let services = RemoteServices::list(&mut tools).await?;
    let follower = &tools.worker;
    let mut preview = Preview {
        has_base: follower.lock_sync_state().has_last_synced_state(),
        warnings,
        ..Preview::default()
    };
    follower.preview_namespaces(&created_there, &mut preview);
    follower.preview_configs(&theirs, &mut preview);
    follower.preview_instances(&services, &tools.pool, &mut preview);
    preview.there.sort_unstable();
    preview.here.sort_unstable();
    Ok(preview)
}

async fn open_worker(parts: &Arc<SyncDependencies>, task: &SyncTask) -> Result<Arc<SyncWorker>> {
    let report = parts
        .follow
        .task_and_report()?
        .map_or_else(SyncReport::default, |(_, report)| report);
    let follower = SyncWorker::open(parts, task.clone(), report, false).await;
    Ok(follower.ok_or_else(|| {
        Error::Internal("failed to read the last-synced state of the remote registry".to_owned())
    })?)
}

/// Sets the namespaces to compare, and returns those that were explicitly created in the remote registry.
pub(super) async fn list_namespaces<K>(
    parts: &SyncDependencies,
    task: &SyncTask,
    tools: &mut SyncContext<K>,
) -> Result<Vec<client::Namespace>> {
    let client = tools.pool.connect(task).await?;
    let created = client.namespaces().await?;
    let follower = &tools.worker;
    follower.find_implicit_namespaces(client).await?;
    let ours = parts.namespaces.all().into_iter().map(|one| one.id.clone());
    let others = ours
        .chain(follower.local_namespaces_in_use())
        .chain(task.namespaces.iter().cloned());
    let listed = created
        .iter()
        .map(|one| NamespaceId::new(&one.id))
        .chain([NamespaceId::default()])
        .collect();
    follower
        .add_namespaces(client, listed, others.collect(), &mut Vec::new())
        .await?;
    tools.namespaces = follower.lock_sync_state().namespaces.iter().cloned().collect();
    Ok(created)
}

impl SyncWorker {
    fn preview_namespaces(&self, theirs: &BTreeSet<NamespaceId>, preview: &mut Preview) {
        let ours: BTreeSet<_> = self
            .services
            .namespaces
            .all()
            .into_iter()
            .map(|one| one.id.clone())
            .collect();
        let shared = self.lock_report().kept.namespaces.clone();
        for id in theirs.symmetric_difference(&ours) {
            let side = if theirs.contains(id) {
                SyncSide::Local
            } else {
                SyncSide::Remote
            };
            let is_created = match self.task.is_read_only {
                true => side == SyncSide::Local,
                false => !shared.contains(id.as_str()),
            };
            if is_created && self.task.includes_namespace(id) && !id.is_default() {
                preview.add(side, format!("namespace {id}"), "create", false);
            }
        }
    }

    fn preview_configs(&self, theirs: &RemoteConfigs, preview: &mut Preview) {
        for key in self.all_configs(theirs) {
            if !theirs.is_in_synced_namespace(&key) || !is_synced(&key) || self.is_excluded_for_secrets(&key)
            {
                continue;
            }
            let there = theirs.md5(&key);
            let here = self.services.configs.state.get(&key).map(|entry| entry.md5);
            let base = self.lock_sync_state().configs.get(&key).copied();
            let step = self.task.next_sync_step(there, here, base);
            let is_merged =
                key.group() == MAPPING_GROUP && !self.task.is_read_only && there.and(here).is_some();
            let mut add = |side, action| {
                let is_conflict = !is_merged && is_conflict(step, there, here, base);
                preview.add(side, format!("config {}", config_path(&key)), action, is_conflict);
            };
            match step {
                SyncStep::CopyTo(_) | SyncStep::ResolveConflict(_) if is_merged => {
                    add(SyncSide::Remote, "update");
                    add(SyncSide::Local, "update");
                }
                SyncStep::CopyTo(SyncSide::Remote) | SyncStep::ResolveConflict(SyncSide::Local) => {
                    add(SyncSide::Remote, write_action_name(there.is_some()))
                }
                SyncStep::CopyTo(SyncSide::Local) | SyncStep::ResolveConflict(SyncSide::Remote) => {
                    add(SyncSide::Local, write_action_name(here.is_some()))
                }
                SyncStep::RemoveFrom(side) => add(side, "delete"),
                SyncStep::Nothing
                | SyncStep::MarkInSync(_)
                | SyncStep::DeleteRecord
                | SyncStep::LocalOnly => {}
            }
        }
    }

    fn preview_instances(&self, theirs: &RemoteServices, pool: &RemoteClientPool, preview: &mut Preview) {
        let mut ours: BTreeMap<_, _> = self.list_local_services();
        ours.retain(|name, _| self.task.includes_namespace(&name.namespace_id()));
        for name in theirs.services.keys() {
            ours.entry(name.clone()).or_default();
        }
        let (rules, now_ms, nothing) = (
            self.sync_rules(pool.product),
            self.now_ms(),
            RemoteService::default(),
        );
        for (name, local) in &ours {
            let remote = theirs.services.get(name).unwrap_or(&nothing);
            let mut known = self.lock_sync_state().services.remove(name).unwrap_or_default();
            let plan = known.plan_sync(ServiceSyncSnapshot {
                now_ms,
                remote,
                local,
                rules,
            });
            preview.add_instances(name, &plan, remote, &local.persistent.keys().collect());
        }
    }
}
