//! The syntax check of a namespace applies to every way to write a config.

use support::http::{HttpResponse, build_zip};
use support::test_server::TestServer;

use proto::nacos::config::ConfigPublishRequest;
use serde_json::{Value, json};

const INVALID_YAML: &str = "a%3A%20b%3A%20c";
const EXPECTED_SYNTAX_ERROR: &str = "no valid YAML, line 1, column 5";

async fn start_server(mode: &str) -> TestServer {
    let server = TestServer::start_open().await;
    set_syntax_check(&server, mode, "").await;
    server
}

async fn set_syntax_check(server: &TestServer, mode: &str, patterns: &str) {
    let target =
        format!("/nacos/v3/console/rnacos/syntax?namespaceId=public&mode={mode}&patterns={patterns}");
    server.put(&target).await.assert_ok();
}

/// Publishes a config through the given HTTP route.
async fn publish(server: &TestServer, path: &str, data_id: &str, more: &str) -> HttpResponse {
    let form = format!("dataId={data_id}&group=g&groupName=g{more}");
    server.post(&format!("/nacos{path}"), &form).await
}

/// Imports a zip file with one config.
async fn import(server: &TestServer, data_id: &str, content: &str) -> Value {
    let target = "/nacos/v3/admin/cs/config/import?namespaceId=public&policy=OVERWRITE";
    let zip = build_zip(&[(format!("g/{data_id}"), content.as_bytes())]);
    server.request("POST", target).file(&zip).await.json()["data"].take()
}

async fn get_json(server: &TestServer, target: &str) -> Value {
    server.get(&format!("/nacos{target}")).await.data()
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_content_is_rejected_on_every_write_path() {
    let server = start_server("refuse").await;
    for (path, more) in [
        ("/v1/cs/configs", ""),
        ("/v2/cs/config", ""),
        ("/v3/admin/cs/config", ""),
        ("/v3/console/cs/config", ""),
        ("/v3/admin/cs/config", "&tag=t"),
        ("/v1/cs/configs", "&betaIps=10.0.0.1"),
        (
            "/v3/admin/cs/config/gray",
            "&grayName=n&grayType=beta&grayRuleExp=10.0.0.1",
        ),
    ] {
        let response = publish(&server, path, "a.yaml", &format!("&content={INVALID_YAML}{more}")).await;
        assert_eq!(response.status, 400, "{path}{more}: {}", response.body);
        assert!(
            response.body.contains(EXPECTED_SYNTAX_ERROR),
            "{path}{more}: {}",
            response.body
        );
    }
    let mut sdk = server.client().await;
    let request = ConfigPublishRequest {
        data_id: "a.yaml".into(),
        group: "g".into(),
        content: "a: b: c".into(),
        ..ConfigPublishRequest::default()
    };
    let response = sdk.send_request(&request).await;
    assert_eq!(response.body["errorCode"], 400, "{:?}", response.body);
    let imported = import(&server, "a.yaml", "a: b: c").await;
    assert_eq!(imported["succCount"], 0, "{imported}");
    assert!(imported.to_string().contains(EXPECTED_SYNTAX_ERROR), "{imported}");

    // Copy an invalid config from a namespace that has no syntax check.
    let created = server
        .post(
            "/nacos/v3/admin/core/namespace",
            "customNamespaceId=free&namespaceName=free",
        )
        .await;
    assert_eq!(created.status, 200, "{}", created.body);
    let free = format!("&namespaceId=free&content={INVALID_YAML}");
    assert_eq!(
        publish(&server, "/v3/admin/cs/config", "a.yaml", &free)
            .await
            .status,
        200
    );
    let source = get_json(
        &server,
        "/v3/admin/cs/config?namespaceId=free&groupName=g&dataId=a.yaml",
    )
    .await;
    let clone = server.request("POST", "/nacos/v3/admin/cs/config/clone?namespaceId=public");
    let cloned = clone.json(json!([{"cfgId": source["id"]}])).await;
    assert!(cloned.body.contains(EXPECTED_SYNTAX_ERROR), "{}", cloned.body);

    // Valid, encrypted and exempt contents are accepted.
    for (data_id, more) in [
        ("a.yaml", "&content=a%3A%20b"),
        ("a.txt", "&content=a%3A%20b%3A%20c"),
        ("cipher-a.yaml", "&content=a%3A%20b%3A%20c"),
        ("b.yaml", "&content=a%3A%20b%3A%20c&encryptedDataKey=k"),
        ("b.yaml", "&content=a%3A%20b%3A%20c&tag=t"),
    ] {
        let response = publish(&server, "/v3/admin/cs/config", data_id, more).await;
        assert_eq!(response.status, 200, "{data_id}{more}: {}", response.body);
    }
    set_syntax_check(
        &server,
        "refuse",
        "%5B%7B%22dataId%22%3A%22free*%22%2C%22mode%22%3A%22off%22%7D%5D",
    )
    .await;
    let exempt = publish(
        &server,
        "/v3/admin/cs/config",
        "free.yaml",
        &format!("&content={INVALID_YAML}"),
    )
    .await;
    assert_eq!(exempt.status, 200, "{}", exempt.body);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn warning_appears_in_response_history_and_audit_log() {
    let server = start_server("warn").await;
    let more = format!("&content={INVALID_YAML}&message=why");
    let response = publish(&server, "/v3/admin/cs/config", "a.yaml", &more).await;
    assert_eq!(response.status, 200, "{}", response.body);
    let warning = response.header("x-rnacos-warning").expect("a warning");
    assert!(warning.starts_with(EXPECTED_SYNTAX_ERROR), "{warning}");
    let imported = import(&server, "b.yaml", "a: b: c").await;
    assert_eq!(imported["succCount"], 1, "{imported}");
    assert_eq!(imported["warnData"][0]["dataId"], "b.yaml", "{imported}");

    let history = get_json(
        &server,
        "/v3/admin/cs/history/list?groupName=g&dataId=a.yaml&pageNo=1&pageSize=9",
    )
    .await;
    assert!(
        history
            .to_string()
            .contains(&format!("why; {EXPECTED_SYNTAX_ERROR}")),
        "{history}"
    );
    let audit = get_json(&server, "/v3/console/rnacos/audit?target=a.yaml").await;
    let row = &audit["items"][0];
    assert!(
        row["reason"]
            .as_str()
            .expect("a reason")
            .contains(EXPECTED_SYNTAX_ERROR),
        "{row}"
    );
    assert_eq!(row["newMd5"].as_str().map(str::len), Some(32), "{row}");

    // A rollback to older content only causes a warning.
    let fixed = publish(&server, "/v3/admin/cs/config", "a.yaml", "&content=a%3A%20b").await;
    assert_eq!(fixed.header("x-rnacos-warning"), None);
    set_syntax_check(&server, "refuse", "").await;
    let back = publish(
        &server,
        "/v3/admin/cs/config",
        "a.yaml",
        &format!("&content={INVALID_YAML}"),
    )
    .await;
    assert_eq!(back.status, 200, "{}", back.body);
    assert!(back.header("x-rnacos-warning").is_some());
    server.close().await;
}
