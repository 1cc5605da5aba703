//! The registry over HTTP and UDP with real sockets, as used by SDKs of Nacos 1.x.

use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use flate2::read::GzDecoder;
use serde_json::{Value, json};
use tokio::net::UdpSocket;

use support::test_server::{HEALTH_CHECKS_OFF, TestServer};
use support::wait::wait_until;

const INSTANCE_PATH: &str = "/nacos/v1/ns/instance";

async fn listed_hosts(server: &TestServer, query: &str) -> Vec<Value> {
    let response = server.get(&format!("{INSTANCE_PATH}/list?{query}")).await;
    assert_eq!(response.status, 200, "{response:?}");
    let list = response.json();
    list["hosts"].as_array().expect("hosts").clone()
}

fn instance_ports(hosts: &[Value]) -> Vec<u64> {
    hosts.iter().filter_map(|host| host["port"].as_u64()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn instance_registers_heartbeats_and_deregisters() {
    let server = TestServer::start_ready(&[]).await;
    let place = "serviceName=s&ip=10.0.0.1&port=80";
    let light = format!("{INSTANCE_PATH}/beat?{place}");
    let unknown = json!({"clientBeatInterval": 5000, "code": 20404, "lightBeatEnabled": true});
    let beat = server.put(&light).await;
    assert_eq!(beat.json(), unknown);
    let metadata = "metadata=%7B%22v%22%3A%221%22%7D&weight=2.5&clusterName=c1";
    let registered = server.post(INSTANCE_PATH, &format!("{place}&{metadata}")).await;
    assert_eq!((registered.status, registered.body.as_str()), (200, "ok"));
    let all = listed_hosts(&server, "serviceName=DEFAULT_GROUP@@s").await;
    assert_eq!(all.len(), 1);
    assert_eq!(all[0]["instanceId"], "10.0.0.1#80#c1#DEFAULT_GROUP@@s");
    assert_eq!(
        (&all[0]["weight"], &all[0]["metadata"]["v"]),
        (&json!(2.5), &json!("1"))
    );
    let beat = server.put(&format!("{light}&clusterName=c1")).await;
    assert!(beat.body.contains("10200"), "{beat:?}");
    assert!(
        listed_hosts(&server, "serviceName=s&clusters=c2")
            .await
            .is_empty()
    );
    assert_eq!(
        listed_hosts(&server, "serviceName=s&clusters=c2,c1").await.len(),
        1
    );
    assert!(
        listed_hosts(&server, "serviceName=s&namespaceId=other")
            .await
            .is_empty()
    );
    let detail = server.get(&format!("{INSTANCE_PATH}?{place}&cluster=c1")).await;
    assert_eq!(detail.status, 200);
    assert!(
        detail.body.contains(r#""service":"DEFAULT_GROUP@@s""#),
        "{detail:?}"
    );
    let gone = server
        .delete(&format!("{INSTANCE_PATH}?{place}&clusterName=c1"))
        .await;
    assert_eq!(gone.body, "ok");
    assert!(listed_hosts(&server, "serviceName=s").await.is_empty());
    let detail = server.get(&format!("{INSTANCE_PATH}?{place}")).await;
    assert_eq!(detail.status, 404);
    server.close().await;
}

/// A heartbeat finds its instance by address, even if it specifies a different cluster than the registration.
#[tokio::test(flavor = "multi_thread")]
async fn heartbeats_may_omit_cluster() {
    let server = TestServer::start_ready(&[]).await;
    let place = "serviceName=s&ip=10.0.0.1&port=80";
    let beat = async |query: &str| {
        let response = server.put(&format!("{INSTANCE_PATH}/beat?{query}")).await;
        let response = response.json();
        response["code"].as_u64().expect("a code")
    };
    let full = "serviceName=s&beat=%7B%22ip%22%3A%2210.0.0.1%22%2C%22port%22%3A80%7D";
    let registered = server
        .post(INSTANCE_PATH, &format!("{place}&clusterName=c1"))
        .await;
    assert_eq!(registered.body, "ok");
    assert_eq!(beat(place).await, 10_200);
    assert_eq!(beat(&format!("{place}&clusterName=c2")).await, 10_200);
    assert_eq!(beat(full).await, 10_200);
    let all = listed_hosts(&server, "serviceName=s").await;
    assert_eq!((all.len(), &all[0]["clusterName"]), (1, &json!("c1")));
    let gone = server.delete(&format!("{INSTANCE_PATH}?{place}")).await;
    assert_eq!(gone.body, "ok");
    // Simulate a heartbeat that was already in flight.
    assert_eq!(beat(full).await, 10_200);
    assert_eq!(beat(place).await, 20_404);
    assert!(listed_hosts(&server, "serviceName=s").await.is_empty());
    server.close().await;
}

/// A server that does not check the health of instances accepts what an external monitor reports.
#[tokio::test(flavor = "multi_thread")]
async fn operators_set_health_of_unchecked_instances() {
    let server = TestServer::start_ready(&[HEALTH_CHECKS_OFF]).await;
    let place = "serviceName=s&ip=10.0.0.1&port=80";
    let form = format!("{place}&ephemeral=false&clusterName=c1");
    assert_eq!(server.post(INSTANCE_PATH, &form).await.body, "ok");
    for healthy in [false, true] {
        let reported = format!("/nacos/v1/ns/health/instance?{place}&healthy={healthy}");
        assert_eq!(server.put(&reported).await.body, "ok");
        assert_eq!(
            listed_hosts(&server, "serviceName=s").await[0]["healthy"],
            json!(healthy)
        );
    }
    server.close().await;
}

/// A service must exist while all its instances restart, since consoles and scripts query it. It can be deleted when
/// it has no instances.
#[tokio::test(flavor = "multi_thread")]
async fn service_outlives_last_instance_and_can_be_deleted() {
    const SERVICE_PATH: &str = "/nacos/v1/ns/service";
    let server = TestServer::start_ready(&[]).await;
    let place = "serviceName=s&ip=10.0.0.1&port=80";
    assert_eq!(server.post(INSTANCE_PATH, place).await.body, "ok");
    server.delete(&format!("{INSTANCE_PATH}?{place}")).await;
    let list = format!("{SERVICE_PATH}/list?pageNo=1&pageSize=10");
    assert_eq!(server.get(&list).await.body, r#"{"count":1,"doms":["s"]}"#);
    assert_eq!(
        server.get(&format!("{SERVICE_PATH}?serviceName=s")).await.status,
        200
    );
    let delete = format!("{SERVICE_PATH}?serviceName=s");
    assert_eq!(server.delete(&delete).await.body, "ok");
    assert_eq!(server.get(&list).await.body, r#"{"count":0,"doms":[]}"#);
    assert_eq!(server.delete(&delete).await.status, 400);
    let other_kind = format!("{place}&ephemeral=false");
    assert_eq!(server.post(INSTANCE_PATH, &other_kind).await.body, "ok");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn metadata_length_limit_is_configurable() {
    for (settings, longest) in [
        (&[][..], 32_768),
        (&[("RNACOS_NAMING_METADATA_MAX", "5000")], 5_000),
    ] {
        let server = TestServer::start_ready(settings).await;
        for (letters, status) in [(longest - 1, 200), (longest, 400)] {
            let form = format!("serviceName=s&ip=a&port=1&metadata=k%3D{}", "v".repeat(letters));
            assert_eq!(
                server.post(INSTANCE_PATH, &form).await.status,
                status,
                "{letters}"
            );
        }
        server.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn heartbeat_registers_unknown_instance() {
    let server = TestServer::start_ready(&[]).await;
    for port in [80, 81] {
        let beat = format!("%7B%22ip%22%3A%22a%22%2C%22port%22%3A{port}%2C%22cluster%22%3A%22c%22%7D");
        let target = format!("{INSTANCE_PATH}/beat?serviceName=g@@s&beat={beat}");
        let response = server.put(&target).await;
        assert!(response.body.contains("10200"), "{response:?}");
    }
    assert_eq!(
        instance_ports(&listed_hosts(&server, "serviceName=s&groupName=g").await),
        [80, 81]
    );
    let statuses = server
        .get(&format!("{INSTANCE_PATH}/statuses?key=public%23%23g@@s"))
        .await;
    assert_eq!(statuses.body, r#"{"ips":["a:80_true","a:81_true"]}"#);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn disabled_instances_are_hidden_from_clients() {
    let server = TestServer::start_ready(&[]).await;
    for form in [
        "port=1&enabled=false",
        "port=2&enable=false",
        "port=3&healthy=false",
        "port=4",
    ] {
        let form = format!("serviceName=s&ip=a&{form}");
        assert_eq!(server.post(INSTANCE_PATH, &form).await.body, "ok");
    }
    assert_eq!(
        instance_ports(&listed_hosts(&server, "serviceName=s").await),
        [3, 4]
    );
    assert_eq!(
        instance_ports(&listed_hosts(&server, "serviceName=s&healthyOnly=true").await),
        [4]
    );
    server.close().await;
}

/// An address has only one instance in a service. The service determines whether it is ephemeral or persistent.
#[tokio::test(flavor = "multi_thread")]
async fn deregistration_may_omit_cluster_and_ephemeral_flag() {
    let server = TestServer::start_ready(&[]).await;
    let clusters = async |service: &str| {
        let hosts = listed_hosts(&server, &format!("serviceName={service}")).await;
        let names = hosts.iter().map(|host| host["clusterName"].as_str());
        names
            .map(|name| name.expect("a name").to_owned())
            .collect::<Vec<_>>()
    };
    for (service, kind) in [("e", ""), ("p", "&ephemeral=false")] {
        let place = format!("serviceName={service}&ip=10.0.0.1&port=80");
        for cluster in ["c1", "DEFAULT", "c2"] {
            let form = format!("{place}&clusterName={cluster}{kind}");
            assert_eq!(server.post(INSTANCE_PATH, &form).await.body, "ok");
            assert_eq!(clusters(service).await, [cluster]);
        }
        let delete = async |query: &str| {
            let target = format!("{INSTANCE_PATH}?{place}{query}");
            let gone = server.delete(&target).await;
            assert_eq!((gone.status, gone.body.as_str()), (200, "ok"));
            clusters(service).await
        };
        let other = if kind.is_empty() { "false" } else { "true" };
        assert_eq!(
            delete(&format!("&ephemeral={other}")).await,
            ["c2"],
            "another kind is named"
        );
        assert!(delete("&clusterName=c1").await.is_empty(), "the address counts");
        let form = format!("{place}&clusterName=c2{kind}");
        assert_eq!(server.post(INSTANCE_PATH, &form).await.body, "ok");
        assert!(delete("&clusterName=").await.is_empty());
        assert_eq!(
            server.post(INSTANCE_PATH, &format!("{place}{kind}")).await.body,
            "ok"
        );
        let v2 = format!("/nacos/v2/ns/instance?{place}&ephemeral=");
        assert!(server.delete(&v2).await.body.contains("\"code\":0"));
        assert!(clusters(service).await.is_empty());
    }
    server.close().await;
}

pub(crate) const JAVA_SDK_USER_AGENT: &str = "Nacos-Java-Client:v1.4.2";

/// The next datagram, decoded like in the SDK, and its sender.
pub(crate) async fn receive_datagram(socket: &UdpSocket) -> (Value, Value, std::net::SocketAddr) {
    let mut buffer = vec![0; 65_536];
    let received = tokio::time::timeout(Duration::from_secs(60), socket.recv_from(&mut buffer));
    let (length, from) = received.await.expect("a datagram").expect("a socket");
    let bytes = &buffer[..length];
    let mut text = String::new();
    if bytes.starts_with(&[0x1f, 0x8b]) {
        GzDecoder::new(bytes).read_to_string(&mut text).expect("gzip");
    } else {
        text = String::from_utf8(bytes.to_vec()).expect("text");
    }
    let outer: Value = serde_json::from_str(&text).expect("JSON");
    assert_eq!(outer["type"], "dom");
    let inner = serde_json::from_str(outer["data"].as_str().expect("a text")).expect("JSON");
    (outer, inner, from)
}

/// A Java SDK 1.4 lists a service and provides its UDP port. It is then notified of additional instances, uncompressed
/// at first, and compressed when the list is longer. Acknowledged notifications are counted. Clients that are not
/// eligible for UDP push, for example because they report another IP address, get none.
#[tokio::test(flavor = "multi_thread")]
async fn v1_sdks_are_notified_over_udp() {
    let server = TestServer::start_ready(&[]).await;
    let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a socket");
    let port = socket.local_addr().expect("an address").port();
    let list = |rest: &str| format!("{INSTANCE_PATH}/list?serviceName=s&udpPort={port}&app=shop{rest}");
    let subscribers = "/nacos/v1/ns/service/subscribers?serviceName=s";
    for (target, agent) in [
        (list("&clientIP=10.1.1.1"), JAVA_SDK_USER_AGENT),
        (list(""), "curl/8"),
        (
            list("&clientIP=127.0.0.1").replace("udpPort", "x"),
            JAVA_SDK_USER_AGENT,
        ),
    ] {
        assert_eq!(server.get(&target).header("user-agent", agent).await.status, 200);
        let reported = server.get(subscribers).await.body;
        assert_eq!(reported, r#"{"count":0,"subscribers":[]}"#, "{target}");
    }
    let listed = server
        .get(&list("&clientIP=127.0.0.1"))
        .header("user-agent", JAVA_SDK_USER_AGENT)
        .await;
    let first = listed.json();
    assert_eq!(first["hosts"], json!([]));
    let reported = server.get(subscribers).await.json();
    assert_eq!(reported["count"], 1);
    assert_eq!(reported["subscribers"][0]["addrStr"], format!("127.0.0.1:{port}"));
    assert_eq!(reported["subscribers"][0]["agent"], "Nacos-Java-Client:v1.4.2");
    assert_eq!(reported["subscribers"][0]["app"], "shop");

    assert_eq!(
        server.post(INSTANCE_PATH, "serviceName=s&ip=a&port=1").await.body,
        "ok"
    );
    let (outer, inner, from) = receive_datagram(&socket).await;
    assert_eq!(inner["name"], "DEFAULT_GROUP@@s");
    assert_eq!(instance_ports(inner["hosts"].as_array().expect("hosts")), [1]);
    assert!(inner["lastRefTime"].as_u64() > first["lastRefTime"].as_u64());
    let ack = json!({"type": "push-ack", "lastRefTime": outer["lastRefTime"].to_string(), "data": ""});
    socket
        .send_to(ack.to_string().as_bytes(), from)
        .await
        .expect("sent");
    let state = "/nacos/v1/ns/operator/push/state?detail=true";
    wait_until("the push counts as a success", async || {
        server.get(state).await.body.contains(r#""succeed":1"#)
    })
    .await;
    for other in 2..8 {
        let form = format!("serviceName=s&ip=a&port={other}");
        assert_eq!(server.post(INSTANCE_PATH, &form).await.body, "ok");
    }
    let mut last = inner["lastRefTime"].as_u64();
    loop {
        // The subscription is renewed like in the SDK, so the test also works on slow machines.
        server
            .get(&list("&clientIP=127.0.0.1"))
            .header("user-agent", JAVA_SDK_USER_AGENT)
            .await;
        let (_, inner, _) = receive_datagram(&socket).await;
        assert!(
            inner["lastRefTime"].as_u64() >= last,
            "what is pushed never grows older"
        );
        last = inner["lastRefTime"].as_u64();
        if inner["hosts"].as_array().expect("hosts").len() == 7 {
            break;
        }
    }
    server.close().await;
}

/// Naming switches (`/operator/switches`) take effect and can be reset.
#[tokio::test(flavor = "multi_thread")]
async fn switches_take_effect() {
    let server = TestServer::start_ready(&[HEALTH_CHECKS_OFF]).await;
    let switches = "/nacos/v1/ns/operator/switches";
    let set = |entry: &str, value: &str| format!("{switches}?entry={entry}&value={value}");
    let turn = async |entry: &str, value: &str| {
        let response = server.put(&set(entry, value)).await;
        assert_eq!(response.body, "ok", "{entry} {value}");
    };
    let read = async || {
        server
            .get(&format!("{INSTANCE_PATH}/list?serviceName=s"))
            .await
            .status
    };
    let write = async || {
        server
            .post(INSTANCE_PATH, "serviceName=s&ip=a&port=1")
            .await
            .status
    };
    for (status, reads, writes) in [
        ("DOWN", 503, 503),
        ("READ_ONLY", 200, 503),
        ("WRITE_ONLY", 503, 200),
        ("NULL", 200, 200),
    ] {
        turn("overriddenServerStatus", status).await;
        assert_eq!((read().await, write().await), (reads, writes), "{status}");
    }
    turn("limitedUrlMap", "/nacos/v1/ns/instance/list:504").await;
    assert_eq!((read().await, write().await), (504, 200));
    turn("limitedUrlMap", "").await;
    turn("clientBeatInterval", "7000").await;
    turn("lightBeatEnabled", "false").await;
    let beat = server
        .put(&format!("{INSTANCE_PATH}/beat?serviceName=s&ip=a&port=1"))
        .await;
    assert_eq!(
        beat.body,
        r#"{"clientBeatInterval":7000,"code":10200,"lightBeatEnabled":false}"#
    );
    turn("defaultInstanceEphemeral", "false").await;
    let response = server.post(INSTANCE_PATH, "serviceName=p&ip=a&port=1").await;
    assert_eq!(response.body, "ok");
    assert_eq!(
        listed_hosts(&server, "serviceName=p").await[0]["ephemeral"],
        false
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn single_node_lists_same_instances_after_restart() {
    let dir = Arc::new(tempfile::tempdir().expect("a directory"));
    let server = TestServer::start_in_directory(Arc::clone(&dir), &[]).await;
    for ip in ["10.0.0.1", "10.0.0.2"] {
        let registered = server
            .post(INSTANCE_PATH, &format!("serviceName=s&ip={ip}&port=80"))
            .await;
        assert_eq!(registered.status, 200);
    }
    let file = dir.path().join("instances");
    wait_until("the instances are stored", async || {
        std::fs::read(&file).is_ok_and(|bytes| bytes.windows(8).any(|found| found == b"10.0.0.2"))
    })
    .await;
    server.close().await;
    let server = TestServer::start_in_directory(dir, &[]).await;
    let list = format!("{INSTANCE_PATH}/list?serviceName=s");
    wait_until("the service is listed", async || {
        server.get(&list).await.status != 503
    })
    .await;
    assert_eq!(
        instance_ports(&listed_hosts(&server, "serviceName=s").await),
        [80, 80]
    );
    let unknown = server
        .get(&format!("{INSTANCE_PATH}/list?serviceName=unknown"))
        .await;
    assert_eq!(unknown.status, 503, "an empty list is not told as truth yet");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn publishers_and_subscribers_are_listed_by_client() {
    let server = TestServer::start_ready(&[]).await;
    let clients = "/nacos/v2/ns/client";
    for form in [
        "serviceName=s&ip=10.0.0.1&port=80",
        "serviceName=t&ip=10.0.0.1&port=80&clusterName=c",
        "serviceName=p&ip=10.0.0.2&port=81&ephemeral=false",
    ] {
        assert_eq!(server.post(INSTANCE_PATH, form).await.body, "ok", "{form}");
    }
    let data = async |target: String| {
        let response = server.get(&format!("{clients}{target}")).await;
        response.data()
    };
    let ids = data("/list".to_owned()).await;
    assert_eq!(ids, json!(["10.0.0.1:80#true", "10.0.0.2:81#false"]));
    let published = data("/publish/list?clientId=10.0.0.1:80%23true".to_owned()).await;
    let of = |name: &str, cluster: &str| {
        json!({"namespace": "public", "group": "DEFAULT_GROUP", "serviceName": name,
            "registeredInstance": {"ip": "10.0.0.1", "port": 80, "cluster": cluster}})
    };
    assert_eq!(published, json!([of("s", "DEFAULT"), of("t", "c")]));
    let one = data("?clientId=10.0.0.2:81%23false".to_owned()).await;
    assert_eq!(
        (&one["clientType"], &one["ephemeral"], &one["clientPort"]),
        (&json!("ipPort"), &json!(false), &json!("81"))
    );
    let listened = data("/subscribe/list?clientId=10.0.0.2:81%23false".to_owned()).await;
    assert_eq!(listened, json!([]));
    let publishers = data("/service/publisher/list?serviceName=t&ip=10.0.0.1&port=80".to_owned()).await;
    let publisher = json!({"ip": "10.0.0.1", "port": 80, "cluster": "c", "clientId": "10.0.0.1:80#true"});
    assert_eq!(publishers, json!([publisher]));
    server.close().await;
}

/// If an instance requests a generated ID, it gets a number that is stable across responses and re-registrations.
/// Otherwise the ID contains its address.
#[tokio::test(flavor = "multi_thread")]
async fn instance_ids_use_requested_generator() {
    let server = TestServer::start_ready(&[]).await;
    let snowflake = "&metadata=preserved.instance.id.generator=snowflake";
    let id = async |form: String| {
        assert_eq!(server.post(INSTANCE_PATH, &form).await.body, "ok");
        let listed = listed_hosts(&server, "serviceName=s").await[0]["instanceId"].clone();
        let place = "serviceName=s&ip=10.0.0.1&port=80";
        let detail = server.get(&format!("{INSTANCE_PATH}?{place}")).await.json();
        assert_eq!(detail["instanceId"], listed);
        listed.as_str().expect("a text").to_owned()
    };
    let place = "serviceName=s&ip=10.0.0.1&port=80";
    let plain = id(place.to_owned()).await;
    assert_eq!(plain, "10.0.0.1#80#DEFAULT#DEFAULT_GROUP@@s");
    let first = id(format!("{place}{snowflake}")).await;
    let (number, rest) = first.split_once('#').expect("a number");
    assert!(number.parse::<i64>().is_ok_and(|number| number > 0), "{first}");
    assert_eq!(rest, "DEFAULT#DEFAULT_GROUP@@s");
    assert_eq!(id(format!("{place}{snowflake},v=2")).await, first);
    server.close().await;
}

/// The kind of the service (ephemeral or persistent) counts, even if a request specifies the other kind.
#[tokio::test(flavor = "multi_thread")]
async fn update_with_the_wrong_kind_applies_to_the_existing_instance() {
    let server = TestServer::start_ready(&[HEALTH_CHECKS_OFF]).await;
    for form in [
        "serviceName=e&ip=a&port=1",
        "serviceName=p&ip=a&port=1&ephemeral=false",
    ] {
        assert_eq!(server.post(INSTANCE_PATH, form).await.body, "ok", "{form}");
    }
    for (target, status) in [
        ("?serviceName=e&ip=a&port=1&weight=5&ephemeral=false", 200),
        ("?serviceName=p&ip=a&port=1&weight=5&ephemeral=true", 200),
        ("/beat?serviceName=e&ip=a&port=1&ephemeral=false", 200),
        ("/beat?serviceName=never&ip=a&port=1&ephemeral=false", 400),
        ("/beat?serviceName=p&ip=a&port=1&ephemeral=false", 200),
        ("?serviceName=e&ip=a&port=1&weight=6&ephemeral=true", 200),
    ] {
        let response = server.put(&format!("{INSTANCE_PATH}{target}")).await;
        assert_eq!(response.status, status, "{target}: {response:?}");
        assert!(
            !response.body.contains("20404"),
            "a client would register: {response:?}"
        );
    }
    assert_eq!(listed_hosts(&server, "serviceName=e").await[0]["weight"], 6.0);
    assert_eq!(listed_hosts(&server, "serviceName=p").await[0]["weight"], 5.0);
    let empty = server.post(INSTANCE_PATH, "serviceName=g@@&ip=a&port=1").await;
    assert_eq!(empty.status, 400, "{empty:?}");
    // Numbers may be given as strings.
    let chosen = r#"[{"ip":"a","port":"1"}]"#;
    let batch = format!("{INSTANCE_PATH}/metadata/batch?serviceName=e&metadata=k=v&instances={chosen}");
    let response = server.put(&batch.replace('"', "%22")).await;
    assert_eq!(response.body, r#"{"updated":["a:1:unknown:DEFAULT:ephemeral"]}"#);
    server.close().await;
}
