//! Maintenance, the removal of abandoned instances, and list timestamps on a real node.

use serde_json::Value;
use tempfile::TempDir;

use super::run::{run, run_expecting_failure, start_node_in_temp_dir};
use super::wait_for_free_http_port;
use support::process::Node;
use support::wait::wait_until_blocking;

const ADDRESS: &str = "10.0.0.7";
/// Metadata with which an instance needs no heartbeats during a test.
const LONG_TIMEOUTS: &str =
    "metadata=preserved.heart.beat.timeout%3D900000,preserved.ip.delete.timeout%3D900000";

fn send(node: &Node, method: &str, service: &str, more: &str) {
    let target =
        format!("/nacos/v1/ns/instance?serviceName={service}&ip={ADDRESS}&port=80&{LONG_TIMEOUTS}&{more}");
    node.send_request(method, &target).assert_ok();
}

fn list(node: &Node, service: &str) -> Value {
    let target = format!("/nacos/v1/ns/instance/list?serviceName={service}");
    wait_until_blocking("a list", || node.send_request("GET", &target).status == 200);
    node.send_request("GET", &target).assert_ok().json()
}

fn is_listed(node: &Node, service: &str) -> bool {
    list(node, service)["hosts"][0].is_object()
}

#[test]
fn maintenance_leaves_each_instance_as_it_was() {
    let (dir, node) = start_node_in_temp_dir();
    send(&node, "POST", "plain", "");
    send(&node, "POST", "released", "enabled=false");
    send(&node, "PUT", "released", "enabled=true");
    send(&node, "POST", "standby", "enabled=false&ephemeral=false");
    send(&node, "POST", "redeployed", "");
    send(&node, "PUT", "redeployed", "weight=2");
    send(&node, "POST", "stored", "ephemeral=false");
    send(&node, "PUT", "stored", "ephemeral=false&weight=2");
    let services = ["plain", "released", "standby", "redeployed", "stored"];
    let listed = || services.map(|service| is_listed(&node, service));

    run(dir.path(), &["machine", "offline", ADDRESS, "--yes"]);
    assert_eq!(listed(), [false; 5]);
    send(&node, "POST", "stored", "ephemeral=false&enabled=false");
    send(&node, "POST", "redeployed", "enabled=false");
    run(dir.path(), &["machine", "online", ADDRESS]);
    assert_eq!(listed(), [true, true, false, false, false]);

    // A time limit does not shorten an open-ended maintenance, whichever API has started it.
    let open_ended = ["repaired", "disabled"];
    let target = format!("/nacos/v1/ns/instance?serviceName=repaired&ip={ADDRESS}&port=81&{LONG_TIMEOUTS}");
    node.send_request("POST", &target).assert_ok();
    run(
        dir.path(),
        &["machine", "offline", &format!("{ADDRESS}:81"), "--yes"],
    );
    send(&node, "POST", "disabled", "");
    send(&node, "PUT", "disabled", "enabled=false");
    let output = run(
        dir.path(),
        &["machine", "offline", ADDRESS, "--yes", "--for", "1m"],
    );
    assert!(output.contains("took 5 instances offline"), "{output}");
    for service in open_ended {
        let line = format!("public/DEFAULT_GROUP/{service} was already offline");
        assert!(output.contains(&line), "{output}");
    }
    wait_until_blocking("the end of the maintenance", || is_listed(&node, "plain"));
    wait_until_blocking("the earlier states", || {
        listed() == [true, true, false, false, false]
    });
    assert_eq!(open_ended.map(|service| is_listed(&node, service)), [false; 2]);
    node.stop();
}

#[test]
fn only_an_update_that_names_enabled_ends_maintenance() {
    let dir = TempDir::new().expect("a directory");
    let node = Node::start_with_settings(dir.path(), "").ready();
    send(&node, "POST", "shop", "");
    run(dir.path(), &["machine", "offline", ADDRESS, "--yes"]);
    send(&node, "PUT", "shop", "weight=5");
    assert!(!is_listed(&node, "shop"));
    send(&node, "PUT", "shop", "enabled=true");
    assert!(is_listed(&node, "shop"));

    // Without maintenance, any update enables the instance, as in Nacos.
    send(&node, "PUT", "shop", "enabled=false");
    send(&node, "PUT", "shop", "weight=5");
    assert!(is_listed(&node, "shop"));
    node.stop();
}

#[test]
fn ephemeral_instance_is_deregistered_only_if_no_application_keeps_it_healthy() {
    let (dir, node) = start_node_in_temp_dir();
    send(&node, "POST", "running", "");
    send(&node, "POST", "abandoned", "healthy=false");

    let refusal = run_expecting_failure(dir.path(), &["service", "deregister", "running", "10.0.0.7:80"]);
    assert!(refusal.contains("machine offline"), "{refusal}");
    assert!(is_listed(&node, "running"));
    run(dir.path(), &["service", "deregister", "abandoned", "10.0.0.7:80"]);
    assert!(!is_listed(&node, "abandoned"));
    node.stop();
}

#[test]
fn list_timestamp_follows_the_wall_clock_after_crashes() {
    let (dir, mut node) = start_node_in_temp_dir();
    send(&node, "POST", "shop", "ephemeral=false");
    for _ in 0..3 {
        node.kill();
        drop(node);
        node = Node::start(dir.path(), "env", wait_for_free_http_port(dir.path())).ready();
    }
    let timestamp = || list(&node, "shop")["lastRefTime"].as_i64().expect("a timestamp");
    let first = timestamp();
    assert!(first < engine::clock::wall_ms() + 2_000);
    wait_until_blocking("a newer timestamp for the unchanged list", || timestamp() > first);
    node.stop();
}
