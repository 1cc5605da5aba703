//! Webhooks against an in-process receiver: the messages that it gets, and what happens while it rejects them.

use support::http::build_zip;
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use support::wait::wait_until;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use harness::http::find_header;
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

/// How the mock webhook receiver responds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReceiverBehavior {
    Accepts,
    Refuses,
    /// Responds with a 10 MB body.
    LargeResponse,
    /// Accepts only messages with at most this many changes, like a proxy that limits the request size.
    SizeLimited(usize),
    /// Responds with 429 and `Retry-After: 7`.
    Busy,
    /// Responds with 410 Gone, which asks the sender to stop.
    Gone,
    /// Responds with 400 to a text that contains `unsafe`, as a chat does.
    FiltersText,
}

/// A webhook request that the mock receiver got.
#[derive(Clone, Debug)]
struct ReceivedMessage {
    head: String,
    body: Value,
    behavior: ReceiverBehavior,
}

impl ReceivedMessage {
    fn header(&self, name: &str) -> &str {
        find_header(&self.head, name).unwrap_or_default()
    }

    fn text(&self) -> &str {
        self.body["text"].as_str().unwrap_or_default()
    }

    fn change_targets(&self) -> Vec<&str> {
        let changes = self.body["changes"].as_array().into_iter().flatten();
        changes.filter_map(|change| change["target"].as_str()).collect()
    }

    fn change_numbers(&self) -> Vec<u64> {
        let changes = self.body["changes"].as_array().expect("changes");
        let numbers = changes
            .iter()
            .map(|change| change["number"].as_u64().expect("a number"));
        numbers.collect()
    }

    fn is_too_large(&self) -> bool {
        matches!(self.behavior, ReceiverBehavior::SizeLimited(max) if self.change_targets().len() > max)
    }
}

#[derive(Clone)]
struct MockWebhookReceiver {
    url: String,
    behavior: Arc<Mutex<ReceiverBehavior>>,
    received: Arc<Mutex<Vec<ReceivedMessage>>>,
}

impl MockWebhookReceiver {
    async fn open() -> MockWebhookReceiver {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("its address");
        let receiver = MockWebhookReceiver {
            url: format!("http://{address}/hook?token=hidden"),
            behavior: Arc::new(Mutex::new(ReceiverBehavior::Accepts)),
            received: Arc::default(),
        };
        let here = receiver.clone();
        tokio::spawn(async move {
            while let Ok((mut socket, _)) = listener.accept().await {
                let (mut bytes, mut part) = (Vec::new(), vec![0; 1 << 16]);
                let (head, body) = loop {
                    let count = socket.read(&mut part).await.unwrap_or_default();
                    bytes.extend_from_slice(&part[..count]);
                    let text = String::from_utf8_lossy(&bytes);
                    let whole = text.split_once("\r\n\r\n");
                    let body = whole.and_then(|(head, body)| Some((head, serde_json::from_str(body).ok()?)));
                    if let Some((head, body)) = body {
                        break (head.to_owned(), body);
                    }
                    assert!(count > 0, "half a request: {text}");
                };
                let behavior = *here.behavior.lock().expect("the receiver behavior");
                let received = ReceivedMessage { head, body, behavior };
                let is_too_large = received.is_too_large();
                let is_unsafe = received.text().contains("unsafe");
                here.received.lock().expect("the messages").push(received);
                let (status, length) = match behavior {
                    ReceiverBehavior::SizeLimited(_) if is_too_large => ("413 Content Too Large", 2),
                    ReceiverBehavior::FiltersText if is_unsafe => ("400 Bad Request", 2),
                    ReceiverBehavior::Accepts
                    | ReceiverBehavior::SizeLimited(_)
                    | ReceiverBehavior::FiltersText => ("200 OK", 2),
                    ReceiverBehavior::Refuses => ("500 Internal Server Error", 2),
                    ReceiverBehavior::Busy => ("429 Too Many Requests\r\nretry-after: 7", 2),
                    ReceiverBehavior::Gone => ("410 Gone", 2),
                    ReceiverBehavior::LargeResponse => ("200 OK", 10 << 20),
                };
                let head =
                    format!("HTTP/1.1 {status}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n");
                // Ignore write errors: the webhook sender may have stopped reading the response.
                drop(socket.write_all(head.as_bytes()).await);
                drop(socket.write_all(&vec![b'x'; length]).await);
            }
        });
        receiver
    }

    /// Waits for a message that satisfies `wanted`.
    async fn wait_for_message(&self, wanted: impl Fn(&ReceivedMessage) -> bool) -> ReceivedMessage {
        wait_until("the message comes", async || {
            let received = self.received.lock().expect("the messages");
            let found = received.iter().find(|one| wanted(one));
            found.cloned().ok_or_else(|| format!("{received:?}"))
        })
        .await
    }

    /// Waits for all configs of an [`import`], which writes them in no fixed order. Returns the accepted messages.
    async fn wait_for_import(&self, count: usize) -> Vec<ReceivedMessage> {
        wait_until("all imported configs are delivered", async || {
            let mut accepted = self.received.lock().expect("the messages").clone();
            accepted.retain(|message| !message.is_too_large());
            let targets = BTreeSet::from_iter(accepted.iter().flat_map(ReceivedMessage::change_targets));
            let missing = (0..count).find(|number| !targets.contains(&*format!("public:g:config/c{number}")));
            match missing {
                Some(number) => Err(format!("c{number} is missing")),
                None => Ok(accepted),
            }
        })
        .await
    }
}

async fn add_webhook(server: &TestServer, url: &str, more: &str) -> Value {
    let url = url.replace(':', "%3A").replace('?', "%3F").replace('=', "%3D");
    let response = server
        .post("/nacos/v3/console/rnacos/webhooks", &format!("url={url}{more}"))
        .await;
    response.data()
}

async fn publish(server: &TestServer, data_id: &str, content: &str) {
    let form = format!("dataId={data_id}&groupName=g&content={content}&message=why");
    server.post("/nacos/v3/admin/cs/config", &form).await.assert_ok();
}

/// Imports configs named `c0`, `c1` and so on from a zip file.
async fn import(server: &TestServer, count: usize) {
    let files = Vec::from_iter((0..count).map(|number| (format!("g/c{number}"), &b"text"[..])));
    let request = server.request("POST", "/nacos/v3/admin/cs/config/import?namespaceId=public");
    let imported = request.file(&build_zip(&files)).await;
    let done = format!("\"succCount\":{count}");
    assert!(imported.body.contains(&done), "{}", imported.body);
}

async fn send_test_message(server: &TestServer) -> Value {
    let response = server
        .post("/nacos/v3/console/rnacos/webhooks/test", "number=1")
        .await;
    response.json()["data"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_are_delivered_in_order_regardless_of_responses() {
    let settings = [CONSOLE_AUTH_DISABLED, ("RNACOS_WEBHOOK_NETWORKS", "127.0.0.0/8")];
    let server = TestServer::start_ready(&settings).await;
    let receiver = MockWebhookReceiver::open().await;
    publish(&server, "before", "0").await;
    let filter = "&filter=%7B%22kinds%22%3A%5B%22config%22%5D%2C%22dataId%22%3A%22a*%22%7D";
    let created = add_webhook(&server, &receiver.url, filter).await;
    assert!(
        created["secret"]
            .as_str()
            .expect("a secret")
            .starts_with("whsec_")
    );
    publish(&server, "b", "1").await;
    publish(&server, "a1", "1").await;
    let first = receiver
        .wait_for_message(|one| !one.change_targets().is_empty())
        .await;
    assert_eq!(first.change_targets(), ["public:g:config/a1"]);
    let change = &first.body["changes"][0];
    assert_eq!(
        (&change["reason"], &change["action"]),
        (&"why".into(), &"config.publish".into())
    );
    assert_eq!(change["newMd5"], "c4ca4238a0b923820dcc509a6f75849b");
    assert!(!first.body.to_string().contains("content"), "{}", first.body);
    assert!(
        first.header("webhook-signature").starts_with("v1,"),
        "{}",
        first.head
    );
    assert!(
        first
            .header("webhook-id")
            .ends_with(&format!("-{}", change["number"])),
        "{}",
        first.head
    );

    // A rejected message is resent unchanged, and the changes since then follow it.
    *receiver.behavior.lock().expect("the receiver behavior") = ReceiverBehavior::Refuses;
    publish(&server, "a2", "1").await;
    receiver
        .wait_for_message(|one| one.behavior == ReceiverBehavior::Refuses)
        .await;
    publish(&server, "a3", "1").await;
    *receiver.behavior.lock().expect("the receiver behavior") = ReceiverBehavior::LargeResponse;
    let again = receiver
        .wait_for_message(|one| one.behavior == ReceiverBehavior::LargeResponse)
        .await;
    assert_eq!(again.change_targets(), ["public:g:config/a2"]);
    receiver
        .wait_for_message(|one| one.change_targets() == ["public:g:config/a3"])
        .await;
    *receiver.behavior.lock().expect("the receiver behavior") = ReceiverBehavior::Accepts;
    publish(&server, "a4", "1").await;
    let last = receiver
        .wait_for_message(|one| one.change_targets().contains(&"public:g:config/a4"))
        .await;
    assert_eq!(
        last.change_targets(),
        ["public:g:config/a4"],
        "a long answer is one, too"
    );

    let attempts = wait_until("the last attempt is listed", async || {
        let response = server
            .get("/nacos/v3/console/rnacos/webhooks/deliveries?number=1")
            .await;
        let attempts = response.json()["data"].take();
        attempts.as_array().filter(|all| all.len() == 5).cloned()
    })
    .await;
    let accepted: Vec<_> = attempts.iter().map(|one| one["isAccepted"] == true).collect();
    assert_eq!(accepted, [true, true, true, false, true], "{attempts:?}");
    let activity = server
        .get("/nacos/v3/console/rnacos/activity?kind=webhook")
        .await
        .body;
    assert!(activity.contains("webhook.add"), "{activity}");

    // No output reveals more of the URL than its host.
    assert_eq!(send_test_message(&server).await["isAccepted"], true);
    let listed = server.get("/nacos/v3/console/rnacos/webhooks").await.body;
    assert!(listed.contains("127.0.0.1"), "{listed}");
    let audit = server.get("/nacos/v3/console/rnacos/audit").await.body;
    assert!(audit.contains("webhook.set"), "{audit}");
    for text in [listed, audit] {
        assert!(!text.contains("hidden") && !text.contains("whsec_"), "{text}");
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn size_limited_receiver_gets_smaller_messages() {
    const CHANGE_COUNT: usize = 100;
    let settings = [CONSOLE_AUTH_DISABLED, ("RNACOS_WEBHOOK_NETWORKS", "127.0.0.0/8")];
    let server = TestServer::start_ready(&settings).await;
    let receiver = MockWebhookReceiver::open().await;
    *receiver.behavior.lock().expect("the receiver behavior") = ReceiverBehavior::SizeLimited(30);
    publish(&server, "before", "0").await;
    add_webhook(
        &server,
        &receiver.url,
        "&filter=%7B%22kinds%22%3A%5B%22config%22%5D%7D",
    )
    .await;
    import(&server, CHANGE_COUNT).await;
    let accepted = receiver.wait_for_import(CHANGE_COUNT).await;
    let numbers = Vec::from_iter(accepted.iter().flat_map(ReceivedMessage::change_numbers));
    assert_eq!(numbers.len(), CHANGE_COUNT, "each change once");
    assert!(numbers.is_sorted(), "in the order of the log: {numbers:?}");
    server.close().await;
}

/// A new leader resumes webhook delivery where its predecessor stopped. In this test, the new leader is the same server
/// after a restart.
#[tokio::test(flavor = "multi_thread")]
async fn import_is_delivered_completely_across_leader_restart() {
    const IMPORTED_CONFIG_COUNT: usize = 1_000;
    let dir = Arc::new(tempfile::tempdir().expect("a directory"));
    let settings = [CONSOLE_AUTH_DISABLED, ("RNACOS_WEBHOOK_NETWORKS", "127.0.0.0/8")];
    let server = TestServer::start_in_directory(Arc::clone(&dir), &settings).await;
    let receiver = MockWebhookReceiver::open().await;
    server
        .wait_for_feature_level(&domain::state::FEATURE_LEVEL_MAX.to_string())
        .await;
    add_webhook(&server, &receiver.url, "").await;
    import(&server, IMPORTED_CONFIG_COUNT).await;
    server.close().await;

    let server = TestServer::start_in_directory(dir, &settings).await;
    let received = receiver.wait_for_import(IMPORTED_CONFIG_COUNT).await;
    assert!(
        received
            .iter()
            .all(|message| message.change_numbers().is_sorted()),
        "in the order of the log"
    );
    let targets = BTreeSet::from_iter(received.iter().flat_map(ReceivedMessage::change_targets));
    let configs = targets.iter().filter(|target| target.contains(":config/c"));
    assert_eq!(configs.count(), IMPORTED_CONFIG_COUNT);
    assert!(
        received.len() < IMPORTED_CONFIG_COUNT / 10,
        "{} messages",
        received.len()
    );
    server.close().await;
}

const SETTINGS: [(&str, &str); 2] = [CONSOLE_AUTH_DISABLED, ("RNACOS_WEBHOOK_NETWORKS", "127.0.0.0/8")];

#[tokio::test(flavor = "multi_thread")]
async fn chat_messages_are_localized_and_omit_config_content() {
    let server = TestServer::start_ready(&SETTINGS).await;
    let warn = "/nacos/v3/console/rnacos/syntax?mode=warn";
    assert_eq!(server.put(warn).await.status, 200);
    let receiver = MockWebhookReceiver::open().await;
    add_webhook(&server, &receiver.url, "&form=slack").await;
    add_webhook(&server, &receiver.url, "&form=slack&language=zh").await;
    publish(&server, "a.yaml", "sk-live%3A%201%0Ask-live%3A%202").await;
    for sentence in [
        "127.0.0.1 published the config a.yaml (public / g). Reason: why; no valid YAML, line 2, column 1",
        "127.0.0.1 发布了配置 a.yaml（public / g）。原因：why; no valid YAML, line 2, column 1",
    ] {
        receiver
            .wait_for_message(|one| {
                one.body["text"]
                    .as_str()
                    .is_some_and(|text| text.contains(sentence))
            })
            .await;
    }
    let audit = server.get("/nacos/v3/console/rnacos/audit").await.body;
    assert!(!audit.contains("sk-live"), "{audit}");
    server.close().await;
}

/// The backup predates the webhook, so the restored cluster has no record of what was sent.
#[tokio::test(flavor = "multi_thread")]
async fn sequence_numbers_do_not_repeat_after_restore() {
    let (files, receiver) = (
        tempfile::tempdir().expect("a directory"),
        MockWebhookReceiver::open().await,
    );
    let number_of_a_change = async |server: &TestServer, data_id: &str| {
        add_webhook(
            server,
            &receiver.url,
            "&filter=%7B%22kinds%22%3A%5B%22config%22%5D%7D",
        )
        .await;
        publish(server, data_id, "1").await;
        let target = format!("public:g:config/{data_id}");
        let message = receiver
            .wait_for_message(|one| one.change_targets() == [&target])
            .await;
        message.body["changes"][0]["number"].as_u64().expect("a number")
    };
    let server = TestServer::start_ready(&SETTINGS).await;
    let file = files.path().join("backup");
    let mut backup = std::process::Command::new(env!("CARGO_BIN_EXE_rnacos"));
    backup
        .env_clear()
        .env("RNACOS_URL", format!("http://{}", server.address()));
    let created = backup
        .arg("backup")
        .arg(&file)
        .arg("--without-users")
        .output()
        .expect("it runs");
    assert!(created.status.success(), "{created:?}");
    let before = number_of_a_change(&server, "before").await;
    assert!(before < 10, "the number of the audit log: {before}");
    server.close().await;

    let dir = Arc::new(tempfile::tempdir().expect("a directory"));
    let backup = engine::backup::Backup::open(&file).expect("a backup");
    backup
        .restore(dir.path(), 1, "127.0.0.1:0", true)
        .expect("restored");
    let server = TestServer::start_in_directory(dir, &SETTINGS).await;
    server
        .wait_for_feature_level(&domain::state::FEATURE_LEVEL_MAX.to_string())
        .await;
    let after = number_of_a_change(&server, "after").await;
    assert!(after > before && after < 1 << 53, "{after}");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn receiver_gets_credentials_and_can_pause_or_stop_delivery() {
    let (server, receiver) = (
        TestServer::start_ready(&SETTINGS).await,
        MockWebhookReceiver::open().await,
    );
    *receiver.behavior.lock().expect("the receiver behavior") = ReceiverBehavior::Busy;
    // The `%` of `%23` is escaped again, because the URL is sent as a form field.
    let url = receiver.url.replace("://", "://ci:hidden%2523@");
    add_webhook(&server, &url, "&filter=%7B%22kinds%22%3A%5B%22config%22%5D%7D").await;
    publish(&server, "a", "1").await;
    let first = receiver.wait_for_message(|_| true).await;
    // The expected value is "ci:hidden#" in Base64.
    assert_eq!(first.header("authorization"), "Basic Y2k6aGlkZGVuIw==");
    *receiver.behavior.lock().expect("the receiver behavior") = ReceiverBehavior::Gone;
    let second = receiver
        .wait_for_message(|one| one.behavior == ReceiverBehavior::Gone)
        .await;
    let sent_ms = |one: &ReceivedMessage| one.body["sentMs"].as_i64().expect("a time");
    assert!(sent_ms(&second) - sent_ms(&first) >= 7_000);
    assert_eq!(second.header("webhook-id"), first.header("webhook-id"));
    let listed = wait_until("the server gives up", async || {
        let listed = server.get("/nacos/v3/console/rnacos/webhooks").await.body;
        listed.contains("\"isStopped\":true").then_some(listed)
    })
    .await;
    assert!(
        listed.contains("410 Gone") && !listed.contains("hidden"),
        "{listed}"
    );
    server.close().await;
}

async fn update_webhook(server: &TestServer, change: &str) {
    let target = format!("/nacos/v3/console/rnacos/webhooks?number=1&{change}");
    server.put(&target).await.assert_ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn pending_message_keeps_its_id_while_the_webhook_is_edited_and_disabled() {
    let server = TestServer::start_ready(&SETTINGS).await;
    server
        .wait_for_feature_level(&domain::state::FEATURE_LEVEL_MAX.to_string())
        .await;
    let receiver = MockWebhookReceiver::open().await;
    add_webhook(&server, &receiver.url, "").await;
    let has = |one: &ReceivedMessage, name: &str| {
        one.change_targets()
            .contains(&&*format!("public:g:config/{name}"))
    };
    publish(&server, "delivered", "1").await;
    receiver.wait_for_message(|one| has(one, "delivered")).await;

    *receiver.behavior.lock().expect("the receiver behavior") = ReceiverBehavior::Refuses;
    publish(&server, "pending", "1").await;
    let failed = receiver.wait_for_message(|one| has(one, "pending")).await;
    update_webhook(&server, "name=renamed").await;
    publish(&server, "queued", "1").await;
    update_webhook(&server, "on=false").await;
    publish(&server, "unwanted", "1").await;
    *receiver.behavior.lock().expect("the receiver behavior") = ReceiverBehavior::Accepts;
    update_webhook(&server, "on=true").await;
    publish(&server, "later", "1").await;
    receiver.wait_for_message(|one| has(one, "later")).await;

    let received = receiver.received.lock().expect("the messages").clone();
    let accepted = |name| {
        let messages = received
            .iter()
            .filter(|one| one.behavior == ReceiverBehavior::Accepts);
        Vec::from_iter(messages.filter(|one| has(one, name)))
    };
    let counts = ["delivered", "pending", "queued", "unwanted"].map(|name| accepted(name).len());
    assert_eq!(counts, [1, 1, 1, 0], "{received:?}");
    assert_eq!(
        accepted("pending")[0].header("webhook-id"),
        failed.header("webhook-id")
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn text_that_a_chat_rejects_is_shortened_and_blocks_nothing() {
    let server = TestServer::start_ready(&SETTINGS).await;
    let receiver = MockWebhookReceiver::open().await;
    *receiver.behavior.lock().expect("the receiver behavior") = ReceiverBehavior::FiltersText;
    let created = add_webhook(&server, &receiver.url, "&form=slack").await;
    let repeated = add_webhook(&server, &receiver.url, "&form=slack").await;
    assert_eq!(created, repeated);
    let unsigned = server.put("/nacos/v3/console/rnacos/webhooks?number=1&form=plain");
    assert_eq!(unsigned.await.status, 400);

    publish(&server, "unsafe", "1").await;
    receiver
        .wait_for_message(|one| one.text().contains("unsafe"))
        .await;
    publish(&server, "harmless", "1").await;
    let next = receiver
        .wait_for_message(|one| one.text().contains("harmless"))
        .await;
    assert!(!next.text().contains("unsafe"), "{next:?}");
    assert!(next.text().contains("Reason: why"), "{next:?}");
    receiver
        .wait_for_message(|one| one.text().contains("More changes in the audit log"))
        .await;
    server.close().await;
}
