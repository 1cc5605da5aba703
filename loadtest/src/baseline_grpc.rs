//! The gRPC part of the baseline server. It uses h2 without a framework, decodes only the envelope, and returns
//! precomputed responses.
//!
//! Like [`baseline_server`](crate::baseline_server), it is a fixed reference for benchmarks. It handles server checks,
//! health checks, config queries and publishes, service registrations and queries, and connection setup. Pushes are
//! implemented in `baseline_push`.

use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Reason, RecvStream};
use harness::instances::{GROUP, PORT, REGISTER_REQUEST_TYPE, instance_ip};
use http::{HeaderMap, HeaderValue, Request, Response};
use proto::grpc::FrameDecoder;
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigPublishRequest, ConfigPublishResponse, ConfigQueryRequest,
    ConfigQueryResponse,
};
use proto::nacos::naming::{
    Instance, InstanceRequest, InstanceResponse, QueryServiceResponse, ServiceInfo, ServiceQueryRequest,
    SubscribeServiceRequest,
};
use proto::nacos::remote::{
    ErrorResponse, HealthCheckRequest, HealthCheckResponse, ServerCheckRequest, ServerCheckResponse,
};
use proto::nacos::{self, Message as _, Payload, Response as _};
use tokio::net::{TcpListener, TcpStream};

use crate::baseline_push::{self, PushStream, Services};
use crate::baseline_server::{BASELINE_INSTANCES_PER_SERVICE, BaselineServer};

/// Responses that are encoded once at startup and reused for every request.
pub(crate) struct EncodedResponses {
    server: Arc<BaselineServer>,
    /// `None` if pushes are disabled.
    services: Option<Services>,
    check: Bytes,
    health: Bytes,
    query: Bytes,
    published: Bytes,
    registered: Bytes,
    hosts: Bytes,
    failed: Bytes,
    unknown: Bytes,
}

impl EncodedResponses {
    /// Encodes the responses. Each config has `content_bytes` bytes of content.
    pub(crate) fn new(server: Arc<BaselineServer>, content_bytes: usize, pushes: bool) -> Self {
        let check = ServerCheckResponse {
            connection_id: "1_127.0.0.1_1".into(),
            ..ServerCheckResponse::ok()
        };
        let query = ConfigQueryResponse {
            content: Some("x".repeat(content_bytes).into()),
            md5: Some("0".repeat(32).into()),
            content_type: Some("text".into()),
            last_modified: 1_763_802_000_123,
            ..ConfigQueryResponse::ok()
        };
        let registered = InstanceResponse {
            kind: REGISTER_REQUEST_TYPE.into(),
            ..InstanceResponse::ok()
        };
        let hosts = QueryServiceResponse {
            service_info: Some(fixed_service_info()),
            ..QueryServiceResponse::ok()
        };
        Self {
            server,
            services: pushes.then(Services::default),
            registered: nacos::frame(&registered),
            hosts: nacos::frame(&hosts),
            check: nacos::frame(&check),
            health: nacos::frame(&HealthCheckResponse::ok()),
            query: nacos::frame(&query),
            published: nacos::frame(&ConfigPublishResponse::ok()),
            failed: nacos::frame(&ErrorResponse::with_code(500, "failed to write the log")),
            unknown: nacos::frame(&ErrorResponse::with_code(302, "no handler")),
        }
    }
}

/// The service that is returned for every query.
fn fixed_service_info() -> ServiceInfo<'static> {
    let instance = |number| Instance {
        instance_id: format!("{}#{PORT}#DEFAULT#{GROUP}@@baseline", instance_ip(number)).into(),
        ip: instance_ip(number).to_string().into(),
        port: PORT.into(),
        service_name: format!("{GROUP}@@baseline").into(),
        ..Default::default()
    };
    ServiceInfo {
        name: "baseline".into(),
        group_name: GROUP.into(),
        hosts: (0..BASELINE_INSTANCES_PER_SERVICE).map(instance).collect(),
        last_ref_time: 1_763_802_000_123,
        ..Default::default()
    }
}

/// Serves gRPC connections until the process exits.
pub(crate) async fn serve(listener: TcpListener, responses: Arc<EncodedResponses>) -> anyhow::Result<()> {
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        let responses = Arc::clone(&responses);
        // An error here means that the client has disconnected, which is normal.
        tokio::spawn(async move { drop(serve_connection(stream, responses).await) });
    }
}

async fn serve_connection(stream: TcpStream, responses: Arc<EncodedResponses>) -> Result<(), h2::Error> {
    let mut connection = h2::server::Builder::new()
        .initial_window_size(1 << 20)
        .initial_connection_window_size(1 << 20)
        .handshake::<_, Bytes>(stream)
        .await?;
    let outlet = Arc::<PushStream>::default();
    while let Some(accepted) = connection.accept().await {
        let (request, respond) = accepted?;
        let (responses, outlet) = (Arc::clone(&responses), Arc::clone(&outlet));
        tokio::spawn(async move { drop(handle_call(request, respond, &responses, &outlet).await) });
    }
    Ok(())
}

async fn handle_call(
    request: Request<RecvStream>,
    mut respond: SendResponse<Bytes>,
    responses: &EncodedResponses,
    outlet: &Arc<PushStream>,
) -> Result<(), h2::Error> {
    let is_unary = request.uri().path() == "/Request/request";
    let mut head = Response::new(());
    head.headers_mut()
        .insert("content-type", HeaderValue::from_static("application/grpc"));
    let mut body = request.into_body();
    let mut decoder = FrameDecoder::default();
    let stream = || outlet.lock().unwrap_or_else(PoisonError::into_inner);
    if !is_unary {
        // The stream stays open until the client ends it.
        *stream() = Some(respond.send_response(head.clone(), false)?);
    }
    let mut response = None;
    while let Some(chunk) = body.data().await {
        let chunk = chunk?;
        body.flow_control().release_capacity(chunk.len())?;
        decoder.push(chunk);
        while let Ok(Some(frame)) = decoder.next_frame() {
            if is_unary {
                response = Some(build_response(frame.message, responses, outlet).await);
            }
        }
    }
    let out = if is_unary { None } else { stream().take() };
    let mut out = match out {
        Some(out) => out,
        None => respond.send_response(head, false)?,
    };
    if let Some(response) = response {
        out.send_data(response, false)?;
    } else if is_unary {
        out.send_reset(Reason::PROTOCOL_ERROR);
        return Ok(());
    }
    let mut trailers = HeaderMap::with_capacity(1);
    trailers.insert("grpc-status", HeaderValue::from_static("0"));
    out.send_trailers(trailers)
}

async fn build_response(message: Bytes, responses: &EncodedResponses, outlet: &Arc<PushStream>) -> Bytes {
    let Ok(payload) = Payload::decode(message) else {
        return responses.unknown.clone();
    };
    if let Some(services) = &responses.services {
        let response = match payload.type_name() {
            InstanceRequest::TYPE => services.register(&payload).map(|()| responses.registered.clone()),
            SubscribeServiceRequest::TYPE => services.subscribe(&payload, outlet),
            ConfigBatchListenRequest::TYPE => Some(baseline_push::listen_response()),
            _ => None,
        };
        if let Some(response) = response {
            return response;
        }
    }
    let response = match payload.type_name() {
        HealthCheckRequest::TYPE => &responses.health,
        ConfigQueryRequest::TYPE => &responses.query,
        InstanceRequest::TYPE => &responses.registered,
        ServiceQueryRequest::TYPE => &responses.hosts,
        ServerCheckRequest::TYPE => &responses.check,
        ConfigPublishRequest::TYPE => {
            let body = Bytes::copy_from_slice(payload.json());
            if responses.server.append(body).await {
                &responses.published
            } else {
                &responses.failed
            }
        }
        _ => &responses.unknown,
    };
    response.clone()
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness::config_generator::ContentGenerator;
    use harness::grpc::{SdkClient, grpc_address};
    use harness::load::grpc_workload::{ExpectedResponse, GrpcConnection};
    use harness::load::{VerificationLevel, Workload};

    #[tokio::test]
    async fn all_workloads_succeed_and_wrong_content_is_detected() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
        let address = listener.local_addr().expect("bound");
        let responses = Arc::new(EncodedResponses::new(
            Arc::new(BaselineServer::for_test()),
            100,
            false,
        ));
        tokio::spawn(serve(listener, responses));
        let contents = ContentGenerator::new(1, 100);
        let expected = |check, size| ExpectedResponse {
            contents: &contents,
            key: 1,
            version: 1,
            check,
            size,
        };
        let mut line = GrpcConnection::new(address, Workload::GrpcBeat, None);
        for work in [
            Workload::GrpcBeat,
            Workload::GrpcRead,
            Workload::GrpcWrite,
            Workload::GrpcBeat,
        ] {
            let outcome = line
                .send_once(work, "a", b"content", expected(VerificationLevel::Length, 100))
                .await;
            assert!(outcome.is_ok(), "{work:?}");
        }
        let short = line
            .send_once(
                Workload::GrpcRead,
                "a",
                b"",
                expected(VerificationLevel::Length, 99),
            )
            .await;
        assert!(short.is_err());
        let other = line
            .send_once(
                Workload::GrpcRead,
                "a",
                b"",
                expected(VerificationLevel::Content, 100),
            )
            .await;
        assert!(other.is_err());
        let sdk = SdkClient::open(address, Arc::new(|_| {}))
            .await
            .expect("registers");
        assert_eq!(sdk.connection_id(), "1_127.0.0.1_1");
        assert!(sdk.is_usable());
        assert_eq!(
            grpc_address("127.0.0.1:8848".parse().expect("an address")).port(),
            9848
        );
    }
}
