//! One client cannot starve the others: overload, rate limits, connections, and the restart of a proxy.
//!
//! Most tests use a rate limit to delay requests, so they need no real load.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use proto::nacos::config::{ConfigPublishRequest, ConfigQueryRequest};
use proto::nacos::naming::{Instance, InstanceRequest};
use proto::nacos::remote::{HealthCheckRequest, ServerCheckRequest};
use proto::nacos::{self, Message};
use serde_json::Value;
use support::cluster::Node;
use support::grpc_client::{self, CallOutcome, Client, MessageReader, Stream};
use support::http::{HttpResponse, exchange};
use support::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use support::wait::{wait_until, watch_until, with_timeout};
use tokio::net::{TcpSocket, TcpStream};

const LIMITS_PATH: &str = "/nacos/v3/console/rnacos/limits";
const CONFIG_PATH: &str = "/nacos/v1/cs/configs?dataId=a&group=g";

/// Connects from the loopback address with this last octet.
async fn connect(last: u8, to: SocketAddr) -> TcpStream {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind(([127, 0, 0, last], 0).into()).expect("an address");
    socket.connect(to).await.expect("a connection")
}

/// Sends a request. `line` is a method and a target.
async fn send_request(socket: &mut TcpStream, line: &str) -> HttpResponse {
    let request = format!("{line} HTTP/1.1\r\nhost: localhost\r\ncontent-length: 0\r\n\r\n");
    exchange(socket, request.as_bytes()).await
}

async fn send_request_from_address(last: u8, server: &TestServer, line: &str) -> HttpResponse {
    send_request(&mut connect(last, server.address()).await, line).await
}

async fn delayed_request_count(server: &TestServer, reason: &str) -> u64 {
    server
        .metric(&format!("rnacos_requests_delayed_total{{reason=\"{reason}\"}}"))
        .await
}

/// The reason that `rnacos clients` reports for delaying an address.
async fn delay_reason(server: &TestServer, address: &str) -> Value {
    let busiest = server
        .get("/nacos/v3/console/rnacos/clients/busiest")
        .await
        .data();
    let mut clients = busiest["clients"].as_array().expect("a list").iter();
    clients
        .find(|client| client["address"] == address)
        .expect("the client")["delayedBy"]
        .clone()
}

async fn connect_sdk_client(last: u8, server: &TestServer) -> (Client, Stream) {
    let client = Client::from_stream(connect(last, server.grpc_address()).await).await;
    let (client, stream, _) = client.register_connection().await;
    (client, stream)
}

fn encode_request(message: &impl Message) -> Bytes {
    nacos::request_frame(message, &[], "10.1.2.3")
}

fn instance_request_frame(kind: &'static str, service: &str, port: i32) -> Bytes {
    encode_request(&InstanceRequest {
        service_name: service.into(),
        kind: kind.into(),
        instance: Instance {
            ip: "10.0.0.1".into(),
            port,
            ..Instance::default()
        },
        ..InstanceRequest::default()
    })
}

async fn listed_instance_count(server: &TestServer, service: &str) -> usize {
    let list = server
        .get(&format!("/nacos/v1/ns/instance/list?serviceName={service}"))
        .await;
    let list = list.json();
    list["hosts"].as_array().expect("a list").len()
}

/// Sends all requests before reading any response. Returns the type and the error code of each response.
async fn send_pipelined(client: &mut Client, frames: impl IntoIterator<Item = Bytes>) -> Vec<(String, i64)> {
    let mut responses = Vec::new();
    for frame in frames {
        let (response, mut body) = client
            .send_headers("/Request/request", &[])
            .await
            .expect("a stream");
        body.send_data(frame, true).expect("a request");
        responses.push(response);
    }
    let answers = responses.into_iter().map(async |response| {
        let mut reader = MessageReader::open(response, &[]).await.expect("a head");
        let payload = reader.outcome().await.expect("a body").expect_response();
        let code = grpc_client::json(&payload)["errorCode"].as_i64();
        (payload.type_name().to_owned(), code.expect("a code"))
    });
    with_timeout("the answers", join_all(answers)).await
}

/// Returns a server that limits 127.0.0.2 to four writes per second, a client at that address, and registration
/// requests that exhaust the client's burst allowance.
async fn server_with_write_limit() -> (TestServer, (Client, Stream), Vec<Bytes>) {
    let server = TestServer::start_open().await;
    server
        .post(LIMITS_PATH, "address=127.0.0.2&writes=4")
        .await
        .data();
    let client = connect_sdk_client(2, &server).await;
    (
        server,
        client,
        vec![instance_request_frame("registerInstance", "burst", 80); 40],
    )
}

#[tokio::test]
async fn delayed_publishes_keep_order_and_rejected_ones_are_not_applied() {
    let (server, (mut client, _stream), burst) = server_with_write_limit().await;
    let publishes = (0..50).map(|number: usize| {
        encode_request(&ConfigPublishRequest {
            data_id: "a".into(),
            group: "g".into(),
            content: number.to_string().into(),
            ..ConfigPublishRequest::default()
        })
    });
    let responses = send_pipelined(&mut client, burst.into_iter().chain(publishes))
        .await
        .split_off(40);
    assert!(
        responses.iter().all(|(kind, _)| kind == "ConfigPublishResponse"),
        "{responses:?}"
    );
    assert!(responses.iter().any(|(_, code)| *code == 503), "{responses:?}");
    // On a slow machine a publish may time out. It is then unknown whether it was applied.
    let last_made = responses.iter().rposition(|(_, code)| *code == 0);
    let stored: Option<usize> = server.get(CONFIG_PATH).await.body.parse().ok();
    assert!(stored >= last_made, "{stored:?} of {responses:?}");
    assert!(
        stored.is_none_or(|number| responses[number].1 != 503),
        "{stored:?} of {responses:?}"
    );
    assert_eq!(delay_reason(&server, "127.0.0.2").await, "limit 1");
    server.close().await;
}

#[tokio::test]
async fn delayed_registration_is_not_applied_after_deregistration() {
    let (server, (mut client, _stream), burst) = server_with_write_limit().await;
    let mut last = vec![instance_request_frame("registerInstance", "s", 80); 6];
    last.push(instance_request_frame("deregisterInstance", "s", 80));
    let responses = send_pipelined(&mut client, burst.into_iter().chain(last)).await;
    assert_eq!(responses.last(), Some(&("InstanceResponse".to_owned(), 0)));
    assert_eq!(listed_instance_count(&server, "s").await, 0);
    server.close().await;
}

#[tokio::test]
async fn exempt_requests_bypass_reject_all_limit() {
    let server = TestServer::start_open().await;
    let (mut client, _stream) = connect_sdk_client(2, &server).await;
    send_pipelined(&mut client, [instance_request_frame("registerInstance", "s", 80)]).await;
    let named = "serviceName=h&ip=10.0.0.1&port=80";
    assert_eq!(server.post("/nacos/v1/ns/instance", named).await.body, "ok");
    server
        .post(LIMITS_PATH, "address=127.0.0.2&requests=0")
        .await
        .data();

    let query = ConfigQueryRequest {
        data_id: "a".into(),
        group: "g".into(),
        ..ConfigQueryRequest::default()
    };
    let frames = [
        encode_request(&query),
        encode_request(&HealthCheckRequest::default()),
        instance_request_frame("deregisterInstance", "s", 80),
    ];
    let lines = [
        format!("GET {CONFIG_PATH}"),
        format!("PUT /nacos/v1/ns/instance/beat?{named}1"),
        format!("PUT /nacos/v1/ns/instance/beat?{named}"),
        "DELETE /nacos/v1/ns/instance?serviceName=other&ip=10.0.0.1&port=80".to_owned(),
        "GET /health".to_owned(),
        "GET /metrics".to_owned(),
        format!("GET {LIMITS_PATH}"),
    ];
    let over_http = join_all(
        lines
            .iter()
            .map(async |line| send_request_from_address(2, &server, line).await.status),
    );
    let (over_grpc, over_http) = tokio::join!(send_pipelined(&mut client, frames), over_http);
    let over_grpc: Vec<_> = over_grpc.iter().map(|(kind, code)| (&**kind, *code)).collect();
    assert_eq!(
        over_grpc,
        [
            ("ConfigQueryResponse", 503),
            ("HealthCheckResponse", 0),
            ("InstanceResponse", 0)
        ]
    );
    assert_eq!(over_http, [503, 503, 200, 200, 200, 200, 200]);
    assert_eq!(
        server
            .metric("rnacos_requests_shed_total{reason=\"limit\"}")
            .await,
        3
    );
    assert_eq!(send_request_from_address(3, &server, &lines[0]).await.status, 404);
    server.close().await;
}

#[tokio::test]
async fn administrator_cannot_be_locked_out_by_own_limit() {
    let server = TestServer::start_ready(&[("RNACOS_INIT_ADMIN_PASSWORD", "correct-horse-9")]).await;
    let log_in = async || {
        let response = server
            .post("/nacos/v1/auth/login", "username=nacos&password=correct-horse-9")
            .await;
        let response: Value = serde_json::from_str(&response.body).unwrap_or_default();
        response["accessToken"]
            .as_str()
            .map(|token| format!("accessToken={token}"))
            .ok_or(response.clone())
    };
    let token = wait_until("the administrator exists", log_in).await;
    let nothing = "address=127.0.0.0/8&requests=0&connections=0";
    server
        .post(LIMITS_PATH, &format!("{token}&{nothing}"))
        .await
        .data();
    assert_eq!(server.get(CONFIG_PATH).await.status, 503);
    let mut stranger = Client::connect(server.grpc_address()).await;
    assert_eq!(
        stranger
            .call(&ServerCheckRequest::default())
            .await
            .result_and_error_code()
            .1,
        503
    );

    let token = log_in().await.expect("a login");
    assert_eq!(server.get(&format!("{CONFIG_PATH}&{token}")).await.status, 404);
    send_request_from_address(1, &server, &format!("DELETE {LIMITS_PATH}?number=1&{token}"))
        .await
        .data();
    assert_eq!(server.get(CONFIG_PATH).await.status, 404);
    let audit = server
        .get(&format!("/nacos/v3/console/rnacos/audit?action=limit&{token}"))
        .await
        .data()
        .to_string();
    let target = "1 (address=127.0.0.0/8 requests=0 connections=0)";
    assert_eq!(audit.matches(target).count(), 2, "{audit}");
    assert!(
        audit.contains("limit.add") && audit.contains("limit.remove"),
        "{audit}"
    );
    server.close().await;
}

#[tokio::test]
async fn observed_limit_counts_requests_without_rejecting_them() {
    let server = TestServer::start_open().await;
    server
        .post(LIMITS_PATH, "address=127.0.0.2&requests=0&observe=true")
        .await
        .data();
    assert_eq!(
        send_request_from_address(2, &server, &format!("GET {CONFIG_PATH}"))
            .await
            .status,
        404
    );
    assert_eq!(delayed_request_count(&server, "observed").await, 1);
    assert_eq!(delay_reason(&server, "127.0.0.2").await, "limit 1 (observed)");
    server.close().await;
}

#[tokio::test]
async fn temporary_limit_expires_and_frees_its_number() {
    let server = TestServer::start_open().await;
    let permanent = "address=127.0.0.2&requests=5";
    assert_eq!(server.post(LIMITS_PATH, permanent).await.data()["number"], 1);
    let short = "address=127.0.0.3&connections=0&seconds=1";
    assert_eq!(server.post(LIMITS_PATH, short).await.data()["number"], 2);
    wait_until("the limit ends", async || {
        send_request_from_address(3, &server, &format!("GET {CONFIG_PATH}"))
            .await
            .status
            == 404
    })
    .await;
    assert_eq!(
        server.get(LIMITS_PATH).await.data().as_array().map(Vec::len),
        Some(1)
    );
    assert_eq!(server.post(LIMITS_PATH, short).await.data()["number"], 2);
    server.close().await;
}

/// The test repeatedly blocks the server's only thread, which simulates overload on any machine. Searches then take a
/// long time, so they count as expensive requests.
#[tokio::test]
async fn overloaded_server_throttles_flood_only_if_other_clients_are_active() {
    const SEARCH_REQUEST: &str = "GET /nacos/v1/cs/configs?search=blur&dataId=&group=&pageNo=1&pageSize=9";
    let server = TestServer::start_open().await;
    let blocking = tokio::spawn(async {
        loop {
            std::thread::sleep(Duration::from_millis(130));
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    });
    wait_until("there is pressure", async || {
        server.metric("rnacos_pressure").await == 1
    })
    .await;
    let flood =
        async || join_all((0..6).map(|_| send_request_from_address(2, &server, SEARCH_REQUEST))).await;
    for _ in 0..2 {
        assert!(flood().await.iter().all(|answer| answer.status == 200));
    }
    assert_eq!(
        delayed_request_count(&server, "pressure").await,
        0,
        "a lone client"
    );
    watch_until("the flood is delayed", async || {
        let quiet = format!("GET {CONFIG_PATH}");
        let (_, answer) = tokio::join!(flood(), send_request_from_address(3, &server, &quiet));
        assert_eq!(answer.status, 404);
        delayed_request_count(&server, "pressure").await > 0
    })
    .await;
    blocking.abort();
    assert_eq!(delay_reason(&server, "127.0.0.2").await, "pressure");
    assert_eq!(delay_reason(&server, "127.0.0.3").await, "");
    wait_until("the pressure ends", async || {
        server.metric("rnacos_pressure").await == 0
    })
    .await;
    server.close().await;
}

#[tokio::test]
async fn new_applications_connect_despite_connection_leak() {
    let server = TestServer::start_ready(&[
        ("RNACOS_GRPC_CONNECTIONS_MAX", "110"),
        ("RNACOS_HTTP_CONNECTIONS_MAX", "110"),
    ])
    .await;
    let mut leaked = Vec::new();
    for _ in 0..110 {
        leaked.push(connect_sdk_client(2, &server).await);
    }
    let mut beyond = Client::from_stream(connect(2, server.grpc_address()).await).await;
    let rejected = beyond.call(&ServerCheckRequest::default()).await;
    assert!(
        matches!(rejected, CallOutcome::Status(..) | CallOutcome::Broken(_)),
        "{rejected:?}"
    );
    connect_sdk_client(3, &server).await;

    let mut sockets = Vec::new();
    for _ in 0..115 {
        sockets.push(connect(2, server.address()).await);
    }
    assert!(server.metric("rnacos_http_connections_refused_total").await >= 5);
    drop((leaked, sockets));
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_with_one_proxied_client_learns_of_the_failure_from_its_peer() {
    let settings = [CONSOLE_AUTH_DISABLED, ("RNACOS_NAMING_KEEP_LOST", "127.0.0.2")];
    let busy = Node::with_empty_data_dir(1)
        .try_start_with(&settings)
        .await
        .unwrap();
    let quiet = Node::joining(2, &busy).try_start_with(&settings).await.unwrap();
    let mut clients = Vec::new();
    for (port, node) in (1..).zip([&busy, &busy, &quiet]) {
        let (mut client, stream) = connect_sdk_client(2, node).await;
        wait_until("the instance is listed", async || {
            send_pipelined(
                &mut client,
                [instance_request_frame("registerInstance", "s", port)],
            )
            .await;
            listed_instance_count(&busy, "s").await == clients.len() + 1
        })
        .await;
        clients.push((client, stream));
    }
    clients.iter().for_each(|(client, _)| client.driver.abort());
    wait_until("the instance is kept", async || {
        quiet.metric("rnacos_naming_kept_instances").await == 1
    })
    .await;
    quiet.stop().await;
    busy.stop().await;
}

#[tokio::test]
async fn instances_behind_failed_proxy_are_kept_until_clients_update_them() {
    let server =
        TestServer::start_ready(&[CONSOLE_AUTH_DISABLED, ("RNACOS_NAMING_KEEP_LOST", "127.0.0.2")]).await;
    let registered = async |last, port| {
        let (mut client, stream) = connect_sdk_client(last, &server).await;
        send_pipelined(
            &mut client,
            [instance_request_frame("registerInstance", "s", port)],
        )
        .await;
        (client, stream)
    };
    let kept = async || server.metric("rnacos_naming_kept_instances").await;
    let mut clients = join_all((1..=62).map(|port| registered(2, port))).await;
    let (direct, _stream) = registered(3, 100).await;

    // A single application that dies is removed from the instance list, even if it is behind the proxy.
    clients.pop().expect("a client").0.driver.abort();
    direct.driver.abort();
    wait_until("both have gone", async || {
        listed_instance_count(&server, "s").await == 61
    })
    .await;
    send_pipelined(
        &mut clients[60].0,
        [instance_request_frame("deregisterInstance", "s", 61)],
    )
    .await;

    clients.iter().for_each(|(client, _)| client.driver.abort());
    wait_until("the instances are kept", async || kept().await == 60).await;
    assert_eq!(listed_instance_count(&server, "s").await, 60);
    let shown = server
        .get("/nacos/v3/console/ns/instance/list?serviceName=s&pageNo=1&pageSize=1")
        .await;
    assert_eq!(shown.data()["pageItems"][0]["isKept"], true);

    let (mut returned, _stream) = registered(2, 1).await;
    let (mut leaving, _stream) = connect_sdk_client(2, &server).await;
    send_pipelined(
        &mut leaving,
        [instance_request_frame("deregisterInstance", "s", 2)],
    )
    .await;
    assert_eq!(
        (kept().await, listed_instance_count(&server, "s").await),
        (58, 59)
    );
    send_pipelined(
        &mut returned,
        [instance_request_frame("deregisterInstance", "s", 1)],
    )
    .await;
    assert_eq!(listed_instance_count(&server, "s").await, 58);

    let dropped =
        send_request_from_address(1, &server, "DELETE /nacos/v3/console/rnacos/services/kept").await;
    assert_eq!(
        (dropped.data(), listed_instance_count(&server, "s").await),
        (58.into(), 0)
    );
    server.close().await;
}

/// The only worker is blocked until the high-priority task has responded, so only the standby thread can have run it.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn high_priority_task_runs_while_workers_are_blocked() {
    let (begin, started) = tokio::sync::oneshot::channel();
    let (ask, asked) = tokio::sync::oneshot::channel();
    let (response, answered) = std::sync::mpsc::sync_channel(1);
    let work = tokio::spawn(engine::priority_tasks::run_with_priority(async move {
        begin.send(()).expect("the test waits");
        asked.await.expect("a query");
        response.send(()).expect("the test waits");
    }));
    started.await.expect("the work begins");
    let flood = tokio::spawn(async move {
        ask.send(()).expect("the work waits");
        answered.recv_timeout(support::wait::TEST_TIMEOUT)
    });
    assert_eq!(flood.await.expect("no panic"), Ok(()));
    with_timeout("the work ends", work).await.expect("no panic");
}
