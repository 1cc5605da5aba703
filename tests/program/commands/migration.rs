//! Migration from r-nacos and Nacos, and back.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::nacos::configs::Stored;
use super::nacos::mock::{Kind, Mock, State};
use super::nacos::services::{Settings, Stored as Registered};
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
pub(super) fn report(folder: &Path, arguments: &[&str]) -> Value {
    let output = try_run(folder, &[arguments, &["--json"]].concat());
    let told = String::from_utf8_lossy(&output.stderr);
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("rnacos {arguments:?}: {told}"))
}

/// The items with this outcome.
pub(super) fn items_with_outcome<'a>(report: &'a Value, outcome: &str) -> Vec<&'a str> {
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
    // Only the local side has changed since the import, so this is a conflict only without the sync base.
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
fn migration_from_nacos_and_back() {
    for kind in [Kind::Nacos3, Kind::Nacos24, Kind::RNacos] {
        let (folder, node) = started();
        let folder = folder.path();
        let public = if kind == Kind::Nacos3 { "public" } else { "" };
        let name = if kind == Kind::RNacos { "r-nacos" } else { "nacos" };
        let stored = |content: &str| Stored {
            content: content.to_owned(),
            kind: "yaml".to_owned(),
            ..Stored::default()
        };
        let old = Mock::start(kind);
        old.state()
            .others
            .namespaces
            .insert("dev".to_owned(), "Development".to_owned());
        old.state().configs.put(public, "g", "a.yaml", stored("a: 1"));
        old.state().configs.put("dev", "g", "a.yaml", stored("a: ä\r\n"));
        let done = report(folder, &["import", name, &old.url]);
        let configs = ["config public/g/a.yaml", "config dev/g/a.yaml"];
        let created = items_with_outcome(&done, "created");
        assert!(
            configs.iter().all(|config| created.contains(config)),
            "{kind:?}: {done:#}"
        );
        assert_eq!(done["differing"], serde_json::json!([]));
        let namespaces = run(folder, &["namespace", "ls"]);
        assert!(namespaces.contains("Development"), "{namespaces}");

        let register = ["service", "register", "cart", "10.0.0.1:80"];
        run(folder, &register);
        let new = Mock::start(kind);
        let done = report(folder, &["export", name, &new.url]);
        assert_eq!(done["differing"], serde_json::json!([]), "{kind:?}: {done:#}");
        for (namespace, content) in [(public, "a: 1"), ("dev", "a: ä\r\n")] {
            let found = new
                .state()
                .configs
                .get(namespace, "g", "a.yaml")
                .expect("a config");
            assert_eq!(found.content, content);
        }
        assert_eq!(new.state().services.instances.len(), 1);
        let again = report(folder, &["export", name, &new.url]);
        assert_eq!(
            items_with_outcome(&again, "created"),
            Vec::<&str>::new(),
            "{kind:?}: {again:#}"
        );
        node.stop();
    }
}

/// After import and export, a second mock has the same data as the first. The mocks read only what the Nacos
/// controllers read.
#[test]
fn nacos_data_round_trips_to_second_nacos() {
    for kind in [Kind::Nacos3, Kind::Nacos24, Kind::Nacos22] {
        let (folder, node) = started();
        let folder = folder.path();
        let (old, new) = (Mock::start(kind), Mock::start(kind));
        fill(&mut old.state());
        let done = report(folder, &["import", "nacos", &old.url]);
        assert_eq!(
            items_with_outcome(&done, "refused"),
            Vec::<&str>::new(),
            "{kind:?}: {done:#}"
        );
        assert!(items_with_outcome(&done, "created").contains(&"variant beta of dev/g/a.yaml"));

        // No API accepts a password hash.
        let users = old.state().others.users.clone();
        new.state().others.users = users;
        let done = report(folder, &["export", "nacos", &new.url]);
        assert_eq!(
            items_with_outcome(&done, "refused"),
            Vec::<&str>::new(),
            "{kind:?}: {done:#}"
        );
        let again = report(folder, &["export", "nacos", &new.url]);
        let counts = ["created", "changed", "kept", "refused"].map(|outcome| &again["counts"][outcome]);
        assert_eq!(counts, [0; 4], "{kind:?}: {again:#}");
        assert!(
            items_with_outcome(&again, "equal").contains(&"user anna"),
            "{again:#}"
        );
        assert_eq!(again["onlyInTarget"], serde_json::json!([]));
        let (old, new) = (old.state(), new.state());
        assert_eq!(new.configs.all, old.configs.all, "{kind:?}");
        assert_eq!(new.variants, old.variants, "{kind:?}");
        assert_eq!(new.services, old.services, "{kind:?}");
        assert_eq!(new.others, old.others, "{kind:?}");
        node.stop();
    }
}

/// Fills the mock with the data of a typical deployment.
fn fill(state: &mut State) {
    let has_keys = state.kind != Kind::Nacos22;
    let text = str::to_owned;
    let stored = |content: &str| Stored {
        content: text(content),
        kind: text("yaml"),
        ..Stored::default()
    };
    state.others.namespaces.insert(text("dev"), text("Development"));
    let key = if has_keys { "KEY" } else { "" };
    let whole = Stored {
        app: text("shop"),
        tags: text("spring,base"),
        description: text("prices"),
        encrypted_data_key: text(key),
        ..stored("a: 1")
    };
    state.configs.put("dev", "g", "a.yaml", whole);
    let beta = (text("dev"), text("g"), text("a.yaml"));
    let variant = (text("10.0.0.1,10.0.0.2"), stored("a: 2"));
    state.variants.insert((beta, String::new()), variant);

    let service = |name: &str| (text("dev"), format!("g@@{name}"));
    let settings = |is_ephemeral: bool| Settings {
        is_ephemeral,
        threshold: 0.5,
        metadata: serde_json::json!({"team": "a"}),
        selector: text("CONSUMER.label.site = PROVIDER.label.site"),
    };
    let set = &mut state.services.settings;
    set.insert(service("cart"), settings(false));
    // Applications register here later.
    set.insert(service("shop"), settings(true));
    for (cluster, port, is_enabled) in [("DEFAULT", "80", true), ("east", "81", false)] {
        state.services.instances.push(Registered {
            service: service("cart"),
            cluster: text(cluster),
            address: (text("10.0.0.3"), text(port)),
            weight: 0.25,
            is_enabled,
            metadata: serde_json::json!({"zone": "ä"}),
        });
    }

    let http =
        serde_json::json!({"type": "HTTP", "path": "/health", "headers": "", "expectedResponseCode": 204});
    for (cluster, checker) in [("DEFAULT", http), ("east", serde_json::json!({"type": "NONE"}))] {
        let set = (checker, serde_json::json!({"dc": "ä"}));
        state
            .services
            .checks
            .insert((service("cart"), text(cluster)), set);
    }

    let hash = text("$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu");
    state.others.users.insert(text("anna"), hash);
    state.others.roles.push([text("readers"), text("anna")]);
    let permission = ["readers", "dev:*:*", "r"].map(text);
    state.others.permissions.push(permission);
    // In Nacos 1 and 2, a permission for `public:` grants nothing.
    let public = if state.kind == Kind::Nacos3 { "public" } else { "" };
    let permission = [text("readers"), format!("{public}:*:config/*"), text("r")];
    state.others.permissions.push(permission);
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
