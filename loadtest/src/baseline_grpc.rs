//! The gRPC part of the minimal server. It uses h2 without a framework, decodes only the envelope, and returns
//! precomputed responses.
//!
//! Like [`baseline_server`](crate::baseline_server), it is a fixed baseline. It handles server checks, health checks, config queries and
//! publishes, service registrations and queries, and connection setup. Pushes are implemented in `baseline_push`.

use std::sync::{Arc, PoisonError};

use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Reason, RecvStream};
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
use crate::baseline_server::{BaselineServer, INSTANCES};
use crate::naming::{GROUP, PORT, REGISTER, ip};

/// Responses that are encoded once at startup and reused for every request.
pub(crate) struct EncodedResponses {
    floor: Arc<BaselineServer>,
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
    pub(crate) fn new(floor: Arc<BaselineServer>, content_bytes: usize, pushes: bool) -> Self {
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
            kind: REGISTER.into(),
            ..InstanceResponse::ok()
        };
        let hosts = QueryServiceResponse {
            service_info: Some(service()),
            ..QueryServiceResponse::ok()
        };
        Self {
            floor,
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
fn service() -> ServiceInfo<'static> {
    let instance = |number| Instance {
        instance_id: format!("{}#{PORT}#DEFAULT#{GROUP}@@floor", ip(number)).into(),
        ip: ip(number).to_string().into(),
        port: PORT.into(),
        service_name: format!("{GROUP}@@floor").into(),
        ..Default::default()
    };
    ServiceInfo {
        name: "floor".into(),
        group_name: GROUP.into(),
        hosts: (0..INSTANCES).map(instance).collect(),
        last_ref_time: 1_763_802_000_123,
        ..Default::default()
    }
}

/// Serves until the process exits.
pub(crate) async fn serve(listener: TcpListener, answers: Arc<EncodedResponses>) -> anyhow::Result<()> {
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        let answers = Arc::clone(&answers);
        // An error here means that the client has disconnected, which is normal.
        tokio::spawn(async move { drop(serve_connection(stream, answers).await) });
    }
}

async fn serve_connection(stream: TcpStream, answers: Arc<EncodedResponses>) -> Result<(), h2::Error> {
    let mut connection = h2::server::Builder::new()
        .initial_window_size(1 << 20)
        .initial_connection_window_size(1 << 20)
        .handshake::<_, Bytes>(stream)
        .await?;
    let outlet = Arc::<PushStream>::default();
    while let Some(accepted) = connection.accept().await {
        let (request, respond) = accepted?;
        let (answers, outlet) = (Arc::clone(&answers), Arc::clone(&outlet));
        tokio::spawn(async move { drop(handle_call(request, respond, &answers, &outlet).await) });
    }
    Ok(())
}

async fn handle_call(
    request: Request<RecvStream>,
    mut respond: SendResponse<Bytes>,
    answers: &EncodedResponses,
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
    let mut answer = None;
    while let Some(chunk) = body.data().await {
        let chunk = chunk?;
        body.flow_control().release_capacity(chunk.len())?;
        decoder.push(chunk);
        while let Ok(Some(frame)) = decoder.next_frame() {
            if is_unary {
                answer = Some(build_response(frame.message, answers, outlet).await);
            }
        }
    }
    let out = if is_unary { None } else { stream().take() };
    let mut out = match out {
        Some(out) => out,
        None => respond.send_response(head, false)?,
    };
    if let Some(answer) = answer {
        out.send_data(answer, false)?;
    } else if is_unary {
        out.send_reset(Reason::PROTOCOL_ERROR);
        return Ok(());
    }
    let mut trailers = HeaderMap::with_capacity(1);
    trailers.insert("grpc-status", HeaderValue::from_static("0"));
    out.send_trailers(trailers)
}

async fn build_response(message: Bytes, answers: &EncodedResponses, outlet: &Arc<PushStream>) -> Bytes {
    let Ok(payload) = Payload::decode(message) else {
        return answers.unknown.clone();
    };
    if let Some(services) = &answers.services {
        let answer = match payload.type_name() {
            InstanceRequest::TYPE => services.register(&payload).map(|()| answers.registered.clone()),
            SubscribeServiceRequest::TYPE => services.subscribe(&payload, outlet),
            ConfigBatchListenRequest::TYPE => Some(baseline_push::listen_response()),
            _ => None,
        };
        if let Some(answer) = answer {
            return answer;
        }
    }
    let answer = match payload.type_name() {
        HealthCheckRequest::TYPE => &answers.health,
        ConfigQueryRequest::TYPE => &answers.query,
        InstanceRequest::TYPE => &answers.registered,
        ServiceQueryRequest::TYPE => &answers.hosts,
        ServerCheckRequest::TYPE => &answers.check,
        ConfigPublishRequest::TYPE => {
            let body = Bytes::copy_from_slice(payload.json());
            if answers.floor.append(body).await {
                &answers.published
            } else {
                &answers.failed
            }
        }
        _ => &answers.unknown,
    };
    answer.clone()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::content::ContentGenerator;
    use crate::grpc::{Sdk, grpc_address};
    use crate::grpc_work::{Expected, GrpcConnection};
    use crate::run::{VerificationLevel, Workload};

    #[tokio::test]
    async fn all_workloads_succeed_and_wrong_content_is_detected() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
        let address = listener.local_addr().expect("bound");
        let answers = Arc::new(EncodedResponses::new(
            Arc::new(BaselineServer::for_test()),
            100,
            false,
        ));
        tokio::spawn(serve(listener, answers));
        let contents = ContentGenerator::new(1, 100);
        let expected = |check, size| Expected {
            contents: &contents,
            key: 1,
            version: 1,
            check,
            size,
        };
        let mut line = GrpcConnection::new(address, Workload::GrpcBeat);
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
        let sdk = Sdk::open(address, Arc::new(|_| {})).await.expect("registers");
        assert_eq!(sdk.connection_id(), "1_127.0.0.1_1");
        assert!(sdk.is_usable());
        assert_eq!(
            grpc_address("127.0.0.1:8848".parse().expect("an address")).port(),
            9848
        );
    }
}
