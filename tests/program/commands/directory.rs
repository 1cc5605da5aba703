//! `rnacos config pull` and `push` with realistic directories. No data is lost, and nothing is changed silently.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use super::run::{refused, run, started, try_run};
use super::with_grpc;
use support::wait::until_blocking;

fn write(folder: &Path, path: &str, content: impl AsRef<[u8]>) {
    let path = folder.join(path);
    fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
    fs::write(path, content).expect("a file");
}

fn read(folder: &Path, path: &str) -> String {
    fs::read_to_string(folder.join(path)).expect("a file")
}

/// Creates a namespace with a config `app.yaml` in the default group.
fn with_namespace(folder: &Path, name: &str) {
    run(folder, &["namespace", "add", name]);
    write(folder, "text", "a: 1\n");
    run(folder, &["config", "put", "app.yaml", "text", "-n", name]);
}

/// Returns the stdout and stderr of a command, and its exit code.
fn output_and_code(folder: &Path, arguments: &[&str]) -> (String, Option<i32>) {
    let output = try_run(folder, arguments);
    let text = [output.stdout, output.stderr].concat();
    (String::from_utf8(text).expect("text"), output.status.code())
}

#[test]
fn wrong_directory_layout_prunes_nothing() {
    let (folder, node) = started();
    let folder = folder.path();
    write(folder, "flat/app.yaml", "a: 1\n");
    write(folder, "deep/DEFAULT_GROUP/shop/app.yaml", "a: 1\n");
    write(folder, "mixed/DEFAULT_GROUP/other.yaml", "a: 1\n");
    write(folder, "mixed/app.yaml", "a: 1\n");
    fs::create_dir_all(folder.join("empty/DEFAULT_GROUP")).expect("a folder");
    for (shape, named) in [
        ("flat", "app.yaml: not at GROUP/DATA_ID"),
        ("deep", "DEFAULT_GROUP/shop/app.yaml: not at GROUP/DATA_ID"),
        ("mixed", "app.yaml: not at GROUP/DATA_ID"),
        ("empty", "contains no configs"),
    ] {
        with_namespace(folder, shape);
        for more in [&["--yes"][..], &["--dry-run"]] {
            let push = [&["config", "push", shape, "-n", shape, "--prune"], more].concat();
            let told = refused(folder, &push);
            assert!(
                told.contains("nothing was changed") && told.contains(named),
                "{shape}: {told}"
            );
        }
        assert_eq!(run(folder, &["config", "get", "app.yaml", "-n", shape]), "a: 1\n");
        let (told, code) = output_and_code(folder, &["config", "push", shape, "-n", shape, "--yes"]);
        let has_only_misplaced = matches!(shape, "flat" | "deep");
        assert_eq!(code, Some(has_only_misplaced.into()), "{told}");
        assert!(shape == "empty" || told.contains(named), "{shape}: {told}");
    }
    node.stop();
}

#[test]
fn missing_namespace_does_not_empty_directory() {
    let (folder, node) = started();
    let folder = folder.path();
    with_namespace(folder, "prod");
    run(folder, &["namespace", "add", "bare"]);
    run(folder, &["config", "pull", "tree", "-n", "prod"]);
    for (namespace, why) in [
        ("pord", "namespace pord not found"),
        ("bare", "bare has no configs"),
    ] {
        let told = refused(
            folder,
            &["config", "pull", "tree", "-n", namespace, "--prune", "--yes"],
        );
        assert!(told.contains(why), "{told}");
    }
    assert!(refused(folder, &["config", "pull", "new", "-n", "pord"]).contains("namespace pord not found"));
    assert!(
        refused(folder, &["config", "promote", "pord", "prod", "--yes"]).contains("namespace pord not found")
    );
    assert!(!folder.join("new").exists());
    assert_eq!(read(folder, "tree/DEFAULT_GROUP/app.yaml"), "a: 1\n");
    // Pulling a non-empty namespace does delete the files of deleted configs.
    write(folder, "tree/DEFAULT_GROUP/gone.yaml", "a: 1\n");
    let told = run(
        folder,
        &["config", "pull", "tree", "-n", "prod", "--prune", "--yes"],
    );
    assert!(told.contains("- DEFAULT_GROUP/gone.yaml"), "{told}");
    assert!(!folder.join("tree/DEFAULT_GROUP/gone.yaml").exists());
    node.stop();
}

#[test]
fn dry_run_rejects_same_configs_as_push() {
    let (folder, node) = started();
    let folder = folder.path();
    write(folder, "tree/g/app.yaml", "a: 1\n");
    for name in ["app - Copy.yaml", "订单.yaml", "empty.yaml", "caf\u{e9}.yaml"] {
        let content = if name == "empty.yaml" { "\n" } else { "a: 1\n" };
        write(folder, &format!("tree/g/{name}"), content);
        let dry = output_and_code(folder, &["config", "push", "tree", "--dry-run"]);
        let real = output_and_code(folder, &["config", "push", "tree", "--yes"]);
        assert_eq!(dry, real);
        assert!(real.1 == Some(1) && real.0.contains(name), "{real:?}");
        assert!(
            !run(folder, &["config", "ls"]).contains("app.yaml"),
            "nothing was written"
        );
        fs::remove_file(folder.join("tree/g").join(name)).expect("it is there");
    }
    run(folder, &["config", "push", "tree", "--yes"]);
    node.stop();
}

/// A user who may read everything and write one group.
#[test]
fn dry_run_reports_configs_without_write_permission() {
    let folder = tempfile::TempDir::new().expect("a folder");
    let folder = folder.path();
    let (node, port) = with_grpc(folder, "RNACOS_INIT_ADMIN_PASSWORD=correct-horse\n");
    node.wait_until_ready();
    let login = "/nacos/v1/auth/login?username=nacos&password=correct-horse";
    until_blocking("the administrator can log in", || {
        node.ask("POST", login).status == 200
    });
    let welcome: serde_json::Value = serde_json::from_str(&node.ask("POST", login).body).expect("JSON");
    let admin = welcome["accessToken"].as_str().expect("a token");
    let user = "/nacos/v1/auth/users?username=ann&password=battery-staple";
    assert_eq!(node.ask_as(admin, "POST", user).status, 200);
    run(folder, &["role", "add", "developers", "ann"]);
    for (resource, actions) in [("public:*:config/*", "r"), ("public:shop:config/*", "rw")] {
        run(folder, &["permission", "grant", "developers", resource, actions]);
    }
    write(folder, "tree/shop/app.yaml", "a: 1\n");
    let url = format!("http://127.0.0.1:{port}");
    let as_ann = ["--url", &url, "--user", "ann", "--password", "battery-staple"];
    let push = [&["config", "push", "tree", "--dry-run"][..], &as_ann].concat();
    assert!(run(folder, &push).contains("+ shop/app.yaml"));
    write(folder, "tree/pay/app.yaml", "a: 1\n");
    let told = refused(folder, &push);
    assert!(
        told.contains("nothing was changed") && told.contains("pay/app.yaml: no write permission"),
        "{told}"
    );
    assert!(!told.contains("shop/app.yaml"), "{told}");
    node.stop();
}

#[test]
fn common_encodings_and_line_endings_are_accepted() {
    let (folder, node) = started();
    let folder = folder.path();
    let texts: [(&str, &[u8]); 5] = [
        ("crlf.yaml", b"a: 1\r\nb: 2\r\n"),
        ("end.yaml", b"a: 1"),
        ("mark.yaml", b"\xef\xbb\xbfa: 1\n"),
        ("utf16.yaml", b"\xff\xfea\0:\0 \x001\0\n\0"),
        ("chinese.yaml", "名: 订单\n".as_bytes()),
    ];
    for (name, bytes) in texts {
        write(folder, &format!("tree/g/{name}"), bytes);
    }
    let told = run(folder, &["config", "push", "tree", "--yes"]);
    assert!(
        told.contains("mark.yaml: the file is read without its byte order mark"),
        "{told}"
    );
    assert!(told.contains("utf16.yaml: the file is read as UTF-8"), "{told}");
    let get = |name: &str| run(folder, &["config", "get", name, "-g", "g"]);
    assert_eq!(
        (&*get("crlf.yaml"), &*get("end.yaml")),
        ("a: 1\r\nb: 2\r\n", "a: 1")
    );
    assert_eq!((&*get("mark.yaml"), &*get("utf16.yaml")), ("a: 1\n", "a: 1\n"));

    // The files are unchanged by both push and pull.
    let told = run(folder, &["config", "pull", "tree"]);
    assert!(told.contains("0 written, 0 deleted, 5 unchanged"), "{told}");
    assert!(run(folder, &["config", "push", "tree", "--yes"]).contains("0 changed, 0 deleted, 5 unchanged"));
    for (name, bytes) in texts {
        assert_eq!(fs::read(folder.join("tree/g").join(name)).expect("a file"), bytes);
    }

    // Only the line endings differ, as after a checkout on Windows.
    write(folder, "tree/g/crlf.yaml", "a: 1\nb: 2\n");
    let told = run(folder, &["config", "push", "tree", "--dry-run"]);
    assert!(
        told.contains("~ g/crlf.yaml (only the line endings differ)"),
        "{told}"
    );
    run(folder, &["config", "pull", "tree"]);
    assert_eq!(read(folder, "tree/g/crlf.yaml"), "a: 1\r\nb: 2\r\n");

    write(folder, "tree/g/gbk.yaml", b"\xc3\xfb: 1\n");
    assert!(refused(folder, &["config", "push", "tree", "--yes"]).contains("gbk.yaml: invalid UTF-8"));
    node.stop();
}

#[test]
fn symlinks_are_preserved() {
    let (folder, node) = started();
    let folder = folder.path();
    write(folder, "common.yaml", "a: 1\n");
    fs::create_dir_all(folder.join("tree/g")).expect("a folder");
    symlink("../../common.yaml", folder.join("tree/g/app.yaml")).expect("a link");
    run(folder, &["config", "push", "tree", "--yes"]);
    write(folder, "text", "a: 2\n");
    run(folder, &["config", "put", "app.yaml", "text", "-g", "g"]);
    let (told, code) = output_and_code(folder, &["config", "pull", "tree"]);
    assert!(code == Some(1) && told.contains("! g/app.yaml"), "{told}");
    assert_eq!(read(folder, "common.yaml"), "a: 1\n", "others may use it too");

    // A broken symlink does not cause a deletion.
    fs::remove_file(folder.join("common.yaml")).expect("it is there");
    write(folder, "tree/g/other.yaml", "a: 1\n");
    let told = refused(folder, &["config", "push", "tree", "--prune", "--yes"]);
    assert!(told.contains("g/app.yaml: broken symbolic link"), "{told}");
    node.stop();
}
