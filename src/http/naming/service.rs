//! Services, their names and their subscribers.

use std::sync::Arc;

use serde::Serialize;
use serde_json::{Map, Value, json};

use super::json::{MetadataJson, checker, selector};
use super::metadata;
use super::params::{flag_of, number, required};
use crate::http::form::Params;
use crate::http::handler_output::HandlerOutput;
use crate::http::reply::RestResult;
use crate::http::routes::{Call, Route, rows};
use crate::service::Services;
use crate::service::naming::admin;
use crate::service::naming::check_metadata;
use crate::service::naming::lists::{ServiceDescription, Window};
use crate::service::naming::subscribers::Subscriber;
use domain::access::Kind;
use domain::model::ServiceKey;
use domain::model::address;
use domain::naming::ServiceMetadata;
use engine::error::Result;

#[rustfmt::skip]
pub(super) static ROWS: &[Route] = rows! {
    Post   "/v1/ns/service"                NamingWrite Registry V1Naming create;
    Put    "/v1/ns/service"                NamingWrite Registry V1Naming update;
    Delete "/v1/ns/service"                NamingWrite Registry V1Naming delete;
    Delete "/v2/ns/service"                NamingWrite Registry V2       delete;
    Delete "/v3/admin/ns/service"          NamingWrite Registry V3       delete;
    Delete "/v3/console/ns/service"        NamingWrite Registry V3       delete;
    Get    "/v1/ns/service/list"           NamingList  Registry V1Naming list;
    Get    "/v1/ns/service"                NamingRead  Registry V1Naming detail;
    Get    "/v1/ns/service/names"          Checked     Registry V1Naming names;
    Get    "/v1/ns/service/subscribers"    NamingRead  Registry V1Naming subscribers;
    Get    "/v1/ns/service/selector/types" NamingRead  Registry V1Naming selector_types;
};

/// GET `/list`: service names of a group. SDKs of 1.x request it frequently.
fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let namespace = call.naming_namespace()?;
    let visible = call.visible(Kind::Naming, Some(&namespace))?;
    let window = Window::of_page(page_number(params, "pageNo")?, page_number(params, "pageSize")?);
    let group = call.naming_group()?;
    let (count, names) = call
        .services
        .naming
        .registry
        .service_names(&namespace, group, window, &visible);
    let doms = names.iter().map(ServiceKey::name).collect();
    call.reply(NamesJson { count, doms })
}

/// Parses a page parameter. As in Nacos, a non-numeric value counts as 0.
fn page_number(params: &Params<'_>, name: &'static str) -> Result<i64> {
    Ok(required(params, name)?.parse().unwrap_or(0))
}

#[derive(Debug, Serialize)]
struct NamesJson<'a> {
    count: usize,
    doms: Vec<&'a str>,
}

/// GET `/names`: service names of one namespace or of all. Restricted to operators, because it scans all services.
fn names(call: Call<'_>) -> Result<HandlerOutput> {
    let is_one = call
        .params
        .get("namespaceId")
        .is_some_and(|text| !text.trim().is_empty());
    let namespace = is_one.then(|| call.naming_namespace()).transpose()?;
    let visible = call.visible(Kind::Naming, namespace.as_ref())?;
    let part = call.params.get("expr").unwrap_or_default().to_owned();
    call.reply_searching(move |services| {
        let (mut count, mut all) = (0, Map::new());
        for (namespace, names) in services
            .naming
            .registry
            .names_with(namespace.as_ref(), &part, &visible)
        {
            count += names.len();
            let names: Vec<Value> = names.iter().map(|name| name.grouped().into()).collect();
            all.insert(namespace.as_public_str().to_owned(), names.into());
        }
        Ok(json!({"META-INF/services": all, "count": count}))
    })
}

/// POST: creates a service for persistent instances.
fn create(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.bound_service()?;
    let threshold = call.params.number("protectThreshold", "float")?;
    let set = settings(call.services, &call.params, threshold.unwrap_or(0.0))?;
    let (services, caller) = (Arc::clone(call.services), call.caller());
    call.done_after(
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
    let service = call.service()?;
    let threshold = number(required(&call.params, "protectThreshold")?)?;
    let set = settings(call.services, &call.params, threshold)?;
    let (services, caller) = (Arc::clone(call.services), call.caller());
    call.done_after(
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
    let service = call.bound_service()?;
    let (services, caller) = (Arc::clone(call.services), call.caller());
    call.done_after(
        async move { services.naming.registry.delete_service(service, &caller).await },
        "ok",
    )
}

/// The settings of a service in a request.
pub(super) fn settings(
    services: &Services,
    params: &Params<'_>,
    protect_threshold: f64,
) -> Result<ServiceMetadata> {
    let metadata = metadata::parse(params.get("metadata"))?;
    check_metadata(&metadata, services.naming.registry.metadata_max())?;
    Ok(ServiceMetadata {
        ephemeral: false,
        protect_threshold,
        selector: admin::selector(params.get("selector").unwrap_or_default())?,
        metadata,
        awaits_instances: false,
    })
}

/// GET: a service with its clusters.
fn detail(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.bound_service()?;
    let described = call.services.naming.registry.require_description(&service)?;
    call.reply(DetailJson::of(&described))
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DetailJson<'a> {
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

impl<'a> DetailJson<'a> {
    fn of(described: &'a ServiceDescription) -> DetailJson<'a> {
        let ServiceDescription {
            service,
            set,
            clusters,
        } = described;
        DetailJson {
            namespace_id: service.namespace_id().to_string(),
            group_name: service.group(),
            name: service.name(),
            protect_threshold: set.protect_threshold,
            metadata: MetadataJson(&set.metadata),
            selector: selector(&set.selector),
            clusters: clusters
                .iter()
                .map(|(name, cluster)| ClusterJson {
                    name,
                    health_checker: checker(cluster),
                    metadata: MetadataJson(&cluster.metadata),
                })
                .collect(),
        }
    }
}

/// GET `/subscribers`: subscribers of a service, on all nodes or (`aggregation=false`) on this one.
fn subscribers(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service()?;
    let params = &call.params;
    let number_or = |name, other| match params.get(name).filter(|text| !text.trim().is_empty()) {
        Some(text) => number(text),
        None => Ok(other),
    };
    let window = Window::of_page(number_or("pageNo", 1)?, number_or("pageSize", 1_000)?);
    let everywhere = flag_of(params, &["aggregation"]).unwrap_or(true);
    let services = Arc::clone(call.services);
    call.reply_later(async move {
        let first = window.skip.saturating_add(window.take);
        let found = match everywhere {
            true => {
                services
                    .naming
                    .subscribers
                    .cluster_subscribers(&service, first)
                    .await
            }
            false => services.naming.subscribers.local_subscribers(&service, first),
        };
        let shown = found.page(window.skip, window.take)?.iter();
        let shown: Vec<_> = shown.map(|one| SubscriberJson::of(&service, one)).collect();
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
    fn of(service: &'a ServiceKey, one: &'a Subscriber) -> SubscriberJson<'a> {
        SubscriberJson {
            addr_str: address::join(&one.ip, one.port),
            agent: &one.agent,
            app: &one.app,
            ip: &one.ip,
            port: one.port,
            namespace_id: service.namespace_id().to_string(),
            service_name: service.grouped(),
            cluster: &one.clusters,
        }
    }
}

/// GET `/selector/types`.
fn selector_types(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(RestResult::ok(["label", "none"]))
}
