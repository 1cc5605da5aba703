//! `rnacos config pull` and `push` with realistic directories. No data is lost, and nothing is changed silently.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use super::run::{run, run_expecting_failure, start_node_in_temp_dir, try_run};
use support::process::{Node, combined_output, write_file};

fn read_file(dir: &Path, path: &str) -> String {
    fs::read_to_string(dir.join(path)).expect("a file")
}

/// Creates a namespace with a config `app.yaml` in the default group.
fn create_namespace_with_config(dir: &Path, name: &str) {
    run(dir, &["namespace", "add", name]);
    write_file(dir, "text", "a: 1\n");
    run(dir, &["config", "put", "app.yaml", "text", "-n", name]);
}

/// Returns the stdout and stderr of a command, and its exit code.
fn output_and_exit_code(dir: &Path, arguments: &[&str]) -> (String, Option<i32>) {
    let output = try_run(dir, arguments);
    (combined_output(&output), output.status.code())
}

#[test]
fn wrong_directory_layout_prunes_nothing() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    write_file(dir, "flat/app.yaml", "a: 1\n");
    write_file(dir, "deep/DEFAULT_GROUP/shop/app.yaml", "a: 1\n");
    write_file(dir, "mixed/DEFAULT_GROUP/other.yaml", "a: 1\n");
    write_file(dir, "mixed/app.yaml", "a: 1\n");
    fs::create_dir_all(dir.join("empty/DEFAULT_GROUP")).expect("a directory");
    for (shape, named) in [
        ("flat", "app.yaml: not at GROUP/DATA_ID"),
        ("deep", "DEFAULT_GROUP/shop/app.yaml: not at GROUP/DATA_ID"),
        ("mixed", "app.yaml: not at GROUP/DATA_ID"),
        ("empty", "contains no configs"),
    ] {
        create_namespace_with_config(dir, shape);
        for more in [&["--yes"][..], &["--dry-run"]] {
            let push = [&["config", "push", shape, "-n", shape, "--prune"], more].concat();
            let reported = run_expecting_failure(dir, &push);
            assert!(
                reported.contains("nothing was changed") && reported.contains(named),
                "{shape}: {reported}"
            );
        }
        assert_eq!(run(dir, &["config", "get", "app.yaml", "-n", shape]), "a: 1\n");
        let (reported, code) = output_and_exit_code(dir, &["config", "push", shape, "-n", shape, "--yes"]);
        let has_only_misplaced = matches!(shape, "flat" | "deep");
        assert_eq!(code, Some(has_only_misplaced.into()), "{reported}");
        assert!(
            shape == "empty" || reported.contains(named),
            "{shape}: {reported}"
        );
    }
    node.stop();
}

#[test]
fn missing_namespace_does_not_empty_directory() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    create_namespace_with_config(dir, "prod");
    run(dir, &["namespace", "add", "bare"]);
    run(dir, &["config", "pull", "tree", "-n", "prod"]);
    for (namespace, reason) in [
        ("pord", "did you mean prod?"),
        ("absent", "namespace absent not found"),
        ("bare", "bare has no configs"),
    ] {
        let reported = run_expecting_failure(
            dir,
            &["config", "pull", "tree", "-n", namespace, "--prune", "--yes"],
        );
        assert!(reported.contains(reason), "{reported}");
    }
    assert!(
        run_expecting_failure(dir, &["config", "pull", "new", "-n", "absent"])
            .contains("namespace absent not found")
    );
    assert!(
        run_expecting_failure(dir, &["config", "promote", "absent", "prod", "--yes"])
            .contains("namespace absent not found")
    );
    assert!(!dir.join("new").exists());
    assert_eq!(read_file(dir, "tree/DEFAULT_GROUP/app.yaml"), "a: 1\n");
    // Pulling a non-empty namespace does delete the files of deleted configs.
    write_file(dir, "tree/DEFAULT_GROUP/gone.yaml", "a: 1\n");
    let reported = run(dir, &["config", "pull", "tree", "-n", "prod", "--prune", "--yes"]);
    assert!(reported.contains("- DEFAULT_GROUP/gone.yaml"), "{reported}");
    assert!(!dir.join("tree/DEFAULT_GROUP/gone.yaml").exists());
    node.stop();
}

#[test]
fn dry_run_rejects_same_configs_as_push() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    write_file(dir, "tree/g/app.yaml", "a: 1\n");
    for name in ["app - Copy.yaml", "订单.yaml", "empty.yaml", "caf\u{e9}.yaml"] {
        let content = if name == "empty.yaml" { "\n" } else { "a: 1\n" };
        write_file(dir, &format!("tree/g/{name}"), content);
        let dry = output_and_exit_code(dir, &["config", "push", "tree", "--dry-run"]);
        let real = output_and_exit_code(dir, &["config", "push", "tree", "--yes"]);
        assert_eq!(dry, real);
        assert!(real.1 == Some(1) && real.0.contains(name), "{real:?}");
        assert!(
            !run(dir, &["config", "ls"]).contains("app.yaml"),
            "nothing was written"
        );
        fs::remove_file(dir.join("tree/g").join(name)).expect("it is there");
    }
    run(dir, &["config", "push", "tree", "--yes"]);
    node.stop();
}

/// Runs as a user who may read all configs, but write only one group.
#[test]
fn dry_run_reports_configs_without_write_permission() {
    let dir = tempfile::TempDir::new().expect("a directory");
    let dir = dir.path();
    let node = Node::start_with_settings(dir, "RNACOS_INIT_ADMIN_PASSWORD=correct-horse\n");
    node.wait_until_ready();
    let port = node.http_address().port();
    let admin = &node.admin_token("correct-horse");
    let user = "/nacos/v1/auth/users?username=ann&password=battery-staple";
    assert_eq!(node.send_request_with_token(admin, "POST", user).status, 200);
    run(dir, &["role", "add", "developers", "ann"]);
    for (resource, actions) in [("public:*:config/*", "r"), ("public:shop:config/*", "rw")] {
        run(dir, &["permission", "grant", "developers", resource, actions]);
    }
    write_file(dir, "tree/shop/app.yaml", "a: 1\n");
    let url = format!("http://127.0.0.1:{port}");
    let as_ann = ["--url", &url, "--user", "ann", "--password", "battery-staple"];
    let push = [&["config", "push", "tree", "--dry-run"][..], &as_ann].concat();
    assert!(run(dir, &push).contains("+ shop/app.yaml"));
    write_file(dir, "tree/pay/app.yaml", "a: 1\n");
    let reported = run_expecting_failure(dir, &push);
    assert!(
        reported.contains("nothing was changed") && reported.contains("pay/app.yaml: no write permission"),
        "{reported}"
    );
    assert!(!reported.contains("shop/app.yaml"), "{reported}");
    node.stop();
}

#[test]
fn common_encodings_and_line_endings_are_accepted() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let texts: [(&str, &[u8]); 5] = [
        ("crlf.yaml", b"a: 1\r\nb: 2\r\n"),
        ("end.yaml", b"a: 1"),
        ("mark.yaml", b"\xef\xbb\xbfa: 1\n"),
        ("utf16.yaml", b"\xff\xfea\0:\0 \x001\0\n\0"),
        ("chinese.yaml", "名: 订单\n".as_bytes()),
    ];
    for (name, bytes) in texts {
        write_file(dir, &format!("tree/g/{name}"), bytes);
    }
    run(dir, &["config", "push", "tree", "--yes"]);
    let get = |name: &str| run(dir, &["config", "get", name, "-g", "g"]);
    assert_eq!(
        (&*get("crlf.yaml"), &*get("end.yaml")),
        ("a: 1\r\nb: 2\r\n", "a: 1")
    );
    assert_eq!((&*get("mark.yaml"), &*get("utf16.yaml")), ("a: 1\n", "a: 1\n"));

    // The files are unchanged by both push and pull.
    let reported = run(dir, &["config", "pull", "tree"]);
    assert!(
        reported.contains("0 written, 0 deleted, 5 unchanged"),
        "{reported}"
    );
    assert!(run(dir, &["config", "push", "tree", "--yes"]).contains("0 changed, 0 deleted, 5 unchanged"));
    for (name, bytes) in texts {
        assert_eq!(fs::read(dir.join("tree/g").join(name)).expect("a file"), bytes);
    }

    // Only the line endings differ, as after a checkout on Windows.
    write_file(dir, "tree/g/crlf.yaml", "a: 1\nb: 2\n");
    let reported = run(dir, &["config", "push", "tree", "--dry-run"]);
    assert!(
        reported.contains("~ g/crlf.yaml (only the line endings differ; last changed "),
        "{reported}"
    );
    run(dir, &["config", "pull", "tree"]);
    assert_eq!(read_file(dir, "tree/g/crlf.yaml"), "a: 1\r\nb: 2\r\n");

    write_file(dir, "tree/g/gbk.yaml", b"\xc3\xfb: 1\n");
    assert!(
        run_expecting_failure(dir, &["config", "push", "tree", "--yes"]).contains("gbk.yaml: invalid UTF-8")
    );

    // `>>` in Windows PowerShell 5 appends UTF-16.
    write_file(
        dir,
        "tree/g/mixed.yaml",
        "connect-timeout: 5000\nb\0:\0 \x002\0\n\0",
    );
    let reported = run_expecting_failure(dir, &["config", "push", "tree", "--yes"]);
    assert!(
        reported.contains("mixed.yaml: NUL character in line 2"),
        "{reported}"
    );
    node.stop();
}

#[test]
fn symlinks_are_preserved() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    write_file(dir, "common.yaml", "a: 1\n");
    fs::create_dir_all(dir.join("tree/g")).expect("a directory");
    symlink("../../common.yaml", dir.join("tree/g/app.yaml")).expect("a link");
    run(dir, &["config", "push", "tree", "--yes"]);
    write_file(dir, "text", "a: 2\n");
    run(dir, &["config", "put", "app.yaml", "text", "-g", "g"]);
    let (reported, code) = output_and_exit_code(dir, &["config", "pull", "tree"]);
    assert!(code == Some(1) && reported.contains("! g/app.yaml"), "{reported}");
    assert_eq!(read_file(dir, "common.yaml"), "a: 1\n", "others may use it too");

    // A broken symlink does not cause a deletion.
    fs::remove_file(dir.join("common.yaml")).expect("it is there");
    write_file(dir, "tree/g/other.yaml", "a: 1\n");
    let reported = run_expecting_failure(dir, &["config", "push", "tree", "--prune", "--yes"]);
    assert!(
        reported.contains("g/app.yaml: broken symbolic link"),
        "{reported}"
    );
    node.stop();
}

#[test]
fn zip_of_a_pulled_directory_is_imported_without_the_state_file() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    create_namespace_with_config(dir, "prod");
    run(dir, &["config", "pull", "tree", "-n", "prod"]);
    let paths = ["tree/.rnacos-state.json", "tree/DEFAULT_GROUP/app.yaml"];
    let contents = paths.map(|path| read_file(dir, path));
    let files = [0, 1].map(|index| (paths[index], contents[index].as_bytes()));
    write_file(dir, "tree.zip", support::http::build_zip(&files));

    run(dir, &["import", "zip", "tree.zip"]);
    let listed = run(dir, &["config", "ls"]);
    assert!(
        listed.contains("app.yaml") && !listed.contains("state"),
        "{listed}"
    );
    node.stop();
}
