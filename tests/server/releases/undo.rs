//! Reverting a release.

use serde_json::{Value, json};

use super::{ReleaseFixture, config_change, merge_json_objects};

const UNDO_DATA_IDS: [&str; 4] = ["changed", "removed", "new", "tried"];

async fn all_configs(site: &ReleaseFixture) -> Vec<Value> {
    let mut all = Vec::new();
    for name in UNDO_DATA_IDS {
        all.push(site.config("prod", name).await);
    }
    all
}

fn gray_version_change(name: &str, content: Option<&str>, address: &str) -> Value {
    let rule = json!({"grayName": "v", "grayType": "beta", "grayRuleExp": address});
    merge_json_objects(config_change("prod", name, content), rule)
}

/// Creates a release with every kind of change. Returns its ID and the previous state.
async fn release_all_change_types(site: &ReleaseFixture) -> (Value, Vec<Value>) {
    let attributes =
        json!({"type": "yaml", "desc": "ask the shop team", "configTags": "t", "appName": "shop"});
    let first = [
        merge_json_objects(config_change("prod", "changed", Some("a: 1")), attributes.clone()),
        merge_json_objects(config_change("prod", "removed", Some("b: 1")), attributes),
        config_change("prod", "tried", Some("1")),
        gray_version_change("tried", Some("2"), "10.0.0.1"),
    ];
    site.release(json!({"changes": first})).await;
    let before = all_configs(site).await;
    let changes = [
        merge_json_objects(
            config_change("prod", "changed", Some("a: 2")),
            json!({"configTags": "u", "schema": "s"}),
        ),
        config_change("prod", "changed", Some("a: 3")),
        config_change("prod", "removed", None),
        config_change("prod", "new", Some("1")),
        gray_version_change("tried", Some("3"), "10.0.0.2"),
        gray_version_change("changed", Some("a: 4"), "10.0.0.2"),
    ];
    let mut released = site.release(json!({"changes": changes, "reason": "r7"})).await;
    (released["release"].take(), before)
}

#[tokio::test(flavor = "multi_thread")]
async fn undo_restores_contents_attributes_gray_versions_and_deletions() {
    let site = ReleaseFixture::open().await;
    let (id, before) = release_all_change_types(&site).await;
    let after = all_configs(&site).await;
    let undone = site
        .release(json!({"undo": {"namespaceId": "prod", "reason": "r7"}}))
        .await;
    assert_eq!(undone["undoes"], json!([id]));
    assert_eq!(all_configs(&site).await, before);
    site.release(json!({"undo": {"releases": [undone["release"]]}}))
        .await;
    assert_eq!(all_configs(&site).await, after);
    for unknown in [
        json!({"releases": [0]}),
        json!({"releases": [u64::MAX]}),
        json!({"reason": "r"}),
    ] {
        assert_eq!(site.release(json!({"undo": unknown})).await, Value::Null);
    }
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn undo_keeps_later_changes() {
    let site = ReleaseFixture::open().await;
    let (id, mut expected) = release_all_change_types(&site).await;
    site.release(json!({"changes": [config_change("prod", "new", Some("mine"))]}))
        .await;
    expected[2] = site.config("prod", "new").await;
    let undone = site.release(json!({"undo": {"releases": [id]}})).await;
    let changes = undone["changes"].as_array().expect("a list").iter();
    let kept: Vec<_> = changes
        .filter(|it| it["action"] == "keep")
        .map(|it| &it["dataId"])
        .collect();
    assert_eq!(kept, ["new"]);
    assert_eq!(all_configs(&site).await, expected);
    let again = site
        .release(json!({"changes": [config_change("prod", "new", Some("again"))]}))
        .await;
    site.release(json!({"undo": {"releases": [id, again["release"]]}}))
        .await;
    assert_eq!(site.config("prod", "new").await[0][0], "again");
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn undo_requires_permissions_and_respects_approval_rule() {
    let site = ReleaseFixture::open().await;
    let (id, before) = release_all_change_types(&site).await;
    let after = all_configs(&site).await;
    let partly = site.add_user("paul", "prod:g:config/changed", "rw").await;
    let night = site.add_user("nina", "prod:*:*", "rw").await;
    site.grant_emergency_role("nina").await;
    let undo = json!({"undo": {"releases": [id]}});
    assert_eq!(site.try_release(&partly, &undo).await.0, 403);
    let rule = "namespaceId=prod&rules=%5B%7B%22approvals%22%3A1%2C%22approverRole%22%3A%22*%22%7D%5D";
    site.send_admin_request("PUT", "/v3/console/rnacos/approvals", rule)
        .await;
    assert_ne!(site.try_release(&night, &undo).await.0, 200);
    assert_eq!(all_configs(&site).await, after);
    let (status, _) = site
        .try_release(
            &night,
            &merge_json_objects(undo, json!({"emergencyReason": "down"})),
        )
        .await;
    assert_eq!((status, all_configs(&site).await), (200, before));
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn multi_entry_release_is_reverted_completely() {
    let site = ReleaseFixture::open().await;
    let mut id = Value::Null;
    for part in 0..2 {
        let changes = (0..600).map(|number| config_change("prod", &format!("c{part}-{number}"), Some("1")));
        id = site
            .release(json!({"changes": Vec::from_iter(changes), "partOf": id}))
            .await["release"]
            .take();
    }
    let undone = site.release(json!({"undo": {"releases": [id]}})).await;
    assert_eq!(undone["entries"], 2);
    let namespace = site
        .send_admin_request("GET", "/v3/admin/core/namespace", "namespaceId=prod")
        .await;
    assert_eq!(namespace["configCount"], 0);
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_undo_steps_back_and_skips_releases_of_other_users() {
    let site = ReleaseFixture::open().await;
    let other = site.add_user("olga", "prod:*:*", "rw").await;
    let release =
        |name, text, reason| json!({"changes": [config_change("prod", name, Some(text))], "reason": reason});
    assert_eq!(
        site.try_release(&other, &release("hers", "1", "first")).await.0,
        200
    );
    site.release(release("a", "1", "first")).await;
    site.release(release("a", "2", "second")).await;
    for (reason, text) in [("second", json!("1")), ("first", Value::Null)] {
        site.release(json!({"undo": {"reason": reason}})).await;
        assert_eq!(site.config("prod", "a").await[0][0], text);
    }
    assert_eq!(site.config("prod", "hers").await[0][0], "1");
    site.server.close().await;
}
