//! Imports that the server runs for the web console. The source is a second test server.

use std::fs;
use std::sync::Arc;

use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpSocket};

use support::accounts::{self, PASSWORD};
use support::process::unpack_archive;
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use support::wait::wait_until;

const IMPORT_JOB_PATH: &str = "/nacos/v3/console/rnacos/import/job";

async fn publish(server: &TestServer, place: &str, content: &str) {
    let form = format!("{place}&content={content}");
    server.post("/nacos/v1/cs/configs", &form).await.assert_ok();
}

async fn read_content(server: &TestServer, place: &str) -> Option<String> {
    let response = server.get(&format!("/nacos/v1/cs/configs?{place}")).await;
    (response.status == 200).then_some(response.body)
}

async fn job_status(server: &TestServer) -> Value {
    server.get(IMPORT_JOB_PATH).await.data()
}

async fn wait_for_job(server: &TestServer) -> Value {
    wait_until("the import ends", async || {
        Some(job_status(server).await).filter(|job| job["state"] != "running")
    })
    .await
}

/// Runs an import to completion.
async fn import(server: &TestServer, form: &str) -> Value {
    server.post(IMPORT_JOB_PATH, form).await.assert_ok();
    wait_for_job(server).await
}

/// Returns the items that an import report lists with this outcome.
fn items_with_outcome<'a>(job: &'a Value, outcome: &str) -> Vec<&'a str> {
    let items = job["report"]["items"].as_array().expect("items").iter();
    let items = items.filter(|item| item["outcome"] == outcome);
    items.filter_map(|item| item["item"].as_str()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn console_imports_from_another_registry() {
    let (source, server) = (accounts::server_with_auth().await, TestServer::start_open().await);
    let admin = accounts::access_token_for(&source, "nacos").await;
    let namespace = "customNamespaceId=dev&namespaceName=Development";
    let created = accounts::post_with_token(&source, "/nacos/v1/console/namespaces", namespace, &admin).await;
    assert_eq!(created.body, "true");
    let shop = "dataId=shop.yaml&group=g";
    for (place, text) in [
        (shop, "size: 1"),
        ("dataId=dev.yaml&group=g&tenant=dev", "size: 2"),
    ] {
        publish(&source, &format!("{place}&accessToken={admin}"), text).await;
    }
    let from = format!(
        "from=nacos&url=http://{}&remoteUser=nacos&remotePassword={PASSWORD}",
        source.address()
    );
    assert_eq!(job_status(&server).await, Value::Null);

    let planned = import(
        &server,
        &format!("{from}&dryRun=true&namespaces=public&users=false"),
    )
    .await;
    assert_eq!(
        items_with_outcome(&planned, "created"),
        ["config public/g/shop.yaml"],
        "{planned:#}"
    );
    assert_eq!(planned["report"]["dryRun"], true);
    assert_eq!(read_content(&server, shop).await, None, "a dry run writes");

    let done = import(&server, &from).await;
    let created = items_with_outcome(&done, "created");
    for item in [
        "config public/g/shop.yaml",
        "config dev/g/dev.yaml",
        "namespace dev",
    ] {
        assert!(created.contains(&item), "{item}: {done:#}");
    }
    assert_eq!(done["report"]["brokenOff"], Value::Null);
    assert_eq!(
        (&done["report"]["differing"], &done["configs"]),
        (&json!([]), &json!(2))
    );
    assert_eq!(read_content(&server, shop).await.as_deref(), Some("size: 1"));

    // Identical items are only counted. A local change stays, unless the last-synced state is
    // ignored.
    publish(&server, shop, "size: 9").await;
    let again = import(&server, &from).await;
    assert_eq!(
        items_with_outcome(&again, "kept"),
        ["config public/g/shop.yaml"],
        "{again:#}"
    );
    assert_eq!(again["report"]["differing"], json!(["public/g/shop.yaml"]));
    assert!(items_with_outcome(&again, "created").is_empty(), "{again:#}");
    let replaced = import(&server, &format!("{from}&policy=OVERWRITE&ignoreBase=true")).await;
    assert_eq!(
        items_with_outcome(&replaced, "changed"),
        ["config public/g/shop.yaml"],
        "{replaced:#}"
    );
    assert_eq!(read_content(&server, shop).await.as_deref(), Some("size: 1"));

    let rejected = import(&server, &format!("{from}x")).await;
    let reason = rejected["report"]["brokenOff"].as_str().expect("a reason");
    assert!(reason.contains("failed to log in as nacos"), "{reason}");
    assert_eq!(rejected["reason"], "remote-login-failed");
    source.close().await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn preview_refuses_a_persistent_instance_of_an_ephemeral_service() {
    let source = TestServer::start_open().await;
    let server = TestServer::start_open().await;
    let instance = "/nacos/v1/ns/instance?serviceName=orders&port=80";
    source
        .post(instance, "ip=10.0.0.1&ephemeral=false")
        .await
        .assert_ok();
    let without_heartbeats = "ip=10.0.0.2&metadata=preserved.ip.delete.timeout%3D900000";
    server.post(instance, without_heartbeats).await.assert_ok();

    let from = format!("from=nacos&url=http://{}&users=false", source.address());
    let planned = import(&server, &format!("{from}&dryRun=true")).await;
    let done = import(&server, &from).await;
    assert_eq!(items_with_outcome(&planned, "refused").len(), 1, "{planned:#}");
    assert_eq!(planned["report"]["counts"], done["report"]["counts"]);
    source.close().await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_registry_is_reported() {
    let server = TestServer::start_open().await;
    // The port is bound, but not listening.
    let taken = TcpSocket::new_v4().expect("a socket");
    taken.bind(([127, 0, 0, 1], 0).into()).expect("a port");
    let from = format!(
        "from=nacos&url=http://{}",
        taken.local_addr().expect("an address")
    );
    let silent = import(&server, &from).await;
    let reason = silent["report"]["brokenOff"].as_str().expect("a reason");
    assert!(reason.contains("no server answers at"), "{reason}");
    assert_eq!(silent["reason"], "remote-unreachable");
    assert_eq!(
        (&silent["taken"], &silent["state"]),
        (&json!(0), &json!("failed"))
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn import_is_exclusive_and_cancellable() {
    let server = TestServer::start_open().await;
    // This source accepts connections and never responds.
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let from = format!(
        "from=nacos&url=http://{}",
        silent.local_addr().expect("an address")
    );
    assert_eq!(server.post(IMPORT_JOB_PATH, &from).await.status, 200);
    assert_eq!(job_status(&server).await["state"], "running");
    let second = server.post(IMPORT_JOB_PATH, &from).await;
    assert_eq!(second.status, 400);
    assert!(
        second.body.contains("an import is already running"),
        "{}",
        second.body
    );
    server.delete(IMPORT_JOB_PATH).await.assert_ok();
    assert_eq!(wait_for_job(&server).await["state"], "cancelled");
    // The next import can start, and the server stops while it is running.
    assert_eq!(server.post(IMPORT_JOB_PATH, &from).await.status, 200);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn import_report_survives_restart() {
    let dir = Arc::new(tempfile::tempdir().expect("a directory"));
    let settings = [CONSOLE_AUTH_DISABLED];
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let from = format!(
        "from=nacos&url=http://{}",
        silent.local_addr().expect("an address")
    );
    let server = TestServer::start_in_directory(Arc::clone(&dir), &settings).await;
    assert_eq!(server.post(IMPORT_JOB_PATH, &from).await.status, 200);
    let running = job_status(&server).await;
    server.close().await;

    let server = TestServer::start_in_directory(Arc::clone(&dir), &settings).await;
    let known = job_status(&server).await;
    assert_eq!(known["state"], "cancelled", "{known:#}");
    assert_eq!(known["startedMs"], running["startedMs"]);
    server.close().await;
    fs::write(dir.path().join("import"), "{").expect("a damaged file");
    let server = TestServer::start_in_directory(dir, &settings).await;
    assert_eq!(job_status(&server).await, Value::Null);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn uploaded_r_nacos_export_file_is_imported() {
    let server = TestServer::start_open().await;
    let dir = tempfile::tempdir().expect("a directory");
    let samples = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/fixtures/migration/samples.tar.gz"
    );
    unpack_archive(samples.as_ref(), dir.path());
    let file = fs::read(dir.path().join("rnacos-transfer.data")).expect("an r-nacos export file");
    let upload = async |file: &[u8]| {
        let request = server.request("POST", &format!("{IMPORT_JOB_PATH}?from=r-nacos"));
        request.file(file).await.assert_ok();
        wait_for_job(&server).await
    };
    let done = upload(&file).await;
    // This Data ID is rejected, because no Nacos client could request it.
    assert_eq!(
        items_with_outcome(&done, "refused"),
        ["config public/DEFAULT_GROUP/中文.yaml"],
        "{done:#}"
    );
    assert!(
        items_with_outcome(&done, "created").contains(&"user ci_bot"),
        "{done:#}"
    );
    let other = upload(b"PK").await;
    assert_eq!(other["report"]["brokenOff"], "not an r-nacos export file");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_settings_are_imported_into_service_with_local_instances() {
    let (source, server) = (TestServer::start_open().await, TestServer::start_open().await);
    for side in [&source, &server] {
        let instance = "serviceName=db&ip=10.0.0.1&port=80&ephemeral=false";
        assert_eq!(side.post("/nacos/v1/ns/instance", instance).await.body, "ok");
    }
    publish(&source, "dataId=a&group=g", "1").await;
    publish(&server, "dataId=mine&group=g", "1").await;
    let checker = "%7B%22type%22:%22HTTP%22,%22path%22:%22/health%22%7D";
    let cluster = format!(
        "serviceName=db&clusterName=DEFAULT&checkPort=81&useInstancePort4Check=false&healthChecker={checker}"
    );
    let target = format!("/nacos/v1/ns/cluster?{cluster}");
    assert_eq!(source.put(&target).await.body, "ok");

    let from = format!("from=nacos&url=http://{}&users=false", source.address());
    let done = import(&server, &from).await;
    assert!(
        items_with_outcome(&done, "created").contains(&"service public/DEFAULT_GROUP/db"),
        "{done:#}"
    );
    assert_eq!(done["report"]["onlyInTarget"][0]["what"], "config public/g/mine");
    let here = server
        .get("/nacos/v1/ns/catalog/service?serviceName=db")
        .await
        .body;
    assert!(
        here.contains("/health") && here.contains(r#""defaultCheckPort":81"#),
        "{here}"
    );
    let again = import(&server, &from).await;
    assert_eq!(again["report"]["counts"]["equal"], 3, "{again:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_import_does_not_restore_revoked_access() {
    let server =
        TestServer::start_ready(&[("RNACOS_INIT_ADMIN_PASSWORD", support::accounts::PASSWORD)]).await;
    let admin = support::accounts::admin_token(&server).await;
    let hash = "$2a$04$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu";
    let items = serde_json::json!([
        {"item": "user", "user": "leaver", "password": hash},
        {"item": "user", "user": "app", "password": hash},
        {"item": "role", "user": "leaver", "role": "shop"},
        {"item": "role", "user": "app", "role": "shop"},
        {"item": "permission", "role": "shop", "resource": ":*:*", "action": "r"},
    ]);
    let count_revoked = async |more: &str| {
        let request = server.request(
            "POST",
            &format!("/nacos/v3/console/rnacos/import?policy=OVERWRITE{more}"),
        );
        let report = request.bearer(&admin).json(&items).await.assert_ok();
        report.body.matches("access was changed in this cluster").count()
    };
    assert_eq!(count_revoked("").await, 0);
    for (method, target) in [
        ("DELETE", "permissions?role=shop&resource=:*:*&action=r"),
        ("DELETE", "roles?role=shop&username=app"),
        ("DELETE", "users?username=leaver"),
        (
            "PUT",
            "users?username=app&newPassword=correct-horse-9&keepTokens=true",
        ),
    ] {
        server
            .request(method, &format!("/nacos/v1/auth/{target}"))
            .bearer(&admin)
            .await
            .assert_ok();
    }
    assert_eq!(count_revoked("").await, 5);
    assert_eq!(count_revoked("&ignoreBase=true").await, 0);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn imports_and_clones_that_cannot_write_report_no_success() {
    let dir = Arc::new(tempfile::tempdir().expect("a directory"));
    let server = TestServer::start_in_directory(Arc::clone(&dir), &[]).await;
    server.wait_until_ready().await;
    publish(&server, "dataId=a&group=g", "x").await;
    let id = server
        .get("/nacos/v1/cs/configs?show=all&dataId=a&group=g")
        .await
        .json()["id"]
        .take();
    server.close().await;

    let free = storage::statvfs(dir.path())().expect("the volume").free_bytes;
    let reserve = (2 * free).to_string();
    let settings = [CONSOLE_AUTH_DISABLED, ("RNACOS_DISK_RESERVE", &reserve)];
    let server = TestServer::start_in_directory(dir, &settings).await;
    wait_until("writes are rejected", async || {
        let probe = server.post("/nacos/v1/cs/configs", "dataId=probe&group=g&content=x");
        probe.await.body.contains("disk space is low")
    })
    .await;

    let post = |path: &str| server.request("POST", &format!("/nacos{path}"));
    let zip = support::http::build_zip(&[("g/b", &b"x"[..])]);
    let cloned = json!([{"cfgId": id, "dataId": "b"}]);
    let items = json!([{"item": "config", "namespace": "", "group": "g", "name": "b", "content": "x"}]);
    let requests = [
        post("/v3/console/rnacos/import").json(items),
        post("/v1/cs/configs?import=true&namespace=").file(&zip),
        post("/v3/admin/cs/config/import").file(&zip),
        post("/v3/console/cs/config/import").file(&zip),
        post("/v1/cs/configs?clone=true&tenant=").json(&cloned),
        post("/v3/admin/cs/config/clone?namespaceId=public").json(&cloned),
    ];
    for (position, request) in requests.into_iter().enumerate() {
        let response = request.await;
        assert_eq!(response.status, 503, "{response:?}");
        assert_eq!(response.header("x-rnacos-reason"), Some("import-interrupted"));
        assert!(response.body.contains("disk space is low"), "{response:?}");
        if position == 0 {
            assert_eq!(response.json()["data"]["results"][0]["outcome"], "refused");
        }
    }
    server.close().await;
}
