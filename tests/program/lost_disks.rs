//! What protects applications and backups when a node loses its data, or cannot confirm that it is current.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use tempfile::TempDir;

use crate::bootstrap::write_node_settings;
use engine::backup::{Manifest, PartialBackup};
use support::process::{
    Node, combined_output, operator_command, run_and_capture_output, run_successfully, wait_for_output,
    write_file, write_settings,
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
}

#[test]
fn backup_of_an_empty_cluster_prevents_nothing_and_the_first_data_is_backed_up_at_once() {
    let temporary = TempDir::new().expect("a directory");
    let dir = temporary.path();
    back_up_and_lose_disk(dir);

    let node = Node::start_with_settings(dir, SCHEDULED).ready();
    node.wait_for_log(0, "created backup");
    assert_eq!(
        node.send_request("POST", &format!("{CONFIG}&content=kept")).body,
        "true"
    );
    wait_until_blocking("a backup has the config", || {
        let is_backup = |path: &&PathBuf| path.extension().is_some_and(|extension| extension == "backup");
        files(&dir.join("backups")).iter().filter(is_backup).count() == 3
    });
    lose_disk(node, dir);

    let refusal = fail(dir, "");
    let separate = refusal.find("its own RNACOS_BACKUP_DIR").expect(&refusal);
    assert!(separate < refusal.find("rnacos restore").expect(&refusal));
}

#[test]
fn refusal_names_the_newest_backup_of_each_cluster() {
    let temporary = TempDir::new().expect("a directory");
    let dir = temporary.path();
    fs::create_dir(dir.join("backups")).expect("a directory");
    let node = start_with_config(dir);
    run(dir, "backup backups/old.backup");
    node.send_request("POST", &format!("{CONFIG}&content=newer"));
    run(dir, "backup backups/current.backup");
    lose_disk(node, dir);
    run(dir, "restore backups/old.backup");
    back_up_and_lose_disk(dir);

    let refusal = fail(dir, "");
    for part in ["of 2 clusters", "current.backup", "rnacos-node1-", "log index"] {
        assert!(refusal.contains(part), "{part}: {refusal}");
    }
    assert!(!refusal.contains("old.backup"), "{refusal}");
}

#[test]
fn first_member_does_not_bootstrap_while_another_has_backups() {
    let temporary = TempDir::new().expect("a directory");
    let http = write_node_settings(temporary.path(), SCHEDULED);
    let place = |number: usize| temporary.path().join(format!("node-{number}"));
    write_file(&place(2), "backups/rnacos-node3-1.backup", "unreadable");
    let nodes = [0, 1, 2].map(|number| Node::start(&place(number), "env", http[number]));
    nodes[0].wait_for_log(0, "have lost their data and have backups");
    assert!(!place(0).join("db/FORMAT").exists());

    fs::rename(place(2).join("backups"), place(2).join("old")).expect("a directory");
    nodes[0].wait_until_ready();
}

#[test]
fn first_node_remembers_the_call_of_a_member_and_heeds_its_backups() {
    let temporary = TempDir::new().expect("a directory");
    let [first, second] = ["first", "second"].map(|name| temporary.path().join(name));
    let token = "RNACOS_CLUSTER_TOKEN=correct-horse-battery\n";
    let (http, grpc) = write_settings(&first, token);
    let founder = Node::start(&first, "env", http).ready();
    assert_eq!(
        founder
            .send_request("POST", &format!("{CONFIG}&content=kept"))
            .body,
        "true"
    );
    let joining = format!("{token}{SCHEDULED}RNACOS_RAFT_NODE_ID=2\nRNACOS_RAFT_JOIN_ADDR=127.0.0.1:{grpc}");
    let member = Node::start_with_settings(&second, &joining);
    member.wait_for_log(0, "created backup");

    drop(founder);
    fs::remove_dir_all(first.join("db")).expect("a data directory");
    assert!(fail(&first, "").contains("is a member of cluster"));
    drop(member);
    assert!(fail(&first, "").contains("does not bootstrap a new one"));

    for dir in [&first, &second] {
        fs::remove_dir_all(dir.join("db")).expect("a data directory");
    }
    let joiner = Node::start_with_settings(&second, &joining);
    joiner.wait_for_log(0, "has not joined yet");
    assert!(fail(&first, "").contains("have lost their data and have backups"));
}

#[test]
fn binary_data_is_not_written_to_a_terminal() {
    let temporary = TempDir::new().expect("a directory");
    let dir = temporary.path();
    let _node = start_with_config(dir);
    let terminal = || File::options().write(true).open("/dev/ptmx").expect("a terminal");
    for line in [
        "backup -",
        "export zip -",
        "export r-nacos -",
        "export zip /dev/ptmx",
    ] {
        let mut command = operator_command(dir);
        command
            .args(line.split(' '))
            .stdout(terminal())
            .stderr(Stdio::piped());
        let output = wait_for_output(command.spawn().expect("it starts"));
        assert_eq!(output.status.code(), Some(1), "{line}");
        assert!(combined_output(&output).contains("is a terminal"), "{output:?}");
    }

    // Like /dev/stdout, this link would be replaced.
    symlink("/dev/null", dir.join("link")).expect("a link");
    for line in ["backup link", "export r-nacos link --policy overwrite"] {
        assert!(fail(dir, line).contains("is not a regular file"), "{line}");
    }
}

/// An IPv4 address of this machine other than loopback, if it has one.
fn interface_address() -> Option<String> {
    let routes = fs::read_to_string("/proc/net/fib_trie").expect("the routing tables");
    let lines = routes.lines().zip(routes.lines().skip(1));
    let local = lines.filter(|(_, kind)| kind.contains("/32 host LOCAL"));
    let mut addresses = local.filter_map(|(line, _)| line.split_whitespace().last());
    addresses
        .find(|address| !address.starts_with("127."))
        .map(str::to_owned)
}

#[test]
fn status_reaches_a_node_that_listens_on_one_address() {
    for host in interface_address().into_iter().chain(["127.0.0.2".to_owned()]) {
        let temporary = TempDir::new().expect("a directory");
        let dir = temporary.path();
        let settings = format!(
            "RNACOS_SDK_HOST={host}\nRNACOS_RAFT_NODE_ADDR=192.0.2.1:9848\nRNACOS_ENABLE_OPEN_API_AUTH=true\n"
        );
        let _node = Node::start_with_settings(dir, &settings);
        wait_until_blocking("a successful status", || {
            let output = run_and_capture_output(operator_command(dir).args(["cluster", "status"]));
            output.status.success().then_some(()).ok_or(output)
        });
    }
}

#[test]
fn manual_backup_keeps_the_file_of_another_cluster() {
    let temporary = TempDir::new().expect("a directory");
    let dir = temporary.path();
    fs::create_dir(dir.join("nightly")).expect("a directory");
    let node = start_with_config(dir);
    run(dir, "backup nightly/file");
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
fn node_without_a_quorum_creates_a_backup_only_if_allowed() {
    let temporary = TempDir::new().expect("a directory");
    let http = write_node_settings(temporary.path(), "");
    let place = |number: usize| temporary.path().join(format!("node-{number}"));
    let nodes = [0, 1, 2].map(|number| Node::start(&place(number), "env", http[number]));
    let nodes = nodes.map(Node::ready);
    nodes[2].wait_for_feature_level();
    drop(nodes);
    let dir = place(2);
    let mut command = operator_command(&dir);
    command.args(["--backup-dir", "backups"]);
    let alone = Node::start_with_command(command, http[2], &dir.join("log"));
    alone.wait_for_log(0, "serving locally committed data");
    for line in ["backup stale", "backup -", "backup stale --require-current"] {
        assert!(fail(&dir, line).contains("--allow-stale"), "{line}");
    }
    assert!(!dir.join("stale").exists());
    assert!(run(&dir, "backup stale --allow-stale").contains("no quorum"));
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
