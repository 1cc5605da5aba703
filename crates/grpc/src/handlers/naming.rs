//! Naming requests over gRPC: registering, querying, subscribing (nacos-protocol.md, "Services over gRPC").

mod client_state;
mod service_info;
mod service_list;

use std::sync::Arc;

use proto::nacos::naming::{
    BatchInstanceRequest, BatchInstanceResponse, Instance as Sent, InstanceRequest, InstanceResponse,
    PersistentInstanceRequest,
};
use proto::nacos::{Response, Text};

pub(super) use client_state::NamingClientState;

use crate::connection::Client;
use crate::dispatch::{Call, Failure, HandlerEntry, handler_table};
use crate::gateway::Gateway;
use crate::guard::PermissionCheck;
use crate::push_permissions::ClientPermissions;
use domain::access::{Action, Resource};
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{Filter, Instance, InstanceKind};
use rnacos_service::Services;
use rnacos_service::access::AccessRequirement;
use rnacos_service::access::permission_recheck::PermissionRecheckCounts;
use rnacos_service::naming::subscribers::Subscribers;
use rnacos_service::naming::{Deregistration, NewInstance, ServiceName};

/// Name of the field that contains the service in responses and pushes.
const SERVICE_INFO_FIELD: &str = "serviceInfo";
const INSTANCE_ID_BYTES_MAX: usize = 1_024;

/// The handler table entries for naming requests.
pub(super) fn handler_entries() -> impl Iterator<Item = &'static HandlerEntry> {
    HANDLERS
        .iter()
        .chain(service_info::HANDLERS)
        .chain(service_list::HANDLERS)
}

/// Called when a client has connected. Clients that register no instances, according to their labels, are ignored.
pub(super) fn on_client_connected(client: &Client, gateway: &Gateway) {
    let is_of_registry = client
        .setup
        .label("module")
        .is_none_or(|module| matches!(module, "naming" | "ai"));
    if is_of_registry {
        let subscribers = &gateway.services().naming.subscribers;
        subscribers.on_client_connected(&client.id);
        let open = OpenConnection {
            subscribers: Arc::clone(subscribers),
            id: Arc::clone(&client.id),
        };
        // If the client has already disconnected, the value is dropped here.
        drop(client.get_or_init_extension(|| open));
    }
}

/// Tells the registry when the connection of a naming client has closed.
struct OpenConnection {
    subscribers: Arc<Subscribers>,
    id: Arc<str>,
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.subscribers.on_client_disconnected(&self.id);
    }
}

/// Suspends pushes of services that the client may not read, and resumes the permitted ones.
pub(super) fn recheck_subscription_permissions(
    client: &Client,
    permissions: &ClientPermissions<'_>,
) -> PermissionRecheckCounts {
    let Some(connected) = client.find_extension::<NamingClientState>() else {
        return PermissionRecheckCounts::default();
    };
    let mut may_read = |service: &ServiceKey| permissions.has_permission(&service_read_permission(service));
    connected.client.recheck_permissions(&mut may_read)
}

/// The permission required to receive pushes of a service.
fn service_read_permission(service: &ServiceKey) -> AccessRequirement<'_> {
    AccessRequirement::Resource(Resource::service(service), Action::Read)
}

/// Returns whether the client subscribes to a service that it may not read.
pub(super) fn has_forbidden_subscription(client: &Client, check: &mut PermissionCheck<'_>) -> bool {
    let connected = client.find_extension::<NamingClientState>();
    let services = connected.map(|connected| {
        [
            connected.client.subscribed_services(),
            connected.client.denied_services(),
        ]
        .concat()
    });
    services.is_some_and(|services| is_any_service_forbidden(&services, Action::Read, check))
}

/// Returns whether the client has registered an instance for which it now has no permission.
pub(super) fn has_forbidden_registration(client: &Client, check: &mut PermissionCheck<'_>) -> bool {
    let connected = client.find_extension::<NamingClientState>();
    let services = connected.map(|connected| connected.client.registered_services());
    services.is_some_and(|services| is_any_service_forbidden(&services, Action::Write, check))
}

fn is_any_service_forbidden(
    services: &[ServiceKey],
    action: Action,
    check: &mut PermissionCheck<'_>,
) -> bool {
    let mut services = services.iter();
    services.any(|service| check(AccessRequirement::Resource(Resource::service(service), action)).is_err())
}

const HANDLERS: &[HandlerEntry] = handler_table! {
    InstanceRequest => InstanceResponse: handle_instance_request;
    BatchInstanceRequest => BatchInstanceResponse: handle_batch_instance_request;
    PersistentInstanceRequest => InstanceResponse: handle_persistent_instance_request;
};

/// Registers or deregisters an ephemeral instance. It replaces the instance that this connection has registered for the
/// service before, for example with another port.
async fn handle_instance_request<'a>(
    call: &'a Call,
    request: InstanceRequest<'a>,
) -> Result<InstanceResponse<'a>, Failure> {
    let service = parse_service_key(&request.namespace, &request.group_name, &request.service_name)?;
    let kind = request.kind;
    match &*kind {
        "registerInstance" => {
            let instance = validate_instance(call, request.instance, NewInstance::validate)?;
            NamingClientState::get_or_create(call)?
                .client
                .register(&service, instance)?;
        }
        "deregisterInstance" => {
            let endpoint = new_instance(request.instance)?.endpoint()?;
            NamingClientState::get_or_create(call)?
                .client
                .deregister(&service, endpoint);
        }
        other => return Err(unknown_request_type_error(other)),
    }
    Ok(InstanceResponse {
        kind,
        ..InstanceResponse::ok()
    })
}

/// Replaces all instances that this connection has registered for a service.
async fn handle_batch_instance_request<'a>(
    call: &'a Call,
    request: BatchInstanceRequest<'a>,
) -> Result<BatchInstanceResponse<'a>, Failure> {
    let service = parse_service_key(&request.namespace, &request.group_name, &request.service_name)?;
    if request.kind != "batchRegisterInstance" {
        return Err(unknown_request_type_error(&request.kind));
    }
    let set = request
        .instances
        .into_iter()
        .map(|sent| validate_instance(call, sent, NewInstance::validate_in_batch));
    let set = set.collect::<Result<Vec<_>, Failure>>()?;
    NamingClientState::get_or_create(call)?
        .client
        .register_batch(&service, set)?;
    Ok(BatchInstanceResponse {
        kind: request.kind,
        ..BatchInstanceResponse::ok()
    })
}

/// Registers or deregisters a persistent instance, which exists until it is explicitly deregistered.
async fn handle_persistent_instance_request<'a>(
    call: &'a Call,
    request: PersistentInstanceRequest<'a>,
) -> Result<InstanceResponse<'a>, Failure> {
    let service = parse_service_key(&request.namespace, &request.group_name, &request.service_name)?;
    let kind = request.kind;
    let services = call.services();
    match &*kind {
        "registerInstance" => {
            let (endpoint, instance, healthy) =
                validate_instance(call, request.instance, NewInstance::validate)?;
            services
                .naming
                .registry
                .register_persistent(service, endpoint, instance, healthy, &call.caller())
                .await?;
        }
        "deregisterInstance" => {
            let deregistration = Deregistration {
                endpoint: new_instance(request.instance)?.endpoint()?,
                kind: Some(InstanceKind::Persistent),
            };
            services
                .naming
                .registry
                .deregister(service, deregistration, &call.caller())
                .await?;
        }
        other => return Err(unknown_request_type_error(other)),
    }
    Ok(InstanceResponse {
        kind,
        ..InstanceResponse::ok()
    })
}

/// Fails while this node does not have all instances yet. Clients would treat an incomplete list as authoritative and
/// drop the other instances, whereas they retry after an error. If the node only has to catch up with the Raft log,
/// waits briefly.
pub(super) async fn ensure_registry_ready(call: &Call) -> Result<(), Failure> {
    ensure_ready(call, |services| services.naming.registry.check_readable()).await
}

/// Like [`ensure_registry_ready`], for the instance list of one service.
async fn ensure_service_ready(call: &Call, service: &ServiceKey, filter: &Filter) -> Result<(), Failure> {
    ensure_ready(call, |services| {
        services.naming.registry.check_list_readable(service, filter)
    })
    .await
}

async fn ensure_ready(
    call: &Call,
    is_ready: impl Fn(&Services) -> engine::error::Result<()>,
) -> Result<(), Failure> {
    let services = call.services();
    if is_ready(services).is_ok() {
        return Ok(());
    }
    services
        .cluster
        .readiness
        .wait_until_state_readable()
        .await
        .map_err(|_| Failure::starting())?;
    is_ready(services).map_err(|_| Failure::starting())
}

/// Parses the service key of a request.
pub(crate) fn parse_service_key(namespace: &str, group: &str, name: &str) -> Result<ServiceKey, Failure> {
    let name = ServiceName {
        namespace: Some(namespace),
        group: Some(group),
        service: Some(name),
    };
    Ok(name.key()?)
}

fn validate_instance<'a>(
    call: &Call,
    sent: Sent<'a>,
    validate: impl Fn(NewInstance<'a>, usize) -> engine::error::Result<(Endpoint, Instance)>,
) -> Result<(Endpoint, Instance, bool), Failure> {
    // A registration with a longer ID succeeds with a generated one.
    let id = Instance::parse_id(sent.instance_id.to_string()).filter(|id| id.len() <= INSTANCE_ID_BYTES_MAX);
    let healthy = sent.healthy;
    let (endpoint, instance) = validate(
        new_instance(sent)?,
        call.services().naming.registry.metadata_length_max(),
    )?;
    Ok((endpoint, Instance { id, ..instance }, healthy))
}

fn new_instance(sent: Sent<'_>) -> Result<NewInstance<'_>, Failure> {
    let port = u16::try_from(sent.port).map_err(|_| {
        Failure::invalid_parameter(format!(
            "Param check invalid:Param 'port' is illegal: {}",
            sent.port
        ))
    })?;
    let metadata = sent.metadata.into_iter();
    Ok(NewInstance {
        ip: sent.ip,
        port,
        cluster: sent.cluster_name,
        weight: Some(sent.weight),
        enabled: Some(sent.enabled),
        metadata: metadata
            .map(|(name, value)| (to_boxed_str(name), to_boxed_str(value)))
            .collect(),
    })
}

fn to_boxed_str(text: Text<'_>) -> Box<str> {
    text.into_owned().into()
}

fn unknown_request_type_error(kind: &str) -> Failure {
    Failure::invalid_parameter(format!("Param check invalid:unsupported operation type : {kind}"))
}
