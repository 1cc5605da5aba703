//! Access checks before a request is handled. Every type of request must define which permissions it needs; its handler
//! cannot be registered otherwise (compile error).

use std::net::IpAddr;

use proto::nacos::ai::{
    AgentEndpointRequest, BatchAgentEndpointRequest, McpServerEndpointRequest, QueryAgentCardRequest,
    QueryMcpServerRequest, QueryPromptRequest, ReleaseAgentCardRequest, ReleaseMcpServerRequest,
};
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigFuzzyWatchRequest, ConfigPublishRequest, ConfigQueryRequest,
    ConfigRemoveRequest,
};
use proto::nacos::lock::LockOperationRequest;
use proto::nacos::naming::{
    BatchInstanceRequest, InstanceRequest, NamingFuzzyWatchRequest, PersistentInstanceRequest,
    ServiceListRequest, ServiceQueryRequest, SubscribeServiceRequest,
};
use proto::nacos::remote::HealthCheckRequest;
use proto::nacos::{Json, Payload};

use super::dispatch::{Call, Failure};
use domain::access::{Action, Kind, Resource};
use domain::model::NamespaceId;
use rnacos_service::access::injected_bugs;
use rnacos_service::access::unauthorized_requests::UnauthorizedRequest;
use rnacos_service::access::{Access, AccessDenied, AccessRequirement, ApiArea, Credentials, Identity};
use rnacos_service::api_code;
use rnacos_service::config::RawConfigName;
use rnacos_service::naming::ServiceName;

/// `errorCode` of a request without the necessary permission (nacos-protocol.md, "Authentication").
pub(super) const FORBIDDEN: i32 = 403;

/// Defines the permissions that a type of request needs.
pub(super) trait RequiresPermissions {
    /// True if the request needs no authentication. SDKs send no credentials with it, so it does not identify the
    /// client.
    const IS_AUTH_EXEMPT: bool = false;

    /// Calls `check` for each resource that the request uses, and stops at the first denial.
    fn check_permissions(&self, check: &mut PermissionCheck<'_>) -> Result<(), AccessDenied>;

    /// Like [`RequiresPermissions::check_permissions`], for a request with several resources, whose handler omits the
    /// forbidden ones. The request is denied only if all of them are forbidden.
    fn check_any_permission(&self, check: &mut PermissionCheck<'_>) -> Result<(), AccessDenied> {
        self.check_permissions(check)
    }
}

/// Checks a single permission.
pub(super) type PermissionCheck<'c> = dyn FnMut(AccessRequirement<'_>) -> Result<(), AccessDenied> + 'c;

/// Identifies the user and checks the permissions for the request. While authentication is disabled, the request is
/// always allowed, but is recorded if it would otherwise be denied.
pub(super) async fn authorize_request<R: RequiresPermissions>(
    call: &Call,
    request: &R,
) -> Result<(), Failure> {
    call.check_admitted()?;
    let Some(access) = call.gateway.access_control() else {
        return Ok(());
    };
    let check = || authenticate_and_authorize(call, access, request);
    let (who, authorization) = if super::admission::is_write(call.payload.type_name()) {
        access.authorize_write(ApiArea::Applications, check).await?
    } else {
        (check().await?.0, None)
    };
    call.set_identity(who, authorization);
    Ok(())
}

/// Returns the client's identity, and whether it sent a password instead of a token.
async fn authenticate_and_authorize<R: RequiresPermissions>(
    call: &Call,
    access: &Access,
    request: &R,
) -> Result<(Identity, bool), Failure> {
    let is_required = access.requires_auth(ApiArea::Applications);
    let is_observed = !is_required && access.is_recording_unauthorized_requests();
    if !is_required && !is_observed {
        // The login is not needed now. But a subscriber does not send it again when authentication is enabled, and the
        // values of secrets are served only to authenticated clients.
        let who = authenticate(call, access, &request_credentials(&call.payload)).await;
        return Ok((who.unwrap_or_default(), false));
    }
    let credentials = request_credentials(&call.payload);
    if R::IS_AUTH_EXEMPT {
        if credentials.token.is_some() {
            // The request is served even if authentication fails. If the credentials are valid, they authorize pushes
            // for the client's subscriptions.
            let _ = authenticate(call, access, &credentials).await;
        } else {
            injected_bugs::inject_credential_loss(&call.client.credentials);
        }
        return Ok((Identity::Anonymous, false));
    }
    let check = async || -> (Identity, Result<(), AccessDenied>) {
        match authenticate(call, access, &credentials).await {
            Ok(who) => {
                let mut permits = |needs: AccessRequirement<'_>| access.check_permission(&who, &needs);
                let permitted = if is_observed {
                    // Check all resources, so that each one that the client may not use is reported to
                    // operators.
                    request.check_permissions(&mut permits)
                } else {
                    request.check_any_permission(&mut permits)
                };
                (who, permitted)
            }
            Err(denied) => (Identity::Anonymous, Err(denied)),
        }
    };
    let (mut who, mut permitted) = check().await;
    if let Err(denied) = &permitted
        && access.catch_up_before_denial(&credentials, denied.clone()).await
    {
        (who, permitted) = check().await;
    }
    if let Err(denied) = permitted {
        let (user, reason) = access.explain_rejection(&who, &credentials, denied.clone());
        let refusable = describe_unauthorized_request(call, &user);
        if !is_observed {
            access.unauthorized_requests.record_rejected(&refusable, reason);
            return Err(access_denied_failure(denied));
        }
        access.unauthorized_requests.record_served(&refusable, reason);
    }
    Ok((who, credentials.token.is_none()))
}

/// Identifies the user and stores the credentials for the connection.
async fn authenticate(
    call: &Call,
    access: &Access,
    credentials: &Credentials<'_>,
) -> Result<Identity, AccessDenied> {
    let shown = &call.client.credentials;
    let (who, is_new) = access
        .authenticate_on_connection(shown, credentials, remote_ip(call))
        .await?;
    if is_new {
        call.gateway.connections.on_new_credentials(&call.client);
    }
    Ok(who)
}

/// Records that a part of the request was omitted because the client does not have permission for it.
pub(super) fn record_omitted_resource(call: &Call) {
    let who = call.identity.get().map(Identity::name).unwrap_or_default();
    if let Some(access) = call.gateway.access_control() {
        access.unauthorized_requests.record_rejected(
            &describe_unauthorized_request(call, who),
            AccessDenied::NotAllowed,
        );
    }
}

fn describe_unauthorized_request<'a>(call: &'a Call, user: &'a str) -> UnauthorizedRequest<'a> {
    UnauthorizedRequest {
        from: remote_ip(call),
        client: &call.client.setup.version,
        application: &call.client.setup.app_name,
        user,
        operation: ("gRPC", call.payload.type_name()),
    }
}

/// True if the request contains credentials, valid or not.
pub(super) fn has_credentials(call: &Call) -> bool {
    let credentials = request_credentials(&call.payload);
    credentials.token.is_some() || credentials.login.is_some()
}

pub(super) fn remote_ip(call: &Call) -> IpAddr {
    call.client.remote.ip().to_canonical()
}

/// The response to a client without the required permission. While the node has no user data, the response makes the
/// client try another node.
pub(super) fn access_denied_failure(denied: AccessDenied) -> Failure {
    if denied.is_temporary() {
        return Failure::starting();
    }
    Failure::Response {
        code: FORBIDDEN,
        message: api_code::denial_message(&denied),
    }
}

pub(super) fn request_credentials(payload: &Payload) -> Credentials<'_> {
    let given = |name| payload.header(name).filter(|text| !text.is_empty());
    let bearer = given("Authorization").and_then(|text| text.strip_prefix("Bearer "));
    Credentials {
        token: given("accessToken").or(bearer),
        login: Credentials::user_and_password(payload.header("username"), payload.header("password")),
        server_identity: None,
    }
}

/// Checks access to a config, parsing the config key in the same way as the handler. An invalid key requires permission
/// for all configs, and is then rejected by the handler.
fn check_config_access(
    tenant: &str,
    group: &str,
    data_id: &str,
    action: Action,
    check: &mut PermissionCheck<'_>,
) -> Result<(), AccessDenied> {
    // An anonymous client is denied without parsing the key.
    check(AccessRequirement::Login)?;
    let part = |text| Some(text).filter(|text: &&str| !text.is_empty());
    let asked = RawConfigName {
        namespace: part(tenant),
        group: part(group),
        data_id: part(data_id),
    };
    match asked.key() {
        Ok(key) => check(AccessRequirement::Resource(Resource::config(&key), action)),
        Err(_) => check(AccessRequirement::Resource(
            Resource::all_in_namespace(Kind::Config, NamespaceId::new(tenant).as_str()),
            action,
        )),
    }
}

/// Like [`check_config_access`], for a service.
fn check_service_access(
    namespace: &str,
    group: &str,
    name: &str,
    action: Action,
    check: &mut PermissionCheck<'_>,
) -> Result<(), AccessDenied> {
    check(AccessRequirement::Login)?;
    let asked = ServiceName {
        namespace: Some(namespace),
        group: Some(group),
        service: Some(name),
    };
    match asked.key() {
        Ok(key) => check(AccessRequirement::Resource(Resource::service(&key), action)),
        Err(_) => check(AccessRequirement::Resource(
            Resource::all_in_namespace(Kind::Naming, NamespaceId::new(namespace).as_str()),
            action,
        )),
    }
}

/// The name in an MCP server specification or agent card, which identifies the resource to write. Empty if the JSON has
/// no name.
fn resource_name_from_spec(json: &Json<'_>) -> String {
    let fields = json
        .0
        .as_ref()
        .and_then(|value| serde_json::from_str::<domain::ai::JsonObject>(value.get()).ok());
    let name = fields
        .as_ref()
        .and_then(|fields| domain::ai::string_field(fields, "name"));
    name.unwrap_or_default().to_owned()
}

/// Checks access to an AI registry resource.
fn check_ai_resource_access(
    namespace: &str,
    name: &str,
    action: Action,
    check: &mut PermissionCheck<'_>,
) -> Result<(), AccessDenied> {
    let namespace = NamespaceId::new(namespace.trim());
    let name = Some(name).filter(|name| !name.trim().is_empty());
    check(AccessRequirement::Resource(
        Resource::for_ai_resource(&namespace, name),
        action,
    ))
}

/// Checks a fuzzy watch pattern, `namespace>>group>>name`. The client is only notified of the matches that it
/// may read, so it is denied only if no readable resource can match.
pub(super) fn check_pattern_access(
    text: &str,
    kind: Kind,
    check: &mut PermissionCheck<'_>,
) -> Result<(), AccessDenied> {
    let mut parts = text.split(">>");
    let namespace = parts.next().unwrap_or_default();
    let group = parts.next();
    if namespace.contains('*') {
        return check(AccessRequirement::Administrator);
    }
    let group = group.filter(|group| !group.contains('*'));
    check(AccessRequirement::AnyOf(
        kind,
        NamespaceId::new(namespace).as_str(),
        group,
    ))
}

macro_rules! guarded {
    ($($request:ident($this:ident, $check:ident) $needs:expr;)*) => {
        $(impl RequiresPermissions for $request<'_> {
            fn check_permissions(&self, $check: &mut PermissionCheck<'_>) -> Result<(), AccessDenied> {
                let $this = self;
                $needs
            }
        })*
    };
}

guarded! {
    ConfigQueryRequest(this, check) check_config_access(&this.tenant, &this.group, &this.data_id, Action::Read, check);
    ConfigPublishRequest(this, check) check_config_access(&this.tenant, &this.group, &this.data_id, Action::Write, check);
    ConfigRemoveRequest(this, check) check_config_access(&this.tenant, &this.group, &this.data_id, Action::Write, check);
    ConfigFuzzyWatchRequest(this, check) match &*this.watch_type {
        "CANCEL_WATCH" => check(AccessRequirement::Login),
        _ => check_pattern_access(&this.group_key_pattern, Kind::Config, check),
    };
    InstanceRequest(this, check) check_service_access(&this.namespace, &this.group_name, &this.service_name, Action::Write, check);
    PersistentInstanceRequest(this, check) check_service_access(&this.namespace, &this.group_name, &this.service_name, Action::Write, check);
    BatchInstanceRequest(this, check) check_service_access(&this.namespace, &this.group_name, &this.service_name, Action::Write, check);
    ServiceQueryRequest(this, check) check_service_access(&this.namespace, &this.group_name, &this.service_name, Action::Read, check);
    SubscribeServiceRequest(this, check) check_service_access(&this.namespace, &this.group_name, &this.service_name, Action::Read, check);
    // The handler filters the list by the caller's permissions.
    ServiceListRequest(_this, check) check(AccessRequirement::Login);
    NamingFuzzyWatchRequest(this, check) match &*this.watch_type {
        "CANCEL_WATCH" => check(AccessRequirement::Login),
        _ => check_pattern_access(&this.group_key_pattern, Kind::Naming, check),
    };
    QueryMcpServerRequest(this, check) check_ai_resource_access(&this.namespace, &this.name, Action::Read, check);
    ReleaseMcpServerRequest(this, check) check_ai_resource_access(&this.namespace, &resource_name_from_spec(&this.server), Action::Write, check);
    McpServerEndpointRequest(this, check) check_ai_resource_access(&this.namespace, &this.name, Action::Write, check);
    QueryAgentCardRequest(this, check) check_ai_resource_access(&this.namespace, &this.name, Action::Read, check);
    ReleaseAgentCardRequest(this, check) check_ai_resource_access(&this.namespace, &resource_name_from_spec(&this.card), Action::Write, check);
    AgentEndpointRequest(this, check) check_ai_resource_access(&this.namespace, &this.name, Action::Write, check);
    BatchAgentEndpointRequest(this, check) check_ai_resource_access(&this.namespace, &this.name, Action::Write, check);
    QueryPromptRequest(this, check) check_ai_resource_access(&this.namespace, &this.name, Action::Read, check);
    LockOperationRequest(this, check) {
        let name = Some(&*this.instance.key).filter(|name| !name.is_empty());
        check(AccessRequirement::Resource(Resource { name, ..Resource::all_in_namespace(Kind::Lock, "") }, Action::Write))
    };
}

impl RequiresPermissions for HealthCheckRequest<'_> {
    const IS_AUTH_EXEMPT: bool = true;

    fn check_permissions(&self, check: &mut PermissionCheck<'_>) -> Result<(), AccessDenied> {
        check(AccessRequirement::Nothing)
    }
}

impl RequiresPermissions for ConfigBatchListenRequest<'_> {
    fn check_permissions(&self, check: &mut PermissionCheck<'_>) -> Result<(), AccessDenied> {
        let mut keys = self.config_listen_contexts.iter();
        keys.try_for_each(|key| {
            check_config_access(&key.tenant, &key.group, &key.data_id, Action::Read, check)
        })
    }

    fn check_any_permission(&self, check: &mut PermissionCheck<'_>) -> Result<(), AccessDenied> {
        check(AccessRequirement::Login)?;
        // Removing a listener needs no permission.
        if !self.listen {
            return Ok(());
        }
        let mut permitted = Ok(());
        for key in &self.config_listen_contexts {
            permitted = check_config_access(&key.tenant, &key.group, &key.data_id, Action::Read, check);
            if permitted.is_ok() {
                break;
            }
        }
        permitted
    }
}
