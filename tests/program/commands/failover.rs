//! Commands with several URLs skip the nodes that fail, and never repeat a write whose outcome is unknown.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;
use std::process::Output;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, TryRecvError, sync_channel};

use serde_json::Value;
use tempfile::TempDir;

use super::auth_server::{PASSWORD, TestServer};
use crate::pauses::start_cluster;
use support::ports::next_free_port;
use support::process::{Node, combined_output, rnacos_command, run_and_capture_output, write_file};
use support::wait::wait_until_blocking;

const REFUSAL: &str = "HTTP/1.1 503 Service Unavailable\r\nRetry-After: 1\r\nContent-Length: 0\r\n\r\n";
const PROXY_RESET: &str = "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 5\r\n\r\nreset";
const TIMEOUT: &str = "HTTP/1.1 504 Gateway Timeout\r\nContent-Length: 0\r\n\r\n";
const TRUNCATED: &str = "HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n{";
const EMPTY_LIST: &str = "HTTP/1.1 200 OK\r\nContent-Length: 20\r\n\r\n{\"code\":0,\"data\":[]}";

/// A node that answers every read with an empty list, and closes the connection after its response to anything else.
struct FailingNode {
    url: String,
    writes: Arc<AtomicUsize>,
}

impl FailingNode {
    fn start(response_to_writes: &'static str) -> FailingNode {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let writes = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&writes);
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let mut socket = BufReader::new(socket);
                while let Some(is_read) = read_request(&mut socket) {
                    counter.fetch_add(usize::from(!is_read), Ordering::SeqCst);
                    let response = if is_read { EMPTY_LIST } else { response_to_writes };
                    if socket.get_mut().write_all(response.as_bytes()).is_err() || !is_read {
                        break;
                    }
                }
            }
        });
        FailingNode { url, writes }
    }
}

/// Reads a request, and returns whether it is a GET.
fn read_request(socket: &mut BufReader<TcpStream>) -> Option<bool> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        socket.read_line(&mut head).ok().filter(|bytes| *bytes > 0)?;
    }
    let length = head
        .lines()
        .find_map(|line| line.strip_prefix("content-length: "));
    let length = length.map_or(0, |length| length.parse().expect("a number"));
    socket.read_exact(&mut vec![0; length]).ok()?;
    Some(head.starts_with("GET "))
}

fn url_list(nodes: &[&Node]) -> String {
    let urls = nodes.iter().map(|node| format!("http://{}", node.http_address()));
    Vec::from_iter(urls).join(",")
}

fn run_at(dir: &Path, urls: &str, arguments: &str) -> Output {
    let mut command = rnacos_command(dir);
    run_and_capture_output(command.env("RNACOS_URL", urls).args(arguments.split(' ')))
}

#[test]
fn list_of_urls_works_as_flag_variable_and_profile() {
    let server = TestServer::start();
    let closed = format!("127.0.0.1:{}", next_free_port());
    let urls = format!("http://{closed},{}", server.url());
    let login = format!("RNACOS_USER=nacos RNACOS_PASSWORD={PASSWORD}");
    let profile = format!(
        "RNACOS_URL=http://{closed}, {},\n{}",
        server.url(),
        login.replace(' ', "\n")
    );
    server.write(".config/rnacos/p.env", &profile);

    for line in [
        format!("{login} config put a one --url {urls}"),
        format!("{login} RNACOS_URL={urls} config get a"),
        format!("{login} user ls --url {urls}"),
        format!("health --url {urls}"),
        "backup all.backup --profile p".to_owned(),
    ] {
        let outcome = server.run_without_settings(&line);
        outcome.assert_exit(0, &format!("skipped node {closed}"));
    }

    let other = format!("127.0.0.1:{}", next_free_port());
    let outcome = server.run_without_settings(&format!("config put a one --url {closed},{other}"));
    assert!(outcome.stderr.contains(&closed) && outcome.stderr.contains(&other));
    outcome.assert_exit(1, "no server answers");
    server
        .run_without_settings(&format!("config get a --url {urls},ftp://c"))
        .assert_exit(1, "ftp://c is not a URL");
}

#[test]
fn write_is_repeated_only_if_nothing_was_written() {
    let server = TestServer::start();
    let add = |id: &str, urls: &str| {
        let token = &server.token;
        server.run_without_settings(&format!("namespace add {id} --token {token} --url {urls}"))
    };

    for response in ["", TRUNCATED, TIMEOUT, PROXY_RESET] {
        let node = FailingNode::start(response);
        add("unknown", &format!("{},{}", node.url, server.url())).assert_exit(1, "the outcome is unknown");
        add("unknown", &node.url).assert_exit(1, "the outcome is unknown");
        assert_eq!(node.writes.load(Ordering::SeqCst), 2, "{response}");
    }
    let node = FailingNode::start(REFUSAL);
    add("repeated", &format!("{},{}", node.url, server.url())).assert_exit(0, "");

    assert_eq!(node.writes.load(Ordering::SeqCst), 1);
    let namespaces = server.run_ok("namespace ls");
    assert!(namespaces.contains("repeated") && !namespaces.contains("unknown"));
}

#[test]
fn login_is_repeated_after_its_response_was_lost() {
    let server = TestServer::start();
    let node = FailingNode::start("");
    let urls = format!("{},{}", node.url, server.url());
    let outcome = server.run_without_settings(&format!(
        "config put a one --user nacos --password {PASSWORD} --url {urls}"
    ));
    outcome.assert_exit(0, "skipped node");
    assert_eq!(server.run_ok("config get a"), "value: 1");
}

#[test]
fn hung_node_is_skipped() {
    let dir = TempDir::new().expect("a directory");
    let nodes = start_cluster(&dir);
    write_file(dir.path(), "one", "value: 1");

    let urls = url_list(&nodes.each_ref());
    let output = nodes[0].suspend_during(|| run_at(dir.path(), &urls, "config put a one"));
    let text = combined_output(&output);
    assert!(output.status.success(), "{text}");
    assert!(text.contains("no response within"), "{text}");
}

/// Pushes new content until the sender of `running` is dropped. Returns the messages of the successful pushes.
fn push_repeatedly(dir: &Path, urls: &str, round: usize, running: &Receiver<()>) -> Vec<String> {
    let mut published = Vec::new();
    let mut unknown_count = 0;
    for number in 0.. {
        let message = format!("push-{round}-{number}");
        write_file(dir, "tree/g/a", &message);
        let output = run_at(dir, urls, &format!("config push tree --yes -m {message}"));
        let text = combined_output(&output);
        if output.status.success() {
            published.push(message);
        } else {
            assert!(
                text.contains("outcome is unknown") && !text.contains("nothing was changed"),
                "{text}"
            );
            unknown_count += 1;
        }
        if running.try_recv() == Err(TryRecvError::Disconnected) {
            break;
        }
    }
    assert!(
        unknown_count <= 1,
        "one restart has interrupted {unknown_count} pushes"
    );
    published
}

/// Pushes without a pause while each node in turn is stopped or killed, and started again. The node that restarts is the
/// first of the list.
#[test]
fn push_survives_restarts_or_reports_unknown_outcome() {
    let dir = TempDir::new().expect("a directory");
    let dir_path = dir.path();
    let mut nodes = Vec::from(start_cluster(&dir));
    let mut published = Vec::new();

    for place in 0..3 {
        let urls = url_list(&Vec::from_iter(&nodes));
        let node = nodes.remove(0);
        let port = node.http_address().port();
        // A node ends with the thread that has started it, so the pushes get the other thread.
        std::thread::scope(|scope| {
            let (restarting, running) = sync_channel(0);
            let pushes = scope.spawn(move || push_repeatedly(dir_path, &urls, place, &running));
            if place == 1 {
                node.kill();
                drop(node);
            } else {
                node.stop();
            }
            nodes.push(Node::start(&dir_path.join(format!("node-{place}")), "env", port).ready());
            drop(restarting);
            published.extend(pushes.join().expect("the pushes succeed"));
        });
    }

    let urls = url_list(&Vec::from_iter(&nodes));
    let history: Vec<Value> = wait_until_blocking("the history", || {
        serde_json::from_slice(&run_at(dir.path(), &urls, "config history a -g g --json").stdout)
    });
    let messages = Vec::from_iter(history.iter().filter_map(|version| version["message"].as_str()));
    for message in published.iter().rev().take(20) {
        let count = messages.iter().filter(|stored| *stored == message).count();
        assert_eq!(count, 1, "{message} in {messages:?}");
    }
}
