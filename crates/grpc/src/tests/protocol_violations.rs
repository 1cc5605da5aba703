//! Clients that violate the protocol.

use std::io::Write;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use proto::nacos;
use proto::nacos::config::{ConfigQueryRequest, ConfigRemoveRequest};
use proto::nacos::remote::HealthCheckRequest;
use tokio::io::AsyncWriteExt;
use tokio::time::Instant;

use super::support::*;

#[tokio::test(start_paused = true)]
async fn request_checks_run_in_nacos_order() {
    let port = TestGrpcServer::start();
    let mut stranger = port.connect_client().await;
    // Before the client registers, the server checks for inter-node requests, unknown types, and requests
    // that need a registration.
    assert_eq!(
        stranger
            .call_with_type("DistroDataRequest", b"no json")
            .await
            .result_and_error_code(),
        (502, 502)
    );
    assert_eq!(
        stranger
            .call_with_type("LockOperationRequest", b"no json")
            .await
            .result_and_error_code(),
        (302, 302)
    );
    assert_eq!(
        stranger.call_with_type("", b"{}").await.result_and_error_code(),
        (302, 302)
    );
    assert_eq!(
        stranger
            .send_raw(encode_grpc_frame(b"", false))
            .await
            .result_and_error_code(),
        (302, 302),
        "no metadata at all"
    );
    assert_eq!(
        stranger
            .call_with_type("ConfigQueryRequest", b"no json")
            .await
            .result_and_error_code(),
        (301, 301)
    );
    // The request body is parsed only after the client has registered.
    let (mut client, _stream, _) = port.registered_client().await;
    for body in [
        &b""[..],
        b"null",
        b"[]",
        b"7",
        b"{",
        b"{\"dataId\":{}}",
        b"\xff\xfe{}",
    ] {
        let codes = client
            .call_with_type("ConfigQueryRequest", body)
            .await
            .result_and_error_code();
        assert_eq!(codes, (502, 502), "{body:?}");
    }
    assert_eq!(
        client
            .call_with_type("ServerReloadRequest", b"{}")
            .await
            .result_and_error_code(),
        (502, 502)
    );
    assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
}

#[tokio::test(start_paused = true)]
async fn unsupported_ai_request_is_rejected_with_expected_type() {
    let port = TestGrpcServer::start();
    let (mut client, _stream, _) = port.registered_client().await;
    for (asked, answered) in [
        ("QueryPromptRequest", "QueryPromptResponse"),
        ("BatchAgentEndpointRequest", "AgentEndpointResponse"),
    ] {
        let response = client
            .call_with_type(asked, br#"{"requestId":"7"}"#)
            .await
            .expect_response();
        assert_eq!(response.type_name(), answered);
        let body = json(&response);
        assert_eq!(
            (&body["resultCode"], &body["errorCode"]),
            (&500.into(), &501.into())
        );
        assert_eq!(body["requestId"], "7");
    }
}

#[tokio::test(start_paused = true)]
async fn failures_use_response_type_that_clients_expect() {
    let port = TestGrpcServer::start();
    let (mut client, _stream, _) = port.registered_client().await;
    let mut tell = async |name: &'static str| {
        let request = ConfigRemoveRequest {
            request_id: Some("7".into()),
            data_id: name.into(),
            ..ConfigRemoveRequest::default()
        };
        let response = client.call(&request).await.expect_response();
        let body = json(&response);
        assert_eq!(body["requestId"], "7");
        (
            response.type_name().to_owned(),
            body["resultCode"].clone(),
            body["errorCode"].clone(),
        )
    };
    let own = || "ConfigRemoveResponse".to_owned();
    let thrown = || "ErrorResponse".to_owned();
    assert_eq!(tell("fine").await, (own(), 200.into(), 0.into()));
    assert_eq!(tell("parameter").await, (own(), 500.into(), 400.into()));
    assert_eq!(
        tell("leader").await,
        (thrown(), 503.into(), 503.into()),
        "nothing was done: retried"
    );
    assert_eq!(
        tell("unknown").await,
        (own(), 500.into(), 500.into()),
        "may be done: not retried"
    );
}

#[tokio::test(start_paused = true)]
async fn handler_panic_returns_error_and_next_request_succeeds() {
    let port = TestGrpcServer::start();
    let (mut client, _stream, _) = port.registered_client().await;
    let panics = ConfigQueryRequest {
        data_id: "x".into(),
        ..ConfigQueryRequest::default()
    };
    assert_eq!(client.call(&panics).await.result_and_error_code(), (500, 500));
    assert_eq!(port.metrics.panics.load(Relaxed), 1);
    assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
}

#[tokio::test(start_paused = true)]
async fn malformed_message_fails_only_its_request() {
    let port = TestGrpcServer::start();
    let (mut client, _stream, _) = port.registered_client().await;
    assert_eq!(
        client.send_raw(Bytes::from_static(b"\x07garbage")).await.status(),
        "13"
    );
    assert_eq!(
        client
            .send_raw(encode_grpc_frame(b"\xff\xff\xff\xff", false))
            .await
            .status(),
        "3"
    );
    assert_eq!(
        client
            .send_raw(Bytes::from_static(b"\x00\xff\xff\xff\xff"))
            .await
            .status(),
        "8"
    );
    // A compressed message without a `grpc-encoding` header.
    assert_eq!(
        client.send_raw(encode_grpc_frame(b"x", true)).await.status(),
        "12"
    );
    let brotli = [("grpc-encoding", "br")];
    assert_eq!(
        client
            .send_raw_with_headers(&brotli, encode_grpc_frame(b"x", true))
            .await
            .status(),
        "12"
    );
    // A stream that ends within a message.
    assert_eq!(
        client
            .send_raw(Bytes::from_static(b"\x00\x00\x00\x00\x09half"))
            .await
            .status(),
        "1"
    );
    assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
    assert_eq!(port.metrics.malformed.load(Relaxed), 5);
}

#[tokio::test(start_paused = true)]
async fn gzip_is_accepted_if_declared() {
    let port = TestGrpcServer::start();
    let (mut client, _stream, _) = port.registered_client().await;
    let plain = nacos::encode_payload(&HealthCheckRequest::default());
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(&plain).unwrap();
    let frame = encode_grpc_frame(&encoder.finish().unwrap(), true);
    let gzip = [("grpc-encoding", "gzip")];
    assert_eq!(
        client
            .send_raw_with_headers(&gzip, frame)
            .await
            .result_and_error_code(),
        (200, 0)
    );
    let mut bomb = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    bomb.write_all(&vec![0; 32 << 20]).unwrap();
    let frame = encode_grpc_frame(&bomb.finish().unwrap(), true);
    assert_eq!(client.send_raw_with_headers(&gzip, frame).await.status(), "8");
}

#[tokio::test(start_paused = true)]
async fn ten_megabyte_messages_work_in_both_directions() {
    let port = TestGrpcServer::start();
    let (mut client, _stream, _) = port.registered_client().await;
    let large = ConfigRemoveRequest {
        tenant: "t".repeat(10_000_000).into(),
        ..ConfigRemoveRequest::default()
    };
    assert_eq!(client.call(&large).await.result_and_error_code(), (200, 0));
    let query = ConfigQueryRequest {
        data_id: "10000000".into(),
        ..ConfigQueryRequest::default()
    };
    let response = client.call(&query).await.expect_response();
    assert_eq!(
        json(&response)["content"].as_str().map(str::len),
        Some(10_000_000)
    );
}

#[tokio::test(start_paused = true)]
async fn incomplete_request_times_out() {
    let port = TestGrpcServer::start();
    let mut client = port.connect_client().await;
    let (response, mut body) = client.send_headers("/Request/request", &[]).await.unwrap();
    body.send_data(Bytes::from_static(b"\x00\x00\x00"), false)
        .unwrap();
    let started = Instant::now();
    let head = response.await.unwrap();
    assert_eq!(head.headers()["grpc-status"], "4");
    assert_eq!(started.elapsed(), Duration::from_secs(30));
}

/// Rapid reset: requests that are cancelled immediately. The connection may be closed as a result, but other
/// connections are not affected and no task leaks.
#[tokio::test(start_paused = true)]
async fn rapid_reset_does_not_affect_other_connections() {
    let port = TestGrpcServer::start();
    let (mut other, _stream, _) = port.registered_client().await;
    let mut client = port.connect_client().await;
    let frame = nacos::request_frame(&HealthCheckRequest::default(), &[], "");
    let mut sent = 0;
    for _ in 0..10_000 {
        let Ok((response, mut body)) = client.send_headers("/Request/request", &[]).await else {
            break;
        };
        let _ = body.send_data(frame.clone(), true);
        body.send_reset(h2::Reason::CANCEL);
        drop(response);
        sent += 1;
        if sent % 100 == 0 {
            assert_eq!(other.health_check().await.result_and_error_code(), (200, 0));
        }
    }
    drop(client);
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(port.metrics.in_flight.load(Relaxed), 0);
    assert_eq!(port.metrics.open.load(Relaxed), 1, "after {sent} resets");
}

#[tokio::test(start_paused = true)]
async fn non_http2_connection_is_closed() {
    let port = TestGrpcServer::start();
    let mut wire = port.open_connection();
    wire.write_all(b"GET / HTTP/1.1\r\nhost: x\r\n\r\n")
        .await
        .unwrap();
    let mut silent = port.open_connection();
    let mut end = Vec::new();
    let read = tokio::io::AsyncReadExt::read_to_end(&mut wire, &mut end).await;
    assert!(read.is_ok());
    let read = tokio::io::AsyncReadExt::read_to_end(&mut silent, &mut end).await;
    assert!(read.is_ok(), "one that says nothing, too");
    assert_eq!(port.metrics.not_http2.load(Relaxed), 2);
}

#[tokio::test(start_paused = true)]
async fn malformed_stream_messages_affect_only_their_stream() {
    let port = TestGrpcServer::start();
    let (mut client, mut stream, ours) = port.registered_client().await;
    stream.send_with_type("Unknown", b"{}").await;
    stream.send_with_type("Unknown", b"no json").await;
    stream
        .send_raw(encode_grpc_frame(b"\xff\xff", false))
        .await
        .unwrap();
    assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
    assert!(!ours.is_unregistered());
    // This message is longer than any valid one, so the rest of the stream cannot be read.
    stream
        .send_raw(Bytes::from_static(b"\x00\x7f\xff\xff\xff"))
        .await
        .unwrap();
    assert!(stream.next().await.is_none());
    client.wait_until_closed().await;
    assert!(ours.is_unregistered());
}

#[tokio::test(start_paused = true)]
async fn incomplete_request_bytes_are_limited_per_connection() {
    let port = TestGrpcServer::start();
    let (mut greedy, _stream, _) = port.registered_client().await;
    let mut started = Vec::new();
    for _ in 0..40 {
        let (response, mut body) = greedy
            .send_headers("/Request/request", &[])
            .await
            .expect("a stream");
        let mut half = encode_grpc_frame(&vec![b'x'; 1 << 20], false).slice(..1 << 20);
        let sent = async {
            while !half.is_empty() {
                body.reserve_capacity(half.len());
                let room = std::future::poll_fn(|cx| body.poll_capacity(cx)).await;
                let Some(Ok(room)) = room else { return };
                if body
                    .send_data(half.split_to(room.min(half.len())), false)
                    .is_err()
                {
                    return;
                }
            }
        };
        sent.await;
        started.push((response, body));
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    let mut rejected = 0;
    for (response, _body) in started {
        let answer = tokio::time::timeout(Duration::from_millis(1), response).await;
        if let Ok(Ok(answer)) = answer {
            assert_eq!(answer.headers()["grpc-status"], "8");
            rejected += 1;
        }
    }
    assert!(
        rejected >= 8,
        "40 MiB where there is room for 32: {rejected} refused"
    );
    let (mut other, _stream, _) = port.registered_client().await;
    assert_eq!(other.health_check().await.result_and_error_code(), (200, 0));
}

/// A `ConnectionSetupRequest` message, split into two halves.
fn split_setup_message(bytes: usize) -> (Bytes, Bytes) {
    let whole = encode_grpc_frame(&vec![0xff; bytes], false);
    let half = whole.len() / 2;
    (whole.slice(..half), whole.slice(half..))
}

#[tokio::test(start_paused = true)]
async fn incomplete_stream_message_is_counted_and_times_out() {
    let port = TestGrpcServer::start();
    let budget = &port.gateway.budgets.grpc_messages;
    let whole_room = || budget.try_reserve(budget.total_bytes()).is_some();
    let mut client = port.connect_client().await;
    let mut stream = client.open_stream().await;
    let started = Instant::now();
    let (first, second) = split_setup_message(1 << 19);
    // The message arrives slowly, but before the timeout.
    for _ in 0..2 {
        stream.send_raw(first.clone()).await.unwrap();
        tokio::time::sleep(Duration::from_secs(20)).await;
        assert!(!whole_room(), "it is counted");
        stream.send_raw(second.clone()).await.unwrap();
        tokio::time::sleep(Duration::from_millis(1)).await;
        assert!(whole_room(), "a message that is whole is not kept");
    }
    // A message that is not complete before the timeout ends the stream, even if single bytes keep arriving.
    let waited = Instant::now();
    stream.send_raw(first).await.unwrap();
    for byte in 0..3 {
        tokio::time::sleep(Duration::from_secs(9)).await;
        stream.send_raw(second.slice(byte..=byte)).await.unwrap();
    }
    assert!(stream.next().await.is_none());
    assert_eq!(waited.elapsed(), Duration::from_secs(30));
    client.wait_until_closed().await;
    assert!(whole_room() && started.elapsed() < Duration::from_secs(75));
}

#[tokio::test(start_paused = true)]
async fn exhausted_budget_rejects_large_stream_messages_but_not_split_acks() {
    let port = TestGrpcServer::start();
    let (mut innocent, mut acknowledging, ours) = port.registered_client().await;
    let (mut other, mut large, theirs) = port.registered_client().await;
    let budget = &port.gateway.budgets.grpc_messages;
    let _all = budget.try_reserve(budget.total_bytes()).expect("a free budget");
    let (first, second) = split_setup_message(1 << 10);
    acknowledging.send_raw(first).await.unwrap();
    assert_eq!(innocent.health_check().await.result_and_error_code(), (200, 0));
    acknowledging.send_raw(second).await.unwrap();
    large.send_raw(split_setup_message(64 << 10).0).await.unwrap();
    assert!(large.next().await.is_none());
    other.health_check().await;
    assert!(theirs.is_unregistered() && !ours.is_unregistered());
}

#[tokio::test(start_paused = true)]
async fn declared_length_is_reserved_before_data_arrives() {
    let port = TestGrpcServer::start();
    let (mut client, _stream, _) = port.registered_client().await;
    let mut started = Vec::new();
    for _ in 0..600 {
        let (response, mut body) = client
            .send_headers("/Request/request", &[])
            .await
            .expect("a stream");
        let sent = body.send_data(encode_grpc_frame(&[0; 1 << 16], false).slice(..9), false);
        sent.expect("the window has room");
        started.push((response, body));
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    let mut rejected = 0;
    for (response, _body) in started {
        let answer = tokio::time::timeout(Duration::from_millis(1), response).await;
        rejected += usize::from(answer.is_ok());
    }
    assert_eq!(rejected, 600 - 512, "64 KiB each, of 32 MiB");
}
