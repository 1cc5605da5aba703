//! Services that have lost their last instance without a deregistration, as the console shows them.

use serde::Serialize;

use crate::extension_routes::{Context, extension_routes, parameters};
use crate::handler_output::HandlerOutput;
use crate::routes::Call;
use domain::access::{Kind, Resource, VisibilityFilter};
use domain::api::services::{ServiceOutageJson, UnavailableServiceJson};
use domain::model::{ServiceKey, address};
use engine::error::Result;
use rnacos_service::naming::lost_services::{
    EmptyServices, OutageResolution, ServiceOutage, UnavailableService,
};

extension_routes! {
    /// Lists services that have lost their last instance without a deregistration.
    Get "/v3/console/rnacos/services/lost" Console NamingList Nothing V3
        listLostServices: list_service_outages(OutageListParams) -> Vec<ServiceOutageJson>;

    /// Dismisses the alert for a service that has lost all its instances.
    Delete "/v3/console/rnacos/services/lost" Console NamingWrite Nothing V3
        dismissLostService: async dismiss_outage_alert(ServiceKey) -> String;

    /// Removes the instances that stayed registered after the proxy in front of their clients failed, and
    /// returns their number.
    Delete "/v3/console/rnacos/services/kept" Console OperatorWrite Nothing V3
        dropRetainedInstances: async drop_retained_instances() -> usize;
}

parameters! {
    struct OutageListParams {
        /// Start of the time range, as Unix time in milliseconds.
        Optional from_ms "fromMs": Option<i64>,
    }
}

/// A page of services, plus the services that most recently lost all their instances.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct PageWithUnavailableServices<Services> {
    #[serde(flatten)]
    found: Services,
    lost: Vec<UnavailableServiceJson>,
    /// Total number of services that have lost all their instances, including those omitted from the list.
    lost_count: usize,
    /// Services whose last instance disappeared less than 30 s ago. Its client may still reconnect.
    disconnected: Vec<UnavailableServiceJson>,
    /// Services whose last instance was deregistered in the last 30 minutes.
    deregistered: Vec<UnavailableServiceJson>,
}

impl<Services> PageWithUnavailableServices<Services> {
    pub(super) fn new(
        found: Services,
        empty: &EmptyServices,
        configs: &VisibilityFilter,
    ) -> PageWithUnavailableServices<Services> {
        let to_json = |all: &[UnavailableService]| {
            all.iter()
                .map(|one| unavailable_service_json(one, configs))
                .collect()
        };
        PageWithUnavailableServices {
            found,
            lost: to_json(&empty.lost),
            lost_count: empty.lost_count,
            disconnected: to_json(&empty.disconnected),
            deregistered: to_json(&empty.deregistered),
        }
    }
}

fn unavailable_service_json(lost: &UnavailableService, configs: &VisibilityFilter) -> UnavailableServiceJson {
    let read = lost
        .configs
        .iter()
        .filter(|key| configs.is_visible(&Resource::config(key)));
    UnavailableServiceJson {
        key: (&lost.service).into(),
        at_ms: lost.at_ms,
        subscribers: lost.subscribers.unwrap_or_default(),
        last_address: address::join_host_port(&lost.last.ip, lost.last.port),
        configs: read.map(Into::into).collect(),
    }
}

fn list_service_outages(call: Call<'_>, params: OutageListParams) -> Result<HandlerOutput> {
    let from_ms = params.from_ms.unwrap_or(0);
    let visible = call.visibility_filter(Kind::Naming, None)?;
    let all = call
        .services
        .naming
        .subscribers
        .lost
        .outages_since(from_ms, &visible);
    let configs = call.permissions().visibility_filter_or_empty(Kind::Config);
    call.reply(
        all.iter()
            .map(|one| service_outage_json(one, &configs))
            .collect::<Vec<_>>(),
    )
}

fn service_outage_json(loss: &ServiceOutage, configs: &VisibilityFilter) -> ServiceOutageJson {
    ServiceOutageJson {
        lost: unavailable_service_json(&loss.lost, configs),
        end_ms: loss.end.map(|(end_ms, _)| end_ms),
        is_dismissed: loss.end.map(|(_, how)| how == OutageResolution::Dismissed),
    }
}

async fn dismiss_outage_alert(Context { services, .. }: Context, service: ServiceKey) -> Result<String> {
    services.naming.subscribers.dismiss_service_outage(&service).await;
    Ok("ok".to_owned())
}

async fn drop_retained_instances(Context { services, .. }: Context) -> Result<usize> {
    Ok(services
        .naming
        .proxied
        .drop_retained_instances_cluster_wide()
        .await)
}
