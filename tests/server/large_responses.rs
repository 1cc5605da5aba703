//! Large lists and configs: clients that accept gzip get the same data as other clients, in fewer bytes.

use std::io::Read as _;

use bytes::Bytes;
use flate2::read::GzDecoder;
use h2::{RecvStream, SendStream};
use proto::grpc::FrameDecoder;
use proto::nacos::config::{ConfigPublishRequest, ConfigQueryRequest};
use proto::nacos::naming::{BatchInstanceRequest, Instance, ServiceQueryRequest, SubscribeServiceRequest};
use proto::nacos::remote::ConnectionSetupRequest;
use proto::nacos::{self, Message, Payload};
use serde_json::Value;
use support::grpc_client::{self, Client};
use support::grpc_node;
use support::test_server::TestServer;
use support::wait::{until, within};

/// The accepted encodings that the Python SDK sends.
const ACCEPTED_ENCODINGS: &str = "identity, deflate, gzip";

/// A registered client that sends `grpc-accept-encoding`.
struct Reader {
    client: Client,
    accepts: &'static str,
    pushes: Messages,
    _stream: SendStream<Bytes>,
}

/// The messages of a response or of the stream.
struct Messages {
    body: RecvStream,
    decoder: FrameDecoder,
    names_gzip: bool,
}

/// A message as JSON, and its compressed size if it was compressed.
type Received = (Value, Option<usize>);

impl Reader {
    async fn open(server: &TestServer, accepts: &'static str) -> Reader {
        let mut client = Client::connect(server.grpc_address()).await;
        client.check().await;
        let headers = [("grpc-accept-encoding", accepts)];
        let begun = client.begin("/BiRequestStream/requestBiStream", &headers).await;
        let (response, mut stream) = begun.expect("a stream");
        let setup = ConnectionSetupRequest {
            client_version: "Nacos-Python-Client:v3.2.0".into(),
            ..grpc_client::setup()
        };
        stream
            .send_data(nacos::request_frame(&setup, &[], ""), false)
            .expect("it is sent");
        let pushes = Messages::of(response).await;
        until("it is registered", async || {
            client.health().await.codes() == (200, 0)
        })
        .await;
        Reader {
            client,
            accepts,
            pushes,
            _stream: stream,
        }
    }

    async fn ask(&mut self, request: &impl Message) -> Received {
        let headers = [("grpc-accept-encoding", self.accepts)];
        let (response, mut body) = self
            .client
            .begin("/Request/request", &headers)
            .await
            .expect("a stream");
        body.send_data(nacos::request_frame(request, &[], ""), true)
            .expect("it is sent");
        Messages::of(response).await.next().await
    }
}

impl Messages {
    async fn of(response: h2::client::ResponseFuture) -> Messages {
        let (head, body) = within("headers", response).await.expect("an answer").into_parts();
        Messages {
            body,
            decoder: FrameDecoder::default(),
            names_gzip: head
                .headers
                .get("grpc-encoding")
                .is_some_and(|name| name == "gzip"),
        }
    }

    async fn next(&mut self) -> Received {
        let frame = loop {
            if let Some(frame) = self.decoder.next_frame().expect("frames") {
                break frame;
            }
            let chunk = within("a message", self.body.data())
                .await
                .expect("more")
                .expect("bytes");
            self.body
                .flow_control()
                .release_capacity(chunk.len())
                .expect("an open stream");
            self.decoder.push(chunk);
        };
        let mut message = frame.message.to_vec();
        if frame.compressed {
            assert!(self.names_gzip, "a compressed message needs the header");
            message.clear();
            GzDecoder::new(&*frame.message)
                .read_to_end(&mut message)
                .expect("gzip");
        }
        let json = grpc_client::json(&Payload::decode(message.into()).expect("a payload"));
        (json, frame.compressed.then_some(frame.message.len()))
    }
}

/// Sets the instances that this client has in the service `g@@wide`.
async fn provide(provider: &mut grpc_node::Client, count: i32, metadata_bytes: usize) {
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
    let answer = provider.ask(&batch).await.body;
    assert_eq!(answer["resultCode"], 200, "{answer}");
}

fn hosts(message: &Value) -> usize {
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
    let server = TestServer::open(&[]).await;
    let mut provider = grpc_node::Client::at(server.grpc_address()).await;
    provide(&mut provider, 500, 10).await;
    let (mut offers, mut plain) = (
        Reader::open(&server, ACCEPTED_ENCODINGS).await,
        Reader::open(&server, "gzip2").await,
    );
    let ((packed, size), (unpacked, no_size)) = (offers.ask(&query()).await, plain.ask(&query()).await);
    assert_eq!((&packed, hosts(&packed), no_size), (&unpacked, 500, None));
    assert!(size.expect("compressed") < packed.to_string().len() / 10);

    let subscribe = SubscribeServiceRequest {
        request_id: Some("9".into()),
        group_name: "g".into(),
        service_name: "wide".into(),
        subscribe: true,
        ..SubscribeServiceRequest::default()
    };
    provide(&mut provider, 501, 10).await;
    for (reader, is_compressed) in [(&mut offers, true), (&mut plain, false)] {
        let (answer, size) = reader.ask(&subscribe).await;
        assert_eq!((hosts(&answer), size.is_some()), (501, is_compressed));
        assert_eq!(answer["requestId"], "9");
    }
    provide(&mut provider, 502, 10).await;
    for (reader, is_compressed) in [(&mut offers, true), (&mut plain, false)] {
        let (push, size) = reader.pushes.next().await;
        assert_eq!((hosts(&push), size.is_some()), (502, is_compressed));
    }
    let over_http = server
        .get("/nacos/v2/ns/instance/list?groupName=g&serviceName=wide")
        .await;
    let over_http: Value = serde_json::from_str(&over_http.body).expect("JSON");
    assert_eq!(over_http["data"]["hosts"].as_array().map(Vec::len), Some(502));

    provide(&mut provider, 3, 10).await;
    let (short, size) = offers.ask(&query()).await;
    assert_eq!((hosts(&short), size), (3, None));
    server.close().await;
}

#[tokio::test]
async fn large_config_is_identical_on_every_route() {
    for (setting, is_compressed) in [("true", true), ("false", false)] {
        let server = TestServer::open(&[("RNACOS_COMPRESS", setting)]).await;
        let mut writer = grpc_node::Client::at(server.grpc_address()).await;
        let (mut offers, mut plain) = (
            Reader::open(&server, "gzip").await,
            Reader::open(&server, "identity").await,
        );
        let mut query = ConfigQueryRequest {
            data_id: "a".into(),
            group: "g".into(),
            ..ConfigQueryRequest::default()
        };
        // Both versions have the same length.
        for version in ["1", "2"] {
            let content = format!("{version}: \"\u{8ba2}\\\u{1}\"\n").repeat(20_000);
            let publish = ConfigPublishRequest {
                data_id: "a".into(),
                group: "g".into(),
                content: content.as_str().into(),
                ..ConfigPublishRequest::default()
            };
            assert_eq!(writer.ask(&publish).await.body["resultCode"], 200);
            let ((packed, size), (unpacked, no_size)) = (offers.ask(&query).await, plain.ask(&query).await);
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
                let answer = server.get(target).await;
                assert_eq!(answer.header("content-encoding"), None);
                let answer: Value = serde_json::from_str(&answer.body).expect("JSON");
                assert!(
                    answer["code"] == 0 && answer.pointer(place).is_some_and(|text| *text == content),
                    "{target}"
                );
            }
            query.local_md5 = packed["md5"].as_str().map(|md5| md5.to_owned().into());
            assert_eq!(offers.ask(&query).await.0["content"], Value::Null);
        }
        server.close().await;
    }
}

#[tokio::test]
async fn operators_are_warned_before_list_exceeds_sdk_limit() {
    let server = TestServer::open(&[("RNACOS_ENABLE_CONSOLE_AUTH", "false")]).await;
    let mut provider = grpc_node::Client::at(server.grpc_address()).await;
    for (count, is_wide) in [(2_600, true), (100, false)] {
        provide(&mut provider, count, 1_000).await;
        assert_eq!(hosts(&provider.ask(&query()).await.body), count as usize);
        let metrics = server.get("/metrics").await.body;
        let metric = r#"rnacos_naming_wide_list_bytes{namespace="public",service="g@@wide"} 3"#;
        assert_eq!(metrics.contains(metric), is_wide);
        let members = server.get("/nacos/v3/console/rnacos/members").await.body;
        assert_eq!(members.contains("the instance list of service g@@wide"), is_wide);
    }
    server.close().await;
}
