//! Setting and ending links, and creating children.

use serde_json::{Value, json};

use super::{CHILDREN_ROUTE, Family, PARENT_ROUTE, assert_rejected};

#[tokio::test(flavor = "multi_thread")]
async fn invalid_links_are_rejected_also_in_dry_run() {
    let family = Family::start().await;
    family.create_namespace("other").await;
    for (id, parent, status, text) in [
        ("public", "common", 400, "cannot have one"),
        ("nosuch", "common", 404, "not exist"),
        ("other", "nosuch", 400, "the parent does not exist"),
        ("other", "other", 400, "cannot inherit from itself"),
        ("common", "ann", 400, "cannot inherit from itself"),
        ("other", "ann", 400, "at most 3 namespaces"),
        ("common", "public", 400, "at most 3 namespaces"),
        ("other", "", 400, "parent"),
    ] {
        assert_rejected(&family.set_parent(id, parent).await, status, text);
        let dry_run = format!("namespaceId={id}&parent={parent}&dryRun=true");
        assert_rejected(&family.send("PUT", PARENT_ROUTE, &dry_run).await, status, text);
    }

    let writer = family.create_user("writer", &["*:*:* rw"]).await;
    for (method, path) in [
        ("PUT", PARENT_ROUTE),
        ("DELETE", PARENT_ROUTE),
        ("POST", CHILDREN_ROUTE),
    ] {
        let response = family
            .send_as(&writer, method, path, "namespaceId=other&parent=common")
            .await;
        assert_eq!(response.status, 403, "{method} {path}");
    }
    assert_eq!(family.link("other").await, Value::Null);
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn link_survives_rename_and_restart_and_ends_with_child() {
    let family = Family::start().await;
    let namespace = "/v3/admin/core/namespace";
    family.publish("dev", "a", "1").await;
    family
        .send("PUT", namespace, "namespaceId=ann&namespaceName=Ann")
        .await
        .assert_ok();

    let family = family.restart().await;
    assert_eq!(
        family.link("ann").await,
        json!({"parent": "dev", "services": false})
    );
    assert_eq!(family.read("ann", "a").await.as_deref(), Ok("1"));
    assert_rejected(
        &family.send("DELETE", namespace, "namespaceId=dev").await,
        409,
        "inherit from it",
    );

    family
        .send("DELETE", namespace, "namespaceId=ann")
        .await
        .assert_ok();
    assert_eq!(family.read("ann", "a").await, Err(404));

    let family = family.restart().await;
    assert_eq!(family.send("GET", namespace, "namespaceId=ann").await.status, 404);
    family.create_namespace("ann").await;
    assert_eq!(family.link("ann").await, Value::Null);
    family
        .send("DELETE", namespace, "namespaceId=dev")
        .await
        .assert_ok();
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn change_lists_gains_and_losses_and_is_audited_once() {
    let family = Family::start().await;
    for (namespace, name) in [
        ("dev", "lost"),
        ("common", "replaced"),
        ("public", "replaced"),
        ("public", "gained"),
        ("public", "own"),
        ("ann", "own"),
    ] {
        family.publish(namespace, name, namespace).await;
    }

    let request = "namespaceId=ann&parent=public&services=true";
    let preview = family
        .send("PUT", PARENT_ROUTE, &format!("{request}&dryRun=true"))
        .await
        .data();
    let item = |name: &str, from: Option<&str>, to: Option<&str>| json!({"groupName": "g", "name": name, "from": from, "to": to});
    let items = [
        item("gained", None, Some("public")),
        item("lost", Some("dev"), None),
        item("replaced", Some("common"), Some("public")),
    ];
    assert_eq!(
        preview["configs"],
        json!({"gained": 1, "lost": 1, "replaced": 1, "items": items})
    );
    assert_eq!(family.read("ann", "gained").await, Err(404));

    let done = family.send("PUT", PARENT_ROUTE, request).await.data();
    assert_eq!(done["configs"], preview["configs"]);
    assert_eq!(family.read("ann", "gained").await.as_deref(), Ok("public"));

    family.send("PUT", PARENT_ROUTE, request).await.assert_ok();
    let audit = family
        .send("GET", "/v3/console/rnacos/audit", "pageSize=2")
        .await
        .data();
    assert_eq!(audit["items"][0]["action"], "namespace.link");
    assert_eq!(
        audit["items"][0]["target"],
        "ann (parent dev -> parent public with services)"
    );
    assert_eq!(audit["items"][1]["action"], "config.publish");
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reader_of_parent_can_be_given_a_child() {
    let family = Family::start().await;
    family.publish("common", "a", "1").await;
    let bob = family.create_user("bob", &["dev:*:config/* r"]).await;
    family.create_user("eve", &["dev:g:* r"]).await;
    for (request, text) in [
        ("username=eve", "may not read everything"),
        ("username=bob&services=true", "may not read everything"),
        ("username=nosuch", "does not exist"),
    ] {
        let request = format!("namespaceId=bob&parent=dev&{request}");
        assert_rejected(&family.send("POST", CHILDREN_ROUTE, &request).await, 400, text);
    }

    let request = "namespaceId=bob&parent=dev&username=bob";
    let created = family.send("POST", CHILDREN_ROUTE, request).await.data();
    assert_eq!(created["role"], "namespace-bob");
    assert_eq!(family.read_as(&bob, "bob", "a").await.as_deref(), Ok("1"));
    family.publish_as(&bob, "bob", "a", "2", "").await.assert_ok();
    assert_eq!(family.publish_as(&bob, "dev", "a", "2", "").await.status, 403);

    let effective = family
        .send("GET", "/v3/console/rnacos/access/effective", "username=bob")
        .await
        .data();
    let expected = json!([
        {"namespaceId": "bob", "configsFrom": ["dev", "common"], "servicesFrom": []},
        {"namespaceId": "dev", "configsFrom": ["common"], "servicesFrom": []},
    ]);
    assert_eq!(effective["inherited"], expected);

    // The role outlasts the namespace, and must not give its user access to that of another one.
    family
        .send("DELETE", "/v3/admin/core/namespace", "namespaceId=bob")
        .await
        .assert_ok();
    let for_admin = "namespaceId=bob&parent=dev&username=nacos";
    assert_rejected(
        &family.send("POST", CHILDREN_ROUTE, for_admin).await,
        409,
        "already has other users",
    );
    family.send("POST", CHILDREN_ROUTE, request).await.assert_ok();
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_child_gives_its_user_no_existing_configs() {
    let family = Family::start().await;
    family.publish("payments", "a", "private").await;
    let bob = family.create_user("bob", &["dev:*:* r"]).await;
    let request = "namespaceId=payments&parent=dev&username=bob";
    let response = family.send("POST", CHILDREN_ROUTE, request).await;
    assert_rejected(&response, 409, "already has configs");
    assert_eq!(family.read_as(&bob, "payments", "a").await, Err(403));
    family.server.close().await;
}
