//! Import and export of files. `tests/suites/migration` tests them against running servers.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::run::{run, started, try_run};

const SAMPLES: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/migration/samples.tar.gz"
);

fn unpack(archive: &Path, into: &Path) {
    let unpacked = Command::new("tar")
        .arg("-xzf")
        .arg(archive)
        .arg("-C")
        .arg(into)
        .status();
    assert!(unpacked.expect("tar runs").success());
}

/// Runs an import or export, and returns its report.
fn report(folder: &Path, arguments: &[&str]) -> Value {
    let output = try_run(folder, &[arguments, &["--json"]].concat());
    let told = String::from_utf8_lossy(&output.stderr);
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("rnacos {arguments:?}: {told}"))
}

/// The items with this outcome.
fn items_with_outcome<'a>(report: &'a Value, outcome: &str) -> Vec<&'a str> {
    let items = report["items"].as_array().expect("items").iter();
    let items = items.filter(|item| item["outcome"] == outcome);
    items.filter_map(|item| item["item"].as_str()).collect()
}

#[test]
fn r_nacos_transfer_file_is_imported_completely() {
    let (folder, node) = started();
    let folder = folder.path();
    unpack(Path::new(SAMPLES), folder);
    let import = ["import", "r-nacos", "rnacos-transfer.data"];
    let planned = report(folder, &[&import[..], &["--dry-run"]].concat());
    assert_eq!(planned["dryRun"], true);
    assert_eq!(
        run(folder, &["config", "ls", "--json"]).trim(),
        "[]",
        "a dry run writes"
    );

    let done = report(folder, &import);
    // No Nacos client could request this name.
    let refused = "public/DEFAULT_GROUP/中文.yaml";
    assert_eq!(
        items_with_outcome(&done, "refused"),
        [format!("config {refused}")],
        "{done:#}"
    );
    assert_eq!(
        items_with_outcome(&planned, "created"),
        items_with_outcome(&done, "created")
    );
    assert_eq!(done["differing"], serde_json::json!([refused]));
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
    // The user's existing password still works.
    let login = node.ask(
        "POST",
        "/nacos/v3/auth/user/login?username=ci_bot&password=Invented-2",
    );
    let login: Value = serde_json::from_str(&login.body).expect("JSON");
    assert_eq!(
        login["accessToken"]
            .as_str()
            .map(|token| token.split('.').count()),
        Some(3)
    );
    let history = "/nacos/v1/cs/history?search=accurate&dataId=application.properties&group=DEFAULT_GROUP&pageNo=1&pageSize=9";
    let history: Value = serde_json::from_str(&node.ask("GET", history).body).expect("JSON");
    assert_eq!(history["totalCount"], 3, "two versions of before, and the import");

    let again = report(folder, &import);
    assert_eq!(
        items_with_outcome(&again, "equal").len(),
        items_with_outcome(&done, "created").len(),
        "{again:#}"
    );
    let changed = "/nacos/v1/cs/configs?dataId=application.properties&group=DEFAULT_GROUP&content=mine";
    assert_eq!(node.ask("POST", changed).body, "true");
    let kept = ["config public/DEFAULT_GROUP/application.properties"];
    assert_eq!(items_with_outcome(&report(folder, &import), "kept"), kept);
    // Only the local side has changed since the import, so this is a conflict only if the sync base (the state at the
    // last import) is ignored.
    let import = [&import[..], &["--ignore-base"]].concat();
    let aborted = report(folder, &[&import[..], &["--policy", "abort"]].concat());
    assert_eq!(
        (items_with_outcome(&aborted, "kept"), &aborted["dryRun"]),
        (kept.to_vec(), &Value::Bool(true))
    );
    let overwritten = report(folder, &[&import[..], &["--policy", "overwrite"]].concat());
    assert_eq!(items_with_outcome(&overwritten, "changed"), kept);
    node.stop();
}

#[test]
fn exported_transfer_file_has_everything_r_nacos_supports() {
    let (folder, node) = started();
    let folder = folder.path();
    unpack(Path::new(SAMPLES), folder);
    report(folder, &["import", "r-nacos", "rnacos-transfer.data"]);
    // An item that r-nacos cannot store.
    run(folder, &["role", "add", "auditor", "ci_bot"]);
    run(
        folder,
        &["permission", "grant", "auditor", "public:pay:config/*", "rw"],
    );
    let export = ["export", "r-nacos", "all.data"];
    let done = report(folder, &export);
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
    let told = String::from_utf8(try_run(folder, &export).stderr).expect("text");
    assert!(told.contains("--policy overwrite"), "{told}");
    let names = |report: &Value| -> BTreeSet<String> {
        let created = items_with_outcome(report, "created").into_iter();
        // In r-nacos, roles and permissions are part of the user record.
        let created = created.filter(|item| !item.starts_with("role ") && !item.starts_with("permission "));
        created.map(str::to_owned).collect()
    };

    let (other, second) = started();
    fs::copy(folder.join("all.data"), other.path().join("all.data")).expect("a file");
    let arrived = report(other.path(), &["import", "r-nacos", "all.data"]);
    assert_eq!(arrived["differing"], serde_json::json!([]));
    assert_eq!(names(&arrived), names(&done), "{arrived:#}");
    let history = |folder: &Path| -> Vec<Value> {
        let shown = run(folder, &["config", "history", "application.properties", "--json"]);
        let rows: Vec<Value> = serde_json::from_str(&shown).expect("JSON");
        // The first row is the import.
        let rows = rows.iter().skip(1);
        rows.map(|row| serde_json::json!([row["operation"], row["at"], row["user"]]))
            .collect()
    };
    assert_eq!(history(folder).len(), 2);
    assert_eq!(history(other.path()), history(folder));
    node.stop();
    second.stop();
}

#[test]
fn zip_export_and_import_round_trip() {
    let (folder, node) = started();
    let folder = folder.path();
    fs::write(folder.join("a.yaml"), "a: 1\n").expect("a file");
    run(folder, &["config", "put", "a.yaml", "a.yaml", "-g", "g"]);
    run(folder, &["export", "zip", "all.zip"]);
    let done = report(folder, &["import", "zip", "all.zip", "-n", "dev"]);
    assert_eq!(
        items_with_outcome(&done, "created"),
        ["config dev/g/a.yaml", "namespace dev"]
    );
    let told = String::from_utf8(try_run(folder, &["import", "zip", "a.yaml"]).stderr).expect("text");
    assert!(told.contains("invalid zip file"), "{told}");

    // A second export must replace the file, not write into it. So a hard link keeps the bytes of the first.
    let former = fs::read(folder.join("all.zip")).expect("a file");
    fs::hard_link(folder.join("all.zip"), folder.join("former.zip")).expect("a link");
    run(folder, &["config", "put", "b.yaml", "a.yaml", "-g", "g"]);
    run(folder, &["export", "zip", "all.zip"]);
    assert_eq!(fs::read(folder.join("former.zip")).expect("a file"), former);
    assert_ne!(fs::read(folder.join("all.zip")).expect("a file"), former);
    node.stop();
}

#[test]
fn import_fails_for_missing_or_non_utf8_listed_config() {
    let (folder, node) = started();
    let folder = folder.path();
    let list = "metadata:\n- dataId: here\n  group: g\n- dataId: gone\n  group: g\n";
    for (files, why) in [
        (
            [(".metadata.yml", list), ("g/here", "a")],
            "missing from the archive",
        ),
        ([("g/here", "a"), ("g/wide", "a\0b\0")], "UTF-16"),
    ] {
        let mut zip = zip::ZipWriter::new(fs::File::create(folder.join("some.zip")).expect("a file"));
        for (name, content) in files {
            zip.start_file(name, zip::write::SimpleFileOptions::default())
                .expect("an entry");
            std::io::Write::write_all(&mut zip, content.as_bytes()).expect("its content");
        }
        zip.finish().expect("a zip file");
        let done = try_run(folder, &["import", "zip", "some.zip"]);
        let printed = String::from_utf8_lossy(&done.stdout);
        assert!(done.status.code() == Some(1) && printed.contains(why), "{done:?}");
    }
    assert_eq!(run(folder, &["config", "get", "here", "-g", "g"]), "a");
    node.stop();
}

#[cfg(not(feature = "mysql"))]
#[test]
fn build_without_mysql_explains_how_to_get_it() {
    let folder = tempfile::TempDir::new().expect("a folder");
    fs::write(folder.path().join("env"), "").expect("a file");
    let output = try_run(folder.path(), &["import", "mysql", "mysql://127.0.0.1/nacos"]);
    assert!(!output.status.success(), "{output:?}");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
    assert!(text.contains("--features mysql"), "{text}");
}
