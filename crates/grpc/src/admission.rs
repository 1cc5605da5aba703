//! Runs admission control before a handler, while the node is under pressure or has limits configured.
//!
//! A rejected request still goes to its handler, which responds immediately, so the rejection has the usual response
//! type. After an `ErrorResponse`, SDKs would retry without a delay and then reconnect.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::LazyLock;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;

use memchr::memmem::Finder;
use serde::Deserialize;

use super::dispatch::{self, Call, EncodedResponse, HandlerEntry};
use super::guard;
use engine::error::{Error, Result};
use engine::metrics::GrpcMetrics;
use rnacos_service::clients::admission::{
    Admission, AdmissionPermit, Client, ConnectionSlot, ExemptRequest, PendingRequest, Request,
};
use rnacos_service::clients::request_stats::ClientCounterKey;

/// Runs a handler once its request is admitted. `is_full` means that the node has no capacity for additional requests.
pub(super) async fn admit_and_run(
    row: &'static HandlerEntry,
    mut call: Call,
    admission: &Admission,
    slot: &ConnectionSlot,
    counter_key: ClientCounterKey,
    is_full: bool,
) -> EncodedResponse {
    let services = call.services();
    let exemption = classify_exempt_request(row.name, call.payload.json());
    let exemption = exemption.filter(|exemption| admission.try_exempt(slot, *exemption));
    let credentials = guard::request_credentials(&call.payload);
    let who = services
        .access
        .token_identity(credentials.token, guard::remote_ip(&call))
        .await;
    let arrival = PendingRequest {
        request: Request {
            client: admission_client_key(&call),
            // The user name is not verified until later. A client gains nothing by claiming another user's name.
            user: credentials
                .login
                .filter(|_| who.name().is_empty())
                .map_or(who.name(), |(user, _)| user),
            is_administrator: services.access.is_administrator(&who),
            is_write: is_write(row.name),
        },
        exemption,
        bytes: call.payload.json().len(),
        counter_key,
    };
    let turn: Result<AdmissionPermit<'_>> = if is_full && exemption.is_none() {
        call.gateway.metrics.rejected_requests.fetch_add(1, Relaxed);
        Err(Error::Overloaded(TOO_MANY_REQUESTS_MESSAGE.to_owned()))
    } else {
        let _waiting = AdmissionWaitGuard::begin(&call.gateway.metrics);
        admission.admit(slot, &arrival).await
    };
    call.admitted = turn
        .as_ref()
        .map(|turn| turn.queue_time)
        .map_err(|error| error.clone().into());
    let mut turn = turn.ok();
    let mut response = pin!(dispatch::run_handler_catching_panic(row, call));
    poll_fn(|cx| -> Poll<EncodedResponse> {
        let polled = response.as_mut().poll(cx);
        // This request has started, so its permit is released for the next queued request.
        turn.take_if(|turn| !turn.is_held_until_done);
        polled
    })
    .await
}

/// Error message for requests that exceed the node's concurrency limit.
pub(super) const TOO_MANY_REQUESTS_MESSAGE: &str =
    "too many concurrent requests; the request was not processed";

/// Identifies the client that admission control charges a request to.
pub(super) fn admission_client_key(call: &Call) -> Client {
    let address = guard::remote_ip(call);
    let mut proxies = call.services().node.trusted.proxies.iter();
    Client {
        address,
        connection: proxies
            .any(|proxy| proxy.contains(address))
            .then_some(call.client.connection.id),
    }
}

/// Whether this request type is a write.
pub(super) fn is_write(name: &str) -> bool {
    matches!(
        name,
        "ConfigPublishRequest"
            | "ConfigRemoveRequest"
            | "InstanceRequest"
            | "BatchInstanceRequest"
            | "PersistentInstanceRequest"
            | "LockOperationRequest"
            | "ReleaseMcpServerRequest"
            | "ReleaseAgentCardRequest"
            | "McpServerEndpointRequest"
            | "AgentEndpointRequest"
            | "BatchAgentEndpointRequest"
    )
}

fn classify_exempt_request(name: &str, json: &[u8]) -> Option<ExemptRequest> {
    #[derive(Deserialize)]
    struct OperationFields<'a> {
        #[serde(rename = "type")]
        kind: Option<&'a str>,
        #[serde(rename = "lockOperationEnum")]
        of_lock: Option<&'a str>,
    }
    static DEREGISTRATION: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new("deregisterInstance"));
    let operation = || serde_json::from_slice::<OperationFields<'_>>(json).ok();
    let is_upkeep = match name {
        "HealthCheckRequest" => return Some(ExemptRequest::Probe),
        // The search spares registrations, which are most of these requests, from being parsed twice.
        "InstanceRequest" | "PersistentInstanceRequest" => {
            DEREGISTRATION.find(json).is_some() && operation()?.kind? == "deregisterInstance"
        }
        "McpServerEndpointRequest" | "AgentEndpointRequest" => operation()?.kind? == "deregisterEndpoint",
        "LockOperationRequest" => matches!(operation()?.of_lock?, "RELEASE" | "RENEW" | "CANCEL_WAIT"),
        _ => false,
    };
    is_upkeep.then_some(ExemptRequest::Lifecycle)
}

/// Excludes a request from the in-flight count while it waits for admission. Otherwise waiting requests would
/// sustain the overload that blocks them.
struct AdmissionWaitGuard<'a>(&'a GrpcMetrics);

impl<'a> AdmissionWaitGuard<'a> {
    fn begin(metrics: &'a GrpcMetrics) -> AdmissionWaitGuard<'a> {
        metrics.in_flight.fetch_sub(1, Relaxed);
        AdmissionWaitGuard(metrics)
    }
}

impl Drop for AdmissionWaitGuard<'_> {
    fn drop(&mut self) {
        self.0.in_flight.fetch_add(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_keepalive_and_teardown_requests_are_exempt() {
        for (name, json, expected) in [
            ("HealthCheckRequest", "{}", Some(ExemptRequest::Probe)),
            (
                "InstanceRequest",
                r#"{"type":"deregisterInstance"}"#,
                Some(ExemptRequest::Lifecycle),
            ),
            ("InstanceRequest", r#"{"type":"registerInstance"}"#, None),
            (
                "LockOperationRequest",
                r#"{"lockOperationEnum":"RELEASE"}"#,
                Some(ExemptRequest::Lifecycle),
            ),
            ("LockOperationRequest", r#"{"lockOperationEnum":"ACQUIRE"}"#, None),
            ("ConfigPublishRequest", r#"{"type":"deregisterInstance"}"#, None),
        ] {
            assert_eq!(
                classify_exempt_request(name, json.as_bytes()),
                expected,
                "{name} {json}"
            );
        }
    }

    /// Every new request type must be listed here as a read, or in `is_write`.
    #[test]
    fn every_request_type_is_classified_as_read_or_write() {
        for row in crate::handlers::handler_entries() {
            let reads = ["Query", "List", "Subscribe", "Watch", "HealthCheck"];
            assert_ne!(
                is_write(row.name),
                reads.iter().any(|part| row.name.contains(part)),
                "{}",
                row.name
            );
        }
    }
}
