//! Writes that arrive while a process is suspended, or whose client has given up.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use harness::frames::encode_reset;
use serde_json::{Value, json};
use support::http::{self, HttpResponse, build_zip};
use support::process::{Node, rnacos_command, run_and_capture_output};
use support::wait::{TEST_TIMEOUT, wait_until_blocking};
use tempfile::TempDir;

use crate::bootstrap::write_node_settings;
use crate::raw_grpc::RawClient;

const CONFIG: &str = "/nacos/v1/cs/configs?dataId=a&group=g";

/// Slightly longer than a write may wait through.
const PAUSE: Duration = Duration::from_millis(2_200);

/// Longer than the silence after which a request may be a delayed one.
const SILENCE: Duration = Duration::from_millis(600);

fn publish(node: &Node, content: &str) {
    wait_until_blocking("a publish", || {
        node.send_request("POST", &format!("{CONFIG}&content={content}"))
            .status
            == 200
    });
}

/// Sends a publish to a suspended node, and runs `meanwhile`. Returns the response that follows the pause.
fn publish_during_pause(node: &Node, meanwhile: impl FnOnce()) -> String {
    let mut socket = node.suspend_during(|| {
        let mut socket = TcpStream::connect(node.http_address()).expect("the kernel accepts it");
        let request = format!("POST {CONFIG}&content=waited HTTP/1.0\r\nContent-Length: 0\r\n\r\n");
        socket.write_all(request.as_bytes()).expect("it is sent");
        meanwhile();
        // The length of the pause is under test.
        std::thread::sleep(PAUSE);
        socket
    });
    socket.set_read_timeout(Some(TEST_TIMEOUT)).expect("a timeout");
    let mut response = String::new();
    socket.read_to_string(&mut response).expect("a response");
    response
}

/// Sends a request and half-closes the connection before the node can read either. Waits until the node closes it.
fn send_and_close(node: &Node, method: &str, target: &str, form: &str) {
    let request = format!(
        "{method} {target} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-www-form-urlencoded\r\n\
         Content-Length: {}\r\n\r\n{form}",
        form.len()
    );
    let mut socket = node.suspend_during(|| {
        let mut socket = TcpStream::connect(node.http_address()).expect("the kernel accepts it");
        socket.write_all(request.as_bytes()).expect("it is sent");
        socket.shutdown(Shutdown::Write).expect("it is closed");
        socket
    });
    socket.set_read_timeout(Some(TEST_TIMEOUT)).expect("a timeout");
    socket.read_to_end(&mut Vec::new()).expect("the node closes it");
}

fn grpc_port(dir: &TempDir, number: usize) -> u16 {
    let settings = std::fs::read_to_string(dir.path().join(format!("node-{number}/env"))).expect("settings");
    let port = settings
        .lines()
        .find_map(|line| line.strip_prefix("RNACOS_GRPC_PORT="));
    port.and_then(|port| port.parse().ok()).expect("a port")
}

pub(crate) fn start_cluster(dir: &TempDir) -> [Node; 3] {
    let http = write_node_settings(dir.path(), "");
    let start = |number: usize| Node::start(&dir.path().join(format!("node-{number}")), "env", http[number]);
    let nodes = [start(0), start(1), start(2)].map(Node::ready);
    wait_until_blocking("three voters", || {
        let metrics = nodes[0].send_request("GET", "/metrics");
        metrics.body.contains("rnacos_raft_members{kind=\"voter\"} 3")
    });
    // The metric already counts the third voter during joint consensus, when the first two must both respond.
    wait_until_blocking("the end of the membership change", || {
        let mut command = rnacos_command(&dir.path().join("node-0"));
        let status = run_and_capture_output(command.args(["-e", "env", "cluster", "status", "--json"]));
        serde_json::from_slice::<Value>(&status.stdout).is_ok_and(|status| status["changing"] == false)
    });
    nodes
}

#[test]
fn resumed_member_does_not_revert_a_newer_write() {
    let dir = TempDir::new().expect("a directory");
    let nodes = start_cluster(&dir);
    let response = publish_during_pause(&nodes[2], || publish(&nodes[0], "newer"));
    assert!(response.contains(" 503 "), "{response}");
    assert_eq!(nodes[0].send_request("GET", CONFIG).body, "newer");
    publish(&nodes[2], "later");
    nodes.into_iter().for_each(Node::stop);
}

#[test]
fn member_executes_only_ephemeral_changes_of_clients_that_have_given_up() {
    let dir = TempDir::new().expect("a directory");
    let nodes = start_cluster(&dir);
    let node = &nodes[2];
    publish(node, "first");
    let config = |data_id: &str| json!({"dataId": data_id, "group": "g", "content": "old"});

    send_and_close(
        node,
        "POST",
        "/nacos/v1/cs/configs",
        "dataId=closed&group=g&content=old",
    );
    send_and_close(
        node,
        "POST",
        "/nacos/v1/ns/instance?serviceName=kept&ip=10.0.0.2&port=80&ephemeral=false",
        "",
    );

    let mut client = RawClient::register(grpc_port(&dir, 2));
    let (stream, mut frames) = client.encode_call("ConfigPublishRequest", &config("cancelled"), true);
    frames.extend(encode_reset(stream));
    client.send(&frames);
    wait_until_blocking("a publish", || {
        client.call("ConfigPublishRequest", &config("awaited"))
    });

    // The network delivers the cancellation a round trip after the request.
    std::thread::sleep(SILENCE);
    let stream = client.start_call("ConfigPublishRequest", &config("delayed"));
    client.read_until_ping();
    client.send(&encode_reset(stream));
    drop(client);

    publish(node, "last");
    for data_id in ["closed", "cancelled", "delayed"] {
        let found = node.send_request("GET", &format!("/nacos/v1/cs/configs?dataId={data_id}&group=g"));
        assert_eq!(found.status, 404, "{data_id}");
    }
    let has_instance = |service: &str| {
        let list = node.send_request(
            "GET",
            &format!("/nacos/v1/ns/instance/list?serviceName={service}"),
        );
        (list.status == 200).then(|| list.body.contains("10.0.0."))
    };
    wait_until_blocking("no persistent instance", || has_instance("kept") == Some(false));

    let instance = "/nacos/v1/ns/instance?serviceName=s&ip=10.0.0.1&port=80";
    send_and_close(node, "POST", instance, "");
    wait_until_blocking("the registration", || has_instance("s") == Some(true));
    send_and_close(node, "DELETE", instance, "");
    wait_until_blocking("the deregistration", || has_instance("s") == Some(false));
    nodes.into_iter().for_each(Node::stop);
}

#[test]
fn resumed_single_node_executes_the_write() {
    let dir = TempDir::new().expect("a directory");
    let node = Node::start_fresh(dir.path());
    publish(&node, "first");
    let response = publish_during_pause(&node, || {});
    assert!(response.contains(" 200 "), "{response}");
    node.stop();
}

const IMPORTED_CONFIGS: u64 = 2_000;

fn count_configs(node: &Node) -> u64 {
    let page = node.send_request(
        "GET",
        "/nacos/v1/cs/configs?search=blur&dataId=&group=&pageNo=1&pageSize=1",
    );
    page.json()["totalCount"].as_u64().expect("a count")
}

/// Imports a zip file through `node`, and runs `disturb` once the first configs are written.
fn import_zip_with(node: &Node, disturb: impl FnOnce()) -> HttpResponse {
    let files = (0..IMPORTED_CONFIGS).map(|number| (format!("g/{number}"), &b"x"[..]));
    let zip = build_zip(&Vec::from_iter(files));
    let request = http::request(
        node.http_address(),
        "POST",
        "/nacos/v1/cs/configs?import=true&namespace=",
    );
    std::thread::scope(|scope| {
        let import = scope.spawn(|| request.file(&zip).send_blocking());
        wait_until_blocking("the import has begun", || count_configs(node) > 0);
        disturb();
        import.join().expect("a response")
    })
}

#[test]
fn import_continues_after_a_pause() {
    let dir = TempDir::new().expect("a directory");
    let nodes = start_cluster(&dir);
    // The length of the pause is under test.
    let pause = || nodes[2].suspend_during(|| std::thread::sleep(PAUSE));
    let response = import_zip_with(&nodes[2], pause);
    assert_eq!(response.data()["succCount"], IMPORTED_CONFIGS, "{response:?}");
    nodes.into_iter().for_each(Node::stop);
}

#[test]
fn import_that_loses_the_quorum_reports_no_success() {
    let dir = TempDir::new().expect("a directory");
    let nodes = start_cluster(&dir);
    let response = import_zip_with(&nodes[2], || nodes[..2].iter().for_each(Node::kill));
    assert_eq!(response.status, 503, "{response:?}");
    assert_eq!(response.header("x-rnacos-reason"), Some("import-interrupted"));
    assert!(response.body.contains("SKIP or OVERWRITE"), "{response:?}");
}
