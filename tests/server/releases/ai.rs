//! Reverting changes in the AI registry.

use serde_json::{Value, json};

use super::{ReleaseFixture, ai_publish_path};

impl ReleaseFixture {
    /// Changes the AI registry, and returns the release ID.
    pub(super) async fn change_ai_registry(&self, token: &str, verb: &str, target: &str) -> Value {
        let (status, mut data) = self.send(token, verb, target, "").await;
        assert_eq!(status, 200, "{target}: {data}");
        data["release"].take()
    }

    async fn latest_version(&self, kind: &str) -> Value {
        let found = self
            .send_admin_request("GET", "/v3/console/rnacos/ai", &format!("kind={kind}&name=PA"))
            .await;
        found["pageItems"][0]["version"].clone()
    }

    /// Reverts a release, and returns the effect on each item.
    async fn undo(&self, token: &str, id: &Value) -> Vec<Value> {
        let (status, data) = self
            .try_release(token, &json!({"undo": {"releases": [id]}}))
            .await;
        assert_eq!(status, 200, "{data}");
        let changes = data["changes"].as_array().expect("changes");
        changes.iter().map(|change| change["action"].clone()).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn undo_reverts_prompt_version_and_reports_deletion() {
    let site = ReleaseFixture::open().await;
    let (admin, prompt) = (&site.admin, |version| {
        ai_publish_path("prompt", "prod", version, version)
    });
    site.change_ai_registry(admin, "POST", &prompt("1.0.0")).await;
    let second = site
        .change_ai_registry(admin, "POST", &format!("{}&reason=shorter", prompt("1.0.1")))
        .await;
    let unaware = format!("{}&latestVersion=1.0.0", prompt("1.0.2"));
    assert_eq!(site.send(admin, "POST", &unaware, "").await.0, 409);
    let undone = site.release(json!({"undo": {"reason": "shorter"}})).await;
    assert_eq!(
        (&undone["undoes"], site.latest_version("prompt").await),
        (&json!([second]), "1.0.0".into())
    );
    assert_eq!(site.undo(admin, &second).await, ["keep"]);
    assert_eq!(site.undo(admin, &undone["release"]).await, ["change"]);
    assert_eq!(site.latest_version("prompt").await, "1.0.1");
    let all = "/v3/console/ai/prompt?namespaceId=prod&promptKey=pay&withRelease=true";
    let deleted = site.change_ai_registry(admin, "DELETE", all).await;
    assert_eq!(site.undo(admin, &deleted).await, ["final"]);
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mcp_server_permission_suffices_for_undo() {
    let site = ReleaseFixture::open().await;
    let dana = site.add_user("dana", "prod:*:ai/pay", "rw").await;
    let other = site.add_user("olga", "prod:*:ai/other", "rw").await;
    let server = |version| ai_publish_path("mcp", "prod", version, "10.0.0.1") + "&latest=true";
    site.change_ai_registry(&dana, "POST", &server("1.0.0")).await;
    let second = site.change_ai_registry(&dana, "PUT", &server("2.0.0")).await;
    assert_eq!(
        site.try_release(&other, &json!({"undo": {"releases": [second]}}))
            .await
            .0,
        403
    );
    let first =
        "/v3/console/ai/mcp/online?namespaceId=prod&mcpName=pay&version=1.0.0&latest=true&withRelease=true";
    let back = site.change_ai_registry(&dana, "POST", first).await;
    assert_eq!(site.latest_version("mcpServer").await, "1.0.0");
    assert_eq!(site.undo(&dana, &back).await, ["change"]);
    assert_eq!(site.latest_version("mcpServer").await, "2.0.0");
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn proposed_version_gets_publish_time() {
    let site = ReleaseFixture::open().await;
    let proposed = ai_publish_path("prompt", "prod", "1.0.0", "text") + "&propose=true";
    let id = site.send(&site.admin, "POST", &proposed, "").await.1["proposal"].take();
    let publish = format!("action=publish&id={id}&revision={id}");
    site.send_admin_request("PUT", "/v3/console/rnacos/proposals", &publish)
        .await;
    let rows = site
        .send_admin_request("GET", "/v3/console/rnacos/activity", "kind=prompt")
        .await;
    let versions = site
        .send_admin_request(
            "GET",
            "/v3/console/ai/prompt/versions",
            "namespaceId=prod&promptKey=pay&pageNo=1&pageSize=9",
        )
        .await;
    assert_eq!(versions["pageItems"][0]["gmtModified"], rows["items"][0]["atMs"]);
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ai_registry_permission_covers_no_other_config_or_service() {
    let site = ReleaseFixture::open().await;
    let dana = site.add_user("dana", "prod:*:ai/*", "rw").await;
    let own = |text| json!({"namespaceId": "prod", "groupName": "agent", "dataId": "pay", "appName": "pay", "content": text});
    site.release(json!({"changes": [own("1")]})).await;
    let second = site.release(json!({"changes": [own("2")]})).await["release"].take();
    let listed = site
        .send_admin_request("GET", "/v3/console/rnacos/configs", "withoutAi=true")
        .await;
    assert_eq!(listed["totalCount"], 1);
    let seen = site
        .send(&dana, "GET", "/v3/console/rnacos/activity?target=agent", "")
        .await;
    assert_eq!(seen.1["items"], json!([]));

    let server =
        json!({"name": "pay", "protocol": "mcp-sse", "versionDetail": {"version": "1.0.0"}}).to_string();
    let other =
        json!({"type": "REF", "data": {"namespaceId": "prod", "groupName": "bank", "serviceName": "vault"}})
            .to_string();
    let fields = super::encode_form(&[
        ("serverSpecification", &server),
        ("endpointSpecification", &other),
    ]);
    site.send_admin_request(
        "POST",
        "/v3/console/ai/mcp",
        &format!("namespaceId=prod&{fields}"),
    )
    .await;
    let direct = site
        .change_ai_registry(&dana, "PUT", &ai_publish_path("mcp", "prod", "1.0.0", "10.0.0.1"))
        .await;
    for (id, is_proposed) in [(&second, false), (&second, true), (&direct, false)] {
        let undo = json!({"undo": {"releases": [id]}, "propose": is_proposed});
        assert_eq!(site.try_release(&dana, &undo).await.0, 403, "{undo}");
    }
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn undo_by_message_picks_latest_release_and_keeps_recreated_prompt() {
    let site = ReleaseFixture::open().await;
    let nina = site.add_user("nina", "*:*:*", "rw").await;
    site.release(json!({"changes": [super::config_change("prod", "a", Some("1"))], "reason": "deploy"}))
        .await;
    let prompt = ai_publish_path("prompt", "prod", "1.0.0", "text") + "&reason=deploy";
    let first = site.change_ai_registry(&nina, "POST", &prompt).await;
    let foreseen = site
        .release(json!({"undo": {"reason": "deploy"}, "dryRun": true}))
        .await;
    assert_eq!(foreseen["undoes"], json!([first]));
    site.send_admin_request(
        "DELETE",
        "/v3/console/ai/prompt",
        "namespaceId=prod&promptKey=pay",
    )
    .await;
    site.change_ai_registry(&nina, "POST", &prompt).await;
    assert_eq!(site.undo(&nina, &first).await, ["keep"]);
    site.server.close().await;
}
