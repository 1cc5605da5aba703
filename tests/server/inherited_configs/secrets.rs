//! Secrets belong to the namespace that stores a config. The link grants no access to them.

use serde_json::json;
use support::http::{HttpResponse, build_zip};

use super::{Family, PARENT_ROUTE, assert_rejected, expect_notification, listen, md5, query, v1_key, v3_key};

const STORED: &str = "password=${rnacos.secret.db}";
const VALUE: &str = "marked-value-Zq81";
const RESOLVED: &str = "password=marked-value-Zq81";

/// All permissions in the child, including those for its own secrets.
const CHILD_PERMISSIONS: [&str; 2] = ["ann:*:* rw", "ann:*:secret/* rw"];
/// What an application of the child needs for the secrets of `common`.
const APPLICATION_PERMISSIONS: [&str; 3] = ["ann:*:* rw", "common:g:config/a r", "common:*:secret/db r"];

impl Family {
    /// `common` has the config `a`, which refers to its secret `db`.
    async fn start_with_secret() -> Family {
        let family = Family::start().await;
        family.set_secret("common", VALUE).await;
        family.publish("common", "a", STORED).await;
        family
    }

    async fn set_secret(&self, namespace: &str, value: &str) {
        let request = self.server.request("POST", "/nacos/v3/console/rnacos/secrets");
        let body = json!({"namespaceId": namespace, "name": "db", "value": value});
        request.token(&self.admin).json(body).await.assert_ok();
    }

    async fn ask_client_for_cache(&self) -> HttpResponse {
        let request = format!("{}&ip=10.0.0.1", v3_key("ann", "a"));
        self.send("GET", "/v3/admin/cs/metrics/ip", &request).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn application_needs_grants_in_parent_and_gets_rotations() {
    let family = Family::start_with_secret().await;
    let owner = family.create_user("owner", &CHILD_PERMISSIONS).await;
    assert_eq!(family.read_as(&owner, "ann", "a").await, Err(403));
    let path = "/v3/console/rnacos/configs/inheritance";
    let inherited = family
        .send_as(&owner, "GET", path, &v3_key("ann", "a"))
        .await
        .data()["inherited"]
        .take();
    assert_eq!(inherited["usesSecrets"], true);
    assert!(inherited["content"].is_null());

    let token = family.create_user("app", &APPLICATION_PERMISSIONS).await;
    let mut client = family.server.client().await.with_token(&token);
    assert_eq!(family.read_as(&token, "ann", "a").await.as_deref(), Ok(RESOLVED));
    assert!(!listen(&mut client, "ann", "a", RESOLVED).await);

    family.set_secret("common", "second-value").await;
    expect_notification(&mut client, "ann", "a").await;
    assert_eq!(
        query(&mut client, "ann", "a").await["content"],
        "password=second-value"
    );
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn owner_of_child_cannot_test_a_guess_by_its_md5() {
    let family = Family::start_with_secret().await;
    let owner = family.create_user("owner", &CHILD_PERMISSIONS).await;
    let mut client = family.server.client().await.with_token(&owner);
    for guess in [RESOLVED, "password=wrong"] {
        assert!(!listen(&mut client, "ann", "a", guess).await, "{guess}");
        assert_eq!(family.delivery_status("ann", "a").await["current"], 0, "{guess}");
        assert_eq!(
            family
                .poll(&owner, "ann", "a", guess, false)
                .await
                .assert_ok()
                .body
                .trim(),
            ""
        );
    }

    // Neither may the guard against republished values confirm a guess.
    family
        .publish_as(&owner, "ann", "a", RESOLVED, "")
        .await
        .assert_ok();
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reference_is_rejected_if_listener_of_child_would_be_denied() {
    let family = Family::start_with_secret().await;
    family.publish("common", "b", "plain").await;
    let owner = family.create_user("owner", &CHILD_PERMISSIONS).await;
    let mut client = family.server.client().await.with_token(&owner);
    assert!(!listen(&mut client, "ann", "b", "plain").await);

    let response = family.publish_as(&family.admin, "common", "b", STORED, "").await;
    assert_rejected(&response, 400, "owner@");

    family.publish("ann", "b", "override").await;
    family.publish("common", "b", STORED).await;
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn resolved_md5s_and_client_caches_stay_hidden_after_link_ends() {
    let mut family = Family::start_with_secret().await;
    let token = family.create_user("app", &APPLICATION_PERMISSIONS).await;
    let changes = [
        None,
        Some((PARENT_ROUTE, "namespaceId=dev")),
        Some(("/v3/admin/core/namespace", "namespaceId=ann")),
    ];
    for change in changes {
        if let Some((path, request)) = change {
            family.send("DELETE", path, request).await.assert_ok();
            family = family.restart().await;
        }
        let mut client = family.server.client_with_ip("10.0.0.1").await.with_token(&token);
        assert_eq!(listen(&mut client, "ann", "a", RESOLVED).await, change.is_some());

        for (path, request) in [
            ("/v3/console/rnacos/configs/listeners", v3_key("ann", "a")),
            ("/v3/admin/cs/config/listener", v3_key("ann", "a")),
            ("/v3/admin/cs/listener", "ip=10.0.0.1&namespaceId=ann".to_owned()),
        ] {
            let report = family.send("GET", path, &request).await.assert_ok().body;
            assert!(
                report.contains("10.0.0.1") || report.contains("a+g"),
                "{path}: {report}"
            );
            assert!(!report.contains(&md5(RESOLVED)), "{change:?} {path}: {report}");
        }
        assert_rejected(
            &family.ask_client_for_cache().await,
            400,
            "namespace with secrets",
        );
    }
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn program_cannot_republish_parents_password_in_child() {
    let family = Family::start_with_secret().await;
    let token = family.create_user("app", &APPLICATION_PERMISSIONS).await;
    let content = family.read_as(&token, "ann", "a").await.expect("it may read") + "\nmore=1";
    let republish = async || family.publish_as(&token, "ann", "a", &content, "").await;
    let message = "contains the value of secret db of namespace common";
    assert_rejected(&republish().await, 400, message);

    family
        .publish_as(&token, "ann", "a", "password=local", "")
        .await
        .assert_ok();
    assert_rejected(&republish().await, 400, message);
    family.end_link("ann").await.assert_ok();
    assert_rejected(&republish().await, 400, message);
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn copied_reference_needs_secret_in_child() {
    let family = Family::start_with_secret().await;
    let message = "secret db does not exist in namespace ann";
    assert_rejected(
        &family.publish_as(&family.admin, "ann", "a", STORED, "").await,
        400,
        message,
    );
    let copy = "namespaceId=ann&copy=true";
    assert_rejected(&family.send("DELETE", PARENT_ROUTE, copy).await, 400, message);

    // An import otherwise keeps such a reference as literal text.
    let import = family
        .server
        .request("POST", "/nacos/v3/admin/cs/config/import?namespaceId=ann");
    let imported = import
        .token(&family.admin)
        .file(&build_zip(&[("g/a", STORED.as_bytes())]))
        .await;
    assert_eq!(imported.data()["succCount"], 0);
    assert!(imported.body.contains(message), "{imported:?}");

    family.set_secret("ann", "value-of-ann").await;
    family.send("DELETE", PARENT_ROUTE, copy).await.assert_ok();
    let token = family.create_user("owner", &CHILD_PERMISSIONS).await;
    assert_eq!(
        family.read_as(&token, "ann", "a").await.as_deref(),
        Ok("password=value-of-ann")
    );
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn end_of_override_is_rejected_if_its_listener_would_be_denied() {
    let family = Family::start_with_secret().await;
    let owner = family.create_user("owner", &CHILD_PERMISSIONS).await;
    let app = family.create_user("app", &APPLICATION_PERMISSIONS).await;
    family.publish("ann", "a", "password=local").await;
    let mut allowed = family.server.client().await.with_token(&app);
    assert!(!listen(&mut allowed, "ann", "a", "password=local").await);
    family.delete("ann", "a").await;

    // The listeners of a descendant count too.
    family.publish("dev", "a", "password=local").await;
    let mut denied = family.server.client().await.with_token(&owner);
    assert!(!listen(&mut denied, "ann", "a", "password=local").await);
    let request = v1_key("dev", "a");
    let response = family.send("DELETE", "/v1/cs/configs", &request).await;
    assert_rejected(&response, 400, "listeners of common/g/a would be denied");
    assert_rejected(&response, 400, "owner@");
    assert_eq!(
        family.read_as(&owner, "ann", "a").await.as_deref(),
        Ok("password=local")
    );

    let forced = format!("{request}&force=true");
    family.send("DELETE", "/v1/cs/configs", &forced).await.assert_ok();
    assert_eq!(family.read_as(&owner, "ann", "a").await, Err(403));
    family.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn config_that_had_the_value_before_the_link_can_be_edited() {
    let family = Family::start_with_secret().await;
    family.create_namespace("prod").await;
    let token = family
        .create_user("app", &["prod:*:* rw", "common:*:secret/db r"])
        .await;
    let publish = async |content: &str| family.publish_as(&token, "prod", "a", content, "").await;
    publish(RESOLVED).await.assert_ok();
    family.set_parent("prod", "common").await.assert_ok();

    publish(&format!("{RESOLVED}\ntimeout=1")).await.assert_ok();
    let added = publish(&format!("{RESOLVED}\ncopy={VALUE}")).await;
    assert_rejected(&added, 400, "contains the value of secret db");
    family.server.close().await;
}
