//! Tests the quotas that are derived from a node's memory size: their usage counts, warnings and rejections.

use proto::nacos::config::{ConfigBatchListenRequest, ListenContext};
use serde_json::Value;
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use support::wait::wait_until;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// Returns the status of the single cluster member from the console API.
async fn single_member_status(server: &TestServer) -> Value {
    let response = server.get("/nacos/v3/console/rnacos/members").await;
    response.json()["data"][0].take()
}

/// Returns the usage and the limit of a quota.
async fn quota_usage(server: &TestServer, of: &str) -> (u64, u64) {
    let member = single_member_status(server).await;
    let shares = member["shares"].as_array().expect("a list");
    let share = shares.iter().find(|share| share["of"] == of).expect("the share");
    let number = |name: &str| share[name].as_u64().expect("a number");
    (number("used"), number("max"))
}

async fn start_server(setting: (&str, &str)) -> TestServer {
    TestServer::start_ready(&[CONSOLE_AUTH_DISABLED, setting]).await
}

#[tokio::test]
async fn quotas_scale_with_memory_and_shrink_as_configs_are_added() {
    let server = start_server(("RNACOS_MEMORY", "10496MiB")).await;
    let (_, before) = quota_usage(&server, "listeners").await;
    assert_eq!(before >> 20, 2_047, "a fifth of 10 GiB");
    let content = "x".repeat(500_000);
    let published = server
        .post(
            "/nacos/v1/cs/configs",
            &format!("dataId=a&group=g&content={content}"),
        )
        .await;
    assert_eq!(published.body, "true");
    wait_until("the config counts", async || {
        before - quota_usage(&server, "listeners").await.1 >= 100_000
    })
    .await;
    server.close().await;
}

#[tokio::test]
async fn client_resources_are_counted_until_disconnect() {
    let server = start_server(("RNACOS_MEMORY", "4GiB")).await;
    let listen = ConfigBatchListenRequest {
        listen: true,
        config_listen_contexts: vec![ListenContext {
            data_id: "a".into(),
            group: "g".into(),
            ..ListenContext::default()
        }],
        ..ConfigBatchListenRequest::default()
    };
    let (mut clients, mut charged) = (Vec::new(), Vec::new());
    for _ in 0..2 {
        let mut client = server.client().await;
        assert_eq!(client.send_request(&listen).await.body["resultCode"], 200);
        clients.push(client);
        charged.push(quota_usage(&server, "listeners").await.0);
    }
    assert_eq!(charged[1] - charged[0], 200, "the name is counted once");
    let registered = server
        .post("/nacos/v1/ns/instance", "serviceName=s&ip=10.0.0.1&port=80")
        .await;
    assert_eq!(registered.body, "ok");
    assert!(quota_usage(&server, "registry").await.0 > 0);
    drop(clients);
    wait_until("nothing is charged", async || {
        quota_usage(&server, "listeners").await.0 == 0
    })
    .await;
    server.close().await;
}

#[tokio::test]
async fn operators_are_warned_before_connections_are_rejected() {
    let server = start_server(("RNACOS_GRPC_CONNECTIONS_MAX", "10")).await;
    let mut clients = Vec::new();
    for _ in 0..8 {
        clients.push(server.client().await);
    }
    assert_eq!(quota_usage(&server, "connections").await, (8, 10));
    let is_told = async || {
        single_member_status(&server).await["notices"]
            .to_string()
            .contains("capacity for connections")
    };
    assert!(!is_told().await);
    clients.push(server.client().await);
    assert!(is_told().await);
    let metrics = server.get("/metrics").await.body;
    assert!(
        metrics.contains("rnacos_capacity_used{of=\"connections\"} 0.9\n"),
        "{metrics}"
    );
    server.close().await;
}

#[tokio::test]
async fn configs_over_memory_limit_are_rejected_but_replaceable() {
    let server = start_server(("RNACOS_MEMORY", "64MiB")).await;
    let publish = async |number: usize| {
        let form = format!(
            "dataId=d{number}&group=g&content={number}{}",
            "x".repeat(1_900_000)
        );
        server.post("/nacos/v1/cs/configs", &form).await
    };
    let mut count = 0;
    let rejection = loop {
        let response = publish(count).await;
        if response.body != "true" {
            break response;
        }
        count += 1;
        assert!(count < 100, "there is no limit");
    };
    assert!(rejection.body.contains("RNACOS_MEMORY"), "{}", rejection.body);
    assert_eq!(publish(0).await.body, "true");
    server.close().await;
}

#[tokio::test]
async fn small_node_accepts_the_largest_config_and_limits_concurrent_bodies() {
    let server = start_server(("RNACOS_MEMORY", "64MiB")).await;
    let form = format!("dataId=large&group=g&content={}", "x".repeat(10 << 20));
    assert_eq!(server.post("/nacos/v1/cs/configs", &form).await.body, "true");

    let mut unfinished = TcpStream::connect(server.address()).await.expect("a connection");
    let head = "POST /nacos/v1/cs/configs HTTP/1.1\r\nhost: localhost\r\ncontent-length: 33554432\r\n\
                expect: 100-continue\r\n\r\n";
    unfinished.write_all(head.as_bytes()).await.expect("it is sent");
    unfinished.read_u8().await.expect("the server reads the body");

    let large = format!("dataId=a&group=g&content={}", "x".repeat(70_000));
    assert_eq!(server.post("/nacos/v1/cs/configs", &large).await.status, 503);
    let small = server
        .post("/nacos/v1/ns/instance", "serviceName=s&ip=10.0.0.1&port=80")
        .await;
    assert_eq!(small.body, "ok");
    drop(unfinished);
    server.close().await;
}
