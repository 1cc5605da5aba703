//! Information that the console shows before a change: the user's permissions, clients that a gray version would reach,
//! and deleted configs. After a change, it shows which clients have the newest version.

use std::sync::Arc;

use serde::Serialize;

use super::search::{SearchScope, excludes_ai_configs, optional_namespace};
use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::pagination::{PageJson, parse_page_v3};
use crate::routes::{Call, Route, route_table};
use domain::access::{Action, Kind, Resource};
use domain::api::configs::ConfigKeyJson;
use domain::api::listeners::ClusterDeliveryStatus;
use domain::application_data::is_internal_ai_config;
use domain::config::ConfigHistoryRow;
use domain::model::{ConfigKey, NamespaceId};
use engine::error::{Error, Result};
use rnacos_service::Services;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get  "/v3/admin/cs/config/listener/clients" Admin   ConfigRead Log     V3 list_listeners;
    Post "/v3/admin/cs/config/rights"           Admin   Checked    Log     V3 list_unwritable_configs;
    Get  "/v3/console/rnacos/configs/deleted"   Console ConfigList Log     V3 list_deleted_configs;
    Get  "/v3/console/rnacos/configs/listeners" Console ConfigRead Log     V3 list_listeners;
    Put  "/v3/console/rnacos/configs/listeners" Console ConfigWrite Log    V3 notify_outdated_listeners;
    Get  "/v3/console/rnacos/configs/reach"     Console ConfigRead Nothing V3 matching_gray_clients;
    Get  "/v3/console/rnacos/configs/rights"    Console ConfigRead Log     V3 config_permissions;
    Get  "/v3/admin/rnacos/gray"                Admin   ConfigList Log     V3 list_gray_releases;
    Get  "/v3/console/rnacos/gray"              Console ConfigList Log     V3 list_gray_releases;
    Get  "/v3/admin/rnacos/gray/plan"           Admin   ConfigRead Leader  V3 plan_gray_release;
    Get  "/v3/console/rnacos/gray/plan"         Console ConfigRead Leader  V3 plan_gray_release;
};

fn required_param<'a>(params: &'a Params<'_>, name: &'static str) -> Result<&'a str> {
    let given = params.get(name).map(str::trim).filter(|text| !text.is_empty());
    given.ok_or(Error::missing_parameter(name))
}

fn list_deleted_configs(call: Call<'_>) -> Result<HandlerOutput> {
    let page = parse_page_v3(&call.params)?;
    let scope = SearchScope::parse(&call.params)?;
    let visible = call.visibility_filter(Kind::Config, scope.namespace.as_ref())?;
    let without_ai = excludes_ai_configs(&call.params)?;
    call.reply_with_list(move |services, list| {
        let namespaces = scope.namespaces(services, || Ok(services.namespaces.with_configs()))?;
        let mut all = services.configs.deleted_configs(&namespaces, &visible)?;
        all.retain(|row| !(without_ai && is_internal_ai_config(&row.key, &row.attributes)));
        let deleted = page.paginate(all);
        list.reply(PageJson::with_lazy_items(&deleted, deleted_config_json))
    })
}

/// A deleted config.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct DeletedConfigJson<'a> {
    #[serde(flatten)]
    key: ConfigKeyJson,
    deleted_ms: i64,
    user: &'a str,
}

fn deleted_config_json(row: &ConfigHistoryRow) -> DeletedConfigJson<'_> {
    DeletedConfigJson {
        key: (&row.key).into(),
        deleted_ms: row.at_ms,
        user: &row.user,
    }
}

/// Clients that listen to a config, and whether they have the newest version. Lists up to `first` of them, outdated
/// ones first.
fn list_listeners(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let first = call.params.number("first", "int")?.unwrap_or(usize::MAX);
    // Those who may change a config need to know whom the change affects.
    let shows_users = call
        .check_permission(&Resource::config(&key), Action::Write)
        .is_ok();

    if call.params.flag("withServices")? != Some(true) {
        let services = Arc::clone(call.services);
        return call
            .reply_async(async move { Ok(delivery_status(&services, &key, first, shows_users).await) });
    }
    let visible = call.permissions().visibility_filter_or_empty(Kind::Naming);
    call.reply_expensive_read(move |services| {
        tokio::runtime::Handle::current().block_on(async {
            let mut status = delivery_status(services, &key, first, shows_users).await;
            services
                .add_listener_services(&mut status.found.clients, &visible)
                .await;
            Ok(status)
        })
    })
}

async fn delivery_status(
    services: &Services,
    key: &ConfigKey,
    first: usize,
    shows_users: bool,
) -> ClusterDeliveryStatus {
    let listeners = &services.configs.listeners;
    let mut status = listeners.delivery_status(key, first, &services.clients).await;
    if !shows_users {
        status
            .found
            .clients
            .iter_mut()
            .for_each(|client| client.user.clear());
    }
    status
}

/// The number of listeners that were notified.
#[derive(Debug, Serialize, schemars::JsonSchema)]
pub(super) struct NotifiedListenersJson {
    count: usize,
}

/// Resends the change notification to clients that do not have the latest version.
fn notify_outdated_listeners(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        let count = services.configs.listeners.notify_outdated_listeners(&key).await;
        Ok(NotifiedListenersJson { count })
    })
}

/// A user's permissions on a config.
#[derive(Debug, Serialize, schemars::JsonSchema)]
pub(super) struct ConfigPermissionsJson {
    write: bool,
    /// Number of approvals that a change requires.
    approvals: u32,
    /// Whether the user may bypass the required approvals in an emergency.
    emergency: bool,
}

/// The user's permissions on a config, other than read.
fn config_permissions(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let write = call
        .check_permission(&Resource::config(&key), Action::Write)
        .is_ok();
    let proposals = &call.services.proposals;
    let emergency = proposals.can_bypass_approval(&call.identity);
    call.reply(ConfigPermissionsJson {
        write,
        approvals: proposals.required_approvals(&key),
        emergency,
    })
}

/// Returns the subset of the given configs that the user may not write, for tools that write in bulk.
/// `configs` is a JSON list of pairs of group and Data ID. The configs need not exist.
fn list_unwritable_configs(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = call.params.namespace().map(str::trim);
    domain::model::validate::namespace_id(namespace.unwrap_or_default())
        .map_err(|invalid| Error::Illegal(invalid.to_string()))?;
    let namespace = NamespaceId::from(namespace);
    let named: Vec<(String, String)> = serde_json::from_str(required_param(&call.params, "configs")?)
        .map_err(|error| {
            Error::Invalid(format!(
                "configs must be a JSON array of groups and Data IDs: {error}"
            ))
        })?;
    let mut rejected = named;
    rejected.retain(|(group, data_id)| {
        let key = ConfigKey::new(&namespace, group, data_id);
        call.check_permission(&Resource::config(&key), Action::Write)
            .is_err()
    });
    call.reply(rejected)
}

/// Lists the listeners that the gray rule in the request would match.
fn matching_gray_clients(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let kind = required_param(&call.params, "grayType")?.to_owned();
    let of_nacos = required_param(&call.params, "grayMatchRuleExp");
    let expression = of_nacos
        .or_else(|_| required_param(&call.params, "grayRuleExp"))?
        .to_owned();
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        services
            .configs
            .listeners
            .gray_rule_matches(&key, &kind, &expression)
            .await
    })
}

fn list_gray_releases(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = optional_namespace(&call.params);
    let visible = call.visibility_filter(Kind::Config, namespace.as_ref())?;
    let with_listeners = call.params.flag("withListeners")?.unwrap_or(false);
    call.reply_with_list(move |services, list| {
        let mut releases = services
            .configs
            .running_gray_releases(namespace.as_ref(), &visible);
        if with_listeners {
            tokio::runtime::Handle::current()
                .block_on(services.configs.listeners.count_gray_listeners(&mut releases));
        }
        list.reply(releases)
    })
}

fn plan_gray_release(call: Call<'_>) -> Result<HandlerOutput> {
    let key = call.config_key()?;
    let services = Arc::clone(call.services);
    let name = required_param(&call.params, "grayName")?.to_owned();
    let percent = call
        .params
        .number("percent", "int")?
        .ok_or(Error::missing_parameter("percent"))?;
    call.reply_async(async move {
        services
            .configs
            .listeners
            .plan_percent(&key, &name, percent)
            .await
    })
}
