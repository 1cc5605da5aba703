//! Calls the routes of Nacos that have a response type, and validates the responses against the OpenAPI document.

use serde_json::json;
use support::accounts::{get_with_token, post_with_token};
use support::http::{build_zip, encode_form, request};
use support::test_server::TestServer;

use super::validating_client::ValidatingClient;

/// Needs the config `g/a` with a gray version, and a client that listens to it and provides and calls `g/shop`.
pub(super) async fn check_nacos_routes(api: &mut ValidatingClient, server: &TestServer, admin: &str) {
    check_config_routes(api, server, admin).await;
    check_naming_routes(api, server, admin).await;
    check_ai_routes(api, server, admin).await;

    api.get_from_nacos_route("/v3/console/core/namespace/list", "")
        .await;
    api.get_from_nacos_route("/v3/auth/user/search", "username=ann")
        .await;
    for path in [
        "/v3/auth/user/list",
        "/v3/auth/role/list",
        "/v3/auth/permission/list",
    ] {
        api.get_from_nacos_route(path, "pageNo=1&pageSize=9").await;
    }
}

async fn check_config_routes(api: &mut ValidatingClient, server: &TestServer, admin: &str) {
    let name = "groupName=g&dataId=a";
    let config = api.get_from_nacos_route("/v3/console/cs/config", name).await;
    let grays = api.get_from_nacos_route("/v3/console/cs/config/gray", name).await;
    let gray_name = grays[0]["grayName"].as_str().expect("a name");
    let with_base = format!("{name}&grayName={gray_name}&withBase=true");
    api.get_from_nacos_route("/v3/console/cs/config/gray", &with_base)
        .await;

    let with_md5 = format!("{name}&withMd5=true");
    let rows = api
        .get_from_nacos_route("/v3/console/cs/history/list", &with_md5)
        .await;
    let row_id = rows["pageItems"][0]["id"].as_str().expect("an ID");
    api.get_from_nacos_route("/v3/console/cs/history", &format!("{name}&nid={row_id}"))
        .await;

    for path in ["/v3/console/cs/config/listener/ip", "/v3/admin/cs/listener"] {
        api.get_from_nacos_route(path, "ip=127.0.0.1").await;
    }

    let path = "/v3/console/cs/config/clone";
    let target = format!("/nacos{path}?targetNamespaceId=prod&policy=OVERWRITE&dryRun=true");
    let clone = request(server.address(), "POST", &target).bearer(admin);
    let cloned = clone.json(json!([{"cfgId": config["id"]}])).await;
    api.check_nacos_response("POST", path, &cloned);

    // An approval rule protects `g/a`.
    let path = "/v3/console/cs/config/import";
    let target = format!("/nacos{path}?namespaceId=public&policy=OVERWRITE&dryRun=true");
    let archive = build_zip(&[
        ("g/a", b"x: 4".as_slice()),
        ("README", b"not a config".as_slice()),
    ]);
    let imported = request(server.address(), "POST", &target)
        .bearer(admin)
        .file(&archive)
        .await;
    let imported = api.check_nacos_response("POST", path, &imported);
    assert_eq!(
        imported["failData"][0]["reason"], "approval-required",
        "{imported}"
    );
}

async fn check_naming_routes(api: &mut ValidatingClient, server: &TestServer, admin: &str) {
    for path in [
        "/v3/console/ns/instance/list",
        "/v3/console/ns/service",
        "/v3/console/ns/service/subscribers",
    ] {
        api.get_from_nacos_route(path, "groupName=g&serviceName=shop")
            .await;
    }

    let path = "/v3/admin/ns/instance/metadata/batch";
    let params = [
        ("groupName", "g"),
        ("serviceName", "shop"),
        ("metadata", "zone=a"),
    ];
    for method in ["PUT", "DELETE"] {
        let batch = request(server.address(), method, &format!("/nacos{path}")).bearer(admin);
        api.check_nacos_response(method, path, &batch.query(&params).await);
    }

    let subscribers = "/nacos/v3/admin/ns/client/service/subscriber/list?groupName=g&serviceName=shop";
    let subscribers = get_with_token(server, subscribers, admin).await.data();
    let client = format!("clientId={}", subscribers[0]["clientId"].as_str().expect("an ID"));
    for path in [
        "/v3/admin/ns/client/publish/list",
        "/v3/admin/ns/client/subscribe/list",
    ] {
        api.get_from_nacos_route(path, &client).await;
    }
}

/// Needs the prompt `hello`.
async fn check_ai_routes(api: &mut ValidatingClient, server: &TestServer, admin: &str) {
    let mcp_server = json!({"name": "weather", "protocol": "stdio", "versionDetail": {"version": "1.0.0"}});
    let agent = json!({
        "name": "trip", "version": "1", "url": "http://agent.example/", "preferredTransport": "JSONRPC",
        "protocolVersion": "0.3.0",
    });
    let skill = json!({"skillMd": "---\nname: pay\ndescription: Pays\n---\n"});
    for (route, parameter, document) in [
        ("mcp", "serverSpecification", mcp_server),
        ("a2a", "agentCard", agent),
        ("skills/draft", "skillCard", skill),
    ] {
        let form = encode_form(&[(parameter, &document.to_string())]);
        post_with_token(server, &format!("/nacos/v3/console/ai/{route}"), &form, admin)
            .await
            .assert_ok();
    }

    for (path, params) in [
        ("/v3/console/ai/mcp", "mcpName=weather"),
        ("/v3/console/ai/mcp/list", "mcpName=weather"),
        ("/v3/console/ai/mcp/versions", "mcpName=weather"),
        ("/v3/console/ai/a2a", "agentName=trip"),
        ("/v3/console/ai/a2a/list", "agentName=trip"),
        ("/v3/console/ai/a2a/version/list", "agentName=trip"),
        ("/v3/console/ai/prompt/governance", "promptKey=hello"),
        ("/v3/console/ai/prompt/version", "promptKey=hello"),
        ("/v3/console/ai/skills", "skillName=pay"),
    ] {
        api.get_from_nacos_route(path, params).await;
    }
}
