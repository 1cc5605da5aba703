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

const OPEN: (&str, &str) = ("RNACOS_ENABLE_CONSOLE_AUTH", "false");
const HOOKS: &str = "/nacos/v3/console/rnacos/webhooks";
/// A disabled webhook, so nothing is sent.
const HOOK: &str = "url=http://receiver.invalid/&on=false";
const QUOTA: &str = "/nacos/v3/admin/cs/capacity?namespaceId=public";

async fn send(door: &TestServer, method: &str, target: &str) -> HttpResponse {
    door.raw(format!(
        "{method} {target} HTTP/1.1\r\nhost: x\r\ncontent-length: 0\r\n\r\n"
    ))
    .await
}

fn data(answer: HttpResponse) -> Value {
    assert_eq!(answer.status, 200, "{}", answer.body);
    serde_json::from_str::<Value>(&answer.body).expect("JSON")["data"].take()
}

/// Sends all requests concurrently.
async fn send_concurrently(door: &Arc<TestServer>, method: &'static str, targets: Vec<String>) -> Vec<Value> {
    let mut requests = JoinSet::new();
    for target in targets {
        let door = Arc::clone(door);
        requests.spawn(async move { data(send(&door, method, &target).await) });
    }
    requests.join_all().await
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_changes_are_all_kept() {
    let door = Arc::new(TestServer::open(&[OPEN]).await);
    let added = send_concurrently(&door, "POST", vec![format!("{HOOKS}?{HOOK}"); 20]).await;
    let numbers: BTreeSet<_> = added.iter().map(|hook| hook["number"].as_u64()).collect();
    assert_eq!(numbers.len(), 20, "{added:?}");

    let changes = ["name=chat", "form=slack", "language=zh"];
    send_concurrently(
        &door,
        "PUT",
        changes.map(|change| format!("{HOOKS}?number=1&{change}")).into(),
    )
    .await;
    let hooks = data(door.get(HOOKS).await);
    assert_eq!(
        ["name", "form", "language"].map(|field| &hooks[0][field]),
        ["chat", "slack", "zh"]
    );

    let fields = ["quota", "maxSize", "maxAggrCount", "maxAggrSize"];
    send_concurrently(
        &door,
        "POST",
        fields.map(|field| format!("{QUOTA}&{field}=7")).into(),
    )
    .await;
    let quota = data(door.get(QUOTA).await);
    assert_eq!(fields.map(|field| quota[field].as_u64()), [Some(7); 4]);
    Arc::into_inner(door)
        .expect("all requests have ended")
        .close()
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn webhooks_use_english_at_level_3() {
    let door = TestServer::open(&[OPEN, ("RNACOS_FEATURE_LEVEL_MAX", "3")]).await;
    let chinese = send(&door, "POST", &format!("{HOOKS}?{HOOK}&language=zh")).await;
    assert!(chinese.body.contains("need feature level 4"), "{chinese:?}");
    data(send(&door, "POST", &format!("{HOOKS}?{HOOK}&language=en")).await);
    assert_eq!(data(door.get(HOOKS).await)[0]["language"], "en");
    data(send(&door, "DELETE", &format!("{HOOKS}?number=1")).await);
    assert_eq!(data(door.get(HOOKS).await), Value::Array(Vec::new()));
    door.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unreadable_value_is_error_until_replaced() {
    let folder = Arc::new(tempfile::tempdir().expect("a folder"));
    let dir = folder.path().display().to_string();
    let settings = [
        OPEN,
        ("RNACOS_DATA_DIR", &dir),
        ("RNACOS_SDK_HOST", "127.0.0.1"),
        ("RNACOS_HTTP_PORT", "0"),
    ];
    let server = Server::start(Settings::with(&settings).expect("settings"))
        .await
        .expect("a server");
    let log = server.consensus().clone();
    let door = TestServer::of(server, folder);
    door.until_at_level(&domain::state::FEATURE_LEVEL_MAX.to_string())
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
        ("GET", QUOTA),
        ("POST", &format!("{QUOTA}&quota=7")),
        ("GET", HOOKS),
    ] {
        let answer = send(&door, method, target).await;
        assert!(
            answer.body.contains("is invalid: set it again") && !answer.body.contains("hunter2"),
            "{target}: {answer:?}"
        );
    }
    assert!(
        door.get("/metrics")
            .await
            .body
            .contains("rnacos_webhooks_stopped 1")
    );
    let added = data(send(&door, "POST", &format!("{HOOKS}?{HOOK}")).await);
    assert_eq!(added["number"], 2, "the damaged hook keeps its number");

    data(send(&door, "PUT", &format!("{syntax}?mode=warn")).await);
    data(send(&door, "POST", publish).await);
    data(
        send(
            &door,
            "POST",
            &format!("{QUOTA}&quota=1&maxSize=1&maxAggrCount=1&maxAggrSize=1"),
        )
        .await,
    );
    assert_eq!(data(door.get(QUOTA).await)["quota"], 1);
    data(send(&door, "DELETE", &format!("{HOOKS}?number=1")).await);
    assert_eq!(data(door.get(HOOKS).await)[0]["number"], 2);
    door.close().await;
}
