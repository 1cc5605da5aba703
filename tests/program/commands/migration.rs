//! Import and export of files. `tests/suites/migration` tests them against running servers.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::Value;
use support::process::unpack_archive;

use super::run::{run, start_node_in_temp_dir, try_run};

const SAMPLES_ARCHIVE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/migration/samples.tar.gz"
);

/// Runs an import or export, and returns its report.
fn run_and_parse_report(dir: &Path, arguments: &[&str]) -> Value {
    let output = try_run(dir, &[arguments, &["--json"]].concat());
    let reported = String::from_utf8_lossy(&output.stderr);
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("rnacos {arguments:?}: {reported}"))
}

/// Returns the items that an import or export report lists with this outcome.
fn items_with_outcome<'a>(report: &'a Value, outcome: &str) -> Vec<&'a str> {
    let items = report["items"].as_array().expect("items").iter();
    let items = items.filter(|item| item["outcome"] == outcome);
    items.filter_map(|item| item["item"].as_str()).collect()
}

#[test]
fn r_nacos_export_file_is_imported_completely() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    unpack_archive(Path::new(SAMPLES_ARCHIVE), dir);
    let import = ["import", "r-nacos", "rnacos-transfer.data"];
    let planned = run_and_parse_report(dir, &[&import[..], &["--dry-run"]].concat());
    assert_eq!(planned["dryRun"], true);
    assert_eq!(
        run(dir, &["config", "ls", "--json"]).trim(),
        "[]",
        "a dry run writes"
    );

    let done = run_and_parse_report(dir, &import);
    // This Data ID is rejected, because no Nacos client could request it.
    let rejected = "public/DEFAULT_GROUP/中文.yaml";
    assert_eq!(
        items_with_outcome(&done, "refused"),
        [format!("config {rejected}")],
        "{done:#}"
    );
    assert_eq!(
        items_with_outcome(&planned, "created"),
        items_with_outcome(&done, "created")
    );
    assert_eq!(done["differing"], serde_json::json!([rejected]));
    for item in [
        "namespace team-a",
        "config public/DEFAULT_GROUP/application.properties",
        "user ci_bot",
        "role ROLE_ADMIN of ops.lead",
        "instance 127.0.0.1:27303 of public/pay.core/payment-service",
    ] {
        assert!(
            items_with_outcome(&done, "created").contains(&item),
            "{item}: {done:#}"
        );
    }
    // This administrator has the default password of r-nacos.
    let left_out = items_with_outcome(&done, "equal");
    assert_eq!(left_out, ["user admin", "role ROLE_ADMIN of admin"]);
    // The user's existing password still works.
    let login = node.send_request(
        "POST",
        "/nacos/v3/auth/user/login?username=ci_bot&password=Invented-2",
    );
    let login = login.json();
    assert_eq!(
        login["accessToken"]
            .as_str()
            .map(|token| token.split('.').count()),
        Some(3)
    );
    let history = "/nacos/v1/cs/history?search=accurate&dataId=application.properties&group=DEFAULT_GROUP&pageNo=1&pageSize=9";
    let history = node.send_request("GET", history).json();
    assert_eq!(history["totalCount"], 3, "two versions of before, and the import");

    let again = run_and_parse_report(dir, &import);
    assert_eq!(
        items_with_outcome(&again, "equal").len(),
        items_with_outcome(&done, "created").len() + left_out.len(),
        "{again:#}"
    );
    let changed = "/nacos/v1/cs/configs?dataId=application.properties&group=DEFAULT_GROUP&content=mine";
    assert_eq!(node.send_request("POST", changed).body, "true");
    let kept = ["config public/DEFAULT_GROUP/application.properties"];
    assert_eq!(
        items_with_outcome(&run_and_parse_report(dir, &import), "kept"),
        kept
    );
    // Only the local side has changed since the import, so this is a conflict only if the last-synced state is ignored.
    let import = [&import[..], &["--ignore-base"]].concat();
    let aborted = run_and_parse_report(dir, &[&import[..], &["--policy", "abort"]].concat());
    assert_eq!(
        (items_with_outcome(&aborted, "kept"), &aborted["dryRun"]),
        (kept.to_vec(), &Value::Bool(true))
    );
    let overwritten = run_and_parse_report(dir, &[&import[..], &["--policy", "overwrite"]].concat());
    assert_eq!(items_with_outcome(&overwritten, "changed"), kept);
    node.stop();
}

#[test]
fn export_in_r_nacos_format_has_all_supported_data() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    unpack_archive(Path::new(SAMPLES_ARCHIVE), dir);
    run_and_parse_report(dir, &["import", "r-nacos", "rnacos-transfer.data"]);
    // Create a role with a permission that the r-nacos export cannot represent.
    run(dir, &["role", "add", "auditor", "ci_bot"]);
    run(
        dir,
        &["permission", "grant", "auditor", "public:pay:config/*", "rw"],
    );
    let export = ["export", "r-nacos", "all.data"];
    let done = run_and_parse_report(dir, &export);
    assert_eq!(
        items_with_outcome(&done, "refused"),
        Vec::<&str>::new(),
        "{done:#}"
    );
    let left: Vec<_> = done["leftOut"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|left| left["what"].as_str())
        .collect();
    assert_eq!(left.last(), Some(&Some("user ci_bot")), "{done:#}");
    assert!(
        left.iter().flatten().any(|what| what.contains("webhooks")),
        "{done:#}"
    );
    let reported = String::from_utf8(try_run(dir, &export).stderr).expect("text");
    assert!(reported.contains("--policy overwrite"), "{reported}");
    let names = |report: &Value| -> BTreeSet<String> {
        let created = items_with_outcome(report, "created").into_iter();
        // In r-nacos, roles and permissions are part of the user record.
        let created = created.filter(|item| !item.starts_with("role ") && !item.starts_with("permission "));
        created.map(str::to_owned).collect()
    };

    let (other, second) = start_node_in_temp_dir();
    fs::copy(dir.join("all.data"), other.path().join("all.data")).expect("a file");
    let arrived = run_and_parse_report(other.path(), &["import", "r-nacos", "all.data"]);
    assert_eq!(arrived["differing"], serde_json::json!([]));
    assert_eq!(names(&arrived), names(&done), "{arrived:#}");
    let history = |dir: &Path| -> Vec<Value> {
        let shown = run(dir, &["config", "history", "application.properties", "--json"]);
        let rows: Vec<Value> = serde_json::from_str(&shown).expect("JSON");
        // Skip the first history entry, which the import created.
        let rows = rows.iter().skip(1);
        rows.map(|row| serde_json::json!([row["operation"], row["at"], row["user"]]))
            .collect()
    };
    assert_eq!(history(dir).len(), 2);
    assert_eq!(history(other.path()), history(dir));
    node.stop();
    second.stop();
}

#[test]
fn zip_export_and_import_round_trip() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    fs::write(dir.join("a.yaml"), "a: 1\n").expect("a file");
    run(dir, &["config", "put", "a.yaml", "a.yaml", "-g", "g"]);
    run(dir, &["export", "zip", "all.zip"]);
    let done = run_and_parse_report(dir, &["import", "zip", "all.zip", "-n", "dev"]);
    assert_eq!(
        items_with_outcome(&done, "created"),
        ["config dev/g/a.yaml", "namespace dev"]
    );
    let reported = String::from_utf8(try_run(dir, &["import", "zip", "a.yaml"]).stderr).expect("text");
    assert!(reported.contains("invalid zip file"), "{reported}");

    // A second export must replace the file instead of overwriting it in place, so a hard link to the first export
    // keeps its content.
    let former = fs::read(dir.join("all.zip")).expect("a file");
    fs::hard_link(dir.join("all.zip"), dir.join("former.zip")).expect("a link");
    run(dir, &["config", "put", "b.yaml", "a.yaml", "-g", "g"]);
    run(dir, &["export", "zip", "all.zip"]);
    assert_eq!(fs::read(dir.join("former.zip")).expect("a file"), former);
    assert_ne!(fs::read(dir.join("all.zip")).expect("a file"), former);
    node.stop();
}

#[test]
fn exports_are_private_and_replaced_files_keep_their_mode() {
    use std::os::unix::fs::PermissionsExt as _;

    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let mode = |file: &str| fs::metadata(dir.join(file)).expect("a file").permissions().mode() & 0o777;
    let publish = |content: &str| {
        let target = format!("/nacos/v1/cs/configs?dataId=a&group=g&content={content}");
        node.send_request("POST", &target).assert_ok();
    };
    let copy = || {
        run(dir, &["export", "zip", "all.zip"]);
        run(dir, &["config", "pull", "pulled"]);
    };
    publish("first");
    copy();
    assert_eq!(mode("all.zip"), 0o600);

    let files = ["all.zip", "pulled/g/a"];
    for file in files {
        fs::set_permissions(dir.join(file), fs::Permissions::from_mode(0o640)).expect("a mode");
    }
    publish("second");
    copy();
    assert_eq!(
        fs::read_to_string(dir.join("pulled/g/a")).expect("a file"),
        "second"
    );
    assert_eq!(files.map(mode), [0o640; 2]);
    node.stop();
}

#[test]
fn import_fails_for_missing_or_non_utf8_listed_config() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let list = "metadata:\n- dataId: here\n  group: g\n- dataId: gone\n  group: g\n";
    for (files, reason) in [
        (
            [(".metadata.yml", list), ("g/here", "a")],
            "missing from the archive",
        ),
        ([("g/here", "a"), ("g/wide", "a\0b\0")], "UTF-16"),
    ] {
        let mut zip = zip::ZipWriter::new(fs::File::create(dir.join("some.zip")).expect("a file"));
        for (name, content) in files {
            zip.start_file(name, zip::write::SimpleFileOptions::default())
                .expect("an entry");
            std::io::Write::write_all(&mut zip, content.as_bytes()).expect("its content");
        }
        zip.finish().expect("a zip file");
        let done = try_run(dir, &["import", "zip", "some.zip"]);
        let printed = String::from_utf8_lossy(&done.stdout);
        assert!(
            done.status.code() == Some(1) && printed.contains(reason),
            "{done:?}"
        );
    }
    assert_eq!(run(dir, &["config", "get", "here", "-g", "g"]), "a");
    node.stop();
}

#[cfg(not(feature = "mysql"))]
#[test]
fn mysql_import_without_feature_explains_how_to_enable_it() {
    let dir = tempfile::TempDir::new().expect("a directory");
    fs::write(dir.path().join("env"), "").expect("a file");
    let output = try_run(dir.path(), &["import", "mysql", "mysql://127.0.0.1/nacos"]);
    assert!(!output.status.success(), "{output:?}");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
    assert!(text.contains("--features mysql"), "{text}");
}
