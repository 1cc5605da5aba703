//! `/v1/ns/catalog`: service and instance lists for web consoles.

use serde::Serialize;
use serde_json::{Map, Value, json};

use super::json::{InstanceJson, MetadataJson, health_checker_json, selector_json};
use super::params::flag_with_aliases;
use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::reply::LazyList;
use crate::routes::{Call, Route, route_table};
use domain::access::Kind;
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::naming::lists::{ListRange, ListedService, ServiceFilter};
use rnacos_sync::WithMigration as _;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get "/v1/ns/catalog/service"   Classic NamingRead Registry V1Naming get_service;
    Get "/v1/ns/catalog/services"  Classic NamingList Registry V1Naming list_services;
    Get "/v1/ns/catalog/instances" Classic NamingRead Registry V1Naming list_instances [AnyMethod];
};

/// GET `/service`: a service with its settings and those of its clusters.
fn get_service(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key_with_spring_errors()?;
    let Some(described) = call.services.naming.registry.describe(&service) else {
        return Err(Error::NotFound(format!(
            "service {} is not found!",
            service.grouped_name()
        )));
    };
    let clusters: Vec<_> = described
        .clusters
        .iter()
        .map(|(name, cluster)| ClusterJson {
            service_name: service.grouped_name(),
            name,
            health_checker: health_checker_json(cluster),
            default_port: 80,
            default_check_port: cluster.check_port,
            use_instance_port: cluster.use_instance_port,
            metadata: MetadataJson(&cluster.metadata),
        })
        .collect();
    call.reply(json!({
        "service": {
            "name": service.name(),
            "groupName": service.group(),
            "protectThreshold": described.settings.protect_threshold,
            "selector": selector_json(&described.settings.selector),
            "metadata": MetadataJson(&described.settings.metadata),
        },
        "clusters": clusters,
    }))
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ClusterJson<'a> {
    service_name: &'a str,
    name: &'a str,
    health_checker: Value,
    default_port: u16,
    default_check_port: u16,
    #[serde(rename = "useIPPort4Check")]
    use_instance_port: bool,
    metadata: MetadataJson<'a>,
}

/// GET `/instances`: a page of the instances of a cluster.
fn list_instances(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key_with_spring_errors()?;
    let cluster = call
        .params
        .get("clusterName")
        .ok_or(Error::missing_parameter("clusterName"))?;
    let window = required_page_range(&call.params)?;
    let (count, found) = call
        .services
        .naming
        .registry
        .find_instances(&service, Some(cluster), window)?;
    let site = call.services.migration().follow.remote_address();
    let list: Vec<_> = found
        .iter()
        .map(|found| InstanceJson::with_remote_registry(&service, found, site.as_deref()))
        .collect();
    call.reply(json!({"list": list, "count": count}))
}

/// `pageNo` and `pageSize`, which are both required.
pub(super) fn required_page_range(params: &Params<'_>) -> Result<ListRange> {
    let number = |name: &'static str| match params.get(name) {
        None => Err(Error::Missing { name, kind: "int" }),
        Some(text) => parse_integer(text),
    };
    let page = number("pageNo")?;
    let size = number("pageSize")?;
    Ok(ListRange::from_page(page, size))
}

fn parse_integer(text: &str) -> Result<i64> {
    let number: std::result::Result<i32, _> = text.trim().parse();
    let number = number.map_err(|_| Error::Unreadable {
        kind: "int",
        text: text.to_owned(),
    });
    number.map(i64::from)
}

/// GET `/services`: services by name substring. Scans all services of a namespace.
fn list_services(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = call.naming_namespace()?;
    let visible = call.visibility_filter(Kind::Naming, Some(&namespace))?;
    let params = &call.params;
    let text = |name: &str| params.get(name).map(str::trim).unwrap_or_default().to_owned();
    let wanted = ServiceFilter {
        name: text("serviceNameParam"),
        group: text("groupNameParam"),
        instance: if params.get("instance").is_some() {
            text("instance")
        } else {
            text("containedInstance")
        },
        with_instances: flag_with_aliases(params, &["hasIpCount"]).unwrap_or(false),
        ignores_case: false,
    };
    let with_instances = flag_with_aliases(params, &["withInstances"]).unwrap_or(false);
    // In the Java server, missing paging parameters default to 0, which means the first page with a size of 0.
    let window = required_page_range(params)?;
    call.reply_with_list(move |services, list| {
        let (count, found) = services
            .naming
            .registry
            .find_services(&namespace, &wanted, window, &visible);
        if with_instances {
            return list.reply(LazyList(
                found
                    .iter()
                    .map(|listed| service_with_hosts_json(services, listed)),
            ));
        }
        let service_list = LazyList(found.iter().map(ServiceRowJson::new));
        list.reply(ServiceListJson { count, service_list })
    })
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ServiceListJson<Lines> {
    count: usize,
    service_list: Lines,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ServiceRowJson<'a> {
    name: &'a str,
    group_name: &'a str,
    cluster_count: usize,
    ip_count: usize,
    healthy_instance_count: usize,
    /// Whether the protection threshold is reached. Sent as a string in all API versions.
    trigger_flag: &'static str,
}

impl<'a> ServiceRowJson<'a> {
    fn new(listed: &'a ListedService) -> ServiceRowJson<'a> {
        ServiceRowJson {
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

/// A service with the instances of all its clusters.
fn service_with_hosts_json(services: &Services, listed: &ListedService) -> Value {
    let service = &listed.service;
    let everything = ListRange {
        skip: 0,
        take: usize::MAX,
    };
    let found = services.naming.registry.find_instances(service, None, everything);
    let mut clusters = Map::new();
    for (place, seen) in found.map(|(_, found)| found).unwrap_or_default() {
        let cluster = clusters
            .entry(&*place.cluster)
            .or_insert_with(|| json!({"hosts": []}));
        let host = json!({
            "valid": seen.healthy,
            "metadata": MetadataJson(&seen.instance.metadata),
            "port": place.port,
            "ip": &*place.ip,
            "weight": seen.instance.weight,
            "enabled": seen.instance.enabled,
        });
        if let Some(hosts) = cluster.get_mut("hosts").and_then(Value::as_array_mut) {
            hosts.push(host);
        }
    }
    let described = services.naming.registry.describe(service);
    let metadata = described
        .map(|described| described.settings.metadata)
        .unwrap_or_default();
    json!({
        "serviceName": service.name(),
        "groupName": service.group(),
        "clusterMap": clusters,
        "metadata": MetadataJson(&metadata),
    })
}
