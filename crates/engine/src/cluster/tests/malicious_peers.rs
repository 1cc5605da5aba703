//! Tests with malicious peers: one without the cluster token has no effect, and malformed data from an
//! authenticated one closes only its own stream.

use std::sync::atomic::Ordering;

use bytes::{Bytes, BytesMut};
use h2::client::SendRequest;
use h2::{RecvStream, SendStream};
use http::{Request, Response};
use prost::Message as _;
use raft::{Boot, NodeId};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::support::*;
use crate::cluster::flow_control::next_frame;
use crate::cluster::handshake::{ClientHandshake, Frame};
use crate::cluster::server::{CALL_PATH, HANDSHAKE_PATH, RAFT_PATH};
use crate::cluster::*;

/// For a client without the cluster token, responses on peer paths are indistinguishable from those on unknown paths.
#[tokio::test]
async fn peer_paths_look_unknown_to_unauthenticated_caller() {
    let node = TestNode::start(1);
    let mut send = connect_unauthenticated(node.address, &node.shutdown).await;
    let unknown = send_request(&mut send, "/no.such.Service/Method").await;
    assert_eq!(unknown.headers()["grpc-status"], "12");
    for path in [RAFT_PATH, CALL_PATH, "/rnacos.cluster.Peer/Other"] {
        let response = send_request(&mut send, path).await;
        assert_eq!(
            (response.status(), response.headers()),
            (unknown.status(), unknown.headers()),
            "{path}"
        );
    }
    assert_eq!(node.peer_server.counters().messages.load(Ordering::Relaxed), 0);
}

/// A recorded handshake cannot be replayed on another connection.
#[tokio::test]
async fn replayed_handshake_is_rejected() {
    let node = TestNode::start(1);
    let mut first = connect_unauthenticated(node.address, &node.shutdown).await;
    let (mut to_door, mut from_door, challenge) = begin_handshake(&mut first).await;
    let (hello, _) = ClientHandshake::respond(
        &node.token,
        challenge,
        CallerKind::Member,
        &test_identity(2),
        ExpectedPeer::default(),
    );
    to_door.send_data(hello.to_bytes(), true).unwrap();
    assert!(matches!(
        next_frame(&mut from_door, &mut BytesMut::new()).await,
        Ok(Frame::Response(..))
    ));

    let mut second = connect_unauthenticated(node.address, &node.shutdown).await;
    let (mut to_door, mut from_door, _) = begin_handshake(&mut second).await;
    to_door.send_data(hello.to_bytes(), true).unwrap();
    let response = next_frame(&mut from_door, &mut BytesMut::new()).await.unwrap();
    assert_eq!(response, Frame::Rejected(HandshakeRejection::TokenWrong));
}

#[tokio::test]
async fn connection_allows_only_one_handshake() {
    let node = TestNode::start(1);
    let mut send = connect_unauthenticated(node.address, &node.shutdown).await;
    let _first = begin_handshake(&mut send).await;
    let second = send_request(&mut send, HANDSHAKE_PATH).await;
    assert_eq!(second.headers()["grpc-status"], "12");
}

#[tokio::test]
async fn failed_handshake_closes_connection() {
    let node = TestNode::start(1);
    for garbage in [
        &b"\x02\x00\x00\x00\x20"[..],
        &[2, 0xff, 0xff, 0xff, 0xff],
        &[0; 9000],
        b"",
    ] {
        let stream = TcpStream::connect(node.address).await.unwrap();
        let (mut send, connection) = h2::client::handshake::<_>(stream).await.unwrap();
        let closed = node.shutdown.spawn(connection);
        let (mut to_door, _from_door, _) = begin_handshake(&mut send).await;
        let padded = [garbage, &[0; 32]].concat();
        let _ = to_door.send_data(Bytes::from(padded), true);
        drop((to_door, _from_door, send));
        let _ = tokio::time::timeout(TEST_TIMEOUT, closed)
            .await
            .expect("the door hangs up");
    }
    assert_eq!(node.peer_server.counters().admitted.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn non_http2_data_closes_connection() {
    let (first, second) = start_node_pair().await;
    for garbage in [
        &b"GET / HTTP/1.1\r\nHost: a\r\n\r\n"[..],
        &[0x16, 3, 1, 0, 5, 1, 0, 0, 1, 3],
        &[0; 4096],
    ] {
        let mut stream = TcpStream::connect(second.address).await.unwrap();
        let _ = stream.write_all(garbage).await;
        let mut rest = Vec::new();
        let end = tokio::time::timeout(TEST_TIMEOUT, stream.read_to_end(&mut rest)).await;
        assert!(end.is_ok(), "the listener keeps such a connection");
    }
    first.transport.send(second.id, first.heartbeat(1));
    assert_eq!(second.receive_messages(first.id, 1).await.len(), 1);
}

/// Malformed data closes the stream. Earlier messages are processed, and other streams continue.
#[tokio::test]
async fn malformed_data_closes_only_its_stream() {
    let (first, second) = start_node_pair().await;
    let mut good = BytesMut::new();
    encode(
        &message_from_sender(&test_identity(7), raft::Body::TimeoutNow),
        &mut good,
    )
    .unwrap();
    let in_the_name_of_another = {
        let mut out = BytesMut::new();
        encode(&first.heartbeat(1), &mut out).unwrap();
        out
    };
    let of_another_boot = {
        let mut out = BytesMut::new();
        let later = Identity {
            boot: Boot(2),
            ..test_identity(7)
        };
        encode(&message_from_sender(&later, raft::Body::TimeoutNow), &mut out).unwrap();
        out
    };
    let bad: [&[u8]; 4] = [
        &[0xff; 64],
        &[0, 0, 0, 4, 0, 0, 1, 0],
        &in_the_name_of_another,
        &of_another_boot,
    ];
    for (count, bad) in bad.into_iter().enumerate() {
        let mut send = connect_authenticated(&second, &test_identity(7), &first.shutdown).await;
        let (response, mut stream) = send.send_request(post_request(RAFT_PATH), false).unwrap();
        stream
            .send_data(Bytes::from([&good[..], bad].concat()), false)
            .unwrap();
        assert_eq!(second.receive_messages(NodeId(7), 1).await.len(), 1);
        // The stream reset may arrive before the response headers.
        let error = match response.await {
            Ok(response) => response
                .into_body()
                .data()
                .await
                .expect("a reset")
                .expect_err("a reset"),
            Err(error) => error,
        };
        assert_eq!(error.reason(), Some(h2::Reason::PROTOCOL_ERROR));
        assert_eq!(
            second.peer_server.counters().malformed.load(Ordering::Relaxed),
            count as u64 + 1
        );
    }
    first.transport.send(second.id, first.heartbeat(1));
    assert_eq!(second.receive_messages(first.id, 1).await.len(), 1);
}

/// Messages of unknown kinds, as a newer version may send them, are ignored and counted. The messages after them are
/// processed.
#[tokio::test]
async fn unknown_message_kinds_are_ignored_and_counted() {
    let node = TestNode::start(1);
    let sender = test_identity(7);
    let mut send = connect_authenticated(&node, &sender, &node.shutdown).await;
    let (_response, mut stream) = send.send_request(post_request(RAFT_PATH), false).unwrap();
    let mut head = ::proto::cluster::Message {
        sender_id: 7,
        ..Default::default()
    }
    .encode_to_vec();
    // The kind of a message is the protobuf field that holds its body. No version uses this field number.
    let unknown_kind = 99;
    prost::encoding::bytes::encode(unknown_kind, &vec![0_u8], &mut head);
    let mut bytes = BytesMut::new();
    bytes.extend_from_slice(&(head.len() as u32 + 4).to_be_bytes());
    bytes.extend_from_slice(&(head.len() as u32).to_be_bytes());
    bytes.extend_from_slice(&head);
    let known = message_from_sender(&sender, raft::Body::TimeoutNow);
    encode(&known, &mut bytes).unwrap();
    stream.send_data(bytes.freeze(), false).unwrap();
    assert_eq!(node.receive_messages(NodeId(7), 1).await, [known]);
    assert_eq!(node.peer_server.counters().unknown.load(Ordering::Relaxed), 1);
}

#[tokio::test]
async fn joining_node_and_cli_command_cannot_open_raft_stream() {
    let node = TestNode::start(1);
    for kind in [CallerKind::Joiner, CallerKind::Operator] {
        let credentials = Credentials::new(node.token.clone(), kind, test_identity(7));
        let address = node.address.to_string();
        let dialled = dial::dial(&address, &credentials, ExpectedPeer::default(), TEST_TIMEOUT)
            .await
            .unwrap();
        let connection = dialled.connection;
        drop(node.shutdown.spawn(async move { drop(connection.await) }));
        let response = send_request(&mut { dialled.send }, RAFT_PATH).await;
        assert_eq!(response.headers()["grpc-status"], "12");
    }
}

/// HTTP/2 rapid reset: ten thousand requests, each cancelled immediately.
#[tokio::test]
async fn rapid_reset_does_not_affect_other_callers() {
    let (first, second) = start_node_pair().await;
    let mut taken_back = 0;
    while taken_back < 10_000 {
        let mut send = connect_unauthenticated(second.address, &first.shutdown).await;
        while taken_back < 10_000 {
            let Ok(ready) = send.clone().ready().await else {
                break;
            };
            send = ready;
            let Ok((_response, mut stream)) = send.send_request(post_request("/a.Service/Method"), false)
            else {
                break;
            };
            stream.send_reset(h2::Reason::CANCEL);
            taken_back += 1;
        }
    }
    first.transport.send(second.id, first.heartbeat(1));
    assert_eq!(second.receive_messages(first.id, 1).await.len(), 1);
}

fn post_request(path: &str) -> Request<()> {
    Request::post(format!("http://peer{path}")).body(()).unwrap()
}

async fn send_request(send: &mut SendRequest<Bytes>, path: &str) -> Response<RecvStream> {
    let mut ready = send.clone().ready().await.unwrap();
    let (response, _stream) = ready.send_request(post_request(path), true).unwrap();
    response.await.unwrap()
}

async fn begin_handshake(send: &mut SendRequest<Bytes>) -> (SendStream<Bytes>, RecvStream, [u8; 32]) {
    let (response, stream) = send.send_request(post_request(HANDSHAKE_PATH), false).unwrap();
    let mut body = response.await.unwrap().into_body();
    let Frame::Challenge(challenge) = next_frame(&mut body, &mut BytesMut::new()).await.unwrap() else {
        panic!("no challenge")
    };
    (stream, body, challenge)
}
