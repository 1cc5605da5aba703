//! Requests about the connection itself, except `ServerCheckRequest`, which is answered before the client is
//! registered.

use proto::nacos::Response as _;
use proto::nacos::remote::{HealthCheckRequest, HealthCheckResponse};

use crate::dispatch::{Call, Failure, HandlerEntry, handler_table};

pub(super) const HANDLERS: &[HandlerEntry] = handler_table! {
    HealthCheckRequest => HealthCheckResponse: health_check;
};

/// Only registered clients reach this handler, and any request counts as proof of liveness.
async fn health_check<'a>(
    call: &Call,
    _: HealthCheckRequest<'_>,
) -> Result<HealthCheckResponse<'a>, Failure> {
    call.reject_if_redirected()?;
    Ok(HealthCheckResponse::ok())
}
