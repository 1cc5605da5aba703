//! `/v1/ns/catalog`: lists for consoles.

use serde::Serialize;
use serde_json::{Map, Value, json};

use super::json::{InstanceJson, MetadataJson, checker, selector};
use super::params::flag_of;
use crate::http::form::Params;
use crate::http::handler_output::HandlerOutput;
use crate::http::reply::Lazy;
use crate::http::routes::{Call, Route, rows};
use crate::service::Services;
use crate::service::naming::lists::{ListedService, ServiceFilter, Window};
use domain::access::Kind;
use engine::error::{Error, Result};

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = rows! {
    Get "/v1/ns/catalog/service"   NamingRead Registry V1Naming service;
    Get "/v1/ns/catalog/services"  NamingList Registry V1Naming services;
    Get "/v1/ns/catalog/instances" NamingRead Registry V1Naming instances;
};

/// GET `/service`: a service with its settings and those of its clusters.
fn service(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.bound_service()?;
    let Some(described) = call.services.naming.registry.describe(&service) else {
        return Err(Error::NotFound(format!(
            "service {} is not found!",
            service.grouped()
        )));
    };
    let clusters: Vec<_> = described
        .clusters
        .iter()
        .map(|(name, cluster)| ClusterJson {
            service_name: service.grouped(),
            name,
            health_checker: checker(cluster),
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
            "protectThreshold": described.set.protect_threshold,
            "selector": selector(&described.set.selector),
            "metadata": MetadataJson(&described.set.metadata),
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
fn instances(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.bound_service()?;
    let cluster = call
        .params
        .get("clusterName")
        .ok_or(Error::missing("clusterName"))?;
    let window = bound_window(&call.params)?;
    let (count, found) = call
        .services
        .naming
        .registry
        .find_instances(&service, Some(cluster), window)?;
    let site = call.services.migration.follow.address();
    let list: Vec<_> = found
        .iter()
        .map(|found| InstanceJson::with_site(&service, found, site.as_deref()))
        .collect();
    call.reply(json!({"list": list, "count": count}))
}

/// `pageNo` and `pageSize`, which are both required.
pub(super) fn bound_window(params: &Params<'_>) -> Result<Window> {
    let number = |name: &'static str| match params.get(name) {
        None => Err(Error::Missing { name, kind: "int" }),
        Some(text) => parse_integer(text),
    };
    let (page, size) = (number("pageNo")?, number("pageSize")?);
    Ok(Window::of_page(page, size))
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
fn services(call: Call<'_>) -> Result<HandlerOutput> {
    let namespace = call.naming_namespace()?;
    let visible = call.visible(Kind::Naming, Some(&namespace))?;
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
        with_instances: flag_of(params, &["hasIpCount"]).unwrap_or(false),
        ignores_case: false,
    };
    let with_instances = flag_of(params, &["withInstances"]).unwrap_or(false);
    // In the Java server, missing values are 0, which means the first page with a size of 0.
    let window = bound_window(params)?;
    call.reply_listing(move |services, list| {
        let (count, found) = services
            .naming
            .registry
            .find_services(&namespace, &wanted, window, &visible);
        if with_instances {
            return list.reply(Lazy(found.iter().map(|listed| with_hosts(services, listed))));
        }
        let service_list = Lazy(found.iter().map(LineJson::of));
        list.reply(ListJson { count, service_list })
    })
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ListJson<Lines> {
    count: usize,
    service_list: Lines,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct LineJson<'a> {
    name: &'a str,
    group_name: &'a str,
    cluster_count: usize,
    ip_count: usize,
    healthy_instance_count: usize,
    /// The flag is sent as a string in all API versions.
    trigger_flag: &'static str,
}

impl<'a> LineJson<'a> {
    fn of(listed: &'a ListedService) -> LineJson<'a> {
        LineJson {
            name: listed.service.name(),
            group_name: listed.service.group(),
            cluster_count: listed.tally.clusters,
            ip_count: listed.tally.instances,
            healthy_instance_count: listed.tally.healthy,
            trigger_flag: if listed.is_protected() { "true" } else { "false" },
        }
    }
}

/// A service with the instances of all its clusters.
fn with_hosts(services: &Services, listed: &ListedService) -> Value {
    let service = &listed.service;
    let everything = Window {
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
        .map(|described| described.set.metadata)
        .unwrap_or_default();
    json!({
        "serviceName": service.name(),
        "groupName": service.group(),
        "clusterMap": clusters,
        "metadata": MetadataJson(&metadata),
    })
}
