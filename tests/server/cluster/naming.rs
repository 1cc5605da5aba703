//! The service registry while nodes start and stop. An instance that was registered on any node is listed by all, and
//! no node ever returns an empty list because a node has just started or stopped.

use std::net::SocketAddr;

use rnacos::server::Tuning;

use super::writers::request_nacos_api;
use support::cluster::Cluster;
use support::grpc_client::{CallOutcome, Client};
use support::wait::wait_until;

const SERVICE_COUNT: usize = 20;

/// Registers an instance in each service.
async fn register(address: SocketAddr, ip: &str) {
    for service in 0..SERVICE_COUNT {
        let target = format!("/v1/ns/instance?serviceName=s{service}&ip={ip}&port=80");
        assert_eq!(
            request_nacos_api(address, "POST", &target, "").await,
            (200, "ok".to_owned())
        );
    }
}

/// Addresses of a service's instances; `None` while the node responds that it is not ready.
async fn instance_ips(address: SocketAddr, service: usize) -> Option<Vec<String>> {
    let (status, body) = request_nacos_api(
        address,
        "GET",
        &format!("/v1/ns/instance/list?serviceName=s{service}"),
        "",
    )
    .await;
    if status == 503 {
        return None;
    }
    let response: serde_json::Value = serde_json::from_str(&body).expect("JSON");
    let hosts = response["hosts"].as_array().expect("hosts");
    let ip = |host: &serde_json::Value| host["ip"].as_str().expect("an address").to_owned();
    Some(hosts.iter().map(ip).collect())
}

/// Waits until a node lists exactly these instances in every service.
async fn wait_until_listed(address: SocketAddr, expected: &[&str]) {
    for service in 0..SERVICE_COUNT {
        wait_until(
            &format!("s{service} at {address}"),
            async || match instance_ips(address, service).await {
                Some(found) if found == expected => Ok(()),
                other => Err(other),
            },
        )
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn instance_registered_on_any_node_is_listed_on_all() {
    let cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let http = cluster.http_addresses();
    for (node, ip) in http.iter().zip(["10.0.0.1", "10.0.0.2", "10.0.0.3"]) {
        register(*node, ip).await;
    }
    for node in &http {
        wait_until_listed(*node, &["10.0.0.1", "10.0.0.2", "10.0.0.3"]).await;
    }
    for service in 0..SERVICE_COUNT {
        let target = format!("/v1/ns/instance?serviceName=s{service}&ip=10.0.0.2&port=80");
        assert_eq!(request_nacos_api(http[0], "DELETE", &target, "").await.0, 200);
    }
    for node in &http {
        wait_until_listed(*node, &["10.0.0.1", "10.0.0.3"]).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_node_lists_everything_or_reports_not_ready() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let http = cluster.http_addresses();
    register(http[0], "10.0.0.1").await;
    for node in &http {
        wait_until_listed(*node, &["10.0.0.1"]).await;
    }
    let stopped = cluster.take_node(2).stop_keeping_data().await;
    for node in cluster.http_addresses() {
        wait_until_listed(node, &["10.0.0.1"]).await;
    }
    let back = stopped.try_start().await.expect("it starts");
    let address = back.address();
    cluster.add(back);
    for service in 0..SERVICE_COUNT {
        let first = wait_until("it gets ready", async || instance_ips(address, service).await).await;
        assert_eq!(first, ["10.0.0.1"], "s{service}: its first answer");
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn isolated_node_serves_registrations_heartbeats_and_queries() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let http = cluster.http_addresses();
    register(http[0], "10.0.0.1").await;
    wait_until_listed(http[2], &["10.0.0.1"]).await;
    let _others = (
        cluster.take_node(1).stop_keeping_data().await,
        cluster.take_node(2).stop_keeping_data().await,
    );
    register(http[2], "10.0.0.3").await;
    wait_until_listed(http[2], &["10.0.0.1", "10.0.0.3"]).await;
    for service in 0..SERVICE_COUNT {
        for ip in ["10.0.0.1", "10.0.0.3"] {
            let target = format!("/v1/ns/instance/beat?serviceName=s{service}&ip={ip}&port=80");
            let (status, response) = request_nacos_api(http[2], "PUT", &target, "").await;
            let response: serde_json::Value = serde_json::from_str(&response).expect("JSON");
            assert_eq!((status, &response["code"]), (200, &10_200.into()), "{ip}");
        }
    }

    // A proxy offers a heartbeat to every node. Without a majority, each must count it.
    let through_proxy = |method, target: &str| {
        let request = cluster
            .node(3)
            .request(method, &format!("/nacos/v1/ns/instance/{target}"));
        request.header("X-Rnacos-Failover", true)
    };
    wait_until("the node is not current", async || {
        (through_proxy("GET", "list?serviceName=s0").await.status == 503).then_some(())
    })
    .await;
    let beat = [("beat", r#"{"ip":"10.0.0.4","port":80}"#), ("serviceName", "s0")];
    assert_eq!(through_proxy("PUT", "beat").query(&beat).await.status, 503);
    assert_eq!(
        instance_ips(http[2], 0).await.unwrap(),
        ["10.0.0.1", "10.0.0.3", "10.0.0.4"]
    );
    let persistent = through_proxy("PUT", "beat?serviceName=s0&ip=10.0.0.5&port=80&ephemeral=false");
    assert_eq!(persistent.await.status, 503);
    cluster.stop().await;
}

/// Waits until the node accepts a client.
async fn wait_until_accepted(address: SocketAddr) -> Client {
    wait_until("it takes clients", async || {
        let mut client = Client::connect(address).await;
        let codes = client
            .call_with_type("ServerCheckRequest", b"{}")
            .await
            .result_and_error_code();
        (codes == (200, 0)).then_some(client)
    })
    .await
}

/// The registry works without a majority. A node that starts without one accepts clients. It must not respond
/// to config queries in a way that means "deleted".
#[tokio::test(flavor = "multi_thread")]
async fn node_started_without_majority_accepts_clients() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let config = request_nacos_api(
        cluster.http_addresses()[0],
        "POST",
        "/v1/cs/configs",
        "dataId=c&group=g&content=x",
    );
    assert_eq!(config.await.0, 200);
    register(cluster.http_addresses()[1], "10.0.0.1").await;
    cluster.wait_until_applied().await;
    let stopped = cluster.take_node(2).stop_keeping_data().await;
    cluster.take_node(1).stop().await;
    cluster.take_node(3).stop().await;

    let node = stopped.try_start().await.expect("it starts");
    // The other nodes stay down, so a node that waited for a leader would never accept the client.
    let client = wait_until_accepted(node.grpc_address()).await;
    let (mut client, _stream, _) = client.register_connection().await;
    let instance = r#"{"type":"registerInstance","serviceName":"s0","groupName":"DEFAULT_GROUP","namespace":"public",
        "instance":{"ip":"10.0.0.9","port":80,"ephemeral":true}}"#;
    let registered = client
        .call_with_type("InstanceRequest", instance.as_bytes())
        .await;
    assert_eq!(registered.result_and_error_code(), (200, 0));
    for name in ["c", "unheard-of"] {
        let query = format!(r#"{{"dataId":"{name}","group":"g","tenant":""}}"#);
        let response = client
            .call_with_type("ConfigQueryRequest", query.as_bytes())
            .await
            .expect_response();
        let kind = response.type_name().to_owned();
        let reported = (&*kind, CallOutcome::Response(response).result_and_error_code());
        // On a slow machine the query can arrive so late that the node already serves its possibly stale local configs.
        let old = name == "c" && reported == ("ConfigQueryResponse", (200, 0));
        assert!(
            old || reported == ("ErrorResponse", (300, 300)),
            "{name}: {reported:?}"
        );
    }
    // By now the node's grace period for earlier clients has expired, and none of them has registered again.
    let first = wait_until("it gets ready", async || instance_ips(node.address(), 0).await).await;
    assert_eq!(first, ["10.0.0.9"]);
    node.stop().await;
}
