//! Webhooks, syntax rules and quotas: concurrent changes, and unreadable stored values.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use domain::state::{Command, NamingCommand, Outcome};
use serde_json::Value;
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use tokio::task::JoinSet;

const WEBHOOKS_PATH: &str = "/nacos/v3/console/rnacos/webhooks";
/// Parameters of a disabled webhook, so that the test sends no notifications.
const DISABLED_WEBHOOK_PARAMS: &str = "url=http://receiver.invalid/&on=false";
const QUOTA_PATH: &str = "/nacos/v3/admin/cs/capacity?namespaceId=public";

/// Sends all requests concurrently.
async fn send_concurrently(
    server: &Arc<TestServer>,
    method: &'static str,
    targets: Vec<String>,
) -> Vec<Value> {
    let mut requests = JoinSet::new();
    for target in targets {
        let server = Arc::clone(server);
        requests.spawn(async move { server.request(method, &target).await.data() });
    }
    requests.join_all().await
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_changes_are_all_kept() {
    let server = Arc::new(TestServer::start_open().await);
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
    let hooks = server.get(WEBHOOKS_PATH).await.data();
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
    let quota = server.get(QUOTA_PATH).await.data();
    assert_eq!(fields.map(|field| quota[field].as_u64()), [Some(7); 4]);
    Arc::into_inner(server)
        .expect("all requests have ended")
        .close()
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_stored_setting_is_error_until_replaced() {
    let test_server = TestServer::start(&[CONSOLE_AUTH_DISABLED]).await;
    let log = test_server.server().consensus().clone();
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
        let response = test_server.request(method, target).await;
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
    let added = test_server
        .request("POST", &format!("{WEBHOOKS_PATH}?{DISABLED_WEBHOOK_PARAMS}"))
        .await
        .data();
    assert_eq!(added["number"], 2, "the damaged hook keeps its number");

    test_server.put(&format!("{syntax}?mode=warn")).await.data();
    test_server.request("POST", publish).await.data();
    test_server
        .request(
            "POST",
            &format!("{QUOTA_PATH}&quota=1&maxSize=1&maxAggrCount=1&maxAggrSize=1"),
        )
        .await
        .data();
    assert_eq!(test_server.get(QUOTA_PATH).await.data()["quota"], 1);
    test_server
        .delete(&format!("{WEBHOOKS_PATH}?number=1"))
        .await
        .data();
    assert_eq!(test_server.get(WEBHOOKS_PATH).await.data()[0]["number"], 2);
    test_server.close().await;
}
