//! Management reads get own instances only, and show operators where inherited ones come from.

use hickory_proto::op::ResponseCode;
use proto::nacos::naming::{InstanceRequest, NamingFuzzyWatchRequest};
use serde_json::{Value, json};
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use support::wait::wait_until;

use super::{
    create_chain, deregister, link, list_request, ports, register, service_query, start_with_chain,
    subscribe, unlink,
};
use crate::dns::DnsPort;
use crate::grpc_naming::requests::{Subscriber as _, instance_ports, register_request};

async fn console_data(server: &TestServer, target: &str) -> Value {
    server
        .get(&format!("/nacos/v3/console/rnacos/{target}"))
        .await
        .data()
}

#[tokio::test]
async fn management_lists_and_prometheus_show_own_instances_only() {
    let server = start_with_chain().await;
    register(&server, "dev", "shop", 4711).await;
    let targets = [
        (
            "/v1/ns/catalog/services?namespaceId=NS&pageNo=1&pageSize=9",
            "shop",
        ),
        ("/v1/ns/service/names?namespaceId=NS", "shop"),
        ("/v3/admin/ns/service/list?namespaceId=NS", "shop"),
        ("/v3/console/ns/service/list?namespaceId=NS", "shop"),
        ("/v3/console/rnacos/services?namespaceId=NS", "shop"),
        (
            "/v2/ns/catalog/instances?namespaceId=NS&serviceName=g@@shop&pageNo=1&pageSize=9",
            "4711",
        ),
        (
            "/v3/admin/ns/instance/list?namespaceId=NS&groupName=g&serviceName=shop",
            "4711",
        ),
        (
            "/v3/console/ns/instance/list?namespaceId=NS&groupName=g&serviceName=shop",
            "4711",
        ),
        ("/prometheus/namespaceId/NS", "4711"),
    ];
    for (target, text) in targets {
        for (namespace, is_shown) in [("dev", true), ("ann", false)] {
            let response = server
                .get(&format!("/nacos{}", target.replace("NS", namespace)))
                .await;
            assert_eq!(
                response.body.contains(text),
                is_shown,
                "{namespace}: {target}: {}",
                response.body
            );
        }
    }
    server.close().await;
}

#[tokio::test]
async fn dns_resolves_own_instances_only() {
    let port = DnsPort::find_free();
    let settings = [
        port.setting(),
        ("RNACOS_DNS_NAMESPACES", "dev,ann"),
        CONSOLE_AUTH_DISABLED,
    ];
    let server = TestServer::start_ready(&settings).await;
    create_chain(&server).await;
    register(&server, "dev", "shop", 1).await;

    port.wait_for_response_code("shop.g.dev.nacos.", ResponseCode::NoError)
        .await;
    port.wait_for_response_code("shop.g.ann.nacos.", ResponseCode::NXDomain)
        .await;
    server.close().await;
}

#[tokio::test]
async fn fuzzy_watch_matches_own_services_only() {
    let server = start_with_chain().await;
    register(&server, "dev", "shop", 1).await;
    register(&server, "ann", "cart", 2).await;
    let mut client = server.client().await;
    let watch = NamingFuzzyWatchRequest {
        group_key_pattern: "ann>>g>>*".into(),
        watch_type: "WATCH".into(),
        initializing: true,
        ..NamingFuzzyWatchRequest::default()
    };
    client.send_request(&watch).await;

    let matches = support::grpc_client::json(&client.expect_push().await);
    assert_eq!(
        matches["contexts"],
        json!([{"serviceKey": "ann@@g@@cart", "changedType": "ADD_SERVICE"}])
    );
    server.close().await;
}

#[tokio::test]
async fn mcp_server_has_only_the_endpoints_of_its_own_namespace() {
    let server = start_with_chain().await;
    register(&server, "dev", "shop", 1).await;
    let specification =
        json!({"name": "shop", "protocol": "mcp-streamable", "versionDetail": {"version": "1"}});
    let endpoint =
        json!({"type": "REF", "data": {"namespaceId": "ann", "groupName": "g", "serviceName": "shop"}});
    let created = server
        .request("POST", "/nacos/v3/admin/ai/mcp?namespaceId=ann")
        .query(&[
            ("serverSpecification", &specification.to_string()),
            ("endpointSpecification", &endpoint.to_string()),
        ]);
    created.await.assert_ok();

    let read = server.get("/nacos/v3/admin/ai/mcp?namespaceId=ann&mcpName=shop");
    assert_eq!(read.clone().await.data()["backendEndpoints"], json!([]));
    register(&server, "ann", "shop", 2).await;
    assert_eq!(ports(&read.await.data()["backendEndpoints"]), [2]);
    server.close().await;
}

#[tokio::test]
async fn sync_and_command_line_get_own_instances_through_sdk_routes() {
    let server = start_with_chain().await;
    for (agent, service) in [
        (client::SYNC_CLIENT_VERSION, "shop"),
        ("rnacos-cli:v0.9.0", "cart"),
    ] {
        register(&server, "dev", service, 1).await;
        let v1 = list_request(&server, "ann", service).header("user-agent", agent);
        assert_eq!(v1.await.json()["hosts"], json!([]));
        let v3 = server.get(&format!(
            "/nacos/v3/client/ns/instance/list?{}",
            service_query("ann", service)
        ));
        assert_eq!(v3.header("user-agent", agent).await.data(), json!([]));

        let mut client = server.client_with_version(agent, "10.1.2.3").await;
        assert!(instance_ports(&subscribe(&mut client, "ann", service).await).is_empty());
        assert!(instance_ports(&client.next_service_push().await).is_empty());
        register(&server, "ann", service, 2).await;
        assert_eq!(instance_ports(&client.next_service_push().await), [2]);
        deregister(&server, "ann", service, 2).await;
        assert!(instance_ports(&client.next_service_push().await).is_empty());
    }
    server.close().await;
}

#[tokio::test]
async fn service_that_falls_back_to_the_parent_is_still_reported_as_empty() {
    let server = start_with_chain().await;
    register(&server, "dev", "shop", 1).await;
    register(&server, "ann", "shop", 2).await;
    deregister(&server, "ann", "shop", 2).await;

    let own = console_data(&server, "services?namespaceId=ann").await;
    assert_eq!(own["pageItems"][0]["instances"], 0);
    let inherited = console_data(&server, "services/inherited?namespaceId=ann").await;
    assert_eq!(inherited["pageItems"][0]["source"], "dev");
    server.close().await;
}

#[tokio::test]
async fn inherited_services_are_listed_with_their_source() {
    let server = start_with_chain().await;
    for (namespace, service, port) in [
        ("common", "a", 1),
        ("common", "a", 2),
        ("common", "b", 1),
        ("dev", "b", 1),
        ("dev", "c", 1),
        ("ann", "c", 1),
    ] {
        register(&server, namespace, service, port).await;
    }
    let item = |name, source, count: u32| json!({"namespaceId": "ann", "groupName": "g", "name": name, "source": source, "instances": count, "healthy": count});

    let all = console_data(&server, "services/inherited?namespaceId=ann").await;
    assert_eq!(
        all["pageItems"],
        json!([item("a", "common", 2), item("b", "dev", 1)])
    );
    for query in ["pageNo=2&pageSize=1", "name=B"] {
        let found = console_data(&server, &format!("services/inherited?namespaceId=ann&{query}")).await;
        assert_eq!(found["pageItems"], json!([item("b", "dev", 1)]), "{query}");
    }
    assert_eq!(
        console_data(&server, "services/inherited?namespaceId=common").await["totalCount"],
        0
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn subscribers_and_callers_of_the_parent_include_those_that_it_serves() {
    let server = start_with_chain().await;
    register(&server, "common", "shop", 1).await;
    let mut caller = server.naming_client().await;
    subscribe(&mut caller, "ann", "shop").await;
    let registration = InstanceRequest {
        namespace: "ann".into(),
        ..register_request("cart", 80)
    };
    caller.send_request(&registration).await;

    let shop = service_query("common", "shop");
    let v1 = server.get(&format!("/nacos/v1/ns/service/subscribers?{shop}"));
    assert_eq!(v1.clone().await.json()["subscribers"][0]["namespaceId"], "ann");
    let v3 = server
        .get(&format!("/nacos/v3/admin/ns/service/subscribers?{shop}"))
        .await
        .data();
    assert_eq!(v3["pageItems"][0]["namespaceId"], "ann");
    let stats = server
        .get("/nacos/v3/console/rnacos/services/notes")
        .query(&[("services", r#"[["common","g","shop"]]"#)]);
    assert_eq!(stats.await.data()[0]["subscribers"], 1);
    let callers = console_data(&server, &format!("services/neighbours?{shop}")).await;
    assert_eq!(callers["callers"][0]["namespaceId"], "ann");

    let cart = format!("services/neighbours?{}", service_query("ann", "cart"));
    let called = wait_until("the caller is known", async || {
        console_data(&server, &cart).await["called"].get(0).cloned()
    })
    .await;
    assert_eq!(called["source"], "common");
    assert_eq!(called["instances"], 1);

    register(&server, "dev", "shop", 2).await;
    assert_eq!(v1.await.json()["count"], 0, "a nearer instance hides the service");
    server.close().await;
}

#[tokio::test]
async fn preview_of_a_link_lists_gained_and_lost_services_and_those_that_both_have() {
    let server = start_with_chain().await;
    for (namespace, service) in [
        ("common", "lost"),
        ("common", "moved"),
        ("public", "moved"),
        ("public", "gained"),
        ("public", "both"),
        ("dev", "both"),
        ("ann", "gained"),
    ] {
        register(&server, namespace, service, 1).await;
    }
    let change = |name: &str, from: Option<&str>, to: Option<&str>| json!({"groupName": "g", "name": name, "from": from, "to": to});

    let preview = link(&server, "dev", "public", true)
        .query(&[("dryRun", "true")])
        .await
        .data();
    let items = [
        change("lost", Some("common"), None),
        change("moved", Some("common"), Some("public")),
        change("gained", None, Some("public")),
    ];
    assert_eq!(
        preview["services"],
        json!({"gained": 1, "lost": 1, "replaced": 1, "items": items})
    );
    let in_both = [
        change("both", Some("dev"), Some("public")),
        change("gained", Some("ann"), Some("public")),
    ];
    assert_eq!(preview["servicesInBoth"], json!(in_both));

    let ended = unlink(&server, "dev").await.data();
    assert_eq!(ended["services"]["lost"], 2);
    assert_eq!(ended["servicesInBoth"], json!([]));
    server.close().await;
}
