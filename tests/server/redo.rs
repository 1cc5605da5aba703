//! Registrations and subscriptions that were rejected for a temporary reason take effect later, without another
//! request.

use proto::nacos::naming::{Instance, InstanceRequest, SubscribeServiceRequest};
use serde_json::Value;
use support::grpc_client;
use support::grpc_node::Client;
use support::test_server::TestServer;
use support::wait::wait_until;

const LIMITS_PATH: &str = "/nacos/v3/console/rnacos/limits";

/// Returns a server that temporarily rejects all requests, and a client that identifies itself as the Go SDK.
async fn server_rejecting_all_requests() -> (TestServer, Client) {
    let server = TestServer::start_open().await;
    let client = server.client().await;
    wait_until("the registry is ready", async || {
        server
            .get("/nacos/v1/ns/instance/list?serviceName=a")
            .await
            .status
            == 200
    })
    .await;
    wait_until("the limit is set", async || {
        server
            .post(LIMITS_PATH, "address=127.0.0.1&requests=0")
            .await
            .status
            == 200
    })
    .await;
    wait_until("the limit holds", async || {
        server
            .get("/nacos/v1/ns/instance/list?serviceName=a")
            .await
            .status
            == 503
    })
    .await;
    (server, client)
}

async fn stop_rejecting(server: &TestServer) {
    assert_eq!(
        server.delete(&format!("{LIMITS_PATH}?number=1")).await.status,
        200
    );
}

fn instance_request(kind: &'static str, service: &'static str) -> InstanceRequest<'static> {
    InstanceRequest {
        service_name: service.into(),
        kind: kind.into(),
        instance: Instance {
            ip: "10.0.0.1".into(),
            port: 80,
            ..Instance::default()
        },
        ..InstanceRequest::default()
    }
}

async fn is_instance_listed(server: &TestServer, service: &str) -> bool {
    let list = server
        .get(&format!("/nacos/v1/ns/instance/list?serviceName={service}"))
        .await;
    list.body.contains("10.0.0.1")
}

#[tokio::test]
async fn rejected_registration_and_subscription_take_effect_later() {
    let (server, mut client) = server_rejecting_all_requests().await;
    let subscribe = SubscribeServiceRequest {
        service_name: "shop".into(),
        subscribe: true,
        ..SubscribeServiceRequest::default()
    };
    assert_eq!(
        client
            .send_request(&instance_request("registerInstance", "shop"))
            .await
            .body["errorCode"],
        503
    );
    assert_eq!(client.send_request(&subscribe).await.body["errorCode"], 503);
    stop_rejecting(&server).await;
    let mut hosts = Value::Null;
    while hosts[0]["ip"] != "10.0.0.1" {
        let push = client.expect_push().await;
        hosts = grpc_client::json(&push)["serviceInfo"]["hosts"].take();
        client.acknowledge(&push, "NotifySubscriberResponse").await;
    }
    server.close().await;
}

#[tokio::test]
async fn pending_retry_does_not_mark_node_at_capacity() {
    let (server, mut client) = server_rejecting_all_requests().await;
    client
        .send_request(&instance_request("registerInstance", "shop"))
        .await;
    wait_until("the repeated request is refused too", async || {
        let metrics = server.get("/metrics").await.body;
        let value = |name: &str| -> u64 {
            let value = metrics.lines().find_map(|line| line.strip_prefix(name));
            value.expect("the metric").trim().parse().expect("a number")
        };
        assert!(value("rnacos_grpc_requests_in_flight ") <= 1);
        // Expect three rejections: the probe that checks that the rate limit is active, the request, and its retry.
        value("rnacos_requests_shed_total{reason=\"limit\"} ") >= 3
    })
    .await;
    server.close().await;
}

#[tokio::test]
async fn deregistration_and_disconnect_cancel_rejected_registration() {
    let (server, mut client) = server_rejecting_all_requests().await;
    let mut leaving = server.client().await;
    leaving
        .send_request(&instance_request("registerInstance", "disconnected"))
        .await;
    drop(leaving);
    client
        .send_request(&instance_request("registerInstance", "deregistered"))
        .await;
    client
        .send_request(&instance_request("deregisterInstance", "deregistered"))
        .await;
    client
        .send_request(&instance_request("registerInstance", "wanted"))
        .await;
    stop_rejecting(&server).await;
    wait_until("the last one is listed", async || {
        is_instance_listed(&server, "wanted").await
    })
    .await;
    assert!(
        !is_instance_listed(&server, "deregistered").await
            && !is_instance_listed(&server, "disconnected").await
    );
    server.close().await;
}
