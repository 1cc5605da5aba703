//! Responses and pushes that contain a service's instance list. The list's JSON is rendered once for all clients and
//! inserted unchanged.

use bytes::Bytes;
use proto::nacos::naming::{
    QueryServiceResponse, ServiceInfo, ServiceQueryRequest, SubscribeServiceRequest, SubscribeServiceResponse,
};
use proto::nacos::{self, Message, Response, Text};

use super::client_state::NamingClientState;
use super::{SERVICE_INFO_FIELD, ensure_service_ready, parse_service_key};
use crate::dispatch::{Call, EncodedResponse, Failure, HandlerEntry, malformed_body_response};
use crate::guard;
use domain::model::ServiceKey;
use domain::naming::Filter;
use engine::cluster::BoxFuture;
use engine::shared_json::SharedJson;
use rnacos_service::naming::client::ResponseFormat;
use rnacos_service::naming::parse_cluster_filter;

/// Timestamp of the empty instance list in an error response. It is lower than all real timestamps, so that no SDK
/// replaces its cached list. It is not 0, which SDKs ignore.
const STALE_TIMESTAMP: i64 = 1;

/// Error responses contain a service without hosts: SDKs cannot parse these response types without a service, and treat
/// an `ErrorResponse` as a broken connection.
pub(super) const HANDLERS: &[HandlerEntry] = &[
    HandlerEntry {
        name: ServiceQueryRequest::TYPE,
        run: query,
    },
    HandlerEntry {
        name: SubscribeServiceRequest::TYPE,
        run: subscribe,
    },
];

fn query(call: Call) -> BoxFuture<'static, EncodedResponse> {
    Box::pin(async move {
        match call.payload.read::<ServiceQueryRequest<'_>>() {
            Ok(request) => build_service_response(&call, &request).await,
            Err(error) => malformed_body_response(&call, &error),
        }
    })
}

fn subscribe(call: Call) -> BoxFuture<'static, EncodedResponse> {
    Box::pin(async move {
        match call.payload.read::<SubscribeServiceRequest<'_>>() {
            Ok(request) => build_service_response(&call, &request).await,
            Err(error) => malformed_body_response(&call, &error),
        }
    })
}

/// A request whose response contains a service.
trait ServiceRequest {
    type Response<'r>: Response<'r>;

    fn id(&self) -> Option<Text<'_>>;

    fn requested_service(&self) -> RequestedService<'_>;

    /// JSON of the service as the client may see it.
    fn service_json(&self, call: &Call) -> impl Future<Output = Result<SharedJson, Failure>> + Send;
}

/// Builds a query or subscribe response that contains the service's pre-rendered JSON.
async fn build_service_response<R: ServiceRequest>(call: &Call, request: &R) -> EncodedResponse {
    let id = request.id();
    let failure = match request.service_json(call).await {
        Ok(json) => {
            let response = <R::Response<'_>>::ok().with_request_id(id);
            return call.response_with_field(&response, SERVICE_INFO_FIELD, &json);
        }
        Err(failure) => failure,
    };
    let is_temporary = failure.is_temporary();
    let frame = match failure.into_response::<R::Response<'_>>() {
        Ok(response) => nacos::frame_with_rendered_field(
            &response.with_request_id(id),
            SERVICE_INFO_FIELD,
            &request
                .requested_service()
                .json_without_hosts(response_format(call)),
        ),
        Err(error) => nacos::frame(&error.with_request_id(id)),
    };
    EncodedResponse::from_failure_frame(frame, is_temporary)
}

impl ServiceRequest for ServiceQueryRequest<'_> {
    type Response<'r> = QueryServiceResponse<'r>;

    fn id(&self) -> Option<Text<'_>> {
        self.request_id.clone()
    }

    fn requested_service(&self) -> RequestedService<'_> {
        RequestedService {
            name: &self.service_name,
            group: &self.group_name,
            clusters: &self.cluster,
        }
    }

    async fn service_json(&self, call: &Call) -> Result<SharedJson, Failure> {
        guard::authorize_request(call, self).await?;
        let key = parse_service_key(&self.namespace, &self.group_name, &self.service_name)?;
        let filter = parse_cluster_filter(&self.cluster, self.healthy_only, &call.client.setup.version)?;
        ensure_service_ready(call, &key, &filter).await?;
        current_instance_list(call, &key, &filter).await
    }
}

impl ServiceRequest for SubscribeServiceRequest<'_> {
    type Response<'r> = SubscribeServiceResponse<'r>;

    fn id(&self) -> Option<Text<'_>> {
        self.request_id.clone()
    }

    fn requested_service(&self) -> RequestedService<'_> {
        RequestedService {
            name: &self.service_name,
            group: &self.group_name,
            clusters: &self.clusters,
        }
    }

    async fn service_json(&self, call: &Call) -> Result<SharedJson, Failure> {
        call.check_admitted()?;
        let admitted = guard::authorize_request(call, self).await;
        let key = parse_service_key(&self.namespace, &self.group_name, &self.service_name);
        let filter = parse_cluster_filter(&self.clusters, false, &call.client.setup.version);
        if let (Err(rejected), Ok(key), Ok(filter)) = (&admitted, &key, &filter) {
            return suspend_denied_subscription(call, self, key, filter)
                .then(|| {
                    Bytes::from(self.requested_service().json_without_hosts(response_format(call))).into()
                })
                .ok_or_else(|| rejected.clone());
        }
        admitted?;
        let key = key?;
        let filter = filter?;
        let ready = ensure_service_ready(call, &key, &filter).await;
        if self.subscribe {
            let connected = NamingClientState::get_or_create(call)?;
            if ready.is_err() {
                // The service is pushed to the client as soon as this node has loaded its instances. SDKs continue
                // immediately after the error, so they can register their own instances in the meantime.
                connected.client.subscribe_deferred(&key, &filter)?;
            }
            ready?;
            let response = connected.client.subscribe(&key, filter)?;
            let json = response.json().await;
            call.compress(&json).await;
            // IMPORTANT: pushes of the service wait until here, because SDKs keep the last list that they receive.
            drop(response);
            return Ok(json);
        }
        ready?;
        if let Some(connected) = call.client.find_extension::<NamingClientState>() {
            connected.client.unsubscribe(&key);
        }
        current_instance_list(call, &key, &filter).await
    }
}

fn response_format(call: &Call) -> ResponseFormat {
    ResponseFormat::for_grpc_client(&call.client.setup.version)
}

/// The current instance list of a service.
async fn current_instance_list(
    call: &Call,
    key: &ServiceKey,
    filter: &Filter,
) -> Result<SharedJson, Failure> {
    let registry = &call.services().naming.registry;
    let list = registry.query(key, filter, response_format(call))?;
    let json = call.services().naming.subscribers.render(list).await;
    call.compress(&json).await;
    Ok(json)
}

/// Handles a subscription to a service that the client may not read. The service is pushed as soon as the client has
/// permission, because some SDKs do not retry. Returns true if the client is only unsubscribing, which needs no
/// permission.
fn suspend_denied_subscription(
    call: &Call,
    request: &SubscribeServiceRequest<'_>,
    key: &ServiceKey,
    filter: &Filter,
) -> bool {
    if !request.subscribe {
        let connected = call.client.find_extension::<NamingClientState>();
        return connected.is_some_and(|connected| {
            connected.client.unsubscribe(key);
            true
        });
    }
    // A client without credentials cannot gain the permission later.
    if guard::has_credentials(call)
        && let Ok(connected) = NamingClientState::get_or_create(call)
    {
        let is_known = call.client_permissions().is_authenticated();
        connected
            .client
            .record_denied_subscription(key, filter.clone(), is_known);
        call.connections().record_withheld_pushes(&call.client);
    }
    false
}

/// The service name exactly as the client sent it.
struct RequestedService<'r> {
    name: &'r str,
    group: &'r str,
    clusters: &'r str,
}

impl RequestedService<'_> {
    /// JSON of the service without hosts.
    fn json_without_hosts(&self, form: ResponseFormat) -> Vec<u8> {
        let info = ServiceInfo {
            name: self.name.into(),
            group_name: self.group.into(),
            clusters: self.clusters.into(),
            last_ref_time: STALE_TIMESTAMP,
            ..form.empty_service()
        };
        // Cannot fail: all keys are strings.
        serde_json::to_vec(&info).unwrap_or_default()
    }
}
