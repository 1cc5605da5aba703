//! `/v3/client/ns`, `/v3/admin/ns`, `/v3/console/ns`: services and instances in the formats of API v3.

use std::collections::BTreeMap;
use std::sync::Arc;

use http::StatusCode;
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::heartbeat::count_heartbeat;
use super::instance;
use super::json::{
    HealthJson, InstanceJson, InstanceWithHealthJson, MetadataJson, health_checker_json,
    health_checker_schema, selector_json, selector_schema,
};
use super::params::{flag_with_aliases, instance_address};
use crate::handler_output::HandlerOutput;
use crate::pagination::{PageJson, page_range, parse_page_v3, to_page_json};
use crate::reply::with_result_code;
use crate::routes::{Call, Route, route_table};
use domain::access::Kind;
use domain::model::{Page, ServiceKey};
use domain::naming::{ClusterMetadata, Metadata};
use engine::clock;
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::naming;
use rnacos_service::naming::lists::{
    ListRange, ListedInstance, ListedService, ServiceDescription, ServiceFilter,
};
use rnacos_sync::WithMigration as _;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Post   "/v3/client/ns/instance"                Client  NamingWrite Registry V3 register_or_heartbeat [HeartbeatByFlag];
    Get    "/v3/client/ns/instance/list"           Client  NamingRead  Registry V3 list_serving_instances [OwnReadiness];
    Get    "/v3/admin/ns/instance"                 Admin   NamingRead  Registry V3 get_instance;
    Get    "/v3/admin/ns/instance/list"            Admin   NamingRead  Registry V3 list_instances [OwnReadiness];
    Get    "/v3/admin/ns/service"                  Admin   NamingRead  Registry V3 get_service;
    Get    "/v3/admin/ns/service/list"             Admin   NamingList  Registry V3 list_services;
    Get    "/v3/admin/ns/service/subscribers"      Admin   NamingRead  Registry V3 list_subscribers;
    Get    "/v3/admin/ns/service/selector/types"   Admin   NamingRead  Nothing  V3 selector_types;
    Get    "/v3/admin/ns/ops/switches"             Admin   Operator    Nothing  V3 get_switches;
    Delete "/v3/console/ns/instance"               Console NamingWrite Registry V3 deregister_persistent [Lifecycle];
    Get    "/v3/console/ns/instance/list"          Console NamingRead  Registry V3 list_instances_page [OwnReadiness];
    Get    "/v3/console/ns/service"                Console NamingRead  Registry V3 get_service;
    Get    "/v3/console/ns/service/list"           Console NamingList  Registry V3 list_services;
    Get    "/v3/console/ns/service/subscribers"    Console NamingRead  Registry V3 list_subscribers;
    Get    "/v3/console/ns/service/selector/types" Console Checked     Nothing  V3 selector_types;
};

const UNBOUNDED_RANGE: ListRange = ListRange {
    skip: 0,
    take: usize::MAX,
};

/// POST `/v3/client/ns/instance`: registers an instance, or keeps it alive (`heartBeat=true`).
fn register_or_heartbeat(call: Call<'_>) -> Result<HandlerOutput> {
    if flag_with_aliases(&call.params, &["heartBeat"]) != Some(true) {
        return instance::register(call);
    }
    let service = call.service_key()?;
    let endpoint = instance_address(&call.params)?.endpoint()?;
    let counted = count_heartbeat(&call, service, endpoint, None);
    let dialect = call.route.dialect;
    Ok(HandlerOutput::deferred(async move {
        Ok(match counted.await? {
            Some(_) => dialect.success_reply("ok"),
            // Nacos returns status 200 for an unknown instance. The client then registers the instance.
            None => with_result_code(StatusCode::OK, 21_003, "instance not found", Value::Null),
        })
    }))
}

/// DELETE `/v3/console/ns/instance`: deregisters a persistent instance. An ephemeral one would be registered again by
/// its client.
fn deregister_persistent(call: Call<'_>) -> Result<HandlerOutput> {
    let asks_for_ephemeral = flag_with_aliases(&call.params, &["ephemeral"]).unwrap_or(false);
    let service = call.service_key()?;
    let endpoint = instance_address(&call.params)?.endpoint()?;
    let is_ephemeral = call
        .services
        .naming
        .registry
        .has_ephemeral_instance(&service, &endpoint);
    if asks_for_ephemeral || is_ephemeral {
        return Err(Error::Invalid(
            "Console only supports deregistering persistent instances".to_owned(),
        ));
    }
    instance::deregister(call)
}

/// GET `/v3/client/ns/instance/list`: the instances that can receive traffic, in one cluster or, if none is named, in
/// all.
fn list_serving_instances(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let service = call.service_key()?;
    let healthy_only = flag_with_aliases(params, &["healthyOnly"]).unwrap_or(false);
    let cluster = params.get("clusterName").filter(|name| !name.trim().is_empty());
    let agent = call.request.client_version().unwrap_or_default();
    let filter = naming::parse_cluster_filter(cluster.unwrap_or_default(), healthy_only, agent)?;
    let view = call
        .services
        .naming
        .registry
        .application_view(&service, &filter)?;
    call.reply(instance_json(&service, &view.hosts, None))
}

/// Renders an instance in the v3 format. For `site`, see [`InstanceJson::with_remote_registry`].
fn instance_json<'a>(
    service: &'a ServiceKey,
    found: &'a [ListedInstance],
    site: Option<&'a str>,
) -> Vec<InstanceJson<'a>> {
    let shown = found
        .iter()
        .map(|found| InstanceJson::with_remote_registry(service, found, site));
    shown.map(InstanceJson::without_id).collect()
}

fn get_instance(call: Call<'_>) -> Result<HandlerOutput> {
    let (service, endpoint, seen) = instance::requested_instance(&call)?;
    call.reply(InstanceJson::new(&service, &(endpoint, seen)).without_id())
}

/// The instances that match a request of an operator, including disabled ones.
fn matching_instances(call: &Call<'_>) -> Result<(ServiceKey, Result<Vec<ListedInstance>>)> {
    let params = &call.params;
    let service = call.service_key()?;
    let cluster = params.get("clusterName").filter(|name| !name.trim().is_empty());
    let healthy_only = flag_with_aliases(params, &["healthyOnly"]).unwrap_or(false);
    let found = call
        .services
        .naming
        .registry
        .find_instances(&service, cluster, UNBOUNDED_RANGE);
    let found = found.map(|(_, mut found)| {
        found.retain(|(_, seen)| seen.healthy || !healthy_only);
        found
    });
    Ok((service, found))
}

/// Reports an unknown service as a server error, as Nacos does on some list routes.
fn service_not_found_reply(error: Error) -> Result<HandlerOutput> {
    match error {
        Error::NotFound(text) => Ok(HandlerOutput::Ready(with_result_code(
            StatusCode::NOT_FOUND,
            30_000,
            "server error",
            text,
        ))),
        error => Err(error),
    }
}

fn list_instances(call: Call<'_>) -> Result<HandlerOutput> {
    match matching_instances(&call)? {
        (service, Ok(found)) => {
            let site = call.services.migration().follow.remote_address();
            call.reply(instance_json(&service, &found, site.as_deref()))
        }
        (_, Err(error)) => service_not_found_reply(error),
    }
}

/// An instance in the console's list.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ListedInstanceJson<'a> {
    #[serde(flatten)]
    instance: InstanceWithHealthJson<'a, InstanceJson<'a>>,
    /// When an offline instance is automatically brought online, as Unix time in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    until_ms: Option<i64>,
}

/// GET `/v3/console/ns/instance/list`: returns one page of a service's instances.
fn list_instances_page(call: Call<'_>) -> Result<HandlerOutput> {
    let page = parse_page_v3(&call.params)?;
    match matching_instances(&call)? {
        (service, Ok(found)) => {
            let first = page.offset().min(found.len());
            let last = first.saturating_add(page.size).min(found.len());
            let items = found.get(first..last).unwrap_or_default().to_vec();
            let services = Arc::clone(call.services);
            call.reply_async(async move {
                let keys: Vec<_> = items
                    .iter()
                    .map(|(endpoint, _)| (service.clone(), endpoint.clone()))
                    .collect();
                let health = services.naming.health.cluster_reports(&keys).await;
                let now_ms = clock::wall_ms();
                let site = services.migration().follow.remote_address();
                let places: Vec<_> = items.iter().map(|(endpoint, _)| endpoint).collect();
                let until = services.naming.registry.reenable_times(&service, &places);
                let shown = instance_json(&service, &items, site.as_deref())
                    .into_iter()
                    .zip(&health);
                let shown = shown.zip(until).map(|((instance, report), until_ms)| {
                    json!(ListedInstanceJson {
                        instance: InstanceWithHealthJson {
                            instance,
                            health: HealthJson::new(report, now_ms)
                        },
                        until_ms,
                    })
                });
                Ok(to_page_json(page, found.len(), shown.collect()))
            })
        }
        (_, Err(error)) => service_not_found_reply(error),
    }
}

/// A service's cluster in the Nacos format (`ClusterInfo`).
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ServiceClusterJson<'a> {
    cluster_name: &'a str,
    #[schemars(schema_with = "health_checker_schema")]
    health_checker: Value,
    healthy_check_port: u16,
    use_instance_port_for_check: bool,
    metadata: MetadataJson<'a>,
    /// Only set in lists of services with their instances.
    hosts: Option<Vec<InstanceJson<'a>>>,
}

impl<'a> ServiceClusterJson<'a> {
    fn new(
        name: &'a str,
        cluster: &'a ClusterMetadata,
        hosts: Option<Vec<InstanceJson<'a>>>,
    ) -> ServiceClusterJson<'a> {
        ServiceClusterJson {
            cluster_name: name,
            health_checker: health_checker_json(cluster),
            healthy_check_port: cluster.check_port,
            use_instance_port_for_check: cluster.use_instance_port,
            metadata: MetadataJson(&cluster.metadata),
            hosts,
        }
    }
}

/// A service with its settings (`ServiceDetailInfo`).
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ServiceDetailJson<'a> {
    namespace_id: String,
    service_name: &'a str,
    group_name: &'a str,
    cluster_map: BTreeMap<&'a str, ServiceClusterJson<'a>>,
    metadata: MetadataJson<'a>,
    protect_threshold: f64,
    #[schemars(schema_with = "selector_schema")]
    selector: Value,
    ephemeral: bool,
}

fn get_service(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key_with_spring_errors()?;
    let described = match call.services.naming.registry.describe(&service) {
        Some(described) => described,
        None if call.is_for_console() => {
            let text = format!("service {} is not found!", service.grouped_name());
            return service_not_found_reply(Error::NotFound(text));
        }
        None => call
            .services
            .naming
            .registry
            .require_service_description(&service)?,
    };
    let clusters = described.clusters.iter();
    let clusters = clusters.map(|(name, cluster)| (&**name, ServiceClusterJson::new(name, cluster, None)));
    call.reply(ServiceDetailJson {
        namespace_id: service.namespace_id().to_string(),
        service_name: service.name(),
        group_name: service.group(),
        cluster_map: clusters.collect(),
        metadata: MetadataJson(&described.settings.metadata),
        protect_threshold: described.settings.protect_threshold,
        selector: selector_json(&described.settings.selector),
        ephemeral: described.settings.ephemeral,
    })
}

/// An item of the list of services (`ServiceView`).
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ServiceViewJson<'a> {
    name: &'a str,
    group_name: &'a str,
    cluster_count: usize,
    ip_count: usize,
    healthy_instance_count: usize,
    /// Whether the protection threshold is reached. Sent as a string in all API versions.
    trigger_flag: &'static str,
}

impl<'a> From<&'a ListedService> for ServiceViewJson<'a> {
    fn from(listed: &'a ListedService) -> ServiceViewJson<'a> {
        ServiceViewJson {
            name: listed.service.name(),
            group_name: listed.service.group(),
            cluster_count: listed.counts.clusters,
            ip_count: listed.counts.instances,
            healthy_instance_count: listed.counts.healthy,
            trigger_flag: if listed.is_protect_threshold_reached() {
                "true"
            } else {
                "false"
            },
        }
    }
}

/// GET `/service/list`: services by name substring. With `ignoreCase=true`, which Nacos does not have, matching is
/// case-insensitive.
fn list_services(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = call.naming_namespace()?;
    let page = parse_page_v3(&call.params)?;
    let visible = call.visibility_filter(Kind::Naming, Some(&namespace))?;
    let params = &call.params;
    let text = |name: &str| params.get(name).map(str::trim).unwrap_or_default().to_owned();
    let flag = |name| flag_with_aliases(params, &[name]).unwrap_or(false);
    let wanted = ServiceFilter {
        name: text("serviceNameParam"),
        group: text("groupNameParam"),
        instance: String::new(),
        with_instances: flag("ignoreEmptyService"),
        ignores_case: flag("ignoreCase"),
    };
    let with_instances = flag("withInstances");
    call.reply_with_list(move |services, list| {
        let (count, found) =
            services
                .naming
                .registry
                .find_services(&namespace, &wanted, page_range(page), &visible);
        let found = Page::new(page, count, found);
        if with_instances {
            let shown = PageJson::with_lazy_items(&found, |listed| {
                service_with_hosts_json(services, &listed.service)
            });
            return list.reply(shown);
        }
        list.reply(PageJson::with_lazy_items(&found, ServiceViewJson::from))
    })
}

/// A service with its instances. As in Nacos, the service's own settings are omitted.
fn service_with_hosts_json(services: &Services, service: &ServiceKey) -> Value {
    let found = services
        .naming
        .registry
        .find_instances(service, None, UNBOUNDED_RANGE);
    let found = found.map(|(_, found)| found).unwrap_or_default();
    let ServiceDescription {
        settings, clusters, ..
    } = services
        .naming
        .registry
        .describe(service)
        .unwrap_or_else(|| ServiceDescription {
            service: service.clone(),
            settings: Default::default(),
            clusters: Default::default(),
        });
    let site = services.migration().follow.remote_address();
    let mut shown = Map::new();
    for (name, settings) in &clusters {
        let hosts: Vec<_> = found.iter().filter(|(place, _)| place.cluster == *name).collect();
        if hosts.is_empty() {
            continue;
        }
        let hosts = hosts
            .into_iter()
            .map(|found| InstanceJson::with_remote_registry(service, found, site.as_deref()).without_id());
        shown.insert(
            name.to_string(),
            json!(ServiceClusterJson::new(name, settings, Some(hosts.collect()))),
        );
    }
    let metadata: &Metadata = &settings.metadata;
    json!({
        "namespaceId": null,
        "serviceName": service.name(),
        "groupName": service.group(),
        "clusterMap": shown,
        "metadata": MetadataJson(metadata),
        "protectThreshold": 0.0,
        "selector": null,
        "ephemeral": null,
    })
}

/// A subscriber of a service (`SubscriberInfo`).
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct SubscriberJson {
    namespace_id: String,
    group_name: String,
    service_name: String,
    ip: String,
    port: u16,
    agent: String,
    app_name: String,
}

/// GET `/service/subscribers`: subscribers of a service, on all nodes or (`aggregation=false`) on this one.
fn list_subscribers(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key_with_spring_errors()?;
    let page = parse_page_v3(&call.params)?;
    let everywhere = flag_with_aliases(&call.params, &["aggregation"]).unwrap_or(true);
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        let first = page.offset().saturating_add(page.size);
        let found = if everywhere {
            services
                .naming
                .subscribers
                .cluster_subscribers(&service, first)
                .await
        } else {
            services.naming.subscribers.local_subscribers(&service, first)
        };
        let shown = found
            .page(page.offset(), page.size)?
            .iter()
            .map(|one| SubscriberJson {
                namespace_id: one.namespace_id(&service),
                group_name: service.group().to_owned(),
                service_name: service.name().to_owned(),
                ip: one.ip.clone(),
                port: one.port,
                agent: one.agent.clone(),
                app_name: one.app.clone(),
            });
        Ok(to_page_json(page, found.count, shown.collect()))
    })
}

fn selector_types(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(["label", "none"])
}

/// GET `/ops/switches`. Some switches are named differently than in earlier API versions.
fn get_switches(call: Call<'_>) -> Result<HandlerOutput> {
    const RENAMED_SWITCHES: &[(&str, &str)] = &[
        ("pushCVersion", "pushVersionOfC"),
        ("pushCSharpVersion", "pushVersionOfCsharp"),
        ("pushGoVersion", "pushVersionOfGo"),
        ("pushJavaVersion", "pushVersionOfJava"),
        ("pushPythonVersion", "pushVersionOfPython"),
    ];
    let mut shown = serde_json::to_value(&**call.services.naming.registry.switches()).unwrap_or_default();
    if let Some(shown) = shown.as_object_mut() {
        for (before, now) in RENAMED_SWITCHES {
            if let Some(value) = shown.remove(*before) {
                shown.insert((*now).to_owned(), value);
            }
        }
    }
    call.reply(shown)
}
