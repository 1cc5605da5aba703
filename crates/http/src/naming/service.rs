//! Routes that manage services and list their names and subscribers.

use std::sync::Arc;

use serde::Serialize;
use serde_json::{Map, Value, json};

use super::json::{MetadataJson, health_checker_json, selector_json};
use super::metadata;
use super::params::{flag_with_aliases, parse_number, required_param};
use crate::form::Params;
use crate::handler_output::HandlerOutput;
use crate::reply::RestResult;
use crate::routes::{Call, Route, route_table};
use domain::access::Kind;
use domain::model::ServiceKey;
use domain::model::address;
use domain::naming::ServiceMetadata;
use engine::error::Result;
use rnacos_service::Services;
use rnacos_service::naming::admin;
use rnacos_service::naming::check_metadata;
use rnacos_service::naming::lists::{ListRange, ServiceDescription};
use rnacos_service::naming::subscribers::Subscriber;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Post   "/v1/ns/service"                Classic NamingWrite Registry V1Naming create;
    Put    "/v1/ns/service"                Classic NamingWrite Registry V1Naming update;
    Delete "/v1/ns/service"                Classic NamingWrite Registry V1Naming delete;
    Delete "/v2/ns/service"                Classic NamingWrite Registry V2       delete;
    Delete "/v3/admin/ns/service"          Admin   NamingWrite Registry V3       delete;
    Delete "/v3/console/ns/service"        Console NamingWrite Registry V3       delete;
    Get    "/v1/ns/service/list"           Classic NamingList  Registry V1Naming list;
    Get    "/v1/ns/service"                Classic NamingRead  Registry V1Naming get_service;
    Get    "/v1/ns/service/names"          Classic Checked     Registry V1Naming list_names [AnyMethod];
    Get    "/v1/ns/service/subscribers"    Classic NamingRead  Registry V1Naming list_subscribers;
    Get    "/v1/ns/service/selector/types" Classic NamingRead  Registry V1Naming selector_types;
};

/// GET `/list`: service names of a group. SDKs of 1.x request it frequently.
fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let namespace = call.naming_namespace()?;
    let visible = call.visibility_filter(Kind::Naming, Some(&namespace))?;
    let window = ListRange::from_page(page_number(params, "pageNo")?, page_number(params, "pageSize")?);
    let group = call.naming_group()?;
    let (count, names) = call
        .services
        .naming
        .registry
        .service_names(&namespace, group, window, &visible);
    let doms = names.iter().map(ServiceKey::name).collect();
    call.reply(ServiceNamesJson { count, doms })
}

/// Parses a page parameter. As in Nacos, a non-numeric value counts as 0.
fn page_number(params: &Params<'_>, name: &'static str) -> Result<i64> {
    Ok(required_param(params, name)?.parse().unwrap_or(0))
}

#[derive(Debug, Serialize)]
struct ServiceNamesJson<'a> {
    count: usize,
    doms: Vec<&'a str>,
}

/// GET `/names`: service names of one namespace or of all. Restricted to operators, because it scans all services.
fn list_names(call: Call<'_>) -> Result<HandlerOutput> {
    let is_one = call
        .params
        .get("namespaceId")
        .is_some_and(|text| !text.trim().is_empty());
    let namespace = is_one.then(|| call.naming_namespace()).transpose()?;
    let visible = call.visibility_filter(Kind::Naming, namespace.as_ref())?;
    let part = call.params.get("expr").unwrap_or_default().to_owned();
    call.reply_expensive_read(move |services| {
        let mut count = 0;
        let mut all = Map::new();
        for (namespace, names) in
            services
                .naming
                .registry
                .find_service_names(namespace.as_ref(), &part, &visible)
        {
            count += names.len();
            let names: Vec<Value> = names.iter().map(|name| name.grouped_name().into()).collect();
            all.insert(namespace.as_public_str().to_owned(), names.into());
        }
        Ok(json!({"META-INF/services": all, "count": count}))
    })
}

/// POST: creates a service for persistent instances.
fn create(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key_with_spring_errors()?;
    let threshold = call.params.number("protectThreshold", "float")?;
    let set = parse_service_settings(call.services, &call.params, threshold.unwrap_or(0.0))?;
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

/// PUT: changes the settings of a service.
fn update(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key()?;
    let threshold = parse_number(required_param(&call.params, "protectThreshold")?)?;
    let set = parse_service_settings(call.services, &call.params, threshold)?;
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

/// DELETE: deletes a service without instances.
fn delete(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key_with_spring_errors()?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move { services.naming.registry.delete_service(service, &caller).await },
        "ok",
    )
}

/// The settings of a service in a request.
pub(super) fn parse_service_settings(
    services: &Services,
    params: &Params<'_>,
    protect_threshold: f64,
) -> Result<ServiceMetadata> {
    let metadata = metadata::parse(params.get("metadata"))?;
    check_metadata(&metadata, services.naming.registry.metadata_length_max())?;
    Ok(ServiceMetadata {
        ephemeral: false,
        protect_threshold,
        selector: admin::validate_selector(params.get("selector").unwrap_or_default())?,
        metadata,
        awaits_instances: false,
    })
}

/// GET: a service with its clusters.
fn get_service(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key_with_spring_errors()?;
    let described = call
        .services
        .naming
        .registry
        .require_service_description(&service)?;
    call.reply(ServiceDetailJson::new(&described))
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ServiceDetailJson<'a> {
    namespace_id: String,
    group_name: &'a str,
    name: &'a str,
    protect_threshold: f64,
    metadata: MetadataJson<'a>,
    selector: Value,
    clusters: Vec<ClusterJson<'a>>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ClusterJson<'a> {
    name: &'a str,
    health_checker: Value,
    metadata: MetadataJson<'a>,
}

impl<'a> ServiceDetailJson<'a> {
    fn new(described: &'a ServiceDescription) -> ServiceDetailJson<'a> {
        let ServiceDescription {
            service,
            settings,
            clusters,
        } = described;
        ServiceDetailJson {
            namespace_id: service.namespace_id().to_string(),
            group_name: service.group(),
            name: service.name(),
            protect_threshold: settings.protect_threshold,
            metadata: MetadataJson(&settings.metadata),
            selector: selector_json(&settings.selector),
            clusters: clusters
                .iter()
                .map(|(name, cluster)| ClusterJson {
                    name,
                    health_checker: health_checker_json(cluster),
                    metadata: MetadataJson(&cluster.metadata),
                })
                .collect(),
        }
    }
}

/// GET `/subscribers`: subscribers of a service, on all nodes or (`aggregation=false`) on this one.
fn list_subscribers(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key()?;
    let params = &call.params;
    let number_or = |name, other| match params.get(name).filter(|text| !text.trim().is_empty()) {
        Some(text) => parse_number(text),
        None => Ok(other),
    };
    let window = ListRange::from_page(number_or("pageNo", 1)?, number_or("pageSize", 1_000)?);
    let everywhere = flag_with_aliases(params, &["aggregation"]).unwrap_or(true);
    let services = Arc::clone(call.services);
    call.reply_async(async move {
        let first = window.skip.saturating_add(window.take);
        let found = if everywhere {
            services
                .naming
                .subscribers
                .cluster_subscribers(&service, first)
                .await
        } else {
            services.naming.subscribers.local_subscribers(&service, first)
        };
        let shown = found.page(window.skip, window.take)?.iter();
        let shown: Vec<_> = shown.map(|one| SubscriberJson::new(&service, one)).collect();
        Ok(json!({"subscribers": shown, "count": found.count}))
    })
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct SubscriberJson<'a> {
    addr_str: String,
    agent: &'a str,
    app: &'a str,
    ip: &'a str,
    port: u16,
    namespace_id: String,
    service_name: &'a str,
    cluster: &'a str,
}

impl<'a> SubscriberJson<'a> {
    fn new(service: &'a ServiceKey, one: &'a Subscriber) -> SubscriberJson<'a> {
        SubscriberJson {
            addr_str: address::join_host_port(&one.ip, one.port),
            agent: &one.agent,
            app: &one.app,
            ip: &one.ip,
            port: one.port,
            namespace_id: one.namespace_id(service),
            service_name: service.grouped_name(),
            cluster: &one.clusters,
        }
    }
}

fn selector_types(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(RestResult::ok(["label", "none"]))
}
