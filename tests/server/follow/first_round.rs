//! What the start of a live migration checks, and which namespaces it syncs.

use serde_json::json;

use super::nacos::MockNacos;
use super::{SYNC_PATH, publish, read_config, sync_status};
use support::test_server::TestServer;
use support::wait::wait_until;

#[tokio::test(flavor = "multi_thread")]
async fn repeated_start_keeps_the_namespaces_and_widening_needs_a_confirmation() {
    let nacos = MockNacos::start();
    let server = TestServer::start_open().await;
    publish(&server, "g", "production", "1").await;
    let start = async |more: &str| server.post(SYNC_PATH, &format!("url={}{more}", nacos.url)).await;

    let refused = start("").await;
    assert_eq!(refused.status, 400);
    assert!(
        refused
            .body
            .contains("(1 in the remote registry, 0 in this cluster)"),
        "{}",
        refused.body
    );
    assert_eq!(nacos.config("DEFAULT_GROUP", "rnacos.follow"), None);

    start("&namespaces=dev").await.assert_ok();
    start("").await.assert_ok();
    assert_eq!(start("&namespaces=").await.status, 400);
    assert_eq!(start("&namespaces=dev,public").await.status, 400);
    assert_eq!(sync_status(&server).await["namespaces"], json!(["dev"]));

    start("&namespaces=&confirmed=true").await.assert_ok();
    wait_until("the config is copied", async || {
        nacos.config("g", "production").is_some()
    })
    .await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_start_keeps_the_winner_of_conflicts() {
    let nacos = MockNacos::start();
    let server = TestServer::start_open().await;
    for (given, expected) in [
        ("&configs=ours", "ours"),
        ("", "ours"),
        ("&configs=theirs", "theirs"),
    ] {
        let form = format!("url={}{given}", nacos.url);
        server.post(SYNC_PATH, &form).await.assert_ok();
        assert_eq!(sync_status(&server).await["decides"], expected, "{given}");
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dropping_a_namespace_needs_a_confirmation_and_counts_as_its_finish() {
    let nacos = MockNacos::start();
    nacos.publish("g", "db", "current");
    let server = TestServer::start_open().await;
    let start = async |more: &str| server.post(SYNC_PATH, &format!("url={}{more}", nacos.url)).await;
    start("").await.assert_ok();
    wait_until("the config is copied", async || {
        read_config(&server, "g", "db").await.is_some()
    })
    .await;

    let refused = start("&namespaces=dev").await;
    assert!(refused.body.contains("need a confirmation"), "{}", refused.body);
    start("&namespaces=dev&confirmed=true").await.assert_ok();
    wait_until("the narrower sync has compared both sides", async || {
        let status = sync_status(&server).await;
        status["namespaces"] == json!(["dev"]) && status["configs"] == 0
    })
    .await;

    nacos.publish("g", "db", "restored");
    start("&namespaces=").await.assert_ok();
    wait_until("the config is undecided", async || {
        sync_status(&server).await["undecided"]
            .to_string()
            .contains("public/g/db")
    })
    .await;
    assert_eq!(read_config(&server, "g", "db").await.as_deref(), Some("current"));
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn services_under_the_empty_namespace_prevent_the_sync_of_public() {
    let nacos = MockNacos::start();
    nacos.state().services_without_namespace = vec!["DEFAULT_GROUP@@payment".to_owned()];
    let server = TestServer::start_open().await;
    let start = async |more: &str| server.post(SYNC_PATH, &format!("url={}{more}", nacos.url)).await;

    for more in ["&confirmed=true", "&namespaces=public"] {
        let refused = start(more).await;
        assert_eq!(refused.status, 400);
        assert!(
            refused.body.contains("DEFAULT_GROUP@@payment"),
            "{}",
            refused.body
        );
    }
    start("&namespaces=dev").await.assert_ok();
    assert_eq!(start("&namespaces=").await.status, 400);

    nacos.state().services_without_namespace.clear();
    start("&namespaces=").await.assert_ok();
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn import_warns_about_services_under_the_empty_namespace() {
    let nacos = MockNacos::start();
    nacos.state().services_without_namespace = vec!["DEFAULT_GROUP@@payment".to_owned()];
    let server = TestServer::start_open().await;
    let job = "/nacos/v3/console/rnacos/import/job";
    let preview = format!("from=nacos&url={}&users=false&dryRun=true", nacos.url);
    server.post(job, &preview).await.assert_ok();

    let done = wait_until("the import ends", async || {
        Some(server.get(job).await.data()).filter(|job| job["state"] != "running")
    })
    .await;
    let mut notices = done["report"]["notices"].as_array().expect("a list").iter();
    let notice = notices.find(|notice| notice["topic"] == "emptyNamespace");
    assert_eq!(
        notice.expect("a notice")["names"],
        json!(["DEFAULT_GROUP@@payment"])
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_from_a_dump_with_the_marker_halts_the_sync() {
    let nacos = MockNacos::start();
    nacos.publish("g", "db", "old");
    let server = TestServer::start_open().await;
    let form = format!("url={}", nacos.url);
    server.post(SYNC_PATH, &form).await.assert_ok();
    wait_until("the config is copied", async || {
        read_config(&server, "g", "db").await.is_some()
    })
    .await;
    let dump = nacos.state().configs.clone();

    publish(&server, "g", "db", "rotated").await;
    wait_until("the change is copied", async || {
        nacos.config("g", "db").as_deref() == Some("rotated")
    })
    .await;
    // The first of these raises may have begun before the change, and is recorded before the second begins.
    for mark in ["1", "2"] {
        let marker = nacos.config("DEFAULT_GROUP", "rnacos.follow");
        publish(&server, "g", "mark", mark).await;
        wait_until("the counter is raised", async || {
            nacos.config("DEFAULT_GROUP", "rnacos.follow") != marker
        })
        .await;
    }
    nacos.state().configs = dump;
    wait_until("the sync halts", async || {
        sync_status(&server).await["haltReason"]
            .to_string()
            .contains("is outdated")
    })
    .await;

    assert_eq!(server.post(SYNC_PATH, &form).await.status, 400);
    server
        .post(SYNC_PATH, &format!("{form}&takeOver=true"))
        .await
        .assert_ok();
    wait_until("the config is undecided", async || {
        let status = sync_status(&server).await;
        status["haltReason"] == "" && status["undecided"].to_string().contains("public/g/db")
    })
    .await;
    assert_eq!(read_config(&server, "g", "db").await.as_deref(), Some("rotated"));
    server.close().await;
}
