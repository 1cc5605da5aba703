//! Information that the console shows before a change: the user's permissions, clients that a gray version would reach,
//! and deleted configs. After a change, it shows which clients have the newest version.

use std::sync::Arc;

use serde::Serialize;

use super::search::{SearchScope, optional_namespace};
use crate::extension_routes::{Context, extension_routes, parameters};
use crate::form::{non_blank, parse_optional_number, required_text};
use crate::handler_output::HandlerOutput;
use crate::pagination::PageJson;
use crate::routes::{Call, Route, route_table};
use domain::access::{Action, Kind, Resource};
use domain::api::configs::{ConfigKeyJson, ExcludeAiParams};
use domain::api::listeners::ClusterDeliveryStatus;
use domain::api::parameters::Text;
use domain::api::releases::GrayReleaseListParams;
use domain::application_data::is_internal_ai_config;
use domain::config::ConfigHistoryRow;
use domain::model::{ConfigKey, NamespaceId, PageRequest};
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::config::gray_releases::{PercentPlan, RunningGrayRelease};
use rnacos_service::config::preview::GrayRuleMatches;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get  "/v3/admin/cs/config/listener/clients" Admin ConfigRead Log V3 list_admin_listeners;
    Post "/v3/admin/cs/config/rights"           Admin Checked    Log V3 list_unwritable_configs;
};

extension_routes! {
    /// Lists deleted configs.
    Get "/v3/console/rnacos/configs/deleted" Console ConfigList Log V3
        listDeletedConfigs: list_deleted_configs(DeletedConfigsParams) -> PageJson<Vec<DeletedConfigJson<'_>>>;

    /// Lists the listeners of a config, and whether they have the newest version.
    Get "/v3/console/rnacos/configs/listeners" Console ConfigRead Log V3
        listConfigListeners: list_listeners(ListenerListParams) -> ClusterDeliveryStatus;

    /// Notifies the listeners that do not have the latest version of a config.
    Put "/v3/console/rnacos/configs/listeners" Console ConfigWrite Log V3
        notifyConfigListeners: async notify_outdated_listeners(ConfigKey) -> NotifiedListenersJson;

    /// Returns the listeners that a gray rule matches.
    Get "/v3/console/rnacos/configs/reach" Console ConfigRead Nothing V3
        previewGrayRule: async matching_gray_clients(GrayRuleParams) -> GrayRuleMatches;

    /// Returns the user's permissions on a config.
    Get "/v3/console/rnacos/configs/rights" Console ConfigRead Log V3
        getConfigPermissions: config_permissions(ConfigKey) -> ConfigPermissionsJson;

    /// Lists the running gray releases.
    Get "/v3/admin/rnacos/gray" Admin ConfigList Log V3
        listAdminGrayReleases: list_gray_releases(GrayReleaseListParams) -> Vec<RunningGrayRelease>;

    /// Lists the running gray releases.
    Get "/v3/console/rnacos/gray" Console ConfigList Log V3
        listGrayReleases: list_gray_releases(GrayReleaseListParams) -> Vec<RunningGrayRelease>;

    /// Computes the rule that starts or expands a gray release by percent.
    Get "/v3/admin/rnacos/gray/plan" Admin ConfigRead Leader V3
        planAdminGrayRelease: async plan_gray_release(GrayPlanParams) -> PercentPlan;

    /// Computes the rule that starts or expands a gray release by percent.
    Get "/v3/console/rnacos/gray/plan" Console ConfigRead Leader V3
        planGrayRelease: async plan_gray_release(GrayPlanParams) -> PercentPlan;
}

parameters! {
    struct DeletedConfigsParams {
        ..ai: ExcludeAiParams,
        ..page: PageRequest,
        /// Also searches the namespaces that are in use, but were never created.
        Optional uncreated "uncreated": bool,
        /// Filters by namespace. The default is all namespaces.
        Optional namespace_id "namespaceId": String,
    }

    struct ListenerListParams {
        ..key: ConfigKey,
        /// Maximum number of listeners to return. Listeners with an outdated config version come first.
        Optional first "first": Text<u32>,
        /// Whether to find the services that each listener provides.
        Optional with_services "withServices": bool,
    }

    struct GrayRuleParams {
        ..key: ConfigKey,
        /// The type of the gray release rule.
        Required gray_type "grayType": String,
        /// The match expression of the gray release rule.
        Required gray_match_rule_exp "grayMatchRuleExp": Option<String>,
        /// An alias of `grayMatchRuleExp`.
        Hidden gray_rule_exp "grayRuleExp": String,
    }

    struct GrayPlanParams {
        ..key: ConfigKey,
        /// The name of the gray version.
        Required gray_name "grayName": String,
        /// The share of the listeners, from 1 to 100.
        Required percent "percent": Option<u8>,
    }
}

fn list_deleted_configs(call: Call<'_>, params: DeletedConfigsParams) -> Result<HandlerOutput> {
    let page = params.page;
    let scope = SearchScope::new(&params.namespace_id, params.uncreated);
    let visible = call.visibility_filter(Kind::Config, scope.namespace.as_ref())?;
    let without_ai = params.ai.without_ai;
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
struct DeletedConfigJson<'a> {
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

fn list_admin_listeners(call: Call<'_>) -> Result<HandlerOutput> {
    let params = call.parse()?;
    list_listeners(call, params)
}

fn list_listeners(call: Call<'_>, params: ListenerListParams) -> Result<HandlerOutput> {
    let key = params.key;
    let first = parse_optional_number(&params.first, "int")?.unwrap_or(usize::MAX);
    // Those who may change a config need to know whom the change affects.
    let shows_users = call
        .check_permission(&Resource::config(&key), Action::Write)
        .is_ok();

    if !params.with_services {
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
struct NotifiedListenersJson {
    count: usize,
}

async fn notify_outdated_listeners(
    Context { services, .. }: Context,
    key: ConfigKey,
) -> Result<NotifiedListenersJson> {
    let count = services.configs.listeners.notify_outdated_listeners(&key).await;
    Ok(NotifiedListenersJson { count })
}

/// A user's permissions on a config.
#[derive(Debug, Serialize, schemars::JsonSchema)]
struct ConfigPermissionsJson {
    write: bool,
    /// Number of approvals that a change requires.
    approvals: u32,
    /// Whether the user may bypass the required approvals in an emergency.
    emergency: bool,
}

fn config_permissions(call: Call<'_>, key: ConfigKey) -> Result<HandlerOutput> {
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
    let named: Vec<(String, String)> = serde_json::from_str(required_text(
        "configs",
        call.params.get("configs").unwrap_or_default(),
    )?)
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

async fn matching_gray_clients(
    Context { services, .. }: Context,
    params: GrayRuleParams,
) -> Result<GrayRuleMatches> {
    let kind = required_text("grayType", &params.gray_type)?;
    let expression = match params.gray_match_rule_exp.as_deref().and_then(non_blank) {
        Some(expression) => expression,
        None => required_text("grayRuleExp", &params.gray_rule_exp)?,
    };
    services
        .configs
        .listeners
        .gray_rule_matches(&params.key, kind, expression)
        .await
}

fn list_gray_releases(call: Call<'_>, params: GrayReleaseListParams) -> Result<HandlerOutput> {
    let namespace = optional_namespace(&params.namespace_id);
    let visible = call.visibility_filter(Kind::Config, namespace.as_ref())?;
    call.reply_with_list(move |services, list| {
        let mut releases = services
            .configs
            .running_gray_releases(namespace.as_ref(), &visible);
        if params.with_listeners {
            tokio::runtime::Handle::current()
                .block_on(services.configs.listeners.count_gray_listeners(&mut releases));
        }
        list.reply(releases)
    })
}

async fn plan_gray_release(Context { services, .. }: Context, params: GrayPlanParams) -> Result<PercentPlan> {
    let name = required_text("grayName", &params.gray_name)?;
    let percent = params.percent.ok_or(Error::missing_parameter("percent"))?;
    services
        .configs
        .listeners
        .plan_percent(&params.key, name, percent)
        .await
}
