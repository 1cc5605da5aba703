//! The release API: dry runs, proposals, emergency overrides, and reverts.

mod activity;
mod ai;
mod audit_facts;
mod dry_runs;
mod edit_bases;
mod gray_tags;
mod namespaces;
mod promotion;
mod undo;

use serde_json::{Value, json};
use support::accounts::{access_token_for, create_user, post_with_token, server_with_auth};
use support::http::encode_form;
use support::test_server::TestServer;

/// A server that requires authentication, with the namespaces `test` and `prod`.
struct ReleaseFixture {
    server: TestServer,
    admin: String,
}

impl ReleaseFixture {
    async fn open() -> ReleaseFixture {
        let server = server_with_auth().await;
        let admin = access_token_for(&server, "nacos").await;
        let site = ReleaseFixture { server, admin };
        for id in ["test", "prod"] {
            let form = format!("namespaceId={id}&namespaceName={id}");
            site.send_admin_request("POST", "/v3/admin/core/namespace", &form)
                .await;
        }
        site
    }

    async fn add_user(&self, name: &str, resource: &str, action: &str) -> String {
        create_user(&self.server, &self.admin, name, resource, action).await
    }

    async fn grant_emergency_role(&self, name: &str) {
        let form = format!("role=ROLE_EMERGENCY&username={name}");
        let response = post_with_token(&self.server, "/nacos/v1/auth/roles", &form, &self.admin).await;
        assert_eq!(response.status, 200);
    }

    async fn send(&self, token: &str, verb: &str, target: &str, body: &str) -> (u16, Value) {
        let request = self.server.request(verb, &format!("/nacos{target}"));
        let response = request.token(token).json(body).await;
        (response.status, response.json()["data"].take())
    }

    /// Sends a request as the administrator, and returns the `data` field of the response.
    async fn send_admin_request(&self, verb: &str, path: &str, query: &str) -> Value {
        let (status, data) = self.send(&self.admin, verb, &format!("{path}?{query}"), "").await;
        assert!([200, 404].contains(&status), "{verb} {path}?{query}: {data}");
        if status == 200 { data } else { Value::Null }
    }

    async fn try_release(&self, token: &str, body: &Value) -> (u16, Value) {
        self.send(token, "POST", "/v3/console/rnacos/releases", &body.to_string())
            .await
    }

    async fn release(&self, body: Value) -> Value {
        let (status, data) = self.try_release(&self.admin, &body).await;
        assert_eq!(status, 200, "{data}");
        data
    }

    /// Returns a config as clients can read it: content, attributes and gray versions.
    async fn config(&self, namespace: &str, name: &str) -> Value {
        let query = format!("namespaceId={namespace}&groupName=g&dataId={name}");
        let stable = self
            .send_admin_request("GET", "/v3/admin/cs/config", &query)
            .await;
        let variants = self
            .send_admin_request("GET", "/v3/admin/cs/config/gray", &query)
            .await;
        let variants = variants.as_array().expect("a list").iter();
        let variants: Vec<_> = variants
            .map(|it| json!([it["grayName"], it["grayRule"], it["content"]]))
            .collect();
        let fields = ["content", "type", "desc", "configTags", "appName", "schema"];
        json!([fields.map(|field| stable[field].clone()), variants])
    }
}

fn config_change(namespace: &str, name: &str, content: Option<&str>) -> Value {
    json!({"namespaceId": namespace, "groupName": "g", "dataId": name, "content": content})
}

/// Returns the request target that publishes a prompt, or a version of an MCP server or an agent with `template` as its
/// address. All are named `pay`.
fn ai_publish_path(kind: &str, namespace: &str, version: &str, template: &str) -> String {
    let server = json!({"name": "pay", "protocol": "mcp-sse", "versionDetail": {"version": version, "is_latest": true}});
    let endpoint = json!({"type": "DIRECT", "data": {"address": template, "port": 80}});
    let card = json!({"name": "pay", "version": version, "protocolVersion": "0.3.0", "preferredTransport": "JSONRPC", "url": format!("http://{template}")});
    let (server, endpoint, card) = (server.to_string(), endpoint.to_string(), card.to_string());
    let (path, fields) = match kind {
        "prompt" => (
            "prompt/draft",
            vec![
                ("promptKey", "pay"),
                ("targetVersion", version),
                ("template", template),
                ("publish", "true"),
            ],
        ),
        "agent" => ("a2a", vec![("agentCard", &*card)]),
        _ => (
            "mcp",
            vec![
                ("serverSpecification", &*server),
                ("endpointSpecification", &endpoint),
            ],
        ),
    };
    format!(
        "/v3/console/ai/{path}?namespaceId={namespace}&withRelease=true&{}",
        encode_form(&fields)
    )
}

fn merge_json_objects(mut object: Value, more: Value) -> Value {
    for (name, value) in more.as_object().expect("an object") {
        object[name] = value.clone();
    }
    object
}

#[tokio::test(flavor = "multi_thread")]
async fn history_and_audit_record_id_of_multi_entry_release() {
    let site = ReleaseFixture::open().await;
    let first = site
        .release(json!({"changes": [config_change("prod", "a", Some("1"))]}))
        .await;
    let id = &first["release"];
    let second = site
        .release(json!({"changes": [config_change("prod", "b", Some("1"))], "partOf": id}))
        .await;
    assert!(id.is_u64() && second["release"] == *id, "{first} {second}");
    let history = site
        .send_admin_request(
            "GET",
            "/v3/admin/cs/history/list",
            "namespaceId=prod&groupName=g&dataId=b&pageNo=1&pageSize=9",
        )
        .await;
    assert_eq!(history["pageItems"][0]["release"], *id);
    let audit = site
        .send_admin_request("GET", "/v3/console/rnacos/audit", "pageSize=3")
        .await;
    let ids = [0, 1, 2].map(|row| &audit["items"][row]["release"]);
    assert_eq!(ids, [id, id, &Value::Null]);
    let other = site.add_user("tess", "test:*:*", "rw").await;
    let joined = json!({"changes": [config_change("test", "a", Some("1"))], "partOf": id});
    assert_eq!(site.try_release(&other, &joined).await.0, 400);
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ambiguous_request_is_rejected() {
    let site = ReleaseFixture::open().await;
    let changes = json!({"changes": [config_change("prod", "a", Some("1"))]});
    for more in [
        json!({"dryrun": true}),
        json!({"changes": []}),
        json!({"changes": [{"groupName": "g", "dataId": "a", "contents": "1"}]}),
        json!({"partOf": 1}),
        json!({"undo": {"releases": [1]}}),
        json!({"propose": true, "emergencyReason": "fire"}),
        json!({"atMs": 1}),
        json!({"reason": "x".repeat(1_025)}),
    ] {
        let (status, reason) = site
            .try_release(&site.admin, &merge_json_objects(changes.clone(), more.clone()))
            .await;
        assert_eq!(status, 400, "{more}: {reason}");
    }
    let plain = "/v3/admin/cs/config?namespaceId=prod&groupName=g&dataId=a&content=1&dryRun=true";
    assert_eq!(site.send(&site.admin, "POST", plain, "").await.0, 400);
    // The proposal route ignores unknown fields, but rejects a misspelled `content` field, which would turn a publish into a
    // deletion.
    let misspelled = json!([{"groupName": "g", "dataId": "a", "Contents": "1"}]);
    let proposed = json!({"changes": misspelled}).to_string();
    let proposals = "/v3/console/rnacos/proposals";
    assert_eq!(site.send(&site.admin, "POST", proposals, &proposed).await.0, 400);
    let asked = merge_json_objects(changes.clone(), json!({"dryRun": true})).to_string();
    assert_eq!(site.send(&site.admin, "POST", proposals, &asked).await.0, 200);
    assert_eq!(site.send_admin_request("GET", proposals, "").await, json!([]));
    let dry = "/v3/console/rnacos/releases?dryRun=true";
    assert_eq!(
        site.send(&site.admin, "POST", dry, &changes.to_string()).await.0,
        200
    );
    assert_eq!(site.config("prod", "a").await[0][0], Value::Null);
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn read_only_user_can_propose_cloning_configs() {
    let site = ReleaseFixture::open().await;
    let reader = site.add_user("rita", "*:*:*", "r").await;
    let changes = ["a", "b"].map(|name| config_change("test", name, Some("new")));
    site.release(json!({"changes": changes})).await;
    let mut chosen = Vec::new();
    for name in ["a", "b"] {
        let query = format!("namespaceId=test&groupName=g&dataId={name}");
        chosen.push(
            json!({"cfgId": site.send_admin_request("GET", "/v3/admin/cs/config", &query).await["id"]}),
        );
    }
    let (target, chosen) = (
        "/v3/console/cs/config/clone?targetNamespaceId=prod",
        json!(chosen).to_string(),
    );
    assert_eq!(site.send(&reader, "POST", target, &chosen).await.0, 403);
    let (_, done) = site
        .send(
            &reader,
            "POST",
            &format!("{target}&propose=true&reason=r7"),
            &chosen,
        )
        .await;
    assert_eq!(site.config("prod", "b").await[0][0], Value::Null);
    let id = &done["proposal"];
    site.send_admin_request(
        "PUT",
        "/v3/console/rnacos/proposals",
        &format!("action=publish&id={id}&revision={id}"),
    )
    .await;
    assert_eq!(site.config("prod", "b").await[0][0], "new");
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn read_only_user_cannot_invalidate_others_scheduled_proposal() {
    let site = ReleaseFixture::open().await;
    let tess = site.add_user("tess", "test:*:*", "rw").await;
    site.send_admin_request(
        "POST",
        "/v1/auth/permissions",
        "role=of-tess&resource=prod:*:*&action=r",
    )
    .await;
    // The scheduled time is in 2096, so it is never reached.
    let timed =
        |namespace, at_ms: i64| json!({"changes": [config_change(namespace, "a", Some("1"))], "atMs": at_ms});
    let own = site.try_release(&tess, &timed("test", 4_000_000_000_000)).await.1["proposal"].take();
    let other = site.release(timed("prod", 4_000_000_001_000)).await["proposal"].take();
    let revised =
        json!({"changes": [config_change("prod", "a", Some("2"))], "proposal": own, "revision": own});
    assert_eq!(site.try_release(&tess, &revised).await.0, 200);
    let shown = site
        .send_admin_request("GET", "/v3/console/rnacos/proposals", &format!("id={other}"))
        .await;
    assert_eq!(
        [&shown[0]["isOutdated"], &shown[0]["configs"][0]["oldMd5"]],
        [&json!(false), &json!("")]
    );
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn overwriting_clone_skips_excluded_configs() {
    let site = ReleaseFixture::open().await;
    let mut ids = Vec::new();
    for name in ["a", "b"] {
        let changes = [
            config_change("test", name, Some("new")),
            config_change("prod", name, Some("old")),
        ];
        site.release(json!({"changes": changes})).await;
        let query = format!("namespaceId=test&groupName=g&dataId={name}");
        let source = site
            .send_admin_request("GET", "/v3/admin/cs/config", &query)
            .await;
        ids.push(json!({"configId": source["id"]}));
    }

    let clone = "/v3/console/cs/config/clone?targetNamespaceId=prod&policy=OVERWRITE&exclude=g/a";
    let (_, result) = site
        .send(&site.admin, "POST", clone, &json!(ids).to_string())
        .await;
    assert_eq!(result["skipData"][0]["dataId"], "a", "{result}");
    assert_eq!(site.config("prod", "a").await[0][0], "old");
    assert_eq!(site.config("prod", "b").await[0][0], "new");
    site.server.close().await;
}
