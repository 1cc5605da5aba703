//! A child namespace is copied together with its link and its ancestors, or not at all.

use std::path::Path;

use serde_json::{Value, json};
use support::ports::next_free_port;
use support::process::{rnacos_command, run_with_input};
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use support::wait::{wait_until, watch_until};

use super::{create_chain, create_namespace, link, register, served_ports, unlink};
use crate::follow::SYNC_PATH;

/// Runs a command against a server, and returns its output: `Ok` if it has succeeded.
fn run(server: &TestServer, directory: &Path, arguments: &str) -> Result<String, String> {
    let mut command = rnacos_command(directory);
    command.env("RNACOS_URL", url(server)).args(arguments.split(' '));
    tokio::task::block_in_place(|| run_with_input(&mut command, ""))
}

fn url(server: &TestServer) -> String {
    format!("http://{}", server.address())
}

async fn publish(server: &TestServer, namespace: &str, content: &str) {
    let form = format!("tenant={namespace}&group=g&dataId=app&content={content}");
    server.post("/nacos/v1/cs/configs", &form).await.assert_ok();
}

async fn served_config(server: &TestServer, namespace: &str) -> Option<String> {
    let read = server.get(&format!(
        "/nacos/v1/cs/configs?tenant={namespace}&group=g&dataId=app"
    ));
    read.await.into_result().ok()
}

/// A namespace in the server's list; null if it does not exist.
async fn listed_namespace(server: &TestServer, id: &str) -> Value {
    let all = server.get("/nacos/v1/console/namespaces").await.data();
    let mut all = all.as_array().expect("namespaces").iter();
    all.find(|namespace| namespace["namespace"] == id)
        .cloned()
        .unwrap_or_default()
}

/// Starts a server whose gRPC port is where the sync expects it. It has a config in `common` and an instance in `dev`.
async fn start_source() -> TestServer {
    let port = next_free_port().to_string();
    let source = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED, ("RNACOS_HTTP_PORT", &port)]).await;
    create_chain(&source).await;
    publish(&source, "common", "shared").await;
    register(&source, "dev", "shop", 1).await;
    source
}

/// Asserts that a copy of [`start_source`] inherits the config, and does not store it in a child.
async fn assert_chain_is_copied(server: &TestServer) {
    for (child, parent) in [("ann", "dev"), ("dev", "common")] {
        let namespace = listed_namespace(server, child).await;
        assert_eq!(namespace["link"], json!({"parent": parent, "services": true}));
        assert_eq!(namespace["configCount"], 0);
    }
    assert_eq!(served_config(server, "ann").await.as_deref(), Some("shared"));
}

#[tokio::test(flavor = "multi_thread")]
async fn restored_backup_has_the_links() {
    let directory = tempfile::tempdir().expect("a directory");
    let source = start_source().await;
    run(&source, directory.path(), "backup all.backup").expect("a backup");
    source.close().await;

    let data = std::sync::Arc::new(tempfile::tempdir().expect("a directory"));
    let mut restore = rnacos_command(directory.path());
    restore
        .args(["restore", "all.backup", "--data-dir"])
        .arg(data.path());
    tokio::task::block_in_place(|| run_with_input(&mut restore, "")).expect("a restore");

    let server = TestServer::start_in_directory(data, &[CONSOLE_AUTH_DISABLED]).await;
    server.wait_until_ready().await;
    assert_chain_is_copied(&server).await;
    register(&server, "common", "cart", 2).await;
    wait_until("the registry is ready", async || {
        super::list_request(&server, "ann", "cart").await.into_result()
    })
    .await;
    assert_eq!(served_ports(&server, "ann", "cart").await, [2]);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn export_refuses_a_child_until_its_configs_are_copied() {
    let directory = tempfile::tempdir().expect("a directory");
    let source = start_source().await;
    let target = TestServer::start_open().await;
    let to_nacos = format!("export nacos {} --without-users", url(&target));
    for export in [
        &to_nacos,
        &format!("export r-nacos {}", url(&target)),
        "export r-nacos all.data",
    ] {
        let refusal = run(&source, directory.path(), export).expect_err(export);
        assert!(refusal.contains("ann, dev"), "{refusal}");
        assert!(
            refusal.contains("rnacos namespace parent ann --none --copy"),
            "{refusal}"
        );
    }
    assert_eq!(listed_namespace(&target, "common").await, Value::Null);
    assert!(!directory.path().join("all.data").exists());

    for child in ["ann", "dev"] {
        unlink(&source, child)
            .query(&[("copy", "true")])
            .await
            .assert_ok();
    }
    run(&source, directory.path(), &to_nacos).expect("an export");
    assert_eq!(served_config(&target, "ann").await.as_deref(), Some("shared"));
    source.close().await;
    target.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn live_migration_refuses_a_child_on_either_side_and_a_new_link() {
    let with_children = start_source().await;
    let without_children = TestServer::start_open().await;
    for (server, remote) in [
        (&with_children, &without_children),
        (&without_children, &with_children),
    ] {
        let refusal = server
            .post(SYNC_PATH, &format!("url={}&confirmed=true", url(remote)))
            .await;
        assert_eq!(refusal.status, 400);
        assert!(refusal.body.contains("--none --copy"), "{}", refusal.body);
    }

    let form = format!("url={}&namespaces=common&confirmed=true", url(&without_children));
    with_children.post(SYNC_PATH, &form).await.assert_ok();
    unlink(&with_children, "ann").await.assert_ok();
    let refusal = link(&with_children, "common", "public", false).await;
    assert!(
        refusal.body.contains("is synced with another registry"),
        "{}",
        refusal.body
    );
    with_children.close().await;
    without_children.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn import_copies_links_and_refuses_a_child_without_its_ancestors() {
    let directory = tempfile::tempdir().expect("a directory");
    let source = start_source().await;
    let server = TestServer::start_open().await;
    let import = |options: &str| {
        run(
            &server,
            directory.path(),
            &format!("import nacos {} --without-users {options}", url(&source)),
        )
    };

    let refusal = import("-n ann -n dev").expect_err("a refusal");
    assert!(
        refusal.contains("namespace ann inherits from common"),
        "{refusal}"
    );
    import("--dry-run").expect("a dry run");
    assert_eq!(listed_namespace(&server, "ann").await, Value::Null);

    import("-n ann -n dev -n common").expect("an import");
    assert_chain_is_copied(&server).await;

    link(&source, "ann", "common", false).await.assert_ok();
    let conflict = import("--policy abort").expect_err("a conflict");
    assert!(conflict.contains("the existing parent is dev"), "{conflict}");
    import("--policy overwrite").expect("an import");
    assert_eq!(
        listed_namespace(&server, "ann").await["link"],
        json!({"parent": "common", "services": false})
    );

    unlink(&source, "ann").await.assert_ok();
    let report = import("--policy overwrite").expect("an import");
    assert!(report.contains("rnacos namespace parent ann --none"), "{report}");
    source.close().await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replica_follows_links_and_copies_nothing_inherited_into_a_child() {
    let primary = start_source().await;
    let replica = TestServer::start_open().await;
    let follow = |namespaces: &str| {
        replica.post(
            SYNC_PATH,
            &format!("readOnly=true&url={}&namespaces={namespaces}", url(&primary)),
        )
    };
    let refusal = follow("ann,common").await;
    assert!(
        refusal.body.contains("namespace ann inherits from dev"),
        "{}",
        refusal.body
    );

    register(&primary, "ann", "shop", 2).await;
    follow("ann,dev,common").await.assert_ok();
    wait_until("the config is inherited", async || {
        served_config(&replica, "ann").await
    })
    .await;
    assert_chain_is_copied(&replica).await;
    wait_until("the override is copied", async || {
        own_ports(&replica, "ann").await == [2]
    })
    .await;
    assert_ne!(unlink(&replica, "ann").await.status, 200);

    super::deregister(&primary, "ann", "shop", 2).await;
    wait_until("the child has no instance", async || {
        own_ports(&replica, "ann").await.is_empty()
    })
    .await;
    wait_until("the parent's instance is copied", async || {
        own_ports(&replica, "dev").await == [1]
    })
    .await;
    assert_eq!(served_ports(&replica, "ann", "shop").await, [1]);

    unlink(&primary, "ann")
        .query(&[("copy", "true")])
        .await
        .assert_ok();
    watch_until("the link has ended", async || {
        assert_eq!(served_config(&replica, "ann").await.as_deref(), Some("shared"));
        listed_namespace(&replica, "ann").await["link"].is_null()
    })
    .await;

    create_namespace(&primary, "other").await.assert_ok();
    link(&primary, "ann", "other", false).await.assert_ok();
    wait_until("the missing ancestor is reported", async || {
        replica
            .get(SYNC_PATH)
            .await
            .body
            .contains("namespace ann inherits from other")
    })
    .await;
    assert_eq!(listed_namespace(&replica, "ann").await["link"], Value::Null);
    replica.close().await;
    primary.close().await;
}

async fn own_ports(server: &TestServer, namespace: &str) -> Vec<i64> {
    let list =
        super::list_request(server, namespace, "shop").header("user-agent", client::SYNC_CLIENT_VERSION);
    super::ports(&list.await.assert_ok().json()["hosts"])
}
