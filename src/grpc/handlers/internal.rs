//! Requests about the connection itself, except `ServerCheckRequest`, which is answered before the client is
//! registered.

use std::sync::atomic::Ordering::Relaxed;

use proto::nacos::remote::{HealthCheckRequest, HealthCheckResponse};
use proto::nacos::{Response as _, code};

use super::naming;
use crate::grpc::dispatch::{Call, Failure, Row, rows};

pub(super) const ROWS: &[Row] = rows! {
    HealthCheckRequest => HealthCheckResponse: health_check;
};

/// Only registered clients reach this handler, and any request counts as a sign of life.
///
/// The Go SDK obeys a `ConnectResetRequest` only if its next health check fails, and the Python SDK cannot parse one. So on a
/// lagging node, the check fails for clients that were asked to move. Clients of the registry are exempt: their instances are
/// served here, and the Python SDK is slow to register them again.
async fn health_check<'a>(
    call: &Call,
    _: HealthCheckRequest<'_>,
) -> Result<HealthCheckResponse<'a>, Failure> {
    let client = &call.client;
    if client.is_evacuated.load(Relaxed) && client.find_extension::<naming::Connected>().is_none() {
        call.gateway
            .readiness
            .check_not_lagging()
            .map_err(|lagging| Failure::Exception {
                code: code::FAILED,
                message: lagging.to_string(),
            })?;
    }
    Ok(HealthCheckResponse::ok())
}
