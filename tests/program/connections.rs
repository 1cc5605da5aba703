//! Clients that are slow or frozen must neither lose their connection nor delay a stop.

use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Instant;

use harness::frames::{DATA, END_STREAM, encode_http2_frame};
use harness::grpc::{SdkClient, ignore_pushes};
use serde_json::json;
use support::process::{Node, write_settings};
use support::wait::wait_until_blocking;
use tempfile::TempDir;

use crate::raw_grpc::RawClient;

const HEALTHY_CLIENTS: usize = 99;

/// Starts a node. Returns it with its gRPC port.
fn start_node(dir: &TempDir, settings: &str) -> (Node, u16) {
    let (http, grpc) = write_settings(dir.path(), settings);
    (Node::start(dir.path(), "env", http).ready(), grpc)
}

fn send_http(node: &Node, bytes: &str) -> TcpStream {
    let mut socket = TcpStream::connect(node.http_address()).expect("a connection");
    socket.write_all(bytes.as_bytes()).expect("it is sent");
    socket
}

/// A subscriber whose socket is full of responses, followed by a push.
fn connect_client_that_does_not_read(node: &Node, grpc: u16) -> RawClient {
    let mut client = RawClient::register(grpc);
    let config = json!({"dataId": "large", "group": "g", "content": "x".repeat(50_000)});
    wait_until_blocking("a publish", || client.call("ConfigPublishRequest", &config));
    let service = json!({"serviceName": "s", "groupName": "DEFAULT_GROUP", "subscribe": true});
    wait_until_blocking("a subscription", || {
        client.call("SubscribeServiceRequest", &service)
    });
    for _ in 0..200 {
        client.start_call("ConfigQueryRequest", &json!({"dataId": "large", "group": "g"}));
    }
    let registered = node.send_request("POST", "/nacos/v1/ns/instance?serviceName=s&ip=10.0.0.1&port=80");
    assert_eq!(registered.status, 200);
    client
}

/// The exit code is 0 only if the stop ends before its timeout. Each of these clients alone could delay it beyond that.
#[test]
fn stop_does_not_wait_for_silent_clients() {
    let dir = TempDir::new().expect("a directory");
    let (node, grpc) = start_node(&dir, "RNACOS_SHUTDOWN_TIMEOUT_SECOND=8");
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, grpc));
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let connect = |_| {
        runtime
            .block_on(SdkClient::open(address, ignore_pushes()))
            .expect("a client")
    };
    let _healthy: Vec<SdkClient> = (0..HEALTHY_CLIENTS).map(connect).collect();

    let _frozen = RawClient::register(grpc);
    let _not_reading = connect_client_that_does_not_read(&node, grpc);
    let mut without_message = RawClient::register(grpc);
    let (_, headers) = without_message.encode_call_headers();
    without_message.send(&headers);
    let _without_preface = TcpStream::connect(address).expect("a connection");
    let _without_head = send_http(&node, "POST /nacos/v1/cs/configs HTTP/1.1\r\n");
    let _without_body = send_http(
        &node,
        "POST /nacos/v1/cs/configs HTTP/1.1\r\nContent-Length: 9\r\n\r\n",
    );
    // The node has most likely read all of that when it has answered a later request.
    assert_eq!(node.send_request("GET", "/metrics").status, 200);

    let started = Instant::now();
    node.stop();
    eprintln!("stopped in {:?}", started.elapsed());
}

/// The server responds to a message without waiting for the end of its stream, so that frame arrives on a closed stream.
#[test]
fn late_ends_of_streams_keep_the_connection_open() {
    let dir = TempDir::new().expect("a directory");
    let (node, grpc) = start_node(&dir, "");
    let mut client = RawClient::register(grpc);
    for _ in 0..20 {
        let mut ends = Vec::new();
        for _ in 0..100 {
            let (stream, frames) = client.encode_call("HealthCheckRequest", &json!({}), false);
            client.send(&frames);
            client.read_response(stream);
            ends.extend(encode_http2_frame(DATA, END_STREAM, stream, &[]));
        }
        client.send(&ends);
    }
    assert!(client.call("HealthCheckRequest", &json!({})));
    drop(client);
    node.stop();
}
