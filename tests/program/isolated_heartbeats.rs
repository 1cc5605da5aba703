//! Heartbeats that a node cannot replicate.

use std::time::{Duration, Instant};

use support::process::Node;
use support::wait::wait_until_blocking;
use tempfile::TempDir;

use crate::pauses::start_cluster;

const INSTANCE: &str = "serviceName=shop&ip=10.0.0.1&port=80";
/// Longer than a node takes to find that it is isolated.
const DETECTION: Duration = Duration::from_secs(10);

fn register(node: &Node) {
    let target = format!("/nacos/v1/ns/instance?{INSTANCE}");
    wait_until_blocking("a registration", || {
        node.send_request("POST", &target).status == 200
    });
}

/// Sends a heartbeat in each version of the API.
fn heartbeat_statuses(node: &Node) -> [u16; 3] {
    let requests = [
        ("PUT", format!("/nacos/v1/ns/instance/beat?{INSTANCE}")),
        ("PUT", format!("/nacos/v2/ns/instance/beat?{INSTANCE}")),
        (
            "POST",
            format!("/nacos/v3/client/ns/instance?{INSTANCE}&heartBeat=true"),
        ),
    ];
    requests.map(|(method, target)| node.send_request(method, &target).status)
}

#[test]
fn heartbeats_fail_only_while_a_majority_may_run_elsewhere() {
    let dir = TempDir::new().expect("a directory");
    let [first, second, third] = start_cluster(&dir);
    register(&first);

    second.suspend_during(|| {
        third.suspend_during(|| {
            wait_until_blocking("failing heartbeats", || heartbeat_statuses(&first) == [503; 3]);
            let list = first.send_request(
                "GET",
                "/nacos/v1/ns/instance/list?serviceName=shop&healthyOnly=true",
            );
            assert!(list.body.contains("10.0.0.1"), "{}", list.body);
        });
    });
    wait_until_blocking("successful heartbeats", || heartbeat_statuses(&first) == [200; 3]);
    [first, second, third].into_iter().for_each(Node::stop);
}

#[test]
fn heartbeats_succeed_while_the_other_processes_have_ended() {
    let dir = TempDir::new().expect("a directory");
    let [first, second, third] = start_cluster(&dir);
    register(&first);

    second.kill();
    third.kill();
    let killed = Instant::now();
    while killed.elapsed() < DETECTION {
        assert_eq!(
            heartbeat_statuses(&first),
            [200; 3],
            "after {:?}",
            killed.elapsed()
        );
        std::thread::sleep(Duration::from_millis(250));
    }
    first.stop();
}
