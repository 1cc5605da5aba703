//! Which changes each user can see in the activity list, and how they are described.

use serde_json::json;

use super::{ReleaseFixture, ai_publish_path, config_change};

/// Returns the activity list with one line per change, oldest first.
async fn activity_lines(site: &ReleaseFixture, token: &str, query: &str) -> Vec<String> {
    let (status, page) = site
        .send(token, "GET", &format!("/v3/console/rnacos/activity?{query}"), "")
        .await;
    assert_eq!(status, 200, "{page}");
    let rows = page["items"].as_array().expect("rows").iter().rev();
    rows.map(|row| {
        let fields = [
            &row["namespaceId"],
            &row["action"],
            &row["name"],
            &row["version"],
            &row["reason"],
        ];
        Vec::from_iter(fields.iter().filter_map(|field| field.as_str())).join(" ")
    })
    .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn users_see_changes_of_readable_items() {
    let site = ReleaseFixture::open().await;
    let tess = site.add_user("tess", "test:*:*", "r").await;
    let dana = site.add_user("dana", "prod:*:ai/pay", "r").await;
    let nina = site.add_user("nina", "prod:g:config/a", "rw").await;
    site.grant_emergency_role("nina").await;
    for (namespace, name) in [("test", "a"), ("prod", "b")] {
        site.release(json!({"changes": [config_change(namespace, name, Some("1"))], "reason": "first"}))
            .await;
    }
    for kind in ["mcp", "agent", "prompt"] {
        site.change_ai_registry(
            &site.admin,
            "POST",
            &ai_publish_path(kind, "prod", "1.1.0", "10.0.0.1"),
        )
        .await;
    }
    site.change_ai_registry(
        &site.admin,
        "DELETE",
        "/v3/console/ai/mcp?namespaceId=prod&mcpName=pay&withRelease=true",
    )
    .await;
    let both = ["a", "b"].map(|name| config_change("prod", name, Some("2")));
    site.release(json!({"changes": both, "propose": true, "reason": "about b"}))
        .await;
    let rule = "namespaceId=prod&rules=%5B%7B%22approvals%22%3A1%2C%22approverRole%22%3A%22*%22%7D%5D";
    site.send_admin_request("PUT", "/v3/console/rnacos/approvals", rule)
        .await;
    let urgent = json!({"changes": [config_change("prod", "a", Some("3"))], "emergencyReason": "fire"});
    assert_eq!(site.try_release(&nina, &urgent).await.0, 200);

    assert_eq!(
        activity_lines(&site, &tess, "").await,
        ["test namespace.create", "test config.publish first"]
    );
    let of_nina = [
        "prod namespace.create",
        "prod approvals.set",
        "prod config.publish fire",
    ];
    assert_eq!(activity_lines(&site, &nina, "").await, of_nina);
    let of_dana = [
        "prod mcp.change pay 1.1.0",
        "prod agent.change pay 1.1.0",
        "prod prompt.change pay 1.1.0",
        "prod mcp.delete pay 1.1.0",
    ];
    assert_eq!(activity_lines(&site, &dana, "name=pay").await, of_dana);
    assert_eq!(
        activity_lines(&site, &dana, "action=mcp.&pageSize=1").await,
        of_dana[3..]
    );
    assert_eq!(
        activity_lines(&site, &site.admin, "emergency=true").await,
        of_nina[2..]
    );
    assert_eq!(
        activity_lines(&site, &site.admin, "part=ABOUT").await,
        ["prod proposal.open about b"]
    );
    assert_eq!(activity_lines(&site, &site.admin, "kind=service").await, [""; 0]);
    assert_ne!(
        activity_lines(&site, &site.admin, "target=mcp-endpoints").await,
        [""; 0]
    );
    assert_eq!(activity_lines(&site, &site.admin, "kind=user").await.len(), 4);
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_omit_ai_registry_configs_on_request() {
    let site = ReleaseFixture::open().await;
    site.release(json!({"changes": [config_change("prod", "a", Some("1"))]}))
        .await;
    site.change_ai_registry(
        &site.admin,
        "POST",
        &ai_publish_path("mcp", "prod", "1.0.0", "10.0.0.1"),
    )
    .await;
    for (query, count) in [("", 3), ("withoutAi=true", 1)] {
        assert_eq!(
            site.send_admin_request("GET", "/v3/console/rnacos/configs", query)
                .await["totalCount"],
            count
        );
    }
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn import_dry_run_reports_failing_roles() {
    let site = ReleaseFixture::open().await;
    let hash = "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu";
    let items = json!([
        {"item": "user", "user": "ann", "password": hash},
        {"item": "role", "user": "ann", "role": "shop"},
        {"item": "role", "user": "nobody", "role": "bank"},
        {"item": "permission", "role": "shop", "resource": "prod:*:*", "action": "r"},
        {"item": "permission", "role": "bank", "resource": "prod:*:*", "action": "r"},
    ]);
    let import = async |query| {
        let target = format!("/v3/console/rnacos/import{query}");
        site.send(&site.admin, "POST", &target, &items.to_string()).await
    };
    let foreseen = import("?dryRun=true").await;
    assert_eq!(
        foreseen.1.to_string().matches("refused").count(),
        2,
        "{foreseen:?}"
    );
    assert_eq!(import("").await, foreseen);
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn targets_are_returned_as_fields() {
    let site = ReleaseFixture::open().await;
    let user = "username=Li%20Wei%20(ops)&password=correct-horse-7";
    site.send_admin_request("POST", "/v3/auth/user", user).await;
    let role = "username=Li%20Wei%20(ops)&role=night%20shift";
    site.send_admin_request("POST", "/v3/auth/role", role).await;

    for route in ["audit", "activity"] {
        let path = format!("/v3/console/rnacos/{route}?action=role.bind&target=night");
        let (_, page) = site.send(&site.admin, "GET", &path, "").await;
        let row = &page["items"][0];
        assert_eq!(row["target"], "night shift Li Wei (ops)");
        let subject = json!({
            "kind": "role", "type": "user", "namespaceId": null, "groupName": null, "name": "Li Wei (ops)",
            "notes": [{"type": "role", "name": "night shift"}],
        });
        assert_eq!(row["subject"], subject);
    }
}
