//! Copies outlast an outage of the sync, but not their providers. `tests/server/follow/outages.rs` has the outages that
//! need a cluster.

use std::time::{Duration, Instant};

use serde_json::json;

use super::{Migration, instance_request, served_metadata, served_ports, start_provider, wait_for_ports};
use crate::commands::auth_server::TestServer;
use support::process::Node;
use support::wait::{wait_until_blocking, watch_until_blocking};

/// Longer than an instance with the default timeouts stays healthy.
const OUTAGE: Duration = Duration::from_secs(22);
const TIMEOUT_KEY: &str = "preserved.heart.beat.timeout";

/// Starts a migration with the provider 1 in this cluster, and the provider 2 in the remote registry.
fn start_with_providers() -> Migration {
    let migration = Migration::start();
    start_provider(&migration.local, 1, "");
    start_provider(&migration.remote, 2, "");
    wait_for_ports(&migration.local, &[1, 2]);
    wait_for_ports(&migration.remote, &[1, 2]);
    migration
}

fn assert_both_providers_stay(servers: &[&TestServer]) {
    let began = Instant::now();
    watch_until_blocking("the end of the outage", || {
        for server in servers {
            assert_eq!(served_ports(server), [1, 2], "after {:?}", began.elapsed());
        }
        began.elapsed() > OUTAGE
    });
}

#[test]
fn providers_outlast_a_restart_of_the_node() {
    let Migration { local, remote } = start_with_providers();
    let port = local.node.http_address().port();
    local.node.stop();
    assert_both_providers_stay(&[&remote]);

    let local = TestServer {
        node: Node::start(local.directory.path(), "env", port).ready(),
        directory: local.directory,
        token: local.token,
    };
    assert_both_providers_stay(&[&local, &remote]);

    instance_request(&local, "DELETE", 1, "");
    wait_for_ports(&remote, &[2]);
}

#[test]
fn providers_outlast_a_changed_password() {
    let migration = start_with_providers();
    let change = "/v1/auth/users?username=nacos&newPassword=battery-staple-7";
    migration.remote.send_admin_request("PUT", change);
    migration.change_sync("follow pause");
    migration.change_sync("follow resume");
    wait_until_blocking("the login fails", || migration.status()["needsOperator"] == true);
    assert_both_providers_stay(&[&migration.local, &migration.remote]);

    migration.follow(&migration.remote.url(), "battery-staple-7");
    instance_request(&migration.local, "DELETE", 1, "");
    wait_for_ports(&migration.remote, &[2]);
}

#[test]
fn paused_sync_removes_only_the_copies_of_stopped_providers() {
    let migration = start_with_providers();
    let Migration { local, remote } = &migration;
    start_provider(local, 3, "");
    wait_for_ports(remote, &[1, 2, 3]);
    migration.change_sync("follow pause");

    // One provider moves back, and another one stops.
    instance_request(local, "DELETE", 1, "");
    start_provider(remote, 1, "");
    instance_request(local, "DELETE", 3, "");
    wait_for_ports(remote, &[1, 2]);

    start_provider(local, 3, "");
    wait_for_ports(remote, &[1, 2, 3]);
    assert_eq!(served_metadata(remote, 1)[TIMEOUT_KEY], "600000");
}

#[test]
fn timeouts_of_copies_stay_in_the_remote_registry() {
    let migration = start_with_providers();
    let Migration { local, remote } = &migration;
    let mut metadata = served_metadata(remote, 1);
    assert_eq!(metadata[TIMEOUT_KEY], "200000");
    assert_eq!(served_metadata(local, 2)[TIMEOUT_KEY], "600000");

    // The console of Nacos sends all metadata with an edit.
    metadata["zone"] = json!("b");
    let encoded = String::from_iter(form_urlencoded::byte_serialize(metadata.to_string().as_bytes()));
    instance_request(remote, "PUT", 1, &format!("&metadata={encoded}"));
    wait_until_blocking("the edit is copied", || served_metadata(local, 1)["zone"] == "b");
    let expected = json!({TIMEOUT_KEY: "600000", "preserved.ip.delete.timeout": "600000", "zone": "b"});
    assert_eq!(served_metadata(local, 1), expected);

    instance_request(remote, "DELETE", 2, "");
    wait_until_blocking("nothing differs", || local.run("follow finish").code == 0);
    wait_for_ports(remote, &[]);
}

#[test]
fn timeouts_are_omitted_beyond_the_metadata_limit_of_nacos() {
    let migration = start_with_providers();
    let Migration { local, remote } = &migration;
    let added = served_metadata(remote, 1);
    let added = added.as_object().expect("metadata").iter();
    let added_length: usize = added
        .map(|(key, value)| key.len() + value.as_str().expect("text").len())
        .sum();
    let longest = "x".repeat(1_024 - added_length - "k".len());

    start_provider(local, 3, &format!(",k%3D{longest}"));
    start_provider(local, 4, &format!(",k%3D{longest}x"));
    wait_for_ports(remote, &[1, 2, 3, 4]);
    assert_eq!(served_metadata(remote, 3)[TIMEOUT_KEY], "200000");
    assert!(served_metadata(remote, 4)[TIMEOUT_KEY].is_null());
}

#[test]
fn copy_without_timeouts_gets_them_again() {
    let migration = start_with_providers();
    let remote = &migration.remote;
    let marker = served_metadata(remote, 1)["rnacos.follow"].take();
    let metadata = format!("&metadata=rnacos.follow%3D{}", marker.as_str().expect("a marker"));
    instance_request(remote, "POST", 1, &metadata);
    wait_until_blocking("the timeouts are back", || {
        served_metadata(remote, 1)[TIMEOUT_KEY] == "200000"
    });
}
