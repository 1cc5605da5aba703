//! Queries that the console and the CLI use to preview the effects of a change, and bulk changes of instances.

use support::grpc_client::{Client, Stream, setup_request};
use support::wait::wait_until;

use proto::nacos::config::{ConfigBatchListenRequest, ListenContext};
use proto::nacos::naming::{Instance, InstanceRequest, SubscribeServiceRequest};
use serde_json::{Value, json};
use support::accounts;
use support::test_server::{CONNECTING_HEALTH_CHECKS, CONSOLE_AUTH_DISABLED, HEALTH_CHECKS_OFF, TestServer};

/// Retries a query until the new node's registry responds.
async fn get_when_ready(server: &TestServer, target: &str) -> Value {
    let response = wait_until(target, async || {
        Some(server.get(target).await).filter(|response| response.status != 503)
    })
    .await;
    response.data()
}

async fn start_server() -> TestServer {
    let server = TestServer::start_open().await;
    let created = server
        .post(
            "/nacos/v3/admin/core/namespace",
            "customNamespaceId=prod&namespaceName=prod",
        )
        .await;
    assert_eq!(created.status, 200, "{}", created.body);
    server
}

async fn publish(server: &TestServer, namespace: &str, data_id: &str, content: &str) {
    let form = format!("dataId={data_id}&groupName=g&namespaceId={namespace}&content={content}");
    server.post("/nacos/v3/admin/cs/config", &form).await.assert_ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_configs_are_listed() {
    let server = start_server().await;
    publish(&server, "public", "kept", "1").await;
    publish(&server, "prod", "old", "1").await;

    let deleted = "/nacos/v3/console/rnacos/configs/deleted?pageNo=1&pageSize=9";
    assert_eq!(get_when_ready(&server, deleted).await["totalCount"], 0);
    let remove = "/nacos/v3/admin/cs/config?dataId=old&groupName=g&namespaceId=prod";
    assert_eq!(server.delete(remove).await.status, 200);
    let page = get_when_ready(&server, deleted).await;
    assert_eq!(page["totalCount"], 1);
    assert_eq!(page["pageItems"][0]["dataId"], "old");
    assert_eq!(page["pageItems"][0]["namespaceId"], "prod");
    publish(&server, "prod", "old", "2").await;
    assert_eq!(
        get_when_ready(&server, deleted).await["totalCount"],
        0,
        "it is there again"
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn config_is_compared_across_environments() {
    let server = start_server().await;
    for (namespace, data_id, content) in [
        ("public", "same", "1"),
        ("prod", "same", "1"),
        ("public", "changed", "2"),
        ("prod", "changed", "1"),
        ("prod", "old", "1"),
    ] {
        publish(&server, namespace, data_id, content).await;
    }
    let stages = async |more: &str| {
        let target = format!("/nacos/v3/console/rnacos/configs/stages?namespaces=public,prod{more}");
        get_when_ready(&server, &target).await
    };
    let all = stages("").await;
    assert_eq!(all["namespaces"], json!(["public", "prod"]));
    assert_eq!(
        [&all["same"], &all["differing"], &all["missing"]],
        [&json!(1), &json!(1), &json!(1)]
    );
    let items = all["configs"]["pageItems"].as_array().expect("a page");
    let shown: Vec<_> = items
        .iter()
        .map(|it| {
            (
                it["dataId"].clone(),
                it["state"].clone(),
                it["cells"][0].is_null(),
            )
        })
        .collect();
    assert_eq!(
        shown,
        [
            (json!("changed"), json!("differs"), false),
            (json!("old"), json!("missing"), true),
            (json!("same"), json!("same"), false)
        ]
    );
    let some = stages("&state=differs&withText=true&pageSize=1").await;
    assert_eq!(some["configs"]["totalCount"], 1);
    let cells = &some["configs"]["pageItems"][0]["cells"];
    assert_eq!(
        (&cells[0]["content"], &cells[1]["content"]),
        (&json!("2"), &json!("1"))
    );
    assert_eq!(stages("&name=OLD").await["configs"]["totalCount"], 1);
    server.close().await;
}

/// Connects an application like an SDK. It provides one service and calls another.
async fn connect_application(server: &TestServer, ip: &str, offered: &str, called: &str) -> (Client, Stream) {
    let (mut client, stream) = Client::connect_with_setup(server.grpc_address(), &setup_request(), ip).await;
    let instance = Instance {
        ip: ip.to_owned().into(),
        port: 80,
        ..Instance::default()
    };
    let register = InstanceRequest {
        group_name: "g".into(),
        service_name: offered.to_owned().into(),
        kind: "registerInstance".into(),
        instance,
        ..InstanceRequest::default()
    };
    assert_eq!(client.call(&register).await.result_and_error_code(), (200, 0));
    let subscribe = SubscribeServiceRequest {
        group_name: "g".into(),
        service_name: called.to_owned().into(),
        subscribe: true,
        ..SubscribeServiceRequest::default()
    };
    assert_eq!(client.call(&subscribe).await.result_and_error_code(), (200, 0));
    (client, stream)
}

#[tokio::test(flavor = "multi_thread")]
async fn service_lists_callers_and_dependencies() {
    let server = start_server().await;
    let order = connect_application(&server, "10.0.0.1", "order", "payment").await;
    let payment = connect_application(&server, "10.0.0.2", "payment", "bank").await;
    let target = "/nacos/v3/console/rnacos/services/neighbours?groupName=g&serviceName=payment";
    let found = get_when_ready(&server, target).await;
    assert_eq!(
        (&found["callerCount"], &found["isCertain"]),
        (&json!(1), &json!(true))
    );
    let caller = &found["callers"][0];
    assert_eq!(
        (&caller["services"][0]["name"], &caller["addresses"]),
        (&json!("order"), &json!(["10.0.0.1"]))
    );
    let called =
        json!({"namespaceId": "public", "groupName": "g", "name": "bank", "instances": 0, "healthy": 0});
    assert_eq!(found["called"], json!([called]));
    let processes = get_when_ready(
        &server,
        "/nacos/v3/console/rnacos/clients/processes?part=10.0.0.2",
    )
    .await;
    assert_eq!(
        (&processes["totalCount"], &processes["processes"][0]["count"]),
        (&json!(1), &json!(1))
    );
    drop((order, payment));
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn config_can_differ_in_one_namespace_and_be_missing_in_another() {
    let server = start_server().await;
    publish(&server, "public", "a", "1").await;
    publish(&server, "prod", "a", "2").await;
    let stages = "/nacos/v3/console/rnacos/configs/stages?namespaces=dev,public,prod";
    for (query, differing, found) in [
        ("state=differs", 0, 0),
        ("state=differs&overlapping=true", 1, 1),
        ("state=unequal", 0, 1),
    ] {
        let all = get_when_ready(&server, &format!("{stages}&{query}")).await;
        let counts = [
            &all["differing"],
            &all["missing"],
            &all["unequal"],
            &all["configs"]["totalCount"],
        ];
        assert_eq!(counts, [differing, 1, 1, found], "{query}");
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unreadable_config_is_not_reported_missing() {
    let server = accounts::server_with_auth().await;
    let admin = accounts::admin_token(&server).await;
    for (namespace, data_id) in [
        ("public", "open"),
        ("public", "both"),
        ("prod", "both"),
        ("public", "one"),
    ] {
        let form = format!("namespaceId={namespace}&groupName=g&dataId={data_id}&content=1");
        let response = accounts::post_with_token(&server, "/nacos/v3/admin/cs/config", &form, &admin).await;
        assert_eq!(response.status, 200, "{}", response.body);
    }
    let ann = accounts::create_user(&server, &admin, "ann", "public:*:*", "r").await;
    let form = "role=of-ann&resource=prod:g:config/open&action=r";
    assert_eq!(
        accounts::post_with_token(&server, "/nacos/v3/auth/permission", form, &admin)
            .await
            .status,
        200
    );

    let stages = "/nacos/v3/console/rnacos/configs/stages?namespaces=public,prod";
    let all = get_when_ready(&server, &format!("{stages}&accessToken={ann}")).await;
    assert_eq!(
        ["same", "missing", "unequal", "unknown"].map(|count| &all[count]),
        [0, 1, 1, 2]
    );
    let rows = all["configs"]["pageItems"].as_array().expect("a page").iter();
    let rows: Value = rows
        .map(|row| json!([row["dataId"], row["state"], row["unreadable"]]))
        .collect();
    // The response must not reveal which of the two configs exist in the namespace `prod`.
    assert_eq!(
        rows,
        json!([
            ["both", "unknown", [1]],
            ["one", "unknown", [1]],
            ["open", "missing", []]
        ])
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn search_returns_small_contents_on_request() {
    let server = start_server().await;
    publish(&server, "public", "a", "needle").await;
    publish(
        &server,
        "public",
        "b",
        &format!("needle{}", "x".repeat(256 << 10)),
    )
    .await;
    for (more, text) in [("", Value::Null), ("&withText=true", json!("needle"))] {
        let found = get_when_ready(
            &server,
            &format!("/nacos/v3/console/rnacos/configs?content=needle&order=name{more}"),
        )
        .await;
        let hits = &found["pageItems"];
        assert_eq!((&hits[0]["content"], &hits[1]["content"]), (&text, &Value::Null));
        assert_eq!(hits[1]["line"]["number"], 1);
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn description_update_keeps_content() {
    let server = start_server().await;
    publish(&server, "public", "a", "content").await;
    let put = "/nacos/v3/admin/cs/config/metadata?dataId=a&groupName=g&desc=why&configTags=x,y";
    server.put(put).await.assert_ok();
    let found = get_when_ready(&server, "/nacos/v3/admin/cs/config?dataId=a&groupName=g").await;
    assert_eq!(
        (&found["content"], &found["desc"], &found["configTags"]),
        (&json!("content"), &json!("why"), &json!("x,y"))
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gray_release_preview_lists_matching_clients() {
    let server = start_server().await;
    publish(&server, "public", "a", "content").await;
    let md5 = "9a0364b9e99bb480dd25e1f0284c8555";
    let listening = format!("a%02g%02{md5}%01");
    let poll = server.post(
        "/nacos/v1/cs/configs/listener",
        &format!("Listening-Configs={listening}"),
    );
    let poll = poll.header("Long-Pulling-Timeout", 3_000);
    let reach = async |rule: &str| {
        let target = format!("/nacos/v3/console/rnacos/configs/reach?dataId=a&groupName=g&{rule}");
        let found = get_when_ready(&server, &target).await;
        (found["listening"].clone(), found["reached"].clone())
    };
    let (_, ()) = tokio::join!(poll.header("Vipserver-Tag", "canary"), async {
        // The client's long poll takes a moment to register.
        wait_until("it listens", async || {
            reach("grayType=tag&grayRuleExp=canary").await.0 == 1
        })
        .await;
        assert_eq!(
            reach("grayType=tag&grayRuleExp=canary").await,
            (json!(1), json!(1))
        );
        assert_eq!(reach("grayType=tag&grayRuleExp=blue").await, (json!(1), json!(0)));
        assert_eq!(
            reach("grayType=beta&grayRuleExp=127.0.0.1").await,
            (json!(1), json!(1))
        );
    });
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn temporarily_offline_host_comes_back_online_automatically() {
    let server = start_server().await;
    for service in ["cart", "stock"] {
        let form = format!("serviceName={service}&ip=10.0.0.7&port=80&ephemeral=false");
        assert_eq!(server.post("/nacos/v1/ns/instance", &form).await.status, 200);
    }
    let machine = "/nacos/v3/console/rnacos/machines?address=10.0.0.7";
    let found = get_when_ready(&server, machine).await;
    let fields = [
        ("instances", &*found.to_string()),
        ("enabled", "false"),
        ("seconds", "3"),
    ];
    let put = server.put("/nacos/v3/console/rnacos/instances").query(&fields);
    let response = put.await;
    assert_eq!(response.status, 200, "{}", response.body);
    let found = get_when_ready(&server, machine).await;
    let found = found.as_array().expect("instances");
    assert!(
        found.len() == 2
            && found
                .iter()
                .all(|it| it["enabled"] == false && it["untilMs"].is_i64())
    );
    let of_service =
        "/nacos/v3/console/ns/instance/list?groupName=DEFAULT_GROUP&serviceName=cart&pageNo=1&pageSize=10";
    let of_service = get_when_ready(&server, of_service).await;
    assert_eq!(of_service["pageItems"][0]["untilMs"], found[0]["untilMs"]);
    let is_back = async || {
        let found = get_when_ready(&server, machine).await;
        let mut found = found.as_array().expect("instances").iter();
        found.all(|it| it["enabled"] == true && it["untilMs"].is_null())
    };
    wait_until("back in traffic", is_back).await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn problem_services_sort_first_and_offline_instances_are_found() {
    let server = start_server().await;
    for (service, ip, healthy) in [
        ("a-fine", "10.0.0.1", true),
        ("b-out", "10.0.0.1", true),
        ("b-out", "10.0.0.2", true),
        ("c-failing", "10.0.0.1", true),
        ("c-failing", "10.0.0.2", false),
        ("d-down", "10.0.0.2", false),
    ] {
        let form = format!("serviceName={service}&ip={ip}&port=80&ephemeral=false&healthy={healthy}");
        assert_eq!(server.post("/nacos/v1/ns/instance", &form).await.status, 200);
    }
    let out = "serviceName=b-out&ip=10.0.0.2&port=80&ephemeral=false&enabled=false";
    let put = format!("/nacos/v1/ns/instance?{out}");
    assert_eq!(server.put(&put).await.status, 200);

    let found = get_when_ready(&server, "/nacos/v3/console/rnacos/services").await;
    let rows = found["pageItems"].as_array().expect("a page").iter();
    let number = |row: &Value, name: &str| row[name].as_u64().expect("a number");
    let rows: Vec<_> = rows
        .map(|row| {
            let name = row["name"].as_str().expect("a name");
            (
                name,
                number(row, "healthy"),
                number(row, "failing"),
                number(row, "out"),
            )
        })
        .collect();
    assert_eq!(
        rows,
        [
            ("d-down", 0, 1, 0),
            ("c-failing", 1, 1, 0),
            ("a-fine", 1, 0, 0),
            ("b-out", 1, 0, 1)
        ]
    );
    let counts = ["troubled", "instances", "out"].map(|name| number(&found, name));
    assert_eq!(counts, [2, 6, 1]);

    let machines = "/nacos/v3/console/rnacos/machines?out=true";
    let found = get_when_ready(&server, machines).await;
    let found = found.as_array().expect("instances");
    assert_eq!(found.len(), 1, "{found:?}");
    assert_eq!(
        (&found[0]["ip"], &found[0]["others"]),
        (&json!("10.0.0.2"), &json!(1))
    );
    let elsewhere = get_when_ready(&server, &format!("{machines}&address=10.0.0.1")).await;
    assert_eq!(elsewhere, json!([]));
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn service_that_lost_all_instances_is_listed_until_dismissed() {
    let server = start_server().await;
    let register = async |service: &str, metadata: &str| {
        let form = format!("serviceName={service}&ip=10.0.0.7&port=80&metadata={metadata}");
        assert_eq!(server.post("/nacos/v1/ns/instance", &form).await.status, 200);
    };
    let delete = async |target: &str| {
        assert_eq!(server.delete(target).await.status, 200, "{target}");
    };
    register("stock", "").await;
    delete("/nacos/v1/ns/instance?serviceName=stock&ip=10.0.0.7&port=80").await;
    let dies_soon = "preserved.heart.beat.interval=500,preserved.heart.beat.timeout=1000,\
                     preserved.ip.delete.timeout=1000";
    register("cart", dies_soon).await;
    // The provider also listens to a config, over another connection.
    let (mut reader, stream) =
        Client::connect_with_setup(server.grpc_address(), &setup_request(), "10.0.0.7").await;
    let listened = ListenContext {
        group: "g".into(),
        data_id: "limits".into(),
        ..ListenContext::default()
    };
    let listen = ConfigBatchListenRequest {
        listen: true,
        config_listen_contexts: vec![listened],
        ..ConfigBatchListenRequest::default()
    };
    assert_eq!(reader.call(&listen).await.result_and_error_code(), (200, 0));
    drop((reader, stream));
    let lost = async || {
        let found = get_when_ready(&server, "/nacos/v3/console/rnacos/services").await;
        assert!(found["pageItems"].is_array(), "{found}");
        let lost = found["lost"].as_array().expect("a list");
        lost.iter().map(|lost| lost["name"].clone()).collect::<Vec<_>>()
    };
    wait_until("the service is lost", async || !lost().await.is_empty()).await;
    assert_eq!(lost().await, ["cart"], "the other one was deregistered");
    let cart = wait_until("its configs are known", async || {
        let cart = get_when_ready(&server, "/nacos/v3/console/rnacos/services/lost").await[0].take();
        (cart["configs"] != json!([])).then_some(cart)
    })
    .await;
    assert_eq!(
        [&cart["lastAddress"], &cart["configs"][0]["dataId"]],
        ["10.0.0.7:80", "limits"]
    );
    delete("/nacos/v3/console/rnacos/services/lost?serviceName=cart").await;
    assert!(lost().await.is_empty());
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failing_health_check_is_reported_with_reason() {
    let only_tcp = [CONSOLE_AUTH_DISABLED, ("RNACOS_NAMING_HEALTH_CHECKS", "tcp")];
    let server = TestServer::start_ready(&[only_tcp, CONNECTING_HEALTH_CHECKS].concat()).await;
    // Bound but not listening, so that no other process can use the port.
    let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
    let any = std::net::SocketAddr::from(([127, 0, 0, 1], 0));
    socket.bind(any).expect("a port");
    let port = socket.local_addr().expect("its address").port();
    let form = format!("serviceName=s&ip=127.0.0.1&port={port}&ephemeral=false");
    assert_eq!(server.post("/nacos/v1/ns/instance", &form).await.status, 200);
    let list = "/nacos/v3/console/ns/instance/list?serviceName=s";
    let failing = wait_until("it is checked", async || {
        let found = get_when_ready(&server, list).await["pageItems"][0].clone();
        (found["healthy"] == false).then_some(found)
    })
    .await;
    assert_eq!(failing["check"]["error"], "connection refused", "{failing}");
    assert!(failing["check"]["failures"].as_u64() >= Some(1), "{failing}");
    let ms = |value: &Value| value.as_i64().expect("a time");
    assert!(
        ms(&failing["check"]["atMs"]) <= ms(&failing["sinceMs"]) + 5_000,
        "{failing}"
    );
    assert!(failing.get("lastBeatMs").is_none(), "{failing}");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn interactive_searches_are_case_insensitive() {
    let server = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED, HEALTH_CHECKS_OFF]).await;
    publish(&server, "public", "Gateway.yaml", "url:+jdbc:Oracle").await;
    let form = "serviceName=Shop&ip=Host-1&port=80&ephemeral=false";
    assert_eq!(server.post("/nacos/v1/ns/instance", form).await.status, 200);
    let count = async |target: &str| {
        let found = get_when_ready(&server, target).await;
        let rows = found.as_array().map(Vec::len);
        rows.map_or_else(|| found["totalCount"].clone(), |count| json!(count))
    };
    for (target, found) in [
        ("/nacos/v3/console/rnacos/configs?name=GATEWAY", 1),
        ("/nacos/v3/console/rnacos/configs?content=oracle", 1),
        ("/nacos/v3/console/rnacos/configs?content=mysql", 0),
        ("/nacos/v3/console/rnacos/services?name=sHOP", 1),
        ("/nacos/v3/console/rnacos/services?instance=host-1:80", 1),
        ("/nacos/v3/console/rnacos/machines?address=HOST", 1),
        ("/nacos/v3/console/rnacos/machines?address=host-1&exact=true", 1),
        (
            "/nacos/v3/admin/ns/service/list?serviceNameParam=shop&ignoreCase=true",
            1,
        ),
        // Without `ignoreCase`, the search is case-sensitive, as in Nacos.
        ("/nacos/v3/admin/ns/service/list?serviceNameParam=shop", 0),
        ("/nacos/v3/admin/cs/config/list?search=blur&dataId=gateway*", 0),
    ] {
        assert_eq!(count(target).await, found, "{target}");
    }
    let names = "/nacos/v3/admin/cs/config/names?dataId=*gateway*";
    assert_eq!(server.get(names).await.body, "");
    let found = server.get(&format!("{names}&ignoreCase=true")).await.body;
    assert!(found.contains("Gateway.yaml"), "{found}");
    let changes = get_when_ready(
        &server,
        "/nacos/v3/console/rnacos/audit?target=GATEWAY&action=Config",
    )
    .await;
    assert_eq!(changes["items"].as_array().map(Vec::len), Some(1), "{changes}");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn export_accepts_thousands_of_ids_and_list_counts_gray_versions() {
    let server = start_server().await;
    publish(&server, "public", "a", "1").await;
    let variant = "dataId=a&groupName=g&grayName=canary&grayRuleExp=env=canary&content=2";
    let response = server.post("/nacos/v3/console/cs/config/gray", variant).await;
    assert_eq!(response.status, 200, "{}", response.body);
    publish(&server, "public", "b", "1").await;
    let found = get_when_ready(&server, "/nacos/v3/console/rnacos/configs?order=name").await;
    let rows = found["pageItems"].as_array().expect("a page");
    let variants: Vec<_> = rows.iter().map(|row| row["variants"].clone()).collect();
    assert_eq!(variants, [1, 0]);
    let id = rows[0]["id"].as_str().expect("an id");
    // The ID list is as long as one for 10,000 configs.
    let ids = format!("ids={id}{}", ",999999999".repeat(10_000));
    let response = server.post("/nacos/v3/console/cs/config/export2", &ids).await;
    assert_eq!(response.status, 200);
    assert!(response.body.starts_with("PK"), "a zip file");
    // The export format cannot represent namespaces.
    publish(&server, "prod", "a", "1").await;
    let found = get_when_ready(&server, "/nacos/v3/console/rnacos/configs?name=a").await;
    let rows = found["pageItems"].as_array().expect("a page").iter();
    let ids: Vec<_> = rows.filter_map(|row| row["id"].as_str()).collect();
    let response = server
        .post(
            "/nacos/v3/console/cs/config/export2",
            &format!("ids={}", ids.join(",")),
        )
        .await;
    assert_eq!(response.status, 400, "{}", response.body);
    assert!(
        response.body.contains("in more than one namespace"),
        "{}",
        response.body
    );
    server.close().await;
}
