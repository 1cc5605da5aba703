//! Tests which users may change each namespace setting.

use serde_json::{Value, json};

use super::{ReleaseFixture, encode_form};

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
