//! Webhooks, syntax rules and quotas: concurrent changes, and unreadable stored values.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use domain::state::{Command, NamingCommand, Outcome};
use engine::settings::Settings;
use rnacos::server::Server;
use serde_json::Value;
use support::test_server::{HttpResponse, TestServer};
use tokio::task::JoinSet;

const CONSOLE_AUTH_DISABLED: (&str, &str) = ("RNACOS_ENABLE_CONSOLE_AUTH", "false");
const WEBHOOKS_PATH: &str = "/nacos/v3/console/rnacos/webhooks";
/// Parameters of a disabled webhook, so that the test sends no notifications.
const DISABLED_WEBHOOK_PARAMS: &str = "url=http://receiver.invalid/&on=false";
const QUOTA_PATH: &str = "/nacos/v3/admin/cs/capacity?namespaceId=public";

async fn send(server: &TestServer, method: &str, target: &str) -> HttpResponse {
    server
        .send_raw(format!(
            "{method} {target} HTTP/1.1\r\nhost: x\r\ncontent-length: 0\r\n\r\n"
        ))
        .await
}

fn response_data(response: HttpResponse) -> Value {
    assert_eq!(response.status, 200, "{}", response.body);
    serde_json::from_str::<Value>(&response.body).expect("JSON")["data"].take()
}

/// Sends all requests concurrently.
async fn send_concurrently(
    server: &Arc<TestServer>,
    method: &'static str,
    targets: Vec<String>,
) -> Vec<Value> {
    let mut requests = JoinSet::new();
    for target in targets {
        let server = Arc::clone(server);
        requests.spawn(async move { response_data(send(&server, method, &target).await) });
    }
    requests.join_all().await
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_changes_are_all_kept() {
    let server = Arc::new(TestServer::start_ready(&[CONSOLE_AUTH_DISABLED]).await);
    let added = send_concurrently(
        &server,
        "POST",
        vec![format!("{WEBHOOKS_PATH}?{DISABLED_WEBHOOK_PARAMS}"); 20],
    )
    .await;
    let numbers: BTreeSet<_> = added.iter().map(|hook| hook["number"].as_u64()).collect();
    assert_eq!(numbers.len(), 20, "{added:?}");

    let changes = ["name=chat", "form=slack", "language=zh"];
    send_concurrently(
        &server,
        "PUT",
        changes
            .map(|change| format!("{WEBHOOKS_PATH}?number=1&{change}"))
            .into(),
    )
    .await;
    let hooks = response_data(server.get(WEBHOOKS_PATH).await);
    assert_eq!(
        ["name", "form", "language"].map(|field| &hooks[0][field]),
        ["chat", "slack", "zh"]
    );

    let fields = ["quota", "maxSize", "maxAggrCount", "maxAggrSize"];
    send_concurrently(
        &server,
        "POST",
        fields.map(|field| format!("{QUOTA_PATH}&{field}=7")).into(),
    )
    .await;
    let quota = response_data(server.get(QUOTA_PATH).await);
    assert_eq!(fields.map(|field| quota[field].as_u64()), [Some(7); 4]);
    Arc::into_inner(server)
        .expect("all requests have ended")
        .close()
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn webhooks_use_english_at_feature_level_3() {
    let server = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED, ("RNACOS_FEATURE_LEVEL_MAX", "3")]).await;
    let chinese = send(
        &server,
        "POST",
        &format!("{WEBHOOKS_PATH}?{DISABLED_WEBHOOK_PARAMS}&language=zh"),
    )
    .await;
    assert!(chinese.body.contains("need feature level 4"), "{chinese:?}");
    response_data(
        send(
            &server,
            "POST",
            &format!("{WEBHOOKS_PATH}?{DISABLED_WEBHOOK_PARAMS}&language=en"),
        )
        .await,
    );
    assert_eq!(
        response_data(server.get(WEBHOOKS_PATH).await)[0]["language"],
        "en"
    );
    response_data(send(&server, "DELETE", &format!("{WEBHOOKS_PATH}?number=1")).await);
    assert_eq!(
        response_data(server.get(WEBHOOKS_PATH).await),
        Value::Array(Vec::new())
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_stored_setting_is_error_until_replaced() {
    let directory = Arc::new(tempfile::tempdir().expect("a directory"));
    let dir = directory.path().display().to_string();
    let settings = [
        CONSOLE_AUTH_DISABLED,
        ("RNACOS_DATA_DIR", &dir),
        ("RNACOS_SDK_HOST", "127.0.0.1"),
        ("RNACOS_HTTP_PORT", "0"),
    ];
    let server = Server::start(Settings::with(&settings).expect("settings"))
        .await
        .expect("a server");
    let log = server.consensus().clone();
    let test_server = TestServer::from_server(server, directory);
    test_server
        .wait_for_feature_level(&domain::state::FEATURE_LEVEL_MAX.to_string())
        .await;
    for name in ["syntax:public", "quota:namespace:public", "webhook:1"] {
        let damage = Command::Naming(NamingCommand::SwitchPut {
            name: name.into(),
            value: "\"hunter2\"".into(),
            expected: None,
        });
        let deadline = engine::clock::now() + Duration::from_secs(60);
        assert_eq!(
            log.propose(damage, deadline).await.expect("written"),
            Outcome::NamingDone
        );
    }
    let (syntax, publish) = (
        "/nacos/v3/console/rnacos/syntax",
        "/nacos/v3/admin/cs/config?groupName=g&dataId=a.json&content=1",
    );
    for (method, target) in [
        ("GET", syntax),
        ("POST", publish),
        ("GET", QUOTA_PATH),
        ("POST", &format!("{QUOTA_PATH}&quota=7")),
        ("GET", WEBHOOKS_PATH),
    ] {
        let response = send(&test_server, method, target).await;
        assert!(
            response.body.contains("is invalid: set it again") && !response.body.contains("hunter2"),
            "{target}: {response:?}"
        );
    }
    assert!(
        test_server
            .get("/metrics")
            .await
            .body
            .contains("rnacos_webhooks_stopped 1")
    );
    let added = response_data(
        send(
            &test_server,
            "POST",
            &format!("{WEBHOOKS_PATH}?{DISABLED_WEBHOOK_PARAMS}"),
        )
        .await,
    );
    assert_eq!(added["number"], 2, "the damaged hook keeps its number");

    response_data(send(&test_server, "PUT", &format!("{syntax}?mode=warn")).await);
    response_data(send(&test_server, "POST", publish).await);
    response_data(
        send(
            &test_server,
            "POST",
            &format!("{QUOTA_PATH}&quota=1&maxSize=1&maxAggrCount=1&maxAggrSize=1"),
        )
        .await,
    );
    assert_eq!(response_data(test_server.get(QUOTA_PATH).await)["quota"], 1);
    response_data(send(&test_server, "DELETE", &format!("{WEBHOOKS_PATH}?number=1")).await);
    assert_eq!(
        response_data(test_server.get(WEBHOOKS_PATH).await)[0]["number"],
        2
    );
    test_server.close().await;
}
