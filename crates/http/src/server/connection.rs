//! Handles a connection: runs hyper and processes each request.

use std::convert::Infallible;
use std::future::{Future, poll_fn};
use std::net::{IpAddr, SocketAddr};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::{Pin, pin};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use http::header::{ALLOW, CONNECTION, HeaderValue};
use http::{HeaderMap, StatusCode};
use hyper::body::{Body as _, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::time::{Instant, sleep};

use super::Port;
use super::body::{BodyReadProgress, BodyRejection, body_rejection, declared_length, read_body};
use super::limits::{HEADER_BYTES_MAX, HEADERS_MAX, READ_BUFFER_BYTES_MAX};
use super::request_origin::ProxyInfo;
use super::watched_socket::{ClientStream, WatchedSocket};
use super::wire::{HttpConnectionState, HttpSocketAdapter, LongQuery};
use super::{admission, upload};
use crate::dialect::{Dialect, error_reply};
use crate::expensive_reads;
use crate::form::Params;
use crate::guard::{self, CallerPermissions};
use crate::handler_output::HandlerOutput;
use crate::naming::admission::naming_rejection;
use crate::read_consistency;
use crate::reply::{self, JSON, Reply, TEXT_PLAIN_UTF8, with_result_code};
use crate::request::Request;
use crate::router::{self, RouteMatch};
use crate::routes::{Call, Policy, RequiredData, Route};
use engine::clock;
use engine::error::{Error, Result};
use engine::listener::coalesce_wakeups;
use engine::local_node;
use engine::shutdown::{DISCONNECT_GRACE_PERIOD, Shutdown};
use engine::waiting_client::{ResponseChannel, WaitingClient};
use rnacos_service::Services;
use rnacos_service::access::Identity;
use rnacos_service::api_code::truncate_input;
use rnacos_service::base::caller::Authorization;
use rnacos_service::clients::admission::{Client, ConnectionSlot};
use rnacos_service::clients::request_stats::{ClientCounterKey, CountedRequest};

/// Serves a connection until it ends. After `shutdown`, it ends once a complete request is answered.
pub(crate) async fn serve<S: ClientStream>(
    socket: S,
    accepted: Instant,
    peer: SocketAddr,
    port: Port,
    slot: &ConnectionSlot,
    services: Arc<Services>,
    shutdown: Shutdown,
) {
    let exchange = Arc::new(HttpConnectionState::new(clock::now()));
    let socket = WatchedSocket::new(socket, accepted);
    let channel = socket.response_channel();
    let io = TokioIo::new(HttpSocketAdapter::new(socket, Arc::clone(&exchange)));
    let service = service_fn(|request: http::Request<Incoming>| {
        // IMPORTANT: decide this here. hyper may read the end of the connection before it first polls the future.
        let found = find_route(&services, port, &request);
        if outlives_its_client(found) {
            exchange.defer_close();
        }
        handle_one_request(&services, &exchange, &channel, slot, peer, found, request)
            .map(Ok::<_, Infallible>)
    });
    let mut hyper = http1::Builder::new();
    // NOTE: `pipeline_flush` must stay off. With it, hyper (1.12, io.rs) delays writing while there are unread bytes in
    // its buffer. After a head that cannot be parsed there are always some, so its 400, 414 or 431 would never be sent.
    hyper
        .max_headers(HEADERS_MAX)
        .max_buf_size(READ_BUFFER_BYTES_MAX)
        .header_read_timeout(None);
    let mut connection = pin!(hyper.serve_connection(io, service));
    // Connection errors are caused by the client or the network. Request errors have already been sent and counted.
    tokio::select! {
        biased;
        ended = coalesce_wakeups(connection.as_mut()) => {
            if let Err(error) = ended {
                tracing::debug!(%peer, %error, "connection");
            }
            return;
        }
        () = shutdown.wait_for_signal() => {}
    }
    connection.as_mut().graceful_shutdown();
    drain(connection, &exchange).await;
}

/// Runs a closing connection. It waits for a handler without a limit, but for the client only for the grace period.
async fn drain(mut connection: Pin<&mut impl Future>, exchange: &HttpConnectionState) {
    let mut grace_period = None;
    poll_fn(|cx| {
        if connection.as_mut().poll(cx).is_ready() {
            return Poll::Ready(());
        }
        if exchange.is_handling() {
            grace_period = None;
            return Poll::Pending;
        }
        let timer = grace_period.get_or_insert_with(|| Box::pin(sleep(DISCONNECT_GRACE_PERIOD)));
        timer.as_mut().poll(cx)
    })
    .await;
}

fn find_route(services: &Services, port: Port, request: &http::Request<Incoming>) -> RouteMatch {
    let local_path = router::local_path(
        services.node.trusted.context_path.as_deref(),
        request.uri().path(),
    );
    match router::find(request.method(), local_path) {
        RouteMatch::Route(_, route, _) | RouteMatch::MethodNotAllowed(route) if !port.serves_route(route) => {
            RouteMatch::NotFound
        }
        found => found,
    }
}

/// Whether the handler runs even if the client has closed the connection. A provider that exits may not wait for the
/// response to its deregistration. The replicated writes of these routes are checked like all others.
fn outlives_its_client(found: RouteMatch) -> bool {
    let RouteMatch::Route(_, route, _) = found else {
        return false;
    };
    let changes_registry = route.required_data == RequiredData::Registry && admission::is_write(route);
    changes_registry || route.has(Policy::Lifecycle)
}

/// Reads, handles and counts one request.
async fn handle_one_request(
    services: &Arc<Services>,
    exchange: &HttpConnectionState,
    channel: &Arc<dyn ResponseChannel>,
    slot: &ConnectionSlot,
    peer: SocketAddr,
    found: RouteMatch,
    request: http::Request<Incoming>,
) -> Reply {
    let started = clock::now();
    exchange.begin_request();
    let counts = &services.operation.metrics.http;
    let in_flight = InFlightGuard::new(services);
    let (head, body) = request.into_parts();
    let local_path = router::local_path(services.node.trusted.context_path.as_deref(), head.uri.path());
    let local_path_len = local_path.len();
    let logged =
        tracing::enabled!(tracing::Level::DEBUG).then(|| (head.method.clone(), head.uri.path().to_owned()));
    let long_query = exchange.take_long_query();
    let mut read = BodyReadProgress {
        content_length: Some(0),
        is_complete: body.is_end_stream(),
    };
    let mut reply = match check_source(services, &head).and_then(|()| check_head_limits(&head, long_query)) {
        Err(rejection) => rejection.into_reply(found),
        Ok(long_query) => match read_form(services, found, body, &head.headers, &mut read).await {
            Err(rejection) => rejection.into_reply(found),
            Ok((body, received)) => {
                let (upload, multipart) = match received {
                    Some(received) => (Some(received.file), OnceLock::from(received.form)),
                    None => (None, OnceLock::new()),
                };
                let request = Request {
                    local_path_len,
                    proxying: ProxyInfo::from_headers(
                        &head.headers,
                        peer.ip(),
                        &services.node.trusted.proxies,
                    ),
                    method: head.method,
                    uri: head.uri,
                    headers: head.headers,
                    body,
                    upload,
                    multipart,
                    long_query,
                    peer,
                    waiting_client: Some(WaitingClient {
                        arrived: started,
                        channel: Arc::clone(channel),
                    }),
                };
                exchange.begin_handling();
                admit_and_handle(services, slot, found, request).await
            }
        },
    };
    if !read.is_complete {
        reply
            .headers_mut()
            .insert(CONNECTION, HeaderValue::from_static("close"));
    }
    let ended = clock::now();
    drop(in_flight);
    log_request(&logged, peer, &reply, ended.saturating_duration_since(started));
    let position = if let RouteMatch::Route(position, ..) = found {
        Some(position)
    } else {
        None
    };
    counts.record_request(
        position,
        reply.status().as_u16(),
        ended.saturating_duration_since(started),
    );
    exchange.end_request(read.content_length.filter(|_| read.is_complete), ended);
    reply
}

/// Logs each request at level debug, without the query, which may contain config contents or secrets.
fn log_request(request: &Option<(http::Method, String)>, peer: SocketAddr, reply: &Reply, took: Duration) {
    if let Some((method, path)) = request {
        tracing::debug!(
            %peer, %method, path, status = reply.status().as_u16(), us = took.as_micros(), "http.request"
        );
    }
}

/// Counts a request while it is served. If the client closes its connection, the request's future is dropped, and this
/// guard with it.
struct InFlightGuard<'a>(&'a Services);

impl InFlightGuard<'_> {
    fn new(services: &Services) -> InFlightGuard<'_> {
        services.operation.metrics.http.in_flight.fetch_add(1, Relaxed);
        InFlightGuard(services)
    }
}

impl Drop for InFlightGuard<'_> {
    fn drop(&mut self) {
        self.0.operation.metrics.http.in_flight.fetch_sub(1, Relaxed);
    }
}

/// Rejects a request that has come to a local node from elsewhere.
fn check_source(services: &Services, head: &http::request::Parts) -> std::result::Result<(), BodyRejection> {
    if services.node.is_local && local_node::is_from_elsewhere(&head.uri, &head.headers) {
        return Err(body_rejection(
            StatusCode::FORBIDDEN,
            local_node::REJECTION_MESSAGE,
        ));
    }
    Ok(())
}

/// Checks the limits for the request line and headers.
fn check_head_limits(
    head: &http::request::Parts,
    long_query: Option<LongQuery>,
) -> std::result::Result<Option<Bytes>, BodyRejection> {
    let header_bytes: usize = head
        .headers
        .iter()
        .map(|(name, value)| name.as_str().len() + value.len() + 4)
        .sum();
    if header_bytes > HEADER_BYTES_MAX {
        let status = StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE;
        return Err(body_rejection(
            status,
            "the request headers are larger than 16 KiB",
        ));
    }
    match long_query {
        None => Ok(None),
        Some(LongQuery::Query(query)) => Ok(Some(query)),
        Some(LongQuery::TooLong) => Err(body_rejection(
            StatusCode::URI_TOO_LONG,
            "the request line is longer than 1 MiB: send the content as a form body",
        )),
        Some(LongQuery::TooMany) => Err(body_rejection(
            StatusCode::SERVICE_UNAVAILABLE,
            "too many concurrent requests with a very long request line: the request was not processed, try again",
        )),
    }
}

/// Reads a request body. A large uploaded file in it is written to disk.
async fn read_form(
    services: &Services,
    found: RouteMatch,
    body: Incoming,
    headers: &HeaderMap,
    read: &mut BodyReadProgress,
) -> std::result::Result<(Bytes, Option<upload::ReceivedUpload>), BodyRejection> {
    let route = if let RouteMatch::Route(_, route, _) = found {
        Some(route)
    } else {
        None
    };
    if body.is_end_stream() || !upload::is_file_upload(route, headers) {
        let budget = &services.node.request_budgets.http_bodies;
        return Ok((read_body(body, headers, budget, read).await?, None));
    }
    read.content_length = declared_length(headers).map(|length| length as u64);
    let received = Box::pin(upload::receive_upload(services, body, headers)).await?;
    read.is_complete = received.form.is_ok();
    Ok((Bytes::new(), Some(received)))
}

/// The response to a request whose handler has failed. `permissions` is set if the handler has checked permissions.
fn handler_error_reply(
    route: &Route,
    path: &str,
    permissions: Option<&CallerPermissions>,
    request: &guard::RequestText,
    error: &Error,
) -> Reply {
    let Error::Denied(denied) = error else {
        return error_reply(route.dialect, error);
    };
    if let Some(permissions) = permissions {
        permissions.record_rejected(denied.clone());
    }
    guard::denied_reply(route, path, &request.redact(denied, permissions))
}

/// Calls the handler of a route, unless it is a naming request that an operator has blocked, or a naming read while the
/// service registry is loading.
fn call_handler(call: Call<'_>) -> Result<HandlerOutput> {
    let route = call.route;
    if route.required_data == RequiredData::Registry
        && let Some((status, text)) = naming_rejection(call.services, call.request, route)
    {
        return Ok(HandlerOutput::Ready(route.dialect.rejection_reply(status, &text)));
    }
    (route.handler)(call)
}

/// Admits a request, calls its handler and renders the result.
async fn admit_and_handle(
    services: &Arc<Services>,
    slot: &ConnectionSlot,
    found: RouteMatch,
    request: Request,
) -> Reply {
    let (route, head_only) = match found {
        RouteMatch::Route(_, route, head_only) => (route, head_only),
        RouteMatch::MethodNotAllowed(route) => return wrong_method_reply(route, &request),
        RouteMatch::NotFound => return not_found_reply(&request),
    };
    let tally = count_client_request(services, route, &request);
    let client = admission::admission_client_key(&request);
    let params = parse_params(route, &request);
    let required_state =
        read_consistency::wait_for_required_state(services, route, &request, params.as_ref().ok());
    if let Err(not_yet) = required_state.await {
        return error_reply(route.dialect, &not_yet);
    }
    if let Err(blocked) = services.cluster.readiness.check_not_blocked()
        && !read_consistency::is_for_operators(route, request.header("user-agent"))
    {
        return error_reply(route.dialect, &blocked);
    }
    let params = match params {
        Ok(params) => params,
        Err(error) => return error_reply(route.dialect, &error),
    };
    let ((who, authorization), mut rejection) =
        match guard::authorize_request(services, route, &request, &params).await {
            Ok(admitted) => (admitted, None),
            Err(rejection) => ((Identity::Anonymous, None), Some(rejection)),
        };
    let mut call = build_call_context(services, route, &request, params, who, authorization);
    rejection = rejection.or_else(|| crate::cross_site::cross_site_rejection(&call));
    // A flood of unauthorized requests is throttled like any other traffic.
    let admission = &services.clients.admission;
    if admission.is_throttling_active() {
        let waited = admission::wait_for_admission(&call, slot, tally).await;
        rejection = rejection.or(waited.map(|waited| call.queue_time = waited).err());
    }
    if let Some(rejection) = rejection {
        return *rejection;
    }
    if let Some(precondition) = read_consistency::precondition(&call)
        && let Err(error) = precondition.await
    {
        return error_reply(route.dialect, &error);
    }
    let budget = &services.node.request_budgets.parsed_values;
    let _parsed = match crate::request_weight::reserve(budget, &request.body, &call.params) {
        Ok(reservation) => reservation,
        Err(error) => return error_reply(route.dialect, &error),
    };
    let audited =
        guard::is_audited(route).then(|| (call.identity.clone(), guard::trusted_client_ip(&request)));
    let permissions = guard::is_checked_by_handler(&call).then(|| call.permissions());
    let called = catch_unwind(AssertUnwindSafe(|| call_handler(call)));
    // Drop the request before waiting, because a long poll may last half a minute and its body may be up to 32 MiB.
    // The path is copied, because a clone of the URI would keep the connection's read buffer allocated.
    let path = request.uri.path().to_owned();
    let request_text = if permissions.is_some() && !route.has(Policy::LongPoll) {
        guard::RequestText::of(&request)
    } else {
        guard::RequestText::default()
    };
    drop(request);
    let result = match called {
        Ok(Ok(HandlerOutput::Ready(reply))) => Ok(Ok(reply)),
        Ok(Ok(HandlerOutput::Pending(reply))) => catch_panic(reply).await,
        Ok(Err(error)) => Ok(Err(error)),
        Err(_panic) => Err(()),
    };
    let result = result.unwrap_or_else(|()| Err(handler_panic_error(services, route)));
    let reply = result.unwrap_or_else(|error| {
        handler_error_reply(route, &path, permissions.as_ref(), &request_text, &error)
    });
    finish_request(services, route, reply, audited, client, tally, head_only)
}

/// Builds the handler's input for a request that has not yet waited for admission.
fn build_call_context<'a>(
    services: &'a Arc<Services>,
    route: &'static Route,
    request: &'a Request,
    params: Params<'a>,
    identity: Identity,
    authorization: Option<Authorization>,
) -> Call<'a> {
    Call {
        services,
        route,
        request,
        params,
        identity,
        queue_time: Duration::ZERO,
        authorization,
    }
}

/// Writes the audit log entry, adds the cost of the response to the client's usage, and removes the body for
/// a HEAD request.
fn finish_request(
    services: &Services,
    route: &Route,
    reply: Reply,
    audited: Option<(Identity, IpAddr)>,
    client: Client,
    tally: ClientCounterKey,
    head_only: bool,
) -> Reply {
    if let Some((who, from)) = audited {
        let user = who.name();
        let method = route.method.as_str();
        let status = reply.status().as_u16();
        tracing::info!(target: "rnacos::audit", user, %from, method, path = route.path, status, "administration");
    }
    let admission = &services.clients.admission;
    admission.charge_request_cost(client, tally, expensive_reads::response_cost(&reply));
    if head_only {
        reply::without_body(reply)
    } else {
        reply
    }
}

/// Counts the request for the list of the busiest clients.
fn count_client_request(services: &Services, route: &'static Route, request: &Request) -> ClientCounterKey {
    let counted = CountedRequest {
        from: guard::trusted_client_ip(request),
        client: request.header("user-agent").unwrap_or_default(),
        application: request.application_name(),
        operation: (route.method.as_str(), route.path),
        is_write: admission::is_write(route),
    };
    services
        .clients
        .request_stats
        .record_request(&counted, clock::now())
}

fn parse_params<'a>(route: &Route, request: &'a Request) -> Result<Params<'a>> {
    let params = request.params()?.with_api_version(route.dialect.version());
    crate::request_weight::check(&request.body, &params)?;
    let ambiguous = match request.method {
        _ if route.rejects_ambiguous_params() => params.first_ambiguous_param(),
        http::Method::GET => None,
        _ => params.first_conflicting_target(),
    };
    if let Some(name) = ambiguous {
        let text = format!(
            "Param '{}' is illegal, it must be a single string value.",
            truncate_input(name)
        );
        return Err(Error::Invalid(text));
    }
    Ok(params)
}

fn handler_panic_error(services: &Services, route: &Route) -> Error {
    services.operation.metrics.http.panics.fetch_add(1, Relaxed);
    tracing::error!(path = route.path, "request handler panicked");
    Error::Internal("internal server error; the outcome of the request is unknown".to_owned())
}

/// Runs the future of a handler and turns a panic into an error.
async fn catch_panic(future: impl Future<Output = Result<Reply>>) -> std::result::Result<Result<Reply>, ()> {
    let mut future = pin!(future);
    poll_fn(move |cx| {
        match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(cx))) {
            Ok(Poll::Ready(result)) => Poll::Ready(Ok(result)),
            Ok(Poll::Pending) => Poll::Pending,
            // After a panic, the future is dropped and never polled again.
            Err(_panic) => Poll::Ready(Err(())),
        }
    })
    .await
}

fn wrong_method_reply(route: &Route, request: &Request) -> Reply {
    let mut reply = match route.dialect {
        Dialect::V1Naming => not_found_reply(request),
        dialect => dialect.render_wrong_method(route.api, request.method.as_str(), request.uri.path()),
    };
    let allowed = router::allowed_methods(request.local_path());
    if let Ok(allowed) = HeaderValue::try_from(allowed) {
        reply.headers_mut().insert(ALLOW, allowed);
    }
    reply
}

fn not_found_reply(request: &Request) -> Reply {
    let route_path = request.local_path();
    let path = request.uri.path();
    if route_path.starts_with("/v1/ns/") {
        let method = request.method.as_str();
        let path = truncate_input(path);
        let text = format!("no such api:{}:{path}", truncate_input(method));
        return reply::reply(StatusCode::NOT_IMPLEMENTED, Some(TEXT_PLAIN_UTF8), text);
    }
    if is_ai_path(route_path) {
        return with_result_code(
            StatusCode::NOT_IMPLEMENTED,
            501,
            "this AI registry API is not supported by this server",
            (),
        );
    }
    let message = if route_path.starts_with("/v3/") {
        format!(
            "No endpoint {} {}.",
            truncate_input(request.method.as_str()),
            truncate_input(path)
        )
    } else {
        "No message available".to_owned()
    };
    reply::spring_error(StatusCode::NOT_FOUND, JSON, &message, path)
}

/// True for the AI registry of Nacos 3, of which this server supports a part.
fn is_ai_path(path: &str) -> bool {
    let areas = ["/v3/client/ai", "/v3/admin/ai", "/v3/console/ai"];
    let below = |area: &str| {
        path.strip_prefix(area)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    areas.into_iter().any(below)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn panic_in_handler_future_is_caught() {
        let panics = async { panic!("deliberate") };
        assert!(catch_panic(panics).await.is_err());
        let fine = async { Ok(reply::text("x")) };
        assert!(matches!(catch_panic(fine).await, Ok(Ok(_))));
    }
}
