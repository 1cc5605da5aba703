//! The list of service names. It has no size limit, so it is encoded off the threads that serve heartbeats.

use std::sync::Arc;

use proto::nacos::Response as _;
use proto::nacos::naming::{ServiceListRequest, ServiceListResponse};
use tokio::sync::Semaphore;

use super::{ensure_registry_ready, parse_service_key};
use crate::dispatch::{Call, EncodedResponse, Failure, HandlerEntry, malformed_body_response};
use domain::access::Kind;
use engine::error::Error;
use rnacos_service::naming::lists::ListRange;

/// Limits the number of threads that encode lists.
static ENCODERS: Semaphore = Semaphore::const_new(2);

pub(super) const HANDLERS: &[HandlerEntry] = &[HandlerEntry {
    name: "ServiceListRequest",
    run: |call| Box::pin(async move { respond(&call).await }),
}];

async fn respond(call: &Call) -> EncodedResponse {
    let request: ServiceListRequest<'_> = match call.payload.read() {
        Ok(request) => request,
        Err(error) => return malformed_body_response(call, &error),
    };
    match list_services(call, &request).await {
        Ok(response) => response,
        Err(failure) => {
            EncodedResponse::from_result::<ServiceListResponse<'_>>(Err(failure), request.request_id)
        }
    }
}

async fn list_services(call: &Call, request: &ServiceListRequest<'_>) -> Result<EncodedResponse, Failure> {
    crate::guard::authorize_request(call, request).await?;
    ensure_registry_ready(call).await?;
    // The service name is a placeholder: only the namespace and group of this key are used.
    let like = parse_service_key(&request.namespace, &request.group_name, "any")?;
    if request.page_size < 0 {
        return Err(Failure::invalid_parameter(
            "Param check invalid:pageSize must not be negative",
        ));
    }
    let range = ListRange::from_page(request.page_no.into(), request.page_size.into());
    let namespace = like.namespace_id();
    let visible = call.visibility_filter(Kind::Naming, &namespace)?;
    let services = Arc::clone(call.services());
    let request_id = request.request_id.as_deref().map(str::to_owned);
    let permit = ENCODERS
        .acquire()
        .await
        .map_err(|error| Error::Internal(error.to_string()))?;
    let encoded = engine::blocking::spawn_blocking(move || {
        let _permit = permit;
        let (count, keys) = services
            .naming
            .registry
            .service_names(&namespace, like.group(), range, &visible);
        let response = ServiceListResponse {
            count: i32::try_from(count).unwrap_or(i32::MAX),
            service_names: keys.iter().map(|key| key.name().into()).collect(),
            ..ServiceListResponse::ok()
        };
        EncodedResponse::from_result(Ok(response), request_id.map(Into::into))
    });
    Ok(encoded
        .await
        .map_err(|error| Error::Internal(error.to_string()))?)
}
