//! Bulk operations and lists with many or large items.

use serde_json::{Value, json};
use support::http::{build_zip, encode_form};
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};

async fn release(server: &TestServer, body: Value) -> Value {
    let request = server.request("POST", "/nacos/v3/console/rnacos/releases");
    request.json(body).await.assert_ok().data()
}

fn change(data_id: &str, content: &str) -> Value {
    json!({"groupName": "g", "dataId": data_id, "content": content})
}

/// Together the contents exceed the uncommitted bytes that a leader accepts.
#[tokio::test(flavor = "multi_thread")]
async fn zip_import_and_clone_write_all_large_configs() {
    let server = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED]).await;
    let content = "route=http://orders.internal:8080\n".repeat(60_000);
    let files = Vec::from_iter((0..40).map(|number| (format!("g/routes-{number}"), content.as_bytes())));
    let import = server.request(
        "POST",
        "/nacos/v3/console/cs/config/import?namespaceId=public&policy=ABORT",
    );
    let imported = import.file(&build_zip(&files)).await.data();
    assert_eq!(imported["succCount"], 40, "{imported}");

    let list = server.get("/nacos/v3/console/cs/config/list?pageNo=1&pageSize=100&groupName=g&dataId=");
    let listed = list.await.data();
    let listed = listed["pageItems"].as_array().expect("a page").iter();
    let copies: Value = listed
        .map(|config| json!({"cfgId": config["id"], "group": "copies"}))
        .collect();
    let clone = server.request(
        "POST",
        "/nacos/v3/console/cs/config/clone?targetNamespaceId=public&policy=ABORT",
    );
    let cloned = clone.json(copies).await.data();
    assert_eq!(cloned["succCount"], 40, "{cloned}");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn undo_by_message_finds_its_release_among_many_other_rows() {
    let server = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED]).await;
    let others = |content: &str| {
        let changes = (0..600).map(|number| change(&format!("other-{number}"), content));
        json!({"changes": Vec::from_iter(changes)})
    };
    release(&server, others("1")).await;
    release(&server, json!({"changes": [change("a", "1"), change("z", "1")]})).await;
    release(
        &server,
        json!({"reason": "r7", "changes": [change("a", "2"), change("z", "2")]}),
    )
    .await;
    release(&server, others("2")).await;
    release(&server, others("3")).await;

    let undone = release(&server, json!({"undo": {"reason": "r7"}})).await;
    assert_eq!(undone["changes"].as_array().map(Vec::len), Some(2), "{undone}");
    assert_eq!(
        server.get("/nacos/v1/cs/configs?group=g&dataId=z").await.body,
        "1"
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_list_of_prometheus_targets_is_streamed() {
    let server = TestServer::start_ready(&[]).await;
    let metadata = format!("note={}", "x".repeat(30_000));
    for port in 1..=50 {
        let port = port.to_string();
        let fields = [
            ("serviceName", "s"),
            ("ip", "10.0.0.1"),
            ("port", &port),
            ("metadata", &metadata),
        ];
        server
            .post("/nacos/v1/ns/instance", &encode_form(&fields))
            .await
            .assert_ok();
    }

    let response = server.get("/nacos/prometheus").await;
    assert_eq!(response.header("transfer-encoding"), Some("chunked"));
    assert_eq!(response.json().as_array().map(Vec::len), Some(50));
    server.close().await;
}
