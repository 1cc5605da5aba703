//! The server list reflects the membership, regardless of which nodes are running.

use cli::cluster::ClusterAction;
use support::cluster::{Cluster, Node, RunningNode};
use support::wait::wait_until;

async fn start(mut node: Node, client_address: Option<&'static str>) -> RunningNode {
    node.client_address = client_address;
    node.try_start().await.expect("the node starts")
}

async fn get_server_list(node: &RunningNode) -> (u16, String) {
    let response = node.get("/nacos/serverlist?namespace=dev").await;
    (response.status, response.body)
}

async fn wait_for_server_list(node: &RunningNode, expected: &str) {
    wait_until(expected, async || {
        get_server_list(node).await == (200, expected.to_owned())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn members_are_listed_until_removed() {
    let mut cluster = Cluster::start_with_voters(1, Default::default()).await;
    assert_eq!(get_server_list(cluster.node(1)).await.0, 404);
    let first = cluster.take_node(1).stop_keeping_data().await;
    cluster.add(start(first, Some("a:1")).await);
    wait_for_server_list(cluster.node(1), "a:1\n").await;
    for (id, address) in [(2, "b:2"), (3, "c:3")] {
        cluster.add(
            start(
                Node::with_empty_data_dir(id).with_join_address(cluster.peer_address()),
                Some(address),
            )
            .await,
        );
    }
    cluster.wait_for_voters(&[1, 2, 3]).await;
    for id in 1..=3 {
        wait_for_server_list(cluster.node(id), "a:1\nb:2\nc:3\n").await;
    }

    // Node 2 learns the address of the stopped node 3 from node 1, which learns node 2's new address.
    cluster.take_node(3).stop().await;
    let second = cluster.take_node(2).stop_keeping_data().await;
    assert_eq!(
        get_server_list(cluster.node(1)).await,
        (200, "a:1\nb:2\nc:3\n".to_owned())
    );
    cluster.add(start(second, Some("d:4")).await);
    for id in 1..=2 {
        wait_for_server_list(cluster.node(id), "a:1\nd:4\nc:3\n").await;
    }
    cluster.leader().await;
    cluster.run_command_ok(ClusterAction::Remove { id: 3 }).await;
    for id in 1..=2 {
        wait_for_server_list(cluster.node(id), "a:1\nd:4\n").await;
    }

    cluster.take_node(2).stop().await;
    let first = cluster.take_node(1).stop_keeping_data().await;
    cluster.add(start(first, Some("a:1")).await);
    assert_eq!(
        get_server_list(cluster.node(1)).await.0,
        503,
        "it knows only itself"
    );
    cluster.stop().await;
}
