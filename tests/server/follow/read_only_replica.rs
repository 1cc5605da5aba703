//! Multi-site replication: a three-node cluster keeps a read-only replica of a namespace of another cluster.

use std::net::SocketAddr;

use proto::nacos::config::ConfigPublishRequest;
use proto::nacos::naming::{Instance, PersistentInstanceRequest};
use rnacos::server::Tuning;
use serde_json::Value;

use super::{SYNC_PATH, send_ok};
use support::cluster::Cluster;
use support::grpc_node::Client;
use support::http::request;
use support::ports;
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use support::wait::wait_until;

async fn get_data(at: SocketAddr, target: &str) -> Value {
    let body: Value = serde_json::from_str(&request(at, "GET", target).await.body).unwrap_or_default();
    body["data"].clone()
}

const CONFIG_PATH: &str = "/nacos/v1/cs/configs?tenant=dev&group=g&dataId";
const PERSISTENT_INSTANCE_PATH: &str =
    "/nacos/v1/ns/instance?namespaceId=dev&ephemeral=false&serviceName=db&ip=10.0.0.1&port";
const INSTANCE_LIST_PATH: &str =
    "/nacos/v3/console/ns/instance/list?namespaceId=dev&groupName=DEFAULT_GROUP&pageNo=1&pageSize=9";

/// Starts the source cluster with a namespace, a config, and an ephemeral and a persistent instance.
async fn start_source_cluster() -> TestServer {
    // A syncing server expects the gRPC port 1,000 above the HTTP port, as SDKs do.
    start_source_on_port(ports::next_free_port()).await
}

async fn start_source_on_port(port: u16) -> TestServer {
    let port = port.to_string();
    let first = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED, ("RNACOS_HTTP_PORT", port.as_str())]).await;
    let namespace = "/nacos/v1/console/namespaces?customNamespaceId=dev&namespaceName=dev";
    send_ok(&first, "POST", namespace).await;
    send_ok(&first, "POST", &format!("{CONFIG_PATH}=a&content=1")).await;
    send_ok(&first, "POST", &format!("{PERSISTENT_INSTANCE_PATH}=1")).await;
    send_ok(&first, "POST", &register_instance_path(1)).await;
    first
}

/// The request that registers an ephemeral instance.
fn register_instance_path(port: u16) -> String {
    format!("/nacos/v1/ns/instance?namespaceId=dev&serviceName=shop&ip=10.0.0.1&port={port}")
}

fn sync_request_path(first: &TestServer, namespaces: &str) -> String {
    let url = first.address();
    format!("{SYNC_PATH}?readOnly=true&url=http://{url}&namespaces={namespaces}")
}

/// Ports of the instances of the service `shop`, and the cluster that each came from.
async fn shop_service_instances(at: SocketAddr) -> Vec<(u64, Option<String>)> {
    let page = get_data(at, &format!("{INSTANCE_LIST_PATH}&serviceName=shop")).await;
    let rows = page["pageItems"].as_array().cloned().unwrap_or_default();
    let rows = rows.iter().map(|row| {
        let site = row["site"].as_str().map(str::to_owned);
        (row["port"].as_u64().expect("a port"), site)
    });
    rows.collect()
}

/// Asserts that every way to change a config or a persistent instance of the namespace is rejected.
async fn assert_all_writes_rejected(at: SocketAddr, grpc: SocketAddr, owner: &str) {
    let v3 = "namespaceId=dev&groupName=g&dataId=a";
    for (verb, target) in [
        ("POST", format!("{CONFIG_PATH}=a&content=2")),
        ("POST", format!("{CONFIG_PATH}=new&content=2")),
        ("DELETE", format!("{CONFIG_PATH}=a")),
        (
            "POST",
            "/nacos/v2/cs/config?namespaceId=dev&group=g&dataId=a&content=2".to_owned(),
        ),
        (
            "DELETE",
            "/nacos/v2/cs/config?namespaceId=dev&group=g&dataId=a".to_owned(),
        ),
        ("POST", format!("/nacos/v3/admin/cs/config?{v3}&content=2")),
        ("POST", format!("/nacos/v3/console/cs/config?{v3}&content=2")),
        ("DELETE", format!("/nacos/v3/console/cs/config?{v3}")),
        ("POST", format!("{PERSISTENT_INSTANCE_PATH}=2")),
        ("PUT", format!("{PERSISTENT_INSTANCE_PATH}=1&weight=7")),
        ("DELETE", format!("{PERSISTENT_INSTANCE_PATH}=1")),
        (
            "DELETE",
            "/nacos/v1/console/namespaces?namespaceId=dev".to_owned(),
        ),
    ] {
        let response = request(at, verb, &target).await;
        let is_refused = response.status != 200 && response.body.contains(owner);
        assert!(
            is_refused,
            "{verb} {target}: {} {}",
            response.status, response.body
        );
    }
    let mut client = Client::connect_to_address(grpc).await;
    let publish = ConfigPublishRequest {
        tenant: "dev".into(),
        group: "g".into(),
        data_id: "a".into(),
        content: "2".into(),
        ..ConfigPublishRequest::default()
    };
    let rejected = client.send_request(&publish).await;
    assert!(rejected.body.to_string().contains(owner), "{:?}", rejected.body);
    let register = PersistentInstanceRequest {
        namespace: "dev".into(),
        group_name: "DEFAULT_GROUP".into(),
        service_name: "db".into(),
        kind: "registerInstance".into(),
        instance: Instance {
            ip: "10.0.0.1".into(),
            port: 2,
            ephemeral: false,
            ..Instance::default()
        },
        ..PersistentInstanceRequest::default()
    };
    let rejected = client.send_request(&register).await;
    assert!(rejected.body.to_string().contains(owner), "{:?}", rejected.body);
}

#[tokio::test(flavor = "multi_thread")]
async fn replicated_namespace_is_read_only() {
    let first = start_source_cluster().await;
    let owner = format!("http://{}", first.address());
    let beat = |port| register_instance_path(port).replace("instance?", "instance/beat?");
    let second = Cluster::start_with_voters(3, Tuning::default()).await;
    let nodes = second.http_addresses();
    assert_eq!(
        request(nodes[0], "POST", &sync_request_path(&first, ""))
            .await
            .status,
        400
    );
    wait_until("it follows", async || {
        request(nodes[0], "POST", &sync_request_path(&first, "dev"))
            .await
            .status
            == 200
    })
    .await;
    wait_until("every node has the copies", async || {
        send_ok(&first, "PUT", &beat(1)).await;
        let mut has_all = true;
        for node in &nodes {
            let config = request(*node, "GET", &format!("{CONFIG_PATH}=a")).await;
            let db = get_data(*node, &format!("{INSTANCE_LIST_PATH}&serviceName=db")).await;
            has_all &= config.body == "1" && db["totalCount"] == 1;
            has_all &= shop_service_instances(*node).await == [(1, Some(owner.clone()))];
        }
        has_all
    })
    .await;
    for id in 1..=3 {
        let server = second.node(id).server();
        assert_all_writes_rejected(server.http_address(), server.grpc_address(), &owner).await;
    }
    // Other namespaces remain writable, and applications can register in all namespaces.
    let own = "/nacos/v1/cs/configs?group=g&dataId=own&content=1";
    assert_eq!(request(nodes[1], "POST", own).await.status, 200);
    assert_eq!(
        request(nodes[1], "POST", &register_instance_path(2)).await.status,
        200
    );
    send_ok(&first, "POST", &format!("{CONFIG_PATH}=a&content=2")).await;
    wait_until(
        "a change arrives, and both sites' instances are listed",
        async || {
            send_ok(&first, "PUT", &beat(1)).await;
            request(nodes[1], "PUT", &beat(2)).await;
            let here = (2, None);
            request(nodes[2], "GET", &format!("{CONFIG_PATH}=a")).await.body == "2"
                && shop_service_instances(nodes[2]).await == [(1, Some(owner.clone())), here]
        },
    )
    .await;
    // Nothing was synced back, and the replica cluster cannot itself be a sync source.
    assert_eq!(shop_service_instances(first.address()).await, [(1, None)]);
    let listed = first
        .get("/nacos/v1/cs/configs?search=blur&dataId=&group=&pageNo=1&pageSize=9")
        .await;
    assert!(listed.body.contains("\"totalCount\":0"), "{}", listed.body);
    let back = format!("{SYNC_PATH}?readOnly=true&namespaces=dev&url=http://{}", nodes[0]);
    let rejected = first.request("POST", &back).await;
    assert!(
        rejected.status == 400 && rejected.body.contains("is a read-only copy"),
        "{}",
        rejected.body
    );

    first.close().await;
    wait_until("the copies are stale", async || {
        get_data(nodes[0], SYNC_PATH).await["isStale"] == true
    })
    .await;
    for node in &nodes {
        assert_eq!(request(*node, "GET", &format!("{CONFIG_PATH}=a")).await.body, "2");
        assert!(
            shop_service_instances(*node)
                .await
                .contains(&(1, Some(owner.clone())))
        );
    }
    assert_eq!(request(nodes[0], "DELETE", SYNC_PATH).await.status, 200);
    wait_until("the namespace belongs to this site", async || {
        request(nodes[0], "POST", &format!("{CONFIG_PATH}=a&content=3"))
            .await
            .status
            == 200
    })
    .await;
    assert!(
        shop_service_instances(nodes[0])
            .await
            .iter()
            .all(|(port, _)| *port != 1)
    );
    second.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn existing_local_data_is_not_lost() {
    let first = start_source_cluster().await;
    let second = TestServer::start_open().await;
    send_ok(&second, "POST", &format!("{CONFIG_PATH}=a&content=other")).await;
    send_ok(&second, "POST", &format!("{CONFIG_PATH}=old&content=1")).await;
    let beta = "/nacos/v3/admin/cs/config?namespaceId=dev&groupName=g&dataId=a&content=beta&betaIps=10.9.9.9";
    send_ok(&second, "POST", beta).await;
    // Clients can use a namespace that was never created.
    let elsewhere = "/nacos/v1/cs/configs?tenant=unnamed&group=g&dataId=a";
    send_ok(&first, "POST", &format!("{elsewhere}&content=1")).await;
    wait_until("it follows", async || {
        second
            .request("POST", &sync_request_path(&first, "dev,unnamed"))
            .await
            .status
            == 200
    })
    .await;
    wait_until("the configs are copied", async || {
        second.get(&format!("{CONFIG_PATH}=a")).await.body == "1" && second.get(elsewhere).await.body == "1"
    })
    .await;
    wait_until("what exists only here is named", async || {
        let failures = get_data(second.address(), SYNC_PATH).await["failures"].to_string();
        failures.contains("old")
            && failures.contains("only in the local cluster")
            && failures.contains("gray version beta")
    })
    .await;
    let status = get_data(second.address(), SYNC_PATH).await;
    assert_eq!(status["lost"][0]["dataId"], "a", "{status}");
    let stop = "/nacos/v3/admin/cs/config/beta?namespaceId=dev&groupName=g&dataId=a";
    send_ok(&second, "DELETE", stop).await;
    send_ok(&first, "POST", &format!("{CONFIG_PATH}=later&content=1")).await;
    wait_until("another comparison", async || {
        second.get(&format!("{CONFIG_PATH}=later")).await.body == "1"
    })
    .await;
    assert_eq!(second.get(&format!("{CONFIG_PATH}=old")).await.body, "1");
    first.close().await;
    second.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replaced_remote_cluster_is_synced_only_after_confirmation() {
    let (first, second) = (start_source_cluster().await, TestServer::start_open().await);
    send_ok(&first, "POST", &format!("{CONFIG_PATH}=a&content=newer")).await;
    wait_until("it follows", async || {
        second
            .request("POST", &sync_request_path(&first, "dev"))
            .await
            .status
            == 200
    })
    .await;
    let text = async || second.get(&format!("{CONFIG_PATH}=a")).await.body;
    wait_until("the config is copied", async || text().await == "newer").await;
    let port = first.address().port();
    first.close().await;
    let restored = start_source_on_port(port).await;
    wait_until("it pauses", async || {
        let status = get_data(second.address(), SYNC_PATH).await;
        status["isRestored"] == true && status["phase"] == "paused"
    })
    .await;
    assert_eq!(text().await, "newer");
    assert!(
        second
            .get("/metrics")
            .await
            .body
            .contains("\nrnacos_follow_halted 1")
    );
    send_ok(&second, "PUT", &format!("{SYNC_PATH}?action=resume")).await;
    wait_until("the older text is taken", async || text().await == "1").await;
    restored.close().await;
    second.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sync_works_with_any_remote_node() {
    let (mut main, second, stranger) = (
        Cluster::start_with_voters(3, Tuning::default()).await,
        TestServer::start_open().await,
        start_source_cluster().await,
    );
    let nodes = main.http_addresses();
    let begin = async |url: String| {
        let target = format!("{SYNC_PATH}?readOnly=true&namespaces=dev&url={url}");
        second.request("POST", &target).await
    };
    let arrives = async |text: &str| {
        wait_until("the text arrives", async || {
            request(nodes[0], "POST", &format!("{CONFIG_PATH}=a&content={text}")).await;
            second.get(&format!("{CONFIG_PATH}=a")).await.body == text
        })
        .await;
    };
    wait_until("it follows", async || {
        begin(format!("{},{}", nodes[2], nodes[1])).await.status == 200
    })
    .await;
    arrives("1").await;
    main.take_node(3).stop().await;
    arrives("2").await;
    let rejected = begin(stranger.address().to_string()).await;
    assert!(
        rejected.body.contains("finish that sync first"),
        "{}",
        rejected.body
    );
    let rejected = begin(format!("{},{}", nodes[0], stranger.address())).await;
    assert!(
        rejected.body.contains("belongs to a different registry"),
        "{}",
        rejected.body
    );
    assert_eq!(begin(nodes[0].to_string()).await.status, 200);
    arrives("3").await;
    stranger.close().await;
    second.close().await;
    main.stop().await;
}
