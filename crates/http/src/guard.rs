//! Checks the permissions of a client before the handler of a route is called.

use std::net::IpAddr;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::StatusCode;
use http::header::{AUTHORIZATION, HeaderName, HeaderValue, RETRY_AFTER};

use super::dialect::Dialect;
use super::form::{self, Params};
use super::reply::{self, JSON, JSON_UTF8, Reply, with_result_code};
use super::request::Request;
use super::routes::{Api, Call, Policy, Route, RouteAccess, Verb};
use super::server::request_origin::ProxyInfo;
use super::{cookie, request_names};
use domain::access::{Action, Kind, Resource, VisibilityFilter};
use domain::model::NamespaceId;
use engine::error::Result;
use rnacos_service::Services;
pub(super) use rnacos_service::access::CallerPermissions;
use rnacos_service::access::unauthorized_requests::UnauthorizedRequest;
use rnacos_service::access::{
    self as service, AccessDenied, AccessRequirement, ApiArea, Credentials, Identity,
};
use rnacos_service::api_code;
use rnacos_service::base::caller::{Authorization, Caller, RequestInfo};
use rnacos_service::base::release_options::ReleaseOptions;

/// The response header that names the permission which would have allowed a request.
const MISSING_PERMISSION_HEADER: HeaderName = HeaderName::from_static("x-rnacos-missing-permission");

/// The API area of a route, which determines whether it requires authentication; `None` if the route is open
/// to everyone. Routes for configs and services need the same permissions everywhere, but the area depends on
/// the path: `/v3/admin` belongs to administration and `/v3/console` to access control.
fn api_area(services: &Services, route: &Route) -> Option<ApiArea> {
    let by_class = match route.access {
        RouteAccess::Open => return None,
        RouteAccess::ConfigRead
        | RouteAccess::ConfigList
        | RouteAccess::ConfigReadOrList
        | RouteAccess::ConfigWrite
        | RouteAccess::NamingRead
        | RouteAccess::NamingList
        | RouteAccess::NamingWrite
        | RouteAccess::Shown
        | RouteAccess::Checked => ApiArea::Applications,
        RouteAccess::NamespaceRead
        | RouteAccess::NamespaceWrite
        | RouteAccess::Operator
        | RouteAccess::OperatorWrite => ApiArea::Administration,
        RouteAccess::Users | RouteAccess::OwnPassword => ApiArea::Access,
    };
    Some(match by_class {
        _ if route.api == Api::Console => ApiArea::Access,
        ApiArea::Applications if route.api == Api::Admin => ApiArea::Administration,
        ApiArea::Administration
            if services.access.settings.scripts_are_applications && route.has(Policy::InitScripts) =>
        {
            ApiArea::Applications
        }
        area => area,
    })
}

/// True for operations of administrators, which are written to the audit log. (Changes of configs are
/// recorded in their history.)
pub(super) fn is_audited(route: &Route) -> bool {
    match route.access {
        // The Nacos routes that move clients to other nodes use GET, although they are writes.
        RouteAccess::OperatorWrite => true,
        RouteAccess::NamespaceWrite | RouteAccess::Users | RouteAccess::OwnPassword => {
            route.method != Verb::Get
        }
        _ => false,
    }
}

/// Checks the permissions for a route. The handler gets the key that was checked.
fn check_route_permissions(
    access: &service::Access,
    who: &Identity,
    class: RouteAccess,
    params: &Params<'_>,
) -> std::result::Result<(), AccessDenied> {
    let permit = |needs: AccessRequirement<'_>| access.check_permission(who, &needs);
    let one_config = |action| {
        let name = request_names::raw_config_name(params);
        match name.key() {
            Ok(key) => {
                let key = params.checked_config.get_or_init(|| key);
                permit(AccessRequirement::Resource(Resource::config(key), action))
            }
            // The resource name is incomplete or invalid. A missing part (such as the group) then requires
            // permission for all its possible values.
            Err(_) => {
                let namespace = NamespaceId::from(name.namespace);
                let resource = Resource {
                    group: non_blank(name.group),
                    name: non_blank(name.data_id),
                    ..Resource::all_in_namespace(Kind::Config, namespace.as_str())
                };
                permit(AccessRequirement::Resource(resource, action))
            }
        }
    };
    let service = |action| match request_names::raw_service_name(params).key() {
        Ok(key) => {
            let key = params.checked_service.get_or_init(|| key);
            permit(AccessRequirement::Resource(Resource::service(key), action))
        }
        Err(_) => {
            let namespace = NamespaceId::from(params.get("namespaceId"));
            let resource = Resource {
                group: non_blank(params.get("groupName")),
                ..Resource::all_in_namespace(Kind::Naming, namespace.as_str())
            };
            permit(AccessRequirement::Resource(resource, action))
        }
    };
    match class {
        RouteAccess::Open => Ok(()),
        _ if *who == Identity::Anonymous => permit(AccessRequirement::Login),
        RouteAccess::ConfigRead => one_config(Action::Read),
        RouteAccess::ConfigWrite => one_config(Action::Write),
        RouteAccess::ConfigReadOrList if request_names::is_list_request(params) => {
            permit(AccessRequirement::Login)
        }
        RouteAccess::ConfigReadOrList => one_config(Action::Read),
        RouteAccess::NamingRead => service(Action::Read),
        RouteAccess::NamingWrite => service(Action::Write),
        // Only a login is required here. The handler checks the resource permissions, because only it knows which
        // resources are accessed.
        RouteAccess::Checked
        | RouteAccess::Shown
        | RouteAccess::ConfigList
        | RouteAccess::NamingList
        | RouteAccess::OwnPassword
        | RouteAccess::NamespaceRead => permit(AccessRequirement::Login),
        RouteAccess::NamespaceWrite
        | RouteAccess::Operator
        | RouteAccess::OperatorWrite
        | RouteAccess::Users => permit(AccessRequirement::Administrator),
    }
}

fn non_blank(text: Option<&str>) -> Option<&str> {
    text.map(str::trim).filter(|text| !text.is_empty())
}

/// True if only the handler knows which permissions the request needs.
pub(super) fn is_checked_by_handler(call: &Call<'_>) -> bool {
    match call.route.access {
        RouteAccess::Checked | RouteAccess::Shown | RouteAccess::ConfigList | RouteAccess::NamingList => true,
        RouteAccess::ConfigReadOrList => request_names::is_list_request(&call.params),
        _ => false,
    }
}

/// Identifies the client and checks that it may use the route.
///
/// # Errors
/// The response that rejects the request, in the format of the route's API version.
pub(super) async fn authorize_request(
    services: &Services,
    route: &'static Route,
    request: &Request,
    params: &Params<'_>,
) -> std::result::Result<(Identity, Option<Authorization>), Box<Reply>> {
    let Some(area) = api_area(services, route) else {
        return Ok((Identity::Anonymous, None));
    };
    let check = || authenticate_and_authorize(services, area, route, request, params);
    match route.method {
        Verb::Get => check().await.map(|(who, _)| (who, None)),
        _ => services.access.authorize_write(area, check).await,
    }
}

/// Returns the client's identity, and whether it sent a password instead of a token.
async fn authenticate_and_authorize(
    services: &Services,
    area: ApiArea,
    route: &'static Route,
    request: &Request,
    params: &Params<'_>,
) -> std::result::Result<(Identity, bool), Box<Reply>> {
    let access = &services.access;
    let is_required = access.requires_auth(area);
    let is_observed =
        !is_required && area == ApiArea::Applications && access.is_recording_unauthorized_requests();
    let is_open = !is_required && !is_observed;
    if is_open && !services.configs.releases.resolver.is_enabled() {
        return Ok((Identity::Anonymous, false));
    }
    let basic = basic_auth_credentials(request);
    let credentials = request_credentials(services, request, params, basic.as_ref());
    let from = trusted_client_ip(request);
    let by_password = credentials.token.is_none();
    if is_open || (route.access == RouteAccess::Shown && services.ai.store.is_public) {
        // A client with valid credentials sees more than an anonymous one.
        let who = access.authenticate(&credentials, from).await;
        return Ok((who.unwrap_or_default(), by_password));
    }
    let attempt = async || match access.authenticate(&credentials, from).await {
        Ok(who) => {
            let checked = check_route_permissions(access, &who, route.access, params);
            let is_outside = area != ApiArea::Applications && access.is_console_login_denied(&who);
            let checked = if is_outside {
                Err(AccessDenied::OnlyForApplications)
            } else {
                checked
            };
            (who, checked)
        }
        Err(denied) => (Identity::Anonymous, Err(denied)),
    };
    let (mut who, mut checked) = attempt().await;
    if let Err(denied) = &checked
        && access.catch_up_before_denial(&credentials, denied.clone()).await
    {
        (who, checked) = attempt().await;
    }
    let Err(denied) = checked else {
        return Ok((who, by_password));
    };
    let (user, reason) = access.explain_rejection(&who, &credentials, denied.clone());
    let refusable = describe_unauthorized_request(route, request, &user);
    if is_observed {
        access.unauthorized_requests.record_served(&refusable, reason);
        return Ok((who, by_password));
    }
    if area == ApiArea::Applications {
        access.unauthorized_requests.record_rejected(&refusable, reason);
    }
    if route.has(Policy::LongPoll) && credentials.has_issued_token(access) {
        super::config::listener::record_poll_after_login(services, request, params);
    }
    // Report a missing administrator, because no user can log in before one exists. Applications get the usual Nacos
    // error messages instead.
    let denied = if denied == AccessDenied::NoUser && area != ApiArea::Applications {
        access.missing_administrator_error().unwrap_or(denied)
    } else {
        denied
    };
    Err(Box::new(denied_reply(route, request.uri.path(), &denied)))
}

/// User and password from HTTP Basic authentication, for tools that support nothing else.
fn basic_auth_credentials(request: &Request) -> Option<(String, String)> {
    let value = request.headers.get(AUTHORIZATION)?.to_str().ok()?;
    let (scheme, encoded) = value.split_once(' ')?;
    let bytes = scheme
        .eq_ignore_ascii_case("basic")
        .then(|| STANDARD.decode(encoded.trim()))?;
    let text = String::from_utf8(bytes.ok()?).ok()?;
    let (user, password) = text.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}

/// The credentials of a request. A token may be in a parameter or in a header; user and password can replace it
/// (nacos-protocol.md, "Authentication").
fn request_credentials<'a>(
    services: &Services,
    request: &'a Request,
    params: &'a Params<'_>,
    basic: Option<&'a (String, String)>,
) -> Credentials<'a> {
    let identity = services.access.identity_header();
    Credentials {
        token: find_token(services, request, params, basic.is_some()),
        login: match basic {
            Some((user, password)) => Credentials::user_and_password(Some(user), Some(password)),
            None => Credentials::user_and_password(
                params.get("username").or_else(|| request.header("username")),
                params.get("password").or_else(|| request.header("password")),
            ),
        },
        server_identity: identity.and_then(|name| request.header(name)),
    }
}

/// `is_basic` means that the `Authorization` header contains a user and password.
pub(super) fn find_token<'a>(
    services: &Services,
    request: &'a Request,
    params: &'a Params<'_>,
    is_basic: bool,
) -> Option<&'a str> {
    let bearer = || {
        let text = request.headers.get(AUTHORIZATION)?.to_str().ok()?;
        (!is_basic).then(|| text.strip_prefix("Bearer ").unwrap_or(text))
    };
    params
        .get("accessToken")
        .or_else(|| request.header("accessToken"))
        .or_else(bearer)
        .or_else(|| cookie::session_token(services, request))
        .filter(|token| !token.is_empty())
}

/// True if the request is from a command on this node's machine.
pub(super) fn has_local_token(services: &Services, request: &Request) -> bool {
    let is_local = |params: Params<'_>| {
        find_token(services, request, &params, false)
            .is_some_and(|token| services.access.is_local_token(token))
    };
    request.params().is_ok_and(is_local)
}

/// The token of a request, whether or not its route needs one.
pub(super) fn request_token<'a>(call: &'a Call<'_>) -> Option<&'a str> {
    find_token(call.services, call.request, &call.params, false)
}

/// The response to a client without permission. API v1 and v2 use the error page of Nacos 2; v3 uses
/// `{code,message,data}` as in Nacos 3.2. The error page stays exactly that of Nacos, so only its header names the missing
/// permission.
pub(super) fn denied_reply(route: &Route, path: &str, denied: &AccessDenied) -> Reply {
    let status = match denied {
        denied if denied.is_temporary() => StatusCode::SERVICE_UNAVAILABLE,
        AccessDenied::TooManyFailures => StatusCode::TOO_MANY_REQUESTS,
        _ => StatusCode::FORBIDDEN,
    };
    let mut reply = match route.dialect {
        Dialect::V3 => {
            let text = match denied {
                AccessDenied::NoUser => {
                    "Code: 401, Message: User not found! Please check user exist or password is right!."
                        .to_owned()
                }
                denied => format!("Code: 403, Message: {}.", api_code::denial_message(denied)),
            };
            let (code, message) = match denied {
                denied if denied.is_temporary() => (30_000, "server error"),
                _ => (10_001, "access denied"),
            };
            with_result_code(status, code, message, text)
        }
        Dialect::V1Config => reply::spring_error(status, JSON_UTF8, &denied.to_string(), path),
        _ => reply::spring_error(status, JSON, &denied.to_string(), path),
    };
    if status != StatusCode::FORBIDDEN {
        reply
            .headers_mut()
            .insert(RETRY_AFTER, HeaderValue::from_static("60"));
    }
    if let Some(permission) = api_code::missing_permission(denied) {
        reply::add_text_header(reply.headers_mut(), MISSING_PERMISSION_HEADER, &permission);
    }
    reply::with_reason(reply, denied.reason())
}

/// The query and the body of a request, which are kept until its handler has checked the permissions.
#[derive(Debug, Default)]
pub(super) struct RequestText {
    query: String,
    body: Bytes,
}

impl RequestText {
    pub(super) fn of(request: &Request) -> RequestText {
        RequestText {
            query: request.uri.query().unwrap_or_default().to_owned(),
            body: request.body.clone(),
        }
    }

    /// Hides the resource of a handler's denial, unless the client has named it or may read it.
    pub(super) fn redact(
        &self,
        denied: &AccessDenied,
        permissions: Option<&CallerPermissions>,
    ) -> AccessDenied {
        let AccessDenied::Missing(permission) = denied else {
            return denied.clone();
        };
        let is_known = |resource: &Resource<'_>, name: &str| {
            self.contains(name)
                || permissions.is_some_and(|it| it.check_permission(resource, Action::Read).is_ok())
        };
        permission.without_unknown_name(is_known).into()
    }

    fn contains(&self, name: &str) -> bool {
        let has_name = |text: &[u8]| {
            String::from_utf8_lossy(text).contains(name)
                || form::decode(text).is_ok_and(|text| text.contains(name))
        };
        has_name(self.query.as_bytes()) || has_name(&self.body)
    }
}

fn describe_unauthorized_request<'a>(
    route: &'static Route,
    request: &'a Request,
    user: &'a str,
) -> UnauthorizedRequest<'a> {
    UnauthorizedRequest {
        from: trusted_client_ip(request),
        client: request.header("user-agent").unwrap_or_default(),
        application: request.application_name(),
        user,
        operation: (route.method.as_str(), route.path),
    }
}

impl Call<'_> {
    /// Checks the permission for a resource in a route of class [`RouteAccess::Checked`].
    pub(super) fn check_permission(&self, resource: &Resource<'_>, action: Action) -> Result<()> {
        self.permissions().check_permission(resource, action)
    }

    /// The filter that limits a list to the resources that the client may see, in one namespace or in all.
    pub(super) fn visibility_filter(
        &self,
        kind: Kind,
        namespace: Option<&NamespaceId>,
    ) -> Result<VisibilityFilter> {
        self.permissions().visibility_filter(kind, namespace)
    }

    /// The client's permissions, for work that continues after the request.
    pub(super) fn permissions(&self) -> CallerPermissions {
        CallerPermissions::new(&self.services.access, self.caller())
    }

    /// Whether this is a write of an application, as opposed to one of the console or the command line, whose user sees
    /// a rejection. The command line uses the administration API, and sends no user agent.
    fn is_application_write(&self, area: ApiArea) -> bool {
        let is_application = match area {
            ApiArea::Applications => true,
            ApiArea::Administration => self.request.header("user-agent").is_some(),
            ApiArea::Access => false,
        };
        is_application && self.route.method.as_str() != "GET"
    }

    /// The caller's identity, as passed to the service layer.
    pub(super) fn caller(&self) -> Caller {
        let access = &self.services.access;
        let area = api_area(self.services, self.route).unwrap_or_default();
        // `authorize_request` has already recorded anonymous clients and the denials of its own checks, so only the
        // handler's checks remain to be recorded.
        let is_recorded = area == ApiArea::Applications
            && self.identity != Identity::Anonymous
            && is_checked_by_handler(self)
            && (access.is_recording_unauthorized_requests() || access.requires_auth(area));
        let is_application_write = access.unapproved_writes.is_recording() && self.is_application_write(area);
        Caller {
            sync_guard: None,
            account_source: None,
            identity: self.identity.clone(),
            address: Some(trusted_client_ip(self.request)),
            ip: self.request.client_ip(),
            area,
            request_info: is_recorded.then(|| Arc::new(self.request_info())),
            application_write: is_application_write.then(|| Arc::new(self.request_info())),
            release_options: ReleaseOptions {
                emergency: self.params.get("emergencyReason").unwrap_or_default().to_owned(),
                ..ReleaseOptions::default()
            },
            queue_time: self.queue_time,
            waiting_client: self.request.waiting_client.clone(),
            is_importing: false,
            authorization: self.authorization.clone(),
        }
    }

    /// Like `caller`, for a read whose response may omit parts. These denials are recorded for every program, also for
    /// one that uses the administration API or has no login.
    pub(super) fn caller_with_denial_log(&self) -> Caller {
        let mut caller = self.caller();
        if caller.area != ApiArea::Access && self.services.access.requires_auth(caller.area) {
            caller.request_info = Some(Arc::new(self.request_info()));
        }
        caller
    }

    fn request_info(&self) -> RequestInfo {
        RequestInfo {
            client: self.request.header("user-agent").unwrap_or_default().to_owned(),
            application: self.request.application_name().to_owned(),
            method: self.route.method.as_str(),
            request: self.route.path.to_owned(),
        }
    }
}

/// The client address for access checks: the connection's remote address, or the address reported by a trusted proxy.
/// Headers from other senders are ignored.
pub(super) fn trusted_client_ip(request: &Request) -> IpAddr {
    match request.proxying {
        ProxyInfo::Forwarded(address) => address.to_canonical(),
        ProxyInfo::Unchecked | ProxyInfo::Direct | ProxyInfo::Nat => request.peer.ip().to_canonical(),
    }
}
