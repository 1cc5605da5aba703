//! Finds the handler for the type name of a request, and converts its result into a response.

use std::any::Any;
use std::collections::HashMap;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use proto::json_weight;
use proto::nacos::remote::ErrorResponse;
use proto::nacos::{self, Message, Payload, Response, Text, code};
use storage::RandomSeedHashBuilder;

use super::admission;
use super::connection::{Client, Connections};
use super::frame::Frame;
use super::gateway::Gateway;
use super::push_permissions::ClientPermissions;
use domain::access::{Kind, VisibilityFilter};
use domain::model::NamespaceId;
use engine::capacity::MemoryReservation;
use engine::clock;
use engine::cluster::BoxFuture;
use engine::error::Error;
use engine::shared_json::SharedJson;
use engine::shutdown::Shutdown;
use engine::waiting_client::WaitingClient;
use rnacos_service::access::{ApiArea, Identity};
use rnacos_service::api_code;
use rnacos_service::base::caller::{Authorization, RequestInfo};
use rnacos_service::clients::Clients;
use rnacos_service::clients::admission::{ConnectionSlot, RESPONSE_BYTES_PER_COST_UNIT};
use rnacos_service::clients::request_stats::CountedRequest;
use rnacos_service::{Caller, Services};

/// A request type and its handler. Entries are defined with the `handler_table!` macro.
#[derive(Debug)]
pub struct HandlerEntry {
    /// Name of the request type in the metadata of a payload.
    pub name: &'static str,
    pub(super) run: fn(Call) -> BoxFuture<'static, EncodedResponse>,
}

/// A request of a registered client.
#[derive(Debug)]
pub struct Call {
    /// The client that sent the request.
    pub client: Arc<Client>,
    /// The request as received: headers, and the JSON from which the parsed request borrows.
    pub payload: Payload,
    pub(super) gateway: Arc<Gateway>,
    /// Whether the response may be compressed.
    pub(super) accepts_gzip: bool,
    /// Set for writes, except when this node retries a registration itself.
    pub(super) waiting_client: Option<WaitingClient>,
    /// The user determined by the access check.
    pub(super) identity: OnceLock<Identity>,
    /// The access control data that authorized the request, passed to the service layer as [`Caller::authorization`].
    pub(super) authorization: OnceLock<Authorization>,
    /// How long the request waited for admission, or why it must not be executed.
    pub(super) admitted: Result<Duration, Failure>,
}

impl Call {
    /// The service layer.
    pub fn services(&self) -> &Arc<Services> {
        self.gateway.services()
    }

    /// All registered clients.
    pub fn connections(&self) -> &Arc<Connections> {
        &self.gateway.connections
    }

    /// Shutdown signal for tasks that serve clients.
    pub fn shutdown_signal(&self) -> &Shutdown {
        &self.gateway.stopping
    }

    /// The caller, in the form used by the service layer.
    pub fn caller(&self) -> Caller {
        let access = self.gateway.access_control();
        let is_application_write = access.is_some_and(|access| access.unapproved_writes.is_recording())
            && super::admission::is_write(self.payload.type_name());
        Caller {
            application_write: is_application_write.then(|| self.request_info()),
            identity: self.identity.get().cloned().unwrap_or_default(),
            address: Some(super::guard::remote_ip(self)),
            ip: self.client.setup.client_ip.to_string(),
            queue_time: *self.admitted.as_ref().unwrap_or(&Duration::ZERO),
            waiting_client: self.waiting_client.clone(),
            authorization: self.authorization.get().cloned(),
            ..Caller::default()
        }
    }

    /// Fails if the request was shed due to load. Must be called before any work is done for the request.
    pub(super) fn check_admitted(&self) -> Result<(), Failure> {
        self.admitted.as_ref().map(drop).map_err(Clone::clone)
    }

    /// Like `caller`, but the service layer records denied permission checks. Used when only the service layer knows
    /// which resources a request accesses.
    pub fn caller_with_denial_log(&self) -> Caller {
        let mut caller = self.caller();
        // The access check has already logged anonymous clients as unauthorized.
        let is_recorded = caller.identity != Identity::Anonymous
            && self.gateway.access_control().is_some_and(|access| {
                access.is_recording_unauthorized_requests() || access.requires_auth(caller.area)
            });
        caller.request_info = is_recorded.then(|| self.request_info());
        caller
    }

    fn request_info(&self) -> Arc<RequestInfo> {
        Arc::new(RequestInfo {
            client: self.client.setup.version.to_string(),
            application: self.client.setup.app_name.to_string(),
            method: "gRPC",
            request: self.payload.type_name().to_owned(),
        })
    }

    /// The filter that hides resources of the given kind that the caller may not read in a namespace.
    pub(super) fn visibility_filter(
        &self,
        kind: Kind,
        namespace: &NamespaceId,
    ) -> Result<VisibilityFilter, Failure> {
        let access = self
            .gateway
            .access_control()
            .filter(|access| access.requires_auth(ApiArea::Applications));
        let Some(access) = access else {
            return Ok(VisibilityFilter::allow_all());
        };
        let nobody = Identity::Anonymous;
        let who = self.identity.get().unwrap_or(&nobody);
        let visible = access.visibility_filter(who, kind, Some(namespace.as_str()));
        visible.map_err(super::guard::access_denied_failure)
    }

    /// The permissions that determine which pushes the client may receive on its connection.
    pub(super) fn client_permissions(&self) -> ClientPermissions<'_> {
        ClientPermissions::for_client(self.gateway.access_control(), &self.client)
    }

    /// Compresses JSON for [`Call::response_with_field`] if the client accepts gzip.
    pub(super) async fn compress(&self, json: &SharedJson) {
        if self.accepts_gzip && json.needs_compression() {
            // Boxed to keep the future small, because few responses are compressed.
            Box::pin(json.compress()).await;
        }
    }

    /// A successful response with one additional field, whose JSON is already encoded.
    pub(super) fn response_with_field(
        &self,
        response: &impl Message,
        name: &str,
        json: &SharedJson,
    ) -> EncodedResponse {
        EncodedResponse::from_frame(Frame::with_json_field(response, name, json, self.accepts_gzip))
    }

    /// Stores the user determined by the access check.
    pub(super) fn set_identity(&self, who: Identity, authorization: Option<Authorization>) {
        // Each request is checked only once, so the identity is never overwritten.
        let _first = self.identity.set(who);
        let _first = authorization.map(|authorization| self.authorization.set(authorization));
    }

    /// Returns whether this node has applied all writes that were acknowledged before it started. Until then, handlers
    /// must respond with [`Failure::starting`] instead of "not found", which may be wrong and makes clients delete
    /// their local copies. A node that finds no leader starts serving after a timeout, even though this is still false.
    pub fn is_node_caught_up(&self) -> bool {
        self.gateway.readiness.is_up_to_date()
    }
}

/// A failed request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// Sent in the response type of the request, with `resultCode` 500. The client treats it as a regular response.
    Response {
        /// Sent as `errorCode`.
        code: i32,
        /// Error message for the client.
        message: String,
    },
    /// For config requests, sent as an `ErrorResponse` with the code in `resultCode`. Clients throw an exception,
    /// retry, and then switch to another node. Other requests are treated as with [`Failure::Response`], unless the
    /// client is not registered: a naming client that switches nodes removes and re-registers its instances, which
    /// would not solve the problem.
    Exception {
        /// Sent as both `resultCode` and `errorCode`.
        code: i32,
        /// Error message for the client.
        message: String,
    },
}

impl Failure {
    /// An invalid parameter.
    pub fn invalid_parameter(message: impl Into<String>) -> Failure {
        Failure::Response {
            code: code::BAD_PARAMETER,
            message: message.into(),
        }
    }

    /// The error for a client that is not (or no longer) registered. The client then opens a new connection.
    pub fn unregistered() -> Failure {
        Failure::Exception {
            code: code::UNREGISTERED,
            message: "Connection is unregistered.".to_owned(),
        }
    }

    /// This node has not loaded its data yet. The client switches to another node or retries.
    pub fn starting() -> Failure {
        Failure::Exception {
            code: code::STARTING,
            message: SERVER_STARTING_MESSAGE.to_owned(),
        }
    }

    /// Whether the same request may succeed later.
    pub(super) fn is_temporary(&self) -> bool {
        let (Failure::Response { code, .. } | Failure::Exception { code, .. }) = self;
        [code::STARTING, code::OVER_THRESHOLD].contains(code)
    }

    /// Converts the failure into a response of type `R`.
    ///
    /// # Errors
    /// The `ErrorResponse` to be sent instead.
    pub(super) fn into_response<'a, R: Response<'a>>(self) -> Result<R, ErrorResponse<'a>> {
        match self {
            Failure::Exception { code, message }
                if code == code::UNREGISTERED || is_config_request(R::TYPE) =>
            {
                Err(ErrorResponse::with_code(code, message))
            }
            Failure::Response { code, message } | Failure::Exception { code, message } => {
                Ok(R::failure(code, message))
            }
        }
    }

    /// Encodes the failure as the response to a request whose response type is `R`.
    fn render<'a, R: Response<'a>>(self, request_id: Option<Text<'a>>) -> Bytes {
        match self.into_response::<R>() {
            Ok(response) => nacos::frame(&response.with_request_id(request_id)),
            Err(error) => nacos::frame(&error.with_request_id(request_id)),
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let reply = api_code::to_grpc_error(&error);
        let code = reply.code;
        let message = reply.message;
        if reply.throws {
            Failure::Exception { code, message }
        } else {
            Failure::Response { code, message }
        }
    }
}

/// An encoded response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncodedResponse {
    /// The complete gRPC message.
    pub(super) frame: Frame,
    /// Whether the request succeeded, for the metrics.
    pub(super) succeeded: bool,
    /// Whether the request was rejected but may succeed later.
    pub(super) is_temporary: bool,
}

impl EncodedResponse {
    /// Encodes a result as a response of type `R`, or as an `ErrorResponse`.
    pub fn from_result<'a, R: Response<'a>>(
        result: Result<R, Failure>,
        request_id: Option<Text<'a>>,
    ) -> EncodedResponse {
        match result {
            Ok(response) => {
                EncodedResponse::from_frame(nacos::frame(&response.with_request_id(request_id)).into())
            }
            Err(failure) => {
                let is_temporary = failure.is_temporary();
                EncodedResponse::from_failure_frame(failure.render::<R>(request_id), is_temporary)
            }
        }
    }

    /// A successful response that is already encoded.
    pub(super) fn from_frame(frame: Frame) -> EncodedResponse {
        EncodedResponse {
            frame,
            succeeded: true,
            is_temporary: false,
        }
    }

    /// The response of a node that has not loaded its data yet.
    pub(super) fn starting() -> EncodedResponse {
        EncodedResponse::error(code::STARTING, SERVER_STARTING_MESSAGE)
    }

    /// A failure that is already encoded.
    pub(super) fn from_failure_frame(frame: Bytes, is_temporary: bool) -> EncodedResponse {
        EncodedResponse {
            is_temporary,
            frame: frame.into(),
            succeeded: false,
        }
    }

    /// An `ErrorResponse`, for any type of request.
    pub(super) fn error(code: i32, message: &str) -> EncodedResponse {
        EncodedResponse {
            frame: nacos::frame(&ErrorResponse::with_code(code, message)).into(),
            succeeded: false,
            is_temporary: false,
        }
    }
}

/// All request types that have a handler.
#[derive(Debug)]
pub(super) struct HandlerTable {
    entries: Vec<&'static HandlerEntry>,
    by_name: HashMap<&'static str, usize, RandomSeedHashBuilder>,
}

impl HandlerTable {
    pub(super) fn new(entries: impl Iterator<Item = &'static HandlerEntry>) -> HandlerTable {
        let entries: Vec<_> = entries.collect();
        let by_name: HashMap<_, _, _> = entries
            .iter()
            .enumerate()
            .map(|(at, row)| (row.name, at))
            .collect();
        assert!(
            by_name.len() == entries.len(),
            "each request type has exactly one handler"
        );
        HandlerTable { entries, by_name }
    }

    /// Finds a handler entry by request type name, and returns it with its index.
    pub(super) fn find(&self, name: &str) -> Option<(usize, &'static HandlerEntry)> {
        let at = *self.by_name.get(name)?;
        Some((at, self.entries.get(at)?))
    }
}

/// Counts a request and runs its handler once it is admitted. `is_full` means that the node has no capacity for
/// additional requests.
pub(super) async fn dispatch_request(
    row: &'static HandlerEntry,
    call: Call,
    slot: &ConnectionSlot,
    clients: &Clients,
    is_full: bool,
) -> EncodedResponse {
    let counted = CountedRequest {
        from: call.client.remote.ip().to_canonical(),
        client: &call.client.setup.version,
        application: &call.client.setup.app_name,
        operation: ("gRPC", row.name),
        is_write: admission::is_write(row.name),
    };
    let tally = clients.request_stats.record_request(&counted, clock::now());
    let client = admission::admission_client_key(&call);
    let response = if is_full || clients.admission.is_throttling_active() || slot.has_queued_requests() {
        // Boxed to keep the future small, because few requests go through admission control.
        Box::pin(admission::admit_and_run(
            row,
            call,
            &clients.admission,
            slot,
            tally,
            is_full,
        ))
        .await
    } else {
        run_handler_catching_panic(row, call).await
    };
    clients
        .admission
        .charge_request_cost(client, tally, response.frame.len() / RESPONSE_BYTES_PER_COST_UNIT);
    response
}

/// Runs a handler. If it panics, the client receives an error response.
pub(super) async fn run_handler_catching_panic(row: &'static HandlerEntry, call: Call) -> EncodedResponse {
    let _parsed = match reserve_parsed_values(&call) {
        Ok(reservation) => reservation,
        Err(rejection) => return rejection,
    };
    let metrics = call.gateway.metrics.clone();
    let caught = match catch_unwind(AssertUnwindSafe(|| (row.run)(call))) {
        Ok(work) => CatchPanic(work).await,
        Err(panic) => Err(panic),
    };
    caught.unwrap_or_else(|_panic| {
        // The panic hook has already logged the message.
        metrics.panics.fetch_add(1, Relaxed);
        EncodedResponse::error(
            code::FAILED,
            "internal server error; the outcome of the request is unknown",
        )
    })
}

/// Reserves the memory that a large request needs when it is parsed. The limits of each list and map do not bound it,
/// because these can be nested.
fn reserve_parsed_values(call: &Call) -> Result<Option<MemoryReservation>, EncodedResponse> {
    let json = call.payload.json();
    if json.len() <= json_weight::LIGHT_BYTES_MAX {
        return Ok(None);
    }
    let weight = json_weight::weigh(json);
    json_weight::check(weight).map_err(|error| malformed_body_response(call, &error))?;

    let budget = &call.gateway.budgets.parsed_values;
    match budget.try_reserve_or_all(weight * json_weight::PARSED_BYTES_PER_WEIGHT) {
        Some(reservation) => Ok(Some(reservation)),
        None => Err(EncodedResponse {
            is_temporary: true,
            ..EncodedResponse::error(code::OVER_THRESHOLD, admission::TOO_MANY_REQUESTS_MESSAGE)
        }),
    }
}

/// Converts panics of a future into errors.
struct CatchPanic(BoxFuture<'static, EncodedResponse>);

impl Future for CatchPanic {
    type Output = Result<EncodedResponse, Box<dyn Any + Send>>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        match catch_unwind(AssertUnwindSafe(|| self.0.as_mut().poll(cx))) {
            Ok(Poll::Pending) => Poll::Pending,
            Ok(Poll::Ready(response)) => Poll::Ready(Ok(response)),
            Err(panic) => Poll::Ready(Err(panic)),
        }
    }
}

/// Defines handler table entries: `Request => Response: handler`, where the handler is `async fn(&Call,
/// Request<'_>) -> Result<Response<'_>, Failure>`.
///
/// The generated code parses the JSON (responding with 502 if it is malformed), echoes the request ID, and converts a
/// failure into a response. The type name of the request is also the label of its metrics.
macro_rules! handler_table {
    ($($request:ident => $response:ident: $handler:path;)*) => {
        &[$($crate::dispatch::HandlerEntry {
            name: stringify!($request),
            run: |call| Box::pin(async move {
                use $crate::dispatch::{EncodedResponse, malformed_body_response};
                let request: $request<'_> = match call.payload.read() {
                    Ok(request) => request,
                    Err(error) => return malformed_body_response(&call, &error),
                };
                let id = request.request_id.clone();
                let result: Result<$response<'_>, _> = match $crate::guard::authorize_request(&call, &request).await {
                    Ok(()) => $handler(&call, request).await,
                    Err(refused) => Err(refused),
                };
                EncodedResponse::from_result(result, id)
            }),
        },)*]
    };
}

pub(super) use handler_table;

/// The error response for a body that cannot be parsed as the declared request type.
pub(super) fn malformed_body_response(call: &Call, error: &impl std::fmt::Display) -> EncodedResponse {
    let kind = call.payload.type_name();
    call.gateway
        .record_malformed_request(call.client.remote, &format_args!("{kind}: {error}"));
    EncodedResponse::error(code::BAD_REQUEST, &format!("failed to parse {kind}: {error}"))
}

/// Error message of a node that has not loaded its data yet.
pub(super) const SERVER_STARTING_MESSAGE: &str = "Server is starting,please try later.";

/// Returns whether the request needs data from the Raft log. Such requests are only served after this node has caught
/// up.
pub(super) fn is_config_request(name: &str) -> bool {
    name.starts_with("Config")
}

/// Whether this request type is only sent between nodes of the Java server.
pub(super) fn is_inter_node_request(name: &str) -> bool {
    matches!(
        name,
        "DistroDataRequest"
            | "MemberReportRequest"
            | "ConfigChangeClusterSyncRequest"
            | "ServerLoaderInfoRequest"
            | "ServerReloadRequest"
    )
}

/// The names of the request types that this server handles on a registered connection.
pub fn request_types() -> impl Iterator<Item = &'static str> {
    super::handlers::handler_entries().map(|entry| entry.name)
}
