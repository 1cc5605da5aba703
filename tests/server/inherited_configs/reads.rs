//! Application reads inherit, and management reads do not.

use std::sync::atomic::{AtomicBool, Ordering};

use rnacos::server::Tuning;
use serde_json::json;
use support::cluster::Cluster;
use support::wait::wait_until;

use super::{CHILDREN_ROUTE, Family, md5, query, v1_key, v3_key};

#[tokio::test(flavor = "multi_thread")]
async fn every_sdk_route_serves_nearest_version_with_permission_in_child() {
    let family = Family::start().await;
    let token = family.create_user("app", &["ann:*:* r"]).await;
    let mut client = family.server.client().await.with_token(&token);
    for source in ["common", "dev", "ann"] {
        let content = format!("from: {source}");
        family
            .publish_as(&family.admin, source, "a", &content, "&type=yaml")
            .await
            .assert_ok();

        let v1 = family
            .send_as(&token, "GET", "/v1/cs/configs", &v1_key("ann", "a"))
            .await;
        let v2 = family
            .send_as(
                &token,
                "GET",
                "/v2/cs/config",
                &v3_key("ann", "a").replace("groupName", "group"),
            )
            .await;
        let v3 = family
            .send_as(&token, "GET", "/v3/client/cs/config", &v3_key("ann", "a"))
            .await;
        assert_eq!(v1.body, content);
        assert_eq!(v1.header("content-md5"), Some(&*md5(&content)));
        assert_eq!(v1.header("config-type"), Some("yaml"));
        assert_eq!(v2.data(), content);
        assert_eq!(v3.data()["content"], content);
        for response in [v1, v2, v3] {
            assert_eq!(
                response.header("x-rnacos-source"),
                Some(source).filter(|id| *id != "ann")
            );
        }

        let grpc = query(&mut client, "ann", "a").await;
        assert_eq!(
            [&grpc["content"], &grpc["md5"], &grpc["contentType"]],
            [&*content, &*md5(&content), "yaml"]
        );
    }
    assert_eq!(family.read_as(&token, "dev", "a").await, Err(403));
    assert_eq!(family.read_as(&token, "ann", "none").await, Err(404));
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn management_reads_and_ai_groups_show_only_own_configs() {
    let family = Family::start().await;
    family.publish("dev", "a", "1").await;
    let details = family
        .send("GET", "/v3/admin/cs/config", &v3_key("ann", "a"))
        .await;
    assert_eq!(details.status, 404);
    let all = family
        .send(
            "GET",
            "/v1/cs/configs",
            &format!("{}&show=all", v1_key("ann", "a")),
        )
        .await;
    assert_eq!(all.body, "");
    for path in ["/v3/admin/cs/config/list", "/v3/admin/cs/history/list"] {
        let page = family
            .send(
                "GET",
                path,
                &format!("{}&pageNo=1&pageSize=9", v3_key("ann", "a")),
            )
            .await;
        assert_eq!(page.data()["totalCount"], 0, "{path}");
    }

    let tools = "group=mcp-tools&dataId=a";
    family
        .send("POST", "/v1/cs/configs", &format!("tenant=dev&{tools}&content=1"))
        .await
        .assert_ok();
    assert_eq!(
        family
            .send("GET", "/v1/cs/configs", &format!("tenant=ann&{tools}"))
            .await
            .status,
        404
    );
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gray_release_reaches_children_unless_they_override() {
    let family = Family::start().await;
    family.publish("common", "a", "stable").await;
    family
        .publish_beta("common", "a", "shared beta", "10.0.0.1,10.0.0.2")
        .await;
    family.publish_beta("ann", "a", "own beta", "10.0.0.2").await;
    family
        .publish_as(&family.admin, "common", "a", "tagged", "&tag=t")
        .await
        .assert_ok();
    let tagged = format!("{}&tag=t", v1_key("ann", "a"));
    let contents = async || {
        let mut found = Vec::new();
        for ip in ["10.0.0.1", "10.0.0.2", "10.0.0.3"] {
            found.push(query(&mut family.client(ip).await, "ann", "a").await["content"].take());
        }
        found
    };
    assert_eq!(contents().await, ["shared beta", "own beta", "stable"]);
    assert_eq!(family.send("GET", "/v1/cs/configs", &tagged).await.body, "tagged");

    family.publish("dev", "a", "override").await;
    assert_eq!(contents().await, ["override", "own beta", "override"]);
    assert_eq!(family.send("GET", "/v1/cs/configs", &tagged).await.status, 404);
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reader_of_child_sees_sources_of_permitted_names() {
    let family = Family::start().await;
    for (namespace, name) in [
        ("common", "a1"),
        ("common", "a2"),
        ("dev", "a2"),
        ("dev", "a3"),
        ("ann", "a3"),
        ("dev", "b"),
    ] {
        family.publish(namespace, name, namespace).await;
    }
    let token = family.create_user("app", &["ann:g:config/a* r"]).await;

    let list = "/v3/console/rnacos/configs/inherited";
    let page = family
        .send_as(&token, "GET", list, "namespaceId=ann")
        .await
        .data();
    let items = page["pageItems"].as_array().expect("a list").iter();
    let sources = Vec::from_iter(items.map(|item| [&item["dataId"], &item["source"]]));
    assert_eq!(sources, [["a1", "common"], ["a2", "dev"]]);
    assert_eq!(
        family
            .send_as(&token, "GET", list, "namespaceId=dev")
            .await
            .status,
        403
    );

    let path = "/v3/console/rnacos/configs/inheritance";
    let overridden = family
        .send_as(&token, "GET", path, &v3_key("ann", "a3"))
        .await
        .data();
    assert_eq!(overridden["isOwn"], true);
    assert_eq!(overridden["inherited"]["content"], "dev");
    assert_eq!(
        family
            .send_as(&token, "GET", path, &v3_key("ann", "b"))
            .await
            .status,
        403
    );

    let shared = family.send("GET", path, &v3_key("common", "a3")).await.data();
    assert_eq!(shared["overriddenIn"], json!(["dev", "ann"]));
    let shared = family.send("GET", path, &v3_key("common", "a1")).await.data();
    assert_eq!(shared["receivers"], json!(["dev", "ann"]));
    family.server.close().await;
}

/// One release moves the config, so that the deletion and the creation become visible at nearly the same time.
#[tokio::test(flavor = "multi_thread")]
async fn config_that_moves_between_parent_and_child_is_always_found() {
    let family = Family::start().await;
    family.publish("common", "a", "1").await;
    let is_done = AtomicBool::new(false);
    let moves = async {
        for (from, to) in [("common", "ann"), ("ann", "common")].repeat(50) {
            let change = |namespace: &str, content: Option<&str>| json!({"namespaceId": namespace, "groupName": "g", "dataId": "a", "content": content});
            let request = family.server.request("POST", "/nacos/v3/console/rnacos/releases");
            let body = json!({"changes": [change(from, None), change(to, Some("1"))]});
            request.token(&family.admin).json(body).await.assert_ok();
        }
        is_done.store(true, Ordering::Relaxed);
    };
    let reads = async {
        let mut client = family.client("10.0.0.1").await;
        while !is_done.load(Ordering::Relaxed) {
            assert_eq!(query(&mut client, "ann", "a").await["content"], "1");
        }
    };
    tokio::join!(moves, reads);
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_that_has_missed_an_override_does_not_serve_parents_config() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let publish = |namespace: &str| format!("{}&content={namespace}", v1_key(namespace, "a"));
    let read = |namespace: &str| format!("/nacos/v1/cs/configs?{}", v1_key(namespace, "a"));
    let children = format!("/nacos{CHILDREN_ROUTE}");
    wait_until("the cluster has feature level 9", async || {
        cluster
            .node(1)
            .post(&children, "namespaceId=ann&parent=public")
            .await
            .into_result()
    })
    .await;
    cluster
        .node(1)
        .post("/nacos/v1/cs/configs", &publish("public"))
        .await
        .assert_ok();
    cluster.wait_until_applied().await;

    let behind = cluster.take_node(3).stop_keeping_data().await;
    cluster
        .node(1)
        .post("/nacos/v1/cs/configs", &publish("ann"))
        .await
        .assert_ok();
    cluster.stop().await;

    let behind = behind.try_start().await.expect("it starts again");
    wait_until("it serves the configs that it has", async || {
        behind.get(&read("public")).await.into_result()
    })
    .await;
    assert_eq!(behind.get(&read("ann")).await.status, 503);
    let mut client = behind.client().await;
    assert_eq!(query(&mut client, "public", "a").await["content"], "public");
    let response = query(&mut client, "ann", "a").await;
    assert_eq!(response["message"], "Server is starting,please try later.");
    behind.stop().await;
}
