//! End-to-end tests of configs over gRPC: responses, which SDKs parse strictly, and notifications. The entire JSON of a
//! response is compared, since even an additional field can matter.

mod requests;

use proto::nacos::Message;
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigFuzzyWatchRequest, ConfigPublishRequest, ConfigQueryRequest,
    ConfigRemoveRequest,
};
use requests::{
    ConfigClient as _, batch_listen_request, listening_client, publish_request, pushed_config_key,
};
use serde_json::{Value, json};
use support::grpc_client as client;
use support::test_server::TestServer;
use support::wait::with_timeout;

const MD5_OF_CONTENT_1: &str = "c4ca4238a0b923820dcc509a6f75849b";

#[tokio::test]
async fn published_config_is_immediately_readable_in_sdk_format() {
    let node = TestServer::start(&[]).await;
    let mut client = node.client().await;
    let published = client
        .send_request(&ConfigPublishRequest {
            request_id: Some("7".into()),
            addition_map: [
                ("type", "properties"),
                ("appName", "shop"),
                ("src_user", "ann"),
                ("config_tags", "a,b"),
                ("desc", "d"),
                ("use", "u"),
                ("effect", "e"),
                ("schema", "s"),
                ("encryptedDataKey", "k"),
            ]
            .map(|(key, value)| (key.into(), value.into()))
            .into(),
            ..publish_request("app", "1")
        })
        .await;
    assert_eq!(published.type_name, "ConfigPublishResponse");
    assert_eq!(
        published.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true, "requestId": "7"})
    );
    let mut read = client.query("app").await;
    let modified = read.body["lastModified"].take();
    assert!(modified.as_i64().is_some_and(|ms| ms > 1_600_000_000_000));
    assert_eq!(read.type_name, "ConfigQueryResponse");
    assert_eq!(
        read.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true, "content": "1", "md5": MD5_OF_CONTENT_1,
            "contentType": "properties", "encryptedDataKey": "k", "lastModified": null, "beta": false})
    );
    node.close().await;
}

/// Clients since 3.3 send the MD5 of their content. Older clients would treat a "not modified" response as a failure.
#[tokio::test]
async fn unmodified_content_is_not_resent() {
    let node = TestServer::start(&[]).await;
    let mut client = node.client().await;
    client.publish("app", "1").await;
    let mut asked = requests::query_request("app");
    asked.local_md5 = Some(MD5_OF_CONTENT_1.into());
    let mut known = client.send_request(&asked).await;
    drop(known.body["lastModified"].take());
    assert_eq!(
        known.body,
        json!({"resultCode": 500, "errorCode": 304, "success": false, "message": "not modified", "md5": MD5_OF_CONTENT_1,
            "contentType": "text", "lastModified": null, "beta": false})
    );
    client.publish("app", "2").await;
    assert_eq!(client.send_request(&asked).await.body["content"], "2");
    node.close().await;
}

#[tokio::test]
async fn missing_config_uses_typed_response_with_all_numeric_fields() {
    let node = TestServer::start(&[]).await;
    let mut client = node.client().await;
    let not_found = json!({"resultCode": 500, "errorCode": 300, "success": false,
        "message": "config data not exist", "lastModified": 0, "beta": false});
    let read = client.query("none").await;
    assert_eq!(
        (read.type_name.as_str(), &read.body),
        ("ConfigQueryResponse", &not_found)
    );
    client.publish("app", "1").await;
    let tagged = ConfigQueryRequest {
        tag: Some("blue".into()),
        ..requests::query_request("app")
    };
    assert_eq!(
        client.send_request(&tagged).await.body,
        not_found,
        "no fall-through"
    );
    let removal = ConfigRemoveRequest {
        data_id: "none".into(),
        group: "g".into(),
        ..ConfigRemoveRequest::default()
    };
    let removed = client.send_request(&removal).await;
    assert_eq!(removed.type_name, "ConfigRemoveResponse");
    assert_eq!(
        removed.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true})
    );
    node.close().await;
}

#[tokio::test]
async fn invalid_parameters_get_typed_response() {
    let node = TestServer::start(&[]).await;
    let mut client = node.client().await;
    let check = |response: requests::GrpcResponse, type_name: &str| {
        assert_eq!(response.type_name, type_name);
        assert_eq!(
            (
                &response.body["resultCode"],
                &response.body["errorCode"],
                &response.body["success"]
            ),
            (&json!(500), &json!(400), &json!(false))
        );
        let message = response.body["message"].as_str().unwrap_or_default();
        assert!(message.starts_with("Param check invalid:"), "{message}");
    };
    for data_id in ["", " ", "a b", "名", &"d".repeat(257)] {
        check(client.query(data_id).await, "ConfigQueryResponse");
        check(client.publish(data_id, "1").await, "ConfigPublishResponse");
        let removal = ConfigRemoveRequest {
            data_id: data_id.into(),
            group: "g".into(),
            ..ConfigRemoveRequest::default()
        };
        check(client.send_request(&removal).await, "ConfigRemoveResponse");
        let listen = batch_listen_request(&[(data_id, "", "")]);
        check(
            client.send_request(&listen).await,
            "ConfigChangeBatchListenResponse",
        );
    }
    for content in ["", "  "] {
        check(client.publish("app", content).await, "ConfigPublishResponse");
    }
    let long_tag = ConfigPublishRequest {
        addition_map: [("tag".into(), "t".repeat(17).into())].into(),
        ..publish_request("app", "1")
    };
    check(client.send_request(&long_tag).await, "ConfigPublishResponse");
    let read = client.query("app").await;
    assert_eq!(read.body["errorCode"], 300, "nothing was changed");
    node.close().await;
}

#[tokio::test]
async fn gray_versions_match_by_address_and_tag() {
    let node = TestServer::start(&[]).await;
    let (mut client, mut other) = (node.client().await, node.client_with_ip("10.9.9.9").await);
    client.publish("app", "formal").await;
    for (key, value, content) in [
        ("betaIps", "10.9.9.9,10.9.9.8", "beta"),
        ("tag", "blue", "tagged"),
    ] {
        let variant = ConfigPublishRequest {
            addition_map: [(key.into(), value.into())].into(),
            ..publish_request("app", content)
        };
        assert_eq!(client.send_request(&variant).await.body["resultCode"], 200);
    }
    let stable = client.query("app").await.body;
    assert_eq!(
        (&stable["content"], &stable["beta"], stable.get("tag")),
        (&json!("formal"), &json!(false), None)
    );
    let beta = other.query("app").await.body;
    assert_eq!(
        (&beta["content"], &beta["beta"], beta.get("tag")),
        (&json!("beta"), &json!(true), None)
    );
    let asked = ConfigQueryRequest {
        tag: Some("blue".into()),
        ..requests::query_request("app")
    };
    let tagged = other.send_request(&asked).await.body;
    assert_eq!(
        (&tagged["content"], &tagged["tag"]),
        (&json!("tagged"), &json!("blue"))
    );
    let by_header = client
        .send_request_with_headers(&requests::query_request("app"), &[("Vipserver-Tag", "blue")])
        .await
        .body;
    assert_eq!(
        (&by_header["content"], &by_header["tag"]),
        (&json!("tagged"), &json!("blue"))
    );

    let removal = ConfigRemoveRequest {
        data_id: "app".into(),
        group: "g".into(),
        tag: Some("blue".into()),
        ..ConfigRemoveRequest::default()
    };
    assert_eq!(client.send_request(&removal).await.body["resultCode"], 200);
    assert_eq!(client.send_request(&asked).await.body["errorCode"], 300);
    assert_eq!(client.query("app").await.body["content"], "formal");
    node.close().await;
}

#[tokio::test]
async fn concurrent_cas_with_same_md5_has_one_winner() {
    let node = TestServer::start(&[]).await;
    let mut client = node.client().await;
    let compare = |content: String, md5: &'static str| ConfigPublishRequest {
        cas_md5: Some(md5.into()),
        content: content.into(),
        ..publish_request("app", "")
    };
    let absent = client
        .send_request(&compare("1".to_owned(), MD5_OF_CONTENT_1))
        .await;
    assert_eq!(absent.body["resultCode"], 200, "what is absent is inserted");
    for round in 0..5 {
        client.publish("app", "1").await;
        let mut racers = Vec::new();
        for racer in 0..8 {
            let mut client = node.client().await;
            racers.push(tokio::spawn(async move {
                let content = format!("{round} {racer}");
                let response = client
                    .send_request(&compare(content.clone(), MD5_OF_CONTENT_1))
                    .await;
                (content, response)
            }));
        }
        let mut winners = Vec::new();
        for racer in racers {
            let (content, response) = racer.await.expect("no panic");
            assert_eq!(response.type_name, "ConfigPublishResponse");
            if response.body["resultCode"] == 200 {
                winners.push(content);
                continue;
            }
            assert_eq!(
                response.body,
                json!({"resultCode": 500, "errorCode": 500, "success": false,
                    "message": "Cas publish fail, server md5 may have changed."})
            );
        }
        assert_eq!(winners.len(), 1, "round {round}: {winners:?}");
        assert_eq!(client.query("app").await.body["content"], json!(winners[0]));
    }
    node.close().await;
}

/// Dubbo uses create-if-absent to publish its interface-to-application mapping.
#[tokio::test]
async fn concurrent_create_if_absent_has_one_winner() {
    let node = TestServer::start(&[]).await;
    for round in 0..3 {
        let name = format!("mapping-{round}");
        let mut racers = Vec::new();
        for racer in 0..8 {
            let mut client = node.client().await;
            let request = ConfigPublishRequest {
                cas_md5: Some("0".into()),
                content: racer.to_string().into(),
                ..publish_request("", "")
            };
            let name = name.clone();
            racers.push(tokio::spawn(async move {
                let request = ConfigPublishRequest {
                    data_id: name.as_str().into(),
                    ..request
                };
                client.send_request(&request).await.body["resultCode"] == 200
            }));
        }
        let mut winners = Vec::new();
        for (racer, response) in racers.into_iter().enumerate() {
            if response.await.expect("no panic") {
                winners.push(racer.to_string());
            }
        }
        assert_eq!(winners.len(), 1, "round {round}: {winners:?}");
        let stored = node.client().await.query(&name).await;
        assert_eq!(stored.body["content"], json!(winners[0]));
    }
    node.close().await;
}

#[tokio::test]
async fn listen_echoes_changed_keys_verbatim() {
    let node = TestServer::start(&[]).await;
    let mut client = node.client().await;
    client.publish("same", "1").await;
    client.publish("old", "1").await;
    publish_and_delete(&node, "gone").await;
    let request = ConfigBatchListenRequest {
        request_id: Some("9".into()),
        ..batch_listen_request(&[
            ("same", MD5_OF_CONTENT_1, "public"),
            ("old", "0123456789abcdef0123456789abcdef", "public"),
            ("old", "", "PUBLIC"),
            ("gone", MD5_OF_CONTENT_1, ""),
            ("never", "", ""),
        ])
    };
    let response = client.send_request(&request).await;
    assert_eq!(response.type_name, "ConfigChangeBatchListenResponse");
    let key = |data_id: &str, tenant: &str| json!({"group": "g", "dataId": data_id, "tenant": tenant});
    assert_eq!(
        response.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true, "requestId": "9",
            "changedConfigs": [key("old", "public"), key("old", "PUBLIC"), key("gone", "")]})
    );
    // A listen request as the Java SDK sends it, without a tenant, an MD5 or the `listen` field.
    let body = br#"{"configListenContexts":[{"group":"g","dataId":"same","tenant":null,"md5":null}]}"#;
    let response = client
        .send_raw_request(ConfigBatchListenRequest::TYPE, body)
        .await;
    assert_eq!(response.body["changedConfigs"], json!([key("same", "")]));
    let stop = ConfigBatchListenRequest {
        listen: false,
        ..batch_listen_request(&[("same", "", ""), ("old", "", ""), ("unknown", "", "")])
    };
    let response = client.send_request(&stop).await;
    assert_eq!(
        response.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true, "changedConfigs": []})
    );
    node.close().await;
}

#[tokio::test]
async fn changes_are_pushed_in_sdk_format_and_then_readable() {
    let node = TestServer::start(&[]).await;
    let (mut client, mut writer) = (node.client().await, node.client().await);
    writer.publish("app", "0").await;
    let request = batch_listen_request(&[
        ("app", "cfcd208495d565ef66e7dff9f98764da", "public"),
        ("new", "", ""),
    ]);
    assert_eq!(
        client.send_request(&request).await.body["changedConfigs"],
        json!([])
    );
    for version in ["1", "2", "3"] {
        writer.publish("app", version).await;
        let push = client.expect_push().await;
        assert_eq!(push.type_name(), "ConfigChangeNotifyRequest");
        let mut body: Value = client::json(&push);
        assert!(body["requestId"].take().is_string());
        assert_eq!(
            body,
            json!({"requestId": null, "module": "config", "headers": {}, "dataId": "app", "group": "g",
                "tenant": "public"})
        );
        assert_eq!(
            client.query("app").await.body["content"],
            version,
            "read your notification"
        );
        // The Go SDK acknowledges a config push with a different response type and `success: false`.
        client.acknowledge(&push, "NotifySubscriberResponse").await;
    }
    writer.publish("app", "3").await;
    writer.publish("new", "1").await;
    let push = client.expect_push().await;
    assert_eq!(
        pushed_config_key(&push),
        ("new".to_owned(), String::new()),
        "the same content again is no change"
    );
    client.acknowledge(&push, "ConfigChangeNotifyResponse").await;

    let stop = ConfigBatchListenRequest {
        listen: false,
        ..batch_listen_request(&[("app", "", "")])
    };
    client.send_request(&stop).await;
    writer.publish("app", "4").await;
    writer.publish("new", "2").await;
    assert_eq!(
        pushed_config_key(&client.expect_push().await).0,
        "new",
        "nothing of what nobody listens to"
    );
    node.close().await;
}

/// Several connections publish in quick succession. The listener must end up with the last content.
#[tokio::test]
async fn last_publish_of_burst_reaches_every_listener() {
    let node = TestServer::start(&[]).await;
    let mut writer = node.client().await;
    writer.publish("app", "first").await;
    let mut listeners = Vec::new();
    for _ in 0..8 {
        let mut client = node.client().await;
        listeners.push(tokio::spawn(async move {
            let mut md5 = String::new();
            loop {
                let changed = client
                    .send_request(&batch_listen_request(&[("app", &md5, "")]))
                    .await
                    .body;
                if changed["changedConfigs"] == json!([]) {
                    let push = client.expect_push().await;
                    client.acknowledge(&push, "ConfigChangeNotifyResponse").await;
                    continue;
                }
                let read = client.query("app").await.body;
                md5 = read["md5"].as_str().expect("an md5").to_owned();
                if read["content"] == "last" {
                    return;
                }
            }
        }));
    }
    for version in 0..200 {
        writer.publish("app", &version.to_string()).await;
    }
    writer.publish("app", "last").await;
    for listener in listeners {
        with_timeout("a listener ends", listener)
            .await
            .expect("every listener sees the last one");
    }
    node.close().await;
}

#[tokio::test]
async fn ten_thousand_keys_and_large_contents_are_accepted() {
    // On a busy machine, a debug build needs more than the default timeout for a large write.
    let node = TestServer::start(&[("RNACOS_WRITE_TIMEOUT_MS", "60000")]).await;
    let mut client = node.client().await;
    let names: Vec<String> = (0..10_000)
        .map(|n| format!("com.example.service-{n}.yaml"))
        .collect();
    let keys: Vec<_> = names.iter().map(|name| (name.as_str(), "", "")).collect();
    assert_eq!(
        client.send_request(&batch_listen_request(&keys)).await.body["changedConfigs"],
        json!([])
    );
    client.publish(&names[9_999], "1").await;
    let push = client.expect_push().await;
    assert_eq!(pushed_config_key(&push).0, names[9_999]);
    client.acknowledge(&push, "ConfigChangeNotifyResponse").await;

    let content = "é\"\\\n€😀 ".repeat(500_000);
    let response = client.publish("large", &content).await.body;
    assert_eq!(response["resultCode"], 200, "{response}");
    let read = client.query("large").await;
    assert!(read.body["content"] == content, "the content comes back");
    node.close().await;
}

/// The client has cached configs from a cluster that has since lost its data.
#[tokio::test]
async fn listener_is_told_only_of_deletions_by_this_cluster() {
    let node = TestServer::start(&[]).await;
    let (mut client, mut writer) = (node.client().await, node.client().await);
    publish_and_delete(&node, "deleted").await;
    let cached = ["lost", "deleted"].map(|data_id| (data_id, MD5_OF_CONTENT_1, ""));
    let response = client.send_request(&batch_listen_request(&cached)).await;
    let changed = response.body["changedConfigs"].as_array().expect("an array");
    assert_eq!(
        Vec::from_iter(changed.iter().map(|config| &config["dataId"])),
        [&json!("deleted")]
    );

    // A gray version for other clients does not make the client read the config.
    let lost = "dataId=lost&group=g";
    node.post("/nacos/v1/cs/configs", &format!("{lost}&content=2&tag=other"))
        .await
        .assert_ok();
    client
        .send_request(&batch_listen_request(&[("last", "", "")]))
        .await;
    writer.publish("last", "1").await;
    assert_eq!(pushed_config_key(&client.expect_push().await).0, "last");
    let response = client.send_request(&batch_listen_request(&cached[..1])).await;
    assert_eq!(response.body["changedConfigs"], json!([]));
    node.close().await;
}

async fn publish_and_delete(node: &TestServer, data_id: &str) {
    let target = format!("/nacos/v1/cs/configs?dataId={data_id}&group=g");
    node.post(&target, "content=1").await.assert_ok();
    node.delete(&target).await.assert_ok();
}

/// A client watches a pattern. It first gets the existing configs in batches, which it acknowledges, then a message
/// that the list is complete, and then created and deleted configs. Changes of contents are not reported.
#[tokio::test]
async fn fuzzy_watch_syncs_in_batches_then_pushes_changes() {
    let node = TestServer::start(&[]).await;
    let (mut client, mut writer) = (node.client().await, node.client().await);
    for n in 0..25 {
        writer.publish(&format!("app-{n:02}"), "1").await;
    }
    publish_and_delete(&node, "app-gone").await;
    // This cluster has never had the last config, so it reports no deletion.
    let known = ["app-00+g+public", "app-gone+g+public", "app-lost+g+public"];
    let watch = ConfigFuzzyWatchRequest {
        group_key_pattern: "public>>g>>app-*".into(),
        received_group_keys: known.map(Into::into).into(),
        watch_type: "WATCH".into(),
        initializing: true,
        ..ConfigFuzzyWatchRequest::default()
    };
    let response = client.send_request(&watch).await;
    assert_eq!(response.type_name, "ConfigFuzzyWatchResponse");
    assert_eq!(
        response.body,
        json!({"resultCode": 200, "errorCode": 0, "success": true})
    );
    let mut reported = Vec::new();
    for batch in 1..=2 {
        let push = client.expect_push().await;
        assert_eq!(push.type_name(), "ConfigFuzzyWatchSyncRequest");
        let body = client::json(&push);
        assert_eq!(
            (
                &body["syncType"],
                &body["totalBatch"],
                &body["currentBatch"],
                &body["headers"]
            ),
            (
                &json!("FUZZY_WATCH_INIT_NOTIFY"),
                &json!(2),
                &json!(batch),
                &json!({})
            )
        );
        reported.extend(body["contexts"].as_array().expect("an array").clone());
        client.acknowledge(&push, "ConfigFuzzyWatchSyncResponse").await;
    }
    assert_eq!(reported.len(), 25);
    assert!(reported.contains(&json!({"groupKey": "app-gone+g+public", "changedType": "DELETE_CONFIG"})));
    assert!(reported.contains(&json!({"groupKey": "app-24+g+public", "changedType": "ADD_CONFIG"})));
    let push = client.expect_push().await;
    let body = client::json(&push);
    assert_eq!(
        (&body["syncType"], &body["contexts"]),
        (&json!("FINISH_FUZZY_WATCH_INIT_NOTIFY"), &json!([]))
    );
    client.acknowledge(&push, "ConfigFuzzyWatchSyncResponse").await;

    writer.publish("app-01", "2").await;
    writer.publish("other", "1").await;
    writer.publish("app-new", "1").await;
    let removal = ConfigRemoveRequest {
        data_id: "app-new".into(),
        group: "g".into(),
        ..ConfigRemoveRequest::default()
    };
    for change in ["ADD_CONFIG", "DELETE_CONFIG"] {
        let push = client.expect_push().await;
        let mut body = client::json(&push);
        body["requestId"].take();
        assert_eq!(push.type_name(), "ConfigFuzzyWatchChangeNotifyRequest");
        assert_eq!(
            body,
            json!({"requestId": null, "module": "config", "headers": {}, "groupKey": "app-new+g+public",
                "changeType": change})
        );
        client
            .acknowledge(&push, "ConfigFuzzyWatchChangeNotifyResponse")
            .await;
        writer.send_request(&removal).await;
    }
    node.close().await;
}

#[tokio::test]
async fn fuzzy_watch_limits_are_reported() {
    let node = TestServer::start(&[]).await;
    let mut client = node.client().await;
    let watch = |pattern: String, watch_type: &'static str| ConfigFuzzyWatchRequest {
        group_key_pattern: pattern.into(),
        watch_type: watch_type.into(),
        ..ConfigFuzzyWatchRequest::default()
    };
    for n in 0..20 {
        let response = client
            .send_request(&watch(format!("public>>g{n}>>*"), "WATCH"))
            .await;
        assert_eq!(response.body["resultCode"], 200);
    }
    let more = watch("public>>more>>*".to_owned(), "WATCH");
    let response = client.send_request(&more).await;
    assert_eq!(
        (&response.body["resultCode"], &response.body["errorCode"]),
        (&json!(500), &json!(50_310))
    );
    assert_eq!(response.type_name, "ConfigFuzzyWatchResponse");
    let cancel = client
        .send_request(&watch("public>>g0>>*".to_owned(), "CANCEL_WATCH"))
        .await;
    assert_eq!(cancel.body["resultCode"], 200);
    assert_eq!(client.send_request(&more).await.body["resultCode"], 200);
    for wrong in [
        watch("public>>g".to_owned(), "WATCH"),
        watch("public>>g>>*".to_owned(), "LOOK"),
    ] {
        let response = client.send_request(&wrong).await;
        assert_eq!(
            (&response.body["resultCode"], &response.body["errorCode"]),
            (&json!(500), &json!(400))
        );
    }
    node.close().await;
}

/// When a connection ends, its watches are removed. Other clients keep theirs.
#[tokio::test]
async fn watches_are_removed_with_connection() {
    let node = TestServer::start(&[]).await;
    let (client, mut other) = (
        listening_client(&node, "a").await,
        listening_client(&node, "a").await,
    );
    drop(client);
    other.publish("a", "1").await;
    assert_eq!(pushed_config_key(&other.expect_push().await).0, "a");
    node.close().await;
}

/// A failed health check makes the Go and Python SDKs move. Any later failure could end the listener of the Python SDK.
#[tokio::test]
async fn python_sdk_is_served_again_after_one_failed_health_check() {
    let node = TestServer::start_ready(&[]).await;
    let listen = batch_listen_request(&[("a", "", "")]);
    for (version, is_served_again) in [
        ("Nacos-Python-Client:v3.2.0", true),
        ("Nacos-Go-Client:v2.3.5", false),
    ] {
        let mut setup = client::setup_request();
        setup.client_version = version.into();
        let (mut sdk, mut stream) =
            client::Client::connect_with_setup(node.grpc_address(), &setup, "10.1.1.1").await;
        // Only the first request to move fails a health check of the Python SDK.
        for is_first in [true, false] {
            let moved = node.get("/nacos/v2/core/loader/reloadCurrent?count=0").await;
            assert_eq!(moved.status, 200);
            while stream.next().await.expect("a push").type_name() != "ConnectResetRequest" {}
            for expected in [is_served_again && !is_first, is_served_again] {
                let outcomes = [sdk.call(&listen).await, sdk.health_check().await];
                let succeeded = outcomes.map(|outcome| outcome.result_and_error_code().0 == 200);
                assert_eq!(succeeded, [expected; 2], "{version}");
            }
        }
    }
    node.close().await;
}

/// The Rust SDK detects a closed connection only when it sends a request. So just before closing the connection, the
/// server notifies it about a config that it watches. Other clients get no such notification.
#[tokio::test]
async fn rust_sdk_is_notified_before_connection_closes() {
    let node = TestServer::start(&[]).await;
    let mut rust = node
        .client_with_version("Nacos-Rust-Client:0.8.3", "10.1.2.4")
        .await;
    let response = rust.send_request(&batch_listen_request(&[("a", "", "")])).await;
    assert_eq!(response.body["changedConfigs"], json!([]));
    let mut silent = node
        .client_with_version("Nacos-Rust-Client:0.8.3", "10.1.2.5")
        .await;
    let mut other = listening_client(&node, "a").await;
    let pushes = async {
        let push = rust.expect_push().await;
        assert_eq!(push.type_name(), "ConfigChangeNotifyRequest");
        assert_eq!(pushed_config_key(&push).0, "a");
        assert!(rust.next_push().await.is_none());
        assert!(silent.next_push().await.is_none(), "it listens to nothing");
        assert!(other.next_push().await.is_none());
    };
    tokio::join!(node.close(), pushes);
}
