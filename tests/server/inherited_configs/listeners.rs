//! The listeners of a child are notified of inherited changes, and count as listeners of the stored config.

use proto::nacos::remote::ConnectionSetupRequest;
use serde_json::json;
use support::grpc_client;
use support::grpc_node::Client;
use support::wait::wait_until;

use super::{Family, expect_notification, listen, query, v3_key};

#[tokio::test(flavor = "multi_thread")]
async fn listener_follows_parent_override_and_link() {
    let family = Family::start().await;
    let mut client = family.client("10.0.0.1").await;
    assert!(!listen(&mut client, "ann", "a", "").await);
    let mut expect_content = async |content: &str| {
        expect_notification(&mut client, "ann", "a").await;
        let read = query(&mut client, "ann", "a").await;
        assert_eq!(read["content"].as_str().unwrap_or_default(), content);
        assert!(!listen(&mut client, "ann", "a", content).await);
    };

    family.publish("common", "a", "1").await;
    expect_content("1").await;
    family.publish("dev", "a", "2").await;
    expect_content("2").await;
    family.delete("dev", "a").await;
    expect_content("1").await;
    family.end_link("dev").await.assert_ok();
    expect_content("").await;
    family.set_parent("dev", "common").await.assert_ok();
    expect_content("1").await;
    family.delete("common", "a").await;
    expect_content("").await;
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn override_and_tool_get_no_notification_from_parent() {
    let family = Family::start().await;
    family.publish("ann", "overridden", "own").await;
    let mut application = family.client("10.0.0.1").await;
    let tool = family
        .server
        .client_with_version("rnacos-follow:v0.9.0", "10.0.0.2")
        .await;
    let mut tool = tool.with_token(&family.admin);
    assert!(!listen(&mut application, "ann", "overridden", "own").await);
    assert!(!listen(&mut tool, "ann", "inherited", "").await);
    for client in [&mut application, &mut tool] {
        assert!(!listen(client, "ann", "last", "").await);
    }

    family.publish("dev", "overridden", "1").await;
    family.publish("dev", "inherited", "1").await;
    assert!(!listen(&mut tool, "ann", "inherited", "").await);
    family.publish("ann", "last", "1").await;
    for client in [&mut application, &mut tool] {
        expect_notification(client, "ann", "last").await;
    }
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_poll_ends_with_change_in_parent() {
    let family = Family::start().await;
    family.publish("common", "a", "1").await;
    let change = async {
        wait_until("the poll waits", async || {
            family.delivery_status("common", "a").await["listening"] == 1
        })
        .await;
        family.publish("common", "a", "2").await;
    };
    let (response, ()) = tokio::join!(family.poll(&family.admin, "ann", "a", "1", true), change);
    assert_eq!(response.body.trim_end(), "a%02g%02ann%01");
    family.server.close().await;
}

/// A missing config is otherwise not reported, because the cluster may have lost it.
#[tokio::test(flavor = "multi_thread")]
async fn client_that_was_away_learns_that_link_has_ended() {
    let family = Family::start().await;
    family.publish("common", "a", "1").await;
    family
        .send("DELETE", "/v3/admin/core/namespace", "namespaceId=ann")
        .await
        .assert_ok();

    let family = family.restart().await;
    let mut client = family.client("10.0.0.1").await;
    assert!(listen(&mut client, "ann", "a", "1").await);
    assert!(!listen(&mut client, "ann", "unknown", "1").await);
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reconnected_rust_sdk_is_notified_under_childs_name() {
    let family = Family::start().await;
    family.create_namespace("rust").await;
    family.publish("common", "old", "1").await;
    let setup = ConnectionSetupRequest {
        client_version: "Nacos-Rust-Client:0.8.3".into(),
        tenant: "rust".into(),
        ..grpc_client::setup_request()
    };
    let client = Client::connect_with_setup(family.server.grpc_address(), &setup, "10.0.0.1").await;
    let mut client = client.with_token(&family.admin);
    assert_eq!(query(&mut client, "rust", "old").await["errorCode"], 300);

    family.set_parent("rust", "common").await.assert_ok();
    expect_notification(&mut client, "rust", "old").await;
    family.publish("common", "new", "1").await;
    expect_notification(&mut client, "rust", "new").await;
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_of_shared_config_count_the_listeners_that_it_serves() {
    let family = Family::start().await;
    family.create_child("prod", "common").await;
    family.publish("common", "a", "1").await;
    family.publish("prod", "a", "own").await;
    family.publish_beta("dev", "a", "beta", "10.0.0.3").await;
    let mut clients = Vec::new();
    for (ip, namespace, content) in [
        ("10.0.0.1", "ann", "1"),
        ("10.0.0.2", "dev", "old"),
        ("10.0.0.3", "ann", "beta"),
        ("10.0.0.4", "prod", "own"),
    ] {
        let mut client = family.client(ip).await;
        assert_eq!(
            listen(&mut client, namespace, "a", content).await,
            content == "old"
        );
        clients.push(client);
    }

    let status = family.delivery_status("common", "a").await;
    assert_eq!([&status["listening"], &status["current"]], [2, 1]);
    assert_eq!(
        [
            &status["clients"][0]["namespaceId"],
            &status["clients"][1]["namespaceId"]
        ],
        ["dev", "ann"]
    );
    let in_child = family.delivery_status("ann", "a").await;
    assert_eq!([&in_child["listening"], &in_child["current"]], [2, 2]);

    let key = v3_key("common", "a");
    let nacos = family
        .send("GET", "/v3/admin/cs/config/listener", &key)
        .await
        .data();
    let addresses = nacos["listenersStatus"].as_object().expect("a map");
    assert_eq!(Vec::from_iter(addresses.keys()), ["10.0.0.1", "10.0.0.2"]);
    let plan = format!("{key}&grayName=percent&percent=50");
    let plan = family
        .send("GET", "/v3/console/rnacos/gray/plan", &plan)
        .await
        .data();
    assert_eq!([&plan["listening"], &plan["reached"]], [2, 1]);
    let rule = format!("{key}&grayType=beta&grayMatchRuleExp=10.0.0.1,10.0.0.4");
    let reach = family
        .send("GET", "/v3/console/rnacos/configs/reach", &rule)
        .await
        .data();
    assert_eq!(
        reach,
        json!({"listening": 2, "reached": 1, "addresses": ["10.0.0.1"]})
    );

    family
        .send("PUT", "/v3/console/rnacos/configs/listeners", &key)
        .await
        .assert_ok();
    expect_notification(&mut clients[1], "dev", "a").await;
    family.server.close().await;
}
