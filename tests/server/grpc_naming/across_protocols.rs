//! Rules of the registry that involve both HTTP and gRPC. tests/suites/sequences compares more of them with Nacos.

use serde_json::{Value, json};

use super::requests::{
    batch_register_request, deregister_request, instance_ports, query_request, register_request,
    service_list_request,
};
use support::grpc_node::Client;
use support::http::encode_form;
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use support::wait::wait_until;

const SHOP: &str = "serviceName=g@@shop&ip=10.0.0.1&port=80";

async fn listed_ports(client: &mut Client) -> Vec<i64> {
    instance_ports(&client.send_request(&query_request("shop")).await.body)
}

async fn first_host(client: &mut Client) -> Value {
    client.send_request(&query_request("shop")).await.body["serviceInfo"]["hosts"][0].take()
}

#[tokio::test]
async fn service_list_is_complete_for_any_page_size() {
    let server = TestServer::start_open().await;
    let mut client = server.client().await;
    let names: Vec<String> = (0..2_001).map(|number| format!("s{number:04}")).collect();
    for name in &names {
        client.send_request(&register_request(name, 80)).await;
    }
    for (page, size, expected) in [
        (1, i32::MAX, 0..2_001),
        (2, 1_001, 1_001..2_001),
        (2, 501, 501..1_002),
        (1, 0, 0..0),
    ] {
        let grpc = client.send_request(&service_list_request(page, size)).await.body;
        assert_eq!(grpc["count"], 2_001);
        assert_eq!(grpc["serviceNames"], json!(names[expected]));
        let http = server
            .get(&format!(
                "/nacos/v1/ns/service/list?groupName=g&pageNo={page}&pageSize={size}"
            ))
            .await;
        assert_eq!(http.json()["doms"], grpc["serviceNames"]);
    }
    server.close().await;
}

#[tokio::test]
async fn deregistration_of_another_address_removes_the_only_instance_unless_it_was_replaced() {
    let server = TestServer::start_open().await;
    let mut client = server.client().await;
    for port in [80, 81, 81] {
        client.send_request(&register_request("shop", port)).await;
    }
    client.send_request(&deregister_request("shop", 80)).await;
    assert_eq!(listed_ports(&mut client).await, [81]);
    client.send_request(&deregister_request("shop", 8_000)).await;
    assert!(listed_ports(&mut client).await.is_empty());
    server.close().await;
}

#[tokio::test]
async fn deregistration_in_a_batch_needs_the_address_but_not_the_cluster() {
    let server = TestServer::start_open().await;
    let mut client = server.client().await;
    let mut batch = batch_register_request("shop", &[80, 81]);
    batch.instances[0].cluster_name = "zone_a".into();
    client.send_request(&batch).await;
    assert_eq!(listed_ports(&mut client).await, [80, 81]);
    for _ in 0..2 {
        client.send_request(&deregister_request("shop", 80)).await;
        assert_eq!(listed_ports(&mut client).await, [81]);
    }
    server.close().await;
}

#[tokio::test]
async fn deleting_a_label_restores_the_registered_value() {
    let server = TestServer::start_ready(&[]).await;
    let mut client = server.client().await;
    client.send_request(&register_request("shop", 80)).await;
    let label = "/nacos/v1/ns/instance/metadata/batch?serviceName=g@@shop&metadata=zone%3Db";
    server.put(label).await.assert_ok();
    server.delete(label).await.assert_ok();
    assert_eq!(first_host(&mut client).await["metadata"], json!({"zone": "a"}));
    server.close().await;
}

#[tokio::test]
async fn heartbeats_that_nacos_accepts_are_accepted() {
    let server = TestServer::start_open().await;
    server.post("/nacos/v1/ns/instance", SHOP).await.assert_ok();
    let long = json!({"ip": "10.0.0.1", "port": 80, "metadata": {"a": "x".repeat(2_000)}}).to_string();
    for field in [
        ("ephemeral", "false"),
        ("beat", "{}"),
        ("beat", r#"{"weight":""}"#),
        ("beat", &long),
    ] {
        let heartbeat = server
            .put(&format!("/nacos/v1/ns/instance/beat?{SHOP}"))
            .form(&encode_form(&[field]));
        assert_eq!(heartbeat.await.assert_ok().json()["code"], 10_200, "{field:?}");
    }
    assert_eq!(listed_ports(&mut server.client().await).await, [80]);
    server.close().await;
}

async fn set_enabled(server: &TestServer, instances: &Value, enabled: &str) {
    let form = encode_form(&[("instances", &instances.to_string()), ("enabled", enabled)]);
    let updated = server.put("/nacos/v3/console/rnacos/instances").form(&form).await;
    assert_eq!(updated.data()["count"], 1);
}

fn instance_path(service: &str, ephemeral: bool) -> String {
    format!("/nacos/v1/ns/instance?serviceName={service}&ip=10.0.0.1&port=80&ephemeral={ephemeral}")
}

/// Starts a server with default settings, and leaves a persistent and an ephemeral service with settings empty.
async fn start_with_empty_services() -> TestServer {
    let server = TestServer::start_open().await;
    let settings = |service: &str| format!("/nacos/v1/ns/service?serviceName={service}&protectThreshold=0.5");
    server.post(&settings("created"), "").await.assert_ok();
    server
        .post(&instance_path("configured", true), "")
        .await
        .assert_ok();
    server.put(&settings("configured")).await.assert_ok();
    server
        .delete(&instance_path("configured", true))
        .await
        .assert_ok();
    server
}

async fn assert_empty_services_are_kept_and_accept_either_kind(server: &TestServer) {
    for (service, ephemeral) in [("created", true), ("configured", false)] {
        wait_until("the other kind is accepted", async || {
            server.post(&instance_path(service, ephemeral), "").await.status == 200
        })
        .await;
        let kept = server
            .get(&format!("/nacos/v1/ns/service?serviceName={service}"))
            .await;
        assert_eq!(kept.json()["protectThreshold"], 0.5);
    }
}

/// The service has settings, because the cleanup of an empty service also removes its overrides. A second server,
/// which keeps empty services, shares the wait.
#[tokio::test]
async fn offline_machine_outlasts_the_cleanup_and_can_be_brought_online_while_absent() {
    let keeping = start_with_empty_services().await;
    let server = TestServer::start_ready(&[
        CONSOLE_AUTH_DISABLED,
        ("RNACOS_NAMING_KEEP_EMPTY_SERVICES", "false"),
    ])
    .await;
    let machine = "/nacos/v3/console/rnacos/machines?address=10.0.0.1";
    let mut client = server.client().await;
    client.send_request(&register_request("shop", 80)).await;
    server
        .put("/nacos/v1/ns/service?serviceName=g@@shop&protectThreshold=0.5")
        .await
        .assert_ok();
    set_enabled(&server, &server.get(machine).await.data(), "false").await;
    client.send_request(&deregister_request("shop", 80)).await;
    drop(client);

    server
        .post("/nacos/v1/ns/service", "serviceName=control")
        .await
        .assert_ok();
    tokio::time::sleep(std::time::Duration::from_secs(60)).await;
    wait_until("the cleanup has run", async || {
        server
            .get("/nacos/v1/ns/service?serviceName=control")
            .await
            .status
            != 200
    })
    .await;
    assert_empty_services_are_kept_and_accept_either_kind(&keeping).await;
    keeping.close().await;

    let mut client = server.client().await;
    client.send_request(&register_request("shop", 80)).await;
    assert!(listed_ports(&mut client).await.is_empty());
    client.send_request(&deregister_request("shop", 80)).await;

    let absent = server.get(machine).await.data();
    assert_eq!(absent[0]["registered"], false);
    set_enabled(&server, &absent, "true").await;
    assert_eq!(server.get(machine).await.data(), json!([]));
    client.send_request(&register_request("shop", 80)).await;
    assert_eq!(listed_ports(&mut client).await, [80]);
    server.close().await;
}
