//! The data directories and backups of released commits open without data loss.
//!
//! For each commit, `tests/fixtures/released` has the data directory of a stopped node, those of three killed nodes,
//! and the responses that these servers gave. The tests start the current binary in the same way as operators started
//! that version.
//!
//! Tests start in alphabetical order. These mostly wait for restarted registries, so they should start first.

mod unequal_logs;

use std::fs;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use crate::released::{RELEASE_COMMITS, unpack_for_upgrade};
use crate::upgrades::{assert_data_intact, server_command, start};
use support::process::{Node, run_and_capture_output, wait_for_port};

/// The env files and HTTP ports of an archived cluster. Its data contains the ports, so only one can run at a time.
pub(crate) fn lock_cluster_ports() -> MutexGuard<'static, [(&'static str, u16); 3]> {
    static NODES: Mutex<[(&str, u16); 3]> =
        Mutex::new([("env1", 18_710), ("env2", 18_711), ("env3", 18_712)]);
    NODES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Starts nodes with their original env files, replays the recorded requests, compares the responses, and stops the
/// nodes.
fn assert_data_dirs_open_intact(dir: &Path, nodes: &[(&str, u16)]) {
    for (_, http) in nodes {
        wait_for_port(*http);
        wait_for_port(*http + 1_000);
    }
    let started: Vec<Node> = nodes
        .iter()
        .map(|(env_file, http)| Node::start(dir, env_file, *http))
        .collect();
    for node in &started {
        node.wait_until_ready();
        assert_data_intact(node, dir);
    }
    for node in started {
        node.stop();
    }
}

#[test]
fn stopped_node_of_each_release_opens_intact() {
    for release in RELEASE_COMMITS {
        assert_data_dirs_open_intact(
            &unpack_for_upgrade(release).path().join("one"),
            &[("env1", 18_700)],
        );
    }
}

#[test]
fn killed_cluster_of_each_release_opens_intact() {
    let nodes = lock_cluster_ports();
    for release in RELEASE_COMMITS {
        assert_data_dirs_open_intact(&unpack_for_upgrade(release).path().join("three"), &*nodes);
    }
}

#[test]
fn older_cluster_serves_nothing_until_a_majority_has_started() {
    let nodes = lock_cluster_ports();
    let unpacked = unpack_for_upgrade("930e5df9");
    let dir = unpacked.path().join("three");
    let [first, second, _] = *nodes;
    let start = |(env_file, http): (&str, u16)| {
        wait_for_port(http);
        wait_for_port(http + 1_000);
        Node::start(&dir, env_file, http)
    };
    let alone = start(first);
    // By now, a node with current data would serve it without a leader.
    alone.wait_for_log(0, "serves nothing until a majority");
    assert_eq!(
        alone
            .send_request("GET", "/nacos/v2/console/health/readiness")
            .status,
        500
    );
    for (method, target) in [
        ("GET", "/nacos/v1/cs/configs?dataId=changed.yaml&group=G"),
        ("POST", "/nacos/v1/ns/instance?serviceName=s&ip=192.0.2.1&port=80"),
        (
            "POST",
            "/nacos/v1/auth/login?username=nacos&password=Str0ng-and-long-1",
        ),
    ] {
        assert_eq!(alone.send_request(method, target).status, 503, "{target}");
    }
    let _second = start(second);
    alone.admin_token("Str0ng-and-long-1");
}

/// Uses its own ports, so that it can run in parallel with the tests that need the recorded ports.
#[test]
fn backup_of_feature_level_3_restores_intact() {
    assert_backup_restores_intact("c6013ff", "level-3.backup");
}

#[test]
fn backup_of_feature_level_4_restores_intact() {
    assert_backup_restores_intact("f9e5643", "level-4.backup");
}

#[test]
fn backup_of_feature_level_5_restores_intact() {
    assert_backup_restores_intact("1cf278ec", "level-5.backup");
}

#[test]
fn backup_of_feature_level_6_restores_intact() {
    assert_backup_restores_intact("0c5b23ee", "level-6.backup");
}

#[test]
fn backup_of_feature_level_7_restores_intact() {
    assert_backup_restores_intact("930e5df9", "level-7.backup");
}

#[test]
fn backup_of_feature_level_8_restores_intact() {
    assert_backup_restores_intact("e60017cee", "level-8.backup");
}

#[test]
fn backup_of_feature_level_9_restores_intact() {
    assert_backup_restores_intact("786dedd4a", "level-9.backup");
}

fn assert_backup_restores_intact(release: &str, backup: &str) {
    let unpacked = unpack_for_upgrade(release);
    let dir = unpacked.path().join("one");
    fs::remove_dir_all(dir.join("db1")).expect("the folder of the node");
    let (mut restore, _) = server_command(&dir, &[]);
    let restored = run_and_capture_output(restore.args(["restore", backup]));
    assert!(restored.status.success(), "{restored:?}");
    // A restored cluster takes no action by itself: its webhooks are disabled, and its proposals are no longer
    // scheduled.
    let file = dir.join("answers.json");
    let mut stored: Value = serde_json::from_slice(&fs::read(&file).expect("answers")).expect("JSON");
    for webhook in stored["level 3 webhooks"][1].as_array_mut().expect("webhooks") {
        webhook["isOn"] = false.into();
    }
    for list in ["level 3 proposals", "level 4 ended proposals"] {
        let proposals = stored
            .get_mut(list)
            .and_then(|response| response[1].as_array_mut());
        for scheduled in proposals
            .into_iter()
            .flatten()
            .filter(|it| it["schedule"].is_object())
        {
            scheduled["schedule"].take();
            scheduled["error"] = "the cluster was restored from a backup: set the time again".into();
        }
    }
    fs::write(&file, stored.to_string()).expect("a file");
    let node = start(&dir, &[]);
    assert_data_intact(&node, &dir);
    node.stop();
}
