//! Copies outlast the loss of a quorum and of a Nacos node, and `finish` asks every Nacos node for its clients.

use std::time::Instant;

use rnacos::server::Tuning;

use super::nacos::{HEARTBEAT_TIMEOUT, MockNacos};
use super::{SYNC_PATH, begin_sync, send_ok, start_sync, sync_status, visible_instances};
use support::cluster::Cluster;
use support::http::request;
use support::test_server::TestServer;
use support::wait::{wait_until, watch_until};

const REGISTRATION: &str = "/nacos/v1/ns/instance?serviceName=shop&ip=10.0.0.1&port=1";
const HEARTBEAT: &str = "/nacos/v1/ns/instance/beat?serviceName=shop&ip=10.0.0.1&port=1";
const COPY: &str = "10.0.0.1:1";

#[tokio::test(flavor = "multi_thread")]
async fn providers_outlast_the_loss_of_the_quorum() {
    let nacos = MockNacos::start();
    nacos.connect("shop", "10.0.0.1", 2);
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    begin_sync(&cluster, &nacos).await;
    let survivor = cluster.http_addresses()[0];
    let both_sides_serve_both = async || {
        request(survivor, "PUT", HEARTBEAT).await;
        let list = request(survivor, "GET", "/nacos/v1/ns/instance/list?serviceName=shop").await;
        list.body.matches("\"port\":").count() == 2 && nacos.listed_instances("shop").len() == 2
    };
    wait_until("the provider is registered", async || {
        request(survivor, "POST", REGISTRATION).await.status == 200
    })
    .await;
    wait_until("both providers are copied", &both_sides_serve_both).await;

    for id in [2, 3] {
        cluster.take_node(id).stop().await;
    }
    watch_until("a default timeout has passed", async || {
        assert!(
            both_sides_serve_both().await,
            "{:?}",
            nacos.listed_instances("shop")
        );
        nacos.silence_of(COPY) > HEARTBEAT_TIMEOUT
    })
    .await;
    assert!(both_sides_serve_both().await);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn providers_outlast_the_only_given_nacos_node() {
    let nacos = MockNacos::start();
    nacos.connect("shop", "10.0.0.1", 2);
    let given_node = nacos.add_node();
    let server = TestServer::start_open().await;
    start_sync(&server, &given_node).await;
    send_ok(&server, "POST", REGISTRATION).await;
    let both_sides_serve_both = async || {
        send_ok(&server, "PUT", HEARTBEAT).await;
        visible_instances(&server, "shop").await.len() == 2 && nacos.listed_instances("shop").len() == 2
    };
    wait_until("both providers are copied", &both_sides_serve_both).await;

    given_node.node().is_stopped = true;
    watch_until("a default timeout has passed", async || {
        assert!(
            both_sides_serve_both().await,
            "{:?}",
            nacos.listed_instances("shop")
        );
        nacos.silence_of(COPY) > HEARTBEAT_TIMEOUT
    })
    .await;
    assert!(both_sides_serve_both().await);

    // The provider stops during the outage.
    send_ok(&server, "DELETE", REGISTRATION).await;
    given_node.node().is_stopped = false;
    wait_until("its copy is removed", async || {
        nacos.listed_instances("shop").len() == 1
    })
    .await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn finish_asks_every_given_node_and_waits_for_ended_long_polls() {
    let nacos = MockNacos::start();
    nacos.publish("g", "app", "1");
    let second = nacos.add_node();
    let third = nacos.add_node();
    let server = TestServer::start_open().await;
    let form = format!("url={},{},{}", nacos.url, second.url, third.url);
    server.post(SYNC_PATH, &form).await.assert_ok();
    wait_until("the first comparison", async || {
        !sync_status(&server).await["lagMs"].is_null()
    })
    .await;

    second.node().connected_ips = vec!["10.0.0.2"];
    nacos.state().long_poll = Some(("10.0.0.3", Instant::now()));
    let result = server.delete(SYNC_PATH).await.json()["data"].take();
    let expected = serde_json::json!([
        {"service": "", "kind": "connection", "who": "10.0.0.2 Nacos-Java-Client:v2.4.3"},
        {"service": "public/g/app", "kind": "listener", "who": "10.0.0.3"},
    ]);
    assert_eq!(result["remaining"], expected, "{result}");

    // Nacos still lists the last long poll of the application that has exited.
    second.node().connected_ips.clear();
    nacos.state().long_poll = Some(("10.0.0.3", Instant::now()));
    third.node().is_stopped = true;
    let result = server.delete(SYNC_PATH).await.json()["data"].take();
    assert_eq!(result["done"], true, "{result}");
    assert!(
        result["warnings"]
            .to_string()
            .contains(&format!("clients of {}", third.url)),
        "{result}"
    );
    server.close().await;
}
