//! Large lists and configs: clients that accept gzip get the same data as other clients, in fewer bytes.

use harness::frames::UNARY_PATH;
use proto::nacos::config::{ConfigPublishRequest, ConfigQueryRequest};
use proto::nacos::naming::{BatchInstanceRequest, Instance, ServiceQueryRequest, SubscribeServiceRequest};
use proto::nacos::remote::ConnectionSetupRequest;
use proto::nacos::{self, Message};
use serde_json::Value;
use support::grpc_client::{self, Client, MessageReader, Stream};
use support::grpc_node;
use support::test_server::TestServer;
use support::wait::{wait_until, with_timeout};

/// The accepted encodings that the Python SDK sends.
const ACCEPTED_ENCODINGS: &str = "identity, deflate, gzip";

/// A registered client that sends `grpc-accept-encoding`.
struct CompressionClient {
    client: Client,
    headers: [(&'static str, &'static str); 1],
    stream: Stream,
}

/// A message as JSON, and its compressed size if it was compressed.
type ReceivedMessage = (Value, Option<usize>);

impl CompressionClient {
    async fn open(server: &TestServer, accepts: &'static str) -> CompressionClient {
        let mut client = Client::connect(server.grpc_address()).await;
        client.server_check().await;
        let headers = [("grpc-accept-encoding", accepts)];
        let stream = with_timeout("a stream", client.try_open_stream_with_headers(&headers));
        let mut stream = stream.await.expect("a stream");
        let setup = ConnectionSetupRequest {
            client_version: "Nacos-Python-Client:v3.2.0".into(),
            ..grpc_client::setup_request()
        };
        stream.send(&setup).await;
        wait_until("it is registered", async || {
            client.health_check().await.result_and_error_code() == (200, 0)
        })
        .await;
        CompressionClient {
            client,
            headers,
            stream,
        }
    }

    async fn send_request(&mut self, request: &impl Message) -> ReceivedMessage {
        let started = self.client.send_headers(UNARY_PATH, &self.headers).await;
        let (response, mut body) = started.expect("a stream");
        let frame = nacos::request_frame(request, &[], "");
        body.send_data(frame, true).expect("it is sent");
        let reader = with_timeout("headers", MessageReader::open(response, &self.headers));
        let mut reader = reader.await.expect("a response");
        let outcome = with_timeout("a message", reader.outcome()).await;
        let json = grpc_client::json(&outcome.expect("a response").expect_response());
        (json, reader.compressed_bytes)
    }

    async fn next_push(&mut self) -> ReceivedMessage {
        let push = self.stream.next().await.expect("a push");
        (grpc_client::json(&push), self.stream.pushes.compressed_bytes)
    }
}

/// Sets the instances that this client has in the service `g@@wide`.
async fn register_instances(provider: &mut grpc_node::Client, count: i32, metadata_bytes: usize) {
    let instance = |port| Instance {
        ip: "10.0.0.1".into(),
        port,
        metadata: [("methods".into(), "m".repeat(metadata_bytes).into())].into(),
        ..Instance::default()
    };
    let batch = BatchInstanceRequest {
        group_name: "g".into(),
        service_name: "wide".into(),
        kind: "batchRegisterInstance".into(),
        instances: (1..=count).map(instance).collect(),
        ..BatchInstanceRequest::default()
    };
    let response = provider.send_request(&batch).await.body;
    assert_eq!(response["resultCode"], 200, "{response}");
}

fn instance_count(message: &Value) -> usize {
    message["serviceInfo"]["hosts"].as_array().expect("a list").len()
}

fn query() -> ServiceQueryRequest<'static> {
    ServiceQueryRequest {
        group_name: "g".into(),
        service_name: "wide".into(),
        ..ServiceQueryRequest::default()
    }
}

#[tokio::test]
async fn long_list_is_compressed_if_client_accepts_gzip() {
    let server = TestServer::start_ready(&[]).await;
    let mut provider = server.client().await;
    register_instances(&mut provider, 500, 10).await;
    let (mut offers, mut plain) = (
        CompressionClient::open(&server, ACCEPTED_ENCODINGS).await,
        CompressionClient::open(&server, "gzip2").await,
    );
    let ((packed, size), (unpacked, no_size)) = (
        offers.send_request(&query()).await,
        plain.send_request(&query()).await,
    );
    assert_eq!(
        (&packed, instance_count(&packed), no_size),
        (&unpacked, 500, None)
    );
    assert!(size.expect("compressed") < packed.to_string().len() / 10);

    let subscribe = SubscribeServiceRequest {
        request_id: Some("9".into()),
        group_name: "g".into(),
        service_name: "wide".into(),
        subscribe: true,
        ..SubscribeServiceRequest::default()
    };
    register_instances(&mut provider, 501, 10).await;
    for (reader, is_compressed) in [(&mut offers, true), (&mut plain, false)] {
        let (response, size) = reader.send_request(&subscribe).await;
        assert_eq!((instance_count(&response), size.is_some()), (501, is_compressed));
        assert_eq!(response["requestId"], "9");
    }
    register_instances(&mut provider, 502, 10).await;
    for (reader, is_compressed) in [(&mut offers, true), (&mut plain, false)] {
        let (push, size) = reader.next_push().await;
        assert_eq!((instance_count(&push), size.is_some()), (502, is_compressed));
    }
    let over_http = server
        .get("/nacos/v2/ns/instance/list?groupName=g&serviceName=wide")
        .await;
    let over_http = over_http.json();
    assert_eq!(over_http["data"]["hosts"].as_array().map(Vec::len), Some(502));

    register_instances(&mut provider, 3, 10).await;
    let (short, size) = offers.send_request(&query()).await;
    assert_eq!((instance_count(&short), size), (3, None));
    server.close().await;
}

#[tokio::test]
async fn large_config_is_identical_on_every_route() {
    for (setting, is_compressed) in [("true", true), ("false", false)] {
        let server = TestServer::start_ready(&[("RNACOS_COMPRESS", setting)]).await;
        let mut writer = server.client().await;
        let (mut offers, mut plain) = (
            CompressionClient::open(&server, "gzip").await,
            CompressionClient::open(&server, "identity").await,
        );
        let mut query = ConfigQueryRequest {
            data_id: "a".into(),
            group: "g".into(),
            ..ConfigQueryRequest::default()
        };
        // Publish two config versions of the same length.
        for version in ["1", "2"] {
            let content = format!("{version}: \"\u{8ba2}\\\u{1}\"\n").repeat(20_000);
            let publish = ConfigPublishRequest {
                data_id: "a".into(),
                group: "g".into(),
                content: content.as_str().into(),
                ..ConfigPublishRequest::default()
            };
            assert_eq!(writer.send_request(&publish).await.body["resultCode"], 200);
            let ((packed, size), (unpacked, no_size)) = (
                offers.send_request(&query).await,
                plain.send_request(&query).await,
            );
            assert!(packed == unpacked && packed["content"] == content);
            assert_eq!((size.is_some(), no_size), (is_compressed, None));
            for (target, place) in [
                ("/nacos/v2/cs/config?dataId=a&group=g", "/data"),
                (
                    "/nacos/v2/cs/config?dataId=a&group=g&consistency=linearizable",
                    "/data",
                ),
                ("/nacos/v3/client/cs/config?dataId=a&groupName=g", "/data/content"),
            ] {
                let response = server.get(target).await;
                assert_eq!(response.header("content-encoding"), None);
                let response = response.json();
                assert!(
                    response["code"] == 0 && response.pointer(place).is_some_and(|text| *text == content),
                    "{target}"
                );
            }
            query.local_md5 = packed["md5"].as_str().map(|md5| md5.to_owned().into());
            assert_eq!(offers.send_request(&query).await.0["content"], Value::Null);
        }
        server.close().await;
    }
}

#[tokio::test]
async fn operators_are_warned_before_list_exceeds_sdk_limit() {
    let server = TestServer::start_open().await;
    let mut provider = server.client().await;
    for (count, is_wide) in [(2_600, true), (100, false)] {
        register_instances(&mut provider, count, 1_000).await;
        assert_eq!(
            instance_count(&provider.send_request(&query()).await.body),
            count as usize
        );
        let metrics = server.get("/metrics").await.body;
        let metric = r#"rnacos_naming_wide_list_bytes{namespace="public",service="g@@wide"} 3"#;
        assert_eq!(metrics.contains(metric), is_wide);
        let members = server.get("/nacos/v3/console/rnacos/members").await.body;
        assert_eq!(members.contains("the instance list of service g@@wide"), is_wide);
    }
    server.close().await;
}
