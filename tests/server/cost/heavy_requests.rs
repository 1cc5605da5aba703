//! Requests with too many values are rejected unparsed, and large valid requests are accepted.

use proto::json_weight::{CONTAINER_WEIGHT, WEIGHT_MAX};
use rnacos_http::route_table::ROUTES;
use serde_json::{Value, json};
use support::http::{HttpResponse, MULTIPART_CONTENT_TYPE, encode_form, encode_multipart};
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};

const REJECTION: &str = "more than 500000 values";
const RELEASES: &str = "/nacos/v3/console/rnacos/releases";

fn too_many_objects() -> String {
    format!("[{}{{}}]", "{},".repeat(WEIGHT_MAX / (CONTAINER_WEIGHT + 1)))
}

fn assert_rejected(response: &HttpResponse, request: &str) {
    let is_rejected = response.status == 413 && response.body.contains(REJECTION);
    assert!(is_rejected, "{request}: {response:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_rejects_too_many_values() {
    let server = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED]).await;
    let nesting = "[".repeat(WEIGHT_MAX / CONTAINER_WEIGHT + 1);
    let form = format!("anyName={nesting}");

    for route in ROUTES.iter() {
        let target = format!("/nacos{}", route.path.replace("{key}", "a"));
        let request = || server.request(route.method.as_str(), &target);
        let name = format!("{} {target}", route.method.as_str());
        assert_rejected(&request().json(&nesting).await, &name);
        assert_rejected(&request().form(&form).await, &name);
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn values_are_counted_in_every_encoding() {
    let server = TestServer::start_open().await;
    let objects = too_many_objects();
    let changes = format!(r#"{{"changes":{objects}}}"#);
    let release = || server.request("POST", RELEASES);
    assert_rejected(&release().json(&changes).await, "JSON");
    assert_rejected(&release().form(&changes).await, "JSON as a form");

    let instance = || server.request("POST", "/nacos/v1/ns/instance");
    let pairs = "a=b,".repeat(WEIGHT_MAX + 1);
    for value in [
        &objects,
        &format!("\u{a0}{objects}"),
        &pairs,
        &format!("[\"{pairs}"),
    ] {
        let fields = [("metadata", value.as_str())];
        assert_rejected(&instance().form(&encode_form(&fields)).await, "form");
        let multipart = instance().body(MULTIPART_CONTENT_TYPE, encode_multipart(&fields, None));
        assert_rejected(&multipart.await, "multipart");
    }
    let halves = format!("ids={0}&ids={0}", "1,".repeat(WEIGHT_MAX / 2 + 1));
    assert_rejected(&instance().form(&halves).await, "repeated parameter");

    let card = json!({"name": "a", "skills": vec![0; 100_001]}).to_string();
    let form = encode_form(&[("agentName", "a"), ("agentCard", &card)]);
    let response = server.post("/nacos/v3/admin/ai/a2a", &form).await;
    assert!(response.body.contains("more than 100000 values"), "{response:?}");

    let mut client = server.client().await;
    let card = format!(r#"{{"agentName":"a","agentCard":{{"skills":{objects}}}}}"#);
    let response = client
        .send_raw_request("ReleaseAgentCardRequest", card.as_bytes())
        .await;
    assert!(response.body.to_string().contains(REJECTION), "{}", response.body);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_are_counted_before_they_are_validated() {
    let server = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED]).await;
    let changes = json!({"changes": vec![json!({}); 1_001]});
    let response = server.request("POST", RELEASES).json(changes).await;
    assert_eq!(response.status, 413, "{response:?}");
    assert!(response.body.contains("at most 1000 configs"), "{response:?}");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn content_may_have_any_number_of_values() {
    let server = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED]).await;
    let content = too_many_objects();
    let form = encode_form(&[("dataId", "a"), ("group", "g"), ("content", &content)]);
    assert_eq!(server.post("/nacos/v1/cs/configs", &form).await.body, "true");

    let release = json!({"changes": [{"groupName": "g", "dataId": "b", "content": content}]});
    server.request("POST", RELEASES).json(release).await.assert_ok();
    server.close().await;
}

/// The command line fills a batch up to 4 MiB, and counts 200 bytes for each history entry.
#[tokio::test(flavor = "multi_thread")]
async fn fullest_import_batch_is_accepted() {
    let server = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED]).await;
    let attributes = json!({"kind": "", "description": "", "app": "", "tags": "", "use": "", "effect": "",
        "schema": "", "encryptedDataKey": ""});
    let entry = json!({"operation": "update", "content": "1", "attributes": attributes, "atMs": 1, "user": "", "ip": ""});
    let config = |number: usize| {
        json!({"item": "config", "namespace": "", "group": "g", "name": format!("c{number}"), "content": "2",
            "attributes": attributes, "history": vec![&entry; 41]})
    };
    let items: Value = (0..500).map(config).collect();

    let request = server.request("POST", "/nacos/v3/console/rnacos/import?dryRun=true");
    let results = request.json(items).await.assert_ok().data();
    assert_eq!(results["results"].as_array().map(Vec::len), Some(500));
    server.close().await;
}
