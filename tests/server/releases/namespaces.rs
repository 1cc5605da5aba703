//! Tests which users may change each namespace setting, and which marks they may add.

use serde_json::{Value, json};

use super::{ReleaseFixture, config_change, encode_form};

const NAMESPACES_PATH: &str = "/v3/console/rnacos/namespaces";

async fn set_namespace_setting(site: &ReleaseFixture, token: &str, name: &str, value: &str) -> u16 {
    let query = encode_form(&[("namespaceId", "prod"), (name, value)]);
    site.send(token, "PUT", &format!("{NAMESPACES_PATH}?{query}"), "")
        .await
        .0
}

#[tokio::test(flavor = "multi_thread")]
async fn namespace_settings_require_write_or_admin_permission() {
    let site = ReleaseFixture::open().await;
    let writer = site.add_user("nina", "prod:*:*", "rw").await;
    let reader = site.add_user("rita", "prod:g:config/a", "r").await;
    assert_eq!(
        set_namespace_setting(&site, &writer, "allow", r#"["db.url","db.user"]"#).await,
        200
    );
    assert_eq!(
        set_namespace_setting(&site, &site.admin, "forbid", r#"["db.user"]"#).await,
        200
    );
    assert_eq!(
        set_namespace_setting(&site, &site.admin, "colour", "red").await,
        200
    );
    assert_eq!(set_namespace_setting(&site, &writer, "colour", "").await, 403);
    assert_eq!(
        set_namespace_setting(&site, &reader, "allow", r#"["pool"]"#).await,
        403
    );
    let many = Value::from_iter((0..200).map(|number| number.to_string()));
    assert_eq!(
        set_namespace_setting(&site, &writer, "allow", &many.to_string()).await,
        400
    );
    let expected = json!([{
        "namespaceId": "prod",
        "colour": "red",
        "mayDiffer": ["db.url"],
        "hasEnvironmentKeys": true,
        "syntax": {"mode": "off", "patterns": []},
        "rules": [],
    }]);
    assert_eq!(
        site.send(&reader, "GET", NAMESPACES_PATH, "").await,
        (200, expected)
    );
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_mark_is_compared_with_readable_configs_of_linked_namespaces() {
    let site = ReleaseFixture::open().await;
    site.release(json!({"changes": [
        config_change("prod", "shop.yaml", Some("pool: 1\n")),
        config_change("test", "mail.yaml", Some("smtp:\n  host: a\n")),
    ]}))
    .await;
    let link = "namespaceId=test&parent=prod";
    site.send_admin_request("PUT", &format!("{NAMESPACES_PATH}/parent"), link)
        .await;
    let writer = site.add_user("nina", "prod:*:*", "rw").await;

    let query = encode_form(&[("namespaceId", "prod"), ("allow", r#"["host"]"#)]);
    for (token, may_read_child) in [(&writer, false), (&site.admin, true)] {
        let request = site
            .server
            .request("PUT", &format!("/nacos{NAMESPACES_PATH}?{query}"));
        let response = request.token(token).await;
        assert_eq!(response.header("x-rnacos-reason"), Some("unmatched-mark"));
        assert_eq!(response.json().to_string().contains("smtp.host"), may_read_child);
    }

    let mark = r#"["smtp.host"]"#;
    assert_eq!(set_namespace_setting(&site, &writer, "allow", mark).await, 400);
    assert_eq!(
        set_namespace_setting(&site, &site.admin, "allow", mark).await,
        200
    );
    site.server.close().await;
}
