//! A server and clients that act like SDKs, for tests that start a complete server.

use engine::settings::Settings;
use proto::nacos::remote::ConnectionSetupRequest;
use proto::nacos::{self, Message, Payload};
use rnacos::server::Server;
use serde_json::Value;
use tempfile::TempDir;

use crate::grpc_client::{self as client, Stream};
use crate::wait::with_timeout;

/// A server with its own data directory.
pub struct Node {
    server: Server,
    _dir: TempDir,
}

impl Node {
    pub async fn start() -> Node {
        let directory = tempfile::tempdir().expect("a directory");
        let dir = directory.path().display().to_string();
        let settings = Settings::with(&[
            ("RNACOS_DATA_DIR", dir.as_str()),
            ("RNACOS_SDK_HOST", "127.0.0.1"),
            ("RNACOS_HTTP_PORT", "0"),
        ]);
        let server = with_timeout("the server starts", Server::start(settings.expect("settings"))).await;
        Node {
            server: server.expect("a server"),
            _dir: directory,
        }
    }

    pub async fn client(&self) -> Client {
        self.client_with_ip("10.1.2.3").await
    }

    /// Connects a client that reports this address as its own.
    pub async fn client_with_ip(&self, ip: &str) -> Client {
        self.client_with_version("Nacos-Go-Client:v2.3.5", ip).await
    }

    /// Connects a client like an SDK.
    pub async fn client_with_version(&self, version: &'static str, ip: &str) -> Client {
        let setup = ConnectionSetupRequest {
            client_version: version.into(),
            ..client::setup_request()
        };
        let address = self.server.grpc_address();
        let (client, stream) = client::Client::connect_with_setup(address, &setup, ip).await;
        Client { client, stream }
    }

    pub async fn stop(self) {
        assert!(
            with_timeout("the server stops", self.server.stop()).await,
            "everything ends in time"
        );
    }
}

/// A gRPC client that has completed the connection setup.
pub struct Client {
    client: client::Client,
    stream: Stream,
}

impl Client {
    /// Connects to a server at this address.
    pub async fn connect_to_address(address: std::net::SocketAddr) -> Client {
        let setup = ConnectionSetupRequest {
            client_version: "Nacos-Go-Client:v2.3.5".into(),
            ..client::setup_request()
        };
        let (client, stream) = client::Client::connect_with_setup(address, &setup, "10.1.2.3").await;
        Client { client, stream }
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
        self.send_request_with_headers(message, &[]).await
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
