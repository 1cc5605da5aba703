//! A minimal Nacos test client on plain HTTP/2. It can do everything that SDKs do, but in any order and with deliberate
//! protocol errors. It is used by the tests in `crates/grpc/src` (in memory and virtual time) and by tests that start a
//! complete server (over sockets).

use std::future::poll_fn;
use std::io::Read as _;

use crate::wait::with_timeout;
use bytes::Bytes;
use flate2::read::GzDecoder;
use h2::client::{ResponseFuture, SendRequest};
use h2::{RecvStream, SendStream};
use harness::frames::{self, STREAM_PATH, UNARY_PATH};
use http::Request;
use proto::grpc::FrameDecoder;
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
        let stream = TcpStream::connect(address).await.expect("a connection");
        stream.set_nodelay(true).expect("a socket option");
        Client::from_stream(stream).await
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

    /// Like [`Client::register_connection`], with the given setup request and address.
    pub async fn connect_with_setup(
        address: std::net::SocketAddr,
        setup: &ConnectionSetupRequest<'_>,
        ip: &str,
    ) -> (Client, Stream) {
        let mut client = Client::connect(address).await;
        client.server_check().await;
        let mut stream = client.open_stream().await;
        let setup = nacos::request_frame(setup, &[], ip);
        stream.send_raw(setup).await.expect("the stream takes it");
        assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
        (client, stream)
    }

    /// Sends a `ServerCheckRequest` and returns the connection ID. Retries while the node is still starting, as SDKs do.
    pub async fn server_check(&mut self) -> String {
        let response = with_timeout("the node accepts clients", async {
            loop {
                let response = self.call(&ServerCheckRequest::default()).await.expect_response();
                if json(&response)["resultCode"] != 300 {
                    return response;
                }
                tokio::time::sleep(std::time::Duration::from_millis(10)).await;
            }
        })
        .await;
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
        let (response, body) = self.send_headers(UNARY_PATH, headers).await?;
        send_all(body, frame, true).await?;
        MessageReader::open(response, headers).await?.outcome().await
    }

    /// Sends the headers of a request.
    pub async fn send_headers(
        &mut self,
        path: &str,
        headers: &[(&'static str, &str)],
    ) -> Result<(ResponseFuture, SendStream<Bytes>), h2::Error> {
        let mut request =
            Request::post(format!("http://localhost{path}")).header("content-type", "application/grpc");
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
        self.try_open_stream_with_headers(&[]).await
    }

    pub async fn try_open_stream_with_headers(
        &mut self,
        headers: &[(&'static str, &str)],
    ) -> Result<Stream, String> {
        let started = self.send_headers(STREAM_PATH, headers).await;
        let (response, out) = started.map_err(|error| error.to_string())?;
        let pushes = MessageReader::open(response, headers).await;
        let pushes = pushes.map_err(|error| error.to_string())?;
        match pushes.head.get("grpc-status") {
            Some(status) => Err(header_to_string(status)),
            None => Ok(Stream { out, pushes }),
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

/// Reads the messages of a unary response or of the bidirectional stream.
pub struct MessageReader {
    head: http::HeaderMap,
    body: RecvStream,
    decoder: FrameDecoder,
    is_gzip_negotiated: bool,
    /// Size of the last message, if it was compressed.
    pub compressed_bytes: Option<usize>,
}

impl MessageReader {
    /// Waits for the headers of the response to a request with the headers `sent`.
    pub async fn open(response: ResponseFuture, sent: &[(&str, &str)]) -> Result<MessageReader, h2::Error> {
        let (head, body) = response.await?.into_parts();
        let is_offered = sent.iter().any(|(name, _)| *name == "grpc-accept-encoding");
        let encoding = head.headers.get("grpc-encoding");
        Ok(MessageReader {
            is_gzip_negotiated: is_offered && encoding.is_some_and(|name| name == "gzip"),
            head: head.headers,
            body,
            decoder: FrameDecoder::default(),
            compressed_bytes: None,
        })
    }

    /// Reads the response to a unary call.
    pub async fn outcome(&mut self) -> Result<CallOutcome, h2::Error> {
        if let Some(status) = self.head.get("grpc-status") {
            let message = self.head.get("grpc-message").map(header_to_string);
            return Ok(CallOutcome::Status(
                header_to_string(status),
                message.unwrap_or_default(),
            ));
        }
        let response = self.next("0").await?.expect("a response");
        assert!(self.next("0").await?.is_none(), "a second response");
        Ok(CallOutcome::Response(response))
    }

    /// Returns the next message, or `None` if the stream ends, which it must do with the status `end`.
    async fn next(&mut self, end: &str) -> Result<Option<Payload>, h2::Error> {
        let mut frame = loop {
            if let Some(frame) = self.decoder.next_frame().expect("frames") {
                break frame;
            }
            let Some(chunk) = self.body.data().await.transpose()? else {
                assert_eq!(self.body.trailers().await?.expect("trailers")["grpc-status"], end);
                return Ok(None);
            };
            self.body.flow_control().release_capacity(chunk.len())?;
            self.decoder.push(chunk);
        };
        self.compressed_bytes = frame.compressed.then_some(frame.message.len());
        if frame.compressed {
            assert!(self.is_gzip_negotiated, "a compressed message needs the header");
            let (mut gzip, mut message) = (GzDecoder::new(&*frame.message), Vec::new());
            gzip.read_to_end(&mut message).expect("gzip");
            frame.message = message.into();
        }
        Ok(Some(Payload::decode(frame.message).expect("a payload")))
    }
}

/// The bidirectional stream of a client.
pub struct Stream {
    pub out: SendStream<Bytes>,
    pub pushes: MessageReader,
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
        // The status must not be OK: the Python SDK reconnects only after an error.
        self.pushes.next("14").await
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
    frames::encode_message(type_name, body, false).into()
}

/// Encodes arbitrary bytes as one gRPC message.
pub fn encode_grpc_frame(message: &[u8], compressed: bool) -> Bytes {
    frames::encode_grpc_frame(message, compressed).into()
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
