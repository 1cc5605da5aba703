//! A minimal Nacos test client on plain HTTP/2. It can do everything that SDKs do, but in any order and with deliberate
//! protocol errors. It is used by the tests in `crates/grpc/src` (in memory and virtual time) and by tests that start a
//! complete server (over sockets).

use std::future::poll_fn;

use crate::wait::{wait_until, with_timeout};
use bytes::Bytes;
use h2::client::SendRequest;
use h2::{RecvStream, SendStream};
use http::Request;
use proto::grpc::{FrameDecoder, PREFIX_BYTES};
use proto::nacos::remote::{
    ConnectionSetupRequest, HealthCheckRequest, ServerCheckRequest, ServerCheckResponse,
};
use proto::nacos::{self, Message, Payload};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;

/// An HTTP/2 connection.
pub struct Client {
    pub send: SendRequest<Bytes>,
    /// Task that drives the connection. It ends when the server closes the connection.
    pub driver: JoinHandle<Result<(), h2::Error>>,
}

/// Outcome of a unary call.
#[derive(Debug)]
pub enum CallOutcome {
    /// A response with the gRPC status OK.
    Response(Payload),
    /// A gRPC status other than OK, with its message.
    Status(String, String),
    /// The stream was reset, or the connection was lost.
    Broken(h2::Error),
}

impl CallOutcome {
    pub fn expect_response(self) -> Payload {
        match self {
            CallOutcome::Response(payload) => payload,
            other => panic!("no answer: {other:?}"),
        }
    }

    /// `resultCode` and `errorCode` of the response.
    pub fn result_and_error_code(self) -> (i32, i32) {
        let payload = self.expect_response();
        let json = json(&payload);
        let code = |name: &str| json[name].as_i64().and_then(|code| i32::try_from(code).ok());
        (
            code("resultCode").expect("a number"),
            code("errorCode").expect("a number"),
        )
    }

    pub fn status(self) -> String {
        match self {
            CallOutcome::Status(status, _) => status,
            other => panic!("not a status: {other:?}"),
        }
    }
}

/// Parses the body of a payload as JSON.
pub fn json(payload: &Payload) -> serde_json::Value {
    serde_json::from_slice(payload.json()).expect("JSON")
}

impl Client {
    pub async fn from_stream(bytes: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> Client {
        Client::from_builder(h2::client::Builder::new(), bytes).await
    }

    pub async fn from_builder(
        builder: h2::client::Builder,
        bytes: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    ) -> Client {
        let (send, connection) = builder.handshake(bytes).await.expect("a connection");
        let driver = tokio::spawn(connection);
        Client { send, driver }
    }

    pub async fn connect(address: std::net::SocketAddr) -> Client {
        Client::from_stream(TcpStream::connect(address).await.expect("a connection")).await
    }

    /// Opens a connection and registers it like an SDK: server check, stream, setup.
    pub async fn register_connection(self) -> (Client, Stream, String) {
        let mut client = self;
        let id = client.server_check().await;
        let mut stream = client.open_stream().await;
        stream.send(&setup_request()).await;
        assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
        (client, stream, id)
    }

    /// Like [`Client::register_connection`], with the given setup request and address. Retries while the node is still
    /// starting, as SDKs do.
    pub async fn connect_with_setup(
        address: std::net::SocketAddr,
        setup: &ConnectionSetupRequest<'_>,
        ip: &str,
    ) -> (Client, Stream) {
        let mut client = Client::connect(address).await;
        wait_until("the node accepts clients", async || {
            client
                .call(&ServerCheckRequest::default())
                .await
                .result_and_error_code()
                .0
                != 300
        })
        .await;
        let mut stream = client.open_stream().await;
        let setup = nacos::request_frame(setup, &[], ip);
        stream.send_raw(setup).await.expect("the stream takes it");
        assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
        (client, stream)
    }

    /// Sends a `ServerCheckRequest` and returns the connection ID.
    pub async fn server_check(&mut self) -> String {
        let response = self.call(&ServerCheckRequest::default()).await.expect_response();
        assert_eq!(
            response.type_name(),
            ServerCheckResponse::TYPE,
            "{:?}",
            json(&response)
        );
        let check: ServerCheckResponse<'_> = response.read().expect("a response");
        assert!(check.success && check.support_ability_negotiation);
        check.connection_id.into_owned()
    }

    pub async fn health_check(&mut self) -> CallOutcome {
        self.call(&HealthCheckRequest::default()).await
    }

    pub async fn call<M: Message>(&mut self, message: &M) -> CallOutcome {
        self.send_raw(nacos::request_frame(message, &[], "10.1.2.3"))
            .await
    }

    /// Sends a payload with an arbitrary type and body.
    pub async fn call_with_type(&mut self, type_name: &str, body: &[u8]) -> CallOutcome {
        self.send_raw(encode_payload_frame(type_name, body)).await
    }

    /// Sends arbitrary bytes as the body of a unary call.
    pub async fn send_raw(&mut self, frame: Bytes) -> CallOutcome {
        self.send_raw_with_headers(&[], frame).await
    }

    pub async fn send_raw_with_headers(
        &mut self,
        headers: &[(&'static str, &str)],
        frame: Bytes,
    ) -> CallOutcome {
        match with_timeout("an answer", self.exchange(headers, frame)).await {
            Ok(outcome) => outcome,
            Err(error) => CallOutcome::Broken(error),
        }
    }

    async fn exchange(
        &mut self,
        headers: &[(&'static str, &str)],
        frame: Bytes,
    ) -> Result<CallOutcome, h2::Error> {
        let (response, body) = self.send_headers("/Request/request", headers).await?;
        send_all(body, frame, true).await?;
        let (head, mut body) = response.await?.into_parts();
        if let Some(status) = head.headers.get("grpc-status") {
            let message = head.headers.get("grpc-message");
            return Ok(CallOutcome::Status(
                header_to_string(status),
                message.map(header_to_string).unwrap_or_default(),
            ));
        }
        let mut decoder = FrameDecoder::default();
        while let Some(chunk) = body.data().await {
            let chunk = chunk?;
            body.flow_control().release_capacity(chunk.len())?;
            decoder.push(chunk);
        }
        let trailers = body.trailers().await?.expect("trailers");
        assert_eq!(trailers["grpc-status"], "0");
        let frame = decoder.next_frame().expect("a frame").expect("a response");
        Ok(CallOutcome::Response(
            Payload::decode(frame.message).expect("a payload"),
        ))
    }

    /// Sends the headers of a request.
    pub async fn send_headers(
        &mut self,
        path: &str,
        headers: &[(&'static str, &str)],
    ) -> Result<(h2::client::ResponseFuture, SendStream<Bytes>), h2::Error> {
        let mut request =
            Request::post(format!("http://server{path}")).header("content-type", "application/grpc");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let mut ready = self.send.clone().ready().await?;
        ready.send_request(request.body(()).expect("a request"), false)
    }

    /// Opens the bidirectional stream.
    pub async fn open_stream(&mut self) -> Stream {
        with_timeout("a stream", self.try_open_stream())
            .await
            .expect("a stream")
    }

    pub async fn try_open_stream(&mut self) -> Result<Stream, String> {
        let started = self.send_headers("/BiRequestStream/requestBiStream", &[]).await;
        let (response, out) = started.map_err(|error| error.to_string())?;
        let (head, body) = response.await.map_err(|error| error.to_string())?.into_parts();
        match head.headers.get("grpc-status") {
            Some(status) => Err(header_to_string(status)),
            None => Ok(Stream {
                out,
                body,
                decoder: FrameDecoder::default(),
            }),
        }
    }

    /// Waits until the server has closed the connection.
    pub async fn wait_until_closed(self) {
        let Client { send, driver } = self;
        let ended = with_timeout("the connection ends", driver).await;
        drop(send);
        drop(ended);
    }
}

/// The bidirectional stream of a client.
pub struct Stream {
    pub out: SendStream<Bytes>,
    pub body: RecvStream,
    decoder: FrameDecoder,
}

impl Stream {
    pub async fn send<M: Message>(&mut self, message: &M) {
        let frame = nacos::request_frame(message, &[], "10.1.2.3");
        self.send_raw(frame).await.expect("the stream takes it");
    }

    pub async fn send_with_type(&mut self, type_name: &str, body: &[u8]) {
        self.send_raw(encode_payload_frame(type_name, body))
            .await
            .expect("the stream takes it");
    }

    pub async fn send_raw(&mut self, mut frame: Bytes) -> Result<(), h2::Error> {
        while !frame.is_empty() {
            self.out.reserve_capacity(frame.len());
            let room = with_timeout("room in the stream", poll_fn(|cx| self.out.poll_capacity(cx))).await;
            let room = room.transpose()?.unwrap_or(0).min(frame.len());
            self.out.send_data(frame.split_to(room), false)?;
        }
        Ok(())
    }

    /// Waits for the next push. Returns `None` if the server has ended the stream in the way that SDKs expect.
    pub async fn next(&mut self) -> Option<Payload> {
        with_timeout("a push", self.try_next())
            .await
            .expect("the stream is open or closed")
    }

    pub async fn try_next(&mut self) -> Result<Option<Payload>, h2::Error> {
        loop {
            if let Some(frame) = self.decoder.next_frame().expect("frames") {
                return Ok(Some(Payload::decode(frame.message).expect("a payload")));
            }
            let Some(chunk) = self.body.data().await else {
                let trailers = self.body.trailers().await?;
                // The status must not be OK: the Python SDK reconnects only after an error.
                assert_eq!(trailers.expect("trailers")["grpc-status"], "14");
                return Ok(None);
            };
            let chunk = chunk?;
            self.body.flow_control().release_capacity(chunk.len())?;
            self.decoder.push(chunk);
        }
    }

    /// Acknowledges a push with an arbitrary response type.
    pub async fn acknowledge(&mut self, push: &Payload, type_name: &str, result_code: i32) {
        let id = json(push)["requestId"]
            .as_str()
            .expect("a push has an id")
            .to_owned();
        let body =
            format!(r#"{{"requestId":"{id}","resultCode":{result_code},"errorCode":0,"success":false}}"#);
        self.send_with_type(type_name, body.as_bytes()).await;
    }
}

/// Builds a connection setup request without abilities, as sent by clients before 2.3.
pub fn setup_request() -> ConnectionSetupRequest<'static> {
    ConnectionSetupRequest {
        client_version: "Nacos-Java-Client:v2.1.0".into(),
        labels: [("source", "sdk"), ("module", "config"), ("AppName", "shop")]
            .into_iter()
            .map(|(label, value)| (label.into(), value.into()))
            .collect(),
        ..ConnectionSetupRequest::default()
    }
}

/// Encodes a payload with an arbitrary type and body as a frame.
pub fn encode_payload_frame(type_name: &str, body: &[u8]) -> Bytes {
    fn encode_field(tag: u8, bytes: &[u8]) -> Vec<u8> {
        let mut out = vec![tag];
        let mut rest = bytes.len();
        while rest >= 0x80 {
            out.push((rest & 0x7f) as u8 | 0x80);
            rest >>= 7;
        }
        out.push(rest as u8);
        out.extend_from_slice(bytes);
        out
    }
    let metadata = encode_field(0x12, &encode_field(0x1a, type_name.as_bytes()));
    let body = encode_field(0x1a, &encode_field(0x12, body));
    encode_grpc_frame(&[metadata, body].concat(), false)
}

/// Encodes arbitrary bytes as one gRPC message.
pub fn encode_grpc_frame(message: &[u8], compressed: bool) -> Bytes {
    let mut frame = Vec::with_capacity(PREFIX_BYTES + message.len());
    frame.push(u8::from(compressed));
    frame.extend_from_slice(&u32::try_from(message.len()).expect("short").to_be_bytes());
    frame.extend_from_slice(message);
    frame.into()
}

async fn send_all(mut stream: SendStream<Bytes>, mut bytes: Bytes, end: bool) -> Result<(), h2::Error> {
    while !bytes.is_empty() {
        stream.reserve_capacity(bytes.len());
        let Some(room) = poll_fn(|cx| stream.poll_capacity(cx)).await.transpose()? else {
            return Ok(());
        };
        let piece = bytes.split_to(room.min(bytes.len()));
        stream.send_data(piece, end && bytes.is_empty())?;
    }
    Ok(())
}

fn header_to_string(value: &http::HeaderValue) -> String {
    value.to_str().unwrap_or_default().to_owned()
}
