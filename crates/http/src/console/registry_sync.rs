//! Routes for syncing with a remote registry.

use std::sync::Arc;

use migration::last_synced::LastSyncedJson;

use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::api::sync::FinishSyncResultJson;
use domain::follow::RegistryId;
use domain::model::NamespaceId;
use engine::error::{Error, Result};
use rnacos_service::follow::requests::finish::FinishCheck;
use rnacos_service::follow::requests::start::SyncOptions;
use rnacos_service::follow::{RegistryAddress, SyncPhase, SyncSide, SyncTask};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v3/console/rnacos/follow"           Console Operator      Log V3 get_sync_status;
    Post   "/v3/console/rnacos/follow"           Console OperatorWrite Leader V3 start_sync;
    Put    "/v3/console/rnacos/follow"           Console OperatorWrite Leader V3 apply_sync_action;
    Delete "/v3/console/rnacos/follow"           Console OperatorWrite Leader V3 finish_sync;
    Get    "/v3/console/rnacos/follow/base"      Console Operator      Log V3 get_last_synced_state;
    Get    "/v3/console/rnacos/follow/registry"  Console Operator      Log V3 select_base;
    Put    "/v3/console/rnacos/follow/registry"  Console OperatorWrite Leader V3 select_base;
    Post   "/v3/console/rnacos/follow/registry"  Console OperatorWrite Log V3 update_base;
    Get    "/v3/console/rnacos/follow/undecided" Console Operator      Log V3 list_undecided;
    Put    "/v3/console/rnacos/follow/undecided" Console OperatorWrite Leader V3 resolve_undecided;
    Get    "/v3/console/rnacos/follow/versions"  Console Users         Log V3 get_undecided_versions;
    Post   "/v3/console/rnacos/follow/plan"      Console OperatorWrite Leader V3 preview_sync;
    Get    "/v3/console/rnacos/follow/remaining" Console Operator      Log V3 list_unmigrated_clients;
    Get    "/v3/console/rnacos/follow/site"      Console Operator      Log V3 get_replication_info;
};

/// Returns the registry sync task and its progress; `null` if there is none.
fn get_sync_status(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply_blocking(|services| services.migration.follow.status())
}

/// Returns the last-synced state of each config and instance, as a list of [`LastSyncedJson`]s.
fn get_last_synced_state(call: Call<'_>) -> Result<HandlerOutput> {
    let follow = Arc::clone(&call.services.migration.follow);
    call.reply_async(async move {
        let base = follow.load_last_synced_state().await?;
        Ok(Vec::from_iter(base.iter().filter_map(LastSyncedJson::new)))
    })
}

/// Parses the comma-separated registry IDs of the parameter `resembles`.
fn parse_resembling_ids(ids: &str) -> Result<Vec<RegistryId>> {
    let ids: Option<Vec<_>> = ids.split_terminator(',').map(RegistryId::from_hex).collect();
    ids.ok_or_else(|| Error::Invalid("the parameter resembles contains an invalid registry ID".to_owned()))
}

fn parse_address(call: &Call<'_>, name: &'static str) -> Option<RegistryId> {
    call.params
        .get(name)
        .filter(|it| !it.is_empty())
        .map(RegistryId::from_address)
}

/// Names the registry at an address, with the parameters `sameAs` and `resembles`.
pub(super) fn parse_registry(call: &Call<'_>, address: &str) -> Result<RegistryAddress> {
    let mut named = RegistryAddress::new(address);
    named.same_as = parse_address(call, "sameAs");
    named.resembles = call
        .params
        .get("resembles")
        .map(parse_resembling_ids)
        .transpose()?;
    Ok(named)
}

/// Selects the base for the registry at the address `source`. `PUT` also stores it.
fn select_base(call: Call<'_>) -> Result<HandlerOutput> {
    let named = parse_registry(
        &call,
        call.params
            .get("source")
            .ok_or(Error::missing_parameter("source"))?,
    )?;
    let opens = call.request.method == http::Method::PUT;
    let with_items = call.params.flag("items")?.unwrap_or(false);
    let follow = Arc::clone(&call.services.migration.follow);
    call.reply_async(follow.describe_base(named, opens, with_items))
}

fn update_base(call: Call<'_>) -> Result<HandlerOutput> {
    let named = RegistryAddress::new(
        call.params
            .get("source")
            .ok_or(Error::missing_parameter("source"))?,
    );
    let updates = serde_json::from_slice(&call.request.body)
        .map_err(|error| Error::Invalid(format!("invalid update of a sync base: {error}")))?;
    let parts = Arc::clone(&call.services.migration.sync_dependencies);
    call.reply_async(async move { parts.update_base(&named, updates).await })
}

fn list_undecided(call: Call<'_>) -> Result<HandlerOutput> {
    let follow = Arc::clone(&call.services.migration.follow);
    let registry = parse_address(&call, "registry");
    call.reply_async(async move { follow.undecided_items(registry).await })
}

fn get_undecided_versions(call: Call<'_>) -> Result<HandlerOutput> {
    let item = call
        .params
        .get("item")
        .ok_or(Error::missing_parameter("item"))?
        .to_owned();
    let sync = Arc::clone(&call.services.migration.sync_dependencies);
    call.reply_async(async move { sync.undecided_versions(&item).await })
}

/// Chooses the side `keep` for the undecided `item`, or for `all`.
fn resolve_undecided(call: Call<'_>) -> Result<HandlerOutput> {
    let kept = match call.params.get("keep") {
        Some("ours") => SyncSide::Local,
        Some("theirs") => SyncSide::Remote,
        _ => {
            return Err(Error::Invalid(
                "the parameter keep must be `ours` or `theirs`".to_owned(),
            ));
        }
    };
    let item = call.params.get("item").map(str::to_owned);
    if !call.params.flag("all")?.unwrap_or(false) && item.is_none() {
        return Err(Error::missing_parameter("item"));
    }
    let follow = Arc::clone(&call.services.migration.follow);
    let registry = parse_address(&call, "registry");
    call.reply_async(async move { follow.resolve(registry, item.as_deref(), kept).await })
}

/// Previews the initial writes of [`start_sync`] with the same parameters.
fn preview_sync(call: Call<'_>) -> Result<HandlerOutput> {
    let (task, options) = parse_sync_task(&call)?;
    let parts = Arc::clone(&call.services.migration.sync_dependencies);
    call.reply_async(parts.preview(task, options))
}

fn start_sync(call: Call<'_>) -> Result<HandlerOutput> {
    let (task, options) = parse_sync_task(&call)?;
    let parts = Arc::clone(&call.services.migration.sync_dependencies);
    let caller = call.caller();
    call.await_and_reply_success(
        async move { parts.start_sync(task, options, &caller).await },
        true,
    )
}

/// Parses a registry sync task. `url` is required. Optional parameters: `remoteUser` and `remotePassword`;
/// `decrypt`; `configs` (`theirs` or `ours`: the side that wins); comma-separated `namespaces`; `takeOver`
/// (replace another cluster that is syncing with the registry); `ignoreBase` (ignore the state recorded by
/// earlier imports, exports and syncs); `readOnly` (the remote registry is another rnacos cluster, and this
/// cluster gets read-only replicas of the namespaces); `confirmed` (accept the writes of the first round).
fn parse_sync_task(call: &Call<'_>) -> Result<(SyncTask, SyncOptions)> {
    let given = |name| call.params.get(name).map(str::trim).unwrap_or_default();
    let url = given("url");
    if url.is_empty() {
        return Err(Error::missing_parameter("url"));
    }
    let conflict_winner = match given("configs") {
        "" | "theirs" => SyncSide::Remote,
        "ours" => SyncSide::Local,
        other => {
            let reason = format!("invalid value {other:?} for configs: expected `theirs` or `ours`");
            return Err(Error::Invalid(reason));
        }
    };
    let namespaces = given("namespaces").split(',').map(str::trim);
    let task = SyncTask {
        url: url.into(),
        user: given("remoteUser").into(),
        password: call.params.get("remotePassword").unwrap_or_default().into(),
        decrypts: call.params.flag("decrypt")?.unwrap_or(false),
        conflict_winner,
        namespaces: namespaces
            .filter(|id| !id.is_empty())
            .map(NamespaceId::new)
            .collect(),
        is_read_only: call.params.flag("readOnly")?.unwrap_or(false),
        ..SyncTask::default()
    };
    let options = SyncOptions {
        same_as: parse_address(call, "sameAs"),
        take_over: call.params.flag("takeOver")?.unwrap_or(false),
        ignores_base: call.params.flag("ignoreBase")?.unwrap_or(false),
        keeps_namespaces: call.params.get("namespaces").is_none(),
        keeps_conflict_winner: given("configs").is_empty(),
        is_confirmed: call.params.flag("confirmed")?.unwrap_or(false),
    };
    Ok((task, options))
}

/// Controls the registry sync. `action` is `pause`, `resume`, `confirm` (applies pending deletions) or
/// `dismiss` (discards the config versions overwritten in conflicts).
fn apply_sync_action(call: Call<'_>) -> Result<HandlerOutput> {
    let action = call
        .params
        .get("action")
        .ok_or(Error::missing_parameter("action"))?;
    let action = action.trim().to_owned();
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move {
            let follow = &services.migration.follow;
            match &*action {
                "pause" => follow.set_phase(SyncPhase::Paused, &caller).await,
                "resume" => follow.set_phase(SyncPhase::Running, &caller).await,
                "confirm" => follow.confirm_removals(&caller).await,
                "dismiss" => follow.dismiss_conflicts().await,
                other => Err(Error::Invalid(format!(
                    "invalid action {other:?}: expected `pause`, `resume`, `confirm` or `dismiss`"
                ))),
            }
        },
        true,
    )
}

/// Returns the information that another rnacos cluster needs before it replicates from this cluster.
fn get_replication_info(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(call.services.migration.follow.site_info())
}

/// The clients that still use the remote registry.
fn list_unmigrated_clients(call: Call<'_>) -> Result<HandlerOutput> {
    let services = Arc::clone(call.services);
    call.reply_async(async move { services.migration.follow.remaining_clients().await })
}

/// Ends the registry sync. With `force`, even if clients still use the remote registry, the two registries
/// differ, or the remote registry does not respond.
fn finish_sync(call: Call<'_>) -> Result<HandlerOutput> {
    let force = call.params.flag("force")?.unwrap_or(false);
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.reply_async(async move {
        let migration = &services.migration;
        let check = if force {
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
            let phase = if force {
                SyncPhase::Dropping
            } else {
                SyncPhase::Ending
            };
            services.migration.follow.set_phase(phase, &caller).await?;
        }
        Ok(FinishSyncResultJson {
            done: remaining.is_empty(),
            remaining,
            conflicts,
            warnings,
        })
    })
}
