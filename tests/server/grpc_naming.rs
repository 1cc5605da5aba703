//! End-to-end tests of service discovery over gRPC: responses, which SDKs parse strictly, and pushes to subscribers.

mod across_protocols;
pub(crate) mod requests;

use proto::nacos::naming::{InstanceRequest, NamingFuzzyWatchRequest, PersistentInstanceRequest};
use requests::{
    Subscriber as _, batch_register_request, deregister_request, instance_ports, instance_with_port,
    query_request, register_request, service_list_request, service_timestamp, subscribe_request,
};
use serde_json::json;
use support::grpc_client as client;
use support::test_server::TestServer;
use support::wait::wait_until;

#[tokio::test]
async fn registered_instance_is_immediately_listed_in_sdk_format() {
    let node = TestServer::start(&[]).await;
    let mut client = node.client().await;
    let registered = client
        .send_request(&InstanceRequest {
            request_id: Some("7".into()),
            ..register_request("shop", 80)
        })
        .await;
    assert_eq!(registered.type_name, "InstanceResponse");
    assert_eq!(
        registered.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true, "requestId": "7", "type": "registerInstance"})
    );
    let mut found = client.send_request(&query_request("shop")).await;
    assert_eq!(found.type_name, "QueryServiceResponse");
    let stamp = found.body["serviceInfo"]["lastRefTime"].take();
    assert!(stamp.as_i64().is_some_and(|ms| ms > 1_600_000_000_000));
    assert_eq!(
        found.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true, "serviceInfo": {
            "name": "shop", "groupName": "g", "clusters": "", "cacheMillis": 10_000, "lastRefTime": null,
            "checksum": "", "allIPs": false, "reachProtectionThreshold": false, "valid": true,
            "hosts": [{"instanceId": "10.0.0.1#80#DEFAULT#g@@shop", "ip": "10.0.0.1", "port": 80,
                "weight": 1.0, "healthy": true, "enabled": true, "ephemeral": true,
                "clusterName": "DEFAULT", "serviceName": "g@@shop", "metadata": {"zone": "a"},
                "instanceHeartBeatInterval": 5_000, "instanceHeartBeatTimeOut": 15_000,
                "ipDeleteTimeout": 30_000, "instanceIdGenerator": "simple"}]}})
    );
    let gone = client.send_request(&deregister_request("shop", 80)).await;
    assert_eq!(
        gone.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true, "type": "deregisterInstance"})
    );
    assert_eq!(
        instance_ports(&client.send_request(&query_request("shop")).await.body),
        [0; 0]
    );
    node.close().await;
}

#[tokio::test]
async fn unknown_service_is_returned_empty() {
    let node = TestServer::start(&[]).await;
    let mut client = node.client().await;
    let found = client.send_request(&query_request("none")).await;
    assert_eq!(found.body["errorCode"], json!(0));
    assert_eq!(found.body["serviceInfo"]["hosts"], json!([]));
    assert!(found.body["serviceInfo"]["lastRefTime"].as_i64() > Some(1_600_000_000_000));
    let gone = client.send_request(&deregister_request("none", 80)).await;
    assert_eq!(gone.body["resultCode"], json!(200));
    node.close().await;
}

#[tokio::test]
async fn registration_replaces_instances_of_connection_in_service() {
    let node = TestServer::start(&[]).await;
    let (mut client, mut reader) = (node.client().await, node.client().await);
    client.send_request(&register_request("shop", 80)).await;
    client.send_request(&register_request("shop", 81)).await;
    assert_eq!(
        instance_ports(&reader.send_request(&query_request("shop")).await.body),
        [81],
        "it has moved"
    );
    let response = client
        .send_request(&batch_register_request("shop", &[82, 83]))
        .await;
    assert_eq!(
        response.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true, "type": "batchRegisterInstance"})
    );
    assert_eq!(
        instance_ports(&reader.send_request(&query_request("shop")).await.body),
        [82, 83]
    );
    client
        .send_request(&batch_register_request("shop", &[83, 84]))
        .await;
    assert_eq!(
        instance_ports(&reader.send_request(&query_request("shop")).await.body),
        [83, 84]
    );
    client.send_request(&register_request("other", 1)).await;
    drop(client);
    // When the connection ends, its instances are removed.
    wait_until("the instances are removed", async || {
        instance_ports(&reader.send_request(&query_request("shop")).await.body).is_empty()
    })
    .await;
    node.close().await;
}

#[tokio::test]
async fn two_connections_may_register_same_instance() {
    let node = TestServer::start(&[]).await;
    let (mut old, mut new) = (node.client().await, node.client().await);
    let mut reader = node.client().await;
    old.send_request(&register_request("shop", 80)).await;
    new.send_request(&register_request("shop", 80)).await;
    old.send_request(&deregister_request("shop", 80)).await;
    assert_eq!(
        instance_ports(&reader.send_request(&query_request("shop")).await.body),
        [80]
    );
    new.send_request(&deregister_request("shop", 80)).await;
    assert_eq!(
        instance_ports(&reader.send_request(&query_request("shop")).await.body),
        [0; 0]
    );
    node.close().await;
}

#[tokio::test]
async fn service_names_are_paginated_and_filtered_by_group() {
    let node = TestServer::start(&[]).await;
    let mut client = node.client().await;
    for name in ["c", "a", "d", "b"] {
        client.send_request(&register_request(name, 80)).await;
    }
    client
        .send_request(&InstanceRequest {
            group_name: "g2".into(),
            ..register_request("e", 80)
        })
        .await;
    let response = client.send_request(&service_list_request(2, 3)).await;
    assert_eq!(response.type_name, "ServiceListResponse");
    assert_eq!(
        response.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true, "count": 4, "serviceNames": ["d"]})
    );
    let all = client.send_request(&service_list_request(1, 10)).await;
    assert_eq!(all.body["serviceNames"], json!(["a", "b", "c", "d"]));
    let beyond = client.send_request(&service_list_request(9, 10)).await;
    assert_eq!(beyond.body["serviceNames"], json!([]));
    assert_eq!(beyond.body["count"], json!(4));
    // Page 0 is treated as the first page, as over HTTP.
    assert_eq!(
        client.send_request(&service_list_request(0, 10)).await.body,
        all.body
    );
    let empty = client.send_request(&service_list_request(1, 0)).await;
    assert_eq!(empty.body["count"], 4);
    assert_eq!(empty.body["serviceNames"], json!([]));
    node.close().await;
}

#[tokio::test]
async fn invalid_parameters_are_rejected() {
    let node = TestServer::start(&[]).await;
    let mut client = node.client().await;
    let mut wrong = vec![
        register_request("", 80),
        register_request("shop", 80),
        register_request("shop", 80),
    ];
    wrong[1].kind = "dance".into();
    wrong[2].instance.weight = 10_001.0;
    wrong.push(InstanceRequest {
        instance: proto::nacos::naming::Instance {
            port: 70_000,
            ..instance_with_port(80)
        },
        ..register_request("shop", 80)
    });
    for request in wrong {
        let response = client.send_request(&request).await;
        assert_eq!(
            (response.type_name.as_str(), &response.body["errorCode"]),
            ("InstanceResponse", &json!(400)),
            "{request:?}"
        );
        assert_eq!(response.body["type"], json!(""));
    }
    node.close().await;
}

/// The server must not send an `ErrorResponse`: the client would treat it as a broken connection, reconnect, and
/// register all its instances again.
#[tokio::test]
async fn rejections_use_typed_response() {
    let node = TestServer::start(&[]).await;
    let mut client = node.client().await;
    let responses = [
        (
            client.send_request(&query_request("a b")).await,
            "QueryServiceResponse",
        ),
        (
            client.send_request(&subscribe_request("a b", "c")).await,
            "SubscribeServiceResponse",
        ),
    ];
    for (response, type_name) in responses {
        assert_eq!(response.type_name, type_name);
        assert_eq!(
            (
                &response.body["resultCode"],
                &response.body["errorCode"],
                &response.body["success"]
            ),
            (&json!(500), &json!(400), &json!(false))
        );
        let service = &response.body["serviceInfo"];
        assert_eq!(
            (&service["name"], &service["groupName"], &service["hosts"]),
            (&json!("a b"), &json!("g"), &json!([]))
        );
        assert_eq!(service["lastRefTime"], json!(1), "older than all that is known");
    }
    node.close().await;
}

#[tokio::test]
async fn pushes_use_sdk_format_and_increasing_timestamps() {
    let node = TestServer::start(&[]).await;
    let (mut subscriber, mut publisher) = (node.client().await, node.client().await);
    let response = subscriber.send_request(&subscribe_request("shop", "")).await;
    assert_eq!(response.type_name, "SubscribeServiceResponse");
    assert_eq!(
        (&response.body["errorCode"], instance_ports(&response.body)),
        (&json!(0), vec![]),
        "a service that nobody knows yet"
    );
    let mut last = service_timestamp(&response.body);
    publisher.send_request(&register_request("shop", 80)).await;
    let mut push = subscriber.next_service_push().await;
    assert!(push["requestId"].take().is_string());
    assert!(service_timestamp(&push) > last);
    last = push["serviceInfo"]["lastRefTime"]
        .take()
        .as_i64()
        .expect("a timestamp");
    assert_eq!(
        push,
        json!({"requestId": null, "module": "naming", "headers": {}, "serviceInfo": {
            "name": "shop", "groupName": "g", "clusters": "", "cacheMillis": 10_000, "lastRefTime": null,
            "checksum": "", "allIPs": false, "reachProtectionThreshold": false, "valid": true,
            "hosts": [{"instanceId": "10.0.0.1#80#DEFAULT#g@@shop", "ip": "10.0.0.1", "port": 80,
                "weight": 1.0, "healthy": true, "enabled": true, "ephemeral": true,
                "clusterName": "DEFAULT", "serviceName": "g@@shop", "metadata": {"zone": "a"},
                "instanceHeartBeatInterval": 5_000, "instanceHeartBeatTimeOut": 15_000,
                "ipDeleteTimeout": 30_000, "instanceIdGenerator": "simple"}]}})
    );
    // A later subscription gets the current time, and each change a new timestamp.
    tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    let again = subscriber.send_request(&subscribe_request("shop", "")).await;
    assert!(service_timestamp(&again.body) > last);
    last = service_timestamp(&again.body);
    drop(publisher);
    let push = subscriber.wait_for_ports(&[]).await;
    assert!(service_timestamp(&push) > last);
    node.close().await;
}

#[tokio::test]
async fn response_fields_match_client_version() {
    let node = TestServer::start(&[]).await;
    for (sdk, field, other) in [
        ("Nacos-Java-Client:v3.0.3", "allIps", "allIPs"),
        ("Nacos-Java-Client:v2.5.1", "allIPs", "allIps"),
        ("Nacos-Hyperf-Client:v3.0", "allIPs", "allIps"),
    ] {
        let mut client = node.client_with_version(sdk, "10.1.2.3").await;
        let responses = [query_request("shop"), query_request("")];
        let mut bodies = vec![
            client.send_request(&subscribe_request("shop", "")).await.body,
            client.next_service_push().await,
        ];
        for query in responses {
            bodies.push(client.send_request(&query).await.body);
        }
        for body in bodies {
            let service = &body["serviceInfo"];
            assert!(
                service[field] == false && service.get(other).is_none(),
                "{sdk}: {body}"
            );
        }
    }
    node.close().await;
}

/// The Java and Rust SDKs ignore the response when they resubscribe on a new connection, and the nginx module always
/// ignores it.
#[tokio::test]
async fn sdks_that_ignore_subscribe_response_get_push() {
    let node = TestServer::start(&[]).await;
    let mut publisher = node.client().await;
    publisher.send_request(&register_request("shop", 80)).await;
    for sdk in ["Nacos-Java-Client:v3.2.1", "Nacos-Rust-Client:0.8.3", "v2.10.0"] {
        let mut subscriber = node.client_with_version(sdk, "10.1.2.3").await;
        for _ in 0..2 {
            let response = subscriber.send_request(&subscribe_request("shop", "")).await;
            let push = subscriber.next_service_push().await;
            assert_eq!(instance_ports(&push), instance_ports(&response.body));
        }
    }
    node.close().await;
}

#[tokio::test]
async fn last_change_of_burst_reaches_every_subscriber() {
    let node = TestServer::start(&[]).await;
    let mut publisher = node.client().await;
    let mut subscribers = Vec::new();
    for _ in 0..10 {
        let mut subscriber = node.client().await;
        subscriber.send_request(&subscribe_request("shop", "")).await;
        subscribers.push(subscriber);
    }
    let burst = async {
        for count in 1..=200 {
            let set: Vec<i32> = (1..=count).collect();
            publisher
                .send_request(&batch_register_request("shop", &set))
                .await;
        }
    };
    // The subscribers acknowledge concurrently, as SDKs do. On a slow machine, the server would otherwise close their
    // connections.
    let all: Vec<i64> = (1..=200).collect();
    let reported = subscribers
        .iter_mut()
        .map(|subscriber| subscriber.wait_for_ports(&all));
    tokio::join!(burst, futures_util::future::join_all(reported));
    node.close().await;
}

#[tokio::test]
async fn subscriber_sees_clusters_of_latest_subscription() {
    let node = TestServer::start(&[]).await;
    let (mut subscriber, mut publisher) = (node.client().await, node.client().await);
    let mut set = batch_register_request("shop", &[80, 81]);
    set.instances[1].cluster_name = "other".into();
    publisher.send_request(&set).await;
    let response = subscriber
        .send_request(&subscribe_request("shop", "other,more"))
        .await;
    assert_eq!(instance_ports(&response.body), [81]);
    set.instances[1].port = 82;
    publisher.send_request(&set).await;
    let push = subscriber.next_service_push().await;
    assert_eq!(instance_ports(&push), [82]);
    assert_eq!(push["serviceInfo"]["clusters"], json!("other,more"));
    let response = subscriber.send_request(&subscribe_request("shop", "")).await;
    assert_eq!(instance_ports(&response.body), [80, 82]);
    set.instances[0].port = 83;
    publisher.send_request(&set).await;
    assert_eq!(instance_ports(&subscriber.next_service_push().await), [82, 83]);
    let ended = proto::nacos::naming::SubscribeServiceRequest {
        subscribe: false,
        ..subscribe_request("shop", "")
    };
    let response = subscriber.send_request(&ended).await;
    assert_eq!(instance_ports(&response.body), [82, 83]);
    assert_eq!(response.body["errorCode"], json!(0));
    publisher
        .send_request(&batch_register_request("shop", &[84]))
        .await;
    // The next push must be for another service, which proves that no push for `shop` was sent.
    subscriber.send_request(&subscribe_request("other", "")).await;
    publisher.send_request(&register_request("other", 1)).await;
    assert_eq!(
        subscriber.next_service_push().await["serviceInfo"]["name"],
        json!("other")
    );
    node.close().await;
}

#[tokio::test]
async fn stopping_node_pushes_no_empty_service() {
    let node = TestServer::start(&[]).await;
    let (mut subscriber, mut publisher) = (node.client().await, node.client().await);
    publisher.send_request(&register_request("shop", 80)).await;
    subscriber.send_request(&subscribe_request("shop", "")).await;
    let (stopped, pushed) = tokio::join!(node.close(), subscriber.next_push());
    assert_eq!(stopped, ());
    assert!(pushed.is_none(), "the stream ends, and nothing comes before that");
}

#[tokio::test]
async fn large_service_is_pushed_completely() {
    let node = TestServer::start(&[]).await;
    let (mut subscriber, mut publisher) = (node.client().await, node.client().await);
    subscriber.send_request(&subscribe_request("shop", "")).await;
    let ports: Vec<i32> = (1..=3_000).collect();
    publisher
        .send_request(&batch_register_request("shop", &ports))
        .await;
    let all: Vec<i64> = (1..=3_000).collect();
    subscriber.wait_for_ports(&all).await;
    node.close().await;
}

#[tokio::test]
async fn persistent_instance_survives_client_disconnect() {
    let node = TestServer::start(&[]).await;
    let (mut client, mut reader) = (node.client().await, node.client().await);
    let persistent = |kind: &'static str| PersistentInstanceRequest {
        group_name: "g".into(),
        service_name: "shop".into(),
        kind: kind.into(),
        instance: instance_with_port(80),
        ..PersistentInstanceRequest::default()
    };
    reader.send_request(&subscribe_request("shop", "")).await;
    let response = client.send_request(&persistent("registerInstance")).await;
    assert_eq!(response.type_name, "InstanceResponse");
    assert_eq!(
        response.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true, "type": "registerInstance"})
    );
    let push = reader.wait_for_ports(&[80]).await;
    assert_eq!(push["serviceInfo"]["hosts"][0]["ephemeral"], json!(false));
    let rejected = reader.send_request(&register_request("shop", 81)).await;
    assert_eq!(
        rejected.body["errorCode"],
        json!(400),
        "no ephemeral one beside it: {}",
        rejected.body
    );
    drop(client);
    assert_eq!(
        instance_ports(&reader.send_request(&query_request("shop")).await.body),
        [80]
    );
    reader.send_request(&persistent("deregisterInstance")).await;
    reader.wait_for_ports(&[]).await;
    node.close().await;
}

#[tokio::test]
async fn service_fuzzy_watch_syncs_then_pushes_changes() {
    let node = TestServer::start(&[]).await;
    let (mut watcher, mut publisher) = (node.client().await, node.client().await);
    for name in ["shop-a", "shop-b", "bank"] {
        publisher.send_request(&register_request(name, 80)).await;
    }
    let watch = NamingFuzzyWatchRequest {
        group_key_pattern: "public>>g>>shop*".into(),
        received_group_keys: vec!["public@@g@@shop-b".into(), "public@@g@@shop-old".into()],
        watch_type: "WATCH".into(),
        initializing: true,
        ..NamingFuzzyWatchRequest::default()
    };
    let response = watcher.send_request(&watch).await;
    assert_eq!(response.type_name, "NamingFuzzyWatchResponse");
    assert_eq!(
        response.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true})
    );
    let mut told = async |expected: serde_json::Value| {
        let push = watcher.expect_push().await;
        let mut body = client::json(&push);
        assert!(body["requestId"].take().is_string());
        assert_eq!(body, expected);
        let response = push.type_name().replace("Request", "Response");
        watcher.acknowledge(&push, &response).await;
        push.type_name().to_owned()
    };
    let sync = |kind: &str, contexts: serde_json::Value, batches: i32| {
        json!({"requestId": null, "module": "naming", "headers": {}, "syncType": kind,
            "groupKeyPattern": "public>>g>>shop*", "contexts": contexts,
            "totalBatch": batches, "currentBatch": batches})
    };
    let difference = json!([
        {"serviceKey": "public@@g@@shop-a", "changedType": "ADD_SERVICE"},
        {"serviceKey": "public@@g@@shop-old", "changedType": "DELETE_SERVICE"}]);
    let kind = told(sync("FUZZY_WATCH_INIT_NOTIFY", difference, 1)).await;
    assert_eq!(kind, "NamingFuzzyWatchSyncRequest");
    told(sync("FINISH_FUZZY_WATCH_INIT_NOTIFY", json!([]), 0)).await;
    let changed = |name: &str, kind: &str| {
        json!({"requestId": null, "module": "naming", "headers": {},
            "syncType": "FUZZY_WATCH_RESOURCE_CHANGED",
            "serviceKey": format!("public@@g@@{name}"), "changedType": kind})
    };
    publisher.send_request(&register_request("shop-c", 80)).await;
    let kind = told(changed("shop-c", "ADD_SERVICE")).await;
    assert_eq!(kind, "NamingFuzzyWatchChangeNotifyRequest");
    publisher.send_request(&register_request("bank-b", 80)).await;
    publisher
        .send_request(&batch_register_request("shop-c", &[80, 81]))
        .await;
    publisher.send_request(&deregister_request("shop-a", 80)).await;
    told(changed("shop-a", "DELETE_SERVICE")).await;
    let cancel = NamingFuzzyWatchRequest {
        group_key_pattern: "public>>g>>shop*".into(),
        watch_type: "CANCEL_WATCH".into(),
        ..NamingFuzzyWatchRequest::default()
    };
    assert_eq!(watcher.send_request(&cancel).await.body["resultCode"], json!(200));
    publisher.send_request(&register_request("shop-d", 80)).await;
    watcher.send_request(&subscribe_request("shop-d", "")).await;
    publisher.send_request(&register_request("shop-d", 81)).await;
    assert_eq!(watcher.expect_push().await.type_name(), "NotifySubscriberRequest");
    node.close().await;
}

/// This test uses real sockets, whose buffers hold a part of the pushed instance list.
/// `crates/grpc/src/tests/pushing.rs` has the same test in virtual time.
#[tokio::test]
async fn slow_reader_gets_large_list_only_once() {
    const READ_STALL_DURATION: std::time::Duration = std::time::Duration::from_secs(8);
    let node = TestServer::start(&[]).await;
    let (mut publisher, mut slow) = (node.client().await, node.client().await);
    let all: Vec<i32> = (1..=10_000).collect();
    publisher
        .send_request(&batch_register_request("shop", &all[1..]))
        .await;
    slow.send_request(&subscribe_request("shop", "")).await;
    publisher
        .send_request(&batch_register_request("shop", &all))
        .await;
    // The client stays unresponsive for longer than the server waits for an acknowledgement.
    tokio::time::sleep(READ_STALL_DURATION).await;
    assert_eq!(instance_ports(&slow.next_service_push().await).len(), all.len());
    let again = tokio::time::timeout(READ_STALL_DURATION / 4, slow.next_service_push()).await;
    assert!(again.is_err(), "the same list came again");
    node.close().await;
}

#[tokio::test]
async fn instance_id_of_application_reaches_consumers() {
    let node = TestServer::start(&[]).await;
    let (mut client, mut request) = (node.client().await, register_request("ephemeral", 80));
    request.instance.instance_id = "worker-7".into();
    let persistent = PersistentInstanceRequest {
        group_name: "g".into(),
        service_name: "persistent".into(),
        kind: request.kind.clone(),
        instance: request.instance.clone(),
        ..Default::default()
    };
    client.send_request(&request).await;
    for service in ["ephemeral", "persistent"] {
        wait_until("the ID is listed", async || {
            client.send_request(&persistent).await;
            client.send_request(&query_request(service)).await.body["serviceInfo"]["hosts"][0]["instanceId"]
                == "worker-7"
        })
        .await;
    }
    node.close().await;
}

#[tokio::test]
async fn untested_sdk_versions_get_the_first_push() {
    let node = TestServer::start(&[]).await;
    let mut provider = node.client().await;
    provider.send_request(&register_request("shop", 80)).await;
    for version in ["Nacos-Python-Client:v2.0.0", "Nacos-Go-Client:v3.0.0"] {
        let mut client = node.client_with_version(version, "10.1.2.3").await;
        client.send_request(&subscribe_request("shop", "")).await;
        client.wait_for_ports(&[80]).await;
    }
    node.close().await;
}
