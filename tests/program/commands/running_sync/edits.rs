//! The decisions of operators about instances whose providers are in the remote registry.

use super::{Migration, instance_request, served_metadata, served_ports, start_provider, wait_for_ports};
use support::wait::{wait_until_blocking, watch_until_blocking};

const PERSISTENT: &str = "&ephemeral=false";

/// Starts a migration with the persistent instances 1 to 3, which are registered remotely.
fn start_with_persistent_instances() -> Migration {
    let migration = Migration::start();
    for port in 1..=3 {
        instance_request(&migration.remote, "POST", port, PERSISTENT);
    }
    wait_for_ports(&migration.local, &[1, 2, 3]);
    migration
}

#[test]
fn confirming_all_deletions_keeps_a_healthy_instance() {
    let migration = start_with_persistent_instances();
    let Migration { local, remote } = &migration;
    migration.change_sync("follow pause");
    // The provider 1 moves back.
    instance_request(local, "DELETE", 1, PERSISTENT);
    instance_request(remote, "POST", 1, PERSISTENT);
    instance_request(local, "DELETE", 2, PERSISTENT);
    migration.change_sync("follow resume");
    let held_count = || migration.status()["instanceRemovals"]["unconfirmed"].take();
    wait_until_blocking("both deletions are held", || held_count() == 2);

    let health = "/v1/ns/health/instance?serviceName=pay&ip=127.0.0.1&port=2&healthy=false";
    remote.send_admin_request("PUT", health);
    local
        .run("follow resume --remove --yes")
        .assert_exit(0, "is deleted only by `rnacos follow resolve`");
    wait_until_blocking("the unhealthy instance is deleted", || {
        !remote.run_ok("service get pay").contains("127.0.0.1:2") && held_count() == 1
    });
    assert_eq!(served_ports(remote), [1, 3]);

    local.run_ok("follow resolve --all --keep ours --yes");
    wait_for_ports(remote, &[3]);
}

#[test]
fn label_survives_a_restart_in_the_remote_registry() {
    let migration = start_with_persistent_instances();
    let Migration { local, remote } = &migration;
    instance_request(local, "PUT", 1, &format!("{PERSISTENT}&metadata=canary%3Dyes"));
    wait_until_blocking("the label is copied", || {
        served_metadata(remote, 1)["canary"] == "yes"
    });
    // The sync writes the label with two requests. It copies a later change only after both.
    instance_request(local, "PUT", 2, &format!("{PERSISTENT}&enabled=false"));
    wait_for_ports(remote, &[1, 3]);

    instance_request(remote, "POST", 1, &format!("{PERSISTENT}&metadata=version%3D2"));
    wait_until_blocking("the new version is copied", || {
        served_metadata(local, 1)["version"] == "2"
    });
    for server in [local, remote] {
        assert_eq!(served_metadata(server, 1)["canary"], "yes");
    }

    instance_request(local, "PUT", 1, &format!("{PERSISTENT}&metadata=%7B%7D"));
    wait_until_blocking("the label is removed", || {
        served_metadata(remote, 1)["canary"].is_null()
    });
}

#[test]
fn maintenance_of_a_copy_is_rejected() {
    let migration = Migration::start();
    let Migration { local, remote } = &migration;
    start_provider(local, 1, "");
    start_provider(remote, 2, "");
    wait_for_ports(local, &[1, 2]);

    local
        .run("machine offline 127.0.0.1 --yes")
        .assert_exit(1, "127.0.0.1:2 of pay is registered in the remote registry");
    assert_eq!(served_ports(local), [1, 2]);

    local.run_ok("machine offline 127.0.0.1:1 --yes");
    wait_for_ports(remote, &[2]);
    instance_request(remote, "PUT", 2, "&enabled=false");
    wait_for_ports(local, &[]);
}

#[test]
fn maintenance_of_a_persistent_instance_survives_a_reboot_in_the_remote_registry() {
    let migration = start_with_persistent_instances();
    let Migration { local, remote } = &migration;
    local.run_ok("machine offline 127.0.0.1:1 --yes");
    wait_for_ports(remote, &[2, 3]);

    // Nacos forgets an override a minute after the deregistration.
    migration.change_sync("follow pause");
    instance_request(remote, "PUT", 1, &format!("{PERSISTENT}&enabled=true"));
    instance_request(remote, "DELETE", 1, PERSISTENT);
    migration.change_sync("follow resume");
    wait_until_blocking("the deregistration is copied", || {
        !local.run_ok("service get pay").contains("127.0.0.1:1")
    });

    instance_request(remote, "POST", 1, PERSISTENT);
    watch_until_blocking("the maintenance is copied again", || {
        assert_eq!(served_ports(local), [2, 3]);
        served_ports(remote) == [2, 3]
    });

    local.run_ok("machine online 127.0.0.1:1");
    wait_for_ports(remote, &[1, 2, 3]);
}
