//! Requests about the connection itself, except `ServerCheckRequest`, which is answered before the client is
//! registered.

use proto::nacos::Response as _;
use proto::nacos::remote::{HealthCheckRequest, HealthCheckResponse};

use super::naming;
use crate::dispatch::{Call, Failure, HandlerEntry, handler_table};

pub(super) const HANDLERS: &[HandlerEntry] = handler_table! {
    HealthCheckRequest => HealthCheckResponse: health_check;
};

/// Only registered clients reach this handler, and any request counts as proof of liveness.
async fn health_check<'a>(
    call: &Call,
    _: HealthCheckRequest<'_>,
) -> Result<HealthCheckResponse<'a>, Failure> {
    // Naming clients may stay on a lagging node: it serves their instances, and the Python SDK is slow to re-register
    // them.
    if let Err(lagging) = call.reject_if_redirected()
        && call
            .client
            .find_extension::<naming::NamingClientState>()
            .is_none()
    {
        return Err(lagging);
    }
    Ok(HealthCheckResponse::ok())
}
