//! Plans for promotions, the clone routes and the comparison, with environment-specific keys.

use super::*;

const TEST_CONTENT: &str = "db:\n  host: mysql.test\npool: 20\n";
const PROD_CONTENT: &str = "db:\n  host: mysql.prod\npool: 10\n";
const PROMOTED_CONTENT: &str = "db:\n  host: mysql.prod\npool: 20\n";

impl ReleaseFixture {
    /// Both namespaces have `shop.yaml`, and only `test` has `new.yaml`. Only `prod` marks `db.host`.
    async fn with_marked_key() -> ReleaseFixture {
        let site = ReleaseFixture::open().await;
        site.release(json!({"changes": [
            config_change("test", "shop.yaml", Some(TEST_CONTENT)),
            config_change("test", "new.yaml", Some(TEST_CONTENT)),
            config_change("prod", "shop.yaml", Some(PROD_CONTENT)),
        ]}))
        .await;
        let marks = encode_form(&[("namespaceId", "prod"), ("allow", r#"["db.host", "unused"]"#)]);
        site.send_admin_request("PUT", "/v3/console/rnacos/namespaces", &marks)
            .await;
        site
    }

    async fn try_plan(&self, token: &str, more: Value) -> (u16, Value) {
        let request = json!({"sourceNamespaceId": "test", "targetNamespaceId": "prod"});
        let request = merge_json_objects(request, more).to_string();
        self.send(token, "POST", "/v3/console/rnacos/configs/promotion", &request)
            .await
    }

    async fn plan(&self, more: Value) -> Value {
        let (status, plan) = self.try_plan(&self.admin, more).await;
        assert_eq!(status, 200, "{plan}");
        plan
    }

    async fn content(&self, namespace: &str, name: &str) -> Value {
        self.config(namespace, name).await[0][0].take()
    }
}

/// The Data ID, action and reason of each item.
fn actions(plan: &Value) -> Value {
    let items = plan["items"].as_array().expect("a list").iter();
    items
        .map(|item| json!([item["dataId"], item["action"], item["reason"]]))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn release_publishes_plan_unless_target_has_changed() {
    let site = ReleaseFixture::with_marked_key().await;
    let plan = site.plan(json!({})).await;
    assert_eq!(
        actions(&plan),
        json!([
            ["new.yaml", "hold", "no-target-value"],
            ["shop.yaml", "update", null]
        ])
    );
    assert_eq!(plan["environmentKeys"], json!(["db.host", "unused"]));
    assert_eq!(plan["items"][0]["heldKeys"], json!(["db.host"]));
    assert_eq!(plan["items"][0]["change"], Value::Null);
    assert_eq!(plan["items"][1]["keptKeys"], json!(["db.host"]));
    assert_eq!(plan["items"][1]["before"]["content"], PROD_CONTENT);

    let described = merge_json_objects(
        config_change("prod", "shop.yaml", Some(PROD_CONTENT)),
        json!({"desc": "ours"}),
    );
    site.release(json!({"changes": [described]})).await;
    let outdated = json!({"changes": [plan["items"][1]["change"]]});
    assert_eq!(site.try_release(&site.admin, &outdated).await.0, 409);

    let plan = site.plan(json!({"confirmedKeys": ["db.host"]})).await;
    assert_eq!(plan["items"][0]["copiedKeys"], json!(["db.host"]));
    // A later change of the source is not part of the plan.
    site.release(json!({"changes": [config_change("test", "shop.yaml", Some("db.host: x\npool: 30\n"))]}))
        .await;
    site.release(json!({"changes": [plan["items"][0]["change"], plan["items"][1]["change"]]}))
        .await;
    assert_eq!(site.content("prod", "new.yaml").await, TEST_CONTENT);
    assert_eq!(site.content("prod", "shop.yaml").await, PROMOTED_CONTENT);
    assert_eq!(site.config("prod", "shop.yaml").await[0][2], "ours");

    let unchanged = site.plan(json!({"pattern": "new"})).await;
    assert_eq!(actions(&unchanged), json!([["new.yaml", "unchanged", null]]));
    assert!(!unchanged.to_string().contains("mysql"), "{unchanged}");
}

#[tokio::test(flavor = "multi_thread")]
async fn plan_reveals_nothing_that_user_may_not_read() {
    let site = ReleaseFixture::with_marked_key().await;
    let tester = site.add_user("tester", "test:*:*", "rw").await;
    let (_, plan) = site.try_plan(&tester, json!({"confirmedKeys": ["*"]})).await;
    assert_eq!(
        actions(&plan),
        json!([
            ["new.yaml", "hold", "no-access"],
            ["shop.yaml", "hold", "no-access"]
        ])
    );
    assert!(!plan.to_string().contains("host"), "{plan}");

    let operator = site.add_user("operator", "prod:*:*", "rw").await;
    assert_eq!(site.try_plan(&operator, json!({})).await.0, 403);
    let named = ["absent", "shop.yaml"].map(|name| json!({"groupName": "g", "dataId": name}));
    let (_, plan) = site.try_plan(&operator, json!({"configs": named})).await;
    assert_eq!(
        actions(&plan),
        json!([
            ["absent", "hold", "no-access"],
            ["shop.yaml", "hold", "no-access"]
        ])
    );
    assert_eq!(plan["items"][1]["source"]["id"], "");

    let reader = site.add_user("reader", "*:g:config/shop.yaml", "r").await;
    let (_, plan) = site.try_plan(&reader, json!({})).await;
    assert_eq!(actions(&plan), json!([["shop.yaml", "update", null]]));
    assert_eq!(plan["items"][0]["change"]["content"], PROMOTED_CONTENT);
}

#[tokio::test(flavor = "multi_thread")]
async fn clone_with_new_name_needs_confirmation_only_in_another_namespace() {
    let site = ReleaseFixture::with_marked_key().await;
    let copy = |namespace, name| json!({"namespaceId": namespace, "groupName": "g", "dataId": "shop.yaml", "targetDataId": name});
    let copies = [
        copy("prod", "a.yaml"),
        copy("test", "b.yaml"),
        copy("test", "shop.yaml"),
    ];
    assert_eq!(
        actions(&site.plan(json!({"configs": copies, "onlyNew": true})).await),
        json!([
            ["a.yaml", "create", null],
            ["b.yaml", "hold", "no-target-value"],
            ["shop.yaml", "skip", "exists"]
        ])
    );

    // The marks of the source count too.
    let new_namespace = json!({"sourceNamespaceId": "prod", "targetNamespaceId": "dev"});
    assert_eq!(site.plan(new_namespace).await["items"][0]["action"], "hold");

    for invalid in [
        json!({"configs": [copy("prod", "a.yaml"), copy("test", "a.yaml")]}),
        json!({"configs": [copy("prod", "a b")]}),
        json!({"confirmKeys": ["db.host"]}),
        json!({"confirmedKeys": [""]}),
        json!({"cursor": "x"}),
        json!({"sourceNamespaceId": null}),
    ] {
        assert_eq!(
            site.try_plan(&site.admin, invalid.clone()).await.0,
            400,
            "{invalid}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_contain_each_config_once() {
    let site = ReleaseFixture::open().await;
    let large = "x".repeat(3 << 20);
    let mut expected = Vec::from_iter((0..4).map(|number| format!("large-{number}")));
    for name in &expected {
        site.release(json!({"changes": [config_change("test", name, Some(&large))]}))
            .await;
    }
    for batch in 0..2 {
        let names = Vec::from_iter((0..600).map(|number| format!("small-{batch}-{number:03}")));
        let changes = Vec::from_iter(names.iter().map(|name| config_change("test", name, Some("x"))));
        site.release(json!({"changes": changes})).await;
        expected.extend(names);
    }

    let mut page_sizes = Vec::new();
    let mut names = Vec::new();
    let mut cursor = Value::Null;
    while page_sizes.is_empty() || !cursor.is_null() {
        let mut page = site.plan(json!({"cursor": cursor})).await;
        assert_eq!(page["total"], expected.len());
        cursor = page["nextCursor"].take();
        let items = page["items"].as_array().expect("a list");
        page_sizes.push(items.len());
        names.extend(items.iter().map(|item| item["dataId"].clone()));
    }
    assert_eq!(page_sizes, [3, 1_000, 201]);
    assert_eq!(names, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn clone_routes_of_nacos_keep_marked_keys() {
    for (route, id_field) in [
        ("/v1/cs/configs?clone=true&tenant=prod", "cfgId"),
        ("/v3/admin/cs/config/clone?namespaceId=prod", "configId"),
        ("/v3/console/cs/config/clone?targetNamespaceId=prod", "cfgId"),
    ] {
        let site = ReleaseFixture::with_marked_key().await;
        let plan = site.plan(json!({})).await;
        let ids = json!([0, 1].map(|at| json!({id_field: plan["items"][at]["source"]["id"]}))).to_string();
        let route = format!("{route}&policy=OVERWRITE");

        let (_, result) = site.send(&site.admin, "POST", &route, &ids).await;
        assert_eq!(result["succCount"], 1, "{route}: {result}");
        assert_eq!(result["failData"][0]["dataId"], "new.yaml");
        assert_eq!(result["failData"][0]["reason"], "environment-keys");
        assert_eq!(site.content("prod", "new.yaml").await, Value::Null);
        assert_eq!(site.content("prod", "shop.yaml").await, PROMOTED_CONTENT);

        let confirmed = format!("{route}&{}", encode_form(&[("confirmedKeys", r#"["db"]"#)]));
        let (_, result) = site.send(&site.admin, "POST", &confirmed, &ids).await;
        assert_eq!(result["succCount"], 2, "{route}: {result}");
        assert_eq!(site.content("prod", "new.yaml").await, TEST_CONTENT);
        assert_eq!(site.content("prod", "shop.yaml").await, PROMOTED_CONTENT);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn comparison_ignores_marked_keys() {
    let site = ReleaseFixture::with_marked_key().await;
    let compare = async || {
        let query = "namespaces=test,prod&name=shop&withText=true&pageNo=1&pageSize=9";
        let comparison = site
            .send_admin_request("GET", "/v3/console/rnacos/configs/stages", query)
            .await;
        let row = &comparison["configs"]["pageItems"][0];
        json!([
            comparison["same"],
            row["state"],
            row["differsInEnvironmentKeys"],
            row["environmentKeys"]
        ])
    };
    assert_eq!(compare().await, json!([0, "differs", false, ["db.host"]]));

    site.release(json!({"changes": [config_change("prod", "shop.yaml", Some(PROMOTED_CONTENT))]}))
        .await;
    assert_eq!(compare().await, json!([1, "same", true, ["db.host"]]));

    // A marked key without a value in the target is a difference.
    site.release(json!({"changes": [config_change("prod", "shop.yaml", Some("pool: 20\n"))]}))
        .await;
    assert_eq!(compare().await[1], "differs");
}
