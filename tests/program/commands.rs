//! Commands for configs and backups, run against real servers.

mod access_removal;
mod accounts;
mod ai;
mod ai_copies;
mod ai_files;
mod auth_server;
mod cli_invariants;
mod copied_attributes;
mod copy_table;
#[cfg(feature = "mysql")]
pub(crate) mod database;
mod directory;
mod directory_diff;
mod doc_examples;
mod failover;
mod full_disk;
mod gray;
mod import_checks;
mod instances;
mod last_synced_state;
mod limits;
mod listeners;
mod migration;
mod mistyped_targets;
mod nacos_replacement;
mod names;
mod omitted_arguments;
mod outdated_changes;
mod outdated_targets;
mod parent_namespaces;
mod pipelines_of_0_8;
mod pipes;
mod promotion;
mod push_conflicts;
mod results;
mod rollback;
mod run;
mod running_sync;
mod terminal;
mod tls;

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use client::{Address, Attributes, Client, Condition, Credentials, NewConfig, TlsFiles, Transport};
use engine::backup::Backup;
use serde_json::Value;
use tempfile::TempDir;

use self::run::{run, run_expecting_failure, start_node_in_temp_dir, try_run};
use support::process::{Node, operator_command, run_and_capture_output, wait_for_port};
use support::wait::wait_until_blocking;

/// A backup from an earlier version. It has two configs, a namespace and a persistent instance.
const OLD_VERSION_BACKUP: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/backups/level-2.backup"
);

/// Waits until the HTTP port in the settings is free, and returns it.
fn wait_for_free_http_port(dir: &Path) -> u16 {
    let settings = fs::read_to_string(dir.join("env")).expect("settings");
    let port = settings
        .lines()
        .find_map(|line| line.strip_prefix("RNACOS_HTTP_PORT="));
    let port = port.expect("a port").parse().expect("a number");
    wait_for_port(port);
    port
}

fn publish(node: &Node, number: usize) {
    let target = format!("/nacos/v1/cs/configs?dataId=c{number:05}&group=g&content=of+{number}");
    assert_eq!(node.send_request("POST", &target).body, "true");
}

#[test]
fn backup_during_writes_is_consistent() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    for number in 0..50 {
        publish(&node, number);
    }
    let written = AtomicUsize::new(50);
    let (before, after) = std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            while written.load(Ordering::SeqCst) < 10_000 {
                publish(&node, written.load(Ordering::SeqCst));
                written.fetch_add(1, Ordering::SeqCst);
            }
        });
        let before = written.load(Ordering::SeqCst);
        run(dir, &["backup", "all.backup"]);
        let after = written.load(Ordering::SeqCst);
        written.store(10_000, Ordering::SeqCst);
        writer.join().expect("writes succeed");
        (before, after)
    });
    let mut names = Vec::new();
    let backup = Backup::open(&dir.join("all.backup")).expect("a backup");
    backup
        .for_each_config(|config| names.push(config.entry.key.data_id().to_owned()))
        .expect("it is whole");
    let expected: Vec<_> = (0..names.len()).map(|number| format!("c{number:05}")).collect();
    assert_eq!(names, expected, "one is missing between others");
    assert!(
        (before..=after + 1).contains(&names.len()),
        "{} of {before} to {after}",
        names.len()
    );
    node.stop();

    let listed = run(dir, &["backup", "ls", "all.backup", "--json"]);
    run(dir, &["restore", "all.backup", "--data-dir", "db2"]);
    fs::rename(dir.join("db2"), dir.join("db1")).expect("a folder can be moved");
    fs::remove_dir_all(dir.join("db")).expect("it is there");
    fs::rename(dir.join("db1"), dir.join("db")).expect("a folder can be moved");
    let again = Node::start(dir, "env", wait_for_free_http_port(dir)).ready();
    let there: Value = serde_json::from_str(&run(dir, &["config", "ls", "--json"])).expect("JSON");
    let listed: Value = serde_json::from_str(&listed).expect("JSON");
    let md5s = |rows: &Value| -> Vec<String> {
        let rows = rows.as_array().expect("rows");
        rows.iter()
            .map(|row| format!("{}{}", row["dataId"], row["md5"]))
            .collect()
    };
    assert_eq!(md5s(&there), md5s(&listed));
    let one = again.send_request("GET", "/nacos/v1/cs/configs?dataId=c00000&group=g");
    let one = one.header("content-md5").map(str::to_owned);
    assert_eq!(there[0]["md5"].as_str(), one.as_deref());
    publish(&again, 9_999);
    again.stop();
}

#[test]
fn backup_corruption_is_detected_at_any_offset() {
    let dir = TempDir::new().expect("a directory");
    let path = dir.path().join("damaged.backup");
    let whole = fs::read(OLD_VERSION_BACKUP).expect("a backup");
    let is_whole = |bytes: &[u8]| {
        fs::write(&path, bytes).expect("a file");
        Backup::open(&path).and_then(|backup| backup.verify()).is_ok()
    };
    assert!(is_whole(&whole));
    for place in 0..whole.len() {
        let mut damaged = whole.clone();
        damaged[place] ^= 1 << (place % 8);
        assert!(!is_whole(&damaged), "byte {place}");
        assert!(!is_whole(&whole[..place]), "cut off after {place} bytes");
    }
    assert!(!is_whole(&[&whole[..], b"x"].concat()));
}

#[test]
fn old_backup_is_restored_without_overwriting_data() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    assert_eq!(run(dir, &["health"]), "healthy\n");
    node.stop();
    assert!(run_expecting_failure(dir, &["health"]).contains("no server answers"));
    for more in [&["--dry-run"][..], &[]] {
        let reported = run_expecting_failure(dir, &[&["restore", OLD_VERSION_BACKUP], more].concat());
        assert!(reported.contains("already contains node data"), "{reported}");
    }
    fs::remove_dir_all(dir.join("db")).expect("it is there");

    // Leftovers of a killed restore. A node does not start with them, and the next restore starts over.
    fs::create_dir(dir.join("db")).expect("a directory");
    fs::write(dir.join("db/restoring"), "").expect("a file");
    fs::create_dir(dir.join("db/wal")).expect("a directory");
    let reported = run_expecting_failure(dir, &[]);
    assert!(reported.contains("run `rnacos restore` again"), "{reported}");
    run(dir, &["restore", OLD_VERSION_BACKUP]);

    let node = Node::start(dir, "env", wait_for_free_http_port(dir)).ready();
    assert_eq!(run(dir, &["config", "get", "app.yaml"]), "a: 1\nb: 3\n");
    assert!(run(dir, &["config", "history", "app.yaml"]).contains("second"));
    assert!(run(dir, &["namespace", "ls"]).contains("dev"));
    let url = format!("http://{}", node.http_address());
    assert!(run(dir, &["service", "get", "shop", "--url", &url]).contains("10.0.0.1:8080"));

    // Individual configs are restored as ordinary writes, here into another namespace.
    let put_back = [
        "restore",
        OLD_VERSION_BACKUP,
        "--configs-of",
        "public",
        "--as",
        "dev",
        "--yes",
    ];
    assert!(run(dir, &put_back).contains("1 new"));
    assert!(run(dir, &put_back).contains("0 new, 0 changed, 0 deleted, 1 unchanged"));
    assert_eq!(
        run(dir, &["config", "get", "app.yaml", "-n", "dev"]),
        "a: 1\nb: 3\n"
    );
    node.stop();
}

#[test]
fn concurrent_edits_lose_no_changes() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let text = |a: u32, b: u32| format!("a: {a}\nx: 0\ny: 0\nz: 0\nb: {b}\n");
    fs::write(dir.join("first"), text(1, 1)).expect("a file");
    fs::write(dir.join("theirs"), text(1, 2)).expect("a file");
    run(dir, &["config", "put", "app.yaml", "first"]);
    // A second user publishes while the first user is editing.
    let other = format!(
        "cd {} && {} -e env config put app.yaml theirs && sed -i 's/a: 1/a: 9/'",
        dir.display(),
        env!("CARGO_BIN_EXE_rnacos")
    );
    fs::write(dir.join("editor.sh"), format!("{other} \"$1\"\n")).expect("a file");
    let edit = |dir: &Path| {
        let mut command = operator_command(dir);
        let editor = format!("sh {}/editor.sh", dir.display());
        command.env("PATH", "/usr/bin:/bin").env("EDITOR", editor);
        run_and_capture_output(command.args(["config", "edit", "app.yaml"]))
    };
    let merged = edit(dir);
    assert!(
        String::from_utf8_lossy(&merged.stdout).contains("merged"),
        "{merged:?}"
    );
    assert_eq!(run(dir, &["config", "get", "app.yaml"]), text(9, 2));

    // Both users change the same line. The second user gets a merge conflict to resolve, and no partial result is
    // published.
    run(dir, &["config", "put", "app.yaml", "first"]);
    fs::write(dir.join("theirs"), text(5, 1)).expect("a file");
    let overlapping = edit(dir);
    let reported = String::from_utf8_lossy(&overlapping.stderr).into_owned();
    assert!(reported.contains("still has conflict markers"), "{reported}");
    let kept = reported
        .split("Your changes are saved in ")
        .nth(1)
        .expect("a path")
        .trim();
    assert!(fs::read_to_string(kept).expect("it is there").contains("<<<<<<<"));
    fs::remove_dir_all(Path::new(kept).parent().expect("a directory")).expect("it is there");
    assert_eq!(run(dir, &["config", "get", "app.yaml"]), text(5, 1));
    node.stop();
}

#[test]
fn push_publishes_only_changed_configs() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let file = |number: u32| dir.join(format!("tree/app/c{number}.yaml"));
    fs::create_dir_all(dir.join("tree/app")).expect("a directory");
    fs::create_dir_all(dir.join("tree/.git")).expect("a directory");
    fs::write(dir.join("tree/.git/HEAD"), "not a config").expect("a file");
    for number in 0..200 {
        fs::write(file(number), format!("n: {number}\n")).expect("a file");
    }
    let reported = run_expecting_failure(dir, &["config", "push", "tree"]);
    assert!(reported.contains("pass --yes"), "{reported}");
    let push = |more: &[&str]| run(dir, &[&["config", "push", "tree", "--yes"], more].concat());
    assert!(push(&[]).contains("200 new, 0 changed, 0 deleted, 0 unchanged"));
    fs::write(file(7), "n: seven\n").expect("a file");
    fs::remove_file(file(8)).expect("it is there");
    assert!(push(&["--dry-run"]).contains("~ app/c7.yaml"));
    assert!(push(&[]).contains("0 new, 1 changed, 0 deleted, 198 unchanged"));
    assert!(push(&["--prune"]).contains("0 new, 0 changed, 1 deleted, 199 unchanged"));
    assert!(run(dir, &["config", "pull", "copy"]).contains("199 written"));
    assert_eq!(
        fs::read(dir.join("copy/app/c7.yaml")).expect("a file"),
        b"n: seven\n"
    );
    assert!(run(dir, &["config", "pull", "copy"]).contains("0 written, 0 deleted, 199 unchanged"));
    node.stop();
}

#[test]
fn cli_promotes_release_and_takes_host_offline() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    publish(&node, 0);
    fs::write(dir.join("a"), "a: 1").expect("a file");
    run(dir, &["namespace", "add", "test"]);
    run(dir, &["config", "put", "a.yaml", "a", "-n", "test"]);
    run(dir, &["config", "put", "b.yaml", "a", "-n", "test"]);
    run(dir, &["config", "put", "b.yaml", "a"]);
    let promote = ["config", "promote", "test", "public", "--yes"];
    assert!(run(dir, &promote).contains("1 new, 0 changed, 0 deleted, 1 unchanged"));
    assert_eq!(run(dir, &["config", "get", "a.yaml"]), "a: 1");
    let reported = run(dir, &["changes", "--of", "a.yaml"]);
    assert_eq!(
        reported
            .lines()
            .filter(|line| line.contains("config.publish"))
            .count(),
        2,
        "{reported}"
    );

    // One command reverts the entire release.
    fs::write(dir.join("b"), "b: 2").expect("a file");
    run(dir, &["config", "put", "b.yaml", "b", "-n", "test"]);
    run(dir, &["config", "put", "c.yaml", "b", "-n", "test"]);
    let release = ["-m", "release 7", "--yes"];
    run(dir, &[&promote[..4], &release[..]].concat());
    assert_eq!(run(dir, &["config", "get", "b.yaml"]), "b: 2");
    let reported = run(dir, &[&["config", "undo", "public"][..], &release[..]].concat());
    assert!(reported.contains("0 new, 1 changed, 1 deleted"), "{reported}");
    assert_eq!(run(dir, &["config", "get", "b.yaml"]), "a: 1");
    assert!(run_expecting_failure(dir, &["config", "get", "c.yaml"]).contains("c.yaml not found"));
    let unknown = ["config", "undo", "public", "-m", "release 8", "--yes"];
    assert!(run_expecting_failure(dir, &unknown).contains("no config in namespace public was changed"));

    for address in ["10.0.0.1:80", "10.0.0.2:80"] {
        run(
            dir,
            &["service", "register", "shop", address, "--metadata", "zone=a"],
        );
    }
    // Register an instance on another host whose IP address has the same prefix.
    run(dir, &["service", "register", "cart", "10.0.0.12:80"]);
    assert!(run(dir, &["machine", "offline", "10.0.0.1"]).contains("took 1 instance offline"));
    assert!(run(dir, &["machine", "get", "10.0.0.1"]).contains("offline"));
    let reported = run_expecting_failure(dir, &["machine", "offline", "10.0.0.2"]);
    assert!(
        reported.contains("shop has no other available instance"),
        "{reported}"
    );
    run(dir, &["machine", "online", "10.0.0.1"]);
    let reported = run(dir, &["machine", "offline", "10.0.0.1", "--for", "30m"]);
    assert!(reported.contains("offline for 30 minutes"), "{reported}");
    run(dir, &["machine", "online", "10.0.0.1"]);
    let there = run(dir, &["service", "get", "shop"]);
    assert_eq!(there.matches("healthy").count(), 2, "{there}");
    assert_eq!(there.matches("zone").count(), 2, "{there}");
    node.stop();
}

#[test]
fn history_lists_published_versions_with_messages() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    for size in 1..=3 {
        fs::write(dir.join("text"), format!("size: {size}")).expect("a file");
        run(
            dir,
            &["config", "put", "a.yaml", "text", "-m", &format!("size {size}")],
        );
    }
    let history = run(dir, &["config", "history", "a.yaml"]);
    let number_of = |message: &str| -> String {
        let line = history.lines().find(|line| line.ends_with(message));
        let number = line.and_then(|line| line.split(' ').next());
        number.expect("a version").to_owned()
    };
    for size in 1..=3 {
        let shown = run(
            dir,
            &["config", "history", "a.yaml", &number_of(&format!("size {size}"))],
        );
        assert_eq!(shown, format!("size: {size}"));
    }
    run(dir, &["config", "rollback", "a.yaml", &number_of("size 2")]);
    assert_eq!(run(dir, &["config", "get", "a.yaml"]), "size: 2");

    let unknown = [
        "config",
        "put",
        "b.yaml",
        "text",
        "--if-md5",
        "0123456789abcdef0123456789abcdef",
    ];
    assert!(run_expecting_failure(dir, &unknown).contains("does not exist"));
    assert!(run(dir, &["config", "ls", ".ya", "-g", "DEFAULT"]).contains("a.yaml"));
    run(dir, &["config", "promote", "public", "later", "--yes"]);
    assert!(run(dir, &["namespace", "ls"]).contains("later"));
    node.stop();
}

/// Scripts that start a container wait until `rnacos health` succeeds, and then log in immediately.
#[test]
fn healthy_node_accepts_first_administrator_login() {
    let dir = TempDir::new().expect("a directory");
    let dir = dir.path();
    let node = Node::start_with_settings(dir, "RNACOS_INIT_ADMIN_PASSWORD=long-enough-1\n");
    run(dir, &["health", "--wait", "30"]);
    let login = "/nacos/v3/auth/user/login?username=nacos&password=long-enough-1";
    let response = node.send_request("POST", login).body;
    assert!(response.contains(r#""globalAdmin":true"#), "{response}");
    node.stop();
}

/// A command without credentials gets a token from the local node. The token expires when the node's process exits.
#[test]
fn watch_continues_after_restart() {
    let dir = TempDir::new().expect("a directory");
    let dir = dir.path();
    fs::write(dir.join("text"), "a: 0").expect("a file");
    let node = Node::start_with_settings(
        dir,
        "RNACOS_ENABLE_OPEN_API_AUTH=true\nRNACOS_INIT_ADMIN_PASSWORD=long-enough-1\n",
    );
    node.wait_until_ready();
    let http = node.http_address().port();
    run(dir, &["config", "put", "a.yaml", "text"]);
    std::thread::scope(|scope| {
        let watching = scope.spawn(|| run(dir, &["config", "watch", "a.yaml", "--count", "2"]));
        wait_until_blocking("the command listens", || {
            let put = try_run(dir, &["config", "put", "a.yaml", "text", "--wait", "0"]);
            String::from_utf8_lossy(&put.stdout).contains("1 of 1")
        });
        fs::write(dir.join("text"), "a: 1").expect("a file");
        run(dir, &["config", "put", "a.yaml", "text", "--wait", "100"]);

        node.stop();
        wait_for_port(http);
        let node = Node::start(dir, "env", http).ready();
        fs::write(dir.join("text"), "a: 2").expect("a file");
        run(dir, &["config", "put", "a.yaml", "text"]);
        let shown = watching.join().expect("it ends");
        assert!(shown.contains("+a: 1") && shown.contains("+a: 2"), "{shown}");
        node.stop();
    });
}

#[test]
fn publish_waits_for_listeners() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    fs::write(dir.join("a"), "a: 1").expect("a file");
    assert!(
        run(dir, &["config", "put", "a.yaml", "a", "--wait"])
            .contains("listeners with the new version: 0 of 0")
    );
    // This client listens, but does not read the config after a notification.
    let md5 = domain::model::Md5::of(b"a: 1").hex();
    let listened = format!("Listening-Configs=a.yaml%02DEFAULT_GROUP%02{}%01", md5.as_str());
    let target = format!("/nacos/v1/cs/configs/listener?{listened}");
    std::thread::scope(|scope| {
        let listener = scope.spawn(|| node.send_request("POST", &target).body);
        wait_until_blocking("the poll listens", || {
            run(dir, &["config", "put", "a.yaml", "a", "--wait", "0"]).contains("1 of 1")
        });
        fs::write(dir.join("a"), "a: 2").expect("a file");
        run(dir, &["config", "put", "a.yaml", "a"]);
        assert!(listener.join().expect("a response").contains("a.yaml"));
    });
    node.stop();
}

/// Runs a watch command that exits after one notification, and repeats the change until it exits.
fn watch_until_change_printed(dir: &Path, arguments: &[&str], mut change: impl FnMut(usize)) -> String {
    std::thread::scope(|scope| {
        let watching = scope.spawn(|| run(dir, arguments));
        let mut number = 0;
        wait_until_blocking("the command has shown a change", || {
            number += 1;
            change(number);
            watching.is_finished()
        });
        watching.join().expect("it ends")
    })
}

#[test]
fn watch_prints_changes() {
    let dir = TempDir::new().expect("a directory");
    let dir = dir.path();
    let node = Node::start_with_settings(dir, "").ready();
    let watch = ["config", "watch", "a.yaml", "-g", "g", "--count", "1"];
    let shown = watch_until_change_printed(dir, &watch, |number| {
        let target = format!("/nacos/v1/cs/configs?dataId=a.yaml&group=g&content=number:+{number}");
        assert_eq!(node.send_request("POST", &target).body, "true");
    });
    assert!(shown.contains("+number: "), "{shown}");
    let watch = ["service", "watch", "cart", "--count", "1"];
    let shown = watch_until_change_printed(dir, &watch, |number| {
        let target =
            format!("/nacos/v1/ns/instance?serviceName=cart&ip=10.0.0.1&port={number}&ephemeral=false");
        assert_eq!(node.send_request("POST", &target).body, "ok");
    });
    assert!(shown.contains(" + 10.0.0."), "{shown}");
}

#[tokio::test]
async fn cli_falls_back_to_api_v1() {
    let (_folder, node) = start_node_in_temp_dir();
    let url = format!("http://{}", node.http_address());
    let transport = || Transport::new(&url, Credentials::None, &TlsFiles::default()).expect("a URL");
    let mut client = Client::new_v1_only(transport());
    client
        .create_namespace("dev", "Development", "")
        .await
        .expect("it is made");
    for namespace in ["public", "dev"] {
        let key = (namespace, "g", "a.yaml");
        let attributes = Attributes {
            kind: "yaml".to_owned(),
            ..Attributes::default()
        };
        let new = |content, condition| NewConfig {
            replaced: None,
            content,
            attributes: &attributes,
            message: "",
            condition,
        };
        assert_eq!(client.get_config(key).await, Ok(None));
        client
            .publish(key, new("a: 1", Condition::Absent))
            .await
            .expect("it is published");
        let found = client
            .get_config(key)
            .await
            .expect("a response")
            .expect("a config");
        assert_eq!(
            (found.content.as_str(), found.attributes.kind.as_str()),
            ("a: 1", "yaml")
        );
        client
            .publish(key, new("a: 2", Condition::Md5(&found.md5)))
            .await
            .expect("it has that MD5");
        client
            .publish(key, new("a: 3", Condition::Md5(&found.md5)))
            .await
            .expect_err("it has another MD5");
        assert_eq!(
            client.configs(namespace, "", "a").await,
            Client::new(transport()).configs(namespace, "", "a").await
        );
        let versions = client.fetch_config_history(key).await.expect("a history");
        assert_eq!(versions.len(), 2);
        let first = versions[1].id.parse().expect("a number");
        assert_eq!(
            client
                .fetch_history_version(key, first)
                .await
                .expect("a version")
                .0,
            "a: 1"
        );
        client.delete_config(key).await.expect("it is deleted");
        assert_eq!(client.get_config(key).await, Ok(None));
    }
    assert_eq!(
        client.namespaces().await,
        Client::new(transport()).namespaces().await
    );
    let key = ("public", "g", "shop");
    let address = Address {
        ip: "10.0.0.1",
        port: "80",
    };
    client
        .register_persistent(key, address, "2", "{\"zone\":\"a\"}")
        .await
        .expect("it is registered");
    assert_eq!(
        client.services("public", "sh").await.expect("services")[0].name,
        "shop"
    );
    assert_eq!(
        client.instances(key).await.expect("instances")[0].metadata["zone"],
        "a"
    );
    client
        .deregister_persistent(key, address)
        .await
        .expect("it is deregistered");
    assert_eq!(client.instances(key).await.expect("instances").len(), 0);
    node.stop();
}
