//! Connecting, registering and disconnecting.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use proto::nacos::config::ConfigPublishRequest;
use proto::nacos::remote::{ConnectionSetupRequest, HealthCheckRequest, SetupAckRequest};
use proto::nacos::{Message as _, request_frame};
use tokio::time::{Instant, sleep};

use super::support::*;
use rnacos_service::clients::{ClientConnections as _, RedirectTarget};

#[tokio::test(start_paused = true)]
async fn java_handshake_registers_client_with_its_setup() {
    let port = TestGrpcServer::start();
    let (_client, _stream, ours) = port.registered_client().await;
    assert_eq!(&*ours.setup.client_ip, "10.1.2.3");
    assert_eq!(&*ours.setup.version, "Nacos-Java-Client:v2.1.0");
    assert_eq!(&*ours.setup.app_name, "shop");
    assert_eq!(ours.setup.label("Module"), Some("config"));
    let [since, ip, number] = ours.id.split('_').collect::<Vec<_>>()[..] else {
        panic!("{}", ours.id);
    };
    assert!(since.parse::<u64>().is_ok() && number.parse::<u16>().is_ok());
    assert_eq!(ip, "10.0.0.9");
    assert_eq!(port.gateway.connections().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn server_abilities_are_sent_only_if_client_sent_abilities() {
    let port = TestGrpcServer::start();
    let mut client = port.connect_client().await;
    let mut stream = client.open_stream().await;
    let mut with_table = setup_request();
    with_table.ability_table = Some([("fuzzyWatch".into(), true)].into());
    stream.send(&with_table).await;
    let ack = stream.next().await.expect("a setup ack");
    assert_eq!(ack.type_name(), SetupAckRequest::TYPE);
    assert!(json(&ack)["abilityTable"].is_object() && json(&ack)["headers"].is_object());

    let (_other, mut silent, ours) = port.registered_client().await;
    ours.close();
    assert!(silent.next().await.is_none(), "nothing but the end");
}

/// The Rust SDK opens the stream and sends the setup request, then a health check, then a server check. The
/// health check may overtake the setup.
#[tokio::test(start_paused = true)]
async fn early_request_waits_for_setup() {
    let port = TestGrpcServer::start();
    let mut client = port.connect_client().await;
    let mut stream = client.open_stream().await;
    let started = Instant::now();
    let (health, ()) = tokio::join!(client.health_check(), async {
        sleep(Duration::from_millis(100)).await;
        stream.send(&setup_request()).await;
    });
    assert_eq!(health.result_and_error_code(), (200, 0));
    assert_eq!(started.elapsed(), Duration::from_millis(100), "and no longer");
    client.server_check().await;
}

#[tokio::test(start_paused = true)]
async fn connection_without_setup_gets_unregistered_error() {
    let port = TestGrpcServer::start();
    let mut client = port.connect_client().await;
    let started = Instant::now();
    assert_eq!(client.health_check().await.result_and_error_code(), (301, 301));
    assert_eq!(started.elapsed(), Duration::from_millis(200));
    let mut stream = client.open_stream().await;
    stream.send(&setup_request()).await;
    assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
    // The end of the stream unregisters the client, and later requests do not wait for a registration.
    stream.out.send_data(bytes::Bytes::new(), true).expect("the end");
    assert!(stream.next().await.is_none());
    let started = Instant::now();
    assert_eq!(client.health_check().await.result_and_error_code(), (301, 301));
    assert_eq!(started.elapsed(), Duration::ZERO);
    // The Python SDK registers again only if the error code is outside the range 300 to 399.
    let agent = (
        "user-agent",
        "grpc-python-asyncio/1.71.0 grpc-c/46.0.0 (linux; chttp2)",
    );
    let health = request_frame(&HealthCheckRequest::default(), &[], "10.1.2.3");
    assert_eq!(
        client
            .send_raw_with_headers(&[agent], health)
            .await
            .result_and_error_code(),
        (500, 500)
    );
    assert!(port.gateway.connections().is_empty());
    // The same connection can register again.
    client.register_connection().await;
    assert_eq!(port.gateway.connections().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn starting_node_rejects_clients() {
    let port = TestGrpcServer::start_unready();
    let mut client = port.connect_client().await;
    for kind in ["ServerCheckRequest", "HealthCheckRequest", "WhoKnows"] {
        assert_eq!(
            client.call_with_type(kind, b"{}").await.result_and_error_code(),
            (300, 300),
            "{kind}"
        );
    }
    let mut stream = client.open_stream().await;
    stream.send(&setup_request()).await;
    assert!(stream.next().await.is_none());
    client.wait_until_closed().await;
    assert!(port.gateway.connections().is_empty());
    assert_eq!(port.metrics.setups_refused.load(Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn leaderless_node_accepts_clients_but_rejects_config_requests() {
    let port = TestGrpcServer::start_unready();
    port.gateway.readiness.allow_naming_requests();
    let (mut client, _stream, _) = port.registered_client().await;
    assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
    let started = Instant::now();
    assert_eq!(
        client
            .call_with_type("ConfigQueryRequest", b"{\"dataId\":\"1\"}")
            .await
            .result_and_error_code(),
        (300, 300)
    );
    assert_eq!(
        started.elapsed(),
        Duration::from_secs(2),
        "a leader might have been found"
    );
    // The request succeeds if a leader is found while it waits.
    let started = Instant::now();
    let (found, ()) = tokio::join!(
        client.call_with_type("ConfigQueryRequest", b"{\"dataId\":\"1\"}"),
        async {
            sleep(Duration::from_millis(300)).await;
            port.gateway.readiness.set_up_to_date();
        }
    );
    assert_eq!(found.result_and_error_code(), (200, 0));
    assert_eq!(started.elapsed(), Duration::from_millis(300));
    assert!(port.gateway.readiness.is_up_to_date());
    port.gateway.readiness.allow_naming_requests();
    assert!(port.gateway.readiness.is_up_to_date(), "what was reached stays");
}

#[tokio::test(start_paused = true)]
async fn second_setup_and_second_stream_have_no_effect() {
    let port = TestGrpcServer::start();
    let (mut client, mut stream, ours) = port.registered_client().await;
    stream
        .send(&ConnectionSetupRequest {
            client_version: "another".into(),
            ability_table: Some([].into()),
            ..setup_request()
        })
        .await;
    assert_eq!(client.try_open_stream().await.err().as_deref(), Some("8"));
    assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
    assert!(!ours.is_unregistered());
    assert_eq!(
        port.gateway.connections().clients()[0].setup.version,
        ours.setup.version
    );
}

#[tokio::test(start_paused = true)]
async fn client_state_is_dropped_on_disconnect() {
    let port = TestGrpcServer::start();
    let (client, stream, ours) = port.registered_client().await;
    let kept = ours.get_or_init_extension(|| 7_u32).expect("it is there");
    assert_eq!(
        *ours.get_or_init_extension(|| 8_u32).expect("it is there"),
        7,
        "made once"
    );
    let weak = std::sync::Arc::downgrade(&kept);
    drop(kept);
    assert!(weak.upgrade().is_some());
    client.driver.abort();
    drop((client.send, stream));
    sleep(Duration::from_secs(1)).await;
    assert!(weak.upgrade().is_none());
    assert!(ours.is_unregistered() && ours.get_or_init_extension(|| 9_u32).is_none());
    assert!(port.gateway.connections().is_empty());
    assert_eq!(port.metrics.registered.load(Relaxed), 0);
    assert_eq!(port.metrics.open.load(Relaxed), 0);
}

#[tokio::test(start_paused = true)]
async fn idle_client_is_probed_and_kept_if_it_responds() {
    let port = TestGrpcServer::start();
    let (_client, mut stream, ours) = port.registered_client().await;
    let ask = stream.next().await.expect("it is asked");
    assert_eq!(ask.type_name(), "ClientDetectionRequest");
    assert!((20_000..24_000).contains(&ours.idle_ms()), "{}", ours.idle_ms());
    stream.acknowledge(&ask, "WhateverResponse", 200).await;
    sleep(Duration::from_secs(15)).await;
    assert!(!ours.is_unregistered());
    // A client that does not respond to the liveness probe is disconnected.
    let started = Instant::now();
    assert!(stream.next().await.is_some());
    assert!(stream.next().await.is_none(), "its stream is ended");
    assert!(ours.is_unregistered());
    assert!(started.elapsed() < Duration::from_secs(20));
    assert_eq!(port.metrics.detection_closes.load(Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn active_client_is_never_probed() {
    let port = TestGrpcServer::start();
    let (mut client, _stream, ours) = port.registered_client().await;
    for _ in 0..20 {
        sleep(Duration::from_secs(5)).await;
        assert_eq!(client.health_check().await.result_and_error_code(), (200, 0));
    }
    assert_eq!(port.metrics.detections.load(Relaxed), 0);
    assert!(!ours.is_unregistered());
}

#[tokio::test(start_paused = true)]
async fn clients_are_redirected_in_batches_newest_first() {
    let port = TestGrpcServer::start();
    let mut clients = Vec::new();
    for _ in 0..150 {
        clients.push(port.registered_client().await);
    }
    let to = RedirectTarget {
        ip: "10.0.0.2".to_owned(),
        port: 8848,
    };
    let connections = port.gateway.connections();
    assert_eq!(connections.list().len(), 150);
    assert_eq!(connections.redirect_excess(30, Some(&to)), 120);
    sleep(Duration::from_millis(100)).await;
    assert_eq!(port.metrics.resets.load(Relaxed), 100, "the first batch");
    sleep(Duration::from_millis(200)).await;
    assert_eq!(port.metrics.resets.load(Relaxed), 120);
    let mut asked = 0;
    for (_, stream, ours) in &mut clients {
        let Ok(push) = tokio::time::timeout(Duration::from_millis(1), stream.next()).await else {
            continue;
        };
        let push = push.expect("a push");
        assert_eq!(push.type_name(), "ConnectResetRequest");
        let body = json(&push);
        assert_eq!(
            (&body["serverIp"], &body["serverPort"]),
            (&"10.0.0.2".into(), &"8848".into())
        );
        assert_eq!(body["connectionId"], *ours.id);
        asked += 1;
    }
    assert_eq!(asked, 120);
    assert!(!connections.redirect_one("nobody", None));
    assert!(connections.redirect_one(&clients[0].2.id, None));
    let push = clients[0].1.next().await.expect("a push");
    assert!(json(&push).get("serverIp").is_none(), "no recommendation");
}

#[tokio::test(start_paused = true)]
async fn ignored_move_request_of_a_java_config_client_expires_early() {
    let port = TestGrpcServer::start();
    let (_client, _stream, ours) = port.registered_client().await;
    ours.expire_ignored_move_request();
    assert!(!ours.is_asked_to_move());
    assert!(ours.request_reconnect(None));
    sleep(Duration::from_secs(3)).await;
    ours.expire_ignored_move_request();
    assert!(ours.is_asked_to_move(), "it may have queued the request");
    sleep(Duration::from_secs(1)).await;
    assert!(!ours.is_asked_to_move());
}

/// On shutdown, the stream ends immediately, so that the client switches to another node. Pending requests
/// still get a response.
#[tokio::test(start_paused = true)]
async fn shutdown_ends_streams_and_completes_pending_requests() {
    let port = TestGrpcServer::start();
    let (mut client, mut stream, _) = port.registered_client().await;
    let slow = ConfigPublishRequest::default();
    let (response, ()) = tokio::join!(client.call(&slow), async {
        sleep(Duration::from_millis(500)).await;
        let started = Instant::now();
        port.clients.begin();
        assert!(stream.next().await.is_none());
        assert_eq!(started.elapsed(), Duration::ZERO);
    });
    assert_eq!(response.result_and_error_code(), (200, 0));
    assert!(port.clients.wait_for_tasks(Duration::from_secs(1)).await);
    client.wait_until_closed().await;
    // New clients are rejected with a message that the node is stopping.
    let mut late = port.connect_client().await;
    let CallOutcome::Status(status, reason) = late.health_check().await else {
        panic!("it is served");
    };
    assert_eq!((&*status, &*reason), ("14", "this node is stopping"));
    assert_eq!(late.try_open_stream().await.err().as_deref(), Some("14"));
    port.network.begin();
    assert!(port.network.wait_for_tasks(Duration::from_secs(20)).await);
}

/// A stream without a registered client must be ended too, or it would delay shutdown until the timeout.
#[tokio::test(start_paused = true)]
async fn unregistered_stream_does_not_delay_shutdown() {
    let port = TestGrpcServer::start();
    let mut client = port.connect_client().await;
    let mut stream = client.open_stream().await;
    let started = Instant::now();
    port.clients.begin();
    assert!(stream.next().await.is_none());
    client.wait_until_closed().await;
    assert!(port.clients.wait_for_tasks(Duration::from_secs(20)).await);
    assert_eq!(started.elapsed(), Duration::ZERO);
}
