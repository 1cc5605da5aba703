//! Writes that arrive while a process is suspended.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use serde_json::Value;
use support::process::{Node, rnacos_command, run_and_capture_output};
use support::wait::{TEST_TIMEOUT, wait_until_blocking};
use tempfile::TempDir;

use crate::bootstrap::write_node_settings;

const CONFIG: &str = "/nacos/v1/cs/configs?dataId=a&group=g";

/// Longer than SDKs wait for a node.
const PAUSE: Duration = Duration::from_secs(9);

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

#[test]
fn resumed_member_does_not_revert_a_newer_write() {
    let dir = TempDir::new().expect("a directory");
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

    let response = publish_during_pause(&nodes[2], || publish(&nodes[0], "newer"));
    assert!(response.contains(" 503 "), "{response}");
    assert_eq!(nodes[0].send_request("GET", CONFIG).body, "newer");
    publish(&nodes[2], "later");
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
