//! The settings of namespaces.

use serde_json::{Value, json};

use super::{Site, form};

const PATH: &str = "/v3/console/rnacos/namespaces";

async fn set(site: &Site, token: &str, name: &str, value: &str) -> u16 {
    let query = form(&[("namespaceId", "prod"), (name, value)]);
    site.send(token, "PUT", &format!("{PATH}?{query}"), "").await.0
}

#[tokio::test(flavor = "multi_thread")]
async fn writers_set_keys_allowed_to_differ_and_administrators_set_color() {
    let site = Site::open().await;
    let writer = site.user("nina", "prod:*:*", "rw").await;
    let reader = site.user("rita", "prod:g:config/a", "r").await;
    assert_eq!(set(&site, &writer, "allow", r#"["db.url","db.user"]"#).await, 200);
    assert_eq!(set(&site, &site.admin, "forbid", r#"["db.user"]"#).await, 200);
    assert_eq!(set(&site, &site.admin, "colour", "red").await, 200);
    assert_eq!(set(&site, &writer, "colour", "").await, 403);
    assert_eq!(set(&site, &reader, "allow", r#"["pool"]"#).await, 403);
    let many = Value::from_iter((0..200).map(|number| number.to_string()));
    assert_eq!(set(&site, &writer, "allow", &many.to_string()).await, 400);
    let expected = json!([{
        "namespaceId": "prod",
        "colour": "red",
        "mayDiffer": ["db.url"],
        "syntax": {"mode": "off", "patterns": []},
        "rules": [],
    }]);
    assert_eq!(site.send(&reader, "GET", PATH, "").await, (200, expected));
    site.door.close().await;
}
