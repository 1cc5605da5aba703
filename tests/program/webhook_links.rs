//! The links to the console in chat messages.

use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;

use tempfile::TempDir;

use support::process::{Node, operator_command, run_successfully};
use support::wait::wait_until_blocking;

/// The request that a chat receives for one publish.
fn chat_request(settings: &str) -> String {
    let dir = TempDir::new().expect("a directory");
    let settings = format!("RNACOS_WEBHOOK_NETWORKS=127.0.0.1/32\n{settings}");
    let node = Node::start_with_settings(dir.path(), &settings).ready();
    node.wait_for_feature_level();
    let receiver = TcpListener::bind("127.0.0.1:0").expect("a port");
    receiver.set_nonblocking(true).expect("a socket");
    let address = receiver.local_addr().expect("an address");
    let line = format!("webhook add http://{address}/ --form slack --kinds config");
    run_successfully(operator_command(dir.path()).args(line.split(' ')));
    node.send_request("POST", "/nacos/v1/cs/configs?dataId=app.yaml&group=g&content=1")
        .assert_ok();
    let (stream, _) = wait_until_blocking("a message", || receiver.accept().ok());
    let mut request = Vec::new();
    BufReader::new(stream)
        .read_until(b'}', &mut request)
        .expect("a request");
    String::from_utf8(request).expect("text")
}

#[test]
fn chat_message_links_to_the_public_url() {
    let request = chat_request("RNACOS_CONSOLE_URL=https://example.com/nacos/");
    assert!(
        request.contains("https://example.com/nacos/#/config/public/g/app.yaml/history"),
        "{request}"
    );
}

#[test]
fn chat_message_has_no_link_to_a_loopback_address() {
    let request = chat_request("");
    assert!(
        request.contains("app.yaml") && !request.contains("/#/"),
        "{request}"
    );
}
