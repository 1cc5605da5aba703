//! Clients that act like SDKs, for tests that start a complete server.

use proto::nacos::remote::ConnectionSetupRequest;
use proto::nacos::{self, Message, Payload};
use serde_json::Value;

use crate::grpc_client::{self as client, Stream};
use crate::test_server::TestServer;
use crate::wait::with_timeout;

/// The client version of the Go SDK.
const GO_SDK_VERSION: &str = "Nacos-Go-Client:v2.3.5";

impl TestServer {
    pub async fn client(&self) -> Client {
        self.client_with_ip("10.1.2.3").await
    }

    /// Connects a client that reports this address as its own.
    pub async fn client_with_ip(&self, ip: &str) -> Client {
        self.client_with_version(GO_SDK_VERSION, ip).await
    }

    /// Connects a client like an SDK.
    pub async fn client_with_version(&self, version: &'static str, ip: &str) -> Client {
        Client::connect(self.grpc_address(), version, ip).await
    }

    /// Connects a client whose labels say that it uses the registry. The others have the labels of a config client.
    pub async fn naming_client(&self) -> Client {
        let setup = ConnectionSetupRequest {
            client_version: GO_SDK_VERSION.into(),
            labels: [("module".into(), "naming".into())].into_iter().collect(),
            ..ConnectionSetupRequest::default()
        };
        Client::connect_with_setup(self.grpc_address(), &setup, "10.1.2.3").await
    }
}

/// A gRPC client that has completed the connection setup.
pub struct Client {
    client: client::Client,
    stream: Stream,
    /// The `accessToken` of its requests.
    token: Option<String>,
}

impl Client {
    /// Connects to a server at this address.
    pub async fn connect_to_address(address: std::net::SocketAddr) -> Client {
        Client::connect(address, GO_SDK_VERSION, "10.1.2.3").await
    }

    async fn connect(address: std::net::SocketAddr, version: &'static str, ip: &str) -> Client {
        let setup = ConnectionSetupRequest {
            client_version: version.into(),
            ..client::setup_request()
        };
        Client::connect_with_setup(address, &setup, ip).await
    }

    pub async fn connect_with_setup(
        address: std::net::SocketAddr,
        setup: &ConnectionSetupRequest<'_>,
        ip: &str,
    ) -> Client {
        let (client, stream) = client::Client::connect_with_setup(address, setup, ip).await;
        Client {
            client,
            stream,
            token: None,
        }
    }

    #[must_use]
    pub fn with_token(mut self, token: &str) -> Client {
        self.token = Some(token.to_owned());
        self
    }
}

/// A response as it was received.
#[derive(Debug)]
pub struct GrpcResponse {
    pub type_name: String,
    pub body: Value,
}

impl GrpcResponse {
    fn from_payload(payload: &Payload) -> GrpcResponse {
        GrpcResponse {
            type_name: payload.type_name().to_owned(),
            body: client::json(payload),
        }
    }
}

impl Client {
    pub async fn send_request<M: Message>(&mut self, message: &M) -> GrpcResponse {
        let token = self.token.clone();
        let header = token.as_deref().map(|token| ("accessToken", token));
        self.send_request_with_headers(message, header.as_slice()).await
    }

    pub async fn send_request_with_headers<M: Message>(
        &mut self,
        message: &M,
        headers: &[(&str, &str)],
    ) -> GrpcResponse {
        let frame = nacos::request_frame(message, headers, "10.1.2.3");
        GrpcResponse::from_payload(&self.client.send_raw(frame).await.expect_response())
    }

    /// Sends a request with an arbitrary body.
    pub async fn send_raw_request(&mut self, type_name: &str, body: &[u8]) -> GrpcResponse {
        GrpcResponse::from_payload(
            &self
                .client
                .call_with_type(type_name, body)
                .await
                .expect_response(),
        )
    }

    /// Waits for the next push.
    pub async fn expect_push(&mut self) -> Payload {
        self.next_push().await.expect("the stream is open")
    }

    /// Waits for the next push. Returns `None` if the server has ended the stream.
    pub async fn next_push(&mut self) -> Option<Payload> {
        let next = async {
            loop {
                let push = self.stream.next().await?;
                if push.type_name() != "ClientDetectionRequest" {
                    return Some(push);
                }
                // The server probes idle clients for liveness. A slow test must not mistake the probe for the push that
                // it expects.
                self.acknowledge(&push, "ClientDetectionResponse").await;
            }
        };
        with_timeout("a push", next).await
    }

    pub async fn acknowledge(&mut self, push: &Payload, type_name: &str) {
        self.stream.acknowledge(push, type_name, 200).await;
    }
}
