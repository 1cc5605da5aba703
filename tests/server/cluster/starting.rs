//! A node that has not caught up must not report that a config or service does not exist. Clients would delete their
//! cached configs and forget their providers.

use std::net::SocketAddr;

use rnacos::server::Tuning;

use super::writers::request_nacos_api;
use support::cluster::{Cluster, Node};
use support::http::request;
use support::wait::{wait_until, with_timeout};

/// Number of configs. Large enough that a node needs some time to apply them.
const CONFIG_COUNT: usize = 200;
const CONTENT_BYTES: usize = 20_000;

/// Writes configs with this prefix, and then a persistent instance.
async fn write_test_data(address: SocketAddr, name: &str) {
    let content = "x".repeat(CONTENT_BYTES);
    for number in 0..CONFIG_COUNT {
        let body = format!("dataId={name}-{number}&group=g&content={content}");
        assert_eq!(
            request_nacos_api(address, "POST", "/v1/cs/configs", &body).await,
            (200, "true".to_owned())
        );
    }
    let target = format!("/v1/ns/instance?serviceName={name}&ip=10.0.0.1&port=80&ephemeral=false");
    assert_eq!(
        request_nacos_api(address, "POST", &target, "").await,
        (200, "ok".to_owned())
    );
}

/// Queries a starting node until it has all data. Until then it must respond that it is not ready.
async fn assert_never_reports_not_found(address: SocketAddr, name: &str) {
    let config = format!("/v1/cs/configs?dataId={name}-{}&group=g", CONFIG_COUNT - 1);
    let list = format!("/v1/ns/instance/list?serviceName={name}");
    let services = "/v1/ns/service/list?pageNo=1&pageSize=100";
    let knows = async {
        let mut known = 0;
        while known < 3 {
            known = 0;
            for (target, word) in [(&*config, "xxx"), (&*list, "10.0.0.1"), (services, name)] {
                match request_nacos_api(address, "GET", target, "").await {
                    (200, body) if body.contains(word) => known += 1,
                    (503, _) => {}
                    (status, body) => panic!("GET {target} of a starting node: {status} {body}"),
                }
            }
        }
    };
    with_timeout("it catches up", knows).await;
    // The service registry may become ready slightly later than configs.
    wait_until("it is ready", async || {
        readiness_status(address, "x").await == 200
    })
    .await;
}

/// Returns the readiness status for a client with this user agent.
async fn readiness_status(address: SocketAddr, program: &str) -> u16 {
    let request = request(address, "GET", "/nacos/v2/console/health/readiness");
    request.header("user-agent", program).await.status
}

/// Kubernetes routes clients only to ready pods, so its probes must not wait for clients to reconnect.
#[tokio::test(flavor = "multi_thread")]
async fn readiness_waits_for_registry_after_full_restart() {
    let mut cluster = Cluster::start_with_voters(2, Tuning::default()).await;
    let instance = "/v1/ns/instance?serviceName=s&ip=10.0.0.1&port=80";
    let registered = request_nacos_api(cluster.http_addresses()[0], "POST", instance, "").await;
    assert_eq!(registered, (200, "ok".to_owned()));
    let list = "/v1/ns/instance/list?serviceName=s";
    wait_until("the other node lists the instance", async || {
        request_nacos_api(cluster.http_addresses()[1], "GET", list, "")
            .await
            .1
            .contains("10.0.0.1")
    })
    .await;
    let nodes = [
        cluster.take_node(1).stop_keeping_data().await,
        cluster.take_node(2).stop_keeping_data().await,
    ];
    for node in &nodes {
        cluster.add(node.try_start().await.expect("it starts again"));
    }
    let address = cluster.http_addresses()[0];
    wait_until("it is ready", async || {
        readiness_status(address, "kube-probe/1.30").await == 200
    })
    .await;
    let (status, body) = request_nacos_api(address, "GET", list, "").await;
    assert_eq!(status, 503, "{body}");
    assert_eq!(readiness_status(address, "a balancer").await, 500);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_member_reports_starting_instead_of_not_found() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    write_test_data(cluster.http_addresses()[0], "before").await;
    cluster.wait_until_applied().await;
    let behind = cluster.take_node(3).stop_keeping_data().await;
    write_test_data(cluster.http_addresses()[0], "meanwhile").await;
    let back = behind.try_start().await.expect("it starts again");
    assert_never_reports_not_found(back.address(), "meanwhile").await;
    cluster.add(back);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_member_reports_starting_instead_of_not_found() {
    let mut cluster = Cluster::start_with_voters(1, Tuning::default()).await;
    write_test_data(cluster.http_addresses()[0], "before").await;
    let new = Node::with_empty_data_dir(2).with_join_address(cluster.peer_address());
    let new = new.try_start().await.expect("it joins");
    assert_never_reports_not_found(new.address(), "before").await;
    cluster.add(new);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leaderless_node_serves_local_data_and_never_reports_not_found() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    write_test_data(cluster.http_addresses()[0], "before").await;
    cluster.wait_until_applied().await;
    let last = cluster.take_node(3).stop_keeping_data().await;
    cluster.stop().await;
    let alone = last.try_start().await.expect("it starts again");
    let http = alone.address();
    let known = "/v1/cs/configs?dataId=before-0&group=g";
    // The node waits for a leader before it responds to this request.
    wait_until("it gives up waiting", async || {
        request_nacos_api(http, "GET", known, "").await.0 == 200
    })
    .await;
    let (status, body) = request_nacos_api(http, "GET", "/v1/cs/configs?dataId=unknown&group=g", "").await;
    assert_eq!(status, 503, "{body}");
    alone.stop().await;
}
