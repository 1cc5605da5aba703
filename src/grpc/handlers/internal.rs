//! Requests about the connection itself, except `ServerCheckRequest`, which is answered before the client is
//! registered.

use proto::nacos::Response as _;
use proto::nacos::remote::{HealthCheckRequest, HealthCheckResponse};

use super::naming;
use crate::grpc::dispatch::{Call, Failure, Row, rows};

pub(super) const ROWS: &[Row] = rows! {
    HealthCheckRequest => HealthCheckResponse: health_check;
};

/// Only registered clients reach this handler, and any request counts as a sign of life.
async fn health_check<'a>(
    call: &Call,
    _: HealthCheckRequest<'_>,
) -> Result<HealthCheckResponse<'a>, Failure> {
    // Clients of the registry may stay on a lagging node: it serves their instances, and the Python SDK is slow to register
    // them again.
    if let Err(lagging) = call.check_not_evacuated()
        && call.client.find_extension::<naming::Connected>().is_none()
    {
        return Err(lagging);
    }
    Ok(HealthCheckResponse::ok())
}
