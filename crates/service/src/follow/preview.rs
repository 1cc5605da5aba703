//! Dry run of a registry sync task: lists its initial writes, so that operators can review them first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::Serialize;

use super::bases::Bases;
use super::error::Result;
use super::instances::RemoteServices;
use super::persistent::PersistentLists;
use super::remote_configs::RemoteConfigs;
use super::selection::Listed;
use super::start::SyncOptions;
use super::sync_loop::{SyncContext, SyncedKind};
use super::worker::{SyncDependencies, SyncWorker};
use super::{RegistryAddress, SyncReport, SyncSide, SyncTask};
use domain::follow::SyncKey;
use domain::follow::{
    ItemBase, ItemWrite, RegistryId, RemoteService, ServiceSyncSnapshot, WriteOperation,
    resembling_registries,
};
use domain::model::{NamespaceId, ServiceKey, UnknownNamespace};
use engine::error::Error;

/// The writes that starting a registry sync task would make.
#[derive(Debug, Default, Serialize, schemars::JsonSchema)]
#[schemars(rename = "SyncPlan")]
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
    /// Warnings about missing namespaces, a copied base and undecided items.
    pub warnings: Vec<String>,
}

/// A write that the initial sync would make.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, schemars::JsonSchema)]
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
}

/// The comparison that precedes a sync.
pub(super) struct InitialComparison {
    pub(super) preview: Preview,
    /// The remote registry, with the bases that it resembles.
    pub(super) registry: RegistryAddress,
    pub(super) remote_configs: RemoteConfigs,
    /// All compared items, if the remote registry has gone back in time.
    pub(super) distrusted: Option<Vec<SyncKey>>,
}

/// Compares both registries, and writes nothing.
pub(super) async fn preview(
    parts: &Arc<SyncDependencies>,
    task: &mut SyncTask,
    options: SyncOptions,
) -> Result<InitialComparison> {
    let mut context = SyncContext::new(open_worker(parts, task, None).await?);
    let listed = list_namespaces(parts, task, &mut context, &mut Vec::new()).await?;
    let is_restored = parts
        .follow
        .check_restore(context.pool.primary_client()?, options)
        .await?;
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
    let theirs = RemoteConfigs::list(&mut context).await?;
    let mut preview = Preview {
        warnings,
        ..Preview::default()
    };
    let named = select_bases(parts, task, options, &theirs).await?;
    if !task.is_read_only {
        let used = if options.ignores_base {
            RegistryAddress::default()
        } else {
            named.clone()
        };
        if parts.follow.has_registry_bases() {
            preview
                .warnings
                .extend(parts.follow.select_base(&used).await?.notice());
        }
        context.worker = open_worker(parts, task, Some(used)).await?;
        context
            .worker
            .lock_sync_state()
            .namespaces
            .extend(context.namespaces.iter().cloned());
    }
    let worker = Arc::clone(&context.worker);
    let namespaces = worker.namespace_bases().await?;
    let configs = worker.list_configs(&theirs, None).await?;
    let (instances, copies_there) = list_all_instances(&mut context.for_other_resource_kind()).await?;
    worker.preview_namespaces(&created_there, &namespaces, &mut preview);
    preview.has_base = namespaces.values().any(|it| it.synced.is_some());
    let mut keys = Vec::new();
    for mut it in configs.into_iter().chain(instances) {
        if is_restored {
            it.bases.own = it.bases.own.distrusted();
        }
        preview.has_base |= it.bases.own.synced.is_some();
        worker.preview_item(&it, &mut preview);
        keys.push(it.key);
    }
    preview.there.sort_unstable();
    preview.here.sort_unstable();
    Ok(InitialComparison {
        preview: Preview {
            copies_there,
            ..preview
        },
        registry: named,
        remote_configs: theirs,
        distrusted: is_restored.then_some(keys),
    })
}

/// Names the registry of a task. At feature level 5, the task also takes over the bases that the registry resembles.
async fn select_bases(
    parts: &SyncDependencies,
    task: &mut SyncTask,
    options: SyncOptions,
    theirs: &RemoteConfigs,
) -> Result<RegistryAddress> {
    let mut named = RegistryAddress::new(task.urls().next().unwrap_or_default());
    // The marker config has shown that all these addresses lead to the same registry.
    named.ids.extend(
        task.urls()
            .map(RegistryId::from_address)
            .chain(parts.follow.state.sync_task().map(|it| it.base_id())),
    );
    named.same_as = options.same_as;
    if options.ignores_base || task.is_read_only || !parts.follow.supports_last_synced_state() {
        return Ok(named);
    }
    let mut base = parts.follow.load_last_synced_state().await?;
    base.retain(|entry| task.includes_namespace(&entry.key.namespace_id()));
    let resembles = named
        .resembles
        .insert(resembling_registries(&base, |key| theirs.md5(key)));
    if !parts.follow.has_registry_bases() {
        let ids = named.ids.iter().chain(&named.same_as).chain(&*resembles);
        task.bases
            .extend(ids.filter(|id| base.iter().any(|entry| entry.registry == **id)));
        task.bases.sort_unstable();
        task.bases.dedup();
    }
    Ok(named)
}

/// Lists the persistent instances of both sides. Also returns the number of ephemeral ones to mirror remotely.
pub(super) async fn list_all_instances(
    context: &mut SyncContext<ServiceKey>,
) -> Result<(Vec<Listed>, usize)> {
    let theirs = RemoteServices::list(context).await?;
    let worker = &context.worker;
    let mut ours = worker.list_local_services();
    ours.retain(|name, _| worker.task.includes_namespace(&name.namespace_id()));
    for name in theirs.services.keys() {
        ours.entry(name.clone()).or_default();
    }
    let rules = worker.sync_rules(context.pool.product);
    let now_ms = worker.now_ms();
    let nothing = RemoteService::default();
    let mut lists = PersistentLists::default();
    let mut mirrors = 0;
    lists.confirmed = Some(0);
    for (name, local) in &ours {
        let remote = theirs.services.get(name).unwrap_or(&nothing);
        let mut known = worker.lock_sync_state().services.remove(name).unwrap_or_default();
        let writes = known
            .plan_sync(ServiceSyncSnapshot {
                now_ms,
                remote,
                local,
                rules,
            })
            .writes;
        mirrors += writes
            .iter()
            .filter(|it| it.operation == WriteOperation::Register)
            .count();
        lists.add(name, remote, local);
    }
    Ok((worker.list_persistent(&lists, &BTreeSet::new()).await?, mirrors))
}

/// Creates a worker for a single comparison, with the base of the task or that for `named`.
pub(super) async fn open_worker(
    parts: &Arc<SyncDependencies>,
    task: &SyncTask,
    named: Option<RegistryAddress>,
) -> Result<Arc<SyncWorker>> {
    let bases = named.map_or_else(
        || Bases::of_task(&parts.follow, task),
        |it| Bases::new(&parts.follow, it, Some(task.clone())),
    );
    let report = parts
        .follow
        .task_and_report()?
        .map_or_else(SyncReport::default, |(_, report)| report);
    let follower = SyncWorker::open(parts, bases, task.clone(), report, false).await;
    Ok(follower.ok_or_else(|| {
        Error::Internal("failed to read the last-synced state of the remote registry".to_owned())
    })?)
}

/// Sets the namespaces to compare, and returns those that were explicitly created in the remote registry.
pub(super) async fn list_namespaces<K>(
    parts: &SyncDependencies,
    task: &SyncTask,
    context: &mut SyncContext<K>,
    failures: &mut Vec<String>,
) -> Result<Vec<client::Namespace>> {
    let client = context.pool.connect(task).await?;
    let created = client.namespaces().await?;
    let follower = &context.worker;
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
        .add_namespaces(client, listed, others.collect(), failures)
        .await?;
    context.namespaces = follower.lock_sync_state().namespaces.iter().cloned().collect();
    Ok(created)
}

impl SyncWorker {
    fn preview_namespaces(
        &self,
        theirs: &BTreeSet<NamespaceId>,
        bases: &BTreeMap<NamespaceId, ItemBase>,
        preview: &mut Preview,
    ) {
        let ours: BTreeSet<_> = self
            .services
            .namespaces
            .all()
            .into_iter()
            .map(|one| one.id.clone())
            .collect();

        for id in theirs.symmetric_difference(&ours) {
            let side = if theirs.contains(id) {
                SyncSide::Local
            } else {
                SyncSide::Remote
            };
            let is_created = if self.task.is_read_only {
                side == SyncSide::Local
            } else {
                bases.get(id).is_none_or(ItemBase::is_tombstone)
            };
            if is_created && self.task.includes_namespace(id) && !id.is_default() {
                preview.add(side, format!("namespace {id}"), "create", false);
            }
        }
    }

    fn preview_item(&self, it: &Listed, preview: &mut Preview) {
        let decision = self.predict(it);
        let item = it.key.to_string();
        let is_merged = self.is_mapping_conflict(&it.key, it.prints.map(Option::as_ref), &decision);
        if decision.base.undecided.is_some() {
            preview
                .warnings
                .push(format!("{item}: {}", migration::sync::UNDECIDED));
        }
        for side in [SyncSide::Remote, SyncSide::Local] {
            let action = match decision.writes[side] {
                Some(ItemWrite::Create) => "create",
                Some(ItemWrite::Delete) => "delete",
                None if !is_merged || decision.is_in_sync() => continue,
                _ => "update",
            };
            preview.add(side, item.clone(), action, decision.conflicts[side] && !is_merged);
        }
    }
}
