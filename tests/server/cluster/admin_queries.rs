//! Queries that any node serves for the whole cluster: subscribers of a service, listeners of a config, data of a
//! client, and the distribution of clients over the nodes.

use std::net::SocketAddr;

use proto::nacos::Payload;
use proto::nacos::config::{ConfigBatchListenRequest, ListenContext};
use proto::nacos::naming::SubscribeServiceRequest;
use rnacos::server::Tuning;
use serde_json::{Value, json};

use super::writers::request_nacos_api;
use support::cluster::Cluster;
use support::grpc_client::{Client, Stream, json as body_of, setup_request};
use support::wait::wait_until;

/// Waits until the registry of a new node responds. It returns 503 until it has loaded all instances.
pub(super) async fn get(address: SocketAddr, target: &str) -> Value {
    wait_until_node_ready(address).await;
    let (status, body) = request_nacos_api(address, "GET", target, "").await;
    assert_eq!(status, 200, "{target}: {body}");
    serde_json::from_str(&body).expect("JSON")
}

/// Polls until the response satisfies `is_right`.
pub(super) async fn wait_for_response(
    address: SocketAddr,
    target: &str,
    is_right: impl Fn(&Value) -> bool,
) -> Value {
    wait_until(&format!("{target} at {address}"), async || {
        let response = get(address, target).await;
        if is_right(&response) {
            Ok(response)
        } else {
            Err(response)
        }
    })
    .await
}

/// Connects a client with its own IP address to one node.
pub(super) async fn connect_client(cluster: &Cluster, node: u64, ip: &str) -> (Client, Stream) {
    let address = cluster.node(node).grpc_address();
    Client::connect_with_setup(address, &setup_request(), ip).await
}

#[tokio::test(flavor = "multi_thread")]
async fn any_node_lists_cluster_wide_subscribers() {
    let cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let http = cluster.http_addresses();
    let mut clients = Vec::new();
    for node in 1..=3 {
        let (mut client, stream) = connect_client(&cluster, node, &format!("10.1.0.{node}")).await;
        let subscribed = client
            .call(&SubscribeServiceRequest {
                group_name: "g".into(),
                service_name: "s".into(),
                subscribe: true,
                ..SubscribeServiceRequest::default()
            })
            .await;
        assert_eq!(subscribed.result_and_error_code(), (200, 0));
        clients.push((client, stream));
    }
    let target = "/v1/ns/service/subscribers?serviceName=g@@s";
    let ips = |reported: &Value| {
        let shown = reported["subscribers"].as_array().expect("subscribers");
        shown
            .iter()
            .map(|one| one["ip"].as_str().expect("an address").to_owned())
            .collect::<Vec<_>>()
    };
    for node in &http {
        let reported = wait_for_response(*node, target, |reported| reported["count"] == 3).await;
        assert_eq!(ips(&reported), ["10.1.0.1", "10.1.0.2", "10.1.0.3"]);
        let page = get(*node, &format!("{target}&pageNo=2&pageSize=2")).await;
        assert_eq!(
            (&page["count"], ips(&page)),
            (&json!(3), vec!["10.1.0.3".to_owned()])
        );
    }
    let own = get(http[1], &format!("{target}&aggregation=false")).await;
    assert_eq!(ips(&own), ["10.1.0.2"]);
    cluster.stop().await;
}

/// Nodes 1 and 3 have listeners. Every node must report both. After one of these nodes has stopped, its listeners are
/// missing.
#[tokio::test(flavor = "multi_thread")]
async fn any_node_lists_cluster_wide_listeners() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let http = cluster.http_addresses();
    let md5 = "0123456789abcdef0123456789abcdef";
    let mut clients = Vec::new();
    for node in [1, 3] {
        let (mut client, stream) = connect_client(&cluster, node, &format!("10.1.3.{node}")).await;
        let context = |data_id: &'static str, tenant: &'static str| ListenContext {
            data_id: data_id.into(),
            group: "g".into(),
            tenant: tenant.into(),
            md5: md5.into(),
        };
        let listening = client
            .call(&ConfigBatchListenRequest {
                listen: true,
                config_listen_contexts: vec![context("d", ""), context("d", "dev")],
                ..ConfigBatchListenRequest::default()
            })
            .await;
        assert_eq!(listening.result_and_error_code(), (200, 0));
        clients.push((client, stream));
    }
    let of_config = "/v1/cs/configs/listener?dataId=d&group=g&sampleTime=1";
    let of_address = "/v1/cs/listener?ip=10.1.3.3&all=true";
    let both = json!({"10.1.3.1": md5, "10.1.3.3": md5});
    let what = json!({"d+g": md5, "d+g+dev": md5});
    for node in &http {
        assert_eq!(get(*node, of_config).await["lisentersGroupkeyStatus"], both);
        assert_eq!(get(*node, of_address).await["lisentersGroupkeyStatus"], what);
    }
    let own = |target: &str| format!("{target}&aggregation=false");
    let reported = get(http[0], &own(of_config)).await;
    assert_eq!(
        reported,
        json!({"collectStatus": 200, "lisentersGroupkeyStatus": {"10.1.3.1": md5}})
    );
    let reported = get(http[0], &own(of_address)).await;
    assert_eq!(reported["lisentersGroupkeyStatus"], json!({}));
    cluster.take_node(3).stop_keeping_data().await;
    let reported = get(http[1], of_config).await;
    assert_eq!(
        reported,
        json!({"collectStatus": 200, "lisentersGroupkeyStatus": {"10.1.3.1": md5}})
    );
    cluster.stop().await;
}

/// The response lists a node that did not reply, and omits its data.
#[tokio::test(flavor = "multi_thread")]
async fn any_node_reports_and_rebalances_client_distribution() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let http = cluster.http_addresses();
    let mut clients = Vec::new();
    for number in 0..10 {
        clients.push(connect_client(&cluster, 2, &format!("10.1.1.{number}")).await);
    }
    for target in ["/v2/core/loader/cluster", "/v3/admin/core/loader/cluster"] {
        let reported = get(http[0], target).await;
        let reported = reported.get("data").unwrap_or(&reported);
        assert_eq!(reported["total"], 10, "{reported}");
        assert_eq!(
            (&reported["max"], &reported["min"], &reported["avg"]),
            (&json!(10), &json!(0), &json!(3))
        );
        assert_eq!(
            (&reported["memberCount"], &reported["completed"]),
            (&json!(3), &json!(true))
        );
    }
    let servers = get(http[2], "/v1/ns/operator/servers").await;
    let addresses = servers["servers"].as_array().expect("servers").iter();
    let addresses: Vec<_> = addresses.map(|one| one["address"].clone()).collect();
    let expected: Vec<_> = http.iter().map(|address| json!(address.to_string())).collect();
    assert_eq!(addresses, expected);

    // Ten clients are on one node. Clients above the limit of three (the average plus 10%) are asked to move
    // to nodes without clients.
    let done = request_nacos_api(http[0], "GET", "/v2/core/loader/smartReloadCluster", "").await;
    assert_eq!(done, (200, "Ok".to_owned()));
    let mut moved = 0;
    // The first three clients stay. Every other client is asked to reconnect exactly once.
    for (_, stream) in clients.iter_mut().skip(3) {
        let push: Payload = stream.next().await.expect("the stream is open");
        assert_eq!(push.type_name(), "ConnectResetRequest");
        let to = body_of(&push);
        let there = format!(
            "{}:{}",
            to["serverIp"].as_str().unwrap(),
            to["serverPort"].as_str().unwrap()
        );
        assert_eq!(there, http[0].to_string());
        moved += 1;
    }
    assert_eq!(moved, 7);

    let _gone = cluster.take_node(3).stop_keeping_data().await;
    let reported = get(http[0], "/v2/core/loader/cluster").await;
    assert_eq!(
        (&reported["metricsCount"], &reported["completed"]),
        (&json!(2), &json!(false))
    );
    let servers = get(http[0], "/v1/ns/operator/servers?healthy=true").await;
    assert_eq!(servers["servers"].as_array().map(Vec::len), Some(2));
    cluster.stop().await;
}

/// An operator investigates why an application at 10.1.2.1 does not see a change, and can query any node. The node to
/// which the client is connected queries the client, and its reply is returned. Clients at other addresses are not
/// queried, and clients that do not reply are omitted.
#[tokio::test(flavor = "multi_thread")]
async fn any_node_reports_client_caches() {
    let cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let http = cluster.http_addresses();
    let (_client, mut stream) = connect_client(&cluster, 3, "10.1.2.1").await;
    let (_other, _other_stream) = connect_client(&cluster, 3, "10.1.2.2").await;
    let answering = tokio::spawn(async move {
        let mut asked = Vec::new();
        for _ in 0..3 {
            let push = stream.next().await.expect("the stream is open");
            assert_eq!(push.type_name(), "ClientConfigMetricRequest");
            let question = body_of(&push);
            let response = json!({
                "resultCode": 200,
                "requestId": question["requestId"],
                "metrics": {"app-1": {"listenConfigSize": "2"}},
            });
            let response = serde_json::to_vec(&response).expect("JSON");
            stream
                .send_with_type("ClientConfigMetricResponse", &response)
                .await;
            asked.push(question["metricsKeys"].clone());
        }
        (asked, stream)
    });
    let output = json!({"app-1": {"listenConfigSize": "2"}});
    let of = "ip=10.1.2.1&dataId=d&group=g&groupName=g";
    assert_eq!(
        get(http[0], &format!("/v1/cs/metrics/cluster?{of}")).await,
        output
    );
    assert_eq!(
        get(http[2], &format!("/v1/cs/metrics/current?{of}")).await,
        output
    );
    let v3 = get(http[1], &format!("/v3/admin/cs/metrics/cluster?{of}")).await;
    assert_eq!(v3["data"], json!({"app-1": output["app-1"], "complete": true}));
    let (asked, _stream) = answering.await.expect("the client");
    let keys = json!([
        {"type": "cacheData", "key": "d+g"},
        {"type": "snapshotData", "key": "d+g"},
        {"type": "cacheData", "key": "d+g+public"},
        {"type": "snapshotData", "key": "d+g+public"},
    ]);
    assert_eq!(asked, [keys.clone(), keys.clone(), keys]);
    // This node has no client with that address.
    assert_eq!(
        get(http[0], &format!("/v1/cs/metrics/current?{of}")).await,
        json!({})
    );
    cluster.stop().await;
}

/// A naming switch that is changed on any node takes effect on all, and survives a restart. If it was changed
/// for a single node only, it is lost when that node stops.
#[tokio::test(flavor = "multi_thread")]
async fn switches_apply_cluster_wide_or_per_node() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let http = cluster.http_addresses();
    let switches = "/v1/ns/operator/switches";
    let turn = async |node: SocketAddr, entry: &str, value: &str, more: &str| {
        let target = format!("{switches}?entry={entry}&value={value}{more}");
        assert_eq!(
            request_nacos_api(node, "PUT", &target, "").await,
            (200, "ok".to_owned()),
            "{target}"
        );
    };
    turn(http[1], "clientBeatInterval", "7000", "").await;
    turn(http[1], "check", "false", "").await;
    turn(http[2], "defaultInstanceEphemeral", "false", "&debug=true").await;
    let is = |interval: u64, here: bool| {
        move |reported: &Value| {
            reported["clientBeatInterval"] == interval
                && reported["healthCheckEnabled"] == false
                && reported["defaultInstanceEphemeral"] == here
        }
    };
    for (node, here) in http.iter().zip([true, true, false]) {
        wait_for_response(*node, switches, is(7_000, here)).await;
    }
    turn(http[0], "clientBeatInterval", "8000", "&debug=true").await;
    turn(http[2], "clientBeatInterval", "6000", "").await;
    for (node, here) in http.iter().zip([true, true, false]) {
        wait_for_response(*node, switches, is(6_000, here)).await;
    }
    let stopped = cluster.take_node(3).stop_keeping_data().await;
    let back = stopped.try_start().await.expect("it starts");
    let address = back.address();
    cluster.add(back);
    wait_until_node_ready(address).await;
    wait_for_response(address, switches, is(6_000, true)).await;
    cluster.stop().await;
}

async fn wait_until_node_ready(address: SocketAddr) {
    wait_until("it gets ready", async || {
        request_nacos_api(address, "GET", "/v1/ns/operator/metrics", "")
            .await
            .0
            != 503
    })
    .await;
}
