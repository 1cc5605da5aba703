//! Pushes and their acknowledgements.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use proto::nacos::config::ConfigChangeNotifyRequest;
use tokio::time::Instant;

use super::support::*;
use crate::PushError;

const ACK_TIMEOUT: Duration = Duration::from_secs(3);

async fn push_config_change(client: &crate::Client, data_id: &str) -> Result<(), PushError> {
    let message = |id| ConfigChangeNotifyRequest {
        request_id: Some(id),
        data_id: data_id.into(),
        ..ConfigChangeNotifyRequest::default()
    };
    client.push(ACK_TIMEOUT, message).await
}

/// The Go SDK acknowledges config pushes with the type used for naming pushes, and with `success` false despite code
/// 200.
#[tokio::test(start_paused = true)]
async fn ack_is_matched_by_id_regardless_of_type() {
    let port = TestGrpcServer::start();
    let (_client, mut stream, ours) = port.registered_client().await;
    let (first, second, ()) = tokio::join!(
        push_config_change(&ours, "a"),
        push_config_change(&ours, "b"),
        async {
            let (a, b) = (stream.next().await.unwrap(), stream.next().await.unwrap());
            assert_eq!(
                (json(&a)["dataId"].as_str(), json(&b)["dataId"].as_str()),
                (Some("a"), Some("b"))
            );
            assert!(json(&a)["headers"].is_object());
            stream
                .send_with_type(
                    "NotifySubscriberResponse",
                    br#"{"requestId":"999","resultCode":200}"#,
                )
                .await;
            stream
                .send_with_type("NotifySubscriberResponse", br#"{"resultCode":200}"#)
                .await;
            stream.acknowledge(&b, "NotifySubscriberResponse", 500).await;
            stream.acknowledge(&a, "NotifySubscriberResponse", 200).await;
        }
    );
    assert_eq!(first, Ok(()));
    assert!(matches!(second, Err(PushError::Refused { code: 0, .. })));
}

#[tokio::test(start_paused = true)]
async fn ack_without_result_fails_and_missing_ack_times_out() {
    let port = TestGrpcServer::start();
    let (_client, mut stream, ours) = port.registered_client().await;
    let (rejected, ()) = tokio::join!(push_config_change(&ours, "a"), async {
        let push = stream.next().await.unwrap();
        let id = json(&push)["requestId"].as_str().unwrap().to_owned();
        stream
            .send_with_type(
                "ConfigChangeNotifyResponse",
                format!(r#"{{"requestId":"{id}"}}"#).as_bytes(),
            )
            .await;
    });
    assert!(matches!(rejected, Err(PushError::Refused { .. })));
    let started = Instant::now();
    assert_eq!(push_config_change(&ours, "b").await, Err(PushError::TimedOut));
    assert_eq!(started.elapsed(), ACK_TIMEOUT);
    let push = stream.next().await.unwrap();
    stream.acknowledge(&push, "ConfigChangeNotifyResponse", 200).await;
    let pushes = &port.metrics.pushes;
    assert_eq!(
        (pushes.sent.load(Relaxed), pushes.timed_out.load(Relaxed)),
        (2, 1)
    );
}

/// In addition to the usual acknowledgement timeout, the client gets one second per 32 KiB after the last byte has been
/// sent.
#[tokio::test(start_paused = true)]
async fn large_push_does_not_time_out_while_client_reads() {
    const LARGE_PUSH_BYTES: usize = 3 << 20;
    const SMALL_PUSH_BYTES: usize = 6 * (32 << 10);
    let port = TestGrpcServer::start();
    let (mut client, mut stream, ours) = port.registered_client().await;
    let push = |bytes| {
        let message = |id| ConfigChangeNotifyRequest {
            request_id: Some(id),
            ..ConfigChangeNotifyRequest::default()
        };
        let list = bytes::Bytes::from(format!("\"{}\"", "i".repeat(bytes)));
        ours.push_with_json_field(ACK_TIMEOUT, message, "serviceInfo", list.into())
    };
    let (pushed, ()) = tokio::join!(push(LARGE_PUSH_BYTES), async {
        // The client's flow-control window is smaller than the push, so most of the push cannot be sent yet.
        tokio::time::sleep(5 * ACK_TIMEOUT).await;
        let push = stream.next().await.unwrap();
        assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
        tokio::time::sleep(5 * ACK_TIMEOUT).await;
        stream.acknowledge(&push, "NotifySubscriberResponse", 200).await;
    });
    assert_eq!(pushed, Ok(()));
    let (late, sent) = tokio::join!(push(SMALL_PUSH_BYTES), async {
        tokio::time::sleep(ACK_TIMEOUT).await;
        assert!(stream.next().await.is_some());
        Instant::now()
    });
    assert_eq!(late, Err(PushError::TimedOut));
    assert_eq!(sent.elapsed(), ACK_TIMEOUT + Duration::from_secs(6));
    assert_eq!(port.metrics.pushes.sent.load(Relaxed), 2);
}

#[tokio::test(start_paused = true)]
async fn pending_push_fails_on_disconnect() {
    let port = TestGrpcServer::start();
    let (client, mut stream, ours) = port.registered_client().await;
    let (gone, ()) = tokio::join!(push_config_change(&ours, "a"), async {
        assert!(stream.next().await.is_some());
        client.driver.abort();
    });
    assert_eq!(gone, Err(PushError::Disconnected));
    assert_eq!(push_config_change(&ours, "a").await, Err(PushError::Disconnected));
}

/// One client never reads from its socket. It receives fewer and fewer messages, uses bounded memory, delays no other
/// client, and is eventually disconnected.
#[tokio::test(start_paused = true)]
async fn stalled_client_does_not_delay_other_clients() {
    let port = TestGrpcServer::start();
    let (stuck_client, _stuck_stream, stuck) = port.registered_client().await;
    let (_client, mut stream, ours) = port.registered_client().await;
    // The client's connection is no longer polled, so received bytes stay unread.
    let driver = stuck_client.driver;
    driver.abort();
    drop(driver.await);
    // This test needs an open connection that is never read. Aborting the connection task would close it, which another
    // test covers.
    let wire = port.open_connection();
    let mut builder = h2::client::Builder::new();
    builder
        .initial_window_size(1 << 30)
        .initial_connection_window_size(1 << 30);
    let (send, connection) = builder.handshake::<_, bytes::Bytes>(wire).await.unwrap();
    let mut connection = Box::pin(connection);
    let mut client = Client {
        send,
        driver: tokio::spawn(async { Ok(()) }),
    };
    let (mut mute_stream, mute) = tokio::select! {
        registered = async {
            let id = client.server_check().await;
            let mut stream = client.open_stream().await;
            stream.send(&setup_request()).await;
            assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
            (stream, port.gateway.connections().find(&id).unwrap())
        } => registered,
        ended = &mut connection => panic!("{ended:?}"),
    };
    assert!(stuck.is_unregistered());
    let long = "d".repeat(10 << 10);
    let mut busy = 0;
    for _ in 0..200 {
        let pushed = mute.push_unacknowledged(|id| ConfigChangeNotifyRequest {
            request_id: Some(id),
            data_id: long.as_str().into(),
            ..ConfigChangeNotifyRequest::default()
        });
        busy += usize::from(pushed == Err(PushError::Busy));
        tokio::task::yield_now().await;
        tokio::task::yield_now().await;
    }
    assert!(
        (150..200).contains(&busy),
        "{busy} of 200 were not sent: 64 KiB are on the wire, few more wait"
    );
    // Other clients are not affected.
    let started = Instant::now();
    let (pushed, ()) = tokio::join!(push_config_change(&ours, "a"), async {
        let push = stream.next().await.unwrap();
        stream.acknowledge(&push, "ConfigChangeNotifyResponse", 200).await;
    });
    assert_eq!((pushed, started.elapsed()), (Ok(()), Duration::ZERO));
    // The client is disconnected, because not even the liveness probe can be sent to it.
    let started = Instant::now();
    while !mute.is_unregistered() {
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(started.elapsed() < Duration::from_secs(40));
    }
    drop((connection, mute_stream.out.send_data(bytes::Bytes::new(), true)));
}

/// The stream's window is small, but the socket has free space. Messages that do not fit are queued and sent in order.
#[tokio::test(start_paused = true)]
async fn small_window_delays_pushes_and_preserves_order() {
    let port = TestGrpcServer::start();
    let mut builder = h2::client::Builder::new();
    builder.initial_window_size(1_000);
    let client = Client::from_builder(builder, port.open_connection()).await;
    let (_client, mut stream, id) = client.register_connection().await;
    let ours = port.gateway.connections().find(&id).unwrap();
    let mut sent = 0;
    for n in 0..1_000 {
        let pushed = ours.push_unacknowledged(|id| ConfigChangeNotifyRequest {
            request_id: Some(id),
            data_id: n.to_string().into(),
            ..ConfigChangeNotifyRequest::default()
        });
        match pushed {
            Ok(()) => sent += 1,
            Err(error) => {
                assert_eq!(error, PushError::Busy);
                break;
            }
        }
    }
    assert!((300..700).contains(&sent), "64 KiB wait: {sent}");
    for n in 0..sent {
        let push = stream.next().await.unwrap();
        assert_eq!(json(&push)["dataId"].as_str(), Some(n.to_string().as_str()));
    }
    assert!(ours.pushes.queue().stall_duration_ms() == 0);
}

/// A push of ten megabytes reaches a client with a small window if no other message is waiting.
#[tokio::test(start_paused = true)]
async fn maximum_size_push_is_delivered() {
    let port = TestGrpcServer::start();
    let (_client, mut stream, ours) = port.registered_client().await;
    let long = "d".repeat(10_000_000);
    let pushed = ours.push_unacknowledged(|id| ConfigChangeNotifyRequest {
        request_id: Some(id),
        data_id: long.as_str().into(),
        ..ConfigChangeNotifyRequest::default()
    });
    assert_eq!(pushed, Ok(()));
    let push = stream.next().await.unwrap();
    assert_eq!(json(&push)["dataId"].as_str().map(str::len), Some(10_000_000));
}
