//! A client that reconnects twice after a restart keeps its instance, and one that exits does not.

use std::time::{Duration, Instant};

use proto::nacos::naming::{Instance, InstanceRequest};
use rnacos::server::Tuning;
use support::cluster::Cluster;
use support::grpc_node::Client;
use support::wait::wait_until;

/// Longer than a node takes to remove the instance of a client that has exited.
const EXIT_CHECK: Duration = Duration::from_secs(2);

async fn register(client: &mut Client) {
    let request = InstanceRequest {
        service_name: "shop".into(),
        kind: "registerInstance".into(),
        instance: Instance {
            ip: "10.0.0.1".into(),
            port: 80,
            ..Instance::default()
        },
        ..InstanceRequest::default()
    };
    assert_eq!(client.send_request(&request).await.body["resultCode"], 200);
}

async fn is_listed(cluster: &Cluster, node: u64) -> bool {
    let list = cluster
        .node(node)
        .get("/nacos/v1/ns/instance/list?serviceName=shop")
        .await;
    list.body.contains("10.0.0.1")
}

#[tokio::test(flavor = "multi_thread")]
async fn second_reconnect_to_another_node_keeps_the_instance() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let mut before = cluster.node(1).naming_client().await;
    register(&mut before).await;
    for node in 2..=3 {
        wait_until("the instance is replicated", async || {
            is_listed(&cluster, node).await
        })
        .await;
    }
    let stopped = cluster.take_node(1).stop_keeping_data().await;
    cluster.add(stopped.try_start().await.expect("it starts"));
    wait_until("the restarted node is ready", async || {
        is_listed(&cluster, 1).await
    })
    .await;

    let mut first = cluster.node(2).naming_client().await;
    register(&mut first).await;
    let mut second = cluster.node(3).naming_client().await;
    drop(first);
    tokio::time::sleep(EXIT_CHECK).await;
    for node in 1..=3 {
        assert!(is_listed(&cluster, node).await, "node {node}");
    }

    register(&mut second).await;
    drop(second);
    for node in 1..=3 {
        wait_until("the exit is noticed", async || !is_listed(&cluster, node).await).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn exit_is_told_from_a_second_reconnect_while_a_member_is_down() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let mut before = cluster.node(1).naming_client().await;
    register(&mut before).await;
    for node in 2..=3 {
        wait_until("the instance is replicated", async || {
            is_listed(&cluster, node).await
        })
        .await;
    }
    cluster.take_node(1).stop().await;

    let mut first = cluster.node(2).naming_client().await;
    register(&mut first).await;
    let mut second = cluster.node(3).naming_client().await;
    drop(first);
    tokio::time::sleep(EXIT_CHECK).await;
    for node in 2..=3 {
        assert!(is_listed(&cluster, node).await, "node {node}");
    }

    register(&mut second).await;
    drop(second);
    let exited = Instant::now();
    for node in 2..=3 {
        wait_until("the exit is noticed", async || !is_listed(&cluster, node).await).await;
    }
    assert!(
        exited.elapsed() < Duration::from_secs(5),
        "{:?}",
        exited.elapsed()
    );
    cluster.stop().await;
}
