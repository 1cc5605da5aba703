//! Subscribers in a child follow every change of the source, and SDKs accept each list.

use rnacos::server::Tuning;
use serde_json::Value;
use support::cluster::Cluster;
use support::grpc_node::Client;
use support::test_server::TestServer;
use support::wait::wait_until;
use tokio::net::UdpSocket;

use super::{
    create_chain, create_namespace, deregister, link, list_request, ports, register, start_with_chain,
    subscribe, unlink,
};
use crate::grpc_naming::requests::{
    Subscriber as _, deregister_request, instance_ports, register_request, service_timestamp,
};
use crate::http_naming::{JAVA_SDK_USER_AGENT, receive_datagram};

/// The list that the Go SDK keeps. It discards one whose timestamp is not higher.
#[derive(Default)]
struct CachedList {
    ports: Vec<i64>,
    timestamp: i64,
}

impl CachedList {
    #[track_caller]
    fn update(&mut self, list: &Value) {
        let ports = ports(&list["hosts"]);
        let timestamp = list["lastRefTime"].as_i64().expect("a timestamp");
        if timestamp > self.timestamp {
            *self = CachedList { ports, timestamp };
        } else {
            assert_eq!(ports, self.ports, "{timestamp} is not above {}", self.timestamp);
        }
    }
}

/// Three consumers of `shop` in `ann`: over gRPC, over UDP, and one that polls.
struct Consumers {
    client: Client,
    socket: UdpSocket,
    over_grpc: CachedList,
    over_udp: CachedList,
    polled: CachedList,
}

impl Consumers {
    async fn start(server: &TestServer) -> Consumers {
        let mut consumers = Consumers {
            client: server.client().await,
            socket: UdpSocket::bind("127.0.0.1:0").await.expect("a socket"),
            over_grpc: CachedList::default(),
            over_udp: CachedList::default(),
            polled: CachedList::default(),
        };
        let response = subscribe(&mut consumers.client, "ann", "shop").await;
        consumers.over_grpc.update(&response["serviceInfo"]);

        let port = consumers
            .socket
            .local_addr()
            .expect("an address")
            .port()
            .to_string();
        let list = list_request(server, "ann", "shop").query(&[("udpPort", &port)]);
        consumers
            .over_udp
            .update(&list.header("user-agent", JAVA_SDK_USER_AGENT).await.json());
        consumers
    }

    async fn expect(&mut self, server: &TestServer, expected: &[i64]) {
        self.polled
            .update(&list_request(server, "ann", "shop").await.json());
        assert_eq!(self.polled.ports, expected);
        while self.over_grpc.ports != expected {
            self.over_grpc
                .update(&self.client.next_service_push().await["serviceInfo"]);
        }
        while self.over_udp.ports != expected {
            let (_, list, _) = receive_datagram(&self.socket).await;
            self.over_udp.update(&list);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn consumers_follow_the_source_along_the_chain() {
    let server = start_with_chain().await;
    let mut consumers = Consumers::start(&server).await;
    for (namespace, port) in [("common", 1), ("dev", 2), ("ann", 3)] {
        register(&server, namespace, "shop", port).await;
        consumers.expect(&server, &[port.into()]).await;
    }

    deregister(&server, "ann", "shop", 3).await;
    consumers.expect(&server, &[2]).await;
    deregister(&server, "dev", "shop", 2).await;
    consumers.expect(&server, &[1]).await;
    register(&server, "common", "shop", 4).await;
    consumers.expect(&server, &[1, 4]).await;
    for port in [1, 4] {
        deregister(&server, "common", "shop", port).await;
    }
    consumers.expect(&server, &[]).await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn consumers_follow_a_change_of_any_link_in_their_chain() {
    let server = start_with_chain().await;
    create_namespace(&server, "other").await.assert_ok();
    register(&server, "other", "shop", 2).await;
    register(&server, "common", "shop", 1).await;
    let mut consumers = Consumers::start(&server).await;

    link(&server, "dev", "other", true).await.assert_ok();
    consumers.expect(&server, &[2]).await;
    link(&server, "dev", "other", false).await.assert_ok();
    consumers.expect(&server, &[]).await;
    link(&server, "ann", "common", true).await.assert_ok();
    consumers.expect(&server, &[1]).await;
    unlink(&server, "ann").await.assert_ok();
    consumers.expect(&server, &[]).await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn local_provider_is_never_pushed_to_the_parent_and_each_gap_falls_back_to_it() {
    let server = start_with_chain().await;
    register(&server, "dev", "shop", 1).await;
    let mut child = server.client().await;
    let mut parent = server.client().await;
    let mut last = service_timestamp(&subscribe(&mut child, "ann", "shop").await);
    subscribe(&mut parent, "dev", "shop").await;

    for round in 0..40 {
        let is_starting = round % 2 == 0;
        if is_starting {
            register(&server, "ann", "shop", 2).await;
        } else {
            deregister(&server, "ann", "shop", 2).await;
        }
        let push = child.next_service_push().await;
        assert_eq!(instance_ports(&push), [if is_starting { 2 } else { 1 }]);
        assert!(service_timestamp(&push) > last, "round {round}");
        last = service_timestamp(&push);
    }

    register(&server, "dev", "shop", 3).await;
    assert_eq!(
        instance_ports(&parent.next_service_push().await),
        [1, 3],
        "the first push to the parent"
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unacknowledged_switch_is_followed_by_the_unchanged_list_of_the_parent() {
    let server = start_with_chain().await;
    register(&server, "dev", "shop", 1).await;
    let mut client = server.client().await;
    subscribe(&mut client, "ann", "shop").await;

    register(&server, "ann", "shop", 2).await;
    let unacknowledged = support::grpc_client::json(&client.expect_push().await);
    assert_eq!(instance_ports(&unacknowledged), [2]);
    deregister(&server, "ann", "shop", 2).await;

    let push = client.wait_for_ports(&[1]).await;
    assert!(service_timestamp(&push) > service_timestamp(&unacknowledged));
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn change_in_the_parent_reaches_every_child_as_one_version() {
    let server = start_with_chain().await;
    register(&server, "dev", "shop", 1).await;
    let mut clients = Vec::new();
    for number in 0..20 {
        let child = format!("child-{number}");
        create_namespace(&server, &child).await.assert_ok();
        link(&server, &child, "dev", true).await.assert_ok();
        clients.push((child, server.client().await));
    }
    for (child, client) in &mut clients {
        subscribe(client, child, "shop").await;
    }

    register(&server, "dev", "shop", 2).await;
    let mut lists = Vec::new();
    for (_, client) in &mut clients {
        lists.push(client.next_service_push().await["serviceInfo"].take());
    }
    lists.dedup();
    assert_eq!(lists.len(), 1);
    assert_eq!(ports(&lists[0]["hosts"]), [1, 2]);
    server.close().await;
}

/// Each subscription raises a timestamp by a millisecond, so a burst puts one node's lists ahead of the others' clocks.
/// The provider uses gRPC, because an HTTP registration can be forwarded to a node that has not seen these timestamps.
#[tokio::test(flavor = "multi_thread")]
async fn client_that_moves_to_another_node_accepts_the_list_of_the_new_source() {
    let cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    cluster
        .node(1)
        .wait_for_feature_level(&domain::state::FEATURE_LEVEL_MAX.to_string())
        .await;
    create_chain(cluster.node(1)).await;
    cluster.wait_until_applied().await;
    register(cluster.node(1), "dev", "shop", 1).await;

    let mut cached = CachedList::default();
    for id in 1..=3 {
        let old_node = cluster.node(id);
        let new_node = cluster.node(id % 3 + 1);
        let mut provider = old_node.client().await;
        let changes = [
            (register_request("shop", 2), [2]),
            (deregister_request("shop", 2), [1]),
        ];
        for (mut request, expected) in changes {
            let mut client = old_node.client().await;
            for _ in 0..300 {
                cached.update(&subscribe(&mut client, "ann", "shop").await["serviceInfo"]);
            }
            drop(client);

            request.namespace = "ann".into();
            provider.send_request(&request).await;
            wait_until("the other node has the change", async || {
                ports(&list_request(new_node, "ann", "shop").await.json()["hosts"]) == expected
            })
            .await;
            cached.update(&subscribe(&mut new_node.client().await, "ann", "shop").await["serviceInfo"]);
            assert_eq!(cached.ports, expected);
        }
    }
    cluster.stop().await;
}
