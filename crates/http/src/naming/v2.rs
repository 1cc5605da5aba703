//! `/v2/ns`: services and instances in the formats of API v2.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;
use serde_json::{Value, json};

use super::instance::{self, InstanceFieldsJson};
use super::json::{InstanceJson, MetadataJson, health_checker_json, selector_json};
use super::params::{flag_with_aliases, parse_number};
use super::{catalog, service};
use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::routes::{Call, Route, route_table};
use domain::access::Kind;
use domain::model::ServiceKey;
use engine::error::{Error, Result};
use rnacos_service::naming::lists::{ListRange, ListedInstance};
use rnacos_sync::WithMigration as _;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get  "/v2/ns/instance"          Classic NamingRead  Registry V2 get_instance;
    Post "/v2/ns/service"           Classic NamingWrite Registry V2 create_service;
    Post "/v3/admin/ns/service"     Admin   NamingWrite Registry V3 create_service;
    Post "/v3/console/ns/service"   Console NamingWrite Registry V3 create_service;
    Put  "/v2/ns/service"           Classic NamingWrite Registry V2 update_service;
    Put  "/v3/admin/ns/service"     Admin   NamingWrite Registry V3 update_service;
    Put  "/v3/console/ns/service"   Console NamingWrite Registry V3 update_service;
    Get  "/v2/ns/service"           Classic NamingRead  Registry V2 get_service;
    Get  "/v2/ns/service/list"      Classic NamingList  Registry V2 list_services;
    Get  "/v2/ns/catalog/instances" Classic NamingRead  Registry V2 list_instances [AnyMethod];
};

/// Default number of services in a page.
const PAGE_SIZE: i64 = 20;
/// Maximum number of services in a page.
const PAGE_SIZE_MAX: i64 = 500;

fn get_instance(call: Call<'_>) -> Result<HandlerOutput> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct InstanceDetailV2Json<'a> {
        service_name: &'a str,
        #[serde(flatten)]
        shown: InstanceFieldsJson<'a>,
    }
    let (service, endpoint, seen) = instance::requested_instance(&call)?;
    call.reply(InstanceDetailV2Json {
        service_name: service.grouped_name(),
        // Nacos omits the instance ID in API v2.
        shown: InstanceFieldsJson::new(None, &endpoint, &seen),
    })
}

/// POST `/service`: creates a service for ephemeral or persistent instances.
fn create_service(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key()?;
    let mut set =
        service::parse_service_settings(call.services, &call.params, protect_threshold(&call.params)?)?;
    set.ephemeral = flag_with_aliases(&call.params, &["ephemeral"]).unwrap_or(false);
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move {
            services
                .naming
                .registry
                .create_service(service, set, &caller)
                .await
        },
        "ok",
    )
}

fn update_service(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key()?;
    let set = service::parse_service_settings(call.services, &call.params, protect_threshold(&call.params)?)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move {
            services
                .naming
                .registry
                .update_service(service, set, &caller)
                .await
        },
        "ok",
    )
}

fn protect_threshold(params: &Params<'_>) -> Result<f64> {
    let text = params
        .get("protectThreshold")
        .filter(|text| !text.trim().is_empty());
    text.map_or(Ok(0.0), parse_number)
}

fn get_service(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key_with_spring_errors()?;
    let described = call
        .services
        .naming
        .registry
        .require_service_description(&service)?;
    let clusters: BTreeMap<&str, Value> = described
        .clusters
        .iter()
        .map(|(name, cluster)| {
            let shown = json!({
                "clusterName": &**name,
                "healthChecker": health_checker_json(cluster),
                "metadata": MetadataJson(&cluster.metadata),
                "hosts": null,
            });
            (&**name, shown)
        })
        .collect();
    call.reply(json!({
        "namespace": service.namespace_id().to_string(),
        "serviceName": service.name(),
        "groupName": service.group(),
        "clusterMap": clusters,
        "metadata": MetadataJson(&described.settings.metadata),
        "protectThreshold": described.settings.protect_threshold,
        "selector": selector_json(&described.settings.selector),
        "ephemeral": described.settings.ephemeral,
    }))
}

fn list_services(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let number_or = |name, other| match params.get(name).filter(|text| !text.trim().is_empty()) {
        Some(text) => parse_number(text),
        None => Ok(other),
    };
    let size = number_or("pageSize", PAGE_SIZE)?.min(PAGE_SIZE_MAX);
    let window = ListRange::from_page(number_or("pageNo", 1)?, size);
    let namespace = call.naming_namespace()?;
    let group = call.naming_group()?;
    let visible = call.visibility_filter(Kind::Naming, Some(&namespace))?;
    let (count, names) = call
        .services
        .naming
        .registry
        .service_names(&namespace, group, window, &visible);
    let names: Vec<_> = names.iter().map(ServiceKey::name).collect();
    call.reply(json!({"count": count, "services": names}))
}

/// GET `/catalog/instances`: instances of all clusters or of one. The list is empty for an unknown service.
fn list_instances(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let service = call.service_key_with_spring_errors()?;
    let window = catalog::required_page_range(params)?;
    let cluster = params.get("clusterName").filter(|name| !name.trim().is_empty());
    let flag = |name| flag_with_aliases(params, &[name]).unwrap_or(false);
    let healthy_only = flag("healthyOnly");
    let enabled_only = flag("enabledOnly");
    let everything = ListRange {
        skip: 0,
        take: usize::MAX,
    };
    let found = match call
        .services
        .naming
        .registry
        .find_instances(&service, cluster, everything)
    {
        Ok((_, found)) => found,
        Err(Error::NotFound(_)) => return call.reply(json!({"count": 0})),
        Err(error) => return Err(error),
    };
    let is_wanted = |(_, seen): &&ListedInstance| {
        (seen.healthy || !healthy_only) && (seen.instance.enabled || !enabled_only)
    };
    let wanted: Vec<_> = found.iter().filter(is_wanted).collect();
    let shown = wanted.iter().skip(window.skip).take(window.take);
    let site = call.services.migration().follow.remote_address();
    let shown: Vec<_> = shown
        .map(|found| InstanceJson::with_remote_registry(&service, found, site.as_deref()))
        .collect();
    call.reply(json!({"instances": shown, "count": wanted.len()}))
}
