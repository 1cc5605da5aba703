//! A node that has lost a part of its data directory, or all of it: what it keeps, and what `rnacos recover` reports.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Output;

use support::process::{Node, operator_command, run_and_capture_output};
use support::wait::wait_until_blocking;

const CONFIG_PATH: &str = "/nacos/v1/cs/configs?dataId=a&group=DEFAULT_GROUP";

/// Creates a stopped node with one config. Returns its HTTP port.
fn create_stopped_node_with_config(directory: &Path) -> u16 {
    let node = Node::start_fresh(directory);
    assert_eq!(
        node.send_request("POST", &format!("{CONFIG_PATH}&content=precious"))
            .body,
        "true"
    );
    let port = node.http_address().port();
    node.stop();
    port
}

fn start(directory: &Path, port: u16) -> Node {
    Node::start(directory, "env", port).ready()
}

fn run(directory: &Path, arguments: &[&str]) -> Output {
    run_and_capture_output(operator_command(directory).args(arguments))
}

fn list_backups(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory.join("backups")).into_iter().flatten();
    let paths = entries.map(|entry| entry.expect("an entry").path());
    paths
        .filter(|path| path.extension().is_some_and(|extension| extension == "backup"))
        .collect()
}

#[test]
fn node_without_log_and_membership_keeps_state() {
    let directory = tempfile::tempdir().unwrap();
    let (directory, port) = (
        directory.path(),
        create_stopped_node_with_config(directory.path()),
    );
    fs::remove_dir_all(directory.join("db/wal")).unwrap();
    fs::remove_file(directory.join("db/members")).unwrap();
    let accepted = run(directory, &["recover", "accept-loss", "--yes"]);
    assert!(accepted.status.success(), "{accepted:?}");
    assert_eq!(
        start(directory, port).send_request("GET", CONFIG_PATH).body,
        "precious"
    );
}

#[test]
fn recover_fails_if_node_would_be_empty() {
    for (repair, reason) in [("accept-loss", "EMPTY"), ("force-single", "nothing was changed")] {
        let directory = tempfile::tempdir().unwrap();
        create_stopped_node_with_config(directory.path());
        for name in ["db/wal", "db/state", "db/snapshots"] {
            fs::remove_dir_all(directory.path().join(name)).unwrap();
        }
        let repaired = run(directory.path(), &["recover", repair, "--yes"]);
        assert_eq!(repaired.status.code(), Some(1), "{repaired:?}");
        assert!(
            String::from_utf8_lossy(&repaired.stderr).contains(reason),
            "{repaired:?}"
        );
    }
}

#[test]
fn new_cluster_keeps_backups_of_lost_cluster() {
    let directory = tempfile::tempdir().unwrap();
    let (directory, port) = (
        directory.path(),
        create_stopped_node_with_config(directory.path()),
    );
    let mut settings = OpenOptions::new()
        .append(true)
        .open(directory.join("env"))
        .unwrap();
    writeln!(settings, "RNACOS_BACKUP_DIR=backups\nRNACOS_BACKUP_KEEP=1").unwrap();
    let back_up = || {
        let node = start(directory, port);
        wait_until_blocking("a backup is complete", || {
            let metrics = node.send_request("GET", "/metrics").body;
            let time = metrics
                .lines()
                .find_map(|line| line.strip_prefix("rnacos_backup_last_success_timestamp_seconds "));
            time.is_some_and(|time| time != "0")
        });
        node.stop();
    };
    back_up();
    let good = list_backups(directory).pop().unwrap();
    fs::remove_dir_all(directory.join("db")).unwrap();
    // The backup volume is missing at the first start, so the node bootstraps a new cluster.
    fs::rename(directory.join("backups"), directory.join("unmounted")).unwrap();
    back_up();
    fs::remove_dir_all(directory.join("backups")).unwrap();
    fs::rename(directory.join("unmounted"), directory.join("backups")).unwrap();
    back_up();
    assert_eq!(list_backups(directory).len(), 2);
    let printed = run(directory, &["backup", "cat", good.to_str().unwrap(), "a"]);
    assert_eq!(String::from_utf8_lossy(&printed.stdout).trim(), "precious");
}
