//! Plans for promotions and restores, the clone and import routes, and the comparison, with environment-specific keys.

use support::http::build_zip;
use support::test_server::CONSOLE_AUTH_DISABLED;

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
        let marks = encode_form(&[
            ("namespaceId", "prod"),
            ("allow", r#"["db.host", "unused"]"#),
            ("force", "true"),
        ]);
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
async fn release_fails_if_marks_have_changed_since_the_plan() {
    for level in ["9", "10"] {
        let server =
            TestServer::start_ready(&[CONSOLE_AUTH_DISABLED, ("RNACOS_FEATURE_LEVEL_MAX", level)]).await;
        let request = |method: &str, path: &str| server.request(method, &format!("/nacos/v3/console/{path}"));
        let mut changes = Vec::new();
        for (id, content) in [
            ("test", TEST_CONTENT),
            ("prod", PROD_CONTENT),
            ("common", PROD_CONTENT),
        ] {
            let name = [("customNamespaceId", id), ("namespaceName", id)];
            request("POST", "core/namespace").query(&name).await.assert_ok();
            changes.push(config_change(id, "shop.yaml", Some(content)));
        }
        let release = |body: Value| request("POST", "rnacos/releases").json(body);
        release(json!({"changes": changes})).await.assert_ok();
        let link = request("PUT", "rnacos/namespaces/parent?namespaceId=prod&parent=common");
        link.await.assert_ok();

        let promotion = json!({"sourceNamespaceId": "test", "targetNamespaceId": "prod"});
        let plan = request("POST", "rnacos/configs/promotion")
            .json(promotion)
            .await
            .data();
        let change = &plan["items"][0]["change"];
        assert_eq!(change["content"], TEST_CONTENT);
        assert_eq!(change.get("baseMarks").is_some(), level == "10", "{change}");

        let marked = if level == "10" {
            ["test", "prod", "common"].as_slice()
        } else {
            &[]
        };
        for &namespace in marked {
            let edit_marks = |action: &str| {
                request("PUT", "rnacos/namespaces")
                    .query(&[("namespaceId", namespace), (action, r#"["db.host"]"#)])
            };
            edit_marks("allow").await.assert_ok();
            for path in ["rnacos/releases", "rnacos/proposals"] {
                let body = json!({"changes": [change], "reason": "why"});
                let rejected = request("POST", path).json(body).await;
                assert_eq!(rejected.status, 409, "{namespace}: {rejected:?}");
                assert!(
                    rejected.body.contains("keys have changed since the plan"),
                    "{rejected:?}"
                );
            }
            edit_marks("forbid").await.assert_ok();
        }
        release(json!({"changes": [change]})).await.assert_ok();
        server.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn kept_key_stays_absent_on_every_route() {
    let site = ReleaseFixture::with_marked_key().await;
    site.release(json!({"changes": [
        config_change("test", "shop.yaml", Some("db:\n  host: mysql.test\n  port: 1\npool: 20\n")),
        config_change("prod", "shop.yaml", Some("db:\n  port: 1\npool: 10\n")),
    ]}))
    .await;
    let without_host = "db:\n  port: 1\npool: 20\n";

    let held = site.plan(json!({"pattern": "shop"})).await;
    assert_eq!(actions(&held), json!([["shop.yaml", "hold", "no-target-value"]]));
    for request in [
        json!({"pattern": "shop", "keptKeys": ["db.host"]}),
        json!({"configs": [{"groupName": "g", "dataId": "shop.yaml", "keptKeys": ["db.host"]}]}),
    ] {
        let plan = site.plan(request).await;
        assert_eq!(plan["items"][0]["change"]["content"], without_host, "{plan}");
    }

    let kept = encode_form(&[("keptKeys", r#"["db.host"]"#)]);
    let route = format!("/v3/admin/cs/config/clone?namespaceId=prod&policy=OVERWRITE&{kept}");
    let ids = json!([{"cfgId": held["items"][0]["source"]["id"]}]).to_string();
    assert_eq!(
        site.send(&site.admin, "POST", &route, &ids).await.1["succCount"],
        1
    );
    assert_eq!(site.content("prod", "shop.yaml").await, without_host);
}

#[tokio::test(flavor = "multi_thread")]
async fn plan_lists_the_selected_entries_of_the_ai_registry() {
    let site = ReleaseFixture::open().await;
    for kind in ["agent", "mcp", "prompt"] {
        let path = ai_publish_path(kind, "test", "1.0.0", "pay.example");
        assert_eq!(site.send(&site.admin, "POST", &path, "").await.0, 200, "{kind}");
    }
    let skipped = |name| json!({"name": name, "action": "skip", "reason": "ai-entry"});
    assert_eq!(
        site.plan(json!({})).await["entries"],
        json!(["agent/pay", "mcp/pay", "prompt/pay"].map(skipped))
    );
    assert_eq!(
        site.plan(json!({"pattern": "shop"})).await["entries"],
        Value::Null
    );

    let reader = site.add_user("reader", "*:g:config/*", "r").await;
    let (status, plan) = site.try_plan(&reader, json!({})).await;
    assert_eq!((status, &plan["entries"]), (200, &Value::Null), "{plan}");
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_is_planned_in_pages_with_what_the_user_may_read() {
    let site = ReleaseFixture::with_marked_key().await;
    site.release(json!({"changes": [config_change("prod", "hidden.yaml", Some("pool: classified\n"))]}))
        .await;
    let reader = site.add_user("reader", "prod:g:config/shop.yaml", "r").await;
    let plan_restore = async |names: &[&str], more: Value| {
        let configs = Vec::from_iter(names.iter().map(|name| {
            json!({
                "groupName": "g", "dataId": name, "content": TEST_CONTENT,
                "type": "text", "appName": "", "configTags": "", "encryptedDataKey": "", "secretVersions": {},
            })
        }));
        let request = json!({
            "sourceNamespaceId": "test", "targetNamespaceId": "prod", "selection": "all", "configs": configs,
        });
        let body = merge_json_objects(request, more).to_string();
        let (status, plan) = site
            .send(&reader, "POST", "/v3/admin/rnacos/configs/restore", &body)
            .await;
        assert_eq!(status, 200, "{plan}");
        plan
    };

    let plan = plan_restore(&["shop.yaml", "hidden.yaml", "absent.yaml"], json!({})).await;
    assert_eq!(
        actions(&plan),
        json!([
            ["shop.yaml", "hold", "marked-values"],
            ["hidden.yaml", "hold", "no-access"],
            ["absent.yaml", "hold", "no-access"]
        ])
    );
    assert_eq!(plan["items"][0]["heldKeys"], json!(["db.host"]));
    assert!(!plan.to_string().contains("classified"), "{plan}");

    for allowed in [
        json!({"confirmedKeys": ["db.host"]}),
        json!({"sourceNamespaceId": "prod"}),
    ] {
        let plan = plan_restore(&["shop.yaml"], allowed).await;
        assert_eq!(plan["items"][0]["before"]["content"], PROD_CONTENT, "{plan}");
        assert_eq!(plan["items"][0]["change"]["content"], TEST_CONTENT, "{plan}");
    }

    let names = vec!["absent.yaml"; 1_001];
    let page = plan_restore(&names, json!({})).await;
    assert_eq!(page["total"], 1_001);
    assert_eq!(page["items"].as_array().map(Vec::len), Some(1_000));
}

#[tokio::test(flavor = "multi_thread")]
async fn import_route_shows_diffs_only_to_readers_in_a_dry_run() {
    let site = ReleaseFixture::with_marked_key().await;
    let zip = build_zip(&[("g/shop.yaml", TEST_CONTENT.as_bytes())]);
    let import = async |token: &str, more: &[(&str, &str)]| {
        let target = "/nacos/v3/console/cs/config/import?namespaceId=prod&policy=OVERWRITE";
        let request = site.server.request("POST", target).query(more);
        request.token(token).file(&zip).await.data()
    };
    let dry_run = ("dryRun", "true");
    let confirmed = ("confirmedKeys", r#"["db.host"]"#);

    // The file names no namespace, so it counts as one from another namespace.
    let held = import(&site.admin, &[dry_run]).await;
    assert_eq!(held["failData"][0]["reason"], "environment-keys", "{held}");

    let planned = import(&site.admin, &[dry_run, confirmed]).await;
    assert_eq!(
        planned["plannedData"][0]["diff"],
        "--- prod/g/shop.yaml\n+++ prod/g/shop.yaml\n@@ -1,3 +1,3 @@\n db:\n-  host: mysql.prod\n-pool: 10\n\
         +  host: mysql.test\n+pool: 20\n"
    );

    let writer = site.add_user("writer", "prod:*:*", "w").await;
    // Whether the file is accepted would reveal the marked value.
    let hidden = import(&writer, &[dry_run, confirmed]).await;
    assert_eq!(hidden["failData"][0]["reason"], "permission-denied", "{hidden}");
    assert!(!hidden.to_string().contains("host"), "{hidden}");

    let unmarked = encode_form(&[("namespaceId", "prod"), ("forbid", r#"["db.host"]"#)]);
    site.send_admin_request("PUT", "/v3/console/rnacos/namespaces", &unmarked)
        .await;
    let planned = import(&writer, &[dry_run]).await;
    let without_diff = json!({"dataId": "shop.yaml", "group": "g", "message": "overwrite"});
    assert_eq!(planned["plannedData"], json!([without_diff]));
    assert_eq!(site.content("prod", "shop.yaml").await, PROD_CONTENT);

    let written = import(&site.admin, &[]).await;
    assert_eq!(written, json!({"succCount": 1, "skipCount": 0}));
    assert_eq!(site.content("prod", "shop.yaml").await, TEST_CONTENT);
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

#[tokio::test(flavor = "multi_thread")]
async fn scheduled_clone_keeps_the_value_of_an_earlier_schedule() {
    let site = ReleaseFixture::with_marked_key().await;
    let at_ms: i64 = 4_070_908_800_000;
    let moved = config_change("prod", "shop.yaml", Some("db:\n  host: mysql.new\npool: 10\n"));
    site.release(json!({"changes": [moved], "atMs": at_ms, "reason": "move"}))
        .await;

    let plan = site.plan(json!({"pattern": "shop.yaml"})).await;
    let ids = json!([{"cfgId": plan["items"][0]["source"]["id"]}]).to_string();
    let route = format!(
        "/v3/console/cs/config/clone?targetNamespaceId=prod&policy=OVERWRITE&dryRun=true&reason=clone&atMs={}",
        at_ms + 60_000
    );
    let (_, result) = site.send(&site.admin, "POST", &route, &ids).await;
    assert_eq!(
        result["plannedData"][0]["diff"],
        "--- prod/g/shop.yaml\n+++ prod/g/shop.yaml\n@@ -1,3 +1,3 @@\n db:\n   host: mysql.new\n-pool: 10\n+pool: 20\n",
        "{result}"
    );
}
