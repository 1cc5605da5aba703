//! Requests about the connection itself, except `ServerCheckRequest`, which is answered before the client is
//! registered.

use std::sync::atomic::Ordering::Relaxed;

use proto::nacos::Response as _;
use proto::nacos::remote::{HealthCheckRequest, HealthCheckResponse};

use crate::dispatch::{Call, Failure, HandlerEntry, handler_table};
use rnacos_service::base::readiness::use_another_node_error;

pub(super) const HANDLERS: &[HandlerEntry] = handler_table! {
    HealthCheckRequest => HealthCheckResponse: health_check;
};

/// Only registered clients reach this handler, and any request counts as proof of liveness.
async fn health_check<'a>(
    call: &Call,
    _: HealthCheckRequest<'_>,
) -> Result<HealthCheckResponse<'a>, Failure> {
    if call.client.must_be_urged_to_move() {
        call.client.has_failed_health_check.store(true, Relaxed);
        return Err(use_another_node_error().into());
    }
    call.client.expire_ignored_move_request();
    Ok(HealthCheckResponse::ok())
}
