//! Registers, deregisters, changes and lists instances.

use std::sync::Arc;

use serde::Serialize;

use super::admission::check_no_forwarding_loop;
use super::json::MetadataJson;
use super::metadata;
use super::params::{flag_with_aliases, instance_address, parse_number};
use crate::dialect::Dialect;
use crate::form::Params;
use crate::guard;
use crate::handler_output::HandlerOutput;
use crate::reply::{self, JSON};
use crate::routes::{Call, Route, route_table};
use domain::access::{Action, Resource};
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{EnableIntent, Filter, InstanceKind, InstanceView, MetadataPatch, OverridePatch};
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::naming::udp::UdpSubscribeRequest;
use rnacos_service::naming::{self, Deregistration, NewInstance, ServiceName};
use rnacos_service::naming::{ResponseFormat, ResponseLookup, instance_id};

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v1/ns/instance/list"           Classic NamingRead  Registry V1Naming list [OwnReadiness];
    Get    "/v2/ns/instance/list"           Classic NamingRead  Registry V2       list [OwnReadiness];
    Post   "/v1/ns/instance"                Classic NamingWrite Registry V1Naming register;
    Post   "/v2/ns/instance"                Classic NamingWrite Registry V2       register;
    Post   "/v3/admin/ns/instance"          Admin   NamingWrite Registry V3       register;
    Delete "/v1/ns/instance"                Classic NamingWrite Registry V1Naming deregister [Lifecycle];
    Delete "/v2/ns/instance"                Classic NamingWrite Registry V2       deregister [Lifecycle];
    Delete "/v3/admin/ns/instance"          Admin   NamingWrite Registry V3       deregister [Lifecycle];
    Delete "/v3/client/ns/instance"         Client  NamingWrite Registry V3       deregister [Lifecycle];
    Put    "/v1/ns/instance"                Classic NamingWrite Registry V1Naming update;
    Put    "/v2/ns/instance"                Classic NamingWrite Registry V2       update;
    Put    "/v3/admin/ns/instance"          Admin   NamingWrite Registry V3       update;
    Put    "/v3/console/ns/instance"        Console NamingWrite Registry V3       update;
    Patch  "/v1/ns/instance"                Classic NamingWrite Registry V1Naming patch;
    Patch  "/v2/ns/instance"                Classic NamingWrite Registry V2       patch;
    Put    "/v3/admin/ns/instance/partial"  Admin   NamingWrite Registry V3       patch;
    Get    "/v1/ns/instance"                Classic NamingRead  Registry V1Naming get_instance;
    Get    "/v1/ns/instance/statuses"       Classic Checked     Registry V1Naming list_health_statuses [AnyMethod];
    Get    "/v2/ns/instance/statuses/{key}" Classic Checked     Registry V2       list_health_statuses [AnyMethod];
};

/// GET `/list`: lists the instances of a service, the most frequent naming request. Cached bytes are returned
/// while nothing changes.
fn list(call: Call<'_>) -> Result<HandlerOutput> {
    let dialect = call.route.dialect;
    let clusters = match dialect {
        Dialect::V1Naming => "clusters",
        _ => "clusterName",
    };
    let service = call.service_key()?;
    let services = call.services;
    let request = call.request;
    let params = &call.params;
    let healthy_only = flag_with_aliases(params, &["healthyOnly"]).unwrap_or(false);
    let agent = request.client_version().unwrap_or_default();
    let filter = naming::parse_cluster_filter(params.get(clusters).unwrap_or_default(), healthy_only, agent)?;
    if services.cluster.relays_reads() {
        // The client is not subscribed to UDP pushes, which would have the stale state of this node.
        return Ok(list_on_stale_node(&call, service, filter));
    }
    let claimed_ip = params.get("clientIP").unwrap_or_default();
    services.naming.subscribers.subscribe_udp(&UdpSubscribeRequest {
        service: &service,
        filter: &filter,
        port: udp_port(params)?,
        claimed_ip,
        peer: request.notification_address(claimed_ip),
        agent,
        app: params.get("app").unwrap_or_default(),
    });
    let registry = &services.naming.registry;
    if services.cluster.readiness.check_state_readable().is_err() {
        return Ok(list_on_stale_node(&call, service, filter));
    }
    let found = registry.query(&service, &filter, ResponseFormat::Http)?;
    if let ResponseLookup::Ready(json) = found {
        return Ok(HandlerOutput::Ready(dialect.reply_json(json.into_bytes())));
    }
    let services = Arc::clone(services);
    Ok(HandlerOutput::deferred(async move {
        let json = services.naming.subscribers.render(found).await;
        Ok(dialect.reply_json(json.into_bytes()))
    }))
}

fn list_on_stale_node(call: &Call<'_>, service: ServiceKey, filter: Filter) -> HandlerOutput {
    let dialect = call.route.dialect;
    let services = Arc::clone(call.services);
    let token = guard::find_token(call.services, call.request, &call.params, false);
    let client_ip = guard::trusted_client_ip(call.request);
    let caller = services.relayed_caller(Some(&call.identity), token, client_ip);
    HandlerOutput::deferred(async move {
        let list = services.list_on_stale_node(&service, &filter, caller).await?;
        Ok(dialect.reply_json(list))
    })
}

fn udp_port(params: &Params<'_>) -> Result<u16> {
    match params.get("udpPort") {
        None | Some("") => Ok(0),
        Some(text) => parse_number(text),
    }
}

/// POST: registers or updates an instance.
pub(super) fn register(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let service = call.service_key()?;
    let (endpoint, instance) =
        new_instance(params)?.validate(call.services.naming.registry.metadata_length_max())?;
    let healthy = flag_with_aliases(params, &["healthy"]).unwrap_or(true);
    check_no_forwarding_loop(call.services, call.request, &service)?;
    let services = Arc::clone(call.services);
    // Separate futures, because that of a Raft write is much larger.
    if is_ephemeral(call.services, params) {
        let registered = async move {
            services
                .naming
                .registry
                .register(service, endpoint, instance, healthy)
                .await
        };
        return call.await_and_reply_success(registered, "ok");
    }
    let caller = call.caller();
    let registered = async move {
        services
            .naming
            .registry
            .register_persistent(service, endpoint, instance, healthy, &caller)
            .await
    };
    call.await_and_reply_success(registered, "ok")
}

/// DELETE: deregisters an instance, even if it is not known.
pub(super) fn deregister(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key()?;
    let place = instance_address(&call.params)?;
    let leaving = Deregistration {
        endpoint: place.endpoint()?,
        kind: flag_with_aliases(&call.params, &["ephemeral"]).map(InstanceKind::from_ephemeral),
    };
    check_no_forwarding_loop(call.services, call.request, &service)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.await_and_reply_success(
        async move {
            services
                .naming
                .registry
                .deregister(service, leaving, &caller)
                .await
        },
        "ok",
    )
}

/// PUT: sets weight, `enabled` and metadata of an instance, which override the client's values.
fn update(call: Call<'_>) -> Result<HandlerOutput> {
    let service = call.service_key()?;
    let requested = new_instance(&call.params)?;
    let intent = if requested.enabled.is_some() {
        EnableIntent::Explicit
    } else {
        EnableIntent::Implied
    };
    let (endpoint, instance) = requested.validate(call.services.naming.registry.metadata_length_max())?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let updated = async move {
        services
            .naming
            .registry
            .set_instance(service, endpoint, instance, intent, &caller)
            .await
    };
    call.await_and_reply_success(updated, "ok")
}

/// PATCH: like PUT, but changes only the given parameters. `healthy` is accepted but has no effect, as in Nacos 2. As
/// in Nacos, API v2 requires the weight and responds in the v1 format.
fn patch(call: Call<'_>) -> Result<HandlerOutput> {
    let params = &call.params;
    let dialect = call.route.dialect;
    if dialect == Dialect::V2 && params.get("weight").is_none() {
        return Err(Error::Missing {
            name: "weight",
            kind: "Double",
        });
    }
    let service = call.service_key()?;
    let endpoint = instance_address(params)?.endpoint()?;
    let given = params.get("metadata").filter(|text| !text.trim().is_empty());
    let metadata = given.map(|text| metadata::parse(Some(text))).transpose()?;
    if let Some(metadata) = &metadata {
        naming::check_metadata(metadata, call.services.naming.registry.metadata_length_max())?;
    }
    let patch = OverridePatch {
        weight: weight_param(params)?.map(naming::validate_weight).transpose()?,
        enabled: flag_with_aliases(params, &["enabled", "enable"]),
        metadata: metadata.map_or(MetadataPatch::Keep, MetadataPatch::Set),
        ..OverridePatch::default()
    };
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let patched = async move {
        services
            .naming
            .registry
            .patch_instance(service, endpoint, patch, &caller)
            .await
    };
    if dialect == Dialect::V2 {
        return Ok(HandlerOutput::deferred(async move {
            patched.await?;
            Ok(reply::text("ok"))
        }));
    }
    call.await_and_reply_success(patched, "ok")
}

fn is_ephemeral(services: &Services, params: &Params<'_>) -> bool {
    let asked = flag_with_aliases(params, &["ephemeral"]);
    asked.unwrap_or_else(|| services.naming.registry.switches().default_instance_ephemeral)
}

fn new_instance<'a>(params: &'a Params<'_>) -> Result<NewInstance<'a>> {
    Ok(NewInstance {
        weight: weight_param(params)?,
        enabled: flag_with_aliases(params, &["enabled", "enable"]),
        metadata: metadata::parse(params.get("metadata"))?,
        ..instance_address(params)?
    })
}

fn weight_param(params: &Params<'_>) -> Result<Option<f64>> {
    let text = params.get("weight").filter(|text| !text.trim().is_empty());
    text.map(parse_number).transpose()
}

/// GET: returns the details of one instance.
fn get_instance(call: Call<'_>) -> Result<HandlerOutput> {
    let (service, endpoint, seen) = requested_instance(&call)?;
    let id = instance_id(&service, &endpoint, &seen.instance);
    call.reply(InstanceDetailJson {
        service: service.grouped_name(),
        shown: InstanceFieldsJson::new(Some(id), &endpoint, &seen),
    })
}

pub(super) fn requested_instance(call: &Call<'_>) -> Result<(ServiceKey, Endpoint, InstanceView)> {
    let service = call.service_key()?;
    let endpoint = instance_address(&call.params)?.endpoint()?;
    let seen = call.services.naming.registry.instance(&service, &endpoint)?;
    Ok((service, endpoint, seen))
}

/// An instance in the format of v1.
#[derive(Debug, Serialize)]
struct InstanceDetailJson<'a> {
    service: &'a str,
    #[serde(flatten)]
    shown: InstanceFieldsJson<'a>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct InstanceFieldsJson<'a> {
    ip: &'a str,
    port: u16,
    cluster_name: &'a str,
    weight: f64,
    healthy: bool,
    instance_id: Option<String>,
    metadata: MetadataJson<'a>,
}

impl<'a> InstanceFieldsJson<'a> {
    pub(super) fn new(
        id: Option<String>,
        endpoint: &'a Endpoint,
        seen: &'a InstanceView,
    ) -> InstanceFieldsJson<'a> {
        InstanceFieldsJson {
            ip: &endpoint.ip,
            port: endpoint.port,
            cluster_name: &endpoint.cluster,
            weight: seen.instance.weight,
            healthy: seen.healthy,
            instance_id: id,
            metadata: MetadataJson(&seen.instance.metadata),
        }
    }
}

/// GET `/statuses`: `ip:port_healthy` of every instance. In Nacos, nodes and tools use it. The format is the same in
/// all API versions.
fn list_health_statuses(call: Call<'_>) -> Result<HandlerOutput> {
    #[derive(Serialize)]
    struct InstanceHealthStatusesJson {
        ips: Vec<String>,
    }
    let in_path = match call.route.dialect {
        Dialect::V2 => Some(call.request.last_segment()?),
        _ => None,
    };
    let key = in_path.as_deref().or(call.params.get("key"));
    let key = key.ok_or(Error::missing_parameter("key"))?;
    let (namespace, grouped) = key.split_once("##").unwrap_or(("", key));
    if !grouped.contains(ServiceKey::GROUP_SEPARATOR) {
        return Err(naming::missing_group_error());
    }
    let name = ServiceName {
        namespace: Some(namespace),
        group: None,
        service: Some(grouped),
    };
    let service = name.key()?;
    call.check_permission(&Resource::service(&service), Action::Read)?;
    let ips = call.services.naming.registry.instance_statuses(&service);
    Ok(HandlerOutput::Ready(reply::json(
        JSON,
        &InstanceHealthStatusesJson { ips },
    )))
}
