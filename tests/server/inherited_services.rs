//! A namespace whose link includes services: applications get from the nearest ancestor what it has no instance of.
//!
//! Each instance has its own port, so the ports in a list show its source.

mod management;
mod migration;
mod pushes;
mod source_changes;

use std::sync::Arc;

use proto::nacos::naming::{ServiceListRequest, ServiceQueryRequest, SubscribeServiceRequest};
use serde_json::{Value, json};
use support::accounts::{access_token_for, create_user, server_with_auth};
use support::grpc_node::Client;
use support::http::Request;
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use support::wait::wait_until;

use crate::grpc_naming::requests::{
    Subscriber as _, instance_ports, query_request, service_list_request, subscribe_request,
};

const PARENT_PATH: &str = "/nacos/v3/console/rnacos/namespaces/parent";

fn create_namespace(server: &TestServer, id: &str) -> Request {
    server.post(
        "/nacos/v1/console/namespaces",
        &format!("customNamespaceId={id}&namespaceName={id}"),
    )
}

fn link(server: &TestServer, child: &str, parent: &str, services: bool) -> Request {
    server.put(&format!(
        "{PARENT_PATH}?namespaceId={child}&parent={parent}&services={services}"
    ))
}

fn unlink(server: &TestServer, child: &str) -> Request {
    server.delete(&format!("{PARENT_PATH}?namespaceId={child}"))
}

/// Creates `ann`, which inherits the services of `dev`, which inherits those of `common`.
async fn create_chain(server: &TestServer) {
    for id in ["common", "dev", "ann"] {
        create_namespace(server, id).await.assert_ok();
    }
    link(server, "dev", "common", true).await.assert_ok();
    link(server, "ann", "dev", true).await.assert_ok();
}

async fn start_with_chain() -> TestServer {
    let server = TestServer::start_open().await;
    create_chain(&server).await;
    server
}

fn service_query(namespace: &str, service: &str) -> String {
    format!("namespaceId={namespace}&groupName=g&serviceName={service}")
}

fn instance_request(server: &TestServer, method: &str, namespace: &str, service: &str, port: u16) -> Request {
    let service = service_query(namespace, service);
    server.request(
        method,
        &format!("/nacos/v1/ns/instance?{service}&ip=10.0.0.1&port={port}"),
    )
}

async fn register(server: &TestServer, namespace: &str, service: &str, port: u16) {
    instance_request(server, "POST", namespace, service, port)
        .await
        .assert_ok();
}

async fn deregister(server: &TestServer, namespace: &str, service: &str, port: u16) {
    instance_request(server, "DELETE", namespace, service, port)
        .await
        .assert_ok();
}

fn list_request(server: &TestServer, namespace: &str, service: &str) -> Request {
    server.get(&format!(
        "/nacos/v1/ns/instance/list?{}",
        service_query(namespace, service)
    ))
}

async fn subscribe(client: &mut Client, namespace: &str, service: &str) -> Value {
    let request = SubscribeServiceRequest {
        namespace: namespace.into(),
        ..subscribe_request(service, "")
    };
    client.send_request(&request).await.body
}

fn ports(hosts: &Value) -> Vec<i64> {
    let hosts = hosts.as_array().expect("instances");
    hosts
        .iter()
        .map(|host| host["port"].as_i64().expect("a port"))
        .collect()
}

/// The ports that an application gets. They must be the same over gRPC and all HTTP versions.
async fn served_ports(server: &TestServer, namespace: &str, service: &str) -> Vec<i64> {
    let request = ServiceQueryRequest {
        namespace: namespace.into(),
        ..query_request(service)
    };
    let over_grpc = instance_ports(&server.client().await.send_request(&request).await.body);

    let query = service_query(namespace, service);
    let v1 = list_request(server, namespace, service).await.assert_ok().json();
    let v2 = server
        .get(&format!("/nacos/v2/ns/instance/list?{query}"))
        .await
        .data();
    let v3 = server
        .get(&format!("/nacos/v3/client/ns/instance/list?{query}"))
        .await
        .data();
    for hosts in [&v1["hosts"], &v2["hosts"], &v3] {
        assert_eq!(ports(hosts), over_grpc);
    }
    over_grpc
}

#[tokio::test]
async fn nearest_namespace_with_an_instance_is_the_only_source() {
    let server = start_with_chain().await;
    assert!(served_ports(&server, "ann", "shop").await.is_empty());

    for (namespace, port) in [("common", 1), ("dev", 2), ("ann", 3)] {
        register(&server, namespace, "shop", port).await;
        assert_eq!(served_ports(&server, "ann", "shop").await, [i64::from(port)]);
    }
    assert_eq!(served_ports(&server, "dev", "shop").await, [2]);
    assert_eq!(served_ports(&server, "common", "shop").await, [1]);

    deregister(&server, "dev", "shop", 2).await;
    assert_eq!(served_ports(&server, "dev", "shop").await, [1]);
    deregister(&server, "ann", "shop", 3).await;
    assert_eq!(served_ports(&server, "ann", "shop").await, [1]);
    server.close().await;
}

#[tokio::test]
async fn services_stop_at_the_first_link_without_them() {
    let server = start_with_chain().await;
    register(&server, "common", "shop", 1).await;
    register(&server, "dev", "cart", 2).await;

    link(&server, "dev", "common", false).await.assert_ok();
    assert!(served_ports(&server, "ann", "shop").await.is_empty());
    assert!(served_ports(&server, "dev", "shop").await.is_empty());
    assert_eq!(served_ports(&server, "ann", "cart").await, [2]);

    unlink(&server, "ann").await.assert_ok();
    assert!(served_ports(&server, "ann", "cart").await.is_empty());

    register(&server, "public", "cart", 3).await;
    link(&server, "ann", "public", true).await.assert_ok();
    assert_eq!(served_ports(&server, "ann", "cart").await, [3]);
    server.close().await;
}

#[tokio::test]
async fn own_instances_hide_the_parent_even_if_the_query_omits_them() {
    let server = start_with_chain().await;
    let cases = [
        ("unhealthy", ("healthy", "false"), ("healthyOnly", "true")),
        ("offline", ("enabled", "false"), ("healthyOnly", "false")),
        ("elsewhere", ("clusterName", "other"), ("clusters", "DEFAULT")),
    ];
    for (service, state, filter) in cases {
        register(&server, "dev", service, 1).await;
        let list = list_request(&server, "ann", service).query(&[filter]);
        assert_eq!(ports(&list.clone().await.json()["hosts"]), [1]);

        instance_request(&server, "POST", "ann", service, 2)
            .query(&[state])
            .await
            .assert_ok();
        assert_eq!(list.await.json()["hosts"], json!([]), "{service}");
    }
    server.close().await;
}

#[tokio::test]
async fn weight_health_and_protection_threshold_are_those_of_the_source() {
    let server = start_with_chain().await;
    let weighted = instance_request(&server, "POST", "dev", "shop", 1).query(&[("weight", "7")]);
    weighted.await.assert_ok();
    let unhealthy = instance_request(&server, "POST", "dev", "shop", 2).query(&[("healthy", "false")]);
    unhealthy.await.assert_ok();
    let settings = |namespace| {
        format!(
            "/nacos/v1/ns/service?{}&protectThreshold=0.9",
            service_query(namespace, "shop")
        )
    };

    server.post(&settings("ann"), "").await.assert_ok();
    let list = list_request(&server, "ann", "shop").await.json();
    assert_eq!(list["hosts"][0]["weight"], 7.0);
    assert_eq!(list["hosts"][1]["healthy"], false);
    assert_eq!(list["reachProtectionThreshold"], false);

    server.put(&settings("dev")).await.assert_ok();
    let list = list_request(&server, "ann", "shop").await.json();
    assert_eq!(list["hosts"][1]["healthy"], true);
    assert_eq!(list["reachProtectionThreshold"], true);
    server.close().await;
}

#[tokio::test]
async fn service_names_for_sdks_are_one_sorted_list() {
    let server = start_with_chain().await;
    for (namespace, service) in [
        ("ann", "d"),
        ("ann", "b"),
        ("dev", "b"),
        ("dev", "a"),
        ("common", "c"),
        ("common", "a"),
    ] {
        register(&server, namespace, service, 1).await;
    }
    let mut client = server.client().await;
    let pages = [
        (1, 500, json!(["a", "b", "c", "d"])),
        (1, 3, json!(["a", "b", "c"])),
        (2, 3, json!(["d"])),
    ];
    for (page, size, expected) in pages {
        let request = ServiceListRequest {
            namespace: "ann".into(),
            ..service_list_request(page, size)
        };
        let grpc = client.send_request(&request).await.body;
        assert_eq!(grpc["count"], 4);
        assert_eq!(grpc["serviceNames"], expected);

        let query = format!("namespaceId=ann&groupName=g&pageNo={page}&pageSize={size}");
        let v1 = server
            .get(&format!("/nacos/v1/ns/service/list?{query}"))
            .await
            .json();
        assert_eq!(v1, json!({"count": 4, "doms": expected}));
        let v2 = server
            .get(&format!("/nacos/v2/ns/service/list?{query}"))
            .await
            .data();
        assert_eq!(v2, json!({"count": 4, "services": expected}));
    }
    server.close().await;
}

#[tokio::test]
async fn writes_in_a_child_leave_the_instances_of_the_parent_unchanged() {
    let server = start_with_chain().await;
    register(&server, "dev", "shop", 1).await;
    let before = list_request(&server, "dev", "shop").await.json();

    let heartbeat = format!(
        "/nacos/v1/ns/instance/beat?{}&ip=10.0.0.1&port=1",
        service_query("ann", "shop")
    );
    assert_eq!(server.put(&heartbeat).await.json()["code"], 20_404);
    let offline =
        instance_request(&server, "PUT", "ann", "shop", 1).query(&[("enabled", "false"), ("weight", "9")]);
    assert_ne!(offline.await.status, 200);
    deregister(&server, "ann", "shop", 1).await;

    for namespace in ["dev", "ann"] {
        assert_eq!(
            list_request(&server, namespace, "shop").await.json()["hosts"],
            before["hosts"]
        );
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn permission_in_the_child_decides_what_is_inherited() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    for id in ["dev", "ann"] {
        create_namespace(&server, id).token(&admin).await.assert_ok();
    }
    wait_until("the link is accepted", async || {
        link(&server, "ann", "dev", true)
            .token(&admin)
            .await
            .into_result()
    })
    .await;
    for service in ["shop", "vault"] {
        instance_request(&server, "POST", "dev", service, 1)
            .token(&admin)
            .await
            .assert_ok();
    }
    let ann = create_user(&server, &admin, "ann", "ann:*:naming/shop", "r").await;

    let list = list_request(&server, "ann", "shop")
        .token(&ann)
        .await
        .assert_ok()
        .json();
    assert_eq!(ports(&list["hosts"]), [1]);
    assert_eq!(
        list_request(&server, "ann", "vault").token(&ann).await.status,
        403
    );
    assert_eq!(list_request(&server, "dev", "shop").token(&ann).await.status, 403);

    let names = server.get("/nacos/v1/ns/service/list?namespaceId=ann&groupName=g&pageNo=1&pageSize=9");
    assert_eq!(
        names.token(&ann).await.json(),
        json!({"count": 1, "doms": ["shop"]})
    );
    let inherited = server.get("/nacos/v3/console/rnacos/services/inherited?namespaceId=ann");
    let inherited = inherited.token(&ann).await.data();
    assert_eq!(inherited["totalCount"], 1);
    assert_eq!(inherited["pageItems"][0]["name"], "shop");
    server.close().await;
}

/// After a restart, a service without saved instances may have some that have not registered again yet.
#[tokio::test(flavor = "multi_thread")]
async fn starting_node_does_not_take_an_unloaded_service_for_empty() {
    let directory = Arc::new(tempfile::tempdir().expect("a directory"));
    let server = TestServer::start_in_directory(Arc::clone(&directory), &[CONSOLE_AUTH_DISABLED]).await;
    server.wait_until_ready().await;
    server
        .wait_for_feature_level(&domain::state::FEATURE_LEVEL_MAX.to_string())
        .await;
    create_chain(&server).await;
    register(&server, "common", "shop", 1).await;
    server.close().await;

    let server = TestServer::start_in_directory(directory, &[CONSOLE_AUTH_DISABLED]).await;
    wait_until("the saved instance is listed", async || {
        list_request(&server, "common", "shop").await.into_result()
    })
    .await;
    let mut client = server.client().await;
    assert_ne!(subscribe(&mut client, "ann", "shop").await["resultCode"], 200);
    for namespace in ["dev", "ann"] {
        assert_eq!(list_request(&server, namespace, "shop").await.status, 503);
        let v3 = format!(
            "/nacos/v3/client/ns/instance/list?{}",
            service_query(namespace, "shop")
        );
        assert_eq!(server.get(&v3).await.status, 503);
    }

    register(&server, "dev", "shop", 2).await;
    assert_eq!(served_ports(&server, "dev", "shop").await, [2]);
    // The push comes when the node has stopped waiting for instances in `ann`.
    assert_eq!(instance_ports(&client.next_service_push().await), [2]);
    assert_eq!(served_ports(&server, "ann", "shop").await, [2]);
    server.close().await;
}
