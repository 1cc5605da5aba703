//! What protects applications and backups when a node loses its data, or cannot confirm that it is current.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::bootstrap::write_node_settings;
use engine::backup::{Manifest, PartialBackup};
use support::process::{
    Node, combined_output, operator_command, run_and_capture_output, run_successfully, write_file,
};
use support::wait::wait_until_blocking;

const CONFIG: &str = "/nacos/v1/cs/configs?dataId=a&group=DEFAULT_GROUP";
const SCHEDULED: &str = "RNACOS_BACKUP_DIR=backups\n";

fn run(dir: &Path, line: &str) -> String {
    run_successfully(operator_command(dir).args(line.split_whitespace()))
}

fn fail(dir: &Path, line: &str) -> String {
    let output = run_and_capture_output(operator_command(dir).args(line.split_whitespace()));
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    combined_output(&output)
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).expect("a directory");
    let mut paths = Vec::from_iter(entries.map(|entry| entry.expect("an entry").path()));
    paths.sort();
    paths
}

fn start_with_config(dir: &Path) -> Node {
    let node = Node::start_with_settings(dir, "").ready();
    assert_eq!(
        node.send_request("POST", &format!("{CONFIG}&content=kept")).body,
        "true"
    );
    node
}

fn lose_disk(node: Node, dir: &Path) {
    node.stop();
    fs::remove_dir_all(dir.join("db")).expect("a data directory");
}

fn back_up_and_lose_disk(dir: &Path) {
    let node = Node::start_with_settings(dir, SCHEDULED);
    node.wait_for_log(0, "created backup");
    lose_disk(node, dir);
}

#[test]
fn node_does_not_bootstrap_beside_its_backups() {
    let temporary = TempDir::new().expect("a directory");
    let dir = temporary.path();
    start_with_config(dir).stop();
    back_up_and_lose_disk(dir);
    write_file(dir, "initial/public/DEFAULT_GROUP/a", "initial");
    assert!(fail(dir, "--init-data initial").contains("has backups"));
    let refusal = fail(dir, "");
    let command = refusal
        .split('`')
        .find_map(|part| part.strip_prefix("rnacos restore "));
    run(dir, &format!("restore {}", command.expect("a command")));
    let node = Node::start_with_settings(dir, "").ready();
    assert_eq!(node.send_request("GET", CONFIG).body, "kept");
    lose_disk(node, dir);

    let backup = files(&dir.join("backups")).remove(0);
    fs::create_dir(dir.join("backups/old")).expect("a subdirectory");
    fs::rename(
        &backup,
        dir.join("backups/old").join(backup.file_name().expect("a name")),
    )
    .expect("a backup");
    back_up_and_lose_disk(dir);
    // The backup of the new cluster has no config.
    Node::start_with_settings(dir, SCHEDULED).ready().stop();
}

#[test]
fn manual_backup_keeps_the_file_of_another_cluster() {
    let temporary = TempDir::new().expect("a directory");
    let dir = temporary.path();
    fs::create_dir(dir.join("nightly")).expect("a directory");
    let node = start_with_config(dir);
    run(dir, "backup nightly/file --require-current");
    lose_disk(node, dir);
    let _empty = Node::start_with_settings(dir, "").ready();
    run(dir, "backup nightly/file");
    run(dir, "backup nightly/file");
    let kept = files(&dir.join("nightly"));
    assert_eq!(kept.len(), 2);
    assert_eq!(run(dir, &format!("backup cat {} a", kept[1].display())), "kept");
}

#[test]
fn backup_of_a_later_feature_level_is_verified_by_its_checksums() {
    let temporary = TempDir::new().expect("a directory");
    let dir = temporary.path();
    let _node = start_with_config(dir);
    run(dir, "backup file");
    let original = fs::read(dir.join("file")).expect("a backup");
    let mut manifest = Manifest::read(&dir.join("file")).expect("a manifest");
    let rows = &original[20 + serde_json::to_vec(&manifest).expect("JSON").len()..];
    manifest.feature_level = 1_000;
    let json = serde_json::to_vec(&manifest).expect("JSON");
    let length = u32::try_from(json.len()).expect("a short manifest");
    let head = [&original[..12], &length.to_le_bytes(), &json].concat();
    let later = [&head[..], &crc32fast::hash(&head).to_le_bytes(), rows].concat();
    let verify = |bytes: &[u8]| {
        let mut download = PartialBackup::create(dir.join("download")).expect("a file");
        download.write_all(bytes).expect("space");
        download.verify()
    };
    assert_eq!(verify(&later).expect("an intact file").counts, None);
    verify(&later[..later.len() - 9]).expect_err("a truncated file");
}

#[test]
fn node_without_a_quorum_creates_only_manual_backups() {
    let temporary = TempDir::new().expect("a directory");
    let http = write_node_settings(temporary.path(), "");
    let place = |number: usize| temporary.path().join(format!("node-{number}"));
    let nodes = [0, 1, 2].map(|number| Node::start(&place(number), "env", http[number]));
    drop(nodes.map(Node::ready));
    let dir = place(2);
    let mut command = operator_command(&dir);
    command.args(["--backup-dir", "backups"]);
    let alone = Node::start_with_command(command, http[2], &dir.join("log"));
    alone.wait_for_log(0, "serving locally committed data");
    assert!(fail(&dir, "backup stale --require-current").contains("no quorum"));
    assert!(!dir.join("stale").exists());
    assert!(run(&dir, "backup stale").contains("no quorum"));
    assert!(!dir.join("backups").exists());
    let _others = [0, 1].map(|number| Node::start(&place(number), "env", http[number]));
    alone.wait_for_log(0, "created backup");
}

#[test]
fn restore_and_status_report_what_does_not_run() {
    let temporary = TempDir::new().expect("a directory");
    let dir = temporary.path();
    let node = Node::start_with_settings(dir, "RNACOS_WEBHOOK_NETWORKS=127.0.0.1/32").ready();
    node.wait_for_feature_level();
    run(
        dir,
        &format!("webhook add http://{}/unused --kinds config", node.http),
    );
    run(dir, "backup file");
    lose_disk(node, dir);
    let report = run(dir, "restore file");
    assert!(
        report.contains("the backup of 2") && report.contains("Disabled 1 webhook"),
        "{report}"
    );

    // The node advertises an address that is not loopback, and has no cluster token.
    let settings = "RNACOS_BACKUP_DIR=file/backups\nRNACOS_RAFT_NODE_ADDR=192.0.2.1:9848\nRNACOS_ENABLE_OPEN_API_AUTH=false\n";
    let node = Node::start_with_settings(dir, settings).ready();
    node.wait_for_log(0, "failed to create backup");
    let status = wait_until_blocking("a successful status", || {
        let output = run_and_capture_output(operator_command(dir).args(["cluster", "status"]));
        output
            .status
            .success()
            .then(|| combined_output(&output))
            .ok_or(output)
    });
    assert!(status.contains("scheduled backups are failing"), "{status}");
    assert!(status.contains("webhook 1 is disabled"), "{status}");
}

#[test]
fn data_is_hidden_from_other_users_but_not_from_the_group() {
    let temporary = TempDir::new().expect("a directory");
    let dir = temporary.path();
    let mode = |name: &str| {
        fs::metadata(dir.join(name))
            .expect("a directory")
            .permissions()
            .mode()
            & 0o777
    };
    let share =
        |name: &str| fs::set_permissions(dir.join(name), fs::Permissions::from_mode(0o775)).expect("a mode");
    fs::create_dir(dir.join("db")).expect("a directory");
    share("db");
    start_with_config(dir).stop();
    let private = ["db/wal", "db/state", "db/snapshots"];
    for name in private {
        assert_eq!(mode(name) & 0o007, 0, "{name}");
        share(name);
    }
    start_with_config(dir).stop();
    assert_eq!(private.map(mode), [0o770; 3]);
    assert_eq!(mode("db"), 0o775);
}
