//! Types for HTTP routes and for the request context passed to their handlers.

mod policy;

pub(super) use self::policy::{Api, Policy};

use std::sync::Arc;
use std::time::Duration;

use futures_util::TryFutureExt as _;
use serde::Serialize;

use super::dialect::Dialect;
use super::form::Params;
use super::handler_output::{HandlerOutput, ListResponseWriter};
use super::request::Request;
use engine::error::Result;
use rnacos_service::Services;
use rnacos_service::access::Identity;
use rnacos_service::base::caller::Authorization;
use rnacos_service::clients::expensive_reads::LIST_RESERVATION_BYTES;

/// An entry in the HTTP routing table.
#[derive(Clone, Copy, Debug)]
pub struct Route {
    /// HTTP method of the route.
    pub method: Verb,
    /// Path, without the prefix `/nacos`.
    pub path: &'static str,
    /// Permission that a client needs.
    pub access: RouteAccess,
    /// State that the node must have loaded (replicated state or service registry) before it can serve the route.
    pub(super) required_data: RequiredData,
    /// Format of responses and errors, and names of parameters.
    pub(super) dialect: Dialect,
    pub(super) handler: Handler,
    pub(super) api: Api,
    /// The bits of its [`Policy`] values.
    pub(super) policies: u32,
}

impl Route {
    /// Whether the route accepts every method.
    pub fn accepts_any_method(&self) -> bool {
        self.has(Policy::AnyMethod)
    }

    pub(super) fn has(&self, policy: Policy) -> bool {
        self.policies & policy.bit() != 0
    }

    /// True for the routes that load balancers and orchestrators check.
    pub(super) fn is_probe(&self) -> bool {
        self.has(Policy::Liveness) || self.has(Policy::Readiness) || self.has(Policy::Health)
    }

    /// True for API v3 routes that delete or copy the resources that the parameters name. These reject a parameter with
    /// two values, as Nacos 3.3 does, because the first value might name a resource that the client wants to keep.
    pub(super) fn rejects_ambiguous_params(&self) -> bool {
        let is_chosen = self.method == Verb::Delete || self.has(Policy::Copies);
        self.dialect == Dialect::V3 && is_chosen
    }
}

/// Data that a node must have before it can serve a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequiredData {
    /// The route needs the replicated state. A starting or lagging node waits until it has caught up, or
    /// responds with 503.
    Log,
    /// This node must first apply all entries that the leader has committed. Used for writes that compare their input
    /// with the stored data.
    Leader,
    /// The route needs the service registry. A starting node rejects reads. Operators can block these requests with the
    /// naming switches.
    Registry,
    /// The route needs no data.
    Nothing,
}

/// HTTP methods. HEAD is served like GET.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    /// The HTTP GET method.
    Get,
    /// The HTTP POST method.
    Post,
    /// The HTTP PUT method.
    Put,
    /// The HTTP DELETE method.
    Delete,
    /// The HTTP PATCH method.
    Patch,
}

impl Verb {
    pub(super) const COUNT: usize = 5;

    /// The name of the method in a request line.
    pub fn as_str(self) -> &'static str {
        match self {
            Verb::Get => "GET",
            Verb::Post => "POST",
            Verb::Put => "PUT",
            Verb::Delete => "DELETE",
            Verb::Patch => "PATCH",
        }
    }
}

/// Permission that a client needs. `http::guard` defines the details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RouteAccess {
    /// No permission is needed. Used for health, state and metrics.
    Open,
    /// Permission to read a config.
    ConfigRead,
    /// Permission to list configs. The list contains only those that the client may read.
    ConfigList,
    /// Permission to read a config or, if a query parameter requests a list, to list configs.
    ConfigReadOrList,
    /// Permission to write a config.
    ConfigWrite,
    /// Any authenticated user. The handler checks the permission for each resource.
    Checked,
    /// Any authenticated user, or anonymous access to public AI registry resources if the settings allow it. The
    /// handler checks the permission for each resource.
    Shown,
    /// Permission to read services and instances.
    NamingRead,
    /// Permission to list services. The list contains only those that the client may read.
    NamingList,
    /// Permission to register and deregister instances, send heartbeats, and change services, clusters and instances.
    NamingWrite,
    /// Permission to read namespaces.
    NamespaceRead,
    /// Permission to change namespaces.
    NamespaceWrite,
    /// Permission to read the state of the cluster.
    Operator,
    /// Permission to change the cluster or move its clients.
    OperatorWrite,
    /// Permission to read or change users, roles and permissions.
    Users,
    /// Permission to change the password of a user. All users may change their own.
    OwnPassword,
}

/// A request as passed to a handler. The `names` module adds methods that parse resource names, and `guard`
/// adds permission checks.
pub(super) struct Call<'a> {
    /// The service layer.
    pub(super) services: &'a Arc<Services>,
    /// The route of the request.
    pub(super) route: &'static Route,
    /// Method, path, headers and body.
    pub(super) request: &'a Request,
    /// The parameters of query and form body, parsed once.
    pub(super) params: Params<'a>,
    /// The identity of the client. [`Identity::Anonymous`] if the route requires no authentication.
    pub(super) identity: Identity,
    /// How long the request waited for admission.
    pub(super) queue_time: Duration,
    /// The access control data that authorized the request, passed to the service layer as
    /// [`rnacos_service::Caller::authorization`].
    pub(super) authorization: Option<Authorization>,
}

impl Call<'_> {
    /// Responds with a value, in the format of the route.
    pub(super) fn reply(&self, value: impl Serialize) -> Result<HandlerOutput> {
        Ok(HandlerOutput::Ready(self.route.dialect.reply(value)))
    }

    /// Like [`Call::reply`], for a value that must be awaited.
    pub(super) fn reply_async<Value: Serialize>(
        &self,
        value: impl Future<Output = Result<Value>> + Send + 'static,
    ) -> Result<HandlerOutput> {
        let dialect = self.route.dialect;
        Ok(HandlerOutput::deferred(
            async move { Ok(dialect.reply(value.await?)) },
        ))
    }

    /// Like [`Call::reply`], for a value from tables or many configs, which are read on a blocking thread.
    pub(super) fn reply_blocking<Value: Serialize>(
        &self,
        read: impl FnOnce(&Services) -> Result<Value> + Send + 'static,
    ) -> Result<HandlerOutput> {
        let dialect = self.route.dialect;
        let read = move |services: &Services| Ok(dialect.reply(read(services)?));
        Ok(HandlerOutput::blocking(self.services, read))
    }

    /// Like [`Call::reply_blocking`], for a list of any length. `write` writes the list, and a long one is streamed.
    pub(super) fn reply_with_list(
        &self,
        write: impl FnOnce(&Services, &mut ListResponseWriter) -> Result<()> + Send + 'static,
    ) -> Result<HandlerOutput> {
        self.run_with_read_permit(
            LIST_RESERVATION_BYTES,
            HandlerOutput::streamed_list(self.services, self.route.dialect, write),
        )
    }

    /// The response to a successful write, in the format of the route.
    pub(super) fn reply_success(&self, value: impl Serialize) -> Result<HandlerOutput> {
        Ok(HandlerOutput::Ready(self.route.dialect.success_reply(value)))
    }

    /// Waits for a write to complete and then responds like [`Call::reply_success`].
    pub(super) fn await_and_reply_success(
        &self,
        change: impl Future<Output = Result<()>> + Send + 'static,
        value: impl Serialize + Send + 'static,
    ) -> Result<HandlerOutput> {
        let dialect = self.route.dialect;
        // An `async` block would store `change` twice, which doubles the size of the future.
        Ok(HandlerOutput::deferred(
            change.map_ok(move |()| dialect.success_reply(value)),
        ))
    }

    /// Like [`Call::await_and_reply_success`], for a change that returns warnings. They are sent in a header.
    pub(super) fn await_and_reply_with_warnings(
        &self,
        change: impl Future<Output = Result<Vec<String>>> + Send + 'static,
        value: impl Serialize + Send + 'static,
    ) -> Result<HandlerOutput> {
        let dialect = self.route.dialect;
        let to_reply =
            move |warnings: Vec<String>| crate::reply::with_warnings(dialect.success_reply(value), &warnings);
        Ok(HandlerOutput::deferred(change.map_ok(to_reply)))
    }

    /// True for a web console route. Some console routes return an empty response where the admin API returns
    /// an error.
    pub(super) fn is_for_console(&self) -> bool {
        self.route.api == Api::Console
    }
}

/// A handler parses the parameters, calls the service layer and renders the response.
pub(super) type Handler = fn(Call<'_>) -> Result<HandlerOutput>;

/// Defines routes that Nacos also has, one per line: method, path, [`Api`], permission, [`RequiredData`], dialect,
/// handler, and any [`Policy`]. `extension_routes!` defines the others.
macro_rules! route_table {
    ($($verb:ident $path:literal $api:ident $access:ident $needs:ident $dialect:ident $handler:path $([$($policy:ident),+])?;)*) => {
        &[$($crate::routes::Route {
            method: $crate::routes::Verb::$verb,
            path: $path,
            access: $crate::routes::RouteAccess::$access,
            required_data: $crate::routes::RequiredData::$needs,
            dialect: $crate::dialect::Dialect::$dialect,
            handler: $handler,
            api: $crate::routes::Api::$api,
            policies: 0 $($(| $crate::routes::Policy::$policy.bit())+)?,
        },)*]
    };
}
pub(super) use route_table;
