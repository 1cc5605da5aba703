//! Services that have lost their last instance without a deregistration, as the console shows them.

use std::sync::Arc;

use serde::Serialize;

use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::access::{Kind, Resource, VisibilityFilter};
use domain::api::services::{ServiceOutageJson, UnavailableServiceJson};
use domain::model::address;
use engine::error::Result;
use rnacos_service::naming::lost_services::{
    EmptyServices, OutageResolution, ServiceOutage, UnavailableService,
};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v3/console/rnacos/services/lost" Console NamingList  Nothing V3 list_service_outages;
    Delete "/v3/console/rnacos/services/lost" Console NamingWrite Nothing V3 dismiss_outage_alert;
    Delete "/v3/console/rnacos/services/kept" Console OperatorWrite Nothing V3 drop_retained_instances;
};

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

/// Lists the periods since `fromMs` in which a service had lost all instances, including those that have ended.
fn list_service_outages(call: Call<'_>) -> Result<HandlerOutput> {
    let from_ms = call.params.number("fromMs", "long")?.unwrap_or(0);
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

/// Dismisses the alert for a service that has lost all its instances.
fn dismiss_outage_alert(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key()?;
    let services = Arc::clone(call.services);
    let dismissed = async move {
        services.naming.subscribers.dismiss_service_outage(&service).await;
        Ok(())
    };
    call.await_and_reply_success(dismissed, "ok")
}

/// Removes the instances that stayed registered after the proxy in front of their clients failed, and returns
/// their number.
fn drop_retained_instances(call: Call<'_>) -> Result<HandlerOutput> {
    let proxied = Arc::clone(&call.services.naming.proxied);
    call.reply_async(async move { Ok(proxied.drop_retained_instances_cluster_wide().await) })
}
