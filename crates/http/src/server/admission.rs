//! Runs admission control before a handler, while the node is under pressure or has limits configured.

use std::time::Duration;

use http::header::{CONNECTION, HeaderValue};

use crate::dialect::error_reply;
use crate::guard;
use crate::naming::heartbeat;
use crate::read_consistency::is_heartbeat;
use crate::reply::Reply;
use crate::routes::{Call, Policy, Route, RouteAccess, Verb};
use rnacos_service::access::Identity;
use rnacos_service::clients::admission::{Client, ConnectionSlot, ExemptRequest, PendingRequest, Request};
use rnacos_service::clients::request_stats::ClientCounterKey;

/// Waits until a request is admitted, and returns the time spent waiting.
///
/// # Errors
/// The response that rejects the request.
pub(super) async fn wait_for_admission(
    call: &Call<'_>,
    slot: &ConnectionSlot,
    counter_key: ClientCounterKey,
) -> Result<Duration, Box<Reply>> {
    let access = &call.services.access;
    let admission = &call.services.clients.admission;
    // An exempt request only waits for earlier ones on its connection, and HTTP/1 has none.
    if classify_exempt_request(call).is_some_and(|exemption| admission.try_exempt(slot, exemption)) {
        return Ok(Duration::ZERO);
    }
    let client = admission_client_key(call.request);
    let who = match &call.identity {
        Identity::Anonymous => {
            access
                .token_identity(guard::request_token(call), client.address)
                .await
        }
        who => who.clone(),
    };
    // Login routes are treated like administrator requests, so that administrators cannot lock themselves out. Failed
    // logins have a separate limit.
    let is_administrator = access.is_administrator(&who) || call.route.has(Policy::BeforeLogin);
    if !is_administrator && let Err(error) = admission.check_connection_limit(slot, || counter_key) {
        let mut reply = error_reply(call.route.dialect, &error);
        reply
            .headers_mut()
            .insert(CONNECTION, HeaderValue::from_static("close"));
        return Err(Box::new(reply));
    }
    let arrival = PendingRequest {
        request: Request {
            client,
            user: who.name(),
            is_administrator,
            is_write: is_write(call.route),
        },
        exemption: None,
        bytes: call.request.body.len(),
        counter_key,
    };
    // The permit need not be held: an HTTP/1 connection has one request at a time, so no other request waits for it.
    let turn = admission.admit(slot, &arrival).await;
    turn.map(|turn| turn.queue_time)
        .map_err(|error| Box::new(error_reply(call.route.dialect, &error)))
}

/// Identifies the client that admission control charges a request to.
pub(super) fn admission_client_key(request: &crate::request::Request) -> Client {
    Client {
        address: guard::trusted_client_ip(request),
        connection: None,
    }
}

/// True for routes that write.
pub(super) fn is_write(route: &Route) -> bool {
    let is_read = route.method == Verb::Get || route.has(Policy::LongPoll) || route.has(Policy::ReadOnly);
    !is_read && route.access != RouteAccess::Open
}

fn classify_exempt_request(call: &Call<'_>) -> Option<ExemptRequest> {
    if call.route.is_probe() || call.route.has(Policy::Unthrottled) {
        return Some(ExemptRequest::Probe);
    }
    let is_upkeep = call.route.has(Policy::Lifecycle)
        || (is_heartbeat(call) && heartbeat::is_for_registered_instance(call));
    is_upkeep.then_some(ExemptRequest::Lifecycle)
}
