//! Routes for syncing with a remote registry.

use std::sync::Arc;

use migration::last_synced::{BaseUpdates, LastSyncedJson, SelectedBase};

use crate::extension_routes::{Context, extension_routes, parameters};
use crate::form::required_text;
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::api::sync::{
    FinishSyncParams, FinishSyncResultJson, ResolveParams, SyncActionParams, SyncBaseParams, SyncParams,
    UndecidedItemParams, UndecidedListParams,
};
use domain::follow::RegistryId;
use domain::model::NamespaceId;
use engine::error::{Error, Result};
use rnacos_sync::WithMigration as _;
use rnacos_sync::follow::requests::finish::{FinishCheck, RemainingClient};
use rnacos_sync::follow::requests::preview::Preview;
use rnacos_sync::follow::requests::start::SyncOptions;
use rnacos_sync::follow::requests::undecided::{UndecidedItem, UndecidedVersions};
use rnacos_sync::follow::{RegistryAddress, SiteInfo, SyncPhase, SyncSide, SyncStatus, SyncTask};

extension_routes! {
    /// Returns the registry sync task and its progress, or null if there is none.
    Get "/v3/console/rnacos/follow" Console Operator Log V3
        getSync: get_sync_status() -> Option<SyncStatus>;

    /// Starts a sync with a remote registry.
    Post "/v3/console/rnacos/follow" Console OperatorWrite Leader V3
        startSync: async start_sync(SyncParams) -> bool;

    /// Pauses or resumes the registry sync, confirms pending deletions, or discards the config versions
    /// overwritten in conflicts.
    Put "/v3/console/rnacos/follow" Console OperatorWrite Leader V3
        controlSync: async apply_sync_action(SyncActionParams) -> bool;

    /// Ends the registry sync, unless clients still use the remote registry.
    Delete "/v3/console/rnacos/follow" Console OperatorWrite Leader V3
        finishSync: async finish_sync(FinishSyncParams) -> FinishSyncResultJson;

    /// Returns the MD5s that each item had when it was last synced with a remote registry.
    Get "/v3/console/rnacos/follow/base" Console Operator Log V3
        getSyncBase: async get_last_synced_state() -> Vec<LastSyncedJson>;

    /// Returns the sync base that an import or export would use.
    Get "/v3/console/rnacos/follow/registry" Console Operator Log V3
        selectSyncBase: select_base(SyncBaseParams) -> SelectedBase;

    /// Creates, copies or merges the sync base for an import or export, and returns it.
    Put "/v3/console/rnacos/follow/registry" Console OperatorWrite Leader V3
        openSyncBase: select_base(SyncBaseParams) -> SelectedBase;

    /// Stores the bases of exported items. Returns their revision, or null if one had changed.
    Post "/v3/console/rnacos/follow/registry" Console OperatorWrite Log V3
        updateItemBases: update_base(BaseUpdateParams) body(BaseUpdates) -> Option<u64>;

    /// Lists the items for which it is unknown which registry changed them.
    Get "/v3/console/rnacos/follow/undecided" Console Operator Log V3
        listUndecidedItems: async list_undecided(UndecidedListParams) -> Vec<UndecidedItem>;

    /// Chooses a side for undecided items, and returns their number.
    Put "/v3/console/rnacos/follow/undecided" Console OperatorWrite Leader V3
        resolveUndecidedItems: async resolve_undecided(ResolveParams) -> usize;

    /// Returns both versions of an item that is undecided in the running sync.
    Get "/v3/console/rnacos/follow/versions" Console Users Log V3
        getUndecidedVersions: async get_undecided_versions(UndecidedItemParams) -> UndecidedVersions;

    /// Previews what a new sync with a remote registry would write initially.
    Post "/v3/console/rnacos/follow/plan" Console OperatorWrite Leader V3
        planSync: async preview_sync(SyncParams) -> Preview;

    /// Lists the clients that still use the remote registry.
    Get "/v3/console/rnacos/follow/remaining" Console Operator Log V3
        listRemainingClients: async list_unmigrated_clients() -> Vec<RemainingClient>;

    /// Returns the information that another rnacos cluster needs before it replicates from this cluster.
    Get "/v3/console/rnacos/follow/site" Console Operator Log V3
        getSite: get_replication_info() -> SiteInfo;
}

parameters! {
    struct BaseUpdateParams {
        /// Address of the remote registry.
        Required source "source": String,
    }
}

/// Returns the registry sync task and its progress; `null` if there is none.
fn get_sync_status(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply_blocking(|services| services.migration().follow.status())
}

async fn get_last_synced_state(Context { services, .. }: Context) -> Result<Vec<LastSyncedJson>> {
    let base = services.migration().follow.load_last_synced_state().await?;
    Ok(Vec::from_iter(base.iter().filter_map(LastSyncedJson::new)))
}

/// Parses the comma-separated registry IDs of the parameter `resembles`.
fn parse_resembling_ids(ids: &str) -> Result<Vec<RegistryId>> {
    let ids: Option<Vec<_>> = ids.split_terminator(',').map(RegistryId::from_hex).collect();
    ids.ok_or_else(|| Error::Invalid("the parameter resembles contains an invalid registry ID".to_owned()))
}

fn parse_address(address: &str) -> Option<RegistryId> {
    (!address.is_empty()).then(|| RegistryId::from_address(address))
}

/// Names the registry at an address, with the parameters `sameAs` and `resembles`.
pub(super) fn parse_registry(
    address: &str,
    same_as: &str,
    resembles: Option<&str>,
) -> Result<RegistryAddress> {
    let mut named = RegistryAddress::new(address);
    named.same_as = parse_address(same_as);
    named.resembles = resembles.map(parse_resembling_ids).transpose()?;
    Ok(named)
}

fn select_base(call: Call<'_>, params: SyncBaseParams) -> Result<HandlerOutput> {
    let named = parse_registry(&params.source, &params.same_as, params.resembles.as_deref())?;
    let opens = call.request.method == http::Method::PUT;
    let follow = Arc::clone(&call.services.migration().follow);
    call.reply_async(follow.describe_base(named, opens, params.items))
}

fn update_base(call: Call<'_>, params: BaseUpdateParams) -> Result<HandlerOutput> {
    let named = RegistryAddress::new(&params.source);
    let updates = serde_json::from_slice(&call.request.body)
        .map_err(|error| Error::Invalid(format!("invalid update of a sync base: {error}")))?;
    let parts = Arc::clone(&call.services.migration().sync_dependencies);
    call.reply_async(async move { parts.update_base(&named, updates).await })
}

async fn list_undecided(
    Context { services, .. }: Context,
    params: UndecidedListParams,
) -> Result<Vec<UndecidedItem>> {
    let registry = parse_address(&params.registry);
    services.migration().follow.undecided_items(registry).await
}

async fn get_undecided_versions(
    Context { services, .. }: Context,
    params: UndecidedItemParams,
) -> Result<UndecidedVersions> {
    services
        .migration()
        .sync_dependencies
        .undecided_versions(&params.item)
        .await
}

async fn resolve_undecided(Context { services, .. }: Context, params: ResolveParams) -> Result<usize> {
    let kept = match params.keep.as_deref() {
        Some("ours") => SyncSide::Local,
        Some("theirs") => SyncSide::Remote,
        _ => {
            return Err(Error::Invalid(
                "the parameter keep must be `ours` or `theirs`".to_owned(),
            ));
        }
    };
    if !params.all && params.item.is_none() {
        return Err(Error::missing_parameter("item"));
    }
    let registry = parse_address(&params.registry);
    services
        .migration()
        .follow
        .resolve(registry, params.item.as_deref(), kept)
        .await
}

async fn preview_sync(Context { services, .. }: Context, params: SyncParams) -> Result<Preview> {
    let (task, options) = parse_sync_task(&params)?;
    let dependencies = Arc::clone(&services.migration().sync_dependencies);
    dependencies.preview(task, options).await
}

async fn start_sync(Context { services, caller }: Context, params: SyncParams) -> Result<bool> {
    let (task, options) = parse_sync_task(&params)?;
    let dependencies = Arc::clone(&services.migration().sync_dependencies);
    dependencies.start_sync(task, options, &caller).await?;
    Ok(true)
}

fn parse_sync_task(params: &SyncParams) -> Result<(SyncTask, SyncOptions)> {
    let url = required_text("url", &params.url)?;
    let conflict_winner = match params.configs.trim() {
        "" | "theirs" => SyncSide::Remote,
        "ours" => SyncSide::Local,
        other => {
            let reason = format!("invalid value {other:?} for configs: expected `theirs` or `ours`");
            return Err(Error::Invalid(reason));
        }
    };
    let namespaces = params
        .namespaces
        .as_deref()
        .unwrap_or_default()
        .split(',')
        .map(str::trim);
    let task = SyncTask {
        url: url.into(),
        user: params.remote_user.trim().into(),
        password: params.remote_password.as_str().into(),
        decrypts: params.decrypt,
        conflict_winner,
        namespaces: namespaces
            .filter(|id| !id.is_empty())
            .map(NamespaceId::new)
            .collect(),
        is_read_only: params.read_only,
        ..SyncTask::default()
    };
    let options = SyncOptions {
        same_as: parse_address(&params.same_as),
        take_over: params.take_over,
        ignores_base: params.ignore_base,
        keeps_namespaces: params.namespaces.is_none(),
        keeps_conflict_winner: params.configs.trim().is_empty(),
        is_confirmed: params.confirmed,
    };
    Ok((task, options))
}

async fn apply_sync_action(Context { services, caller }: Context, params: SyncActionParams) -> Result<bool> {
    let follow = &services.migration().follow;
    match params.action.trim() {
        "pause" => follow.set_phase(SyncPhase::Paused, &caller).await,
        "resume" => follow.set_phase(SyncPhase::Running, &caller).await,
        "confirm" => follow.confirm_removals(&caller).await,
        "dismiss" => follow.dismiss_conflicts().await,
        other => Err(Error::Invalid(format!(
            "invalid action {other:?}: expected `pause`, `resume`, `confirm` or `dismiss`"
        ))),
    }?;
    Ok(true)
}

/// Returns the information that another rnacos cluster needs before it replicates from this cluster.
fn get_replication_info(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(call.services.migration().follow.site_info())
}

async fn list_unmigrated_clients(Context { services, .. }: Context) -> Result<Vec<RemainingClient>> {
    services.migration().follow.remaining_clients().await
}

async fn finish_sync(
    Context { services, caller }: Context,
    params: FinishSyncParams,
) -> Result<FinishSyncResultJson> {
    let migration = services.migration();
    let check = if params.force {
        FinishCheck::default()
    } else {
        migration
            .follow
            .check_finish(&migration.sync_dependencies)
            .await?
    };
    let remaining = check.blockers;
    let conflicts = migration.follow.conflicts().await?;
    let warnings = [migration.follow.uncompared_configs(), check.warnings].concat();
    if remaining.is_empty() {
        let phase = if params.force {
            SyncPhase::Dropping
        } else {
            SyncPhase::Ending
        };
        services.migration().follow.set_phase(phase, &caller).await?;
    }
    Ok(FinishSyncResultJson {
        done: remaining.is_empty(),
        remaining,
        conflicts,
        warnings,
    })
}
