//! Web console queries and changes that involve node-local state. Every node gives the same response.

use proto::nacos::naming::SubscribeServiceRequest;
use rnacos::server::Tuning;
use serde_json::{Value, json};

use super::admin_queries::{connect_client, get, wait_for_response};
use super::writers::request_nacos_api;
use support::cluster::Cluster;
use support::wait::wait_until;

/// The heartbeats of this instance time out after one second, and it is removed after eight.
const SHORT_HEARTBEAT_TIMEOUTS: &str = "metadata=preserved.heart.beat.interval%3D500%2Cpreserved.heart.beat.timeout%3D1000%2C\
                         preserved.ip.delete.timeout%3D8000";

#[tokio::test(flavor = "multi_thread")]
async fn every_node_reports_instance_failure_reason_and_applies_dismissal() {
    let cluster = Cluster::start_with_voters(2, Tuning::default()).await;
    let http = cluster.http_addresses();
    for node in &http {
        get(*node, "/v1/ns/service/list?pageNo=1&pageSize=1").await;
    }
    let target = format!("/v1/ns/instance?serviceName=s&ip=10.0.0.7&port=80&{SHORT_HEARTBEAT_TIMEOUTS}");
    assert_eq!(
        request_nacos_api(http[0], "POST", &target, "").await,
        (200, "ok".to_owned())
    );
    let list = "/v3/console/ns/instance/list?serviceName=s";
    let machine = "/v3/console/rnacos/machines?address=10.0.0.7";
    for node in &http {
        let shown = |found: &Value| found["healthy"] == false;
        let found = wait_for_response(*node, list, |reported| shown(&reported["data"]["pageItems"][0])).await;
        let by_machine = get(*node, machine).await;
        for found in [&found["data"]["pageItems"][0], &by_machine["data"][0]] {
            let ms = |name: &str| found[name].as_i64().unwrap_or_else(|| panic!("{name}: {found}"));
            assert!(ms("sinceMs") > ms("lastBeatMs") + 500, "{found}");
            assert!(found.get("check").is_none(), "{found}");
        }
    }
    let lost = "/v3/console/rnacos/services";
    for node in &http {
        wait_for_response(*node, lost, |reported| reported["data"]["lost"][0]["name"] == "s").await;
    }
    let dismiss = format!("{lost}/lost?serviceName=s");
    assert_eq!(request_nacos_api(http[1], "DELETE", &dismiss, "").await.0, 200);
    for node in &http {
        assert_eq!(get(*node, lost).await["data"]["lost"], json!([]));
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_reports_client_subscriptions() {
    let cluster = Cluster::start_with_voters(2, Tuning::default()).await;
    let http = cluster.http_addresses();
    let (mut client, _stream) = connect_client(&cluster, 2, "10.1.4.1").await;
    let subscribed = client
        .call(&SubscribeServiceRequest {
            group_name: "g".into(),
            service_name: "s".into(),
            subscribe: true,
            ..SubscribeServiceRequest::default()
        })
        .await;
    assert_eq!(subscribed.result_and_error_code(), (200, 0));
    let ids = get(http[1], "/v3/admin/ns/client/list").await;
    let id = ids["data"][0].as_str().expect("a client");
    let of = |list: &str| format!("/v3/admin/ns/client/{list}?clientId={id}");
    // The nodes may not be connected yet.
    wait_until("the other node tells", async || {
        request_nacos_api(http[0], "GET", &of("subscribe/list"), "")
            .await
            .0
            == 200
    })
    .await;
    for node in &http {
        let reported = get(*node, &of("subscribe/list")).await;
        assert_eq!(reported["data"][0]["serviceName"], "s", "{reported}");
        let address = reported["data"][0]["subscriberInfo"]["address"].as_str();
        assert!(
            address.is_some_and(|address| address.starts_with("10.1.4.1:")),
            "{reported}"
        );
        assert_eq!(get(*node, &of("publish/list")).await["data"], json!([]));
    }
    let unknown = "/v3/admin/ns/client/subscribe/list?clientId=1_10.1.4.1_2";
    assert_eq!(request_nacos_api(http[0], "GET", unknown, "").await.0, 404);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_and_follower_reject_the_same_membership_changes() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    cluster.take_node(3).stop().await;
    let http = cluster.http_addresses();
    let raft_transfer = |node: u64| {
        let address = cluster.node(node).peer_address();
        format!("/v3/admin/core/ops/raft?command=transferLeader&value={address}")
    };
    for node in &http {
        for (method, target, reason) in [
            (
                "DELETE",
                "/v3/console/rnacos/members?node=2",
                "without a majority",
            ),
            ("DELETE", "/v3/console/rnacos/members?node=9", "is not a member"),
            ("POST", "/v3/console/rnacos/leader?node=9", "is not a member"),
        ] {
            let (status, body) = wait_until("a leader responds", async || {
                Some(request_nacos_api(*node, method, target, "").await).filter(|(status, _)| *status != 503)
            })
            .await;
            assert!(
                status == 400 && body.contains(reason),
                "{target}: {status} {body}"
            );
        }
    }
    // Whichever node leads, each node can become the leader by asking itself.
    for (id, node) in (1..).zip(&http) {
        wait_until("a transfer", async || {
            request_nacos_api(*node, "POST", &raft_transfer(id), "").await.0 == 200
        })
        .await;
    }
    cluster.stop().await;
}
