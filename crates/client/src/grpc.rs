//! Transports encoded messages to and from the gRPC port of a server. Only this file uses tonic.

use std::convert::Infallible;
use std::error::Error;
use std::fmt::Display;
use std::time::Duration;

use bytes::{Buf as _, BufMut as _, Bytes};
use futures_util::future::BoxFuture;
use futures_util::stream;
use http::uri::PathAndQuery;
use hyper_util::rt::TokioIo;
use proto::nacos::Payload;
use tokio::sync::mpsc;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};

use super::transport::Credentials;
use super::{ClientError, Result, Transport, grpc_connection_error};
use crate::http::{Route, open_http2_stream};

/// Offset of the gRPC port from the HTTP port. SDKs rely on it.
const PORT_OFFSET: u16 = 1_000;
/// Timeout for the response to a unary gRPC request.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a message from the server. A notification contains all instances of its service.
const MESSAGE_BYTES_MAX: usize = 256 << 20;

impl Transport {
    /// Sets the gRPC port, for servers with a non-standard one.
    #[must_use]
    pub fn with_grpc_port(mut self, port: Option<u16>) -> Transport {
        self.grpc_port = port;
        self
    }

    /// Connects to the gRPC port. Also returns the access token, which is empty if there is none.
    pub(super) async fn connect_grpc(&mut self) -> Result<(GrpcChannel, String)> {
        self.log_in().await?;
        if let Credentials::LocalCli(dir, token_of) = &self.credentials {
            // Fetch a new token for each connection, because a node restart invalidates the previous one.
            self.token = token_of(dir);
        }
        let mut route = self.http.route().clone();
        let port = self.grpc_port.or(route.url.port.checked_add(PORT_OFFSET));
        route.url.port =
            port.ok_or_else(|| grpc_unreachable_error("the gRPC port (HTTP port + 1000) is out of range"))?;
        let calls = Grpc::new(connect(route).await?).max_decoding_message_size(MESSAGE_BYTES_MAX);
        Ok((GrpcChannel(calls), self.token.clone().unwrap_or_default()))
    }
}

/// Passes an established connection to tonic, so that addresses and certificates are handled as for HTTP.
async fn connect(route: Route) -> Result<Channel> {
    let scheme = if route.url.is_tls { "https" } else { "http" };
    let origin = format!("{scheme}://{}", route.url.host_header());
    // With `https`, tonic would try to perform the TLS handshake itself.
    let endpoint =
        Endpoint::from_static("http://connected").origin(origin.parse().map_err(grpc_unreachable_error)?);
    let connector = tower::service_fn(move |_| {
        let route = route.clone();
        async move { open_http2_stream(&route).await.map(TokioIo::new) }
    });
    let connected = endpoint.connect_with_connector(connector).await;
    connected.map_err(|error| {
        let cause = std::iter::successors(Some(&error as &dyn Error), |error| (*error).source()).last();
        grpc_unreachable_error(cause.unwrap_or(&error))
    })
}

fn grpc_unreachable_error(reason: impl Display) -> ClientError {
    let text = format!("failed to connect over gRPC: {reason}");
    ClientError::Unreachable(crate::Message::new(&*text, crate::http::tls_failure(&text)))
}

/// A gRPC connection, shared by its clones.
#[derive(Clone)]
pub(super) struct GrpcChannel(Grpc<Channel>);

impl GrpcChannel {
    /// Sends a request and returns the response.
    pub(super) fn request(&mut self, request: Bytes) -> BoxFuture<'_, Result<Payload>> {
        Box::pin(async move {
            self.0
                .ready()
                .await
                .map_err(|error| grpc_connection_error(&error))?;
            let path = PathAndQuery::from_static("/Request/request");
            let response = self.0.unary(Request::new(request), path, PayloadCodec);
            let response = tokio::time::timeout(RESPONSE_TIMEOUT, response).await;
            let response = response.map_err(|_| grpc_connection_error(&"no response within 10 s"))?;
            Ok(response
                .map_err(|error| grpc_connection_error(&error))?
                .into_inner())
        })
    }

    /// Runs the bidirectional stream: sends the messages from `waiting` and passes each server message to `pushes`.
    /// Returns the reason why the stream ended. Nacos sends the response headers only with its first message, so this
    /// must run in a separate task.
    pub(super) async fn run_stream(
        mut self,
        waiting: mpsc::Receiver<Bytes>,
        pushes: &mpsc::Sender<Result<Payload>>,
    ) -> Result<Infallible> {
        let sent = stream::unfold(waiting, async |mut waiting| {
            Some((waiting.recv().await?, waiting))
        });
        self.0
            .ready()
            .await
            .map_err(|error| grpc_connection_error(&error))?;
        let path = PathAndQuery::from_static("/BiRequestStream/requestBiStream");
        let opened = self.0.streaming(Request::new(sent), path, PayloadCodec).await;
        let mut received = opened
            .map_err(|error| grpc_connection_error(&error))?
            .into_inner();
        while let Some(push) = received
            .message()
            .await
            .map_err(|error| grpc_connection_error(&error))?
        {
            pushes
                .send(Ok(push))
                .await
                .map_err(|error| grpc_connection_error(&error))?;
        }
        Err(grpc_connection_error(&"the stream was closed by the server"))
    }
}

/// Codec for gRPC messages: sends already encoded messages and decodes received ones.
#[derive(Clone, Copy, Default)]
struct PayloadCodec;

impl Codec for PayloadCodec {
    type Encode = Bytes;
    type Decode = Payload;
    type Encoder = PayloadCodec;
    type Decoder = PayloadCodec;

    fn encoder(&mut self) -> PayloadCodec {
        PayloadCodec
    }

    fn decoder(&mut self) -> PayloadCodec {
        PayloadCodec
    }
}

impl Encoder for PayloadCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, out: &mut EncodeBuf<'_>) -> std::result::Result<(), Status> {
        out.put(item);
        Ok(())
    }
}

impl Decoder for PayloadCodec {
    type Item = Payload;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> std::result::Result<Option<Payload>, Status> {
        let bytes = from.copy_to_bytes(from.remaining());
        let read = Payload::decode(bytes).map_err(|error| Status::internal(error.to_string()))?;
        Ok(Some(read))
    }
}
