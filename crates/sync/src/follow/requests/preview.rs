//! Dry run of a registry sync task: lists its initial writes, so that operators can review them first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::first_round::FirstRound;
use super::start::SyncOptions;
use crate::follow::error::{Result, SyncError};
use crate::follow::items::bases::RegistryBaseStore;
use crate::follow::items::persistent_instances::PersistentLists;
use crate::follow::items::remote_configs::RemoteConfigs;
use crate::follow::items::selection::ListedItem;
use crate::follow::loops::sync_loop::{SyncContext, SyncedKind};
use crate::follow::loops::worker::{SyncDependencies, SyncWorker};
use crate::follow::mirrors::instances::RemoteServices;
use crate::follow::{RegistryAddress, SyncReport, SyncSide, SyncTask};
pub use domain::api::sync::{PlannedWrite, Preview};
use domain::follow::{Decision, SyncKey};
use domain::follow::{
    ItemBase, ItemWrite, RegistryId, RemoteService, ServiceSyncSnapshot, WriteOperation,
    resembling_registries,
};
use domain::model::{NamespaceId, ServiceKey, UnknownNamespace};
use engine::error::Error;

/// The comparison that precedes a sync.
pub(in crate::follow) struct InitialComparison {
    pub(in crate::follow) preview: Preview,
    /// The address of the remote registry, and the known registries that it resembles.
    pub(in crate::follow) registry: RegistryAddress,
    pub(in crate::follow) remote_configs: RemoteConfigs,
    /// The keys of all compared items, if the remote registry was restored from a backup.
    pub(in crate::follow) distrusted: Option<Vec<SyncKey>>,
    /// The items whose remote version must not be copied, such as those that have changed after a finish.
    pub(in crate::follow) distrusted_items: Vec<SyncKey>,
    /// Whether the running migration syncs namespaces with data that the new task leaves out.
    pub(in crate::follow) drops_namespaces: bool,
}

/// Compares both registries, and writes nothing.
pub(in crate::follow) async fn preview(
    dependencies: &Arc<SyncDependencies>,
    task: &SyncTask,
    options: SyncOptions,
) -> Result<InitialComparison> {
    let mut context = SyncContext::new(open_worker(dependencies, task, None).await?);
    let listed = list_namespaces(dependencies, task, &mut context, &mut Vec::new()).await?;
    check_services_without_namespace(&context.worker)?;
    let is_restored = dependencies
        .follow
        .check_restore(context.pool.primary_client()?, options)
        .await?;
    let names: Vec<_> = listed
        .iter()
        .map(|namespace| (namespace.id.as_str(), namespace.name.as_str()))
        .collect();
    let unknown = task
        .namespaces
        .iter()
        .filter_map(|id| UnknownNamespace::detect(id.as_public_str(), &names));
    let warnings = unknown
        .map(|unknown| format!("in the remote registry, {unknown}"))
        .collect();
    let remote_namespaces = listed
        .iter()
        .map(|namespace| NamespaceId::new(&namespace.id))
        .collect();
    let remote_listing = RemoteConfigs::list(&mut context).await?;
    let mut preview = Preview {
        warnings,
        ..Preview::default()
    };
    let address = select_bases(dependencies, task, options, &remote_listing).await?;
    if !task.is_read_only {
        let base_address = if options.ignores_base {
            RegistryAddress::default()
        } else {
            address.clone()
        };
        let selection = dependencies.follow.select_base(&base_address).await?;
        preview.warnings.extend(selection.notice());
        context.worker = open_worker(dependencies, task, Some(base_address)).await?;
        context
            .worker
            .lock_sync_state()
            .namespaces
            .extend(context.namespaces.iter().cloned());
    }
    let worker = Arc::clone(&context.worker);
    let namespaces = worker.namespace_bases().await?;
    let mut items = worker.list_configs(&remote_listing, None).await?;
    let mut context = context.for_other_resource_kind();
    let (instances, remote_mirror_count) = list_all_instances(&mut context).await?;
    items.extend(instances);

    let first_round = FirstRound::new(&worker, options).await?;
    let mut distrusted_items = first_round
        .complete(&worker, &mut context.pool, &mut items)
        .await?;
    for key in first_round.lost_gray_versions(&worker, &mut context.pool).await? {
        preview.warnings.push(undecided_warning(&key));
        distrusted_items.push(key);
    }

    worker.preview_namespaces(&remote_namespaces, &namespaces, &mut preview);
    preview.has_base = namespaces.values().any(|base| base.synced.is_some());
    let mut keys = Vec::new();
    for mut item in items {
        if is_restored {
            item.bases.own = item.bases.own.distrusted();
        }
        preview.has_base |= item.bases.own.synced.is_some();
        let decision = worker.predict_decision(&item);
        worker.preview_item(&item, &decision, &first_round, &mut preview);
        if decision.base.is_distrusted && !item.bases.own.is_distrusted {
            distrusted_items.push(item.key.clone());
        }
        keys.push(item.key);
    }
    let dropped = dropped_namespaces(&worker).await?;
    for id in &dropped {
        preview_dropped_namespace(id, &mut preview);
    }
    preview.there.sort_unstable();
    preview.here.sort_unstable();
    Ok(InitialComparison {
        preview: Preview {
            copies_there: remote_mirror_count,
            ..preview
        },
        registry: address,
        remote_configs: remote_listing,
        distrusted: is_restored.then_some(keys),
        distrusted_items,
        drops_namespaces: !dropped.is_empty(),
    })
}

/// The namespaces with data that the running migration syncs, and that the task of `worker` leaves out.
async fn dropped_namespaces(worker: &SyncWorker) -> Result<BTreeSet<NamespaceId>> {
    let follow = &worker.dependencies.follow;
    let Some(running) = follow.state.sync_task().filter(|task| task.is_active_migration()) else {
        return Ok(BTreeSet::new());
    };
    let bases = RegistryBaseStore::of_task(follow, &running);
    let mut namespaces = bases.namespaces_with_bases().await?;
    namespaces.extend(worker.list_local_services().keys().map(ServiceKey::namespace_id));
    namespaces.retain(|id| running.includes_namespace(id) && !worker.task.includes_namespace(id));
    Ok(namespaces)
}

/// The sync of the namespace ends without the checks of a finish, so an operator must confirm that.
fn preview_dropped_namespace(id: &NamespaceId, preview: &mut Preview) {
    preview.warnings.push(format!(
        "namespace {id} will no longer be synced, so its applications lose the providers and changes of the other \
         side; to keep it, add it to the list of namespaces"
    ));
    let write = PlannedWrite {
        item: format!("instance copies in namespace {id}"),
        action: "delete".into(),
        is_conflict: false,
        needs_confirmation: true,
    };
    preview.add(SyncSide::Remote, write);
}

/// Fails if a migration of `public` begins while Nacos has services under the empty namespace. Their applications
/// would not find each other once some of them have moved. A running sync reports such services in its status.
fn check_services_without_namespace(worker: &SyncWorker) -> Result<()> {
    let running = worker.dependencies.follow.state.sync_task();
    let is_public_synced = running
        .is_some_and(|task| task.is_active_migration() && task.includes_namespace(&NamespaceId::default()));
    let message = worker.lock_sync_state().services_without_namespace.clone();
    match message {
        Some(message) if !is_public_synced => Err(SyncError::NeedsOperator(message)),
        _ => Ok(()),
    }
}

fn undecided_warning(key: &SyncKey) -> String {
    format!("{key}: {}", migration::sync::UNDECIDED)
}

/// Returns the address that selects the bases of a task.
async fn select_bases(
    dependencies: &SyncDependencies,
    task: &SyncTask,
    options: SyncOptions,
    remote_listing: &RemoteConfigs,
) -> Result<RegistryAddress> {
    let mut address = RegistryAddress::new(task.urls().next().unwrap_or_default());
    // The marker config has shown that all these addresses lead to the same registry.
    address.ids.extend(
        task.urls().map(RegistryId::from_address).chain(
            dependencies
                .follow
                .state
                .sync_task()
                .map(|running| running.base_id()),
        ),
    );
    address.same_as = options.same_as;
    if options.ignores_base || task.is_read_only {
        return Ok(address);
    }
    let mut base = dependencies.follow.load_last_synced_state().await?;
    base.retain(|entry| task.includes_namespace(&entry.key.namespace_id()));
    address.resembles = Some(resembling_registries(&base, |key| remote_listing.md5(key)));
    Ok(address)
}

/// Lists the persistent instances of both sides. Also returns the number of ephemeral ones to mirror remotely.
pub(in crate::follow) async fn list_all_instances(
    context: &mut SyncContext<ServiceKey>,
) -> Result<(Vec<ListedItem>, usize)> {
    let remote_listing = RemoteServices::list(context).await?;
    let worker = &context.worker;
    let mut local_services = worker.list_local_services();
    local_services.retain(|name, _| worker.task.includes_namespace(&name.namespace_id()));
    for name in remote_listing.services.keys() {
        local_services.entry(name.clone()).or_default();
    }
    let rules = worker.sync_rules(context.pool.product);
    let now_ms = worker.now_ms();
    let empty_service = RemoteService::default();
    let mut lists = PersistentLists::default();
    let mut mirror_count = 0;
    lists.confirmed_removals = Some(0);
    for (name, local) in &local_services {
        let remote = remote_listing.services.get(name).unwrap_or(&empty_service);
        let mut service_state = worker.lock_sync_state().services.remove(name).unwrap_or_default();
        let writes = service_state
            .plan_sync(ServiceSyncSnapshot {
                now_ms,
                remote,
                local,
                rules,
            })
            .writes;
        mirror_count += writes
            .iter()
            .filter(|write| write.operation == WriteOperation::Register)
            .count();
        lists.add(name, remote, local);
    }
    Ok((
        worker.list_persistent(&lists, &BTreeSet::new()).await?,
        mirror_count,
    ))
}

/// Creates a worker for a single comparison. It uses the bases for `address` if given, or else those of the task.
pub(in crate::follow) async fn open_worker(
    dependencies: &Arc<SyncDependencies>,
    task: &SyncTask,
    address: Option<RegistryAddress>,
) -> Result<Arc<SyncWorker>> {
    let bases = address.map_or_else(
        || RegistryBaseStore::of_task(&dependencies.follow, task),
        |address| RegistryBaseStore::new(&dependencies.follow, address),
    );
    let report = dependencies
        .follow
        .task_and_report()?
        .map_or_else(SyncReport::default, |(_, report)| report);
    let worker = SyncWorker::open(dependencies, bases, task.clone(), report, false).await;
    Ok(worker.ok_or_else(|| {
        Error::Internal("failed to read the last-synced state of the remote registry".to_owned())
    })?)
}

/// Stores the namespaces to compare in `context.namespaces` and in the worker's sync state. Returns the namespaces that
/// were explicitly created in the remote registry.
pub(in crate::follow) async fn list_namespaces<K>(
    dependencies: &SyncDependencies,
    task: &SyncTask,
    context: &mut SyncContext<K>,
    failures: &mut Vec<String>,
) -> Result<Vec<client::Namespace>> {
    let client = context.pool.connect(task).await?;
    let explicit_namespaces = client.namespaces().await?;
    let worker = &context.worker;
    worker.find_implicit_namespaces(client).await?;
    let local_namespaces = dependencies
        .namespaces
        .all()
        .into_iter()
        .map(|namespace| namespace.id.clone());
    let others = local_namespaces
        .chain(worker.local_namespaces_in_use())
        .chain(task.namespaces.iter().cloned());
    let listed = explicit_namespaces
        .iter()
        .map(|namespace| NamespaceId::new(&namespace.id))
        .chain([NamespaceId::default()])
        .collect();
    worker
        .add_namespaces(client, listed, others.collect(), failures)
        .await?;
    context.namespaces = worker.lock_sync_state().namespaces.iter().cloned().collect();
    Ok(explicit_namespaces)
}

impl SyncWorker {
    fn preview_namespaces(
        &self,
        remote_listing: &BTreeSet<NamespaceId>,
        bases: &BTreeMap<NamespaceId, ItemBase>,
        preview: &mut Preview,
    ) {
        let local_namespaces: BTreeSet<_> = self
            .dependencies
            .namespaces
            .all()
            .into_iter()
            .map(|namespace| namespace.id.clone())
            .collect();

        for id in remote_listing.symmetric_difference(&local_namespaces) {
            let side = if remote_listing.contains(id) {
                SyncSide::Local
            } else {
                SyncSide::Remote
            };
            let will_be_created = if self.task.is_read_only {
                side == SyncSide::Local
            } else {
                bases.get(id).is_none_or(ItemBase::is_tombstone)
            };
            if will_be_created && self.task.includes_namespace(id) && !id.is_default() {
                let write = PlannedWrite {
                    item: format!("namespace {id}"),
                    action: "create".into(),
                    is_conflict: false,
                    needs_confirmation: false,
                };
                preview.add(side, write);
            }
        }
    }

    fn preview_item(
        &self,
        listed: &ListedItem,
        decision: &Decision,
        first_round: &FirstRound,
        preview: &mut Preview,
    ) {
        let is_merged =
            self.is_mapping_conflict(&listed.key, listed.fingerprints.map(Option::as_ref), decision);
        if decision.base.undecided.is_some() {
            preview.warnings.push(undecided_warning(&listed.key));
        }
        for side in [SyncSide::Remote, SyncSide::Local] {
            let action = match decision.writes[side] {
                Some(ItemWrite::Create) => "create",
                Some(ItemWrite::Delete) => "delete",
                None if !is_merged || decision.is_in_sync() => continue,
                _ => "update",
            };
            let write = PlannedWrite {
                item: listed.key.to_string(),
                action: action.into(),
                is_conflict: decision.conflicts[side] && !is_merged,
                needs_confirmation: first_round.needs_confirmation(listed, decision, side),
            };
            preview.add(side, write);
        }
    }
}
