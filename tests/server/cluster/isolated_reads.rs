//! Reads on a node that has lost contact with the others.

use std::time::{Duration, Instant};

use rnacos::server::Tuning;
use serde_json::json;

use super::writers::request_nacos_api;
use support::cluster::Cluster;
use support::grpc_node::Client;
use support::wait::wait_until;

#[tokio::test(flavor = "multi_thread")]
async fn linearizable_reads_are_rejected_without_majority() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let http = cluster.node(1).address();
    let published = request_nacos_api(http, "POST", "/v2/cs/config", "dataId=c&groupName=g&content=x");
    assert_eq!(published.await.0, 200);
    cluster.wait_until_applied().await;
    cluster.take_node(2).stop().await;
    cluster.take_node(3).stop().await;

    let check = async |target: &str| {
        assert_eq!(
            request_nacos_api(http, "GET", target, "").await.0,
            200,
            "{target}"
        );
        let target = format!("{target}&consistency=linearizable");
        assert_eq!(
            request_nacos_api(http, "GET", &target, "").await.0,
            503,
            "{target}"
        );
    };
    let targets = [
        "/v1/cs/configs?dataId=c&group=g",
        "/v1/cs/configs?dataId=c&group=g&show=all",
        "/v1/cs/configs?search=blur&dataId=&group=&pageNo=1&pageSize=10",
        "/v2/cs/config?dataId=c&group=g",
        "/v3/client/cs/config?dataId=c&groupName=g",
    ];
    futures_util::future::join_all(targets.map(&check)).await;
    cluster.stop().await;
}

/// The Python SDK stops listening for good if it moves while a listen request is in flight.
#[tokio::test(flavor = "multi_thread")]
async fn listen_request_stops_waiting_for_a_leader_when_its_client_is_asked_to_move() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let mut client = Client::connect_to_address(cluster.node(1).grpc_address()).await;
    cluster
        .node(1)
        .post("/nacos/v1/cs/configs", "dataId=c&group=g&content=x")
        .await
        .assert_ok();
    cluster.take_node(2).stop().await;
    cluster.take_node(3).stop().await;

    let node = cluster.node(1);
    let outdated = json!({"dataId": "c", "group": "g", "md5": "0123456789abcdef0123456789abcdef"});
    let body = json!({"listen": true, "configListenContexts": [outdated]}).to_string();
    let listen = client.send_raw_request("ConfigBatchListenRequest", body.as_bytes());
    let started = Instant::now();
    let ask_to_move = async {
        wait_until("the request waits", async || {
            (node.metric("rnacos_config_watches").await == 1).then_some(())
        })
        .await;
        assert_eq!(
            node.get("/nacos/v2/core/loader/reloadCurrent?count=0")
                .await
                .status,
            200
        );
        started.elapsed()
    };
    let (listened, asked_after) = tokio::join!(listen, ask_to_move);
    let message = listened.body["message"].to_string();
    // On a slow machine, the request can time out first.
    assert!(
        message.contains("retry on another node") || asked_after > Duration::from_secs(2),
        "{message}"
    );
    cluster.stop().await;
}

/// Some SDKs never retry a read, and take an error for an empty config.
#[tokio::test(flavor = "multi_thread")]
async fn restarted_node_without_leader_serves_its_own_configs_over_http() {
    let mut cluster = Cluster::start_with_voters(2, Tuning::default()).await;
    let configs = "/nacos/v1/cs/configs?group=g&dataId";
    cluster
        .node(1)
        .post(&format!("{configs}=c"), "content=x")
        .await
        .assert_ok();
    cluster.wait_until_applied().await;
    let first = cluster.take_node(1).stop_keeping_data().await;
    cluster.stop().await;

    let first = first.try_start().await.expect("it starts");
    wait_until("the node has loaded its state", async || {
        first
            .post("/nacos/v1/ns/instance", "serviceName=s&ip=10.0.0.1&port=1")
            .await
            .status
            == 200
    })
    .await;
    let (known, unknown) = (
        first.get(&format!("{configs}=c")),
        first.get(&format!("{configs}=other")),
    );
    let (known, unknown) = tokio::join!(known.into_future(), unknown.into_future());
    assert_eq!((known.status, known.body.as_str()), (200, "x"));
    assert_eq!(unknown.status, 503);
    first.stop().await;
}
