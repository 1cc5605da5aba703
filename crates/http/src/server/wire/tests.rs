//! Tests of the socket adapter: long request lines and connection timeouts.

use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

use super::*;

fn connected_adapter() -> (
    DuplexStream,
    HttpSocketAdapter<DuplexStream>,
    Arc<HttpConnectionState>,
) {
    let (client, server) = duplex(1 << 20);
    let exchange = Arc::new(HttpConnectionState::new(clock::now()));
    (
        client,
        HttpSocketAdapter::new(server, Arc::clone(&exchange)),
        exchange,
    )
}

async fn read_available_bytes(wire: &mut HttpSocketAdapter<DuplexStream>) -> Vec<u8> {
    let mut bytes = vec![0; 8 << 10];
    let n = wire.read(&mut bytes).await.unwrap();
    bytes.truncate(n);
    bytes
}

async fn read_until_end_of_head(wire: &mut HttpSocketAdapter<DuplexStream>) -> Vec<u8> {
    let mut all = Vec::new();
    while !all.ends_with(b"\r\n\r\n") {
        let some = read_available_bytes(wire).await;
        assert!(!some.is_empty(), "the connection ended");
        all.extend(some);
    }
    all
}

fn post_with_long_query(length: usize) -> Vec<u8> {
    format!(
        "POST /nacos/v1/cs/configs?content={} HTTP/1.1\r\nhost: x\r\n\r\n",
        "x".repeat(length)
    )
    .into_bytes()
}

#[tokio::test]
async fn ordinary_requests_pass_unchanged() {
    let (mut client, mut wire, exchange) = connected_adapter();
    for request in ["GET /a?b HTTP/1.1\r\n\r\n", "POST /a?b HTTP/1.1\r\n\r\n"] {
        client.write_all(request.as_bytes()).await.unwrap();
        assert_eq!(read_available_bytes(&mut wire).await, request.as_bytes());
        exchange.begin_request();
        assert_eq!(exchange.take_long_query(), None);
        exchange.end_request(Some(0), clock::now());
        assert!(exchange.is_at_request_boundary.load(Relaxed));
    }
}

#[tokio::test]
async fn query_of_long_post_is_stored_separately() {
    let (mut client, mut wire, exchange) = connected_adapter();
    let length = 300 << 10;
    client.write_all(&post_with_long_query(length)).await.unwrap();
    let head = read_until_end_of_head(&mut wire).await;
    assert_eq!(head, b"POST /nacos/v1/cs/configs HTTP/1.1\r\nhost: x\r\n\r\n");
    exchange.begin_request();
    let Some(LongQuery::Query(query)) = exchange.take_long_query() else {
        panic!("no query")
    };
    assert_eq!(query.len(), "content=".len() + length);
    exchange.end_request(Some(0), clock::now());
    assert!(
        exchange.is_at_request_boundary.load(Relaxed),
        "the next one is rescued too"
    );
}

#[tokio::test]
async fn fragmented_line_is_passed_on_intact() {
    let (mut client, mut wire, _exchange) = connected_adapter();
    for drop in ["PO", "ST /a?", "b HTTP/1.1\r", "\nhost: x\r\n\r\n"] {
        client.write_all(drop.as_bytes()).await.unwrap();
        tokio::task::yield_now().await;
    }
    assert_eq!(
        read_until_end_of_head(&mut wire).await,
        b"POST /a?b HTTP/1.1\r\nhost: x\r\n\r\n"
    );
}

#[tokio::test]
async fn oversized_line_is_rejected_with_readable_reason() {
    let (mut client, mut wire, exchange) = connected_adapter();
    let sender = tokio::task::spawn(async move {
        drop(
            client
                .write_all(&post_with_long_query(LONG_LINE_BYTES_MAX + 1))
                .await,
        );
        let mut response = String::new();
        client.read_to_string(&mut response).await.unwrap();
        response
    });
    assert_eq!(read_until_end_of_head(&mut wire).await, PLACEHOLDER_REQUEST);
    exchange.begin_request();
    assert_eq!(exchange.take_long_query(), Some(LongQuery::TooLong));
    exchange.end_request(None, clock::now());
    wire.write_all(b"414").await.unwrap();
    wire.shutdown().await.unwrap();
    drop(wire);
    assert_eq!(sender.await.unwrap(), "414");
}

/// Bytes that look like a request line are not changed if they are part of a body, or follow a request that is still in
/// hyper's buffer.
#[tokio::test]
async fn lines_are_rewritten_only_at_known_request_start() {
    let (mut client, mut wire, exchange) = connected_adapter();
    client
        .write_all(b"POST /a HTTP/1.1\r\ncontent-length: 99999\r\n\r\n")
        .await
        .unwrap();
    drop(read_available_bytes(&mut wire).await);
    exchange.begin_request();
    let body = [b"POST /x?", "y".repeat(7 << 10).as_bytes()].concat();
    client.write_all(&body).await.unwrap();
    assert_eq!(read_available_bytes(&mut wire).await, body);

    let (mut client, mut wire, exchange) = self::connected_adapter();
    client
        .write_all(b"GET /a HTTP/1.1\r\n\r\nGET /b HTTP/1.1\r\nx: ")
        .await
        .unwrap();
    drop(read_available_bytes(&mut wire).await);
    exchange.begin_request();
    exchange.end_request(Some(0), clock::now());
    client.write_all(&body).await.unwrap();
    assert_eq!(read_available_bytes(&mut wire).await, body);
}

#[tokio::test(start_paused = true)]
async fn head_timeout_is_shorter_than_idle_timeout() {
    let (mut client, mut wire, exchange) = connected_adapter();
    let start = clock::now();
    client.write_all(b"GET /a HTTP").await.unwrap();
    assert_eq!(read_available_bytes(&mut wire).await.len(), 11);
    assert_eq!(
        read_available_bytes(&mut wire).await.len(),
        0,
        "the end of the connection"
    );
    assert_eq!(clock::now() - start, HEAD_TIMEOUT);

    let (mut client, mut wire, exchange_2) = self::connected_adapter();
    drop(exchange);
    client.write_all(b"GET /a HTTP/1.1\r\n\r\n").await.unwrap();
    drop(read_available_bytes(&mut wire).await);
    exchange_2.begin_request();
    tokio::time::sleep(Duration::from_secs(100)).await;
    let idle = clock::now();
    exchange_2.end_request(Some(0), idle);
    assert_eq!(read_available_bytes(&mut wire).await.len(), 0);
    assert_eq!(clock::now() - idle, KEEP_ALIVE_TIMEOUT);
}

#[test]
fn queries_are_split_off_request_lines_only() {
    let split =
        |text: &str| split_query(text.as_bytes(), text.len()).map(|(line, query)| (line, query.to_vec()));
    assert_eq!(
        split("POST /a?b=c HTTP/1.1\r\n"),
        Some((b"POST /a HTTP/1.1\r\n".to_vec(), b"b=c".to_vec()))
    );
    for other in ["POST /a HTTP/1.1\r\n", "POST\n", "?\n", "POST /a?b\n", ""] {
        assert_eq!(split(other), None, "{other:?}");
    }
}
